//! Why an exposure lasted: somebody who has to pass the news on was away.
//!
//! News of a pod goes from its kubelet through the controller manager to kube-proxies and routers. A chain of causes tells
//! how an exposure began; that one of these heard nothing meanwhile is no event in it.

use super::trace::Trace;
use crate::base::Span;
use crate::world::ids::NodeId;
use crate::world::messages::fact::Fact;
use crate::world::store::{ApiError, Component};
use crate::world::tables::watch::ClientKind;

/// An absence is told if it fills more than one of so many parts of the exposure. Our choice: a change of leaders
/// (17 s) counts in the 100 s for which a lost node then goes unnoticed, a connection that is made anew does not.
const LEAST_PART: u64 = 10;

/// From the fact at one place of the history to that at another, or to the end of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stretch {
    pub(crate) from: usize,
    pub(crate) to: Option<usize>,
}

impl Stretch {
    fn shared_with(self, other: Stretch, trace: &Trace) -> Span {
        let end = |stretch: Stretch| stretch.to.map_or(trace.end, |to| trace.records[to].at);
        let from = trace.records[self.from.max(other.from)].at;
        end(self).min(end(other)).max(from).since(from)
    }

    pub(crate) fn length(self, trace: &Trace) -> Span {
        self.shared_with(self, trace)
    }

    /// The last request to the API that timed out in it: news may have hung there, too.
    pub(crate) fn last_time_out(self, trace: &Trace) -> Option<usize> {
        let mut places = self.from..self.to.unwrap_or(trace.records.len());
        places.rfind(|place| trace.records[*place].fact == Fact::ApiFailed { error: ApiError::Timeout })
    }
}

/// The longest exposure of a run, and the absence that tells most about it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unheard {
    pub(crate) exposure: Stretch,
    pub(crate) absence: Stretch,
}

/// Who passes news of pods on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Messenger {
    Client(ClientKind),
    /// Whichever leads.
    ControllerManager,
}

impl Messenger {
    fn runs_on(self, host: Option<NodeId>) -> bool {
        matches!(self, Messenger::Client(ClientKind::Kubelet(node) | ClientKind::Proxy(node) | ClientKind::Router(_, node))
            if Some(node) == host)
    }
}

impl Unheard {
    /// Nothing where nobody was away for long.
    pub(crate) fn of(trace: &Trace) -> Option<Unheard> {
        let exposures = stretches(trace, |fact| match *fact {
            Fact::ExposureBegan { group, pod, loss } => Some(((group, pod, loss), true)),
            Fact::ExposureEnded { group, pod, loss } => Some(((group, pod, loss), false)),
            _ => None,
        });
        let ((_, pod, _), exposure) = exposures.into_iter().max_by_key(|(_, stretch)| stretch.length(trace))?;
        let host = pod.and_then(|pod| *trace.hosts.get(pod)?);
        let absences = stretches(trace, |fact| away(fact, host)).into_iter().filter_map(|(who, absence)| {
            let (back, shared) = (absence.to?, absence.shared_with(exposure, trace));
            let was_awaited = exposure.to.is_none_or(|end| back < end);
            // Whoever is lost with the pod's own machine is how it began, unless its end had to wait for them.
            let tells = shared * LEAST_PART > exposure.length(trace) && (was_awaited || !who.runs_on(host));
            tells.then_some(((was_awaited, shared), absence))
        });
        absences.max_by_key(|(weight, _)| *weight).map(|(_, absence)| Unheard { exposure, absence })
    }
}

/// Who goes away with this fact (`true`) or is back, of those who tell of pods on this host.
fn away(fact: &Fact, host: Option<NodeId>) -> Option<(Messenger, bool)> {
    match *fact {
        Fact::ClientServed { client, served } => {
            let tells = match client {
                ClientKind::Kubelet(node) => Some(node) == host,
                ClientKind::Proxy(_) | ClientKind::Router(..) => true,
                ClientKind::Elected(..) | ClientKind::Operator(_) => false,
            };
            tells.then_some((Messenger::Client(client), !served))
        }
        Fact::LeaseLost { component: Component::ControllerManager, .. } => Some((Messenger::ControllerManager, true)),
        Fact::LeaseTaken { component: Component::ControllerManager, .. } => Some((Messenger::ControllerManager, false)),
        _ => None,
    }
}

/// All stretches of the things that facts begin (`true`) and end.
fn stretches<T: PartialEq>(trace: &Trace, edge: impl Fn(&Fact) -> Option<(T, bool)>) -> Vec<(T, Stretch)> {
    let (mut all, mut open) = (Vec::new(), Vec::<(T, usize)>::new());
    for (place, record) in trace.records.iter().enumerate() {
        let Some((thing, begins)) = edge(&record.fact) else { continue };
        match (open.iter().position(|(other, _)| *other == thing), begins) {
            (None, true) => open.push((thing, place)),
            (Some(known), false) => all.push((thing, Stretch { from: open.swap_remove(known).1, to: Some(place) })),
            (Some(_), true) | (None, false) => {}
        }
    }
    all.extend(open.into_iter().map(|(thing, from)| (thing, Stretch { from, to: None })));
    all
}
