//! A provider's control plane keeps its documented availability, and its faults are not blamed on workloads.

use rollproof::internals::Fact;
use rollproof::results::UpgradeResult;
use rollproof::{Proof, ProveOptions, Scenario};

use crate::common::{
    GRACEFUL_WEB_TOML, by_tier, client_pool_toml, event_times, exec_options, parse, prove, run, run_traced,
};

const ZONAL: &str = "cluster.control_plane.replicas=1";

fn cluster(strategy: &str, overrides: &[&str]) -> Scenario {
    let text = format!(
        "schema = 1\ncluster.version = {{ from = '1.33.5', to = '1.34.1' }}\nstrategy.name = '{strategy}'\n\
         [[node_pool]]\nname = 'workers'\ncount = 3\nzones = 3\n{}\n{GRACEFUL_WEB_TOML}\n\
         traffic.users = {{ from = 'pool:clients', rps = 10 }}",
        client_pool_toml(1)
    );
    parse("managed.toml", &text, overrides)
}

fn zone_fault(kind: &str, zone: u32, minute: u32) -> String {
    format!("fault=[{{ kind = '{kind}', target = 'zone-{zone}', at = '{minute}m' }}]")
}

fn proof(scenario: &Scenario, kind: &str) -> Proof {
    let options = ProveOptions::default().kinds(&[kind]).expect("the kind exists").bound(0.5).static_checks(false);
    prove(scenario, &options, &mut exec_options(2)).unwrap_or_else(|failed| panic!("{failed}"))
}

#[test]
fn a_regional_control_plane_survives_a_zone_failure_during_its_upgrade() {
    for strategy in ["eks-managed", "gke-surge", "aks-rolling", "gardener-mcm"] {
        for (kind, minute) in [("zone-outage", 3), ("zone-outage", 4), ("zone-cut", 7)] {
            for zone in 1..=by_tier(1, 3) {
                let outcome = run(&cluster(strategy, &[&zone_fault(kind, zone, minute)]), 1);
                assert!(outcome.api.longest_gap_s < 1.0, "{strategy}, {kind} of zone {zone}: {:?}", outcome.api);
            }
        }
    }
}

#[test]
fn a_zonal_control_plane_is_down_during_its_upgrade_and_with_its_zone() {
    let gap = |fault: &str| run(&cluster("gke-surge", &[ZONAL, fault]), 1).api.longest_gap_s;
    assert!((30.0..900.0).contains(&gap(&zone_fault("zone-outage", 2, 5))));
    assert!(gap(&zone_fault("zone-outage", 1, 5)) >= 1800.0);
}

/// A zone without a Ready node is evicted at the normal rate, but one with a few Ready nodes left is not evicted.
#[test]
fn a_surviving_control_plane_does_not_stop_evictions_from_a_failed_zone() {
    let idle = ["cluster.control_plane.managed='eks'", "cluster.version.to='1.33.5'", "limits.horizon='15m'"];
    let sizes = ["node_pool.workers.count=9", "app.web.replicas=9", "limits.tail='15m'"];
    let scenario = cluster("none", &[&idle[..], &sizes, &[&zone_fault("zone-outage", 2, 1)]].concat());
    let (_, trace) = run_traced(&scenario, 1);
    assert!(!event_times(&trace, |fact| matches!(fact, Fact::PodStarted { .. })).is_empty());
}

#[test]
fn the_users_quota_does_not_fail_the_providers_upgrade() {
    let fault = "fault=[{ kind = 'quota-refused', at = '1s', lasting = 'never' }]";
    let outcome = run(&cluster("eks-managed", &["node_pool.workers.upgrade=false", fault]), 1);
    assert_eq!(outcome.upgrade.result, UpgradeResult::Completed);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_fault_in_a_managed_control_plane_is_a_residual_risk() {
        let small = ["node_pool.workers.count=2", "app.web.replicas=2"];
        let risks = proof(&cluster("gke-surge", &small), "api-cut").risks;
        assert!(risks.flaws.is_empty(), "{:#?}", risks.flaws);
        assert!(risks.residual_risks.iter().any(|risk| risk.id == "provider"), "{:#?}", risks.residual_risks);
    }
}
