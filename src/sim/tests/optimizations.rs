//! Tests that optimizations do not change a run: lazy watch delivery, compacting idle kubelet pod workers, and the
//! shortcuts of the traffic model.

use std::path::PathBuf;

use proptest::prelude::*;

use crate::base::effort::scaled;
use crate::scenario::loading::load::{Scenario, parse};
use crate::sim::result::outcome::Outcome;
use crate::sim::result::requests::Requests;
use crate::sim::simulation::{RunOptions, Simulation};
use crate::world::cluster::World;

/// Scenarios in which kube-proxies sync, restart, lose their API server and terminate with their nodes.
const KUBE_PROXY_SCENARIOS: [&str; 6] =
    ["book-ch18", "no-prestop", "ingress-drained", "kcp-surge", "webhook-leases", "strategies/big-bang-worst"];

/// Scenarios in which containers are probed, start late, crash, restart, and outlive their kubelets or nodes.
const CONTAINER_LIFECYCLE_SCENARIO_NAMES: [&str; 8] = [
    "book-ch18",
    "measured-cluster",
    "measured/nodekill",
    "stateful-zones",
    "webhook-leases",
    "strategies/in-place-no-drain-worst",
    "strategies/kubeadm-worst",
    "strategies/talos-os-best",
];

/// A scenario with over 1,000 pods on nodes that are drained or powered off. Some pods stop before every kube-proxy has
/// removed their endpoints. The run ends after the first drains.
const LARGE_WORKLOAD_SCENARIO: &str = r#"
schema = 1
name = "crowd"
limits.horizon = "12m"
[cluster]
version = { from = "1.27.16", to = "1.28.15" }
[[node_pool]]
name = "workers"
count = 6
cpu = 64000
memory = 256000
max_pods = 250
[[node_pool]]
name = "clients"
count = 2
upgrade = false
runs_apps = false
[app.web]
replicas = 1050
cpu = 100
memory = 100
pre_stop = "120ms"
on_sigterm = "close-idle"
readiness = { period = "2s" }
traffic.new = { from = "pool:clients", rps = 200 }
[[fault]]
kind = "node-power-off"
target = "workers-4"
at = "3m"
[strategy]
name = "kubeadm"
"#;

/// Clients on nodes and in pods, with pods that stop before and after their endpoints are removed.
const CALLERS_SCENARIO: &str = r#"
schema = 1
cluster.version = { from = "1.33.4", to = "1.34.2" }
node_pool = [{ name = "workers", count = 4 }, { name = "clients", count = 2, upgrade = false, runs_apps = false }]
strategy.name = "eks-managed"
[app.web]
replicas = 3
readiness = { period = "2s" }
traffic.users = { from = "pool:clients", rps = 200 }
traffic.agents = { from = "pool:workers", rps = 200 }
[app.api]
replicas = 2
latency = "300ms"
traffic.web = { from = "app:web", rps = 200 }
"#;

/// Settings of an ingress controller's load balancer, one for each way in which requests reach its pods.
const INGRESS_BALANCERS: [&str; 4] = [
    "{ preset = 'elb-classic', external_traffic_policy = 'Local' }",
    "{ preset = 'elb-classic' }",
    "{ preset = 'nlb-local' }",
    "{ preset = 'alb' }",
];
const INGRESS_FAULTS: [&str; 3] = ["node-power-off", "node-link-cut", "kube-proxy-restart"];

/// Routes of one ingress controller, with pods that stop before and after it has removed them. The last two routes have
/// clients that are never idle.
const INGRESS_SCENARIO: &str = r#"
schema = 1
cluster.version = { from = "1.33.4", to = "1.34.2" }
node_pool = [{ name = "workers", count = 6 }]
strategy.name = "eks-managed"
[app.ingress]
replicas = 3
router = "nginx"
service = "LoadBalancer"
readiness = { period = "5s" }
pre_stop = "20s"
on_sigterm = "close-idle"
[app.abrupt]
replicas = 3
traffic.users = { from = "outside", via = "ingress", rps = 200, connections = "new" }
[app.single]
replicas = 1
readiness = { period = "2s" }
traffic.users = { from = "outside", via = "ingress", rps = 50, connections = "new", retries = 2 }
[app.slow]
replicas = 4
latency = "4s"
pre_stop = "3s"
on_sigterm = "close-idle"
readiness = { period = "2s" }
traffic.users = { from = "outside", via = "ingress", rps = 50, connections = "new" }
[app.sound]
replicas = 6
pre_stop = "15s"
readiness = { period = "2s" }
traffic.users = { from = "outside", via = "ingress", rps = 50, connections = "new" }
traffic.pooled = { from = "outside", via = "ingress", rps = 50, connections = "kept-alive" }
traffic.inside = { from = "app:abrupt", via = "ingress", rps = 50, connections = "new" }
"#;

/// Runs [`INGRESS_SCENARIO`] with a fault at `at` seconds, with the traffic model's shortcuts and without them.
fn run_ingress(nodes: u32, balancer: &str, kind: &str, at: u32, seed: u64) -> [Outcome; 2] {
    let text = INGRESS_SCENARIO.replace("count = 6", &format!("count = {nodes}"));
    let overrides = [
        format!("app.ingress.load_balancer={balancer}"),
        format!("fault=[{{kind='{kind}',target='workers-3',at='{at}s'}}]"),
    ];
    let scenario = parse("ingress.toml", &text, &overrides, None).unwrap_or_else(|refused| panic!("{refused}"));
    [|_: &mut World| {}, World::disable_traffic_shortcuts]
        .map(|change| run_with_modified_world(&scenario, seed, change))
}

fn load(name: &str, overrides: &[String]) -> Scenario {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("scenarios/{name}.toml"));
    crate::scenario::loading::load::load(&path, overrides, None).unwrap_or_else(|refused| panic!("{refused}"))
}

/// The trace hash and event count of a run whose cluster model is modified by `change` before it starts.
fn trace_hash_and_event_count(scenario_name: &str, seed: u64, change: fn(&mut World)) -> (String, u64) {
    let outcome = run_with_modified_world(&load(scenario_name, &[]), seed, change);
    (outcome.digest, outcome.events)
}

fn run_with_modified_world(scenario: &Scenario, seed: u64, modify_world: fn(&mut World)) -> Outcome {
    let mut simulation = Simulation::new(scenario, seed, false).expect("the initial cluster is healthy");
    modify_world(&mut simulation.world);
    simulation.complete(scenario, RunOptions::default()).expect("the run finishes").outcome
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(6))]

    #[test]
    fn lazy_watch_delivery_to_kube_proxy_does_not_change_the_run(
        name in prop::sample::select(&KUBE_PROXY_SCENARIOS[..]), seed in 1_u64..1_000
    ) {
        let ((lazy, few), (eager, many)) = (
            trace_hash_and_event_count(name, seed, |_| {}),
            trace_hash_and_event_count(name, seed, World::delivers_eagerly)
        );
        prop_assert_eq!(lazy, eager, "{} {}", name, seed);
        prop_assert!(few <= many);
    }

    #[test]
    fn skipping_the_accounting_of_losses_while_none_is_possible_does_not_change_the_run(
        pre_stop in prop::sample::select(&["0s", "200ms", "20s"][..]),
        kind in prop::sample::select(&["node-power-off", "node-link-cut", "kube-proxy-restart"][..]),
        at in 1_u32..1_500,
        seed in 1_u64..1_000,
    ) {
        let fault = format!("fault=[{{kind='{kind}',target='workers-3',at='{at}s'}}]");
        let overrides = [format!("app.*.pre_stop='{pre_stop}'"), fault];
        let scenario = parse("callers.toml", CALLERS_SCENARIO, &overrides, None).unwrap();
        let quick = run_with_modified_world(&scenario, seed, |_| {});
        let full = run_with_modified_world(&scenario, seed, World::disable_traffic_shortcuts);
        prop_assert_eq!(quick.digest, full.digest);
        prop_assert_eq!(quick.requests, full.requests);
    }

    #[test]
    fn skipping_the_unchanged_routes_of_an_ingress_controller_does_not_change_the_run(
        balancer in prop::sample::select(&INGRESS_BALANCERS[..]),
        kind in prop::sample::select(&INGRESS_FAULTS[..]),
        at in 1_u32..1_500,
        seed in 1_u64..1_000,
    ) {
        let [quick, full] = run_ingress(6, balancer, kind, at, seed);
        prop_assert_eq!(quick.digest, full.digest);
        prop_assert_eq!(quick.requests, full.requests);
    }

    #[test]
    fn compacting_idle_pod_workers_does_not_change_the_run(
        name in prop::sample::select(&CONTAINER_LIFECYCLE_SCENARIO_NAMES[..]), seed in 1_u64..1_000
    ) {
        prop_assert_eq!(
            trace_hash_and_event_count(name, seed, |_| {}),
            trace_hash_and_event_count(name, seed, World::wakes_workers),
            "{} {}",
            name,
            seed
        );
    }
}

#[test]
fn aggregating_endpoints_of_a_large_workload_does_not_change_the_run() {
    let scenario =
        parse("crowd.toml", LARGE_WORKLOAD_SCENARIO, &[], None).unwrap_or_else(|refused| panic!("{refused}"));
    let mut lost = 0;
    for seed in 1..=scaled(1, 2) {
        let [aggregated, listed] = [|_: &mut World| {}, World::disable_traffic_shortcuts]
            .map(|change| run_with_modified_world(&scenario, seed, change));
        assert_eq!((&aggregated.digest, aggregated.events), (&listed.digest, listed.events), "seed {seed}");
        let counts = |it: &Requests| (it.sent, it.ok, it.lost, it.in_flight, it.by_cause.clone());
        assert_eq!(counts(&aggregated.requests), counts(&listed.requests), "seed {seed}");
        lost += aggregated.requests.lost;
    }
    assert!(lost > 0, "the scenario must lose requests to exercise endpoint aggregation");
}

#[test]
fn merging_the_skipped_intervals_of_a_large_cluster_only_resamples_the_answered_requests() {
    for (balancer, kind) in INGRESS_BALANCERS.into_iter().zip(INGRESS_FAULTS.into_iter().cycle()) {
        let [quick, full] = run_ingress(50, balancer, kind, 900, 1);
        assert_eq!(quick.digest, full.digest, "{balancer}");
        assert_eq!(quick.requests.by_cause, full.requests.by_cause, "{balancer}");
        assert!(quick.requests.lost > 0, "{balancer}");
        let difference = quick.requests.sent.abs_diff(full.requests.sent);
        assert!(difference > 0, "no intervals were merged with {balancer}");
        // Five standard deviations of the difference of two Poisson samples.
        assert!(difference.pow(2) < 25 * 2 * full.requests.sent, "{balancer}");
    }
}

#[test]
fn lazy_watch_delivery_saves_over_a_tenth_of_the_events() {
    let scenario = load("perf/roll-500", &["node_pool.workers.count=20", "app.*.replicas=20"].map(str::to_owned));
    let few = run_with_modified_world(&scenario, 1, |_| {}).events;
    let many = run_with_modified_world(&scenario, 1, World::delivers_eagerly).events;
    assert!(few * 10 < many * 9, "{few} events with lazy delivery, {many} with eager delivery");
}
