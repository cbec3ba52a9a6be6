//! Each strategy's best-case and worst-case scenario must behave as its opening comment says.
//!
//! In that comment, `Expected:` is followed by `holds`, or by `refuted` and the violated invariants. A quoted
//! phrase must appear in the upgrade's blocker or the tool's output.

use std::collections::BTreeSet;
use std::path::PathBuf;

use rollproof::Verdict;
use rollproof::internals::strategy::CATALOG;

use super::violated_invariants;
use crate::common::{load, repository_root, run};

/// A strategy's name as it appears in scenario file names, with dashes instead of dots.
fn strategy_file_name_prefix(strategy: &str) -> String {
    strategy.replace('.', "-")
}

struct ExpectedResult {
    invariants_hold: bool,
    violated_invariants: BTreeSet<String>,
    expected_phrases: Vec<String>,
}

fn scenarios_dir() -> PathBuf {
    repository_root().join("scenarios/strategies")
}

fn scenario_names() -> Vec<String> {
    let files = std::fs::read_dir(scenarios_dir()).expect("the folder is readable").flatten();
    let mut names: Vec<String> = files.filter_map(|file| Some(file.path().file_stem()?.to_str()?.to_owned())).collect();
    names.sort();
    names
}

fn expected_result_from_header_comment(name: &str) -> ExpectedResult {
    let text = std::fs::read_to_string(scenarios_dir().join(format!("{name}.toml"))).expect("the scenario is readable");
    let comment: Vec<&str> = text.lines().take_while(|line| line.starts_with('#')).collect();
    let comment = comment.iter().map(|line| line.trim_start_matches(['#', ' '])).collect::<Vec<_>>().join(" ");
    let (_, claim) = comment.split_once("Expected: ").unwrap_or_else(|| panic!("{name} has no `Expected:` comment"));
    let (claim, _) = claim.split_once("Sources:").unwrap_or_else(|| panic!("{name} has no `Sources:` comment"));
    let said = claim.split('"').skip(1).step_by(2).map(str::to_owned).collect();
    let listed =
        claim.strip_prefix("refuted (").and_then(|rest| rest.split_once(')')).map_or("", |(invariants, _)| invariants);
    let invariants = listed.split(", ").filter(|invariant| !invariant.is_empty()).map(str::to_owned).collect();
    ExpectedResult {
        invariants_hold: claim.starts_with("holds"),
        violated_invariants: invariants,
        expected_phrases: said,
    }
}

#[test]
fn each_strategy_has_a_best_case_and_a_worst_case_scenario() {
    let names = scenario_names();
    for strategy in CATALOG.iter().map(|strategy| strategy.entry.name) {
        let is_shown = |end: &str| names.contains(&format!("{}-{end}", strategy_file_name_prefix(strategy)));
        match strategy {
            // These strategies model no specific upgrade tool, so they need no best-case or worst-case scenario.
            // `scenarios/own-plan.toml` covers custom plans.
            "none" | "by-hand" | "kubectl-drain" | "plan" | "runbook" => {}
            // The `big-bang` strategy has a worst-case scenario but no best-case one.
            "big-bang" => assert!(is_shown("worst"), "{strategy}"),
            _ => assert!(is_shown("best") && is_shown("worst"), "{strategy}"),
        }
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn every_scenario_of_a_strategy_ends_as_its_comment_says() {
        let mut wrong = String::new();
        for name in scenario_names() {
            let claim = expected_result_from_header_comment(&name);
            assert!(
                claim.invariants_hold == claim.violated_invariants.is_empty(),
                "{name} expects neither `holds` nor `refuted (LAWS)`"
            );
            let scenario = load(&format!("strategies/{name}"), &[]);
            assert!(
                name.starts_with(&strategy_file_name_prefix(scenario.strategy().name())),
                "{name} should be named after its strategy, {}",
                scenario.strategy().name()
            );
            for seed in 1..=2 {
                let outcome = run(&scenario, seed);
                let broken: BTreeSet<String> = violated_invariants(&outcome).into_iter().map(str::to_owned).collect();
                let blocker = outcome.upgrade.blocker.clone().unwrap_or_default();
                let remarks: Vec<&str> = outcome.upgrade.remarks.iter().map(|remark| remark.text.as_str()).collect();
                let told = |said: &&String| {
                    blocker.contains(said.as_str()) || remarks.iter().any(|remark| remark.contains(said.as_str()))
                };
                let right = broken == claim.violated_invariants
                    && claim.invariants_hold == (outcome.verdict == Verdict::Holds)
                    && (outcome.upgrade.is_blocked_by_pdb() || !blocker.contains("PodDisruptionBudget"))
                    && claim.expected_phrases.iter().all(|said| told(&said));
                if !right {
                    wrong +=
                        &format!("{name}, seed {seed}: {:?} {broken:?}; {blocker}; {remarks:?}\n", outcome.verdict);
                }
            }
        }
        assert!(wrong.is_empty(), "{wrong}");
    }
}
