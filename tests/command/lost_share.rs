//! Tests `max_lost` as a percentage of the requests sent.

use rollproof::Verdict;
use rollproof::internals::scenario;

use crate::cluster_facts::WEB;
use crate::common::{TestDir, assert_contains, load, parse, run, try_load};

fn limit(ppm: u64) -> String {
    format!("objective.max_lost={}.{:04}%", ppm / 10_000, ppm % 10_000)
}

#[test]
fn the_limit_is_a_share_of_the_requests_sent() {
    let requests = run(&load("no-prestop", &[]), 2).requests;
    let below = (requests.lost * 1_000_000 - 1) / requests.sent;
    let verdict = |overrides: &[&str]| run(&load("no-prestop", overrides), 2).verdict;
    assert_eq!(verdict(&[&limit(below)]), Verdict::Refuted);
    assert_eq!(verdict(&[&limit(below + 1)]), Verdict::Holds);
    assert_eq!(verdict(&[&limit(below + 1), "objective.max_exposed=0s"]), Verdict::Refuted);
    assert!(try_load("no-prestop", &["objective.max_lost=101%"], None).is_err());
}

#[test]
fn a_long_tail_does_not_dilute_a_percentage() {
    for tail in ["limits.tail=1m", "limits.tail=3h"] {
        let verdict = |limit| run(&load("no-prestop", &[tail, limit]), 2).verdict;
        assert_eq!(verdict("objective.max_lost=0.003%"), Verdict::Refuted, "{tail}");
        assert_eq!(verdict("objective.max_lost=0.1%"), Verdict::Holds, "{tail}");
    }
}

#[test]
fn the_resolved_scenario_and_the_facts_file_keep_a_percentage() {
    let stated = load("no-prestop", &["objective.max_lost=0.1%", "objective.faults.1.max_lost=2.5%"]);
    let again = parse("resolved", scenario::resolved(&stated), &[]);
    for line in ["max_lost = \"0.1%\"", "max_lost = \"2.5%\""] {
        assert_contains(scenario::resolved(&again), line);
    }
    let facts = "[objective]\nmax_lost = \"0.1%\"";
    let project = TestDir::with_files(&[("k8s/web.yaml", WEB), ("k8s/rollproof-facts.toml", facts)]);
    project.run("import k8s").assert_code(0).assert_stdout_has("max_lost = \"0.1%\"");
}

#[test]
fn a_percentage_keeps_faulted_runs_from_stopping_early() {
    use rollproof::internals::FaultFreeReference;
    let reference = |limit| FaultFreeReference::of(&load("book-ch18", &[limit]), 1).unwrap();
    assert!(reference("objective.max_lost=5").is_some() && reference("objective.max_lost=1%").is_none());
}

#[test]
fn a_percentage_for_one_fault_applies_only_to_faulted_runs() {
    use rollproof::ProveOptions;
    use rollproof::internals::objective::with_objective_for;
    let verdict = |overrides: &[&str], faults| {
        run(&with_objective_for(&load("no-prestop", overrides), &ProveOptions::default(), faults), 2).verdict
    };
    let faulted = ["objective.max_lost=any", "objective.faults.1.max_lost=0%"];
    assert_eq!([0, 1, 2].map(|faults| verdict(&faulted, faults)), [Verdict::Holds, Verdict::Refuted, Verdict::Refuted]);
    assert_eq!([0, 1].map(|faults| verdict(&["objective.max_lost=0%"], faults)), [Verdict::Refuted, Verdict::Holds]);
}

#[test]
fn a_tolerated_loss_names_the_workload_that_lost_the_largest_share() {
    let quiet = "--set app.quiet.replicas=1 --set app.quiet.traffic.users={from='pool:clients',rps=1}";
    let run = TestDir::new().run(&format!("run no-prestop --seed 1 --no-out --set objective.max_lost=50% {quiet}"));
    run.assert_code(0).assert_says("most affected: quiet lost");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn compare_and_prove_apply_a_percentage() {
        let home = TestDir::new();
        let compared = home.run("compare no-prestop --vary objective.max_lost=0%,1% --seeds 3 -o json").json();
        assert!(compared["rows"][0]["refuted"] == 0 && compared["rows"][1]["refuted"] != 0, "{compared}");
        let prove = "prove no-prestop --faults 0 --bound 0.3 -o json --set objective.max_lost";
        let held = home.run(&format!("{prove}=1%")).assert_code(0).json();
        assert_eq!(held["objectives"][0]["says"][0], "at most 1% of the requests lost");
        let refuted = home.run(&format!("{prove}=0.0001%")).assert_code(1).json();
        assert_contains(refuted["counterexample"]["scenario"].as_str().unwrap(), "0.0001%");
    }
}
