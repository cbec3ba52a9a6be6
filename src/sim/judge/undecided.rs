//! The reasons for which a run without violations is undecided.

use super::aftermath::has_error_budget;
use crate::observe::invariants::UpgradeEnding;
use crate::scenario::loading::load::Scenario;
use crate::sim::result::outcome::{LIMIT, Reason};
use crate::sim::result::workloads::ProblemsByWorkload;
use crate::sim::simulation::{Simulation, SimulationLimitReached, observes_until_limit};
use crate::strategy::layers::cutover;
use crate::world::ids::AppId;

/// Why the run does not show the whole upgrade.
pub(in crate::sim) fn unfinished_reasons(
    scenario: &Scenario,
    run: &Simulation,
    ending: &UpgradeEnding,
    limit: SimulationLimitReached,
    is_idle: bool,
) -> impl Iterator<Item = Reason> {
    let idle = is_idle.then(|| idle_upgrade_reason(scenario, run));
    simulation_limit_reason(scenario, run, ending, limit).into_iter().chain(idle)
}

/// The simulation limit (time or events) that the run reached, if any.
fn simulation_limit_reason(
    scenario: &Scenario,
    run: &Simulation,
    ending: &UpgradeEnding,
    limit: SimulationLimitReached,
) -> Option<Reason> {
    let is_fault_active = run.faults.last_repair(&run.world, |_| true) > Some(run.world.now());
    let unfinished = match ending {
        UpgradeEnding::Horizon(_) => "the upgrade finished",
        UpgradeEnding::Completed | UpgradeEnding::Failed(_) | UpgradeEnding::Stalled(_) if is_fault_active => {
            "an injected fault ended, so the harm is at least what this run shows"
        }
        UpgradeEnding::Completed | UpgradeEnding::Failed(_) | UpgradeEnding::Stalled(_) => {
            "the cluster had settled after the upgrade"
        }
    };
    let message = match limit {
        SimulationLimitReached::None => return None,
        SimulationLimitReached::Command => return halt_reason(run),
        SimulationLimitReached::SimulatedTime => format!(
            "the simulated time limit of {} (limits.horizon) was reached before {unfinished}",
            scenario.spec.horizon
        ),
        SimulationLimitReached::EventCount => {
            format!("the limit of {} simulation events (limits.events) was reached", scenario.limits.events)
        }
    };
    let waits = match ending {
        UpgradeEnding::Horizon(why) if !why.is_empty() => format!("; last blocker: {why}"),
        UpgradeEnding::Horizon(_) | UpgradeEnding::Completed | UpgradeEnding::Failed(_) | UpgradeEnding::Stalled(_) => {
            String::new()
        }
    };
    Some(open_question(run, format!("{message}{waits}")))
}

/// Names the command that cannot be simulated. No `accept` covers it, because the rest of the runbook is untested.
fn halt_reason(run: &Simulation) -> Option<Reason> {
    let why = run.actors.upgrade_result()?.as_ref().err()?;
    let fix = run.actors.runbook()?.recorded_failure()?.failure.fix.as_ref();
    let fix = fix.map(|fix| format!("; {fix}")).unwrap_or_default();
    Some(open_question(run, format!("{why}{fix}")))
}

/// Harm that goes on when the run ends, so that its figures are only lower bounds.
pub(in crate::sim) fn endless_harm_reason(
    scenario: &Scenario,
    run: &Simulation,
    problems: &ProblemsByWorkload,
) -> Option<Reason> {
    let is_endless = run.has_endless_harm(scenario);
    let ongoing = ongoing_culprits(scenario, problems).find(|app| scenario.allowance(*app).is_some());
    // A proof measures its faults against control runs, which have the scenario's permanent faults too.
    if scenario.criteria.injected_faults > 0 || observes_until_limit(scenario) || !is_endless && ongoing.is_none() {
        return None;
    }
    if let Some(app) = ongoing.filter(|_| !is_endless) {
        let name = scenario.workload_object_name(app).qualified();
        let message = format!(
            "requests to {name} can still fail when the run ends, so its downtime is at least what this run shows; \
             fix that, or raise `limits.tail`"
        );
        return Some(open_question(run, message));
    }
    let message = if run.faults.has_permanent() {
        "a fault that never ends still does harm, so the harm is at least what this run shows; set its `lasting` to the \
         time that a repair takes"
    } else {
        "an application still has no quorum or leader, so the harm is at least what this run shows; raise `limits.tail`"
    };
    Some(open_question(run, message.to_owned()))
}

/// The workloads that still put requests at risk when the run ends, without those whose harm is accepted.
fn ongoing_culprits(scenario: &Scenario, problems: &ProblemsByWorkload) -> impl Iterator<Item = AppId> {
    problems.iter().filter(|(_, problems)| problems.is_ongoing).filter_map(|(app, problems)| {
        let severity = problems.request_failure_severity()?;
        (!scenario.criteria.accept_list.covers(*app, severity)).then_some(*app)
    })
}

/// Whether a longer run could have more downtime, so that an allowance would leave this one undecided.
pub(in crate::sim) fn has_unfinished_harm(
    scenario: &Scenario,
    run: &Simulation,
    problems: &ProblemsByWorkload,
) -> bool {
    let strands_clients = run.cutover.as_ref().is_some_and(|losses| losses.cutover.strands_clients());
    let goes_on = run.has_endless_risk() || ongoing_culprits(scenario, problems).next().is_some();
    strands_clients || goes_on && !observes_until_limit(scenario)
}

/// Whether two clusters of the peak size exceed the quota.
fn outgrows_quota(run: &Simulation) -> bool {
    let spec = run.world.spec();
    let peak = cutover::node_count(spec) + u64::from(run.world.cloud().peak_extra_nodes());
    spec.quota.is_some_and(|quota| 2 * peak > quota.into())
}

/// Why a cut-over to a second cluster, whose losses are calculated and not simulated, leaves the run undecided.
pub(in crate::sim) fn cutover_question(scenario: &Scenario, run: &Simulation) -> Option<Reason> {
    let cutover = &run.cutover.as_ref()?.cutover;
    let message = if !scenario.faults.is_empty() {
        "faults are not tested with a second cluster; remove them, or use another strategy"
    } else if scenario.states_invariants() {
        "your invariants are not tested with a second cluster; remove them, or use another strategy"
    } else if !scenario.spec.longest_task().is_zero() {
        "tasks are not tested with a second cluster; let them finish before you delete the old one, and remove \
         `task_time`"
    } else if outgrows_quota(run) {
        "the cluster grows during the cut-over, so that both clusters may exceed `cluster.cloud.quota`; raise the quota"
    } else if cutover.strands_clients() && has_error_budget(scenario) {
        "stale clients never recover, so the harm is at least what this run shows; restart them before \
         the old cluster is deleted, and set `strategy.stale_clients` to 0"
    } else {
        return None;
    };
    Some(open_question(run, message.to_owned()))
}

/// Explains that an upgrade which touched no node has tested nothing.
fn idle_upgrade_reason(scenario: &Scenario, run: &Simulation) -> Reason {
    let plane = &scenario.spec.control_plane;
    let has_workers = scenario.spec.pools.iter().any(|pool| pool.upgrade && pool.count > 0);
    let advice = if plane.from == plane.to && scenario.plan.strategy.plan.is_some() {
        "choose a newer target version, or set `select = \"all\"` on the plan's stages"
    } else if plane.from == plane.to && has_workers {
        "choose a newer target version, or test reboots at this version with the strategy kured"
    } else if plane.from == plane.to {
        "choose a newer target version, or include a node pool with `upgrade = true`"
    } else {
        "include a node pool with `upgrade = true`, or let the strategy upgrade the control plane"
    };
    let name = scenario.plan.strategy.name();
    let message =
        format!("strategy `{name}` found no node to upgrade to {}, so nothing was tested; {advice}", plane.to);
    open_question(run, message)
}

fn open_question(run: &Simulation, message: String) -> Reason {
    Reason { invariant: LIMIT.to_owned(), at_s: run.world.now().secs_f64(), message, cause: Vec::new() }
}
