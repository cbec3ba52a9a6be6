//! Azure Kubernetes Service node pool upgrades: rolling (with buffer nodes) and blue-green.

use crate::base::{Collect, IntOrPercent, Span, Version};
use crate::config::{CatalogEntry, Setting, SettingKind, SettingValues};
use crate::strategy::checks::setting_checks::{ToolSettingProblem, check_nonzero, check_progress};
use crate::strategy::descriptor::{Descriptor, Platform, PoolTool, Role};
use crate::strategy::drain::DrainSettings;
use crate::strategy::entry::{StrategyEntry, TargetVersionUse};
use crate::strategy::machinery::parts::{WATCH_POLL, blue_green, drain_within, managed_control_plane, node_ready};
use crate::strategy::machinery::*;
use crate::strategy::rollback;
use crate::strategy::start::START;
use crate::world::messages::StepPhase;

/// The `aks-rolling` strategy: AKS's default node pool upgrade.
pub static AKS_ROLLING: StrategyEntry = StrategyEntry {
    entry: &AKS_ROLLING_CATALOG_ENTRY,
    build: |values| Box::new(PlanExecutor::new(aks_rolling_upgrade_plan(values))),
    target: TargetVersionUse::Needed,
    hides_etcd: true,
};

pub(crate) static ROLLING: Descriptor = Descriptor {
    platform: Platform::Aks,
    related: Some(&AKS_BLUE_GREEN),
    roles: &[
        (Role::Workers, "max_unavailable"),
        (Role::Workers, "max_surge"),
        (Role::Surge, "max_surge"),
        (Role::DrainTimeout, "drain_timeout"),
        (Role::SkipsEviction, "force_upgrade"),
        (Role::PostDrainDelay, "node_soak_duration"),
    ],
    check: |values, _| check_rolling(values),
    pool_keys: &[
        "max_surge",
        "max_unavailable",
        "drain_timeout",
        "node_soak_duration",
        "undrainable_node_behavior",
        "max_blocked_nodes",
        "node_timeout",
        "spot",
    ],
    pool_tool: Some(PoolTool::Plan(|values| PlanExecutor::new(aks_rolling_upgrade_plan(values)))),
    rollback: Some(&rollback::AKS_ROLLING),
    ..Descriptor::new(&AKS_ROLLING)
};

/// The `aks-blue-green` strategy, a preview feature of AKS.
pub static AKS_BLUE_GREEN: StrategyEntry = StrategyEntry {
    entry: &AKS_BLUE_GREEN_CATALOG_ENTRY,
    build: |values| Box::new(PlanExecutor::new(aks_blue_green_plan(values))),
    target: TargetVersionUse::Needed,
    hides_etcd: true,
};

pub(crate) static BLUE_GREEN: Descriptor = Descriptor {
    platform: Platform::Aks,
    roles: &[
        (Role::Workers, "drain_batch_size"),
        (Role::DrainTimeout, "drain_timeout"),
        (Role::PostDrainDelay, "final_soak_duration"),
    ],
    // AKS rejects a drain batch size of 0. Source: AKS documentation, blue-green-node-pool-upgrade.
    check: |values, _| vec![check_nonzero(values, "drain_batch_size")],
    pool_keys: &["drain_batch_size", "drain_timeout", "batch_soak_duration", "final_soak_duration"],
    pool_tool: Some(PoolTool::Plan(|values| PlanExecutor::new(aks_blue_green_plan(values)))),
    rollback: Some(&rollback::AKS_BLUE_GREEN),
    ..Descriptor::new(&AKS_BLUE_GREEN)
};

static AKS_ROLLING_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "aks-rolling",
    about: "AKS rolling upgrade: adds buffer (surge) nodes, then drains and reimages the old nodes in place.",
    details: "AKS rejects a rolling upgrade if any PodDisruptionBudget (PDB) has maxUnavailable = 0, unless \
         `force_upgrade` is set. Otherwise it upgrades the managed control plane, then all node pools in \
         parallel.\n\nEach pool first gets `max_surge` buffer nodes at the new version. If the cloud lacks capacity \
         for all of them, the upgrade fails immediately; for nodes of Kubernetes 1.35 and later it fails only if not \
         even one can be added. AKS then takes the same number of old nodes at a time: it cordons and drains them, \
         waits for the soak time, reimages them under the same names and uncordons them. Reimaged nodes receive the \
         pods of the next nodes, so a pod may be evicted twice. Finally the buffer nodes are cordoned, drained and \
         deleted.\n\nIf a drain times out, `undrainable_node_behavior` applies: Schedule stops the upgrade; Cordon \
         leaves the node cordoned, keeps a buffer node in its place and continues. Nodes that the cluster autoscaler \
         deletes during the upgrade are skipped.",
    settings: &AKS_ROLLING_SETTINGS,
    sources: AKS_ROLLING_UPGRADE_CITATIONS,
};

static AKS_BLUE_GREEN_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "aks-blue-green",
    about: "AKS blue-green upgrade: doubles each node pool and drains the old nodes in batches. You can roll back \
            until the final soak ends.",
    details: "AKS rejects a blue-green upgrade if any PodDisruptionBudget has maxUnavailable = 0. Otherwise it \
              upgrades the managed control plane, then all node pools in parallel.\n\nIn each pool, the old (blue) \
              nodes are cordoned before the same number of new (green) nodes is added, so new pods stay Pending until \
              green nodes are Ready. Blue nodes are drained in batches, with a soak after each batch, and are deleted \
              after the final soak. A drain that times out fails the upgrade.\n\n`rollback_after` simulates an \
              operator who aborts and rolls back during the final soak; `cancel_after` does the same during the \
              drains. A rollback uncordons the blue nodes, then cordons, drains and deletes the green nodes. \
              rollproof simulates green nodes as new members of the same node pool.",
    settings: &AKS_BLUE_GREEN_SETTINGS,
    sources: &[AKS_BLUE_GREEN_CITATION, AKS_PDB_PRECHECK_CITATION],
};

const AKS_ROLLING_UPGRADE_CITATIONS: &[&str] = &[
    AKS_ROLLING_UPGRADE_CITATION,
    "AKS documentation, upgrade-conceptual, upgrade-options",
    "Azure/AKS issues 4818 (no capacity for surge nodes), 5340 (cluster autoscaler during an upgrade)",
    AKS_PDB_PRECHECK_CITATION,
];
/// Citation for the PodDisruptionBudget check that rejects an upgrade before it starts.
const AKS_PDB_PRECHECK_CITATION: &str = "AKS troubleshooting, \"UnsatisfiablePDB\"";
/// From this version on, AKS falls back to a single buffer node if it lacks capacity for more. Source: AKS
/// documentation, upgrade-aks-node-pools-rolling, "Customize node surge".
const AKS_SINGLE_SURGE_NODE_FALLBACK_SINCE: Version = Version::new(1, 35, 0);
const AKS_ROLLING_UPGRADE_CITATION: &str = "AKS documentation, upgrade-aks-node-pools-rolling";
const AKS_BLUE_GREEN_CITATION: &str = "AKS documentation, blue-green-node-pool-upgrade";

const RETRY_API_ERRORS_ONLY: OnError =
    OnError { api: ErrorAction::Retry(Span::secs(10)), ..OnError::all(ErrorAction::StopRun) };

static AKS_ROLLING_SETTINGS: [Setting; 10] = AKS_ROLLING_AND_AUTO_UPGRADE_SETTINGS;
/// Settings of an AKS rolling upgrade, shared with `aks-auto-upgrade`.
pub(in crate::strategy) const AKS_ROLLING_AND_AUTO_UPGRADE_SETTINGS: [Setting; 10] = [
    START,
    setting(
        "max_surge",
        SettingKind::IntOrPercent,
        "1",
        "Number of buffer nodes added to a node pool, and of nodes drained at a time (--max-surge). Use 0 only \
         together with `max_unavailable`. Newer AKS API versions show \"10%\".",
        AKS_ROLLING_UPGRADE_CITATION,
    ),
    setting(
        "max_unavailable",
        SettingKind::IntOrPercent,
        "0",
        "Number of nodes drained and reimaged at a time when `max_surge` is 0 (--max-unavailable). Percentages round \
         up.",
        AKS_ROLLING_UPGRADE_CITATION,
    ),
    setting(
        "drain_timeout",
        SettingKind::Duration { min: Span::mins(5), max: Span::mins(24 * 60) },
        "\"30m\"",
        "Maximum time to drain one node (--drain-timeout).",
        AKS_ROLLING_UPGRADE_CITATION,
    ),
    setting(
        "node_soak_duration",
        SettingKind::Duration { min: Span::ZERO, max: Span::mins(30) },
        "\"0s\"",
        "Time to wait after draining a node before reimaging it (--node-soak-duration).",
        AKS_ROLLING_UPGRADE_CITATION,
    ),
    setting(
        "undrainable_node_behavior",
        SettingKind::Choice(&["Schedule", "Cordon"]),
        "\"Schedule\"",
        "Action when a node cannot be drained (--undrainable-node-behavior): Schedule stops the upgrade; Cordon \
         leaves the node cordoned and continues.",
        "AKS documentation, upgrade-options",
    ),
    setting(
        "max_blocked_nodes",
        SettingKind::IntOrPercent,
        "0",
        "Maximum number of undrainable nodes that may be left cordoned when `undrainable_node_behavior` is Cordon \
         (--max-blocked-nodes). 0 uses the value of `max_surge`.",
        "AKS documentation, upgrade-options",
    ),
    setting(
        "force_upgrade",
        SettingKind::Bool,
        "false",
        "Whether force upgrade is enabled, so that drains bypass PodDisruptionBudgets.",
        "AKS documentation, upgrade-options",
    ),
    setting(
        "node_timeout",
        SPAN,
        "\"0s\"",
        "Maximum time for a buffer node to become Ready before the upgrade fails. 0s waits indefinitely.",
        "rollproof's choice: there is no time limit for a new node to become Ready, because AKS documents none",
    ),
    setting(
        "spot",
        SettingKind::Bool,
        "false",
        "Whether this is a Spot node pool. AKS adds no buffer nodes to it, and cordons and reimages its nodes without \
         a drain.",
        "AKS documentation, spot-node-pool",
    ),
];

static AKS_BLUE_GREEN_SETTINGS: [Setting; 7] = [
    START,
    setting(
        "drain_batch_size",
        SettingKind::IntOrPercent,
        "\"10%\"",
        "Number of old (blue) nodes drained in each batch (--drain-batch-size). Percentages round up.",
        AKS_BLUE_GREEN_CITATION,
    ),
    setting(
        "drain_timeout",
        SettingKind::Duration { min: Span::mins(1), max: Span::mins(1440) },
        "\"30m\"",
        "Maximum time to drain one node before the upgrade fails.",
        AKS_BLUE_GREEN_CITATION,
    ),
    setting(
        "batch_soak_duration",
        SettingKind::Duration { min: Span::ZERO, max: Span::mins(1440) },
        "\"15m\"",
        "Time to wait after draining each batch of nodes (--batch-soak-duration).",
        AKS_BLUE_GREEN_CITATION,
    ),
    setting(
        "final_soak_duration",
        SettingKind::Duration { min: Span::ZERO, max: Span::mins(10_080) },
        "\"1h\"",
        "Time to wait after the last batch before deleting the old (blue) nodes (--final-soak-duration).",
        AKS_BLUE_GREEN_CITATION,
    ),
    setting(
        "rollback_after",
        SPAN,
        "\"0s\"",
        "Simulates an operator rolling back the upgrade this long after the final soak starts. 0s disables the \
         rollback.",
        "rollproof's choice: the operator does not roll back the upgrade unless the scenario schedules it",
    ),
    setting(
        "cancel_after",
        SPAN,
        "\"0s\"",
        "Simulates an operator aborting and rolling back the upgrade this long after the first drain starts. 0s \
         disables the rollback.",
        "rollproof's choice: the operator does not roll back the upgrade unless the scenario schedules it",
    ),
];

/// Builds the plan for an AKS rolling upgrade. Its last stage upgrades the node pools.
pub(in crate::strategy) fn aks_rolling_upgrade_plan(values: &SettingValues) -> Plan {
    let (surge, unavailable) = (values.int_or_percent("max_surge"), values.int_or_percent("max_unavailable"));
    let is_spot = values.flag("spot");
    let buffers = !is_zero(surge) && !is_spot;
    let most = if is_zero(surge) { Amount::up(unavailable) } else { Amount::up(surge) };
    let ready = node_ready(WATCH_POLL);
    let timeout = Some(values.span("drain_timeout"));
    let how = DrainSettings { timeout, past_budgets: values.flag("force_upgrade"), ..DrainSettings::new() };
    let drain = Step::Drain(Drain { how, on_deadline: OnDeadline::Fail });
    let mut steps = vec![
        Step::Cordon,
        drain.clone(),
        Step::Wait(StepPhase::Soak, values.span("node_soak_duration")),
        Step::Transition(Transition::Reimage),
        Step::Gate(ready),
        Step::Uncordon,
    ];
    steps.retain(|step| !is_spot || *step != drain);
    let until = Gate::of(vec![Condition::ExtrasReady], WATCH_POLL).within(values.span("node_timeout")).provisions();
    let blocked = values.int_or_percent("max_blocked_nodes");
    let blocked = match values.choice("undrainable_node_behavior") {
        "Cordon" if is_zero(blocked) => ErrorAction::Quarantine(most),
        "Cordon" => ErrorAction::Quarantine(Amount::up(blocked)),
        _ => ErrorAction::StopRun,
    };
    let leaves = vec![Step::Cordon, drain, Step::Transition(Transition::Retire)];
    let pools = Stage {
        surge: buffers.then_some(Surge { by: SurgeBy::UpTo(most), until }),
        scarce: OnSurgeShortage::OneFrom(AKS_SINGLE_SURGE_NODE_FALLBACK_SINCE),
        together: true,
        skips_gone: true,
        finish: if buffers { vec![FinalStep::RemoveExtras(leaves)] } else { Vec::new() },
        on_error: OnError { drain: blocked, ..RETRY_API_ERRORS_ONLY },
        ..Stage::of("node pools", Groups::Workers, steps)
    };
    let checks_pdbs = !values.flag("force_upgrade");
    Plan::of(values.span("start"), aks_upgrade_stages(checks_pdbs, pools.at_once(most)))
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
    let asked = checks_pdbs.then_some(validation);
    asked.into_iter().chain([managed_control_plane(), node_pool_stage]).collect_vec()
}

fn aks_blue_green_plan(values: &SettingValues) -> Plan {
    let rollback_after = unless_zero(values, "rollback_after");
    let soak = FinalStep::Soak { span: values.span("final_soak_duration"), rollback_after };
    let ready = Gate::of(vec![Condition::ExtrasReady], WATCH_POLL).provisions();
    let drain = vec![drain_within(values.span("drain_timeout"))];
    let pools = Stage {
        pace: Concurrency::Batches {
            size: Amount::up(values.int_or_percent("drain_batch_size")),
            soak: values.span("batch_soak_duration"),
        },
        finish: vec![soak, FinalStep::RetireOld],
        rollback: Rollback { after: unless_zero(values, "cancel_after"), drain: parts::untimed_drain() },
        on_error: RETRY_API_ERRORS_ONLY,
        scarce: OnSurgeShortage::Fails,
        marks_first: true,
        together: true,
        skips_gone: true,
        ..blue_green("node pools", IntOrPercent::Percent(100), ready, drain)
    };
    Plan::of(values.span("start"), aks_upgrade_stages(true, pools))
}

/// Finds AKS rolling upgrade settings that are invalid or have no effect. Source: AKS documentation,
/// upgrade-aks-node-pools-rolling and upgrade-options.
pub(super) fn check_rolling(values: &SettingValues) -> Vec<Option<ToolSettingProblem>> {
    let is_set = |key: &str| !is_zero(values.int_or_percent(key));
    let fallback = (is_set("max_surge") && is_set("max_unavailable")).then(|| {
        let message = "`max_unavailable` has no effect: AKS's fallback from surge nodes to it is not simulated";
        let help = "set `max_surge = 0` to upgrade without surge nodes";
        ToolSettingProblem::warning("max_unavailable", message.to_owned(), help)
    });
    let blocked = (is_set("max_blocked_nodes") && values.choice("undrainable_node_behavior") != "Cordon").then(|| {
        let message = "`max_blocked_nodes` has no effect: the first undrainable node stops the upgrade";
        let help = "set `undrainable_node_behavior = \"Cordon\"`";
        ToolSettingProblem::warning("max_blocked_nodes", message.to_owned(), help)
    });
    vec![check_progress(values, "AKS"), fallback, blocked]
}
