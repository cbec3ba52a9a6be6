//! A custom fault kind counts like the built-in one that injects the same `Disturbance`.

use rollproof::extend::{
    CatalogEntry, Disturbance, FaultActions, FaultDuration, FaultEntry, FaultSet, FaultTargetKind, ResolvedTarget,
};
use rollproof::{Outcome, Span, Verdict};

use crate::common::load;

static FULL_ETCD: FaultEntry = FaultEntry {
    entry: &CatalogEntry { name: "full-etcd", about: "etcd is full.", details: "", settings: &[], sources: &["test"] },
    set: FaultSet::Correlated,
    aim: FaultTargetKind::Cluster,
    lasting: Some(FaultDuration { default: Span::mins(10), source: "test" }),
    strike: |_, _| {
        let repair = Some(Disturbance::EtcdFull { full: false });
        Some(FaultActions { disturbance: Disturbance::EtcdFull { full: true }, repair })
    },
};

static LOOSE_CABLE: FaultEntry = FaultEntry {
    entry: &CatalogEntry {
        name: "loose-cable",
        about: "A link flaps.",
        details: "",
        settings: &[],
        sources: &["test"],
    },
    set: FaultSet::Independent,
    aim: FaultTargetKind::Node,
    lasting: Some(FaultDuration { default: Span::mins(10), source: "test" }),
    strike: |_, target| {
        let ResolvedTarget::Node(node) = target else { return None };
        let disturbance = Disturbance::Flap { node, down: Span::secs(60), up: Span::secs(60) };
        Some(FaultActions { disturbance, repair: Some(Disturbance::StopFlap(node)) })
    },
};

/// Runs `no-prestop` with one fault of this kind, which also has the TOML `keys`.
fn run_with(kind: &str, keys: &str) -> Outcome {
    let base = load("no-prestop", &["objective.max_lost=any", "objective.max_exposed=1h"]);
    let builder = base.to_builder().custom_fault(&FULL_ETCD).custom_fault(&LOOSE_CABLE);
    let fault = format!("fault=[{{ kind = '{kind}', {keys} }}]");
    let scenario = builder.set(&fault).build().unwrap_or_else(|error| panic!("{error:#}"));
    scenario.run(1).expect("the scenario runs")
}

#[test]
fn a_custom_full_etcd_counts_as_a_degraded_api() {
    let keys = "at = '10s', lasting = '2m'";
    let custom = run_with("full-etcd", keys);
    assert!(custom.api.degraded_s >= 60.0, "{:?}", custom.api);
    assert_eq!(custom.api, run_with("etcd-no-space", keys).api);
}

#[test]
fn a_custom_flap_that_never_ends_leaves_the_run_undecided() {
    let keys = "target = 'host-of:web-0', at = '100%', lasting = 'never'";
    let custom = run_with("loose-cable", keys);
    let built_in = run_with("node-flapping", keys);
    assert_eq!(custom.verdict, Verdict::Undecided);
    assert_eq!(custom.verdict, built_in.verdict);
    assert_eq!(custom.requests, built_in.requests);
}

#[test]
fn a_proof_refuses_a_fault_that_cannot_strike_what_it_aims_at() {
    static MISAIMED: FaultEntry = FaultEntry { aim: FaultTargetKind::Master, ..LOOSE_CABLE };
    let cluster = rollproof::Scenario::builder("racks").version("1.35.4", "1.36.2").control_plane_nodes(3);
    let scenario = cluster.pool(rollproof::Pool::new("workers", 2)).strategy("kops").custom_fault(&MISAIMED).build();
    let options = rollproof::ProveOptions::default().kinds(&[]).unwrap().custom_fault(&MISAIMED).bound(0.5);
    let error = scenario.unwrap().prove(&options).expect_err("nothing is injected");
    crate::common::assert_contains(&error.to_string(), "loose-cable");
}
