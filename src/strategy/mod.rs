//! Upgrade strategies and other actors that control the cluster from outside, based on what the API server reports.
//!
//! A strategy is one [`entry::StrategyEntry`]: its settings and a function that builds an actor from them. [`drain`] is
//! the node drain that all strategies share, [`machinery`] runs plans described as plain data, and [`mod@plan_check`]
//! rejects version changes that no strategy may make.

pub mod actor;
mod actor_sequence;
pub mod aks;
pub mod aks_auto_upgrade;
mod annotations;
pub mod baselines;
pub mod beside;
pub mod by_hand;
pub mod catalog;
pub mod cluster_api;
pub mod delivery;
pub mod drain;
pub mod eks_auto;
pub mod eks_managed;
pub mod eksctl;
pub mod entry;
pub mod gardener_mcm;
pub mod gke_autopilot;
pub mod gke_blue_green;
pub mod gke_surge;
pub mod hops;
pub mod k0s_autopilot;
pub mod karpenter_drift;
pub mod karpenter_expiration;
pub mod kops;
pub mod kubeadm;
pub mod kubectl_drain;
pub mod kubeone;
pub mod kubespray;
pub mod kured;
pub mod machinery;
pub(crate) mod managed;
pub mod microk8s;
pub mod none;
pub mod openshift_mco;
pub mod own_plan;
pub(crate) mod pdb_checks;
pub(crate) mod per_pool;
pub mod plan_check;
pub mod rancher;
pub(crate) mod rebalancing;
pub mod rollout_restart;
pub mod second_pool;
pub(crate) mod setting_checks;
mod shell;
pub(crate) mod skew;
pub mod start;
pub mod system_upgrade_controller;
pub mod talos;
pub mod turn;
mod validation;
mod wait;

#[cfg(test)]
mod test_harness;

pub use actor::{Actor, NotYet, Orders, Part, Poll, Wait};
pub use catalog::CATALOG;
pub use cluster_api::refused as cluster_api_refuses;
pub use entry::{StrategyEntry, Target};
pub use hops::{Hops, each_minor, goals, walk_check};
pub use plan_check::{Refusal, plan_check};
pub use shell::typed_drain;
