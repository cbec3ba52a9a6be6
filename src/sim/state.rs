//! A summary of cluster health without object names, used to detect that a run has recovered from a fault.

use super::scene::{ENOUGH, Progress};
use super::simulation::Simulation;
use crate::world::ids::{AppId, NodeId};
use crate::world::store::{Component, NodeReady};

/// How closely the pods must match those of the fault-free run for a run to count as recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Grain {
    /// Each workload has the same Ready pod counts per node, on nodes with the same upgrade status.
    Machines,
    /// No workload has fewer Ready pods or less redundancy. Used for large clusters, where some pods always land on
    /// other nodes after a fault, just as they do with another seed.
    Apps,
}

/// The health of the control plane, the nodes and the workloads at one time.
#[derive(Clone, Debug)]
pub(super) struct State {
    plane: Plane,
    pods: Pods,
}

/// The health of the nodes and the control plane.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Plane {
    /// Number of Ready nodes, and how many of them are schedulable.
    nodes: (usize, usize),
    /// Number of ready API servers and of serving etcd members.
    masters: (usize, usize),
    /// Whether a controller manager and a scheduler hold their leases.
    leases: [bool; 2],
    /// Number of API clients whose writes currently cannot be stored.
    unserved: usize,
}

/// The Ready pods of each workload.
#[derive(Clone, Debug)]
enum Pods {
    Machines(Vec<Hosts>),
    Apps(Vec<Strength>),
}

/// For each node that hosts a workload: its upgrade status and the workload's Ready pods on it. Sorted.
type Hosts = Vec<(Progress, u32)>;

/// A workload's Ready pods, and how many remain (capped at `ENOUGH`) after losing any one node that has yet to be
/// upgraded.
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

    /// Whether `run` is currently as healthy as this state.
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

/// The distribution of Ready pods over nodes, for each workload.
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
