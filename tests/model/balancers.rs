//! Users behind the load balancer of a Service: what they lose where a node has no pod, or falls silent.

use rollproof::scenario;
use rollproof::sim::Outcome;

use crate::common::{assert_conserved, run};

/// Two pods on four nodes behind a load balancer; `rest` says what happens.
fn outcome(balancer: &str, rest: &str, seed: u64) -> Outcome {
    let text = format!(
        r#"
schema = 1
cluster.version = {{ from = "1.33.4", to = "1.33.4" }}
strategy = {{ name = "none" }}
limits = {{ horizon = "15m" }}

[[node_pool]]
name = "workers"
count = 4

[app.web]
replicas = 2
readiness = {{ period = "5s" }}
service = "LoadBalancer"
load_balancer = {{ {balancer} }}
traffic.users = {{ from = "outside", rps = 50 }}

{rest}
"#
    );
    let plan = scenario::parse("balancers", &text, &[], None).unwrap_or_else(|refused| panic!("{refused}"));
    let outcome = run(&plan, seed);
    assert_conserved(&outcome);
    outcome
}

#[test]
fn with_a_local_policy_nothing_is_lost_while_nothing_happens() {
    for preset in ["elb-classic", "nlb"] {
        let balancer = format!("preset = \"{preset}\", external_traffic_policy = \"Local\"");
        let outcome = outcome(&balancer, "", 1);
        assert!(outcome.requests.sent > 40_000, "{}", outcome.requests.sent);
        assert_eq!((outcome.requests.lost, outcome.requests.exposed_s), (0, 0.0), "{preset}");
    }
}

/// A node without a pod of the app loses its power for good. How it is found out is the load balancer's to say.
const SILENT: &str = r#"
[[node_pool]]
name = "spare"
count = 2
runs_apps = false

[[fault]]
kind = "node-power-off"
target = "spare-1"
at = "5m"
lasting = "never"
"#;

// AWS Classic Load Balancers user guide, BackendConnectionErrors: "the load balancer retries the connection".
#[test]
fn behind_a_balancer_that_tries_another_target_new_connections_survive_a_silent_node() {
    for seed in 1..=3 {
        let outcome = outcome("preset = \"elb-classic\"", SILENT, seed);
        // What was under way through the node is lost with it.
        assert!(outcome.requests.lost <= 2, "{:?}", outcome.requests);
        assert!(outcome.requests.exposed_s < 0.1, "{:?}", outcome.requests);
    }
}

#[test]
fn a_balancer_that_passes_packets_loses_a_silent_nodes_share_until_its_checks_find_out() {
    for seed in 1..=3 {
        let outcome = outcome("preset = \"nlb\"", SILENT, seed);
        // Three checks 30 s apart, 10 s for the last, and 30 to 40 s until they are followed.
        assert!((100.0..=140.0).contains(&outcome.requests.exposed_s), "{:?}", outcome.requests);
        // A sixth of 50 a second.
        assert!((700..=1_350).contains(&outcome.requests.lost), "{:?}", outcome.requests);
    }
}

/// Its own time-out for a silent target must be over before its client gives up.
#[test]
fn an_impatient_client_does_not_live_to_see_the_second_try() {
    let patient = "preset = \"elb-classic\", connect_timeout = \"4s\"";
    let slow = "preset = \"elb-classic\", connect_timeout = \"6s\"";
    assert!(outcome(patient, SILENT, 1).requests.lost <= 2);
    assert!(outcome(slow, SILENT, 1).requests.lost > 200);
}

/// Up to 1.18 a cordoned node leaves the load balancer; a budget keeps every pod where it is. The streams that are lost.
fn cordoned(balancer: &str) -> u64 {
    let text = format!(
        r#"
schema = 1
cluster.version = {{ from = "1.18.4", to = "1.18.4" }}
strategy = {{ name = "kubectl-drain", start = "2m", nodes = "workers-1", drain_timeout = "10m" }}

[[node_pool]]
name = "workers"
count = 4

[app.web]
replicas = 2
pdb = {{ max_unavailable = 0 }}
service = "LoadBalancer"
load_balancer = {{ {balancer} }}
traffic.users = {{ from = "outside", connections = "stream", streams = 400 }}
"#
    );
    let plan = scenario::parse("cordoned", &text, &[], None).unwrap_or_else(|refused| panic!("{refused}"));
    let outcome = run(&plan, 1);
    assert_conserved(&outcome);
    outcome.requests.lost
}

// kubernetes legacy-cloud-providers/aws/aws.go: no connection draining unless annotated; kubernetes/ingress-gce
// pkg/l4/backends/backends.go: 30 s of it; Azure Load Balancer documentation: flows go on.
#[test]
fn what_goes_through_a_node_that_leaves_is_cut_or_lives_on_as_the_cloud_has_it() {
    for preset in ["elb-classic", "google"] {
        let lost = cordoned(&format!("preset = \"{preset}\""));
        assert!((60..=140).contains(&lost), "{preset}: a quarter of 400: {lost}");
    }
    assert_eq!(cordoned("preset = \"azure\""), 0);
}

/// The only pod is replaced; how long nobody is served.
fn outage_of_a_restart(balancer: &str) -> f64 {
    let text = format!(
        r#"
schema = 1
cluster.version = {{ from = "1.33.4", to = "1.33.4" }}
strategy = {{ name = "none" }}
limits = {{ horizon = "40m" }}

[[node_pool]]
name = "workers"
count = 4

[app.web]
replicas = 1
readiness = {{ period = "5s" }}
on_sigterm = "drain"
pre_stop = "25s"
grace = "1m"
restart_at = "2m"
service = "LoadBalancer"
load_balancer = {{ {balancer} }}
traffic.users = {{ from = "outside", rps = 50 }}
"#
    );
    let plan = scenario::parse("restarted", &text, &[], None).unwrap_or_else(|refused| panic!("{refused}"));
    let outcome = run(&plan, 1);
    assert_conserved(&outcome);
    outcome.requests.longest_outage_s
}

// aws-load-balancer-controller docs/deploy/pod_readiness_gate.md: without the gate a rollout outruns the balancer.
#[test]
fn a_readiness_gate_keeps_old_pods_until_the_new_ones_are_healthy_targets() {
    // A registration takes longer than the old pod's hook.
    let slow = "preset = \"google-http\", registration = \"40s\"";
    let without = outage_of_a_restart(&format!("{slow}, readiness_gate = false"));
    assert!(without > 5.0, "the old target goes before the new one takes connections: {without}");
    assert_eq!(outage_of_a_restart(slow), 0.0);
}
