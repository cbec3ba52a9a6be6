//! Which nodes a workload's pods may run on: node selectors, required node affinity, `nodeName` and tolerations.

use super::constraints::node_terms;
use crate::base::{Collect, first_some};
use crate::config::selector::{HOSTNAME_LABEL, LabelRequirement, NODE_NAME_SELECTOR_KEY, Selector, SelectorOperator};
use crate::config::taint::{KARPENTER_TAINT_KEY, Taint, Toleration};
use crate::import::apps::scheduling::inventory::NodeInventory;
use crate::import::apps::{App, WorkloadKind};
use crate::import::cluster::readers::provider::{gke_arm_taint, gke_gpu_taint};
use crate::import::objects::kinds::Kind;
use crate::import::objects::selector::NODE_AFFINITY_PATH;
use crate::import::output::basis::Basis;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::toml_array;
use crate::import::syntax::tree::YamlRef;

/// Sets the workload's `node_selector`, `tolerations` (or `tolerate_all`) and `preempts` scenario keys from its pod
/// spec.
pub(crate) fn import_node_placement(app: &mut App<'_>, inventory: &NodeInventory) {
    let pinned_node = pinned_node(app);
    let mut tolerations = effective_tolerations(app, pinned_node.is_some());
    if inventory.is_gke() {
        tolerations.extend(gke_tolerations(app));
    }
    import_node_selector(app, pinned_node, &tolerations, inventory);
    let fits_no_pool = !inventory.has_real_labels && !inventory.any_pool_admits_pod(&[], &tolerations);
    // A DaemonSet that no pool admits has no pods, so it needs no assumed tolerations.
    let assumes_tolerations = fits_no_pool && app.workload_kind != WorkloadKind::DaemonSet;
    let location = first_some([pinned_node, app.pod_spec.field("tolerations")]).unwrap_or(app.pod_spec).location();
    if app.table.has_key("addon") && tolerations.iter().any(|it| it.key.is_none()) {
        app.table.add_from_input("tolerate_all", true, location);
    } else if assumes_tolerations {
        tolerations.extend(inventory.pool_taints().map(toleration_of));
        let value = toml_array(tolerations.iter().collect_set().into_iter().map(|it| it.to_string()));
        app.table.add_assumed(
            Basis::Derived,
            "tolerations",
            value,
            "the pods run somewhere, but no pool of the input admits them",
        );
    } else if tolerates_any_taint(&tolerations, app.workload_kind, inventory) {
        let value = toml_array(tolerations.iter().map(|it| it.to_string()));
        app.table.add_from_input("tolerations", value, location);
    }
    if let Some(at) = app.pod_spec.field("preemptionPolicy").filter(|at| at.text() == Some("Never")) {
        app.table.add_from_input("preempts", false, at.location());
    }
}

/// Whether the pods choose their nodes by more than the platform.
pub(crate) fn selects_nodes(app: &App<'_>) -> bool {
    pinned_node(app).is_some() || node_terms(app).iter().flat_map(Selector::keys).any(|key| !is_os_or_arch_label(key))
}

/// A live Pod has a `nodeName` because it is scheduled, not because it is pinned.
fn pinned_node<'a>(app: &App<'a>) -> Option<YamlRef<'a>> {
    app.pod_spec.field("nodeName").filter(|at| app.object.kind != Kind::Pod && at.text() != Some(""))
}

fn toleration_of(taint: &Taint) -> Toleration {
    Toleration { key: Some(taint.key.clone()), value: None, effect: None }
}

/// The tolerations that GKE adds to a pod that asks for Arm nodes or a GPU.
fn gke_tolerations(app: &App<'_>) -> Vec<Toleration> {
    let (arm, gpu) = (gke_arm_taint(), gke_gpu_taint());
    let is_arm = |rule: &LabelRequirement| {
        rule.key == arm.key && matches!(&rule.operator, SelectorOperator::In(values) if values.contains(&arm.value))
    };
    let wants_arm = node_terms(app).iter().flat_map(|term| &term.requirements).any(is_arm);
    let wants_gpu = app.containers().flat_map(|it| it.entries_at("resources.limits")).any(|(name, _)| name == gpu.key);
    wants_arm.then_some(&arm).into_iter().chain(wants_gpu.then_some(&gpu)).map(toleration_of).collect_vec()
}

/// Whether the key is an OS or architecture label. Selectors on those rarely exclude a node.
fn is_os_or_arch_label(key: &str) -> bool {
    matches!(key, "kubernetes.io/os" | "kubernetes.io/arch" | "beta.kubernetes.io/os" | "beta.kubernetes.io/arch")
}

/// The problem and its fix, if the input describes the pools but none has a label that the selector needs.
fn unmatched_label_problem(terms: &[Selector], inventory: &NodeInventory) -> Option<(String, &'static str)> {
    let mut rules = terms.iter().flat_map(|term| &term.requirements);
    if let Some(LabelRequirement { key, .. }) = rules.find(|rule| inventory.lacks_stated_label(rule)) {
        let fix = "add it to the `labels` of its pools in the facts file, or add the Node objects to the input";
        return Some((format!("no pool states the label `{key}`"), fix));
    }
    let key = inventory.label_outside_node_pools(terms)?;
    let fix = "add the pods' node pool or the Node objects to the input";
    Some((format!("no NodePool satisfies its node selector on `{key}`"), fix))
}

/// Whether the rule selects nodes by name, and the cluster may have them although the input does not.
fn names_unknown_nodes(rule: &LabelRequirement, inventory: &NodeInventory) -> bool {
    let SelectorOperator::In(names) = &rule.operator else { return false };
    let is_listed = names.iter().any(|name| inventory.names.contains(name));
    [HOSTNAME_LABEL, NODE_NAME_SELECTOR_KEY].contains(&rule.key.as_str())
        && (!inventory.has_real_labels || inventory.has_only_node_patches && !is_listed)
}

fn import_node_selector(
    app: &mut App<'_>,
    pinned_node_name: Option<YamlRef<'_>>,
    tolerations: &[Toleration],
    inventory: &NodeInventory,
) {
    let mut terms = node_terms(app);
    if let Some(name) = pinned_node_name.and_then(YamlRef::text) {
        let operator = SelectorOperator::In(vec![name.to_owned()]);
        let requirement = LabelRequirement { key: NODE_NAME_SELECTOR_KEY.to_owned(), operator };
        terms = vec![Selector { requirements: vec![requirement] }];
    }
    let selector =
        first_some([pinned_node_name, app.pod_spec.field("nodeSelector"), app.pod_spec.get(NODE_AFFINITY_PATH)]);
    let location = selector.unwrap_or(app.pod_spec).location();
    let is_unknown = |key: &&str| !inventory.has_node_data_for_label(key) && !is_os_or_arch_label(key);
    let unknown = terms.iter().flat_map(Selector::keys).find(is_unknown).map(str::to_owned);
    let unmatched = unmatched_label_problem(&terms, inventory);
    let is_pinned_to_unknown =
        terms.iter().flat_map(|term| &term.requirements).any(|rule| names_unknown_nodes(rule, inventory));
    let mut terms =
        terms.into_iter().map(|term| term.without_keys(|key| !inventory.has_node_data_for_label(key))).collect_vec();
    let karpenter_keys = inventory.chosen_labels(&terms, tolerations);
    terms =
        terms.into_iter().map(|term| term.without_keys(|key| karpenter_keys.iter().any(|it| it == key))).collect_vec();
    if terms.iter().any(Selector::is_empty) {
        terms.clear();
    }
    let value = toml_array(terms.iter().map(|term| term.to_string()));
    if is_pinned_to_unknown || !inventory.has_real_labels && !inventory.any_pool_admits_pod(&terms, tolerations) {
        let problem = match is_pinned_to_unknown {
            true => "its pods are pinned to nodes that are not in the input, so an evicted pod may stay Pending",
            false => "no node pool in the input matches the pods' node selector and tolerations",
        };
        // A drain does not move a DaemonSet's pods, so only the replacement of their nodes can harm them.
        if app.workload_kind == WorkloadKind::DaemonSet {
            app.names_unknown_nodes = is_pinned_to_unknown;
            app.table.add_unsupported_field("nodeSelector, affinity, tolerations", problem, location);
        } else {
            let message = format!("{} is simulated as fitting any node: {problem}", app.object.display_name());
            let fix = "add the Node objects to the input";
            let gap = UnsimulatedInput::for_unsupported_field("nodeSelector", &app.object, message, fix);
            app.table.unsimulated_inputs.push(gap.with_location(location).restricting(&app.name));
        }
    } else if let Some((problem, fix)) = unmatched.filter(|_| app.workload_kind != WorkloadKind::DaemonSet) {
        let message = format!("{} is simulated as fitting any node: {problem}", app.object.display_name());
        let gap = UnsimulatedInput::for_unsupported_field("nodeSelector", &app.object, message, fix);
        app.table.unsimulated_inputs.push(gap.with_location(location).restricting(&app.name));
    } else if let Some(key) = unknown {
        let reason = format!("the input has no Nodes, so the selector on `{key}` is ignored");
        app.table.add_assumed(Basis::Derived, "node_selector", value, reason);
    } else if let Some(key) = karpenter_keys.first() {
        let reason = format!("Karpenter launches a node that has the selected `{key}`, so any node stands for it");
        app.table.add_assumed(Basis::Derived, "node_selector", value, reason);
    } else if !terms.is_empty() {
        app.table.add_from_input("node_selector", value, location);
    }
}

/// Returns the pods' tolerations, except `NoExecute` ones with `tolerationSeconds`. A pod with `nodeName` bypasses the
/// scheduler, so it tolerates every `NoSchedule` taint.
fn effective_tolerations(app: &App<'_>, is_pinned: bool) -> Vec<Toleration> {
    let mut all = Toleration::read_list(app.pod_spec, "tolerations");
    all.extend(is_pinned.then(|| Toleration { key: None, value: None, effect: Some("NoSchedule".to_owned()) }));
    all
}

/// Whether the tolerations match a taint of some node, or one that a node gets when it is disrupted or fails. The
/// latter are ignored for a DaemonSet.
fn tolerates_any_taint(tolerations: &[Toleration], kind: WorkloadKind, inventory: &NodeInventory) -> bool {
    if inventory.may_get_taints {
        return !tolerations.is_empty();
    }
    let conditions = [
        Taint::new("node.kubernetes.io/unschedulable", "NoSchedule"),
        Taint::new("node.kubernetes.io/not-ready", "NoSchedule"),
        Taint::new("node.kubernetes.io/unreachable", "NoExecute"),
        Taint::new(KARPENTER_TAINT_KEY, "NoSchedule"),
    ];
    let mut taints = inventory.taints.iter().chain(conditions.iter().filter(|_| kind != WorkloadKind::DaemonSet));
    taints.any(|taint| taint.allows_scheduling(tolerations))
}
