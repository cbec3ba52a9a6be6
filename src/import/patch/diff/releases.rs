//! Turns the changes of a chart's objects into changes of the HelmRelease or Application that installs the chart.

use super::changes::ObjectChange;
use super::editor::{Rewrite, Source};
use crate::base::{Collect, VecSet};
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::patch::Remarks;
use crate::import::patch::helm::releases::{ValuesEdit, find_values};
use crate::import::patch::helm::{Fix, Limits};
use crate::import::patch::yaml::Yaml;
use crate::import::sources::files::InputFiles;
use crate::import::sources::values;
use crate::import::syntax::tree::{YamlNode, YamlValue};

/// Replaces those of `changes` that the values of a release can make. Returns the fixes without a value.
pub(super) fn move_into_values(
    changes: &mut Vec<ObjectChange>,
    fixes: &[Fix],
    files: &InputFiles,
    limits: Limits<'_>,
    remarks: &mut Remarks,
) -> Vec<Fix> {
    let objects = FlattenedObjects::from_documents(&files.documents).objects;
    let mut missing = Vec::new();
    for chart in &files.charts {
        let Some(edit) =
            find_values(chart, fixes, &|titles| with_dependents(changes, titles), limits, &mut missing, remarks)
        else {
            continue;
        };
        let (made, rest): (Vec<_>, _) =
            std::mem::take(changes).into_iter().partition(|it| edit.fixed.contains(&it.title));
        *changes = rest;
        let subjects = made.into_iter().flat_map(|change| change.subjects).collect_set();
        add_change(changes, &edit, subjects, &objects);
    }
    missing
}

/// These objects, and all whose changes are for the sake of the same workloads.
fn with_dependents(changes: &[ObjectChange], mut titles: VecSet<String>) -> VecSet<String> {
    loop {
        let subjects = changes.iter().filter(|it| titles.contains(&it.title)).flat_map(|it| &it.subjects).collect_set();
        let linked = changes.iter().filter(|it| it.subjects.iter().any(|subject| subjects.contains(subject)));
        let known = titles.len();
        titles.extend(linked.map(|change| change.title.clone()));
        if titles.len() == known {
            return titles;
        }
    }
}

/// An Application with several charts gets one change.
fn add_change(
    changes: &mut Vec<ObjectChange>,
    edit: &ValuesEdit<'_>,
    subjects: VecSet<String>,
    objects: &[Object<'_>],
) {
    let field = edit.field;
    let copy = objects.iter().position(|object| Some(object.yaml.location()) == field.location);
    let position = changes.iter().position(|it| copy.is_some() && it.copies.first() == copy.as_ref());
    let mut change = position.map(|index| changes.remove(index)).unwrap_or_else(|| ObjectChange {
        title: field.owner.clone(),
        copies: Vec::from_iter(copy),
        patched: copy.map_or_else(values::empty, |index| objects[index].yaml.node.clone()),
        keys: vec!["values".to_owned()],
        pdb: None,
        subjects: VecSet::new(),
        instruction: None,
    });
    if edit_release(&mut change.patched, &field.path, edit.values.clone()).is_none() {
        change.copies.clear();
    }
    let step = edit.instruction();
    change.instruction = Some(match change.instruction {
        Some(earlier) => format!("{earlier}, and {step}"),
        None => format!("{} ({}): {step}", field.owner, field.place),
    });
    change.subjects.extend(subjects);
    changes.push(change);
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
        YamlValue::Scalar { text, .. } if !is_null => *text = edited_text(text, &added)?.into(),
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

fn edited_text(text: &str, added: &Yaml) -> Option<String> {
    let source = Source::parse(text.to_owned())?;
    let old = &source.documents.first()?.node;
    let mut new = old.clone();
    added.merge_into(&mut new);
    source.edit(&[&Rewrite { old, new, added: None }]).ok()
}
