//! The PATCH section of the `rollproof advise` report. It describes the generated patch for the user's manifests: its
//! contents, the verdict with it applied, the changes left to make by hand, and how to apply it.

use std::path::Path;

use serde::Serialize;

use super::advise_text::failed_seeds_text;
use crate::advise::clash::Clash;
use crate::advise::patch::Patch;
use crate::advise::patch::trial::{PatchTrial, PatchVerdicts};
use crate::base::Collect;
use crate::base::text_width::columns;
use crate::base::words::{abbreviated_list, counted};
use crate::config::escape::shell_quote;
use crate::patch::diff::SourceDiff;
use crate::patch::helm::HelmPatch;
use crate::report::layout::page::{ColorRole, Page, verdict_tone_and_label};
use crate::report::layout::safe::wrapped;
use crate::report::sections::summary::within_line;
use crate::sim::result::outcome::Verdict;

/// The full report in a patch folder. It has the commands that apply the patch.
pub(crate) const REPORT_FILE: &str = "report.txt";

/// The maximum number of objects or workloads that one sentence names.
const MAX_LISTED_OBJECT_NAMES: usize = 4;
/// The lines that the section may take in a short report. Lists that do not fit are counted instead.
const SHORT_SECTION_LINES: usize = 8;

/// A patch for the user's manifests, with the folder it was written to and the results of simulating it. Serialized as
/// the `patch` object in the JSON output of `rollproof advise`.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct WrittenPatch<'p> {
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
    #[serde(skip_serializing_if = "Option::is_none")]
    diff: Option<&'p SourceDiff>,
    /// The runbook command because of which the patch is withheld.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) clash: Option<&'p Clash>,
    /// Whether a folder was asked for, but there is no patch to write.
    #[serde(skip)]
    pub(crate) is_empty: bool,
}

/// One way to apply a patch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct PatchProcedure {
    /// A sentence that tells the user what running `commands` achieves. The wording may change between releases.
    pub purpose: String,
    /// The commands to run in one shell. Each is a program name followed by its arguments.
    pub commands: Vec<Vec<String>>,
}

impl PatchProcedure {
    /// Creates a way to apply a patch. If `commands` is empty, `purpose` is an instruction to follow by hand.
    pub(crate) fn new(purpose: &str, commands: Vec<Vec<String>>) -> PatchProcedure {
        PatchProcedure { purpose: purpose.to_owned(), commands }
    }
}

impl<'p> WrittenPatch<'p> {
    /// Describes a patch that has not been written to a folder.
    pub(crate) const fn new(patch: &'p Patch, verified: Option<&'p PatchVerdicts>) -> WrittenPatch<'p> {
        WrittenPatch {
            folder: None,
            patch,
            verified,
            apply: Vec::new(),
            helm: patch.helm(),
            diff: patch.diff(),
            clash: None,
            is_empty: false,
        }
    }

    pub(crate) fn with_clash(self, clash: Option<&'p Clash>) -> WrittenPatch<'p> {
        WrittenPatch { clash, ..self }
    }

    /// The diff and the command that applies it, if it was written. A Helm release takes precedence.
    fn main_diff(&self) -> Option<(&'p SourceDiff, Vec<String>)> {
        let is_release = self.helm.is_some_and(|helm| helm.release.is_some());
        let diff = self.diff.filter(|diff| !diff.files.is_empty() && !is_release)?;
        Some((diff, diff.command(Path::new(self.folder.as_ref()?))))
    }
}

/// Prints a warning if the written patch alone is not enough: some changes must be made by hand, and without them the
/// verdict differs from `complete`, the verdict with all changes.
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

pub(super) fn print_section(page: &mut Page, written: &WrittenPatch<'_>) {
    if let Some(clash) = written.clash {
        return page.heading("PATCH", &format!("none, because {clash}"));
    }
    print_result(page, written);
    if page.is_full() {
        return print_details(page, written);
    }
    // The empty line before the heading does not count.
    let used = page.height(&|page| print_result(page, written)) - 1;
    let used = used + page.height(&|page| print_reminders(page, written));
    print_first_steps(page, written, SHORT_SECTION_LINES.saturating_sub(used));
    print_reminders(page, written);
}

/// Prints the heading and the verdicts.
fn print_result(page: &mut Page, written: &WrittenPatch<'_>) {
    let WrittenPatch { patch, verified, .. } = written;
    let total = patch.included.len() + patch.manual.len();
    let share = format!("{} of {}", patch.included.len(), counted(total as u64, "change"));
    let summary = match &written.folder {
        Some(folder) => format!("{share} {} in the patch: {folder}", if total == 1 { "is" } else { "are" }),
        None if written.is_empty => format!("{share} can be a patch, so no folder was written"),
        None if patch.included.is_empty() => format!("{share} can be written as a patch"),
        None => format!("{share} can be written as a patch, with --patch DIR"),
    };
    match written.main_diff().filter(|_| !page.is_full()) {
        Some((_, words)) => {
            page.blank_line();
            // A command is never wrapped, so that it can be copied.
            let command = format!("  {}", words.iter().map(|word| shell_quote(word)).collect_vec().join(" "));
            page.spans(&[(Some(ColorRole::Heading), "PATCH".to_owned()), (None, command)]);
        }
        None => page.heading("PATCH", &summary),
    }
    let Some(verified) = verified else { return };
    print_verdict(page, &verified.patch_only, &tested_condition(written));
    print_reason(page, &verified.patch_only);
    let summary = |trial: &PatchTrial| (trial.verdict, trial.affected.clone());
    if let Some(complete) = verified.with_manual.as_ref().filter(|it| summary(it) != summary(&verified.patch_only)) {
        print_verdict(page, complete, "once the changes by hand are made too");
        if page.is_full() {
            print_reason(page, complete);
        }
    }
}

/// What the verdict of the patch applies to. An incomplete diff was never simulated alone.
fn tested_condition(written: &WrittenPatch<'_>) -> String {
    match (written.main_diff(), written.patch.manual.is_empty()) {
        (Some((diff, _)), _) if !diff.complete => {
            format!("with the diff and {} by hand", counted(diff.manual.len() as u64, "edit"))
        }
        (Some(_), true) => "with the edited files".to_owned(),
        (None, true) => "with the patched manifests".to_owned(),
        (_, false) => "with the patch alone".to_owned(),
    }
}

/// Prints the steps by hand that fit into `room` lines, and at least their number.
fn print_first_steps(page: &mut Page, written: &WrittenPatch<'_>, room: usize) {
    let steps = written.patch.steps_by_hand();
    if steps.is_empty() {
        return;
    }
    let mut room = room.saturating_sub(1);
    let mut shown = Vec::new();
    for step in &steps {
        let Some(rest) = room.checked_sub(page.height(&|page| page.paragraph("  - ", step))) else { break };
        room = rest;
        shown.push(step);
    }
    let place = if written.folder.is_some() { REPORT_FILE } else { "--full" };
    let count = format!(" {}; see {place}", counted(steps.len() as u64, "step"));
    page.line(&format!("  Left to do by hand:{}", if shown.len() < steps.len() { &count } else { "" }));
    shown.iter().for_each(|step| page.paragraph("  - ", step));
}

/// Names the other environments that the diff changes.
fn print_readers(page: &mut Page, written: &WrittenPatch<'_>) {
    if let Some(diff) = written.diff.filter(|diff| !diff.readers.is_empty() && written.folder.is_some()) {
        let noun = if diff.readers.len() == 1 { "environment" } else { "environments" };
        let names = diff.readers.join(", ");
        page.paragraph("  ", &format!("The diff also changes the {noun} {names} (simulated, and no worse)."));
    }
}

fn print_deferral(page: &mut Page, written: &WrittenPatch<'_>) {
    if written.patch.deferred > 0 {
        let changes = counted(written.patch.deferred as u64, "change");
        page.paragraph("  ", &format!("Left out: {changes} that would do harm before the other steps by hand."));
    }
}

/// Sums up the review notes and the restarts, and says why a patch or the diff is missing.
fn print_reminders(page: &mut Page, written: &WrittenPatch<'_>) {
    let patch = written.patch;
    print_readers(page, written);
    print_deferral(page, written);
    if let Some((workload, remark)) = patch.withheld().remarks.iter().next() {
        let text = format!("No patch for {workload}. {remark}");
        page.paragraph("  ", &page.clip(&text, "  ", 2));
    }
    if written.folder.is_none() {
        return;
    }
    if let Some(edit) = written.diff.filter(|diff| diff.files.is_empty()).and_then(|diff| diff.manual.first()) {
        let text = format!("No diff for {}. {}", edit.object, edit.reason);
        page.paragraph("  ", &page.clip(&text, "  ", 2));
    }
    let scaled = patch.scaled_from_one();
    let others = patch.notes.len().saturating_sub(usize::from(!scaled.is_empty())) as u64;
    if !scaled.is_empty() {
        let verb = if scaled.len() == 1 { "goes" } else { "go" };
        let count = if scaled.values().all(|count| *count == 2) { "two" } else { "several" };
        let workloads = counted(scaled.len() as u64, "workload");
        let more = if others > 0 { format!("; {}", counted(others, "other note")) } else { String::new() };
        let names = scaled.keys().map(|title| without_kind(title)).collect_vec();
        let claim = |subject: &str| format!("  Check before you merge: {subject} {verb} from one replica to {count}");
        let one_line = claim(&names.join(", ")) + &more;
        if columns(&one_line) <= page.columns() {
            page.line(&one_line);
        } else {
            page.line(&format!("{}:", claim(&workloads)));
            let room = page.columns().saturating_sub(4 + more.len());
            page.line(&format!("    {}{more}", within_line(&names, room)));
        }
    } else if others > 0 {
        page.line(&format!("  Check before you merge: {} in {REPORT_FILE}", counted(others, "note")));
    }
    if !patch.restarts.is_empty() {
        let workloads = counted(patch.restarts.len() as u64, "workload");
        page.line(&format!("  Warning: applying it restarts {workloads}, which can drop requests."));
    }
}

fn without_kind(title: &str) -> &str {
    title.split_once(' ').map_or(title, |(_, name)| name)
}

/// The workloads that fit into `room` columns, or their number if not even the first does.
fn names_or_count(workloads: &[String], room: usize) -> String {
    let names = within_line(workloads, room);
    let has_first = workloads.first().is_some_and(|first| names.starts_with(first));
    if has_first { names } else { counted(workloads.len() as u64, "workload") }
}

/// Ends a short report with the preferred way to apply the patch. A full one has all ways in its PATCH section.
pub(super) fn print_next_step(page: &mut Page, written: &WrittenPatch<'_>) {
    if let Some((step, more)) = next_step(written).filter(|_| !page.is_full()) {
        page.next_step(step, &more);
    }
}

/// What to do with a patch that was written, and where to read more.
pub(super) fn next_step<'w>(written: &'w WrittenPatch<'_>) -> Option<(&'w str, String)> {
    let (folder, first) = written.folder.as_ref().zip(written.apply.first())?;
    let step = match written.main_diff() {
        Some(_) if written.patch.steps_by_hand().is_empty() => "Apply the diff, review it and deploy.",
        Some(_) => "Apply the diff, and do the steps by hand.",
        None => &first.purpose,
    };
    Some((step, format!("see {}", Path::new(folder).join(REPORT_FILE).display())))
}

fn print_details(page: &mut Page, written: &WrittenPatch<'_>) {
    let patch = written.patch;
    if let Some(helm) = patch.helm() {
        print_helm_fixes(page, helm);
    }
    print_list(page, "Left to do by hand:", &patch.steps_by_hand());
    print_readers(page, written);
    print_deferral(page, written);
    if let Some(diff) = written.diff.filter(|diff| diff.files.is_empty()) {
        let edits = diff.manual.iter().map(|edit| &edit.instruction).collect_vec();
        print_list(page, "No diff was written. To edit your files by hand:", &edits);
    }
    if written.folder.is_none() {
        return;
    }
    let notes = patch.notes.iter().map(|note| format!("{}: {}", note.objects.join(", "), note.message));
    print_list(page, "Check before you merge:", &notes.collect_vec());
    for procedure in &written.apply {
        page.blank_line();
        page.paragraph("  ", &procedure.purpose);
        procedure.commands.iter().for_each(|words| page.verbatim(&wrap_command(words, page.columns())));
    }
    let whose = match &patch.restarts[..] {
        [] => return,
        [only] => only.clone(),
        several => counted(several.len() as u64, "workload"),
    };
    let warning = format!(
        "applying the patch restarts the pods of {whose}. The old pods are not protected yet and can drop requests as \
         they stop. Apply it when traffic is low, and let the rollout finish before you upgrade."
    );
    page.blank_line();
    page.paragraph("  Warning: ", &warning);
}

fn print_list(page: &mut Page, title: &str, items: &[impl AsRef<str>]) {
    if !items.is_empty() {
        page.blank_line();
        page.line(&format!("  {title}"));
        items.iter().for_each(|item| page.paragraph("  - ", item.as_ref()));
    }
}

fn print_helm_fixes(page: &mut Page, helm: &HelmPatch) {
    if !helm.values.is_empty() {
        page.blank_line();
        page.line("  Values of the chart, each checked by rendering it again:");
        helm.values.lines().for_each(|line| page.line(&format!("    {line}")));
    }
    if helm.release.is_some() {
        print_list(page, "No value was found for these, so they need the post-renderer:", &helm.by_post_renderer);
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

fn print_verdict(page: &mut Page, trial: &PatchTrial, condition: &str) {
    let (tone, word) = verdict_tone_and_label(trial.verdict);
    let seeds = failed_seeds_text(&trial.figures);
    page.styled_line(tone, &format!("  {word}"), &format!(" {condition}: {seeds}"));
}

/// Says why a trial does not hold. That takes one line of a short report.
fn print_reason(page: &mut Page, trial: &PatchTrial) {
    const AT_RISK: &str = "still at risk of dropping requests: ";
    let room = page.columns().saturating_sub(4);
    let reason = if !trial.affected.is_empty() {
        let workloads = match page.is_full() {
            true => abbreviated_list(&trial.affected, MAX_LISTED_OBJECT_NAMES, "more workload"),
            false => names_or_count(&trial.affected, room.saturating_sub(AT_RISK.len())),
        };
        format!("{AT_RISK}{workloads}")
    } else if trial.caveats.holds_on_guesses && !page.is_full() {
        return;
    } else if let Some(objection) = trial.caveats.objection().filter(|_| trial.figures.failing == 0) {
        objection
    } else if let Some(reason) = &trial.reason {
        let seed = (trial.figures.failing > 0).then(|| format!("seed {}: ", trial.seed));
        format!("{}{reason}", seed.unwrap_or_default())
    } else {
        return;
    };
    match &wrapped(&reason, room.saturating_sub(2))[..] {
        [first, ..] if !page.is_full() && columns(&reason) > room => page.line(&format!("    {first} …")),
        _ => page.paragraph("    ", &reason),
    }
}
