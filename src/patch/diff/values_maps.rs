//! Puts a HelmRelease's new values into the ConfigMaps of its `valuesFrom`. Its own `values` would override these, and
//! are often common to all environments.

use std::fs;
use std::path::{Path, PathBuf};

use super::Texts;
use super::editor::{Rewrite, Source, with_merged};
use super::obstacle::Obstacle;
use super::origin::Origin;
use super::releases::entry;
use crate::base::Collect;
use crate::import::objects::Object;
use crate::import::sources::disk::read_text;
use crate::import::sources::files::InputFiles;
use crate::import::sources::values;
use crate::import::syntax::tree::{YamlNode, YamlRef, YamlValue};
use crate::import::syntax::yaml::parse_whole;
use crate::patch::edit::Request;
use crate::patch::helm::ValuesEdit;
use crate::patch::obstacles::variable_in;
use crate::patch::readers::Readers;
use crate::patch::yaml::Yaml;

/// Source: fluxcd/helm-controller, `docs/spec/v2/helmreleases.md`.
const DEFAULT_VALUES_KEY: &str = "values.yaml";

/// The values to add to one ConfigMap.
#[derive(Clone)]
pub(super) struct MapEdit {
    /// Canonical.
    pub(super) file: PathBuf,
    /// The name of the ConfigMap in `file`, and its key. `None` if a generator reads the whole file.
    field: Option<(String, String)>,
    values: Yaml,
    pub(super) requests: Vec<Request>,
}

/// An entry of `valuesFrom`.
struct ValuesMap {
    values: YamlNode,
    /// `None` if something else reads it too, or its source cannot be edited.
    edit: Option<MapEdit>,
}

/// The value at `key`, or the list that `key` leads into.
fn value_at<'v>(values: YamlRef<'v>, key: &[String]) -> Option<YamlRef<'v>> {
    let step = |at: YamlRef<'v>, name: &String| {
        if matches!(at.node.value, YamlValue::List(_)) { Some(at) } else { at.field(name) }
    };
    key.iter().try_fold(values, step)
}

/// Moves each value of `edit` that the release does not set itself to the last ConfigMap that sets it, or else to the
/// last one, provided that no other release or environment reads that ConfigMap.
pub(super) fn take_map_edits(
    edit: &mut ValuesEdit,
    objects: &[Object<'_>],
    files: &InputFiles,
    readers: &Readers<'_>,
) -> Vec<MapEdit> {
    let Some(release) = objects.iter().find(|it| Some(it.yaml.location()) == edit.field.location) else {
        return Vec::new();
    };
    let entries = release.yaml.items_at("spec.valuesFrom").filter(|entry| entry.field("targetPath").is_none());
    let mut maps = entries.filter_map(|entry| ValuesMap::read(entry, release, objects, files, readers)).collect_vec();
    if maps.is_empty() || edit.values.is_empty_map() {
        return Vec::new();
    }
    let mut inline = Yaml::Map(Vec::new());
    for (key, value) in edit.values.leaves() {
        let is_inline = release.yaml.get("spec.values").and_then(|own| value_at(own, &key)).is_some();
        let setting = maps.iter().rposition(|map| value_at(map.values.root(), &key).is_some());
        let mut effective = maps[setting.unwrap_or(0)..].iter_mut().filter_map(|map| map.edit.as_mut());
        let target = if setting.is_some() { effective.next() } else { effective.next_back() };
        target.filter(|_| !is_inline).map_or(&mut inline, |map| &mut map.values).set(&key, value);
    }
    edit.values = inline;
    let edits = maps.into_iter().filter_map(|map| map.edit).filter(|map| !map.values.is_empty_map());
    edits.map(|map| MapEdit { requests: edit.requests.clone(), ..map }).collect_vec()
}

impl ValuesMap {
    fn read(
        entry: YamlRef<'_>,
        release: &Object<'_>,
        objects: &[Object<'_>],
        files: &InputFiles,
        readers: &Readers<'_>,
    ) -> Option<ValuesMap> {
        let name = entry.text_at("name").filter(|_| entry.text_at("kind") == Some("ConfigMap"))?;
        let key = entry.text_at("valuesKey").unwrap_or(DEFAULT_VALUES_KEY);
        let neighbors = objects.iter().filter(|it| it.namespace == release.namespace);
        let map = neighbors.clone().find(|it| it.kind_name == "ConfigMap" && it.name == name)?;
        let text = map.yaml.field("data")?.field(key)?.text()?;
        let is_same =
            |other: YamlRef<'_>| ["name", "valuesKey"].iter().all(|it| other.text_at(it) == entry.text_at(it));
        let users =
            neighbors.filter(|it| it.yaml.items_at("spec.valuesFrom").any(is_same)).map(Object::identity).collect_set();
        let origin = Origin::of(files, map.yaml.file_index);
        let edit = origin.and_then(|origin| MapEdit::locate(&origin, name, key, text));
        let edit = edit.filter(|edit| users.len() == 1 && readers.count(&edit.file) == 0);
        Some(ValuesMap { values: values::parse(text)?, edit })
    }
}

/// Whether Flux's variables can turn `source` into `built`.
fn may_become(source: &str, built: &str) -> bool {
    let is_same = |(own, other): (&str, &str)| own == other || own.contains("${");
    source.lines().count() == built.lines().count() && source.lines().zip(built.lines()).all(is_same)
}

impl MapEdit {
    /// Finds the file that gives the ConfigMap `name` this `text` under `key`. kustomize may have extended the name.
    fn locate(origin: &Origin, name: &str, key: &str, text: &str) -> Option<MapEdit> {
        let is_named = |yaml: &YamlRef<'_>, path: &str| yaml.text_at(path).is_some_and(|own| name.contains(own));
        let mut found = Vec::new();
        for file in origin.editable_paths() {
            for document in read_text(file).and_then(|it| parse_whole(&it)).into_iter().flat_map(|(nodes, _)| nodes) {
                let root = document.root();
                let own = root.field("data").and_then(|data| data.field(key)?.text());
                if is_named(&root, "metadata.name") && own.is_some_and(|own| may_become(own, text)) {
                    let own_name = root.text_at("metadata.name").unwrap_or_default();
                    found.push((own_name.len(), file.clone(), Some((own_name.to_owned(), key.to_owned()))));
                }
                for generator in root.items_at("configMapGenerator").filter(|it| is_named(it, "name")) {
                    let file = generated_from(generator, key, file)
                        .filter(|it| read_text(it).is_some_and(|own| may_become(&own, text)));
                    found.extend(file.map(|file| (generator.text_at("name").unwrap_or_default().len(), file, None)));
                }
            }
        }
        let (_, file, field) = found.into_iter().max_by_key(|(length, ..)| *length)?;
        let source = Source::parse(fs::read_to_string(&file).ok()?)?;
        (!source.is_generated()).then(|| MapEdit { file, field, values: Yaml::Map(Vec::new()), requests: Vec::new() })
    }

    /// Adds the edited file to `texts`, which may have other edits of it.
    pub(super) fn apply(&self, texts: &mut Texts) -> Result<(), Obstacle> {
        let text =
            texts.get(&self.file).cloned().or_else(|| fs::read_to_string(&self.file).ok()).ok_or(Obstacle::Format)?;
        let Some((name, key)) = &self.field else {
            texts.insert(self.file.clone(), self.merged(&text)?);
            return Ok(());
        };
        let source = Source::parse(text).ok_or(Obstacle::Format)?;
        let data = |node: &YamlNode| node.child("data")?.child(key)?.text().map(str::to_owned);
        let mut maps =
            source.documents.iter().map(|it| &it.node).filter(|it| it.root().text_at("metadata.name") == Some(name));
        let (old, values) = maps.find_map(|node| Some((node, data(node)?))).ok_or(Obstacle::Mismatch)?;
        let mut new = old.clone();
        let field = entry(&mut new, "data").and_then(|data| entry(data, key)).ok_or(Obstacle::Mismatch)?;
        if let YamlValue::Scalar { text, .. } = &mut field.value {
            *text = self.merged(&values)?.into();
        }
        texts.insert(self.file.clone(), source.edit(&[&Rewrite { old, new, added: Vec::new() }])?);
        Ok(())
    }

    fn merged(&self, text: &str) -> Result<String, Obstacle> {
        let own = values::parse(text).ok_or(Obstacle::Format)?;
        for (keys, _) in self.values.leaves() {
            if let Some(name) = value_at(own.root(), &keys).and_then(variable_in) {
                return Err(Obstacle::Variable { name: name.to_owned(), keys });
            }
        }
        with_merged(text, &self.values).ok_or(Obstacle::Layout)
    }
}

/// The file that a `configMapGenerator` of the kustomization at `path` reads for `key`.
fn generated_from(generator: YamlRef<'_>, key: &str, path: &Path) -> Option<PathBuf> {
    let file = generator.items_at("files").filter_map(YamlRef::text).find_map(|entry| match entry.split_once('=') {
        Some((own, file)) => (own == key).then_some(file),
        None => Path::new(entry).ends_with(key).then_some(entry),
    })?;
    path.parent()?.join(file).canonicalize().ok()
}
