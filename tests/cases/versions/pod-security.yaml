# The baseline level allows this sysctl from 1.37, and never the cgroup namespace of the host.
#
# args: run pod-security.yaml --from 1.38 --to 1.38.1 --seed 1 --accept assumed
# exit: 1
# gives: pod-security:shop/host
# lacks: pod-security:shop/tuned

apiVersion: v1
kind: Namespace
metadata: {name: shop, labels: {pod-security.kubernetes.io/enforce: baseline}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: host, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: host}}
  template:
    metadata: {labels: {app: host}}
    spec:
      containers: [{name: host, image: "app:1", hostCgroupNamespace: true}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: tuned, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: tuned}}
  template:
    metadata: {labels: {app: tuned}}
    spec:
      securityContext: {sysctls: [{name: net.ipv4.tcp_notsent_lowat, value: "1"}]}
      containers: [{name: tuned, image: "app:1"}]
