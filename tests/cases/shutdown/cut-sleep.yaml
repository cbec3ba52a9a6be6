# The default grace period ends this sleep after 30 s. A run warns, although no request fails.
#
# args: run cut-sleep.yaml --strategy gke --seed 1 --accept assumed
# exit: 0
# gives: pre-stop-fills-grace:shop/web
#
# args: run cut-sleep.yaml --strategy gke --seed 1 --accept assumed --set app.web.grace=70s
# exit: 0
# lacks: pre-stop-fills-grace

apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: web:1
          lifecycle: {preStop: {exec: {command: [sleep, "60"]}}}
