//! Tests which workloads `cluster.slow_start` slows when the user sets it, and when a search does.

use rollproof::{App, Invariant, Pool, Scenario, ScenarioBuilder, Span, Traffic, Verdict};

fn without_pdb() -> ScenarioBuilder {
    let users = Traffic::new("users").from("pool:clients").rps(20);
    let web = App::new("web").replicas(2).pre_stop("10s").readiness("2s", 2).on_sigterm("drain");
    Scenario::builder("team")
        .version("1.35.4", "1.36.2")
        .pool(Pool::new("workers", 3))
        .pool(Pool::new("clients", 1).for_clients())
        .app(web.traffic(users))
        .strategy("gke-surge")
        .set("cluster.placement=packed")
}

fn has_slow_workload(scenario: &Scenario) -> bool {
    scenario.spec().apps.iter().any(|app| app.start_up.max() == Some(Span::secs(60)))
}

#[test]
fn a_built_workload_starts_slowly_only_on_request() {
    assert_eq!(without_pdb().build().unwrap().search_runs(4).unwrap().verdict, Verdict::Holds);
    let slow = without_pdb().set("cluster.slow_start=true").build().unwrap();
    assert_eq!(slow.run(1).unwrap().verdict, Verdict::Refuted);
    let resolved = Scenario::from_toml(rollproof::internals::scenario::resolved(&slow)).unwrap();
    assert!(has_slow_workload(&resolved));
}

#[test]
fn a_stated_start_up_or_a_pdb_exempts_a_workload() {
    for change in ["app.web.start_up=500ms", "app.web.pdb.max_unavailable=1"] {
        let scenario = without_pdb().set("cluster.slow_start=true").set(change).build().unwrap();
        assert!(!has_slow_workload(&scenario), "{change}");
    }
}

#[test]
fn a_closure_slows_even_a_workload_that_its_pdb_protects() {
    let imported = Scenario::from_manifests(&["scenarios/shop-fixed"], &Default::default()).unwrap();
    let searched = imported.to_builder().set("cluster.slow_start=search").build().unwrap();
    assert!(!has_slow_workload(&searched));
    let sum = Invariant::always("one down", |state| state.workloads().map(|it| it.unavailable()).sum::<u32>() <= 1);
    assert!(has_slow_workload(&searched.with_invariant(sum)));
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_search_that_slows_only_the_imported_workload_replays() {
        let imported = Scenario::from_manifests(&["scenarios/shop/web.yaml"], &Default::default()).unwrap();
        let mixed = imported.to_builder().app(App::new("batch").replicas(2));
        let mixed = mixed.set("app.web.pdb=none").set("app.web.pre_stop=20s").set("cluster.placement=packed");
        let scenario = mixed.build().unwrap();
        let outcome = scenario.search_runs(4).unwrap();
        assert_eq!(outcome.overrides, ["cluster.slow_start=search", "cluster.busy_proxy=true"]);

        let busy = || scenario.to_builder().set("cluster.busy_proxy=true");
        let digest = |change| busy().set(change).build().unwrap().run(outcome.seed).unwrap().digest;
        assert_eq!(digest("cluster.slow_start=search"), outcome.digest);
        assert_ne!(digest("cluster.slow_start=true"), outcome.digest);
    }
}
