//! Applies the route syncs of ingress controllers, and decides which of their client groups a change visits.

use crate::base::IdSet;
use crate::world::ids::{AppId, GroupId, NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::Spec;
use crate::world::store::history::Revision;
use crate::world::traffic::Traffic;

/// A controller's idle groups all catch up after this many skipped intervals, which bounds their list. An estimate of
/// the best balance between that work and the cost of copying a run.
const MAX_SKIPPED_INTERVALS: usize = 1_024;

impl Traffic {
    /// Updates the routes of the ingress controller pod `front` to the EndpointSlices at revision `to`.
    pub fn routes_changed(&mut self, front: PodId, to: Revision, ctx: &mut Ctx<'_>) {
        let mut rerouted = IdSet::default();
        for app in self.routing_tables.update_ingress_routes(front, to, ctx) {
            for id in self.groups_by_target_app[app].iter().copied() {
                self.idle_groups.wake(id);
                rerouted.set_membership(id, true);
            }
        }
        let Some(users) = self.routing_tables.groups_using_ingress(front) else { return };
        let controller = ctx.store.pods().app(front);
        let is_used_by_all = self.idle_groups.groups_of(controller).is_some_and(|all| all.count() == users.count());
        let mut groups = if is_used_by_all {
            self.skip_interval(controller, ctx);
            self.idle_groups.awake(controller)
        } else {
            users.iter().collect()
        };
        self.count_requests(&groups, ctx);
        // A group that can be idle must be recomputed to become so.
        let is_woken = |id: GroupId| rerouted.contains(id) || self.idle_groups.is_eligible(id);
        groups.retain(|id| is_woken(*id) || !self.groups[*id].ignores_other_routes(&self.backends, ctx));
        self.recompute_fronts(None, &groups, &rerouted, ctx);
    }

    /// Like `recompute_outcomes_on`, after a change that has left the routes and the backend pods of all groups but
    /// the `rerouted` ones as they were.
    pub(in crate::world::traffic) fn recompute_fronts(
        &mut self,
        changed_node: Option<NodeId>,
        groups: &[GroupId],
        rerouted: &IdSet<GroupId>,
        ctx: &mut Ctx<'_>,
    ) {
        let mut model = None;
        for id in groups.iter().copied() {
            let is_candidate = self.idle_groups.is_eligible(id) && !rerouted.contains(id);
            let pair = model.filter(|_| is_candidate).and_then(|model| self.groups.pair_mut(id, model));
            if pair.is_some_and(|[group, model]| group.try_copy_front(model, &self.backends, ctx)) {
                self.idle_groups.rest(id);
                continue;
            }
            self.recompute_outcomes_on(changed_node, &[id], ctx);
            if self.idle_groups.contains(id) {
                model = Some(id);
            }
        }
    }

    /// Whether some clients reach `app` through the workload `front`.
    pub(crate) fn is_behind(&self, app: AppId, front: AppId, spec: &Spec) -> bool {
        let mut groups = self.groups_by_target_app[app].iter().map(|id| &spec.groups[*id]);
        groups.any(|group| group.via == Some(front) && app != front)
    }

    /// Prepares for a change to `node` as a target of `controller`'s load balancer. The groups that are still idle
    /// afterwards need no visit.
    pub(in crate::world::traffic) fn skip_node_change(&mut self, controller: AppId, node: NodeId, ctx: &mut Ctx<'_>) {
        if self.idle_groups.groups_of(controller).is_none() {
            return;
        }
        let targets = self.backends.balancer_targets(controller);
        if targets.is_some_and(|targets| targets.forwarding_history(node, ctx.now).has_forwarded()) {
            self.idle_groups.wake_all(controller);
        }
        self.skip_interval(controller, ctx);
    }

    fn skip_interval(&mut self, controller: AppId, ctx: &mut Ctx<'_>) {
        if self.idle_groups.skipped(controller).len() >= MAX_SKIPPED_INTERVALS {
            self.catch_up_on(controller, ctx);
            debug_assert!(
                self.has_caught_up(controller),
                "skipped intervals are kept until every group has counted them"
            );
            self.idle_groups.clear_skipped(controller);
        }
        self.idle_groups.skip(controller, ctx.now);
    }

    fn has_caught_up(&self, controller: AppId) -> bool {
        let last = self.idle_groups.skipped(controller).last().copied();
        let groups = self.idle_groups.groups_of(controller).into_iter().flat_map(|groups| groups.iter());
        groups.filter(|id| self.idle_groups.is_eligible(*id)).all(|id| Some(self.groups[id].counted_until) >= last)
    }

    /// Counts the skipped intervals of the groups that send requests to or through `app`. Call it before reading their
    /// requests in flight.
    pub(in crate::world::traffic) fn catch_up_on(&mut self, app: AppId, ctx: &mut Ctx<'_>) {
        for index in 0..self.groups_by_target_app[app].len() {
            self.catch_up(self.groups_by_target_app[app][index], ctx);
        }
    }

    #[inline]
    pub(in crate::world::traffic) fn catch_up(&mut self, id: GroupId, ctx: &mut Ctx<'_>) {
        if self.idle_groups.is_eligible(id) {
            let group = &mut self.groups[id];
            group.catch_up(self.idle_groups.skipped(group.app), &self.backends, &mut self.ledgers[id], ctx);
        }
    }
}
