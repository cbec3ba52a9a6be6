//! Evaluates a lab's `[[check]]` and `[[goal]]` tables against a traced run and against the student's files.

use super::answers::unquoted_toml_value;
use super::definition::{LabCheckCondition, LabDefinition};
use super::submission::LabSubmission;
use crate::base::Collect;
use crate::observe::trace::Trace;
use crate::sim::FinishedRun;
use crate::world::ids::NodeId;
use crate::world::messages::{Fact, StepPhase, UpgradeUnit};

/// The name that a check in `lab.toml` uses for a successful pod eviction. The eviction counts for the pod's node.
pub(super) const EVICTION_EVENT_NAME: &str = "eviction";
/// The name that a check in `lab.toml` uses for taking an etcd snapshot, with any tool.
pub(super) const ETCD_SNAPSHOT_EVENT_NAME: &str = "etcd-snapshot";
/// The name that a check in `lab.toml` uses for starting to upgrade, replace or shut down a control-plane node.
pub(super) const CONTROL_PLANE_UPGRADE_EVENT: &str = "control-plane-upgrade";
/// The name that a check in `lab.toml` uses for starting to upgrade, replace or shut down a worker node.
const WORKER_UPGRADE_EVENT: &str = "worker-upgrade";

struct ClusterEventOrRunbookCommand<'a> {
    name: &'a str,
    at_s: f64,
    nodes: Vec<&'a str>,
}

/// Checks that the actions that the lab requires, such as an etcd snapshot, occur in the simulated run. Returns the
/// message of the first check that fails.
pub(super) fn check_events(lab: &LabDefinition, run: &FinishedRun) -> Option<String> {
    let events = run_events(run);
    lab.checks.iter().find(|check| !occurs(&check.condition, &events)).map(|check| check.message.clone())
}

/// Whether a condition holds. `run` is `None` if the submission cannot be simulated.
pub(super) fn is_met(condition: &LabCheckCondition, submission: &LabSubmission, run: Option<&FinishedRun>) -> bool {
    let events = run.map(run_events).unwrap_or_default();
    occurs(condition, &events) && has_value(condition, submission) == Ok(true)
}

/// True for a condition that is not about events.
fn occurs(condition: &LabCheckCondition, events: &[ClusterEventOrRunbookCommand<'_>]) -> bool {
    let LabCheckCondition::EventOccurs { event, min_count, nodes, before_event } = condition else {
        return true;
    };
    let times_of = |name: &str, node: Option<&String>| -> Vec<f64> {
        let is_wanted = |it: &&ClusterEventOrRunbookCommand<'_>| {
            it.name == name && node.is_none_or(|node| it.nodes.contains(&node.as_str()))
        };
        events.iter().filter(is_wanted).map(|it| it.at_s).collect_vec()
    };
    let holds_on = |node: Option<&String>| {
        let event_times = times_of(event, node);
        let precedes =
            |other: &String| event_times.first().zip(times_of(other, node).first()).is_some_and(|(a, b)| a <= b);
        event_times.len() >= *min_count as usize && before_event.as_ref().is_none_or(precedes)
    };
    if nodes.is_empty() { holds_on(None) } else { nodes.iter().all(|node| holds_on(Some(node))) }
}

/// Checks that the student's files have the field values that the lab requires. Returns the message of the first check
/// that fails.
///
/// # Errors
/// Returns the formatted syntax errors of a checked file.
pub(super) fn check_files(lab: &LabDefinition, submission: &LabSubmission) -> Result<Option<String>, String> {
    for check in &lab.checks {
        if !has_value(&check.condition, submission)? {
            return Ok(Some(check.message.clone()));
        }
    }
    Ok(None)
}

/// True for a condition that is not about a file.
fn has_value(condition: &LabCheckCondition, submission: &LabSubmission) -> Result<bool, String> {
    let LabCheckCondition::FieldHasValue { file, key, one_of } = condition else { return Ok(true) };
    let values = submission.parse_file_fields(file)?.values_at(key).map(unquoted_toml_value).collect_vec();
    Ok(!values.is_empty() && values.iter().all(|value| one_of.contains(value)))
}

/// Lists a run's successful runbook commands, then its evictions, etcd snapshots and node upgrades. Entries with the
/// same name are in time order.
fn run_events(run: &FinishedRun) -> Vec<ClusterEventOrRunbookCommand<'_>> {
    let succeeded = run.outcome.upgrade.commands.iter().filter(|command| command.exit_code == Some(0));
    let commands = succeeded.map(|command| ClusterEventOrRunbookCommand {
        name: &command.name,
        at_s: command.start_s,
        nodes: command.nodes.iter().map(String::as_str).collect_vec(),
    });
    commands.chain(run.trace.iter().flat_map(cluster_events)).collect_vec()
}

/// The run's evictions, etcd snapshots and node upgrades.
fn cluster_events(trace: &Trace) -> impl Iterator<Item = ClusterEventOrRunbookCommand<'_>> {
    let upgrade = |node: NodeId| match trace.names.master_of[node] {
        Some(_) => CONTROL_PLANE_UPGRADE_EVENT,
        None => WORKER_UPGRADE_EVENT,
    };
    trace.records.iter().filter_map(move |record| {
        let (name, node) = if let Fact::Evicted { pod } = record.fact {
            (EVICTION_EVENT_NAME, trace.hosts[pod])
        } else if let Fact::StepBegan { unit: UpgradeUnit::Node(node), phase: StepPhase::Transition, .. } = record.fact
        {
            (upgrade(node), Some(node))
        } else if record.fact == Fact::SnapshotTaken {
            (ETCD_SNAPSHOT_EVENT_NAME, None)
        } else {
            return None;
        };
        let nodes = node.iter().map(|node| trace.names.nodes[*node].as_str()).collect_vec();
        Some(ClusterEventOrRunbookCommand { name, at_s: record.at.secs_f64(), nodes })
    })
}
