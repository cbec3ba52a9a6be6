//! Edits of one object, and their two written forms: a strategic merge patch and a JSON patch (RFC 6902).

use super::yaml::{Entry, Yaml};
use crate::import::node::{At, Node, Value};
use crate::import::objects::Object;

/// API groups whose merge keys both kustomize and the API server know. A merge patch replaces the lists of other kinds.
const BUILT_IN_GROUPS: [&str; 4] = ["", "apps", "autoscaling", "policy"];

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    Key(String),
    /// An element of `containers`, which a merge patch identifies by its name.
    Container(usize),
    /// An element of another list. kustomize and kubectl merge such lists differently, so it needs a JSON patch.
    Index(usize),
    /// A new last element of a list.
    End,
}

/// The location of a field in an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Path(Vec<Step>);

impl Path {
    /// A path such as `spec.replicas`.
    pub(super) fn new(dotted: &str) -> Path {
        Path(Vec::new()).join(dotted)
    }

    /// A field of a workload's pod spec.
    pub(super) fn pod(dotted: &str) -> Path {
        Path::new("spec.template.spec").join(dotted)
    }

    /// A field of a container in a workload's pod template.
    pub(super) fn container(index: usize, dotted: &str) -> Path {
        Path::pod("containers").with(Step::Container(index)).join(dotted)
    }

    pub(super) fn join(&self, dotted: &str) -> Path {
        dotted.split('.').fold(self.clone(), |path, key| path.key(key))
    }

    /// Appends one key, which may contain dots.
    pub(super) fn key(&self, key: &str) -> Path {
        self.with(Step::Key(key.to_owned()))
    }

    pub(super) fn index(&self, index: usize) -> Path {
        self.with(Step::Index(index))
    }

    fn with(&self, step: Step) -> Path {
        Path(self.0.iter().cloned().chain([step]).collect())
    }

    pub(super) fn find<'n>(&self, root: At<'n>) -> Option<At<'n>> {
        self.0.iter().try_fold(root, child)
    }

    /// Whether changing the field makes a workload's controller replace its pods.
    pub(super) fn is_in_template(&self) -> bool {
        self.0.starts_with(&Path::new("spec.template").0)
    }
}

fn child<'n>(at: At<'n>, step: &Step) -> Option<At<'n>> {
    match step {
        Step::Key(key) => at.key(key),
        Step::Container(index) | Step::Index(index) => at.items().nth(*index),
        Step::End => None,
    }
}

/// One changed field.
#[derive(Clone, Debug)]
pub(super) struct Edit {
    pub(super) path: Path,
    /// The new value, or `Null` to remove the field. A mapping must not replace another, because a merge patch would
    /// merge the two.
    value: Yaml,
    /// Why the field changes. Empty if the previous edit's reason covers it.
    reason: String,
}

impl Edit {
    pub(super) fn set(path: Path, value: impl Into<Yaml>, reason: &str) -> Edit {
        Edit { path, value: value.into(), reason: reason.to_owned() }
    }

    pub(super) fn remove(path: Path, reason: &str) -> Edit {
        Edit::set(path, Yaml::Null, reason)
    }

    /// Adds an element to the list at `path` in `object`, which may not have that list yet.
    pub(super) fn append(object: At<'_>, path: Path, item: Yaml, reason: &str) -> Edit {
        match path.find(object).and_then(|list| list.items().next()) {
            Some(_) => Edit::set(path.with(Step::End), item, reason),
            None => Edit::set(path, Yaml::List(vec![item]), reason),
        }
    }

    /// The same edit, moved up to the first field on its path that `object` lacks. A JSON patch creates no parents.
    fn anchored(&self, object: At<'_>) -> Edit {
        let existing = self.path.0.iter().scan(object, |at, step| child(*at, step).inspect(|next| *at = *next)).count();
        let (path, missing) = self.path.0.split_at((existing + 1).min(self.path.0.len()));
        let wrap = |value, step: &Step| match step {
            Step::Key(key) => Yaml::map([(key.as_str(), value)]),
            Step::Container(_) | Step::Index(_) | Step::End => Yaml::List(vec![value]),
        };
        let value = missing.iter().rev().fold(self.value.clone(), wrap);
        Edit { path: Path(path.to_vec()), value, reason: self.reason.clone() }
    }

    pub(super) fn apply(&self, object: &mut Node) {
        let Edit { path, value, .. } = self.anchored(root(object));
        apply(object, &path.0, &value);
    }
}

fn root(node: &Node) -> At<'_> {
    At { file: 0, node }
}

/// Sets the field at `steps` to `value`. All steps but the last must exist in `node`.
fn apply(node: &mut Node, steps: &[Step], value: &Yaml) {
    let Some((step, rest)) = steps.split_first() else { return *node = value.to_node(node.line) };
    match (&mut node.value, step) {
        (Value::Map(entries), Step::Key(key)) => match entries.iter().position(|(name, _)| **name == **key) {
            Some(index) if rest.is_empty() && *value == Yaml::Null => drop(entries.remove(index)),
            Some(index) => apply(&mut entries[index].1, rest, value),
            None if *value == Yaml::Null => {}
            None => entries.push((key.as_str().into(), value.to_node(node.line))),
        },
        (Value::List(items), Step::Container(index) | Step::Index(index)) if *index < items.len() => {
            apply(&mut items[*index], rest, value);
        }
        (Value::List(items), Step::End) => items.push(value.to_node(node.line)),
        // The manifest has a value of the wrong type here, which the API server rejects.
        (Value::Scalar { .. } | Value::List(_) | Value::Map(_), _) => {}
    }
}

/// An object of the input with its edits.
#[derive(Debug)]
pub(super) struct Edited<'a> {
    pub(super) object: Object<'a>,
    /// The object after the edits.
    pub(super) node: Node,
    edits: Vec<Edit>,
}

impl<'a> Edited<'a> {
    pub(super) fn new(object: Object<'a>) -> Edited<'a> {
        Edited { object, node: object.at.node.clone(), edits: Vec::new() }
    }

    /// Whether the edit would change `object`.
    pub(super) fn is_change(object: At<'_>, edit: &Edit) -> bool {
        edit.path.find(object).map_or(Yaml::Null, Yaml::of) != edit.value
    }

    /// Applies an edit. The edit replaces an earlier edit of the same field.
    pub(super) fn add(&mut self, edit: Edit) {
        edit.apply(&mut self.node);
        match self.edits.iter_mut().find(|known| known.path == edit.path && !edit.path.0.contains(&Step::End)) {
            Some(known) => known.value = edit.value,
            None => self.edits.push(edit),
        }
    }

    pub(super) fn restarts_pods(&self) -> bool {
        self.edits.iter().any(|edit| edit.path.is_in_template())
    }

    pub(super) fn is_built_in(&self) -> bool {
        BUILT_IN_GROUPS.contains(&self.object.group()) && self.object.word != "DeploymentConfig"
    }

    /// The edits as a strategic merge patch without the object's header, unless they need a JSON patch.
    pub(super) fn merge_patch(&self) -> Option<Vec<Entry>> {
        let mut patch = Yaml::Map(Vec::new());
        for edit in &self.edits {
            merge(&mut patch, Some(self.object.at), &edit.path.0, edit)?;
        }
        if let (true, Yaml::Map(entries)) = (self.is_built_in(), patch) { Some(entries) } else { None }
    }

    /// The edits as a JSON patch. The patch fails instead of changing another container if the containers are
    /// reordered.
    pub(super) fn json_patch(&self) -> Yaml {
        let (mut node, mut operations, mut tested) = (self.object.at.node.clone(), Vec::new(), Vec::new());
        for edit in &self.edits {
            let Edit { path, value, reason } = edit.anchored(root(&node));
            if let Some(end) = path.0.iter().position(|step| matches!(step, Step::Container(_))) {
                let name = Path(path.0[..=end].to_vec()).key("name");
                if let Some(at) = name.find(root(&node)).filter(|_| !tested.contains(&name)) {
                    operations.push(operation("test", &name, Yaml::of(at), "Fails if the containers were reordered."));
                    tested.push(name);
                }
            }
            let verb = match path.find(root(&node)) {
                Some(_) if value == Yaml::Null => "remove",
                Some(_) => "replace",
                None => "add",
            };
            operations.push(operation(verb, &path, value, &reason));
            edit.apply(&mut node);
        }
        Yaml::List(operations)
    }
}

/// Adds an edit to a merge patch. `original` is the part of the object that corresponds to `patch`.
fn merge(patch: &mut Yaml, original: Option<At<'_>>, steps: &[Step], edit: &Edit) -> Option<()> {
    let (step, rest) = steps.split_first()?;
    let below = original.and_then(|at| child(at, step));
    match (patch, step) {
        (Yaml::Map(entries), Step::Key(key)) if rest.is_empty() => {
            entries.push(Entry { comment: edit.reason.clone(), ..Entry::new(key, edit.value.clone()) });
            Some(())
        }
        (Yaml::Map(entries), Step::Key(key)) => {
            let index = entries.iter().position(|entry| entry.key == *key).unwrap_or_else(|| {
                let is_list = !matches!(rest[0], Step::Key(_));
                entries.push(Entry::new(key, if is_list { Yaml::List(Vec::new()) } else { Yaml::Map(Vec::new()) }));
                entries.len() - 1
            });
            merge(&mut entries[index].value, below, rest, edit)
        }
        (Yaml::List(items), Step::Container(index)) => {
            // kustomize moves the containers of a patch to the front, so naming the earlier ones keeps the order.
            for container in original?.items().take(index + 1).skip(items.len()) {
                items.push(Yaml::map([("name", container.text_at("name")?.into())]));
            }
            merge(items.get_mut(*index)?, below, rest, edit)
        }
        (Yaml::Null | Yaml::Integer(_) | Yaml::Text(_) | Yaml::List(_) | Yaml::Map(_), _) => None,
    }
}

fn operation(verb: &str, path: &Path, value: Yaml, reason: &str) -> Yaml {
    let token = |step: &Step| match step {
        Step::Key(key) => format!("/{}", key.replace('~', "~0").replace('/', "~1")),
        Step::Container(index) | Step::Index(index) => format!("/{index}"),
        Step::End => "/-".to_owned(),
    };
    let mut entries = vec![
        Entry { comment: reason.to_owned(), ..Entry::new("op", verb) },
        Entry::new("path", path.0.iter().map(token).collect::<String>()),
    ];
    entries.extend((value != Yaml::Null).then(|| Entry::new("value", value)));
    Yaml::Map(entries)
}
