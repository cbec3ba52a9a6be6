//! Reads kubeadm's ClusterConfiguration. Source: kubernetes `cmd/kubeadm/app/apis/kubeadm/v1beta4/types.go`.

use super::{Cluster, Strategy, flags};
use crate::import::kinds::Kind;
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::sheet::{Known, Lost};
use crate::import::versions::version;

pub(super) fn read(objects: &[Object<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    for object in objects.iter().filter(|object| object.kind == Kind::Kubeadm) {
        let at = object.at;
        if let Some(given) = at.get("kubernetesVersion") {
            cluster.version = given.text().and_then(version).map(|(version, _)| Known::taken(version, given.spot()));
        }
        if let Some(given) = at.get("clusterName") {
            cluster.name = given.text().map(|name| Known::taken(name.to_owned(), given.spot()));
        }
        for component in ["controllerManager", "apiServer", "etcd.local"] {
            flags::extra_args(&mut cluster, at, component);
        }
        if let Some(external) = at.get("etcd.external") {
            let reason =
                "external etcd is not supported; the simulated etcd runs on the control-plane nodes".to_owned();
            cluster.lost.push(Lost { field: "etcd.external".to_owned(), reason, spot: external.spot() });
        }
        let is_whole = at.get("kubernetesVersion").or(at.get("networking")).map(At::spot).is_some();
        if is_whole {
            cluster.strategy = Some(Strategy::guessed("kubeadm", "the input contains a kubeadm configuration"));
        }
    }
    cluster
}
