# The workers' template does not select one free host, and the other has an error.
#
# args: run cluster.yaml hosts-in-use.yaml unsuitable-hosts.yaml --seed 1
# exit: 1
# gives: no-spare-host

apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: other, labels: {role: plane}}
status: {provisioning: {state: available}}
---
apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: broken, labels: {role: worker}}
status: {provisioning: {state: available}, errorMessage: no power}
