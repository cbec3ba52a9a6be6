//! Chooses whether a client group's requests are counted per interval or simulated individually.

use super::service_time::{longest_modeled_duration, service_time_dist};
use crate::world::ids::AppId;
use crate::world::spec::{Connections, GroupSpec, Settling, Spec};

/// How a client group's requests are simulated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SimulationMode {
    /// Requests are counted per time interval, without an event for each request.
    Aggregated,
    /// Each request is simulated individually, with its own events.
    PerRequest,
    /// Requests are simulated as long-lived streams.
    Streams,
}

/// Whether the workload's concurrency limit can ever be reached, assuming that all in-flight requests go to one pod. A
/// limit that is never reached needs no queue simulation.
fn can_reach_concurrency_limit(app: AppId, spec: &Spec) -> bool {
    let asked = &spec.apps[app];
    let Some(limit) = asked.concurrency else { return false };
    let longest =
        |work| longest_modeled_duration(service_time_dist(asked, work)) * (2 * u64::from(asked.flaw.slower.max(1)));
    let longest = longest(false).max(longest(true)).as_secs_f64();
    let groups = spec.groups.iter().filter(|group| group.app == app);
    let under_way: f64 = groups
        .map(|group| {
            let sent = group.highest_rate().as_f64() * f64::from(group.retries + 1);
            sent * (group.timeout.as_secs_f64() + longest)
        })
        .sum();
    // Poisson arrivals are bursty, so add ten standard deviations, which are practically never exceeded.
    f64::from(limit) < under_way + 10.0 * libm::sqrt(under_way) + 10.0
}

/// Selects the simulation mode. Requests that affect each other, through a queue or retry budget, are simulated
/// individually.
pub(super) fn simulation_mode(spec: &GroupSpec, cluster: &Spec) -> SimulationMode {
    match (spec.connections, spec.settling) {
        (Connections::Stream { .. }, _) => SimulationMode::Streams,
        (Connections::New | Connections::KeptAlive { .. } | Connections::LastUsed, Settling::PerRequest) => {
            SimulationMode::PerRequest
        }
        (Connections::New | Connections::KeptAlive { .. } | Connections::LastUsed, Settling::Interval) => {
            let budget = spec.retries > 0 && spec.retry_budget.is_some();
            if budget || can_reach_concurrency_limit(spec.app, cluster) {
                SimulationMode::PerRequest
            } else {
                SimulationMode::Aggregated
            }
        }
    }
}
