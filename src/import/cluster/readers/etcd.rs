//! Works out where etcd runs: on the control-plane nodes, on machines outside the cluster, or in a way that is a gap.

use super::static_pods;
use crate::base::{Collect, VecSet};
use crate::import::cluster::Cluster;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::output::basis::Basis;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{Origin, TomlLine};
use crate::import::syntax::tree::{Location, YamlRef};

/// The limit of `cluster.etcd.replicas`.
const MAX_MEMBERS: usize = 9;
/// The label of a node that runs etcd in RKE, RKE2 and k3s.
const ROLE_LABEL: &str = "node-role.kubernetes.io/etcd";
const LOOPBACK: [&str; 3] = ["127.0.0.1", "localhost", "::1"];
/// The path of the members' URLs in kubeadm's ClusterConfiguration.
const EXTERNAL_ENDPOINTS: &str = "etcd.external.endpoints";

/// The hosts at which the API servers reach etcd.
struct Endpoints {
    hosts: VecSet<String>,
    location: Location,
}

pub(super) fn read_topology(cluster: &mut Cluster, objects: &[Object<'_>]) {
    let nodes = objects.iter().filter(|object| object.kind == Kind::Node).collect_vec();
    let masters = cluster.control_plane_nodes.iter().map(|node| node.name.clone()).collect_set();
    let pods = static_pods::etcd_pods(objects);
    let has_pod = |node: &Object<'_>| pods.iter().any(|pod| pod.yaml.text_at("spec.nodeName") == Some(node.name));
    let mut hosts = nodes.iter().filter(|node| node.label(ROLE_LABEL).is_some() || has_pod(node));
    if let Some(node) = hosts.find(|node| !masters.contains(node.name)) {
        return cluster.unsimulated_inputs.push(misplaced(node));
    }
    if let Some(pod) = pods.first() {
        return cluster.add_cluster_table_key("etcd.topology", "stacked", pod.yaml.location());
    }
    let has_addresses = nodes.iter().any(|node| addresses(node).next().is_some());
    let flag = || from_flag(objects).filter(|_| has_addresses);
    let Some(endpoints) = from_kubeadm(objects).or_else(flag) else { return };
    let hosts = nodes.iter().filter(|node| endpoints.hosts.iter().any(|host| is_host(node, host))).collect_vec();
    let names = hosts.iter().map(|node| node.name.to_owned()).collect_set();
    match hosts.first() {
        None => add_external(cluster, &endpoints),
        // Kubespray runs etcd as a service on the control-plane nodes, and kubeadm calls that external.
        Some(_) if names == masters && names.len() == endpoints.hosts.len() => {
            cluster.add_cluster_table_key("etcd.topology", "stacked", endpoints.location);
            cluster.add_cluster_table_key("control_plane.api_server.etcd_servers", "all", endpoints.location);
        }
        Some(node) => cluster.unsimulated_inputs.push(misplaced(node)),
    }
}

fn add_external(cluster: &mut Cluster, endpoints: &Endpoints) {
    cluster.add_cluster_table_key("etcd.topology", "external", endpoints.location);
    let members = endpoints.hosts.len().min(MAX_MEMBERS) as u32;
    if members > 1 {
        cluster.add_cluster_table_key("etcd.replicas", members, endpoints.location);
    } else {
        let origin = Origin::assumed(Basis::Worst, "the input lists one etcd endpoint, which may hide more members");
        cluster.settings.push(TomlLine::new("etcd.replicas", members, origin));
    }
    let origin = Origin::assumed(Basis::Worst, "the input does not say where etcd's members are");
    cluster.settings.push(TomlLine::new("etcd.zones", 1_u32, origin));
}

fn misplaced(node: &Object<'_>) -> UnsimulatedInput {
    let message = format!(
        "etcd runs on node {}, but not on exactly the control-plane nodes, so its quorum is not simulated",
        node.name
    );
    let fix =
        "make sure that the procedure takes down one etcd member at a time, and only while the others are healthy";
    UnsimulatedInput::for_unsupported_field("etcd", node, message, fix)
}

fn from_kubeadm(objects: &[Object<'_>]) -> Option<Endpoints> {
    objects.iter().find_map(|object| {
        super::kubeadm::with_configuration(object, |config, location| {
            let list = config.get(EXTERNAL_ENDPOINTS)?;
            Endpoints::new(list.list_items().filter_map(YamlRef::text), location.unwrap_or(list.location()))
        })?
    })
}

fn from_flag(objects: &[Object<'_>]) -> Option<Endpoints> {
    let server = objects.iter().find(|object| static_pods::is_api_server(object))?;
    let mut words = server.yaml.items_at("spec.containers").flat_map(YamlRef::command_and_args);
    words.find_map(|word| Endpoints::new(word.text()?.strip_prefix("--etcd-servers=")?.split(','), word.location()))
}

impl Endpoints {
    /// `None` if there is no URL, or if one is on the API server's own machine.
    fn new<'u>(urls: impl Iterator<Item = &'u str>, location: Location) -> Option<Endpoints> {
        let hosts = urls.map(|url| host_of(url).to_owned()).collect_set();
        let is_remote = !hosts.is_empty() && !hosts.iter().any(|host| LOOPBACK.contains(&host.as_str()));
        is_remote.then_some(Endpoints { hosts, location })
    }
}

fn host_of(url: &str) -> &str {
    let authority = url.split_once("://").map_or(url, |(_, rest)| rest).trim_end_matches('/');
    match authority.strip_prefix('[') {
        Some(ipv6) => ipv6.split(']').next().unwrap_or(ipv6),
        None => authority.split(':').next().unwrap_or(authority),
    }
}

fn addresses<'a>(node: &Object<'a>) -> impl Iterator<Item = &'a str> + use<'a> {
    node.yaml.items_at("status.addresses").filter_map(|entry| entry.text_at("address"))
}

fn is_host(node: &Object<'_>, host: &str) -> bool {
    let is_named = host.strip_prefix(node.name).is_some_and(|domain| domain.is_empty() || domain.starts_with('.'));
    is_named || addresses(node).any(|address| address == host)
}
