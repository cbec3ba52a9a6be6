//! The verdict on the manifests once they are patched.

use serde::Serialize;

use super::Patch;
use crate::advise::result::Advice;
use crate::advise::verification::{Guesses, Scope, Verification, fault_objection, has_as_bad};
use crate::base::Collect;
use crate::scenario::loading::load::{self, Scenario};
use crate::search::remedies::change::SettingChange;
use crate::search::runs::batch::{BatchRunner, ExecOptions, SearchFailure};
use crate::search::runs::progress::SearchStage;
use crate::search::runs::seeds::SeedResults;
use crate::search::survey::Survey;
use crate::sim::result::caveats::Caveats;
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::Verdict;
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
    pub(crate) verification: Verification,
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
        let scope = Scope { seeds: seeds.max(1), guesses: Guesses::Tested, under_faults: self.under_faults };
        // The proof under faults covers all of the advised changes, so it says nothing about a patch that lacks some.
        let partial = Evidence { violated: false, incomplete: !self.manual.is_empty() };
        let alone = Scope { under_faults: self.under_faults.map(|evidence| evidence.and(partial)), ..scope };
        let patch_only = PatchTrial::run(patched, alone, &runner)?;
        let complete = self.with_manual_changes(patched);
        let with_manual = complete.map(|complete| PatchTrial::run(&complete, scope, &runner)).transpose()?;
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

impl PatchTrial {
    /// Gives `proposed` the verdict of this trial. The search for its changes ran an edited scenario, but the patched
    /// manifests are what the user will apply. So a failure that they do not have on the same seeds no longer counts.
    pub fn conclude(&self, mut proposed: Advice) -> Advice {
        if proposed.after.failing > 0 && !proposed.out_of_time && self.verification.passes_all_seeds() {
            proposed.withdraw_failures(self.figures);
        }
        self.verification.conclude(proposed)
    }

    pub(super) fn has_as_bad_as(&self, finding: &Finding) -> bool {
        has_as_bad(&self.findings, finding)
    }

    /// Simulates the scenario on at least seeds 1 to `seeds`, without faults.
    pub(in crate::advise) fn run_seeds(
        scenario: &Scenario,
        seeds: u64,
        guesses: Guesses,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<PatchTrial, SearchFailure> {
        PatchTrial::run(scenario, Scope { seeds: seeds.max(1), guesses, under_faults: None }, runner)
    }

    /// If the cluster never becomes healthy, for example because the new replicas do not fit, all seeds count as
    /// failing.
    fn run(scenario: &Scenario, scope: Scope, runner: &BatchRunner<'_, '_>) -> Result<PatchTrial, SearchFailure> {
        runner.report_progress(&SearchStage::Patch, 0, 0);
        let survey = match Survey::take(scenario, scope.request(runner), runner) {
            Err(SearchFailure::Broken { never_healthy: Some(_), why, seed, .. }) => {
                let verification = Verification::never_healthy(scenario, scope.seeds);
                return Ok(PatchTrial { reason: Some(why), ..PatchTrial::new(verification, seed) });
            }
            survey => survey?,
        };
        let verification = Verification::of_survey(&survey, scenario, scope, runner)?;
        let mut trial = PatchTrial::new(verification, survey.shown.outcome.seed);
        trial.affected = survey.failures.affected.iter().cloned().collect_vec();
        let stress = survey.stress();
        trial.overrides = stress.overrides();
        if let Some(replay) = survey.focus_replay() {
            trial.seed = replay.seed;
            trial.overrides = replay.overrides.to_vec();
        }
        let concluded = survey.conclude(trial.findings.clone(), trial.caveats.clone());
        let outcome = concluded.run.outcome;
        let violation = outcome.reasons.first().map(|reason| stress.qualify(&reason.message));
        let untested = concluded.table.untested().next();
        let objection = untested.or(scope.under_faults.and_then(fault_objection));
        trial.reason = violation.or(objection.map(str::to_owned));
        trial.caveats = outcome.caveats;
        Ok(trial)
    }

    fn new(verification: Verification, seed: u64) -> PatchTrial {
        PatchTrial {
            verdict: verification.verdict(),
            seed,
            overrides: Vec::new(),
            figures: verification.figures,
            affected: Vec::new(),
            reason: None,
            caveats: verification.caveats.clone(),
            findings: verification.findings(),
            verification,
        }
    }
}
