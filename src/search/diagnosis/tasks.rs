//! The findings for killed tasks.

use super::problems::{AffectedObject, DiagnosedProblem};
use crate::base::words::{counted, format_duration};
use crate::observe::figures::tasks::Kills;
use crate::scenario::caveats::accepted::Severity;
use crate::search::catalog::rule::RootCause;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::sim::result::outcome::Outcome;
use crate::sim::result::workloads::ObservedWorkloadProblems;
use crate::world::ids::AppId;
use crate::world::messages::fact::KillCause;

pub(super) fn diagnose(
    index: &ScenarioIndex<'_>,
    outcome: &Outcome,
    app: AppId,
    evidence: &ObservedWorkloadProblems,
) -> Option<DiagnosedProblem> {
    let kills = evidence.kills?;
    let was_drained = kills.after.is_some() || evidence.pdb_violation.is_some();
    // The first match wins: an aborted or missing drain, then the kind of workload, then how the pod was killed.
    let cause = match kills.cause {
        KillCause::NodeStopped if outcome.upgrade.has_aborted_drain && !index.app(app).is_daemon() => {
            RootCause::DrainAborted
        }
        KillCause::NodeStopped if !was_drained => RootCause::TaskNotDrained,
        _ if index.is_awaited_job(app) => RootCause::ForcedStop,
        _ if index.app(app).completes() => RootCause::JobEvicted,
        _ if index.app(app).works_until_killed() => RootCause::TaskIgnoresSigterm,
        KillCause::Exited => RootCause::TaskAbandoned,
        KillCause::NodeStopped => RootCause::ForcedStop,
        KillCause::GraceExpired => RootCause::TaskOutlastsGrace,
        KillCause::GraceShortened => RootCause::GraceOverridden,
    };
    let mut problem = DiagnosedProblem::new(AffectedObject::Tasks(app), Severity::Violation, vec![cause]);
    problem.accepted = index.policy.exempts_tasks(app);
    problem.evidence.kills = Some(kills);
    Some(problem)
}

pub(super) fn headline(index: &ScenarioIndex<'_>, app: AppId, kills: Kills) -> String {
    match index.app(app).task_time {
        Some(time) => format!("{} of {time} killed", counted(kills.count.into(), "task")),
        None => format!("{} killed during shutdown", counted(kills.count.into(), "pod")),
    }
}

pub(super) fn details(index: &ScenarioIndex<'_>, app: AppId, kills: Kills) -> Option<String> {
    let after = format_duration(kills.after.filter(|_| kills.cause != KillCause::Exited)?.as_secs_f64());
    Some(format!("The first had {after} of its grace period of {}.", index.app(app).grace))
}
