//! Compares `rollproof shell` with the rollouts that `.ci/conformance --spreading` recorded with the real scheduler.
#![cfg(unix)]

use std::process::Command;

use crate::common::repository_root;
use crate::harness::output_of;

/// Runs the suite's own scorer, which needs Python 3.11 and installs nothing.
#[test]
fn rollouts_spread_their_pods_as_with_the_real_scheduler() {
    let mut scorer = Command::new(repository_root().join(".ci/conformance"));
    scorer.args(["--spreading", "--score-only", "--counts-only"]);
    scorer.args(["--binary", env!("CARGO_BIN_EXE_rollproof")]);
    output_of(&mut scorer).assert_code(0).assert_stdout_has("Of 48 rollouts");
}
