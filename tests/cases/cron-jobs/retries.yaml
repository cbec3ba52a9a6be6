# A Job that survives evictions raises no question.
#
# args: run web.yaml retries.yaml --strategy gke --seed 1
# exit: 0
# lacks: assumed:cron-job

apiVersion: batch/v1
kind: CronJob
metadata: {name: billing, namespace: shop}
spec:
  schedule: "0 */6 * * *"
  jobTemplate:
    spec:
      template:
        metadata: {}
        spec:
          restartPolicy: Never
          containers: [{name: job, image: "billing:1"}]
