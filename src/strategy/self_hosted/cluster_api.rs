//! Cluster API upgrades: the KubeadmControlPlane first, then the MachineDeployments.

use crate::base::{IntOrPercent, Span};
use crate::config::constructors::int_or_percent_setting;
use crate::config::{CatalogEntry, SettingValues, settings};
use crate::strategy::checks::setting_checks::warn_progress;
use crate::strategy::drain::settings::{DrainSettings, SkipWait};
use crate::strategy::entry::descriptor::{Descriptor, PoolTool, Role};
use crate::strategy::entry::start::{START, START_DELAY};
use crate::strategy::entry::{StrategyEntry, TargetVersionUse};
use crate::strategy::machinery::parts::{WATCH_POLL, node_ready, surge_first, surge_plus_unavailable};
use crate::strategy::machinery::*;

pub(crate) static CLUSTER_API: StrategyEntry = StrategyEntry {
    entry: &CLUSTER_API_CATALOG_ENTRY,
    build: |values| Box::new(PlanExecutor::new(cluster_api_upgrade_plan(values))),
    target: TargetVersionUse::Needed,
    hides_etcd: false,
};

pub(crate) static DESCRIPTOR: Descriptor = Descriptor {
    uses_kubeadm: true,
    roles: &[
        (Role::Workers, MAX_UNAVAILABLE.key),
        (Role::Workers, MAX_SURGE.key),
        (Role::Surge, MAX_SURGE.key),
        (Role::DrainTimeout, NODE_DRAIN_TIMEOUT.key),
    ],
    // Cluster API forbids maxSurge 0 with maxUnavailable 0, but its own defaults can produce that pair, so only warn
    // about it. Source: cluster-api api/v1beta1/machinedeployment_types.go.
    check: |values, _| vec![warn_progress(values, MAX_SURGE, MAX_UNAVAILABLE, "Cluster API")],
    pool_keys: &[MAX_SURGE.key, MAX_UNAVAILABLE.key, MIN_READY_SECONDS.key, NODE_DRAIN_TIMEOUT.key],
    pool_tool: Some(PoolTool::Plan(|values| PlanExecutor::new(cluster_api_upgrade_plan(values)))),
    ..Descriptor::new(&CLUSTER_API)
};

/// Interval between drain retries. Source: cluster-api core/reconcilers/machine/machine_controller.go,
/// drainRetryInterval.
const CAPI_DRAIN_RETRY_INTERVAL: Span = Span::secs(20);
/// On an unreachable node, the drain stops waiting for a pod this long after its deletion. Source: cluster-api
/// core/reconcilers/machine/machine_controller.go, drainNode.
const UNREACHABLE_DELETION_TIMEOUT: Span = Span::secs(1);
/// Interval between preflight checks. Source: cluster-api controlplane/kubeadm, preflightFailedRequeueAfter.
const CAPI_PREFLIGHT_CHECK_INTERVAL: Span = Span::secs(15);
/// Delay before a failed reconcile is retried. Estimate: roughly the middle of controller-runtime's exponential
/// backoff.
const CAPI_RECONCILE_RETRY_DELAY: Span = Span::secs(10);

/// Retry interval while removing an etcd member is unsafe. Source: cluster-api controlplane/kubeadm,
/// deleteRequeueAfter.
const MEMBER_REMOVAL_RETRY: Span = Span::secs(30);

static CLUSTER_API_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "cluster-api",
    about: "Cluster API: replaces control-plane nodes one at a time after preflight checks, then rolls each \
            MachineDeployment. Waits indefinitely by default.",
    details: "Cluster API replaces control-plane nodes one at a time. With `control_plane_max_surge = 1`, a new \
         control-plane node joins first, in the zone of the node it replaces. kubeadm adds its etcd member as a \
         voter up to Kubernetes 1.28, and as a learner that is later promoted from 1.29. Preflight checks run every \
         15 s, with no timeout, until every control-plane Machine, static pod and etcd member is healthy.\n\nOne old \
         node is then removed. If it is the etcd leader, leadership moves to the newest node. The node is cordoned \
         and drained, with retries every 20 s. Its etcd member is removed once the other members have a healthy \
         majority without it (checked every 30 s, with no timeout), and only then is the Machine deleted. The number \
         of healthy etcd voters therefore never drops below the control plane's replica count. With \
         `control_plane_max_surge = 0`, the old node is removed first, so etcd has one voter fewer until the new \
         node has joined.\n\nEach MachineDeployment then rolls like a Deployment: up to `max_surge` new Machines are \
         created and must be Ready for `min_ready_seconds`, then an old one is cordoned and drained. Drains have no \
         timeout unless `node_drain_timeout` is set; when it expires, the Machine is deleted with its remaining \
         pods. A blocked upgrade waits; it is never aborted or rolled back.\n\nNot simulated: remediation by a \
         MachineHealthCheck.",
    settings: CLUSTER_API_SETTINGS,
    sources: &[
        "cluster-api core/reconcilers/machinedeployment, machine, machineset",
        "cluster-api controlplane/kubeadm/reconcilers/kubeadmcontrolplane",
    ],
};

const ROLLOUT_CITATION: &str =
    "cluster-api core/reconcilers/machinedeployment/machinedeployment_rollout_rollingupdate.go";
const MACHINE_CITATION: &str = "cluster-api core/reconcilers/machine/machine_controller.go";

settings! { static CLUSTER_API_SETTINGS = [
    START,
    CONTROL_PLANE_MAX_SURGE: u64 = count(
        "control_plane_max_surge",
        (0, 1),
        "1",
        "nodes",
        "Number of new control-plane nodes that join before an old one is removed (KubeadmControlPlane maxSurge). 0 \
         requires at least three control-plane nodes.",
        "cluster-api controlplane/kubeadm api, rollout.strategy.rollingUpdate.maxSurge",
    ),
    MAX_SURGE: IntOrPercent = int_or_percent_setting(
        "max_surge",
        "1",
        "Maximum number of extra Machines in a MachineDeployment during the rollout (maxSurge). Percentages round up.",
        ROLLOUT_CITATION,
    ),
    MAX_UNAVAILABLE: IntOrPercent = int_or_percent_setting(
        "max_unavailable",
        "0",
        "Maximum number of Machines in a MachineDeployment that may be unavailable during the rollout \
         (maxUnavailable). Percentages round down.",
        ROLLOUT_CITATION,
    ),
    MIN_READY_SECONDS: Span = span_setting(
        "min_ready_seconds",
        "\"0s\"",
        "Time for which a new Machine must be Ready before it counts as available (minReadySeconds).",
        ROLLOUT_CITATION,
    ),
    NODE_DRAIN_TIMEOUT: Span = span_setting(
        "node_drain_timeout",
        "\"0s\"",
        "Maximum time to drain a node before its Machine is deleted with the remaining pods (nodeDrainTimeout). 0s \
         waits indefinitely.",
        MACHINE_CITATION,
    ),
]}

fn cluster_api_upgrade_plan(values: &SettingValues) -> Plan {
    let timeout = values.nonzero(NODE_DRAIN_TIMEOUT);
    let skip_wait = Some(SkipWait { after: UNREACHABLE_DELETION_TIMEOUT, unreachable: true });
    let how = DrainSettings {
        retry: CAPI_DRAIN_RETRY_INTERVAL,
        poll_interval: CAPI_DRAIN_RETRY_INTERVAL,
        timeout,
        skip_wait,
        ..DrainSettings::new()
    };
    let drain = Step::Drain(Drain { how, on_deadline: OnDeadline::GoOn });
    let preflight = Gate::of(vec![Condition::ControlPlane], CAPI_PREFLIGHT_CHECK_INTERVAL);
    let masters = control_plane_steps(values.get(CONTROL_PLANE_MAX_SURGE), &preflight, &drain);
    let (surge, unavailable) = (values.get(MAX_SURGE), values.get(MAX_UNAVAILABLE));
    let min_ready = values.get(MIN_READY_SECONDS);
    // To approximate minReadySeconds, require the node to be Ready in two checks that are `min_ready` apart.
    let times = if min_ready.is_zero() { 1 } else { 2 };
    let ready = Gate { times, again: min_ready, ..node_ready(WATCH_POLL) };
    let workers = vec![
        surge_first(surge, ready.clone()),
        Step::Cordon,
        drain,
        Step::Transition(Transition::Replace),
        Step::Gate(ready),
    ];
    let on_error =
        OnError { quorum: ErrorAction::Retry(MEMBER_REMOVAL_RETRY), ..OnError::retries(CAPI_RECONCILE_RETRY_DELAY) };
    let masters = Stage { on_error, ..Stage::of("control plane", Groups::Masters, masters) };
    let workers = Stage {
        skips_gone: true,
        before: Some(preflight),
        pace: surge_plus_unavailable(surge, unavailable),
        on_error: OnError::retries(CAPI_RECONCILE_RETRY_DELAY),
        ..Stage::of("machine deployments", Groups::Workers, workers)
    };
    Plan::of(values.get(START_DELAY), vec![masters, workers])
}

/// Returns the steps that replace one control-plane node. The new node joins before the old one leaves, or afterwards
/// if `max_surge` is 0.
fn control_plane_steps(max_surge: u64, preflight: &Gate, drain: &Step) -> Vec<Step> {
    let add_node = Step::Surge { most: Amount::count(1), until: node_ready(WATCH_POLL) };
    let others = Gate::of(vec![Condition::OtherMasters], CAPI_PREFLIGHT_CHECK_INTERVAL);
    let removal = vec![
        Step::MoveLeader,
        Step::Cordon,
        drain.clone(),
        Step::Gate(Gate::of(vec![Condition::MemberRemovable], MEMBER_REMOVAL_RETRY)),
        Step::RemoveMember,
        Step::Deregister,
    ];
    let before_removal = if max_surge > 0 { vec![add_node.clone(), Step::Gate(others)] } else { Vec::new() };
    let after_removal = match max_surge {
        0 => vec![Step::Transition(Transition::Retire), add_node],
        _ => vec![Step::Transition(Transition::Replace)],
    };
    let checked = || vec![Step::Gate(preflight.clone())];
    [checked(), before_removal, removal, after_removal, checked()].concat()
}

/// Returns an error message if Cluster API's webhook would reject these settings for a cluster with `masters`
/// control-plane nodes.
pub(crate) fn webhook_error(values: &SettingValues, masters: u32) -> Option<String> {
    let scales_in = values.get(CONTROL_PLANE_MAX_SURGE) == 0;
    (scales_in && masters < MIN_NODES_WITHOUT_SURGE).then(|| {
        format!(
            "control_plane_max_surge = 0 requires at least {MIN_NODES_WITHOUT_SURGE} control-plane \
             nodes, but the cluster has {masters}: Cluster API would remove a node before adding its replacement"
        )
    })
}

/// Minimum number of control-plane nodes for a rollout with maxSurge 0. Source: cluster-api controlplane/kubeadm
/// webhook, validateRolloutStrategy.
const MIN_NODES_WITHOUT_SURGE: u32 = 3;

/// The key of the setting that must become 0 for a control plane of `masters` nodes to roll without an extra node.
/// `None` if it already is, if it cannot, or if `values` are those of another tool.
pub(crate) fn optional_plane_surge(values: &SettingValues, masters: u32) -> Option<&'static str> {
    let surge = values.find::<u64>(CONTROL_PLANE_MAX_SURGE.key)?;
    (surge > 0 && masters >= MIN_NODES_WITHOUT_SURGE).then_some(CONTROL_PLANE_MAX_SURGE.key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::strategy::tests::harness::{StrategyHarness, cluster_spec, time_at_secs};

    fn index_of_log_line(harness: &StrategyHarness, line_prefix: &str) -> usize {
        let begins = |(_, line): &(crate::base::Time, String)| line.starts_with(line_prefix);
        harness.log.iter().position(begins).unwrap_or_else(|| panic!("no {line_prefix}"))
    }

    // The control plane scales up and then down, one node at a time. Source: cluster-api
    // controlplane/kubeadm/reconcilers/kubeadmcontrolplane.
    #[test]
    fn new_control_plane_node_joins_before_the_old_member_and_instance_are_removed() {
        let mut harness =
            StrategyHarness::new(cluster_spec(3, 0), (CLUSTER_API.build)(&CLUSTER_API_CATALOG_ENTRY.defaults()));
        harness.run_until(time_at_secs(7_200));
        assert_eq!(harness.upgrade_result(), Ok(()));
        let order = [
            "order grow masters",
            "order move leader from 1 to 4",
            "order cordon master-1",
            "order remove member 1",
            "order deregister server 1",
            "order retire master-1",
        ];
        assert!(order.map(|order| index_of_log_line(&harness, order)).is_sorted());
        assert_eq!(harness.etcd_members.members().map(|member| member.0).collect::<Vec<_>>(), [3, 4, 5]);
        assert_eq!(harness.times_logged("order grow masters").len(), 3);
    }
}
