//! Attributes lost requests, outages and refused evictions to the workloads that cause them.
//!
//! A request that passes through an ingress controller is charged to the controller if that is where it fails, so that
//! one broken controller is one problem rather than one for each backend. Likewise, failed DNS lookups
//! are charged to the workload that serves cluster DNS.

use std::collections::{BTreeMap, BTreeSet};

use super::RunStatistics;
use super::covered::IntervalUnion;
use super::waits::NeedWaits;
use crate::base::{IdVec, Span, Time, VecMap};
use crate::observe::ObservedEvent;
use crate::world::cluster::World;
use crate::world::ids::{AppId, GroupId, PodId};
use crate::world::messages::fact::{Fact, LossCause};
use crate::world::spec::Spec;
use crate::world::spec::traffic::Connections;
use crate::world::store::Store;
use crate::world::tables::serving::ServingTable;
use crate::world::traffic::Traffic;

/// The failures whose culprit depends on which workloads have Ready pods at the time.
const MISSING_PODS: [LossCause; 2] = [LossCause::NoEndpoint, LossCause::NoTarget];
/// The longest time from a pod becoming Ready until every kube-proxy routes to it. An estimate that covers a busy one.
const ROUTING_DELAY: Span = Span::secs(5);

/// The way in which client requests to a workload fail, such as a Service without endpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RequestFailureSymptom {
    NoEndpoints,
    NoHealthyTargets,
    /// New requests reach a deleted pod that has stopped serving.
    DeletedPodStopped,
    /// A deleted pod closes connections that are in use.
    ConnectionsClosed,
    PodNotListening,
    /// Requests reach a pod that has stopped without being deleted.
    PodFailed,
    /// Requests fail at a node or load balancer, before they reach a pod.
    NodeOrLoadBalancer,
    Overload,
    Dns,
    /// Conntrack entries send DNS queries to a pod that has exited.
    StaleDnsConntrack,
    /// Clients use pod addresses from an earlier DNS lookup.
    StaleDnsCache,
    ServerError,
}

/// The steps of a new pod between its creation and becoming Ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PodStartupStage {
    Creation,
    Scheduling,
    /// Until the container runs, apart from a slow pull.
    VolumesAndImage,
    /// An image pull that is traced because it is slow.
    Pull,
    ProcessStartup,
    Readiness,
}

/// A period in which a workload's Service has no Ready pod.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct UnreadyPeriod {
    /// The trace event with which the last pod stopped being Ready or began terminating.
    pub(crate) start_event: ObservedEvent,
    pub(crate) duration: Span,
    /// The trace events that completed each start-up stage of the pod that ended the period. Empty if none did.
    pub(crate) recovery_stages: Vec<(PodStartupStage, ObservedEvent)>,
}

impl UnreadyPeriod {
    /// Whether the pod that ended the period was running throughout, and had only been marked as not Ready.
    pub(crate) fn was_readiness_failure_only(&self) -> bool {
        let began_unready = matches!(self.start_event.fact, Fact::PodReady { .. });
        began_unready && matches!(self.recovery_stages[..], [(PodStartupStage::Readiness, _)])
    }

    pub(crate) fn slowest_startup_stage(&self) -> Option<(PodStartupStage, Span)> {
        let starts = std::iter::once(self.start_event.at).chain(self.recovery_stages.iter().map(|(_, end)| end.at));
        let waits = self.recovery_stages.iter().zip(starts).map(|((stage, end), start)| (*stage, end.at.since(start)));
        waits.max_by_key(|(_, wait)| *wait)
    }
}

/// A period in which requests could fail in one way.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct RiskWindow {
    /// The trace event that begins the period, or that reports a past one.
    pub(crate) start_event: ObservedEvent,
    /// `None` if the period has not ended, or if `start_event` reports all of it.
    pub(crate) end_event: Option<ObservedEvent>,
    duration: Span,
}

impl RiskWindow {
    /// Keeps the `earlier` window unless this one is more than twice as long, so that a chain of causes stays with the
    /// first of several similar failures.
    fn or_earlier(self, earlier: Option<RiskWindow>) -> RiskWindow {
        earlier.filter(|earlier| self.duration <= earlier.duration * 2).unwrap_or(self)
    }
}

/// The requests that are lost or at risk because of one kind of failure, such as a Service without endpoints.
#[derive(Clone, Debug)]
pub(crate) struct AffectedRequests {
    pub(crate) at_risk: IntervalUnion,
    pub(crate) lost: u64,
    /// The first trace event that shows this kind of request failure.
    pub(crate) first_event: ObservedEvent,
    /// Whether a period without a Ready pod explains every such failure. See [`WorkloadImpact::lacked_pods`].
    pub(crate) lacked_pods: bool,
    /// The event that began each window that is still open.
    open_windows: BTreeMap<ClientPodAndFailureCause, ObservedEvent>,
    main_closed_window: Option<RiskWindow>,
}

impl AffectedRequests {
    /// A window that is at least half as long as the longest, including those that still last at `now`.
    pub(crate) fn main_window(&self, now: Time) -> Option<RiskWindow> {
        let Some(&start_event) = self.open_windows.values().min_by_key(|event| event.at) else {
            return self.main_closed_window;
        };
        let open = RiskWindow { start_event, end_event: None, duration: now.since(start_event.at) };
        Some(open.or_earlier(self.main_closed_window))
    }

    fn begin(&mut self, path: ClientPodAndFailureCause, event: &ObservedEvent) {
        self.at_risk.begin(event.at);
        self.open_windows.insert(path, *event);
    }

    fn end(&mut self, path: ClientPodAndFailureCause, event: &ObservedEvent) {
        if self.at_risk.is_open() {
            self.at_risk.end(event.at);
        }
        if let Some(start_event) = self.open_windows.remove(&path) {
            let window = RiskWindow { start_event, end_event: Some(*event), duration: event.at.since(start_event.at) };
            self.main_closed_window = Some(window.or_earlier(self.main_closed_window));
        }
    }

    /// Adds a window that ends with `event`.
    fn add(&mut self, duration: Span, event: &ObservedEvent) {
        self.at_risk.add(event.at - duration, event.at);
        let window = RiskWindow { start_event: *event, end_event: None, duration };
        self.main_closed_window = Some(window.or_earlier(self.main_closed_window));
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct WorkloadImpact {
    pub(crate) symptoms: BTreeMap<RequestFailureSymptom, AffectedRequests>,
    /// The client groups (sets of simulated clients) whose requests were at risk of being dropped.
    pub(crate) client_groups: BTreeSet<GroupId>,
    /// The first deletion that violated one of the workload's PodDisruptionBudgets.
    pub(crate) pdb_violation: Option<ObservedEvent>,
    /// Whether that pod had waited while the drains of other nodes used up the PodDisruptionBudget.
    pub(crate) was_queued: bool,
    /// Whether every violation of a PodDisruptionBudget was a preemption, and there was one.
    pub(crate) was_preempted: bool,
    /// Whether every violation of a PodDisruptionBudget was an admitted eviction, and there was one.
    pub(crate) was_evicted: bool,
    /// When the upgrade first shut down the node of a pod whose eviction had been refused.
    pub(crate) overridden_at: Option<Time>,
    /// Whether the SIGKILL of a terminating pod has reset connections that carried requests.
    pub(crate) is_cut_by_sigkill: bool,
    /// The number of periods without a Ready pod that have ended.
    pub(crate) outages: u32,
    longest_unready: Option<UnreadyPeriod>,
    /// The ongoing period in which the workload has no Ready pod, with the start-up stages that its pods have
    /// completed.
    current_unready: Option<UnreadyPeriod>,
    /// When the latest such period ended.
    ready_since: Option<Time>,
}

impl WorkloadImpact {
    /// Whether a failure that begins at `now` is part of a period without a Ready pod. Until kube-proxy has a new
    /// endpoint, it falls back on terminating pods, however long they sleep. It then drops connections for a moment, as
    /// it replaces its reject rule.
    fn lacked_pods(&self, symptom: RequestFailureSymptom, connections: Connections, now: Time) -> bool {
        let is_recovering = self.ready_since.is_some_and(|since| now <= since + ROUTING_DELAY);
        // Other clients keep their connections to a terminating pod, wherever new ones go.
        let is_new_cut = symptom == RequestFailureSymptom::ConnectionsClosed && connections == Connections::New;
        if symptom == RequestFailureSymptom::DeletedPodStopped || is_new_cut {
            return is_recovering || self.current_unready.is_some();
        }
        is_recovering && symptom == RequestFailureSymptom::NodeOrLoadBalancer
    }

    /// The longest period without a Ready pod, including one that still lasts at `now`.
    pub(crate) fn longest_unready(&self, now: Time) -> Option<UnreadyPeriod> {
        let open = |down: &UnreadyPeriod| UnreadyPeriod {
            start_event: down.start_event,
            duration: now.since(down.start_event.at),
            recovery_stages: vec![],
        };
        let current = self.current_unready.as_ref().map(open);
        self.longest_unready.clone().into_iter().chain(current).max_by_key(|down| down.duration)
    }

    /// Ends the ongoing period without a Ready pod, because `pod` has become Ready.
    fn end_unready(&mut self, pod: PodId, now: Time) {
        let Some(mut down) = self.current_unready.take() else { return };
        self.ready_since = Some(now);
        self.outages += 1;
        down.duration = now.since(down.start_event.at);
        down.recovery_stages.retain(|(_, step)| completed_startup_stage(step.fact).is_some_and(|(of, _)| of == pod));
        if self.longest_unready.as_ref().is_none_or(|longest| longest.duration < down.duration) {
            self.longest_unready = Some(down);
        }
    }
}

/// Identifies one way in which requests fail: the sending client group, the pod responsible (if any) and the cause.
type ClientPodAndFailureCause = (GroupId, Option<PodId>, LossCause);

/// The evictions that a PodDisruptionBudget allowed while it refused that of one pod.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct BudgetProgress {
    pub(crate) last_eviction: Time,
    /// Whether one of them was for the drain of another node.
    pub(crate) is_on_other_node: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct WorkloadImpactTracker {
    pub(crate) workloads: BTreeMap<AppId, WorkloadImpact>,
    /// The pods whose eviction was refused and that have not been deleted since, each with the first refusal.
    pub(crate) refused_evictions: BTreeMap<PodId, ObservedEvent>,
    /// For each refused pod whose PodDisruptionBudget has since allowed other evictions, those evictions.
    pub(crate) overtaken: BTreeMap<PodId, BudgetProgress>,
    /// The workload and symptom blamed for each kind of request failure, recorded when the failure began. The lost
    /// requests are reported later, when the pod's state may have changed.
    attributed_failures: BTreeMap<ClientPodAndFailureCause, (AppId, RequestFailureSymptom)>,
    /// For each client group and each of [`MISSING_PODS`], the workloads that were blamed in turn. Each comes with the
    /// group's downtime of that kind until then, in seconds.
    blamed_in_turn: BTreeMap<(GroupId, LossCause), Vec<(AppId, f64)>>,
    /// Whether a pod's process is running but not listening yet.
    is_starting: IdVec<PodId, bool>,
    /// The pods that got SIGKILL while they were terminating.
    killed: BTreeSet<PodId>,
    pub(crate) waits: NeedWaits,
    last_preempted: Option<PodId>,
    pdb_violations: u64,
}

/// The scenario, the API objects, the traffic and the run's statistics, which already include the trace event being
/// observed.
#[derive(Clone, Copy)]
pub(crate) struct RunState<'a> {
    pub(crate) spec: &'a Spec,
    pub(crate) store: &'a Store,
    pub(crate) statistics: &'a RunStatistics,
    pub(crate) traffic: &'a Traffic,
    serving: &'a ServingTable,
}

impl<'a> RunState<'a> {
    pub(crate) fn new(world: &'a World, statistics: &'a RunStatistics) -> RunState<'a> {
        let serving = world.serving();
        RunState { spec: world.spec(), store: world.store(), statistics, traffic: world.traffic(), serving }
    }

    fn has_ready_pod(&self, service: AppId) -> bool {
        self.spec.backends(service).any(|app| self.statistics.apps[app].healthy > 0)
    }

    /// If the Service has no Ready pod, the workload whose pod left last.
    fn last_to_leave(&self, service: AppId) -> Option<AppId> {
        let left = |app: &AppId| (self.statistics.apps[*app].last_unhealthy.map(|fell| fell.event), *app == service);
        self.spec.backends(service).max_by_key(left).filter(|_| !self.has_ready_pod(service))
    }
}

impl WorkloadImpactTracker {
    pub(crate) fn observe(&mut self, trace_event: &ObservedEvent, state: RunState<'_>) {
        match trace_event.fact {
            Fact::ExposureBegan { group, pod, loss } => {
                let path = (group, pod, loss);
                self.attributed_failures.remove(&path);
                self.affected_requests_mut(path, trace_event, state).begin(path, trace_event);
            }
            Fact::ExposureEnded { group, pod, loss } if self.attributed_failures.contains_key(&(group, pod, loss)) => {
                let path = (group, pod, loss);
                self.affected_requests_mut(path, trace_event, state).end(path, trace_event);
            }
            Fact::Exposed { group, pod, loss, lasting } => {
                self.affected_requests_mut((group, pod, loss), trace_event, state).add(lasting, trace_event);
            }
            Fact::RequestsLost { group, pod, loss, count, .. } => {
                self.affected_requests_mut((group, pod, loss), trace_event, state).lost += count;
            }
            Fact::EvictionRefused { pod, .. } => {
                self.refused_evictions.entry(pod).or_insert(*trace_event);
            }
            Fact::MachineStopping { node } if !state.statistics.pod_removals.is_injection(trace_event.event) => {
                for pod in state.store.pods_on(node).iter().filter(|pod| self.refused_evictions.contains_key(pod)) {
                    let harm = self.workloads.entry(state.store.pods().app(*pod)).or_default();
                    harm.overridden_at.get_or_insert(trace_event.at);
                }
            }
            Fact::PodPreempted { pod, .. } => self.last_preempted = Some(pod),
            Fact::Evicted { pod } => self.record_eviction(pod, trace_event.at, state.store),
            Fact::PodDeleting { pod } | Fact::PodGone { pod } => {
                self.refused_evictions.remove(&pod);
                self.record_disruption(pod, trace_event, state);
                self.overtaken.remove(&pod);
            }
            Fact::PodReady { pod, ready: false } => self.record_disruption(pod, trace_event, state),
            Fact::PodKilled { pod } if !state.store.pods().now(pod).is_live() => {
                self.killed.insert(pod);
            }
            Fact::AppServes { .. } | Fact::AppWaits { .. } => self.waits.observe(trace_event),
            Fact::PodExited { pod } => *self.is_starting.entry(pod, false) = false,
            fact => {
                if let Some((pod, stage)) = completed_startup_stage(fact) {
                    self.record_pod_startup_stage(pod, stage, trace_event, state);
                }
            }
        }
    }

    fn record_eviction(&mut self, evicted: PodId, at: Time, store: &Store) {
        let pods = store.pods();
        let app = pods.app(evicted);
        let shares_budget = |other: AppId| {
            other == app || store.budgets_of(other).iter().any(|budget| store.budgets_of(app).contains(budget))
        };
        for &pod in self.refused_evictions.keys().filter(|pod| **pod != evicted && shares_budget(pods.app(**pod))) {
            let progress = self.overtaken.entry(pod).or_default();
            progress.last_eviction = at;
            progress.is_on_other_node |= pods.now(pod).node != pods.now(evicted).node;
        }
    }

    fn affected_requests_mut(
        &mut self,
        failure_path: ClientPodAndFailureCause,
        trace_event: &ObservedEvent,
        state: RunState<'_>,
    ) -> &mut AffectedRequests {
        let known = self.attributed_failures.get(&failure_path).copied();
        let (app, symptom) = known.unwrap_or_else(|| self.blame_workload_for_failure(failure_path, state));
        self.attributed_failures.insert(failure_path, (app, symptom));
        let (group, pod, loss) = failure_path;
        if known.is_none() && MISSING_PODS.contains(&loss) {
            self.begin_turn(group, loss, app, state.traffic);
        }
        let harm = self.workloads.entry(app).or_default();
        harm.client_groups.insert(group);
        harm.is_cut_by_sigkill |= loss == LossCause::Reset && pod.is_some_and(|pod| self.killed.contains(&pod));
        let lacked_pods = harm.lacked_pods(symptom, state.spec.groups[group].connections, trace_event.at);
        let affected = harm.symptoms.entry(symptom).or_insert_with(|| AffectedRequests {
            at_risk: IntervalUnion::default(),
            lost: 0,
            first_event: *trace_event,
            lacked_pods,
            open_windows: BTreeMap::new(),
            main_closed_window: None,
        });
        if matches!(trace_event.fact, Fact::ExposureBegan { .. } | Fact::Exposed { .. }) {
            affected.lacked_pods &= lacked_pods;
        }
        affected
    }

    fn begin_turn(&mut self, group: GroupId, loss: LossCause, app: AppId, traffic: &Traffic) {
        let turns = self.blamed_in_turn.entry((group, loss)).or_default();
        if turns.last().is_none_or(|(last, _)| *last != app) {
            turns.push((app, traffic.downtime(group).seconds_of(loss)));
        }
    }

    /// The group's downtime in seconds, by the workload that causes it.
    pub(crate) fn downtime_by_cause(&self, group: GroupId, state: RunState<'_>) -> VecMap<AppId, f64> {
        let downtime = state.traffic.downtime(group);
        let turns = |loss| self.blamed_in_turn.get(&(group, loss)).map_or(&[][..], Vec::as_slice);
        let mut parts = VecMap::new();
        for part in downtime.parts().iter().filter(|part| turns(part.loss).is_empty()) {
            *parts.entry(culprit(group, part.owner, part.loss, state)).or_default() += part.seconds;
        }
        for loss in MISSING_PODS {
            let mut until = downtime.seconds_of(loss);
            for (index, &(app, since)) in turns(loss).iter().enumerate().rev() {
                *parts.entry(app).or_default() += if index == 0 { until } else { until - since };
                until = since;
            }
        }
        parts
    }

    fn blame_workload_for_failure(
        &self,
        failure_path: ClientPodAndFailureCause,
        state: RunState<'_>,
    ) -> (AppId, RequestFailureSymptom) {
        use LossCause::{BlackHole, Refused, Reset, StreamDropped};
        let (group, pod, loss) = failure_path;
        let is_live = |pod| state.store.pods().now(pod).is_live();
        let clients = &state.spec.groups[group];
        let entry = clients.via.unwrap_or(clients.app);
        let owner = pod.map(|pod| state.store.pods().app(pod));
        let failing = owner.filter(|_| loss == LossCause::ServerError);
        if let Some(lacked) = failing.and_then(|app| state.serving.lacked_by(&state.spec.needs, clients, app)) {
            return (lacked, RequestFailureSymptom::NoEndpoints);
        }
        let is_cached = clients.dns_cache_settings().is_some() && state.has_ready_pod(entry);
        let lacks_container = |pod| {
            let app = state.store.pods().app(pod);
            let has_other_errors =
                state.spec.apps[app].flaw.errors.ppm() > 0 || state.spec.operators.replicated_app_of(app).is_some();
            state.spec.apps[state.store.pods().template(pod)].can_degrade() && !has_other_errors
        };
        let symptom = match (loss, pod) {
            (LossCause::NoEndpoint, _) if is_cached => RequestFailureSymptom::StaleDnsCache,
            (Refused | BlackHole, Some(pod)) if is_cached && !is_live(pod) => RequestFailureSymptom::StaleDnsCache,
            (LossCause::NoEndpoint, _) => {
                // If the ingress controller or the backend workload has no Ready pod, blame that workload. Otherwise
                // blame a Service that selects a role which no pod has, or stale endpoints on the node or load
                // balancer.
                let without_pods = state.last_to_leave(entry).or_else(|| state.last_to_leave(clients.app));
                let by_role = [clients.app, entry].into_iter().find(|app| state.store.service_selects_by_role(*app));
                let without_pods = without_pods.or(by_role);
                return without_pods.map_or((entry, RequestFailureSymptom::NodeOrLoadBalancer), |app| {
                    (app, RequestFailureSymptom::NoEndpoints)
                });
            }
            (LossCause::Dns, Some(_)) => RequestFailureSymptom::StaleDnsConntrack,
            (LossCause::Dns, None) => {
                let is_down = state.spec.network.dns_apps.first().is_some_and(|dns| !state.has_ready_pod(*dns));
                if is_down { RequestFailureSymptom::NoEndpoints } else { RequestFailureSymptom::Dns }
            }
            (LossCause::Overload, _) => RequestFailureSymptom::Overload,
            (LossCause::ServerError, Some(pod)) if lacks_container(pod) && is_live(pod) => {
                RequestFailureSymptom::PodNotListening
            }
            (LossCause::ServerError, Some(pod)) if lacks_container(pod) => RequestFailureSymptom::DeletedPodStopped,
            (LossCause::ServerError, _) => RequestFailureSymptom::ServerError,
            (LossCause::NoTarget, _) => {
                return (state.last_to_leave(entry).unwrap_or(entry), RequestFailureSymptom::NoHealthyTargets);
            }
            (Refused | Reset | BlackHole | StreamDropped, None) => RequestFailureSymptom::NodeOrLoadBalancer,
            (Refused, Some(pod)) if self.is_starting.get(pod) == Some(&true) => RequestFailureSymptom::PodNotListening,
            (Refused | Reset | BlackHole | StreamDropped, Some(pod)) if is_live(pod) => {
                RequestFailureSymptom::PodFailed
            }
            (Refused | BlackHole, Some(_)) => RequestFailureSymptom::DeletedPodStopped,
            (Reset | StreamDropped, Some(_)) => RequestFailureSymptom::ConnectionsClosed,
        };
        (culprit(group, owner, loss, state), symptom)
    }

    /// Records a PDB violation or the loss of the Service's last Ready pod, if the event caused one.
    fn record_disruption(&mut self, pod: PodId, trace_event: &ObservedEvent, state: RunState<'_>) {
        let app = state.store.pods().app(pod);
        let figures = state.statistics;
        if figures.budget.0 > self.pdb_violations {
            self.pdb_violations = figures.budget.0;
            let harm = self.workloads.entry(app).or_default();
            let has_other_cause = harm.pdb_violation.is_some() && !harm.was_preempted;
            harm.was_preempted = self.last_preempted == Some(pod) && !has_other_cause;
            let is_eviction = figures.pod_removals.is_eviction(trace_event.event);
            harm.was_evicted = is_eviction && (harm.was_evicted || harm.pdb_violation.is_none());
            if harm.pdb_violation.is_none() {
                harm.pdb_violation = Some(*trace_event);
                harm.was_queued = self.overtaken.get(&pod).is_some_and(|progress| progress.is_on_other_node);
            }
        }
        if figures.apps[app].last_unhealthy.is_none_or(|fell| fell.event != trace_event.event) {
            return;
        }
        for service in state.store.services_of(pod).filter(|service| !state.has_ready_pod(*service)) {
            let down = &mut self.workloads.entry(service).or_default().current_unready;
            let start_event = *trace_event;
            down.get_or_insert(UnreadyPeriod { start_event, duration: Span::ZERO, recovery_stages: Vec::new() });
        }
    }

    fn record_pod_startup_stage(
        &mut self,
        pod: PodId,
        stage: PodStartupStage,
        trace_event: &ObservedEvent,
        state: RunState<'_>,
    ) {
        if matches!(stage, PodStartupStage::VolumesAndImage | PodStartupStage::ProcessStartup) {
            *self.is_starting.entry(pod, false) = stage == PodStartupStage::VolumesAndImage;
        }
        for service in state.store.services_of(pod) {
            let Some(harm) = self.workloads.get_mut(&service) else { continue };
            harm.current_unready.iter_mut().for_each(|down| down.recovery_stages.push((stage, *trace_event)));
            if state.has_ready_pod(service) {
                harm.end_unready(pod, trace_event.at);
            }
        }
    }
}

/// The workload that causes a failure. `owner` is that of the pod at which the request fails, if it reaches one.
fn culprit(group: GroupId, owner: Option<AppId>, loss: LossCause, state: RunState<'_>) -> AppId {
    use LossCause::{BlackHole, Dns, NoEndpoint, NoTarget, Overload, Refused, Reset, ServerError, StreamDropped};
    let clients = &state.spec.groups[group];
    owner.unwrap_or_else(|| match loss {
        Dns => state.spec.network.dns_apps.first().copied().unwrap_or(clients.app),
        Overload | ServerError => clients.app,
        Refused | Reset | BlackHole | StreamDropped | NoEndpoint | NoTarget => clients.via.unwrap_or(clients.app),
    })
}

pub(crate) fn completed_startup_stage(fact: Fact) -> Option<(PodId, PodStartupStage)> {
    match fact {
        Fact::PodCreated { pod } => Some((pod, PodStartupStage::Creation)),
        Fact::PodBound { pod, .. } => Some((pod, PodStartupStage::Scheduling)),
        Fact::PodStarted { pod } | Fact::PodRestarted { pod } => Some((pod, PodStartupStage::VolumesAndImage)),
        Fact::SlowPull { pod, is_done: false } => Some((pod, PodStartupStage::VolumesAndImage)),
        Fact::SlowPull { pod, is_done: true } => Some((pod, PodStartupStage::Pull)),
        Fact::PodListens { pod } => Some((pod, PodStartupStage::ProcessStartup)),
        Fact::PodReady { pod, ready: true } => Some((pod, PodStartupStage::Readiness)),
        _ => None,
    }
}
