# Manifests do not say which hosts are in use, but these are as many as the machines.
#
# args: run cluster.yaml host-manifests.yaml --seed 1
# exit: 1
# gives: no-spare-host

apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: host-1, labels: {role: plane}}
spec: {online: true}
---
apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: host-2, labels: {role: plane}}
spec: {online: true}
---
apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: host-3, labels: {role: plane}}
spec: {online: true}
---
apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: host-4, labels: {role: worker}}
spec: {online: true}
---
apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: host-5, labels: {role: worker}}
spec: {online: true}
