//! Endpoint selection: the possible outcomes of a client's new connection and their probabilities.

use std::sync::Arc;

use super::backends::{Answer, Backends};
use super::elsewhere::Fails;
use super::exposure::{Peril, order};
use super::view::Views;
use crate::base::Span;
use crate::world::ids::{AppId, NodeId, PodId, SetId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::Loss;
use crate::world::spec::ExternalPolicy;
use crate::world::tables::targets::Target;

/// The route of a connection: the destination pod, and the node whose kube-proxy rules forward it (`None` if direct).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Path {
    pub(super) via: Option<NodeId>,
    pub(super) pod: PodId,
}

impl Path {
    /// Whether the path goes through this load balancer target.
    pub(super) fn is_by(&self, target: Target) -> bool {
        match target {
            Target::Node(node) => self.via == Some(node),
            Target::Pod(pod) => self.via.is_none() && self.pod == pod,
        }
    }
}

/// The probabilities of each outcome of a new connection. They sum to 1.
#[derive(Clone, Debug, Default)]
pub(super) struct Picks {
    /// Paths on which the connection succeeds, with their probabilities.
    pub(super) good: Vec<(Path, f64)>,
    /// Ways in which the connection fails, with their probabilities.
    pub(super) bad: Vec<(Peril, f64)>,
}

impl Picks {
    /// Computes the outcome probabilities for a client that connects through a node's kube-proxy rules.
    pub(super) fn from_node(node: NodeId, app: AppId, views: &Views, backends: &Backends) -> Picks {
        let mut picks = Picks::default();
        picks.follow_node(node, app, views, backends);
        picks
    }
    /// Like `from_node`, but overwrites `self` to reuse its allocations.
    pub(super) fn follow_node(&mut self, node: NodeId, app: AppId, views: &Views, backends: &Backends) {
        self.good.clear();
        self.bad.clear();
        if backends.nameless {
            return self.bad.push(((None, Loss::Dns), 1.0));
        }
        self.add_node(node, app, ExternalPolicy::Cluster, 1.0, views, backends);
        if self.bad.len() > 1 {
            self.merge();
        }
    }
    /// Computes the outcome probabilities for external clients that use the workload's load balancer. `patience` is
    /// their request timeout.
    pub(super) fn from_outside(app: AppId, patience: Span, views: &Views, backends: &Backends, ctx: &Ctx<'_>) -> Picks {
        let mut picks = Picks::default();
        let targets = ctx.targets.of(app);
        if targets.is_empty() {
            picks.bad.push(((None, Loss::NoTarget), 1.0));
        }
        let balancer = ctx.spec.apps[app].balancer.as_ref();
        let policy = balancer.map_or(ExternalPolicy::Cluster, |balancer| balancer.policy);
        let share = 1.0 / targets.len().max(1) as f64;
        let mut fails = Vec::with_capacity(targets.len());
        for target in targets {
            let before = picks.bad.len();
            match *target {
                Target::Pod(pod) => picks.add_pod(Path { via: None, pod }, share, backends),
                Target::Node(node) if !backends.enters(node) => picks.bad.push(((None, Loss::BlackHole), share)),
                Target::Node(node) => picks.add_node(node, app, policy, share, views, backends),
            }
            fails.push(Fails::of(&picks.bad[before..], share));
        }
        if let Some(balancer) = balancer.filter(|balancer| balancer.next_tries > 0 && !targets.is_empty()) {
            picks.try_elsewhere(&fails, balancer.next_tries + 1, balancer.silences(patience));
        }
        picks.merge();
        picks
    }
    fn add_node(
        &mut self,
        node: NodeId,
        app: AppId,
        policy: ExternalPolicy,
        share: f64,
        views: &Views,
        backends: &Backends,
    ) {
        let Some(view) = views.get(node, app).filter(|view| view.is_synced() && !view.is_between()) else {
            // No rule matches the packet, so it is sent to the unassigned Service IP and dropped.
            return self.bad.push(((None, Loss::BlackHole), share));
        };
        let set = |pod| backends.pods.get(pod).map_or(SetId(0), |process| process.set);
        self.good.reserve(view.len());
        let mut found = false;
        let mut add = |pod, part| {
            found = true;
            self.add_pod(Path { via: Some(node), pod }, part, backends);
        };
        let nobody = match policy {
            ExternalPolicy::Cluster => {
                view.spread(share, |_| true, set, &mut add);
                Loss::NoEndpoint
            }
            // With `externalTrafficPolicy: Local` and no local endpoint, kube-proxy drops the packet:
            // `pkg/proxy/iptables`.
            ExternalPolicy::Local => {
                let is_here = |pod| backends.pods.get(pod).is_some_and(|process| process.node() == Some(node));
                view.spread(share, is_here, set, &mut add);
                Loss::BlackHole
            }
        };
        if !found {
            self.bad.push(((None, nobody), share));
        }
    }
    #[inline]
    fn add_pod(&mut self, path: Path, share: f64, backends: &Backends) {
        match backends.answer(path.via, path.pod) {
            Answer::Serves => self.good.push((path, share)),
            Answer::Refuses => self.bad.push(((Some(path.pod), Loss::Refused), share)),
            Answer::Silent => self.bad.push(((Some(path.pod), Loss::BlackHole), share)),
        }
    }
    fn merge(&mut self) {
        self.bad.sort_by_key(|(peril, _)| order(peril));
        self.bad.dedup_by(|later, first| {
            let same = later.0 == first.0;
            if same {
                first.1 += later.1;
            }
            same
        });
    }
    /// Returns a copy adjusted for stale conntrack entries. `stale` gives the fraction of attempts misrouted to each
    /// pod.
    pub(super) fn with_stale(&self, stale: &[(PodId, f64)], via: NodeId, backends: &Backends) -> Picks {
        let mut picks = self.clone();
        let mut met = 0.0;
        let mut astray = Vec::new();
        for (pod, share) in stale.iter().copied() {
            let loss = match backends.answer(Some(via), pod) {
                Answer::Serves => continue,
                Answer::Refuses => Loss::Refused,
                Answer::Silent => Loss::BlackHole,
            };
            met += share;
            astray.push(((Some(pod), loss), share));
        }
        picks.good.iter_mut().for_each(|(_, share)| *share *= 1.0 - met);
        picks.bad.iter_mut().for_each(|(_, share)| *share *= 1.0 - met);
        picks.bad.extend(astray);
        picks.merge();
        picks
    }
    /// Returns the unresponsive pods, each with its probability of being selected.
    pub(super) fn holes(&self) -> Arc<[(PodId, f64)]> {
        let hole =
            |((pod, loss), part): &(Peril, f64)| pod.filter(|_| *loss == Loss::BlackHole).map(|pod| (pod, *part));
        self.bad.iter().filter_map(hole).collect()
    }
    /// Returns the probability that a new connection succeeds.
    pub(super) fn served(&self) -> f64 {
        if self.bad.is_empty() { 1.0 } else { self.good.iter().map(|(_, share)| share).sum() }
    }
    /// Returns the probability that a new connection succeeds and stays open, because its pod is not draining.
    pub(super) fn keeping(&self, backends: &Backends) -> f64 {
        if self.bad.is_empty() && self.good.iter().all(|(path, _)| !backends.is_announcing(path.pod)) {
            return if self.good.is_empty() { 0.0 } else { 1.0 };
        }
        self.good.iter().filter(|(path, _)| !backends.is_announcing(path.pod)).map(|(_, share)| share).sum()
    }
    /// Returns the outcome selected by `luck`, a uniform sample in [0, 1).
    pub(super) fn pick(&self, luck: f64) -> Result<Path, Peril> {
        let mut left = luck;
        for (path, share) in &self.good {
            if left < *share {
                return Ok(*path);
            }
            left -= share;
        }
        for (peril, share) in &self.bad {
            if left < *share {
                return Err(*peril);
            }
            left -= share;
        }
        // Rounding left the probabilities summing to slightly less than 1.
        match (self.good.last(), self.bad.last()) {
            (Some((path, _)), _) => Ok(*path),
            (None, Some((peril, _))) => Err(*peril),
            (None, None) => Err((None, Loss::NoEndpoint)),
        }
    }
    /// Whether a new connection can be routed to the pod, successfully or not.
    pub(super) fn names(&self, pod: PodId) -> bool {
        self.good.iter().any(|(path, _)| path.pod == pod) || self.bad.iter().any(|((bad, _), _)| *bad == Some(pod))
    }
}
