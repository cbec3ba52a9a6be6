//! Azure Kubernetes Service node pool upgrades: rolling (with buffer nodes) and blue-green.

use crate::base::{Collect, IntOrPercent, Span, Version};
use crate::config::constructors::{bool_setting, int_or_percent_setting};
use crate::config::{CatalogEntry, Setting, SettingKind, SettingValues, settings};
use crate::strategy::checks::setting_checks::{ToolSettingProblem, check_nonzero, check_progress};
use crate::strategy::drain::settings::DrainSettings;
use crate::strategy::entry::descriptor::{Descriptor, Platform, PoolTool, Role};
use crate::strategy::entry::start::{START, START_DELAY};
use crate::strategy::entry::{StrategyEntry, TargetVersionUse};
use crate::strategy::layers::rollback;
use crate::strategy::machinery::options::DrainEnd;
use crate::strategy::machinery::parts::{WATCH_POLL, blue_green, drain_within, managed_control_plane, node_ready};
use crate::strategy::machinery::*;
use crate::world::messages::fact::StepPhase;

/// The `aks-rolling` strategy: AKS's default node pool upgrade.
pub(crate) static AKS_ROLLING: StrategyEntry = StrategyEntry {
    entry: &AKS_ROLLING_CATALOG_ENTRY,
    build: |values| Box::new(rolling_executor(values)),
    target: TargetVersionUse::Needed,
    hides_etcd: true,
};

pub(crate) static ROLLING: Descriptor = Descriptor {
    platform: Platform::Aks,
    related: Some(&AKS_BLUE_GREEN),
    roles: &[
        (Role::Workers, MAX_UNAVAILABLE.key),
        (Role::Workers, MAX_SURGE.key),
        (Role::Surge, MAX_SURGE.key),
        (Role::DrainTimeout, DRAIN_TIMEOUT.key),
        (Role::SkipsEviction, FORCE_UPGRADE.key),
        (Role::PostDrainDelay, NODE_SOAK_DURATION.key),
    ],
    check: |values, _| check_rolling(values),
    pool_keys: &[
        MAX_SURGE.key,
        MAX_UNAVAILABLE.key,
        DRAIN_TIMEOUT.key,
        NODE_SOAK_DURATION.key,
        UNDRAINABLE_NODE_BEHAVIOR.key,
        MAX_BLOCKED_NODES.key,
        NODE_TIMEOUT.key,
        SPOT.key,
        PARALLEL_POOLS.key,
    ],
    pool_tool: Some(PoolTool::Plan(rolling_executor)),
    rollback: Some(&rollback::AKS_ROLLING),
    ..Descriptor::new(&AKS_ROLLING)
};

/// The `aks-blue-green` strategy, a preview feature of AKS.
pub(crate) static AKS_BLUE_GREEN: StrategyEntry = StrategyEntry {
    entry: &AKS_BLUE_GREEN_CATALOG_ENTRY,
    build: |values| Box::new(blue_green_executor(values)),
    target: TargetVersionUse::Needed,
    hides_etcd: true,
};

pub(crate) static BLUE_GREEN: Descriptor = Descriptor {
    platform: Platform::Aks,
    roles: &[
        (Role::Workers, DRAIN_BATCH_SIZE.key),
        (Role::DrainTimeout, DRAIN_TIMEOUT.key),
        (Role::PostDrainDelay, FINAL_SOAK_DURATION.key),
    ],
    // AKS rejects a drain batch size of 0. Source: AKS documentation, blue-green-node-pool-upgrade.
    check: |values, _| vec![check_nonzero(values, DRAIN_BATCH_SIZE)],
    pool_keys: &[
        DRAIN_BATCH_SIZE.key,
        DRAIN_TIMEOUT.key,
        BATCH_SOAK_DURATION.key,
        FINAL_SOAK_DURATION.key,
        PARALLEL_POOLS.key,
    ],
    pool_tool: Some(PoolTool::Plan(blue_green_executor)),
    rollback: Some(&rollback::AKS_BLUE_GREEN),
    ..Descriptor::new(&AKS_BLUE_GREEN)
};

static AKS_ROLLING_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "aks-rolling",
    about: "AKS rolling upgrade: adds buffer (surge) nodes, then drains and reimages the old nodes in place.",
    details: "AKS rejects a rolling upgrade if any PodDisruptionBudget (PDB) has maxUnavailable = 0, unless \
         `force_upgrade` is set. Otherwise it upgrades the managed control plane, then one node pool at a time, \
         unless `parallel_pools` is set.\n\nEach pool first gets `max_surge` buffer nodes at the new version. If the cloud lacks capacity \
         for all of them, the upgrade fails immediately; for nodes of Kubernetes 1.35 and later it fails only if not \
         even one can be added. AKS then takes the same number of old nodes at a time: it cordons and drains them, \
         waits for their disks to detach and for the soak time, reimages them under the same names and uncordons them. \
         Reimaged nodes receive the \
         pods of the next nodes, so a pod may be evicted twice. Finally the buffer nodes are cordoned, drained and \
         deleted.\n\nIf a drain times out, `undrainable_node_behavior` applies: Schedule stops the upgrade; Cordon \
         leaves the node cordoned, keeps a buffer node in its place and continues. Nodes that the cluster autoscaler \
         deletes during the upgrade are skipped.\n\nA node stays in the load balancer until it fails the health probe. \
         Azure's cloud provider keeps a cordoned or NotReady node, and removes one only for the label \
         exclude-from-external-load-balancers, which no source shows the upgrade to set.",
    settings: AKS_ROLLING_SETTINGS,
    sources: AKS_ROLLING_UPGRADE_CITATIONS,
};

static AKS_BLUE_GREEN_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "aks-blue-green",
    about: "AKS blue-green upgrade: doubles each node pool and drains the old nodes in batches. You can roll back \
            during the final soak.",
    details: "AKS rejects a blue-green upgrade if any PodDisruptionBudget has maxUnavailable = 0. Otherwise it \
              upgrades the managed control plane, then one node pool at a time, unless `parallel_pools` is \
              set.\n\nIn each pool, the old (blue) \
              nodes are cordoned before the same number of new (green) nodes is added, so new pods stay Pending until \
              green nodes are Ready. Blue nodes are drained in batches, with a soak after each batch, and are deleted \
              after the final soak. A drain that times out fails the upgrade.\n\nA rollback is possible only \
              during the final soak. It uncordons the blue nodes, then cordons, drains and deletes the green \
              nodes. rollproof simulates green nodes as new members of the same node pool.",
    settings: AKS_BLUE_GREEN_SETTINGS,
    sources: &[AKS_BLUE_GREEN_CITATION, AKS_PDB_PRECHECK_CITATION],
};

const AKS_ROLLING_UPGRADE_CITATIONS: &[&str] = &[
    AKS_ROLLING_UPGRADE_CITATION,
    "AKS documentation, upgrade-conceptual, upgrade-options",
    "Azure/AKS issues 4818 (no capacity for surge nodes), 5340 (cluster autoscaler during an upgrade)",
    "kubernetes-sigs/cloud-provider-azure pkg/provider/azure.go, updateNodeCaches",
    AKS_PDB_PRECHECK_CITATION,
];
/// Citation for the PodDisruptionBudget check that rejects an upgrade before it starts.
const AKS_PDB_PRECHECK_CITATION: &str = "AKS troubleshooting, \"UnsatisfiablePDB\"";
/// From this version on, AKS falls back to a single buffer node if it lacks capacity for more. Source: AKS
/// documentation, upgrade-aks-node-pools-rolling, "Customize node surge".
const SURGE_FALLBACK_SINCE: Version = Version::new(1, 35, 0);
const AKS_ROLLING_UPGRADE_CITATION: &str = "AKS documentation, upgrade-aks-node-pools-rolling";
const AKS_BLUE_GREEN_CITATION: &str = "AKS documentation, blue-green-node-pool-upgrade";

const PARALLEL_POOLS_SETTING: Setting = Setting {
    source: "AKS documentation, upgrade-aks-control-plane: one pool after another",
    ..parts::PARALLEL_POOLS_SETTING
};

const RETRY_API_ERRORS_ONLY: OnError =
    OnError { api: ErrorAction::Retry(Span::secs(10)), ..OnError::all(ErrorAction::StopRun) };

static AKS_ROLLING_SETTINGS: &[Setting] = &{
    let [start, surge, unavailable, drain, soak, undrainable, blocked, force, node, spot] = rolling_settings();
    [start, surge, unavailable, drain, soak, undrainable, blocked, force, node, spot, PARALLEL_POOLS_SETTING]
};
// Settings of an AKS rolling upgrade, shared with `aks-auto-upgrade`.
settings! { pub(crate) const fn rolling_settings() = [
    START,
    MAX_SURGE: IntOrPercent = int_or_percent_setting(
        "max_surge",
        "\"10%\"",
        "Number of buffer nodes added to a node pool, and of nodes drained at a time (--max-surge). Use 0 only \
         together with `max_unavailable`. Percentages round up.",
        "AKS release notes of 2025-03-16: 10% for new and existing clusters from Kubernetes 1.32",
    ),
    MAX_UNAVAILABLE: IntOrPercent = int_or_percent_setting(
        "max_unavailable",
        "0",
        "Number of nodes drained and reimaged at a time when `max_surge` is 0 (--max-unavailable). Percentages round \
         up.",
        AKS_ROLLING_UPGRADE_CITATION,
    ),
    DRAIN_TIMEOUT: Span = setting(
        "drain_timeout",
        SettingKind::Duration { min: Span::mins(5), max: Span::mins(24 * 60) },
        "\"30m\"",
        "Maximum time to drain one node (--drain-timeout).",
        AKS_ROLLING_UPGRADE_CITATION,
    ),
    NODE_SOAK_DURATION: Span = setting(
        "node_soak_duration",
        SettingKind::Duration { min: Span::ZERO, max: Span::mins(30) },
        "\"0s\"",
        "Time to wait after draining a node before reimaging it (--node-soak-duration).",
        AKS_ROLLING_UPGRADE_CITATION,
    ),
    UNDRAINABLE_NODE_BEHAVIOR: &str = setting(
        "undrainable_node_behavior",
        SettingKind::Choice(&["Schedule", "Cordon"]),
        "\"Schedule\"",
        "Action when a node cannot be drained (--undrainable-node-behavior): Schedule stops the upgrade; Cordon leaves \
         the node cordoned and continues.",
        "AKS documentation, upgrade-options",
    ),
    MAX_BLOCKED_NODES: IntOrPercent = int_or_percent_setting(
        "max_blocked_nodes",
        "0",
        "Maximum number of undrainable nodes that may be left cordoned when `undrainable_node_behavior` is Cordon \
         (--max-blocked-nodes). 0 uses the value of `max_surge`.",
        "AKS documentation, upgrade-options",
    ),
    FORCE_UPGRADE: bool = bool_setting(
        "force_upgrade",
        "false",
        "Whether force upgrade is enabled, so that drains bypass PodDisruptionBudgets.",
        "AKS documentation, upgrade-options",
    ),
    NODE_TIMEOUT: Span = span_setting(
        "node_timeout",
        "\"0s\"",
        "Maximum time for a buffer node to become Ready before the upgrade fails. 0s waits indefinitely.",
        "rollproof's choice: there is no time limit for a new node to become Ready, because AKS documents none",
    ),
    SPOT: bool = bool_setting(
        "spot",
        "false",
        "Whether this is a Spot node pool. AKS adds no buffer nodes to it, and cordons and reimages its nodes without \
         a drain.",
        "AKS documentation, spot-node-pool",
    ),
]}

settings! { static AKS_BLUE_GREEN_SETTINGS = [
    START,
    DRAIN_BATCH_SIZE: IntOrPercent = int_or_percent_setting(
        "drain_batch_size",
        "\"10%\"",
        "Number of old (blue) nodes drained in each batch (--drain-batch-size). Percentages round up.",
        AKS_BLUE_GREEN_CITATION,
    ),
    setting(
        DRAIN_TIMEOUT.key,
        SettingKind::Duration { min: Span::mins(1), max: Span::mins(1440) },
        "\"30m\"",
        "Maximum time to drain one node before the upgrade fails.",
        AKS_BLUE_GREEN_CITATION,
    ),
    BATCH_SOAK_DURATION: Span = setting(
        "batch_soak_duration",
        SettingKind::Duration { min: Span::ZERO, max: Span::mins(1440) },
        "\"15m\"",
        "Time to wait after draining each batch of nodes (--batch-soak-duration).",
        AKS_BLUE_GREEN_CITATION,
    ),
    FINAL_SOAK_DURATION: Span = setting(
        "final_soak_duration",
        SettingKind::Duration { min: Span::ZERO, max: Span::mins(10_080) },
        "\"1h\"",
        "Time to wait after the last batch before deleting the old (blue) nodes (--final-soak-duration).",
        AKS_BLUE_GREEN_CITATION,
    ),
    ROLLBACK_AFTER: Span = span_setting(
        "rollback_after",
        "\"0s\"",
        "Simulates an operator rolling back the upgrade this long after the final soak starts. 0s disables the \
         rollback.",
        "rollproof's choice: the operator does not roll back the upgrade unless the scenario schedules it",
    ),
    CANCEL_AFTER: Span = span_setting(
        "cancel_after",
        "\"0s\"",
        "Simulates an operator aborting and rolling back the upgrade this long after the first drain starts. 0s \
         disables the rollback.",
        "rollproof's choice: the operator does not roll back the upgrade unless the scenario schedules it",
    ),
    PARALLEL_POOLS: bool = PARALLEL_POOLS_SETTING,
]}

fn rolling_executor(values: &SettingValues) -> PlanExecutor {
    executor(aks_rolling_upgrade_plan(values, values.get(PARALLEL_POOLS)))
}

/// AKS waits for a node's disks to detach before it reimages the node. Source: AKS release notes of 2024-05-13.
pub(super) fn executor(rolling_plan: Plan) -> PlanExecutor {
    PlanExecutor::new(rolling_plan).with_drain_end(DrainEnd::Detached).with_rollback(&rollback::AKS_ROLLING)
}

/// Builds the plan for an AKS rolling upgrade. Its last stage upgrades the node pools.
pub(in crate::strategy) fn aks_rolling_upgrade_plan(values: &SettingValues, parallel_pools: bool) -> Plan {
    let (surge, unavailable) = (values.get(MAX_SURGE), values.get(MAX_UNAVAILABLE));
    let is_spot = values.get(SPOT);
    let has_buffers = !is_zero(surge) && !is_spot;
    let most = if is_zero(surge) { Amount::up(unavailable) } else { Amount::up(surge) };
    let ready = node_ready(WATCH_POLL);
    let timeout = Some(values.get(DRAIN_TIMEOUT));
    let how = DrainSettings { timeout, disable_eviction: values.get(FORCE_UPGRADE), ..DrainSettings::new() };
    let drain = Step::Drain(Drain { how, on_deadline: OnDeadline::Fail });
    let mut steps = vec![
        Step::Cordon,
        drain.clone(),
        Step::Wait(StepPhase::Soak, values.get(NODE_SOAK_DURATION)),
        Step::Transition(Transition::Reimage),
        Step::Gate(ready),
        Step::Uncordon,
    ];
    steps.retain(|step| !is_spot || *step != drain);
    let until = Gate::of(vec![Condition::ExtrasReady], WATCH_POLL).within(values.get(NODE_TIMEOUT)).provisions();
    let blocked = values.get(MAX_BLOCKED_NODES);
    let blocked = match values.get(UNDRAINABLE_NODE_BEHAVIOR) {
        "Cordon" if is_zero(blocked) => ErrorAction::Quarantine(most),
        "Cordon" => ErrorAction::Quarantine(Amount::up(blocked)),
        _ => ErrorAction::StopRun,
    };
    let removal = vec![Step::Cordon, drain, Step::Transition(Transition::Retire)];
    let pools = Stage {
        surge: has_buffers.then_some(Surge { by: SurgeBy::UpTo(most), until }),
        on_shortage: OnSurgeShortage::OneFrom(SURGE_FALLBACK_SINCE),
        together: parallel_pools,
        skips_gone: true,
        finish: if has_buffers { vec![FinalStep::RemoveExtras(removal)] } else { Vec::new() },
        on_error: OnError { drain: blocked, ..RETRY_API_ERRORS_ONLY },
        ..Stage::of("node pools", Groups::Workers, steps)
    };
    let checks_pdbs = !values.get(FORCE_UPGRADE);
    Plan::of(values.get(START_DELAY), aks_upgrade_stages(checks_pdbs, pools.at_once(most)))
}

/// Returns the stages of an AKS upgrade: the PodDisruptionBudget check (if `checks_pdbs`), the control plane, then
/// `node_pool_stage`.
fn aks_upgrade_stages(checks_pdbs: bool, node_pool_stage: Stage) -> Vec<Stage> {
    let check = Gate::of(vec![Condition::BudgetsPermit], WATCH_POLL);
    let validation = Stage {
        select: NodeSelection::All,
        template: false,
        before: Some(Gate { deadline: Some(Span::ZERO), ..check }),
        ..Stage::of("validation", Groups::Masters, Vec::new())
    };
    let precheck = checks_pdbs.then_some(validation);
    precheck.into_iter().chain([managed_control_plane(), node_pool_stage]).collect_vec()
}

fn blue_green_executor(values: &SettingValues) -> PlanExecutor {
    PlanExecutor::new(aks_blue_green_plan(values)).with_rollback(&rollback::AKS_BLUE_GREEN)
}

fn aks_blue_green_plan(values: &SettingValues) -> Plan {
    let rollback_after = values.nonzero(ROLLBACK_AFTER);
    let soak = FinalStep::Soak { span: values.get(FINAL_SOAK_DURATION), rollback_after };
    let ready = Gate::of(vec![Condition::ExtrasReady], WATCH_POLL).provisions();
    let drain = vec![drain_within(values.get(DRAIN_TIMEOUT))];
    let pools = Stage {
        pace: Concurrency::Batches {
            size: Amount::up(values.get(DRAIN_BATCH_SIZE)),
            soak: values.get(BATCH_SOAK_DURATION),
        },
        finish: vec![soak, FinalStep::RetireOld],
        rollback: Rollback { after: values.nonzero(CANCEL_AFTER), drain: parts::untimed_drain() },
        on_error: RETRY_API_ERRORS_ONLY,
        on_shortage: OnSurgeShortage::Fails,
        marks_first: true,
        together: values.get(PARALLEL_POOLS),
        skips_gone: true,
        ..blue_green("node pools", IntOrPercent::Percent(100), ready, drain)
    };
    Plan::of(values.get(START_DELAY), aks_upgrade_stages(true, pools))
}

/// Finds AKS rolling upgrade settings that are invalid or have no effect. Source: AKS documentation,
/// upgrade-aks-node-pools-rolling and upgrade-options.
pub(super) fn check_rolling(values: &SettingValues) -> Vec<Option<ToolSettingProblem>> {
    let is_set = |amount| !is_zero(values.get(amount));
    let fallback = (is_set(MAX_SURGE) && is_set(MAX_UNAVAILABLE)).then(|| {
        let message = "`max_unavailable` has no effect: AKS's fallback from surge nodes to it is not simulated";
        let help = "set `max_surge = 0` to upgrade without surge nodes";
        ToolSettingProblem::without_effect(MAX_UNAVAILABLE.key, message.to_owned(), help)
    });
    let blocked = (is_set(MAX_BLOCKED_NODES) && values.get(UNDRAINABLE_NODE_BEHAVIOR) != "Cordon").then(|| {
        let message = "`max_blocked_nodes` has no effect: the first undrainable node stops the upgrade";
        let help = "set `undrainable_node_behavior = \"Cordon\"`";
        ToolSettingProblem::without_effect(MAX_BLOCKED_NODES.key, message.to_owned(), help)
    });
    vec![check_progress(values, MAX_SURGE, MAX_UNAVAILABLE, "AKS"), fallback, blocked]
}
