//! Summarises the runs of one variant.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;

use super::Variant;
use super::allowed::Clients;
use super::duration::DurationRange;
use super::row::{
    FinalState, MEDIAN_QUANTILE, P95_QUANTILE, Standing, VariantResult, VariantRollback, collect_ascending, percentiles,
};
use crate::base::{Collect, DynSort, Span, VecMap, VecSet};
use crate::observe::chain::ChainLine;
use crate::scenario::defaults::stress::Stress;
use crate::scenario::grid::Cell;
use crate::scenario::loading::load;
use crate::search::diagnosis::explain;
use crate::search::options::policy::Policy;
use crate::search::runs::batch::{SearchFailure, run_seed};
use crate::search::runs::metrics::{RunEnding, RunMetrics, nanos_to_seconds};
use crate::search::runs::sweep::SeedHistograms;
use crate::search::table::Table;
use crate::sim::drivers::complete::FinishedRun;
use crate::sim::result::disruption::Disruption;
use crate::sim::result::outcome::{NodeCount, Outcome, Verdict};
use crate::sim::result::pools::activity;
use crate::statistics::quantiles;
use crate::strategy::layers::rollback;

const MAX_LISTED_UPGRADE_PHASES: usize = 3;

pub(super) struct VariantRuns<'a> {
    pub(super) variant: &'a Variant,
    pub(super) grid_cell: &'a Cell,
    pub(super) runs: &'a [RunMetrics],
    pub(super) faults_fired_in_any_variant: &'a VecSet<&'a str>,
    pub(super) skips_upgrade: bool,
    /// Whether the settings of any variant's strategy ask for a rollback.
    pub(super) any_rolls_back: bool,
}

impl VariantRuns<'_> {
    pub(super) fn is_same_variant_as(&self, row: &VariantResult) -> bool {
        self.variant.name == row.name && self.variant.plan.hash == row.hash
    }

    /// Summarises the variant's runs. Makes a few more runs to get details for the report.
    pub(super) fn summarize(&self, stop: &AtomicBool) -> Result<VariantResult, SearchFailure> {
        let (scenario, runs) = (&self.variant.plan, self.runs);
        let (refuted, described) = self.described_run(stop)?;
        Ok(VariantResult {
            name: self.variant.name.clone(),
            label: self.label().to_owned(),
            title: self.title().to_owned(),
            strategy: scenario.plan.strategy.name().to_owned(),
            strategy_evidence: scenario.strategy_evidence(),
            hash: scenario.hash.clone(),
            settings: self.grid_cell.settings.clone(),
            changes: self.variant.changes.clone(),
            takes: self.variant.takes.clone(),
            warnings: self.grid_cell.warnings.clone(),
            holds: self.count(|run| run.holds),
            refuted: self.count(|run| run.refuted),
            violations: sum_by_key(runs.iter().flat_map(|run| &run.violated).map(|name| (name.clone(), 1))),
            completed: self.count(RunMetrics::is_completed),
            endings: sum_by_key(runs.iter().map(|run| (run.ending, 1))),
            skips_upgrade: self.skips_upgrade,
            faults_fired: runs.iter().map(|run| run.fired.len() as u64).sum(),
            faults_missed: self.unfired_faults(),
            lost: percentiles(runs.iter().map(|run| run.lost), |lost| lost as f64),
            expected_lost: self.mean(runs.iter().map(RunMetrics::expected_lost).sum()),
            exposed_s: percentiles(runs.iter().map(|run| run.exposed), nanos_to_seconds),
            seconds: percentiles(runs.iter().filter_map(|run| run.duration), nanos_to_seconds),
            estimated_s: DurationRange::find(scenario, runs, stop)?,
            disruption: usual_disruption(runs),
            maintenance_windows: self.maintenance_windows_needed(),
            window_overrun_s: runs.iter().filter_map(|run| run.window_overrun).max().map(nanos_to_seconds),
            quorum_margin: runs.iter().map(|run| run.margin).min().flatten(),
            api_gap_s: runs.iter().map(|run| run.api_gap).max().map(nanos_to_seconds),
            moves_per_pod: self.moves_per_pod(),
            min_ready: self.least_ready_workload(),
            peak_extra_nodes: runs.iter().map(|run| run.peak_extra_nodes).max().unwrap_or_default(),
            extra_node_hours: self.mean(runs.iter().map(RunMetrics::extra_node_hours).sum()),
            extra_cost: self.extra_cost(),
            no_return_s: self.no_return_s(),
            max_duration_s: scenario.criteria.max_duration.map(Span::as_secs_f64),
            rollback: self.rollback(),
            ignores_rollback: self.ignores_rollback(),
            clients: Clients::of(scenario, runs),
            policy: Policy::of(scenario),
            verdict: Verdict::Undecided,
            why_undecided: None,
            minor: false,
            replay: None,
            gate: None,
            search_runs: 0,
            search_digest: String::new(),
            assumptions: Vec::new(),
            holds_on_guesses: false,
            table: Table::new(scenario),
            findings: Vec::new(),
            workloads: Vec::new(),
            protected_by_timing: Vec::new(),
            invariants: Vec::new(),
            risk: None,
            final_state: self.first_incomplete_state(stop)?,
            sweep: histograms(runs),
            pareto_optimal: false,
            mechanism: self.explanation_lines(refuted, &described),
            pools: described.outcome.upgrade.pools,
            by_cause: self.losses_by_cause(),
            document: load::document(scenario),
            levels: self.grid_cell.levels.clone(),
            standing: Standing::default(),
            runs: runs.to_vec(),
        })
    }

    fn label(&self) -> &str {
        if self.grid_cell.label.is_empty() { &self.variant.name } else { &self.grid_cell.label }
    }

    fn title(&self) -> &str {
        if self.grid_cell.title.is_empty() { self.label() } else { &self.grid_cell.title }
    }

    /// The first seed that refutes the variant, and its traced run. Without one, the run of seed 1.
    fn described_run(&self, stop: &AtomicBool) -> Result<(Option<u64>, FinishedRun), SearchFailure> {
        let refuted = self.first_seed_where(|run| run.refuted);
        Ok((refuted, self.rerun(refuted.unwrap_or(1), refuted.is_some(), stop)?))
    }

    fn count(&self, keep: fn(&RunMetrics) -> bool) -> u64 {
        self.runs.iter().filter(|run| keep(run)).count() as u64
    }

    fn losses_by_cause(&self) -> BTreeMap<String, u64> {
        sum_by_key(self.runs.iter().flat_map(|run| &run.causes).map(|(cause, lost)| (cause.clone(), *lost)))
    }

    fn moves_per_pod(&self) -> f64 {
        let pods: u64 = self.variant.plan.spec.apps.iter().map(|app| u64::from(app.replicas)).sum();
        let moves: u64 = self.runs.iter().map(|run| run.moves).sum();
        moves as f64 / self.runs.len().max(1) as f64 / pods.max(1) as f64
    }

    fn no_return_s(&self) -> Option<f64> {
        let times = collect_ascending(self.runs.iter().filter_map(|run| run.no_return));
        let is_managed = self.variant.plan.spec.control_plane.managed;
        quantiles::of_integers(&times, MEDIAN_QUANTILE).map(nanos_to_seconds).filter(|_| !is_managed)
    }

    fn rollback(&self) -> Option<VariantRollback> {
        let rollbacks = || self.runs.iter().filter_map(|run| run.rollback);
        rollbacks().next()?;
        Some(VariantRollback {
            seconds: percentiles(rollbacks().map(|it| it.nanos), nanos_to_seconds),
            nodes: percentiles(rollbacks().map(|it| it.nodes), |nodes| nodes as f64),
            lost: percentiles(rollbacks().map(|it| it.lost), |lost| lost as f64),
        })
    }

    fn ignores_rollback(&self) -> bool {
        let mut ignored = self.grid_cell.ignored.iter().filter_map(|path| path.strip_prefix("strategy."));
        let drops_setting = self.any_rolls_back && ignored.any(|key| rollback::SETTINGS.contains(&key));
        drops_setting || self.variant.plan.rollback_obstacle().is_some()
    }

    /// Counts the seeds on which each scheduled fault did not fire during the upgrade. A fault that fires after the
    /// upgrade in every variant is not counted, because it treats all variants equally.
    fn unfired_faults(&self) -> BTreeMap<String, u64> {
        let mut missed = Vec::new();
        for run in self.runs {
            let late = run.late.iter().filter(|fault| self.faults_fired_in_any_variant.contains(fault.as_str()));
            missed.extend(run.unfired.iter().chain(late).cloned().collect_set());
        }
        sum_by_key(missed.into_iter().map(|fault| (fault, 1)))
    }

    fn maintenance_windows_needed(&self) -> Option<u64> {
        let completed = || self.runs.iter().filter(|run| run.is_completed());
        let used = collect_ascending(completed().filter_map(|run| run.windows));
        // Use the nearest-rank percentile, because a fractional number of maintenance windows has no meaning.
        let rank = (used.len() as u64 * u64::from(P95_QUANTILE.ppm())).div_ceil(1_000_000) as usize;
        used.get(rank.saturating_sub(1)).copied().or_else(|| {
            let window = self.variant.plan.criteria.max_duration?.as_nanos().max(1);
            let duration =
                quantiles::of_integers(&collect_ascending(completed().filter_map(|run| run.duration)), P95_QUANTILE)?;
            Some(duration.div_ceil(window).max(1))
        })
    }

    fn least_ready_workload(&self) -> Option<(String, f64)> {
        let apps = self.variant.plan.spec.apps.iter();
        // Sort the replica counts by workload name, to match the order of the Ready pod counts in `RunMetrics::ready`.
        let replicas = apps.map(|app| (app.name.as_str(), app.replicas)).collect_map();
        let jobs = self.variant.plan.spec.timed_jobs().collect_set();
        let share = |(index, (name, replicas)): (usize, (&str, u32))| {
            let least = self.runs.iter().filter_map(|run| run.ready.get(index)).min()?;
            (replicas > 0 && !jobs.contains(&name)).then(|| (name.to_owned(), *least as f64 / f64::from(replicas)))
        };
        replicas.into_iter().enumerate().filter_map(share).min_by(|(_, one), (_, other)| one.total_cmp(other))
    }

    fn first_seed_where(&self, predicate: fn(&RunMetrics) -> bool) -> Option<u64> {
        self.runs.iter().position(predicate).map(|index| index as u64 + 1)
    }

    fn stress(&self, seed: u64) -> Stress {
        self.runs.get(seed as usize - 1).map_or(Stress::NONE, |run| run.stress)
    }

    fn extra_cost(&self) -> Option<f64> {
        let total = self.runs.iter().map(RunMetrics::cost_of_extra_node_hours).sum::<Option<f64>>()?;
        Some(self.mean(total))
    }

    fn mean(&self, sum: f64) -> f64 {
        sum / self.runs.len().max(1) as f64
    }

    fn rerun(&self, seed: u64, trace: bool, stop: &AtomicBool) -> Result<FinishedRun, SearchFailure> {
        run_seed(&self.variant.plan.stressed(self.stress(seed)), seed, trace, stop)
    }

    fn first_incomplete_state(&self, stop: &AtomicBool) -> Result<Option<FinalState>, SearchFailure> {
        let Some(seed) = self.first_seed_where(|run| !run.is_completed()) else { return Ok(None) };
        let outcome = self.rerun(seed, false, stop)?.outcome;
        let pools = self.variant.plan.spec.pools.iter();
        let untouched = pools.filter(|pool| !pool.upgrade).map(|pool| &pool.name).collect_set();
        let is_upgraded = |count: &NodeCount| count.pool.as_ref().is_none_or(|pool| !untouched.contains(pool));
        Ok(Some(FinalState {
            seed,
            ending: RunEnding::from_outcome(&outcome),
            after_s: outcome.upgrade.seconds,
            blocker: outcome.upgrade.blocker,
            rolled_back: outcome.upgrade.rolled_back,
            rollback_s: outcome.upgrade.rollback_s,
            nodes: outcome.final_nodes.into_iter().filter(is_upgraded).collect_vec(),
        }))
    }

    fn explanation_lines(&self, refuted: Option<u64>, finished: &FinishedRun) -> Vec<ChainLine> {
        let losses_by_cause = self.losses_by_cause();
        let mut lines = Vec::new();
        if !losses_by_cause.is_empty() {
            let causes = losses_by_cause.iter().map(|(cause, lost)| (cause.as_str(), *lost as f64)).collect_vec();
            let shares = format_largest_percentages(causes, losses_by_cause.len());
            lines.push(ChainLine::remark(format!("lost requests by cause: {shares}")));
        }
        match refuted.zip(finished.outcome.reasons.first()) {
            Some((seed, reason)) => {
                let mut chain = explain::reason(finished, reason).into_iter();
                let root_and_last = [chain.next(), chain.next_back()].into_iter().flatten();
                lines.push(ChainLine::remark(format!("seed {seed}: {}", self.stress(seed).qualify(&reason.message))));
                lines.extend(root_and_last.map(|line| line.at_depth(1)));
            }
            None => lines.extend(longest_upgrade_phases(&finished.outcome).map(ChainLine::remark)),
        }
        lines
    }
}

fn histograms(runs: &[RunMetrics]) -> SeedHistograms {
    let mut histograms = SeedHistograms::default();
    for run in runs {
        histograms.add(run.point);
    }
    histograms
}

fn usual_disruption(runs: &[RunMetrics]) -> Disruption {
    let median = |count: fn(&Disruption) -> u64| {
        let counts = collect_ascending(runs.iter().map(|run| count(&run.disruption)));
        quantiles::of_integers(&counts, MEDIAN_QUANTILE).unwrap_or_default()
    };
    Disruption {
        killed_tasks: median(|run| run.killed_tasks),
        pending_pods: median(|run| run.pending_pods),
        opened_sessions: median(|run| run.opened_sessions),
        cut_sessions: median(|run| run.cut_sessions),
        closed_sessions: median(|run| run.closed_sessions),
        failovers: median(|run| run.failovers),
        refused_launches: median(|run| run.refused_launches),
    }
}

fn sum_by_key<K: Ord>(items: impl Iterator<Item = (K, u64)>) -> BTreeMap<K, u64> {
    let mut sums = BTreeMap::new();
    items.for_each(|(key, count)| *sums.entry(key).or_default() += count);
    sums
}

/// The `max_parts` largest parts, each with its percentage of the total.
fn format_largest_percentages(mut parts: Vec<(&str, f64)>, max_parts: usize) -> String {
    let total = parts.iter().map(|(_, part)| part).sum::<f64>().max(f64::MIN_POSITIVE);
    parts.dyn_sort_by(|(_, one), (_, other)| other.total_cmp(one));
    let shares = parts.iter().take(max_parts).map(|(name, part)| format!("{name} {:.0}%", part / total * 100.0));
    shares.collect_vec().join(", ")
}

fn longest_upgrade_phases(outcome: &Outcome) -> Option<String> {
    let mut phases: VecMap<String, f64> = VecMap::new();
    for (phase, seconds) in outcome.upgrade.pools.iter().flat_map(|pool| &pool.phases) {
        let name = if activity(phase) == phase { phase.clone() } else { format!("{phase} ({})", activity(phase)) };
        *phases.entry(name).or_default() += seconds;
    }
    let parts = phases.iter().map(|(name, seconds)| (name.as_str(), *seconds)).collect_vec();
    let shares = format_largest_percentages(parts, MAX_LISTED_UPGRADE_PHASES);
    (!phases.is_empty()).then(|| format!("longest upgrade phases: {shares}"))
}
