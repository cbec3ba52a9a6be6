//! Scenario parsing and validation: turns TOML into a valid [`Scenario`], or into [`ScenarioError`] with every problem.
//!
//! The keys of each table are declared once, with `settings!` and `keys!`. The parser reads them through those
//! declarations, from which the JSON Schema and [`resolved`] are derived. It converts the values into a
//! [`Spec`](crate::world::spec::Spec) and rejects inconsistent settings.

mod accepted;
mod accepting;
mod added_workloads;
pub(crate) mod aliases;
pub(crate) mod assumed;
mod blockers;
mod checks;
mod cloud;
mod context;
mod custom_definitions;
mod cutover;
pub(crate) mod gaps;
pub mod grid;
pub(crate) mod guesses;
mod hash;
pub(crate) mod ids;
mod infrastructure;
mod inherit;
pub(crate) mod inputs;
mod invariants;
mod load;
mod manifests;
mod platform;
pub(crate) mod preflight;
pub(crate) mod prepared;
pub(crate) mod reach;
mod read_tables;
mod runbook;
mod scale_traffic;
mod schema;
mod settings;
pub mod shipped;
mod spare_connections;
pub(crate) mod stress;
#[cfg(test)]
mod tests;
mod unknown_keys;
mod upgrade;
mod variant;
mod warnings;
mod workload;
mod wrong_file_type;

pub(crate) use crate::world::spec::WorkloadRole;
pub(crate) use accepted::AcceptList;
pub use accepted::Severity;
pub(crate) use added_workloads::WorkloadSource;
pub use checks::{MAX_APPS, MAX_NODES, MAX_PODS};
pub use context::SCHEMA;
pub use custom_definitions::Extensions;
pub use gaps::Gap;
pub(crate) use hash::table_hash_hex;
pub use load::{
    Scenario, ScenarioError, Warnings, document, from_table, load, parse, parse_bytes, parse_with, resolved,
};
pub(crate) use load::{parse_from, parse_imported};
pub(crate) use manifests::{Background, Manifests, RunbookMarks};
pub(crate) use runbook::RunbookFile;
pub use scale_traffic::scaled_load_overrides;
pub use schema::schema;
pub use upgrade::actors::BackgroundActor;
pub(crate) use upgrade::allowance::{Allowances, MINOR_DOWNTIME};
pub(crate) use upgrade::calls::{CallGraph, SharedAllowance};
pub(crate) use upgrade::fault::RUNBOOK_TRIGGER;
pub use upgrade::objective::{Limits, default_with_faults};
pub(crate) use upgrade::rollback::RollbackSpec;
pub use upgrade::strategy::SelectedStrategy;
pub(crate) use upgrade::tool_limit::ToolLimit;
pub use workload::objects::ObjectName;
pub(crate) use workload::objects::forget_workload;

// Names from earlier releases.
pub use self::{
    BackgroundActor as Beside, Extensions as Own, ScenarioError as Refused, SelectedStrategy as Chosen,
    default_with_faults as of_any_plan, scaled_load_overrides as more_load,
};
