//! Replica counts of the canary and stable ReplicaSets, and how they scale towards their targets.

use crate::base::{Span, Time};
use crate::world::ids::{AppId, SetId};
use crate::world::messages::reported::ReportedState;

// The names of earlier releases.
pub use self::{ReplicaSetCounts as Count, next_scaling_step as toward};

/// A ReplicaSet's desired and available replica counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplicaSetCounts {
    /// The desired count, `spec.replicas`.
    pub spec: u32,
    /// Number of pods that have been Ready for `minReadySeconds`.
    pub available: u32,
}

/// Returns a ReplicaSet's counts, and the next time at which one of its Ready pods reaches `min_ready` (`Time::NEVER`
/// if none is waiting).
pub fn count(app: AppId, set: SetId, min_ready: Span, seen: &ReportedState<'_>) -> (ReplicaSetCounts, Time) {
    let store = seen.store();
    let mut next = Time::NEVER;
    let mut available = 0;
    for pod in store.pods_of(app).iter().map(|pod| store.pods().now(*pod)) {
        if pod.set != set || !pod.is_healthy() {
            continue;
        }
        match pod.ready_since + min_ready {
            at if at <= seen.now => available += 1,
            at => next = next.min(at),
        }
    }
    (ReplicaSetCounts { spec: store.sets().now(set).replicas, available }, next)
}

/// Returns the next scaling operation towards the `wanted` canary and stable counts, within the surge and
/// unavailability limits. The result is whether to scale the canary (else the stable ReplicaSet) and its new count.
/// Source: argo-rollouts `utils/replicaset/canary.go`, `CalculateReplicaCountsForBasicCanary`.
pub fn next_scaling_step(
    (canary, stable): (ReplicaSetCounts, ReplicaSetCounts),
    wanted: (u32, u32),
    replicas: u32,
    (surge, unavailable): (u32, u32),
) -> Option<(bool, u32)> {
    // Pods that are already being scaled down do not count as available (`GetReplicasForScaleDown`).
    let capped = |of: ReplicaSetCounts| ReplicaSetCounts { available: of.available.min(of.spec), ..of };
    let (canary, stable) = (capped(canary), capped(stable));
    let room = (replicas + surge).saturating_sub(canary.spec + stable.spec);
    if canary.spec < wanted.0 && room > 0 {
        return Some((true, (canary.spec + room).min(wanted.0)));
    }
    if stable.spec < wanted.1 && room > 0 {
        return Some((false, (stable.spec + room).min(wanted.1)));
    }
    let spare = (canary.available + stable.available).saturating_sub(replicas.saturating_sub(unavailable));
    let fewer = |of: ReplicaSetCounts, wanted: u32| {
        let unhealthy = of.spec.saturating_sub(of.available);
        let gone = (unhealthy + spare).min(of.spec.saturating_sub(wanted));
        (gone > 0).then(|| of.spec - gone)
    };
    // Scale down only a ReplicaSet above its target: the unavailable pods of a growing one are still starting.
    if let Some(to) = fewer(stable, wanted.1) {
        return Some((false, to));
    }
    fewer(canary, wanted.0).map(|to| (true, to))
}

/// Returns the canary and stable replica counts that best approximate `weight` (in percent) without a traffic router.
/// The total may exceed `replicas` by one if `surges`. For weights from 1 to 99, each ReplicaSet keeps at least one pod
/// unless there is only one in total. Source: argo-rollouts `utils/replicaset/canary.go`,
/// `approximateWeightedCanaryStableReplicaCounts`.
pub fn split(replicas: u32, weight: u32, surges: bool) -> (u32, u32) {
    let whole = weight == 0 || weight >= 100;
    let may_be_none = whole || (replicas == 1 && !surges);
    // Candidate `(canary, total)` pairs list the larger canary count first, so that it wins a tie.
    let (least, most) = (replicas * weight / 100, (replicas * weight).div_ceil(100));
    let totals = [(replicas, true), (replicas + 1, surges)].into_iter().filter(|(_, allowed)| *allowed);
    let options = totals.flat_map(|(total, _)| [(most, total), (least, total)]);
    let keeps_both = |(canary, total): &(u32, u32)| may_be_none || (*canary > 0 && canary < total);
    // Distance between a candidate's share of canary pods and the canary weight, in percentage points.
    let off = |(canary, total): &(u32, u32)| f64::from((canary * 100).abs_diff(weight * total)) / f64::from(*total);
    let nearest = options.filter(keeps_both).reduce(|best, next| if off(&next) < off(&best) { next } else { best });
    nearest.map_or((0, replicas), |(canary, total)| (canary, total - canary))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Source: argo-rollouts `utils/replicaset/canary.go`, `approximateWeightedCanaryStableReplicaCounts`.
    #[test]
    fn replica_counts_approximate_the_canary_weight_and_keep_a_stable_pod_until_the_end() {
        assert_eq!(split(10, 10, true), (1, 9));
        assert_eq!(split(10, 5, true), (1, 10), "one of eleven is nearer to 5 % than one of ten");
        assert_eq!(split(2, 60, true), (2, 1), "two thirds are nearer than a half");
        assert_eq!(split(2, 60, false), (1, 1));
        assert_eq!(split(1, 5, true), (1, 1));
        assert_eq!(split(1, 95, true), (1, 1));
        assert_eq!(split(3, 50, false), (2, 1), "of two equally near the larger");
        assert_eq!((split(4, 0, true), split(4, 100, true)), ((0, 4), (4, 0)));
        assert_eq!(split(1, 40, false), (0, 1));
    }

    fn desired_and_available(spec: u32, available: u32) -> ReplicaSetCounts {
        ReplicaSetCounts { spec, available }
    }

    /// Scales a canary rollout until it reaches `target_counts`, with pods available at once. Returns the final canary
    /// and stable counts, the fewest available pods and the most pods in total.
    fn scale_canary_to_completion(
        target_counts: (u32, u32),
        replicas: u32,
        surge_and_unavailable: (u32, u32),
    ) -> ((u32, u32), u32, u32) {
        let (mut canary, mut stable) = (desired_and_available(0, 0), desired_and_available(replicas, replicas));
        let (mut fewest, mut most) = (replicas, replicas);
        while let Some((of_canary, to)) =
            next_scaling_step((canary, stable), target_counts, replicas, surge_and_unavailable)
        {
            let of = if of_canary { &mut canary } else { &mut stable };
            // Assume the worst case: removed pods disappear before new ones become available.
            of.available = of.available.min(to);
            of.spec = to;
            fewest = fewest.min(canary.available + stable.available);
            most = most.max(canary.spec + stable.spec);
            canary.available = canary.spec;
            stable.available = stable.spec;
        }
        ((canary.spec, stable.spec), fewest, most)
    }

    #[test]
    fn without_a_router_scaling_respects_max_surge_and_max_unavailable() {
        assert_eq!(scale_canary_to_completion((2, 8), 10, (3, 2)), ((2, 8), 10, 12));
        assert_eq!(scale_canary_to_completion((10, 0), 10, (3, 2)).0, (10, 0));
        let (end, fewest, most) = scale_canary_to_completion((10, 0), 10, (0, 1));
        assert_eq!((end, fewest, most), ((10, 0), 9, 10));
    }

    #[test]
    fn pods_already_being_scaled_down_are_not_counted_again() {
        let (canary, stable) = (desired_and_available(5, 2), desired_and_available(6, 8));
        assert_eq!(next_scaling_step((canary, stable), (10, 0), 10, (1, 2)), None);
    }

    #[test]
    fn a_canary_that_never_becomes_available_respects_max_unavailable() {
        let (canary, stable) = (desired_and_available(2, 0), desired_and_available(8, 8));
        assert_eq!(next_scaling_step((canary, stable), (5, 5), 10, (0, 2)), None);
    }
}
