//! Clients that reach a workload through a front tier: an ingress controller that watches endpoints itself, or a
//! frontend that calls the Service.

use rollproof::Scenario;
use rollproof::internals::{Fact, LossCause, scenario};

use crate::common::{client_pool_toml, parse, run, run_traced, scaled};

/// A scenario in which clients reach the workload `web` through the proxy workload `front`, and `restarted_app` gets a
/// rolling restart. The `*_toml` arguments add settings to `web`, `front` and the clients.
fn ingress_scenario(
    router: &str,
    restarted_app: &str,
    backend_toml: &str,
    frontend_toml: &str,
    clients_toml: &str,
) -> Scenario {
    let restart = |app: &str| if restarted_app == app { "restart_at = \"2m\"" } else { "" };
    let client_pool = client_pool_toml(2);
    let text = format!(
        r#"
schema = 1
cluster.version = {{ from = "1.30.2", to = "1.30.2" }}
strategy = {{ name = "none" }}
objective = {{ max_lost = "any", max_exposed = "any" }}
limits = {{ horizon = "8m" }}

[[node_pool]]
name = "workers"
count = 4

{client_pool}

[app.front]
replicas = 3
latency = "2ms"
readiness = {{ period = "1s", failure_threshold = 1 }}
router = "{router}"
{frontend_toml}
{}

[app.web]
replicas = 4
readiness = {{ period = "1s", failure_threshold = 1 }}
{backend_toml}
{}

[app.web.traffic.users]
from = "pool:clients"
via = "front"
rps = 400
{clients_toml}
"#,
        restart("front"),
        restart("web"),
    );
    parse("ingress", &text, &[])
}

const GRACEFUL_SHUTDOWN: &str = "pre_stop = \"15s\"\non_sigterm = \"drain\"";
const ABRUPT_EXIT_TOML: &str = "pre_stop = \"0s\"\non_sigterm = \"exit\"";

fn lost_requests(scenario: &Scenario, seed: u64) -> u64 {
    let outcome = run(scenario, seed);
    assert!(outcome.requests.sent > 80_000);
    outcome.requests.lost
}

#[test]
fn graceful_ingress_and_backend_lose_no_requests() {
    for router in ["nginx", "envoy", "none"] {
        for rolled in ["web", "front"] {
            for connections in ["new", "kept-alive"] {
                let group = format!("connections = \"{connections}\"");
                assert_eq!(
                    lost_requests(&ingress_scenario(router, rolled, GRACEFUL_SHUTDOWN, GRACEFUL_SHUTDOWN, &group), 1),
                    0,
                    "{router} {rolled}"
                );
            }
        }
    }
}

/// A request lost at either hop counts, so a graceful backend does not make up for an abrupt front tier.
#[test]
fn abrupt_ingress_exit_loses_requests_despite_a_graceful_backend() {
    let (outcome, trace) = run_traced(&ingress_scenario("envoy", "front", GRACEFUL_SHUTDOWN, ABRUPT_EXIT_TOML, ""), 1);
    let mut lost = 0;
    for record in &trace.records {
        if let Fact::RequestsLost { pod: Some(pod), count, .. } = record.fact {
            assert!(trace.names.pods[pod].starts_with("front-"), "{}", trace.names.pods[pod]);
            lost += count;
        }
    }
    assert!(lost > 0);
    assert_eq!(lost, outcome.requests.lost);
}

/// Source: ingress-nginx `--sync-rate-limit` 0.3 allows one sync every 3.3 s, while Envoy is updated immediately.
/// Without retries, the slower one loses more.
#[test]
fn slower_ingress_sync_loses_more_requests_to_an_abrupt_backend() {
    let once = |router: &str| format!("{{ preset = \"{router}\", next_tries = 0 }}");
    let of = |router: &str| {
        let text =
            scenario::resolved(&ingress_scenario("envoy", "web", ABRUPT_EXIT_TOML, GRACEFUL_SHUTDOWN, "")).to_owned();
        let scenario = parse("lag", &text, &[&format!("app.front.router={}", once(router))]);
        (1..=4).map(|seed| lost_requests(&scenario, seed)).sum::<u64>()
    };
    let (nginx, envoy) = (of("nginx"), of("envoy"));
    assert!(nginx > 3 * envoy && envoy > 0, "{nginx} {envoy}");
}

/// Source: nginx `proxy_next_upstream error timeout`: a refused connection is retried on the next pod.
#[test]
fn ingress_retries_hide_refused_and_reset_connections() {
    let scenario = ingress_scenario("nginx", "web", ABRUPT_EXIT_TOML, GRACEFUL_SHUTDOWN, "");
    for seed in 1..=4 {
        let outcome = run(&scenario, seed);
        assert_eq!(outcome.requests.by_cause.get(LossCause::Refused.name()), None, "{:?}", outcome.requests.by_cause);
        assert_eq!(outcome.requests.by_cause.get(LossCause::Reset.name()), None, "idempotent: {:?}", outcome.requests);
    }
}

#[test]
fn frontend_calling_the_service_uses_its_nodes_kube_proxy_rules() {
    let careful = lost_requests(&ingress_scenario("none", "web", GRACEFUL_SHUTDOWN, GRACEFUL_SHUTDOWN, ""), 2);
    let abrupt = lost_requests(&ingress_scenario("none", "web", ABRUPT_EXIT_TOML, GRACEFUL_SHUTDOWN, ""), 2);
    assert_eq!(careful, 0);
    assert!(abrupt > 0);
}

#[test]
fn event_count_is_independent_of_the_request_rate_behind_an_ingress() {
    let events = |rps: &str| {
        let text =
            scenario::resolved(&ingress_scenario("nginx", "web", GRACEFUL_SHUTDOWN, GRACEFUL_SHUTDOWN, "")).to_owned();
        let scenario = parse("rate", &text, &[&format!("app.web.traffic.users.rps={rps}")]);
        run(&scenario, 1).events
    };
    assert_eq!(events("10"), events("100000"));
}

#[test]
fn a_router_that_retries_only_connections_loses_the_requests_in_flight() {
    let base = ingress_scenario("nginx", "web", ABRUPT_EXIT_TOML, GRACEFUL_SHUTDOWN, "");
    let scenario = parse("once", scenario::resolved(&base), &["app.front.router.resends=false"]);
    let causes = run(&scenario, 1).requests.by_cause;
    assert!(
        causes.contains_key(LossCause::Reset.name()) && !causes.contains_key(LossCause::Refused.name()),
        "{causes:?}"
    );
}

/// The first sync takes much longer here than the start of the process.
#[test]
fn a_new_ingress_pod_is_ready_only_after_its_first_sync() {
    let lost = |preset: &str, extra: &str| {
        let base = ingress_scenario(preset, "front", GRACEFUL_SHUTDOWN, GRACEFUL_SHUTDOWN, "");
        let scenario = parse("slow", scenario::resolved(&base), &["app.front.router.apply='8s'", extra]);
        let outcome = run(&scenario, 1);
        assert_eq!(outcome.pods.min_ready["front"], 3);
        outcome.requests.lost
    };
    for preset in ["nginx", "envoy"] {
        assert_eq!(lost(preset, "app.front.router.ready_early=false"), 0, "{preset}");
        assert!(lost(preset, "app.front.router.ready_early=true") > 0, "{preset}");
        assert!(lost(preset, "app.front.readiness='none'") > 0, "{preset}");
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    /// Compares the mean loss over many seeds in interval mode and per-request mode with a z-test.
    #[test]
    fn aggregated_and_per_request_traffic_models_agree_behind_an_ingress() {
        let group = "idempotent = false\nsteps = [{ at = \"4m\", rps = 0 }]";
        for (connections, seeds) in [("new", scaled(4, 12)), ("kept-alive", scaled(8, 24))] {
            for rolled in ["web", "front"] {
                let moments = |mode: &str, first: u64| {
                    let group = format!("{group}\nconnections = \"{connections}\"\nmode = \"{mode}\"");
                    let scenario = ingress_scenario("envoy", rolled, ABRUPT_EXIT_TOML, ABRUPT_EXIT_TOML, &group);
                    let lost: Vec<f64> =
                        (first..first + seeds).map(|seed| lost_requests(&scenario, seed) as f64).collect();
                    let mean = lost.iter().sum::<f64>() / seeds as f64;
                    let spread =
                        lost.iter().map(|lost| (lost - mean) * (lost - mean)).sum::<f64>() / (seeds - 1) as f64;
                    (mean, spread / seeds as f64)
                };
                let (counts, calls) = (moments("interval", 1), moments("per-request", 101));
                let z = (counts.0 - calls.0) / (counts.1 + calls.1).sqrt().max(1e-9);
                assert!(z.abs() < 4.0, "{connections} {rolled}: {counts:?} {calls:?}, z = {z}");
            }
        }
    }
}
