//! Traces a problem to the line of a runbook.

use super::DiagnosedProblem;
use super::wording::problem_start_event;
use crate::prove::rules::RootCause;
use crate::scenario::Severity;
use crate::sim::outcome::Upgrade;
use crate::sim::runbook::RunbookLine;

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
    pub(super) fn find(problem: &DiagnosedProblem, upgrade: &Upgrade) -> Option<ResponsibleRunbookLine> {
        let cause = *problem.causes.first()?;
        let lacks_room = matches!(cause, RootCause::PdbAwaitsPending | RootCause::Unschedulable);
        if let Some((line, node)) = upgrade.first_drain_without_uncordon().filter(|_| lacks_room) {
            let fix = format!("run `kubectl uncordon {node}` before the next drain, or add a node");
            return Some(ResponsibleRunbookLine { line, is_cause: true, fix: Some(fix) });
        }
        let is_stop = problem.severity == Severity::Blocks && problem.evidence.pdb_violation.is_none();
        let line = match &problem.cluster_violation {
            Some(reason) => upgrade.runbook_line_of_violation(reason),
            None if is_stop => upgrade.blocking_runbook_line(),
            None => upgrade.runbook_line_at(problem_start_event(problem)?.at.secs_f64()),
        }?;
        let fix = match cause {
            RootCause::UpgradeStopped | RootCause::EmptyDir => {
                upgrade.runbook_stop.as_ref().and_then(|stop| stop.fix.clone())
            }
            RootCause::NotEvicted => {
                Some("drain each node before it stops. Only client retries can hide a fault".to_owned())
            }
            RootCause::VersionSkew => {
                Some("upgrade every control-plane node before any kubelet, one minor version at a time".to_owned())
            }
            _ => None,
        };
        let is_cause = problem.cluster_violation.is_some() || fix.is_some() || cause == RootCause::PdbBypassed;
        Some(ResponsibleRunbookLine { line, is_cause, fix })
    }
}
