//! The ClusterClass from which a Cluster's topology takes its defaults and templates.
//! Source: cluster-api `api/core/v1beta2/clusterclass_types.go`, and `clusterclass-quick-start.yaml` for v1beta1.

use crate::base::first_some;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::syntax::tree::YamlRef;

/// The parts of a worker class that have a template.
pub(in crate::import::cluster) const BOOTSTRAP: &str = "bootstrap";
pub(in crate::import::cluster) const INFRASTRUCTURE: &str = "infrastructure";

#[derive(Clone, Copy)]
pub(in crate::import::cluster) struct Class<'a> {
    pub(in crate::import::cluster) object: Object<'a>,
    pub(super) topology: YamlRef<'a>,
}

/// What a class has as the template of one of its parts.
#[derive(Clone, Copy)]
pub(in crate::import::cluster) enum Template<'a> {
    Found(Object<'a>),
    /// A reference to a template that is not in the input.
    Missing(YamlRef<'a>),
    Unstated,
}

impl<'a> Template<'a> {
    /// The template that `reference`, a field of `owner`, names.
    pub(super) fn referenced(reference: Option<YamlRef<'a>>, owner: &Object<'_>, objects: &[Object<'a>]) -> Self {
        let Some(reference) = reference else { return Template::Unstated };
        find_template(reference, owner, objects).map_or(Template::Missing(reference), Template::Found)
    }

    pub(super) fn kind(self) -> Option<&'a str> {
        match self {
            Template::Found(template) => Some(template.kind_name),
            Template::Missing(reference) => reference.text_at("kind"),
            Template::Unstated => None,
        }
    }

    pub(in crate::import::cluster) const fn found(self) -> Option<Object<'a>> {
        match self {
            Template::Found(template) => Some(template),
            Template::Missing(_) | Template::Unstated => None,
        }
    }
}

/// The template that `reference`, a field of `owner`, names.
pub(in crate::import::cluster) fn find_template<'a>(
    reference: YamlRef<'_>,
    owner: &Object<'_>,
    objects: &[Object<'a>],
) -> Option<Object<'a>> {
    let kind = reference.text_at("kind")?;
    let name = reference.text_at("name")?;
    let namespace = reference.text_at("namespace").or(owner.yaml.text_at("metadata.namespace"));
    let mut named =
        objects.iter().filter(|it| it.kind == Kind::MachineTemplate && it.kind_name == kind && it.name == name);
    named.find(|it| may_be_in(it, namespace)).copied()
}

/// A manifest without a namespace can be applied to any.
pub(super) fn may_be_in(object: &Object<'_>, namespace: Option<&str>) -> bool {
    object.yaml.text_at("metadata.namespace").zip(namespace).is_none_or(|(own, wanted)| own == wanted)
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
            it.kind_name == "ClusterClass" && it.name == class_name(topology) && may_be_in(it, namespace)
        };
        Some(Class { object: *objects.iter().find(is_meant)?, topology })
    }

    /// The entries of the topology's `machineDeployments`.
    pub(in crate::import::cluster) fn groups(self) -> impl Iterator<Item = YamlRef<'a>> {
        self.topology.items_at("workers.machineDeployments")
    }

    pub(in crate::import::cluster) fn control_plane(self, objects: &[Object<'a>]) -> Template<'a> {
        self.template(self.object.yaml.get("spec.controlPlane"), objects)
    }

    /// The template of the control plane's machines.
    pub(super) fn plane_machines(self, objects: &[Object<'a>]) -> Template<'a> {
        self.template(self.object.yaml.get("spec.controlPlane.machineInfrastructure"), objects)
    }

    /// Whether a patch may change the templates of this kind.
    pub(super) fn may_patch(self, kind: &str) -> bool {
        let selects = |definition: YamlRef<'_>| definition.text_at("selector.kind") == Some(kind);
        let mut patches = self.object.yaml.items_at("spec.patches");
        patches.any(|patch| patch.field("external").is_some() || patch.items_at("definitions").any(selects))
    }

    /// The template for `part` of one of the [`Class::groups`], in v1beta2 or v1beta1.
    pub(in crate::import::cluster) fn worker(
        self,
        group: YamlRef<'_>,
        part: &str,
        objects: &[Object<'a>],
    ) -> Template<'a> {
        let part = self.defaults(group).and_then(|it| it.field(part).or_else(|| it.field("template")?.field(part)));
        self.template(part, objects)
    }

    fn template(self, part: Option<YamlRef<'a>>, objects: &[Object<'a>]) -> Template<'a> {
        let Some(part) = part else { return Template::Unstated };
        let reference = part.field("templateRef").or(part.field("ref"));
        if reference.is_some() {
            return Template::referenced(reference, &self.object, objects);
        }
        let Some(yaml) = part.field("template") else { return Template::Unstated };
        let api_version = yaml.text_at("apiVersion").unwrap_or_default();
        let kind_name = yaml.text_at("kind").unwrap_or_default();
        Template::Found(Object { api_version, kind_name, yaml, ..self.object })
    }

    /// The defaults for one of the [`Class::groups`].
    pub(in crate::import::cluster) fn defaults(self, group: YamlRef<'_>) -> Option<YamlRef<'a>> {
        let mut classes = self.object.yaml.items_at("spec.workers.machineDeployments");
        classes.find(|it| it.text_at("class") == group.text_at("class"))
    }

    pub(super) fn health_check(self) -> Option<YamlRef<'a>> {
        let parts = self.object.yaml.items_at("spec.workers.machineDeployments");
        let mut parts = parts.chain(self.object.yaml.get("spec.controlPlane"));
        parts.find_map(|it| it.field("healthCheck").or(it.field("machineHealthCheck")))
    }
}
