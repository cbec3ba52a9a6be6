//! Chooses the built-in load balancer model (preset), such as `nlb`, for a Service or route, and reads the settings
//! that override the model's defaults.
//!
//! An unidentified load balancer gets the `generic` model, which causes failures only under the `Local` policy.

use super::aws_controller::{self, AUTO_MODE_GATE_LABEL, AwsController, CONTROLLER_GATE_LABEL, TargetType};
use super::clouds::Cloud;
use super::health_checks;
use super::services::Service;
use crate::base::{Collect, first_some};
use crate::import::apps::App;
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::basis::Basis;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{LineValue, Origin, ScenarioTable, TomlLine, ValueWithOrigin, toml_seconds};
use crate::import::syntax::tree::{Location, YamlRef};
use crate::scenario::guesses::row::Guess;

pub(crate) const AWS_LB_ANNOTATION_PREFIX: &str = "service.beta.kubernetes.io/aws-load-balancer-";
pub(crate) const AZURE_LB_ANNOTATION_PREFIX: &str = "service.beta.kubernetes.io/azure-load-balancer-";
pub(crate) const ALB_ANNOTATION_PREFIX: &str = "alb.ingress.kubernetes.io/";
pub(crate) const APP_GATEWAY_ANNOTATION_PREFIX: &str = "appgw.ingress.kubernetes.io/";
pub(crate) const PRESET_KEY: &str = "load_balancer.preset";
pub(crate) const POLICY_KEY: &str = "load_balancer.external_traffic_policy";
pub(crate) const CONTROLLER_KEY: &str = "balancer_controller";
/// The end of the id of a gap that stated health checks close.
pub(crate) const HEALTH_CHECK_FIELD: &str = "health-check";
/// The draining timeout of an Application Gateway that enables draining without setting one, in seconds. An estimate.
const DEFAULT_APP_GATEWAY_DRAIN_SECONDS: u64 = 30;
/// Prefixes of the Service annotations that only one cloud understands.
const CLOUD_ANNOTATION_PREFIXES: [(&str, Cloud); 5] = [
    (AWS_LB_ANNOTATION_PREFIX, Cloud::Aws),
    (AZURE_LB_ANNOTATION_PREFIX, Cloud::Azure),
    ("networking.gke.io/load-balancer-type", Cloud::Google),
    ("cloud.google.com/load-balancer-type", Cloud::Google),
    ("cloud.google.com/l4-rbs", Cloud::Google),
];
/// The presets with nodes and with pods as targets.
const NLB_PRESETS: [&str; 2] = ["nlb", "nlb-ip"];
const ALB_PRESETS: [&str; 2] = ["alb", "alb-ip"];
/// The draining timeout of a Classic ELB that enables draining without setting one, in seconds; AWS's default.
const DEFAULT_ELB_DRAIN_SECONDS: u64 = 300;

/// The health check keys of a scenario's `load_balancer` table. Each cloud's array of health check settings uses the
/// same order.
pub(crate) const HEALTH_CHECK_SETTING_KEYS: [&str; 4] =
    ["interval", "timeout", "unhealthy_threshold", "healthy_threshold"];
/// The failed checks after which the target of a Gateway's ALB is unhealthy. Source: aws-load-balancer-controller
/// `pkg/gateway/model/model_build_target_group.go`.
const ALB_GATEWAY_FAILED_CHECKS: u64 = 3;
/// The health check annotations of an AWS Service. Source: cloud-provider-aws `pkg/providers/v1/aws.go`.
pub(crate) const AWS_HEALTH_CHECK_ANNOTATIONS: [&str; 4] =
    ["healthcheck-interval", "healthcheck-timeout", "healthcheck-unhealthy-threshold", "healthcheck-healthy-threshold"];
/// The health check annotations of an ALB Ingress. Source: aws-load-balancer-controller
/// `docs/guide/ingress/annotations.md`.
pub(crate) const ALB_HEALTH_CHECK_ANNOTATIONS: [&str; 4] = [
    "healthcheck-interval-seconds",
    "healthcheck-timeout-seconds",
    "unhealthy-threshold-count",
    "healthy-threshold-count",
];
/// The fields of a GKE BackendConfig's `healthCheck`.
pub(crate) const GKE_HEALTH_CHECK_FIELDS: [&str; 4] =
    ["checkIntervalSec", "timeoutSec", "unhealthyThreshold", "healthyThreshold"];

/// The target type of a load balancer, ordered by how likely it is to send requests to a terminating pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum BalancerTargetType {
    Unknown,
    Nodes,
    Pods,
}

#[derive(Clone, Debug)]
pub(crate) struct LoadBalancer {
    preset: &'static str,
    targets: BalancerTargetType,
    /// Whether EKS Auto Mode registers the targets.
    is_auto_mode: bool,
    /// Whether the AWS Load Balancer Controller, or that of EKS Auto Mode, registers them.
    has_controller: bool,
    /// Where the Service sets `externalTrafficPolicy: Local`.
    local_policy: Option<Location>,
    /// The location of the Service or route that creates the load balancer.
    location: Location,
    /// The display name of that Service or route. Empty if the load balancer is only assumed to exist.
    source: String,
    /// The TOML lines that the load balancer adds to the workload's scenario table.
    table: ScenarioTable,
}

impl LoadBalancer {
    fn new(preset: &'static str, targets: BalancerTargetType, origin: Origin, location: Location) -> Self {
        let mut table = ScenarioTable::default();
        let service = if targets == BalancerTargetType::Unknown {
            origin.clone().passed_on(Basis::Derived)
        } else {
            Origin::Taken(location)
        };
        table.add_line("service", "LoadBalancer", service);
        table.add_line(PRESET_KEY, preset, origin.passed_on(Guess::LoadBalancer));
        Self::with_table(preset, targets, location, table)
    }

    fn with_table(preset: &'static str, targets: BalancerTargetType, location: Location, table: ScenarioTable) -> Self {
        let source = String::new();
        Self {
            preset,
            targets,
            is_auto_mode: false,
            has_controller: false,
            local_policy: None,
            location,
            source,
            table,
        }
    }

    pub(crate) fn created_by(self, source: &Object<'_>) -> Self {
        Self { source: source.display_name(), ..self }
    }

    pub(crate) fn assumed_of_unknown_type(reason: &str, source_location: Location) -> Self {
        Self::new("generic", BalancerTargetType::Unknown, Origin::assumed(Guess::LoadBalancer, reason), source_location)
    }

    /// Stands for a proxy in the cluster and the load balancer in front of it, which can lose requests to a node.
    pub(crate) fn absent_proxy(reason: &str, location: Location) -> Self {
        let mut balancer = Self::assumed_of_unknown_type(reason, location);
        balancer.table.left_out.push("an ingress controller is not in the input".to_owned());
        balancer
    }

    /// The load balancer of an Ingress without a class, which has no BackendConfig.
    pub(crate) fn gke_by_default(ingress: &Object<'_>) -> Self {
        let location = ingress.yaml.location();
        let mut balancer = Self::new("google-http", BalancerTargetType::Pods, Origin::Taken(location), location);
        let reason = "the Ingress has no class, and the input has no default IngressClass";
        balancer.table.replace_line(PRESET_KEY, "google-http", Origin::assumed(Guess::IngressClass, reason));
        balancer
    }

    pub(crate) fn for_service(
        service: &Service<'_>,
        cloud: Option<&ValueWithOrigin<Cloud>>,
        aws: &AwsController<'_, '_>,
    ) -> Self {
        let object = &service.object;
        let location = object.yaml.location_of("spec.type");
        let unknown = |reason| Self::assumed_of_unknown_type(reason, location);
        let claimed = || aws.claim(object).map(|at| ValueWithOrigin::from_input(Cloud::Aws, at));
        if service.service_type() == "NodePort" {
            return Self::for_node_port(service, location, aws);
        }
        let mut balancer = match cloud_of_service(object, cloud).or_else(claimed) {
            None => {
                let mut balancer = unknown("the input does not show which load balancer implements this Service");
                if object.yaml.get("spec.loadBalancerClass").is_none() {
                    balancer.table.add_from_input("cloud_balancer", true, location);
                }
                balancer.table.unsimulated_inputs.extend(health_checks::pace_gap(service));
                balancer
            }
            Some(cloud @ ValueWithOrigin { value: Cloud::Aws | Cloud::AwsAutoMode, .. }) => {
                Self::aws_for_service(service, cloud, location, aws)
            }
            Some(ValueWithOrigin { value: Cloud::Google, origin }) => {
                let preset = if local_traffic_policy(service).is_some() { "google-local" } else { "google" };
                Self::new(preset, BalancerTargetType::Nodes, origin, location)
            }
            Some(ValueWithOrigin { value: Cloud::Azure, origin }) => {
                let mut balancer = Self::new("azure", BalancerTargetType::Nodes, origin, location);
                let probes = prefixed_annotation(object, AZURE_LB_ANNOTATION_PREFIX, "health-probe-num-of-probe");
                let interval = prefixed_annotation(object, AZURE_LB_ANNOTATION_PREFIX, "health-probe-interval");
                balancer.set_health_check_settings([interval, None, probes, probes]);
                balancer
            }
        };
        balancer.apply_traffic_policy(service);
        balancer
    }

    fn for_node_port(service: &Service<'_>, location: Location, aws: &AwsController<'_, '_>) -> Self {
        let mut balancer = match asks_for_controller(&service.object) {
            true => Self::aws_for_service(service, ValueWithOrigin::from_input(Cloud::Aws, location), location, aws),
            false => {
                let reason = "external clients reach this NodePort Service through a load balancer";
                Self::assumed_of_unknown_type(reason, location)
            }
        };
        // A NodePort has no health check port, so the `Local` policy is reported as a gap and not simulated.
        balancer.local_policy = local_traffic_policy(service).map(YamlRef::location);
        if balancer.targets != BalancerTargetType::Pods {
            balancer.table.unsimulated_inputs.extend(health_checks::node_port_gap(service));
        }
        balancer
    }

    /// The Classic ELB or NLB of a Service. Sources: cloud-provider-aws `pkg/providers/v1/aws.go`;
    /// aws-load-balancer-controller `pkg/service`.
    fn aws_for_service(
        service: &Service<'_>,
        cloud: ValueWithOrigin<Cloud>,
        location: Location,
        aws: &AwsController<'_, '_>,
    ) -> Self {
        let find = |name: &str| prefixed_annotation(&service.object, AWS_LB_ANNOTATION_PREFIX, name);
        let (class, kind) = (service.object.yaml.get("spec.loadBalancerClass"), find("type"));
        let kind_text = kind.and_then(YamlRef::text);
        let auto_mode = cloud.value == Cloud::AwsAutoMode;
        let claim = aws.claim(&service.object);
        // The controller's webhook gives a new Service its class, so a live one without a class is not the
        // controller's.
        let may_be_claimed = kind.is_none() && !service.object.is_exported_from_cluster();
        // The AWS cloud provider does not know this annotation.
        let hint = find("nlb-target-type").filter(|_| may_be_claimed);
        let by_controller =
            auto_mode || class.or(hint).is_some() || claim.is_some() || asks_for_controller(&service.object);
        let target_type =
            find("nlb-target-type").map(TargetType::at).or_else(|| aws.observed_target_type(&service.object));
        let target_type = target_type.or(aws.default_target_type.filter(|_| !auto_mode));
        let to_pods = kind_text == Some("nlb-ip") || by_controller && target_type.map_or(auto_mode, |it| it.is_pods);
        let (preset, targets) = match by_controller || kind_text == Some("nlb") {
            true if to_pods => ("nlb-ip", BalancerTargetType::Pods),
            true if local_traffic_policy(service).is_some() => ("nlb-local", BalancerTargetType::Nodes),
            true => ("nlb", BalancerTargetType::Nodes),
            false => ("elb-classic", BalancerTargetType::Nodes),
        };
        let stated = first_some([class, kind]);
        let origin = first_some([stated.map(YamlRef::location), claim, hint.map(YamlRef::location)])
            .map_or(cloud.origin, Origin::Taken);
        let mut balancer = Self::new(preset, targets, origin, location);
        balancer.is_auto_mode = auto_mode && claim.is_none();
        balancer.has_controller = by_controller;
        // The NLB presets have the health check defaults of the legacy AWS cloud provider. For an NLB of the AWS Load
        // Balancer Controller, override the defaults that differ.
        match preset {
            "nlb" if by_controller => balancer.set_setting_from_manifest("interval", toml_seconds(10), location),
            "nlb-local" if by_controller => balancer.set_setting_from_manifest("timeout", toml_seconds(6), location),
            _ => {}
        }
        balancer.set_health_check_settings(AWS_HEALTH_CHECK_ANNOTATIONS.map(find));
        if let Some(port) = find("healthcheck-port").filter(|_| !to_pods) {
            balancer.table.unsimulated_inputs.extend(health_checks::port_gap(service, port));
        }
        if preset != "elb-classic" {
            balancer.apply_attributes(find("target-group-attributes"));
        } else if let Some(enabled) = find("connection-draining-enabled").filter(|at| at.as_bool() == Some(true)) {
            balancer.set_setting_from_manifest("draining", toml_seconds(DEFAULT_ELB_DRAIN_SECONDS), enabled.location());
            balancer.set_setting_from_manifest("on_down", "keep", enabled.location());
            balancer.set_draining_timeout(find("connection-draining-timeout"));
        }
        balancer
    }

    /// Creates the load balancer of a Service whose address one node announces on layer 2. `table` holds the
    /// announcement settings.
    pub(crate) fn for_l2_announced_service(service: &Service<'_>, mut table: ScenarioTable) -> Self {
        let location = service.object.yaml.location_of("spec.type");
        table.add_from_input("service", "LoadBalancer", location);
        let mut balancer = Self::with_table("l2_announcement", BalancerTargetType::Nodes, location, table);
        balancer.apply_traffic_policy(service);
        balancer
    }

    /// Ignores the Service's `externalTrafficPolicy`: every node runs a proxy, so every node can accept requests.
    pub(crate) fn with_proxy_on_every_node(mut self) -> Self {
        self.table.lines.retain(|row| row.key != POLICY_KEY);
        self.local_policy = None;
        self
    }

    /// An AWS load balancer that reaches `backend` through a target group. If the input does not give the target type,
    /// it is pods for a ClusterIP Service, which has no node port, and otherwise what `defaults_to_pods` says.
    fn aws_for_route(
        [node_preset, pod_preset]: [&'static str; 2],
        route: &Object<'_>,
        backend: &Service<'_>,
        target_type: Option<TargetType>,
        defaults_to_pods: bool,
    ) -> Self {
        let to_pods = target_type.map_or(defaults_to_pods || backend.service_type() == "ClusterIP", |it| it.is_pods);
        let (preset, targets) =
            if to_pods { (pod_preset, BalancerTargetType::Pods) } else { (node_preset, BalancerTargetType::Nodes) };
        let location = route.yaml.location();
        let origin = Origin::Taken(target_type.map_or(location, |it| it.location));
        Self { has_controller: true, ..Self::new(preset, targets, origin, location) }
    }

    /// The AWS NLB that serves a Gateway's route.
    pub(crate) fn gateway_nlb(route: &Object<'_>, backend: &Service<'_>, aws: &AwsController<'_, '_>) -> Self {
        let target_type = aws.target_type(route, &backend.object).or_else(|| aws.observed_target_type(&backend.object));
        let defaults_to_pods = aws.default_target_type.is_some_and(|it| it.is_pods);
        let mut balancer = Self::aws_for_route(NLB_PRESETS, route, backend, target_type, defaults_to_pods);
        balancer.apply_target_group_config(aws_controller::target_group_configuration(&backend.object, aws.lookup));
        balancer.apply_traffic_policy(backend);
        balancer
    }

    /// The load balancer behind a TargetGroupBinding. What the binding leaves open is taken to be what loses more
    /// requests: an NLB, which is slower to deregister a target, and pods as targets.
    pub(crate) fn for_target_group_binding(binding: &Object<'_>, backend: &Service<'_>) -> Self {
        let protocol = binding.yaml.text_at("spec.targetGroupProtocol");
        let presets = if matches!(protocol, Some("HTTP" | "HTTPS")) { ALB_PRESETS } else { NLB_PRESETS };
        let target_type = binding.yaml.get("spec.targetType").map(TargetType::at);
        let mut balancer = Self::aws_for_route(presets, binding, backend, target_type, true);
        balancer.is_auto_mode = binding.api_group() == "eks.amazonaws.com";
        let reason = match protocol {
            Some(_) => "the target group's settings are not in the input, so the defaults apply",
            None => "the target group is not in the input, so it is taken for that of an NLB with default settings",
        };
        balancer.table.add_unsupported_field("target group", reason, binding.yaml.location());
        balancer.apply_traffic_policy(backend);
        balancer
    }

    /// The ALB of an Ingress or route. An annotation on the backend Service overrides the same one on the Ingress.
    pub(crate) fn alb_for_ingress(
        ingress: &Object<'_>,
        backend: &Service<'_>,
        auto_mode: bool,
        aws: &AwsController<'_, '_>,
    ) -> Self {
        let find = |name: &str| {
            prefixed_annotation(&backend.object, ALB_ANNOTATION_PREFIX, name)
                .or_else(|| prefixed_annotation(ingress, ALB_ANNOTATION_PREFIX, name))
        };
        let target_type = aws.target_type(ingress, &backend.object).or(find("target-type").map(TargetType::at));
        let target_type = target_type.or_else(|| aws.observed_target_type(&backend.object));
        let defaults_to_pods = auto_mode || aws.default_target_type.is_some_and(|it| it.is_pods);
        let mut balancer = Self::aws_for_route(ALB_PRESETS, ingress, backend, target_type, defaults_to_pods);
        balancer.is_auto_mode = auto_mode;
        balancer.set_health_check_settings(ALB_HEALTH_CHECK_ANNOTATIONS.map(find));
        balancer.apply_attributes(find("target-group-attributes"));
        if ingress.kind_name != "Ingress" {
            let origin = Origin::assumed(Basis::Default, "the default for a Gateway's target groups");
            balancer.table.replace_line("load_balancer.unhealthy_threshold", ALB_GATEWAY_FAILED_CHECKS, origin);
            balancer.apply_target_group_config(aws_controller::target_group_configuration(&backend.object, aws.lookup));
        }
        balancer.apply_traffic_policy(backend);
        balancer
    }

    /// The Application Load Balancer that GKE creates for an Ingress or a Gateway route.
    pub(crate) fn gke_for_route(route: &Object<'_>, backend: &Service<'_>, lookup: &ObjectIndex<'_>) -> Self {
        let (location, service) = (route.yaml.location(), &backend.object);
        let mut balancer = Self::new("google-http", BalancerTargetType::Pods, Origin::Taken(location), location);
        let defaults = |kind| gke_policy(kind, service, lookup)?.yaml.get("spec.default");
        let (config, checks) = if route.kind_name == "Ingress" {
            let config = find_gke_backend_config(service, lookup).and_then(|config| config.yaml.field("spec"));
            (config, config.and_then(|config| config.field("healthCheck")))
        } else {
            (defaults("GCPBackendPolicy"), defaults("HealthCheckPolicy"))
        };
        balancer.set_health_check_settings(GKE_HEALTH_CHECK_FIELDS.map(|field| checks?.field(field)));
        balancer.set_draining_timeout(config.and_then(|config| config.get("connectionDraining.drainingTimeoutSec")));
        balancer
    }

    /// The Azure Application Gateway of an Ingress. Source: Azure/application-gateway-kubernetes-ingress
    /// `docs/how-tos/minimize-downtime-during-deployments.md`.
    pub(crate) fn azure_for_ingress(ingress: &Object<'_>) -> Self {
        let location = ingress.yaml.location();
        let mut balancer = Self::new("azure-http", BalancerTargetType::Pods, Origin::Taken(location), location);
        let find = |name| prefixed_annotation(ingress, APP_GATEWAY_ANNOTATION_PREFIX, name);
        if let Some(enabled) = find("connection-draining").filter(|at| at.as_bool() == Some(true)) {
            let default = toml_seconds(DEFAULT_APP_GATEWAY_DRAIN_SECONDS);
            balancer.set_setting_from_manifest("draining", default, enabled.location());
            balancer.set_draining_timeout(find("connection-draining-timeout"));
        }
        balancer
    }

    /// The load balancer in front of a Service's standalone network endpoint groups (NEGs), if it has any. Source:
    /// kubernetes/ingress-gce `pkg/annotations/service.go`, `NEGExposed`.
    pub(crate) fn for_standalone_neg(service: &Object<'_>) -> Option<Self> {
        let at = service.yaml.get("metadata.annotations")?.field("cloud.google.com/neg")?;
        let reason = match serde_json::from_str::<serde_json::Value>(at.text()?) {
            Ok(value) if value.get("exposed_ports")?.as_object()?.is_empty() => return None,
            Ok(_) => "the load balancer of this standalone NEG is not in the input",
            Err(_) => "the NEG annotation is not valid JSON, so it may expose a standalone NEG",
        };
        Some(Self::new(
            "google-http",
            BalancerTargetType::Pods,
            Origin::assumed(Guess::LoadBalancer, reason),
            at.location(),
        ))
    }

    /// How likely it is to drop requests: by target type, then the `Local` policy, then being an unknown cloud's.
    fn risk(&self) -> (BalancerTargetType, bool, bool) {
        let is_local = self.table.has_key(POLICY_KEY);
        (self.targets, is_local, self.table.has_key("cloud_balancer"))
    }

    /// Of two with the same risk, one whose type is a guess may be the worse.
    fn rank(&self) -> impl Ord {
        (self.risk(), self.table.assumes(Guess::LoadBalancer))
    }

    /// Whether simulating this load balancer, the riskiest, makes a gap for `other` needless: their settings are equal,
    /// this one and hence both are unidentified, or `other` has the lowest risk and adds no failure.
    fn covers(&self, other: &LoadBalancer) -> bool {
        let has_line =
            |line: &TomlLine| self.table.find_line_by_key(&line.key).is_some_and(|it| it.value == line.value);
        let is_same = self.table.lines.len() == other.table.lines.len() && other.table.lines.iter().all(has_line);
        is_same && self.is_auto_mode == other.is_auto_mode
            || self.targets == BalancerTargetType::Unknown
            || other.risk() == (BalancerTargetType::Unknown, false, false)
    }

    fn set_setting_from_manifest(&mut self, key: &str, value: impl Into<LineValue>, location: Location) {
        self.table.replace_line(&format!("load_balancer.{key}"), value, Origin::Taken(location));
    }

    /// Sets the load balancer setting `key` to an integer within the range that a scenario allows, or reports the value
    /// as invalid.
    fn set_integer_setting(&mut self, key: &str, text: Option<&str>, location: Location) {
        let number = text.and_then(|text| text.trim().parse::<u32>().ok()).map(u64::from);
        let value = match key {
            "draining" => number.map(toml_seconds),
            "interval" | "timeout" => number.filter(|count| *count > 0).map(toml_seconds),
            _ => number.filter(|count| (1..=100).contains(count)).map(LineValue::from),
        };
        match value {
            Some(value) => self.set_setting_from_manifest(key, value, location),
            None => {
                let reason = "the value is not valid, so the load balancer's default applies";
                self.table.add_unsupported_field(key, reason, location);
            }
        }
    }

    /// Sets the health check settings. `values` are in the order of [`HEALTH_CHECK_SETTING_KEYS`].
    fn set_health_check_settings(&mut self, values: [Option<YamlRef<'_>>; 4]) {
        for (key, at) in HEALTH_CHECK_SETTING_KEYS.into_iter().zip(values).filter_map(|(key, at)| Some((key, at?))) {
            self.set_integer_setting(key, at.text(), at.location());
        }
    }

    fn set_draining_timeout(&mut self, timeout: Option<YamlRef<'_>>) {
        if let Some(at) = timeout {
            self.set_integer_setting("draining", at.text(), at.location());
        }
    }

    /// Applies the `target-group-attributes` annotation. Source: aws-load-balancer-controller
    /// `docs/guide/service/annotations.md`.
    fn apply_attributes(&mut self, attributes: Option<YamlRef<'_>>) {
        let Some((text, location)) = attributes.and_then(|at| Some((at.text()?, at.location()))) else { return };
        for (name, value) in text.split(',').filter_map(|attribute| attribute.split_once('=')) {
            self.apply_attribute(name.trim(), value.trim(), location);
        }
    }

    /// Source: aws-load-balancer-controller `apis/gateway/v1beta1/targetgroupconfig_types.go`.
    fn apply_target_group_config(&mut self, config: Option<Object<'_>>) {
        let Some(settings) = config.and_then(|config| config.yaml.get("spec.defaultConfiguration")) else { return };
        let checks = ["healthCheckInterval", "healthCheckTimeout", "unhealthyThresholdCount", "healthyThresholdCount"];
        self.set_health_check_settings(checks.map(|field| settings.field("healthCheckConfig")?.field(field)));
        for attribute in settings.items_at("targetGroupAttributes") {
            let [name, value] = ["key", "value"].map(|field| attribute.text_at(field).unwrap_or_default());
            self.apply_attribute(name, value, attribute.location());
        }
    }

    fn apply_attribute(&mut self, name: &str, value: &str, location: Location) {
        match (name, value) {
            ("deregistration_delay.timeout_seconds", value) => {
                self.set_integer_setting("draining", Some(value), location)
            }
            ("deregistration_delay.connection_termination.enabled", "true") => {
                self.set_setting_from_manifest("on_deregistered", "cut", location);
            }
            ("target_health_state.unhealthy.connection_termination.enabled", "false") => {
                self.set_setting_from_manifest("on_down", "keep", location);
            }
            _ => {}
        }
    }

    fn apply_traffic_policy(&mut self, service: &Service<'_>) {
        self.local_policy = local_traffic_policy(service).map(YamlRef::location);
        if let Some(at) = local_traffic_policy(service).filter(|_| self.targets != BalancerTargetType::Pods) {
            self.set_setting_from_manifest("external_traffic_policy", "Local", at.location());
        }
    }
}

/// Writes a workload's load balancer to the scenario. A scenario allows only one, so this picks the one most likely to
/// drop requests. Any other with different settings is a gap.
pub(crate) fn write_load_balancer<'a>(app: &mut App<'a>, balancers: &[LoadBalancer], aws: &AwsController<'_, 'a>) {
    let Some(mut chosen) = balancers.iter().min_by_key(|it| std::cmp::Reverse(it.rank())).cloned() else { return };
    app.table.unsimulated_inputs.extend(other_balancers_gap(&app.object, &chosen, balancers));
    app.gate_label = match chosen.preset {
        "nlb-ip" | "alb-ip" if chosen.is_auto_mode => Some(AUTO_MODE_GATE_LABEL),
        "nlb-ip" | "alb-ip" => Some(CONTROLLER_GATE_LABEL),
        // A scenario file may later be run with `--strategy eks-auto`, whose default load balancer has pods as targets.
        _ => chosen.table.has_key("cloud_balancer").then_some(AUTO_MODE_GATE_LABEL),
    };
    if let Some(at) = aws.readiness_gate(app) {
        chosen.set_setting_from_manifest("readiness_gate", true, at.location());
    }
    if aws.label_cannot_gate(app) {
        app.gate_label = None;
    }
    app.local_policy = chosen.local_policy.or(balancers.iter().find_map(|it| it.local_policy));
    if chosen.has_controller && !chosen.is_auto_mode {
        match &aws.workload {
            Some((name, location)) => chosen.table.add_from_input(CONTROLLER_KEY, name, *location),
            None if chosen.targets == BalancerTargetType::Pods => {
                app.table.imply(Guess::BalancerController, PRESET_KEY, chosen.preset);
            }
            None => {}
        }
    }
    app.table.lines.append(&mut chosen.table.lines);
    app.table.left_out.append(&mut chosen.table.left_out);
    app.table.unsupported_fields.append(&mut chosen.table.unsupported_fields);
    app.table.unsimulated_inputs.extend(balancers.iter().flat_map(|it| &it.table.unsimulated_inputs).cloned());
}

fn other_balancers_gap(workload: &Object<'_>, chosen: &LoadBalancer, all: &[LoadBalancer]) -> Option<UnsimulatedInput> {
    let others = all.iter().filter(|other| !chosen.covers(other)).collect_vec();
    let location = others.first()?.location;
    let sources = others.iter().map(|other| other.source.as_str()).collect_vec();
    let message = format!(
        "{} has load balancers with different settings; that of {} is simulated, but not that of {}",
        workload.display_name(),
        chosen.source,
        sources.join(" or ")
    );
    let fix = format!("run again without {}, and accept this gap if that also holds", chosen.source);
    Some(UnsimulatedInput::for_unsupported_field("load-balancers", workload, message, &fix).with_location(location))
}

/// The cloud that implements a Service. `loadBalancerClass` decides if it is set. Otherwise the cluster's cloud, if the
/// input shows it, overrides the Service's annotations, because a chart may set annotations for several clouds.
fn cloud_of_service(service: &Object<'_>, cluster: Option<&ValueWithOrigin<Cloud>>) -> Option<ValueWithOrigin<Cloud>> {
    if let Some(class) = service.yaml.get("spec.loadBalancerClass") {
        let cloud = match class.text()? {
            "service.k8s.aws/nlb" => Cloud::Aws,
            "eks.amazonaws.com/nlb" => Cloud::AwsAutoMode,
            name if name.starts_with("networking.gke.io/") => Cloud::Google,
            _ => return None,
        };
        return Some(ValueWithOrigin::from_input(cloud, class.location()));
    }
    let annotated = || {
        service.yaml.get("metadata.annotations")?.map_entries().find_map(|(key, at)| {
            let (_, cloud) = CLOUD_ANNOTATION_PREFIXES.iter().find(|(prefix, _)| key.starts_with(prefix))?;
            Some(ValueWithOrigin::from_input(*cloud, at.location()))
        })
    };
    let Some(cluster) = cluster else { return annotated() };
    // EKS Auto Mode reads the annotations of AWS.
    let is_foreign = |it: &ValueWithOrigin<Cloud>| (it.value, cluster.value) != (Cloud::Aws, Cloud::AwsAutoMode);
    annotated().filter(|it| !cluster.is_read() && is_foreign(it)).or_else(|| Some(cluster.clone()))
}

/// Whether the Service asks the AWS Load Balancer Controller for an NLB, which even a NodePort then gets. Source:
/// aws-load-balancer-controller `pkg/service/service_utils.go`.
pub(crate) fn asks_for_controller(service: &Object<'_>) -> bool {
    let kind = prefixed_annotation(service, AWS_LB_ANNOTATION_PREFIX, "type");
    matches!(kind.and_then(YamlRef::text), Some("external" | "nlb-ip"))
}

/// The GKE Gateway policy of this kind that targets `service`.
pub(crate) fn gke_policy<'a>(kind: &str, service: &Object<'_>, lookup: &ObjectIndex<'a>) -> Option<Object<'a>> {
    let mut policies = lookup.all_of_kind(kind).filter(|policy| policy.namespace == service.namespace);
    policies.find(|it| {
        it.api_group() == "networking.gke.io" && it.yaml.text_at("spec.targetRef.name") == Some(service.name)
    })
}

fn prefixed_annotation<'a>(object: &Object<'a>, prefix: &str, name: &str) -> Option<YamlRef<'a>> {
    object.yaml.get("metadata.annotations")?.field(&format!("{prefix}{name}"))
}

pub(super) fn local_traffic_policy<'a>(service: &Service<'a>) -> Option<YamlRef<'a>> {
    service.object.yaml.get("spec.externalTrafficPolicy").filter(|at| at.text() == Some("Local"))
}

/// The BackendConfig that a Service names for all its ports, or else for the first.
pub(crate) fn find_gke_backend_config<'a>(service: &Object<'_>, lookup: &ObjectIndex<'a>) -> Option<Object<'a>> {
    let names = ["cloud.google.com/backend-config", "beta.cloud.google.com/backend-config"];
    let value: serde_json::Value = serde_json::from_str(names.iter().find_map(|it| service.annotation(it))?).ok()?;
    let name = value.get("default").or_else(|| value.get("ports")?.as_object()?.values().next())?;
    lookup.get("BackendConfig", service.namespace, name.as_str()?)
}
