//! A release of the input: which of its files the user can edit, and its rendering with such edits.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use super::draft::{Home, Texts, original_text};
use crate::base::{Collect, temporary};
use crate::import::sources::chart::Chart;
use crate::import::sources::disk::list;
use crate::import::sources::files::InputFiles;
use crate::import::sources::helm::{Release, RenderedChart};
use crate::import::sources::subprocess::ProgramOutput;
use crate::import::sources::values;
use crate::import::syntax::file_names::TemplatePath;
use crate::patch::diff::editor::{Source, with_merged};
use crate::patch::readers::Readers;
use crate::patch::unified::WorkDir;
use crate::patch::yaml::Yaml;

/// The most files and directories of a chart that is edited, since each rendering copies them. An estimate. It also
/// ends a cycle of links.
const MAX_CHART_ENTRIES: usize = 5000;
const DEFAULT_VALUES: &str = "values.yaml";

/// A file or a directory of a chart.
struct Entry {
    /// Canonical.
    path: PathBuf,
    /// The path within the chart.
    name: PathBuf,
}

pub(super) struct Installed<'a> {
    pub(super) chart: &'a RenderedChart,
    directory: Option<&'a WorkDir>,
    /// Starts with the chart's directory. Empty unless the chart is the user's own.
    entries: Vec<Entry>,
    /// The canonical paths of the release's values files.
    values_files: Vec<PathBuf>,
    /// The file that gets the values which the release itself does not override.
    file: Option<PathBuf>,
    /// Whether [`Home::Release`] can be written.
    holds_values: bool,
}

/// The entries of a chart, with links followed as helm does. `None` if there are too many.
fn list_chart(root: &Path) -> Option<Vec<Entry>> {
    let mut entries = vec![Entry { path: root.to_owned(), name: PathBuf::new() }];
    for index in 0..MAX_CHART_ENTRIES {
        let Some(parent) = entries.get(index) else { return Some(entries) };
        let entry =
            |path: PathBuf| Some(Entry { name: parent.name.join(path.file_name()?), path: path.canonicalize().ok()? });
        let children = list(&parent.path).into_iter().filter(|path| !path.ends_with(".git")).filter_map(entry);
        entries.extend(children.collect_vec());
    }
    None
}

impl<'a> Installed<'a> {
    /// `directory` is where the diff is applied.
    pub(super) fn all(
        files: &'a InputFiles,
        directory: Option<&'a WorkDir>,
        readers: &Readers<'_>,
    ) -> Vec<Installed<'a>> {
        let mut all = files.charts.iter().map(|chart| Installed::new(chart, files, directory)).collect_vec();
        for index in 0..all.len() {
            let is_shared = |path: &Path| {
                let mut others = all.iter().enumerate().filter(|(other, _)| *other != index);
                others.any(|(_, it)| it.uses_values(path)) || readers.count(path) > 0
            };
            all[index].file = all[index].choose_file(&is_shared);
        }
        all
    }

    fn new(chart: &'a RenderedChart, files: &InputFiles, directory: Option<&'a WorkDir>) -> Installed<'a> {
        let release = &chart.release;
        let is_remote = release.values_field.as_ref().is_some_and(|field| field.is_chart_remote);
        let is_in_checkout = |path: &PathBuf| directory.is_some_and(|it| it.reaches(path));
        let root = release.chart.canonicalize().ok().filter(|it| it.is_dir() && !is_remote).filter(is_in_checkout);
        let entries = root.and_then(|root| list_chart(&root)).unwrap_or_default();
        let holds_values = match &release.values_field {
            Some(field) => field.location.is_some_and(|location| files.file_names.origin(location).is_none()),
            None => entries.is_empty(),
        };
        let canonical = |file: &PathBuf| file.canonicalize().unwrap_or_else(|_| file.clone());
        let values_files = release.values_files.iter().map(canonical).collect_vec();
        Installed { chart, directory, entries, values_files, file: None, holds_values }
    }

    fn default_values(&self) -> Option<PathBuf> {
        let path = self.entries.first()?.path.join(DEFAULT_VALUES);
        Some(path.canonicalize().unwrap_or(path))
    }

    fn uses_values(&self, path: &Path) -> bool {
        self.values_files.iter().chain(&self.default_values()).any(|own| own == path)
    }

    /// Prefers the last file that no other release reads. A HelmRelease, and an Application with values of its own
    /// but no such file, keep their values themselves.
    fn choose_file(&self, is_shared: &dyn Fn(&Path) -> bool) -> Option<PathBuf> {
        let release = &self.chart.release;
        if self.needs_post_renderer() {
            return None;
        }
        let states_values = release.inline_values.is_some() || !release.parameters.is_empty();
        let uses_defaults = !self.holds_values || !states_values && self.values_files.is_empty();
        let defaults = self.default_values().filter(|_| uses_defaults);
        let files = self.values_files.iter().rev().chain(&defaults).filter(|path| self.is_editable_values(path));
        let files = files.collect_vec();
        let private = files.iter().find(|path| !is_shared(path));
        private.or_else(|| files.first().filter(|_| !self.holds_values)).map(|path| (*path).clone())
    }

    fn is_editable_values(&self, path: &Path) -> bool {
        let source = original_text(path).and_then(Source::parse);
        self.is_in_checkout(path) && source.is_some_and(|source| !source.is_generated())
    }

    fn is_in_checkout(&self, path: &Path) -> bool {
        self.directory.is_some_and(|directory| directory.reaches(path))
    }

    /// Whether the user runs helm on another's chart, so that no fix goes into the diff.
    pub(super) const fn needs_post_renderer(&self) -> bool {
        self.chart.release.values_field.is_none() && self.entries.is_empty()
    }

    /// Where the value at `key` takes effect. `None` if the release has no place for values.
    pub(super) fn home(&self, key: &[String]) -> Option<Home> {
        let own = self.holds_values.then_some(Home::Release(self.chart.file_index));
        let file = self.file.clone().map(Home::File);
        if self.overrides(key) { own } else { file.or(own) }
    }

    /// Whether the inline values or the parameters set `key`, or a key below it.
    fn overrides(&self, key: &[String]) -> bool {
        let release = &self.chart.release;
        let path = key.join(".");
        let is_below = |name: &str| name.strip_prefix(&path).is_some_and(|rest| rest.starts_with(['=', '.', '[']));
        let mut names = release.parameters.iter().filter_map(|flag| Some(flag.split_once('=')?.1));
        let inline = release.inline_values.as_deref().and_then(values::parse);
        names.any(is_below) || inline.is_some_and(|values| values.root().get(&path).is_some())
    }

    /// Whether `home` has the chart's defaults, which every release of it gets.
    pub(super) fn is_default(&self, home: &Home) -> bool {
        self.default_values().is_some_and(|path| *home == Home::File(path))
    }

    /// The chart's `values.yaml`, and the empty value that declares the new `key` there. `None` if the file lacks the
    /// key's parent, since a loop over that would then find another entry in every release.
    pub(super) fn declaration(&self, key: &[String], value: &Yaml) -> Option<(PathBuf, Yaml)> {
        let path = self.default_values().filter(|path| self.is_editable_values(path))?;
        let text = original_text(&path)?;
        let defaults = values::parse(&text)?;
        let (name, parents) = key.split_last()?;
        let parent = parents.iter().try_fold(&defaults, |node, step| node.child(step))?;
        let empty = match value {
            Yaml::Map(_) => Yaml::Map(Vec::new()),
            Yaml::List(_) => Yaml::List(Vec::new()),
            Yaml::Null | Yaml::Bool(_) | Yaml::Integer(_) | Yaml::Text(_) => "".into(),
        };
        let mut declared = Yaml::Map(Vec::new());
        declared.set(key, empty.clone());
        (parent.child(name).is_none() && with_merged(&text, &declared).is_some()).then_some((path, empty))
    }

    /// Whether the user maintains the template, as opposed to a dependency that helm downloads.
    pub(super) fn owns(&self, template: &TemplatePath) -> bool {
        !self.entries.is_empty() && Chart::open(&self.chart.release.chart).is_some_and(|it| it.has_source_of(template))
    }

    /// The canonical paths of the templates that the diff may edit.
    pub(super) fn templates(&self) -> Vec<&Path> {
        let is_template = |entry: &&Entry| entry.name.iter().any(|part| part == "templates") && entry.path.is_file();
        let paths = self.entries.iter().filter(is_template).map(|entry| entry.path.as_path());
        Vec::from_iter(paths.filter(|path| self.is_in_checkout(path)).collect_set())
    }

    /// The paths within the chart of a file, which may be new.
    fn names_of<'s>(&'s self, path: &'s Path) -> impl Iterator<Item = PathBuf> + 's {
        self.entries.iter().filter_map(move |entry| match path.parent() == Some(&entry.path) {
            true => Some(entry.name.join(path.file_name()?)),
            false => (entry.path == path).then(|| entry.name.clone()),
        })
    }

    pub(super) fn has_part(&self, path: &Path) -> bool {
        self.names_of(path).next().is_some()
    }

    pub(super) fn reads(&self, path: &Path) -> bool {
        self.values_files.iter().any(|own| own == path) || self.has_part(path)
    }

    /// Whether a template of another chart writes the object that holds its values.
    pub(super) fn is_templated(&self) -> bool {
        !self.holds_values && self.chart.release.values_field.as_ref().is_some_and(|field| field.location.is_some())
    }

    /// Runs helm with `texts` in place of those files, and with the values `added` to the release itself.
    pub(super) fn render(&self, texts: &Texts, added: Option<&Yaml>, stop: &AtomicBool) -> Option<ProgramOutput> {
        let original = &self.chart.release;
        let mut release = added.map_or_else(|| original.clone(), |added| with_values(original, added.clone()));
        // Values may hold secrets.
        let copy = temporary::private_directory().ok()?;
        if texts.keys().any(|path| self.names_of(path).next().is_some()) {
            release.chart = copy.path().join("chart");
            self.copy_chart(&release.chart, texts).ok()?;
        }
        for (index, path) in self.values_files.iter().enumerate() {
            let Some(text) = texts.get(path) else { continue };
            release.values_files[index] = copy.path().join(format!("values-{index}.yaml"));
            fs::write(&release.values_files[index], text).ok()?;
        }
        release.template(self.chart.version, stop).ok()
    }

    fn copy_chart(&self, target: &Path, texts: &Texts) -> std::io::Result<()> {
        for Entry { path, name } in &self.entries {
            if path.is_dir() {
                fs::create_dir(target.join(name))?;
            } else if path.is_file() && !texts.contains_key(path) {
                fs::copy(path, target.join(name))?;
            }
        }
        for (path, text) in texts {
            self.names_of(path).try_for_each(|name| fs::write(target.join(name), text))?;
        }
        Ok(())
    }
}

/// The release once the patch has delivered `added`: as a file, or as an edit of its object. In that object, a null
/// could be pruned before it reaches helm, so it removes the key instead.
fn with_values(release: &Release, mut added: Yaml) -> Release {
    let mut edited = release.clone();
    let Some(field) = &release.values_field else { return Release { inline_values: Some(added.render()), ..edited } };
    for parameter in edited.parameters.iter_mut().filter(|_| field.is_complete) {
        if let [flag, name, _] = parameter.splitn(3, '=').collect_vec()[..]
            && let Some(value) = added.take_scalar(name)
        {
            *parameter = format!("{flag}={name}={value}");
        }
    }
    let mut all = release.inline_values.as_deref().and_then(values::parse).unwrap_or_else(values::empty);
    added.merge_into(&mut all);
    Release { inline_values: Some(values::flow_style(&all)), ..edited }
}
