//! Findings name the workload that causes a problem, and advice fixes it the way an operator would.

use proptest::prelude::*;
use rollproof::internals::advise::advise;
use rollproof::internals::{ExecOptions, RunOptions, review, scenario};
use rollproof::{Advice, AdviseOptions, Finding, Outcome, Scenario, ScenarioError, Verdict};

use crate::common::{assert_contains, exec_options, parse, scaled};

const CLIENT_TRAFFIC_TOML: &str = "traffic.users = { from = \"pool:clients\", rps = 20 }";
const SAFE_WORKLOAD_KEYS: &str = "replicas = 2\nreadiness = {}\npre_stop = \"10s\"\npdb = { max_unavailable = 1 }";

fn try_shop_scenario(strategy: &str, apps: &str) -> Result<Scenario, ScenarioError> {
    let text = format!(
        "schema = 1\nname = \"shop\"\ncluster.version = {{ from = \"1.34.1\", to = \"1.35.0\" }}\n\
         strategy.name = \"{strategy}\"\n{apps}\n[[node_pool]]\nname = \"workers\"\ncount = 3\n\
         [[node_pool]]\nname = \"clients\"\ncount = 1\nupgrade = false\nruns_apps = false\nin_load_balancer = false\n"
    );
    scenario::parse("shop.toml", &text, &[], None)
}

fn shop_scenario(strategy: &str, apps: &str) -> Scenario {
    try_shop_scenario(strategy, apps).unwrap_or_else(|refused| panic!("{refused}"))
}

/// The TOML of a workload with the settings in `keys` and clients that send 20 requests per second.
fn workload_with_clients(name: &str, keys: &str) -> String {
    format!("[app.{name}]\n{keys}\n{CLIENT_TRAFFIC_TOML}\n")
}

fn run_first_seed(scenario: &Scenario) -> Outcome {
    review::run(scenario, 1, RunOptions { trace: true, ..RunOptions::default() }).expect("the scenario runs").outcome
}

fn finding_ids(findings: &[Finding]) -> Vec<(&str, &str)> {
    findings.iter().map(|finding| (finding.id.as_str(), finding.cause)).collect()
}

fn run_advise_until(scenario: &Scenario, is_out_of_time: &(dyn Fn() -> bool + Sync)) -> Advice {
    let question = AdviseOptions::default().seeds(4);
    let mut work = ExecOptions { is_out_of_time, ..exec_options(1) };
    advise(scenario, &question, &mut work).expect("the search ends")
}

fn run_advise(scenario: &Scenario) -> Advice {
    run_advise_until(scenario, &|| false)
}

fn advised_settings(advice: &Advice) -> Vec<String> {
    advice.changes.iter().map(|change| format!("{}={}", change.path, change.value)).collect()
}

#[test]
fn every_drain_blocker_is_reported_with_the_findings_of_the_remaining_drains() {
    let apps = [
        workload_with_clients("ledger", &SAFE_WORKLOAD_KEYS.replace("max_unavailable = 1", "min_available = 2")),
        workload_with_clients("scratch", &format!("{SAFE_WORKLOAD_KEYS}\nlocal_data = true")),
        workload_with_clients("cart", "readiness = {}"),
        workload_with_clients("web", &SAFE_WORKLOAD_KEYS.replace("10s", "0s")),
        workload_with_clients("api", SAFE_WORKLOAD_KEYS),
    ];
    let outcome = run_first_seed(&shop_scenario("kubeadm", &apps.concat()));
    let mut found = finding_ids(&outcome.findings);
    found[..2].sort_unstable();
    let expected = [
        ("blocks:ledger", "pdb-allows-none"),
        ("blocks:scratch", "empty-dir"),
        ("outage:cart", "single-replica"),
        ("errors:web", "no-pre-stop"),
    ];
    assert_eq!(found, expected);
    assert_eq!(outcome.safe_workloads.iter().map(|object| object.name.as_str()).collect::<Vec<_>>(), ["api"]);
    assert!(outcome.findings[2].location.as_ref().is_some_and(|at| at.starts_with("shop.toml:")));
}

#[test]
fn a_causal_chain_mentions_only_the_pods_of_its_own_workload() {
    let names = ["basket", "coupon", "till", "audit"];
    let outcome = run_first_seed(&shop_scenario(
        "eks-managed",
        &names.map(|name| workload_with_clients(name, "readiness = {}")).concat(),
    ));
    let of_findings = outcome.findings.iter().map(|finding| &finding.chain);
    assert_eq!(outcome.findings.len(), names.len());
    for chain in of_findings.chain(outcome.reasons.iter().map(|reason| &reason.cause)) {
        let mentioned = names.iter().filter(|name| chain.iter().any(|line| line.text.contains(**name)));
        assert_eq!(mentioned.count(), 1, "{chain:#?}");
    }
}

#[test]
fn a_causal_chain_leads_to_the_window_that_explains_the_downtime() {
    let web =
        workload_with_clients("web", &SAFE_WORKLOAD_KEYS.replace("replicas = 2", "replicas = 3\nspread = \"hosts\""));
    let fault = "fault = [{ kind = \"node-power-off\", target = \"workers-1\", at = \"10s\" }]";
    let outcome = run_first_seed(&shop_scenario("gke-surge", &format!("{fault}\n{web}")));
    let finding = &outcome.findings[0];
    let [.., start, end] = finding.chain.as_slice() else { panic!("no chain: {finding:#?}") };
    assert_contains(&start.text, "are now at risk");
    assert_contains(&end.text, "are no longer at risk");
    let seconds = end.at.expect("an event").secs_f64() - start.at.expect("an event").secs_f64();
    assert!(seconds > finding.seconds / 4.0, "{finding:#?}");
}

#[test]
fn an_outage_says_what_the_replacement_pod_waited_for_and_names_the_callers() {
    let details = |keys: &str| {
        let db =
            format!("[app.db]\n{keys}\nreadiness = {{ period = \"1s\" }}\ntraffic.web = {{ from = \"app:web\" }}\n");
        let outcome =
            run_first_seed(&shop_scenario("kubeadm", &(db + &workload_with_clients("web", SAFE_WORKLOAD_KEYS))));
        assert_eq!(
            (finding_ids(&outcome.findings), &outcome.findings[0].affects),
            (vec![("outage:db", "single-replica")], &vec!["web".to_owned()])
        );
        outcome.findings[0].details.clone().unwrap_or_default()
    };
    assert!(details("start_up = \"40s\"").contains("waited 40 s for its process to start listening"));
    assert!(details("image_pull = \"50s\"").contains("for its image"));
    assert!(details("volume = { attach = \"3m\" }").contains("for its volume"));
}

#[test]
fn a_broken_ingress_controller_is_one_finding_that_affects_its_backends() {
    let backend = |name: &str| {
        format!(
            "[app.{name}]\n{SAFE_WORKLOAD_KEYS}\ntraffic.users = {{ from = \"pool:clients\", via = \"ingress\" }}\n"
        )
    };
    let apps = format!("[app.ingress]\nrouter = \"nginx\"\nreadiness = {{}}\n{}{}", backend("api"), backend("web"));
    let outcome = run_first_seed(&shop_scenario("kubeadm", &apps));
    assert_eq!(finding_ids(&outcome.findings), [("outage:ingress", "single-replica")]);
    assert_eq!(outcome.findings[0].affects, ["api", "web"]);
}

#[test]
fn an_accepted_finding_stays_listed_and_hides_nothing_else() {
    let verdict = |accept: &str, apps: &[String]| {
        let outcome = run_first_seed(&shop_scenario("kubeadm", &format!("accept = [\"{accept}\"]\n{}", apps.concat())));
        let open = outcome.findings.iter().filter(|finding| !finding.accepted).map(|finding| finding.id.clone());
        assert!(!outcome.findings.is_empty());
        (outcome.verdict, open.collect::<Vec<_>>().join(" "))
    };
    let (cache, web) = (
        workload_with_clients("cache", "readiness = {}"),
        workload_with_clients("web", &SAFE_WORKLOAD_KEYS.replace("10s", "0s")),
    );
    let ledger =
        workload_with_clients("ledger", &SAFE_WORKLOAD_KEYS.replace("max_unavailable = 1", "min_available = 2"));
    assert_eq!(verdict("outage:cache", std::slice::from_ref(&cache)), (Verdict::Holds, String::new()));
    assert_eq!(verdict("errors:cache", std::slice::from_ref(&cache)), (Verdict::Refuted, "outage:cache".to_owned()));
    assert_eq!(verdict("outage:cache", &[cache, web.clone()]), (Verdict::Refuted, "errors:web".to_owned()));
    assert_eq!(verdict("blocks:ledger", std::slice::from_ref(&ledger)), (Verdict::Holds, String::new()));
    assert_eq!(verdict("blocks:ledger", &[ledger, web]), (Verdict::Refuted, "errors:web".to_owned()));
}

#[test]
fn accepting_the_finding_of_an_unknown_workload_is_an_error() {
    let refused =
        try_shop_scenario("kubeadm", &format!("accept = [\"outage:cahce\"]\n{}", workload_with_clients("cache", "")))
            .unwrap_err();
    assert!(refused.to_string().contains("did you mean `outage:cache`?"), "{refused}");
}

#[test]
fn advice_that_runs_out_of_time_reports_the_unchanged_scenario() {
    let advice = run_advise_until(&shop_scenario("kubeadm", &workload_with_clients("web", "readiness = {}")), &|| true);
    assert!(advice.out_of_time && advice.changes.is_empty() && advice.verdict == Verdict::Refuted, "{advice:#?}");
}

#[test]
fn a_workloads_outage_limit_accepts_its_outage_only_up_to_that_duration() {
    let cache = |keys: &str| {
        workload_with_clients("cache", &format!("replicas = 1\nstart_up = \"20s\"\nreadiness = {{}}\n{keys}"))
    };
    let seconds = run_first_seed(&shop_scenario("kubeadm", &cache(""))).requests.exposed_s as u64;
    let limited = |seconds: u64, more: &str| {
        run_first_seed(&shop_scenario("kubeadm", &(cache(&format!("max_exposed = \"{seconds}s\"")) + more)))
    };
    let within = limited(seconds + 1, "");
    assert_eq!((within.verdict, within.findings[0].accepted), (Verdict::Holds, true));
    let beyond = limited(seconds - 1, "");
    assert_eq!((beyond.verdict, beyond.findings[0].accepted), (Verdict::Refuted, false));
    let other = limited(seconds + 1, &workload_with_clients("web", "replicas = 2"));
    assert_eq!((other.verdict, &*other.findings[0].object.name), (Verdict::Refuted, "web"));

    let overruled = try_shop_scenario("kubeadm", &(cache("max_exposed = \"5s\"") + "[objective]\nmax_lost = 10"));
    assert!(overruled.unwrap_err().to_string().contains("`app.cache.max_exposed` has no effect"));
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn single_replica_workload_is_advised_a_second_replica_not_a_long_prestop_sleep() {
        let advice = run_advise(&shop_scenario(
            "eks-managed",
            &(workload_with_clients("web", "readiness = {}\ngrace = \"3s\"")
                + &workload_with_clients("api", SAFE_WORKLOAD_KEYS)),
        ));
        let expected = [
            "app.web.replicas=2",
            "app.web.pdb={ max_unavailable = 1 }",
            "app.web.pre_stop=\"10s\"",
            "app.web.grace=\"20s\"",
        ];
        assert_eq!(advised_settings(&advice), expected);
        assert!(advice.holds() && advice.slow_start.seeds > 0 && advice.slow_start.failing == 0, "{advice:#?}");
    }

    #[test]
    fn advice_adds_no_replica_to_a_singleton_workload_and_says_why() {
        for (keys, obstacle) in [
            ("role = \"data-store\"", "a separate data store"),
            ("role = \"quorum-member\"", "three configured members"),
            ("rollout.type = \"Recreate\"", "must not run twice"),
            ("kind = \"Pod\"", "run the pod in a Deployment"),
            (
                "role = \"data-store\"\npdb = { min_available = 1 }",
                "relax the PodDisruptionBudget for a planned outage",
            ),
        ] {
            let advice = run_advise(&shop_scenario(
                "eks-managed",
                &(workload_with_clients("db", keys)
                    + &workload_with_clients("web", &SAFE_WORKLOAD_KEYS.replace("10s", "0s"))),
            ));
            assert_eq!(advised_settings(&advice), ["app.web.pre_stop=\"10s\""], "{keys}");
            assert_eq!((advice.verdict, advice.findings.len()), (Verdict::Refuted, 1), "{keys}");
            assert!(advice.findings[0].fix.contains(obstacle), "{}", advice.findings[0].fix);
        }
    }

    #[test]
    fn advice_covers_autoscalers_load_balancers_and_the_strategy() {
        let scaled = run_advise(&shop_scenario(
            "kubeadm",
            &workload_with_clients("web", "readiness = {}\nhpa = { min = 1, max = 5, target = 1000 }"),
        ));
        assert!(scaled.holds() && advised_settings(&scaled).contains(&"app.web.hpa.min=2".to_owned()), "{scaled:#?}");
        let scratch = run_advise(&shop_scenario(
            "kubeadm",
            &workload_with_clients("web", &format!("{SAFE_WORKLOAD_KEYS}\nlocal_data = true")),
        ));
        assert_eq!(
            (advised_settings(&scratch), scratch.verdict),
            (vec!["strategy.delete_emptydir_data=true".to_owned()], Verdict::Holds)
        );
        let nlb = format!(
            "[app.web]\n{SAFE_WORKLOAD_KEYS}\nservice = \"LoadBalancer\"\nload_balancer = \"nlb-ip\"\n\
             traffic.users.from = \"outside\""
        );
        let nlb = run_advise(&shop_scenario("eks-managed", &nlb));
        assert!(nlb.holds() && advised_settings(&nlb).contains(&"app.web.pre_stop=\"150s\"".to_owned()), "{nlb:#?}");
    }

    #[test]
    fn a_fix_that_would_block_the_drain_is_withdrawn() {
        let quota = "[[resource_quota]]\nname = \"small\"\nhard = 1\nper_pod = { web = 1 }\n";
        let advice = run_advise(&shop_scenario(
            "kubeadm",
            &format!("cluster.allow_pending_pods = true\n{}{quota}", workload_with_clients("web", "readiness = {}")),
        ));
        assert_eq!(
            (advised_settings(&advice), finding_ids(&advice.findings)),
            (vec![], vec![("outage:web", "single-replica")])
        );
        assert!(advice.findings[0].fix.contains("ResourceQuota small"), "{}", advice.findings[0].fix);
    }

    #[test]
    fn advice_for_a_large_cluster_also_fixes_at_risk_workloads_that_no_seed_harmed() {
        let exposed = "replicas = 2\ncpu = 10\nmemory = 10\nreadiness = {}\npre_stop = \"10s\"";
        let mut apps: String = (0..130).map(|index| workload_with_clients(&format!("a{index}"), exposed)).collect();
        apps += &workload_with_clients("sound", SAFE_WORKLOAD_KEYS);
        let plan = scenario::document(&shop_scenario("kubeadm", &apps)).replace("count = 3", "count = 6");
        // A packed run would harm every workload.
        let plan = scenario::parse("shop", &plan, &["cluster.placement=scheduler".to_owned()], None).unwrap();
        let question = rollproof::internals::advise::within_events(1);
        let advice = advise(&plan, &question, &mut exec_options(2)).unwrap();
        assert_eq!((advice.verdict, advice.after.seeds), (Verdict::Holds, 8), "{:#?}", advice.findings);
        assert_eq!(advice.changes.iter().filter(|change| change.path.ends_with(".pdb")).count(), 130);
        assert!(advice.changes.iter().all(|change| change.of != "sound"));
        let presumed =
            advice.fixes.iter().find(|fix| fix.observed_in.is_some()).expect("some workloads fail only on other seeds");
        assert!(presumed.finding.problem.starts_with("same risk as a") && presumed.finding.lost == 0, "{presumed:#?}");
    }

    fn any_workload() -> impl Strategy<Value = String> {
        let pdb = prop::sample::select(vec!["\"none\"", "{ max_unavailable = 1 }", "{ min_available = \"100%\" }"]);
        let role = prop::sample::select(vec!["stateless", "data-store", "singleton"]);
        (1..4_u32, 0..3_u32, pdb, role, any::<bool>()).prop_map(|(replicas, sleep, pdb, role, is_probed)| {
            let readiness = if is_probed { "{}" } else { "\"none\"" };
            let sleep = sleep * 15;
            format!(
                "replicas = {replicas}\npre_stop = \"{sleep}s\"\npdb = {pdb}\nrole = \"{role}\"\n\
                 readiness = {readiness}"
            )
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scaled(3, 12)))]

        #[test]
        fn findings_match_the_verdict_and_advice_does_no_harm(
            workloads in prop::collection::vec(any_workload(), 1..4),
            strategy in prop::sample::select(vec!["kubeadm", "eks-managed", "gke-surge"]),
        ) {
            let apps = workloads.iter().enumerate().map(
                |(index, keys)| workload_with_clients(&format!("app{index}"), keys)
            );
            let scenario = shop_scenario(strategy, &apps.collect::<String>());
            let before = run_first_seed(&scenario);
            prop_assert_eq!(before.findings.is_empty(), before.verdict != Verdict::Refuted);

            let advice = run_advise(&scenario);
            let changed = parse("changed.toml", &advice.document, &[]);
            let after = run_first_seed(&changed);
            prop_assert!(!advice.holds() || after.verdict == Verdict::Holds);
            for ((old, new), keys) in scenario.spec().apps.iter().zip(changed.spec().apps.iter()).zip(&workloads) {
                prop_assert!(new.replicas == old.replicas || keys.contains("stateless"));
                prop_assert!(new.pre_stop == old.pre_stop || new.pre_stop < new.grace);
            }
            for finding in &after.findings {
                let keys = &workloads[finding.object.name["app".len()..].parse::<usize>().unwrap()];
                prop_assert!(!keys.contains("stateless"), "{finding:#?}");
                prop_assert!(before.findings.iter().any(|old| old.id == finding.id), "{finding:#?}");
            }
        }
    }

    #[test]
    fn a_single_pod_may_be_evicted_only_if_nothing_depends_on_it() {
        let advise = |role: &str, traffic: &str| {
            let app = format!("[app.sync]\nrole = \"{role}\"\npdb = {{ min_available = 1 }}\n{traffic}");
            run_advise(&shop_scenario("eks-managed", &app))
        };
        let advice = advise("singleton", "");
        assert_eq!(advised_settings(&advice), ["app.sync.pdb={ max_unavailable = 1 }"]);
        assert_eq!(advice.verdict, Verdict::Holds);
        for (role, traffic) in [("singleton", CLIENT_TRAFFIC_TOML), ("data-store", "")] {
            assert_eq!(advised_settings(&advise(role, traffic)), [""; 0], "{role}");
        }
    }
}
