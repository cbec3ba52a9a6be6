# ECR Public has no Bitnami image, and Docker Hub has `latest` of only a few.
#
# args: run bitnami.yaml --to 1.36 --seed 1 --accept assumed
# exit: 3
# gives: retired-registry:shop/ecr:public.ecr.aws/bitnami retired-registry:shop/gone:bitnami
# lacks: retired-registry:shop/kept

apiVersion: apps/v1
kind: Deployment
metadata: {name: ecr, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: ecr}}
  template:
    metadata: {labels: {app: ecr}}
    spec:
      containers: [{name: ecr, image: "public.ecr.aws/bitnami/nginx:latest"}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: gone, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: gone}}
  template:
    metadata: {labels: {app: gone}}
    spec:
      containers: [{name: gone, image: "bitnami/jenkins"}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: kept, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: kept}}
  template:
    metadata: {labels: {app: kept}}
    spec:
      containers: [{name: kept, image: "bitnami/nginx"}]
