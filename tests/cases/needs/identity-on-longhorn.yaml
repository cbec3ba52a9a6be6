# The pods of Longhorn need the SPIRE server, whose volume they serve.
#
# args: run identity-on-longhorn.yaml --strategy gke --to 1.36 --seed 1 --accept assumed
# exit: 3
# gives: field:spire/server:needs

apiVersion: cilium.io/v2
kind: CiliumClusterwideNetworkPolicy
metadata: {name: everywhere}
spec:
  endpointSelector: {}
  ingress: [{fromEndpoints: [{}], authentication: {mode: required}}]
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: replicated}
provisioner: driver.longhorn.io
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: server, namespace: spire}
spec:
  replicas: 1
  selector: {matchLabels: {app: server}}
  template:
    metadata: {labels: {app: server}}
    spec:
      containers: [{name: main, image: "ghcr.io/spiffe/spire-server:1.12.4"}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: replicated, accessModes: [ReadWriteOnce]}
