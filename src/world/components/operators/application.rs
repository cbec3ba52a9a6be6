//! The state of one replicated application, such as a database: whether it is available, which pod is labelled as its
//! leader, and which pods its PodDisruptionBudgets protect.

use super::leader::{AppLeaderElectionInputs, LeadershipState};
use super::members::{ReplicatedAppMember, ReplicatedAppMembers};
use super::volumes::ReplicatedVolumes;
use super::{RandomSampler, UpAndRequiredReplicas};
use crate::base::Time;
use crate::world::ids::{AppId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::Fact;
use crate::world::spec::operators::{OperatorPdbPolicy, PodsSelectedByService, ReplicatedApp};
use crate::world::store::operators::{PdbDecision, ReplicatedAppStatus};
use crate::world::tables::app_availability::ReplicatedAppServingState;

/// Where a replicated application stores its data: with its member pods, or in volumes on the nodes.
#[derive(Clone, Debug)]
enum ReplicatedDataLocation {
    /// Each member, such as a database instance, holds its own data, wherever its pod runs.
    Members(ReplicatedAppMembers),
    /// The data is in replicated volumes that stay on the nodes' disks.
    Volumes(ReplicatedVolumes),
}

#[derive(Clone, Debug)]
pub(crate) struct ReplicatedAppState {
    data: ReplicatedDataLocation,
    leadership: LeadershipState,
    /// The most recent leader pod. It keeps its leader label while the application has no leader.
    labelled_leader: Option<PodId>,
    /// The application's quorum as last written to the trace. `None` until it first has quorum, because an application
    /// that is broken from the start says nothing about the upgrade.
    quorum: Option<UpAndRequiredReplicas>,
    /// When the application became unable to serve requests. `None` while it is available.
    unavailable_since: Option<Time>,
    has_been_available: bool,
    /// Terminating pods that delay their shutdown until the application can tolerate losing them.
    waiting_to_stop: Vec<PodId>,
    sampler: RandomSampler,
}

impl ReplicatedAppState {
    /// Creates the application's initial state. Call [`ReplicatedAppState::reconcile`] next.
    pub(super) fn new(application: &ReplicatedApp, ctx: &mut Ctx<'_>) -> ReplicatedAppState {
        let mut sampler = RandomSampler::new("replication", &ctx.spec.apps[application.app].name);
        let data = match &application.node_storage {
            Some(storage) => {
                ReplicatedDataLocation::Volumes(ReplicatedVolumes::new(application, storage, &mut sampler, ctx))
            }
            None => ReplicatedDataLocation::Members(ReplicatedAppMembers::new(application, ctx)),
        };
        let labelled = ctx.store.replicated_app_status(application.app).and_then(|status| status.leader);
        if labelled.is_some() {
            ctx.note(Fact::AppLeaderIs { app: application.app, leader: labelled });
        }
        ReplicatedAppState {
            data,
            leadership: labelled.map_or(LeadershipState::Vacant, LeadershipState::Leader),
            labelled_leader: labelled,
            quorum: None,
            unavailable_since: None,
            has_been_available: false,
            waiting_to_stop: Vec::new(),
            sampler,
        }
    }

    fn members(&self) -> Option<&ReplicatedAppMembers> {
        match &self.data {
            ReplicatedDataLocation::Members(members) => Some(members),
            ReplicatedDataLocation::Volumes(_) => None,
        }
    }

    /// Records that a pod is due to get SIGTERM. [`ReplicatedAppState::reconcile`] returns the pod
    /// once its process may begin to shut down.
    pub(crate) fn queue_pod_for_sigterm(&mut self, pod: PodId) {
        self.waiting_to_stop.push(pod);
    }

    /// Updates the replicated application's members, quorum and leader. Returns the terminating pods that may now get
    /// SIGTERM. `can_reach_api` says whether the application's operator can reach the Kubernetes API.
    pub(crate) fn reconcile(
        &mut self,
        application: &ReplicatedApp,
        can_reach_api: bool,
        ctx: &mut Ctx<'_>,
    ) -> Vec<PodId> {
        let (quorum, lagging) = match &mut self.data {
            ReplicatedDataLocation::Members(members) => {
                members.refresh_member_processes(application, &mut self.sampler, ctx);
                let quorum = members.quorum_closest_to_loss(application, |_| true);
                (quorum, members.lagging_pod_count(application, ctx))
            }
            ReplicatedDataLocation::Volumes(volumes) => {
                volumes.update_copy_states(application, &mut self.sampler, ctx);
                (volumes.worst_volume_quorum(application), 0)
            }
        };
        let should_report = |quorum: &UpAndRequiredReplicas| {
            self.quorum.map_or(quorum.tolerable_failures() >= 0, |known| known != *quorum)
        };
        if let Some(UpAndRequiredReplicas { up, needed }) = quorum.filter(should_report) {
            self.quorum = quorum;
            ctx.note(Fact::AppQuorumIs { app: application.app, up, needed, lagging });
        }
        let stopped = self.take_stoppable_pods(application, ctx);
        self.update_leader(application, can_reach_api, ctx);
        let is_available = self.is_available(application, quorum);
        self.has_been_available |= is_available;
        let is_interrupted = self.has_been_available && !is_available;
        self.unavailable_since = is_interrupted.then(|| self.unavailable_since.unwrap_or(ctx.now));
        stopped
    }

    fn take_stoppable_pods(&mut self, application: &ReplicatedApp, ctx: &Ctx<'_>) -> Vec<PodId> {
        let mut released = Vec::new();
        for pod in std::mem::take(&mut self.waiting_to_stop) {
            let stays = |member: &ReplicatedAppMember| !member.is_stopping();
            if application.delays_shutdown_until_safe && !self.quorum_holds_without(pod, application, stays, ctx) {
                self.waiting_to_stop.push(pod);
                continue;
            }
            if let ReplicatedDataLocation::Members(members) = &mut self.data {
                members.mark_stopping(pod);
            }
            released.push(pod);
        }
        released
    }

    /// Whether the application keeps its quorum if `pod` stops, counting only the members for which `stays_up` is true.
    /// Also true if `pod` is not a member or the application can never tolerate losing a member, because delaying the
    /// stop cannot help then.
    pub(super) fn quorum_holds_without(
        &self,
        pod: PodId,
        application: &ReplicatedApp,
        stays_up: impl Fn(&ReplicatedAppMember) -> bool,
        ctx: &Ctx<'_>,
    ) -> bool {
        let Some(members) = self.members().filter(|members| members.find_by_pod(pod).is_some()) else { return true };
        let quorum =
            members.quorum_closest_to_loss(application, |member| member.pod() != Some(pod) && stays_up(member));
        quorum.is_none_or(|quorum| quorum.tolerable_failures() >= 0)
            || application.tolerated_member_failures(ctx.spec) == Some(0)
    }

    fn update_leader(&mut self, application: &ReplicatedApp, can_reach_api: bool, ctx: &mut Ctx<'_>) {
        let (Some(spec), ReplicatedDataLocation::Members(members)) = (&application.leader, &self.data) else { return };
        let before = self.leadership.leader();
        let inputs = AppLeaderElectionInputs { application, spec, members, can_reach_api };
        self.leadership.apply_due_transitions(inputs, &mut self.sampler, ctx);
        let leader = self.leadership.leader();
        if leader != before {
            self.labelled_leader = leader.or(self.labelled_leader);
            ctx.note(Fact::AppLeaderIs { app: application.app, leader });
        }
    }

    /// Whether the application can serve its clients. If its Service routes only to followers (read replicas), a
    /// running member is enough. Otherwise it also needs its leader and quorum.
    fn is_available(&self, application: &ReplicatedApp, quorum: Option<UpAndRequiredReplicas>) -> bool {
        let is_running = self
            .members()
            .is_none_or(|members| application.members.iter().any(|app| members.running_pods_of(*app).next().is_some()));
        let is_led = application.leader.is_none() || self.leadership.leader().is_some();
        let accepts_writes = is_led && quorum.is_none_or(|quorum| quorum.tolerable_failures() >= 0);
        is_running && (accepts_writes || application.roles_selected_by_service() == PodsSelectedByService::Followers)
    }

    /// Whether the application has lost its quorum or its leader. Lost copies of a volume concern only its own pods.
    pub(crate) const fn is_interrupted(&self) -> bool {
        matches!(self.data, ReplicatedDataLocation::Members(_)) && self.unavailable_since.is_some()
    }

    /// Returns which pods of `app`, one of the application's workloads, can currently serve requests.
    pub(crate) fn app_availability(
        &self,
        application: &ReplicatedApp,
        app: AppId,
        now: Time,
    ) -> ReplicatedAppServingState {
        let retries = !application.client_retry_period.is_zero();
        let members = self.members().filter(|_| retries).into_iter();
        let routes_to_leader = !retries && application.roles_selected_by_service() == PodsSelectedByService::Leader;
        ReplicatedAppServingState {
            is_unavailable: self.unavailable_since.is_some_and(|since| since + application.client_retry_period <= now),
            only_serving_pod: self.leadership.leader().filter(|_| routes_to_leader),
            failover_pods: members.flat_map(|members| members.running_pods_of(app)).collect(),
        }
    }

    /// The pod role labels and PodDisruptionBudgets that the application's operator would publish now.
    pub(crate) fn status(&self, application: &ReplicatedApp, ctx: &Ctx<'_>) -> ReplicatedAppStatus {
        let pods: Vec<PodId> = application.workloads().flat_map(|app| ctx.store.pods_of(app)).copied().collect();
        let protect = |pod: &PodId| PdbDecision { pod: *pod, is_protected: true };
        let mut selected = match (&self.data, application.pdb) {
            (ReplicatedDataLocation::Volumes(volumes), _) => volumes.pdb_decisions(&pods, application, ctx),
            (ReplicatedDataLocation::Members(members), OperatorPdbPolicy::ByRole) => {
                members.pdb_decisions_by_role(&pods, self.labelled_leader, ctx)
            }
            (ReplicatedDataLocation::Members(_), OperatorPdbPolicy::Leader) => {
                pods.iter().filter(|pod| Some(**pod) == self.labelled_leader).map(protect).collect()
            }
            (ReplicatedDataLocation::Members(_), OperatorPdbPolicy::Closed) => pods.iter().map(protect).collect(),
            (ReplicatedDataLocation::Members(members), OperatorPdbPolicy::UntilInSync) => {
                members.pdb_decisions_by_sync(&pods, application, ctx)
            }
            (ReplicatedDataLocation::Members(_), OperatorPdbPolicy::None | OperatorPdbPolicy::PerNode(_)) => Vec::new(),
        };
        selected.sort_unstable();
        ReplicatedAppStatus { leader: self.labelled_leader, pdb_decisions: selected }
    }

    /// When the application's state next changes on its own: a data copy catches up, a new leader takes over, or
    /// clients stop retrying.
    pub(super) fn next_change_at(&self, application: &ReplicatedApp, now: Time) -> Option<Time> {
        let data = match &self.data {
            ReplicatedDataLocation::Members(members) => members.next_member_in_sync_at(),
            ReplicatedDataLocation::Volumes(volumes) => volumes.next_change_at(now),
        };
        let clients_give_up = self.unavailable_since.map(|since| since + application.client_retry_period);
        let changes = [data, self.leadership.leader_change_ends_at(), clients_give_up];
        changes.into_iter().flatten().filter(|at| *at > now).min()
    }
}
