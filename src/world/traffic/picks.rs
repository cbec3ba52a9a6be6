//! Endpoint selection: the possible outcomes of a client's new connection and their probabilities.

use std::borrow::Cow;
use std::sync::Arc;

use super::backends::{Answer, Backends};
use super::elsewhere::Fails;
use super::exposure::{Peril, order};
use super::target_classes::{ClassSnapshot, Forwarding, Via};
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
    /// Whether the load balancer's retries make up for every failure of some pod, so that `bad` does not list that pod.
    pub(super) hides_failures: bool,
    /// If set, `good` has one path per pod and class of this workload's node targets, and those paths name no node.
    classes: Option<(AppId, Arc<[ClassSnapshot]>)>,
}

impl Picks {
    /// Every connection fails in this way.
    pub(super) fn failing(peril: Peril) -> Picks {
        Picks { bad: vec![(peril, 1.0)], ..Picks::default() }
    }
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
        let add = |pod, part| self.add_pod(Path { via: Some(node), pod }, part, backends);
        if let Err(loss) = forward(node, app, ExternalPolicy::Cluster, views, backends, add) {
            self.bad.push(((None, loss), 1.0));
        }
        if self.bad.len() > 1 {
            self.merge();
        }
    }
    /// Computes the outcome probabilities for external clients that use the workload's load balancer. `patience` is
    /// their request timeout.
    pub(super) fn from_outside(app: AppId, patience: Span, backends: &Backends, ctx: &Ctx<'_>) -> Picks {
        let Some(balancer) = backends.balancer(app).filter(|balancer| !balancer.targets().is_empty()) else {
            return Picks::failing((None, Loss::NoTarget));
        };
        let (mut picks, targets) = (Picks::default(), balancer.targets().len() as f64);
        let retries = ctx.spec.apps[app].balancer.as_ref().filter(|spec| spec.next_tries > 0);
        let mut fails = Vec::new();
        for pod in balancer.pods() {
            let before = picks.bad.len();
            picks.add_pod(Path { via: None, pod }, 1.0 / targets, backends);
            if retries.is_some() {
                Fails::of(&picks.bad[before..], 1.0 / targets).add_to(&mut fails, 1);
            }
        }
        let mut classes = Vec::new();
        for (id, class) in balancer.classes() {
            let (first_path, before, share) = (picks.good.len(), picks.bad.len(), f64::from(class.members) / targets);
            match &class.forwarding {
                Forwarding::Fails(loss) => picks.bad.push(((None, *loss), share)),
                // Every node that is reachable from outside gets the same answer from a pod as the load balancer would.
                Forwarding::To(pods) => {
                    pods.iter().for_each(|&(pod, part)| picks.add_pod(Path { via: None, pod }, share * part, backends));
                }
            }
            if retries.is_some() {
                Fails::of(&picks.bad[before..], share).add_to(&mut fails, class.members as usize);
            }
            classes.push(ClassSnapshot { id, members: class.members, paths: first_path..picks.good.len() });
        }
        picks.classes = (!classes.is_empty()).then(|| (app, classes.into()));
        if let Some(spec) = retries {
            picks.try_elsewhere(&fails, spec.next_tries + 1, spec.silences(patience));
        }
        picks.merge();
        picks
    }
    /// Returns the classes of node targets that the paths go through, if any.
    pub(super) fn classes(&self) -> Option<Arc<[ClassSnapshot]>> {
        self.classes.as_ref().map(|(_, classes)| classes.clone())
    }
    /// Splits `good` by the class of node targets that the paths go through.
    pub(super) fn good_by_via(&self) -> impl Iterator<Item = (Via, &[(Path, f64)])> {
        let classes = self.classes.as_ref().map_or(&[][..], |(_, classes)| classes);
        let direct = &self.good[..classes.first().map_or(self.good.len(), |class| class.paths.start)];
        let classed = classes.iter().map(|class| (Via::Class(class.id), &self.good[class.paths.clone()]));
        std::iter::once((Via::Direct, direct)).chain(classed)
    }
    /// Returns the same probabilities with a separate path for each node target, from which a connection can be sampled.
    pub(super) fn per_target(&self, backends: &Backends) -> Cow<'_, Picks> {
        let Some((app, classes)) = &self.classes else { return Cow::Borrowed(self) };
        let Some(balancer) = backends.balancer(*app) else { return Cow::Borrowed(self) };
        let mut good = self.good[..classes[0].paths.start].to_vec();
        for target in balancer.targets() {
            let Target::Node(node) = *target else { continue };
            let Some(class) = classes.iter().find(|class| Some(class.id) == balancer.class_of(node)) else { continue };
            let via_node =
                |(path, part): &(Path, f64)| (Path { via: Some(node), pod: path.pod }, part / f64::from(class.members));
            good.extend(self.good[class.paths.clone()].iter().map(via_node));
        }
        Cow::Owned(Picks { good, bad: self.bad.clone(), hides_failures: self.hides_failures, classes: None })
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

/// Returns what a node target does with the connections that the workload's load balancer sends to it.
pub(super) fn forwarding(
    node: NodeId,
    app: AppId,
    policy: ExternalPolicy,
    views: &Views,
    backends: &Backends,
) -> Forwarding {
    if !backends.enters(node) {
        return Forwarding::Fails(Loss::BlackHole);
    }
    let mut pods = Vec::new();
    match forward(node, app, policy, views, backends, |pod, part| pods.push((pod, part))) {
        Ok(()) => Forwarding::To(pods),
        Err(loss) => Forwarding::Fails(loss),
    }
}

/// Calls `add` with each pod that the node's kube-proxy rules forward to and its probability. If there is none, returns
/// how the connection fails.
fn forward(
    node: NodeId,
    app: AppId,
    policy: ExternalPolicy,
    views: &Views,
    backends: &Backends,
    mut add: impl FnMut(PodId, f64),
) -> Result<(), Loss> {
    // Without a matching rule, the packet is sent to the unassigned Service IP and dropped.
    let view = views.get(node, app).filter(|view| view.is_synced() && !view.is_between()).ok_or(Loss::BlackHole)?;
    let set = |pod| backends.pods.get(pod).map_or(SetId(0), |process| process.set);
    let mut found = false;
    let add = |pod, part| {
        found = true;
        add(pod, part);
    };
    let without_endpoint = match policy {
        ExternalPolicy::Cluster => {
            view.spread(|_| true, set, add);
            Loss::NoEndpoint
        }
        // With `externalTrafficPolicy: Local` and no local endpoint, kube-proxy drops the packet: `pkg/proxy/iptables`.
        ExternalPolicy::Local => {
            view.spread(|pod| backends.pods.get(pod).is_some_and(|process| process.node() == Some(node)), set, add);
            Loss::BlackHole
        }
    };
    if found { Ok(()) } else { Err(without_endpoint) }
}
