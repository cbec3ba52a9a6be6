//! Remedies for a subnet that has no IP addresses left for the nodes that an upgrade adds.

use super::Remedy;
use super::change::{Change, SettingChange, ToolChange, ToolValue};
use super::scenario_index::ScenarioIndex;
use super::setting::TunableSetting;
use crate::base::Collect;
use crate::world::spec::subnet::Subnet;

/// The addresses that AWS and Azure reserve in every subnet.
const RESERVED_ADDRESSES_PER_SUBNET: u64 = 5;
/// How many larger subnet sizes to try as a fix, each twice the previous one. An estimate: three doublings are enough
/// for EKS, whose upgrade can add six nodes to a one-node group.
const LARGER_SUBNET_SIZES_TO_TRY: u32 = 3;

const MAX_SURGE_SETTING: TunableSetting = TunableSetting {
    key: "max_surge",
    effect: "adds only as many nodes as the subnet has IP addresses for",
    cost: "the upgrade takes longer",
    manifest_field: "",
};

impl ScenarioIndex<'_> {
    /// The remedy for a subnet that runs out of IP addresses. It first tries one surge node at a time, if one more node
    /// fits, and then larger CIDRs for the fullest subnet.
    pub(crate) fn full_subnet_remedy(&self) -> Remedy {
        let spare_nodes = |subnet: &Subnet| {
            subnet.addresses.saturating_sub(subnet.addresses_used_at_start(&self.scenario.spec))
                / subnet.max_addresses_per_node().max(1)
        };
        let fullest = self.scenario.spec.layout.subnets.iter().min_by_key(|subnet| spare_nodes(subnet));
        let one_node_fits = fullest.is_some_and(|subnet| spare_nodes(subnet) > 0);
        let smaller_surge = (one_node_fits && self.exceeds_one_node(MAX_SURGE_SETTING.key))
            .then(|| ToolChange { pool: None, setting: MAX_SURGE_SETTING, value: ToolValue::Count(1) }.stated());
        Remedy::default()
            .with_alternative(smaller_surge)
            .with_each_as_alternative(fullest.into_iter().flat_map(|subnet| self.larger_cidr_changes(subnet)))
    }

    /// Returns alternative fixes that each give the subnet a larger CIDR, starting with the smallest CIDR that has
    /// enough addresses for one more node.
    fn larger_cidr_changes(&self, subnet: &Subnet) -> Vec<SettingChange> {
        // A subnet whose size is a power of two is taken to be a pod CIDR, in which the cloud reserves no addresses.
        let reserved = if subnet.addresses.is_power_of_two() { 0 } else { RESERVED_ADDRESSES_PER_SUBNET };
        let needed =
            subnet.addresses_used_at_start(&self.scenario.spec).saturating_add(subnet.max_addresses_per_node());
        let least = needed.max(subnet.addresses + 1).saturating_add(reserved);
        let change = |host_bits: u32| {
            let (addresses, prefix) = ((1_u64 << host_bits) - reserved, u32::BITS - host_bits);
            let summary = format!("a /{prefix} for subnet {} ({addresses} addresses)", subnet.name);
            Change::SubnetSize(subnet.name.to_string(), addresses).described(summary)
        };
        let large_enough = (0..=u32::BITS).filter(|host_bits| 1 << host_bits >= least);
        large_enough.take(LARGER_SUBNET_SIZES_TO_TRY as usize).map(change).collect_vec()
    }
}
