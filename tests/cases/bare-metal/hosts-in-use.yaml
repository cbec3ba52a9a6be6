# A surge never starts if every host is in use.
#
# args: run cluster.yaml hosts-in-use.yaml --seed 1
# exit: 1
# gives: no-spare-host
# lacks: cloud-quota
#
# Each old node's host is used again without a surge.
#
# args: run cluster.yaml hosts-in-use.yaml --seed 1 --set strategy.control_plane_max_surge=0 --set strategy.max_surge=0 --set strategy.max_unavailable=1
# exit: 0
#
# The same goes for a surge beside unavailable nodes.
#
# args: run cluster.yaml hosts-in-use.yaml --seed 1 --set strategy.control_plane_max_surge=0 --set strategy.max_unavailable=1
# exit: 0

apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: host-1, labels: {role: plane}}
spec: {consumerRef: {name: machine-1}}
---
apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: host-2, labels: {role: plane}}
spec: {consumerRef: {name: machine-2}}
---
apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: host-3, labels: {role: plane}}
spec: {consumerRef: {name: machine-3}}
---
apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: host-4, labels: {role: worker}}
spec: {consumerRef: {name: machine-4}}
---
apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: host-5, labels: {role: worker}}
spec: {consumerRef: {name: machine-5}}
