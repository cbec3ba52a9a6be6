//! Pins the results of all shipped scenarios and of generated ones. A refactoring moves no pin, and a commit that moves
//! one says why. Update them with `INSTA_UPDATE=always .ci/test --slow pins`.

use rollproof::{Outcome, RunError, Scenario};

use crate::common::{load, parse, scenario_names_on_disk, short_hash};

const GENERATED_PLANS: usize = 200;
const PLANS_PER_LINE: usize = 8;

/// A hash of what the digest does not cover: the verdict, and each finding with its cause and fix.
fn judgement(outcome: &Outcome) -> String {
    let findings: Vec<_> = outcome.findings.iter().map(|it| (&it.id, it.cause, &it.fix, it.accepted)).collect();
    short_hash(format!("{:?} {findings:?}", outcome.verdict))
}

/// `DIGEST/JUDGEMENT` of seed 1.
fn pin(scenario: &Scenario) -> String {
    match scenario.run(1) {
        Ok(outcome) => format!("{}/{}", &outcome.digest[..6], judgement(&outcome)),
        Err(RunError::NeverHealthy(_)) => "never-healthy".to_owned(),
        Err(error) => panic!("{error}"),
    }
}

/// The path of a snapshot follows the module that asserts it, so the tests of both tiers call this.
fn assert_pins(name: &str, lines: &[String]) {
    insta::assert_snapshot!(name, lines.join("\n"));
}

#[test]
fn shipped_scenarios_keep_their_results() {
    let names = scenario_names_on_disk().into_iter().filter(|name| !name.starts_with("perf/"));
    let lines: Vec<_> = names.map(|name| format!("{} {name}", pin(&load(&name, &[])))).collect();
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
        let pins: Vec<_> = (0..GENERATED_PLANS).map(|_| pin(&parse("random.toml", &next(), &[]))).collect();
        let lines: Vec<_> = pins.chunks(PLANS_PER_LINE).map(|pins| pins.join(" ")).collect();
        assert_pins("generated", &lines);
    }
}
