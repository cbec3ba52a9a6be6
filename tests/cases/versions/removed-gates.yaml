# 1.38 removes NodeSwap, and locks WatchList and PortForwardWebsockets to true.
#
# args: run web.yaml removed-gates.yaml --to 1.38 --seed 1 --accept assumed
# exit: 1
# gives: removed-feature:kube-apiserver:WatchList removed-feature:kubelet:NodeSwap removed-feature:kube-proxy:WinDSR
# lacks: removed-feature:kube-apiserver:PortForwardWebsockets
#
# args: run web.yaml removed-gates.yaml --to 1.37.5 --seed 1 --accept assumed
# exit: 0
# lacks: removed-feature

apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.37.4
controlPlaneEndpoint: api:6443
apiServer:
  extraArgs: [{name: feature-gates, value: "kube:WatchList=false, PortForwardWebsockets=true"}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: kubelet-config, namespace: kube-system}
data:
  kubelet: |
    apiVersion: kubelet.config.k8s.io/v1beta1
    kind: KubeletConfiguration
    featureGates: {NodeSwap: true}
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
featureGates: {WinDSR: true}
