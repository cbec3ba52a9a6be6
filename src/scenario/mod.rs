//! Scenario parsing and validation: turns TOML into a valid [`Scenario`], or into [`Refused`] with every problem.
//!
//! The settings of each table are defined once (`*_records.rs`). The table's parser, its part of the JSON Schema and
//! its part of [`resolved`] are derived from that definition. The other files convert the parsed values into a
//! [`Spec`](crate::world::spec::Spec) and reject inconsistent settings.

mod accepted;
mod actors;
mod apis;
mod app;
mod app_records;
pub(crate) mod assumed;
mod balancer_records;
mod checks;
mod cloud;
mod cluster;
mod context;
mod fault;
mod gaps;
pub mod grid;
mod hops;
mod infrastructure;
mod key_hints;
mod layout;
mod load;
mod lower;
mod managed;
mod more_load;
mod not_scenario;
mod objective;
mod objects;
mod own;
mod pdb;
mod plane_records;
mod pool;
mod pool_records;
mod pool_strategy;
mod presets;
mod probe;
mod record;
mod resolved_toml;
mod role;
mod rollout;
mod rollout_records;
mod schema;
#[cfg(test)]
#[path = "../../tests/common/schema.rs"]
mod schema_checker;
mod section;
mod service_balancer_records;
pub mod shipped;
#[cfg(test)]
mod shipped_tests;
mod skew;
mod strategy;
#[cfg(test)]
mod tests;
mod traffic;
mod traffic_records;
mod variant;
mod webhook;
mod workload_limit;

pub(crate) use crate::world::spec::WorkloadRole;
pub use accepted::Severity;
pub use actors::Beside;
pub use checks::{MAX_APPS, MAX_NODES, MAX_PODS};
pub use context::SCHEMA;
pub use gaps::Gap;
pub(crate) use load::hash_of;
pub use load::{Refused, Scenario, Warnings, document, from_table, load, parse, parse_bytes, parse_with, resolved};
pub use more_load::more_load;
pub use objective::{Limits, of_any_plan};
pub use objects::ObjectName;
pub use own::Own;
pub use schema::schema;
pub use strategy::Chosen;
