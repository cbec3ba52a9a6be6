//! Why the variants of a comparison fail, and what to do next.

use std::borrow::Cow;

use super::compare_content::DETAILS;
use super::finding_list::{self, FindingListOptions};
use super::{caveats, compare_limits, risk_text, summary, winner};
use crate::base::words::{abbreviated_list, counted};
use crate::base::{Collect, DynSort, VecMap};
use crate::compare::Comparison;
use crate::compare::ranking::NoWinner;
use crate::compare::row::VariantResult;
use crate::observe::invariants;
use crate::report::layout::page::ColorRole;
use crate::search::diagnosis::finding_sort_key;
use crate::search::fault_harm::risk::Risk;
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::Verdict;
use crate::sim::result::trigger::Trigger;

/// The most variants that are named for one problem.
const MAX_NAMED_VARIANTS: usize = 3;
/// The most problems below the table of a page.
const MAX_ON_PAGE: usize = 8;
const FLAW_LABEL: &str = "FLAW    ";

/// A finding or a flaw, which several variants may share.
pub(crate) struct Problem {
    pub(crate) tone: ColorRole,
    /// The severity, padded for the terminal.
    pub(crate) label: &'static str,
    /// The severity as pages give it.
    pub(crate) kind: &'static str,
    /// The harm, and the variants that have it unless all do.
    pub(crate) harm: String,
    /// `None` if an earlier problem has the same.
    pub(crate) cause: Option<String>,
    /// Only a problem of the first variant has one. For the others, the remedy is to choose the first.
    pub(crate) fix: Option<String>,
    pub(crate) is_accepted: bool,
}

impl Problem {
    /// The cause and the fix, as sentences.
    pub(crate) fn reasons(&self) -> impl Iterator<Item = String> {
        let fix = self.fix.as_ref().map(|fix| format!("Fix: {fix}"));
        self.cause.clone().into_iter().chain(fix)
    }
}

/// Each problem of any variant once: the open findings, the flaws, and then the accepted findings.
pub(crate) fn all(comparison: &Comparison) -> Vec<Problem> {
    let mut problems = findings(comparison);
    problems.extend(flaws(comparison));
    problems.dyn_sort_by_key(|problem| problem.is_accepted);
    let mut causes = Vec::new();
    for problem in &mut problems {
        problem.cause.take_if(|cause| causes.contains(cause));
        causes.extend(problem.cause.clone());
    }
    problems
}

/// The findings of a variant that its short `run` report has.
fn listed_findings(row: &VariantResult) -> Vec<Cow<'_, Finding>> {
    let all = row.findings.iter().collect_vec();
    let mut listed = summary::leading_findings(&all);
    listed.extend(all.iter().filter(|finding| finding.accepted));
    finding_list::fold_groups(&listed)
}

fn findings(comparison: &Comparison) -> Vec<Problem> {
    let folded = comparison.rows.iter().map(listed_findings).collect_vec();
    let mut groups: VecMap<_, Vec<(&Finding, usize)>> = VecMap::new();
    for (rank, findings) in folded.iter().enumerate() {
        for finding in findings.iter().map(AsRef::<Finding>::as_ref) {
            // Stopped upgrades share one id, as do violations of one invariant, so their texts must tell them apart.
            let is_stop = finding.invariant == invariants::COMPLETION && finding.workload.is_none();
            let error = (is_stop || finding.breach.is_some()).then_some(&finding.problem);
            let key = (finding.accepted, finding.severity, &finding.id, &finding.object, error, finding.cause);
            groups.entry(key).or_default().push((finding, rank));
        }
    }
    let mut findings = groups.values().filter_map(|alike| describe_finding(comparison, alike)).collect_vec();
    findings.dyn_sort_by_key(|(finding, _)| finding_sort_key(finding));
    findings.into_iter().map(|(_, problem)| problem).collect_vec()
}

/// Describes a finding that the variants of these ranks have. It quotes the first variant, or else the largest harm.
fn describe_finding<'f>(comparison: &Comparison, alike: &[(&'f Finding, usize)]) -> Option<(&'f Finding, Problem)> {
    let is_open_in_first = |(finding, rank): &&(&Finding, usize)| *rank == 0 && !finding.accepted;
    let of_first = alike.iter().find(is_open_in_first).map(|(finding, _)| *finding);
    let largest = alike.iter().rev().max_by_key(|(finding, _)| finding.downtime_s.map(f64::to_bits))?;
    let finding = of_first.unwrap_or(largest.0);
    let titles = alike.iter().map(|(finding, rank)| (harm(finding), *rank)).collect_vec();
    let (tone, label) = finding_list::severity_label(finding);
    let fixable = of_first.filter(|finding| finding.has_fix());
    let problem = Problem {
        tone,
        label,
        kind: finding.label(),
        harm: with_variants(comparison, &harm(finding), &titles),
        cause: (!finding.accepted).then(|| causes(finding)),
        fix: fixable.map(|finding| finding_list::fix_sentence(&[finding], FindingListOptions::default())),
        is_accepted: finding.accepted,
    };
    Some((finding, problem))
}

/// The finding's own cause, as `run` gives it, and then that of a smaller harm which is more common.
fn causes(finding: &Finding) -> String {
    match finding.usual_explanation() {
        Some(usual) => format!("{} Also: {usual}", finding.explanation),
        None => finding.explanation.to_owned(),
    }
}

/// The finding's title. One without a downtime also says which condition it takes.
fn harm(finding: &Finding) -> String {
    let is_forced = matches!(finding.trigger, Some(Trigger::Forced { .. })) && finding.downtime_s.is_none();
    match finding.condition().filter(|_| is_forced) {
        Some(condition) => format!("{}, {condition}", finding.title()),
        None => finding.title(),
    }
}

fn flaws(comparison: &Comparison) -> Vec<Problem> {
    let merged = comparison.rows.iter().map(VariantResult::merged_flaws).collect_vec();
    let mut groups: Vec<Vec<(&Risk, usize)>> = Vec::new();
    for (rank, flaws) in merged.iter().enumerate() {
        for flaw in flaws {
            let is_alike =
                |group: &&mut Vec<(&Risk, usize)>| group[0].0.id == flaw.id && group[0].0.cause == flaw.cause;
            match groups.iter_mut().find(is_alike) {
                Some(group) => group.push((flaw, rank)),
                None => groups.push(vec![(flaw, rank)]),
            }
        }
    }
    groups.iter().map(|alike| describe_flaw(comparison, alike)).collect_vec()
}

/// Describes a flaw that the variants of these ranks have. It quotes the best of them.
fn describe_flaw(comparison: &Comparison, alike: &[(&Risk, usize)]) -> Problem {
    let (flaw, rank) = alike[0];
    let titles = alike.iter().map(|(flaw, rank)| (risk_text::flaw_headline(flaw), *rank)).collect_vec();
    let moment = flaw.moment.as_ref().map(|moment| format!(" Worst case: {moment}."));
    let fix = flaw.fix.as_ref().filter(|_| rank == 0);
    Problem {
        tone: ColorRole::Failure,
        label: FLAW_LABEL,
        kind: "flaw",
        harm: with_variants(comparison, &titles[0].0, &titles),
        cause: Some(flaw.explanation.clone() + &moment.unwrap_or_default()),
        fix: fix.map(|fix| format!("{}. `rollproof prove` tests it.", fix.description)),
        is_accepted: false,
    }
}

/// Appends the variants that have the figures of `title`, unless all do. `titles` has each one's text and rank.
fn with_variants(comparison: &Comparison, title: &str, titles: &[(String, usize)]) -> String {
    let ranks = titles.iter().filter(|(own, _)| own == title).map(|(_, rank)| *rank).collect_set();
    let names = ranks.iter().map(|rank| comparison.rows[*rank].title.as_str()).collect_vec();
    let named = abbreviated_list(&names, MAX_NAMED_VARIANTS, "more variant");
    let affected = titles.iter().map(|(_, rank)| *rank).collect_set().len();
    match affected - names.len() {
        0 if affected == comparison.rows.len() => title.to_owned(),
        0 => format!("{title} ({named})"),
        others => format!("{title} ({named}; other figures in {})", counted(others as u64, "more variant")),
    }
}

/// The worst problems and the warnings, each as a line and its reasons, for the list below the table of a page.
pub(crate) fn page_entries(comparison: &Comparison) -> Vec<(String, Vec<String>)> {
    let problems = all(comparison);
    let mut entries = Vec::new();
    for problem in problems.iter().take(MAX_ON_PAGE) {
        entries.push((format!("{}: {}", problem.kind, problem.harm), problem.reasons().collect_vec()));
    }
    if let more @ 1.. = problems.len().saturating_sub(MAX_ON_PAGE) {
        entries.push((format!("and {more} more under \"{DETAILS}\""), Vec::new()));
    }
    entries.extend(warnings(comparison).iter().map(|warning| (format!("warning: {warning}"), Vec::new())));
    entries
}

/// The warnings about the variants' scenarios. One that applies to only some variants names them.
pub(crate) fn warnings(comparison: &Comparison) -> Vec<String> {
    let mut warned: VecMap<&str, Vec<&str>> = VecMap::new();
    for row in &comparison.rows {
        row.warnings.iter().for_each(|warning| warned.entry(warning).or_default().push(&row.title));
    }
    let warning = |(warning, titles): (&str, Vec<&str>)| match titles.len() < comparison.rows.len() {
        true => format!("{warning} (in {})", titles.join("; ")),
        false => warning.to_owned(),
    };
    warned.into_iter().map(warning).collect_vec()
}

/// What to do with the result. `None` if the winner can be used as it is.
pub(crate) fn next_step(comparison: &Comparison) -> Option<&'static str> {
    let caveats = &comparison.caveats;
    if let Some(advice) = caveats::undecided_advice(caveats).filter(|_| caveats.has_open_input()) {
        return Some(advice);
    }
    if let Some(step) = compare_limits::next_step(comparison) {
        return Some(step);
    }
    let first = comparison.rows.first()?;
    let has_fix = first.findings.iter().any(|finding| !finding.accepted && finding.has_fix());
    Some(match comparison.no_winner {
        _ if comparison.ranking_verdict() == Verdict::Undecided => {
            "Resolve the problem named above, and compare again."
        }
        None if !comparison.upsets.is_empty() || !comparison.needs_fast_start.is_empty() => {
            "State the real value with --set, and compare again."
        }
        None if first.has_flaws() => "Fix the winner's flaw, or accept its chance.",
        None if !first.changes.is_empty() => "Make the winner's changes. Its scenario is in variants/ of the result.",
        None | Some(NoWinner::Range) => return None,
        Some(NoWinner::Tie) if winner::lacks_seeds(comparison) => "Compare again with more --seeds, at least 6.",
        Some(NoWinner::Tie) => "Choose by capacity, cost and safety margins.",
        Some(NoWinner::NoEffect) => "Choose any of these, or vary a setting that applies to this cluster.",
        Some(NoWinner::LessAvailable) => "Choose by the kind of downtime that matters more to you.",
        Some(NoWinner::NotCompleted | NoWinner::ObjectivesNotMet) if has_fix => {
            "Apply the fix of each problem, and compare again."
        }
        Some(NoWinner::NotCompleted | NoWinner::ObjectivesNotMet) if comparison.advised => {
            "Run `rollproof advise` on the first variant, which says why a problem remains."
        }
        Some(NoWinner::NotCompleted | NoWinner::ObjectivesNotMet) => {
            "Add --advise, to compare each variant with its fixes."
        }
        Some(NoWinner::EtcdNotRestarted) => "Decide how etcd is upgraded, and compare variants that all restart it.",
        Some(NoWinner::DilutedLoss) => "State objective.max_lost as a number, and compare again.",
        Some(NoWinner::FaultMissed | NoWinner::RiskNotMeasured | NoWinner::RollbackIgnored | NoWinner::OwnGap) => {
            "Resolve the warning above, and compare again."
        }
    })
}
