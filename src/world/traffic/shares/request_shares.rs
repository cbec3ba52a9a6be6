//! Sums, over all clients of a group, the fractions of requests that go to each pod.

use std::sync::Arc;

use crate::world::ids::{NodeId, PodId};
use crate::world::traffic::routing::target_classes::{ClassId, LbNodesTraversed};

/// The fraction of a client group's answered requests that goes to a pod, optionally through a load balancer target.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PodRequestFraction {
    pub(crate) via: LbNodesTraversed,
    /// The ingress controller or frontend pod that these requests pass through, if any.
    pub(crate) proxy_pod: Option<PodId>,
    pub(crate) pod: PodId,
    pub(crate) fraction: f64,
}

impl PodRequestFraction {
    pub(crate) fn goes_to_or_via_pod(&self, pod: PodId) -> bool {
        self.pod == pod || self.proxy_pod == Some(pod)
    }
}

/// How a client group's answered requests are distributed over pods.
#[derive(Clone, Debug)]
pub(crate) enum RequestDistribution {
    /// An explicit fraction of the requests for each pod.
    PerPod(Arc<[PodRequestFraction]>),
    /// Each client spreads its requests evenly over its endpoints. Holds one value per client: the fraction of all
    /// clients' requests that it sends to each endpoint.
    Even(Arc<[f64]>),
}

impl RequestDistribution {
    /// Returns each pod's fraction of the requests, or an empty slice if only one fraction per client is stored.
    pub(crate) fn per_pod_request_shares(&self) -> &[PodRequestFraction] {
        match self {
            RequestDistribution::PerPod(shares) => shares,
            RequestDistribution::Even(_) => &[],
        }
    }
}

/// The fraction of one client's requests that goes to a pod, optionally through a load balancer target. Packed into one
/// integer that sorts by target, then pod, then fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PackedPodRequestFraction(u128);

/// In a packed load balancer target, this bit marks the id of a group of nodes instead of one node's id.
const NODE_SET_BIT: u32 = 1 << 31;

impl PackedPodRequestFraction {
    pub(crate) fn new(via: LbNodesTraversed, pod: PodId, share: f64) -> PackedPodRequestFraction {
        let target = match via {
            LbNodesTraversed::Direct => 0,
            LbNodesTraversed::Node(node) => node.0 + 1,
            LbNodesTraversed::Class(class) => NODE_SET_BIT | class.0,
        };
        PackedPodRequestFraction(u128::from(target) << 96 | u128::from(pod.0) << 64 | u128::from(share.to_bits()))
    }

    /// Returns the upper 64 bits, which identify the load balancer target and the pod.
    fn lb_target_and_pod_bits(self) -> u64 {
        (self.0 >> 64) as u64
    }

    /// Unpacks the value and multiplies its fraction of requests by `count`, the number of clients that have this
    /// value.
    fn unpack_scaled_by(self, count: u32) -> PodRequestFraction {
        let via = match (self.0 >> 96) as u32 {
            0 => LbNodesTraversed::Direct,
            node @ ..NODE_SET_BIT => LbNodesTraversed::Node(NodeId(node - 1)),
            class => LbNodesTraversed::Class(ClassId(class - NODE_SET_BIT)),
        };
        let (pod, share) = (PodId((self.0 >> 64) as u32), f64::from_bits(self.0 as u64));
        PodRequestFraction { via, proxy_pod: None, pod, fraction: share * f64::from(count) }
    }
}

/// Counts the clients that send the same fraction of their requests to the same pod, such as "40 clients each send a
/// third to pod A".
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientCountsByPodRequestFraction {
    share_counts: Vec<(PackedPodRequestFraction, u32)>,
    /// Cached result of `request_shares()`. Cleared when any client's per-pod request fractions change.
    cached_shares: Option<Arc<[PodRequestFraction]>>,
}

impl ClientCountsByPodRequestFraction {
    /// Replaces one client's per-pod request fractions; both slices must be sorted. Adding or removing an endpoint
    /// changes all of a client's fractions, so the list is rebuilt in one pass.
    pub(crate) fn replace(&mut self, mut old: &[PackedPodRequestFraction], mut new: &[PackedPodRequestFraction]) {
        if old == new {
            return;
        }
        self.cached_shares = None;
        let counted = |same: &[PackedPodRequestFraction]| (same[0], same.len() as u32);
        let is_only_client =
            self.share_counts.len() == old.len() && self.share_counts.iter().all(|(_, count)| *count == 1);
        if is_only_client {
            self.share_counts.clear();
            return self.share_counts.extend(new.chunk_by(PackedPodRequestFraction::eq).map(counted));
        }
        let mut all = Vec::with_capacity(self.share_counts.len() + new.len());
        for &(share, count) in &self.share_counts {
            while let Some(&first) = new.first().filter(|first| **first < share) {
                all.push((first, skip_equal(&mut new, first)));
            }
            let count = count + skip_equal(&mut new, share) - skip_equal(&mut old, share);
            if count > 0 {
                all.push((share, count));
            }
        }
        debug_assert!(old.is_empty(), "a client's request fractions are subtracted exactly as they were added");
        all.extend(new.chunk_by(PackedPodRequestFraction::eq).map(counted));
        self.share_counts = all;
    }

    /// Becomes a copy of `other`, and keeps its allocation.
    pub(crate) fn copy(&mut self, other: &ClientCountsByPodRequestFraction) {
        self.share_counts.clone_from(&other.share_counts);
        self.cached_shares.clone_from(&other.cached_shares);
    }

    /// Returns the distribution of answered requests by load balancer target and pod. The fractions sum to 1.
    pub(crate) fn request_shares(&mut self) -> Arc<[PodRequestFraction]> {
        self.cached_shares.get_or_insert_with(|| normalized_fractions(&self.share_counts)).clone()
    }
}

fn normalized_fractions(share_counts: &[(PackedPodRequestFraction, u32)]) -> Arc<[PodRequestFraction]> {
    let mut routes: Vec<PodRequestFraction> = Vec::with_capacity(share_counts.len());
    let mut last_route = None;
    for &(share, count) in share_counts {
        let part = share.unpack_scaled_by(count);
        match routes.last_mut() {
            Some(route) if last_route == Some(share.lb_target_and_pod_bits()) => route.fraction += part.fraction,
            Some(_) | None => routes.push(part),
        }
        last_route = Some(share.lb_target_and_pod_bits());
    }
    let total: f64 = routes.iter().map(|route| route.fraction).sum();
    routes.iter_mut().for_each(|route| route.fraction /= total);
    routes.into()
}

/// Skips the leading items that equal `share`, and returns their number.
fn skip_equal(shares: &mut &[PackedPodRequestFraction], share: PackedPodRequestFraction) -> u32 {
    let count = shares.iter().take_while(|other| **other == share).count();
    *shares = &shares[count..];
    count as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_shares_reflect_only_the_current_clients() {
        let flow = |pod, share| PackedPodRequestFraction::new(LbNodesTraversed::Direct, PodId(pod), share);
        let (even, moved) = ([flow(1, 0.5), flow(2, 0.5)], [flow(0, 0.25), flow(0, 0.25), flow(2, 0.5)]);
        let mut flows = ClientCountsByPodRequestFraction::default();
        flows.replace(&[], &even);
        flows.replace(&[], &even);
        flows.replace(&even, &moved);
        let parts = |flows: &mut ClientCountsByPodRequestFraction| {
            flows.request_shares().iter().map(|share| (share.pod.0, share.fraction)).collect::<Vec<_>>()
        };
        assert_eq!(parts(&mut flows), [(0, 0.25), (1, 0.25), (2, 0.5)]);
        flows.replace(&even, &[]);
        assert_eq!(parts(&mut flows), [(0, 0.5), (2, 0.5)]);
    }
}
