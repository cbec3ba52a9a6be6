//! Tests whether a result rests on a [guess](crate::scenario::guesses).
//!
//! - If all harm is due to the estimated node capacity, [`capacity`] simulates more instead.
//! - If a guess may cause a finding, [`causes`] tests its better value. One that removes the finding is *open*.
//! - If the upgrade passes, is minor, or keeps an invariant, [`worse`] tests the worse value of each guess. One that
//!   would refute a pass is open.
//! - [`follow_ups`] adds what the answers to those would open. Each open assumption becomes a gap.
//! - If a finding depends on timing, [`estimates`] tests the faster end of each estimate.

mod answers;
mod calls;
pub(crate) mod capacity;
pub(super) mod causes;
pub(crate) mod estimates;
mod failure;
mod follow_ups;
pub(crate) mod monitor;
pub(crate) mod trial;
mod variants;
mod varied;
mod wording;
mod worse;

use std::borrow::Cow;

use super::decision::{self, Waive};
use super::options::policy::Policy;
use super::table::Table;
use super::table::harm::Row;
use crate::base::{Collect, VecMap, VecSet};
use crate::scenario::caveats::gaps::Doubt;
use crate::scenario::guesses::row::{Assumed, Guess, Worse};
use crate::scenario::loading::load::Scenario;
use crate::sim::result::caveats::{Assumption, Caveats, Coverage};
use crate::sim::result::outcome::Outcome;
use crate::sim::simulation::RunError;
use capacity::AssumptionReview;
use failure::Known;
use monitor::Monitor;
use trial::Trial;
use variants::Selection;
use varied::{Stakes, untested};
use worse::{Depth, WorseRuns};

/// The workloads whose clients lost requests in a run of `scenario`, or could have, beyond what an allowance covers.
pub(super) fn workloads_at_risk(scenario: &Scenario, outcome: &Outcome) -> VecSet<String> {
    if scenario.criteria.allowances.is_set() {
        let spec = &scenario.spec;
        let exceeding = outcome.problems.values().filter(|problems| problems.excess.is_some());
        let groups = exceeding.flat_map(|problems| &problems.client_groups_at_risk);
        return groups.map(|group| spec.apps[spec.groups[*group].app].name.clone()).collect_set();
    }
    let at_risk = outcome.requests.by_app.iter().filter(|(_, share)| share.lost > 0 || share.exposed_s > 0.0);
    at_risk.map(|(name, _)| name.clone()).collect_set()
}

/// The form of a scenario under which its result is a pass.
struct Pass<'s> {
    scenario: Cow<'s, Scenario>,
    kind: PassKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PassKind {
    /// The scenario as it is.
    Plain,
    /// A gate judges the result. The findings that it lets pass are accepted.
    Gated,
    /// With the allowance that a report suggests for a minor result. The user has not given it, so nothing is open.
    Minor,
}

/// A copy of the scenario in which these kinds of assumed value, such as SIGTERM handling, are replaced by plausible
/// worse ones. `None` if there is no worse value.
pub(crate) fn with_worse_assumptions(scenario: &Scenario, topics: &[Guess]) -> Option<Scenario> {
    topics.iter().fold(None, |so_far: Option<Scenario>, topic| {
        let subjects = &variants::select(scenario, &[*topic])[topic];
        let worse = variants::worsen(so_far.as_ref().unwrap_or(scenario), *topic, subjects);
        worse.and_then(|variant| variant.scenario.ok()).or(so_far)
    })
}

/// The tests of the guesses behind one result.
pub(crate) struct Inquiry<'a, 'm, 'w> {
    /// The user's scenario.
    pub(crate) original: &'a Scenario,
    /// The one that was simulated, with the capacity of `review`.
    pub(crate) effective: &'a Scenario,
    pub(crate) review: &'a AssumptionReview,
    /// Given if a gate is to judge the result.
    pub(crate) waive: Option<Waive<'a>>,
    /// The runs of the result.
    pub(crate) searched: Trial,
    /// The first runs of each worse value.
    pub(crate) trial: Trial,
    /// Whether a default search can afford all its cases.
    pub(crate) is_cheap: bool,
    pub(crate) monitor: Monitor<'m, 'w>,
}

impl<'a> Inquiry<'a, '_, '_> {
    /// Simulates other values of the guesses, records in `table` which of them are open, and returns all that limits
    /// its verdict.
    pub(crate) fn caveats(&self, table: &mut Table) -> Result<Caveats, RunError> {
        let policy = Policy::of(self.effective);
        let pass = self.find_pass(table)?;
        let scenario = pass.as_ref().map_or(self.effective, |pass| &pass.scenario);
        let is_pass = pass.as_ref().is_some_and(|pass| pass.kind != PassKind::Minor);
        let mut entries = self.effective.guesses();
        let causing = if table.fails_on_guesses() || is_pass { causes::subjects(table) } else { Selection::new() };
        let stakes = stakes(pass.as_ref(), table);
        let mut worse = WorseRuns { stakes: &stakes, policy: &policy, monitor: self.monitor, runs: VecMap::new() };
        if stakes.has_pass || !stakes.invariants.is_empty() {
            worse.test(scenario, self.to_worsen(&entries, &causing), self.trial)?;
        }
        let mut raised = Selection::new();
        if stakes.has_pass {
            let depth = Depth { done: self.trial, cases: table.cases_to_vary(), is_cheap: self.is_cheap, is_pass };
            if let Some(focus) = &table.focus {
                worse.in_focus(scenario, focus, depth)?;
            }
            let is_partial = worse.further(scenario, depth, |_| true)?;
            if is_pass {
                raised = follow_ups::find(scenario, &entries, &causing, &worse, self.trial, is_partial)?;
            }
        }
        let mut assumptions = entries.iter().map(|entry| self.describe(scenario, entry, &worse)).collect_vec();
        for (assumption, entry) in assumptions.iter_mut().zip(&entries) {
            if table.totals.most_faults > 0 {
                varied::doubt_under_faults(assumption);
            }
            if let Some(subjects) = causing.get(&entry.topic) {
                causes::describe(assumption, entry, subjects, table);
            }
            if let Some(subjects) = raised.get(&entry.topic) {
                let consequence = "That can decide the verdict once the other questions are answered".to_owned();
                varied::reopen(assumption, entry, subjects, Doubt::FollowUp, consequence);
            }
        }
        if let Some((entry, assumption)) = pass.as_ref().and_then(|_| calls::assumption(scenario, table)) {
            entries.push(entry);
            assumptions.push(assumption);
        }
        answers::add(self.effective, &entries, &self.review.enlarged, &mut assumptions);
        for assumption in &mut assumptions {
            assumption.accepted = policy.accepts(assumption.topic);
        }
        let is_asking = is_pass || table.fails_on_guesses();
        table.add_assumptions(&assumptions, is_asking.then(|| self.trial.seeds().count() as u64));
        Ok(self.conclude(table, assumptions, &policy))
    }

    /// Marks the findings that rest on guesses. `None` if the result is a failure all the same.
    fn find_pass(&self, table: &mut Table) -> Result<Option<Pass<'a>>, RunError> {
        let ids = self.waive.and_then(|waive| waive(table));
        if ids.is_some() || table.is_waived || !table.has_suspects() {
            return Ok(self.pass(table, ids));
        }
        let can_decide = self.waive.is_some() || table.has_only_suspects(&Policy::of(self.effective));
        let trial = if can_decide { self.searched } else { self.searched.for_remark() };
        causes::doubt(self.effective, table, trial, self.monitor.run_options)?;
        let Some(mut pass) = self.pass(table, self.waive.and_then(|waive| waive(table))) else { return Ok(None) };
        if let Some(better) = causes::without_causes(&pass.scenario, table) {
            pass.scenario = Cow::Owned(better);
        }
        Ok(Some(pass))
    }

    /// `waived` are the findings that a gate lets pass.
    fn pass(&self, table: &Table, waived: Option<Vec<String>>) -> Option<Pass<'a>> {
        if !decision::is_refuted(table, &Policy::of(self.original)) {
            let kind = if self.waive.is_some() { PassKind::Gated } else { PassKind::Plain };
            let is_tested = table.untested().next().is_none() || table.fails_on_guesses();
            return is_tested.then_some(Pass { scenario: Cow::Borrowed(self.effective), kind });
        }
        if let Some(waived) = waived.and_then(|ids| self.review.waiving(&self.original.for_search(), &ids)) {
            return Some(Pass { scenario: Cow::Owned(waived), kind: PassKind::Gated });
        }
        let allowing = table.is_minor().then(|| self.effective.allowing_minor()).flatten()?;
        Some(Pass { scenario: Cow::Owned(allowing), kind: PassKind::Minor })
    }

    /// The subjects whose worse value is tested. Those that are `causing` harm are open anyway.
    fn to_worsen(&self, entries: &[Assumed], causing: &Selection) -> Selection {
        let is_tested =
            |guess: Guess| !self.review.enlarged.contains(&guess) && !matches!(guess.row().worse, Worse::Untested);
        let mut selection = Selection::new();
        for entry in entries.iter().filter(|entry| is_tested(entry.topic)) {
            let is_cause = |subject: &&String| causing.get(&entry.topic).is_some_and(|it| it.contains(*subject));
            selection
                .entry(entry.topic)
                .or_default()
                .extend(entry.applies_to.iter().filter(|it| !is_cause(it)).cloned());
        }
        selection
    }

    fn describe(&self, scenario: &Scenario, entry: &Assumed, worse: &WorseRuns<'_, '_, '_>) -> Assumption {
        if self.review.enlarged.contains(&entry.topic) {
            return self.review.failing_run.describe(scenario, entry, true);
        }
        let Some(run) = worse.runs.get(&entry.topic) else { return untested(entry) };
        let described = if worse.stakes.has_pass { run.describe(scenario, entry, false) } else { untested(entry) };
        Assumption { invariant_warnings: run.warnings(scenario, entry), ..described }
    }

    fn conclude(&self, table: &Table, assumptions: Vec<Assumption>, policy: &Policy) -> Caveats {
        let scenario = self.effective;
        let caused =
            table.harms().filter_map(|harm| Some(causes::decisive(&harm.rests_on, &harm.id, harm.workload.as_ref()?)));
        Caveats {
            gaps: table.gaps.iter().chain(&table.open_assumptions).cloned().collect_vec(),
            unused: scenario.origin.unused.clone(),
            left_out: drain_note(scenario, table).into_iter().chain(scenario.origin.left_out.clone()).collect_vec(),
            assumptions,
            estimates: caused.flatten().collect_vec(),
            coverage: coverage(scenario),
            strict: policy.counts_residual_risks(),
            holds_on_guesses: decision::holds_on_guesses(table, policy),
            fails_on_guesses: decision::fails_on_guesses(table, policy),
            ..Caveats::default()
        }
    }
}

fn stakes(pass: Option<&Pass<'_>>, table: &Table) -> Stakes {
    let is_gated = pass.is_some_and(|pass| pass.kind == PassKind::Gated);
    let cluster_keys = table.harms().map(|harm| &harm.key).filter(|key| !matches!(key.row, Row::Object(_)));
    Stakes {
        has_pass: pass.is_some(),
        invariants: table.margins.kept(),
        needs_worst: is_gated,
        known: Known { keys: cluster_keys.filter(|_| is_gated).cloned().collect_set(), workloads: VecSet::new() },
    }
}

fn drain_note(scenario: &Scenario, table: &Table) -> Option<String> {
    let has_pods = scenario.spec.apps.iter().any(|app| app.replicas > 0 && !app.is_daemon());
    let is_undrained = has_pods && !table.has_drained && table.is_complete() && !scenario.plan.strategy.is_calculated();
    is_undrained.then(|| "no node is drained, so budgets and evictions are not tested".to_owned())
}

fn coverage(scenario: &Scenario) -> Coverage {
    let apps = &scenario.spec.apps;
    let workloads = apps.ids().filter(|app| !scenario.spec.is_template(*app) && !scenario.omits(*app)).collect_vec();
    let empty = workloads.iter().filter(|app| apps[**app].replicas == 0 && !apps[**app].is_daemon()).collect_vec();
    Coverage {
        workloads: workloads.len(),
        with_clients: scenario.served_workloads().len(),
        has_empty_workload: !empty.is_empty(),
        lacks_pods: scenario.lacks_pods(),
    }
}
