# One pod of Longhorn serves a ReadWriteMany volume.
#
# args: run web.yaml longhorn-shared.yaml --strategy gke --to 1.36 --seed 1 --accept assumed
# exit: 3
# gives: field:shop/web:needs

apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: shared}
provisioner: driver.longhorn.io
