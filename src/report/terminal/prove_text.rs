//! Terminal report of `prove`: the verdict and its scope, the counterexample, the search and the failure probability.

use super::text::Style;
use super::{findings_text, gate_text, risk_summary, scorecard};
use crate::base::Collect;
use crate::base::words::{counted, format_count, format_duration, instant};
use crate::prove::explore::shortcuts::ShortcutChecks;
use crate::prove::minimize::counterexample::Counterexample;
use crate::prove::report::{Proof, ProofStage, SearchMethod};
use crate::report::layout::look::{DEFAULT_COLUMNS, Detail, TerminalStyle};
use crate::report::layout::page::{ColorRole, Page, minor_suffix, verdict_tone_and_label};
use crate::report::layout::parts::Weight;
use crate::report::sections::finding_list::{self, FindingListOptions};
use crate::report::sections::rows::Rows;
use crate::report::sections::scorecard::Scorecard;
use crate::report::sections::{answer, assumptions, caveats, hints, invariants, measured, risk_text};
use crate::search::diagnosis::checks::{NO_CLIENTS, Note};
use crate::sim::result::outcome::{PREFLIGHT, Verdict};

/// The most fault kinds that the report lists under each search stage, and in the CONTROL RUNS table.
const MAX_LISTED_FAULT_KINDS: usize = 6;
/// The number of lines printed from the end of the transcript of the smallest failing run (the counterexample).
const TRANSCRIPT_TAIL_LINE_COUNT: usize = 10;

/// Renders the proof in lines of at most 80 columns. Every line ends with a newline.
pub fn render(proof: &Proof, style: &Style) -> String {
    render_within(proof, style, DEFAULT_COLUMNS)
}

/// Renders the report of a proof for a terminal that is `columns` wide.
pub fn render_within(proof: &Proof, style: &Style, columns: usize) -> String {
    let mut page = Page::new(TerminalStyle { color: style.color, columns });
    print_report(&mut page, proof, &style.command);
    page.finish()
}

/// Renders the report as the command prints it. With a gate, its decision follows as the last line.
pub(crate) fn screen(proof: &Proof, style: &Style, columns: usize, detail: Detail) -> String {
    let mut page = Page::new(TerminalStyle { color: style.color, columns }).with_detail(detail);
    print_report(&mut page, proof, &style.command);
    gate_text::finish_before(page, proof.gate.as_ref())
}

fn print_report(page: &mut Page, proof: &Proof, command: &[String]) {
    print_proof_verdict(page, proof);
    let rows = Rows::of_proof(proof);
    let gaps = rows.listed_gaps(page.is_full());
    caveats::print_premises(page, &proof.caveats, proof.verdict);
    caveats::print_with_gaps(page, &proof.caveats, &gaps, &proof.existing_problems, proof.verdict);
    measured::print_workloads(page, proof.strategy_evidence, &proof.workloads, &proof.findings);
    let findings = rows.listed_findings(page.is_full());
    page.block(|page| finding_list::print_findings_section(page, &findings, FindingListOptions::default()));
    if page.is_full() {
        risk_text::print_flaws(page, proof);
        risk_text::print_residual_risks(page, proof);
    } else {
        risk_summary::print(page, proof);
        risk_text::print_limits(page, proof);
        print_failure_probability(page, proof);
    }
    // A pre-flight failure has no events to show.
    let counterexample = proof.counterexample.as_ref().filter(|found| found.invariant != PREFLIGHT);
    let is_explained = proof.findings.iter().any(|finding| !finding.accepted) || !proof.risks.flaws.is_empty();
    if let Some(found) = counterexample.filter(|_| page.is_full() || !is_explained) {
        page.abridged(Weight::Lead, |page| print_failure_cause(page, found));
    }
    match &proof.caveats.prompt {
        Some(prompt) => assumptions::print_prompt(page, prompt),
        None if proof.next_command.is_empty() => page.next_steps(&proof_next_steps(proof), &[]),
        None => page.next_steps(&[hints::before_advice(proof.minor)], &proof.next_command),
    }
    if !page.is_full() {
        return;
    }
    if let Some(found) = counterexample {
        print_counterexample(page, found);
    }
    print_static_checks(page, proof);
    print_search_stages(page, proof);
    print_failure_probability(page, proof);
    print_objectives(page, proof);
    print_control_runs(page, proof);
    page.reproduce_command("reproduce:", command);
}

/// Returns `proof.next` or, if that is empty, general advice for the proof's verdict.
fn proof_next_steps(proof: &Proof) -> Vec<String> {
    if !proof.next.is_empty() {
        return proof.next.clone();
    }
    let for_flaws = step_for_flaws(proof);
    let next = match (proof.verdict, &proof.counterexample) {
        (Verdict::Refuted, Some(found)) if found.faults > 0 && proof.risks.flaws.is_empty() => {
            "No change to the plan removes a residual risk. Run the command without --strict, or accept the result \
             with --baseline FILE --update-baseline."
        }
        (Verdict::Refuted, Some(found)) if found.faults > 0 && proof.over_after.is_some() => {
            "The time budget ran out, so there may be more flaws, and no risk budget applies. Run without --time-budget."
        }
        (Verdict::Refuted, Some(found)) if found.faults > 0 => for_flaws.as_str(),
        (Verdict::Refuted, _) => "Run `rollproof advise` on the same input to find and test fixes.",
        (Verdict::Undecided, _) => caveats::undecided_advice(&proof.caveats)
            .filter(|_| proof.undecided.is_empty())
            .unwrap_or("To reach a verdict, run again with more --seeds, a longer --time-budget or a higher --bound."),
        (Verdict::Holds, _) if proof.caveats.coverage.lacks_pods => hints::SET_REPLICAS,
        (Verdict::Holds, _) if proof.checks.iter().any(|check| check.rule == NO_CLIENTS) => {
            "The scenario sends no requests, so request loss was not tested. Add traffic to a workload; `rollproof \
             check` says how."
        }
        (Verdict::Holds, _) if proof.scope.faults == 0 => "Run again with --faults 1 to test single faults.",
        (Verdict::Holds, _) => {
            "To catch regressions in CI, save this result with --baseline FILE --update-baseline, then run with \
             --baseline FILE."
        }
    };
    vec![if proof.minor { format!("{next} {}", hints::allow_minor()) } else { next.to_owned() }]
}

/// `advise` and risk budgets cover only single faults.
fn step_for_flaws(proof: &Proof) -> String {
    let flaws = &proof.risks.flaws;
    if flaws.iter().all(|flaw| flaw.faults > 1) {
        return "Apply a fix and run the proof again. `rollproof rare` estimates the chance of several faults."
            .to_owned();
    }
    let is_fixed = flaws.iter().all(|flaw| flaw.fix.as_ref().is_some_and(|fix| fix.tested));
    let fix = if is_fixed { "Apply each fix" } else { "Search for fixes with `rollproof advise --faults 1`" };
    let budget = match proof.scope.faults {
        _ if proof.risks.budget.is_some() => "",
        1 => ", or accept unlikely flaws with --max-chance",
        _ => ", or accept unlikely flaws with --faults 1 --max-chance",
    };
    format!("{fix}{budget}.")
}

fn print_proof_verdict(page: &mut Page, proof: &Proof) {
    let (tone, label) = verdict_tone_and_label(proof.verdict);
    let head = format!("{label}{}: ", minor_suffix(proof.minor));
    page.verdict(tone, &head, &answer::sentence(proof));
    page.paragraph("  ", &answer::plan(proof));
    if let Some(card) = Scorecard::of(proof) {
        scorecard::print(page, &card);
    }
    if page.is_full() {
        risk_text::print_levels(page, proof);
        risk_text::print_limits(page, proof);
    }
    for missing in &proof.undecided {
        page.paragraph("  - ", missing);
    }
    if let Some(figures) = &proof.measured {
        match page.is_full() {
            true => measured::print_figures(page, figures, &proof.caveats, "no fault, "),
            false => measured::print_notes(page, figures),
        }
        measured::print_margin(page, figures, proof.verdict);
    }
    match page.is_full() {
        true => invariants::print(page, &proof.invariants),
        false => invariants::print_warnings(page, &proof.invariants),
    }
}

fn describe_scope(proof: &Proof) -> String {
    let scope = &proof.scope;
    let invariants = match &scope.invariants {
        Some(invariants) => format!("invariants: {}", invariants.join(", ")),
        None => "all invariants in the objectives".to_owned(),
    };
    let faults = match scope.faults {
        0 => "no faults injected".to_owned(),
        n => format!("up to {} per run, chosen from {}", counted(u64::from(n), "fault"), scope.kinds.join(", ")),
    };
    let without = match scope.without_target.is_empty() || scope.faults == 0 {
        true => String::new(),
        false => format!(" (this cluster has no target for {})", scope.without_target.join(", ")),
    };
    format!(
        "{faults}{without}; {invariants}; enumerated faults use seed {}, random sampling starts at seed 1; model version {}",
        scope.enumerated_seed, proof.model_version
    )
}

fn print_failure_cause(page: &mut Page, counterexample: &Counterexample) {
    let failing_run = &counterexample.plans_own;
    page.heading("WHY", &format!("failure in the original scenario, seed {}", failing_run.seed));
    page.paragraph("  ", &failing_run.message);
    for fault in &failing_run.faults {
        page.paragraph("  fault: ", fault);
    }
    if !page.is_full() {
        return;
    }
    for line in &failing_run.chain {
        page.line(&format!("  {}", line.with_clock()));
    }
}

fn print_counterexample(page: &mut Page, counterexample: &Counterexample) {
    // The first try is the original failing run.
    let is_original = counterexample.tries <= 1;
    let how = if is_original { "not minimized" } else { "minimized scenario" };
    let summary = format!("{how}: violates {} at {}", counterexample.invariant, instant(counterexample.at_s));
    page.heading("COUNTEREXAMPLE", &summary);
    match counterexample.shrunk.len() {
        0 if is_original || counterexample.is_at_limit => {}
        0 => page.paragraph("  ", "the scenario could not be reduced any further"),
        _ => page.paragraph("  reduced: ", &counterexample.shrunk.join("; ")),
    }
    if counterexample.is_at_limit {
        page.paragraph("  ", "minimizing stopped at its limit, so a smaller scenario may fail too");
    }
    page.paragraph("  violation: ", &counterexample.message);
    counterexample.runbook.iter().for_each(|line| page.paragraph("  runbook: ", &line.to_string()));
    page.blank_line();
    let from = counterexample.transcript.len().saturating_sub(TRANSCRIPT_TAIL_LINE_COUNT);
    for line in &counterexample.transcript[from..] {
        page.line(&format!("  {}", line.with_clock()));
    }
}

fn print_static_checks(page: &mut Page, proof: &Proof) {
    if proof.checks.is_empty() {
        return;
    }
    page.heading("CHECKS", "static checks of the scenario; they do not affect the verdict");
    findings_text::print_findings(page, &proof.notes.iter().map(Note::shown).collect_vec());
}

fn print_search_stages(page: &mut Page, proof: &Proof) {
    page.heading("SEARCH", "");
    page.paragraph("  scope: ", &describe_scope(proof));
    for stage in &proof.stages {
        let faults = risk_text::fault_count_label(stage.faults);
        page.paragraph(&format!("  {faults:<9} "), &proof_stage_summary(stage, proof));
        let failing = stage.tally.by_kind.iter().filter(|(_, counts)| counts.refuted > 0).collect_vec();
        for (kinds, counts) in failing.iter().take(MAX_LISTED_FAULT_KINDS) {
            let of =
                format!("{} of {} runs with {kinds} failed", format_count(counts.refuted), format_count(counts.runs));
            page.paragraph("            - ", &of);
        }
        let left = failing.len().saturating_sub(MAX_LISTED_FAULT_KINDS);
        page.append_omitted_count("            ", left, " fault kinds with failing runs");
    }
}

fn proof_stage_summary(stage: &ProofStage, proof: &Proof) -> String {
    let tally = &stage.tally;
    let refuted = match tally.refuted {
        0 => "none failed".to_owned(),
        1 => "1 failed".to_owned(),
        n => format!("{} failed", format_count(n)),
    };
    match (stage.method, stage.first_faults) {
        (SearchMethod::Sampled, _) => {
            let confidence = proof.scope.confidence * 100.0;
            let decided = match stage.decision {
                Some("below") => format!("the failure rate is below {}", proof.scope.bound),
                Some(_) => format!("the failure rate is above {}", proof.scope.bound),
                // Without `--faults-per-hour`, the first failing run ends the search, so no failure rate was estimated.
                None if tally.refuted > 0 => {
                    "the upgrade plan is refuted; its failure rate was not estimated".to_owned()
                }
                None => format!("too few seeds to show that the failure rate is below {}", proof.scope.bound),
            };
            let drawn = if stage.faults == 0 { "" } else { " with faults injected at random times" };
            let runs = counted(tally.runs, "seed");
            match (stage.decision, tally.refuted) {
                (None, 1..) => format!("{runs}{drawn}, {refuted}: {decided}"),
                _ => format!("{runs}{drawn}, {refuted}: {decided}, at {confidence}% confidence (sequential test)"),
            }
        }
        (SearchMethod::Enumerated, None) => {
            let moments = counted(stage.moments.unwrap_or_default(), "injection time");
            let pairs = counted(stage.kind_target_pairs, "fault/target pair");
            let every =
                if stage.every > 1 { format!(", testing 1 in {} injection times", stage.every) } else { String::new() };
            let before = format_count(stage.placements_before.unwrap_or_default());
            let incomplete_note = if stage.complete { "" } else { " (search incomplete)" };
            let run = match stage.skipped {
                _ if proof.stopped_after_screening => {
                    format!("a sample of {} simulated{incomplete_note}", format_count(tally.runs))
                }
                None => format!("{} simulated to the end{incomplete_note}", format_count(tally.runs)),
                Some(alike) => {
                    let others = match alike.left_out {
                        0 => String::new(),
                        more => format!(", representing {} more equivalent ones", format_count(more)),
                    };
                    format!(
                        "{} simulated{incomplete_note}{others}: {} until the cluster recovered and the rest to the \
                         end, including a random sample of {} as a cross-check",
                        format_count(tally.runs),
                        format_count(tally.stopped_early),
                        format_count(alike.checked)
                    )
                }
            };
            format!(
                "{moments} x {pairs} = {before} injection points{every}; {run}; {refuted}{}",
                describe_cross_check(proof)
            )
        }
        (SearchMethod::Enumerated, Some(firsts)) => two_fault_runs_summary(stage, proof, firsts, &refuted),
    }
}

/// To save time, `rollproof prove` stops a run once the cluster recovers from its fault, and skips equivalent faults.
/// This describes whether a random sample of runs without those shortcuts found the same failures.
fn describe_cross_check(proof: &Proof) -> String {
    let checks = ShortcutChecks::of(&proof.batches);
    let mut summary = match (checks.both_ways, checks.refuted_to_the_end, checks.refuted_until_over) {
        (0, ..) => String::new(),
        (runs, whole, shortened) if whole == shortened => {
            format!(
                "; in the cross-check of {runs} runs, full and shortened runs found the same number of failures \
                 ({whole})"
            )
        }
        (runs, whole, shortened) => format!(
            "; in the cross-check of {runs} runs, {whole} failed when run to the end, but {shortened} when stopped at \
             recovery"
        ),
    };
    if !checks.missed_kinds.is_empty() {
        summary += &format!("; only the random sample found failures with {}", checks.missed_kinds.join(", "));
    }
    let missed = !checks.missed_kinds.is_empty() || checks.refuted_to_the_end > checks.refuted_until_over;
    summary + if missed { "; --all may find more failures" } else { "" }
}

/// Summarizes the runs of `rollproof prove` that had two injected faults each. `first_fault_count` is the number of
/// different faults that were tried as the earlier of the two.
fn two_fault_runs_summary(stage: &ProofStage, proof: &Proof, first_fault_count: u64, refuted: &str) -> String {
    let tally = &stage.tally;
    let all = format_count(stage.moments.unwrap_or_default() * stage.kind_target_pairs);
    let alike = if proof.scope.every_placement { "" } else { "; equivalent faults are simulated once" };
    let end = match (stage.complete, tally.refuted) {
        (_, 1..) if proof.waivers.is_none() => "; the search stopped after the first batch of runs with a failure",
        (false, _) => " (search incomplete)",
        (true, _) => "",
    };
    let shortened = match tally.stopped_early {
        0 => String::new(),
        many => format!(
            ", {} of them until the cluster recovered from both faults and the rest to the end, including a random \
             sample",
            format_count(many)
        ),
    };
    format!(
        "core fault kinds, injected at the start of each phase, also of one that the first fault causes: {} pairs \
         simulated (each once, in time order), covering {} of {all} first faults{shortened}{end}{alike}; {refuted}",
        format_count(tally.runs),
        format_count(first_fault_count)
    )
}

fn print_failure_probability(page: &mut Page, proof: &Proof) {
    let Some(weighed) = &proof.failure_probability else { return };
    let percent = |share: f64| format!("{:.3}%", share * 100.0);
    let between = |[low, high]: [f64; 2]| format!("{} to {}", percent(low), percent(high));
    page.heading("FAILURE PROBABILITY", &format!("{} of upgrades fail", between(weighed.fails)));
    let (rate, hours, confidence) = (weighed.faults_per_hour, weighed.hours, proof.scope.confidence * 100.0);
    let rate = format!("{rate} faults per hour over {hours:.2} h, at random times, all kinds equally likely");
    if !page.is_full() {
        return page.paragraph("  ", &format!("assuming {rate}; {confidence}% confidence"));
    }
    page.paragraph("  ", &format!("assuming {rate}; {confidence}% confidence for all values together:"));
    for part in &weighed.parts {
        let faults = risk_text::fault_count_label(part.faults);
        page.line(&format!("  {faults:<9} {:>9} of runs, of which {} fail", percent(part.chance), between(part.fails)));
    }
    page.line(&format!("  more      {:>9} of runs, assumed to fail", percent(weighed.more)));
}

fn print_objectives(page: &mut Page, proof: &Proof) {
    page.heading("OBJECTIVES", "");
    for held in &proof.objectives {
        let faults = risk_text::fault_count_label(held.faults);
        let default_note = if held.own { "" } else { " (default objective for runs with faults)" };
        page.paragraph(&format!("  {faults:<9} "), &format!("{}{default_note}", held.says.join("; ")));
    }
}

/// Prints a table of how long each fault puts requests at risk of being dropped, without an upgrade and during one.
fn print_control_runs(page: &mut Page, proof: &Proof) {
    if proof.without_upgrade.is_empty() {
        return;
    }
    page.heading("CONTROL RUNS", "longest time at risk of dropping requests, by fault");
    page.styled_line(ColorRole::Dim, &format!("  {:<32} {:>13} {:>13}", "fault", "no upgrade", "with upgrade"), "");
    let shown = proof.without_upgrade.len().min(MAX_LISTED_FAULT_KINDS);
    for comparison in &proof.without_upgrade[..shown] {
        let without_upgrade =
            if comparison.lasts { "no recovery".to_owned() } else { format_duration(comparison.exposed_s) };
        page.line(&format!(
            "  {:<32} {without_upgrade:>13} {:>13}",
            comparison.faults,
            format_duration(comparison.in_upgrade_s)
        ));
    }
    page.append_omitted_count("  ", proof.without_upgrade.len() - shown, " fault kinds");
}
