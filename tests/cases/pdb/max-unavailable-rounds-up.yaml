# 1% of three pods allows one eviction.
#
# args: run web.yaml max-unavailable-rounds-up.yaml --seed 1 --accept assumed
# exit: 0
# lacks: blocks:shop/web

apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web, namespace: shop}
spec:
  maxUnavailable: 1%
  selector: {matchLabels: {app: web}}
