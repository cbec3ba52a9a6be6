"""Records rollouts of changed pod templates under load, with real kubelets and kube-proxy."""
