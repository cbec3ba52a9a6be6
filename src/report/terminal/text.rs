//! Terminal report of a run: the verdict, lost requests and their causes, the course of the upgrade, and next steps.

use crate::base::words::abbreviated_list;
use crate::base::{Collect, DynSort};
use crate::observe::trace::Trace;
use crate::report::figures::{clock, counted, format_duration, instant};
use crate::report::finding::{finding, version_change_suffix};
use crate::report::layout::command;
use crate::report::layout::look::{DEFAULT_COLUMNS, TerminalStyle};
use crate::report::layout::page::{ColorRole, Page, verdict_tone_and_label};
use crate::report::safe::escaped;
use crate::report::sections::finding_list::{self, FindingListOptions};
use crate::report::sections::phase_timeline::{self, PHASE_LETTERS, upgrade_phase_legend_label};
use crate::report::sections::{caveats, end_state, hints, losses, reasons, runs, synthetic_probes, versions};
use crate::scenario::assumed::AssumedValueKind;
use crate::sim::Outcome;
use crate::sim::outcome::{ApiFigures, UpgradeResult};

// Backward compatibility: programs written for earlier releases use the name after `as`.
pub use self::ReportDestination as Read;

/// Options for a text report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Style {
    /// Whether to use colour. No report relies on it for meaning.
    pub color: bool,
    /// The command line that reproduces the report, split into arguments. If empty, one is built from the run's
    /// scenario name, strategy and seed.
    pub command: Vec<String>,
}

/// The text report's timeline has a row for at most this many nodes or node groups. Further ones get a row only if
/// their upgrade is unfinished and they are among the first `2 * MAX_TIMELINE_ROWS`.
const MAX_TIMELINE_ROWS: usize = 12;
const MAX_UPGRADE_TOOL_OUTPUT_LINES: usize = 3;
/// The maximum number of workloads that one line names.
const MAX_LISTED_WORKLOADS: usize = 5;

/// Where a run's text report goes: a terminal or a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReportDestination {
    /// The report is printed to a terminal with this many columns.
    Window(usize),
    /// The report is saved as a file next to a copy of the scenario, so its commands use relative paths.
    File,
}

/// Renders the report in lines of at most 80 columns. It contains no control characters except newlines and, if
/// enabled, colour escape sequences.
pub fn render(outcome: &Outcome, trace: Option<&Trace>, style: &Style) -> String {
    render_for(outcome, trace, style, ReportDestination::Window(DEFAULT_COLUMNS))
}

/// Like [`render`], but for a terminal of any width or for a file. The verdict, its reason and the next step come
/// first, so that they fit on a screen of 24 lines.
pub fn render_for(outcome: &Outcome, trace: Option<&Trace>, style: &Style, destination: ReportDestination) -> String {
    let (columns, reproduce_label) = match destination {
        ReportDestination::Window(columns) => (columns, "reproduce:"),
        ReportDestination::File => (DEFAULT_COLUMNS, "reproduce, in this folder:"),
    };
    let mut page = Page::new(TerminalStyle { color: style.color, columns });
    print_run_verdict(&mut page, outcome, trace);
    print_run_findings(&mut page, outcome, destination);
    print_run_caveats(&mut page, outcome);
    page.heading("NEXT", "");
    if outcome.next_command.is_empty() {
        hints::suggested_next_steps(outcome).iter().for_each(|hint| page.paragraph("  → ", hint));
    } else {
        page.line("  → Test and write the fixes:");
        page.verbatim(&command::shell_quoted_lines("   ", &outcome.next_command));
    }
    reasons::print_causal_chain(&mut page, outcome);
    print_described_run(&mut page, outcome);
    reasons::print_violations(&mut page, outcome);
    losses::print_requests_section(&mut page, outcome);
    print_upgrade_result_and_timeline(&mut page, outcome);
    end_state::print_capacity_used_and_node_states(&mut page, outcome);
    if let Some(trace) = trace {
        versions::print_versions_section(&mut page, outcome, trace);
    }
    print_control_plane(&mut page, outcome);
    synthetic_probes::print_synthetic_probes(&mut page, outcome);
    print_pod_moves(&mut page, outcome);
    page.reproduce_command(reproduce_label, &reproduce_command(outcome, style));
    page.finish()
}

/// Returns the command line that reproduces the run, split into arguments.
fn reproduce_command(outcome: &Outcome, style: &Style) -> Vec<String> {
    if !style.command.is_empty() {
        return style.command.clone();
    }
    let words = ["rollproof", "run", &outcome.scenario.name, "--strategy", &outcome.strategy].map(str::to_owned);
    let (option, value) = if outcome.runs > 1 { ("--seeds", outcome.runs) } else { ("--seed", outcome.seed) };
    words.into_iter().chain([option.to_owned(), value.to_string()]).collect_vec()
}

fn print_run_verdict(page: &mut Page, outcome: &Outcome, trace: Option<&Trace>) {
    let (tone, label) = verdict_tone_and_label(outcome.verdict);
    let tally = finding_list::affected_workload_count_text(outcome);
    page.styled_line(tone, &format!("{label}: "), &tally.unwrap_or_else(|| finding(outcome)));
    let (name, versions) = (outcome.title(), version_change_suffix(outcome, trace));
    page.paragraph("  ", &format!("{name}: strategy {}{versions}, {}", outcome.strategy, runs::scope(outcome)));
}

/// Names the run that the remaining sections describe, unless the report has only one.
fn print_described_run(page: &mut Page, outcome: &Outcome) {
    let has_rerun = outcome.findings.iter().any(|finding| finding.after_unblocking);
    if outcome.runs > 1 || has_rerun {
        page.heading("RUN", "that the sections below describe");
        let blocked = if has_rerun { ", with its drain blockers" } else { "" };
        page.paragraph("  ", &format!("{}{blocked}: {}", runs::name(outcome), finding(outcome)));
    }
}

fn print_run_findings(page: &mut Page, outcome: &Outcome, destination: ReportDestination) {
    if outcome.findings.is_empty() {
        return;
    }
    let is_rate_assumed =
        outcome.caveats.assumptions.iter().any(|assumed| assumed.id == AssumedValueKind::RequestRate.id());
    let listing = FindingListOptions {
        shows_lost_requests: !is_rate_assumed,
        lists_all: destination == ReportDestination::File,
        omits_fix_notes: false,
    };
    page.blank_line();
    finding_list::print_findings_section(page, &outcome.findings.iter().collect_vec(), listing);
    let has_scope = !outcome.unprotected.is_empty()
        || caveats::is_caveats_section_printed(&outcome.caveats, &outcome.existing_problems, outcome.verdict);
    if has_scope || !(outcome.presets.is_empty() && outcome.never_struck.is_empty() && outcome.faults_fired.is_empty())
    {
        page.blank_line();
    }
}

/// Prints the conditions behind a run's verdict: cloud provider defaults, injected faults, input that is not simulated,
/// and values that the importer assumed.
fn print_run_caveats(page: &mut Page, outcome: &Outcome) {
    if !outcome.unprotected.is_empty() {
        let names = outcome.unprotected.iter().map(|object| object.qualified()).collect_vec();
        let names = abbreviated_list(&names, MAX_LISTED_WORKLOADS, "more workload");
        page.paragraph("  ", &format!("protected only by timing, not by a PodDisruptionBudget: {names}"));
    }
    if !outcome.presets.is_empty() {
        let presets = outcome.presets.join(", ");
        page.paragraph("  ", &format!("assumed cloud provider defaults (the scenario can override them): {presets}"));
    }
    end_state::print_faults(page, outcome);
    for fault in &outcome.never_struck {
        page.paragraph("  fault never injected: ", fault);
    }
    caveats::print_caveats_section(page, &outcome.caveats, &outcome.existing_problems, outcome.verdict);
}

fn print_upgrade_result_and_timeline(page: &mut Page, outcome: &Outcome) {
    let upgrade = &outcome.upgrade;
    let time = format_duration(upgrade.seconds);
    let summary = match upgrade.result {
        UpgradeResult::Completed => format!("completed in {time}"),
        UpgradeResult::Failed => format!("failed after {time}"),
        UpgradeResult::Stalled => format!("stalled after {time}: no further progress is possible"),
        UpgradeResult::Horizon => format!("still running after {time}, when the simulation limit was reached"),
    };
    page.heading("UPGRADE", &summary);
    // Print what blocked the upgrade here only if no check failed. Otherwise `print_violations` prints it.
    if let Some(blocker) = upgrade.blocker.as_ref().filter(|_| outcome.reasons.is_empty()) {
        page.paragraph("  blocked by: ", blocker);
    }
    print_phase_bars(page, outcome);
    for remark in upgrade.remarks.iter().take(MAX_UPGRADE_TOOL_OUTPUT_LINES) {
        page.paragraph(&format!("  {} tool output: ", instant(remark.at_s)), &remark.text);
    }
    let omitted = upgrade.remarks.len().saturating_sub(MAX_UPGRADE_TOOL_OUTPUT_LINES);
    page.append_omitted_count("  ", omitted, " lines of tool output");
}

/// Prints one bar of phase letters for each node or group, and a legend.
fn print_phase_bars(page: &mut Page, outcome: &Outcome) {
    let upgrade = &outcome.upgrade;
    let bars = phase_timeline::phase_bars(&upgrade.steps, outcome.sim_seconds);
    if bars.is_empty() {
        return;
    }
    let from = bars.iter().map(phase_timeline::PhaseBar::start).fold(f64::INFINITY, f64::min);
    let to = bars.iter().map(phase_timeline::PhaseBar::end).fold(0.0, f64::max);
    let (left, right) = (clock(from), clock(to));
    let bar_width = phase_timeline::phase_bar_columns(page.columns());
    let room = bar_width.saturating_sub(left.len());
    let header = format!("  {:<14} {:>7} {:>11}  {left}{right:>room$}", "node or group", "start", "duration");
    page.styled_line(ColorRole::Dim, &header, "");
    let shown = |index: usize, open: bool| index < MAX_TIMELINE_ROWS || (open && index < MAX_TIMELINE_ROWS * 2);
    let mut left_out = 0;
    for (index, unit) in bars.iter().enumerate() {
        if shown(index, unit.is_unfinished) { page.line(&unit.format_line(from, to, bar_width)) } else { left_out += 1 }
    }
    page.append_omitted_count("  ", left_out, "");
    let used = |phase: &str| upgrade.steps.iter().any(|step| step.phase == phase);
    let entry = |(phase, letter): &(&str, char)| format!("{letter}={}", upgrade_phase_legend_label(phase));
    let key = PHASE_LETTERS.iter().filter(|(phase, _)| used(phase)).map(entry).collect_vec();
    page.paragraph("  phases: ", &key.join(", "));
}

fn print_control_plane(page: &mut Page, outcome: &Outcome) {
    match &outcome.etcd {
        None => page.heading("ETCD", "not observable (managed control plane)"),
        Some(etcd) if etcd.quorum_breaks > 0 => {
            let (breaks, lost_for) = (counted(etcd.quorum_breaks, "time"), format_duration(etcd.quorum_lost_s));
            page.heading("ETCD", &format!("quorum lost {breaks}, for {lost_for} in total"));
        }
        Some(etcd) if etcd.min_margin <= 0 => {
            page.heading("ETCD", "quorum kept, but at times one more member failure would have broken it")
        }
        Some(etcd) => {
            let spare = counted(etcd.min_margin.unsigned_abs(), "member failure");
            page.heading("ETCD", &format!("quorum kept; could always tolerate {spare}"));
        }
    }
    if let Some(etcd) = &outcome.etcd {
        page.line(&format!(
            "  minimum members up: {}; leader elections: {}; time without a leader: {}",
            etcd.min_members,
            etcd.leader_changes,
            format_duration(etcd.no_leader_s)
        ));
    }
    for restore in &outcome.restores {
        page.line(&format!(
            "  restored from a snapshot {} old: {} lost, {} dropped, {} restored, {} must register again",
            format_duration(restore.snapshot_age_s),
            counted(restore.lost_writes, "write"),
            counted(restore.pods_gone, "newer pod"),
            counted(restore.pods_back, "deleted pod"),
            counted(restore.nodes_gone, "node"),
        ));
    }
    print_api_availability(page, &outcome.api);
    print_replicated_applications(page, outcome);
}

const MAX_LISTED_REPLICATED_APPS: usize = 8;

/// Prints the quorum and leader changes of each replicated application, those that lost quorum first.
fn print_replicated_applications(page: &mut Page, outcome: &Outcome) {
    let (broken, kept): (Vec<_>, Vec<_>) = outcome.applications.iter().partition(|(_, it)| it.quorum_breaks > 0);
    if !outcome.applications.is_empty() {
        let total = counted(outcome.applications.len() as u64, "application");
        page.heading("REPLICATION", &format!("{} of {total} lost quorum", broken.len()));
    }
    for (name, figures) in broken.iter().chain(&kept).take(MAX_LISTED_REPLICATED_APPS) {
        let quorum = figures.min_margin.map(|margin| match margin {
            ..0 => format!(
                "quorum lost {}, for {} in total",
                counted(figures.quorum_breaks, "time"),
                format_duration(figures.quorum_lost_s)
            ),
            0 => "quorum kept, at times with no member to spare".to_owned(),
            1.. => format!("quorum kept, always with {} to spare", counted(margin.unsigned_abs(), "member")),
        });
        let leader = (figures.leader_changes > 0 || figures.no_leader_s > 0.0 || quorum.is_none()).then(|| {
            let changes = counted(figures.leader_changes, "leader change");
            format!("{changes}, {} without a leader", format_duration(figures.no_leader_s))
        });
        page.paragraph(&format!("  {name}: "), &quorum.into_iter().chain(leader).collect_vec().join("; "));
    }
    page.append_omitted_count("  ", outcome.applications.len().saturating_sub(MAX_LISTED_REPLICATED_APPS), "");
}

fn print_api_availability(page: &mut Page, api: &ApiFigures) {
    let (all, longest) = (format_duration(api.unavailable_s), format_duration(api.longest_gap_s));
    let degraded = format!("degraded for {}: some API requests failed", format_duration(api.degraded_s));
    match (api.unavailable_s > 0.0, api.degraded_s > 0.0) {
        (false, false) => page.heading("API", "always available"),
        (false, true) => page.heading("API", &degraded),
        (true, _) => page.heading("API", &format!("unavailable for {all} in total, longest outage {longest}")),
    }
    if api.unavailable_s > 0.0 && api.degraded_s > 0.0 {
        page.line(&format!("  {degraded}"));
    }
    if api.errors > 0 {
        page.line(&format!("  API clients saw {}", counted(api.errors, "error")));
    }
}

fn print_pod_moves(page: &mut Page, outcome: &Outcome) {
    let pods = &outcome.pods;
    let most = match pods.max_moves_of_one {
        0 => String::new(),
        1 => "; no pod moved more than once".to_owned(),
        2 => "; one pod moved twice".to_owned(),
        n => format!("; one pod moved {n} times"),
    };
    page.heading("PODS", &format!("{}{most}", counted(pods.moves, "pod move")));
    let mut fewest = pods.min_ready.iter().map(|(app, &ready)| (app, ready)).collect_vec();
    fewest.dyn_sort_by_key(|&(app, ready)| (ready, app));
    let shown =
        fewest.iter().take(MAX_LISTED_WORKLOADS).map(|(app, ready)| format!("{} {ready}", escaped(app))).collect_vec();
    if !shown.is_empty() {
        page.paragraph("  minimum ready pods: ", &shown.join(", "));
        page.append_omitted_count("  ", fewest.len().saturating_sub(MAX_LISTED_WORKLOADS), " workloads");
    }
    if outcome.pdb_violations > 0 {
        let times = counted(outcome.pdb_violations, "time");
        page.line(&format!("  PodDisruptionBudgets violated by pod deletions: {times}"));
    }
    if outcome.skew_violations > 0 {
        let pairs = counted(outcome.skew_violations, "connection");
        page.line(&format!("  version skew policy violated by {pairs}"));
    }
}
