//! Under faults, a cause has its evidence in the run, and a fix names only what the scenario lacks.

use rollproof::results::Risk;
use rollproof::{Finding, ProveOptions, Scenario, Verdict};

use crate::common::{assert_contains, parse};

const CLUSTER: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.36.2" }
node_pool = [{ name = "workers", count = 4 }, { name = "clients", count = 1, upgrade = false, runs_apps = false }]
"#;
const SAFE: &str = r#"
start_up = "20s"
pre_stop = "30s"
grace = "90s"
readiness.period = "5s"
on_sigterm = "drain"
pdb.max_unavailable = 1
spread = "one-per-host"
traffic.users = { from = "pool:clients", rps = 5 }
"#;
const STORE: &str = "kind = 'StatefulSet'\nreplicas = 3\nreplication.quorum = 'majority'";

fn scenario(strategy: &str, app: &str, overrides: &[&str]) -> Scenario {
    let app = if app.is_empty() { String::new() } else { format!("[app.db]\n{app}{SAFE}") };
    parse("blame.toml", &format!("{CLUSTER}strategy.name = '{strategy}'\n{app}"), overrides)
}

fn finding(scenario: &Scenario, id: &str) -> Finding {
    let findings = scenario.run(1).expect("a run").findings;
    findings.iter().find(|it| it.id == id).unwrap_or_else(|| panic!("no {id} in {findings:#?}")).clone()
}

fn flaws(scenario: &Scenario, kind: &str, faults: u32) -> Vec<Risk> {
    let options = ProveOptions::default().kinds(&[kind]).expect("a kind").faults(faults).bound(0.2);
    scenario.prove(&options).expect("a proof").risks.flaws
}

#[test]
fn a_fault_is_not_blamed_for_what_the_plan_does_anyway() {
    for fault in ["kind='bad-image',target='workers'", "kind='zone-outage',target='zone-1',lasting='1s'"] {
        let plan = scenario("masters-parallel", "", &[&format!("fault=[{{{fault},at='0s'}}]")]);
        let lost = finding(&plan, "outage:etcd-quorum");
        assert_eq!((lost.cause, lost.details), ("quorum-lost", None), "{fault}");
    }
}

#[test]
fn of_several_faults_the_one_that_the_harm_needs_is_blamed() {
    let stop = "{kind='etcd-member-stop',target='master-2',at='10s',lasting='1m'}";
    let other = "{kind='etcd-member-stop',target='master-3',at='20s',lasting='1m'}";
    let harmless = "{kind='kubelet-restart',target='workers-1',at='20s'}";
    let plan = scenario("kubeadm", "", &["strategy.start='5m'", &format!("fault=[{stop},{other},{harmless}]")]);
    let details = finding(&plan, "outage:etcd-quorum").details;
    assert_eq!(details.as_deref(), Some("It follows the injected fault etcd-member-stop at master-3."));
}

#[test]
fn a_spread_workload_is_not_told_to_spread_against_a_fault() {
    let plan = scenario("gke-surge", "replicas = 3", &["fault=[{kind='pod-crash',target='db-0',at='10s'}]"]);
    let errors = finding(&plan, "errors:db");
    assert_eq!((errors.cause, &*errors.fix), ("injected-fault", "retry in clients. No upgrade setting prevents this"));
}

#[test]
fn an_eviction_on_a_stale_status_is_not_called_a_deletion() {
    let managers = "{kind='controller-manager-crash',target='each',at='master-3:booting',lasting='1m'}";
    let pod = "{kind='pod-crash',target='db-1',at='master-3:booting',offset='10s'}";
    let plan =
        scenario("kubeadm", "replicas = 4", &[&format!("fault=[{managers},{pod}]"), "objective.laws=['budget']"]);
    assert_eq!(finding(&plan, "violation:db").cause, "stale-pdb-status");
}

#[test]
fn a_node_that_is_stopped_after_its_drain_timed_out_is_not_blamed_on_readiness() {
    let fault = "fault=[{kind='kubelet-start-failure',target='workers-1',at='22m'}]";
    let plan = scenario("eks-managed", STORE, &["app.db.volume={}", fault]);
    assert_eq!(finding(&plan, "outage:db").cause, "drain-overridden");
}

#[test]
fn more_members_are_not_advised_against_the_loss_of_all_nodes() {
    let plan = scenario("gke-surge", STORE, &["fault=[{kind='node-power-off',target='each',at='10s'}]"]);
    assert_eq!(finding(&plan, "outage:db").cause, "injected-fault");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_loss_of_quorum_is_one_flaw_whose_tested_fix_has_five_members_and_room_for_them() {
        let plan = scenario("gke-surge", STORE, &["app.db.pdb={min_available=2}"]);
        let flaws = flaws(&plan, "pod-crash", 1);
        assert!(flaws.len() > 1 && flaws.iter().all(|it| it.group.as_deref() == Some("app-quorum")), "{flaws:#?}");
        assert!(flaws[0].worst.harm_s > 0.0);
        let fix = flaws[0].fix.as_ref().expect("a fix");
        let set = ["app.db.replicas=5", "node_pool.workers.count=6", "app.db.pdb={ max_unavailable = 1 }"];
        assert!(fix.tested && fix.set == set, "{fix:?}");
    }

    #[test]
    fn advice_against_one_fault_gives_a_quorum_five_members() {
        let plan = scenario("gke-surge", STORE, &["node_pool.workers.count=6"]);
        let advice = plan.advise(&rollproof::AdviseOptions::default().seeds(4).faults(1)).expect("advice");
        assert_eq!(advice.verdict, Verdict::Holds, "{:#?}", advice.remains);
        assert!(advice.changes.iter().any(|it| it.path == "app.db.replicas" && it.value == "5"));
    }

    #[test]
    fn seven_members_are_the_tested_fix_against_two_faults() {
        let plan = scenario("kubeadm", "", &["cluster.control_plane.replicas=5", "node_pool.workers.upgrade=false"]);
        let fix = flaws(&plan, "etcd-member-stop", 2).remove(0).fix.expect("a fix");
        assert!(fix.tested && fix.set == ["cluster.control_plane.replicas=7"], "{fix:?}");
    }

    #[test]
    fn kubespray_is_not_told_that_more_members_suffice() {
        for members in [3, 5] {
            let size = format!("cluster.control_plane.replicas={members}");
            let plan = scenario("kubespray", "", &[&size, "accept=['violation:version-skew']"]);
            let flaw = flaws(&plan, "node-power-off", 1).remove(0);
            assert_eq!(flaw.cause, Some("etcd-half-restarted"));
            let fix = flaw.fix.expect("a fix").description;
            assert_contains(&fix, "one member at a time");
            assert_eq!(fix.contains("five etcd members"), members == 3, "{fix}");
        }
    }

    #[test]
    fn two_terminating_pods_are_not_blamed_on_a_slow_endpoint_update() {
        let flaws = flaws(&scenario("aks-rolling", "replicas = 2", &[]), "pod-delete", 1);
        assert!(!flaws.is_empty() && flaws.iter().all(|it| it.cause == Some("no-spare-replica")), "{flaws:#?}");
    }
}
