//! Google Kubernetes Engine: blue-green upgrades of node pools.

use super::gke_surge::{
    GKE_DRAIN_TIMEOUT_SETTING, GKE_LB_EXCLUSION_LABEL_CITATION, GKE_MAINTENANCE_WINDOW_CITATION, gke_error_policy,
};
use crate::base::IntOrPercent;
use crate::config::{CatalogEntry, Setting, SettingKind, SettingValues};
use crate::strategy::checks::setting_checks::check_window;
use crate::strategy::descriptor::{Descriptor, Platform, PoolTool, Role};
use crate::strategy::drain::DrainSettings;
use crate::strategy::entry::{StrategyEntry, TargetVersionUse};
use crate::strategy::machinery::parts::{WATCH_POLL, blue_green, drain_then_force, managed_control_plane};
use crate::strategy::machinery::*;
use crate::strategy::rollback;
use crate::strategy::start::START;

/// The `gke-blue-green` strategy.
pub static GKE_BLUE_GREEN: StrategyEntry = StrategyEntry {
    entry: &GKE_BLUE_GREEN_CATALOG_ENTRY,
    build: |values| Box::new(PlanExecutor::new(gke_blue_green_plan(values))),
    target: TargetVersionUse::Needed,
    hides_etcd: true,
};

pub(crate) static DESCRIPTOR: Descriptor = Descriptor {
    platform: Platform::Gke,
    roles: &[
        (Role::Workers, "batch"),
        (Role::Evicts, "batch"),
        (Role::Evicts, "respect_pdb"),
        (Role::PostDrainDelay, "node_pool_soak_duration"),
    ],
    check: |values, _| vec![check_window(values, "maintenance_window_duration")],
    pool_keys: &[
        "batch",
        "batch_soak_duration",
        "node_pool_soak_duration",
        "drain_limit",
        "node_timeout",
        "parallel_pools",
    ],
    pool_tool: Some(PoolTool::Plan(|values| PlanExecutor::new(gke_blue_green_plan(values)))),
    rollback: Some(&rollback::GKE_BLUE_GREEN),
    ..Descriptor::new(&GKE_BLUE_GREEN)
};

static GKE_BLUE_GREEN_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "gke-blue-green",
    about: "GKE blue-green upgrade: doubles each node pool, drains the old nodes in batches, and keeps them for an \
            hour so that you can roll back.",
    details: "In a blue-green upgrade, GKE upgrades the managed control plane first, then one node pool at a time. It \
         creates one new (green) node for each old (blue) node, waits until all are Ready, and cordons all blue \
         nodes. Blue nodes are excluded from load balancers and drained in batches, with a soak after each batch. \
         PodDisruptionBudgets (PDBs) are respected for at most one hour. After the node pool soak, the blue nodes \
         are deleted. A node pool upgrade continues when the maintenance window closes.\n\n`rollback_after` \
         simulates an operator who cancels and rolls back during the node pool soak; `cancel_after` does the same \
         during the drains. A rollback uncordons the blue nodes, then cordons, drains and deletes the green nodes, \
         ignoring PDBs unless `respect_pdb` is set. rollproof simulates green nodes as new members of the same node \
         pool.",
    settings: &GKE_BLUE_GREEN_SETTINGS,
    sources: &[
        "GKE documentation, \"Node upgrade strategies\", blue-green upgrades",
        "GKE REST reference, BlueGreenSettings",
        GKE_LB_EXCLUSION_LABEL_CITATION,
    ],
};

const GKE_BLUE_GREEN_API_CITATION: &str = "GKE REST reference, BlueGreenSettings";

static GKE_BLUE_GREEN_SETTINGS: [Setting; 12] = [
    START,
    setting(
        "batch",
        SettingKind::IntOrPercent,
        "1",
        "Number of old (blue) nodes drained in each batch (batchNodeCount or batchPercentage). 0 skips draining.",
        GKE_BLUE_GREEN_API_CITATION,
    ),
    setting(
        "batch_soak_duration",
        SPAN,
        "\"0s\"",
        "Time to wait after draining each batch of nodes (batchSoakDuration).",
        GKE_BLUE_GREEN_API_CITATION,
    ),
    setting(
        "node_pool_soak_duration",
        SPAN,
        "\"1h\"",
        "Time to wait after the last batch before deleting the old (blue) nodes (nodePoolSoakDuration). GKE allows \
         up to 7 days.",
        GKE_BLUE_GREEN_API_CITATION,
    ),
    GKE_DRAIN_TIMEOUT_SETTING,
    setting(
        "node_timeout",
        SPAN,
        "\"0s\"",
        "Maximum time for the new (green) nodes to become Ready before the upgrade fails. 0s waits indefinitely.",
        "rollproof's choice: there is no time limit for new nodes to become Ready, because GKE documents none",
    ),
    setting(
        "rollback_after",
        SPAN,
        "\"0s\"",
        "Simulates an operator rolling back the upgrade this long after the node pool soak starts. 0s disables the \
         rollback.",
        "rollproof's choice: the operator does not roll back the upgrade unless the scenario schedules it",
    ),
    setting(
        "cancel_after",
        SPAN,
        "\"0s\"",
        "Simulates an operator cancelling and rolling back the upgrade this long after the first drain starts. 0s \
         disables the rollback.",
        "rollproof's choice: the operator does not roll back the upgrade unless the scenario schedules it",
    ),
    setting(
        "respect_pdb",
        SettingKind::Bool,
        "false",
        "Whether a rollback respects PodDisruptionBudgets while draining the new (green) nodes (--respect-pdb).",
        "gcloud container node-pools rollback",
    ),
    window_opens("maintenance_window_start", GKE_MAINTENANCE_WINDOW_CITATION),
    window_lasts("maintenance_window_duration", GKE_MAINTENANCE_WINDOW_CITATION),
    parts::PARALLEL_POOLS_SETTING,
];

fn gke_blue_green_plan(values: &SettingValues) -> Plan {
    let ready = Gate::of(vec![Condition::ExtrasReady], WATCH_POLL).within(values.span("node_timeout")).provisions();
    let soak = values.span("node_pool_soak_duration");
    let finish = FinalStep::Soak { span: soak, rollback_after: unless_zero(values, "rollback_after") };
    let batch = values.int_or_percent("batch");
    let drain = drain_then_force(values.span("drain_limit"));
    // With a batch size of 0, GKE does not drain: the old (blue) nodes keep their pods until they are deleted.
    let (size, steps) = if is_zero(batch) {
        (Amount::count(u32::MAX), Vec::new())
    } else {
        (Amount::up(batch), vec![Step::Exclude, drain.clone()])
    };
    let back = match drain {
        Step::Drain(drain) if values.flag("respect_pdb") => drain,
        _ => Drain { how: DrainSettings { past_budgets: true, ..DrainSettings::new() }, ..parts::untimed_drain() },
    };
    let pools = Stage {
        skips_gone: true,
        pace: Concurrency::Batches { size, soak: values.span("batch_soak_duration") },
        rollback: Rollback { after: unless_zero(values, "cancel_after"), drain: back },
        together: values.flag("parallel_pools"),
        order: Order::Random,
        finish: vec![finish, FinalStep::RetireOld],
        on_error: gke_error_policy(),
        ..blue_green("node pools", IntOrPercent::Percent(100), ready, steps)
    };
    let window = daily_window(values, "maintenance_window_start", "maintenance_window_duration", true);
    Plan { window, ..Plan::of(values.span("start"), vec![managed_control_plane(), pools]) }
}
