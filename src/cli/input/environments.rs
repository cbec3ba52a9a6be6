//! Tells the user that a directory holds several environments, such as staging and production, and how to check one.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use super::manifests::input_flags;
use crate::base::words::counted;
use crate::base::{Collect, DynSort, VecMap};
use crate::cli::args::manifests::ManifestInputArgs;
use crate::config::code::DUPLICATE;
use crate::config::escaped;
use crate::import::message::UnusableInput;
use crate::import::message::code::NO_OBJECT;
use crate::import::objects::ObjectFilter;
use crate::import::sources::environments::{Environments, Selection};
use crate::import::sources::files::InputFiles;
use crate::report::formats::reproduce;

const MAX_PATHS_IN_ERROR: usize = 20;
const MAX_PATHS_IN_NOTE: usize = 3;
/// How many commands a failed import suggests for one kind of warning, such as an unrendered chart.
const MAX_HELPS: usize = 3;
const MAX_WARNING_KINDS: usize = 6;
const MAX_SOURCES_IN_NOTE: usize = 3;

/// The command line that read the manifests.
pub(crate) struct Invocation<'a> {
    pub(crate) command: &'a str,
    pub(crate) paths: &'a [PathBuf],
    pub(crate) sources: &'a ManifestInputArgs,
    /// The options that do not select the input.
    pub(crate) options: Vec<String>,
    /// Whether a failure shows all warnings.
    pub(crate) is_full: bool,
}

fn path_argument(path: &Path) -> String {
    let text = path.to_string_lossy();
    match text.strip_prefix("./").unwrap_or(&text) {
        "" => ".".to_owned(),
        name if name.starts_with('-') => format!("./{name}"),
        name => name.to_owned(),
    }
}

fn names(paths: &[PathBuf], limit: usize) -> Vec<String> {
    let mut names = paths.iter().take(limit).map(|it| escaped(&path_argument(it)).to_string()).collect_vec();
    if paths.len() > limit {
        names.push(format!("and {} more", paths.len() - limit));
    }
    names
}

impl Invocation<'_> {
    /// The text of a failed import. If environments conflict or need rendering, a list of them replaces all but the
    /// first error.
    pub(crate) fn explain(&self, error: &UnusableInput, files: &InputFiles) -> String {
        let cause = error.messages.iter().filter(|it| it.is_error).find_map(|it| match it.code {
            DUPLICATE => Some(it.to_string()),
            NO_OBJECT => Some(format!("error[{NO_OBJECT}]: the input contains no rendered workloads")),
            _ => None,
        });
        let Some((cause, found)) = cause.and_then(|it| Some((it, self.environments(files)?))) else {
            return self.abridge(error, files);
        };
        let list = names(&found.paths, MAX_PATHS_IN_ERROR).join("\n  ");
        format!("{cause}\ncheck one of these at a time:\n  {list}\nfor example:\n  {}", self.select(&found))
    }

    /// The messages of a failed import, with only a few of each kind of warning, and a command that may read more.
    fn abridge(&self, error: &UnusableInput, files: &InputFiles) -> String {
        let mut helps: VecMap<&str, Vec<Option<&str>>> = VecMap::new();
        let mut messages = Vec::new();
        for message in &error.messages {
            if message.is_error || self.is_full {
                messages.push(message.clone());
                continue;
            }
            if helps.len() == MAX_WARNING_KINDS && !helps.contains_key(message.text.as_str()) {
                continue;
            }
            let seen = helps.entry(&message.text).or_default();
            let help = message.help.as_deref();
            if seen.len() < MAX_HELPS && !seen.contains(&help) {
                seen.push(help);
            }
            if seen.contains(&help) {
                messages.push(message.clone());
            }
        }
        let omitted = error.messages.len() - messages.len();
        let mut lines = vec![UnusableInput { messages }.to_string()];
        if omitted > 0 {
            lines.push(format!("note: --full shows {}", counted(omitted as u64, "more warning")));
        }
        let lacks_objects = error.messages.iter().any(|it| it.is_error && it.code == NO_OBJECT);
        if lacks_objects && files.lacks_charts() {
            let paths = self.paths.iter().map(|it| path_argument(it)).collect_vec();
            let command = self.command_line(paths, &self.sources.pulling_charts());
            lines.push(format!("to download and render the charts:\n  {command}"));
        } else if lacks_objects && !self.sources.render && files.has_gitops_objects() {
            let sources = ManifestInputArgs { render: true, ..self.sources.clone() };
            let command = self.command_line(self.paths.iter().map(|it| path_argument(it)).collect_vec(), &sources);
            lines.push(format!("to follow the Argo CD or Flux objects:\n  {command}"));
        }
        lines.extend(self.missing_sources(files));
        lines.join("\n")
    }

    /// The lines of a note on the sources that were not found. The most used come first.
    pub(crate) fn missing_sources(&self, files: &InputFiles) -> Vec<String> {
        let mut options = files.source_options.iter().collect_set().into_iter().collect_vec();
        options.dyn_sort_by_key(|option| Reverse(files.source_options.iter().filter(|it| it == option).count()));
        if options.is_empty() {
            return Vec::new();
        }
        let limit = if self.is_full { usize::MAX } else { MAX_SOURCES_IN_NOTE };
        let sources = counted(options.len() as u64, "source");
        let mut lines = vec![format!("note: cannot find {sources}; say where each is checked out, as in:")];
        lines.extend(options.iter().take(limit).map(|option| format!("  {}", escaped(option))));
        lines.extend(
            (options.len() > limit).then(|| format!("  and {} more, which --full shows", options.len() - limit)),
        );
        lines
    }

    /// A note for an import that mixed several environments.
    pub(crate) fn note(&self, files: &InputFiles) -> Option<[String; 2]> {
        // Without a conflict, only kustomizations tell environments apart.
        files.kustomization_folders().next()?;
        let found = self.environments(files).filter(|it| it.paths.len() > 1)?;
        let list = names(&found.paths, MAX_PATHS_IN_NOTE).join(", ");
        Some([
            format!("note: the input mixes environments ({list}); to check one:"),
            format!("  {}", self.select(&found)),
        ])
    }

    fn environments(&self, files: &InputFiles) -> Option<Environments> {
        let directories = self.paths.iter().filter(|it| it.is_dir()).cloned().collect_vec();
        let filter = ObjectFilter { exclude: self.sources.exclude.clone(), ..ObjectFilter::default() };
        files.environments(&directories, &filter)
    }

    /// The command that checks only the environment `found.example`.
    fn select(&self, found: &Environments) -> String {
        let mut words = Vec::new();
        let mut sources = self.sources.clone();
        match &found.selection {
            Selection::Render | Selection::Read => {
                sources.render |= matches!(found.selection, Selection::Render);
                words.push(path_argument(&found.example));
                words.extend(self.paths.iter().filter(|it| !it.is_dir()).map(|it| path_argument(it)));
            }
            Selection::Exclude(others) => {
                words.extend(self.paths.iter().map(|it| path_argument(it)));
                let pattern = |path: &PathBuf| path_argument(path) + if path.is_dir() { "/*" } else { "" };
                if !others.is_empty() {
                    words.extend(["--exclude".to_owned(), others.iter().map(pattern).collect_vec().join(",")]);
                }
            }
        }
        self.command_line(words, &sources)
    }

    fn command_line(&self, arguments: Vec<String>, sources: &ManifestInputArgs) -> String {
        let mut words = vec!["rollproof".to_owned(), self.command.to_owned()];
        words.extend(arguments);
        words.extend(input_flags(sources));
        words.extend_from_slice(&self.options);
        escaped(&reproduce(&words)).to_string()
    }
}
