//! Reads the configuration of a kind (Kubernetes in Docker) cluster. Source: kind `pkg/apis/config/v1alpha4/types.go`.

use super::{Allocatable, Cluster, Masters, Pool, Strategy};
use crate::import::kinds::Kind;
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::sheet::Known;
use crate::import::versions::of_image;

/// The allocatable millicores of a kind node on a small host. An estimate.
const NODE_CPU: u32 = 1000;
/// The allocatable MiB of a kind node on a small host. An estimate.
const NODE_MEMORY: u32 = 2000;

pub(super) fn read(objects: &[Object<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    let Some(object) = objects.iter().find(|object| object.kind == Kind::Local) else { return cluster };
    let nodes: Vec<At<'_>> = object.at.list("nodes").collect();
    let of =
        |role: &str| nodes.iter().filter(|node| node.text_at("role").unwrap_or("control-plane") == role).count() as u32;
    let (masters, workers) = (of("control-plane").max(1), of("worker"));
    let spot = object.at.get("nodes").unwrap_or(object.at).spot();
    let reason = "kind nodes share one host, whose size is not in the input";
    let (cpu, memory) = (Known::guessed(NODE_CPU, reason), Known::guessed(NODE_MEMORY, reason));
    let schedulable = (workers == 0).then_some(Allocatable { spot, cpu, memory });
    cluster.masters = Some(Masters { count: Known::taken(masters, spot), zones: None, schedulable });
    if workers > 0 {
        let mut pool = Pool::new("workers", Some(spot));
        pool.count = Some(Known::taken(workers, spot));
        cluster.pools.push(pool);
    }
    let image = nodes.iter().find_map(|node| node.key("image"));
    cluster.version = image.and_then(|at| Some(Known::taken(of_image(at.text()?)?, at.spot())));
    cluster.strategy = Some(Strategy::guessed("kubeadm", "kind clusters are bootstrapped with kubeadm"));
    cluster
}
