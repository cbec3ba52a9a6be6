//! Generates the objects that an operator would create for a custom resource, because a user's manifests lack them.

use super::expression::{ExprValue, ExprVariables, Expression};
use super::manifest::{self, YamlTemplate};
use super::query::{NamedObjectQueries, ObjectQuery};
use super::{ProductProfile, ProductProfiles};
use crate::base::{Collect, DynSort, VecMap, VecSet};
use crate::config::selector::Selector;
use crate::config::{Diagnostic, InputLocation, Item, Reader, Sources, TextSpan, code};
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::objects::{FlattenedObjects, Labels, Object, is_workload_kind, labels_at};
use crate::import::syntax::tree::{Document, YamlNode, YamlValue};

/// The objects that an operator creates for a custom resource: a `[[creates]]` table of a profile file.
#[derive(Clone, Debug)]
pub(super) struct OperatorCreatedObjectsRule {
    /// Queries for the owner objects, such as custom resources, for which the operator creates objects.
    pub(super) owner_queries: Vec<ObjectQuery>,
    /// Selects a list in the custom resource. If set, the manifest is generated once per item.
    for_each_item: Option<Expression>,
    lookups: NamedObjectQueries,
    manifest: Vec<YamlTemplate>,
}

impl OperatorCreatedObjectsRule {
    pub(super) fn parse(mut reader: Reader<'_>, sources: &Sources) -> OperatorCreatedObjectsRule {
        let from = ObjectQuery::parse_all(&reader.required("from"));
        let mut names = Vec::new();
        let lookups = NamedObjectQueries::parse(&reader.optional("lookup"), &mut names);
        let each = reader.optional("each");
        let parsed = each.string().map(|text| Expression::parse(text, &names));
        let each = parsed.and_then(|parsed| parsed.map_or_else(|problem| each.report_invalid(&problem), Some));
        names.extend(each.as_ref().map(|_| "item"));
        let (text, mut mistakes) = (reader.required("manifest"), Vec::new());
        let manifest = manifest::parse_manifest_template(text.string().unwrap_or_default(), &names, &mut mistakes);
        for mistake in mistakes {
            let place = locate_line_in_toml_string(&text, mistake.line, sources);
            let message = format!("`{}`: {}", text.path(), mistake.message);
            reader.problems().report(Diagnostic::error(code::VALUE, message, place));
        }
        reader.finish();
        OperatorCreatedObjectsRule { owner_queries: from, for_each_item: each, lookups, manifest }
    }

    fn build_owned_objects<'a>(&self, owner: &Object<'a>, index: &ObjectIndex<'a>) -> Vec<Document> {
        let mut scope = ExprVariables { object: Some(owner.yaml), ..ExprVariables::default() };
        self.lookups.bind_results_as_variables(&mut scope, index, Some(owner.namespace));
        let items: Vec<Option<ExprValue<'_>>> = match self.for_each_item.as_ref().map(|each| each.evaluate(&scope)) {
            None => vec![None],
            Some(Some(ExprValue::Node(list))) => {
                list.list_items().map(|item| Some(ExprValue::Node(item))).collect_vec()
            }
            Some(Some(ExprValue::Text { .. }) | None) => Vec::new(),
        };
        let mut documents = Vec::new();
        for item in items {
            scope.define_variable("item", item);
            let nodes =
                self.manifest.iter().filter_map(|template| template.evaluate_to_yaml(&scope, owner.yaml.location()));
            let file_index = owner.yaml.file_index;
            documents.extend(nodes.map(|node| Document { file_index, node: with_owner_reference(node, owner) }));
        }
        documents
    }
}

/// The source position of line `line` of the multi-line TOML string `text`, or else that of the string.
fn locate_line_in_toml_string(text: &Item<'_>, line: u32, sources: &Sources) -> InputLocation {
    let InputLocation::At(source, span) = text.place() else { return text.place() };
    let written = sources.text(source).get(span.start..span.end).unwrap_or_default();
    // TOML drops a line break directly after a multi-line string's opening quotes, so add it back to the line count.
    let dropped_line_breaks = usize::from(written.lines().next().is_some_and(|first| first.len() == "'''".len()));
    let start =
        (line as usize + dropped_line_breaks).checked_sub(2).and_then(|breaks| written.match_indices('\n').nth(breaks));
    start.map_or(text.place(), |(at, _)| {
        InputLocation::At(source, TextSpan::new(span.start + at + 1, span.start + at + 1))
    })
}

/// Puts an object into its owner's namespace and adds the owner reference, as the operator does.
fn with_owner_reference(mut node: YamlNode, owner: &Object<'_>) -> YamlNode {
    let line = node.line;
    let text = |text: &str| YamlNode::string(text, line);
    let reference = [("apiVersion", owner.api_version), ("kind", owner.kind_name), ("name", owner.name)];
    let reference = YamlValue::Map(reference.iter().map(|(key, value)| ((*key).into(), text(value))).collect_vec());
    let references = YamlNode { line, value: YamlValue::List(vec![YamlNode { line, value: reference }]) };
    if let YamlValue::Map(fields) = &mut node.value
        && let Some((_, metadata)) = fields.iter_mut().find(|(key, _)| &**key == "metadata")
        && let YamlValue::Map(metadata) = &mut metadata.value
    {
        metadata
            .extend(owner.yaml.text_at("metadata.namespace").map(|namespace| ("namespace".into(), text(namespace))));
        metadata.push(("ownerReferences".into(), references));
    }
    node
}

struct InputPodsByNamespace<'a>(VecMap<&'a str, Vec<(Kind, Labels<'a>)>>);

impl<'a> InputPodsByNamespace<'a> {
    fn new(objects: &[Object<'a>], namespaces: &VecSet<&str>) -> InputPodsByNamespace<'a> {
        let mut all: VecMap<&str, Vec<_>> = VecMap::new();
        // A Job's pods finish, so they cannot stand in for a workload that an operator creates.
        let workloads = objects.iter().filter(|it| is_workload_kind(it.kind) && it.kind != Kind::Job);
        for object in workloads.filter(|it| namespaces.contains(it.namespace)) {
            let path = if object.kind == Kind::Pod { "metadata.labels" } else { "spec.template.metadata.labels" };
            all.entry(object.namespace).or_default().push((object.kind, labels_at(object.yaml, path)));
        }
        InputPodsByNamespace(all)
    }

    /// Whether the input already has pods that match the selector of `created`, a workload that an operator would
    /// create. For a DaemonSet, existing Pod objects are not enough, because new nodes need its pods too.
    fn has_pods_of_workload(&self, created: &Object<'_>) -> bool {
        let Some(selector) = created.yaml.get("spec.selector").filter(|_| is_workload_kind(created.kind)) else {
            return false;
        };
        let selector = Selector::from_label_selector(selector);
        let mut existing = self.0.get(created.namespace).into_iter().flatten();
        existing.any(|(kind, labels)| (created.kind, *kind) != (Kind::DaemonSet, Kind::Pod) && selector.fits(labels))
    }
}

impl ProductProfile {
    /// Whether this product profile lists the object's kind among its custom resources.
    fn recognizes_object_kind(&self, object: &Object<'_>) -> bool {
        self.resource_queries().any(|query| query.matches_group_and_kind(object))
    }

    pub(super) fn resource_queries(&self) -> impl Iterator<Item = &ObjectQuery> {
        self.creation_rules.iter().flat_map(|rule| &rule.owner_queries).chain(&self.extra_resource_queries)
    }
}

impl ProductProfiles {
    /// Builds the objects that known operators would create for the custom resources in `objects`, and changes the
    /// `kind` of each recognized custom resource to [`Kind::KnownCustomResource`].
    pub(crate) fn generate_operator_objects(&self, objects: &mut [Object<'_>]) -> Vec<Document> {
        for object in objects.iter_mut().filter(|object| matches!(object.kind, Kind::Other | Kind::Irrelevant)) {
            let is_known = object.kind == Kind::Other && self.iter().any(|it| it.recognizes_object_kind(object));
            if is_known || self.iter().flat_map(|profile| &profile.needs).any(|rule| rule.is_shown_by(object)) {
                object.kind = Kind::KnownCustomResource;
            }
        }
        let index = ObjectIndex::new(objects);
        let with_pods = objects.iter().filter(|it| it.kind == Kind::Pod).map(|it| it.namespace).collect_set();
        // Generate nothing for a custom resource from a live cluster if the export has pods in its namespace: the
        // export then already has what its operator created.
        let is_exported = |owner: &Object<'_>| {
            owner.kind == Kind::KnownCustomResource
                && owner.is_exported_from_cluster()
                && with_pods.contains(owner.namespace)
        };
        let mut documents = Vec::new();
        for rule in self.iter().flat_map(|profile| &profile.creation_rules) {
            let queries = rule.owner_queries.iter();
            let owners = queries.flat_map(|query| query.find_matching_objects(&index, None, &ExprVariables::default()));
            let owners = owners.filter(|owner| !is_exported(owner));
            documents.extend(owners.flat_map(|owner| rule.build_owned_objects(&owner, &index)));
        }
        documents
    }
}

/// Returns `objects` plus the operator-created objects in `created` that the input lacks, sorted by identity.
pub(crate) fn merge_operator_objects<'a>(objects: &[Object<'a>], created: &'a [Document]) -> Vec<Object<'a>> {
    let (mut all, created) = (objects.to_vec(), FlattenedObjects::from_documents(created).objects);
    if created.is_empty() {
        return all;
    }
    let pods = InputPodsByNamespace::new(objects, &created.iter().map(|object| object.namespace).collect_set());
    let mut known = objects.iter().map(Object::identity).collect_set();
    for mut object in created {
        if object.name.is_empty() || pods.has_pods_of_workload(&object) || !known.insert(object.identity()) {
            continue;
        }
        // If a generated workload has the name of its custom resource, show that resource's kind in messages, because
        // it is the object that the user wrote.
        if let Some((kind, _)) =
            object.owner_kind_and_name().filter(|(_, name)| *name == object.name && is_workload_kind(object.kind))
        {
            object.kind_name = kind;
        }
        all.push(object);
    }
    all.dyn_sort_by_key(Object::identity);
    all
}
