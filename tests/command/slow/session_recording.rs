//! Compares `rollproof shell` with the sessions that `.ci/conformance --sessions` recorded with the real kubectl.
#![cfg(unix)]

use std::process::Command;

use crate::common::repository_root;
use crate::harness::output_of;

/// Runs the suite's own scorer, which needs Python 3.11 and installs nothing.
#[test]
fn held_out_sessions_agree_with_the_real_kubectl() {
    let mut scorer = Command::new(repository_root().join(".ci/conformance"));
    scorer.args(["--sessions", "--score-only", "--counts-only"]);
    scorer.args(["--binary", env!("CARGO_BIN_EXE_rollproof")]);
    output_of(&mut scorer).assert_code(0).assert_stdout_has(" of 100 sessions agree");
}
