//! Proposes patches until one makes nothing worse by itself. Each has fewer changes than the one before.

use super::Patch;
use super::readers::Reach;
use super::trial::{PatchTrial, PatchVerdicts};
use crate::advise::Verified;
use crate::advise::clash::Clash;
use crate::advise::remainder::Remainder;
use crate::advise::result::Advice;
use crate::advise::verification::Guesses;
use crate::base::Collect;
use crate::config::DiagnosticRecord;
use crate::import::Options;
use crate::import::message::UnusableInput;
use crate::import::sources::files::InputFiles;
use crate::import::sources::input::Input;
use crate::import::summary::Imported;
use crate::patch::PatchOutcome;
use crate::patch::diff::Builds;
use crate::patch::readers::Readers;
use crate::patch::withheld::Withheld;
use crate::scenario::loading::load::Scenario;
use crate::search::remedies::change::{Change, SettingChange};
use crate::search::remedies::workload_change::WorkloadChange;
use crate::search::runs::batch::{BatchRunner, ExecOptions, SearchFailure};
use crate::sim::result::outcome::Verdict;

/// The most workloads for which the patched manifests are simulated even if no patch is written. An estimate of what
/// takes a few seconds.
const AUTO_TEST_WORKLOAD_LIMIT: usize = 50;

#[derive(Debug, thiserror::Error)]
pub(crate) enum PatchFailure {
    #[error(transparent)]
    Search(#[from] SearchFailure),
    /// `problems` is empty unless the scenario is invalid.
    #[error("the patched manifests cannot be imported: {text}")]
    Unusable { text: String, problems: Vec<DiagnosticRecord> },
}

impl From<UnusableInput> for PatchFailure {
    fn from(error: UnusableInput) -> PatchFailure {
        PatchFailure::Unusable { text: error.to_string(), problems: Vec::new() }
    }
}

/// Makes the scenario of the patched manifests, as the original one was made.
pub(crate) type Loader<'a> = &'a dyn Fn(&Patch, Imported) -> Result<Scenario, PatchFailure>;

pub(crate) struct PatchSearch<'a> {
    pub(crate) advice: &'a Advice,
    /// The fewest seeds on which the patched manifests are simulated.
    pub(crate) seeds: u64,
    pub(crate) scenario: &'a Scenario,
    /// What `files` were read from.
    pub(crate) input: &'a Input,
    pub(crate) files: &'a InputFiles,
    pub(crate) options: &'a Options,
    pub(crate) load: Loader<'a>,
    /// Whether the patch is written, and not only described.
    pub(crate) is_written: bool,
}

pub(crate) struct TestedPatch {
    pub(crate) patch: Patch,
    /// `None` if the patched manifests were not simulated.
    pub(crate) verdicts: Option<PatchVerdicts>,
    /// Why the patch must not be written.
    pub(crate) clash: Option<Clash>,
    /// The scenario of the patched manifests, if they were simulated.
    patched: Option<Scenario>,
}

impl TestedPatch {
    const fn untested(patch: Patch) -> TestedPatch {
        TestedPatch { patch, verdicts: None, clash: None, patched: None }
    }

    /// The trial that has all advised changes, if there is one.
    pub(crate) fn complete(&self) -> Option<&PatchTrial> {
        let verdicts = self.verdicts.as_ref()?;
        verdicts.with_manual.as_ref().or(self.patch.manual.is_empty().then_some(&verdicts.patch_only))
    }

    /// The advice with the verdict on all its changes.
    pub(crate) fn conclude(&self, verified: &Verified) -> Advice {
        let proposed = verified.proposed.clone();
        if let Some(trial) = self.complete() {
            return trial.conclude(proposed);
        }
        let mut verification = verified.verification.clone();
        if self.clash.is_some() && self.verdicts.is_none() {
            verification.leave_open("the runbook cannot run on the patched manifests");
        }
        verification.conclude(proposed)
    }

    /// What is left to accept once the patch is applied and the steps by hand are made.
    pub(crate) fn remainder(&self, exec: &mut ExecOptions<'_>) -> Result<Option<Remainder>, SearchFailure> {
        let (Some(verdicts), Some(patched), None) = (&self.verdicts, &self.patched, &self.clash) else {
            return Ok(None);
        };
        let complete = self.patch.with_manual_changes(patched);
        let trial = verdicts.with_manual.as_ref().unwrap_or(&verdicts.patch_only);
        Remainder::find(complete.as_ref().unwrap_or(patched), &trial.findings, &trial.caveats, exec)
    }
}

impl PatchSearch<'_> {
    /// `workloads` is their number in the input.
    pub(crate) fn run(&self, workloads: usize, exec: &mut ExecOptions<'_>) -> Result<TestedPatch, PatchFailure> {
        // Only the patched manifests show whether a runbook undoes the changes.
        let is_tested = self.is_written || self.scenario.runbook().is_some() || workloads <= AUTO_TEST_WORKLOAD_LIMIT;
        let readers = Readers::new(self.input, self.files, exec.stop);
        let builds = Builds::default();
        let mut deferred = Vec::new();
        loop {
            let patch = self.propose(&deferred, &readers, &builds, exec)?;
            if !is_tested {
                return Ok(TestedPatch::untested(patch));
            }
            let tested = self.test(patch, exec)?;
            let premature = self.premature_changes(&tested, exec)?;
            if premature.is_empty() {
                return Ok(tested);
            }
            deferred.extend(premature);
        }
    }

    /// A patch of which every change has a place, and that harms no other environment.
    fn propose(
        &self,
        deferred: &[usize],
        readers: &Readers<'_>,
        builds: &Builds,
        exec: &mut ExecOptions<'_>,
    ) -> Result<Patch, PatchFailure> {
        let mut withheld = Withheld::default();
        loop {
            let mut patch = Patch::new(self.advice, self.scenario, self.files, self.options, &withheld, deferred)?;
            withheld.add(patch.withheld());
            patch.deliver_through_helm(self.files, self.options, readers, exec)?;
            if self.is_written {
                patch.deliver_as_diff(self.files, readers, builds, exec);
            }
            if withheld.add(patch.withheld()) {
                continue;
            }
            let Some(diff) = &mut patch.draft.diff else { return Ok(patch) };
            match self.reach(diff, readers, exec)? {
                Reach::Harmless(names) => diff.readers = names,
                Reach::Harmful(more) if withheld.add(&more) => continue,
                // No change accounts for the edits, so none can be left out alone.
                Reach::Harmful(_) => patch.draft.diff = None,
            }
            return Ok(patch);
        }
    }

    fn test(&self, patch: Patch, exec: &mut ExecOptions<'_>) -> Result<TestedPatch, PatchFailure> {
        let loaded = (self.load)(&patch, patch.import(self.options)?);
        if let Err(PatchFailure::Unusable { problems, .. }) = &loaded
            && let Some(clash) = Clash::of_refusal(self.scenario, problems)
        {
            return Ok(TestedPatch { clash: Some(clash), ..TestedPatch::untested(patch) });
        }
        let patched = loaded?;
        let verdicts = patch.verify(&patched, self.seeds, exec)?;
        // A runbook may undo a change once it is no longer needed.
        let alone = &verdicts.patch_only;
        let holds = alone.verdict == Verdict::Holds || alone.caveats.holds_on_guesses;
        let clash = Clash::find(self.scenario, &patched).filter(|_| !holds);
        Ok(TestedPatch { patch, verdicts: Some(verdicts), clash, patched: Some(patched) })
    }

    /// The indexes of the patched changes to defer, because without the steps by hand they add a finding or make one
    /// worse.
    fn premature_changes(&self, tested: &TestedPatch, exec: &mut ExecOptions<'_>) -> Result<Vec<usize>, SearchFailure> {
        let verdicts = tested.verdicts.as_ref().filter(|_| tested.clash.is_none());
        let Some(PatchVerdicts { patch_only: alone, with_manual: Some(complete) }) = verdicts else {
            return Ok(Vec::new());
        };
        let mut added = alone.findings.iter().filter(|it| !it.accepted && !complete.has_as_bad_as(it)).collect_vec();
        let breaks_start = alone.verification.is_never_healthy() && !complete.verification.is_never_healthy();
        if !added.is_empty() {
            let before =
                PatchTrial::run_seeds(self.scenario, alone.figures.seeds, Guesses::Trusted, &BatchRunner::new(exec)?)?;
            added.retain(|finding| !before.has_as_bad_as(finding));
        }
        if added.is_empty() && !breaks_start {
            return Ok(Vec::new());
        }
        let outcomes = &tested.patch.draft.outcomes;
        let patched = (0..outcomes.len()).filter(|index| outcomes[*index] == PatchOutcome::Patched).collect_vec();
        let harmed = added.iter().filter_map(|finding| finding.workload.as_deref()).collect_set();
        Ok(self.likeliest_causes(patched, &|name| harmed.contains(name)))
    }

    /// Narrows the changes with these indexes down to those of the harmed workloads, if any, and then to those that
    /// decide whether their pods find a node and may leave one.
    pub(super) fn likeliest_causes(&self, all: Vec<usize>, is_harmed: &dyn Fn(&str) -> bool) -> Vec<usize> {
        let change = |index: &usize| &self.advice.setting_changes[*index];
        let own = all.iter().copied().filter(|index| change(index).workload().is_some_and(is_harmed)).collect_vec();
        let suspects = if own.is_empty() { all } else { own };
        let placement = suspects.iter().copied().filter(|index| is_placement(change(index))).collect_vec();
        if placement.is_empty() { suspects } else { placement }
    }
}

const fn is_placement(advised: &SettingChange) -> bool {
    matches!(&advised.change, Change::Workload(_, WorkloadChange::Manifest(change)) if change.is_placement())
}
