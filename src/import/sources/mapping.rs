//! `--source`: where the user says that a Git or Helm repository is on disk.

use std::cell::RefCell;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use crate::base::{Collect, DynSort, VecSet};
use crate::config::escape::shell_quote;
use crate::import::message::{Message, code};

/// The revisions that a checkout stands for whatever its branch, because a pull request is checked before its merge.
const MAIN_REVISIONS: [&str; 4] = ["", "HEAD", "main", "master"];

/// The directory that holds a Git or Helm repository, as for `--source`.
///
/// Create one with [`str::parse`], from `REPOSITORY[@REVISION]=DIRECTORY`. The repository is a URL, or the `KIND/NAME`
/// of a Flux source.
///
/// ```
/// use rollproof::ImportOptions;
///
/// let sources = vec!["https://example.com/shop/deploy.git@production=.".parse()?];
/// let options = ImportOptions { render: true, sources, ..Default::default() };
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceDirectory {
    /// `REPOSITORY[@REVISION]`. Both parts can contain `@`, so it is split only when it is compared with a source.
    name: String,
    pub(crate) directory: PathBuf,
}

impl FromStr for SourceDirectory {
    type Err = String;

    fn from_str(text: &str) -> Result<SourceDirectory, String> {
        // A revision can be a range, such as `>=1.2`.
        match text.rsplit_once('=') {
            Some((name, directory)) if !name.is_empty() && !name.ends_with('@') && !directory.is_empty() => {
                Ok(SourceDirectory { name: without_credentials(name), directory: directory.into() })
            }
            Some(_) | None => Err("write REPOSITORY=DIRECTORY or REPOSITORY@REVISION=DIRECTORY".to_owned()),
        }
    }
}

impl fmt::Display for SourceDirectory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.name, self.directory.display())
    }
}

/// How an option names a revision, from the closest match.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fit {
    SameRevision,
    /// Both are names of the main branch, such as `HEAD` and `main`.
    MainRevision,
    /// The option has no revision, so the directory must show that it has the right one.
    Repository,
}

impl SourceDirectory {
    fn fit(&self, repository: &str, revision: &str) -> Option<Fit> {
        let wanted = host_and_path(repository);
        let splits = self.name.match_indices('@').map(|(at, _)| (&self.name[..at], &self.name[at + 1..]));
        let mut revisions = splits.filter(|(own, _)| host_and_path(own) == wanted).map(|(_, own)| own);
        match revisions.next() {
            Some(own) if short_name(own) == short_name(revision) => Some(Fit::SameRevision),
            Some(own) => (is_main(own) && is_main(revision)).then_some(Fit::MainRevision),
            None => (host_and_path(&self.name) == wanted).then_some(Fit::Repository),
        }
    }

    /// The error for a directory that does not exist.
    pub(super) fn check(&self) -> Option<Message> {
        let text = format!("`{}` is not a directory", self.directory.display());
        let help = format!("check out {} there, or correct --source", self.name);
        (!self.directory.is_dir()).then(|| Message::error(code::OPTION, "", text).with_help(help))
    }
}

/// The values of `--source`, and which of them the input has asked for.
pub(super) struct StatedSources<'a> {
    all: &'a [SourceDirectory],
    used: RefCell<VecSet<usize>>,
}

impl<'a> StatedSources<'a> {
    pub(super) fn new(all: &'a [SourceDirectory]) -> StatedSources<'a> {
        StatedSources { all, used: RefCell::default() }
    }

    /// The directories for a revision of the repository that has these `names`, from the closest match.
    pub(super) fn find(&self, names: &[String], revision: &str) -> Vec<(Fit, &'a Path)> {
        let mut found = Vec::new();
        for (index, source) in self.all.iter().enumerate() {
            if let Some(fit) = names.iter().filter_map(|name| source.fit(name, revision)).min() {
                self.used.borrow_mut().insert(index);
                found.push((fit, source.directory.as_path()));
            }
        }
        found.dyn_sort_by_key(|(fit, _)| *fit);
        found
    }

    pub(super) fn directories(&self) -> impl Iterator<Item = PathBuf> {
        self.all.iter().filter_map(|source| source.directory.canonicalize().ok())
    }

    /// An error for each option that nothing has asked for.
    pub(super) fn unused(&self) -> Vec<Message> {
        let used = self.used.borrow();
        let unused = self.all.iter().enumerate().filter(|(index, _)| !used.contains(index));
        let error = |(_, source): (usize, &SourceDirectory)| {
            Message::error(code::OPTION, "", format!("no source in the input is `{}`", source.name))
                .with_help("write the URL and the revision as the input does, or omit this --source")
        };
        unused.map(error).collect_vec()
    }
}

/// The option that says that `directory` holds `repository`, ready for a shell. It never has the URL's credentials.
pub(super) fn source_option(repository: &str, revision: Option<&str>, directory: &Path) -> String {
    let revision = revision.map(|it| format!("@{it}")).unwrap_or_default();
    let value = format!("{}{revision}={}", without_secrets(repository), directory.display());
    format!("--source {}", shell_quote(&value))
}

/// A branch or a tag without `refs/heads/` or `refs/tags/`.
pub(super) fn short_name(revision: &str) -> &str {
    revision.trim_start_matches("refs/heads/").trim_start_matches("refs/tags/")
}

pub(super) fn is_main(revision: &str) -> bool {
    MAIN_REVISIONS.contains(&short_name(revision))
}

/// What the HTTPS, SSH and scp-style URLs of one repository have in common.
pub(super) fn host_and_path(url: &str) -> String {
    let url = url.split('?').next().unwrap_or_default().to_lowercase();
    let (authority, path) = match url.split_once("://") {
        Some((_, rest)) => rest.split_once('/').unwrap_or((rest, "")),
        None => url.split_once([':', '/']).unwrap_or((&url, "")),
    };
    let host = authority.rsplit('@').next().and_then(|it| it.split(':').next()).unwrap_or_default();
    format!("{host}/{}", path.trim_matches('/').trim_end_matches(".git"))
}

/// A word without the credentials and the query that it has if it is a URL.
pub(super) fn without_secrets(word: &str) -> String {
    let Some((scheme, rest)) = word.split_once("://") else { return word.to_owned() };
    let address = rest.rsplit('@').next().and_then(|it| it.split('?').next());
    format!("{scheme}://{}", address.unwrap_or_default())
}

/// `REPOSITORY[@REVISION]` without a user and a password, because printed commands repeat it.
fn without_credentials(name: &str) -> String {
    let Some((scheme, rest)) = name.split_once("://") else { return name.to_owned() };
    let Some((user, address)) = rest.split_once('@') else { return name.to_owned() };
    let has_password = user.split_once(':').is_some_and(|(_, secret)| secret.parse::<u16>().is_err());
    match !user.contains('/') && (has_password || address.contains('/')) {
        true => format!("{scheme}://{address}"),
        false => name.to_owned(),
    }
}
