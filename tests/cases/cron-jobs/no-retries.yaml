# Whether a Job that an eviction fails is running is a question, which `task_time` answers.
#
# args: run web.yaml no-retries.yaml --strategy gke --seed 1
# exit: 3
# gives: assumed:cron-job
#
# args: run web.yaml no-retries.yaml --facts long.toml --strategy gke --seed 1
# exit: 1
# gives: job-failed
#
# args: run web.yaml no-retries.yaml --facts idle.toml --strategy gke --seed 1
# exit: 0
# lacks: assumed:cron-job

apiVersion: batch/v1
kind: CronJob
metadata: {name: billing, namespace: shop}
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
