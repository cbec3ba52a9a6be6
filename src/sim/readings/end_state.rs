//! The state in which an upgrade leaves the cluster, and the capacity and maintenance windows that it used.

use crate::base::{Collect, Id, Span, Time, VecMap, VecSet, Version};
use crate::observe::figures::{RunStatistics, StepSpan};
use crate::scenario::loading::load::Scenario;
use crate::sim::result::outcome::NodeCount;
use crate::strategy::entry::TargetVersionUse;
use crate::strategy::machinery::Window;
use crate::world::cluster::World;
use crate::world::ids::{NodeId, PoolId};
use crate::world::messages::fact::{StepPhase, UpgradeUnit};
use crate::world::spec::layout::NodeState;
use crate::world::store::objects::NodeReady;

const MAX_NODE_GROUPS_IN_MESSAGE: usize = 3;
/// Ends the error of a tool that left a whole node pool outdated.
pub(crate) const SKIPPED_POOL_REMEDY: &str = "; set `upgrade = false` on a pool to leave it out";
pub(in crate::sim) const SECONDS_PER_HOUR: f64 = 3600.0;

/// Whether the scenario's strategy is meant to bring the nodes to the target version.
pub(in crate::sim) fn must_reach_target(scenario: &Scenario) -> bool {
    let plane = &scenario.spec.control_plane;
    match scenario.plan.strategy.entry.target {
        TargetVersionUse::Needed if scenario.plan.strategy.is_calculated() => false,
        TargetVersionUse::Needed | TargetVersionUse::Optional if scenario.effective_rollback().is_some() => false,
        TargetVersionUse::Needed => true,
        TargetVersionUse::Optional => plane.from != plane.to,
        TargetVersionUse::Ignored => false,
    }
}

#[derive(Clone, Copy, Default)]
struct TotalAndOutdatedNodeCounts {
    nodes: u64,
    outdated: u64,
    /// The outdated nodes that have not even reached an intermediate version.
    untouched: u64,
    first_outdated: Option<NodeId>,
}

/// For each node group that the upgrade left with outdated nodes, counts all its running nodes and the outdated ones.
/// The key `None` is the control plane, which is included only if at least one of its nodes was upgraded.
fn outdated_node_groups(world: &World) -> VecMap<Option<PoolId>, TotalAndOutdatedNodeCounts> {
    let (spec, plane) = (world.spec(), &world.spec().control_plane);
    let running = || world.cloud().instances().entries().filter(|(_, instance)| instance.running);
    let covers_plane = running().any(|(_, instance)| instance.pool.is_none() && instance.version > plane.from)
        || has_mixed_control_plane_images(world);
    let mut groups: VecMap<Option<PoolId>, TotalAndOutdatedNodeCounts> = VecMap::new();
    for (node, instance) in running() {
        if !instance.pool.map_or(covers_plane, |pool| spec.pools[pool].upgrade) {
            continue;
        }
        // A broken kubelet never runs the version that was installed for it.
        let version =
            if world.initial_state(node) == NodeState::Ready { world.kubelet_version(node) } else { plane.from };
        let is_outdated = version < plane.to || world.cloud().old_images().contains(node);
        let tally = groups.entry(instance.pool).or_default();
        tally.nodes += 1;
        tally.outdated += u64::from(is_outdated);
        tally.first_outdated = tally.first_outdated.or(is_outdated.then_some(node));
        tally.untouched += u64::from(is_outdated && version <= plane.from);
    }
    groups.retain(|_, tally| tally.outdated > 0);
    groups
}

/// Whether only some of the running control-plane nodes have the new node image.
fn has_mixed_control_plane_images(world: &World) -> bool {
    let instances = world.cloud().instances().entries();
    let nodes = instances.filter(|(_, instance)| instance.running && instance.pool.is_none());
    nodes.map(|(node, _)| world.cloud().old_images().contains(node)).collect_set().len() > 1
}

/// Whether the strategy is meant to change nodes. Runbooks, and plans that only restart workloads, need not.
pub(in crate::sim) fn must_touch_nodes(scenario: &Scenario) -> bool {
    match &scenario.plan.strategy.plan {
        Some(plan) => plan.stages.iter().any(|stage| stage.rollout.is_none()),
        None => must_reach_target(scenario) && !scenario.plan.strategy.is_runbook_strategy(),
    }
}

/// Whether a drain began, or a pod other than a DaemonSet's was replaced.
pub(in crate::sim) fn has_drained(scenario: &Scenario, figures: &RunStatistics) -> bool {
    let mut moved = scenario.spec.apps.entries().filter(|(_, app)| !app.is_daemon());
    figures.steps.iter().any(|step| step.phase == StepPhase::Draining)
        || moved.any(|(app, _)| figures.apps[app].created > 0)
}

/// Whether the upgrade tool has worked on any node, including one of the control plane.
pub(in crate::sim) fn has_touched_a_node(figures: &RunStatistics, world: &World) -> bool {
    // A custom strategy need not report its steps.
    let from = world.spec().control_plane.from;
    upgrade_tool_phase_spans(figures).any(|step| matches!(step.unit, UpgradeUnit::Node(_)))
        || world.cloud().instances().iter().any(|instance| instance.version > from)
}

/// Counts the user's nodes that are below the target version. That excludes a managed control plane, and surge nodes
/// that were launched at an intermediate version beyond their group's size.
pub(in crate::sim) fn outdated_node_count(world: &World) -> u64 {
    let (spec, plane) = (world.spec(), &world.spec().control_plane);
    let count = |(pool, tally): (Option<PoolId>, TotalAndOutdatedNodeCounts)| {
        let size = pool.map_or(plane.replicas, |pool| spec.pools[pool].count);
        tally.outdated.min(size.into()).max(tally.untouched)
    };
    outdated_node_groups(world).into_iter().filter(|(pool, _)| pool.is_some() || !plane.managed).map(count).sum()
}

/// The number of the user's nodes that have got the target version or a new image, without surge nodes.
pub(in crate::sim) fn upgraded_node_count(scenario: &Scenario, world: &World) -> u64 {
    let spec = world.spec();
    let plane = &spec.control_plane;
    let rolls_image = scenario.plan.strategy.rolls_node_image(plane);
    let keeps_plane = scenario.plan.strategy.descriptor().keeps_control_plane_nodes;
    let size = |pool: Option<PoolId>| u64::from(pool.map_or(plane.replicas, |pool| spec.pools[pool].count));
    let mut counts: VecMap<Option<PoolId>, u64> = VecMap::new();
    for (node, instance) in world.cloud().instances().entries() {
        let is_covered = instance.pool.map_or(!(rolls_image && keeps_plane), |pool| spec.pools[pool].upgrade);
        let is_new = if rolls_image { !world.cloud().old_images().contains(node) } else { plane.from != plane.to };
        if instance.running && is_covered && is_new && instance.version == plane.to {
            *counts.entry(instance.pool).or_default() += 1;
        }
    }
    let behind = outdated_node_groups(world);
    let mut total = 0;
    for (pool, count) in counts.into_iter().filter(|(pool, _)| scenario.is_users_node_group(*pool)) {
        let left = behind.get(&pool).map_or(0, |tally| tally.outdated);
        total += count.min(size(pool).saturating_sub(left));
    }
    total
}

/// Checks that an upgrade tool which reported success brought all nodes to the target version, except those of
/// `retired` pools.
///
/// # Errors
/// A message with the number of outdated nodes in each node group.
pub(in crate::sim) fn check_all_nodes_upgraded(world: &World, retired: &[PoolId]) -> Result<(), String> {
    let spec = world.spec();
    let mut groups = outdated_node_groups(world);
    groups.retain(|pool, _| pool.is_none_or(|pool| !retired.contains(&pool)));
    let total: u64 = groups.values().map(|tally| tally.outdated).sum();
    let Some(first) = groups.values().find_map(|tally| tally.first_outdated) else { return Ok(()) };
    let describe = |(pool, tally): (&Option<PoolId>, &TotalAndOutdatedNodeCounts)| {
        let group = pool.map_or("the control plane".to_owned(), |pool| format!("node pool {}", spec.pools[pool].name));
        format!("{} of {} in {group}", tally.outdated, tally.nodes)
    };
    let mut parts = groups.iter().take(MAX_NODE_GROUPS_IN_MESSAGE).map(describe).collect_vec();
    if groups.len() > MAX_NODE_GROUPS_IN_MESSAGE {
        parts.push("others in further node pools".to_owned());
    }
    let nodes = if total == 1 { "node was" } else { "nodes were" };
    let plane = &spec.control_plane;
    let target = if plane.from == plane.to { "the new node image".to_owned() } else { plane.to.to_string() };
    let is_skipped =
        |(pool, tally): (&Option<PoolId>, &TotalAndOutdatedNodeCounts)| pool.is_some() && tally.outdated == tally.nodes;
    let remedy = if groups.iter().any(is_skipped) { SKIPPED_POOL_REMEDY } else { "" };
    let label = &world.cloud().instances()[first].label;
    let example = if total == 1 { format!("namely {label}") } else { format!("such as {label}") };
    let parts = parts.join(", ");
    Err(format!("the tool finished, but {total} {nodes} not upgraded to {target} ({parts}), {example}{remedy}"))
}

/// Checks that none of the nodes which a tool has `cordoned` is still in the cluster, and unschedulable.
///
/// # Errors
/// A message that names the first of them.
pub(in crate::sim) fn check_uncordoned(cordoned: &VecSet<NodeId>, world: &World) -> Result<(), String> {
    let instances = world.cloud().instances();
    let is_left = |node: &&NodeId| {
        let object = world.store().nodes().now(**node);
        instances[**node].running && object.exists && object.unschedulable
    };
    match cordoned.iter().find(is_left) {
        Some(node) => Err(format!("the tool finished, but left node {} cordoned", instances[*node].label)),
        None => Ok(()),
    }
}

/// Counts the running nodes by node group and version. Users have no nodes for a managed control plane or for a pool
/// that only hosts simulated clients.
pub(in crate::sim) fn final_node_counts(world: &World) -> Vec<NodeCount> {
    let spec = world.spec();
    let mut counts: VecMap<(Option<PoolId>, Version), NodeCount> = VecMap::new();
    for (node, instance) in world.cloud().instances().entries() {
        let is_users = match instance.pool {
            Some(pool) => world.store().layout().is_visible_to_scheduler(spec, Some(pool)),
            None => !spec.control_plane.managed,
        };
        if !instance.running || !is_users {
            continue;
        }
        let count = counts.entry((instance.pool, instance.version)).or_insert_with(|| NodeCount {
            pool: instance.pool.map(|pool| spec.pools[pool].name.clone()),
            version: instance.version.to_string(),
            ..NodeCount::default()
        });
        let object = world.store().nodes().now(node);
        count.nodes += 1;
        count.ready += u64::from(object.exists && object.ready == NodeReady::True);
        count.cordoned += u64::from(object.exists && object.unschedulable);
    }
    counts.into_values().collect_vec()
}

pub(in crate::sim) fn span_in_hours(time: Span) -> f64 {
    time.as_secs_f64() / SECONDS_PER_HOUR
}

/// The price of the extra capacity in the node pools that have a price. `None` if no pool has a price.
pub(in crate::sim) fn extra_capacity_cost(scenario: &Scenario, world: &World) -> Option<f64> {
    let cost =
        |(pool, price): &(PoolId, f64)| span_in_hours(world.cloud().extra_instance_time_of(*pool, world.now())) * price;
    scenario.prices.iter().map(cost).reduce(|sum, cost| sum + cost)
}

fn upgrade_tool_phase_spans(figures: &RunStatistics) -> impl Iterator<Item = &StepSpan> {
    // The upgrade tool is always the actor with id 0.
    figures.steps.iter().filter(|step| step.actor.index() == 0)
}

/// The duration of the upgrade's rollback. `None` unless a rollback finished at `end`, the time at which the upgrade
/// tool ended.
pub(in crate::sim) fn rollback_duration(figures: &RunStatistics, end: Time) -> Option<Span> {
    let rollbacks = || upgrade_tool_phase_spans(figures).filter(|step| step.phase == StepPhase::Rollback);
    let is_finished = rollbacks().all(|step| step.end.is_some()) && rollbacks().any(|step| step.end == Some(end));
    rollbacks().next().filter(|_| is_finished).map(|first| end.since(first.start))
}

/// The number of maintenance windows in which the upgrade tool worked. Work that continues after a window has closed
/// belongs to that window. `None` if the window never closes.
pub(in crate::sim) fn maintenance_windows_used(figures: &RunStatistics, window: Window) -> Option<u64> {
    let opened = |step: &StepSpan| step.start.last_tick(Time::ZERO + window.opens, window.every);
    (window.lasts < window.every).then(|| upgrade_tool_phase_spans(figures).map(opened).collect_set().len() as u64)
}

/// The longest time for which the upgrade tool went on after a maintenance window had closed. `None` if that is less
/// than a second. A phase that never ended lasts until `end`.
pub(in crate::sim) fn window_overrun(figures: &RunStatistics, window: Window, end: Time) -> Option<Span> {
    /// The least overrun that matters to a window. An estimate.
    const MIN_OVERRUN: Span = Span::secs(1);
    if window.lasts >= window.every {
        return None;
    }
    let mut longest = Span::ZERO;
    for step in upgrade_tool_phase_spans(figures) {
        let opened = step.start.last_tick(Time::ZERO + window.opens, window.every);
        let closes = opened.map(|opened| opened + window.lasts);
        let Some(closes) = closes.or(window.closing_time_if_open(Time::ZERO)) else { continue };
        let ends = step.end.unwrap_or(end);
        longest = longest.max(ends.max(closes).since(closes));
    }
    (longest >= MIN_OVERRUN).then_some(longest)
}
