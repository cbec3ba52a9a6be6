image: example.com/server:1
replicaCount: 1
lifecycle: {}
podDisruptionBudget:
  enabled: false
  maxUnavailable: 1
