//! Text for a proof's verdict at each number of faults, and for its flaws and residual risks.

use crate::base::Collect;
use crate::base::words::{abbreviated_list, counted, format_count, format_duration, listed};
use crate::observe::invariants::APP_QUORUM;
use crate::observe::invariants::ETCD_QUORUM;
use crate::prove::report::Proof;
use crate::report::layout::page::{ColorRole, Page};
use crate::scenario::defaults::stress::Stress;
use crate::search::fault_harm::fix::FlawFix;
use crate::search::fault_harm::lengths::{kind_of, with_length};
use crate::search::fault_harm::levels::FaultCountVerdict;
use crate::search::fault_harm::risk::{Chance, FailureRate, Risk, TriggeringFault};
use crate::search::fault_harm::standing::StandingRisk;
use crate::search::fault_harm::violations::HarmMetric;
use crate::sim::result::outcome::Verdict;

/// The most flaws that a report describes in full; the rest get one line each.
const MAX_DETAILED_FLAWS: usize = 4;
/// The most entries in each of the lists of flaws and residual risks.
const MAX_LISTED_RISKS: usize = 12;
/// The most fault kinds that are named for one flaw.
const MAX_LISTED_KINDS: usize = 4;
/// The most workloads that a flaw names.
const MAX_WORKLOADS: usize = 3;
/// Probabilities from this value up are printed as percentages, and lower ones as `1 in N`.
const PERCENT_THRESHOLD: f64 = 0.01;

pub(crate) const FILE_LOCATION_LABEL: &str = "file";

/// Formats a number of injected faults: `no fault`, `1 fault` or `2 faults`.
pub(crate) fn fault_count_label(number: u32) -> String {
    if number == 0 { "no fault".to_owned() } else { counted(u64::from(number), "fault") }
}

/// Summarizes the result of the runs with a given number of injected faults, and says how many runs there were.
pub(crate) fn fault_count_result_summary(level: &FaultCountVerdict) -> String {
    match level.verdict {
        Some(_) => format!("{} ({})", level.summary, counted(level.runs, "run")),
        None => level.summary.clone(),
    }
}

pub(crate) fn print_levels(page: &mut Page, proof: &Proof) {
    for level in &proof.levels {
        let (tone, sign) = match level.verdict {
            Some(Verdict::Holds) => (ColorRole::Success, '✓'),
            Some(Verdict::Refuted) => (ColorRole::Failure, '✗'),
            Some(Verdict::Undecided) => (ColorRole::Warning, '?'),
            None => (ColorRole::Dim, '-'),
        };
        let label = format!("  {sign} {:<9} ", fault_count_label(level.faults));
        page.styled_line(tone, &label, &fault_count_result_summary(level));
    }
}

/// Prints what the verdict does not cover, and how a risk budget has judged the flaws.
pub(crate) fn print_limits(page: &mut Page, proof: &Proof) {
    if proof.waivers.as_ref().is_some_and(|searches| !searches.is_empty()) {
        page.paragraph("  ", "the search went on as if the findings that the gate lets pass were accepted");
    }
    if proof.ignores_requests {
        page.paragraph("  ", "requests are not judged under faults; set objective.faults.1.max_lost to judge them");
    }
    let has_budget = proof.risks.budget.is_some() || proof.risks.conditional_flaw().is_some();
    if let Some(text) = total_chance(proof).filter(|_| page.is_full() || has_budget) {
        page.paragraph("  ", &format!("{}: {text}", total_label(proof).to_lowercase()));
    }
    standing_risks(proof).iter().for_each(|text| page.paragraph("  even without an upgrade: ", text));
    skipped_faults_note(proof).iter().for_each(|note| page.paragraph("  ", note));
}

/// The label of [`total_chance`], which leaves out standing risks: harm that a fault does even without an upgrade.
pub(crate) fn total_label(proof: &Proof) -> String {
    let risks = &proof.risks;
    let harm = match (risks.flaws.is_empty(), risks.residual_risks.is_empty()) {
        (true, false) => "a residual risk",
        (false, true) => "a flaw",
        (true, true) | (false, false) => "a flaw or residual risk",
    };
    let scope = if risks.standing_risks.is_empty() { "per upgrade" } else { "that the upgrade adds" };
    format!("Chance of {harm} {scope}")
}

/// Each invariant that a fault violates even without an upgrade, and the chance of that while the upgrade lasts.
pub(crate) fn standing_risks(proof: &Proof) -> Option<String> {
    let mut parts = Vec::new();
    for risks in proof.risks.standing_risks.chunk_by(|one, next| one.invariant == next.invariant) {
        let chance = 1.0 - risks.iter().map(|risk| 1.0 - risk.chance).product::<f64>();
        parts.push(format!("{} ({})", standing_harm(risks), format_odds(chance)));
    }
    (!parts.is_empty()).then(|| format!("{}. That is no flaw of the plan.", parts.join("; ")))
}

/// Like [`standing_risks`], without the chances.
pub(super) fn standing_harms(risks: &[StandingRisk]) -> Option<String> {
    let parts = risks.chunk_by(|one, next| one.invariant == next.invariant).map(standing_harm).collect_vec();
    (!parts.is_empty()).then(|| parts.join("; "))
}

/// `risks` all have the same invariant.
fn standing_harm(risks: &[StandingRisk]) -> String {
    let kinds = abbreviated_list(&risks.iter().map(|risk| risk.kind).collect_vec(), 1, "other kind");
    format!("{kinds} can violate {}", risks[0].invariant)
}

/// The chance per upgrade of all flaws and residual risks, and how the risk budget judged it. `None` if not measured.
pub(crate) fn total_chance(proof: &Proof) -> Option<String> {
    let total = proof.risks.total_chance?;
    if let Some(flaw) = proof.risks.conditional_flaw() {
        let options = flaw.worst.overrides.join(" --set ");
        return Some(format!("unknown, so no risk budget applies; measure it with --set {options}"));
    }
    let odds = format_estimate(total);
    let judged = proof.risks.budget.and_then(|budget| {
        let most = format_odds(budget.max_chance);
        if budget.spent.is_none() && proof.risks.flaws.is_empty() && !proof.caveats.strict {
            return Some(format!("; no flaw counts against the budget of {most}"));
        }
        let [low, high] = budget.spent?.chance_interval;
        let what = if proof.caveats.strict { "at worst" } else { "flaws" };
        Some(match (budget.accepted, budget.is_open()) {
            (true, _) => format!("; {what} at most {}, within the budget of {most}", format_odds(high)),
            (false, true) => format!("; {what} up to {}, not shown to be within {most}", format_odds(high)),
            (false, false) => format!("; {what} at least {}, over the budget of {most}", format_odds(low)),
        })
    });
    Some(odds + &judged.unwrap_or_default() + &budget_assumption(proof).unwrap_or_default())
}

/// Names the open conditions under which the flaws that the budget accepts may be more likely.
fn budget_assumption(proof: &Proof) -> Option<String> {
    let open = Stress { shuffle_order: false, ..proof.open_stress };
    let condition = open.phrase().filter(|_| proof.risks.are_accepted())?;
    Some(format!(". It may be higher {condition}; measure that with --set {}", open.overrides().join(" --set ")))
}

/// How many of the possible injection points or pairs of faults were simulated. `None` if none was skipped.
pub(crate) fn skipped_faults_note(proof: &Proof) -> Option<String> {
    if let Some(stage) = proof.stages.last().filter(|_| proof.stopped_after_screening) {
        return Some(format!(
            "partial search: a sample of {} of the {} injection points refutes the plan. There may be more flaws \
             (--full-search finds them). To prove the upgrade without faults, use --faults 0.",
            format_count(stage.tally.runs),
            format_count(stage.placements_before.unwrap_or_default())
        ));
    }
    let first = proof.levels.iter().find(|level| level.reduced)?;
    let stage = proof.stages.iter().find(|stage| stage.faults == first.faults)?;
    let runs = format_count(stage.tally.runs);
    // A first fault adds phases at which the second can strike, so the number of possible pairs is unknown.
    let share = match stage.placements_before.filter(|_| first.faults == 1) {
        Some(all) => format!("{runs} of {} injection points", format_count(all)),
        None => format!("{runs} fault pairs"),
    };
    Some(match proof.scope.every_placement {
        true => format!("not exhaustive: {share} were simulated, at evenly spaced times"),
        false => format!("not exhaustive: {share} were simulated (--all adds similar ones)"),
    })
}

/// What is harmed, and for how long.
pub(crate) fn flaw_headline(flaw: &Risk) -> String {
    let time = format_duration(flaw.worst.harm_s);
    let harm = match flaw.worst.measure {
        HarmMetric::TotalOutage => format!("{}: all requests fail for up to {time}", subject(flaw)),
        HarmMetric::TimeAtRisk => format!("{}: some requests fail for up to {time}", subject(flaw)),
        HarmMetric::Invariant if flaw.worst.invariant == ETCD_QUORUM => format!("etcd loses quorum for up to {time}"),
        HarmMetric::Invariant => match flaw.application.as_ref().filter(|_| flaw.worst.invariant == APP_QUORUM) {
            Some(application) => format!("{application} loses quorum for up to {time}"),
            None => return flaw.title.clone(),
        },
    };
    [harm].into_iter().chain(flaw.example.stress.phrase()).collect::<Vec<_>>().join(", ")
}

fn subject(flaw: &Risk) -> String {
    match (&flaw.workloads[..], &flaw.object) {
        ([], Some(object)) => object.qualified(),
        ([], None) => flaw.worst.workload.clone().unwrap_or_else(|| "Cluster".to_owned()),
        (workloads, _) => abbreviated_list(workloads, MAX_WORKLOADS, "more workload"),
    }
}

/// The colour and sign of each flaw, and the note beside their heading.
pub(crate) fn flaw_style(proof: &Proof) -> (ColorRole, &'static str, &'static str) {
    match proof.risks.are_accepted() {
        true => (ColorRole::Warning, "  ! ", "harm that the plan can avoid; within the risk budget"),
        false => (ColorRole::Failure, "  ✗ ", "harm that the plan can avoid"),
    }
}

pub(crate) fn print_flaws(page: &mut Page, proof: &Proof) {
    let flaws = proof.risks.merged_flaws();
    if flaws.is_empty() {
        return;
    }
    let (tone, sign, note) = flaw_style(proof);
    page.heading("FLAWS", note);
    for (index, flaw) in flaws.iter().take(MAX_LISTED_RISKS).enumerate() {
        page.styled_line(tone, sign, &flaw.title);
        for (label, text) in flaw_details(flaw).iter().filter(|_| index < MAX_DETAILED_FLAWS) {
            page.paragraph(&format!("    {:<8}", format!("{label}:")), text);
        }
    }
    page.append_omitted_count("  ", flaws.len().saturating_sub(MAX_LISTED_RISKS), " in the JSON result");
    if proof.risks.residual_risks.is_empty() {
        fault_rate_footnote(proof).iter().for_each(|text| page.paragraph("  ", text));
    }
}

pub(crate) fn print_residual_risks(page: &mut Page, proof: &Proof) {
    let risks = &proof.risks.residual_risks;
    if risks.is_empty() {
        return;
    }
    let effect = if proof.caveats.strict { "--strict rejects them" } else { "they do not refute the plan" };
    page.heading("RESIDUAL RISKS", &format!("harm that the plan is not blamed for; {effect}"));
    for risk in risks.iter().take(MAX_LISTED_RISKS) {
        page.styled_line(ColorRole::Warning, "  ! ", &risk.title);
        page.paragraph("    worst:  ", &describe_worst_run_impact(risk));
        describe_window(risk).iter().for_each(|text| page.paragraph("    window: ", text));
    }
    page.append_omitted_count("  ", risks.len().saturating_sub(MAX_LISTED_RISKS), " in the JSON result");
    page.blank_line();
    let mut reasons: Vec<&str> = Vec::new();
    for reason in risks.iter().map(|risk| risk.explanation.as_str()) {
        if !reasons.contains(&reason) {
            reasons.push(reason);
        }
    }
    page.paragraph("  ", &reasons.join(" "));
    fault_rate_footnote(proof).iter().for_each(|text| page.paragraph("  ", text));
}

/// Returns `(label, text)` paragraphs on the flaw's cause, fault kinds and fix.
pub(crate) fn flaw_details(flaw: &Risk) -> Vec<(&'static str, String)> {
    let kinds = flaw.by_fault.iter().take(MAX_LISTED_KINDS).map(|trigger| trigger.kind.as_str()).collect_vec();
    let more = flaw.by_fault.len().checked_sub(MAX_LISTED_KINDS + 1).map(|more| format!("{} more", more + 1));
    let kinds = listed(&kinds.into_iter().chain(more.as_deref()).collect_vec());
    let all = [
        (FILE_LOCATION_LABEL, flaw.location.clone().unwrap_or_default()),
        ("in", listed(&flaw.workloads)),
        ("line", flaw.runbook.as_ref().map(ToString::to_string).unwrap_or_default()),
        ("why", flaw.explanation.clone()),
        ("faults", kinds),
        ("worst", describe_worst_run_impact(flaw)),
        ("when", flaw.moment.clone().unwrap_or_default()),
        ("window", describe_window(flaw).unwrap_or_default()),
        ("fix", flaw.fix.as_ref().map(format_fix).unwrap_or_default()),
    ];
    all.into_iter().filter(|(_, text)| !text.is_empty()).collect_vec()
}

pub(crate) fn format_fix(fix: &FlawFix) -> String {
    match (fix.tested, fix.unknown) {
        (true, _) => format!("{} (tested)", fix.description),
        (false, false) => format!("{} (not confirmed)", fix.description),
        (false, true) => fix.description.clone(),
    }
}

/// Describes the worst run: its harm, and its faults unless the risk's moment names them.
pub(crate) fn describe_worst_run_impact(risk: &Risk) -> String {
    let harm = worst_harm(risk);
    if risk.moment.is_some() {
        return harm;
    }
    let kinds = risk.example.faults.iter().map(kind_of);
    format!("{harm}, with {}", listed(&kinds.map(|kind| with_length(kind, kind)).collect_vec()))
}

/// The harm of the worst run, such as the length of an outage, and how long that harm lasts without an upgrade.
fn worst_harm(risk: &Risk) -> String {
    let worst = &risk.worst;
    let subject = worst.workload.as_deref().unwrap_or("the cluster");
    let harm = match worst.measure {
        HarmMetric::TimeAtRisk => {
            format!("{subject} is at risk of dropping requests for {}", format_duration(worst.harm_s))
        }
        HarmMetric::TotalOutage => format!("{subject} has a total outage of {}", format_duration(worst.harm_s)),
        HarmMetric::Invariant => return worst.message.clone(),
    };
    match (worst.control_s, worst.unavoidable_s) {
        (None, _) => harm,
        (Some(control), Some(replayed)) if replayed > control => format!(
            "{harm} ({} without an upgrade, {} with only the unavoidable events)",
            format_duration(control),
            format_duration(replayed)
        ),
        (Some(control), _) => format!("{harm} ({} without an upgrade)", format_duration(control)),
    }
}

/// Describes for how many seconds of the upgrade a fault would cause the harm in `risk`, and the chance that this
/// happens in one upgrade. `None` if these were not measured.
pub(crate) fn describe_window(risk: &Risk) -> Option<String> {
    let TriggeringFault { kind, window, .. } = risk.by_fault.first()?;
    let window = window.as_ref()?;
    let seconds = match (window.hits, risk.window_s) {
        (0, None) => format!("under {}", format_duration(window.window_interval_s[1])),
        (0, Some(seconds)) => format!("at least {}", format_duration(seconds)),
        _ => format!("about {}", format_duration(window.window_s)),
    };
    let kind = if risk.by_fault.len() > 1 { format!(" for {kind}") } else { String::new() };
    if risk.is_conditional() {
        return risk.window_s.map(|_| format!("{seconds}{kind}"));
    }
    Some(format!("{seconds}{kind}; chance per upgrade {}", format_chance(risk.chance?)))
}

/// A chance with its confidence interval, such as `1 in 2,300 (1 in 4,100 to 1 in 1,500)`.
pub(crate) fn format_chance(estimate: Chance) -> String {
    match estimate.chance_interval {
        [0.0, high] => format!("at most {}", format_odds(high)),
        [low, high] => {
            format!("{} ({} to {})", format_odds(estimate.chance), format_odds(low), format_odds(high))
        }
    }
}

/// The chance, or its upper limit if no sampled run showed the harm.
pub(crate) fn format_estimate(estimate: Chance) -> String {
    match estimate.chance_interval {
        [0.0, high] => format!("at most {}", format_odds(high)),
        [_, _] => format_odds(estimate.chance),
    }
}

/// A probability as `1 in 2,300` or `12%`, with two significant digits.
pub(crate) fn format_odds(probability: f64) -> String {
    if probability >= PERCENT_THRESHOLD || probability <= 0.0 {
        let decimals = usize::from(probability > 0.0 && probability < 0.0995);
        return format!("{:.decimals$}%", probability * 100.0);
    }
    let exact = (1.0 / probability).round() as u64;
    let unit = 10_u64.pow(exact.ilog10().saturating_sub(1));
    format!("1 in {}", format_count(exact.saturating_add(unit / 2) / unit * unit))
}

pub(crate) fn describe_fault_rate(rate: FailureRate) -> String {
    const SECONDS_PER_DAY: f64 = 86_400.0;
    match rate {
        FailureRate::MtbfS(mtbf) => {
            let days = mtbf / SECONDS_PER_DAY;
            let mtbf = if mtbf >= 2.0 * SECONDS_PER_DAY { format!("{days:.0} days") } else { format_duration(mtbf) };
            format!("each kind of fault hits each node or pod once every {mtbf} (--mtbf)")
        }
        FailureRate::FaultsPerHour(faults) => format!("the cluster has {faults} faults per hour (--faults-per-hour)"),
    }
}

/// Returns the report's footnote on how often faults are assumed to occur. It also defines "window", the time during
/// which a fault would cause a given harm. `None` if the proof has no probabilities.
pub(crate) fn fault_rate_footnote(proof: &Proof) -> Option<String> {
    proof.risks.flaw_total.or(proof.risks.residual_total)?;
    Some(format!(
        "A window is the time in which a fault has this effect, summed over its targets. Chances assume that {}, and \
         have {}% confidence intervals.",
        describe_fault_rate(proof.risks.failure_rate),
        proof.scope.confidence * 100.0
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn odds_have_two_significant_digits() {
        let odds = [0.0, 1.0, 0.123, 0.0123, 0.004_3, 4.27e-7].map(format_odds);
        assert_eq!(odds, ["0%", "100%", "12%", "1.2%", "1 in 230", "1 in 2,300,000"]);
    }
}
