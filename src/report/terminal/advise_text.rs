//! The terminal report of `rollproof advise`: the suggested changes for each workload, the verdict with them applied,
//! and the problems that remain.

use super::patch_text::{self, WrittenPatch};
use crate::advise::result::Advice;
use crate::base::Collect;
use crate::base::words::{abbreviated_list, counted, format_count, format_duration};
use crate::report::layout::figures::rough_duration;
use crate::report::layout::look::{Detail, TerminalStyle};
use crate::report::layout::page::{ColorRole, Page, minor_suffix};
use crate::report::layout::parts::Weight;
use crate::report::sections::finding_list::{self, FindingListOptions, ListKind};
use crate::report::sections::{assumptions, caveats, hints, invariants, measured, ranges};
use crate::scenario::workload::objects::ObjectName;
use crate::search::remedies::change::SettingChange;
use crate::search::runs::seeds::SeedResults;
use crate::sim::result::outcome::{LIMIT, Verdict};

const MAX_WORKLOADS_LISTED_BY_NAME: usize = 8;

/// Renders the advice and its patch as the command prints them. `applied` is the scenario file that was written.
pub(crate) fn screen(
    advice: &Advice,
    patch: Option<&WrittenPatch<'_>>,
    applied: Option<&str>,
    style: TerminalStyle,
    detail: Detail,
) -> String {
    let mut page = Page::new(style).with_detail(detail);
    let patch = patch.filter(|_| !advice.changes.is_empty());
    patch.iter().for_each(|patch| patch_text::print_headline(&mut page, patch, advice.verdict));
    print_advice(&mut page, advice);
    if let Some(patch) = patch {
        page.abridged(Weight::Lead, |page| patch_text::print_section(page, patch));
    }
    match (&advice.caveats.prompt, patch.filter(|patch| patch.folder.is_some())) {
        (Some(prompt), _) => assumptions::print_prompt(&mut page, prompt),
        (None, Some(patch)) => patch_text::print_next_step(&mut page, patch),
        (None, None) => page.next_steps(&[next_step(advice, patch, applied)], &[]),
    }
    page.finish_for_screen()
}

/// What to do with the changes, before stating the assumed values. `None` if there are no changes.
pub(crate) fn first_step(advice: &Advice, patch: Option<&WrittenPatch<'_>>, applied: Option<&str>) -> Option<String> {
    let written = patch
        .and_then(patch_text::next_step)
        .map(|(step, more)| format!("{}. For details, {more}.", step.trim_end_matches(['.', ':'])));
    (!advice.changes.is_empty()).then(|| written.unwrap_or_else(|| next_step(advice, patch, applied)))
}

/// What to do if no patch was written.
fn next_step(advice: &Advice, patch: Option<&WrittenPatch<'_>>, applied: Option<&str>) -> String {
    if let Some(clash) = patch.and_then(|patch| patch.clash) {
        return format!("Make the changes by hand, both in the manifests and in what {} sets.", clash.location);
    }
    let undecided = caveats::undecided_advice(&advice.caveats);
    let step = match (advice.verdict_on_guesses(), patch, applied) {
        (Verdict::Undecided, ..) => undecided.unwrap_or("Resolve the problem named above, and run the command again."),
        (Verdict::Refuted, ..) if advice.changes.is_empty() && advice.minor => return hints::allow_minor(),
        (Verdict::Refuted, ..) if advice.changes.is_empty() => {
            "Resolve the remaining problems by hand, or accept them with --accept ID."
        }
        _ if advice.changes.is_empty() => "Run `rollproof prove` to inject faults throughout the upgrade.",
        (_, _, Some(file)) => return format!("Review {file}, and test it against faults with `rollproof prove`."),
        (_, Some(patch), None) if patch.patch.included.is_empty() => "Make the changes above by hand.",
        (_, Some(_), None) => "Add --patch DIR to write the changes as patches.",
        (_, None, None) => "Add --apply FILE to write the scenario with the changes.",
    };
    step.to_owned()
}

fn print_advice(page: &mut Page, advice: &Advice) {
    print_fixed_verdict(page, advice);
    measured::print_workloads(page, advice.strategy_evidence, &advice.workloads, &advice.findings);
    let (slow, usual): (Vec<_>, Vec<_>) = advice.fixes.iter().partition(|fix| fix.only_with_slow_start);
    for (about, fixes) in [
        ("problems that these changes address", usual),
        ("problems only if pods start slowly or exit on SIGTERM", slow),
    ] {
        if !fixes.is_empty() {
            match page.is_full() {
                true => page.heading("CHANGE", about),
                false => page.styled_line(ColorRole::Heading, "CHANGE", &format!("  {about}")),
            }
            let findings = fixes.iter().map(|fix| &fix.finding).collect_vec();
            let listing = FindingListOptions::new(ListKind::Fixed, &advice.caveats);
            finding_list::print_findings_section(page, &findings, listing);
        }
    }
    print_remaining_problems(page, advice);
    ranges::print(page, advice);
    print_other_findings(page, advice);
    if page.is_full() {
        print_shutdown_advice(page, &advice.application_changes);
        print_effects(page, &advice.setting_changes);
    }
    // A blank line would push the usual short report off the screen.
    match page.is_full() {
        true => page.block(|page| print_caveats(page, advice)),
        false => print_caveats(page, advice),
    }
}

fn print_caveats(page: &mut Page, advice: &Advice) {
    caveats::print_caveats_section(page, &advice.caveats, &advice.existing_problems, advice.verdict);
}

fn print_fixed_verdict(page: &mut Page, advice: &Advice) {
    let with_changes = match advice.changes.len() {
        0 => "without changes".to_owned(),
        count => format!("with {}", counted(count as u64, "change")),
    };
    let remaining = counted(advice.findings.len() as u64, "problem");
    let minor = minor_suffix(advice.minor);
    let (tone, head) = match (advice.verdict, advice.changes.is_empty()) {
        (Verdict::Holds, _) => (ColorRole::Success, format!("✓ HOLDS {with_changes}: ")),
        (Verdict::Undecided, _) => (ColorRole::Warning, format!("? UNDECIDED {with_changes}: ")),
        (Verdict::Refuted, true) if advice.out_of_time => {
            (ColorRole::Failure, format!("✗ REFUTED, {remaining} left when the time ran out{minor}: "))
        }
        (Verdict::Refuted, true) => (ColorRole::Failure, format!("✗ NO FIX FOUND for {remaining}{minor}: ")),
        (Verdict::Refuted, false) => {
            (ColorRole::Failure, format!("✗ REFUTED {with_changes}, {remaining} left{minor}: "))
        }
    };
    page.verdict(tone, &head, &format!("{}, {}", advice.title(), advice.strategy));
    if let Some(objection) = advice.caveats.objection().filter(|_| advice.verdict == Verdict::Undecided) {
        page.paragraph("  ", &objection);
    }
    print_seeds(page, advice);
    if let Some(figures) = &advice.measured {
        measured::print_figures(page, figures, &advice.caveats, "");
        measured::print_margin(page, figures, advice.verdict);
    }
    invariants::print(page, &advice.invariants);
    if advice.slow_start.seeds > 0 && advice.after.failing == 0 && (page.is_full() || advice.slow_start.failing > 0) {
        page.paragraph("  if pods take up to 60 s to start: ", &failed_seeds_text(&advice.slow_start));
    }
    if let Some(found) = &advice.with_faults {
        let [before, after] = found.merged_counts.map(|flaws| counted(flaws as u64, "flaw"));
        let (residual, runs) =
            (counted(found.residual_risks.len() as u64, "residual risk"), counted(found.runs, "run"));
        let after = match found.verdict {
            Verdict::Undecided => format!("not proven after {runs}"),
            Verdict::Holds | Verdict::Refuted => format!("{after} and {residual} after ({runs})"),
        };
        page.paragraph("  with 1 fault: ", &format!("{before} before; {after}"));
    }
    if advice.out_of_time {
        page.paragraph("  ", "The time budget ran out before the changes were confirmed. Raise --time-budget.");
    }
}

fn print_seeds(page: &mut Page, advice: &Advice) {
    if page.is_full() {
        page.paragraph("  before: ", &summarize_seeds(&advice.before));
        if !advice.changes.is_empty() {
            page.paragraph("  after:  ", &summarize_seeds(&advice.after));
        }
    } else if advice.after.failing == 0 {
        // A pass is as strong as its number of seeds. The findings say more about a failure.
        page.paragraph("  ", &failed_seeds_text(&advice.after));
    }
    if advice.after.failing == 0 && advice.after.lost > 0 {
        page.paragraph("  ", "Requests are still lost, but you have accepted or allowed that.");
    }
    if page.is_full() && !advice.changes.is_empty() && !advice.findings.is_empty() {
        page.paragraph("          ", "nothing fails except what is listed under REMAINS");
    }
}

pub(super) fn failed_seeds_text(results: &SeedResults) -> String {
    format!("{} of {} failed", format_count(results.failing), counted(results.seeds, "seed"))
}

fn summarize_seeds(results: &SeedResults) -> String {
    let at_risk = match results.exposed_s > 0.0 {
        true => format!("requests at risk for up to {}", format_duration(results.exposed_s)),
        false => "no requests lost".to_owned(),
    };
    format!("{}, {at_risk}; the upgrade takes up to {}", failed_seeds_text(results), rough_duration(results.seconds))
}

fn print_remaining_problems(page: &mut Page, advice: &Advice) {
    if !advice.remains.is_empty() {
        page.heading("REMAINS", "problems that no tested change fixes");
    }
    finding_list::print_findings_section(
        page,
        &advice.findings.iter().collect_vec(),
        FindingListOptions::new(ListKind::Remaining, &advice.caveats),
    );
    for limit in advice.remains.iter().filter(|remains| remains.of == LIMIT) {
        page.paragraph("  ", &limit.why);
    }
}

/// Prints the warnings, the accepted findings, and any other finding of `run` whose object is not listed above.
fn print_other_findings(page: &mut Page, advice: &Advice) {
    let listed = advice.fixes.iter().map(|fix| &fix.finding).chain(&advice.findings).collect_vec();
    let objects = listed.iter().map(|finding| &finding.object).collect_set();
    let ids = listed.iter().map(|finding| (&finding.object, &finding.id)).collect_set();
    let mut others = advice.original_findings.iter().collect_vec();
    others.retain(|it| !ids.contains(&(&it.object, &it.id)));
    others.retain(|it| it.accepted || page.is_full() || !objects.contains(&it.object));
    if !others.is_empty() {
        page.heading("ALSO", "found without the changes");
    }
    finding_list::print_findings_section(page, &others, FindingListOptions::new(ListKind::Other, &advice.caveats));
}

fn print_shutdown_advice(page: &mut Page, workloads: &[ObjectName]) {
    if workloads.is_empty() {
        return;
    }
    let names = workloads.iter().map(ObjectName::qualified).collect_vec();
    page.heading("APPLICATION", "what manifests cannot fix");
    let names = abbreviated_list(&names, MAX_WORKLOADS_LISTED_BY_NAME, "more workload");
    let advice = format!(
        "Clients that reuse connections can still lose requests to {names}, unless the server shuts down gracefully. \
         On SIGTERM it must finish in-flight requests, and send Connection: close or GOAWAY before it closes a \
         keep-alive connection."
    );
    page.paragraph("  ", &advice);
}

/// Prints the effect and the cost of each changed scenario key, once per key.
fn print_effects(page: &mut Page, changes: &[SettingChange]) {
    if !changes.is_empty() {
        page.heading("EFFECT", "what each scenario key does and costs");
    }
    let mut shown: Vec<String> = Vec::new();
    for change in changes {
        let key = if change.workload().is_some() { change.key() } else { change.path() };
        if !shown.contains(&key) {
            page.paragraph("  ", &format!("{key}: {}. Cost: {}.", change.setting.effect, change.setting.cost));
            shown.push(key);
        }
    }
}
