//! Why an upgrade has not completed: as values for the diagnosis, and in words for the reader.

use super::pre_upgrade_problems;
use crate::base::words::mentions;
use crate::base::{Collect, Id, Time};
use crate::sim::result::outcome::StopCauses;
use crate::strategy::actor::step_failure::StepFailure;
use crate::strategy::actor::wait::WaitReason;
use crate::world::cluster::World;
use crate::world::components::api::admission::WebhookRejection;
use crate::world::ids::{AppId, PodId};
use crate::world::messages::fact::LossCause;
use crate::world::store::change::ApiError;

/// What holds the upgrade up now. `setbacks` are the failed steps that the tool has not overcome.
pub(in crate::sim) fn find_causes(setbacks: &[StepFailure], world: &World) -> StopCauses {
    let launches = world.cloud().refused().iter();
    let launches = launches.filter_map(|launch| StepFailure::of_launch(launch.why));
    let mut causes = StopCauses::default();
    let mut denied = Vec::new();
    for step_failure in setbacks.iter().copied().chain(launches) {
        match step_failure {
            StepFailure::Eviction(_, _, ApiError::SeveralBudgets) => causes.has_pdb = true,
            StepFailure::UnsatisfiablePdb => {
                causes.has_pdb = true;
                causes.fails_pdb_check = true;
            }
            StepFailure::Eviction(_, pod, ApiError::Webhook) => denied.push(pod),
            StepFailure::Eviction(..) => {}
            StepFailure::Api(_) => causes.has_api_error = true,
            StepFailure::Shutdown(_, pod) => causes.slow_workloads.push(world.store().pods().app(pod)),
            StepFailure::Quota => causes.lacks_quota = true,
            StepFailure::NoHost => causes.lacks_host = true,
            StepFailure::FullSubnet(index) => causes.full_subnet = causes.full_subnet.or(Some(index)),
            StepFailure::RequestedRollback => causes.is_requested = true,
        }
    }
    // An operator may have moved the pod after the tool gave up on it.
    let matters = |pod: PodId| world.store().pods().now(pod).is_live() || denied.contains(&pod);
    causes.denial = world.denied_evictions().find(|(_, pod)| matters(*pod));
    causes
}

/// Describes which writes an admission webhook rejects, and why.
pub(in crate::sim) fn describe_webhook_rejection(refusing: &WebhookRejection, world: &World) -> String {
    let spec = &world.spec().webhooks[refusing.webhook];
    let (operation, resource) = refusing.write;
    let app = &world.spec().apps[spec.app].name;
    let why = match refusing.loss {
        LossCause::NoEndpoint => format!("its backend {app} has no ready pods"),
        loss => format!("its backend {app} is not responding ({})", loss.name()),
    };
    format!("admission webhook {} (failurePolicy: Fail) rejects {operation} {resource}: {why}", spec.name)
}

/// A blocked upgrade's message lists failed instance launches for at most this many node groups.
const MAX_NODE_GROUPS_IN_MESSAGE: usize = 2;

/// Appends to `blocker_message`, which says why the upgrade is stuck, the root causes that it does not mention yet: a
/// Pending pod, an exceeded quota, failed instance launches (one per node group) and rejecting admission webhooks.
pub(in crate::sim) fn append_root_causes(blocker_message: String, stop: &StopCauses, world: &World) -> String {
    let refused = world.cloud().refused();
    let first_of_its_group = |at: &usize| !refused[..*at].iter().any(|other| other.pool == refused[*at].pool);
    let reason = |at: usize| world.store().layout().describe_launch_failure(refused[at].why);
    let is_unreported = |at: &usize| !mentions(&blocker_message, &reason(*at));
    let describe = |at: usize| {
        let group = refused[at].pool.map_or("the control plane", |pool| &world.spec().pools[pool].name);
        format!("; cannot launch a node for {group} in zone {}: {}", refused[at].zone.0 + 1, reason(at))
    };
    let unreported = (0..refused.len()).filter(first_of_its_group).filter(is_unreported);
    let launches: String = unreported.map(describe).take(MAX_NODE_GROUPS_IN_MESSAGE).collect();
    let pending_pod = describe_first_pending_pod(world.spec().apps.ids(), world)
        .filter(|pending| !mentions(&blocker_message, pending));
    let hooks = world.api().refusing().map(|refusing| describe_webhook_rejection(refusing, world));
    let hooks: String =
        hooks.filter(|hook| !mentions(&blocker_message, hook)).map(|hook| format!("; {hook}")).collect();
    let quota = world.spec().apps.ids().find_map(|app| pre_upgrade_problems::describe_exceeded_quota(world, app));
    let causes: String = pending_pod.into_iter().chain(quota).map(|cause| format!("; {cause}")).collect();
    let denial = stop.denial.map(|(webhook, pod)| {
        let name = &world.spec().webhooks[webhook].name;
        format!("; admission webhook {name} denied the eviction of pod {}", world.store().pod_label(pod, world.spec()))
    });
    blocker_message + &causes + &launches + &hooks + &denial.unwrap_or_default()
}

pub(in crate::sim) fn describe_first_pending_pod(apps: impl Iterator<Item = AppId>, world: &World) -> Option<String> {
    let mut pods = apps.flat_map(|app| world.store().pods_of(app).iter().copied());
    let (pod, why) = pods.find_map(|pod| Some((pod, world.why_pending(pod)?)))?;
    Some(format!("pod {} is Pending: {why}", world.store().pod_label(pod, world.spec())))
}

/// Returns ", because ..." to explain the first Pending pod under one of `app`'s PodDisruptionBudgets. Empty if there
/// is no such pod.
fn pending_pod_clause(app: AppId, world: &World) -> String {
    let budgets = world.store().budgets_of(app).iter();
    let apps = budgets.flat_map(|budget| world.spec().budgets[budget.index()].apps.iter().copied());
    describe_first_pending_pod(apps, world).map_or(String::new(), |waiting| format!(", because {waiting}"))
}

/// The names of the PodDisruptionBudgets that select a workload's pods.
pub(in crate::sim) fn pdb_names(app: AppId, world: &World) -> String {
    let (spec, store) = (world.spec(), world.store());
    let budgets = store.budgets_of(app).iter().map(|budget| &spec.budgets[budget.index()]);
    budgets.map(|budget| spec.pdb_name(budget)).collect_vec().join(", ")
}

pub(in crate::sim) fn describe_wait_reason(wait_reason: &WaitReason, world: &World) -> String {
    let label = |pod: PodId| (world.store().pod_label(pod, world.spec()), world.store().pods().now(pod));
    match wait_reason {
        WaitReason::BudgetSpent { pod } => {
            let is_operators = world.store().check_operator_pdb(*pod).is_err();
            let (pod, object) = label(*pod);
            if is_operators {
                return format!("the operator's PodDisruptionBudget blocks eviction of pod {pod}");
            } else if world.store().budgets_of(object.app).is_empty() {
                return format!("the eviction of pod {pod} was refused");
            }
            let pending = pending_pod_clause(object.app, world);
            format!("PodDisruptionBudget {} blocks eviction of pod {pod}{pending}", pdb_names(object.app, world))
        }
        WaitReason::SeveralBudgets { pod } => {
            format!("pod {} cannot be evicted because more than one PodDisruptionBudget selects it", label(*pod).0)
        }
        WaitReason::Terminating { pod } => format!("pod {} is still terminating", label(*pod).0),
        WaitReason::Gate(what) => format!("health check has not passed: {what}"),
        WaitReason::Annotation(wait_reason) => wait_reason.clone(),
        WaitReason::ApiSilent => "the API server is not responding".to_owned(),
        WaitReason::Pause => "the upgrade tool is in a timed wait".to_owned(),
        WaitReason::WindowClosed { opens } => {
            format!("the maintenance window is closed until {} into the run", opens.since(Time::ZERO))
        }
        WaitReason::Several(part) => {
            part.blocked().iter().map(|wait_reason| describe_wait_reason(wait_reason, world)).collect_vec().join("; ")
        }
    }
}
