//! Replaces an estimated node capacity with a larger one if the upgrade fails only for lack of it.
//!
//! The import sizes the nodes itself, so harm from their size says nothing about the user's cluster.

use std::borrow::Cow;
use std::sync::atomic::AtomicBool;

use super::failure::{Failure, Known};
use super::monitor::Monitor;
use super::trial::run_if_simulable;
use super::variants;
use super::varied::VariedRun;
use crate::base::{Collect, Span, VecMap, VecSet};
use crate::observe::trace::Trace;
use crate::scenario::guesses::row::Guess;
use crate::scenario::loading::load::Scenario;
use crate::search::runs::progress::SearchStage;
use crate::sim::drivers::complete::FinishedRun;
use crate::sim::result::outcome::Verdict;
use crate::sim::simulation::{RunError, RunOptions};
use crate::world::messages::fact::Fact;

const CAPACITY: [Guess; 2] = [Guess::NodeSize, Guess::NodeCount];
/// A failure is blamed on the capacity only if this many seeds pass with more. A single pass could be due to timing.
const CONFIRMATION_SEEDS: u64 = 3;
/// A pod that stays unscheduled for longer than this is taken to fit on no node. An estimate, chosen to exceed the time
/// that a kube-scheduler leader failover takes.
const MAX_NORMAL_POD_PENDING_TIME: Span = Span::secs(30);

pub(in crate::search) fn guesses_capacity(scenario: &Scenario) -> bool {
    CAPACITY.into_iter().any(|guess| scenario.assumes(guess))
}

/// Records whether an upgrade fails only because of the estimated node capacity. If so, later runs have more.
#[derive(Clone, Default)]
pub(crate) struct AssumptionReview {
    /// The guesses that are enlarged. Empty if the capacity is not to blame.
    pub(super) enlarged: Vec<Guess>,
    /// The run that failed with the estimate, and the node pools that are enlarged.
    pub(super) failing_run: VariedRun,
}

impl AssumptionReview {
    /// The review that enlarges the capacity, if `run` fails and more capacity lets it pass. `affected` are the
    /// workloads that the estimate puts at risk.
    pub(crate) fn blame(
        scenario: &Scenario,
        run: &FinishedRun,
        affected: &VecSet<String>,
        monitor: Monitor<'_, '_>,
    ) -> Result<Option<AssumptionReview>, RunError> {
        let suspects = CAPACITY.into_iter().filter(|guess| scenario.assumes(*guess)).collect_vec();
        let is_suspect = run.outcome.verdict == Verdict::Refuted && !suspects.is_empty();
        // Without a Pending pod, more nodes would merely change the order of evictions, and could hide a problem.
        if !is_suspect || !lacked_nodes(scenario, run, monitor.run_options.stop)? {
            return Ok(None);
        }
        let together = (suspects.len() > 1).then_some(suspects.as_slice());
        for topics in suspects.chunks(1).chain(together) {
            let Some(variant) = variants::enlarge(scenario, topics) else { continue };
            let Ok(larger) = &variant.scenario else { continue };
            if passes_confirmation(larger, run.outcome.seed, monitor)? {
                let mut failure = Failure::of(scenario, run.outcome.clone(), &Known::default());
                failure.iter_mut().for_each(|failure| failure.extend(affected));
                let failing_run = VariedRun::of_failure(variant.changed, failure);
                return Ok(Some(AssumptionReview { enlarged: topics.to_vec(), failing_run }));
            }
        }
        Ok(None)
    }

    /// A review that blames the capacity if a run could, without simulating. Only [`Self::overrides`] has a use for it.
    pub(in crate::search) fn of_suspects(scenario: &Scenario, lacked_nodes: bool) -> AssumptionReview {
        // A stated count keeps the size too.
        let guess = [Guess::NodeCount, Guess::NodeSize].into_iter().find(|guess| scenario.assumes(*guess));
        let enlarged = Vec::from_iter(guess.filter(|_| lacked_nodes));
        let Some(variant) = variants::enlarge(scenario, &enlarged) else { return AssumptionReview::default() };
        AssumptionReview { enlarged, failing_run: VariedRun::of_failure(variant.changed, None) }
    }

    pub(crate) const fn blames_capacity(&self) -> bool {
        !self.enlarged.is_empty()
    }

    /// Returns `scenario` unchanged, or a copy with more capacity.
    pub(crate) fn scenario_to_simulate<'p>(&self, scenario: &'p Scenario) -> Cow<'p, Scenario> {
        let larger = variants::enlarge(scenario, &self.enlarged);
        larger.and_then(|it| it.scenario.ok()).map_or(Cow::Borrowed(scenario), Cow::Owned)
    }

    /// The `--set` arguments that state the blamed guesses as `scenario` has them, so that no run replaces them.
    pub(crate) fn overrides(&self, scenario: &Scenario) -> Vec<String> {
        variants::overrides(scenario, &self.enlarged, &self.failing_run.changed)
    }

    /// Like [`Self::scenario_to_simulate`], with those of the findings `ids` accepted that can be.
    pub(crate) fn waiving(&self, scenario: &Scenario, ids: &[String]) -> Option<Scenario> {
        let mut waived = scenario.clone().accepting(&scenario.acceptable(ids)).ok()?;
        waived.criteria.objective.clone_from(&scenario.criteria.objective);
        waived.origin.assumed.clone_from(&scenario.origin.assumed);
        Some(self.scenario_to_simulate(&waived).into_owned())
    }
}

fn passes_confirmation(scenario: &Scenario, first_seed: u64, monitor: Monitor<'_, '_>) -> Result<bool, RunError> {
    for done in 0..CONFIRMATION_SEEDS {
        monitor.report(&SearchStage::Infrastructure, done, CONFIRMATION_SEEDS);
        let finished = run_if_simulable(scenario, first_seed.wrapping_add(done), monitor.run_options)?;
        if finished.is_none_or(|finished| finished.outcome.verdict != Verdict::Holds) {
            return Ok(false);
        }
    }
    Ok(true)
}

fn lacked_nodes(scenario: &Scenario, run: &FinishedRun, stop: Option<&AtomicBool>) -> Result<bool, RunError> {
    if let Some(trace) = &run.trace {
        return Ok(had_pending_pod(trace));
    }
    let traced = run_if_simulable(scenario, run.outcome.seed, RunOptions { trace: true, stop, progress: None })?;
    Ok(traced.and_then(|traced| traced.trace).is_some_and(|trace| had_pending_pod(&trace)))
}

/// Whether a pod that was created during the run stayed unscheduled for longer than [`MAX_NORMAL_POD_PENDING_TIME`].
fn had_pending_pod(trace: &Trace) -> bool {
    let mut waiting = VecMap::new();
    for record in &trace.records {
        if let Fact::PodCreated { pod } = record.fact {
            waiting.insert(pod, record.at);
        } else if let Fact::PodBound { pod, .. } | Fact::PodGone { pod } = record.fact
            && waiting.remove(&pod).is_some_and(|created| record.at.since(created) > MAX_NORMAL_POD_PENDING_TIME)
        {
            return true;
        }
    }
    waiting.into_values().any(|created| trace.end.since(created) > MAX_NORMAL_POD_PENDING_TIME)
}
