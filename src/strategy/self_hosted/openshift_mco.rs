//! OpenShift: the Cluster Version Operator upgrades the control plane, then the Machine Config Operator updates the
//! MachineConfigPools.

use crate::base::{IntOrPercent, Span};
use crate::config::{CatalogEntry, SettingKind, SettingValues, settings};
use crate::strategy::checks::skew::SkewPolicy;
use crate::strategy::descriptor::{Descriptor, PoolTool, Role};
use crate::strategy::drain::{DrainAttempts, DrainSettings};
use crate::strategy::entry::{StrategyEntry, TargetVersionUse};
use crate::strategy::machinery::parts::WATCH_POLL;
use crate::strategy::machinery::*;
use crate::strategy::rollback;
use crate::strategy::start::{START, START_DELAY};
use crate::world::messages::ControlPlaneProcess;

/// The `openshift-mco` strategy.
pub static OPENSHIFT_MCO: StrategyEntry = StrategyEntry {
    entry: &OPENSHIFT_MCO_CATALOG_ENTRY,
    build: |values| Box::new(PlanExecutor::new(openshift_upgrade_plan(values))),
    target: TargetVersionUse::Needed,
    hides_etcd: false,
};

pub(crate) static DESCRIPTOR: Descriptor = Descriptor {
    replaces_nodes: false,
    skew: SkewPolicy::OpenShift,
    roles: &[(Role::Workers, MAX_UNAVAILABLE.key)],
    pool_keys: &[MAX_UNAVAILABLE.key],
    pool_tool: Some(PoolTool::Plan(|values| PlanExecutor::new(openshift_upgrade_plan(values)))),
    rollback: Some(&rollback::OPENSHIFT),
    ..Descriptor::new(&OPENSHIFT_MCO)
};

/// When OpenShift's Machine Config Operator retries a node drain. Source: machine-config-operator
/// pkg/controller/drain/drain_controller.go.
const MCO_DRAIN_RETRY_SCHEDULE: DrainAttempts = DrainAttempts {
    length: Span::secs(90),
    pause: Span::mins(1),
    slow_after: Span::mins(10),
    slow_pause: Span::mins(5),
};

/// Time from the start of a drain until an alert fires. Source: machine-config-operator
/// pkg/controller/drain/drain_controller.go, drainTimeoutDuration.
const SLOW_DRAIN_ALERT_DELAY: Span = Span::mins(60);

static OPENSHIFT_MCO_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "openshift-mco",
    about: "OpenShift: updates the control-plane static pods, then drains and reboots the nodes of each \
            MachineConfigPool. Drains are retried indefinitely.",
    details: "OpenShift's Cluster Version Operator updates etcd, kube-apiserver, kube-controller-manager and \
         kube-scheduler in turn. Each component is updated on all control-plane nodes, one node at a time.\n\nThe \
         control-plane and worker MachineConfigPools then update in parallel, zone by zone and oldest node first. \
         Nodes that are not Ready count against `max_unavailable`. Each node is cordoned, drained, rebooted into the \
         new image and uncordoned when Ready. Drain attempts last 90 s and repeat indefinitely: one minute apart for \
         the first ten minutes, then five minutes apart. An alert fires after one hour. The etcd quorum guard allows \
         only one control-plane node to be down at a time, regardless of `max_unavailable`.\n\nNot simulated: \
         updating the node that runs the Machine Config Operator last.",
    settings: OPENSHIFT_MCO_SETTINGS,
    sources: &[
        "openshift/machine-config-operator pkg/controller/{node,drain}",
        "OpenShift documentation, \"Understanding OpenShift updates\"",
    ],
};

settings! { static OPENSHIFT_MCO_SETTINGS = [
    START,
    MAX_UNAVAILABLE: IntOrPercent = setting(
        "max_unavailable",
        SettingKind::IntOrPercent,
        "1",
        "Maximum number of nodes in a MachineConfigPool that may be unavailable at a time (maxUnavailable). \
         Percentages round down, to a minimum of 1.",
        "openshift/machine-config-operator pkg/controller/node/node_controller.go",
    ),
    PAUSED: bool = setting(
        "paused",
        SettingKind::Bool,
        "false",
        "Whether the worker MachineConfigPools are paused (spec.paused). If true, only control-plane nodes are \
         upgraded.",
        MACHINE_CONFIG_CITATION,
    ),
    REBOOT: bool = setting(
        "reboot",
        SettingKind::Bool,
        "true",
        "Whether the new configuration requires a node reboot. If false, only the kubelet restarts (node disruption \
         policy).",
        MACHINE_CONFIG_CITATION,
    ),
]}

const MACHINE_CONFIG_CITATION: &str = "openshift/machine-config-operator docs/MachineConfigController.md";

fn openshift_upgrade_plan(values: &SettingValues) -> Plan {
    let rolled = |process: ControlPlaneProcess| {
        let swap = StaticPodSwap::of_component(process, WATCH_POLL);
        let whole = Gate::of(vec![Condition::ControlPlane], WATCH_POLL);
        let steps = vec![Step::Gate(whole.clone()), Step::Swap(swap), Step::Gate(whole)];
        Stage { template: false, ..Stage::of(process.name(), Groups::Masters, steps) }
    };
    let how = DrainSettings {
        attempts: Some(MCO_DRAIN_RETRY_SCHEDULE),
        alert: Some(SLOW_DRAIN_ALERT_DELAY),
        ..DrainSettings::new()
    };
    let restart = if values.get(REBOOT) { Transition::Upgrade } else { Transition::Kubelet };
    let steps = vec![
        Step::Taint,
        Step::Cordon,
        Step::QuorumGuard,
        Step::Drain(Drain { how, on_deadline: OnDeadline::Fail }),
        Step::Transition(restart),
        Step::Gate(Gate::of(vec![Condition::NodeReady, Condition::StaticPods], WATCH_POLL)),
        Step::Uncordon,
        Step::Untaint,
    ];
    let pools = if values.get(PAUSED) { Groups::Masters } else { Groups::All };
    let pools = Stage {
        skips_gone: true,
        together: true,
        template: false,
        order: Order::Zones,
        pace: Concurrency::Window { most: Amount::down(values.get(MAX_UNAVAILABLE)), brake: true },
        on_error: OnError::retries(Span::mins(1)),
        ..Stage::of("machine config pools", pools, steps)
    };
    let mut stages: Vec<Stage> = ControlPlaneProcess::ALL.map(rolled).into();
    stages.push(pools);
    Plan::of(values.get(START_DELAY), stages)
}
