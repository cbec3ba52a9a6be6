//! Tests of which workloads get clients, and which load balancer or proxy their requests pass through.

use rollproof::{ImportOptions, Scenario, Verdict};

use super::*;
use crate::common::TestDir;

const INTERNAL_CLIENTS_TOML: &str = "{ from = \"pool:clients\", rps = 10 }";
const EXTERNAL_CLIENTS_TOML: &str = "{ from = \"outside\", rps = 10 }";
const DNS_CACHE_TOML: &str = "address_cache = { refresh = \"periodic\", interval = \"30s\" }, rps = 10";
const AWS_LB_ANNOTATION_STEM: &str = "service.beta.kubernetes.io/aws-load-balancer";

fn deployment_manifest_named(name: &str, image: &str) -> String {
    let text = deployment_yaml(&format!("containers: [{{name: main, image: '{image}'}}]"), "");
    text.replace("web", name)
}

fn annotated_service_manifest(annotations: &str, spec: &str) -> String {
    flow_style_manifest(
        "v1",
        "Service",
        &format!("name: web, annotations: {{{annotations}}}"),
        &format!("spec: {{selector: {{app: web}}, {spec}}}"),
    )
}

fn ingress_manifest(annotations: &str, spec: &str) -> String {
    let spec = format!("spec: {{defaultBackend: {{service: {{name: web}}}}, {spec}}}");
    flow_style_manifest("networking.k8s.io/v1", "Ingress", &format!("name: i, annotations: {{{annotations}}}"), &spec)
}

fn gateway_and_route_manifests(gateway_class: &str) -> String {
    const GATEWAY_API_VERSION: &str = "gateway.networking.k8s.io/v1";
    flow_style_manifest(
        GATEWAY_API_VERSION,
        "Gateway",
        "name: edge",
        &format!("spec: {{gatewayClassName: {gateway_class}}}"),
    ) + &flow_style_manifest(
        GATEWAY_API_VERSION,
        "HTTPRoute",
        "name: r",
        "spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: web}]}]}",
    )
}

/// The `load_balancer` scenario lines of `web`, given these objects beside its Deployment.
fn imported_load_balancer_toml(manifests: &[&str]) -> String {
    let found = import_yaml_text(&(deployment_yaml("", "") + &manifests.concat()));
    let rows = parse_scenario_settings(&found).into_iter().filter(|row| row.header == "[app.web]");
    let rows = rows.filter_map(|row| Some(format!("{}={}", row.key.strip_prefix("load_balancer.")?, row.value)));
    rows.collect::<Vec<_>>().join(" ").replace('"', "")
}

#[test]
fn cluster_ip_workload_gets_internal_clients_even_if_another_one_is_exposed() {
    let front = deployment_manifest_named("front", "shop/front")
        + &service_yaml(", type: LoadBalancer").replace("web", "front");
    assert_web_value(&(deployment_yaml("", "") + &service_yaml("") + &front), "traffic.users", INTERNAL_CLIENTS_TOML);
    let port = service_yaml(", ports: [{name: healthcare, port: 80}]");
    assert_web_value(&(deployment_yaml("", "") + &port), "traffic.users", INTERNAL_CLIENTS_TOML);
}

#[test]
fn services_that_only_the_api_server_calls_get_no_clients() {
    let reference = "service: {name: web, namespace: default}";
    let hooks = format!("webhooks: [{{name: w, clientConfig: {{{reference}}}}}]");
    let webhook =
        flow_style_manifest("admissionregistration.k8s.io/v1", "MutatingWebhookConfiguration", "name: w", &hooks);
    let api = flow_style_manifest(
        "apiregistration.k8s.io/v1",
        "APIService",
        "name: v1.x.io",
        &format!("spec: {{{reference}}}"),
    );
    for caller in [webhook, api] {
        let users =
            |ports| imported_web_value(&(deployment_yaml("", "") + &service_yaml(ports) + &caller), "traffic.users");
        assert_eq!(users(", ports: [{port: 443}, {name: http-metrics, port: 9090}]"), "unset");
        assert_eq!(users(", ports: [{port: 443}, {name: http, port: 80}]"), INTERNAL_CLIENTS_TOML);
    }
}

#[test]
fn a_workload_without_a_ready_pod_gets_no_clients() {
    let unready =
        "spec: {containers: [{name: web}]}, status: {phase: Running, conditions: [{type: Ready, status: 'False'}]}";
    let broken = deployment_yaml("", "") + &flow_style_manifest("v1", "Pod", "name: a, labels: {app: web}", unready);
    for idle in [deployment_yaml("", "  replicas: 0\n"), broken] {
        assert_web_value(
            &(idle + &service_yaml(", type: NodePort") + &ingress_manifest("", "")),
            "traffic.users",
            "unset",
        );
    }
}

#[test]
fn coredns_gets_clients_and_its_lameduck_but_other_add_ons_get_no_clients() {
    let system = |image: &str, pod: &str| {
        let text =
            deployment_yaml(&format!("{pod}containers: [{{name: a, image: '{image}'}}]"), "") + &service_yaml("");
        text.replace("{name: web}", "{name: web, namespace: kube-system}")
    };
    let critical = "priorityClassName: system-cluster-critical, ";
    let dns = system("registry.k8s.io/coredns/coredns:v1.12.0", critical);
    assert_web_value(&dns, "traffic.users", INTERNAL_CLIENTS_TOML);
    assert_web_value(&dns, "lameduck", "\"5s\"");
    assert_web_value(&system("agent", critical), "traffic.users", "unset");
    assert_web_value(&system("registry", ""), "traffic.users", INTERNAL_CLIENTS_TOML);
}

#[test]
fn import_simulates_clients_for_a_daemon_set_unless_it_serves_only_its_node() {
    let users =
        |pod, spec| imported_web_value(&(workload_yaml("DaemonSet", pod, "") + &service_yaml(spec)), "traffic.users");
    assert_eq!(users("", ""), INTERNAL_CLIENTS_TOML);
    assert_eq!(users("", ", internalTrafficPolicy: Local"), "unset");
    assert_eq!(users("volumes: [{name: logs, hostPath: {path: /var/log}}]", ""), "unset");
    assert_eq!(users("hostNetwork: true", ", type: LoadBalancer"), EXTERNAL_CLIENTS_TOML);
}

#[test]
fn a_call_to_a_node_agent_is_simulated_unless_its_service_is_local() {
    let pod = "containers: [{name: a, env: [{name: WEB_HOST, value: web}]}]";
    let caller = deployment_yaml(pod, "").replace("name: web}", "name: shop}").replace("app: web", "app: shop");
    let agent = workload_yaml("DaemonSet", "volumes: [{name: logs, hostPath: {path: /var/log}}]", "") + &caller;
    let is_called = |spec| imported_web_value(&(agent.clone() + &service_yaml(spec)), "traffic.shop") != "unset";
    assert_eq!(["", ", internalTrafficPolicy: Local"].map(is_called), [true, false]);
}

#[test]
fn import_simulates_clients_for_a_headless_stateful_set_unless_a_pdb_keeps_a_pod_ready() {
    let users = |kind, rule: &str| {
        let budget = flow_style_manifest(
            "policy/v1",
            "PodDisruptionBudget",
            "name: b",
            &format!("spec: {{selector: {{}}, {rule}}}"),
        );
        imported_web_value(
            &(workload_yaml(kind, "", "  replicas: 3\n") + &service_yaml(", clusterIP: None") + &budget),
            "traffic.users",
        )
    };
    assert_eq!(users("StatefulSet", "maxUnavailable: 1"), "unset");
    assert_eq!(users("StatefulSet", "maxUnavailable: 70%"), INTERNAL_CLIENTS_TOML);
    assert_eq!(users("Deployment", "maxUnavailable: 1"), format!("{{ from = \"pool:clients\", {DNS_CACHE_TOML} }}"));
}

#[test]
fn a_caller_caches_pod_addresses_only_if_it_names_the_headless_service() {
    let calls = |host: &str| {
        let container = format!("containers: [{{name: a, env: [{{name: URL, value: 'http://{host}'}}]}}]");
        let caller = deployment_yaml(&container, "").replace("web}", "front}");
        let headless = service_yaml(", clusterIP: None").replace("name: web", "name: pods");
        imported_web_value(&(deployment_yaml("", "") + &service_yaml("") + &headless + &caller), "traffic.front")
    };
    assert_eq!(calls("web"), "{ from = \"app:front\", rps = 10 }");
    assert_eq!(calls("pods"), format!("{{ from = \"app:front\", {DNS_CACHE_TOML} }}"));
    let both = deployment_yaml("", "") + &service_yaml(", clusterIP: None").replace("name: web", "name: pods");
    assert_web_value(&(both + &service_yaml("")), "traffic.users", INTERNAL_CLIENTS_TOML);
}

#[test]
fn an_application_with_an_envoy_sidecar_is_not_an_ingress_controller() {
    let text =
        deployment_yaml("containers: [{name: web, image: shop/web}, {name: envoy, image: envoyproxy/envoy}]", "")
            + &service_yaml(", type: LoadBalancer");
    assert_web_value(&text, "traffic.users", EXTERNAL_CLIENTS_TOML);
    assert_web_value(&text, "router", "unset");
}

#[test]
fn requests_pass_through_a_gateway_proxy_but_not_its_controller() {
    let text = deployment_yaml("", "")
        + &service_yaml("")
        + &gateway_and_route_manifests("envoy")
        + &deployment_manifest_named("envoy-gateway", "envoyproxy/gateway:v1.5.0");
    assert_web_value(&text, "traffic.users", EXTERNAL_CLIENTS_TOML);
    let owner = "labels: {gateway.envoyproxy.io/owning-gateway-name: edge, ";
    let proxy = deployment_manifest_named("proxy", "envoyproxy/envoy:v1.35").replace("labels: {", owner);
    assert_web_value(&(text + &proxy), "traffic.users", "{ from = \"outside\", via = \"proxy\", rps = 10 }");
}

#[test]
fn a_load_balancer_is_marked_assumed_only_if_its_type_is_unidentified() {
    let unknown = import_yaml_text(
        &(deployment_yaml("", "") + &service_yaml("") + &ingress_manifest("", "ingressClassName: nginx")),
    );
    assert_eq!(scenario_value(&unknown, "[app.web]", "load_balancer.preset").as_deref(), Some("\"generic\""));
    assert!(is_web_key_assumed(&unknown, "load_balancer.preset"));
    let alb = import_yaml_text(
        &(deployment_yaml("", "") + &service_yaml("") + &ingress_manifest("", "ingressClassName: alb")),
    );
    assert!(!is_web_key_assumed(&alb, "load_balancer.preset"));
}

#[test]
fn alb_target_type_and_health_checks_come_from_ingress_annotations() {
    let (node_port, class) = (service_yaml(", type: NodePort"), "ingressClassName: alb");
    assert_eq!(imported_load_balancer_toml(&[&node_port, &ingress_manifest("", class)]), "preset=alb");
    let annotations = "alb.ingress.kubernetes.io/target-type: ip, \
        alb.ingress.kubernetes.io/healthcheck-interval-seconds: '5', \
        alb.ingress.kubernetes.io/target-group-attributes: \
        'stickiness.enabled=true,deregistration_delay.timeout_seconds=30'";
    assert_eq!(
        imported_load_balancer_toml(&[&node_port, &ingress_manifest(annotations, class)]),
        "preset=alb-ip interval=5s draining=30s"
    );
}

#[test]
fn gke_serves_ingresses_without_a_class_and_its_own_gateways() {
    let node = flow_style_manifest("v1", "Node", "name: a", "spec: {providerID: 'gce://p/z/a'}");
    assert_eq!(
        imported_load_balancer_toml(&[&service_yaml(""), &ingress_manifest("", ""), &node]),
        "preset=google-http"
    );
    assert_eq!(
        imported_load_balancer_toml(&[
            &service_yaml(""),
            &gateway_and_route_manifests("gke-l7-global-external-managed")
        ]),
        "preset=google-http"
    );
    let config = flow_style_manifest(
        "cloud.google.com/v1",
        "BackendConfig",
        "name: c",
        "spec: {connectionDraining: {drainingTimeoutSec: 60}}",
    );
    let configured = annotated_service_manifest("cloud.google.com/backend-config: '{\"default\": \"c\"}'", "");
    assert_eq!(
        imported_load_balancer_toml(&[&configured, &config, &ingress_manifest("", ""), &node]),
        "preset=google-http draining=60s"
    );
}

#[test]
fn aws_service_health_checks_draining_and_readiness_gates_are_imported() {
    let of = |annotations: String, spec: &str, more: &str| {
        imported_load_balancer_toml(&[
            &annotated_service_manifest(&annotations, &format!("type: LoadBalancer, {spec}")),
            more,
        ])
    };
    assert_eq!(of(String::new(), "loadBalancerClass: eks.amazonaws.com/nlb", ""), "preset=nlb-ip");
    assert_eq!(of(String::new(), "loadBalancerClass: service.k8s.aws/nlb", ""), "preset=nlb interval=10s");
    assert_eq!(
        of(format!("{AWS_LB_ANNOTATION_STEM}-type: nlb"), "externalTrafficPolicy: Local", ""),
        "preset=nlb-local external_traffic_policy=Local"
    );
    let classic = format!(
        "{AWS_LB_ANNOTATION_STEM}-healthcheck-unhealthy-threshold: '2', \
         {AWS_LB_ANNOTATION_STEM}-connection-draining-enabled: 'true', \
         {AWS_LB_ANNOTATION_STEM}-connection-draining-timeout: '60'"
    );
    assert_eq!(of(classic, "", ""), "preset=elb-classic unhealthy_threshold=2 on_down=keep draining=60s");
    let gated = "---\n{apiVersion: v1, kind: Namespace, metadata: {name: default, \
        labels: {elbv2.k8s.aws/pod-readiness-gate-inject: enabled}}}\n";
    assert_eq!(of(format!("{AWS_LB_ANNOTATION_STEM}-type: nlb-ip"), "", gated), "preset=nlb-ip readiness_gate=true");
    assert_eq!(of(format!("{AWS_LB_ANNOTATION_STEM}-type: nlb"), "", gated), "preset=nlb");
}

#[test]
fn a_route_to_a_service_without_pods_is_reported() {
    let leader = service_yaml("").replace("{app: web}", "{app: web, track: canary}");
    assert!(
        import_yaml_text(&(deployment_yaml("", "") + &leader + &ingress_manifest("", "")))
            .scenario
            .contains("Ingress i reaches no pod")
    );
}

const SERVER_POD: &str = "containers: [{name: main, image: shop/web, ports: [{containerPort: 8080}]}]";

#[test]
fn a_server_without_a_service_is_assumed_to_have_clients() {
    for kind in ["Deployment", "StatefulSet"] {
        let manifest = workload_yaml(kind, SERVER_POD, "");
        assert_web_value(&manifest, "traffic.users", INTERNAL_CLIENTS_TOML);
        assert!(import_yaml_text(&manifest).scenario.contains(r#"serving-port = [{ port = 8080, of = ["web"] }]"#));
    }
    let exposed = deployment_yaml(SERVER_POD, "") + &service_yaml("");
    assert!(!import_yaml_text(&exposed).scenario.contains("serving-port"));
}

#[test]
fn a_server_that_lists_no_port_is_assumed_to_serve_that_of_its_readiness_probe() {
    let scenario = |probe: &str| {
        let pod = format!("containers: [{{name: main, image: shop/web, {probe}: {{httpGet: {{port: 8080}}}}}}]");
        import_yaml_text(&deployment_yaml(&pod, "")).scenario
    };
    assert!(scenario("readinessProbe").contains(r#"serving-port = [{ port = 8080, of = ["web"] }]"#));
    assert!(!scenario("livenessProbe").contains("serving-port"));
}

#[test]
fn a_port_without_a_service_gets_no_clients_if_no_request_can_be_lost() {
    let server = deployment_yaml(SERVER_POD, "");
    let sidecar = "image: shop/web}, {name: pgbouncer, image: pgbouncer,";
    let manifests = [
        workload_yaml("DaemonSet", SERVER_POD, ""),
        server.replace("{containerPort", "{name: http-metrics, containerPort"),
        server.replace("{containerPort", "{name: healthz, containerPort"),
        server.replace("{containerPort", "{name: webhook-server, containerPort"),
        server.replace("image: shop/web,", "image: shop/backup-operator,"),
        server.replace("image: shop/web,", "image: shop/web, args: [--leader-elect],"),
        server.replace("image: shop/web,", "image: shop/web, args: [--secure-port=8080],"),
        server.replace("image: shop/web,", "image: shop/web, command: [celery, worker],"),
        server.replace("image: shop/web,", sidecar),
        server.replace("metadata: {name: web}", "metadata: {name: web-exporter}"),
        server.replace("metadata: {name: web}", "metadata: {name: web, uid: a1}"),
        server.clone() + &service_yaml(", ports: [{name: metrics, port: 9090}]"),
    ];
    for manifest in manifests {
        assert!(!import_yaml_text(&manifest).scenario.contains("\ntraffic."), "{manifest}");
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn clients_of_a_headless_service_lose_requests_unless_the_pods_outlast_the_dns_cache() {
        let verdict = |sleep: u32, service: &str| {
            let hook = format!("lifecycle: {{preStop: {{sleep: {{seconds: {sleep}}}}}}}");
            let container = format!("containers: [{{name: a, readinessProbe: {{httpGet: {{port: 80}}}}, {hook}}}]");
            let pod = format!("terminationGracePeriodSeconds: 90, {container}");
            let rule = "spec: {selector: {matchLabels: {app: web}}, maxUnavailable: 1}";
            let budget = flow_style_manifest("policy/v1", "PodDisruptionBudget", "name: web", rule);
            let text = deployment_yaml(&pod, "  replicas: 3\n") + &service_yaml(service) + &budget;
            let dir = TestDir::with_files(&[("web.yaml", &text)]);
            let scenario = Scenario::from_manifests(&[dir.join("web.yaml")], &ImportOptions::default()).unwrap();
            crate::common::trusting(scenario).search_runs(4).unwrap().verdict
        };
        assert_eq!(verdict(10, ""), Verdict::Holds);
        assert_eq!(verdict(10, ", clusterIP: None"), Verdict::Refuted);
        assert_eq!(verdict(40, ", clusterIP: None"), Verdict::Holds);
    }
}
