//! Compares `rollproof run` with upgrades that `.ci/conformance` recorded on a real Kubernetes control plane.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use flate2::read::GzDecoder;
use serde::Deserialize;
use serde_json::Value;

use crate::common::{TestDir, repository_root};

/// Arguments that simulate what was done on the real cluster: an in-place upgrade with `kubectl drain
/// --delete-emptydir-data`.
const RECORDED_UPGRADE_ARGS: &str = "--strategy kubeadm --set strategy.delete_emptydir_data=true";

/// The recorded outcome of one upgrade on a real control plane: one line of `truth.jsonl`.
#[derive(Deserialize)]
struct RecordedUpgrade {
    /// The path of the cluster dump, relative to the recording's folder.
    dump: PathBuf,
    outcome: RecordedOutcome,
    /// Whether all recorded node orders had the same outcome.
    stable: bool,
    rolls: Vec<Roll>,
}

#[derive(Deserialize)]
struct Roll {
    #[serde(default)]
    reasons: Vec<Refusal>,
}

#[derive(Deserialize)]
struct Refusal {
    /// The PodDisruptionBudgets that select the pod.
    pdbs: Vec<String>,
}

impl RecordedUpgrade {
    /// Whether `blocker` says what the API server said in one of the rolls.
    fn is_explained_by(&self, blocker: &str) -> bool {
        self.rolls.iter().flat_map(|roll| &roll.reasons).any(|refusal| match refusal.pdbs.as_slice() {
            [name] => blocker.contains(&format!("PodDisruptionBudget {name} ")),
            _ => blocker.contains("more than one PodDisruptionBudget"),
        })
    }
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq)]
#[serde(rename_all = "lowercase")]
enum RecordedOutcome {
    Completed,
    Blocked,
}

fn recording_dir() -> PathBuf {
    repository_root().join("tests/conformance/recorded")
}

/// Simulates an upgrade that was recorded on a real cluster, and describes how the results differ, if they do.
fn disagreement_with_recording(case: &RecordedUpgrade) -> Option<String> {
    let folder = TestDir::new();
    let mut compressed = GzDecoder::new(File::open(recording_dir().join(&case.dump)).expect("the dump exists"));
    let mut plain = File::create(folder.join("dump.json")).expect("the folder is writable");
    io::copy(&mut compressed, &mut plain).expect("the dump is gzip data");

    let output = folder.run(&format!("run dump.json --seed 1 --no-out --quiet -o json {RECORDED_UPGRADE_ARGS}"));
    let Ok(result) = serde_json::from_str::<Value>(&output.stdout) else {
        return Some(format!("{}: refused: {}", case.dump.display(), output.stderr));
    };
    let upgrade = &result["upgrade"];
    let agrees = match case.outcome {
        RecordedOutcome::Completed => upgrade["result"] == "completed",
        RecordedOutcome::Blocked => {
            let has_stopped = upgrade["result"] == "stalled" || upgrade["result"] == "failed";
            has_stopped && upgrade["blocker"].as_str().is_some_and(|blocker| case.is_explained_by(blocker))
        }
    };
    (!agrees).then(|| format!("{}: {} (blocker: {})", case.dump.display(), upgrade["result"], upgrade["blocker"]))
}

fn assert_simulation_matches_recordings(outcome: RecordedOutcome) {
    let truth = fs::read_to_string(recording_dir().join("truth.jsonl")).expect("the recording exists");
    let cases: Vec<RecordedUpgrade> = truth
        .lines()
        .map(|line| serde_json::from_str::<RecordedUpgrade>(line).expect("each line is a case"))
        .filter(|case| case.outcome == outcome)
        .collect();
    assert!(!cases.is_empty(), "the recording has no {outcome:?} case");
    assert!(cases.iter().all(|case| case.stable), "an unstable case has no single right answer");
    let wrong: Vec<String> = cases.iter().filter_map(disagreement_with_recording).collect();
    assert!(wrong.is_empty(), "the real outcome was {outcome:?}, but rollproof says:\n{}", wrong.join("\n"));
}

#[test]
fn upgrades_that_kubernetes_blocked_are_blocked() {
    assert_simulation_matches_recordings(RecordedOutcome::Blocked);
}

#[test]
fn upgrades_that_kubernetes_completed_are_completed() {
    assert_simulation_matches_recordings(RecordedOutcome::Completed);
}
