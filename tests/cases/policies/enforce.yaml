# An enforced policy rejects new pods only if a report says that they violate it.
#
# args: run web.yaml enforce.yaml pod-report.yaml --strategy gke --seed 1 --accept assumed
# exit: 1
# gives: policy-violation:shop/web
#
# args: run web.yaml enforce.yaml --strategy gke --seed 1 --accept assumed
# exit: 0
# lacks: policy-violation

apiVersion: kyverno.io/v1
kind: ClusterPolicy
metadata: {name: require-team}
spec:
  rules:
    - name: team
      match: {any: [{resources: {kinds: [Pod]}}]}
      validate:
        pattern: {metadata: {labels: {team: "?*"}}}
        failureAction: Enforce
