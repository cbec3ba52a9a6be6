//! etcd's data directory, which a restore needs to be empty, and which the manifest must name for it to take effect.

use super::CommandAwaitingApiResponse;
use super::node_files::edit::Edit;
use super::node_files::manifest::EtcdPaths;
use super::node_files::paths::{self, DATA_DIR};
use crate::strategy::runbook::cluster::{etcd_hosts, etcd_member};
use crate::strategy::runbook::context::{
    CommandContext, CommandError, CommandExitResult, CommandStartResult, still_running,
};
use crate::strategy::runbook::side_effects::SavedEtcdSnapshot;
use crate::world::ids::{MasterId, NodeId};
use crate::world::messages::command::Command;
use crate::world::messages::disturbance::ControlPlaneProcess;
use crate::world::messages::fact::{StepPhase, UpgradeUnit};

pub(super) const HOW_TO_RESTORE: &str = "move the old data aside with `mv /var/lib/etcd /var/lib/etcd.old`, and then \
                                         restore with `--data-dir /var/lib/etcd`";
/// Source: Kubernetes documentation, "Operating etcd clusters for Kubernetes", "Restoring an etcd cluster".
pub(crate) const HOW_TO_SWITCH: &str =
    "in /etc/kubernetes/manifests/etcd.yaml, set the hostPath of the volume etcd-data to the restored directory";

/// What the runbook has done to the data of one node's member. Commands are indices into its log.
#[derive(Clone, Debug)]
pub(crate) struct EtcdData {
    pub(crate) paths: EtcdPaths,
    /// The directory that has the member's data.
    live: String,
    /// The command that has moved or deleted that data.
    pub(crate) removed_by: Option<usize>,
    /// The edit after which the member reads a directory without its data, and so is out of the cluster.
    pub(crate) misdirected_by: Option<usize>,
    /// The restores that etcd does not read.
    pub(crate) unused: Vec<UnusedRestore>,
}

#[derive(Clone, Debug)]
pub(crate) struct UnusedRestore {
    pub(crate) command: usize,
    pub(crate) directory: String,
    snapshot: SavedEtcdSnapshot,
}

impl Default for EtcdData {
    fn default() -> EtcdData {
        let live = DATA_DIR.to_owned();
        EtcdData { paths: EtcdPaths::default(), live, removed_by: None, misdirected_by: None, unused: Vec::new() }
    }
}

impl EtcdData {
    /// The directories that have data.
    pub(super) fn directories(&self) -> impl Iterator<Item = &str> {
        let live = self.removed_by.is_none().then_some(self.live.as_str());
        live.into_iter().chain(self.unused.iter().map(|restore| restore.directory.as_str()))
    }
}

fn data_mut<'c>(node: NodeId, context: &'c mut CommandContext<'_, '_, '_>) -> &'c mut EtcdData {
    context.state.etcd_data.entry(node).or_default()
}

/// `snapshot restore`. Without a `directory`, it also stands for moving the old data aside.
pub(super) fn restore(
    snapshot: SavedEtcdSnapshot,
    directory: Option<&str>,
    (node, member): (NodeId, MasterId),
    context: &mut CommandContext<'_, '_, '_>,
) -> CommandStartResult {
    let data = context.state.etcd_data(node);
    let read = data.paths.directory();
    let Some(directory) = directory else { return start_restore(&snapshot, read.unwrap_or(data.live), node, context) };
    // A member that does not serve may have lost its data. Source: etcd's snapshot `Restore`, for the error.
    let has_live_data = data.removed_by.is_none() && etcd_member(member, context.turn.seen).ready;
    let is_read = read.as_deref() == Some(directory);
    let is_initialized = is_read && data.misdirected_by.is_some() && has_manifest(node, context);
    let is_restored = data.unused.iter().any(|restore| restore.directory == directory);
    if directory == data.live && has_live_data || is_initialized || is_restored {
        let message = format!("Error: data-dir \"{directory}\" not empty or could not be read");
        let fix =
            if directory == DATA_DIR { HOW_TO_RESTORE } else { "restore into a new directory, before etcd uses it" };
        return Err(CommandError::new(message).with_suggested_fix(fix));
    }
    if is_read {
        return start_restore(&snapshot, directory.to_owned(), node, context);
    }
    context.print(format!("restored snapshot {}\n(rollproof: etcd uses it once you edit its manifest)", snapshot.path));
    let restore = UnusedRestore { command: context.log_index, directory: directory.to_owned(), snapshot };
    data_mut(node, context).unused.push(restore);
    Ok(None)
}

fn has_manifest(node: NodeId, context: &CommandContext<'_, '_, '_>) -> bool {
    !context.state.moved_manifests.iter().any(|it| it.node == node && it.process == ControlPlaneProcess::Etcd)
}

/// Edits the manifest, after which the kubelet starts the member again with the directory that it names.
pub(super) fn edit_manifest(edit: &Edit, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
    let data = context.state.etcd_data(node);
    let restored = data.unused.last().map(|restore| restore.directory.as_str());
    let Some(paths) = data.paths.edited(edit, context.node_name(node), restored) else {
        let error = CommandError::not_simulated("in etcd's manifest, only a change of the data directory is simulated");
        return Err(error
            .with_suggested_fix(format!("run `etcdutl snapshot restore FILE --data-dir DIR`; then, {HOW_TO_SWITCH}")));
    };
    if paths == data.paths {
        context.print("(rollproof: the edit has changed nothing)");
        return Ok(None);
    }
    if let Edit::Editor = edit {
        context
            .print(format!("(rollproof: the edit is taken to set the hostPath of etcd-data to {})", paths.host_path));
    }
    let directory = paths.directory();
    let summary = paths.describe();
    data_mut(node, context).paths = paths;
    if let Some(restore) = data.unused.iter().find(|restore| Some(&restore.directory) == directory.as_ref()) {
        return start_restore(&restore.snapshot, restore.directory.clone(), node, context);
    }
    let has_data = directory.as_ref() == Some(&data.live);
    if !has_data {
        context.print(format!("(rollproof: {summary}, so the member finds no data)"));
    }
    data_mut(node, context).misdirected_by = (!has_data).then_some(context.log_index);
    restart_member(node, data.misdirected_by.is_some(), context);
    Ok(None)
}

/// Applies the node's manifest, if the kubelet has it. A member without its data counts as stopped.
fn restart_member(node: NodeId, was_misdirected: bool, context: &mut CommandContext<'_, '_, '_>) {
    let Some(master) = context.turn.seen.instance(node).master.filter(|_| has_manifest(node, context)) else { return };
    let process = ControlPlaneProcess::Etcd;
    let is_present = context.state.etcd_data(node).misdirected_by.is_none();
    let version = context.turn.seen.static_pod(master, process).version;
    context.turn.give(match is_present && !was_misdirected {
        true => Command::SwapStaticPod { master, process, version },
        false => Command::MoveManifest { master, process, is_present },
    });
}

/// Simulates the whole procedure: stop the API servers, restore each member, and start them again.
fn start_restore(
    snapshot: &SavedEtcdSnapshot,
    directory: String,
    node: NodeId,
    context: &mut CommandContext<'_, '_, '_>,
) -> CommandStartResult {
    for data in context.state.etcd_data.values_mut() {
        data.removed_by = None;
        data.unused.clear();
    }
    let data = data_mut(node, context);
    data.live = directory;
    if data.misdirected_by.take().is_some() {
        restart_member(node, true, context);
    }
    context.enter_phase(UpgradeUnit::Masters, StepPhase::Transition);
    still_running(CommandAwaitingApiResponse {
        request_id: context.turn.give(Command::RestoreFrom(snapshot.at)),
        success_output: format!(
            "restored snapshot {}\n(rollproof: restored every member and restarted the API servers; \
             `sleep 120` lets them start)",
            snapshot.path
        ),
        map_api_error: |error| CommandError::new(format!("Error: {}", error.name())),
    })
}

/// An `mv` or `rm` that takes a member's data out of [`DATA_DIR`].
#[derive(Debug)]
pub(crate) struct DataMove {
    from: String,
    /// `None` for `rm`.
    to: Option<String>,
}

impl DataMove {
    pub(super) fn parse(from: &str, to: Option<&str>) -> Option<DataMove> {
        let from = from.trim_end_matches(['/', '*']);
        let is_data = matches!(paths::below(DATA_DIR, from), Some("" | "member"));
        let (_, name) = from.rsplit_once('/')?;
        let to = to.map(|to| if to.ends_with('/') { format!("{to}{name}") } else { to.to_owned() });
        let stays = to.as_ref().is_some_and(|to| paths::below(DATA_DIR, to).is_some());
        (is_data && !stays).then(|| DataMove { from: from.to_owned(), to })
    }

    pub(super) fn run(&self, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> CommandExitResult {
        let has_member = etcd_hosts(context.turn.seen).iter().any(|(host, _)| *host == node);
        let data = context.state.etcd_data(node);
        if self.to.is_some() && (!has_member || data.removed_by.is_some()) {
            return Err(CommandError::new(format!("mv: cannot stat '{}': No such file or directory", self.from)));
        }
        if has_member && data.live == DATA_DIR {
            let command = context.log_index;
            data_mut(node, context).removed_by.get_or_insert(command);
        }
        context.state.snapshots.retain_mut(|snapshot| {
            let Some(rest) = paths::below(&self.from, &snapshot.path).filter(|_| snapshot.node == node) else {
                return true;
            };
            let Some(to) = &self.to else { return false };
            snapshot.path = format!("{to}/{rest}");
            true
        });
        Ok(())
    }
}
