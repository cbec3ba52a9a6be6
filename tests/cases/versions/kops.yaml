# kOps 1.37 refuses old containerd and Kopeio. It passes the gate to the kubelet, but not the pause image.
#
# args: run web.yaml kops.yaml --to 1.37 --seed 1 --accept assumed
# exit: 1
# gives: tool-requirements:prod.example.com:containerd tool-requirements:prod.example.com:kopeio removed-feature:kubelet:SidecarContainers
# lacks: removed-feature:kubelet:pod-infra-container-image

apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: prod.example.com}
spec:
  cloudProvider: aws
  kubernetesVersion: 1.36.8
  containerd: {version: 1.7.28}
  networking: {kopeio: {}}
  kubelet:
    podInfraContainerImage: registry.k8s.io/pause:3.10
    featureGates: {SidecarContainers: "true"}
