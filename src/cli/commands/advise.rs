//! `rollproof advise`: finds and tests the fewest changes that make a scenario meet its pass criteria.

use std::path::Path;

use crate::advise::patch::Patch;
use crate::advise::patch::search::{PatchFailure, PatchSearch, TestedPatch};
use crate::advise::proposal::Proposal;
use crate::advise::remainder::Remainder;
use crate::advise::result::Advice;
use crate::advise::{self, AdviseOptions};

use crate::import::summary::Imported;

use crate::report::export::fixed_scenario;
use crate::report::formats::reproduce;
use crate::report::layout::look::Detail;
use crate::report::sections::hints;
use crate::report::terminal::advise_text;
use crate::report::terminal::patch_text::{self, WrittenPatch};
use crate::scenario::loading::load::Scenario;
use crate::search::runs::batch::{ExecOptions, NoJournal};
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::Verdict;
use serde::Serialize;

use super::{init, patch};
use crate::cli::args::Args;
use crate::cli::args::simulation::{AdviseArgs, ScenarioArgs};
use crate::cli::exit::{Exit, Failure, search_error_to_failure};
use crate::cli::input::source::{self, ImportedManifests, ScenarioSource};
use crate::cli::output::terminal::Terminal;
use crate::cli::result::{self, prompt::Target};
use crate::cli::storage::files::{OutputDir, read_text};
use crate::cli::storage::folder::write_folder_atomically;
use crate::cli::watch::{NOTHING_WRITTEN, Watch};
use crate::config::encoding::decode;

pub(crate) fn run_advise_command(args: &Args, options: &AdviseArgs, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let source = ScenarioSource::resolve(&options.input, terminal)?;
    #[cfg(feature = "playground")]
    let source = if options.edits.is_some() { source.into_pasted() } else { source };
    let scenario = source.scenario(&options.input)?;
    terminal.print_warnings(&scenario);
    // Fail now, instead of after the slow search for fixes, if the `--apply` or `--patch` output path already exists.
    options.apply.iter().chain(&options.patch).try_for_each(|path| init::check_not_exists(path))?;
    let manifests = source.as_manifests();
    if options.patch.is_some() && manifests.is_none() {
        let help = "pass Kubernetes manifests to use --patch, or use --apply FILE to write the scenario with the \
                    suggested changes";
        return Err(Failure::with_help("--patch needs Kubernetes manifests, but the input is a scenario", help));
    }
    #[expect(clippy::disallowed_methods, reason = "--time-budget is wall-clock time")]
    let started_at = std::time::Instant::now();
    let is_over_budget = || options.time_budget.is_some_and(|budget| started_at.elapsed() >= budget);
    let mut advise_options = AdviseOptions::default();
    advise_options.keep.clone_from(&options.keep);
    advise_options.faults = options.faults;
    // The search for the ranges of safe settings must not use up the time for the patched manifests, which come last.
    advise_options.ranges = options.time_budget.is_none() || manifests.is_none();
    match options.seeds {
        Some(seeds) => advise_options.seeds = seeds,
        None => advise_options.events = Some(advise::DEFAULT_EVENT_BUDGET),
    }
    let writes_patch = options.patch.is_some();
    let adviser = Adviser { scenario: &scenario, manifests, input: &options.input, writes_patch };
    let watch = Watch::start(terminal);
    let found = watch.search(terminal, options.jobs, &mut NoJournal, |exec| {
        let journal = &mut *exec.journal;
        let mut exec = ExecOptions { is_out_of_time: &is_over_budget, journal, ..*exec };
        adviser.search(&advise_options, &mut exec)
    });
    let Advised { advice, delivered, tested, remainder } = watch.finish(terminal, found, NOTHING_WRITTEN)?;
    #[cfg(feature = "playground")]
    if let Some(TestedPatch { patch, clash: None, .. }) = &tested
        && let Some((file, diff)) = options.edits.as_ref().zip(patch.diff())
    {
        let edits = serde_json::json!({ "files": diff.files, "texts": diff.edited, "complete": diff.complete });
        init::create_file(file, &crate::api::json::render(&edits))?;
    }
    let delivery =
        tested.as_ref().map(|it| WrittenPatch::new(&it.patch, it.verdicts.as_ref()).with_clash(it.clash.as_ref()));
    report_advice(args, &NextSteps { options, source: &source, remainder }, advice, &delivered, delivery, terminal)
}

struct Adviser<'a> {
    scenario: &'a Scenario,
    manifests: Option<&'a ImportedManifests>,
    input: &'a ScenarioArgs,
    writes_patch: bool,
}

/// The results of all that `advise` simulates.
struct Advised {
    /// With the verdict on all changes.
    advice: Advice,
    /// With the verdict on what the command writes, for JSON and the exit code.
    delivered: Advice,
    tested: Option<TestedPatch>,
    /// What is left to accept, if this command is the last step before that.
    remainder: Option<Remainder>,
}

impl Adviser<'_> {
    fn search(&self, options: &AdviseOptions, exec: &mut ExecOptions<'_>) -> Result<Advised, Failure> {
        self.scenario.check_kept_keys(options)?;
        let mut tested: Option<TestedPatch> = None;
        let mut deliver = |proposal: &Proposal, exec: &mut ExecOptions<'_>| {
            let to_patch = self.manifests.filter(|_| self.writes_patch || !proposal.advice.changes.is_empty());
            tested = to_patch.map(|manifests| self.patch(proposal, manifests, exec)).transpose()?;
            Ok(tested.as_ref().and_then(TestedPatch::complete).map(|trial| trial.verification.clone()))
        };
        let verified = advise::search(self.scenario, options, &mut deliver, exec).map_err(|failure| match failure {
            PatchFailure::Search(error) => search_error_to_failure(error),
            PatchFailure::Unusable { .. } => Failure::Internal { message: failure.to_string(), seed: None },
        })?;
        let advice = match &tested {
            Some(tested) => tested.conclude(&verified),
            None => verified.verification.conclude(verified.proposed.clone()),
        };
        let delivered = match tested.as_ref().and_then(|tested| tested.verdicts.as_ref()) {
            Some(verdicts) if self.writes_patch => verdicts.patch_only.conclude(verified.proposed),
            Some(_) | None => advice.clone(),
        };
        let has_changes = !advice.changes.is_empty();
        let remainder = match &tested {
            _ if options.faults > 0 => Ok(None),
            _ if !has_changes && self.manifests.is_some() && !advice.minor => {
                Remainder::find(self.scenario, &advice.findings, &advice.caveats, exec)
            }
            Some(tested) if self.writes_patch && has_changes => tested.remainder(exec),
            Some(_) | None => Ok(None),
        };
        Ok(Advised { advice, delivered, tested, remainder: remainder.map_err(search_error_to_failure)? })
    }

    fn patch(
        &self,
        proposal: &Proposal,
        manifests: &ImportedManifests,
        exec: &mut ExecOptions<'_>,
    ) -> Result<TestedPatch, PatchFailure> {
        let ImportedManifests { input, files, options, imported } = manifests;
        let load = |patch: &Patch, imported| self.load_patched(patch, imported, manifests);
        let search = PatchSearch {
            advice: &proposal.advice,
            seeds: proposal.seeds,
            scenario: self.scenario,
            input,
            files,
            options,
            load: &load,
            is_written: self.writes_patch,
        };
        search.run(imported.apps, exec)
    }

    /// The scenario of the patched manifests, with the options of the command line.
    fn load_patched(
        &self,
        patch: &Patch,
        imported: Imported,
        original: &ImportedManifests,
    ) -> Result<Scenario, PatchFailure> {
        let mut input = self.input.clone();
        // A `--set` of a key that the patch changes would override the patched value.
        let is_patched = |assignment: &String| {
            assignment.split_once('=').is_some_and(|(path, _)| patch.included.iter().any(|it| it == path.trim()))
        };
        input.overrides.retain(|assignment| !is_patched(assignment));
        // Loading would warn of the id of a gap that the patch has closed, so the ids are added afterwards.
        let accepted_ids = std::mem::take(&mut input.accept);
        let files = patch.patched_input().clone().into();
        let manifests =
            ImportedManifests { imported, files, input: original.input.clone(), options: original.options.clone() };
        let patched = ScenarioSource::Manifests(Box::new(manifests)).scenario(&input).map_err(|failure| {
            let text = failure.to_string();
            let problems = if let Failure::InvalidScenario { problems, .. } = failure { problems } else { Vec::new() };
            PatchFailure::Unusable { text, problems }
        })?;
        let accepted_ids = patched.acceptable(&accepted_ids);
        let accepting = patched.accepting(&accepted_ids);
        accepting.map_err(|refused| PatchFailure::Unusable { text: refused.to_string(), problems: Vec::new() })
    }
}

#[derive(Serialize)]
struct AdviceJsonOutput<'a> {
    #[serde(flatten)]
    advice: &'a Advice,
    #[serde(skip_serializing_if = "Option::is_none")]
    patch: Option<&'a WrittenPatch<'a>>,
}

/// Writes the suggested fixes to files and prints them. The exit code reflects the verdict on the patched manifests if
/// `--patch` is given, or else on the scenario with all suggested changes.
fn report_advice(
    args: &Args,
    next: &NextSteps<'_>,
    mut advice: Advice,
    delivered: &Advice,
    mut delivery: Option<WrittenPatch<'_>>,
    terminal: &mut Terminal,
) -> Result<Exit, Failure> {
    let NextSteps { options, source, .. } = next;
    let scenario_text = options.apply.as_ref().map(|file| (file, fixed_toml(source, &advice)));
    let folder = options.patch.as_deref().zip(delivery.as_mut().filter(|it| it.clash.is_none()));
    let written = folder.map_or(Ok(()), |(folder, it)| write_patch(folder, it, advice.clone(), next, terminal));
    // The scenario comes second, because it may be inside the patch folder.
    let written = written.and_then(|()| {
        let Some((file, text)) = &scenario_text else { return Ok(()) };
        init::create_file(file, text).map(|()| terminal.print_written_path(file))
    });
    let applied = options.apply.as_ref().filter(|_| written.is_ok()).map(|file| file.to_string_lossy());
    next.add_prompt(&mut advice, delivery.as_ref(), applied.as_deref());
    let page = |on: &Terminal| {
        advise_text::screen(&advice, delivery.as_ref(), applied.as_deref(), on.color_and_width(), on.detail())
    };
    let json = AdviceJsonOutput { advice: delivered, patch: delivery.as_ref() };
    result::print_result(args, terminal, &json, page, written)?;
    Ok(delivered.verdict.into())
}

/// What the report needs to show the way from the advice to a pass.
struct NextSteps<'a> {
    options: &'a AdviseArgs,
    source: &'a ScenarioSource,
    remainder: Option<Remainder>,
}

impl NextSteps<'_> {
    /// Asks for the changes, and then for what is left to accept or to state. `applied` is the file of `--apply`.
    fn add_prompt(&self, advice: &mut Advice, delivery: Option<&WrittenPatch<'_>>, applied: Option<&str>) {
        let first_step = advise_text::first_step(advice, delivery, applied);
        let mut target = Target::new("run", &self.options.input, Some(self.source));
        if let Some(file) = applied {
            target = Target::new("run", &self.options.input, None);
            target.command.splice(2.., [file.to_owned()]);
        }
        match &self.remainder {
            Some(Remainder { ids, caveats }) => advice.caveats.prompt = Some(target.ask_to_accept(ids, caveats)),
            None if advice.verdict == Verdict::Undecided => drop(target.ask(&mut advice.caveats, advice.verdict)),
            None => {}
        }
        if let Some((prompt, step)) = advice.caveats.prompt.as_mut().zip(first_step) {
            prompt.lead = format!("{step} {}", prompt.lead);
        }
    }
}

/// Writes the `--patch` folder with the full report, and records it in `delivery`.
fn write_patch(
    folder: &Path,
    delivery: &mut WrittenPatch<'_>,
    mut advice: Advice,
    next: &NextSteps<'_>,
    terminal: &Terminal,
) -> Result<(), Failure> {
    let files = delivery.patch.files_to_write();
    // The report alone has the edits that a release needs by hand.
    delivery.is_empty = files.is_empty() && delivery.patch.diff().is_none_or(|diff| diff.manual.is_empty());
    if delivery.is_empty {
        let why =
            if advice.out_of_time { "the time ran out before a change was found" } else { "no change can be a patch" };
        terminal.print_note(&format!("note: {why}, so --patch wrote no folder"));
        return Ok(());
    }
    write_folder_atomically(folder, &files)?;
    delivery.folder = Some(folder.to_string_lossy().into_owned());
    // The instructions resolve the folder's path, so the report can only be added once the folder exists.
    delivery.apply = patch::apply_instructions(delivery.patch, folder, &next.options.input);
    next.add_prompt(&mut advice, Some(delivery), None);
    let report = advise_text::screen(&advice, Some(delivery), None, false.into(), Detail::Full);
    if let Err(failure) = OutputDir::from_path_unchecked(folder).write(patch_text::REPORT_FILE, report.as_bytes()) {
        // This command has just created the folder, which is of little use without its instructions.
        let _ = std::fs::remove_dir_all(folder);
        delivery.folder = None;
        return Err(failure);
    }
    terminal.print_written_path(folder);
    Ok(())
}

/// The scenario's TOML with the suggested changes, keeping the layout of the original text.
fn fixed_toml(source: &ScenarioSource, advice: &Advice) -> String {
    let original = match source {
        ScenarioSource::Manifests(manifests) => return fixed_scenario::of_import(&manifests.imported, advice),
        // Read the scenario's path a second time only if it is a regular file, because a pipe can be read only once.
        ScenarioSource::File(path) => path.is_file().then(|| read_text(path).ok()).flatten(),
        ScenarioSource::BuiltIn(shipped) => Some(shipped.text.to_owned()),
        ScenarioSource::Stdin(bytes) => decode(bytes).ok().map(String::from),
    };
    original.map_or_else(|| advice.document.clone(), |text| fixed_scenario::of_file(&text, advice))
}

/// Returns a `rollproof advise` command line for the scenario in `scenario_args`, to suggest after a failed run.
pub(crate) fn suggested_command(scenario_args: &ScenarioArgs) -> Vec<String> {
    let mut words = ["rollproof", "advise"].map(str::to_owned).to_vec();
    words.extend(source::to_argv(scenario_args));
    let output = match source::input_is_scenario(scenario_args) {
        true => ["--apply", "fixed.toml"],
        false => ["--patch", "fixes/"],
    };
    words.extend(output.map(str::to_owned));
    words
}

/// Whether one of the findings is of a kind that `advise` can fix.
pub(crate) fn can_help(findings: &[Finding]) -> bool {
    findings.iter().any(|finding| !finding.accepted && !finding.is_preflight())
}

/// The step that leads from such findings to [`suggested_command`].
pub(crate) fn next_step(input: &ScenarioArgs, is_minor: bool) -> String {
    format!("{} {}", hints::before_advice(is_minor), reproduce(&suggested_command(input)))
}
