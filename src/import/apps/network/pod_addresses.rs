//! Finds clients that reach a pod by its IP address, or by that of its node. A replacement pod gets another address,
//! which they never learn.

use std::net::IpAddr;

use super::calls::env_and_args;
use super::services::selectorless_services;
use crate::base::{Collect, VecMap};
use crate::import::apps::App;
use crate::import::cluster::is_control_plane_node;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::UnsimulatedInput;

/// The label that assigns an EndpointSlice to its Service.
const SERVICE_NAME_LABEL: &str = "kubernetes.io/service-name";
/// The namespace and name of the API server's Service, which every cluster has.
const API_SERVICE: (&str, &str) = ("default", "kubernetes");
/// The labels of Services that lead to an agent on every node: prometheus-operator's for the kubelets, and Cilium's
/// for its proxies. Source: `syncNodeEndpoints` of the former, and the tests of Cilium's `getService`.
const NODE_AGENT_LABELS: [(&str, &str); 2] = [("k8s-app", "kubelet"), ("cilium.io/ingress", "true")];
/// The label of the same Service for a Cilium Gateway, as in the `cilium` profile.
const CILIUM_GATEWAY_LABEL: &str = "io.cilium.gateway/owning-gateway";

/// The workload or Node that has each IP address.
struct Addresses<'a>(VecMap<IpAddr, Object<'a>>);

impl<'a> Addresses<'a> {
    /// The addresses of the pods and Nodes for which `is_included` holds.
    fn new(apps: &[App<'a>], lookup: &ObjectIndex<'a>, is_included: impl Fn(&Object<'_>) -> bool) -> Self {
        let mut owners = Vec::new();
        for app in apps {
            let pods = app.pods.iter().filter(|pod| is_included(pod));
            owners.extend(pods.flat_map(pod_ips).map(|address| (address, app.object)));
        }
        for node in lookup.all_of_kind("Node").filter(&is_included) {
            owners.extend(node_ips(&node).map(|address| (address, node)));
        }
        Addresses(owners.into_iter().filter(|(address, _)| !address.is_loopback()).collect_map())
    }

    fn has_pods(&self) -> bool {
        self.0.values().any(|owner| owner.kind != Kind::Node)
    }

    /// The owner of the first address in `texts` that has one.
    fn find<'t>(&self, texts: impl IntoIterator<Item = &'t str>) -> Option<&Object<'a>> {
        texts.into_iter().flat_map(ips_in).find_map(|address| self.0.get(&address))
    }
}

/// One gap for each workload and Service that may depend on the address of a pod or a node.
pub(super) fn gaps<'a>(objects: &[Object<'a>], apps: &[App<'a>], lookup: &ObjectIndex<'a>) -> Vec<UnsimulatedInput> {
    let mut gaps = configuration_gaps(apps, lookup);
    let mut services = selectorless_services(objects, lookup);
    services.retain(|service| !is_system_service(service));
    if !services.is_empty() {
        let addresses = Addresses::new(apps, lookup, |_| true);
        gaps.extend(services.iter().filter_map(|service| endpoints_gap(service, &addresses, lookup)));
    }
    gaps
}

fn configuration_gaps<'a>(apps: &[App<'a>], lookup: &ObjectIndex<'a>) -> Vec<UnsimulatedInput> {
    // A pod on the host network has its node's address, and that of a control-plane node is the API server's.
    let is_included = |it: &Object<'_>| !it.yaml.is_true_at("spec.hostNetwork") && !is_control_plane_node(it);
    let addresses = Addresses::new(apps, lookup, is_included);
    if addresses.0.is_empty() {
        return Vec::new();
    }
    let gap = |app: &App<'a>| Some(configured_gap(&app.object, addresses.find(configuration(app, lookup))?));
    apps.iter().filter_map(gap).collect_vec()
}

/// The workload's environment, arguments and host aliases, and the files of the ConfigMaps that it mounts.
fn configuration<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>) -> Vec<&'a str> {
    let mut texts = env_and_args(app, lookup).into_iter().map(|(_, value)| value).collect_vec();
    texts.extend(app.pod_spec.items_at("hostAliases").filter_map(|alias| alias.text_at("ip")));
    let volumes = app.pod_spec.items_at("volumes");
    let projected = volumes.clone().flat_map(|volume| volume.items_at("projected.sources"));
    let names = volumes.chain(projected).filter_map(|source| source.text_at("configMap.name"));
    for map in names.filter_map(|name| lookup.get("ConfigMap", app.object.namespace, name)) {
        texts.extend(map.yaml.entries_at("data").filter_map(|(_, file)| file.text()));
    }
    texts
}

fn configured_gap(caller: &Object<'_>, owner: &Object<'_>) -> UnsimulatedInput {
    let (field, address) = if owner.kind == Kind::Node {
        ("hostIP", format!("{}, which the upgrade drains", owner.display_name()))
    } else {
        ("podIP", format!("a pod of {}, which changes when the pod is evicted", owner.display_name()))
    };
    let message = format!("{} has the IP address of {address}", caller.display_name());
    UnsimulatedInput::for_unsupported_field(field, caller, message, "replace the address with the name of a Service")
}

/// The gap for a Service without a selector, unless the input shows that its endpoints are outside the cluster.
fn endpoints_gap<'a>(
    service: &Object<'a>,
    addresses: &Addresses<'a>,
    lookup: &ObjectIndex<'a>,
) -> Option<UnsimulatedInput> {
    let is_export_without_pods = service.is_exported_from_cluster() && !addresses.has_pods();
    let (problem, fix) = match listed_endpoints(service, lookup).filter(|_| !is_export_without_pods) {
        Some(listed) => (
            format!("so Kubernetes does not update its endpoints on {}", addresses.find(listed)?.display_name()),
            "add a selector, or accept this gap if a controller maintains the endpoints",
        ),
        None => (
            "and the input does not show whether its endpoints are pods".to_owned(),
            "add the cluster's EndpointSlices and pods, as --context NAME does if it may list them",
        ),
    };
    let message = format!("{} has no selector, {problem}; its requests are not simulated", service.display_name());
    Some(UnsimulatedInput::for_unsupported_field("selector", service, message, fix))
}

/// Whether the Service leads to the API servers or to an agent on every node, which no drain evicts.
fn is_system_service(service: &Object<'_>) -> bool {
    (service.namespace, service.name) == API_SERVICE
        || service.labels().iter().any(|label| NODE_AGENT_LABELS.contains(label))
        || service.label(CILIUM_GATEWAY_LABEL).is_some()
}

fn node_ips<'a>(node: &Object<'a>) -> impl Iterator<Item = IpAddr> + use<'a> {
    node.yaml.items_at("status.addresses").filter_map(|entry| entry.text_at("address")?.parse().ok())
}

fn pod_ips<'a>(pod: &Object<'a>) -> impl Iterator<Item = IpAddr> + use<'a> {
    let all_families = pod.yaml.items_at("status.podIPs").filter_map(|entry| entry.text_at("ip"));
    all_families.chain(pod.yaml.text_at("status.podIP")).filter_map(|text| text.parse().ok())
}

/// The IP addresses in `text`, including those in the DNS names of pods, such as `10-0-0-7.shop.pod`.
fn ips_in(text: &str) -> impl Iterator<Item = IpAddr> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '.' | ':' | '/'));
    let labels = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
    let named = labels.filter(|label| label.contains('-')).filter_map(|label| label.replace('-', ".").parse().ok());
    words.filter_map(host_ip).chain(named)
}

/// The address in `HOST`, `HOST:PORT` or a URL. `None` for an address range.
fn host_ip(word: &str) -> Option<IpAddr> {
    let is_range = |(start, length): (&str, &str)| start.parse::<IpAddr>().is_ok() && length.parse::<u8>().is_ok();
    if word.split_once('/').is_some_and(is_range) {
        return None;
    }
    word.parse().ok().or_else(|| word.split([':', '/']).find_map(|part| part.parse().ok()))
}

/// The addresses in the Service's Endpoints and EndpointSlices. `None` if the input does not show them. An export that
/// has the API server's EndpointSlice is taken to have all others too.
fn listed_endpoints<'a>(service: &Object<'a>, lookup: &ObjectIndex<'a>) -> Option<Vec<&'a str>> {
    let slices = slices_of((service.namespace, service.name), lookup);
    let endpoints = lookup.get("Endpoints", service.namespace, service.name);
    let has_all_slices = service.is_exported_from_cluster() && !slices_of(API_SERVICE, lookup).is_empty();
    if slices.is_empty() && endpoints.is_none() && !has_all_slices {
        return None;
    }
    let entries = slices.iter().flat_map(|slice| slice.yaml.items_at("endpoints"));
    let subsets = endpoints.iter().flat_map(|object| object.yaml.items_at("subsets"));
    let addresses = entries.chain(subsets).flat_map(|entry| entry.items_at("addresses"));
    Some(addresses.filter_map(|address| address.text().or(address.text_at("ip"))).collect_vec())
}

fn slices_of<'a>((namespace, service): (&str, &str), lookup: &ObjectIndex<'a>) -> Vec<Object<'a>> {
    let slices = lookup.all_of_kind("EndpointSlice").filter(|slice| slice.namespace == namespace);
    slices.filter(|slice| slice.label(SERVICE_NAME_LABEL) == Some(service)).collect_vec()
}
