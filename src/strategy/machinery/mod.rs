//! The engine behind most upgrade strategies: a [`plan`] as plain data, and the state machines that run it.
//!
//! The kOps and `by-hand` strategies do not use it; each has its own state machine.
//!
//! ```text
//! run (stages) -> group (selection, concurrency, surge, rollback) -> node_upgrade (one node's steps)
//!                                         draining, static_pods, health_check <-+
//! ```
//!
//! Every wait is either a timer or a poll at the tool's own interval, so a waiting plan costs nothing to simulate while
//! the cluster is unchanged. kOps shares only the drain and validation code. Its rolling update detaches instances from
//! the end of its list, validates each time a concurrent replacement finishes, and has version-specific rules; no other
//! strategy would use these as primitives.

pub mod arrival;
mod command_batch;
pub mod condition;
mod draining;
mod group;
mod health_check;
mod kubeadm;
mod node_context;
pub(super) mod node_upgrade;
pub(super) mod options;
mod order;
pub mod parts;
pub mod plan;
pub(crate) mod revert;
mod revert_trigger;
mod rollback_steps;
pub(super) mod rollout;
pub(super) mod run;
mod select;
mod settings;
pub(crate) mod shell;
pub(super) mod single_node;
mod static_pods;
mod surge;
#[cfg(test)]
mod tests;
pub(crate) mod toml;
mod waits;

pub use arrival::UpgradeGroup;
pub use condition::Condition;
pub use options::ToolOptions;
pub use plan::*;
pub use run::PlanExecutor;
pub use settings::*;
