//! `etcdctl` and `etcdutl`: etcd snapshots and the health of etcd members.

use super::arguments::{CommandArguments, UsageError};
use super::node_files::certificates::Connection;
use super::node_files::paths;
use super::{CommandAwaitingApiResponse, etcd_data};
use crate::base::Version;
use crate::strategy::runbook::cluster::{etcd_hosts, etcd_member};
use crate::strategy::runbook::context::{
    CommandContext, CommandError, CommandExitResult, CommandStartResult, still_running,
};
use crate::strategy::runbook::side_effects::SavedEtcdSnapshot;
use crate::world::components::etcd::Etcd;
use crate::world::ids::{MasterId, NodeId};
use crate::world::messages::command::Command;
use crate::world::messages::membership::Membership;
use crate::world::messages::reported::{MemberList, ReportedState};

/// The first etcd whose etcdctl has no `snapshot restore` and `status`. Source: etcd's CHANGELOG-3.6, pull request 13809.
const ETCDUTL_ONLY_SINCE: Version = Version::new(3, 6, 0);
/// The flags that describe the restored member. The simulated restore forms the same cluster again.
const RESTORE_FLAGS: [&str; 5] =
    ["--name", "--initial-cluster", "--initial-cluster-token", "--initial-advertise-peer-urls", "--bump-revision"];
/// etcdctl's error if the local member does not respond or has no quorum.
const ETCDCTL_TIMEOUT_MESSAGE: &str = "Error: context deadline exceeded";

/// A command of `etcdctl` or `etcdutl`.
#[derive(Debug)]
pub(crate) struct EtcdTool {
    pub(crate) command: EtcdctlCommand,
    /// `None` for `etcdutl`.
    connection: Option<Connection>,
}

/// The paths are absolute.
#[derive(Debug)]
pub(crate) enum EtcdctlCommand {
    Save(String),
    Status { path: String, is_table: bool },
    Restore { path: String, data_dir: Option<String> },
    MemberList,
    Health { of_cluster: bool },
    EndpointStatus { of_cluster: bool },
}

/// `directory` is the working directory on the node.
pub(super) fn parse_etcdctl(arguments: &mut CommandArguments, directory: &str) -> Result<EtcdTool, UsageError> {
    let connection = Connection::parse(arguments, directory)?;
    let is_table = arguments.take_flag_value(&["--write-out", "-w"])?.is_some_and(|format| format == "table");
    arguments.skip_flags_with_values(&RESTORE_FLAGS)?;
    arguments.take_bool_flag(&["--mark-compacted", "--skip-hash-check"])?;
    let data_dir = arguments.take_flag_value(&["--data-dir"])?.map(|name| paths::resolve(directory, &name));
    let is_offline = arguments.command_name == "etcdutl";
    let subjects: &[&str] = if is_offline { &["snapshot"] } else { &["snapshot", "member", "endpoint"] };
    let command = match arguments.take_subcommand(subjects)? {
        "member" => arguments.take_subcommand(&["list"]).map(|_| EtcdctlCommand::MemberList)?,
        "endpoint" => {
            let verb = arguments.take_subcommand(&["health", "status"])?;
            let of_cluster = arguments.take_bool_flag(&["--cluster"])?;
            match verb {
                "health" => EtcdctlCommand::Health { of_cluster },
                _ => EtcdctlCommand::EndpointStatus { of_cluster },
            }
        }
        _ => {
            let verbs: &[&str] = if is_offline { &["restore", "status"] } else { &["save", "restore", "status"] };
            let verb = arguments.take_subcommand(verbs)?;
            let path = paths::resolve(directory, &arguments.take_operands(1..=1, "one file name")?.concat());
            match verb {
                "save" => EtcdctlCommand::Save(path),
                "status" => EtcdctlCommand::Status { path, is_table },
                _ => EtcdctlCommand::Restore { path, data_dir },
            }
        }
    };
    arguments.expect_end().map(|()| EtcdTool { command, connection: (!is_offline).then_some(connection) })
}

impl EtcdTool {
    pub(super) fn start(&self, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        let cluster = context.turn.seen;
        let Some(&(_, master)) = etcd_hosts(cluster).iter().find(|(host, _)| *host == node) else {
            let host =
                if cluster.external_etcd.is_some() { "a machine such as etcd-1" } else { "a control-plane node" };
            let fix = format!("run etcdctl on {host}, where etcd runs");
            return Err(CommandError::new(ETCDCTL_TIMEOUT_MESSAGE).with_suggested_fix(fix));
        };
        let reads_file = matches!(self.command, EtcdctlCommand::Status { .. } | EtcdctlCommand::Restore { .. });
        let version = cluster.spec.control_plane.etcd_of(etcd_member(master, cluster).version);
        match &self.connection {
            // The node's etcdctl may be older than its etcd.
            Some(_) if reads_file && version >= ETCDUTL_ONLY_SINCE => {
                context.print_stderr("(rollproof: warning: etcdctl 3.6 no longer has this command; use etcdutl)");
            }
            Some(connection) if !reads_file => connection.check(context)?,
            Some(_) | None => {}
        }
        self.command.start(node, master, context)
    }
}

impl EtcdctlCommand {
    fn start(&self, node: NodeId, master: MasterId, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        let cluster = context.turn.seen;
        let hosts = etcd_hosts(cluster);
        let serves = |master: MasterId| etcd_member(master, cluster).ready;
        match self {
            EtcdctlCommand::Save(_) if !serves(master) => {
                let fix = "save the snapshot earlier, while etcd is healthy";
                let error = CommandError::new(ETCDCTL_TIMEOUT_MESSAGE).with_suggested_fix(fix);
                let summary = format!("{ETCDCTL_TIMEOUT_MESSAGE}, because this etcd member was already unavailable");
                return Err(CommandError { summary: Some(summary), ..error });
            }
            EtcdctlCommand::MemberList if !serves(master) => {
                return Err(CommandError::new(ETCDCTL_TIMEOUT_MESSAGE));
            }
            EtcdctlCommand::Save(path) => {
                let revision = cluster.store().revision().0;
                let at = context.turn.now();
                context.state.snapshots.push(SavedEtcdSnapshot { node, path: path.clone(), revision, at });
                return still_running(CommandAwaitingApiResponse {
                    request_id: context.turn.give(Command::Snapshot),
                    success_output: format!("Snapshot saved at {path}"),
                    map_api_error: |_| CommandError::new(ETCDCTL_TIMEOUT_MESSAGE),
                });
            }
            EtcdctlCommand::Status { path, is_table } => {
                print_snapshot_status(&find_snapshot(node, path, context)?, *is_table, context);
            }
            EtcdctlCommand::Restore { path, data_dir } => {
                let snapshot = find_snapshot(node, path, context)?;
                return etcd_data::restore(snapshot, data_dir.as_deref(), (node, master), context);
            }
            EtcdctlCommand::MemberList => {
                let members = hosts.into_iter().filter(|(_, master)| member_list(cluster).standing(*master).is_some());
                for (node, master) in members {
                    let name = context.node_name(node);
                    context
                        .print(format!("{}, started, {name}, https://{name}:2380, https://{name}:2379", master.0 + 1));
                }
            }
            EtcdctlCommand::Health { of_cluster } => {
                let members = hosts.into_iter().filter(|(_, member)| *of_cluster || *member == master);
                print_etcd_member_health(members.map(|(node, member)| (node, serves(member))), context)?;
            }
            EtcdctlCommand::EndpointStatus { of_cluster } => {
                let members = hosts.into_iter().filter(|(_, member)| *of_cluster || *member == master);
                print_endpoint_status(members, context)?;
            }
        }
        Ok(None)
    }
}

/// The last snapshot that was written to `path` on `node`.
fn find_snapshot(
    node: NodeId,
    path: &str,
    context: &CommandContext<'_, '_, '_>,
) -> Result<SavedEtcdSnapshot, CommandError> {
    let found = context.state.snapshots.iter().rfind(|saved| saved.node == node && saved.path == path);
    found.cloned().ok_or_else(|| {
        CommandError::new(format!("Error: open {path}: no such file or directory"))
            .with_suggested_fix("first save a snapshot to this file on the same node, with `etcdctl snapshot save`")
    })
}

fn member_list(cluster: &ReportedState<'_>) -> MemberList {
    cluster.external_etcd.map_or(cluster.members, Etcd::member_list)
}

/// Of the real columns, only the revision is simulated.
fn print_snapshot_status(snapshot: &SavedEtcdSnapshot, is_table: bool, context: &mut CommandContext<'_, '_, '_>) {
    let values = ["<unknown>", &snapshot.revision.to_string(), "<unknown>", "<unknown>"].map(str::to_owned);
    let header = ["HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE"].map(str::to_owned);
    match is_table {
        true => context.print_table(&[header.to_vec(), values.to_vec()]),
        false => context.print(values.join(", ")),
    }
}

/// Prints each member's endpoint, ID, version, database size, whether it is the leader, and whether it is a learner.
/// Fails if one is not running.
fn print_endpoint_status(
    members: impl Iterator<Item = (NodeId, MasterId)>,
    context: &mut CommandContext<'_, '_, '_>,
) -> CommandExitResult {
    let (cluster, mut exit) = (context.turn.seen, Ok(()));
    for (node, member) in members {
        let (pod, name) = (etcd_member(member, cluster), context.node_name(node));
        if !pod.runs {
            context.print(format!("Failed to get the status of endpoint https://{name}:2379"));
            exit = Err(CommandError::new(ETCDCTL_TIMEOUT_MESSAGE));
            continue;
        }
        let (id, version) = (member.0 + 1, cluster.spec.control_plane.etcd_of(pod.version));
        let leads = member_list(cluster).leader == Some(member);
        let learns = member_list(cluster).standing(member) == Some(Membership::Learner);
        context.print(format!("https://{name}:2379, {id}, {version}, <unknown>, {leads}, {learns}"));
    }
    exit
}

/// Prints whether the etcd member on each node is healthy, and fails if one is not.
fn print_etcd_member_health(
    members: impl Iterator<Item = (NodeId, bool)>,
    context: &mut CommandContext<'_, '_, '_>,
) -> CommandExitResult {
    let mut exit = Ok(());
    for (node, is_healthy) in members {
        let health = if is_healthy { "healthy: successfully committed" } else { "unhealthy: failed to commit" };
        context.print(format!("https://{}:2379 is {health} proposal", context.node_name(node)));
        exit = if is_healthy { exit } else { Err(CommandError::new("Error: unhealthy cluster")) };
    }
    exit
}
