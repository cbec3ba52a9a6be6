# The tool that wrote the pod may have added the gate, unless its configuration shows otherwise.
#
# args: run web.yaml static-pod.yaml --to 1.37 --strategy kubeadm --set cluster.control_plane.replicas=3 --seed 1 --accept assumed
# exit: 3
# gives: removed-feature:kube-apiserver:SidecarContainers
#
# args: run web.yaml static-pod.yaml kubeadm-gate.yaml --to 1.37 --seed 1 --accept assumed
# exit: 3
# lacks: removed-feature:kube-apiserver:SidecarContainers

apiVersion: v1
kind: Pod
metadata: {name: kube-apiserver, namespace: kube-system}
spec:
  hostNetwork: true
  containers:
    - name: kube-apiserver
      image: registry.k8s.io/kube-apiserver:v1.36.4
      command: [kube-apiserver, --feature-gates, SidecarContainers=true]
