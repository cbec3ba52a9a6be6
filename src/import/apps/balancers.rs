//! Load balancers of Services: what their annotations ask for, and what each cloud makes without any.

use super::App;
use super::services::Service;
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::sheet::Origin;

/// A load balancer of the Service's own.
pub(super) fn of_service(app: &mut App<'_>, service: &Service<'_>) {
    if app.table.has("service") {
        return;
    }
    let at = service.object.at;
    let kind = at.get("spec.type").unwrap_or(at);
    match service.door() {
        "NodePort" => app.table.guessed(
            "service",
            "\"LoadBalancer\"",
            "an external load balancer forwards to this NodePort Service",
        ),
        _ => app.table.taken("service", "\"LoadBalancer\"", kind.spot()),
    }
    if let Some((preset, annotations)) = asked(service) {
        app.table.row("load_balancer.preset", preset, Origin::Taken(annotations.spot()));
    }
    if let Some(policy) = at.get("spec.externalTrafficPolicy").filter(|at| at.text() == Some("Local")) {
        app.table.taken("load_balancer.external_traffic_policy", "\"Local\"", policy.spot());
    }
}

/// The preset that a Service asks for, and where. Sources: kubernetes cloud-provider-aws and
/// aws-load-balancer-controller, annotations of Services.
fn asked<'a>(service: &Service<'a>) -> Option<(&'static str, At<'a>)> {
    let annotation =
        |end: &str| service.object.annotation(&format!("service.beta.kubernetes.io/aws-load-balancer-{end}"));
    let at = service.object.at;
    let to_pods = annotation("nlb-target-type") == Some("ip") || annotation("type") == Some("nlb-ip");
    let is_nlb = matches!(annotation("type"), Some("external" | "nlb-ip" | "nlb"))
        || at.text_at("spec.loadBalancerClass") == Some("service.k8s.aws/nlb");
    let preset = if to_pods { "\"nlb-ip\"" } else { "\"nlb\"" };
    is_nlb.then(|| (preset, at.get("metadata.annotations").unwrap_or(at)))
}

/// The clouds whose balancers have presets: how nodes name them, who upgrades there, the preset, the reason.
const CLOUDS: [(&str, &str, &str, &str); 3] = [
    ("gce://", "gke-", "\"google\"", "default load balancer for a Service on Google Cloud"),
    ("azure://", "aks-", "\"azure\"", "default load balancer for a Service on Azure"),
    ("aws://", "eks-", "\"elb-classic\"", "default load balancer for a Service on AWS without annotations"),
];

/// Gives each balancer that nobody asked for by name the preset of its cloud.
pub(in crate::import) fn of_cloud(apps: &mut [App<'_>], objects: &[Object<'_>], strategy: Option<&str>) {
    let machine = objects.iter().find_map(|object| object.at.text_at("spec.providerID"));
    let cloud = CLOUDS.iter().find(|(scheme, tool, ..)| match machine {
        Some(id) => id.starts_with(scheme),
        None => strategy.is_some_and(|name| name.starts_with(tool)),
    });
    let (preset, reason) = cloud.map_or(
        ("\"elb-classic\"", "AWS Classic ELB (no supported cloud provider detected in the input)"),
        |cloud| {
            let (_, _, preset, reason) = *cloud;
            (preset, reason)
        },
    );
    for app in apps.iter_mut().filter(|app| app.table.has("service") && !app.table.has("load_balancer.preset")) {
        let local = preset == "\"google\"" && app.table.has("load_balancer.external_traffic_policy");
        app.table.guessed("load_balancer.preset", if local { "\"google-local\"" } else { preset }, reason);
    }
}
