# The commands of your solution, one per line. rollproof only simulates them.
ssh master-3 sudo etcdctl snapshot save backup.db
kops set cluster spec.kubernetesVersion=1.15.7
kops update cluster --yes
kops rolling-update cluster --yes || true
ssh master-3 sudo mv /etc/kubernetes/manifests/kube-apiserver.yaml /tmp/
ssh master-3 sudo mv /etc/kubernetes/manifests/etcd.yaml /tmp/
ssh master-3 sudo mv /var/lib/etcd /var/lib/etcd.old
ssh master-3 sudo etcdctl snapshot restore backup.db --data-dir /var/lib/etcd
ssh master-3 sudo mv /tmp/etcd.yaml /etc/kubernetes/manifests/
ssh master-3 sudo mv /tmp/kube-apiserver.yaml /etc/kubernetes/manifests/
kops validate cluster --wait 10m
kops rolling-update cluster --yes
