//! A proof for a person at a terminal: the answer and what it is about, the search, the counterexample, the bound.

use super::figures::{count, counted, instant, length, timed};
use super::page::{COLUMNS, Page, Tone, window};
use super::text::Style;
use super::{command, findings_text};
use crate::prove::Proof;
use crate::prove::checks::NO_CLIENTS;
use crate::prove::counterexample::Counterexample;
use crate::prove::report::{Method, Stage};
use crate::prove::shortcuts::Shortcuts;
use crate::sim::outcome::Verdict;

/// Kinds of faults shown for each part of the search.
const KINDS: usize = 6;
/// Lines of the transcript shown.
const TRANSCRIPT: usize = 10;

/// The page: at most 80 columns, one line break at the end of each line.
pub fn render(proof: &Proof, style: &Style) -> String {
    render_within(proof, style, COLUMNS)
}

/// [`render`], with lines of so many columns.
pub fn render_within(proof: &Proof, style: &Style, columns: usize) -> String {
    let mut page = Page::within(window(columns), style.color);
    verdict(&mut page, proof);
    if let Some(found) = &proof.counterexample {
        why(&mut page, found);
    }
    page.heading("NEXT", "");
    next(proof).iter().for_each(|next| page.paragraph("  → ", next));
    if let Some(found) = &proof.counterexample {
        smaller(&mut page, found);
    }
    checks(&mut page, proof);
    search(&mut page, proof);
    weighed(&mut page, proof);
    objectives(&mut page, proof);
    quiet_day(&mut page, proof);
    if !style.command.is_empty() {
        page.gap();
        page.verbatim(&command::lines("reproduce:", &style.command));
    }
    page.finish()
}

/// What to do: what was tried and helps, or else what this kind of answer calls for.
fn next(proof: &Proof) -> Vec<String> {
    if !proof.next.is_empty() {
        return proof.next.clone();
    }
    let next = match (proof.verdict, &proof.counterexample) {
        (Verdict::Refuted, Some(found)) if found.faults > 0 => {
            "Take away what the chain above begins with, or accept it: [objective.faults.1] says what one fault may cost. \
             The command at the end replays it."
        }
        (Verdict::Refuted, _) => "See CHECKS below: the scenario itself shows what is wrong.",
        (Verdict::Undecided, _) => {
            "Ask for what is missing above: more --seeds, a longer --time-budget, or a wider --bound."
        }
        (Verdict::Holds, _) if proof.checks.iter().any(|look| look.rule == NO_CLIENTS) => {
            "Nobody sends requests here, so none can be lost: say who calls an app, as CHECKS below shows."
        }
        (Verdict::Holds, _) if proof.scope.faults == 0 => {
            "It holds without a fault; --faults 1 asks for every single one."
        }
        (Verdict::Holds, _) => {
            "Keep it so: --baseline FILE --update-baseline, and CI tells when a change makes it worse."
        }
    };
    vec![next.to_owned()]
}

fn verdict(page: &mut Page, proof: &Proof) {
    let (tone, head) = match proof.verdict {
        Verdict::Holds => (Tone::Good, "✓ HOLDS: "),
        Verdict::Refuted => (Tone::Bad, "✗ REFUTED: "),
        Verdict::Undecided => (Tone::Doubt, "? UNDECIDED: "),
    };
    page.toned(tone, head, &format!("{}, {}", proof.scenario.name, proof.strategy));
    page.paragraph("  ", &proof.finding);
    for missing in &proof.undecided {
        page.paragraph("  - ", missing);
    }
}

fn scope(proof: &Proof) -> String {
    let scope = &proof.scope;
    let laws = match &scope.laws {
        Some(laws) => format!("laws {}", laws.join(", ")),
        None => "all laws of the objectives".to_owned(),
    };
    let faults = match scope.faults {
        0 => "no fault".to_owned(),
        n => format!("up to {} at once of {}", counted(u64::from(n), "fault"), scope.kinds.join(", ")),
    };
    let without = match scope.without_target.is_empty() || scope.faults == 0 {
        true => String::new(),
        false => format!(" (no target here for {})", scope.without_target.join(", ")),
    };
    format!(
        "{faults}{without}; {laws}; enumerated under the draws of seed {}, sampled from seed 1 on; model {}",
        scope.enumerated_seed, proof.model_version
    )
}

fn why(page: &mut Page, found: &Counterexample) {
    let own = &found.plans_own;
    page.heading("WHY", &format!("in this plan, with seed {}", own.seed));
    for fault in &own.faults {
        page.paragraph("  fault: ", fault);
    }
    for line in &own.chain {
        page.line(&format!("  {}", timed(line)));
    }
}

fn smaller(page: &mut Page, found: &Counterexample) {
    let how = if found.tries == 0 { "as it was found" } else { "the same, smaller" };
    page.heading("COUNTEREXAMPLE", &format!("{how}: breaks {} at {}", found.law, instant(found.at_s)));
    match found.shrunk.len() {
        0 if found.tries == 0 => {}
        0 => page.paragraph("  ", "nothing could be made smaller"),
        _ => page.paragraph("  smaller: ", &found.shrunk.join("; ")),
    }
    page.paragraph("  it says: ", &found.message);
    page.gap();
    let from = found.transcript.len().saturating_sub(TRANSCRIPT);
    for line in &found.transcript[from..] {
        page.line(&format!("  {}", timed(line)));
    }
}

fn checks(page: &mut Page, proof: &Proof) {
    if proof.checks.is_empty() {
        return;
    }
    page.heading("CHECKS", "what the scenario shows without a run; only runs judge");
    findings_text::lines(page, &proof.checks);
}

fn search(page: &mut Page, proof: &Proof) {
    page.heading("SEARCH", "");
    page.paragraph("  scope: ", &scope(proof));
    for stage in &proof.stages {
        let faults = match stage.faults {
            0 => "no fault".to_owned(),
            n => counted(u64::from(n), "fault"),
        };
        page.paragraph(&format!("  {faults:<9} "), &told(stage, proof));
        let tally = &stage.tally;
        for (kinds, counts) in tally.by_kind.iter().filter(|(_, counts)| counts.refuted > 0).take(KINDS) {
            let of = format!("{} of {} with {kinds} refute", count(counts.refuted), count(counts.runs));
            page.paragraph("            - ", &of);
        }
        let left = tally.by_kind.values().filter(|counts| counts.refuted > 0).count().saturating_sub(KINDS);
        page.more("            ", left, " kinds refute");
    }
}

fn told(stage: &Stage, proof: &Proof) -> String {
    let tally = &stage.tally;
    let refuted = match tally.refuted {
        0 => "none refutes".to_owned(),
        1 => "1 refutes".to_owned(),
        n => format!("{} refute", count(n)),
    };
    match (stage.method, stage.firsts) {
        (Method::Sampled, _) => {
            let confidence = proof.scope.confidence * 100.0;
            let decided = match stage.decision {
                Some("below") => format!("the rate of failure lies below {}", proof.scope.bound),
                Some(_) => format!("the rate of failure lies above {}", proof.scope.bound),
                // One failing run is the answer; a rate is asked for by faults an hour.
                None if tally.refuted > 0 => "that refutes the plan, and how often it fails was not asked".to_owned(),
                None => format!("too few to say whether the rate lies below {}", proof.scope.bound),
            };
            let drawn = if stage.faults == 0 { "" } else { " with faults at random moments" };
            let runs = counted(tally.runs, "seed");
            match (stage.decision, tally.refuted) {
                (None, 1..) => format!("{runs}{drawn}, {refuted}: {decided}"),
                _ => format!("{runs}{drawn}, {refuted}: {decided}, with {confidence} % at any moment of looking"),
            }
        }
        (Method::Enumerated, None) => {
            let moments = counted(stage.moments.unwrap_or_default(), "moment");
            let aimed = counted(stage.aimed, "pair");
            let every = if stage.every > 1 { format!(", each {}th moment", stage.every) } else { String::new() };
            let before = count(stage.placements_before.unwrap_or_default());
            let whole = if stage.complete { "" } else { ", cut short" };
            let run = match stage.alike {
                None => format!("{} run to the end{whole}", count(tally.runs)),
                Some(alike) => {
                    let stands = match alike.left_out {
                        0 => String::new(),
                        more => format!(", which stand for {} alike ones", count(more)),
                    };
                    format!(
                        "{} run{whole}{stands}, {} of them until the fault was over and the rest to the end, {} at random \
                         among these",
                        count(tally.runs),
                        count(tally.followed),
                        count(alike.checked)
                    )
                }
            };
            format!(
                "{moments} x {aimed} of kind and target = {before} placements{every}; {run}, {refuted}{}",
                sample(proof)
            )
        }
        (Method::Enumerated, Some(firsts)) => pairs_told(stage, proof, firsts, &refuted),
    }
}

/// What the faults that were drawn at random say of the shortcuts.
fn sample(proof: &Proof) -> String {
    let found = Shortcuts::of(&proof.batches);
    let mut told = match (found.both_ways, found.refuted_to_the_end, found.refuted_until_over) {
        (0, ..) => String::new(),
        (runs, whole, followed) if whole == followed => {
            format!("; of {runs} that were run both ways as many refute either way ({whole})")
        }
        (runs, whole, followed) => format!(
            "; of {runs} that were run both ways {whole} refute to the end, but {followed} until the fault was over"
        ),
    };
    if !found.missed_kinds.is_empty() {
        told += &format!("; only those at random refute with {}", found.missed_kinds.join(", "));
    }
    let missed = !found.missed_kinds.is_empty() || found.refuted_to_the_end > found.refuted_until_over;
    told + if missed { ": --all may find more" } else { "" }
}

/// What was found with pairs of faults, of so many first ones.
fn pairs_told(stage: &Stage, proof: &Proof, firsts: u64, refuted: &str) -> String {
    let tally = &stage.tally;
    let before = count(stage.placements_before.unwrap_or_default());
    let all = count(stage.moments.unwrap_or_default() * stage.aimed);
    let alike = if proof.scope.every_placement { "" } else { "; of alike faults one is run" };
    let end = match (stage.complete, tally.refuted) {
        (_, 1..) => ", up to the first batch that refutes",
        (false, _) => ", cut short",
        (true, _) => "",
    };
    let followed = match tally.followed {
        0 => String::new(),
        many => format!(
            ", {} of them until both faults were over and the rest to the end, some at random among these",
            count(many)
        ),
    };
    format!(
        "starts of phases, kinds of the core: {all} x {all} placements, {before} ordered pairs; in order of time, \
         each once: {} run from {} of {all} first faults{followed}{end}{alike}; {refuted}",
        count(tally.runs),
        count(firsts)
    )
}

/// How likely a run is to fail, by number of faults.
fn weighed(page: &mut Page, proof: &Proof) {
    let Some(weighed) = &proof.weighed else { return };
    let percent = |share: f64| format!("{:.3} %", share * 100.0);
    let between = |[low, high]: [f64; 2]| format!("{} to {}", percent(low), percent(high));
    page.heading("WEIGHED", &format!("{} of the runs fail", between(weighed.fails)));
    let (rate, hours, confidence) = (weighed.faults_per_hour, weighed.hours, proof.scope.confidence * 100.0);
    let rate = format!("{rate} faults an hour over {hours:.2} h, each kind alike, at random moments");
    page.paragraph("  ", &format!("with {rate}; all of it with {confidence} %:"));
    for part in &weighed.parts {
        let faults = match part.faults {
            0 => "no fault".to_owned(),
            n => counted(u64::from(n), "fault"),
        };
        page.line(&format!("  {faults:<9} {:>9} of runs, of which fail {}", percent(part.chance), between(part.fails)));
    }
    page.line(&format!("  more      {:>9} of runs, taken to fail", percent(weighed.more)));
}

fn objectives(page: &mut Page, proof: &Proof) {
    page.heading("HELD TO", "");
    for held in &proof.objectives {
        let faults = match held.faults {
            0 => "no fault".to_owned(),
            n => counted(u64::from(n), "fault"),
        };
        let own = if held.own { "" } else { " (default for faults)" };
        page.paragraph(&format!("  {faults:<9} "), &format!("{}{own}", held.says.join("; ")));
    }
}

/// What faults cost on an ordinary day, and what the upgrade adds.
fn quiet_day(page: &mut Page, proof: &Proof) {
    if proof.quiet_day.is_empty() {
        return;
    }
    page.heading("ORDINARY DAY", "longest exposure by the same faults at rest, and in this upgrade");
    let shown = proof.quiet_day.len().min(KINDS);
    for day in &proof.quiet_day[..shown] {
        let at_rest = if day.lasts { "no end".to_owned() } else { length(day.exposed_s) };
        page.line(&format!("  {:<32} {at_rest:>13} {:>13}", day.faults, length(day.in_upgrade_s)));
    }
    page.more("  ", proof.quiet_day.len() - shown, " kinds");
}
