# The first Job ends before any drain, but later ones do not.
#
# args: run web.yaml frequent.yaml --facts short.toml --strategy gke --seed 1
# exit: 3
# gives: field:shop/billing:schedule

apiVersion: batch/v1
kind: CronJob
metadata: {name: billing, namespace: shop}
spec:
  schedule: "*/5 * * * *"
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        metadata: {}
        spec:
          restartPolicy: Never
          containers: [{name: job, image: "billing:1"}]
