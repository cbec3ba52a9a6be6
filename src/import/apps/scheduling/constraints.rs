//! Reads the scheduling constraints of a pod spec, without resolving them to nodes or workloads.

use crate::base::Collect;
use crate::config::selector::{NODE_NAME_SELECTOR_KEY, Selector};
use crate::import::apps::{App, WorkloadKind};
use crate::import::objects::kinds::Kind;
use crate::import::objects::selector::node_selector_terms;
use crate::import::syntax::tree::YamlRef;

pub(crate) const REQUIRED_AFFINITY_PATH: &str = "affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution";
pub(crate) const REQUIRED_ANTI_AFFINITY_PATH: &str =
    "affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution";

/// Returns a workload's node selector terms, without the node name that the DaemonSet controller adds to each live pod.
pub(crate) fn node_terms(app: &App<'_>) -> Vec<Selector> {
    let is_daemon_pod = app.object.kind == Kind::Pod && app.workload_kind == WorkloadKind::DaemonSet;
    let is_added_by_controller = |key: &str| is_daemon_pod && key == NODE_NAME_SELECTOR_KEY;
    node_selector_terms(app.pod_spec).into_iter().map(|term| term.without_keys(is_added_by_controller)).collect_vec()
}

/// Returns the topology keys of a pod's required affinity terms and hard topology spread constraints.
pub(crate) fn topology_keys<'a>(pod: YamlRef<'a>) -> impl Iterator<Item = &'a str> {
    let terms = pod.items_at(REQUIRED_AFFINITY_PATH).chain(pod.items_at(REQUIRED_ANTI_AFFINITY_PATH));
    terms.chain(hard_spread_constraints(pod)).filter_map(|term| term.text_at("topologyKey"))
}

pub(crate) fn hard_spread_constraints(pod: YamlRef<'_>) -> impl Iterator<Item = YamlRef<'_>> {
    pod.items_at("topologySpreadConstraints").filter(|at| is_hard_spread_constraint(*at))
}

pub(crate) fn is_hard_spread_constraint(constraint: YamlRef<'_>) -> bool {
    constraint.text_at("whenUnsatisfiable") != Some("ScheduleAnyway")
}
