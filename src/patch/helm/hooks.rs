//! The edits of a chart's templates that may make a fix.
//!
//! An edit either states the field, or reads it from a new value. Only the second leaves the releases alone that do not
//! set the value, so it comes first if the release has values of its own.

use std::ops::Range;

use super::draft::{Candidate, Splice};
use super::installed::Installed;
use super::keys::Keys;
use super::pdb_template::PdbTemplate;
use super::rendering::Rendering;
use super::scopes::{NewValue, Subject, camel_case};
use super::sites::{Site, Sites};
use super::{Fix, Goal, PLACEHOLDER_NAME};
use crate::base::Collect;
use crate::import::syntax::comments::names_count;
use crate::import::syntax::tree::YamlNode;
use crate::patch::edit::Edit;
use crate::patch::yaml::{Indents, Yaml};

const PDB_VALUE: &str = "podDisruptionBudget";
const SELECTOR: &str = "selector";

/// The keys whose lines [`candidates`] needs.
pub(super) fn keys_to_locate(fix: &Fix, original: &Rendering) -> Vec<String> {
    let Goal::Edits(edits) = &fix.goal else { return vec![SELECTOR.to_owned()] };
    let mut keys = edits.iter().flat_map(|edit| edit.path.setting()).collect_vec();
    if let Some(object) = original.object(fix).map(YamlNode::root)
        && let Some((parent, _)) = edits[0].outermost_field(object).split_key()
    {
        let siblings = parent.find_value_in(object).into_iter().flat_map(|parent| parent.map_entries());
        keys.extend(siblings.map(|(key, _)| key.to_owned()));
    }
    keys
}

/// `fixed` is the object with all of its fixes. `None` if no line of the user's templates is the place for the fix.
pub(super) fn candidates(
    fix: &Fix,
    fixed: &YamlNode,
    sites: &Sites,
    keys: &Keys,
    release: &Installed<'_>,
) -> Option<Vec<Candidate>> {
    let subject = Subject { name: &fix.name, file: &fix.template.as_ref()?.file, keys };
    let object = sites.object(fix)?;
    let (mut stated, mut all) = match &fix.goal {
        Goal::Edits(edits) => Field::locate(edits, object, fixed, sites)?.candidates(fix, &subject),
        Goal::Pdb { manifest, .. } => {
            pdb_candidates(manifest, fixed, &sites.of(object.child("spec")?.child(SELECTOR)?)?, &subject)?
        }
    };
    for candidate in all.iter_mut().filter(|candidate| candidate.splice.is_some()) {
        candidate.declaration =
            candidate.assignments.first().and_then(|(_, it)| release.declaration(&candidate.key, it));
    }
    let has_own_values = release.home(&[String::new()]).is_some_and(|home| !release.is_default(&home));
    let is_unnamed = release.chart.release.name.is_none();
    // A value cannot refer to the release's real name.
    let needs_name = is_unnamed && stated.as_ref().is_some_and(|splice| splice.text.contains(PLACEHOLDER_NAME));
    // The chart's other releases, which may not be in the input, would get a stated field too.
    if has_own_values {
        return (!needs_name).then_some(all);
    }
    if let Some(splice) = stated.as_mut().filter(|_| needs_name) {
        splice.text = splice.text.replace(PLACEHOLDER_NAME, "{{ $.Release.Name }}");
    }
    all.splice(..0, stated.map(|splice| Candidate { splice: Some(splice), ..Candidate::default() }));
    Some(all)
}

fn with_value(splice: Splice, name: NewValue, value: &Yaml) -> Candidate {
    Candidate { key: name.key, assignments: vec![(Vec::new(), value.clone())], splice: Some(splice), declaration: None }
}

/// The edit that states a new PDB, and those that read it from a value.
fn pdb_candidates(
    manifest: &Yaml,
    workload: &YamlNode,
    selector: &Site<'_>,
    subject: &Subject<'_>,
) -> Option<(Option<Splice>, Vec<Candidate>)> {
    let template = PdbTemplate::new(manifest, workload, selector)?;
    let read = |name: NewValue| with_value(template.reading(&name.expression), name, &template.settings);
    Some((Some(template.stated()), subject.new_values(selector, PDB_VALUE).into_iter().map(read).collect_vec()))
}

/// The entry of a mapping that a fix sets.
struct Field<'s> {
    /// The name of its container, unless that is the first.
    container: Option<String>,
    key: String,
    /// What a value for it is called, in words.
    name: String,
    /// Null if the fix only removes an entry.
    value: Yaml,
    /// The entry that it replaces, or else the one that it precedes.
    site: Site<'s>,
    replaced: Range<usize>,
}

impl<'s> Field<'s> {
    fn locate(edits: &[Edit], object: &YamlNode, fixed: &YamlNode, sites: &'s Sites) -> Option<Field<'s>> {
        let path = edits[0].outermost_field(object.root());
        // The rest of another list may hold a secret.
        if edits[0].path.whole_field() != edits[0].path
            && !path.is_harmless_list()
            && path.find_value_in(object.root()).is_some()
        {
            return None;
        }
        let (parent, key) = path.split_key()?;
        let siblings = parent.find_value_in(object.root())?;
        let removed = edits.iter().filter_map(|edit| edit.path.split_key()).filter(|(own, _)| *own == parent);
        let mut old_keys = [key.clone()].into_iter().chain(removed.map(|(_, key)| key));
        let (site, replaced) = match old_keys.find_map(|key| siblings.node.child(&key)) {
            Some(old) => {
                let site = sites.of(old).filter(|site| !site.entry.has_dash)?;
                let lines = site.template.block(site.line, site.entry);
                (site, lines)
            }
            None => {
                let site = next_sibling(siblings.node, &key, sites)?;
                let is_comment = |line: &usize| site.template.line(*line).trim_start().starts_with('#');
                let first = (0..site.line).rev().take_while(is_comment).last().unwrap_or(site.line);
                (site, first..first)
            }
        };
        let value = path.find_value_in(fixed.root()).map_or(Yaml::Null, Yaml::typed);
        let container = path.further_container().and_then(|it| it.find_value_in(fixed.root())?.text_at("name"));
        Some(Field {
            container: container.map(str::to_owned),
            name: value_name(&path.setting(), &key),
            key,
            value,
            site,
            replaced,
        })
    }

    fn splice(&self, text: String) -> Splice {
        let Range { start, end } = self.site.template.span(self.replaced.clone());
        Splice { file: self.site.file.to_owned(), start, end, text }
    }

    /// The edit that states the field, unless it would take the place of an action, and those that read it.
    fn candidates(&self, fix: &Fix, subject: &Subject<'_>) -> (Option<Splice>, Vec<Candidate>) {
        let is_plain = self.site.template.actions_in(self.replaced.clone()).is_empty();
        if self.value == Yaml::Null {
            return (is_plain.then(|| self.splice(String::new())), Vec::new());
        }
        let set = |key| Candidate { key, assignments: vec![(Vec::new(), self.value.clone())], ..Candidate::default() };
        let is_same_key = !is_plain && self.site.entry.key == self.key;
        let existing = subject.keys_read_at(&self.site).into_iter().filter(|_| is_same_key).map(set).collect_vec();
        // A second value for a count would silently override whoever scales with the first.
        if is_same_key && names_count(&self.key) {
            return (None, existing);
        }
        let entry = Yaml::map([(self.key.as_str(), self.value.clone())]);
        let stated = is_plain.then(|| self.splice(entry.render_at(self.site.entry.column, Indents::DEFAULT)));
        let name = camel_case(&self.name);
        let beside = subject.beside(&self.site, &name).filter(|_| !is_plain);
        let names = beside.into_iter().chain(subject.new_values(&self.site, &self.qualified(&name, fix)));
        let read = |name: NewValue| with_value(self.splice(self.reading(&name.expression)), name, &self.value);
        (stated, existing.into_iter().chain(names.map(read)).collect_vec())
    }

    /// A name that says which object or further container the field is of.
    fn qualified(&self, name: &str, fix: &Fix) -> String {
        let owner = match fix.kind.as_str() {
            "PodDisruptionBudget" => "pdb",
            "Service" => "service",
            _ => self.container.as_deref().unwrap_or_default(),
        };
        camel_case(&format!("{owner} {name}"))
    }

    /// The lines that print the field if `expression` is set, and otherwise what they printed before.
    fn reading(&self, expression: &str) -> String {
        let margin = " ".repeat(self.site.entry.column);
        let value = match self.value {
            Yaml::Null | Yaml::Bool(_) | Yaml::Integer(_) => " {{ . }}".to_owned(),
            Yaml::Text(_) => " {{ quote . }}".to_owned(),
            Yaml::List(_) | Yaml::Map(_) => format!("\n{margin}  {{{{- toYaml . | nindent {} }}}}", margin.len() + 2),
        };
        let mut text = format!("{margin}{{{{- with {expression} }}}}\n{margin}{}:{value}\n", self.key);
        if !self.replaced.is_empty() {
            text += &format!("{margin}{{{{- else }}}}\n{}", self.site.template.copy(self.replaced.clone()));
        }
        text + &format!("{margin}{{{{- end }}}}\n")
    }
}

/// A key within a hook or a probe, such as `sleep`, says nothing without its parents. `setting` ends with `key`.
fn value_name(setting: &[String], key: &str) -> String {
    match setting {
        [first, rest @ ..] if first == "lifecycle" && !rest.is_empty() => rest.join(" "),
        [first, _, ..] if first.ends_with("Probe") => setting.join(" "),
        _ => key.rsplit('/').next().unwrap_or_default().to_owned(),
    }
}

/// The entry before which a new one goes: the last of those with the fewest conditions. By convention, `replicas` is the
/// first field of a spec.
fn next_sibling<'s>(mapping: &YamlNode, key: &str, sites: &'s Sites) -> Option<Site<'s>> {
    let mut all = mapping.root().map_entries().filter_map(|(_, value)| sites.of(value.node)).collect_vec();
    all.retain(|site| !site.entry.has_dash);
    if key != "replicas" {
        all.reverse();
    }
    all.into_iter().min_by_key(|site| site.template.depth(site.line))
}
