//! An index of workloads by their pods' labels, so that a selector is tested only against workloads that it may match.

use super::App;
use crate::base::{Collect, DynSort, VecMap};
use crate::config::selector::{LabelRequirement, Selector, SelectorOperator};
use crate::import::objects::kinds::Kind;

/// The labels with a pod's name and ordinal, which the StatefulSet controller adds to those of the template.
pub(super) const ORDINAL_LABELS: [&str; 2] = ["statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index"];

/// Whether the selector tells the pods of a StatefulSet apart.
pub(super) fn selects_by_ordinal(selector: &Selector) -> bool {
    selector.requirements.iter().any(|rule| ORDINAL_LABELS.contains(&rule.key.as_str()))
}

/// The number of the pods that a StatefulSet's manifest asks for and that `selector` matches.
pub(super) fn count_by_ordinal(app: &App<'_>, selector: &Selector) -> usize {
    /// More replicas than a scenario can have.
    const MAX_REPLICAS: u64 = 100_000;
    let start = app.object.yaml.u64_at("spec.ordinals.start").unwrap_or(0);
    let replicas = app.object.yaml.u64_at("spec.replicas").unwrap_or(1).min(MAX_REPLICAS);
    let is_selected = |ordinal: &u64| {
        let values = [format!("{}-{ordinal}", app.object.name), ordinal.to_string()];
        let mut labels = app.labels.clone();
        labels.extend(ORDINAL_LABELS.into_iter().zip(values.iter().map(String::as_str)));
        selector.fits(&labels)
    };
    (start..start.saturating_add(replicas)).filter(is_selected).count()
}

#[derive(Debug)]
pub(super) struct WorkloadLabelIndex<'a> {
    namespaces: VecMap<&'a str, NamespaceWorkloadIndex<'a>>,
}

#[derive(Debug, Default)]
struct NamespaceWorkloadIndex<'a> {
    workload_indexes: Vec<usize>,
    /// The workloads that are custom resources, whose pod labels are unknown.
    custom_resources: Vec<usize>,
    /// The workloads by the key and value of each label on their pod template or live pods.
    by_label: VecMap<&'a str, VecMap<&'a str, Vec<usize>>>,
}

impl<'a> WorkloadLabelIndex<'a> {
    pub(super) fn new(apps: &[App<'a>]) -> WorkloadLabelIndex<'a> {
        let mut namespaces: VecMap<&str, NamespaceWorkloadIndex<'_>> = VecMap::new();
        for (index, app) in apps.iter().enumerate() {
            let namespace = namespaces.entry(app.object.namespace).or_default();
            namespace.workload_indexes.push(index);
            namespace.custom_resources.extend((app.object.kind == Kind::Other).then_some(index));
            for (key, value) in app.labels.iter().copied().chain(app.pods.iter().flat_map(|pod| pod.labels())) {
                let apps = namespace.by_label.entry(key).or_default().entry(value).or_default();
                apps.extend((apps.last() != Some(&index)).then_some(index));
            }
        }
        WorkloadLabelIndex { namespaces }
    }

    pub(super) fn in_namespace(&self, namespace: &str) -> &[usize] {
        self.namespaces.get(namespace).map_or(&[], |namespace| &namespace.workload_indexes)
    }

    /// Returns the sorted indices of the workloads in `namespace` that `selector` may match. Some may not match.
    pub(super) fn candidate_workload_indices(&self, namespace: &str, selector: &Selector) -> Vec<usize> {
        let Some(namespace) = self.namespaces.get(namespace) else { return Vec::new() };
        let lists_of = |rule: &LabelRequirement| {
            let SelectorOperator::In(values) = &rule.operator else { return None };
            let by_value = namespace.by_label.get(rule.key.as_str());
            Some(values.iter().filter_map(|value| by_value?.get(value.as_str())).collect_vec())
        };
        let indexed = selector.requirements.iter().filter(|rule| !ORDINAL_LABELS.contains(&rule.key.as_str()));
        let size = |lists: &Vec<&Vec<usize>>| lists.iter().map(|list| list.len()).sum::<usize>();
        let Some(narrowest) = indexed.filter_map(lists_of).min_by_key(size) else {
            return namespace.workload_indexes.clone();
        };
        let mut candidates = narrowest.into_iter().flatten().chain(&namespace.custom_resources).copied().collect_vec();
        candidates.dyn_sort();
        candidates.dedup();
        candidates
    }
}
