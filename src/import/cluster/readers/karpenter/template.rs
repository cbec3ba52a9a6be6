//! Reads the `template` of a Karpenter NodePool, which determines the nodes that replace the present ones.
//!
//! Source: karpenter `pkg/apis/v1/nodepool.go`.

use crate::base::{Collect, VecMap};
use crate::config::selector::{KARPENTER_POOL_LABEL, LabelRequirement, Selector, SelectorOperator, ZONE_LABEL};
use crate::import::cluster::defaults::capacity::{NodeProvider, rough_memory, rough_millicores};
use crate::import::cluster::pool::NodePool;
use crate::import::cluster::readers::max_pods;
use crate::import::cluster::readers::nodes::selected_node_labels;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::output::basis::Basis;
use crate::import::output::tables::{UnsupportedField, ValueWithOrigin};
use crate::import::syntax::tree::YamlRef;

/// The domains of the labels that the kubelet, Karpenter or a cloud provider sets without a template. Estimate.
const BUILT_IN_LABEL_DOMAINS: [&str; 8] =
    ["kubernetes.io", "k8s.io", "k8s.aws", "amazonaws.com", "aws.com", "azure.com", "google.com", "gke.io"];
/// The subdomains of those in which only users set labels. Estimate.
const USER_LABEL_DOMAINS: [&str; 3] =
    ["node-role.kubernetes.io", "node-restriction.kubernetes.io", "feature.node.kubernetes.io"];
/// Labels in those domains that only the nodes of a managed node group have. Estimate.
const NODE_GROUP_LABELS: [&str; 2] = ["eks.amazonaws.com/nodegroup", "eks.amazonaws.com/capacityType"];
const CAPACITY_TYPE_LABEL: &str = "karpenter.sh/capacity-type";

fn requirements(node_pool: YamlRef<'_>) -> impl Iterator<Item = (&str, YamlRef<'_>)> {
    node_pool.items_at("spec.template.spec.requirements").filter_map(|at| Some((at.text_at("key")?, at)))
}

/// The values that the NodePool allows for a label, if it lists them.
fn allowed_values<'a>(node_pool: YamlRef<'a>, label: &str) -> Option<Vec<&'a str>> {
    let (_, at) = requirements(node_pool).find(|(key, at)| *key == label && at.text_at("operator") == Some("In"))?;
    Some(at.items_at("values").filter_map(YamlRef::text).collect_vec()).filter(|values| !values.is_empty())
}

/// The labels that a NodePool's requirements can give a node, each with its values if they are listed.
#[derive(Clone, Debug, Default)]
pub(crate) struct LabelChoices(VecMap<String, Option<Vec<String>>>);

impl LabelChoices {
    pub(super) fn read(node_pool: YamlRef<'_>) -> LabelChoices {
        let mut choices = VecMap::new();
        for (key, _) in requirements(node_pool).filter(|(_, at)| at.text_at("operator") != Some("DoesNotExist")) {
            let values = allowed_values(node_pool, key).map(|all| all.into_iter().map(str::to_owned).collect_vec());
            choices.insert(key.to_owned(), values);
        }
        LabelChoices(choices)
    }

    /// The labels that have only one possible value, apart from the zone.
    pub(crate) fn fixed(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().filter(|(key, _)| *key != ZONE_LABEL).filter_map(|(key, values)| match values.as_deref()? {
            [only] => Some((key.as_str(), only.as_str())),
            _ => None,
        })
    }

    /// Whether the requirements list several values for the rule's label, of which one satisfies it.
    pub(crate) fn offers(&self, rule: &LabelRequirement) -> bool {
        let has_several = self.0.get(&rule.key).and_then(Option::as_ref).is_some_and(|values| values.len() > 1);
        has_several && self.can_satisfy(rule)
    }

    /// Whether Karpenter may launch a node for a pod with this rule, about a label that the template does not set.
    /// Source: karpenter `pkg/scheduling/requirements.go`, `Compatible`.
    pub(crate) fn can_satisfy(&self, rule: &LabelRequirement) -> bool {
        match (self.0.get(&rule.key), &rule.operator) {
            (_, SelectorOperator::NotIn(_) | SelectorOperator::DoesNotExist) => true,
            (Some(Some(values)), SelectorOperator::In(wanted)) => wanted.iter().any(|it| values.contains(it)),
            (Some(_), _) => true,
            (None, _) => !is_custom_label(&rule.key) && !NODE_GROUP_LABELS.contains(&rule.key.as_str()),
        }
    }
}

/// The highest number that the NodePool allows for a label with one of these names, in any provider's domain.
fn upper_bound(node_pool: YamlRef<'_>, names: [&str; 2]) -> Option<u32> {
    let bound = |(_, at): (&str, YamlRef<'_>)| {
        let highest = at.items_at("values").filter_map(|it| it.text()?.parse::<u32>().ok()).max()?;
        match at.text_at("operator")? {
            "In" | "Lte" => Some(highest),
            "Lt" => highest.checked_sub(1),
            _ => None,
        }
    };
    let is_named = |key: &str| key.split_once('/').is_some_and(|(_, name)| names.contains(&name));
    requirements(node_pool).filter(|(key, _)| is_named(key)).filter_map(bound).min()
}

/// The most vCPUs that an EC2 instance of this size has, such as 8 for `2xlarge`. Estimate.
fn most_cores(size: &str) -> Option<u32> {
    match size {
        "nano" | "micro" | "small" | "medium" | "large" => Some(2),
        "xlarge" => Some(4),
        _ => Some(4 * u32::from(size.strip_suffix("xlarge")?.parse::<std::num::NonZeroU8>().ok()?.get())),
    }
}

/// Gives the pool the largest size that the requirements allow, and their zones.
pub(super) fn limit_size(pool: &mut NodePool, node_pool: YamlRef<'_>, provider: NodeProvider) {
    let types = allowed_values(node_pool, "node.kubernetes.io/instance-type").unwrap_or_default();
    let sizes: Option<Vec<_>> = types.iter().map(|name| Some(provider.allocatable(name, None)?.size)).collect();
    let sizes = sizes.unwrap_or_default();
    let names = allowed_values(node_pool, "karpenter.k8s.aws/instance-size").unwrap_or_default();
    let by_size = names.into_iter().map(most_cores).collect::<Option<Vec<_>>>().and_then(|all| all.into_iter().max());
    let cores = upper_bound(node_pool, ["instance-cpu", "sku-cpu"]).into_iter().chain(by_size).min();
    let cpu = cores.and_then(rough_millicores);
    let memory = upper_bound(node_pool, ["instance-memory", "sku-memory"]).and_then(rough_memory);
    let assumed = |size| {
        ValueWithOrigin::assumed(Basis::Derived, size, "the largest node that the NodePool's requirements allow")
    };
    pool.cpu = sizes.iter().map(|it| it.millicores).max().into_iter().chain(cpu).min().map(assumed);
    pool.memory = sizes.iter().map(|it| it.memory_mib).max().into_iter().chain(memory).min().map(assumed);
    pool.set_zones(allowed_values(node_pool, ZONE_LABEL).unwrap_or_default(), node_pool.location());
}

/// Reports a requirement that one of the pool's Nodes does not meet.
pub(super) fn report_excluded_nodes(pool: &mut NodePool, node_pool: YamlRef<'_>) {
    let excluded = requirements(node_pool).find_map(|(key, at)| {
        let mut values = pool.nodes.iter().flat_map(|node| &node.labels).filter(|(own, _)| own == key);
        let (_, value) = values.find(|(_, value)| !allows(at, key, value))?;
        let reason = format!(
            "the requirements of NodePool {} exclude Nodes with {key}={value}, so pods may not fit on their \
             replacements, which are simulated as identical",
            node_pool.text_at("metadata.name")?
        );
        Some(UnsupportedField::new("requirements", reason, at.location()))
    });
    if let Some(setting) = excluded {
        pool.report_unsimulated_setting(
            setting,
            "change the requirements in a step of their own, and export the Nodes again",
        );
    }
}

/// Each NodePool whose Nodes have custom labels that it does not define, with the keys of those that pods select.
/// Karpenter launches no node for such a pod, even if an agent would add the label later. DaemonSets do not count,
/// because they need no node of their own. Source: karpenter `pkg/scheduling/requirements.go`, `Compatible`.
pub(crate) fn dropped_labels<'a>(objects: &[Object<'a>]) -> Vec<(Object<'a>, Vec<String>)> {
    let has_template = |it: &&Object<'_>| it.kind == Kind::KarpenterNodePool && it.yaml.get("spec.template").is_some();
    let node_pools = objects.iter().filter(has_template).collect_vec();
    if node_pools.is_empty() {
        return Vec::new();
    }
    let is_daemon = |it: &Object<'_>| {
        it.kind == Kind::DaemonSet || it.owner_kind_and_name().is_some_and(|(kind, _)| kind == "DaemonSet")
    };
    // An old ReplicaSet has the selector of an earlier revision.
    let is_revision = |it: &Object<'_>| it.kind == Kind::ReplicaSet && it.owner_kind_and_name().is_some();
    let selected = selected_node_labels(objects.iter().copied().filter(|it| !is_daemon(it) && !is_revision(it)));
    let nodes = objects.iter().filter(|it| it.kind == Kind::Node).collect_vec();
    let dropped = |node_pool: &Object<'a>| {
        let (at, own) = (node_pool.yaml, |node: &Object<'_>| node.label(KARPENTER_POOL_LABEL) == Some(node_pool.name));
        let labels = at.entries_at("spec.template.metadata.labels");
        let defined = labels.chain(requirements(at)).map(|(key, _)| key).collect_set();
        let lacking = selected.iter().filter(|key| is_custom_label(key) && !defined.contains(key.as_str()));
        let keys =
            lacking.filter(|key| nodes.iter().any(|it| own(it) && it.label(key).is_some())).cloned().collect_vec();
        (!keys.is_empty()).then_some((*node_pool, keys))
    };
    node_pools.into_iter().filter_map(dropped).collect_vec()
}

fn is_custom_label(key: &str) -> bool {
    let Some((domain, _)) = key.split_once('/') else { return true };
    let is_within = |parent: &&str| domain.strip_suffix(parent).is_some_and(|it| it.is_empty() || it.ends_with('.'));
    USER_LABEL_DOMAINS.iter().any(is_within)
        || !domain.starts_with("karpenter.") && !BUILT_IN_LABEL_DOMAINS.iter().any(is_within)
}

/// The kubelet's `maxPods` in the NodePool or its node class.
pub(super) fn max_pods(node_pool: YamlRef<'_>, objects: &[Object<'_>]) -> Option<ValueWithOrigin<u32>> {
    let reference = ["kind", "name"].map(|key| node_pool.get("spec.template.spec.nodeClassRef")?.text_at(key));
    let class = objects.iter().find(|it| [Some(it.kind_name), Some(it.name)] == reference).map(|it| it.yaml);
    let of_class = || max_pods::in_fields(class?, &["spec.kubelet.maxPods", "spec.maxPods", "spec.userData"]);
    max_pods::in_fields(node_pool, &["spec.template.spec.kubelet.maxPods"]).or_else(of_class)
}

fn allows(requirement: YamlRef<'_>, key: &str, value: &str) -> bool {
    let number = |text: &str| text.parse::<i64>().ok();
    let bound = requirement.items_at("values").find_map(|it| number(it.text()?));
    match requirement.text_at("operator") {
        Some("Gte") => number(value) >= bound,
        Some("Lte") => number(value) <= bound,
        Some(_) | None => {
            let mut selector = Selector::default();
            selector.add_match_expressions(std::iter::once(requirement));
            selector.fits(&[(key, value)])
        }
    }
}

/// Reports the parts of the template that keep Karpenter from replacing the pool's nodes.
pub(super) fn report_blockers(pool: &mut NodePool, node_pool: YamlRef<'_>, objects: &[Object<'_>]) {
    let name = node_pool.text_at("metadata.name").unwrap_or_default();
    let mut annotations = node_pool.entries_at("spec.template.metadata.annotations");
    let protection = annotations.find(|(key, at)| *key == "karpenter.sh/do-not-disrupt" && at.text() == Some("true"));
    // The annotations of Nodes in the input are simulated.
    if let Some((key, at)) = protection.filter(|_| pool.nodes.is_empty()) {
        let reason = format!("NodePool {name} annotates its nodes with {key}, so Karpenter would not replace them");
        let fix = "remove the annotation from the NodePool and its Nodes, or add the Nodes to the input";
        pool.report_unsimulated_setting(UnsupportedField::new("do-not-disrupt", reason, at.location()), fix);
    }
    let Some(at) = node_pool.get("spec.template.spec.nodeClassRef") else { return };
    let Some((kind, class)) = at.text_at("kind").zip(at.text_at("name")) else { return };
    let mut classes = objects.iter().filter(|it| it.kind_name == kind).peekable();
    // EKS Auto Mode provides its default NodeClass.
    let is_built_in = (kind, class) == ("NodeClass", "default");
    if !is_built_in && classes.peek().is_some() && classes.all(|it| it.name != class) {
        let reason = format!(
            "NodePool {name} refers to {kind} {class}, which is not among those in the input; without it, Karpenter \
             cannot launch replacement nodes"
        );
        let fix = format!("correct the name, or add the {kind} to the input");
        pool.report_unsimulated_setting(UnsupportedField::new("nodeClassRef", reason, at.location()), &fix);
    }
}

/// The requirement that lets Karpenter launch Spot Instances.
pub(super) fn spot_capacity(node_pool: YamlRef<'_>) -> Option<UnsupportedField> {
    let is_capacity =
        |(key, at): &(&str, YamlRef<'_>)| *key == CAPACITY_TYPE_LABEL && at.text_at("operator") == Some("In");
    let (_, requirement) = requirements(node_pool).find(is_capacity)?;
    let spot = requirement.items_at("values").find(|value| value.text() == Some("spot"))?;
    let reason = "Spot Instances can be interrupted at any time; to add such a fault, see `rollproof list faults`";
    Some(UnsupportedField::new("spot", reason, spot.location()))
}
