//! Subnets, whose IP addresses limit the number of nodes.
//!
//! Source: AKS documentation, upgrade-options (SubnetIsFull): an upgrade needs addresses for all nodes, including the
//! surge nodes.

use super::Spec;
use super::layout::ClusterLayout;
use crate::world::ids::PoolId;
use crate::world::instance::LaunchFailure;

/// A subnet: a range of IP addresses that some node pools share. Each launched node takes a fixed number of them.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Subnet {
    pub(crate) name: String,
    /// The number of IP addresses that nodes can use.
    pub(crate) addresses: u64,
    /// The number of IP addresses that one node of each pool takes from the subnet.
    pub(crate) per_node: Vec<(PoolId, u64)>,
}

impl Subnet {
    fn used_ip_addresses(&self, node_count: impl Fn(PoolId) -> u64) -> u64 {
        self.per_node.iter().fold(0, |sum, (pool, each)| sum.saturating_add(each.saturating_mul(node_count(*pool))))
    }

    pub(crate) fn addresses_used_at_start(&self, spec: &Spec) -> u64 {
        self.used_ip_addresses(|pool| spec.pools[pool].count.into())
    }

    pub(crate) fn max_addresses_per_node(&self) -> u64 {
        self.per_node.iter().map(|(_, each)| *each).max().unwrap_or(0)
    }
}

impl ClusterLayout {
    /// The index of the first subnet with too few free IP addresses for another node of `pool`, if each pool has
    /// `nodes(pool)` nodes.
    pub(crate) fn first_full_subnet(&self, pool: Option<PoolId>, nodes: impl Fn(PoolId) -> u64) -> Option<usize> {
        self.subnets.iter().position(|subnet| {
            let own = subnet.per_node.iter().find(|(user, _)| Some(*user) == pool);
            own.is_some_and(|(_, each)| subnet.used_ip_addresses(&nodes).saturating_add(*each) > subnet.addresses)
        })
    }

    pub(crate) fn describe_launch_failure(&self, why: LaunchFailure) -> String {
        match why {
            LaunchFailure::SubnetFull(index) => {
                format!("subnet {} has too few free IP addresses", self.subnets[usize::from(index)].name)
            }
            LaunchFailure::Quota | LaunchFailure::Zone | LaunchFailure::Failed | LaunchFailure::NoHost => {
                why.name().to_owned()
            }
        }
    }
}
