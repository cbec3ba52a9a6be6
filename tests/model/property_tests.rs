//! Tests `PropertyTest` and `check!`: generated cases, shrinking, panics and saved failures.

use std::cell::RefCell;
use std::process::Command;

use proptest::prelude::*;
use proptest::test_runner::TestCaseResult;
use rollproof::cases::{Case, cases_of, variations};
use rollproof::extend::{CatalogEntry, Setting, StrategyEntry};
use rollproof::results::{FailingCase, UpgradeResult};
use rollproof::{App, Fault, Invariant, Pool, PropertyTest, ProveOptions, Scenario, ScenarioBuilder, Traffic};
use tempfile::TempDir;

use crate::{CABLE, ROLL};

type Property = fn(&Case) -> TestCaseResult;

fn web(replicas: u32) -> ScenarioBuilder {
    let users = Traffic::new("users").from("pool:clients").rps(20);
    let web = App::new("web").replicas(replicas).pre_stop("10s").readiness("2s", 2).on_sigterm("drain");
    Scenario::builder("team")
        .version("1.35.4", "1.36.2")
        .pool(Pool::new("workers", 2))
        .pool(Pool::new("clients", 1).for_clients())
        .app(web.max_unavailable(1).traffic(users))
        .strategy("gke-surge")
}

fn at_least(pods: u32) -> Invariant {
    Invariant::always("enough pods", move |state| state.workload("web").ready() >= pods)
}

fn replicas(case: &Case) -> u32 {
    case.scenario.spec().apps.iter().map(|app| app.replicas).sum()
}

fn search() -> (TempDir, PropertyTest) {
    let folder = TempDir::new().expect("a temporary directory");
    let search = PropertyTest::new("test").cases(20).folder(folder.path());
    (folder, search)
}

fn failure(search: &PropertyTest, cases: &impl Strategy<Value = Case>, property: Property) -> Box<FailingCase> {
    let error = search.find(cases, property).expect_err("the property fails");
    error.clone().found().unwrap_or_else(|| panic!("{error}"))
}

fn saved_case(found: &FailingCase) -> Case {
    let file = found.file.as_ref().expect("the case is saved");
    let text = std::fs::read_to_string(file).expect("the file exists");
    let scenario = Scenario::from_toml_with(&text, found.case.scenario.own()).expect("the file is valid");
    // Like the generated scenario, the rebuilt one has no file for its findings to point at.
    Case { scenario: scenario.to_builder().build().expect("the file is valid"), seed: found.case.seed }
}

fn holds(case: &Case) -> TestCaseResult {
    Ok(case.run()?.ensure_holds()?)
}

fn has_few_replicas(case: &Case) -> TestCaseResult {
    assert!(replicas(case) < 7, "{} replicas", replicas(case));
    Ok(())
}

/// Each flaw with a property that it breaks, and text that the failure must contain.
fn failing_properties() -> [(ScenarioBuilder, Property, &'static str); 20] {
    let no_hook = web(2).set("app.web.pre_stop=0s");
    let blocked = web(2).set("app.web.pdb={min_available=2}");
    let fault = |kind| Fault::new(kind).target("host-of:web-0").at("30s");
    [
        (blocked.clone(), holds, "budget"),
        (no_hook.clone(), holds, "preStop"),
        (web(1).set("app.web.start_up=30s"), holds, "replica"),
        (web(2).strategy("masters-parallel"), holds, "etcd-quorum"),
        (web(2).set("objective.max_duration=1m"), holds, "duration"),
        (web(2).set("limits.horizon=2m"), holds, "UNDECIDED"),
        (web(2).strategy("in-place-no-drain"), holds, "no-loss"),
        (web(2).fault(fault("node-power-off")), holds, "no-loss"),
        (web(2).custom_fault(&CABLE).fault(fault("pulled-cable")), holds, "no-loss"),
        (web(2).custom_strategy(&ROLL).invariant(at_least(2)), holds, "enough pods"),
        (web(3).set("app.web.pdb.max_unavailable=2").invariant(at_least(2)), holds, "enough pods"),
        (web(2).invariant(Invariant::eventually("grows", |state| state.workload("web").ready() > 5)), holds, "grows"),
        (web(2).invariant(Invariant::always("panics", |_| panic!("in a condition"))), holds, "in a condition"),
        (no_hook.clone(), |case| Ok(case.scenario.search_runs(1)?.ensure_holds()?), "preStop"),
        (web(2), |case| Ok(case.with(&["app.web.grace=soon"]).map(drop)?), "soon"),
        (web(7), has_few_replicas, "7 replicas"),
        (web(2), |case| Err(TestCaseError::fail(format!("took {} s", case.run()?.upgrade.seconds))), "took"),
        (web(2), keeps_two_pods, "min_ready"),
        (no_hook, loses_nothing, "left == right"),
        (blocked.strategy("kubeadm"), completes, "Completed"),
    ]
}

fn keeps_two_pods(case: &Case) -> TestCaseResult {
    prop_assert!(case.run()?.pods.min_ready["web"] >= 2);
    Ok(())
}

fn has_verdict_holds(case: &Case) -> TestCaseResult {
    prop_assert_eq!(case.run()?.verdict, rollproof::Verdict::Holds);
    Ok(())
}

fn loses_nothing(case: &Case) -> TestCaseResult {
    assert_eq!(case.run()?.requests.lost, 0);
    Ok(())
}

fn completes(case: &Case) -> TestCaseResult {
    prop_assert_eq!(case.run()?.upgrade.result, UpgradeResult::Completed);
    Ok(())
}

/// The message with which `property` fails, without the help of a search.
fn message(property: Property, case: &Case) -> String {
    match std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| property(case))) {
        Ok(Err(TestCaseError::Fail(why))) => why.to_string(),
        Ok(result) => panic!("{result:?} for {case:?}"),
        Err(payload) => match payload.downcast_ref::<&str>() {
            Some(text) => (*text).to_owned(),
            None => *payload.downcast().expect("the panic has a message"),
        },
    }
}

fn causes(case: &Case) -> Vec<&'static str> {
    let run = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| case.run().ok()));
    let Ok(Some(outcome)) = run else { return Vec::new() };
    outcome.findings.iter().map(|finding| finding.cause).collect()
}

#[test]
fn a_failure_that_cannot_be_saved_is_reported_and_leaves_no_file() {
    let (folder, search) = search();
    std::fs::create_dir(folder.path().join("test.toml")).unwrap();
    let found = failure(&search, &cases_of(Just(web(7))), has_few_replicas);
    assert!(found.to_string().contains("could not write"), "{found}");
    assert_eq!(folder.path().read_dir().unwrap().count(), 1);
}

#[test]
fn a_failure_names_the_command_only_if_that_shows_it() {
    let refuted = web(2).set("app.web.pre_stop=0s");
    let cases: [(ScenarioBuilder, Property, bool); 8] = [
        (refuted.clone(), holds, true),
        (refuted.clone(), has_verdict_holds, true),
        (refuted.clone(), keeps_two_pods, false),
        (refuted.clone(), |case| holds(&case.with(&["about=other"])?), false),
        (refuted.clone().custom_fault(&CABLE), holds, false),
        (refuted.custom_strategy(&ROLL), holds, false),
        (web(2).invariant(at_least(2)), holds, false),
        (web(2), keeps_two_pods, false),
    ];
    let (_folder, search) = search();
    let test = "cargo test -- --exact property_tests::a_failure_names_the_command_only_if_that_shows_it";
    for (builder, property, is_shown) in cases {
        let found = failure(&search, &Just(Case { scenario: builder.build().unwrap(), seed: 1 }), property);
        let printed = found.to_string();
        assert_eq!(printed.contains(&found.command()), is_shown, "{printed}");
        // With one test thread, libtest runs the test on the main thread.
        assert_eq!(printed.contains(test) || printed.contains("run this test again"), !is_shown, "{printed}");
    }
}

rollproof::check! {
    #[should_panic(expected = "reproduce: cargo test -- --exact property_tests::check_names_its_test\n")]
    fn check_names_its_test(case in cases_of(Just(web(7)))) {
        has_few_replicas(case)?;
    }
}

#[test]
fn a_failure_lists_the_generated_values_and_no_constants() {
    let builders = (1..9_u32, 1..9_u32, 1..9_u32).prop_map(|(nodes, pods, minutes)| {
        let crash = Fault::new("pod-crash").target("web-0").at(format!("{minutes}m"));
        web(pods).pool(Pool::new("more", nodes)).fault(crash).set("app.web.start_up=3s")
    });
    let (_folder, search) = search();
    let found = failure(&search, &cases_of(builders), |case| {
        prop_assert!(case.scenario.pools()[1].nodes < 3 || case.scenario.workloads()[0].replicas < 4);
        Ok(())
    });
    assert_eq!(found.generated, ["node_pool.more.count=3", "app.web.replicas=4", "fault[0].at=\"1m\""]);
}

#[test]
fn an_unknown_strategy_or_fault_kind_fails_the_search() {
    let mistakes = [
        (web(2).strategy("kubeadn"), "kubeadm"),
        (web(2).set("strategy.name=kubeadn"), "kubeadm"),
        (web(2).build().unwrap().to_builder().strategy("kubeadn"), "kubeadm"),
        (web(2).set("node_pool.workers.strategy.name=gke-surg"), "gke-surge"),
        (web(2).fault(Fault::new("pod-delte").target("web-0").at("1m")), "pod-delete"),
    ];
    for (mistake, meant) in mistakes {
        let cases = cases_of(prop_oneof![Just(web(2)), Just(mistake)]);
        let error = PropertyTest::new("unknown").find(&cases, |_| Ok(())).unwrap_err();
        assert!(format!("{error:?}").contains(&format!("did you mean `{meant}`?")), "{error}");
    }
}

rollproof::check! {
    #[should_panic(expected = "7 replicas")]
    fn a_panic_shrinks(case in cases_of((1..20_u32).prop_map(web))) {
        static OTHER_THREAD: std::sync::Once = std::sync::Once::new();
        OTHER_THREAD.call_once(|| drop(std::thread::spawn(|| panic!("on another thread")).join()));
        has_few_replicas(case)?;
    }
}

#[test]
fn a_missing_fault_target_is_discarded() {
    let faults = (0..3).prop_map(|node| Fault::new("node-power-off").target(&format!("workers-{}", node + 1)).at("1m"));
    let cases = cases_of(faults.prop_map(|fault| web(2).fault(fault)));
    assert_eq!(PropertyTest::new("targets").cases(10).find(&cases, |_| Ok(())).unwrap(), 10);
}

/// Runs a test of this module in its own process, and returns its standard error.
fn stderr_of(test: &str, flags: &[&str]) -> String {
    let mut command = Command::new(std::env::current_exe().expect("the test program has a path"));
    command.args(["--exact", &format!("property_tests::{test}")]).args(flags);
    let output = command.output().expect("the test program starts");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn a_test_that_passes_says_what_it_discarded() {
    let printed = stderr_of("a_missing_fault_target_is_discarded", &[]);
    assert!(printed.contains("property targets discarded") && printed.contains("workers-3"), "{printed}");
}

#[test]
fn a_misspelt_key_fails_the_test() {
    let crash = web(2).fault(Fault::new("pod-crash").target("web-0").at("1m"));
    let changes = [
        "strategy.maxsurge=3",
        "stratgy.max_surge=3",
        "app.web.replicaz=3",
        "app.*.pdb.max_unavailible=1",
        "app.web.max_surge=1",
        "app.web.rollout.surg=1",
        "app.web.start_up={ unifrom = ['1s', '2s'] }",
        "node_pool.workers.cuont=3",
        "node_pool.workers.strategy.maxsurge=3",
        "cluster.control_plane.machine.bot=1m",
        "fault[0].lastin=1m",
        "invariant.quota={ measure = 'extra-nodes', maxx = 1 }",
    ];
    let (_folder, search) = search();
    for change in changes {
        let cases = cases_of(prop_oneof![Just(web(2)), Just(crash.clone().set(change))]);
        let error = search.find(&cases, |_| Ok(())).expect_err(change);
        assert!(error.to_string().contains("sets an unknown key"), "{error}");
    }
}

fn has_replicas(count: u32) -> Invariant {
    Invariant::sometimes(&format!("has {count}"), move |state| state.workload("web").desired() == count)
}

/// Cases with two or three replicas, and a `sometimes` for each of `counts`.
fn reaching(counts: [u32; 2]) -> BoxedStrategy<Case> {
    let invariants = counts.map(has_replicas);
    cases_of((2..4_u32).prop_map(move |pods| invariants.iter().cloned().fold(web(pods), ScenarioBuilder::invariant)))
}

#[test]
fn a_property_can_add_a_sometimes_and_see_which_case_satisfies_it() {
    let (_folder, search) = search();
    let result = search.cases(6).find(&cases_of((2..4_u32).prop_map(web)), |case| {
        let outcome = case.scenario.clone().with_invariant(has_replicas(3)).run(1)?;
        prop_assert_eq!(outcome.invariants[0].holds, replicas(case) == 3);
        Ok(outcome.ensure_holds()?)
    });
    result.unwrap();
}

#[test]
fn a_property_may_expect_an_unsatisfied_sometimes() {
    let (_folder, search) = search();
    let result = search.cases(2).find(&reaching([4, 5]), |case| {
        prop_assert!(holds(case).is_err());
        Ok(())
    });
    assert_eq!(result.unwrap(), 2);
}

#[test]
fn a_test_that_passes_names_an_unsatisfied_sometimes() {
    let printed = stderr_of("a_property_may_expect_an_unsatisfied_sometimes", &[]);
    assert!(printed.contains("no case satisfied `has 4`"), "{printed}");
}

rollproof::check! {
    #![proptest_config(ProptestConfig::with_cases(3))]

    /// proptest's users write the attribute.
    #[test]
    fn prints_configured_cases(case in cases_of(Just(web(2)))) {
        println!("seed {}", case.seed);
    }

    #[should_panic(expected = "7 replicas")]
    fn a_block_can_have_several_tests(case in cases_of(Just(web(7)))) {
        has_few_replicas(case)?;
    }
}

rollproof::check! {
    fn prints_default_cases(case in cases_of(Just(web(2)))) {
        println!("seed {}", case.seed);
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn the_saved_case_fails_for_the_reason_that_was_printed() {
        let (_folder, search) = search();
        for (builder, property, expected) in failing_properties() {
            let sizes =
                (2..5_u32).prop_map(move |count| builder.clone().set(&format!("node_pool.workers.count={count}")));
            let shrunk = failure(&search, &cases_of(sizes), property);
            assert_replays(&shrunk, property, expected);
            assert!(shrunk.case.toml().contains("on_sigterm"), "the generator always sets it: {shrunk}");

            let minimal = failure(&search.clone().fewest_keys(), &Just(shrunk.case.clone()), property);
            assert_replays(&minimal, property, expected);
            assert_eq!(causes(&minimal.case), causes(&shrunk.case), "{minimal}");
            assert!(minimal.case.toml().len() < shrunk.case.toml().len(), "{minimal}");
        }
    }

    fn assert_replays(found: &FailingCase, property: Property, expected: &str) {
        let again = message(property, &saved_case(found));
        assert!(again.contains(expected), "no `{expected}` in {again}");
        assert!(found.why.ends_with(&again), "{found}\nbut the saved case gives: {again}");
        let printed = format!("{found:?}");
        assert!(printed.contains(&found.why) && printed.contains("\nreproduce: "), "{printed}");
    }

    #[test]
    fn fewest_keys_keeps_the_replicas_that_a_condition_counts() {
        let (_folder, search) = search();
        let search = search.fewest_keys();
        let by_invariant = failure(&search, &cases_of(Just(web(2).invariant(at_least(2)))), holds);
        let by_figure = failure(&search, &cases_of(Just(web(2))), keeps_two_pods);
        for found in [by_invariant, by_figure] {
            assert_eq!(replicas(&found.case), 2, "{found}");
        }
    }

    fn tested_replicas(search: &PropertyTest, cases: &impl Strategy<Value = Case>) -> Vec<u32> {
        let tested = RefCell::new(Vec::new());
        let result = search.find(cases, |case| {
            tested.borrow_mut().push(replicas(case));
            Ok(())
        });
        result.expect("the property holds");
        tested.into_inner()
    }

    #[test]
    fn a_saved_failure_is_tested_first_on_request_and_passes_after_a_fix() {
        let (folder, search) = search();
        let builders = (1..20_u32).prop_map(|pods| web(pods).custom_strategy(&ROLL).invariant(at_least(1)));
        let cases = cases_of(builders.clone());
        let new_cases = tested_replicas(&search, &cases);
        let first = failure(&search, &cases, has_few_replicas);
        assert_eq!(tested_replicas(&search, &cases), new_cases);

        let search = search.replay_failures();
        let tested = tested_replicas(&search, &cases);
        assert_eq!(tested[..2], [7, new_cases[first.drawn as usize - 1]]);
        assert_eq!(tested[2..], new_cases);

        let again = failure(&search.clone().cases(0), &cases, has_few_replicas);
        assert_eq!(again.case.toml(), first.case.toml());
        assert_eq!(again.case.scenario.own().invariants().len(), 1);

        let fixed = cases_of(builders.prop_map(|builder| builder.set("app.web.replicas=2")));
        assert_eq!(search.find(&fixed, has_few_replicas).unwrap(), 22);
        search.find(&cases_of(Just(web(2))), has_few_replicas).expect("the saved steps need not fit the generator");

        std::fs::write(folder.path().join("test.seeds"), "damaged\n").unwrap();
        assert_eq!(tested_replicas(&search, &cases), new_cases);
    }

    #[test]
    fn a_search_that_tests_nothing_says_why() {
        let invalid = cases_of(Just(web(2).set("app.web.grace=soon")));
        let error = PropertyTest::new("invalid").find(&invalid, |_| Ok(())).unwrap_err().to_string();
        assert!(error.contains("discarded 2,000 invalid scenarios") && error.contains("soon"), "{error}");

        let valid = Just(Case { scenario: web(2).build().unwrap(), seed: 1 });
        let error =
            PropertyTest::new("rejected").find(&valid, |_| Err(TestCaseError::reject("too small"))).unwrap_err();
        assert!(error.to_string().contains("too small"), "{error}");
    }

    #[test]
    fn cases_draw_the_conditions_that_the_scenario_leaves_open() {
        let imported = Scenario::from_manifests(&["scenarios/shop/web.yaml"], &Default::default()).unwrap();
        let open = imported.to_builder().pool(Pool::new("more", 1)).set("app.web.pdb=none").set("app.web.pre_stop=1s");
        let cases = cases_of(Just(open));
        let (_folder, search) = search();
        let conditions = ["\"packed\"", "slow_start", "busy_proxy", "reverse_order", "shuffle_order"];
        for condition in conditions {
            let result = search.find(&cases, |case| {
                prop_assert!(!case.toml().contains(condition));
                Ok(())
            });
            let found = result.expect_err(condition).found().unwrap();
            let saved = saved_case(&found);
            assert_eq!(conditions.iter().filter(|key| saved.toml().contains(**key)).count(), 1, "{found}");
            assert_eq!(saved.run().unwrap().digest, found.case.run().unwrap().digest);
        }
    }

    #[test]
    fn check_prints_one_failure_and_the_panics_of_other_threads() {
        let printed = stderr_of("a_panic_shrinks", &["--nocapture"]);
        assert_eq!(printed.matches(" replicas\n").count(), 1, "{printed}");
        for expected in ["on another thread", ": panicked at tests", "property_tests.a_panic_shrinks.toml", "pre_stop"]
        {
            assert!(printed.contains(expected), "{printed}");
        }
    }

    #[test]
    fn a_key_of_another_strategy_or_kind_is_discarded() {
        static PACED: StrategyEntry = StrategyEntry {
            entry: &CatalogEntry { settings: &[Setting { key: "our_pace", ..ROLL.entry.settings[0] }], ..*ROLL.entry },
            ..ROLL
        };
        let misfits = [
            web(2).strategy("kubeadm").set("strategy.max_surge=1"),
            web(2).custom_strategy(&PACED).strategy("kubeadm").set("strategy.our_pace=1"),
            web(2).set("node_pool.workers.strategy.budget=1"),
            web(2).set("app.web.rollout.partition=1"),
            web(2).fault(Fault::new("pod-delete").target("web-0").at("1m").lasting("1m")),
            web(2).set("invariant.quota={ measure = 'extra-nodes', max = 1, faults.1.min = 1 }"),
        ];
        let (_folder, search) = search();
        for misfit in misfits {
            assert!(misfit.clone().build().unwrap_err().to_string().contains("unknown key"));
            search.find(&cases_of(prop_oneof![Just(web(2)), Just(misfit)]), |_| Ok(())).unwrap();
        }
    }

    #[test]
    fn each_sometimes_needs_one_case() {
        let properties: [Property; 4] = [
            holds,
            |case| holds(&case.with(&["app.web.grace=40s"])?),
            |case| Ok(case.scenario.search_runs(1)?.ensure_holds()?),
            |case| std::thread::scope(|scope| scope.spawn(|| holds(case)).join().expect("no panic")),
        ];
        let (_folder, search) = search();
        let search = search.cases(6);
        for property in properties {
            assert_eq!(search.find(&reaching([2, 3]), property).unwrap(), 6);
            let found = failure(&search, &reaching([3, 4]), property);
            assert!(found.why.starts_with("no case satisfied `has 4`") && !found.why.contains("has 3"), "{found}");
            assert!(property(&found.case).is_err());
        }
    }

    #[test]
    fn the_proof_of_another_case_satisfies_sometimes() {
        let (_folder, search) = search();
        let counts = RefCell::new(vec![3, 2]);
        let result = search.cases(2).find(&reaching([2, 3]), |case| {
            let count = counts.borrow_mut().pop().expect("no case is tested again");
            let scenario = case.with(&[&format!("app.web.replicas={count}")])?.scenario;
            Ok(scenario.prove(&ProveOptions::default().faults(0).bound(0.8))?.ensure_holds()?)
        });
        result.unwrap();
    }

    #[test]
    fn a_failing_variation_points_at_its_input() {
        let imported = Scenario::from_manifests(&["scenarios/shop/web.yaml"], &Default::default()).unwrap();
        let (_folder, search) = search();
        for scenario in [imported, Scenario::from_file("scenarios/no-prestop.toml").unwrap()] {
            let location = scenario.run(2).unwrap().findings.remove(0).location.unwrap();
            let found = failure(&search, &cases_of(variations(&scenario)), holds);
            assert!(found.why.contains(&location), "{found}");
            assert!(message(holds, &found.case.with(&["about=changed"]).unwrap()).contains(&location));
            let replaced = found.case.scenario.to_builder().app(App::new("web")).build().unwrap();
            let findings = replaced.run(2).unwrap().findings;
            assert!(findings.iter().all(|finding| finding.location.as_ref() != Some(&location)), "{findings:#?}");
        }
    }

    #[test]
    fn the_environment_overrides_the_configured_number_of_cases() {
        let runs =
            [("default", None, 256), ("default", Some("5"), 5), ("configured", None, 3), ("configured", Some("5"), 5)];
        for (test, variable, expected) in runs {
            let mut command = Command::new(std::env::current_exe().unwrap());
            command.args(["--nocapture", "--exact", &format!("property_tests::prints_{test}_cases")]);
            command.env_remove("PROPTEST_CASES").envs(variable.map(|cases| ("PROPTEST_CASES", cases)));
            let printed = String::from_utf8(command.output().unwrap().stdout).unwrap();
            assert_eq!(printed.matches("seed ").count(), expected, "{printed}");
        }
    }

    #[test]
    fn a_rejected_case_does_not_satisfy_sometimes() {
        let (_folder, search) = search();
        let found = failure(&search.cases(4), &reaching([2, 3]), |case| {
            let outcome = case.run()?;
            prop_assume!(replicas(case) == 2);
            Ok(outcome.ensure_holds()?)
        });
        assert!(found.why.contains("has 3"), "{found}");
    }

    #[test]
    fn a_failed_variation_prints_its_cause_and_the_changes_that_it_needs() {
        let unprotected = web(2).set("app.web.pdb={max_unavailable=2}").set("app.web.pre_stop=15s");
        let text = holds_in_variations(unprotected, 32).expect_err("no PDB keeps a pod").to_string();
        let kept = text.lines().find(|line| line.starts_with("generated values: ")).unwrap_or_default();
        assert!(kept.contains("app.web.start_up="), "{text}");
        assert!(text.contains("Drains can evict all pods at once."), "{text}");
    }

    #[test]
    fn cases_find_a_flaw_of_packed_replicas_unless_the_placement_is_stated() {
        let (_folder, search) = search();
        let loose = web(2).set("app.web.pdb=none").set("node_pool.workers.count=6").invariant(at_least(1));
        let found = failure(&search, &cases_of(Just(loose.clone())), holds);
        assert!(found.case.toml().contains("packed"), "{found}");
        search.cases(5).find(&cases_of(Just(loose.set("cluster.placement=scheduler"))), holds).unwrap();
    }

    #[test]
    fn a_deletion_that_does_the_same_harm_without_an_upgrade_fails_no_variation() {
        let (_folder, search) = search();
        let scenario = web(1).set("strategy.name=none").set("app.web.pre_stop=0s").set("limits.tail=16m");
        let scenario = scenario.build().expect("a scenario");
        let result = search.clone().cases(8).find(&cases_of(variations(&scenario)), loses_nothing);
        result.expect("a proof does not blame the plan");
        // Built without `cases_of`, a variation keeps its deletion.
        let unjudged = variations(&scenario).prop_map(|it| Case { scenario: it.build().expect("a scenario"), seed: 1 });
        assert!(!failure(&search.cases(8), &unjudged, loses_nothing).case.scenario.faults().is_empty());
    }
}

fn holds_in_variations(builder: ScenarioBuilder, cases: u32) -> Result<u32, Box<FailingCase>> {
    let (_folder, search) = search();
    let generated = cases_of(variations(&builder.build().expect("a scenario")));
    search.cases(cases).find(&generated, holds).map_err(|error| error.found().expect("a case"))
}

#[test]
fn no_variation_starts_more_slowly_than_its_liveness_probe_allows() {
    let probed = web(2).set("app.web.liveness={period='5s',failure_threshold=3}").set("app.web.spread=hosts");
    holds_in_variations(probed, 8).expect("the plan is sound");
}

#[test]
fn any_number_of_threads_finds_the_same_smallest_case() {
    let cases = || cases_of((2..12_u32).prop_map(web));
    let property = |case: &Case| {
        prop_assert!(replicas(case) < 7);
        Ok(())
    };
    let found = |result: Result<u32, rollproof::results::PropertyTestError>| {
        let found = result.expect_err("the property fails").found().expect("a case");
        std::fs::read_to_string(found.file.as_ref().expect("the case is saved")).expect("the file exists")
    };
    let (_folder, test) = search();
    let expected = found(test.find(&cases(), property));
    for threads in [1, 2, 7] {
        assert_eq!(found(test.find_on(threads, cases, property)), expected);
        assert_eq!(test.find_on(threads, cases, |_| Ok(())).ok(), Some(20));
    }
}
