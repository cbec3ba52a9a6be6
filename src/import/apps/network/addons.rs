//! Recognizes the workloads that the cluster's network depends on: kube-proxy, the CNI plugin and cluster DNS.

use super::services::Service;
use crate::import::apps::scheduling::live;
use crate::import::apps::{App, WorkloadKind};
use crate::import::objects::lookup::ObjectIndex;
use crate::import::profiles::ProductProfiles;
use crate::import::profiles::network::NetworkRole;
use crate::import::syntax::tree::Location;

/// The names of the DaemonSets of well-known CNI plugins.
const CNI_PLUGINS: [&str; 11] = [
    "calico-node",
    "canal",
    "cilium",
    "aws-node",
    "kube-flannel",
    "kube-flannel-ds",
    "azure-cni",
    "weave-net",
    "antrea-agent",
    "kindnet",
    "ovnkube-node",
];
/// The namespace and name of the Service of cluster DNS in Kubernetes and in OpenShift.
const CLUSTER_DNS_SERVICES: [(&str, &str); 2] = [("kube-system", "kube-dns"), ("openshift-dns", "dns-default")];
/// The label that identifies the cluster DNS Service in distributions where it is not named `kube-dns`.
const CLUSTER_DNS_SERVICE_LABEL: (&str, &str) = ("k8s-app", "kube-dns");

/// Marks kube-proxy, the CNI plugin and the DNS servers as network add-ons, with the scenario key `addon`.
pub(crate) fn mark_addons<'a>(
    apps: &mut [App<'a>],
    services: &[Service<'a>],
    lookup: &ObjectIndex<'a>,
    profiles: &ProductProfiles,
) {
    let kube_proxy_setting = |app: &App<'_>| kube_proxy_replacement(app, lookup, profiles);
    let replacement = apps.iter().position(|app| is_cni_plugin(app) && kube_proxy_setting(app).is_some());
    for (index, app) in apps.iter_mut().enumerate() {
        let location = app.object.yaml.location_of("metadata.name");
        if replacement == Some(index) {
            app.table.add_from_input("addon", "cni-proxy", kube_proxy_setting(app).unwrap_or(location));
        } else if is_cni_plugin(app) {
            app.table.add_from_input("addon", "cni", location);
        } else if is_host_network_daemon_set(app) && app.object.name == "kube-proxy" && replacement.is_none() {
            app.table.add_from_input("addon", "kube-proxy", location);
        }
    }
    for service in services.iter().filter(|service| is_cluster_dns(service)) {
        for &index in &service.apps {
            if live::has_ready_pod(&apps[index]) && !apps[index].table.has_key("addon") {
                apps[index].table.add_from_input("addon", "dns", service.object.yaml.location());
            }
        }
    }
}

fn is_host_network_daemon_set(app: &App<'_>) -> bool {
    app.workload_kind == WorkloadKind::DaemonSet && app.pod_spec.is_true_at("hostNetwork")
}

fn is_cni_plugin(app: &App<'_>) -> bool {
    let mut tolerations = app.pod_spec.items_at("tolerations");
    is_host_network_daemon_set(app)
        && CNI_PLUGINS.contains(&app.object.name)
        && tolerations.any(|at| at.text_at("operator") == Some("Exists") && at.field("key").is_none())
}

/// The location of the setting that makes a CNI plugin replace kube-proxy, if it is turned on.
fn kube_proxy_replacement(app: &App<'_>, lookup: &ObjectIndex<'_>, profiles: &ProductProfiles) -> Option<Location> {
    let (_, switch) = profiles.find_network_setting(app, |rule| rule.replaces_kube_proxy.as_ref())?;
    let at =
        lookup.get("ConfigMap", app.object.namespace, &switch.config_map)?.yaml.field("data")?.field(&switch.key)?;
    let value = at.text()?;
    switch.enabling_values.iter().any(|pattern| pattern.fits(value)).then(|| at.location())
}

/// Whether this is the Service whose address pods have as their name server.
pub(crate) fn is_cluster_dns(service: &Service<'_>) -> bool {
    let object = &service.object;
    let is_labelled = object.namespace == "kube-system" && object.labels().contains(&CLUSTER_DNS_SERVICE_LABEL);
    (is_labelled || CLUSTER_DNS_SERVICES.contains(&(object.namespace, object.name))) && service.has_port("53")
}

/// Whether pods send their DNS queries to a cache on their node, which reaches cluster DNS over TCP.
pub(crate) fn has_node_local_dns(apps: &[App<'_>], profiles: &ProductProfiles) -> bool {
    let is_cache =
        |app| profiles.find_network_setting(app, |rule| rule.role.filter(|it| *it == NetworkRole::DnsCache)).is_some();
    apps.iter().any(|app| app.workload_kind == WorkloadKind::DaemonSet && is_cache(app))
}
