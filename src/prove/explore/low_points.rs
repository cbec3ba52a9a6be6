//! Injects faults where another seed leaves a workload with a single Ready pod, and the enumerated seed does not.
//!
//! Whether a drain takes several pods of a workload at once depends on their placement, and so on the seed. A random
//! fault would rarely hit the last pod at that moment.

use super::forks::SingleFaultSearchContext;
use super::simulator::FaultedRunSimulator;
use crate::base::{Collect, Span, Time};
use crate::fault::{FaultTarget, Trigger};
use crate::prove::options::ENUMERATED_SEED;
use crate::prove::placement::TargetedFault;
use crate::prove::runs::batch::{BatchRunner, RunSummaryResult, SearchFailure, aggregate_runs};
use crate::prove::runs::tally::RunTotals;
use crate::world::ids::AppId;

/// The number of seeds that are searched for low points. They show a placement that one seed in five has with a
/// probability of 97%. An estimate of what is worth the runs.
const SEEDS: u64 = 16;
/// The most pods of one workload that are targeted. An estimate.
const MAX_PODS: u32 = 8;

/// Runs the faults at the low points as one batch.
pub(super) fn search(
    context: &SingleFaultSearchContext<'_>,
    runner: &mut BatchRunner<'_, '_>,
) -> Result<RunTotals, SearchFailure> {
    let simulator = context.inputs.simulator(context.reference_for_any_seed());
    let apps = || simulator.scenario.spec.apps.ids();
    let batch = runner.run_batch_if_time_left("low-points", |runner| {
        let seeds = (ENUMERATED_SEED..=ENUMERATED_SEED + SEEDS).collect_vec();
        let fewest = |seed: &u64| {
            let run = simulator.prefix(*seed, Time::NEVER)?.run;
            Ok(apps().map(|app| run.fewest_ready(app)).collect_vec())
        };
        let fewest = runner.map_parallel(&seeds, fewest).into_iter().collect::<Result<Vec<_>, SearchFailure>>()?;
        let first_low = |(index, app): (usize, AppId)| {
            let (seed, _) = seeds.iter().zip(&fewest).find(|(_, fewest)| fewest[index] <= 1)?;
            (*seed != ENUMERATED_SEED).then_some((*seed, app))
        };
        let points = apps().enumerate().filter_map(first_low).collect_vec();
        let runs = runner.map_parallel(&points, |&(seed, app)| {
            inject(simulator, context.inputs.targeted_faults, seed, app).unwrap_or_else(|failure| vec![Err(failure)])
        });
        aggregate_runs(runs.into_iter().flatten())
    });
    Ok(batch?.tally)
}

/// Injects each kind of pod or node fault into each pod of `app` or its node, just after only one pod is left Ready.
fn inject(
    simulator: FaultedRunSimulator<'_>,
    faults: &[TargetedFault],
    seed: u64,
    app: AppId,
) -> Result<Vec<RunSummaryResult>, SearchFailure> {
    let mut run = simulator.prefix(seed, Time::ZERO)?.run;
    simulator.catch(seed, &[], || run.reach(simulator.scenario, |run| run.fewest_ready(app) <= 1))?;
    let at = Time::ZERO + Span::millis(run.now().nanos() / 1_000_000 + 1);
    let prefix = simulator.prefix(seed, at)?;
    let mut kinds = faults
        .iter()
        .filter(|it| matches!(it.target, FaultTarget::Pod { .. } | FaultTarget::Machine { .. }))
        .collect_vec();
    kinds.dedup_by_key(|it| it.kind.entry.name);
    let mut runs = Vec::new();
    for fault in kinds {
        for ordinal in 0..simulator.scenario.spec.apps[app].replicas.min(MAX_PODS) {
            let is_pod = matches!(fault.target, FaultTarget::Pod { .. });
            let target = if is_pod { FaultTarget::Pod { app, ordinal } } else { FaultTarget::HostOf { app, ordinal } };
            runs.push(simulator.branch(&prefix, &(TargetedFault { target, ..*fault }.when(Trigger::At(at)), at)));
        }
    }
    Ok(runs)
}
