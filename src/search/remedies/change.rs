//! A suggested fix as a value. It gives its scenario key and that key's new value, and the patch matches on it.
#![allow(missing_docs, reason = "only the tests see these types from outside, through `internals`")]

use std::fmt;

use super::setting::{self, TunableSetting};
use super::workload_change::WorkloadChange;

/// What a fix changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Has the name of the workload's table.
    Workload(String, WorkloadChange),
    /// Sets `maxUnavailable: 1` in the `[[budget]]` with this name.
    SharedPdb(String),
    Tool(ToolChange),
    /// Has the name of the node pool.
    NodeCount(String, u64),
    /// Has the name of the subnet, and its number of addresses.
    SubnetSize(String, u64),
    ControlPlaneNodes(u32),
    ControlPlaneZones(u32),
    /// Makes the API load balancer check `/readyz`.
    ApiReadinessCheck,
    /// Makes the API load balancer close its connections to an unhealthy server.
    ApiConnectionCut,
}

/// A new value for a setting of the upgrade tool.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ToolChange {
    /// `None` for `[strategy]`.
    pub(crate) pool: Option<String>,
    pub(crate) setting: TunableSetting,
    pub(crate) value: ToolValue,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ToolValue {
    Count(u64),
    Minutes(u64),
    Flag(bool),
}

impl fmt::Display for ToolValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ToolValue::Count(count) => write!(f, "{count}"),
            ToolValue::Minutes(minutes) => write!(f, "{minutes}m"),
            ToolValue::Flag(flag) => write!(f, "{flag}"),
        }
    }
}

/// The table with the settings of the upgrade tool, for one node pool or for all.
pub(super) fn tool_table(pool: Option<&str>) -> String {
    pool.map_or_else(|| "strategy".to_owned(), |pool| format!("node_pool.{pool}.strategy"))
}

impl ToolChange {
    /// The change, summed up as its assignment.
    pub(crate) fn stated(self) -> SettingChange {
        let mut change = Change::Tool(self).described("");
        change.summary = format!("{} = {}", change.path(), change.value());
        change
    }
}

impl Change {
    /// `summary` is the change as a noun phrase.
    pub(crate) fn described(self, summary: impl Into<String>) -> SettingChange {
        SettingChange { setting: self.setting(), change: self, summary: summary.into(), is_operators: false }
    }

    fn setting(&self) -> TunableSetting {
        match self {
            Change::Workload(_, change) => change.setting(),
            Change::SharedPdb(_) => setting::STANDALONE_PDB_SETTING,
            Change::Tool(change) => change.setting,
            Change::NodeCount(..) => setting::NODE_COUNT_SETTING,
            Change::SubnetSize(..) => setting::SUBNET_SIZE_SETTING,
            Change::ControlPlaneNodes(_) => setting::CONTROL_PLANE_NODES_SETTING,
            Change::ControlPlaneZones(_) => setting::CONTROL_PLANE_ZONES_SETTING,
            Change::ApiReadinessCheck => setting::API_LB_CHECK_SETTING,
            Change::ApiConnectionCut => setting::API_LB_ON_DOWN_SETTING,
        }
    }
}

/// A [`Change`] with its words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SettingChange {
    pub(crate) change: Change,
    pub(crate) setting: TunableSetting,
    /// The change as a noun phrase: `a 10 s preStop sleep`.
    pub(crate) summary: String,
    /// Whether it must be made in an operator's custom resource, since the operator would undo a patch of its objects.
    pub(crate) is_operators: bool,
}

impl SettingChange {
    /// The change as one of an operator's custom resource, whose field `summary` names.
    pub(super) fn through_operator(self, summary: String) -> SettingChange {
        let setting = TunableSetting { manifest_field: setting::CUSTOM_RESOURCE_FIELD, ..self.setting };
        SettingChange { setting, summary, is_operators: true, ..self }
    }

    pub(super) fn is_of_pdb(&self) -> bool {
        [setting::PDB_SETTING, setting::STANDALONE_PDB_SETTING, setting::JOB_PDB_SETTING].contains(&self.setting)
    }

    /// The change, if it is one of the upgrade tool.
    pub(crate) const fn of_tool(&self) -> Option<&ToolChange> {
        if let Change::Tool(change) = &self.change { Some(change) } else { None }
    }

    /// The key, if it is a setting of the upgrade tool in `[strategy]` or in a node pool.
    pub(crate) fn tool_key(&self) -> Option<&'static str> {
        self.of_tool().map(|change| change.setting.key)
    }

    /// The name of the workload that the change applies to, if it applies to only one.
    pub(crate) fn workload(&self) -> Option<&str> {
        if let Change::Workload(name, _) = &self.change { Some(name) } else { None }
    }

    /// The path of the scenario's table that has the key, such as `app.web` or `strategy`.
    pub(crate) fn table(&self) -> String {
        match &self.change {
            Change::Workload(name, _) => format!("app.{name}"),
            Change::SharedPdb(name) => format!("budget.{name}"),
            Change::Tool(change) => tool_table(change.pool.as_deref()),
            Change::NodeCount(pool, _) => format!("node_pool.{pool}"),
            Change::SubnetSize(subnet, _) => format!("subnet.{subnet}"),
            Change::ControlPlaneNodes(_)
            | Change::ControlPlaneZones(_)
            | Change::ApiReadinessCheck
            | Change::ApiConnectionCut => "cluster".to_owned(),
        }
    }

    /// The path of the key within [`Self::table`].
    pub(crate) fn key(&self) -> String {
        let container = if let Change::Workload(_, change) = &self.change { change.container() } else { None };
        match container {
            Some(name) => format!("container.{name}.{}", self.setting.key),
            None => self.setting.key.to_owned(),
        }
    }

    /// The full path of the changed scenario key, as `--set` takes it.
    pub(crate) fn path(&self) -> String {
        format!("{}.{}", self.table(), self.key())
    }

    /// The new value of the key, as TOML.
    pub(crate) fn value(&self) -> String {
        match &self.change {
            Change::Workload(_, change) => change.value(),
            Change::SharedPdb(_) => "1".to_owned(),
            Change::Tool(ToolChange { value, .. }) => match value {
                ToolValue::Minutes(_) => format!("\"{value}\""),
                ToolValue::Count(_) | ToolValue::Flag(_) => value.to_string(),
            },
            Change::NodeCount(_, count) | Change::SubnetSize(_, count) => count.to_string(),
            Change::ControlPlaneNodes(count) | Change::ControlPlaneZones(count) => count.to_string(),
            Change::ApiReadinessCheck => "\"readyz\"".to_owned(),
            Change::ApiConnectionCut => "\"cut\"".to_owned(),
        }
    }

    pub(crate) fn to_cli_override(&self) -> String {
        format!("{}={}", self.path(), self.value())
    }
}
