//! What the runs with the worse value of one guess have shown.

use super::failure::{self, Failure, Known};
use super::trial::Trial;
use super::{variants, wording};
use crate::base::{Collect, VecMap, VecSet};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::caveats::gaps::Doubt;
use crate::scenario::guesses::row::{Assumed, Guess, Worse};
use crate::scenario::guesses::subject::workload_of;
use crate::scenario::loading::load::Scenario;
use crate::sim::result::caveats::Assumption;
use crate::sim::result::outcome::{Outcome, UpgradeResult};
use crate::sim::simulation::{RunError, RunOptions};

/// How often a trial starts again without the subjects that have stopped the upgrade. The question is then open for all
/// that remain. An estimate.
const MAX_RESTARTS: usize = 3;

/// What a worse value could still refute.
#[derive(Clone, Default)]
pub(super) struct Stakes {
    pub(super) has_pass: bool,
    /// The names of the invariants that hold.
    pub(super) invariants: VecSet<String>,
    /// Whether the first failure is not enough, because a gate may exempt its severity.
    pub(super) needs_worst: bool,
    pub(super) known: Known,
}

/// The runs with other values for one guess, such as the node count. They show whether the verdict depends on it.
#[derive(Clone, Default)]
pub(super) struct VariedRun {
    /// The workloads, client groups or node pools whose assumed values were replaced.
    pub(super) changed: VecSet<String>,
    /// Whether the scenario with those values could be simulated.
    pub(super) is_simulated: bool,
    pub(super) failure: Option<Failure>,
    /// The subjects that the failure is due to, each with the severity of its harm.
    pub(super) culprits: VecMap<String, Option<Severity>>,
    /// The invariants that hold with the assumed values, and not with these.
    violated: VecSet<String>,
}

impl VariedRun {
    /// The record of a `failure` that is due to all `changed` subjects.
    pub(super) fn of_failure(changed: VecSet<String>, failure: Option<Failure>) -> VariedRun {
        let severity = failure.as_ref().and_then(|failure| failure.severity);
        let culprits = changed.iter().map(|subject| (subject.clone(), severity)).collect_map();
        VariedRun { changed, is_simulated: true, failure, culprits, violated: VecSet::new() }
    }

    /// Simulates the worse value of `guess` for `subjects`, until each of them has done harm.
    pub(super) fn worsen(
        scenario: &Scenario,
        guess: Guess,
        subjects: &VecSet<String>,
        stakes: &Stakes,
        trial: Trial,
        options: RunOptions<'_>,
    ) -> Result<VariedRun, RunError> {
        let mut run = VariedRun::default();
        if matches!(guess.row().worse, Worse::Unknown) {
            return Ok(VariedRun { changed: subjects.clone(), ..run });
        }
        let mut open = subjects.clone();
        // An upgrade that one subject stops does not show what the others would do.
        for _ in 0..=MAX_RESTARTS {
            let Some(worse) = variants::worsen(scenario, guess, &open) else { return Ok(run) };
            run.changed.extend(worse.changed.iter().cloned());
            let Ok(varied) = &worse.scenario else { return Ok(run) };
            let mut has_stopped = false;
            trial.run_until(varied, options, &mut |scenario, outcome| {
                let is_complete = outcome.upgrade.result == UpgradeResult::Completed;
                has_stopped = run.add(scenario, outcome, &worse.changed, stakes) && !is_complete;
                has_stopped && stakes.invariants.is_empty() || run.is_settled(stakes)
            })?;
            open = worse.changed;
            open.retain(|subject| !run.culprits.contains_key(subject));
            if !has_stopped || open.is_empty() {
                return Ok(run);
            }
        }
        let severity = run.failure.as_ref().and_then(|failure| failure.severity);
        run.culprits.extend(open.into_iter().map(|subject| (subject, severity)));
        Ok(run)
    }

    /// Returns whether the run fails.
    fn add(&mut self, scenario: &Scenario, outcome: Outcome, changed: &VecSet<String>, stakes: &Stakes) -> bool {
        self.is_simulated = true;
        let breached = outcome.stated.breaches.iter().map(|breach| &breach.claim.name);
        self.violated.extend(breached.filter(|name| stakes.invariants.contains(*name)).cloned());
        let failure = stakes.has_pass.then(|| Failure::of(scenario, outcome, &stakes.known)).flatten();
        let Some(failure) = failure else { return false };
        self.merge(VariedRun { culprits: failure.culprits(changed), failure: Some(failure), ..VariedRun::default() });
        true
    }

    fn is_settled(&self, stakes: &Stakes) -> bool {
        let has_all = self.culprits.len() == self.changed.len() && !stakes.needs_worst;
        (!stakes.has_pass || has_all) && self.violated.len() == stakes.invariants.len()
    }

    pub(super) fn merge(&mut self, other: VariedRun) {
        self.changed.extend(other.changed);
        self.is_simulated |= other.is_simulated;
        self.failure = self.failure.take().into_iter().chain(other.failure).reduce(Failure::merge);
        for (subject, severity) in other.culprits {
            failure::worsen(&mut self.culprits, subject, severity);
        }
        self.violated.extend(other.violated);
    }

    /// Whether the worse value ends the pass, or could not be simulated.
    pub(super) fn is_open(&self) -> bool {
        self.failure.is_some() || !self.is_simulated && !self.changed.is_empty()
    }

    /// The subjects that have a worse value, and have done no harm with it so far.
    pub(super) fn unharmed(&self) -> VecSet<String> {
        let subjects = self.changed.iter().filter(|subject| self.is_simulated && !self.culprits.contains_key(*subject));
        subjects.cloned().collect_set()
    }

    /// A warning for each invariant that this run's values violate, with its name.
    pub(super) fn warnings(&self, scenario: &Scenario, assumed: &Assumed) -> Vec<(String, String)> {
        if self.violated.is_empty() || !assumed.applies_to.iter().any(|name| self.changed.contains(name)) {
            return Vec::new();
        }
        let condition = wording::describe_condition(scenario, assumed, false);
        let estimate = assumed.topic.slower_end(scenario);
        let name = estimate.as_ref().map_or(assumed.topic.id(), |estimate| &estimate.key);
        let warning = format!("that rests on an assumption ({name}). {condition}, it is violated");
        self.violated.iter().map(|name| (name.clone(), warning.clone())).collect_vec()
    }

    /// Says whether the other value changes the verdict for the subjects of one entry.
    pub(super) fn describe(&self, scenario: &Scenario, assumed: &Assumed, is_replaced: bool) -> Assumption {
        let keeps_verdict = || Assumption { flips_verdict: Some(false), ..untested(assumed) };
        let mut subjects = assumed.applies_to.iter().filter(|name| self.changed.contains(*name)).collect_vec();
        if !self.is_simulated && !subjects.is_empty() {
            let consequence = Some("A worse value could not be tested".to_owned());
            let culprits = subjects.into_iter().map(|subject| (subject.clone(), None)).collect_map();
            return Assumption { consequence, culprits, ..untested(assumed) };
        }
        subjects.retain(|subject| self.culprits.contains_key(*subject));
        let Some((failure, first)) = self.failure.as_ref().zip(subjects.first()) else { return keeps_verdict() };
        let mut affected = failure.affected.keys().cloned().collect_vec();
        let own = subjects.iter().map(|subject| workload_of(subject)).collect_set();
        // A proxy or a DNS server harms the clients of others.
        if assumed.topic.row().subject.is_of_workload() && affected.iter().any(|name| own.contains(name.as_str())) {
            affected.retain(|name| own.contains(name.as_str()));
        }
        // Dropped requests would play down worse harm to the cluster itself.
        if failure.at_fault.values().min().is_some_and(|worst| *worst > failure.severity) {
            affected.clear();
        }
        let condition = wording::describe_condition(scenario, assumed, is_replaced);
        let downtime = affected.iter().map(|name| failure.affected[name]).max().filter(|time| !time.is_zero());
        let effect = wording::describe_run_failure(scenario, &failure.outcome, &affected, downtime);
        Assumption {
            message: wording::describe_assumption(assumed, &subjects, is_replaced),
            flips_verdict: Some(true),
            consequence: Some(format!("{condition}, {effect}")),
            effect: wording::name_run_failure(&failure.outcome),
            severity: failure.severity,
            downtime,
            condition,
            option: wording::override_option(assumed, first),
            affected,
            culprits: subjects.iter().map(|subject| ((*subject).clone(), self.culprits[*subject])).collect_map(),
            ..untested(assumed)
        }
    }
}

/// Reopens an assumption that only runs without faults have cleared, if those with faults may rest on it.
pub(super) fn doubt_under_faults(assumption: &mut Assumption) {
    if assumption.topic.row().eases_faults && assumption.flips_verdict == Some(false) {
        assumption.flips_verdict = None;
        assumption.consequence = Some("A worse value was not tested with faults".to_owned());
        assumption.culprits = assumption.of.iter().map(|subject| (subject.clone(), None)).collect_map();
    }
}

/// Opens an assumption for `subjects` too. If it was not open, `doubt` and `consequence` say why it is.
pub(super) fn reopen(
    assumption: &mut Assumption,
    assumed: &Assumed,
    subjects: &VecSet<String>,
    doubt: Doubt,
    consequence: String,
) {
    let own = assumed.applies_to.iter().filter(|name| subjects.contains(*name)).collect_vec();
    let Some(first) = own.first() else { return };
    if assumption.consequence.is_none() {
        assumption.message = wording::describe_assumption(assumed, &own, false);
        assumption.option = wording::override_option(assumed, first);
        assumption.flips_verdict = (doubt == Doubt::Cause).then_some(true);
        assumption.consequence = Some(consequence);
        assumption.doubt = doubt;
    }
    for subject in own {
        // No gate has to know these subjects, so their severity is the lowest.
        assumption.culprits.entry(subject.clone()).or_insert(Some(Severity::Warning));
    }
}

pub(super) fn untested(assumed: &Assumed) -> Assumption {
    let subject = assumed.applies_to.first().map_or("NAME", String::as_str);
    let row = assumed.topic.row();
    Assumption {
        id: assumed.topic.id(),
        topic: assumed.topic,
        message: wording::describe_assumption(assumed, &Vec::from_iter(&assumed.applies_to), false),
        values: assumed.values.iter().cloned().collect_plain(),
        of: assumed.applies_to.clone(),
        flips_verdict: None,
        consequence: None,
        severity: None,
        downtime: None,
        accepted: false,
        doubt: Doubt::Worse,
        condition: String::new(),
        effect: "",
        affected: Vec::new(),
        question: row.question,
        help: row.help,
        fact: None,
        answers: Vec::new(),
        sets: Vec::new(),
        culprits: VecMap::new(),
        invariant_warnings: Vec::new(),
        option: wording::override_option(assumed, subject),
    }
}
