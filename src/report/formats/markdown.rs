//! A summary for a pull request, in GitHub's Markdown.

use super::{Format, RenderedResult, ResultOrigin, reproduce};
use crate::base::words::{format_count, format_duration, instant};
use crate::base::{Collect, first_some};
use crate::config::escaped;
use crate::observe::chain::ChainLine;
use crate::prove::report::Proof;
use crate::report::layout::page::minor_suffix;
use crate::report::sections::end_state::upgrade_result_label;
use crate::report::sections::finding::finding;
use crate::report::sections::hints::suggested_next_steps;
use crate::report::sections::rows::{Row, Rows, Standing};
use crate::report::sections::scorecard::Scorecard;
use crate::report::sections::{answer, caveats, headline, pool_times, reasons, risk_text, runs};
use crate::sim::result::answers::Prompt;
use crate::sim::result::caveats::Caveats;
use crate::sim::result::gate::{Gate, GateFinding, GateResult, Status};
use crate::sim::result::outcome::{Outcome, Verdict};

pub(crate) static FORMAT: Format = Format {
    name: "markdown",
    file: "summary.md",
    about: "Markdown summary for a pull request comment or a CI job summary",
    of_proofs: true,
    render: render_markdown_summary,
};

/// The most characters of a pull request comment. Source: GitHub's error "Body is too long (maximum is 65536
/// characters)". The parts of a summary are measured in bytes, of which there are at least as many.
const COMMENT_LIMIT: usize = 65_536;
/// The room for the open findings, and for each other part of the summary, of which there are at most seven. The
/// rest is left for headings.
const FINDINGS_BYTES: usize = COMMENT_LIMIT * 3 / 8;
const PART_BYTES: usize = COMMENT_LIMIT / 12;
const TABLE_HEADER: [&str; 2] = ["| Severity | Object | Problem | Cause | Fix |", "|---|---|---|---|---|"];
/// The maximum number of invariant violations that the Markdown summary lists. The rest are only counted.
const MAX_LISTED_VIOLATIONS: usize = 5;

fn render_markdown_summary(result: RenderedResult<'_>, origin: ResultOrigin<'_>) -> Option<String> {
    let summary = match result {
        RenderedResult::Run(outcome, _) => Summary::of_run(outcome),
        RenderedResult::Proof(proof) => Summary::of_proof(proof),
    };
    let mut parts = result.gate().map_or_else(|| summary.parts(), |gate| summary.parts_with_gate(gate));
    let command = fitted(vec![format!("    {}", escaped(origin.command))], PART_BYTES);
    parts.extend([vec!["Reproduce:".to_owned()], command]);
    let parts = parts.iter().map(|lines| lines.join("\n").trim_matches('\n').to_owned());
    Some(parts.filter(|part| !part.is_empty()).collect_vec().join("\n\n") + "\n")
}

/// Lines of Markdown that an empty line separates from the next part.
type Part = Vec<String>;

/// What the summaries of a run and of a proof have in common.
struct Summary<'a> {
    name: &'a str,
    verdict: Verdict,
    is_minor: bool,
    sentence: Option<String>,
    scorecard: Part,
    rows: Rows<'a>,
    caveats: Part,
    /// How to state the real values of the assumptions.
    prompt: Part,
    details: Part,
}

impl<'a> Summary<'a> {
    fn of_run(outcome: &'a Outcome) -> Summary<'a> {
        let closest = outcome.worst.closest.as_ref().filter(|_| outcome.verdict == Verdict::Holds);
        let margin = closest.map(|usage| escape_md(&usage.describe_margin()));
        let unknowns = outcome.caveats.holds_on_guesses.then(|| finding(outcome));
        Summary {
            name: outcome.title(),
            verdict: outcome.verdict,
            is_minor: outcome.minor,
            sentence: first_some([headline::of_run(outcome), margin, unknowns]).map(|sentence| format!("{sentence}.")),
            scorecard: Vec::new(),
            rows: Rows::of_run(outcome),
            caveats: fitted(caveat_lines(&outcome.caveats, outcome.verdict), PART_BYTES),
            prompt: prompt_lines(&outcome.caveats),
            details: run_detail_lines(outcome),
        }
    }

    fn of_proof(proof: &'a Proof) -> Summary<'a> {
        Summary {
            name: proof.title(),
            verdict: proof.verdict,
            is_minor: proof.minor,
            sentence: Some(escape_md(&answer::sentence(proof))),
            scorecard: fitted(Scorecard::of(proof).as_ref().map(scorecard_lines).unwrap_or_default(), PART_BYTES),
            rows: Rows::of_proof(proof),
            caveats: fitted(caveat_lines(&proof.caveats, proof.verdict), PART_BYTES),
            prompt: prompt_lines(&proof.caveats),
            details: proof_detail_lines(proof),
        }
    }

    fn parts(&self) -> Vec<Part> {
        let word = match self.verdict {
            Verdict::Holds => "✅ holds",
            Verdict::Refuted => "❌ refuted",
            Verdict::Undecided => "❔ undecided",
        };
        let rows = self.rows.findings().map(|(row, finding)| harm_row(row, finding.label(), &row.problem));
        vec![
            vec![format!("### {}: {word}{}", escape_md(self.name), minor_suffix(self.is_minor))],
            Vec::from_iter(self.sentence.clone()),
            self.scorecard.clone(),
            table(rows.collect_vec()),
            self.caveats.clone(),
            self.prompt.clone(),
            fitted(self.details.clone(), FINDINGS_BYTES),
        ]
    }

    /// The gate's result, what has changed, and then the rest, folded.
    fn parts_with_gate(&self, gate: &Gate) -> Vec<Part> {
        let result = match gate.result {
            GateResult::Passes => "✅ gate passes",
            GateResult::Fails => "❌ gate fails",
            GateResult::Undecided => "❔ gate undecided",
        };
        let verdict = match self.verdict {
            Verdict::Holds => "holds",
            Verdict::Refuted => "is refuted",
            Verdict::Undecided => "is undecided",
        };
        let with_status = |statuses: &'static [Status]| gate.findings.iter().filter(|it| statuses.contains(&it.status));
        let new =
            with_status(&[Status::Open, Status::New, Status::Worse, Status::Rare]).map(|it| self.row(it)).collect_vec();
        let title = if with_status(&[Status::Open]).next().is_some() { "Findings" } else { "New findings" };
        let item =
            |id: &str, remark: &str, detail: &str| format!("- **{}**{remark}: {}", escape_md(id), escape_md(detail));
        let items = |status, remark| with_status(status).map(move |it| item(&it.id, remark, &it.detail));
        let fixed = items(&[Status::Fixed], "").collect_vec();
        let accepted = self.rows.findings().filter(|(row, _)| row.standing == Standing::Accepted);
        let known = items(&[Status::Known], "").chain(items(&[Status::Unseen], " (not seen)"));
        let known = known.chain(accepted.map(|(row, _)| item(row.id, " (accepted)", &row.problem))).collect_vec();
        let remarks = [("Unknown", &gate.undecided), ("Note", &gate.notes)].into_iter();
        let remarks =
            remarks.flat_map(|(label, all)| all.iter().map(move |it| format!("- **{label}**: {}", escape_md(it))));
        let heading =
            |title: &str, count: usize| Vec::from_iter((count > 0).then(|| format!("#### {title} ({count})")));
        vec![
            vec![format!("### {}: {result}; the plan {verdict}{}", escape_md(self.name), minor_suffix(self.is_minor))],
            vec![format!("**Gate**: {}.", escape_md(&gate.reason))],
            fitted(remarks.collect_vec(), PART_BYTES),
            self.prompt.clone(),
            heading(title, new.len()),
            table(new),
            heading("Fixed findings", fixed.len()),
            fitted(fixed, PART_BYTES),
            folded(&format!("Known and accepted findings ({})", known.len()), fitted(known, PART_BYTES)),
            folded("Gaps and assumptions", self.caveats.clone()),
            folded("Details", fitted(self.details.clone(), PART_BYTES)),
        ]
    }

    fn row(&self, judged: &GateFinding) -> String {
        let mark = if judged.fails { "❌ " } else { "" };
        let has_remark = matches!(judged.status, Status::Worse | Status::Rare);
        let remark = if has_remark { format!(" ({})", judged.status.name()) } else { String::new() };
        let label = format!("{mark}{}{remark}", judged.severity.name());
        match self.rows.about(judged) {
            Some(row) => harm_row(row, &label, &judged.detail),
            None => table_row(&label, &judged.id, None, [&judged.detail, "", ""]),
        }
    }
}

fn harm_row(row: &Row<'_>, label: &str, problem: &str) -> String {
    let object = row.object.map_or_else(|| row.id.to_owned(), ToString::to_string);
    table_row(label, &object, row.location, [problem, &row.cause, &row.fix])
}

fn table_row(label: &str, object: &str, location: Option<&str>, cells: [&str; 3]) -> String {
    let location = location.map_or(String::new(), |at| format!("<br>{}", escape_md(at)));
    format!("| {label} | **{}**{location} | {} |", escape_md(object), cells.map(escape_md).join(" | "))
}

/// A table of findings, or nothing if there are no rows.
fn table(rows: Vec<String>) -> Part {
    let header = TABLE_HEADER.map(str::to_owned).into_iter().filter(|_| !rows.is_empty()).collect_vec();
    [header, fitted(rows, FINDINGS_BYTES)].concat()
}

/// The first lines that fit into `bytes`, and the number of the others.
fn fitted(mut lines: Vec<String>, bytes: usize) -> Part {
    let mut used = 0;
    let fits = |line: &&String| {
        used += line.len() + 1;
        used <= bytes
    };
    let kept = lines.iter().take_while(fits).count();
    if let omitted @ 1.. = lines.len() - kept {
        lines.truncate(kept);
        lines.extend([String::new(), format!("and {omitted} more; see result.json")]);
    }
    lines
}

/// A part that the reader must open, or nothing if it is empty.
fn folded(title: &str, lines: Part) -> Part {
    let body = lines.join("\n");
    let body = body.trim_matches('\n');
    Vec::from_iter((!body.is_empty()).then(|| format!("<details><summary>{title}</summary>\n\n{body}\n\n</details>")))
}

fn run_detail_lines(outcome: &Outcome) -> Vec<String> {
    let requests = &outcome.requests;
    let mut lines = vec!["| | |".to_owned(), "|---|---|".to_owned()];
    let mut row = |key: &str, value: String| lines.push(format!("| {key} | {value} |"));
    row("Strategy", escape_md(&outcome.strategy));
    row("Runs", runs::scope(outcome));
    row("Figures below", escape_md(&runs::name(outcome)));
    let result = upgrade_result_label(outcome.upgrade.result);
    row("Upgrade", format!("{result} after {}", format_duration(outcome.upgrade.seconds)));
    if let Some(seconds) = outcome.upgrade.window_overrun_s {
        row("Overrun", format!("the upgrade {}", pool_times::overrun_phrase(seconds)));
    }
    row("Requests", format!("{} sent, {} lost", format_count(requests.sent), format_count(requests.lost)));
    if let Some(seconds) = requests.most_downtime_s() {
        row("Downtime", format_duration(seconds));
    }
    for (cause, lost) in &requests.by_cause {
        row(&format!("Lost: {}", escape_md(cause)), format_count(*lost));
    }
    let reasons = reasons::reasons_without_caveats(outcome);
    if !reasons.is_empty() {
        lines.push(String::new());
    }
    let reason_lines = |reason: &crate::sim::result::outcome::Reason| {
        let head = format!(
            "- **{}** at {}: {}",
            escape_md(&reason.invariant),
            instant(reason.at_s),
            escape_md(&reason.message)
        );
        [vec![head], if outcome.findings.is_empty() { causal_chain_lines(&reason.cause) } else { Vec::new() }].concat()
    };
    lines.extend(reasons.iter().take(MAX_LISTED_VIOLATIONS).flat_map(reason_lines));
    if let Some(more) = reasons.len().checked_sub(MAX_LISTED_VIOLATIONS).filter(|more| *more > 0) {
        lines.push(format!("- and {more} more"));
    }
    if outcome.caveats.prompt.is_none() {
        lines.extend(next_steps_lines(&suggested_next_steps(outcome)));
    }
    lines
}

/// A list of the verdict's limitations, such as input that is not simulated.
fn caveat_lines(caveats: &Caveats, verdict: Verdict) -> Vec<String> {
    let paragraphs = caveats::caveat_paragraphs(caveats, verdict);
    paragraphs.iter().map(|(label, paragraph)| format!("- **{label}**: {}", escape_md(paragraph))).collect_vec()
}

/// The lines to paste are an indented code block, which no text can end.
pub(in crate::report) fn prompt_lines(caveats: &Caveats) -> Part {
    let Some(prompt) = &caveats.prompt else { return Vec::new() };
    let mut lines = vec![format!("**Next**: {}", escape_md(&prompt.lead)), String::new()];
    lines.extend(prompt.lines.iter().map(|line| format!("    {}", escaped(line))));
    if !prompt.command.is_empty() {
        let then = ["", Prompt::THEN, ""].into_iter().filter(|_| !prompt.lines.is_empty());
        lines.extend(then.map(str::to_owned));
        lines.push(format!("    {}", reproduce(&prompt.command)));
    }
    lines.extend([String::new(), escape_md(&prompt.remarks.join(" "))]);
    fitted(lines, PART_BYTES)
}

fn causal_chain_lines(cause: &[ChainLine]) -> Vec<String> {
    cause.iter().map(|line| format!("  1. {}", escape_md(&line.at_depth(0).with_clock()))).collect_vec()
}

fn next_steps_lines(steps: &[String]) -> Vec<String> {
    let heading = ["", "Next steps:", ""].into_iter().filter(|_| !steps.is_empty()).map(str::to_owned);
    heading.chain(steps.iter().map(|step| format!("- {}", escape_md(step)))).collect_vec()
}

fn scorecard_lines(card: &Scorecard) -> Vec<String> {
    let line = |label: &str, cells: &[String]| {
        let cells = cells.iter().map(|cell| escape_md(cell)).collect_vec();
        format!("| {} | {} |", escape_md(label), cells.join(" | "))
    };
    let mut lines = vec![line("", &card.headings), format!("|---|{}", "---|".repeat(card.headings.len()))];
    for row in &card.rows {
        lines.push(line(&row.label, &row.cells.iter().map(|cell| cell.signed()).collect_vec()));
    }
    lines
}

fn proof_detail_lines(proof: &Proof) -> Vec<String> {
    let mut lines =
        vec!["| faults injected | method | runs | failed runs |".to_owned(), "|--:|---|--:|--:|".to_owned()];
    for stage in &proof.stages {
        let (runs, refuted) = (format_count(stage.tally.runs), format_count(stage.tally.refuted));
        lines.push(format!("| {} | {} | {runs} | {refuted} |", stage.faults, stage.method.name()));
    }
    lines.extend(proof_risk_markdown_lines(proof));
    lines.extend(proof.undecided.iter().map(|why| format!("- {}", escape_md(why))));
    if let Some(found) = &proof.counterexample {
        lines.push(String::new());
        lines.push(format!("- **{}** violated with seed {}", escape_md(&found.invariant), found.plans_own.seed));
        lines.extend(found.plans_own.faults.iter().map(|fault| format!("  - fault: {}", escape_md(fault))));
        lines.extend(causal_chain_lines(&found.plans_own.chain));
    }
    if proof.caveats.prompt.is_none() {
        lines.extend(next_steps_lines(&proof.next));
    }
    lines
}

/// Markdown lines with a proof's verdict for each number of faults, and the avoidable and unavoidable harm from faults
/// that it found. Starts with an empty line.
fn proof_risk_markdown_lines(proof: &Proof) -> Vec<String> {
    let item = |label: &str, body: &str| format!("- **{label}**: {}", escape_md(body));
    let mut lines = vec![String::new()];
    for level in &proof.levels {
        lines.push(item(&risk_text::fault_count_label(level.faults), &risk_text::fault_count_result_summary(level)));
    }
    lines.extend(risk_text::total_chance(proof).map(|text| item(&risk_text::total_label(proof), &text)));
    lines.extend(risk_text::standing_risks(proof).map(|text| item("Even without an upgrade", &text)));
    lines.extend(risk_text::skipped_faults_note(proof).map(|note| item("Scope", &note)));
    for (label, risks) in [("Flaw", &proof.risks.merged_flaws()), ("Residual risk", &proof.risks.residual_risks)] {
        for risk in risks {
            lines.push(item(label, &risk.title));
            for (label, body) in risk_text::flaw_details(risk) {
                lines.push(format!("  - {label}: {}", escape_md(&body)));
            }
        }
    }
    lines.extend(risk_text::fault_rate_footnote(proof).map(|note| item("Scope", &note)));
    lines
}

/// Escapes text so that Markdown does not treat any of it as markup, a link, a mention or the end of a table cell.
pub(in crate::report) fn escape_md(text: &str) -> String {
    let mut safe = String::new();
    for c in escaped(text).chars() {
        match c {
            '<' => safe.push_str("&lt;"),
            '>' => safe.push_str("&gt;"),
            '&' => safe.push_str("&amp;"),
            '\\' | '`' | '*' | '_' | '{' | '}' | '[' | ']' | '(' | ')' | '#' | '!' | '|' | '~' => {
                safe.push('\\');
                safe.push(c);
            }
            // Put a zero-width space after `@`, so that GitHub does not treat `@name` as a mention of a user.
            '@' => safe.push_str("@\u{200b}"),
            _ => safe.push(c),
        }
    }
    safe
}
