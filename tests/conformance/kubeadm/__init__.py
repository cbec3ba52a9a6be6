"""Upgrades real control planes with kubeadm, and compares each upgrade with its simulation."""
