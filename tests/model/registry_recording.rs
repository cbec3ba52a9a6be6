//! Compares drains of a registry in the cluster with real ones, which `.ci/conformance --registry` recorded.

use std::collections::BTreeMap;

use rollproof::internals::{Fact, Trace};
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::common::run_traced;
use crate::recorded_drains::{self, Drain};

const SEEDS: std::ops::RangeInclusive<u64> = 1..=3;
/// The smallest sample that is scored.
const MIN_DRAINS: usize = 9;
/// In seconds: a kubelet retries a pull up to 15 s after its backoff has ended.
const TOLERANCE: f64 = 15.0;

#[derive(Deserialize)]
struct Real {
    workloads: BTreeMap<String, RealWorkload>,
}

#[derive(Deserialize)]
struct RealWorkload {
    ready_s: Option<f64>,
    failed_pulls: Vec<IgnoredAny>,
}

/// What happened to the new pods of a simulated workload.
#[derive(Default)]
struct Replacements {
    created: usize,
    ready: usize,
    /// When the last one became Ready, in seconds since the drain began.
    ready_s: f64,
    has_failed_pull: bool,
}

impl Replacements {
    fn of(app: &str, trace: &Trace, drain_start: f64) -> Replacements {
        let mut pods = Replacements::default();
        for record in trace.records.iter().filter(|record| record.at.secs_f64() >= drain_start) {
            let (Fact::PodCreated { pod } | Fact::PodReady { pod, ready: true } | Fact::PullFailed { pod }) =
                record.fact
            else {
                continue;
            };
            if trace.names.apps[trace.names.app_of[pod]] != app {
                continue;
            }
            match record.fact {
                Fact::PodCreated { .. } => pods.created += 1,
                Fact::PullFailed { .. } => pods.has_failed_pull = true,
                _ => {
                    pods.ready += 1;
                    pods.ready_s = record.at.secs_f64() - drain_start;
                }
            }
        }
        pods
    }
}

fn recorded() -> Vec<Drain<Real>> {
    let drains = recorded_drains::read("registry", "drains.jsonl");
    assert!(drains.len() >= MIN_DRAINS);
    drains
}

#[test]
fn pods_fail_to_pull_and_come_back_as_the_real_ones_did() {
    for drain in recorded() {
        let scenario = drain.scenario();
        for seed in SEEDS {
            let (outcome, trace) = run_traced(&scenario, seed);
            for (app, real) in &drain.real.workloads {
                let case = format!("{}/{app}, seed {seed}", drain.name);
                let pods = Replacements::of(app, &trace, outcome.upgrade.commands[0].start_s);
                assert_eq!(pods.ready == pods.created, real.ready_s.is_some(), "{case}");
                assert_eq!(pods.has_failed_pull, !real.failed_pulls.is_empty(), "{case}");
                if let Some(seconds) = real.ready_s {
                    assert!((pods.ready_s - seconds).abs() <= TOLERANCE, "{case}: {} s for {seconds} s", pods.ready_s);
                }
            }
        }
    }
}

#[test]
fn a_need_is_blamed_for_exactly_the_workloads_that_did_not_come_back() {
    for drain in recorded() {
        let outcome = drain.scenario().run(1).expect("a run");
        for (app, real) in &drain.real.workloads {
            let cause = if app == "registry" { "need-cycle" } else { "need-down" };
            let is_blamed = outcome.findings.iter().any(|it| it.workload.as_ref() == Some(app) && it.cause == cause);
            assert_eq!(is_blamed, real.ready_s.is_none(), "{}/{app}", drain.name);
        }
    }
}
