# 70% of three pods is 2.1, so all three must stay.
#
# args: run web.yaml min-available-rounds-up.yaml --seed 1
# exit: 1
# gives: blocks:shop/web pdb-allows-none
# lacks: outage:shop/web

apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web, namespace: shop}
spec:
  minAvailable: 70%
  selector: {matchLabels: {app: web}}
