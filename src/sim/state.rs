//! How a cluster stands at a moment, without names: what tells that nothing is left of a fault.

use super::scene::{ENOUGH, Progress};
use super::simulation::Simulation;
use crate::world::ids::{AppId, NodeId};
use crate::world::store::{Component, NodeReady};

/// How closely pods must stand as they would without the fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Grain {
    /// As many on as many machines, with which the plan has come as far.
    Machines,
    /// No app has fewer, or fewer to spare. Among hundreds of pods some always land elsewhere after a fault, as they do with
    /// another seed.
    Apps,
}

/// How a cluster stands.
#[derive(Clone, Debug)]
pub(super) struct State {
    plane: Plane,
    pods: Pods,
}

/// Nodes and the control plane.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Plane {
    /// Nodes that are Ready, and those of them that take pods.
    nodes: (usize, usize),
    /// API servers that are ready, and etcd members that serve.
    masters: (usize, usize),
    /// Whether a controller manager and a scheduler hold their leases.
    leases: [bool; 2],
    /// Clients of the API whose writes are not stored.
    unserved: usize,
}

/// Ready pods, app by app.
#[derive(Clone, Debug)]
enum Pods {
    Machines(Vec<Hosts>),
    Apps(Vec<Strength>),
}

/// How many ready pods of an app each of its machines has, by how far the plan has come with it; in order.
type Hosts = Vec<(Progress, u32)>;

/// An app's ready pods, and how many are left without any one machine that the plan is not done with, as far as that makes
/// a difference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Strength {
    ready: u32,
    spare: u32,
}

impl Strength {
    fn of(hosts: &Hosts) -> Strength {
        let ready = hosts.iter().map(|(_, pods)| pods).sum();
        let at_stake = hosts.iter().filter(|(came, _)| *came != Progress::Behind).map(|(_, pods)| *pods).max();
        Strength { ready, spare: ENOUGH.min(ready - at_stake.unwrap_or(0)) }
    }

    fn reaches(self, other: Strength) -> bool {
        self.ready >= other.ready && self.spare >= other.spare
    }
}

impl State {
    pub(super) fn of(run: &Simulation, grain: Grain) -> State {
        let pods = match grain {
            Grain::Machines => Pods::Machines(hosts(run).collect()),
            Grain::Apps => Pods::Apps(hosts(run).map(|hosts| Strength::of(&hosts)).collect()),
        };
        State { plane: Plane::of(run), pods }
    }

    /// Whether another run stands as well.
    pub(super) fn is_met_by(&self, run: &Simulation) -> bool {
        self.plane == Plane::of(run)
            && match &self.pods {
                Pods::Machines(apps) => hosts(run).zip(apps).all(|(hosts, calm)| hosts == *calm),
                Pods::Apps(apps) => hosts(run).zip(apps).all(|(hosts, calm)| Strength::of(&hosts).reaches(*calm)),
            }
    }
}

impl Plane {
    fn of(run: &Simulation) -> Plane {
        let world = &run.world;
        let nodes = || world.cloud().instances().ids().map(|node| world.store().nodes().now(node));
        let ready = || nodes().filter(|node| node.exists && node.ready == NodeReady::True);
        let masters = || world.replicas();
        let held = |component| world.store().lease(component).0.holder.is_some();
        let serves = world.etcd().serving_now();
        Plane {
            nodes: (ready().count(), ready().filter(|node| !node.unschedulable).count()),
            masters: (
                masters().filter(|master| world.api().is_ready(*master)).count(),
                masters().filter(|master| serves(*master)).count(),
            ),
            leases: [held(Component::ControllerManager), held(Component::Scheduler)],
            unserved: world.api().unserved(),
        }
    }
}

/// Those of each app.
fn hosts(run: &Simulation) -> impl Iterator<Item = Hosts> {
    let (store, machines, reached) = (run.world.store(), run.world.cloud().instances(), run.reached());
    let mut nodes: Vec<NodeId> = Vec::new();
    run.world.spec().apps.ids().map(move |app: AppId| {
        let pods = store.pods_of(app).iter().map(|pod| store.pods().now(*pod));
        nodes.clear();
        nodes.extend(pods.filter(|pod| pod.is_healthy()).filter_map(|pod| pod.node));
        nodes.sort_unstable();
        let host = |pods: &[NodeId]| (reached.of(machines[pods[0]].pool, machines[pods[0]].slot), pods.len() as u32);
        let mut hosts: Hosts = nodes.chunk_by(NodeId::eq).map(host).collect();
        hosts.sort_unstable();
        hosts
    })
}

#[cfg(test)]
mod tests {
    use super::Progress::{Ahead, Behind};
    use super::*;

    #[test]
    fn an_app_is_weaker_with_a_pod_less_or_with_all_on_a_machine_that_is_still_to_be_drained() {
        let reaches = |hosts: Hosts| Strength::of(&hosts).reaches(Strength::of(&vec![(Ahead, 1), (Ahead, 1)]));
        assert!(reaches(vec![(Ahead, 1), (Behind, 1)]) && reaches(vec![(Behind, 2)]));
        assert!(!reaches(vec![(Ahead, 2)]) && !reaches(vec![(Behind, 1)]));
    }
}
