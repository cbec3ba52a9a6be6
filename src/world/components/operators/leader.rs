//! The leader of a replicated application: planned handovers (switchovers) and elections after a loss (failovers).

use super::RandomSampler;
use super::members::ReplicatedAppMembers;
use crate::base::{Span, Time};
use crate::world::ids::PodId;
use crate::world::messages::effects::Ctx;
use crate::world::spec::layout::PodHealth;
use crate::world::spec::needs::NeedStep;
use crate::world::spec::operators::{AppLeadershipSpec, LeaderSwitchover, ReplicatedApp};
use LeadershipState::{Electing, Leader, Switching, Vacant};

/// Which pod leads a replicated application, or the progress of a change to a new leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LeadershipState {
    Leader(PodId),
    /// The application has no leader: no member can take over, or there is no majority to elect one.
    Vacant,
    /// The leader has stepped down in favour of `successor`, which takes over at `until`.
    Switching {
        successor: PodId,
        until: Time,
    },
    /// The application lost its leader, and another member takes over at `until`.
    Electing {
        until: Time,
    },
}

/// The inputs that decide when a replicated application changes its leader, and to which member.
#[derive(Clone, Copy)]
pub(super) struct AppLeaderElectionInputs<'a> {
    pub(super) application: &'a ReplicatedApp,
    pub(super) spec: &'a AppLeadershipSpec,
    pub(super) members: &'a ReplicatedAppMembers,
    /// Whether the application's operator can reach the Kubernetes API, which it needs to notice a cordoned node.
    pub(super) can_reach_api: bool,
}

impl LeadershipState {
    pub(super) fn leader(self) -> Option<PodId> {
        match self {
            Leader(pod) => Some(pod),
            Vacant | Switching { .. } | Electing { .. } => None,
        }
    }

    /// When the new leader takes over, or `None` if no switchover or election is in progress.
    pub(super) fn leader_change_ends_at(self) -> Option<Time> {
        match self {
            Switching { until, .. } | Electing { until } => Some(until),
            Leader(_) | Vacant => None,
        }
    }

    /// Starts or completes every switchover or failover of the application's leader that is due now. Without a workload
    /// that it needs for that, the application can only lose its leader.
    pub(super) fn apply_due_transitions(
        &mut self,
        inputs: AppLeaderElectionInputs<'_>,
        sampler: &mut RandomSampler,
        ctx: &mut Ctx<'_>,
    ) {
        loop {
            let next = self.next_state(inputs, sampler, ctx);
            if next == *self || next != Vacant && ctx.waits(inputs.application.app, NeedStep::FailOver) {
                return;
            }
            *self = next;
        }
    }

    fn next_state(self, inputs: AppLeaderElectionInputs<'_>, sampler: &mut RandomSampler, ctx: &Ctx<'_>) -> Self {
        let AppLeaderElectionInputs { application, spec, members, .. } = inputs;
        if members.up_and_required_voters(application, |_| true).is_some_and(|votes| votes.tolerable_failures() < 0) {
            return Vacant;
        }
        let candidates: Vec<PodId> = members.leader_candidates().collect();
        match self {
            Leader(leader) if members.find_by_pod(leader).is_none() => Vacant,
            Leader(leader) => match sampler.choose(&inputs.successor_candidates(leader, ctx), ctx) {
                Some(successor) => {
                    Switching { successor, until: ctx.now + sampler.sample_duration(&spec.switchover_time, ctx) }
                }
                None => self,
            },
            Vacant | Electing { .. } if candidates.is_empty() => Vacant,
            Vacant => {
                let wait =
                    if members.len() == 1 { Span::ZERO } else { sampler.sample_duration(&spec.failover_time, ctx) };
                Electing { until: ctx.now + wait }
            }
            Switching { successor, .. } if !candidates.contains(&successor) => Vacant,
            Switching { until, .. } | Electing { until } if ctx.now < until => self,
            Switching { successor, .. } => Leader(successor),
            Electing { .. } => sampler.choose(&candidates, ctx).map_or(Vacant, Leader),
        }
    }
}

impl AppLeaderElectionInputs<'_> {
    /// The application members to which `leader` could hand over leadership now. Empty if the leader has no reason to
    /// step down, or must wait for its followers first.
    fn successor_candidates(self, leader: PodId, ctx: &Ctx<'_>) -> Vec<PodId> {
        let node_of = |pod: PodId| ctx.store.pods().now(pod).node;
        let is_cordoned = |pod: PodId| node_of(pod).is_some_and(|node| ctx.store.nodes().now(node).unschedulable);
        match self.spec.switchover {
            LeaderSwitchover::OnStop if self.members.find_by_pod(leader).is_some_and(|member| member.is_stopping()) => {
                self.members.leader_candidates().collect()
            }
            LeaderSwitchover::OnCordon
                if self.can_reach_api && is_cordoned(leader) && self.have_followers_settled(leader, ctx) =>
            {
                let is_eligible = |pod: &PodId| !is_cordoned(*pod) && ctx.store.pods().now(*pod).is_healthy();
                self.members.leader_candidates().filter(is_eligible).collect()
            }
            LeaderSwitchover::Never | LeaderSwitchover::OnStop | LeaderSwitchover::OnCordon => Vec::new(),
        }
    }

    /// Whether each follower is either Ready on a different node from the leader, or not expected to become Ready.
    /// Source: cloudnative-pg `internal/controller/replicas.go`, which postpones a switchover until then.
    fn have_followers_settled(self, leader: PodId, ctx: &Ctx<'_>) -> bool {
        let leader_node = ctx.store.pods().now(leader).node;
        let has_settled = |pod: &&PodId| {
            let object = ctx.store.pods().now(**pod);
            let is_stuck = object.node.is_none() || ctx.store.pod_health(**pod) != PodHealth::Ready;
            **pod == leader || is_stuck || object.is_healthy() && object.node != leader_node
        };
        let pods = self.application.workloads().flat_map(|app| ctx.store.pods_of(app));
        pods.filter(has_settled).count() >= self.members.len()
    }
}
