//! Apps of thousands of pods that all serve: what one of them changes costs that pod alone.
//!
//! While the clients of a group find every endpoint answering, each sends every pod the same part. Then no list says
//! where requests go, only who was there from when until when. As soon as anything else is met, the lists are made again.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::backends::{Answer, Backends};
use super::groups::{Client, Group, Manner, Seat, Share};
use super::settle::Past;
use super::view::{View, Views};
use crate::base::Time;
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::Connections;
use crate::world::store::Revision;

/// Fewer pods than this are listed: a short list costs less, most of all in memory.
const LEAST: usize = 1000;

/// Where a group's answered requests go.
#[derive(Clone, Debug)]
pub(super) enum Shares {
    /// Share by share.
    Listed(Arc<[Share]>),
    /// To each of a client's crowd the same part of all: that part, client by client.
    Even(Arc<[f64]>),
}

/// The pods that one client picks from.
#[derive(Clone, Debug, Default)]
pub(super) struct Crowd {
    /// Each stay of a pod by its beginning, with its end; [`Time::NEVER`] while it lasts.
    stays: BTreeMap<(PodId, Time), Time>,
    /// Pods that are there now.
    count: usize,
}

/// When a pod was in the crowd of each client.
pub(super) struct Stays(Vec<Vec<(Time, Time)>>);

impl Shares {
    /// Those that are listed.
    pub(super) fn listed(&self) -> &[Share] {
        match self {
            Shares::Listed(shares) => shares,
            Shares::Even(_) => &[],
        }
    }
}

impl Crowd {
    fn of(pods: impl Iterator<Item = PodId>, now: Time) -> Crowd {
        let stays: BTreeMap<(PodId, Time), Time> = pods.map(|pod| ((pod, now), Time::NEVER)).collect();
        Crowd { count: stays.len(), stays }
    }
    fn stays_of(&self, pod: PodId) -> impl DoubleEndedIterator<Item = (Time, Time)> + '_ {
        self.stays.range((pod, Time::ZERO)..=(pod, Time::NEVER)).map(|((_, from), until)| (*from, *until))
    }
    /// Whether a pod is there now.
    fn has(&self, pod: PodId) -> bool {
        self.stays_of(pod).next_back().is_some_and(lasts)
    }
    fn comes(&mut self, pod: PodId, now: Time) {
        if !self.has(pod) {
            self.stays.insert((pod, now), Time::NEVER);
            self.count += 1;
        }
    }
    fn leaves(&mut self, pod: PodId, now: Time) {
        let last = self.stays.range_mut((pod, Time::ZERO)..=(pod, Time::NEVER)).next_back();
        if let Some((_, until)) = last.filter(|(_, until)| **until == Time::NEVER) {
            *until = now;
            self.count -= 1;
        }
    }
    /// No request to a pod is under way any more.
    fn is_cut_off(&mut self, pod: PodId, now: Time) {
        let there = self.has(pod);
        let stays: Vec<Time> = self.stays_of(pod).map(|(from, _)| from).collect();
        for from in stays {
            self.stays.remove(&(pod, from));
        }
        if there {
            self.stays.insert((pod, now), Time::NEVER);
        }
    }
    /// Forgets the stays that were over by then, once they are as many as those that last.
    fn forget(&mut self, before: Time) {
        if self.stays.len() > 2 * self.count {
            self.stays.retain(|_, until| *until > before);
        }
    }
}

impl Past {
    /// The part of these requests that went to a pod, or passed it.
    pub(super) fn part_at(&self, pod: PodId, stays: &Stays) -> f64 {
        match &self.shares {
            Shares::Listed(shares) => {
                shares.iter().filter(|share| share.passes(pod)).map(|share| share.part).sum::<f64>()
            }
            Shares::Even(parts) => {
                let there = |stays: &Vec<(Time, Time)>| stays.iter().any(|stay| was_there(*stay, self.flow.from));
                parts.iter().zip(&stays.0).filter(|(_, stays)| there(stays)).map(|(part, _)| part).sum::<f64>()
            }
        }
    }
}

fn was_there((from, until): (Time, Time), at: Time) -> bool {
    from <= at && at < until
}

/// Whether all that a client picks from serve, and are many.
fn is_crowd(client: &Client, app: AppId, views: &Views) -> bool {
    let Seat::Node(node) = client.seat else { return false };
    client.picks.good.len() >= LEAST
        && client.picks.bad.is_empty()
        && client.stale.is_empty()
        && views.get(node, app).is_some_and(View::is_even)
}

fn lasts((_, until): (Time, Time)) -> bool {
    until == Time::NEVER
}

/// The shares of all pods in crowds, by their stays.
fn listed(parts: &[f64], crowds: &[Crowd], counts: impl Fn((Time, Time)) -> bool) -> Vec<Share> {
    let of = |(part, crowd): (&f64, &Crowd)| {
        let there = crowd.stays.iter().filter(|((_, from), until)| counts((*from, **until)));
        there.map(|((pod, _), _)| (*pod, *part)).collect::<Vec<_>>()
    };
    let mut all: Vec<(PodId, f64)> = parts.iter().zip(crowds).flat_map(of).collect();
    all.sort_by_key(|(pod, _)| *pod);
    all.dedup_by(|later, first| {
        let same = later.0 == first.0;
        first.1 += if same { later.1 } else { 0.0 };
        same
    });
    all.into_iter().map(|(pod, part)| Share { target: None, front: None, pod, part }).collect()
}

impl Group {
    /// Begins to follow crowds, where each of its clients finds one.
    pub(super) fn gather(&mut self, views: &Views, backends: &Backends, ctx: &Ctx<'_>) {
        let are_crowds = |clients: &[Client]| clients.iter().all(|client| is_crowd(client, self.app, views));
        let may = !self.clients.is_empty()
            && are_crowds(&self.clients)
            && self.tier.is_none()
            && self.manner == Manner::Counts
            && ctx.spec.groups[self.id].connections == Connections::New
            && !backends.nameless
            && !backends.flawed
            && !backends.lists;
        if may {
            let pods = |client: &Client| Crowd::of(client.picks.good.iter().map(|(path, _)| path.pod), ctx.now);
            self.crowds = self.clients.iter().map(pods).collect();
            self.even_out();
        }
    }

    fn even_out(&mut self) {
        let clients = self.crowds.len() as f64;
        self.shares = Shares::Even(self.crowds.iter().map(|crowd| 1.0 / crowd.count as f64 / clients).collect());
    }

    /// Follows a node's rules from one revision of the slices to another. Where not all that they name serve, or none are
    /// followed, that is nothing, and lists are needed.
    pub(super) fn follows_rules(
        &mut self,
        (node, from, to): (NodeId, Revision, Revision),
        views: &Views,
        backends: &Backends,
        ctx: &Ctx<'_>,
    ) -> bool {
        if self.crowds.is_empty() {
            return false;
        }
        let (Ok(place), app) = (self.place_of(Seat::Node(node)), self.app) else { return false };
        let Some(crowd) = self.crowds.get_mut(place) else { return false };
        let Some(view) = views.get(node, app).filter(|view| view.is_even()) else { return false };
        for pod in ctx.store.endpoints_touched(from, to).filter(|pod| ctx.store.pods().app(*pod) == app) {
            if !view.names(pod) {
                crowd.leaves(pod, ctx.now);
            } else if backends.answer(Some(node), pod) == Answer::Serves {
                crowd.comes(pod, ctx.now);
            } else {
                return false;
            }
        }
        let goes_on = crowd.count >= LEAST;
        if goes_on {
            self.even_out();
        }
        goes_on
    }

    /// Whether crowds stay what they are although this pod has changed.
    pub(super) fn follows_pod(&self, pod: PodId, backends: &Backends) -> bool {
        let serves = |(client, crowd): (&Client, &Crowd)| {
            !crowd.has(pod) || backends.answer(client.seat.node(), pod) == Answer::Serves
        };
        !self.crowds.is_empty() && self.clients.iter().zip(&self.crowds).all(serves)
    }

    /// Follows crowds no longer; whether it did. What they stood for is listed.
    pub(super) fn disperse(&mut self) -> bool {
        if self.crowds.is_empty() {
            return false;
        }
        self.shares = Shares::Listed(self.shares_now().into());
        let crowds = std::mem::take(&mut self.crowds);
        for past in &mut self.past {
            if let Shares::Even(parts) = &past.shares {
                let at = past.flow.from;
                past.shares = Shares::Listed(listed(parts, &crowds, |stay| was_there(stay, at)).into());
            }
        }
        true
    }

    /// Where answered requests go now, share by share.
    pub(super) fn shares_now(&self) -> Vec<Share> {
        match &self.shares {
            Shares::Listed(shares) => shares.to_vec(),
            Shares::Even(parts) => listed(parts, &self.crowds, lasts),
        }
    }

    /// The first pod that answers now.
    pub(super) fn first_pod(&self) -> Option<PodId> {
        let there = |crowd: &Crowd| {
            let first = crowd.stays.iter().find(|((_, from), until)| lasts((*from, **until)));
            first.map(|((pod, _), _)| *pod)
        };
        match &self.shares {
            Shares::Listed(shares) => shares.first().map(|share| share.pod),
            Shares::Even(_) => self.crowds.iter().filter_map(there).min(),
        }
    }

    /// The part of answered requests that passes a pod now, or is answered by it.
    pub(super) fn part_now(&self, pod: PodId) -> f64 {
        match &self.shares {
            Shares::Listed(shares) => {
                shares.iter().filter(|share| share.passes(pod)).map(|share| share.part).sum::<f64>()
            }
            Shares::Even(parts) => {
                parts.iter().zip(&self.crowds).filter(|(_, crowd)| crowd.has(pod)).map(|(part, _)| part).sum::<f64>()
            }
        }
    }

    /// When a pod was in its clients' crowds.
    #[inline]
    pub(super) fn stays_of(&self, pod: PodId) -> Stays {
        if self.crowds.is_empty() {
            return Stays(Vec::new());
        }
        Stays(self.crowds.iter().map(|crowd| crowd.stays_of(pod).collect()).collect())
    }

    /// The pods of all crowds whose requests may be under way.
    pub(super) fn crowded_pods(&self) -> impl Iterator<Item = PodId> + '_ {
        let asked = |stay| self.past.iter().any(|past| was_there(stay, past.flow.from));
        let of = move |crowd: &'_ Crowd| {
            let stays = crowd.stays.iter().filter(|((_, from), until)| asked((*from, **until)));
            stays.map(|((pod, _), _)| *pod).collect::<Vec<PodId>>()
        };
        self.crowds.iter().flat_map(of)
    }

    /// No request to a pod is under way any more.
    pub(super) fn is_cut_off(&mut self, pod: PodId, now: Time) {
        self.crowds.iter_mut().for_each(|crowd| crowd.is_cut_off(pod, now));
        for past in &mut self.past {
            if let Shares::Listed(shares) = &mut past.shares
                && shares.iter().any(|share| share.passes(pod))
            {
                *shares = shares.iter().filter(|share| !share.passes(pod)).copied().collect();
            }
        }
    }

    /// Forgets who was there before the oldest requests that may be under way.
    pub(super) fn forget_stays(&mut self, now: Time) {
        let oldest = self.past.iter().map(|past| past.flow.from).min().unwrap_or(now);
        self.crowds.iter_mut().for_each(|crowd| crowd.forget(oldest));
    }
}
