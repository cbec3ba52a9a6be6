use rollproof::{ImportOptions, Scenario};

#[test]
fn manifests_survive_an_upgrade() -> Result<(), Box<dyn std::error::Error>> {
    let options = ImportOptions::default();
    let scenario = Scenario::from_manifests(&["scenarios/shop-fixed"], &options)?;
    Ok(scenario.search()?.ensure_holds()?)
}
