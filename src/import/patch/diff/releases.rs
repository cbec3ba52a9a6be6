//! Turns the changes of a chart's objects into changes of the HelmRelease or Application that installs the chart.

use super::changes::ObjectChange;
use super::editor::{Rewrite, Source};
use crate::base::{Collect, VecSet};
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::patch::helm::releases::{ValuesEdit, find_values};
use crate::import::patch::helm::{Fix, Limits};
use crate::import::patch::yaml::Yaml;
use crate::import::sources::files::InputFiles;
use crate::import::sources::values;
use crate::import::syntax::tree::{YamlNode, YamlValue};

/// Replaces those of `changes` that the values of a release can make.
pub(super) fn move_into_values(changes: &mut Vec<ObjectChange>, fixes: &[Fix], files: &InputFiles, limits: Limits<'_>) {
    let objects = FlattenedObjects::from_documents(&files.documents).objects;
    for chart in &files.charts {
        let Some(edit) = find_values(chart, fixes, &|titles| with_dependents(changes, titles), limits) else {
            continue;
        };
        let (made, rest): (Vec<_>, _) =
            std::mem::take(changes).into_iter().partition(|it| edit.fixed.contains(&it.title));
        *changes = rest;
        let subjects = made.into_iter().flat_map(|change| change.subjects).collect_set();
        add_change(changes, &edit, subjects, &objects);
    }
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
    if set_values(&mut change.patched, &field.path, &edit.values).is_none() {
        change.copies.clear();
    }
    let step = format!("add {} to `{}`", edit.values.render_flow(), field.path.join("."));
    change.instruction = Some(match change.instruction {
        Some(earlier) => format!("{earlier}, and {step}"),
        None => format!("{} ({}): {step}", field.owner, field.place),
    });
    change.subjects.extend(subjects);
    changes.push(change);
}

/// Merges `added` into the mapping at `path`, or into the text of one. `None` if that text cannot be edited.
fn set_values(node: &mut YamlNode, path: &[String], added: &Yaml) -> Option<()> {
    let line = node.line;
    if node.is_null() {
        node.value = values::empty().value;
    }
    match (&mut node.value, path.split_first()) {
        (YamlValue::Scalar { text, .. }, None) => *text = edited_text(text, added)?.into(),
        (YamlValue::Map(_), None) => values::merge(node, &added.to_node(line)),
        (YamlValue::List(items), Some((index, rest))) => {
            set_values(items.get_mut(index.parse::<usize>().ok()?)?, rest, added)?
        }
        (YamlValue::Map(entries), Some((key, rest))) => {
            if entries.iter().all(|(own, _)| **own != **key) {
                entries.push((key.as_str().into(), values::empty()));
            }
            set_values(&mut entries.iter_mut().find(|(own, _)| **own == **key)?.1, rest, added)?;
        }
        (YamlValue::Scalar { .. }, Some(_)) | (YamlValue::List(_), None) => return None,
    }
    Some(())
}

fn edited_text(text: &str, added: &Yaml) -> Option<String> {
    let source = Source::parse(text.to_owned())?;
    let old = &source.documents.first()?.node;
    let mut new = old.clone();
    values::merge(&mut new, &added.to_node(old.line));
    source.edit(&[&Rewrite { old, new, added: None }]).ok()
}
