# The image of Harbor's registry comes through the core, which has a spare pod but needs that registry.
#
# args: run harbor-from-itself.yaml --strategy gke --to 1.36 --seed 1
# exit: 1
# gives: need-cycle

apiVersion: apps/v1
kind: Deployment
metadata: {name: core, namespace: harbor}
spec:
  replicas: 2
  selector: {matchLabels: {app: core}}
  template:
    metadata: {labels: {app: core}}
    spec:
      containers: [{name: main, image: "goharbor/harbor-core:v2"}]
---
apiVersion: v1
kind: Service
metadata: {name: core, namespace: harbor}
spec: {selector: {app: core}, ports: [{port: 80}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: core, namespace: harbor}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: core}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: registry, namespace: harbor}
spec:
  replicas: 1
  selector: {matchLabels: {app: registry}}
  template:
    metadata: {labels: {app: registry}}
    spec:
      containers: [{name: main, image: "core.harbor.svc/goharbor/registry-photon:v2"}]
