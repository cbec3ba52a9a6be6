//! Measures the harm that one fault does during a variant's upgrade.

use std::sync::atomic::AtomicBool;

use serde::Serialize;

use super::row::VariantResult;
use super::{Variant, downtime};
use crate::base::Span;
use crate::prove::proof::config::{FaultAnalysisDepth, FaultSearchConfig};
use crate::prove::proof::stages::search_for_violation;
use crate::prove::proof::{flaws, record};
use crate::prove::report::Proof;
use crate::scenario::loading::load::Scenario;
use crate::search::fault_harm::cost::to_nanos;
use crate::search::fault_harm::risk::{Chance, FailureRate, Risk, Risks};
use crate::search::fault_harm::standing::StandingRisk;
use crate::search::options::InjectionCoverage;
use crate::search::options::proof::ProveOptions;
use crate::search::runs::batch::{BatchRunner, ExecOptions, NoJournal, SearchFailure, catch_enumerated_failure};
use crate::search::runs::progress::SearchStage;
use crate::search::table::Column;
use crate::sim::result::caveats::Caveats;
use crate::sim::result::outcome::Verdict;

/// The options for ranking variants by their risk under one fault.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RiskOptions {
    /// The options of each variant's fault search. Their `faults` field is ignored: one fault is injected per run.
    pub proof: ProveOptions,
    /// The component failure rate from which the chances of harm are computed.
    pub failure_rate: FailureRate,
}

/// The avoidable and unavoidable harm that one fault does during a variant's upgrade.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct VariantRisk {
    /// The fault harm: the seconds of API outage and of lost traffic that one fault causes, summed over all its kinds
    /// and targets. It includes the harm that the fault would do without an upgrade.
    pub downtime_s: f64,
    /// The chance per upgrade that a fault causes avoidable harm (a flaw). `None` if no flaw was found.
    pub flaw_total: Option<Chance>,
    /// The chance per upgrade that a fault causes harm that is a residual risk. `None` if none was found.
    pub residual_total: Option<Chance>,
    /// Harm from one fault that a different upgrade plan could avoid, worst first. Only `rollproof prove` tests
    /// their fixes.
    pub flaws: Vec<Risk>,
    /// Harm from one fault that no upgrade plan can avoid, worst first.
    pub residual_risks: Vec<Risk>,
    /// What one fault violates even without an upgrade. The chances above leave it out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub standing_risks: Vec<StandingRisk>,
    /// The search behind these figures, which reports describe as they do for `prove`.
    #[serde(skip)]
    pub(crate) proof: Box<Proof>,
}

impl VariantRisk {
    /// Whether a flaw needs an unfavorable condition, so that `flaw_total` is too low.
    pub(crate) fn is_understated(&self) -> bool {
        self.flaws.iter().any(Risk::is_conditional)
    }
}

impl VariantResult {
    /// Whether `other` has every flaw of this variant, and more.
    pub(super) fn has_fewer_flaws_than(&self, other: &VariantResult) -> bool {
        let Some((own, theirs)) = self.risk.as_ref().zip(other.risk.as_ref()) else { return false };
        let is_shared = |flaw: &Risk| theirs.flaws.iter().any(|it| it.id == flaw.id);
        own.flaws.len() < theirs.flaws.len() && own.flaws.iter().all(is_shared)
    }

    pub(crate) fn merged_flaws(&self) -> Vec<Risk> {
        self.risk.as_ref().map(|risk| risk.proof.risks.merged_flaws()).unwrap_or_default()
    }

    pub(crate) fn has_understated_risk(&self) -> bool {
        self.risk.as_ref().is_some_and(VariantRisk::is_understated)
    }
}

/// Adds the harm that one fault does to a variant that passes without faults. Its `risk` stays `None` if the search
/// ends without a verdict or without a probability.
pub(super) fn add_single_faults(
    variant: &Variant,
    caveats: &Caveats,
    row: &mut VariantResult,
    options: &RiskOptions,
    runner: &BatchRunner<'_, '_>,
) -> Result<(), SearchFailure> {
    if !row.passes_on_every_seed() {
        row.table.leave_untested(Column::Faults(1), "no fault was injected, because it does not hold without one");
        return Ok(());
    }
    let ExecOptions { jobs, progress, stop, is_out_of_time: over, .. } = *runner.exec_options();
    let progress = |stage: &SearchStage, done, total| {
        let stage = SearchStage::OfVariant(variant.name.clone(), Box::new(stage.clone()));
        progress(&stage, done, total);
    };
    let mut exec = ExecOptions { jobs, progress: &progress, stop, is_out_of_time: over, journal: &mut NoJournal };
    let prove_options = options.proof.for_helper_search();
    let mode = FaultSearchConfig { covers_run: true, ..FaultSearchConfig::full(FaultAnalysisDepth::VulnerableWindows) };
    let mut proof = search_for_violation(&variant.plan, &prove_options, mode, None, &mut exec)?;
    proof.risks.assume(options.failure_rate);
    record::add_coverage(&mut row.table, &proof);
    record::add_risks(&mut row.table, &proof);
    // The search has more seeds than the comparison, and names no finding for one that fails.
    row.table.has_unexplained_failure |= proof.stages.iter().any(|stage| stage.faults == 0 && stage.tally.refuted > 0);
    proof.caveats = caveats.clone();
    add_causes(&mut proof, &variant.plan, &prove_options, stop)?;
    let Risks { flaw_total, residual_total, flaws, residual_risks, standing_risks, .. } = proof.risks.clone();
    let has_all_chances =
        flaws.is_empty() == flaw_total.is_none() && residual_risks.is_empty() == residual_total.is_none();
    let is_measured = proof.stages.len() > 1 && proof.verdict != Verdict::Undecided && has_all_chances;
    if !is_measured {
        return Ok(());
    }
    let duration = if row.completed > 0 { Span::nanos(to_nanos(row.seconds.median)) } else { Span::ZERO };
    let downtime_s = downtime::total(&variant.plan, &options.proof.kinds, duration, runner)?;
    let proof = Box::new(proof);
    row.risk =
        Some(VariantRisk { downtime_s, flaw_total, residual_total, flaws, residual_risks, standing_risks, proof });
    Ok(())
}

/// Gives each flaw its cause, and a fix in words.
fn add_causes(
    proof: &mut Proof,
    scenario: &Scenario,
    options: &ProveOptions,
    stop: &AtomicBool,
) -> Result<(), SearchFailure> {
    let found = &mut proof.risks.flaws;
    let problems = catch_enumerated_failure(|| flaws::diagnose_each(scenario, options, found, Some(stop)))?;
    flaws::add_causes_and_fixes(scenario, options, found, &problems, InjectionCoverage::Classes, false, None)
}
