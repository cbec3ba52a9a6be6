//! The remedy for bare metal that has no host for a surge node.

use super::Remedy;
use super::change::{Change, SettingChange, ToolChange, ToolValue};
use super::pace::amount;
use super::scenario_index::ScenarioIndex;
use super::setting::TunableSetting;
use crate::base::Collect;
use crate::strategy::self_hosted::cluster_api::optional_plane_surge;
use crate::world::ids::PoolId;

const SURGE_SETTING: TunableSetting = TunableSetting {
    key: "max_surge",
    effect: "reuses the host of each old node for its replacement",
    cost: "one node fewer while each is replaced",
    manifest_field: "",
};
const UNAVAILABLE_SETTING: TunableSetting = TunableSetting {
    key: "max_unavailable",
    effect: "lets an old node go before its replacement is Ready",
    ..SURGE_SETTING
};

impl ScenarioIndex<'_> {
    /// Changes all groups without a spare host at once, because the first one that stalls hides the others.
    pub(crate) fn no_surge_remedy(&self) -> Remedy {
        let pools = self.scenario.spec.pools.ids().flat_map(|pool| self.no_surge_changes(pool));
        Remedy::default().with_alternative(self.no_plane_surge_change().into_iter().chain(pools).collect_vec())
    }

    fn no_plane_surge_change(&self) -> Option<SettingChange> {
        let plane = &self.scenario.spec.control_plane;
        plane.spare_hosts.filter(|hosts| *hosts == 0)?;
        let key = optional_plane_surge(&self.scenario.plan.strategy.values, plane.replicas)?;
        let setting = TunableSetting { key, cost: "one etcd member fewer while each is replaced", ..SURGE_SETTING };
        let change = ToolChange { pool: None, setting, value: ToolValue::Count(0) };
        Some(Change::Tool(change).described("maxSurge: 0 for the control plane"))
    }

    /// Empty unless the pool waits for a host, and its tool has both settings.
    fn no_surge_changes(&self, id: PoolId) -> Vec<SettingChange> {
        let pool = &self.scenario.spec.pools[id];
        let plan = &self.scenario.plan;
        let own = plan.pool_strategies.iter().find(|own| own.pool == id);
        let tool = own.map_or(plan.strategy.descriptor(), |own| *own.tool);
        let values = own.map_or(&plan.strategy.values, |own| &own.values);
        let has_settings = [SURGE_SETTING, UNAVAILABLE_SETTING].iter().all(|it| tool.pool_keys.contains(&it.key));
        let unavailable = amount(values, UNAVAILABLE_SETTING.key).map(|amount| amount.of_rounding_down(pool.count));
        if !pool.upgrade || pool.spare_hosts != Some(0) || !has_settings || unavailable != Some(0) {
            return Vec::new();
        }
        let change = |setting, field: &str, count| {
            let change = ToolChange { pool: Some(pool.name.clone()), setting, value: ToolValue::Count(count) };
            Change::Tool(change).described(format!("{field}: {count} for {}", pool.name))
        };
        vec![change(SURGE_SETTING, "maxSurge", 0), change(UNAVAILABLE_SETTING, "maxUnavailable", 1)]
    }
}
