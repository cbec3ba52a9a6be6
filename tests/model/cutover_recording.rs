//! Compares `second-cluster` with cut-overs by real programs, which `.ci/conformance --cutover` recorded.

use std::collections::BTreeMap;

use rollproof::{Outcome, Verdict};
use serde::Deserialize;

use crate::common::{parse, repository_root, run};

/// The smallest samples that are scored.
const MIN_LOSING: usize = 6;
const MIN_HOLDING: usize = 4;
/// Fewer lost requests depend too much on the phase of single clients.
const MIN_COMPARED_LOSS: u64 = 20;

#[derive(Deserialize)]
struct Cutover {
    about: String,
    scenario: String,
    /// By the name of the client group.
    real: BTreeMap<String, Requests>,
}

#[derive(Deserialize)]
struct Requests {
    sent: u64,
    lost: u64,
}

impl Cutover {
    fn lost(&self) -> u64 {
        self.real.values().map(|requests| requests.lost).sum()
    }

    fn predicted(&self) -> Outcome {
        run(&parse("cutover.toml", &self.scenario, &[]), 1)
    }
}

fn recording() -> Vec<Cutover> {
    let path = repository_root().join("tests/conformance/recorded/cutover/cutovers.jsonl");
    let text = std::fs::read_to_string(path).expect("the recording is readable");
    text.lines().map(|line| serde_json::from_str(line).expect("a record")).collect()
}

#[test]
fn no_cutover_that_lost_requests_holds() {
    let losing: Vec<Cutover> = recording().into_iter().filter(|cutover| cutover.lost() > 0).collect();
    assert!(losing.len() >= MIN_LOSING);
    for cutover in losing {
        assert_eq!(cutover.predicted().verdict, Verdict::Refuted, "{}", cutover.about);
    }
}

#[test]
fn most_cutovers_that_lost_nothing_hold() {
    let has_traffic = |cutover: &Cutover| cutover.real.values().all(|requests| requests.sent > 0);
    let clean = recording().into_iter().filter(|cutover| cutover.lost() == 0 && has_traffic(cutover));
    let holding = clean.filter(|cutover| cutover.predicted().verdict == Verdict::Holds).count();
    assert!(holding >= MIN_HOLDING, "{holding}");
}

#[test]
fn losses_are_within_a_factor_of_two() {
    let mut compared = 0;
    for cutover in recording() {
        let outcome = cutover.predicted();
        for (group, real) in cutover.real.iter().filter(|(_, real)| real.lost > MIN_COMPARED_LOSS) {
            let predicted = outcome.requests.by_client[&format!("web/{group}")].lost;
            let ratio = predicted as f64 / real.lost as f64;
            assert!((0.5..=2.0).contains(&ratio), "{}, {group}: {predicted} for {}", cutover.about, real.lost);
            compared += 1;
        }
    }
    assert!(compared >= MIN_LOSING);
}
