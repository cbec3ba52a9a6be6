//! Tests of how clients reach workloads, and of calls between workloads.

use super::*;

#[test]
fn load_balancer_service_gets_external_clients_unless_it_serves_only_metrics() {
    let balanced = import_yaml_text(
        &(deployment_yaml("", "") + &service_yaml(", type: LoadBalancer, externalTrafficPolicy: Local")),
    );
    let of = |key: &str| scenario_value(&balanced, "[app.web]", key).unwrap_or_default();
    assert_eq!(of("service"), "\"LoadBalancer\"");
    assert_eq!(of("load_balancer.external_traffic_policy"), "\"Local\"");
    assert_eq!(of("traffic.users"), "{ from = \"outside\", rps = 10 }");
    let metrics = import_yaml_text(
        &(deployment_yaml("", "") + &service_yaml(", type: LoadBalancer, ports: [{name: http-metrics, port: 9090}]")),
    );
    assert_eq!(scenario_value(&metrics, "[app.web]", "traffic.users"), None);
}

#[test]
fn service_annotations_select_the_load_balancer_preset() {
    let preset = |annotations: &str| {
        let text = service_yaml(", type: LoadBalancer")
            .replace("name: web}", &format!("name: web, annotations: {{{annotations}}}}}"));
        scenario_value(&import_yaml_text(&(deployment_yaml("", "") + &text)), "[app.web]", "load_balancer.preset")
            .unwrap_or_default()
    };
    const AWS_LOAD_BALANCER_TYPE_ANNOTATION: &str = "service.beta.kubernetes.io/aws-load-balancer-type";
    assert_eq!(preset(&format!("{AWS_LOAD_BALANCER_TYPE_ANNOTATION}: nlb")), "\"nlb\"");
    assert_eq!(
        preset(&format!(
            "{AWS_LOAD_BALANCER_TYPE_ANNOTATION}: external, \
             service.beta.kubernetes.io/aws-load-balancer-nlb-target-type: ip"
        )),
        "\"nlb-ip\""
    );
    assert_eq!(preset("a: b"), "\"generic\"");
}

#[test]
fn without_annotations_the_cloud_provider_selects_the_load_balancer_preset() {
    for (provider, preset) in [("gce", "google"), ("azure", "azure"), ("aws", "elb-classic"), ("metal", "generic")] {
        let node = format!(
            "---\napiVersion: v1\nkind: Node\nmetadata: {{name: a}}\nspec: {{providerID: '{provider}://x/y'}}\n"
        );
        let found = import_yaml_text(&(deployment_yaml("", "") + &service_yaml(", type: LoadBalancer") + &node));
        assert_eq!(scenario_value(&found, "[app.web]", "load_balancer.preset"), Some(format!("\"{preset}\"")));
    }
}

#[test]
fn ingress_traffic_passes_through_its_controller_if_that_is_in_the_input() {
    let route = "---\napiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: {name: i}\nspec: {ingressClassName: nginx, rules: [{http: {paths: [{backend: {service: {name: web, port: {number: 80}}}}]}}]}\n";
    let files = deployment_yaml("", "") + &service_yaml("") + route;
    let alone = import_yaml_text(&files);
    assert_eq!(
        scenario_value(&alone, "[app.web]", "traffic.users"),
        Some("{ from = \"outside\", rps = 10 }".to_owned())
    );
    let controller = deployment_yaml("", "")
        .replace("name: web}", "name: ingress-nginx-controller}")
        .replace("app: web", "app: ingress");
    let both = import_yaml_text(&(files + &controller));
    let users = scenario_value(&both, "[app.web]", "traffic.users").unwrap_or_default();
    assert_eq!(users, "{ from = \"outside\", via = \"ingress-nginx-controller\", rps = 10 }");
    assert_eq!(scenario_value(&both, "[app.ingress-nginx-controller]", "router"), Some("\"nginx\"".to_owned()));
}

#[test]
fn traefik_is_ready_before_it_has_routes_and_does_not_retry() {
    let ingress = "spec: {ingressClassName: traefik, defaultBackend: {service: {name: web, port: {number: 80}}}}";
    let manifests = [
        deployment_yaml("", ""),
        flow_style_manifest("v1", "Service", "name: web", "spec: {selector: {app: web}, ports: [{port: 80}]}"),
        flow_style_manifest("networking.k8s.io/v1", "Ingress", "name: web", ingress),
        deployment_yaml("", "").replace("name: web}", "name: traefik}").replace("app: web", "app: ingress"),
    ];
    let router = scenario_value(&import_yaml_text(&manifests.concat()), "[app.traefik]", "router");
    let expected = "{ preset = \"nginx\", sync_gap = \"2s\", apply = \"50ms\", ready_early = true, ignores_spare = true, \
                    next_tries = 0 }";
    assert_eq!(router.as_deref(), Some(expected));
}

#[test]
fn env_var_with_a_service_address_adds_a_caller_and_is_never_printed() {
    let shop = |variable: &str| {
        let pod = format!("containers: [{{name: a, env: [{{{variable}}}]}}]");
        let caller = deployment_yaml(&pod, "").replace("name: web}", "name: shop}").replace("app: web", "app: shop");
        import_yaml_text(&(deployment_yaml("", "") + &service_yaml(", ports: [{port: 3550}]") + &caller))
    };
    for calls in [
        "name: WEB_ADDR, value: 'web:3550'",
        "name: X, value: 'http://web/api?token=secret'",
        "name: WEB_HOST, value: web",
        "name: X, value: web.default.svc",
    ] {
        let found = shop(calls);
        assert_eq!(
            scenario_value(&found, "[app.web]", "traffic.shop"),
            Some("{ from = \"app:shop\", rps = 10 }".to_owned()),
            "{calls}"
        );
        assert!(is_web_key_assumed(&found, "traffic.shop"));
        assert!(!found.scenario.contains("secret") && !found.json().to_string().contains("secret"));
    }
    for other in ["name: KIND, value: web", "name: X, value: 'web:99'", "name: WEB_ADDR, value: 'my-web:3550'"] {
        assert_eq!(scenario_value(&shop(other), "[app.web]", "traffic.shop"), None, "{other}");
    }
}

#[test]
fn cluster_ip_service_gets_in_cluster_clients() {
    let found = import_yaml_text(&(deployment_yaml("", "") + &service_yaml("")));
    assert_eq!(
        scenario_value(&found, "[app.web]", "traffic.users"),
        Some("{ from = \"pool:clients\", rps = 10 }".to_owned())
    );
    assert!(found.scenario.contains("upgrade = false"));
}
