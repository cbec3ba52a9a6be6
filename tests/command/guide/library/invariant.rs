use rollproof::{ImportOptions, Invariant, Scenario};

#[test]
fn web_keeps_two_pods() -> Result<(), Box<dyn std::error::Error>> {
    let two_pods = Invariant::always("web has two Ready pods", |state| {
        state.workload("shop/web").ready() >= 2
    });
    let options = ImportOptions::default();
    let scenario = Scenario::from_manifests(&["scenarios/shop-fixed"], &options)?;
    Ok(scenario.with_invariant(two_pods).search_runs(8)?.ensure_holds()?)
}
