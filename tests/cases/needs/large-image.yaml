# The only pod has an image of 12 GB, so its outage depends on how long the pull takes.
#
# args: run large-image.yaml --strategy gke --to 1.36 --seed 1 --max-downtime 10m
# exit: 3
# gives: assumed:image-pull

apiVersion: v1
kind: Node
metadata: {name: one, labels: {cloud.google.com/gke-nodepool: main}}
status:
  allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
  conditions: [{type: Ready, status: "True"}]
  nodeInfo: {kubeletVersion: v1.35.0}
  images:
    - {names: ["docker.io/library/model:1"], sizeBytes: 12000000000}
    - {names: ["pause:3"], sizeBytes: 300000}
---
apiVersion: v1
kind: Node
metadata: {name: two, labels: {cloud.google.com/gke-nodepool: main}}
status:
  allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
  conditions: [{type: Ready, status: "True"}]
  nodeInfo: {kubeletVersion: v1.35.0}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: model, namespace: ml}
spec:
  replicas: 1
  selector: {matchLabels: {app: model}}
  template:
    metadata: {labels: {app: model}}
    spec:
      containers: [{name: main, image: "model:1", readinessProbe: {tcpSocket: {port: 80}}}]
---
apiVersion: v1
kind: Service
metadata: {name: model, namespace: ml}
spec: {selector: {app: model}, ports: [{port: 80}]}
