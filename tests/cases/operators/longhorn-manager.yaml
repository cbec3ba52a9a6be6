# Applications do not depend on the calls from Longhorn's own components to its manager.
#
# args: run longhorn-manager.yaml --strategy eks --seed 1 --accept assumed
# exit: 0
# lacks: daemon-set

apiVersion: apps/v1
kind: DaemonSet
metadata: {name: manager, namespace: longhorn-system}
spec:
  selector: {matchLabels: {app: manager}}
  template:
    metadata: {labels: {app: manager}}
    spec:
      containers: [{name: manager, image: "longhornio/longhorn-manager:v1.11.0", ports: [{containerPort: 9500}]}]
---
apiVersion: v1
kind: Service
metadata: {name: longhorn-backend, namespace: longhorn-system}
spec: {selector: {app: manager}, ports: [{port: 9500}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ui, namespace: longhorn-system}
spec:
  replicas: 2
  selector: {matchLabels: {app: ui}}
  template:
    metadata: {labels: {app: ui}}
    spec:
      containers:
        - name: ui
          image: longhornio/longhorn-ui:v1.11.0
          env: [{name: LONGHORN_MANAGER_IP, value: "http://longhorn-backend:9500"}]
