//! Imports required pod affinity and anti-affinity, topology spread constraints and shared host ports.
//!
//! Label selectors are resolved to the workloads that they match. Simple spreading over hosts or zones is written as
//! the scenario key `spread`. Preferred rules among a workload's own pods become `preferred_spread`.

use super::constraints::{self, REQUIRED_AFFINITY_PATH, REQUIRED_ANTI_AFFINITY_PATH, hard_spread_constraints};
use crate::base::{Collect, VecMap, VecSet};
use crate::config::selector::{HOSTNAME_LABEL, Selector, SelectorOperator, ZONE_LABEL};
use crate::import::apps::label_index::WorkloadLabelIndex;
use crate::import::apps::scheduling::inventory::NodeInventory;
use crate::import::apps::{App, WorkloadKind};
use crate::import::cluster::pool::ASSUMED_POOL_ZONE_COUNT;
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Labels, Object};
use crate::import::output::basis::Basis;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{Origin, ScenarioTable, toml_array, toml_table};
use crate::import::syntax::tree::{Location, YamlRef};

const PREFERRED_ANTI_AFFINITY_PATH: &str = "affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution";

/// The environment variable and value with which Karpenter disregards preferred rules. Source: karpenter pull
/// request 2122.
const KARPENTER_IGNORES_PREFERENCES: (&str, &str) = ("PREFERENCE_POLICY", "Ignore");

/// The first minor version that enables `matchLabelKeys` in pod affinity terms by default. Source: KEP-3633.
pub(crate) const AFFINITY_LABEL_KEYS_MINOR: u16 = 31;
/// The same for topology spread constraints. Source: kubernetes.io, Pod Topology Spread Constraints.
pub(crate) const SPREAD_LABEL_KEYS_MINOR: u16 = 27;

/// The label that the API server puts on every Namespace.
const NAMESPACE_NAME_LABEL: &str = "kubernetes.io/metadata.name";

struct PodAffinityOrSpreadTerm<'a> {
    yaml: YamlRef<'a>,
    /// Indices of the workloads whose pods the term's label selector matches.
    matched_workloads: Vec<usize>,
    topology_key: &'a str,
    /// The manifest's `topologyKey`, if `topology_key` is a substitute because the input does not show which nodes have
    /// the original label.
    replaced_topology_key: Option<&'a str>,
}

struct AffinityResolver<'r, 'a> {
    apps: &'r [App<'a>],
    labels: WorkloadLabelIndex<'a>,
    namespaces: VecMap<&'a str, Labels<'a>>,
    inventory: &'r NodeInventory,
    ignores_preferences: bool,
}

/// Sets `spread`, `pod_affinity`, `pod_anti_affinity`, `topology_spread` and `host_ports` of every workload.
pub(crate) fn import_pod_affinity_rules<'a>(apps: &mut [App<'a>], objects: &[Object<'a>], inventory: &NodeInventory) {
    let names = apps.iter().map(|app| app.object.namespace);
    let mut namespaces = names.map(|name| (name, vec![(NAMESPACE_NAME_LABEL, name)])).collect_map();
    for object in objects.iter().filter(|object| object.kind == Kind::Namespace) {
        namespaces.get_mut(object.name).into_iter().for_each(|labels| labels.extend(object.labels()));
    }
    let ignores_preferences = apps.iter().any(is_karpenter_without_preferences);
    let labels = WorkloadLabelIndex::new(apps);
    let resolver = AffinityResolver { apps, labels, namespaces, inventory, ignores_preferences };
    let tables = (0..apps.len()).map(|index| resolver.affinity_settings_table(index)).collect_vec();
    for (app, table) in apps.iter_mut().zip(tables) {
        app.table.lines.extend(table.lines);
        app.table.unsupported_fields.extend(table.unsupported_fields);
        app.table.unsimulated_inputs.extend(table.unsimulated_inputs);
    }
    add_shared_host_ports(apps);
}

fn is_karpenter_without_preferences(app: &App<'_>) -> bool {
    let (name, value) = KARPENTER_IGNORES_PREFERENCES;
    let mut variables = app.containers().flat_map(|container| container.items_at("env"));
    variables.any(|it| it.text_at("name") == Some(name) && it.text_at("value") == Some(value))
}

impl<'a> AffinityResolver<'_, 'a> {
    fn affinity_settings_table(&self, workload_index: usize) -> ScenarioTable {
        let (app, mut table) = (&self.apps[workload_index], ScenarioTable::default());
        let required = app.pod_spec.get(REQUIRED_AFFINITY_PATH).or(app.pod_spec.get(REQUIRED_ANTI_AFFINITY_PATH));
        // Each pod of a DaemonSet has only one possible node, so preferences decide nothing.
        if app.workload_kind == WorkloadKind::DaemonSet && required.is_none() {
            return table;
        }
        let terms =
            |path: &str| app.pod_spec.items_at(path).map(|at| self.resolve_topology_term(app, at)).collect_vec();
        let (mut affinity, mut anti) = (terms(REQUIRED_AFFINITY_PATH), terms(REQUIRED_ANTI_AFFINITY_PATH));
        let mut spreads = hard_spread_constraints(app.pod_spec).map(|at| self.resolve_spread(app, at)).collect_vec();
        if let Some(term) = affinity.iter().find(|term| term.matched_workloads.is_empty()) {
            let message =
                format!("the required pod affinity of {} matches no pod in the input", app.object.display_name());
            let fix = "add the workload that it refers to";
            let gap = UnsimulatedInput::for_unsupported_field("podAffinity", &app.object, message, fix);
            table.unsimulated_inputs.push(gap.with_location(term.yaml.location()).restricting(&app.name));
            affinity.clear();
        }
        if let Some(term) = anti.iter().find(|term| term.matched_workloads.is_empty()) {
            let reason = "the pods that it avoids are not in the input";
            table.add_unsupported_field("podAntiAffinity", reason, term.yaml.location());
        }
        anti.retain(|term| !term.matched_workloads.is_empty());
        self.add_revision_scope(&mut table, workload_index, &anti);
        let counts_domains = spreads.iter().filter(|term| term.yaml.u64_at("minDomains") > Some(1));
        let gap = anti.iter().chain(counts_domains).find_map(|term| self.unknown_domains_gap(app, term));
        table.unsimulated_inputs.extend(gap);
        for term in spreads.extract_if(.., |term| term.replaced_topology_key.is_some()) {
            let reason = "the input has no Nodes, so all nodes are assumed to have one value of its `topologyKey`";
            table.add_unsupported_field("topologySpreadConstraints", reason, term.yaml.location());
        }
        let is_own = |term: &PodAffinityOrSpreadTerm<'_>| {
            term.matched_workloads == [workload_index] && term.replaced_topology_key.is_none()
        };
        let on_own_host = |term: &PodAffinityOrSpreadTerm<'_>| is_own(term) && term.topology_key == HOSTNAME_LABEL;
        let first_item = |path| app.pod_spec.items_at(path).next();
        if let Some(at) = anti.iter().position(on_own_host) {
            table.add_from_input("spread", "one-per-host", anti.remove(at).yaml.location());
        } else if let Some(at) = spreads.iter().position(|it| is_own(it) && self.is_simple_spread(it)) {
            let term = spreads.remove(at);
            add_spread(&mut table, &term);
            if self.is_per_revision(app, &term) {
                table.add_from_input("spreads_revisions", false, term.yaml.location());
            }
        } else if affinity.len() == 1 && on_own_host(&affinity[0]) {
            table.add_from_input("spread", "together", affinity.remove(0).yaml.location());
        } else if let Some(at) = first_item(PREFERRED_ANTI_AFFINITY_PATH).or(first_item("topologySpreadConstraints"))
            && spreads.is_empty()
        {
            table.add_from_input("spread", "default", at.location());
        }
        self.add_affinity_terms(&mut table, app, "pod_affinity", &affinity);
        self.add_affinity_terms(&mut table, app, "pod_anti_affinity", &anti);
        self.add_affinity_terms(&mut table, app, "topology_spread", &spreads);
        self.add_preferences(&mut table, workload_index);
        table
    }

    /// Clears `repels_revisions` if each anti-affinity term for the Deployment's own pods is limited to one revision.
    fn add_revision_scope(&self, table: &mut ScenarioTable, index: usize, terms: &[PodAffinityOrSpreadTerm<'_>]) {
        let own = terms.iter().filter(|term| term.matched_workloads == [index]).collect_vec();
        if let Some(first) = own.first()
            && own.iter().all(|term| self.is_per_revision(&self.apps[index], term))
        {
            table.add_from_input("repels_revisions", false, first.yaml.location());
        }
    }

    /// Whether `matchLabelKeys` limits the term to the pods of one of the Deployment's revisions.
    fn is_per_revision(&self, app: &App<'_>, term: &PodAffinityOrSpreadTerm<'_>) -> bool {
        let since = if term.is_spread() { SPREAD_LABEL_KEYS_MINOR } else { AFFINITY_LABEL_KEYS_MINOR };
        let selects_itself = term.matched_workloads.iter().any(|index| self.apps[*index].name == app.name);
        let has_hash = term.yaml.items_at("matchLabelKeys").any(|key| key.text() == Some("pod-template-hash"));
        has_hash && selects_itself && app.object.kind == Kind::Deployment && self.inventory.version.at_least(1, since)
    }

    /// Sets `preferred_spread` to the preferred rules that keep the workload's own pods on different hosts or zones.
    fn add_preferences(&self, table: &mut ScenarioTable, workload_index: usize) {
        let app = &self.apps[workload_index];
        let anti = app.pod_spec.items_at(PREFERRED_ANTI_AFFINITY_PATH).filter_map(|it| it.field("podAffinityTerm"));
        let anti = anti.map(|at| self.resolve_topology_term(app, at));
        let soft = app.pod_spec.items_at("topologySpreadConstraints");
        let soft = soft.filter(|at| !constraints::is_hard_spread_constraint(*at));
        let mut terms = anti.chain(soft.map(|at| self.resolve_spread(app, at))).collect_vec();
        terms.retain(|term| term.matched_workloads.contains(&workload_index) && term.replaced_topology_key.is_none());
        terms.retain(|term| [HOSTNAME_LABEL, ZONE_LABEL].contains(&term.topology_key));
        let Some(first) = terms.first().filter(|_| !self.ignores_preferences) else { return };
        let row = |term: &PodAffinityOrSpreadTerm<'_>| {
            let across = if term.topology_key == HOSTNAME_LABEL { "hosts" } else { "zones" };
            let mut keys = vec![("across", across.into())];
            keys.extend(term.yaml.u64_at("maxSkew").map(|skew| ("max_skew", skew.max(1).into())));
            toml_table(keys)
        };
        table.add_from_input("preferred_spread", toml_array(terms.iter().map(row)), first.yaml.location());
        // A constraint in `spread` has decided this already.
        if !table.has_key("max_skew") && terms.iter().all(|term| self.is_per_revision(app, term)) {
            table.add_from_input("spreads_revisions", false, first.yaml.location());
        }
    }

    /// Unlike an affinity term, a spread constraint with an empty selector counts no pod, unless `matchLabelKeys` adds
    /// to it. Source: kubernetes `podtopologyspread/common.go`.
    fn resolve_spread(&self, app: &App<'a>, constraint: YamlRef<'a>) -> PodAffinityOrSpreadTerm<'a> {
        let mut term = self.resolve_topology_term(app, constraint);
        let selector = constraint.field("labelSelector").map(Selector::from_label_selector);
        if selector.is_some_and(|it| it.is_empty()) && constraint.items_at("matchLabelKeys").next().is_none() {
            term.matched_workloads.clear();
        }
        term
    }

    /// Reports an affinity term or spread constraint as not simulated if the input has no Node labels, and the real
    /// cluster may have fewer topology domains (such as zones) for it than the simulated cluster.
    fn unknown_domains_gap(&self, app: &App<'a>, term: &PodAffinityOrSpreadTerm<'a>) -> Option<UnsimulatedInput> {
        let is_alone =
            app.replicas.value < 2 && term.matched_workloads.iter().all(|index| self.apps[*index].name == app.name);
        // A drain does not move a DaemonSet's pods, so too few domains for them cannot block it.
        let is_daemon_set = app.workload_kind == WorkloadKind::DaemonSet;
        if self.inventory.has_real_labels || is_daemon_set || app.replicas.value == 0 || is_alone {
            return None;
        }
        let problem = match term.replaced_topology_key {
            Some(key) => format!("the input does not show how many `{key}` domains there are"),
            None if term.topology_key == ZONE_LABEL && !self.inventory.has_zone_names && may_restrict_zones(app) => {
                "the pods may run in only some zones, and the input does not show the nodes' zones".to_owned()
            }
            None => return None,
        };
        let message =
            format!("{} may have too few topology domains for its pods: {problem}", app.object.display_name());
        let fix = "add the Node objects to the input";
        let gap = UnsimulatedInput::for_unsupported_field("topologyKey", &app.object, message, fix);
        Some(gap.with_location(term.yaml.location()).restricting(&app.name))
    }

    /// Whether the term spreads over hosts or zones, without options that change which domains count.
    fn is_simple_spread(&self, term: &PodAffinityOrSpreadTerm<'_>) -> bool {
        let is_plain = term.yaml.u64_at("minDomains").is_none_or(|domains| domains <= 1)
            && term.yaml.text_at("nodeAffinityPolicy") != Some("Ignore");
        is_plain
            && (term.topology_key == HOSTNAME_LABEL || term.topology_key == ZONE_LABEL && self.inventory.all_have_zones)
    }

    fn resolve_topology_term(&self, app: &App<'a>, term_yaml: YamlRef<'a>) -> PodAffinityOrSpreadTerm<'a> {
        let key = term_yaml.text_at("topologyKey").unwrap_or_default();
        let (topology_key, replaced_topology_key) = match key {
            _ if key == HOSTNAME_LABEL || self.inventory.has_real_labels => (key, None),
            _ if key.ends_with("/zone") => (ZONE_LABEL, None),
            _ => (HOSTNAME_LABEL, Some(key)),
        };
        let matched_workloads = self.matching_workloads(app, term_yaml);
        PodAffinityOrSpreadTerm { yaml: term_yaml, matched_workloads, topology_key, replaced_topology_key }
    }

    /// Returns the indices of the workloads that an affinity term or spread constraint matches. A term without a
    /// selector matches no pod, and one without namespaces applies to the pod's namespace. Source: kubernetes
    /// `core/v1`, `PodAffinityTerm`.
    fn matching_workloads(&self, app: &App<'a>, term_yaml: YamlRef<'a>) -> Vec<usize> {
        let Some(selector) = term_yaml.field("labelSelector").map(Selector::from_label_selector) else {
            return Vec::new();
        };
        let mut names = term_yaml.items_at("namespaces").filter_map(YamlRef::text).collect_set();
        match term_yaml.field("namespaceSelector").map(Selector::from_label_selector) {
            Some(wanted) => {
                names.extend(self.namespaces.iter().filter(|(_, labels)| wanted.fits(labels)).map(|(name, _)| name));
            }
            None if names.is_empty() => names.extend([app.object.namespace]),
            None => {}
        }
        // Whether the pods of `other` have the same value for the label `key` as those of `app`. Controllers add the
        // two revision hash labels at run time, so those match only within one workload.
        let shares_label = |other: &App<'a>, key: &str| match key {
            "pod-template-hash" | "controller-revision-hash" => Some(other.name == app.name),
            _ => app.pod_label(key).map(|own| other.pod_label(key) == Some(own)),
        };
        let keys = |path: &'static str| term_yaml.items_at(path).filter_map(YamlRef::text);
        let matches = |index: &usize| {
            let other = &self.apps[*index];
            selector.fits(&other.labels)
                && keys("matchLabelKeys").all(|key| shares_label(other, key) != Some(false))
                && keys("mismatchLabelKeys").all(|key| shares_label(other, key) != Some(true))
        };
        let candidates = names.iter().flat_map(|name| self.labels.candidate_workload_indices(name, &selector));
        candidates.filter(matches).collect_vec()
    }

    fn add_affinity_terms(
        &self,
        table: &mut ScenarioTable,
        app: &App<'_>,
        key: &str,
        terms: &[PodAffinityOrSpreadTerm<'_>],
    ) {
        let Some(first) = terms.first() else { return };
        let inline = |term: &PodAffinityOrSpreadTerm<'_>| {
            let apps = toml_array(term.matched_workloads.iter().map(|index| &self.apps[*index].name));
            let mut keys = vec![("apps", apps), ("topology", term.topology_key.into())];
            for (field, key) in [("maxSkew", "max_skew"), ("minDomains", "min_domains")] {
                keys.extend(term.yaml.u64_at(field).filter(|n| *n > 1).map(|count| (key, count.into())));
            }
            let policies = [("nodeTaintsPolicy", "node_taints_policy"), ("nodeAffinityPolicy", "node_affinity_policy")];
            for (field, key) in policies {
                keys.extend(term.yaml.text_at(field).map(|policy| (key, policy.into())));
            }
            if term.is_spread() && self.is_per_revision(app, term) {
                keys.push(("spans_revisions", false.into()));
            }
            toml_table(keys)
        };
        let origin = match terms.iter().find_map(|term| term.replaced_topology_key) {
            Some(key) => Origin::assumed(
                Basis::Derived,
                format!("the input has no Nodes, so each node is its own `{key}` domain"),
            ),
            None => Origin::Taken(first.yaml.location()),
        };
        table.add_line(key, toml_array(terms.iter().map(inline)), origin);
    }
}

impl PodAffinityOrSpreadTerm<'_> {
    fn is_spread(&self) -> bool {
        self.yaml.field("maxSkew").is_some()
    }
}

/// Whether the workload's node selector and node affinity may allow fewer zones than an assumed node pool has.
fn may_restrict_zones(app: &App<'_>) -> bool {
    let mut named = VecSet::new();
    for Selector { requirements: rules } in constraints::node_terms(app) {
        let mut operators = rules.into_iter().filter(|rule| rule.key.ends_with("/zone")).map(|rule| rule.operator);
        match operators.find(|operator| *operator != SelectorOperator::Exists) {
            Some(SelectorOperator::In(zones)) => named.extend(zones),
            Some(_) => return true,
            None => return false,
        }
    }
    (1..ASSUMED_POOL_ZONE_COUNT as usize).contains(&named.len())
}

fn add_spread(table: &mut ScenarioTable, term: &PodAffinityOrSpreadTerm<'_>) {
    let location = term.yaml.location();
    let spread = if term.topology_key == HOSTNAME_LABEL { "hosts" } else { "zones" };
    table.add_from_input("spread", spread, location);
    table.add_from_input("max_skew", term.yaml.u64_at("maxSkew").unwrap_or(1).max(1), location);
    if let Some(at) = term.yaml.field("nodeTaintsPolicy").filter(|at| at.text() == Some("Honor")) {
        table.add_from_input("node_taints_policy", "Honor", at.location());
    }
}

/// Sets `host_ports` to the host ports that more than one workload uses. With `hostNetwork`, every container port is a
/// host port. Source: kubernetes `pkg/apis/core/v1/defaults.go`, `defaultHostNetworkPorts`.
fn add_shared_host_ports(apps: &mut [App<'_>]) {
    let ports_of = |app: &App<'_>| -> VecMap<String, Location> {
        let field = if app.pod_spec.is_true_at("hostNetwork") { "containerPort" } else { "hostPort" };
        let port = |at: YamlRef<'_>| {
            let number = at.u64_at(field).filter(|number| *number > 0)?;
            Some((format!("{number}/{}", at.text_at("protocol").unwrap_or("TCP")), at.location()))
        };
        app.containers().flat_map(|container| container.items_at("ports")).filter_map(port).collect_map()
    };
    let mut users: VecMap<String, usize> = VecMap::new();
    apps.iter().flat_map(|app| ports_of(app).into_keys()).for_each(|port| *users.entry(port).or_default() += 1);
    for app in apps {
        let mut ports = ports_of(app);
        ports.retain(|port, _| users[port] > 1);
        if let Some(location) = ports.values().next() {
            app.table.add_from_input("host_ports", toml_array(ports.keys()), *location);
        }
    }
}
