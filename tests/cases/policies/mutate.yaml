# A mutating policy may add what the running pods lack.
#
# args: run web.yaml mutate.yaml enforce.yaml pod-report.yaml --strategy gke --seed 1 --accept assumed
# exit: 3
# gives: policy-violation:shop/web

apiVersion: kyverno.io/v1
kind: ClusterPolicy
metadata: {name: add-team}
spec:
  rules:
    - name: team
      match: {any: [{resources: {kinds: [Pod]}}]}
      mutate: {patchStrategicMerge: {metadata: {labels: {team: shop}}}}
