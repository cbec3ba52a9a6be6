# Only the operator moves a primary off a cordoned node.
#
# args: run absent-operator.yaml --strategy eks --to 1.36 --seed 1
# exit: 1
# gives: blocks:shop/orders need-down

apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: orders, namespace: shop}
spec: {instances: 3}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: operator, namespace: cnpg}
spec:
  replicas: 0
  selector: {matchLabels: {app: operator}}
  template:
    metadata: {labels: {app: operator}}
    spec:
      containers: [{name: main, image: "ghcr.io/cloudnative-pg/cloudnative-pg:1.30.0"}]
