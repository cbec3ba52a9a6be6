//! Tests that a report names the estimates that decide it, and that users can state the real values.

use serde_json::Value;

use crate::common::TestDir;
use crate::harness::CommandOutput;

const CLUSTER: &str = r#"
schema = 1
cluster.version = { from = "1.35", to = "1.36" }
strategy.name = "gke-surge"
node_pool = [{ name = "workers", count = 6, cpu = "7900m" }]
"#;

/// One pod for each node, which move one at a time with their volumes.
const BROKERS: &str = r#"
[app.brokers]
kind = "StatefulSet"
pod_management = "Parallel"
replicas = 6
cpu = "6000m"
volume = {}
pdb.max_unavailable = 1
"#;

const KAFKA: &str = "
{apiVersion: kafka.strimzi.io/v1beta2, kind: Kafka, metadata: {name: events, namespace: kafka},
 spec: {kafka: {listeners: [{name: plain, port: 9092, type: internal}],
 config: {default.replication.factor: 3, min.insync.replicas: 2}}}}
---
{apiVersion: kafka.strimzi.io/v1beta2, kind: KafkaNodePool,
 metadata: {name: controller, namespace: kafka, labels: {strimzi.io/cluster: events}},
 spec: {replicas: 3, roles: [controller], storage: {type: persistent-claim, size: 50Gi, class: disks}}}
---
{apiVersion: kafka.strimzi.io/v1beta2, kind: KafkaNodePool,
 metadata: {name: broker, namespace: kafka, labels: {strimzi.io/cluster: events}},
 spec: {replicas: 3, roles: [broker], storage: {type: persistent-claim, size: 50Gi, class: disks}}}
";

fn run(scenario: &str, options: &str) -> CommandOutput {
    TestDir::with_files(&[("plan.toml", scenario)]).run(&format!("run plan.toml --no-out --jobs 1 {options}"))
}

fn minutes(scenario: &str, options: &str) -> f64 {
    let result = run(scenario, &format!("--seed 1 -o json {options}")).assert_code(0).json();
    result["upgrade"]["seconds"].as_f64().expect("a number") / 60.0
}

/// The keys of the estimates that decide a result with this exit code.
fn decisive(scenario: &str, options: &str, code: i32) -> Vec<Value> {
    let result = run(scenario, &format!("--seeds 3 -o json {options}")).assert_code(code).json();
    let of_findings = result["estimates"].as_array().into_iter().flatten().map(|estimate| estimate["key"].clone());
    let open = result["assumptions"].as_array().into_iter().flatten().filter(|it| it["flips_verdict"] == true);
    let key = |option: &str| option.trim_start_matches("--set ").trim_end_matches("=TIME").into();
    of_findings.chain(open.filter_map(|it| it["option"].as_str()).map(key)).collect()
}

fn window(minutes: f64) -> String {
    format!("--set objective.max_duration={}m", minutes.round())
}

#[test]
fn only_an_unmeasured_strategys_duration_is_called_an_estimate() {
    run(CLUSTER, "--seed 1").assert_says("on 6 nodes, in about");
    assert!(!run(CLUSTER, "--seed 1 --strategy kubeadm").text().contains("in about"));
}

#[test]
fn each_minute_of_node_time_adds_a_minute_for_each_node() {
    for strategy in ["gke-surge", "eks-managed-minimal", "cluster-api"] {
        let at = |time| minutes(CLUSTER, &format!("--strategy {strategy} --set node_pool.workers.node_time={time}"));
        let added = at("9m") - at("4m");
        assert!((28.0..37.0).contains(&added), "{strategy}: {added}");
    }
    assert!(minutes(CLUSTER, "--set node_pool.workers.node_time=1m") < minutes(CLUSTER, "") - 10.0);
}

#[test]
fn node_time_does_not_slow_a_tool_that_only_restarts_the_kubelet() {
    let slow = "--set node_pool.workers.node_time=30m";
    for strategy in ["--strategy kubeadm", "--strategy k0s-autopilot"] {
        let added = minutes(CLUSTER, &format!("{strategy} {slow}")) - minutes(CLUSTER, strategy);
        assert!(added.abs() < 0.1, "{strategy}: {added}");
    }
    let warning = "neither replaces nor reboots nodes";
    assert!(run(CLUSTER, &format!("--seed 1 --strategy kubeadm {slow}")).stderr.contains(warning));
    assert!(!run(CLUSTER, &format!("--seed 1 {slow}")).stderr.contains(warning));
}

#[test]
fn openshift_takes_as_long_as_its_documentation_says() {
    let total = minutes(CLUSTER, "--strategy openshift");
    assert!((85.0..110.0).contains(&total), "{total}");
    assert!(minutes(CLUSTER, "--strategy openshift --set strategy.operator_time=0s") < total - 55.0);
    let keys = decisive(CLUSTER, "--strategy openshift --set objective.max_duration=2h", 3);
    assert!(keys.contains(&"strategy.operator_time".into()), "{keys:?}");
}

#[test]
fn a_finding_says_that_it_rests_on_the_estimated_catch_up_time() {
    let dir = TestDir::with_files(&[("in.yaml", KAFKA)]);
    let command = "run in.yaml --to 1.34 --seed 1 --no-out";
    let result = dir.run(&format!("{command} -o json")).assert_code(3).json();
    assert_eq!(result["findings"][0]["rests_on"], serde_json::json!(["catch-up"]));
    dir.run(&format!("{command} --accept assumed")).assert_code(1).assert_says("(assumed: the catch-up time)");
    let stated = dir.run(&format!("{command} --set app.events-broker.replication.catch_up=5m")).assert_code(1);
    assert!(!stated.text().contains("catch-up time"), "{}", stated.text());
}

#[test]
fn a_quorum_is_not_blamed_on_the_pdb_that_a_rerun_has_removed() {
    let class = "---\n{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: disks}, \
                 provisioner: kubernetes.io/no-provisioner}";
    let dir = TestDir::with_files(&[("in.yaml", &format!("{KAFKA}{class}"))]);
    let result = dir.run("run in.yaml --to 1.33 --strategy kubeadm --seed 1 --no-out -o json").assert_code(1).json();
    let causes: Vec<_> = result["findings"].as_array().unwrap().iter().map(|it| &it["cause"]).collect();
    assert!(causes.iter().all(|cause| *cause == "pdb-awaits-local-volume"), "{causes:?}");
}

#[test]
fn a_facts_file_states_the_pace_and_impossible_values_are_refused() {
    let import = |line: &str| {
        let facts = format!("[pool.workers]\ncount = 3\n{line}");
        TestDir::with_files(&[("in.yaml", KAFKA), ("facts.toml", &facts)]).run("import in.yaml --facts facts.toml")
    };
    import("node_time = '7m'").assert_code(0).assert_stdout_has("node_time = \"7m\"");
    import("stop_delay = '20s'").assert_code(0).assert_stdout_has("stop_delay = \"20s\"");
    for (key, value, remedy) in [("node_time", "0s", "from 10s to 12h"), ("stop_delay", "1h", "from 0s to 10m")] {
        import(&format!("{key} = '{value}'")).assert_error(2, remedy);
        run(CLUSTER, &format!("--set node_pool.workers.{key}={value}")).assert_error(2, remedy);
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_window_names_the_pace_only_if_another_pace_decides_it_otherwise() {
        let usual = minutes(CLUSTER, "");
        let key = ["node_pool.workers.node_time"];
        assert_eq!(decisive(CLUSTER, &window(usual * 1.2), 3), key);
        assert_eq!(decisive(CLUSTER, &window(usual * 0.9), 1), key);
        assert!(decisive(CLUSTER, &window(usual * 3.0), 0).is_empty());
        assert!(decisive(CLUSTER, &window(usual * 0.3), 1).is_empty());
        let met = format!("--seed 1 {}", window(usual * 1.2));
        run(CLUSTER, &met).assert_says("ASSUMED Nodes are replaced as fast as estimated. If replacing");
        let stated = format!("{} --set node_pool.workers.node_time=3m", window(usual * 1.2));
        assert!(decisive(CLUSTER, &stated, 0).is_empty());
    }

    #[test]
    fn a_window_that_forced_detaches_miss_names_the_stop_delay() {
        let scenario = format!("{CLUSTER}{BROKERS}");
        let options = "--set strategy.max_surge=2 --set node_pool.workers.zones=1 --set node_pool.workers.node_time=1m";
        let delayed = format!("{options} --set node_pool.workers.stop_delay=30s");
        let limit = window(minutes(&scenario, &delayed) + 4.0);
        assert_eq!(decisive(&scenario, &format!("{options} {limit}"), 1), ["node_pool.workers.stop_delay"]);
        assert!(decisive(&scenario, &format!("{delayed} {limit}"), 0).is_empty());
    }
}
