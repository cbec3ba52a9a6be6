//! Changes to load balancers, which are configured on Services, Namespaces and BackendConfigs.

use super::edit::{Edit, FieldPath};
use super::planner::{PatchPlanner, PlanResult, PlannedEdits, WorkloadWithServices};
use crate::base::Collect;
use crate::import::apps::network::balancers::{
    ALB_ANNOTATION_PREFIX, APP_GATEWAY_ANNOTATION_PREFIX, AWS_LB_ANNOTATION_PREFIX, asks_for_controller,
    find_gke_backend_config,
};
use crate::import::apps::network::routes::backend_names;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::output::tables::{LineValue, Origin};
use crate::search::remedies::workload_change::BalancerChange;

const DRAINING_PATCH_COMMENT: &str = "Lets requests in flight finish when the load balancer removes a target.";
const UNSELECTED_BY_WEBHOOK: &str =
    "A Namespace label is not enough, so make the selectors of the readiness gate webhook match these pods.";
const CONFIGURE_AT_PROVIDER: &str = "The input has no field for that, so configure it at your cloud provider.";

/// A Service behind a load balancer, and the Ingress that creates the load balancer, if any.
#[derive(Clone, Copy)]
struct BalancerBackend<'a> {
    service: Object<'a>,
    ingress: Option<Object<'a>>,
}

/// A change of what a load balancer does with the connections of a target that it no longer uses.
#[derive(Clone, Copy)]
enum Draining {
    /// In seconds.
    Timeout(u64),
    OfUnhealthy,
}

fn annotation_path(prefix: &str, name: &str) -> FieldPath {
    FieldPath::new("metadata.annotations").with_key_appended(&format!("{prefix}{name}"))
}

impl<'a> PatchPlanner<'_, 'a> {
    pub(super) fn plan_load_balancer(
        &self,
        subject: &WorkloadWithServices<'_, 'a>,
        change: BalancerChange,
    ) -> PlanResult<'a> {
        let preset = subject.app.table.value("load_balancer.preset").and_then(LineValue::as_str).unwrap_or_default();
        let change = match change {
            BalancerChange::ClusterPolicy => return plan_traffic_policy(subject, "Cluster"),
            BalancerChange::LocalPolicy => return plan_traffic_policy(subject, "Local"),
            BalancerChange::ReadinessGate => return self.plan_readiness_gate(subject),
            BalancerChange::PodTargets(_) => {
                return Err("That replaces the load balancer or its target groups, so plan it separately.".to_owned());
            }
            BalancerChange::DrainingTimeout(seconds) => Draining::Timeout(seconds),
            BalancerChange::KeepUnhealthyConnections => Draining::OfUnhealthy,
        };
        let mut plan = PlannedEdits::default();
        for backend in
            self.load_balanced_services(subject, matches!(preset, "alb" | "alb-ip" | "google-http" | "azure-http"))
        {
            let on_service = |edits: Option<Vec<Edit>>| Some(PlannedEdits::for_object(backend.service, edits?));
            let planned = match preset {
                "elb-classic" => on_service(Some(classic_elb_edits(change))),
                "nlb" | "nlb-local" | "nlb-ip" | "alb" | "alb-ip" => {
                    on_service(self.target_group_edits(backend, change))
                }

                "azure-http" => backend
                    .ingress
                    .zip(app_gateway_edits(change))
                    .map(|(it, edits)| PlannedEdits::for_object(it, edits)),
                "google-http" => Some(self.plan_gke_backend_config(backend, change)?),
                _ => None,
            };
            plan.edits.extend(planned.ok_or(CONFIGURE_AT_PROVIDER)?.edits);
        }
        if plan.edits.is_empty() { Err(CONFIGURE_AT_PROVIDER.to_owned()) } else { Ok(plan) }
    }

    /// The workload's Services behind the load balancer that the scenario simulates.
    fn load_balanced_services(
        &self,
        subject: &WorkloadWithServices<'_, 'a>,
        via_ingress: bool,
    ) -> Vec<BalancerBackend<'a>> {
        let services = subject.services.iter();
        if !via_ingress {
            let exposed = services.filter(|it| it.service_type() == "LoadBalancer" || asks_for_controller(&it.object));
            return exposed.map(|service| BalancerBackend { service: service.object, ingress: None }).collect_vec();
        }
        let origin = subject.app.table.find_line_by_key("service").map(|row| &row.origin);
        let mut backends = Vec::new();
        for ingress in self.objects_of_kind(Kind::Ingress, subject.app.object.namespace) {
            if origin != Some(&Origin::Taken(ingress.yaml.location())) {
                continue;
            }
            let names = backend_names(ingress, ingress.namespace);
            let routed = services.clone().filter(|it| names.contains(&(it.object.namespace, it.object.name)));
            backends.extend(routed.map(|service| BalancerBackend { service: service.object, ingress: Some(*ingress) }));
        }
        backends
    }

    /// Returns the Service annotation edits that apply `change` to an AWS NLB or ALB target group. For an ALB, a
    /// Service annotation overrides the Ingress's for this backend only.
    fn target_group_edits(&self, backend: BalancerBackend<'a>, change: Draining) -> Option<Vec<Edit>> {
        let BalancerBackend { service, ingress } = backend;
        let prefix = if ingress.is_some() { ALB_ANNOTATION_PREFIX } else { AWS_LB_ANNOTATION_PREFIX };
        let (name, value) = match change {
            Draining::Timeout(seconds) => ("deregistration_delay.timeout_seconds", seconds.to_string()),
            Draining::OfUnhealthy if ingress.is_none() => {
                ("target_health_state.unhealthy.connection_termination.enabled", false.to_string())
            }
            Draining::OfUnhealthy => return None,
        };
        // The load balancer type `nlb` selects the cloud provider's legacy controller, which does not set target group
        // attributes.
        let uses_legacy_controller = service.annotation(&format!("{AWS_LB_ANNOTATION_PREFIX}type")) == Some("nlb");
        if uses_legacy_controller && ingress.is_none() && service.yaml.get("spec.loadBalancerClass").is_none() {
            return None;
        }
        let path = annotation_path(prefix, "target-group-attributes");
        let on_service = path.find_value_in(self.object_with_planned_edits(&service));
        let existing = on_service.or_else(|| path.find_value_in(ingress?.yaml)).and_then(|at| at.text());
        let others = existing.unwrap_or_default().split(',').map(str::trim);
        let others = others.filter(|it| it.split_once('=').is_some_and(|(key, _)| key.trim() != name));
        let attributes = others.map(str::to_owned).chain([format!("{name}={value}")]).collect_vec();
        Some(vec![Edit::set(path, attributes.join(","), DRAINING_PATCH_COMMENT)])
    }

    fn plan_gke_backend_config(&self, backend: BalancerBackend<'a>, change: Draining) -> PlanResult<'a> {
        let Draining::Timeout(seconds) = change else { return Err(CONFIGURE_AT_PROVIDER.to_owned()) };
        let field = "spec.connectionDraining.drainingTimeoutSec";
        let config = find_gke_backend_config(&backend.service, self.input.object_index).ok_or_else(|| {
            let service = backend.service.display_name();
            format!(
                "Set {field} in a BackendConfig, and name it in the annotation \
                cloud.google.com/backend-config of {service}."
            )
        })?;
        Ok(PlannedEdits::for_object(config, [Edit::set(FieldPath::new(field), seconds, DRAINING_PATCH_COMMENT)]))
    }

    /// Labels the workload's Namespace to enable AWS readiness gates. A patch never adds the Namespace, because
    /// deleting the kustomization would then delete everything in the Namespace.
    fn plan_readiness_gate(&self, subject: &WorkloadWithServices<'_, 'a>) -> PlanResult<'a> {
        let workload = subject.app.object;
        let label = subject.app.gate_label.ok_or(UNSELECTED_BY_WEBHOOK)?;
        let namespace =
            self.objects_of_kind(Kind::Namespace, "default").iter().find(|it| it.name == workload.namespace);
        let namespace = namespace.ok_or_else(|| {
            let name = workload.yaml.text_at("metadata.namespace").unwrap_or("NAMESPACE");
            format!("Run `kubectl label namespace {name} {label}=enabled`, and then restart the pods.")
        })?;
        let reason = "A new pod becomes Ready only once the load balancer sends requests to it.";
        let path = FieldPath::new("metadata.labels").with_key_appended(label);
        let plan = PlannedEdits::for_object(*namespace, [Edit::set(path, "enabled", reason)]);
        let note = "only pods that are created after the Namespace is labeled get a readiness gate.";
        Ok(plan.with_note_for_reviewer(Some(note)))
    }
}

fn plan_traffic_policy<'a>(subject: &WorkloadWithServices<'_, 'a>, policy: &str) -> PlanResult<'a> {
    let is_cluster = policy == "Cluster";
    let mut plan = PlannedEdits::default();
    // A NodePort Service has no health check port, so it gets Local only as the backend of an Ingress.
    let skips_node_ports = !is_cluster && subject.services.iter().any(|it| it.service_type() == "LoadBalancer");
    for service in subject.services.iter().filter(|service| service.service_type() != "ClusterIP") {
        if skips_node_ports && service.service_type() == "NodePort" {
            continue;
        }
        if service.object.yaml.text_at("spec.externalTrafficPolicy").unwrap_or("Cluster") == policy {
            continue;
        }
        let reason = match is_cluster {
            true => "Lets every node forward requests, even one whose own pod was evicted.",
            false => "Sends requests only to nodes that run one of the pods.",
        };
        plan.edits.push((service.object, Edit::set(FieldPath::new("spec.externalTrafficPolicy"), policy, reason)));
        let port = Edit::remove(FieldPath::new("spec.healthCheckNodePort"), "Valid only with the policy Local.");
        plan.edits.extend(is_cluster.then_some((service.object, port)));
    }
    match plan.edits.is_empty() {
        true => Err("The input contains no Service of type LoadBalancer or NodePort with another policy.".to_owned()),
        false => Ok(plan.with_note_for_reviewer(Some(match is_cluster {
            true => "with externalTrafficPolicy Cluster, the pods no longer see client IPs.",
            false => "with externalTrafficPolicy Local, the pods see client IPs, which NetworkPolicies must allow.",
        }))),
    }
}

fn classic_elb_edits(change: Draining) -> Vec<Edit> {
    let path = |name| annotation_path(AWS_LB_ANNOTATION_PREFIX, name);
    let enable = Edit::set(path("connection-draining-enabled"), "true", DRAINING_PATCH_COMMENT);
    match change {
        Draining::Timeout(seconds) => {
            vec![enable, Edit::set(path("connection-draining-timeout"), seconds.to_string(), "In seconds.")]
        }
        Draining::OfUnhealthy => vec![enable],
    }
}

fn app_gateway_edits(change: Draining) -> Option<Vec<Edit>> {
    let Draining::Timeout(seconds) = change else { return None };
    let path = |name| annotation_path(APP_GATEWAY_ANNOTATION_PREFIX, name);
    let enable = Edit::set(path("connection-draining"), "true", DRAINING_PATCH_COMMENT);
    Some(vec![enable, Edit::set(path("connection-draining-timeout"), seconds.to_string(), "In seconds.")])
}
