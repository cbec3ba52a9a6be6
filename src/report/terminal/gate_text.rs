//! The lines that follow the report of `run` or `prove` with `--baseline` or `--fail-on`.

use crate::base::Collect;
use crate::report::layout::look::{Detail, TerminalStyle};
use crate::report::layout::page::{ColorRole, Page};
use crate::sim::result::gate::{Gate, GateResult, Status};

/// The most findings that are listed, which is about one screen.
const MAX_LISTED_FINDINGS: usize = 20;
/// The most findings and notes that follow a short report, and the most lines of each.
const MAX_SHORT_FINDINGS: usize = 4;
const MAX_SHORT_NOTES: usize = 2;
const MAX_SHORT_LINES: usize = 6;

/// Finishes a report, which leaves room for the lines of its gate.
pub(super) fn finish_before(mut page: Page, gate: Option<&Gate>) -> String {
    let Some(gate) = gate else { return page.finish_for_screen() };
    let style = TerminalStyle { color: false, columns: page.columns() };
    page.reserve(render(gate, style, page.detail()).lines().count());
    page.finish()
}

/// Lists the differences from the baseline. The gate's result comes last, where a CI log ends.
pub(crate) fn render(gate: &Gate, style: TerminalStyle, detail: Detail) -> String {
    let mut page = Page::new(style);
    let most = if detail == Detail::Full { MAX_LISTED_FINDINGS } else { MAX_SHORT_FINDINGS };
    page.blank_line();
    let listed = gate.findings.iter().filter(|it| it.fails || !matches!(it.status, Status::Known | Status::Open));
    let listed = listed.collect_vec();
    for finding in listed.iter().take(most) {
        let tone = match finding.status {
            _ if finding.fails => ColorRole::Failure,
            Status::Open | Status::New | Status::Worse | Status::Rare => ColorRole::Warning,
            Status::Fixed => ColorRole::Success,
            Status::Unseen | Status::Known => ColorRole::Dim,
        };
        let label = format!("{:8}", finding.status.name().to_uppercase());
        let is_tolerated = finding.status.counts() && !finding.fails && finding.severity > gate.fail_on;
        let remark = if is_tolerated { format!(" (below {})", gate.fail_on.name()) } else { String::new() };
        page.styled_paragraph(tone, &label, &format!("{}: {}{remark}", finding.id, finding.detail));
    }
    page.append_omitted_count("        ", listed.len().saturating_sub(most), " in the JSON result");
    print_remarks(&mut page, gate, detail);
    let (tone, label) = match gate.result {
        GateResult::Passes if gate.is_partial_update => (ColorRole::Warning, "? NOT FULLY TESTED: "),
        GateResult::Passes => (ColorRole::Success, "✓ GATE PASSES: "),
        GateResult::Fails => (ColorRole::Failure, "✗ GATE FAILS: "),
        GateResult::Undecided => (ColorRole::Warning, "? GATE UNDECIDED: "),
    };
    page.styled_line(tone, label, &gate.reason);
    page.finish()
}

/// A short report says what is unknown only if that decides the gate, and only the first of it.
fn print_remarks(page: &mut Page, gate: &Gate, detail: Detail) {
    const UNKNOWN: &str = "UNKNOWN ";
    let (most_unknown, most_notes, most_lines) = match detail {
        Detail::Full => (usize::MAX, usize::MAX, usize::MAX),
        Detail::Short(_) => (1, MAX_SHORT_NOTES, MAX_SHORT_LINES),
    };
    if detail == Detail::Full || gate.result != GateResult::Fails {
        for line in gate.undecided.iter().take(most_unknown) {
            page.styled_paragraph(ColorRole::Warning, UNKNOWN, &page.clip(line, UNKNOWN, most_lines));
        }
        page.append_omitted_count("        ", gate.undecided.len().saturating_sub(most_unknown), " with --full");
    }
    gate.notes.iter().take(most_notes).for_each(|note| page.paragraph("  note: ", note));
    page.append_omitted_count("        ", gate.notes.len().saturating_sub(most_notes), " with --full");
}
