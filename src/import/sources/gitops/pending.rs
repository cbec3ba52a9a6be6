//! Plans the objects that are yet to be followed.

use super::plan::Plan;
use super::refusal::Refusal;
use super::releases::Context;
use super::{Follower, flux};
use crate::base::Collect;
use crate::import::objects::FlattenedObjects;
use crate::import::sources::files::InputFiles;
use crate::import::sources::flux_variables::Variables;
use crate::import::sources::gitops_resource::{Resource, Role};

/// When an object is followed. One that rests on what the input lacks waits, because another source may supply that.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Complete,
    MissingSecret,
    MissingConfigMap,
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

fn stage_of(variables: &Variables) -> Stage {
    match (variables.lacks_config_map, variables.lacks_secret) {
        (true, _) => Stage::MissingConfigMap,
        (false, true) => Stage::MissingSecret,
        (false, false) => Stage::Complete,
    }
}

impl Follower<'_> {
    /// The resources that remain to be followed.
    pub(super) fn pending(&self, files: &InputFiles) -> Vec<Pending> {
        let is_open = |(index, it): &(usize, &Resource)| {
            it.role.is_followed() && !self.settled.contains(index) && !self.is_replaced(files, it.file_index)
        };
        let open = files.gitops_resources.iter().enumerate().filter(is_open).collect_vec();
        if open.is_empty() {
            return Vec::new();
        }
        let chosen = self.context(files, false);
        let others = self.context(files, true);
        let mut pending = Vec::new();
        for (index, resource) in open {
            let context = if self.destinations.is_other(resource) { &others } else { &chosen };
            let plan = match resource.role {
                Role::Application => Plan::of_application(resource.node.root(), &self.locator(resource)),
                Role::Kustomization => self.plan_kustomization(resource, context),
                Role::HelmRelease if self.stage == Stage::Releases => context.plan(resource, &self.locator(resource)),
                Role::HelmRelease
                | Role::ApplicationSet
                | Role::OtherDeployer
                | Role::GitRepository
                | Role::HelmRepository
                | Role::OciRepository
                | Role::OtherSource => continue,
            };
            let stage = plan.as_ref().map_or(Stage::Complete, |plan| stage_of(&plan.variables));
            // An equal Kustomization in another namespace can have another GitRepository.
            if plan.is_err() || !self.followed.contains(&resource.key()) {
                pending.push(Pending { index, stage, plan });
            }
        }
        pending
    }

    fn plan_kustomization(&self, kustomization: &Resource, context: &Context<'_>) -> Result<Plan, Refusal> {
        let reference = kustomization.node.root().get("spec.sourceRef").ok_or("it names no source")?;
        let path = kustomization.text("spec.path").unwrap_or_default();
        let locator = self.locator(kustomization);
        let located = context.sources(&locator).locate(kustomization, reference, path)?;
        let variables = Variables::of(kustomization, &context.config_maps, &context.secrets);
        Ok(Plan { variables, ..flux::plan(kustomization, located, &self.input.exclude)? })
    }

    /// What the arguments have, and what is deployed to the chosen cluster, or with `is_other` to the others.
    fn context<'f>(&self, files: &'f InputFiles, is_other: bool) -> Context<'f> {
        let is_visible = |file_index: &u32| match files.deployer(*file_index) {
            Some(deployer) => self.destinations.is_other(deployer) == is_other,
            None => !self.is_replaced(files, *file_index),
        };
        let mut config_maps = FlattenedObjects::from_documents(&files.documents).objects;
        config_maps.retain(|it| it.kind_name == "ConfigMap" && is_visible(&it.yaml.file_index));
        Context {
            resources: files.gitops_resources.iter().filter(|it| is_visible(&it.file_index)).collect_vec(),
            config_maps,
            secrets: files.secret_keys.iter().filter(|it| is_visible(&it.file_index)).collect_vec(),
        }
    }
}
