//! Terminal report of `compare`: the recommendation, tables of metrics, and an explanation for each variant.

use super::gate_text;
use crate::base::words::abbreviated_list;
use crate::base::{Collect, DynSort, VecMap};
use crate::observe::laws;
use crate::prove::compare::{Comparison, VariantResult};
use crate::prove::finding_sort_key;
use crate::prove::ranking::NoWinner;
use crate::report::layout::look::{DEFAULT_COLUMNS, Detail, TerminalStyle};
use crate::report::layout::page::{ColorRole, Page};
use crate::report::safe::{self, padded};
use crate::report::sections::compare_content::{self as content, MetricColumn, MetricTable, VariantStatus};
use crate::report::sections::{caveats, finding_list, winner};
use crate::sim::findings::Finding;
use crate::sim::outcome::Verdict;

/// The numbers of variants with which the columns that do not fit get a second table. The report of fewer keeps to one
/// screen, and that of more to 40 lines. An estimate.
const ROWS_FOR_SECOND_TABLE: std::ops::RangeInclusive<usize> = 3..=4;

/// The number of spaces before a table and between its columns.
const SPACES_BETWEEN_COLUMNS: usize = 2;
/// The most findings that the short report lists, and the most warnings and accepted findings.
const MAX_LISTED_FINDINGS: usize = 5;
/// The most variants that the short report names for one finding.
const MAX_NAMED_VARIANTS: usize = 3;

/// Renders the report of a comparison in lines of at most 80 columns.
pub fn render(comparison: &Comparison, color: bool) -> String {
    within(comparison, DEFAULT_COLUMNS, color)
}

/// Renders the report of a comparison for a terminal that is `columns` wide. Pass 0 if the width is unknown.
pub fn within(comparison: &Comparison, columns: usize, color: bool) -> String {
    print_report(comparison, TerminalStyle { color, columns }, Detail::Full).finish()
}

/// Renders the report as the command prints it.
pub(crate) fn screen(comparison: &Comparison, style: TerminalStyle, detail: Detail) -> String {
    gate_text::finish_before(print_report(comparison, style, detail), comparison.gate.as_ref())
}

fn print_report(comparison: &Comparison, style: TerminalStyle, detail: Detail) -> Page {
    let columns = if style.columns == 0 { DEFAULT_COLUMNS } else { style.columns.max(style.clamped_columns()) };
    let mut page = Page::with_width(columns, style.color).with_detail(detail);
    print_recommendation(&mut page, comparison);
    let (summary, further) = content::summary_table(comparison);
    let main_table = if page.is_full() { content::ranking_metrics_table(comparison) } else { summary };
    let mut tables = vec![main_table, content::rollback_table(comparison), content::risk_table(comparison)];
    if page.is_full() {
        let further = [
            content::costs_table,
            content::disruption_table,
            content::safety_margins_table,
            content::same_seed_comparison_table,
        ];
        tables.extend(further.map(|table| table(comparison)));
    }
    let metrics_width = tables.iter().map(|table| column_widths(table).iter().sum::<usize>()).max().unwrap_or_default();
    let mut names = comparison.rows.iter().map(|row| safe::escaped(&row.label).into_owned()).collect_vec();
    // If a scenario's name is too long to fit beside the metrics, list the names separately and label the table rows
    // `#1`, `#2` and so on, instead of truncating.
    if names.iter().any(|name| SPACES_BETWEEN_COLUMNS + safe::columns(name) + metrics_width > columns) {
        names = (1..=names.len()).map(|rank| format!("#{rank}")).collect_vec();
        print_ranking(&mut page, comparison, &names);
    }
    if !page.is_full() {
        let name_width = names.iter().map(|name| safe::columns(name)).max().unwrap_or_default();
        let rest = add_fitting(&mut tables[0], further, columns.saturating_sub(SPACES_BETWEEN_COLUMNS + name_width));
        if ROWS_FOR_SECOND_TABLE.contains(&names.len()) {
            tables.insert(
                1,
                MetricTable { title: "Further results", note: String::new(), first_row_index: 0, columns: rest },
            );
        }
    }
    for table in tables.iter().filter(|table| !table.columns.is_empty()) {
        print_table(&mut page, comparison, table, &names);
    }
    if page.is_full() {
        print_variant_details(&mut page, comparison);
        print_setup(&mut page, comparison);
        page.reproduce_command("reproduce:", &comparison.command);
    } else {
        page.block(|page| print_findings(page, comparison));
        let warnings = content::variant_warnings(comparison);
        page.block(|page| warnings.iter().for_each(|warning| page.paragraph("  warning: ", warning)));
        content::search_note(comparison).iter().for_each(|note| page.paragraph("  note: ", note));
        page.next_steps(&[next_step(comparison).to_owned()], &[]);
    }
    page
}

/// Adds each of `columns` with which the table is at most `room` wide, and returns the others.
fn add_fitting(table: &mut MetricTable, columns: Vec<MetricColumn>, room: usize) -> Vec<MetricColumn> {
    let mut rest = Vec::new();
    for column in columns {
        table.columns.push(column);
        if column_widths(table).iter().sum::<usize>() > room {
            rest.extend(table.columns.pop());
        }
    }
    rest
}

/// Prints each finding of any variant in one entry, with the variants that have it unless all do.
fn print_findings<'c>(page: &mut Page, comparison: &'c Comparison) {
    let fold = |row: &'c VariantResult| finding_list::fold_groups(&row.findings.iter().collect_vec());
    let folded = comparison.rows.iter().map(fold).collect_vec();
    let mut variants: VecMap<_, (&Finding, Vec<&str>)> = VecMap::new();
    for (row, findings) in comparison.rows.iter().zip(&folded) {
        for finding in findings.iter().map(AsRef::<Finding>::as_ref) {
            // Every tool that stops has the same id, but its own error. So has every variant's value of a measure.
            let is_stop = finding.invariant == laws::COMPLETION && finding.workload.is_none();
            let error = Some(&finding.problem).filter(|_| is_stop || finding.breach.is_some());
            let key = (finding.accepted, finding.severity, &finding.id, &finding.object, error);
            let (largest, labels) = variants.entry(key).or_insert((finding, Vec::new()));
            if finding.downtime_s > largest.downtime_s {
                *largest = finding;
            }
            labels.push(&row.label);
            labels.dedup();
        }
    }
    let mut entries = variants.into_values().collect_vec();
    entries.dyn_sort_by_key(|(finding, _)| finding_sort_key(finding));
    let (open, mild): (Vec<_>, Vec<_>) = entries.into_iter().partition(|(finding, _)| !finding.accepted);
    for group in [open, mild] {
        for (finding, labels) in group.iter().take(MAX_LISTED_FINDINGS) {
            let (tone, label) = finding_list::severity_label(finding);
            let only = match labels.len() == comparison.rows.len() {
                true => String::new(),
                false => format!(" ({})", abbreviated_list(labels, MAX_NAMED_VARIANTS, "more variant")),
            };
            page.styled_paragraph(tone, label, &format!("{}{only}", finding.title()));
        }
        page.append_omitted_count("        ", group.len().saturating_sub(MAX_LISTED_FINDINGS), " with --full");
    }
}

fn next_step(comparison: &Comparison) -> &'static str {
    if let Some(advice) = caveats::undecided_advice(&comparison.caveats) {
        return advice;
    }
    match comparison.no_winner {
        _ if comparison.verdict() == Verdict::Undecided => "Resolve the problem named above, and compare again.",
        None if comparison.failure_rate.is_none() => "Add --faults 1 to rank the variants by their risk under a fault.",
        None => "Check the winner's capacity, cost and safety margins.",
        Some(NoWinner::Tie) => "Choose by capacity, cost and safety margins.",
        Some(NoWinner::LessAvailable) => "Choose by the kind of downtime that matters more to you.",
        Some(NoWinner::NotCompleted | NoWinner::ObjectivesNotMet) => {
            "Find fixes with `rollproof advise`, and compare again."
        }
        Some(NoWinner::DilutedLoss) => "State objective.max_lost as a number, and compare again.",
        Some(NoWinner::FaultMissed | NoWinner::RiskNotMeasured | NoWinner::RollbackIgnored | NoWinner::OwnGap) => {
            "Resolve the warning above, and compare again."
        }
    }
}

fn print_variant_details(page: &mut Page, comparison: &Comparison) {
    page.heading("WHY", "");
    for row in &comparison.rows {
        page.styled_line(ColorRole::Heading, &format!("  {}", row.name), "");
        for line in content::variant_detail_lines(row, comparison.seeds) {
            page.paragraph(if line.starts_with(' ') { "      " } else { "    " }, &line);
        }
    }
}

fn print_recommendation(page: &mut Page, comparison: &Comparison) {
    if comparison.verdict() == Verdict::Undecided {
        page.verdict(ColorRole::Warning, "? UNDECIDED: ", content::why_undecided(comparison));
    }
    let headline = winner::comparison_headline(comparison);
    page.verdict(ColorRole::Heading, &format!("{}: ", comparison.title()), &headline);
    winner::ranking_reason_sentences(comparison).iter().for_each(|sentence| page.paragraph("  ", sentence));
    if let Some((from, to)) = comparison.versions.filter(|(from, to)| from != to) {
        page.paragraph("  ", &format!("The upgrade is from Kubernetes {from} to {to}."));
    }
    let place = if page.is_full() { "below" } else { "by --full" };
    winner::ranking_warnings_listed(comparison, place).iter().for_each(|sentence| page.paragraph("  ! ", sentence));
    caveats::print_caveats_section(page, &comparison.caveats, &comparison.existing_problems, comparison.verdict());
}

fn print_ranking(page: &mut Page, comparison: &Comparison, rank_labels: &[String]) {
    page.heading("RANKING", "");
    let width = rank_labels.last().map_or(0, String::len);
    for (index, (row, number)) in comparison.rows.iter().zip(rank_labels).enumerate() {
        let status = VariantStatus::for_ranked_variant(comparison, index).short_label(row);
        page.paragraph(&format!("  {number:<width$}  "), &format!("{} ({status})", row.label));
    }
}

fn column_widths(table: &MetricTable) -> Vec<usize> {
    let widest =
        |column: &MetricColumn| column.cells.iter().map(String::len).fold(column.short_heading.len(), usize::max);
    table.columns.iter().map(|column| widest(column) + SPACES_BETWEEN_COLUMNS).collect_vec()
}

fn print_table(page: &mut Page, comparison: &Comparison, table: &MetricTable, names: &[String]) {
    let (widths, name_width) =
        (column_widths(table), names.iter().map(|name| safe::columns(name)).max().unwrap_or_default());
    let line = |name: &str, cells: &[&str]| {
        let cells: String = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:>width$}")).collect();
        format!("  {}{cells}", padded(name, name_width))
    };
    page.heading(&table.title.to_uppercase(), "");
    let headings = table.columns.iter().map(|column| column.short_heading).collect_vec();
    page.styled_line(ColorRole::Dim, &line("", &headings), "");
    let (refuted, others): (Vec<_>, Vec<_>) =
        table.rows().partition(|(index, _)| comparison.rows[*index].verdict == Verdict::Refuted);
    for (index, cells) in others {
        page.line(&line(&names[index], &cells));
    }
    if !refuted.is_empty() {
        page.styled_line(ColorRole::Dim, "  refuted:", "");
    }
    for (index, cells) in refuted {
        page.line(&line(&names[index], &cells));
    }
    if page.is_full() {
        page.paragraph("  ", &table.column_definitions_text(|column| column.short_heading));
    }
}

fn print_setup(page: &mut Page, comparison: &Comparison) {
    if !comparison.differences.is_empty() {
        page.heading("DIFFERENCES", "that you did not choose");
    }
    for difference in &comparison.differences {
        page.line(&format!("  {}", difference.key));
        page.paragraph("    ", &difference.message);
    }
    page.heading("ASSUMPTIONS", "");
    page.paragraph("  ", &content::ranking_method_text(comparison));
    for (label, text) in content::comparison_setup_notes(comparison) {
        page.paragraph(&format!("  {}: ", label.to_lowercase()), &text);
    }
}
