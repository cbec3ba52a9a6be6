//! Statistics collected over a run, about etcd, the Kubernetes API, pods, harm to workloads and upgrade steps.

pub(crate) mod applications;
pub(crate) mod covered;
pub(crate) mod failovers;
pub(crate) mod harm;
pub(crate) mod identities;
pub(crate) mod pdb_demand;
pub(crate) mod pending;
mod probed;
mod removals;
mod replacements;
pub(crate) mod tasks;
pub(crate) mod waits;

use std::sync::Arc;

use super::occurrence::Occurrence;
use super::{ConditionTimer, ObservedEvent};
use crate::base::vec_growth::push_grow_fast;
use crate::base::{Collect, IdVec, Time};
use crate::world::ids::{ActorId, AppId, PodId};
use crate::world::messages::fact::{Fact, KillCause, LossCause, StepPhase, UpgradeUnit};
use crate::world::store::Store;
use crate::world::store::change::ApiError;
use crate::world::store::objects::{NodeReady, Phase, PodObject};
use applications::ReplicatedAppHistories;
use covered::IntervalUnion;
use failovers::ControlPlaneFailovers;
use identities::StatefulIdentities;
use pdb_demand::{PdbDemand, pdb_indices_by_workload};
use pending::PendingPods;
use probed::ProbeResults;
use removals::FaultInducedPodRemovals;
use replacements::Replacements;
use tasks::KilledTasks;

/// The time that a node, a node pool, the control plane or the cluster spent in one upgrade phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StepSpan {
    /// The upgrade tool, rollout or autoscaler that ran the step.
    pub actor: ActorId,
    /// The node, node pool, control plane or cluster that the step applies to.
    pub unit: UpgradeUnit,
    pub phase: StepPhase,
    /// When the upgrade phase began.
    pub start: Time,
    /// When the upgrade phase ended, or `None` if it is still in progress.
    pub end: Option<Time>,
}

/// etcd quorum and leadership statistics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Quorum {
    /// Time during which etcd had no majority of voting members.
    pub broken: ConditionTimer,
    /// Time without an etcd leader.
    pub leaderless: ConditionTimer,
    /// Number of times that a leader was elected in a new Raft term.
    pub leader_changes: u64,
    /// The Raft term of the most recent leader.
    pub term: u64,
    /// Current failure tolerance: voting members up, minus the quorum size. Negative without quorum.
    pub margin: i64,
    /// etcd's lowest failure tolerance (voting members up, minus the quorum size) during the run.
    pub margin_min: i64,
    /// The lowest number of etcd voting members that were up at once.
    pub up_min: u32,
    /// The first time that etcd lost quorum.
    pub first_break: Option<Occurrence>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AppPods {
    /// Number of pods that are currently Ready and not terminating.
    pub healthy: u32,
    /// The lowest number of healthy pods during the run.
    pub healthy_min: u32,
    /// Whether the deletion of a pod has ever left several healthy pods on one other node, without which the workload
    /// would have no pod or no quorum.
    pub(crate) has_depended_on_one_node: bool,
    /// The most recent time that a pod stopped being healthy.
    pub last_unhealthy: Option<Occurrence>,
    /// The current `spec.replicas` and when it was set, if the run has scaled the workload.
    pub(crate) scaled: Option<(u32, Occurrence)>,
    max_healthy_since_progress: u32,
    /// Pods created since the run began.
    pub created: u64,
    /// The most times that any one replica was replaced.
    pub moves_max: u64,
    /// The pods of a Job that have succeeded.
    pub(crate) completed: u32,
    replacements: Replacements,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RunStatistics {
    pub quorum: Quorum,
    /// Time during which no new API request through the load balancer could succeed.
    pub api_gone: ConditionTimer,
    /// The start of each API outage, and its end if it is over.
    pub api_gaps: Vec<(Occurrence, Option<Time>)>,
    /// The first time that the API was degraded.
    pub first_degraded: Option<Occurrence>,
    /// Time during which only some of the API servers in rotation responded, or etcd was out of space.
    pub api_degraded: ConditionTimer,
    /// Number of failed API requests from cluster components and upgrade tools. Regular rejections by a working API
    /// server, such as conflicts and refused evictions, do not count.
    pub api_errors: u64,
    pub apps: IdVec<AppId, AppPods>,
    /// Upgrade steps, ordered by start time.
    pub steps: Vec<StepSpan>,
    /// The number of connections that violated the version skew policy, and the first violation.
    pub skew: (u64, Option<Occurrence>),
    /// Tracks StatefulSet identities that ran in two pods at once.
    pub identities: StatefulIdentities,
    /// Rollouts that exceeded their progress deadline.
    pub stalled: Vec<(AppId, Occurrence)>,
    /// The number of pod deletions that violated a PodDisruptionBudget, and the first violation.
    pub budget: (u64, Option<Occurrence>),
    /// Time during which any client group was at risk of dropping requests.
    pub exposed: IntervalUnion,
    /// The first time that any client group was at risk of dropping requests.
    pub first_exposed: Option<Occurrence>,
    /// Number of lost requests reported so far.
    pub lost: u64,
    /// The first lost request for each cause, in the order of `LossCause::ALL`.
    pub first_lost: [Option<Occurrence>; LossCause::ALL.len()],
    /// The time and trace event of each etcd restore.
    pub restores: Vec<(Time, Fact)>,
    pub probed: ProbeResults,
    /// When the upgrade last made progress, such as a step change, an additional healthy pod or a successful eviction.
    pub last_progress: Time,
    /// The last time that a pod became Ready.
    pub last_ready: Time,
    /// When the last period at risk of dropping requests ended.
    pub(crate) last_exposed: Time,
    pub(crate) etcd_members_up: u32,
    /// Whether an API server in rotation does not respond.
    has_silent_server: bool,
    is_read_only: bool,
    pub(crate) pending: PendingPods,
    pub(crate) replicated_apps: ReplicatedAppHistories,
    pub(crate) killed_tasks: KilledTasks,
    pub(crate) refused_launches: u64,
    /// Whether an etcd member has stopped, other than at the injection of a fault.
    pub(crate) has_stopped_member: bool,
    pub(crate) failovers: ControlPlaneFailovers,
    /// Injected faults and the pod failures that followed them.
    pub(crate) pod_removals: FaultInducedPodRemovals,
    /// For each pod, how many times its replica had been replaced before this pod was created.
    replacement_counts: IdVec<PodId, u16>,
    /// Workloads whose number of healthy pods has changed since the upgrade last made progress.
    apps_with_health_change: Vec<AppId>,
    /// The upgrade steps in progress: the node or node group of each, and its index in `steps`.
    steps_in_progress: Vec<(UpgradeUnit, usize)>,
    /// For each workload, the indices of the PodDisruptionBudget requirements that apply to it. Built lazily.
    pdb_requirements_by_app: Option<Arc<IdVec<AppId, Vec<usize>>>>,
}

impl Quorum {
    /// Records that etcd has a leader. A leader that regains quorum in the same term does not count as a change.
    fn record_leader(&mut self, term: u64, at: Time) {
        self.leaderless.set(false, at);
        self.leader_changes += u64::from(term > self.term);
        self.term = self.term.max(term);
    }
}

impl RunStatistics {
    /// Returns the upgrade phases in progress, ordered by start time.
    pub(crate) fn upgrade_steps_in_progress(&self) -> impl Iterator<Item = &StepSpan> {
        self.steps_in_progress.iter().map(|(_, index)| &self.steps[*index])
    }

    /// Creates the statistics of a healthy cluster with `voters` etcd members, a leader in `term` and all `replicas`
    /// ready.
    pub(crate) fn new(voters: u32, term: u64, replicas: impl Iterator<Item = u32>) -> RunStatistics {
        let margin = i64::from(voters) - i64::from(voters / 2 + 1);
        let app = |healthy| AppPods {
            healthy,
            healthy_min: healthy,
            max_healthy_since_progress: healthy,
            ..AppPods::default()
        };
        RunStatistics {
            quorum: Quorum {
                broken: ConditionTimer::default(),
                leaderless: ConditionTimer::default(),
                leader_changes: 0,
                term,
                margin,
                margin_min: margin,
                up_min: voters,
                first_break: None,
            },
            api_gone: ConditionTimer::default(),
            api_gaps: Vec::new(),
            first_degraded: None,
            api_degraded: ConditionTimer::default(),
            api_errors: 0,
            apps: replicas.map(app).collect(),
            steps: Vec::new(),
            skew: (0, None),
            identities: StatefulIdentities::default(),
            stalled: Vec::new(),
            budget: (0, None),
            exposed: IntervalUnion::default(),
            first_exposed: None,
            lost: 0,
            first_lost: [None; LossCause::ALL.len()],
            restores: Vec::new(),
            probed: ProbeResults::default(),
            last_progress: Time::ZERO,
            last_ready: Time::ZERO,
            last_exposed: Time::ZERO,
            has_silent_server: false,
            is_read_only: false,
            etcd_members_up: voters,
            pending: PendingPods::default(),
            replicated_apps: ReplicatedAppHistories::default(),
            killed_tasks: KilledTasks::default(),
            refused_launches: 0,
            has_stopped_member: false,
            failovers: ControlPlaneFailovers::default(),
            pod_removals: FaultInducedPodRemovals::default(),
            replacement_counts: IdVec::new(),
            apps_with_health_change: Vec::new(),
            steps_in_progress: Vec::new(),
            pdb_requirements_by_app: None,
        }
    }

    fn on_step_began(&mut self, actor: ActorId, unit: UpgradeUnit, phase: StepPhase, now: Time) {
        self.record_upgrade_progress(now);
        self.steps_in_progress.push((unit, self.steps.len()));
        push_grow_fast(&mut self.steps, StepSpan { actor, unit, phase, start: now, end: None });
    }

    fn on_step_ended(&mut self, actor: ActorId, unit: UpgradeUnit, phase: StepPhase, now: Time) {
        self.record_upgrade_progress(now);
        let same = |step: &StepSpan| step.actor == actor && step.phase == phase;
        let is_this_step = |(of, index): &(UpgradeUnit, usize)| *of == unit && same(&self.steps[*index]);
        if let Some(last) = self.steps_in_progress.iter().rposition(is_this_step) {
            let (_, index) = self.steps_in_progress.remove(last);
            self.steps[index].end = Some(now);
        }
    }

    /// Updates the statistics with a trace event. `demands` are the PodDisruptionBudgets' requirements.
    #[inline]
    pub(crate) fn observe(&mut self, observed: &ObservedEvent, store: &Store, demands: &[PdbDemand]) {
        let first = Occurrence { at: observed.at, event: observed.event };
        self.identities.observe(observed, store);
        match observed.fact {
            Fact::QuorumIs { up, voters } => self.record_etcd_quorum(up, voters, first),
            Fact::MemberLeads { term, .. } => self.quorum.record_leader(term, observed.at),
            Fact::Restored { .. } => self.on_restore(observed, store),
            Fact::AppScaled { app, replicas } => self.apps[app].scaled = Some((replicas, first)),
            Fact::MemberYields { .. } => self.quorum.leaderless.set(true, observed.at),
            Fact::ApiServes { answering, in_rotation } => self.on_api_health(answering, in_rotation, first),
            Fact::Probed { probe, target, sent, result, took } => {
                self.probed.observe((probe, target), sent, result.is_ok(), took);
            }
            Fact::ApiFailed { error } => self.api_errors += u64::from(error != ApiError::Conflict),
            Fact::PodCreated { pod } => self.on_pod_created(pod, store, observed.at),
            Fact::PodBound { pod, .. } => self.pending.end(pod, observed.at),
            Fact::PodReady { pod, ready } => {
                self.on_pod_readiness(store.pods().now(pod), ready, first);
                if !ready {
                    self.check_overridden(pod, store, demands, first);
                }
            }
            Fact::LaunchRefused { .. } => self.refused_launches += 1,
            Fact::MachineStopping { node } => self.pod_removals.record_shutdown(store.pods_on(node)),
            Fact::EvictionRefused { pod, .. } => _ = self.pod_removals.protected_pods.insert(pod),
            Fact::PodDeleting { pod } => self.on_pod_terminating(pod, store, demands, first),
            Fact::PodGone { pod } => self.on_pod_removed(pod, store, demands, first),
            Fact::PodCompleted { pod } => self.on_pod_completed(pod, store, first),
            Fact::TaskKilled { pod, cause } => self.on_task_killed(pod, cause, observed, store),
            Fact::StepBegan { actor, unit, phase } => self.on_step_began(actor, unit, phase, observed.at),
            Fact::StepEnded { actor, unit, phase } => self.on_step_ended(actor, unit, phase, observed.at),
            Fact::RolloutStalled { app } => self.stalled.push((app, first)),
            Fact::SkewBroken { .. } => self.skew = (self.skew.0 + 1, self.skew.1.or(Some(first))),
            Fact::ExposureBegan { .. } => {
                self.exposed.begin(observed.at);
                self.first_exposed = self.first_exposed.or(Some(first));
            }
            Fact::ExposureEnded { .. } => {
                self.exposed.end(observed.at);
                self.last_exposed = observed.at;
            }
            Fact::Exposed { lasting, .. } => {
                self.exposed.add(observed.at - lasting, observed.at);
                self.last_exposed = observed.at;
                self.first_exposed = self.first_exposed.or(Some(first));
            }
            Fact::RequestsLost { loss, count, .. } => {
                self.lost += count;
                let known = &mut self.first_lost[loss as usize];
                *known = known.or(Some(first));
            }
            Fact::Evicted { .. } => {
                self.pod_removals.record_eviction(first);
                self.record_upgrade_progress(observed.at);
            }
            Fact::PlanEnded { .. } => self.record_upgrade_progress(observed.at),
            Fact::AppQuorumIs { .. } | Fact::AppLeaderIs { .. } => self.replicated_apps.record(observed),
            Fact::OperatorDeletes { .. } => {
                self.pod_removals.last_operator_deletion_event = Some(observed.event);
                self.record_upgrade_progress(observed.at);
            }
            Fact::FaultInjected { fault } => self.pod_removals.injections.push((fault, first)),
            Fact::MemberStopped { .. } | Fact::MemberStarted { .. } => self.on_member_process(observed, store),
            fact => self.failovers.observe(fact, observed.at),
        }
    }

    fn on_member_process(&mut self, observed: &ObservedEvent, store: &Store) {
        let is_targeted = self.pod_removals.injections.last().is_some_and(|(_, injection)| injection.at == observed.at);
        let is_stop = matches!(observed.fact, Fact::MemberStopped { .. });
        self.has_stopped_member |= is_stop && observed.at > Time::ZERO && !is_targeted;
        if store.layout().etcd_pool.is_none() {
            self.failovers.observe(observed.fact, observed.at);
        }
    }

    fn on_pod_completed(&mut self, pod: PodId, store: &Store, occurrence: Occurrence) {
        self.apps[store.pods().app(pod)].completed += 1;
        if let Some(old) = store.pods().before(pod).filter(|old| old.ready) {
            self.adjust_healthy_count(old.app, false, occurrence);
        }
    }

    /// After a fault, a task counts only if a step of the upgrade has killed it on a node that was healthy since the
    /// eviction. No tool can wait for the pods of an unreachable node.
    fn on_task_killed(&mut self, pod: PodId, cause: KillCause, observed: &ObservedEvent, store: &Store) {
        if let Some(((_, injection), node)) = self.pod_removals.injections.last().zip(store.pods().now(pod).node) {
            let mut steps = self.steps.iter().filter(|step| step.unit == UpgradeUnit::Node(node));
            let is_drain = cause != KillCause::NodeStopped;
            let is_upgraded =
                steps.any(|step| step.phase == StepPhase::Transition || is_drain && step.phase == StepPhase::Draining);
            let is_targeted = injection.event == observed.event || self.killed_tasks.faulted.contains(&pod);
            let object = store.nodes().now(node);
            let evicted = store.pods().now(pod).deleting.unwrap_or(Time::NEVER);
            let has_returned = object.ready == NodeReady::True && object.ready_since > evicted;
            if is_targeted || !is_upgraded || object.ready == NodeReady::Unknown || has_returned {
                return;
            }
        }
        self.killed_tasks.record(pod, cause, observed, store);
    }

    fn on_restore(&mut self, observed: &ObservedEvent, store: &Store) {
        self.restores.push((observed.at, observed.fact));
        self.pending.retain(|pod| store.pods_of(store.pods().app(pod)).contains(&pod));
        for app in self.apps.ids() {
            if let Some((replicas, _)) = &mut self.apps[app].scaled {
                *replicas = store.deployments().now(app).replicas;
            }
        }
    }

    fn on_pod_readiness(&mut self, pod: PodObject, ready: bool, occurrence: Occurrence) {
        if pod.deleting.is_none() {
            self.adjust_healthy_count(pod.app, ready, occurrence);
            if !ready {
                self.pod_removals.record_pod_failure(pod.app, occurrence.at);
            }
        }
        self.last_ready = if ready { occurrence.at } else { self.last_ready };
        let app = &mut self.apps[pod.app];
        if ready && app.healthy > app.max_healthy_since_progress {
            app.max_healthy_since_progress = app.healthy;
            self.last_progress = occurrence.at;
        }
    }

    /// Records upgrade progress and resets each workload's high-water mark of healthy pods.
    fn record_upgrade_progress(&mut self, now: Time) {
        self.last_progress = now;
        for app in self.apps_with_health_change.drain(..) {
            self.apps[app].max_healthy_since_progress = self.apps[app].healthy;
        }
    }

    fn on_api_health(&mut self, answering: u32, in_rotation: u32, occurrence: Occurrence) {
        self.api_gone.set(answering == 0, occurrence.at);
        self.record_api_outage(answering == 0, occurrence);
        self.has_silent_server = answering < in_rotation;
        self.update_degraded(occurrence);
    }

    /// Records whether etcd rejects writes for lack of space. The API servers still respond.
    pub(crate) fn set_read_only(&mut self, is_read_only: bool, occurrence: Occurrence) {
        self.is_read_only = is_read_only;
        self.update_degraded(occurrence);
    }

    fn update_degraded(&mut self, occurrence: Occurrence) {
        let degraded = !self.api_gone.is_true() && (self.has_silent_server || self.is_read_only);
        self.api_degraded.set(degraded, occurrence.at);
        self.first_degraded = self.first_degraded.or(degraded.then_some(occurrence));
    }

    fn record_api_outage(&mut self, is_down: bool, occurrence: Occurrence) {
        match self.api_gaps.last_mut() {
            Some((_, end @ None)) if !is_down => *end = Some(occurrence.at),
            Some((_, None)) => {}
            Some((_, Some(_))) | None if is_down => self.api_gaps.push((occurrence, None)),
            Some((_, Some(_))) | None => {}
        }
    }

    fn record_etcd_quorum(&mut self, members_up: u32, voters: u32, occurrence: Occurrence) {
        let margin = i64::from(members_up) - i64::from(voters / 2 + 1);
        self.quorum.margin = margin;
        self.etcd_members_up = members_up;
        self.quorum.margin_min = self.quorum.margin_min.min(margin);
        self.quorum.up_min = self.quorum.up_min.min(members_up);
        self.quorum.broken.set(margin < 0, occurrence.at);
        self.quorum.first_break = self.quorum.first_break.or((margin < 0).then_some(occurrence));
    }

    fn adjust_healthy_count(&mut self, app: AppId, increment: bool, occurrence: Occurrence) {
        if let Err(index) = self.apps_with_health_change.binary_search(&app) {
            self.apps_with_health_change.insert(index, app);
        }
        let app = &mut self.apps[app];
        app.healthy = if increment { app.healthy + 1 } else { app.healthy.saturating_sub(1) };
        app.last_unhealthy = if increment { app.last_unhealthy } else { Some(occurrence) };
        app.healthy_min = app.healthy_min.min(app.healthy);
    }

    fn on_pod_created(&mut self, pod: PodId, store: &Store, now: Time) {
        if store.pods().now(pod).node.is_none() {
            self.pending.begin(pod, now);
        }
        let app = &mut self.apps[store.pods().app(pod)];
        app.created += 1;
        if let Some(old) = app.replacements.arrive(pod, store) {
            self.count_move(old, pod, store);
        }
    }

    fn on_pod_leaving(&mut self, pod: PodId, store: &Store, now: Time) {
        self.pending.end(pod, now);
        let app = &mut self.apps[store.pods().app(pod)];
        if let Some(new) = app.replacements.depart(pod, app.scaled.is_some(), store) {
            self.count_move(pod, new, store);
        }
    }

    fn count_move(&mut self, old: PodId, new: PodId, store: &Store) {
        let moves = self.replacement_counts.get(old).map_or(1, |moves| moves.saturating_add(1));
        *self.replacement_counts.entry(new, 0) = moves;
        let app = &mut self.apps[store.pods().app(new)];
        app.moves_max = app.moves_max.max(u64::from(moves));
    }

    fn on_pod_terminating(&mut self, pod: PodId, store: &Store, demands: &[PdbDemand], occurrence: Occurrence) {
        let object = store.pods().now(pod);
        self.on_pod_leaving(pod, store, occurrence.at);
        if object.ready {
            self.adjust_healthy_count(object.app, false, occurrence);
            let app = &mut self.apps[object.app];
            app.has_depended_on_one_node |=
                leaves_peers_on_one_node(object, app.healthy, store) || leaves_quorum_to_one_node(object, store);
            self.check_pdbs_after_delete(pod, object, store, demands, occurrence);
        }
    }

    /// Counts a pod that has become unready as deleted, if the upgrade stopped its node after a refused eviction.
    fn check_overridden(&mut self, pod: PodId, store: &Store, demands: &[PdbDemand], occurrence: Occurrence) {
        let object = store.pods().now(pod);
        if object.deleting.is_none() && self.pod_removals.overridden_pods.remove(&pod) {
            self.check_pdbs_after_delete(pod, object, store, demands, occurrence);
        }
    }

    /// Checks the workload's PodDisruptionBudgets after the upgrade has deleted one of its healthy pods.
    fn check_pdbs_after_delete(
        &mut self,
        id: PodId,
        pod: PodObject,
        store: &Store,
        demands: &[PdbDemand],
        occurrence: Occurrence,
    ) {
        let app = pod.app;
        // Skip the PDB check when an operator deletes one of its own pods. The operator decides itself whether that is
        // safe, and its PDB often forbids every eviction.
        if self.pod_removals.last_operator_deletion_event == Some(occurrence.event) || !store.exists(app) {
            return;
        }
        if self.pod_removals.is_caused_by_fault(pod, store, occurrence) {
            self.killed_tasks.faulted.insert(id);
            return self.pod_removals.record_pod_failure(app, occurrence.at);
        }
        if self.apps[app].scaled.is_some_and(|(_, scale)| self.pod_removals.races_with(occurrence, scale)) {
            return;
        }
        let healthy = |apps: &[AppId]| {
            apps.iter().map(|app| self.apps[*app].healthy).sum::<u32>()
                + self.pod_removals.failures_just_before(apps, occurrence)
        };
        let build_index = || Arc::new(pdb_indices_by_workload(self.apps.len(), demands));
        let all = self.pdb_requirements_by_app.get_or_insert_with(build_index);
        let mut concerned = all[app].iter().map(|index| &demands[*index]);
        let leaves_too_few = concerned.any(|demand| healthy(&demand.apps) < demand.required_healthy_pods(store));
        if leaves_too_few || self.pod_removals.is_forced(id, occurrence) && store.refuses_spare_pods(app) {
            self.budget.0 += 1;
            self.budget.1 = self.budget.1.or(Some(occurrence));
        }
    }

    /// Handles a removed Pod object. A pod removed without a graceful deletion also needs a replacement.
    fn on_pod_removed(&mut self, pod: PodId, store: &Store, demands: &[PdbDemand], occurrence: Occurrence) {
        let object = store.pods().now(pod);
        if object.deleting.is_none() && object.phase != Phase::Succeeded {
            self.on_pod_leaving(pod, store, occurrence.at);
            if let Some(old) = store.pods().before(pod).filter(|old| old.ready) {
                self.adjust_healthy_count(object.app, false, occurrence);
                // If the pod's node still exists, this is a force deletion rather than garbage collection, so check
                // PDBs.
                let is_forced = old.node.is_some_and(|node| store.nodes().now(node).exists);
                if is_forced || self.pod_removals.overridden_pods.remove(&pod) {
                    self.check_pdbs_after_delete(pod, old, store, demands, occurrence);
                }
            }
        }
    }

    /// Call this before passing other `demands` to [`RunStatistics::observe`].
    pub(crate) fn forget_demands(&mut self) {
        self.pdb_requirements_by_app = None;
    }

    /// Returns the number of pods created during the run, which is reported as pod moves.
    pub(crate) fn moves(&self) -> u64 {
        self.apps.iter().map(|app| app.created).sum()
    }
}

/// Whether the workload of a terminating pod has several healthy pods, all on one node that is not the pod's.
fn leaves_peers_on_one_node(pod: PodObject, healthy: u32, store: &Store) -> bool {
    /// An estimate of the most pods that any node runs. The limit keeps a deletion cheap in a large workload.
    const MAX_PODS_PER_NODE: u32 = 1_000;
    if healthy > MAX_PODS_PER_NODE {
        return false;
    }
    let peers = store.pods_of(pod.app);
    let mut nodes = peers.iter().map(|peer| store.pods().now(*peer)).filter(|it| it.is_healthy()).map(|it| it.node);
    let (Some(first), Some(second)) = (nodes.next(), nodes.next()) else { return false };
    first != pod.node && second == first && nodes.all(|node| node == first)
}

/// Whether a terminating voter leaves a majority that needs another node with several healthy voters.
fn leaves_quorum_to_one_node(pod: PodObject, store: &Store) -> bool {
    let voters = store.voters_with(pod.app);
    let wanted: u32 = voters.iter().map(|app| store.deployments().now(*app).replicas).sum();
    let peers = voters.iter().flat_map(|app| store.pods_of(*app)).map(|peer| store.pods().now(*peer));
    let nodes = peers.filter(|peer| peer.is_healthy()).map(|peer| peer.node).collect_vec();
    let Some(spare) = nodes.len().checked_sub(wanted as usize / 2 + 1) else { return false };
    let voters_on = |node| nodes.iter().filter(|other| *other == node).count();
    nodes.iter().any(|node| *node != pod.node && voters_on(node) > spare.max(1))
}
