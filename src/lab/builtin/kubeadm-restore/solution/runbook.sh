# The commands of your solution, one per line. rollproof only simulates them.
PKI=/etc/kubernetes/pki/etcd
NODES='master-1 workers-1 workers-2'
ssh master-1 sudo etcdctl snapshot save /opt/before.db \
  --cacert $PKI/ca.crt --cert $PKI/server.crt --key $PKI/server.key

for node in $NODES; do
  ssh $node sudo sed -i s/v1.37/v1.38/ \
    /etc/apt/sources.list.d/kubernetes.list
  ssh $node sudo apt-get update
  ssh $node "sudo apt-get install -y kubeadm='1.38.1-*'"
done
ssh master-1 sudo kubeadm upgrade apply v1.38.1 -y
ssh workers-1 sudo kubeadm upgrade node
ssh workers-2 sudo kubeadm upgrade node
for node in $NODES; do
  kubectl drain $node --ignore-daemonsets
  ssh $node "sudo apt-get install -y kubelet='1.38.1-*'"
  ssh $node sudo systemctl restart kubelet
  sleep 2m
  kubectl uncordon $node
done

ssh master-1 sudo etcdctl snapshot save /opt/after.db \
  --cacert $PKI/ca.crt --cert $PKI/server.crt --key $PKI/server.key
fault etcd-data-loss lasting=never

ssh master-1 sudo etcdutl snapshot restore /opt/after.db \
  --data-dir /var/lib/restored
ssh master-1 "sudo sed -i 's#path: /var/lib/etcd#path: /var/lib/restored#' \
  /etc/kubernetes/manifests/etcd.yaml"
sleep 2m
