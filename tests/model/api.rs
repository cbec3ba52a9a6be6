//! Tests the public library API as another program would use it.

use rollproof::extend::machinery::{Plan, PlanExecutor};
use rollproof::extend::{
    CatalogEntry, Disturbance, FaultActions, FaultDuration, FaultEntry, FaultSet, FaultTargetKind, ResolvedTarget,
    StrategyEntry, TargetVersionUse,
};
use rollproof::internals::scenario::document;
use rollproof::internals::{RunOptions, sim};
use rollproof::{
    App, CertificateFile, CompareOptions, Fault, Invariant, Outcome, Pool, ProveOptions, Scenario, ScenarioBuilder,
    SearchError, Span, Traffic, Verdict,
};

fn base_builder() -> ScenarioBuilder {
    let users = Traffic::new("users").from("pool:clients").connections("new").rps(50);
    let web = App::new("web").replicas(2).grace("60s").on_sigterm("drain").spread("hosts").max_unavailable(1);
    Scenario::builder("team")
        .version("1.14.10", "1.15.7")
        .control_plane_nodes(3)
        .pool(Pool::new("workers", 3).zones(3))
        .pool(Pool::new("clients", 1).for_clients())
        .app(web.traffic(users))
        .strategy("kops-1.15")
}

#[test]
fn built_scenario_round_trips_through_toml() {
    let fault = Fault::new("node-power-off").target("host-of:web-0").at("2m").lasting("never");
    let built = base_builder().fault(fault).set("app.web.cpu=250").build().expect("the scenario is valid");
    let read = Scenario::from_toml(&document(&built)).expect("the built scenario parses");
    assert_eq!(built.hash, read.hash);
    assert_eq!(built.faults().len(), 1);
    assert_eq!(built.run(3).expect("the scenario runs"), read.run(3).expect("the scenario runs"));
}

#[test]
fn scenario_builder_reports_all_errors_at_once() {
    let wrong = base_builder().app(App::new("web").pre_stop("soon")).strategy("kopps").build().expect_err("two errors");
    let said = wrong.to_string();
    assert!(said.contains("soon") && said.contains("kopps"), "{said}");
}

#[test]
fn builder_rejects_an_invalid_name_without_panicking() {
    assert!(base_builder().app(App::new("a\n[x]\u{1b}\"")).build().is_err());
}

#[test]
fn invalid_prove_and_compare_arguments_are_errors() {
    let scenario = base_builder().build().expect("the scenario is valid");
    let asked = ProveOptions::default().faults(0).seeds(0).bound(0.1).static_checks(false);
    assert!(matches!(scenario.prove(&asked), Err(SearchError::InvalidArguments(_))));
    assert!(matches!(
        scenario.compare_with(&[], &CompareOptions::default().seeds(1)),
        Err(SearchError::InvalidArguments(_))
    ));
}

fn two_ready_pods_invariant() -> Invariant {
    Invariant::always("web keeps both pods", |truth| truth.workload("web").ready() >= 2)
}

#[test]
fn custom_invariant_fails_at_the_same_time_with_or_without_a_trace() {
    let strict = base_builder().build().expect("the scenario is valid").with_invariant(two_ready_pods_invariant());
    let plain = strict.run(1).expect("the scenario runs");
    let traced =
        sim::run(&strict, 1, RunOptions { trace: true, ..RunOptions::default() }).expect("the scenario runs").outcome;
    let broken = |outcome: &Outcome| {
        let reason =
            outcome.reasons.iter().find(|reason| reason.invariant == "web keeps both pods").expect("a violation");
        (outcome.verdict, reason.at_s, reason.cause.clone())
    };
    let ((refuted, at, untold), (_, same, told)) = (broken(&plain), broken(&traced));
    assert_eq!((refuted, at, plain.digest), (Verdict::Refuted, same, traced.digest));
    assert!(untold.is_empty() && told.iter().any(|line| line.text.contains("drain of")), "{told:#?}");
}

fn passing_scenario() -> Scenario {
    let ready = "app.web.readiness={period='2s',failure_threshold=2}";
    base_builder().set("app.web.pre_stop='10s'").set(ready).build().expect("the scenario is valid")
}

#[test]
fn unmet_eventually_invariant_fails_and_unmet_sometimes_invariant_is_undecided() {
    let with = |invariant| passing_scenario().with_invariant(invariant).run(1).expect("the scenario runs");
    let never = with(Invariant::eventually("ten pods", |truth| truth.workload("web").ready() >= 10));
    assert_eq!((never.verdict, never.reasons[0].at_s), (Verdict::Refuted, never.sim_seconds));
    let vacuous = with(Invariant::sometimes("a broken quorum", |truth| truth.etcd_margin() < 0));
    assert_eq!((vacuous.verdict, vacuous.reasons.len()), (Verdict::Undecided, 1));
    let spare = with(Invariant::sometimes("no spare voter", |truth| truth.etcd_margin() == 0));
    assert_eq!((spare.verdict, spare.reasons), (Verdict::Holds, vec![]));
}

static NO_OP_STRATEGY: StrategyEntry = StrategyEntry {
    entry: &CatalogEntry { name: "hands-off", about: "Waits, and is done.", details: "", settings: &[], sources: &[] },
    build: |_| Box::new(PlanExecutor::new(Plan::of(Span::mins(5), Vec::new()))),
    target: TargetVersionUse::Ignored,
    hides_etcd: false,
};

static NETWORK_DISCONNECT_FAULT: FaultEntry = FaultEntry {
    entry: &CatalogEntry {
        name: "pulled-cable",
        about: "Somebody pulls a cable.",
        details: "",
        settings: &[],
        sources: &["this test"],
    },
    set: FaultSet::Independent,
    aim: FaultTargetKind::Node,
    lasting: Some(FaultDuration { default: Span::secs(20), source: "this test" }),
    strike: |_, victim| {
        let ResolvedTarget::Node(node) = victim else { return None };
        Some(FaultActions { disturbance: Disturbance::CutLink(node), repair: Some(Disturbance::MendLink(node)) })
    },
};

#[test]
fn custom_strategy_runs_and_must_be_supplied_to_reparse_the_scenario() {
    let scenario = base_builder().custom_strategy(&NO_OP_STRATEGY).build().expect("the scenario is valid");
    let outcome = scenario.run(1).expect("the scenario runs");
    assert_eq!((outcome.verdict, outcome.strategy.as_str()), (Verdict::Holds, "hands-off"));
    assert!((outcome.upgrade.seconds - 300.0).abs() < 1e-9, "without a `start` time counts from 0");
    let text = document(&scenario);
    let refused = Scenario::from_toml(&text).expect_err("the custom strategy is not registered");
    assert!(refused.to_string().contains("unknown strategy `hands-off`"), "{refused}");
    let again = Scenario::from_toml_with(&text, scenario.own()).expect("the file parses with the extensions");
    assert_eq!(again.run(1).expect("the scenario runs"), outcome);
}

#[test]
fn invalid_custom_strategy_entry_is_a_scenario_error() {
    static STRATEGY_WITH_DUPLICATE_NAME: StrategyEntry = StrategyEntry {
        entry: &CatalogEntry { name: "kops", about: "", details: "", settings: &[], sources: &[] },
        ..NO_OP_STRATEGY
    };
    let said =
        base_builder().custom_strategy(&STRATEGY_WITH_DUPLICATE_NAME).build().expect_err("two errors").to_string();
    assert!(said.contains("two strategies are named `kops`") && said.contains("lacks a description"), "{said}");
}

#[test]
fn an_alias_does_not_hide_a_custom_strategy() {
    static DRAIN: StrategyEntry = StrategyEntry {
        entry: &CatalogEntry { name: "drain", about: "Ours.", details: "", settings: &[], sources: &[] },
        ..NO_OP_STRATEGY
    };
    let builder = base_builder().custom_strategy(&DRAIN);
    for builder in [builder.clone(), builder.set("strategy.name=drain")] {
        assert_eq!(builder.build().unwrap().strategy().name(), "drain");
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn proof_checks_custom_invariants() {
        let strict = passing_scenario().with_invariant(two_ready_pods_invariant());
        let asked = ProveOptions::default().faults(0).seeds(5).bound(0.5).confidence(0.9).static_checks(false);
        let asked = asked.kinds(&[]).expect("none").invariants(&[]).expect("none");
        let proof = strict.prove(&asked).expect("the proof finishes");
        let found = proof.counterexample.expect("a run violates the invariant");
        assert_eq!((proof.verdict, found.invariant.as_str()), (Verdict::Refuted, "web keeps both pods"));
    }

    #[test]
    fn custom_fault_is_enumerated_and_recorded_in_the_certificate() {
        let scenario = base_builder()
            .custom_fault(&NETWORK_DISCONNECT_FAULT)
            .invariant(two_ready_pods_invariant())
            .custom_strategy(&NO_OP_STRATEGY);
        let scenario = scenario.set("objective.faults.1={max_lost=0}").build().expect("the scenario is valid");
        let asked = ProveOptions::default().seeds(1).bound(0.9).confidence(0.5).static_checks(false);
        let asked = asked.kinds(&[]).expect("none").custom_fault(&NETWORK_DISCONNECT_FAULT);
        let asked = asked.invariants(&["no-loss"]).expect("it is built in");
        let proof = scenario.prove(&asked).expect("the proof finishes");
        assert_eq!(proof.verdict, Verdict::Refuted);
        let shown = proof.counterexample.as_ref().expect("the proof is refuted");
        assert!(shown.scenario.contains("kind = \"pulled-cable\""), "{}", shown.scenario);
        let written = CertificateFile::new(&scenario, &asked, &proof);
        assert_eq!(written.options.own, ["web keeps both pods", "hands-off", "pulled-cable"]);
        let unknown = written.verify().expect_err("the extensions are not registered").to_string();
        assert!(unknown.contains("uses the custom extension `web keeps both pods`"), "{unknown}");
        assert!(written.verify_with(scenario.own()).expect("the extensions are registered").is_valid());
    }
}
