//! Pauses the fault-free run at each fault injection time, and copies it once for each fault to inject there.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use super::alike::{FaultInjectionDeduplicator, InjectionPoint, SearchSize, SimulateOrSkipDecision};
use super::fault_order::FaultKindSeverityFilter;
use super::instants::{CHANGE_OFFSET, InjectionTimes};
use super::shared::Sharing;
use super::simulator::FaultedRunSimulator;
use super::watched::Watched;
use crate::base::{Collect, Span, Time};
use crate::fault::spec::FaultSpec;
use crate::fault::trigger::Trigger;
use crate::observe::causes::absences;
use crate::observe::figures::failovers::ControlPlaneFailoverKind;
use crate::scenario::loading::load::Scenario;
use crate::search::fault_harm::classify::HarmClassifier;
use crate::search::fault_harm::cost::to_nanos;
use crate::search::options::{ENUMERATED_SEED, InjectionCoverage};
use crate::search::runs::batch::{SearchFailure, catch_enumerated_failure, run_seed};
use crate::search::runs::placement::TargetedFault;
use crate::sim::drivers::complete::FinishedRun;
use crate::sim::drivers::early_stop::FaultFreeReference;
use crate::sim::drivers::fork::{PauseReason, StartedPhase};
use crate::sim::drivers::state::RecoveryCheckGranularity;
use crate::sim::result::outcome::Outcome;
use crate::sim::simulation::{RunOptions, Simulation};
use crate::world::ids::AppId;
use crate::world::messages::fact::StepPhase;

/// The most paused copies of the simulation that are kept in memory at once to inject faults into.
const MAX_RUN_FORKS_PER_BATCH: usize = 48;
/// The most single-fault runs when no equivalent fault injection is skipped ([`InjectionCoverage::Every`]). A search
/// that would need more uses only every n-th injection time.
pub const MAX_EXHAUSTIVE_INJECTIONS: u64 = 400_000;
/// The most fault injections that are considered when similar ones are skipped ([`InjectionCoverage::Classes`]). If
/// there would be more, only every n-th injection time is used.
const MAX_CANDIDATE_FAULT_INJECTIONS: u64 = 100_000_000;

/// The inputs of a search that tries each fault kind, target and time. All its runs use one seed, [`ENUMERATED_SEED`].
#[derive(Clone, Copy)]
pub(crate) struct FaultSearchInputs<'a> {
    /// The scenario, with the pass criteria for the number of faults in each run.
    pub(crate) scenario: &'a Scenario,
    pub(crate) classifier: &'a HarmClassifier,
    pub(crate) targeted_faults: &'a [TargetedFault],
    pub(crate) coverage: InjectionCoverage,
    pub(crate) stop: &'a AtomicBool,
}

impl FaultSearchInputs<'_> {
    pub(super) fn start_fault_free_run(&self) -> Result<Simulation, SearchFailure> {
        catch_enumerated_failure(|| Simulation::new(self.scenario, ENUMERATED_SEED, false))
    }

    pub(super) fn new_equivalence_classes(&self, injections: u64, size: SearchSize) -> FaultInjectionDeduplicator {
        FaultInjectionDeduplicator::new(self.coverage, self.targeted_faults, self.scenario, injections, size)
    }

    pub(super) fn simulator<'s>(&'s self, reference: Option<&'s FaultFreeReference>) -> FaultedRunSimulator<'s> {
        FaultedRunSimulator { scenario: self.scenario, classifier: Some(self.classifier), reference, stop: self.stop }
    }
}

pub(crate) struct SingleFaultSearchContext<'a> {
    pub(super) inputs: FaultSearchInputs<'a>,
    /// The specification of each fault kind on each target. Cached, because building one parses default settings.
    faults: Vec<FaultSpec>,
    pub(crate) injection_points: InjectionTimes,
    /// The periods of the fault-free run in which a fault is most likely to matter, by label.
    pub(crate) notable_periods: Vec<(&'static str, Vec<(Time, Time)>)>,
    /// The stride: faults are injected at one in this many of the possible injection times.
    pub(crate) stride: u64,
    /// The cluster's health over the fault-free run. A run with a fault is compared with it, and stops once it has
    /// recovered. `None` if runs must continue to the end of the upgrade.
    pub(crate) fault_free_health: Option<FaultFreeReference>,
    pub(super) size: SearchSize,
    pub(super) sharing: Sharing,
    /// What the invariants read in the fault-free run. `None` if the scenario states none.
    watched: Option<Watched>,
}

impl<'a> SingleFaultSearchContext<'a> {
    /// Runs the scenario without faults to find the times at which to inject them.
    pub(crate) fn from_fault_free_run(inputs: FaultSearchInputs<'a>) -> Result<Self, SearchFailure> {
        Self::sized(inputs, SearchSize::of)
    }

    /// `size` gets the number of injection points, and the number of events in the fault-free run.
    pub(super) fn sized(
        inputs: FaultSearchInputs<'a>,
        size: fn(u64, u64) -> SearchSize,
    ) -> Result<Self, SearchFailure> {
        let FaultSearchInputs { scenario, targeted_faults, stop, .. } = inputs;
        let FinishedRun { outcome, trace } = run_seed(scenario, ENUMERATED_SEED, true, stop)?;
        let mut notable_periods = critical_periods(&outcome);
        if let Some(trace) = trace.as_ref().filter(|_| outcome.etcd.is_some()) {
            notable_periods.insert(0, ("etcd tolerates no failure", absences::without_tolerance(trace)));
        }
        let injection_points = trace.map(|trace| InjectionTimes::of(scenario, &outcome, &trace)).unwrap_or_default();
        let injections = injection_points.count() * targeted_faults.len() as u64;
        let size = match (size(injections, outcome.events), inputs.coverage) {
            (SearchSize::Small, InjectionCoverage::Screening) => SearchSize::Medium,
            (size, _) => size,
        };
        let granularity = match size {
            SearchSize::Large => RecoveryCheckGranularity::WorkloadRedundancy,
            SearchSize::Small | SearchSize::Medium => RecoveryCheckGranularity::PodsPerNode,
        };
        let options = RunOptions::cancellable(stop);
        let record = || FaultFreeReference::record_fault_free_run(scenario, ENUMERATED_SEED, granularity, options);
        let (max_injections, fault_free_health) = match inputs.coverage {
            InjectionCoverage::Every => (MAX_EXHAUSTIVE_INJECTIONS, None),
            InjectionCoverage::Classes | InjectionCoverage::Screening => {
                (MAX_CANDIDATE_FAULT_INJECTIONS, catch_enumerated_failure(record)?)
            }
        };
        let events = injections.min(max_injections).saturating_mul(outcome.events);
        Ok(SingleFaultSearchContext {
            inputs,
            faults: targeted_faults.iter().map(|fault| fault.when(Trigger::At(Time::ZERO))).collect_vec(),
            injection_points,
            notable_periods,
            stride: injections.div_ceil(max_injections).max(1),
            fault_free_health,
            size,
            sharing: Sharing::new(scenario),
            watched: scenario.states_invariants().then(|| Watched::new(outcome.stated.watch, targeted_faults, events)),
        })
    }

    /// Whether an invariant that the user states depends on this workload.
    pub(super) fn watches(&self, app: AppId) -> bool {
        self.watched.as_ref().is_some_and(|watched| watched.watch.contains(app))
    }

    pub(crate) fn fault_spec(&self, injection: &FaultInjection) -> FaultSpec {
        FaultSpec { trigger: injection.trigger, ..self.faults[injection.fault_index].clone() }
    }

    pub(super) fn targeted(&self, injection: &FaultInjection) -> TargetedFault {
        self.inputs.targeted_faults[injection.fault_index]
    }

    /// The reference, if runs with other seeds can also stop once they have recovered to it.
    pub(crate) fn reference_for_any_seed(&self) -> Option<&FaultFreeReference> {
        self.fault_free_health.as_ref().filter(|reference| reference.suits_any_seed())
    }

    /// The approximate number of fault injections (times multiplied by faults), before similar ones are skipped.
    pub(crate) fn injection_count(&self) -> u64 {
        self.injection_points.count() / self.stride * self.inputs.targeted_faults.len() as u64
    }
}

/// The periods of API server restarts, leader failovers and drains, each with its label.
fn critical_periods(outcome: &Outcome) -> Vec<(&'static str, Vec<(Time, Time)>)> {
    let failovers = |kind| {
        let all = outcome.impact.failovers.iter().filter(|failover| failover.kind == kind);
        all.map(|failover| (failover.from, failover.to)).collect_vec()
    };
    let time = |seconds| Time::from_nanos(to_nanos(seconds));
    let drains = outcome.upgrade.steps.iter().filter(|step| step.phase == StepPhase::Draining.name());
    let drains = drains.map(|step| (time(step.start_s), time(step.end_s.unwrap_or(outcome.sim_seconds))));
    vec![
        ("API server restarts", failovers(ControlPlaneFailoverKind::ApiReconnection)),
        ("leader failovers", failovers(ControlPlaneFailoverKind::LeaderFailover)),
        ("drains", drains.collect_vec()),
    ]
}

#[derive(Clone, Copy)]
pub(crate) struct FaultInjection {
    /// The fault kind and target to inject, as an index into [`FaultSearchInputs::targeted_faults`].
    fault_index: usize,
    trigger: Trigger,
}

/// A copy of the fault-free run, paused just before a fault injection time, and the faults to inject there.
pub(crate) struct PausedRunWithFaultsToInject {
    paused_run: Simulation,
    /// A unique ID of this paused copy: the sequence number of the first fault injection point at which it is paused.
    first_point_index: u64,
    pub(crate) at: Time,
    /// The event sequence number that the fault would get if the run were simulated from the start. The fault is queued
    /// with this number, so that simultaneous events are processed in the same order.
    scheduled_event_count: u64,
    /// The fault injections to simulate here. Each also stands for the skipped injections that are equivalent to it.
    representatives: Vec<FaultInjection>,
    /// Randomly sampled fault injections to simulate to the end of the upgrade. They check that stopping runs early and
    /// skipping equivalent injections hide no failure.
    cross_check_sample: Vec<FaultInjection>,
}

pub(crate) type PausedRunAndFaultToInject<'f> = (&'f PausedRunWithFaultsToInject, &'f FaultInjection);

impl PausedRunWithFaultsToInject {
    pub(crate) fn representative_injections(&self) -> impl Iterator<Item = PausedRunAndFaultToInject<'_>> {
        self.representatives.iter().map(move |placed| (self, placed))
    }

    /// The injections that are simulated to the end of the upgrade.
    pub(crate) fn cross_check_injections(&self) -> impl Iterator<Item = PausedRunAndFaultToInject<'_>> {
        self.cross_check_sample.iter().map(move |placed| (self, placed))
    }

    /// Fault injections with equal keys produce the same run, as when one fault is due at several upgrade phases that
    /// start together.
    pub(crate) const fn run_deduplication_key(&self, injection: &FaultInjection) -> (u64, usize) {
        (self.first_point_index, injection.fault_index)
    }

    pub(crate) fn with_faults(&self, faults: &[FaultSpec]) -> Simulation {
        let mut run = self.paused_run.clone();
        for fault in faults {
            run.add_backdated_fault(self.scheduled_event_count, fault.clone(), self.at);
        }
        run
    }
}

/// A fault injection time that the fault-free run has yet to reach.
#[derive(Clone, Copy)]
enum PendingInjectionPoint {
    /// A time just before or after a leader election or endpoint change, as an index into `InjectionTimes::changes`.
    LeaderOrEndpointChange(usize),
    /// A fault injection time at the start, middle or end of an upgrade phase.
    Phase { phase_start: StartedPhase, offset_index: usize },
}

/// Advances the fault-free run, and yields copies of it that are paused at the fault injection points.
pub(crate) struct PausedRunCopyGenerator<'a> {
    context: &'a SingleFaultSearchContext<'a>,
    classes: FaultInjectionDeduplicator,
    /// For each combination of fault kind and target, whether to inject it now. With `--fail-fast`, the upgrade is
    /// traversed twice: for the most damaging fault kinds, and then for the rest.
    is_fault_in_pass: Vec<bool>,
    fault_free_run: Simulation,
    /// The known future fault injection times, by time and then by scheduling order.
    pending_points: BTreeMap<(Time, u64), Vec<PendingInjectionPoint>>,
    /// The number of events queued at the start of the run. A fault with a fixed time takes this sequence number, which
    /// decides its order among simultaneous events.
    initial_event_count: u64,
    next_point_index: u64,
    /// The number of fault injections considered so far, including those skipped because a similar one is simulated.
    pub(crate) enumerated_injections: u64,
    pub(crate) skipped_injections: u64,
    /// How many fault injections so far were selected to stand for their group of similar injections. Only one in
    /// `sampling_stride` of them is actually simulated.
    pub(crate) representative_count: u64,
    /// Only one in this many selected fault injections is returned, except that those picked to run in full always are.
    sampling_stride: u64,
}

impl<'a> PausedRunCopyGenerator<'a> {
    pub(crate) fn new(
        context: &'a SingleFaultSearchContext<'a>,
        fault_pass: FaultKindSeverityFilter,
    ) -> Result<PausedRunCopyGenerator<'a>, SearchFailure> {
        let mut run = context.inputs.start_fault_free_run()?;
        let mut classes = context.inputs.new_equivalence_classes(context.injection_count(), context.size);
        classes.watched.clone_from(&context.watched);
        let at_start = run.scheduled_event_count();
        let changes = context.injection_points.changes.iter().enumerate();
        let due = changes
            .map(|(place, at)| ((*at, at_start), vec![PendingInjectionPoint::LeaderOrEndpointChange(place)]))
            .collect_plain();
        let faults = context.inputs.targeted_faults;
        Ok(PausedRunCopyGenerator {
            context,
            classes,
            is_fault_in_pass: faults.iter().map(|aimed| fault_pass.includes(aimed.kind)).collect_vec(),
            fault_free_run: run,
            pending_points: due,
            initial_event_count: at_start,
            next_point_index: 0,
            enumerated_injections: 0,
            skipped_injections: 0,
            representative_count: 0,
            sampling_stride: 1,
        })
    }

    /// Makes the generator return only one in `stride` of the faults that it would otherwise inject, for a quick
    /// sample.
    pub(crate) fn keeping_every_nth_fault(self, stride: u64) -> PausedRunCopyGenerator<'a> {
        PausedRunCopyGenerator { sampling_stride: stride, ..self }
    }

    /// Makes the generator return only the faults that race with the removal of a terminating pod.
    pub(super) fn only_races(mut self) -> PausedRunCopyGenerator<'a> {
        self.classes.keep_only_races();
        self
    }

    /// Advances the fault-free run, and returns paused copies of it that together have about `size` faults to inject.
    /// Returns fewer if the search is cancelled, and `None` once the upgrade has ended.
    pub(crate) fn next_batch(
        &mut self,
        size: usize,
    ) -> Result<Option<Vec<PausedRunWithFaultsToInject>>, SearchFailure> {
        let FaultSearchInputs { scenario, stop, .. } = self.context.inputs;
        let (mut batch, mut injection_count) = (Vec::new(), 0);
        while batch.len() < MAX_RUN_FORKS_PER_BATCH && injection_count < size && !stop.load(Ordering::Relaxed) {
            let until = self.pending_points.first_key_value().map_or(Time::NEVER, |((at, _), _)| *at);
            let fork = match catch_enumerated_failure(|| self.fault_free_run.advance(scenario, until))? {
                PauseReason::Ended => return Ok((!batch.is_empty()).then_some(batch)),
                PauseReason::Moment => self
                    .pending_points
                    .pop_first()
                    .and_then(|((at, sequence), due)| self.fork_current_state(at, sequence, &due)),
                PauseReason::Phases(started) => self.on_phases_started(&started),
            };
            injection_count += fork.as_ref().map_or(0, |fork| fork.representatives.len());
            batch.extend(fork);
        }
        Ok(Some(batch))
    }

    /// Handles the start of upgrade `phases`: returns a copy of the run for the faults to inject now, and schedules the
    /// injection times in the middle and at the end of each phase.
    fn on_phases_started(&mut self, phases: &[StartedPhase]) -> Option<PausedRunWithFaultsToInject> {
        let (scheduled, mut starts) = (self.fault_free_run.scheduled_event_count(), Vec::new());
        for &started in phases {
            // A fault cannot be triggered by a phase that has no `unit` (node or node group), such as a surge node's.
            // Use a fixed time instead, slightly after the phase starts, so that the fault cannot fire too early.
            let (sequence, min_offset) = if started.unit.is_some() {
                (scheduled, Span::ZERO)
            } else {
                (self.initial_event_count, CHANGE_OFFSET)
            };
            let offsets = self.context.injection_points.offsets.get(started.index);
            for (part, offset) in offsets.into_iter().flatten().enumerate() {
                let due = match min_offset.max(*offset) {
                    Span::ZERO => &mut starts,
                    later => self.pending_points.entry((started.at + later, sequence)).or_default(),
                };
                due.push(PendingInjectionPoint::Phase { phase_start: started, offset_index: part });
            }
        }
        self.fork_current_state(self.fault_free_run.now(), scheduled, &starts)
    }

    /// Copies the paused run to inject faults into it. `None` if all fault injections at this time are skipped.
    fn fork_current_state(
        &mut self,
        at: Time,
        scheduled_event_count: u64,
        due_points: &[PendingInjectionPoint],
    ) -> Option<PausedRunWithFaultsToInject> {
        let (context, first) = (self.context, self.next_point_index);
        self.next_point_index += due_points.len() as u64;
        let taken = (first..).zip(due_points).filter(|(number, _)| number.is_multiple_of(context.stride));
        let (triggers, points): (Vec<_>, Vec<_>) =
            taken.map(|(_, point)| point.resolve(at, &context.injection_points)).unzip();
        let (mut representatives, mut sample) = (Vec::new(), Vec::new());
        let decisions = self.classes.select_injections(&self.fault_free_run, &points);
        for (trigger, selections) in triggers.into_iter().zip(decisions) {
            let in_pass = selections.into_iter().enumerate().filter(|(index, _)| self.is_fault_in_pass[*index]);
            for (fault_index, selection) in in_pass {
                let injection = FaultInjection { fault_index, trigger };
                self.enumerated_injections += 1;
                match selection {
                    SimulateOrSkipDecision::Representative => {
                        self.representative_count += 1;
                        if self.representative_count.is_multiple_of(self.sampling_stride) {
                            representatives.push(injection);
                        }
                    }
                    SimulateOrSkipDecision::CrossCheck => sample.push(injection),
                    SimulateOrSkipDecision::Skipped => self.skipped_injections += 1,
                }
            }
        }
        let has_injections = !representatives.is_empty() || !sample.is_empty();
        has_injections.then(|| PausedRunWithFaultsToInject {
            paused_run: self.fault_free_run.clone(),
            first_point_index: first,
            at,
            scheduled_event_count,
            representatives,
            cross_check_sample: sample,
        })
    }
}

impl PendingInjectionPoint {
    /// Returns the trigger that fires a fault at `at` (a fixed time, or an offset into an upgrade phase), and what the
    /// upgrade is doing at that time.
    fn resolve<'m>(&'m self, at: Time, instants: &'m InjectionTimes) -> (Trigger, InjectionPoint<'m>) {
        match self {
            Self::LeaderOrEndpointChange(place) => {
                let adjacent_change = instants.beside.get(*place);
                (Trigger::At(at), InjectionPoint { started_phase: None, position_in_phase: 0, adjacent_change })
            }
            Self::Phase { phase_start, offset_index } => {
                let of = |unit| Trigger::Phase { unit, phase: phase_start.phase, offset: at.since(phase_start.at) };
                let (started_phase, position_in_phase) = (Some(phase_start), *offset_index);
                let point = InjectionPoint { started_phase, position_in_phase, adjacent_change: None };
                (phase_start.unit.map_or(Trigger::At(at), of), point)
            }
        }
    }
}

/// Calls `test` with the single faults of one kind in the scenario `book-ch18`.
#[cfg(test)]
pub(super) fn with_example_scenario(kind: &str, coverage: InjectionCoverage, test: fn(&SingleFaultSearchContext<'_>)) {
    let text = crate::scenario::loading::shipped::find("book-ch18").unwrap().text;
    let scenario = &crate::scenario::loading::load::parse("book.toml", text, &[], None).unwrap();
    let kinds = crate::search::options::proof::kinds(&[kind.to_owned()]).unwrap();
    let targeted_faults = &TargetedFault::sparing_clients(&kinds, scenario);
    let (classifier, stop) = (&HarmClassifier::new(scenario, 1), &AtomicBool::new(false));
    let inputs = FaultSearchInputs { scenario, classifier, targeted_faults, coverage, stop };
    test(&SingleFaultSearchContext::from_fault_free_run(inputs).unwrap());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::effort::scaled;
    use crate::sim::drivers::complete;

    #[test]
    fn a_forked_run_equals_a_full_run_with_the_same_fault() {
        with_example_scenario("orchestrator-crash", InjectionCoverage::Every, |context| {
            let scenario = context.inputs.scenario;
            let mut forks = PausedRunCopyGenerator::new(context, FaultKindSeverityFilter::All).unwrap();
            while let Some(batch) = forks.next_batch(usize::MAX).unwrap() {
                let injections = batch.iter().flat_map(PausedRunWithFaultsToInject::representative_injections);
                for (fork, placed) in injections.step_by(scaled(7, 1)) {
                    let mut own = scenario.clone();
                    own.faults.push(context.fault_spec(placed));
                    let whole = complete::run(&own, 1, RunOptions::default()).unwrap().outcome;
                    let branch = fork
                        .with_faults(&[context.fault_spec(placed)])
                        .complete(scenario, RunOptions::default())
                        .unwrap()
                        .outcome;
                    assert_eq!(branch.digest, whole.digest, "{:?}", placed.trigger);
                }
            }
            assert!(forks.enumerated_injections > 150, "{}", forks.enumerated_injections);
        });
    }
}
