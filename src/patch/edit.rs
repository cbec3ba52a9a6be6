//! Edits of one object, and their two written forms: a strategic merge patch and a JSON patch (RFC 6902).

use super::yaml::{CommentedMapEntry, Yaml, same};
use crate::base::{Collect, VecSet};
use crate::import::apps::PodContainer;
use crate::import::objects::Object;
use crate::import::syntax::tree::{YamlNode, YamlRef, YamlValue};
use crate::world::spec::containers::ContainerKind;

/// API groups that support strategic merge patches in both kustomize and kubectl. Other groups' lists are replaced.
const STRATEGIC_MERGE_API_GROUPS: [&str; 4] = ["", "apps", "autoscaling", "policy"];

/// The fields whose lists hold only labels and numbers, and so may be copied whole.
const HARMLESS_LISTS: [&str; 2] = ["topologySpreadConstraints", "affinity"];

#[derive(Clone, Debug, PartialEq, Eq)]
enum PathStep {
    Key(String),
    /// An index into a list of containers. A strategic merge patch refers to the container by name instead.
    Container(usize),
    /// The index of an element in a list other than `containers`. Editing the element needs a JSON patch, because
    /// kustomize and kubectl merge such lists differently.
    Index(usize),
    Append,
}

/// The path from the root of a Kubernetes object to one of its fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FieldPath(Vec<PathStep>);

impl FieldPath {
    /// Parses a dotted field path such as `spec.replicas`.
    pub(super) fn new(dotted_path: &str) -> FieldPath {
        FieldPath(Vec::new()).join(dotted_path)
    }

    /// A field of a workload's pod spec.
    pub(super) fn in_pod_spec(dotted_path: &str) -> FieldPath {
        FieldPath::new("spec.template.spec").join(dotted_path)
    }

    /// A field of a container in a workload's pod template.
    pub(super) fn in_container(container: &PodContainer<'_>, dotted_path: &str) -> FieldPath {
        let list = if container.kind == ContainerKind::Regular { "containers" } else { "initContainers" };
        FieldPath::in_pod_spec(list).with_step(PathStep::Container(container.index)).join(dotted_path)
    }

    pub(super) fn join(&self, dotted_path: &str) -> FieldPath {
        dotted_path.split('.').fold(self.clone(), |path, key| path.with_key_appended(key))
    }

    pub(super) fn with_key_appended(&self, key: &str) -> FieldPath {
        self.with_step(PathStep::Key(key.to_owned()))
    }

    pub(super) fn with_index_appended(&self, index: usize) -> FieldPath {
        self.with_step(PathStep::Index(index))
    }

    fn with_step(&self, step: PathStep) -> FieldPath {
        FieldPath(self.0.iter().cloned().chain([step]).collect_vec())
    }

    pub(super) fn find_value_in<'n>(&self, root: YamlRef<'n>) -> Option<YamlRef<'n>> {
        self.0.iter().try_fold(root, yaml_child_at_step)
    }

    /// This path, or that of the list whose element it changes or adds.
    pub(super) fn whole_field(&self) -> FieldPath {
        let steps = self.0.iter().take_while(|step| !matches!(step, PathStep::Index(_) | PathStep::Append));
        FieldPath(steps.cloned().collect_vec())
    }

    pub(super) fn is_harmless_list(&self) -> bool {
        self.setting().iter().any(|key| HARMLESS_LISTS.contains(&key.as_str()))
    }

    /// The path of the mapping that has the field, and its key there.
    pub(super) fn split_key(&self) -> Option<(FieldPath, String)> {
        let (PathStep::Key(key), parent) = self.0.split_last()? else { return None };
        Some((FieldPath(parent.to_vec()), key.clone()))
    }

    /// The container that has the field, unless it is the first of its list.
    pub(super) fn further_container(&self) -> Option<FieldPath> {
        let end = self.0.iter().position(|step| matches!(step, PathStep::Container(1..)))?;
        Some(FieldPath(self.0[..=end].to_vec()))
    }

    /// The keys that name the field within its container, pod or object, such as `lifecycle` and `preStop`.
    pub(super) fn setting(&self) -> Vec<String> {
        let key = |step: &PathStep| if let PathStep::Key(key) = step { Some(key.clone()) } else { None };
        let is_frame =
            |key: &String| ["spec", "template", "metadata", "containers", "initContainers"].contains(&&**key);
        self.whole_field().0.iter().filter_map(key).skip_while(is_frame).collect_vec()
    }

    /// The keys of the path, without the indexes of lists.
    pub(super) fn keys(&self) -> Vec<&str> {
        self.0
            .iter()
            .filter_map(|step| if let PathStep::Key(key) = step { Some(key.as_str()) } else { None })
            .collect_vec()
    }

    /// Whether changing the field makes a workload's controller replace its pods.
    pub(super) fn is_in_pod_template(&self) -> bool {
        self.0.starts_with(&FieldPath::new("spec.template").0)
    }
}

fn yaml_child_at_step<'n>(parent: YamlRef<'n>, step: &PathStep) -> Option<YamlRef<'n>> {
    match step {
        PathStep::Key(key) => parent.field(key),
        PathStep::Container(index) | PathStep::Index(index) => parent.list_items().nth(*index),
        PathStep::Append => None,
    }
}

/// An advised change that needs an edit.
#[derive(Clone, Debug)]
pub(super) struct Request {
    /// Its position among the advised changes.
    pub(super) index: usize,
    /// The keys that lead to the field or value that it sets. Empty if it has none of its own.
    pub(super) keys: Vec<String>,
}

impl Request {
    pub(super) fn new(index: usize, keys: &[&str]) -> Request {
        Request { index, keys: keys.iter().map(|key| (*key).to_owned()).collect_vec() }
    }

    /// Whether it sets the field at `keys`, or a part of it.
    pub(super) fn concerns(&self, keys: &[String]) -> bool {
        !self.keys.is_empty() && (self.keys.starts_with(keys) || keys.starts_with(&self.keys))
    }
}

/// A change to one field of a Kubernetes object, with the reason for the change.
#[derive(Clone, Debug)]
pub(super) struct Edit {
    pub(super) path: FieldPath,
    /// The new value, or `Null` to remove the field. Do not use a mapping to overwrite an existing mapping: a strategic
    /// merge patch would merge the two instead.
    value: Yaml,
    /// Why the field changes. Empty if the previous edit's reason covers it.
    reason: String,
}

impl Edit {
    pub(super) fn set(path: FieldPath, value: impl Into<Yaml>, reason: &str) -> Edit {
        Edit { path, value: value.into(), reason: reason.to_owned() }
    }

    pub(super) fn remove(path: FieldPath, reason: &str) -> Edit {
        Edit::set(path, Yaml::Null, reason)
    }

    /// The edits that turn `old` into `new`.
    pub(super) fn between(old: &YamlNode, new: &YamlNode) -> Vec<Edit> {
        let mut edits = Vec::new();
        add_differences(&mut edits, &FieldPath(Vec::new()), old.root(), new.root());
        edits
    }

    /// Whether this edit completes `previous`: it removes the field that the other excludes, or changes the same list.
    pub(super) fn belongs_with(&self, previous: &Edit) -> bool {
        self.value == Yaml::Null || self.path.whole_field() == previous.path.whole_field()
    }

    /// Adds an element to the list at `path` in `object`, which may not have that list yet.
    pub(super) fn append_to_list(object: YamlRef<'_>, path: FieldPath, item: Yaml, reason: &str) -> Edit {
        match path.find_value_in(object).and_then(|list| list.list_items().next()) {
            Some(_) => Edit::set(path.with_step(PathStep::Append), item, reason),
            None => Edit::set(path, Yaml::List(vec![item]), reason),
        }
    }

    /// If `object` lacks parents of the edited field, returns an edit that sets the outermost missing parent to a
    /// nested value. A JSON patch does not create missing parents.
    fn wrap_in_missing_parents(&self, object: YamlRef<'_>) -> Edit {
        let steps = self.path.0.iter();
        let existing = steps.scan(object, |at, step| yaml_child_at_step(*at, step).inspect(|next| *at = *next)).count();
        let (path, missing) = self.path.0.split_at((existing + 1).min(self.path.0.len()));
        let wrap = |value, step: &PathStep| match step {
            PathStep::Key(key) => Yaml::map([(key.as_str(), value)]),
            PathStep::Container(_) | PathStep::Index(_) | PathStep::Append => Yaml::List(vec![value]),
        };
        let value = missing.iter().rev().fold(self.value.clone(), wrap);
        Edit { path: FieldPath(path.to_vec()), value, reason: self.reason.clone() }
    }

    /// The entry of a mapping that the edit adds to `object`, or whose value it changes.
    pub(super) fn outermost_field(&self, object: YamlRef<'_>) -> FieldPath {
        self.wrap_in_missing_parents(object).path.whole_field()
    }

    pub(super) fn apply(&self, object: &mut YamlNode) {
        let Edit { path, value, .. } = self.wrap_in_missing_parents(object.root());
        set_yaml_at_path(object, &path.0, &value);
    }
}

fn add_differences(edits: &mut Vec<Edit>, path: &FieldPath, old: YamlRef<'_>, new: YamlRef<'_>) {
    match (&old.node.value, &new.node.value) {
        _ if same(old.node, new.node) => {}
        (YamlValue::Map(_), YamlValue::Map(_)) => {
            for (key, value) in new.map_entries() {
                match old.field(key) {
                    Some(before) => add_differences(edits, &path.with_key_appended(key), before, value),
                    None if value.node.is_null() => {}
                    None => edits.push(Edit::set(path.with_key_appended(key), Yaml::typed(value), "")),
                }
            }
            let removed = old.map_entries().filter(|(key, _)| new.node.child(key).is_none());
            edits.extend(removed.map(|(key, _)| Edit::remove(path.with_key_appended(key), "")));
        }
        (YamlValue::List(before), YamlValue::List(after))
            if (1..=after.len()).contains(&before.len()) && before[0].text().is_none() =>
        {
            let has_containers = path.keys().last().is_some_and(|key| ["containers", "initContainers"].contains(key));
            let step = if has_containers { PathStep::Container } else { PathStep::Index };
            for (index, (before, after)) in old.list_items().zip(new.list_items()).enumerate() {
                add_differences(edits, &path.with_step(step(index)), before, after);
            }
            let added = new.list_items().skip(before.len());
            edits.extend(added.map(|item| Edit::set(path.with_step(PathStep::Append), Yaml::typed(item), "")));
        }
        (YamlValue::Scalar { .. } | YamlValue::List(_) | YamlValue::Map(_), _) => {
            edits.push(Edit::set(path.clone(), Yaml::typed(new), ""));
        }
    }
}

/// Sets the field at `steps` to `value`. All steps but the last must exist in `node`.
fn set_yaml_at_path(node: &mut YamlNode, steps: &[PathStep], value: &Yaml) {
    let Some((step, rest)) = steps.split_first() else { return *node = value.to_node(node.line) };
    match (&mut node.value, step) {
        (YamlValue::Map(entries), PathStep::Key(key)) => match entries.iter().position(|(name, _)| **name == **key) {
            Some(index) if rest.is_empty() && *value == Yaml::Null => drop(entries.remove(index)),
            Some(index) => set_yaml_at_path(&mut entries[index].1, rest, value),
            None if *value == Yaml::Null => {}
            None => entries.push((key.as_str().into(), value.to_node(node.line))),
        },
        (YamlValue::List(items), PathStep::Container(index) | PathStep::Index(index)) if *index < items.len() => {
            set_yaml_at_path(&mut items[*index], rest, value);
        }
        (YamlValue::List(items), PathStep::Append) => items.push(value.to_node(node.line)),
        // The manifest has a value of the wrong type at this path, which the API server rejects. Leave it unchanged.
        (YamlValue::Scalar { .. } | YamlValue::List(_) | YamlValue::Map(_), _) => {}
    }
}

#[derive(Debug)]
pub(super) struct EditedObject<'a> {
    pub(super) object: Object<'a>,
    pub(super) node: YamlNode,
    pub(super) edits: Vec<Edit>,
    /// The titles of the workloads for whose sake the object changes.
    pub(super) subjects: VecSet<String>,
    /// Each edited field, with the index of a request that needs the edit.
    pub(super) requests: Vec<(FieldPath, usize)>,
}

impl<'a> EditedObject<'a> {
    pub(super) fn new(object: Object<'a>) -> EditedObject<'a> {
        let node = object.yaml.node.clone();
        EditedObject { object, node, edits: Vec::new(), subjects: VecSet::new(), requests: Vec::new() }
    }

    pub(super) fn would_change(object: YamlRef<'_>, edit: &Edit) -> bool {
        edit.path.find_value_in(object).map_or(Yaml::Null, Yaml::from_parsed) != edit.value
    }

    /// Applies an edit. The edit replaces an earlier edit of the same field.
    pub(super) fn apply_and_record(&mut self, edit: Edit) {
        edit.apply(&mut self.node);
        match self.edits.iter_mut().find(|known| known.path == edit.path && !edit.path.0.contains(&PathStep::Append)) {
            Some(known) => known.value = edit.value,
            None => self.edits.push(edit),
        }
    }

    pub(super) fn restarts_pods(&self) -> bool {
        self.edits.iter().any(|edit| edit.path.is_in_pod_template())
    }

    pub(super) fn is_built_in_kind(&self) -> bool {
        STRATEGIC_MERGE_API_GROUPS.contains(&self.object.api_group()) && self.object.kind_name != "DeploymentConfig"
    }

    /// Returns the edits as a strategic merge patch, without `apiVersion`, `kind` and name. `None` if they can only be
    /// expressed as a JSON patch.
    pub(super) fn to_strategic_merge_patch(&self) -> Option<Vec<CommentedMapEntry>> {
        let mut patch = Yaml::Map(Vec::new());
        for edit in &self.edits {
            add_to_merge_patch(&mut patch, Some(self.object.yaml), &edit.path.0, edit)?;
        }
        if let Yaml::Map(entries) = patch { Some(entries) } else { None }
    }

    /// Whether kustomize merges the patch as it is meant. It replaces the lists of a custom resource.
    pub(super) fn is_mergeable(&self) -> bool {
        self.is_built_in_kind() || self.edits.iter().all(|edit| edit.path.keys().len() == edit.path.0.len())
    }

    /// Returns the edits as a JSON patch. It includes a `test` of each edited container's name, so that it fails if the
    /// containers have been reordered.
    pub(super) fn to_json_patch(&self) -> Yaml {
        let (mut node, mut operations, mut tested) = (self.object.yaml.node.clone(), Vec::new(), Vec::new());
        for edit in &self.edits {
            let Edit { path, value, reason } = edit.wrap_in_missing_parents(node.root());
            if let Some(end) = path.0.iter().position(|step| matches!(step, PathStep::Container(_))) {
                let name = FieldPath(path.0[..=end].to_vec()).with_key_appended("name");
                if let Some(at) = name.find_value_in(node.root()).filter(|_| !tested.contains(&name)) {
                    let test_reason = "Fails if the containers were reordered.";
                    operations.push(json_patch_operation("test", &name, Yaml::from_parsed(at), test_reason));
                    tested.push(name);
                }
            }
            let verb = match path.find_value_in(node.root()) {
                Some(_) if value == Yaml::Null => "remove",
                Some(_) => "replace",
                None => "add",
            };
            operations.push(json_patch_operation(verb, &path, value, &reason));
            edit.apply(&mut node);
        }
        Yaml::List(operations)
    }
}

/// Adds an edit to a merge patch. `original` is the part of the object that corresponds to `patch`.
fn add_to_merge_patch(patch: &mut Yaml, original: Option<YamlRef<'_>>, steps: &[PathStep], edit: &Edit) -> Option<()> {
    let (step, rest) = steps.split_first()?;
    let below = original.and_then(|at| yaml_child_at_step(at, step));
    match (patch, step) {
        (Yaml::Map(entries), PathStep::Key(key)) if rest.is_empty() => {
            entries.push(CommentedMapEntry::new(key, edit.value.clone()).with_comment(&edit.reason));
            Some(())
        }
        (Yaml::Map(entries), PathStep::Key(key)) => {
            let index = entries.iter().position(|entry| entry.key == *key).unwrap_or_else(|| {
                let is_list = !matches!(rest[0], PathStep::Key(_));
                let empty = if is_list { Yaml::List(Vec::new()) } else { Yaml::Map(Vec::new()) };
                entries.push(CommentedMapEntry::new(key, empty));
                entries.len() - 1
            });
            add_to_merge_patch(&mut entries[index].value, below, rest, edit)
        }
        (Yaml::List(items), PathStep::Container(index)) => {
            // List every container up to the edited one by name. kustomize moves the containers of a patch to the
            // front, which would otherwise reorder them.
            for container in original?.list_items().take(index + 1).skip(items.len()) {
                items.push(Yaml::map([("name", container.text_at("name")?.into())]));
            }
            add_to_merge_patch(items.get_mut(*index)?, below, rest, edit)
        }
        (Yaml::Null | Yaml::Bool(_) | Yaml::Integer(_) | Yaml::Text(_) | Yaml::List(_) | Yaml::Map(_), _) => None,
    }
}

fn json_patch_operation(verb: &str, path: &FieldPath, value: Yaml, reason: &str) -> Yaml {
    let token = |step: &PathStep| match step {
        PathStep::Key(key) => format!("/{}", key.replace('~', "~0").replace('/', "~1")),
        PathStep::Container(index) | PathStep::Index(index) => format!("/{index}"),
        PathStep::Append => "/-".to_owned(),
    };
    let mut entries = vec![
        CommentedMapEntry::new("op", verb).with_comment(reason),
        CommentedMapEntry::new("path", path.0.iter().map(token).collect::<String>()),
    ];
    entries.extend((value != Yaml::Null).then(|| CommentedMapEntry::new("value", value)));
    Yaml::Map(entries)
}
