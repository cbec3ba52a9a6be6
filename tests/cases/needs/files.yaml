# The only pod of a server, which nobody calls.

apiVersion: apps/v1
kind: Deployment
metadata: {name: files, namespace: storage}
spec:
  replicas: 1
  selector: {matchLabels: {app: files}}
  template:
    metadata: {labels: {app: files}}
    spec:
      containers: [{name: main, image: "nfs-provisioner:4", args: [-provisioner=example.test/files]}]
---
apiVersion: v1
kind: Service
metadata: {name: files, namespace: storage}
spec: {selector: {app: files}, ports: [{name: metrics, port: 2049}], clusterIP: 10.0.0.9}
