//! Rules between pods: required pod affinity and anti-affinity, topology spread constraints and shared host ports.
//!
//! Label selectors are resolved to the workloads that they match. A rule that the `spread` shorthand expresses exactly is
//! written that way. Preferred rules are approximated by the scheduler's default spreading.

use std::collections::{BTreeMap, BTreeSet};

use super::label_index::LabelIndex;
use super::{App, Shape, placement};
use crate::base::CollectMap;
use crate::config::selector::{HOSTNAME, Rule, Selector, Test, ZONE};
use crate::import::gaps::{Gap, Topic};
use crate::import::inventory::Inventory;
use crate::import::kinds::Kind;
use crate::import::node::{At, Spot};
use crate::import::objects::{Labels, Object};
use crate::import::room::ASSUMED_ZONES;
use crate::import::sheet::{Origin, Table, list, quoted};

const AFFINITY: &str = "affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution";
const ANTI_AFFINITY: &str = "affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution";

/// The label that the API server puts on every Namespace.
const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";

/// A pod affinity term or a topology spread constraint.
struct Term<'a> {
    at: At<'a>,
    /// Indices of the workloads whose pods the term's label selector matches.
    apps: Vec<usize>,
    topology: &'a str,
    /// The original topology key, if it was replaced because the input does not show which nodes have that label.
    unknown_key: Option<&'a str>,
}

/// Resolves the label selectors of affinity terms and spread constraints to workloads.
struct Resolver<'r, 'a> {
    apps: &'r [App<'a>],
    labels: LabelIndex<'a>,
    /// The labels of each namespace that has workloads.
    namespaces: BTreeMap<&'a str, Labels<'a>>,
    inventory: &'r Inventory,
}

/// Returns the topology keys of a pod's required affinity terms and hard topology spread constraints.
pub(in crate::import) fn topology_keys<'a>(pod: At<'a>) -> impl Iterator<Item = &'a str> {
    let terms = pod.list(AFFINITY).chain(pod.list(ANTI_AFFINITY)).chain(hard_constraints(pod));
    terms.filter_map(|term| term.text_at("topologyKey"))
}

fn hard_constraints(pod: At<'_>) -> impl Iterator<Item = At<'_>> {
    pod.list("topologySpreadConstraints").filter(|at| at.text_at("whenUnsatisfiable") != Some("ScheduleAnyway"))
}

/// Sets `spread`, `pod_affinity`, `pod_anti_affinity`, `topology_spread` and `host_ports` of every workload.
pub(in crate::import) fn rows<'a>(apps: &mut [App<'a>], objects: &[Object<'a>], inventory: &Inventory) {
    let names = apps.iter().map(|app| app.object.namespace);
    let mut namespaces: BTreeMap<&str, Labels<'_>> =
        names.map(|name| (name, vec![(NAMESPACE_NAME, name)])).collect_map();
    for object in objects.iter().filter(|object| object.kind == Kind::Namespace) {
        namespaces.get_mut(object.name).into_iter().for_each(|labels| labels.extend(object.labels()));
    }
    let resolver = Resolver { apps, labels: LabelIndex::new(apps), namespaces, inventory };
    let tables: Vec<Table> = (0..apps.len()).map(|index| resolver.rules(index)).collect();
    for (app, table) in apps.iter_mut().zip(tables) {
        app.table.rows.extend(table.rows);
        app.table.lost.extend(table.lost);
        app.table.gaps.extend(table.gaps);
    }
    shared_host_ports(apps);
}

impl<'a> Resolver<'_, 'a> {
    fn rules(&self, index: usize) -> Table {
        let (app, mut table) = (&self.apps[index], Table::default());
        if app.shape == Shape::DaemonSet && app.pod.get(ANTI_AFFINITY).is_none() {
            return table;
        }
        let terms = |path: &str| app.pod.list(path).map(|at| self.term(app, at)).collect::<Vec<_>>();
        let (mut affinity, mut anti) = (terms(AFFINITY), terms(ANTI_AFFINITY));
        let mut spreads: Vec<Term<'_>> = hard_constraints(app.pod).map(|at| self.term(app, at)).collect();
        if let Some(term) = affinity.iter().find(|term| term.apps.is_empty()) {
            let message = format!("the required pod affinity of {} matches no pod in the input", app.object.title());
            let gap = Gap::of(Topic::Field("podAffinity"), &app.object, message, "add the workload that it refers to");
            table.gaps.push(gap.at(term.at.spot()));
            affinity.clear();
        }
        if let Some(term) = anti.iter().find(|term| term.apps.is_empty()) {
            table.lose("podAntiAffinity", "the pods that it avoids are not in the input", term.at.spot());
        }
        anti.retain(|term| !term.apps.is_empty());
        let counts_domains = spreads.iter().filter(|term| term.at.count_at("minDomains") > Some(1));
        table.gaps.extend(anti.iter().chain(counts_domains).find_map(|term| self.unknown_domains(app, term)));
        let is_own = |term: &Term<'_>| term.apps == [index] && term.unknown_key.is_none();
        let on_own_host = |term: &Term<'_>| is_own(term) && term.topology == HOSTNAME;
        if let Some(at) = anti.iter().position(on_own_host) {
            table.taken("spread", "\"one-per-host\"", anti.remove(at).at.spot());
        } else if let Some(at) = spreads.iter().position(|term| is_own(term) && self.has_shorthand(term)) {
            spread_shorthand(&mut table, &spreads.remove(at));
        } else if affinity.len() == 1 && on_own_host(&affinity[0]) {
            table.taken("spread", "\"together\"", affinity.remove(0).at.spot());
        } else if let Some(at) = app.pod.list(PREFERRED).chain(app.pod.list("topologySpreadConstraints")).next()
            && spreads.is_empty()
        {
            table.taken("spread", "\"default\"", at.spot());
        }
        self.write(&mut table, "pod_affinity", &affinity);
        self.write(&mut table, "pod_anti_affinity", &anti);
        self.write(&mut table, "topology_spread", &spreads);
        table
    }

    /// Returns a gap (unsimulated input) if the input has no Node labels and the real cluster may have fewer topology
    /// domains for this term than the assumed nodes provide.
    fn unknown_domains(&self, app: &App<'a>, term: &Term<'a>) -> Option<Gap> {
        let is_alone = app.replicas.value < 2 && term.apps.iter().all(|index| self.apps[*index].name == app.name);
        if self.inventory.has_real_labels || app.shape == Shape::DaemonSet || app.replicas.value == 0 || is_alone {
            return None;
        }
        let problem = match term.unknown_key {
            Some(key) => format!("the input does not show how many `{key}` domains there are"),
            None if term.topology == ZONE && is_limited_to_few_zones(app) => {
                "the pods may run in only some zones, and the input does not show the nodes' zones".to_owned()
            }
            None => return None,
        };
        let message = format!("{} may have too few topology domains for its pods: {problem}", app.object.title());
        let gap = Gap::of(Topic::Field("topologyKey"), &app.object, message, "add the Node objects to the input");
        Some(gap.at(term.at.spot()))
    }

    fn has_shorthand(&self, term: &Term<'_>) -> bool {
        let is_plain = term.at.count_at("minDomains").is_none_or(|domains| domains <= 1)
            && term.at.text_at("nodeAffinityPolicy") != Some("Ignore");
        is_plain && (term.topology == HOSTNAME || term.topology == ZONE && self.inventory.all_have_zones)
    }

    fn term(&self, app: &App<'a>, at: At<'a>) -> Term<'a> {
        let key = at.text_at("topologyKey").unwrap_or_default();
        let (topology, unknown_key) = match key {
            _ if key == HOSTNAME || self.inventory.has_real_labels => (key, None),
            _ if key.ends_with("/zone") => (ZONE, None),
            _ => (HOSTNAME, Some(key)),
        };
        Term { at, apps: self.matching(app, at), topology, unknown_key }
    }

    /// Returns the indices of the workloads that a term matches. A term without a selector matches no pod, and one
    /// without namespaces applies to the pod's own. Source: kubernetes `core/v1`, `PodAffinityTerm`.
    fn matching(&self, app: &App<'a>, at: At<'a>) -> Vec<usize> {
        let Some(selector) = at.key("labelSelector").map(Selector::of) else { return Vec::new() };
        let mut names: BTreeSet<&str> = at.list("namespaces").filter_map(At::text).collect();
        match at.key("namespaceSelector").map(Selector::of) {
            Some(wanted) => {
                names.extend(self.namespaces.iter().filter(|(_, labels)| wanted.fits(labels)).map(|(name, _)| name));
            }
            None if names.is_empty() => names.extend([app.object.namespace]),
            None => {}
        }
        let value =
            |app: &App<'a>, key: &str| app.labels.iter().find(|(name, _)| *name == key).map(|(_, value)| *value);
        // The controllers add these revision labels, so only pods of the same workload can share their value.
        let is_same = |other: &App<'a>, key: &str| match key {
            "pod-template-hash" | "controller-revision-hash" => Some(other.name == app.name),
            _ => value(app, key).map(|own| value(other, key) == Some(own)),
        };
        let keys = |path: &'static str| at.list(path).filter_map(At::text);
        let matches = |index: &usize| {
            let other = &self.apps[*index];
            selector.fits(&other.labels)
                && keys("matchLabelKeys").all(|key| is_same(other, key) != Some(false))
                && keys("mismatchLabelKeys").all(|key| is_same(other, key) != Some(true))
        };
        names.iter().flat_map(|name| self.labels.candidates(name, &selector)).filter(matches).collect()
    }

    fn write(&self, table: &mut Table, key: &str, terms: &[Term<'_>]) {
        let Some(first) = terms.first() else { return };
        let inline = |term: &Term<'_>| {
            let apps = list(term.apps.iter().map(|index| quoted(&self.apps[*index].name)));
            let mut text = format!("{{ apps = {apps}, topology = {}", quoted(term.topology));
            for (field, key) in [("maxSkew", "max_skew"), ("minDomains", "min_domains")] {
                text.extend(term.at.count_at(field).filter(|n| *n > 1).map(|count| format!(", {key} = {count}")));
            }
            for (field, key) in
                [("nodeTaintsPolicy", "node_taints_policy"), ("nodeAffinityPolicy", "node_affinity_policy")]
            {
                text.extend(term.at.text_at(field).map(|policy| format!(", {key} = {}", quoted(policy))));
            }
            text + " }"
        };
        let origin = terms.iter().find_map(|term| term.unknown_key).map_or(Origin::Taken(first.at.spot()), |key| {
            Origin::guess(format!("the input has no Nodes, so each node is its own `{key}` domain"))
        });
        table.row(key, list(terms.iter().map(inline)), origin);
    }
}

/// Whether the workload's node selector and node affinity may allow fewer zones than an assumed node pool has.
fn is_limited_to_few_zones(app: &App<'_>) -> bool {
    let mut named = BTreeSet::new();
    for Selector { rules } in placement::terms_of(app) {
        let mut tests = rules.into_iter().filter(|rule| rule.key.ends_with("/zone")).map(|Rule { test, .. }| test);
        match tests.find(|test| *test != Test::Exists) {
            Some(Test::In(zones)) => named.extend(zones),
            Some(_) => return true,
            None => return false,
        }
    }
    (1..ASSUMED_ZONES as usize).contains(&named.len())
}

fn spread_shorthand(table: &mut Table, term: &Term<'_>) {
    let spot = term.at.spot();
    table.taken("spread", if term.topology == HOSTNAME { "\"hosts\"" } else { "\"zones\"" }, spot);
    table.taken("max_skew", term.at.count_at("maxSkew").unwrap_or(1).max(1), spot);
    if let Some(at) = term.at.key("nodeTaintsPolicy").filter(|at| at.text() == Some("Honor")) {
        table.taken("node_taints_policy", "\"Honor\"", at.spot());
    }
}

/// Sets `host_ports` to the host ports that more than one workload uses. With `hostNetwork`, every container port is a
/// host port. Source: kubernetes `pkg/apis/core/v1/defaults.go`, `defaultHostNetworkPorts`.
fn shared_host_ports(apps: &mut [App<'_>]) {
    let ports_of = |app: &App<'_>| -> BTreeMap<String, Spot> {
        let field = if app.pod.is_set("hostNetwork") { "containerPort" } else { "hostPort" };
        let port = |at: At<'_>| {
            let number = at.count_at(field).filter(|number| *number > 0)?;
            Some((format!("{number}/{}", at.text_at("protocol").unwrap_or("TCP")), at.spot()))
        };
        app.containers().flat_map(|container| container.list("ports")).filter_map(port).collect()
    };
    let mut users: BTreeMap<String, usize> = BTreeMap::new();
    apps.iter().flat_map(|app| ports_of(app).into_keys()).for_each(|port| *users.entry(port).or_default() += 1);
    for app in apps {
        let mut ports = ports_of(app);
        ports.retain(|port, _| users[port] > 1);
        if let Some(spot) = ports.values().next() {
            app.table.taken("host_ports", list(ports.keys().map(|port| quoted(port))), *spot);
        }
    }
}
