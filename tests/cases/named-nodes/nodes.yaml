# With the Nodes, the run shows that no new node matches.
#
# args: run daemon-set.yaml nodes.yaml --strategy eks --seed 1
# exit: 1
# gives: outage:ci/builder no-eligible-node
# lacks: never-ready named-nodes

apiVersion: v1
kind: Node
metadata:
  name: node-a
  labels: {kubernetes.io/hostname: node-a, eks.amazonaws.com/nodegroup: main}
status:
  allocatable: {cpu: "4", memory: 16Gi, pods: "58"}
  conditions: [{type: Ready, status: "True"}]
  nodeInfo: {kubeletVersion: v1.35.0}
---
apiVersion: v1
kind: Node
metadata:
  name: node-b
  labels: {kubernetes.io/hostname: node-b, eks.amazonaws.com/nodegroup: main}
status:
  allocatable: {cpu: "4", memory: 16Gi, pods: "58"}
  conditions: [{type: Ready, status: "True"}]
  nodeInfo: {kubeletVersion: v1.35.0}
