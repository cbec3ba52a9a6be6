# A constraint denies by default.
#
# args: run web.yaml deny.yaml --strategy gke --seed 1 --accept assumed
# exit: 1
# gives: policy-violation:shop/web

apiVersion: constraints.gatekeeper.sh/v1beta1
kind: K8sRequiredLabels
metadata: {name: require-team}
spec:
  match: {kinds: [{apiGroups: [""], kinds: [Pod]}]}
status:
  violations: [{kind: Pod, namespace: shop, name: web-7d9c6b5f4-x7k2p}]
