//! Tests `[cluster]` and `[pool.NAME]` of the facts file, `--from`, and the spellings that facts and scenarios share.

use rollproof::internals::import::import;
use rollproof::internals::{Connections, InputFiles};
use rollproof::{ImportOptions, Scenario};

use crate::common::{TestDir, assert_contains, load, parse};

/// Six pods of one CPU each, of which a drain may evict one at a time.
pub const WEB: &str = "
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 6, selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: nginx,
    resources: {requests: {cpu: 1}}, lifecycle: {preStop: {sleep: {seconds: 10}}},
    readinessProbe: {tcpSocket: {port: 80}}}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web},
  spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}}
";

const STATED: &str = "
[cluster]
name = 'tickets'
version = 'v1.33.4-gke.100'
provider = 'gke'
strategy = { name = 'gke-surge', max_surge = 2 }

[pool.main]
count = 5
machine_type = 'e2-standard-8'
zones = 2
strategy.max_unavailable = 1

[pool.gpu]
count = 1
cpu = '7500m'
memory = '28Gi'
taints = ['gpu=yes:NoSchedule']
";

/// `WEB` on three GKE Nodes of the pool `main`.
pub fn with_nodes() -> String {
    let node = |index| {
        format!(
            "---\n{{apiVersion: v1, kind: Node, metadata: {{name: n{index}, labels: {{\
             cloud.google.com/gke-nodepool: main, topology.kubernetes.io/zone: z{index}}}}}, status: {{\
             allocatable: {{cpu: 3920m, memory: 13Gi, pods: '110'}}, nodeInfo: {{kubeletVersion: v1.33.5}}}}}}\n"
        )
    };
    WEB.to_owned() + &(0..3).map(node).collect::<String>()
}

fn try_import(manifests: &str, facts: &str) -> Result<String, String> {
    let files = InputFiles::of_text("web.yaml", manifests).and_then(|files| files.with_facts("facts.toml", facts));
    let imported = files.and_then(|files| import(&files, &ImportOptions::default()));
    imported.map(|imported| imported.scenario).map_err(|error| error.to_string())
}

fn scenario(manifests: &str, facts: &str) -> Scenario {
    parse("imported", &try_import(manifests, facts).unwrap_or_else(|error| panic!("{error}")), &[])
}

fn gap_ids(scenario: &Scenario) -> Vec<&str> {
    scenario.gaps.iter().map(|gap| gap.id.as_str()).collect()
}

#[test]
fn the_stated_cluster_replaces_the_assumed_one() {
    let text = try_import(WEB, STATED).unwrap();
    for line in ["max_surge = 2  # read facts.toml:6", "strategy.max_unavailable = 1", "gpu=yes:NoSchedule"] {
        assert_contains(&text, line);
    }
    assert!(["node-count", "node-size", "\nstrategy = ["].iter().all(|assumed| !text.contains(assumed)), "{text}");
    let stated = scenario(WEB, STATED);
    let plane = &stated.spec().control_plane;
    assert_eq!((stated.name.as_str(), stated.strategy().name(), gap_ids(&stated)), ("tickets", "gke-surge", vec![]));
    assert_eq!((plane.from.to_string(), plane.to.to_string()), ("1.33.4".to_owned(), "1.34.0".to_owned()));
    let pools: Vec<_> = stated.spec().pools.iter().map(|it| (it.name.as_str(), it.count, it.zones, it.cpu)).collect();
    assert_eq!(pools[..2], [("main", 5, 2, 7910), ("gpu", 1, 3, 7500)]);
}

#[test]
fn the_provider_selects_the_strategy_and_the_control_plane() {
    for (provider, strategy) in [("eks", "eks-managed"), ("aks", "aks-rolling"), ("self-hosted", "kubeadm")] {
        let stated = scenario(WEB, &format!("[cluster]\nprovider = '{provider}'\ncontrol_plane.replicas = 5"));
        let plane = &stated.spec().control_plane;
        let is_managed = provider != "self-hosted";
        assert_eq!((stated.strategy().name(), plane.managed), (strategy, is_managed));
        assert_eq!((plane.replicas, stated.gaps.len()), if is_managed { (3, 1) } else { (5, 0) });
    }
    assert!(scenario(WEB, "cluster = { provider = 'gke', strategy = 'kubectl-drain' }").spec().control_plane.managed);
}

#[test]
fn a_stated_count_is_not_repaired_with_larger_nodes() {
    let facts = "[cluster]\nstrategy = 'kubeadm'\n[pool.workers]\ncount = 2";
    let project = TestDir::with_files(&[("k8s/web.yaml", WEB), ("k8s/rollproof-facts.toml", facts)]);
    let result = project.run("run k8s --seed 1 --no-out -o json").assert_code(1).json();
    assert_ne!(result["upgrade"]["result"], "completed", "one node of 3.9 CPUs cannot take six pods");
}

#[test]
fn facts_that_agree_with_the_nodes_are_no_gap() {
    let facts = "cluster = { version = '1.33', provider = 'gke', strategy = 'gke-blue-green' }\n\
                 pool.main = { count = 3, zones = 3, machine_type = 'e2-standard-4', price_per_hour = 0.13 }";
    let text = try_import(&with_nodes(), facts).unwrap();
    assert!(!text.contains("gke-surge") && text.contains("price_per_hour = 0.13"), "{text}");
    let stated = scenario(&with_nodes(), facts);
    assert_eq!((gap_ids(&stated), stated.strategy().name()), (vec![], "gke-blue-green"));
}

#[test]
fn a_fact_that_matches_nothing_or_contradicts_the_input_is_a_gap() {
    let plain = scenario(&with_nodes(), "");
    for (facts, id) in [
        ("cluster.version = '1.30'", "cluster.version"),
        ("cluster.version.to = '1.33'", "cluster.version.to"),
        ("cluster.provider = 'eks'", "cluster.provider"),
        ("cluster.strategy = 'eks-managed'", "cluster.strategy"),
        ("pool.mian.count = 3", "pool.mian"),
        ("pool.main.count = 30", "pool.main.count"),
        ("pool.main.zones = 2", "pool.main.zones"),
        ("pool.main.cpu = 16000", "pool.main.cpu"),
        ("pool.main.machine_type = 'e2-standard-16'", "pool.main.machine_type"),
        ("pool.main.labels.tier = 'gpu'", "pool.main.labels.tier"),
        ("pool.main.taints = ['gpu:NoSchedule']", "pool.main.taints"),
    ] {
        let stated = scenario(&with_nodes(), facts);
        assert_eq!(gap_ids(&stated), [format!("facts:{id}")]);
        assert!(stated.spec() == plain.spec(), "the input applies: {facts}");
    }
}

#[test]
fn invalid_cluster_facts_are_reported_together_with_their_lines() {
    let facts = "[cluster]\nprovider = 'gke'\nversion = 1.34\nstrategy = { name = 'eks-managed', surge = 1 }\n\
                 [pool.clients]\ncount = 0\nmachine_type = 'huge'\ncpu = 4\nstrategy = 'gke-surg'";
    let errors = try_import(WEB, facts).unwrap_err();
    for part in [
        "facts.toml:3",
        "needs the provider `eks`",
        "unknown key `surge`",
        "cannot be named `clients`",
        "facts.toml:6",
        "machine type `huge`",
        "too small for millicores",
        "did you mean `gke-surge`?",
    ] {
        assert_contains(&errors, part);
    }
}

#[test]
fn from_overrides_the_facts_file_and_a_scenario() {
    let project = TestDir::with_files(&[("k8s/web.yaml", WEB), ("k8s/rollproof-facts.toml", STATED)]);
    let imported =
        project.run("import k8s --from 1.31").assert_stdout_has("version.from = \"1.31.0\"  # set by --from");
    project.write("plan.toml", &imported.assert_stdout_has("version.to = \"1.32\"").stdout);
    project.run("check plan.toml --from 1.31.7 --resolved").assert_stdout_has("\"1.31.7\"");
    project.run("run k8s --from 1.31 --seed 1 --no-out").assert_has("1.31.0 to 1.32.0");
    project.run("run k8s --from latest").assert_error(2, "not a valid Kubernetes version for --from");
}

#[test]
fn a_scenario_accepts_the_spelling_of_the_facts_file() {
    let spelt = load("no-prestop", &["app.web.traffic.new.connections=keep-alive"]);
    assert!(spelt.spec().groups.iter().all(|group| matches!(group.connections, Connections::KeptAlive { .. })));
}

#[test]
fn only_the_first_unmatched_entries_are_compared_with_every_workload() {
    let facts: String = (0..80).map(|index| format!("workload.'gone-{index}/web'.rps = 1\n")).collect();
    let gaps = scenario(WEB, &facts).gaps;
    assert_eq!((gaps.len(), gaps.iter().filter(|gap| gap.fix.starts_with("did you mean")).count()), (80, 50));
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_selector_on_a_label_that_no_stated_pool_has_is_a_gap() {
        let pinned = WEB.replace("spec: {containers:", "spec: {nodeSelector: {tier: db}, containers:");
        let run = |labels: &str| {
            let facts = format!("[pool.main]\ncount = 3\n[pool.db]\ncount = 3\ncpu = 8000\n{labels}");
            let project = TestDir::with_files(&[("k8s/web.yaml", &pinned), ("k8s/rollproof-facts.toml", &facts)]);
            project.run("run k8s --seed 1 --no-out --accept assumed")
        };
        run("").assert_code(3).assert_says("no pool states the label `tier`");
        run("labels = { tier = 'db' }").assert_code(0);
    }
}
