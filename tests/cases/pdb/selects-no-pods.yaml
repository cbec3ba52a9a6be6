# A PodDisruptionBudget that never opens would hold up a drain as soon as it selects a pod.
#
# args: run web.yaml selects-no-pods.yaml --seed 1 --accept assumed
# exit: 3
# gives: reference:shop/tasks:PodDisruptionBudget

apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: tasks, namespace: shop}
spec:
  minAvailable: 100%
  selector: {matchLabels: {app: tasks}}
