//! Concurrency within a node group: how many node upgrades start now, which nodes go next, and what pending nodes wait
//! for.

use std::cell::LazyCell;

use super::NodeGroupUpgrade;
use crate::base::{Collect, Span, Time};
use crate::strategy::actor::turn::ActorTurn;
use crate::strategy::actor::wait::{Poll, WaitReason};
use crate::strategy::checks::annotations::DoNotDisruptAnnotationPolicy;
use crate::strategy::checks::pdb_checks;
use crate::strategy::machinery::condition::count_unready_nodes;
use crate::strategy::machinery::order::reboot_lock_poll_schedule;
use crate::strategy::machinery::plan::*;
use crate::strategy::machinery::surge::{Partition, surge_limit};
use crate::world::ids::{NodeId, ZoneId};
use crate::world::messages::reported::WatchedState;

impl NodeGroupUpgrade {
    pub(super) fn startable_count(&self, stage: &Stage, turn: &ActorTurn<'_, '_>) -> usize {
        let under_way = self.running_node_upgrades.len();
        if pdb_check_schedule(stage).is_some_and(|poll| !poll.ticks_at(turn.now())) {
            return 0;
        }
        match stage.pace {
            Concurrency::Window { most, counts_unready } => {
                let unready = if counts_unready { self.unready_node_count(turn) } else { 0 };
                let most = if self.lacks_surge_capacity { 1 } else { most.of(self.initial_size).max(1) };
                most.saturating_sub(under_way + unready).min(self.pending_nodes.len())
            }
            // Each zone admits its own number.
            Concurrency::Surge { .. } if self.options.divides_among_zones => self.pending_nodes.len(),
            Concurrency::Surge { surge, unavailable } => {
                let surge = surge.of(self.initial_size).min(surge_limit(stage, self.group, self.initial_size, turn));
                let most = (surge + unavailable.of(self.initial_size)).max(1);
                most.saturating_sub(under_way).min(self.pending_nodes.len())
            }
            Concurrency::Batches { size, .. } if under_way == 0 => {
                size.of(self.initial_size).max(1).min(self.pending_nodes.len())
            }
            Concurrency::Batches { .. } => 0,
            Concurrency::Budget { most, during } => {
                let unready = self.unready_node_count(turn);
                let allowed = allowed_node_disruptions(most, during, self.initial_size, turn.now());
                allowed.saturating_sub(under_way + unready).min(self.pending_nodes.len())
            }
            Concurrency::Lock { capacity, ttl, .. } => {
                let free = self.reboot_lock_holder_count(ttl, turn.now()) < capacity.max(1) as usize;
                usize::from(free && self.next_pending_node_index(stage, turn).is_some())
            }
        }
    }

    /// Counts the nodes that hold kured's reboot lock: those being upgraded, unless they started `ttl` or more ago.
    fn reboot_lock_holder_count(&self, ttl: Option<Span>, now: Time) -> usize {
        self.running_node_upgrades.iter().filter(|it| ttl.is_none_or(|ttl| now < it.started_at() + ttl)).count()
    }

    /// Counts the group's nodes that are not Ready, excluding those being upgraded.
    fn unready_node_count(&self, turn: &ActorTurn<'_, '_>) -> usize {
        let own: LazyCell<Vec<NodeId>, _> = LazyCell::new(|| {
            let upgrades = self.running_node_upgrades.iter();
            let mut own = upgrades.flat_map(|upgrade| upgrade.own_nodes(turn)).collect_vec();
            own.sort_unstable();
            own
        });
        count_unready_nodes(self.group, |node| own.binary_search(&node).is_ok(), turn.seen)
    }

    /// The zone to which the tool is confined until all of the group's nodes there are upgraded.
    fn unfinished_zone(&self, turn: &ActorTurn<'_, '_>) -> Option<ZoneId> {
        let zone = self.zone.filter(|_| self.options.zone_by_zone)?;
        let has_pending = self.pending_nodes.iter().any(|node| turn.seen.instance(*node).zone == zone);
        (has_pending || !self.running_node_upgrades.is_empty()).then_some(zone)
    }

    /// Whether the node's zone upgrades as many nodes as its share allows. Without any share, that is one.
    fn is_zone_busy(&self, node: NodeId, stage: &Stage, turn: &ActorTurn<'_, '_>) -> bool {
        let Concurrency::Surge { surge, unavailable } = stage.pace else { return false };
        let partition = Partition::of(node, &self.options, turn.seen);
        let most = partition.share(surge, self.initial_size) + partition.share(unavailable, self.initial_size);
        let zones = self.running_node_upgrades.iter().map(|upgrade| turn.seen.instance(upgrade.original_node()).zone);
        zones.filter(|zone| partition.has(*zone)).count() >= most.max(1)
    }

    /// Whether the tool may start on the node. `zone` is the [`Self::unfinished_zone`].
    fn admits(&self, node: NodeId, zone: Option<ZoneId>, stage: &Stage, turn: &ActorTurn<'_, '_>) -> bool {
        let is_elsewhere = zone.is_some_and(|zone| zone != turn.seen.instance(node).zone);
        if is_elsewhere || self.options.divides_among_zones && self.is_zone_busy(node, stage, turn) {
            return false;
        }
        let annotations = self.options.honored_annotations;
        let is_evictable = match stage.admits {
            NodeAdmission::Any => true,
            NodeAdmission::Evictable(_) => {
                pdb_checks::first_pdb_blocked_eviction(node, annotations, turn.seen).is_none()
            }
        };
        is_evictable && annotations.replacement_blocker(node, turn.seen).is_none()
    }

    /// Whether there is a [next node](Self::next_pending_node_index), without the search for the best one.
    fn has_next_node(&self, stage: &Stage, turn: &ActorTurn<'_, '_>) -> bool {
        if matches!(stage.pace, Concurrency::Lock { .. }) {
            return self.next_pending_node_index(stage, turn).is_some();
        }
        let zone = self.unfinished_zone(turn);
        // The nodes that are passed over collect at the front.
        self.pending_nodes.iter().rev().any(|node| self.admits(*node, zone, stage, turn))
    }

    /// Returns the index in `pending_nodes` of the next node to upgrade. With a reboot lock, only a node whose agent
    /// tries to take the lock right now qualifies.
    pub(super) fn next_pending_node_index(&self, stage: &Stage, turn: &ActorTurn<'_, '_>) -> Option<usize> {
        let now = turn.now();
        let zone = self.unfinished_zone(turn);
        let admitted = |node: &NodeId| self.admits(*node, zone, stage, turn);
        match (stage.pace, stage.order) {
            (Concurrency::Lock { .. }, _) => self.pending_nodes.iter().position(|node| {
                reboot_lock_poll_schedule(*node, stage, self.options.lock_origin, turn)
                    .is_some_and(|poll| poll.ticks_at(now))
            }),
            (_, Order::EmptyFirst) => {
                let empty = |node: &NodeId| turn.seen.pods_to_move(*node) == 0 && admitted(node);
                self.pending_nodes.iter().position(empty).or_else(|| self.pending_nodes.iter().position(admitted))
            }
            (_, Order::List | Order::Reverse | Order::Random | Order::Hash | Order::Zones) => {
                self.pending_nodes.iter().position(admitted)
            }
        }
    }

    /// Registers a wake-up for when the annotations that protect pending nodes expire or the annotated pods are gone.
    fn wake_when_unprotected(&self, turn: &mut ActorTurn<'_, '_>) {
        let annotations = self.options.honored_annotations;
        let cluster = turn.seen;
        let protection_of = |node: &NodeId| annotations.replacement_blocker(*node, cluster);
        let mut protections = self.pending_nodes.iter().filter_map(protection_of).peekable();
        if protections.peek().is_some() {
            turn.poll(Poll { phase: turn.now(), period: BLOCKING_NODE_POLL_INTERVAL }, WatchedState::Anything);
        }
        for protection in protections {
            turn.until(protection.expires_at);
            turn.blocked(protection.wait_reason(cluster));
        }
    }

    /// Wakes the upgrade tool when a node that is waiting for its upgrade may be able to start, for example when a lock
    /// expires or a PodDisruptionBudget changes.
    pub(super) fn register_pending_wakeups(&self, stage: &Stage, turn: &mut ActorTurn<'_, '_>) {
        let now = turn.now();
        let pdb_poll = pdb_check_schedule(stage).filter(|_| !self.pending_nodes.is_empty());
        let honors_annotations = self.options.honored_annotations != DoNotDisruptAnnotationPolicy::Nothing;
        let is_held = (honors_annotations || pdb_poll.is_some()) && !self.has_next_node(stage, turn);
        if is_held && honors_annotations {
            self.wake_when_unprotected(turn);
        }
        if let Some(poll) = pdb_poll {
            turn.poll(poll, WatchedState::Anything);
            if is_held {
                let (cluster, tool) = (turn.seen, self.options.honored_annotations);
                let blocker = |node: &NodeId| pdb_checks::first_pdb_blocked_eviction(*node, tool, cluster);
                self.pending_nodes.iter().filter_map(blocker).for_each(|why| turn.blocked(why));
            } else if !poll.ticks_at(now) {
                turn.until(poll.after(now));
            }
        }
        match stage.pace {
            Concurrency::Lock { capacity, ttl, .. } => {
                let expires =
                    self.running_node_upgrades.iter().filter_map(|upgrade| ttl.map(|ttl| upgrade.started_at() + ttl));
                expires.filter(|at| *at > now).for_each(|at| turn.until(at));
                if self.reboot_lock_holder_count(ttl, now) >= capacity.max(1) as usize {
                    return;
                }
                let polls = self
                    .pending_nodes
                    .iter()
                    .filter_map(|node| reboot_lock_poll_schedule(*node, stage, self.options.lock_origin, turn));
                if let Some(next) = polls.map(|poll| poll.after(now)).min() {
                    turn.pause_until(next);
                }
            }
            Concurrency::Window { counts_unready: true, .. } if !self.pending_nodes.is_empty() => {
                turn.poll(Poll { phase: now, period: BLOCKING_NODE_POLL_INTERVAL }, WatchedState::Machines);
                if self.running_node_upgrades.is_empty() {
                    turn.blocked(WaitReason::Gate("some nodes in the node group are not ready".to_owned()));
                }
            }
            Concurrency::Budget { most, during } if !self.pending_nodes.is_empty() => {
                turn.poll(Poll { phase: now, period: BLOCKING_NODE_POLL_INTERVAL }, WatchedState::Machines);
                if let Some(closes) = during.and_then(|(window, _)| window.closing_time_if_open(now)) {
                    turn.until(closes);
                }
                let allows_none = allowed_node_disruptions(most, during, self.initial_size, now) == 0;
                if self.running_node_upgrades.is_empty() && (allows_none || self.unready_node_count(turn) > 0) {
                    let why = if allows_none {
                        "the node disruption budget currently allows 0 nodes"
                    } else {
                        "some nodes in the node group are not ready"
                    };
                    turn.blocked(WaitReason::Gate(why.to_owned()));
                }
            }
            Concurrency::Window { .. }
            | Concurrency::Budget { .. }
            | Concurrency::Surge { .. }
            | Concurrency::Batches { .. } => {}
        }
    }
}

/// Whether the stage always waits before it starts a node again.
pub(super) fn has_own_pause(stage: &Stage) -> bool {
    match stage.pace {
        Concurrency::Lock { .. } => true,
        Concurrency::Batches { soak, .. } => !soak.is_zero(),
        Concurrency::Window { .. } | Concurrency::Surge { .. } | Concurrency::Budget { .. } => false,
    }
}

/// Returns the schedule on which the tool checks whether PodDisruptionBudgets allow a node's pods to be evicted, if it
/// checks at all.
fn pdb_check_schedule(stage: &Stage) -> Option<Poll> {
    match stage.admits {
        NodeAdmission::Any => None,
        NodeAdmission::Evictable(period) => Some(Poll { phase: Time::ZERO, period }),
    }
}

/// Returns how many nodes the node disruption budget allows to be disrupted at `now`.
fn allowed_node_disruptions(
    node_budget: Amount,
    scheduled_node_budget: Option<(Window, Amount)>,
    group_size: usize,
    now: Time,
) -> usize {
    let open = scheduled_node_budget.filter(|(window, _)| window.closing_time_if_open(now).is_some());
    open.map_or(node_budget.of(group_size), |(_, limit)| node_budget.of(group_size).min(limit.of(group_size)))
}

/// How often a controller rechecks a node that is holding up the upgrade. Estimate: real controllers use a watch.
const BLOCKING_NODE_POLL_INTERVAL: Span = Span::secs(1);
