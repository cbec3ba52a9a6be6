//! Kubernetes objects: extracts them from documents and lists, classifies, filters and indexes them.

pub(crate) mod kinds;
pub(super) mod lookup;
pub(super) mod pool_change;
pub(super) mod selector;
pub(super) mod unmodelled;

use std::borrow::Cow;

use super::syntax::pattern::GlobPattern;
use super::syntax::tree::{Document, YamlNode, YamlRef, YamlValue};
use crate::base::{Collect, DynSort};
use crate::config::selector::Selector;
use kinds::Kind;

/// A Kubernetes object, or a tool's configuration with the same `apiVersion` and `kind` header.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Object<'a> {
    pub(crate) kind: Kind,
    pub(crate) api_version: &'a str,
    /// The `kind` field, spelled as in the manifest.
    pub(crate) kind_name: &'a str,
    pub(crate) name: &'a str,
    /// `metadata.namespace`, or `default` if the manifest has none.
    pub(crate) namespace: &'a str,
    pub(crate) yaml: YamlRef<'a>,
}

impl<'a> Object<'a> {
    /// The API group; empty for the core group.
    pub(crate) fn api_group(&self) -> &'a str {
        self.api_version.rsplit_once('/').map_or("", |(group, _)| group)
    }

    /// `KIND.GROUP`, or only the kind in the core group.
    pub(super) fn qualified_kind(&self) -> String {
        format!("{}.{}", self.kind_name, self.api_group()).trim_end_matches('.').to_owned()
    }

    /// The kind and name for messages, such as `Deployment shop/web`.
    pub(crate) fn display_name(&self) -> String {
        match self.yaml.text_at("metadata.namespace") {
            Some(namespace) => format!("{} {namespace}/{}", self.kind_name, self.name),
            None => format!("{} {}", self.kind_name, self.name).trim_end().to_owned(),
        }
    }

    /// The key that two definitions of the same object share.
    pub(crate) fn identity(&self) -> ObjectId<'a> {
        let Object { namespace, kind, kind_name, name, .. } = *self;
        let api_group_or_kops_cluster = if kind == Kind::KopsInstanceGroup {
            // Include the kOps cluster in the identity, because different clusters reuse instance group names.
            self.label("kops.k8s.io/cluster").unwrap_or_default()
        } else if matches!(kind, Kind::Other | Kind::KnownCustomResource | Kind::Irrelevant | Kind::RoutingConfig)
            || kind_name == kinds::INGRESS_ROUTE
        {
            // Include the API group in the identity, because unrelated groups reuse kind names such as `Cluster`.
            self.api_group()
        } else {
            ""
        };
        ObjectId { namespace, kind, kind_name, name, api_group_or_kops_cluster }
    }

    /// Tells this definition of the object from any other. Valid only while the input's documents are unchanged.
    pub(crate) fn definition(&self) -> Definition {
        Definition::of(self.yaml.node)
    }

    pub(crate) fn is_exported_from_cluster(&self) -> bool {
        self.yaml.get("metadata.uid").is_some()
    }

    pub(crate) fn labels(&self) -> Labels<'a> {
        labels_at(self.yaml, "metadata.labels")
    }

    pub(super) fn label(&self, key: &str) -> Option<&'a str> {
        self.yaml.get("metadata.labels")?.field(key)?.text()
    }

    pub(crate) fn annotation(&self, name: &str) -> Option<&'a str> {
        self.yaml.get("metadata.annotations")?.field(name)?.text()
    }

    /// Returns the kind and name of the first owner reference.
    pub(crate) fn owner_kind_and_name(&self) -> Option<(&'a str, &'a str)> {
        let owner = self.yaml.items_at("metadata.ownerReferences").next()?;
        Some((owner.text_at("kind")?, owner.text_at("name")?))
    }
}

/// Identifies an object. The field order defines the order of objects in a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ObjectId<'a> {
    namespace: &'a str,
    kind: Kind,
    kind_name: &'a str,
    name: &'a str,
    api_group_or_kops_cluster: &'a str,
}

/// The address of an object's YAML. Its order is arbitrary, so use it only for look-ups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Definition(usize);

impl Definition {
    pub(super) fn of(node: &YamlNode) -> Definition {
        Definition(std::ptr::from_ref(node).addr())
    }
}

/// Whether the input has pods of a live cluster. If so, an unresolved reference of an exported object is dangling.
pub(super) fn has_live_pods(objects: &[Object<'_>]) -> bool {
    objects.iter().any(|object| object.kind == Kind::Pod && object.yaml.get("status.phase").is_some())
}

/// Label keys and values, in file order.
pub(crate) type Labels<'a> = Vec<(&'a str, &'a str)>;

pub(crate) fn labels_at<'a>(yaml: YamlRef<'a>, path: &str) -> Labels<'a> {
    yaml.entries_at(path).map(|(key, value)| (key, value.text().unwrap_or_default())).collect_vec()
}

/// Filters that select the objects to import, as `--namespace`, `--selector` and `--exclude` do.
///
/// ```
/// use rollproof::{ImportOptions, ObjectFilter, Scenario};
///
/// let filter = ObjectFilter {
///     namespaces: vec!["shop".to_owned()],
///     selector: Some("tier!=cache".parse()?),
///     exclude: vec!["*/tests/*".parse()?],
/// };
/// let options = ImportOptions { filter, ..Default::default() };
/// let scenario = Scenario::from_manifests(&["scenarios/shop-fixed"], &options)?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, Default)]
pub struct ObjectFilter {
    /// The namespaces to import, or empty for all. Cluster-scoped objects are always imported.
    pub namespaces: Vec<String>,
    /// Imports only the workloads whose labels match, like `kubectl --selector`.
    pub selector: Option<Selector>,
    /// Skips the objects whose file name, namespace or `NAMESPACE/NAME` matches one of these patterns.
    pub exclude: Vec<GlobPattern>,
}

/// Adds objects that a controller would create to those of the input, in the same order as [`filtered_sorted_objects`].
pub(super) fn with_generated<'o, 'a>(
    objects: &'o [Object<'a>],
    mut generated: Vec<Object<'a>>,
) -> Cow<'o, [Object<'a>]> {
    if generated.is_empty() {
        return Cow::Borrowed(objects);
    }
    generated.extend(objects);
    generated.dyn_sort_by_key(Object::identity);
    Cow::Owned(generated)
}

/// Whether a workload's pod template has no containers, as is typical of a kustomize patch.
pub(super) fn template_lacks_containers(object: &Object<'_>) -> bool {
    let templated = is_workload_kind(object.kind) && object.kind != Kind::Pod;
    templated && object.yaml.items_at("spec.template.spec.containers").next().is_none()
}

impl ObjectFilter {
    pub(super) fn includes_object(&self, object: &Object<'_>, file: &str) -> bool {
        let named = format!("{}/{}", object.namespace, object.name);
        let excluded = |pattern: &GlobPattern| {
            [file, object.namespace, &named].iter().any(|text| pattern.fits(text)) || pattern.fits_path(file)
        };
        // If an object has neither `spec` nor a namespace, its file may be truncated. Keep the object despite the
        // namespace filter, so that the truncation is reported.
        let has_default_namespace = is_namespaced(object.kind) && object.yaml.field("spec").is_some();
        let fits_namespace = object.yaml.text_at("metadata.namespace").is_none() && !has_default_namespace
            || self.namespaces.is_empty()
            || self.namespaces.iter().any(|name| name == object.namespace);
        let selects = |selector: &Selector| !is_workload_kind(object.kind) || selector.fits(&object.labels());
        fits_namespace && self.selector.as_ref().is_none_or(selects) && !self.exclude.iter().any(excluded)
    }
}

/// Whether objects of this kind are pods or have a pod template.
pub(crate) const fn is_workload_kind(kind: Kind) -> bool {
    matches!(kind, Kind::Deployment | Kind::ReplicaSet | Kind::StatefulSet | Kind::DaemonSet | Kind::Job | Kind::Pod)
}

const fn is_namespaced(kind: Kind) -> bool {
    is_workload_kind(kind)
        || matches!(kind, Kind::Pdb | Kind::Service | Kind::Ingress | Kind::Route | Kind::Hpa | Kind::Pvc)
}

/// The `apiVersion` and `kind` that a typed list such as `PodList` gives to its items.
type ListItemType<'a> = Option<(&'a str, &'a str)>;

#[derive(Debug, Default)]
pub(crate) struct FlattenedObjects<'a> {
    pub(crate) objects: Vec<Object<'a>>,
    /// Documents and list items that lack an `apiVersion` or a `kind`.
    pub(super) untyped_documents: Vec<YamlRef<'a>>,
    has_list: bool,
}

impl<'a> FlattenedObjects<'a> {
    pub(crate) fn from_documents(documents: &'a [Document]) -> FlattenedObjects<'a> {
        let mut all = FlattenedObjects::default();
        for Document { file_index: file, node } in documents {
            all.add_object_or_list(YamlRef { file_index: *file, node }, None);
        }
        all
    }

    /// Whether the documents contain an object or a list of objects, which may be empty.
    pub(super) fn has_object_or_list(&self) -> bool {
        self.has_list || !self.objects.is_empty()
    }

    fn add_object_or_list(&mut self, yaml: YamlRef<'a>, list_item_type: ListItemType<'a>) {
        if let YamlValue::List(_) = yaml.node.value {
            let items = yaml.list_items().filter(|item| item.text().is_none());
            return items.for_each(|item| self.add_object_or_list(item, list_item_type));
        }
        let (api_version, kind_name) = (yaml.text_at("apiVersion"), yaml.text_at("kind"));
        if let Some(item_kind) = kind_name.and_then(|kind_name| kind_name.strip_suffix("List"))
            && yaml.node.child("items").is_some()
        {
            self.has_list = true;
            let list_item_type =
                api_version.filter(|_| !item_kind.is_empty()).map(|api_version| (api_version, item_kind));
            return yaml.items_at("items").for_each(|item| self.add_object_or_list(item, list_item_type));
        }
        let (item_api_version, item_kind_name) = list_item_type.unzip();
        let header = api_version.or(item_api_version).zip(kind_name.or(item_kind_name));
        let Some((api_version, kind_name)) = header.or_else(|| type_from_self_link(yaml)) else {
            // Old kubectl versions print a list as `items` without `apiVersion` and `kind`. A list that lacks only
            // `kind` is truncated, because kubectl prints `kind: List` last.
            match api_version.is_none() && kind_name.is_none() && yaml.field("items").is_some() {
                true => yaml.items_at("items").for_each(|item| self.add_object_or_list(item, None)),
                false => self.untyped_documents.push(yaml),
            }
            return;
        };
        let group = api_version.rsplit_once('/').map_or("", |(group, _)| group);
        let name = yaml.text_at("metadata.name").unwrap_or_default();
        let namespace = yaml.text_at("metadata.namespace").unwrap_or("default");
        let kind = Kind::classify(group, kind_name);
        self.objects.push(Object { kind, api_version, kind_name, name, namespace, yaml });
    }
}

/// Derives `apiVersion` and `kind` from a `selfLink` such as `/apis/apps/v1/namespaces/default/deployments/web`.
fn type_from_self_link<'a>(yaml: YamlRef<'a>) -> Option<(&'a str, &'a str)> {
    const KIND_BY_PLURAL_RESOURCE_NAME: [(&str, &str); 9] = [
        ("nodes", "Node"),
        ("pods", "Pod"),
        ("services", "Service"),
        ("deployments", "Deployment"),
        ("daemonsets", "DaemonSet"),
        ("replicasets", "ReplicaSet"),
        ("statefulsets", "StatefulSet"),
        ("replicationcontrollers", "ReplicationController"),
        ("poddisruptionbudgets", "PodDisruptionBudget"),
    ];
    let link = yaml.text_at("metadata.selfLink")?;
    let path = link.strip_prefix("/apis/").or_else(|| link.strip_prefix("/api/"))?;
    let plural = path.rsplit('/').nth(1)?;
    let &(_, kind) = KIND_BY_PLURAL_RESOURCE_NAME.iter().find(|(name, _)| *name == plural)?;
    let end = path.find("/namespaces/").or_else(|| path.match_indices('/').rev().nth(1).map(|(at, _)| at))?;
    Some((&path[..end], kind))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::import::sources::files::InputFiles;
    use crate::import::sources::read::filtered_sorted_objects;

    fn summarize_parsed_objects(yaml: &str) -> Vec<String> {
        let files = InputFiles::of_text("all.yaml", yaml).expect("the YAML is valid");
        let all = filtered_sorted_objects(&files, &ObjectFilter::default());
        all.iter().map(|object| format!("{:?} {}/{}", object.kind, object.namespace, object.name)).collect()
    }

    #[test]
    fn lists_are_flattened_whether_or_not_their_items_have_a_kind() {
        let typed = "kind: DeploymentList\napiVersion: apps/v1\nitems: [{metadata: {name: b, namespace: x}}, {metadata: {name: a}}]";
        assert_eq!(summarize_parsed_objects(typed), ["Deployment default/a", "Deployment x/b"]);
        let mixed =
            "kind: List\nitems: [{kind: Pod, apiVersion: v1, metadata: {name: p}}]\n---\nkind: PodList\nitems: null\n";
        assert_eq!(summarize_parsed_objects(mixed), ["Pod default/p"]);
        let old = "metadata: {selfLink: /api/v1/pods}\nItems: [{name: m, selfLink: /api/v1/nodes/m, Spec: {}}, \
                   {name: d, namespace: x, selfLink: /apis/apps/v1/namespaces/x/deployments/d, Spec: {}}]";
        assert_eq!(summarize_parsed_objects(old), ["Node default/m", "Deployment x/d"]);
    }
}
