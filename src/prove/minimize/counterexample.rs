//! Minimizes a failing run, and writes it as a standalone scenario that reproduces the failure.

use std::fmt;
use std::sync::atomic::AtomicBool;

use serde::Serialize;

use super::shrink::{FailingRun, Minimizer};
use crate::base::words::instant;
use crate::base::{Collect, Span};
use crate::config::printed::document;
use crate::config::{Table, Value};
use crate::observe::ObservedEvent;
use crate::observe::causes::text;
use crate::observe::chain::ChainLine;
use crate::observe::invariants::{self, Completion};
use crate::prove::minimize::edit;
use crate::scenario::defaults::stress::SLOW_START_KEY;
use crate::scenario::loading::load::Scenario;
use crate::search::diagnosis::explain;
use crate::search::fault_harm::classify::HarmClassifier;
use crate::search::fault_harm::risk::format_fault_as_toml;
use crate::search::fault_harm::violations::FaultKeys;
use crate::search::runs::batch::{BatchRunner, SearchFailure, catch_run_failure};
use crate::search::runs::tally::RefutingRun;
use crate::sim::drivers::complete::{self, FinishedRun};
use crate::sim::result::commands::RunbookLine;
use crate::sim::simulation::{RunError, RunOptions};
use crate::world::messages::fact::Fact;

/// The smallest scenario found that reproduces a failure of the upgrade plan.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Counterexample {
    /// The TOML scenario that replays the run.
    pub scenario: String,
    /// The seed with which to replay the scenario.
    pub seed: u64,
    /// The number of injected faults that the violation needs.
    pub faults: usize,
    /// The name of the violated invariant.
    #[serde(rename = "law")]
    pub invariant: String,
    /// Time of the violation, in seconds since the start of the run.
    pub at_s: f64,
    /// The violation in one sentence.
    pub message: String,
    /// The runbook command behind the violation. Absent if the strategy is not a runbook.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub runbook: Option<RunbookLine>,
    /// The causal chain as indented lines, root cause first.
    #[cfg_attr(feature = "cli", schemars(with = "Vec<String>"))]
    pub chain: Vec<ChainLine>,
    /// The trace events shortly before and after the violation.
    #[cfg_attr(feature = "cli", schemars(with = "Vec<String>"))]
    pub transcript: Vec<ChainLine>,
    /// The minimization steps that were applied, one per line.
    pub shrunk: Vec<String>,
    /// The number of runs that minimization took, including the first replay of the failing run.
    pub tries: u64,
    /// Whether minimization stopped at its limit, so that a smaller scenario may fail too.
    #[serde(skip)]
    pub(crate) is_at_limit: bool,
    /// Hash of all trace events of the run, to check that a replay reproduces it.
    pub digest: String,
    /// The failing run of the original scenario, before minimization.
    pub(crate) plans_own: OriginalFailure,
    /// The scenario keys that the search set for the failing run, each as `PATH=VALUE`. Omitted if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<String>,
}

impl Counterexample {
    /// The name of the violated invariant.
    pub fn invariant(&self) -> &str {
        &self.invariant
    }
}

impl fmt::Display for Counterexample {
    /// Writes the violation, its causal chain and the scenario that replays it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = instant(self.at_s);
        writeln!(f, "invariant {} violated at {at} with seed {}: {}", self.invariant, self.seed, self.message)?;
        self.chain.iter().try_for_each(|line| writeln!(f, "  {}", line.with_clock()))?;
        write!(f, "\n{}", self.scenario)
    }
}

/// A failing run of the original scenario, before minimization.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
pub(crate) struct OriginalFailure {
    /// The seed of the run.
    pub(crate) seed: u64,
    /// The injected faults, one per line.
    pub(crate) faults: Vec<String>,
    /// The violation in one sentence.
    pub(crate) message: String,
    /// The causal chain as indented lines, root cause first.
    #[cfg_attr(feature = "cli", schemars(with = "Vec<String>"))]
    pub(crate) chain: Vec<ChainLine>,
    /// The time at risk of dropping requests that the same faults cause without an upgrade, in seconds. `None` if it
    /// was not measured or never ends.
    pub(crate) ordinary_s: Option<f64>,
}

const TRACE_LINES_BEFORE_VIOLATION: usize = 12;
const TRACE_LINES_AFTER_VIOLATION: usize = 3;

/// Builds the counterexample for the failing run `failing_run`, and minimizes it if `minimize` is set and time allows.
/// `original` is the user's scenario. `adjusted` is a copy with the pass criteria that the failing run was held to.
pub(in crate::prove) fn build_counterexample(
    original: &Scenario,
    mut adjusted: Scenario,
    classifier: Option<&HarmClassifier>,
    failing_run: &RefutingRun,
    minimize: bool,
    runner: &BatchRunner<'_, '_>,
) -> Result<Counterexample, SearchFailure> {
    let (stop, is_out_of_time) = (runner.stop_flag(), runner.is_out_of_time_callback());
    if let (Some(classifier), Some(cost)) = (classifier, &failing_run.without_upgrade) {
        let at_risk = (failing_run.invariant == invariants::NO_EXPOSURE).then_some(Span::nanos(failing_run.exposed_ns));
        adjusted.criteria.objective = classifier.replay_objective(cost, at_risk);
    }
    let scenario = &adjusted;
    let table = with_faults(scenario, &failing_run.faults);
    let scenario_faults = scenario.origin.table.get("fault").and_then(Value::as_array).map_or(0, Vec::len);
    let run = FailingRun {
        name: &scenario.name,
        extensions: &scenario.own,
        seed: failing_run.seed,
        invariant: &failing_run.invariant,
        scenario_faults,
    };
    let mut minimizer = Minimizer::new(run, table, classifier, pass_criteria_table(original), stop);
    let mut finished = replay_with_trace(&minimizer, failing_run, stop, is_out_of_time)?;
    // A run rates a brief total outage as errors, so its replay fails only if those are not accepted. It is then not
    // minimized, because it also fails without its faults.
    let is_accepted = finished.outcome.reasons.iter().all(|reason| reason.invariant != failing_run.invariant);
    if is_accepted {
        Scenario::revoke_errors(&mut minimizer.table);
        finished = replay_with_trace(&minimizer, failing_run, stop, is_out_of_time)?;
    }
    let chain = minimizer.record_original(&finished);
    // `chain` is `None` if the replayed run no longer violates the invariant. That should never happen, and would leave
    // nothing to minimize.
    if chain.is_some() && minimize && !is_accepted {
        let searched = runner.batches.iter().map(|(_, batch)| batch.tally.events).fold(0, u64::saturating_add);
        match minimizer.minimize(searched) {
            Err(SearchFailure::Stopped) if is_out_of_time() => {}
            ended => ended?,
        }
    }
    if !minimizer.applied_steps.is_empty() {
        finished = replay_with_trace(&minimizer, failing_run, stop, is_out_of_time)?;
    }
    let plans_own = OriginalFailure {
        seed: failing_run.seed,
        faults: failing_run.faults.iter().map(format_fault_as_toml).collect_vec(),
        message: failing_run.message.clone(),
        chain: chain.unwrap_or_default(),
        ordinary_s: failing_run
            .without_upgrade
            .as_ref()
            .filter(|cost| !cost.lasts)
            .map(|cost| cost.exposed as f64 / 1e9),
    };
    assemble_counterexample(scenario, &minimizer, &finished, failing_run, plans_own)
}

/// The scenario's TOML table with these faults appended and its pass criteria (`[objective]`) written out.
pub fn with_faults(scenario: &Scenario, faults: &[FaultKeys]) -> Table {
    // `merge` has read the scenario from a printed document.
    let mut table = crate::config::printed::in_printed_order(scenario.origin.table.clone());
    // Remove the `[assumed]` table, so that a replay tries no other values. `cluster.slow_start` depends on it, so
    // write out its effect.
    for app in scenario.slowed().into_iter().map(|app| &scenario.spec.apps[app]) {
        if scenario.spec.counted.group_of(&app.name).is_some() {
            table.ensure_table("app").ensure_table(&app.name);
        }
        if let Some(keys) = table.child_table_mut("app").and_then(|apps| apps.child_table_mut(&app.name)) {
            keys.set("start_up", app.start_up.median().to_string());
        }
    }
    if let Some(slow_start) = table.child_table_mut("cluster").and_then(|cluster| cluster.get_mut(SLOW_START_KEY)) {
        slow_start.kind = crate::config::ValueKind::Bool(false);
    }
    crate::scenario::defaults::assumed::forget_assumptions(&mut table, &scenario.spec);
    table.set("name", &scenario.name);
    table.set("objective", pass_criteria_table(scenario));
    scenario.write_bounds(&mut table);
    let mut all = table.get("fault").and_then(Value::as_array).cloned().unwrap_or_default();
    all.extend(faults.iter().map(|keys| edit::table_from_toml_pairs(keys)));
    if !all.is_empty() {
        table.set("fault", all);
    }
    table
}

fn pass_criteria_table(scenario: &Scenario) -> Value {
    let objective = &scenario.criteria.objective;
    let any = || Value::from("any");
    let count = |most: Option<u64>| most.map_or_else(any, Value::from);
    let span = |most: Option<Span>| most.map_or_else(any, |most| Value::from(most.to_string()));
    let completion = match objective.completion {
        Completion::MustComplete => "must-complete",
        Completion::MayStopSafely => "may-stop-safely",
    };
    let mut keys = vec![
        ("max_lost", objective.max_lost_share.map_or(count(objective.max_lost), |it| it.to_string().into())),
        ("max_exposed", span(objective.max_exposed)),
        ("quorum_breaks", count(objective.quorum_breaks)),
        ("max_api_gap", span(objective.max_api_gap)),
        ("max_api_degraded", span(objective.max_api_degraded)),
        ("completion", Value::from(completion)),
        ("laws", Value::array(objective.invariants.iter().copied())),
    ];
    keys.extend(scenario.criteria.max_duration.map(|most| ("max_duration", span(Some(most)))));
    keys.extend(scenario.criteria.allowances.default.map(|most| ("max_downtime", span(Some(most)))));
    Table::of(keys).into()
}

/// Replays the current counterexample with a trace. Completes even if the time budget has run out.
fn replay_with_trace(
    minimizer: &Minimizer<'_>,
    failing_run: &RefutingRun,
    stop: &AtomicBool,
    is_out_of_time: &dyn Fn() -> bool,
) -> Result<FinishedRun, SearchFailure> {
    let scenario =
        minimizer.parse_scenario(&minimizer.table).map_err(|refused| replay_error(failing_run, refused.to_string()))?;
    let run = |stop| {
        let run_options = RunOptions { trace: true, stop, ..RunOptions::default() };
        catch_run_failure(
            failing_run.seed,
            || failing_run.faults.clone(),
            || complete::run(&scenario, failing_run.seed, run_options),
        )
    };
    match run(Some(stop)) {
        Err(SearchFailure::Stopped) if is_out_of_time() => run(None),
        ran => ran,
    }
}

fn replay_error(failing_run: &RefutingRun, why: String) -> SearchFailure {
    SearchFailure::Broken { why, seed: failing_run.seed, faults: failing_run.faults.clone(), never_healthy: None }
}

fn assemble_counterexample(
    scenario: &Scenario,
    minimizer: &Minimizer<'_>,
    finished: &FinishedRun,
    failing_run: &RefutingRun,
    original_failure: OriginalFailure,
) -> Result<Counterexample, SearchFailure> {
    let reason = finished.outcome.reasons.iter().find(|reason| reason.invariant == failing_run.invariant);
    let Some(reason) = reason else {
        if scenario.own.invariants().iter().any(|invariant| invariant.name() == failing_run.invariant) {
            return Err(replay_error(failing_run, RunError::stateful(&failing_run.invariant).to_string()));
        }
        let why = format!(
            "a run violated {}, but its replay from the start does not (digests {} and {})",
            failing_run.invariant, failing_run.digest, finished.outcome.digest
        );
        return Err(replay_error(failing_run, why));
    };
    let chain = explain::reason(finished, reason);
    let about = format!("{} (scenario {})", reason.message, scenario.name);
    Ok(Counterexample {
        scenario: scenario_file_text(&about, minimizer),
        seed: failing_run.seed,
        faults: minimizer.injected_fault_count(),
        invariant: reason.invariant.clone(),
        at_s: reason.at_s,
        message: reason.message.clone(),
        runbook: finished.outcome.runbook_line_of(reason),
        chain,
        transcript: trace_lines_around_time(finished, reason.at_s),
        shrunk: minimizer.applied_steps.clone(),
        tries: minimizer.run_count,
        is_at_limit: minimizer.is_run_budget_spent(),
        digest: finished.outcome.digest.clone(),
        plans_own: original_failure,
        overrides: Vec::new(),
    })
}

/// The counterexample's scenario file, with a header comment on what it shows and how to replay it.
fn scenario_file_text(description: &str, minimizer: &Minimizer<'_>) -> String {
    let how = if minimizer.run_count > 1 { "found and minimized" } else { "found" };
    let mut text = format!("# Counterexample scenario, {how} by `rollproof prove`.\n#\n");
    for line in crate::config::escaped(description).split('\n') {
        text.push_str(&format!("# {line}\n"));
    }
    let seed = minimizer.original.seed;
    text.push_str(&format!("# To replay it, pass this file to `rollproof run` with --seed {seed}.\n\n"));
    text.push_str(&document(&minimizer.table));
    text
}

/// The trace events around `time_secs`, without the frequent ones such as kube-proxy syncs and probe results.
fn trace_lines_around_time(finished: &FinishedRun, time_secs: f64) -> Vec<ChainLine> {
    let Some(trace) = &finished.trace else { return Vec::new() };
    let is_frequent = |fact: &Fact| {
        matches!(
            fact,
            Fact::RulesProgrammed { .. } | Fact::Probed { .. } | Fact::Exposed { .. } | Fact::ApiFailed { .. }
        )
    };
    let records = trace.records.iter().filter(|record| !is_frequent(&record.fact));
    let (before, after): (Vec<&ObservedEvent>, Vec<&ObservedEvent>) =
        records.partition(|record| record.at.secs_f64() <= time_secs);
    let before = &before[before.len().saturating_sub(TRACE_LINES_BEFORE_VIOLATION)..];
    let shown = before.iter().chain(after.iter().take(TRACE_LINES_AFTER_VIOLATION));
    shown.map(|record| text::describe_trace_record(record, &trace.names)).collect_vec()
}
