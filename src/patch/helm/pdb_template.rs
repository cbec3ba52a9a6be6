//! A template for a new PodDisruptionBudget. It takes the name, the selector, and the conditions and loops around them
//! from the workload's template, so that it fits every release that has the workload.

use std::path::PathBuf;

use super::draft::Splice;
use super::sites::Site;
use super::template::{Action, Template, Verb};
use crate::base::Collect;
use crate::import::checks::duplicates::are_equal_values;
use crate::import::syntax::tree::YamlNode;
use crate::patch::yaml::{Indents, Yaml};

/// The fields of the workload's metadata that its PDB gets. Annotations may make it a hook.
const COPIED_METADATA: [&str; 3] = ["name", "namespace", "labels"];

pub(super) struct PdbTemplate<'s> {
    /// The `selector` of the workload.
    site: &'s Site<'s>,
    /// The fields of the spec that are not copied from the workload's template.
    pub(super) settings: Yaml,
    /// The lines before and after those fields.
    head: String,
    selector: String,
    /// The first line of the workload.
    start: usize,
}

impl<'s> PdbTemplate<'s> {
    pub(super) fn new(manifest: &Yaml, workload: &YamlNode, site: &'s Site<'s>) -> Option<PdbTemplate<'s>> {
        let template = &site.template;
        let manifest = manifest.to_node(1);
        // A selector that fits other pods too has been narrowed.
        let is_copied = are_equal_values(manifest.root().get("spec.selector")?, workload.root().get("spec.selector")?);
        let settings = manifest.root().entries_at("spec").filter(|(key, _)| *key != "selector" || !is_copied);
        let settings = Yaml::map(settings.map(|(key, value)| (key, Yaml::typed(value))));
        let selector = if is_copied { template.copy(template.block(site.line, site.entry)) } else { String::new() };
        let has_key = |line: usize, keys: &[&str]| {
            template.entry(line).is_some_and(|it| it.column == 0 && keys.contains(&it.key))
        };
        let metadata = (0..site.line).rfind(|line| has_key(*line, &["metadata"]))?;
        let start = (0..metadata).rev().take_while(|line| has_key(*line, &["apiVersion", "kind"])).last();
        let version = manifest.root().text_at("apiVersion")?;
        let head =
            format!("apiVersion: {version}\nkind: PodDisruptionBudget\n{}spec:\n", copy_metadata(template, metadata)?);
        Some(PdbTemplate { site, settings, head, selector, start: start.unwrap_or(metadata) })
    }

    pub(super) fn stated(&self) -> Splice {
        self.place(&self.settings.render_at(self.site.entry.column, Indents::DEFAULT), None)
    }

    /// The PDB exists only if `expression` is set, and has those settings.
    pub(super) fn reading(&self, expression: &str) -> Splice {
        let column = self.site.entry.column;
        self.place(&format!("{:column$}{{{{- toYaml {expression} | nindent {column} }}}}\n", ""), Some(expression))
    }

    fn place(&self, settings: &str, condition: Option<&str>) -> Splice {
        let Site { file, template, line, .. } = self.site;
        let document = format!("{}{settings}{}", self.head, self.selector);
        let guarded = |text: String| match condition {
            Some(condition) => format!("{{{{- if {condition} }}}}\n{text}{{{{- end }}}}\n"),
            None => text,
        };
        let scope = template.scope(*line);
        // Another file could not repeat the calls of a helper.
        if scope.iter().any(|action| action.verb == Verb::Define) {
            let start = template.span(self.start..self.start).start;
            return Splice { file: file.to_path_buf(), start, end: start, text: guarded(document + "---\n") };
        }
        Splice { file: self.new_file(), start: 0, end: 0, text: within(&scope, guarded(format!("---\n{document}"))) }
    }

    /// `web-pdb.yaml` beside `web-deployment.yaml` or `web.yaml`.
    fn new_file(&self) -> PathBuf {
        let file = self.site.file;
        let stem = file.file_stem().unwrap_or_default().to_string_lossy();
        let is_kind = |word: &&str| ["deployment", "statefulset"].contains(&word.to_lowercase().as_str());
        let words = stem.split(['-', '_', '.']).filter(|word| !is_kind(word)).chain(["pdb"]).collect_vec();
        let mut path = file.with_file_name(format!("{}.yaml", words.join("-")));
        for number in 2.. {
            if !path.exists() {
                break;
            }
            path.set_file_name(format!("{}-{number}.yaml", words.join("-")));
        }
        path
    }
}

/// The `metadata` that starts on `line`: the copied fields, or all of it if a helper or flow style has the name.
fn copy_metadata(template: &Template<'_>, line: usize) -> Option<String> {
    let whole = template.block(line, template.entry(line)?);
    let entries = whole.clone().skip(1).filter_map(|line| Some((line, template.entry(line)?))).collect_vec();
    let column = entries.iter().map(|(_, entry)| entry.column).min();
    let mut fields = entries;
    fields.retain(|(_, entry)| Some(entry.column) == column && COPIED_METADATA.contains(&entry.key));
    fields.retain(|(own, entry)| template.depth(*own) == template.depth(line) || entry.key == "namespace");
    if !fields.iter().any(|(_, entry)| entry.key == "name") {
        return Some(template.copy(whole));
    }
    let copies: String = fields.into_iter().map(|(line, entry)| template.copy(template.block(line, entry))).collect();
    Some(format!("metadata:\n{copies}"))
}

/// Puts `text` into the blocks of `scope`, after those of its assignments that are needed.
fn within(scope: &[&Action<'_>], mut text: String) -> String {
    for action in scope.iter().rev() {
        let variable = action.body.split([' ', ':', '=']).next().unwrap_or_default();
        // An assignment to `$_` is made for its side effect.
        if action.verb == Verb::Assign && variable != "$_" && !text.contains(variable) {
            continue;
        }
        text.insert_str(0, &format!("{{{{- {} }}}}\n", action.body));
        if action.verb.opens() {
            text += "{{- end }}\n";
        }
    }
    text
}
