//! Finds the directory that a reference to a Flux source and a path stand for. The input often lacks the source, since
//! the Flux Operator, Terraform or a pipeline creates it, and `--source` must then name it.

use std::path::{Path, PathBuf};

use super::locator::{Locator, origin};
use super::plan::check_fields;
use super::refusal::Refusal;
use super::repository::{Address, Repository, relative};
use crate::base::Collect;
use crate::import::sources::gitops_resource::Resource;
use crate::import::sources::kustomize::normalize_path;
use crate::import::syntax::tree::YamlRef;

const GIT_REPOSITORY: &str = "GitRepository";
const GIT_REPOSITORY_FIELDS: &str = "url ref interval timeout secretRef proxySecretRef serviceAccountName provider \
                                     verify recurseSubmodules gitImplementation";
/// The fields of a source's `ref`, of which the first that is set counts. Source: fluxcd/source-controller,
/// `docs/spec/v1/gitrepositories.md` and `ocirepositories.md`.
const REVISION_FIELDS: &str = "commit digest name semver tag branch";

pub(super) struct Located {
    /// A canonical path.
    pub(super) directory: PathBuf,
    pub(super) repository: Repository,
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

    fn address(self, url: Option<&str>, revision: Option<&str>) -> Address {
        let names = url.map(str::to_owned).into_iter().chain([format!("{}/{}", self.kind, self.name)]).collect_vec();
        Address { names, revision: revision.unwrap_or_default().to_owned() }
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

/// The sources of the whole input, and the repositories of the object that refers to one.
pub(super) struct Sources<'a> {
    pub(super) resources: &'a [&'a Resource],
    pub(super) locator: &'a Locator<'a>,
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
        let addresses = self.addresses(source)?;
        let mut repositories = Vec::new();
        for address in &addresses {
            repositories.push(match source.kind == GIT_REPOSITORY {
                true => self.locator.git(address)?,
                false => self.stated(user, source, address, path, "is an artifact, which is not downloaded")?,
            });
        }
        repositories.dedup_by(|a, b| a.root == b.root);
        let repository = match repositories.pop() {
            Some(only) if repositories.is_empty() => only,
            Some(_) => return Err(format!("the input defines the {} `{}` twice", source.kind, source.name).into()),
            // Without a remote, nothing could tell the checkout from that repository even if it were in the input.
            None if source.kind == GIT_REPOSITORY && self.locator.home.remotes().is_empty() => {
                self.locator.git(&source.address(None, None))?
            }
            None => self.stated(user, source, &source.address(None, None), path, "is not in the input")?,
        };
        Ok(Located { directory: repository.directory(path)?, repository })
    }

    /// The directory of a source that only `--source` can locate. `problem` is a predicate of the source.
    fn stated(
        &self,
        user: &Resource,
        source: Reference<'_>,
        address: &Address,
        path: &str,
        problem: &str,
    ) -> Result<Repository, Refusal> {
        if let Some((_, repository)) = self.locator.stated(address) {
            return Ok(repository);
        }
        let reason = format!("the {} `{}` {problem}", source.kind, source.name);
        Err(match self.base_of(user, source, path) {
            Some(base) => {
                let before = format!("if it has the files of `{}`,", relative(&base).display());
                Refusal::with_option(reason, &before, address.option(&base))
            }
            None => Refusal::with_option(reason, "check it out, and", address.clone_option(&self.locator.home.root)),
        })
    }

    /// Where the input says that `source` is.
    fn addresses(&self, source: Reference<'_>) -> Result<Vec<Address>, Refusal> {
        let mut addresses = Vec::new();
        for resource in self.resources {
            if source.names(resource) {
                let revision = REVISION_FIELDS.split(' ').find_map(|it| resource.text(&format!("spec.ref.{it}")));
                let address = source.address(resource.text("spec.url"), revision);
                // An option for this source must not be reported as unused if a setting is refused.
                self.locator.stated(&address);
                if source.kind == GIT_REPOSITORY {
                    check_git_repository(resource.node.root())?;
                }
                addresses.push(address);
            } else if source.is_created_by(resource) {
                addresses.push(source.address(resource.text("spec.sync.url"), resource.text("spec.sync.ref")));
            }
        }
        Ok(addresses)
    }

    /// The directory that has `path`: the checkout's root or, for an artifact, the only one above the file of `user`.
    /// A path such as `.` fits any source, and so shows nothing.
    fn base_of(&self, user: &Resource, source: Reference<'_>, path: &str) -> Option<PathBuf> {
        let path = normalize_path(Path::new(path.trim_start_matches('/')));
        path.file_name()?;
        let root = &self.locator.home.root;
        if root.join(&path).is_dir() {
            return Some(root.clone());
        }
        let file = origin(&user.place).filter(|_| source.kind != GIT_REPOSITORY)?;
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

fn check_git_repository(source: YamlRef<'_>) -> Result<(), Refusal> {
    check_fields(source, "spec", GIT_REPOSITORY_FIELDS)
        .and_then(|()| check_fields(source, "spec.ref", REVISION_FIELDS))
        .map_err(|refusal| refusal.of_source(GIT_REPOSITORY))
}
