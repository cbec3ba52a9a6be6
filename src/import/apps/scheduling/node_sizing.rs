//! Estimates the count and size of nodes from the pods' requests when the input does not specify them.

use super::constraints::REQUIRED_ANTI_AFFINITY_PATH;
use crate::import::apps::{App, WorkloadKind};
use crate::import::cluster::defaults::instance_types::TYPICAL_NODE_SIZE;
use crate::import::cluster::pool::{ASSUMED_POOL_ZONE_COUNT, MAX_POOL_NODES, NodePool};
use crate::import::output::tables::{LineValue, ValueWithOrigin};
use crate::import::syntax::quantity::CpuAndMemory;
use crate::scenario::guesses::row::Guess;

/// The scenario comment that marks a node size as estimated from the pods' requests.
const ESTIMATED_NODE_SIZE_REASON: &str = "node size not found in the input; sized to fit the largest pods";
const ESTIMATED_NODE_COUNT_REASON: &str = "node count not found in the input; enough for all pods plus 50% headroom";

/// The pods' requests for one resource, in millicores or MiB.
#[derive(Default)]
struct ResourceDemand {
    /// The largest request of a pod outside DaemonSets.
    largest_pod: u32,
    /// The sum of the DaemonSet pods' requests on one node.
    daemon_sets: u32,
    /// The sum of the requests of all pods outside DaemonSets.
    total: u64,
}

impl ResourceDemand {
    /// Sums up the workloads' scenario setting `key`, which is `cpu` or `memory`.
    fn of_workloads(apps: &[App<'_>], key: &str) -> ResourceDemand {
        let mut demand = ResourceDemand::default();
        for app in apps {
            let request = app.table.value(key).and_then(LineValue::as_u32).unwrap_or(0);
            if app.workload_kind == WorkloadKind::DaemonSet {
                demand.daemon_sets = demand.daemon_sets.saturating_add(request);
            } else {
                demand.largest_pod = demand.largest_pod.max(request);
                demand.total += u64::from(app.replicas.value) * u64::from(request);
            }
        }
        demand
    }

    /// Estimates a node's CPU or memory capacity: room for the DaemonSet pods plus twice the largest pod's request, and
    /// at least `min_capacity`.
    fn estimate_node_capacity(&self, min_capacity: u32) -> ValueWithOrigin<u32> {
        let capacity = self.largest_pod.saturating_mul(2).saturating_add(self.daemon_sets).max(min_capacity);
        ValueWithOrigin::assumed(Guess::NodeSize, capacity, ESTIMATED_NODE_SIZE_REASON)
    }
}

/// The sum of the requests of all pods outside DaemonSets.
pub(crate) fn total_requests(apps: &[App<'_>]) -> CpuAndMemory<u64> {
    let [millicores, memory_mib] = ["cpu", "memory"].map(|key| ResourceDemand::of_workloads(apps, key).total);
    CpuAndMemory { millicores, memory_mib }
}

/// The number of nodes that `total` fills to two thirds, a typical utilization, if DaemonSet pods take `daemon_sets` of
/// each node's `capacity`.
fn nodes_needed(total: u64, capacity: u32, daemon_sets: u32) -> u64 {
    (total * 3).div_ceil(2 * u64::from(capacity.saturating_sub(daemon_sets).max(1)))
}

fn needs_a_node_per_pod(app: &App<'_>) -> bool {
    let has_anti_affinity = app.pod_spec.get(REQUIRED_ANTI_AFFINITY_PATH).is_some();
    has_anti_affinity || app.table.has_key("host_port") || app.table.has_key("host_network")
}

/// Estimates the missing node sizes and counts. Adds a node pool if there is none and the control-plane nodes run no
/// workloads.
pub(crate) fn estimate_node_pools(pools: &mut Vec<NodePool>, apps: &[App<'_>], control_plane_runs_workloads: bool) {
    let [cpu, memory] = ["cpu", "memory"].map(|key| ResourceDemand::of_workloads(apps, key));
    let replicated = || apps.iter().filter(|app| app.workload_kind != WorkloadKind::DaemonSet);
    let pod_count = replicated().map(|app| u64::from(app.replicas.value)).sum();
    let one_per_node = replicated().filter(|app| needs_a_node_per_pod(app)).map(|app| app.replicas.value).max();
    if pools.is_empty() && !control_plane_runs_workloads {
        let mut pool = NodePool::new("workers", None);
        pool.zone_count =
            Some(ValueWithOrigin::assumed(Guess::ZoneCount, ASSUMED_POOL_ZONE_COUNT, "no Nodes found in the input"));
        pools.push(pool);
    }
    let untainted_pools = pools.iter().filter(|pool| !pool.is_tainted() && !pool.is_empty()).count().max(1) as u64;
    for pool in pools {
        let millicores = pool.cpu.get_or_insert_with(|| cpu.estimate_node_capacity(TYPICAL_NODE_SIZE.millicores)).value;
        let memory_mib =
            pool.memory.get_or_insert_with(|| memory.estimate_node_capacity(TYPICAL_NODE_SIZE.memory_mib)).value;
        if pool.count.is_some() {
            continue;
        }
        // For pod slots, assume the kubelet's default of 110 per node, of which DaemonSets take 10.
        let needed = nodes_needed(cpu.total, millicores, cpu.daemon_sets)
            .max(nodes_needed(memory.total, memory_mib, memory.daemon_sets))
            .max(nodes_needed(pod_count, 110, 10));
        let min_count = ASSUMED_POOL_ZONE_COUNT.max(one_per_node.unwrap_or(0) + 1);
        let count = needed.div_ceil(untainted_pools).min(MAX_POOL_NODES.into()).max(min_count.into()) as u32;
        let count = pool.limits.map_or(count, |limits| limits.clamp(count));
        pool.count = Some(ValueWithOrigin::assumed(
            Guess::NodeCount,
            count.max(pool.nodes.len() as u32),
            ESTIMATED_NODE_COUNT_REASON,
        ));
    }
}
