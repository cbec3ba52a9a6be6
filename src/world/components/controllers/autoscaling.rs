//! HorizontalPodAutoscaler (HPA): adjusts a Deployment's `spec.replicas` to the load on its pods.
//!
//! Source: `pkg/controller/podautoscaler/horizontal.go`, `replica_calculator.go`;
//! `pkg/apis/autoscaling/v2/defaults.go`. Syncs that cannot change the result are skipped. The next relevant sync is
//! derived from changes to pods, request rates, metrics availability and the stabilization window.

use super::ControllersEvent;
use super::desk::Desk;
use crate::base::{Span, Time};
use crate::world::ids::AppId;
use crate::world::messages::effects::{Ctx, Reply};
use crate::world::messages::event::Event;
use crate::world::spec::HpaSpec;
use crate::world::store::Change;

/// Interval between HPA syncs. Source: `--horizontal-pod-autoscaler-sync-period`.
const SYNC: Span = Span::secs(15);
/// Reciprocal of the HPA tolerance: a metric within one tenth of its target causes no scaling.
/// Source: `--horizontal-pod-autoscaler-tolerance` 0.1.
const TOLERANCE: u128 = 10;
/// Scale-down stabilization window: the HPA scales down only to the highest recommendation within this time.
/// Source: `--horizontal-pod-autoscaler-downscale-stabilization`.
const STABILIZATION: Span = Span::mins(5);
/// Delay until a change in load appears in the metrics. Source: metrics-server `--metric-resolution`.
const RESOLUTION: Span = Span::secs(15);
/// Scale-up limit per sync, as (pods to add, factor to multiply by). The larger result applies.
/// Source: `autoscaling/v2` `defaults.go` scaleUp policies.
const UP_MOST: (u32, u32) = (4, 2);

/// The state of one workload's HorizontalPodAutoscaler.
#[derive(Clone, Debug)]
struct Scaler {
    app: AppId,
    hpa: HpaSpec,
    /// Recent replica recommendations, each with the time of the sync that first made it. The last one is current.
    history: Vec<(Time, u32)>,
    /// Time of the next scheduled sync, or `Time::NEVER` if nothing has changed.
    due: Time,
}

/// The state of the HorizontalPodAutoscaler controller.
#[derive(Clone, Debug, Default)]
pub(super) struct Autoscaling {
    phase: Time,
    scalers: Vec<Scaler>,
}

/// The request rate and pod counts that an HPA sync observes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Load {
    /// Total request rate to the workload, in millionths of a request per second.
    offered: u64,
    ready: u32,
    unready: u32,
}

impl Load {
    /// Returns the replica count that brings the per-pod load to `target`. Source: `replica_calculator.go`
    /// `GetResourceReplicas`. When scaling up, pods that are not Ready count as idle, so that a rollout does not cause
    /// a scale-up.
    fn wants(self, current: u32, target: u64) -> u32 {
        let on_target = |pods: u32| {
            let full = u128::from(pods) * u128::from(target);
            full.abs_diff(u128::from(self.offered)) * TOLERANCE <= full
        };
        let more = |pods: u32| u128::from(self.offered) > u128::from(pods) * u128::from(target);
        let all = self.ready + self.unready;
        let calm = on_target(self.ready) || more(self.ready) && (on_target(all) || !more(all));
        if calm { current } else { u32::try_from(self.offered.div_ceil(target.max(1))).unwrap_or(u32::MAX) }
    }
}

impl Autoscaling {
    /// Creates the controller for a new leader. Each workload's first recommendation is its current replica count.
    pub(super) fn new(phase: Time, ctx: &Ctx<'_>) -> Autoscaling {
        let scaled = ctx.spec.apps.entries().filter_map(|(app, asked)| asked.hpa.map(|hpa| (app, hpa)));
        let scaler = |(app, hpa)| {
            let current = ctx.store.deployments().now(app).replicas;
            Scaler { app, hpa, history: vec![(ctx.now, current)], due: Time::NEVER }
        };
        Autoscaling { phase, scalers: scaled.map(scaler).collect() }
    }

    /// Schedules the first sync of every autoscaler, once the leader's caches are synced.
    pub(super) fn begin(&mut self, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        for at in 0..self.scalers.len() {
            self.look_later(at, ctx.now, desk, ctx);
        }
    }

    /// Schedules a sync of the autoscalers that scale `app` or get their metrics from it, after one of its pods
    /// changed.
    pub(super) fn pod_changed(&mut self, app: AppId, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        for at in 0..self.scalers.len() {
            if self.scalers[at].app == app || self.scalers[at].hpa.metrics == Some(app) {
                self.look_later(at, ctx.now + RESOLUTION, desk, ctx);
            }
        }
    }

    /// Schedules the first periodic sync at or after `from` for the autoscaler at index `at`, unless an earlier one is
    /// scheduled.
    fn look_later(&mut self, at: usize, from: Time, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let tick = from.max(ctx.now + Span::nanos(1)).next_tick(self.phase, SYNC);
        let scaler = &mut self.scalers[at];
        if tick < scaler.due {
            scaler.due = tick;
            let event = ControllersEvent::Autoscale { master: desk.master, app: scaler.app };
            ctx.at(tick, Event::Controllers(event));
        }
    }

    /// Runs one sync of the workload's HorizontalPodAutoscaler, and scales the workload if necessary.
    pub(super) fn sync(&mut self, app: AppId, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let Some(at) = self.scalers.iter().position(|scaler| scaler.app == app) else { return };
        if self.scalers[at].due != ctx.now {
            return;
        }
        self.scalers[at].due = Time::NEVER;
        let hpa = self.scalers[at].hpa;
        match metrics_from(hpa, desk, ctx) {
            Some(from) if from <= ctx.now => {}
            // Without metrics nothing is scaled. If the metrics source has just recovered, wait for its first metrics.
            Some(from) => return self.look_later(at, from, desk, ctx),
            None => return,
        }
        let seen = Time::ZERO + ctx.now.since(Time::ZERO + RESOLUTION);
        let spec = ctx.spec;
        let groups = || spec.groups.iter().filter(|group| group.app == app);
        if let Some(change) = groups().filter_map(|group| group.next_change(seen)).min() {
            self.look_later(at, change + RESOLUTION, desk, ctx);
        }
        let current = ctx.store.deployments().at(app, desk.cursor).map_or(0, |deployment| deployment.replicas);
        let mut load = Load { offered: groups().map(|group| group.rate_at(seen).micros()).sum(), ready: 0, unready: 0 };
        for pod in ctx.store.pods_of(app) {
            if let Some(object) = desk.pod(*pod, ctx).filter(|object| object.is_live()) {
                load.ready += u32::from(object.ready);
                load.unready += u32::from(!object.ready);
            }
        }
        // Autoscaling is disabled at zero replicas, and there are no metrics without a Ready pod.
        if current == 0 || load.ready == 0 {
            return;
        }
        let wanted = load.wants(current, hpa.target.micros());
        let limit = (current + UP_MOST.0).max(current * UP_MOST.1);
        let (lasting, held_until) = self.scalers[at].recommends(wanted, ctx.now);
        let next = if wanted > current { wanted.min(limit) } else { lasting.min(current) }.clamp(hpa.min, hpa.max);
        if let Some(until) = held_until {
            self.look_later(at, until, desk, ctx);
        }
        if next != current {
            ctx.write(desk.client, Change::Scale { app, replicas: next }, Reply::Never);
            // The next sync checks whether the write succeeded and whether more scaling is needed.
            self.look_later(at, ctx.now + SYNC, desk, ctx);
        }
    }
}

impl Scaler {
    /// Adds a recommendation to the stabilization window. Returns the highest one in the window and, if that exceeds
    /// `wanted`, when it expires.
    fn recommends(&mut self, wanted: u32, now: Time) -> (u32, Option<Time>) {
        if self.history.last().is_none_or(|(_, last)| *last != wanted) {
            self.history.push((now, wanted));
        }
        // A recommendation was last made one sync before its successor, and expires one stabilization window later.
        let leaves = |at: usize, history: &[(Time, u32)]| {
            history.get(at + 1).map(|(next, _)| Time::ZERO + (*next + STABILIZATION).since(Time::ZERO + SYNC))
        };
        while leaves(0, &self.history).is_some_and(|leaves| leaves <= now) {
            self.history.remove(0);
        }
        let highest = self.history.iter().map(|(_, wanted)| *wanted).max().unwrap_or(wanted);
        let held = self.history.iter().rposition(|(_, other)| *other == highest).filter(|_| highest > wanted);
        (highest, held.and_then(|at| leaves(at, &self.history)))
    }
}

/// Returns when metrics are available to the HPA, or `None` if the metrics workload has no healthy pod.
fn metrics_from(hpa: HpaSpec, desk: &Desk<'_>, ctx: &Ctx<'_>) -> Option<Time> {
    let Some(source) = hpa.metrics else { return Some(ctx.now) };
    let ready = ctx.store.pods_of(source).iter().filter_map(|pod| desk.pod(*pod, ctx)).filter(|pod| pod.is_healthy());
    let since = |since: Time| if since == Time::ZERO { Time::ZERO } else { since + RESOLUTION };
    ready.map(|pod| since(pod.ready_since)).min()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Rate;

    fn load(offered: u64, ready: u32, unready: u32) -> Load {
        Load { offered: Rate::per_sec(offered).micros(), ready, unready }
    }

    /// Source: `replica_calculator_test.go`. A usage ratio within 0.1 of 1 changes nothing, and unready pods damp a
    /// scale-up.
    #[test]
    fn a_load_within_a_tenth_of_its_target_changes_nothing() {
        let target = Rate::per_sec(50).micros();
        assert_eq!(load(165, 3, 0).wants(3, target), 3);
        assert_eq!(load(166, 3, 0).wants(3, target), 4);
        assert_eq!(load(135, 3, 0).wants(3, target), 3);
        assert_eq!(load(100, 3, 0).wants(3, target), 2);
    }

    #[test]
    fn pods_that_are_not_ready_count_as_idle_when_more_are_wanted() {
        let target = Rate::per_sec(50).micros();
        assert_eq!(load(200, 2, 2).wants(4, target), 4, "two more are on their way");
        assert_eq!(load(400, 2, 2).wants(4, target), 8);
    }

    #[test]
    fn fewer_are_wanted_once_no_sync_of_five_minutes_wanted_more() {
        let at = |seconds| Time::ZERO + Span::secs(seconds);
        let hpa = HpaSpec { min: 1, max: 9, target: Rate::per_sec(1), metrics: None };
        let mut scaler = Scaler { app: AppId(0), hpa, history: vec![(at(0), 6)], due: Time::NEVER };
        assert_eq!(scaler.recommends(2, at(60)), (6, Some(at(345))));
        assert_eq!(scaler.recommends(4, at(75)), (6, Some(at(345))));
        assert_eq!(scaler.recommends(2, at(345)), (4, Some(at(630))), "the four of 330 s is the newest before");
        assert_eq!(scaler.recommends(2, at(630)), (2, None));
    }
}
