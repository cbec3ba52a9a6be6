//! Estimates the count and size of nodes from the pods' requests when the input does not specify them.

use crate::import::apps::{App, WorkloadKind};
use crate::import::cluster::NodePool;
use crate::import::cluster::instance_types::TYPICAL_NODE_MILLICORES_AND_MIB;
use crate::import::output::tables::Sourced;

/// The number of zones assumed for a node pool; an estimate for a regional cluster. Also the minimum node count when a
/// pool's size is estimated.
pub(crate) const ASSUMED_POOL_ZONE_COUNT: u32 = 3;
/// The scenario comment that marks a node size as estimated from the pods' requests.
pub(crate) const ESTIMATED_NODE_SIZE_REASON: &str = "node size not found in the input; sized to fit the largest pods";
pub(crate) const ESTIMATED_NODE_COUNT_REASON: &str =
    "node count not found in the input; enough for all pods plus 50% headroom";

/// The resources that the workloads' pods need, used to estimate node size and count. CPU is in millicores and memory
/// in MiB.
struct PodResourceDemand {
    largest_pod_requests: (u32, u32),
    daemon_set_requests: (u32, u32),
    total_cpu_memory_pods: (u64, u64, u64),
    min_separate_nodes: u32,
}

fn total_resource_demand(apps: &[App<'_>]) -> PodResourceDemand {
    let mut needs = PodResourceDemand {
        largest_pod_requests: (0, 0),
        daemon_set_requests: (0, 0),
        total_cpu_memory_pods: (0, 0, 0),
        min_separate_nodes: 0,
    };
    for app in apps {
        let number =
            |key: &str| app.table.lines.iter().find(|row| row.key == key).and_then(|row| row.value.parse::<u32>().ok());
        let (cpu, memory) = (number("cpu").unwrap_or(0), number("memory").unwrap_or(0));
        if app.workload_kind == WorkloadKind::DaemonSet {
            needs.daemon_set_requests =
                (needs.daemon_set_requests.0.saturating_add(cpu), needs.daemon_set_requests.1.saturating_add(memory));
            continue;
        }
        let count = u64::from(app.replicas.value);
        needs.largest_pod_requests = (needs.largest_pod_requests.0.max(cpu), needs.largest_pod_requests.1.max(memory));
        needs.total_cpu_memory_pods.0 += count * u64::from(cpu);
        needs.total_cpu_memory_pods.1 += count * u64::from(memory);
        needs.total_cpu_memory_pods.2 += count;
        let rule = app.pod_spec.get("affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution");
        if rule.is_some() || app.table.has_key("host_port") || app.table.has_key("host_network") {
            needs.min_separate_nodes = needs.min_separate_nodes.max(app.replicas.value);
        }
    }
    needs
}

/// Estimates the missing node sizes and counts. Adds a node pool if there is none and the control-plane nodes run no
/// workloads.
pub(crate) fn estimate_node_pools(pools: &mut Vec<NodePool>, apps: &[App<'_>], control_plane_runs_workloads: bool) {
    let needs = total_resource_demand(apps);
    if pools.is_empty() && !control_plane_runs_workloads {
        let mut pool = NodePool::new("workers", None);
        pool.zone_count = Some(Sourced::assumed(ASSUMED_POOL_ZONE_COUNT, "no Nodes found in the input"));
        pools.push(pool);
    }
    let open = pools.iter().filter(|pool| !pool.is_tainted()).count().max(1) as u64;
    for pool in pools {
        // Size each node to fit its DaemonSet pods and two of the largest pods.
        let size =
            |largest: u32, daemons: u32, usual: u32| largest.saturating_mul(2).saturating_add(daemons).max(usual);
        let cpu = pool
            .cpu
            .get_or_insert_with(|| {
                Sourced::assumed(
                    size(needs.largest_pod_requests.0, needs.daemon_set_requests.0, TYPICAL_NODE_MILLICORES_AND_MIB.0),
                    ESTIMATED_NODE_SIZE_REASON,
                )
            })
            .value;
        let memory = pool
            .memory
            .get_or_insert_with(|| {
                Sourced::assumed(
                    size(needs.largest_pod_requests.1, needs.daemon_set_requests.1, TYPICAL_NODE_MILLICORES_AND_MIB.1),
                    ESTIMATED_NODE_SIZE_REASON,
                )
            })
            .value;
        if pool.count.is_some() {
            continue;
        }
        // Size the pool to be two-thirds full, a typical utilization.
        let by =
            |all: u64, room: u32, daemons: u32| (all * 3).div_ceil(2 * u64::from(room.saturating_sub(daemons).max(1)));
        let most = by(needs.total_cpu_memory_pods.0, cpu, needs.daemon_set_requests.0)
            .max(by(needs.total_cpu_memory_pods.1, memory, needs.daemon_set_requests.1))
            .max(by(needs.total_cpu_memory_pods.2, 110, 10));
        let count =
            most.div_ceil(open).clamp(u64::from(ASSUMED_POOL_ZONE_COUNT.max(needs.min_separate_nodes + 1)), 10_000)
                as u32;
        pool.count = Some(Sourced::assumed(count.max(pool.nodes.len() as u32), ESTIMATED_NODE_COUNT_REASON));
    }
}
