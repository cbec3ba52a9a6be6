//! Assigns zones to the pools and nodes whose zones the input does not show.

use crate::base::{Collect, VecSet};
use crate::import::cluster::Cluster;
use crate::import::cluster::pool::{ASSUMED_POOL_ZONE_COUNT, NodePool};
use crate::import::cluster::readers::nodes::LiveNode;
use crate::import::output::tables::ValueWithOrigin;
use crate::scenario::guesses::row::Guess;

const SHARED_ZONES_REASON: &str = "the input gives the control plane no zones; those of the workers";

impl Cluster {
    /// Keeps a control plane of unknown zones in those of the workers. A required spread over zones counts the zones of
    /// tainted nodes too, so that any other would leave pods Pending.
    pub(in crate::import) fn confine_control_plane(&mut self) {
        let is_read = |pool: &NodePool| pool.zone_count.as_ref().is_some_and(ValueWithOrigin::is_read);
        if self.pools.is_empty() || !self.pools.iter().all(is_read) || !self.control_plane_nodes.is_empty() {
            return;
        }
        let zones = self.zone_count().value;
        let Some(plane) = &mut self.control_plane else { return };
        if plane.zone_count.is_none() && zones < plane.count.value.min(ASSUMED_POOL_ZONE_COUNT) {
            plane.zone_count = Some(ValueWithOrigin::assumed(Guess::PlaneZones, zones, SHARED_ZONES_REASON));
        }
    }
}

pub(super) fn apply(cluster: &mut Cluster) {
    let named = cluster.pools.iter().flat_map(|pool| pool.zone_names.clone()).collect_set();
    place_subnets(&mut cluster.pools, &named);
    for pool in &mut cluster.pools {
        let assumed = match (pool.has_node_objects(), named.len() as u32) {
            (true, _) => ValueWithOrigin::assumed(Guess::ZoneCount, 1, "the nodes in this pool have no zone label"),
            (false, 0 | 1) => {
                ValueWithOrigin::assumed(Guess::ZoneCount, ASSUMED_POOL_ZONE_COUNT, "the input gives the pool no zones")
            }
            (false, count) => ValueWithOrigin::assumed(Guess::ZoneCount, count, "the zones of the other pools"),
        };
        pool.zone_count.get_or_insert(assumed);
        spread(&mut pool.nodes, pool.zone_count.as_ref());
    }
    let zones = cluster.control_plane.as_ref().and_then(|plane| plane.zone_count.as_ref());
    spread(&mut cluster.control_plane_nodes, zones);
}

/// Deals the subnets of unknown zone out over the zones, so that pools with a subnet each end up in different ones.
fn place_subnets(pools: &mut [NodePool], named: &VecSet<String>) {
    let widest = pools.iter().map(|pool| pool.subnets.len()).max().filter(|widest| *widest > 1);
    let count = widest.unwrap_or(usize::MAX).min(ASSUMED_POOL_ZONE_COUNT as usize);
    let invented = (named.len()..count).map(|index| format!("zone-{}", index + 1));
    let zones = named.iter().cloned().chain(invented).collect_vec();
    let is_alone = pools.len() == 1;
    let mut seen: Vec<String> = Vec::new();
    for pool in pools.iter_mut().filter(|pool| !pool.subnets.is_empty() && pool.zone_count.is_none()) {
        let mut own = VecSet::new();
        for subnet in &pool.subnets {
            if !seen.contains(subnet) {
                seen.push(subnet.clone());
            }
            own.extend(seen.iter().zip(zones.iter().cycle()).find(|(it, _)| *it == subnet).map(|(_, zone)| zone));
        }
        let reason = "one zone per subnet, and at most three; the subnets are not in the input";
        pool.zone_count = Some(ValueWithOrigin::assumed(Guess::ZoneCount, own.len() as u32, reason));
        if own.len() < zones.len() && !is_alone {
            pool.zone_names = own.into_iter().cloned().collect_vec();
        }
    }
}

/// Assigns the nodes that are known only by name to zones, in rotation.
fn spread(nodes: &mut [LiveNode], zones: Option<&ValueWithOrigin<u32>>) {
    let zones = zones.map_or(ASSUMED_POOL_ZONE_COUNT, |zones| zones.value);
    for (node, zone) in nodes.iter_mut().filter(|node| !node.has_node_object).zip((1..=zones).cycle()) {
        node.zone = Some(format!("zone-{zone}"));
    }
}
