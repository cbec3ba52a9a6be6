//! Plans the objects that are yet to be followed, and reports what was assumed of the sources of the others.

use super::plan::{self, Plan};
use super::repository::{Refusal, Repository};
use super::source::{Located, Sources};
use super::{Follower, flux, releases};
use crate::base::{Collect, VecSet, first_some};
use crate::import::message::{Message, code};
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::sources::files::InputFiles;
use crate::import::sources::flux_variables::Variables;
use crate::import::sources::gitops_resource::{Resource, Role};

const STATE_SOURCE: &str = "if it is another repository, leave its paths out with --exclude, and pass its manifests";

/// When an object is followed. One that rests on what the input lacks waits, because another source may supply that.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Complete,
    /// The input does not show that its source is this checkout.
    AssumedSource,
    MissingVariables,
    /// Any other source may hold what a HelmRelease refers to.
    Releases,
}

/// How an object that is yet to be followed would be read.
pub(super) struct Pending {
    /// The index of its resource.
    pub(super) index: usize,
    pub(super) stage: Stage,
    pub(super) plan: Result<Plan, Refusal>,
}

/// The directory of a Flux Kustomization, or of a HelmRelease's chart. `None` if the resource names none.
fn locate(resource: &Resource, resources: &[&Resource], repository: &Repository) -> Option<Result<Located, Refusal>> {
    let root = resource.node.root();
    let of_chart = root.get("spec.chart.spec.sourceRef").filter(|it| it.text_at("kind") != Some("HelmRepository"));
    let path = first_some([resource.text("spec.path"), resource.text("spec.chart.spec.chart")]).unwrap_or_default();
    Some(Sources { resources, repository }.locate(resource, root.get("spec.sourceRef").or(of_chart)?, path))
}

fn plan_kustomization(
    kustomization: &Resource,
    context: &releases::Context<'_>,
    repository: &Repository,
) -> Result<(Stage, Plan), Refusal> {
    let located = locate(kustomization, context.resources, repository).ok_or("it names no source")??;
    let variables = Variables::of(kustomization, context.config_maps);
    let stage = match located.assumption {
        _ if variables.lacks_config_map => Stage::MissingVariables,
        Some(_) => Stage::AssumedSource,
        None => Stage::Complete,
    };
    Ok((stage, flux::plan(kustomization, located.directory, variables, repository)?))
}

impl Follower<'_> {
    /// The resources that no followed source has replaced, with their indexes.
    fn current<'f>(&self, files: &'f InputFiles) -> Vec<(usize, &'f Resource)> {
        let all = files.gitops_resources.iter().enumerate();
        all.filter(|(_, it)| !self.is_replaced(files, it.file_index)).collect_vec()
    }

    /// The resources that remain to be followed.
    pub(super) fn pending(&self, files: &InputFiles) -> Vec<Pending> {
        let current = self.current(files);
        let resources = current.iter().map(|(_, it)| *it).collect_vec();
        let config_maps = if current.is_empty() { Vec::new() } else { self.config_maps(files) };
        let context = releases::Context { resources: &resources, config_maps: &config_maps };
        let mut pending = Vec::new();
        for (index, resource) in current.into_iter().filter(|(index, _)| !self.settled.contains(index)) {
            let repository = || self.repository_of(resource);
            let (stage, plan) = match resource.role {
                Role::Application => {
                    (Stage::Complete, repository().and_then(|it| Plan::of_application(resource.node.root(), &it)))
                }
                Role::Kustomization => match repository().and_then(|it| plan_kustomization(resource, &context, &it)) {
                    Ok((stage, plan)) => (stage, Ok(plan)),
                    Err(refusal) => (Stage::Complete, Err(refusal)),
                },
                Role::HelmRelease if self.stage == Stage::Releases => {
                    (Stage::Complete, context.plan(resource, repository()))
                }
                Role::HelmRelease
                | Role::ApplicationSet
                | Role::OtherDeployer
                | Role::GitRepository
                | Role::HelmRepository
                | Role::OciRepository
                | Role::OtherSource => continue,
            };
            // An equal Kustomization in another namespace can have another GitRepository.
            if plan.is_err() || !self.followed.contains(&resource.key()) {
                pending.push(Pending { index, stage, plan });
            }
        }
        pending
    }

    /// A warning for each source that was taken to be the checkout, or a gap if the input has since shown otherwise.
    pub(super) fn assumed_sources(&self, files: &InputFiles) -> Vec<Message> {
        let resources = self.current(files).into_iter().map(|(_, it)| it).collect_vec();
        let mut assumptions = VecSet::new();
        let mut messages = Vec::new();
        for resource in resources.iter().filter(|it| self.followed.contains(&it.key())) {
            let Ok(repository) = self.repository_of(resource) else { continue };
            let assumption = match locate(resource, &resources, &repository) {
                Some(located) => located.map(|it| it.assumption),
                None => Ok(plan::assumed_origin(resource.node.root(), &repository)),
            };
            match assumption {
                Ok(Some(text)) if assumptions.insert(text.clone()) => {
                    let place = resource.declared_at(files).unwrap_or_else(|| resource.place.clone());
                    messages.push(Message::warning(code::DOUBTFUL, place, text).with_help(STATE_SOURCE));
                }
                Ok(_) => {}
                Err(refusal) => messages.push(resource.gap(&refusal)),
            }
        }
        messages
    }

    fn config_maps<'f>(&self, files: &'f InputFiles) -> Vec<Object<'f>> {
        let mut objects = FlattenedObjects::from_documents(&files.documents).objects;
        objects.retain(|it| it.kind_name == "ConfigMap" && !self.is_replaced(files, it.yaml.file_index));
        objects
    }
}
