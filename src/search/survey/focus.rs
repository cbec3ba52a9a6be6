//! The further runs of a survey whose budget pays for few: those of the workloads that may have passed by luck.
//!
//! They are simulated in a [focus](crate::scenario::derived::focus), where each gets the runs that it would get alone.

use super::extent::Extent;
use super::runs::{Runs, Tally};
use super::{Request, Survey};
use crate::base::{Collect, VecSet};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::loading::load::Scenario;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::runs::batch::{BatchRunner, SearchFailure};
use crate::search::runs::cases;
use crate::search::runs::progress::SearchStage;
use crate::search::runs::tally::RunTotals;
use crate::search::table::focus::FocusTable;
use crate::search::table::{MEASURED_CASES, Table};
use crate::sim::result::focus::FocusRuns;
use crate::world::ids::AppId;

/// A focus for fixes has at least this many times fewer pods than the cluster. An estimate of what outweighs the risk
/// of having to search again with all workloads.
const MIN_SAVING: u64 = 2;

/// The focus of a survey. Its harm is in the survey's table.
pub(crate) struct Focus {
    pub(crate) subjects: VecSet<AppId>,
    /// The surveyed scenario, with the focus.
    pub(crate) scenario: Scenario,
    pub(crate) totals: RunTotals,
}

impl Focus {
    pub(super) fn runs(&self) -> FocusRuns {
        let objects = self.subjects.iter().map(|app| self.scenario.workload_object_name(*app).clone());
        FocusRuns { runs: self.totals.runs, workloads: objects.collect_vec() }
    }
}

pub(super) enum Focusing {
    Needless,
    /// The further runs must have all workloads, or cost no more that way.
    Impossible,
    Done(Box<Focused>),
}

pub(super) struct Focused {
    subjects: VecSet<AppId>,
    scenario: Scenario,
    /// Its table has only the harm that the runs with all workloads have missed.
    tally: Tally,
}

/// `whole` has the cases of `scenario` so far. `original` is the unmodified input.
pub(super) fn search(
    whole: &Table,
    scenario: &Scenario,
    original: &Scenario,
    request: Request<'_>,
    runner: &BatchRunner<'_, '_>,
) -> Result<Focusing, SearchFailure> {
    let mut subjects = timing_dependent(scenario);
    // Minor harm may still grow enough to change what the report suggests.
    if !whole.is_minor() {
        let unprotected = scenario.unprotected().into_iter().collect_set();
        let worst = |app: &AppId| if unprotected.contains(app) { Severity::Outage } else { Severity::Errors };
        subjects.retain(|app| !whole.is_refuted_for(&scenario.spec.apps[*app].name, worst(app)));
    }
    if let Extent::Gate(touched) = request.extent {
        subjects.extend(touched.iter().copied());
    }
    // No further run can make a workload safe if the upgrade does not get to its end.
    if subjects.is_empty() || !whole.is_covered() {
        return Ok(Focusing::Needless);
    }
    if !allows_focus(scenario) {
        return Ok(Focusing::Impossible);
    }
    let focused = scenario.focused(&subjects);
    if !is_worthwhile(&focused, scenario, whole.totals.cases) {
        return Ok(Focusing::Impossible);
    }
    let overrides = whole.overrides.iter().cloned().chain([scenario.focus_override(&subjects)]);
    let runs = Runs::new(original, &focused, overrides.collect_vec());
    let mut tally = runs.tally();
    runner.report_progress(&SearchStage::Focus, 0, MEASURED_CASES);
    runs.add(&mut tally, MEASURED_CASES, request, false, runner)?;
    if !tally.table.can_stand_for(whole) {
        return Ok(Focusing::Impossible);
    }
    tally.table.keep_missed_by(whole);
    runs.quote(&mut tally, None, request.options)?;
    Ok(Focusing::Done(Box::new(Focused { subjects, scenario: focused, tally })))
}

fn allows_focus(scenario: &Scenario) -> bool {
    // A share of all requests is a larger share of fewer.
    !scenario.has_focus() && scenario.criteria.objective.max_lost_share.is_none()
}

/// The workloads that nothing but timing may keep from harm: no PDB keeps them or their quorum serving, their pods stop
/// or get requests with little margin, or an invariant reads them.
fn timing_dependent(scenario: &Scenario) -> VecSet<AppId> {
    let spec = &scenario.spec;
    let index = ScenarioIndex::new(scenario);
    let watch = scenario.watch();
    let unprotected = scenario.unprotected().into_iter().collect_set();
    let webhooks = spec.webhooks.iter().map(|webhook| webhook.app).collect_set();
    let is_at_stake = |app: &AppId| {
        let is_served = spec.services(*app).any(|service| index.has_clients(service));
        let is_awaited = webhooks.contains(app) || spec.needs.watched().contains(app);
        let is_needed = is_served || is_awaited || spec.operators.replicated_app_of(*app).is_some();
        let is_exposed = is_needed && unprotected.contains(app) || is_served && index.has_little_margin(*app);
        watch.contains(*app) || is_exposed && !index.policy.exempts(*app, Severity::Outage)
    };
    let has_pods = |app: &AppId| spec.apps[*app].replicas > 0 && !spec.is_template(*app);
    spec.apps.ids().filter(has_pods).filter(is_at_stake).collect_set()
}

/// Whether the runs of the focus have fewer pods than the further cases that `whole` would need after `done`.
fn is_worthwhile(focused: &Scenario, whole: &Scenario, done: u64) -> bool {
    // However many cases there are, other workloads can make harm rarer by getting in the way of a drain.
    let further = MEASURED_CASES.saturating_sub(done).max(MEASURED_CASES / 2);
    MEASURED_CASES * pods(focused) < further * pods(whole)
}

fn pods(scenario: &Scenario) -> u64 {
    scenario.spec.apps.iter().map(|app| u64::from(app.replicas)).sum()
}

impl Survey {
    /// The surveyed scenario with a focus on the workloads that are harmed, or that may be in further runs. `None` if
    /// that keeps most of the pods, or cannot stand for them all.
    pub(crate) fn focus_for_fixes(&self) -> Option<Scenario> {
        let whole = &self.scenario;
        if !allows_focus(whole) {
            return None;
        }
        let open = self.table.findings().into_iter().filter(|finding| !finding.accepted);
        let harmed = open.filter_map(|finding| finding.workload).collect_set();
        let mut subjects = timing_dependent(whole);
        subjects.extend(whole.spec.apps.ids().filter(|app| harmed.contains(&whole.spec.apps[*app].name)));
        let focused = whole.focused(&subjects);
        (MIN_SAVING * pods(&focused) <= pods(whole)).then_some(focused)
    }
}

impl Focusing {
    /// Adds the results of a focus to those of all workloads.
    pub(super) fn add_to(self, whole: &mut Tally) -> Option<Focus> {
        let Focusing::Done(focused) = self else { return None };
        let Focused { subjects, scenario, tally } = *focused;
        let names = subjects.iter().map(|app| &scenario.spec.apps[*app].name).collect_set();
        whole.worst.add_workloads(tally.worst, &|name| names.contains(&name));
        if tally.table.has_open_harm() {
            whole.failures.figures.add_seeds(tally.failures.figures);
            whole.failures.affected.extend(tally.failures.affected);
            whole.failures.lacked_nodes |= tally.failures.lacked_nodes;
        }
        let mut table = tally.table;
        table.varied_cases = tally.events.map(|events| cases::affordable(&scenario, events));
        whole.table.add_focus(FocusTable { subjects: subjects.clone(), table });
        Some(Focus { subjects, scenario, totals: tally.totals.finish() })
    }
}
