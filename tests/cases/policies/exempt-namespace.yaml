# Gatekeeper audits a namespace that its webhook ignores.
#
# args: run web.yaml deny.yaml exempt-namespace.yaml --strategy gke --seed 1 --accept assumed
# exit: 0
# lacks: policy-violation

apiVersion: v1
kind: Namespace
metadata: {name: shop, labels: {admission.gatekeeper.sh/ignore: "yes"}}
