//! Upgrade strategies and other actors that control the cluster from outside, based on what the API server reports.
//!
//! A strategy is one [`entry::StrategyEntry`]: its settings and a function that builds an actor from them. [`drain`] is
//! the node drain that all strategies share, [`machinery`] runs plans described as plain data, and [`mod@plan_check`]
//! rejects version changes that no strategy may make.

pub mod actor;
mod actor_sequence;
pub mod beside;
pub mod catalog;
pub(crate) mod checks;
pub(crate) mod cutover;
pub mod delivery;
pub(crate) mod descriptor;
pub mod drain;
pub mod entry;
pub mod hops;
pub mod machinery;
pub(crate) mod managed;
mod managed_provider;
mod manual;
mod orders;
mod patch_releases;
pub(crate) mod per_pool;
pub mod plan_check;
mod providers;
pub(crate) mod rebalancing;
pub(crate) mod rollback;
pub(crate) mod runbook;
mod scheduling_snapshot;
mod self_hosted;
pub(crate) mod setback;
mod shell;
pub mod start;
#[cfg(test)]
mod tests;
pub mod turn;
mod wait;

pub(crate) use manual::second_cluster;
pub use manual::{baselines, by_hand, kubectl_drain, none, own_plan, rollout_restart, second_pool};
pub use providers::{
    aks, aks_auto_upgrade, eks_auto, eks_managed, eksctl, gardener_mcm, gke_autopilot, gke_blue_green, gke_surge,
    karpenter_drift, karpenter_expiration,
};
pub use self_hosted::{
    cluster_api, k0s_autopilot, kops, kubeadm, kubeone, kubespray, kured, microk8s, openshift_mco, rancher,
    system_upgrade_controller, talos,
};

pub use actor::{Actor, Orders, Poll, SubtaskWakeups, WaitReason, Wakeups};
pub use catalog::CATALOG;
pub use entry::{StrategyEntry, TargetVersionUse};
pub use hops::{MultiVersionUpgrade, check_upgrade_path, each_minor, goals};
pub use plan_check::{VersionSkewError, plan_check};
pub use shell::kubectl_drain_settings;

// Names from earlier releases.
pub use self::{
    MultiVersionUpgrade as Hops, SubtaskWakeups as Part, TargetVersionUse as Target, VersionSkewError as Refusal,
    WaitReason as NotYet, Wakeups as Wait, check_upgrade_path as walk_check, kubectl_drain_settings as typed_drain,
};
pub use self_hosted::cluster_api::webhook_error as cluster_api_refuses;
