//! Tests that `advise` finds the surge and the parallel drains that fit, and what limits them.

use serde_json::Value;

use crate::common::{TestDir, scaled};
use crate::harness::collapse_whitespace;

/// At these versions, AKS fails if the surge exceeds the quota.
const WEB: &str = "schema = 1
cluster.version = { from = '1.33', to = '1.34' }
strategy.name = 'gke-surge'
node_pool = [
  { name = 'workers', count = 6, zones = 1 },
  { name = 'clients', count = 1, upgrade = false, runs_apps = false },
]
[app.web]
replicas = 4
pdb.max_unavailable = 2
pre_stop = '10s'
start_up = '5s'
readiness.period = '5s'
on_sigterm = 'drain'
traffic.users = { from = 'pool:clients', rps = 10 }
";

/// Brokers that take so long to start that the third of three parallel drains times out.
const BROKERS: &str = "schema = 1
cluster.version = { from = '1.35', to = '1.36' }
strategy = { name = 'eks-managed', max_unavailable = 4 }
node_pool = [{ name = 'brokers', count = 4, zones = 1, cpu = '7900m' }, { name = 'other', count = 2 }]
[app.kafka]
kind = 'StatefulSet'
pod_management = 'Parallel'
replicas = 4
pool = 'brokers'
cpu = '6000m'
start_up = '6m'
readiness.period = '10s'
pdb.max_unavailable = 1
";

fn plan(text: &str) -> TestDir {
    TestDir::with_files(&[("plan.toml", text)])
}

fn rows(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn number(value: &Value) -> u64 {
    value.as_u64().expect("a number")
}

/// The values that hold, by a range of `advise`.
fn holding(range: &Value) -> Vec<u64> {
    rows(&range["holds"]).iter().flat_map(|it| number(&it["min"])..=number(&it["max"])).collect()
}

fn changes(advice: &Value) -> Vec<String> {
    let text = |value: &Value| value.as_str().expect("a string").to_owned();
    rows(&advice["changes"]).iter().map(|it| format!("{}={}", text(&it["path"]), text(&it["value"]))).collect()
}

#[test]
fn a_window_and_a_quota_limit_the_surge_from_both_ends() {
    let dir = plan(WEB);
    let advise = "advise plan.toml --seeds 1 --strategy aks --set strategy.max_surge=1 --set objective.max_duration=38m \
                  --set cluster.cloud.quota=10 --accept assumed";
    let advice = dir.run(&format!("{advise} -o json")).assert_code(0).json();
    let range = &advice["ranges"][0];
    assert_eq!(changes(&advice), [format!("strategy.max_surge={}", range["holds"][0]["min"])]);
    assert_eq!(range["holds"][0]["below"]["cause"], "too-slow");
    let highest = rows(&range["holds"]).last().unwrap();
    assert_eq!(highest["max"], 4);
    assert_eq!(highest["above"]["cause"], "cloud-quota");
}

#[test]
fn a_surge_above_the_quota_is_lowered_only_as_far_as_needed() {
    let options = "--strategy aks --set strategy.max_surge=100% --set cluster.cloud.quota=9";
    let report = plan(WEB).run(&format!("advise plan.toml --seeds 1 {options}")).assert_code(0);
    let report = report.assert_says("Fix: strategy.max_surge = 3.").assert_says("strategy.max_surge holds at 1 to 3");
    let report = report.assert_says("at 4 (cloud-quota)").stdout;
    assert!(report.lines().count() <= 40 && report.lines().all(|line| line.chars().count() <= 80), "{report}");
}

#[test]
fn a_window_that_no_value_fits_has_no_fix() {
    let report = plan(WEB).run("advise plan.toml --seeds 1 --set objective.max_duration=5m").assert_code(1);
    report.assert_says("NO FIX FOUND").assert_says("strategy.max_surge holds at no value");
}

#[test]
fn drains_that_queue_for_a_budget_are_slowed_in_that_pool() {
    let report = plan(BROKERS).run("run plan.toml --seeds 2 --no-out").assert_code(1);
    let report = report.assert_says("Parallel drains queue for one PodDisruptionBudget");
    let report = report.assert_says("node_pool.brokers.strategy.max_unavailable = ");
    assert!(!collapse_whitespace(&report.stdout).contains("AlwaysAllow"));
}

/// A small cluster. The periods of the choices have no common divisor, so that the numbers combine them differently.
fn generated(number: usize) -> String {
    let strategy = ["gke-surge'", "aks-rolling', max_surge = 3", "eks-managed', max_unavailable = 3"][number % 3];
    let nodes = [3, 6][number % 2];
    let window = [24, 28, 33, 45, 90][number % 5];
    let quota = nodes + [5, 2, 9, 3, 20, 6, 7][number % 7];
    let start_up = [5, 30, 5, 240, 5, 60, 400, 5, 120, 5, 20][number % 11];
    let limits = format!("{strategy} }}\nobjective.max_duration = '{window}m'\ncluster.cloud.quota = {quota}");
    let text = WEB.replace("strategy.name = 'gke-surge'", &format!("strategy = {{ name = '{limits}"));
    let text = text.replace("count = 6", &format!("count = {nodes}"));
    text.replace("start_up = '5s'", &format!("start_up = '{start_up}s'"))
}

/// The values from `least` to `most` that hold in a comparison.
fn varied(dir: &TestDir, path: &str, least: u64, most: u64) -> Vec<u64> {
    let values: Vec<String> = (least..=most).map(|value| value.to_string()).collect();
    let compared = dir.run(&format!("compare fixed.toml --vary {path}={} --seeds 1 -o json", values.join(","))).json();
    let mut holding = Vec::new();
    for row in rows(&compared["rows"]).iter().filter(|row| row["refuted"] == 0 && row["holds"] != 0) {
        let (_, value) = row["name"].as_str().and_then(|name| name.rsplit_once('=')).expect("the name is KEY=VALUE");
        holding.push(value.parse().expect("a number"));
    }
    holding.sort_unstable();
    holding
}

#[test]
fn each_range_equals_that_of_an_exhaustive_comparison() {
    let mut compared = 0;
    for case in 0..scaled(1, 30) {
        let dir = plan(&generated(case));
        let advice = dir.run("advise plan.toml --seeds 1 --apply fixed.toml -o json").json();
        assert_advises_within_ranges(&advice);
        for range in rows(&advice["ranges"]) {
            let path = range["path"].as_str().unwrap();
            let allows_zero = !rows(&range["fails"]).iter().any(|it| it["value"] == 0 && it["cause"] == "setting");
            let least = u64::from(advice["strategy"] == "eks-managed" || !allows_zero);
            let expected = varied(&dir, path, least, number(&range["nodes"]));
            assert_eq!(holding(range), expected, "case {case}: {range:#}");
            compared += 1;
        }
    }
    assert!(compared >= scaled(1, 25), "{compared}");
}

fn assert_advises_within_ranges(advice: &Value) {
    for range in rows(&advice["ranges"]).iter().filter(|range| !holding(range).is_empty()) {
        assert_eq!(advice["verdict"], "holds", "{range:#}");
        if let Some(value) = range["value"].as_str().and_then(|value| value.parse::<u64>().ok()) {
            assert!(holding(range).contains(&value.min(number(&range["nodes"]))), "{range:#}");
        }
    }
}

/// EKS removes its extra nodes one by one, so both few and many nodes at a time are late.
#[test]
fn a_late_upgrade_gets_the_nearest_value_of_its_range_from_either_side() {
    let dir = TestDir::with_files(&[("plan.toml", WEB), ("web.yaml", crate::cluster_facts::WEB)]);
    let options = "--strategy eks --to 1.34 --seeds 1 --set node_pool.workers.count=16 --set node_pool.workers.zones=3 \
                   --set objective.max_duration=42m -o json --accept assumed";
    for (input, own, end) in [("web.yaml", 1, "min"), ("web.yaml", 16, "max"), ("plan.toml", 16, "max")] {
        let advice = dir.run(&format!("advise {input} {options} --set strategy.max_unavailable={own}")).json();
        assert_advises_within_ranges(&advice);
        let nearest = format!("strategy.max_unavailable={}", advice["ranges"][0]["holds"][0][end]);
        assert!(changes(&advice).contains(&nearest), "{input} at {own}: {:#}", advice["ranges"]);
    }
}

#[test]
fn a_short_report_has_only_the_range_that_it_advises() {
    let report = plan(BROKERS).run("advise plan.toml --seeds 1").assert_code(0).stdout;
    assert_eq!(report.matches("RANGE").count(), 1, "{report}");
    assert!(!report.contains("worst of all runs"), "{report}");
}
