apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: web
  namespace: argocd
spec:
  project: default
  destination: {name: in-cluster, namespace: shop}
  sources:
    - repoURL: CHART_REPOSITORY
      chart: server
      targetRevision: 1.2.3
      helm:
        valueFiles:
          - $own/production.yaml
    - repoURL: https://example.com/shop/deploy.git
      ref: own
