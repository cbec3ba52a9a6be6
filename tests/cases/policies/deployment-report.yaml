# A rule that Kyverno derives from one for Pods has checked the pod template.
#
# args: run web.yaml deployment-report.yaml enforce.yaml --strategy gke --seed 1 --accept assumed
# exit: 1
# gives: policy-violation:shop/web

apiVersion: openreports.io/v1alpha1
kind: Report
metadata: {name: report, namespace: shop}
results:
  - source: kyverno
    policy: require-team
    rule: autogen-team
    result: fail
    resources: [{apiVersion: apps/v1, kind: Deployment, name: web, namespace: shop}]
