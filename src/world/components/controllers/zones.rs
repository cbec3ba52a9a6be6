//! Per-zone state of the node lifecycle controller: the disruption level, and the rate at which nodes get NoExecute
//! taints.
//!
//! Source: `pkg/controller/nodelifecycle/node_lifecycle_controller.go` `ComputeZoneState`, `handleDisruption`,
//! `setLimiterInZone`; `scheduler/rate_limited_queue.go`.

use std::collections::VecDeque;

use crate::base::{Span, Time};
use crate::world::ids::NodeId;

/// Minimum time between node evictions in a zone: `--node-eviction-rate` of 0.1 nodes per second, with burst 1.
const EVICTION_GAP: Span = Span::secs(10);
/// Minimum time between node evictions in a large, partially disrupted zone: `--secondary-node-eviction-rate` of 0.01.
const SECONDARY_GAP: Span = Span::secs(100);
/// `--large-cluster-size-threshold`. A partially disrupted zone with at most this many nodes stops evictions entirely.
const LARGE_ZONE: u32 = 50;
/// Percentage of not Ready nodes at which a zone is partially disrupted: `--unhealthy-zone-threshold` of 0.55.
const UNHEALTHY_PERCENT: u32 = 55;
/// A zone is partially disrupted only if more than this many nodes are not Ready. Source: `ComputeZoneState`.
const UNHEALTHY_NODES: u32 = 2;
/// Interval at which the zones' eviction queues are processed. Source: `scheduler.NodeEvictionPeriod`.
pub(super) const PASS_PERIOD: Span = Span::millis(100);

/// A zone's disruption level, based on how many of its nodes are not Ready.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ZoneState {
    /// The number of not Ready nodes is below the disruption thresholds.
    #[default]
    Normal,
    /// Partial disruption: more than two nodes, and at least 55% of the zone's nodes, are not Ready.
    Partial,
    /// Full disruption: no node in the zone is Ready.
    Full,
}

/// Returns the disruption level of a zone with the given numbers of Ready and not Ready nodes.
pub(super) fn state(ready: u32, not_ready: u32) -> ZoneState {
    if ready == 0 && not_ready > 0 {
        ZoneState::Full
    } else if not_ready > UNHEALTHY_NODES && not_ready * 100 >= UNHEALTHY_PERCENT * (ready + not_ready) {
        ZoneState::Partial
    } else {
        ZoneState::Normal
    }
}

/// A zone's disruption level and rate-limited node eviction queue.
#[derive(Clone, Debug)]
pub(super) struct Zone {
    pub(super) state: ZoneState,
    /// Nodes waiting for a NoExecute taint.
    pub(super) queue: VecDeque<NodeId>,
    /// Minimum time between two NoExecute taints, or `None` if evictions are stopped.
    gap: Option<Span>,
    /// When the rate limiter next has a token.
    next_free: Time,
    /// When the queue is next scheduled to be processed, or `Time::NEVER`.
    pub(super) pass: Time,
}

impl Zone {
    /// Creates a healthy zone whose rate limiter has a token available.
    pub(super) fn new() -> Zone {
        Zone {
            state: ZoneState::Normal,
            queue: VecDeque::new(),
            gap: Some(EVICTION_GAP),
            next_free: Time::ZERO,
            pass: Time::NEVER,
        }
    }
    /// Sets the disruption level, and the eviction rate that follows from it for a zone of `size` nodes.
    pub(super) fn pace(&mut self, state: ZoneState, size: u32, now: Time) {
        self.state = state;
        let gap = match state {
            ZoneState::Normal | ZoneState::Full => Some(EVICTION_GAP),
            ZoneState::Partial if size > LARGE_ZONE => Some(SECONDARY_GAP),
            ZoneState::Partial => None,
        };
        self.swap(gap, now);
    }
    /// Stops evictions in this zone. Used when all zones are fully disrupted.
    pub(super) fn halt(&mut self, now: Time) {
        self.state = ZoneState::Full;
        self.swap(None, now);
    }
    /// Replaces the rate limiter. The new one starts with a token only if the old one had one. Source: `SwapLimiter`.
    fn swap(&mut self, gap: Option<Span>, now: Time) {
        if self.gap == gap {
            return;
        }
        let waiting = self.gap.is_none() || now < self.next_free;
        self.next_free = if waiting { now + gap.unwrap_or(Span::ZERO) } else { now };
        self.gap = gap;
    }
    /// Returns when the first queued node can be evicted, or `None` if the queue is empty or evictions are stopped.
    pub(super) fn next_pass(&self, now: Time) -> Option<Time> {
        self.gap?;
        (!self.queue.is_empty()).then(|| now.max(self.next_free))
    }
    /// Removes and returns the first queued node if the rate limiter has a token.
    pub(super) fn pop(&mut self, now: Time) -> Option<NodeId> {
        let gap = self.gap?;
        if now < self.next_free {
            return None;
        }
        let node = self.queue.pop_front()?;
        self.next_free = now + gap;
        Some(node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zone_states_agree_with_a_literal_second_version() {
        // Reference implementation of `ComputeZoneState`, using the documented threshold as a fraction.
        for ready in 0..80_u32 {
            for not_ready in 0..80_u32 {
                let share = f64::from(not_ready) / f64::from(ready + not_ready).max(1.0);
                let want = match () {
                    () if ready == 0 && not_ready > 0 => ZoneState::Full,
                    () if not_ready > 2 && share >= 0.55 => ZoneState::Partial,
                    () => ZoneState::Normal,
                };
                assert_eq!(state(ready, not_ready), want, "{ready} {not_ready}");
            }
        }
    }

    #[test]
    fn a_normal_zone_lets_one_node_pass_every_ten_seconds() {
        let mut zone = Zone::new();
        zone.queue.extend([NodeId(0), NodeId(1)]);
        let now = Time::ZERO + Span::secs(100);
        assert_eq!(zone.pop(now), Some(NodeId(0)));
        assert_eq!(zone.pop(now), None);
        assert_eq!(zone.next_pass(now), Some(now + Span::secs(10)));
        assert_eq!(zone.pop(now + Span::secs(10)), Some(NodeId(1)));
    }

    #[test]
    fn a_small_zone_that_is_partly_disturbed_stops_and_a_large_one_slows_down() {
        let now = Time::ZERO + Span::secs(100);
        let mut zone = Zone::new();
        zone.queue.push_back(NodeId(0));
        zone.pace(ZoneState::Partial, 50, now);
        assert_eq!(zone.next_pass(now), None);
        zone.pace(ZoneState::Normal, 50, now);
        assert_eq!(zone.next_pass(now), Some(now + Span::secs(10)), "a bucket that was waited for starts empty");
        let mut large = Zone::new();
        large.queue.extend([NodeId(0), NodeId(1)]);
        large.pace(ZoneState::Partial, 51, now);
        assert_eq!(large.pop(now), Some(NodeId(0)));
        assert_eq!(large.next_pass(now), Some(now + Span::secs(100)));
    }
}
