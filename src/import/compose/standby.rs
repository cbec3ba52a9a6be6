//! Finds nodes for the pods that fit on none of the present ones, if the input shows where they would come from.
//!
//! An empty pool that an autoscaler would have filled for them gets a node. Any other source of nodes is not simulated,
//! so an assumed pool stands in for it, with a gap.

use crate::base::words::abbreviated_list;
use crate::base::{Collect, VecMap};
use crate::import::apps::App;
use crate::import::apps::scheduling::node_sizing;
use crate::import::cluster::Cluster;
use crate::import::cluster::pool::{MAX_POOL_NODES, NodePool};
use crate::import::output::basis::Basis;
use crate::import::output::tables::{UnsupportedField, ValueWithOrigin};
use crate::world::cluster::World;

/// The name of the pool that stands in for nodes which the input does not describe.
const STAND_IN_NAME: &str = "unseen";
/// The most workloads that the gap names.
const MAX_NAMED: usize = 3;

/// Writes the scenario that has these pools.
pub(in crate::import) type Render<'r> = &'r dyn Fn(&[NodePool]) -> String;

/// The number of Pending pods of each workload that has any.
type Pending = VecMap<String, usize>;

/// Keeps only the empty pools that are needed. Returns the workloads that still have pods without a node, if a source
/// of nodes may run those.
pub(in crate::import) fn settle_pools(cluster: &mut Cluster, apps: &[App<'_>], render: Render<'_>) -> Vec<String> {
    let has_standby = cluster.node_source.is_some() || cluster.pools.iter().any(NodePool::is_empty);
    if !has_standby || cluster.oversized_pool().is_some() {
        return Vec::new();
    }
    let pods = apps.iter().map(|app| app.replicas.value).fold(0, u32::saturating_add);
    let pending_with = |pools: &[NodePool]| pending(&render(&fully_grown(pools, pods)));
    let mut unplaced = pending_with(&cluster.pools);
    for index in 0..cluster.pools.len() {
        let has_no_nodes = cluster.pools.iter().all(NodePool::is_empty);
        if !cluster.pools[index].is_empty() || unplaced.is_empty() && !has_no_nodes {
            continue;
        }
        let mut filled = cluster.pools.clone();
        filled[index].count =
            Some(ValueWithOrigin::assumed(Basis::Derived, 1, "the pool is empty, but the autoscaler would fill it"));
        let after = pending_with(&filled);
        if has_no_nodes || total(&after) < total(&unplaced) {
            cluster.pools = filled;
            unplaced = after;
        }
    }
    for pool in cluster.pools.extract_if(.., |pool| pool.is_empty()).collect_vec() {
        cluster.leave_out(&pool);
    }
    unplaced.into_keys().filter(|_| cluster.node_source.is_some()).collect_vec()
}

/// Adds the pool that stands in for the source of nodes, and lets the workloads named `stranded` run anywhere.
pub(in crate::import) fn add_stand_in(cluster: &mut Cluster, apps: &mut [App<'_>], stranded: &[String]) {
    let Some((source, location)) = cluster.node_source.clone().filter(|_| !stranded.is_empty()) else { return };
    for app in apps.iter_mut().filter(|app| stranded.contains(&app.name)) {
        app.table.lines.retain(|line| line.key != "node_selector");
    }
    let mut pool = NodePool::new(STAND_IN_NAME, None);
    let names = abbreviated_list(stranded, MAX_NAMED, "more workload");
    let reason =
        format!("pods of {names} fit on no node of the input; {source} may add nodes, so assumed ones are simulated");
    let fix = "add the Nodes that run those pods, or the definition of their pool, to the input";
    pool.report_unsimulated_setting(UnsupportedField::new("nodes", reason, location), fix);
    let mut pools = vec![pool];
    node_sizing::estimate_node_pools(&mut pools, apps, false);
    pools.into_iter().for_each(|pool| cluster.add_pool(pool));
}

/// The pools that have nodes, with as many as their autoscaler could give to this number of pods.
fn fully_grown(pools: &[NodePool], pods: u32) -> Vec<NodePool> {
    let mut pools = pools.iter().filter(|pool| !pool.is_empty()).cloned().collect_vec();
    for pool in &mut pools {
        if let (Some((_, max, _)), Some(count)) = (pool.autoscaling_range(), &mut pool.count) {
            count.value = count.value.saturating_add(pods.min(MAX_POOL_NODES)).min(max);
        }
    }
    pools
}

fn total(pending: &Pending) -> usize {
    pending.values().sum()
}

/// The pods that the scheduler cannot place before the upgrade, apart from those that are Pending in the real cluster
/// too. Empty if the scenario is invalid, which is reported when it is loaded.
fn pending(text: &str) -> Pending {
    let scenario = crate::scenario::loading::load::parse(STAND_IN_NAME, text, &[], None).ok();
    let world = scenario.and_then(|it| World::begin(it.spec, 1).ok());
    let Some(world) = world else { return Pending::new() };
    let store = world.store();
    let mut pending = Pending::new();
    for (id, app) in world.spec().apps.entries().filter(|(_, app)| !app.is_daemon()) {
        let unbound = store.pods_of(id).iter().filter(|pod| store.pods().now(**pod).node.is_none()).count();
        let known = store.layout().workload_layout(id).pods.iter().filter(|pod| pod.is_pending).count();
        if unbound > known {
            pending.insert(app.name.clone(), unbound - known);
        }
    }
    pending
}
