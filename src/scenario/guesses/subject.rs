//! The tables of a scenario that can hold a guess.

use crate::base::Collect;
use crate::config::Table;

/// The keys of two tables, which are also their names as the subject of a guess.
pub(crate) const STRATEGY_KEY: &str = "strategy";
pub(crate) const CONTROL_PLANE_KEY: &str = "control_plane";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    Strategy,
    ControlPlane,
    Actor,
    Pool,
    Workload,
    /// The table of a workload that has this key.
    Nested(&'static str),
    /// A client group, named `WORKLOAD/NAME`.
    Clients,
    /// A container, named `WORKLOAD/NAME`.
    Container,
}

impl Subject {
    /// The tables of this kind in `root`, each with the name by which `[assumed]` refers to it.
    pub(crate) fn tables(self, root: &mut Table) -> Vec<(String, &mut Table)> {
        match self {
            Subject::Strategy => {
                Vec::from_iter(root.child_table_mut(STRATEGY_KEY).map(|table| (STRATEGY_KEY.to_owned(), table)))
            }
            Subject::ControlPlane => {
                let plane = root.child_table_mut("cluster").and_then(|it| it.child_table_mut(CONTROL_PLANE_KEY));
                Vec::from_iter(plane.map(|table| (CONTROL_PLANE_KEY.to_owned(), table)))
            }
            Subject::Actor => named_rows_mut(root, "actor"),
            Subject::Pool => named_rows_mut(root, "node_pool"),
            Subject::Workload => named_child_tables_mut(root, "app").collect_vec(),
            Subject::Nested(key) => workload_subtables_mut(root, key),
            Subject::Clients => workload_parts_mut(root, "traffic"),
            Subject::Container => workload_parts_mut(root, "container"),
        }
    }

    /// The path of the table called `name`, as `--set` takes it.
    pub(crate) fn path(self, name: &str) -> String {
        match self {
            Subject::Strategy => STRATEGY_KEY.to_owned(),
            Subject::ControlPlane => format!("cluster.{CONTROL_PLANE_KEY}"),
            Subject::Actor => format!("actor.{name}"),
            Subject::Pool => format!("node_pool.{name}"),
            Subject::Workload => format!("app.{name}"),
            Subject::Nested(key) => format!("app.{name}.{key}"),
            Subject::Clients => format!("app.{}", name.replacen('/', ".traffic.", 1)),
            Subject::Container => format!("app.{}", name.replacen('/', ".container.", 1)),
        }
    }

    pub(crate) const fn is_of_workload(self) -> bool {
        !matches!(self, Subject::Strategy | Subject::ControlPlane | Subject::Actor | Subject::Pool)
    }
}

/// The workload in the name of a subject, which is `WORKLOAD`, `WORKLOAD/CLIENTS` or `WORKLOAD/CONTAINER`.
pub(crate) fn workload_of(subject: &str) -> &str {
    subject.split_once('/').map_or(subject, |(workload, _)| workload)
}

/// The sub-tables of the TOML table `key` in `parent`, each with its name.
fn named_child_tables_mut<'t>(
    parent: &'t mut Table,
    key: &'static str,
) -> impl Iterator<Item = (String, &'t mut Table)> {
    let entries = parent.child_table_mut(key).into_iter().flat_map(|table| &mut table.entries);
    entries.filter_map(|(key, value)| Some((key.name.clone(), value.as_table_mut()?)))
}

/// The tables in the array `key` of `root`, each with its `name`.
fn named_rows_mut<'t>(root: &'t mut Table, key: &'static str) -> Vec<(String, &'t mut Table)> {
    let rows = root.tables_in_array_mut(key);
    rows.filter_map(|row| Some((row.get("name")?.as_str()?.to_owned(), row))).collect_vec()
}

/// The client groups or containers of all workloads, each named `WORKLOAD/NAME`.
fn workload_parts_mut<'t>(root: &'t mut Table, key: &'static str) -> Vec<(String, &'t mut Table)> {
    let parts = |(name, app): (String, &'t mut Table)| {
        named_child_tables_mut(app, key).map(move |(part, table)| (format!("{name}/{part}"), table))
    };
    named_child_tables_mut(root, "app").flat_map(parts).collect_vec()
}

fn workload_subtables_mut<'t>(root: &'t mut Table, key: &'static str) -> Vec<(String, &'t mut Table)> {
    named_child_tables_mut(root, "app").filter_map(|(name, app)| Some((name, app.child_table_mut(key)?))).collect_vec()
}
