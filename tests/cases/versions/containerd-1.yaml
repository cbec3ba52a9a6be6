# kubelet 1.38 still runs on containerd 1.x. Its end is only planned.
#
# args: run web.yaml containerd-1.yaml --to 1.38 --strategy kubeadm --set cluster.control_plane.replicas=3 --seed 1 --accept assumed
# exit: 0
# lacks: node-requirements:nodes:containerd-1
#
# args: run web.yaml containerd-1.yaml --to 1.39 --strategy kubeadm --set cluster.control_plane.replicas=3 --seed 1 --accept assumed
# exit: 3
# gives: node-requirements:nodes:containerd-1

apiVersion: v1
kind: Node
metadata:
  name: a
status:
  allocatable: {cpu: 4, memory: 8Gi, pods: 110}
  nodeInfo: {kubeletVersion: v1.37.4, containerRuntimeVersion: "containerd://1.7.30"}
---
apiVersion: v1
kind: Node
metadata:
  name: b
status:
  allocatable: {cpu: 4, memory: 8Gi, pods: 110}
  nodeInfo: {kubeletVersion: v1.37.4, containerRuntimeVersion: "containerd://1.7.30"}
