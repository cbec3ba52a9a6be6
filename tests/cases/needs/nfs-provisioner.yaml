# This provisioner serves its volumes itself.
#
# args: run web.yaml files.yaml nfs-provisioner.yaml --strategy gke --to 1.36 --seed 1
# exit: 1
# gives: outage:storage/files

apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: shared}
provisioner: example.test/files
