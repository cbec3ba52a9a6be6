//! The names by which an invariant refers to workloads, node pools and zones.

use std::fmt;

use super::measure::{Measure, Scope, Subject, Target};
use crate::base::words::abbreviated_list;
use crate::base::{Collect, VecMap, VecSet};
use crate::config::{matches_wildcard, nearest};
use crate::world::ids::{AppId, ZoneId};
use crate::world::spec::Spec;
use crate::world::spec::layout::ClusterLayout;

/// The name of the control plane's node group.
const CONTROL_PLANE: &str = "control-plane";
/// The most names that the help for an unknown one lists.
const MAX_LISTED_NAMES: usize = 5;

#[derive(Clone, Debug, Default)]
pub(crate) struct Directory {
    workloads: VecMap<String, VecSet<Target>>,
    /// The workloads of each table that has a `count`.
    counted: VecMap<String, VecSet<Target>>,
    groups: VecMap<String, VecSet<Target>>,
    /// The name that reports print.
    labels: VecMap<Target, String>,
    zone_names: VecMap<ZoneId, String>,
    /// The zones in which a target has nodes, or may run, at the start.
    zones: VecMap<Target, VecSet<ZoneId>>,
}

/// A name that selects nothing that can be measured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UnknownName {
    pub(crate) problem: String,
    pub(crate) help: String,
}

impl UnknownName {
    fn new(noun: &str, name: &str, known: &[&str]) -> UnknownName {
        let help = match nearest(name, known.iter().copied()) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None if known.is_empty() => format!("the input has no {noun}"),
            None => format!("the input has {}", abbreviated_list(known, MAX_LISTED_NAMES, "other name")),
        };
        UnknownName { problem: format!("`{name}` matches no {noun}"), help }
    }

    pub(crate) fn no_pods() -> UnknownName {
        UnknownName { problem: "there is no pod to apply it to".to_owned(), help: "add a workload".to_owned() }
    }
}

impl fmt::Display for UnknownName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.problem, self.help)
    }
}

impl Directory {
    /// Knows the node groups and zones, but no workload's name yet.
    pub(crate) fn new(spec: &Spec, layout: &ClusterLayout) -> Directory {
        let zone_names = (0..).map(ZoneId).zip(layout.zone_names.iter().cloned()).collect_map();
        let mut directory = Directory { zone_names, ..Directory::default() };
        for group in std::iter::once(None).chain(spec.pools.ids().map(Some)) {
            let name = group.map_or(CONTROL_PLANE, |pool| &spec.pools[pool].name);
            directory.groups.insert(name.to_owned(), VecSet::from([Target::Group(group)]));
            directory.labels.insert(Target::Group(group), name.to_owned());
            let initial = layout.initial_node_locations(spec, group).map(|node| node.zone);
            for zone in initial.chain(layout.launch_zones(spec, group)) {
                directory.zone_names.entry(zone).or_insert_with(|| format!("zone-{}", zone.0 + 1));
            }
        }
        let targets = directory.labels.keys().copied().chain([Target::Cluster]);
        let targets = targets.chain(spec.apps.ids().map(Target::Workload));
        directory.zones = targets.map(|target| (target, initial_zones(target, spec, layout))).collect_map();
        directory
    }

    /// Adds a workload under its `NAMESPACE/NAME` and its other names.
    pub(crate) fn add_workload(&mut self, app: AppId, label: String, aliases: [String; 3]) {
        let target = Target::Workload(app);
        for name in aliases.into_iter().chain([label.clone()]) {
            self.workloads.entry(name).or_default().insert(target);
        }
        self.labels.insert(target, label);
    }

    pub(crate) fn add_counted(&mut self, app: AppId, group: &str) {
        self.counted.entry(group.to_owned()).or_default().insert(Target::Workload(app));
    }

    const fn names(&self, scope: Scope) -> (&'static str, &VecMap<String, VecSet<Target>>) {
        match scope {
            Scope::Workloads => ("workload", &self.workloads),
            Scope::Nodes | Scope::Etcd => ("node pool", &self.groups),
        }
    }

    fn unknown(&self, scope: Scope, name: &str) -> UnknownName {
        let (noun, names) = self.names(scope);
        let similar = nearest(name, names.keys().map(String::as_str));
        match similar.or(name.rsplit('/').next()).and_then(|similar| names.get(similar)?.first()) {
            Some(meant) => UnknownName {
                help: format!("did you mean `{}`?", self.label(*meant)),
                ..UnknownName::new(noun, name, &[])
            },
            None => {
                let labels = names.values().flatten().map(|target| self.label(*target)).collect_set();
                UnknownName::new(noun, name, &Vec::from_iter(labels))
            }
        }
    }

    pub(crate) fn has_workload(&self, name: &str) -> bool {
        self.workloads.contains_key(name) || self.counted.contains_key(name)
    }

    /// The one workload or node group with this name.
    pub(crate) fn get(&self, scope: Scope, name: &str) -> Option<Target> {
        self.names(scope).1.get(name).filter(|found| found.len() == 1)?.first().copied()
    }

    /// Like [`Directory::get`], with the reason if there is none.
    pub(crate) fn find(&self, scope: Scope, name: &str) -> Result<Target, UnknownName> {
        self.get(scope, name).ok_or_else(|| match self.names(scope).1.get(name) {
            None => self.unknown(scope, name),
            Some(found) => UnknownName {
                problem: format!("`{name}` is the name of {} workloads", found.len()),
                help: "write NAMESPACE/NAME, or KIND NAMESPACE/NAME".to_owned(),
            },
        })
    }

    /// Like [`Directory::find`], but `*` stands for any characters. It matches no group that the simulation has added.
    pub(crate) fn select(&self, scope: Scope, pattern: &str, spec: &Spec) -> Result<VecSet<Target>, UnknownName> {
        if let Some(workloads) = self.counted.get(pattern).filter(|_| scope == Scope::Workloads) {
            return Ok(workloads.clone());
        }
        if !pattern.contains('*') {
            return Ok(VecSet::from([self.find(scope, pattern)?]));
        }
        let matched = self.names(scope).1.iter().filter(|(name, _)| matches_wildcard(pattern, name));
        let mut targets = matched.flat_map(|(_, targets)| targets).copied().collect_set();
        targets.retain(|target| !matches!(target, Target::Group(group) if spec.is_scaffolding(*group)));
        if targets.is_empty() { Err(self.unknown(scope, pattern)) } else { Ok(targets) }
    }

    /// Empty for the cluster.
    pub(crate) fn label(&self, target: Target) -> &str {
        self.labels.get(&target).map_or("", String::as_str)
    }

    pub(crate) fn zones_of(&self, target: Target) -> impl Iterator<Item = ZoneId> {
        self.zones.get(&target).into_iter().flatten().copied()
    }

    /// Also those in which nodes may only be launched later.
    pub(crate) fn all_zones(&self) -> impl Iterator<Item = ZoneId> {
        self.zone_names.keys().copied()
    }

    pub(crate) fn zone_name(&self, zone: ZoneId) -> &str {
        self.zone_names.get(&zone).map_or("", String::as_str)
    }

    pub(super) fn find_zone(&self, name: &str) -> Result<ZoneId, UnknownName> {
        let found = self.all_zones().find(|zone| self.zone_name(*zone) == name);
        found.ok_or_else(|| UnknownName::new("zone", name, &self.zone_names.values().map(String::as_str).collect_vec()))
    }

    /// Such as `0 Ready pods in zone-2`.
    pub(crate) fn phrase(&self, measure: Measure, subject: Subject, value: u32) -> String {
        match subject.zone {
            Some(zone) => format!("{} in {}", measure.phrase(value), self.zone_name(zone)),
            None => measure.phrase(value),
        }
    }

    /// The target as the subject of a sentence.
    pub(crate) fn title(&self, target: Target) -> String {
        match target {
            Target::Cluster => "the cluster".to_owned(),
            Target::Workload(_) => self.label(target).to_owned(),
            Target::Group(Some(_)) => format!("node pool {}", self.label(target)),
            Target::Group(None) => "the control plane".to_owned(),
        }
    }

    /// The error for the [obstacle](Measure::obstacle) of a measure.
    pub(crate) fn unobservable(&self, measure: Measure, target: Target, [why, help]: [&str; 2]) -> UnknownName {
        let problem = format!("{} cannot be observed for {}: {why}", measure.name(), self.title(target));
        UnknownName { problem, help: help.to_owned() }
    }
}

fn initial_zones(target: Target, spec: &Spec, layout: &ClusterLayout) -> VecSet<ZoneId> {
    let mut zones = VecSet::new();
    for node in target.groups(spec).flat_map(|group| layout.initial_node_locations(spec, group)) {
        if !zones.contains(&node.zone) && target.workload().is_none_or(|it| layout.node_allows_workload(spec, it, node))
        {
            zones.insert(node.zone);
        }
    }
    zones
}
