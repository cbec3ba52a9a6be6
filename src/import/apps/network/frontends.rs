//! Recognizes a cloud's load balancer from the annotations and policies that only its controller reads.
//!
//! An application's repository rarely has the IngressClass or Gateway that would settle it.

use super::balancers::{ALB_ANNOTATION_PREFIX, APP_GATEWAY_ANNOTATION_PREFIX, gke_policy};
use super::routes::RouteFrontend;
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;

/// Prefixes of Ingress annotations. Source: kubernetes/ingress-gce `pkg/annotations/ingress.go`.
const GKE_INGRESS_ANNOTATIONS: [&str; 4] = [
    "networking.gke.io/",
    "ingress.gcp.kubernetes.io/",
    "kubernetes.io/ingress.global-static-ip-name",
    "kubernetes.io/ingress.regional-static-ip-name",
];
const GKE_SERVICE_ANNOTATIONS: [&str; 3] =
    ["cloud.google.com/neg", "cloud.google.com/backend-config", "beta.cloud.google.com/backend-config"];

fn is_annotated(object: &Object<'_>, prefixes: &[&str]) -> bool {
    let mut annotations = object.yaml.entries_at("metadata.annotations");
    annotations.any(|(key, _)| prefixes.iter().any(|prefix| key.starts_with(prefix)))
}

/// What the annotations of an Ingress, or of its Service, show. GKE serves only Ingresses without another class.
pub(super) fn of_annotations<'a>(object: &Object<'_>, has_class: bool, auto_mode: bool) -> Option<RouteFrontend<'a>> {
    let is_for_gke = is_annotated(object, &GKE_INGRESS_ANNOTATIONS) && object.kind_name == "Ingress"
        || is_annotated(object, &GKE_SERVICE_ANNOTATIONS);
    if is_annotated(object, &[ALB_ANNOTATION_PREFIX]) {
        Some(RouteFrontend::Alb { auto_mode })
    } else if is_annotated(object, &[APP_GATEWAY_ANNOTATION_PREFIX]) {
        Some(RouteFrontend::AzureHttp)
    } else {
        (is_for_gke && !has_class).then_some(RouteFrontend::GoogleHttp)
    }
}

/// What the policies of a Service show about the Gateway of a route to it.
pub(super) fn of_policies<'a>(
    route: &Object<'_>,
    service: &Object<'_>,
    lookup: &ObjectIndex<'_>,
) -> Option<RouteFrontend<'a>> {
    if super::aws_controller::target_group_configuration(service, lookup).is_some() {
        let is_http = matches!(route.kind_name, "HTTPRoute" | "GRPCRoute");
        return Some(if is_http { RouteFrontend::Alb { auto_mode: false } } else { RouteFrontend::Nlb });
    }
    let mut policies = ["GCPBackendPolicy", "HealthCheckPolicy"].into_iter();
    policies.any(|kind| gke_policy(kind, service, lookup).is_some()).then_some(RouteFrontend::GoogleHttp)
}
