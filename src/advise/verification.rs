//! The runs that give advice its verdict: those of `rollproof run` on what the user would have after following it.

use super::proposal::Proposal;
use super::result::{self, Advice, RemainingProblem};
use crate::base::{Collect, DynSort};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::loading::load::Scenario;
use crate::search::catalog::rule::RootCause;
use crate::search::decision;
use crate::search::diagnosis::finding_sort_key;
use crate::search::options::policy::Policy;
use crate::search::runs::batch::{BatchRunner, SearchFailure};
use crate::search::runs::seeds::SeedResults;
use crate::search::survey::extent::Extent;
use crate::search::survey::{Request, Survey, without_replays};
use crate::search::table::{Column, Table};
use crate::sim::result::caveats::Caveats;
use crate::sim::result::findings::{Finding, FixStatus};
use crate::sim::result::invariants::InvariantResult;
use crate::sim::result::measured::Measured;
use crate::sim::result::outcome::{LIMIT, Verdict};
use crate::sim::result::verdict::Evidence;

/// Why the proof of `advise --faults` keeps a verdict from holding.
pub(super) const fn fault_objection(under_faults: Evidence) -> Option<&'static str> {
    match under_faults {
        Evidence { violated: true, .. } => Some("one fault still causes a flaw"),
        Evidence { incomplete: true, .. } => Some("not proven with one fault"),
        Evidence { .. } => None,
    }
}

/// Whether a verification also runs the worse value of each guess. Its findings are the same either way.
#[derive(Clone, Copy)]
pub(super) enum Guesses {
    Tested,
    #[cfg(feature = "cli")]
    Trusted,
}

/// What a verification is asked for.
#[derive(Clone, Copy)]
pub(super) struct Scope {
    /// The fewest seeds.
    pub(super) seeds: u64,
    pub(super) guesses: Guesses,
    /// What the runs with a fault have established, if they were asked for. No run without faults can overturn it.
    pub(super) under_faults: Option<Evidence>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Verification {
    table: Table,
    policy: Policy,
    pub(super) caveats: Caveats,
    pub(super) figures: SeedResults,
    /// `None` if the cluster does not even become healthy before the upgrade.
    measured: Option<Measured>,
    invariants: Vec<InvariantResult>,
    why_idle: Option<String>,
    /// Whether the time budget has kept runs from being made.
    pub(super) is_cut_short: bool,
}

impl Verification {
    /// `unchanged` is the survey of `original`.
    pub(super) fn of_proposal(
        proposal: &Proposal,
        original: &Scenario,
        unchanged: &Survey,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<Verification, SearchFailure> {
        let seeds = if proposal.is_confirmed { 0 } else { proposal.seeds };
        let scope = Scope { seeds, guesses: Guesses::Tested, under_faults: proposal.advice.fault_evidence() };
        if proposal.changed.is_none() && unchanged.totals.runs >= seeds {
            return Verification::of_survey(unchanged, original, scope, runner);
        }
        let advised = proposal.changed.as_ref().unwrap_or(original);
        match Survey::under(unchanged.review.clone(), advised, scope.request(runner), runner) {
            // A focus has more room for added replicas than the whole cluster.
            Err(SearchFailure::Broken { never_healthy: Some(_), .. }) if !proposal.is_confirmed => {
                Ok(Verification::never_healthy(advised, seeds))
            }
            survey => Verification::of_survey(&survey?, advised, scope, runner),
        }
    }

    pub(super) fn of_survey(
        survey: &Survey,
        scenario: &Scenario,
        scope: Scope,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<Verification, SearchFailure> {
        let mut table = survey.table.clone();
        let is_late = runner.is_out_of_time_callback()() && table.untested().next().is_some();
        if let Some(under_faults) = scope.under_faults {
            table.totals.most_faults = 1;
            table.has_unexplained_failure |= under_faults.violated;
            if let Some(reason) = fault_objection(under_faults).filter(|_| under_faults.incomplete) {
                table.leave_untested(Column::Seeds, reason);
            }
        }
        let caveats = match scope.guesses {
            Guesses::Tested => survey.test_assumptions_in(&mut table, scenario, None, runner)?,
            #[cfg(feature = "cli")]
            Guesses::Trusted => Caveats::default(),
        };
        Ok(Verification {
            table,
            policy: Policy::of(scenario),
            caveats,
            figures: survey.failures.figures,
            measured: Some(survey.measured()),
            invariants: without_replays(survey.invariants()),
            why_idle: survey.why_idle().map(str::to_owned),
            is_cut_short: survey.failures.figures.seeds < scope.seeds || is_late,
        })
    }

    /// All seeds count as failing.
    pub(super) fn never_healthy(scenario: &Scenario, seeds: u64) -> Verification {
        let mut table = Table::default();
        table.has_unexplained_failure = true;
        Verification {
            table,
            policy: Policy::of(scenario),
            caveats: Caveats::default(),
            figures: SeedResults { seeds, failing: seeds, ..SeedResults::default() },
            measured: None,
            invariants: Vec::new(),
            why_idle: None,
            is_cut_short: false,
        }
    }

    pub(super) const fn is_never_healthy(&self) -> bool {
        self.measured.is_none()
    }

    pub(super) fn verdict(&self) -> Verdict {
        decision::verdict(&self.table, &self.policy)
    }

    pub(super) fn findings(&self) -> Vec<Finding> {
        self.table.findings().into_iter().map(|finding| Finding { replay: None, ..finding }).collect_vec()
    }

    /// Whether every seed has run and passed.
    #[cfg(feature = "cli")]
    pub(super) const fn passes_all_seeds(&self) -> bool {
        self.figures.failing == 0 && !self.is_cut_short
    }

    /// Keeps the verdict from holding.
    pub(crate) fn leave_open(&mut self, reason: &str) {
        self.table.leave_untested(Column::Seeds, reason);
    }

    /// Whether these runs fail only as the search for `proposed` has foreseen.
    pub(super) fn agrees_with(&self, proposed: &Advice) -> bool {
        let fails_alike = (self.figures.failing > 0) == (proposed.after.failing > 0);
        fails_alike && self.unforeseen_by(proposed).is_empty() && !self.is_never_healthy()
    }

    /// The harm of these runs that `proposed` does not list.
    fn unforeseen_by(&self, proposed: &Advice) -> Vec<Finding> {
        let mut harmful = self.findings();
        harmful.retain(|finding| !finding.accepted && finding.severity != Severity::Warning);
        harmful.retain(|finding| !has_as_bad(&proposed.findings, finding));
        harmful
    }

    /// Gives `advice` the verdict of these runs together with those of the search for its changes.
    pub(crate) fn conclude(&self, mut advice: Advice) -> Advice {
        let searched = advice.searched;
        let passed_search = searched == Evidence::default();
        self.add_failures(&mut advice);
        let mut all = self.clone();
        advice.findings.iter().for_each(|finding| all.table.quote(finding.clone()));
        all.table.has_unexplained_failure |= searched.violated && advice.findings.iter().all(|it| it.accepted);
        advice.out_of_time |= self.is_cut_short;
        advice.minor = all.table.is_minor() && !advice.out_of_time && advice.under_faults == Evidence::default();
        if searched.incomplete || advice.out_of_time {
            all.leave_open("the changes were not confirmed");
        }
        advice.verdict = all.verdict();
        let holds_on_guesses = decision::holds_on_guesses(&all.table, &all.policy);
        let fails_on_guesses = decision::fails_on_guesses(&all.table, &all.policy);
        advice.caveats = Caveats { holds_on_guesses, fails_on_guesses, ..all.caveats };
        result::copy_causes(advice.findings.iter_mut(), &all.table.findings());
        advice.measured = all.measured;
        advice.invariants = all.invariants;
        advice.workloads = all.table.workloads_without_replays();
        if advice.passes_its_runs() != passed_search {
            advice.ranges.clear();
        }
        advice
    }

    fn add_failures(&self, advice: &mut Advice) {
        let unforeseen = self.unforeseen_by(advice);
        // The report quotes a failing run of these if there is one, so the count of seeds must include it.
        if self.figures.failing > 0 && (advice.after.failing == 0 || !unforeseen.is_empty()) {
            advice.after = self.figures;
        }
        if advice.changes.is_empty() {
            advice.before = advice.after;
        }
        if advice.findings.is_empty() {
            advice.findings = self.findings();
            advice.findings.retain(|finding| !finding.accepted);
            advice.remains.extend(advice.findings.iter().map(RemainingProblem::from_finding));
        } else {
            result::copy_sizes(advice.findings.iter_mut(), &self.findings());
            advice.remains.extend(unforeseen.iter().map(RemainingProblem::from_finding));
            advice.findings.extend(unforeseen);
            advice.findings.dyn_sort_by_key(finding_sort_key);
        }
        if let Some(reason) = &self.why_idle {
            advice.remains.iter_mut().filter(|it| it.of == LIMIT).for_each(|it| it.why.clone_from(reason));
        }
        mark_fixes_untested(advice);
    }
}

impl Scope {
    pub(super) fn request<'w>(self, runner: &BatchRunner<'_, 'w>) -> Request<'w> {
        Request { extent: Extent::AtLeast(self.seeds), is_timed: true, ..Request::new(runner.stop_flag()) }
    }
}

/// Whether one of `findings` is about the object of `finding`, and at least as bad.
pub(super) fn has_as_bad(findings: &[Finding], finding: &Finding) -> bool {
    let mut own = findings.iter().filter(|other| other.object == finding.object);
    // Pods that cannot start are a new harm, even for a workload that has an outage anyway.
    let is_stuck = [RootCause::Unschedulable, RootCause::OverQuota].iter().any(|it| it.rule().id() == finding.cause);
    own.any(|other| other.severity <= finding.severity && (!is_stuck || other.cause == finding.cause))
}

/// Calls no fix tested if the advised scenario violates a stated invariant that the original one kept.
fn mark_fixes_untested(advice: &mut Advice) {
    let claims =
        |findings: &[Finding]| findings.iter().filter_map(|it| Some(it.breach.as_ref()?.claim.clone())).collect_set();
    if claims(&advice.findings).difference(&claims(&advice.original_findings)).next().is_some() {
        for fix in advice.fixes.iter_mut().filter(|fix| fix.finding.fix_status == FixStatus::Tested) {
            fix.finding.fix_status = FixStatus::Untested;
        }
    }
}
