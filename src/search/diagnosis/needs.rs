//! The problems of a workload that has waited for another which it needs.

use super::problems::DiagnosedProblem;
use crate::base::words::format_duration;
use crate::base::{Collect, Span};
use crate::observe::figures::waits::NeedWait;
use crate::scenario::caveats::accepted::Severity;
use crate::search::catalog::rule::{Property, RootCause};
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::sim::result::workloads::ObservedWorkloadProblems;
use crate::world::spec::app::ORDINARY_WAIT;
use crate::world::spec::needs::{Need, NeedStep};

/// A wait of this length can explain that a drain has timed out. An estimate: the shortest usual limit.
const LONG_WAIT: Span = Span::mins(1);

/// Whether a pod of the workload cannot finish its termination.
pub(super) fn cannot_stop(evidence: &ObservedWorkloadProblems) -> bool {
    evidence.need_wait.is_some_and(|wait| wait.is_open && wait.need.step == NeedStep::Stop)
}

/// The workload's wait, if that is long enough to matter to the problem.
pub(super) fn wait_of(problem: &DiagnosedProblem) -> Option<NeedWait> {
    let wait = problem.evidence.need_wait?;
    let least = match problem.severity {
        Severity::Blocks | Severity::Violation => LONG_WAIT,
        Severity::Outage => ORDINARY_WAIT,
        Severity::Errors | Severity::Warning => return None,
    };
    (wait.is_open || wait.duration >= least).then_some(wait)
}

/// Adds the wait to the causes. It is the main one, unless the problem would be much the same without it.
pub(super) fn blame(index: &ScenarioIndex<'_>, problem: &mut DiagnosedProblem) {
    let Some(wait) = wait_of(problem) else { return };
    let cause = if cycle_of(index, wait).is_empty() { RootCause::NeedDown } else { RootCause::NeedCycle };
    let evidence = &problem.evidence;
    let is_static = problem.causes.first().is_some_and(|first| first.has(Property::Static));
    let is_main = match problem.severity {
        Severity::Outage if evidence.ready_pods_if_unavailable.is_some() => wait.is_open,
        Severity::Outage => wait.is_open || !is_static && wait.duration * 2 >= evidence.downtime,
        Severity::Blocks | Severity::Violation | Severity::Errors | Severity::Warning => !is_static,
    };
    problem.causes.retain(|known| *known != RootCause::NeedDown && !(is_main && *known == RootCause::NeverReady));
    problem.causes.insert(if is_main { 0 } else { problem.causes.len() }, cause);
}

/// The links through which a wait that has not ended leads back to its own workload.
fn cycle_of(index: &ScenarioIndex<'_>, wait: NeedWait) -> Vec<Need> {
    let mut links = index.scenario.spec.needs.cycle(wait.need.app);
    if !wait.is_open || links.first().is_none_or(|first| first.target != wait.need.target) {
        links.clear();
    }
    links
}

pub(super) fn describe(index: &ScenarioIndex<'_>, wait: NeedWait) -> String {
    let name = |app| index.scenario.workload_object_name(app);
    let link = |need: &Need| {
        let target = if need.target == need.app { "itself".to_owned() } else { name(need.target).qualified() };
        format!("{} needs {target} to {}", name(need.app).qualified(), need.step.phrase())
    };
    let links = cycle_of(index, wait).iter().map(link).collect_vec();
    if !links.is_empty() {
        return format!("The cycle: {}.", links.join("; "));
    }
    let time = format_duration(wait.duration.as_secs_f64());
    let end = if wait.is_open { ", which had not come back when the run ended" } else { "" };
    format!("To {}, it waited {time} for {}{end}.", wait.need.step.phrase(), name(wait.need.target))
}
