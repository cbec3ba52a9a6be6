//! An exemption, a shortcut or a guess for one workload hides nothing about another.

use rollproof::results::WorkloadStatus;
use rollproof::{BaselineFile, ImportOptions, Outcome, ProveOptions, Scenario, Verdict};

use crate::common::servers::{APART, SPREAD, Server, manifests, shared_pdb};
use crate::common::{flow_style_manifest, import_with_options, owned_strings, scaled, trusting};

fn scenario(yaml: &str, strategy: &str, overrides: &[&str], accept: &[&str]) -> Scenario {
    trusting(scenario_as_is(yaml, strategy, overrides, accept))
}

fn scenario_as_is(yaml: &str, strategy: &str, overrides: &[&str], accept: &[&str]) -> Scenario {
    let text = import_with_options(yaml, &ImportOptions { to: Some("1.35".into()), ..Default::default() }).scenario;
    let scenario = rollproof::internals::scenario::parse("set.toml", &text, &owned_strings(overrides), Some(strategy));
    scenario.and_then(|it| it.accepting(&owned_strings(accept))).unwrap_or_else(|refused| panic!("{refused}"))
}

fn status(outcome: &Outcome, id: &str) -> WorkloadStatus {
    outcome.workload(id).unwrap_or_else(|| panic!("no workload {id}")).status
}

#[test]
fn a_shared_budget_still_blocks_the_workload_that_is_not_accepted() {
    for rule in ["maxUnavailable: 0", "minAvailable: 4", "minAvailable: 100%"] {
        let yaml = manifests(&[Server::sharing("orders", 2), Server::sharing("billing", 2)]) + &shared_pdb(rule);
        let run = |accept| scenario(&yaml, "eks-managed", &[], accept).run(1).expect("the scenario runs");
        let one = run(&["blocks:shop/orders"]);
        assert_eq!(status(&one, "shop/orders"), WorkloadStatus::Accepted, "{rule}");
        assert_eq!(one.workload("shop/billing").expect("a workload").findings, ["blocks:shop/billing"], "{rule}");
        assert_eq!(run(&["blocks:shop/orders", "blocks:shop/billing"]).verdict, Verdict::Holds, "{rule}");
    }
}

#[test]
fn the_caller_of_a_harmed_workload_is_not_safe() {
    let yaml = manifests(&[Server::sound("web"), Server::single("cache")]);
    let calls = ["app.cache.traffic.web={from='app:web',rps=10}"];
    let caller = |accept| status(&scenario(&yaml, "eks-managed", &calls, accept).run(1).expect("it runs"), "shop/web");
    assert_eq!([caller(&[]), caller(&["outage:shop/cache"])], [WorkloadStatus::Harmed, WorkloadStatus::Accepted]);
}

#[test]
fn an_accepted_blocker_does_not_hide_that_gke_deletes_its_pods_with_the_blue_pool() {
    let yaml = Server::sharing("orders", 2).yaml() + &shared_pdb("minAvailable: 2");
    let run = |strategy| scenario(&yaml, strategy, &[], &["blocks:shop/orders"]).run(1).expect("the scenario runs");
    assert_eq!(run("gke-surge").verdict, Verdict::Holds);
    let deleted = run("gke-blue-green");
    assert_eq!(deleted.verdict, Verdict::Refuted);
    assert_eq!(status(&deleted, "shop/orders"), WorkloadStatus::Harmed);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn an_id_that_names_two_harmed_workloads_is_a_gap() {
        let verdict = |namesake: &str, accept: &[&str]| {
            let yaml = Server::single("redis").yaml() + namesake;
            scenario(&yaml, "eks-managed", &[], accept).run(1).expect("the scenario runs").verdict
        };
        let stateful = |server| Server { kind: "StatefulSet", ..server }.yaml();
        let [sound, single] = [Server::sound("redis"), Server::single("redis")].map(stateful);
        assert_eq!(verdict(&sound, &["outage:shop/redis"]), Verdict::Holds);
        assert_eq!(verdict(&single, &["outage:shop/redis"]), Verdict::Undecided);
        assert_eq!(verdict(&single, &["outage:StatefulSet shop/redis"]), Verdict::Refuted);
        assert_eq!(
            verdict(&single, &["outage:StatefulSet shop/redis", "outage:Deployment shop/redis"]),
            Verdict::Holds
        );
        let elsewhere = Server { namespace: "zoo", ..Server::single("redis") }.yaml();
        assert_eq!(verdict(&elsewhere, &["outage:redis", "outage:zoo/redis"]), Verdict::Undecided);
    }

    #[test]
    fn a_baseline_check_needs_a_proof_that_went_on_past_its_flaws() {
        let known = scenario(&Server::pair("web").yaml(), "eks-managed", &[], &[]);
        let whole = known.prove_past_findings(&pod_crashes()).expect("a proof");
        let mut baseline = BaselineFile::default();
        baseline.accept(&whole);
        let check = |proof| baseline.check(proof).expect("the options are the same").verdict;
        assert_eq!((whole.verdict, check(&whole)), (Verdict::Refuted, Verdict::Holds));
        assert_eq!(check(&known.prove(&pod_crashes()).expect("a proof")), Verdict::Undecided);
    }

    /// So many equal workloads that the search injects faults into only some of them.
    fn equal_pairs(count: u32) -> String {
        let copies = (1..count).map(|index| Server { namespace: "dev", ..Server::pair(&format!("a{index:02}")) });
        manifests(&copies.chain([Server::pair("pay")]).collect::<Vec<_>>())
    }

    fn pod_crashes() -> ProveOptions {
        ProveOptions::default().kinds(&["pod-crash"]).expect("a kind").bound(0.5)
    }

    #[test]
    fn an_accepted_workload_does_not_stand_in_for_one_that_is_not() {
        let proof =
            scenario(&equal_pairs(40), "eks-managed", &[], &["outage:dev/*"]).prove(&pod_crashes()).expect("a proof");
        assert_eq!(proof.workload("shop/pay").expect("a workload").findings, ["total-outage/pay"]);
    }

    #[test]
    fn a_flaw_of_one_workload_goes_to_all_that_it_stands_for() {
        let yaml = equal_pairs(scaled(20, 40));
        let proof = scenario(&yaml, "eks-managed", &[], &[]).prove(&pod_crashes()).expect("a proof");
        assert!(proof.risks.flaws.iter().any(|flaw| flaw.observed_in.is_some()));
        assert!(proof.workloads.iter().all(|workload| workload.status == WorkloadStatus::Harmed));
    }

    #[test]
    fn strict_tests_an_assumption_under_the_same_conditions_as_the_input() {
        let yaml = Server { pdb: None, sleep: 30, placement: APART, ..Server::pair("web") }.yaml();
        let search = |set| {
            let overrides = ["app.web.traffic.users.connections=new", set];
            scenario_as_is(&yaml, "kubeadm", &overrides, &[]).search_runs(8).expect("the scenario runs")
        };
        assert_eq!(search("node_pool.workers.count=2").verdict, Verdict::Refuted);
        let strict = search("strict=true");
        let node_count = strict.caveats.assumptions.iter().find(|it| it.id == "node-count").expect("it is assumed");
        assert_eq!((strict.verdict, node_count.flips_verdict), (Verdict::Undecided, Some(true)));
    }

    #[test]
    fn a_larger_assumed_pool_hides_no_outage_of_a_refuted_plan() {
        let unprotected =
            |name, replicas, placement| Server { replicas, pdb: None, sleep: 20, placement, ..Server::sound(name) };
        for [first, second, third] in [["web", "api", "cart"], ["kappa", "gamma", "alpha"], ["zeta", "beta", "omega"]] {
            let yaml =
                manifests(&[unprotected(first, 2, ""), unprotected(second, 4, SPREAD), unprotected(third, 2, SPREAD)]);
            let outcome = scenario(&yaml, "eksctl", &[], &[]).search_runs(40).expect("the scenario runs");
            let stated =
                scenario(&yaml, "eksctl", &["node_pool.workers.count=3"], &[]).search_runs(40).expect("it runs");
            assert_eq!((outcome.verdict, outcome.workloads), (Verdict::Refuted, stated.workloads), "{first}");
        }
    }

    #[test]
    fn each_workload_has_the_status_that_its_evidence_earns() {
        let pod =
            "template: {metadata: {labels: {app: queue}}, spec: {containers: [{name: main, image: example.test/q:1}]}}";
        let spec = format!("spec: {{selector: {{matchLabels: {{app: queue}}}}, {pod}}}");
        let worker = flow_style_manifest("apps/v1", "Deployment", "name: queue, namespace: shop", &spec);
        let servers = [Server::sound("web"), Server::single("admin"), Server::single("cache"), Server::sound("gpu")];
        let gap = r#"gap=[{ id = "field:shop/gpu:resources", message = "m", fix = "f" }]"#;
        let scenario = scenario(&(manifests(&servers) + &worker), "eks-managed", &[gap], &["outage:shop/cache"]);
        let outcome = scenario.search_runs(4).expect("the scenario runs");
        let statuses = ["web", "admin", "cache", "gpu", "queue"].map(|name| status(&outcome, &format!("shop/{name}")));
        use WorkloadStatus::{Accepted, Harmed, NoClients, NotTested, Safe};
        assert_eq!(statuses, [Safe, Harmed, Accepted, NotTested, NoClients]);
        let proof = scenario.prove(&pod_crashes()).expect("a proof");
        assert_eq!(
            proof.workload("Deployment shop/web").map(|web| web.status),
            Some(NotTested),
            "no fault was injected"
        );
    }
}
