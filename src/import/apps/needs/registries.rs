//! The registries from which workloads pull their images, and the routes that lead to one in the cluster.

use crate::base::{Collect, VecMap};
use crate::import::apps::App;
use crate::import::apps::network::routes::backends_in;
use crate::import::apps::network::services::Service;
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::profiles::recognized::Trait;
use crate::import::syntax::tree::{Location, YamlRef};
use crate::world::spec::needs::NeedStep;

/// The start of the path of every pull. Source: OCI distribution specification, "Endpoints".
const REGISTRY_PATH: &str = "/v2/";
const EVERY_START: &[NeedStep] = &[NeedStep::Pull, NeedStep::Start];
const NODE_HOSTS: [&str; 2] = ["localhost", "127.0.0.1"];

pub(super) struct Pull<'a> {
    pub(super) host: &'a str,
    /// The port, if the host is the node itself.
    pub(super) node_port: Option<&'a str>,
    /// A container that always pulls needs the registry for every start.
    pub(super) steps: &'static [NeedStep],
    pub(super) location: Location,
}

/// The pulls of the images that name a registry.
pub(super) fn pulls<'a>(app: &App<'a>) -> Vec<Pull<'a>> {
    let containers = app.pod_spec.items_at("containers").chain(app.pod_spec.items_at("initContainers"));
    containers.filter_map(pull_of).collect_vec()
}

/// Source: Kubernetes documentation, "Images", on the default pull policy.
fn pull_of(container: YamlRef<'_>) -> Option<Pull<'_>> {
    let image = container.field("image")?;
    let (registry, path) = image.text()?.split_once('/')?;
    let (host, port) = registry.split_once(':').unwrap_or((registry, ""));
    let node_port = NODE_HOSTS.contains(&host).then_some(port);
    if !host.contains('.') && node_port.is_none() {
        return None;
    }
    let is_latest = path.ends_with(":latest") || !path.contains([':', '@']);
    let steps = match container.text_at("imagePullPolicy") {
        Some("Never") => return None,
        Some("Always") => EVERY_START,
        None if is_latest => EVERY_START,
        Some(_) | None => &[NeedStep::Pull],
    };
    Some(Pull { host, node_port, steps, location: image.location() })
}

/// Whether the workload keeps images in an emptyDir.
pub(super) fn has_ephemeral_images(app: &App<'_>) -> bool {
    let volumes = app.pod_spec.items_at("volumes").filter(|volume| volume.node.child("emptyDir").is_some());
    let ephemeral = volumes.filter_map(|volume| volume.text_at("name")).collect_vec();
    let mounts = app.containers().flat_map(|container| container.items_at("volumeMounts"));
    let mounts = mounts.filter(|mount| mount.text_at("name").is_some_and(|name| ephemeral.contains(&name)));
    let mut paths = mounts.filter_map(|mount| mount.text_at("mountPath")).map(|path| path.trim_end_matches('/'));
    paths.any(|path| Trait::Registry.products().any(|product| product.data_directory.as_deref() == Some(path)))
}

/// The ingress controllers through which the workload's clients come.
pub(super) fn proxies(app: &App<'_>, apps: &[App<'_>]) -> impl Iterator<Item = usize> + use<> {
    let names = app.table.lines.iter().filter_map(|line| line.value.get("via")?.as_str());
    names.filter_map(|name| apps.iter().position(|proxy| proxy.name == name)).collect_vec().into_iter()
}

/// For each host, the length of its longest path that covers [`REGISTRY_PATH`], and the namespace and name of that
/// path's Service.
pub(super) struct Routes<'a>(VecMap<&'a str, (usize, (&'a str, &'a str))>);

impl<'a> Routes<'a> {
    pub(super) fn new(index: &ObjectIndex<'a>) -> Routes<'a> {
        let mut routes = Routes(VecMap::new());
        for ingress in index.all_of_kind("Ingress") {
            for rule in ingress.yaml.items_at("spec.rules") {
                for path in rule.items_at("http.paths") {
                    routes.add(rule.text_at("host"), path.text_at("path"), path, &ingress);
                }
            }
        }
        for route in index.all_of_kind("HTTPRoute") {
            for host in route.yaml.items_at("spec.hostnames") {
                for rule in route.yaml.items_at("spec.rules") {
                    let paths = rule.items_at("matches").map(|it| it.text_at("path.value")).collect_vec();
                    let paths = if paths.is_empty() { vec![None] } else { paths };
                    paths.into_iter().for_each(|path| routes.add(host.text(), path, rule, &route));
                }
            }
        }
        routes
    }

    fn add(&mut self, host: Option<&'a str>, path: Option<&str>, rule: YamlRef<'a>, route: &Object<'a>) {
        let path = path.unwrap_or_default();
        let Some(host) = host.filter(|_| REGISTRY_PATH.starts_with(path)) else { return };
        let Some(service) = backends_in(rule, route.namespace).next() else { return };
        let known = self.0.entry(host).or_insert((path.len(), service));
        if path.len() > known.0 {
            *known = (path.len(), service);
        }
    }

    pub(super) fn service_of<'s, 'o>(&self, host: &str, services: &'s [Service<'o>]) -> Option<&'s Service<'o>> {
        let (_, (_, name)) = self.0.iter().find(|(known, _)| **known == host)?;
        services.iter().find(|service| (service.object.namespace, service.object.name) == *name)
    }
}
