//! Each figure of a default report has its reason, can be repeated, and decides the order.

use std::process::Command;

use serde_json::Value;

use super::{pdb, service, sets, workload};
use crate::common::{TestDir, assert_contains, by_tier, is_sample, scaled};
use crate::sets::ManifestSet;

/// The downtime above which a report gives the worst case of a workload without an allowance, in seconds.
const THRESHOLD_S: f64 = 5.0;
const IDLE: &str = "containers: [{name: main}]";
const SERVER: &str = "containers: [{name: main, image: example.com/web:1, readinessProbe: {httpGet: {port: 8080}}}]";

/// The output of a command whose arguments contain no spaces, with its lines joined.
fn output(dir: &TestDir, command: &str) -> String {
    let arguments = command.split(' ').map(|word| word.trim_matches('\''));
    let mut program = Command::new(env!("CARGO_BIN_EXE_rollproof"));
    let output = program.args(arguments).arg("--no-out").current_dir(dir.path()).output().expect("the program runs");
    String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ")
}

fn json(dir: &TestDir, command: &str) -> Value {
    serde_json::from_str(&output(dir, &format!("{command} -o json"))).expect("a JSON result")
}

fn report(yaml: &str, options: &str) -> String {
    let dir = TestDir::with_files(&[("apps.yaml", yaml), ("two-nodes.toml", "pool.workers.count = 2")]);
    let cluster = by_tier(" --strategy gke --facts two-nodes.toml", "");
    output(&dir, &format!("run apps.yaml --to 1.35 --seeds 5{cluster}{options}"))
}

fn assert_reasons(report: &str) {
    for (at, _) in report.to_lowercase().match_indices("at worst") {
        let sentence = report[at..].split(". ").next().unwrap_or_default();
        let has_share = sentence.contains(" of ") && sentence.contains(" run");
        assert!(sentence.contains(", if ") || has_share, "{sentence}\n{report}");
    }
    assert!(!report.contains("runs failed") && !report.contains("Seen in"), "{report}");
}

/// Returns the number of replays.
fn assert_replays(dir: &TestDir, result: &Value) -> usize {
    let mut count = 0;
    for (index, workload) in result["workloads"].as_array().expect("a list").iter().enumerate() {
        let worst = workload["downtime_s"]["worst"].as_f64().unwrap_or_default();
        assert_eq!(worst > 0.0, workload["worst_run"].is_object(), "{workload}");
        let Some(replay) = workload["worst_run"]["replay"].as_str() else { continue };
        let again = json(dir, replay.strip_prefix("rollproof ").expect("a command"));
        let repeated = again["workloads"][index]["downtime_s"]["worst"].as_f64().expect("a downtime");
        assert!((repeated / worst - 1.0).abs() <= 0.01, "{repeated} s for {workload}");
        count += 1;
    }
    count
}

/// The place of a finding in the order of a report, and the size that orders its equals.
fn rank(finding: &Value, result: &Value) -> (u8, f64) {
    let mut workloads = result["workloads"].as_array().expect("a list").iter();
    let workload = workloads.find(|it| it["object"] == finding["object"]);
    let usual = workload.and_then(|it| it["downtime_s"]["usual"].as_f64()).unwrap_or_default();
    match finding["downtime_s"].as_f64() {
        _ if finding["accepted"] == true => (5, 0.0),
        _ if finding["severity"] == "blocks" => (0, 0.0),
        None => (1, 0.0),
        Some(worst) if usual.min(worst) > THRESHOLD_S => (2, -usual.min(worst)),
        Some(worst) if worst > THRESHOLD_S => (3, -worst),
        Some(_) => (4, 0.0),
    }
}

#[test]
fn a_margin_names_the_condition_of_its_worst_case() {
    let report = report(&(workload("Deployment", "web", 1, SERVER) + &service("web")), " --max-downtime 1h");
    assert_contains(&report, ", if pods take 60 s to start");
    assert_contains(&report, "below max_downtime");
}

#[test]
fn a_pass_blames_zero_replicas_and_not_a_missing_service() {
    let parked = workload("Deployment", "web", 0, SERVER) + &service("web");
    let beside_idle = parked.clone() + &workload("Deployment", "jobs", 2, IDLE);
    for (yaml, reason) in [(parked, "no pod runs"), (beside_idle, "no workload has clients")] {
        let report = report(&yaml, " --accept no-pods:all");
        assert_contains(&report, &format!("HOLDS: no requests were sent, because {reason}"));
        assert_contains(&report, "A workload with 0 replicas gets no requests.");
        assert!(!report.contains("include your Services"), "{report}");
    }
}

#[test]
fn a_pass_says_once_that_there_are_no_clients() {
    let report = report(&workload("Deployment", "jobs", 2, IDLE), "");
    assert_contains(&report, "HOLDS: no requests were sent, because no workload has clients");
    assert_eq!(report.matches("clients").count(), 1, "{report}");
}

#[test]
fn the_headline_names_lost_data_and_calls_its_size_the_usual_one() {
    let store = SERVER.replace("example.com/web:1", "postgres:16");
    let report = report(&(workload("Deployment", "db", 1, &store) + &service("db")), "");
    assert_contains(&report, "REFUTED: 1 workload loses data, 1 usually has ");
}

#[test]
fn a_pass_says_that_only_some_workloads_have_clients() {
    let yaml = workload("Deployment", "web", 1, SERVER) + &workload("Deployment", "jobs", 2, IDLE) + &service("web");
    assert_contains(&report(&yaml, " --max-downtime 1h"), "requests are judged for 1 of 2 workloads");
}

#[test]
fn a_service_that_selects_the_leader_is_empty_during_a_failover() {
    let store = SERVER.replace("example.com/web:1", "patroni-postgres:16");
    let leader = service("db").replace("{app: db}", "{app: db, role: master}");
    let yaml = workload("StatefulSet", "db", 3, &store) + &leader + &pdb("db", "maxUnavailable: 1");
    let command = format!("run apps.yaml --to 1.35 --strategy gke {}", by_tier("--seed 1", "--seeds 3"));
    let result = json(&TestDir::with_files(&[("apps.yaml", &yaml)]), &command);
    let mut findings = result["findings"].as_array().expect("a list").iter();
    assert_eq!(findings.find(|it| it["downtime_s"].is_f64()).expect("a loss")["cause"], "leader-change");
}

#[test]
fn a_pdb_protects_a_workload_that_the_runbook_scales_up() {
    let server = SERVER.replace("}}}]", "}}, lifecycle: {preStop: {sleep: {seconds: 10}}}}]");
    let yaml = workload("Deployment", "web", 1, &server) + &service("web") + &pdb("web", "maxUnavailable: 1");
    let runbook = "kubectl -n shop scale deployment web --replicas=2\nkubectl -n shop rollout status deployment web\n\
                   for node in $(kubectl get nodes -o name); do\n  kubectl drain $node --ignore-daemonsets\n  \
                   kubectl uncordon $node\ndone\n";
    let dir = TestDir::with_files(&[("apps.yaml", &yaml), ("scale.sh", runbook)]);
    let report = output(&dir, "run apps.yaml --runbook scale.sh --seeds 3 --accept assumed");
    assert!(report.contains("HOLDS") && !report.contains("a slow start risks"), "{report}");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_pdb_that_counts_other_pods_is_named_as_the_cause() {
        let wide = pdb("web", "minAvailable: 1").replace("matchLabels: {app: web}", "");
        let yaml = workload("Deployment", "web", 2, SERVER) + &workload("Deployment", "jobs", 2, IDLE);
        assert_contains(&report(&(yaml + &service("web") + &wide), ""), "PDB web also counts the pods of shop/jobs");
    }

    #[test]
    fn a_single_replica_behind_a_headless_service_is_the_cause() {
        let headless = service("web").replace("spec: {selector", "spec: {clusterIP: None, selector");
        let report = report(&(workload("Deployment", "web", 1, SERVER) + &headless), "");
        assert_contains(&report, "There is only one replica.");
        assert!(!report.contains("kube-proxy"), "{report}");
    }

    #[test]
    fn a_workload_without_a_sleep_meets_a_busy_proxy() {
        let yaml = workload("Deployment", "web", 2, SERVER) + &service("web") + &pdb("web", "maxUnavailable: 1");
        let report = report(&yaml, " --strategy kubeadm --max-downtime 1s");
        assert_contains(&report, "REFUTED: 1 workload can exceed max_downtime");
        assert_contains(&report, "other Services delay kube-proxy");
    }

    #[test]
    fn the_headline_names_the_condition_if_the_usual_downtime_is_small() {
        let report = report(&(workload("Deployment", "web", 2, SERVER) + &service("web")), "");
        assert_contains(&report, "REFUTED: 1 workload can have an outage if replicas share a node");
        assert_contains(&report, "s of downtime apps.yaml:2 Pods exit before kube-proxy");
        assert_contains(&report, "if replicas share a node and take 60 s to start. Drains can evict all pods at once.");
    }

    #[test]
    fn each_worst_downtime_has_its_reason_its_replay_and_its_place() {
        let mut replays = 0;
        for index in sets(2) {
            let set = ManifestSet::generate(index);
            // Every other set loses requests for certain.
            let set = if index % 2 == 0 { set.without_sleeps() } else { set };
            let dir = TestDir::with_files(&[("set.yaml", &set.yaml())]);
            let command = format!("run set.yaml --to 1.35 --strategy {} --seeds {}", set.strategy, scaled(4, 20));
            assert_reasons(&output(&dir, &command));
            let result = json(&dir, &command);
            replays += assert_replays(&dir, &result);
            let ranks: Vec<_> = result["findings"].as_array().unwrap().iter().map(|it| rank(it, &result)).collect();
            assert!(ranks.is_sorted(), "set {index}: {ranks:?}");
        }
        assert!(replays > 0 || is_sample());
    }

    #[test]
    fn a_single_replica_has_its_usual_downtime_first_and_its_worst_with_the_slow_start() {
        let report = report(&(workload("Deployment", "web", 1, SERVER) + &service("web")), "");
        assert!(!report.split(" apps: ").next().unwrap_or_default().contains("min"), "{report}");
        assert_contains(&report, by_tier("if pods take 60 s to start.", " and takes 60 s to start."));
        assert!(!report.contains("assumed rates") && !report.contains("API outage"), "{report}");
    }
}
