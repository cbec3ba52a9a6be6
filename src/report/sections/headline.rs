//! The first line of a refuted result: what breaks, and how bad it usually is.

use crate::base::words::{counted, format_count, format_duration};
use crate::base::{Collect, VecMap};
use crate::observe::invariants::{ETCD_QUORUM, VERSION_SKEW};
use crate::prove::report::Proof;
use crate::report::sections::finding::violated_invariants;
use crate::scenario::caveats::accepted::Severity;
use crate::search::catalog::rule::RootCause;
use crate::sim::result::findings::Finding;
use crate::sim::result::magnitude::Tier;
use crate::sim::result::outcome::Outcome;
use crate::sim::result::status::WorkloadStatus;
use crate::sim::result::trigger::Trigger;

/// A number of workloads, and the verb phrase for them in the singular and in the plural.
type Clause = (usize, String, String);

/// Counts the workloads by their most severe finding, as in `1 workload blocks the upgrade, 2 have downtime (usually
/// 40 s or less), 9 are safe`. `None` if no workload has a finding that refutes the upgrade.
pub(crate) fn of_run(outcome: &Outcome) -> Option<String> {
    let counts = count_workloads(&outcome.findings, outcome.minor, outcome.safe_workloads.len())?;
    Some(with_cluster_harm(counts, &outcome.findings))
}

/// Like [`of_run`], for the findings that a proof has without faults.
pub(crate) fn of_proof(proof: &Proof) -> Option<String> {
    let safe = proof.workloads.iter().filter(|workload| workload.status == WorkloadStatus::Safe);
    let counts = count_workloads(&proof.findings, proof.minor, safe.count())?;
    Some(with_cluster_harm(counts, &proof.findings))
}

/// Like [`of_run`], for a search that has not ended, and so knows no workload to be safe.
pub(crate) fn of_findings(findings: &[Finding]) -> Option<String> {
    Some(with_cluster_harm(count_workloads(findings, false, 0)?, findings))
}

/// Puts the harm to the cluster itself before the `counts` of workloads.
fn with_cluster_harm(counts: String, findings: &[Finding]) -> String {
    let open = || findings.iter().filter(|finding| !finding.accepted && finding.workload.is_none());
    let violates = |invariant: &str| open().any(|finding| finding.invariant == invariant);
    match open().filter(|finding| finding.severity == Severity::Blocks).count() {
        _ if violates(ETCD_QUORUM) => format!("etcd loses quorum, and {counts}"),
        0 if violates(VERSION_SKEW) => format!("the version skew policy is violated, and {counts}"),
        0 => counts,
        blockers => format!("the cluster has {}, and {counts}", counted(blockers as u64, "blocker")),
    }
}

/// `findings` must be sorted worst first.
fn count_workloads(findings: &[Finding], is_minor: bool, safe: usize) -> Option<String> {
    let mut worst: VecMap<&str, Severity> = VecMap::new();
    let open = findings.iter().filter(|finding| !finding.accepted);
    let is_all_guessed = open.clone().all(|finding| !finding.rests_on.is_empty());
    let guessed = open.clone().filter(|finding| !finding.rests_on.is_empty() && !is_all_guessed);
    let open = open.filter(|finding| finding.breach.is_none() && (finding.rests_on.is_empty() || is_all_guessed));
    let killed = open.clone().filter(|finding| finding.is_of_tasks()).count();
    let (erased, open): (Vec<_>, Vec<_>) = open.filter(|finding| !finding.is_of_tasks()).partition(|it| loses_data(it));
    for finding in &open {
        let Some(workload) = &finding.workload else { continue };
        let severity = worst.entry(workload).or_insert(finding.severity);
        *severity = finding.severity.min(*severity);
    }
    if worst.is_empty() && erased.is_empty() && killed == 0 {
        return None;
    }
    let is_losing = |name: &str| matches!(worst.get(name), Some(Severity::Outage | Severity::Errors));
    let losing = open.into_iter().filter(|finding| finding.workload.as_deref().is_some_and(is_losing)).collect_vec();
    let count_with = |wanted: Severity| worst.values().filter(|severity| **severity == wanted).count();
    let mut clauses = vec![clause(count_with(Severity::Blocks), "blocks the upgrade", "block the upgrade")];
    clauses.push(clause(erased.len(), "loses data", "lose data"));
    clauses.extend(losses(&losing, findings, is_minor));
    clauses.push(clause(killed, "has tasks killed", "have tasks killed"));
    clauses.push(clause(count_with(Severity::Violation), "has its PDB violated", "have their PDBs violated"));
    let guessed = guessed.filter_map(|finding| finding.workload.as_deref()).filter(|name| !worst.contains_key(name));
    clauses.push(clause(guessed.collect_set().len(), "depends on a guess", "depend on a guess"));
    clauses.push(clause(if is_all_guessed { 0 } else { safe }, "is safe", "are safe"));
    clauses.retain(|(count, ..)| *count > 0);
    let counts =
        clauses.iter().enumerate().map(|(index, clause)| format_clause(clause, index == 0)).collect_vec().join(", ");
    let counts = if is_all_guessed { format!("{counts}, if a guess is right") } else { counts };
    Some([counts].into_iter().chain(violated_invariants(findings)).collect_vec().join("; "))
}

fn loses_data(finding: &Finding) -> bool {
    finding.workload.is_some() && finding.cause == RootCause::DataLoss.rule().id()
}

fn clause(count: usize, one: &str, many: &str) -> Clause {
    (count, one.to_owned(), many.to_owned())
}

fn format_clause((count, one, many): &Clause, is_first: bool) -> String {
    let subject = if is_first { counted(*count as u64, "workload") } else { format_count(*count as u64) };
    format!("{subject} {}", if *count == 1 { one } else { many })
}

/// What the workloads with the findings `losing` do. `all` are all findings of the result.
fn losses(losing: &[&Finding], all: &[Finding], is_minor: bool) -> Vec<Clause> {
    let count = losing.iter().map(|finding| &finding.workload).collect_set().len();
    let no_figure = clause(count, "loses traffic", "lose traffic");
    let few = |count| clause(count, "drops a few requests", "drop a few requests");
    let Some(first) = losing.iter().find(|finding| finding.tier() != Tier::Unmeasured) else {
        return vec![no_figure];
    };
    // The downtime of a few requests would play down a lost quorum, an interrupted stream or a late upgrade.
    let is_sized = losing.iter().all(|finding| finding.severity > Severity::Errors || finding.is_sized());
    let mut open = all.iter().filter(|finding| !finding.accepted);
    let is_measured = is_sized && open.all(|finding| finding.workload.is_some() && finding.breach.is_none());
    let most = losing.iter().map(|finding| finding.usual_s()).fold(0.0, f64::max);
    let size = format_duration(most);
    let usually = if first.runs > 1 { "usually " } else { "" };
    let mut largest = losing.iter().filter(|finding| finding.usual_s() >= most);
    let guess = if largest.all(|it| it.has_guessed_size() && it.rests_on.is_empty()) { ", on a guess" } else { "" };
    let one = format!("{usually}has {size} of downtime{guess}");
    let with_figure = (count, one, format!("have downtime ({usually}{size} or less{guess})"));
    match first.tier() {
        _ if is_minor => vec![few(count)],
        _ if losing.iter().any(|finding| finding.magnitude.is_endless) => vec![no_figure],
        Tier::UsuallyAbove => vec![with_figure],
        Tier::SometimesAbove if is_sized => {
            let risk = conditional_loss(first, losing);
            let (at_risk, ..) = &risk;
            let others = clause(count - at_risk, "loses less traffic", "lose less traffic");
            vec![risk, others]
        }
        Tier::Within if is_measured && most > 0.0 => vec![with_figure],
        Tier::Within if is_measured => vec![few(count)],
        Tier::Unmeasured | Tier::SometimesAbove | Tier::Within => vec![no_figure],
    }
}

/// The runs that exceed the threshold. A rare outage counts in every run that has it, as in its finding.
fn onset_of(finding: &Finding) -> Option<Trigger> {
    let onset = finding.magnitude.onset?;
    let is_counted = finding.severity == Severity::Outage && finding.magnitude.allowance.is_none() && onset.hits() > 0;
    let outages = finding.trigger.filter(|trigger| is_counted && trigger.hits() > 0 && !trigger.is_certain());
    Some(outages.unwrap_or(onset))
}

/// The workloads that exceed their threshold only in some runs, with what that takes for `first`, the worst of them.
fn conditional_loss(first: &Finding, losing: &[&Finding]) -> Clause {
    let alike = losing.iter().filter(|finding| finding.tier() == Tier::SometimesAbove);
    let count = alike.clone().map(|finding| &finding.workload).collect_set().len();
    let is_common = first.trigger.is_some_and(|trigger| trigger.is_certain());
    let harm = match first.severity {
        _ if first.magnitude.allowance.is_some() => "can exceed max_downtime",
        Severity::Outage if is_common => "can have a longer outage",
        Severity::Outage => "can have an outage",
        Severity::Blocks | Severity::Errors | Severity::Violation | Severity::Warning => "can lose traffic",
    };
    let onset = onset_of(first).map(Trigger::phrase).unwrap_or_default();
    let is_shared = alike.filter_map(|finding| onset_of(finding)).all(|trigger| trigger.phrase() == onset);
    let text = if is_shared || count == 1 { format!("{harm} {onset}") } else { format!("{harm} (the worst {onset})") };
    (count, text.clone(), text)
}
