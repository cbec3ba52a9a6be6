//! Checks the output of the program in `$ROLLPROOF` with validators that this project did not write.
#![cfg(test)]

mod facts_schema;
mod formats;
mod result_schema;
mod scenario_schema;

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value as Json;

fn repository_root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Each way in which `value` contradicts the schema of this kind.
fn schema_errors(kind: &str, value: &Json) -> Vec<String> {
    let schema = jsonschema::validator_for(&run_and_parse_json(&["schema", kind])).expect("the JSON Schema is valid");
    schema.iter_errors(value).map(|error| format!("{error} at {}", error.instance_path())).collect()
}

fn run_rollproof(arguments: &[&str]) -> Output {
    let program = std::env::var_os("ROLLPROOF").expect("ROLLPROOF is the path of the program; use .ci/validators");
    Command::new(program).args(arguments).current_dir(repository_root()).env_clear().output().expect("the program runs")
}

/// Runs a command that prints JSON and exits 0 or 1.
fn run_and_parse_json(arguments: &[&str]) -> Json {
    let output = run_rollproof(arguments);
    assert!(matches!(output.status.code(), Some(0 | 1)), "{arguments:?}: {output:?}");
    serde_json::from_slice(&output.stdout).expect("the output is JSON")
}

/// The result of seed 2 of a shipped scenario.
fn shipped_run_result(name: &str, overrides: &[&str]) -> Json {
    let mut arguments = vec!["run", name, "--seed", "2", "--no-out", "--output", "json"];
    arguments.extend(overrides.iter().flat_map(|setting| ["--set", setting]));
    run_and_parse_json(&arguments)
}
