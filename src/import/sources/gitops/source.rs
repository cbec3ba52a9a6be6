//! Finds the directory that a reference to a Flux source and a path stand for. The input often lacks the source, since
//! the Flux Operator, Terraform or a pipeline creates it.

use std::path::{Path, PathBuf};

use super::plan::check_fields;
use super::repository::{Refusal, Repository, relative};
use crate::base::{Collect, first_some};
use crate::import::sources::gitops_resource::Resource;
use crate::import::sources::kustomize::normalize_path;
use crate::import::syntax::tree::YamlRef;

const GIT_REPOSITORY: &str = "GitRepository";
const GIT_REPOSITORY_FIELDS: &str = "url ref interval timeout secretRef proxySecretRef serviceAccountName provider \
                                     verify recurseSubmodules gitImplementation";

/// A directory of the checkout.
pub(super) struct Located {
    /// A canonical path.
    pub(super) directory: PathBuf,
    /// Set if the input does not show that the source is this checkout. A sentence for the user.
    pub(super) assumption: Option<String>,
}

#[derive(Clone, Copy)]
struct Reference<'a> {
    kind: &'a str,
    name: &'a str,
    namespace: Option<&'a str>,
}

impl<'a> Reference<'a> {
    fn read(reference: YamlRef<'a>, user: &'a Resource) -> Reference<'a> {
        Reference {
            kind: reference.text_at("kind").unwrap_or_default(),
            name: reference.text_at("name").unwrap_or_default(),
            namespace: reference.text_at("namespace").or(user.namespace.as_deref()),
        }
    }

    fn reaches(self, resource: &Resource) -> bool {
        resource.namespace.as_deref().zip(self.namespace).is_none_or(|(own, wanted)| own == wanted)
    }

    fn names(self, source: &Resource) -> bool {
        source.kind() == self.kind && source.name() == self.name && self.reaches(source)
    }

    /// Source: flux-operator, `Sync` in the API of a FluxInstance.
    fn is_created_by(self, instance: &Resource) -> bool {
        instance.text("spec.sync.kind") == Some(self.kind)
            && instance.text("spec.sync.name").or(instance.namespace.as_deref()).is_none_or(|it| it == self.name)
            && self.reaches(instance)
    }
}

/// The sources of the whole input, and the checkout of the object that refers to one.
pub(super) struct Sources<'a> {
    pub(super) resources: &'a [&'a Resource],
    pub(super) repository: &'a Repository,
}

impl Sources<'_> {
    /// The directory at `path` in the source that `user` refers to.
    pub(super) fn locate(&self, user: &Resource, reference: YamlRef<'_>, path: &str) -> Result<Located, Refusal> {
        let reference = Reference::read(reference, user);
        let mut generators =
            self.resources.iter().filter(|it| reference.kind == "ExternalArtifact" && reference.reaches(it));
        let is_meant = |artifact: &YamlRef<'_>| artifact.text_at("name") == Some(reference.name);
        match generators.find_map(|it| Some((it, it.node.root().items_at("spec.artifacts").find(is_meant)?))) {
            Some((generator, artifact)) => {
                let (source, path) = copied_from(generator, artifact, path).ok_or_else(|| {
                    format!("the artifact `{}` is not a copy of whole directories of one source", reference.name)
                })?;
                self.locate_in(user, source, &path)
            }
            None => self.locate_in(user, reference, path),
        }
    }

    fn locate_in(&self, user: &Resource, source: Reference<'_>, path: &str) -> Result<Located, Refusal> {
        let title = format!("the {} `{}`", source.kind, source.name);
        let addresses = self.addresses(source)?;
        if source.kind == GIT_REPOSITORY && !addresses.is_empty() {
            let is_shown = addresses.iter().all(|url| self.repository.is_remote(url));
            let assumption = format!("{title} is taken to be this checkout, although no remote has its URL");
            return Ok(Located {
                directory: self.repository.directory(path)?,
                assumption: (!is_shown).then_some(assumption),
            });
        }
        if !addresses.iter().all(|address| self.repository.may_publish(address)) {
            return Err(format!("the address of {title} does not have the name of this repository"));
        }
        let doubt = if addresses.is_empty() { "is not in the input" } else { "cannot be read" };
        let base = self.base_of(user, source, path);
        let base = base.ok_or_else(|| format!("{title} {doubt}, and its path shows no directory of this checkout"))?;
        let directory = self.repository.resolve(&base.join(path.trim_start_matches('/')))?;
        let assumption = format!("{title} {doubt}, so its paths are read from `{}`", relative(&base).display());
        Ok(Located { directory, assumption: Some(assumption) })
    }

    /// Where the input says that `source` is. Refuses a Git repository that the checkout does not stand for.
    fn addresses(&self, source: Reference<'_>) -> Result<Vec<&str>, Refusal> {
        let mut addresses = Vec::new();
        for resource in self.resources {
            if source.names(resource) {
                if source.kind == GIT_REPOSITORY {
                    check_git_repository(resource.node.root(), self.repository)?;
                }
                addresses.push(
                    first_some([resource.text("spec.url"), resource.text("spec.bucketName")]).unwrap_or_default(),
                );
            } else if source.is_created_by(resource) {
                let url = resource.text("spec.sync.url").unwrap_or_default();
                if source.kind == GIT_REPOSITORY {
                    let branch = resource.text("spec.sync.ref").unwrap_or_default();
                    self.repository.check_origin(url, branch, "spec.sync.ref")?;
                }
                addresses.push(url);
            }
        }
        Ok(addresses)
    }

    /// The directory that has `path`: the checkout's root or, for an artifact, the only one above the file of `user`.
    /// A path such as `.` fits any source, and so shows nothing.
    fn base_of(&self, user: &Resource, source: Reference<'_>, path: &str) -> Option<PathBuf> {
        let path = normalize_path(Path::new(path.trim_start_matches('/')));
        path.file_name()?;
        let root = &self.repository.root;
        if root.join(&path).is_dir() {
            return Some(root.clone());
        }
        let file = super::origin(&user.place).filter(|_| source.kind != GIT_REPOSITORY)?;
        let above = file.ancestors().take_while(|it| it.starts_with(root));
        match above.filter(|it| it.join(&path).is_dir()).collect_vec()[..] {
            [only] => Some(only.to_owned()),
            _ => None,
        }
    }
}

/// The source and the path from which an ArtifactGenerator copies `path`. `None` unless all copies keep their places
/// relative to each other, as a kustomization needs. Source: fluxcd/source-watcher, `artifactgenerators.md`.
fn copied_from<'a>(generator: &'a Resource, artifact: YamlRef<'_>, path: &str) -> Option<(Reference<'a>, String)> {
    let path = normalize_path(Path::new(path.trim_start_matches('/')));
    let mut bases = Vec::new();
    let mut is_copied = false;
    for copy in artifact.items_at("copy") {
        check_fields(copy, "", "from to").ok()?;
        let from = Path::new(copy.text_at("from")?.strip_suffix("/**")?);
        let to = Path::new(copy.text_at("to")?).strip_prefix("@artifact").ok()?;
        bases.push(from.ancestors().find(|base| base.join(to) == from)?);
        is_copied |= path.starts_with(to);
    }
    bases.dedup();
    let [base] = bases[..] else { return None };
    let has_alias =
        |source: YamlRef<'a>| Some((source, base.strip_prefix(format!("@{}", source.text_at("alias")?)).ok()?));
    let (source, inner) = generator.node.root().items_at("spec.sources").find_map(has_alias)?;
    is_copied.then(|| (Reference::read(source, generator), inner.join(path).display().to_string()))
}

fn check_git_repository(source: YamlRef<'_>, repository: &Repository) -> Result<(), Refusal> {
    let [url, branch] = ["spec.url", "spec.ref.branch"].map(|path| source.text_at(path).unwrap_or_default());
    let branch = source.text_at("spec.ref.name").unwrap_or(branch);
    repository.check_origin(url, branch, "spec.ref")?;
    check_fields(source, "spec", GIT_REPOSITORY_FIELDS)
        .and_then(|()| check_fields(source, "spec.ref", "branch name"))
        .map_err(|refusal| format!("{refusal} of the GitRepository"))
}
