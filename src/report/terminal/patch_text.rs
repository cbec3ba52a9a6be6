//! The PATCH section of the `rollproof advise` report. It describes the generated patch for the user's manifests: its
//! contents, the verdict with it applied, the changes left to make by hand, and how to apply it.

use std::path::Path;

use serde::Serialize;

use super::advise_text::failed_seeds_text;
use crate::base::words::abbreviated_list;
use crate::config::escape::shell_quote;
use crate::import::patch::helm::HelmPatch;
use crate::prove::patch::{Patch, PatchTrial, PatchVerdicts};
use crate::report::figures::counted;
use crate::report::layout::look::TerminalStyle;
use crate::report::layout::page::{Page, verdict_tone_and_label};
use crate::report::safe::columns;
use crate::sim::outcome::Verdict;

/// The full report in a patch folder. It has the commands that apply the patch.
pub(crate) const REPORT_FILE: &str = "report.txt";

/// The maximum number of objects or workloads that one sentence names.
const MAX_LISTED_OBJECT_NAMES: usize = 4;
const MAX_LISTED_MANUAL_CHANGES: usize = 20;
const MAX_LISTED_VALUE_LINES: usize = 30;

/// A patch for the user's manifests, with the folder it was written to and the results of simulating it. Serialized as
/// the `patch` object in the JSON output of `rollproof advise`.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct WrittenPatch<'p> {
    /// The folder that the patch was written to. `None` if the patch was not written.
    pub folder: Option<String>,
    /// The patch that contains the suggested manifest changes.
    #[serde(flatten)]
    pub patch: &'p Patch,
    /// The verdicts from simulating the patched manifests, if they were simulated.
    #[serde(flatten)]
    pub verified: Option<&'p PatchVerdicts>,
    /// The ways to apply the patch, the preferred way first.
    pub apply: Vec<PatchProcedure>,
    #[serde(skip_serializing_if = "Option::is_none")]
    helm: Option<&'p HelmPatch>,
    /// Whether a folder was asked for, but there is no patch to write.
    #[serde(skip)]
    pub(crate) is_empty: bool,
}

/// One way to apply a patch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PatchProcedure {
    /// A sentence that tells the user what running `commands` achieves. The wording may change between releases.
    pub purpose: String,
    /// The commands to run in one shell. Each is a program name followed by its arguments.
    pub commands: Vec<Vec<String>>,
}

impl PatchProcedure {
    /// Creates a way to apply a patch. If `commands` is empty, `purpose` is an instruction to follow by hand.
    pub fn new(purpose: &str, commands: Vec<Vec<String>>) -> PatchProcedure {
        PatchProcedure { purpose: purpose.to_owned(), commands }
    }
}

impl<'p> WrittenPatch<'p> {
    /// Describes a patch that has not been written to a folder.
    pub const fn new(patch: &'p Patch, verified: Option<&'p PatchVerdicts>) -> WrittenPatch<'p> {
        WrittenPatch { folder: None, patch, verified, apply: Vec::new(), helm: patch.helm(), is_empty: false }
    }
}

/// Returns a warning line if the patch alone is not enough: some changes must be made by hand, and without them the
/// verdict differs from `complete`, the verdict with all changes. Otherwise, or if the patch was not written, returns
/// an empty string.
pub fn headline(written_patch: &WrittenPatch<'_>, complete: Verdict, style: TerminalStyle) -> String {
    let mut page = Page::new(style);
    print_headline(&mut page, written_patch, complete);
    page.finish()
}

pub(super) fn print_headline(page: &mut Page, written_patch: &WrittenPatch<'_>, complete: Verdict) {
    let verdict = written_patch.verified.map_or(complete, |verified| verified.patch_only.verdict);
    if written_patch.folder.is_none() && !written_patch.is_empty
        || written_patch.patch.manual.is_empty()
        || verdict == complete
    {
        return;
    }
    let (tone, word) = verdict_tone_and_label(verdict);
    let manual = counted(written_patch.patch.manual.len() as u64, "change");
    page.verdict(tone, word, &format!(" with the patch alone: {manual} must be made by hand (see PATCH)"));
}

/// Renders the PATCH section, which is printed after the report of [`advise_text`](crate::report::advise_text).
pub fn render(written_patch: &WrittenPatch<'_>, style: TerminalStyle) -> String {
    let mut page = Page::new(style);
    print_section(&mut page, written_patch);
    page.finish()
}

pub(super) fn print_section(page: &mut Page, written_patch: &WrittenPatch<'_>) {
    let WrittenPatch { patch, verified, .. } = written_patch;
    let total = patch.included.len() + patch.manual.len();
    let share = format!("{} of {}", patch.included.len(), counted(total as u64, "change"));
    let summary = match &written_patch.folder {
        Some(folder) => format!("{share} {} in the patch: {folder}", if total == 1 { "is" } else { "are" }),
        None if written_patch.is_empty => format!("{share} can be a patch, so no folder was written"),
        None if patch.included.is_empty() => format!("{share} can be written as a patch"),
        None => format!("{share} can be written as a patch, with --patch DIR"),
    };
    page.heading("PATCH", &summary);
    verified.iter().for_each(|verified| print_patch_verdicts(page, patch, verified));
    if let Some(helm) = patch.helm().filter(|_| page.is_full() || written_patch.folder.is_none()) {
        print_helm_fixes(page, helm);
    }
    if !patch.manual.is_empty() {
        page.blank_line();
        page.line("  Left to do by hand:");
    }
    patch.manual.iter().take(MAX_LISTED_MANUAL_CHANGES).for_each(|change| page.paragraph("  - ", &change.instruction));
    let omitted = patch.manual.len().saturating_sub(MAX_LISTED_MANUAL_CHANGES);
    page.append_omitted_count("  ", omitted, " (see --output json)");
    if written_patch.folder.is_some() {
        print_how_to_apply_patch(page, written_patch);
    }
}

/// Ends a short report with the preferred way to apply the patch. A full one has all ways in its PATCH section.
pub(super) fn print_next_step(page: &mut Page, WrittenPatch { folder, apply, .. }: &WrittenPatch<'_>) {
    let Some((folder, first)) = folder.as_ref().zip(apply.first()).filter(|_| !page.is_full()) else { return };
    let report = Path::new(folder).join(REPORT_FILE);
    page.next_step(&first.purpose, &format!("see {}", report.display()));
}

fn print_helm_fixes(page: &mut Page, helm: &HelmPatch) {
    if !helm.values.is_empty() {
        page.blank_line();
        page.line("  Values of the chart, each checked by rendering it again:");
        helm.values.lines().take(MAX_LISTED_VALUE_LINES).for_each(|line| page.line(&format!("    {line}")));
        let omitted = helm.values.lines().count().saturating_sub(MAX_LISTED_VALUE_LINES);
        page.append_omitted_count("    ", omitted, " lines (see --output json)");
    }
    if helm.release.is_some() && !helm.by_post_renderer.is_empty() {
        page.blank_line();
        page.line("  No value was found for these, so they need the post-renderer:");
        helm.by_post_renderer.iter().take(MAX_LISTED_MANUAL_CHANGES).for_each(|fix| page.paragraph("  - ", fix));
        let omitted = helm.by_post_renderer.len().saturating_sub(MAX_LISTED_MANUAL_CHANGES);
        page.append_omitted_count("  ", omitted, " (see --output json)");
    }
}

fn print_patch_verdicts(page: &mut Page, patch: &Patch, verified: &PatchVerdicts) {
    let alone = if patch.manual.is_empty() { "with the patched manifests" } else { "with the patch alone" };
    print_trial(page, &verified.patch_only, alone);
    let summary = |trial: &PatchTrial| (trial.verdict, trial.affected.clone());
    if let Some(complete) = verified.with_manual.as_ref().filter(|it| summary(it) != summary(&verified.patch_only)) {
        print_trial(page, complete, "once the changes by hand are made too");
    }
}

fn print_how_to_apply_patch(page: &mut Page, WrittenPatch { patch, apply, .. }: &WrittenPatch<'_>) {
    if !patch.notes.is_empty() {
        page.blank_line();
        page.line("  Check before you merge:");
    }
    for note in &patch.notes {
        let objects = abbreviated_list(&note.objects, MAX_LISTED_OBJECT_NAMES, "more object");
        page.paragraph("  - ", &format!("{objects}: {}", note.message));
    }
    let is_full = page.is_full();
    for procedure in apply.iter().filter(|_| is_full) {
        page.blank_line();
        page.paragraph("  ", &procedure.purpose);
        procedure.commands.iter().for_each(|words| page.verbatim(&wrap_command(words, page.columns())));
    }
    if !patch.restarts.is_empty() {
        let whose = match &patch.restarts[..] {
            [only] => only.clone(),
            several => counted(several.len() as u64, "workload"),
        };
        let warning = format!(
            "applying the patch restarts the pods of {whose}. The old pods are not protected yet and can drop requests \
             as they stop. Apply it when traffic is low, and let the rollout finish before you upgrade."
        );
        if is_full {
            page.blank_line();
            page.paragraph("  Warning: ", &warning);
        } else {
            page.paragraph("  Warning: ", &format!("applying it restarts {whose}, which can drop requests."));
        }
    }
}

/// A command for a POSIX shell, continued with backslashes to fit into `width` columns. Words are never split.
fn wrap_command(words: &[String], width: usize) -> Vec<String> {
    let mut lines = vec!["   ".to_owned()];
    for word in words.iter().map(|word| shell_quote(word)) {
        let Some(line) = lines.last_mut() else { continue };
        if columns(line) + columns(&word) + "  \\".len() <= width {
            *line += &format!(" {word}");
        } else {
            line.push_str(" \\");
            lines.push(format!("      {word}"));
        }
    }
    lines
}

fn print_trial(page: &mut Page, trial: &PatchTrial, condition: &str) {
    let (tone, word) = verdict_tone_and_label(trial.verdict);
    let seeds = failed_seeds_text(&trial.figures);
    page.styled_line(tone, &format!("  {word}"), &format!(" {condition}: {seeds}"));
    if !trial.affected.is_empty() {
        let workloads = abbreviated_list(&trial.affected, MAX_LISTED_OBJECT_NAMES, "more workload");
        page.paragraph("    ", &format!("still at risk of dropping requests: {workloads}"));
    } else if let Some(objection) = trial.caveats.objection().filter(|_| trial.figures.failing == 0) {
        page.paragraph("    ", &objection);
    } else if let Some(reason) = &trial.reason {
        let seed = (trial.figures.failing > 0).then(|| format!("seed {}: ", trial.seed));
        page.paragraph("    ", &format!("{}{reason}", seed.unwrap_or_default()));
    }
}

// Names from earlier releases.
pub use self::{PatchProcedure as Procedure, WrittenPatch as Delivery};
