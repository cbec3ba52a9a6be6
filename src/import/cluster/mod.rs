//! Derives the cluster's version, control plane and node pools from the input, in three stages:
//!
//! 1. Each of the [`readers`] returns what one format says, and nothing more.
//! 2. [`merge`] combines these descriptions. Live Nodes win for what exists, a plan for what will change, and the facts
//!    file fills only what is missing.
//! 3. [`defaults`] fills what no source has said.

pub(super) mod defaults;
mod merge;
pub(super) mod pool;
pub(super) mod pool_tools;
pub(super) mod procedure;
pub(super) mod readers;
pub(super) mod stated;
pub(super) mod subnets;
mod upgrade_tools;

use self::stated::Statements;
use super::message::{Message, code};
use super::objects::Object;
use super::objects::kinds::Kind;
use super::output::gaps::UnsimulatedInput;
use super::output::tables::{Header, LineValue, Origin, ScenarioTable, TomlLine, UnsupportedField, ValueWithOrigin};
use super::syntax::tree::{Location, YamlRef};
use crate::base::{Collect, Version};
use crate::import::output::basis::Basis;
use crate::scenario::guesses::row::Guess;
use pool::{Format, MAX_POOL_NODES, NodePool};
use readers::nodes::LiveNode;
use readers::terraform::plan;

/// The cluster as one source describes it, or as all of them do.
#[derive(Clone, Debug, Default)]
pub(crate) struct Cluster {
    pub(super) pool_labels: PoolLabels,
    pub(super) name: Option<ValueWithOrigin<String>>,
    pub(super) version: Option<ValueWithOrigin<Version>>,
    /// The version to which a Terraform plan upgrades the cluster.
    pub(super) target_version: Option<ValueWithOrigin<Version>>,
    pub(super) control_plane: Option<ControlPlaneNodes>,
    pub(super) control_plane_nodes: Vec<LiveNode>,
    pub(super) pools: Vec<NodePool>,
    /// Where the input shows a Cluster Autoscaler, which scales each pool that has a range.
    autoscaler: Option<Location>,
    /// Something that adds nodes, although no pool describes them, as the subject of a sentence.
    pub(super) node_source: Option<(String, Location)>,
    /// Where the input shows something that adds nodes for any Pending pod, up to a limit that the input lacks.
    provisioner: Option<Location>,
    /// Whether a kubeadm configuration has no `controlPlaneEndpoint`.
    lacks_endpoint: bool,
    /// The address ranges from which the node pools' nodes take IP addresses.
    subnet_uses: Vec<subnets::NodeGroupSubnet>,
    pub(super) strategy: Option<UpgradeTool>,
    /// The tool whose own cluster definition is in the input, so that it is no guess.
    pub(super) defining_tool: Option<ValueWithOrigin<&'static str>>,
    /// The strategy that the facts file names, which is simulated in place of the detected one.
    pub(super) stated_strategy: Option<ValueWithOrigin<&'static str>>,
    /// Additional TOML lines of `[cluster]`, with dotted keys for its subtables.
    pub(super) settings: Vec<TomlLine>,
    pub(super) unsupported_fields: Vec<UnsupportedField>,
    pub(super) unsimulated_inputs: Vec<UnsimulatedInput>,
    /// Settings of the input that the simulation does not use. One phrase each.
    pub(super) unused: Vec<String>,
    /// The scenario's `[[actor]]` tables: automation that runs during the upgrade, such as the cluster autoscaler.
    pub(super) actor_tables: Vec<ScenarioTable>,
}

/// What the pools' descriptions show about a label that none of them has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum PoolLabels {
    /// Nothing, because the pools are assumed or their labels are set elsewhere.
    #[default]
    Unknown,
    /// The pools are the user's, but the facts file may omit the label.
    Stated,
    /// The pools' definitions do not set it.
    Defined,
}

#[derive(Clone, Debug)]
pub(super) struct ControlPlaneNodes {
    pub(super) count: ValueWithOrigin<u32>,
    pub(super) zone_count: Option<ValueWithOrigin<u32>>,
    /// The resources that a control-plane node offers to workloads, or `None` if it runs none.
    pub(super) allocatable: Option<ControlPlaneAllocatable>,
}

#[derive(Clone, Debug)]
pub(super) struct ControlPlaneAllocatable {
    /// The location of the Node, pod or cluster configuration which shows that control-plane nodes run workloads.
    pub(super) location: Location,
    pub(super) millicores: ValueWithOrigin<u32>,
    pub(super) memory_mib: ValueWithOrigin<u32>,
}

#[derive(Clone, Debug)]
pub(crate) struct UpgradeTool {
    pub(super) name: ValueWithOrigin<&'static str>,
    pub(super) setting_lines: Vec<TomlLine>,
}

impl UpgradeTool {
    /// The tool's name, as read from its own cluster definition.
    fn defined_by(&self, definition: &Object<'_>) -> ValueWithOrigin<&'static str> {
        ValueWithOrigin::from_input(self.name.value, definition.yaml.location())
    }

    pub(super) fn from_assumed_name(tool_name: &'static str, reason: &str) -> UpgradeTool {
        UpgradeTool { name: ValueWithOrigin::assumed(Guess::Strategy, tool_name, reason), setting_lines: Vec::new() }
    }
}

/// Also returns what is wrong with a Terraform plan.
pub(super) fn read_cluster(
    objects: &[Object<'_>],
    request: &Statements<'_>,
    format_location: &dyn Fn(YamlRef<'_>) -> String,
) -> (Cluster, Vec<Message>) {
    let mut cluster = Cluster::default();
    for source in readers::read_all(objects) {
        cluster.merge(source);
    }
    readers::complete(&mut cluster, objects);
    let mut messages = plan::follow_plan(&mut cluster, objects, request.target_version, format_location);
    messages.extend(start_before_definition(&mut cluster, objects, request));
    cluster.merge_facts(objects, request);
    defaults::apply(&mut cluster);
    (cluster, messages)
}

/// A definition that already has the target's minor version is the change that performs the upgrade, unless the input
/// also shows what runs. Makes its version the target, and returns the warning that says so.
fn start_before_definition(cluster: &mut Cluster, objects: &[Object<'_>], request: &Statements<'_>) -> Option<Message> {
    let target = request.minor_target()?;
    let shows_state = |it: &Object<'_>| {
        it.is_exported_from_cluster() || matches!(it.kind, Kind::Node | Kind::TerraformCluster | Kind::TerraformPool)
    };
    if request.server_version.is_some() || objects.iter().any(shows_state) {
        return None;
    }
    let before = Version::new(target.major, target.minor.checked_sub(1)?, 0);
    let defined = cluster.version.take_if(|it| it.is_read() && it.value.has_minor_of(target))?;
    let text = format!("the cluster's definition already has {}, so the upgrade to it is simulated", defined.value);
    let help = "name the version that runs with --from, or raise --to to test the next upgrade";
    cluster.version =
        Some(ValueWithOrigin::assumed(Basis::Version, before, "the minor version before that of the definition"));
    cluster.target_version = Some(defined);
    let is_stated = request.start_version.is_some() || request.facts.is_some_and(|facts| facts.from.is_some());
    (!is_stated).then(|| Message::warning(code::DOUBTFUL, "", text).with_help(help))
}

impl Cluster {
    pub(super) fn has_workers(&self) -> bool {
        self.pools.iter().any(|pool| !pool.nodes.is_empty())
    }

    pub(super) fn worker_count(&self) -> u32 {
        self.pools.iter().filter_map(|pool| Some(pool.count.as_ref()?.value)).sum()
    }

    /// The number of nodes that run workloads.
    pub(super) fn host_count(&self) -> u32 {
        let plane = self.control_plane.as_ref().filter(|_| self.has_schedulable_plane());
        self.worker_count() + plane.map_or(0, |plane| plane.count.value)
    }

    /// The number of zones that have workers.
    pub(super) fn zone_count(&self) -> ValueWithOrigin<u32> {
        let counts = self.pools.iter().filter_map(|pool| pool.zone_count.clone());
        let mut widest =
            counts.max_by_key(|count| count.value).unwrap_or(ValueWithOrigin::assumed(Basis::Derived, 1, "no pool"));
        let names = self.pools.iter().flat_map(|pool| &pool.zone_names).collect_set();
        widest.value = widest.value.max(names.len() as u32);
        widest
    }

    /// Whether the control-plane nodes run workloads.
    pub(super) fn has_schedulable_plane(&self) -> bool {
        self.control_plane.as_ref().is_some_and(|plane| plane.allocatable.is_some())
    }

    /// The error for a definition whose pool is too large to simulate, and its location.
    pub(super) fn oversized_pool(&self) -> Option<(String, Location)> {
        self.pools.iter().filter(|pool| pool.nodes.is_empty() && pool.format != Format::Facts).find_map(|pool| {
            let count = pool.count.as_ref().filter(|count| count.value > MAX_POOL_NODES)?.value;
            let text = format!("node pool {} has {count} nodes, but the limit is {MAX_POOL_NODES}", pool.name);
            Some((text, pool.defined_at?))
        })
    }

    /// Adds a controller that manages nodes.
    fn add_actor(&mut self, name: &str, location: Location) -> &mut ScenarioTable {
        let index = self.actor_tables.len();
        self.actor_tables.push(ScenarioTable::new(Header::Actor));
        self.actor_tables[index].add_from_input("name", name, location);
        &mut self.actor_tables[index]
    }

    fn add_cluster_table_key(&mut self, key: &str, value: impl Into<LineValue>, location: Location) {
        self.settings.push(TomlLine::new(key, value, Origin::Taken(location)));
    }
}
