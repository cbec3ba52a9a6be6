//! The tables and notes of a comparison, which the text, Markdown and HTML reports lay out.

use super::winner::{most_common_failure, signed_duration};
use crate::base::words::mentions;
use crate::base::{Collect, VecMap};
use crate::prove::compare::{Comparison, FinalState, PairedComparison, VariantResult};
use crate::prove::drawn::RunEnding;
use crate::prove::risk::Chance;
use crate::report::figures::{counted, format_count, format_duration, reformat_timestamp, short_length};
use crate::report::sections::{caveats, pool_times, risk_text};
use crate::sim::outcome::{NodeCount, Verdict};

const NOT_OBSERVABLE_CELL_TEXT: &str = "n/o";

const MAX_FLAWS_LISTED_PER_VARIANT: usize = 4;

/// Why the ranking of an undecided comparison could change.
pub(crate) fn why_undecided(comparison: &Comparison) -> &'static str {
    match comparison.is_cut_short() {
        true if comparison.rows.iter().any(|row| row.ignores_rollback) => "a variant's tool cannot make the rollback",
        true => "a variant reached a simulation limit, or cannot test the scenario; `rollproof run` says which",
        false => "the unsimulated input or assumed values below could change the ranking",
    }
}

/// How a variant is marked in tables and charts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VariantStatus {
    Winner,
    /// The compared scenario meets its objectives and completes the upgrade on every seed.
    Safe,
    /// No run of the variant failed, but some run was undecided or did not complete, or a scheduled fault did not fire.
    Inconclusive,
    /// The compared scenario fails its pass criteria on some seed, or a single injected fault causes harm that a
    /// different upgrade plan would avoid.
    Unsafe,
}

impl VariantStatus {
    /// The status of the variant at this index of the ranking.
    pub(crate) fn for_ranked_variant(comparison: &Comparison, index: usize) -> VariantStatus {
        let row = &comparison.rows[index];
        if index == 0 && comparison.winner.is_some() {
            VariantStatus::Winner
        } else if row.verdict == Verdict::Refuted || row.has_flaws() {
            VariantStatus::Unsafe
        } else if !row.could_win() || row.upgraded_seeds() < comparison.seeds {
            VariantStatus::Inconclusive
        } else {
            VariantStatus::Safe
        }
    }

    /// A short label, such as `too slow`, for a variant that has this status.
    pub(crate) fn short_label(self, row: &VariantResult) -> &'static str {
        match self {
            VariantStatus::Winner => "recommended",
            VariantStatus::Safe if !row.shortfalls.is_empty() => "less available",
            VariantStatus::Safe => "safe",
            VariantStatus::Unsafe if row.violations.keys().eq([crate::sim::outcome::DURATION]) => "too slow",
            VariantStatus::Unsafe if row.verdict != Verdict::Refuted => "unsafe with one fault",
            VariantStatus::Unsafe if row.minor => "minor loss",
            VariantStatus::Unsafe => "unsafe",
            VariantStatus::Inconclusive if !row.faults_missed.is_empty() => "fault missed",
            VariantStatus::Inconclusive if row.ignores_rollback => "no rollback",
            VariantStatus::Inconclusive if row.has_own_gap() => "has a gap",
            VariantStatus::Inconclusive if row.skips_upgrade => "no upgrade",
            VariantStatus::Inconclusive => most_common_failure(row).map_or("undecided", RunEnding::name),
        }
    }
}

/// A table column: one metric for every variant.
pub(crate) struct MetricColumn {
    /// The column's shorter heading, for terminal reports.
    pub(crate) short_heading: &'static str,
    /// The column's heading in Markdown and HTML reports.
    pub(crate) long_heading: &'static str,
    /// An explanation of the metric for the table's legend, if the heading needs one.
    pub(crate) definition: Option<&'static str>,
    pub(crate) cells: Vec<String>,
}

/// A table with one row for each variant and one column for each metric.
pub(crate) struct MetricTable {
    pub(crate) title: &'static str,
    /// A sentence that applies to the whole table; may be empty.
    pub(crate) note: String,
    /// The zero-based rank of the compared scenario that the table's first row shows.
    pub(crate) first_row_index: usize,
    pub(crate) columns: Vec<MetricColumn>,
}

/// The headings and the definition of a table column. `definition` is empty if the heading explains itself.
struct MetricColumnLabels {
    short_heading: &'static str,
    long_heading: &'static str,
    definition: &'static str,
    /// The cell's text for a variant that has no value.
    placeholder: &'static str,
}

impl MetricColumnLabels {
    const fn new(short_heading: &'static str, long_heading: &'static str, definition: &'static str) -> Self {
        Self { short_heading, long_heading, definition, placeholder: "-" }
    }

    /// Builds the table column by calling `cell_text` for each row in `rows`. `None` if no row has a value.
    fn column_if_not_empty<T>(self, rows: &[T], cell_text: impl Fn(&T) -> Option<String>) -> Option<MetricColumn> {
        let cells = rows.iter().map(cell_text).collect_vec();
        cells.iter().any(Option::is_some).then(|| MetricColumn {
            short_heading: self.short_heading,
            long_heading: self.long_heading,
            definition: (!self.definition.is_empty()).then_some(self.definition),
            cells: cells.into_iter().map(|cell| cell.unwrap_or_else(|| self.placeholder.to_owned())).collect_vec(),
        })
    }
}

fn build_metric_table(title: &'static str, note: &str, columns: Vec<Option<MetricColumn>>) -> MetricTable {
    let columns = columns.into_iter().flatten().collect_vec();
    MetricTable { title, note: note.to_owned(), first_row_index: 0, columns }
}

/// A variant's median upgrade duration, or how its upgrade ends if it never completes.
pub(crate) fn median_duration_text(row: &VariantResult) -> String {
    match most_common_failure(row).filter(|_| row.completed == 0) {
        Some(ending) => ending.name().to_owned(),
        None => short_length(row.seconds.median),
    }
}

/// Formats a total that accumulates during a run, such as node-hours, with two decimals. Appends `+` (at least) if one
/// of the runs in `row` stopped before its upgrade ended.
pub(crate) fn format_total(row: &VariantResult, amount: f64) -> String {
    format!("{amount:.2}{}", if row.endings.keys().all(|ending| ending.is_final()) { "" } else { "+" })
}

/// The one table of the short report, and further columns for it, the most useful first.
pub(crate) fn summary_table(comparison: &Comparison) -> (MetricTable, Vec<MetricColumn>) {
    const HEADINGS: [&str; 6] = ["duration", "lost", "downtime", "API gap", "tolerance", "cost"];
    let mut all = wide_table(comparison).columns;
    all.extend(safety_margins_table(comparison).columns);
    all.extend(disruption_table(comparison).columns);
    let mut take = |heading| Some(all.swap_remove(all.iter().position(|column| column.short_heading == heading)?));
    let mut columns = HEADINGS.map(&mut take).into_iter().collect_vec();
    if columns.last().is_some_and(Option::is_none) {
        columns.push(take("node-hours"));
    }
    let peak = take("peak nodes").filter(|column| column.cells.iter().any(|cell| cell != "0"));
    let peak = peak.map(|column| MetricColumn { short_heading: "peak", ..column });
    let further = [peak, take("degraded"), take("moves (max)")].into_iter().flatten().collect_vec();
    (build_metric_table("Results", "", columns), further)
}

/// The table of how often pods move, and for how long the API is degraded.
pub(crate) fn disruption_table(comparison: &Comparison) -> MetricTable {
    /// A shorter time is not worth a column. An estimate.
    const NOTABLE_DEGRADED_S: f64 = 1.0;
    let labels = MetricColumnLabels::new;
    let rows = &comparison.rows;
    let moves = labels("moves (max)", "Moves per pod (most)", "is how often a pod is replaced, on average and at most");
    let most = |row: &VariantResult| row.runs.iter().map(|run| run.most_moves).max();
    let degraded = labels("degraded", "API degraded", "is the median time for which some API requests fail");
    let is_degraded = rows.iter().any(|row| row.usual_api_degraded() >= NOTABLE_DEGRADED_S);
    let columns = vec![
        moves.column_if_not_empty(rows, |row| Some(format!("{:.2} ({})", row.moves_per_pod, most(row)?))),
        degraded.column_if_not_empty(rows, |row| is_degraded.then(|| short_length(row.usual_api_degraded()))),
    ];
    build_metric_table("Disruption", "", columns)
}

/// The table of the metrics that the ranking is based on.
pub(crate) fn ranking_metrics_table(comparison: &Comparison) -> MetricTable {
    let labels = MetricColumnLabels::new;
    let (rows, of_seeds) = (&comparison.rows, |some: u64| Some(format!("{some}/{}", comparison.seeds)));
    let failed = labels("failed", "Failed", "counts the seeds that violate an objective");
    let downtime = labels("downtime", "Downtime", "is the usual downtime of the workload that has the most");
    let p95 = labels("p95", "p95", "is the 95th percentile of the duration");
    let faults = labels("faults", "Faults fired", "counts the faults that fired during the upgrade, over all seeds");
    let has_faults = rows.iter().any(|row| row.faults_fired > 0 || !row.faults_missed.is_empty());
    let columns = vec![
        failed.column_if_not_empty(rows, |row| of_seeds(row.refuted)),
        labels("complete", "Completed", "").column_if_not_empty(rows, |row| of_seeds(row.completed)),
        faults.column_if_not_empty(rows, |row| has_faults.then(|| format_count(row.faults_fired))),
        labels("lost", "Requests lost", "").column_if_not_empty(rows, |row| Some(format_count(row.lost.median as u64))),
        downtime.column_if_not_empty(rows, |row| row.usual_downtime().map(short_length)),
        labels("duration", "Duration", "").column_if_not_empty(rows, |row| Some(median_duration_text(row))),
        p95.column_if_not_empty(rows, |row| (row.completed > 0).then(|| short_length(row.seconds.high))),
    ];
    let note = "Requests and times are medians. Only a completed upgrade has a duration.";
    build_metric_table("Request loss and duration", note, columns)
}

/// The table of the way back. It has no columns unless a variant made the scenario's rollback.
pub(crate) fn rollback_table(comparison: &Comparison) -> MetricTable {
    let labels = MetricColumnLabels::new;
    let rows = &comparison.rows;
    let time = labels("time back", "Time back", "lasts until all workers run the old version again");
    let nodes = labels("new nodes", "Nodes changed", "counts the workers that had the new image");
    let lost = labels("lost on the way", "Lost on the way", "");
    let columns = vec![
        time.column_if_not_empty(rows, |row| Some(short_length(row.rollback?.seconds.median))),
        nodes.column_if_not_empty(rows, |row| Some(format_count(row.rollback?.nodes.median as u64))),
        lost.column_if_not_empty(rows, |row| Some(format_count(row.rollback?.lost.median as u64))),
    ];
    build_metric_table("Rollback", "These are medians. A variant's duration covers both ways.", columns)
}

/// The table of flaws and residual risks. It has no columns unless that harm was measured.
pub(crate) fn risk_table(comparison: &Comparison) -> MetricTable {
    let labels = MetricColumnLabels::new;
    let rows = &comparison.rows;
    let odds =
        |chance: Option<Chance>| chance.map_or_else(|| "none".to_owned(), |it| risk_text::format_odds(it.chance));
    let flaws = labels("flaws", "Flaws", "counts the ways in which one fault does avoidable harm");
    let of_flaw = labels("flaw chance", "Chance of a flaw", "is the chance of such harm per upgrade");
    let residual = labels("residual chance", "Chance of a residual risk", "is that of harm that no plan avoids");
    let downtime = labels(
        "fault harm",
        "Fault harm",
        "is the time without the API or traffic, summed over all targets of all kinds of fault",
    );
    let columns = vec![
        downtime.column_if_not_empty(rows, |row| Some(short_length(row.risk.as_ref()?.downtime_s))),
        flaws.column_if_not_empty(rows, |row| Some(format_count(row.risk.as_ref()?.flaws.len() as u64))),
        of_flaw.column_if_not_empty(rows, |row| {
            let risk = row.risk.as_ref()?;
            Some(if risk.is_understated() { "unknown".to_owned() } else { odds(risk.flaw_total) })
        }),
        residual.column_if_not_empty(rows, |row| Some(odds(row.risk.as_ref()?.residual_total))),
    ];
    let note =
        comparison.failure_rate.map(|rate| format!("Chances assume that {}.", risk_text::describe_fault_rate(rate)));
    build_metric_table("With one fault", &note.unwrap_or_default(), columns)
}

/// The comparison table of maintenance windows used, extra capacity and its price.
pub(crate) fn costs_table(comparison: &Comparison) -> MetricTable {
    let labels = MetricColumnLabels::new;
    let rows = &comparison.rows;
    let windows = labels("windows", "Windows", "is the number of maintenance windows needed at the 95th percentile");
    let peak = labels("peak nodes", "Peak extra nodes", "is the most nodes above the normal cluster size in any run");
    let hours = labels("node-hours", "Extra node-hours", "is the mean use above that size");
    let cost = labels("cost", "Cost", "is the price of those node-hours");
    let columns = vec![
        windows.column_if_not_empty(rows, |row| row.maintenance_windows.map(format_count)),
        peak.column_if_not_empty(rows, |row| Some(format_count(row.peak_extra_nodes))),
        hours.column_if_not_empty(rows, |row| Some(format_total(row, row.extra_node_hours))),
        cost.column_if_not_empty(rows, |row| row.extra_cost.map(|cost| format_total(row, cost))),
    ];
    let never_ends = rows.iter().any(|row| row.endings.keys().any(|ending| !ending.is_final()));
    let note = "\"+\" marks an upgrade that never ends, and is counted only until the simulation stops.";
    build_metric_table("Capacity and cost", if never_ends { note } else { "" }, columns)
}

/// The columns of [`ranking_metrics_table`] followed by those of [`costs_table`], for reports that are wide enough.
pub(crate) fn wide_table(comparison: &Comparison) -> MetricTable {
    let (mut table, costs) = (ranking_metrics_table(comparison), costs_table(comparison));
    table.columns.extend(costs.columns);
    MetricTable { note: format!("{} {}", table.note, costs.note), ..table }
}

/// The comparison table that shows how close each variant came to an outage.
pub(crate) fn safety_margins_table(comparison: &Comparison) -> MetricTable {
    let labels = MetricColumnLabels::new;
    let rows = &comparison.rows;
    let tolerance = labels(
        "tolerance",
        "etcd tolerance",
        "is the lowest number of further etcd members that could have failed (negative if quorum was lost)",
    );
    let at_risk = labels("at risk", "Time at risk", "is the median time in which a request could have been lost");
    let gap = labels("API gap", "API gap", "is the longest API server outage");
    let ready = labels("min ready", "Lowest Ready share", "is the lowest share of Ready pods in any workload");
    let no_return = labels(
        "no return",
        "Point of no return",
        "is the time until a control-plane node runs the new version and cannot be rolled back",
    );
    let hidden_if_managed = |metric| MetricColumnLabels { placeholder: NOT_OBSERVABLE_CELL_TEXT, ..metric };
    let columns = vec![
        hidden_if_managed(tolerance)
            .column_if_not_empty(rows, |row| row.quorum_margin.map(|margin| format!("{margin:+}"))),
        at_risk.column_if_not_empty(rows, |row| Some(short_length(row.exposed_s.median))),
        gap.column_if_not_empty(rows, |row| row.api_gap_s.map(short_length)),
        ready
            .column_if_not_empty(rows, |row| row.min_ready.as_ref().map(|(_, share)| format!("{:.0}%", share * 100.0))),
        no_return.column_if_not_empty(rows, |row| row.no_return_s.map(short_length)),
    ];
    let is_hidden =
        columns.iter().flatten().flat_map(|column| &column.cells).any(|cell| cell == NOT_OBSERVABLE_CELL_TEXT);
    let note = "\"n/o\" means not observable, because the control plane is managed.";
    build_metric_table("Safety margins", if is_hidden { note } else { "" }, columns)
}

/// The table that compares every other variant with the top-ranked variant on the same seeds.
pub(crate) fn same_seed_comparison_table(comparison: &Comparison) -> MetricTable {
    let labels = MetricColumnLabels::new;
    let pairs = &comparison.pairs;
    let range = |interval: Option<(f64, f64)>| {
        interval.map(|(low, high)| format!("{}..{}", signed_duration(low), signed_duration(high)))
    };
    let worse = labels("worse", "Worse", "counts the seeds that refute this variant but not the first");
    let better = labels("better", "Better", "counts the reverse");
    let p = labels("p", "p", "is the p-value of that difference (exact McNemar test, Holm-corrected over all pairs)");
    let columns = vec![
        worse.column_if_not_empty(pairs, |pair: &PairedComparison| Some(format_count(pair.only.1))),
        better.column_if_not_empty(pairs, |pair| Some(format_count(pair.only.0))),
        p.column_if_not_empty(pairs, |pair| Some(format!("{:.3}", pair.p))),
        labels("at risk", "Time at risk", "").column_if_not_empty(pairs, |pair| range(pair.exposed_s)),
        labels("duration", "Duration", "").column_if_not_empty(pairs, |pair| range(pair.seconds)),
    ];
    let note = format!(
        "Times are median differences from the first variant, each with its own {} confidence interval.",
        confidence_percent_text(comparison)
    );
    MetricTable { first_row_index: 1, ..build_metric_table("On the same seeds", &note, columns) }
}

/// The confidence level of the comparison's intervals, as a percentage.
pub(crate) fn confidence_percent_text(comparison: &Comparison) -> String {
    format!("{}%", (comparison.confidence * 1e6).round() / 1e4)
}

impl MetricTable {
    /// The table's note and the definitions of its columns. `heading` gives the name to use for each column.
    pub(crate) fn column_definitions_text(&self, heading: fn(&MetricColumn) -> &'static str) -> String {
        let definitions = self.columns.iter().filter_map(|it| Some(format!("\"{}\" {}.", heading(it), it.definition?)));
        definitions.chain([self.note.clone()]).collect_vec().join(" ").trim_end().to_owned()
    }

    /// For each row, its variant's index in the ranking and its cells.
    pub(crate) fn rows(&self) -> impl Iterator<Item = (usize, Vec<&str>)> {
        let rows = 0..self.columns.first().map_or(0, |column| column.cells.len());
        rows.map(|row| {
            (self.first_row_index + row, self.columns.iter().map(|column| column.cells[row].as_str()).collect_vec())
        })
    }
}

pub(crate) fn ranking_method_text(comparison: &Comparison) -> String {
    format!(
        "Each variant was simulated with the same {} and model version {}. Variants are ranked by objectives met, \
         then completed upgrades, then expected lost requests, then time at risk, then API outage, {}{}then duration.",
        counted(comparison.seeds, "seed"),
        comparison.model_version,
        comparison.failure_rate.map_or("", |_| "then fault harm and the chances of harm under one fault, "),
        if comparison.rows.iter().any(|row| row.rollback.is_some()) { "then the time back, " } else { "" }
    )
}

/// Returns `(label, text)` notes on how a comparison was set up: overridden settings, injected fault kinds,
/// infrastructure settings that were made equal for all compared scenarios, and warnings.
pub(crate) fn comparison_setup_notes(comparison: &Comparison) -> Vec<(&'static str, String)> {
    let settings = comparison.settings.iter().map(|setting| ("Set", setting.clone()));
    let shared = comparison.shared_infrastructure.iter().map(|note| ("Shared", note.clone()));
    let kinds = (!comparison.fault_kinds.is_empty()).then(|| ("Faults", comparison.fault_kinds.join(", ")));
    let warnings = variant_warnings(comparison).into_iter().map(|warning| ("Warning", warning));
    let search = search_note(comparison).map(|note| ("Search", note));
    settings.chain(search).chain(kinds).chain(shared).chain(warnings).collect_vec()
}

/// Says that the variants had more runs than the comparison has seeds, if they had.
pub(crate) fn search_note(comparison: &Comparison) -> Option<String> {
    let runs = comparison.rows.iter().map(|row| row.search_runs).max().filter(|runs| *runs > comparison.seeds)?;
    Some(format!("each verdict also covers the search of `rollproof run`, with up to {}", counted(runs, "run")))
}

/// The warnings about the variants' scenarios. One that applies to only some variants names them.
pub(crate) fn variant_warnings(comparison: &Comparison) -> Vec<String> {
    let mut warned: VecMap<&str, Vec<&str>> = VecMap::new();
    for row in &comparison.rows {
        row.warnings.iter().for_each(|warning| warned.entry(warning).or_default().push(&row.label));
    }
    let warning = |(warning, labels): (&str, Vec<&str>)| match labels.len() < comparison.rows.len() {
        true => format!("{warning} (in {})", labels.join("; ")),
        false => warning.to_owned(),
    };
    warned.into_iter().map(warning).collect_vec()
}

/// The labelled notes of the Assumptions section in a comparison's Markdown and HTML reports.
pub(crate) fn assumptions_section_notes(comparison: &Comparison) -> Vec<(&'static str, String)> {
    let mut notes = caveats::caveat_paragraphs(&comparison.caveats, comparison.verdict());
    notes.extend(comparison_setup_notes(comparison));
    notes.extend(comparison.existing_problems.iter().map(|problem| ("Before the upgrade", problem.clone())));
    notes
}

/// Lines that explain one compared scenario's result, such as the causes of a failure and the final state of its nodes.
/// An indented line belongs to the line before it.
pub(crate) fn variant_detail_lines(row: &VariantResult, seeds: u64) -> Vec<String> {
    let mut lines = row.mechanism.iter().map(|line| reformat_timestamp(line)).collect_vec();
    lines.extend(row.findings.iter().map(|finding| format!("{}: {}", finding.label(), finding.title())));
    lines.extend(row.replay.iter().map(|replay| format!("replay, in the result directory: {replay}")));
    lines.extend(row.assumptions.iter().filter_map(|it| Some(format!("assumed: {}", it.consequence.as_ref()?))));
    lines.extend(pool_times::sentence(&row.pools).map(|times| format!("time by pool: {times}")));
    for (fault, missed) in &row.faults_missed {
        lines.push(format!("fault missed on {missed} of {}: {fault}", counted(seeds, "seed")));
    }
    let flaws = row.risk.as_ref().map_or(&[][..], |risk| &risk.flaws);
    for flaw in flaws.iter().take(MAX_FLAWS_LISTED_PER_VARIANT) {
        let exposure = risk_text::describe_window(flaw).map(|exposure| format!(": window {exposure}"));
        lines.push(format!("flaw: {}{}", flaw.title, exposure.unwrap_or_default()));
    }
    if let more @ 1.. = flaws.len().saturating_sub(MAX_FLAWS_LISTED_PER_VARIANT) {
        lines.push(format!("and {} in the JSON result", counted(more as u64, "more flaw")));
    }
    if let Some(state) = &row.final_state {
        let is_explained =
            state.blocker.as_ref().is_some_and(|blocker| row.mechanism.iter().any(|line| mentions(line, blocker)));
        lines.push(upgrade_end_state_text(state, is_explained));
        lines.extend(state.nodes.iter().map(|nodes| format!("  {}", describe_node_group_state(nodes))));
    }
    lines
}

fn upgrade_end_state_text(state: &FinalState, is_explained: bool) -> String {
    let rollback = match state.rollback_s {
        Some(seconds) => format!(" (the rollback took {})", format_duration(seconds)),
        None => ", not rolled back".to_owned(),
    };
    let blocker = state.blocker.as_ref().filter(|_| !is_explained).map(|blocker| format!(": {blocker}"));
    let (ending, after) = (state.ending.name(), format_duration(state.after_s));
    format!("final state of seed {}: {ending} after {after}{rollback}{}", state.seed, blocker.unwrap_or_default())
}

fn describe_node_group_state(nodes: &NodeCount) -> String {
    let cordoned = if nodes.cordoned > 0 { format!(", {} cordoned", nodes.cordoned) } else { String::new() };
    let group = nodes.pool.as_deref().unwrap_or("control plane");
    format!("{group}: {} on {} ({} Ready{cordoned})", counted(nodes.nodes, "node"), nodes.version, nodes.ready)
}
