# A limit above the replica count protects no pod.
#
# args: check web.yaml above-the-replica-count.yaml
# exit: 0
# gives: no-pdb
# lacks: pdb-allows-none

apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web, namespace: shop}
spec:
  maxUnavailable: 5
  selector: {matchLabels: {app: web}}
