//! One-sentence summary of a run, used as the first line of the text report and as the title of the timeline.

use crate::base::words::{counted, format_count, format_duration};
use crate::base::{Collect, Version};
use crate::observe::invariants::API_PATH;
use crate::observe::trace::Trace;
use crate::report::layout::figures::rough_duration;
use crate::scenario::caveats::accepted::Severity;
use crate::sim::result::caveats::Caveats;
use crate::sim::result::downtime::Usage;
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::{DURATION, LIMIT, Outcome, PREFLIGHT, Reason, UpgradeResult, Verdict};
use crate::sim::result::status::Workload;
use crate::world::messages::fact::Fact;

/// Summarizes the run's result, such as `no requests lost` or `41 of 1,204,331 requests lost`.
pub fn finding(outcome: &Outcome) -> String {
    let has_only_caveats = outcome.verdict == Verdict::Undecided && outcome.reasons.iter().all(Reason::is_caveat);
    match objection(&outcome.caveats, &outcome.workloads, &outcome.findings).filter(|_| has_only_caveats) {
        Some(objection) => objection,
        None => summary(outcome),
    }
}

/// [`Caveats::objection`], which says so if manifests lack nothing but facts.
pub(in crate::report) fn objection(caveats: &Caveats, workloads: &[Workload], findings: &[Finding]) -> Option<String> {
    let unknowns = caveats.unknowns().filter(|_| !caveats.has_open_input() && !caveats.fails_on_guesses);
    let Some(unknowns) = unknowns else { return caveats.objection() };
    let is_imported = workloads.iter().any(|workload| workload.object.namespace.is_some());
    Some(match findings.iter().any(|finding| finding.severity != Severity::Warning) {
        true => format!("only accepted harm was found, but {unknowns}"),
        false if is_imported => format!("the manifests have no flaw, but {unknowns}"),
        false => format!("the plan has no flaw, but {unknowns}"),
    })
}

fn summary(outcome: &Outcome) -> String {
    let requests = &outcome.requests;
    let margin = outcome.worst.closest.as_ref().filter(|_| outcome.verdict == Verdict::Holds);
    let mut parts = Vec::from_iter(margin.map(Usage::describe_margin));
    let accepted = accepted_losses(outcome).filter(|_| margin.is_none());
    let is_explained = margin.is_some() || accepted.is_some();
    parts.extend(accepted);
    if requests.lost > 0 && !is_explained {
        let within = if outcome.verdict == Verdict::Holds { ", within the objective" } else { "" };
        parts.push(format!("{} of {} lost{within}", format_count(requests.lost), counted(requests.sent, "request")));
    }
    match outcome.reasons.iter().filter(|reason| reason.invariant == PREFLIGHT).count() {
        0 => {}
        count => parts.push(format!("{} failed", counted(count as u64, "pre-flight check"))),
    }
    parts.extend(ending(outcome).map(str::to_owned));
    parts.extend(missed_window(outcome));
    if let Some(etcd) = outcome.etcd.as_ref().filter(|etcd| etcd.quorum_breaks > 0) {
        let allowed = if outcome.verdict == Verdict::Holds { ", which the objective allows" } else { "" };
        parts.push(format!("etcd lost quorum for {}{allowed}", format_duration(etcd.quorum_lost_s)));
    }
    if parts.is_empty() && outcome.reasons.iter().any(|reason| reason.invariant == API_PATH) {
        parts.push(format!("the API was unavailable for {}", format_duration(outcome.api.longest_gap_s)));
    }
    if let Some((name, figures)) = outcome.applications.iter().find(|(_, figures)| figures.quorum_breaks > 0) {
        parts.push(format!("{name} lost quorum for {}", format_duration(figures.quorum_lost_s)));
    }
    if requests.lost == 0 && requests.exposed_s > 0.0 && !is_explained {
        parts.push(format!("no requests lost with this seed, but {}", exposure(outcome)));
    }
    if outcome.pdb_violations > 0 && outcome.verdict == Verdict::Refuted {
        parts.push(counted(outcome.pdb_violations, "PodDisruptionBudget violation"));
    }
    if outcome.killed_tasks > 0 {
        parts.push(format!("{} killed", counted(outcome.killed_tasks, "task")));
    }
    if outcome.skew_violations > 0 && outcome.verdict == Verdict::Refuted {
        parts.push("version skew policy violated".to_owned());
    }
    parts.extend(violated_invariants(&outcome.findings));
    if !parts.is_empty() && outcome.verdict == Verdict::Holds {
        parts.extend(outcome.caveats.coverage.why_idle().map(str::to_owned));
    }
    let notes_suffix = notes_suffix(outcome);
    match (parts.first(), outcome.reasons.first(), outcome.verdict) {
        (Some(_), ..) => parts.join("; "),
        (None, Some(reason), Verdict::Undecided) if reason.invariant == LIMIT && !outcome.upgrade.has_hit_limit => {
            "the run could not test all that the scenario asks".to_owned()
        }
        (None, Some(reason), Verdict::Refuted | Verdict::Undecided) => {
            format!("the `{}` check did not pass", reason.invariant)
        }
        (None, None, Verdict::Undecided) => "a simulation limit was reached before a verdict".to_owned(),
        // If the clients sent no requests, say so, because "no requests lost" would be misleading.
        (None, None, Verdict::Refuted) | (None, _, Verdict::Holds) if requests.sent == 0 => {
            let of_clients = if outcome.probes.is_empty() { "" } else { " to workloads" };
            let reason = outcome.caveats.coverage.why_idle().map(|why| format!(", because {why}")).unwrap_or_default();
            format!("no requests were sent{of_clients}{reason}{notes_suffix}")
        }
        (None, None, Verdict::Refuted) | (None, _, Verdict::Holds) => {
            let quorum = if has_kept_quorum(outcome) { ", and etcd kept its quorum" } else { "" };
            format!("no requests lost{quorum}{notes_suffix}")
        }
    }
}

/// Whether the upgrade took etcd's leader away, and no run lost the quorum.
fn has_kept_quorum(outcome: &Outcome) -> bool {
    let is_tested = outcome.etcd.as_ref().is_some_and(|etcd| etcd.leader_changes > 0);
    is_tested && outcome.worst.etcd_margin.is_none_or(|margin| margin >= 0)
}

/// How the upgrade ended, unless it did what was asked.
fn ending(outcome: &Outcome) -> Option<&'static str> {
    match outcome.upgrade.result {
        UpgradeResult::Completed if outcome.upgrade.is_idle => Some("no node was upgraded"),
        UpgradeResult::Completed => None,
        UpgradeResult::Failed if outcome.upgrade.is_halted() => Some("a command of the runbook cannot be simulated"),
        UpgradeResult::Failed if outcome.upgrade.rolled_back => Some("the upgrade was rolled back"),
        UpgradeResult::Failed => Some("the upgrade failed"),
        UpgradeResult::Stalled => Some("the upgrade stalled"),
        UpgradeResult::Horizon => Some("the upgrade did not finish within the simulation limits"),
    }
}

/// The harm of a run in which requests could have failed.
fn exposure(outcome: &Outcome) -> String {
    match outcome.requests.most_downtime_s().filter(|downtime| *downtime > 0.0) {
        Some(downtime) => format!("{} of downtime", format_duration(downtime)),
        None => format!("at risk of dropping requests for {}", format_duration(outcome.requests.exposed_s)),
    }
}

/// Says that the findings which a passing result lists are all its harm. `None` if there are none, or other losses.
fn accepted_losses(outcome: &Outcome) -> Option<String> {
    let listed = outcome.findings.iter().filter(|finding| finding.accepted && !finding.is_preflight());
    let (delays, accepted): (Vec<_>, Vec<_>) = listed.partition(|finding| finding.is_tolerated);
    let losing = accepted.iter().filter(|finding| finding.downtime_s.is_some()).collect_vec();
    let lost: u64 = losing.iter().map(|finding| finding.lost).sum();
    // Each finding's count is that of its own run, so the sum alone could hide the losses of another workload.
    let is_covered = |app: &String| losing.iter().any(|finding| finding.concerns(app));
    let has_other_losses = outcome.requests.by_app.iter().any(|(app, counts)| counts.lost > 0 && !is_covered(app));
    if outcome.verdict != Verdict::Holds || lost < outcome.requests.lost || has_other_losses {
        None
    } else if !losing.is_empty() {
        Some(format!("no requests lost, except through {}", counted(losing.len() as u64, "accepted finding")))
    } else {
        (!delays.is_empty()).then(|| "no requests lost, but DNS lookups can be delayed".to_owned())
    }
}

/// What limits the meaning of "no requests lost". Each note follows a semicolon.
fn notes_suffix(outcome: &Outcome) -> String {
    let no_upgrade = outcome.upgrade.steps.is_empty().then(|| "no node was upgraded".to_owned());
    let notes = [failed_probes_note(outcome), no_upgrade, unavailable_workloads_note(outcome), jobs_note(outcome)];
    notes.into_iter().flatten().map(|note| format!("; {note}")).collect()
}

/// Says that the upgrade took too long, and whether an estimate decides that.
fn missed_window(outcome: &Outcome) -> Option<String> {
    let reason = outcome.reasons.iter().find(|reason| reason.invariant == DURATION)?;
    let finding = outcome.findings.iter().find(|finding| finding.invariant == DURATION);
    Some(match finding.and_then(|finding| finding.estimate.as_ref()) {
        Some(clause) => format!("{}; {clause}", reason.message),
        None => reason.message.clone(),
    })
}

/// Names or counts the stated invariants that refute the plan.
pub(in crate::report) fn violated_invariants(findings: &[Finding]) -> Option<String> {
    let open = findings.iter().filter(|finding| !finding.accepted && finding.breach.is_some());
    let names = open.map(|finding| &finding.invariant).collect_set();
    let first = names.first()?;
    Some(match names.len() {
        1 => format!("invariant {first} is violated"),
        count => format!("{count} invariants are violated"),
    })
}

/// A note with the number of failed synthetic probe requests, which do not affect the verdict. `None` if none failed.
fn failed_probes_note(outcome: &Outcome) -> Option<String> {
    let failed: u64 = outcome.probes.values().flat_map(|targets| targets.values()).map(|probe| probe.failed).sum();
    (failed > 0).then(|| format!("{} failed (not judged)", counted(failed, "probe request")))
}

/// A short Job can complete before the first drain, which says nothing about one that starts later.
fn jobs_note(outcome: &Outcome) -> Option<String> {
    let is_relevant = outcome.verdict == Verdict::Holds && !outcome.timed_jobs.is_empty();
    is_relevant.then(|| "Jobs that start after the upgrade has begun are not tested".to_owned())
}

/// Names the workloads without simulated clients that lost all their Ready pods, since real clients may depend on them.
fn unavailable_workloads_note(outcome: &Outcome) -> Option<String> {
    let is_left_out = |app: &String| {
        outcome.requests.by_app.contains_key(app)
            || outcome.without_pods.contains(app)
            || outcome.timed_jobs.contains(app)
    };
    let mut down = outcome.pods.min_ready.iter().filter(|(app, ready)| **ready == 0 && !is_left_out(app));
    let first = down.next()?.0;
    let (subject, pronoun) = match down.count() {
        0 => (first.clone(), "it"),
        others => (format!("{first} and {}", counted(others as u64, "other workload")), "them"),
    };
    let has_said_so = outcome.caveats.coverage.lacks_clients();
    let scope = if has_said_so { String::new() } else { format!(" (no traffic to {pronoun} is simulated)") };
    Some(format!("{subject} temporarily had no ready pods{scope}"))
}

/// The summary with the scenario, strategy, versions and duration: `book-ch18: kops-1.15, 1.14.10 to 1.15.7 in 31 min:
/// no requests lost`.
pub fn title(outcome: &Outcome, trace: Option<&Trace>) -> String {
    let versions = version_change_suffix(outcome, trace);
    let time = rough_duration(outcome.upgrade.seconds);
    let time = match outcome.upgrade.result {
        UpgradeResult::Completed => format!("in {time}"),
        UpgradeResult::Failed | UpgradeResult::Stalled | UpgradeResult::Horizon => format!("for {time}"),
    };
    format!("{}: {}{versions} {time}: {}", outcome.title(), outcome.strategy, finding(outcome))
}

fn traced_versions(trace: &Trace) -> impl Iterator<Item = Version> {
    let registered = trace.records.iter().filter_map(|record| {
        let Fact::NodeRegistered { version, .. } = record.fact else { return None };
        Some(version)
    });
    trace.versions.iter().copied().chain(registered)
}

/// Every Kubernetes version that a node ran, oldest first.
pub(in crate::report) fn node_versions(outcome: &Outcome, trace: &Trace) -> Vec<Version> {
    let first = outcome.backdrop.first_versions.iter().copied();
    first.chain(traced_versions(trace)).collect_set().into_iter().collect_vec()
}

/// The oldest and the newest of [`node_versions`].
pub(in crate::report) fn version_range(outcome: &Outcome, trace: &Trace) -> Option<(Version, Version)> {
    let versions = node_versions(outcome, trace);
    Some((*versions.first()?, *versions.last()?))
}

/// Text such as `, 1.14.10 to 1.15.7`. It names the upgrade's target even if no node reached it. Empty without a
/// trace, or if the version was not meant to change.
pub(in crate::report) fn version_change_suffix(outcome: &Outcome, trace: Option<&Trace>) -> String {
    let range = trace.and_then(|trace| version_range(outcome, trace));
    let planned = range.map(|(from, to)| (from, outcome.upgrade.missed_target.unwrap_or(to)));
    let changed = planned.filter(|(from, to)| from != to);
    changed.map_or(String::new(), |(from, to)| format!(", {from} to {to}"))
}
