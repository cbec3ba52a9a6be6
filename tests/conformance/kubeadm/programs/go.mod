module kubeadm

go 1.25
