# An operator needs a service account. Without one, the name means nothing, and
# the workload gets clients like any other server.
#
# args: run named-like-an-operator.yaml --strategy eks --seed 1
# exit: 1
# gives: outage:shop/tour-operator
# lacks: outage:shop/cache-operator
apiVersion: apps/v1
kind: Deployment
metadata: {name: tour-operator, namespace: shop}
spec:
  replicas: 1
  selector: {matchLabels: {app: tour-operator}}
  template:
    metadata: {labels: {app: tour-operator}}
    spec:
      containers:
        - {name: app, image: registry.example/tour-operator:1}
---
apiVersion: v1
kind: Service
metadata: {name: tour-operator, namespace: shop}
spec: {selector: {app: tour-operator}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cache-operator, namespace: shop}
spec:
  replicas: 1
  selector: {matchLabels: {app: cache-operator}}
  template:
    metadata: {labels: {app: cache-operator}}
    spec:
      serviceAccountName: cache-operator
      containers:
        - {name: app, image: registry.example/cache-operator:1}
---
apiVersion: v1
kind: Service
metadata: {name: cache-operator, namespace: shop}
spec: {selector: {app: cache-operator}, ports: [{port: 80}]}
