//! The flaws and residual risks of a proof, as its short report lists them.

use crate::prove::Proof;
use crate::prove::risk::Risk;
use crate::report::figures::listed;
use crate::report::layout::page::{ColorRole, Page};
use crate::report::sections::risk_text::{describe_fault_rate, flaw_style, format_fix, format_odds};

/// The most residual risks that are named. Flaws refute the plan, so all of them are.
const MAX_RESIDUAL_RISKS: usize = 3;

pub(super) fn print(page: &mut Page, proof: &Proof) {
    let (flaws, residual) = (&proof.risks.merged_flaws(), &proof.risks.residual_risks);
    let (tone, sign, note) = flaw_style(proof);
    if !flaws.is_empty() {
        page.heading("FLAWS", note);
    }
    for flaw in flaws {
        page.title(tone, sign, &flaw.title, chance(flaw).as_deref());
        if !flaw.workloads.is_empty() {
            page.title(ColorRole::Dim, "    in:  ", &listed(&flaw.workloads), None);
        }
        let (label, text) = match &flaw.fix {
            Some(fix) => ("    fix: ", format_fix(fix)),
            None => ("    why: ", flaw.explanation.clone()),
        };
        let place = flaw.runbook.as_ref().map(ToString::to_string).or_else(|| flaw.location.clone());
        page.title(ColorRole::Dim, label, &text, place.as_deref());
    }
    if !residual.is_empty() {
        let effect = if proof.caveats.strict { "--strict rejects them" } else { "they do not refute the plan" };
        page.heading("RESIDUAL RISKS", &format!("harm that the plan does not cause; {effect}"));
    }
    for risk in residual.iter().take(MAX_RESIDUAL_RISKS) {
        page.title(ColorRole::Warning, "  ! ", &risk.title, chance(risk).as_deref());
    }
    page.append_omitted_count("  ", residual.len().saturating_sub(MAX_RESIDUAL_RISKS), "");
    if flaws.iter().chain(residual).any(|risk| risk.chance.is_some()) {
        let rate = describe_fault_rate(proof.risks.failure_rate);
        page.paragraph("  ", &format!("Chances are estimates per upgrade, if {rate}."));
    }
}

/// The chance per upgrade, or its upper limit if no sampled run showed the harm.
fn chance(risk: &Risk) -> Option<String> {
    let estimate = risk.chance.filter(|_| !risk.is_conditional())?;
    Some(match estimate.chance_interval {
        [0.0, high] => format!("at most {}", format_odds(high)),
        [_, _] => format_odds(estimate.chance),
    })
}
