//! An example downstream crate: a team's scenario, with a custom invariant, strategy and fault.

use rollproof::extend::machinery::parts::{drain_within, node_ready, replaced_masters};
use rollproof::extend::machinery::{Amount, Groups, Plan, PlanExecutor, Stage, Step, Transition};
use rollproof::extend::{
    CatalogEntry, Disturbance, FaultActions, FaultDuration, FaultEntry, FaultSet, FaultTargetKind, ResolvedTarget,
    Setting, SettingKind, StrategyEntry, TargetVersionUse,
};
use rollproof::{App, Invariant, Pool, Scenario, ScenarioBuilder, Span, Traffic};

/// A cluster with this many workers and replicas of the `shop` workload.
pub fn shop(workers: u32, replicas: u32) -> ScenarioBuilder {
    let buyers = Traffic::new("buyers").from("pool:clients").rps(20);
    let shop = App::new("shop").replicas(replicas).readiness("2s", 2).pre_stop("10s").on_sigterm("drain");
    Scenario::builder("shop")
        .version("1.14.10", "1.15.7")
        .pool(Pool::new("workers", workers))
        .pool(Pool::new("clients", 1).for_clients())
        .app(shop.max_unavailable(1).traffic(buyers))
        .strategy("kops-1.15")
}

/// A custom invariant: `shop` always has at least this many Ready pods.
pub fn keeps(pods: u32) -> Invariant {
    Invariant::always("the shop keeps its pods", move |state| state.workload("shop").ready() >= pods)
}

/// A custom strategy that replaces the control-plane nodes one at a time, then `workers_at_once` workers at a time.
pub static ROLL: StrategyEntry = StrategyEntry {
    entry: &CatalogEntry {
        name: "shop-roll",
        about: "Masters one after another, then so many workers at a time.",
        details: "",
        settings: &[Setting {
            key: "workers_at_once",
            about: "Workers that are replaced together.",
            kind: SettingKind::Count { min: 1, max: 100 },
            default: "1",
            unit: "nodes",
            source: "the team's runbook",
        }],
        sources: &["the team's runbook"],
    },
    build: |values| {
        let steps = vec![
            Step::Cordon,
            drain_within(Span::mins(5)),
            Step::Transition(Transition::Terminate),
            Step::Gate(node_ready(Span::secs(10))),
        ];
        let most = Amount::count(values.count("workers_at_once") as u32);
        let workers = Stage::of("workers", Groups::Workers, steps).at_once(most);
        Box::new(PlanExecutor::new(Plan::of(Span::mins(1), vec![replaced_masters(Amount::count(1)), workers])))
    },
    target: TargetVersionUse::Needed,
    hides_etcd: false,
};

/// A custom fault that disconnects a node from the network for 20 s.
pub static CABLE: FaultEntry = FaultEntry {
    entry: &CatalogEntry {
        name: "pulled-cable",
        about: "A machine's cable is pulled and plugged in again.",
        details: "",
        settings: &[],
        sources: &["the team's incident 7"],
    },
    set: FaultSet::Independent,
    aim: FaultTargetKind::Node,
    lasting: Some(FaultDuration { default: Span::secs(20), source: "the team's incident 7" }),
    strike: |_, victim| match victim {
        ResolvedTarget::Node(node) => {
            Some(FaultActions { disturbance: Disturbance::CutLink(node), repair: Some(Disturbance::MendLink(node)) })
        }
        _ => None,
    },
};
