# Without the hosts, a surge on bare metal is a question, which a fact answers.
#
# args: run cluster.yaml --seed 1
# exit: 3
# gives: assumed:spare-hosts assumed:plane-hosts
# lacks: no-spare-host
#
# args: run cluster.yaml --facts spare.toml --seed 1
# exit: 0
# lacks: assumed:spare-hosts assumed:plane-hosts

apiVersion: cluster.x-k8s.io/v1beta1
kind: Cluster
metadata: {name: rack}
---
apiVersion: controlplane.cluster.x-k8s.io/v1beta1
kind: KubeadmControlPlane
metadata: {name: rack}
spec:
  replicas: 3
  version: v1.35.0
  machineTemplate: {infrastructureRef: {kind: Metal3MachineTemplate, name: plane}}
---
apiVersion: cluster.x-k8s.io/v1beta1
kind: MachineDeployment
metadata: {name: workers}
spec:
  clusterName: rack
  replicas: 2
  template:
    spec: {version: v1.35.0, infrastructureRef: {kind: Metal3MachineTemplate, name: workers}}
---
apiVersion: infrastructure.cluster.x-k8s.io/v1beta1
kind: Metal3MachineTemplate
metadata: {name: plane}
spec: {template: {spec: {}}}
---
apiVersion: infrastructure.cluster.x-k8s.io/v1beta1
kind: Metal3MachineTemplate
metadata: {name: workers}
spec: {template: {spec: {hostSelector: {matchLabels: {role: worker}}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: "web:1"}]
