//! The verdict on the manifests once they are patched.

use serde::Serialize;

use super::Patch;
use crate::advise::result::{Advice, RemainingProblem};
use crate::base::Collect;
use crate::scenario::loading::load::{self, Scenario};
use crate::search::catalog::rule::RootCause;
use crate::search::remedies::change::SettingChange;
use crate::search::runs::batch::{BatchRunner, ExecOptions, SearchFailure};
use crate::search::runs::progress::SearchStage;
use crate::search::runs::seeds::SeedResults;
use crate::search::survey::extent::Extent;
use crate::search::survey::one_seed::Concluded;
use crate::search::survey::{Request, Survey};
use crate::sim::result::caveats::Caveats;
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::Verdict;
use crate::sim::result::status::Workload;
use crate::sim::result::verdict::Evidence;

/// The results of simulating the manifests once the patch is applied, without and with the manual changes.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PatchVerdicts {
    /// The result with only the patch applied.
    #[serde(flatten)]
    pub patch_only: PatchTrial,
    /// The result with both the patch and the manual changes applied. `None` if there are no manual changes, or if they
    /// would make the patched scenario invalid.
    pub with_manual: Option<PatchTrial>,
}

/// The results of simulating a patched scenario on several seeds.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PatchTrial {
    /// The verdict on the patched scenario. It holds only if `rollproof run` would.
    pub verdict: Verdict,
    /// A seed on which the patched scenario fails, or 1 if it fails on none.
    pub seed: u64,
    /// The scenario keys with which that seed fails, each as `PATH=VALUE`. Omitted if it needs none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<String>,
    /// The results of simulating the patched scenario, aggregated over all seeds.
    #[serde(flatten)]
    pub figures: SeedResults,
    /// The workloads that lose requests, or are at risk of losing them, on the failing seeds.
    pub affected: Vec<String>,
    /// Why the verdict is not `holds`. The wording may change between releases.
    pub reason: Option<String>,
    /// What the verdict does not cover: manifest contents that could not be simulated, and values that were assumed.
    #[serde(skip)]
    pub caveats: Caveats,
    /// The findings of all seeds.
    #[serde(skip)]
    pub findings: Vec<Finding>,
    #[serde(skip)]
    workloads: Vec<Workload>,
    /// Whether the time budget has kept seeds from running.
    #[serde(skip)]
    pub(super) is_cut_short: bool,
}

/// Whether a trial also runs the worse value of each guess. Its findings are the same either way.
#[derive(Clone, Copy)]
pub(super) enum Guesses {
    Tested,
    Trusted,
}

impl Patch {
    /// Simulates the patched manifests (`patched`, from [`Patch::import`]) as `rollproof run` does, on at least `seeds`
    /// seeds: first as they are, and then with the manual changes too.
    ///
    /// If the time budget runs out ([`ExecOptions::is_out_of_time`]), the remaining seeds are
    /// skipped, but seed 1 always runs. Each [`PatchTrial`] counts the seeds that ran.
    ///
    /// # Errors
    /// If a run is stopped or cannot finish.
    pub fn verify(
        &self,
        patched: &Scenario,
        seeds: u64,
        exec: &mut ExecOptions<'_>,
    ) -> Result<PatchVerdicts, SearchFailure> {
        let runner = BatchRunner::new(exec)?;
        let patch_only = PatchTrial::run_seeds(patched, seeds, &runner)?;
        let complete = self.with_manual_changes(patched);
        let with_manual = complete.map(|complete| PatchTrial::run_seeds(&complete, seeds, &runner)).transpose()?;
        Ok(PatchVerdicts { patch_only, with_manual })
    }

    /// `None` if there are none, or if they would make the scenario invalid.
    pub(crate) fn with_manual_changes(&self, patched: &Scenario) -> Option<Scenario> {
        if self.manual.is_empty() {
            return None;
        }
        let sets = self.left_out.iter().map(SettingChange::to_cli_override).collect_vec();
        let text = load::document(patched);
        load::parse_from(patched.origin.source, &patched.name, &text, (&sets, None), &patched.own).ok()
    }
}

impl PatchVerdicts {
    /// Keeps the verdicts from holding unless the proof of `advise --faults` does. That proof covers all of the advised
    /// changes, so it says nothing about a patch that lacks some.
    pub(crate) fn require_fault_tolerance(&mut self, patch: &Patch, advice: &Advice) {
        let reason = match advice.under_faults.violated {
            true => "one fault still causes a flaw",
            false => "not proven with one fault",
        };
        self.with_manual.iter_mut().for_each(|trial| trial.add_evidence(advice.under_faults, reason));
        let partial = Evidence { violated: false, incomplete: !patch.manual.is_empty() };
        self.patch_only.add_evidence(advice.under_faults.and(partial), reason);
    }
}

impl PatchTrial {
    /// Replaces the verdict and results in `advice` with those from simulating the patched manifests, if the verdicts
    /// differ. The advice was tested on an edited scenario, but the patched manifests are what the user will apply.
    /// What the advice found with faults, or had no time to test, still counts.
    pub fn correct(&self, advice: &mut Advice) {
        advice.out_of_time |= self.is_cut_short;
        let cut_short = Evidence { violated: false, incomplete: advice.out_of_time };
        let verdict = Evidence::from(self.verdict).and(advice.under_faults).and(cut_short).simulated();
        // After a timeout, the fixes may have failed on a seed that was never simulated with the patched manifests.
        let has_other_seeds = advice.out_of_time && advice.verdict == Verdict::Refuted;
        let passed = advice.passes_its_runs();
        if advice.verdict != verdict && !has_other_seeds {
            (advice.verdict, advice.caveats) = (verdict, self.caveats.clone());
            advice.after = self.figures;
            if !(passed && advice.passes_its_runs()) {
                advice.ranges.clear();
            }
            advice.findings = self.findings.iter().filter(|finding| !finding.accepted).cloned().collect_vec();
            advice.workloads.clone_from(&self.workloads);
            advice.remains = advice.findings.iter().map(RemainingProblem::from_finding).collect_vec();
        }
        // A patch can bring guesses of its own, such as a hook that needs `sleep`.
        if advice.verdict == Verdict::Undecided {
            advice.caveats = self.caveats.clone();
            advice.caveats.holds_on_guesses &= advice.under_faults.and(cut_short) == Evidence::default();
        }
    }

    /// Whether the cluster does not even become healthy before the upgrade.
    pub(super) fn is_never_healthy(&self) -> bool {
        self.verdict == Verdict::Refuted && self.workloads.is_empty()
    }

    pub(super) fn has_as_bad_as(&self, finding: &Finding) -> bool {
        let mut own = self.findings.iter().filter(|other| other.object == finding.object);
        // Pods that cannot start are a new harm, even for a workload that has an outage anyway.
        let is_stuck =
            [RootCause::Unschedulable, RootCause::OverQuota].iter().any(|it| it.rule().id() == finding.cause);
        own.any(|other| other.severity <= finding.severity && (!is_stuck || other.cause == finding.cause))
    }

    /// Adds evidence that the runs without faults do not have. `reason` says why it keeps the trial from holding.
    fn add_evidence(&mut self, evidence: Evidence, reason: &str) {
        let verdict = evidence.and(self.verdict).simulated();
        let is_weaker = self.caveats.holds_on_guesses && evidence != Evidence::default();
        if verdict != self.verdict || is_weaker {
            self.caveats.holds_on_guesses = false;
            (self.verdict, self.reason) = (verdict, Some(reason.to_owned()));
        }
    }

    /// Simulates the scenario on seeds 1 to `seeds`. If the cluster never becomes healthy, for example because the new
    /// replicas do not fit, all seeds count as failing.
    pub(in crate::advise) fn run_seeds(
        scenario: &Scenario,
        seeds: u64,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<PatchTrial, SearchFailure> {
        PatchTrial::run(scenario, seeds, Guesses::Tested, runner)
    }

    pub(super) fn run(
        scenario: &Scenario,
        seeds: u64,
        guesses: Guesses,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<PatchTrial, SearchFailure> {
        let seeds = seeds.max(1);
        match PatchTrial::simulate_patched_scenario(scenario, seeds, guesses, runner) {
            Err(SearchFailure::Broken { never_healthy: Some(_), why, seed, .. }) => Ok(PatchTrial {
                verdict: Verdict::Refuted,
                seed,
                overrides: Vec::new(),
                figures: SeedResults { seeds, failing: seeds, ..SeedResults::default() },
                affected: Vec::new(),
                reason: Some(why),
                caveats: Caveats::default(),
                findings: Vec::new(),
                workloads: Vec::new(),
                is_cut_short: false,
            }),
            result => result,
        }
    }

    fn simulate_patched_scenario(
        scenario: &Scenario,
        seeds: u64,
        guesses: Guesses,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<PatchTrial, SearchFailure> {
        let stop = runner.stop_flag();
        runner.report_progress(&SearchStage::Patch, 0, 0);
        let request = Request { extent: Extent::AtLeast(seeds), is_timed: true, ..Request::new(stop) };
        let mut survey = Survey::take(scenario, request, runner)?;
        let caveats = match guesses {
            Guesses::Tested => survey.test_assumptions(scenario, None, runner)?,
            Guesses::Trusted => Caveats::default(),
        };
        let stress = survey.stress();
        let in_focus = survey.focus_replay();
        let failures = std::mem::take(&mut survey.failures);
        let findings = survey.findings_without_replays();
        let Concluded { run, table } = survey.conclude(findings, caveats);
        let outcome = run.outcome;
        let is_late = runner.is_out_of_time_callback()() && table.untested().next().is_some();
        let reason = outcome.reasons.first().map(|reason| stress.qualify(&reason.message));
        Ok(PatchTrial {
            verdict: outcome.verdict,
            seed: in_focus.as_ref().map_or(outcome.seed, |replay| replay.seed),
            overrides: in_focus.map_or_else(|| stress.overrides(), |replay| replay.overrides.to_vec()),
            figures: failures.figures,
            affected: Vec::from_iter(failures.affected),
            reason: reason.or_else(|| table.untested().next().map(str::to_owned)),
            caveats: outcome.caveats,
            findings: outcome.findings,
            workloads: outcome.workloads,
            is_cut_short: failures.figures.seeds < seeds || is_late,
        })
    }
}
