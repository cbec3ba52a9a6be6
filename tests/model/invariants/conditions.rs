//! The invariants that a program states as closures.

use rollproof::CompareOptions;
use std::sync::atomic::{AtomicBool, Ordering};

use rollproof::{ClusterState, Invariant, ProveOptions, Variant, Verdict};

use super::platform;
use crate::common::assert_contains;

#[test]
fn an_unknown_name_is_an_error_with_a_suggestion() {
    let error = |condition: fn(&ClusterState<'_>) -> bool| {
        let scenario = platform(&["strategy.name=gke-surge"]).with_invariant(Invariant::always("typo", condition));
        assert!(scenario.search_runs(2).is_err());
        format!("{:?}", scenario.run(1).unwrap_err())
    };
    assert_contains(&error(|state| state.workload("kafak").ready() <= 5), "did you mean `data/kafka`");
    assert_contains(&error(|state| 10 / state.workload("kafak").desired() > 0), "did you mean `data/kafka`");
    assert_contains(&error(|state| state.cordoned_nodes() == 0 || state.pool("worker").extra() < 9), "`workers`");
    assert_contains(&error(|state| state.workload("web").ready_in("zone-9") < 9), "matches no zone");
    assert_contains(&error(|state| state.workload("web").leader_changes() == 0), "it has no leader");
    assert_contains(&error(|state| state.etcd_leader_changes() < 9), "a provider runs the control plane");
}

#[test]
fn a_violation_tells_the_time_the_values_and_the_chain() {
    let four_ready = Invariant::always("four brokers", |state| state.workload("kafka").ready() >= 4);
    let text = platform(&[]).with_invariant(four_ready).search_runs(4).unwrap().ensure_holds().unwrap_err().to_string();
    for part in ["was violated at ", "data/kafka had 3 Ready pods", "drain of workers-", "was evicted", ".run("] {
        assert_contains(&text, part);
    }
    assert_eq!(text.matches("four brokers").count(), 1, "{text}");
}

#[test]
fn only_at_end_requires_a_recovery() {
    let stalled = platform(&["app.web.pdb.max_unavailable=0"]);
    let uncordoned = |state: &ClusterState<'_>| state.cordoned_nodes() == 0;
    let early = stalled.clone().with_invariant(Invariant::eventually("back", uncordoned)).run(1).unwrap();
    assert_contains(&early.invariants[0].warnings[0], "before the upgrade");
    assert!(!stalled.with_invariant(Invariant::at_end("back", uncordoned)).run(1).unwrap().invariants[0].holds);
    platform(&[]).with_invariant(Invariant::at_end("back", uncordoned)).run(1).unwrap().ensure_holds().unwrap();
}

#[test]
fn pods_nodes_and_leaders_agree_with_the_measures() {
    let invariants = [
        Invariant::always("cordons", |state| {
            let pool = state.pool("workers");
            pool.nodes().filter(|node| node.is_cordoned() && node.pool() == "workers").count()
                == pool.cordoned() as usize
        }),
        Invariant::always("pods", |state| {
            state
                .workloads()
                .all(|workload| workload.pods().filter(|pod| pod.is_ready()).count() == workload.ready() as usize)
        }),
        Invariant::at_end("upgraded", |state| {
            state.all_nodes().all(|node| node.is_ready() && node.version().minor == 36)
        }),
        Invariant::at_end("placed", |state| state.all_pods().filter(|pod| pod.node().is_some()).count() == 11),
        Invariant::at_end("led", |state| {
            state.workload("db").leader().is_some_and(|pod| pod.workload().id() == "data/db")
        }),
        Invariant::at_end("etcd", |state| state.etcd_leader().is_some_and(|node| node.pool() == "control-plane")),
        Invariant::sometimes("terminating", |state| state.all_pods().any(|pod| pod.is_terminating())),
    ];
    let scenario = invariants.into_iter().fold(platform(&[]), rollproof::Scenario::with_invariant);
    scenario.run(1).unwrap().ensure_holds().unwrap();
}

#[test]
fn a_condition_sees_the_states_between_the_writes_of_one_commit() {
    // With this seed, all eight nodes are unready only within one commit.
    const SEED: u64 = 80;
    let scenario = platform(&[
        "strategy.name=gke-blue-green",
        "fault=[{ kind = 'pod-crash', target = 'db-0', at = '30%' }]",
        "node_pool.workers.count=8",
        "app.kafka.replicas=2",
        "app.kafka.pdb.max_unavailable=1",
        "invariant.limit-7={ measure = 'unready-nodes', max = 7 }",
    ]);
    let condition = Invariant::always("condition", |state| state.all_nodes().filter(|it| !it.is_ready()).count() <= 7);
    let outcome = scenario.with_invariant(condition).run(SEED).unwrap();
    assert_eq!([outcome.invariants[0].holds, outcome.invariants[1].holds], [false, false]);
}

#[test]
fn a_condition_sees_the_nodes_that_are_launched_for_late_pods() {
    let late = platform(&[
        "strategy.name=karpenter-drift",
        "node_pool.workers.count=7",
        "cluster.placement=scheduler",
        "app.kafka.replicas=11",
        "app.kafka.pdb.max_unavailable=1",
        "fault=[{ kind = 'zone-outage', target = 'zone-1', at = '70%', lasting = '3m' }]",
    ]);
    let outcome = late.with_invariant(Invariant::always("one", |state| state.unready_nodes() <= 1)).run(3).unwrap();
    assert!(!outcome.invariants[0].holds);
}

#[test]
fn a_violation_that_does_not_recur_is_an_error() {
    // The first run of a search has one broker on each node, and a later one has more.
    for brokers in [1, 2] {
        let has_failed = AtomicBool::new(false);
        let once = Invariant::always("once", move |state| {
            let is_due = state.time().is_zero() && state.workload("kafka").pods_per_node() >= brokers;
            !is_due || has_failed.swap(true, Ordering::Relaxed)
        });
        let error = platform(&[]).with_invariant(once).search_runs(4).unwrap_err();
        assert_contains(&error.to_string(), "invariant `once` was violated, but not when the same run was repeated");
    }
}

#[test]
fn the_api_servers_are_upgraded_one_by_one_before_the_workers() {
    for strategy in ["kubeadm", "kops", "cluster-api", "gke-surge"] {
        let new_servers = |state: &ClusterState<'_>| state.api_server_versions().filter(|it| it.minor == 36).count();
        let invariants = [
            Invariant::always("first", |state| {
                state.pool("workers").cordoned() == 0 || state.api_server_versions().all(|it| it.minor == 36)
            }),
            Invariant::sometimes("none", move |state| new_servers(state) == 0),
            Invariant::sometimes("one", move |state| new_servers(state) == 1),
        ];
        let plan = platform(&[&format!("strategy.name={strategy}")]);
        let outcome = invariants.into_iter().fold(plan, rollproof::Scenario::with_invariant).run(1).unwrap();
        assert!(outcome.invariants.iter().all(|it| it.holds), "{strategy}: {:?}", outcome.ensure_holds());
    }
}

#[test]
fn the_debug_form_of_each_state_fits_on_a_line() {
    let short = Invariant::at_end("short", |state| {
        let node = state.pool("workers").nodes().next().expect("a node");
        assert_eq!(format!("{node:?}"), "node workers-1 (1.36.2, Ready, in zone-1)");
        let others = (state, state.pool("workers"), state.workload("web"), state.all_pods().next());
        format!("{others:?}").len() < 200
    });
    platform(&[]).with_invariant(short).run(1).unwrap().ensure_holds().unwrap();
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn one_run_of_any_search_satisfies_sometimes() {
        for (ready, verdict) in [(3, Verdict::Holds), (0, Verdict::Undecided)] {
            let reached = Invariant::sometimes("reached", move |state| state.workload("kafka").ready() == ready);
            let scenario = platform(&["strategy.name=gke-surge"]).with_invariant(reached);
            assert_eq!(scenario.run(1).unwrap().verdict, Verdict::Undecided);
            assert_eq!(scenario.search_runs(4).unwrap().verdict, verdict);
            let proof = scenario.prove(&ProveOptions::default().faults(0).bound(0.5)).unwrap();
            assert_eq!((proof.verdict, proof.undecided.is_empty()), (verdict, verdict == Verdict::Holds));
            let compared =
                scenario.compare_with(&[Variant::new("only", scenario.clone())], &CompareOptions::default().seeds(3));
            assert_eq!(compared.unwrap().rows[0].holds == 3, verdict == Verdict::Holds);
        }
    }
}
