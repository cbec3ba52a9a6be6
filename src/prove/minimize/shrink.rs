//! Minimizes a failing run: fewer and simpler faults, a smaller cluster, less load and rounder times.
//!
//! A smaller run is accepted only if it shows the same problem. It must violate the same invariant through the same
//! causes, and do more harm than its faults do without an upgrade. If the original run passes once its faults are
//! removed, so must the smaller run.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::base::{Collect, DynSort, Id, Time, VecMap};
use crate::config::{Table, Value, ValueKind};
use crate::fault::catalog::CATALOG;
use crate::observe::chain::ChainLine;
use crate::observe::invariants;
use crate::prove::minimize::edit::{self, PathSegment, key_path};
use crate::scenario::defaults::assumed::ASSUMED_VALUES_TOML_KEY;
use crate::scenario::loading::custom_definitions::Extensions;
use crate::scenario::loading::load::{self, Scenario};
use crate::scenario::loading::problems::ScenarioError;
use crate::search::diagnosis::explain;
use crate::search::diagnosis::explain::CausalStep;
use crate::search::fault_harm::classify::HarmClassifier;
use crate::search::runs::batch::{SearchFailure, catch_run_failure, run_seed};
use crate::search::runs::cases;
use crate::sim::drivers::complete::FinishedRun;
use crate::sim::result::commands::RunbookLine;
use crate::sim::result::outcome::{Outcome, Reason, Verdict};

const MAX_MINIMIZATION_RUNS: u64 = 600;
/// The least budget of all minimization runs, in the unit of [`cases::cost`]. An estimate of a second of CPU time.
const MIN_BUDGET: u64 = 1_000_000;
/// After a long search, the budget is the search's events divided by this number, up to [`MAX_BUDGET`]. Estimates.
const BUDGET_DIVISOR: u64 = 2;
const MAX_BUDGET: u64 = 12_000_000;
/// The cost of loading one workload of a smaller scenario, in events. An estimate from the `clusters` benchmark.
const LOAD_COST_PER_WORKLOAD: u64 = 150;
/// Above this number of workloads, minimization removes them in chunks rather than one by one.
const CHUNKING_THRESHOLD: usize = 8;

/// Fault kinds from the smallest blast radius to the largest: a process, a pod, a node, a zone.
const FAULT_KINDS_BY_BLAST_RADIUS: [&str; 12] = [
    "etcd-member-stop",
    "api-server-crash",
    "controller-manager-crash",
    "scheduler-crash",
    "pod-crash",
    "pod-delete",
    "sandbox-crash",
    "kubelet-restart",
    "kube-proxy-restart",
    "node-link-cut",
    "node-power-off",
    "zone-outage",
];

/// The failing run that minimization starts from.
pub(crate) struct FailingRun<'a> {
    pub(crate) name: &'a str,

    /// The custom invariants, strategies and fault kinds, which are not in the TOML table.
    pub(crate) extensions: &'a Extensions,
    pub(crate) seed: u64,
    pub(crate) invariant: &'a str,
    /// How many faults the user's scenario defines. They precede those that the search added, and are never changed.
    pub(crate) scenario_faults: usize,
}

pub(crate) struct Minimizer<'s> {
    pub(super) original: FailingRun<'s>,
    /// The smallest failing scenario so far, including the faults that the proof injected.
    pub(super) table: Table,
    pub(super) run_count: u64,
    budget: u64,
    /// The part of the budget that is spent.
    cost: u64,
    pub(super) applied_steps: Vec<String>,
    /// How many entries of `applied_steps` were merged into an earlier entry for the same scenario key.
    merged_step_count: usize,
    /// For each key that was lowered, the index of its step and its original value.
    reductions: VecMap<String, (usize, i64)>,
    /// The most common cause of lost requests in the original failing run, if it lost any.
    main_loss_cause: Option<String>,
    /// The first and last line of the original run's causal chain, without names and times.
    causal_chain_ends: Option<[String; 2]>,
    /// The runbook lines that are blamed for the original run's violation and for its incomplete upgrade.
    runbook_lines: [Option<RunbookLine>; 2],
    /// Compares a failing run with the same faults without an upgrade, to tell whether the upgrade adds harm.
    classifier: Option<&'s HarmClassifier>,
    fault_free_objective: Value,
    original_holds_without_faults: bool,
    stop: &'s AtomicBool,
}

struct TriedScenario {
    scenario: Scenario,
    run: FinishedRun,
}

fn workload_paths(table: &Table) -> Vec<Vec<PathSegment>> {
    edit::child_paths(table, &key_path(&["app"]))
}

/// The cause that lost the most requests, or the first by name if several tie.
fn main_loss_cause(outcome: &Outcome) -> Option<String> {
    outcome.requests.by_cause.iter().rev().max_by_key(|(_, lost)| **lost).map(|(cause, _)| cause.clone())
}

/// The first and last line of a causal chain, normalized for comparison. Drops words with digits, such as names, and
/// the fault kind after a colon, because a simpler fault may have the same effect.
fn chain_ends(chain: &[CausalStep]) -> Option<[String; 2]> {
    let plain = |step: &CausalStep| {
        let text = step.line.text.split(':').next().unwrap_or_default();
        let words = text.split_whitespace().filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()));
        words.collect_vec().join(" ")
    };
    Some([plain(chain.first()?), plain(chain.last()?)])
}

impl<'s> Minimizer<'s> {
    pub(crate) fn new(
        original: FailingRun<'s>,
        table: Table,
        classifier: Option<&'s HarmClassifier>,
        fault_free_objective: Value,
        stop: &'s AtomicBool,
    ) -> Minimizer<'s> {
        Minimizer {
            original,
            table,
            run_count: 0,
            budget: MIN_BUDGET,
            cost: 0,
            applied_steps: Vec::new(),
            merged_step_count: 0,
            reductions: VecMap::new(),
            main_loss_cause: None,
            causal_chain_ends: None,
            runbook_lines: [None, None],
            classifier,
            fault_free_objective,
            original_holds_without_faults: false,
            stop,
        }
    }

    pub(crate) fn parse_scenario(&self, table: &Table) -> Result<Scenario, ScenarioError> {
        load::from_table(self.original.name, table.clone(), self.original.extensions)
    }

    /// The number of faults that the proof injected and that are still present.
    pub(crate) fn injected_fault_count(&self) -> usize {
        edit::child_paths(&self.table, &key_path(&["fault"])).len() - self.original.scenario_faults
    }

    pub(super) fn is_run_budget_spent(&self) -> bool {
        self.run_count >= MAX_MINIMIZATION_RUNS || self.cost >= self.budget
    }

    /// Records the original failing run, which must have a trace. Returns its causal chain, or `None` if it does not
    /// violate the invariant.
    pub(crate) fn record_original(&mut self, failing_run: &FinishedRun) -> Option<Vec<ChainLine>> {
        self.run_count = 1;
        (self.main_loss_cause, self.causal_chain_ends) =
            (main_loss_cause(&failing_run.outcome), chain_ends(&self.causal_chain(failing_run)));
        self.runbook_lines = self.blamed_runbook_lines(&failing_run.outcome);
        self.target_invariant_violation(&failing_run.outcome).map(|reason| explain::reason(failing_run, reason))
    }

    /// The runbook commands that caused the run's invariant violation and that blocked its upgrade. A smaller scenario
    /// must fail at the same commands, which removing a node that the runbook names could change.
    fn blamed_runbook_lines(&self, outcome: &Outcome) -> [Option<RunbookLine>; 2] {
        [
            self.target_invariant_violation(outcome).and_then(|reason| outcome.runbook_line_of(reason)),
            outcome.upgrade.blocking_runbook_line(),
        ]
    }

    fn causal_chain(&self, finished: &FinishedRun) -> Vec<CausalStep> {
        let describe = |reason| explain::chain_to_first_violation(finished, reason);
        self.target_invariant_violation(&finished.outcome).map(describe).unwrap_or_default()
    }

    /// The violation in `outcome` of the invariant that the original failing run violated, if there is one.
    fn target_invariant_violation<'o>(&self, outcome: &'o Outcome) -> Option<&'o Reason> {
        outcome
            .reasons
            .iter()
            .find(|reason| outcome.verdict == Verdict::Refuted && reason.invariant == self.original.invariant)
    }

    /// Whether the scenario in `scenario_toml` passes the fault-free criteria once the injected faults are removed from
    /// it.
    fn passes_without_faults(&mut self, scenario_toml: &Table) -> Result<bool, SearchFailure> {
        let mut fault_free = scenario_toml.clone();
        for fault in
            edit::child_paths(scenario_toml, &key_path(&["fault"])).iter().skip(self.original.scenario_faults).rev()
        {
            edit::remove_value_at_path(&mut fault_free, fault);
        }
        fault_free.set("objective", self.fault_free_objective.clone());
        Ok(self.try_table(&fault_free, false)?.is_some_and(|tried| tried.run.outcome.verdict == Verdict::Holds))
    }

    /// Whether the smaller scenario's run still violates the invariant after discounting the harm that the same faults
    /// do without an upgrade.
    fn fails_beyond_controls(&self, TriedScenario { scenario, run }: &TriedScenario) -> Result<bool, SearchFailure> {
        let Some(classifier) = self.classifier else { return Ok(true) };
        let outcome = &run.outcome;
        let time_of = |index: usize| {
            let injection = outcome.impact.fault_injections.iter().find(|(fault, _)| fault.index() == index);
            injection.map_or(Time::ZERO, |(_, at)| *at)
        };
        let given = self.original.scenario_faults + scenario.runbook().map_or(0, |runbook| runbook.faults.len());
        let faults =
            scenario.faults.iter().enumerate().skip(given).map(|(index, fault)| (fault, time_of(index))).collect_vec();
        let mut outcome = outcome.clone();
        let classifier = classifier.for_minimized_scenario(scenario);
        catch_run_failure(self.original.seed, Vec::new, || classifier.classify(&mut outcome, &faults, self.stop))?;
        Ok(self.violates_target_invariant(&outcome))
    }

    /// Whether `outcome` loses most requests for the same reason as the original failing run. Always true if the
    /// violated invariant is not about requests.
    fn has_same_loss_cause(&self, outcome: &Outcome) -> bool {
        !matches!(self.original.invariant, invariants::NO_LOSS | invariants::NO_EXPOSURE)
            || self.main_loss_cause.is_none()
            || main_loss_cause(outcome) == self.main_loss_cause
    }

    /// Simulates the scenario in `table`. `None` if it is invalid, never becomes healthy or hits a simulator error.
    fn try_table(&mut self, table: &Table, trace: bool) -> Result<Option<TriedScenario>, SearchFailure> {
        if self.stop.load(Ordering::Relaxed) {
            return Err(SearchFailure::Stopped);
        }
        self.run_count += 1;
        self.cost += LOAD_COST_PER_WORKLOAD * workload_paths(table).len() as u64;
        let Ok(scenario) = self.parse_scenario(table) else { return Ok(None) };
        match run_seed(&scenario, self.original.seed, trace, self.stop) {
            Ok(run) => {
                self.cost += cases::cost(&scenario, run.outcome.events);
                Ok(Some(TriedScenario { scenario, run }))
            }
            Err(SearchFailure::Stopped) => Err(SearchFailure::Stopped),
            Err(_) => Ok(None),
        }
    }

    fn violates_target_invariant(&self, outcome: &Outcome) -> bool {
        self.target_invariant_violation(outcome).is_some()
    }

    /// The smaller scenario's traced run, if it violates the original invariant with the same main cause of lost
    /// requests and at the same runbook lines.
    fn failing_run(&mut self, table: &Table) -> Result<Option<TriedScenario>, SearchFailure> {
        let tried = self.try_table(table, true)?;
        let fails_alike = |outcome: &Outcome| {
            self.blamed_runbook_lines(outcome) == self.runbook_lines
                && self.violates_target_invariant(outcome)
                && self.has_same_loss_cause(outcome)
        };
        Ok(tried.filter(|tried| fails_alike(&tried.run.outcome)))
    }

    /// Whether every injected fault is necessary: if any one fault is removed, the invariant holds.
    fn needs_every_fault(&mut self, table: &Table) -> Result<bool, SearchFailure> {
        let faults = edit::child_paths(table, &key_path(&["fault"]));
        for fault in &faults[self.original.scenario_faults.min(faults.len())..] {
            let mut without = table.clone();
            edit::remove_value_at_path(&mut without, fault);
            let tried = self.try_table(&without, false)?;
            if tried.is_none_or(|tried| self.violates_target_invariant(&tried.run.outcome)) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Adopts the smaller scenario if it fails like the original run, and returns whether it did.
    fn adopt_if_still_failing(&mut self, table: Table, step_description: String) -> Result<bool, SearchFailure> {
        if self.is_run_budget_spent() {
            return Ok(false);
        }
        let Some(tried) = self.failing_run(&table)? else { return Ok(false) };
        let is_same = chain_ends(&self.causal_chain(&tried.run)) == self.causal_chain_ends
            && self.needs_every_fault(&table)?
            && (!self.original_holds_without_faults
                || self.injected_fault_count() == 0
                || self.passes_without_faults(&table)?)
            && self.fails_beyond_controls(&tried)?;
        if !is_same {
            return Ok(false);
        }
        self.table = table;
        self.applied_steps.push(step_description);
        Ok(true)
    }

    /// Describes the latest step, which lowered `key` from `old` to `new`. It replaces an earlier step for that key, so
    /// that the report says `1 instead of 8`.
    fn record_reduction(&mut self, key: String, old: i64, new: i64) {
        let last = self.applied_steps.len() - 1;
        let (step, first) = *self.reductions.entry(key.clone()).or_insert((last, old));
        self.applied_steps[step] = format!("{key} = {new} instead of {first}");
        if step != last {
            self.applied_steps.pop();
            self.merged_step_count += 1;
        }
    }

    /// Applies all minimization passes until none makes progress or the budget is spent. `searched` is the number of
    /// events that it took to find the failing run.
    pub(crate) fn minimize(&mut self, searched: u64) -> Result<(), SearchFailure> {
        self.budget = (searched / BUDGET_DIVISOR).clamp(MIN_BUDGET, MAX_BUDGET);
        self.original_holds_without_faults =
            self.injected_fault_count() > 0 && self.passes_without_faults(&self.table.clone())?;
        self.remove_faults()?;
        self.bulk_remove_workloads()?;
        self.simplify_faults()?;
        loop {
            let before = self.applied_steps.len() + self.merged_step_count;
            self.shrink_cluster()?;
            self.shrink_request_load()?;
            if self.applied_steps.len() + self.merged_step_count == before || self.is_run_budget_spent() {
                break;
            }
        }
        self.round_fault_times()
    }

    fn remove_faults(&mut self) -> Result<(), SearchFailure> {
        let mut index = self.original.scenario_faults;
        while index < self.original.scenario_faults + self.injected_fault_count() {
            let mut table = self.table.clone();
            edit::remove_value_at_path(&mut table, &[key_path(&["fault"]), vec![PathSegment::Index(index)]].concat());
            // `adopt_if_still_failing` is not used here, because it rejects a scenario that has any unnecessary fault.
            // With several unnecessary faults, none could ever be removed.
            if let Some(tried) = self.failing_run(&table)?
                && (self.injected_fault_count() > 1 || !self.original_holds_without_faults)
                && self.fails_beyond_controls(&tried)?
            {
                self.table = table;
                self.applied_steps.push("removed an unnecessary fault".to_owned());
            } else {
                index += 1;
            }
        }
        Ok(())
    }

    fn injected_fault_paths(&self) -> Vec<Vec<PathSegment>> {
        edit::child_paths(&self.table, &key_path(&["fault"])).split_off(self.original.scenario_faults)
    }

    fn simplify_faults(&mut self) -> Result<(), SearchFailure> {
        for fault in self.injected_fault_paths() {
            let Some(kind) = self.string_setting_at(&fault, "kind") else { continue };
            // Skip custom fault kinds, because no simpler kind is known that could replace them.
            if !CATALOG.iter().any(|known| known.entry.name == kind) {
                continue;
            }
            for simpler in FAULT_KINDS_BY_BLAST_RADIUS.into_iter().take_while(|simpler| *simpler != kind) {
                let mut table = self.table.clone();
                edit::set_key_at_path(&mut table, &fault, "kind", simpler.into());
                if self.adopt_if_still_failing(table, format!("{simpler} instead of {kind}"))? {
                    break;
                }
            }
        }
        Ok(())
    }

    /// While there are many workloads, tries to remove half of them at a time, then a quarter, and so on.
    fn bulk_remove_workloads(&mut self) -> Result<(), SearchFailure> {
        let total = workload_paths(&self.table).len();
        let first_step = self.applied_steps.len();
        let mut size = total.div_ceil(2);
        while size > 1 && workload_paths(&self.table).len() > CHUNKING_THRESHOLD {
            for chunk in workload_paths(&self.table).rchunks(size) {
                if self.is_run_budget_spent() {
                    return Ok(());
                }
                let mut table = self.table.clone();
                chunk.iter().for_each(|app| _ = edit::remove_value_at_path(&mut table, app));
                let what = format!("removed {} of {total} workloads", total - workload_paths(&table).len());
                if self.adopt_if_still_failing(table, what)? {
                    self.applied_steps.drain(first_step..self.applied_steps.len() - 1);
                }
            }
            size = size.div_ceil(2);
        }
        Ok(())
    }

    fn shrink_cluster(&mut self) -> Result<(), SearchFailure> {
        self.try_remove_each_toml_entry(&key_path(&["app"]))?;
        self.try_remove_each_toml_entry(&key_path(&["node_pool"]))?;
        // Lower the node and replica counts only if a fault is injected. Otherwise a tiny cluster, such as one with a
        // single replica, could fail for a different and trivial reason.
        if self.injected_fault_count() == 0 {
            return Ok(());
        }
        for pool in edit::child_paths(&self.table, &key_path(&["node_pool"])) {
            self.try_lower_integer_setting(&[pool, key_path(&["count"])].concat())?;
        }
        for app in workload_paths(&self.table) {
            self.try_lower_integer_setting(&[app.clone(), key_path(&["count"])].concat())?;
            self.try_lower_integer_setting(&[app, key_path(&["replicas"])].concat())?;
        }
        // Keep the number of control-plane nodes if the violation is a loss of etcd quorum, which depends on it,
        // or if a provider runs them: fewer would add API outages that the real cluster does not have.
        let is_managed = self.parse_scenario(&self.table).is_ok_and(|scenario| scenario.spec.control_plane.managed);
        if self.original.invariant != invariants::ETCD_QUORUM && !is_managed {
            self.try_lower_integer_setting(&key_path(&["cluster", "control_plane", "replicas"]))?;
        }
        Ok(())
    }

    fn shrink_request_load(&mut self) -> Result<(), SearchFailure> {
        for app in workload_paths(&self.table) {
            let groups = [app, key_path(&["traffic"])].concat();
            self.try_remove_each_toml_entry(&groups)?;
            // A lowered rate would count as stated, and autoscalers would follow it.
            if self.table.get(ASSUMED_VALUES_TOML_KEY).is_some() {
                continue;
            }
            for group in edit::child_paths(&self.table, &groups) {
                self.try_lower_integer_setting(&[group, key_path(&["rps"])].concat())?;
            }
        }
        Ok(())
    }

    /// Tries to remove each entry of the table or array at `parent_path`, starting with the last.
    fn try_remove_each_toml_entry(&mut self, parent_path: &[PathSegment]) -> Result<(), SearchFailure> {
        for path in edit::child_paths(&self.table, parent_path).iter().rev() {
            if self.is_run_budget_spent() {
                break;
            }
            let mut table = self.table.clone();
            if edit::remove_value_at_path(&mut table, path) {
                self.adopt_if_still_failing(table, format!("removed {}", edit::format_path(path)))?;
            }
        }
        Ok(())
    }

    /// Tries to lower the count at this scenario key to 1, 2, 3 or half its value while the run still fails.
    fn try_lower_integer_setting(&mut self, toml_path: &[PathSegment]) -> Result<(), SearchFailure> {
        if self.is_run_budget_spent() {
            return Ok(());
        }
        let value = edit::value_at_path_mut(&mut self.table, toml_path);
        let Some(Value { kind: ValueKind::Integer(old), .. }) = value else {
            return Ok(());
        };
        let old = *old;
        let mut sizes = vec![1, 2, 3, old / 2];
        sizes.retain(|size| (1..old).contains(size));
        sizes.dyn_sort();
        sizes.dedup();
        for size in sizes {
            let mut table = self.table.clone();
            if let Some(value) = edit::value_at_path_mut(&mut table, toml_path) {
                value.kind = ValueKind::Integer(size);
            }
            if self.adopt_if_still_failing(table, String::new())? {
                self.record_reduction(edit::format_path(toml_path), old, size);
                break;
            }
        }
        Ok(())
    }

    fn string_setting_at(&self, path: &[PathSegment], key: &str) -> Option<String> {
        let mut table = self.table.clone();
        edit::value_at_path_mut(&mut table, &[path.to_vec(), key_path(&[key])].concat())?.as_str().map(str::to_owned)
    }

    /// Tries to round each fault's time to whole minutes, tens of seconds, seconds or tenths of a second.
    fn round_fault_times(&mut self) -> Result<(), SearchFailure> {
        const FAULT_TIME_ROUNDING_STEPS_MS: [u64; 4] = [60_000, 10_000, 1_000, 100];
        for fault in self.injected_fault_paths() {
            for key in ["offset", "at"] {
                let Some(text) = self.string_setting_at(&fault, key) else { continue };
                let Ok(span) = crate::config::quantity::span(&text) else { continue };
                let millis = span.as_nanos() / 1_000_000;
                let rounds = FAULT_TIME_ROUNDING_STEPS_MS
                    .iter()
                    .flat_map(|unit| [millis / unit * unit, millis.div_ceil(*unit) * unit]);
                for rounder in rounds.filter(|rounder| *rounder != millis) {
                    let mut table = self.table.clone();
                    let moment = crate::base::Span::millis(rounder).to_string();
                    match (key, rounder) {
                        ("offset", 0) => {
                            edit::remove_value_at_path(&mut table, &[fault.clone(), key_path(&[key])].concat())
                        }
                        _ => edit::set_key_at_path(&mut table, &fault, key, moment.as_str().into()),
                    };
                    if self.adopt_if_still_failing(table, format!("{key} = {moment} instead of {text}"))? {
                        break;
                    }
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::drivers::complete;
    use crate::sim::simulation::RunOptions;

    /// A workload without a preStop hook, which refuses requests when drained, and a worker that loses power.
    const NO_PRE_STOP_SCENARIO: &str = r#"schema = 1
name = "exposed"
[cluster]
version = { from = "1.14.10", to = "1.15.7" }
[[node_pool]]
name = "workers"
count = 3
[[node_pool]]
name = "clients"
count = 1
upgrade = false
runs_apps = false
[app.web]
replicas = 2
pdb = { max_unavailable = 1 }
[app.web.traffic.new]
from = "pool:clients"
rps = 50
[strategy]
name = "kops-1.15"
[[fault]]
kind = "node-power-off"
target = "workers-2"
at = "workers-1:gate"
"#;

    fn new_minimizer<'s>(extensions: &'s Extensions, stop: &'s AtomicBool) -> Minimizer<'s> {
        let table =
            load::parse("exposed.toml", NO_PRE_STOP_SCENARIO, &[], None).expect("the scenario is valid").origin.table;
        let run = FailingRun { name: "exposed", extensions, seed: 1, invariant: "no-exposure", scenario_faults: 0 };
        Minimizer::new(run, table, None, Table::EMPTY.into(), stop)
    }

    #[test]
    fn a_fault_is_unnecessary_if_the_invariant_also_fails_without_it() {
        let (extensions, stop) = (Extensions::new(), AtomicBool::new(false));
        let mut minimizer = new_minimizer(&extensions, &stop);
        let table = minimizer.table.clone();
        let found =
            complete::run(&minimizer.parse_scenario(&table).expect("the scenario is valid"), 1, RunOptions::default())
                .expect("the scenario runs");
        assert!(minimizer.record_original(&found).is_some());
        let mut fault_free = table.clone();
        edit::remove_value_at_path(&mut fault_free, &key_path(&["fault"]));
        let with = minimizer
            .try_table(&table, false)
            .expect("the scenario runs")
            .and_then(|tried| main_loss_cause(&tried.run.outcome));
        let without = minimizer
            .try_table(&fault_free, false)
            .expect("the scenario runs")
            .and_then(|tried| main_loss_cause(&tried.run.outcome));
        assert!(without.is_some() && with != without, "main loss cause with the fault: {with:?}, without: {without:?}");
        assert!(!minimizer.needs_every_fault(&table).expect("the scenario runs"));
    }

    #[test]
    fn minimization_stops_when_cancelled() {
        let (extensions, stop) = (Extensions::new(), AtomicBool::new(true));
        let mut minimizer = new_minimizer(&extensions, &stop);
        assert!(matches!(minimizer.minimize(0), Err(SearchFailure::Stopped)));
    }
}
