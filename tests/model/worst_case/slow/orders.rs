//! The orders in which the searches upgrade the nodes.

use rollproof::internals::compare::{ComparisonSetup, compare_seeds};
use rollproof::internals::prove::{FaultScreening, prove_screened};
use rollproof::internals::{Grid, RiskOptions, SearchOptions};
use rollproof::results::NoWinner;
use rollproof::{CompareOptions, Proof, ProveOptions, Scenario, Variant, Verdict};

use crate::common::{exec_options, parse, prove, run};

/// The slow drain of node `a` gives the first replacement of `web` time to start, but only if `a` goes first.
const SAFE_IN_LISTED_ORDER: &str = r#"
schema = 1
cluster.version = { from = "1.34.0", to = "1.35.0" }
strategy.name = "kubeadm"
node_pool = [
    { name = "workers", count = 2, nodes = [{ name = "a" }, { name = "b" }] },
    { name = "spare", count = 3, upgrade = false },
    { name = "clients", count = 1, upgrade = false, runs_apps = false },
]
app.batch = { replicas = 1, pods = ["a"], pre_stop = "800s", grace = "810s" }

[app.web]
replicas = 2
pods = ["a", "b"]
start_up = "700s"
readiness = { period = "5s" }
pre_stop = "10s"
traffic.users = { from = "pool:clients", rps = 10 }
"#;

#[test]
fn the_reverse_order_of_the_nodes_is_tried_unless_the_scenario_rules_it_out() {
    for strategy in ["strategy.name=kubeadm", "strategy.name=kops"] {
        let search = |overrides: &[&str]| parse("order.toml", SAFE_IN_LISTED_ORDER, overrides).search_runs(3).unwrap();
        let outcome = search(&[strategy]);
        assert_eq!((outcome.verdict, outcome.seed), (Verdict::Refuted, 2), "{strategy}");
        assert_eq!(outcome.overrides, ["cluster.reverse_order=true"], "{strategy}");
        assert_eq!(search(&[strategy, "cluster.reverse_order=false"]).verdict, Verdict::Holds, "{strategy}");
    }
}

#[test]
fn the_shortest_search_tries_the_reverse_order_even_if_another_workload_can_be_packed() {
    let scenario = parse("order.toml", SAFE_IN_LISTED_ORDER, &["app.other={replicas = 2, pdb.max_unavailable = 1}"]);
    let outcome = scenario.search_runs(3).expect("a search");
    assert_eq!(outcome.verdict, Verdict::Refuted);
    assert_eq!(outcome.overrides, ["cluster.placement=packed", "cluster.reverse_order=true"]);
}

/// The same cluster with the slow node between those of `web`, so that only an order with it at one end is unsafe.
fn safe_in_both_directions(overrides: &[&str]) -> Scenario {
    let keys = [
        "node_pool.workers.count=3",
        "node_pool.workers.nodes=[{name = 'a'}, {name = 'b'}, {name = 'c'}]",
        "app.batch.pods=['b']",
        "app.web.pods=['a', 'c']",
        "app.web.pre_stop=5s",
    ];
    parse("order.toml", SAFE_IN_LISTED_ORDER, &[&keys, overrides].concat())
}

#[test]
fn other_orders_are_sampled_unless_the_scenario_rules_them_out() {
    let outcome = safe_in_both_directions(&[]).search_runs(60).expect("a search");
    assert_eq!(outcome.verdict, Verdict::Refuted);
    assert_eq!(outcome.overrides, ["cluster.shuffle_order=true"]);
    assert!(outcome.findings[0].description().contains("only if nodes are upgraded in another order"));
    let replay = run(&safe_in_both_directions(&["cluster.shuffle_order=true"]), outcome.seed);
    assert_eq!(replay.digest, outcome.digest);
    for stated in ["cluster.shuffle_order=false", "cluster.reverse_order=false", "cluster.reverse_order=true"] {
        assert_eq!(safe_in_both_directions(&[stated]).search_runs(20).unwrap().verdict, Verdict::Holds, "{stated}");
    }
}

#[test]
fn a_comparison_has_no_winner_that_fails_in_another_order() {
    let scenario = safe_in_both_directions(&[]);
    let variants = [Variant::new("as it is", scenario.clone())];
    assert_eq!(
        scenario.compare_with(&variants, &CompareOptions::default().seeds(1)).expect("a comparison").winner,
        None
    );
}

#[test]
fn the_failure_rate_of_a_proof_covers_other_orders() {
    let options = ProveOptions::default().faults(0);
    let proof = prove(&safe_in_both_directions(&[]), &options, &mut exec_options(2)).expect("a proof");
    assert!(proof.stages[0].rate.is_some() && proof.stages[0].tally.refuted > 0, "{:?}", proof.stages[0]);
    assert_eq!(proof.counterexample.expect("a counterexample").overrides, ["cluster.shuffle_order=true"]);
}

/// The pool `big` has the node `a`, and `general` has the others.
const TWO_POOLS: &str = r#"
schema = 1
cluster.version = { from = "1.33.4", to = "1.34.2" }
strategy.name = "eks-managed"
node_pool = [
    { name = "big", count = 1, nodes = [{ name = "a" }] },
    { name = "general", count = 3, nodes = [{ name = "b" }, { name = "c" }, { name = "d" }] },
    { name = "clients", count = 1, upgrade = false, runs_apps = false },
]

[app.zk]
readiness = { period = "5s", initial_delay = "30s" }
pre_stop = "60s"
grace = "90s"
traffic.users = { from = "pool:clients", rps = 10 }
"#;

const QUORUM: [&str; 5] = [
    "app.zk.kind=StatefulSet",
    "app.zk.replicas=5",
    "app.zk.pods=['a', 'a', 'b', 'c', 'd']",
    "app.zk.replication.quorum=majority",
    "app.zk.pdb.max_unavailable=1",
];

/// Three replicas, which are left on one node if `general` is upgraded first.
const UNEVEN: [&str; 3] = ["app.zk.replicas=3", "app.zk.pods=['a', 'a', 'b']", "app.zk.pdb.max_unavailable=1"];

fn lost_nodes() -> ProveOptions {
    ProveOptions::default().kinds(&["node-power-off"]).expect("the kind exists").bound(0.5)
}

fn proof_with_lost_nodes(overrides: &[&str]) -> Proof {
    prove(&parse("order.toml", TWO_POOLS, overrides), &lost_nodes(), &mut exec_options(2)).expect("a proof")
}

/// Stops at the first failure, which skips the search for a fix.
fn fails_at_a_low_point(overrides: &[&str]) -> bool {
    let scenario = parse("order.toml", TWO_POOLS, overrides);
    let options = SearchOptions { fail_fast: true, ..SearchOptions::default() };
    let proof = prove_screened(&scenario, &lost_nodes(), options, FaultScreening::Disabled, None, &mut exec_options(2))
        .expect("a proof");
    let mut batches = proof.batches.iter();
    batches.any(|(name, tally)| name.starts_with("low-points") && tally.refuted > 0)
}

#[test]
fn a_quorum_that_another_order_leaves_to_one_node_is_found() {
    assert!(fails_at_a_low_point(&QUORUM));
}

#[test]
fn many_replicas_that_another_order_leaves_on_one_node_are_found() {
    let pods = format!("app.zk.pods=[{}'b']", "'a', ".repeat(71));
    let sizes = ["app.zk.replicas=72", "app.zk.cpu=1", "app.zk.memory=1", "app.zk.pdb.max_unavailable=20"];
    assert!(fails_at_a_low_point(&[&sizes[..], &[&pods]].concat()));
}

#[test]
fn a_risk_budget_accepts_a_flaw_only_if_its_chance_was_measured_in_the_order_that_it_needs() {
    let with = |order: &[&str]| proof_with_lost_nodes(&[&UNEVEN[..], &["objective.max_chance=0.5"], order].concat());
    let open = with(&[]);
    assert_eq!((open.verdict, open.risks.budget.expect("a budget").spent), (Verdict::Refuted, None));
    let stated = with(&["cluster.reverse_order=true"]);
    assert!(stated.verdict == Verdict::Holds && stated.risks.budget.expect("a budget").accepted);
}

#[test]
fn a_risk_budget_that_accepts_a_flaw_names_the_order_that_it_did_not_measure() {
    use rollproof::internals::Style;
    use rollproof::internals::prove_text;

    let keys =
        ["app.zk.replicas=2", "app.zk.pods=['a', 'b']", "app.zk.pdb.max_unavailable=1", "objective.max_chance=0.5"];
    let proof = proof_with_lost_nodes(&keys);
    assert_eq!(proof.verdict, Verdict::Holds);
    let text = prove_text::render(&proof, &Style::default());
    assert!(text.contains("cluster.reverse_order=true"), "{text}");
}

#[test]
fn a_variant_does_not_win_on_a_chance_that_was_measured_in_the_wrong_order() {
    let scenario = parse("order.toml", TWO_POOLS, &UNEVEN);
    let variants = [Variant::new("as it is", scenario.clone())];
    let mut risk = RiskOptions::default();
    risk.proof = lost_nodes();
    let setup = ComparisonSetup::new(Some(1), 0.95, Some(&risk));
    let found = compare_seeds(&scenario, &variants, &Grid::default(), setup, &mut exec_options(2));
    assert_eq!(found.expect("a comparison").no_winner, Some(NoWinner::RiskNotMeasured));
}

/// Two voters are down together only if the slow node `b` is not drained between `a` and `c`.
const SPREAD_VOTERS: &str = r#"
schema = 1
cluster.version = { from = "1.34.0", to = "1.35.0" }
strategy.name = "kubeadm"
node_pool = [
    { name = "workers", count = 3, nodes = [{ name = "a" }, { name = "b" }, { name = "c" }] },
    { name = "spare", count = 3, upgrade = false, nodes = [{ name = "x" }, { name = "y" }, { name = "z" }] },
    { name = "clients", count = 1, upgrade = false, runs_apps = false },
]
app.batch = { replicas = 1, pods = ["b"], pre_stop = "800s", grace = "810s" }

[app.zk]
kind = "StatefulSet"
replication.quorum = "majority"
replicas = 5
pods = ["a", "c", "x", "y", "z"]
start_up = "700s"
readiness = { period = "5s" }
pre_stop = "10s"
"#;

#[test]
fn a_quorum_that_only_a_random_order_leaves_without_a_spare_voter_is_found() {
    let options = lost_nodes().kinds(&["pod-crash"]).expect("the kind exists");
    let proof = prove(&parse("order.toml", SPREAD_VOTERS, &[]), &options, &mut exec_options(2)).expect("a proof");
    let [flaw] = &proof.risks.flaws[..] else { panic!("{:#?}", proof.risks.flaws) };
    assert_eq!(flaw.id, "app-quorum");
    assert_eq!(flaw.worst.overrides, ["cluster.shuffle_order=true"]);
}
