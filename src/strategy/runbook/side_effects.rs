//! State that runbook commands change and later commands read, such as installed packages and etcd snapshots.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::cluster::NodeNameIndex;
use super::context::CommandError;
use super::objects::Objects;
use super::tools::etcd_data::EtcdData;
use super::tools::node_files::package_source::{Manager, PackageSource};
use crate::base::{Span, Time, Version};
use crate::world::ids::{AppId, NodeId};
use crate::world::messages::disturbance::ControlPlaneProcess;

/// How long kubectl takes to get the answer to a change and exit. An estimate, chosen so that the next command sees the
/// new pods, as it does on a real control plane.
const EXIT_TIME: Span = Span::millis(200);

/// State outside the simulated cluster that earlier runbook commands have changed, such as installed packages and saved
/// snapshots. Commands are identified by their index in the runbook's log.
#[derive(Clone, Debug, Default)]
pub(super) struct RunbookCommandSideEffects {
    pub(super) node_name_index: Arc<NodeNameIndex>,
    /// For each node that the runbook has cordoned or deleted, the log index of the last command that did so.
    pub(super) vacated_nodes: BTreeMap<NodeId, usize>,
    /// The nodes that were deleted while they had pods.
    pub(super) undrained_deletions: BTreeSet<NodeId>,
    /// For each labeled or tainted node, the log index of the command that most likely keeps pods away from it.
    pub(super) restricted_nodes: BTreeMap<NodeId, usize>,
    pub(super) workload_commands: Vec<WorkloadCommand>,
    /// Nodes with a newly installed kubelet that is not restarted yet, each with the install command's log index.
    pub(super) kubelets_awaiting_restart: BTreeMap<NodeId, usize>,
    /// The first command that changed a kubelet's minor version without draining the node, and that node.
    pub(super) undrained_kubelet_upgrade: Option<(usize, NodeId)>,
    /// The first command that would have acted on an object that the simulated cluster never had, and its error.
    pub(super) unknown_object: Option<(usize, CommandError)>,
    pub(super) reboot_requested_at: BTreeMap<NodeId, Time>,
    pub(super) packages: BTreeMap<NodeId, NodePackages>,
    pub(super) moved_manifests: Vec<MovedManifest>,
    pub(super) etcd_data: BTreeMap<NodeId, EtcdData>,
    pub(super) package_sources: BTreeMap<(NodeId, Manager), PackageSource>,
    /// The number of background jobs that have not ended.
    pub(super) running_jobs: usize,
    pub(super) snapshots: Vec<SavedEtcdSnapshot>,
    pub(super) kops: Option<KopsSpecAndTemplateVersions>,
    /// `None` if no command needs them.
    pub(super) objects: Option<Arc<Objects>>,
    /// How many prepared steps have had their effect.
    pub(super) effects: usize,
    /// How many times a command has labeled, tainted or deleted a node.
    pub(super) node_edits: usize,
    /// No command starts before this time, because kubectl is still finishing a change.
    pub(super) busy_until: Time,
}

impl RunbookCommandSideEffects {
    /// The number of changes that a command may have made although it failed.
    pub(super) const fn changes(&self) -> usize {
        self.effects + self.node_edits
    }

    pub(super) fn etcd_data(&self, node: NodeId) -> EtcdData {
        self.etcd_data.get(&node).cloned().unwrap_or_default()
    }

    /// Delays the next command until kubectl has exited.
    pub(super) fn finish_change(&mut self, now: Time) {
        self.busy_until = now + EXIT_TIME;
    }

    pub(super) fn record(&mut self, command: WorkloadCommand) {
        self.workload_commands.push(command);
        self.finish_change(command.at);
    }
}

/// A `kubectl scale` or `kubectl rollout restart` that has succeeded.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WorkloadCommand {
    pub(crate) app: AppId,
    pub(crate) at: Time,
    /// `None` for a restart.
    pub(crate) replicas: Option<u32>,
}

/// A static pod's manifest that is outside the kubelet's directory.
#[derive(Clone, Debug)]
pub(super) struct MovedManifest {
    pub(super) node: NodeId,
    pub(super) process: ControlPlaneProcess,
    /// The file or directory that it was moved to.
    pub(super) to: String,
    pub(super) command: usize,
}

/// The Kubernetes packages on one node, in the order kubeadm, kubelet, kubectl.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodePackages {
    pub(super) versions: [Version; 3],
    /// What they all had before the runbook.
    pub(super) first_version: Version,
    /// Whether the runbook has run `apt-mark hold` on each package. Holds from before the runbook are not known.
    pub(super) is_held: [bool; 3],
}

#[derive(Clone, Debug)]
pub(super) struct SavedEtcdSnapshot {
    pub(super) node: NodeId,
    /// Absolute.
    pub(super) path: String,
    pub(super) revision: u64,
    pub(super) at: Time,
}

/// The Kubernetes versions in the kOps cluster spec and launch templates.
#[derive(Clone, Copy, Debug)]
pub(super) struct KopsSpecAndTemplateVersions {
    pub(super) cluster_spec_version: Version,
    pub(super) control_plane_template_version: Version,
    pub(super) worker_template_version: Version,
}
