//! Disruption controller: maintains the status of each PodDisruptionBudget (PDB).
//!
//! Source: `pkg/controller/disruption/disruption.go` `trySync`, `getExpectedPodCount`, `buildDisruptedPodMap`,
//! `countHealthyPods`, `updatePdbStatus`, `failSafe`.

use super::cache::PodCache;
use super::context::ControllerContext;
use super::workqueue::Workqueue;
use super::{ControllersEvent, ReconcileKey};
use crate::base::{Id, Span, Time};
use crate::world::ids::BudgetId;
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::spec::app::{PdbRule, PdbSpec, PodController};
use crate::world::store::change::Change;
use crate::world::store::objects::{DisruptedPod, PdbObject};

/// If a pod's eviction was granted but its deletion has not begun after this long, it counts as healthy again.
/// Source: `disruption.go` `DeletionTimeout`.
const EVICTED_POD_DELETE_TIMEOUT: Span = Span::secs(120);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct PdbPodCounts {
    /// Number of pods that the PDB selects, including terminating ones.
    pub(super) pods: u32,
    /// Sum of `spec.replicas` of the workloads that have a pod selected by the PDB.
    pub(super) expected_replicas: u32,
    /// Number of selected pods that are Ready, not terminating and not granted an eviction.
    pub(super) healthy: u32,
}

/// Computes a PDB's status as (`expectedPods`, `desiredHealthy`, `disruptionsAllowed`).
pub(super) fn compute_pdb_status(rule: PdbRule, counts: PdbPodCounts) -> (u32, u32, u32) {
    let expected = if rule.needs_scale() { counts.expected_replicas } else { counts.pods };
    let desired = rule.counts(expected).required;
    let allowed = if expected == 0 { 0 } else { counts.healthy.saturating_sub(desired) };
    (expected, desired, allowed)
}

/// Returns the PDB's status as computed from the cache, and when its earliest `disruptedPods` entry expires.
pub(super) fn desired_pdb_status(
    pdb_id: BudgetId,
    cache: &PodCache,
    manager: &ControllerContext<'_>,
    ctx: &Ctx<'_>,
) -> Option<(PdbObject, Option<Time>)> {
    let pdb = ctx.spec.budgets.get(pdb_id.index())?;
    let observed = ctx.store.budgets().at(pdb_id, manager.watch_revision)?;
    let mut counts = count_pdb_pods(pdb, cache, manager, ctx);
    let mut disrupted: Vec<DisruptedPod> = Vec::new();
    for entry in &observed.disrupted {
        let Some(pod) = manager.cached_pod(entry.pod, ctx).filter(|pod| pod.deleting.is_none()) else { continue };
        if entry.at + EVICTED_POD_DELETE_TIMEOUT >= ctx.now {
            disrupted.push(*entry);
        }
        if entry.at + EVICTED_POD_DELETE_TIMEOUT > ctx.now && pod.is_healthy() {
            // `counts` can lack the pod: a runbook may have changed the selector, or the cache is still being updated.
            counts.healthy = counts.healthy.saturating_sub(1);
        }
    }
    let recheck = disrupted.iter().map(|entry| entry.at + EVICTED_POD_DELETE_TIMEOUT).min();
    let (expected, desired, allowed) = compute_pdb_status(pdb.rule, counts);
    let sync_fails = pdb.rule.needs_scale() && ctx.spec.lacks_scale(pdb);
    let allowed = if sync_fails { 0 } else { allowed };
    Some((PdbObject { allowed, healthy: counts.healthy, desired, expected, disrupted }, recheck))
}

fn count_pdb_pods(pdb: &PdbSpec, cache: &PodCache, manager: &ControllerContext<'_>, ctx: &Ctx<'_>) -> PdbPodCounts {
    let mut counts = PdbPodCounts::default();
    for app in &pdb.apps {
        let count = cache.workload_counts(*app);
        counts.pods += count.total;
        counts.healthy += count.healthy;
        // Bare pods have no controller, so they add no expected replicas to the PDB (`getExpectedScale`,
        // unmanagedPods).
        if count.total > 0 && ctx.spec.apps[*app].controller != PodController::Unmanaged {
            counts.expected_replicas +=
                ctx.store.deployments().at(*app, manager.watch_revision).map_or(0, |deployment| deployment.replicas);
        }
    }
    counts
}

pub(super) fn enqueue_pdb_if_stale(
    pdb_id: BudgetId,
    cache: &PodCache,
    queue: &mut Workqueue,
    manager: &ControllerContext<'_>,
    ctx: &mut Ctx<'_>,
) {
    if queue.is_queued_or_dirty(ReconcileKey::Budget(pdb_id)) {
        return;
    }
    let Some((status, _)) = desired_pdb_status(pdb_id, cache, manager, ctx) else { return };
    if ctx.store.budgets().at(pdb_id, manager.watch_revision) != Some(&status) {
        queue.add(ReconcileKey::Budget(pdb_id), manager, ctx);
    }
}

pub(super) fn reconcile_pdb(
    pdb_id: BudgetId,
    cache: &PodCache,
    queue: &mut Workqueue,
    manager: &ControllerContext<'_>,
    ctx: &mut Ctx<'_>,
) {
    let Some((status, recheck)) = desired_pdb_status(pdb_id, cache, manager, ctx) else { return };
    if let Some(at) = recheck {
        let event = ControllersEvent::BudgetRecheck { master: manager.process.master, budget: pdb_id };
        ctx.at(at + Span::nanos(1), Event::Controllers(event));
    }
    if ctx.store.budgets().at(pdb_id, manager.watch_revision) == Some(&status) {
        return;
    }
    queue.send_write(ReconcileKey::Budget(pdb_id), build_pdb_status_update(pdb_id, status, manager, ctx), manager, ctx);
}

/// Returns the write that sets a PDB's status. The write fails with a conflict if the PDB has changed since the
/// revision that the controller read.
pub(super) fn build_pdb_status_update(
    budget: BudgetId,
    status: PdbObject,
    manager: &ControllerContext<'_>,
    ctx: &Ctx<'_>,
) -> Change {
    let known = ctx.store.budgets().since(budget).min(manager.watch_revision);
    let PdbObject { allowed, healthy, desired, expected, disrupted } = status;
    Change::BudgetStatus { budget, allowed, healthy, desired, expected, disrupted, known }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::IntOrPercent;

    /// Reference implementation of `compute_pdb_status`, written from the PodDisruptionBudget documentation.
    fn reference_pdb_status(rule: PdbRule, pods: u32, scale: u32, healthy: u32) -> (u32, u32, u32) {
        let up = |percent: u32| (1..=scale.max(1) * 3).find(|n| n * 100 >= scale * percent).unwrap_or(0);
        let share = |percent: u32| if scale * percent == 0 { 0 } else { up(percent) };
        let (expected, desired) = match rule {
            PdbRule::MinAvailable(IntOrPercent::Int(n)) => (pods, n),
            PdbRule::MinAvailable(IntOrPercent::Percent(p)) => (scale, share(p)),
            PdbRule::MaxUnavailable(IntOrPercent::Int(n)) => (scale, scale - n.min(scale)),
            PdbRule::MaxUnavailable(IntOrPercent::Percent(p)) => (scale, scale - share(p).min(scale)),
        };
        let spare = i64::from(healthy) - i64::from(desired);
        (expected, desired, if expected == 0 || spare < 0 { 0 } else { spare as u32 })
    }

    #[test]
    fn pdb_status_matches_the_reference_implementation() {
        let mut cases = 0;
        for scale in 0..=9_u32 {
            for terminating in 0..=2 {
                for healthy in 0..=scale {
                    for n in [0, 1, 2, 5, 9] {
                        for p in [0, 1, 10, 25, 33, 50, 67, 99, 100, 120] {
                            let pods = if scale == 0 { 0 } else { scale + terminating };
                            for rule in [
                                PdbRule::MinAvailable(IntOrPercent::Int(n)),
                                PdbRule::MaxUnavailable(IntOrPercent::Int(n)),
                                PdbRule::MinAvailable(IntOrPercent::Percent(p)),
                                PdbRule::MaxUnavailable(IntOrPercent::Percent(p)),
                            ] {
                                let counts = PdbPodCounts { pods, expected_replicas: scale, healthy };
                                let want = reference_pdb_status(rule, pods, scale, healthy);
                                assert_eq!(compute_pdb_status(rule, counts), want, "{rule:?} {counts:?}");
                                cases += 1;
                            }
                        }
                    }
                }
            }
        }
        assert!(cases >= 500, "{cases}");
    }

    #[test]
    fn pdb_status_matches_the_examples_in_the_kubernetes_docs() {
        // Examples from kubernetes.io, "Specifying a Disruption Budget": with 7 pods, `minAvailable` 50% keeps 4, and
        // `maxUnavailable` 30% allows 3 disruptions.
        let counts = |healthy| PdbPodCounts { pods: 7, expected_replicas: 7, healthy };
        assert_eq!(compute_pdb_status(PdbRule::MinAvailable(IntOrPercent::Percent(50)), counts(7)), (7, 4, 3));
        assert_eq!(compute_pdb_status(PdbRule::MaxUnavailable(IntOrPercent::Percent(30)), counts(7)), (7, 4, 3));
        assert_eq!(compute_pdb_status(PdbRule::MinAvailable(IntOrPercent::Int(7)), counts(7)), (7, 7, 0));
    }
}
