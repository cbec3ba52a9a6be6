//! The first two lines of a proof: what it proves or what breaks, and which plan that is about.

use super::headline;
use super::measured::Plan;
use super::scorecard::faults_in_words;
use crate::base::words::{counted, listed};
use crate::observe::invariants::{
    API_PATH, APP_QUORUM, AVAILABILITY, COMPLETION, ETCD_QUORUM, NO_EXPOSURE, NO_LOSS, TASKS,
};
use crate::prove::report::Proof;
use crate::report::sections::finding::objection;
use crate::scenario::caveats::accepted::Severity;
use crate::search::fault_harm::risk::Risk;
use crate::sim::result::outcome::Verdict;

/// What follows the verdict.
pub(crate) fn sentence(proof: &Proof) -> String {
    let sentence = match proof.verdict {
        _ if proof.levels.is_empty() => None,
        Verdict::Holds => Some(proven(proof)),
        Verdict::Refuted => harm_without_faults(proof).or_else(|| harm_under_faults(proof)),
        Verdict::Undecided if proof.caveats.fails_on_guesses => harm_without_faults(proof),
        Verdict::Undecided if proof.caveats.holds_on_guesses => {
            objection(&proof.caveats, &proof.workloads, &proof.findings)
        }
        Verdict::Undecided => None,
    };
    sentence.unwrap_or_else(|| proof.finding.clone())
}

pub(crate) fn plan(proof: &Proof) -> String {
    let Some(measured) = &proof.measured else { return format!("{}: strategy {}", proof.title(), proof.strategy) };
    let versions = measured.versions.map(|(from, to)| format!("{from} to {to}"));
    Plan { title: proof.title(), strategy: &proof.strategy, versions }.describe(measured, &proof.caveats)
}

/// What is known of the runs without faults, given that they refute nothing.
fn without_faults(proof: &Proof) -> String {
    let has_accepted = proof.findings.iter().any(|finding| finding.severity != Severity::Warning);
    match &proof.scope.invariants {
        Some(invariants) => format!("{} kept without faults", listed(invariants)),
        None if has_accepted => "only accepted harm without faults".to_owned(),
        None if proof.caveats.open_gaps().next().is_some() => "no harm found without faults".to_owned(),
        None => "safe without faults".to_owned(),
    }
}

fn proven(proof: &Proof) -> String {
    let plain = without_faults(proof);
    let flaws = counted(proof.risks.merged_flaws().len() as u64, "flaw");
    match proof.scope.faults {
        0 => format!("{plain}; faults were not tested"),
        _ if !proof.risks.flaws.is_empty() => format!("{plain}, and {flaws} within the risk budget"),
        1 => format!("{plain}, and no single fault reveals a flaw"),
        faults => format!("{plain}, and up to {faults} faults reveal no flaw"),
    }
}

fn harm_without_faults(proof: &Proof) -> Option<String> {
    let open = proof.findings.iter().find(|finding| !finding.accepted)?;
    let of_cluster = || match open.invariant.as_str() {
        ETCD_QUORUM => "etcd loses quorum even without a fault".to_owned(),
        COMPLETION => "the upgrade does not complete, even without a fault".to_owned(),
        _ => open.title(),
    };
    Some(headline::of_proof(proof).unwrap_or_else(of_cluster))
}

fn harm_under_faults(proof: &Proof) -> Option<String> {
    let plain = without_faults(proof);
    let Some(worst) = proof.risks.flaws.first() else {
        let risks = counted(proof.risks.residual_risks.len() as u64, "residual risk");
        return (!proof.risks.residual_risks.is_empty()).then(|| format!("{plain}, but --strict rejects {risks}"));
    };
    Some(format!("{plain}, but {} can {}", faults_in_words(worst.faults), effect(worst)))
}

fn effect(flaw: &Risk) -> String {
    match flaw.worst.invariant.as_str() {
        ETCD_QUORUM => "break etcd quorum".to_owned(),
        APP_QUORUM => format!("break the quorum of {}", flaw.application.as_deref().unwrap_or("an application")),
        TASKS => format!("kill pods of {}", flaw.application.as_deref().unwrap_or("a workload")),
        API_PATH => "take the API down".to_owned(),
        NO_EXPOSURE | NO_LOSS => "fail requests".to_owned(),
        AVAILABILITY => "leave pods missing after the upgrade".to_owned(),
        COMPLETION => "stop the upgrade".to_owned(),
        other => format!("violate {other}"),
    }
}
