# A scanner rejects nothing.
#
# args: run web.yaml scanner-report.yaml --strategy gke --seed 1 --accept assumed
# exit: 0
# lacks: policy-violation

apiVersion: wgpolicyk8s.io/v1alpha2
kind: PolicyReport
metadata: {name: report, namespace: shop}
scope: {apiVersion: apps/v1, kind: Deployment, name: web, namespace: shop}
results: [{source: Trivy ConfigAudit, policy: KSV001, result: fail}]
