//! How each pod's IP address actually responds to connections, regardless of the pod's status in the API.

use std::collections::BTreeSet;

use crate::base::IdVec;
use crate::world::ids::{AppId, PodId};
use crate::world::spec::needs::{NeedStep, Needs};
use crate::world::spec::traffic::ClientGroupSpec;

/// How a pod's IP address responds to new and existing connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Serving {
    /// The pod has no sandbox, so packets are dropped and connection attempts time out.
    Silent,
    /// The pod has a sandbox but no listener, so connections are refused. Applies during start-up and after exit.
    Refusing,
    /// The pod accepts connections and answers requests.
    Open,
    /// The pod has received SIGTERM but still accepts connections, because it ignores the signal or is still draining.
    Leaving,
    /// The pod has stopped accepting connections and is finishing in-flight requests.
    Closing,
}

/// How each pod's IP address responds to connections.
#[derive(Clone, Debug, Default)]
pub struct ServingTable {
    pods: IdVec<PodId, Serving>,
    /// The ingress controller pods that fail their readiness probe because they have no endpoints yet.
    unsynced: BTreeSet<PodId>,
    /// The workloads that others need and that cannot serve now, in order.
    pub(crate) lacks: Vec<Lack>,
}

/// A needed workload that cannot serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lack {
    pub(crate) target: AppId,
    /// `target`, or the workload without which that cannot serve.
    pub(crate) cause: AppId,
}

impl ServingTable {
    /// Returns how the pod's IP address responds to connections: `Silent` if the pod never started.
    pub fn of(&self, pod: PodId) -> Serving {
        self.pods.get(pod).copied().unwrap_or(Serving::Silent)
    }
    /// Sets the pod's serving state. Only the model of the pod's process should change it.
    pub fn set(&mut self, pod: PodId, serving: Serving) {
        *self.pods.entry(pod, Serving::Silent) = serving;
    }
    /// Whether a kubelet probe of the pod would succeed: it accepts connections and answers.
    pub fn answers(&self, pod: PodId) -> bool {
        matches!(self.of(pod), Serving::Open | Serving::Leaving)
    }
    /// What keeps a workload from taking `step` now.
    #[inline]
    pub(crate) fn lack(&self, needs: &Needs, app: AppId, step: NeedStep) -> Option<Lack> {
        self.lacks.iter().copied().find(|lack| needs.targets(app, step).any(|target| target == lack.target))
    }
    /// The workload for lack of which the requests of `clients` fail at a pod of `app`, or at their proxy.
    pub(crate) fn lacked_by(&self, needs: &Needs, clients: &ClientGroupSpec, app: AppId) -> Option<AppId> {
        let mut path = clients.via.into_iter().chain([app]);
        path.find_map(|app| self.lack(needs, app, NeedStep::Serve)).map(|lack| lack.cause)
    }
    /// Whether the pod is an ingress controller that is not ready until its first endpoint sync.
    pub(crate) fn awaits_sync(&self, pod: PodId) -> bool {
        self.unsynced.contains(&pod)
    }
    /// Sets whether the pod awaits its first endpoint sync, and returns whether that changed.
    pub(crate) fn set_awaits_sync(&mut self, pod: PodId, awaits: bool) -> bool {
        if awaits { self.unsynced.insert(pod) } else { self.unsynced.remove(&pod) }
    }
}
