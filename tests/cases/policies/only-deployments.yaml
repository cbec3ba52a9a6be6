# A rule for Deployments does not see their pods.
#
# args: run web.yaml only-deployments.yaml deployment-report.yaml --strategy gke --seed 1 --accept assumed
# exit: 0
# lacks: policy-violation

apiVersion: kyverno.io/v1
kind: ClusterPolicy
metadata: {name: require-team}
spec:
  rules:
    - name: team
      match: {any: [{resources: {kinds: [Deployment]}}]}
      validate:
        pattern: {metadata: {labels: {team: "?*"}}}
        failureAction: Enforce
