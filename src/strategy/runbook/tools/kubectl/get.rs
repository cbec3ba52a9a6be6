//! Simulates `kubectl get`. Prints only the columns for which the simulation has data.

use super::selection::{ObjectSelection, ResourceKind};
use crate::base::{Collect, DynSort, Id, Time};
use crate::strategy::machinery::rollout::WorkloadRolloutPodCounts;
use crate::strategy::runbook::cluster::{DEFAULT_NAMESPACE, control_plane_nodes};
use crate::strategy::runbook::context::{CommandContext, CommandError, CommandExitResult};
use crate::strategy::runbook::tools::arguments::{CommandArguments, UsageError};
use crate::world::ids::{AppId, BudgetId, NodeId, PodId};
use crate::world::messages::ControlPlaneProcess;
use crate::world::spec::PdbRule;
use crate::world::store::{NodeReady, Phase};

const SYSTEM_NAMESPACE: &str = "kube-system";
const EMPTY_CELL_PLACEHOLDER: &str = "<none>";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OutputFormat {
    Table,
    Wide,
    Name,
}

#[derive(Debug)]
pub(crate) struct GetCommand {
    selection: ObjectSelection,
    format: OutputFormat,
    has_header: bool,
}

struct TableRow {
    /// The object's namespace. Empty for a node.
    namespace: String,
    name: String,
    /// The row's columns after the object's name.
    cells: Vec<String>,
}

pub(super) fn parse_get(arguments: &mut CommandArguments, namespace: String) -> Result<GetCommand, UsageError> {
    let format = match arguments.take_flag_value(&["--output", "-o"])?.as_deref() {
        None => OutputFormat::Table,
        Some("wide") => OutputFormat::Wide,
        Some("name") => OutputFormat::Name,
        Some(other) => {
            return Err(UsageError::unsupported_argument(&format!("kubectl get -o {other}"), other, &["wide", "name"]));
        }
    };
    let has_header = !arguments.take_bool_flag(&["--no-headers"])?;
    let supported =
        [&[ResourceKind::Node, ResourceKind::Pod, ResourceKind::Pdb][..], &ResourceKind::WORKLOADS].concat();
    Ok(GetCommand { selection: ObjectSelection::parse(arguments, namespace, &supported)?, format, has_header })
}

impl GetCommand {
    pub(super) fn print(&self, context: &mut CommandContext<'_, '_, '_>) -> CommandExitResult {
        let resource = self.selection.resource;
        let mut rows = self.table_rows(context)?;
        if self.selection.names.is_empty() {
            rows.dyn_sort_by(|one, other| (&one.namespace, &one.name).cmp(&(&other.namespace, &other.name)));
        }
        if self.format == OutputFormat::Name {
            rows.iter().for_each(|row| context.print(resource.qualified_name(&row.name)));
        } else if rows.is_empty() {
            let scope = self.selection.namespace.as_ref().map(|namespace| format!(" in {namespace} namespace."));
            context.print(format!("No resources found{}", scope.unwrap_or_default()));
        } else {
            let headings = self.headings();
            let cells = headings.iter().map(|&heading| heading.to_owned()).collect_vec();
            let header = TableRow { namespace: "NAMESPACE".to_owned(), name: "NAME".to_owned(), cells };
            let has_namespaces = self.selection.namespace.is_none() && resource != ResourceKind::Node;
            let line = |row: TableRow| {
                let cells = row.cells.into_iter().take(headings.len());
                has_namespaces.then_some(row.namespace).into_iter().chain([row.name]).chain(cells).collect_vec()
            };
            context.print_table(&self.has_header.then_some(header).into_iter().chain(rows).map(line).collect_vec());
        }
        Ok(())
    }

    fn headings(&self) -> &'static [&'static str] {
        match self.selection.resource {
            ResourceKind::Node => &["STATUS", "ROLES", "AGE", "VERSION"],
            ResourceKind::Pod if self.format == OutputFormat::Wide => &["READY", "STATUS", "AGE", "NODE"],
            ResourceKind::Pod => &["READY", "STATUS", "AGE"],
            ResourceKind::Deployment => &["READY", "UP-TO-DATE", "AVAILABLE"],
            ResourceKind::StatefulSet => &["READY"],
            ResourceKind::DaemonSet => &["DESIRED", "READY", "UP-TO-DATE", "AVAILABLE"],
            ResourceKind::Pdb => &["MIN AVAILABLE", "MAX UNAVAILABLE", "ALLOWED DISRUPTIONS"],
        }
    }

    fn table_rows(&self, context: &CommandContext<'_, '_, '_>) -> Result<Vec<TableRow>, CommandError> {
        let (selection, spec) = (&self.selection, context.turn.seen.spec);
        Ok(match selection.resource {
            ResourceKind::Node => {
                selection.nodes(context)?.into_iter().filter_map(|node| node_row(node, context)).collect_vec()
            }
            ResourceKind::Pod => {
                let mut rows = selection.pods(context)?.into_iter().map(|pod| pod_row(pod, context)).collect_vec();
                let lists_all = selection.names.is_empty() && selection.workload.is_none();
                if lists_all && selection.includes_namespace(SYSTEM_NAMESPACE) && !spec.control_plane.managed {
                    rows.extend(static_pod_rows(context));
                }
                rows
            }
            ResourceKind::Deployment | ResourceKind::StatefulSet | ResourceKind::DaemonSet => {
                selection.workloads(context)?.into_iter().map(|app| workload_row(app, context)).collect_vec()
            }
            ResourceKind::Pdb => {
                let in_namespace = |index: &usize| selection.includes_namespace(pdb_namespace(*index, context));
                let all = (0..spec.budgets.len()).filter(in_namespace).collect_vec();
                let has_name = |index: usize, name: &str| spec.budgets[index].name == name;
                let picked = selection.select_objects_named_on_command_line(all, has_name)?;
                picked.into_iter().map(|index| pdb_row(index, context)).collect_vec()
            }
        })
    }
}

/// Formats the AGE column of `kubectl get`. Objects that exist from the start count as created at time zero.
fn format_age(created: Time, context: &CommandContext<'_, '_, '_>) -> String {
    let seconds = context.turn.now().since(created).as_secs_f64() as u64;
    match (seconds / 60, seconds % 60) {
        (0..2, _) => format!("{seconds}s"),
        (minutes @ 2..10, rest @ 1..) => format!("{minutes}m{rest}s"),
        (minutes @ 2..180, _) => format!("{minutes}m"),
        (minutes, _) => format!("{}h", minutes / 60),
    }
}

/// When a node joined the cluster. For a replacement node, that is approximated by its last boot.
fn node_join_time(node: NodeId, context: &CommandContext<'_, '_, '_>) -> Time {
    let seen = context.turn.seen;
    let initial = seen.spec.pools.iter().map(|pool| pool.count).sum::<u32>() + seen.spec.control_plane.replicas;
    seen.node(node).filter(|_| node.0 >= initial).map_or(Time::ZERO, |object| object.registered)
}

fn node_row(node: NodeId, context: &CommandContext<'_, '_, '_>) -> Option<TableRow> {
    let object = context.turn.seen.node(node)?;
    let ready = if object.ready == NodeReady::True { "Ready" } else { "NotReady" };
    let status = format!("{ready}{}", if object.unschedulable { ",SchedulingDisabled" } else { "" });
    let roles =
        if context.turn.seen.instance(node).master.is_some() { "control-plane" } else { EMPTY_CELL_PLACEHOLDER };
    let age = format_age(node_join_time(node, context), context);
    let cells = vec![status, roles.to_owned(), age, format!("v{}", object.version)];
    Some(TableRow { namespace: String::new(), name: context.node_name(node).to_owned(), cells })
}

fn format_ready_column(is_ready: bool) -> String {
    format!("{}/1", u8::from(is_ready))
}

fn pod_row(pod: PodId, context: &CommandContext<'_, '_, '_>) -> TableRow {
    let object = context.turn.seen.store().pods().now(pod);
    let status = match object.phase {
        _ if object.deleting.is_some() => "Terminating",
        Phase::Pending if object.node.is_none() => "Pending",
        Phase::Pending => "ContainerCreating",
        Phase::Running | Phase::Gated => "Running",
        Phase::Succeeded => "Completed",
        Phase::Failed => "Error",
    };
    let node = object.node.map_or(EMPTY_CELL_PLACEHOLDER, |node| context.node_name(node)).to_owned();
    let cells = vec![format_ready_column(object.ready), status.to_owned(), format_age(object.created, context), node];
    TableRow { namespace: context.namespace_of(object.app).to_owned(), name: context.pod_name(pod), cells }
}

fn static_pod_rows(context: &CommandContext<'_, '_, '_>) -> Vec<TableRow> {
    let seen = context.turn.seen;
    let mut rows = Vec::new();
    for (node, master) in control_plane_nodes(seen).filter(|(node, _)| seen.node(*node).is_some()) {
        for process in ControlPlaneProcess::ALL {
            let (pod, host) = (seen.static_pod(master, process), context.node_name(node));
            let status = if pod.runs { "Running" } else { "Pending" }.to_owned();
            let age = format_age(node_join_time(node, context), context);
            let cells = vec![format_ready_column(pod.ready), status, age, host.to_owned()];
            let name = format!("{}-{host}", process.name());
            rows.push(TableRow { namespace: SYSTEM_NAMESPACE.to_owned(), name, cells });
        }
    }
    rows
}

fn workload_row(app: AppId, context: &CommandContext<'_, '_, '_>) -> TableRow {
    let seen = context.turn.seen;
    let WorkloadRolloutPodCounts { updated, ready, available, .. } = WorkloadRolloutPodCounts::count_pods_of(app, seen);
    let wanted = seen.pods_wanted(app);
    let cells = match seen.spec.apps[app].is_daemon() {
        true => [wanted, ready, updated, available].map(|count| count.to_string()).to_vec(),
        false => vec![format!("{ready}/{wanted}"), updated.to_string(), available.to_string()],
    };
    TableRow { namespace: context.namespace_of(app).to_owned(), name: context.workload_name(app), cells }
}

fn pdb_namespace<'c>(index: usize, context: &CommandContext<'c, '_, '_>) -> &'c str {
    context.turn.seen.spec.budgets[index].apps.first().map_or(DEFAULT_NAMESPACE, |app| context.namespace_of(*app))
}

fn pdb_row(index: usize, context: &CommandContext<'_, '_, '_>) -> TableRow {
    let (seen, unset) = (context.turn.seen, "N/A".to_owned());
    let allowed = seen.store().budgets().now(BudgetId::from_index(index)).allowed.to_string();
    let cells = match seen.spec.budgets[index].rule {
        PdbRule::MinAvailable(least) => vec![least.to_string(), unset, allowed],
        PdbRule::MaxUnavailable(most) => vec![unset, most.to_string(), allowed],
    };
    TableRow { namespace: pdb_namespace(index, context).to_owned(), name: seen.spec.budgets[index].name.clone(), cells }
}
