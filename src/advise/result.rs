//! The result of a search for scenario changes that make an upgrade safe.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::base::{Collect, DynSort};
use crate::scenario::loading::load::Scenario;
use crate::scenario::workload::objects::ObjectName;
use crate::search::catalog;
use crate::search::catalog::rule::Property;
use crate::search::diagnosis::problems::{AffectedObject, DiagnosedProblem};
use crate::search::diagnosis::{self, wording};
use crate::search::fixes::search::{CandidateFixWithResults, FixSearch};
use crate::search::fixes::trials::{MultiSeedResults, NormalAndSlowPodStartResults, last_change_per_setting};
use crate::search::remedies;
use crate::search::remedies::change::SettingChange;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::runs::batch::{Journal, SearchFailure};
use crate::search::runs::interim::{Interim, Subject};
use crate::search::runs::seeds::SeedResults;
use crate::sim::MODEL_VERSION;
use crate::sim::result::caveats::Caveats;
use crate::sim::result::findings::{Finding, FixStatus};
use crate::sim::result::magnitude::Magnitude;
use crate::sim::result::outcome::{LIMIT, ScenarioId, Verdict};
use crate::sim::result::verdict::Evidence;

/// An advised change to one scenario key.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct AdvisedChange {
    /// The full scenario key to change, such as `app.web.pre_stop`.
    pub path: String,
    /// The name of the changed workload or, for other changes, of the scenario table, such as `strategy`.
    pub of: String,
    /// The advised value of the scenario key, as TOML.
    pub value: String,
    /// The effect of the change, such as `keeps a pod serving while another is replaced`.
    pub about: &'static str,
    /// The drawback of the change, such as `more pods to run`.
    pub cost: &'static str,
    /// The Kubernetes manifest field that corresponds to the changed scenario key. Empty if there is none.
    pub field: &'static str,
    /// The workload's simulation results when this change is left out and all other advised changes are applied. If
    /// more seeds fail with slowly starting pods, those results are used. `seeds` is 0 if not simulated, as for large
    /// clusters.
    pub without: SeedResults,
}

/// The changes that are advised for one problem.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Fix {
    /// The problem as it was before the advised changes. The finding's `fix` field describes those changes.
    #[serde(flatten)]
    pub finding: Finding,
    /// The scenario key ([`AdvisedChange::path`]) of each change, such as `app.web.pre_stop`.
    pub paths: Vec<String>,
    /// Whether the problem appeared only in the pessimistic runs, where pods start slowly and exit at once on SIGTERM.
    pub only_with_slow_start: bool,
    /// If set, the problem was not observed in this workload but in the named one, which is configured alike. Only
    /// advice for large clusters, which is tested on few seeds, has such fixes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_in: Option<ObjectName>,
}

/// A problem that remains after all advised changes, because no change removes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RemainingProblem {
    /// The name of the workload, or of the violated invariant, that the remaining problem concerns.
    pub of: String,
    /// The problem's cause, and why no change removes the problem.
    pub why: String,
}

impl RemainingProblem {
    pub(super) fn from_finding(finding: &Finding) -> RemainingProblem {
        let invariant = || finding.id.rsplit(':').next().unwrap_or_default().to_owned();
        let why = format!("{}. {} Fix: {}", finding.harm(), finding.description(), finding.fix);
        RemainingProblem { of: finding.workload.clone().unwrap_or_else(invariant), why }
    }
}

/// What to change about a scenario, and its results with those changes.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Advice {
    /// Version of this JSON format.
    pub schema: u32,
    /// Identifies the scenario before the advised changes.
    pub scenario: ScenarioId,
    #[serde(skip)]
    pub(crate) input_title: Option<String>,
    /// Version of the simulation model.
    pub model_version: String,
    /// Name of the upgrade strategy.
    pub strategy: String,
    /// What the model of the strategy rests on.
    pub strategy_evidence: crate::strategy::entry::descriptor::StrategyEvidence,
    /// The figures of the runs without faults, with the changes.
    #[serde(skip)]
    pub(crate) measured: Option<crate::sim::result::measured::Measured>,
    /// The verdict on the scenario with the changes.
    pub verdict: Verdict,
    /// What the search for the changes has established. The verification decides what that comes to.
    #[serde(skip)]
    pub(super) searched: Evidence,
    /// Whether that verdict is `refuted` only by a few requests, which `--max-downtime 5s` would allow.
    pub minor: bool,
    /// What the verdict does not cover: manifest contents that could not be simulated, and values that were assumed.
    #[serde(flatten)]
    pub caveats: Caveats,
    /// Problems that the cluster had before the upgrade.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub existing_problems: Vec<String>,
    /// The simulation results without the advised changes.
    pub before: SeedResults,
    /// The simulation results with the advised changes.
    pub after: SeedResults,
    /// The results with the changes if pods take 60 s to start. `seeds` is 0 if that was not simulated.
    pub slow_start: SeedResults,
    /// The results with one injected fault per run. `None` unless `--faults` was given and the changed scenario passes
    /// without faults.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub with_faults: Option<super::faults::SingleFaultResults>,
    /// What the runs with a fault have established. No run without faults can overturn it.
    #[serde(skip)]
    pub(crate) under_faults: Evidence,
    /// The advised changes, starting with the changes for the worst problem.
    pub changes: Vec<AdvisedChange>,
    /// What `changes` shows, in the same order.
    #[serde(skip)]
    pub(crate) setting_changes: Vec<SettingChange>,
    /// The paths that a patch must not change either (`--keep`).
    #[serde(skip)]
    pub(crate) kept: Vec<String>,
    /// The advised changes, grouped by the problem that they fix.
    pub fixes: Vec<Fix>,
    /// For the surge and the parallel drains of each node pool, the values that hold with the other changes. Empty
    /// unless [`AdviseOptions::ranges`](super::AdviseOptions::ranges()) is set.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ranges: Vec<super::ranges::SettingRange>,
    /// The scenario keys whose range was not found, because the budget or the time ran out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unsearched: Vec<String>,
    /// The problems that remain after the changes, worst first.
    pub findings: Vec<Finding>,
    /// The findings, warnings and accepted findings that `rollproof run` reports without the changes.
    pub original_findings: Vec<Finding>,
    /// The result of each workload with the changes.
    pub workloads: Vec<crate::sim::result::status::Workload>,
    /// The result of each stated invariant, with all changes applied.
    pub invariants: Vec<crate::sim::result::invariants::InvariantResult>,
    /// A summary of each remaining problem, and any simulation limit that was reached.
    pub remains: Vec<RemainingProblem>,
    /// The workloads that would still drop requests of keep-alive clients, or requests in flight, unless their own code
    /// shuts down gracefully. Manifests do not show whether the code does.
    pub application_changes: Vec<ObjectName>,
    /// Whether the time budget ran out, so that there may be more to fix or fewer seeds were simulated. The verdict
    /// is then not `holds`.
    pub out_of_time: bool,
    /// The `FILE:LINE` of each imported workload's manifest, by workload name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub places: BTreeMap<String, String>,
    /// The changed scenario as TOML.
    #[serde(skip)]
    pub document: String,
}

impl Advice {
    /// Whether the scenario passes with the advised changes ([`Advice::verdict`] is `holds`).
    pub fn holds(&self) -> bool {
        self.verdict == Verdict::Holds
    }

    /// The verdict if every open assumption is right.
    pub(crate) const fn verdict_on_guesses(&self) -> Verdict {
        match (self.caveats.holds_on_guesses, self.caveats.fails_on_guesses) {
            (true, _) => Verdict::Holds,
            (false, true) => Verdict::Refuted,
            (false, false) => self.verdict,
        }
    }

    /// Forgets what failed in the search, because the verification has passed with `figures`.
    #[cfg(feature = "cli")]
    pub(super) fn withdraw_failures(&mut self, figures: SeedResults) {
        self.searched = Evidence::default();
        self.after = figures;
        self.findings.clear();
        self.remains.clear();
        self.ranges.clear();
    }

    pub(crate) fn passes_its_runs(&self) -> bool {
        self.verdict_on_guesses() == Verdict::Holds
    }

    /// What the runs with a fault have established. `None` unless they were asked for.
    pub(super) fn fault_evidence(&self) -> Option<Evidence> {
        (self.with_faults.is_some() || self.under_faults.incomplete).then_some(self.under_faults)
    }

    /// Whether the number of nodes at a time could be all that refutes the advised scenario.
    pub(super) fn fails_only_by_pace(&self) -> bool {
        let depends_on_pace = |finding: &Finding| catalog::id_has(finding.cause, Property::DependsOnPace);
        self.verdict_on_guesses() == Verdict::Refuted && self.findings.iter().all(depends_on_pace)
    }

    /// Stores the changes as what is known so far. Without any, the survey says more.
    pub(super) fn keep_interim(&self, journal: &dyn Journal) {
        if !self.changes.is_empty() {
            journal.keep_interim(&|| self.clone().into_interim());
        }
    }

    fn into_interim(mut self) -> Interim {
        self.size_fixes();
        Interim {
            subject: Subject::Changes(self.changes.len()),
            is_refuted: self.verdict == Verdict::Refuted,
            runs: self.after.seeds,
            findings: self.findings,
            fixes: self.fixes.into_iter().map(|fix| fix.finding).collect_vec(),
            ..Interim::default()
        }
    }

    /// Gives each fixed problem its size in `original_findings`, and restores the order.
    pub(super) fn size_fixes(&mut self) {
        copy_sizes(self.fixes.iter_mut().map(|fix| &mut fix.finding), &self.original_findings);
        self.fixes.dyn_sort_by_key(|fix| (fix.only_with_slow_start, diagnosis::finding_sort_key(&fix.finding)));
        let paths = self.fixes.iter().flat_map(|fix| &fix.paths).collect_vec();
        let positions = paths.into_iter().enumerate().rev().map(|(position, path)| (path, position)).collect_map();
        self.changes.dyn_sort_by_key(|change| positions.get(&change.path).copied());
        self.setting_changes.dyn_sort_by_key(|change| positions.get(&change.path()).copied());
    }
}

/// Says beside each finding what its namesake among `tested` rests on.
pub(super) fn copy_causes<'f>(findings: impl Iterator<Item = &'f mut Finding>, tested: &[Finding]) {
    for finding in findings {
        if let Some(own) = tested.iter().find(|other| other.id == finding.id && !other.rests_on.is_empty()) {
            finding.rests_on.clone_from(&own.rests_on);
            finding.estimate.clone_from(&own.estimate);
        }
    }
}

/// Gives each finding the downtime of its workload's largest one in a survey, which has more runs than a search for
/// fixes. `surveyed` must be in order.
pub(super) fn copy_sizes<'a>(findings: impl Iterator<Item = &'a mut Finding>, surveyed: &[Finding]) {
    let sized = surveyed.iter().rev().filter(|finding| finding.downtime_s.is_some());
    let largest = sized.map(|finding| (&finding.object, finding)).collect_map();
    for finding in findings.filter(|finding| finding.downtime_s.is_some()) {
        if let Some(largest) = largest.get(&finding.object) {
            finding.downtime_s = largest.downtime_s;
            if finding.cause == largest.cause {
                finding.details.clone_from(&largest.details);
            }
            finding.magnitude = Magnitude { usual_cause: None, ..largest.magnitude.clone() };
        }
    }
}

/// Returns the failing seed count, lost requests and time at risk of one workload or invariant, with the fixes in
/// `state` applied. Uses the runs with slowly starting pods if more of those fail than of the normal runs.
pub(super) fn results_for(subject: &AffectedObject, state: &CandidateFixWithResults) -> SeedResults {
    let results_in = |tried: &MultiSeedResults| {
        let evidence = tried.problems.get(subject).map(|problem| &problem.evidence);
        SeedResults {
            failing: tried.failing_seeds.iter().filter(|(_, subjects)| subjects.contains(subject)).count() as u64,
            lost: evidence.map_or(0, |evidence| evidence.lost_requests),
            exposed_s: evidence.map_or(0.0, |evidence| evidence.time_at_risk.as_secs_f64()),
            ..tried.totals
        }
    };
    let (at_normal_start, slow) = (results_in(&state.normal_start), results_in(&state.slow_start));
    if slow.failing > at_normal_start.failing { slow } else { at_normal_start }
}

fn to_advised_change(change: &SettingChange) -> AdvisedChange {
    AdvisedChange {
        path: change.path(),
        of: change.workload().map_or_else(|| change.table(), str::to_owned),
        value: change.value(),
        about: change.setting.effect,
        cost: change.setting.cost,
        field: change.setting.manifest_field,
        without: SeedResults::default(),
    }
}

/// A problem's finding without its time and causal chain, which differ from seed to seed.
fn seed_independent_finding(
    index: &ScenarioIndex<'_>,
    original_scenario: &Scenario,
    problem: &DiagnosedProblem,
) -> Finding {
    let revised = problem.subject.target().filter(|_| problem.evidence.revised.is_some());
    let harmed = revised.map(|app| index.scenario.as_harmed(&[(app, problem.evidence.clone())].into()));
    let own_index = harmed.as_deref().map(ScenarioIndex::new);
    let finding = wording::describe_problem(own_index.as_ref().unwrap_or(index), original_scenario, problem, None);
    Finding { at_s: None, chain: Vec::new(), ..finding }
}

impl FixSearch<'_, '_> {
    /// Builds the `Advice` from the simulation results without the fixes (`unchanged`) and with them (`state`,
    /// `confirmed`). The caller fills in `caveats`, `with_faults` and each change's `without` field.
    pub(super) fn build_advice(
        &self,
        original_scenario: &Scenario,
        unchanged: &CandidateFixWithResults,
        state: &CandidateFixWithResults,
        confirmed: NormalAndSlowPodStartResults,
    ) -> Result<Advice, SearchFailure> {
        let scenario = self.index.scenario;
        let changed = self.trial_runner.scenario_with_steps(&state.steps);
        let after = match changed.filter(|_| !state.unfixed_drain_blockers.is_empty()) {
            Some(still_blocked) => self.trial_runner.run_seeds(&still_blocked, &self.seeds)?.totals,
            None => confirmed.normal_start.totals,
        };
        let findings = self.remaining_findings(original_scenario, state, &confirmed.normal_start);
        let hit_limit = confirmed.normal_start.failing_seeds.iter().any(|(_, subjects)| subjects.is_empty());
        let why = match scenario.runbook() {
            Some(_) => "the runbook is not simulated to its end; `rollproof run` names the command",
            None => "a simulation limit is reached before the upgrade ends; raise it with --set limits.horizon=TIME",
        };
        let at_limit = hit_limit.then(|| RemainingProblem { of: LIMIT.to_owned(), why: why.to_owned() });
        let (fixes, changes) = self.advised_changes(original_scenario, unchanged, state);
        let out_of_time = self.is_out_of_time();
        let searched = Evidence {
            violated: after.failing > 0 && !findings.is_empty(),
            incomplete: after.failing > 0 || out_of_time,
        };
        Ok(Advice {
            schema: 1,
            scenario: ScenarioId { name: scenario.name.clone(), hash: scenario.hash.clone() },
            input_title: scenario.origin.input_title.clone(),
            model_version: MODEL_VERSION.to_owned(),
            strategy: scenario.plan.strategy.name().to_owned(),
            strategy_evidence: scenario.strategy_evidence(),
            measured: None,
            verdict: searched.simulated(),
            searched,
            minor: false,
            caveats: Caveats::default(),
            existing_problems: Vec::new(),
            before: if changes.is_empty() { after } else { unchanged.normal_start.totals },
            after,
            slow_start: confirmed.slow_start.totals,
            with_faults: None,
            under_faults: Evidence::default(),
            changes: changes.iter().map(to_advised_change).collect_vec(),
            setting_changes: changes,
            kept: self.protected_keys.to_vec(),
            fixes,
            ranges: Vec::new(),
            unsearched: Vec::new(),
            remains: findings.iter().map(RemainingProblem::from_finding).chain(at_limit).collect_vec(),
            findings: findings.into_iter().filter(|_| after.failing > 0).collect_vec(),
            original_findings: Vec::new(),
            workloads: Vec::new(),
            invariants: Vec::new(),
            application_changes: Vec::new(),
            out_of_time,
            places: BTreeMap::new(),
            document: String::new(),
        })
    }

    /// Returns the advised changes twice: grouped by problem, and as a flat list. The worst problem is first in both.
    fn advised_changes(
        &self,
        original_scenario: &Scenario,
        without_fixes: &CandidateFixWithResults,
        with_fixes: &CandidateFixWithResults,
    ) -> (Vec<Fix>, Vec<SettingChange>) {
        let mut changes =
            last_change_per_setting(&with_fixes.steps).into_iter().map(|change| (change.path(), change)).collect_map();
        let mut paths: BTreeMap<&AffectedObject, Vec<String>> = BTreeMap::new();
        for step in &with_fixes.steps {
            let known = paths.entry(&step.subject).or_default();
            let new = step.changes.iter().map(SettingChange::path).filter(|it| !known.contains(it)).collect_vec();
            known.extend(new);
        }
        let fix = |(subject, paths): (&AffectedObject, Vec<String>)| {
            let at_normal_start = without_fixes.normal_start.problems.get(subject);
            let original = at_normal_start.or(self.original_problems.get(subject))?;
            let finding = seed_independent_finding(&self.index, original_scenario, original);
            let own = paths.iter().filter_map(|path| changes.get(path).copied());
            let (fix, fix_overrides) =
                (remedies::summarize_changes(own.clone()), own.map(SettingChange::to_cli_override).collect_vec());
            let remains = with_fixes.problems.get(subject).is_some_and(|left| left.severity <= original.severity)
                || with_fixes.is_unfixed_drain_blocker(subject);
            let fix_status = if remains { FixStatus::Failed } else { FixStatus::Tested };
            let example = self.similar_workloads.get(subject).copied().filter(|_| at_normal_start.is_none());
            let observed = example.map_or_else(|| subject.clone(), AffectedObject::Workload);
            let only_with_slow_start = !without_fixes.normal_start.problems.contains_key(&observed)
                && without_fixes.slow_start.problems.contains_key(&observed);
            let observed_in = example.map(|app| self.index.scenario.workload_object_name(app).clone());
            let problem = observed_in.as_ref().map(|other| format!("same risk as {}", other.qualified()));
            let problem = problem.unwrap_or_else(|| finding.problem.clone());
            let finding = Finding { fix, fix_status, fix_overrides, problem, ..finding };
            Some(Fix { finding, paths, only_with_slow_start, observed_in })
        };
        let mut fixes = paths.into_iter().filter_map(fix).collect_vec();
        fixes.dyn_sort_by_key(|fix| (fix.only_with_slow_start, diagnosis::finding_sort_key(&fix.finding)));
        let in_order = fixes.iter().flat_map(|fix| &fix.paths).filter_map(|path| changes.remove(path));
        let changes = in_order.cloned().collect_vec();
        (fixes, changes)
    }

    /// The problems that remain, each with the reason why no change removes it.
    pub(super) fn remaining_findings(
        &self,
        original_scenario: &Scenario,
        state: &CandidateFixWithResults,
        confirmed: &MultiSeedResults,
    ) -> Vec<Finding> {
        let index = ScenarioIndex::new(&state.scenario);

        let blockers = state.unfixed_drain_blockers.values().map(|problem| (&self.index, problem));
        let others = confirmed.problems.values().filter(|it| !state.is_unfixed_drain_blocker(&it.subject));
        let others = others.map(|problem| (&index, problem));
        let describe = |(index, problem): (&ScenarioIndex<'_>, &DiagnosedProblem)| {
            let remedy = index.remedy_for_causes(problem.subject.target(), &problem.causes);
            let paces =
                if problem.subject == crate::search::fixes::pace::lateness() { index.paces() } else { Vec::new() };
            let faster = paces.iter().map(|pace| pace.change(pace.nodes)).collect_vec();
            let is_kept = remedy.changes().chain(&faster).any(|change| self.changes_protected_key(change));
            let finding = seed_independent_finding(index, original_scenario, problem);
            let fix = match self.withdrawal_reasons.get(&problem.subject) {
                _ if finding.is_preflight() => return finding,
                Some(why) => format!("no safe change, because {why}"),
                None if is_kept => format!("{}, which --keep rules out", remedy.words),
                None if self.is_out_of_time() => remedy.words,
                None => problem.runbook.as_ref().and_then(|line| line.fix.clone()).unwrap_or(remedy.manual_steps),
            };
            Finding { fix, fix_overrides: Vec::new(), ..finding }
        };
        let mut findings = blockers.chain(others).map(describe).collect_vec();
        findings.dyn_sort_by_key(diagnosis::finding_sort_key);
        findings
    }
}
