//! Derives the cluster's version, control plane and node pools from the input. Live static pods and Nodes take
//! precedence over cluster definitions, such as those of kOps, Cluster API, eksctl and Terraform.

mod autoscaler;
mod capacity;
mod cluster_api;
mod eksctl;
mod etcd;
mod flags;
mod inferred_nodes;
pub(super) mod instance_types;
mod karpenter;
mod karpenter_budgets;
mod karpenter_template;
mod kind;
mod kops;
mod kubeadm;
pub(super) mod max_pods;
mod nodes;
pub(super) mod pool_tools;
pub(super) mod procedure;
mod provider;
mod static_pods;
mod subnets;
mod terraform;
mod upgrade_tools;

pub(super) use capacity::{NodeProvider, enables_prefix_delegation};
pub(super) use inferred_nodes::{ASSUMED_CONTROL_PLANE_NODES, spread_over_zones};
pub(super) use karpenter::apply_node_pool_settings;
pub(super) use karpenter_template::{LabelChoices, dropped_labels};
pub(super) use nodes::{LiveNode, RESERVED_NODE_POOL_NAMES, is_control_plane_node};
pub(super) use provider::tool_from_version;
pub(super) use static_pods::is_static_pod;
pub(super) use subnets::build_subnet_toml_tables;
pub(super) use terraform::follow_plan;

use super::objects::Object;
use super::output::gaps::UnsimulatedInput;
use super::output::naming::UniqueNameAllocator;
use super::output::tables::{Header, LineValue, Origin, ScenarioTable, TomlLine, UnsupportedField, ValueWithOrigin};
use super::syntax::tree::{Location, YamlRef};
use crate::base::{Collect, Version};
pub(super) use crate::config::taint::Taint;
use crate::config::taint::Toleration;

/// The most zones that a `[[node_pool]]` accepts.
const MAX_ZONES_PER_POOL: u32 = 100;

/// The cluster as the input describes it. Each field comes from the most authoritative source that has it.
#[derive(Clone, Debug, Default)]
pub(super) struct Cluster {
    /// Whether the facts file has a `[pool.NAME]`.
    pub(super) has_stated_pools: bool,
    pub(super) name: Option<ValueWithOrigin<String>>,
    pub(super) version: Option<ValueWithOrigin<Version>>,
    /// The version to which a Terraform plan upgrades the cluster.
    pub(super) target_version: Option<ValueWithOrigin<Version>>,
    pub(super) control_plane: Option<ControlPlaneNodes>,
    pub(super) control_plane_nodes: Vec<LiveNode>,
    pub(super) pools: Vec<NodePool>,
    /// The address ranges from which the node pools' nodes take IP addresses.
    subnet_uses: Vec<subnets::NodeGroupSubnet>,
    pub(super) strategy: Option<UpgradeTool>,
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

#[derive(Clone, Debug, Default)]
pub(super) struct NodePool {
    pub(super) name: String,
    /// The location of the object that the pool was derived from. `None` for an assumed pool.
    pub(super) defined_at: Option<Location>,
    /// The provider's name for the node group, used to match live nodes with their definition.
    pub(super) node_group_name: Option<String>,
    pub(super) upgrade_tool: Option<UpgradeTool>,
    /// Where a Terraform plan shows that it leaves this pool's nodes as they are.
    pub(super) left_out_at: Option<Location>,
    /// Additional TOML lines of the pool's `[[node_pool]]` table.
    pub(super) lines: Vec<TomlLine>,
    /// The node count. If `None`, it is estimated from the pods' requests.
    pub(super) count: Option<ValueWithOrigin<u32>>,
    pub(super) zone_count: Option<ValueWithOrigin<u32>>,
    /// Allocatable millicores per node. If `None`, nodes are sized to fit the largest pods.
    pub(super) cpu: Option<ValueWithOrigin<u32>>,
    pub(super) memory: Option<ValueWithOrigin<u32>>,
    pub(super) max_pods: Option<ValueWithOrigin<u32>>,
    /// The instance type from which `cpu` and `memory` were derived.
    pub(super) instance_type: Option<String>,
    /// The most nodes that a Terraform resource allows the pool.
    pub(super) max_count: Option<u32>,
    /// The minimum and maximum node count for autoscaling, and their location in the input.
    pub(super) autoscaling_range: Option<(u32, u32, Location)>,
    /// The labels that all the pool's nodes share, or `None` if they are unknown.
    pub(super) labels: Option<Vec<(String, String)>>,
    /// `Some` if the pool is derived from a Karpenter NodePool rather than from Nodes.
    pub(super) label_choices: Option<LabelChoices>,
    pub(super) taints: Vec<Taint>,
    /// The nodes of this pool that are known by name from the imported Kubernetes objects.
    pub(super) nodes: Vec<LiveNode>,
    /// If all the pool's nodes are labeled as excluded from external load balancers, the input location of one of them.
    pub(super) lb_exclusion_location: Option<Location>,
    pub(super) unsupported_fields: Vec<UnsupportedField>,
    pub(super) unsimulated_inputs: Vec<UnsimulatedInput>,
}

#[derive(Clone, Debug)]
pub(super) struct UpgradeTool {
    pub(super) name: ValueWithOrigin<&'static str>,
    pub(super) setting_lines: Vec<TomlLine>,
}

impl UpgradeTool {
    pub(super) fn from_assumed_name(tool_name: &'static str, reason: &str) -> UpgradeTool {
        UpgradeTool { name: ValueWithOrigin::assumed(tool_name, reason), setting_lines: Vec::new() }
    }
}

impl NodePool {
    /// Reports a node pool's setting as not simulated. The setting could hide a stalled or harmful upgrade, so the
    /// upgrade is then not reported as safe.
    pub(super) fn report_unsimulated_setting(&mut self, setting: UnsupportedField, fix: &str) {
        self.unsimulated_inputs.push(UnsimulatedInput::for_pool_setting(&self.name, &setting, fix));
        self.unsupported_fields.push(setting);
    }

    pub(super) fn new(name: &str, name_location: Option<Location>) -> NodePool {
        NodePool { name: name.to_owned(), defined_at: name_location, ..NodePool::default() }
    }

    fn from_definition(
        node_group_name: &str,
        location: Location,
        tool: UpgradeTool,
        names: &mut UniqueNameAllocator,
    ) -> NodePool {
        NodePool {
            node_group_name: Some(node_group_name.to_owned()),
            upgrade_tool: Some(tool),
            ..NodePool::new(&names.allocate_first_unused(&[node_group_name]), Some(location))
        }
    }

    /// Sets the pool's CPU and memory from the name of the instance type at `yaml`. Set `max_pods` first.
    fn set_instance_type(&mut self, yaml: Option<YamlRef<'_>>, provider: NodeProvider) {
        let Some((yaml, name)) = yaml.and_then(|yaml| Some((yaml, yaml.text()?))) else { return };
        if !self.set_capacity(name, provider) {
            let reason = "cannot derive CPU and memory from the type's name; set `cpu` and `memory` for this node pool";
            self.unsupported_fields.push(UnsupportedField::new("instance type", reason, yaml.location()));
        }
    }

    /// Returns false if the instance type is not known.
    pub(super) fn set_capacity(&mut self, instance_type: &str, provider: NodeProvider) -> bool {
        let max_pods = self.max_pods.as_ref().map(|max_pods| max_pods.value);
        let Some(allocatable) = provider.allocatable(instance_type, max_pods) else { return false };
        self.instance_type = Some(instance_type.trim().to_owned());
        let reason = format!("based on instance type {instance_type}, minus reserved resources");
        self.cpu = Some(ValueWithOrigin::assumed(allocatable.size.millicores, reason.clone()));
        self.memory = Some(ValueWithOrigin::assumed(allocatable.size.memory_mib, reason));
        let reason = format!("the VPC CNI's limit for {instance_type}, unless user data sets maxPods");
        self.max_pods = self.max_pods.take().or(allocatable.pods.map(|pods| ValueWithOrigin::assumed(pods, reason)));
        true
    }

    /// Adds a label that the provider gives to the pool's nodes, unless the user has set it or it has no value.
    fn add_label(&mut self, key: &str, value: Option<&str>) {
        let labels = self.labels.get_or_insert_default();
        if let Some(value) = value.filter(|_| labels.iter().all(|(own, _)| own != key)) {
            labels.push((key.to_owned(), value.to_owned()));
        }
    }

    /// Sets or removes a label on the pool and on its present nodes, from which new nodes take their labels.
    pub(super) fn set_label(&mut self, key: &str, value: Option<&str>) {
        for labels in self.nodes.iter_mut().map(|node| &mut node.labels).chain(&mut self.labels) {
            labels.retain(|(own, _)| own != key);
            labels.extend(value.map(|value| (key.to_owned(), value.to_owned())));
        }
    }

    pub(super) fn add_taint(&mut self, taint: &Taint) {
        if !self.taints.contains(taint) {
            self.taints.push(taint.clone());
        }
    }

    /// Whether the pool has a taint that blocks pods without a matching toleration.
    pub(super) fn is_tainted(&self) -> bool {
        self.taints.iter().any(Taint::blocks_scheduling)
    }
}

impl Taint {
    pub(super) fn read_list(yaml: YamlRef<'_>, path: &str) -> Vec<Taint> {
        yaml.items_at(path).map(Taint::read).collect_vec()
    }

    fn read(yaml: YamlRef<'_>) -> Taint {
        let field = |key: &str| yaml.text_at(key).unwrap_or_default().to_owned();
        match yaml.text() {
            Some(text) => Taint::parse(text),
            None => Taint { key: field("key"), value: field("value"), effect: field("effect") },
        }
    }

    /// Parses the form `key=value:effect`, which kOps and the kubelet use.
    fn parse(text: &str) -> Taint {
        let (rest, effect) = text.rsplit_once(':').unwrap_or((text, "NoSchedule"));
        let (key, value) = rest.split_once('=').unwrap_or((rest, ""));
        Taint { key: key.to_owned(), value: value.to_owned(), effect: effect.to_owned() }
    }
}

impl Toleration {
    /// Reads the tolerations at `path`, except those that expire.
    pub(super) fn read_list(yaml: YamlRef<'_>, path: &str) -> Vec<Toleration> {
        let text = |at: YamlRef<'_>, key: &str| at.text_at(key).filter(|text| !text.is_empty()).map(str::to_owned);
        let is_temporary =
            |at: &YamlRef<'_>| at.field("tolerationSeconds").is_some() && at.text_at("effect") == Some("NoExecute");
        let toleration = |at: YamlRef<'_>| {
            let value = (at.text_at("operator") != Some("Exists")).then(|| text(at, "value").unwrap_or_default());
            Toleration { key: text(at, "key"), value, effect: text(at, "effect") }
        };
        yaml.items_at(path).filter(|at| !is_temporary(at)).map(toleration).collect_vec()
    }
}

pub(super) fn read_cluster(objects: &[Object<'_>]) -> Cluster {
    let sources = [
        static_pods::read_static_pods(objects),
        nodes::read_cluster_from_nodes(objects),
        kops::read_kops_cluster(objects),
        cluster_api::read_capi_cluster(objects),
        eksctl::read_eksctl_cluster(objects),
        terraform::read_terraform_cluster(objects),
        subnets::read_capz_managed_subnet(objects),
        kind::read_kind_cluster(objects),
        kubeadm::read_kubeadm_cluster(objects),
    ];
    let mut cluster = sources.into_iter().fold(Cluster::default(), Cluster::fill_missing_from);
    karpenter::add_karpenter_node_pools(&mut cluster, objects);
    inferred_nodes::infer_nodes_from_pods(&mut cluster, objects);
    etcd::read_topology(&mut cluster, objects);
    static_pods::mark_down_components(&mut cluster.control_plane_nodes, objects);
    cluster.strategy = cluster.strategy.or_else(|| upgrade_tools::strategy_of_largest_pool(&cluster.pools));
    cluster.strategy = cluster.strategy.or_else(|| provider::tool_from_classes(objects));
    procedure::detect_tool(&mut cluster, objects);
    if !cluster.control_plane_nodes.is_empty() || static_pods::has_api_server(objects) {
        upgrade_tools::discard_managed_tools(&mut cluster);
    }
    autoscaler::add_cluster_autoscaler(&mut cluster, objects);
    cluster
}

impl Cluster {
    /// Removes the node pools that are defined with no nodes, and lists them among the input that is not simulated.
    fn remove_empty_pools(&mut self) {
        let is_empty = |pool: &mut NodePool| pool.count.as_ref().is_some_and(|count| count.value == 0);
        for pool in self.pools.extract_if(.., is_empty) {
            let reason = format!("node pool {} has no nodes, so the scenario leaves it out", pool.name);
            self.unsupported_fields.extend(pool.defined_at.map(|at| UnsupportedField::new("node pool", &reason, at)));
        }
    }

    /// Fills in the missing values from `other`, a less authoritative source.
    fn fill_missing_from(mut self, other: Cluster) -> Cluster {
        self.name = self.name.or(other.name);
        self.version = self.version.or(other.version);
        self.subnet_uses.extend(other.subnet_uses);
        self.control_plane = self.control_plane.or(other.control_plane);
        self.control_plane_nodes.extend(other.control_plane_nodes);
        // Merge the upgrade strategies. If only `other` names one, compare it with the upgrade tool of this cluster's
        // largest node pool. Live Nodes determine which pools exist; a cluster definition adds only how they are
        // upgraded.
        let of_largest_pool = || other.strategy.as_ref().and(upgrade_tools::strategy_of_largest_pool(&self.pools));
        let known = self.strategy.take().or_else(of_largest_pool);
        let yields_to = |known: &str, other: &str| {
            known == upgrade_tools::KARPENTER_STRATEGY_NAME || upgrade_tools::are_same_family(known, other)
        };
        self.strategy = match (known, other.strategy) {
            (Some(known), Some(other_tool)) if yields_to(known.name.value, other_tool.name.value) => Some(other_tool),
            (known, other_tool) => known.or(other_tool),
        };
        if self.pools.is_empty() {
            self.pools = other.pools;
        } else {
            upgrade_tools::apply_pool_definitions(&mut self, &other.pools);
        }
        for row in other.settings {
            if !self.settings.iter().any(|known| known.key == row.key) {
                self.settings.push(row);
            }
        }
        self.unsupported_fields.extend(other.unsupported_fields);
        self.unsimulated_inputs.extend(other.unsimulated_inputs);
        self.unused.extend(other.unused);
        self.actor_tables.extend(other.actor_tables);
        self
    }

    /// Adds a controller that manages nodes.
    fn add_actor(&mut self, name: &str, location: Location) {
        let mut actor = ScenarioTable::new(Header::Actor);
        actor.add_from_input("name", name, location);
        self.actor_tables.push(actor);
    }

    fn add_cluster_table_key(&mut self, key: &str, value: impl Into<LineValue>, location: Location) {
        self.settings.push(TomlLine::new(key, value, Origin::Taken(location)));
    }
}

fn read_version(field: YamlRef<'_>) -> Option<ValueWithOrigin<Version>> {
    Some(ValueWithOrigin::from_input(super::version(field.text()?)?, field.location()))
}

fn to_owned_pairs(all: impl Iterator<Item = (impl AsRef<str>, impl AsRef<str>)>) -> Vec<(String, String)> {
    all.map(|(key, value)| (key.as_ref().to_owned(), value.as_ref().to_owned())).collect_vec()
}
