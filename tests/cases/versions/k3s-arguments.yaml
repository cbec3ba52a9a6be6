# k3s records what it passes to the kubelet.
#
# args: run web.yaml k3s-arguments.yaml --to 1.38 --seed 1 --accept assumed
# exit: 1
# gives: removed-feature:kubelet:NodeSwap

apiVersion: v1
kind: Node
metadata:
  name: a
  annotations: {k3s.io/node-args: '["agent", "--kubelet-arg", "feature-gates=NodeSwap=true"]'}
status:
  allocatable: {cpu: 4, memory: 8Gi, pods: 110}
  nodeInfo: {kubeletVersion: v1.37.4+k3s1}
---
apiVersion: v1
kind: Node
metadata:
  name: b
  annotations: {k3s.io/node-args: '["agent", "--kubelet-arg", "feature-gates=NodeSwap=true"]'}
status:
  allocatable: {cpu: 4, memory: 8Gi, pods: 110}
  nodeInfo: {kubeletVersion: v1.37.4+k3s1}
