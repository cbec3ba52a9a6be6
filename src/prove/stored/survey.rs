//! The simulations that a gate needs besides those of `run` or `prove`.

use std::collections::BTreeMap;

use super::snapshot::{InputDigest, Survey};
use crate::base::{Collect, DynSort};
use crate::config::{Table, Value};
use crate::prove::assess::objective::with_objective_for;
use crate::prove::findings::{add_findings, finding_sort_key};
use crate::prove::review::AssumptionReview;
use crate::prove::runs::batch::{BatchRunner, ExecOptions, SearchFailure, catch_enumerated_failure, catch_run_failure};
use crate::prove::runs::cases::{Cases, none_if_unhealthy};
use crate::prove::{Proof, ProveOptions, worst_case};
use crate::scenario::assumed::AssumedValueKind;
use crate::scenario::{Scenario, Severity};
use crate::sim::findings::Finding;
use crate::sim::outcome::{LIMIT, Verdict};
use crate::sim::{self, FinishedRun, Outcome, OutcomeDetailLevel, RunOptions};

/// The number of runs of a survey, and the fewest of a search that is compared with a baseline. They include every run
/// with unfavorable conditions, so these have the same weight however many more runs a search can afford.
const RUNS: u64 = 40;
/// The bytes of a stored hash. It only has to differ from the same workload's previous one.
const HASH_BYTES: usize = 4;
/// The scenario's lists whose entries each concern the workloads that they name.
const WORKLOAD_LISTS: [&str; 3] = ["budget", "rollout", "webhook"];
/// The other keys of a scenario that adding a workload changes, and those that do not affect a run.
const NON_CLUSTER_KEYS: [&str; 9] =
    ["app", "about", "accept", "assumed", "gap", "name", "preflight", "strict", "unused"];

/// The default search for the worst case, with enough runs to tell a new finding from a rare one.
pub(crate) fn search(
    scenario: &Scenario,
    options: RunOptions<'_>,
    exec: &mut ExecOptions<'_>,
) -> Result<FinishedRun, SearchFailure> {
    let finished = worst_case::search(scenario, None, options, exec)?;
    if finished.outcome.runs >= RUNS {
        return Ok(finished);
    }
    drop(finished);
    worst_case::search(scenario, Some(RUNS), options, exec)
}

/// Surveys the scenario of a proof. A proof lists the findings of one failing run, so this adds those of [`search`].
pub(crate) fn complete_proof(
    proof: &mut Proof,
    scenario: &Scenario,
    options: &ProveOptions,
    exec: &mut ExecOptions<'_>,
) -> Result<Survey, SearchFailure> {
    let scenario = with_objective_for(scenario, options, 0, &[]);
    if proof.stages.iter().any(|stage| stage.faults == 0 && stage.tally.refuted > 0) {
        let found = search(&scenario, RunOptions::cancellable(exec.stop), exec)?.outcome;
        let known = found.findings.iter().map(|it| (it.id.clone(), it.accepted)).collect_set();
        let own = std::mem::replace(&mut proof.findings, found.findings).into_iter();
        let missed = own.filter(|it| !known.contains(&(it.id.clone(), it.accepted)));
        proof.findings.extend(missed.map(|it| Finding { runs: found.runs + 1, runs_affected: Some(1), ..it }));
        proof.findings.dyn_sort_by_key(finding_sort_key);
    }
    Survey::take(&scenario, RUNS, exec)
}

/// Whether a limit ended the run. That is expected if something blocks the upgrade.
pub(super) fn reached_limit(outcome: &Outcome) -> bool {
    let is_blocked = outcome.findings.iter().any(|it| it.severity == Severity::Blocks && !it.accepted);
    outcome.reasons.iter().any(|reason| reason.law == LIMIT) && !is_blocked
}

impl Survey {
    /// Simulates the first cases of a search that has `runs` of them.
    pub(crate) fn take(scenario: &Scenario, runs: u64, exec: &mut ExecOptions<'_>) -> Result<Survey, SearchFailure> {
        let runner = BatchRunner::new(exec)?;
        let stop = runner.stop_flag();
        let review = catch_enumerated_failure(|| AssumptionReview::new(scenario, Some(stop)))?;
        let effective = review.scenario_to_simulate(scenario);
        let (cases, seeds) = (Cases::new(&effective), (1..=runs.min(RUNS)).collect_vec());
        runner.report_progress("measuring the findings", 0, seeds.len() as u64);
        let sample = |&seed: &u64| {
            let (case, options) = (cases.scenario(seed), RunOptions::cancellable(stop));
            none_if_unhealthy(catch_run_failure(seed, Vec::new, || {
                let mut finished = sim::run_with_detail_level(OutcomeDetailLevel::Findings, case, seed, options)?;
                add_findings(&mut finished, case, scenario, options)?;
                Ok(Survey::of_one_run(&finished.outcome))
            }))
        };
        let samples = runner.map_parallel(&seeds, sample).into_iter().collect::<Result<Vec<_>, _>>()?;
        Ok(Survey::combine(&samples.into_iter().flatten().collect_vec(), scenario))
    }

    fn of_one_run(outcome: &Outcome) -> Survey {
        Survey {
            input: None,
            seconds: outcome.findings.iter().rev().map(|it| (it.id.clone(), it.seconds)).collect_map(),
            exposed_s: Some(outcome.requests.exposed_s),
            etcd_tolerance: outcome.etcd.as_ref().map(|etcd| etcd.min_margin),
            reached_limit: outcome.verdict == Verdict::Undecided || reached_limit(outcome),
        }
    }

    fn combine(runs: &[Survey], scenario: &Scenario) -> Survey {
        let mut sums: BTreeMap<&String, (f64, f64)> = BTreeMap::new();
        for (id, seconds) in runs.iter().flat_map(|run| &run.seconds) {
            let (sum, count) = sums.entry(id).or_default();
            (*sum, *count) = (*sum + seconds, *count + 1.0);
        }
        let mut totals = runs.iter().filter_map(|run| run.exposed_s).collect_vec();
        totals.dyn_sort_by(f64::total_cmp);
        Survey {
            input: Some(InputDigest::new(scenario)),
            seconds: sums.into_iter().map(|(id, (sum, count))| (id.clone(), sum / count)).collect_map(),
            exposed_s: totals.get(totals.len() / 2).copied(),
            etcd_tolerance: runs.iter().filter_map(|run| run.etcd_tolerance).min(),
            reached_limit: runs.iter().any(|run| run.reached_limit),
        }
    }
}

impl InputDigest {
    fn new(scenario: &Scenario) -> InputDigest {
        let (root, plane) = (&scenario.table, &scenario.spec.control_plane);
        // Node pools of an assumed size grow with the workloads.
        let has_assumed_pools = scenario.assumed.iter().any(|it| it.topic == AssumedValueKind::NodeCount);
        let is_cluster = |key: &str| {
            !(NON_CLUSTER_KEYS.contains(&key)
                || WORKLOAD_LISTS.contains(&key)
                || has_assumed_pools && key == "node_pool")
        };
        let cluster = root.entries.iter().filter(|(key, _)| is_cluster(&key.name));
        let workload = |name: &str, own: &Value| {
            let lists = WORKLOAD_LISTS.into_iter().flat_map(|list| root.tables_in_array(list));
            let shared = Value::array(lists.filter(|table| mentions(table, name)).cloned());
            (name.to_owned(), hash(&Table::of([("own", own.clone()), ("shared", shared)])))
        };
        let apps = root.child_table("app").into_iter().flat_map(|apps| &apps.entries);
        InputDigest {
            upgrade: format!("{} to {}", plane.from, plane.to),
            cluster: hash(&Table::of(cluster.map(|(key, value)| (key.name.as_str(), value.clone())))),
            workloads: apps.map(|(key, own)| workload(&key.name, own)).collect_map(),
        }
    }
}

/// Whether a value of the table is `name`, or is a list that contains it.
fn mentions(table: &Table, name: &str) -> bool {
    let is_name = |value: &Value| value.as_str() == Some(name);
    table.entries.iter().any(|(_, value)| is_name(value) || value.as_array().is_some_and(|it| it.iter().any(is_name)))
}

fn hash(table: &Table) -> String {
    table.fingerprint()[..HASH_BYTES].iter().map(|byte| format!("{byte:02x}")).collect()
}
