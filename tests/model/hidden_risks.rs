//! Tests the input that makes a sound-looking workload unsafe. Each case has a twin that differs in one fact.

use rollproof::Verdict;
use serde_json::{Value, json};

use crate::common::servers::{Server, manifests, shared_pdb};
use crate::common::{by_tier, flow_style_manifest as manifest, import_yaml_text, parse};

const AWS: &str = "service.beta.kubernetes.io/aws-load-balancer";

fn scenario(yaml: &str) -> Value {
    toml::from_str(&import_yaml_text(yaml).scenario).expect("TOML")
}

/// The ids of the gaps or pre-flight problems, with `!` after a certain one.
fn ids(yaml: &str, table: &str) -> Vec<String> {
    let id =
        |row: &Value| row["id"].as_str().expect("an id").to_owned() + if row["certain"] == true { "!" } else { "" };
    scenario(yaml)[table].as_array().into_iter().flatten().map(id).collect()
}

#[track_caller]
fn assert_gap(risky: &str, safe: &str, id: &str) {
    assert_eq!(ids(risky, "gap"), [id]);
    assert_eq!(ids(safe, "gap"), [""; 0]);
}

fn web() -> String {
    Server::sound("web").yaml()
}

/// `pod` has further fields of the pod's spec.
fn database(volume: &str, pod: &str) -> String {
    let container = "{name: db, image: 'postgres:16', ports: [{containerPort: 5432}], \
        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]}";
    let spec = format!(
        "spec: {{replicas: 1, selector: {{matchLabels: {{app: db}}}}, template: {{metadata: {{labels: {{app: db}}}}, \
         spec: {{containers: [{container}], volumes: [{{name: data, {volume}}}], {pod}}}}}}}"
    );
    manifest("apps/v1", "Deployment", "name: db", &spec)
}

fn database_with_claim(claim: &str, volume: &str) -> String {
    database("persistentVolumeClaim: {claimName: data}", "")
        + &manifest("v1", "PersistentVolumeClaim", "name: data", &format!("spec: {{{claim}}}"))
        + &manifest("v1", "PersistentVolume", "name: disk", &format!("spec: {{{volume}}}"))
}

#[test]
fn a_claim_finds_its_volume_by_name_reference_or_class() {
    let small = "storageClassName: a, capacity: {storage: 1Gi}";
    for (claim, volume, is_bound) in [
        ("volumeName: disk", "storageClassName: a", true),
        ("storageClassName: b", "claimRef: {name: data, namespace: default}", true),
        ("storageClassName: a", small, true),
        ("storageClassName: b", small, false),
        ("storageClassName: a, resources: {requests: {storage: 2Gi}}", small, false),
        ("storageClassName: a", "storageClassName: a, claimRef: {name: other}", false),
    ] {
        let problems = ids(&database_with_claim(claim, &format!("{volume}, hostPath: {{path: /a}}")), "preflight");
        assert_eq!(problems.contains(&"data-loss:default/db!".to_owned()), is_bound, "{claim}; {volume}");
    }
}

#[test]
fn a_pinned_database_loses_its_host_path_only_with_its_node() {
    let text = import_yaml_text(&database("hostPath: {path: /a}", "nodeSelector: {disk: db}")).scenario;
    for (strategy, is_lost) in [("eks-managed", true), ("kubeadm", false)] {
        let scenario = rollproof::internals::scenario::parse(
            "db.toml",
            &text,
            &["objective.max_downtime=1h".to_owned()],
            Some(strategy),
        )
        .expect("a scenario");
        let verdict = scenario.run(1).expect("the run ends").verdict;
        assert_eq!(verdict == rollproof::Verdict::Refuted, is_lost, "{strategy}");
    }
}

#[test]
fn a_volume_of_a_local_class_stays_on_its_node() {
    for (class, is_local) in [
        ("provisioner: driver.longhorn.io, parameters: {dataLocality: strict-local}", true),
        ("provisioner: zfs.csi.openebs.io", true),
        ("provisioner: driver.longhorn.io", false),
    ] {
        let class = manifest("storage.k8s.io/v1", "StorageClass", "name: fast", class);
        let yaml = database_with_claim("storageClassName: fast", "nfs: {server: a, path: /}") + &class;
        assert_eq!(scenario(&yaml)["app"]["db"]["volume"]["binds"] == "node", is_local, "{class}");
    }
}

#[test]
fn a_volume_of_network_storage_attaches_in_any_zone_unless_its_class_has_a_topology() {
    for (class, is_regional) in [
        ("provisioner: driver.longhorn.io", true),
        ("provisioner: driver.longhorn.io, parameters: {volumeTopology: zonal}", false),
        ("provisioner: driver.longhorn.io, allowedTopologies: [{matchLabelExpressions: []}]", false),
        ("provisioner: rook-ceph.rbd.csi.ceph.com", true),
        ("provisioner: rook-ceph.rbd.csi.ceph.com, parameters: {topologyConstrainedPools: pools}", false),
        ("provisioner: ebs.csi.aws.com", false),
    ] {
        let class = manifest("storage.k8s.io/v1", "StorageClass", "name: fast", class);
        let yaml = database_with_claim("storageClassName: fast", "nfs: {server: a, path: /}") + &class;
        assert_eq!(scenario(&yaml)["app"]["db"]["volume"]["binds"] == "region", is_regional, "{class}");
    }
}

#[test]
fn a_volume_that_is_being_deleted_is_a_gap() {
    let safe = database_with_claim("volumeName: disk", "csi: {driver: a, volumeHandle: a}");
    let risky = safe.replace("{name: disk}", "{name: disk, deletionTimestamp: '2026-11-02T09:00:00Z'}");
    assert_gap(&risky, &safe, "field:default/db:deletionTimestamp");
}

#[test]
fn a_count_that_is_a_variable_refutes_nothing() {
    let alone = Server { pdb: Some("minAvailable: 2"), ..Server::sound("web") }.yaml();
    let sharing = manifests(&[Server::sharing("web", 3), Server::sharing("api", 2)]) + &shared_pdb("minAvailable: 4");
    for yaml in [alone, sharing, behind_router(15)] {
        assert_eq!(verdict_with_variable(&yaml), Verdict::Undecided, "{yaml}");
    }
}

/// Accepting the gap accepts every flaw of the workload, and not only an unknown count.
#[test]
fn the_gap_of_a_variable_count_says_that_the_workload_is_not_judged() {
    let yaml = Server::sound("web").yaml().replace("replicas: 3", "replicas: '${REPLICAS}'");
    let text = import_yaml_text(&yaml).scenario;
    assert!(text.contains("so it is not judged"), "{text}");
}

/// A variable replaces each count of 3.
fn verdict_with_variable(yaml: &str) -> Verdict {
    let text = import_yaml_text(&yaml.replace("replicas: 3", "replicas: '${REPLICAS:=3}'")).scenario;
    parse("web.toml", &text, &[]).search_runs(by_tier(1, 4)).expect("the search ends").verdict
}

/// Two replicas with this preStop sleep, behind three of Traefik.
fn behind_router(sleep: u32) -> String {
    let router = Server { sleep: 30, ..Server::sound("traefik") }.yaml().replace("example.test/app:1", "traefik:v3.3");
    let backend = "service: {name: web-deployment, port: {number: 8080}}";
    let spec = format!("spec: {{ingressClassName: traefik, defaultBackend: {{{backend}}}}}");
    let ingress = manifest("networking.k8s.io/v1", "Ingress", "name: web, namespace: shop", &spec);
    router + &Server { sleep, ..Server::pair("web") }.yaml() + &ingress
}

/// `annotation` lacks its prefix.
fn behind_nlb(target: &str, annotation: &str, spec: &str) -> String {
    let annotations = format!("{AWS}-type: external, {AWS}-nlb-target-type: {target}, {AWS}-{annotation}");
    let service =
        format!("spec: {{type: LoadBalancer, selector: {{app: web-deployment}}, ports: [{{port: 8080}}], {spec}}}");
    web() + &manifest("v1", "Service", &format!("name: lb, namespace: shop, annotations: {{{annotations}}}"), &service)
}

#[test]
fn a_network_load_balancer_that_misses_a_zone_gets_a_warning() {
    let cross_zone = "attributes: load_balancing.cross_zone.enabled=true";
    let zones = "availabilityZones: [a, b, c], managedNodeGroups: [{name: a}]";
    let cluster = manifest("eksctl.io/v1alpha5", "ClusterConfig", "name: shop", zones);
    for (annotation, is_warned) in [
        ("name: a", true),
        (cross_zone, false),
        (&format!("{cross_zone}, {AWS}-subnets: 'a,b'"), true),
        (&format!("{cross_zone}, {AWS}-subnets: 'a,b,c'"), false),
    ] {
        let problems = ids(&(behind_nlb("ip", annotation, "") + &cluster), "preflight");
        assert_eq!(problems.contains(&"balancer-zones:shop/lb".to_owned()), is_warned, "{annotation}");
    }
}

#[test]
fn the_most_specific_annotation_decides_cross_zone_load_balancing() {
    let of_balancer = |value| format!("attributes: 'a=b, load_balancing.cross_zone.enabled={value}'");
    let of_group = |value| format!("target-group-{}", of_balancer(value));
    let own = |value| format!("cross-zone-load-balancing-enabled: '{value}'");
    let zones = "availabilityZones: [a, b, c], managedNodeGroups: [{name: a}]";
    let cluster = manifest("eksctl.io/v1alpha5", "ClusterConfig", "name: shop", zones);
    for (weaker, stronger, is_warned) in [
        (of_balancer("true"), of_group("false"), true),
        (own("true"), of_group("false"), true),
        (own("false"), of_group("true"), false),
        (of_balancer("true"), of_group("use_load_balancer_configuration"), false),
        (of_balancer("true"), own("false"), true),
        (of_balancer("false"), own("True"), false),
    ] {
        let annotations = format!("{weaker}, {AWS}-{stronger}");
        let problems = ids(&(behind_nlb("ip", &annotations, "") + &cluster), "preflight");
        assert_eq!(problems.contains(&"balancer-zones:shop/lb".to_owned()), is_warned, "{annotations}");
    }
}

#[test]
fn a_health_check_of_the_traffic_port_is_a_gap_under_the_local_policy() {
    let with_policy =
        |policy| behind_nlb("instance", "healthcheck-port: traffic-port", &format!("externalTrafficPolicy: {policy}"));
    assert_gap(&with_policy("Local"), &with_policy("Cluster"), "field:shop/lb:healthcheck-port");
}

#[test]
fn a_subset_that_gets_requests_is_served_only_by_its_own_pods() {
    let canary = Server { name: "canary".to_owned(), ..Server::single("") }.yaml();
    let both =
        (web() + &canary).replace("selector: {app: web-deployment}, ports", "selector: {shared: 'false'}, ports");
    let both = both.replace("selector: {app: canary-deployment}, ports", "selector: {shared: 'false'}, ports");
    let subsets = "spec: {host: web-deployment, subsets: [{name: new, labels: {app: canary-deployment}}]}";
    let rule = manifest("networking.istio.io/v1", "DestinationRule", "name: web, namespace: shop", subsets);
    for (weight, peers) in [(10, Value::Null), (0, json!(["web"]))] {
        let route = format!(
            "spec: {{http: [{{route: [{{destination: {{host: web-deployment, subset: new}}, weight: {weight}}}]}}]}}"
        );
        let routes = manifest("networking.istio.io/v1", "VirtualService", "name: web, namespace: shop", &route);
        assert_eq!(scenario(&format!("{both}{rule}{routes}"))["app"]["canary"]["also_selects"], peers);
    }
}

#[test]
fn an_injector_that_a_drain_can_stop_is_a_gap() {
    let user = web().replace(
        "template: {metadata: {",
        "template: {metadata: {annotations: {vault.hashicorp.com/agent-inject: 'true'}, ",
    );
    let webhook = "webhooks: [{name: vault.hashicorp.com, failurePolicy: Ignore, sideEffects: None, \
        admissionReviewVersions: [v1], clientConfig: {service: {name: injector-deployment, namespace: shop, port: 8080}}, \
        rules: [{operations: [CREATE], apiGroups: [''], apiVersions: [v1], resources: [pods]}]}]";
    let config = manifest("admissionregistration.k8s.io/v1", "MutatingWebhookConfiguration", "name: vault", webhook);
    let with = |injector: Server| format!("{user}{config}{}", injector.yaml());
    assert_gap(&with(Server::single("injector")), &with(Server::pair("injector")), "field:vault:failurePolicy");
}

#[test]
fn a_policy_that_can_block_a_drain_is_a_gap() {
    let with = |rule: &str| {
        web() + &manifest("kyverno.io/v1", "ClusterPolicy", "name: a", &format!("spec: {{rules: [{{{rule}}}]}}"))
    };
    let generating = |kind| with(&format!("generate: {{kind: {kind}}}"));
    let denying = |action| {
        with(&format!("match: {{resources: {{kinds: [Pod/eviction]}}}}, validate: {{failureAction: {action}}}"))
    };
    let id = "kind:default/a:ClusterPolicy.kyverno.io";
    assert_gap(&generating("PodDisruptionBudget"), &generating("NetworkPolicy"), id);
    assert_gap(&denying("Enforce"), &denying("Audit"), id);
}

#[test]
fn a_probe_for_the_process_is_a_gap() {
    let probing =
        |command: &str| web().replace("httpGet: {port: 8080}", &format!("exec: {{command: [sh, -c, '{command}']}}"));
    for command in ["pgrep gunicorn", "pidof gunicorn > /dev/null", "ps ax | grep gunicorn || exit 1"] {
        assert_gap(&probing(command), &probing("pgrep gunicorn && curl localhost"), "field:shop/web:exec");
    }
}

#[test]
fn sleep_ignores_sigterm_only_as_the_first_process() {
    for (command, is_ignored) in [("sleep, infinity", true), ("tail, -f, /dev/null", true), ("tini, sleep, '9'", false)]
    {
        let yaml = web().replace("name: main,", &format!("name: main, command: [{command}],"));
        assert_eq!(scenario(&yaml)["app"]["web"]["on_sigterm"] == "ignore", is_ignored, "{command}");
    }
}

#[test]
fn an_ingress_that_keeps_retries_on_one_pod_is_a_gap() {
    let controller = Server::sound("ingress-nginx").yaml();
    let with = |annotations: &str| {
        let annotations = annotations.replace("n/", "nginx.ingress.kubernetes.io/");
        let spec =
            "spec: {ingressClassName: nginx, defaultBackend: {service: {name: web-deployment, port: {number: 8080}}}}";
        let metadata = format!("name: web, namespace: shop, annotations: {{{annotations}}}");
        format!("{}{controller}{}", web(), manifest("networking.k8s.io/v1", "Ingress", &metadata, spec))
    };
    let safe = with("n/affinity: cookie, n/session-cookie-change-on-failure: 'true'");
    for (key, value) in [("affinity", "cookie"), ("upstream-hash-by", "$uri"), ("ssl-passthrough", "true")] {
        assert_gap(&with(&format!("n/{key}: '{value}'")), &safe, &format!("field:shop/web:{key}"));
    }
}

#[test]
fn a_call_to_the_only_read_replica_is_a_gap() {
    let with = |instances: u32, host: &str| {
        let caller = web().replace("name: main,", &format!("name: main, env: [{{name: DB_HOST, value: {host}}}],"));
        let spec = format!("spec: {{instances: {instances}}}");
        caller + &manifest("postgresql.cnpg.io/v1", "Cluster", "name: db, namespace: shop", &spec)
    };
    assert_gap(&with(2, "db-ro"), &with(3, "db-ro"), "field:shop/db-ro:selector");
    assert_eq!(ids(&with(2, "db-rw"), "gap"), [""; 0]);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_router_whose_count_is_a_variable_hides_no_flaw_of_its_backends() {
        assert_eq!(verdict_with_variable(&behind_router(0)), Verdict::Refuted);
    }
}
