# A drain erases the images that a pod pulls through a node port.
#
# args: run registry-on-empty-dir.yaml --strategy gke --to 1.36 --seed 1 --accept assumed
# exit: 1
# gives: field:tools/registry:emptyDir

apiVersion: apps/v1
kind: Deployment
metadata: {name: job, namespace: tools}
spec:
  replicas: 1
  selector: {matchLabels: {app: job}}
  template:
    metadata: {labels: {app: job}}
    spec:
      containers: [{name: main, image: "localhost:32000/job:1"}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: registry, namespace: tools}
spec:
  replicas: 1
  selector: {matchLabels: {app: registry}}
  template:
    metadata: {labels: {app: registry}}
    spec:
      containers: [{name: main, image: "registry:3", volumeMounts: [{name: data, mountPath: /var/lib/registry/}]}]
      volumes: [{name: data, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: registry, namespace: tools}
spec: {selector: {app: registry}, ports: [{port: 5000, nodePort: 32000}], type: NodePort}
