# A name without a kind still means the Deployment.
#
# args: run web.yaml same-name.yaml --facts web.toml --strategy gke --seed 1
# exit: 3
# gives: assumed:cron-job

apiVersion: batch/v1
kind: CronJob
metadata: {name: web, namespace: shop}
spec:
  schedule: "0 */6 * * *"
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        metadata: {}
        spec:
          restartPolicy: Never
          containers: [{name: job, image: "billing:1"}]
