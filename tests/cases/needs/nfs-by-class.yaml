# The StorageClass names the server, which is a gap if the input lacks it.
#
# args: run web.yaml files.yaml nfs-by-class.yaml --strategy gke --to 1.36 --seed 1
# exit: 1
# gives: outage:storage/files
#
# args: run web.yaml nfs-by-class.yaml --strategy gke --to 1.36 --seed 1 --accept assumed
# exit: 3
# gives: field:shop/web:needs

apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: shared}
provisioner: nfs.csi.k8s.io
parameters: {server: files.storage.svc.cluster.local, share: /}
