# The definition is not read, but it selects its tool, which has a setting that the default strategy lacks.
#
# args: run kubeone.yaml --seed 1 --set strategy.install=30s
# exit: 3
# gives: kind:default/rack:KubeOneCluster.kubeone.k8c.io

apiVersion: kubeone.k8c.io/v1beta2
kind: KubeOneCluster
metadata: {name: rack}
versions: {kubernetes: "1.35.0"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: "web:1"}]
