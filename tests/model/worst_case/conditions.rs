//! The packed placement and the slow start-up, and what each command reports about them.

use rollproof::CompareOptions;
use std::collections::BTreeMap;

use rollproof::{AdviseOptions, ProveOptions, Scenario, Span, Variant, Verdict};

use crate::common::{flow_style_manifest, import_yaml_text, load, parse, trace_of, trusting};

/// A Deployment `web` with a readiness probe and a Service. `pod` holds further fields of its pods.
fn web(replicas: u32, sleep: u32, pod: &str) -> String {
    let container = format!(
        "{{name: web, image: example.com/web:1, readinessProbe: {{httpGet: {{port: 80}}, periodSeconds: 2}}, \
         lifecycle: {{preStop: {{sleep: {{seconds: {sleep}}}}}}}}}"
    );
    let spec = format!(
        "spec: {{replicas: {replicas}, selector: {{matchLabels: {{app: web}}}}, template: {{metadata: {{labels: \
         {{app: web}}}}, spec: {{{pod} terminationGracePeriodSeconds: 120, containers: [{container}]}}}}}}"
    );
    flow_style_manifest("apps/v1", "Deployment", "name: web", &spec)
        + &flow_style_manifest("v1", "Service", "name: web", "spec: {selector: {app: web}, ports: [{port: 80}]}")
}

fn imported(yaml: &str, strategy: &str, overrides: &[&str]) -> Scenario {
    let strategy = format!("strategy={{name = \"{strategy}\"}}");
    trusting(parse("web.toml", &import_yaml_text(yaml).scenario, &[&[strategy.as_str()], overrides].concat()))
}

const CLUSTER: &str = r#"
schema = 1
cluster.version = { from = "1.34.0", to = "1.35.0" }
node_pool = [{ name = "workers", count = 6, zones = 3, cpu = 4000 }]
strategy.name = "kubeadm"
"#;

/// The number of pods on each node that has any at the start, most first.
fn pods_per_node(apps: &str) -> Vec<usize> {
    let scenario = parse("packed.toml", &format!("{CLUSTER}{apps}"), &["cluster.placement=packed"]);
    let pods = scenario.spec().apps.iter().map(|app| app.replicas as usize).sum();
    let mut counts: BTreeMap<_, usize> = BTreeMap::new();
    for node in trace_of(&scenario, 1).hosts.iter().take(pods) {
        *counts.entry(node.expect("the pod is scheduled")).or_default() += 1;
    }
    let mut counts: Vec<_> = counts.into_values().collect();
    counts.sort_by_key(|count| std::cmp::Reverse(*count));
    counts
}

#[test]
fn packed_replicas_share_as_few_nodes_as_their_required_constraints_allow() {
    for (keys, expected) in [
        ("replicas = 6, cpu = 100", &[6][..]),
        ("replicas = 6, cpu = 1000", &[4, 2]),
        ("replicas = 3, spread = \"one-per-host\"", &[1, 1, 1]),
        ("replicas = 6, spread = \"zones\", node_taints_policy = \"Honor\"", &[2, 2, 2]),
        ("replicas = 3, kind = \"StatefulSet\", volume = {}", &[1, 1, 1]),
    ] {
        assert_eq!(pods_per_node(&format!("app.web = {{ {keys} }}")), expected, "{keys}");
    }
}

#[test]
fn packing_leaves_room_for_every_workload() {
    let apps =
        "app.big = { replicas = 6, cpu = 2000 }\napp.agent = { replicas = 6, cpu = 1000, spread = \"one-per-host\" }";
    assert_eq!(pods_per_node(apps), [2; 6]);
}

#[test]
fn pods_that_the_input_places_are_not_packed() {
    let nodes = "node_pool.workers.nodes=[{name = \"a\"}, {name = \"b\"}, {name = \"c\"}]";
    let placed = imported(&web(2, 5, ""), "gke-surge", &[nodes, "app.web.pods=[\"a\", \"b\"]", "app.web.start_up=1s"]);
    assert_eq!(placed.search_runs(4).expect("a search").verdict, Verdict::Holds);
}

#[test]
fn a_stated_placement_is_the_only_one_tried() {
    let stated = imported(&web(2, 5, ""), "gke-surge", &["app.web.start_up=10s", "cluster.placement=scheduler"]);
    assert_eq!(stated.search_runs(3).expect("a search").verdict, Verdict::Holds);
}

#[test]
fn a_refused_eviction_does_not_hide_the_outage_of_the_same_workload() {
    let scratch = "volumes: [{name: tmp, emptyDir: {}}],";
    let outcome = imported(&web(1, 1, scratch), "kubeadm", &[]).run(1).expect("a run");
    let findings: Vec<_> = outcome.findings.iter().map(|it| (it.cause, it.after_unblocking)).collect();
    assert_eq!(findings, [("empty-dir", false), ("single-replica", true)]);
}

#[test]
fn replicas_on_a_node_that_is_not_drained_are_advised_to_spread() {
    let scenario = load("strategies/talos-k8s-best", &["app.web.spread=default", "cluster.placement=packed"]);
    let outcome = scenario.run(2).expect("a run");
    assert_eq!(
        (outcome.findings[0].cause, outcome.findings[0].fix.as_str()),
        ("shared-node", "spread the pods across nodes with a required constraint, or drain each node before it stops")
    );
}

#[test]
fn a_finding_says_that_a_data_store_in_an_empty_dir_is_erased() {
    let yaml = web(1, 1, "volumes: [{name: data, emptyDir: {}}],");
    let is_erased = |role: &str| {
        let outcome = imported(&yaml, "gke-surge", &[&format!("app.web.role={role}")]).run(1).expect("a run");
        outcome.findings[0].description().contains("data is lost")
    };
    assert!(is_erased("data-store") && !is_erased("stateless"));
}

#[test]
fn a_workload_that_another_must_run_beside_is_not_packed() {
    let apps = "app.cache = { replicas = 3 }\napp.web = { replicas = 3, spread = \"one-per-host\", pod_affinity = \
                [{ apps = [\"cache\"], topology = \"kubernetes.io/hostname\" }] }";
    assert_eq!(pods_per_node(apps), [2; 3]);
}

#[test]
fn a_pdb_that_keeps_a_pod_but_not_the_quorum_does_not_exempt_members_from_a_slow_start() {
    let members = "spec: {replicas: 3, selector: {matchLabels: {app: zk}}, template: {metadata: {labels: {app: zk}}, \
                   spec: {containers: [{name: zk, image: 'zookeeper:3.9'}]}}}";
    let start_up = |min_available: u32| {
        let pdb = format!("spec: {{minAvailable: {min_available}, selector: {{matchLabels: {{app: zk}}}}}}");
        let yaml = flow_style_manifest("apps/v1", "StatefulSet", "name: zk", members)
            + &flow_style_manifest("policy/v1", "PodDisruptionBudget", "name: zk", &pdb);
        let scenario = imported(&yaml, "gke-surge", &["cluster.slow_start=true"]);
        scenario.spec().apps.iter().next().and_then(|app| app.start_up.max())
    };
    assert!(start_up(1) == Some(Span::secs(60)) && start_up(2) <= Some(Span::secs(2)));
}

#[test]
fn a_pdb_that_also_counts_daemon_set_pods_is_named_as_the_problem() {
    let agent = "spec: {selector: {matchLabels: {app: agent}}, template: {metadata: {labels: {app: agent}}, spec: \
                 {containers: [{name: agent, image: example.com/agent:1}]}}}";
    let pdb = "spec: {minAvailable: 2, selector: {matchExpressions: [{key: app, operator: Exists}]}}";
    let yaml = web(2, 5, "")
        + &flow_style_manifest("apps/v1", "DaemonSet", "name: agent", agent)
        + &flow_style_manifest("policy/v1", "PodDisruptionBudget", "name: all", pdb);
    let outcome = imported(&yaml, "gke-surge", &[]).search_runs(3).expect("a search");
    assert!(outcome.findings[0].fix.contains("selector"), "{:?}", outcome.findings);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_replica_that_only_a_fast_start_protects_is_refuted_until_its_start_up_is_stated() {
        let scenario = imported(&web(1, 45, ""), "gke-surge", &[]);
        assert_eq!(scenario.run(1).expect("a run").verdict, Verdict::Holds, "the sleep outlasts a fast start");
        let outcome = scenario.search_runs(3).expect("a search");
        assert_eq!(
            (outcome.findings[0].cause, &outcome.overrides[..]),
            ("single-replica", &["cluster.slow_start=true".into(), "cluster.busy_proxy=true".into()][..])
        );

        let proof = scenario.prove(&ProveOptions::default().faults(0).seeds(2)).expect("a proof");
        let found = proof.counterexample.expect("the plan is refuted");
        let replayed = parse("counterexample.toml", &found.scenario, &[]).run(found.seed).expect("a run");
        assert_eq!((replayed.verdict, replayed.digest), (Verdict::Refuted, found.digest));

        let stated = imported(&web(1, 45, ""), "gke-surge", &["app.web.start_up=2s"]);
        assert_eq!(stated.search_runs(3).expect("a search").verdict, Verdict::Holds);
    }

    #[test]
    fn unblocking_a_workload_does_not_blame_it_for_a_missing_pdb() {
        let pdb = "spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}";
        let yaml = web(2, 5, "volumes: [{name: tmp, emptyDir: {}}],")
            + &flow_style_manifest("policy/v1", "PodDisruptionBudget", "name: web", pdb);
        let outcome = imported(&yaml, "kubeadm", &[]).search_runs(3).expect("a search");
        assert_eq!(outcome.findings.iter().map(|it| it.cause).collect::<Vec<_>>(), ["empty-dir"]);
    }

    const APART: &str = "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: \
                         kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}]}},";

    #[test]
    fn replicas_that_must_be_apart_are_tried_on_nodes_that_are_drained_in_turn() {
        let scenario = imported(&web(2, 5, APART), "kubeadm", &["node_pool.workers.count=30"]);
        let outcome = scenario.search_runs(3).expect("a search");
        assert_eq!(outcome.findings[0].cause, "no-pdb");
        assert!(!outcome.findings[0].description().contains("share a node"), "{}", outcome.findings[0].description());
    }

    #[test]
    fn a_slow_start_is_also_tried_without_packing() {
        let outcome = imported(&web(2, 5, APART), "kubeadm", &[]).search_runs(4).expect("a search");
        assert_eq!(outcome.overrides, ["cluster.slow_start=true", "cluster.busy_proxy=true"]);
    }

    #[test]
    fn a_sleep_must_outlast_a_busy_kube_proxy() {
        let pdb = "spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}";
        let search = |sleep, overrides| {
            let yaml = web(3, sleep, "") + &flow_style_manifest("policy/v1", "PodDisruptionBudget", "name: web", pdb);
            imported(&yaml, "kubeadm", overrides).search_runs(4).expect("a search")
        };
        let finding = &search(1, &[]).findings[0];
        assert!(finding.description().contains("only if other Services delay kube-proxy."), "{finding:?}");
        assert!(finding.fix.contains("preStop sleep"), "{finding:?}");
        assert_eq!(search(1, &["cluster.busy_proxy=false"]).verdict, Verdict::Holds);
        assert_eq!(search(3, &["cluster.busy_proxy=true"]).verdict, Verdict::Holds);
    }

    #[test]
    fn a_sleep_of_two_seconds_holds_with_a_warning_that_it_can_be_too_short() {
        let pdb = "spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}";
        let yaml = web(3, 2, "") + &flow_style_manifest("policy/v1", "PodDisruptionBudget", "name: web", pdb);
        let outcome = imported(&yaml, "kubeadm", &[]).search_runs(4).expect("a search");
        assert_eq!(outcome.verdict, Verdict::Holds);
        let warning = outcome.findings.iter().find(|it| it.cause == "short-sleep").expect("a warning");
        assert!(warning.problem.contains("2.0 s can be too short"), "{warning:?}");
    }

    #[test]
    fn a_busy_kube_proxy_is_tried_if_the_grace_period_cuts_a_long_sleep_short() {
        let pdb = "spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}";
        // The API server rejects a `sleep` action that outlasts the grace period, but it cannot see into a command.
        let web = web(3, 10, "").replace("sleep: {seconds: 10}", "exec: {command: [sleep, '10']}");
        let yaml = web.replace("GracePeriodSeconds: 120", "GracePeriodSeconds: 1")
            + &flow_style_manifest("policy/v1", "PodDisruptionBudget", "name: web", pdb);
        let outcome = imported(&yaml, "kubeadm", &[]).search_runs(4).expect("a search");
        assert_eq!(outcome.verdict, Verdict::Refuted);
        assert!(outcome.findings[0].fix.contains("grace period"), "{:?}", outcome.findings[0]);
    }

    #[test]
    fn every_command_finds_replicas_that_could_share_a_node() {
        let scenario = imported(&web(2, 5, ""), "gke-surge", &["app.web.start_up=10s"]);
        assert_eq!(scenario.run(1).expect("a run").verdict, Verdict::Holds, "the scheduler spreads the replicas");

        let outcome = scenario.search_runs(3).expect("a search");
        assert_eq!((outcome.verdict, outcome.runs, outcome.seed), (Verdict::Refuted, 3, 2));
        assert_eq!(outcome.overrides, ["cluster.placement=packed"]);
        assert_eq!((outcome.findings[0].cause, outcome.findings[0].runs_affected), ("no-pdb", Some(2)));
        assert!(outcome.safe_workloads.is_empty());

        let proof = scenario.prove(&ProveOptions::default().faults(0).seeds(1)).expect("a proof");
        assert_eq!((proof.verdict, proof.findings[0].cause), (Verdict::Refuted, "no-pdb"));

        let options = AdviseOptions::default().seeds(1);
        let advice = scenario.advise(&options).expect("advice");
        assert!(
            advice.holds() && advice.changes.iter().any(|change| change.path.contains("pdb")),
            "{:?}",
            advice.changes
        );

        let variants = [Variant::new("as it is", scenario.clone())];
        let comparison = scenario.compare_with(&variants, &CompareOptions::default().seeds(1)).expect("a comparison");
        assert_eq!((comparison.seeds, comparison.rows[0].refuted, comparison.winner), (2, 1, None));
    }
}
