//! Requests that fail after connecting: an ingress controller or frontend cannot forward them, or a pod with a faulty
//! template returns an error. These failures are sampled as fractions of the request count, which is exact for Poisson
//! arrivals.

use std::sync::Arc;

use super::ClientGroup;
use crate::base::Span;
use crate::engine::draws::Draw;
use crate::world::ids::{PodId, SetId};
use crate::world::messages::fact::LossCause;
use crate::world::spec::Spec;
use crate::world::traffic::numeric::sum_adjacent_duplicates;
use crate::world::traffic::requests::batches::sample_losses_by_cause;
use crate::world::traffic::requests::mode::RequestMode;
use crate::world::traffic::requests::service_time::ServiceTimeByCpuLoad;
use crate::world::traffic::requests::time_at_risk::PodAndLossCause;
use crate::world::traffic::routing::backends::Backends;
use crate::world::traffic::shares::request_shares::{PodRequestFraction, RequestDistribution};

/// Adds the pods' server errors to `loss_fractions` and merges duplicates. Values are fractions of the requests that
/// reach a pod.
fn with_server_errors(
    group: &ClientGroup,
    shares: &[PodRequestFraction],
    mut loss_fractions: Vec<(PodAndLossCause, f64)>,
    backends: &Backends,
) -> Arc<[(PodAndLossCause, f64)]> {
    let server_errors = |share: &PodRequestFraction| {
        let errors = group.error_fraction(share.pod, backends);
        (errors > 0.0).then_some(((Some(share.pod), LossCause::ServerError), share.fraction * errors))
    };
    if backends.may_return_errors {
        loss_fractions.extend(shares.iter().filter_map(server_errors));
    }
    loss_fractions.sort_by_key(|(risk, _)| *risk);
    sum_adjacent_duplicates(&mut loss_fractions);
    loss_fractions.into()
}

/// Request metrics for a set of pods.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct PodRequestMetrics {
    /// Requests per second that the pods receive.
    pub rate: f64,
    /// The fraction of requests answered with an error.
    pub errors: f64,
    /// The p99 latency of the slowest pod.
    pub p99: Span,
}

/// Returns the request rate, error rate and p99 latency of a ReplicaSet's pods, or `None` if they get no requests.
pub(crate) fn replica_set_metrics<'g>(
    groups: impl Iterator<Item = &'g ClientGroup>,
    set: SetId,
    backends: &Backends,
    spec: &Spec,
) -> Option<PodRequestMetrics> {
    let (mut rate, mut errors, mut p99) = (0.0, 0.0, Span::ZERO);
    for group in groups.filter(|group| group.mode != RequestMode::Streams) {
        let shares = group.pod_fractions();
        for share in shares.iter().filter(|share| backends.pods[share.pod].replica_set == set) {
            let (pod_rate, profile) =
                (share.fraction * group.arrival_process.rate.as_f64(), backends.serving_behaviour_of(share.pod));
            let warm = backends.pods[share.pod].is_at_full_speed();
            rate += pod_rate;
            errors += pod_rate * profile.error_fraction;
            let time = ServiceTimeByCpuLoad::new(&spec.apps[profile.app], warm, spec.groups[group.id].timeout)
                .for_cpu_contention(backends.cpus_contended);
            p99 = p99.max(time.slowed_by(profile.slowdown_factor).quantile(0.99));
        }
    }
    (rate > 0.0).then(|| PodRequestMetrics { rate, errors: errors / rate, p99 })
}

impl ClientGroup {
    /// Recomputes how connected requests are distributed over pods, and which fractions of them still fail.
    pub(crate) fn update_distribution(&mut self, backends: &Backends) {
        let shares = self.outcome_totals.request_shares();
        let Some(tier) = &self.proxy_tier else {
            if backends.may_return_errors {
                self.downstream_losses = with_server_errors(self, &shares, Vec::new(), backends);
            }
            self.shares = RequestDistribution::PerPod(shares);
            return;
        };
        let (mut shares, lost) = tier.forward_shares(&shares);
        if backends.may_return_errors || !lost.is_empty() || !self.downstream_losses.is_empty() {
            self.downstream_losses = with_server_errors(self, &shares, lost, backends);
        }
        let all: f64 = shares.iter().map(|share| share.fraction).sum();
        shares.iter_mut().for_each(|share| share.fraction /= all);
        self.shares = RequestDistribution::PerPod(shares.into());
    }

    /// Returns every way in which a request can currently be lost, both when connecting and afterwards.
    pub(crate) fn possible_loss_causes(&self) -> Vec<PodAndLossCause> {
        let mut risks = self.outcome_totals.possible_loss_causes();
        risks.extend(self.downstream_losses.iter().map(|(risk, _)| *risk));
        risks
    }

    /// Whether every request that connects still fails afterwards, allowing for rounding error.
    pub(crate) fn all_fail_downstream(&self) -> bool {
        self.post_connect_loss_fraction() > 1.0 - 1e-9
    }

    pub(crate) fn post_connect_loss_fraction(&self) -> f64 {
        self.downstream_losses.iter().map(|(_, share)| share).sum::<f64>().min(1.0)
    }

    /// Samples how many of `request_count` successfully connected requests still fail. Returns each cause with the
    /// sampled number of failures and its statistical mean.
    #[inline]
    pub(crate) fn sample_downstream_losses(
        &self,
        request_count: u64,
        expected_request_count: f64,
        draw: &mut Draw,
    ) -> Vec<(PodAndLossCause, u64, f64)> {
        if self.downstream_losses.is_empty() {
            return Vec::new();
        }
        let all_fail = self.shares.per_pod_request_shares().is_empty();
        sample_losses_by_cause(&self.downstream_losses, request_count, expected_request_count, all_fail, draw)
    }

    /// Samples which pod answers a request sent to `connected_pod` (which may be a proxy), or why the request fails.
    pub(crate) fn sample_answering_pod(
        &self,
        connected_pod: PodId,
        backends: &Backends,
        draw: &mut Draw,
    ) -> Result<PodId, PodAndLossCause> {
        let pod = match &self.proxy_tier {
            None => connected_pod,
            Some(tier) => match tier.connect_outcomes_of(connected_pod) {
                Some(outcomes) => outcomes.sample_outcome(draw.unit())?.pod,
                None => return Err((Some(connected_pod), LossCause::NoEndpoint)),
            },
        };
        let errors = self.error_fraction(pod, backends);
        if errors > 0.0 && draw.unit() < errors { Err((Some(pod), LossCause::ServerError)) } else { Ok(pod) }
    }
}
