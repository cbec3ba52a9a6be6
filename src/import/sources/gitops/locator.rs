//! Finds the directory of a repository that an object names: one from `--source`, or the checkout of the input.

use std::path::{Path, PathBuf};

use super::refusal::Refusal;
use super::repository::{Address, Repository};
use crate::import::output::gaps::strip_line_and_column;
use crate::import::sources::gitops_resource::Resource;
use crate::import::sources::mapping::{Fit, StatedSources, host_and_path};
use crate::import::sources::render::RENDERED_SUFFIX;

/// The canonical file or directory that a file name or a message's place stands for.
pub(super) fn origin(place: &str) -> Option<PathBuf> {
    Path::new(strip_line_and_column(place).trim_end_matches(RENDERED_SUFFIX)).canonicalize().ok()
}

/// The repositories as one object sees them.
pub(super) struct Locator<'a> {
    pub(super) stated: &'a StatedSources<'a>,
    /// The checkout of the argument that led to the object.
    pub(super) home: Repository,
}

impl<'a> Locator<'a> {
    /// `arguments` are the canonical directories of the arguments.
    pub(super) fn new(user: &Resource, stated: &'a StatedSources<'a>, arguments: &[PathBuf]) -> Locator<'a> {
        let is_apart = |directory: &PathBuf| !arguments.iter().any(|argument| argument.starts_with(directory));
        let is_in_source = |path: &PathBuf| stated.directories().filter(is_apart).any(|it| path.starts_with(it));
        let here = Path::new(".").canonicalize().unwrap_or_default();
        let own = origin(&user.place).filter(|path| !is_in_source(path));
        let path = own.unwrap_or_else(|| arguments.first().unwrap_or(&here).clone());
        let mut home = Repository::around(&path, arguments).unwrap_or_else(|| Repository::at(&here));
        let fields = ["spec.path", "spec.source.path", "spec.chart.spec.chart"];
        let mut sources = user.node.root().items_at("spec.sources");
        let wanted = fields.iter().find_map(|it| user.text(it)).or_else(|| sources.find_map(|it| it.text_at("path")));
        if let Some(path) = wanted {
            home.widen_to(path, arguments);
        }
        Locator { stated, home }
    }

    /// The directory that `--source` gives for `address`.
    pub(super) fn stated(&self, address: &Address) -> Option<(Fit, Repository)> {
        let (fit, directory) = *self.stated.find(&address.names, &address.revision).first()?;
        Some((fit, Repository::at(&directory.canonicalize().ok()?)))
    }

    /// The directory with a revision of a Git repository.
    pub(super) fn git(&self, address: &Address) -> Result<Repository, Refusal> {
        if let Some((fit, repository)) = self.stated(address) {
            if fit == Fit::Repository && repository.is_git() {
                repository.check_revision(address)?;
            }
            return Ok(repository);
        }
        let remotes = self.home.remotes();
        let is_presumed = remotes.is_empty() && !address.url().starts_with("oci://");
        if !is_presumed && !remotes.contains(&host_and_path(address.url())) {
            return Err(self.not_found(address));
        }
        self.home.check_revision(address)?;
        let mut repository = self.home.clone();
        repository.presumed = is_presumed.then(|| address.clone());
        Ok(repository)
    }

    fn not_found(&self, address: &Address) -> Refusal {
        let reason = "its repository is not a remote of this checkout";
        let ending = format!("/{}", address.name().to_lowercase());
        let is_namesake = self.home.remotes().iter().any(|remote| remote.ends_with(&ending));
        match is_namesake || address.url().starts_with("${") {
            true => Refusal::with_option(reason, "if this checkout is a copy of it,", address.option(&self.home.root)),
            false => Refusal::with_option(reason, "check it out, and", address.clone_option(&self.home.root)),
        }
    }
}
