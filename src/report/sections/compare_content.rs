//! The tables and notes of a comparison, which the text, Markdown and HTML reports lay out.

use super::compare_columns::{self, Labels, MetricColumn};
use super::scorecard::{self, Mark};
use super::winner::{duration_margin, most_common_failure, signed_duration};
use super::{caveats, compare_problems, compare_times, compare_warnings, pool_times, risk_text};
use crate::base::Collect;
use crate::base::words::{counted, format_count, format_duration, mentions};
use crate::compare::row::{FinalState, VariantResult};
use crate::compare::{Comparison, PairedComparison};
use crate::observe::chain::ChainLine;
use crate::report::layout::figures::short_duration;
use crate::search::fault_harm::risk::Chance;
use crate::search::runs::metrics::RunEnding;
use crate::sim::result::outcome::{NodeCount, Verdict};
use crate::strategy::layers::rollback::RollbackTrigger;

/// The most gaps and assumptions beside the recommendation of a page.
const MAX_LEADING_CAVEATS: usize = 3;
/// The title of the collapsed section of the HTML and Markdown reports.
pub(crate) const DETAILS: &str = "Statistics and details";
/// The title of the list of [`changes`].
pub(crate) const CHANGES: &str = "What each variant takes";
const MAX_FLAWS_LISTED_PER_VARIANT: usize = 4;

/// Why the ranking of an undecided comparison could change.
pub(crate) fn why_undecided(comparison: &Comparison) -> &'static str {
    match comparison.is_cut_short() || comparison.contenders().any(|row| row.why_undecided.is_some()) {
        true if comparison.rows.iter().any(|row| row.ignores_rollback) => "a variant's tool cannot make the rollback",
        true => "a variant was not fully tested, so the ranking could change",
        false => "the unsimulated input below could change the ranking",
    }
}

/// With `--advise`, the title of each variant and what it takes.
pub(crate) fn changes(comparison: &Comparison) -> Vec<(&str, &str)> {
    let rows = comparison.rows.iter().filter(|_| comparison.advised);
    let entries = rows.map(|row| match (row.changes.is_empty(), row.fails() || row.has_flaws()) {
        (false, _) => (row.title.as_str(), row.takes.as_str()),
        (true, false) => (row.title.as_str(), "no change"),
        (true, true) => (row.title.as_str(), "no tested change helps"),
    });
    entries.collect_vec()
}

/// When the variants roll back, and what is wrong with their new nodes. It leaves out a value in which they differ.
pub(crate) fn rollback_premise(comparison: &Comparison) -> Option<String> {
    let all = &comparison.rollbacks;
    let first = all.first().filter(|_| all.len() == comparison.rows.len())?;
    let mut parts = Vec::new();
    if all.iter().all(|other| other.error_rate == first.error_rate) {
        parts.push(format!("pods on new nodes fail {} of requests", first.error_rate));
    }
    if all.iter().all(|other| other.at == first.at) {
        parts.push(format!("the rollback begins {}", describe_trigger(first.at)));
    }
    (!parts.is_empty()).then(|| format!("Premise: {}.", parts.join(", and ")))
}

fn describe_trigger(trigger: RollbackTrigger) -> String {
    match trigger {
        RollbackTrigger::Share(share) => format!("once {share} of the workers are upgraded"),
        RollbackTrigger::SinceStart(delay) => format!("{} into the upgrade", format_duration(delay.as_secs_f64())),
        RollbackTrigger::SinceServing(delay) => {
            format!("{} after the first new node can receive requests", format_duration(delay.as_secs_f64()))
        }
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
        } else if row.fails() || row.has_flaws() {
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
            VariantStatus::Winner if row.has_flaws() => "best, unsafe with one fault",
            VariantStatus::Winner => "recommended",
            VariantStatus::Safe if !row.standing.shortfalls.is_empty() => "less available",
            VariantStatus::Safe if row.expected_lost > 0.0 => "allowed loss",
            VariantStatus::Safe => "holds",
            VariantStatus::Unsafe if row.violations.keys().eq([crate::sim::result::outcome::DURATION]) => "too slow",
            VariantStatus::Unsafe if row.fails() && row.verdict == Verdict::Undecided => "unsafe on a guess",
            VariantStatus::Unsafe if !row.fails() => "unsafe with one fault",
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

/// A table with one row for each variant and one column for each metric.
pub(crate) struct MetricTable {
    pub(crate) title: &'static str,
    /// A sentence that applies to the whole table; may be empty.
    pub(crate) note: String,
    /// The zero-based rank of the compared scenario that the table's first row shows.
    pub(crate) first_row_index: usize,
    pub(crate) columns: Vec<MetricColumn>,
    /// The columns that are left out, because they are equal in all rows.
    common: Vec<MetricColumn>,
}

fn build_metric_table(title: &'static str, note: &str, columns: Vec<Option<MetricColumn>>) -> MetricTable {
    let columns = columns.into_iter().flatten().collect_vec();
    MetricTable { title, note: note.to_owned(), first_row_index: 0, columns, common: Vec::new() }
}

/// The duration, and the metrics in which the variants differ. If room `is_tight`, the duration's range comes late.
pub(crate) fn summary_table(comparison: &Comparison, is_tight: bool) -> MetricTable {
    let rows = &comparison.rows;
    let mut columns = compare_columns::candidates(rows);
    if let Some(range) = compare_columns::RANGE.column(rows) {
        let place = if is_tight { columns.partition_point(|column| !column.is_optional) } else { 0 };
        columns.insert(place, range);
    }
    let mut table = build_metric_table("Results", endless_note(rows), vec![compare_columns::DURATION.column(rows)]);
    table.add_differing(columns);
    table
}

/// The main table of the HTML and Markdown reports, which have room for the rollback and the risks.
pub(crate) fn page_table(comparison: &Comparison) -> MetricTable {
    /// An estimate of the columns that fit on a printed page.
    const ROOM: usize = 9;
    let mut table = summary_table(comparison, false);
    let optional = table.columns.extract_if(.., |column| column.is_optional).collect_vec();
    for further in [rollback_table(comparison), risk_table(comparison)] {
        if !further.columns.is_empty() {
            table.note = format!("{} {}", table.note, further.note);
            table.add_differing(further.columns);
        }
    }
    let room = ROOM.saturating_sub(table.columns.len());
    table.columns.extend(optional.into_iter().take(room));
    table
}

/// The tables of all metrics that the ranking does not count.
pub(crate) fn detail_tables(comparison: &Comparison) -> [MetricTable; 3] {
    [costs_table(comparison), disruption_table(comparison), safety_margins_table(comparison)]
}

fn disruption_table(comparison: &Comparison) -> MetricTable {
    let rows = &comparison.rows;
    let mut columns = compare_columns::HARM.iter().map(|metric| metric.column(rows)).collect_vec();
    columns.extend([compare_columns::MOVES.column(rows), compare_columns::DEGRADED.column(rows)]);
    columns.extend(compare_columns::own_measures(rows).into_iter().map(Some));
    build_metric_table("Disruption", "", columns)
}

pub(crate) fn ranking_metrics_table(comparison: &Comparison) -> MetricTable {
    let labels = Labels::new;
    let (rows, of_seeds) = (&comparison.rows, |some: u64| Some(format!("{some}/{}", comparison.seeds)));
    let failed = labels("failed", "Failed", "counts the seeds that violate an objective");
    let p95 = labels("p95", "p95", "is the 95th percentile of the duration");
    let faults = labels("faults", "Faults fired", "counts the faults that fired during the upgrade, over all seeds");
    let has_faults = rows.iter().any(|row| row.faults_fired > 0 || !row.faults_missed.is_empty());
    let columns = vec![
        failed.column_if_not_empty(rows, |row| of_seeds(row.refuted)),
        labels("complete", "Completed", "").column_if_not_empty(rows, |row| of_seeds(row.completed)),
        faults.column_if_not_empty(rows, |row| has_faults.then(|| format_count(row.faults_fired))),
        compare_columns::LOST.full_column(rows),
        compare_columns::DOWNTIME.full_column(rows).filter(|_| rows.iter().any(|row| row.usual_downtime().is_some())),
        compare_columns::DURATION.column(rows),
        compare_columns::RANGE.column(rows).or_else(|| {
            p95.column_if_not_empty(rows, |row| {
                (row.completed > 0).then(|| compare_times::length(row, row.seconds.high))
            })
        }),
    ];
    let note = "Requests and times are medians. Only a completed upgrade has a duration.";
    build_metric_table("Request loss and duration", note, columns)
}

/// The table of rollback figures. It has no columns unless a variant made the scenario's rollback.
pub(crate) fn rollback_table(comparison: &Comparison) -> MetricTable {
    let labels = Labels::new;
    let rows = &comparison.rows;
    let time = labels("time back", "Time back", "lasts until all workers run the old version again");
    let nodes = labels("new nodes", "Nodes changed", "counts the workers that had the new image");
    let lost = labels("lost on the way", "Lost on the way", "");
    let columns = vec![
        time.column_if_not_empty(rows, |row| Some(compare_times::length(row, row.rollback?.seconds.median))),
        nodes.column_if_not_empty(rows, |row| Some(format_count(row.rollback?.nodes.median as u64))),
        lost.column_if_not_empty(rows, |row| Some(format_count(row.rollback?.lost.median as u64))),
    ];
    build_metric_table("Rollback", "These are medians. A variant's duration covers both ways.", columns)
}

/// The table of flaws and residual risks. It has no columns unless that harm was measured.
pub(crate) fn risk_table(comparison: &Comparison) -> MetricTable {
    let labels = Labels::new;
    let rows = &comparison.rows;
    let odds = |chance: Option<Chance>| chance.map_or_else(|| "none".to_owned(), risk_text::format_estimate);
    let of_flaw = labels("flaw chance", "Chance of a flaw", "is the chance of such harm per upgrade");
    let residual =
        labels("residual chance", "Chance of a residual risk", "is that of harm that the plan is not blamed for");
    let requests = labels("requests fail", "Requests fail", "is the longest such time with one fault");
    let quorum = labels("quorum lost", "etcd quorum lost", "is the longest such time with one fault");
    let api = labels("API down", "API down", "is the longest such time with one fault; only a flaw refutes a plan");
    let cells = rows.iter().map(|row| Some(scorecard::with_one_fault(&row.risk.as_ref()?.proof))).collect_vec();
    let harm = |labels: Labels, index: usize| labels.column_if_not_empty(&cells, |it| harm_text(&it.as_ref()?[index]));
    let columns = vec![
        requests.column_if_not_empty(&cells, |it| requests_text(&it.as_ref()?[0])),
        harm(quorum, 1).filter(|_| rows.iter().any(|row| row.quorum_margin.is_some())),
        harm(api, 2),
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

/// A cell of a proof's table, reduced to its figure. `None` if it was not tested.
fn harm_text(cell: &scorecard::Cell) -> Option<String> {
    let length = cell.harm_s.map(short_duration);
    let harm = length.as_deref().unwrap_or("yes");
    match cell.mark {
        Mark::Kept | Mark::Unproven => Some(length.unwrap_or_else(|| "no".to_owned())),
        Mark::Tolerated => Some(harm.to_owned()),
        Mark::Broken => Some(format!("{harm} (flaw)")),
        Mark::Untested => None,
    }
}

/// Such as `some, 18s` or `all, 15s (flaw)`.
fn requests_text(cell: &scorecard::Cell) -> Option<String> {
    let harm = harm_text(cell)?;
    let share = if cell.is_total { "all" } else { "some" };
    Some(if cell.harm_s.is_some() { format!("{share}, {harm}") } else { harm })
}

fn costs_table(comparison: &Comparison) -> MetricTable {
    let rows = &comparison.rows;
    let columns = vec![
        compare_columns::WINDOWS.column(rows),
        compare_columns::PEAK.full_column(rows),
        compare_columns::NODE_HOURS.column(rows),
        compare_columns::COST.column(rows),
    ];
    build_metric_table("Capacity and cost", endless_note(rows), columns)
}

fn endless_note(rows: &[VariantResult]) -> &'static str {
    match rows.iter().any(|row| row.endings.keys().any(|ending| !ending.is_final())) {
        true => "\"+\" marks an upgrade that never ends, and is counted only until the simulation stops.",
        false => "",
    }
}

/// The comparison table that shows how close each variant came to an outage.
fn safety_margins_table(comparison: &Comparison) -> MetricTable {
    let labels = Labels::new;
    let rows = &comparison.rows;
    let at_risk = labels("at risk", "Time at risk", "is the median time in which a request could have been lost");
    let no_return = labels(
        "no return",
        "Point of no return",
        "is the time until a control-plane node runs the new version and cannot be rolled back",
    );
    let columns = vec![
        compare_columns::TOLERANCE.column(rows),
        at_risk.column_if_not_empty(rows, |row| Some(short_duration(row.exposed_s.median))),
        compare_columns::API_GAP.full_column(rows),
        compare_columns::CAPACITY.column(rows),
        no_return.column_if_not_empty(rows, |row| row.no_return_s.map(short_duration)),
    ];
    build_metric_table("Safety margins", "", columns)
}

/// The table that compares every other variant with the top-ranked variant on the same seeds.
pub(crate) fn same_seed_comparison_table(comparison: &Comparison) -> MetricTable {
    let labels = Labels::new;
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

pub(crate) fn confidence_percent_text(comparison: &Comparison) -> String {
    format!("{}%", (comparison.confidence * 1e6).round() / 1e4)
}

impl MetricTable {
    fn add_differing(&mut self, columns: impl IntoIterator<Item = MetricColumn>) {
        for column in columns {
            if column.common_cell().is_none() {
                self.columns.push(column);
            } else if !column.is_optional {
                self.common.push(column);
            }
        }
    }

    /// A sentence with the figures that all variants share.
    pub(crate) fn common_text(&self, heading: fn(&MetricColumn) -> &str) -> Option<String> {
        let figures = self.common.iter().filter_map(|it| Some(format!("{} {}", heading(it), it.common_cell()?)));
        (!self.common.is_empty()).then(|| format!("Equal in all: {}.", figures.collect_vec().join("; ")))
    }

    /// The table's note and the definitions of its columns. `heading` gives the name to use for each column.
    pub(crate) fn column_definitions_text(&self, heading: fn(&MetricColumn) -> &str) -> String {
        let defined = self.columns.iter().chain(&self.common).filter(|it| !it.definition.is_empty());
        let definitions = defined.map(|it| format!("\"{}\" {}.", heading(it), it.definition));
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
         then completed upgrades, then lost requests, then time at risk, then API outage, {}{}then duration, \
         then Pending pods, then extra nodes. Allowed harm counts only if it is clearly greater, and a duration only \
         if it differs by {}.",
        counted(comparison.seeds, "seed"),
        comparison.model_version,
        comparison.failure_rate.map_or("", |_| "then downtime under faults and the chances of harm under one fault, "),
        if comparison.rows.iter().any(|row| row.rollback.is_some()) { "then the time back, " } else { "" },
        duration_margin()
    )
}

/// Returns `(label, text)` notes on how a comparison was set up: overridden settings, injected fault kinds,
/// infrastructure settings that were made equal for all compared scenarios, and warnings.
pub(crate) fn comparison_setup_notes(comparison: &Comparison) -> Vec<(&'static str, String)> {
    let settings = comparison.settings.iter().map(|setting| ("Set", setting.clone()));
    let shared = comparison.shared_infrastructure.iter().map(|note| ("Shared", note.clone()));
    let kinds = (!comparison.fault_kinds.is_empty()).then(|| ("Faults", comparison.fault_kinds.join(", ")));
    let warnings = compare_problems::warnings(comparison).into_iter().map(|warning| ("Warning", warning));
    settings.chain(kinds).chain(shared).chain(warnings).collect_vec()
}

/// What could make the ranking misleading, for the top of a page.
pub(crate) fn cautions(comparison: &Comparison) -> Vec<String> {
    let mut cautions = compare_warnings::ranking_warnings(comparison, &format!("under \"{DETAILS}\""));
    let caveats = &comparison.caveats;
    let gaps = caveats.input_gaps().filter(|gap| !gap.accepted);
    let mut doubts = gaps.map(|gap| format!("Not simulated: {}.", gap.located_message())).collect_vec();
    doubts.extend(caveats.assumptions.iter().filter_map(compare_warnings::doubt));
    if let more @ 1.. = doubts.len().saturating_sub(MAX_LEADING_CAVEATS) {
        doubts.truncate(MAX_LEADING_CAVEATS);
        doubts.push(format!("The assumptions below have {more} more."));
    }
    cautions.extend(doubts);
    cautions
}

/// The labelled notes of the Assumptions section in a comparison's Markdown and HTML reports.
pub(crate) fn assumptions_section_notes(comparison: &Comparison) -> Vec<(&'static str, String)> {
    let mut notes = caveats::caveat_paragraphs(&comparison.caveats, comparison.ranking_verdict());
    notes.extend(comparison_setup_notes(comparison));
    notes.extend(comparison.existing_problems.iter().map(|problem| ("Before the upgrade", problem.clone())));
    notes
}

/// Lines that explain one compared scenario's result, such as the causes of a failure and the final state of its nodes.
/// An indented line belongs to the line before it.
pub(crate) fn variant_detail_lines(row: &VariantResult, mechanism: &[ChainLine], seeds: u64) -> Vec<String> {
    let mut lines = mechanism.iter().map(ChainLine::with_clock).collect_vec();
    lines.extend(row.changes.iter().map(|change| format!("change: {}={}", change.path, change.value)));
    lines.extend(row.findings.iter().map(|finding| format!("{}: {}", finding.label(), finding.title())));
    lines.extend(row.why_undecided.iter().map(|why| format!("undecided: {why}")));
    lines.extend(row.replay.iter().map(|replay| format!("replay, in the result directory: {replay}")));
    lines.extend(row.assumptions.iter().filter_map(compare_warnings::doubt));
    lines.extend(pool_times::sentence(&row.pools).map(|times| format!("time by pool: {times}")));
    for (fault, missed) in &row.faults_missed {
        lines.push(format!("fault missed on {missed} of {}: {fault}", counted(seeds, "seed")));
    }
    let flaws = row.risk.as_ref().map_or(&[][..], |risk| &risk.flaws);
    for flaw in flaws.iter().take(MAX_FLAWS_LISTED_PER_VARIANT) {
        let exposure = risk_text::describe_window(flaw).map(|exposure| format!(": window {exposure}"));
        lines.push(format!("flaw: {}{}", flaw.title, exposure.unwrap_or_default()));
        lines.push(format!("  {}", flaw.explanation));
    }
    if let more @ 1.. = flaws.len().saturating_sub(MAX_FLAWS_LISTED_PER_VARIANT) {
        lines.push(format!("and {} in the JSON result", counted(more as u64, "more flaw")));
    }
    if let Some(state) = &row.final_state {
        let is_explained = state
            .blocker
            .as_ref()
            .is_some_and(|blocker| row.mechanism.iter().any(|line| mentions(&line.text, blocker)));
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
