//! Finds the keys that a chart's values may have, and ranks them as candidates for a field.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::path::Path;

use super::counts::CommentedValues;
use super::template::Template;
use crate::base::{Collect, DynSort, VecMap, VecSet};
use crate::import::sources::chart::{Chart, packed_owner};
use crate::import::sources::disk::{list, read_text};
use crate::import::sources::helm::Release;
use crate::import::sources::values;
use crate::import::syntax::comments;
use crate::import::syntax::file_names::TemplatePath;
use crate::import::syntax::tree::{YamlNode, YamlRef};
use crate::import::syntax::yaml::parse_whole;

pub(super) type Key = Vec<String>;

pub(super) const VALUES: &str = "Values";
/// The most sections that may be a workload's own. An estimate.
const MAX_SECTIONS: usize = 2;
/// The depth of the directories below `templates/` that are read. An estimate.
const MAX_TEMPLATE_LEVELS: usize = 4;

/// The keys of one chart or subchart, from the root of the release's values.
#[derive(Clone, Default)]
pub(super) struct Keys {
    /// Each key, with whether its default is a string.
    pub(super) known: VecMap<Key, bool>,
    /// The keys that the object's own template names.
    used: VecSet<Key>,
    /// The keys that it names below a variable or the dot, as a loop over workloads does.
    relative: VecSet<Key>,
    /// The mappings among the values, each with its key or, in a list, its `name`.
    sections: VecMap<Key, String>,
    pub(super) commented: CommentedValues,
    /// The key of the subchart.
    pub(super) prefix: Key,
}

/// Splits `podDisruptionBudget` or `kube-state` into lower-case words without a plural `s`.
pub(super) fn words(name: &str) -> Vec<String> {
    let spaced: String =
        name.chars().flat_map(|c| [c.is_ascii_uppercase().then_some(' '), Some(c)]).flatten().collect();
    let parts = spaced.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    parts.map(|word| word.trim_end_matches('s').to_lowercase()).collect_vec()
}

/// How well a key's name fits a field, from 1 to 10. `None` if it does not.
fn resemblance(name: &str, field: &str) -> Option<usize> {
    let (own, wanted) = (words(name), words(field));
    let initials: String = wanted.iter().filter_map(|word| word.chars().next()).collect();
    let shared = own.iter().filter(|word| wanted.contains(word)).count();
    let fits = shared > 0 && (shared == wanted.len() || shared == own.len() && 2 * shared >= wanted.len());
    if name == initials { Some(10) } else { fits.then(|| 10 * shared / own.len().max(wanted.len())) }
}

fn references(template: &str, prefix: &[String]) -> Vec<Key> {
    let key = |rest: &str| {
        let path = rest.split(|c: char| !c.is_ascii_alphanumeric() && !"._".contains(c)).next().unwrap_or_default();
        prefix.iter().cloned().chain(path.split('.').filter(|it| !it.is_empty()).map(str::to_owned)).collect_vec()
    };
    template.split(".Values.").skip(1).map(key).collect_vec()
}

fn read_yaml(file: &Path) -> Option<YamlNode> {
    parse_whole(&read_text(file)?)?.0.into_iter().next()
}

impl Keys {
    /// Reads the values, schema and templates of the chart that holds `template`. `libraries` are the templates of
    /// the release's library charts.
    pub(super) fn read(release: &Release, template: &TemplatePath, libraries: &[String]) -> Keys {
        let prefix = &template.subcharts;
        let mut keys = Keys { prefix: prefix.clone(), ..Keys::default() };
        let root = Chart::open(&release.chart);
        if let Some(Chart { directory, .. }) = root.as_ref().and_then(|chart| chart.owner_of(template)) {
            keys.add_templates(&directory.join("templates"), prefix, MAX_TEMPLATE_LEVELS);
            libraries.iter().for_each(|text| keys.add_template(text, prefix));
            keys.add_own_template(&read_text(&directory.join(&template.file)).unwrap_or_default());
            read_yaml(&directory.join("values.schema.json")).iter().for_each(|it| keys.add_schema(it.root(), prefix));
            keys.add_file(&read_text(&directory.join("values.yaml")).unwrap_or_default(), prefix);
        } else if let Some(chart) = packed_owner(&release.chart, template) {
            chart.templates(false).for_each(|text| keys.add_template(text, prefix));
            keys.add_own_template(chart.file(&template.file).unwrap_or_default());
            chart.yaml("values.schema.json").iter().for_each(|it| keys.add_schema(it.root(), prefix));
            keys.add_file(chart.file("values.yaml").unwrap_or_default(), prefix);
        }
        let files = [release.chart.join("values.yaml")].into_iter().chain(release.values_files.iter().cloned());
        files.filter_map(|file| read_text(&file)).for_each(|text| keys.add_file(&text, &[]));
        release.merged_values.iter().chain(&release.inline_values).for_each(|text| keys.add_file(text, &[]));
        keys.known.retain(|key, _| key.len() > prefix.len() && key.starts_with(prefix));
        keys.sections.retain(|key, _| keys.known.contains_key(key));
        keys
    }

    fn add_own_template(&mut self, text: &str) {
        self.used.extend(references(text, &self.prefix));
        let Some(template) = Template::parse(text) else { return };
        let chains = template.actions().iter().flat_map(|action| action.references());
        for chain in chains.filter(|chain| !chain.contains(&VALUES)) {
            self.relative
                .extend((2..=chain.len()).map(|end| chain[1..end].iter().map(|it| (*it).to_owned()).collect_vec()));
        }
    }

    /// The sections of the values that are named after the workload `name`, best first.
    pub(super) fn sections_of(&self, name: &str) -> Vec<Key> {
        let subject = words(name);
        let shared = |label: &str| words(label).iter().filter(|word| subject.contains(word)).count();
        let is_named =
            |label: &str| shared(label) == words(label).len().max(1) || words(label).concat() == subject.concat();
        let mut sections = self.sections.iter().filter(|(_, label)| is_named(label)).collect_vec();
        let rank = |key: &Key, label: &str| {
            let own = words(&format!("{} {label}", key.join(" ")));
            subject.iter().filter(|word| own.contains(word)).count()
        };
        sections.dyn_sort_by_key(|(key, label)| (Reverse(rank(key, label)), key.len()));
        sections.into_iter().take(MAX_SECTIONS).map(|(key, _)| key.clone()).collect_vec()
    }

    /// With the keys that the template may read in the sections of the workload `name`, even if no values set them.
    pub(super) fn for_workload(&self, name: &str) -> Cow<'_, Keys> {
        let mut keys = Cow::Borrowed(self);
        for section in self.sections_of(name) {
            for key in self.relative.iter().map(|below| [&section[..], below].concat()) {
                keys.to_mut().known.entry(key.clone()).or_default();
                keys.to_mut().used.insert(key);
            }
        }
        keys
    }

    fn add_templates(&mut self, directory: &Path, prefix: &[String], levels: usize) {
        for path in list(directory) {
            if levels > 0 && path.is_dir() {
                self.add_templates(&path, prefix, levels - 1);
            }
            self.add_template(&read_text(&path).unwrap_or_default(), prefix);
        }
    }

    fn add_template(&mut self, text: &str, prefix: &[String]) {
        for key in references(text, prefix) {
            self.known.extend((1..=key.len()).map(|length| (key[..length].to_vec(), false)));
        }
    }

    fn add_schema(&mut self, schema: YamlRef<'_>, prefix: &[String]) {
        for (name, property) in schema.entries_at("properties") {
            let key = [prefix, &[name.to_owned()]].concat();
            self.add_schema(property, &key);
            self.known.insert(key, false);
        }
    }

    fn add_file(&mut self, text: &str, prefix: &[String]) {
        if let Some(values) = values::parse(text) {
            self.add_values(values.root(), prefix);
            self.commented.add(values.root(), prefix, &comments::trailing(text));
        }
    }

    fn add_values(&mut self, values: YamlRef<'_>, prefix: &[String]) {
        let entries = values.map_entries().map(|(name, value)| (name.to_owned(), name, value));
        let items = values
            .list_items()
            .enumerate()
            .filter_map(|(index, it)| Some((index.to_string(), it.text_at("name")?, it)));
        for (step, label, value) in entries.chain(items) {
            let key = [prefix, &[step]].concat();
            self.add_values(value, &key);
            self.sections.extend(value.map_entries().next().map(|_| (key.clone(), label.to_owned())));
            self.known.insert(key, value.is_quoted());
        }
    }

    /// The keys that may set `field` of the object called `name`, each with a rank. The weights are estimates: a parent
    /// key that names the object or one that its template uses counts for more than an exact spelling.
    pub(super) fn candidates(&self, field: &str, name: &str) -> Vec<(isize, Key)> {
        let subject = words(name);
        let rank = |key: &Key| {
            let is_named = |part: &&String| words(part).iter().any(|word| subject.contains(word));
            let parts = &key[self.prefix.len()..];
            // Some charts have one setting for each workload, as in `replicaCount.web`.
            let is_by_workload = parts.last().is_some_and(|last| is_named(&last) && resemblance(last, field).is_none());
            let (last, parents) = parts[..parts.len() - usize::from(is_by_workload)].split_last()?;
            let named = parents.iter().filter(is_named).count() + usize::from(is_by_workload);
            let is_used = self.used.iter().any(|used| used.starts_with(key));
            let rank = resemblance(last, field)? + 12 * named + 20 * usize::from(is_used);
            Some((rank.cast_signed() - 4 * parents.len().cast_signed(), key.clone()))
        };
        self.known.keys().filter_map(rank).collect_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_may_end_with_the_name_of_its_workload() {
        let mut keys = Keys::default();
        keys.add_file("replicaCount: {web: 1, worker: 1}", &[]);
        let best = keys.candidates("replicas", "shop-web").into_iter().max().expect("a candidate");
        assert_eq!(best.1, ["replicaCount", "web"]);
    }

    #[test]
    fn the_section_of_a_workload_is_the_outermost_with_most_of_its_name() {
        let mut keys = Keys::default();
        keys.add_file("{serviceOrders: {service: {port: 80}}, service: {port: 80}, users: {port: 80}}", &[]);
        assert_eq!(keys.sections_of("service-orders")[0], ["serviceOrders"]);
    }
}
