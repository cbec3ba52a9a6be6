//! Computes what a node offers to pods from its instance type, with the formulas in `capacity.toml`.

use std::sync::LazyLock;

use serde::Deserialize;

use super::instance_types::{InstanceCapacity, ec2_instance_capacity, non_ec2_instance_capacity};
use crate::base::{VecMap, Version, first_some};
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::syntax::quantity::CpuAndMemory;

/// The kubelet's default `maxPods`. Source: kubernetes `pkg/kubelet/apis/config/v1beta1/defaults.go`.
pub(crate) const DEFAULT_MAX_PODS: u32 = 110;
/// The least allocatable memory that a node is given, in MiB. Estimate.
const MIN_ALLOCATABLE_MIB: u32 = 256;
/// The VPC CNI's limits include this many pods on the host network, which need no address: aws-node and kube-proxy.
/// Source: aws/amazon-vpc-cni-k8s `misc/eni-max-pods.txt`.
const HOST_NETWORK_PODS: u32 = 2;
/// With prefix delegation, the VPC CNI assigns a /28 in place of each address. Source: EKS user guide, "Assign more IP
/// addresses to Amazon EKS nodes with prefixes".
const ADDRESSES_PER_PREFIX: u32 = 16;
const PREFIX_DELEGATION_VARIABLE: &str = "ENABLE_PREFIX_DELEGATION";
/// The millicores of a node of unknown type that pods cannot request. Estimate.
const RESERVED_MILLICORES: u32 = 100;
/// The part of its memory that they can request, in percent. Estimate.
const ALLOCATABLE_MEMORY_PERCENT: u32 = 90;
/// No ordinary node has this many cores or MiB (1 TiB). Estimate.
const UNBOUNDED_FROM: u32 = 1 << 20;

static TABLES: LazyLock<Tables> =
    LazyLock::new(|| toml::from_str(include_str!("capacity.toml")).expect("the built-in table is valid"));

/// Who configures a node's kubelet.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum NodeProvider {
    Eks {
        delegates_prefixes: bool,
    },
    Gke,
    Aks {
        version: Option<Version>,
    },
    #[default]
    Other,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Allocatable {
    pub(crate) size: CpuAndMemory,
    /// The pod limit, if the provider derives it from the instance type.
    pub(crate) pods: Option<u32>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Tables {
    reserved: Reservations,
    eks_pods: EksPods,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Reservations {
    eks: Reservation,
    gke: Reservation,
    aks: Reservation,
    aks_before_1_29: Reservation,
    ec2: Reservation,
    other: Reservation,
}

/// An upper bound, and the rate that applies up to it.
type Tier = (f64, f64);

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Reservation {
    cpu: Vec<Tier>,
    cpu_by_type: VecMap<String, u32>,
    memory: Option<Vec<Tier>>,
    memory_by_pods: Option<MemoryByPods>,
    overhead_percent: f64,
    eviction_mib: u32,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct MemoryByPods {
    base: u32,
    per_pod: u32,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EksPods {
    most: u32,
    most_if_large: u32,
    large_cores: u32,
    by_type: Vec<AddressLimit>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AddressLimit {
    size: String,
    pods: u32,
    /// `None` matches every family.
    families: Option<Vec<String>>,
}

impl NodeProvider {
    /// EKS, with the VPC CNI configured as in its DaemonSet or in an add-on of eksctl or Terraform. An IPv6 cluster
    /// always delegates prefixes. Source: EKS user guide, "Increase the available IP addresses".
    pub(crate) fn eks(objects: &[Object<'_>]) -> NodeProvider {
        let enables = |object: &Object<'_>| {
            if object.kind == Kind::DaemonSet && object.name == "aws-node" {
                let containers = object.yaml.items_at("spec.template.spec.containers");
                let mut variables = containers.flat_map(|container| container.items_at("env"));
                return variables.any(|it| {
                    it.text_at("name") == Some(PREFIX_DELEGATION_VARIABLE) && it.text_at("value") == Some("true")
                });
            }
            let addons = object.yaml.items_at("addons").filter(|_| object.kind == Kind::Eksctl);
            let mut values = addons.filter_map(|addon| addon.text_at("configurationValues"));
            values.any(enables_prefix_delegation)
                || object.kind == Kind::Eksctl
                    && object.yaml.text_at("kubernetesNetworkConfig.ipFamily").is_some_and(is_ipv6)
                || object.kind == Kind::TerraformCluster && object.yaml.is_true_at("delegates_prefixes")
        };
        NodeProvider::Eks { delegates_prefixes: objects.iter().any(enables) }
    }

    /// What a node of this instance type offers, or `None` if the name follows no known convention. `max_pods` is the
    /// limit that the user configured.
    pub(crate) fn allocatable(self, instance_type: &str, max_pods: Option<u32>) -> Option<Allocatable> {
        let (name, reserved) = (instance_type.trim(), &TABLES.reserved);
        let ec2 = ec2_instance_capacity(name);
        let capacity = ec2.or_else(|| non_ec2_instance_capacity(name))?;
        let (reservation, pods) = match self {
            NodeProvider::Eks { delegates_prefixes } => {
                (&reserved.eks, Some(TABLES.eks_pods.limit(name, capacity.cores, delegates_prefixes)))
            }
            NodeProvider::Gke => (&reserved.gke, None),
            NodeProvider::Aks { version } if version.is_none_or(|it| it.at_least(1, 29)) => (&reserved.aks, None),
            NodeProvider::Aks { .. } => (&reserved.aks_before_1_29, None),
            NodeProvider::Other if ec2.is_some() => (&reserved.ec2, None),
            NodeProvider::Other => (&reserved.other, None),
        };
        let size = reservation.subtract(name, capacity, first_some([max_pods, pods]).unwrap_or(DEFAULT_MAX_PODS));
        Some(Allocatable { size, pods })
    }
}

/// What a node of unknown type with this many cores offers. `None` if there is no such node.
pub(in crate::import::cluster) fn rough_millicores(cores: u32) -> Option<u32> {
    (1..UNBOUNDED_FROM).contains(&cores).then(|| cores * 1000 - RESERVED_MILLICORES)
}

/// Like [`rough_millicores`], for memory in MiB.
pub(in crate::import::cluster) fn rough_memory(mib: u32) -> Option<u32> {
    (1..UNBOUNDED_FROM).contains(&mib).then(|| (mib * ALLOCATABLE_MEMORY_PERCENT).div_ceil(100))
}

/// Whether the configuration values of the VPC CNI add-on, in JSON or YAML, turn prefix delegation on.
pub(in crate::import) fn enables_prefix_delegation(values: &str) -> bool {
    let rest = values.split_once(PREFIX_DELEGATION_VARIABLE).map_or("", |(_, rest)| rest);
    rest.trim_start_matches(['"', '\'', ':', ' ']).starts_with("true")
}

/// Whether the IP family of an EKS cluster is IPv6.
pub(in crate::import) fn is_ipv6(family: &str) -> bool {
    family.eq_ignore_ascii_case("ipv6")
}

impl EksPods {
    fn limit(&self, instance_type: &str, cores: u32, delegates_prefixes: bool) -> u32 {
        let most = if cores > self.large_cores { self.most_if_large } else { self.most };
        let (family, size) = instance_type.split_once('.').unwrap_or_default();
        let has_family = |row: &AddressLimit| row.families.as_ref().is_none_or(|all| all.iter().any(|it| it == family));
        let Some(row) = self.by_type.iter().find(|row| row.size == size && has_family(row)) else { return most };
        let per_slot = if delegates_prefixes { ADDRESSES_PER_PREFIX } else { 1 };
        (row.pods.saturating_sub(HOST_NETWORK_PODS) * per_slot + HOST_NETWORK_PODS).min(most)
    }
}

impl Reservation {
    fn subtract(&self, instance_type: &str, capacity: InstanceCapacity, max_pods: u32) -> CpuAndMemory {
        let by_cores = || tiered_sum(f64::from(capacity.cores), &self.cpu).ceil() as u32;
        let millicores = self.cpu_by_type.get(instance_type).copied().unwrap_or_else(by_cores);
        let memory = f64::from(capacity.memory_mib);
        let by_size = self.memory.as_ref().map(|tiers| (tiered_sum(memory / 1024.0, tiers) * 1024.0 / 100.0) as u32);
        let by_pods =
            self.memory_by_pods.as_ref().map(|it| it.per_pod.saturating_mul(max_pods).saturating_add(it.base));
        let reserved = by_size.into_iter().chain(by_pods).min().unwrap_or(0);
        let visible = (memory * (100.0 - self.overhead_percent) / 100.0) as u32;
        CpuAndMemory {
            millicores: (capacity.cores * 1000).saturating_sub(millicores),
            memory_mib: visible.saturating_sub(reserved).saturating_sub(self.eviction_mib).max(MIN_ALLOCATABLE_MIB),
        }
    }
}

/// Multiplies the part of `amount` in each tier by that tier's rate, and sums the results.
fn tiered_sum(amount: f64, tiers: &[Tier]) -> f64 {
    let (mut from, mut sum) = (0.0, 0.0);
    for (index, (bound, rate)) in tiers.iter().enumerate() {
        let to = if index + 1 == tiers.len() { amount } else { amount.min(*bound) };
        sum += (to - from) * rate;
        from = to;
    }
    sum
}
