# A StatefulSet's Recreate strategy is not simulated, and an older API server rejects it.
#
# args: run recreate.yaml --from 1.38 --to 1.38.1 --seed 1 --accept assumed
# exit: 3
# gives: field:shop/app:type
#
# args: run recreate.yaml --to 1.36 --seed 1 --accept assumed
# exit: 3
# gives: field:shop/app:type

apiVersion: apps/v1
kind: StatefulSet
metadata: {name: app, namespace: shop}
spec:
  replicas: 2
  updateStrategy: {type: Recreate}
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec:
      containers: [{name: app, image: "app:1"}]
