# A dry run rejects nothing.
#
# args: run web.yaml dry-run.yaml --strategy gke --seed 1 --accept assumed
# exit: 0
# lacks: policy-violation

apiVersion: constraints.gatekeeper.sh/v1beta1
kind: K8sRequiredLabels
metadata: {name: require-team}
spec:
  match: {kinds: [{apiGroups: [""], kinds: [Pod]}]}
  enforcementAction: dryrun
status:
  violations: [{kind: Pod, namespace: shop, name: web-7d9c6b5f4-x7k2p}]
