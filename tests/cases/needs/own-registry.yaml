# The only pod of a registry has its image from itself, through an Ingress. The path `/` leads elsewhere.
#
# args: run web.yaml nfs-outside.yaml own-registry.yaml --strategy gke --to 1.36 --seed 1
# exit: 1
# gives: need-cycle need-down

apiVersion: apps/v1
kind: Deployment
metadata: {name: registry, namespace: shop}
spec:
  replicas: 1
  selector: {matchLabels: {app: registry}}
  template:
    metadata: {labels: {app: registry}}
    spec:
      containers: [{name: main, image: "images.example.test/registry:3"}]
---
apiVersion: v1
kind: Service
metadata: {name: registry, namespace: shop}
spec: {selector: {app: registry}, ports: [{port: 80}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: registry, namespace: shop}
spec:
  rules:
    - host: images.example.test
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
          - {path: /v2/, pathType: Prefix, backend: {service: {name: registry, port: {number: 80}}}}
