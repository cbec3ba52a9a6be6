//! Reads the configuration of a kind (Kubernetes in Docker) cluster. Source: kind `pkg/apis/config/v1alpha4/types.go`.

use crate::base::Collect;
use crate::import::cluster::pool::{Format, NodePool};
use crate::import::cluster::{Cluster, ControlPlaneAllocatable, ControlPlaneNodes, UpgradeTool};
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::output::basis::Basis;
use crate::import::output::tables::ValueWithOrigin;
use crate::import::syntax::versions::version_from_image_tag;

/// The allocatable millicores of a kind node on a small host. An estimate.
const KIND_CLUSTER_NODE_MILLICORES: u32 = 1000;
/// The allocatable MiB of a kind node on a small host. An estimate.
const KIND_CLUSTER_NODE_MEMORY_MIB: u32 = 2000;

pub(super) fn read_kind_cluster(objects: &[Object<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    let Some(object) = objects.iter().find(|object| object.kind == Kind::LocalKindConfig) else { return cluster };
    let nodes = object.yaml.items_at("nodes").collect_vec();
    let of =
        |role: &str| nodes.iter().filter(|node| node.text_at("role").unwrap_or("control-plane") == role).count() as u32;
    let (masters, workers) = (of("control-plane").max(1), of("worker"));
    let location = object.yaml.location_of("nodes");
    let reason = "kind nodes share one host, whose size is not in the input";
    let allocatable = (workers == 0).then(|| ControlPlaneAllocatable {
        location,
        millicores: ValueWithOrigin::assumed(Basis::Derived, KIND_CLUSTER_NODE_MILLICORES, reason),
        memory_mib: ValueWithOrigin::assumed(Basis::Derived, KIND_CLUSTER_NODE_MEMORY_MIB, reason),
    });
    let count = ValueWithOrigin::from_input(masters, location);
    cluster.control_plane = Some(ControlPlaneNodes { count, zone_count: None, allocatable });
    if workers > 0 {
        let mut pool = NodePool { format: Format::Kind, ..NodePool::new("workers", Some(location)) };
        pool.count = Some(ValueWithOrigin::from_input(workers, location));
        cluster.pools.push(pool);
    }
    let image = nodes.iter().find_map(|node| node.field("image"));
    cluster.version =
        image.and_then(|at| Some(ValueWithOrigin::from_input(version_from_image_tag(at.text()?)?, at.location())));
    cluster.strategy = Some(UpgradeTool::from_assumed_name("kubeadm", "kind clusters are bootstrapped with kubeadm"));
    cluster
}
