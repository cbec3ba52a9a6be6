//! The client groups of an ingress controller that a change to another route does not visit.
//!
//! Every route sync of a controller pod, and every change to a node, ends an interval for all of the controller's
//! groups. A group that cannot lose a request, and that the change does not concern, is *idle*: the time is noted once
//! for all such groups, and each counts those intervals when it is next needed. It then makes the same random draws as
//! if it had been visited.

use std::collections::BTreeMap;

use super::ClientGroup;
use crate::base::id_set::ids_in_bit_word;
use crate::base::{IdSet, Time};
use crate::world::ids::{AppId, GroupId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::traffic::{ClientPlacement, Connections};
use crate::world::traffic::requests::ledger::RequestTotals;
use crate::world::traffic::requests::mode::RequestMode;
use crate::world::traffic::routing::backends::Backends;

#[derive(Clone, Debug, Default)]
struct Controller {
    groups: IdSet<GroupId>,
    /// The ends of the intervals that idle groups have not counted, in ascending order.
    skipped: Vec<Time>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct IdleGroups {
    controllers: BTreeMap<AppId, Controller>,
    /// The groups that can become idle. Their clients are outside the cluster and keep no connections, so they have no
    /// state on any node.
    eligible: IdSet<GroupId>,
    idle: IdSet<GroupId>,
}

impl IdleGroups {
    /// Adds a group if its requests pass through an ingress controller.
    pub(crate) fn add(&mut self, group: &ClientGroup, ctx: &Ctx<'_>) {
        if group.proxy_tier.is_none() || ctx.spec.apps[group.app].router.is_none() {
            return;
        }
        let spec = &ctx.spec.groups[group.id];
        let is_eligible = spec.place == ClientPlacement::Outside
            && spec.connections == Connections::New
            && group.mode == RequestMode::Aggregated
            && group.addressing.is_none();
        self.eligible.set_membership(group.id, is_eligible);
        self.controllers.entry(group.app).or_default().groups.set_membership(group.id, true);
    }

    pub(crate) fn controllers(&self) -> impl Iterator<Item = AppId> {
        self.controllers.keys().copied()
    }

    pub(crate) fn groups_of(&self, controller: AppId) -> Option<&IdSet<GroupId>> {
        self.controllers.get(&controller).map(|controller| &controller.groups)
    }

    pub(crate) fn is_eligible(&self, group: GroupId) -> bool {
        self.eligible.contains(group)
    }

    pub(crate) fn contains(&self, group: GroupId) -> bool {
        self.idle.contains(group)
    }

    /// Decides whether a group is idle, after its outcomes were recomputed.
    pub(crate) fn update(&mut self, group: &ClientGroup, backends: &Backends) {
        if self.is_eligible(group.id) {
            self.idle.set_membership(group.id, group.is_healthy() && !backends.disables_shortcuts);
        }
    }

    /// Lets the next changes skip a healthy group.
    pub(crate) fn rest(&mut self, group: GroupId) {
        self.idle.set_membership(group, true);
    }

    /// Makes the next change visit the group.
    pub(crate) fn wake(&mut self, group: GroupId) {
        self.idle.set_membership(group, false);
    }

    pub(crate) fn wake_all(&mut self, controller: AppId) {
        let Some(controller) = self.controllers.get(&controller) else { return };
        for group in controller.groups.iter() {
            self.idle.set_membership(group, false);
        }
    }

    /// The controller's groups that are not idle, sorted.
    pub(crate) fn awake(&self, controller: AppId) -> Vec<GroupId> {
        let Some(groups) = self.groups_of(controller) else { return Vec::new() };
        let in_word = |word| ids_in_bit_word(word, groups.bit_word_at(word) & !self.idle.bit_word_at(word));
        (0..groups.bit_word_count()).flat_map(in_word).collect()
    }

    /// Ends an interval for the controller's idle groups.
    pub(crate) fn skip(&mut self, controller: AppId, now: Time) {
        if let Some(controller) = self.controllers.get_mut(&controller)
            && controller.skipped.last() != Some(&now)
        {
            controller.skipped.push(now);
        }
    }

    pub(crate) fn skipped(&self, controller: AppId) -> &[Time] {
        self.controllers.get(&controller).map_or(&[], |controller| &controller.skipped)
    }

    /// Forgets the skipped intervals. Every group of the controller must have counted them.
    pub(crate) fn clear_skipped(&mut self, controller: AppId) {
        if let Some(controller) = self.controllers.get_mut(&controller) {
            controller.skipped.clear();
        }
    }
}

impl ClientGroup {
    /// Whether every target and endpoint on the route serves, and no request waits for a retry. A failing pod that
    /// retries avoid counts too, because changes to that pod do not reach the group.
    pub(crate) fn is_healthy(&self) -> bool {
        self.outcome_totals.connections_always_succeed()
            && self.downstream_losses.is_empty()
            && self.retries.is_empty()
            && self.clients.iter().all(|client| !client.connect_outcomes.retries_hide_failures)
            && self.proxy_tier.as_ref().is_none_or(|tier| !tier.retries_hide_failures())
    }

    /// Counts the intervals that end at the `skipped` times, unless they are counted already.
    ///
    /// A large cluster draws one number of requests for all intervals whose requests have been answered. That number
    /// has the same distribution as their sum, and appears in no trace event.
    pub(crate) fn catch_up(
        &mut self,
        skipped: &[Time],
        backends: &Backends,
        ledger: &mut RequestTotals,
        ctx: &mut Ctx<'_>,
    ) {
        let Some(&last) = skipped.last().filter(|last| **last > self.counted_until) else { return };
        let mut ends = &skipped[skipped.partition_point(|end| *end <= self.counted_until)..];
        if backends.is_large {
            let answered = ends.partition_point(|end| *end + self.max_time_in_flight <= last);
            let merged = answered.saturating_sub(1);
            self.interval_count += merged as u64;
            ends = &ends[merged..];
        }
        for &end in ends {
            self.count_requests_until(end, None, backends, ledger, ctx);
        }
    }
}
