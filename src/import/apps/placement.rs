//! Which nodes a workload's pods may run on: node selectors, required node affinity, `nodeName` and tolerations.

use super::{App, Shape};
use crate::config::selector::{HOSTNAME, NODE_NAME, Rule, Selector, Test};
use crate::config::taint::{Taint, Toleration};
use crate::import::gaps::{Gap, Topic};
use crate::import::inventory::Inventory;
use crate::import::kinds::Kind;
use crate::import::node::At;
use crate::import::sheet::{list, quoted};

const NODE_TERMS: &str = "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms";

/// Sets `node_selector`, `tolerations` and `preempts`.
pub(in crate::import) fn rows(app: &mut App<'_>, inventory: &Inventory) {
    // A live Pod has a `nodeName` because it is scheduled, not because it is pinned.
    let pinned = app.pod.key("nodeName").filter(|at| app.object.kind != Kind::Pod && at.text() != Some(""));
    let tolerations = tolerations(app, pinned.is_some());
    node_selector(app, pinned, &tolerations, inventory);
    let spot = pinned.or(app.pod.key("tolerations")).unwrap_or(app.pod).spot();
    if app.table.has("addon") && tolerations.iter().any(|it| it.key.is_none()) {
        app.table.taken("tolerate_all", true, spot);
    } else if matter(&tolerations, app.shape, inventory) {
        app.table.taken("tolerations", list(tolerations.iter().map(|it| quoted(&it.to_string()))), spot);
    }
    if let Some(at) = app.pod.key("preemptionPolicy").filter(|at| at.text() == Some("Never")) {
        app.table.taken("preempts", false, at.spot());
    }
}

/// Combines `nodeSelector` and required node affinity into selectors of which a node must match one. Empty if every
/// node matches.
pub(in crate::import) fn node_terms(pod: At<'_>) -> Vec<Selector> {
    let labels = Selector::plain(pod.key("nodeSelector"));
    let term = |term: At<'_>| {
        let mut selector = labels.clone();
        selector.expressions(term.list("matchExpressions").chain(term.list("matchFields")));
        selector
    };
    let mut terms: Vec<Selector> = pod.list(NODE_TERMS).map(term).collect();
    if terms.is_empty() && !labels.is_empty() {
        terms.push(labels);
    }
    terms
}

/// Returns a workload's node selector terms, without the node name that the DaemonSet controller adds to each live pod.
pub(in crate::import) fn terms_of(app: &App<'_>) -> Vec<Selector> {
    let is_daemon_pod = app.object.kind == Kind::Pod && app.shape == Shape::DaemonSet;
    node_terms(app.pod).into_iter().map(|term| term.without(|key| is_daemon_pod && key == NODE_NAME)).collect()
}

/// Whether the key is an OS or architecture label. Selectors on those rarely exclude a node.
fn is_common(key: &str) -> bool {
    matches!(key, "kubernetes.io/os" | "kubernetes.io/arch" | "beta.kubernetes.io/os" | "beta.kubernetes.io/arch")
}

fn node_selector(app: &mut App<'_>, pinned: Option<At<'_>>, tolerations: &[Toleration], inventory: &Inventory) {
    let mut terms = terms_of(app);
    if let Some(name) = pinned.and_then(At::text) {
        terms =
            vec![Selector { rules: vec![Rule { key: NODE_NAME.to_owned(), test: Test::In(vec![name.to_owned()]) }] }];
    }
    let spot = pinned.or(app.pod.key("nodeSelector")).or(app.pod.get(NODE_TERMS)).unwrap_or(app.pod).spot();
    let unknown =
        terms.iter().flat_map(Selector::keys).find(|key| !inventory.knows(key) && !is_common(key)).map(str::to_owned);
    let names_nodes =
        |rule: &Rule| matches!(rule.test, Test::In(_)) && [HOSTNAME, NODE_NAME].contains(&rule.key.as_str());
    let is_pinned_to_unknown = !inventory.has_real_labels && terms.iter().flat_map(|term| &term.rules).any(names_nodes);
    let mut terms: Vec<Selector> = terms.into_iter().map(|term| term.without(|key| !inventory.knows(key))).collect();
    if terms.iter().any(Selector::is_empty) {
        terms.clear();
    }
    let value = list(terms.iter().map(|term| quoted(&term.to_string())));
    if is_pinned_to_unknown || !inventory.has_real_labels && !inventory.admits(&terms, tolerations) {
        let problem = match is_pinned_to_unknown {
            true => "its pods are pinned to nodes that are not in the input, so an evicted pod may stay Pending",
            false => "no node pool in the input matches the pods' node selector and tolerations",
        };
        // A drain does not move a DaemonSet's pods, so their placement cannot block it.
        if app.shape == Shape::DaemonSet {
            app.table.lose("nodeSelector, affinity, tolerations", problem, spot);
        } else {
            let message = format!("{} is simulated as fitting any node: {problem}", app.object.title());
            let gap = Gap::of(Topic::Field("nodeSelector"), &app.object, message, "add the Node objects to the input");
            app.table.gaps.push(gap.at(spot));
        }
    } else if let Some(key) = unknown {
        app.table.guessed(
            "node_selector",
            value,
            format!("the input has no Nodes, so the selector on `{key}` is ignored"),
        );
    } else if !terms.is_empty() {
        app.table.taken("node_selector", value, spot);
    }
}

/// Returns the pods' tolerations, except `NoExecute` ones with `tolerationSeconds`. A pod with `nodeName` bypasses the
/// scheduler, so it tolerates every `NoSchedule` taint.
fn tolerations(app: &App<'_>, is_pinned: bool) -> Vec<Toleration> {
    let text = |at: At<'_>, key: &str| at.text_at(key).filter(|text| !text.is_empty()).map(str::to_owned);
    let is_temporary = |at: &At<'_>| at.key("tolerationSeconds").is_some() && at.text_at("effect") == Some("NoExecute");
    let toleration = |at: At<'_>| {
        let value = (at.text_at("operator") != Some("Exists")).then(|| text(at, "value").unwrap_or_default());
        Toleration { key: text(at, "key"), value, effect: text(at, "effect") }
    };
    let mut all: Vec<Toleration> = app.pod.list("tolerations").filter(|at| !is_temporary(at)).map(toleration).collect();
    all.extend(is_pinned.then(|| Toleration { key: None, value: None, effect: Some("NoSchedule".to_owned()) }));
    all
}

/// Whether the tolerations match a taint in this cluster or a node condition taint. DaemonSets tolerate condition
/// taints anyway.
fn matter(tolerations: &[Toleration], shape: Shape, inventory: &Inventory) -> bool {
    let conditions = [
        Taint::new("node.kubernetes.io/unschedulable", "NoSchedule"),
        Taint::new("node.kubernetes.io/not-ready", "NoSchedule"),
        Taint::new("node.kubernetes.io/unreachable", "NoExecute"),
    ];
    let mut taints = inventory.taints.iter().chain(conditions.iter().filter(|_| shape != Shape::DaemonSet));
    taints.any(|taint| taint.admits(tolerations))
}
