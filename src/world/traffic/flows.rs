//! Where the answered requests of all clients of a group go: each share with how often it occurs.

use std::sync::Arc;

use super::groups::Share;
use crate::world::ids::{NodeId, PodId};

/// The share of a client's requests that goes to a pod, through the load balancer's target if there is one. One number,
/// which orders by target, pod and the share's bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Flow(u128);

impl Flow {
    pub(super) fn new(target: Option<NodeId>, pod: PodId, share: f64) -> Flow {
        let target = target.map_or(0, |node| node.0 + 1);
        Flow(u128::from(target) << 96 | u128::from(pod.0) << 64 | u128::from(share.to_bits()))
    }

    /// Its target and its pod.
    fn way(self) -> u64 {
        (self.0 >> 64) as u64
    }

    /// That of so many clients together.
    fn times(self, count: u32) -> Share {
        let (target, pod) = (((self.0 >> 96) as u32).checked_sub(1).map(NodeId), PodId((self.0 >> 64) as u32));
        Share { target, front: None, pod, part: f64::from_bits(self.0 as u64) * f64::from(count) }
    }
}

/// The flows of all clients, in order.
#[derive(Clone, Debug, Default)]
pub(super) struct Flows {
    counted: Vec<(Flow, u32)>,
    /// What they come to, where that was asked since they last changed.
    shares: Option<Arc<[Share]>>,
}

impl Flows {
    /// A client's flows are others than they were; both are in order. With every endpoint more or less all its shares
    /// change, so the list is made anew in one pass.
    pub(super) fn replace(&mut self, mut old: &[Flow], mut new: &[Flow]) {
        if old == new {
            return;
        }
        self.shares = None;
        let counted = |same: &[Flow]| (same[0], same.len() as u32);
        let is_alone = self.counted.len() == old.len() && self.counted.iter().all(|(_, count)| *count == 1);
        if is_alone {
            self.counted.clear();
            return self.counted.extend(new.chunk_by(Flow::eq).map(counted));
        }
        let mut all = Vec::with_capacity(self.counted.len() + new.len());
        for &(flow, count) in &self.counted {
            while let Some(&first) = new.first().filter(|first| **first < flow) {
                all.push((first, take(&mut new, first)));
            }
            let count = count + take(&mut new, flow) - take(&mut old, flow);
            if count > 0 {
                all.push((flow, count));
            }
        }
        all.extend(new.chunk_by(Flow::eq).map(counted));
        self.counted = all;
    }

    /// Where answered requests go, by target and pod; all parts together are 1.
    pub(super) fn shares(&mut self) -> Arc<[Share]> {
        self.shares.get_or_insert_with(|| shares(&self.counted)).clone()
    }
}

fn shares(counted: &[(Flow, u32)]) -> Arc<[Share]> {
    let ways = || counted.chunk_by(|(one, _), (other, _)| one.way() == other.way());
    let part = |way: &[(Flow, u32)]| way.iter().map(|(flow, count)| flow.times(*count).part).sum::<f64>();
    let (count, all) = ways().fold((0, 0.0), |(count, all), way| (count + 1, all + part(way)));
    let mut ways = ways();
    // Of a known number they are written right where they stay.
    let next = |_: usize| {
        let way = ways.next().unwrap_or(counted);
        Share { part: part(way) / all, ..way[0].0.times(1) }
    };
    (0..count).map(next).collect()
}

/// Takes this flow off the front, as often as it stands there; how often that is.
fn take(flows: &mut &[Flow], flow: Flow) -> u32 {
    let count = flows.iter().take_while(|other| **other == flow).count();
    *flows = &flows[count..];
    count as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_are_those_of_the_clients_that_are_there_now() {
        let flow = |pod, share| Flow::new(None, PodId(pod), share);
        let (even, moved) = ([flow(1, 0.5), flow(2, 0.5)], [flow(0, 0.25), flow(0, 0.25), flow(2, 0.5)]);
        let mut flows = Flows::default();
        flows.replace(&[], &even);
        flows.replace(&[], &even);
        flows.replace(&even, &moved);
        let parts =
            |flows: &mut Flows| flows.shares().iter().map(|share| (share.pod.0, share.part)).collect::<Vec<_>>();
        assert_eq!(parts(&mut flows), [(0, 0.25), (1, 0.25), (2, 0.5)]);
        flows.replace(&even, &[]);
        assert_eq!(parts(&mut flows), [(0, 0.5), (2, 0.5)]);
    }
}
