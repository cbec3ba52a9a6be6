//! The `directory` settings of an Argo CD Application. Source: Argo CD, docs/user-guide/directory.md.

use std::path::Path;

use super::refusal::Refusal;
use crate::base::Collect;
use crate::config::matches_wildcard;
use crate::import::syntax::tree::YamlRef;

/// The characters of a glob that are not applied.
const UNSUPPORTED: [char; 5] = ['?', '[', '\\', '{', '}'];

/// Which files of a directory an Application deploys.
#[derive(PartialEq, Eq)]
pub(super) struct Selection<'a> {
    root: &'a Path,
    pub(super) recurse: bool,
    /// Patterns for a path below `root`, in which `*` also matches `/`. Without any, all files are included.
    include: Vec<String>,
    exclude: Vec<String>,
}

impl<'a> Selection<'a> {
    pub(super) fn read(source: YamlRef<'_>, root: &'a Path) -> Result<Selection<'a>, Refusal> {
        Ok(Selection {
            root,
            recurse: source.is_true_at("directory.recurse"),
            include: patterns(source, "directory.include")?,
            exclude: patterns(source, "directory.exclude")?,
        })
    }

    pub(super) fn selects(&self, file: &Path) -> bool {
        let parts = file.strip_prefix(self.root).unwrap_or(file).iter().map(|part| part.to_string_lossy());
        let path = parts.collect_vec().join("/");
        let matches = |patterns: &[String]| patterns.iter().any(|pattern| matches_wildcard(pattern, &path));
        (self.include.is_empty() || matches(&self.include)) && !matches(&self.exclude)
    }
}

/// The glob at `path`, with one list such as `{a,b}` expanded.
fn patterns(source: YamlRef<'_>, path: &str) -> Result<Vec<String>, Refusal> {
    let Some(glob) = source.text_at(path).filter(|glob| !glob.is_empty()) else { return Ok(Vec::new()) };
    let list = glob.split_once('{').and_then(|(start, rest)| Some((start, rest.split_once('}')?)));
    let patterns = match list {
        Some((start, (items, end))) => items.split(',').map(|item| format!("{start}{item}{end}")).collect_vec(),
        None => vec![glob.to_owned()],
    };
    match patterns.iter().any(|pattern| pattern.contains(UNSUPPORTED)) {
        true => Err(format!("it applies only `*` and one list such as `{{a,b}}` in `{path}`").into()),
        false => Ok(patterns),
    }
}
