//! Collects node names, labels and taints from the input, and writes them to the scenario.

use super::constraints::{node_terms, topology_keys};
use crate::base::{Collect, VecMap, VecSet, Version};
use crate::config::selector::{ALL_LABELS, HOSTNAME_LABEL, LabelRequirement, Selector, SelectorOperator, ZONE_LABEL};
use crate::config::taint::{CONTROL_PLANE_ROLE_MINOR, Taint, Toleration};
use crate::import::apps::App;
use crate::import::cluster::pool::NodePool;
use crate::import::cluster::readers::karpenter::template::LabelChoices;
use crate::import::cluster::readers::nodes::LiveNode;
use crate::import::cluster::readers::provider::GKE_POOL_LABEL;
use crate::import::cluster::{Cluster, PoolLabels};
use crate::import::output::basis::Basis;
use crate::import::output::tables::{LineValue, Origin, ScenarioTable, toml_array, toml_table};
use crate::scenario::commands::manifests::RunbookMarks;

/// The most control-plane nodes that a scenario can have.
const MAX_CONTROL_PLANE_NODES: usize = 9;

/// Labels that a provider or tool gives the same value on all worker nodes. Estimate.
const UNIFORM_LABELS: [&str; 11] = [
    "topology.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/region",
    "kubernetes.io/os",
    "beta.kubernetes.io/os",
    "kubernetes.io/role",
    "node-role.kubernetes.io/node",
    "node-role.kubernetes.io/agent",
    "alpha.eksctl.io/cluster-name",
    "kubernetes.azure.com/cluster",
    "kubernetes.azure.com/role",
    "iam.gke.io/gke-metadata-server-enabled",
];

type Labels = [(String, String)];

/// The node names, labels and taints that scheduling constraints are resolved against.
pub(crate) struct NodeInventory {
    /// Whether the labels come from Node objects, so that a missing label is known to be absent.
    pub(crate) has_real_labels: bool,
    /// Whether no Node has a status. A repository keeps such objects to label some of the cluster's nodes.
    pub(crate) has_only_node_patches: bool,
    pool_labels: PoolLabels,
    /// Whether the input names the zones of every pool.
    pub(super) has_zone_names: bool,
    pub(crate) all_have_zones: bool,
    pub(crate) names: VecSet<String>,
    /// Every taint that prevents pods from being scheduled on some node.
    pub(crate) taints: VecSet<Taint>,
    /// Whether a runbook may add others.
    pub(super) may_get_taints: bool,
    /// The label keys that a workload or a runbook refers to. Only these labels are written to the scenario.
    used_keys: VecSet<String>,
    /// The label keys that a runbook has put on nodes.
    assigned_keys: Vec<String>,
    pools: Vec<NodePoolLabelsAndTaints>,
    /// One for each Karpenter NodePool whose Nodes are not in the input.
    label_choices: Vec<LabelChoices>,
    /// The control plane's version before the upgrade.
    pub(super) version: Version,
}

struct NodePoolLabelsAndTaints {
    labels: Vec<(String, String)>,
    taints: Vec<Taint>,
    zones: Vec<String>,
    choices: LabelChoices,
}

impl NodePoolLabelsAndTaints {
    fn is_tolerated_by(&self, tolerations: &[Toleration]) -> bool {
        self.taints.iter().all(|taint| taint.allows_scheduling(tolerations))
    }

    fn has_node_for(&self, term: &Selector) -> bool {
        let labels = self.labels.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect_vec();
        let fits_in = |zone: &String| term.fits(&[&labels[..], &[(ZONE_LABEL, zone)]].concat());
        if self.zones.is_empty() { term.fits(&labels) } else { self.zones.iter().any(fits_in) }
    }
}

fn has_zone_names(pool: &NodePool) -> bool {
    !pool.zone_names.is_empty() && pool.zone_count.as_ref().is_some_and(|count| count.is_read())
}

impl NodeInventory {
    /// `kept_keys` are the label keys to keep even if no workload refers to them.
    pub(crate) fn from_cluster(
        cluster: &Cluster,
        apps: &[App<'_>],
        version: Version,
        kept_keys: &[String],
        marks: &RunbookMarks,
    ) -> NodeInventory {
        let control_plane = || cluster.control_plane_nodes.iter().take(MAX_CONTROL_PLANE_NODES);
        let nodes = || control_plane().chain(cluster.pools.iter().flat_map(|pool| &pool.nodes));
        let mut taints = nodes().flat_map(|node| &node.taints).cloned().collect_set();
        taints.extend(cluster.pools.iter().flat_map(|pool| &pool.taints).cloned());
        let is_dedicated = cluster.control_plane.as_ref().is_some_and(|it| it.allocatable.is_none());
        if is_dedicated && cluster.control_plane_nodes.is_empty() {
            // The import does not know whether kOps will run an old cluster, so it keeps the tolerations of both keys.
            let may_be_old = !version.at_least(1, CONTROL_PLANE_ROLE_MINOR);
            taints.extend([false, may_be_old].map(Taint::of_control_plane));
        }
        taints.retain(Taint::blocks_scheduling);
        let mut used_keys = kept_keys.iter().cloned().collect_set();
        for app in apps {
            used_keys.extend(node_terms(app).iter().flat_map(Selector::keys).map(str::to_owned));
            used_keys.extend(topology_keys(app.pod_spec).map(str::to_owned));
        }
        let labels_and_taints = |pool: &NodePool| NodePoolLabelsAndTaints {
            labels: pool.labels.clone().unwrap_or_default(),
            taints: pool.taints.clone(),
            zones: pool.zone_names.clone(),
            choices: pool.label_choices.clone().unwrap_or_default(),
        };
        let without_nodes = cluster.pools.iter().filter(|pool| pool.nodes.is_empty());
        NodeInventory {
            has_real_labels: nodes().next().is_some()
                && nodes().all(|node| node.has_node_object)
                && (cluster.pools.is_empty() || cluster.has_workers()),
            has_only_node_patches: nodes().all(|node| node.cpu.is_none() && node.version.is_none()),
            pool_labels: cluster.pool_labels,
            has_zone_names: !cluster.pools.is_empty() && cluster.pools.iter().all(has_zone_names),
            all_have_zones: nodes().all(|node| node.zone.is_some()),
            names: nodes().map(|node| node.name.clone()).collect_set(),
            taints,
            may_get_taints: marks.may_taint,
            used_keys,
            assigned_keys: marks.labels.clone(),
            pools: cluster.pools.iter().map(labels_and_taints).collect_vec(),
            label_choices: without_nodes.filter_map(|pool| pool.label_choices.clone()).collect_vec(),
            version,
        }
    }

    /// Whether the input shows which nodes have the label `key`.
    pub(crate) fn has_node_data_for_label(&self, key: &str) -> bool {
        self.has_real_labels
            || self.is_assigned(key)
            || key == ZONE_LABEL && self.has_zone_names
            || self.pools.iter().any(|pool| pool.labels.iter().any(|(name, _)| name == key))
    }

    fn is_assigned(&self, key: &str) -> bool {
        self.assigned_keys.iter().any(|assigned| assigned == key)
    }

    /// Whether the input describes the pools, but not a label by which this rule could tell their nodes apart.
    pub(crate) fn lacks_stated_label(&self, rule: &LabelRequirement) -> bool {
        let key = rule.key.as_str();
        let may_exclude = match (self.pool_labels, &rule.operator) {
            (PoolLabels::Unknown, _)
            | (PoolLabels::Defined, SelectorOperator::NotIn(_) | SelectorOperator::DoesNotExist) => false,
            (PoolLabels::Defined, SelectorOperator::In(values)) if key.ends_with("kubernetes.io/arch") => {
                values.iter().all(|value| value != "amd64")
            }
            (PoolLabels::Stated | PoolLabels::Defined, _) => true,
        };
        let is_uniform = UNIFORM_LABELS.contains(&key) || key.ends_with("kubernetes.io/arch") && self.pools.len() == 1;
        may_exclude && !is_uniform && !self.has_node_data_for_label(key)
    }

    /// A label that no pool states, and because of which no Karpenter NodePool satisfies any of the selector's terms.
    pub(crate) fn label_outside_node_pools<'t>(&self, terms: &'t [Selector]) -> Option<&'t str> {
        let mut unmet = None;
        for choices in &self.label_choices {
            let is_unmet =
                |rule: &&LabelRequirement| !self.has_node_data_for_label(&rule.key) && !choices.can_satisfy(rule);
            for term in terms {
                let rule = term.requirements.iter().find(is_unmet)?;
                unmet.get_or_insert(rule.key.as_str());
            }
        }
        unmet
    }

    /// Whether the labels and taints of some node pool allow a pod with these node selector terms and tolerations. True
    /// if there are no node pools, because the control-plane nodes then run the pods.
    pub(crate) fn any_pool_admits_pod(&self, node_selector_terms: &[Selector], tolerations: &[Toleration]) -> bool {
        let admits = |pool: &NodePoolLabelsAndTaints| {
            let fits = |term: &Selector| pool.has_node_for(term) || term.keys().any(|key| self.is_assigned(key));
            (node_selector_terms.is_empty() || node_selector_terms.iter().any(fits))
                && pool.is_tolerated_by(tolerations)
        };
        self.pools.is_empty() || self.pools.iter().any(admits)
    }

    /// The labels by which no pool fits these terms now, but which Karpenter would give to a new node.
    pub(super) fn chosen_labels(&self, terms: &[Selector], tolerations: &[Toleration]) -> Vec<String> {
        if terms.is_empty() || self.any_pool_admits_pod(terms, tolerations) {
            return Vec::new();
        }
        for pool in self.pools.iter().filter(|pool| pool.is_tolerated_by(tolerations)) {
            for term in terms {
                let offered = term.requirements.iter().filter(|rule| pool.choices.offers(rule));
                let keys = offered.map(|rule| rule.key.clone()).collect_vec();
                if pool.has_node_for(&term.clone().without_keys(|key| keys.iter().any(|it| it == key))) {
                    return keys;
                }
            }
        }
        Vec::new()
    }

    pub(super) fn is_gke(&self) -> bool {
        self.pools.iter().flat_map(|pool| &pool.labels).any(|(key, _)| key == GKE_POOL_LABEL)
    }

    pub(super) fn pool_taints(&self) -> impl Iterator<Item = &Taint> {
        self.pools.iter().flat_map(|pool| &pool.taints)
    }

    /// Sets `zone_names`, `labels`, `taints` and `nodes` in a node pool's table.
    pub(crate) fn write_pool(&self, pool: &NodePool, table: &mut ScenarioTable) {
        let origin =
            || pool.defined_at.map_or_else(|| Origin::assumed(Basis::Derived, "the input has no Nodes"), Origin::Taken);
        let has_node = |zone: &String| pool.nodes.iter().any(|node| node.zone.as_ref() == Some(zone));
        if let Some(zones) = pool.zone_count.as_ref().filter(|_| !pool.zone_names.iter().all(has_node)) {
            table.add_line("zone_names", toml_array(&pool.zone_names), zones.origin.clone());
        }
        let labels = pool.labels.as_deref().unwrap_or_default();
        let is_shared = |key: &str, _: &str| pool.nodes.is_empty() || key != HOSTNAME_LABEL && key != ZONE_LABEL;
        self.used_labels_toml(labels, is_shared)
            .into_iter()
            .for_each(|labels| table.add_line("labels", labels, origin()));
        extra_taints_to_toml_array(&pool.taints, &[])
            .into_iter()
            .for_each(|taints| table.add_line("taints", taints, origin()));
        if let Some(first) = pool.nodes.first() {
            let nodes = toml_array(pool.nodes.iter().map(|node| self.node_to_inline_toml(node, Some(pool))));
            table.add_from_input("nodes", nodes, first.location);
        }
    }

    /// Sets the names and taints of the control-plane nodes in the `[cluster]` table.
    pub(crate) fn write_control_plane(&self, cluster: &Cluster, table: &mut ScenarioTable) {
        if cluster.control_plane.is_none() {
            table.add_assumed(Basis::Scaffold, "control_plane.hidden", true, "the input has no control-plane nodes");
        }
        let nodes = &cluster.control_plane_nodes[..cluster.control_plane_nodes.len().min(MAX_CONTROL_PLANE_NODES)];
        let Some(first) = nodes.first() else { return };
        let mut shared = first.taints.clone();
        shared.retain(|taint| nodes.iter().all(|node| node.taints.contains(taint)));
        let taints = extra_taints_to_toml_array(&shared, &[]).unwrap_or_else(|| LineValue::List(Vec::new()));
        table.add_from_input("control_plane.taints", taints, first.location);
        let without_shared = |node: &LiveNode| {
            let taints = node.taints.iter().filter(|taint| !shared.contains(taint)).cloned().collect_vec();
            self.node_to_inline_toml(&LiveNode { taints, version: None, ..node.clone() }, None)
        };
        table.add_from_input("control_plane.nodes", toml_array(nodes.iter().map(without_shared)), first.location);
    }

    /// Converts a node to a TOML inline table, omitting the values that it shares with its node pool.
    fn node_to_inline_toml(&self, node: &LiveNode, pool: Option<&NodePool>) -> LineValue {
        let mut parts = vec![("name", LineValue::from(&node.name))];
        parts.extend(node.zone.iter().map(|zone| ("zone", zone.into())));
        let shared = pool.and_then(|pool| pool.labels.as_deref()).unwrap_or_default();
        let is_own = |key: &str, value: &str| match key {
            HOSTNAME_LABEL => value != node.name,
            ZONE_LABEL => false,
            _ => !shared.iter().any(|(name, _)| name == key),
        };
        parts.extend(self.used_labels_toml(&node.labels, is_own).map(|labels| ("labels", labels)));
        parts.extend(
            extra_taints_to_toml_array(&node.taints, pool.map_or(&[], |pool| &pool.taints)).map(|it| ("taints", it)),
        );
        let of_pool = pool.map_or([&None; 3], |pool| [&pool.cpu, &pool.memory, &pool.max_pods]);
        let own = [("cpu", node.cpu), ("memory", node.memory), ("max_pods", node.max_pods)];
        for ((key, own), of_pool) in own.into_iter().zip(of_pool) {
            let differs = |own: &u32| of_pool.as_ref().is_none_or(|known| known.value != *own);
            parts.extend(own.filter(differs).map(|own| (key, own.into())));
        }
        let is_behind = |own: &Version| own.minor < self.version.minor;
        parts.extend(node.version.filter(is_behind).map(|version| ("version", version.to_string().into())));
        parts.extend(node.cordoned.then(|| ("cordoned", true.into())));
        parts.extend(node.state.map(|state| ("state", state.into())));
        parts.extend(node.down.first().map(|_| ("down", toml_array(node.down.iter().copied()))));
        parts.extend(node.do_not_disrupt.then(|| ("do_not_disrupt", true.into())));
        toml_table(parts)
    }

    /// Converts node labels to a TOML inline table. Keeps only those that a workload refers to and `include_label`
    /// accepts.
    fn used_labels_toml(&self, labels: &Labels, include_label: impl Fn(&str, &str) -> bool) -> Option<LineValue> {
        let keeps_all = self.used_keys.contains(ALL_LABELS);
        let used = labels.iter().filter(|(key, _)| keeps_all || self.used_keys.contains(key));
        let used = used.filter(|(key, value)| include_label(key, value));
        let unique: VecMap<&String, &String> = used.map(|(key, value)| (key, value)).collect_map();
        (!unique.is_empty()).then(|| toml_table(unique.into_iter().map(|(key, value)| (key.as_str(), value.into()))))
    }
}

/// Lists the taints that block scheduling, except those in `inherited_taints`.
fn extra_taints_to_toml_array(taints: &[Taint], inherited_taints: &[Taint]) -> Option<LineValue> {
    let mut own =
        taints.iter().filter(|taint| taint.blocks_scheduling() && !inherited_taints.contains(taint)).peekable();
    own.peek()?;
    Some(toml_array(own.map(|taint| taint.to_string())))
}
