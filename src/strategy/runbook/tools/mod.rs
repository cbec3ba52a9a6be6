//! The programs that a runbook can call. Each module parses one program's command line and simulates it.

mod apt;
mod arguments;
mod etcdctl;
mod kops;
mod kubeadm;
mod kubectl;
pub(super) mod ssh;
mod systemd;

pub(super) use arguments::UsageError;

use super::context::{
    CommandContext, CommandError, CommandExitResult, CommandStartResult, RunningCommand, command_still_running,
};
use crate::base::{Span, Time};
use crate::config::quantity;
use crate::world::ids::{FaultId, NodeId};
use crate::world::messages::command::Command;
use crate::world::messages::fact::{StepPhase, UpgradeUnit};
use arguments::CommandArguments;

/// The programs that a runbook can call. The error for an unknown command takes its suggestions from this list.
const SUPPORTED_RUNBOOK_PROGRAMS: [&str; 15] = [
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
    "sleep",
    "fault",
    "echo",
    "true",
];

#[derive(Debug)]
pub(crate) enum RunbookAction {
    Nothing,
    Echo(String),
    Sleep(Span),
    Fault(FaultId),
    Kubectl(kubectl::KubectlCommand),
    Kops(kops::KopsCommand),
    /// A command that must run on a node through `ssh`, such as `kubeadm` or `systemctl`.
    OnNode(NodeAction),
}

#[derive(Debug)]
pub(crate) enum NodeAction {
    Kubeadm(kubeadm::KubeadmCommand),
    Apt(apt::AptCommand),
    Systemd(systemd::SystemdCommand),
    Etcdctl(etcdctl::EtcdctlCommand),
}

/// Parses one runbook command. Returns its name, such as `kubectl drain`, and the action to simulate. `has_host` is
/// whether the command runs on a node through `ssh`.
pub(super) fn parse_command(words: &[String], has_host: bool) -> Result<(String, RunbookAction), UsageError> {
    let (program, rest) = words.split_first().map_or(("", words), |(program, rest)| (program.as_str(), rest));
    let mut arguments = CommandArguments::new(program, rest);
    let action = match program {
        "true" | ":" => RunbookAction::Nothing,
        "echo" => RunbookAction::Echo(rest.join(" ")),
        "sleep" => RunbookAction::Sleep(parse_sleep_duration(&mut arguments)?),
        "kubectl" => RunbookAction::Kubectl(kubectl::parse_kubectl(&mut arguments)?),
        "kops" => RunbookAction::Kops(kops::parse_kops(&mut arguments)?),
        "kubeadm" => RunbookAction::OnNode(NodeAction::Kubeadm(kubeadm::parse_kubeadm(&mut arguments)?)),
        "apt" | "apt-get" | "apt-mark" | "apt-cache" => {
            RunbookAction::OnNode(NodeAction::Apt(apt::parse_apt(&mut arguments)?))
        }
        "systemctl" | "reboot" => RunbookAction::OnNode(NodeAction::Systemd(systemd::parse_systemd(&mut arguments)?)),
        "etcdctl" | "etcdutl" => RunbookAction::OnNode(NodeAction::Etcdctl(etcdctl::parse_etcdctl(&mut arguments)?)),
        "exit" | "logout" => {
            let help = "a runbook ends after its last line";
            return Err(UsageError::new("`exit` can only close an `ssh NODE` session", help));
        }
        other => return Err(UsageError::unsupported(other, other, &SUPPORTED_RUNBOOK_PROGRAMS)),
    };
    if !has_host && matches!(action, RunbookAction::OnNode(_)) {
        let help = format!("write `ssh NODE sudo {program} ...`, with quotes around commands that are joined by `&&`");
        return Err(UsageError::new(format!("`{program}` must run on a node"), help));
    }
    Ok((arguments.command_name, action))
}

fn parse_sleep_duration(arguments: &mut CommandArguments) -> Result<Span, UsageError> {
    let text = arguments.take_operands(1..=1, "one duration")?.concat();
    let unit = if text.ends_with(|c: char| c.is_ascii_digit()) { "s" } else { "" };
    quantity::span(&(text + unit)).map_err(|why| UsageError::new("invalid duration for `sleep`", why))
}

impl RunbookAction {
    /// Starts the command. `host` is the node that `ssh` has connected to.
    pub(super) fn start(&self, host: Option<NodeId>, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        match self {
            RunbookAction::Nothing => Ok(None),
            RunbookAction::Echo(text) => {
                context.print(text);
                Ok(None)
            }
            RunbookAction::Sleep(span) => {
                context.enter_phase(UpgradeUnit::Cluster, StepPhase::Soak);
                command_still_running(SleepUntil(context.turn.now() + *span))
            }
            RunbookAction::Fault(fault) => command_still_running(CommandAwaitingResponse {
                request_id: context.turn.give(Command::InjectFault(*fault)),
                on_success: String::new(),
                on_error: CommandError::from_api_error,
            }),
            RunbookAction::Kubectl(command) => command.start(context),
            RunbookAction::Kops(command) => command.start(context),
            RunbookAction::OnNode(command) => {
                let node = host.ok_or_else(|| CommandError::new("the command must run on a node"))?;
                match command {
                    NodeAction::Kubeadm(command) => command.start(node, context),
                    NodeAction::Apt(command) => command.start(node, context),
                    NodeAction::Systemd(command) => command.start(node, context),
                    NodeAction::Etcdctl(command) => command.start(node, context),
                }
            }
        }
    }

    /// Whether the command can cause an outage, for example by evicting pods or replacing nodes.
    pub(crate) fn is_disruptive(&self) -> bool {
        match self {
            RunbookAction::Nothing
            | RunbookAction::Echo(_)
            | RunbookAction::Sleep(_)
            | RunbookAction::OnNode(NodeAction::Apt(_)) => false,
            RunbookAction::Fault(_) => true,
            RunbookAction::Kubectl(command) => command.is_disruptive(),
            RunbookAction::Kops(command) => command.replaces_nodes(),
            RunbookAction::OnNode(NodeAction::Kubeadm(command)) => {
                matches!(command, kubeadm::KubeadmCommand::Upgrade(_))
            }
            RunbookAction::OnNode(NodeAction::Systemd(command)) => !matches!(command, systemd::SystemdCommand::Reload),
            RunbookAction::OnNode(NodeAction::Etcdctl(command)) => {
                matches!(command, etcdctl::EtcdctlCommand::Restore(_))
            }
        }
    }

    /// The nodes that a `kubectl cordon`, `uncordon` or `drain` names.
    pub(crate) fn named_nodes(&self) -> &[String] {
        if let RunbookAction::Kubectl(kubectl::KubectlCommand::CordonOrDrain(command)) = self {
            &command.nodes
        } else {
            &[]
        }
    }

    /// Returns the flag that limits how long this runbook command waits, such as `--timeout` for kubectl or
    /// `--drain-timeout` for kOps. `None` for other commands.
    pub(crate) fn timeout_flag(&self) -> Option<&'static str> {
        match self {
            RunbookAction::Kubectl(command) => command.has_timeout_flag().then_some("--timeout"),
            RunbookAction::Kops(command) => {
                matches!(command, kops::KopsCommand::RollingUpdate { .. }).then_some("--drain-timeout")
            }
            RunbookAction::Nothing
            | RunbookAction::Echo(_)
            | RunbookAction::Sleep(_)
            | RunbookAction::Fault(_)
            | RunbookAction::OnNode(_) => None,
        }
    }

    pub(super) fn closes_ssh_session(&self) -> bool {
        matches!(self, RunbookAction::OnNode(NodeAction::Systemd(systemd::SystemdCommand::Reboot)))
    }
}

#[derive(Clone, Debug)]
struct SleepUntil(Time);

impl RunningCommand for SleepUntil {
    fn step(&mut self, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        context.sleep_until(self.0).then_some(Ok(()))
    }
}

#[derive(Clone, Debug)]
struct CommandAwaitingResponse {
    request_id: u32,
    /// The output to print if the command's request succeeds. May be empty.
    on_success: String,
    on_error: fn(crate::world::store::ApiError) -> CommandError,
}

impl RunningCommand for CommandAwaitingResponse {
    fn step(&mut self, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        let result = context.turn.answer(self.request_id)?;
        if result.is_ok() && !self.on_success.is_empty() {
            context.print(&self.on_success);
        }
        Some(result.map_err(self.on_error))
    }
}
