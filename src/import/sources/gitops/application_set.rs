//! Expands an Argo CD ApplicationSet with list and Git generators into Applications.
//!
//! Source: `applicationset/generators/{list,git}.go` and `applicationset/utils/utils.go` in Argo CD.

use std::path::{Path, PathBuf};

use super::locator::Locator;
use super::plan::check_fields;
use super::refusal::Refusal;
use super::repository::{Address, Repository};
use crate::base::{Collect, DynSort, VecMap, VecSet};
use crate::import::sources::disk::{list, read_text};
use crate::import::sources::walk::MAX_LEVELS;
use crate::import::syntax::pattern::GlobPattern;
use crate::import::syntax::tree::{YamlNode, YamlRef, YamlValue};
use crate::import::syntax::yaml::parse_whole;

const SET_FIELDS: &str = "generators template goTemplate goTemplateOptions syncPolicy strategy preservedFields \
                          ignoreApplicationDifferences applyNestedSelectors";
const GIT_FIELDS: &str = "repoURL revision directories files pathParamPrefix values requeueAfterSeconds";

/// The values for one Application, by dotted name.
type Parameters = VecMap<String, String>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    /// `{{path.basename}}`
    Plain,
    /// `{{ .path.basename }}`
    Go,
}

/// The Applications of the set, and the reason for each generator or Application that is not understood.
pub(super) fn expand(
    set: YamlRef<'_>,
    locator: &Locator<'_>,
    listings: &mut Listings,
) -> Vec<Result<YamlNode, Refusal>> {
    if let Err(refusal) = check_fields(set, "spec", SET_FIELDS) {
        return vec![Err(refusal)];
    }
    let generators = set.items_at("spec.generators").collect_vec();
    let Some(template) = set.get("spec.template").filter(|_| !generators.is_empty()) else {
        return vec![Err("it lacks `template` or `generators`".into())];
    };
    let syntax = if set.is_true_at("spec.goTemplate") { Syntax::Go } else { Syntax::Plain };
    let mut applications = Vec::new();
    for generator in generators {
        match generate(generator, syntax, locator, listings) {
            Ok(all) => applications.extend(all.iter().map(|it| syntax.fill_node(template.node, it))),
            Err(refusal) => applications.push(Err(refusal)),
        }
    }
    applications
}

fn generate(
    generator: YamlRef<'_>,
    syntax: Syntax,
    locator: &Locator<'_>,
    listings: &mut Listings,
) -> Result<Vec<Parameters>, Refusal> {
    if let Some((other, _)) = generator.map_entries().find(|(key, _)| !matches!(*key, "list" | "git")) {
        return Err(format!("it follows only list and Git generators, and not `{other}`").into());
    }
    check_fields(generator, "list", "elements")?;
    check_fields(generator, "git", GIT_FIELDS)?;
    match (generator.get("list"), generator.get("git")) {
        (Some(list), None) => Ok(list.items_at("elements").map(flatten).collect_vec()),
        (None, Some(git)) => {
            let repository = locator.git(&Address::new(git.text_at("repoURL"), git.text_at("revision")))?;
            generate_from_git(git, syntax, &repository, listings)
        }
        _ => Err("a generator must be either `list` or `git`".into()),
    }
}

fn generate_from_git(
    git: YamlRef<'_>,
    syntax: Syntax,
    repository: &Repository,
    listings: &mut Listings,
) -> Result<Vec<Parameters>, Refusal> {
    let prefix = match git.text_at("pathParamPrefix") {
        None | Some("") => "path".to_owned(),
        Some(prefix) => format!("{prefix}.path"),
    };
    let mut all = Vec::new();
    if git.items_at("directories").next().is_some() {
        for directory in select(git, Entry::Directory, listings.of(&repository.root, Entry::Directory))? {
            all.push(syntax.path_parameters(&prefix, &directory));
        }
    } else {
        for file in select(git, Entry::File, listings.of(&repository.root, Entry::File))? {
            all.extend(file_parameters(&file, &prefix, syntax, repository)?);
        }
    }
    for parameters in &mut all {
        let generated = parameters.clone();
        for (name, value) in git.entries_at("values") {
            let value = syntax.fill(value.text().unwrap_or_default(), &generated)?;
            parameters.insert(format!("values.{name}"), value);
        }
    }
    let reason = "its Git generator matches nothing in this checkout".to_owned();
    if all.is_empty() { Err(repository.lacks(reason)) } else { Ok(all) }
}

/// A file holds the values of one Application, or a list of such values.
fn file_parameters(file: &str, prefix: &str, syntax: Syntax, repo: &Repository) -> Result<Vec<Parameters>, Refusal> {
    let text = read_text(&repo.resolve(&repo.root.join(file))?);
    let (documents, _) = text.and_then(|it| parse_whole(&it)).ok_or_else(|| format!("`{file}` is not YAML or JSON"))?;
    let (directory, name) = file.rsplit_once('/').unwrap_or((".", file));
    let mut of_path = syntax.path_parameters(prefix, directory);
    of_path.insert(format!("{prefix}.filename"), name.to_owned());
    of_path.insert(format!("{prefix}.filenameNormalized"), normalize(name));
    let mut all = match documents.first() {
        Some(document) => document.root().one_or_many().map(flatten).collect_vec(),
        None => vec![Parameters::new()],
    };
    for parameters in &mut all {
        parameters.extend(of_path.clone());
    }
    Ok(all)
}

/// The sorted paths of the directories and of the files below each root that a generator has read.
#[derive(Default)]
pub(super) struct Listings(VecMap<(PathBuf, Entry), Vec<String>>);

impl Listings {
    fn of(&mut self, root: &Path, entry: Entry) -> &[String] {
        self.0.entry((root.to_owned(), entry)).or_insert_with(|| {
            let mut paths = Vec::new();
            entry.collect(root, "", MAX_LEVELS, &mut paths);
            paths.dyn_sort();
            paths
        })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Entry {
    Directory,
    File,
}

impl Entry {
    /// In a pattern for files, `*` also matches `/`, because Argo CD lists them with `git ls-files` by default.
    fn fits(self, pattern: &str, path: &str) -> bool {
        let is_as_deep = pattern.matches('/').count() == path.matches('/').count();
        GlobPattern::new(pattern).fits(path) && (self == Entry::File || is_as_deep)
    }

    /// Collects the paths below `directory`, each after `prefix`. Links to directories are not followed.
    fn collect(self, directory: &Path, prefix: &str, levels: usize, found: &mut Vec<String>) {
        let Some(levels) = levels.checked_sub(1) else { return };
        for path in list(directory) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let is_hidden = name == ".git" || self == Entry::Directory && name.starts_with('.');
            if !path.is_dir() {
                found.extend((self == Entry::File).then(|| format!("{prefix}{name}")));
            } else if !is_hidden && !path.is_symlink() {
                found.extend((self == Entry::Directory).then(|| format!("{prefix}{name}")));
                self.collect(&path, &format!("{prefix}{name}/"), levels, found);
            }
        }
    }
}

/// Those of `all` paths that a rule includes and none excludes.
fn select(git: YamlRef<'_>, entry: Entry, all: &[String]) -> Result<Vec<String>, Refusal> {
    let key = if entry == Entry::File { "files" } else { "directories" };
    let (mut included, mut excluded) = (Vec::new(), Vec::new());
    for rule in git.items_at(key) {
        let pattern = rule.text_at("path").unwrap_or_default();
        if pattern.contains(['?', '[', '{', '\\']) || pattern.starts_with([':', '/']) || pattern.contains("./") {
            return Err(format!("it applies only plain paths and `*` in `git.{key}`").into());
        }
        if rule.is_true_at("exclude") { excluded.push(pattern) } else { included.push(pattern) }
    }
    let mut paths = VecSet::new();
    for pattern in included {
        let start = pattern.split('*').next().unwrap_or_default();
        let candidates = all[all.partition_point(|path| path.as_str() < start)..].iter();
        paths.extend(candidates.take_while(|path| path.starts_with(start)).filter(|path| entry.fits(pattern, path)));
    }
    Ok(paths.into_iter().filter(|path| !excluded.iter().any(|it| entry.fits(it, path))).cloned().collect_vec())
}

fn flatten(values: YamlRef<'_>) -> Parameters {
    let mut parameters = Parameters::new();
    let mut pending = values.map_entries().map(|(key, value)| (key.to_owned(), value)).collect_vec();
    while let Some((name, value)) = pending.pop() {
        pending.extend(value.map_entries().map(|(key, child)| (format!("{name}.{key}"), child)));
        pending.extend(value.list_items().enumerate().map(|(index, item)| (format!("{name}.{index}"), item)));
        parameters.extend(printed(value).map(|text| (name, text)));
    }
    parameters
}

/// A scalar as Argo CD prints it once it is parsed as YAML 1.1, in which `no` is false and `1.10` is 1.1.
fn printed(value: YamlRef<'_>) -> Option<String> {
    let text = value.text()?;
    if value.is_quoted() {
        return Some(text.to_owned());
    }
    let float = text.parse::<f64>().ok().filter(|number| number.is_finite());
    Some(match (value.as_bool(), value.as_int(), float) {
        (Some(flag), ..) => flag.to_string(),
        (None, Some(integer), _) => integer.to_string(),
        (None, None, Some(number)) => number.to_string(),
        (None, None, None) => text.to_owned(),
    })
}

/// Argo CD's `SanitizeName`.
fn normalize(name: &str) -> String {
    let valid = name.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
    valid.trim_matches(['-', '.']).to_owned()
}

impl Syntax {
    fn path_parameters(self, prefix: &str, directory: &str) -> Parameters {
        let basename = directory.rsplit('/').next().unwrap_or_default();
        let mut parameters = Parameters::new();
        let whole = if self == Syntax::Go { format!("{prefix}.path") } else { prefix.to_owned() };
        parameters.insert(whole, directory.to_owned());
        parameters.insert(format!("{prefix}.basename"), basename.to_owned());
        parameters.insert(format!("{prefix}.basenameNormalized"), normalize(basename));
        for (index, segment) in directory.split('/').enumerate() {
            let name = match self {
                Syntax::Plain => format!("{prefix}[{index}]"),
                Syntax::Go => format!("{prefix}.segments.{index}"),
            };
            parameters.insert(name, segment.to_owned());
        }
        parameters
    }

    fn fill_node(self, node: &YamlNode, parameters: &Parameters) -> Result<YamlNode, Refusal> {
        let value = match &node.value {
            YamlValue::Scalar { text, quoted } => {
                YamlValue::Scalar { text: self.fill(text, parameters)?.into(), quoted: *quoted || text.contains("{{") }
            }
            YamlValue::List(items) => {
                YamlValue::List(items.iter().map(|it| self.fill_node(it, parameters)).collect::<Result<_, _>>()?)
            }
            YamlValue::Map(entries) => {
                let mut filled = Vec::new();
                for (key, value) in entries {
                    filled.push((self.fill(key, parameters)?.into(), self.fill_node(value, parameters)?));
                }
                YamlValue::Map(filled)
            }
        };
        Ok(YamlNode { line: node.line, value })
    }

    fn fill(self, mut text: &str, parameters: &Parameters) -> Result<String, Refusal> {
        let mut filled = String::new();
        while let Some((before, rest)) = text.split_once("{{") {
            let (tag, after) = rest.split_once("}}").ok_or("its template has an unclosed `{{`")?;
            filled += before;
            match self {
                Syntax::Plain => match parameters.get(tag.trim()) {
                    Some(value) => filled += value,
                    None => filled.extend(["{{", tag, "}}"]),
                },
                Syntax::Go => filled += go_value(tag, parameters)?,
            }
            text = after;
        }
        Ok(filled + text)
    }
}

fn go_value<'p>(action: &str, parameters: &'p Parameters) -> Result<&'p str, Refusal> {
    let name = match action.split_whitespace().collect_vec()[..] {
        [field] => field.to_owned(),
        ["index", field, key] => format!("{field}.{}", key.trim_matches('"')),
        _ => String::new(),
    };
    let value = name.strip_prefix('.').and_then(|name| parameters.get(name));
    Ok(value.ok_or("its template uses a function, a condition or a parameter that is not set")?)
}
