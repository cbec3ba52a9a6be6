//! Derives `[[subnet]]` tables from the address ranges of a cluster's nodes and pods.
//!
//! Source: AKS documentation, "IP address planning" (concepts-network-ip-address-planning).

use super::Cluster;
use crate::base::{Collect, first_some};
use crate::import::objects::Object;
use crate::import::output::naming::UniqueNameAllocator;
use crate::import::output::tables::{Header, LineValue, ScenarioTable};
use crate::import::syntax::tree::{Location, YamlRef};

const AZURE_RESERVED_ADDRESSES: u64 = 5;
/// The default maximum number of pods on an AKS node whose pods take addresses from the node subnet.
pub(super) const AZURE_CNI_MAX_PODS: u32 = 30;

#[derive(Clone, Debug)]
pub(super) struct AddressRange {
    /// The range in CIDR notation, which identifies it.
    cidr: String,
    name: String,
    usable_addresses: u64,
    location: Location,
}

impl AddressRange {
    /// Reads one CIDR block or a list of them. Returns `None` if there is no IPv4 block.
    pub(super) fn from_cidr_blocks(name: &str, cidr_field: YamlRef<'_>) -> Option<Self> {
        let blocks =
            cidr_field.text().into_iter().chain(cidr_field.list_items().filter_map(YamlRef::text)).collect_vec();
        let size = |block: &&str| {
            let (address, prefix) = block.split_once('/')?;
            let host_bits = u32::BITS.checked_sub(prefix.parse().ok()?)?;
            (!address.contains(':')).then_some(1_u64 << host_bits)
        };
        let usable_addresses = blocks.iter().filter_map(size).sum();
        let (cidr, location) = (blocks.join(","), cidr_field.location());
        (usable_addresses > 0).then(|| Self { cidr, name: name.to_owned(), usable_addresses, location })
    }

    /// Reads an Azure subnet, in which some addresses are reserved.
    pub(super) fn from_azure_subnet(name: Option<&str>, cidr_field: YamlRef<'_>) -> Option<Self> {
        let range = Self::from_cidr_blocks(name.unwrap_or("nodes"), cidr_field)?;
        let usable_addresses = range.usable_addresses.saturating_sub(AZURE_RESERVED_ADDRESSES);
        Some(Self { usable_addresses, ..range })
    }
}

/// How many IP addresses each node takes from an address range.
#[derive(Clone, Copy, Debug)]
pub(super) enum IpAddressesPerNode {
    Fixed(u64),
    /// Each node takes one IP address for itself and one for each pod that it can run, as with Azure CNI in the node
    /// subnet. The value is the node's pod limit; if `None`, the limit of the live nodes is used.
    NodeAndPods(Option<u32>),
}

/// An IP address range that a node group uses, and the number of addresses that each node takes from it.
#[derive(Clone, Debug)]
pub(super) struct NodeGroupSubnet {
    pub(super) range: AddressRange,
    /// The provider's name for the node group.
    pub(super) group: String,
    pub(super) per_node: IpAddressesPerNode,
}

pub(crate) fn build_subnet_toml_tables(cluster: &Cluster) -> Vec<ScenarioTable> {
    let (mut names, mut tables) = (UniqueNameAllocator::with_reserved(&[]), Vec::new());
    let uses = &cluster.subnet_uses;
    for (index, NodeGroupSubnet { range, .. }) in uses.iter().enumerate() {
        let is_in_range = |it: &&NodeGroupSubnet| it.range.cidr == range.cidr;
        let entry = |pool: &super::pool::NodePool| {
            let own = uses.iter().filter(is_in_range).find(|it| pool.node_group_name.as_ref() == Some(&it.group))?;
            let live = pool.max_pods.as_ref().map(|max_pods| max_pods.value);
            let addresses = match own.per_node {
                IpAddressesPerNode::Fixed(addresses) => addresses,
                IpAddressesPerNode::NodeAndPods(given) => {
                    1 + u64::from(first_some([given, live]).unwrap_or(AZURE_CNI_MAX_PODS))
                }
            };
            Some((pool.name.clone(), addresses.into()))
        };
        let per_node = cluster.pools.iter().filter_map(entry).collect_vec();
        if per_node.is_empty() || uses[..index].iter().any(|it| is_in_range(&it)) {
            continue;
        }
        let mut table = ScenarioTable::new(Header::Subnet);
        table.add_from_input("name", names.allocate_first_unused(&[&range.name]), range.location);
        table.add_from_input("addresses", range.usable_addresses, range.location);
        table.add_from_input("per_node", LineValue::Table(per_node), range.location);
        tables.push(table);
    }
    tables
}

/// Reads the node subnet of an AKS cluster that Cluster API manages. Source: cluster-api-provider-azure,
/// AzureManagedControlPlane and AzureManagedMachinePool.
pub(super) fn read_capz_managed_subnet(objects: &[Object<'_>]) -> Cluster {
    let of_kind = |word: &'static str| objects.iter().filter(move |object| object.kind_name == word);
    let mut planes = of_kind("AzureManagedControlPlane");
    let (Some(plane), None) = (planes.next(), planes.next()) else { return Cluster::default() };
    let name = plane.yaml.text_at("spec.virtualNetwork.subnet.name");
    let block = plane.yaml.get("spec.virtualNetwork.subnet.cidrBlock");
    let Some(range) = block.and_then(|at| AddressRange::from_azure_subnet(name, at)) else { return Cluster::default() };
    let pods_share_subnet = plane.yaml.text_at("spec.networkPlugin").is_none_or(|plugin| plugin == "azure")
        && plane.yaml.text_at("spec.networkPluginMode") != Some("overlay");
    let subnet_use = |pool: &Object<'_>| {
        let max_pods = pool.yaml.get("spec.maxPods").and_then(YamlRef::as_u32);
        let group = pool.yaml.text_at("spec.name").unwrap_or(pool.name).to_owned();
        let per_node =
            if pods_share_subnet { IpAddressesPerNode::NodeAndPods(max_pods) } else { IpAddressesPerNode::Fixed(1) };
        NodeGroupSubnet { range: range.clone(), group, per_node }
    };
    let is_in_subnet = |pool: &&Object<'_>| pool.yaml.text_at("spec.subnetName").is_none_or(|own| Some(own) == name);
    let subnet_uses = of_kind("AzureManagedMachinePool").filter(is_in_subnet).map(subnet_use).collect_vec();
    Cluster { subnet_uses, ..Cluster::default() }
}
