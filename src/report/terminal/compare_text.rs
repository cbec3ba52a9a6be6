//! Terminal report of `compare`: the recommendation, tables of metrics, and an explanation for each variant.

use super::gate_text;
use crate::base::words::abbreviated_list;
use crate::base::{Collect, text_width};
use crate::compare::Comparison;
use crate::compare::row::VariantResult;
use crate::config;
use crate::report::layout::look::{DEFAULT_COLUMNS, Detail, TerminalStyle};
use crate::report::layout::page::{ColorRole, Page};
use crate::report::layout::parts::{Form, Weight};
use crate::report::layout::safe::padded;
use crate::report::sections::compare_columns::MetricColumn;
use crate::report::sections::compare_content::{self, MetricTable, VariantStatus};
use crate::report::sections::compare_problems::{self, Problem};
use crate::report::sections::{assumptions, caveats, compare_warnings, winner};
use crate::sim::result::outcome::Verdict;

/// The most variants with which the columns that do not fit get a second table. An estimate of what keeps to 40 lines.
const MAX_ROWS_FOR_SECOND_TABLE: usize = 4;
/// The fewest variants with which optional columns alone get one. The report of fewer keeps to one screen.
const MIN_ROWS_FOR_OPTIONAL_COLUMNS: usize = 3;
/// The columns of a table that must fit beside the names of the variants, in a short and in a full report.
const MIN_COLUMNS: usize = 4;
const MIN_FULL_COLUMNS: usize = 6;

/// The number of spaces before a table and between its columns.
const SPACES_BETWEEN_COLUMNS: usize = 2;
/// The most open problems that the short report lists, and the most accepted ones.
const MAX_LISTED_PROBLEMS: usize = 5;
const INDENT: &str = "        ";
const REVIEW_STEP: &str = "Review the page that --write html saves.";
const UNDECIDED_ROWS: &str = "  undecided:";
const REFUTED_ROWS: &str = "  refuted:";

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
    let tables = tables(comparison, page.is_full());
    let needed = if page.is_full() { MIN_FULL_COLUMNS } else { MIN_COLUMNS };
    let least_width = |table: &MetricTable| table.columns.iter().take(needed).map(width).sum::<usize>();
    let metrics_width = tables.iter().map(least_width).max().unwrap_or_default();
    let mut names = comparison.rows.iter().map(|row| config::escaped(&row.title).into_owned()).collect_vec();
    // If a scenario's name is too long to fit beside the metrics, list the names separately and label the table rows
    // `#1`, `#2` and so on, instead of truncating.
    if names.iter().any(|name| SPACES_BETWEEN_COLUMNS + text_width::columns(name) + metrics_width > columns) {
        names = (1..=names.len()).map(|rank| format!("#{rank}")).collect_vec();
        print_ranking(&mut page, comparison, &names);
    }
    let name_width = names.iter().map(|name| text_width::columns(name)).max().unwrap_or_default();
    for table in tables {
        print_table(&mut page, comparison, table, &names, columns.saturating_sub(SPACES_BETWEEN_COLUMNS + name_width));
    }
    print_changes(&mut page, comparison);
    if page.is_full() {
        print_variant_details(&mut page, comparison);
        print_setup(&mut page, comparison);
        comparison.caveats.prompt.iter().for_each(|prompt| assumptions::print_prompt(&mut page, prompt));
        page.reproduce_command("reproduce:", &comparison.command);
    } else {
        page.block(|page| print_problems(page, comparison));
        let warnings = compare_problems::warnings(comparison);
        page.block(|page| warnings.iter().for_each(|warning| page.paragraph("  warning: ", warning)));
        match &comparison.caveats.prompt {
            Some(prompt) => assumptions::print_prompt(&mut page, prompt),
            None => page.next_steps(&[compare_problems::next_step(comparison).unwrap_or(REVIEW_STEP).to_owned()], &[]),
        }
    }
    page
}

fn tables(comparison: &Comparison, is_full: bool) -> Vec<MetricTable> {
    let is_tight = comparison.rows.len() > MAX_ROWS_FOR_SECOND_TABLE;
    let main = if is_full {
        compare_content::ranking_metrics_table(comparison)
    } else {
        compare_content::summary_table(comparison, is_tight)
    };
    let mut tables = vec![main, compare_content::rollback_table(comparison), compare_content::risk_table(comparison)];
    if is_full {
        tables.extend(compare_content::detail_tables(comparison));
        tables.push(compare_content::same_seed_comparison_table(comparison));
    }
    tables.retain(|table| !table.columns.is_empty());
    tables
}

/// Removes the first column, and each further one with which they are at most `room` wide.
fn take_fitting(columns: &mut Vec<MetricColumn>, room: usize) -> Vec<MetricColumn> {
    let mut taken = Vec::new();
    let mut used = 0;
    for column in std::mem::take(columns) {
        if taken.is_empty() || used + width(&column) <= room {
            used += width(&column);
            taken.push(column);
        } else {
            columns.push(column);
        }
    }
    taken
}

fn print_changes(page: &mut Page, comparison: &Comparison) {
    if comparison.advised {
        page.heading("CHANGES", "that each variant takes");
    }
    for (title, changes) in compare_content::changes(comparison) {
        page.paragraph("  - ", &format!("{title}: {changes}"));
    }
}

fn print_problems(page: &mut Page, comparison: &Comparison) {
    let (accepted, open): (Vec<_>, Vec<_>) =
        compare_problems::all(comparison).into_iter().partition(|it| it.is_accepted);
    for group in [open, accepted] {
        for (index, problem) in group.iter().take(MAX_LISTED_PROBLEMS).enumerate() {
            let weight = if index == 0 && !problem.is_accepted { Weight::Lead } else { Weight::Findings(1) };
            page.part(weight, |page, form| print_problem(page, problem, form));
        }
        page.append_omitted_count(INDENT, group.len().saturating_sub(MAX_LISTED_PROBLEMS), " with --full");
    }
}

fn print_problem(page: &mut Page, problem: &Problem, form: Form) {
    page.styled_paragraph(problem.tone, problem.label, &problem.harm);
    match form {
        Form::Long | Form::Short => problem.reasons().for_each(|reason| page.paragraph(INDENT, &reason)),
        Form::Line => {}
    }
}

fn print_variant_details(page: &mut Page, comparison: &Comparison) {
    page.heading("WHY", "");
    for row in &comparison.rows {
        page.styled_line(ColorRole::Heading, &format!("  {}", row.title), "");
        for line in compare_content::variant_detail_lines(row, &row.mechanism, comparison.seeds) {
            page.paragraph(if line.starts_with(' ') { "      " } else { "    " }, &line);
        }
    }
}

fn print_recommendation(page: &mut Page, comparison: &Comparison) {
    if comparison.ranking_verdict() == Verdict::Undecided {
        page.verdict(ColorRole::Warning, "? UNDECIDED: ", compare_content::why_undecided(comparison));
    }
    let headline = winner::comparison_headline(comparison);
    page.verdict(ColorRole::Heading, &format!("{}: ", comparison.title()), &headline);
    compare_content::rollback_premise(comparison).iter().for_each(|premise| page.paragraph("  ", premise));
    winner::ranking_reason_sentences(comparison).iter().for_each(|sentence| page.paragraph("  ", sentence));
    if let Some((from, to)) = comparison.versions.filter(|(from, to)| from != to) {
        page.paragraph("  ", &format!("The upgrade is from Kubernetes {from} to {to}."));
    }
    let place = if page.is_full() { "below" } else { "by --full" };
    compare_warnings::ranking_warnings(comparison, place).iter().for_each(|sentence| page.paragraph("  ! ", sentence));
    caveats::print_caveats_section(
        page,
        &comparison.caveats,
        &comparison.existing_problems,
        comparison.ranking_verdict(),
    );
}

fn print_ranking(page: &mut Page, comparison: &Comparison, rank_labels: &[String]) {
    page.heading("RANKING", "");
    let width = rank_labels.last().map_or(0, String::len);
    for (index, (row, number)) in comparison.rows.iter().zip(rank_labels).enumerate() {
        let status = VariantStatus::for_ranked_variant(comparison, index).short_label(row);
        page.paragraph(&format!("  {number:<width$}  "), &format!("{} ({status})", row.title));
    }
}

fn width(column: &MetricColumn) -> usize {
    column
        .cells
        .iter()
        .map(|cell| text_width::columns(cell))
        .fold(text_width::columns(&column.short_heading), usize::max)
        + SPACES_BETWEEN_COLUMNS
}

/// Prints a table in parts whose metrics are at most `room` wide. A short report has two parts at most.
fn print_table(page: &mut Page, comparison: &Comparison, mut table: MetricTable, names: &[String], room: usize) {
    page.heading(&table.title.to_uppercase(), "");
    let legend = table.column_definitions_text(|column| &column.short_heading);
    let common = table.common_text(|column| &column.short_heading);
    let mut rest = std::mem::take(&mut table.columns);
    let mut has_room = names.len() <= MAX_ROWS_FOR_SECOND_TABLE;
    loop {
        table.columns = take_fitting(&mut rest, room);
        print_rows(page, comparison, &table, names);
        let is_wanted = names.len() >= MIN_ROWS_FOR_OPTIONAL_COLUMNS || rest.iter().any(|column| !column.is_optional);
        if rest.is_empty() || !(page.is_full() || has_room && is_wanted) {
            break;
        }
        has_room = false;
        page.blank_line();
    }
    let omitted = rest.iter().filter(|column| !column.is_optional).map(|column| &column.short_heading).collect_vec();
    if !omitted.is_empty() {
        page.paragraph("  ", &format!("Also different: {}.", abbreviated_list(&omitted, MIN_COLUMNS, "more column")));
    }
    if let Some(common) = common {
        page.paragraph("  ", &common);
    }
    if page.is_full() {
        page.paragraph("  ", &legend);
    }
}

fn print_rows(page: &mut Page, comparison: &Comparison, table: &MetricTable, names: &[String]) {
    let widths = table.columns.iter().map(width).collect_vec();
    let name_width = names.iter().map(|name| text_width::columns(name)).max().unwrap_or_default();
    let line = |name: &str, cells: &[&str]| {
        let cells: String = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:>width$}")).collect();
        format!("  {}{cells}", padded(name, name_width))
    };
    let headings = table.columns.iter().map(|column| column.short_heading.as_str()).collect_vec();
    page.styled_line(ColorRole::Dim, &line("", &headings), "");
    for group in [None, Some(UNDECIDED_ROWS), Some(REFUTED_ROWS)] {
        let rows = table.rows().filter(|(index, _)| group_of(&comparison.rows[*index]) == group).collect_vec();
        if let Some(heading) = group.filter(|_| !rows.is_empty()) {
            page.styled_line(ColorRole::Dim, heading, "");
        }
        for (index, cells) in rows {
            page.line(&line(&names[index], &cells));
        }
    }
}

/// The line above the variant's row and others like it.
fn group_of(row: &VariantResult) -> Option<&'static str> {
    match row.verdict {
        Verdict::Refuted => Some(REFUTED_ROWS),
        Verdict::Undecided if row.fails() => Some(REFUTED_ROWS),
        Verdict::Undecided | Verdict::Holds => row.why_undecided.as_ref().map(|_| UNDECIDED_ROWS),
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
    page.paragraph("  ", &compare_content::ranking_method_text(comparison));
    for (label, text) in compare_content::comparison_setup_notes(comparison) {
        page.paragraph(&format!("  {}: ", label.to_lowercase()), &text);
    }
}
