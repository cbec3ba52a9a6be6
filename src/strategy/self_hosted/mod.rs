//! Upgrade strategies of the installers and distributions that teams operate themselves.

pub mod cluster_api;
pub mod k0s_autopilot;
pub mod kops;
pub mod kubeadm;
pub mod kubeone;
pub mod kubespray;
pub mod kured;
pub mod microk8s;
pub mod openshift_mco;
pub mod rancher;
pub mod system_upgrade_controller;
pub mod talos;
