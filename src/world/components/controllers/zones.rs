//! Per-zone state of the node lifecycle controller: the disruption level, and the rate at which nodes get NoExecute
//! taints.
//!
//! Source: `pkg/controller/nodelifecycle/node_lifecycle_controller.go` `ComputeZoneState`, `handleDisruption`,
//! `setLimiterInZone`; `scheduler/rate_limited_queue.go`.

use std::collections::VecDeque;

use crate::base::{Span, Time};
use crate::world::ids::NodeId;

/// Minimum time between node evictions in a zone: `--node-eviction-rate` of 0.1 nodes per second, with burst 1.
const NODE_EVICTION_INTERVAL: Span = Span::secs(10);
/// Minimum time between node evictions in a large, partially disrupted zone: `--secondary-node-eviction-rate` of 0.01.
const SECONDARY_EVICTION_INTERVAL: Span = Span::secs(100);
/// `--large-cluster-size-threshold`. A partially disrupted zone with at most this many nodes stops evictions entirely.
const LARGE_ZONE_NODE_THRESHOLD: u32 = 50;
/// Percentage of not Ready nodes at which a zone is partially disrupted: `--unhealthy-zone-threshold` of 0.55.
const UNHEALTHY_ZONE_PERCENT: u32 = 55;
/// A zone is partially disrupted only if more than this many nodes are not Ready. Source: `ComputeZoneState`.
const UNREADY_NODE_THRESHOLD: u32 = 2;
/// Interval at which the zones' eviction queues are processed. Source: `scheduler.NodeEvictionPeriod`.
pub(super) const NODE_EVICTION_QUEUE_PERIOD: Span = Span::millis(100);

/// A zone's disruption level, based on how many of its nodes are not Ready.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ZoneState {
    /// Too few of the zone's nodes are not Ready for it to count as partially or fully disrupted.
    #[default]
    Normal,
    /// Partial disruption: more than two nodes, and at least 55% of the zone's nodes, are not Ready.
    PartialDisruption,
    /// Full disruption: no node in the zone is Ready.
    FullDisruption,
}

pub(super) fn compute_zone_state(ready: u32, not_ready: u32) -> ZoneState {
    if ready == 0 && not_ready > 0 {
        ZoneState::FullDisruption
    } else if not_ready > UNREADY_NODE_THRESHOLD && not_ready * 100 >= UNHEALTHY_ZONE_PERCENT * (ready + not_ready) {
        ZoneState::PartialDisruption
    } else {
        ZoneState::Normal
    }
}

#[derive(Clone, Debug)]
pub(super) struct ZoneEvictions {
    pub(super) state: ZoneState,
    /// Nodes waiting for a NoExecute taint, which the zone's rate limit delays.
    pub(super) queue: VecDeque<NodeId>,
    /// Minimum time between two NoExecute taints, or `None` if evictions are stopped.
    eviction_interval: Option<Span>,
    next_token_at: Time,
    /// When the zone's node eviction queue is next processed, or `Time::NEVER`.
    pub(super) next_queue_run_at: Time,
}

impl ZoneEvictions {
    /// Creates a healthy zone whose rate limiter has a token available.
    pub(super) fn new() -> ZoneEvictions {
        ZoneEvictions {
            state: ZoneState::Normal,
            queue: VecDeque::new(),
            eviction_interval: Some(NODE_EVICTION_INTERVAL),
            next_token_at: Time::ZERO,
            next_queue_run_at: Time::NEVER,
        }
    }
    /// Sets the disruption level, and the eviction rate that follows from it for a zone of `zone_node_count` nodes.
    pub(super) fn set_state(&mut self, state: ZoneState, zone_node_count: u32, now: Time) {
        self.state = state;
        let interval = match state {
            ZoneState::Normal | ZoneState::FullDisruption => Some(NODE_EVICTION_INTERVAL),
            ZoneState::PartialDisruption if zone_node_count > LARGE_ZONE_NODE_THRESHOLD => {
                Some(SECONDARY_EVICTION_INTERVAL)
            }
            ZoneState::PartialDisruption => None,
        };
        self.replace_rate_limiter(interval, now);
    }
    /// Stops evictions in this zone. Used when all zones are fully disrupted.
    pub(super) fn stop_evictions(&mut self, now: Time) {
        self.state = ZoneState::FullDisruption;
        self.replace_rate_limiter(None, now);
    }
    /// Replaces the rate limiter. The new one starts with a token only if the old one had one. Source: `SwapLimiter`.
    fn replace_rate_limiter(&mut self, interval: Option<Span>, now: Time) {
        if self.eviction_interval == interval {
            return;
        }
        let lacks_token = self.eviction_interval.is_none() || now < self.next_token_at;
        self.next_token_at = if lacks_token { now + interval.unwrap_or(Span::ZERO) } else { now };
        self.eviction_interval = interval;
    }
    /// Returns when the first queued node can be evicted, or `None` if the queue is empty or evictions are stopped.
    pub(super) fn next_eviction_at(&self, now: Time) -> Option<Time> {
        self.eviction_interval?;
        (!self.queue.is_empty()).then(|| now.max(self.next_token_at))
    }
    /// Takes the next node to evict, if the rate limit allows.
    pub(super) fn try_pop(&mut self, now: Time) -> Option<NodeId> {
        let interval = self.eviction_interval?;
        if now < self.next_token_at {
            return None;
        }
        let node = self.queue.pop_front()?;
        self.next_token_at = now + interval;
        Some(node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zone_states_match_the_reference_implementation() {
        // Compare each count of Ready and not Ready nodes with `ComputeZoneState`'s documented threshold of 0.55.
        for ready in 0..80_u32 {
            for not_ready in 0..80_u32 {
                let share = f64::from(not_ready) / f64::from(ready + not_ready).max(1.0);
                let want = match () {
                    () if ready == 0 && not_ready > 0 => ZoneState::FullDisruption,
                    () if not_ready > 2 && share >= 0.55 => ZoneState::PartialDisruption,
                    () => ZoneState::Normal,
                };
                assert_eq!(compute_zone_state(ready, not_ready), want, "{ready} {not_ready}");
            }
        }
    }

    #[test]
    fn a_healthy_zone_evicts_one_node_every_ten_seconds() {
        let mut zone = ZoneEvictions::new();
        zone.queue.extend([NodeId(0), NodeId(1)]);
        let now = Time::ZERO + Span::secs(100);
        assert_eq!(zone.try_pop(now), Some(NodeId(0)));
        assert_eq!(zone.try_pop(now), None);
        assert_eq!(zone.next_eviction_at(now), Some(now + Span::secs(10)));
        assert_eq!(zone.try_pop(now + Span::secs(10)), Some(NodeId(1)));
    }

    #[test]
    fn partial_disruption_stops_evictions_in_a_small_zone_and_slows_a_large_one() {
        let now = Time::ZERO + Span::secs(100);
        let mut zone = ZoneEvictions::new();
        zone.queue.push_back(NodeId(0));
        zone.set_state(ZoneState::PartialDisruption, 50, now);
        assert_eq!(zone.next_eviction_at(now), None);
        zone.set_state(ZoneState::Normal, 50, now);
        assert_eq!(zone.next_eviction_at(now), Some(now + Span::secs(10)), "the token bucket starts empty");
        let mut large = ZoneEvictions::new();
        large.queue.extend([NodeId(0), NodeId(1)]);
        large.set_state(ZoneState::PartialDisruption, 51, now);
        assert_eq!(large.try_pop(now), Some(NodeId(0)));
        assert_eq!(large.next_eviction_at(now), Some(now + Span::secs(100)));
    }
}
