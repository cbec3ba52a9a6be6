# ECK's own PodDisruptionBudget waits for green health. Another one only counts
# Ready pods, so the cause is the same with it and without it.
#
# args: run eck-without-its-pdb.yaml --strategy eks --seed 1 --accept assumed
# exit: 1
# gives: operator-pdb-off
# lacks: ready-before-in-sync quorum-unprotected
#
# args: run eck-without-its-pdb.yaml eck-other-pdb.yaml --strategy eks --seed 1 --accept assumed
# exit: 1
# gives: operator-pdb-off
# lacks: ready-before-in-sync quorum-unprotected
apiVersion: elasticsearch.k8s.elastic.co/v1
kind: Elasticsearch
metadata: {name: logs}
spec:
  podDisruptionBudget: {}
  nodeSets:
  - {name: all, count: 3}
