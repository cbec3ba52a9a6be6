//! Failures after a request has reached the pod that the client connected to: a front tier fails to forward it, or a
//! pod with a faulty template returns an error. With Poisson arrivals, splitting the count by probability is exact.

use std::sync::Arc;

use super::backends::Backends;
use super::crowd::Shares;
use super::exposure::Peril;
use super::groups::{Group, Manner, Share};
use super::service_time::ServiceTimes;
use crate::base::Span;
use crate::engine::Draw;
use crate::world::ids::{PodId, SetId};
use crate::world::messages::fact::Loss;
use crate::world::spec::Spec;

/// Adds the pods' server errors to `lost` and merges duplicates. Values are fractions of the requests that reach a pod.
fn errors(shares: &[Share], mut lost: Vec<(Peril, f64)>, backends: &Backends) -> Arc<[(Peril, f64)]> {
    let of = |share: &Share| {
        let errors = backends.sort(share.pod).errors;
        (errors > 0.0).then_some(((Some(share.pod), Loss::ServerError), share.part * errors))
    };
    lost.extend(shares.iter().filter_map(of));
    lost.sort_by_key(|(peril, _)| *peril);
    lost.dedup_by(|later, first| {
        let same = later.0 == first.0;
        if same {
            first.1 += later.1;
        }
        same
    });
    lost.into()
}

/// Request metrics for a set of pods.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Served {
    /// Requests per second.
    pub rate: f64,
    /// The fraction of requests answered with an error.
    pub errors: f64,
    /// The p99 latency of the slowest pod.
    pub p99: Span,
}

/// Returns the metrics of the requests that `groups` send to the ReplicaSet's pods, or `None` if there are none.
pub(super) fn served<'g>(
    groups: impl Iterator<Item = &'g Group>,
    set: SetId,
    backends: &Backends,
    spec: &Spec,
) -> Option<Served> {
    let (mut rate, mut errors, mut p99) = (0.0, 0.0, Span::ZERO);
    for group in groups.filter(|group| group.manner != Manner::Streams) {
        for share in group.shares_now().iter().filter(|share| backends.pods[share.pod].set == set) {
            let (of, sort) = (share.part * group.clock.rate.as_f64(), backends.sort(share.pod));
            let warm = backends.pods[share.pod].is_warm();
            rate += of;
            errors += of * sort.errors;
            let time =
                ServiceTimes::new(&spec.apps[sort.app], warm, spec.groups[group.id].timeout).when(backends.works);
            p99 = p99.max(time.slowed(sort.slower).quantile(0.99));
        }
    }
    (rate > 0.0).then(|| Served { rate, errors: errors / rate, p99 })
}

impl Group {
    /// Recomputes how successfully connected requests are distributed over pods, and which fractions of them still
    /// fail.
    pub(super) fn share_out(&mut self, backends: &Backends) {
        let shares = self.tally.shares();
        let Some(tier) = &self.tier else {
            if backends.flawed {
                self.beyond = errors(&shares, Vec::new(), backends);
            }
            self.shares = Shares::Listed(shares);
            return;
        };
        let (mut shares, lost) = tier.carry_on(&shares);
        self.beyond = errors(&shares, lost, backends);
        let all: f64 = shares.iter().map(|share| share.part).sum();
        shares.iter_mut().for_each(|share| share.part /= all);
        self.shares = Shares::Listed(shares.into());
    }

    /// Returns every way in which a request can currently be lost, both when connecting and afterwards.
    pub(super) fn perils(&self) -> Vec<Peril> {
        let mut perils = self.tally.perils();
        perils.extend(self.beyond.iter().map(|(peril, _)| *peril));
        perils
    }

    /// Whether every request that connects still fails afterwards, allowing for rounding error.
    pub(super) fn all_lost_beyond(&self) -> bool {
        self.lost_beyond() > 1.0 - 1e-9
    }

    /// Returns the fraction of requests that connect successfully but still fail.
    pub(super) fn lost_beyond(&self) -> f64 {
        self.beyond.iter().map(|(_, share)| share).sum::<f64>().min(1.0)
    }

    /// Samples how many successfully connected requests fail for each cause. Returns `(cause, count, expected count)`.
    #[inline]
    pub(super) fn split_beyond(&self, (count, mean): (u64, f64), draw: &mut Draw) -> Vec<(Peril, u64, f64)> {
        if self.beyond.is_empty() {
            return Vec::new();
        }
        let (mut left, mut share) = (count, 1.0);
        let last = if self.shares.listed().is_empty() { self.beyond.len() } else { 0 };
        let split = self.beyond.iter().enumerate().map(|(place, (peril, part))| {
            let all = place + 1 == last;
            let count = if all { left } else { draw.binomial(left, (part / share).min(1.0)) };
            (left, share) = (left - count, share - part);
            (*peril, count, mean * part)
        });
        split.collect()
    }

    /// Samples the final pod of a request that connected to `picked`, or the way in which the request fails.
    pub(super) fn end_of(&self, picked: PodId, backends: &Backends, draw: &mut Draw) -> Result<PodId, Peril> {
        let pod = match &self.tier {
            None => picked,
            Some(tier) => match tier.of(picked) {
                Some(picks) => picks.pick(draw.unit())?.pod,
                None => return Err((Some(picked), Loss::NoEndpoint)),
            },
        };
        Group::error_at(pod, backends, draw).map_or(Ok(pod), Err)
    }

    /// Samples whether the pod answers one request with a server error.
    fn error_at(pod: PodId, backends: &Backends, draw: &mut Draw) -> Option<Peril> {
        let errors = backends.sort(pod).errors;
        (errors > 0.0 && draw.unit() < errors).then_some((Some(pod), Loss::ServerError))
    }
}
