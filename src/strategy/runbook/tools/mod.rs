//! The programs that a runbook can call. Each module parses one program's command line and simulates it.

mod apt;
pub(crate) mod arguments;
pub(super) mod etcd_data;
pub(super) mod etcdctl;
pub(crate) mod files;
pub(crate) mod filters;
pub(super) mod harmless;
mod health_job;
pub(super) mod kops;
mod kubeadm;
pub(crate) mod kubectl;
pub(super) mod node_file_commands;
pub(crate) mod node_files;
pub(super) mod node_list;
pub(super) mod ssh;
mod static_pods;
mod systemd;
mod unavailable;

use super::context::{
    CommandContext, CommandError, CommandExitResult, CommandStartResult, RunningCommand, still_running,
};
use super::objects::ObjectUse;
use crate::base::{Span, Time, Version};
use crate::config::quantity;
use crate::config::selector::Selector;
use crate::world::ids::{FaultId, NodeId};
use crate::world::messages::command::Command;
use crate::world::messages::fact::{StepPhase, UpgradeUnit};
use RunbookCommandKind::*;
use arguments::{CommandArguments, UsageError};
use kubectl::{PodOverrides, edit};
use node_file_commands::NodeFileCommand;

/// The programs that a runbook can call. The error for an unknown command takes its suggestions from this list.
pub(super) const SUPPORTED_RUNBOOK_PROGRAMS: [&str; 21] = [
    "kubectl",
    "kops",
    "ssh",
    "kubeadm",
    "apt-get",
    "apt-mark",
    "apt-cache",
    "systemctl",
    "reboot",
    "etcdctl",
    "etcdutl",
    "mv",
    "killall",
    "sleep",
    "wait",
    "fault",
    "echo",
    "cat",
    "ls",
    "watch",
    "true",
];

#[derive(Debug)]
pub(crate) enum RunbookCommandKind {
    Nothing,
    Echo(String),
    Sleep(Span),
    /// Waits for all background jobs.
    Wait,
    Fault(FaultId),
    Kubectl(kubectl::KubectlCommand),
    /// A kubectl command that is worked out before the run.
    Edit(edit::Edit),
    File(files::FileCommand),
    /// `$(kubectl get nodes ...)`.
    NodeList(node_list::NodeList),
    Kops(kops::KopsCommand),
    /// A command that must run on a node through `ssh`, such as `kubeadm` or `systemctl`.
    OnNode(NodeAction),
}

impl RunbookCommandKind {
    pub(crate) fn edit(&self) -> Option<&edit::Edit> {
        if let Edit(edit) = self { Some(edit) } else { None }
    }

    pub(crate) fn file_command(&self) -> Option<&files::FileCommand> {
        if let File(command) = self { Some(command) } else { None }
    }

    /// What a simulated command, such as `kubectl scale`, does to the objects.
    pub(crate) fn as_edit(&self) -> Option<edit::Edit> {
        if let Kubectl(command) = self { command.as_edit() } else { None }
    }

    pub(crate) fn object_use(&self) -> ObjectUse {
        if let Kubectl(command) = self { command.object_use() } else { ObjectUse::Nothing }
    }

    /// Whether the command can show or depend on any label of a node.
    pub(super) fn needs_all_labels(&self) -> bool {
        let shows = matches!(self, Kubectl(command) if command.shows_node_labels());
        shows || self.edit().is_some() || self.node_edit().is_some() || self.object_use() > ObjectUse::Nothing
    }

    pub(crate) fn is_watch(&self) -> bool {
        matches!(self, Kubectl(command) if command.is_watch())
    }

    pub(super) fn waits(&self) -> bool {
        match self {
            Sleep(_) | Wait => true,
            Kubectl(command) => command.waits(),
            Kops(command) => matches!(command, kops::KopsCommand::Validate { wait, .. } if !wait.is_zero()),
            Nothing | Echo(_) | Fault(_) | Edit(_) | File(_) | NodeList(_) | OnNode(_) => false,
        }
    }

    /// Whether the command changes the cluster, and does not wait for the whole effect. A fault does not count,
    /// because what follows it at once is worth a look.
    pub(crate) fn returns_early(&self) -> bool {
        match self {
            Kubectl(command) => command.returns_early(),
            Edit(_)
            | OnNode(
                NodeAction::Systemd(_) | NodeAction::StaticPod(_) | NodeAction::Etcdctl(_) | NodeAction::File(_),
            ) => self.is_disruptive(),
            OnNode(NodeAction::Kubeadm(_) | NodeAction::Apt(_)) | Kops(_) => false,
            Nothing | Echo(_) | Sleep(_) | Wait | Fault(_) | File(_) | NodeList(_) => false,
        }
    }

    /// Whether this is a `kubeadm upgrade` that installs kubeadm's version of etcd.
    pub(crate) const fn upgrades_etcd(&self) -> bool {
        matches!(self, Self::OnNode(NodeAction::Kubeadm(kubeadm::KubeadmCommand::Upgrade(it))) if it.upgrades_etcd)
    }
}

#[derive(Debug)]
pub(crate) enum NodeAction {
    Kubeadm(kubeadm::KubeadmCommand),
    Apt(apt::AptCommand),
    Systemd(systemd::SystemdCommand),
    Etcdctl(etcdctl::EtcdTool),
    File(NodeFileCommand),
    StaticPod(static_pods::StaticPodCommand),
}

/// Parses one runbook command. Returns its name, such as `kubectl drain`, and the action to simulate. `on_node` is
/// the working directory, if the command runs on a node through `ssh`.
pub(super) fn parse_command(
    words: &[String],
    on_node: Option<&str>,
) -> Result<(String, RunbookCommandKind), UsageError> {
    let (program, rest) = words.split_first().map_or(("", words), |(program, rest)| (program_name(program), rest));
    if let Some(name) = harmless::parse(program, rest)? {
        // A node has a working directory.
        let reason = unavailable::explain(name, &[]).filter(|_| name != "cd" || on_node.is_none());
        let note = reason.map(|reason| Echo(format!("({reason})")));
        return Ok((name.to_owned(), note.unwrap_or(Nothing)));
    }
    if let Some(command) = on_node.and_then(|directory| NodeFileCommand::parse(program, rest, directory)) {
        return Ok((program.to_owned(), OnNode(NodeAction::File(command?))));
    }
    let directory = on_node.unwrap_or_default();
    if program == "rm"
        && on_node.is_some()
        && let Some(command) = static_pods::parse_rm(rest, directory)
    {
        return Ok((program.to_owned(), OnNode(NodeAction::StaticPod(command))));
    }
    let mut arguments = CommandArguments::new(program, rest);
    let action = match program {
        "true" | ":" => Nothing,
        "echo" => Echo(rest.join(" ")),
        "sleep" => Sleep(parse_duration(program, &arguments.take_operands(1..=1, "one duration")?.concat())?),
        "wait" => arguments.expect_end().map(|()| Wait)?,
        "kubectl" => Kubectl(kubectl::parse_kubectl(&mut arguments)?),
        "kops" => Kops(kops::parse_kops(&mut arguments)?),
        "kubeadm" => OnNode(NodeAction::Kubeadm(kubeadm::parse_kubeadm(&mut arguments)?)),
        "apt" | "apt-get" | "apt-mark" | "apt-cache" => OnNode(NodeAction::Apt(apt::parse_apt(&mut arguments)?)),
        "yum" | "dnf" => OnNode(NodeAction::Apt(apt::parse_yum(&mut arguments)?)),
        "systemctl" | "reboot" | "shutdown" => OnNode(NodeAction::Systemd(systemd::parse_systemd(&mut arguments)?)),
        "etcdctl" | "etcdutl" => OnNode(NodeAction::Etcdctl(etcdctl::parse_etcdctl(&mut arguments, directory)?)),
        "mv" => OnNode(NodeAction::StaticPod(static_pods::parse_mv(&mut arguments)?)),
        "killall" => OnNode(NodeAction::StaticPod(static_pods::parse_killall(rest)?)),
        other => {
            let usage = UsageError::unsupported_argument(other, other, &SUPPORTED_RUNBOOK_PROGRAMS);
            let help = unavailable::explain_file(rest).map_or(usage.help, str::to_owned);
            return Err(UsageError { help, ..usage });
        }
    };
    if on_node.is_none() && matches!(action, OnNode(_)) {
        let help = format!("write `ssh NODE sudo {program} ...`, with quotes around commands that are joined by `&&`");
        return Err(UsageError::new(format!("`{program}` must run on a node"), help));
    }
    Ok((arguments.command_name, action))
}

/// The program without its directory, if that is a standard one. `k` is the usual alias of kubectl.
pub(super) fn program_name(path: &str) -> &str {
    const DIRECTORIES: [&str; 5] = ["/bin/", "/sbin/", "/usr/bin/", "/usr/sbin/", "/usr/local/bin/"];
    if path == "k" {
        return "kubectl";
    }
    DIRECTORIES.iter().find_map(|directory| path.strip_prefix(directory)).unwrap_or(path)
}

/// Reads the duration that `name` is given. The default unit is seconds.
pub(super) fn parse_duration(name: &str, text: &str) -> Result<Span, UsageError> {
    let unit = if text.ends_with(|c: char| c.is_ascii_digit()) { "s" } else { "" };
    quantity::span(&format!("{text}{unit}"))
        .map_err(|why| UsageError::new(format!("invalid duration for `{name}`"), why))
}

impl RunbookCommandKind {
    /// Starts the command. `host` is the node that `ssh` has connected to.
    pub(super) fn start(&self, host: Option<NodeId>, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        match self {
            Edit(edit) if edit.needs_api() => context.require_api_available().map(|()| None),
            Nothing | Edit(_) | File(_) => Ok(None),
            Echo(text) => {
                context.print(text);
                Ok(None)
            }
            Sleep(span) => {
                context.enter_phase(UpgradeUnit::Cluster, StepPhase::Soak);
                still_running(SleepUntil(context.turn.now() + *span))
            }
            Wait => still_running(AwaitJobs),
            Fault(fault) => still_running(CommandAwaitingApiResponse {
                request_id: context.turn.give(Command::InjectFault(*fault)),
                success_output: String::new(),
                map_api_error: CommandError::from_api_error,
            }),
            Kubectl(command) => command.start(context),
            NodeList(list) => list.check(context).map(|()| None),
            Kops(command) => command.start(context),
            OnNode(command) => {
                let node = host.ok_or_else(|| CommandError::new("the command must run on a node"))?;
                match command {
                    NodeAction::Kubeadm(command) => command.start(node, context),
                    NodeAction::Apt(command) => command.start(node, context),
                    NodeAction::Systemd(command) => command.start(node, context),
                    NodeAction::Etcdctl(command) => command.start(node, context),
                    NodeAction::File(command) => command.start(node, context),
                    NodeAction::StaticPod(command) => command.run(node, context).map(|()| None),
                }
            }
        }
    }

    /// Whether the command can cause an outage, for example by evicting pods or replacing nodes.
    pub(crate) fn is_disruptive(&self) -> bool {
        match self {
            Nothing | Echo(_) | Sleep(_) | Wait | NodeList(_) | File(_) | OnNode(NodeAction::Apt(_)) => false,
            Edit(edit) => !edit.only_prints(),
            Fault(_) | OnNode(NodeAction::StaticPod(_)) => true,
            Kubectl(command) => command.is_disruptive(),
            Kops(command) => command.replaces_nodes(),
            OnNode(NodeAction::Kubeadm(command)) => {
                matches!(command, kubeadm::KubeadmCommand::Upgrade(_))
            }
            OnNode(NodeAction::Systemd(command)) => !matches!(command, systemd::SystemdCommand::Reload),
            OnNode(NodeAction::Etcdctl(tool)) => matches!(tool.command, etcdctl::EtcdctlCommand::Restore { .. }),
            OnNode(NodeAction::File(command)) => matches!(command, NodeFileCommand::EditManifest { .. }),
        }
    }

    /// Whether the command changes only the nodes that it names, or the one on which it runs.
    pub(crate) fn is_local(&self) -> bool {
        matches!(self, OnNode(NodeAction::Systemd(_))) || !self.named_nodes().is_empty()
    }

    pub(crate) fn pod_overrides(&self) -> PodOverrides {
        if let Kops(kops::KopsCommand::RollingUpdate { options, .. }) = self {
            return PodOverrides { skips_drain: options.cloudonly, ..PodOverrides::default() };
        }
        if let Kubectl(command) = self { command.pod_overrides() } else { PodOverrides::default() }
    }

    /// The nodes that a `kubectl cordon`, `uncordon` or `drain` names.
    pub(crate) fn named_nodes(&self) -> &[String] {
        if let Kubectl(kubectl::KubectlCommand::CordonOrDrain(command)) = self { &command.nodes } else { &[] }
    }

    /// Returns the flag that limits how long this runbook command waits, such as `--timeout` for kubectl or
    /// `--drain-timeout` for kOps. `None` for other commands.
    pub(crate) fn timeout_flag(&self) -> Option<&'static str> {
        match self {
            Kubectl(command) if command.is_watch() => Some("--request-timeout"),
            Kubectl(command) => command.has_timeout_flag().then_some("--timeout"),
            Kops(command) => matches!(command, kops::KopsCommand::RollingUpdate { .. }).then_some("--drain-timeout"),
            Nothing | Echo(_) | Sleep(_) | Wait | Fault(_) | NodeList(_) | OnNode(_) | Edit(_) | File(_) => None,
        }
    }

    pub(super) fn only_prints(&self) -> bool {
        matches!(self, Nothing | Echo(_))
    }

    /// Whether this is a kOps command that only previews a change, or validates the cluster without waiting.
    pub(super) fn is_preview(&self) -> bool {
        matches!(self, Kops(command) if command.is_preview())
    }

    /// The `-l` of a node list, or of a kubectl command for nodes.
    pub(super) fn node_selector(&self) -> Option<&Selector> {
        match self {
            NodeList(list) => Some(&list.selector),
            Kubectl(command) => command.node_selector(),
            Nothing | Echo(_) | Sleep(_) | Wait | Fault(_) | Kops(_) | OnNode(_) | Edit(_) | File(_) => None,
        }
    }

    pub(super) fn upgrades(&self) -> bool {
        matches!(
            self,
            Kops(kops::KopsCommand::SetVersion(_) | kops::KopsCommand::Upgrade { .. })
                | OnNode(
                    NodeAction::Apt(apt::AptCommand::Install(_))
                        | NodeAction::Kubeadm(kubeadm::KubeadmCommand::Upgrade(_))
                )
        ) || matches!(self, Kops(command) if command.replaces_nodes())
    }

    /// The newest Kubernetes version that the command sets or installs by name.
    pub(super) fn named_version(&self) -> Option<Version> {
        match self {
            Kops(kops::KopsCommand::SetVersion(version)) => Some(*version),
            Kops(kops::KopsCommand::Upgrade { version, .. }) => *version,
            OnNode(NodeAction::Apt(apt::AptCommand::Install(install))) => install.named_version(),
            OnNode(NodeAction::Kubeadm(kubeadm::KubeadmCommand::Upgrade(upgrade))) => upgrade.version,
            Kops(_) | OnNode(_) | Kubectl(_) | Edit(_) | File(_) | NodeList(_) => None,
            Nothing | Echo(_) | Sleep(_) | Wait | Fault(_) => None,
        }
    }

    pub(super) fn closes_ssh_session(&self) -> bool {
        matches!(self, OnNode(NodeAction::Systemd(systemd::SystemdCommand::Reboot)))
    }
}

#[derive(Clone, Debug)]
struct SleepUntil(Time);

impl RunningCommand for SleepUntil {
    fn poll_for_exit(&mut self, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        context.sleep_until(self.0).then_some(Ok(()))
    }
}

#[derive(Clone, Debug)]
struct AwaitJobs;

impl RunningCommand for AwaitJobs {
    fn poll_for_exit(&mut self, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        (context.state.running_jobs == 0).then_some(Ok(()))
    }
}

#[derive(Clone, Debug)]
struct CommandAwaitingApiResponse {
    request_id: u32,
    /// The output to print if the command's request succeeds. May be empty.
    success_output: String,
    map_api_error: fn(crate::world::store::change::ApiError) -> CommandError,
}

impl RunningCommand for CommandAwaitingApiResponse {
    fn poll_for_exit(&mut self, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        let result = context.turn.answer(self.request_id)?;
        if result.is_ok() && !self.success_output.is_empty() {
            context.print(&self.success_output);
        }
        Some(result.map_err(self.map_api_error))
    }
}
