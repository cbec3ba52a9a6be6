//! Tests `prove`, which searches seeds and faults for a violation: what it finds, that its counterexamples replay, and
//! that its result does not depend on threads, interruptions or cloning a run.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use rollproof::extend::{Extensions, Time};
use rollproof::internals::counterexample::with_faults;
use rollproof::internals::fault::{CATALOG, find};
use rollproof::internals::prove::{FaultScreening, prove_screened};
use rollproof::internals::sim::run;
use rollproof::internals::{
    ExecOptions, InjectionCoverage, Journal, MAX_EXHAUSTIVE_INJECTIONS, NoJournal, PauseReason, RunOptions,
    SearchOptions, SearchStage, ShortcutChecks, Simulation, TargetedFault, Trigger, compare_text, scenario,
};
use rollproof::results::{ComparedMetric, RunTotals, SearchFailure};
use rollproof::{CertificateFile, Comparison, Proof, ProveOptions, Scenario, Span, Variant, Verdict};

use crate::common::{self, compare, exec_options, parse, prove, scaled};

/// A cluster with only control-plane nodes, followed by the TOML in `extra_toml`. A run takes less than a millisecond.
fn control_plane_only_scenario(replicas: u32, extra_toml: &str) -> Scenario {
    control_plane_with_strategy(None, replicas, extra_toml)
}

fn control_plane_with_strategy(strategy: Option<&str>, replicas: u32, extra_toml: &str) -> Scenario {
    let text = format!(
        "schema = 1\nname = \"masters\"\n[cluster]\nversion = {{ from = \"1.14.10\", to = \"1.15.7\" }}\n\
         [cluster.control_plane]\nreplicas = {replicas}\nzones = 3\n[strategy]\nname = \"kops-1.15\"\n{extra_toml}"
    );
    scenario::parse("masters.toml", &text, &[], strategy).unwrap_or_else(|refused| panic!("{refused}"))
}

fn prove_options(faults: u32, kinds: &[&str], invariants: &[&str]) -> ProveOptions {
    let options = ProveOptions::default().faults(faults).seeds(100).bound(0.1).static_checks(false);
    let options = options.kinds(kinds).expect("kinds");
    if invariants.is_empty() { options } else { options.invariants(invariants).expect("invariants") }
}

fn try_prove(
    scenario: &Scenario,
    request: &ProveOptions,
    jobs: usize,
    journal: &mut dyn Journal,
) -> Result<Proof, SearchFailure> {
    let mut work = ExecOptions { journal, ..exec_options(jobs) };
    prove(scenario, request, &mut work)
}

fn run_proof(scenario: &Scenario, request: &ProveOptions) -> Proof {
    try_prove(scenario, request, 2, &mut NoJournal).unwrap_or_else(|failed| panic!("{failed}"))
}

fn proof_as_json(proof: &Proof) -> String {
    rollproof::to_json(proof)
}

#[test]
fn etcd_crash_during_a_three_node_upgrade_breaks_quorum_and_replays() {
    let proof = run_proof(&control_plane_only_scenario(3, ""), &prove_options(1, &["core"], &["etcd-quorum"]));
    assert_eq!(proof.verdict, Verdict::Refuted, "{}", proof.finding);
    let found = proof.counterexample.expect("a refuted proof has a counterexample");
    assert_eq!((found.faults, found.invariant.as_str()), (1, "etcd-quorum"));
    assert!((2..12).contains(&found.chain.len()), "{:#?}", found.chain);
    assert!(found.chain.iter().any(|line| line.text.contains("etcd-member-stop")), "{:#?}", found.chain);
    let again = parse("counterexample.toml", &found.scenario, &[]);
    assert_eq!(again.faults().len(), 1);
    let outcome = run(&again, found.seed, RunOptions::default()).expect("the scenario runs").outcome;
    assert_eq!((outcome.verdict, &outcome.digest), (Verdict::Refuted, &found.digest));
    assert_eq!(outcome.reasons[0].invariant, "etcd-quorum");
}

#[test]
fn five_etcd_members_survive_one_fault_but_not_two_or_a_zone_outage() {
    let scenario = control_plane_only_scenario(5, "");
    let one = run_proof(&scenario, &prove_options(1, &["core"], &["etcd-quorum"]));
    assert_eq!(one.verdict, Verdict::Holds, "{}", one.finding);
    let two = run_proof(&scenario, &prove_options(2, &["etcd-member-stop"], &["etcd-quorum"]));
    assert_eq!(two.verdict, Verdict::Refuted, "{}", two.finding);
    assert_eq!(two.counterexample.map(|found| found.faults), Some(2));
    let zone = run_proof(&scenario, &prove_options(1, &["zone-outage"], &["etcd-quorum"]));
    assert_eq!(zone.verdict, Verdict::Refuted, "{}", zone.finding);
}

#[test]
fn a_fault_added_without_a_time_fires_as_its_trigger_says() {
    let scenario = control_plane_only_scenario(3, "");
    let crash = &TargetedFault::sparing_clients(&[find("scheduler-crash").expect("a kind")], &scenario)[0];
    for trigger in [Trigger::At(Time::ZERO + Span::secs(90)), Trigger::Every(Span::secs(60))] {
        let fault = crash.when(trigger);
        let mut added = Simulation::new(&scenario, 7, false).expect("the simulation starts");
        added.add_fault(fault.clone(), None);
        let added = added.complete(&scenario, RunOptions::default()).expect("the run finishes").outcome;
        let table = with_faults(&scenario, &[fault.keys(scenario.spec())]);
        let stated = scenario::from_table("masters", table, &Extensions::new()).expect("a scenario");
        assert_eq!(added.digest, run(&stated, 7, RunOptions::default()).expect("the run finishes").outcome.digest);
    }
}

#[test]
fn fault_added_to_a_cloned_run_equals_the_same_fault_in_the_scenario() {
    let scenario = control_plane_only_scenario(3, "");
    let kinds = [
        "orchestrator-crash",
        "node-power-off",
        "etcd-member-stop",
        "api-server-crash",
        "scheduler-crash",
        "node-link-cut",
    ];
    let kinds: Vec<_> = kinds.iter().map(|name| find(name).expect("a kind")).collect();
    let aimed = TargetedFault::sparing_clients(&kinds, &scenario);
    let mut base = Simulation::new(&scenario, 7, false).expect("the simulation starts");
    let mut compared = 0;
    while let PauseReason::Phases(begun) = base.advance(&scenario, Time::NEVER).expect("the search or run continues") {
        for begun in begun {
            let unit = begun.unit.expect("a master");
            let one = &aimed[compared % aimed.len()];
            for offset in [0, 3_217] {
                let offset = Span::millis(offset);
                let fault = one.when(Trigger::Phase { unit, phase: begun.phase, offset });
                let mut branch = base.clone();
                branch.add_fault(fault.clone(), Some(begun.at + offset));
                let branch = branch.complete(&scenario, RunOptions::default()).expect("the run finishes").outcome;
                let table = with_faults(&scenario, &[fault.keys(scenario.spec())]);
                let whole = scenario::from_table("masters", table, &Extensions::new()).expect("a scenario");
                let whole = run(&whole, 7, RunOptions::default()).expect("the run finishes").outcome;
                assert_eq!(branch.digest, whole.digest, "{:?}", fault.keys(scenario.spec()));
                assert_eq!(branch.requests, whole.requests);
                compared += 1;
            }
        }
    }
    assert!(compared > 20, "{compared}");
}

#[test]
fn proof_is_identical_for_any_number_of_threads() {
    let (scenario, ask) = (control_plane_only_scenario(3, ""), prove_options(1, &["etcd-member-stop"], &[]));
    let alone = try_prove(&scenario, &ask, 1, &mut NoJournal).expect("a proof");
    for jobs in [2, 8] {
        let more = try_prove(&scenario, &ask, jobs, &mut NoJournal).expect("a proof");
        assert_eq!(proof_as_json(&alone), proof_as_json(&more), "{jobs} threads");
    }
}

/// A test `Journal` that records each finished batch of runs, and interrupts the proof after `stop_after_batches`.
struct InterruptingProofJournal<'s> {
    finished_batches: Vec<(String, RunTotals)>,
    stop_after_batches: usize,
    stop: &'s AtomicBool,
}

impl Journal for InterruptingProofJournal<'_> {
    fn known(&self, batch: &str) -> Option<RunTotals> {
        self.finished_batches.iter().find(|(name, _)| name == batch).map(|(_, tally)| tally.clone())
    }
    fn keep(&mut self, batch: &str, tally: &RunTotals) -> Result<(), String> {
        self.finished_batches.push((batch.to_owned(), tally.clone()));
        if self.finished_batches.len() == self.stop_after_batches {
            self.stop.store(true, Ordering::Relaxed);
        }
        Ok(())
    }
}

#[test]
fn a_proof_that_was_stopped_and_resumed_gives_the_same_bytes() {
    let (scenario, ask) =
        (control_plane_only_scenario(3, ""), prove_options(1, &["scheduler-crash"], &["etcd-quorum"]));
    let whole = run_proof(&scenario, &ask);
    for after in (1..whole.batches.len()).step_by(scaled(3, 1)) {
        let stop = AtomicBool::new(false);
        let mut journal =
            InterruptingProofJournal { finished_batches: Vec::new(), stop_after_batches: after, stop: &stop };
        let mut work = ExecOptions { journal: &mut journal, stop: &stop, ..exec_options(2) };
        assert!(
            matches!(prove(&scenario, &ask, &mut work), Err(SearchFailure::Stopped)),
            "stopped after {after} batches"
        );
        stop.store(false, Ordering::Relaxed);
        let resumed = try_prove(&scenario, &ask, 2, &mut journal).expect("the search or run continues");
        assert_eq!(proof_as_json(&whole), proof_as_json(&resumed), "stopped after {after} batches");
    }
}

/// Verifies a proof certificate by running all of its simulations again, as `rollproof verify` does.
fn verify_certificate(certificate: &CertificateFile) -> Result<(), String> {
    let verification = certificate.verify().map_err(|unusable| unusable.to_string())?;
    verification.discrepancy.map_or(Ok(()), Err)
}

#[test]
fn certificate_verifies_unless_it_is_tampered_with() {
    let (plan, ask) = (control_plane_only_scenario(3, ""), prove_options(1, &["scheduler-crash"], &["etcd-quorum"]));
    let proof = run_proof(&plan, &ask);
    assert_eq!(proof.verdict, Verdict::Holds, "{}", proof.finding);
    let sound = CertificateFile::new(&plan, &ask, &proof);
    assert_eq!(verify_certificate(&sound), Ok(()));
    let refused = |change: &dyn Fn(&mut CertificateFile), says: &str| {
        let mut changed = sound.clone();
        change(&mut changed);
        let why = verify_certificate(&changed).expect_err("the certificate was altered");
        assert!(why.contains(says), "{why}");
    };
    refused(&|it| it.batches[0].1.digest = "0".repeat(32), "gives a different result");
    refused(&|it| it.batches[0].1.runs += 1, "gives a different result");
    refused(
        &|it| it.batches.push(("singles/99".to_owned(), RunTotals::default())),
        "batch singles/99, which the repeated proof does not produce",
    );
    refused(&|it| it.batches.swap(0, 1), "which the repeated proof does not produce");
    refused(&|it| drop(it.batches.pop()), "gives a different result");
    refused(&|it| it.verdict = "refuted".to_owned(), "the certificate's verdict is `refuted`");
    refused(&|it| it.hash = "0".repeat(64), "records scenario hash 0000");
    refused(&|it| it.scenario = it.scenario.replace("zones = 3", "zones = 2"), "its embedded scenario has hash");
    refused(&|it| it.model_version.push('x'), "model version");
    refused(&|it| it.options.faults = 5, "--faults must be at most 4");
    refused(&|it| it.options.bound = 0.0, "--bound must be greater than 0 and less than 1, but is 0");
    refused(&|it| it.options.confidence = f64::NAN, "--confidence must be greater than 0 and less than 1, but is NaN");
    refused(&|it| it.options.seeds = 0, "--seeds must be between 1 and");
    refused(&|it| it.batches[0].1.refuted = u64::MAX, "more results than its");
}

#[test]
fn proof_that_runs_out_of_time_is_undecided_and_still_verifies() {
    let (scenario, ask) =
        (control_plane_only_scenario(3, ""), prove_options(1, &["scheduler-crash"], &["etcd-quorum"]));
    let mut whole = false;
    for after in (0..50).step_by(scaled(3, 1)) {
        let looks = AtomicU64::new(0);
        let over = || looks.fetch_add(1, Ordering::Relaxed) >= after;
        let mut work = ExecOptions { is_out_of_time: &over, ..exec_options(2) };
        let proof = prove(&scenario, &ask, &mut work).expect("a proof");
        assert_eq!(
            verify_certificate(&CertificateFile::new(&scenario, &ask, &proof)),
            Ok(()),
            "time ran out after {after} checks"
        );
        if proof.verdict == Verdict::Holds {
            whole = true;
            break;
        }
        assert_eq!(proof.verdict, Verdict::Undecided);
        assert!(proof.undecided.iter().all(|why| why.contains("the time budget ran out")), "{:?}", proof.undecided);
    }
    assert!(whole, "the proof holds given enough time");
}

#[test]
fn every_fault_kind_and_target_round_trips_through_toml() {
    let scenario = common::load("book-ch18", &[]);
    for aimed in TargetedFault::sparing_clients(CATALOG, &scenario) {
        let mut fault = aimed.when(Trigger::At(Time::ZERO + Span::secs(90)));
        fault.lasting = fault.lasting.map(|lasting| lasting + Span::secs(1));
        let keys = fault.keys(scenario.spec());
        let back =
            scenario::from_table("back", with_faults(&scenario, std::slice::from_ref(&keys)), &Extensions::new());
        let back = back.unwrap_or_else(|refused| panic!("{keys:?}: {refused}"));
        let read = back.faults().last().expect("the scenario has the fault");
        let name = |fault: &rollproof::internals::FaultSpec| fault.kind.entry.name;
        assert_eq!((name(read), read.target, read.trigger), (name(&fault), fault.target, fault.trigger), "{keys:?}");
        assert_eq!(read.lasting, fault.lasting, "{keys:?}");
    }
}

#[test]
fn fault_settings_round_trip_through_toml() {
    let cut = "[[fault]]\nkind = \"api-cut\"\nat = \"1m\"\nfrom_etcd = true\n";
    let scenario = control_plane_only_scenario(3, cut);
    let keys = scenario.faults()[0].keys(scenario.spec());
    let back =
        scenario::from_table("back", with_faults(&control_plane_only_scenario(3, ""), &[keys]), &Extensions::new())
            .expect("the scenario parses");
    assert!(back.faults()[0].values.flag("from_etcd"));
}

#[test]
fn a_counterexample_with_a_fault_that_takes_no_target_replays() {
    let scenario = control_plane_only_scenario(3, "[objective.faults.1]\ncompletion = \"must-complete\"\n");
    let proof = run_proof(&scenario, &prove_options(1, &["quota-refused"], &["completion"]));
    assert_eq!(proof.verdict, Verdict::Refuted, "{}", proof.finding);
    let found = proof.counterexample.expect("a refuted proof has a counterexample");
    let again = parse("counterexample.toml", &found.scenario, &[]);
    assert_eq!(run(&again, found.seed, RunOptions::default()).expect("the scenario runs").outcome.digest, found.digest);
}

#[test]
fn proof_that_injects_no_fault_is_undecided() {
    let without_target =
        run_proof(&control_plane_only_scenario(3, ""), &prove_options(1, &["pod-crash"], &["etcd-quorum"]));
    assert_eq!(without_target.verdict, Verdict::Undecided, "{}", without_target.finding);
    assert!(without_target.undecided[0].contains("no fault was injected"), "{:?}", without_target.undecided);
    assert_eq!(without_target.scope.without_target, ["pod-crash"]);
}

fn run_comparison(plans: &[(&str, Scenario)], seeds: u64) -> Comparison {
    try_compare(&AtomicBool::new(false), plans, seeds).expect("a comparison")
}

fn try_compare(stop: &AtomicBool, plans: &[(&str, Scenario)], seeds: u64) -> Result<Comparison, SearchFailure> {
    let variants: Vec<Variant> = plans.iter().map(|(name, plan)| Variant::new(name, plan.clone())).collect();
    let mut work = ExecOptions { stop, ..exec_options(2) };
    compare(&plans[0].1, &variants, (seeds, 0.95), &mut work)
}

/// Each run ends before it would check the stop flag, so the comparison has to check the flag itself.
#[test]
fn a_comparison_of_short_runs_can_be_stopped() {
    let found = try_compare(&AtomicBool::new(true), &[("one", control_plane_only_scenario(3, ""))], 4);
    assert!(matches!(found, Err(SearchFailure::Stopped)));
}

#[test]
fn unfinished_upgrade_ranks_below_a_completed_one() {
    let endless = control_plane_only_scenario(3, "[limits]\nhorizon = \"4m\"\n");
    let found = run_comparison(&[("endless", endless), ("whole", control_plane_only_scenario(3, ""))], 4);
    assert_eq!((found.rows[0].refuted, found.rows[1].refuted), (0, 0), "neither is refuted");
    assert_eq!((found.rows[0].name.as_str(), found.rows[0].completed, found.rows[1].completed), ("whole", 4, 0));
}

#[test]
fn holm_correction_counts_all_pairs_of_compared_scenarios() {
    let comparison = run_comparison(
        &[
            ("one", control_plane_only_scenario(1, "")),
            ("three", control_plane_only_scenario(3, "")),
            ("two", control_plane_only_scenario(2, "")),
        ],
        8,
    );
    assert_eq!(
        (comparison.rows[0].name.as_str(), comparison.rows[1].refuted, comparison.rows[2].refuted),
        ("three", 8, 8)
    );
    // Two of the three pairs of scenarios differ on all eight seeds, so p = 2 / 2^8. Holm's correction multiplies that
    // by three, the number of pairs.
    assert!(comparison.pairs.iter().all(|pair| (pair.p - 6.0 / 256.0).abs() < 1e-12), "{:?}", comparison.pairs);
}

#[test]
fn a_compared_scenario_wins_only_with_a_counterexample_or_a_significant_difference() {
    let found = |other| {
        let plans = [("other", control_plane_only_scenario(other, "")), ("three", control_plane_only_scenario(3, ""))];
        run_comparison(&plans, 3)
    };
    assert!(compare_text::render(&found(1), false).contains(": three is the best of 2 variants\n"));
    let slower = found(5);
    assert_eq!(slower.ties[0].ranked_by.expect("one variant is slower").figure, ComparedMetric::Length);
    let page = compare_text::render(&slower, false).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        page.contains(": no winner among 2 variants: too few seeds to confirm the ranking three ranks first"),
        "{page}"
    );
}

#[test]
fn a_scenario_compared_with_itself_has_no_winner() {
    let found =
        run_comparison(&[("one", control_plane_only_scenario(3, "")), ("same", control_plane_only_scenario(3, ""))], 8);
    assert!(found.winner.is_none() && found.ties.is_empty(), "{:?}", found.ties);
    assert_eq!(found.no_effect, ["same"]);
}

#[test]
fn compared_scenario_names_are_never_truncated_at_any_terminal_width() {
    let names = ["strategy.max_unavailable=1", "strategy.max_unavailable=3"];
    let found = run_comparison(&names.map(|name| (name, control_plane_only_scenario(3, ""))), 1);
    let rows = |page: &str, name: &str| page.lines().filter(|line| line.starts_with(&format!("  {name} "))).count();
    for (columns, in_tables) in [(60, ["#1", "#2"]), (80, names), (160, names)] {
        let page = compare_text::within(&found, columns, false);
        assert!(page.lines().all(|line| line.chars().count() <= columns) && !page.contains('…'), "{page}");
        assert!(names.iter().all(|name| page.contains(name)), "{page}");
        assert!(in_tables.iter().all(|name| rows(&page, name) >= 3), "{page}");
    }
}

#[test]
fn a_rollout_that_makes_no_progress_can_be_explained() {
    let scenario = common::load("recreate", &["app.web.rollout.image=\"never-ready\""]);
    let finished = run(&scenario, 1, RunOptions { trace: true, ..RunOptions::default() }).expect("the scenario runs");
    let reason = finished
        .outcome
        .reasons
        .iter()
        .find(|reason| reason.invariant == "rollout-progress")
        .expect("the rollout stalls");
    assert!(!rollproof::internals::explain::reason(&finished, reason).is_empty());
}

#[test]
fn too_few_seeds_give_undecided_with_a_hint() {
    let ask = prove_options(0, &[], &[]).seeds(5);
    let proof = run_proof(&control_plane_only_scenario(3, ""), &ask);
    assert_eq!(proof.verdict, Verdict::Undecided);
    assert!(proof.undecided[0].contains("5 runs with no fault"), "{:?}", proof.undecided);
    assert!(proof.undecided[0].contains("number of seeds"), "{:?}", proof.undecided);
}

#[test]
fn scenarios_single_fault_objective_overrides_the_default() {
    let ask = prove_options(1, &["etcd-member-stop"], &[]);
    let lenient = control_plane_only_scenario(3, "[objective.faults.1]\nquorum_breaks = 1\nmax_exposed = \"any\"\n");
    let strict = run_proof(&control_plane_only_scenario(3, ""), &ask);
    let lenient = run_proof(&lenient, &ask);
    assert_eq!((strict.verdict, lenient.verdict), (Verdict::Refuted, Verdict::Holds), "{}", lenient.finding);
    assert_eq!((strict.objectives[1].own, lenient.objectives[1].own), (false, true));
    assert_eq!(strict.counterexample.map(|found| found.invariant).as_deref(), Some("etcd-quorum"));
}

/// Without volumes, the fault `volume-stuck` cannot be injected. The proof must report that and be undecided.
#[test]
fn volume_stuck_fault_has_no_target_without_volumes() {
    let proof = run_proof(&control_plane_only_scenario(3, ""), &prove_options(1, &["volume-stuck"], &[]));
    assert_eq!((proof.verdict, proof.scope.without_target), (Verdict::Undecided, vec!["volume-stuck"]));
}

/// Given a rate of faults, the proof weights the runs with 0, 1, ... faults by their Poisson probabilities. It keeps
/// sampling even if a single fault already causes a violation.
#[test]
fn fault_counts_are_weighted_by_their_poisson_probability() {
    let scenario = control_plane_only_scenario(3, "");
    let unweighted = prove_options(1, &["etcd-member-stop"], &[]).seeds(1_000).bound(0.01);
    let asked = |rate| unweighted.clone().faults_per_hour(rate);
    let rare = run_proof(&scenario, &asked(0.01)).failure_probability.expect("a risk estimate was requested");
    let often = run_proof(&scenario, &asked(2.0)).failure_probability.expect("a risk estimate was requested");
    let chances = |weighed: &rollproof::results::FailureProbability| {
        weighed.parts.iter().map(|part| part.chance).chain([weighed.more]).sum::<f64>()
    };
    for found in [&rare, &often] {
        assert!((chances(found) - 1.0).abs() < 1e-9 && found.parts.len() == 2, "{found:?}");
        assert!(found.fails[0] <= found.fails[1]);
        assert_eq!(found.parts[0].fails[0], 0.0, "no run fails without a fault");
        // One etcd crash breaks quorum only while the upgrade has another control-plane node down, so only some of the
        // runs with one fault fail.
        assert!(found.parts[1].fails[0] > 0.2 && found.parts[1].fails[1] < 0.8, "{found:?}");
    }
    assert!(often.fails[0] > 10.0 * rare.fails[0] && rare.fails[1] < 0.01, "{rare:?} {often:?}");
    assert!(run_proof(&scenario, &unweighted).failure_probability.is_none());
}

fn prove_with_search_mode(scenario: &Scenario, request: &ProveOptions, search_mode: SearchOptions) -> Proof {
    prove_screened(scenario, request, search_mode, FaultScreening::Disabled, None, &mut exec_options(2))
        .unwrap_or_else(|failed| panic!("{failed}"))
}

/// Summarizes a proof's runs with one fault: the fault kinds that caused violations, the violated invariants, the
/// longest time in which requests could be lost, the most lost requests and the lowest etcd failure tolerance.
fn single_fault_results(proof: &Proof) -> (Vec<&String>, Vec<&String>, u64, u64, Option<i64>) {
    let tally = &proof.stages[1].tally;
    let kinds = tally.by_kind.iter().filter(|(_, counts)| counts.refuted > 0).map(|(kind, _)| kind).collect();
    (kinds, tally.by_invariant.keys().collect(), tally.exposed_max, tally.lost_max, tally.margin_min)
}

#[test]
fn stopping_runs_once_the_cluster_recovers_finds_the_same_failures_as_full_runs() {
    let app = "[[node_pool]]\nname = \"workers\"\ncount = 3\n[[node_pool]]\nname = \"clients\"\ncount = 1\n\
               upgrade = false\nruns_apps = false\n[app.web]\nreplicas = 3\npre_stop = \"10s\"\ngrace = \"60s\"\n\
               on_sigterm = \"drain\"\nreadiness = { period = \"2s\" }\n\
               pdb = { max_unavailable = 1 }\ntraffic.users = { from = \"pool:clients\", rps = 20 }\n";
    let ask = prove_options(1, &["node-power-off", "pod-delete", "api-server-crash"], &[]);
    for &strategy in scaled(&["kubeadm"][..], &["kops-1.15", "kubeadm", "gke-surge"]) {
        let scenario = control_plane_with_strategy(Some(strategy), 3, app);
        let short = prove_with_search_mode(&scenario, &ask, SearchOptions::default());
        let whole = prove_with_search_mode(
            &scenario,
            &ask,
            SearchOptions { reach: InjectionCoverage::Every, ..SearchOptions::default() },
        );
        assert_eq!(
            (short.verdict, single_fault_results(&short)),
            (whole.verdict, single_fault_results(&whole)),
            "{strategy}"
        );
        assert!(short.stages[1].tally.stopped_early > 0 && whole.stages[1].tally.stopped_early == 0, "{strategy}");
        assert!(short.stages[1].tally.events < whole.stages[1].tally.events, "{strategy}");
    }
}

/// A deleted pod leaves stale conntrack entries on its clients' nodes, which lose requests minutes later.
#[test]
fn stale_conntrack_entries_keep_a_run_from_stopping_early() {
    let scenario = common::load("flaws/drained-without-controllers-repaired", &[]);
    let ask = prove_options(1, &["pod-delete"], &[]).bound(0.2);
    let short = prove_with_search_mode(&scenario, &ask, SearchOptions::default());
    let whole = prove_with_search_mode(
        &scenario,
        &ask,
        SearchOptions { reach: InjectionCoverage::Every, ..SearchOptions::default() },
    );
    assert_eq!(single_fault_results(&short), single_fault_results(&whole));
}

#[test]
fn run_stops_early_if_the_fault_cannot_affect_the_upgrade() {
    // kOps replaces nodes and never reboots one, so a fault that affects reboots cannot affect its upgrade.
    let scenario = control_plane_with_strategy(Some("kops-1.15"), 3, "[[node_pool]]\nname = \"workers\"\ncount = 3\n");
    let stage = |kind| {
        prove_with_search_mode(&scenario, &prove_options(1, &[kind], &["completion"]), SearchOptions::default())
            .stages
            .swap_remove(1)
    };
    let (hangs, off) = (stage("reboot-never-returns").tally, stage("node-power-off").tally);
    assert_eq!((hangs.refuted, hangs.runs), (0, off.runs));
    assert!(hangs.stopped_early > off.stopped_early && hangs.events < off.events, "{hangs:?} {off:?}");
}

#[test]
fn a_run_continues_after_a_kube_proxy_restart_only_if_clients_use_its_node() {
    let events = |traffic: &str, kind: &str| {
        let scenario = common::load("book-ch18", &[traffic]);
        run_proof(&scenario, &prove_options(1, &[kind], &["completion"]).seeds(1)).stages[1].tally.events
    };
    // kOps never reboots a node, so a run with the fault `reboot-never-returns` stops as soon as it is injected. A
    // `kube-proxy-restart` run stopped early too if it took about as few events.
    let stops_early =
        |traffic| events(traffic, "kube-proxy-restart") * 99 < events(traffic, "reboot-never-returns") * 100;
    assert!(stops_early("app.web.traffic={}"));
    assert!(!stops_early("app.web.traffic.new.from=\"pool:workers\""));
}

#[test]
fn fail_fast_proof_stops_at_the_first_failing_batch_and_its_certificate_verifies() {
    let (scenario, ask) =
        (control_plane_only_scenario(3, ""), prove_options(1, &["core"], &["etcd-quorum"]).seeds(400).bound(0.02));
    let fail_fast =
        prove_with_search_mode(&scenario, &ask, SearchOptions { fail_fast: true, ..SearchOptions::default() });
    let exhaustive = run_proof(&scenario, &ask);
    assert_eq!((fail_fast.verdict, exhaustive.verdict), (Verdict::Refuted, Verdict::Refuted));
    assert!(fail_fast.stages[1].tally.runs < exhaustive.stages[1].tally.runs);
    // With fail-fast, the proof finds a failing fault before it has run most of the seeds without faults (stage 0).
    assert!(fail_fast.stages[0].tally.runs < 64 && fail_fast.stages[0].tally.runs < exhaustive.stages[0].tally.runs);
    assert!(fail_fast.counterexample.as_ref().is_some_and(|found| found.shrunk.is_empty()), "not minimized");
    let kept = CertificateFile::new(&scenario, &ask, &fail_fast);
    assert_eq!(verify_certificate(&kept), Ok(()));
}

#[test]
fn fail_fast_tries_the_worst_fault_kinds_first_and_skips_none() {
    let ask = prove_options(1, &["etcd-slow-disk", "node-flapping"], &["etcd-quorum"]).seeds(1);
    let hurried = |plan| {
        prove_with_search_mode(&plan, &ask, SearchOptions { fail_fast: true, ..SearchOptions::default() })
            .stages
            .remove(1)
            .tally
    };
    assert_eq!(hurried(control_plane_only_scenario(3, "")).by_kind.keys().collect::<Vec<_>>(), ["node-flapping"]);
    let (hurried, whole) = (
        hurried(control_plane_only_scenario(5, "")),
        run_proof(&control_plane_only_scenario(5, ""), &ask).stages.remove(1).tally,
    );
    assert_eq!((hurried.refuted, hurried.by_kind, hurried.events), (0, whole.by_kind, whole.events));
}

#[test]
fn counterexample_stays_unminimized_if_time_runs_out() {
    let (scenario, ask) = (
        control_plane_only_scenario(3, "[[node_pool]]\nname = \"w\"\ncount = 1\n"),
        prove_options(1, &["core"], &["etcd-quorum"]),
    );
    let stop = AtomicBool::new(false);
    let progress = |stage: &SearchStage, _, _| _ = stop.fetch_or(*stage == SearchStage::Minimizing, Ordering::Relaxed);
    let over = || stop.load(Ordering::Relaxed);
    let late = prove(
        &scenario,
        &ask,
        &mut ExecOptions { progress: &progress, stop: &stop, is_out_of_time: &over, ..exec_options(2) },
    );
    let shrunk = |proof: Proof| proof.counterexample.expect("the proof is refuted").shrunk;
    assert!(shrunk(late.expect("the proof finishes")).is_empty() && !shrunk(run_proof(&scenario, &ask)).is_empty());
}

#[test]
fn minimization_removes_many_workloads_in_few_tries() {
    let apps: String =
        (0..60).map(|app| format!("[app.a{app}]\nreplicas = 1\ncpu = \"1m\"\nmemory = \"1Mi\"\n")).collect();
    let scenario =
        control_plane_only_scenario(3, &format!("[[node_pool]]\nname = \"w\"\ncount = 1\nupgrade = false\n{apps}"));
    let found = run_proof(&scenario, &prove_options(1, &["etcd-member-stop"], &["etcd-quorum"]))
        .counterexample
        .expect("the proof is refuted");
    assert!(found.shrunk[0] == "removed 60 of 60 workloads" && found.tries < 60, "{:?} {}", found.shrunk, found.tries);
}

/// If a proof has more than 400,000 possible fault injections, it stops each run once all workloads have recovered from
/// the fault. The runs that it completes as a check must agree.
#[test]
fn runs_that_a_large_proof_stops_early_agree_with_a_sample_of_complete_runs() {
    let app = |app| {
        format!(
            "[app.a{app}]\nreplicas = 4\ncpu = \"10m\"\nmemory = \"1Mi\"\npre_stop = \"10s\"\non_sigterm = \"drain\"\n\
             readiness = {{ period = \"2s\" }}\npdb = {{ max_unavailable = 1 }}\n"
        )
    };
    let scenario = control_plane_with_strategy(
        Some("eks-managed"),
        3,
        &("[[node_pool]]\nname = \"w\"\ncount = 8\n".to_owned() + &(0..48).map(app).collect::<String>()),
    );
    let proof = run_proof(&scenario, &prove_options(1, &["pod-delete", "pod-crash"], &[]).bound(0.5));
    let (stage, found) = (&proof.stages[1], ShortcutChecks::of(&proof.batches));
    assert!(
        stage.placements_before > Some(MAX_EXHAUSTIVE_INJECTIONS) && stage.tally.runs < 2_000,
        "{:?}",
        stage.placements_before
    );
    assert!(stage.tally.stopped_early * 2 > stage.tally.runs, "{} of {}", stage.tally.stopped_early, stage.tally.runs);
    assert!(found.both_ways > 50 && found.missed_kinds.is_empty(), "{found:?}");
    assert_eq!(found.refuted_until_over, found.refuted_to_the_end);
}

#[test]
fn a_proof_is_undecided_if_a_scenario_fault_was_never_injected() {
    let verdict = |at: &str| {
        let scenario = control_plane_only_scenario(
            3,
            &format!("[[fault]]\nkind = \"scheduler-crash\"\ntarget = \"master-1\"\nat = \"{at}\"\n"),
        );
        run_proof(&scenario, &prove_options(0, &[], &[])).verdict
    };
    assert_eq!([verdict("master-2:surge-wait"), verdict("10s")], [Verdict::Undecided, Verdict::Holds]);
}
