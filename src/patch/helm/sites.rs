//! Finds the line of a template that prints a key of an object. Helpers, loops and conditions hide that, so each such
//! line gets a number in its key, and helm's output shows which numbers the object has.

use std::path::{Path, PathBuf};

use super::Fix;
use super::draft::{Texts, original_text};
use super::rendering::Rendering;
use super::template::{Entry, Template};
use crate::base::{VecMap, VecSet};
use crate::import::syntax::tree::{YamlNode, YamlValue};

/// Separates a key from its number.
const MARK: &str = "-rollproof-";
/// The keys that helm itself reads, or by which helpers look objects up.
const UNMARKED: [&str; 5] = ["apiVersion", "kind", "metadata", "name", "namespace"];

/// A line of a template that starts an entry of a mapping.
pub(super) struct Site<'s> {
    pub(super) file: &'s Path,
    pub(super) template: Template<'s>,
    pub(super) line: usize,
    pub(super) entry: Entry<'s>,
}

#[derive(Default)]
pub(super) struct Sites {
    originals: VecMap<PathBuf, String>,
    /// The file and line of each number, from 1.
    lines: Vec<(PathBuf, usize)>,
    /// The `line` of an entry's value is the number of its key, or 0.
    rendering: Rendering,
}

impl Sites {
    /// Adds to `texts` the templates with a number in each of `keys`.
    pub(super) fn mark(templates: &[&Path], keys: &VecSet<String>, texts: &mut Texts) -> Sites {
        let mut sites = Sites::default();
        for &path in templates {
            let Some(text) = original_text(path) else { continue };
            texts.extend(sites.mark_file(path, &text, keys).map(|marked| (path.to_owned(), marked)));
            sites.originals.insert(path.to_owned(), text);
        }
        sites
    }

    fn mark_file(&mut self, path: &Path, text: &str, keys: &VecSet<String>) -> Option<String> {
        let template = Template::parse(text)?;
        let mut marked = String::new();
        for line in 0..template.line_count() {
            let start = marked.len();
            marked += template.line(line);
            if let Some(entry) = template.entry(line).filter(|it| keys.contains(it.key) && !UNMARKED.contains(&it.key))
            {
                self.lines.push((path.to_owned(), line));
                marked.insert_str(start + entry.column + entry.key.len(), &format!("{MARK}{}", self.lines.len()));
            }
        }
        Some(marked)
    }

    /// Takes helm's output for the marked templates.
    pub(super) fn read(&mut self, mut rendering: Rendering) {
        rendering.edit_recursively(&|node| {
            let YamlValue::Map(entries) = &mut node.value else { return };
            for (key, value) in entries {
                let (name, number) = key.split_once(MARK).unwrap_or((key, ""));
                value.line = number.parse().unwrap_or(0);
                *key = name.into();
            }
        });
        self.rendering = rendering;
    }

    /// The object of a fix, whose values [`Sites::of`] takes.
    pub(super) fn object(&self, fix: &Fix) -> Option<&YamlNode> {
        self.rendering.object(fix)
    }

    /// Where the key of a value is. `None` if it comes from the values, or from a template that is not the user's.
    pub(super) fn of(&self, value: &YamlNode) -> Option<Site<'_>> {
        let (file, line) = self.lines.get((value.line as usize).checked_sub(1)?)?;
        let template = Template::parse(&self.originals[file])?;
        let entry = template.entry(*line)?;
        Some(Site { file, template, line: *line, entry })
    }
}
