//! Node groups, and tracking of an instance through its replacement or restart.

use crate::base::{Collect, Id, Time};
use crate::world::ids::{MasterId, NodeId, PoolId};
use crate::world::messages::fact::{StepPhase, Unit};
use crate::world::messages::reported::{Instance, RefusedLaunch, Reported};
use crate::world::store::NodeReady;

/// A set of nodes that one stage of an upgrade plan upgrades together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Group {
    /// The control-plane nodes.
    Masters,
    /// One worker node pool.
    Workers(PoolId),
    /// All workers that the scenario upgrades.
    AllWorkers,
    /// The control-plane nodes and all workers that the scenario upgrades.
    Everything,
}

impl Group {
    /// Whether an instance belongs to this group, even if it is detached.
    pub fn has(self, machine: &Instance, seen: &Reported<'_>) -> bool {
        match self {
            Group::Masters => machine.master.is_some(),
            Group::Workers(pool) => machine.pool == Some(pool),
            Group::AllWorkers => machine.pool.is_some_and(|pool| seen.spec.pools[pool].upgrade),
            Group::Everything => machine.pool.is_none_or(|pool| seen.spec.pools[pool].upgrade),
        }
    }
    /// Returns the group's running instances.
    pub fn machines<'a, 's>(
        self,
        seen: &'s Reported<'a>,
    ) -> impl Iterator<Item = (NodeId, &'a Instance)> + use<'a, 's> {
        seen.instances().filter(move |(_, machine)| machine.running && self.has(machine, seen))
    }
    /// Returns the identifier of this group in trace events.
    pub fn unit(self) -> Unit {
        match self {
            Group::Masters => Unit::Masters,
            Group::Workers(pool) => Unit::Pool(pool),
            Group::AllWorkers | Group::Everything => Unit::Cluster,
        }
    }
    /// Returns the group's name for messages.
    pub fn name(self, seen: &Reported<'_>) -> String {
        match self {
            Group::Masters => "masters".to_owned(),
            Group::Workers(pool) => seen.spec.pools[pool].name.clone(),
            Group::AllWorkers => "workers".to_owned(),
            Group::Everything => "cluster".to_owned(),
        }
    }
    /// Returns the number of zones that the group spans; at least one.
    pub fn zones(self, seen: &Reported<'_>) -> u32 {
        match self {
            Group::Masters => seen.store().layout().launch_zones(seen.spec, None).len() as u32,
            Group::Workers(pool) => seen.store().layout().launch_zones(seen.spec, Some(pool)).len() as u32,
            Group::AllWorkers | Group::Everything => 1,
        }
    }
    /// Returns the owners of the group's instance templates: node pools, or `None` for the control plane.
    pub fn templates(self, seen: &Reported<'_>) -> Vec<Option<PoolId>> {
        match self {
            Group::Masters | Group::Everything => vec![None],
            Group::Workers(pool) => vec![Some(pool)],
            Group::AllWorkers => {
                seen.spec.pools.ids().filter(|pool| seen.spec.pools[*pool].upgrade).map(Some).collect_vec()
            }
        }
    }
}

/// A numbered position (slot) in a node group. A replacement instance takes over the slot of the instance that it
/// replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    pool: Option<PoolId>,
    control_plane_id: Option<MasterId>,
    slot: u32,
}

impl Place {
    /// Returns the position in its node group that `machine` occupies.
    pub fn of(machine: &Instance) -> Place {
        Place { pool: machine.pool, control_plane_id: machine.master, slot: machine.slot }
    }
    /// Whether this is position number `slot` in `pool` (`None` for the control plane).
    pub fn is(self, pool: Option<PoolId>, slot: u32) -> bool {
        self.pool == pool && self.slot == slot
    }
    /// Returns the position of an additional control-plane node. It matches any control-plane instance launched at
    /// position number `slot`.
    pub fn of_new_master(slot: u32) -> Place {
        Place { pool: None, control_plane_id: None, slot }
    }
    /// Returns the number of this position within its node group.
    pub fn slot(self) -> u32 {
        self.slot
    }
    fn is_slot_occupied_by(self, instance: &Instance) -> bool {
        let same = instance.pool == self.pool && instance.slot == self.slot;
        same && (self.control_plane_id.is_none() || instance.master == self.control_plane_id)
    }
    /// Returns position number `slot` in a worker node pool.
    pub fn in_pool(pool: PoolId, slot: u32) -> Place {
        Place { pool: Some(pool), control_plane_id: None, slot }
    }
}

/// A reference to an instance that exists, is restarting, or is yet to be launched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Machine {
    /// An existing instance that has not been restarted.
    Here(NodeId),
    /// An instance that was rebooted, or whose kubelet was restarted, at the given time.
    Restarted(NodeId, Time),
    /// A future instance: the newest one that occupies this position in its node group and has at least the given node
    /// index.
    Coming(Place, usize),
}

/// An instance's progress from launch to Ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// The instance has not been launched yet.
    Awaited,
    /// Launched or restarting; its kubelet has not registered yet.
    Booting,
    /// The node is registered but not Ready.
    Joining,
    /// The API server reports the node as Ready.
    Ready,
}

impl Standing {
    /// Returns the upgrade phase that is reported for this state.
    pub fn phase(self) -> StepPhase {
        match self {
            Standing::Awaited => StepPhase::Transition,
            Standing::Booting => StepPhase::Booting,
            Standing::Joining => StepPhase::Joining,
            Standing::Ready => StepPhase::Gate,
        }
    }
}

impl Machine {
    /// Returns the instance's ID, or `None` if it has not been launched yet.
    pub fn node(self, seen: &Reported<'_>) -> Option<NodeId> {
        match self {
            Machine::Here(node) | Machine::Restarted(node, _) => Some(node),
            Machine::Coming(place, from) => {
                let takes = |node: &NodeId| {
                    let machine = seen.instance(*node);
                    machine.running && place.is_slot_occupied_by(machine)
                };
                seen.instance_index.instances_in_slot(place.slot).take_while(|node| node.index() >= from).find(takes)
            }
        }
    }

    /// Returns the position in its node group that a future instance will occupy, or `None` for an existing instance.
    pub fn place(self) -> Option<Place> {
        if let Machine::Coming(place, _) = self { Some(place) } else { None }
    }

    /// Returns the cloud provider's refusal to launch this instance, unless a later launch has succeeded.
    pub fn refused<'a>(self, seen: &'a Reported<'_>) -> Option<&'a RefusedLaunch> {
        let Machine::Coming(place, _) = self else { return None };
        seen.refused().iter().find(|refused| place.is(refused.pool, refused.slot))
    }

    /// Returns the instance's progress from launch to Ready.
    pub fn standing(self, seen: &Reported<'_>) -> Standing {
        let Some(node) = self.node(seen) else { return Standing::Awaited };
        let since = match self {
            Machine::Here(_) | Machine::Coming(..) => Time::ZERO,
            Machine::Restarted(_, since) => since,
        };
        match seen.node(node) {
            Some(object) if object.registered >= since => match object.ready {
                NodeReady::True => Standing::Ready,
                NodeReady::False | NodeReady::Unknown => Standing::Joining,
            },
            Some(_) | None => Standing::Booting,
        }
    }
}

/// Returns the terminated instances of `pool` (`None` for the control plane) whose replacements have not been launched
/// yet.
pub(super) fn instances_awaiting_replacement<'a>(
    pool: Option<PoolId>,
    cluster_view: &'a Reported<'_>,
) -> impl Iterator<Item = NodeId> + 'a {
    let later = move |node: NodeId, slot: u32| {
        cluster_view
            .instance_index
            .instances_in_slot(slot)
            .any(|other| other > node && cluster_view.instance(other).pool == pool)
    };
    let gone = cluster_view
        .instances()
        .filter(move |(_, machine)| !machine.running && !machine.detached && machine.pool == pool);
    gone.filter(move |(node, machine)| !later(*node, machine.slot)).map(|(node, _)| node)
}
