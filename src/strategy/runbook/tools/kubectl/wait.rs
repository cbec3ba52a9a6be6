//! `kubectl wait`. Source: kubectl `pkg/cmd/wait`. The objects are listed once, at the start.

use std::collections::VecDeque;

use super::selection::{ObjectSelection, ResourceKind, SelectedPods};
use super::static_pods::MirrorPod;
use crate::base::Span;
use crate::strategy::machinery::parts::WATCH_POLL;
use crate::strategy::machinery::rollout::WorkloadRolloutPodCounts;
use crate::strategy::runbook::context::{
    CommandContext, CommandError, CommandExitResult, CommandStartResult, PollScheduleWithDeadline, RunningCommand,
    still_running,
};
use crate::strategy::runbook::tools::arguments::{CommandArguments, UsageError};
use crate::strategy::wait::WaitReason;
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::messages::ReportedState;
use crate::world::spec::RolloutKind;
use crate::world::store::NodeReady;
use KubectlWaitObject::*;

const KUBECTL_WAIT_DEFAULT_TIMEOUT: Span = Span::secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WaitCondition {
    /// The Ready condition of a node or pod has this status.
    Ready(NodeReady),
    /// A Deployment has its minimum number of available pods.
    Available,
    Deleted,
}

impl WaitCondition {
    const fn of_pod(is_ready: bool) -> WaitCondition {
        WaitCondition::Ready(if is_ready { NodeReady::True } else { NodeReady::False })
    }
}

#[derive(Debug)]
pub(crate) struct WaitCommand {
    pub(super) selection: ObjectSelection,
    condition: WaitCondition,
    timeout: Span,
}

pub(super) fn parse_wait(arguments: &mut CommandArguments, namespace: String) -> Result<WaitCommand, UsageError> {
    let text = arguments.take_flag_value(&["--for"])?.unwrap_or_default();
    let (condition, resources): (WaitCondition, &[ResourceKind]) = match text.to_lowercase().trim_end_matches("=true") {
        "condition=ready" => (WaitCondition::Ready(NodeReady::True), &[ResourceKind::Node, ResourceKind::Pod]),
        "condition=ready=false" => (WaitCondition::Ready(NodeReady::False), &[ResourceKind::Node, ResourceKind::Pod]),
        "condition=ready=unknown" => (WaitCondition::Ready(NodeReady::Unknown), &[ResourceKind::Node]),
        "condition=available" => (WaitCondition::Available, &[ResourceKind::Deployment]),
        "delete" => (WaitCondition::Deleted, &[ResourceKind::Pod]),
        _ => {
            let supported = ["condition=Ready", "condition=Available", "delete"];
            return Err(UsageError::unsupported_argument(&format!("kubectl wait --for={text}"), &text, &supported));
        }
    };
    let timeout = arguments.take_duration_flag(&["--timeout"])?.unwrap_or(KUBECTL_WAIT_DEFAULT_TIMEOUT);
    let has_all = arguments.take_bool_flag(&["--all"])?;
    Ok(WaitCommand {
        selection: ObjectSelection::parse(arguments, namespace, resources)?.require_target(has_all)?,
        condition,
        timeout,
    })
}

impl WaitCommand {
    pub(super) fn start(&self, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        let (selection, condition) = (&self.selection, self.condition);
        let objects: VecDeque<KubectlWaitObject> = match (condition, selection.resource) {
            (WaitCondition::Deleted, _) => {
                selection.refuse_static_pods(context)?;
                selection.existing_pods(context)?.into_iter().map(Pod).collect()
            }
            (WaitCondition::Available, _) => selection.workloads(context)?.into_iter().map(Deployment).collect(),
            (WaitCondition::Ready(_), ResourceKind::Node) => selection.nodes(context)?.into_iter().map(Node).collect(),
            (WaitCondition::Ready(_), _) => {
                let SelectedPods { pods, mirrors } = selection.listed_pods(context)?;
                pods.into_iter().map(Pod).chain(mirrors.into_iter().map(Mirror)).collect()
            }
        };
        if objects.is_empty() && condition != WaitCondition::Deleted {
            return Err(CommandError::new("error: no matching resources found"));
        }
        let poll_schedule = PollScheduleWithDeadline::new(context.turn.now(), WATCH_POLL, Some(self.timeout));
        let resource = selection.resource;
        still_running(RunningKubectlWait { resource, objects, condition, poll_schedule })
    }
}

#[derive(Clone, Copy, Debug)]
enum KubectlWaitObject {
    Node(NodeId),
    Pod(PodId),
    Mirror(MirrorPod),
    Deployment(AppId),
}

impl KubectlWaitObject {
    fn name(self, context: &CommandContext<'_, '_, '_>) -> String {
        match self {
            Node(node) => context.node_name(node).to_owned(),
            Pod(pod) => context.pod_name(pod),
            Mirror(pod) => pod.name(context.turn.seen),
            Deployment(app) => context.workload_name(app),
        }
    }

    /// Whether the object meets `condition`. `None` if it no longer exists.
    fn meets_condition(self, condition: WaitCondition, cluster_view: &ReportedState<'_>) -> Option<bool> {
        Some(match self {
            Node(node) => condition == WaitCondition::Ready(cluster_view.node(node)?.ready),
            Pod(pod) => condition == WaitCondition::of_pod(cluster_view.pod(pod)?.ready),
            Mirror(pod) => condition == WaitCondition::of_pod(pod.state(cluster_view).ready),
            Deployment(app) => {
                let (rollout, wanted) = (&cluster_view.spec.apps[app].rollout, cluster_view.pods_wanted(app));
                let recreates = rollout.kind == RolloutKind::Recreate;
                let spare = if recreates { 0 } else { rollout.max_unavailable.of_rounding_down(wanted) };
                WorkloadRolloutPodCounts::count_pods_of(app, cluster_view).available + spare >= wanted
            }
        })
    }
}

#[derive(Clone, Debug)]
struct RunningKubectlWait {
    resource: ResourceKind,
    /// The objects that have not met the condition yet. kubectl waits for them one after another.
    objects: VecDeque<KubectlWaitObject>,
    condition: WaitCondition,
    poll_schedule: PollScheduleWithDeadline,
}

impl RunningCommand for RunningKubectlWait {
    fn poll_for_exit(&mut self, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        let seen = context.turn.seen;
        while let Some(&object) = self.objects.front() {
            let name = object.name(context);
            match if seen.api.is_ok() { object.meets_condition(self.condition, seen) } else { Some(false) } {
                None if self.condition != WaitCondition::Deleted => {
                    return Some(Err(self.resource.not_found_error(&name)));
                }
                None | Some(true) => context.print(format!("{} condition met", self.resource.qualified_name(&name))),
                Some(false) => {
                    let why = format!("timed out waiting for the condition on {}s/{name}", self.resource.singular());
                    let reason = WaitReason::Gate(format!("{name} does not meet the condition"));
                    if !context.keep_waiting(self.poll_schedule, reason) {
                        let error = CommandError::new(format!("error: {why}"));
                        return Some(Err(error.with_suggested_fix("wait with a longer --timeout")));
                    }
                    if let Deployment(app) = object {
                        context.turn.until(WorkloadRolloutPodCounts::count_pods_of(app, seen).next_available_at);
                    }
                    return None;
                }
            }
            self.objects.pop_front();
        }
        Some(Ok(()))
    }
}
