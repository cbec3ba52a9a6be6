//! Tests that the import accounts for every object, and which unknown or unresolved ones are gaps.

use super::*;

fn web() -> String {
    deployment_yaml("", "") + &service_yaml(", ports: [{port: 80}]")
}

fn object(api_version: &str, kind: &str, spec: &str) -> String {
    flow_style_manifest(api_version, kind, "name: x", &format!("spec: {{{spec}}}"))
}

fn autoscaler(metadata: &str, target: &str) -> String {
    let spec =
        format!("spec: {{scaleTargetRef: {{kind: Deployment, name: {target}}}, minReplicas: 2, maxReplicas: 4}}");
    flow_style_manifest("autoscaling/v2", "HorizontalPodAutoscaler", metadata, &spec)
}

#[test]
fn every_object_is_in_the_ledger_once() {
    let manifests = [
        web(),
        service_yaml(", ports: [{port: 80}]"),
        object("v1", "Secret", ""),
        object("batch/v1", "CronJob", "schedule: '@daily'"),
        object("example.com/v1", "Banner", "text: hello"),
        object("example.com/v1", "Proxy", "backend: web"),
        autoscaler("name: far, namespace: other", "far"),
    ];
    let wanted = ObjectFilter { namespaces: vec!["default".to_owned()], ..ObjectFilter::default() };
    let imported =
        import_with_options(&manifests.concat(), &ImportOptions { filter: wanted, ..ImportOptions::default() });
    let json = imported.json();
    let objects = json["ledger"].as_array().unwrap().iter().filter(|entry| entry["type"] == "object");
    let row = |entry: &serde_json::Value| {
        assert_ne!(entry["reason"], "");
        assert_eq!(entry["gap"].is_string(), entry["status"] == "gap");
        format!("{} {}", entry["kind"], entry["status"]).replace('"', "")
    };
    assert_eq!(
        objects.map(row).collect::<Vec<_>>().join(", "),
        "Deployment used, Service used, Service irrelevant, Secret irrelevant, CronJob irrelevant, Banner irrelevant, \
         Proxy gap, HorizontalPodAutoscaler irrelevant"
    );
    let scenario: toml::Table = imported.scenario.parse().unwrap();
    let unused = scenario["unused"].as_array().unwrap();
    let first_words: Vec<_> = unused.iter().filter_map(|it| it.as_str()?.split(' ').next()).collect();
    assert_eq!(first_words, ["CronJob", "Banner.example.com"]);
}

#[test]
fn an_unknown_kind_is_a_gap_if_it_could_affect_the_upgrade() {
    for (api_version, kind, spec) in [
        ("traefik.io/v1alpha1", "IngressRouteTCP", "routes: [{services: [{name: web, port: 80}]}]"),
        ("getambassador.io/v3alpha1", "Mapping", "service: 'http://web.default.svc:80'"),
        ("autoscaling.k8s.io/v1", "VerticalPodAutoscaler", "targetRef: {kind: Deployment, name: web}"),
        ("policy.kruise.io/v1alpha1", "PodUnavailableBudget", "selector: {matchLabels: {app: web}}"),
        ("kubevirt.io/v1", "VirtualMachine", "template: {spec: {evictionStrategy: LiveMigrate}}"),
        ("example.com/v1", "Store", "processes: {general: {volumeClaimTemplate: {}}}"),
        ("example.com/v1", "Cache", "resources: {requests: {memory: 1Gi}}"),
        ("k0sctl.k0sproject.io/v1beta1", "Cluster", "hosts: [{role: worker}]"),
        ("example.com/v1", "Fleet", "kubernetesVersion: 1.33.0"),
        ("gateway.envoyproxy.io/v1alpha1", "BackendTrafficPolicy", "retry: {numRetries: 0}"),
        ("longhorn.io/v1beta2", "SystemRestore", "systemBackup: a"),
    ] {
        let id = format!("kind:default/x:{kind}.{}", api_version.split_once('/').unwrap().0);
        assert_unsimulated(&(web() + &object(api_version, kind, spec)), &[&id]);
    }
}

#[test]
fn a_harmless_kind_is_no_gap() {
    let recommends = "targetRef: {kind: Deployment, name: web}, updatePolicy: {updateMode: 'Off'}";
    for (api_version, kind, spec) in [
        ("monitoring.googleapis.com/v1", "PodMonitoring", "selector: {matchLabels: {app: web}}"),
        ("kyverno.io/v1", "ClusterPolicy", "rules: [{validate: {pattern: {spec: {containers: [{image: a}]}}}}]"),
        ("autoscaling.k8s.io/v1", "VerticalPodAutoscaler", recommends),
        ("example.com/v1", "Bucket", "bucketName: web, secretRef: {name: web}, serviceAccountName: web"),
        ("example.com/v1", "Mirror", "target: {name: web, namespace: other}"),
        ("example.com/v1", "Parked", "replicas: 0, volumes: []"),
    ] {
        assert_unsimulated(&(web() + &object(api_version, kind, spec)), &[]);
    }
}

#[test]
fn a_reference_that_would_change_the_simulation_must_resolve() {
    assert_unsimulated(&(web() + &autoscaler("name: a", "wbe")), &["reference:default/a:HorizontalPodAutoscaler"]);
    let webhook = |policy: &str| {
        let rules = "rules: [{apiGroups: [''], operations: [CREATE], resources: [pods]}]";
        let client = "clientConfig: {service: {name: wbe, namespace: default}}";
        let webhooks = format!("webhooks: [{{name: a, failurePolicy: {policy}, {client}, {rules}}}]");
        web()
            + &flow_style_manifest(
                "admissionregistration.k8s.io/v1",
                "MutatingWebhookConfiguration",
                "name: a",
                &webhooks,
            )
    };
    assert_unsimulated(&webhook("Fail"), &["reference:a:MutatingWebhookConfiguration"]);
    assert_unsimulated(&webhook("Ignore"), &[]);
}

#[test]
fn objects_without_a_namespace_join_the_only_one_that_refers_to_them() {
    let split = web() + &autoscaler("name: a, namespace: shop", "web");
    assert_unsimulated(&split, &[]);
    assert_web_value(&split, "replicas", "2");
    assert!(import_yaml_text(&split).scenario.contains(r#"object = "Deployment shop/web""#));

    let elsewhere = flow_style_manifest("v1", "ConfigMap", "name: a, namespace: other", "data: {}");
    assert!(import_yaml_text(&(web() + &elsewhere)).scenario.contains(r#"object = "Deployment default/web""#));
    assert_unsimulated(&(split + &elsewhere), &["field:shop/a:namespace", "reference:shop/a:HorizontalPodAutoscaler"]);
}

#[test]
fn a_pdb_of_an_unknown_operator_that_allows_no_eviction_is_a_gap() {
    let manifests = |owner: &str, limit: &str| {
        let metadata = format!("name: vm, labels: {{vm: a}}, ownerReferences: [{{{owner}, name: vm}}]");
        let pod = "spec: {containers: [{name: a, image: a}]}, status: {phase: Running}";
        flow_style_manifest("v1", "Pod", &metadata, pod)
            + &object("policy/v1", "PodDisruptionBudget", &format!("{limit}, selector: {{matchLabels: {{vm: a}}}}"))
    };
    let operator = "apiVersion: kubevirt.io/v1, kind: VirtualMachineInstance";
    assert_unsimulated(&manifests(operator, "minAvailable: 1"), &["operator:default/x:PodDisruptionBudget"]);
    assert_unsimulated(&manifests(operator, "maxUnavailable: 1"), &[]);
    assert_unsimulated(&manifests("apiVersion: apps/v1, kind: StatefulSet", "minAvailable: 1"), &[]);
}
