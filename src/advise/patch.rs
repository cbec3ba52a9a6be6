//! Advice as a patch of the imported manifests, and the verdict on the manifests once they are patched.

use serde::Serialize;

use super::result::{Advice, AdvisedChange, RemainingProblem};
use crate::base::{Collect, DynSort, VecMap};
use crate::config::Setting;
use crate::config::table::value_of;
use crate::import::message::UnusableInput;
use crate::import::sources::files::InputFiles;
use crate::import::summary::Imported;
use crate::import::{Options, import};
use crate::patch::change::SettingChangeRequest;
use crate::patch::diff::{DIFF_FILE, SourceDiff};
use crate::patch::folder::{APPLY_SCRIPT_FILE_NAME, patch_folder_files};
use crate::patch::helm::{HelmPatch, Limits};
use crate::patch::{PatchOutcome, PlannedPatches, Withheld, plan_patches};
use crate::scenario::loading::load::{self, Scenario};
use crate::search::catalog::rule::RootCause;
use crate::search::remedies::change::CUSTOM_RESOURCE_FIELD;
use crate::search::runs::batch::{BatchRunner, ExecOptions, SearchFailure};
use crate::search::runs::progress::SearchStage;
use crate::search::runs::seeds::SeedResults;
use crate::search::survey::one_seed::Concluded;
use crate::search::survey::{Extent, Request, Survey};
use crate::sim::result::caveats::Caveats;
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::Verdict;
use crate::sim::result::status::Workload;
use crate::sim::result::verdict::Evidence;
use crate::strategy::catalog;

/// The changes of an [`Advice`] as Kubernetes patches.
#[derive(Clone, Debug, Serialize)]
pub struct Patch {
    /// The paths of the changes that the patch makes, such as `app.web.pre_stop`.
    pub included: Vec<String>,
    /// The suggested fixes that this patch cannot make, which the user must apply by hand.
    pub manual: Vec<ManualChange>,
    /// Reminders of what the user should check before merging the manifest patch.
    pub notes: Vec<Note>,
    /// The workloads whose pods are replaced when the patch is applied, such as `Deployment shop/web`.
    pub restarts: Vec<String>,
    /// The number of the last of `manual` that would do harm before the others.
    #[serde(skip)]
    pub(crate) deferred: usize,
    #[serde(skip)]
    draft: PlannedPatches,
}

/// A suggested fix that the manifest patch cannot make, so the user must apply it by hand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ManualChange {
    /// The scenario key, as in [`AdvisedChange::path`].
    pub path: String,
    /// The value to which the user should set the scenario key, as TOML.
    pub value: String,
    /// The instruction for making the change by hand. The wording may change between releases.
    pub instruction: String,
}

/// A reminder of what the user should check about some patched objects before merging the patch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Note {
    /// The Kubernetes objects that the note is about, such as `Deployment shop/web`.
    pub objects: Vec<String>,
    /// What the user should check before merging the patch. The wording may change between releases.
    pub message: String,
}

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
    is_cut_short: bool,
}

impl Patch {
    /// Builds manifest patches from the fixes suggested for `scenario`. Leaves what is `withheld` to the user,
    /// and the changes at the `deferred` paths until the other steps by hand are done.
    pub fn new(
        advice: &Advice,
        scenario: &Scenario,
        files: &InputFiles,
        options: &Options,
        withheld: &Withheld,
        deferred: &[String],
    ) -> Result<Patch, UnusableInput> {
        let request = |change: &AdvisedChange| {
            let path = if deferred.contains(&change.path) { String::new() } else { change.path.clone() };
            to_setting_change_request(path, change)
        };
        let requests = advice.changes.iter().map(request).collect_vec();
        let draft = plan_patches(files, options, scenario.spec.control_plane.from, &requests, &advice.kept, withheld)?;
        let mut patch = Patch::from_planned_patches(advice, draft);
        patch.manual.dyn_sort_by_key(|change| deferred.contains(&change.path));
        for change in patch.manual.iter_mut().filter(|change| deferred.contains(&change.path)) {
            change.instruction += " Do this after the other steps.";
        }
        patch.deferred = deferred.len();
        Ok(patch)
    }

    fn from_planned_patches(advice: &Advice, draft: PlannedPatches) -> Patch {
        let (mut included, mut manual) = (Vec::new(), Vec::new());
        for (index, change) in advice.changes.iter().enumerate() {
            let by_hand = || manual_change_instruction(change, &advice.strategy);
            let instruction = match draft.outcomes.get(index) {
                Some(PatchOutcome::Patched) => None,
                Some(PatchOutcome::Manual(instruction)) => Some(instruction.clone()),
                Some(PatchOutcome::NoMatchingField) | None => {
                    Some(operator_edit_instruction(change, advice).unwrap_or_else(by_hand))
                }
            };
            let (path, value) = (change.path.clone(), change.value.clone());
            match instruction {
                Some(instruction) => manual.push(ManualChange { path, value, instruction }),
                None => included.push(path),
            }
        }
        let restarts =
            draft.files.iter().filter(|file| file.restarts_pods).map(|file| file.title.clone()).collect_vec();
        Patch { included, manual, notes: review_notes(&draft), restarts, deferred: 0, draft }
    }

    /// The files of the patch folder, as names and contents: a kustomize component, and a script that runs kubectl.
    pub fn files(&self) -> Vec<(String, String)> {
        let manual = self.manual.iter().map(|change| change.instruction.as_str()).collect_vec();
        patch_folder_files(&self.draft.files, &manual)
    }

    /// Turns the changes of a Helm release into values, edits of templates or a post-renderer.
    pub(crate) fn deliver_through_helm(
        &mut self,
        files: &InputFiles,
        options: &Options,
        exec: &ExecOptions<'_>,
    ) -> Result<(), UnusableInput> {
        self.draft.deliver_through_helm(
            files,
            options,
            Limits { stop: exec.stop, is_out_of_time: exec.is_out_of_time },
        )?;
        self.notes = review_notes(&self.draft);
        Ok(())
    }

    pub(crate) const fn helm(&self) -> Option<&HelmPatch> {
        self.draft.helm.as_ref()
    }

    /// The files that `advise --patch` writes. Unlike [`Patch::files`], they have no component without a patch.
    pub(crate) fn files_to_write(&self) -> Vec<(String, String)> {
        let patches = match self.has_component() {
            true => self.files(),
            false => self.draft.files.iter().map(|file| (file.name.clone(), file.text.clone())).collect_vec(),
        };
        let for_helm = self.helm().into_iter().flat_map(HelmPatch::files);
        patches.into_iter().chain(for_helm).chain(self.diff_file()).collect_vec()
    }

    /// Whether kustomize and kubectl are ways to apply the patch.
    pub(crate) fn has_component(&self) -> bool {
        !self.draft.files.is_empty() && !self.draft.needs_diff()
    }

    /// Whether the diff edits the values or templates of a release.
    pub(crate) const fn edits_charts(&self) -> bool {
        self.draft.edits_charts()
    }

    /// Turns the changes into a diff of the files that the objects were read from, as far as that is safe.
    pub(crate) fn deliver_as_diff(&mut self, files: &InputFiles, exec: &ExecOptions<'_>) {
        self.draft.deliver_as_diff(files, exec.stop);
        self.notes = review_notes(&self.draft);
    }

    pub(crate) const fn withheld(&self) -> &Withheld {
        &self.draft.withheld
    }

    pub(crate) const fn diff(&self) -> Option<&SourceDiff> {
        self.draft.diff.as_ref()
    }

    /// The new replica count of each workload that had one replica, by title. The first of `notes` names them.
    pub(crate) const fn scaled_from_one(&self) -> &VecMap<String, u64> {
        &self.draft.scaled_from_one
    }

    /// The instructions for everything that the user has to do besides applying the diff, or else the patch.
    pub(crate) fn steps_by_hand(&self) -> Vec<&str> {
        let edits = self.diff().filter(|diff| !diff.files.is_empty()).into_iter().flat_map(|diff| &diff.manual);
        let changes = self.manual.iter().map(|change| change.instruction.as_str());
        changes.chain(edits.map(|edit| edit.instruction.as_str())).collect_vec()
    }

    fn diff_file(&self) -> Option<(String, String)> {
        let by_hand = self.steps_by_hand().into_iter().map(|step| format!("By hand: {step}"));
        let check = |note: &Note| format!("Check before you merge: {}: {}", note.objects.join(", "), note.message);
        let remarks = by_hand.chain(self.notes.iter().map(check)).collect_vec();
        Some((DIFF_FILE.to_owned(), self.diff()?.render(&remarks)?))
    }

    /// The file name of the script in [`Patch::files`] that applies the patch with kubectl.
    pub const SCRIPT: &'static str = APPLY_SCRIPT_FILE_NAME;

    /// The kubectl commands that apply the patch, as argument lists. `folder` is where [`Patch::files`] were written.
    pub fn kubectl_commands(&self, folder: &std::path::Path) -> Vec<Vec<String>> {
        let command = |file: &crate::patch::folder::PatchFile| {
            let path = folder.join(&file.name).to_string_lossy().into_owned();
            ["kubectl".to_owned()].into_iter().chain(file.kubectl_args.iter().cloned()).chain([path]).collect_vec()
        };
        self.draft.files.iter().map(command).collect_vec()
    }

    /// The paths of the imported manifest files. Empty if the objects came from a live cluster or a dump of one.
    pub fn sources(&self) -> &[String] {
        &self.draft.source_files
    }

    pub(crate) const fn patched_input(&self) -> &InputFiles {
        &self.draft.patched_input
    }

    /// Imports the manifests again, with the patch applied.
    ///
    /// # Errors
    /// If `options` differ from those that the patch was built with and do not match the manifests.
    pub fn import(&self, options: &Options) -> Result<Imported, UnusableInput> {
        import(&self.draft.patched_input, options)
    }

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
        let sets = self.manual.iter().map(|change| format!("{}={}", change.path, change.value)).collect_vec();
        let text = load::document(patched);
        load::parse_from(patched.origin.source, &patched.name, &text, (&sets, None), &patched.own).ok()
    }
}

/// The keys of a workload that decide whether its pods find a node and may leave one.
const PLACEMENT_KEYS: [&str; 4] = ["hpa", "pdb", "replicas", "spread"];

impl Patch {
    /// The paths of the included changes to defer, because without the steps by hand they add a finding to `original`
    /// or make one worse.
    pub(crate) fn premature_changes(
        &self,
        original: &Scenario,
        verdicts: &PatchVerdicts,
        exec: &mut ExecOptions<'_>,
    ) -> Result<Vec<String>, SearchFailure> {
        let (alone, Some(complete)) = (&verdicts.patch_only, &verdicts.with_manual) else { return Ok(Vec::new()) };
        let mut added = alone.findings.iter().filter(|it| !it.accepted && !complete.has_as_bad_as(it)).collect_vec();
        let never_healthy = |trial: &PatchTrial| trial.verdict == Verdict::Refuted && trial.workloads.is_empty();
        let breaks_start = never_healthy(alone) && !never_healthy(complete);
        if !added.is_empty() {
            let before = PatchTrial::run_seeds(original, alone.figures.seeds, &BatchRunner::new(exec)?)?;
            added.retain(|finding| !before.has_as_bad_as(finding));
        }
        if added.is_empty() && !breaks_start {
            return Ok(Vec::new());
        }
        let harmed = added.iter().filter_map(|finding| finding.workload.as_deref()).collect_set();
        let is_of_harmed = |path: &&String| path.split('.').nth(1).is_some_and(|name| harmed.contains(name));
        let own = self.included.iter().filter(is_of_harmed).cloned().collect_vec();
        let needs_room = |path: &&String| path.split('.').nth(2).is_some_and(|key| PLACEMENT_KEYS.contains(&key));
        let placement = own.iter().filter(needs_room).cloned().collect_vec();
        Ok([placement, own, self.included.clone()].into_iter().find(|paths| !paths.is_empty()).unwrap_or_default())
    }
}

fn review_notes(draft: &PlannedPatches) -> Vec<Note> {
    let note =
        |(message, objects): (&String, &Vec<String>)| Note { objects: objects.clone(), message: message.clone() };
    let scaled = &draft.scaled_from_one;
    let count = if scaled.values().all(|count| *count == 2) { "two" } else { "two or more" };
    let message = format!(
        "from one replica to {count}. Check that the pods can run side by side: they must keep no local state, and do \
         no work that may happen only once."
    );
    let scaled = (!scaled.is_empty()).then(|| Note { objects: scaled.keys().cloned().collect_vec(), message });
    scaled.into_iter().chain(draft.objects_by_review_note.iter().map(note)).collect_vec()
}

fn to_setting_change_request(path: String, change: &AdvisedChange) -> SettingChangeRequest {
    // An operator would undo a patch of the objects that it manages. Give such a change an empty path, which matches no
    // field and so becomes a manual change.
    let path = if change.field == CUSTOM_RESOURCE_FIELD { String::new() } else { path };
    SettingChangeRequest { path, value: value_of(&change.value) }
}

/// Returns the instruction for the user to edit an operator's custom resource or webhook by hand. `None` if the change
/// concerns neither.
fn operator_edit_instruction(change: &AdvisedChange, advice: &Advice) -> Option<String> {
    let is_operators = change.field == CUSTOM_RESOURCE_FIELD || change.path.starts_with("webhook.");
    let fix = advice.fixes.iter().find(|fix| is_operators && fix.paths.contains(&change.path))?;
    Some(format!("{}: configure {}.", fix.finding.object, fix.finding.fix))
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

    fn has_as_bad_as(&self, finding: &Finding) -> bool {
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
    pub(super) fn run_seeds(
        scenario: &Scenario,
        seeds: u64,
        runner: &BatchRunner<'_, '_>,
    ) -> Result<PatchTrial, SearchFailure> {
        let seeds = seeds.max(1);
        match PatchTrial::simulate_patched_scenario(scenario, seeds, runner) {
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
        runner: &BatchRunner<'_, '_>,
    ) -> Result<PatchTrial, SearchFailure> {
        let stop = runner.stop_flag();
        runner.report_progress(&SearchStage::Patch, 0, 0);
        let request = Request { extent: Extent::AtLeast(seeds), is_timed: true, ..Request::new(stop) };
        let mut survey = Survey::take(scenario, request, runner)?;
        let caveats = survey.test_assumptions(scenario, None, runner)?;
        let stress = survey.stress();
        let failures = std::mem::take(&mut survey.failures);
        let findings = survey.findings_without_replays();
        let Concluded { run, table } = survey.conclude(findings, caveats);
        let outcome = run.outcome;
        let is_late = runner.is_out_of_time_callback()() && table.untested().next().is_some();
        let reason = outcome.reasons.first().map(|reason| stress.qualify(&reason.message));
        Ok(PatchTrial {
            verdict: outcome.verdict,
            seed: outcome.seed,
            overrides: stress.overrides(),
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

/// The instruction for making a change by hand, for a change that no manifest field can express.
fn manual_change_instruction(change: &AdvisedChange, strategy: &str) -> String {
    let value = change.value.trim_matches('"');
    let setting = |key: &str| {
        let mut entries = catalog::ALL.iter().map(|it| it.entry).collect_vec();
        entries.dyn_sort_by_key(|entry| entry.name != strategy);
        let about = |setting: &Setting| format!(" {}", setting.about);
        entries.iter().flat_map(|entry| entry.settings).find(|it| it.key == key).map(about).unwrap_or_default()
    };
    match change.path.split('.').collect_vec()[..] {
        ["app", name, "on_sigterm"] if value == "drain" => format!(
            "Application {name}: on SIGTERM, stop accepting connections, answer on open ones with `Connection: close` \
             or GOAWAY, and finish the requests in flight."
        ),
        ["app", name, "on_sigterm"] => {
            format!("Application {name}: on SIGTERM, stop accepting connections and finish the requests in flight.")
        }
        ["app", name, "replication", "client_retry"] => {
            format!("Clients of {name}: retry failed requests for {value}, so that they outlast a change of leader.")
        }
        ["strategy", "name"] => format!("Upgrade: use the strategy {value} (see `rollproof list strategies`)."),
        ["strategy", key] => format!("Upgrade with {strategy}: set {key} to {value}.{}", setting(key)),
        ["node_pool", pool, "strategy", key] => {
            format!("Upgrade of node pool {pool}: set {key} to {value}.{}", setting(key))
        }
        ["node_pool", pool, "count"] => format!("Node pool {pool}: scale it to {value} nodes before the upgrade."),
        ["cluster", "control_plane", "replicas"] => format!("Control plane: run {value} nodes before the upgrade."),
        ["cluster", "control_plane", "load_balancer", "check"] => {
            format!("API load balancer: use /{value} as the health check of the API servers.")
        }
        ["cluster", "control_plane", "load_balancer", "on_down"] => {
            "API load balancer: close the open connections to an API server that is marked unhealthy.".to_owned()
        }
        _ if change.field.is_empty() => format!("Set {} = {}, which {}.", change.path, change.value, change.about),
        _ => format!("Set {} = {} ({}), which {}.", change.path, change.value, change.field, change.about),
    }
}
