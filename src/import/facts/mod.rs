//! The facts file (`rollproof-facts.toml`), in which users give values that manifests lack, such as start-up times.
//!
//! [`parse`] validates the file. The import then writes each value into the scenario in place of its own guess, and
//! records the line that it came from. A stored or hashed scenario therefore includes these values.

mod accept;
mod balancers;
mod clients;
pub(super) mod cluster;
mod needs;
pub(super) mod parse;
mod patterns;
pub(crate) mod schema;
mod settings;
mod stores;
pub(super) mod workloads;

use super::message::{Message, code};
use super::objects::ObjectFilter;
use super::output::tables::{Header, ScenarioTable, TomlLine};
use super::syntax::tree::Location;
use crate::base::{Collect, first_some};
use crate::config::printed::printed_key;
use crate::config::{Value, nearest};
use crate::observe::own::limit::location_key;
use crate::world::spec::needs::NeedStep;

/// How many unmatched entries of each kind get a "did you mean" hint, each of which costs a comparison with every known
/// name. Estimate: more than anyone corrects at once.
const MAX_HINTS: usize = 50;

/// A parsed facts file, in which users give values that manifests lack, as scenario keys and values.
#[derive(Clone, Debug, Default)]
pub(super) struct FactsFile {
    /// The path of the facts file as the user wrote it. Empty if there is no such file.
    pub(super) file: String,
    /// Whether the input is only a part of what the file describes, so that entries for other workloads are expected.
    pub(super) covers_more: bool,
    pub(super) cluster: crate::import::cluster::stated::ClusterFacts,
    workloads: Vec<WorkloadOverrides>,
    objective: Vec<TomlLine>,
    invariants: Vec<StatedInvariant>,
    accepted_issues: Vec<UserAcceptedFinding>,
}

/// An entry of `[invariant]`. The scenario validates it, because that takes the names of the workloads.
#[derive(Clone, Debug)]
struct StatedInvariant {
    name: String,
    value: Value,
    location: Location,
}

/// User-supplied values for one workload: a `[workload."NAMESPACE/NAME"]` table of the facts file.
#[derive(Clone, Debug)]
struct WorkloadOverrides {
    name: WorkloadRef,
    /// User-supplied values for the workload's process, such as `start_up` and `on_sigterm`.
    process_settings: Vec<TomlLine>,
    /// User-supplied settings for the workload's clients. Except for the request rate (`rps`), they also apply to other
    /// workloads that call this one.
    client_settings: Vec<TomlLine>,
    /// The keys of `load_balancer`, with that prefix.
    balancer: Vec<TomlLine>,
    callers: Vec<CallerOverrides>,
    containers: Vec<ContainerFacts>,
    /// Each list of `needs`, with its line.
    needs: Vec<(NeedStep, Location, Vec<WorkloadRef>)>,
}

/// A `[workload."NAMESPACE/NAME".container.NAME]` table.
#[derive(Clone, Debug)]
struct ContainerFacts {
    name: String,
    location: Location,
    lines: Vec<TomlLine>,
}

/// User-supplied values for one calling workload: a `[workload."NAMESPACE/NAME".callers."NAMESPACE/NAME"]` table.
#[derive(Clone, Debug)]
struct CallerOverrides {
    name: WorkloadRef,
    lines: Vec<TomlLine>,
}

/// A reference to a workload, `NAMESPACE/NAME` or `KIND NAMESPACE/NAME`, or a pattern: `*` or `NAMESPACE/*`.
#[derive(Clone, Debug)]
struct WorkloadRef {
    text: String,
    location: Location,
}

/// An entry of the facts file's `[accept]` table: the id of an accepted finding or piece of unsimulated input, and the
/// reason.
#[derive(Clone, Debug)]
struct UserAcceptedFinding {
    id: String,
    reason: String,
    location: Location,
}

impl FactsFile {
    /// Whether the entry with this name has a `task_time`.
    pub(super) fn has_task(&self, name: &str) -> bool {
        let entries = self.workloads.iter().filter(|entry| entry.name.text == name);
        entries.flat_map(|entry| &entry.process_settings).any(|line| line.key == "task_time")
    }

    /// These facts, for an import that may leave workloads out.
    pub(super) fn for_filter(&self, filter: &ObjectFilter) -> FactsFile {
        let is_filtered = !filter.namespaces.is_empty() || filter.selector.is_some() || !filter.exclude.is_empty();
        FactsFile { covers_more: self.covers_more || is_filtered, ..self.clone() }
    }

    /// What each entry names, with its `FILE:LINE`.
    pub(super) fn entries(&self) -> Vec<(&str, String)> {
        let mut entries = Vec::from_iter(self.cluster.location.map(|location| ("cluster", location)));
        entries.extend(self.cluster.pools.iter().map(|pool| (pool.name.value.as_str(), pool.name.location)));
        for workload in &self.workloads {
            let names = [&workload.name].into_iter().chain(workload.callers.iter().map(|caller| &caller.name));
            entries.extend(names.map(|name| (name.text.as_str(), name.location)));
            entries.extend(workload.containers.iter().map(|it| (it.name.as_str(), it.location)));
        }
        entries.extend(self.accepted_issues.iter().map(|it| (it.id.as_str(), it.location)));
        entries.into_iter().map(|(name, location)| (name, self.format_location(location))).collect_vec()
    }

    /// `None` if the user set no limits.
    pub(super) fn objective_table(&self) -> Option<ScenarioTable> {
        (!self.objective.is_empty())
            .then(|| ScenarioTable { lines: self.objective.clone(), ..ScenarioTable::new(Header::Objective) })
    }

    /// `None` if the user states no invariant.
    pub(super) fn invariant_table(&self) -> Option<ScenarioTable> {
        let mut table = ScenarioTable::new(Header::Invariant);
        for invariant in &self.invariants {
            table.add_from_input(&printed_key(&invariant.name), invariant.value.clone(), invariant.location);
        }
        (!table.lines.is_empty()).then_some(table)
    }

    /// The `FILE:LINE` of each invariant, for the scenario's locations.
    pub(super) fn invariant_locations(&self) -> impl Iterator<Item = (String, String)> {
        self.invariants.iter().map(|it| (location_key(&it.name), self.format_location(it.location)))
    }

    fn format_location(&self, location: Location) -> String {
        format!("{}:{}", self.file, location.line)
    }

    fn unused_override_warning(&self, location: Location, text: String, help: impl Into<String>) -> Message {
        Message::warning(code::UNUSED_FACT, self.format_location(location), text).with_help(help)
    }
}

/// Returns a "did you mean" hint from `known_names`: the same name in another namespace, or else a similar name.
fn did_you_mean_hint<'k>(name: &str, mut known_names: impl Iterator<Item = &'k str> + Clone) -> Option<String> {
    let same_name = |known: &&str| known.rsplit('/').next() == name.rsplit('/').next();
    let similar = nearest(name, known_names.clone());
    let meant = first_some([similar.filter(same_name), known_names.find(same_name), similar])?;
    Some(format!("did you mean \"{meant}\"?"))
}
