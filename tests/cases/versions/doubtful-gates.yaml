# 1.38 may have removed the first gate. 1.33 removed the second, so this is not the cluster's configuration.
#
# args: run web.yaml doubtful-gates.yaml --to 1.38 --seed 1 --accept assumed
# exit: 3
# gives: removed-feature:kube-scheduler:JobManagedBy removed-feature:kube-scheduler:CPUManager

apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.37.4
controlPlaneEndpoint: api:6443
scheduler:
  extraArgs: [{name: feature-gates, value: "JobManagedBy=true,CPUManager=true"}]
