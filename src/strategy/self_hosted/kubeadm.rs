//! A node-by-node kubeadm upgrade, run by an operator who follows the Kubernetes documentation.

use super::kubespray::KUBESPRAY;
use crate::base::Span;
use crate::config::{CatalogEntry, Setting, SettingKind, SettingValues, settings};
use crate::strategy::checks::skew::SkewPolicy;
use crate::strategy::descriptor::{Descriptor, PoolTool, Role};
use crate::strategy::entry::{StrategyEntry, TargetVersionUse};
use crate::strategy::machinery::parts::{SCRIPT_POLL, kubectl_drain_step, node_ready};
use crate::strategy::machinery::*;
use crate::strategy::rollback;
use crate::strategy::shell::{DELETE_EMPTYDIR_DATA_SETTING, DRAIN_FORCE_SETTING};
use crate::strategy::start::{START, START_DELAY};
use crate::world::messages::{ControlPlaneProcess, StepPhase};

/// The `kubeadm` strategy.
pub static KUBEADM: StrategyEntry = StrategyEntry {
    entry: &KUBEADM_CATALOG_ENTRY,
    build: |values| Box::new(PlanExecutor::new(kubeadm_upgrade_plan(values))),
    target: TargetVersionUse::Needed,
    hides_etcd: false,
};

pub(crate) static DESCRIPTOR: Descriptor = Descriptor {
    replaces_nodes: false,
    skew: SkewPolicy::Kubeadm,
    related: Some(&KUBESPRAY),
    roles: &[
        (Role::Workers, WORKERS_AT_ONCE.key),
        (Role::DrainTimeout, DRAIN_TIMEOUT.key),
        (Role::EmptyDir, DELETE_EMPTYDIR_DATA.key),
    ],
    pool_keys: &[WORKERS_AT_ONCE.key, DRAIN_TIMEOUT.key],
    pool_tool: Some(PoolTool::Plan(|values| PlanExecutor::new(kubeadm_upgrade_plan(values)))),
    rollback: Some(&rollback::KUBEADM),
    ..Descriptor::new(&KUBEADM)
};

/// Polling interval while waiting for a static pod. Source: kubeadm `app/constants`, KubernetesAPICallRetryInterval.
const STATIC_POD_POLL_INTERVAL: Span = Span::millis(500);
/// Timeout for an upgraded static pod to become Ready. Source: kubeadm API v1beta4, Timeouts, upgradeManifests.
pub(in crate::strategy) const STATIC_POD_READY_TIMEOUT: Span = Span::mins(5);
/// Interval of the health check after the etcd upgrade. Source: kubeadm `app/phases/upgrade/staticpods.go`.
const ETCD_HEALTH_CHECK_INTERVAL: Span = Span::secs(15);
/// Timeout of the etcd health check: ten attempts, 15 s apart. Source: kubeadm `app/phases/upgrade/staticpods.go`.
const ETCD_HEALTH_CHECK_TIMEOUT: Span = Span::secs(135);

static KUBEADM_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "kubeadm",
    about: "kubeadm upgrade: upgrades control-plane nodes and then workers in place, one at a time, draining each node \
            before its kubelet upgrade.",
    details: "kubeadm upgrades one control-plane node at a time. On each, it checks that the control plane is healthy \
              and pulls the images. It then replaces the static pod manifests of etcd, kube-apiserver, \
              kube-controller-manager and kube-scheduler in turn. Each pod must become Ready within \
              `upgrade_manifests`; otherwise kubeadm restores this node's manifests and fails. kubeadm does not move \
              etcd leadership first, and the local API server keeps its clients while its etcd member is \
              down, so their requests stall unless `stop_api_server_before_etcd` is set.\n\nThen, on every node, \
              the operator follows the Kubernetes documentation: cordon, drain, upgrade the kubelet, wait for Ready, \
              uncordon.\n\nNot simulated: kubeadm's upgrade of the kube-proxy and \
              cluster DNS add-ons.",
    settings: KUBEADM_SETTINGS,
    sources: &[
        "kubernetes cmd/kubeadm/app/phases/upgrade/staticpods.go, health.go, policy.go",
        "Kubernetes documentation, \"Upgrading kubeadm clusters\"",
    ],
};

const KUBEADM_TIMEOUTS_CITATION: &str = "kubeadm API v1beta4, Timeouts";
const KUBEADM_UPGRADE_CITATION: &str = "Kubernetes documentation, \"Upgrading kubeadm clusters\"";

pub(in crate::strategy) const IMAGE_PULL_TIME_SETTING: Setting = setting(
    "pull_images",
    SPAN,
    "\"90s\"",
    "Time taken to pull the control-plane images before the first static pod manifest is replaced.",
    "kubeadm's message while it pulls images, which says to expect a minute or two",
);

pub(in crate::strategy) const PACKAGE_INSTALL_TIME_SETTING: Setting = setting(
    "install",
    SPAN,
    "\"20s\"",
    "Time taken to install the new packages on a node.",
    "rollproof's estimate of the time to install the Kubernetes packages on a node",
);

settings! { static KUBEADM_SETTINGS = [
    START,
    UPGRADE_MANIFESTS: Span = setting(
        "upgrade_manifests",
        SPAN,
        "\"5m\"",
        "Maximum time for an upgraded static pod to become Ready (timeouts.upgradeManifests).",
        KUBEADM_TIMEOUTS_CITATION,
    ),
    ETCD_UPGRADE: bool = setting(
        "etcd_upgrade",
        SettingKind::Bool,
        "true",
        "Whether kubeadm also upgrades etcd (--etcd-upgrade). etcd is not restarted if its version does not change.",
        "kubernetes cmd/kubeadm/app/cmd/upgrade/apply.go",
    ),
    STOP_API_SERVER_BEFORE_ETCD: Span = setting(
        "stop_api_server_before_etcd",
        SPAN,
        "\"0s\"",
        "Time between sending SIGTERM to a node's API server and upgrading its etcd, so that clients move to the other \
         API servers first. The Kubernetes documentation suggests 20s. 0s leaves the API server running.",
        "Kubernetes documentation, \"Upgrading kubeadm clusters\", \"Considerations when upgrading etcd\"",
    ),
    PULL_IMAGES: Span = IMAGE_PULL_TIME_SETTING,
    DRAIN_TIMEOUT: Span = parts::KUBECTL_DRAIN_TIMEOUT_SETTING,
    DRAIN_FORCE_SETTING,
    DELETE_EMPTYDIR_DATA: bool = DELETE_EMPTYDIR_DATA_SETTING,
    INSTALL: Span = PACKAGE_INSTALL_TIME_SETTING,
    KUBELET_HEALTH_CHECK: Span = setting(
        "kubelet_health_check",
        SPAN,
        "\"4m\"",
        "Maximum time for a node to become Ready after its kubelet restarts. The upgrade stops if this is exceeded.",
        KUBEADM_TIMEOUTS_CITATION,
    ),
    WORKERS_AT_ONCE: u32 = count(
        "workers_at_once",
        (1, 5000),
        "1",
        "nodes",
        "Number of worker nodes upgraded at a time. The Kubernetes documentation recommends at most a few.",
        KUBEADM_UPGRADE_CITATION,
    ),
]}

/// Returns the steps of `kubeadm upgrade apply` or `kubeadm upgrade node` on a control-plane node. `deadline` is the
/// timeout for each static pod to become Ready. If `upgrades_etcd` and `stop_api_server` are both set, the API server
/// is restarted first, and the etcd upgrade begins after that delay.
pub(in crate::strategy) fn control_plane_steps(
    pull_images: Span,
    upgrades_etcd: bool,
    stop_api_server: Option<Span>,
    deadline: Option<Span>,
) -> Vec<Step> {
    let mut steps = vec![
        // kubeadm's preflight check needs a responding API server and Ready control-plane nodes, but ignores their
        // pods. Source: kubeadm `phases/upgrade/health.go`.
        Step::Gate(Gate {
            deadline: Some(Span::ZERO),
            ..Gate::of(vec![Condition::Api, Condition::GroupReady], STATIC_POD_POLL_INTERVAL)
        }),
        Step::Wait(StepPhase::Premarked, pull_images),
    ];
    if upgrades_etcd {
        if let Some(wait) = stop_api_server {
            steps.push(Step::Swap(StaticPodSwap::api_server_restart()));
            steps.push(Step::Wait(StepPhase::Detaching, wait));
        }
        let etcd = Gate::of(vec![Condition::Etcd], ETCD_HEALTH_CHECK_INTERVAL).within(ETCD_HEALTH_CHECK_TIMEOUT);
        steps.extend([static_pod_step(ControlPlaneProcess::Etcd, deadline), Step::Gate(etcd)]);
    }
    steps.extend(parts::NON_ETCD_STATIC_PODS.map(|process| static_pod_step(process, deadline)));
    steps
}

fn kubeadm_upgrade_plan(values: &SettingValues) -> Plan {
    let deadline = values.nonzero(UPGRADE_MANIFESTS);
    let (pull_images, stop) = (values.get(PULL_IMAGES), values.nonzero(STOP_API_SERVER_BEFORE_ETCD));
    let mut master = control_plane_steps(pull_images, values.get(ETCD_UPGRADE), stop, deadline);
    master.extend(kubelet_upgrade_steps(values));
    let at_once = Amount::count(values.get(WORKERS_AT_ONCE));
    let masters = Stage { template: false, ..Stage::of("control plane", Groups::Masters, master) };
    let workers = Stage { template: false, ..Stage::of("workers", Groups::Workers, kubelet_upgrade_steps(values)) };
    Plan::of(values.get(START_DELAY), vec![masters, workers.at_once(at_once)])
}

/// Returns the steps that upgrade a control-plane node's static pods one at a time, as `kubeadm upgrade` does by
/// default.
pub(in crate::strategy) fn static_pod_upgrade_steps() -> Vec<Step> {
    ControlPlaneProcess::ALL.map(|process| static_pod_step(process, Some(STATIC_POD_READY_TIMEOUT))).to_vec()
}

pub(super) fn static_pod_step(component: ControlPlaneProcess, deadline: Option<Span>) -> Step {
    Step::Swap(StaticPodSwap {
        deadline,
        rollback: true,
        ..StaticPodSwap::of_component(component, STATIC_POD_POLL_INTERVAL)
    })
}

/// Returns the steps that upgrade any node's kubelet: cordon, drain, install, wait for Ready and uncordon.
fn kubelet_upgrade_steps(values: &SettingValues) -> Vec<Step> {
    vec![
        Step::Cordon,
        kubectl_drain_step(values),
        Step::Wait(StepPhase::Transition, values.get(INSTALL)),
        Step::Transition(Transition::Kubelet),
        Step::Gate(node_ready(SCRIPT_POLL).within(values.get(KUBELET_HEALTH_CHECK))),
        Step::Uncordon,
    ]
}
