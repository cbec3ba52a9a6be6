//! Simulates `kubectl describe`, with those of its fields and sections that are simulated.
//!
//! Source: kubectl `pkg/describe/describe.go`.

use serde_json::Value as Json;

use super::documents::{self, document, pdb_status, truth};
use super::events::{self, Event, Subject};
use super::items::{Item, NONE, Source, UNKNOWN, format_age, phase_name};
use super::jsonpath::plain;
use super::kinds::ResourceKind;
use super::selection::ObjectSelection;
use super::static_pods::{MirrorPod, SYSTEM_NAMESPACE};
use super::table::{self, cell};
use crate::base::{Collect, DynSort, Span, json};
use crate::strategy::machinery::rollout::WorkloadRolloutPodCounts;
use crate::strategy::runbook::context::{CommandContext, CommandError, CommandExitResult};
use crate::strategy::runbook::objects::ObjectUse;
use crate::strategy::runbook::tools::arguments::{CommandArguments, UsageError};
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::messages::disturbance::ControlPlaneProcess;
use crate::world::spec::app::{AppSpec, ExternalPolicy, ProbeSpec, RolloutKind, RolloutSpec, WorkloadKind};
use crate::world::spec::layout::NodeLocation;
use crate::world::store::objects::Phase;

const COLUMN_GAP_SPACES: usize = 2;

#[derive(Debug)]
pub(crate) struct DescribeCommand(pub(super) ObjectSelection);

pub(super) fn parse_describe(
    arguments: &mut CommandArguments,
    namespace: String,
) -> Result<DescribeCommand, UsageError> {
    use ResourceKind::{DaemonSet, Deployment, Endpoints, Node, Pdb, Pod, Service, StatefulSet};
    let supported = [Node, Pod, Deployment, StatefulSet, DaemonSet, Pdb, Service, Endpoints];
    ObjectSelection::parse(arguments, namespace, &supported).map(DescribeCommand)
}

impl DescribeCommand {
    pub(super) fn object_use(&self) -> ObjectUse {
        self.0.object_use(".spec")
    }

    pub(super) fn print(&self, context: &mut CommandContext<'_, '_, '_>) -> CommandExitResult {
        // Describing changes nothing, so an unknown name leaves no effect untested.
        let items =
            self.0.find(context)?.all().map_err(|error| CommandError { names_unknown_object: false, ..error })?;
        if items.is_empty() {
            context.print_stderr(self.0.nothing_found());
        }
        let events = events::list(context);
        for (index, item) in items.iter().enumerate() {
            if index > 0 {
                context.print("");
            }
            align(&describe(item, &events, context)).iter().for_each(|line| context.print(line));
        }
        Ok(())
    }
}

fn describe(item: &Item, events: &[Event], context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let object = document(item, context);
    let spec = &object["spec"];
    let mut lines = vec![format!("Name:\t{}", item.name)];
    if let Source::Node(id) = item.source {
        lines.push(format!("Roles:\t{}", table::roles(id, context)));
    } else {
        lines.push(format!("Namespace:\t{}", item.namespace));
    }
    if item.kind != ResourceKind::Pdb {
        lines.extend(listing("Labels:", table::assignments(&object["metadata"]["labels"])));
    }
    let (body, subjects) = match item.source {
        Source::Node(id) => (node(id, context), vec![Subject::Node(id)]),
        Source::Pod(id) => (pod(id, spec, context), vec![Subject::Pod(id)]),
        Source::Mirror(pod) => (mirror_pod(pod, context), Vec::new()),
        Source::Workload(app) => (workload(app, spec, context), vec![Subject::Workload(app)]),
        Source::Pdb(_) | Source::Stored if item.kind == ResourceKind::Pdb => (pdb(item, spec, context), Vec::new()),
        Source::Service(_) | Source::Stored if item.kind == ResourceKind::Service => {
            (service(item, spec, context), item.apps(context).into_iter().map(Subject::Service).collect_vec())
        }
        Source::Service(_) | Source::Stored if item.kind == ResourceKind::Endpoints => {
            (vec!["Subsets:".to_owned(), format!("  Addresses:\t{}", table::endpoints(item, context))], Vec::new())
        }
        Source::ReplicaSet(_) | Source::Pdb(_) | Source::Service(_) | Source::Stored => {
            (vec![selector(spec)], Vec::new())
        }
    };
    lines.extend(body);
    lines.extend(event_lines(events.iter().filter(|event| subjects.contains(&event.subject))));
    lines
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

/// A field with one value on each line.
fn listing(mut title: &str, mut values: Vec<String>) -> Vec<String> {
    values.dyn_sort();
    values.extend(values.is_empty().then(|| NONE.to_owned()));
    values.iter().map(|value| format!("{}\t{value}", std::mem::take(&mut title))).collect_vec()
}

fn selector(spec: &Json) -> String {
    format!("Selector:\t{}", table::selector(spec))
}

fn seconds(span: Span) -> String {
    format!("{}s", span.as_secs_f64())
}

fn node(id: NodeId, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let cluster = context.turn.seen;
    let (object, instance) = (cluster.store().nodes().now(id), cluster.instance(id));
    let location = NodeLocation { node: Some(id), pool: instance.pool, zone: instance.zone };
    let capacity = cluster.store().layout().node_capacity(cluster.spec, location);
    let mut lines = listing("Taints:", documents::taints(id, cluster).iter().map(ToString::to_string).collect_vec());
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
    let pods = cluster.pods_on(id).iter().map(|pod| (*pod, cluster.store().pods().now(*pod)));
    let pods = pods.filter(|(_, pod)| !matches!(pod.phase, Phase::Succeeded | Phase::Failed)).collect_vec();
    let mut mirrors = MirrorPod::all(cluster);
    mirrors.retain(|pod| pod.node == id);
    let title = format!("Non-terminated Pods:  ({} in total)", pods.len() + mirrors.len());
    lines.extend(table_head(&title, &["Namespace", "Name", "CPU Requests", "Memory Requests", "Age"]));
    let share = |used: u64, unit: &str, of: u32| format!("{used}{unit} ({}%)", used * 100 / u64::from(of.max(1)));
    let (mut all_cpu, mut all_memory) = (0, 0);
    for (pod, object) in pods {
        let template = &cluster.spec.apps[cluster.store().pods().template(pod)];
        let (cpu, memory) = (u64::from(template.cpu), u64::from(template.memory));
        (all_cpu, all_memory) = (all_cpu + cpu, all_memory + memory);
        let (cpu, memory) = (share(cpu, "m", capacity.cpu), share(memory, "Mi", capacity.memory));
        let (namespace, age) = (context.namespace_of(object.app), format_age(object.created, context));
        lines.push(format!("  {namespace}\t{}\t{cpu}\t{memory}\t{age}", context.pod_name(pod)));
    }
    for pod in mirrors {
        let age = format_age(cluster.store().nodes().now(id).registered, context);
        lines.push(format!("  {SYSTEM_NAMESPACE}\t{}\t{UNKNOWN}\t{UNKNOWN}\t{age}", pod.name(cluster)));
    }
    lines.extend(table_head("Allocated resources:", &["Resource", "Requests"]));
    lines.push(format!("  cpu\t{}", share(all_cpu, "m", capacity.cpu)));
    lines.push(format!("  memory\t{}", share(all_memory, "Mi", capacity.memory)));
    lines
}

fn pod(id: PodId, spec: &Json, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let cluster = context.turn.seen;
    let object = cluster.store().pods().now(id);
    let app = &cluster.spec.apps[cluster.store().pods().template(id)];
    let mut lines = vec![format!("Node:\t{}", object.node.map_or(NONE, |node| context.node_name(node)))];
    if object.deleting.is_some() {
        lines.extend([
            "Status:\tTerminating".to_owned(),
            format!("Termination Grace Period:\t{}", seconds(object.grace)),
        ]);
    } else {
        lines.push(format!("Status:\t{}", phase_name(object.phase)));
    }
    lines.extend(containers(app, spec, ""));
    lines.extend(["Conditions:".to_owned(), "  Type\tStatus".to_owned()]);
    lines.push(format!("  Ready\t{}", truth(object.ready)));
    lines.push(format!("  PodScheduled\t{}", truth(object.node.is_some())));
    lines
}

/// Source: kubernetes `cmd/kubeadm/app/phases/etcd/local.go`, for the flags of etcd.
fn mirror_pod(pod: MirrorPod, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let cluster = context.turn.seen;
    let state = pod.state(cluster);
    let host = context.node_name(pod.node);
    let name = pod.process.name();
    let is_etcd = pod.process == ControlPlaneProcess::Etcd;
    let tag = if is_etcd {
        cluster.spec.control_plane.etcd_of(state.version).to_string()
    } else {
        format!("v{}", state.version)
    };
    let mut lines = vec![
        format!("Node:\t{host}"),
        format!("Status:\t{}", pod.phase(cluster)),
        format!("Controlled By:\tNode/{host}"),
        "Containers:".to_owned(),
        format!("  {name}:"),
        format!("    Image:\t{name}:{tag}"),
    ];
    let paths = context.state.etcd_data(pod.node).paths;
    if is_etcd {
        lines.extend([
            "    Command:".to_owned(),
            "      etcd".to_owned(),
            "      --cert-file=/etc/kubernetes/pki/etcd/server.crt".to_owned(),
            format!("      --data-dir={}", paths.data_dir),
            "      --key-file=/etc/kubernetes/pki/etcd/server.key".to_owned(),
            format!("      --listen-client-urls=https://127.0.0.1:2379,https://{host}:2379"),
            "      --trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt".to_owned(),
            "    Mounts:".to_owned(),
            format!("      {} from etcd-data (rw)", paths.mount_path),
        ]);
    }
    lines.extend(["Conditions:".to_owned(), "  Type\tStatus".to_owned()]);
    lines.push(format!("  Ready\t{}", truth(state.ready)));
    if is_etcd {
        lines.extend(["Volumes:".to_owned(), "  etcd-data:".to_owned(), format!("    Path:\t{}", paths.host_path)]);
    }
    lines
}

/// The images, and then the requests and probes, which are simulated for the pod as a whole.
fn containers(app: &AppSpec, pod_spec: &Json, indent: &str) -> Vec<String> {
    let mut lines = vec!["Containers:".to_owned()];
    for container in json::items(&pod_spec["containers"]) {
        lines.push(format!("  {}:", cell(container, "name", NONE)));
        lines.push(format!("    Image:\t{}", cell(container, "image", NONE)));
    }
    lines.extend([
        "  Requests:".to_owned(),
        format!("    cpu:\t{}m", app.cpu),
        format!("    memory:\t{}Mi", app.memory),
    ]);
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

fn workload(app: AppId, stored: &Json, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let cluster = context.turn.seen;
    let (spec, wanted) = (&cluster.spec.apps[app], cluster.pods_wanted(app));
    let RolloutSpec { kind: strategy, max_surge, max_unavailable, min_ready, .. } = spec.rollout;
    let WorkloadRolloutPodCounts { updated, available, .. } = WorkloadRolloutPodCounts::count_pods_of(app, cluster);
    let pods = cluster.store().pods_of(app).iter().map(|pod| cluster.store().pods().now(*pod)).collect_vec();
    let total = pods.iter().filter(|pod| pod.is_live()).count();
    let [running, waiting, succeeded, failed] = ["Running", "Pending", "Succeeded", "Failed"]
        .map(|phase| pods.iter().filter(|pod| phase_name(pod.phase) == phase).count());
    let status =
        format!("Pods Status:\t{running} Running / {waiting} Waiting / {succeeded} Succeeded / {failed} Failed");
    let mut lines = vec![selector(stored)];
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
    let labels = super::items::template_labels(app, true, context);
    lines.extend(listing("  Labels:", table::assignments(&labels)));
    lines.extend(containers(
        &cluster.spec.apps[cluster.store().newest_template(app)],
        &stored["template"]["spec"],
        "  ",
    ));
    lines
}

fn pdb(item: &Item, spec: &Json, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let status = pdb_status(item, context);
    let mut lines = Vec::new();
    for (title, key) in [("Min available", "minAvailable"), ("Max unavailable", "maxUnavailable")] {
        lines.extend((!spec[key].is_null()).then(|| format!("{title}:\t{}", plain(&spec[key]))));
    }
    lines.extend([
        selector(spec),
        "Status:".to_owned(),
        format!("    Allowed disruptions:\t{}", status.allowed),
        format!("    Current:\t{}", status.healthy),
        format!("    Desired:\t{}", status.desired),
        format!("    Total:\t{}", status.expected),
    ]);
    lines
}

fn service(item: &Item, spec: &Json, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let cluster = context.turn.seen;
    let mut lines = vec![
        selector(spec),
        format!("Type:\t{}", cell(spec, "type", NONE)),
        format!("IP:\t{}", cell(spec, "clusterIP", NONE)),
    ];
    for port in json::items(&spec["ports"]) {
        let protocol = cell(port, "protocol", "TCP");
        lines.push(format!("Port:\t{}  {}/{protocol}", cell(port, "name", "<unset>"), port["port"]));
        lines.push(format!("TargetPort:\t{}/{protocol}", cell(port, "targetPort", NONE)));
    }
    lines.push(format!("Endpoints:\t{}", table::endpoints(item, context)));
    // Without a manifest, the policies are those of the scenario's workload.
    let app = item.apps(context).first().copied().filter(|_| spec["ports"].is_null());
    let external =
        app.and_then(|app| cluster.spec.apps[app].balancer.as_ref()).map(|it| it.policy == ExternalPolicy::Local);
    let internal = app.map(|app| cluster.spec.apps[app].is_node_local);
    for (title, key, is_local) in
        [("External", "externalTrafficPolicy", external), ("Internal", "internalTrafficPolicy", internal)]
    {
        let policy = is_local.map(|is_local| if is_local { "Local" } else { "Cluster" }).or(spec[key].as_str());
        lines.extend(policy.map(|policy| format!("{title} Traffic Policy:\t{policy}")));
    }
    lines
}
