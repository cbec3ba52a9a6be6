//! The table of results, which the searches fill and [`decide`](crate::search::decision::decide) reads.
//!
//! A [`Row`] is what can be harmed, and a [`Column`] is a condition that the command promised to test. Only harmed
//! cells are stored. Every other cell has the [`Coverage`] of its column, which starts as not tested, so work that a
//! search skips can never count as clean.

mod ambiguity;
mod downtimes;
mod findings;
pub(super) mod focus;
pub(crate) mod harm;
pub(super) mod input;
pub(crate) mod sample;
pub(super) mod series;
mod shape;
mod workloads;

use self::downtimes::Downtimes;
use self::focus::FocusTable;
use self::input::Input;
use self::workloads::WorkloadRow;
use super::options::policy::Policy;
use super::runs::cases::Condition;
use crate::base::{Collect, Span, VecMap, VecSet};
use crate::import::compose::upgrade_plan::UNNAMED_CLUSTER;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::caveats::gaps::Gap;
use crate::scenario::guesses::row::{Assumed, Guess};
use crate::scenario::loading::load::Scenario;
use crate::scenario::upgrade::allowance::MINOR_DOWNTIME;
use crate::sim::result::caveats::Assumption;
use crate::sim::result::findings::Finding;
use crate::sim::result::invariants::{InvariantResult, Margins};
use crate::sim::result::replay::Replay;
use crate::world::ids::AppId;
use harm::{Harm, Key, Origin, Row};
use sample::Sample;
use series::Exposure;

/// Sizes are measured on the cases up to this seed. These include every case with unfavorable conditions, so those have
/// the same weight however many more cases a search can afford.
pub(crate) const MEASURED_CASES: u64 = 40;

/// A condition under which every row is tested.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Column {
    /// The [cases](crate::search::runs::cases) that have this condition.
    Cases(Condition),
    /// Further seeds without faults.
    Seeds,
    /// Runs with this number of injected faults.
    Faults(u32),
    /// The worse value of each assumption.
    Assumptions,
}

impl Column {
    const fn faults(self) -> u32 {
        match self {
            Column::Faults(faults) => faults,
            Column::Cases(_) | Column::Seeds | Column::Assumptions => 0,
        }
    }
}

/// The state of a column's cells that are not harmed.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Coverage {
    /// No search has reported on the column yet.
    Promised,
    /// The cells were clean in this many runs.
    Clean(u64),
    /// The condition cannot occur, for this reason.
    NotApplicable(&'static str),
    /// Some of the work was left out, for this reason. No later run changes that.
    NotTested(String),
}

/// Figures of the whole cluster that a baseline compares.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Totals {
    /// The number of cases that were simulated.
    pub(crate) cases: u64,
    /// The lowest etcd failure tolerance in the measured cases.
    pub(super) etcd_tolerance: Option<i64>,
    /// The lowest etcd failure tolerance in all runs of a proof.
    pub(crate) etcd_tolerance_in_proof: Option<i64>,
    /// The most faults that a run of a proof or of `advise` had.
    pub(crate) most_faults: u32,
    /// The number of cases whose sizes are measured.
    measured: u64,
}

/// What a command has established about one upgrade plan.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Table {
    /// The key of the plan's entries in a baseline.
    pub(crate) plan: String,
    /// See [`unnamed_plan_key`].
    pub(crate) unnamed_plan: Option<String>,
    workloads: Vec<WorkloadRow>,
    columns: VecMap<Column, Coverage>,
    harms: VecMap<Key, Harm>,
    /// The findings of the runs that a report quotes.
    examples: Vec<Finding>,
    /// The input that no column tests.
    pub(crate) gaps: Vec<Gap>,
    /// Joins `gaps` once a run has left etcd below its stated version.
    etcd_version_gap: Option<Gap>,
    /// Each joins `gaps` once a run has met the pre-flight problem with its index.
    preflight_gaps: VecMap<usize, Gap>,
    /// The gap of each scheduled fault that no run has had so far, by the fault's index.
    unfired_faults: VecMap<usize, Gap>,
    /// Whether a run began to drain a node.
    pub(super) has_drained: bool,
    /// A gap for each topic that is not accepted, and whose worse value would end a pass or cannot be simulated.
    pub(super) open_assumptions: Vec<Gap>,
    /// The workloads of each such topic whose worse value blocks the upgrade, causes an outage, or has no known size.
    pub(super) severe_assumptions: VecMap<Guess, VecSet<String>>,
    pub(crate) guesses: Vec<Assumed>,
    /// The invariants that the worse value of an assumption violates, each with a warning.
    invariant_warnings: VecSet<(String, String)>,
    pub(crate) totals: Totals,
    /// How many cases may be repeated with the worse value of an assumption. `None` stands for all.
    pub(super) varied_cases: Option<u64>,
    pub(super) focus: Option<Box<FocusTable>>,
    downtimes: Downtimes,
    /// The workloads by their names in the scenario.
    apps: VecMap<String, AppId>,
    /// The conditions of the search that act on each workload.
    pub(super) exposures: VecMap<AppId, Exposure>,
    /// The `max_downtime` of each workload that may have some.
    allowances: VecMap<AppId, Span>,
    /// Whether each run without faults holds, or is refuted only by minor harm.
    pub(crate) is_mild: bool,
    /// The worst that any run did to each invariant that the user states.
    pub(crate) margins: Margins,
    /// The `--set` arguments without which a replay would replace a guess that the search kept.
    pub(super) pins: Vec<String>,
    /// The `--set` arguments that turn the user's input into the simulated scenario.
    pub(crate) overrides: Vec<String>,
    /// `None` until [`Table::describe_input`] is called, which only a comparison with a baseline needs.
    pub(crate) input: Option<Input>,
    /// The columns in which a case completed the upgrade, if only once its blockers were removed.
    completed: VecSet<Column>,
    /// Whether a run failed without a finding, flaw or risk that says why.
    pub(crate) has_unexplained_failure: bool,
    /// Whether a run stopped at a command that cannot be simulated.
    pub(crate) is_halted: bool,
    /// Whether a gate has let its findings pass. It has then accepted the guesses that cause them.
    pub(crate) is_waived: bool,
    /// Whether only some of the objective's invariants were checked.
    pub(crate) is_partial: bool,
}

impl Table {
    pub(crate) fn new(scenario: &Scenario) -> Table {
        let mut table = Table {
            plan: plan_key(&scenario.name, scenario.plan.strategy.name()),
            workloads: WorkloadRow::all(scenario),
            gaps: scenario.gaps.clone(),
            etcd_version_gap: scenario.etcd_version_gap(),
            preflight_gaps: scenario.preflight_gaps(),
            unfired_faults: scenario.fault_gaps(),
            guesses: scenario.guesses(),
            apps: scenario.spec.apps.entries().map(|(app, spec)| (spec.name.clone(), app)).collect_map(),
            allowances: allowances(scenario),
            is_mild: true,
            ..Table::default()
        };
        table.promise(Column::Cases(Condition::Plain));
        if !table.guesses.is_empty() {
            table.promise(Column::Assumptions);
        }
        table
    }

    /// Records which settings the results belong to. `scenario` is the unmodified input.
    pub(crate) fn describe_input(&mut self, scenario: &Scenario) {
        self.input = Some(Input::new(scenario));
        self.unnamed_plan = unnamed_plan_key(scenario);
    }

    pub(crate) fn promise(&mut self, column: Column) {
        self.columns.entry(column).or_insert(Coverage::Promised);
    }

    /// Counts finished runs. Their harm is added separately.
    pub(crate) fn add_runs(&mut self, column: Column, runs: u64) {
        let coverage = self.columns.entry(column).or_insert(Coverage::Promised);
        match coverage {
            Coverage::Promised | Coverage::NotApplicable(_) => *coverage = Coverage::Clean(runs),
            Coverage::Clean(earlier) => *earlier = earlier.saturating_add(runs),
            Coverage::NotTested(_) => {}
        }
    }

    /// Records a run that cannot be made. The column is not applicable unless it has other runs.
    pub(super) fn rule_out(&mut self, column: Column, reason: &'static str) {
        let coverage = self.columns.entry(column).or_insert(Coverage::Promised);
        if *coverage == Coverage::Promised {
            *coverage = Coverage::NotApplicable(reason);
        }
    }

    pub(crate) fn leave_untested(&mut self, column: Column, reason: &str) {
        let coverage = self.columns.entry(column).or_insert(Coverage::Promised);
        if !matches!(coverage, Coverage::NotTested(_)) {
            *coverage = Coverage::NotTested(reason.to_owned());
        }
    }

    pub(super) fn add_sample(&mut self, sample: Sample) {
        self.add_runs(sample.column, 1);
        self.totals.cases += 1;
        self.margins.add(&sample.margins);
        self.downtimes.add(&sample.downtime, sample.case);
        self.is_mild &= sample.is_mild;
        if let Some(reason) = &sample.cut_short {
            self.leave_untested(sample.column, reason);
        }
        self.update_gaps(&sample);
        self.has_drained |= sample.has_drained;
        self.is_halted |= sample.is_halted;
        self.has_unexplained_failure |= sample.is_unexplained;
        if let Some(safe) = &sample.safe {
            self.completed.insert(sample.column);
            for row in &mut self.workloads {
                row.is_clean &= safe.contains(&row.app);
            }
        }
        if sample.is_measured {
            self.totals.measured += 1;
            self.totals.etcd_tolerance = self.totals.etcd_tolerance.into_iter().chain(sample.etcd_tolerance).min();
        }
        sample.harms.into_iter().for_each(|harm| self.add_harm(harm));
    }

    /// Adds the gaps that only a run shows, and removes those of the faults that it had.
    fn update_gaps(&mut self, sample: &Sample) {
        self.gaps.extend(self.etcd_version_gap.take_if(|_| sample.misses_etcd_version));
        self.gaps.extend(sample.preflight.iter().filter_map(|index| self.preflight_gaps.remove(index)));
        if self.totals.cases == 1 {
            self.gaps.extend(self.unfired_faults.values().cloned());
        }
        let fired = self.unfired_faults.keys().copied().filter(|index| !sample.unfired_faults.contains(index));
        for index in fired.collect_vec() {
            let closed = self.unfired_faults.remove(&index);
            self.gaps.retain(|gap| Some(gap) != closed.as_ref());
        }
    }

    pub(crate) fn add_harm(&mut self, harm: Harm) {
        match self.harms.get_mut(&harm.key) {
            Some(known) => known.merge(harm),
            None => _ = self.harms.insert(harm.key.clone(), harm),
        }
    }

    /// Records how each assumption did with its worse value. `runs` is `None` if there was no pass to test.
    pub(super) fn add_assumptions(&mut self, assumptions: &[Assumption], runs: Option<u64>) {
        self.invariant_warnings = assumptions.iter().flat_map(|it| &it.invariant_warnings).cloned().collect_set();
        match runs {
            _ if assumptions.is_empty() => {}
            None => self.leave_untested(Column::Assumptions, "the assumptions were not tested with worse values"),
            Some(runs) => {
                self.open_assumptions = Assumption::gaps(assumptions);
                for assumption in assumptions.iter().filter(|it| !it.accepted) {
                    let severe = assumption.workloads().filter(|(_, severity)| *severity <= Some(Severity::Outage));
                    let names = severe.map(|(name, _)| name.to_owned());
                    self.severe_assumptions.entry(assumption.topic).or_default().extend(names);
                }
                self.add_runs(Column::Assumptions, runs);
            }
        }
    }

    /// The callers that exceed the default allowance if the calls behind them add to their downtime.
    pub(super) const fn overdrawn_callers(&self) -> &VecMap<AppId, Span> {
        &self.downtimes.overdrawn
    }

    pub(super) fn harms(&self) -> impl Iterator<Item = &Harm> {
        self.harms.values()
    }

    pub(crate) fn has_harm(&self, key: &Key) -> bool {
        self.harms.contains_key(key)
    }

    /// Whether there is a finding, accepted or not, that is more than a warning.
    pub(super) fn has_harm_without_faults(&self) -> bool {
        self.harms().any(|harm| harm.is_real() && !harm.origin.is_under_faults())
    }

    /// Whether some harm refutes the plan.
    pub(super) fn has_open_harm(&self) -> bool {
        self.harms().any(Harm::is_open)
    }

    /// Whether a guess may cause some of the harm that refutes the plan.
    pub(super) fn has_suspects(&self) -> bool {
        self.harms().any(|harm| harm.is_open() && !harm.suspects.is_empty())
    }

    /// Whether all such harm may be due to guesses that the user has not accepted.
    pub(super) fn has_only_suspects(&self, policy: &Policy) -> bool {
        let is_suspect = |harm: &Harm| harm.suspects.iter().any(|guess| !policy.accepts(*guess));
        self.has_open_harm() && self.harms().filter(|harm| harm.is_open()).all(is_suspect)
    }

    /// Whether the plan has harm, and all of it rests on guesses.
    pub(crate) fn fails_on_guesses(&self) -> bool {
        let mut open = self.harms().filter(|harm| harm.is_open() && harm.origin != Origin::ResidualRisk).peekable();
        open.peek().is_some() && open.all(Harm::is_doubted) && !self.has_unexplained_failure
    }

    /// The number of cases that may be repeated with the worse value of an assumption.
    pub(super) fn cases_to_vary(&self) -> u64 {
        self.varied_cases.map_or(self.totals.cases, |most| most.min(self.totals.cases))
    }

    pub(super) fn has_accepted_harm(&self) -> bool {
        self.harms().any(|harm| harm.is_real() && harm.key.is_accepted)
    }

    /// Why the column is not tested. `None` if it is, or if it was not promised.
    pub(crate) fn why_untested(&self, column: Column) -> Option<&str> {
        match self.columns.get(&column)? {
            Coverage::Promised => Some("some of the promised runs were not made"),
            Coverage::NotTested(reason) => Some(reason),
            Coverage::Clean(_) | Coverage::NotApplicable(_) => None,
        }
    }

    /// Why the scenario as it is written was not fully tested, one reason for each such column.
    pub(crate) fn untested(&self) -> impl Iterator<Item = &str> {
        let columns = self.columns.keys().filter(|column| **column != Column::Assumptions);
        columns.filter_map(|column| self.why_untested(*column))
    }

    pub(super) fn is_promised(&self, column: Column) -> bool {
        self.columns.contains_key(&column)
    }

    /// The number of cases that could have shown the harm.
    pub(super) fn cases_for(&self, harm: &Harm) -> u64 {
        self.source(harm).totals.cases
    }

    /// The number of runs that could have shown the harm.
    pub(super) fn runs_for(&self, harm: &Harm) -> u64 {
        let runs = |column: &Column| match self.columns.get(column) {
            Some(Coverage::Clean(runs)) => *runs,
            Some(Coverage::Promised | Coverage::NotApplicable(_) | Coverage::NotTested(_)) | None => 0,
        };
        match harm.origin.is_under_faults() {
            true => harm.hits.keys().map(runs).sum(),
            false => self.cases_for(harm) + harm.hits.get(&Column::Seeds).copied().unwrap_or(0),
        }
    }

    /// The mean time at risk from the harm in all measured runs, also those without it, in seconds. `None` if the harm
    /// has no such time.
    pub(crate) fn time_at_risk(&self, harm: &Harm) -> Option<f64> {
        let is_timed = harm.origin == Origin::Run && matches!(harm.severity, Severity::Outage | Severity::Errors);
        let runs = self.source(harm).totals.measured.max(1);
        (is_timed && !harm.causes.is_empty()).then(|| harm.at_risk_s / runs as f64)
    }

    /// Like [`Table::time_at_risk`], for its downtime.
    pub(crate) fn mean_downtime(&self, harm: &Harm) -> Option<f64> {
        let runs = self.source(harm).totals.measured.max(1);
        harm.worst_downtime_s.map(|_| harm.downtime_s / runs as f64)
    }

    /// Whether all harm that refutes the plan is minor, and nothing could hide more.
    pub(crate) fn is_minor(&self) -> bool {
        let open = self.harms().filter(|harm| harm.is_open()).collect_vec();
        let is_small = |harm: &&Harm| harm.worst_downtime_s.is_some_and(|worst| worst <= MINOR_DOWNTIME.as_secs_f64());
        let has_doubt = self.gaps.iter().any(|gap| !gap.accepted) || self.margins.unproven().next().is_some();
        let is_explained = !open.is_empty() && !self.has_unexplained_failure;
        self.is_mild
            && is_explained
            && !self.fails_on_guesses()
            && open.iter().all(is_small)
            && self.is_complete()
            && !has_doubt
    }

    /// Whether all promised runs were made, to the end of the upgrade.
    pub(super) fn is_complete(&self) -> bool {
        self.untested().next().is_none() && !self.stops_early()
    }

    /// Whether the upgrade stops for a reason that the search cannot remove, so that the rest of it is not simulated.
    pub(super) fn stops_early(&self) -> bool {
        let is_stop = |harm: &&Harm| harm.origin == Origin::Run && harm.severity == Severity::Blocks;
        let mut stops = self.harms().filter(is_stop).filter(|harm| !harm.key.is_accepted);
        stops.any(|harm| harm.key.row == Row::Procedure || !self.has_completed())
    }

    /// Whether all promised runs were made, and some completed the upgrade under each condition.
    pub(super) fn is_covered(&self) -> bool {
        self.has_completed() && self.untested().next().is_none()
    }

    /// Whether the whole upgrade was simulated under each condition that has cases.
    fn has_completed(&self) -> bool {
        let mut simulated = self.columns.iter().filter(|(_, coverage)| !matches!(coverage, Coverage::NotApplicable(_)));
        simulated.all(|(column, _)| !matches!(column, Column::Cases(_)) || self.completed.contains(column))
    }

    pub(crate) fn invariants(&self, scenario: &Scenario) -> Vec<InvariantResult> {
        let is_blocked = self.harms().any(|harm| harm.severity == Severity::Blocks && !harm.key.is_accepted);
        let has_gap = self.gaps.iter().any(|gap| !gap.accepted);
        let is_proven = self.is_covered() && !is_blocked && !has_gap;
        let results_of = |table: &Table| {
            let overrides = [&*self.pins, &table.overrides].concat();
            table.margins.results(scenario, &overrides, is_proven)
        };
        let mut results = results_of(self);
        self.add_focus_violations(&mut results, &results_of);
        for result in &mut results {
            let own = self.invariant_warnings.iter().filter(|(name, _)| *name == result.name);
            result.warnings.extend(own.map(|(_, warning)| warning.clone()));
        }
        results
    }

    /// Adds `pins` to a replay, so that it keeps the guesses that the search kept.
    pub(super) fn pin(&self, replay: &mut Replay) {
        replay.overrides = self.pins.iter().chain(&*replay.overrides).cloned().collect();
    }
}

fn allowances(scenario: &Scenario) -> VecMap<AppId, Span> {
    let stated = scenario.spec.apps.ids().filter_map(|app| Some((app, scenario.allowance(app)?)));
    stated.filter(|(_, allowance)| !allowance.is_zero()).collect_map()
}

pub(crate) fn plan_key(scenario: &str, strategy: &str) -> String {
    format!("{scenario} {strategy}")
}

/// The key that manifests had in a baseline before they named their cluster. `None` for a scenario file.
pub(crate) fn unnamed_plan_key(scenario: &Scenario) -> Option<String> {
    scenario.origin.manifest_locations.as_ref().map(|_| plan_key(UNNAMED_CLUSTER, scenario.plan.strategy.name()))
}
