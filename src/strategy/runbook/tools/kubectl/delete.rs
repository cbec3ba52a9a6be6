//! `kubectl delete pod`, which bypasses PodDisruptionBudgets. Source: kubectl `pkg/cmd/delete/delete.go`.

use std::collections::VecDeque;

use super::delete_node;
use super::drain::duration_from_seconds_flag;
use super::fields::FieldSelector;
use super::kinds::ResourceKind;
use super::selection::ObjectSelection;
use super::static_pods::{MirrorPod, SYSTEM_NAMESPACE};
use crate::base::Span;
use crate::strategy::actor::wait::WaitReason;
use crate::strategy::machinery::parts::WATCH_POLL;
use crate::strategy::runbook::context::{
    CommandContext, CommandError, CommandExitResult, CommandStartResult, PollScheduleWithDeadline, RunningCommand,
    still_running,
};
use crate::strategy::runbook::tools::arguments::{CommandArguments, UsageError};
use crate::world::ids::PodId;
use crate::world::messages::command::Command;
use crate::world::store::change::ApiError;

/// The pod grace period of `kubectl delete --now`, and of `--grace-period=0` without `--force`.
const KUBECTL_NOW_GRACE_PERIOD: Span = Span::secs(1);

#[derive(Debug)]
pub(crate) struct DeleteCommand {
    pub(super) selection: ObjectSelection,
    /// Overrides the pods' grace period. Zero removes a Pod object at once.
    pub(super) grace_period: Option<Span>,
    fields: FieldSelector,
    waits: bool,
    timeout: Option<Span>,
    ignores_missing: bool,
}

pub(super) fn parse_delete(arguments: &mut CommandArguments, namespace: String) -> Result<DeleteCommand, UsageError> {
    let given = duration_from_seconds_flag(arguments.take_integer_flag("--grace-period")?);
    let given = arguments.take_bool_flag(&["--now"])?.then_some(KUBECTL_NOW_GRACE_PERIOD).or(given);
    let grace = match (arguments.take_bool_flag(&["--force"])?, given) {
        (true, None | Some(Span::ZERO)) => Some(Span::ZERO),
        (true, Some(_)) => {
            return Err(UsageError::new("--force cannot have a grace period above 0", "remove one of the flags"));
        }
        (false, given) => given.map(|grace| grace.max(KUBECTL_NOW_GRACE_PERIOD)),
    };
    let waits = arguments.take_optional_bool(&["--wait"])?.unwrap_or(true);
    let timeout = arguments.take_duration_flag(&["--timeout"])?.filter(|timeout| !timeout.is_zero());
    let (ignores_missing, has_all) =
        (arguments.take_bool_flag(&["--ignore-not-found"])?, arguments.take_bool_flag(&["--all"])?);
    let fields = arguments.take_flag_value(&["--field-selector"])?.unwrap_or_default();
    let fields = FieldSelector::parse(&fields, &[ResourceKind::Pod])?;
    let selection = ObjectSelection::parse(arguments, namespace, &[ResourceKind::Pod, ResourceKind::Node])?;
    if !fields.is_empty() && selection.resource == ResourceKind::Node {
        return Err(UsageError::new("--field-selector is not supported for nodes", "use their names, or -l"));
    }
    if !fields.is_empty() && (has_all || !selection.names.is_empty()) {
        return Err(UsageError::new("--field-selector cannot be combined with names or --all", "remove one of them"));
    }
    let selection = selection.require_target(has_all || !fields.is_empty())?;
    Ok(DeleteCommand { selection, grace_period: grace, fields, waits, timeout, ignores_missing })
}

/// The length of the random suffix in a pod's name. Source: kubernetes apiserver pkg/storage/names, `randomLength`.
const POD_NAME_SUFFIX_LENGTH: usize = 5;

fn has_random_pod_name_suffix(pod_name: &str) -> bool {
    pod_name.rsplit_once('-').is_some_and(|(_, suffix)| suffix.len() == POD_NAME_SUFFIX_LENGTH)
}

impl DeleteCommand {
    /// Deleting a mirror pod leaves its static pod running. Source: Kubernetes documentation, "Create static Pods".
    fn names_only_mirror_pods(&self, context: &CommandContext<'_, '_, '_>) -> bool {
        let cluster = context.turn.seen;
        let is_mirror = |name: &String| MirrorPod::all(cluster).iter().any(|pod| pod.name(cluster) == *name);
        let names = &self.selection.names;
        self.selection.namespace.as_deref() == Some(SYSTEM_NAMESPACE)
            && !names.is_empty()
            && names.iter().all(is_mirror)
    }

    pub(super) fn start(&self, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        if self.selection.resource == ResourceKind::Node {
            return delete_node::start(&self.selection, self.ignores_missing, context);
        }
        if self.names_only_mirror_pods(context) {
            context.require_api_available()?;
            self.selection.names.iter().for_each(|name| context.print(format!("pod \"{name}\" deleted")));
            return Ok(None);
        }
        self.selection.refuse_static_pods(context)?;
        let pods = self.selection.existing_pods(&self.fields, context)?;
        if pods.is_empty() && !self.fields.is_empty() {
            context.print("No resources found");
        }
        if self.selection.names.iter().any(|name| has_random_pod_name_suffix(name))
            && self.selection.pods(context).is_err()
        {
            let failure =
                CommandError::not_simulated("simulated pods are numbered, as in web-0, and have no random suffix");
            return Err(failure
                .with_suggested_fix("use -l app=NAME, or a name that `kubectl get pods` shows in `rollproof shell`"));
        }
        // If a named pod does not exist, kubectl still deletes the other pods and reports the error at the end.
        let not_found_error = self.selection.pods(context).err().filter(|_| !self.ignores_missing);
        still_running(RunningPodDelete {
            grace_period: self.grace_period,
            to_await: if self.waits { pods.clone() } else { Vec::new() },
            to_delete: pods.into(),
            request_id: None,
            poll_schedule: PollScheduleWithDeadline::new(context.turn.now(), WATCH_POLL, self.timeout),
            not_found_error,
        })
    }
}

#[derive(Clone, Debug)]
struct RunningPodDelete {
    grace_period: Option<Span>,
    to_delete: VecDeque<PodId>,
    /// The ID of the request for the first pod in `to_delete`, once it is sent.
    request_id: Option<u32>,
    /// The pods that must be gone before `kubectl delete` returns.
    to_await: Vec<PodId>,
    poll_schedule: PollScheduleWithDeadline,
    /// The NotFound error to report if the command names a pod that does not exist.
    not_found_error: Option<CommandError>,
}

impl RunningCommand for RunningPodDelete {
    fn poll_for_exit(&mut self, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        while let Some(&pod) = self.to_delete.front() {
            let command = Command::Delete { pod, grace: self.grace_period };
            let request_id = *self.request_id.get_or_insert_with(|| context.turn.give(command));
            match context.turn.answer(request_id)? {
                Ok(()) | Err(ApiError::NotFound) => {}
                Err(error) => return Some(Err(CommandError::from_api_error(error))),
            }
            let how = if self.grace_period == Some(Span::ZERO) { "force deleted" } else { "deleted" };
            context.print(format!("pod \"{}\" {how}", context.pod_name(pod)));
            self.request_id = None;
            self.to_delete.pop_front();
        }
        if let Some(not_found_error) = self.not_found_error.take() {
            return Some(Err(not_found_error));
        }
        let cluster = context.turn.seen;
        self.to_await.retain(|pod| cluster.api.is_err() || cluster.pod(*pod).is_some());
        let Some(&pod) = self.to_await.first() else { return Some(Ok(())) };
        let timed_out = format!("error: timed out waiting for the condition on pods/{}", context.pod_name(pod));
        (!context.keep_waiting(self.poll_schedule, WaitReason::Terminating { pod }))
            .then(|| Err(CommandError::new(timed_out)))
    }
}
