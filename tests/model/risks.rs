//! Tests how a proof decides whether harm under a fault is a flaw of the upgrade plan or a risk that no plan avoids,
//! and how it estimates the probability of harm.

use rollproof::internals::advise::advise;
use rollproof::internals::binomial::clopper_pearson;
use rollproof::internals::{scenario, shipped};
use rollproof::results::{FailureRate, HarmMetric};
use rollproof::{AdviseOptions, CertificateFile, Proof, ProveOptions, Scenario, Verdict};

use crate::common::{exec_options, owned_strings, parse, prove, run};

fn fault_tolerant_scenario(strategy: &str, overrides: &[&str]) -> Scenario {
    let overrides = owned_strings(overrides);
    let text = shipped::find("fault-tolerant").map_or("", |shipped| shipped.text);
    scenario::parse("tolerant.toml", text, &overrides, Some(strategy)).unwrap_or_else(|refused| panic!("{refused}"))
}

fn proof_request_for_fault_kind(kind: &str) -> ProveOptions {
    ProveOptions::default().kinds(&[kind]).expect("the kind exists").bound(0.2).static_checks(false)
}

fn run_proof(scenario: &Scenario, request: &ProveOptions) -> Proof {
    prove(scenario, request, &mut exec_options(2)).unwrap_or_else(|failed| panic!("{failed}"))
}

#[test]
fn pdb_violations_are_attributed_to_the_upgrade_only_not_to_faults() {
    let delete = |pod| format!("{{kind='pod-delete',target='web-{pod}',at='10s'}}");
    let faults = format!("fault=[{},{}]", delete(0), delete(1));
    let outcome = run(&fault_tolerant_scenario("kubeadm", &[&faults]), 1);
    assert_eq!((outcome.pods.min_ready["web"], outcome.pdb_violations), (1, 0));
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_node_failure_during_a_leader_failover_is_tolerated_unless_limits_are_strict() {
        let (plan, ask) = (fault_tolerant_scenario("kubeadm", &[]), proof_request_for_fault_kind("node-power-off"));
        let proof = run_proof(&plan, &ask);
        assert_eq!((proof.verdict, proof.risks.flaws.len()), (Verdict::Holds, 0), "{:#?}", proof.risks.flaws);
        assert_eq!(proof.levels[0].summary, "zero downtime without faults");
        let risk = &proof.risks.residual_risks[0];
        assert_eq!(risk.id, "unavoidable/node-power-off");
        assert!(risk.window_s > Some(0.0) && risk.worst.unavoidable_s > risk.worst.control_s, "{risk:#?}");

        let stored = rollproof::to_json(&CertificateFile::new(&plan, &ask, &proof));
        let read = |text: &str| CertificateFile::from_json(text).unwrap().verify().unwrap().discrepancy;
        assert_eq!(read(&stored), None);
        assert!(read(&stored.replace("unavoidable/node-power-off", "other")).is_some());

        let limit = format!("objective.faults.1.max_exposed='{}s'", risk.worst.control_s.unwrap() as u64 + 21);
        for set in ["strict=true", &limit] {
            assert_eq!(run_proof(&fault_tolerant_scenario("kubeadm", &[set]), &ask).verdict, Verdict::Refuted, "{set}");
        }
    }

    #[test]
    fn one_pod_crash_fails_a_two_replica_workload_and_a_third_replica_is_the_tested_fix() {
        let proof = run_proof(
            &fault_tolerant_scenario("kubeadm", &["app.web.replicas=2", "app.web.pre_stop='5s'"]),
            &proof_request_for_fault_kind("pod-crash"),
        );
        assert_eq!(
            proof.levels.iter().map(|level| level.verdict).collect::<Vec<_>>(),
            [Some(Verdict::Holds), Some(Verdict::Refuted), None]
        );
        let flaw = proof.risks.flaws.iter().find(|flaw| flaw.id == "total-outage/web").unwrap();
        assert_eq!((flaw.worst.measure, flaw.worst.control_s), (HarmMetric::TotalOutage, Some(0.0)));
        let fix = flaw.fix.as_ref().unwrap();
        assert!(fix.tested && fix.set.contains(&"app.web.replicas=3".to_owned()), "{fix:?}");
        let found = proof.counterexample.unwrap();
        let replay = parse("replay.toml", &found.scenario, &[]);
        assert_eq!(run(&replay, found.seed).verdict, Verdict::Refuted);
    }

    #[test]
    fn loss_caused_by_a_drain_is_never_tolerated_even_after_a_control_plane_surge() {
        let proof = run_proof(
            &fault_tolerant_scenario("cluster-api", &["app.web.pre_stop='5s'"]),
            &proof_request_for_fault_kind("controller-manager-crash"),
        );
        let flaw = &proof.risks.flaws[0];
        assert_eq!((&*flaw.id, flaw.cause), ("time-at-risk/web/control-plane", Some("slow-endpoint-update")));
    }

    #[test]
    fn estimated_chance_of_harm_agrees_with_random_runs_at_a_high_failure_rate() {
        const RANDOM_RUN_COUNT: u64 = 600;
        let three = ["cluster.control_plane.replicas=3", "node_pool.workers.upgrade=false"];
        let ask = proof_request_for_fault_kind("etcd-member-stop").bound(0.005);
        let mut risks = run_proof(&fault_tolerant_scenario("kops", &three), &ask).risks;
        risks.assume(FailureRate::MtbfS(2.0 * 3600.0));
        let [low, high] = risks.flaw_total.unwrap().chance_interval;
        let plain = fault_tolerant_scenario(
            "kops",
            &[three[0], three[1], "fault=[{kind='etcd-member-stop',target='each',every='2h'}]"],
        );
        let hits = (1..=RANDOM_RUN_COUNT).filter(|seed| run(&plain, *seed).etcd.unwrap().quorum_breaks > 0).count();
        let observed = clopper_pearson(hits as u64, RANDOM_RUN_COUNT, 0.95);
        assert!(hits > 30 && high < 3.0 * low, "{hits} hits; {low} to {high}");
        assert!(low <= observed.high && observed.low <= high, "{observed:?}; {low} to {high}");
    }

    #[test]
    fn advice_with_one_fault_adds_control_plane_nodes() {
        let text = "schema = 1\ncluster.version = { from = '1.35.4', to = '1.36.2' }\nstrategy.name = 'kops'\n";
        let scenario = parse("three.toml", text, &[]);
        let question = AdviseOptions::default().seeds(4).faults(1);
        let advice = advise(&scenario, &question, &mut exec_options(2)).unwrap();
        let changes: Vec<_> = advice.changes.iter().map(|change| (&*change.path, &*change.value)).collect();
        assert_eq!((advice.verdict, changes), (Verdict::Holds, vec![("cluster.control_plane.replicas", "5")]));
    }

    #[test]
    fn kubelets_stuck_on_a_failed_api_server_are_blamed_on_the_load_balancer() {
        let sets = [
            "cluster.control_plane.load_balancer='elb-classic'",
            "cluster.version={from='1.34.3',to='1.35.1'}",
            // With the default, the ordinary replacement of an etcd member can already outlast it.
            "cluster.control_plane.controllers.node_monitor_grace=62s",
        ];
        let scenario = fault_tolerant_scenario("kubeadm", &sets);
        let proof = run_proof(&scenario, &proof_request_for_fault_kind("etcd-corrupt-data").bound(0.01));
        let flaw = &proof.risks.flaws[0];
        assert_eq!((&*flaw.id, flaw.cause), ("total-outage/web/control-plane", Some("stranded-kubelets")));
        let fix = flaw.fix.as_ref().unwrap();
        assert!(fix.tested && fix.set.iter().all(|set| set.contains("control_plane.load_balancer")), "{fix:?}");
    }

    #[test]
    fn an_api_outage_is_not_tolerated_as_an_unavoidable_leader_failover() {
        let scenario =
            fault_tolerant_scenario("kops", &["cluster.control_plane={replicas=1}", "objective.quorum_breaks='any'"]);
        let proof = run_proof(&scenario, &proof_request_for_fault_kind("memory-kill"));
        assert!(proof.risks.flaws.iter().any(|flaw| flaw.id == "time-at-risk/web"), "{:#?}", proof.risks);
    }
}
