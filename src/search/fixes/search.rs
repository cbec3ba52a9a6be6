//! Applies the remedies for a scenario's problems, round by round, and removes those that do not help.
//!
//! Workloads are nearly independent, so each round changes all of them at once and reads the result per workload. The
//! number of runs therefore depends on how many kinds of problem there are, and not on the number of workloads.

use std::cell::RefCell;

use super::pace::{PaceTrials, lateness};
use super::peers::{self, ProblemInferredFromSimilarWorkload};
use super::trials::{
    CandidateFixRunner, FocusCases, MultiSeedResults, NormalAndSlowPodStartResults, ScenarioFixStep, ScenarioWithSeeds,
    last_change_per_setting, with_slow_pod_starts,
};
use crate::base::{Collect, Span, VecMap, VecSet};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::loading::load::Scenario;
use crate::search::catalog::rule::RootCause;
use crate::search::diagnosis::problems::{AffectedObject, DiagnosedProblem};
use crate::search::remedies::Remedy;
use crate::search::remedies::change::SettingChange;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::remedies::setting;
use crate::search::runs::batch::{BatchRunner, SearchFailure};
use crate::search::runs::cases::none_if_unhealthy;
use crate::search::runs::progress::SearchStage;
use crate::world::ids::AppId;

/// The most rounds of applying candidate fixes. Each round uncovers problems that the fixed ones had hidden.
const MAX_FIX_SEARCH_ROUNDS: usize = 12;
/// The most times that the search resumes because its fixes failed on new seeds.
const MAX_FIX_SEARCH_RETRIES: usize = 3;
const MAX_FIX_ATTEMPTS_PER_SETTING: usize = 3;
/// A fix counts as helpful only if removing it raises the time at risk of dropping requests by more than 50% plus this
/// margin. The margin is an estimate of the random variation between two similar runs.
const TIME_AT_RISK_NOISE_MARGIN: Span = Span::millis(100);

/// A candidate set of scenario changes, with the results of simulating it.
#[derive(Clone, Debug)]
pub(crate) struct CandidateFixWithResults {
    pub(crate) steps: Vec<ScenarioFixStep>,
    /// The workloads that block node drains and that no change fixes. Their pods are made evictable in the simulation,
    /// so that the other fixes can be tested.
    pub(crate) unfixed_drain_blockers: VecMap<AppId, DiagnosedProblem>,
    /// The scenario with the fixes in `steps` applied, and with the pods of `unfixed_drain_blockers` made evictable.
    pub(crate) scenario: Scenario,
    /// A pessimistic copy of `scenario`, in which pods start slowly or exit at once on SIGTERM. `None` if it would not
    /// differ.
    pub(crate) slow_start_scenario: Option<Scenario>,
    pub(crate) normal_start: MultiSeedResults,
    pub(crate) slow_start: MultiSeedResults,
    /// The problems found with normal start-ups, slow start-ups or injected faults.
    pub(crate) problems: VecMap<AffectedObject, DiagnosedProblem>,
}

impl CandidateFixWithResults {
    pub(crate) fn is_unfixed_drain_blocker(&self, subject: &AffectedObject) -> bool {
        subject.target().is_some_and(|app| self.unfixed_drain_blockers.contains_key(&app))
    }
}

/// Whether the problem blocks the upgrade or is a lasting outage: pods are still missing after the upgrade.
fn is_severe(problem: &DiagnosedProblem) -> bool {
    problem.severity == Severity::Blocks || problem.evidence.ready_pods_if_unavailable.is_some()
}

/// Whether problem `one` is of a worse kind than `other`. `None` means that there is no problem.
fn is_more_severe(one: Option<&DiagnosedProblem>, other: Option<&DiagnosedProblem>) -> bool {
    let Some(one) = one else { return false };
    other.is_none_or(|other| one.severity < other.severity || is_severe(one) && !is_severe(other))
}

/// Whether problem `one` is more severe than `other`, or lasts clearly longer.
pub(super) fn is_worse_problem(one: Option<&DiagnosedProblem>, other: Option<&DiagnosedProblem>) -> bool {
    let lasts_longer = |(one, other): (&DiagnosedProblem, &DiagnosedProblem)| {
        let risk = other.evidence.time_at_risk;
        one.severity == other.severity && one.evidence.time_at_risk > risk + risk / 2 + TIME_AT_RISK_NOISE_MARGIN
    };
    is_more_severe(one, other) || one.zip(other).is_some_and(lasts_longer)
}

fn remedy_to_try(index: &ScenarioIndex<'_>, problem: &DiagnosedProblem) -> Remedy {
    if problem.harmful_scale_down().is_some() {
        return Remedy::default();
    }
    let mut remedy = index.remedy_for_causes(problem.subject.target(), &problem.causes);
    // A PodDisruptionBudget limits only evictions. A later round adds it if another change brings those about.
    if problem.causes.first() == Some(&RootCause::NotEvicted) {
        remedy.best_practices.retain(|it| it.setting != setting::PDB_SETTING);
    }
    // The runbook has set the replicas by then, whatever the input says.
    if problem.evidence.revised.as_ref().is_some_and(|state| state.replicas.is_some()) {
        let is_scale = |it: &SettingChange| it.setting == setting::REPLICAS_SETTING;
        remedy.best_practices.retain(|it| !is_scale(it));
        remedy.alternatives.retain(|changes| !changes.iter().any(is_scale));
    }
    remedy
}

/// Why a fix that led to this severe problem is withdrawn.
fn withdrawal_reason(problem: &DiagnosedProblem) -> String {
    let harm = if problem.severity == Severity::Blocks { "block the drain" } else { "cause an outage" };
    match &problem.evidence.pending_reason {
        Some(why) => format!("the usual fix would {harm}: {why}"),
        None => format!("the usual fix would {harm}"),
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct CandidateFixCacheKey {
    changed_settings: VecMap<String, String>,
    changed_workloads: VecSet<AppId>,
    drain_blockers: Vec<AppId>,
}

pub(crate) struct FixSearch<'p, 'w> {
    pub(crate) runner: &'p BatchRunner<'p, 'w>,
    pub(crate) trial_runner: CandidateFixRunner<'p, 'w>,
    pub(crate) index: ScenarioIndex<'p>,
    /// The scenario keys that must not change (`--keep`).
    pub(crate) protected_keys: &'p [String],
    /// Whether fixes are also tested with slow start-ups that no case of a `run` has.
    pub(super) slows_pods: bool,
    /// The only subjects that get fixes. `None` means all.
    pub(crate) subjects: Option<VecSet<AffectedObject>>,
    /// The most rounds of fixes, and the most times that the search resumes with new seeds.
    pub(super) rounds: usize,
    pub(crate) retries: usize,
    /// The seeds on which candidate fixes are compared. Seeds are only ever appended.
    pub(crate) seeds: Vec<u64>,
    /// The further cases on which they are compared.
    pub(crate) focus: Option<FocusCases>,
    /// Whether the fixes must also pass the cases of a default `run` that come after the requested seeds.
    pub(crate) covers_run: bool,
    pub(crate) pace: PaceTrials,
    cached_results: RefCell<VecMap<CandidateFixCacheKey, NormalAndSlowPodStartResults>>,
    /// Whether a best-practice fix for one workload, such as a preStop hook, also goes to all workloads configured like
    /// it.
    pub(crate) fixes_similar_workloads: bool,
    /// For each workload that was fixed only because it is configured like a failing one, that failing workload.
    pub(crate) similar_workloads: VecMap<AffectedObject, AppId>,
    /// For each setting's path, such as `app.web.pre_stop`, the values that the search has already tried as a fix, as
    /// TOML.
    tried_values: VecMap<String, Vec<String>>,
    pub(crate) original_problems: VecMap<AffectedObject, DiagnosedProblem>,
    /// For each workload or invariant whose suggested fix was abandoned, the reason to show to the user.
    pub(crate) withdrawal_reasons: VecMap<AffectedObject, String>,
    /// The fault kinds that each candidate fix must also tolerate.
    pub(crate) fault_kinds: Vec<&'static crate::fault::entry::FaultEntry>,
    /// The subjects with a flaw that only a whole proof shows. No candidate can tell whether their fixes are needed.
    pub(crate) with_rare_flaws: VecSet<AffectedObject>,
}

impl<'p, 'w> FixSearch<'p, 'w> {
    pub(crate) fn new(
        scenario: &'p Scenario,
        runner: &'p BatchRunner<'p, 'w>,
        protected_keys: &'p [String],
        seed: u64,
    ) -> Self {
        FixSearch {
            runner,
            trial_runner: CandidateFixRunner::new(scenario, runner),
            index: ScenarioIndex::new(scenario),
            protected_keys,
            slows_pods: true,
            subjects: None,
            rounds: MAX_FIX_SEARCH_ROUNDS,
            retries: MAX_FIX_SEARCH_RETRIES,
            seeds: vec![seed],
            focus: None,
            covers_run: false,
            pace: PaceTrials::new(),
            cached_results: RefCell::default(),
            fixes_similar_workloads: false,
            similar_workloads: VecMap::new(),
            tried_values: VecMap::new(),
            original_problems: VecMap::new(),
            withdrawal_reasons: VecMap::new(),
            fault_kinds: Vec::new(),
            with_rare_flaws: VecSet::new(),
        }
    }

    pub(crate) fn is_out_of_time(&self) -> bool {
        self.runner.is_out_of_time_callback()()
    }

    /// Simulates the scenario without any fixes. Returns an error if its cluster never becomes healthy.
    pub(crate) fn simulate_original_scenario(&self) -> Result<CandidateFixWithResults, SearchFailure> {
        self.simulate_candidate(self.index.scenario.clone(), Vec::new(), VecMap::new())
    }

    /// Simulates a candidate set of changes. `None` if they make the scenario invalid or the cluster never healthy.
    pub(crate) fn evaluate_candidate(
        &self,
        steps: Vec<ScenarioFixStep>,
        blockers: &VecMap<AppId, DiagnosedProblem>,
    ) -> Result<Option<CandidateFixWithResults>, SearchFailure> {
        let Some(scenario) = self.trial_runner.scenario_with_steps(&steps) else { return Ok(None) };
        let blocking_apps = blockers.keys().copied().collect_set();
        let scenario = if blockers.is_empty() { scenario } else { scenario.without_eviction_blockers(&blocking_apps) };
        none_if_unhealthy(self.simulate_candidate(scenario, steps, blockers.clone()))
    }

    fn simulate_candidate(
        &self,
        scenario: Scenario,
        steps: Vec<ScenarioFixStep>,
        blockers: VecMap<AppId, DiagnosedProblem>,
    ) -> Result<CandidateFixWithResults, SearchFailure> {
        // Test slow pod start-ups for each changed workload, and for each workload whose start-up time is only assumed.
        let changed = steps.iter().filter_map(|step| step.subject.workload()).collect_set();
        let is_tested = |app: &AppId| changed.contains(app) || self.index.is_start_up_time_assumed(*app);
        // These runs are for requests. The cases already slow a workload whose invariant may depend on its start.
        let served = scenario.spec.apps.ids().filter(|app| self.index.has_clients(*app));
        let slow_start_scenario =
            self.slows_pods.then(|| with_slow_pod_starts(&scenario, served.filter(is_tested))).flatten();
        let changes = last_change_per_setting(&steps);
        let candidate = CandidateFixCacheKey {
            changed_settings: changes.iter().map(|change| (change.path(), change.value())).collect_map(),
            changed_workloads: changed,
            drain_blockers: blockers.keys().copied().collect_vec(),
        };
        let NormalAndSlowPodStartResults { mut normal_start, slow_start } =
            self.simulate_missing_seeds(candidate, &scenario, slow_start_scenario.as_ref())?;
        if let Some(focus) = &self.focus {
            let whole = std::mem::replace(&mut normal_start, self.trial_runner.run_focus(&scenario, focus)?);
            normal_start.add_seeds(whole);
        }
        let mut both = normal_start.clone();
        both.add_problems(slow_start.problems.values().filter(|problem| problem.subject.workload().is_some()).cloned());
        both.add_problems(self.problems_under_faults(&scenario)?);
        both.problems.retain(|subject, _| subject.target().is_none_or(|app| !blockers.contains_key(&app)));
        Ok(CandidateFixWithResults {
            steps,
            unfixed_drain_blockers: blockers,
            scenario,
            slow_start_scenario,
            normal_start,
            slow_start,
            problems: both.problems,
        })
    }

    /// Returns a candidate fix's results on all of `self.seeds`. Simulates only the seeds whose results are not cached
    /// yet.
    fn simulate_missing_seeds(
        &self,
        candidate: CandidateFixCacheKey,
        scenario: &Scenario,
        slow_start_scenario: Option<&Scenario>,
    ) -> Result<NormalAndSlowPodStartResults, SearchFailure> {
        let mut known = self.cached_results.borrow().get(&candidate).cloned().unwrap_or_default();
        let seeds = &self.seeds[known.normal_start.totals.seeds as usize..];
        let slow_start = slow_start_scenario.map(|scenario| ScenarioWithSeeds { scenario, seeds });
        let normal_start = ScenarioWithSeeds { scenario, seeds };
        known.add_seeds(self.trial_runner.run_both(normal_start, slow_start, &|| false)?);
        self.cached_results.borrow_mut().insert(candidate, known.clone());
        Ok(known)
    }

    /// Applies candidate fixes until none is left to try, then removes those that do not help. If time runs out,
    /// returns the last set of changes that caused no new blocked drain or lasting outage.
    pub(crate) fn apply_fixes(
        &mut self,
        mut state: CandidateFixWithResults,
    ) -> Result<CandidateFixWithResults, SearchFailure> {
        let mut harmless = state.clone();
        for round in 1..=self.rounds {
            if self.is_out_of_time() {
                break;
            }
            self.runner.report_progress(&SearchStage::FixRound, round as u64, 0);
            let next = self.apply_next_untried_fixes(&state)?;
            let is_last = next.is_none() || round == self.rounds;
            state = next.unwrap_or(state);
            // The other fixes change the duration, so the pace comes after them.
            let faster = if is_last { self.fit_window(&state)? } else { None };
            let is_done = is_last && faster.is_none();
            state = faster.unwrap_or(state);
            if !state.problems.values().any(|problem| self.became_severe(problem)) {
                harmless = state.clone();
            }
            if is_done {
                break;
            }
        }
        let pruned = self.prune_steps(harmless)?;
        let relaxed = self.relax_paces(pruned)?;
        self.add_margin(relaxed)
    }

    /// Changes the pace of a late upgrade so that it fits. `None` if it is not late, or that is impossible.
    fn fit_window(
        &mut self,
        state: &CandidateFixWithResults,
    ) -> Result<Option<CandidateFixWithResults>, SearchFailure> {
        let Some(late) = state.problems.get(&lateness()) else { return Ok(None) };
        self.original_problems.entry(lateness()).or_insert_with(|| late.clone());
        self.speed_up(state)
    }

    pub(super) fn forget_tried_values(&mut self, path: &str) {
        self.tried_values.remove(path);
    }

    /// Whether the search is for this subject, and has not given up on it.
    pub(super) fn may_fix(&self, subject: &AffectedObject) -> bool {
        !self.withdrawal_reasons.contains_key(subject) && self.subjects.as_ref().is_none_or(|it| it.contains(subject))
    }

    /// Whether the fixes turned a milder problem into a lasting outage, or any other into a blocked upgrade.
    fn became_severe(&self, problem: &DiagnosedProblem) -> bool {
        let Some(original) = self.original_problems.get(&problem.subject) else { return false };
        is_severe(problem) && is_more_severe(Some(problem), Some(original))
    }

    /// Applies the next untried scenario change for every problem, and simulates the result. `None` if none is left.
    fn apply_next_untried_fixes(
        &mut self,
        state: &CandidateFixWithResults,
    ) -> Result<Option<CandidateFixWithResults>, SearchFailure> {
        let index = ScenarioIndex::new(&state.scenario);
        let (mut kept, mut blockers, mut added) =
            (state.steps.clone(), state.unfixed_drain_blockers.clone(), Vec::new());
        let mut without_untried_fix = Vec::new();
        for (subject, problem) in &state.problems {
            self.original_problems.entry(subject.clone()).or_insert_with(|| problem.clone());
            let mut remedy = remedy_to_try(&index, problem);
            // A batch that cordons too many nodes leaves no room for the pod that a new PDB waits for.
            if problem.severity == Severity::Blocks && self.became_severe(problem) {
                remedy = remedy.merge(index.fewer_nodes_remedy());
            }
            match self.next_untried_fix_step(subject, remedy) {
                Some(step) => added.push(step),
                None => without_untried_fix.push(problem),
            }
        }
        if self.fixes_similar_workloads {
            added.extend(self.steps_for_peers(&index, state));
        }
        let mut is_changed = !added.is_empty();
        for problem in without_untried_fix {
            if self.became_severe(problem) && kept.iter().any(|step| step.subject == problem.subject) {
                kept.retain(|step| step.subject != problem.subject);
                self.withdrawal_reasons.insert(problem.subject.clone(), withdrawal_reason(problem));
                is_changed = true;
            } else if let Some(app) = problem.workload_blocking_upgrade() {
                blockers.insert(app, problem.clone());
                is_changed = true;
            }
        }
        if !is_changed {
            return Ok(None);
        }
        for change in added.iter().flat_map(|step| &step.changes) {
            let values = self.tried_values.entry(change.path()).or_default();
            values.extend(Some(change.value()).filter(|value| !values.contains(value)));
        }
        let all = || kept.iter().chain(&added).cloned().collect_vec();
        if let Some(next) = self.evaluate_candidate(all(), &blockers)? {
            return Ok(Some(next));
        }
        // The scenario with the fixes could not be simulated, usually because the added replicas do not fit. Retry with
        // a larger node pool.
        let changed = self.trial_runner.scenario_with_steps(&all());
        let nodes = changed.and_then(|changed| ScenarioIndex::new(&changed).grow_node_pool_change(None));
        if let Some((nodes, step)) = nodes.filter(|nodes| !self.changes_protected_key(nodes)).zip(added.first()) {
            let nodes =
                ScenarioFixStep { changes: vec![nodes], is_standard_practice: false, subject: step.subject.clone() };
            if let Some(next) = self.evaluate_candidate([all(), vec![nodes]].concat(), &blockers)? {
                return Ok(Some(next));
            }
        }
        let Some(base) = self.evaluate_candidate(kept, &blockers)? else { return Ok(None) };
        let why = "the usual fix makes the scenario invalid, or its pods do not fit on the nodes";
        self.add_acceptable(base, &added, &|_| true, why).map(Some)
    }

    /// Returns best-practice fixes for workloads that showed no problem, but have the same configuration as one that
    /// did.
    fn steps_for_peers(&mut self, index: &ScenarioIndex<'_>, state: &CandidateFixWithResults) -> Vec<ScenarioFixStep> {
        let mut steps = Vec::new();
        for ProblemInferredFromSimilarWorkload { problem, observed_in } in peers::infer_problems(index, &state.problems)
        {
            let subject = problem.subject.clone();
            let step = self.next_untried_fix_step(&subject, index.remedy_for_causes(subject.target(), &problem.causes));
            let step = step.filter(|step| step.is_standard_practice && !state.is_unfixed_drain_blocker(&subject));
            let Some(step) = step else { continue };
            steps.push(step);
            if !self.original_problems.contains_key(&subject) {
                self.original_problems.insert(subject.clone(), problem);
                self.similar_workloads.insert(subject, observed_in);
            }
        }
        steps
    }

    /// Returns the first fix in `remedy` that has not been tried yet, leaving out changes to settings that the user has
    /// protected with `--keep`.
    fn next_untried_fix_step(&self, subject: &AffectedObject, remedy: Remedy) -> Option<ScenarioFixStep> {
        if !self.may_fix(subject) {
            return None;
        }
        let is_untried = |change: &SettingChange| {
            let values = self.tried_values.get(&change.path());
            values.is_none_or(|values| values.len() < MAX_FIX_ATTEMPTS_PER_SETTING && !values.contains(&change.value()))
        };
        let allowed = |changes| self.allowed_changes(changes);
        let standard = Some(allowed(remedy.best_practices)).filter(|changes| changes.iter().any(is_untried));
        let mut alternatives = remedy.alternatives.into_iter().map(allowed);
        let is_standard_practice = standard.is_some();
        let changes = standard.or_else(|| alternatives.find(|changes| changes.iter().any(is_untried)))?;
        Some(ScenarioFixStep { changes, is_standard_practice, subject: subject.clone() })
    }

    pub(crate) fn changes_protected_key(&self, change: &SettingChange) -> bool {
        // Keeping a setting of the strategy also keeps the node pools' own values of it.
        let paths = [Some(change.path()), change.tool_key().map(|key| format!("strategy.{key}"))];
        let covers = |table: &String, path: &String| {
            path.strip_prefix(table).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        // A change of a whole table, such as a PodDisruptionBudget, replaces the keys in it.
        let overlaps = |kept| paths.iter().flatten().any(|path| covers(kept, path) || covers(path, kept));
        self.protected_keys.iter().any(overlaps)
    }

    /// Leaves out the changes that `--keep` forbids, and any change that is useless or invalid without a forbidden one.
    fn allowed_changes(&self, mut changes: Vec<SettingChange>) -> Vec<SettingChange> {
        use setting::{
            GRACE_PERIOD_SETTING, HPA_MAX_SETTING, HPA_MIN_SETTING, PDB_SETTING, PRE_STOP_SETTING, REPLICAS_SETTING,
        };
        let is_forbidden = |setting| changes.iter().any(|it| it.setting == setting && self.changes_protected_key(it));
        let forbids_replica = is_forbidden(REPLICAS_SETTING) || is_forbidden(HPA_MIN_SETTING);
        let forbids_sleep = is_forbidden(GRACE_PERIOD_SETTING) || is_forbidden(PRE_STOP_SETTING);
        changes.retain(|it| {
            let needs_replica = [REPLICAS_SETTING, HPA_MIN_SETTING, HPA_MAX_SETTING, PDB_SETTING].contains(&it.setting);
            let needs_sleep = [PRE_STOP_SETTING, GRACE_PERIOD_SETTING].contains(&it.setting);
            !(self.changes_protected_key(it) || forbids_replica && needs_replica || forbids_sleep && needs_sleep)
        });
        changes
    }

    /// Adds as many of the candidate fixes in `steps` to `state` as pass `is_acceptable`, found by bisection.
    pub(crate) fn add_acceptable(
        &mut self,
        mut state: CandidateFixWithResults,
        steps: &[ScenarioFixStep],
        is_acceptable: &dyn Fn(&CandidateFixWithResults) -> bool,
        rejection_reason: &str,
    ) -> Result<CandidateFixWithResults, SearchFailure> {
        let mut parts = vec![steps];
        while let Some(part) = parts.pop().filter(|_| !self.is_out_of_time()) {
            let candidate = self.evaluate_candidate([&state.steps, part].concat(), &state.unfixed_drain_blockers)?;
            match (candidate.filter(is_acceptable), part) {
                (Some(next), _) => state = next,
                (None, [step]) if step.is_standard_practice => {
                    drop(self.withdrawal_reasons.insert(step.subject.clone(), rejection_reason.to_owned()))
                }
                (None, [] | [_]) => {}
                (None, _) => parts.extend([&part[part.len() / 2..], &part[..part.len() / 2]]),
            }
        }
        Ok(state)
    }

    /// Removes the advised changes without which the results are no worse, one scenario key at a time, newest first.
    /// Changes that are standard practice, or that address a rare flaw, are always kept.
    fn prune_steps(&mut self, mut state: CandidateFixWithResults) -> Result<CandidateFixWithResults, SearchFailure> {
        let with_rare_flaws = self.with_rare_flaws.clone();
        let key_of = |step: &ScenarioFixStep| {
            let is_kept = step.is_standard_practice || with_rare_flaws.contains(&step.subject);
            step.changes.first().filter(|_| !is_kept).map(|change| change.setting.key)
        };
        let mut keys = state.steps.iter().rev().filter_map(key_of).collect_vec();
        let mut seen = VecSet::new();
        keys.retain(|key| seen.insert(*key));
        for key in keys {
            if self.is_out_of_time() {
                break;
            }
            self.runner.report_progress(&SearchStage::Pruning, 0, 0);
            let rest = state.steps.iter().filter(|step| key_of(step) != Some(key)).cloned().collect_vec();
            let Some(without) = self.evaluate_candidate(rest, &state.unfixed_drain_blockers)? else { continue };
            // Every added replica or node eases a problem a little, so that alone would justify any number.
            let is_size = [setting::REPLICAS_SETTING.key, setting::NODE_COUNT_SETTING.key].contains(&key);
            let is_worse = if is_size { is_more_severe } else { is_worse_problem };
            let needs = |subject: &AffectedObject| is_worse(without.problems.get(subject), state.problems.get(subject));
            let is_needed_by_any = without.problems.keys().any(needs);
            let is_needed = |step: &ScenarioFixStep| {
                let changes_only_workloads = step.changes.iter().all(|change| change.workload().is_some());
                key_of(step) != Some(key)
                    || if changes_only_workloads { needs(&step.subject) } else { is_needed_by_any }
            };
            let (needed, useless): (Vec<_>, Vec<_>) = state.steps.iter().cloned().partition(is_needed);
            // Mark the removed changes as untried again, because they may help on seeds that are added later.
            for change in useless.iter().flat_map(|step| &step.changes) {
                self.tried_values.remove(&change.path());
            }
            if needed.len() == without.steps.len() {
                state = without;
            } else if !useless.is_empty() {
                state = self.evaluate_candidate(needed, &state.unfixed_drain_blockers)?.unwrap_or(state);
            }
        }
        Ok(state)
    }
}
