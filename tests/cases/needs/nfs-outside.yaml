# A server outside the cluster is not drained. Only a fact links the two workloads.
#
# args: run web.yaml files.yaml nfs-outside.yaml --strategy gke --to 1.36 --seed 1 --accept assumed
# exit: 0
#
# args: run web.yaml files.yaml nfs-outside.yaml --facts stated.toml --strategy gke --to 1.36 --seed 1
# exit: 1
# gives: outage:storage/files
#
# args: run web.yaml files.yaml nfs-outside.yaml --facts misspelt.toml --strategy gke --to 1.36 --seed 1 --accept assumed
# exit: 3
# gives: facts:storage/flies

apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: shared}
provisioner: nfs.csi.k8s.io
parameters: {server: files.example.test, share: /}
