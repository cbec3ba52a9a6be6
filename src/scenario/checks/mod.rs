//! Validation across tables: size limits, inconsistent settings and version skew.

mod skew;

use super::platform::cluster::ClusterTomlKeyLocations;
use super::platform::managed::ControlPlaneHosting;
use super::platform::pool::ParsedPool;
use super::upgrade::strategy::SelectedStrategy;
use super::workload::parsed::ParsedWorkload;
use super::workload::{apis, app_records as keys, count};
use crate::base::{Collect, VecSet};
use crate::config::{Diagnostic, Diagnostics, InputLocation, SettingValues, Table, code};
use crate::strategy::catalog::check_settings;
use crate::strategy::checks::setting_checks::is_zero;
use crate::strategy::entry::TargetVersionUse;
use crate::strategy::self_hosted::cluster_api::webhook_error;
use crate::world::messages::disturbance::ControlPlaneProcess;
use crate::world::spec::Spec;
use crate::world::spec::app::{PodController, Spread, WorkloadKind};
use crate::world::spec::layout::ClusterLayout;
use crate::world::spec::probe::ProbeKind;

/// The most nodes that a scenario may have, including the control plane: twenty times what Kubernetes supports.
pub(crate) const MAX_NODES: u64 = 100_000;
/// The most pods that a scenario may have: twenty times what Kubernetes supports.
pub(crate) const MAX_PODS: u64 = 3_000_000;
/// The most workloads that a scenario may have.
pub const MAX_APPS: u64 = crate::world::spec::MAX_WORKLOADS_PER_SPEC as u64;

/// The parsed parts of a scenario that validation needs, with their source locations.
pub(super) struct CrossTableCheckInput<'g, 'a> {
    pub(super) spec: &'g Spec,
    pub(super) layout: &'g ClusterLayout,
    /// The names of the workloads that a runbook creates.
    pub(super) absent: Vec<&'g str>,
    pub(super) cluster: &'g ClusterTomlKeyLocations,
    pub(super) pools: &'g [ParsedPool],
    pub(super) apps: &'g [ParsedWorkload<'a>],
    pub(super) strategy: &'g SelectedStrategy,
    pub(super) control_plane_hosting: ControlPlaneHosting,
}

pub(super) fn run_cross_table_checks(input: &CrossTableCheckInput<'_, '_>, problems: &Diagnostics) {
    check_size_limits(input, problems);
    check_etcd_member_count(input, problems);
    check_target_version(input, problems);
    skew::check_kubelet_skew(input, problems);
    check_control_plane_surge(input, problems);
    check_strategy_settings(input, problems);
    check_node_time(input, problems);
    let (plane, target) = (&input.spec.control_plane, input.cluster.target_version);
    ControlPlaneHosting::check_plan(input.strategy, plane, target, problems);
    for app in input.apps {
        apis::warn_about_removed_apis(app, plane.from, plane.to, problems);
        check_workload_settings(app, problems);
        if !input.layout.allows_pending {
            check_pods_fit_on_a_node(input, app, problems);
        }
        check_reachable(input, app, problems);
    }
    let has_workers = input.pools.len() > usize::from(input.layout.etcd_pool.is_some());
    if !has_workers && !plane.schedulable && !input.apps.is_empty() {
        let message = "the workloads have no nodes to run on: the scenario has no `[[node_pool]]`";
        let help = "add a `[[node_pool]]`, or set `cluster.control_plane.schedulable = true`";
        let place = input.apps.first().map_or(InputLocation::Nowhere, |app| app.place);
        problems.report(Diagnostic::error(code::MISSING, message, place).help(help));
    }
}

fn report_if_over_limit(
    counted_noun: &str,
    limit_name: &str,
    count: u64,
    limit: u64,
    place: InputLocation,
    problems: &Diagnostics,
) {
    if count > limit {
        let message = format!("the scenario has {count} {counted_noun}, but the limit is {limit} (`{limit_name}`)");
        problems.report(Diagnostic::error(code::TOO_MUCH, message, place));
    }
}

/// Reports a scenario with more than [`MAX_APPS`] workloads before any is read, because reading them takes seconds.
/// A `count` that cannot be expanded is reported too.
pub(super) fn has_too_many_workloads(root: &Table, problems: &Diagnostics) -> bool {
    let Some(apps) = root.child_table("app") else { return false };
    if count::has_invalid(root, problems) {
        return true;
    }
    let count = count::total(root);
    let last = apps.entries.last().map_or(InputLocation::Nowhere, |(key, _)| key.place);
    report_if_over_limit("workloads", "MAX_APPS", count, MAX_APPS, last, problems);
    count > MAX_APPS
}

fn check_size_limits(input: &CrossTableCheckInput<'_, '_>, problems: &Diagnostics) {
    let nodes = input.pools.iter().map(|pool| u64::from(pool.spec.count)).sum::<u64>();
    let largest_pool = input.pools.iter().max_by_key(|pool| pool.spec.count);
    let masters = u64::from(input.spec.control_plane.replicas);
    let place = largest_pool.map_or(InputLocation::Nowhere, |pool| pool.count_location);
    report_if_over_limit("nodes", "MAX_NODES", nodes + masters, MAX_NODES, place, problems);
    let pods = input.apps.iter().map(|app| u64::from(app.spec.replicas)).sum();
    let largest_app = input.apps.iter().max_by_key(|app| app.spec.replicas);
    let place = largest_app.map_or(InputLocation::Nowhere, |app| app.key_location(keys::REPLICAS.key));
    report_if_over_limit("pods", "MAX_PODS", pods, MAX_PODS, place, problems);
}

/// Warns about an even number of etcd members, which tolerates no more failures than one fewer. Source: etcd FAQ.
fn check_etcd_member_count(input: &CrossTableCheckInput<'_, '_>, problems: &Diagnostics) {
    let replicas = input.spec.control_plane.replicas;
    if replicas.is_multiple_of(2) && input.layout.etcd_pool.is_none() {
        let message = format!(
            "with {replicas} control-plane nodes, etcd tolerates the loss of {}, the same as with {}; the extra \
             member adds no fault tolerance",
            (replicas - 1) / 2,
            replicas - 1
        );
        let help = "use an odd number of control-plane nodes";
        problems.report(Diagnostic::warning(code::VALUE, message, input.cluster.replicas).help(help));
    }
}

/// Reports what does not go together with the external etcd that the scenario asks for at `place`.
pub(super) fn check_external_etcd(spec: &Spec, layout: &ClusterLayout, place: InputLocation, problems: &Diagnostics) {
    let help = "remove `cluster.etcd.topology`";
    if spec.control_plane.managed {
        let message = "a provider runs the etcd of a managed control plane, so it cannot be external";
        let help = format!("{help}, or choose a strategy for a self-hosted cluster, such as `kubeadm`");
        problems.report(Diagnostic::error(code::VALUE, message, place).help(help));
    }
    let mut masters = (0..spec.control_plane.replicas).filter_map(|slot| layout.initial_node_at(None, slot));
    if let Some(node) = masters.find(|node| node.down[ControlPlaneProcess::Etcd as usize]) {
        let message = format!("etcd is external, so it cannot be down on node {}", node.name);
        let help = format!("{help}, or stop the member with the fault `etcd-member-stop`");
        problems.report(Diagnostic::error(code::VALUE, message, place).help(help));
    }
    if spec.probes.iter().any(|probe| probe.kind == ProbeKind::EtcdPut) {
        let message = "a synthetic probe cannot write to external etcd";
        problems.report(Diagnostic::error(code::VALUE, message, place).help(format!("{help}, or probe the API")));
    }
}

/// Warns if the strategy needs a new Kubernetes version and there is none, or if it ignores the given version.
fn check_target_version(input: &CrossTableCheckInput<'_, '_>, problems: &Diagnostics) {
    let (from, to) = (input.spec.control_plane.from, input.spec.control_plane.to);
    let message = match (input.strategy.entry.target, from == to) {
        (TargetVersionUse::Needed, true) if input.strategy.rolls_node_image(&input.spec.control_plane) => {
            format!("the cluster is already at {to}, so the upgrade only replaces the node image")
        }
        (TargetVersionUse::Needed, true) => format!("the cluster is already at {to}, so there is nothing to upgrade"),
        (TargetVersionUse::Ignored, false) if input.cluster.is_target_assumed => return,
        (TargetVersionUse::Ignored, false) => {
            format!("strategy `{}` does not upgrade Kubernetes: the cluster stays at {from}", input.strategy.name())
        }
        (TargetVersionUse::Needed, false) | (TargetVersionUse::Ignored, true) | (TargetVersionUse::Optional, _) => {
            return;
        }
    };
    problems.report(Diagnostic::warning(code::VALUE, message, input.cluster.target_version));
}

/// Warns if a pool states a `node_time` for a tool that only restarts the kubelet.
fn check_node_time(input: &CrossTableCheckInput<'_, '_>, problems: &Diagnostics) {
    let upgraded = input.pools.iter().filter(|pool| pool.spec.upgrade && pool.strategy.is_none());
    let mut paced = upgraded.filter(|pool| pool.spec.pace.node_time.is_some());
    let Some(place) = paced.find_map(|pool| pool.node_time_location) else { return };
    let tool = input.strategy.single_hop_actor();
    if tool.as_plan().is_some_and(|plan| !plan.boots_workers()) {
        let name = input.strategy.name();
        let message = format!("`node_time` does not slow strategy `{name}`, which neither replaces nor reboots nodes");
        let help = format!("set the tool's own times, which `rollproof show {name}` lists");
        problems.report(Diagnostic::warning(code::VALUE, message, place).help(help));
    }
}

/// Reports the strategy settings that the upgrade tool, such as kOps, would reject or ignore on a real cluster.
fn check_strategy_settings(input: &CrossTableCheckInput<'_, '_>, problems: &Diagnostics) {
    let inheriting_pools = input.pools.iter().filter(|pool| pool.spec.upgrade && pool.strategy.is_none());
    let shared = (input.strategy.values.clone(), inheriting_pools.map(|pool| pool.spec.count).max().unwrap_or(0));
    let own = |pool: &ParsedPool| Some((pool.strategy.as_ref()?.effective_settings(input.strategy), pool.spec.count));
    let mut reported = VecSet::new();
    let check = |(values, nodes): (SettingValues, u32)| (check_settings(&values, nodes), values);
    let checked = std::iter::once(shared).chain(input.pools.iter().filter_map(own)).map(check).collect_vec();
    let has_effect_somewhere = |key: &str, place: InputLocation| {
        let mut holders = checked.iter().filter(|(_, values)| values.location(key) == Some(place));
        holders.any(|(objections, _)| objections.iter().all(|objection| objection.key != key))
    };
    for (objections, values) in &checked {
        // Node pools inherit settings from `[strategy]`, so one bad value can show up in several pools. Report it once.
        for objection in objections {
            let mut problem = objection.clone().into_diagnostic(values);
            if problem.code == code::NO_EFFECT && has_effect_somewhere(objection.key, problem.place) {
                problem.code = code::VALUE;
            }
            if reported.insert((problem.place, problem.message.clone())) {
                problems.report(problem);
            }
        }
    }
}

fn check_control_plane_surge(input: &CrossTableCheckInput<'_, '_>, problems: &Diagnostics) {
    if input.strategy.name() != "cluster-api" || input.spec.control_plane.managed {
        return;
    }
    if let Some(message) = webhook_error(&input.strategy.values, input.spec.control_plane.replicas) {
        let help = "set `strategy.control_plane_max_surge = 1`";
        problems.report(Diagnostic::error(code::VALUE, message, input.cluster.replicas).help(help));
    }
}

fn check_workload_settings(app: &ParsedWorkload<'_>, problems: &Diagnostics) {
    let (spec, header) = (&app.spec, &app.table_header);
    let uses_max_skew = matches!(spec.spread, Spread::Hosts(_) | Spread::Zones(_));
    // Warn about an unused `max_skew` only if it is above 1. `rollproof check --resolved` prints `max_skew = 1` for
    // every workload, and that output must load again without warnings.
    let max_skew = app.fields.location_if_set(keys::MAX_SKEW.key).filter(|_| app.fields.get(keys::MAX_SKEW) > 1);
    if let Some(place) = max_skew.filter(|_| !uses_max_skew) {
        let message = "`max_skew` has no effect unless `spread` is \"hosts\" or \"zones\"";
        problems.report(Diagnostic::warning(code::NO_EFFECT, message, place));
    }
    // Kubernetes rejects a rolling update whose maxSurge and maxUnavailable are both 0. Source: kubernetes
    // pkg/apis/apps/validation, ValidateRollingUpdateDeployment.
    let (no_surge, no_unavailable) = (is_zero(spec.rollout.max_surge), is_zero(spec.rollout.max_unavailable));
    if no_surge && no_unavailable && !spec.is_stateful() {
        let message = format!("`{header}.rollout`: max_surge and max_unavailable cannot both be 0");
        problems.report(Diagnostic::error(code::VALUE, message, app.place));
    }
    // A DaemonSet cannot have both maxSurge and maxUnavailable above 0. Source: kubernetes pkg/apis/apps/validation,
    // ValidateRollingUpdateDaemonSet.
    if spec.is_daemon() && !no_surge && !no_unavailable {
        let message = format!("`{header}.rollout`: a DaemonSet can set max_surge only if max_unavailable is 0");
        problems.report(Diagnostic::error(code::VALUE, message, app.place));
    }
    check_kind_settings(app, problems);
    check_pod_owner(app, problems);
}

/// Checks for settings that bare pods and Jobs do not support.
fn check_pod_owner(app: &ParsedWorkload<'_>, problems: &Diagnostics) {
    let (spec, header) = (&app.spec, &app.table_header);
    let who = match spec.controller {
        PodController::Controller => return,
        PodController::Job => "a Job",
        PodController::Unmanaged => "a set of bare pods",
    };
    for (given, key, what) in [
        (spec.restart_at.is_some(), keys::RESTART_AT.key, "has no rolling restart"),
        (spec.hpa.is_some(), keys::HPA.name, "cannot be autoscaled"),
    ] {
        if given {
            let message = format!("`{header}.{key}` is not allowed: `{}` is {who}, which {what}", spec.name);
            problems.report(Diagnostic::error(code::VALUE, message, app.key_location(key)));
        }
    }
}

/// Checks the settings that are specific to DaemonSets and StatefulSets.
fn check_kind_settings(app: &ParsedWorkload<'_>, problems: &Diagnostics) {
    let (spec, header) = (&app.spec, &app.table_header);
    let warn_if_set = |key: &str, of: &str| {
        if let Some(place) = app.fields.location_if_set(key) {
            let message = format!("`{header}.{key}` has no effect: it applies only to a {of}");
            problems.report(Diagnostic::warning(code::NO_EFFECT, message, place));
        }
    };
    // `rollproof check --resolved` prints the defaults of these keys for every kind.
    if !spec.is_stateful() && app.fields.get(keys::POD_MANAGEMENT) == "Parallel" {
        warn_if_set(keys::POD_MANAGEMENT.key, "StatefulSet");
    }
    if spec.is_kube_proxy && !(spec.is_daemon() && spec.host_network) {
        let message = format!("`{header}`: the kube-proxy add-on must be a DaemonSet with `host_network = true`");
        problems.report(Diagnostic::error(code::VALUE, message, app.key_location(keys::ADDON.key)));
    }
    if spec.is_cni && !(spec.host_network && spec.kind == WorkloadKind::DaemonSet { everywhere: true }) {
        let message = format!(
            "`{header}`: a CNI plugin must be a DaemonSet with `host_network = true` and `tolerate_all = true`, \
             because a node without it never becomes Ready"
        );
        problems.report(Diagnostic::error(code::VALUE, message, app.key_location(keys::ADDON.key)));
    }
    if !spec.is_daemon() {
        if app.fields.get(keys::TOLERATE_ALL) {
            warn_if_set(keys::TOLERATE_ALL.key, "DaemonSet");
        }
        return;
    }
    if let Some(place) = app.fields.location_if_set(keys::REPLICAS.key).filter(|_| app.fields.get(keys::REPLICAS) != 1)
    {
        let message = format!("`{header}.replicas` has no effect: a DaemonSet runs one pod on each eligible node");
        problems.report(Diagnostic::warning(code::NO_EFFECT, message, place));
    }
    if spec.host_port && !is_zero(spec.rollout.max_surge) {
        let message = format!(
            "DaemonSet `{}` uses both max_surge and a hostPort: a new pod can never start, because the old pod still \
             holds the port",
            spec.name
        );
        problems.report(Diagnostic::warning(code::VALUE, message, app.key_location(keys::HOST_PORT.key)));
    }
    // A DaemonSet has no scale subresource, so its PDB works only with an integer minAvailable. Source: kubernetes
    // pkg/controller/disruption/disruption.go, getExpectedScale.
    if app.pdb.as_ref().is_some_and(|pdb| pdb.rule.needs_scale()) {
        let message = format!(
            "the PodDisruptionBudget of DaemonSet `{}` allows no disruptions: a DaemonSet has no scale subresource, \
             so only an integer min_available works (drains skip DaemonSet pods anyway)",
            spec.name
        );
        problems.report(Diagnostic::warning(code::VALUE, message, app.place));
    }
}

/// Reports a workload that clients cannot reach even without an upgrade. Control-plane nodes are not load balancer
/// targets: kOps and kubeadm label them `node.kubernetes.io/exclude-from-external-load-balancers`.
fn check_reachable(input: &CrossTableCheckInput<'_, '_>, app: &ParsedWorkload<'_>, problems: &Diagnostics) {
    let spec = &app.spec;
    if spec.replicas == 0 && app.traffic.is_given() && !input.absent.contains(&spec.name.as_str()) {
        let message =
            format!("workload `{}` has 0 replicas: every request to it fails, even without an upgrade", spec.name);
        problems.report(Diagnostic::warning(code::VALUE, message, app.key_location(keys::REPLICAS.key)));
    }
    let to_nodes = spec.balancer.as_ref().is_some_and(|balancer| !balancer.to_pods);
    // With a layer 2 announcement, as by MetalLB, schedulable control-plane nodes can receive the Service's traffic.
    let is_announced = app.network.has_l2_announcement() && input.spec.control_plane.schedulable;
    if to_nodes && !is_announced && !input.pools.iter().any(|pool| pool.spec.in_load_balancer) {
        let message = format!("the load balancer of workload `{}` has no target nodes", spec.name);
        let help = "add a `[[node_pool]]` with `in_load_balancer = true`, or use a load balancer with `to_pods = true`";
        problems.report(Diagnostic::error(code::VALUE, message, app.key_location(keys::SERVICE.key)).help(help));
    }
}

/// Reports a workload whose pods request more CPU or memory than any eligible node has.
fn check_pods_fit_on_a_node(input: &CrossTableCheckInput<'_, '_>, app: &ParsedWorkload<'_>, problems: &Diagnostics) {
    let plane = &input.spec.control_plane;
    let suited = input.spec.pools.entries().filter(|(id, _)| input.spec.suits(&app.spec, Some(*id)));
    let mut machines = suited.map(|(_, pool)| (pool.cpu, pool.memory)).collect_vec();
    if input.spec.suits(&app.spec, None) {
        machines.push((plane.cpu, plane.memory));
    }
    if machines.is_empty() || machines.iter().any(|&(cpu, memory)| app.spec.cpu <= cpu && app.spec.memory <= memory) {
        return;
    }
    let key = if machines.iter().all(|&(cpu, _)| app.spec.cpu > cpu) { "cpu" } else { "memory" };
    let largest = machines.iter().map(|&(cpu, memory)| if key == "cpu" { cpu } else { memory }).max().unwrap_or(0);
    let (asked, unit) = if key == "cpu" { (app.spec.cpu, "millicores") } else { (app.spec.memory, "MiB") };
    let message = format!(
        "pods of `{}` cannot be scheduled: each requests {asked} {unit}, but the largest eligible node has {largest}",
        app.spec.name
    );
    problems.report(Diagnostic::error(code::VALUE, message, app.key_location(key)));
}
