//! Tests managed Kubernetes platforms: zone rebalancing, version skew, invalid settings and the managed control plane.

use std::collections::BTreeSet;

use rollproof::extend::TargetVersionUse;
use rollproof::internals::scenario;
use rollproof::internals::strategy::CATALOG;
use rollproof::results::UpgradeResult;
use rollproof::{Outcome, Verdict};

use crate::common::{self, finished, run};
use crate::end_state::{load, outcome, parse};

/// Seven workers in three zones. A surge of seven puts two more nodes in the first zone than in the others.
const UNEVEN_ZONE_OVERRIDES: [&str; 8] = [
    "cluster.control_plane.replicas=3",
    "node_pool.workers.count=7",
    "app.web.replicas=7",
    "app.web.pre_stop=10s",
    "app.web.on_sigterm=drain",
    "app.web.traffic.users={ from = \"pool:fixed\", connections = \"new\", rps = 5 }",
    "node_pool.workers.group.preset=managed-node-group",
    "app.web.readiness={}",
];

fn concat_overrides<'a>(base: &[&'a str], more: &[&'a str]) -> Vec<&'a str> {
    [base, more].concat()
}

fn rebalancing_durations(outcome: &Outcome) -> Vec<f64> {
    let steps = outcome.upgrade.steps.iter().filter(|step| step.phase == "rebalancing");
    steps.map(|step| step.end_s.unwrap_or(f64::INFINITY) - step.start_s).collect()
}

#[test]
fn eks_drains_a_node_before_zone_rebalancing_removes_it() {
    let scenario = load("eks-managed", &concat_overrides(&UNEVEN_ZONE_OVERRIDES, &["strategy.max_unavailable=7"]));
    for seed in 1..=3 {
        let outcome = run(&scenario, seed);
        assert_eq!(outcome.verdict, Verdict::Holds, "seed {seed}: {:?}", outcome.reasons);
        assert!(!rebalancing_durations(&outcome).is_empty(), "seed {seed}");
        assert!(outcome.upgrade.remarks.iter().any(|remark| remark.text.starts_with("zone rebalancing: removing")));
    }
}

#[test]
fn rebalancing_without_a_drain_is_named_as_the_cause_of_the_loss() {
    let more = ["strategy.max_unavailable=7", "node_pool.workers.group.rebalance_drain=0s"];
    let outcome = finished(&load("eks-managed", &concat_overrides(&UNEVEN_ZONE_OVERRIDES, &more)), 1, true).outcome;
    assert_eq!((outcome.verdict, rebalancing_durations(&outcome)), (Verdict::Refuted, vec![0.0]));
    let root = outcome.reasons[0].cause.first().map_or("", |line| &line.text);
    assert!(root.contains("zone rebalancing"), "{:?}", outcome.reasons[0]);
}

#[test]
fn zone_rebalancing_waits_for_a_blocking_pdb_only_until_its_drain_timeout() {
    let more = ["strategy.max_unavailable=7", "app.web.pdb.max_unavailable=0", "strategy.eviction_limit=1h"];
    let outcome = outcome("eks-managed", &concat_overrides(&UNEVEN_ZONE_OVERRIDES, &more));
    assert!(
        matches!(rebalancing_durations(&outcome)[..], [took] if (took - 900.0).abs() < 1e-6),
        "{:?}",
        rebalancing_durations(&outcome)
    );
    assert!(outcome.upgrade.remarks.iter().any(|remark| remark.text.contains("terminating it with its pods")));
}

#[test]
fn nodes_of_separate_groups_are_not_rebalanced_against_each_other() {
    for count in [2, 4, 5, 7] {
        let count = format!("node_pool.workers.count={count}");
        for (strategy, setting) in [
            ("eksctl", "strategy.parallel=1"),
            ("blue-green-manual", "strategy.soak=5m"),
            ("karpenter-drift", "strategy.budget=100%"),
        ] {
            let outcome = outcome(strategy, &[UNEVEN_ZONE_OVERRIDES[6], &count, setting]);
            assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{strategy}, {count}");
            assert_eq!(rebalancing_durations(&outcome), [0.0; 0], "{strategy}, {count}");
        }
    }
}

/// Returns the workers' minor version after each step of an upgrade across three minor versions.
fn worker_minor_versions(strategy: &str, start_minor: u16, extra_overrides: &[&str]) -> Vec<u16> {
    let versions = format!("cluster.version={{ from = \"1.{start_minor}.0\", to = \"1.{}.0\" }}", start_minor + 3);
    let scenario = load(
        strategy,
        &concat_overrides(&[&versions, "strategy.hops=each-minor", "strategy.hop_nodes=jump"], extra_overrides),
    );
    scenario.strategy().goals.iter().map(|goal| goal.nodes.minor).collect()
}

#[test]
fn workers_skip_only_as_many_minor_versions_as_their_platform_allows() {
    for strategy in ["eks-managed", "aks-rolling", "kops", "kubeadm", "blue-green-manual"] {
        assert_eq!(worker_minor_versions(strategy, 31, &[]), [31, 31, 34], "{strategy}");
    }
    assert_eq!(worker_minor_versions("gke-surge", 31, &[]), [31, 33, 34]);
    assert_eq!(worker_minor_versions("blue-green-manual", 31, &["cluster.control_plane.managed=gke"]), [31, 33, 34]);
    assert_eq!(worker_minor_versions("kubeadm", 25, &[]), [26, 27, 28]);
    assert_eq!(worker_minor_versions("openshift-mco", 27, &[]), [27, 29, 30]);
}

#[test]
fn gke_rejects_a_pool_with_workloads_that_would_fall_three_minor_versions_behind() {
    let hops = ["cluster.version.from=1.32.0", "strategy.hops=each-minor"];
    let left_out = concat_overrides(&hops, &["node_pool.fixed.runs_apps=true"]);
    let refused = parse("gke-surge", &left_out).err().unwrap_or_default();
    assert!(refused.contains("node pool `fixed`") && refused.contains("GKE allows"), "{refused}");
    assert!(parse("gke-surge", &hops).is_ok() && parse("eks-managed", &left_out).is_ok());
}

#[test]
fn settings_that_the_real_tool_rejects_are_errors() {
    for (strategy, setting, message) in [
        ("gke-surge", "strategy.max_surge=0", "GKE does not allow both"),
        ("gke-surge", "node_pool.workers.strategy.max_surge=0%", "GKE does not allow both"),
        ("aks-rolling", "strategy.max_surge=0", "AKS does not allow both"),
        ("aks-auto-upgrade", "strategy.max_surge=0", "AKS does not allow both"),
        ("gardener-mcm", "strategy.max_surge=0", "Gardener does not allow both"),
        ("kubeone", "strategy.max_surge=0", "does not allow both"),
        ("eks-managed", "strategy.max_unavailable=0", "cannot be 0"),
        ("eks-managed-minimal", "strategy.max_unavailable=0%", "cannot be 0"),
        ("eks-managed", "strategy.max_unavailable=101", "above 100"),
        ("aks-blue-green", "strategy.drain_batch_size=0", "cannot be 0"),
        ("canary-pool", "strategy.canary=0", "cannot be 0"),
        ("karpenter-expiration", "strategy.of_one_age=0", "cannot be 0"),
    ] {
        let refused = parse(strategy, &[setting]).err().unwrap_or_default();
        assert!(refused.contains(message), "{strategy}, {setting}: {refused}");
    }
    assert!(parse("gke-surge", &["strategy.max_surge=0", "strategy.max_unavailable=1"]).is_ok());
}

#[test]
fn ineffective_settings_cause_warnings_and_defaults_do_not() {
    for (strategy, setting) in [
        ("cluster-api", "strategy.max_surge=0"),
        ("gke-surge", "strategy.maintenance_window_duration=2h"),
        ("gke-surge", "cluster.control_plane.managed=eks"),
    ] {
        assert_eq!(load(strategy, &[]).warnings.count(), 0, "{strategy}");
        assert_eq!(load(strategy, &[setting]).warnings.count(), 1, "{strategy}, {setting}");
    }
    for (strategy, setting) in [
        ("aks-rolling", "strategy.max_unavailable=2"),
        ("aks-rolling", "strategy.max_blocked_nodes=2"),
        ("karpenter-drift", "strategy.schedule=9h"),
    ] {
        assert!(crate::end_state::parse(strategy, &[setting]).is_err_and(|error| error.contains("has no effect")));
    }
}

#[test]
fn another_strategy_does_not_inherit_a_value_that_it_rejects() {
    let text = "schema = 1\ncluster.version = { from = \"1.34.1\", to = \"1.35.0\" }\n\
                strategy = { name = \"gke-surge\", max_unavailable = 0 }";
    let as_eks = |overrides: &[String]| scenario::parse("test.toml", text, overrides, Some("eks-managed"));
    let scenario = as_eks(&[]).expect("the value is dropped");
    assert!(scenario.warnings.messages().any(|message| message.contains("`strategy.max_unavailable` is ignored")));
    assert!(as_eks(&["strategy.max_unavailable=0".to_owned()]).is_err());
}

#[test]
fn ansible_upgrades_all_workers_at_once_if_serial_is_zero() {
    let steps = outcome("kubespray", &["strategy.serial=0", "cluster.control_plane.replicas=3"]).upgrade.steps;
    let firsts = (1..=6).filter_map(|slot| steps.iter().find(|step| step.unit == format!("workers-{slot}")));
    assert_eq!(firsts.map(|step| step.start_s.to_bits()).collect::<BTreeSet<_>>().len(), 1);
}

#[test]
fn every_strategy_runs_on_a_managed_control_plane_and_leaves_its_upgrade_to_the_provider() {
    let managed = ["cluster.control_plane.managed=gke", "cluster.control_plane.replicas=2"];
    let own_plane = |name: &&str| {
        ["eks", "asg-", "aks-", "gke-", "plan", "runbook", "none"].iter().any(|own| name.starts_with(own))
    };
    for entry in CATALOG.iter().filter(|strategy| !own_plane(&strategy.entry.name)) {
        let name = entry.entry.name;
        let outcome = outcome(name, &managed);
        assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{name}: {:?}", outcome.upgrade.blocker);
        assert!(outcome.etcd.is_none() && outcome.skew_violations == 0, "{name}");
        let of_plane: Vec<_> = outcome.upgrade.steps.iter().filter(|step| step.unit.starts_with("master")).collect();
        let replaced = of_plane.iter().filter(|step| step.phase == "detaching").count();
        assert_eq!(replaced, if entry.target == TargetVersionUse::Ignored { 0 } else { 2 }, "{name}");
        assert!(of_plane.iter().all(|step| step.phase != "draining"), "{name}");
    }
}

#[test]
fn a_custom_worker_plan_passes_on_a_managed_control_plane_across_versions() {
    let stage = r#"strategy.stage=[{ groups = "workers", surge = "100%", premark = "cordon", steps = ["drain"], finish = ["retire-old"] }]"#;
    let self_hosted = load("plan", &[stage]);
    assert!(self_hosted.warnings.messages().any(|message| message.contains("no stage for the control plane")));
    assert!(run(&self_hosted, 1).skew_violations > 0);
    for provider in ["eks", "aks", "true"] {
        let managed = format!("cluster.control_plane.managed={provider}");
        let scenario = load("plan", &[stage, &managed, "cluster.version.from=1.33.0", "strategy.hops=each-minor"]);
        let again = common::parse("test.toml", scenario::resolved(&scenario), &[]);
        let outcome = run(&scenario, 1);
        assert_eq!((outcome.verdict, outcome.peak_extra_nodes), (Verdict::Holds, 6), "{:?}", outcome.reasons);
        assert_eq!(run(&again, 1).digest, outcome.digest, "{provider}");
    }
}

#[test]
fn the_eksctl_timeout_covers_the_whole_node_group() {
    let result_with_timeout = |timeout: &str| {
        let timeout = format!("strategy.drain_timeout={timeout}");
        run(&load("eksctl", &concat_overrides(&UNEVEN_ZONE_OVERRIDES, &["app.web.spread=hosts", &timeout])), 1)
            .upgrade
            .result
    };
    // Each of the seven drains takes at least the 10 s preStop hook, so a 50 s timeout for the group is too short.
    assert_eq!(
        [result_with_timeout("50s"), result_with_timeout("5m")],
        [UpgradeResult::Failed, UpgradeResult::Completed]
    );
}
