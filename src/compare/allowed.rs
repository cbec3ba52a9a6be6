//! The harm of variants that stay within their limits, which ranks only if it is clearly greater than another's.

use super::row::VariantResult;
use crate::base::Ratio;
use crate::base::{Collect, Span, VecMap};
use crate::compare::ranking::{is_clearly_longer, is_clearly_worse};
use crate::scenario::loading::load::Scenario;
use crate::scenario::workload::objects::ObjectName;
use crate::search::runs::metrics::RunMetrics;

/// What the ranking needs to know about a variant's clients and their limits.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Clients {
    /// The requests per second of all of them, and at least 1.
    rps: f64,
    /// Whether the objective has a limit on the time at risk that is above zero, or a workload has its own.
    limits_time_at_risk: bool,
    /// The mean downtime of each workload that has some, in seconds.
    downtimes: VecMap<ObjectName, f64>,
    /// The variant's `max_lost`, if that is a number.
    pub(crate) max_lost: Option<u64>,
    /// The variant's `max_lost`, if that is a percentage.
    pub(super) lost_share: Option<Ratio>,
}

/// A workload that has clearly more downtime in one variant than in another, with both figures in seconds.
pub(crate) struct Deficit<'v> {
    pub(crate) workload: &'v ObjectName,
    /// Whether the figures are the worst ones, and not the means.
    pub(crate) is_worst: bool,
    pub(crate) own: f64,
    pub(crate) other: f64,
}

impl Clients {
    pub(super) fn of(scenario: &Scenario, runs: &[RunMetrics]) -> Clients {
        let rps: f64 = scenario.spec.groups.iter().map(|group| group.rate.as_f64()).sum();
        let has_limit =
            scenario.criteria.objective.max_exposed > Some(Span::ZERO) || !scenario.time_at_risk_limits().is_empty();
        let mut downtimes = VecMap::new();
        for (app, downtime) in runs.iter().flat_map(RunMetrics::downtimes) {
            let mean: &mut f64 = downtimes.entry(scenario.workload_object_name(app).clone()).or_default();
            *mean += downtime.as_secs_f64() / runs.len() as f64;
        }
        Clients {
            rps: rps.max(1.0),
            limits_time_at_risk: has_limit,
            downtimes,
            max_lost: max_lost_count(scenario),
            lost_share: scenario.criteria.objective.max_lost_share,
        }
    }
}

/// The limit on lost requests, unless the scenario gives it as a percentage.
fn max_lost_count(scenario: &Scenario) -> Option<u64> {
    let objective = &scenario.criteria.objective;
    objective.max_lost.filter(|_| objective.max_lost_share.is_none())
}

impl VariantResult {
    /// Whether all harm that the variant does is allowed.
    pub(crate) fn is_within_limits(&self) -> bool {
        self.passes_on_every_seed() && !self.fails()
    }

    /// The mean downtime of a run's worst workload, in seconds.
    pub(crate) fn mean_downtime(&self) -> f64 {
        self.runs.iter().map(RunMetrics::downtime_s).sum::<f64>() / self.runs.len().max(1) as f64
    }

    /// The first workload that has clearly more downtime than in `other`: on average, or else at worst.
    pub(crate) fn deficit(&self, other: &VariantResult) -> Option<Deficit<'_>> {
        let means = self.clients.downtimes.iter().map(|(workload, own)| {
            let other = other.clients.downtimes.get(workload).copied().unwrap_or_default();
            Deficit { workload, is_worst: false, own: *own, other }
        });
        let theirs = other.worst_downtimes().collect_map();
        let worsts = self.worst_downtimes().map(|(workload, own)| {
            let other = theirs.get(workload).copied().unwrap_or_default();
            Deficit { workload, is_worst: true, own, other }
        });
        means.chain(worsts).find(|deficit| match deficit.is_worst {
            true => is_clearly_worse(deficit.own, deficit.other),
            false => is_clearly_longer(deficit.own, deficit.other),
        })
    }

    fn worst_downtimes(&self) -> impl Iterator<Item = (&ObjectName, f64)> {
        self.workloads.iter().filter_map(|workload| Some((&workload.object, workload.downtime_s?.worst)))
    }

    /// The requests that a run is expected to lose, if that is allowed, in seconds of all its traffic.
    pub(super) fn allowed_loss(&self) -> Option<f64> {
        self.is_within_limits().then(|| self.expected_lost / self.clients.rps)
    }

    /// The median time at risk in seconds, if the objective limits it and the variant keeps that limit.
    pub(super) fn allowed_time_at_risk(&self) -> Option<f64> {
        (self.is_within_limits() && self.clients.limits_time_at_risk).then_some(self.exposed_s.median)
    }
}
