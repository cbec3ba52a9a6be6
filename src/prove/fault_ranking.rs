//! Ranks the variants of a comparison by the chance that one fault does extra harm during their upgrade.

use serde::Serialize;

use super::ask::Ask;
use super::batch::{Failed, NoJournal, Work, caught};
use super::compare::Variant;
use super::review::Review;
use super::risk::{Chance, FailureRate, StoredRisk};
use super::search::{self, Depth, ENUMERATED_SEED};
use super::{Manner, Proof};
use crate::scenario::Scenario;
use crate::sim::outcome::Verdict;

/// The variants of a comparison, ordered by their risk under one fault.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct FaultRanking {
    /// The failure rate that the chances assume.
    pub failure_rate: FailureRate,
    /// The first variant, if its chance is lower than every other's by more than their confidence intervals.
    pub safest: Option<String>,
    /// The variants, ordered by their chance of a flaw and then of a residual risk, lowest first.
    pub fault_ranking: Vec<VariantRisk>,
}

/// The risk of one variant under one fault.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct VariantRisk {
    /// The variant's name.
    pub name: String,
    /// Whether the variant met its objective without faults and was tested with them. If not, it has no figures.
    pub measured: bool,
    /// The chance per upgrade of any flaw. `None` if no flaw was found.
    pub flaw_total: Option<Chance>,
    /// The chance per upgrade of any residual risk. `None` if none was found.
    pub residual_total: Option<Chance>,
    /// The harm that a different upgrade plan could avoid.
    pub flaws: Vec<StoredRisk>,
    /// The harm that no upgrade plan avoids.
    pub residual_risks: Vec<StoredRisk>,
}

impl VariantRisk {
    /// Runs a proof of one scenario, without minimizing a counterexample or testing fixes.
    ///
    /// # Errors
    /// Fails if a run cannot be completed.
    pub fn of(
        name: &str,
        plan: &Scenario,
        ask: &Ask,
        rate: FailureRate,
        work: &Work<'_>,
    ) -> Result<VariantRisk, Failed> {
        let review = caught(ENUMERATED_SEED, Vec::new, || Review::new(plan, ENUMERATED_SEED, Some(work.stop)))?;
        let Work { jobs, progress, stop, over, .. } = *work;
        let progress = |stage: &str, done, of| progress(&format!("{name}: {stage}"), done, of);
        let mut work = Work { jobs, progress: &progress, stop, over, journal: &mut NoJournal };
        let Proof { mut risks, stages, verdict, .. } =
            search::search(&review.basis(plan), ask, Manner::default(), Depth::Windows, &mut work)?;
        risks.assume(rate);
        let is_limited = verdict != Verdict::Refuted && stages.iter().any(|stage| stage.tally.undecided > 0);
        Ok(VariantRisk {
            name: name.to_owned(),
            measured: stages.len() > 1 && !is_limited,
            flaw_total: risks.flaw_total,
            residual_total: risks.residual_total,
            flaws: StoredRisk::all(&risks.flaws),
            residual_risks: StoredRisk::all(&risks.residual_risks),
        })
    }

    /// Whether this variant's chance is below the other's, beyond their confidence intervals.
    fn is_clearly_safer(&self, other: &VariantRisk) -> bool {
        let is_below = |own: Option<Chance>, other: Option<Chance>| match (own, other) {
            (Some(own), Some(other)) => own.chance_interval[1] < other.chance_interval[0],
            (own, other) => own.is_none() && other.is_some(),
        };
        match (self.flaw_total, other.flaw_total) {
            _ if !self.measured || !other.measured => self.measured,
            (None, None) => is_below(self.residual_total, other.residual_total),
            (own, other) => is_below(own, other),
        }
    }
}

/// Measures the risk of each variant with the options of `ask`, and ranks them.
///
/// # Errors
/// Fails if a run cannot be completed.
pub fn rank(variants: &[Variant], ask: &Ask, rate: FailureRate, work: &Work<'_>) -> Result<FaultRanking, Failed> {
    let risks = variants.iter().map(|variant| VariantRisk::of(&variant.name, &variant.plan, ask, rate, work));
    let mut ranking: Vec<VariantRisk> = risks.collect::<Result<_, _>>()?;
    // The bits of a non-negative float sort like its value.
    let order = |chance: Option<Chance>| chance.map(|chance| chance.chance.to_bits());
    ranking.sort_by_key(|it| (!it.measured, order(it.flaw_total), order(it.residual_total), it.name.clone()));
    let safest = ranking.split_first().filter(|(first, others)| others.iter().all(|it| first.is_clearly_safer(it)));
    Ok(FaultRanking { failure_rate: rate, safest: safest.map(|(first, _)| first.name.clone()), fault_ranking: ranking })
}
