//! Gardener: machine-controller-manager's rolling update of worker pools.

use crate::base::{IntOrPercent, Span};
use crate::config::constructors::int_or_percent_setting;
use crate::config::{CatalogEntry, SettingValues, settings};
use crate::strategy::checks::setting_checks::check_progress;
use crate::strategy::drain::settings::{DrainSettings, PdbBypass};
use crate::strategy::entry::descriptor::{Descriptor, PoolTool, Role};
use crate::strategy::entry::start::{START, START_DELAY};
use crate::strategy::entry::{StrategyEntry, TargetVersionUse};
use crate::strategy::machinery::parts::{
    WATCH_POLL, managed_control_plane, node_ready, surge_first, surge_plus_unavailable,
};
use crate::strategy::machinery::*;

pub(crate) static GARDENER_MCM: StrategyEntry = StrategyEntry {
    entry: &GARDENER_MCM_CATALOG_ENTRY,
    build: |values| Box::new(executor(values)),
    target: TargetVersionUse::Needed,
    hides_etcd: true,
};

pub(crate) static DESCRIPTOR: Descriptor = Descriptor {
    roles: &[
        (Role::Workers, MAX_UNAVAILABLE.key),
        (Role::Workers, MAX_SURGE.key),
        (Role::Surge, MAX_SURGE.key),
        (Role::DrainDeadline, MACHINE_DRAIN_TIMEOUT.key),
        (Role::DrainRetries(EVICTION_RETRY_INTERVAL), MAX_EVICT_RETRIES.key),
    ],
    // Source: gardener/gardener pkg/api/core/validation/shoot.go.
    check: |values, _| vec![check_progress(values, MAX_SURGE, MAX_UNAVAILABLE, "Gardener")],
    pool_keys: &[
        MAX_SURGE.key,
        MAX_UNAVAILABLE.key,
        MACHINE_CREATION_TIMEOUT.key,
        MACHINE_DRAIN_TIMEOUT.key,
        MAX_EVICT_RETRIES.key,
    ],
    pool_tool: Some(PoolTool::Plan(executor)),
    ..Descriptor::new(&GARDENER_MCM)
};

/// Interval between retries of a blocked eviction. Source: machine-controller-manager pkg/util/provider/drain/drain.go.
const EVICTION_RETRY_INTERVAL: Span = Span::secs(20);
/// Timeout of Gardener's forced drain. Source: machine-controller-manager pkg/util/provider/drain/drain.go.
const MCM_FORCED_DRAIN_TIMEOUT: Span = Span::mins(1);
/// Delay before a failed reconcile is retried. Source: machine-controller-manager pkg/util/provider/machineutils,
/// ShortRetry.
const MCM_RECONCILE_RETRY_DELAY: Span = Span::secs(5);

/// Maximum delay before a node's agent applies a new configuration; each node has a different delay. Source:
/// gardener/gardener pkg/apis/config/resourcemanager/v1alpha1/defaults.go, NodeAgentReconciliationDelay: MaxDelay.
const MAX_NODE_AGENT_RECONCILE_DELAY: Span = Span::mins(5);

static GARDENER_MCM_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "gardener-mcm",
    about: "Gardener: rolls all worker pools in parallel, adding new nodes first. Pods that are not evicted within two \
            hours are force-deleted.",
    details: "With Gardener, the control plane runs in another cluster, and its replicas are replaced one at a time. A \
         patch upgrade replaces no nodes: each node's agent installs the new kubelet within five minutes.\n\nA minor \
         version upgrade replaces all nodes, in all worker pools and zones in parallel. `max_surge` and \
         `max_unavailable` are divided among a pool's zones, so a surge of 1 goes to the first zone. A zone that gets \
         neither drains one node at a time, while its replacement starts. Old nodes get a PreferNoSchedule \
         taint. A zone's surge Machines are created first; one that is not Ready within \
         `machine_creation_timeout` is replaced. An old node is then cordoned and drained, and rejected evictions \
         are retried every 20 s. After `max_evict_retries` retries, or when `machine_drain_timeout` expires, the \
         remaining pods are deleted with a grace period of 0, bypassing PodDisruptionBudgets. The drain does not \
         wait for their preStop hooks, and up to Kubernetes 1.21 the hooks do not run.\n\nNot simulated: Gardener \
         evicts pods with volumes one at a time; rollproof evicts them like any other pod.",
    settings: GARDENER_MCM_SETTINGS,
    sources: &[
        "gardener/machine-controller-manager pkg/util/provider/drain/drain.go",
        "gardener/machine-controller-manager pkg/controller/deployment_rolling.go",
        "gardener/machine-controller-manager pkg/util/provider/app/options/options.go",
        "gardener/gardener pkg/component/nodemanagement/machinecontrollermanager/provider.go",
        "gardener/gardener-extension-provider-aws pkg/controller/worker/machines.go",
        SHOOT_UPDATES_CITATION,
    ],
};

const SHOOT_UPDATES_CITATION: &str = "gardener/gardener docs/usage/shoot-operations/shoot_updates.md";
const MCM_OPTIONS_CITATION: &str = "gardener/machine-controller-manager pkg/util/provider/app/options/options.go";
const GARDENER_WORKER_API_CITATION: &str = "Gardener API, Worker.maxSurge and maxUnavailable";

settings! { static GARDENER_MCM_SETTINGS = [
    START,
    MAX_SURGE: IntOrPercent = int_or_percent_setting(
        "max_surge",
        "1",
        "Maximum number of extra Machines in a worker pool during the rollout (maxSurge), divided among its zones.",
        GARDENER_WORKER_API_CITATION,
    ),
    MAX_UNAVAILABLE: IntOrPercent = int_or_percent_setting(
        "max_unavailable",
        "0",
        "Maximum number of Machines in a worker pool that may be unavailable during the rollout (maxUnavailable).",
        GARDENER_WORKER_API_CITATION,
    ),
    MACHINE_CREATION_TIMEOUT: Span = span_setting(
        "machine_creation_timeout",
        "\"20m\"",
        "Maximum time for a new Machine to become Ready before it is replaced (machineCreationTimeout).",
        MCM_OPTIONS_CITATION,
    ),
    MACHINE_DRAIN_TIMEOUT: Span = span_setting(
        "machine_drain_timeout",
        "\"2h\"",
        "Maximum time to drain a node before its remaining pods are force-deleted (machineDrainTimeout).",
        MCM_OPTIONS_CITATION,
    ),
    MAX_EVICT_RETRIES: u64 = count(
        "max_evict_retries",
        (1, 100_000),
        "360",
        "retries",
        "Number of times a rejected eviction is retried, 20 s apart, before the pod is force-deleted \
         (maxEvictRetries).",
        MCM_OPTIONS_CITATION,
    ),
]}

fn executor(values: &SettingValues) -> PlanExecutor {
    // A Machine leaves its set's replicas before it is drained, so the new set grows at once. Source:
    // machine-controller-manager pkg/controller/deployment_util.go, NewISNewReplicas.
    PlanExecutor::new(gardener_upgrade_plan(values)).divided_among_zones().launching_with_drain()
}

fn gardener_upgrade_plan(values: &SettingValues) -> Plan {
    let (surge, unavailable) = (values.get(MAX_SURGE), values.get(MAX_UNAVAILABLE));
    let ready = node_ready(WATCH_POLL).within(values.get(MACHINE_CREATION_TIMEOUT)).provisions();
    let how = DrainSettings {
        retry: EVICTION_RETRY_INTERVAL,
        timeout: Some(values.get(MACHINE_DRAIN_TIMEOUT)),
        bypass: Some(PdbBypass::After(EVICTION_RETRY_INTERVAL * values.get(MAX_EVICT_RETRIES))),
        // machine-controller-manager's `deletePod` sets gracePeriodSeconds = 0.
        forced_grace: Some(Span::ZERO),
        ..DrainSettings::new()
    };
    let steps = vec![
        surge_first(surge, ready.clone()),
        Step::Cordon,
        Step::Drain(Drain { how, on_deadline: OnDeadline::Force(MCM_FORCED_DRAIN_TIMEOUT) }),
        Step::Transition(Transition::Replace),
        Step::Gate(node_ready(WATCH_POLL)),
    ];
    let pools = Stage {
        select: NodeSelection::OlderMinor,
        together: true,
        skips_gone: true,
        premark: Premark::SoftTaint,
        pace: surge_plus_unavailable(surge, unavailable),
        on_error: OnError::retries(MCM_RECONCILE_RETRY_DELAY),
        ..Stage::of("worker pools", Groups::Workers, steps)
    };
    let agents = vec![Step::Transition(Transition::Kubelet), Step::Gate(node_ready(WATCH_POLL))];
    let patches = Stage {
        select: NodeSelection::OlderPatch,
        skips_gone: true,
        pace: Concurrency::Lock { capacity: u32::MAX, period: MAX_NODE_AGENT_RECONCILE_DELAY, ttl: None },
        on_error: OnError::retries(MCM_RECONCILE_RETRY_DELAY),
        ..Stage::of("kubelets", Groups::WorkersAsOne, agents)
    };
    Plan::of(values.get(START_DELAY), vec![managed_control_plane(), patches, pools])
}
