apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: logs}
spec:
  minAvailable: 2
  selector:
    matchLabels: {elasticsearch.k8s.elastic.co/cluster-name: logs}
