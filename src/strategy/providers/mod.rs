//! Upgrade strategies of managed Kubernetes services and their node provisioners.

pub(crate) mod aks;
pub(super) mod aks_auto_upgrade;
pub(super) mod asg_refresh;
pub(super) mod eks_auto;
pub(super) mod eks_managed;
pub(super) mod eksctl;
pub(super) mod gardener_mcm;
pub(super) mod gke_autopilot;
pub(super) mod gke_blue_green;
pub(super) mod gke_surge;
pub(crate) mod karpenter_drift;
pub(super) mod karpenter_expiration;
