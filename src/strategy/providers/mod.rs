//! Upgrade strategies of managed Kubernetes services and their node provisioners.

pub mod aks;
pub mod aks_auto_upgrade;
pub mod eks_auto;
pub mod eks_managed;
pub mod eksctl;
pub mod gardener_mcm;
pub mod gke_autopilot;
pub mod gke_blue_green;
pub mod gke_surge;
pub mod karpenter_drift;
pub mod karpenter_expiration;
