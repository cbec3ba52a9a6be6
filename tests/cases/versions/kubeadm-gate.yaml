# kubeadm has feature gates of its own.
#
# args: run web.yaml kubeadm-gate.yaml --to 1.37 --seed 1 --accept assumed
# exit: 3
# gives: removed-feature:kubeadm:PublicKeysECDSA

apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.36.4
controlPlaneEndpoint: api:6443
featureGates: {PublicKeysECDSA: true}
