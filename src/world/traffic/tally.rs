//! What all clients of a group meet, added up: a change that one client sees costs that client's part alone.
//!
//! Parts are counted by their exact value, so that the sums depend neither on the order of changes nor on how many
//! there were.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::backends::{Answer, Backends};
use super::connections::Slot;
use super::exposure::{Peril, order};
use super::flows::{Flow, Flows};
use super::groups::{Client, Manner, Seat, Share};
use crate::base::Time;
use crate::world::ids::NodeId;
use crate::world::messages::fact::Loss;

/// One client's part.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Part {
    /// Where its answered requests go, in order.
    flows: Vec<Flow>,
    /// What its new connections meet that are lost, unless it is looked at each time.
    bad: Vec<(Peril, f64)>,
    /// The ways in which its requests can be lost.
    perils: Vec<Peril>,
    /// All its requests fail.
    fails: bool,
    /// Some of its new connections are served.
    hopes: bool,
    /// What it meets changes with each request or with time: it is looked at whenever requests are settled.
    restless: bool,
    /// It opens connections again, and none of its requests can be lost meanwhile: how many it has opened matters
    /// only when something else changes for it.
    pub(super) refills: bool,
}

/// The sum of all clients' parts.
#[derive(Clone, Debug, Default)]
pub(super) struct Tally {
    flows: Flows,
    bad: BTreeMap<(Peril, u64), u64>,
    perils: BTreeMap<Peril, u64>,
    failing: usize,
    hopeful: usize,
    restless: BTreeSet<Seat>,
    refilling: BTreeSet<Seat>,
}

impl Part {
    /// A client's part as things stand.
    pub(super) fn of(client: &Client, manner: Manner, idempotent: bool, now: Time, backends: &Backends) -> Part {
        let holes = |((pod, loss), _): &(Peril, f64)| pod.is_some() && *loss == Loss::BlackHole;
        let from_node = client.seat.node().is_some();
        let has_stale = !client.stale.is_empty();
        let leaves = from_node && client.picks.bad.iter().any(holes);
        let streams = manner == Manner::Streams;
        let moves = !streams && !client.pool.is_plain(backends);
        let safe = client.picks.bad.is_empty() && !has_stale && !client.pool.has_broken(backends);
        let refills = moves && safe;
        let restless = has_stale || leaves || moves && !safe;
        Part {
            flows: flows(client, backends),
            bad: if restless || safe { Vec::new() } else { client.picks.bad.clone() },
            perils: perils(client, streams, idempotent, now, backends),
            fails: client.picks.good.is_empty() && !client.pool.has_live(backends),
            hopes: !client.picks.good.is_empty(),
            restless: restless && !streams,
            refills,
        }
    }
}

/// Where a client's answered requests go.
fn flows(client: &Client, backends: &Backends) -> Vec<Flow> {
    let target = |via| if client.seat == Seat::Outside { via } else { None };
    let picked = client.pool.picked();
    let new = if picked > 0.0 { client.picks.good.len() } else { 0 };
    let mut flows: Vec<Flow> = Vec::with_capacity(new + client.pool.open.len());
    if picked > 0.0 {
        flows.extend(client.picks.good.iter().map(|(path, part)| Flow::new(target(path.via), path.pod, part * picked)));
    }
    let answered = client.pool.parts().filter(|(open, _)| matches!(open.slot(backends), Slot::Live | Slot::Told));
    answered.for_each(|(open, part)| flows.push(Flow::new(target(open.path.via), open.path.pod, part)));
    flows.sort_unstable();
    flows
}

/// The ways in which a client's request, stream or next opening of a connection can be lost.
fn perils(client: &Client, streams: bool, idempotent: bool, now: Time, backends: &Backends) -> Vec<Peril> {
    let mut perils = Vec::new();
    // A stream that meets a closed door is opened elsewhere, as long as there is an elsewhere.
    if !streams || client.picks.good.is_empty() {
        perils.extend(client.picks.bad.iter().map(|(peril, _)| *peril));
    }
    for open in &client.pool.open {
        match open.slot(backends) {
            Slot::Live | Slot::Told => {}
            Slot::Dead => perils.push((Some(open.path.pod), Loss::BlackHole)),
            Slot::Broken if idempotent => {}
            Slot::Broken => perils.push((Some(open.path.pod), Loss::Reset)),
        }
    }
    if streams || perils.is_empty() && client.stale.is_empty() {
        return perils;
    }
    for pod in client.stale.met(now) {
        match backends.answer(client.seat.node(), pod) {
            Answer::Serves => {}
            Answer::Refuses => perils.push((Some(pod), Loss::Refused)),
            Answer::Silent => perils.push((Some(pod), Loss::BlackHole)),
        }
    }
    // Each source is in order already, and this sort keeps what is.
    perils.sort_by_key(order);
    perils.dedup();
    perils
}

impl Tally {
    /// A client's part is another than it was.
    pub(super) fn replace(&mut self, seat: Seat, old: &Part, new: &Part) {
        if old != new {
            self.flows.replace(&old.flows, &new.flows);
            self.subtract(seat, old);
            self.add(seat, new);
        }
    }
    fn add(&mut self, seat: Seat, part: &Part) {
        for (peril, share) in &part.bad {
            *self.bad.entry((*peril, share.to_bits())).or_default() += 1;
        }
        for peril in &part.perils {
            *self.perils.entry(*peril).or_default() += 1;
        }
        self.failing += usize::from(part.fails);
        self.hopeful += usize::from(part.hopes);
        if part.restless {
            self.restless.insert(seat);
        }
        if part.refills {
            self.refilling.insert(seat);
        }
    }
    /// A client with this part is gone.
    pub(super) fn remove(&mut self, seat: Seat, part: &Part) {
        self.flows.replace(&part.flows, &[]);
        self.subtract(seat, part);
    }
    fn subtract(&mut self, seat: Seat, part: &Part) {
        for (peril, share) in &part.bad {
            take(&mut self.bad, &(*peril, share.to_bits()));
        }
        for peril in &part.perils {
            take(&mut self.perils, peril);
        }
        self.failing -= usize::from(part.fails);
        self.hopeful -= usize::from(part.hopes);
        if part.restless {
            self.restless.remove(&seat);
        }
        if part.refills {
            self.refilling.remove(&seat);
        }
    }

    /// Whether every pool stays as it is, whatever is sent.
    pub(super) fn is_at_rest(&self) -> bool {
        self.restless.is_empty() && self.refilling.is_empty()
    }
    /// Whether no new connection can be lost.
    pub(super) fn is_safe(&self) -> bool {
        self.bad.is_empty() && self.restless.is_empty()
    }
    /// The clients that are looked at each time, in order.
    #[inline]
    pub(super) fn restless(&self) -> Vec<Seat> {
        if self.restless.is_empty() { Vec::new() } else { self.restless.iter().copied().collect() }
    }
    /// Of the clients that open connections again those on a node, or all.
    pub(super) fn refilling(&self, at: Option<NodeId>) -> Vec<Seat> {
        let due = |seat: &Seat| seat.minds(at);
        match at {
            Some(node) if self.refilling.contains(&Seat::Node(node)) => vec![Seat::Node(node)],
            Some(_) if matches!(self.refilling.first(), Some(Seat::Node(_))) => Vec::new(),
            Some(_) | None => self.refilling.iter().copied().filter(due).collect(),
        }
    }
    /// What the other clients' new connections meet that are lost: client by client, added up.
    pub(super) fn bad(&self) -> impl Iterator<Item = (Peril, f64)> + '_ {
        self.bad.iter().map(|((peril, share), count)| (*peril, f64::from_bits(*share) * *count as f64))
    }
    /// The ways in which a request can be lost.
    pub(super) fn perils(&self) -> Vec<Peril> {
        if self.perils.is_empty() { Vec::new() } else { self.perils.keys().copied().collect() }
    }
    /// Whether so many clients are all whose requests all fail.
    pub(super) fn all_fail(&self, clients: usize) -> bool {
        clients > 0 && self.failing == clients
    }
    /// Whether some client's new connections are served.
    pub(super) fn hopes(&self) -> bool {
        self.hopeful > 0
    }
    /// Where answered requests go, by target and pod; all parts together are 1.
    pub(super) fn shares(&mut self) -> Arc<[Share]> {
        self.flows.shares()
    }
}

fn take<K: Ord>(counts: &mut BTreeMap<K, u64>, key: &K) {
    if let Some(count) = counts.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(key);
        }
    }
}
