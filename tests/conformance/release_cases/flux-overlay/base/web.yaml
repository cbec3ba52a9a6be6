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
    lifecycle:
      preStop:
        exec:
          command: [sleep, "1"]
    livenessProbe:
      httpGet: {path: /live, port: 8080}
