//! `mv` of a static pod's manifest, `mv` and `rm` of etcd's data, and `killall` of the API server.

use super::arguments::{CommandArguments, UsageError};
use super::etcd_data::{DataMove, HOW_TO_RESTORE};
use super::node_files::paths::{self, DATA_DIR, MANIFESTS};
use crate::strategy::runbook::context::{CommandContext, CommandError, CommandExitResult};
use crate::strategy::runbook::side_effects::MovedManifest;
use crate::world::ids::{MasterId, NodeId};
use crate::world::messages::command::Command;
use crate::world::messages::disturbance::ControlPlaneProcess;

#[derive(Debug)]
pub(crate) enum StaticPodCommand {
    /// Moves the process's manifest to this file or directory.
    MoveOut(ControlPlaneProcess, String),
    /// Moves this file into the kubelet's directory.
    MoveBack(String),
    MoveData(DataMove),
    StopApiServer,
}

pub(super) fn parse_mv(arguments: &mut CommandArguments) -> Result<StaticPodCommand, UsageError> {
    arguments.take_bool_flag(&["--force", "-f"])?;
    let paths = arguments.take_operands(2..=2, "a file and its destination")?;
    let is_plain = |path: &String| path.starts_with('/') && !path.contains("..") && !path.contains("//");
    let is_inside = |path: &str| path == MANIFESTS || path.starts_with(&format!("{MANIFESTS}/"));
    let command = match &paths[..] {
        _ if !paths.iter().all(is_plain) => None,
        [from, to] if from.starts_with(DATA_DIR) && !is_inside(to) => {
            DataMove::parse(from, Some(to)).map(StaticPodCommand::MoveData)
        }
        [from, to] if !is_inside(to) => {
            let mut processes = ControlPlaneProcess::ALL.into_iter();
            let process = processes.find(|process| *from == format!("{MANIFESTS}/{}", file_name(*process)));
            process.map(|process| StaticPodCommand::MoveOut(process, to.trim_end_matches('/').to_owned()))
        }
        [from, to] if !is_inside(from) && !to.contains("/.") => Some(StaticPodCommand::MoveBack(from.clone())),
        _ => None,
    };
    command.ok_or_else(|| {
        let help = match paths.iter().any(|path| path.starts_with(DATA_DIR)) {
            true => HOW_TO_RESTORE.to_owned(),
            false => {
                format!("move one control-plane manifest such as {MANIFESTS}/etcd.yaml to an absolute path, or back")
            }
        };
        UsageError::new("this form of `mv` is not supported", help)
    })
}

/// `None` unless it removes etcd's data.
pub(super) fn parse_rm(arguments: &[String], directory: &str) -> Option<StaticPodCommand> {
    let (name, flags) = arguments.split_last()?;
    let is_recursive = flags.iter().all(|flag| flag.starts_with('-')) && flags.concat().contains(['r', 'R']);
    DataMove::parse(&paths::resolve(directory, name), None).filter(|_| is_recursive).map(StaticPodCommand::MoveData)
}

pub(super) fn parse_killall(arguments: &[String]) -> Result<StaticPodCommand, UsageError> {
    const SIGTERM: [&str; 6] = ["", "-s SIGTERM", "-s TERM", "-SIGTERM", "-TERM", "-15"];
    match arguments.split_last() {
        Some((name, signal)) if name == "kube-apiserver" && SIGTERM.contains(&signal.join(" ").as_str()) => {
            Ok(StaticPodCommand::StopApiServer)
        }
        Some(_) | None => {
            let help = "write `killall -s SIGTERM kube-apiserver`";
            Err(UsageError::new("this form of `killall` is not supported", help))
        }
    }
}

fn file_name(process: ControlPlaneProcess) -> String {
    format!("{}.yaml", process.name())
}

/// Where the process's manifest is now. `None` if the node has none.
pub(super) fn manifest_path(
    process: ControlPlaneProcess,
    node: NodeId,
    context: &CommandContext<'_, '_, '_>,
) -> Option<String> {
    let cluster = context.turn.seen;
    cluster.instance(node).master.filter(|_| cluster.runs_on_masters(process))?;
    let moved = context.state.moved_manifests.iter().find(|moved| moved.node == node && moved.process == process);
    let place = moved.map_or(MANIFESTS, |moved| &moved.to);
    let is_file = place.rsplit('/').next().is_some_and(|name| name.contains(".y"));
    Some(if is_file { place.to_owned() } else { format!("{place}/{}", file_name(process)) })
}

fn no_such_file(path: &str) -> CommandError {
    CommandError::new(format!("mv: cannot stat '{path}': No such file or directory"))
}

impl StaticPodCommand {
    pub(super) fn run(&self, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> CommandExitResult {
        let master = context.turn.seen.instance(node).master.ok_or_else(|| {
            let error = CommandError::new("this node runs no control plane");
            error.with_suggested_fix("run the command on a control-plane node")
        });
        match self {
            StaticPodCommand::MoveOut(process, to) => move_out(node, master?, *process, to, context),
            StaticPodCommand::MoveBack(from) => move_back(node, master?, from, context),
            StaticPodCommand::MoveData(data) => data.run(node, context),
            StaticPodCommand::StopApiServer => {
                let master = master?;
                let process = ControlPlaneProcess::ApiServer;
                let pod = context.turn.seen.static_pod(master, process);
                if !pod.runs {
                    return Err(CommandError::new("kube-apiserver: no process found"));
                }
                context.turn.give(Command::SwapStaticPod { master, process, version: pod.version });
                Ok(())
            }
        }
    }
}

fn move_out(
    node: NodeId,
    master: MasterId,
    process: ControlPlaneProcess,
    to: &str,
    context: &mut CommandContext<'_, '_, '_>,
) -> CommandExitResult {
    let is_gone = context.state.moved_manifests.iter().any(|moved| moved.node == node && moved.process == process);
    if is_gone || !context.turn.seen.runs_on_masters(process) {
        return Err(no_such_file(&format!("{MANIFESTS}/{}", file_name(process))));
    }
    let command = context.log_index;
    context.state.moved_manifests.push(MovedManifest { node, process, to: to.to_owned(), command });
    context.turn.give(Command::MoveManifest { master, process, is_present: false });
    Ok(())
}

fn move_back(
    node: NodeId,
    master: MasterId,
    from: &str,
    context: &mut CommandContext<'_, '_, '_>,
) -> CommandExitResult {
    let is_at = |moved: &MovedManifest| {
        let in_directory = format!("{}/{}", moved.to, file_name(moved.process));
        moved.node == node && (from == moved.to || from == in_directory)
    };
    let Some(index) = context.state.moved_manifests.iter().position(is_at) else {
        let error = CommandError::not_simulated("only a manifest that the runbook has moved away can be moved back");
        return Err(error.with_suggested_fix("use the path that the manifest was moved to"));
    };
    let process = context.state.moved_manifests.remove(index).process;
    let lacks_data = process == ControlPlaneProcess::Etcd && context.state.etcd_data(node).misdirected_by.is_some();
    context.turn.give(Command::MoveManifest { master, process, is_present: !lacks_data });
    Ok(())
}
