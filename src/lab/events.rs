//! The events of a run that a lab's checks can ask for. An event is named for its effect, whichever command had it.

use crate::base::Collect;
use crate::observe::trace::Trace;
use crate::sim::drivers::complete::FinishedRun;
use crate::sim::result::commands::CommandResult;
use crate::world::ids::NodeId;
use crate::world::messages::fact::{Fact, StepPhase, UpgradeUnit};

/// A successful eviction, which counts for the pod's node.
pub(super) const EVICTION: &str = "eviction";
pub(super) const ETCD_SNAPSHOT: &str = "etcd-snapshot";
const ETCD_DATA_LOSS: &str = "etcd-data-loss";
/// A control-plane node begins to be upgraded, replaced or shut down.
pub(super) const CONTROL_PLANE_UPGRADE: &str = "control-plane-upgrade";
const WORKER_UPGRADE: &str = "worker-upgrade";
const NODE_LAUNCH: &str = "node-launch";
/// A drain that succeeded. It is in force until the node is uncordoned.
const DRAIN: &str = "drain";
/// A node has booted, and its kubelet runs.
const BOOT: &str = "boot";
/// The saving of a snapshot that is restored later.
pub(super) const RESTORED_SNAPSHOT: &str = "restored-snapshot";

/// The names that mean one effect.
const SYNONYMS: &[&[&str]] = &[
    &[DRAIN, "kubectl drain"],
    &["reboot", "systemctl reboot", "shutdown"],
    &["etcd-restore", "etcdctl snapshot restore", "etcdutl snapshot restore"],
    &["etcdctl snapshot status", "etcdutl snapshot status"],
    &["kops set cluster", "kops edit cluster"],
    &["apt-get install", "apt install", "yum install", "yum upgrade", "yum update", "dnf install", "dnf upgrade"],
    &["apt-get update", "apt update", "yum makecache", "dnf makecache"],
];
/// The events that several commands with different effects count for.
const GROUPS: &[(&str, &[&str])] = &[
    ("kubeadm-upgrade", &["kubeadm upgrade apply", "kubeadm upgrade node"]),
    ("file-edit", &["sed", "tee", "vi", "vim", "nano"]),
];

pub(super) struct Event<'a> {
    name: &'a str,
    pub(super) at_s: f64,
    /// When the effect is undone.
    pub(super) until_s: f64,
    pub(super) nodes: Vec<&'a str>,
}

impl Event<'_> {
    pub(super) fn is_called(&self, name: &str) -> bool {
        self.name == name
            || SYNONYMS.iter().any(|names| names.contains(&name) && names.contains(&self.name))
            || GROUPS.iter().any(|(group, names)| *group == name && names.contains(&self.name))
    }
}

/// Lists a run's successful runbook commands, and the events in its trace.
pub(super) fn list(run: &FinishedRun) -> Vec<Event<'_>> {
    let commands = &run.outcome.upgrade.commands;
    let succeeded = commands.iter().filter(|command| command.exit_code == Some(0));
    // The trace has the drains, also those of nodes that a selector chose.
    let mut events = succeeded.map(of_command).filter(|event| !event.is_called(DRAIN)).collect_vec();
    for loss in run.outcome.faults_fired.iter().filter(|fault| fault.erases_etcd) {
        events.push(Event { name: ETCD_DATA_LOSS, at_s: loss.at_s, until_s: f64::INFINITY, nodes: Vec::new() });
    }
    if let Some(trace) = &run.trace {
        events.extend((0..trace.records.len()).filter_map(|index| of_record(trace, index)));
    }
    events.retain(|event| event.name != DRAIN || !commands.iter().any(|it| is_failed_drain_at(it, event.at_s)));
    events
}

fn of_command(command: &CommandResult) -> Event<'_> {
    let nodes = command.nodes.iter().map(String::as_str).collect_vec();
    Event { name: &command.name, at_s: command.start_s, until_s: f64::INFINITY, nodes }
}

fn is_failed_drain_at(command: &CommandResult, at_s: f64) -> bool {
    let is_running = command.start_s <= at_s && command.end_s.is_none_or(|end_s| at_s <= end_s);
    is_running && command.exit_code != Some(0) && of_command(command).is_called(DRAIN)
}

fn of_record(trace: &Trace, index: usize) -> Option<Event<'_>> {
    let record = &trace.records[index];
    if let Fact::Restored { age, .. } = record.fact {
        let at_s = record.at.secs_f64() - age.as_secs_f64();
        return Some(Event { name: RESTORED_SNAPSHOT, at_s, until_s: f64::INFINITY, nodes: Vec::new() });
    }
    let (name, node) = match record.fact {
        Fact::MachineUp { node } => (BOOT, Some(node)),
        Fact::Evicted { pod } => (EVICTION, trace.hosts[pod]),
        Fact::SnapshotTaken => (ETCD_SNAPSHOT, None),
        Fact::MachineLaunched { node } => (NODE_LAUNCH, Some(node)),
        Fact::StepBegan { unit: UpgradeUnit::Node(node), phase: StepPhase::Draining, .. } => (DRAIN, Some(node)),
        Fact::StepBegan { unit: UpgradeUnit::Node(node), phase: StepPhase::Transition, .. } => {
            (if trace.names.master_of[node].is_some() { CONTROL_PLANE_UPGRADE } else { WORKER_UPGRADE }, Some(node))
        }
        _ => return None,
    };
    let until_s = node.filter(|_| name == DRAIN).and_then(|node| uncordon_time(trace, index, node));
    let nodes = node.iter().map(|node| trace.names.nodes[*node].as_str()).collect_vec();
    Some(Event { name, at_s: record.at.secs_f64(), until_s: until_s.unwrap_or(f64::INFINITY), nodes })
}

/// When `node` is first uncordoned after the record at `index`, in seconds.
fn uncordon_time(trace: &Trace, index: usize, node: NodeId) -> Option<f64> {
    let uncordoned = Fact::NodeCordoned { node, unschedulable: false };
    trace.records.iter().skip(index).find(|record| record.fact == uncordoned).map(|record| record.at.secs_f64())
}
