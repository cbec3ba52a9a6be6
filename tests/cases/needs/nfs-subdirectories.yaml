# The provisioner creates directories on the server that it mounts.
#
# args: run web.yaml files.yaml nfs-subdirectories.yaml --strategy gke --to 1.36 --seed 1
# exit: 1
# gives: outage:storage/files

apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: shared}
provisioner: example.test/directories
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: directories, namespace: storage}
spec:
  replicas: 1
  selector: {matchLabels: {app: directories}}
  template:
    metadata: {labels: {app: directories}}
    spec:
      containers:
        - name: main
          image: nfs-subdir-external-provisioner:v4
          env: [{name: PROVISIONER_NAME, value: example.test/directories}]
      volumes: [{name: root, nfs: {server: 10.0.0.9, path: /}}]
