//! The report lines that list a verdict's limitations: input that is not simulated, settings that were guessed because
//! the manifests do not give them, and problems that the cluster had before the upgrade.

use super::{assumptions, gaps};
use crate::base::Collect;
use crate::base::words::counted;
use crate::report::layout::page::Page;
use crate::report::layout::parts::{Form, Weight};
use crate::scenario::caveats::gaps::Gap;
use crate::scenario::guesses::FACTS_FILE;
use crate::scenario::guesses::row::Guess;
use crate::sim::result::caveats::{Assumption, Caveats, Coverage};
use crate::sim::result::outcome::Verdict;

const UNUSED: &str = "not used";
const FAILED: &str = "failed, but the runbook went on";
const MAX_LISTED_PROBLEMS: usize = 5;
/// The number of unused inputs, or of failed commands, that a note names.
const MAX_LISTED_ITEMS: usize = 8;
/// The number of unused inputs that a short report names beside findings, which matter more.
const MAX_ASIDE_ITEMS: usize = 2;
/// A report's note about manifest fields that are not simulated lists at most this many of their ids.
const MAX_LISTED_IDS: usize = 5;
/// The most phrases of the coverage line in a short report. An estimate of what fits.
const MAX_LEFT_OUT: usize = 2;

/// Tells the user what to do if the verdict is undecided because some input is not simulated, or because a missing
/// setting was guessed. `None` if neither is the case.
pub(crate) fn undecided_advice(caveats: &Caveats) -> Option<&'static str> {
    caveats.objection()?;
    Some(match caveats.has_open_input() {
        true => "Supply the input that each gap asks for, or ignore it with --accept ID.",
        false => "State the real value of each assumption listed above, or add --accept assumed.",
    })
}

/// Prints the limitations of a verdict: input that is not simulated, settings that were guessed because the manifests
/// do not give them, and problems that the cluster had before the upgrade.
pub(crate) fn print_caveats_section(page: &mut Page, caveats: &Caveats, problems: &[String], verdict: Verdict) {
    print_premises(page, caveats, verdict);
    print_with_gaps(page, caveats, &caveats.input_gaps().collect_vec(), problems, verdict);
}

/// Prints the assumptions that did not change the verdict, and whether requests are judged.
pub(crate) fn print_premises(page: &mut Page, caveats: &Caveats, verdict: Verdict) {
    if let Some(note) = harmless_assumptions_note(caveats, page.is_full()) {
        page.paragraph("  ", &note);
    }
    print_coverage(page, caveats, verdict);
}

/// Says if no workload has clients. A pass and a full report also say if only some have.
pub(crate) fn print_coverage(page: &mut Page, caveats: &Caveats, verdict: Verdict) {
    let is_relevant = page.is_full() || verdict == Verdict::Holds || caveats.coverage.lacks_clients();
    if let Some(note) = coverage_note(caveats).filter(|_| is_relevant) {
        page.paragraph("  ", &note);
    }
}

/// The rest of [`print_caveats_section`], with only some of the gaps.
pub(crate) fn print_with_gaps(
    page: &mut Page,
    caveats: &Caveats,
    gaps: &[&Gap],
    problems: &[String],
    verdict: Verdict,
) {
    let balancer = caveats.assumptions.iter().find(|it| it.id == Guess::ApiBalancer.id());
    if let Some(balancer) = balancer.filter(|_| verdict != Verdict::Refuted) {
        page.paragraph("  ", &format!("assumed, not tested: {}. If not, add {}", balancer.message, balancer.option));
    }
    page.part(Weight::Note, |page, form| print_scope(page, caveats, verdict, form));
    page.part(Weight::Warning, |page, form| print_existing_problems(page, problems, form));
    gaps::print(page, gaps, verdict);
    match page.is_full() {
        true => caveats.assumptions.iter().for_each(|it| print_assumption(page, it, caveats.prompt.is_some())),
        false => page.part(Weight::Assumption, |page, form| assumptions::print_summary(page, caveats, form)),
    }
}

fn print_scope(page: &mut Page, caveats: &Caveats, verdict: Verdict, form: Form) {
    let mut notes = Vec::from_iter(left_out_note(caveats, page.is_full()));
    let most = if form == Form::Long { MAX_LISTED_ITEMS } else { 1 };
    let is_aside = verdict == Verdict::Refuted && !page.is_full();
    let unused = item_note(UNUSED, &caveats.unused, if is_aside { most.min(MAX_ASIDE_ITEMS) } else { most });
    let failed = item_note(FAILED, &caveats.failed_commands, most);
    let lines = if form == Form::Long { usize::MAX } else { 1 };
    notes.extend(unused.iter().chain(&failed).map(|note| page.clip(note, "  ", lines)));
    if form == Form::Line {
        notes.truncate(1);
    }
    notes.iter().for_each(|note| page.paragraph("  ", note));
}

fn print_existing_problems(page: &mut Page, problems: &[String], form: Form) {
    const LABEL: &str = "  before the upgrade: ";
    let shown = match form {
        Form::Long => MAX_LISTED_PROBLEMS,
        Form::Short => 1,
        Form::Line => 0,
    };
    problems.iter().take(shown).for_each(|problem| page.paragraph(LABEL, problem));
    if let more @ 1.. = problems.len().saturating_sub(shown) {
        let count = counted(more as u64, if shown > 0 { "more problem" } else { "problem" });
        page.paragraph(LABEL, &format!("{count}, listed in the JSON result"));
    }
}

/// Prints an assumption that can change the verdict, with the ways to state the real value that no prompt gives.
fn print_assumption(page: &mut Page, assumption: &Assumption, has_prompt: bool) {
    let Some(consequence) = &assumption.consequence else { return };
    let id = assumption.topic.gap_id();
    let accepted = if assumption.accepted { "Accepted" } else { "Id" };
    page.paragraph("ASSUMED  ", &format!("{}. {consequence}. {accepted}: {id}", assumption.message));
    let fact = assumption.fact.as_ref().filter(|_| !has_prompt);
    let Some(fact) = fact else { return page.paragraph("         ", &assumption.option) };
    page.paragraph("         ", &format!("State the real value in {FACTS_FILE}:"));
    fact.lines().for_each(|line| page.line(&format!("           {line}")));
    page.paragraph("         or with ", &assumption.option);
}

/// Returns the limitations of a verdict as `(label, paragraph)` pairs: input that is not simulated, and settings that
/// were guessed because the manifests do not give them.
pub(crate) fn caveat_paragraphs(caveats: &Caveats, verdict: Verdict) -> Vec<(&'static str, String)> {
    let open = caveats.input_gaps().filter(|gap| !gap.accepted).map(|gap| ("Gap", gap.warning()));
    let accepted = caveats.input_gaps().filter(|gap| gap.accepted).map(|gap| ("Accepted gap", gap.located_message()));
    let describe = if caveats.prompt.is_some() { Assumption::doubt } else { Assumption::warning };
    let assumed = caveats.assumptions.iter().filter_map(describe).map(|warning| ("Assumed", warning));
    let notes = harmless_assumptions_note(caveats, true).into_iter().chain(scope_notes(caveats, verdict));
    let notes = notes.map(|note| ("Scope", note));
    open.chain(accepted).chain(assumed).chain(notes).collect_vec()
}

/// Names the assumed values that did not change the verdict. Unless `lists_all`, that is only the strategy, which a
/// report's heading shows as if it were known.
fn harmless_assumptions_note(caveats: &Caveats, lists_all: bool) -> Option<String> {
    let is_listed = |it: &&Assumption| lists_all || it.id == Guess::Strategy.id();
    let harmless = caveats.assumptions.iter().filter(|assumption| assumption.consequence.is_none()).filter(is_listed);
    let topic = |assumption: &Assumption| match assumption.values.get("name") {
        Some(name) => format!("{} {} (change with --strategy)", assumption.id, name.trim_matches('"')),
        None => assumption.id.to_owned(),
    };
    let mut topics = harmless.map(topic).collect_vec();
    topics.dedup();
    let has_facts = lists_all && caveats.assumptions.iter().any(|assumption| assumption.fact.is_some());
    let help = if has_facts { "; see `rollproof guide facts`" } else { "" };
    (!topics.is_empty()).then(|| format!("assumed: {}{help}", topics.join(", ")))
}

/// Returns one-line notes on what the verdict does not cover: workloads without clients, and input that is not used or
/// not simulated.
fn scope_notes(caveats: &Caveats, verdict: Verdict) -> Vec<String> {
    let mut notes = Vec::from_iter(coverage_note(caveats));
    notes.extend(item_note(UNUSED, &caveats.unused, MAX_LISTED_ITEMS));
    notes.extend(item_note(FAILED, &caveats.failed_commands, MAX_LISTED_ITEMS));
    let gaps = caveats.input_gaps().collect_vec();
    if verdict == Verdict::Refuted && !gaps.is_empty() {
        let ids = gaps.iter().take(MAX_LISTED_IDS).map(|gap| gap.id.as_str()).collect_vec();
        let more = if gaps.len() > MAX_LISTED_IDS { " and more" } else { "" };
        let gaps = counted(gaps.len() as u64, "gap");
        notes
            .push(format!("{gaps} (input that is not simulated) could hide more violations: {}{more}", ids.join(", ")));
    }
    notes
}

fn left_out_note(caveats: &Caveats, is_full: bool) -> Option<String> {
    let shown = if is_full { caveats.left_out.len() } else { caveats.left_out.len().min(MAX_LEFT_OUT) };
    let more = (shown < caveats.left_out.len()).then(|| format!("{} more", caveats.left_out.len() - shown));
    let phrases = caveats.left_out[..shown].iter().cloned().chain(more).collect_vec();
    (shown > 0).then(|| format!("coverage: {}", phrases.join("; ")))
}

fn coverage_note(caveats: &Caveats) -> Option<String> {
    if let Some(reason) = caveats.coverage.why_idle() {
        return Some(format!("no requests are judged, because {reason}"));
    }
    let Coverage { workloads, with_clients, .. } = caveats.coverage;
    let lack = caveats.coverage.what_the_rest_lack();
    // The author of a hand-written scenario already knows which workloads have clients.
    (with_clients < workloads && caveats.has_imported_guess())
        .then(|| format!("requests are judged for {with_clients} of {workloads} workloads; the rest have {lack}"))
}

/// A list with at most `most` names. `None` if it is empty.
fn item_note(label: &str, items: &[String], most: usize) -> Option<String> {
    let (shown, rest) = items.split_at(items.len().min(most));
    match (shown.join(", "), rest.len()) {
        (_, 0) if shown.is_empty() => None,
        (names, 0) => Some(format!("{label}: {names}")),
        (names, more) => Some(format!("{label}: {names}, and {more} more in the JSON result")),
    }
}
