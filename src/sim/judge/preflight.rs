//! Selects the scenario's pre-flight problems that a run's upgrade would run into.

use crate::base::Collect;
use crate::observe::invariants::UpgradeEnding;
use crate::scenario::caveats::preflight::PreflightProblem;
use crate::scenario::loading::load::Scenario;
use crate::sim::result::outcome::{PREFLIGHT, Reason};
use crate::sim::simulation::Simulation;
use crate::world::behaviour::preflight::{Level, Trigger};
use crate::world::cluster::World;

/// Returns the problems that the upgrade runs into, and adds the failures among them to `reasons`.
pub(in crate::sim) fn judge(
    scenario: &Scenario,
    run: &Simulation,
    ending: &UpgradeEnding,
    reasons: &mut Vec<Reason>,
) -> Vec<usize> {
    let encountered = encountered_problems(scenario, run, ending);
    reasons.extend(failures(scenario, &encountered));
    encountered
}

/// Indices into `Scenario::preflight`. An upgrade that stopped early is judged by what it would go on to do.
fn encountered_problems(scenario: &Scenario, run: &Simulation, ending: &UpgradeEnding) -> Vec<usize> {
    let is_unfinished = !matches!(ending, UpgradeEnding::Completed);
    let is_new_cluster = scenario.plan.strategy.is_calculated();
    let keeps_nodes =
        || !scenario.plan.strategy.entry.replaces_machines() && (is_unfinished || has_upgraded_in_place(&run.world));
    // A drain leaves the pods of a DaemonSet alone.
    let recreates_pods = |app| {
        is_new_cluster
            || run.statistics.apps[app].created > 0
            || is_unfinished && !(scenario.spec.apps[app].is_daemon() && keeps_nodes())
    };
    let is_encountered = |problem: &PreflightProblem| match problem.rule.trigger() {
        Trigger::Always => true,
        Trigger::KeepsCluster => !is_new_cluster,
        Trigger::RecreatesPods => problem.app.is_none_or(recreates_pods),
        Trigger::KeepsNodes => keeps_nodes() || scenario.has_default_strategy() || has_upgraded_in_place(&run.world),
        Trigger::ReplacesNodes => !keeps_nodes(),
        Trigger::CopiesCluster => false,
        Trigger::RetiresPool => {
            run.actors.retired_pools().iter().any(|pool| scenario.spec.pools[*pool].name == problem.object.name)
        }
    };
    scenario.preflight_at_target().filter(|(_, problem)| is_encountered(problem)).map(|(index, _)| index).collect_vec()
}

/// Whether a node that the cluster began with now runs the target version. Only a run shows this for a runbook.
fn has_upgraded_in_place(world: &World) -> bool {
    let (spec, plane) = (world.spec(), &world.spec().control_plane);
    let initial = plane.replicas + spec.pools.iter().map(|pool| pool.count).sum::<u32>();
    world.cloud().instances().entries().take(initial as usize).any(|(id, instance)| {
        let node = world.store().nodes().now(id);
        (instance.pool.is_some() || !plane.managed) && node.exists && node.version == plane.to
    })
}

/// A reason for each of the problems that is certain and not accepted.
fn failures(scenario: &Scenario, encountered: &[usize]) -> impl Iterator<Item = Reason> {
    let problems = encountered.iter().map(|index| &scenario.origin.preflight[*index]);
    problems.filter(|it| scenario.preflight_level(it) == Level::Failure && !it.accepted).map(|it| Reason {
        invariant: PREFLIGHT.to_owned(),
        at_s: 0.0,
        message: format!("{}: {}", it.object, it.problem),
        cause: Vec::new(),
    })
}
