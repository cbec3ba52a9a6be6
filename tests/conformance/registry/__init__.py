"""Records drains of a registry in the cluster, with real kubelets that pull their images from it."""
