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
      parameters:
        - name: replicaCount
          value: "1"
      valuesObject:
        lifecycle:
          preStop:
            exec:
              command: [sleep, "1"]
