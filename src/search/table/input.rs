//! Tells which parts of a scenario have changed since a baseline was written.

use serde::{Deserialize, Serialize};

use super::shape;
use crate::base::placeholders::skip_nulls;
use crate::base::{Collect, VecMap, VecSet};
use crate::config::{Table, Value};
use crate::scenario::guesses::row::Guess;
use crate::scenario::loading::load::Scenario;
use crate::scenario::workload::objects::ObjectName;
use crate::world::ids::AppId;
use crate::world::spec::traffic::ClientPlacement;

/// The bytes of a stored hash. It only has to differ from the same workload's previous one.
const HASH_BYTES: usize = 4;
/// The scenario's lists whose entries each concern the workloads that they name.
const WORKLOAD_LISTS: [&str; 3] = ["budget", "rollout", "webhook"];
/// Baselines of earlier releases were hashed without these keys, which change no harm to a workload.
const UNHASHED_KEYS: [&str; 2] = ["pdb_name", "covers_system"];
/// The keys of a node pool that follow from an assumed number of nodes.
const POOL_SIZE_KEYS: [&str; 2] = ["count", "zones"];
/// The other keys of a scenario that adding a workload changes, and those that do not affect a run.
const NON_CLUSTER_KEYS: [&str; 10] =
    ["app", "about", "accept", "assumed", "gap", "left_out", "name", "preflight", "strict", "unused"];

/// Hashes of a scenario's settings, as a baseline stores them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Digest {
    /// The Kubernetes versions, such as `1.33.0 to 1.34.0`.
    pub(crate) upgrade: String,
    /// A hash of the settings that belong to no workload.
    cluster: String,
    /// `None` if the input states its nodes, and in the baselines of releases before model 46.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    assumed_nodes: Option<AssumedNodes>,
    /// By the workload's name in the scenario.
    #[serde(deserialize_with = "skip_nulls")]
    pub(crate) workloads: VecMap<String, Settings>,
}

/// Node pools whose size the import has derived from the workloads.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct AssumedNodes {
    count: u32,
    /// A hash of the pools' other settings.
    pools: String,
}

impl AssumedNodes {
    fn of(scenario: &Scenario) -> Option<AssumedNodes> {
        if !scenario.assumes(Guess::NodeCount) {
            return None;
        }
        let mut pools = scenario.origin.table.tables_in_array("node_pool").cloned().collect_vec();
        for pool in &mut pools {
            pool.entries.retain(|(key, _)| !POOL_SIZE_KEYS.contains(&key.name.as_str()));
        }
        let count = scenario.spec.pools.iter().filter(|pool| pool.upgrade).map(|pool| pool.count).sum();
        Some(AssumedNodes { count, pools: hash(&Table::of([("node_pool", Value::array(pools))])) })
    }
}

/// What a baseline knows of one workload.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Settings {
    Shape {
        /// As `KIND NAMESPACE/NAME`.
        object: String,
        /// A hash of its settings without any names.
        shape: String,
        /// Its images and ports, if it was imported.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        program: Option<String>,
    },
    /// A hash of its settings with their names, as releases before model 32 stored it.
    Named(String),
}

impl Digest {
    pub(in crate::search) fn has_workload(&self, name: &str) -> bool {
        self.workloads.contains_key(name)
    }
}

/// A workload of the current scenario.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Member {
    pub(crate) object: ObjectName,
    pub(crate) shape: String,
    pub(in crate::search) program: Option<String>,
    named_hash: String,
}

impl Member {
    fn all(scenario: &Scenario) -> VecMap<String, Member> {
        let root = &*scenario.expanded_table();
        let apps = scenario.spec.apps.entries().map(|(id, app)| (app.name.as_str(), id)).collect_map();
        let names = apps.keys().copied().collect_set();
        let mut members = VecMap::new();
        for (key, own) in root.child_table("app").into_iter().flat_map(|apps| &apps.entries) {
            let Some(app) = apps.get(key.name.as_str()) else { continue };
            let own = &without_unhashed(own);
            let shared = shared_tables(root, &key.name);
            let unnamed =
                [("own", shape::without_names(own, &names)), ("shared", shape::unordered(shared.iter(), &names))];
            let member = Member {
                object: scenario.workload_object_name(*app).clone(),
                shape: hash(&Table::of(unnamed)),
                program: scenario.origin.programs.get(&key.name).cloned(),
                named_hash: hash(&Table::of([("own", own.clone()), ("shared", Value::array(shared))])),
            };
            members.insert(key.name.clone(), member);
        }
        members
    }

    fn settings(&self) -> Settings {
        Settings::Shape { object: self.object.to_string(), shape: self.shape.clone(), program: self.program.clone() }
    }

    fn has(&self, settings: &Settings) -> bool {
        match settings {
            Settings::Shape { shape, .. } => *shape == self.shape,
            Settings::Named(hash) => *hash == self.named_hash,
        }
    }
}

/// The current scenario, as far as a comparison with a [`Digest`] needs it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Input {
    pub(crate) digest: Digest,
    /// By name in the scenario.
    pub(crate) members: VecMap<String, Member>,
    /// For each workload, those whose settings can change what the upgrade does to it.
    neighbors: VecMap<String, VecSet<String>>,
    /// The workloads whose objects have the same name, by that name.
    namesakes: VecMap<String, Vec<String>>,
    /// The workloads that share a Service with each workload, all as `NAMESPACE/NAME`.
    peers: VecMap<String, VecSet<String>>,
}

impl Input {
    pub(super) fn new(scenario: &Scenario) -> Input {
        let apps = &scenario.spec.apps;
        let mut neighbors: VecMap<String, VecSet<String>> = VecMap::new();
        for (app, other) in dependencies(scenario) {
            neighbors.entry(apps[app].name.clone()).or_default().insert(apps[other].name.clone());
        }
        let mut namesakes: VecMap<String, Vec<String>> = VecMap::new();
        for (app, spec) in apps.entries().filter(|(app, _)| !scenario.spec.is_template(*app)) {
            namesakes.entry(scenario.workload_object_name(app).name.clone()).or_default().push(spec.name.clone());
        }
        namesakes.retain(|_, workloads| workloads.len() > 1);
        let plane = &scenario.spec.control_plane;
        let members = Member::all(scenario);
        let digest = Digest {
            upgrade: format!("{} to {}", plane.from, plane.to),
            cluster: cluster_hash(scenario),
            assumed_nodes: AssumedNodes::of(scenario),
            workloads: members.iter().map(|(name, member)| (name.clone(), member.settings())).collect_map(),
        };
        Input { digest, members, neighbors, namesakes, peers: peers(scenario) }
    }

    /// The workloads that share a Service with the one called `NAMESPACE/NAME`.
    pub(in crate::search) fn peers_of(&self, qualified: &str) -> impl Iterator<Item = &String> {
        self.peers.get(qualified).into_iter().flatten()
    }

    /// The assumed number of nodes in `before` and now, if nothing else differs in the node pools.
    pub(in crate::search) fn resized_since(&self, before: &Digest) -> Option<(u32, u32)> {
        let old = before.assumed_nodes.as_ref()?;
        let new = self.digest.assumed_nodes.as_ref()?;
        (old.pools == new.pools && old.count != new.count).then_some((old.count, new.count))
    }

    /// Whether it is unknown which name the workload had in `before`. A new namesake can take over a name in the
    /// scenario, and only unchanged settings then tell the two apart.
    pub(in crate::search) fn has_unknown_past(&self, workload: &str, before: &Digest) -> bool {
        let group = self.namesakes.values().find(|group| group.iter().any(|name| name == workload));
        let has_new_namesake = group.into_iter().flatten().any(|name| !before.has_workload(name));
        let is_own = |settings: &Settings| self.members.get(workload).is_some_and(|member| member.has(settings));
        has_new_namesake && !before.workloads.values().any(is_own)
    }

    /// Whether nothing was added or changed since `before`.
    pub(in crate::search) fn is_unchanged(&self, before: &Digest) -> bool {
        self.digest.cluster == before.cluster && self.digest.workloads.keys().all(|name| self.is_same(name, before))
    }

    /// Whether the cluster is unchanged since `before`, and so are the workload and its neighbors, if one is given.
    pub(in crate::search) fn is_unchanged_for(&self, workload: Option<&str>, before: &Digest) -> bool {
        let neighbors = workload.and_then(|name| self.neighbors.get(name)).into_iter().flatten();
        let mut concerned = workload.into_iter().chain(neighbors.map(String::as_str));
        self.digest.cluster == before.cluster && concerned.all(|name| self.is_same(name, before))
    }

    /// Like [`Self::is_unchanged_for`], but the workload's neighbors may have changed.
    pub(in crate::search) fn is_untouched(&self, workload: &str, before: &Digest) -> bool {
        self.digest.cluster == before.cluster && self.is_same(workload, before)
    }

    /// Whether the workloads that are called `NAMESPACE/NAME` are unchanged since `before`.
    pub(in crate::search) fn has_unchanged(&self, qualified: &str, before: &Digest) -> bool {
        let mut named = self.members.iter().filter(|(_, member)| member.object.qualified() == qualified).peekable();
        named.peek().is_some() && named.all(|(name, _)| self.is_unchanged_for(Some(name), before))
    }

    pub(crate) fn is_same(&self, workload: &str, before: &Digest) -> bool {
        let both = self.members.get(workload).zip(before.workloads.get(workload));
        both.is_some_and(|(member, settings)| member.has(settings))
    }
}

fn peers(scenario: &Scenario) -> VecMap<String, VecSet<String>> {
    let name = |app| scenario.workload_object_name(app).qualified();
    let mut peers: VecMap<String, VecSet<String>> = VecMap::new();
    for app in scenario.spec.apps.ids() {
        for peer in scenario.spec.peers(app).into_iter().filter(|peer| *peer != app) {
            peers.entry(name(app)).or_default().insert(name(peer));
        }
    }
    peers
}

/// Pairs of a workload and one that it depends on: through a PodDisruptionBudget, a Service, a request, a need, a
/// scheduling rule, or because the other one serves DNS or a webhook.
fn dependencies(scenario: &Scenario) -> VecSet<(AppId, AppId)> {
    let spec = &scenario.spec;
    let mut pairs = VecSet::new();
    for budget in spec.budgets.iter().filter(|budget| budget.apps.len() > 1) {
        for &app in &budget.apps {
            pairs.extend(budget.apps.iter().map(|peer| (app, *peer)));
        }
    }
    for group in spec.groups.iter() {
        pairs.extend(group.via.map(|proxy| (group.app, proxy)));
        if let ClientPlacement::App(caller) = group.place {
            pairs.insert((caller, group.app));
        }
    }
    pairs.extend(spec.needs.all().iter().map(|need| (need.app, need.target)));
    let webhooks = spec.webhooks.iter().map(|webhook| webhook.app);
    let shared = webhooks.chain(scenario.spec.network.dns_apps.iter().copied()).collect_set();
    for app in spec.apps.ids() {
        pairs.extend(shared.iter().map(|server| (app, *server)));
        pairs.extend(scenario.spec.apps[app].also_selects.iter().map(|peer| (app, *peer)));
        for other in spec.scheduled_against(app) {
            pairs.extend([(app, other), (other, app)]);
        }
    }
    pairs
}

fn cluster_hash(scenario: &Scenario) -> String {
    // Node pools of an assumed size grow with the workloads.
    let has_assumed_pools = scenario.assumes(Guess::NodeCount);
    let mut entries = Vec::new();
    for (key, value) in &scenario.origin.table.entries {
        let name = key.name.as_str();
        let is_assumed = has_assumed_pools && name == "node_pool";
        if !NON_CLUSTER_KEYS.contains(&name) && !WORKLOAD_LISTS.contains(&name) && !is_assumed {
            entries.push((name, value.clone()));
        }
    }
    let mut table = Table::of(entries);
    // Stored baselines were hashed when an import always wrote the target's patch release.
    if scenario.origin.manifest_locations.is_some() {
        let target = scenario.spec.control_plane.to.to_string();
        table.ensure_table("cluster").ensure_table("version").set("to", target);
    }
    hash(&table)
}

fn without_unhashed(settings: &Value) -> Value {
    let mut rest = settings.clone();
    if let Some(table) = rest.as_table_mut() {
        table.entries.retain(|(key, _)| !UNHASHED_KEYS.contains(&key.name.as_str()));
    }
    rest
}

/// The entries of [`WORKLOAD_LISTS`] that concern the workload `name`.
fn shared_tables(root: &Table, name: &str) -> Vec<Value> {
    let lists = WORKLOAD_LISTS.into_iter().flat_map(|list| root.tables_in_array(list));
    lists.filter(|table| mentions(table, name)).map(|table| without_unhashed(&table.clone().into())).collect_vec()
}

/// Whether a value of the table is `name`, or is a list that contains it.
fn mentions(table: &Table, name: &str) -> bool {
    let is_name = |value: &Value| value.as_str() == Some(name);
    table.entries.iter().any(|(_, value)| is_name(value) || value.as_array().is_some_and(|it| it.iter().any(is_name)))
}

fn hash(table: &Table) -> String {
    table.fingerprint()[..HASH_BYTES].iter().map(|byte| format!("{byte:02x}")).collect()
}
