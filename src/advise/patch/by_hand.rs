//! The instructions for the changes that no field of a manifest can make.

use crate::advise::result::Advice;
use crate::base::{Collect, DynSort};
use crate::search::remedies::change::{Change, SettingChange, ToolChange};
use crate::search::remedies::workload_change::{ProgramChange, WorkloadChange};
use crate::strategy::catalog;

pub(super) fn instruction(advised: &SettingChange, advice: &Advice) -> String {
    if advised.is_operators
        && let Some(fix) = advice.fixes.iter().find(|fix| fix.paths.contains(&advised.path()))
    {
        return format!("{}: configure {}.", fix.finding.object, fix.finding.fix);
    }
    match &advised.change {
        Change::Workload(name, WorkloadChange::Program(ProgramChange::DrainOnSigterm)) => format!(
            "Application {name}: on SIGTERM, stop accepting connections, answer on open ones with `Connection: close` \
             or GOAWAY, and finish the requests in flight."
        ),
        Change::Workload(name, WorkloadChange::Program(ProgramChange::ClientRetry(seconds))) => {
            format!("Clients of {name}: retry failed requests for {seconds}s, so that they outlast a change of leader.")
        }
        Change::Tool(change) => tool_instruction(change, &advice.strategy),
        Change::NodeCount(pool, count) => format!("Node pool {pool}: scale it to {count} nodes before the upgrade."),
        Change::ControlPlaneNodes(count) => format!("Control plane: run {count} nodes before the upgrade."),
        Change::ApiReadinessCheck => {
            "API load balancer: use /readyz as the health check of the API servers.".to_owned()
        }
        Change::ApiConnectionCut => {
            "API load balancer: close the open connections to an API server that is marked unhealthy.".to_owned()
        }
        Change::Workload(..) | Change::SharedPdb(_) | Change::SubnetSize(..) | Change::ControlPlaneZones(_) => {
            let setting = advised.setting;
            let field = if setting.manifest_field.is_empty() {
                String::new()
            } else {
                format!(" ({})", setting.manifest_field)
            };
            format!("Set {} = {}{field}, which {}.", advised.path(), advised.value(), setting.effect)
        }
    }
}

fn tool_instruction(change: &ToolChange, strategy: &str) -> String {
    let key = change.setting.key;
    let mut entries = catalog::ALL.iter().map(|it| it.entry).collect_vec();
    entries.dyn_sort_by_key(|entry| entry.name != strategy);
    let declared = entries.iter().flat_map(|entry| entry.settings).find(|it| it.key == key);
    let about = declared.map(|setting| format!(" {}", setting.about)).unwrap_or_default();
    match &change.pool {
        Some(pool) => format!("Upgrade of node pool {pool}: set {key} to {}.{about}", change.value),
        None => format!("Upgrade with {strategy}: set {key} to {}.{about}", change.value),
    }
}
