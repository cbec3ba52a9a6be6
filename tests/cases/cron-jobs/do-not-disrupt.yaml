# The annotation holds a node only against Karpenter.
#
# args: run web.yaml do-not-disrupt.yaml --strategy karpenter --seed 1
# exit: 3
# gives: assumed:cron-job
#
# args: run web.yaml do-not-disrupt.yaml --strategy gke --seed 1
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
        metadata: {annotations: {karpenter.sh/do-not-disrupt: "true"}}
        spec:
          restartPolicy: Never
          containers: [{name: job, image: "billing:1"}]
