//! Pods with several containers, slow requests and Service options, from manifests to verdict and fix.

use rollproof::{ImportOptions, Outcome, Scenario, Verdict};

use crate::common::{assert_contains, flow_style_manifest, import_with_options, owned_strings, trusting, try_parse};

const KEEP_ALIVE: &str = "app.web.traffic.users.connections=kept-alive";
const NATIVE: &str = "restartPolicy: Always,";

fn sleep(seconds: u32) -> String {
    if seconds == 0 { String::new() } else { format!("lifecycle: {{preStop: {{sleep: {{seconds: {seconds}}}}}}},") }
}

fn container(name: &str, port: u16, seconds: u32, more: &str) -> String {
    format!("{{name: {name}, image: {name}, {} {more} ports: [{{containerPort: {port}}}]}}", sleep(seconds))
}

fn probed(name: &str, port: u16, seconds: u32, more: &str) -> String {
    container(name, port, seconds, &format!("{more} readinessProbe: {{httpGet: {{port: {port}}}, periodSeconds: 2}},"))
}

/// Two replicas with a PDB behind a Service for port 80.
struct Web {
    containers: Vec<String>,
    init: Vec<String>,
    service: &'static str,
    more: String,
}

impl Web {
    fn of(containers: &[String]) -> Web {
        Web { containers: containers.to_vec(), init: Vec::new(), service: "", more: String::new() }
    }

    fn proxied(nginx: u32, app: u32) -> Web {
        Web::of(&[probed("nginx", 80, nginx, ""), probed("app", 9000, app, "")])
    }

    fn scenario(&self, overrides: &[&str]) -> Scenario {
        let selector = "selector: {matchLabels: {app: web}}";
        let pod = format!("containers: [{}], initContainers: [{}]", self.containers.join(", "), self.init.join(", "));
        let template = format!("{{metadata: {{labels: {{app: web}}}}, spec: {{{pod}}}}}");
        let objects = [
            ("apps/v1", "Deployment", format!("replicas: 2, {selector}, template: {template}")),
            ("v1", "Service", format!("{} selector: {{app: web}}, ports: [{{port: 80}}]", self.service)),
            ("policy/v1", "PodDisruptionBudget", format!("maxUnavailable: 1, {selector}")),
        ];
        let manifest = |(api, kind, spec)| flow_style_manifest(api, kind, "name: web", &format!("spec: {{{spec}}}"));
        let options = ImportOptions { to: Some("1.35".into()), ..Default::default() };
        let text = import_with_options(&(objects.map(manifest).concat() + &self.more), &options).scenario;
        let parsed =
            rollproof::internals::scenario::parse("web.toml", &text, &owned_strings(overrides), Some("kubeadm"));
        trusting(parsed.unwrap_or_else(|error| panic!("{error}\n{text}")))
    }

    fn run(&self, overrides: &[&str]) -> Outcome {
        self.scenario(overrides).run(1).expect("a run")
    }

    /// The main cause of the first finding.
    fn cause(&self, overrides: &[&str]) -> Option<&'static str> {
        self.run(overrides).findings.first().map(|finding| finding.cause)
    }

    /// The ids of the assumptions that the verdict depends on.
    fn assumed(&self, overrides: &[&str]) -> Vec<&'static str> {
        let outcome = self.run(overrides);
        assert_eq!(outcome.verdict, Verdict::Holds);
        outcome.caveats.assumptions.iter().filter(|it| it.flips_verdict == Some(true)).map(|it| it.id).collect()
    }
}

#[test]
fn a_pod_serves_until_its_first_needed_container_stops() {
    let causes = [(10, 0), (0, 10), (0, 0), (10, 10)].map(|(nginx, app)| Web::proxied(nginx, app).cause(&[]));
    assert_eq!(causes, [Some("container-first"), Some("container-first"), Some("no-pre-stop"), None]);
}

#[test]
fn a_proxy_answers_open_connections_with_errors_until_it_stops_itself() {
    let clients = [KEEP_ALIVE, "app.web.traffic.users.idempotent=true", "app.web.on_sigterm=close-idle"];
    assert_eq!(Web::proxied(15, 5).cause(&[]), None);
    assert!(Web::proxied(15, 5).run(&clients).requests.exposed_s >= 10.0);
    assert_eq!(Web::proxied(10, 10).cause(&clients), None);
}

#[test]
fn the_fix_delays_every_needed_container() {
    let mut web = Web::proxied(0, 0);
    web.containers.extend([container("pgbouncer", 5432, 0, ""), container("fluent-bit", 2020, 0, "")]);
    assert_eq!(
        web.run(&[]).findings[0].fix,
        "a 10 s preStop sleep in container nginx, a 10 s preStop sleep in container app and a 15 s preStop sleep in \
         container pgbouncer"
    );
    assert_contains(&Web::proxied(15, 0).run(&[]).findings[0].fix, "a 15 s preStop sleep in container app");
}

#[test]
fn a_log_shipper_is_assumed_to_be_unneeded_and_an_unknown_container_to_be_needed() {
    let with = |name, more| Web::of(&[probed("app", 80, 10, ""), container(name, 2020, 0, more)]);
    assert!(with("fluent-bit", "").assumed(&[]).contains(&"needed"));
    assert_eq!(with("tokens", "").cause(&[]), Some("container-first"));
    assert_eq!(with("tokens", "").cause(&["app.web.container.tokens.needed=false"]), None);
    assert_eq!(with("cloud-sql-proxy", "args: [--min-sigterm-delay=15s],").cause(&[]), None);
}

#[test]
fn a_word_of_the_workloads_name_does_not_make_a_container_a_bystander() {
    let pod = [probed("nginx", 80, 10, ""), probed("metrics-api", 9000, 0, "")].join(", ");
    let spec = format!("spec: {{template: {{metadata: {{labels: {{app: web}}}}, spec: {{containers: [{pod}]}}}}}}");
    let service =
        flow_style_manifest("v1", "Service", "name: web", "spec: {selector: {app: web}, ports: [{port: 80}]}");
    let is_application = |workload: &str| {
        let yaml = flow_style_manifest("apps/v1", "Deployment", &format!("name: {workload}"), &spec) + &service;
        let text = import_with_options(&yaml, &ImportOptions::default()).scenario;
        text.contains("container.metrics-api.role = \"application\"")
    };
    assert_eq!(["metrics-api", "shop"].map(is_application), [true, false]);
}

#[test]
fn the_application_is_neither_a_cache_nor_a_worker() {
    for other in ["redis", "celery-worker"] {
        let web = Web::of(&[probed("nginx", 80, 10, ""), probed(other, 6379, 20, ""), probed("app", 9000, 0, "")]);
        assert_eq!(web.cause(&["app.web.lameduck=15s"]), None, "{other}");
    }
}

#[test]
fn a_probe_counts_for_the_container_that_has_its_port() {
    let app = container("app", 9000, 10, "readinessProbe: {tcpSocket: {port: 80}},");
    let web = Web::of(&[container("nginx", 80, 10, ""), app]);
    assert_eq!(web.cause(&["app.web.start_up=30s"]), Some("unprobed-container"));
}

#[test]
fn the_default_client_timeout_does_not_hide_slow_requests() {
    let outcome = Web::of(&[probed("app", 80, 10, "")]).run(&["app.web.latency=60s", "app.web.on_sigterm=drain"]);
    assert!(outcome.requests.lost > 0, "{:?}", outcome.requests);
}

#[test]
fn a_shutdown_timeout_cuts_slow_requests_unless_the_sleep_outlasts_them() {
    let slow = ["app.web.latency=20s", "app.web.grace=90s"];
    let gunicorn =
        |sleep, timeout| probed("app", 9000, sleep, &format!("command: [gunicorn, --graceful-timeout, '{timeout}'],"));
    for proxy in [vec![], vec![probed("nginx", 80, 5, "")]] {
        let cause = |sleep, timeout| Web::of(&[proxy.clone(), vec![gunicorn(sleep, timeout)]].concat()).cause(&slow);
        assert_eq!([cause(5, 5), cause(5, 30), cause(25, 5)], [Some("shutdown-timeout"), None, None]);
    }
}

#[test]
fn istios_proxy_cuts_requests_when_its_drain_ends() {
    let web = Web::of(&[probed("app", 80, 10, ""), "{name: istio-proxy, image: istio/proxyv2}".to_owned()]);
    let slow = ["app.web.latency=20s", "app.web.grace=90s", "app.web.on_sigterm=drain"];
    assert_eq!((web.cause(&[]), web.cause(&slow)), (None, Some("shutdown-timeout")));
    assert_eq!(web.cause(&[&slow[..], &["app.web.sidecar.pre_stop=30s"]].concat()), None);
}

#[test]
fn a_hook_needs_its_program_in_the_image() {
    let hooked = |image: &str, shell: &str| {
        let hook = format!("lifecycle: {{preStop: {{exec: {{command: [{shell}, -c, sleep 12]}}}}}}");
        Web::of(&[probed("app", 80, 10, ""), format!("{{name: db, image: '{image}', {hook}}}")])
    };
    let proxy = "gcr.io/cloud-sql-connectors/cloud-sql-proxy:2.14.1";
    assert_eq!(hooked(proxy, "sh").cause(&[]), Some("container-first"));
    assert!(!hooked(&format!("{proxy}-alpine"), "sh").assumed(&[]).contains(&"container-pre-stop"));
    assert!(hooked(&format!("{proxy}-alpine"), "bash").assumed(&[]).contains(&"container-pre-stop"));
}

#[test]
fn a_cpu_autoscaler_that_hides_a_blocked_drain_is_an_assumption() {
    let spec = "spec: {scaleTargetRef: {kind: Deployment, name: web}, minReplicas: 1, maxReplicas: 9}";
    let more = flow_style_manifest("autoscaling/v2", "HorizontalPodAutoscaler", "name: web", spec);
    let web = Web { more, ..Web::of(&[probed("app", 80, 10, "resources: {requests: {cpu: 100m}},")]) };
    assert!(web.assumed(&["app.web.pdb={min_available=1}", "app.web.traffic.users.rps=60"]).contains(&"cpu-time"));
}

#[test]
fn a_pod_ends_with_its_last_container() {
    let outage = |command: &str| {
        let web = Web::of(&[probed("app", 80, 0, ""), container("logs", 2020, 0, command)]);
        web.run(&["app.web.kind=StatefulSet", "app.web.replicas=1", "app.web.pdb='none'"]).findings[0].seconds
    };
    let waited = outage("command: [sh, -c, 'while true; do sleep 5; done'],") - outage("");
    assert!((27.0..33.0).contains(&waited), "{waited}");
}

#[test]
fn a_native_sidecar_stops_after_the_application() {
    let web =
        |nginx, app| Web { init: vec![probed("nginx", 80, nginx, NATIVE)], ..Web::of(&[probed("app", 9000, app, "")]) };
    assert_eq!((web(0, 10).cause(&[]), web(10, 0).cause(&[])), (None, Some("no-pre-stop")));
    let clients = [KEEP_ALIVE, "app.web.traffic.users.idempotent=true", "app.web.on_sigterm=close-idle"];
    assert_eq!(web(0, 10).cause(&clients), Some("sidecar-outlives"));
    let behind = Web { init: vec![probed("app", 9000, 0, NATIVE)], ..Web::of(&[probed("nginx", 80, 10, "")]) };
    assert_eq!(behind.cause(&clients), None);
}

#[test]
fn a_probe_covers_only_the_containers_that_it_reaches() {
    let web = |proxy| Web::of(&[proxy, container("app", 9000, 10, "")]);
    assert!(web(probed("nginx", 80, 10, "")).assumed(&[]).contains(&"probed"));
    let by_tcp = web(container("nginx", 80, 10, "readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 2},"));
    let finding = &by_tcp.run(&["app.web.start_up=8s"]).findings[0];
    assert_eq!((finding.cause, finding.fix.as_str()), ("unprobed-container", "a readiness probe in container app"));
}

#[test]
fn init_containers_delay_a_new_pod() {
    let web = Web { init: vec![container("migrate", 1, 0, "")], ..Web::of(&[probed("app", 80, 10, "")]) };
    let single = |time: &str| web.run(&["app.web.replicas=1", "app.web.pdb='none'", time]).findings[0].seconds;
    let delay = single("app.web.container.migrate.start_up=50s") - single("app.web.container.migrate.start_up=30s");
    assert!((18.0..22.0).contains(&delay), "{delay}");
}

#[test]
fn a_service_that_publishes_unready_pods_loses_requests() {
    let web = Web { service: "publishNotReadyAddresses: true,", ..Web::of(&[probed("app", 80, 10, "")]) };
    assert_eq!(web.cause(&[]), Some("unready-published"));
    assert!(web.run(&[]).findings[0].seconds < 30.0, "a pod that is gone is no endpoint");
    assert_eq!(web.cause(&["app.web.publish_not_ready=false"]), None);
}

#[test]
fn a_node_local_service_is_simulated_if_its_callers_are_known() {
    let mut web = Web { service: "internalTrafficPolicy: Local,", ..Web::of(&[probed("app", 80, 10, "")]) };
    assert_eq!(web.scenario(&[]).gaps[0].id, "field:default/web:internalTrafficPolicy");
    let pod =
        "{metadata: {labels: {app: front}}, spec: {containers: [{name: front, image: front, args: ['http://web']}]}}";
    let spec = format!("spec: {{replicas: 3, selector: {{matchLabels: {{app: front}}}}, template: {pod}}}");
    web.more = flow_style_manifest("apps/v1", "Deployment", "name: front", &spec);
    assert_eq!(web.cause(&[]), Some("no-local-pod"));
    assert_eq!(web.run(&["app.web.internal_traffic_policy=Cluster"]).verdict, Verdict::Holds);
}

#[test]
fn a_local_node_port_is_a_gap() {
    let web = Web { service: "type: NodePort, externalTrafficPolicy: Local,", ..Web::of(&[probed("app", 80, 10, "")]) };
    assert_eq!(web.scenario(&[]).gaps[0].fix, "set externalTrafficPolicy: Cluster");
}

#[test]
fn containers_survive_resolving_and_contradictions_are_errors() {
    let scenario = Web::proxied(15, 5).scenario(&["app.web.probed=false"]);
    let resolved = rollproof::internals::scenario::resolved(&scenario);
    let digest = |scenario: &Scenario| crate::common::run(scenario, 1).digest;
    assert_eq!(digest(&try_parse("web.toml", resolved, &[]).unwrap()), digest(&scenario));
    let error = |set| try_parse("web.toml", resolved, &[set]).unwrap_err().to_string();
    assert_contains(&error("app.web.container.app.pre_stop=5s"), "set `app.web.pre_stop`");
    assert_contains(&error("app.web.container.other.role=proxy"), "has the same `role`");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn sigkill_cuts_the_requests_of_a_graceful_server() {
        let web = Web::of(&[probed("app", 80, 10, "")]);
        // Requests are simulated one by one if the concurrency limit is within reach.
        for (handling, limit) in [("close-idle", 100_000), ("drain", 100_000), ("close-idle", 500)] {
            let slow = |grace: &str| {
                let (handling, limit) =
                    (format!("app.web.on_sigterm={handling}"), format!("app.web.concurrency={limit}"));
                web.run(&["app.web.latency=40s", "app.web.traffic.users.timeout=60s", &handling, &limit, grace])
            };
            let finding = &slow("app.web.grace=30s").findings[0];
            assert_eq!(
                (finding.cause, finding.fix.as_str()),
                ("short-grace", "a 60 s grace period"),
                "{handling} {limit}"
            );
            assert_eq!(slow("app.web.grace=60s").verdict, Verdict::Holds, "{handling} {limit}");
        }
    }
}
