//! Prints the problems (findings) that `run` or `advise` found to a terminal, worst first. In a long list, findings
//! with the same cause and fix share one entry. A short report has a [summary](super::summary) instead.

use std::borrow::Cow;

use crate::base::{Collect, VecMap};
use crate::observe::laws::ETCD_QUORUM;
use crate::prove::catalog::RootCause;
use crate::report::figures::{counted, format_count, format_duration, listed};
use crate::report::finding::violated_invariants;
use crate::report::layout::page::{ColorRole, Page};
use crate::report::safe::columns;
use crate::scenario::MINOR_DOWNTIME;
use crate::scenario::guesses::Guess;
use crate::sim::Outcome;
use crate::sim::caveats::Caveats;
use crate::sim::findings::{Finding, ObjectName, Severity};
use crate::sim::outcome::DURATION;

/// A terminal report with more findings than this (about one screen) groups them by their cause.
const MAX_FINDINGS_WITHOUT_GROUPING: usize = 6;
/// A terminal report with more findings than this lists only the first few for each cause.
const MAX_FINDINGS_LISTED_IN_FULL: usize = 60;
/// How many findings a terminal report lists for each cause when there are more than `MAX_FINDINGS_LISTED_IN_FULL`.
const MAX_FINDINGS_LISTED_PER_CAUSE: usize = 5;
pub(super) const INDENT: &str = "        ";
pub(super) const MEMBER_PREFIX: &str = "        - ";

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FindingListOptions {
    /// Whether to print numbers of lost requests, which mislead if the request rate is only assumed.
    pub(crate) shows_lost_requests: bool,
    /// Whether to list every finding, however many there are.
    pub(crate) lists_all: bool,
    pub(crate) kind: ListKind,
}

impl FindingListOptions {
    pub(crate) fn new(kind: ListKind, caveats: &Caveats) -> FindingListOptions {
        let is_rate_assumed = caveats.assumptions.iter().any(|it| it.id == Guess::RequestRate.id());
        FindingListOptions { shows_lost_requests: !is_rate_assumed, lists_all: false, kind }
    }
}

/// What a list of findings is about.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ListKind {
    /// The problems of a run. Each fix says whether it was tested.
    #[default]
    Found,
    /// The problems that advice removes. A short report has their fixes, but not their causes.
    Fixed,
    /// The problems that advice does not remove.
    Remaining,
    /// The problems that the cluster has without the advice, and that it does not address.
    Other,
}

/// Counts the workloads by their most severe finding, as in `1 workload blocks the upgrade, 2 have up to 40 s of
/// downtime, 9 are safe`. `None` if no workload has a finding that refutes the upgrade.
pub(crate) fn workload_summary(outcome: &Outcome) -> Option<String> {
    let mut worst: VecMap<&str, Severity> = VecMap::new();
    let open = outcome.findings.iter().filter(|finding| !finding.accepted && finding.breach.is_none());
    let killed = open.clone().filter(|finding| finding.is_of_tasks()).count();
    for finding in open.clone().filter(|finding| !finding.is_of_tasks()) {
        let Some(workload) = &finding.workload else { continue };
        let severity = worst.entry(workload).or_insert(finding.severity);
        *severity = finding.severity.min(*severity);
    }
    if worst.is_empty() && killed == 0 {
        return None;
    }
    let is_losing = |name: &str| matches!(worst.get(name), Some(Severity::Outage | Severity::Errors));
    let losing = open.filter(|finding| finding.workload.as_deref().is_some_and(is_losing));
    let (loses, lose) = loss_phrases(outcome, losing.collect_vec());
    let count_with = |severities: &[Severity]| worst.values().filter(|severity| severities.contains(severity)).count();
    let parts = [
        (count_with(&[Severity::Blocks]), "blocks the upgrade", "block the upgrade"),
        (count_with(&[Severity::Outage, Severity::Errors]), &*loses, &*lose),
        (killed, "has tasks killed", "have tasks killed"),
        (count_with(&[Severity::Violation]), "has its PDB violated", "have their PDBs violated"),
        (outcome.safe_workloads.len(), "is safe", "are safe"),
    ];
    let part = |(index, (number, one, many)): (usize, (usize, &str, &str))| {
        let subject = if index == 0 { counted(number as u64, "workload") } else { format_count(number as u64) };
        format!("{subject} {}", if number == 1 { one } else { many })
    };
    let counts = parts.into_iter().filter(|(number, ..)| *number > 0).enumerate().map(part).collect_vec().join(", ");
    let counts = [counts].into_iter().chain(violated_invariants(outcome)).collect_vec().join("; ");
    let loses_quorum = outcome.reasons.iter().any(|reason| reason.law == ETCD_QUORUM);
    Some(if loses_quorum { format!("etcd loses quorum, and {counts}") } else { counts })
}

/// What one workload with these findings does, and what several do.
fn loss_phrases(outcome: &Outcome, findings: Vec<&Finding>) -> (String, String) {
    // The downtime of a few requests would play down a lost quorum, an interrupted stream or a late upgrade.
    let is_sized = findings.iter().all(|finding| finding.severity > Severity::Errors || finding.is_sized());
    let mut open = outcome.findings.iter().filter(|finding| !finding.accepted);
    let is_measured = is_sized && open.all(|finding| finding.workload.is_some() && finding.breach.is_none());
    let most = findings.iter().filter_map(|finding| finding.downtime_s).reduce(f64::max);
    let most = most.filter(|_| findings.iter().all(|finding| !finding.magnitude.is_endless));
    match most.filter(|most| *most > 0.0 && (is_measured || *most > MINOR_DOWNTIME.as_secs_f64())) {
        _ if outcome.minor => ("drops a few requests".to_owned(), "drop a few requests".to_owned()),
        Some(most) => {
            let size = format!("up to {} of downtime", format_duration(most));
            (format!("has {size}"), format!("have {size}"))
        }
        None => ("loses traffic".to_owned(), "lose traffic".to_owned()),
    }
}

/// The name under which a report lists `count` equal workloads, of which `first` is one.
pub(super) fn group_object(first: &ObjectName, group: &str, count: usize) -> ObjectName {
    ObjectName { name: format!("{group} ({count} workloads)"), ..first.clone() }
}

/// Replaces the findings that equal workloads share with the worst of them, under the name of their group.
pub(crate) fn fold_groups<'f>(findings: &[&'f Finding]) -> Vec<Cow<'f, Finding>> {
    let mut folded: Vec<(Cow<'f, Finding>, usize)> = Vec::new();
    let mut places = VecMap::new();
    for &finding in findings {
        let kind = (finding.severity, finding.cause, finding.accepted);
        let place = finding.group.as_ref().map(|group| *places.entry((group, kind)).or_insert(folded.len()));
        match place.and_then(|place| folded.get_mut(place)) {
            Some((first, count)) => {
                first.to_mut().lost += finding.lost;
                *count += 1;
            }
            None => folded.push((Cow::Borrowed(finding), 1)),
        }
    }
    for (finding, count) in folded.iter_mut().filter(|(_, count)| *count > 1) {
        let finding = finding.to_mut();
        let group = finding.group.clone().unwrap_or_default();
        let prefix = finding.id.strip_suffix(&finding.object.qualified()).map(str::to_owned);
        finding.id = prefix.unwrap_or_else(|| format!("{}:", finding.severity.name())) + &group;
        finding.object = group_object(&finding.object, &group, *count);
    }
    folded.into_iter().map(|(finding, _)| finding).collect_vec()
}

/// Prints the findings, which must be sorted worst first.
pub(crate) fn print_findings_section(page: &mut Page, findings: &[&Finding], listing: FindingListOptions) {
    let folded = fold_groups(findings);
    let findings = &folded.iter().map(Cow::as_ref).collect_vec();
    if !page.is_full() {
        return super::summary::print(page, findings, listing);
    }
    let weighty = findings.iter().filter(|finding| finding.severity != Severity::Warning).count();
    let mut groups: Vec<Vec<&Finding>> = Vec::new();
    let mut group_index_by_key = VecMap::new();
    for (index, finding) in findings.iter().enumerate() {
        let is_separate = weighty <= MAX_FINDINGS_WITHOUT_GROUPING || finding.workload.is_none();
        let is_separate = is_separate && !(finding.is_preflight() && finding.accepted);
        let (kind, run) = (
            (finding.accepted, finding.is_tolerated, finding.severity, finding.cause),
            (finding.seen(None), finding.replay_options()),
        );
        let key = (is_separate.then_some(index), kind, (&finding.fix, finding.fix_status), run);
        let group_index = group_index_by_key.entry(key).or_insert(groups.len());
        // Unless the list is long, a finding does not overtake one with more downtime to join its group.
        if finding.downtime_s.is_some() && weighty <= MAX_FINDINGS_LISTED_IN_FULL && *group_index + 1 < groups.len() {
            *group_index = groups.len();
        }
        let group_index = *group_index;
        groups.resize_with(groups.len().max(group_index + 1), Vec::new);
        groups[group_index].push(finding);
    }
    let shown = |group: &[&Finding]| {
        let is_short = weighty <= MAX_FINDINGS_LISTED_IN_FULL && group[0].severity != Severity::Warning;
        if listing.lists_all || is_short { usize::MAX } else { MAX_FINDINGS_LISTED_PER_CAUSE }
    };
    for group in &groups {
        match group.as_slice() {
            [only] => print_finding(page, only, listing),
            several => print_finding_group(page, several, shown(several), listing),
        }
    }
    if groups.iter().any(|group| group.len() > shown(group)) {
        page.paragraph("", "The JSON output (-o json) lists every workload.");
    }
}

pub(crate) fn severity_label(finding: &Finding) -> (ColorRole, &'static str) {
    match finding.severity {
        Severity::Warning if finding.is_tolerated => (ColorRole::Warning, "WARNING "),
        Severity::Warning => (ColorRole::Dim, "KNOWN   "),
        _ if finding.accepted => (ColorRole::Dim, "KNOWN   "),
        Severity::Blocks => (ColorRole::Failure, "BLOCKS  "),
        Severity::Outage => (ColorRole::Failure, "OUTAGE  "),
        Severity::Errors => (ColorRole::Warning, "ERRORS  "),
        Severity::Violation if finding.invariant == DURATION => (ColorRole::Warning, "LATE    "),
        Severity::Violation if finding.is_of_tasks() => (ColorRole::Warning, "KILLED  "),
        Severity::Violation => (ColorRole::Warning, "UNSAFE  "),
    }
}

fn lost_suffix(finding: &Finding, listing: FindingListOptions) -> String {
    match finding.lost {
        1.. if listing.shows_lost_requests => {
            let scope = if finding.runs == 1 { "" } else { " in one run" };
            format!(" ({} lost{scope})", format_count(finding.lost))
        }
        _ => String::new(),
    }
}

pub(super) fn print_finding(page: &mut Page, finding: &Finding, listing: FindingListOptions) {
    let (tone, label) = severity_label(finding);
    let is_brief = !page.is_full() && listing.kind == ListKind::Fixed;
    let title = if is_brief && finding.workload.is_some() { brief_title(finding) } else { finding.title() };
    let title = title + &lost_suffix(finding, listing);
    page.title(tone, label, &title, finding.cause_location.as_deref());
    if finding.accepted && !finding.is_tolerated {
        let note = format!("Accepted as {}, so it does not affect the verdict.", finding.key());
        let note = finding.affected().into_iter().fold(note, |note, affected| format!("{note} {affected}"));
        page.paragraph(INDENT, &note);
        return print_occurrence(page, &[finding], finding.share());
    }
    if !is_brief {
        let example = finding.example().filter(|_| page.is_full());
        page.paragraph(INDENT, &[finding.diagnosis()].into_iter().chain(example).collect_vec().join(" "));
    }
    page.paragraph(INDENT, &format!("Fix: {}", fix_sentence(&[finding], listing)));
    print_occurrence(page, &[finding], finding.share());
    print_other_runs(page, finding);
}

/// Prints the cause of the workload's other finding, which a short report does not list.
fn print_other_runs(page: &mut Page, finding: &Finding) {
    if let Some((runs, explanation)) = finding.magnitude.other.filter(|_| !page.is_full()) {
        let cause =
            if explanation == finding.explanation { "Less downtime, from the same cause." } else { explanation };
        page.paragraph(INDENT, &format!("In {}: {cause}", counted(runs, "other run")));
    }
}

/// The name of a finding's object, without the kind if it is a workload.
pub(super) fn subject(finding: &Finding) -> String {
    if finding.workload.is_some() { finding.object.qualified() } else { finding.object.to_string() }
}

fn brief_title(finding: &Finding) -> String {
    format!("{}: {}", subject(finding), finding.headline())
}

/// Whether a finding needs a particular seed or condition, so that an arbitrary run may not show it.
fn is_occasional(finding: &Finding) -> bool {
    finding.runs_affected.is_some_and(|affected| affected < finding.runs) || finding.needs.phrase().is_some()
}

/// Prints when a finding occurs and how to replay it. The options stay on one line if they fit, so they can be copied.
pub(super) fn print_occurrence(page: &mut Page, findings: &[&Finding], share: Option<String>) {
    if !page.is_full() && !findings.iter().any(|finding| is_occasional(finding)) {
        return;
    }
    let finding = findings[0];
    let options = finding.replay_options();
    let text = finding.seen(share).into_iter().chain(options.as_ref().map(|_| "Replay:".to_owned())).collect_vec();
    let lines = [text.join(" ")].into_iter().chain(options).filter(|line| !line.is_empty()).collect_vec();
    let joined = lines.join(" ");
    let fits = !lines.is_empty() && INDENT.len() + columns(&joined) <= page.columns();
    (if fits { vec![joined] } else { lines }).iter().for_each(|line| page.paragraph(INDENT, line));
}

/// The fix that `findings` share. If that is to accept the problem, adds the `--accept ID` option that does so.
pub(super) fn fix_sentence(findings: &[&Finding], listing: FindingListOptions) -> String {
    let accept = match findings {
        [first, ..] if first.is_preflight() && !first.accepted => {
            format!(". If this does not apply: --accept {}", first.id)
        }
        [only] if only.cause == RootCause::SingleControlPlane.rule().id() && !only.suggests_accepting() => {
            format!(". If the API may pause: --accept {}", only.id)
        }
        [first, ..] if !first.suggests_accepting() => String::new(),
        [only] => format!(" with --accept {}", only.id),
        [first, ..] => format!(", as in --accept {}", first.id),
        [] => String::new(),
    };
    let note = findings.first().and_then(|first| first.fix_note()).filter(|_| listing.kind == ListKind::Found);
    let note = note.map(|note| format!(" {note}")).unwrap_or_default();
    format!("{}{accept}.{note}", findings.first().map_or("", |first| &first.fix))
}

fn print_finding_group(page: &mut Page, group: &[&Finding], shown: usize, listing: FindingListOptions) {
    let (first, (tone, label)) = (group[0], severity_label(group[0]));
    let is_open = !first.accepted || first.is_preflight() && first.is_tolerated;
    let what = if is_open { first.explanation } else { "Their findings are accepted." };
    let noun = if group.iter().all(|finding| finding.workload.is_some()) { "workload" } else { "object" };
    page.styled_paragraph(tone, label, &format!("{}. {what}", counted(group.len() as u64, noun)));
    if is_open {
        page.paragraph(INDENT, &format!("Fix: {}", fix_sentence(group, listing)));
    }
    print_occurrence(page, group, None);
    let lists_callers = first.severity == Severity::Outage && shown > MAX_FINDINGS_LISTED_PER_CAUSE;
    for finding in group.iter().take(shown) {
        print_member(page, finding, listing);
        if lists_callers && !finding.affects.is_empty() {
            let named = finding.affects.iter().take(MAX_FINDINGS_LISTED_PER_CAUSE).map(String::as_str).collect_vec();
            let more = if finding.affects.len() > MAX_FINDINGS_LISTED_PER_CAUSE { ", among others" } else { "" };
            page.paragraph("          ", &format!("also affects {}{more}", listed(&named)));
        }
    }
    page.append_omitted_count(MEMBER_PREFIX, group.len().saturating_sub(shown), "");
}

/// Prints the line of a finding in its group.
pub(super) fn print_member(page: &mut Page, finding: &Finding, listing: FindingListOptions) {
    let lost = lost_suffix(finding, listing);
    let share = finding.share().filter(|_| page.is_full() || is_occasional(finding));
    let share = share.map(|share| format!(", {share}")).unwrap_or_default();
    let title = format!("{}{lost}{share}", brief_title(finding));
    page.title(ColorRole::Dim, MEMBER_PREFIX, &title, finding.cause_location.as_deref());
}
