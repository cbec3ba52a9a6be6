//! A directory that holds a repository. Only files are read: git is not run, and no remote is contacted.

use std::path::{Path, PathBuf};

use super::refusal::Refusal;
use crate::import::sources::disk::read_text;
use crate::import::sources::mapping::{host_and_path, is_main, short_name, source_option, without_secrets};

/// The fewest digits of a commit that Argo CD accepts. Source: `IsTruncatedCommitSHA` in Argo CD.
const MIN_COMMIT_DIGITS: usize = 7;

#[derive(Clone)]
pub(super) struct Repository {
    /// A canonical path.
    pub(super) root: PathBuf,
    /// `None` if `root` has no `.git`.
    git: Option<Git>,
    /// The source that it is taken for only because it has no remote.
    pub(super) presumed: Option<Address>,
}

/// A revision of a repository, as the input names it.
#[derive(Clone)]
pub(super) struct Address {
    /// Its URL and the `KIND/NAME` of its Flux source, as far as they are known. Messages use the first.
    pub(super) names: Vec<String>,
    pub(super) revision: String,
}

impl Address {
    pub(super) fn new(url: Option<&str>, revision: Option<&str>) -> Address {
        Address { names: vec![url.unwrap_or_default().to_owned()], revision: revision.unwrap_or_default().to_owned() }
    }

    pub(super) fn url(&self) -> &str {
        self.names.first().map_or("", String::as_str)
    }

    /// The name that `git clone` gives its directory.
    pub(super) fn name(&self) -> String {
        let url = without_secrets(self.url());
        url.trim_end_matches('/').trim_end_matches(".git").rsplit(['/', ':']).next().unwrap_or_default().to_owned()
    }

    /// The option that says that the canonical `directory` holds it.
    pub(super) fn option(&self, directory: &Path) -> String {
        let revision = Some(self.revision.as_str()).filter(|revision| !is_main(revision));
        source_option(self.url(), revision, &relative(directory))
    }

    /// The option for a clone of it beside the checkout at `root`.
    pub(super) fn clone_option(&self, root: &Path) -> String {
        self.option(&root.parent().unwrap_or(root).join(self.name()))
    }
}

#[derive(Clone)]
struct Git {
    /// The directory with `HEAD`.
    own: PathBuf,
    /// The directory with the references. It differs from `own` in a worktree.
    common: PathBuf,
    remotes: Vec<String>,
}

/// The rest of a file that starts with `prefix`.
fn pointer(file: &Path, prefix: &str) -> Option<String> {
    Some(read_text(file)?.strip_prefix(prefix)?.trim().to_owned())
}

impl Git {
    fn open(root: &Path) -> Option<Git> {
        let entry = Some(root.join(".git")).filter(|it| it.exists())?;
        // In a worktree or a submodule, `.git` is a file that names the directory.
        let own = pointer(&entry, "gitdir:").map_or(entry, |path| root.join(path));
        let common = own.join(pointer(&own.join("commondir"), "").unwrap_or_default());
        let remotes = remotes(&read_text(&common.join("config")).unwrap_or_default());
        Some(Git { own, common, remotes })
    }

    /// Whether `revision` is the default branch, or the branch, tag or commit that is checked out.
    fn has(&self, revision: &str) -> bool {
        let branch = pointer(&self.own.join("HEAD"), "ref: refs/heads/");
        let default = pointer(&self.common.join("refs/remotes/origin/HEAD"), "ref: refs/remotes/origin/");
        if [&branch, &default].iter().any(|it| it.as_deref() == Some(revision)) {
            return true;
        }
        let head = match branch {
            Some(branch) => self.commit(&format!("refs/heads/{branch}")),
            None => pointer(&self.own.join("HEAD"), ""),
        };
        let Some(head) = head else { return false };
        let is_head = |folder: &&str| self.commit(&format!("refs/{folder}/{revision}")).as_ref() == Some(&head);
        revision.len() >= MIN_COMMIT_DIGITS && head.starts_with(revision)
            || ["tags", "remotes/origin"].iter().any(is_head)
    }

    /// Source: Git, `gitrepository-layout`. In `packed-refs`, a line with `^` has the commit of the tag before it.
    fn commit(&self, reference: &str) -> Option<String> {
        pointer(&self.common.join(reference), "").or_else(|| {
            let packed = read_text(&self.common.join("packed-refs"))?;
            let mut lines = packed.lines();
            let own = lines.find_map(|line| line.strip_suffix(reference)?.strip_suffix(' '))?;
            Some(lines.next().and_then(|line| line.strip_prefix('^')).unwrap_or(own).to_owned())
        })
    }
}

impl Repository {
    /// `root` is canonical.
    pub(super) fn at(root: &Path) -> Repository {
        Repository { root: root.to_owned(), git: Git::open(root), presumed: None }
    }

    /// The checkout around `path`, or else the outermost of `directories` that contains it. All are canonical.
    pub(super) fn around(path: &Path, directories: &[PathBuf]) -> Option<Repository> {
        let outermost = || directories.iter().map(PathBuf::as_path).filter(|it| path.starts_with(it)).min();
        path.ancestors().find(|it| it.join(".git").exists()).or_else(outermost).map(Repository::at)
    }

    /// Without Git, moves the root up to the nearest directory that has a source's `path`. It stays within the working
    /// directory, unless that path is in one of the canonical `arguments`.
    pub(super) fn widen_to(&mut self, path: &str, arguments: &[PathBuf]) {
        let here = Path::new(".").canonicalize().ok();
        let has_path = |root: &&Path| {
            let Ok(found) = root.join(path.trim_start_matches('/')).canonicalize() else { return false };
            here.as_ref().is_some_and(|it| root.starts_with(it)) || arguments.iter().any(|it| found.starts_with(it))
        };
        if !self.is_git()
            && !self.root.join(path.trim_start_matches('/')).exists()
            && let Some(root) = self.root.ancestors().find(has_path)
        {
            self.root = root.to_owned();
        }
    }

    pub(super) const fn is_git(&self) -> bool {
        self.git.is_some()
    }

    /// The URLs of its remotes, in the form of [`host_and_path`].
    pub(super) fn remotes(&self) -> &[String] {
        self.git.as_ref().map_or(&[], |git| &git.remotes)
    }

    /// Checks that the files stand for the revision of `address`.
    pub(super) fn check_revision(&self, address: &Address) -> Result<(), Refusal> {
        let revision = short_name(&address.revision);
        if is_main(revision) || self.git.as_ref().is_some_and(|git| git.has(revision)) {
            return Ok(());
        }
        let reason = format!("its revision `{revision}` is neither the main branch nor the one that is checked out");
        let refusal = Refusal::with_option(reason, "if these files stand for it,", address.option(&self.root));
        Err(refusal.or("check it out, and name that directory"))
    }

    /// The canonical form of `path`, if that is in the repository.
    pub(super) fn resolve(&self, path: &Path) -> Result<PathBuf, Refusal> {
        let found = path.canonicalize().ok().filter(|it| it.starts_with(&self.root));
        let shown = path.strip_prefix(&self.root).unwrap_or(path).display();
        found.ok_or_else(|| self.lacks(format!("`{shown}` is not in this repository")))
    }

    /// The refusal for a path that is missing, perhaps because the source is another repository after all.
    pub(super) fn lacks(&self, reason: String) -> Refusal {
        let before = "if its source is another repository, check that out, and";
        match &self.presumed {
            Some(address) => Refusal::with_option(reason, before, address.clone_option(&self.root)),
            None => reason.into(),
        }
    }

    /// The directory that a source's `path` names.
    pub(super) fn directory(&self, path: &str) -> Result<PathBuf, Refusal> {
        let directory = self.resolve(&self.root.join(path.trim_start_matches('/')))?;
        if let Some(address) = self.presumed.as_ref().filter(|_| directory == self.root) {
            let reason = "every repository has its path, and no Git remote shows that it means this one";
            return Err(Refusal::with_option(reason, "if it does,", address.option(&self.root)));
        }
        if directory.is_dir() { Ok(directory) } else { Err(format!("`{path}` is not a directory").into()) }
    }
}

/// The canonical root of the Git checkout around `directory`. Without one, that is the working directory.
pub(in crate::import::sources) fn checkout_root(directory: &Path) -> PathBuf {
    let directory = directory.canonicalize().unwrap_or_else(|_| directory.to_owned());
    let here = Vec::from_iter(Path::new(".").canonicalize().ok());
    Repository::around(&directory, &here).map_or(directory, |it| it.root)
}

/// The URLs of the remotes in a Git configuration, in the form of [`host_and_path`].
fn remotes(config: &str) -> Vec<String> {
    let (mut urls, mut is_remote) = (Vec::new(), false);
    for line in config.lines().map(str::trim) {
        if line.starts_with('[') {
            is_remote = line.starts_with("[remote");
        } else if let Some((_, url)) = line.split_once('=').filter(|(key, _)| is_remote && key.trim() == "url") {
            urls.push(host_and_path(url.trim().trim_matches('"')));
        }
    }
    urls
}

/// Spells a canonical path relative to the working directory, so that gap ids are the same on every machine.
pub(super) fn relative(path: &Path) -> PathBuf {
    let here = Path::new(".").canonicalize().unwrap_or_default();
    let below = |(levels, ancestor)| Some(PathBuf::from("../".repeat(levels)).join(path.strip_prefix(ancestor).ok()?));
    let found = here.ancestors().enumerate().find_map(below).unwrap_or_else(|| path.to_owned());
    if found.as_os_str().is_empty() { PathBuf::from(".") } else { found }
}
