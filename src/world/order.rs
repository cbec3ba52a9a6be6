//! The order in which nodes are upgraded. It follows from the seed, so the initial placement can know it too.

use crate::base::{DynSort, IdVec, Name};
use crate::engine::draws::Draws;
use crate::world::ids::NodeId;
use crate::world::instance::Instance;
use crate::world::purpose::Purpose;

/// The order in which a group's nodes are upgraded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Order {
    /// The order in which the cloud provider lists the instances.
    List,
    /// The reverse of the cloud provider's list order.
    Reverse,
    /// A random order determined by the run's seed.
    Random,
    /// Sorted by a hash of the node's name: arbitrary, but the same in every run.
    Hash,
    /// Zone by zone, oldest node first within each zone.
    Zones,
    /// Nodes with no pods to evict first, then in the order in which the cloud provider lists the instances.
    EmptyFirst,
}

/// The order in which node pools and workers are upgraded, where the tool does not fix it.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) enum NodeOrder {
    #[default]
    Listed,
    Reversed,
    Shuffled,
}

impl NodeOrder {
    /// `name` identifies each item.
    pub(crate) fn apply<T>(self, items: &mut [T], draws: &Draws, name: impl Fn(&T) -> Name) {
        match self {
            NodeOrder::Listed => {}
            NodeOrder::Reversed => items.reverse(),
            NodeOrder::Shuffled => items.dyn_sort_by_key(|item| rank(draws, "shuffle", name(item))),
        }
    }
}

impl Order {
    /// Sorts listed nodes as a tool with this order does, if the scenario asks for the order `stated`.
    pub(crate) fn sort(self, nodes: &mut [NodeId], stated: NodeOrder, draws: &Draws, all: &IdVec<NodeId, Instance>) {
        let name = |node: &NodeId| Name::new(&all[*node].label);
        match self {
            Order::List | Order::EmptyFirst | Order::Zones => {}
            Order::Reverse => nodes.reverse(),
            Order::Random => nodes.dyn_sort_by_key(|node| rank(draws, "order", name(node))),
            Order::Hash => nodes.dyn_sort_by_key(|node| name(node).0),
        }
        stated.apply(nodes, draws, name);
        if self == Order::Zones {
            nodes.dyn_sort_by_key(|node| all[*node].zone);
        }
    }
}

fn rank(draws: &Draws, decision: &str, name: Name) -> u64 {
    draws.at(Purpose::Operator as u16, Name::new(decision).with(name), 0).bits()
}
