# A constraint can deny outside admission only.
#
# args: run web.yaml deny-in-audit.yaml --strategy gke --seed 1 --accept assumed
# exit: 0
# lacks: policy-violation

apiVersion: constraints.gatekeeper.sh/v1beta1
kind: K8sRequiredLabels
metadata: {name: require-team}
spec:
  match: {kinds: [{apiGroups: [""], kinds: [Pod]}]}
  enforcementAction: scoped
  scopedEnforcementActions: [{action: deny, enforcementPoints: [{name: audit.gatekeeper.sh}]}]
status:
  violations: [{kind: Pod, namespace: shop, name: web-7d9c6b5f4-x7k2p}]
