//! Turns the new values of a release into changes of the HelmRelease or Application that installs its chart.

use super::changes::ObjectChange;
use super::editor::with_merged;
use super::values_maps::{MapEdit, take_map_edits};
use crate::base::VecSet;
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::sources::files::InputFiles;
use crate::import::sources::values;
use crate::import::syntax::tree::{YamlNode, YamlValue};
use crate::patch::edit::Request;
use crate::patch::helm::{ChartEdits, ValuesEdit};
use crate::patch::readers::Readers;
use crate::patch::yaml::Yaml;

/// Replaces those of `changes` that `charts` make. Returns the values that go into the ConfigMaps of releases instead.
pub(super) fn move_into_values(
    changes: &mut Vec<ObjectChange>,
    charts: &ChartEdits,
    files: &InputFiles,
    readers: &Readers<'_>,
) -> Vec<MapEdit> {
    changes.retain(|change| charts.fixes.iter().all(|fix| fix.title != change.title));
    let objects = FlattenedObjects::from_documents(&files.documents).objects;
    let mut maps = Vec::new();
    for mut edit in charts.values.iter().cloned() {
        maps.extend(take_map_edits(&mut edit, &objects, files, readers));
        if !edit.values.is_empty_map() || !edit.patches.is_empty() || !edit.pdbs.is_empty() {
            add_change(changes, &edit, &objects);
        }
    }
    maps
}

/// How to make the edit by hand.
fn instruction(edit: &ValuesEdit) -> String {
    let mut text = format!("merge {} into `{}`", edit.values.render_flow(), edit.field.path.join("."));
    if has_null(&edit.values) {
        text += ", deleting each key that is null there";
    }
    if edit.has_parameters {
        text += ", in place of any parameter for those keys";
    }
    text
}

fn has_null(values: &Yaml) -> bool {
    let Yaml::Map(entries) = values else { return *values == Yaml::Null };
    entries.iter().any(|entry| has_null(&entry.value))
}

/// An Application with several charts gets one change.
fn add_change(changes: &mut Vec<ObjectChange>, edit: &ValuesEdit, objects: &[Object<'_>]) {
    let field = &edit.field;
    let copy = objects.iter().position(|object| Some(object.yaml.location()) == field.location);
    let position = changes.iter().position(|it| copy.is_some() && it.copies.first() == copy.as_ref());
    let mut change = position.map(|index| changes.remove(index)).unwrap_or_else(|| ObjectChange {
        title: field.owner.clone(),
        copies: Vec::from_iter(copy),
        patched: copy.map_or_else(values::empty, |index| objects[index].yaml.node.clone()),
        keys: vec!["values".to_owned()],
        pdbs: Vec::new(),
        subjects: VecSet::new(),
        requests: Vec::new(),
        instruction: None,
    });
    let has_values = edit_release(&mut change.patched, &field.path, edit.values.clone()).is_some();
    if !has_values || add_post_renderer(&mut change.patched, &edit.patches).is_none() {
        change.copies.clear();
    }
    if !edit.values.is_empty_map() {
        let step = instruction(edit);
        change.instruction = Some(match change.instruction {
            Some(earlier) => format!("{earlier}, and {step}"),
            None => format!("edit {} ({}): {step}", field.owner, field.place),
        });
    }
    change.pdbs.extend(edit.pdbs.iter().cloned());
    for request in &edit.requests {
        let keys = if request.keys.is_empty() { Vec::new() } else { [&field.path[..], &request.keys].concat() };
        change.requests.push(Request { index: request.index, keys });
    }
    change.subjects.extend(edit.subjects.iter().cloned());
    changes.push(change);
}

/// Gives a HelmRelease a last post-renderer with these patches, if there are any.
fn add_post_renderer(release: &mut YamlNode, patches: &[Yaml]) -> Option<()> {
    if patches.is_empty() {
        return Some(());
    }
    let renderer = Yaml::map([("kustomize", Yaml::map([("patches", Yaml::List(patches.to_vec()))]))]);
    append(entry(release, "spec")?, "postRenderers", &renderer)
}

/// Adds an item to the list under `key`, which may be missing.
pub(super) fn append(node: &mut YamlNode, key: &str, item: &Yaml) -> Option<()> {
    let list = entry(node, key)?;
    let item = item.to_node(list.line);
    match &mut list.value {
        YamlValue::List(items) => items.push(item),
        YamlValue::Map(_) | YamlValue::Scalar { .. } => list.value = YamlValue::List(vec![item]),
    }
    Some(())
}

/// Merges `added` into the values at `path`, which are a mapping or the text of one. `None` if they cannot be edited.
fn edit_release(object: &mut YamlNode, path: &[String], mut added: Yaml) -> Option<()> {
    let (key, parents) = path.split_last()?;
    let parent = parents.iter().try_fold(object, |node, step| entry(node, step))?;
    if parent.root().items_at("parameters").next().is_some() {
        edit_parameters(entry(parent, "parameters")?, &mut added);
    }
    if added.is_empty_map() {
        return Some(());
    }
    let own = entry(parent, key)?;
    let is_null = own.is_null();
    match &mut own.value {
        YamlValue::Scalar { text, .. } if !is_null => *text = with_merged(text, &added)?.into(),
        YamlValue::Scalar { .. } | YamlValue::Map(_) => added.merge_into(own),
        YamlValue::List(_) => return None,
    }
    Some(())
}

/// Moves the values that an Application's parameters would override from `added` into those parameters.
fn edit_parameters(parameters: &mut YamlNode, added: &mut Yaml) {
    let YamlValue::List(items) = &mut parameters.value else { return };
    for item in items {
        if let Some(value) = item.root().text_at("name").and_then(|name| added.take_scalar(name)) {
            Yaml::map([("value", value.into())]).merge_into(item);
        }
    }
}

/// The item of a list at an index, or the value of a key, which is added if it is missing.
pub(super) fn entry<'n>(node: &'n mut YamlNode, step: &str) -> Option<&'n mut YamlNode> {
    if node.is_null() {
        node.value = values::empty().value;
    }
    match &mut node.value {
        YamlValue::List(items) => items.get_mut(step.parse::<usize>().ok()?),
        YamlValue::Map(entries) => {
            if entries.iter().all(|(key, _)| **key != *step) {
                entries.push((step.into(), values::empty()));
            }
            entries.iter_mut().find(|(key, _)| **key == *step).map(|(_, value)| value)
        }
        YamlValue::Scalar { .. } => None,
    }
}
