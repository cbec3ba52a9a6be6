//! Compares the *fast* model of a cluster of 50 nodes or more with the *plain* one, which follows every node.
//!
//! A *followed* node has its own state in each load balancer. The fast model follows only a few nodes, which stand for
//! the other, *counted* ones. A *departure* is a node's deregistration from the load balancers.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::base::Name;
use crate::engine::draws::{Draw, Draws};
use crate::scenario::loading::load::{self, Scenario};
use crate::sim::result::outcome::Outcome;
use crate::sim::simulation::{RunOptions, Simulation};

const STRATEGIES: [&str; 8] =
    ["eks-managed", "kops", "kubeadm", "gke-surge", "aks-rolling", "gke-blue-green", "big-bang", "eks-auto"];
const VERSIONS: [(&str, &str); 3] = [("1.33.5", "1.34.0"), ("1.25.16", "1.26.15"), ("1.29.10", "1.30.6")];
const BALANCERS: [&str; 6] = ["elb-classic", "nlb", "nlb-local", "alb", "google", "azure"];
const PRE_STOPS: [&str; 4] = ["0s", "1s", "15s", "15s"];
const SLOW_LATENCIES: [&str; 3] = ["200ms", "1s", "4s"];
const FAULTS: [&str; 3] = ["node-power-off", "node-link-cut", "kube-proxy-restart"];

fn pick<T: Copy>(draw: &mut Draw, choices: &[T]) -> T {
    choices[draw.below(choices.len() as u64) as usize]
}

fn header(nodes: u64, strategy: &str, (from, to): (&str, &str)) -> String {
    format!(
        r#"schema = 1
        name = "large"
        cluster.version = {{ from = "{from}", to = "{to}" }}
        node_pool = [{{ name = "workers", count = {nodes} }}]
        strategy.name = "{strategy}"
        limits.horizon = "200h"
        "#
    )
}

fn workload(index: u64, replicas: u32, pre_stop: &str, balancer: Option<&str>) -> String {
    let clients = match balancer {
        Some(preset) => format!(
            r#"service = "LoadBalancer"
            load_balancer.preset = "{preset}"
            traffic.users = {{ from = "outside", rps = 10, connections = "new" }}"#
        ),
        None => format!(r#"traffic.users = {{ from = "app:w{}", rps = 10, connections = "new" }}"#, index - 1),
    };
    format!(
        r#"[app.w{index}]
        replicas = {replicas}
        pre_stop = "{pre_stop}"
        on_sigterm = "exit"
        readiness = {{ period = "5s" }}
        pdb = {{ max_unavailable = 1 }}
        {clients}
        "#
    )
}

fn fault(kind: &str, target: &str, minute: u64) -> String {
    format!("[[fault]]\nkind = \"{kind}\"\ntarget = \"{target}\"\nat = \"{minute}m\"\n")
}

/// Generates a cluster of 50 to `most_nodes` nodes. Those with an odd `number` have faults.
fn generate(number: u64, most_nodes: u64) -> String {
    let draw = &mut Draws::new(number, 1).at(0, Name::new("cluster"), 0);
    let nodes = 50 + draw.below(most_nodes - 49);
    let strategy = STRATEGIES[number as usize / 2 % STRATEGIES.len()];
    let mut text = header(nodes, strategy, pick(draw, &VERSIONS));
    for index in 0..nodes / 8 {
        let balancer = (index % 3 < 2).then(|| pick(draw, &BALANCERS));
        text += &workload(index, pick(draw, &[1, 2, 3, 6]), pick(draw, &PRE_STOPS), balancer);
    }
    for kind in FAULTS.into_iter().filter(|_| number % 2 == 1) {
        let node = format!("workers-{}", 1 + draw.below(nodes));
        text += &fault(kind, &node, 1 + draw.below(30));
    }
    text
}

fn parse(text: &str) -> Scenario {
    load::parse("large.toml", text, &[], None).unwrap_or_else(|refused| panic!("{refused}"))
}

fn run(scenario: &Scenario, seed: u64) -> Outcome {
    let simulation = Simulation::new(scenario, seed, false).expect("the initial cluster is healthy");
    simulation.complete(scenario, RunOptions::default()).expect("the run finishes").outcome
}

#[derive(Debug)]
struct Harm {
    /// The number of seeds that put each workload at risk.
    seeds: BTreeMap<String, u64>,
    /// The median of the time at risk, summed over the workloads.
    seconds: f64,
    /// The mean of the expected number of lost requests.
    lost: f64,
}

impl Harm {
    fn of(scenario: &Scenario, seeds: u64) -> Harm {
        let mut counts = BTreeMap::new();
        let mut totals = Vec::new();
        let mut lost = 0.0;
        for seed in 1..=seeds {
            let requests = run(scenario, seed).requests;
            lost += requests.expected_lost / seeds as f64;
            totals.push(requests.by_app.values().map(|share| share.exposed_s).sum::<f64>());
            for (app, share) in requests.by_app {
                *counts.entry(app).or_default() += u64::from(share.exposed_s > 0.0);
            }
        }
        totals.sort_by(f64::total_cmp);
        Harm { seeds: counts, seconds: totals[totals.len() / 2], lost }
    }
}

/// Asserts that the fast model finds at least 80% of the plain one's time at risk, and that neither misses a workload
/// that the other harms in at least half of the seeds. Returns the harm of the fast model, then of the plain one.
fn compare(text: &str, seeds: u64) -> (Harm, Harm) {
    let mut scenario = parse(text);
    let fast = Harm::of(&scenario, seeds);
    Arc::make_mut(&mut scenario.spec).network.follows_every_node = true;
    let plain = Harm::of(&scenario, seeds);
    let report = format!("fast: {fast:?}\nplain: {plain:?}\n{text}");
    for (one, other) in fast.seeds.values().zip(plain.seeds.values()) {
        let is_frequent = one.max(other) * 2 >= seeds;
        assert!(!is_frequent || *one.min(other) > 0, "{report}");
    }
    assert!(fast.seconds >= plain.seconds * 0.8, "{report}");
    (fast, plain)
}

/// Asserts that both models find some harm, and about as much of it.
fn assert_close(text: &str, seeds: u64) {
    let (fast, plain) = compare(text, seeds);
    let is_close = |one: f64, other: f64| (0.8..1.25).contains(&(one / other));
    assert!(is_close(fast.seconds, plain.seconds) && is_close(fast.lost, plain.lost), "{fast:?} {plain:?}");
}

/// `.ci/soak thorough` sets `LARGE_CLUSTERS` to the number of clusters.
#[test]
fn following_some_nodes_finds_the_same_harm_as_following_all() {
    let soak = std::env::var("LARGE_CLUSTERS").ok().map(|count| count.parse::<u64>().expect("a number"));
    let (most_nodes, seeds) = if soak.is_some() { (200, 20) } else { (64, 4) };
    for number in 0..soak.unwrap_or(1) {
        compare(&generate(number, most_nodes), seeds);
    }
}

#[test]
fn following_some_nodes_finds_the_same_harm_to_slow_requests() {
    let soak = std::env::var("LARGE_CLUSTERS").ok().map(|count| count.parse::<u64>().expect("a number"));
    let (most_nodes, seeds) = if soak.is_some() { (200, 20) } else { (64, 4) };
    for (number, latency) in (0..soak.unwrap_or(1)).zip(SLOW_LATENCIES.into_iter().cycle()) {
        let text = generate(number, most_nodes).replace("on_sigterm", &format!("latency = \"{latency}\"\non_sigterm"));
        compare(&text, seeds);
    }
}

/// A Classic ELB cuts the requests in flight on each node that it deregisters, which is this workload's only harm.
#[test]
fn followed_departures_stand_for_all_of_them() {
    let text = header(150, "eks-managed", VERSIONS[0]) + &workload(0, 3, "15s", Some("elb-classic"));
    assert_close(&text, 1);
}

#[test]
fn followed_departures_stand_for_all_that_cut_slow_requests() {
    let text = header(150, "eks-managed", VERSIONS[0]) + &workload(0, 3, "15s", Some("elb-classic"));
    assert_close(&(text + "latency = \"2s\"\n"), 1);
}

/// Karpenter replaces a tenth of the nodes at a time, so most targets of a load balancer are new or leaving.
#[test]
fn nodes_that_are_replaced_in_batches_lose_as_much_as_when_all_are_followed() {
    assert_close(&(header(60, "eks-auto", VERSIONS[0]) + &workload(0, 3, "15s", Some("nlb"))), 5);
}

#[test]
fn a_counted_node_that_fails_loses_its_share_of_the_requests() {
    for kind in ["node-power-off", "node-link-cut"] {
        let text = header(100, "none", VERSIONS[0]) + &workload(0, 1, "15s", Some("nlb"));
        assert_close(&(text + &fault(kind, "workers-7", 1)), 3);
    }
}

/// About one kube-proxy in a hundred outlasts the preStop sleep, so a sample of the nodes would usually miss it.
#[test]
fn a_pod_that_stops_before_the_slowest_of_many_kube_proxies_has_synced_is_found() {
    let mut text = header(200, "none", VERSIONS[0]);
    text += "cluster.timings.proxy_sync = { lognormal = { median = \"50ms\", p99 = \"500ms\" } }\n";
    text += &workload(0, 3, "500ms", Some("nlb"));
    text += &fault("pod-delete", "w0-0", 1);
    let (fast, _) = compare(&text, 20);
    assert!(fast.seeds["w0"] >= 10, "{fast:?}");
}

#[test]
fn slow_requests_that_only_the_last_node_sent_are_not_missed() {
    let mut text = header(70, "none", VERSIONS[0]);
    text += "cluster.timings.proxy_sync = { lognormal = { median = \"100ms\", p99 = \"1s\" } }\n";
    text += &(workload(0, 2, "5s", Some("google")) + "latency = \"4s\"\n");
    let (fast, plain) = compare(&(text + &fault("pod-delete", "w0-0", 1)), 10);
    assert!(fast.seeds == plain.seeds && plain.seeds["w0"] > 0, "{fast:?} {plain:?}");
}

/// The preStop sleep outlasts every kube-proxy, and the requests of all but the slowest one in a hundred.
#[test]
fn slow_requests_of_the_slowest_of_many_nodes_are_cut_as_often_as_when_all_are_followed() {
    let mut text = header(200, "none", VERSIONS[0]);
    text += "cluster.timings.proxy_sync = { lognormal = { median = \"50ms\", p99 = \"500ms\" } }\n";
    text += &(workload(0, 3, "4500ms", Some("nlb")) + "latency = \"4s\"\n");
    let (fast, plain) = compare(&(text + &fault("pod-delete", "w0-0", 1)), 20);
    assert!(fast.seeds == plain.seeds && plain.seeds["w0"] >= 10, "{fast:?} {plain:?}");
}

#[test]
fn events_grow_linearly_with_nodes_and_load_balancers() {
    assert_events_grow_linearly("");
}

#[test]
fn events_grow_linearly_with_slow_requests_too() {
    assert_events_grow_linearly("latency = \"200ms\"\n");
}

fn assert_events_grow_linearly(settings: &str) {
    let [small, large] = [50, 200].map(|nodes| {
        let mut text = header(nodes, STRATEGIES[0], VERSIONS[0]);
        for index in 0..nodes {
            text += &workload(index, 2, "15s", (index % 5 == 0).then_some(BALANCERS[0]));
            text += settings;
        }
        run(&parse(&text), 1).events
    });
    // Four times the cluster may take 4.8 times the events, which is 20% more than linear growth.
    assert!(large * 10 <= small * 48, "{small} events on 50 nodes, {large} on 200");
}
