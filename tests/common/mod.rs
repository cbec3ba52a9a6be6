//! Helpers shared by the integration tests, for loading shipped scenarios and running them.

#![allow(dead_code, reason = "each test file uses its part")]

use std::path::PathBuf;

use rollproof::scenario::{self, Scenario};
use rollproof::sim::{self, FinishedRun, Outcome, RunOptions};

/// A command for the `rollproof` binary that ignores the `ROLLPROOF_*` and colour variables of the test environment.
#[cfg(feature = "cli")]
pub fn rollproof() -> std::process::Command {
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_rollproof"));
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"ROLLPROOF_")) {
        command.env_remove(name);
    }
    command.env_remove("NO_COLOR").env_remove("CLICOLOR_FORCE");
    command
}

/// Returns the path of one of the example scenarios in `scenarios/`.
pub fn path(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("scenarios").join(format!("{name}.toml"))
}

/// Loads a shipped scenario with overrides in the syntax of `--set`.
pub fn load(name: &str, overrides: &[&str]) -> Scenario {
    let overrides: Vec<String> = overrides.iter().map(|&text| text.to_owned()).collect();
    match scenario::load(&path(name), &overrides, None) {
        Ok(scenario) => scenario,
        Err(refused) => panic!("{name} does not load:\n{refused}"),
    }
}

/// Runs one seed without recording a trace.
pub fn run(scenario: &Scenario, seed: u64) -> Outcome {
    finished(scenario, seed, false).outcome
}

/// Runs one seed, and records a trace if `trace` is set.
pub fn finished(scenario: &Scenario, seed: u64, trace: bool) -> FinishedRun {
    match sim::run(scenario, seed, RunOptions { trace, ..RunOptions::default() }) {
        Ok(finished) => finished,
        Err(error) => panic!("seed {seed}: {error}"),
    }
}

/// Asserts that every sent request is accounted for, in total and for each workload and client group.
pub fn assert_conserved(outcome: &Outcome) {
    let all = &outcome.requests;
    assert_eq!(all.sent, all.ok + all.lost + all.abandoned + all.in_flight, "seed {}", outcome.seed);
    assert_eq!(all.lost, all.by_cause.values().sum::<u64>(), "seed {}", outcome.seed);
    for (name, part) in all.by_app.iter().chain(&all.by_client) {
        let accounted = part.ok + part.lost + part.abandoned + part.in_flight;
        assert_eq!(part.sent, accounted, "{name}, seed {}", outcome.seed);
    }
    assert_eq!(all.sent, all.by_client.values().map(|part| part.sent).sum::<u64>());
}
