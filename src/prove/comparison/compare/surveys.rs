//! What a default `run` finds in each variant.

use super::{Variant, VariantResult};
use crate::base::Collect;
use crate::prove::policy::Policy;
use crate::prove::review::AssumptionReview;
use crate::prove::runs::batch::{BatchRunner, SearchFailure};
use crate::prove::survey::{Request, Survey};
use crate::scenario::assumed::AssumedValueKind;
use crate::scenario::{Gap, Scenario};
use crate::sim::findings::Finding;
use crate::sim::result::invariants::{InvariantResult, Standing};
use crate::sim::result::status::Workload;
use crate::sim::result::worst::Worst;
use crate::world::spec::PoolSpec;

pub(super) struct Surveyed {
    /// The variants to simulate. If one fails only because of a guessed node capacity or load balancer, all of them
    /// have the more favorable infrastructure, so that they stay comparable.
    pub(super) variants: Vec<Variant>,
    pub(super) review: AssumptionReview,
    /// One entry for each variant.
    pub(super) findings: Vec<VariantFindings>,
}

pub(super) struct VariantFindings {
    pub(super) findings: Vec<Finding>,
    pub(super) workloads: Vec<Workload>,
    invariants: Vec<InvariantResult>,
    worst: Worst,
    pub(super) gaps: Vec<Gap>,
    /// The lowest seed that does not hold.
    pub(super) first_failure: Option<u64>,
    pub(super) cases_per_assumption: u64,
}

impl Surveyed {
    pub(super) fn new(variants: &[Variant], runner: &BatchRunner<'_, '_>) -> Result<Surveyed, SearchFailure> {
        let mut variants = variants.to_vec();
        state_varied_capacity(&mut variants);
        let mut findings = Vec::new();
        let mut blaming = Vec::new();
        for variant in &variants {
            let survey = Survey::take(&variant.plan, Request::new(runner.stop_flag()), runner)?;
            findings.push(VariantFindings {
                findings: survey.findings_without_replays(),
                workloads: survey.table.workloads(),
                invariants: survey.invariants_without_replays(),
                worst: survey.shown.outcome.worst.clone(),
                gaps: survey.table.gaps.clone(),
                first_failure: survey.failures.first,
                cases_per_assumption: survey.cases_per_assumption(&Policy::of(&variant.plan)),
            });
            if survey.review.blames_infrastructure() {
                blaming.push((&variant.plan.hash, survey.review));
            }
        }
        // The order in which the variants were given must not affect the result.
        let review = blaming.into_iter().min_by_key(|(hash, _)| *hash).map(|(_, review)| review).unwrap_or_default();
        for (variant, found) in variants.iter_mut().zip(&mut findings).filter(|_| review.blames_infrastructure()) {
            let survey = Survey::under(review.clone(), &variant.plan, Request::new(runner.stop_flag()), runner)?;
            found.first_failure = survey.failures.first.or(found.first_failure);
        }
        for (variant, found) in variants.iter_mut().zip(&findings) {
            variant.plan = review.scenario_to_simulate(&variant.plan).into_owned();
            if found.invariants.iter().all(|result| result.standing != Standing::Unreached) {
                variant.plan = variant.plan.for_search().into_owned();
            }
        }
        Ok(Surveyed { variants, review, findings })
    }
}

impl VariantFindings {
    pub(super) fn add_to(&self, row: &mut VariantResult, scenario: &Scenario) {
        row.findings.clone_from(&self.findings);
        row.workloads.clone_from(&self.workloads);
        row.invariants.clone_from(&self.invariants);
        for app in scenario.spec.apps.iter().filter(|app| app.replicas > 0) {
            let Some(ready) = self.worst.min_ready.get(&app.name) else { continue };
            let share = *ready as f64 / f64::from(app.replicas);
            if row.min_ready.as_ref().is_none_or(|(_, least)| share < *least) {
                row.min_ready = Some((app.name.clone(), share));
            }
        }
    }
}

/// Treats a node count or size that differs between the variants as stated in all of them, so that none is enlarged.
fn state_varied_capacity(variants: &mut [Variant]) {
    let varies = |of: fn(&PoolSpec) -> [u32; 2]| {
        variants.iter().map(|variant| variant.plan.spec.pools.iter().map(of).collect_vec()).collect_set().len() > 1
    };
    let count = varies(|pool| [pool.count, 0]).then_some(AssumedValueKind::NodeCount);
    let size = varies(|pool| [pool.cpu, pool.memory]).then_some(AssumedValueKind::NodeSize);
    for variant in variants {
        variant.plan.assumed.retain(|assumed| ![count, size].contains(&Some(assumed.topic)));
    }
}
