//! Traces a problem to the line of a runbook.

use super::DiagnosedProblem;
use super::wording::problem_start_event;
use crate::prove::catalog::RootCause;
use crate::prove::remedies::ScenarioIndex;
use crate::scenario::Severity;
use crate::sim::outcome::Upgrade;
use crate::sim::runbook::RunbookLine;
use crate::strategy::runbook::PodOverrides;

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
            RootCause::UpgradeStopped | RootCause::EmptyDir => {
                upgrade.runbook_stop.as_ref().and_then(|stop| stop.fix.clone())
            }
            RootCause::NotEvicted if command.is_some_and(|command| command.overrides.skips_drain) => {
                Some("remove --cloudonly, to make kOps drain each node before it stops".to_owned())
            }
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
            || cause == RootCause::Removed
            || fix.is_some()
            || matches!(cause, RootCause::PdbBypassed | RootCause::QueueForced);
        Some(ResponsibleRunbookLine { line, is_cause, fix })
    }
}

/// The fix if the command overrides what would have protected the workload. No change to the workload helps then.
fn override_fix(
    index: &ScenarioIndex<'_>,
    overrides: PodOverrides,
    problem: &DiagnosedProblem,
) -> Option<&'static str> {
    const CUT_SHORT: [RootCause; 5] = [
        RootCause::ShortPreStop,
        RootCause::ShortGrace,
        RootCause::CutConnections,
        RootCause::ShortLameduck,
        RootCause::GraceOverridden,
    ];
    let grace = index.app(problem.subject.target()?).grace;
    let skips_pdb = problem.evidence.pdb_violation.is_some();
    let is_cut_short = problem.causes.iter().any(|cause| CUT_SHORT.contains(cause));
    match overrides {
        PodOverrides { scales_to_zero: true, .. } if problem.evidence.scaled_to.is_some() => {
            Some("do not scale the workload to zero, because no pod is left to serve")
        }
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
