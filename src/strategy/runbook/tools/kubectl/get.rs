//! Simulates `kubectl get`. The simulation has no addresses or ports, so a Service's endpoints are shown as pod names.
//!
//! Source: kubernetes `pkg/printers/internalversion/printers.go`.

use super::events::{self, Event};
use super::fields::{Field, FieldSelector};
use super::selection::{ObjectSelection, ResourceKind, SelectedPods, pdb_namespace};
use super::static_pods::{MirrorPod, SYSTEM_NAMESPACE};
use crate::base::{Collect, DynSort, Id, Time};
use crate::strategy::machinery::rollout::WorkloadRolloutPodCounts;
use crate::strategy::runbook::context::{CommandContext, CommandError, CommandExitResult};
use crate::strategy::runbook::tools::arguments::{CommandArguments, UsageError};
use crate::strategy::runbook::tools::node_list;
use crate::world::ids::{AppId, BudgetId, NodeId, PodId};
use crate::world::spec::{PdbRule, ServiceKind};
use crate::world::store::{Endpoint, NodeReady, Phase};

pub(super) const NONE: &str = "<none>";
/// Stands for a value that is not simulated.
pub(super) const UNKNOWN: &str = "<unknown>";
/// The most endpoints that are listed for one Service.
const MAX_LISTED_ENDPOINTS: usize = 3;
/// The values of `--sort-by` that ask for the order in which events are listed anyway.
const EVENT_TIME_PATHS: [&str; 2] = ["lastTimestamp", "metadata.creationTimestamp"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OutputFormat {
    Table,
    Wide,
    Name,
}

#[derive(Debug)]
pub(crate) struct GetCommand {
    /// One for each resource type.
    pub(super) selections: Vec<ObjectSelection>,
    fields: FieldSelector,
    format: OutputFormat,
    has_header: bool,
    shows_labels: bool,
}

struct TableRow {
    /// The object's namespace. Empty for a node.
    namespace: String,
    /// Empty for an event.
    name: String,
    /// The row's columns after the object's name.
    cells: Vec<String>,
    /// The fields that `--field-selector` can test, apart from the name and namespace.
    fields: Vec<(Field, String)>,
    /// The labels that `--selector` can test, as `--show-labels` prints them.
    labels: String,
}

impl TableRow {
    fn field(&self, field: Field) -> &str {
        let other = self.fields.iter().find(|(known, _)| *known == field).map(|(_, value)| value);
        other.unwrap_or(if field == Field::Namespace { &self.namespace } else { &self.name })
    }
}

pub(super) fn parse_get(arguments: &mut CommandArguments, namespace: String) -> Result<GetCommand, UsageError> {
    use ResourceKind::{DaemonSet, Deployment, Endpoints, Event, Node, Pdb, Pod, Service, StatefulSet};
    let format = match arguments.take_flag_value(&["--output", "-o"])?.as_deref() {
        None => OutputFormat::Table,
        Some("wide") => OutputFormat::Wide,
        Some("name") => OutputFormat::Name,
        Some(other) => {
            return Err(UsageError::unsupported_argument(&format!("kubectl get -o {other}"), other, &["wide", "name"]));
        }
    };
    let has_header = !arguments.take_bool_flag(&["--no-headers"])?;
    let shows_labels = arguments.take_bool_flag(&["--show-labels"])?;
    let fields = arguments.take_flag_value(&["--field-selector"])?;
    let order = arguments.take_flag_value(&["--sort-by"])?;
    let supported = [Node, Pod, Pdb, Deployment, StatefulSet, DaemonSet, Service, Endpoints, Event];
    let selections = ObjectSelection::parse_list(arguments, namespace, &supported)?;
    let kinds = selections.iter().map(|selection| selection.resource).collect_vec();
    let has_names = selections.iter().any(|selection| !selection.names.is_empty());
    if kinds.contains(&Event) && (has_names || format == OutputFormat::Name) {
        let help = "select an object's events with --field-selector involvedObject.name=NAME";
        return Err(UsageError::new("simulated events have no names", help));
    }
    if order.is_some_and(|path| kinds != [Event] || !EVENT_TIME_PATHS.contains(&path.trim_matches(['.', '{', '}']))) {
        let help = "remove --sort-by; events are listed by .lastTimestamp, and other objects by name";
        return Err(UsageError::new("this order is not supported in a runbook", help));
    }
    if has_names && fields.is_some() {
        return Err(UsageError::new("--field-selector cannot be combined with names", "remove the names"));
    }
    let fields = FieldSelector::parse(fields.as_deref().unwrap_or_default(), &kinds)?;
    Ok(GetCommand { selections, fields, format, has_header, shows_labels })
}

impl GetCommand {
    pub(super) fn print(&self, context: &mut CommandContext<'_, '_, '_>) -> CommandExitResult {
        let mut is_first = true;
        for selection in &self.selections {
            let mut rows = table_rows(selection, context)?;
            rows.retain(|row| self.fields.matches(|field| row.field(field)));
            if selection.names.is_empty() && selection.resource != ResourceKind::Event {
                rows.dyn_sort_by(|one, other| (&one.namespace, &one.name).cmp(&(&other.namespace, &other.name)));
            }
            if self.format == OutputFormat::Name {
                rows.iter().for_each(|row| context.print(selection.resource.qualified_name(&row.name)));
            } else if !rows.is_empty() {
                if !std::mem::take(&mut is_first) && self.has_header {
                    context.print("");
                }
                context.print_table(&self.table(selection, rows));
            }
        }
        if let Some(selection) = self.selections.first().filter(|_| is_first && self.format != OutputFormat::Name) {
            context.print(selection.nothing_found());
        }
        Ok(())
    }

    fn table(&self, selection: &ObjectSelection, rows: Vec<TableRow>) -> Vec<Vec<String>> {
        let (resource, headings) = (selection.resource, self.headings(selection.resource));
        let line = |namespace: String, name: String, cells: Vec<String>, labels: String| {
            let namespace = (selection.namespace.is_none() && resource != ResourceKind::Node).then_some(namespace);
            let name = (resource != ResourceKind::Event).then_some(name);
            let cells = cells.into_iter().take(headings.len());
            namespace.into_iter().chain(name).chain(cells).chain(self.shows_labels.then_some(labels)).collect_vec()
        };
        let titles = headings.iter().map(|&it| it.to_owned()).collect_vec();
        let header = line("NAMESPACE".into(), "NAME".into(), titles, "LABELS".into());
        let rows = rows.into_iter().map(|row| {
            let name = if self.selections.len() > 1 { resource.qualified_name(&row.name) } else { row.name };
            line(row.namespace, name, row.cells, row.labels)
        });
        self.has_header.then_some(header).into_iter().chain(rows).collect_vec()
    }

    fn headings(&self, resource: ResourceKind) -> &'static [&'static str] {
        match resource {
            ResourceKind::Node => &["STATUS", "ROLES", "AGE", "VERSION"],
            ResourceKind::Pod if self.format == OutputFormat::Wide => &["READY", "STATUS", "AGE", "NODE"],
            ResourceKind::Pod => &["READY", "STATUS", "AGE"],
            ResourceKind::Deployment => &["READY", "UP-TO-DATE", "AVAILABLE"],
            ResourceKind::StatefulSet => &["READY"],
            ResourceKind::DaemonSet => &["DESIRED", "READY", "UP-TO-DATE", "AVAILABLE"],
            ResourceKind::Pdb => &["MIN AVAILABLE", "MAX UNAVAILABLE", "ALLOWED DISRUPTIONS"],
            ResourceKind::Service => &["TYPE", "CLUSTER-IP", "EXTERNAL-IP", "PORT(S)", "AGE"],
            ResourceKind::Endpoints => &["ENDPOINTS", "AGE"],
            ResourceKind::Event => &["LAST SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE"],
        }
    }
}

fn table_rows(
    selection: &ObjectSelection,
    context: &CommandContext<'_, '_, '_>,
) -> Result<Vec<TableRow>, CommandError> {
    let rows_of = |apps: Vec<AppId>, row: fn(AppId, &CommandContext<'_, '_, '_>) -> TableRow| {
        apps.into_iter().map(|app| row(app, context)).collect_vec()
    };
    Ok(match selection.resource {
        ResourceKind::Node => {
            let mut labels = node_list::known_labels(context);
            let labelled = |row: TableRow| TableRow { labels: labels.remove(&row.name).unwrap_or_default(), ..row };
            selection.nodes(context)?.into_iter().filter_map(|node| node_row(node, context)).map(labelled).collect_vec()
        }
        ResourceKind::Pod => {
            let SelectedPods { pods, mirrors } = selection.listed_pods(context)?;
            let mirrors = mirrors.into_iter().map(|pod| mirror_pod_row(pod, context));
            pods.into_iter().map(|pod| pod_row(pod, context)).chain(mirrors).collect_vec()
        }
        ResourceKind::Deployment | ResourceKind::StatefulSet | ResourceKind::DaemonSet => {
            rows_of(selection.workloads(context)?, workload_row)
        }
        ResourceKind::Pdb => selection.pdbs(context)?.into_iter().map(|index| pdb_row(index, context)).collect_vec(),
        ResourceKind::Service => rows_of(selection.services(context)?, service_row),
        ResourceKind::Endpoints => rows_of(selection.services(context)?, endpoints_row),
        ResourceKind::Event => {
            let events = events::list(context).into_iter().filter(|it| selection.includes_namespace(&it.namespace));
            events.map(event_row).collect_vec()
        }
    })
}

/// Formats the AGE column of `kubectl get`. Objects that exist from the start count as created at time zero.
pub(super) fn format_age(created: Time, context: &CommandContext<'_, '_, '_>) -> String {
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
    let age = format_age(node_join_time(node, context), context);
    let cells = vec![status, node_roles(node, context).to_owned(), age, format!("v{}", object.version)];
    let fields = vec![(Field::Unschedulable, object.unschedulable.to_string())];
    let name = context.node_name(node).to_owned();
    Some(TableRow { namespace: String::new(), name, cells, fields, labels: String::new() })
}

pub(super) fn node_roles(node: NodeId, context: &CommandContext<'_, '_, '_>) -> &'static str {
    if context.turn.seen.instance(node).master.is_some() { "control-plane" } else { NONE }
}

pub(super) const fn phase_name(phase: Phase) -> &'static str {
    match phase {
        Phase::Pending => "Pending",
        Phase::Running | Phase::Gated => "Running",
        Phase::Succeeded => "Succeeded",
        Phase::Failed => "Failed",
    }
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
    let node = object.node.map(|node| context.node_name(node));
    let phase = phase_name(object.phase).to_owned();
    let fields = vec![(Field::NodeName, node.unwrap_or_default().to_owned()), (Field::Phase, phase)];
    let node = node.unwrap_or(NONE).to_owned();
    let cells = vec![format_ready_column(object.ready), status.to_owned(), format_age(object.created, context), node];
    let namespace = context.namespace_of(object.app).to_owned();
    TableRow { namespace, name: context.pod_name(pod), cells, fields, labels: app_label(object.app, context) }
}

fn mirror_pod_row(pod: MirrorPod, context: &CommandContext<'_, '_, '_>) -> TableRow {
    let seen = context.turn.seen;
    let host = context.node_name(pod.node).to_owned();
    let status = pod.phase(seen).to_owned();
    let age = format_age(node_join_time(pod.node, context), context);
    let fields = vec![(Field::NodeName, host.clone()), (Field::Phase, status.clone())];
    let cells = vec![format_ready_column(pod.state(seen).ready), status, age, host];
    let labels = format_labels(&pod.labels());
    TableRow { namespace: SYSTEM_NAMESPACE.to_owned(), name: pod.name(seen), cells, fields, labels }
}

pub(super) fn format_labels(labels: &[(&str, &str)]) -> String {
    labels.iter().map(|(key, value)| format!("{key}={value}")).collect_vec().join(",")
}

/// The label by which a workload's objects are selected.
fn app_label(app: AppId, context: &CommandContext<'_, '_, '_>) -> String {
    format!("app={}", context.workload_name(app))
}

fn workload_row(app: AppId, context: &CommandContext<'_, '_, '_>) -> TableRow {
    let seen = context.turn.seen;
    let WorkloadRolloutPodCounts { updated, ready, available, .. } = WorkloadRolloutPodCounts::count_pods_of(app, seen);
    let wanted = seen.pods_wanted(app);
    let cells = match seen.spec.apps[app].is_daemon() {
        true => [wanted, ready, updated, available].map(|count| count.to_string()).to_vec(),
        false => vec![format!("{ready}/{wanted}"), updated.to_string(), available.to_string()],
    };
    row_named_after(app, cells, context)
}

fn row_named_after(app: AppId, cells: Vec<String>, context: &CommandContext<'_, '_, '_>) -> TableRow {
    let (namespace, name) = (context.namespace_of(app).to_owned(), context.workload_name(app));
    TableRow { namespace, name, cells, fields: Vec::new(), labels: app_label(app, context) }
}

pub(super) const fn service_type(kind: ServiceKind) -> &'static str {
    match kind {
        ServiceKind::ClusterIp => "ClusterIP",
        ServiceKind::LoadBalancer => "LoadBalancer",
    }
}

fn service_row(app: AppId, context: &CommandContext<'_, '_, '_>) -> TableRow {
    let kind = context.turn.seen.spec.apps[app].service;
    let external = if kind == ServiceKind::LoadBalancer { UNKNOWN } else { NONE };
    let cells = [service_type(kind), UNKNOWN, external, UNKNOWN, UNKNOWN];
    row_named_after(app, cells.map(str::to_owned).to_vec(), context)
}

/// The pods that the EndpointSlices of a workload's Service list as ready.
pub(super) fn format_endpoints(app: AppId, context: &CommandContext<'_, '_, '_>) -> String {
    let store = context.turn.seen.store();
    let ready = store.pods_of(app).iter().filter(|pod| store.pods().endpoint(**pod) == Endpoint::Ready).collect_vec();
    let listed = ready.iter().take(MAX_LISTED_ENDPOINTS).map(|pod| context.pod_name(**pod)).collect_vec().join(",");
    match ready.len() {
        0 => NONE.to_owned(),
        1..=MAX_LISTED_ENDPOINTS => listed,
        count => format!("{listed} + {} more...", count - MAX_LISTED_ENDPOINTS),
    }
}

fn endpoints_row(app: AppId, context: &CommandContext<'_, '_, '_>) -> TableRow {
    row_named_after(app, vec![format_endpoints(app, context), UNKNOWN.to_owned()], context)
}

fn event_row(event: Event) -> TableRow {
    let Event { namespace, kind, name, age, severity, reason, message, .. } = event;
    let cells = vec![age, severity.to_owned(), reason.to_owned(), format!("{}/{name}", kind.to_lowercase()), message];
    let fields = vec![
        (Field::ObjectKind, kind.to_owned()),
        (Field::ObjectName, name),
        (Field::Reason, reason.to_owned()),
        (Field::Type, severity.to_owned()),
    ];
    TableRow { namespace, name: String::new(), cells, fields, labels: NONE.to_owned() }
}

fn pdb_row(index: usize, context: &CommandContext<'_, '_, '_>) -> TableRow {
    let (seen, unset) = (context.turn.seen, "N/A".to_owned());
    let allowed = seen.store().budgets().now(BudgetId::from_index(index)).allowed.to_string();
    let cells = match seen.spec.budgets[index].rule {
        PdbRule::MinAvailable(least) => vec![least.to_string(), unset, allowed],
        PdbRule::MaxUnavailable(most) => vec![unset, most.to_string(), allowed],
    };
    let (namespace, name) = (pdb_namespace(index, context).to_owned(), seen.spec.budgets[index].name.clone());
    let labels = seen.spec.budgets[index].apps.first().map_or(NONE.to_owned(), |app| app_label(*app, context));
    TableRow { namespace, name, cells, fields: Vec::new(), labels }
}
