//! Selects the nodes to upgrade and detects what an interrupted run of the same plan left behind. Upgrade tools keep no
//! state between runs, so this is inferred from the cluster: an old version, a cordoned node or a surplus instance.

use super::arrival::{UpgradeGroup, awaiting_replacement};

use super::plan::{NodeSelection, Stage, Step};
use crate::base::{Collect, Time};
use crate::strategy::actor::orders::Orders;
use crate::strategy::actor::turn::ActorTurn;
use crate::world::ids::{NodeId, PoolId, ZoneId};
use crate::world::instance::Instance;
use crate::world::messages::command::Command;
use crate::world::messages::reported::ReportedState;

/// The nodes to upgrade, in order. `partly_upgraded` holds the nodes that an interrupted upgrade left half done (still
/// cordoned, or removed from etcd), each with the index of the upgrade step to resume at.
pub(super) struct NodesToUpgrade {
    pub(super) nodes: Vec<NodeId>,
    pub(super) partly_upgraded: Vec<(NodeId, usize)>,
    /// Number of running instances in the node group, not counting any that the upgrade tool has just terminated.
    pub(super) group_size: usize,
}

/// Selects the nodes of `group` to upgrade. `plan_start` is when the plan's first run started.
pub(super) fn select_nodes_to_upgrade(
    group: UpgradeGroup,
    stage: &Stage,
    plan_start: Time,
    turn: &ActorTurn<'_, '_>,
) -> NodesToUpgrade {
    let (cluster, terminated) = (turn.seen, just_terminated_instances(turn.orders));
    let machines = group.machines(cluster).filter(|(node, _)| terminated.binary_search(node).is_err()).collect_vec();
    let is_upgraded = |node: NodeId, machine: &Instance| match stage.select {
        // All nodes are replaced or restarted whatever their version, so a node counts as done if its Node object was
        // registered after the upgrade started.
        NodeSelection::All => cluster.node(node).is_some_and(|object| object.registered > plan_start),
        NodeSelection::Outdated | NodeSelection::First(_) => cluster.is_upgraded(node),
        NodeSelection::OlderMinor => !needs_new_image(node, cluster),
        NodeSelection::OlderPatch => machine.version == cluster.target(machine.pool) || needs_new_image(node, cluster),
    };
    let cordoned = |node: NodeId| cluster.node(node).is_some_and(|object| object.unschedulable);
    let ids = machines.iter().map(|(node, _)| *node);
    let (finished, mut nodes): (Vec<_>, Vec<_>) = ids.partition(|node| is_upgraded(*node, cluster.instance(*node)));
    cluster.sort_nodes(&mut nodes, stage.order, group != UpgradeGroup::Masters);
    if let NodeSelection::First(amount) = stage.select {
        nodes.truncate(amount.of(machines.len()).max(1));
    }
    let resume_at = resume_index(&stage.steps);
    let mut partly_upgraded: Vec<(NodeId, usize)> = resume_at.map_or_else(Vec::new, |resume_at| {
        finished.into_iter().filter(|node| cordoned(*node)).map(|node| (node, resume_at)).collect_vec()
    });
    // Resume a control-plane node that has left etcd at the step after `RemoveMember`. It never becomes healthy again,
    // so an earlier health check step would wait forever.
    if let Some(removal) = stage.steps.iter().position(|step| *step == Step::RemoveMember) {
        partly_upgraded
            .extend(nodes.extract_if(.., |node| has_left_etcd(*node, cluster)).map(|node| (node, removal + 1)));
    }
    nodes.splice(0..0, partly_upgraded.iter().map(|(node, _)| *node));
    NodesToUpgrade { nodes, partly_upgraded, group_size: machines.len() }
}

/// Returns the instances that the tool has just terminated but that are still reported as running, sorted by ID.
pub(super) fn just_terminated_instances(orders: &Orders) -> Vec<NodeId> {
    let terminated = |command: &Command| {
        if let Command::Retire(node) | Command::Terminate(node) = command { Some(*node) } else { None }
    };
    let mut terminated = orders.commands.iter().filter_map(|(_, command)| terminated(command)).collect_vec();
    terminated.sort_unstable();
    terminated
}

/// Whether `node` is a control-plane node that has no etcd member.
pub(super) fn has_left_etcd(node: NodeId, cluster: &ReportedState<'_>) -> bool {
    cluster.instance(node).master.is_some_and(|master| cluster.members.standing(master).is_none())
}

/// Whether an instance needs more than a patch release of its kubelet.
fn needs_new_image(node: NodeId, cluster: &ReportedState<'_>) -> bool {
    let instance = cluster.instance(node);
    let target = cluster.target(instance.pool);
    let has_other_minor = (instance.version.major, instance.version.minor) != (target.major, target.minor);
    has_other_minor || cluster.old_images.contains(node)
}

/// Returns the step at which to resume a node that was upgraded in place but is still cordoned: the one after the last
/// install or reboot (`Step::Transition`). `None` if there is no install or reboot, or no uncordon follows it.
fn resume_index(steps: &[Step]) -> Option<usize> {
    let last = steps.iter().rposition(|step| matches!(step, Step::Transition(_)))?;
    steps[last..].contains(&Step::Uncordon).then_some(last + 1)
}

/// Returns by how many instances a group exceeds its size, counting replacements that are yet to be launched.
pub(super) fn surplus_instance_count(group: UpgradeGroup, cluster: &ReportedState<'_>) -> usize {
    let (pool, size) = match group {
        UpgradeGroup::Workers(pool) => (Some(pool), cluster.spec.pools[pool].count),
        UpgradeGroup::Masters => (None, cluster.spec.control_plane.replicas),
        UpgradeGroup::AllWorkers | UpgradeGroup::Everything => return 0,
    };
    (group.machines(cluster).count() + awaiting_replacement(pool, cluster).count()).saturating_sub(size as usize)
}

/// Returns the surge nodes that an interrupted upgrade left behind. In a node group with N instances too many, these
/// are the newest N (or fewer) instances at the target version.
pub(super) fn leftover_surge_nodes(turn: &ActorTurn<'_, '_>) -> Vec<NodeId> {
    let cluster = turn.seen;
    let of_group = |group: UpgradeGroup| {
        let surplus = surplus_instance_count(group, cluster);
        let new = group.machines(cluster).filter(|(node, _)| cluster.is_upgraded(*node));
        let mut new = new.map(|(node, _)| node).collect_vec();
        new.split_off(new.len().saturating_sub(surplus))
    };
    let pools = cluster.spec.pools.ids().filter(|pool| cluster.spec.pools[*pool].upgrade).map(UpgradeGroup::Workers);
    std::iter::once(UpgradeGroup::Masters).chain(pools).flat_map(of_group).collect_vec()
}

/// Returns the workers with the new image that a canceled upgrade has added to a node pool: the newest in each zone
/// that has more nodes than at first.
pub(super) fn surplus_new_nodes(pool: PoolId, cluster: &ReportedState<'_>) -> Vec<NodeId> {
    let all = || cluster.instances().filter(|(_, machine)| machine.pool == Some(pool));
    let zone = |node: NodeId| cluster.instance(node).zone;
    let members = all().filter(|(_, machine)| machine.running && !machine.detached).map(|(node, _)| node).collect_vec();
    let coming = awaiting_replacement(Some(pool), cluster);
    let mut zones: Vec<ZoneId> = members.iter().copied().chain(coming).map(zone).collect_vec();
    let size = cluster.spec.pools[pool].count as usize;
    let surplus = zones.len().saturating_sub(size);
    for (_, initial) in all().take(size) {
        take_one(&mut zones, initial.zone);
    }
    let new = members.into_iter().rev().filter(|node| !cluster.old_images.contains(*node));
    new.filter(|node| take_one(&mut zones, zone(*node))).take(surplus).collect_vec()
}

/// Removes one occurrence of `zone`, and returns whether there was one.
fn take_one(zones: &mut Vec<ZoneId>, zone: ZoneId) -> bool {
    zones.iter().position(|other| *other == zone).map(|at| zones.swap_remove(at)).is_some()
}
