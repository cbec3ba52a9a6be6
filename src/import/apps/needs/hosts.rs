//! Finds the Service behind a host name or address, as a node would reach it.

use crate::import::apps::network::services::Service;

/// The namespace and name in `NAME.NAMESPACE.svc`, which a pod's name may precede and a cluster domain may follow.
pub(super) fn service_name(host: &str) -> Option<(&str, &str)> {
    let (start, _) = host.split_once(".svc").filter(|(_, rest)| rest.is_empty() || rest.starts_with('.'))?;
    let mut labels = start.rsplit('.');
    labels.next().zip(labels.next())
}

pub(super) fn service_at<'s, 'a>(host: &str, services: &'s [Service<'a>]) -> Option<&'s Service<'a>> {
    let name = service_name(host);
    let is_named = |service: &Service<'_>| name == Some((service.object.namespace, service.object.name));
    services.iter().find(|service| is_named(service) || has_address(service, host))
}

fn has_address(service: &Service<'_>, host: &str) -> bool {
    let yaml = service.object.yaml;
    let stated = ["spec.clusterIP", "spec.loadBalancerIP"].into_iter().filter_map(|path| yaml.get(path));
    let assigned = yaml.items_at("status.loadBalancer.ingress").flat_map(|it| [it.field("ip"), it.field("hostname")]);
    let mut addresses = stated.chain(yaml.items_at("spec.externalIPs")).chain(assigned.flatten());
    !host.is_empty() && addresses.any(|address| address.text() == Some(host))
}

pub(super) fn has_node_port(service: &Service<'_>, number: &str) -> bool {
    service.object.yaml.items_at("spec.ports").any(|port| port.text_at("nodePort") == Some(number))
}
