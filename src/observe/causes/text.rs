//! Renders trace events (`Fact`s) and their causal chains as text.

use super::causal_chain_indices;
use crate::base::words::listed;
use crate::base::{Collect, Id, Span};
use crate::observe::ObservedEvent;
use crate::observe::chain::ChainLine;
use crate::observe::trace::{DisplayNames, Trace};
use crate::world::ids::{AppId, FaultId, MasterId, NodeId, PodId, PoolId};
use crate::world::messages::fact::{Fact, RolloutStage, StepPhase, UpgradeUnit};
use crate::world::store::change::ApiError;
use crate::world::store::objects::{Component, Endpoint, NodeReady};
use crate::world::tables::watch::ClientKind;

/// Maximum number of events shown in a causal chain. The root cause and the latest events are kept.
const MAX_CAUSAL_CHAIN_EVENTS: usize = 12;

fn pod_name(names: &DisplayNames, pod: PodId) -> &str {
    names.pods.get(pod).map_or("(unknown)", String::as_str)
}

fn node_name(names: &DisplayNames, node: NodeId) -> &str {
    names.nodes.get(node).map_or("(unknown)", String::as_str)
}

fn workload_name(names: &DisplayNames, app: AppId) -> &str {
    names.apps.get(app).map_or("a workload", String::as_str)
}

fn pool_title(names: &DisplayNames, pool: PoolId) -> String {
    format!("node pool {}", names.pools.get(pool).map_or("(unknown)", String::as_str))
}

fn node_or_group_name(names: &DisplayNames, unit: UpgradeUnit) -> String {
    match unit {
        UpgradeUnit::Node(id) => node_name(names, id).to_owned(),
        UpgradeUnit::Pool(pool) => pool_title(names, pool),
        UpgradeUnit::Masters => "the control plane".to_owned(),
        UpgradeUnit::Cluster => "the cluster".to_owned(),
    }
}

/// Returns a suffix with the fault's kind and target, or an empty string if they are unknown.
fn fault_label_suffix(names: &DisplayNames, fault: FaultId) -> String {
    names.faults.get(fault.index()).map_or_else(String::new, |name| format!(": {name}"))
}

fn component_name(component: Component) -> &'static str {
    match component {
        Component::ControllerManager => "kube-controller-manager",
        Component::Scheduler => "kube-scheduler",
    }
}

fn describe_phase_start(unit: &str, phase: StepPhase) -> String {
    match phase {
        StepPhase::Premarked => format!("preparation of {unit} for the upgrade started"),
        StepPhase::SurgeWait => format!("{unit} is waiting for surge capacity"),
        StepPhase::Cordoned => format!("cordon of {unit} started"),
        StepPhase::Draining => format!("drain of {unit} started"),
        StepPhase::Detaching => format!("removal of {unit} from its load balancers started"),
        StepPhase::Transition => format!("replacement or in-place upgrade of {unit} started"),
        StepPhase::Booting => format!("{unit} is booting"),
        StepPhase::Joining => format!("{unit} is joining the cluster"),
        StepPhase::Gate => format!("health check for {unit} started"),
        StepPhase::Soak => format!("timed wait for {unit} started"),
        StepPhase::Rollback => format!("rollback of {unit} started"),
        StepPhase::Rebalancing => format!("zone rebalancing started to remove {unit}"),
    }
}

/// What rejected an eviction, such as `PDB web`. `None` for other events.
pub(crate) fn rejecter(fact: &Fact, names: &DisplayNames) -> Option<String> {
    if let Fact::EvictionDenied { webhook, .. } = *fact {
        return Some(format!("webhook {}", names.webhooks.get(webhook)?));
    }
    let Fact::EvictionRefused { pod, error } = *fact else { return None };
    let pdbs = names.app_of.get(pod).and_then(|app| names.pdbs.get(*app));
    let pdbs = pdbs.map(Vec::as_slice).unwrap_or_default();
    Some(match (error, pdbs) {
        (ApiError::TooManyRequests, []) => "its operator's PDB".to_owned(),
        (ApiError::TooManyRequests | ApiError::Forbidden, [pdb]) => format!("PDB {pdb}"),
        (ApiError::SeveralBudgets, [pdb]) => format!("PDB {pdb} and its operator's PDB"),
        (ApiError::SeveralBudgets, _) => format!("the overlapping PDBs {}", listed(pdbs)),
        (error, _) => format!("the API server ({})", error.name()),
    })
}

/// Describes an event that involves only a pod; `None` for other events.
fn describe_pod_event(fact: &Fact, names: &DisplayNames) -> Option<String> {
    let name = |id: PodId| pod_name(names, id);
    Some(match *fact {
        Fact::PodCreated { pod } => format!("pod {} was created", name(pod)),
        Fact::PodStarted { pod } => format!("pod {} started", name(pod)),
        Fact::PodListens { pod } => format!("pod {} began listening on its port", name(pod)),
        Fact::ApiMissed { pod } => {
            format!("pod {} is stuck: it requests an API version that is no longer served", name(pod))
        }
        Fact::PullFailed { pod } => format!("pod {} failed to pull its image", name(pod)),
        Fact::SlowPull { pod, is_done: false } => format!("pod {} began to pull its image", name(pod)),
        Fact::SlowPull { pod, is_done: true } => format!("pod {} has pulled its image", name(pod)),
        Fact::PodReady { pod, ready: true } => format!("pod {} became Ready", name(pod)),
        Fact::PodReady { pod, ready: false } => format!("pod {} is no longer Ready", name(pod)),
        Fact::PodDeleting { pod } => format!("pod {} began terminating", name(pod)),
        Fact::PodTerminating { pod } => format!("pod {} received SIGTERM", name(pod)),
        Fact::PodKilled { pod } => format!("pod {} was killed with SIGKILL", name(pod)),
        Fact::PodCompleted { pod } => format!("pod {} completed", name(pod)),
        Fact::TaskKilled { pod, .. } => format!("pod {} could not finish its work", name(pod)),
        Fact::PodExited { pod } => format!("pod {} exited", name(pod)),
        Fact::PodSilent { pod } => format!("pod {} became unreachable: its IP address no longer responds", name(pod)),
        Fact::PodRestarted { pod } => format!("pod {} was restarted", name(pod)),
        Fact::PodGone { pod } => format!("pod {} was removed from the API", name(pod)),
        Fact::EndpointSet { pod, endpoint: Endpoint::Ready } => {
            format!("pod {} was added to the Service endpoints", name(pod))
        }
        Fact::EndpointSet { pod, endpoint: Endpoint::Terminating } => {
            format!("pod {} was marked terminating in the Service endpoints", name(pod))
        }
        Fact::EndpointSet { pod, endpoint: Endpoint::Absent } => {
            format!("pod {} was removed from the Service endpoints", name(pod))
        }
        Fact::Evicted { pod } => format!("pod {} was evicted", name(pod)),
        Fact::PodPreempted { pod, .. } => format!("pod {} was preempted by a higher-priority pod", name(pod)),
        Fact::EvictionRefused { pod, .. } => {
            format!("pod {} was not evicted: {} rejected the eviction", name(pod), rejecter(fact, names)?)
        }
        _ => return None,
    })
}

/// Describes an event that involves only a node; `None` for other events.
fn describe_node_event(fact: &Fact, names: &DisplayNames) -> Option<String> {
    let name = |id: NodeId| node_name(names, id);
    Some(match *fact {
        Fact::MachineLaunched { node } => format!("node {} was launched", name(node)),
        Fact::MachineStopping { node } => format!("node {} began shutting down", name(node)),
        Fact::MachineOff { node } => format!("node {} powered off", name(node)),
        Fact::MachineUp { node } => format!("node {} finished booting", name(node)),
        Fact::NodeReadyIs { node, ready: NodeReady::True } => format!("node {} became Ready", name(node)),
        Fact::NodeReadyIs { node, ready: NodeReady::False } => format!("node {} became NotReady", name(node)),
        Fact::NodeReadyIs { node, ready: NodeReady::Unknown } => {
            format!("node {} was marked Unknown: no heartbeat within the node monitor grace period", name(node))
        }
        Fact::NodeCordoned { node, unschedulable: true } => format!("node {} was cordoned", name(node)),
        Fact::NodeCordoned { node, unschedulable: false } => format!("node {} was uncordoned", name(node)),
        Fact::NodeDeleted { node } => format!("node {} was removed from the cluster", name(node)),
        _ => return None,
    })
}

/// Where an etcd member runs, such as `on master-1`.
pub(in crate::observe) fn member_place(member: MasterId, names: &DisplayNames) -> String {
    match names.external_members() {
        0 => format!("on master-{}", member.index() + 1),
        1.. => format!("on etcd-{}", member.index() + 1),
    }
}

/// Describes an event of etcd; `None` for other events.
fn describe_etcd_event(fact: &Fact, names: &DisplayNames) -> Option<String> {
    let at = |member: MasterId| member_place(member, names);
    Some(match *fact {
        Fact::MemberStarted { member } => format!("etcd {} started", at(member)),
        Fact::MemberStopped { member } => format!("etcd {} stopped", at(member)),
        Fact::MemberLeads { member, term } => format!("etcd {} became leader in term {term}", at(member)),
        Fact::MemberYields { member, term } => format!("etcd {} lost leadership (term {term})", at(member)),
        Fact::SnapshotTaken => "an etcd snapshot was taken".to_owned(),
        Fact::Restored { age, writes, .. } => {
            format!("etcd was restored from a snapshot {age} old, losing {writes} writes")
        }
        Fact::MemberIs { member, standing } => format!("etcd {} {}", at(member), standing.name()),
        Fact::MemberCorrupt { member } => format!("etcd {} failed to start: its data is corrupt", at(member)),
        Fact::MemberRefused { member, version, cluster } => format!(
            "etcd {} failed to start: version {version} is incompatible with cluster version {cluster}",
            at(member)
        ),
        _ => return None,
    })
}

/// Describes an event of another control-plane process; `None` for other events.
fn describe_control_plane_event(fact: &Fact) -> Option<String> {
    let at = |master: MasterId| format!("on master-{}", master.index() + 1);
    Some(match *fact {
        Fact::ServerReady { master } => format!("the API server {} became ready", at(master)),
        Fact::ServerStopping { master } => format!("the API server {} began shutting down", at(master)),
        Fact::ServerStopped { master } => format!("the API server {} stopped", at(master)),
        Fact::ServerInRotation { master, used: true } => {
            format!("the API server {} was added to rotation for new connections", at(master))
        }
        Fact::ServerInRotation { master, used: false } => {
            format!("the API server {} was removed from rotation for new connections", at(master))
        }
        Fact::SkewBroken { master, server, client } => {
            format!("version skew violation: a {client} component connected to the {server} API server {}", at(master))
        }
        Fact::LeaseTaken { component: of, master } => format!("{} {} became leader", component_name(of), at(master)),
        Fact::LeaseLost { component: of, master } => {
            format!("{} {} lost its leader lease", component_name(of), at(master))
        }
        _ => return None,
    })
}

/// Describes an API client gaining or losing access to the API server; `None` for other events.
fn describe_api_client_event(fact: &Fact, names: &DisplayNames) -> Option<String> {
    let Fact::ClientServed { client, served } = *fact else { return None };
    let who = match client {
        ClientKind::Kubelet(at) => format!("the kubelet on {}", node_name(names, at)),
        ClientKind::Proxy(at) => format!("kube-proxy on {}", node_name(names, at)),
        ClientKind::Router(of, _) => format!("proxy pod {}", pod_name(names, of)),
        ClientKind::Elected(of, on) => format!("{} on master-{}", component_name(of), on.index() + 1),
        ClientKind::Operator(_) => "the operator's API client".to_owned(),
    };
    Some(format!("{who} {} the API server", if served { "connected to" } else { "lost access to" }))
}

fn describe_rollout(app: &str, stage: RolloutStage, percent: u32) -> String {
    match stage {
        RolloutStage::Began => format!("rollout of a new version of {app} started"),
        RolloutStage::Weighted => format!("the new version of {app} now receives {percent}% of requests"),
        RolloutStage::Late => format!("the rollout of {app} exceeded its progress deadline"),
        RolloutStage::Promoted => format!("the new version of {app} was promoted to stable"),
        RolloutStage::Aborted => format!("the rollout of {app} was aborted: all requests go to the stable version"),
        RolloutStage::Completed => format!("the rollout of {app} completed"),
    }
}

/// Describes a refused instance launch; `None` for other events.
fn describe_cloud_event(fact: &Fact, names: &DisplayNames) -> Option<String> {
    let Fact::LaunchRefused { pool, slot, why } = *fact else { return None };
    let group = pool.map_or("the control plane".to_owned(), |pool| pool_title(names, pool));
    Some(format!("failed to launch node {} of {group}: {}", slot + 1, why.name()))
}

/// Describes lost or at-risk client requests; `None` for other events.
fn describe_request_event(fact: &Fact, names: &DisplayNames) -> Option<String> {
    let at_pod = |of: Option<PodId>| of.map_or(String::new(), |of| format!(" at pod {}", pod_name(names, of)));
    let group = |group| names.groups.get(group).map_or("a client group", String::as_str);
    Some(match *fact {
        Fact::RequestsLost { group: of, pod: at, loss, count, .. } => {
            let requests = if count == 1 { "request" } else { "requests" };
            format!("{count} {requests} from {} lost{} ({})", group(of), at_pod(at), loss.name())
        }
        Fact::Exposed { group: of, pod: at, loss, lasting } => {
            let lasting = match lasting < Span::millis(1) {
                true => "less than 1 ms".to_owned(),
                false => format!("{:.3} s", lasting.as_secs_f64()),
            };
            let (group, at_pod) = (group(of), at_pod(at));
            format!("requests from {group} were at risk of being dropped{at_pod} for {lasting} ({})", loss.name())
        }
        Fact::ExposureBegan { group: of, pod: at, loss } => {
            format!("requests from {} are now at risk of being dropped{} ({})", group(of), at_pod(at), loss.name())
        }
        Fact::ExposureEnded { group: of, pod: at, loss } => {
            format!("requests from {} are no longer at risk{} ({})", group(of), at_pod(at), loss.name())
        }
        _ => return None,
    })
}

/// Describes an event of a replicated application or its operator; `None` for other events.
fn describe_operator_event(fact: &Fact, names: &DisplayNames) -> Option<String> {
    Some(match *fact {
        Fact::AppQuorumIs { app, up, needed, lagging } => {
            let lagging = if lagging > 0 { format!("; Ready but not in sync: {lagging}") } else { String::new() };
            format!("members of {} in sync: {up}, needed for quorum: {needed}{lagging}", workload_name(names, app))
        }
        Fact::AppLeaderIs { app, leader: None } => format!("{} has no leader", workload_name(names, app)),
        Fact::AppLeaderIs { app, leader: Some(pod) } => {
            format!("pod {} is the leader of {}", pod_name(names, pod), workload_name(names, app))
        }
        Fact::AppServes { app, serves: false } => format!("{} no longer serves", workload_name(names, app)),
        Fact::AppServes { app, serves: true } => format!("{} serves again", workload_name(names, app)),
        Fact::AppWaits { app, step, target } => {
            format!("{} cannot {} without {}", workload_name(names, app), step.phrase(), workload_name(names, target))
        }
        Fact::PodInSync { pod } => format!("pod {} has caught up", pod_name(names, pod)),
        Fact::EvictionDenied { pod, webhook } => {
            let name = names.webhooks.get(webhook).map_or("(unknown)", String::as_str);
            format!("webhook {name} denied the eviction of pod {}", pod_name(names, pod))
        }
        Fact::OperatorDeletes { pod } => format!("the operator deleted pod {} to move it", pod_name(names, pod)),
        _ => return None,
    })
}

fn describe_component_event(fact: &Fact, names: &DisplayNames) -> Option<String> {
    describe_pod_event(fact, names)
        .or_else(|| describe_node_event(fact, names))
        .or_else(|| describe_etcd_event(fact, names))
        .or_else(|| describe_control_plane_event(fact))
        .or_else(|| describe_request_event(fact, names))
        .or_else(|| describe_cloud_event(fact, names))
        .or_else(|| describe_api_client_event(fact, names))
        .or_else(|| describe_operator_event(fact, names))
}

/// Describes a trace event in one sentence.
pub(crate) fn fact(fact: &Fact, names: &DisplayNames) -> String {
    if let Some(words) = describe_component_event(fact, names) {
        return words;
    }
    let (pod_name, node_name) = (|pod| pod_name(names, pod), |node| node_name(names, node));
    let workload_name = |app| workload_name(names, app);
    match *fact {
        Fact::PodBound { pod: id, node: to } => {
            format!("pod {} was scheduled to {}", pod_name(id), node_name(to))
        }
        Fact::NodeRegistered { node: at, version } => {
            format!("node {} registered with version {version}", node_name(at))
        }
        Fact::RolloutStalled { app } => describe_rollout(workload_name(app), RolloutStage::Late, 0),
        Fact::RulesProgrammed { node: at, app } => {
            format!("kube-proxy on {} updated its rules for {}", node_name(at), workload_name(app))
        }
        Fact::RouterFollows { pod: id, app } => {
            format!("proxy pod {} updated its backends for {}", pod_name(id), workload_name(app))
        }
        Fact::WebhookFailed { webhook, master, loss, ignored } => {
            let name = names.webhooks.get(webhook).map_or("(unknown)", String::as_str);
            let then = if ignored {
                "the request was admitted (failurePolicy: Ignore)"
            } else {
                "the request was rejected (failurePolicy: Fail)"
            };
            let (server, how) = (master.index() + 1, loss.name());
            format!("the API server on master-{server} failed to call webhook {name} ({how}): {then}")
        }
        Fact::RolloutIs { app, stage, percent } => describe_rollout(workload_name(app), stage, percent),
        Fact::AppScaled { app, replicas } => {
            format!("replica count of {} was set to {replicas}", workload_name(app))
        }
        Fact::QuorumIs { up, voters } => format!("{up} of {voters} etcd voting members are up"),
        Fact::ApiServes { answering, in_rotation } => {
            format!("{answering} of {in_rotation} API servers in rotation are responding")
        }
        Fact::ApiFailed { error } => format!("an API request failed: {}", error.name()),
        Fact::StepBegan { unit: of, phase: into, .. } => describe_phase_start(&node_or_group_name(names, of), into),
        Fact::StepEnded { unit: of, phase: left, .. } => {
            format!("{}: {} phase ended", node_or_group_name(names, of), left.name())
        }
        Fact::PlanEnded { actor, completed } => {
            // Actor 0 is the upgrade tool. All other actors are rollouts or background controllers.
            let subject = if actor.index() == 0 { "the upgrade" } else { "a rollout or other background operation" };
            format!("{subject} {}", if completed { "completed" } else { "failed" })
        }
        Fact::FaultInjected { fault } => {
            format!("fault {} was injected{}", fault.index() + 1, fault_label_suffix(names, fault))
        }
        Fact::FaultRepaired { fault } => {
            format!("fault {} ended{}", fault.index() + 1, fault_label_suffix(names, fault))
        }
        Fact::Probed { target, result, took, .. } => {
            let to = target.map_or("the load balancer".to_owned(), |master| format!("master-{}", master.index() + 1));
            let how = result.map_or_else(|why| format!("failed ({})", why.name()), |()| "succeeded".to_owned());
            format!("a synthetic probe request to {to} {how} after {:.3} s", took.as_secs_f64())
        }
        _ => String::new(),
    }
}

pub(crate) fn describe_trace_record(record: &ObservedEvent, names: &DisplayNames) -> ChainLine {
    ChainLine::event(record.at, fact(&record.fact, names))
}

/// Returns the causal chain of the first trace event that matches `wanted`, one line per event, root cause first.
pub(crate) fn chain(trace: &Trace, wanted: impl Fn(&ObservedEvent) -> bool) -> Vec<ChainLine> {
    trace.records.iter().position(wanted).map(|last| causal_chain_at(trace, last)).unwrap_or_default()
}

/// Returns the causal chain of `record`, one line per event, root cause first. See also [`chain`].
pub(crate) fn causal_chain_to(trace: &Trace, record: &ObservedEvent) -> Vec<ChainLine> {
    let first = trace.records.partition_point(|other| other.at < record.at);
    let offset = trace.records[first..].iter().position(|other| other == record);
    offset.map(|offset| causal_chain_at(trace, first + offset)).unwrap_or_default()
}

fn causal_chain_at(trace: &Trace, effect_index: usize) -> Vec<ChainLine> {
    let indices = causal_chain_indices(trace, effect_index);
    let mut lines =
        indices.iter().map(|index| describe_trace_record(&trace.records[*index], &trace.names)).collect_vec();
    if lines.len() > MAX_CAUSAL_CHAIN_EVENTS {
        let cut = lines.len() - MAX_CAUSAL_CHAIN_EVENTS;
        lines.splice(1..=cut, [ChainLine::remark(format!("... {cut} events omitted"))]);
    }
    lines
}
