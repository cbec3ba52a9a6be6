//! Floor 5: what was asked for. TOML in, a [`Scenario`] out that cannot be wrong; or [`Refused`], with every problem.
//!
//! Each table of a scenario is a record of settings (`*_records.rs`), from which its reader, its part of the JSON
//! Schema and its part of [`resolved`] follow. The other files turn records into the world's
//! [`Spec`](crate::world::spec::Spec) and refuse what does not go together.

mod accepted;
mod apis;
mod app;
mod app_records;
pub(crate) mod assumed;
mod balancer_records;
mod beside;
mod budget;
mod checks;
mod cloud;
mod cluster;
mod fault;
mod foreign;
mod gaps;
pub mod grid;
mod hops;
mod infrastructure;
mod layout;
mod load;
mod lower;
mod managed;
mod more_load;
mod objective;
mod objects;
mod own;
mod page;
mod plane_records;
mod pool;
mod pool_records;
mod pool_strategy;
mod presets;
mod probe;
mod record;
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
mod unrelated;
mod variant;
mod webhook;

pub(crate) use crate::world::spec::Role;
pub use accepted::Severity;
pub use beside::Beside;
pub use checks::{MAX_APPS, MAX_NODES, MAX_PODS};
pub use gaps::Gap;
pub(crate) use load::hash_of;
pub use load::{Refused, Scenario, Warnings, document, from_table, load, parse, parse_bytes, parse_with, resolved};
pub use lower::SCHEMA;
pub use more_load::more_load;
pub use objective::{Limits, of_any_plan};
pub use objects::ObjectName;
pub use own::Own;
pub use schema::schema;
pub use strategy::Chosen;
