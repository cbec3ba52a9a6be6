//! A comparison for a person at a terminal: the ranking, figures side by side, paired differences, mechanisms.

use super::caveats;
use super::figures::{count, counted, short_length, timed};
use super::labels::Labels;
use super::page::{COLUMNS, Page, Tone, window};
use super::safe::{self, padded};
use super::winner::{self, signed};
use crate::prove::compare::{Comparison, Pair, Row};
use crate::sim::outcome::Verdict;

/// Fewest columns of a plan's name.
const NAME: usize = 18;
/// Columns of the figures of loss and length, of margins and cost, and of two plans.
const LOSSES: [usize; 6] = [9, 9, 8, 9, 9, 16];
const COSTS: [usize; 6] = [10; 6];
const DIFFERENCES: [usize; 7] = [7, 7, 7, 9, 8, 10, 8];
/// Columns of the widest of them, and of the margin.
const FIGURES: usize = 62;
/// What stands for a figure that nobody can observe.
const HIDDEN: &str = "n/o";

/// The page: at most 80 columns, one line break at the end of each line.
pub fn render(found: &Comparison, color: bool) -> String {
    within(found, COLUMNS, color)
}

/// The page for a window of so many columns; 0 where nobody knows how many.
pub fn within(found: &Comparison, columns: usize, color: bool) -> String {
    let columns = if columns == 0 { COLUMNS } else { columns.max(window(columns)) };
    let names: Vec<&str> = found.rows.iter().map(|row| row.name.as_str()).collect();
    // In a narrow window a name has a line of its own.
    let most = if columns < COLUMNS { columns - 4 } else { columns - FIGURES };
    // One column is left for the mark of the front.
    let labels = Labels::of(&names, |name| safe::columns(&safe::escaped(name)) < most);
    let mut page = Page::within(columns, color);
    verdict(&mut page, found, &labels);
    let widest = labels.own.iter().map(|name| safe::columns(&safe::escaped(name)) + 1).max().unwrap_or_default();
    let room = if columns < COLUMNS { 0 } else { widest.clamp(NAME, most) };
    let table = Table { names: &labels.own, room };
    losses(&mut page, found, &table);
    costs(&mut page, found, &table);
    pairs(&mut page, found, &table);
    page.heading("WHY", "");
    for (row, name) in found.rows.iter().zip(&labels.own) {
        page.toned(Tone::Head, &format!("  {name}"), "");
        for line in &row.mechanism {
            page.paragraph("    ", &timed(line));
        }
    }
    page.finish()
}

fn verdict(page: &mut Page, found: &Comparison, labels: &Labels<'_>) {
    if found.verdict() == Verdict::Undecided {
        page.toned(
            Tone::Doubt,
            "? UNDECIDED: ",
            "the unsimulated input or assumed values below could change the ranking",
        );
    }
    page.toned(Tone::Head, &format!("{}: ", found.scenario.name), &winner::winner(found, &labels.own));
    for tie in &found.ties {
        page.paragraph("  ", &winner::tie(found, &labels.own, tie));
    }
    if !labels.shared.is_empty() {
        page.paragraph("  ", &format!("common prefix omitted from the names below: {}", labels.shared));
    }
    let seeds = counted(found.seeds, "seed");
    let about = format!(
        "Each upgrade plan was simulated with the same {seeds}, and the tables show medians. Plans are ranked by \
         fewest failed runs, then most completed upgrades, then least time at risk of dropping requests, then \
         shortest duration. A plan is marked * if no other plan is both safer and faster (the Pareto front). \
         \"{HIDDEN}\" means that a value is not observable with that plan and does not affect its rank. The \
         simulation model is version {}.",
        found.model_version
    );
    page.paragraph("  ", &about);
    caveats::section(page, &found.caveats, &found.existing_problems, found.verdict());
}

/// Tables with a row for each plan.
struct Table<'a> {
    names: &'a [&'a str],
    /// Columns of a name; 0 where each has a line of its own.
    room: usize,
}

impl Table<'_> {
    fn head(&self, page: &mut Page, names: &[&str], widths: &[usize]) {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        page.toned(Tone::Dim, &self.line("", &names, widths), "");
    }

    /// The row of a plan. A name that is too long has a line of its own, so that none is cut.
    fn row(&self, page: &mut Page, (mark, plan): (&str, usize), cells: &[String], widths: &[usize]) {
        let name = format!("{mark}{}", self.names.get(plan).copied().unwrap_or_default());
        if safe::columns(&safe::escaped(&name)) <= self.room {
            return page.line(&self.line(&name, cells, widths));
        }
        page.line(&format!("  {name}"));
        page.line(&self.line("", cells, widths));
    }

    fn line(&self, name: &str, cells: &[String], widths: &[usize]) -> String {
        let cells: String = cells.iter().zip(widths).map(|(cell, width)| format!("{cell:>width$}")).collect();
        // The figures begin with spaces, which are their margin where no name stands before them.
        if self.room == 0 { cells } else { format!("  {}{cells}", padded(name, self.room)) }
    }
}

fn mark(row: &Row) -> &'static str {
    if row.front { "*" } else { " " }
}

fn losses(page: &mut Page, found: &Comparison, table: &Table<'_>) {
    page.heading("REQUEST LOSS AND DURATION", "");
    table.head(page, &["failed", "complete", "lost", "at risk", "duration", "p5..p95"], &LOSSES);
    for (plan, row) in found.rows.iter().enumerate() {
        let cells = [
            format!("{}/{}", row.refuted, found.seeds),
            format!("{}/{}", row.completed, found.seeds),
            count(row.lost.median as u64),
            short_length(row.exposed_s.median),
            short_length(row.seconds.median),
            format!("{}..{}", short_length(row.seconds.low), short_length(row.seconds.high)),
        ];
        table.row(page, (mark(row), plan), &cells, &LOSSES);
    }
}

fn costs(page: &mut Page, found: &Comparison, table: &Table<'_>) {
    page.heading("SAFETY MARGINS AND COST", "");
    table.head(page, &["tolerance", "API gap", "moves/pod", "min ready", "node-hrs", "no return"], &COSTS);
    for (plan, row) in found.rows.iter().enumerate() {
        let hidden = || HIDDEN.to_owned();
        let cells = [
            row.quorum_margin.map_or_else(hidden, |margin| format!("{margin:+}")),
            row.api_gap_s.map_or_else(hidden, short_length),
            format!("{:.1}", row.moves_per_pod),
            row.min_ready.as_ref().map_or_else(|| "-".to_owned(), |(_, share)| format!("{:.0}%", share * 100.0)),
            format!("{:.2}", row.extra_node_hours),
            row.no_return_s.map_or_else(hidden, short_length),
        ];
        table.row(page, (mark(row), plan), &cells, &COSTS);
    }
    let notes = "\"tolerance\" is the lowest number of further etcd members that could have failed (negative if \
                 quorum was lost). \"API gap\" is the longest API server outage. \"moves/pod\" is the number of \
                 replacement pods created per pod. \"min ready\" is the lowest share of ready pods in any workload. \
                 \"node-hrs\" is the node-hours used above the normal cluster size. \"no return\" is the time until \
                 the first control-plane node runs the new version and cannot be rolled back.";
    page.paragraph("  ", notes);
}

fn pairs(page: &mut Page, found: &Comparison, table: &Table<'_>) {
    if found.pairs.is_empty() {
        return;
    }
    let confidence = found.confidence * 100.0;
    let first = table.names.first().copied().unwrap_or_default();
    page.heading("ON THE SAME SEEDS", &format!("median difference from {first}, {confidence}% confidence interval"));
    table.head(page, &["worse", "better", "p", "at risk", "to", "duration", "to"], &DIFFERENCES);
    for (index, pair) in found.pairs.iter().enumerate() {
        let ends = |(low, high): (f64, f64)| [signed(low), signed(high)];
        let difference = |interval: Option<(f64, f64)>| interval.map_or_else(|| ["?".to_owned(), String::new()], ends);
        let Pair { only, p, .. } = pair;
        let mut cells = vec![only.1.to_string(), only.0.to_string(), format!("{p:.3}")];
        cells.extend(difference(pair.exposed_s));
        cells.extend(difference(pair.seconds));
        table.row(page, ("", index + 1), &cells, &DIFFERENCES);
    }
    page.paragraph(
        "  ",
        "\"worse\" counts the seeds that fail with this upgrade plan but not with the top-ranked plan, and \
         \"better\" counts the reverse. \"p\" is the p-value of that difference (exact McNemar test, Holm-corrected \
         over all pairs of plans). The confidence level applies to each interval separately, not to all of them \
         together.",
    );
}
