//! Compares killed tasks and drains with those of real kubelets, which `.ci/conformance --tasks` recorded.

use rollproof::results::Severity;
use serde::Deserialize;

use crate::common::run;
use crate::recorded_drains::{self, Drain};

/// No case is near a limit, so every run must agree.
const SEEDS: std::ops::RangeInclusive<u64> = 1..=5;
/// The smallest sample that is scored.
const MIN_DRAINS: usize = 12;
/// In seconds: kubectl retries an eviction after 5 s, and a kubelet takes a moment to report that a pod has ended.
const TOLERANCE: f64 = 8.0;
/// This real drain took longer for a reason that is not simulated. See "Task suite" in `tests/measured/RESULTS.md`.
const DELAYED: &str = "job-pair-min";

#[derive(Deserialize)]
struct Real {
    drained: bool,
    drain_s: f64,
    killed: u64,
}

fn recorded() -> Vec<Drain<Real>> {
    read("drains.jsonl")
}

fn read(file: &str) -> Vec<Drain<Real>> {
    let drains = recorded_drains::read("tasks", file);
    assert!(drains.len() >= MIN_DRAINS);
    drains
}

#[test]
fn drains_kill_as_many_tasks_as_the_real_ones_did() {
    for drain in recorded() {
        let scenario = drain.scenario();
        for seed in SEEDS {
            assert_eq!(run(&scenario, seed).killed_tasks, drain.real.killed, "{}, seed {seed}", drain.name);
        }
    }
}

#[test]
fn drains_take_about_as_long_as_the_real_ones_did() {
    for drain in recorded().iter().filter(|drain| drain.name != DELAYED) {
        let scenario = drain.scenario();
        for seed in SEEDS {
            let outcome = run(&scenario, seed);
            let command = &outcome.upgrade.commands[0];
            let seconds = command.end_s.expect("the drain has a timeout") - command.start_s;
            let real = drain.real.drain_s;
            assert!((seconds - real).abs() <= TOLERANCE, "{}, seed {seed}: {seconds} s for {real} s", drain.name);
        }
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    /// These pods have no Service, and no fact says how they stop.
    #[test]
    fn manifests_alone_tell_which_shutdowns_can_outlast_a_drain() {
        for mut drain in read("shutdowns.jsonl") {
            // The recording goes on after a timeout, and upgrades nothing.
            drain.runbook = drain.runbook.replace(" || true", "");
            drain.set.push("cluster.version={from='1.34.0',to='1.34.0'}".to_owned());
            let outcome = drain.scenario().search_runs(2).expect("the search ends");
            let blocks = outcome.findings.iter().any(|finding| finding.severity == Severity::Blocks);
            let is_assumed =
                outcome.caveats.assumptions.iter().any(|it| it.id == "task-time" && it.consequence.is_some());
            match drain.real.drained {
                true => assert!(!blocks, "{}", drain.name),
                false if drain.name.starts_with("shell") => assert!(blocks, "{}", drain.name),
                false => assert!(blocks || is_assumed, "{}", drain.name),
            }
        }
    }

    #[test]
    fn drains_finish_or_time_out_as_the_real_ones_did() {
        for drain in recorded() {
            let scenario = drain.scenario();
            for seed in SEEDS {
                let outcome = run(&scenario, seed);
                let drained = outcome.upgrade.commands[0].exit_code == Some(0);
                assert_eq!(drained, drain.real.drained, "{}, seed {seed}", drain.name);
            }
        }
    }
}
