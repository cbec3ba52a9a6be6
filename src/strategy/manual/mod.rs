//! Upgrade procedures that an operator runs by hand, custom plans, and deliberately unsafe strategies for comparison.

pub mod baselines;
pub mod by_hand;
pub mod kubectl_drain;
pub mod none;
pub mod own_plan;
pub mod rollout_restart;
pub(crate) mod second_cluster;
pub mod second_pool;
