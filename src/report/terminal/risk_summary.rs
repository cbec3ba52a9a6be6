//! The flaws and residual risks of a proof, as its short report lists them.

use crate::base::words::{counted, format_duration};
use crate::prove::report::Proof;
use crate::report::layout::page::{ColorRole, Page};
use crate::report::layout::parts::{Form, Weight};
use crate::report::sections::risk_text::{describe_fault_rate, flaw_headline, flaw_style, format_estimate};
use crate::search::fault_harm::risk::{Chance, Risk};

const INDENT: &str = "        ";

pub(super) fn print(page: &mut Page, proof: &Proof) {
    let (tone, ..) = flaw_style(proof);
    for (index, flaw) in proof.risks.merged_flaws().iter().enumerate() {
        let weight = if index == 0 { Weight::Lead } else { Weight::Findings(1) };
        page.part(weight, |page, form| print_flaw(page, flaw, tone, form));
    }
    let risks = &proof.risks;
    let has_chance = risks.flaws.iter().chain(&risks.residual_risks).any(|risk| risk.chance.is_some());
    let rate = has_chance.then(|| format!("Chances assume that {}.", describe_fault_rate(risks.failure_rate)));
    if let Some(text) = residual_risks(proof).into_iter().chain(rate).reduce(|all, next| format!("{all} {next}")) {
        page.paragraph("  ", &text);
    }
}

fn print_flaw(page: &mut Page, flaw: &Risk, tone: ColorRole, form: Form) {
    let chance = flaw.chance.filter(|_| !flaw.is_conditional()).map(per_upgrade);
    page.title(tone, "FLAW    ", &flaw_headline(flaw), chance.as_deref());
    if form == Form::Line {
        return;
    }
    if form == Form::Long {
        let example = flaw.moment.as_ref().map(|moment| format!(" Worst case: {moment}.")).unwrap_or_default();
        let control = flaw.worst.control_s.map(without_upgrade).unwrap_or_default();
        page.paragraph(INDENT, &format!("{}{example}{control}", flaw.explanation));
    }
    if let Some(fix) = &flaw.fix {
        let place = flaw.runbook.as_ref().map(ToString::to_string).or_else(|| flaw.location.clone());
        page.title(ColorRole::Dim, INDENT, &format!("Fix: {}.{}", fix.description, fix.status()), place.as_deref());
    }
}

/// How long the harm of a flaw's title lasts in the control runs. Starts with a space.
fn without_upgrade(control_s: f64) -> String {
    format!(" Without an upgrade: {}.", format_duration(control_s))
}

fn residual_risks(proof: &Proof) -> Option<String> {
    let first = proof.risks.residual_risks.first()?;
    let count = counted(proof.risks.residual_risks.len() as u64, "residual risk");
    let chance = proof.risks.residual_total.map(|chance| format!(" ({})", per_upgrade(chance)));
    let mut text =
        format!("{count}{} that the plan is not blamed for. The worst: {}.", chance.unwrap_or_default(), first.title);
    if proof.caveats.strict {
        text += " --strict rejects that.";
    }
    Some(text)
}

fn per_upgrade(estimate: Chance) -> String {
    let odds = format_estimate(estimate);
    if odds.ends_with('%') { format!("{odds} of upgrades") } else { format!("{odds} upgrades") }
}
