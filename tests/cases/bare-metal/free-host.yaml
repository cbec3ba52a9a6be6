# One free host serves the control plane and then the workers.
#
# args: run cluster.yaml hosts-in-use.yaml free-host.yaml --seed 1
# exit: 0
# lacks: no-spare-host assumed:spare-hosts
#
# It is too little for a second cluster.
#
# args: run cluster.yaml hosts-in-use.yaml free-host.yaml --strategy second-cluster --seed 1
# exit: 1
# gives: upgrade-stopped

apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: spare, labels: {role: worker}}
status: {provisioning: {state: available}}
