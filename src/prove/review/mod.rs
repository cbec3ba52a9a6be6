//! Adjusts a verdict for what imported manifests leave open: contents that cannot be simulated, and settings that the
//! manifests do not give, such as the node count, whose values the importer had to assume.
//!
//! [`sim::run`] simulates a scenario exactly as written, and so do the runs of `prove`, `advise` and `compare`. Before
//! and after those runs, this module does two things:
//!
//! - If all harm is due to the assumed node capacity or load balancer, it simulates more capacity or connection
//!   draining instead, and tells the user so. A node pool grows only if neither its count nor its size is stated.
//! - If the upgrade passes, it tests each kind of assumed setting with a plausible worse value.

pub(super) mod calls;
mod cutover;
mod facts;
mod variants;
mod wording;

use std::borrow::Cow;
use std::sync::atomic::AtomicBool;

use super::decision;
use super::estimates::{self, Runs};
use super::findings::{Examination, examine};
use super::policy::Policy;
use super::runs::cases::{Cases, Condition};
use super::table::{Case, Column, Sample, Table};
use crate::base::{Collect, Span, VecMap, VecSet};
use crate::observe::trace::Trace;
use crate::scenario::Scenario;
use crate::scenario::assumed::{AssumedValueKind, GuessedSettingValues};
use crate::sim::caveats::{Assumption, Caveats, Coverage};
use crate::sim::findings::{Finding, Replay};
use crate::sim::outcome::{Reason, Verdict};
use crate::sim::result::status::WorkloadStatus;
use crate::sim::{self, FinishedRun, Outcome, OutcomeDetailLevel, RunError, RunOptions};
use crate::world::messages::Fact;

/// The infrastructure settings that are guessed when imported manifests do not give them. If the upgrade fails, it is
/// simulated again with more node capacity or connection draining, to see whether the guess is to blame.
const INFRASTRUCTURE_GUESSES: [AssumedValueKind; 3] =
    [AssumedValueKind::LoadBalancer, AssumedValueKind::NodeSize, AssumedValueKind::NodeCount];
/// A failure is blamed on the node capacity or load balancer that was guessed at import only if this many seeds pass
/// with more capacity or connection draining. A single pass could be due to different timing.
const CONFIRMATION_SEEDS: u64 = 3;
/// A pod that stays unscheduled for longer than this is taken to fit on no node. An estimate, chosen to exceed the time
/// that a kube-scheduler leader failover takes.
const MAX_NORMAL_POD_PENDING_TIME: Span = Span::secs(30);
/// The progress message while a failing upgrade is retried with more node capacity or with connection draining.
const FAVORABLE_INFRA_PROGRESS_LABEL: &str = "testing the assumed infrastructure";
/// The progress message while settings that were guessed at import are replaced by worse values, to see whether the
/// upgrade still passes.
const WORSE_ASSUMPTIONS_LABEL: &str = "testing the assumptions";

/// Runs one seed like [`sim::run`], and adjusts the verdict for manifest contents that could not be simulated and for
/// settings that were guessed because the manifests do not give them.
///
/// Testing the guessed settings takes extra runs, whose number does not depend on the number of workloads.
///
/// # Errors
/// As [`sim::run`].
pub fn run(scenario: &Scenario, seed: u64, run_options: RunOptions<'_>) -> Result<FinishedRun, RunError> {
    run_with_progress(scenario, seed, run_options, &|_, _, _| {})
}

/// Like [`run`]. Before each run that tests an assumption, calls `stage` with the same arguments as
/// [`ExecOptions::progress`](super::ExecOptions::progress).
///
/// # Errors
/// As [`sim::run`].
pub fn run_with_progress(
    scenario: &Scenario,
    seed: u64,
    run_options: RunOptions<'_>,
    stage: &dyn Fn(&str, u64, u64),
) -> Result<FinishedRun, RunError> {
    Ok(run_seed(scenario, seed, run_options, stage)?.run)
}

/// A run that stands for a whole result, and the table behind it.
pub(crate) struct Concluded {
    pub(crate) run: FinishedRun,
    pub(crate) table: Table,
}

/// Like [`run_with_progress`], and also returns the table.
pub(crate) fn run_seed(
    scenario: &Scenario,
    seed: u64,
    run_options: RunOptions<'_>,
    stage: &dyn Fn(&str, u64, u64),
) -> Result<Concluded, RunError> {
    let monitor = ProgressAndCancellation::of_run(run_options, stage);
    let (mut run, examination) = examine(scenario, scenario, seed, run_options)?;
    let mut table = table_of_one(scenario, &run.outcome, examination);
    let mut review = AssumptionReview::default();
    let affected = workloads_at_risk(scenario, &run.outcome);
    let is_blamed = !table.has_accepted_harm() && review.blame(scenario, &run, &affected, monitor)?;
    let effective = review.scenario_to_simulate(scenario);
    if is_blamed {
        let examination;
        (run, examination) = examine(&effective, scenario, seed, run_options)?;
        table = table_of_one(&effective, &run.outcome, examination);
    }
    run.outcome.findings = table.findings();
    let overrides = review.overrides(&effective);
    run.outcome.invariants = table.invariants(&effective, &overrides);
    run.outcome.worst.add(run.outcome.lows(&scenario.spec), &Replay::new(seed, &overrides));
    let holds = run.outcome.verdict == Verdict::Holds;
    let mut caveats = review.caveats(&effective, if holds { Trial::Seed(seed) } else { Trial::Cases(0) }, monitor)?;
    caveats.assumptions.extend(calls::assumption(&effective, &table).filter(|_| holds));
    table.add_assumptions(&caveats.assumptions, u64::from(holds));
    let mut concluded = conclude(run, table, &effective, caveats);
    estimates::review(&effective, &mut concluded.run.outcome, Runs::Seed(seed), run_options)?;
    Ok(concluded)
}

fn table_of_one(scenario: &Scenario, outcome: &Outcome, examination: Examination) -> Table {
    let mut table = Table::new(scenario);
    let case = Case { seed: outcome.seed, ..Case::default() };
    table.add_sample(Sample::new(Column::Cases(Condition::Plain), case, true, outcome, examination.safe));
    let replay = Replay::new(outcome.seed, &[]);
    for finding in &outcome.findings {
        table.quote(Finding { replay: Some(replay.clone()), ..finding.clone() });
    }
    table.add_ambiguities(&Policy::of(scenario));
    table
}

/// Gives a run of `scenario` the verdict and the workloads of `table`.
pub(super) fn conclude(mut run: FinishedRun, table: Table, scenario: &Scenario, caveats: Caveats) -> Concluded {
    let outcome = &mut run.outcome;
    outcome.verdict = decision::verdict(&table, &Policy::of(scenario));
    outcome.minor = table.is_minor();
    outcome.workloads = table.workloads();
    let safe = outcome.workloads.iter().filter(|workload| workload.status == WorkloadStatus::Safe);
    outcome.safe_workloads = safe.map(|workload| workload.object.clone()).collect_vec();
    let unprotected = scenario.unprotected().into_iter().map(|app| scenario.workload_object_name(app)).collect_set();
    let evicted = outcome.safe_workloads.iter().filter(|_| !outcome.upgrade.calculated);
    outcome.unprotected = evicted.filter(|it| unprotected.contains(it)).cloned().collect_vec();
    outcome.caveats =
        Caveats { failed_commands: outcome.upgrade.tolerated_failures(), gaps: table.gaps.clone(), ..caveats };
    if outcome.verdict == Verdict::Undecided {
        for (name, message) in table.margins.unreached() {
            if outcome.reasons.iter().all(|reason| reason.law != name) {
                outcome.reasons.push(Reason {
                    law: name.to_owned(),
                    at_s: outcome.sim_seconds,
                    message,
                    cause: Vec::new(),
                });
            }
        }
        for (law, message) in outcome.caveats.caveats_preventing_a_pass() {
            outcome.reasons.push(Reason { law: law.to_owned(), at_s: 0.0, message, cause: Vec::new() });
        }
    }
    Concluded { run, table }
}

pub(super) fn guesses_infrastructure(scenario: &Scenario) -> bool {
    scenario.assumed.iter().any(|assumed| INFRASTRUCTURE_GUESSES.contains(&assumed.topic))
}

/// The workloads whose clients lost requests in a run of `scenario`, or could have, beyond what an allowance covers.
pub(super) fn workloads_at_risk(scenario: &Scenario, outcome: &Outcome) -> VecSet<String> {
    if scenario.allowances.is_set() {
        let spec = &scenario.spec;
        let exceeding = outcome.problems.values().filter(|problems| problems.excess.is_some());
        let groups = exceeding.flat_map(|problems| &problems.client_groups_at_risk);
        return groups.map(|group| spec.apps[spec.groups[*group].app].name.clone()).collect_set();
    }
    let at_risk = outcome.requests.by_app.iter().filter(|(_, share)| share.lost > 0 || share.exposed_s > 0.0);
    at_risk.map(|(name, _)| name.clone()).collect_set()
}

/// The runs in which the worse value of an assumption is tested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trial {
    /// This seed, without unfavorable conditions.
    Seed(u64),
    /// This many [cases](Cases), which may be none.
    Cases(u64),
}

impl Trial {
    /// The first run that does not hold, or else the last. `None` if none can be simulated.
    fn worst_run(self, scenario: &Scenario, options: RunOptions<'_>) -> Result<Option<Outcome>, RunError> {
        let count = match self {
            Trial::Seed(seed) => return Ok(run_if_simulable(scenario, seed, options)?.map(|run| run.outcome)),
            Trial::Cases(count) => count,
        };
        let cases = Cases::new(scenario);
        let mut last = None;
        for seed in 1..=count {
            let Some(run) = run_if_simulable(cases.scenario(seed), seed, options)? else { continue };
            if run.outcome.verdict != Verdict::Holds {
                return Ok(Some(run.outcome));
            }
            last = Some(run.outcome);
        }
        Ok(last)
    }
}

/// A copy of the scenario in which these kinds of assumed value, such as SIGTERM handling, are replaced by plausible
/// worse ones. `None` if there is no worse value.
pub(super) fn with_worse_assumptions(scenario: &Scenario, topics: &[AssumedValueKind]) -> Option<Scenario> {
    topics.iter().fold(None, |so_far: Option<Scenario>, topic| {
        let worse = variants::with_worse_assumed_values(so_far.as_ref().unwrap_or(scenario), *topic);
        worse.and_then(|variant| variant.scenario.ok()).or(so_far)
    })
}

#[derive(Clone, Copy)]
pub(super) struct ProgressAndCancellation<'a> {
    run_options: RunOptions<'a>,
    report_progress: &'a dyn Fn(&str, u64, u64),
}

impl<'a> ProgressAndCancellation<'a> {
    pub(super) fn new(stop: Option<&'a AtomicBool>, report_progress: &'a dyn Fn(&str, u64, u64)) -> Self {
        ProgressAndCancellation { run_options: RunOptions { stop, ..RunOptions::default() }, report_progress }
    }

    pub(super) fn of_run(run_options: RunOptions<'a>, report_progress: &'a dyn Fn(&str, u64, u64)) -> Self {
        ProgressAndCancellation { run_options: RunOptions { trace: false, ..run_options }, report_progress }
    }
}

/// Records whether an upgrade fails only because of the node capacity or load balancer that was guessed when the
/// manifests were imported. If so, later runs use more capacity or connection draining instead.
#[derive(Clone, Default)]
pub(super) struct AssumptionReview {
    blamed: Vec<FailureCausedByGuessedSettings>,
}

/// An upgrade failure that disappears when settings guessed at import, such as the node count, get more favorable
/// values.
#[derive(Clone)]
struct FailureCausedByGuessedSettings {
    guessed_settings: Vec<AssumedValueKind>,
    /// The outcome of the run that failed with the guessed settings, and the workloads or node pools whose settings are
    /// improved to make it pass.
    failing_run: RunWithAlteredAssumptions,
}

/// A run with other values for settings that were guessed at import, such as the node count. It shows whether the
/// verdict depends on the guess.
#[derive(Clone, Default)]
struct RunWithAlteredAssumptions {
    /// The workloads, client groups or node pools whose assumed values were replaced.
    changed_objects: VecSet<String>,
    /// The run's outcome, or `None` if the scenario with the replaced settings could not be simulated.
    outcome: Option<Outcome>,
    /// The workloads whose clients were at risk in that run, or in another that fails with the same settings.
    affected: VecSet<String>,
}

impl AssumptionReview {
    /// If the upgrade failed in `run`, checks whether it passes with more node capacity or connection draining than was
    /// guessed when the manifests were imported. Returns whether it does, and then simulates that from now on.
    /// `affected` are the workloads that the guess puts at risk.
    pub(super) fn blame(
        &mut self,
        scenario: &Scenario,
        run: &FinishedRun,
        affected: &VecSet<String>,
        monitor: ProgressAndCancellation<'_>,
    ) -> Result<bool, RunError> {
        if run.outcome.verdict != Verdict::Refuted {
            return Ok(false);
        }
        let mut suspects = suspected_assumptions(scenario, run, monitor.run_options.stop)?;
        // The capacity is enlarged once, as in a replay, where the enlarged value is stated.
        let is_capacity = |topic: &AssumedValueKind| *topic != AssumedValueKind::LoadBalancer;
        suspects.retain(|topic| !self.topics().iter().any(|known| is_capacity(known) == is_capacity(topic)));
        let together = (suspects.len() > 1).then_some(suspects.as_slice());
        for topics in suspects.chunks(1).chain(together) {
            let Some(variant) = variants::with_favorable_values(scenario, topics) else { continue };
            let variants::ScenarioWithAlteredAssumptions { scenario: Ok(favorable), changed_objects } = variant else {
                continue;
            };
            if passes_confirmation(&favorable, run.outcome.seed, monitor)? {
                let outcome = Some(run.outcome.clone());
                let failing_run = RunWithAlteredAssumptions { changed_objects, outcome, affected: affected.clone() };
                self.blamed.push(FailureCausedByGuessedSettings { guessed_settings: topics.to_vec(), failing_run });
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn topics(&self) -> Vec<AssumedValueKind> {
        self.blamed.iter().flat_map(|blamed| &blamed.guessed_settings).copied().collect_vec()
    }

    /// Whether more node capacity or connection draining is simulated, because the upgrade fails only with the values
    /// that were guessed at import.
    pub(super) const fn blames_infrastructure(&self) -> bool {
        !self.blamed.is_empty()
    }

    /// Returns `scenario` unchanged, or a copy with more node capacity or connection draining if it fails only because
    /// of the values assumed for those.
    pub(super) fn scenario_to_simulate<'p>(&self, scenario: &'p Scenario) -> Cow<'p, Scenario> {
        let favorable = variants::with_favorable_values(scenario, &self.topics());
        favorable.and_then(|it| it.scenario.ok()).map_or(Cow::Borrowed(scenario), Cow::Owned)
    }

    /// The `--set` arguments that turn the user's scenario into `effective`, from [`Self::scenario_to_simulate`].
    pub(super) fn overrides(&self, effective: &Scenario) -> Vec<String> {
        self.values_in(effective, variants::favorable_keys)
    }

    /// The `--set` arguments that state the blamed guesses as they are, so that no run replaces them.
    pub(super) fn pins(&self, original: &Scenario) -> Vec<String> {
        self.values_in(original, AssumedValueKind::scenario_keys)
    }

    fn values_in(&self, scenario: &Scenario, keys_of: fn(AssumedValueKind) -> &'static [&'static str]) -> Vec<String> {
        let sets = |it: &FailureCausedByGuessedSettings| {
            variants::infrastructure_overrides(scenario, &it.guessed_settings, &it.failing_run.changed_objects, keys_of)
        };
        self.blamed.iter().flat_map(sets).collect_vec()
    }

    /// Like [`Self::scenario_to_simulate`], with those of the findings `ids` accepted that can be.
    pub(super) fn waiving(&self, scenario: &Scenario, ids: &[String]) -> Option<Scenario> {
        let mut waived = scenario.clone().accepting(&scenario.acceptable(ids)).ok()?;
        waived.objective.clone_from(&scenario.objective);
        waived.assumed.clone_from(&scenario.assumed);
        Some(self.scenario_to_simulate(&waived).into_owned())
    }

    /// Lists the manifest contents that could not be simulated, and the settings that were guessed at import. Simulates
    /// a worse value of each guess in the runs of `trial`, to see whether the upgrade would then fail.
    pub(super) fn caveats(
        &self,
        scenario: &Scenario,
        trial: Trial,
        monitor: ProgressAndCancellation<'_>,
    ) -> Result<Caveats, RunError> {
        let mut assumptions = Vec::new();
        let topics = scenario.assumed.chunk_by(|one, next| one.topic == next.topic);
        let total = topics.clone().count() as u64;
        for (done, entries) in (0..).zip(topics) {
            let topic = entries[0].topic;
            let blamed = self.blamed.iter().find(|blamed| blamed.guessed_settings.contains(&topic));
            if let Some(FailureCausedByGuessedSettings { failing_run, .. }) = blamed {
                assumptions.extend(entries.iter().map(|it| failing_run.describe_tested_assumption(scenario, it, true)));
            } else if trial != Trial::Cases(0) && topic != AssumedValueKind::ApiBalancer {
                (monitor.report_progress)(WORSE_ASSUMPTIONS_LABEL, done, total);
                let worse_run =
                    RunWithAlteredAssumptions::simulate_pessimistic(scenario, topic, trial, monitor.run_options)?;
                assumptions.extend(entries.iter().map(|it| worse_run.describe_tested_assumption(scenario, it, false)));
            } else {
                assumptions.extend(entries.iter().map(untested_assumption));
            }
        }
        for assumption in &mut assumptions {
            assumption.fact = facts::example_toml(scenario, assumption);
        }
        assumptions.extend(cutover::assumptions(scenario, trial, monitor.run_options)?);
        Ok(Caveats {
            gaps: scenario.gaps.clone(),
            unused: scenario.unused.clone(),
            left_out: scenario.left_out.clone(),
            failed_commands: Vec::new(),
            assumptions,
            estimates: Vec::new(),
            coverage: Coverage {
                workloads: scenario.spec.apps.iter().count(),
                with_clients: scenario.served_workloads().len(),
            },
            strict: Policy::of(scenario).counts_assumptions(),
        })
    }
}

impl RunWithAlteredAssumptions {
    fn simulate_pessimistic(
        scenario: &Scenario,
        assumption_kind: AssumedValueKind,
        trial: Trial,
        run_options: RunOptions<'_>,
    ) -> Result<RunWithAlteredAssumptions, RunError> {
        let Some(worse) = variants::with_worse_assumed_values(scenario, assumption_kind) else {
            return Ok(RunWithAlteredAssumptions::default());
        };
        let Ok(scenario) = &worse.scenario else {
            return Ok(Self { changed_objects: worse.changed_objects, ..Self::default() });
        };
        let outcome = trial.worst_run(scenario, run_options)?;
        let affected = outcome.as_ref().map(|outcome| workloads_at_risk(scenario, outcome)).unwrap_or_default();
        Ok(Self { changed_objects: worse.changed_objects, outcome, affected })
    }

    /// Builds the report entry for a setting that was guessed at import, saying whether this run's different value
    /// changed the verdict. It names the changed workloads that lost or risked requests or, if none did, everything
    /// that was changed.
    fn describe_tested_assumption(
        &self,
        scenario: &Scenario,
        assumed: &GuessedSettingValues,
        is_favorable: bool,
    ) -> Assumption {
        use AssumedValueKind::{
            ExclusionLabel, KubeletTarget, NodeCount, NodeSize, PoolOrder, ScaleUp, Strategy, ZoneCount,
        };
        let harmless = || Assumption { flips_verdict: Some(false), ..untested_assumption(assumed) };
        let mut subjects = assumed.applies_to.iter().filter(|name| self.changed_objects.contains(*name)).collect_vec();
        if subjects.is_empty() {
            return harmless();
        }
        let Some(outcome) = &self.outcome else {
            // That is no evidence of a failure, but `--strict` must not pass without a test.
            let consequence = Some("A worse value could not be tested".to_owned());
            return Assumption { consequence, ..untested_assumption(assumed) };
        };
        if outcome.verdict == Verdict::Holds {
            return harmless();
        }
        let mut affected = self.affected.iter().map(String::as_str).collect_set();
        let is_per_workload = !matches!(
            assumed.topic,
            Strategy | PoolOrder | ExclusionLabel | ScaleUp | KubeletTarget | NodeCount | NodeSize | ZoneCount
        );
        let suffers = |subject: &String| affected.contains(wording::workload_name_prefix(subject));
        if is_per_workload && self.changed_objects.iter().any(suffers) {
            subjects.retain(|subject| suffers(subject));
            affected = subjects.iter().map(|subject| wording::workload_name_prefix(subject)).collect_set();
        }
        let Some(first) = subjects.first() else { return harmless() };
        let affected = affected.into_iter().map(str::to_owned).collect_vec();
        let condition = wording::describe_condition(scenario, assumed, is_favorable);
        Assumption {
            message: wording::describe_assumption(assumed, &subjects, is_favorable),
            flips_verdict: Some(true),
            consequence: Some(format!("{condition}, {}", wording::describe_run_failure(outcome, &affected))),
            option: wording::override_option(assumed.topic, first),
            affected,
            ..untested_assumption(assumed)
        }
    }
}

fn untested_assumption(assumed: &GuessedSettingValues) -> Assumption {
    let subject = assumed.applies_to.first().map_or("NAME", String::as_str);
    Assumption {
        id: assumed.topic.id(),
        message: wording::describe_assumption(assumed, &Vec::from_iter(&assumed.applies_to), false),
        values: assumed.values.iter().cloned().collect_plain(),
        of: assumed.applies_to.clone(),
        flips_verdict: None,
        consequence: None,
        affected: Vec::new(),
        fact: None,
        option: wording::override_option(assumed.topic, subject),
    }
}

/// Simulates a variant of the user's scenario. Returns `None` if its cluster never becomes healthy or a simulator
/// self-check fails, so that the verdict on the user's own scenario is kept. Fails only on cancellation.
fn run_if_simulable(
    scenario: &Scenario,
    seed: u64,
    run_options: RunOptions<'_>,
) -> Result<Option<FinishedRun>, RunError> {
    match sim::run_with_detail_level(OutcomeDetailLevel::Totals, scenario, seed, run_options) {
        Ok(finished) => Ok(Some(finished)),
        Err(stopped @ RunError::Stopped { .. }) => Err(stopped),
        Err(RunError::NeverHealthy(_) | RunError::Broken { .. }) => Ok(None),
    }
}

fn passes_confirmation(
    scenario: &Scenario,
    first_seed: u64,
    monitor: ProgressAndCancellation<'_>,
) -> Result<bool, RunError> {
    for done in 0..CONFIRMATION_SEEDS {
        (monitor.report_progress)(FAVORABLE_INFRA_PROGRESS_LABEL, done, CONFIRMATION_SEEDS);
        let finished = run_if_simulable(scenario, first_seed.wrapping_add(done), monitor.run_options)?;
        if finished.is_none_or(|finished| finished.outcome.verdict != Verdict::Holds) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns the infrastructure settings guessed at import, such as the node count, that may have made `run` fail. Node
/// count and size are included only if a pod stayed Pending. Otherwise more nodes would merely change the order of
/// evictions, and could hide a problem of the workload.
fn suspected_assumptions(
    scenario: &Scenario,
    run: &FinishedRun,
    stop: Option<&AtomicBool>,
) -> Result<Vec<AssumedValueKind>, RunError> {
    let mut suspects = INFRASTRUCTURE_GUESSES.to_vec();
    suspects.retain(|topic| scenario.assumed.iter().any(|assumed| assumed.topic == *topic));
    if suspects.iter().any(|topic| *topic != AssumedValueKind::LoadBalancer) {
        let lacked_nodes = match &run.trace {
            Some(trace) => had_pending_pod(trace),
            None => run_if_simulable(scenario, run.outcome.seed, RunOptions { trace: true, stop, progress: None })?
                .and_then(|traced| traced.trace)
                .is_some_and(|trace| had_pending_pod(&trace)),
        };
        suspects.retain(|topic| lacked_nodes || *topic == AssumedValueKind::LoadBalancer);
    }
    Ok(suspects)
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
