# A report does not say whether its policy is enforced.
#
# args: run web.yaml pod-report.yaml --strategy gke --seed 1 --accept assumed
# exit: 3
# gives: policy-violation:shop/web

apiVersion: wgpolicyk8s.io/v1alpha2
kind: PolicyReport
metadata: {name: report, namespace: shop}
scope: {apiVersion: v1, kind: Pod, name: web-7d9c6b5f4-x7k2p, namespace: shop}
results:
  - {source: kyverno, policy: require-team, rule: team, result: fail}
  - {source: kyverno, policy: other, rule: other, result: pass}
