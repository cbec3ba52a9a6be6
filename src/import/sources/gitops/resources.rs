//! Records the GitOps objects of the input, and words their gaps.

use super::plan::ChartSource;
use super::refusal::Refusal;
use super::repository::{Repository, relative};
use crate::base::Collect;
use crate::base::words::listed;
use crate::import::message::{Message, code};
use crate::import::objects::FlattenedObjects;
use crate::import::objects::kinds::Kind;
use crate::import::output::gaps::strip_line_and_column;
use crate::import::sources::files::InputFiles;
use crate::import::sources::flux_variables::{SecretKeys, Variables};
use crate::import::sources::gitops_resource::{OWN_CLUSTER, Resource, Role, ValuesField};
use crate::import::sources::values::flow_style;
use crate::import::syntax::pattern::GlobPattern;
use crate::import::syntax::tree::{Document, Location, YamlNode};
use crate::import::syntax::unrendered::{SUPPLY_CHART, gitops_resource_warning};
use crate::import::syntax::yaml::parse_whole;

const RENDER_IT_YOURSELF: &str = "add the output of `helm template`, `argocd app manifests` or `flux build` in its \
    place, or read the live cluster with --context";
const DEFINE_VARIABLES: &str = "add the ConfigMaps of `postBuild.substituteFrom` to the input; of a Secret, only the \
    keys are read, so accept this gap if its variables affect no replica count, probe or PodDisruptionBudget";
/// The most variables that a gap names. An estimate of one line.
const MAX_NAMED_VARIABLES: usize = 3;

/// What two copies of an object have in common.
pub(super) type Key = (Role, String, String);

fn variable_list<'a>(names: impl ExactSizeIterator<Item = &'a String>) -> String {
    let count = names.len();
    let mut names = names.take(MAX_NAMED_VARIABLES).map(|it| format!("`{it}`")).collect_vec();
    names.extend((count > names.len()).then(|| "other variables".to_owned()));
    listed(&names)
}

impl Resource {
    /// A kustomization may have changed the namespace, which only tells releases apart.
    pub(super) fn key(&self) -> Key {
        let text = |path| self.node.root().get(path).map(|it| flow_style(it.node)).unwrap_or_default();
        let namespace = if self.role == Role::HelmRelease { self.namespace() } else { "" };
        (self.role, format!("{} {namespace}/{}", self.destination(), self.name()), text("spec").replace('"', ""))
    }

    /// An Application that this ApplicationSet generates.
    pub(super) fn application(&self, node: YamlNode, repository: &Repository) -> Resource {
        let name = node.root().text_at("metadata.name").unwrap_or_default();
        let title = format!("Application {name} of {}", self.title);
        let directory = node.root().text_at("spec.source.path").and_then(|path| repository.directory(path).ok());
        let gap_place = directory.map_or_else(|| self.place.clone(), |it| relative(&it).display().to_string());
        Resource {
            role: Role::Application,
            file_index: self.file_index,
            node,
            namespace: self.namespace.clone(),
            cluster: self.cluster.clone(),
            is_left_out: self.is_left_out,
            is_generated: true,
            title,
            place: self.place.clone(),
            gap_place,
        }
    }

    pub(super) fn gap(&self, reason: &str) -> Message {
        let text = format!("rollproof cannot follow {}: {reason}", self.title);
        Message::warning(code::NOT_RENDERED, &self.gap_place, text).with_help(RENDER_IT_YOURSELF)
    }

    pub(super) fn refuse(&self, refusal: &Refusal) -> Message {
        self.gap(&refusal.reason).with_help(refusal.help.as_deref().unwrap_or(RENDER_IT_YOURSELF))
    }

    /// The file and line from which kustomize built it.
    pub(super) fn declared_at(&self, files: &InputFiles) -> Option<String> {
        let location = Location { file: self.file_index, line: self.node.line };
        let (file, line) = files.file_names.declaration(location).filter(|_| !self.is_generated)?;
        Some(format!("{file}:{line}"))
    }

    pub(super) fn variables_gap(&self, variables: &Variables) -> Option<Message> {
        let mut reasons = Vec::new();
        if !variables.unresolved.is_empty() {
            reasons.push(format!("it cannot substitute {}", variable_list(variables.unresolved.iter())));
        }
        if let Some(entry) = variables.doubtful.values().next() {
            let names = variable_list(variables.doubtful.keys());
            reasons.push(format!("{entry} is not in the input, and may override {names}"));
        }
        (!reasons.is_empty()).then(|| self.gap(&reasons.join("; ")).with_help(DEFINE_VARIABLES))
    }

    /// Whether `--exclude` names it or its file. Its namespace is that of the controller, such as `flux-system`, and so
    /// says nothing about what it deploys, unless it is a release.
    fn is_excluded(&self, pattern: &GlobPattern, files: &InputFiles) -> bool {
        let place = self.declared_at(files).unwrap_or_else(|| self.place.clone());
        let is_named = pattern.fits(&format!("{}/{}", self.namespace(), self.name()));
        let is_by_namespace = pattern.fits(self.namespace());
        let is_installed_there = self.role == Role::HelmRelease
            && pattern.fits(self.text("spec.targetNamespace").unwrap_or(self.namespace()));
        is_named && !is_by_namespace || is_installed_there || pattern.fits_path(strip_line_and_column(&place))
    }

    /// Whether the message comes from [`Resource::gap`].
    pub(super) fn is_named_in(&self, message: &Message) -> bool {
        message.text.starts_with(&self.gap("").text)
    }

    pub(super) fn values_field(&self, path: Vec<String>, source: &ChartSource, is_chart_remote: bool) -> ValuesField {
        let location = (!self.is_generated).then_some(Location { file: self.file_index, line: self.node.line });
        let is_complete = self.node.root().items_at("spec.valuesFrom").next().is_none();
        let follows_commits = self.text("spec.chart.spec.reconcileStrategy") == Some("Revision");
        let is_published = matches!(source, ChartSource::Remote(_));
        let needs_new_version = is_published || self.role == Role::HelmRelease && !follows_commits;
        ValuesField {
            owner: self.title.clone(),
            place: self.place.clone(),
            location,
            path,
            is_complete,
            is_chart_remote,
            needs_new_version,
        }
    }
}

impl InputFiles {
    /// Records the GitOps objects of the file `name`, whose documents start at the index `first`, and warns of each.
    pub(in crate::import::sources) fn add_gitops_resources(&mut self, name: &str, text: &str, first: usize) {
        let Some(&Document { file_index, .. }) = self.documents.get(first) else { return };
        let place = |node: &YamlNode| format!("{name}:{}", node.line);
        let objects = FlattenedObjects::from_documents(&self.documents[first..]).objects;
        // The items of an exported list come with the objects that they deployed.
        let is_document = |node| self.documents[first..].iter().any(|it| std::ptr::eq(&it.node, node));
        let generators = objects.iter().filter(|it| it.kind == Kind::ManifestGenerator);
        let open = generators.filter(|it| !it.is_exported_from_cluster() || is_document(it.yaml.node));
        self.messages.extend(open.filter_map(|it| gitops_resource_warning(it.yaml.node, &place(it.yaml.node))));
        if !objects.iter().any(|object| Role::of(object).is_some() || object.kind_name == "Secret") {
            return;
        }
        let whole = parse_whole(text).into_iter().flat_map(|(nodes, _)| nodes);
        let whole = whole.map(|node| Document { file_index, node }).collect_vec();
        for object in FlattenedObjects::from_documents(&whole).objects {
            self.secret_keys.extend(SecretKeys::of(&object));
            self.gitops_resources.extend(Role::of(&object).map(|role| Resource {
                role,
                file_index,
                node: object.yaml.node.clone(),
                namespace: object.yaml.text_at("metadata.namespace").map(str::to_owned),
                cluster: OWN_CLUSTER.to_owned(),
                is_left_out: false,
                is_generated: false,
                title: object.display_name(),
                place: place(object.yaml.node),
                gap_place: place(object.yaml.node),
            }));
        }
    }

    /// Marks the GitOps objects that `--exclude` names, and withdraws their warnings.
    pub(in crate::import::sources) fn exclude_gitops_resources(&mut self, exclude: &[GlobPattern]) {
        for index in 0..self.gitops_resources.len() {
            let resource = &self.gitops_resources[index];
            if !resource.is_left_out && exclude.iter().any(|pattern| resource.is_excluded(pattern, self)) {
                let warning = gitops_resource_warning(&resource.node, &resource.place);
                self.messages.retain(|message| Some(message) != warning.as_ref());
                self.gitops_resources[index].is_left_out = true;
            }
        }
    }

    /// The Application, Kustomization or HelmRelease for which a file was read.
    pub(super) fn deployer(&self, file_index: u32) -> Option<&Resource> {
        self.gitops_resources.get(*self.followed_files.get(&file_index)?)
    }

    /// Whether an object of Argo CD or Flux is not followed, because of `--exclude` or `--destination`.
    pub(crate) fn leaves_out_deployers(&self) -> bool {
        self.gitops_resources.iter().any(|it| it.is_left_out)
    }

    /// Whether `--render` has something to follow.
    pub(crate) fn has_gitops_objects(&self) -> bool {
        self.gitops_resources.iter().any(|it| it.role.is_followed())
    }

    /// Whether a gap asks for `--charts`.
    pub(crate) fn lacks_charts(&self) -> bool {
        self.messages.iter().any(|message| message.help.as_deref() == Some(SUPPLY_CHART))
    }

    /// Whether `--render` followed an Application or a Flux Kustomization.
    pub(crate) fn follows_gitops(&self) -> bool {
        !self.followed_files.is_empty()
    }
}
