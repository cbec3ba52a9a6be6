# Without Cluster API's objects, the Nodes show that they are bare metal.
#
# args: run nodes.yaml --strategy cluster-api --seed 1
# exit: 3
# gives: assumed:spare-hosts

apiVersion: v1
kind: Node
metadata: {name: host-a}
spec: {providerID: "metal3://rack/host-a/host-a"}
status:
  allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
  conditions: [{type: Ready, status: "True"}]
  nodeInfo: {kubeletVersion: v1.35.0}
---
apiVersion: v1
kind: Node
metadata: {name: host-b}
spec: {providerID: "metal3://rack/host-b/host-b"}
status:
  allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
  conditions: [{type: Ready, status: "True"}]
  nodeInfo: {kubeletVersion: v1.35.0}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: "web:1"}]
