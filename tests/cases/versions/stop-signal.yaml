# API servers keep `stopSignal` from 1.38.
#
# args: run stop-signal.yaml --from 1.37 --to 1.38 --seed 1 --accept assumed
# exit: 0
# gives: removed-feature:shop/app:stopSignal
#
# args: run stop-signal.yaml --from 1.38 --to 1.38.1 --seed 1 --accept assumed
# exit: 0
# lacks: removed-feature

apiVersion: apps/v1
kind: Deployment
metadata: {name: app, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec:
      os: {name: linux}
      containers: [{name: app, image: "app:1", lifecycle: {stopSignal: SIGQUIT}}]
