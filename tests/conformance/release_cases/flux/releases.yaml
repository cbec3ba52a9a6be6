apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {name: charts, namespace: shop}
spec: {url: "CHART_REPOSITORY", interval: 1h}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: web
  namespace: shop
spec:
  interval: 10m
  chart:
    spec:
      chart: server
      version: 1.2.3
      sourceRef: {kind: HelmRepository, name: charts}
  values:
    image: example.com/web:2 # the current release
    replicaCount: 1
---
apiVersion: v1
kind: ConfigMap
metadata: {name: api, namespace: shop}
data:
  values.yaml: |
    replicaCount: 3
    podDisruptionBudget: {enabled: true, maxUnavailable: 0}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: api
  namespace: shop
spec:
  interval: 10m
  chart:
    spec:
      chart: server
      version: 1.2.3
      sourceRef: {kind: HelmRepository, name: charts}
  valuesFrom:
    - {kind: ConfigMap, name: api}
