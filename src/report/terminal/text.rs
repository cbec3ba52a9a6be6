//! Terminal report of a run: the verdict, lost requests and their causes, the course of the upgrade, and next steps.

use super::gate_text;
use crate::base::words::{abbreviated_list, counted, format_count, format_duration, instant};
use crate::base::{Collect, DynSort};
use crate::config::escaped;
use crate::observe::trace::Trace;
use crate::report::layout::look::{DEFAULT_COLUMNS, Detail, TerminalStyle};
use crate::report::layout::page::{Page, minor_suffix, verdict_tone_and_label};
use crate::report::layout::parts::Weight;
use crate::report::sections::finding::{finding, version_change_suffix};
use crate::report::sections::finding_list::{self, FindingListOptions, ListKind};
use crate::report::sections::rows::Rows;
use crate::report::sections::{
    assumptions, caveats, end_state, headline, hints, invariants, losses, measured, phase_timeline, pool_times,
    reasons, runs, synthetic_probes, versions,
};
use crate::sim::result::measured::Measured;
use crate::sim::result::outcome::{ApiFigures, Outcome, UpgradeResult, Verdict};
use crate::sim::result::requests::Share;

/// Options for a text report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Style {
    /// Whether to use colour. No report relies on it for meaning.
    pub color: bool,
    /// The command line that reproduces the report, split into arguments. If empty, one is built from the run's
    /// scenario name, strategy and seed.
    pub command: Vec<String>,
}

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

/// Renders the full report for a terminal or a file. The verdict, the workloads and the findings come first. It
/// contains no control characters except newlines and, if enabled, colour escape sequences.
pub fn render_for(outcome: &Outcome, trace: Option<&Trace>, style: &Style, destination: ReportDestination) -> String {
    let columns = match destination {
        ReportDestination::Window(columns) => columns,
        ReportDestination::File => DEFAULT_COLUMNS,
    };
    let mut page = Page::new(TerminalStyle { color: style.color, columns });
    print_report(&mut page, outcome, trace, style, destination);
    page.finish()
}

/// Renders the report as the command prints it. With a gate, its decision follows as the last line.
pub(crate) fn screen(
    outcome: &Outcome,
    trace: Option<&Trace>,
    style: &Style,
    columns: usize,
    detail: Detail,
) -> String {
    let mut page = Page::new(TerminalStyle { color: style.color, columns }).with_detail(detail);
    print_report(&mut page, outcome, trace, style, ReportDestination::Window(columns));
    gate_text::finish_before(page, outcome.gate.as_ref())
}

fn print_report(page: &mut Page, outcome: &Outcome, trace: Option<&Trace>, style: &Style, to: ReportDestination) {
    print_run_verdict(page, outcome, trace);
    measured::print_workloads(page, outcome.strategy_evidence, &outcome.workloads, &outcome.findings);
    let rows = Rows::of_run(outcome);
    match page.is_full() {
        true => page.block(|page| print_run_findings(page, outcome, &rows, to)),
        false => print_run_findings(page, outcome, &rows, to),
    }
    measured::print_worst_runs(page, outcome);
    if rows.listed_findings(false).is_empty() && !page.is_full() {
        print_run_caveats(page, outcome, &rows);
    } else {
        page.block(|page| print_run_caveats(page, outcome, &rows));
    }
    // Without an open finding, only the failed checks say why the upgrade does not hold.
    let is_open = outcome.verdict == Verdict::Undecided && !outcome.caveats.fails_on_guesses;
    if !page.is_full() && (is_open || outcome.findings.iter().all(|it| it.accepted)) {
        page.abridged(Weight::Lead, |page| reasons::print_violations(page, outcome));
    }
    match (outcome.next_command.as_slice(), &outcome.caveats.prompt) {
        ([], Some(prompt)) => assumptions::print_prompt(page, prompt),
        ([], None) => page.next_steps(&hints::suggested_next_steps(outcome), &[]),
        (command, _) if outcome.verdict == Verdict::Undecided => {
            page.next_steps(&["Download and render the charts:".to_owned()], command);
        }
        (command, _) => page.next_steps(&[hints::before_advice(outcome.minor)], command),
    }
    if !page.is_full() {
        return;
    }
    reasons::print_causal_chain(page, outcome);
    print_described_run(page, outcome);
    reasons::print_violations(page, outcome);
    losses::print_requests_section(page, outcome);
    print_upgrade(page, outcome);
    end_state::print_capacity(page, outcome);
    pool_times::print_chart(page, &outcome.upgrade);
    end_state::print_final_state(page, outcome);
    if let Some(trace) = trace {
        versions::print_versions_section(page, outcome, trace);
    }
    print_control_plane(page, outcome);
    synthetic_probes::print_synthetic_probes(page, outcome);
    print_pod_moves(page, outcome);
    let label = if to == ReportDestination::File { "reproduce, in this folder:" } else { "reproduce:" };
    page.reproduce_command(label, &reproduce_command(outcome, style));
}

fn reproduce_command(outcome: &Outcome, style: &Style) -> Vec<String> {
    if !style.command.is_empty() {
        return style.command.clone();
    }
    let words = ["rollproof", "run", &outcome.scenario.name, "--strategy", &outcome.strategy].map(str::to_owned);
    // A stated number of runs would leave out the focus.
    if outcome.focus.is_some() {
        return words.to_vec();
    }
    let (option, value) = if outcome.runs > 1 { ("--seeds", outcome.runs) } else { ("--seed", outcome.seed) };
    words.into_iter().chain([option.to_owned(), value.to_string()]).collect_vec()
}

fn print_run_verdict(page: &mut Page, outcome: &Outcome, trace: Option<&Trace>) {
    let (tone, label) = verdict_tone_and_label(outcome.verdict);
    let workload_counts = headline::of_run(outcome);
    page.verdict(
        tone,
        &format!("{label}{}: ", minor_suffix(outcome.minor)),
        &workload_counts.unwrap_or_else(|| finding(outcome)),
    );
    let versions = version_change_suffix(outcome, trace);
    if page.is_full() {
        let scope = runs::failures(outcome);
        page.paragraph("  ", &format!("{}: strategy {}{versions}, {scope}", outcome.title(), outcome.strategy));
        measured::print_figures(page, &Measured::of(outcome), &outcome.caveats, "");
    } else {
        measured::print_upgrade(page, outcome, &versions);
    }
    invariants::print(page, &outcome.invariants);
    // A limit on all requests can hide the outage of a quiet workload.
    let share = |it: &Share| it.lost as f64 / it.sent.max(1) as f64;
    let worst = outcome.requests.by_app.iter().max_by(|(_, one), (_, other)| share(one).total_cmp(&share(other)));
    let is_tolerated = outcome.verdict == Verdict::Holds
        && outcome.findings.is_empty()
        && outcome.requests.by_app.len() > 1
        && outcome.worst.closest.is_none();
    if let Some((name, worst)) = worst.filter(|(_, worst)| is_tolerated && worst.lost > 0) {
        let (lost, sent) = (format_count(worst.lost), format_count(worst.sent));
        page.paragraph("  ", &format!("most affected: {name} lost {lost} of {sent} ({:.1}%)", share(worst) * 100.0));
    }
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

fn print_run_findings(page: &mut Page, outcome: &Outcome, rows: &Rows<'_>, destination: ReportDestination) {
    let listing = FindingListOptions {
        lists_all: destination == ReportDestination::File,
        ..FindingListOptions::new(ListKind::Found, &outcome.caveats)
    };
    finding_list::print_findings_section(page, &rows.listed_findings(page.is_full()), listing);
}

/// Prints the conditions behind a run's verdict: cloud provider defaults, injected faults, input that is not simulated,
/// and values that the importer assumed.
fn print_run_caveats(page: &mut Page, outcome: &Outcome, rows: &Rows<'_>) {
    if !outcome.unprotected.is_empty() && (page.is_full() || outcome.verdict != Verdict::Refuted) {
        let names = outcome.unprotected.iter().map(|object| object.qualified()).collect_vec();
        let names = abbreviated_list(&names, MAX_LISTED_WORKLOADS, "more workload");
        page.paragraph(
            "  ",
            &format!("a slow start risks an outage, as no PodDisruptionBudget makes drains wait: {names}"),
        );
    }
    if !outcome.presets.is_empty() && page.is_full() {
        let presets = outcome.presets.join(", ");
        page.paragraph("  ", &format!("assumed cloud provider defaults (the scenario can override them): {presets}"));
    }
    page.abridged(Weight::Gap, |page| {
        end_state::print_faults(page, outcome);
        for fault in &outcome.faults_not_fired {
            page.paragraph("  fault never injected: ", fault);
        }
    });
    let gaps = rows.listed_gaps(page.is_full());
    // The heading of a short report names an assumed strategy, and its verdict says if a pass lacks clients.
    if page.is_full() {
        caveats::print_premises(page, &outcome.caveats, outcome.verdict);
    } else if outcome.verdict != Verdict::Holds || !outcome.caveats.coverage.lacks_clients() {
        caveats::print_coverage(page, &outcome.caveats, outcome.verdict);
    }
    caveats::print_with_gaps(page, &outcome.caveats, &gaps, &outcome.existing_problems, outcome.verdict);
}

fn print_upgrade(page: &mut Page, outcome: &Outcome) {
    let upgrade = &outcome.upgrade;
    let time = format_duration(upgrade.seconds);
    let summary = match upgrade.result {
        UpgradeResult::Completed if outcome.rollback.is_some() => format!("canceled and undone in {time}"),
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
    phase_timeline::print(page, outcome);
    for remark in upgrade.remarks.iter().take(MAX_UPGRADE_TOOL_OUTPUT_LINES) {
        page.paragraph(&format!("  {} tool output: ", instant(remark.at_s)), &remark.text);
    }
    let omitted = upgrade.remarks.len().saturating_sub(MAX_UPGRADE_TOOL_OUTPUT_LINES);
    page.append_omitted_count("  ", omitted, " lines of tool output");
}

fn print_control_plane(page: &mut Page, outcome: &Outcome) {
    match &outcome.etcd {
        None if outcome.upgrade.calculated => return,
        None => page.heading("ETCD", "not observable (managed control plane)"),
        Some(etcd) if etcd.quorum_breaks > 0 => {
            let (breaks, lost_for) = (counted(etcd.quorum_breaks, "time"), format_duration(etcd.quorum_lost_s));
            page.heading("ETCD", &format!("quorum lost {breaks}, for {lost_for} in total"));
        }
        Some(_) if outcome.upgrade.spares_etcd => page.heading("ETCD", measured::ETCD_NOT_RESTARTED),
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
    print_applications(page, outcome);
}

const MAX_LISTED_REPLICATED_APPS: usize = 8;

/// Prints the quorum and leader changes of each replicated application, those that lost quorum first.
fn print_applications(page: &mut Page, outcome: &Outcome) {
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
