//! Evaluates a program's conditions during a run. A *stretch* is a period in which one is false.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Mutex, PoisonError};

use super::condition::{Invariant, When};
use super::directory::UnknownName;
use super::lookups::{Lookups, Reads, Watch};
use super::measure::{Measure, Subject};
use super::members::{Member, MemberKind};
use super::offenders::{Evidence, Offenders, Offense};
use super::state::ClusterState;
use super::stretch::Stretch;
use crate::base::words::{clock, counted, format_duration};
use crate::base::{Collect, Span, Time, VecSet};
use crate::observe::ObservedEvent;
use crate::observe::invariants::InvariantViolation;
use crate::observe::occurrence::Occurrence;

/// How often a condition that reads the clock is evaluated while nothing changes. It is the resolution of reports.
const CLOCK_STEP: Span = Span::secs(1);

/// Why the conditions are evaluated.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Occasion {
    /// `None` at the start of the run.
    Change(Option<ObservedEvent>),
    /// Only time has passed.
    Tick,
    End,
}

#[derive(Clone, Debug)]
pub(crate) struct InvariantMonitor {
    pub(crate) tracked: Vec<Tracked>,
    lookups: Lookups,
    evaluated_at: Time,
    /// Why a condition could not be evaluated.
    pub(crate) error: Option<String>,
}

/// What a run has shown of one invariant.
#[derive(Clone, Debug)]
pub(crate) struct Tracked {
    pub(crate) invariant: Invariant,
    /// When it was violated (`always`, `at_end`) or satisfied (`eventually`, `sometimes`).
    pub(crate) settled: Option<Occurrence>,
    /// The moment that settled it, or that of its first overdue stretch.
    evidence: Option<Evidence>,
    /// The source of the evidence, which is put into words again only if it changes.
    reads: Reads,
    /// Whether its last evaluation has read the time or an age, so that time alone can change its value.
    reads_clock: bool,
    /// Whether that was the age of a state that should end, such as a cordon.
    awaits_recovery: bool,
    /// For `recovers_within`, since when the condition has been false.
    false_since: Option<Time>,
    /// The stretches that have ended, each longer than all before it.
    records: Vec<Stretch>,
    pub(crate) offenders: Offenders,
    /// The measures that it has read, and that can have a blind spot.
    pub(crate) fallible: VecSet<(Measure, Subject)>,
    pub(crate) reads_losses: bool,
}

/// The result for a custom invariant that did not pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum InvariantFailure {
    Broken(InvariantViolation),
    /// The condition of a `sometimes` invariant was never true.
    NotExercised(InvariantViolation),
}

impl InvariantMonitor {
    pub(crate) fn new(invariants: &[Invariant]) -> InvariantMonitor {
        InvariantMonitor {
            tracked: invariants.iter().map(Tracked::new).collect_vec(),
            lookups: Lookups::default(),
            evaluated_at: Time::ZERO,
            error: None,
        }
    }
    pub(crate) fn is_empty(&self) -> bool {
        self.tracked.is_empty()
    }
    /// Returns the name and result of each invariant that did not pass in a run that ends at `end`.
    pub(crate) fn shown(&self, end: Time) -> impl Iterator<Item = (&str, InvariantFailure)> {
        self.tracked.iter().filter_map(move |tracked| Some((tracked.invariant.name(), tracked.failure(end)?)))
    }

    /// Evaluates the undecided invariants whose value the occasion can change.
    pub(crate) fn evaluate(&mut self, state: &ClusterState<'_>, occasion: Occasion) {
        self.evaluated_at = state.time;
        for tracked in self.tracked.iter_mut().filter(|tracked| tracked.is_due(occasion)) {
            tracked.reads_clock = false;
            tracked.awaits_recovery = false;
            match tracked.invariant.member_kind() {
                Some(kind) => tracked.evaluate_each(kind, state, occasion, &mut self.lookups),
                None => tracked.evaluate(state, occasion, &mut self.lookups),
            }
            if let Some(unknown) = self.lookups.error.take() {
                self.error.get_or_insert(format!("invariant `{}`: {unknown}", tracked.invariant.name()));
            }
        }
    }

    /// The next time before `limit` at which a condition that reads the clock must be evaluated.
    pub(crate) fn next_tick(&self, limit: Time) -> Option<Time> {
        let after = self.evaluated_at + Span::nanos(1);
        let is_due = after < limit && self.tracked.iter().any(|tracked| tracked.is_due(Occasion::Tick));
        is_due.then(|| after.next_tick(Time::ZERO, CLOCK_STEP).min(limit - Span::nanos(1)))
    }

    /// When the last of the conditions that are false now runs out of time.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.tracked.iter().filter_map(|it| Some(it.false_since? + it.invariant.grace()?)).max()
    }

    /// Whether an invariant that holds so far would be violated in the `later` state, because something has lasted.
    pub(crate) fn would_fail(&self, later: &ClusterState<'_>) -> bool {
        let is_open = |it: &&Tracked| it.awaits_recovery && it.settled.is_none() && it.invariant.when == When::Always;
        self.tracked.iter().filter(is_open).any(|tracked| {
            let members = match tracked.invariant.member_kind() {
                Some(kind) => later.members(kind).into_iter().map(Some).collect_vec(),
                None => vec![None],
            };
            members.into_iter().any(|member| !call(&tracked.invariant, later, member, &mut Lookups::default()))
        })
    }

    /// What the conditions have read so far.
    pub(crate) const fn watch(&self) -> &Watch {
        &self.lookups.watch
    }
}

/// Evaluates a condition, and records what it reads.
fn call(invariant: &Invariant, state: &ClusterState<'_>, member: Option<Member>, lookups: &mut Lookups) -> bool {
    lookups.reads.clear();
    let shared = Mutex::new(std::mem::take(lookups));
    let result = catch_unwind(AssertUnwindSafe(|| invariant.is_true(state.recording(&shared), member)));
    *lookups = shared.into_inner().unwrap_or_else(PoisonError::into_inner);
    match result {
        Ok(is_true) => is_true,
        // An unknown name reads as 0, which can make the condition panic. The name is the better error.
        Err(_) if lookups.error.is_some() => false,
        Err(panic) => resume_unwind(panic),
    }
}

fn evidence(reads: &Reads, state: &ClusterState<'_>, occasion: Occasion) -> Evidence {
    let cause = match occasion {
        Occasion::Change(cause) => cause,
        Occasion::Tick => reads.onset,
        Occasion::End => None,
    };
    Evidence {
        first: Occurrence { at: state.time, event: cause.map_or(u64::MAX, |cause| cause.event) },
        cause,
        values: reads.describe(state.view, state.directory),
        counted: reads.counted_workloads(),
    }
}

impl Tracked {
    fn new(invariant: &Invariant) -> Tracked {
        Tracked {
            invariant: invariant.clone(),
            settled: None,
            evidence: None,
            reads: Reads::default(),
            reads_clock: false,
            awaits_recovery: false,
            false_since: None,
            records: Vec::new(),
            offenders: Offenders::default(),
            fallible: VecSet::new(),
            reads_losses: false,
        }
    }

    /// An invariant for each object stays due after a violation, because a worse one may follow.
    fn is_due(&self, occasion: Occasion) -> bool {
        let is_open = self.settled.is_none() || self.invariant.member_kind().is_some();
        let is_of_end = self.invariant.when == When::AtEnd;
        match occasion {
            Occasion::Change(_) => is_open && !is_of_end,
            Occasion::Tick => is_open && !is_of_end && self.reads_clock,
            Occasion::End => is_open && is_of_end,
        }
    }

    fn is_true(&mut self, state: &ClusterState<'_>, member: Option<Member>, lookups: &mut Lookups) -> bool {
        let is_true = call(&self.invariant, state, member, lookups);
        self.fallible.extend(lookups.fallible.drain(..));
        self.reads_losses |= lookups.reads.has_losses;
        self.reads_clock |= lookups.reads.has_clock;
        self.awaits_recovery |= lookups.reads.has_transient_age;
        is_true
    }

    fn evaluate(&mut self, state: &ClusterState<'_>, occasion: Occasion, lookups: &mut Lookups) {
        let is_true = self.is_true(state, None, lookups);
        let when = self.invariant.when;
        if let When::Within(grace) = when {
            self.record_value(is_true, grace, state, occasion, &lookups.reads);
        } else if is_true != matches!(when, When::Always | When::AtEnd) {
            let evidence = evidence(&lookups.reads, state, occasion);
            self.settled = Some(evidence.first);
            self.evidence = Some(evidence);
        }
    }

    fn evaluate_each(&mut self, kind: MemberKind, state: &ClusterState<'_>, occasion: Occasion, lookups: &mut Lookups) {
        lookups.watch.iterates = true;
        lookups.watch.has_all_workloads |= kind == MemberKind::Pod;
        if kind == MemberKind::Pod && state.view.spec.apps.is_empty() {
            lookups.error = Some(UnknownName::no_pods());
        }
        let mut failing = Vec::new();
        for member in state.members(kind) {
            if self.is_true(state, Some(member), lookups) {
                continue;
            }
            failing.push(member);
            if !self.offenders.is_open(member) {
                let evidence = evidence(&lookups.reads, state, occasion);
                self.settled.get_or_insert(evidence.first);
                self.offenders.begin(Offense::new(member, member.name(state.view), evidence));
            }
        }
        self.offenders.end_others(&failing, state.time);
    }

    /// Records a value of the condition of `recovers_within`.
    fn record_value(
        &mut self,
        is_true: bool,
        grace: Span,
        state: &ClusterState<'_>,
        occasion: Occasion,
        reads: &Reads,
    ) {
        if is_true {
            return self.recover(state.time);
        }
        let is_new = self.false_since.is_none();
        let start = *self.false_since.get_or_insert(state.time);
        // The cause and the values are those of the first violation.
        let is_violated = state.time > start + grace || self.records.last().is_some_and(|it| it.length() > grace);
        if is_violated || !is_new && self.reads == *reads {
            return;
        }
        self.reads.clone_from(reads);
        let latest = evidence(reads, state, occasion);
        self.evidence = Some(match self.evidence.take().filter(|_| !is_new) {
            Some(Evidence { first, cause, .. }) => Evidence { first, cause, ..latest },
            None => latest,
        });
    }

    fn recover(&mut self, now: Time) {
        let Some(start) = self.false_since.take() else { return };
        let stretch = Stretch { start, end: now, is_open: false };
        if self.records.last().is_none_or(|longest| stretch.outlasts(*longest)) {
            self.records.push(stretch);
        }
    }

    /// The stretches that can matter in a run that ends at `end`, in time order.
    pub(crate) fn stretches(&self, end: Time) -> impl Iterator<Item = Stretch> {
        let open = self.false_since.map(|start| Stretch { start, end, is_open: true });
        self.records.iter().copied().chain(open)
    }

    /// What explains the invariant's failure in a run that ends at `end`.
    pub(crate) fn evidence(&self, end: Time) -> Option<&Evidence> {
        self.offenders.worst(end).map(|offense| &offense.evidence).or(self.evidence.as_ref())
    }

    fn first_overdue(&self, grace: Span, end: Time) -> Option<(Occurrence, String)> {
        let (stretch, at) = self.stretches(end).find_map(|it| Some((it, it.overdue_at(grace)?)))?;
        let event = self.evidence.as_ref().map_or(u64::MAX, |evidence| evidence.first.event);
        let grace = format_duration(grace.as_secs_f64());
        let what = format!("was false {}, and exceeded its {grace} at {}", stretch.describe(), clock(at.secs_f64()));
        Some((Occurrence { at, event }, what))
    }

    fn worst_offense(&self, end: Time) -> Option<(Occurrence, String)> {
        let offense = self.offenders.worst(end)?;
        let noun = offense.member.kind().noun();
        let mut what = format!("was violated by {noun} {} {}", offense.name, offense.stretch(end).describe());
        if self.offenders.count() > 1 {
            what += &format!(", the longest of {}", counted(self.offenders.count() as u64, noun));
        }
        Some((offense.evidence.first, what))
    }

    /// `None` if the invariant passed in a run that ends at `end`.
    pub(crate) fn failure(&self, end: Time) -> Option<InvariantFailure> {
        let at_end = Occurrence { at: end, event: u64::MAX };
        let (first, what) = match (self.invariant.when, self.settled) {
            _ if self.invariant.member_kind().is_some() => self.worst_offense(end)?,
            (When::Always, Some(first)) if first.at == Time::ZERO => (first, "was violated before the upgrade".into()),
            (When::Always, Some(first)) => (first, format!("was violated at {}", clock(first.at.secs_f64()))),
            (When::Within(grace), _) => self.first_overdue(grace, end)?,
            (When::AtEnd, Some(_)) => (at_end, "was violated at the end".into()),
            (When::Eventually, None) => (at_end, "was never satisfied during the run".into()),
            (When::Sometimes, None) => (at_end, "was never satisfied, so the run did not exercise it".into()),
            (When::Always | When::AtEnd, None) | (When::Eventually | When::Sometimes, Some(_)) => return None,
            (When::InSomeRun, _) => return None,
        };
        let values = self.evidence(end).map_or("", |evidence| &evidence.values);
        let separator = if values.is_empty() { "" } else { ": " };
        let message = format!("custom invariant `{}` {what}{separator}{values}", self.invariant.name());
        Some(match self.invariant.when == When::Sometimes {
            true => InvariantFailure::NotExercised(InvariantViolation { first, message }),
            false => InvariantFailure::Broken(InvariantViolation { first, message }),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::IdVec;
    use crate::observe::figures::RunStatistics;
    use crate::observe::own::directory::Directory;
    use crate::observe::own::members::Ages;
    use crate::observe::own::state::ControlPlaneState;
    use crate::observe::own::view::View;
    use crate::world::store::Store;
    use crate::world::testkit::small_spec;

    #[test]
    fn a_custom_invariant_fails_at_its_first_violation_or_at_the_end_if_never_met() {
        let spec = small_spec();
        let (store, figures) =
            (Store::new(&spec.clone().into()), RunStatistics::new(3, 1, spec.apps.iter().map(|app| app.replicas)));
        let after = |at: u64| move |truth: &ClusterState<'_>| truth.time() >= Span::secs(at);
        let invariants = [
            Invariant::always("young", |truth| truth.time() < Span::secs(2)),
            Invariant::eventually("old", after(3)),
            Invariant::eventually("ancient", after(9)),
            Invariant::sometimes("older", after(9)),
            Invariant::sometimes("not new", after(1)),
        ];
        let instances = IdVec::new();
        let view = View {
            statistics: &figures,
            store: &store,
            spec: &spec,
            instances: &instances,
            serving: &Default::default(),
            network: &Default::default(),
            pending: &[],
            karpenter_pools: &[],
        };
        let directory = Directory::default();
        let plane = ControlPlaneState { etcd_leader: None, api_versions: &[] };
        let ages = Ages::default();
        let mut watched = InvariantMonitor::new(&invariants);
        for at in 0..5 {
            let state = ClusterState::of_run(Time::ZERO + Span::secs(at), view, &directory, plane, &ages);
            watched.evaluate(&state, Occasion::Change(None));
        }
        let breach = |at, event, message: &str| InvariantViolation {
            first: Occurrence { at: Time::ZERO + Span::secs(at), event },
            message: message.to_owned(),
        };
        let at_end = |message| breach(5, u64::MAX, message);
        let young = breach(2, u64::MAX, "custom invariant `young` was violated at 0:02");
        let ancient = at_end("custom invariant `ancient` was never satisfied during the run");
        let older = at_end("custom invariant `older` was never satisfied, so the run did not exercise it");
        let expected = vec![
            ("young", InvariantFailure::Broken(young)),
            ("ancient", InvariantFailure::Broken(ancient)),
            ("older", InvariantFailure::NotExercised(older)),
        ];
        assert_eq!(watched.shown(Time::ZERO + Span::secs(5)).collect::<Vec<_>>(), expected);
    }
}
