//! The instances and launch templates that still have the old node image, in an upgrade that keeps the Kubernetes
//! version or is rolled back. In any other run there are none, because the version tells old nodes from new ones.

use std::collections::BTreeSet;

use crate::world::ids::{NodeId, PoolId};

#[derive(Clone, Debug, Default)]
pub(crate) struct OldImages {
    /// Node groups whose launch template has the old image. `None` is the control plane.
    templates: BTreeSet<Option<PoolId>>,
    instances: BTreeSet<NodeId>,
    /// Whether a rollback has restored the node pools' templates, for the rest of the run.
    is_reverted: bool,
}

impl OldImages {
    pub(crate) fn new(templates: BTreeSet<Option<PoolId>>) -> OldImages {
        OldImages { templates, instances: BTreeSet::new(), is_reverted: false }
    }

    pub(crate) fn contains(&self, node: NodeId) -> bool {
        self.instances.contains(&node)
    }

    pub(crate) fn revert(&mut self, pools: &[PoolId]) {
        self.templates.extend(pools.iter().copied().map(Some));
        self.is_reverted = true;
    }

    /// Whether the launch template of this node group has been rolled back.
    pub(crate) fn is_reverted(&self, pool: Option<PoolId>) -> bool {
        self.is_reverted && pool.is_some() && self.templates.contains(&pool)
    }

    pub(crate) fn update_template(&mut self, pool: Option<PoolId>) {
        self.templates.remove(&pool);
    }

    pub(crate) fn update_instance(&mut self, node: NodeId) {
        self.instances.remove(&node);
    }

    /// Gives an instance the image of its node group's launch template.
    pub(crate) fn apply_template(&mut self, node: NodeId, pool: Option<PoolId>) {
        if self.templates.contains(&pool) {
            self.instances.insert(node);
        } else {
            self.update_instance(node);
        }
    }
}
