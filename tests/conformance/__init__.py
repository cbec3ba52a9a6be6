"""Compares rollproof with a real Kubernetes control plane. Run it with `.ci/conformance`."""
