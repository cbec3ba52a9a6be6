//! Finds clients that reach a live pod by its IP address. A replacement pod gets another address, which they never learn.

use std::net::IpAddr;

use super::calls::env_and_args;
use super::unexposed_ports::readiness_port;
use crate::base::{Collect, VecMap};
use crate::import::apps::App;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::objects::selector::Selector;
use crate::import::output::UnsimulatedInput;
use crate::import::syntax::tree::YamlRef;

/// The label that assigns an EndpointSlice to its Service.
const SERVICE_NAME_LABEL: &str = "kubernetes.io/service-name";

/// The workload of each live pod, by the pod's address.
struct PodAddresses<'c, 'a>(VecMap<IpAddr, &'c App<'a>>);

impl<'c, 'a> PodAddresses<'c, 'a> {
    /// Leaves out the pods on the host network, which have their node's address.
    fn new(apps: &'c [App<'a>]) -> Self {
        let mut owners = Vec::new();
        for app in apps {
            let pods = app.pods.iter().filter(|pod| !pod.yaml.is_true_at("spec.hostNetwork"));
            owners.extend(pods.flat_map(pod_ips).map(|address| (address, app)));
        }
        PodAddresses(owners.into_iter().collect_map())
    }

    /// The workload of the first pod whose address is in one of `texts`.
    fn find<'t>(&self, texts: impl IntoIterator<Item = &'t str>) -> Option<&'c App<'a>> {
        texts.into_iter().flat_map(ips_in).find_map(|address| self.0.get(&address).copied())
    }
}

/// One gap for each workload and Service that depends on the address of a pod.
pub(super) fn gaps<'a>(objects: &[Object<'a>], apps: &[App<'a>], lookup: &ObjectIndex<'a>) -> Vec<UnsimulatedInput> {
    let pods = PodAddresses::new(apps);
    if pods.0.is_empty() {
        return Vec::new();
    }
    let mut gaps = Vec::new();
    for app in apps {
        gaps.extend(pods.find(configuration(app, lookup)).map(|called| configured_gap(&app.object, called)));
    }
    for service in objects.iter().filter(|object| has_manual_endpoints(object)) {
        let backend = match listed_endpoints(service, lookup) {
            Some(addresses) => pods.find(addresses),
            None => apps.iter().find(|app| may_be_endpoint(app, service)),
        };
        gaps.extend(backend.map(|app| selectorless_gap(service, app)));
    }
    gaps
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

fn configured_gap(caller: &Object<'_>, called: &App<'_>) -> UnsimulatedInput {
    let message = format!(
        "{} has the IP address of a pod of {}, which changes when the pod is evicted",
        caller.display_name(),
        called.object.display_name()
    );
    UnsimulatedInput::for_unsupported_field("podIP", caller, message, "replace the address with the name of a Service")
}

fn selectorless_gap(service: &Object<'_>, backend: &App<'_>) -> UnsimulatedInput {
    let message = format!(
        "{} has no selector, so Kubernetes does not update its endpoints when the pods of {} are evicted",
        service.display_name(),
        backend.object.display_name()
    );
    let fix = "accept this gap if a controller maintains the endpoints or they are other hosts; else add a selector";
    UnsimulatedInput::for_unsupported_field("selector", service, message, fix)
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

fn has_manual_endpoints(object: &Object<'_>) -> bool {
    object.kind == Kind::Service
        && object.yaml.text_at("spec.type") != Some("ExternalName")
        && Selector::from_label_map(object.yaml.get("spec.selector")).is_empty()
}

/// The addresses in the Service's Endpoints and EndpointSlices. `None` if the input has neither.
fn listed_endpoints<'a>(service: &Object<'a>, lookup: &ObjectIndex<'a>) -> Option<Vec<&'a str>> {
    let is_own = |slice: &Object<'_>| {
        slice.namespace == service.namespace && slice.label(SERVICE_NAME_LABEL) == Some(service.name)
    };
    let slices = lookup.all_of_kind("EndpointSlice").filter(is_own).collect_vec();
    let endpoints = lookup.get("Endpoints", service.namespace, service.name);
    if slices.is_empty() && endpoints.is_none() {
        return None;
    }
    let entries = slices.iter().flat_map(|slice| slice.yaml.items_at("endpoints"));
    let subsets = endpoints.iter().flat_map(|object| object.yaml.items_at("subsets"));
    let addresses = entries.chain(subsets).flat_map(|entry| entry.items_at("addresses"));
    Some(addresses.filter_map(|address| address.text().or(address.text_at("ip"))).collect_vec())
}

/// Whether a live workload that no Service selects listens on a target port of `service`.
fn may_be_endpoint(app: &App<'_>, service: &Object<'_>) -> bool {
    let is_target = |port: YamlRef<'_>| {
        let mut ports = service.yaml.items_at("spec.ports");
        ports.any(|it| it.text_at("targetPort").or(it.text_at("port")) == port.text())
    };
    let ports = app.containers().flat_map(|container| container.items_at("ports"));
    let declared = ports.flat_map(|port| [port.field("containerPort"), port.field("name")]).flatten();
    app.object.namespace == service.namespace
        && !app.has_service
        && app.pods.iter().any(|pod| !pod.yaml.is_true_at("spec.hostNetwork"))
        && declared.chain(app.containers().filter_map(readiness_port)).any(is_target)
}
