# The server of an NFS volume is the address of a Service.
#
# args: run web.yaml files.yaml nfs-by-address.yaml --strategy gke --to 1.36 --seed 1
# exit: 1
# gives: outage:storage/files single-replica
#
# args: run web.yaml files.yaml nfs-by-address.yaml --facts unread.toml --strategy gke --to 1.36 --seed 1 --accept assumed
# exit: 0
# lacks: outage

apiVersion: v1
kind: PersistentVolume
metadata: {name: pages}
spec: {accessModes: [ReadWriteMany], storageClassName: shared, nfs: {server: 10.0.0.9, path: /}}
