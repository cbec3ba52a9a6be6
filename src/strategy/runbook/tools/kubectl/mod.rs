//! Simulates the `kubectl` commands of a runbook. Source: the commands of the same names in kubectl `pkg/cmd`.

mod delete;
mod describe;
mod drain;
mod events;
mod fields;
mod get;
mod rollout;
mod scale;
mod selection;
mod static_pods;
mod wait;

use super::arguments::{CommandArguments, UsageError};
use crate::config::selector::Selector;
use crate::strategy::runbook::cluster::{DEFAULT_NAMESPACE, oldest_api_server_version};
use crate::strategy::runbook::context::{CommandContext, CommandStartResult};

#[derive(Debug)]
pub(crate) enum KubectlCommand {
    Version,
    Get(get::GetCommand),
    Describe(describe::DescribeCommand),
    Scale(scale::ScaleCommand),
    CordonOrDrain(Box<drain::CordonOrDrainCommand>),
    Delete(delete::DeleteCommand),
    Rollout(rollout::RolloutCommand),
    Wait(wait::WaitCommand),
}

pub(super) fn parse_kubectl(arguments: &mut CommandArguments) -> Result<KubectlCommand, UsageError> {
    arguments.skip_flags_with_values(&["--context", "--kubeconfig"])?;
    let namespace = arguments.take_flag_value(&["--namespace", "-n"])?.unwrap_or_else(|| DEFAULT_NAMESPACE.to_owned());
    let verbs = ["get", "describe", "cordon", "uncordon", "drain", "delete", "scale", "rollout", "wait", "version"];
    Ok(match arguments.take_subcommand(&verbs)? {
        "version" => arguments.expect_end().map(|()| KubectlCommand::Version)?,
        "get" => KubectlCommand::Get(get::parse_get(arguments, namespace)?),
        "describe" => KubectlCommand::Describe(describe::parse_describe(arguments, namespace)?),
        "scale" => KubectlCommand::Scale(scale::parse_scale(arguments, namespace)?),
        "delete" => KubectlCommand::Delete(delete::parse_delete(arguments, namespace)?),
        "rollout" => KubectlCommand::Rollout(rollout::parse_rollout(arguments, namespace)?),
        "wait" => KubectlCommand::Wait(wait::parse_wait(arguments, namespace)?),
        verb => KubectlCommand::CordonOrDrain(Box::new(drain::parse_drain(arguments, verb)?)),
    })
}

impl KubectlCommand {
    pub(super) fn start(&self, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        context.require_api_available()?;
        match self {
            KubectlCommand::Version => {
                context.print(format!("Server Version: v{}", oldest_api_server_version(context.turn.seen)));
                Ok(None)
            }
            KubectlCommand::Get(command) => command.print(context).map(|()| None),
            KubectlCommand::Describe(command) => command.print(context).map(|()| None),
            KubectlCommand::Scale(command) => command.start(context),
            KubectlCommand::CordonOrDrain(command) => command.start(context),
            KubectlCommand::Delete(command) => command.start(context),
            KubectlCommand::Rollout(command) => command.start(context),
            KubectlCommand::Wait(command) => command.start(context),
        }
    }

    pub(super) fn node_selector(&self) -> Option<&Selector> {
        match self {
            Self::Version | Self::Scale(_) | Self::Delete(_) | Self::Rollout(_) => None,
            Self::CordonOrDrain(command) => command.selector.as_ref(),
            Self::Get(command) => command.selections.first()?.node_selector(),
            Self::Describe(command) => command.0.node_selector(),
            Self::Wait(command) => command.selection.node_selector(),
        }
    }

    pub(super) fn is_disruptive(&self) -> bool {
        match self {
            KubectlCommand::Version | KubectlCommand::Get(_) | KubectlCommand::Wait(_) => false,
            KubectlCommand::Describe(_) => false,
            KubectlCommand::CordonOrDrain(command) => command.drains(),
            KubectlCommand::Delete(_) | KubectlCommand::Scale(_) => true,
            KubectlCommand::Rollout(command) => command.is_restart,
        }
    }

    pub(super) fn pod_overrides(&self) -> PodOverrides {
        match self {
            Self::Version | Self::Get(_) | Self::Wait(_) | Self::Rollout(_) => PodOverrides::default(),
            Self::Describe(_) => PodOverrides::default(),
            Self::Scale(command) => PodOverrides { scales_to_zero: command.replicas == 0, ..PodOverrides::default() },
            Self::CordonOrDrain(command) => command.settings().map_or_else(PodOverrides::default, |drain| {
                PodOverrides { disables_eviction: drain.past_budgets, grace: drain.grace, ..PodOverrides::default() }
            }),
            Self::Delete(command) => {
                PodOverrides { deletes: true, grace: command.grace_period, ..PodOverrides::default() }
            }
        }
    }

    /// Whether the command waits for the cluster, and therefore has a `--timeout` flag.
    pub(super) fn has_timeout_flag(&self) -> bool {
        match self {
            KubectlCommand::Version | KubectlCommand::Get(_) => false,
            KubectlCommand::Describe(_) | KubectlCommand::Scale(_) => false,
            KubectlCommand::CordonOrDrain(command) => command.drains(),
            KubectlCommand::Delete(_) | KubectlCommand::Wait(_) => true,
            KubectlCommand::Rollout(command) => !command.is_restart,
        }
    }
}

/// The ways in which a command overrides what a workload has set up to protect its pods.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PodOverrides {
    /// The command is a drain with `--disable-eviction`.
    pub(crate) disables_eviction: bool,
    /// The command is a kOps rolling update with `--cloudonly`.
    pub(crate) skips_drain: bool,
    /// The command is `kubectl delete`.
    pub(crate) deletes: bool,
    /// The command is `kubectl scale --replicas=0`.
    pub(crate) scales_to_zero: bool,
    /// The grace period that replaces the pods' own.
    pub(crate) grace: Option<crate::base::Span>,
}
