//! The typed builders, and reading a scenario or a comparison back.

use std::time::Duration;

use rollproof::{
    App, AppKind, CompareOptions, Comparison, Invariant, OnSigterm, Pool, Scenario, ScenarioBuilder, Span, Traffic,
    Variant, Verdict,
};

fn cluster() -> ScenarioBuilder {
    Scenario::builder("typed").version("1.35.4", "1.36.2").pool(Pool::new("workers", 3).zones(1)).strategy("gke-surge")
}

fn web() -> App {
    App::new("web")
}

fn hash(builder: ScenarioBuilder) -> String {
    builder.build().expect("the scenario is valid").hash
}

#[test]
fn a_typed_workload_equals_one_with_set() {
    let text = String::from("drain");
    let pods: u32 = 2;
    let pairs = [
        (web().kind(AppKind::Deployment), "kind=Deployment"),
        (web().kind(AppKind::StatefulSet), "kind=StatefulSet"),
        (web().kind(AppKind::DaemonSet), "kind=DaemonSet"),
        (web().kind(AppKind::Pod), "kind=Pod"),
        (web().kind(AppKind::Job), "kind=Job"),
        (web().cpu_millis(800), "cpu='800m'"),
        (web().memory_mib(512), "memory='512Mi'"),
        (web().start_up(Duration::from_millis(250)), "start_up='250ms'"),
        (web().start_up(Duration::ZERO), "start_up='0s'"),
        (web().start_up("90s"), "start_up='90s'"),
        (web().task_time(Span::secs(90)), "task_time='1m30s'"),
        (web().task_time(format!("{pods}m")), "task_time='2m'"),
        (web().on_sigterm(OnSigterm::Exit), "on_sigterm=exit"),
        (web().on_sigterm(OnSigterm::CloseIdle), "on_sigterm=close-idle"),
        (web().on_sigterm(OnSigterm::Drain), "on_sigterm=drain"),
        (web().on_sigterm(OnSigterm::Ignore), "on_sigterm=ignore"),
        (web().on_sigterm(&text), "on_sigterm=drain"),
        (web().max_unavailable(pods), "pdb.max_unavailable=2"),
        (web().min_available(1).max_unavailable_percent(25), "pdb.max_unavailable=25%"),
        (web().min_available_percent(80), "pdb.min_available=80%"),
    ];
    for (typed, change) in pairs {
        let by_text = cluster().app(web()).set(&format!("app.web.{change}"));
        assert_eq!(hash(cluster().app(typed)), hash(by_text), "{change}");
    }
}

#[test]
fn a_typed_pool_and_objective_equal_those_with_set() {
    let large = Pool::new("large", 1);
    let typed = cluster().set("objective.completion=must-complete").may_stop_safely();
    let typed = typed.pool(large.clone().cpu_millis(8_000).memory_mib(16_384));
    let changes =
        ["objective.completion=may-stop-safely", "node_pool.large.cpu='8000m'", "node_pool.large.memory='16384Mi'"];
    assert_eq!(hash(typed), hash(changes.into_iter().fold(cluster().pool(large), ScenarioBuilder::set)));
}

#[test]
fn a_wrong_value_is_named_when_the_scenario_is_built() {
    let mistakes = [
        (web().on_sigterm("drian"), "`drain`"),
        (web().start_up("soon"), "soon"),
        (web().task_time(Duration::MAX), "task_time"),
        (web().max_unavailable_percent(150), "150%"),
    ];
    for (app, expected) in mistakes {
        let error = cluster().app(app).build().expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_scenario_lists_its_pools_and_workloads_as_closures_see_them() {
    let users = Traffic::new("users").from("pool:clients").rps(1);
    let builder = cluster().pool(Pool::new("more", 2)).pool(Pool::new("clients", 1).for_clients());
    let builder = builder.app(web().replicas(4).traffic(users)).app(App::new("agent").kind(AppKind::DaemonSet));
    let builder = builder.set("app.a={ object = 'Deployment data/db', replicas = 2 }");
    let builder = builder.set("app.b={ object = 'StatefulSet data/db', kind = 'StatefulSet', replicas = 3 }");
    let scenario = builder.set("app.c={ object = 'Deployment data/cache' }").build().unwrap();

    let pools = scenario.pools();
    assert_eq!(Vec::from_iter(pools.iter().map(|it| (&*it.name, it.nodes))), [("workers", 3), ("more", 2)]);
    assert_eq!(scenario.pool("more").as_ref(), pools.last());
    let workloads = scenario.workloads();
    let mut listed = Vec::from_iter(workloads.iter().map(|it| (&*it.name, &*it.id, it.replicas)));
    listed.sort_unstable();
    let expected = [
        ("a", "Deployment data/db", 2),
        ("agent", "agent", 5),
        ("b", "StatefulSet data/db", 3),
        ("c", "data/cache", 1),
        ("web", "web", 4),
    ];
    assert_eq!(listed, expected);
    assert_eq!(scenario.workload("data/cache").map(|it| it.replicas), Some(1));
    assert_eq!(scenario.workload("data/db"), None);

    let agrees = Invariant::always("agrees", move |state| {
        let has_pods = workloads.iter().all(|it| state.workload(&it.id).desired() == it.replicas);
        let has_nodes = pools.iter().all(|it| state.pool(&it.name).ready() == it.nodes);
        !state.time().is_zero() || has_pods && has_nodes
    });
    let outcome = scenario.with_invariant(agrees).run(1).unwrap();
    assert!(outcome.invariants[0].holds, "{:?}", outcome.reasons);
}

/// Compares variants with these surges, under a quota of one extra node.
fn compare_surges(surges: &[(&str, u32)]) -> Comparison {
    let quota = Invariant::always("quota", |state| state.extra_nodes() <= 1);
    let base = cluster().invariant(quota).build().expect("the scenario is valid");
    let mut variants = Vec::new();
    for (name, surge) in surges {
        let scenario = cluster().set(&format!("strategy.max_surge={surge}")).build();
        variants.push(Variant::new(name, scenario.expect("the variant is valid")));
    }
    base.compare_with(&variants, &CompareOptions::default().seeds(8)).expect("the comparison runs")
}

#[test]
fn a_comparison_passes_with_a_winner_that_holds() {
    let compared = compare_surges(&[("fast", 3), ("slow", 1)]);
    assert_eq!(compared.verdict(), Verdict::Holds);
    compared.ensure_holds().unwrap();
    compared.variant("slow").unwrap().ensure_holds().unwrap();
    assert!(compared.variant("fast").unwrap().ensure_holds().is_err());
    assert!(compared.variant("fats").is_none());
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_comparison_of_refuted_variants_is_refuted() {
        let compared = compare_surges(&[("fast", 2), ("faster", 3)]);
        assert_eq!(compared.verdict(), Verdict::Refuted);
        let error = compared.ensure_holds().unwrap_err();
        assert_eq!(error.verdict(), Verdict::Refuted);
        assert!(error.to_string().contains("variant `faster` is REFUTED\n  quota: violated on 8 seeds"), "{error}");
    }

    #[test]
    fn a_comparison_without_a_winner_does_not_pass() {
        let compared = compare_surges(&[("one", 1), ("same", 1)]);
        assert_eq!(compared.verdict(), Verdict::Holds);
        let error = compared.ensure_holds().unwrap_err();
        assert_eq!(error.verdict(), Verdict::Undecided);
        assert!(error.to_string().contains("no winner"), "{error}");
    }
}
