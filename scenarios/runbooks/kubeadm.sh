# The procedure of "Upgrading kubeadm clusters" in the Kubernetes documentation, for the cluster of
# scenarios/book-ch18.toml. For your own cluster, change the four variables.
#
#   rollproof run book-ch18 --runbook kubeadm

VERSION=1.15.7
FIRST_CONTROL_PLANE=master-1
OTHER_CONTROL_PLANES="master-2 master-3"
WORKERS="workers-1 workers-2 workers-3"

# Upgrade kubeadm on every node.
for node in $FIRST_CONTROL_PLANE $OTHER_CONTROL_PLANES $WORKERS; do
  ssh $node "sudo apt-mark unhold kubeadm && \
    sudo apt-get update && sudo apt-get install -y kubeadm='$VERSION-*' && \
    sudo apt-mark hold kubeadm"
done

# Upgrade the control plane.
ssh $FIRST_CONTROL_PLANE kubeadm version
ssh $FIRST_CONTROL_PLANE sudo kubeadm upgrade plan
ssh $FIRST_CONTROL_PLANE sudo kubeadm upgrade apply v$VERSION --yes
for node in $OTHER_CONTROL_PLANES; do
  ssh $node sudo kubeadm upgrade node
done

# Update the workers' kubelet configuration.
for node in $WORKERS; do
  ssh $node sudo kubeadm upgrade node
done

upgrade_kubelet() {
  kubectl drain $1 --ignore-daemonsets
  ssh $1 "sudo apt-mark unhold kubelet kubectl && \
    sudo apt-get update && sudo apt-get install -y kubelet='$VERSION-*' kubectl='$VERSION-*' && \
    sudo apt-mark hold kubelet kubectl"
  ssh $1 sudo systemctl daemon-reload
  ssh $1 sudo systemctl restart kubelet
}

# A kubelet of a new minor version restarts etcd and the API server a few seconds after it starts. The documentation
# does not wait for them, but without the pause two etcd members can be down at once.
for node in $FIRST_CONTROL_PLANE $OTHER_CONTROL_PLANES; do
  upgrade_kubelet $node
  sleep 60
  ssh $node sudo etcdctl endpoint health --cluster
  kubectl uncordon $node
done

for node in $WORKERS; do
  upgrade_kubelet $node
  kubectl uncordon $node
done

kubectl get nodes
