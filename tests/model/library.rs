//! Tests the API that the crate root exports, as a user's own test suite would call it.

use std::path::Path;
use std::time::Duration;

use rollproof::results::VerificationMethod;
use rollproof::{
    AdviseOptions, App, BaselineError, BaselineFile, CertificateFile, ImportOptions, Invariant, ProveOptions, Scenario,
    SearchError, Span, Verdict, to_json,
};

use crate::common::load;
use crate::common::trusting;

/// Three replicas with a PodDisruptionBudget, but no preStop hook.
const WEB_MANIFEST_PATH: &str = "scenarios/shop/web.yaml";

fn web_scenario() -> Scenario {
    Scenario::from_manifests(&[WEB_MANIFEST_PATH], &ImportOptions::default()).expect("the manifest is valid")
}

fn quick_prove_options() -> ProveOptions {
    ProveOptions::default().faults(0).bound(0.3)
}

#[test]
fn an_undecided_run_fails_a_test_too() {
    let scenario = load("book-ch18", &[]).with_invariant(Invariant::sometimes("never", |_| false));
    let error = scenario.run(1).expect("the simulation runs").ensure_holds().expect_err("the condition never occurs");
    assert!(error.verdict() == Verdict::Undecided && error.to_string().contains("never"), "{error}");
}

#[test]
fn the_setters_of_options_set_their_fields() {
    let set = ProveOptions::default().seeds(7).faults(2).bound(0.2).confidence(0.8).static_checks(false);
    let set = set.faults_per_hour(3.0).kinds(&["core"]).unwrap().invariants(&["etcd-quorum"]).unwrap();
    let fields = r#"invariants: Some(["etcd-quorum"]), seeds: 7, bound: 0.2, confidence: 0.8, statics: false"#;
    let set = format!("{set:?}");
    assert!(set.starts_with("ProveOptions { faults: 2, ") && set.contains(fields), "{set}");
    assert!(set.ends_with("faults_per_hour: Some(3.0) }"), "{set}");

    let advise = AdviseOptions::default().seeds(7).faults(1).keep(&["strategy"]).ranges(true);
    let fields = r#"AdviseOptions { seeds: 7, keep: ["strategy"], events: None, faults: 1, ranges: true }"#;
    assert_eq!(format!("{advise:?}"), fields);
}

#[test]
fn the_setters_of_options_suggest_a_known_name() {
    let kind = ProveOptions::default().kinds(&["pod-delte"]).unwrap_err();
    assert!(kind.to_string().contains("`pod-delete`"), "{kind}");
    let invariant = ProveOptions::default().invariants(&["etcd-quorom"]).unwrap_err();
    assert!(invariant.to_string().contains("`etcd-quorum`"), "{invariant}");
}

#[test]
fn a_span_converts_to_and_from_a_duration() {
    assert_eq!(Duration::from(Span::nanos(1_000_000_001)), Duration::new(1, 1));
    assert_eq!(Span::from(Duration::from_secs(180)), Span::mins(3));
    assert_eq!(Span::from(Duration::MAX), Span::FOREVER);
}

#[test]
fn missing_manifests_are_an_error() {
    for paths in [&["scenarios/no-such-directory"][..], &[]] {
        let error = Scenario::from_manifests(paths, &ImportOptions::default()).expect_err("nothing can be imported");
        assert!(paths.iter().all(|path| format!("{error:?}").contains(path)), "{error}");
    }
}

#[test]
fn an_import_applies_the_facts_file_and_keeps_its_warnings() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    std::fs::copy(WEB_MANIFEST_PATH, folder.path().join("web.yaml")).expect("the manifest is copied");
    let facts = "[workload.'shop/web']\non_sigterm = 'drain'\n[workload.'shop/gone']\nstart_up = '5s'\n";
    std::fs::write(folder.path().join(rollproof::internals::FACTS_FILE), facts).expect("the file is written");
    let scenario = Scenario::from_manifests(&[folder.path()], &ImportOptions::default()).expect("the input is valid");
    assert!(rollproof::internals::scenario::document(&scenario).contains("on_sigterm = \"drain\""));
    assert!(scenario.warnings.to_string().contains("shop/gone"), "{}", scenario.warnings);
}

#[test]
fn scenario_to_builder_changes_only_the_settings_that_are_set() {
    for scenario in [web_scenario(), load("book-ch18", &[])] {
        assert_eq!(scenario.to_builder().build().expect("the scenario is valid").hash, scenario.hash);
        let changed =
            scenario.to_builder().app(App::new("extra")).strategy("gke-surge").build().expect("the scenario is valid");
        assert_eq!(
            (changed.spec().apps.len(), changed.strategy().name()),
            (scenario.spec().apps.len() + 1, "gke-surge")
        );
    }
}

#[test]
fn an_invariant_sees_ready_nodes_and_the_steps_in_progress() {
    let holds = |invariant| {
        load("book-ch18", &[]).with_invariant(invariant).run(1).expect("the simulation runs").ensure_holds().is_ok()
    };
    assert!(holds(Invariant::always("ready", |it| it.all_nodes().any(|node| node.is_ready()))));
    assert!(holds(Invariant::eventually("a node is not ready", |it| it.unready_nodes() > 0)));
    assert!(holds(Invariant::eventually("a step runs", |it| it.steps_under_way() > 0)));
    assert!(!holds(Invariant::always("a step always runs", |it| it.steps_under_way() > 0)));
}

#[test]
fn an_error_that_a_test_returns_prints_its_message() {
    let errors: [Box<dyn std::error::Error>; 4] = [
        Scenario::from_toml("schema = 'one'").unwrap_err().into(),
        web_scenario().search_runs(0).unwrap_err().into(),
        BaselineFile::from_json("{").unwrap_err().into(),
        rollproof::SessionError::Incomplete.into(),
    ];
    for error in errors {
        assert_eq!(format!("{error:?}"), error.to_string());
    }
    let unknown = ProveOptions::default().kinds(&["pod-delte"]).unwrap_err();
    assert!(format!("{unknown:?}").ends_with("`pod-delte`; did you mean `pod-delete`?"), "{unknown:?}");
}

#[test]
fn the_builder_and_the_import_take_the_aliases_of_the_command() {
    let builder = web_scenario().to_builder();
    let by_alias = builder.clone().strategy("EKS").set("workload.web.preStop=10s").build().unwrap();
    let by_name = builder.strategy("eks-managed").set("app.web.pre_stop=10s").build().unwrap();
    assert_eq!(by_alias.hash, by_name.hash);

    let options = ImportOptions { strategy: Some("gke".into()), ..Default::default() };
    let imported = Scenario::from_manifests(&[WEB_MANIFEST_PATH], &options).unwrap();
    assert_eq!(imported.strategy().name(), "gke-surge");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_failed_test_of_manifests_names_the_file_the_object_and_the_fix() {
        let scenario = web_scenario();
        let of_run = scenario.run(1).expect("the simulation runs").ensure_holds();
        let of_proof = scenario.prove(&quick_prove_options()).expect("the simulation runs").ensure_holds();
        for error in [of_run, of_proof].map(|result| result.expect_err("web has no preStop hook")) {
            let text = format!("{error:?}");
            assert_eq!(error.verdict(), Verdict::Refuted);
            assert!(
                text.contains(&format!("\n{WEB_MANIFEST_PATH}:")) && text.contains("Deployment shop/web"),
                "{text}"
            );
            assert!(text.contains("\n  fix: ") && text.contains("preStop"), "{text}");
        }
    }

    #[test]
    fn advise_fixes_imported_manifests_and_rejects_an_unknown_key_in_the_keep_option() {
        let options = AdviseOptions::default().seeds(2);
        let advice = trusting(web_scenario()).advise(&options).expect("the simulation runs");
        assert!(advice.holds() && advice.places["web"].starts_with(WEB_MANIFEST_PATH), "{advice:?}");
        Scenario::from_toml(&advice.document)
            .expect("the scenario is valid")
            .run(1)
            .expect("the simulation runs")
            .ensure_holds()
            .expect("holds");
        let options = options.keep(&["app.web.replicsa"]);
        assert!(
            matches!(web_scenario().advise(&options), Err(SearchError::InvalidArguments(why)) if why.contains("replicsa"))
        );
    }

    #[test]
    fn a_certificate_verifies_until_it_is_changed() {
        let scenario = load("book-ch18", &[]);
        let proof = scenario.prove(&quick_prove_options()).expect("the simulation runs");
        let json = to_json(&CertificateFile::new(&scenario, &quick_prove_options(), &proof));
        let verify = |json: &str| {
            CertificateFile::from_json(json).expect("the JSON parses").verify().expect("the simulation runs")
        };
        let valid = verify(&json);
        assert!(valid.is_valid() && valid.runs > 0 && valid.method == VerificationMethod::RepeatedRuns, "{valid:?}");
        assert!(!verify(&json.replace("\"holds\"", "\"refuted\"")).is_valid());
        let edited = verify(&json.replace("count = 3", "count = 4"));
        assert_eq!((edited.is_valid(), edited.method), (false, VerificationMethod::Hash));
    }

    #[test]
    fn a_certificate_with_a_custom_invariant_needs_that_invariant() {
        let scenario =
            load("book-ch18", &[]).with_invariant(Invariant::always("etcd has quorum", |it| it.etcd_margin() >= 0));
        let file = CertificateFile::new(
            &scenario,
            &quick_prove_options(),
            &scenario.prove(&quick_prove_options()).expect("the simulation runs"),
        );
        assert!(matches!(file.verify(), Err(SearchError::InvalidArguments(why)) if why.contains("etcd has quorum")));
        assert!(file.verify_with(scenario.own()).expect("the simulation runs").is_valid());
    }

    #[test]
    fn a_certificate_from_an_older_simulator_version_is_proved_again() {
        let json = std::fs::read_to_string(Path::new("tests/released/stuck-pdb.json")).expect("the fixture exists");
        let checked =
            CertificateFile::from_json(&json).expect("the JSON parses").verify().expect("the simulation runs");
        assert_eq!((checked.is_valid(), checked.method), (true, VerificationMethod::NewProof));
    }

    #[test]
    fn a_baseline_accepts_known_failures_and_reports_new_ones() {
        let prove =
            |overrides| load("no-prestop", overrides).prove(&quick_prove_options()).expect("the simulation runs");
        let (known, fixed) = (prove(&[]), prove(&["app.web.pre_stop=10s", "app.web.on_sigterm=drain"]));
        let baseline_of = |proof| {
            let mut baseline = BaselineFile::default();
            baseline.accept(proof);
            BaselineFile::from_json(&to_json(&baseline)).expect("the JSON parses")
        };
        assert_eq!(
            BaselineFile::default().check(&known).expect("the baseline is comparable").verdict,
            Verdict::Refuted
        );
        assert_eq!(baseline_of(&known).check(&known).expect("the baseline is comparable").verdict, Verdict::Holds);
        let worse = baseline_of(&fixed).check(&known).expect("the baseline is comparable");
        assert_eq!(worse.verdict, Verdict::Refuted);
        assert!(worse.regressions[0].starts_with("new errors:web: "), "{worse:?}");
        let other = load("no-prestop", &[]).prove(&quick_prove_options().bound(0.4)).expect("the simulation runs");
        let refused = baseline_of(&known).check(&other);
        assert!(matches!(refused, Err(BaselineError::OtherOptions(lines)) if lines == ["bound: was 0.3, now 0.4"]));
    }

    #[test]
    fn a_proof_rejects_an_unknown_invariant_and_takes_an_alias() {
        let scenario = load("no-prestop", &[]).with_invariant(Invariant::always("mine", |_| true));
        let only = |name| quick_prove_options().invariants(&[name]);
        let error = only("no-los").unwrap_err();
        assert_eq!(error.to_string(), "unknown invariant `no-los`; did you mean `no-loss`?");

        let options = only("time-at-risk").unwrap();
        let proof = scenario.prove(&options).unwrap();
        assert_eq!(proof.verdict, Verdict::Refuted);
        let certificate = CertificateFile::new(&scenario, &options, &proof);
        assert!(certificate.verify_with(scenario.own()).unwrap().is_valid());
    }

    mod variations {
        use proptest::strategy::{Strategy, ValueTree};
        use proptest::test_runner::TestRunner;
        use rollproof::PropertyTest;
        use rollproof::cases::{cases_of, variations};

        use super::*;

        #[test]
        fn every_generated_variation_of_imported_manifests_is_a_valid_scenario() {
            let imported = Scenario::from_manifests(&["scenarios/shop"], &ImportOptions::default())
                .expect("the scenario is valid");
            let (generator, mut runner) = (variations(&imported), TestRunner::deterministic());
            let mut generate =
                || generator.new_tree(&mut runner).expect("a value").current().build().expect("the scenario is valid");
            let hashes: std::collections::BTreeSet<String> = (0..30).map(|_| generate().hash).collect();
            assert!(hashes.len() > 15, "{}", hashes.len());
        }

        #[test]
        fn a_counterexample_shrinks_to_the_imported_manifests_plus_one_change_and_replays() {
            let invariant = || Invariant::always("two pods are ready", |state| state.workload("web").ready() >= 2);
            let unchanged = web_scenario()
                .to_builder()
                .set("app.web.pre_stop=10s")
                .invariant(invariant())
                .build()
                .expect("the scenario is valid");
            let is_broken =
                |outcome: rollproof::Outcome| outcome.reasons.iter().any(|it| it.invariant == "two pods are ready");
            assert!(!is_broken(unchanged.run(1).expect("the simulation runs")));

            let folder = tempfile::tempdir().expect("a temporary directory");
            let search = PropertyTest::new("two-pods").folder(folder.path()).fewest_keys();
            let searched = search.find(&cases_of(variations(&unchanged)), |case| {
                proptest::prop_assert!(!is_broken(case.run()?));
                Ok(())
            });
            let found = searched.expect_err("a pod can be deleted during a drain").found().expect("a case fails");
            let replayed =
                Scenario::from_file(found.file.as_ref().expect("the file is written")).expect("the scenario is valid");
            assert_eq!(replayed.faults().len(), 1, "{found}");
            assert!(found.case.toml().contains("max_unavailable = 1"), "the PodDisruptionBudget is kept: {found}");
            assert!(is_broken(replayed.with_invariant(invariant()).run(found.case.seed).expect("the simulation runs")));
        }
    }
}
