//! Compares `rollproof shell` with the sessions that `.ci/conformance --sessions` recorded with the real kubectl.
#![cfg(unix)]

use std::process::Command;

use crate::common::repository_root;
use crate::harness::output_of;

#[test]
fn held_out_sessions_agree_with_the_real_kubectl() {
    assert_agrees("sessions.jsonl.gz");
}

#[test]
fn basic_sessions_agree_with_the_real_kubectl() {
    assert_agrees("basic.jsonl.gz");
}

/// Runs the suite's own scorer, which needs Python 3.11 and installs nothing.
fn assert_agrees(recording: &str) {
    let folder = repository_root().join("tests/conformance/recorded/sessions");
    let mut scorer = Command::new(repository_root().join(".ci/conformance"));
    scorer.args(["--sessions", "--score-only", "--counts-only"]);
    scorer.arg("--recording").arg(folder.join(recording));
    scorer.args(["--binary", env!("CARGO_BIN_EXE_rollproof")]);
    output_of(&mut scorer).assert_code(0).assert_stdout_has(" of 100 sessions agree");
}
