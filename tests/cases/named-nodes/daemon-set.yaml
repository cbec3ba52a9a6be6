# A DaemonSet that names its nodes is a gap only if the upgrade replaces nodes.
#
# args: run daemon-set.yaml --strategy eks --seed 1
# exit: 3
# gives: named-nodes:ci/builder
#
# args: run daemon-set.yaml --strategy kubeadm --seed 1 --accept assumed
# exit: 0
# lacks: named-nodes

apiVersion: apps/v1
kind: DaemonSet
metadata: {name: builder, namespace: ci}
spec:
  selector: {matchLabels: {app: builder}}
  template:
    metadata: {labels: {app: builder}}
    spec:
      nodeSelector: {kubernetes.io/hostname: node-a}
      containers: [{name: builder, image: "builder:1"}]
