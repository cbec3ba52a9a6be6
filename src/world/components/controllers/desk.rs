//! Reconcile context: the controller manager process, its last observed revision and its API client.

use crate::base::{Id, IdVec, Name, Version};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{ClientId, MasterId, NodeId, PodId, PoolId, ZoneId};
use crate::world::lease::pack;
use crate::world::messages::effects::{Ctx, Reply, ReplyTo};
use crate::world::store::{Change, NodeObject, PodObject, Revision};

use super::Key;

/// What the controllers know about a machine in addition to its Node object.
#[derive(Clone, Copy, Debug)]
pub(super) struct Machine {
    /// Stable identity of the machine, which keys its random samples.
    pub(super) name: Name,
    /// The machine's node pool, or `None` for a control-plane node.
    pub(super) pool: Option<PoolId>,
    /// The machine's failure domain.
    pub(super) zone: ZoneId,
    /// Whether the cloud provider has removed the instance.
    pub(super) gone: bool,
    /// Whether the cloud provider's volume detach operations hang for this machine.
    pub(super) holds_volumes: bool,
}

/// A kind of controller write that does not go through a work queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Errand {
    /// Sets a node's Ready condition to Unknown.
    NodeUnknown,
    /// Marks a pod on an unreachable node as not Ready.
    PodUnready,
    /// Deletes a pod from a node with a NoExecute taint.
    TaintEviction,
    /// Removes an orphaned pod (pod garbage collection).
    Orphan,
    /// Deletes a Node object whose instance no longer exists.
    NodeDeletion,
    /// Deletes a pod from a node that is not Ready, when taint-based eviction is not in use.
    PodEviction,
    /// Attaches or detaches a volume. The accompanying `NodeId` holds the volume's index.
    Volume,
}

/// A decoded request token, which identifies the write that an API response belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Asked {
    /// A write made while reconciling this work queue key.
    Of(Key),
    /// A write outside the work queues, concerning this node.
    For(Errand, NodeId),
}

/// Context passed to controllers: the controller manager process, its API client and its view of the cluster.
#[derive(Clone, Copy, Debug)]
pub(super) struct Desk<'a> {
    pub(super) master: MasterId,
    pub(super) client: ClientId,
    pub(super) incarnation: u32,
    pub(super) version: Version,
    /// The last revision that the process has observed through its watch.
    pub(super) cursor: Revision,
    pub(super) machines: &'a IdVec<NodeId, Machine>,
}

impl Desk<'_> {
    /// Returns the pod as seen in the controller manager's cache, if it exists there.
    pub(super) fn pod(&self, pod: PodId, ctx: &Ctx<'_>) -> Option<PodObject> {
        ctx.store.pods().at(pod, self.cursor).filter(|object| !object.gone)
    }
    /// Returns the Node as seen in the controller manager's cache, if it exists there.
    pub(super) fn node<'s>(&self, node: NodeId, ctx: &'s Ctx<'_>) -> Option<&'s NodeObject> {
        ctx.store.nodes().at(node, self.cursor).filter(|object| object.exists)
    }
    /// Whether the node has the `out-of-service` taint and this controller manager version honors it.
    pub(super) fn is_out_of_service(&self, node: NodeId, ctx: &Ctx<'_>) -> bool {
        Behaviour::of(self.version).out_of_service && self.node(node, ctx).is_some_and(|node| node.out_of_service)
    }
    /// Whether the Node object exists and is not out of service.
    pub(super) fn is_home(&self, node: NodeId, ctx: &Ctx<'_>) -> bool {
        self.node(node, ctx).is_some() && !self.is_out_of_service(node, ctx)
    }
    /// Sends a write for work queue key `key`. The response is decoded as [`Asked::Of`]. The caller must also record
    /// the write with `Workqueue::sent`.
    pub(super) fn write(&self, key: Key, change: Change, ctx: &mut Ctx<'_>) {
        let (kind, index) = match key {
            Key::Deployment(app) => (1, app.index()),
            Key::Endpoints(app) => (2, app.index()),
            Key::Set(set) => (3, set.index()),
            Key::Budget(budget) => (4, budget.index()),
            Key::Taints(node) => (5, node.index()),
        };
        let token = pack(kind, self.incarnation, index);
        ctx.write(self.client, change, Reply::Always(ReplyTo::Controllers { master: self.master, token }));
    }
    /// Sends a write outside the work queues. Only a failure produces a response, which is decoded as [`Asked::For`].
    pub(super) fn run(&self, errand: Errand, node: NodeId, change: Change, ctx: &mut Ctx<'_>) {
        let kind = match errand {
            Errand::NodeUnknown => 6,
            Errand::PodUnready => 7,
            Errand::TaintEviction => 8,
            Errand::Orphan => 9,
            Errand::NodeDeletion => 10,
            Errand::PodEviction => 11,
            Errand::Volume => 12,
        };
        let token = pack(kind, self.incarnation, node.index());
        ctx.write(self.client, change, Reply::OnFailure(ReplyTo::Controllers { master: self.master, token }));
    }
}

/// Decodes the kind and index of a request token created by [`Desk::write`] or [`Desk::run`].
pub(super) fn asked(kind: u32, index: usize) -> Option<Asked> {
    let node = NodeId::from_index(index);
    Some(match kind {
        1 => Asked::Of(Key::Deployment(Id::from_index(index))),
        2 => Asked::Of(Key::Endpoints(Id::from_index(index))),
        3 => Asked::Of(Key::Set(Id::from_index(index))),
        4 => Asked::Of(Key::Budget(Id::from_index(index))),
        5 => Asked::Of(Key::Taints(node)),
        6 => Asked::For(Errand::NodeUnknown, node),
        7 => Asked::For(Errand::PodUnready, node),
        8 => Asked::For(Errand::TaintEviction, node),
        9 => Asked::For(Errand::Orphan, node),
        10 => Asked::For(Errand::NodeDeletion, node),
        11 => Asked::For(Errand::PodEviction, node),
        12 => Asked::For(Errand::Volume, node),
        _ => return None,
    })
}
