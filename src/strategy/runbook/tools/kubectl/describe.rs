//! Simulates `kubectl describe`, with those of its fields and sections that are simulated.
//!
//! Source: kubectl `pkg/describe/describe.go`.

use super::events::{self, Event, Subject};
use super::get::{NONE, UNKNOWN, format_age, format_endpoints, format_labels, node_roles, phase_name, service_type};
use super::selection::{ObjectSelection, ResourceKind, SelectedPods, pdb_namespace};
use super::static_pods::{MirrorPod, SYSTEM_NAMESPACE};
use crate::base::{Collect, Id, Span};
use crate::strategy::machinery::rollout::WorkloadRolloutPodCounts;
use crate::strategy::runbook::context::{CommandContext, CommandError, CommandExitResult};
use crate::strategy::runbook::tools::arguments::{CommandArguments, UsageError};
use crate::world::ids::{AppId, BudgetId, NodeId, PodId};
use crate::world::messages::ControlPlaneProcess;
use crate::world::spec::{
    AppSpec, ExternalPolicy, NodeLocation, PdbRule, ProbeSpec, RolloutKind, RolloutSpec, WorkloadKind,
};
use crate::world::store::{NodeObject, NodeReady, Phase};

const COLUMN_GAP_SPACES: usize = 2;

#[derive(Debug)]
pub(crate) struct DescribeCommand(pub(super) ObjectSelection);

/// The subject of an object's events, and the lines that precede them.
type Description = (Option<Subject>, Vec<String>);

pub(super) fn parse_describe(
    arguments: &mut CommandArguments,
    namespace: String,
) -> Result<DescribeCommand, UsageError> {
    use ResourceKind::{DaemonSet, Deployment, Endpoints, Node, Pdb, Pod, Service, StatefulSet};
    let supported = [Node, Pod, Deployment, StatefulSet, DaemonSet, Pdb, Service, Endpoints];
    ObjectSelection::parse(arguments, namespace, &supported).map(DescribeCommand)
}

impl DescribeCommand {
    pub(super) fn print(&self, context: &mut CommandContext<'_, '_, '_>) -> CommandExitResult {
        // Describing changes nothing, so an unknown name leaves no effect untested.
        let objects = self.describe(context).map_err(|error| CommandError { names_unknown_object: false, ..error })?;
        if objects.is_empty() {
            context.print(self.0.nothing_found());
        }
        let events = events::list(context);
        for (index, (subject, mut lines)) in objects.into_iter().enumerate() {
            if index > 0 {
                context.print("");
            }
            lines.extend(event_lines(events.iter().filter(|event| Some(event.subject) == subject)));
            align(&lines).iter().for_each(|line| context.print(line));
        }
        Ok(())
    }

    fn describe(&self, context: &CommandContext<'_, '_, '_>) -> Result<Vec<Description>, CommandError> {
        use ResourceKind::{DaemonSet, Deployment, Endpoints, Event, Node, Pdb, Pod, Service, StatefulSet};
        let selection = &self.0;
        let mut eventless = Vec::new();
        let subjects = match selection.resource {
            Node => selection.nodes(context)?.into_iter().map(Subject::Node).collect_vec(),
            Pod => {
                let SelectedPods { pods, mirrors } = selection.listed_pods(context)?;
                eventless.extend(mirrors.into_iter().map(|pod| (None, mirror_pod(pod, context))));
                pods.into_iter().map(Subject::Pod).collect_vec()
            }
            Deployment | StatefulSet | DaemonSet => {
                selection.workloads(context)?.into_iter().map(Subject::Workload).collect_vec()
            }
            Service => selection.services(context)?.into_iter().map(Subject::Service).collect_vec(),
            Pdb => return Ok(selection.pdbs(context)?.into_iter().map(|it| (None, pdb(it, context))).collect_vec()),
            Endpoints => {
                eventless.extend(selection.services(context)?.into_iter().map(|app| (None, endpoints(app, context))));
                Vec::new()
            }
            Event => Vec::new(),
        };
        let lines = |subject| match subject {
            Subject::Node(id) => node(id, context),
            Subject::Pod(id) => pod(id, context),
            Subject::Workload(app) => workload(app, context),
            Subject::Service(app) => service(app, context),
        };
        Ok(subjects.into_iter().map(|subject| (Some(subject), lines(subject))).chain(eventless).collect_vec())
    }
}

/// Pads the tab-separated cells of each run of lines that have the same number of them.
fn align(lines: &[String]) -> Vec<String> {
    let rows = lines.iter().map(|line| line.split('\t').collect_vec()).collect_vec();
    let mut aligned = Vec::new();
    for block in rows.chunk_by(|one, other| one.len() == other.len()) {
        let width = |column: usize| block.iter().filter_map(|row| row.get(column)).map(|cell| cell.len()).max();
        let widths = (0..).map_while(width).map(|width| width + COLUMN_GAP_SPACES).collect_vec();
        for row in block {
            let line: String = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}")).collect();
            aligned.push(line.trim_end().to_owned());
        }
    }
    aligned
}

/// A section's title and the underlined headings of its table.
fn table_head(title: &str, headings: &[&str]) -> [String; 3] {
    let rules = headings.iter().map(|heading| "-".repeat(heading.len())).collect_vec();
    [title.to_owned(), format!("  {}", headings.join("\t")), format!("  {}", rules.join("\t"))]
}

fn event_lines<'e>(events: impl Iterator<Item = &'e Event>) -> Vec<String> {
    let row = |it: &Event| format!("  {}\t{}\t{}\t{}\t{}", it.severity, it.reason, it.age, it.source, it.message);
    let rows = events.map(row).collect_vec();
    if rows.is_empty() {
        return vec![format!("Events:\t{NONE}")];
    }
    table_head("Events:", &["Type", "Reason", "Age", "From", "Message"]).into_iter().chain(rows).collect_vec()
}

fn identity(name: &str, namespace: &str) -> Vec<String> {
    vec![format!("Name:\t{name}"), format!("Namespace:\t{namespace}")]
}

const fn condition(is_true: bool) -> &'static str {
    if is_true { "True" } else { "False" }
}

fn seconds(span: Span) -> String {
    format!("{}s", span.as_secs_f64())
}

/// The taints that Kubernetes and upgrade tools add. A node's own are resolved before the simulation starts.
fn taints(node: &NodeObject) -> Vec<String> {
    let unready = if node.ready == NodeReady::Unknown { "unreachable" } else { "not-ready" };
    let known = [
        (node.no_execute.is_some(), unready, "NoExecute"),
        (node.no_schedule, unready, "NoSchedule"),
        (node.out_of_service, "out-of-service", "NoExecute"),
        (node.unschedulable, "unschedulable", "NoSchedule"),
    ];
    let present = known.into_iter().filter(|(is_set, ..)| *is_set);
    present.map(|(_, key, effect)| format!("node.kubernetes.io/{key}:{effect}")).collect_vec()
}

fn node(id: NodeId, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let seen = context.turn.seen;
    let (object, instance) = (seen.store().nodes().now(id), seen.instance(id));
    let location = NodeLocation { node: Some(id), pool: instance.pool, zone: instance.zone };
    let capacity = seen.store().layout().node_capacity(seen.spec, location);
    let mut lines = vec![format!("Name:\t{}", context.node_name(id)), format!("Roles:\t{}", node_roles(id, context))];
    let title = |index: usize| if index == 0 { "Taints:" } else { "" };
    let mut taints = taints(object);
    taints.extend(taints.is_empty().then(|| UNKNOWN.to_owned()));
    lines.extend(taints.iter().enumerate().map(|(index, taint)| format!("{}\t{taint}", title(index))));
    lines.push(format!("Unschedulable:\t{}", object.unschedulable));
    lines.extend(table_head("Conditions:", &["Type", "Status"]));
    lines.extend([
        format!("  Ready\t{:?}", object.ready),
        "Allocatable:".to_owned(),
        format!("  cpu:\t{}m", capacity.cpu),
        format!("  memory:\t{}Mi", capacity.memory),
        format!("  pods:\t{}", capacity.pods),
        "System Info:".to_owned(),
        format!("  Kubelet Version:\tv{}", object.version),
    ]);
    let pods = seen.pods_on(id).iter().map(|pod| (*pod, seen.store().pods().now(*pod)));
    let pods = pods.filter(|(_, pod)| !matches!(pod.phase, Phase::Succeeded | Phase::Failed)).collect_vec();
    let title = format!("Non-terminated Pods:  ({} in total)", pods.len());
    lines.extend(table_head(&title, &["Namespace", "Name", "CPU Requests", "Memory Requests", "Age"]));
    let share = |used: u64, unit: &str, of: u32| format!("{used}{unit} ({}%)", used * 100 / u64::from(of.max(1)));
    let (mut all_cpu, mut all_memory) = (0, 0);
    for (pod, object) in pods {
        let (cpu, memory) = (u64::from(seen.spec.apps[object.app].cpu), u64::from(seen.spec.apps[object.app].memory));
        (all_cpu, all_memory) = (all_cpu + cpu, all_memory + memory);
        let (cpu, memory) = (share(cpu, "m", capacity.cpu), share(memory, "Mi", capacity.memory));
        let (namespace, age) = (context.namespace_of(object.app), format_age(object.created, context));
        lines.push(format!("  {namespace}\t{}\t{cpu}\t{memory}\t{age}", context.pod_name(pod)));
    }
    lines.extend(table_head("Allocated resources:", &["Resource", "Requests"]));
    lines.push(format!("  cpu\t{}", share(all_cpu, "m", capacity.cpu)));
    lines.push(format!("  memory\t{}", share(all_memory, "Mi", capacity.memory)));
    lines
}

fn pod(id: PodId, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let object = context.turn.seen.store().pods().now(id);
    let app = &context.turn.seen.spec.apps[object.app];
    let mut lines = identity(&context.pod_name(id), context.namespace_of(object.app));
    lines.push(format!("Node:\t{}", object.node.map_or(NONE, |node| context.node_name(node))));
    if object.deleting.is_some() {
        lines.extend([
            "Status:\tTerminating".to_owned(),
            format!("Termination Grace Period:\t{}", seconds(object.grace)),
        ]);
    } else {
        lines.push(format!("Status:\t{}", phase_name(object.phase)));
    }
    lines.extend(containers(app, ""));
    lines.extend(["Conditions:".to_owned(), "  Type\tStatus".to_owned()]);
    lines.push(format!("  Ready\t{}", condition(object.ready)));
    lines.push(format!("  PodScheduled\t{}", condition(object.node.is_some())));
    lines
}

/// Source: kubernetes `cmd/kubeadm/app/phases/etcd/local.go`, for the flags of etcd.
fn mirror_pod(pod: MirrorPod, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let seen = context.turn.seen;
    let state = pod.state(seen);
    let host = context.node_name(pod.node);
    let name = pod.process.name();
    let is_etcd = pod.process == ControlPlaneProcess::Etcd;
    let tag = if is_etcd {
        seen.spec.control_plane.etcd_of(state.version).to_string()
    } else {
        format!("v{}", state.version)
    };
    let mut lines = identity(&pod.name(seen), SYSTEM_NAMESPACE);
    lines.extend([
        format!("Node:\t{host}"),
        format!("Labels:\t{}", format_labels(&pod.labels())),
        format!("Status:\t{}", pod.phase(seen)),
        format!("Controlled By:\tNode/{host}"),
        "Containers:".to_owned(),
        format!("  {name}:"),
        format!("    Image:\t{name}:{tag}"),
    ]);
    if is_etcd {
        lines.extend([
            "    Command:".to_owned(),
            "      etcd".to_owned(),
            "      --cert-file=/etc/kubernetes/pki/etcd/server.crt".to_owned(),
            "      --data-dir=/var/lib/etcd".to_owned(),
            "      --key-file=/etc/kubernetes/pki/etcd/server.key".to_owned(),
            format!("      --listen-client-urls=https://127.0.0.1:2379,https://{host}:2379"),
            "      --trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt".to_owned(),
        ]);
    }
    lines.extend(["Conditions:".to_owned(), "  Type\tStatus".to_owned()]);
    lines.push(format!("  Ready\t{}", condition(state.ready)));
    lines
}

fn endpoints(app: AppId, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let mut lines = identity(&context.workload_name(app), context.namespace_of(app));
    lines.extend(["Subsets:".to_owned(), format!("  Addresses:\t{}", format_endpoints(app, context))]);
    lines
}

/// The requests and probes, which are simulated for the pod as a whole.
fn containers(app: &AppSpec, indent: &str) -> Vec<String> {
    let mut lines = vec![
        "Containers:".to_owned(),
        "  Requests:".to_owned(),
        format!("    cpu:\t{}m", app.cpu),
        format!("    memory:\t{}Mi", app.memory),
    ];
    for (name, probe) in [("Liveness", app.liveness), ("Readiness", app.readiness), ("Startup", app.startup)] {
        let Some(ProbeSpec { initial_delay, period, timeout, successes, failures }) = probe else { continue };
        let [delay, timeout, period] = [initial_delay, timeout, period].map(seconds);
        lines.push(format!(
            "  {name}:\tdelay={delay} timeout={timeout} period={period} successThreshold={successes} \
             failureThreshold={failures}"
        ));
    }
    lines.iter().map(|line| format!("{indent}{line}")).collect_vec()
}

fn workload(app: AppId, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let seen = context.turn.seen;
    let (spec, wanted) = (&seen.spec.apps[app], seen.pods_wanted(app));
    let RolloutSpec { kind: strategy, max_surge, max_unavailable, min_ready, .. } = spec.rollout;
    let WorkloadRolloutPodCounts { updated, available, .. } = WorkloadRolloutPodCounts::count_pods_of(app, seen);
    let pods = seen.store().pods_of(app).iter().map(|pod| seen.store().pods().now(*pod)).collect_vec();
    let total = pods.iter().filter(|pod| pod.is_live()).count();
    let [running, waiting, succeeded, failed] = ["Running", "Pending", "Succeeded", "Failed"]
        .map(|phase| pods.iter().filter(|pod| phase_name(pod.phase) == phase).count());
    let status =
        format!("Pods Status:\t{running} Running / {waiting} Waiting / {succeeded} Succeeded / {failed} Failed");
    let mut lines = identity(&context.workload_name(app), context.namespace_of(app));
    match spec.kind {
        WorkloadKind::Deployment => {
            let unavailable = wanted.saturating_sub(available);
            lines.extend([
                format!(
                    "Replicas:\t{wanted} desired | {updated} updated | {total} total | {available} available | \
                     {unavailable} unavailable"
                ),
                format!("StrategyType:\t{strategy:?}"),
                format!("MinReadySeconds:\t{}", min_ready.as_secs_f64()),
            ]);
            if strategy == RolloutKind::RollingUpdate {
                lines.push(format!("RollingUpdateStrategy:\t{max_unavailable} max unavailable, {max_surge} max surge"));
            }
        }
        WorkloadKind::StatefulSet { parallel } => lines.extend([
            format!("Pod Management Policy:\t{}", if parallel { "Parallel" } else { "OrderedReady" }),
            format!("Replicas:\t{wanted} desired | {} total", pods.len()),
            format!("Update Strategy:\t{strategy:?}"),
            status,
        ]),
        WorkloadKind::DaemonSet { .. } => {
            lines.extend([format!("Desired Number of Nodes Scheduled:\t{wanted}"), status])
        }
    }
    lines.push("Pod Template:".to_owned());
    lines.extend(containers(spec, "  "));
    lines
}

fn pdb(index: usize, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let seen = context.turn.seen;
    let (spec, status) = (&seen.spec.budgets[index], seen.store().budgets().now(BudgetId::from_index(index)));
    let mut lines = identity(&spec.name, pdb_namespace(index, context));
    lines.extend([
        match spec.rule {
            PdbRule::MinAvailable(least) => format!("Min available:\t{least}"),
            PdbRule::MaxUnavailable(most) => format!("Max unavailable:\t{most}"),
        },
        "Status:".to_owned(),
        format!("    Allowed disruptions:\t{}", status.allowed),
        format!("    Current:\t{}", status.healthy),
        format!("    Desired:\t{}", status.desired),
        format!("    Total:\t{}", status.expected),
    ]);
    lines
}

fn service(app: AppId, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let seen = context.turn.seen;
    let policy = |is_local: bool| if is_local { "Local" } else { "Cluster" };
    let mut lines = identity(&context.workload_name(app), context.namespace_of(app));
    lines.extend([
        format!("Type:\t{}", service_type(seen.spec.apps[app].service)),
        format!("IP:\t{UNKNOWN}"),
        format!("Endpoints:\t{}", format_endpoints(app, context)),
    ]);
    if let Some(balancer) = &seen.spec.apps[app].balancer {
        lines.push(format!("External Traffic Policy:\t{}", policy(balancer.policy == ExternalPolicy::Local)));
    }
    lines.push(format!("Internal Traffic Policy:\t{}", policy(seen.store().ext().app(app).is_node_local)));
    lines
}
