//! Checks that apply to a student's solution in every lab, such as that all nodes end up upgraded. Without them, a
//! solution could avoid every outage by not upgrading anything.

use super::definition::LabDefinition;
use super::verdict::{LAB_GRADING_RUN_SEED, check_faults_injected};
use crate::base::{Collect, VecSet};
use crate::observe::trace::Trace;
use crate::scenario::loading::load::Scenario;
use crate::sim::drivers::complete::{self, FinishedRun};
use crate::sim::result::outcome::Outcome;
use crate::world::ids::{AppId, NodeId};
use crate::world::messages::fact::Fact;

/// Checks the rules that all labs share, such as that every node is upgraded, and describes the first that the
/// student's `scenario` breaks. `start` is the scenario that the student was given. `run` must have a trace.
pub(super) fn first_unmet_requirement(
    lab: &LabDefinition,
    start: &Scenario,
    scenario: &Scenario,
    run: &FinishedRun,
) -> Option<String> {
    let trace = run.trace.as_ref()?;
    check_nodes_upgraded(scenario, trace)
        .filter(|_| run.outcome.rollback.is_none())
        .or_else(|| check_faults_injected(&run.outcome))
        .or_else(|| check_etcd_visible(lab, &run.outcome))
        .or_else(|| check_pdb_protection(start, scenario))
        .or_else(|| check_prestop_fits_grace(scenario))
        .or_else(|| check_nothing_removed(start, scenario))
        .or_else(|| check_healthy_start(start, &run.outcome))
}

/// Rejects a solution that loses no requests because it removes a workload's pods or its clients.
fn check_nothing_removed(start: &Scenario, scenario: &Scenario) -> Option<String> {
    let is_running = |name: &str| scenario.spec.apps.iter().any(|app| app.name == name && app.replicas > 0);
    if let Some(app) = start.spec.apps.iter().find(|app| app.replicas > 0 && !is_running(&app.name)) {
        return Some(format!("workload {} has no pods, so it is offline for the whole upgrade", app.name));
    }
    (scenario.spec.groups.len() < start.spec.groups.len())
        .then(|| "some clients no longer reach their workload; check the Service's selector and ports".to_owned())
}

/// Rejects a solution that makes the cluster unhealthy before the upgrade starts. The run's verdict does not catch
/// this, because it ignores problems that predate the upgrade.
fn check_healthy_start(start: &Scenario, outcome: &Outcome) -> Option<String> {
    let problem = outcome.existing_problems.last()?;
    (outcome.existing_problems.len() > complete::pre_upgrade_problems(start, LAB_GRADING_RUN_SEED).len())
        .then(|| format!("the cluster is unhealthy before the upgrade starts: {problem}"))
}

/// Rejects a managed control plane in a lab about etcd quorum, because its etcd cannot be observed.
fn check_etcd_visible(lab: &LabDefinition, outcome: &Outcome) -> Option<String> {
    let is_hidden = lab.violated_invariant.as_deref() == Some("etcd-quorum") && outcome.etcd.is_none();
    is_hidden.then(|| {
        format!(
            "strategy {} uses a managed control plane, so etcd quorum cannot be checked; choose a strategy that \
             upgrades the control-plane nodes itself",
            outcome.strategy
        )
    })
}

/// Rejects a solution that leaves nodes that should have been upgraded on a version other than the target.
fn check_nodes_upgraded(scenario: &Scenario, trace: &Trace) -> Option<String> {
    let to = scenario.spec.control_plane.to;
    let gone = stopped_nodes(trace);
    let is_in_skipped_pool = |label: &str| {
        let pool = label.rsplit_once('-').map(|(pool, _)| pool);
        scenario.spec.pools.iter().any(|spec| !spec.upgrade && pool == Some(spec.name.as_str()))
    };
    let outdated = trace.versions.entries().filter(|(node, version)| **version != to && !gone.contains(node));
    let labels = outdated.map(|(node, _)| trace.names.nodes[node].as_str());
    let old = labels.filter(|label| !is_in_skipped_pool(label)).collect_vec();
    (!old.is_empty()).then(|| format!("the upgrade finished, but these nodes do not run {to}: {}", old.join(", ")))
}

fn stopped_nodes(trace: &Trace) -> VecSet<NodeId> {
    let mut gone = VecSet::new();
    for record in &trace.records {
        match record.fact {
            Fact::MachineStopping { node } | Fact::MachineOff { node } | Fact::NodeDeleted { node } => {
                gone.insert(node);
            }
            Fact::MachineUp { node } => {
                gone.remove(&node);
            }
            _ => {}
        }
    }
    gone
}

/// Rejects a solution in which a workload that a PodDisruptionBudget used to protect can lose all its pods to a drain.
fn check_pdb_protection(start: &Scenario, scenario: &Scenario) -> Option<String> {
    let is_protected_now = |name: &str| {
        scenario.spec.apps.entries().any(|(id, app)| app.name == name && pods_protected_by_pdbs(scenario, id) > 0)
    };
    let mut apps = start.spec.apps.entries();
    let (_, app) = apps.find(|(id, app)| pods_protected_by_pdbs(start, *id) > 0 && !is_protected_now(&app.name))?;
    let name = &app.name;
    Some(format!(
        "no PodDisruptionBudget keeps a pod of workload {name} available, so a drain can evict all of its pods at once"
    ))
}

/// Returns the number of the workload's pods that its PodDisruptionBudgets keep available.
fn pods_protected_by_pdbs(scenario: &Scenario, app: AppId) -> u32 {
    let pods = scenario.spec.apps[app].replicas;
    let budgets = scenario.spec.budgets.iter().filter(|budget| budget.apps.contains(&app));
    budgets.map(|budget| budget.rule.counts(pods).required).max().unwrap_or(0)
}

/// Rejects a preStop hook that the kubelet would cut short at the end of the termination grace period.
fn check_prestop_fits_grace(scenario: &Scenario) -> Option<String> {
    let app = scenario.spec.apps.iter().find(|app| !app.pre_stop.is_zero() && app.pre_stop >= app.grace)?;
    let (name, hook, grace) = (&app.name, app.pre_stop, app.grace);
    Some(format!(
        "the preStop hook of workload {name} ({hook}) must be shorter than its termination grace period ({grace})"
    ))
}
