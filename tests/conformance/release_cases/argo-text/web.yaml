apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: web
  namespace: argocd
spec:
  project: default
  destination: {name: in-cluster, namespace: shop}
  source:
    repoURL: CHART_REPOSITORY
    chart: server
    targetRevision: 1.2.3
    helm:
      values: |
        # The image of the shop.
        image: example.com/web:2
        replicaCount: 1
