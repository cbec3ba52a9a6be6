//! Tests the strategy `second-cluster`.

use rollproof::results::UpgradeResult;
use rollproof::{Outcome, Verdict};

use crate::common::{TestDir, assert_conserved, assert_contains, parse, run, try_parse};

const SHOP: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.36.2" }
cluster.control_plane.managed = "eks"
strategy = { name = "second-cluster", steps = 1, ttl = "5m", stale_clients = 0 }
node_pool = [
  { name = "workers", count = 6, price_per_hour = 0.5 },
  { name = "clients", count = 2, upgrade = false, runs_apps = false },
]

[app.web]
replicas = 4
pdb.max_unavailable = 1
pre_stop = "10s"
readiness.period = "5s"
on_sigterm = "drain"
traffic.users = { from = "pool:clients", rps = 100 }
"#;
const POOLED: &str = "app.web.traffic.users.connections=keep-alive";
const DATABASE: &str = "app.db={ kind = 'StatefulSet', replicas = 1, volume = {} }";

fn simulate(overrides: &[&str]) -> Outcome {
    let outcome = run(&parse("shop.toml", SHOP, overrides), 1);
    assert_conserved(&outcome);
    outcome
}

fn shop() -> TestDir {
    TestDir::with_files(&[("shop.toml", SHOP)])
}

#[track_caller]
fn assert_near(actual: f64, expected: f64) {
    assert!((actual / expected - 1.0).abs() < 0.01, "{actual}, but expected {expected}");
}

#[test]
fn both_clusters_cost_money_from_the_build_to_the_end_of_the_soak() {
    let outcome = simulate(&["strategy.steps=4", "cluster.version.from=1.32.1"]);
    assert_eq!((outcome.verdict, outcome.upgrade.seconds), (Verdict::Holds, 7200.0));
    assert_eq!((outcome.peak_extra_nodes, outcome.cost.extra_node_hours, outcome.extra_cost), (6, 12.0, Some(6.0)));
    assert_eq!((outcome.pods.moves, outcome.final_nodes[0].version.as_str()), (0, "1.36.2"));
}

#[test]
fn retiring_before_the_ttl_loses_what_the_closed_form_says() {
    for (soak, left) in [("1m", 300.0), ("2m", 240.0), ("5m", 60.0)] {
        let outcome = simulate(&[&format!("strategy.soak={soak}")]);
        assert_eq!(outcome.verdict, Verdict::Refuted);
        assert_near(outcome.requests.lost as f64, 100.0 * left * left / (2.0 * 300.0));
        assert_near(outcome.requests.exposed_s, left);
    }
    assert_eq!(simulate(&["strategy.soak=361s"]).verdict, Verdict::Holds);
}

#[test]
fn a_request_in_flight_needs_the_old_cluster_too() {
    let slow = ["strategy.soak=361s", "app.web.latency=20s", "app.web.traffic.users.timeout=1m"];
    assert_eq!(simulate(&slow).verdict, Verdict::Refuted);
}

#[test]
fn a_connection_breaks_unless_it_ages_out_or_is_retried() {
    assert_eq!(simulate(&[POOLED]).requests.lost, 4);
    assert_eq!(simulate(&[POOLED, "strategy.connection_age=1h"]).verdict, Verdict::Refuted);
    for remedy in ["strategy.connection_age=50m", "app.web.traffic.users.retries=1"] {
        assert_eq!(simulate(&[POOLED, remedy]).verdict, Verdict::Holds, "{remedy}");
    }
    let stream = ["app.web.traffic.users.connections=stream", "strategy.connection_age=1m"];
    assert_eq!(simulate(&stream).requests.by_cause["stream-dropped"], 10);
}

#[test]
fn only_a_balancer_of_requests_moves_open_connections() {
    let verdict = |balancing: &str| {
        let strategy =
            format!("strategy={{ name = 'second-cluster', cutover = 'load-balancer', balancing = '{balancing}' }}");
        simulate(&[POOLED, &strategy]).verdict
    };
    assert_eq!((verdict("connections"), verdict("requests")), (Verdict::Refuted, Verdict::Holds));
}

#[test]
fn clients_that_never_move_do_not_fit_any_error_budget() {
    let stale = "strategy.stale_clients=1%";
    assert_eq!(simulate(&[stale, "limits.tail=0s"]).verdict, Verdict::Refuted);
    assert_eq!(simulate(&[stale, "objective.max_lost=1%"]).verdict, Verdict::Undecided);
}

#[test]
fn the_way_back_takes_as_long_as_a_step() {
    let outcome =
        simulate(&["strategy.steps=2", "rollback={ at = '50m', error_rate = '5%' }", "objective.max_lost=any"]);
    let rollback = outcome.rollback.expect("a rollback");
    assert_eq!((outcome.verdict, rollback.nodes), (Verdict::Holds, 6));
    assert_near(rollback.seconds.expect("an end"), 360.0);
    // Each step is delayed as much as the rollback is: half of the traffic for 10 min, and all of it for 10 more.
    assert_near(outcome.requests.lost as f64, 100.0 * 0.05 * (0.5 * 600.0 + 600.0));
    assert_near(rollback.lost as f64, 100.0 * 0.05 * (60.0 + 150.0));
    assert_eq!(outcome.final_nodes[0].version, "1.35.4");
}

#[test]
fn the_way_back_includes_the_requests_in_flight() {
    let balancer = "strategy={ name = 'second-cluster', cutover = 'load-balancer', propagation = '1s' }";
    let outcome = simulate(&[balancer, "app.web.latency=20s", "app.web.traffic.users.timeout=1m", "rollback.at=50%"]);
    assert_eq!(outcome.rollback.expect("a rollback").seconds, Some(21.0));
}

#[test]
fn a_rollback_needs_the_old_cluster() {
    for (share, soak, is_possible) in [("30%", "0s", true), ("100%", "10m", true), ("100%", "2m", false)] {
        let outcome = simulate(&[&format!("rollback.at={share}"), &format!("strategy.soak={soak}")]);
        assert_eq!(outcome.upgrade.rolled_back, is_possible, "{share}, {soak}");
        assert_eq!(outcome.verdict == Verdict::Holds, is_possible, "{share}, {soak}");
    }
}

#[test]
fn what_the_calculation_cannot_test_is_undecided() {
    for (change, reason) in [
        ("rollback.at=2h", "the old cluster is deleted after 1h30m"),
        ("rollback.at=10m", "before any traffic was shifted"),
        ("fault=[{ kind = 'registry-down', at = '5m' }]", "faults are not tested"),
        ("invariant.small={ measure = 'extra-nodes', max = 1 }", "your invariants are not tested"),
    ] {
        let outcome = simulate(&[change]);
        assert_eq!(outcome.verdict, Verdict::Undecided, "{change}");
        assert!(outcome.reasons.iter().any(|it| it.message.contains(reason)), "{:?}", outcome.reasons);
    }
}

#[test]
fn both_clusters_must_fit_the_quota() {
    assert_eq!(simulate(&["cluster.cloud.quota=12"]).verdict, Verdict::Holds);
    let short = simulate(&["cluster.cloud.quota=11", "strategy.soak=0s"]);
    assert_eq!((short.upgrade.result, short.requests.lost), (UpgradeResult::Failed, 0));
}

#[test]
fn impossible_values_are_errors() {
    for change in ["strategy.steps=0", "strategy.cutover=bgp", "strategy.stale_clients=2", "cluster.version.to=1.34.1"]
    {
        assert!(try_parse("shop.toml", SHOP, &[change]).is_err(), "{change}");
    }
}

#[test]
fn data_is_a_gap_that_can_be_accepted() {
    let dir = shop();
    let arguments = ["run", "shop.toml", "--seeds", "2", "--set", DATABASE];
    dir.run_args(&arguments).assert_says("UNDECIDED").assert_says("--accept cutover:db");
    dir.run_args(&[&arguments[..], &["--accept", "cutover:db"]].concat()).assert_code(0).assert_says("calculated");
}

#[test]
fn accepting_a_gap_that_cannot_exist_warns() {
    let warns = |id: &str| shop().run_args(&["check", "shop.toml", "--accept", id]).text().contains("has no effect");
    assert_eq!(["cutover:typo", "cutover:web", "cutover:clients", "cutover:*"].map(warns), [true, false, false, false]);
}

#[test]
fn a_workload_that_calls_a_removed_api_is_a_gap() {
    let api = "app.web.uses_apis=['flowcontrol.apiserver.k8s.io/v1beta3/FlowSchema']";
    shop()
        .run_args(&["run", "shop.toml", "--seed", "1", "--from", "1.31", "--set", api])
        .assert_says("cutover:removed-api");
}

#[test]
fn a_soak_of_days_extends_the_time_limit() {
    assert_eq!(simulate(&["strategy.soak=72h"]).verdict, Verdict::Holds);
}

#[test]
fn a_second_cluster_keeps_the_provider_of_the_strategy_that_it_replaces() {
    let three_pools = shop().run("run three-pools --strategy second-cluster --seed 1 --no-out -o json").json();
    assert_eq!(three_pools["peak_extra_nodes"], 60);
}

#[test]
fn a_cutover_that_shifts_no_client_is_a_gap() {
    let inside = ["--set", "app.caller.replicas=1", "--set", "app.web.traffic.users.from=app:caller"];
    shop().run_args(&[&["run", "shop.toml", "--seed", "1"][..], &inside].concat()).assert_says("cutover:clients");
}

#[test]
fn after_counts_from_the_first_shift_that_reaches_clients() {
    for build_time in ["strategy.build_time=5m", "strategy.build_time=2h"] {
        let outcome = simulate(&[build_time, "strategy.steps=4", "rollback={ after = '15m', error_rate = '5%' }"]);
        // The rollback propagates for a minute too, so the first quarter stays for 16 min, and the second for 6.
        assert_near(outcome.requests.lost as f64, 100.0 * 0.05 * 0.25 * (960.0 + 360.0));
    }
}

#[test]
fn the_figures_are_those_of_the_workers_until_the_old_cluster_is_deleted() {
    let home = TestDir::with_files(&[("shop.toml", &SHOP.replace("cluster.control_plane.managed", "# "))]);
    let report = home.run("run shop.toml --seed 1 --no-out --full --set strategy.ttl=1h --set strategy.soak=15m");
    let report = report.assert_code(1).assert_says("6 nodes upgraded in an estimated 45 min");
    assert!(!report.text().contains("etcd failure") && !report.text().contains("ETCD"), "{}", report.text());
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_claim_that_restricts_no_pod_is_a_gap_only_with_a_second_cluster() {
        let pod =
            "{containers: [{name: c, image: app}], volumes: [{name: v, persistentVolumeClaim: {claimName: files}}]}";
        let manifests = format!(
            "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {{name: files}}\n\
             spec: {{accessModes: [ReadWriteMany]}}\n\
             ---\napiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: web}}\n\
             spec: {{replicas: 2, selector: {{matchLabels: {{a: b}}}}, \
             template: {{metadata: {{labels: {{a: b}}}}, spec: {pod}}}}}\n\
             ---\napiVersion: batch/v1\nkind: CronJob\nmetadata: {{name: report}}\n\
             spec: {{schedule: '0 0 * * *', jobTemplate: {{spec: {{template: {{spec: {pod}}}}}}}}}\n"
        );
        let dir = TestDir::with_files(&[("in.yaml", &manifests)]);
        let gaps = |strategy: &str| {
            let result = dir.run(&format!("run in.yaml --to 1.36 --seed 1 --strategy {strategy} -o json")).json();
            assert_eq!(result["findings"], serde_json::json!([]));
            result["gaps"].as_array().expect("a list").iter().map(|gap| gap["id"].to_string()).collect::<Vec<_>>()
        };
        assert_eq!(gaps("second-cluster"), ["\"cutover:default/report\"", "\"cutover:default/web\""]);
        assert!(gaps("eks").is_empty());
    }

    #[test]
    fn a_variant_with_a_gap_of_its_own_does_not_win() {
        let dir = shop();
        let fast = ["--set", "strategy.build_time=1m", "--set", "strategy.soak=7m"];
        let compare = ["compare", "shop.toml", "--strategies", "eks,second-cluster", "--seeds", "6", "-o", "json"];
        let winner = |more: &[&str]| dir.run_args(&[&compare[..], &fast, more].concat()).json()["winner"].clone();
        assert_eq!(winner(&[]), "second-cluster");
        assert_eq!(winner(&["--set", DATABASE, "--accept", "outage:db"]), "eks-managed");
    }

    #[test]
    fn unstated_dns_settings_are_assumptions() {
        let dir = shop();
        let open = ["run", "shop.toml", "--seeds", "2", "--set", "strategy={ name = 'second-cluster' }"];
        dir.run_args(&open).assert_code(3).assert_says("strategy.ttl").assert_says("strategy.stale_clients");
        dir.run("run shop.toml --seeds 2").assert_code(0);
    }

    #[test]
    fn a_proof_holds_only_without_faults() {
        let dir = shop();
        dir.run("prove shop.toml --bound 0.2").assert_says("UNDECIDED").assert_says("faults are not tested");
        dir.run("prove shop.toml --bound 0.2 --faults 0").assert_code(0);
    }

    #[test]
    fn advice_lengthens_the_soak() {
        let dir = shop();
        dir.run("advise shop.toml --set strategy.soak=1m --seeds 2 --apply fixed.toml");
        assert_contains(&dir.read("fixed.toml"), "7m");
        dir.run("run fixed.toml --seeds 2").assert_code(0);
    }
}
