//! Tests that a verdict fails an upgrade only for harm that the upgrade itself causes, and that the changes which
//! `advise` suggests fix it.

use rollproof::internals::advise::advise;
use rollproof::internals::{ExecOptions, scenario, shipped};
use rollproof::results::UpgradeResult;
use rollproof::{Advice, AdviseOptions, ProveOptions, Scenario, Verdict};

use crate::common::{self, exec_options, parse, prove, run};

/// A scenario with four workers, a client pool and a workload that loses no requests, followed by the TOML in
/// `extra_toml`.
fn lossless_scenario(strategy: &str, extra_toml: &str) -> Scenario {
    let text = format!(
        "schema = 1\nname = \"shop\"\n[cluster]\nversion = {{ from = \"1.33.1\", to = \"1.34.0\" }}\n\
         [[node_pool]]\nname = \"workers\"\ncount = 4\n\
         [[node_pool]]\nname = \"clients\"\ncount = 1\nupgrade = false\nruns_apps = false\nin_load_balancer = false\n\
         [app.web]\nreplicas = 2\nreadiness = {{}}\npre_stop = \"15s\"\non_sigterm = \"drain\"\nspread = \"hosts\"\n\
         pdb = {{ max_unavailable = 1 }}\ntraffic.users = {{ from = \"pool:clients\", rps = 50 }}\n\
         [strategy]\nname = \"{strategy}\"\n{extra_toml}"
    );
    parse("shop.toml", &text, &[])
}

fn run_advise(scenario: &Scenario, keep: &[&str]) -> Advice {
    let question = AdviseOptions::default().seeds(20).keep(keep);
    advise(scenario, &question, &mut exec_options(2)).expect("the search ends")
}

#[test]
fn unreached_concurrency_limit_does_not_change_the_result() {
    let plan = lossless_scenario("eks-managed", "");
    let text = scenario::document(&plan).replace("pre_stop = \"15s\"\n", "");
    let without = run(&parse("shop.toml", &text, &[]), 3);
    let with = run(&parse("shop.toml", &text, &["app.web.concurrency=1000000"]), 3);
    assert!(without.requests.lost > 0, "the baseline run loses requests");
    assert_eq!(with.requests, without.requests);
}

#[test]
fn evicted_bare_pod_violates_availability_even_without_clients() {
    let bare = "[app.worker]\nkind = \"Pod\"\n";
    let outcome = run(&lossless_scenario("eks-managed", bare), 1);
    assert_eq!(outcome.verdict, Verdict::Refuted);
    let reason =
        outcome.reasons.iter().find(|reason| reason.invariant == "availability").expect("availability is violated");
    assert!(reason.message.contains("worker has only 0 of 1 pods"), "{}", reason.message);
    assert_eq!(
        run(&lossless_scenario("eks-managed", "[app.worker]\n"), 1).verdict,
        Verdict::Holds,
        "a Deployment's pod is replaced"
    );
}

#[test]
fn long_quota_outage_delays_the_upgrade_without_stalling_it() {
    for lasting in ["20m", "33m", "36m", "2h"] {
        let fault = format!("[[fault]]\nkind = \"quota-refused\"\nat = \"9m\"\nlasting = \"{lasting}\"\n");
        let outcome = run(&lossless_scenario("gke-surge", &fault), 1);
        assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{lasting}: {:?}", outcome.upgrade.blocker);
    }
}

#[test]
fn setting_one_fault_objective_key_keeps_the_other_defaults() {
    let of = |keys: &str| {
        lossless_scenario("kops", &format!("[objective.faults.1]\n{keys}")).objective_with_faults()[0].1.clone()
    };
    let (empty, quorum) = (of(""), of("quorum_breaks = 2\n"));
    assert_eq!((empty.max_lost, quorum.quorum_breaks), (None, Some(2)));
    assert_eq!((quorum.max_lost, quorum.completion), (empty.max_lost, empty.completion));
    assert_eq!(of("max_lost = 3\n").completion, empty.completion);
}

fn single_fault_prove_options(kinds: &[&str]) -> ProveOptions {
    ProveOptions::default().kinds(kinds).expect("kinds").seeds(20).bound(0.2).confidence(0.9).static_checks(false)
}

#[test]
fn harm_that_a_fault_causes_without_an_upgrade_does_not_fail_the_upgrade() {
    let scenario = lossless_scenario("none", "[limits]\nhorizon = \"20m\"\n");
    let proof = prove(&scenario, &single_fault_prove_options(&["node-power-off", "pod-delete"]), &mut exec_options(2))
        .expect("the search ends");
    assert_eq!(proof.verdict, Verdict::Holds, "{}", proof.finding);
    let day = proof.without_upgrade.iter().find(|day| day.faults == "node-power-off").expect("the fault has a cost");
    assert!((30.0..240.0).contains(&day.exposed_s) && !day.lasts, "{day:?}");
}

#[test]
fn a_cluster_that_is_never_healthy_gets_no_advice_and_no_verdict() {
    let scenario = parse(
        "shop.toml",
        &scenario::document(&lossless_scenario("kops", "")),
        &["app.web.cpu=1900", "app.web.replicas=9"],
    );
    let failed = advise(&scenario, &AdviseOptions::default(), &mut exec_options(2)).expect_err("the pods do not fit");
    assert!(failed.to_string().contains("never became healthy"), "{failed}");
}

#[test]
fn advise_honours_the_stop_flag() {
    let stop = std::sync::atomic::AtomicBool::new(true);
    let mut work = ExecOptions { stop: &stop, ..exec_options(1) };
    let ended = advise(&lossless_scenario("kops", ""), &AdviseOptions::default(), &mut work);
    assert!(matches!(ended, Err(rollproof::results::SearchFailure::Stopped)), "{ended:?}");
}

/// A ReadWriteOnce volume attaches to only one node at a time. Source: kubernetes `attach_detach_controller.go`,
/// Multi-Attach error.
#[test]
fn two_pods_with_one_volume_on_two_nodes_are_never_healthy() {
    let scenario = lossless_scenario("kops", "[app.ci]\nreplicas = 2\nspread = \"one-per-host\"\nvolume = {}\n");
    let scenario = parse("shop.toml", &scenario::document(&scenario), &["node_pool.workers.zones=1"]);
    let ran = rollproof::internals::sim::run(&scenario, 1, rollproof::internals::RunOptions::default());
    let error = ran.map(|_| "it runs").expect_err("the second pod stays Pending").to_string();
    assert!(error.contains("one ReadWriteOnce volume, which is attached to another node"), "{error}");
}

/// A kubelet that loses its connection between posting a pod's status and seeing the watch event must still correct the
/// pod's Ready condition after it reconnects.
#[test]
fn pod_that_became_ready_just_before_a_node_partition_is_ready_after_it() {
    let text = scenario::document(&lossless_scenario("none", "[limits]\nhorizon = \"15m\"\n"));
    let alone = ["app.web.replicas=1", "app.web.restart_at=\"2m\""];
    let calm = common::finished(&parse("shop.toml", &text, &alone), 1, true);
    let ready = |record: &&rollproof::internals::ObservedEvent| {
        record.at.secs_f64() > 121.0 && matches!(record.fact, rollproof::internals::Fact::PodReady { ready: true, .. })
    };
    let records = calm.trace.expect("a trace was requested").records;
    let at = records.iter().find(ready).expect("the new pod becomes Ready").at.nanos() / 1_000_000;
    for (machine, after) in (1..=4).flat_map(|machine| (0..30).step_by(3).map(move |after| (machine, after))) {
        let cut = format!("fault=[{{kind=\"node-link-cut\",target=\"workers-{machine}\",at=\"{}ms\"}}]", at + after);
        let outcome = run(&parse("shop.toml", &text, &[alone[0], alone[1], &cut]), 1);
        let lasting = outcome.reasons.iter().find(|reason| reason.invariant == "availability");
        assert!(lasting.is_none(), "workers-{machine} partitioned {after} ms after the pod was Ready: {lasting:?}");
    }
}

#[test]
fn advise_suggests_a_key_for_an_unknown_path_in_the_keep_option() {
    let scenario = lossless_scenario("eks-managed", "");
    let keep = ["app.web.replcas", "strategy", "app.web", "app.web.load_balancer.external_traffic_policy", "app"];
    let question = AdviseOptions::default().keep(&keep);
    let unknown = question.unknown(&scenario);
    assert_eq!(unknown.len(), 1, "{unknown:?}");
    assert!(unknown[0].contains("did you mean `app.web.replicas`?"), "{unknown:?}");
}

#[test]
fn strategy_selects_cloud_defaults_and_the_report_lists_them() {
    let balanced = "[app.shop]\nservice = \"LoadBalancer\"\n";
    let of = |strategy: &str| run(&lossless_scenario(strategy, balanced), 1).presets.join(", ");
    assert!(of("gke-surge").contains("`google` load balancers for Services"), "{}", of("gke-surge"));
    assert!(of("aks-rolling").contains("`azure` load balancers for Services"), "{}", of("aks-rolling"));
    assert!(of("gke-surge").contains("`gce` instances"), "{}", of("gke-surge"));
    assert_eq!(of("kops"), "");
    let own =
        run(&lossless_scenario("gke-surge", "[app.shop]\nservice = \"LoadBalancer\"\nload_balancer = \"nlb\"\n"), 1);
    assert!(!own.presets.join(", ").contains("Services"), "the user's setting wins: {:?}", own.presets);
}

#[test]
fn a_pod_starts_where_its_load_balancer_reaches_it() {
    let text = "schema = 1\nstrategy.name = 'none'\nlimits.horizon = '2m'\n\
        cluster = { version = { from = '1.33.4', to = '1.33.4' }, control_plane.schedulable = true }\n\
        node_pool = [{ name = 'workers', count = 1 }]\n\
        [app.web]\nreplicas = 1\nservice = 'LoadBalancer'\nload_balancer = { preset = 'nlb-local', fail_open = false }\n\
        traffic.users = { from = 'outside', rps = 5 }\n";
    for pods in ["replicas = 1", "replicas = 4\nspread = 'together'"] {
        let scenario = parse("idle.toml", &text.replace("replicas = 1", pods), &[]);
        for seed in 1..=12 {
            assert_eq!(run(&scenario, seed).requests.lost, 0, "{pods}, seed {seed}");
        }
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn idle_cluster_loses_no_requests() {
        let mut looked_at = 0;
        for shipped in shipped::ALL {
            let sets = ["limits.horizon=\"8m\"".to_owned()];
            let Ok(mut plan) = scenario::parse("rest.toml", shipped.text, &sets, Some("none")) else { continue };
            // The default for a managed control plane depends on the strategy, which this test replaced. Take that
            // setting from the unchanged scenario.
            let original = parse("own.toml", shipped.text, &[]);
            plan.spec_mut().control_plane.managed = original.spec().control_plane.managed;
            // Skip scenarios in which a workload has a rolling restart, because such a cluster is not idle.
            if plan.spec().apps.iter().any(|app| app.restart_at.is_some()) {
                continue;
            }
            plan.clear_faults();
            plan.clear_other_actors();
            let outcome = run(&plan, 1);
            let seen = (outcome.requests.lost, outcome.requests.exposed_s);
            assert_eq!(seen, (0, 0.0), "{}: {:?}", shipped.name, outcome.requests.by_app);
            looked_at += 1;
        }
        assert!(looked_at > 20, "{looked_at}");
    }

    #[test]
    fn fault_that_does_more_harm_during_an_upgrade_fails_it_and_stays_in_the_counterexample() {
        // Use only two workers, so that losing one while the other is drained takes down the workload's last pod.
        let plan = parse(
            "shop.toml",
            &scenario::document(&lossless_scenario("kops", "")).replace("count = 4", "count = 2"),
            &[],
        );
        let proof = prove(&plan, &single_fault_prove_options(&["node-power-off"]), &mut exec_options(2))
            .expect("the search ends");
        assert_eq!(proof.verdict, Verdict::Refuted, "{}", proof.finding);
        let found = proof.counterexample.expect("a refuted proof has a counterexample");
        let json = serde_json::to_value(&found).expect("the counterexample is serializable");
        let original = json["plans_own"]["message"].as_str().expect("the original failure has a message");
        assert!(proof.finding.contains(original), "the finding describes this plan: {}", proof.finding);
        let small = parse("shop.toml", &found.scenario, &[]);
        assert_eq!((run(&small, found.seed).verdict, small.faults().len()), (Verdict::Refuted, 1));
        let mut calm = small;
        calm.clear_faults();
        calm.set_objective(plan.objective().clone());
        assert_eq!(run(&calm, found.seed).verdict, Verdict::Holds, "{}", found.scenario);
    }

    #[test]
    fn applied_advice_passes_and_every_change_is_needed() {
        for strategy in ["eks-managed", "gke-surge", "kops"] {
            let careless = scenario::document(&lossless_scenario(strategy, ""))
                .replace("pre_stop = \"15s\"\n", "")
                .replace("on_sigterm = \"drain\"\n", "")
                .replace("readiness = {}\n", "");
            let plan = parse("shop.toml", &careless, &["app.web.replicas=1"]);
            let advice = run_advise(&plan, &[]);
            assert!(
                advice.before.failing > 0 && advice.holds() && !advice.changes.is_empty(),
                "{strategy}: {advice:#?}"
            );
            let applied = parse("shop.toml", &advice.document, &[]);
            for seed in 1..=20 {
                assert_eq!(run(&applied, seed).verdict, Verdict::Holds, "{strategy}, seed {seed}");
            }
            // Every advised change must be necessary, except the PDB, which is advised as standard practice.
            for change in advice.changes.iter().filter(|change| change.path != "app.web.pdb") {
                assert!(change.without.failing > 0, "{strategy}: {} is needed", change.path);
            }
        }
    }

    #[test]
    fn advice_does_not_change_settings_listed_in_the_keep_option() {
        let plan = scenario::document(&lossless_scenario("eks-managed", "")).replace("pre_stop = \"15s\"\n", "");
        let free = run_advise(&parse("shop.toml", &plan, &[]), &[]);
        assert!(free.changes.iter().any(|change| change.path == "app.web.pre_stop"), "{free:#?}");
        let bound = run_advise(&parse("shop.toml", &plan, &[]), &["app.web"]);
        assert!(bound.changes.iter().all(|change| !change.path.starts_with("app.web")), "{bound:#?}");
        assert!(!bound.holds() && !bound.remains.is_empty());
    }

    #[test]
    fn advice_explains_why_a_single_volume_workload_cannot_scale() {
        let database = "[app.db]\nreadiness = {}\nvolume = {}\ntraffic.users = { from = \"pool:clients\", rps = 10 }\n";
        let advice = run_advise(&lossless_scenario("eks-managed", database), &[]);
        assert!(!advice.holds());
        assert!(advice.changes.iter().all(|change| change.path != "app.db.replicas"), "{advice:#?}");
        let remains = advice.remains.iter().find(|remains| remains.of == "db").expect("db has a remaining problem");
        assert!(remains.why.contains("cannot share this data store's volume"), "{}", remains.why);
    }

    #[test]
    fn proof_stops_sampling_seeds_after_a_batch_with_a_violation() {
        let careless = scenario::document(&lossless_scenario("eks-managed", "")).replace("pre_stop = \"15s\"\n", "");
        let asked = single_fault_prove_options(&[]).faults(0).seeds(100_000).bound(0.05);
        let proof = prove(&parse("shop.toml", &careless, &[]), &asked, &mut exec_options(2)).expect("the search ends");
        let runs: u64 = proof.stages.iter().map(|stage| stage.tally.runs).sum();
        assert_eq!(proof.verdict, Verdict::Refuted);
        assert!(runs < 2_000, "{runs} runs, although the first runs refute the plan");
    }
}
