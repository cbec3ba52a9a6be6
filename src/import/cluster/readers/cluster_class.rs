//! The ClusterClass from which a Cluster's topology takes its defaults and templates.
//! Source: cluster-api `api/core/v1beta2/clusterclass_types.go`, and `clusterclass-quick-start.yaml` for v1beta1.

use crate::base::first_some;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::syntax::tree::YamlRef;

/// Parts of the lower-case names of the simulated fields and flags that a patch can set. An estimate.
const SIMULATED_WORDS: [&str; 14] = [
    "draintimeout",
    "election-timeout",
    "exclude-node-draining",
    "heartbeat-interval",
    "leader-elect",
    "max-pods",
    "maxpods",
    "node-labels",
    "node-monitor",
    "nodelabels",
    "rollout",
    "shutdown-",
    "taints",
    "toleration-seconds",
];

#[derive(Clone, Copy)]
pub(in crate::import::cluster) struct Class<'a> {
    pub(in crate::import::cluster) object: Object<'a>,
    topology: YamlRef<'a>,
}

/// The template that `reference` names.
pub(in crate::import::cluster) fn find_template<'a>(
    reference: YamlRef<'_>,
    objects: &[Object<'a>],
) -> Option<Object<'a>> {
    let kind = reference.text_at("kind")?;
    let name = reference.text_at("name")?;
    objects.iter().find(|it| it.kind == Kind::MachineTemplate && it.kind_name == kind && it.name == name).copied()
}

/// The reference to the template for `part`, in v1beta2 or v1beta1.
pub(super) fn reference<'a>(parent: YamlRef<'a>, part: &str) -> Option<YamlRef<'a>> {
    let part = parent.field(part).or_else(|| parent.field("template")?.field(part))?;
    part.field("templateRef").or(part.field("ref"))
}

pub(in crate::import::cluster) fn class_name(topology: YamlRef<'_>) -> &str {
    first_some([topology.text_at("class"), topology.text_at("classRef.name")]).unwrap_or_default()
}

impl<'a> Class<'a> {
    /// `None` also if the input has the objects that Cluster API generated from the class, which are read instead.
    pub(in crate::import::cluster) fn of(cluster: &Object<'a>, objects: &[Object<'a>]) -> Option<Class<'a>> {
        let topology = cluster.yaml.get("spec.topology")?;
        if objects.iter().any(|it| it.kind == Kind::CapiMachineGroup) {
            return None;
        }
        let stated = topology.text_at("classNamespace").or(topology.text_at("classRef.namespace"));
        let namespace = stated.or(cluster.yaml.text_at("metadata.namespace"));
        let is_meant = |it: &&Object<'a>| {
            it.kind_name == "ClusterClass"
                && it.name == class_name(topology)
                && it.yaml.text_at("metadata.namespace").zip(namespace).is_none_or(|(own, wanted)| own == wanted)
        };
        Some(Class { object: *objects.iter().find(is_meant)?, topology })
    }

    /// The reference to the control plane's template.
    pub(in crate::import::cluster) fn control_plane(self) -> Option<YamlRef<'a>> {
        reference(self.object.yaml.field("spec")?, "controlPlane")
    }

    /// The defaults for an entry of the topology's `machineDeployments`.
    pub(in crate::import::cluster) fn defaults(self, group: YamlRef<'_>) -> Option<YamlRef<'a>> {
        let mut classes = self.object.yaml.items_at("spec.workers.machineDeployments");
        classes.find(|it| it.text_at("class") == group.text_at("class"))
    }

    pub(super) fn health_check(self) -> Option<YamlRef<'a>> {
        let parts = self.object.yaml.items_at("spec.workers.machineDeployments");
        let mut parts = parts.chain(self.object.yaml.get("spec.controlPlane"));
        parts.find_map(|it| it.field("healthCheck").or(it.field("machineHealthCheck")))
    }

    /// The value at the dotted `path` of a group's `template`, after the patches. `None` also if a Go template, a
    /// condition or a variable's default decides it. The parser drops the schema that has the default.
    pub(super) fn patched(self, group: YamlRef<'a>, template: &Object<'a>, path: &str) -> Option<YamlRef<'a>> {
        let pointer = format!("/{}", path.replace('.', "/"));
        let selects = |definition: &YamlRef<'_>| {
            let mut classes = definition.items_at("selector.matchResources.machineDeploymentClass.names");
            definition.text_at("selector.kind") == Some(template.kind_name)
                && classes.any(|it| it.text() == Some("*") || it.text() == group.text_at("class"))
        };
        let mut value = template.yaml.get(path);
        for patch in self.object.yaml.items_at("spec.patches") {
            let operations = patch.items_at("definitions").filter(selects).flat_map(|it| it.items_at("jsonPatches"));
            for operation in operations.filter(|it| it.text_at("path") == Some(&pointer)) {
                let variable = operation.text_at("valueFrom.variable").and_then(|name| self.variable(group, name));
                value = operation.field("value").or(variable).filter(|_| patch.field("enabledIf").is_none());
            }
        }
        value
    }

    /// The value that the topology gives a variable for `group`. `path` may lead into an object.
    fn variable(self, group: YamlRef<'a>, path: &str) -> Option<YamlRef<'a>> {
        let (name, inner) = path.split_once('.').unzip();
        let is_named = |it: &YamlRef<'_>| it.text_at("name") == Some(name.unwrap_or(path));
        let mut stated = group.items_at("variables.overrides").chain(self.topology.items_at("variables"));
        let value = stated.find(is_named)?.field("value")?;
        inner.map_or(Some(value), |inner| value.get(inner))
    }

    /// The name of a patch that may change what is simulated, other than a machine type.
    pub(in crate::import::cluster) fn unapplied_patch(self) -> Option<&'a str> {
        let groups = self.topology.items_at("workers.machineDeployments");
        let overrides = groups.flat_map(|it| it.items_at("variables.overrides"));
        let has_such_variable = self.topology.items_at("variables").chain(overrides).any(mentions_simulated);
        let matters = |patch: &YamlRef<'_>| {
            has_such_variable
                || patch.field("external").is_some()
                || patch.items_at("definitions").any(mentions_simulated)
        };
        self.object.yaml.items_at("spec.patches").find(matters).map(|it| it.text_at("name").unwrap_or_default())
    }
}

fn mentions_simulated(yaml: YamlRef<'_>) -> bool {
    let is_simulated = |text: &str| SIMULATED_WORDS.iter().any(|word| text.to_ascii_lowercase().contains(word));
    yaml.text().is_some_and(is_simulated)
        || yaml.list_items().any(mentions_simulated)
        || yaml.map_entries().any(|(key, value)| is_simulated(key) || mentions_simulated(value))
}
