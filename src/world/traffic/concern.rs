//! Decides which cluster changes affect a client group. Other changes do not end the group's current interval.

use super::backends::Backends;
use super::crowd::{Shares, Stays};
use super::groups::{Group, Manner};
use super::settle::Past;
use super::target_classes::Via;
use crate::base::{IdSet, Time};
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::{Connections, Place};

impl Group {
    /// Whether the group has recently sent requests to the pod or can send some now.
    pub(super) fn sees(&self, pod: PodId) -> bool {
        let stays = self.stays_of(pod);
        self.past.iter().any(|past| self.went_to(past, pod, &stays)) || self.leads_to(pod)
    }
    /// Whether the group's outcomes depend only on the endpoints in its clients' node rules, and not on earlier
    /// requests. If so, a refresh can be skipped while those endpoints are unchanged.
    pub(super) fn is_at_rest(&self, ctx: &Ctx<'_>) -> bool {
        let is_plain = self.tier.is_none() && self.manner == Manner::Counts && self.crowds.is_empty();
        let on_nodes = matches!(ctx.spec.groups[self.id].place, Place::Pool(_));
        is_plain && on_nodes && self.tally.is_at_rest() && self.settled > Time::ZERO && !self.has_moved
    }
    /// Whether the group is outside the cluster and its outcomes are up to date, so that a node's rules affect them only
    /// by changing the node's class of load balancer targets.
    pub(super) fn depends_only_on_classes(&self, ctx: &Ctx<'_>) -> bool {
        let spec = &ctx.spec.groups[self.id];
        let is_plain = self.tier.is_none() && self.manner == Manner::Counts && spec.connections == Connections::New;
        is_plain && spec.place == Place::Outside && self.clients.iter().all(|client| !client.picks.hides_failures)
    }
    /// Whether a request sent now can reach the pod.
    pub(super) fn leads_to(&self, pod: PodId) -> bool {
        if !self.crowds.is_empty() {
            return self.part_now(pod) > 0.0;
        }
        self.clients.iter().any(|client| {
            client.picks.names(pod)
                || client.pool.open.iter().any(|open| open.path.pod == pod)
                || client.stale.leads_to(pod)
        }) || self.tier.as_ref().is_some_and(|tier| tier.names(pod))
            || self.calls.any_at(pod)
    }
    /// Whether any request of a past interval went to or through the pod. Shares are sorted by pod unless there is a
    /// front tier or a load balancer target.
    fn went_to(&self, past: &Past, pod: PodId, stays: &Stays) -> bool {
        match &past.shares {
            Shares::Listed(shares) => {
                match self.tier.is_none() && shares.last().is_some_and(|it| it.via == Via::Direct) {
                    true => shares.binary_search_by_key(&pod, |share| share.pod).is_ok(),
                    false => shares.iter().any(|share| share.passes(pod)),
                }
            }
            Shares::Even(_) => past.part_at(pod, stays) > 0.0,
        }
    }
    /// Whether a power or network change on a node that runs `pods`, of the workloads `hosted`, can affect the group.
    pub(super) fn minds_host(
        &self,
        node: NodeId,
        pods: &[PodId],
        hosted: &IdSet<AppId>,
        backends: &Backends,
        ctx: &Ctx<'_>,
    ) -> bool {
        let place = match ctx.spec.groups[self.id].place {
            Place::Outside => true,
            Place::Pool(pool) => backends.is_of(node, pool),
            Place::App(_) => false,
        };
        let runs_there = matches!(ctx.spec.groups[self.id].place, Place::App(app) if hosted.contains(app));
        place
            || self.tier.is_some()
            || self.manner == Manner::Streams
            || runs_there && self.clients.iter().any(|client| client.seat.node() == Some(node))
            || hosted.contains(self.app) && pods.iter().any(|pod| self.asks(backends.app(*pod)) && self.sees(*pod))
    }
}
