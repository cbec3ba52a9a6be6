# The violations that a status leaves out may be those of any workload.
#
# args: run web.yaml unlisted-violations.yaml --strategy gke --seed 1 --accept assumed
# exit: 3
# gives: policy-violation:require-team
# lacks: policy-violation:shop/web

apiVersion: constraints.gatekeeper.sh/v1beta1
kind: K8sRequiredLabels
metadata: {name: require-team}
spec:
  match: {kinds: [{apiGroups: [""], kinds: [Pod]}]}
status:
  totalViolations: 30
  violations: [{kind: Pod, namespace: shop, name: web-api-7d9c6b5f4-x7k2p}]
