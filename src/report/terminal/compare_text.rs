//! Terminal report of `compare`: the recommendation, tables of metrics, and an explanation for each variant.

use crate::base::Collect;
use crate::prove::compare::Comparison;
use crate::report::layout::look::{DEFAULT_COLUMNS, TerminalStyle};
use crate::report::layout::page::{ColorRole, Page};
use crate::report::safe::{self, padded};
use crate::report::sections::compare_content::{self as content, MetricColumn, MetricTable, VariantStatus};
use crate::report::sections::{caveats, winner};
use crate::sim::outcome::Verdict;

/// The number of spaces before a table and between its columns.
const SPACES_BETWEEN_COLUMNS: usize = 2;

/// Renders the report of a comparison in lines of at most 80 columns.
pub fn render(comparison: &Comparison, color: bool) -> String {
    within(comparison, DEFAULT_COLUMNS, color)
}

/// Renders the report of a comparison for a terminal that is `columns` wide. Pass 0 if the width is unknown.
pub fn within(comparison: &Comparison, columns: usize, color: bool) -> String {
    let columns =
        if columns == 0 { DEFAULT_COLUMNS } else { columns.max(TerminalStyle { color, columns }.clamped_columns()) };
    let mut page = Page::with_width(columns, color);
    print_recommendation(&mut page, comparison);
    let tables = [
        content::ranking_metrics_table(comparison),
        content::fault_risk_comparison_table(comparison),
        content::costs_table(comparison),
        content::safety_margins_table(comparison),
        content::same_seed_comparison_table(comparison),
    ];
    let metrics_width = tables.iter().map(|table| column_widths(table).iter().sum::<usize>()).max().unwrap_or_default();
    let mut names = comparison.rows.iter().map(|row| safe::escaped(&row.label).into_owned()).collect_vec();
    // If a scenario's name is too long to fit beside the metrics, list the names separately and label the table rows
    // `#1`, `#2` and so on, instead of truncating.
    if names.iter().any(|name| SPACES_BETWEEN_COLUMNS + safe::columns(name) + metrics_width > columns) {
        names = (1..=names.len()).map(|rank| format!("#{rank}")).collect_vec();
        print_ranking(&mut page, comparison, &names);
    }
    for table in tables.iter().filter(|table| !table.columns.is_empty()) {
        print_table(&mut page, table, &names);
    }
    page.heading("WHY", "");
    for row in &comparison.rows {
        page.styled_line(ColorRole::Heading, &format!("  {}", row.name), "");
        for line in content::variant_detail_lines(row, comparison.seeds) {
            page.paragraph(if line.starts_with(' ') { "      " } else { "    " }, &line);
        }
    }
    print_comparison_settings_and_warnings(&mut page, comparison);
    page.reproduce_command("reproduce:", &comparison.command);
    page.finish()
}

fn print_recommendation(page: &mut Page, comparison: &Comparison) {
    if comparison.verdict() == Verdict::Undecided {
        page.styled_line(ColorRole::Warning, "? UNDECIDED: ", content::why_undecided(comparison));
    }
    let headline = winner::comparison_headline(comparison);
    page.styled_line(ColorRole::Heading, &format!("{}: ", comparison.title()), &headline);
    winner::ranking_reason_sentences(comparison).iter().for_each(|sentence| page.paragraph("  ", sentence));
    winner::ranking_warnings(comparison).iter().for_each(|sentence| page.paragraph("  ! ", sentence));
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

fn print_table(page: &mut Page, table: &MetricTable, names: &[String]) {
    let (widths, name_width) =
        (column_widths(table), names.iter().map(|name| safe::columns(name)).max().unwrap_or_default());
    let line = |name: &str, cells: &[&str]| {
        let cells: String = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:>width$}")).collect();
        format!("  {}{cells}", padded(name, name_width))
    };
    page.heading(&table.title.to_uppercase(), "");
    let headings = table.columns.iter().map(|column| column.short_heading).collect_vec();
    page.styled_line(ColorRole::Dim, &line("", &headings), "");
    table.rows().for_each(|(index, cells)| page.line(&line(&names[index], &cells)));
    page.paragraph("  ", &table.column_definitions_text(|column| column.short_heading));
}

fn print_comparison_settings_and_warnings(page: &mut Page, comparison: &Comparison) {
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
