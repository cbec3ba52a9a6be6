//! Tests which invariants the library checks in the variants of a comparison.

use rollproof::results::VariantResult;
use rollproof::{App, CompareOptions, Invariant, Pool, Scenario, ScenarioBuilder, SearchError, Variant, Verdict};

/// Adds a limit on the extra nodes, named `quota`.
type Quota = fn(ScenarioBuilder, u32) -> ScenarioBuilder;

const QUOTAS: [Quota; 2] = [limit, condition];

fn limit(builder: ScenarioBuilder, max: u32) -> ScenarioBuilder {
    builder.set(&format!("invariant.quota={{ measure = 'extra-nodes', max = {max} }}"))
}

fn condition(builder: ScenarioBuilder, max: u32) -> ScenarioBuilder {
    builder.invariant(Invariant::always("quota", move |state| state.extra_nodes() <= max))
}

fn surge(nodes: u32) -> ScenarioBuilder {
    let cluster = Scenario::builder("shop").version("1.35.4", "1.36.2").pool(Pool::new("workers", 2).zones(1));
    cluster.strategy("gke-surge").set(&format!("strategy.max_surge={nodes}"))
}

fn row(base: ScenarioBuilder, variant: ScenarioBuilder) -> Result<VariantResult, SearchError> {
    let variants = [Variant::new("other", variant.build().expect("the variant is valid"))];
    let base = base.build().expect("the scenario is valid");
    Ok(base.compare_with(&variants, &CompareOptions::default().seeds(1))?.rows.remove(0))
}

#[test]
fn a_variant_must_keep_the_invariants_of_the_scenario() {
    for quota in QUOTAS {
        assert_eq!(row(quota(surge(1), 1), surge(1)).unwrap().verdict, Verdict::Holds);
        let refuted = row(quota(surge(1), 1), surge(2)).unwrap();
        assert_eq!(refuted.verdict, Verdict::Refuted);
        assert_eq!(refuted.findings[0].id, "violation:quota");
    }
}

#[test]
fn an_invariant_that_both_state_is_reported_once() {
    for quota in QUOTAS {
        let refuted = row(quota(surge(1), 1), quota(surge(2), 1)).unwrap();
        assert_eq!((refuted.invariants.len(), refuted.findings.len()), (1, 1));
    }
}

#[test]
fn the_stricter_of_two_namesakes_refutes() {
    let pairs = [
        (limit(surge(1), 1), limit(surge(2), 9), "quota-base"),
        (limit(surge(1), 9), limit(surge(2), 1), "quota"),
        (limit(surge(1), 1), condition(surge(2), 9), "quota-base"),
        (condition(surge(1), 1), limit(surge(2), 9), "quota-base"),
        (condition(surge(1), 1), condition(surge(2), 9), "quota"),
    ];
    for (base, variant, violated) in pairs {
        let refuted = row(base, variant).unwrap();
        assert_eq!(refuted.verdict, Verdict::Refuted);
        assert_eq!(refuted.findings[0].id, format!("violation:{violated}"));
    }
}

#[test]
fn a_namesake_does_not_satisfy_sometimes() {
    let base = surge(1).invariant(Invariant::sometimes("seen", |_| false));
    let variant = surge(1).invariant(Invariant::sometimes("seen", |_| true));
    assert_eq!(row(base, variant).unwrap().verdict, Verdict::Undecided);
}

#[test]
fn an_invariant_that_selects_nothing_in_a_variant_is_an_error() {
    let web = surge(1).app(App::new("web").replicas(2));
    let by_limit = web.clone().set("invariant.up={ measure = 'ready-pods', of = 'we*', min = 1 }");
    let error = row(by_limit, surge(1)).unwrap_err().to_string();
    assert!(error.contains("variant `other`") && error.contains("invariant `up`"), "{error}");

    let by_condition = web.invariant(Invariant::always("up", |state| state.workload("web").unavailable() <= 1));
    let error = row(by_condition, surge(1)).unwrap_err().to_string();
    assert!(error.contains("invariant `up`"), "{error}");
}
