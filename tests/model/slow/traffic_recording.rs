//! Compares verdicts and predicted losses with upgrades of real kubelets, which `.ci/conformance --traffic` recorded.

use rollproof::{Outcome, Scenario, Verdict};
use serde::Deserialize;
use serde_json::Value;

use super::recording::recorded_scenario;
use super::tally::Tally;
use crate::common::{repository_root, run};

/// The predicted loss is the median of these runs, because the real upgrade is one sample too.
const SEEDS: std::ops::RangeInclusive<u64> = 1..=9;
/// The runs of each search. The command makes more, so it finds at least as much.
const SEARCH_RUNS: u64 = 40;
/// Smaller losses are mostly chance, so their size is not compared.
const LARGE_LOSS: u64 = 20;
/// The smallest sample that is scored.
const MIN_WORKLOADS: usize = 60;
const MIN_LARGE_LOSSES: usize = 15;

#[derive(Deserialize)]
struct Workload {
    name: String,
    manifests: Vec<Value>,
    facts: String,
    /// The overrides that give the real nodes, placement and pace.
    set: Vec<String>,
    lost: u64,
    /// The least number of Ready endpoints of its Service. Older records lack it.
    fewest_ready: Option<u32>,
    #[serde(default)]
    hazards: Vec<String>,
    model_version: u32,
    /// Whether it was recorded only after that version of the model was complete.
    #[serde(default)]
    held_out: bool,
    /// In an upgrade with a fault, whether the workload has the fix for it.
    #[serde(default)]
    fixed: bool,
}

impl Workload {
    /// Whether a second Deployment shares its Service. These are a sample of their own.
    fn has_twin(&self) -> bool {
        self.hazards.iter().any(|hazard| hazard.starts_with("twin-"))
    }

    fn scenario(&self, has_facts: bool) -> Scenario {
        match has_facts {
            true => recorded_scenario(&self.manifests, Some(&self.facts), &self.set),
            false => recorded_scenario(&self.manifests, None, &[]),
        }
    }
}

fn recorded(file: &str) -> Vec<Workload> {
    let path = repository_root().join("tests/conformance/recorded/traffic").join(file);
    std::fs::read_to_string(path)
        .expect("the recording")
        .lines()
        .map(|line| serde_json::from_str(line).expect("a workload"))
        .collect()
}

/// Skips the search if its first run already refutes, because a search that refutes is slow.
fn search(scenario: &Scenario, runs: u64) -> Outcome {
    let first = scenario.run(1).expect("the run ends");
    if first.verdict == Verdict::Refuted {
        return first;
    }
    scenario.search_runs(runs).expect("the search runs")
}

fn predicted_loss(scenario: &Scenario) -> u64 {
    let mut losses: Vec<_> = SEEDS.map(|seed| run(scenario, seed).requests.lost).collect();
    losses.sort_unstable();
    losses[losses.len() / 2]
}

fn assert_losses_are_predicted(workloads: &[Workload]) {
    let (mut wrong, mut far) = (Vec::new(), Vec::new());
    for workload @ Workload { name, lost, .. } in workloads {
        let scenario = workload.scenario(true);
        let verdict = search(&scenario, SEARCH_RUNS).verdict;
        assert!(*lost == 0 || verdict != Verdict::Holds, "{name} holds, but really lost {lost} requests");
        wrong.extend((verdict != if *lost > 0 { Verdict::Refuted } else { Verdict::Holds }).then_some(name));
        if *lost > LARGE_LOSS {
            let predicted = predicted_loss(&scenario);
            far.extend((predicted * 2 < *lost || predicted > lost * 2).then_some((name, lost, predicted)));
        }
    }
    let large = workloads.iter().filter(|workload| workload.lost > LARGE_LOSS).count();
    assert!(
        workloads.len() >= MIN_WORKLOADS && large >= MIN_LARGE_LOSSES,
        "{} workloads, {large} large losses",
        workloads.len()
    );
    assert!(wrong.len() * 10 <= workloads.len(), "more than 10% of the verdicts are wrong: {wrong:?}");
    assert!(far.len() * 5 <= large, "more than 20% of {large} losses are off by a factor of two: {far:?}");
}

#[test]
fn true_facts_predict_the_losses_that_the_model_was_fitted_to() {
    let mut workloads = recorded("workloads.jsonl");
    workloads.retain(|workload| !workload.held_out);
    assert_losses_are_predicted(&workloads);
}

#[test]
fn true_facts_predict_the_losses_of_the_held_out_third() {
    let mut workloads = recorded("workloads.jsonl");
    workloads.retain(|workload| !workload.has_twin());
    let total = workloads.len();
    let newest = workloads.iter().map(|workload| workload.model_version).max().expect("a workload");
    workloads.retain(|workload| workload.held_out);
    assert!(workloads.len() * 3 >= total, "only {} of {total} workloads are held out", workloads.len());
    assert!(workloads.iter().any(|it| it.model_version == newest), "model {newest} has no held-out workload");
    assert_losses_are_predicted(&workloads);
}

#[test]
fn patched_workloads_hold_and_really_lose_nothing() {
    let workloads = recorded("patched.jsonl");
    assert!(workloads.len() >= 20);
    for workload in workloads {
        let verdict = workload.scenario(true).search_runs(8).unwrap().verdict;
        assert_eq!((verdict, workload.lost), (Verdict::Holds, 0), "{}", workload.name);
    }
}

/// The README quotes the table that this prints.
#[test]
fn no_real_loss_holds_from_manifests_alone_and_facts_let_sound_workloads_hold() {
    const MIN_HOLDING_PERCENT: usize = 93;
    let mut tally = Tally::default();
    // The workloads that lost nothing and have no flaw, and those of them that hold with their facts.
    let (mut sound, mut holding) = (0, 0);
    for workload in recorded("workloads.jsonl") {
        let [plain, informed] = [false, true].map(|has_facts| search(&workload.scenario(has_facts), 8).verdict);
        tally.add([plain, informed], workload.lost > 0);
        assert!(workload.lost == 0 || plain != Verdict::Holds, "{} lost {}", workload.name, workload.lost);
        if workload.lost == 0 && plain != Verdict::Refuted && !workload.has_twin() {
            sound += 1;
            holding += usize::from(informed == Verdict::Holds);
        }
    }
    eprintln!("{tally}{holding} of {sound} sound workloads hold with their facts");
    assert!(holding * 100 >= sound * MIN_HOLDING_PERCENT, "{holding} of {sound}");
}

#[test]
fn no_service_of_two_workloads_that_lost_requests_holds() {
    let mut services = recorded("workloads.jsonl");
    services.retain(|it| it.has_twin() && it.lost > 0);
    assert!(!services.is_empty());
    for service in &services {
        let verdict = service.scenario(true).search_runs(SEARCH_RUNS).expect("the search runs").verdict;
        assert_eq!(verdict, Verdict::Refuted, "{} lost {}", service.name, service.lost);
    }
}

#[test]
fn a_service_of_two_workloads_that_kept_a_ready_endpoint_has_no_outage() {
    let mut services = recorded("workloads.jsonl");
    services.retain(Workload::has_twin);
    assert!(services.len() >= 20, "{}", services.len());
    for service in services.iter().filter(|it| it.fewest_ready > Some(0)) {
        let scenario = service.scenario(true);
        let is_guaranteed = service.hazards.iter().any(|hazard| hazard == "twin-budget-both");
        let findings = match is_guaranteed {
            true => scenario.search_runs(SEARCH_RUNS).expect("the search runs").findings,
            false => scenario.run(1).expect("the run ends").findings,
        };
        assert!(findings.iter().all(|it| !it.problem.starts_with("no ready pod")), "{}: {findings:?}", service.name);
    }
}

#[test]
fn the_losses_of_upgrades_with_a_fault_are_predicted() {
    let workloads = recorded("faults.jsonl");
    assert!(workloads.len() >= 24, "{}", workloads.len());
    let mut far = Vec::new();
    for workload @ Workload { name, lost, .. } in workloads.iter().filter(|workload| workload.lost > 0) {
        let scenario = workload.scenario(true);
        assert_eq!(search(&scenario, SEARCH_RUNS).verdict, Verdict::Refuted, "{name} really lost {lost} requests");
        let predicted = predicted_loss(&scenario);
        let is_far = *lost > LARGE_LOSS && (predicted * 2 < *lost || predicted > lost * 2);
        far.extend(is_far.then_some((name, lost, predicted)));
    }
    let large = workloads.iter().filter(|workload| workload.lost > LARGE_LOSS).count();
    assert!(large >= 10 && far.len() * 5 <= large, "of {large} losses, these are off by a factor of two: {far:?}");
}

#[test]
fn workloads_with_the_fix_for_a_fault_hold_and_really_lose_nothing() {
    let mut workloads = recorded("faults.jsonl");
    workloads.retain(|workload| workload.fixed);
    assert!(workloads.len() >= 12, "{}", workloads.len());
    for workload in workloads {
        let verdict = workload.scenario(true).search_runs(8).unwrap().verdict;
        assert_eq!((verdict, workload.lost), (Verdict::Holds, 0), "{}", workload.name);
    }
}
