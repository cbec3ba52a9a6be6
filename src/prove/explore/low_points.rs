//! Injects faults where a run leaves a workload with a single Ready pod.
//!
//! Whether drains take several pods of a workload at once depends on their placement and start-up time. A random fault
//! would rarely hit the last pod at that moment.

use super::forks::SingleFaultSearchContext;
use super::simulator::{FaultedRunSimulator, Prefix};
use super::stressed::Stressed;
use crate::base::{Collect, Span, Time, VecSet};
use crate::fault::{FaultTarget, Trigger};
use crate::prove::options::ENUMERATED_SEED;
use crate::prove::placement::TargetedFault;
use crate::prove::runs::batch::{BatchRunner, RunSummaryResult, SearchFailure, aggregate_runs};
use crate::prove::runs::cases::none_if_unhealthy;
use crate::prove::runs::tally::{BatchResult, RunAggregator, RunTotals};
use crate::scenario::stress::Stress;
use crate::world::ids::AppId;

/// The number of seeds that are searched for low points. They show a placement that one seed in five has with a
/// probability of 97%. An estimate of what is worth the runs.
const SEEDS: u64 = 16;
/// The number of seeds for each set of unfavorable conditions, which leave less to chance. An estimate.
const STRESSED_SEEDS: u64 = 3;
/// The sets of conditions that are searched, as far as the scenario leaves them open.
const CONDITIONS: [Stress; 4] = [
    Stress::NONE,
    Stress { packed: true, ..Stress::NONE },
    Stress { slow_start: true, ..Stress::NONE },
    Stress { packed: true, slow_start: true, ..Stress::NONE },
];
/// The most pods of one workload that are targeted. An estimate.
const MAX_PODS: u32 = 8;
/// The most workloads whose low point in the enumerated run is tried first. An estimate of a second or two.
const MAX_ENUMERATED_POINTS: usize = 8;

/// Runs the faults at the low points of the enumerated run. The search of all its faults covers them too, but may take
/// minutes to get there.
pub(super) fn search_enumerated(
    context: &SingleFaultSearchContext<'_>,
    runner: &mut BatchRunner<'_, '_>,
) -> Result<RunTotals, SearchFailure> {
    let simulator = context.inputs.simulator(context.fault_free_health.as_ref());
    let batch = runner.run_batch_if_time_left("low-points/enumerated", |runner| {
        let low = low_workloads(simulator, ENUMERATED_SEED)?;
        let redundant = low.into_iter().filter(|app| simulator.scenario.spec.apps[*app].replicas > 1);
        let points = redundant.take(MAX_ENUMERATED_POINTS).map(|app| (ENUMERATED_SEED, app)).collect_vec();
        inject_all(simulator, context, &points, runner)
    });
    Ok(batch?.tally)
}

/// Runs the faults at the low points that only other runs have, in one batch for each set of conditions. With
/// `fail_fast`, stops after a batch that fails.
pub(super) fn search(
    context: &SingleFaultSearchContext<'_>,
    fail_fast: bool,
    runner: &mut BatchRunner<'_, '_>,
) -> Result<RunTotals, SearchFailure> {
    let (plain, mut totals) = (context.inputs.simulator(context.reference_for_any_seed()), RunAggregator::default());
    let open = plain.scenario.open_stress();
    for stress in CONDITIONS.iter().map(|stress| open.and(*stress)).collect_set() {
        let name = ["low-points".to_owned()].into_iter().chain(stress.overrides()).collect_vec().join("/");
        let batch = runner.run_batch_if_time_left(&name, |runner| {
            let stressed = Stressed::new(plain.scenario, stress);
            let (simulator, seeds) = match &stressed {
                Some(stressed) => (stressed.simulator(plain.stop), ENUMERATED_SEED..ENUMERATED_SEED + STRESSED_SEEDS),
                None => (plain, ENUMERATED_SEED + 1..ENUMERATED_SEED + 1 + SEEDS),
            };
            let (seeds, mut seen) = (seeds.collect_vec(), low_workloads(plain, ENUMERATED_SEED)?);
            let mut points = Vec::new();
            for (seed, low) in seeds.iter().zip(runner.map_parallel(&seeds, |seed| low_workloads(simulator, *seed))) {
                points.extend(low?.into_iter().filter(|app| seen.insert(*app)).map(|app| (*seed, app)));
            }
            inject_all(simulator, context, &points, runner)
        });
        totals.add_tally(&batch?.tally);
        if fail_fast && totals.so_far().refuted > 0 {
            break;
        }
    }
    Ok(totals.finish())
}

/// Runs the faults at each point, which is a seed and a workload.
fn inject_all(
    simulator: FaultedRunSimulator<'_>,
    context: &SingleFaultSearchContext<'_>,
    points: &[(u64, AppId)],
    runner: &BatchRunner<'_, '_>,
) -> Result<BatchResult, SearchFailure> {
    let runs = runner.map_parallel(points, |&(seed, app)| {
        inject(simulator, context.inputs.targeted_faults, seed, app).unwrap_or_else(|failure| vec![Err(failure)])
    });
    aggregate_runs(runs.into_iter().flatten())
}

/// The workloads that have at most one Ready pod at some time. Empty if the pods do not fit with this seed.
fn low_workloads(simulator: FaultedRunSimulator<'_>, seed: u64) -> Result<VecSet<AppId>, SearchFailure> {
    let Some(Prefix { run, .. }) = none_if_unhealthy(simulator.prefix(seed, Time::NEVER))? else {
        return Ok(VecSet::new());
    };
    Ok(simulator.scenario.spec.apps.ids().filter(|app| run.fewest_ready(*app) <= 1).collect_set())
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
