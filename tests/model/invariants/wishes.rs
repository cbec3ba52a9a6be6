//! Ordinary properties, each stated in TOML and in Rust. Both fail on a planted flaw, and pass without it.

use rollproof::{ClusterState, Invariant, ProveOptions, Scenario, Verdict};

use super::platform;
use crate::common::by_tier;

/// `flawed` and `sound` are overrides of the platform.
#[track_caller]
fn check(limit: &str, condition: fn(&ClusterState<'_>) -> bool, flawed: &[&str], sound: &[&str]) {
    let stated = format!("invariant.wish={{ {limit} }}");
    for (overrides, expected) in [(flawed, &["violation:wish"][..]), (sound, &[])] {
        let in_toml = platform(&[overrides, &[&stated]].concat());
        let in_rust = platform(overrides).with_invariant(Invariant::always("wish", condition));
        for scenario in [in_toml, in_rust] {
            let outcome = scenario.search_runs(by_tier(4, 8)).expect("the search runs");
            let ids: Vec<_> = outcome.findings.iter().map(|finding| &finding.id).collect();
            assert_eq!(ids, expected, "{:?}", outcome.ensure_holds());
            assert_eq!(outcome.verdict == Verdict::Holds, expected.is_empty());
        }
    }
}

#[test]
fn etcd_changes_its_leader_at_most_twice() {
    let limit = "measure = 'etcd-leader-changes', max = 2";
    check(limit, |state| state.etcd_leader_changes() <= 2, &[], &["strategy.name=cluster-api"]);
}

#[test]
fn no_replica_moves_twice() {
    let limit = "measure = 'replica-moves', max = 1";
    check(limit, |state| state.replica_moves() <= 1, &[], &["strategy.name=gke-blue-green"]);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn never_two_brokers_down() {
        let limit = "measure = 'unavailable-pods', of = 'data/kafka', max = 1";
        check(
            limit,
            |state| state.workload("data/kafka").unavailable() <= 1,
            &[],
            &["app.kafka.pdb.max_unavailable=1"],
        );
    }

    #[test]
    fn a_ready_pod_in_each_zone() {
        let in_each_zone = |state: &ClusterState<'_>| {
            let web = state.workload("shop/web");
            web.zones().all(|zone| web.ready_in(zone) >= 1)
        };
        let spread = "app.web.spread=zones";
        let limit = "measure = 'ready-pods', of = 'shop/*', per = 'zone', min = 1";
        check(limit, in_each_zone, &[spread], &[spread, "app.web.replicas=6"]);
    }

    #[test]
    fn the_primary_moves_at_most_three_times() {
        let limit = "measure = 'leader-changes', of = 'data/db', max = 3";
        let flawed = ["strategy.name=eks-managed"];
        check(limit, |state| state.workload("db").leader_changes() <= 3, &flawed, &["strategy.name=gke-blue-green"]);
    }

    #[test]
    fn karpenter_disrupts_as_many_nodes_and_zones_as_its_budget_allows() {
        let [flawed, sound] =
            ["strategy.budget=3", "strategy.budget=1"].map(|it| ["strategy.name=karpenter-drift", it]);
        let one_node = |state: &ClusterState<'_>| state.all_nodes().filter(|node| node.is_cordoned()).count() <= 1;
        check("measure = 'cordoned-nodes', max = 1", one_node, &flawed, &sound);
        check("measure = 'cordoned-zones', max = 1", |state| state.cordoned_zones() <= 1, &flawed, &sound);
    }

    #[test]
    fn never_all_replicas_on_one_node() {
        let limit = "measure = 'pods-per-node', of = 'web', max = '99%'";
        let apart = |state: &ClusterState<'_>| state.workload("web").pods_per_node() < 3;
        check(limit, apart, &["app.web.spread=none"], &["app.web.spread=one-per-host"]);
    }

    #[test]
    fn a_counterexample_is_a_regression_test() {
        let flawed = platform(&["invariant.one-down={ measure = 'unavailable-pods', of = 'kafka', max = 1 }"]);
        let proof = flawed.prove(&ProveOptions::default().faults(0).bound(0.5)).unwrap();
        let found = proof.counterexample.unwrap();
        let saved = Scenario::from_toml(&found.scenario).unwrap();
        assert_eq!(saved.run(found.seed).unwrap().findings[0].id, "violation:one-down");
        let fixed = saved.to_builder().set("app.kafka.pdb.max_unavailable=1").build().unwrap();
        fixed.run(found.seed).unwrap().ensure_holds().unwrap();
    }

    #[test]
    fn at_most_two_nodes_are_cordoned() {
        let limit = "measure = 'cordoned-nodes', max = 2";
        check(
            limit,
            |state| state.cordoned_nodes() <= 2,
            &["strategy.name=gke-blue-green"],
            &["strategy.name=gke-surge"],
        );
    }

    #[test]
    fn the_pool_keeps_its_ready_nodes() {
        let limit = "measure = 'ready-nodes', of = 'workers', min = '100%'";
        let full = |state: &ClusterState<'_>| state.pool("workers").ready() >= 6;
        check(limit, full, &["strategy.name=karpenter-drift"], &["strategy.name=gke-blue-green"]);
    }
}
