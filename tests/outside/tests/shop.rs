//! Tests of the example downstream crate.

use outside::{CABLE, ROLL, keeps, shop};
use proptest::prelude::Strategy;
use rollproof::cases::cases_of;
use rollproof::{Fault, Verdict};

#[test]
fn two_replicas_keep_one_pod_ready_but_not_both() {
    let plan = shop(3, 2).build().expect("the scenario is valid");
    let holds = plan.clone().with_invariant(keeps(1)).run(1).expect("the scenario runs");
    assert_eq!(holds.verdict, Verdict::Holds, "{:?}", holds.reasons);
    let refuted = plan.with_invariant(keeps(2)).run(1).expect("the scenario runs");
    assert_eq!(refuted.verdict, Verdict::Refuted);
    assert_eq!(refuted.reasons[0].invariant(), "the shop keeps its pods");
}

#[test]
fn custom_strategy_keeps_two_pods_only_with_one_worker_at_a_time() {
    let roll = |at_once: u32| {
        let plan = shop(4, 3).custom_strategy(&ROLL).set(&format!("strategy.workers_at_once={at_once}"));
        plan.set("app.shop.pdb.max_unavailable=2").invariant(keeps(2)).build().expect("the scenario is valid")
    };
    assert_eq!(roll(1).run(1).expect("the scenario runs").verdict, Verdict::Holds);
    assert_eq!(roll(2).run(1).expect("the scenario runs").verdict, Verdict::Refuted);
}

#[test]
fn custom_network_disconnect_fault_loses_requests() {
    let pulled = Fault::new("pulled-cable").target("host-of:shop-0").at("2m");
    let outcome = shop(3, 2)
        .custom_fault(&CABLE)
        .fault(pulled)
        .build()
        .expect("the scenario is valid")
        .run(1)
        .expect("the scenario runs");
    assert!(outcome.requests.lost > 0, "{:?}", outcome.requests);
}

rollproof::check! {
    #![proptest_config(proptest::prelude::ProptestConfig::with_cases(16))]
    fn the_shop_loses_nothing_on_any_number_of_workers(case in cases_of((3..6_u32, 2..4_u32).prop_map(|(w, r)| shop(w, r)))) {
        let outcome = case.run()?;
        proptest::prop_assert_eq!(outcome.requests.lost, 0, "{:?}", outcome.reasons);
    }
}

rollproof::check! {
    #[should_panic(expected = "reproduce: rollproof run")]
    fn property_test_fails_for_a_single_replica_workload(case in cases_of((1..4_u32).prop_map(|pods| shop(3, pods)))) {
        let outcome = case.run()?;
        proptest::prop_assert_eq!(outcome.verdict, Verdict::Holds);
    }
}
