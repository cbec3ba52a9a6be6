//! Tests `.ci/test` with a stub in place of Cargo.
#![cfg(unix)]

use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Output};

use crate::common::{TestDir, assert_contains, repository_root};

/// Runs one test in the slow tier, and none in the quick tier or if the name is `missing`.
const CARGO: &str = r#"#!/bin/sh
case "$*" in
"test "* | *missing*) echo "test result: ok. 0 passed; 0 failed; 10 filtered out" ;;
*) echo "test result: ok. 1 passed; 0 failed; 9 filtered out" ;;
esac
"#;

fn run_script(arguments: &[&str]) -> Output {
    let dir = TestDir::new();
    let cargo = dir.write("cargo", CARGO);
    std::fs::set_permissions(cargo, PermissionsExt::from_mode(0o755)).expect("the stub is ours");
    let path = format!("{}:{}", dir.path().display(), std::env::var("PATH").expect("PATH is set"));
    let script = repository_root().join(".ci/test");
    Command::new(script).args(arguments).env("PATH", path).output().expect("the script starts")
}

#[test]
fn the_test_script_fails_if_no_test_has_run() {
    for arguments in [&["only_slow"][..], &["--slow", "missing"]] {
        let output = run_script(arguments);
        assert_eq!(output.status.code(), Some(1), "{arguments:?}");
        assert_contains(&String::from_utf8_lossy(&output.stderr), "ran no test");
    }
    assert!(run_script(&["--slow", "only_slow"]).status.success());
}
