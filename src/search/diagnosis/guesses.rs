//! Finds the guesses that a finding or its fix depends on.

use super::problems::DiagnosedProblem;
use super::wording::unserved_period;
use crate::base::Collect;
use crate::observe::figures::harm::PodStartupStage;
use crate::scenario::guesses;
use crate::scenario::guesses::row::{Guess, Harm, Row};
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::world::ids::AppId;
use crate::world::spec::pace::FORCED_DETACH_TIMEOUT;

/// Each guess behind the problem, with a sentence that explains it.
pub(super) fn find(index: &ScenarioIndex<'_>, app: AppId, problem: &DiagnosedProblem) -> Vec<(Guess, String)> {
    let evidence = &problem.evidence;
    let wait = unserved_period(problem).and_then(|down| down.slowest_startup_stage());
    let is_forced =
        wait.is_some_and(|(stage, time)| stage == PodStartupStage::VolumesAndImage && time >= FORCED_DETACH_TIMEOUT);
    let harm = Harm {
        scenario: index.scenario,
        app,
        assumed: None,
        causes: &problem.causes.iter().map(|cause| cause.rule().depends_on).collect_vec(),
        balancer_preset: index.balancer_preset(app),
        has_pending_pod: evidence.pending_reason.is_some(),
        cannot_spare_a_pod: index.cannot_spare_a_pod(app),
        drops_requests: !evidence.symptoms.is_empty() && evidence.ready_pods_if_unavailable.is_none(),
        awaits_detach: is_forced && !index.shares_volume(app),
        awaits_node: wait.is_some_and(|(stage, _)| stage == PodStartupStage::Scheduling),
    };
    let explain = |row: &Row| (row.explains)(&Harm { assumed: index.assumed(app, row.guess), ..harm });
    guesses::ranked(|row| row.label).into_iter().filter_map(|(row, _)| Some((row.guess, explain(row)?))).collect_vec()
}
