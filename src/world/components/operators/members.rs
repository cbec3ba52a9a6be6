//! The members of a replicated application: which are up, which are in sync, and whether they form a quorum.
//!
//! The simulation does not track which members hold which data. If there are fewer copies than members, it assumes the
//! worst case: some data has its copies on the members that are out of sync. This is nearly certain for an application
//! with many partitions.

use std::collections::BTreeSet;

use super::{RandomSampler, UpAndRequiredReplicas, is_pod_reachable};
use crate::base::{IdSet, Span, Time};
use crate::world::ids::{AppId, NodeId, PodId, ZoneId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::Fact;
use crate::world::spec::operators::{FailureDomain, ReplicatedApp};
use crate::world::store::operators::PdbDecision;

/// A database operator creates a PodDisruptionBudget for followers only if the database has at least this many
/// instances. Source: cloudnative-pg `pkg/specs/poddisruptionbudget.go`.
const MIN_MEMBERS_FOR_FOLLOWER_PDB: usize = 3;

/// One member of a replicated application, such as a database instance. It outlives the pods that run it.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReplicatedAppMember {
    app: AppId,
    holds_data: bool,
    is_voter: bool,
    node: Option<NodeId>,
    /// The zone in which the member first ran. It keeps the copies that it was assigned there, even if it moves.
    zone: Option<ZoneId>,
    process: Option<MemberProcess>,
}

#[derive(Clone, Copy, Debug)]
struct MemberProcess {
    pod: PodId,
    /// When the member's data will be in sync. `None` once it is.
    in_sync_at: Option<Time>,
    /// Whether the pod has been Ready since the process started.
    has_been_ready: bool,
    is_stopping: bool,
}

impl ReplicatedAppMember {
    /// The member's pod, while its process is up.
    pub(super) fn pod(&self) -> Option<PodId> {
        self.process.map(|process| process.pod)
    }

    /// The number of the node or zone that the member can share with others.
    fn domain(&self, kind: FailureDomain) -> Option<u32> {
        match kind {
            FailureDomain::Pod => None,
            FailureDomain::Node => self.node.map(|node| node.0),
            FailureDomain::Zone => self.zone.map(|zone| zone.0),
        }
    }

    fn is_in_sync(&self) -> bool {
        self.process.is_some_and(|process| process.in_sync_at.is_none())
    }

    /// Whether this member of a replicated application has in-sync data and its pod has been Ready at least once since
    /// it started. Used to estimate when a restarted voter can vote again: voters sync quickly, so readiness is the
    /// better signal.
    fn has_rejoined(&self) -> bool {
        self.is_in_sync() && self.process.is_some_and(|process| process.has_been_ready)
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.process.is_some_and(|process| process.is_stopping)
    }
}

#[derive(Clone, Debug)]
pub(super) struct ReplicatedAppMembers(Vec<ReplicatedAppMember>);

impl ReplicatedAppMembers {
    /// Creates one application member for each replica of the replicated application's workloads. No member is running
    /// yet.
    pub(super) fn new(application: &ReplicatedApp, ctx: &Ctx<'_>) -> ReplicatedAppMembers {
        let of_workload = |app: AppId| {
            let (holds_data, votes) = (application.members.contains(&app), application.voters.contains(&app));
            let member =
                ReplicatedAppMember { app, holds_data, is_voter: votes, node: None, zone: None, process: None };
            std::iter::repeat_n(member, ctx.spec.apps[app].replicas as usize)
        };
        ReplicatedAppMembers(application.workloads().flat_map(of_workload).collect())
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn find_by_pod(&self, pod: PodId) -> Option<&ReplicatedAppMember> {
        self.0.iter().find(|member| member.pod() == Some(pod))
    }

    pub(super) fn running_pods_of(&self, app: AppId) -> impl Iterator<Item = PodId> {
        self.0.iter().filter(move |member| member.app == app).filter_map(ReplicatedAppMember::pod)
    }

    pub(super) fn leader_candidates(&self) -> impl Iterator<Item = PodId> {
        let may_lead =
            |member: &&ReplicatedAppMember| member.holds_data && member.is_in_sync() && !member.is_stopping();
        self.0.iter().filter(may_lead).filter_map(ReplicatedAppMember::pod)
    }

    pub(super) fn mark_stopping(&mut self, pod: PodId) {
        let processes = self.0.iter_mut().filter_map(|member| member.process.as_mut());
        processes.filter(|process| process.pod == pod).for_each(|process| process.is_stopping = true);
    }

    /// The earliest time at which a lagging member will be in sync.
    pub(super) fn next_member_in_sync_at(&self) -> Option<Time> {
        self.0.iter().filter_map(|member| member.process?.in_sync_at).min()
    }

    /// Updates each application member's state after its process has stopped, started or finished syncing its data.
    pub(super) fn refresh_member_processes(
        &mut self,
        application: &ReplicatedApp,
        sampler: &mut RandomSampler,
        ctx: &mut Ctx<'_>,
    ) {
        for member in &mut self.0 {
            member.process.take_if(|process| !is_pod_reachable(process.pod, ctx));
        }
        let known = pods_of(self.0.iter());
        let pods = application.workloads().flat_map(|app| ctx.store.pods_of(app)).copied();
        for pod in pods.filter(|pod| !known.contains(*pod) && is_pod_reachable(*pod, ctx)) {
            self.add_member_process(pod, application, sampler, ctx);
        }
        for process in self.0.iter_mut().filter_map(|member| member.process.as_mut()) {
            process.has_been_ready |= ctx.store.pods().now(process.pod).ready;
            if process.in_sync_at.take_if(|at| *at <= ctx.now).is_some() {
                ctx.note(Fact::PodInSync { pod: process.pod });
            }
        }
    }

    /// Assigns a newly started pod to an application member that has no pod. Does nothing if all of the workload's
    /// members have one, as with a surge pod during a rolling update.
    fn add_member_process(
        &mut self,
        pod: PodId,
        application: &ReplicatedApp,
        sampler: &mut RandomSampler,
        ctx: &Ctx<'_>,
    ) {
        let object = ctx.store.pods().now(pod);
        let is_vacant = |index: &usize| {
            self.0.get(*index).is_some_and(|member| member.app == object.app && member.process.is_none())
        };
        let first = self.0.iter().position(|member| member.app == object.app);
        let by_ordinal = first.zip(ctx.store.index_of(pod)).map(|(first, ordinal)| first + ordinal as usize);
        let Some(index) = by_ordinal.into_iter().chain(0..self.0.len()).find(is_vacant) else { return };
        // A restarted member needs time to catch up only if another member has in-sync data. If none has, the
        // application accepted no writes in the meantime, so the member has missed nothing.
        let has_source = self.0.iter().any(|member| member.holds_data && member.is_in_sync());
        let is_behind = ctx.now > Time::ZERO && self.0[index].holds_data && has_source;
        let catch_up = if is_behind { sampler.sample_duration(&application.catch_up_time, ctx) } else { Span::ZERO };
        let in_sync_at = (!catch_up.is_zero()).then(|| ctx.now + catch_up);
        self.0[index].node = object.node;
        self.0[index].zone = self.0[index].zone.or(object.node.map(|node| ctx.store.zone(node)));
        self.0[index].process =
            Some(MemberProcess { pod, in_sync_at, has_been_ready: object.ready, is_stopping: false });
    }

    /// Counts the application's available voting members and the majority that it needs. Only members for which
    /// `member_stays_up` is true count as available. `None` if the application has no voters.
    pub(super) fn up_and_required_voters(
        &self,
        application: &ReplicatedApp,
        member_stays_up: impl Fn(&ReplicatedAppMember) -> bool,
    ) -> Option<UpAndRequiredReplicas> {
        let voters = self.0.iter().filter(|member| member.is_voter);
        // If the application requires a minimum number of in-sync data copies, its voters replicate only metadata,
        // which syncs quickly. A voter then counts as soon as its process runs; otherwise it must be in sync and have
        // been Ready.
        let can_vote = |member: &&ReplicatedAppMember| {
            if application.min_in_sync > 0 { member.process.is_some() } else { member.has_rejoined() }
        };
        let all = voters.clone().count() as u32;
        let up = voters.filter(can_vote).filter(|member| member_stays_up(member)).count() as u32;
        (all > 0).then_some(UpAndRequiredReplicas { up, needed: all / 2 + 1 })
    }

    /// Returns how many copies of the application's data are in sync in the worst case, where every unavailable member
    /// holds a copy of the same data, and how many are required. `None` if the application requires no minimum.
    fn in_sync_copy_quorum(
        &self,
        application: &ReplicatedApp,
        stays_up: impl Fn(&ReplicatedAppMember) -> bool,
    ) -> Option<UpAndRequiredReplicas> {
        let holders = || self.0.iter().filter(|member| member.holds_data);
        let down = || holders().filter(|member| !(member.is_in_sync() && stays_up(member)));
        let kind = application.failure_domain;
        let max_copies = match kind {
            FailureDomain::Pod | FailureDomain::Node => failure_domain_count(holders(), kind),
            FailureDomain::Zone => holders().count() as u32,
        };
        let copies = application.replication_factor.map_or(max_copies, |copies| copies.min(max_copies));
        let mut unavailable = failure_domain_count(down(), kind);
        if kind == FailureDomain::Zone {
            // Each zone has one copy, and those beyond the number of zones can be anywhere.
            let zones = failure_domain_count(holders().filter(|member| member.zone.is_some()), kind);
            unavailable = (unavailable + copies.saturating_sub(zones)).min(down().count() as u32);
        }
        let needed = application.min_in_sync.min(copies);
        (needed > 0).then_some(UpAndRequiredReplicas { up: copies.saturating_sub(unavailable), needed })
    }

    /// Returns the quorum that is closest to being lost: the voter majority or the minimum of in-sync data copies. Only
    /// members for which `stays_up` is true count as available.
    pub(super) fn quorum_closest_to_loss(
        &self,
        application: &ReplicatedApp,
        stays_up: impl Fn(&ReplicatedAppMember) -> bool,
    ) -> Option<UpAndRequiredReplicas> {
        let both =
            [self.in_sync_copy_quorum(application, &stays_up), self.up_and_required_voters(application, &stays_up)];
        both.into_iter().flatten().min_by_key(|count| count.tolerable_failures())
    }

    /// The number of pods that are Ready in Kubernetes while the application is still starting or syncing its data.
    pub(super) fn lagging_pod_count(&self, application: &ReplicatedApp, ctx: &Ctx<'_>) -> u32 {
        let in_sync = pods_of(self.0.iter().filter(|member| member.is_in_sync()));
        let is_lagging = |pod: &&PodId| {
            let object = ctx.store.pods().now(**pod);
            object.is_healthy() && object.node.is_some_and(|node| ctx.net.reaches(node))
        };
        let pods = application.workloads().flat_map(|app| ctx.store.pods_of(app));
        pods.filter(|pod| !in_sync.contains(**pod)).filter(is_lagging).count() as u32
    }

    /// Decides which pods are protected from eviction if an operator keeps one PodDisruptionBudget for the primary
    /// (`minAvailable: 1`) and one for the followers (`minAvailable` is the number of instances minus two). Source:
    /// cloudnative-pg `pkg/specs/poddisruptionbudget.go`.
    pub(super) fn pdb_decisions_by_role(
        &self,
        pods: &[PodId],
        leader: Option<PodId>,
        ctx: &Ctx<'_>,
    ) -> Vec<PdbDecision> {
        let is_healthy_follower = |pod: PodId| Some(pod) != leader && ctx.store.pods().now(pod).is_healthy();
        let followers = pods.iter().filter(|pod| is_healthy_follower(**pod)).count();
        let select = |pod: PodId| {
            if Some(pod) == leader {
                return Some(PdbDecision { pod, is_protected: true });
            }
            let left = followers - usize::from(is_healthy_follower(pod));
            (self.len() >= MIN_MEMBERS_FOR_FOLLOWER_PDB)
                .then(|| PdbDecision { pod, is_protected: left < self.len() - 2 })
        };
        pods.iter().copied().filter_map(select).collect()
    }

    /// Decides which of the application's pods its PodDisruptionBudget protects from eviction. A pod is protected while
    /// another member is out of sync or unhealthy. Members in the pod's own failure domain do not count.
    /// Sources: cloud-on-k8s `pkg/controller/elasticsearch/pdb`; rook
    /// `design/ceph/ceph-managed-disruptionbudgets.md`.
    pub(super) fn pdb_decisions_by_sync(
        &self,
        pods: &[PodId],
        application: &ReplicatedApp,
        ctx: &Ctx<'_>,
    ) -> Vec<PdbDecision> {
        let is_healthy =
            |member: &ReplicatedAppMember| member.pod().is_some_and(|pod| ctx.store.pods().now(pod).is_healthy());
        let unavailable: Vec<&ReplicatedAppMember> =
            self.0.iter().filter(|member| !(member.is_in_sync() && is_healthy(member))).collect();
        let select = |pod: PodId| {
            let node = ctx.store.pods().now(pod).node;
            let zone = self.find_by_pod(pod).and_then(|member| member.zone);
            let zone = zone.or(node.map(|node| ctx.store.zone(node)));
            let is_elsewhere = |member: &&ReplicatedAppMember| match application.failure_domain {
                FailureDomain::Pod => member.pod() != Some(pod),
                FailureDomain::Node => member.node != node,
                FailureDomain::Zone => member.zone != zone,
            };
            PdbDecision { pod, is_protected: self.len() > 1 && unavailable.iter().any(is_elsewhere) }
        };
        pods.iter().copied().map(select).collect()
    }
}

fn pods_of<'m>(members: impl Iterator<Item = &'m ReplicatedAppMember>) -> IdSet<PodId> {
    let mut pods = IdSet::default();
    members.filter_map(ReplicatedAppMember::pod).for_each(|pod| pods.set_membership(pod, true));
    pods
}

/// The number of failure domains among `members`. A member that has never run counts as its own domain.
fn failure_domain_count<'m>(members: impl Iterator<Item = &'m ReplicatedAppMember>, kind: FailureDomain) -> u32 {
    let mut shared = BTreeSet::new();
    let mut own_domains = 0;
    for member in members {
        match member.domain(kind) {
            Some(domain) => drop(shared.insert(domain)),
            None => own_domains += 1,
        }
    }
    shared.len() as u32 + own_domains
}
