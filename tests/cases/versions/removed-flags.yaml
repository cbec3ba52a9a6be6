# 1.37 removes these flags, but keeps --housekeeping-interval.
#
# args: run web.yaml removed-flags.yaml --to 1.37 --seed 1 --accept assumed
# exit: 1
# gives: removed-feature:kube-controller-manager:concurrent-service-syncs removed-feature:kubelet:machine-id-file
# lacks: removed-feature:kubelet:housekeeping-interval

apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.36.4
controlPlaneEndpoint: api:6443
controllerManager:
  extraArgs: [{name: concurrent-service-syncs, value: "5"}]
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
nodeRegistration:
  kubeletExtraArgs: [{name: machine_id_file, value: /etc/id}, {name: housekeeping-interval, value: 10s}]
