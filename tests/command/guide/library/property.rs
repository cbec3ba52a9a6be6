use proptest::prelude::ProptestConfig;
use rollproof::cases::{cases_of, variations};
use rollproof::{ImportOptions, Scenario};

fn shop() -> Scenario {
    let options = ImportOptions::default();
    Scenario::from_manifests(&["scenarios/shop-fixed"], &options).expect("valid manifests")
}

rollproof::check! {
    #![proptest_config(ProptestConfig::with_cases(16))]
    fn variations_survive_an_upgrade(case in cases_of(variations(&shop()))) {
        case.run()?.ensure_holds()?;
    }
}
