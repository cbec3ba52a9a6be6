//! The settings that say how many nodes an upgrade adds or drains at a time.

use super::change::{SettingChange, ToolChange, ToolValue, tool_table};
use super::scenario_index::ScenarioIndex;
use super::setting::TunableSetting;
use crate::base::{Collect, IntOrPercent};
use crate::config::SettingValues;
use crate::strategy::entry::descriptor::{Descriptor, Role};
use crate::world::ids::PoolId;

/// One such setting, in `[strategy]` or in a node pool.
#[derive(Clone, Debug)]
pub(crate) struct Pace {
    /// The name of `pool`.
    pool_name: Option<String>,
    key: &'static str,
    /// `None` for `[strategy]`.
    pub(crate) pool: Option<PoolId>,
    is_surge: bool,
    /// The value as the scenario has it.
    pub(crate) stated: IntOrPercent,
    /// The stated value in nodes, at most `nodes`.
    pub(crate) value: u32,
    /// The lowest value that can upgrade a node.
    pub(crate) least: u32,
    /// The most nodes that the setting can apply to at once.
    pub(crate) nodes: u32,
}

/// The value of a setting that is a count or a percentage.
pub(super) fn amount(values: &SettingValues, key: &str) -> Option<IntOrPercent> {
    let count = values.find::<u64>(key).map(|count| u32::try_from(count).unwrap_or(u32::MAX));
    values.find::<IntOrPercent>(key).or(count.map(IntOrPercent::Int))
}

/// A tool's keys for the pace, each once. The surge comes first, because it takes no capacity away.
fn keys(tool: &Descriptor) -> Vec<(Role, &'static str)> {
    let with = |wanted: Role| tool.roles.iter().copied().filter(move |(role, _)| *role == wanted);
    let mut keys = with(Role::Surge).collect_vec();
    let others = with(Role::Workers).chain(with(Role::AllWorkers));
    keys.extend(others.filter(|(_, key)| with(Role::Surge).all(|(_, surge)| surge != *key)));
    keys
}

impl Pace {
    fn new(tool: &Descriptor, values: &SettingValues, role: Role, key: &'static str, nodes: u32) -> Option<Pace> {
        let stated = amount(values, key)?;
        let count = stated.of_rounding_up(nodes).min(nodes);
        let has_surge = tool.roles.iter().any(|(role, _)| *role == Role::Surge);
        Some(Pace {
            pool_name: None,
            key,
            pool: None,
            is_surge: role == Role::Surge,
            stated,
            value: if count == 0 && role == Role::AllWorkers { nodes } else { count },
            least: u32::from(!has_surge),
            nodes,
        })
    }

    pub(crate) fn path(&self) -> String {
        format!("{}.{}", tool_table(self.pool_name.as_deref()), self.key)
    }

    pub(crate) fn change(&self, value: u32) -> SettingChange {
        let (effect, cost) = match (value < self.value, self.is_surge) {
            (true, _) => ("upgrades fewer nodes at a time", "the upgrade takes longer"),
            (false, true) => ("replaces more nodes at a time", "more nodes during the upgrade"),
            (false, false) => ("upgrades more nodes at a time", "less capacity during the upgrade"),
        };
        let setting = TunableSetting { key: self.key, effect, cost, manifest_field: "" };
        ToolChange { pool: self.pool_name.clone(), setting, value: ToolValue::Count(value.into()) }.stated()
    }
}

impl ScenarioIndex<'_> {
    /// Whether the tool has a setting for the number of nodes at a time, and that cannot be lower. A runbook's own
    /// commands decide instead.
    pub(crate) fn upgrades_one_at_a_time(&self) -> bool {
        let shared: u32 = self.paces().iter().filter(|pace| pace.pool.is_none()).map(|pace| pace.value).sum();
        shared == 1 && self.scenario.runbook().is_none() && self.fewer_nodes_remedy().changes().next().is_none()
    }

    /// The paces of `[strategy]`, and then those of each node pool that can differ from them.
    pub(crate) fn paces(&self) -> Vec<Pace> {
        let strategy = &self.scenario.plan.strategy;
        let default_tool = strategy.descriptor();
        let pools = self.scenario.spec.pools.entries().filter(|(_, pool)| pool.upgrade && pool.count > 0).collect_vec();
        let mut paces = Vec::new();
        for (role, key) in keys(&default_tool) {
            let sizes =
                pools.iter().filter(|(id, _)| !self.scenario.pool_overrides(*id, key)).map(|(_, pool)| pool.count);
            let nodes = if role == Role::AllWorkers { sizes.sum() } else { sizes.max().unwrap_or(0) };
            paces.extend(Pace::new(&default_tool, &strategy.values, role, key, nodes).filter(|_| nodes > 0));
        }
        for &(id, pool) in &pools {
            let own = self.scenario.plan.pool_strategies.iter().find(|own| own.pool == id);
            let (tool, values) = own.map_or((&default_tool, &strategy.values), |own| (own.tool, &own.values));
            for (role, key) in keys(tool) {
                let can_differ =
                    tool.pool_keys.contains(&key) && (pools.len() > 1 || self.scenario.pool_overrides(id, key));
                let Some(pace) = Pace::new(tool, values, role, key, pool.count).filter(|_| can_differ) else {
                    continue;
                };
                paces.push(Pace { pool_name: Some(pool.name.to_string()), pool: Some(id), ..pace });
            }
        }
        paces
    }
}
