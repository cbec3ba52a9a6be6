//! Confirms a set of fixes on seeds that the search has not used, and withdraws those that do harm.

use super::search::{CandidateFixWithResults, FixSearch};
use crate::base::{Collect, DynSort, VecSet};
use crate::scenario::caveats::accepted::Severity;
use crate::search::diagnosis::problems::{AffectedObject, DiagnosedProblem};
use crate::search::fixes::pace::lateness;
use crate::search::fixes::trials::{NormalAndSlowPodStartResults, ScenarioWithSeeds};
use crate::search::runs::batch::SearchFailure;
use crate::search::runs::cases::Cases;
use crate::search::runs::progress::SearchStage;
use crate::sim::result::invariants::Claim;

/// A run counts as short if it has at most this many simulation events. An estimate of a fifth of a second.
pub(crate) const SHORT_RUN: u64 = 150_000;
/// The maximum number of random seeds on which candidate fixes are first compared. Fewer seeds are used if a run is
/// slow, which means that it has more than [`SHORT_RUN`] simulation events.
pub(crate) const MAX_INITIAL_FIX_SEARCH_SEEDS: u64 = 4;
/// While the advised changes are confirmed, one in every this many seeds is run a second time with pods that start
/// slowly.
const SLOW_START_SEED_STRIDE: usize = 4;
/// The advised changes are confirmed on batches of this many seeds. After each batch, the results are checked for new
/// problems.
const SEEDS_PER_BATCH: usize = 16;
/// When the fixes fail on new seeds, at most this many of those seeds are added to the ones on which fixes are
/// searched.
const MAX_SEEDS_PER_RETRY: usize = 2;

impl FixSearch<'_, '_> {
    /// Finds scenario changes that make the upgrade pass, and confirms them on `all_seeds`. A seed that shows a new
    /// problem joins the search, and the original scenario (`without_fixes`) is then simulated on it too.
    pub(crate) fn find_confirmed_fixes(
        &mut self,
        without_fixes: &mut CandidateFixWithResults,
        all_seeds: &[u64],
    ) -> Result<(CandidateFixWithResults, NormalAndSlowPodStartResults), SearchFailure> {
        let (mut state, mut resumptions) = (without_fixes.clone(), 0);
        loop {
            state = self.apply_fixes(state)?;
            state = self.drop_regressing_changes(without_fixes, state)?;
            let (confirmed, new_seeds) = self.confirm_on_unused_seeds(&state, all_seeds, resumptions < self.retries)?;
            if new_seeds.is_empty() {
                return Ok((state, confirmed));
            }
            resumptions += 1;
            // If runs are slow and there are few seeds, apply each fix to all workloads with the same configuration.
            // Finding each failing workload by simulation would use up the seeds that are needed to confirm the fixes.
            self.fixes_similar_workloads |= all_seeds.len() <= 2 * SEEDS_PER_BATCH
                && self.trial_runner.run_weight() > SHORT_RUN / MAX_INITIAL_FIX_SEARCH_SEEDS;
            self.seeds.extend(new_seeds);
            *without_fixes = self.simulate_original_scenario()?;
            state = self
                .evaluate_candidate(state.steps, &state.unfixed_drain_blockers)?
                .unwrap_or_else(|| without_fixes.clone());
        }
    }

    /// Withdraws the changes that newly violate a cluster-wide invariant or newly block a drain.
    fn drop_regressing_changes(
        &mut self,
        unchanged: &CandidateFixWithResults,
        state: CandidateFixWithResults,
    ) -> Result<CandidateFixWithResults, SearchFailure> {
        // If the upgrade is blocked without the fixes, its later problems could never show. So problems that first
        // appear with the fixes do not count as regressions.
        let was_blocked = unchanged.normal_start.problems.values().any(|problem| problem.severity == Severity::Blocks);
        let violated = self.violated_without_fixes(unchanged)?;
        let newly_violated = |state: &CandidateFixWithResults| {
            let mut breaches = state.problems.values().filter_map(|problem| problem.breach.as_ref());
            let is_new = |claim: &Claim| violated.as_ref().is_some_and(|known| !known.contains(claim));
            breaches.find(|it| is_new(&it.claim)).map(|breach| breach.claim.name.clone())
        };
        let is_no_worse = |state: &CandidateFixWithResults| {
            // Missing a window is better than any harm that more nodes at a time do.
            let changes_pace = state.steps.iter().any(|step| step.subject == lateness());
            let is_serious = |subject: &AffectedObject, severity| {
                changes_pace || subject.workload().is_none() || severity == Severity::Blocks
            };
            let problems = state.normal_start.problems.values().chain(state.unfixed_drain_blockers.values());
            let mut serious = problems.filter(|problem| is_serious(&problem.subject, problem.severity));
            newly_violated(state).is_none()
                && (was_blocked || serious.all(|problem| unchanged.problems.contains_key(&problem.subject)))
        };
        if is_no_worse(&state) {
            return Ok(state);
        }
        let broken = newly_violated(&state).map_or("another objective".to_owned(), |name| format!("invariant {name}"));
        // A blocked upgrade hides what the other changes do, so the blockers are fixed first.
        let mut steps = state.steps;
        steps.dyn_sort_by_key(|step| {
            unchanged.problems.get(&step.subject).is_none_or(|it| it.severity != Severity::Blocks)
        });
        self.add_acceptable(unchanged.clone(), &steps, &is_no_worse, &format!("the usual fix would violate {broken}"))
    }

    /// The stated invariants that are violated without any fix, if only once the drain blockers are gone. `None` if the
    /// upgrade stops even then.
    fn violated_without_fixes(
        &self,
        unchanged: &CandidateFixWithResults,
    ) -> Result<Option<VecSet<Claim>>, SearchFailure> {
        let claim = |problem: &DiagnosedProblem| Some(problem.breach.as_ref()?.claim.clone());
        let mut claims = unchanged.problems.values().filter_map(claim).collect_set();
        let is_blocked =
            |state: &CandidateFixWithResults| state.problems.values().any(|it| it.severity == Severity::Blocks);
        if !unchanged.scenario.states_invariants() || !is_blocked(unchanged) {
            return Ok(Some(claims));
        }
        let blockers = unchanged.problems.values().filter_map(|it| Some((it.workload_blocking_upgrade()?, it.clone())));
        let unblocked = self.evaluate_candidate(Vec::new(), &blockers.collect_map())?;
        let Some(unblocked) = unblocked.filter(|state| !is_blocked(state)) else { return Ok(None) };
        claims.extend(unblocked.problems.values().filter_map(claim));
        Ok(Some(claims))
    }

    /// Tests the fixes on seeds not used to find them. If `stop_at_new_problem`, stops at and returns the first seeds
    /// that show a new problem.
    pub(crate) fn confirm_on_unused_seeds(
        &self,
        state: &CandidateFixWithResults,
        all_seeds: &[u64],
        stop_at_new_problem: bool,
    ) -> Result<(NormalAndSlowPodStartResults, Vec<u64>), SearchFailure> {
        let mut confirmed = NormalAndSlowPodStartResults {
            normal_start: state.normal_start.clone(),
            slow_start: state.slow_start.clone(),
        };
        let rest = all_seeds.iter().copied().filter(|seed| !self.seeds.contains(seed)).collect_vec();
        let slow_runs = if state.slow_start_scenario.is_some() { rest.len() / SLOW_START_SEED_STRIDE } else { 0 };
        self.runner.report_progress(&SearchStage::Confirming, 0, (rest.len() + slow_runs) as u64);
        for seeds in rest.chunks(SEEDS_PER_BATCH).take_while(|_| !self.is_out_of_time()) {
            let slow_seeds = &seeds[..seeds.len() / SLOW_START_SEED_STRIDE];
            let results = self.trial_runner.run_both(
                ScenarioWithSeeds { scenario: &state.scenario, seeds },
                state.slow_start_scenario.as_ref().map(|scenario| ScenarioWithSeeds { scenario, seeds: slow_seeds }),
                self.runner.is_out_of_time_callback(),
            )?;
            let is_new = |subject: &AffectedObject| {
                !state.is_unfixed_drain_blocker(subject) && !state.problems.contains_key(subject)
            };
            let is_new_in_workload = |subject: &AffectedObject| subject.workload().is_some() && is_new(subject);
            let normal = results.normal_start.failing_seeds.iter().filter(|(_, subjects)| subjects.iter().any(is_new));
            let slow = results.slow_start.failing_seeds.iter().filter(|(_, it)| it.iter().any(is_new_in_workload));
            let new = normal.chain(slow).map(|(seed, _)| *seed).take(MAX_SEEDS_PER_RETRY).collect_set();
            confirmed.add_seeds(results);
            if stop_at_new_problem && !new.is_empty() && !self.is_out_of_time() {
                return Ok((confirmed, new.into_iter().collect_vec()));
            }
        }
        let holds = confirmed.normal_start.failing_seeds.is_empty() && state.unfixed_drain_blockers.is_empty();
        if self.covers_run
            && holds
            && let Some(seed) = Cases::new(&state.scenario).first_failure(all_seeds.len() as u64, self.runner)?
        {
            confirmed.normal_start.add_seeds(self.trial_runner.run_seeds(&state.scenario, &[seed])?);
            return Ok((confirmed, Vec::from_iter(stop_at_new_problem.then_some(seed))));
        }
        Ok((confirmed, Vec::new()))
    }
}
