//! Pins the results of all shipped scenarios and of generated ones. A refactoring moves no pin, and a commit that moves
//! one says why. Update them with `INSTA_UPDATE=always cargo test-slow pins`.

use std::path::Path;
use std::process::Command;

use rollproof::internals::scenario;
use rollproof::{RunError, Verdict};
use serde_json::{Value, json};

use crate::common::{TestDir, path, program, scenario_names_on_disk, short_hash};

const GENERATED_PLANS: usize = 200;
const PLANS_PER_LINE: usize = 8;

/// `DIGEST/JUDGEMENT` of a result in JSON. The judgement is a hash of what the digest does not cover: the verdict, and
/// each finding with its cause and fix.
fn pin_of(result: &Value) -> String {
    let text = |value: &Value| value.as_str().expect("a string").to_owned();
    let finding = |it: &Value| (text(&it["id"]), text(&it["cause"]), text(&it["fix"]), it["accepted"] == true);
    let findings: Vec<_> = result["findings"].as_array().expect("a list").iter().map(finding).collect();
    let mut verdicts = [Verdict::Holds, Verdict::Refuted, Verdict::Undecided].into_iter();
    let verdict = verdicts.find(|it| json!(it) == result["verdict"]).expect("a verdict");
    format!("{}/{}", &text(&result["digest"])[..6], short_hash(format!("{verdict:?} {findings:?}")))
}

/// The pin of seed 1, from the library, or from the command if `.ci/package` has installed one.
fn pin(file: &Path) -> String {
    let result = if std::env::var_os("INSTALLED").is_some() { run_command(file) } else { run_library(file) };
    result.map_or_else(|| "never-healthy".to_owned(), |result| pin_of(&result))
}

fn run_library(file: &Path) -> Option<Value> {
    match scenario::load(file, &[], None).expect("a valid scenario").run(1) {
        Ok(outcome) => Some(serde_json::to_value(outcome).expect("a result is JSON")),
        Err(RunError::NeverHealthy(_)) => None,
        Err(error) => panic!("{error}"),
    }
}

fn run_command(file: &Path) -> Option<Value> {
    let mut command = Command::new(program());
    let output = command.arg("run").arg(file).args(["--seed", "1", "--no-out", "-o", "json"]).output();
    let result: Value = serde_json::from_slice(&output.expect("the command starts").stdout).expect("JSON");
    result["digest"].is_string().then_some(result)
}

/// The path of a snapshot follows the module that asserts it, so the tests of both tiers call this.
fn assert_pins(name: &str, lines: &[String]) {
    insta::assert_snapshot!(name, lines.join("\n"));
}

#[test]
fn shipped_scenarios_keep_their_results() {
    let names = scenario_names_on_disk().into_iter().filter(|name| !name.starts_with("perf/"));
    let lines: Vec<_> = names.map(|name| format!("{} {name}", pin(&path(&name)))).collect();
    assert_pins("shipped", &lines);
}

#[cfg(feature = "slow")]
mod slow {
    use proptest::strategy::{Strategy, ValueTree};
    use proptest::test_runner::TestRunner;

    use super::*;
    use crate::slow::properties::plans::any_scenario;

    #[test]
    fn generated_plans_keep_their_results() {
        let (mut runner, plans) = (TestRunner::deterministic(), any_scenario());
        let mut next =
            || plans.new_tree(&mut runner).expect("a plan is generated").current().with_one_hour_limit().toml();
        let dir = TestDir::new();
        let pins: Vec<_> = (0..GENERATED_PLANS).map(|_| pin(&dir.write("random.toml", next()))).collect();
        let lines: Vec<_> = pins.chunks(PLANS_PER_LINE).map(|pins| pins.join(" ")).collect();
        assert_pins("generated", &lines);
    }
}
