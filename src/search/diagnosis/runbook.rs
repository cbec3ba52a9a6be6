//! Traces a problem to the line of a runbook.

use super::problems::DiagnosedProblem;
use super::wording::problem_start_event;
use crate::base::{Span, Time};
use crate::observe::figures::harm::RequestFailureSymptom;
use crate::scenario::caveats::accepted::Severity;
use crate::search::catalog::rule::{Property, RootCause};
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::sim::result::commands::RunbookLine;
use crate::sim::result::outcome::{Outcome, Upgrade};
use crate::strategy::runbook::tools::kubectl::PodOverrides;

/// The controllers delete the surplus pods within this time after a scale-down. An estimate.
const SCALE_LAG: Span = Span::secs(1);

/// The runbook command that led to a problem.
#[derive(Clone, Debug)]
pub(crate) struct ResponsibleRunbookLine {
    pub(crate) line: RunbookLine,
    /// Whether the mistake is in this runbook command. False if the command only exposed a weakness of a workload.
    pub(super) is_cause: bool,
    /// How to correct the runbook command. `None` if the general fix for the problem's cause is just as specific.
    pub(crate) fix: Option<String>,
}

impl ResponsibleRunbookLine {
    /// Finds the command behind a problem. `None` if the strategy is not a runbook, or no command came before it.
    pub(super) fn find(
        index: &ScenarioIndex<'_>,
        problem: &DiagnosedProblem,
        upgrade: &Upgrade,
    ) -> Option<ResponsibleRunbookLine> {
        let cause = *problem.causes.first()?;
        if let Some(at) = problem.harmful_scale_down() {
            let fix = match cause {
                RootCause::PdbAllowsNoEviction => Some("scale down after the drains, or relax the PodDisruptionBudget"),
                RootCause::SingleReplica => Some("keep at least two replicas while pods are disrupted"),
                RootCause::PdbBypassed => Some("keep the replicas that the PodDisruptionBudget requires, or relax it"),
                _ => None,
            };
            let line = upgrade.runbook_line_at(at.secs_f64())?;
            return Some(ResponsibleRunbookLine { line, is_cause: true, fix: fix.map(str::to_owned) });
        }
        let lacks_room = matches!(cause, RootCause::PdbAwaitsPending | RootCause::Unschedulable);
        if let Some((line, node)) = upgrade.drain_left_cordoned().filter(|_| lacks_room) {
            let fix = format!("run `kubectl uncordon {node}` before the next drain, or add a node");
            return Some(ResponsibleRunbookLine { line, is_cause: true, fix: Some(fix) });
        }
        let is_stop = problem.severity == Severity::Blocks && problem.evidence.pdb_violation.is_none();
        let line = match (&problem.breach, &problem.cluster_violation) {
            (Some(breach), _) => upgrade.runbook_line_of_breach(breach),
            (None, Some(reason)) => upgrade.runbook_line_of_violation(reason),
            (None, None) if is_stop => upgrade.blocking_runbook_line(),
            (None, None) => upgrade.runbook_line_at(problem_start_event(problem)?.at.secs_f64()),
        }?;
        let command = upgrade.commands.iter().find(|it| it.location == line.location && it.command == line.command);
        if let Some(fix) = command.and_then(|command| override_fix(index, command.overrides, problem)) {
            return Some(ResponsibleRunbookLine { line, is_cause: true, fix: Some(fix.to_owned()) });
        }
        let fix = match cause {
            RootCause::UpgradeStopped if command.is_some_and(|it| it.is_loop && it.exit_code.is_none()) => {
                Some("wait for something that the commands before the loop bring about".to_owned())
            }
            RootCause::UpgradeStopped | RootCause::EmptyDir => {
                upgrade.runbook_stop.as_ref().and_then(|stop| stop.fix.clone())
            }
            RootCause::NotEvicted if command.is_some_and(|command| command.overrides.skips_drain) => {
                Some("remove --cloudonly, to make kOps drain each node before it stops".to_owned())
            }
            RootCause::NotEvicted if ignores_cordons(index, problem) => Some(
                "drain each node before it stops, and remove the toleration or nodeName that lets pods return to it"
                    .to_owned(),
            ),
            RootCause::NotEvicted => {
                Some("drain each node before it stops. Only client retries can hide a fault".to_owned())
            }
            RootCause::TaskOutlastsDrain => Some("raise --timeout of this drain, or remove it".to_owned()),
            RootCause::VersionSkew => {
                Some("upgrade every control-plane node before any kubelet, one minor version at a time".to_owned())
            }
            _ => None,
        };
        let is_cause = problem.cluster_violation.is_some()
            || matches!(cause, RootCause::Removed | RootCause::NoExecute | RootCause::NoEligibleNode)
            || fix.is_some()
            || matches!(cause, RootCause::PdbBypassed | RootCause::QueueForced | RootCause::StaleSnapshot);
        Some(ResponsibleRunbookLine { line, is_cause, fix })
    }
}

impl DiagnosedProblem {
    /// When the runbook took away the replicas whose lack is the main cause. No patch of the input brings them back.
    pub(crate) fn harmful_scale_down(&self) -> Option<Time> {
        let state = self.evidence.revised.as_ref().filter(|state| state.is_scaled_down || state.replicas == Some(0))?;
        let at = state.scaled_at?;
        let cause = self.causes.first()?;
        let breaks_pdb = self.evidence.pdb_violation.is_some_and(|event| (at..=at + SCALE_LAG).contains(&event.at));
        (cause.has(Property::TooFewReplicas) || *cause == RootCause::PdbBypassed && breaks_pdb).then_some(at)
    }
}

fn ignores_cordons(index: &ScenarioIndex<'_>, problem: &DiagnosedProblem) -> bool {
    // Kubernetes adds this toleration to every DaemonSet pod, so the user cannot remove it.
    let Some(app) = problem.subject.target().filter(|app| !index.app(*app).is_daemon()) else { return false };
    let template = problem.evidence.revised.as_ref().map_or(app, |state| state.template);
    index.scenario.spec.layout.workload_layout(template).tolerates_cordon
}

/// Replaces a cause that concerns drains, if the problem began as a command added a NoExecute taint.
pub(super) fn blame_taint(problem: &mut DiagnosedProblem, upgrade: &Upgrade) {
    let Some(start) = problem_start_event(problem) else { return };
    let mut taints = upgrade.commands.iter().filter(|command| command.overrides.taints);
    let is_tainted = taints.any(|command| command.end_s == Some(start.at.secs_f64()));
    if is_tainted && problem.causes.first().is_some_and(|cause| cause.has(Property::MimickedByTaint)) {
        problem.causes = vec![RootCause::NoExecute];
    }
}

/// Replaces a cause that concerns nodes, if new pods have stopped although nothing could have stopped a node.
pub(super) fn blame_probe(index: &ScenarioIndex<'_>, problem: &mut DiagnosedProblem, outcome: &Outcome) {
    let Some((app, start)) = problem.subject.target().zip(problem_start_event(problem)) else { return };
    let evidence = &problem.evidence;
    let is_rolled_out = evidence.revised.as_ref().is_some_and(|state| state.rolled_out_at.is_some());
    let has_failed = evidence.symptoms.iter().any(|(symptom, _)| *symptom == RequestFailureSymptom::PodFailed);
    let mut earlier = outcome.upgrade.commands.iter().filter(|it| it.is_disruptive && it.start_s < start.at.secs_f64());
    let no_node_stopped = outcome.faults_fired.is_empty() && earlier.all(|command| command.name.starts_with("kubectl"));
    let blames_node = matches!(problem.causes[..], [RootCause::NotEvicted | RootCause::SharedNode, ..]);
    if blames_node && is_rolled_out && has_failed && no_node_stopped && index.app(app).liveness.is_some() {
        problem.causes = vec![RootCause::ProbeRestarts];
    }
}

/// The fix if the command overrides what would have protected the workload. No change to the workload helps then.
fn override_fix(
    index: &ScenarioIndex<'_>,
    overrides: PodOverrides,
    problem: &DiagnosedProblem,
) -> Option<&'static str> {
    let grace = index.app(problem.subject.target()?).grace;
    let skips_pdb = problem.evidence.pdb_violation.is_some();
    let is_cut_short = problem.causes.iter().any(|cause| cause.has(Property::ShortShutdown));
    match overrides {
        PodOverrides { disables_eviction: true, .. } if skips_pdb => {
            Some("remove --disable-eviction, so that the drain respects PodDisruptionBudgets")
        }
        PodOverrides { deletes: true, .. } if skips_pdb => Some(
            "use `kubectl rollout restart` or an eviction by `kubectl drain`, because `kubectl delete` ignores \
             PodDisruptionBudgets",
        ),
        // With a grace period of zero, the kubelet uses the pod's own.
        PodOverrides { grace: Some(given), .. } if is_cut_short && !given.is_zero() && given < grace => {
            Some("do not shorten the grace period in this command, so that pods have their own to shut down")
        }
        PodOverrides { .. } => None,
    }
}
