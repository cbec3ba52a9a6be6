//! Tests whether a result rests on a [guess](crate::scenario::guesses).
//!
//! - If all harm is due to the assumed node capacity or load balancer, this simulates their better values instead, and
//!   tells the user so.
//! - If the upgrade passes, is minor, or keeps an invariant, it tests the worse value of each assumption.
//! - If a finding or the duration depends on timing, it tests the ends of each estimate.

mod calls;
pub(super) mod estimates;
mod facts;
mod trial;
mod variants;
mod wording;

use std::borrow::Cow;
use std::sync::atomic::AtomicBool;

pub(super) use trial::Trial;
use trial::run_if_simulable;

use super::policy::Policy;
use super::table::Table;
use crate::base::{Collect, Span, VecMap, VecSet};
use crate::observe::trace::Trace;
use crate::scenario::guesses::{Assumed, Guess, Worse};
use crate::scenario::{Scenario, assumed};
use crate::sim::caveats::{Assumption, Caveats, Coverage};
use crate::sim::outcome::Verdict;
use crate::sim::{FinishedRun, Outcome, RunError, RunOptions};
use crate::world::messages::Fact;

/// The infrastructure settings that are guessed when imported manifests do not give them. If the upgrade fails, it is
/// simulated again with more node capacity or connection draining, to see whether the guess is to blame.
const INFRASTRUCTURE_GUESSES: [Guess; 3] = [Guess::LoadBalancer, Guess::NodeSize, Guess::NodeCount];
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

/// The workloads that blocked a run of `scenario`, or whose tasks or invariants it broke.
fn workloads_at_fault(scenario: &Scenario, outcome: &Outcome) -> VecSet<String> {
    let killed = outcome.problems.iter().filter(|(_, problems)| problems.kills.is_some()).map(|(app, _)| *app);
    let breached = outcome.stated.breaches.iter().filter_map(|breach| breach.claim.target.workload());
    let apps = outcome.upgrade.causes.slow_workloads.iter().copied().chain(killed).chain(breached);
    apps.map(|app| scenario.spec.apps[app].name.clone()).collect_set()
}

/// The scenario under which a minor result is a pass. `None` for any other result.
pub(super) fn minor_pass(scenario: &Scenario, table: &Table) -> Option<Scenario> {
    table.is_minor().then(|| scenario.allowing_minor()).flatten()
}

/// A copy of the scenario in which these kinds of assumed value, such as SIGTERM handling, are replaced by plausible
/// worse ones. `None` if there is no worse value.
pub(super) fn with_worse_assumptions(scenario: &Scenario, topics: &[Guess]) -> Option<Scenario> {
    topics.iter().fold(None, |so_far: Option<Scenario>, topic| {
        let worse = variants::worsen(so_far.as_ref().unwrap_or(scenario), *topic);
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
    blamed: Vec<Blame>,
}

/// An upgrade failure that disappears when settings guessed at import, such as the node count, get more favorable
/// values.
#[derive(Clone)]
struct Blame {
    guesses: Vec<Guess>,
    /// The outcome of the run that failed with the guessed settings, and the workloads or node pools whose settings are
    /// improved to make it pass.
    failing_run: VariedRun,
}

/// A run with other values for settings that were guessed at import, such as the node count. It shows whether the
/// verdict depends on the guess.
#[derive(Clone, Default)]
struct VariedRun {
    /// The workloads, client groups or node pools whose assumed values were replaced.
    changed: VecSet<String>,
    /// The run's outcome, or `None` if the scenario with the replaced settings could not be simulated.
    outcome: Option<Outcome>,
    /// The workloads whose clients were at risk in that run, or in another that fails with the same settings.
    affected: VecSet<String>,
    /// The workloads that made that run fail in another way.
    at_fault: VecSet<String>,
    /// The invariants that hold with the assumed values, and not with these.
    violated: VecSet<String>,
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
        let is_capacity = |topic: &Guess| *topic != Guess::LoadBalancer;
        suspects.retain(|topic| !self.topics().iter().any(|known| is_capacity(known) == is_capacity(topic)));
        let together = (suspects.len() > 1).then_some(suspects.as_slice());
        for topics in suspects.chunks(1).chain(together) {
            let Some(variant) = variants::improve(scenario, topics) else { continue };
            let variants::Variant { scenario: Ok(favorable), changed } = variant else {
                continue;
            };
            if passes_confirmation(&favorable, run.outcome.seed, monitor)? {
                let outcome = Some(run.outcome.clone());
                let failing_run = VariedRun { changed, outcome, affected: affected.clone(), ..VariedRun::default() };
                self.blamed.push(Blame { guesses: topics.to_vec(), failing_run });
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The review of a run that blames every guess which it could. Only [`Self::pins`] has a use for it.
    pub(super) fn of_suspects(scenario: &Scenario, lacked_nodes: bool) -> AssumptionReview {
        // A stated count keeps the size too.
        let capacity = [Guess::NodeCount, Guess::NodeSize].into_iter().find(|guess| scenario.assumes(*guess));
        let mut blamed = Vec::new();
        for guess in capacity.filter(|_| lacked_nodes).into_iter().chain([Guess::LoadBalancer]) {
            let Some(variant) = variants::improve(scenario, &[guess]) else { continue };
            let failing_run = VariedRun { changed: variant.changed, ..VariedRun::default() };
            blamed.push(Blame { guesses: vec![guess], failing_run });
        }
        AssumptionReview { blamed }
    }

    fn topics(&self) -> Vec<Guess> {
        self.blamed.iter().flat_map(|blamed| &blamed.guesses).copied().collect_vec()
    }

    /// Whether more node capacity or connection draining is simulated, because the upgrade fails only with the values
    /// that were guessed at import.
    pub(super) const fn blames_infrastructure(&self) -> bool {
        !self.blamed.is_empty()
    }

    /// Returns `scenario` unchanged, or a copy with more node capacity or connection draining if it fails only because
    /// of the values assumed for those.
    pub(super) fn scenario_to_simulate<'p>(&self, scenario: &'p Scenario) -> Cow<'p, Scenario> {
        let favorable = variants::improve(scenario, &self.topics());
        favorable.and_then(|it| it.scenario.ok()).map_or(Cow::Borrowed(scenario), Cow::Owned)
    }

    /// The `--set` arguments that turn the user's scenario into `effective`, from [`Self::scenario_to_simulate`].
    pub(super) fn overrides(&self, effective: &Scenario) -> Vec<String> {
        self.values_in(effective, |guess| guess.row().better.map_or(&[], |better| better.keys))
    }

    /// The `--set` arguments that state the blamed guesses as they are, so that no run replaces them.
    pub(super) fn pins(&self, original: &Scenario) -> Vec<String> {
        self.values_in(original, |guess| guess.row().keys)
    }

    fn values_in(&self, scenario: &Scenario, keys_of: fn(Guess) -> &'static [&'static str]) -> Vec<String> {
        let sets = |it: &Blame| variants::overrides(scenario, &it.guesses, &it.failing_run.changed, keys_of);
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
    /// a worse value of each guess in the runs of `trial`, to see whether `passing` or an invariant would then fail.
    /// `passing` is the form of `scenario` under which the result is a pass, if there is one.
    pub(super) fn caveats(
        &self,
        scenario: &Scenario,
        passing: Option<&Scenario>,
        table: &Table,
        trial: Trial,
        monitor: ProgressAndCancellation<'_>,
    ) -> Result<Caveats, RunError> {
        let scenario = passing.unwrap_or(scenario);
        let stakes = Stakes { has_pass: passing.is_some(), invariants: table.margins.kept() };
        let is_tested = stakes.has_pass || !stakes.invariants.is_empty();
        let mut assumptions = Vec::new();
        let open = assumed::open_cutover_settings(scenario);
        let topics = scenario.assumed.chunk_by(|one, next| one.topic == next.topic).chain(open.chunks(1));
        let total = topics.clone().count() as u64;
        for (done, entries) in (0..).zip(topics) {
            let row = entries[0].topic.row();
            let blamed = self.blamed.iter().find(|blamed| blamed.guesses.contains(&row.guess));
            let mut worse = None;
            if blamed.is_none() && is_tested && !matches!(row.worse, Worse::Untested) {
                (monitor.report_progress)(WORSE_ASSUMPTIONS_LABEL, done, total);
                worse = Some(VariedRun::worsen(scenario, row.guess, &stakes, trial, monitor.run_options)?);
            }
            let run = blamed.map(|blamed| &blamed.failing_run).or(worse.as_ref().filter(|_| stakes.has_pass));
            for entry in entries {
                let mut described =
                    run.map_or_else(|| untested(entry), |run| run.describe(scenario, entry, blamed.is_some()));
                described.fact = facts::example_toml(scenario, row, &described);
                described.invariant_warnings = worse.iter().flat_map(|run| run.warnings(scenario, entry)).collect_vec();
                assumptions.push(described);
            }
        }
        assumptions.extend(passing.and_then(|passing| calls::assumption(passing, table)));
        Ok(Caveats {
            gaps: scenario.gaps.clone(),
            unused: scenario.unused.clone(),
            left_out: scenario.left_out.clone(),
            failed_commands: Vec::new(),
            assumptions,
            estimates: Vec::new(),
            coverage: coverage(scenario),
            strict: Policy::of(scenario).counts_assumptions(),
        })
    }
}

fn coverage(scenario: &Scenario) -> Coverage {
    let apps = &scenario.spec.apps;
    let workloads = apps.ids().filter(|app| !scenario.ext.is_template(*app)).collect_vec();
    let empty = workloads.iter().filter(|app| apps[**app].replicas == 0 && !apps[**app].is_daemon()).collect_vec();
    let may_scale = empty.iter().any(|app| scenario.actions_on(**app).next().is_some());
    Coverage {
        workloads: workloads.len(),
        with_clients: scenario.served_workloads().len(),
        has_empty_workload: !empty.is_empty(),
        lacks_pods: !empty.is_empty() && empty.len() == workloads.len() && !may_scale,
    }
}

/// What a worse value could still refute.
struct Stakes {
    has_pass: bool,
    /// The names of the invariants that hold.
    invariants: VecSet<String>,
}

impl VariedRun {
    fn worsen(
        scenario: &Scenario,
        guess: Guess,
        stakes: &Stakes,
        trial: Trial,
        run_options: RunOptions<'_>,
    ) -> Result<VariedRun, RunError> {
        if matches!(guess.row().worse, Worse::Unknown) {
            return Ok(Self {
                changed: scenario.subjects_of(guess).map(str::to_owned).collect_set(),
                ..Self::default()
            });
        }
        let Some(worse) = variants::worsen(scenario, guess) else {
            return Ok(VariedRun::default());
        };
        let Ok(scenario) = &worse.scenario else {
            return Ok(Self { changed: worse.changed, ..Self::default() });
        };
        let mut run = Self { changed: worse.changed, ..Self::default() };
        trial.run_until(scenario, run_options, &mut |outcome| {
            run.add(scenario, outcome, stakes);
            (run.fails() || !stakes.has_pass) && run.violated.len() == stakes.invariants.len()
        })?;
        Ok(run)
    }

    /// Keeps the first outcome that fails, or else the last.
    fn add(&mut self, scenario: &Scenario, outcome: Outcome, stakes: &Stakes) {
        let breached = outcome.stated.breaches.iter().map(|breach| &breach.claim.name);
        self.violated.extend(breached.filter(|name| stakes.invariants.contains(*name)).cloned());
        if !self.fails() {
            self.affected = workloads_at_risk(scenario, &outcome);
            self.at_fault = workloads_at_fault(scenario, &outcome);
            self.outcome = Some(outcome);
        }
    }

    fn fails(&self) -> bool {
        self.outcome.as_ref().is_some_and(|outcome| outcome.verdict != Verdict::Holds)
    }

    /// A warning for each invariant that this run's values violate, with its name.
    fn warnings(&self, scenario: &Scenario, assumed: &Assumed) -> Vec<(String, String)> {
        if !assumed.applies_to.iter().any(|name| self.changed.contains(name)) {
            return Vec::new();
        }
        let condition = wording::describe_condition(scenario, assumed, false);
        let warning = format!("that rests on an assumption ({}). {condition}, it is violated", assumed.topic.id());
        self.violated.iter().map(|name| (name.clone(), warning.clone())).collect_vec()
    }

    /// Builds the report entry for a setting that was guessed at import, saying whether this run's different value
    /// changed the verdict. It names the changed workloads that lost or risked requests or, if none did, everything
    /// that was changed.
    fn describe(&self, scenario: &Scenario, assumed: &Assumed, is_better: bool) -> Assumption {
        let harmless = || Assumption { flips_verdict: Some(false), ..untested(assumed) };
        let mut subjects = assumed.applies_to.iter().filter(|name| self.changed.contains(*name)).collect_vec();
        if subjects.is_empty() {
            return harmless();
        }
        let Some(outcome) = &self.outcome else {
            // That is no evidence of a failure, but `--strict` must not pass without a test.
            let consequence = Some("A worse value could not be tested".to_owned());
            return Assumption { consequence, ..untested(assumed) };
        };
        if outcome.verdict == Verdict::Holds {
            return harmless();
        }
        let mut affected = self.affected.iter().map(String::as_str).collect_set();
        let suffers = |subject: &String| {
            let workload = wording::workload_name_prefix(subject);
            self.affected.contains(workload) || self.at_fault.contains(workload)
        };
        if assumed.topic.row().subject.is_of_workload() && self.changed.iter().any(suffers) {
            subjects.retain(|subject| suffers(subject));
            affected.retain(|name| subjects.iter().any(|subject| wording::workload_name_prefix(subject) == *name));
        }
        let Some(first) = subjects.first() else { return harmless() };
        let affected = affected.into_iter().map(str::to_owned).collect_vec();
        let condition = wording::describe_condition(scenario, assumed, is_better);
        Assumption {
            message: wording::describe_assumption(assumed, &subjects, is_better),
            flips_verdict: Some(true),
            consequence: Some(format!("{condition}, {}", wording::describe_run_failure(outcome, &affected))),
            option: wording::override_option(assumed.topic, first),
            affected,
            culprits: subjects.iter().map(|subject| (*subject).clone()).collect_vec(),
            ..untested(assumed)
        }
    }
}

fn untested(assumed: &Assumed) -> Assumption {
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
        culprits: Vec::new(),
        invariant_warnings: Vec::new(),
        option: wording::override_option(assumed.topic, subject),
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
) -> Result<Vec<Guess>, RunError> {
    let mut suspects = INFRASTRUCTURE_GUESSES.to_vec();
    suspects.retain(|topic| scenario.assumes(*topic));
    if suspects.iter().any(|topic| *topic != Guess::LoadBalancer) {
        let lacked_nodes = match &run.trace {
            Some(trace) => had_pending_pod(trace),
            None => run_if_simulable(scenario, run.outcome.seed, RunOptions { trace: true, stop, progress: None })?
                .and_then(|traced| traced.trace)
                .is_some_and(|trace| had_pending_pod(&trace)),
        };
        suspects.retain(|topic| lacked_nodes || *topic == Guess::LoadBalancer);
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
