# Install the new kubeadm on every node.
for node in master-1 master-2 master-3 workers-1 workers-2 workers-3; do
  ssh $node "sudo apt-get update && sudo apt-get install -y kubeadm='1.33.5-*'"
done

# Upgrade the kubelet on every node.
for node in master-1 master-2 master-3 workers-1 workers-2 workers-3; do
  kubectl drain $node --ignore-daemonsets
  ssh $node "sudo apt-get install -y kubelet='1.33.5-*'"
  ssh $node 'sudo systemctl daemon-reload && sudo systemctl restart kubelet'
  sleep 60  # A new kubelet restarts static pods such as etcd.
  kubectl uncordon $node
done

# Upgrade the control plane and the kubelets' configuration.
ssh master-1 sudo kubeadm upgrade apply v1.33.5 -y
for node in master-2 master-3 workers-1 workers-2 workers-3; do
  ssh $node sudo kubeadm upgrade node
done
