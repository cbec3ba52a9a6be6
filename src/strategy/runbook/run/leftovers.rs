//! The problems that fail a runbook although it has reached its end.

use super::{RunbookFailure, RunbookRun};
use crate::base::words::counted;
use crate::base::{Collect, Time};
use crate::strategy::checks::scheduling_snapshot::SchedulingSnapshot;
use crate::strategy::machinery::parts::NON_ETCD_STATIC_PODS;
use crate::strategy::runbook::cluster::control_plane_nodes;
use crate::strategy::runbook::context::CommandError;
use crate::strategy::runbook::tools::etcd_data::HOW_TO_SWITCH;
use crate::strategy::runbook::tools::kops;
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::disturbance::ControlPlaneProcess;
use crate::world::messages::reported::ReportedState;
use crate::world::spec::app::PodController;
use crate::world::spec::layout::{ClusterLayout, NodeLocation};

impl RunbookRun {
    pub(super) fn leftover_problem(&self, cluster: &ReportedState<'_>) -> Option<RunbookFailure> {
        self.unsound_command(cluster)
            .or_else(|| self.moved_file())
            .or_else(|| self.vacated_node(cluster))
            .or_else(|| self.stranded_pod(cluster))
            .or_else(|| self.unrestarted_kubelet(cluster))
            .or_else(|| self.outdated_plane(cluster))
    }

    /// A command that named an object unknown to the simulation, or that upgraded the kubelet of an undrained node.
    fn unsound_command(&self, cluster: &ReportedState<'_>) -> Option<RunbookFailure> {
        if let Some((command, error)) = &self.state.unknown_object {
            let what = format!("was not tested, because the simulated cluster lacks what it names: {}", error.message);
            let mut untested = failure(*command, &what, error.fix.as_deref().unwrap_or_default());
            untested.failure.is_unsimulated = true;
            return Some(untested);
        }
        let (command, node) = self.state.undrained_kubelet_upgrade?;
        let name = cluster.node_name(node);
        let what = format!(
            "upgraded the kubelet by a minor version while node {name} had pods, which Kubernetes does not support"
        );
        Some(failure(command, &what, &format!("run `kubectl drain {name} --ignore-daemonsets` before it")))
    }

    fn moved_file(&self) -> Option<RunbookFailure> {
        if let Some(moved) = self.state.moved_manifests.first() {
            let what = format!("moved the manifest of {}, and the runbook never moves it back", moved.process.name());
            return Some(failure(moved.command, &what, "move it back into /etc/kubernetes/manifests"));
        }
        let members = || self.state.etcd_data.values();
        if let Some(restore) = members().find_map(|data| data.unused.last()) {
            return Some(failure(restore.command, &format!("restored into {}", restore.directory), HOW_TO_SWITCH));
        }
        if let Some((command, paths)) = members().find_map(|data| Some((data.misdirected_by?, &data.paths))) {
            let what = format!("leaves the member without its data: {}", paths.describe());
            return Some(failure(command, &what, "take the edit back, or restore a snapshot into that directory"));
        }
        let command = members().find_map(|data| data.removed_by)?;
        let what = "took etcd's data away, and the runbook never restores it";
        Some(failure(command, what, "run `etcdutl snapshot restore` after it"))
    }

    fn vacated_node(&self, cluster: &ReportedState<'_>) -> Option<RunbookFailure> {
        let is_retired = |node| cluster.instance(node).pool.is_some_and(|pool| self.retired_pools.contains(&pool));
        let nodes = self.vacated_nodes(cluster).filter(|(node, _)| !is_retired(*node)).collect_vec();
        let &(node, command) = nodes.iter().min_by_key(|(_, command)| *command)?;
        let name = cluster.node_name(node);
        if self.state.undrained_deletions.contains(&node) {
            let what = format!("deleted node {name} while it had pods, which ignores their PodDisruptionBudgets");
            return Some(failure(command, &what, &format!("run `kubectl drain {name} --ignore-daemonsets` before it")));
        }
        if cluster.node(node).is_none() {
            let what = format!("deleted node {name}, which never registers again, and its pool is not retired");
            let fix = "restart its kubelet; or drain all nodes of its pool, with room for their pods elsewhere";
            return Some(failure(command, &what, fix));
        }
        let others = match nodes.iter().filter(|(node, _)| is_cordoned(*node, cluster)).count() - 1 {
            0 => String::new(),
            more => format!(" (nor {})", counted(more as u64, "other node")),
        };
        let what = format!("cordoned node {name}, and the runbook never uncordons it{others}");
        Some(failure(command, &what, &format!("add `kubectl uncordon {name}` after the work on that node")))
    }

    /// A taint or a label may be meant to stay. It is a problem only if a pod could not be replaced because of it.
    fn stranded_pod(&self, reported: &ReportedState<'_>) -> Option<RunbookFailure> {
        if self.state.restricted_nodes.is_empty() {
            return None;
        }
        let mut unedited = reported.store().layout().clone();
        unedited.edited.clear();
        let pods = self.state.restricted_nodes.keys().flat_map(|node| reported.pods_on(*node)).copied();
        let barred = pods.filter(|pod| is_barred(*pod, &unedited, reported)).collect_set();
        let mut snapshot = SchedulingSnapshot::without_pods(&barred, reported);
        // A node that is down may come back, and no command is to blame for it.
        for (node, _) in reported.instances().filter(|(node, _)| !is_cordoned(*node, reported)) {
            snapshot.mark_schedulable(node);
        }
        let stranded = barred.into_iter().find(|pod| !try_replace(*pod, &mut snapshot, reported))?;
        let pod = reported.store().pods().now(stranded);
        let command = *self.state.restricted_nodes.get(&pod.node?)?;
        let what = format!("leaves no node on which a pod of {} could be replaced", reported.spec.apps[pod.app].name);
        Some(failure(command, &what, "take the change back before the runbook ends, or adapt the pod template"))
    }

    fn unrestarted_kubelet(&self, cluster: &ReportedState<'_>) -> Option<RunbookFailure> {
        let installed =
            self.state.kubelets_awaiting_restart.iter().filter(|(node, _)| cluster.instance(**node).running);
        let (node, command) = installed.min_by_key(|(_, command)| **command)?;
        let name = cluster.node_name(*node);
        let what = format!("installed a kubelet on node {name}, but the runbook never restarts it");
        Some(failure(*command, &what, &format!("add `ssh {name} sudo systemctl restart kubelet` after it")))
    }

    fn outdated_plane(&self, cluster: &ReportedState<'_>) -> Option<RunbookFailure> {
        let (name, component) = outdated_component(cluster)?;
        let actions = self.log.iter().map(|entry| &self.runbook_step_for_log_entry(entry).action);
        if let Some(step) = kops::missing_kops_step(actions, self.state.kops, cluster.spec.control_plane.to) {
            let what = format!("{}, so {component} on node {name} has not been upgraded", step.problem);
            return Some(failure(step.command, &what, step.fix));
        }
        let what = format!("is the last command, but {component} on node {name} has not been upgraded");
        let fix =
            format!("run `kubeadm upgrade` and then upgrade the kubelet on every control-plane node, including {name}");
        Some(failure(self.log.len().checked_sub(1)?, &what, &fix))
    }
}

fn failure(command_index: usize, what: &str, fix: &str) -> RunbookFailure {
    RunbookFailure { command_index, failure: CommandError::new(what).with_suggested_fix(fix) }
}

pub(super) fn is_cordoned(node: NodeId, cluster: &ReportedState<'_>) -> bool {
    cluster.node(node).is_some_and(|node| node.unschedulable)
}

/// Whether a command has made the pod's node unfit for the pod's replacement.
fn is_barred(pod: PodId, unedited: &ClusterLayout, cluster: &ReportedState<'_>) -> bool {
    let store = cluster.store();
    let object = store.pods().now(pod);
    let Some(node) = object.node.filter(|_| object.is_live()) else { return false };
    let template = store.pods().template(pod);
    if cluster.spec.apps[object.app].controller != PodController::Controller
        || template != store.newest_template(object.app)
    {
        return false;
    }
    let instance = cluster.instance(node);
    let at = NodeLocation { node: Some(node), pool: instance.pool, zone: instance.zone };
    let was_allowed = object.created > Time::ZERO || unedited.node_allows_workload(cluster.spec, template, at);
    was_allowed && !store.layout().node_allows_workload(cluster.spec, template, at)
}

/// Finds room for the pod's replacement. A DaemonSet needs none, unless its clients would lose its last node.
fn try_replace(pod: PodId, snapshot: &mut SchedulingSnapshot, reported: &ReportedState<'_>) -> bool {
    let app = reported.store().pods().app(pod);
    if reported.spec.apps[app].is_daemon() {
        let has_clients = reported.spec.groups.iter().any(|group| group.app == app || group.via == Some(app));
        return !has_clients || reported.pods_wanted(app) > 0;
    }
    snapshot.try_move_pod(pod, reported) || fits_new_node(pod, snapshot, reported)
}

/// Whether an autoscaler could launch a node for the pod.
fn fits_new_node(pod: PodId, snapshot: &SchedulingSnapshot, reported: &ReportedState<'_>) -> bool {
    let mut growing =
        reported.spec.pools.entries().filter(|(_, pool)| pool.size.is_some_and(|(_, max)| max > pool.count));
    growing.any(|(pool, _)| {
        let mut zones = reported.store().layout().launch_zones(reported.spec, Some(pool));
        zones.any(|zone| snapshot.fits_new_node(pod, pool, zone, reported))
    })
}

/// Returns the node and component names of the first self-hosted control-plane component below the target version.
fn outdated_component<'r>(cluster: &ReportedState<'r>) -> Option<(&'r str, &'static str)> {
    let plane = &cluster.spec.control_plane;
    let mut components = Vec::new();
    for (node, master) in control_plane_nodes(cluster).filter(|_| !plane.managed) {
        let component =
            |process: ControlPlaneProcess| (node, process.name(), cluster.static_pod(master, process).version);
        components.extend(NON_ETCD_STATIC_PODS.map(component));
        components.push((node, "the kubelet", cluster.instance(node).version));
    }
    let outdated = components.into_iter().find(|(_, _, version)| *version < plane.to);
    outdated.map(|(node, component, _)| (cluster.node_name(node), component))
}
