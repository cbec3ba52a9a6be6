# A version that is newer than the tables is a gap, unless the strategy never reaches it.
#
# args: run web.yaml --to 1.99 --seed 1 --accept assumed
# exit: 3
# gives: version:1.99
#
# args: run web.yaml --to 1.99 --accept version:1.99 --seed 1 --accept assumed
# exit: 0
#
# args: run web.yaml --to 1.38 --seed 1 --accept assumed
# exit: 0
# lacks: version
#
# args: run web.yaml --from 1.38 --strategy kured --seed 1 --accept assumed
# exit: 0
# lacks: version

apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: web:1
          readinessProbe: {tcpSocket: {port: 80}}
          lifecycle: {preStop: {sleep: {seconds: 15}}}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web, namespace: shop}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}
