//! HorizontalPodAutoscaler (HPA): adjusts a Deployment's `spec.replicas` to the load on its pods.
//!
//! Source: `pkg/controller/podautoscaler/horizontal.go`, `replica_calculator.go`;
//! `pkg/apis/autoscaling/v2/defaults.go`. Syncs that cannot change the result are skipped. The next relevant sync is
//! derived from changes to pods, request rates, metrics availability and the stabilization window.

use std::sync::Arc;

use super::ControllersEvent;
use super::context::ControllerContext;
use crate::base::{IdSet, IdVec, Span, Time};
use crate::world::ids::{AppId, GroupId};
use crate::world::messages::effects::{Ctx, ReplyPolicy};
use crate::world::messages::event::Event;
use crate::world::spec::app::HpaSpec;
use crate::world::store::change::Change;

/// Interval between HPA syncs. Source: `--horizontal-pod-autoscaler-sync-period`.
const HPA_SYNC_PERIOD: Span = Span::secs(15);
/// Reciprocal of the HPA tolerance: a metric within one tenth of its target causes no scaling.
/// Source: `--horizontal-pod-autoscaler-tolerance` 0.1.
const TOLERANCE_DENOMINATOR: u128 = 10;
/// Scale-down stabilization window: the HPA scales down only to the highest recommendation within this time.
/// Source: `--horizontal-pod-autoscaler-downscale-stabilization`.
const SCALE_DOWN_WINDOW: Span = Span::mins(5);
/// Delay until a change in load appears in the metrics. Source: metrics-server `--metric-resolution`.
const METRICS_SERVER_RESOLUTION: Span = Span::secs(15);
/// Scale-up limit per sync, as (pods to add, factor to multiply by). The larger result applies.
/// Source: `autoscaling/v2` `defaults.go` scaleUp policies.
const SCALE_UP_LIMIT: (u32, u32) = (4, 2);

#[derive(Clone, Debug)]
struct HpaState {
    app: AppId,
    hpa: HpaSpec,
    /// The client groups that send requests to the workload.
    groups: Arc<[GroupId]>,
    /// Recent replica recommendations, each with the time of the sync that first made it. The last one is current.
    recommendations: Vec<(Time, u32)>,
    /// Time of the next scheduled sync, or `Time::NEVER` if nothing has changed.
    next_sync_at: Time,
}

#[derive(Clone, Debug, Default)]
pub(super) struct HpaController {
    sync_offset: Time,
    /// Sorted by workload.
    scalers: Vec<HpaState>,
    /// The workloads that serve metrics to an autoscaler.
    metrics_servers: IdSet<AppId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct HpaObservedLoad {
    /// Total request rate to the workload, in millionths of a request per second.
    request_rate_micros: u64,
    ready_pods: u32,
    unready_pods: u32,
}

impl HpaObservedLoad {
    /// Returns the replica count that brings the per-pod load to `target`. Source: `replica_calculator.go`
    /// `GetResourceReplicas`. When scaling up, pods that are not Ready count as idle, so that a rollout does not cause
    /// a scale-up.
    fn desired_replicas(self, current_replicas: u32, target: u64) -> u32 {
        let on_target = |pods: u32| {
            let target_rate = u128::from(pods) * u128::from(target);
            target_rate.abs_diff(u128::from(self.request_rate_micros)) * TOLERANCE_DENOMINATOR <= target_rate
        };
        let above_target = |pods: u32| u128::from(self.request_rate_micros) > u128::from(pods) * u128::from(target);
        let all_pods = self.ready_pods + self.unready_pods;
        if on_target(self.ready_pods)
            || above_target(self.ready_pods) && (on_target(all_pods) || !above_target(all_pods))
        {
            return current_replicas;
        }
        u32::try_from(self.request_rate_micros.div_ceil(target.max(1))).unwrap_or(u32::MAX)
    }
}

impl HpaController {
    /// Creates the controller for a new leader. Each workload's first recommendation is its current replica count.
    pub(super) fn new(sync_offset: Time, ctx: &Ctx<'_>) -> HpaController {
        let scaled = ctx.spec.apps.entries().filter_map(|(app, workload)| workload.hpa.map(|hpa| (app, hpa)));
        let mut groups_of: IdVec<AppId, Vec<GroupId>> = ctx.spec.apps.ids().map(|_| Vec::new()).collect();
        ctx.spec.groups.entries().for_each(|(id, group)| groups_of[group.app].push(id));
        let scaler = |(app, hpa)| {
            let groups = groups_of[app].as_slice().into();
            let current = ctx.store.deployments().now(app).replicas;
            HpaState { app, hpa, groups, recommendations: vec![(ctx.now, current)], next_sync_at: Time::NEVER }
        };
        let scalers: Vec<HpaState> = scaled.map(scaler).collect();
        let mut metrics_servers = IdSet::default();
        for server in scalers.iter().filter_map(|scaler| scaler.hpa.metrics) {
            metrics_servers.set_membership(server, true);
        }
        HpaController { sync_offset, scalers, metrics_servers }
    }

    fn index_of(&self, app: AppId) -> Option<usize> {
        self.scalers.binary_search_by_key(&app, |scaler| scaler.app).ok()
    }

    /// Schedules the first sync of every autoscaler, once the leader's caches are synced.
    pub(super) fn schedule_first_syncs(&mut self, manager: &ControllerContext<'_>, ctx: &mut Ctx<'_>) {
        for index in 0..self.scalers.len() {
            self.schedule_sync(index, ctx.now, manager, ctx);
        }
    }

    /// Schedules a sync of the autoscalers that scale `app` or get their metrics from it, after one of its pods
    /// changed.
    pub(super) fn on_pod_changed(&mut self, app: AppId, manager: &ControllerContext<'_>, ctx: &mut Ctx<'_>) {
        let candidates = match self.metrics_servers.contains(app) {
            true => 0..self.scalers.len(),
            false => self.index_of(app).map_or(0..0, |index| index..index + 1),
        };
        for index in candidates {
            if self.scalers[index].app == app || self.scalers[index].hpa.metrics == Some(app) {
                self.schedule_sync(index, ctx.now + METRICS_SERVER_RESOLUTION, manager, ctx);
            }
        }
    }

    /// Schedules the first periodic sync at or after `not_before` for the autoscaler at `index`, unless an earlier
    /// one is scheduled.
    fn schedule_sync(&mut self, index: usize, not_before: Time, manager: &ControllerContext<'_>, ctx: &mut Ctx<'_>) {
        let tick = not_before.max(ctx.now + Span::nanos(1)).next_tick(self.sync_offset, HPA_SYNC_PERIOD);
        let scaler = &mut self.scalers[index];
        if tick < scaler.next_sync_at {
            scaler.next_sync_at = tick;
            let event = ControllersEvent::Autoscale { master: manager.process.master, app: scaler.app };
            ctx.at(tick, Event::Controllers(event));
        }
    }

    /// Runs one sync of the workload's HorizontalPodAutoscaler, and scales the workload if necessary.
    pub(super) fn sync(&mut self, app: AppId, manager: &ControllerContext<'_>, ctx: &mut Ctx<'_>) {
        let Some(index) = self.index_of(app) else { return };
        if self.scalers[index].next_sync_at != ctx.now {
            return;
        }
        self.scalers[index].next_sync_at = Time::NEVER;
        let hpa = self.scalers[index].hpa;
        match metrics_available_at(hpa, manager, ctx) {
            Some(from) if from <= ctx.now => {}
            // The HPA does not scale without metrics, so postpone the sync until the metrics pipeline has recovered.
            Some(from) => return self.schedule_sync(index, from, manager, ctx),
            None => return,
        }
        let measured_at = Time::ZERO + ctx.now.since(Time::ZERO + METRICS_SERVER_RESOLUTION);
        let groups = Arc::clone(&self.scalers[index].groups);
        if let Some(change) = groups.iter().filter_map(|id| ctx.spec.groups[*id].next_change(measured_at)).min() {
            self.schedule_sync(index, change + METRICS_SERVER_RESOLUTION, manager, ctx);
        }
        let current =
            ctx.store.deployments().at(app, manager.watch_revision).map_or(0, |deployment| deployment.replicas);
        let (request_rate_micros, is_partial) = stated_load(&groups, measured_at, ctx);
        let mut load = HpaObservedLoad { request_rate_micros, ready_pods: 0, unready_pods: 0 };
        for pod in ctx.store.pods_of(app) {
            if let Some(object) = manager.cached_pod(*pod, ctx).filter(|object| object.is_live()) {
                load.ready_pods += u32::from(object.ready);
                load.unready_pods += u32::from(!object.ready);
            }
        }
        // The HPA ignores a workload that is scaled to zero, and has no metrics for one without a Ready pod.
        if current == 0 || load.ready_pods == 0 {
            return;
        }
        // If part of the load is unknown, the stated part can show that more pods are needed, but not that the initial
        // ones are too many.
        let floor = if is_partial { ctx.spec.apps[app].replicas.min(current) } else { 0 };
        let desired = load.desired_replicas(current, hpa.target.micros()).max(floor);
        let (added_pods, factor) = SCALE_UP_LIMIT;
        let limit = (current + added_pods).max(current * factor);
        let (stabilized, held_until) = self.scalers[index].stabilize_recommendation(desired, ctx.now);
        let next = if desired > current { desired.min(limit) } else { stabilized.min(current) }.clamp(hpa.min, hpa.max);
        if let Some(until) = held_until {
            self.schedule_sync(index, until, manager, ctx);
        }
        if next != current {
            ctx.write(manager.process.client, Change::Scale { app, replicas: next }, ReplyPolicy::Never);
            // Sync again after one HPA period, in case the scale request failed or more scaling is needed.
            self.schedule_sync(index, ctx.now + HPA_SYNC_PERIOD, manager, ctx);
        }
    }
}

impl HpaState {
    /// Adds a recommendation to the stabilization window. Returns the highest one in the window and, if that exceeds
    /// `desired_replicas`, when it expires.
    fn stabilize_recommendation(&mut self, desired_replicas: u32, now: Time) -> (u32, Option<Time>) {
        if self.recommendations.last().is_none_or(|(_, last)| *last != desired_replicas) {
            self.recommendations.push((now, desired_replicas));
        }
        // Returns when the HPA's replica recommendation at `index` leaves the scale-down stabilization window. The
        // window counts from the last sync that made it, which is one sync period before the next entry in `history`.
        let expiry_of = |index: usize, history: &[(Time, u32)]| {
            history
                .get(index + 1)
                .map(|(next, _)| Time::ZERO + (*next + SCALE_DOWN_WINDOW).since(Time::ZERO + HPA_SYNC_PERIOD))
        };
        while expiry_of(0, &self.recommendations).is_some_and(|expiry| expiry <= now) {
            self.recommendations.remove(0);
        }
        // Among equal recommendations, `max_by_key` returns the last, which is the one that expires last.
        let entries = self.recommendations.iter().map(|(_, replicas)| *replicas).enumerate();
        let (index, highest) = entries.max_by_key(|(_, replicas)| *replicas).unwrap_or((0, desired_replicas));
        (highest, expiry_of(index, &self.recommendations).filter(|_| highest > desired_replicas))
    }
}

/// Returns the request rate of `groups` that the user stated, in millionths of a request per second, and whether that
/// omits clients whose rate is assumed. A group's `steps` are always stated.
fn stated_load(groups: &[GroupId], at: Time, ctx: &Ctx<'_>) -> (u64, bool) {
    let (mut rate, mut is_partial) = (0, false);
    for group in groups.iter().map(|id| &ctx.spec.groups[*id]) {
        if group.is_rate_assumed && group.steps.iter().all(|step| at < Time::ZERO + step.at) {
            is_partial = true;
        } else {
            rate += group.rate_at(at).micros();
        }
    }
    (rate, is_partial)
}

/// Returns when metrics are available to the HPA, or `None` if the workload that serves them, such as metrics-server,
/// has no Ready pod.
fn metrics_available_at(hpa: HpaSpec, manager: &ControllerContext<'_>, ctx: &Ctx<'_>) -> Option<Time> {
    let Some(source) = hpa.metrics else { return Some(ctx.now) };
    let ready =
        ctx.store.pods_of(source).iter().filter_map(|pod| manager.cached_pod(*pod, ctx)).filter(|pod| pod.is_healthy());
    let metrics_at = |since: Time| if since == Time::ZERO { Time::ZERO } else { since + METRICS_SERVER_RESOLUTION };
    ready.map(|pod| metrics_at(pod.ready_since)).min()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Rate;

    fn hpa_observed_load(requests_per_sec: u64, ready_pods: u32, unready_pods: u32) -> HpaObservedLoad {
        HpaObservedLoad { request_rate_micros: Rate::per_sec(requests_per_sec).micros(), ready_pods, unready_pods }
    }

    /// Source: `replica_calculator_test.go`. A usage ratio within 0.1 of 1 changes nothing, and unready pods damp a
    /// scale-up.
    #[test]
    fn the_hpa_does_not_scale_within_ten_percent_of_its_target() {
        let target = Rate::per_sec(50).micros();
        assert_eq!(hpa_observed_load(165, 3, 0).desired_replicas(3, target), 3);
        assert_eq!(hpa_observed_load(166, 3, 0).desired_replicas(3, target), 4);
        assert_eq!(hpa_observed_load(135, 3, 0).desired_replicas(3, target), 3);
        assert_eq!(hpa_observed_load(100, 3, 0).desired_replicas(3, target), 2);
    }

    #[test]
    fn the_hpa_counts_unready_pods_as_idle_when_scaling_up() {
        let target = Rate::per_sec(50).micros();
        assert_eq!(hpa_observed_load(200, 2, 2).desired_replicas(4, target), 4, "two pods are still starting");
        assert_eq!(hpa_observed_load(400, 2, 2).desired_replicas(4, target), 8);
    }

    #[test]
    fn the_hpa_scales_down_only_after_the_stabilization_window() {
        let at = |seconds| Time::ZERO + Span::secs(seconds);
        let hpa = HpaSpec { min: 1, max: 9, target: Rate::per_sec(1), metrics: None };
        let mut scaler = HpaState {
            app: AppId(0),
            hpa,
            groups: Arc::default(),
            recommendations: vec![(at(0), 6)],
            next_sync_at: Time::NEVER,
        };
        assert_eq!(scaler.stabilize_recommendation(2, at(60)), (6, Some(at(345))));
        assert_eq!(scaler.stabilize_recommendation(4, at(75)), (6, Some(at(345))));
        assert_eq!(
            scaler.stabilize_recommendation(2, at(345)),
            (4, Some(at(630))),
            "the window starts at the last recommendation of 4, at 330 s"
        );
        assert_eq!(scaler.stabilize_recommendation(2, at(630)), (2, None));
    }
}
