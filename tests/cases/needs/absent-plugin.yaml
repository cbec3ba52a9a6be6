# The operator does nothing for a cluster whose plugin it cannot call.
#
# args: run absent-plugin.yaml --strategy eks --to 1.36 --seed 1
# exit: 1
# gives: blocks:shop/orders need-down

apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: orders, namespace: shop}
spec: {instances: 3, plugins: [{name: backup.example.test}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: backup, namespace: cnpg}
spec:
  replicas: 0
  selector: {matchLabels: {app: backup}}
  template:
    metadata: {labels: {app: backup}}
    spec:
      containers: [{name: main, image: "backup:1"}]
---
apiVersion: v1
kind: Service
metadata: {name: backup, namespace: cnpg, labels: {cnpg.io/pluginName: backup.example.test}}
spec: {selector: {app: backup}, ports: [{port: 9090}]}
