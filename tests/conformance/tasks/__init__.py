"""Records drains of Jobs and workers that are within a task, with real kubelets and the real Job controller."""
