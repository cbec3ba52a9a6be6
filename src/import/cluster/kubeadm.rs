//! Reads kubeadm's ClusterConfiguration. Source: kubernetes `cmd/kubeadm/app/apis/kubeadm/v1beta4/types.go`.

use super::{Cluster, UpgradeTool, flags};
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::output::tables::{Sourced, UnsupportedField};
use crate::import::syntax::tree::YamlRef;
use crate::import::syntax::versions::parse_version_and_has_patch;

pub(super) fn read_kubeadm_cluster(objects: &[Object<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    for object in objects.iter().filter(|object| object.kind == Kind::Kubeadm) {
        let at = object.yaml;
        if let Some(given) = at.get("kubernetesVersion") {
            cluster.version = given
                .text()
                .and_then(parse_version_and_has_patch)
                .map(|(version, _)| Sourced::from_input(version, given.location()));
        }
        if let Some(given) = at.get("clusterName") {
            cluster.name = given.text().map(|name| Sourced::from_input(name.to_owned(), given.location()));
        }
        for component in ["controllerManager", "apiServer", "etcd.local"] {
            flags::read_extra_args(&mut cluster, at, component);
        }
        if let Some(external) = at.get("etcd.external") {
            let reason =
                "external etcd is not supported; the simulated etcd runs on the control-plane nodes".to_owned();
            cluster.unsupported_fields.push(UnsupportedField {
                field: "etcd.external".to_owned(),
                reason,
                location: external.location(),
            });
        }
        let is_whole = at.get("kubernetesVersion").or(at.get("networking")).map(YamlRef::location).is_some();
        if is_whole {
            cluster.strategy = Some(UpgradeTool::assumed("kubeadm", "the input contains a kubeadm configuration"));
        }
    }
    cluster
}
