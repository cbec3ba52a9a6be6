//! `--destination`: which of the clusters that Applications deploy to is judged.
//!
//! The Applications for other clusters are still followed, because an app of apps runs in Argo CD's own cluster
//! wherever its children go. Only the Applications that they lead to are kept.

use super::plan::{remote_chart, sources_of};
use crate::base::words::listed;
use crate::base::{Collect, VecSet, first_some};
use crate::config::escape::shell_quote;
use crate::import::message::{Message, code};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::sources::files::InputFiles;
use crate::import::sources::gitops_resource::{OWN_CLUSTER, Resource, Role};
use crate::import::sources::mapping::without_secrets;
use crate::import::syntax::tree::{Document, YamlRef};

/// The address of the cluster that Argo CD runs in.
const OWN_SERVER: &str = "https://kubernetes.default.svc";
/// The namespaces in which Argo CD is usually installed, and so reads Applications.
const ARGO_NAMESPACES: [&str; 3] = ["argocd", "argo-cd", "openshift-gitops"];

/// A cluster's name or address as it is compared and shown.
fn normalize(name: &str) -> String {
    let name = without_secrets(name.trim().trim_end_matches('/'));
    if name == OWN_SERVER { OWN_CLUSTER.to_owned() } else { name }
}

impl Resource {
    /// The object, or the template of an ApplicationSet.
    fn application_yaml(&self) -> YamlRef<'_> {
        let root = self.node.root();
        root.get("spec.template").filter(|_| self.role == Role::ApplicationSet).unwrap_or(root)
    }

    /// The cluster that it deploys to. An Argo CD in another cluster means that one by `in-cluster`.
    pub(super) fn destination(&self) -> String {
        let yaml = self.application_yaml();
        let text = |path| yaml.text_at(path).filter(|text| !text.is_empty());
        let stated = first_some([text("spec.destination.server"), text("spec.destination.name")]).map(normalize);
        stated.filter(|name| name != OWN_CLUSTER).unwrap_or_else(|| self.cluster.clone())
    }

    /// Whether it may lead to Applications for any cluster, as far as that can be told without reading it.
    pub(super) fn may_deploy_applications(&self) -> bool {
        let yaml = self.application_yaml();
        let destination = self.destination();
        let target = match self.role == Role::HelmRelease {
            true => self.text("spec.targetNamespace").unwrap_or(self.namespace()),
            false => yaml.text_at("spec.destination.namespace").unwrap_or_default(),
        };
        let is_beside_argo = ARGO_NAMESPACES.contains(&target)
            || self.role != Role::HelmRelease && self.namespace.as_deref() == Some(target);
        let has_path =
            self.role == Role::Kustomization || sources_of(yaml).iter().any(|it| remote_chart(*it).is_none());
        is_beside_argo || destination.contains("{{") || destination == OWN_CLUSTER && has_path
    }
}

/// Whether an object affects the upgrade of the cluster that it is in.
fn is_simulated(object: &Object<'_>) -> bool {
    !matches!(object.kind, Kind::ManifestGenerator | Kind::Irrelevant | Kind::Namespace | Kind::ConfigMap)
        && object.kind_name != "AppProject"
}

pub(super) struct Destinations {
    /// The names of the cluster to judge. Empty if the user chose none.
    chosen: Vec<String>,
    /// The clusters that get objects to simulate, or may.
    in_use: VecSet<String>,
}

impl Destinations {
    pub(super) fn new(choice: Option<&str>) -> Destinations {
        let chosen = choice.into_iter().flat_map(|names| names.split(',')).map(normalize).collect_vec();
        Destinations { chosen, in_use: VecSet::new() }
    }

    /// Whether the resource deploys to a cluster that the user did not choose.
    pub(super) fn is_other(&self, resource: &Resource) -> bool {
        !self.chosen.is_empty() && !self.chosen.contains(&resource.destination())
    }

    /// Whether it is a gap that the resource is not read.
    pub(super) fn needs(&self, resource: &Resource) -> bool {
        !resource.is_left_out && (!self.is_other(resource) || resource.may_deploy_applications())
    }

    /// Whether the import will fail for want of a choice, and reading the resource cannot add a cluster to choose.
    pub(super) fn can_skip(&self, resource: &Resource) -> bool {
        self.is_ambiguous() && self.in_use.contains(&resource.destination()) && !resource.may_deploy_applications()
    }

    fn is_ambiguous(&self) -> bool {
        self.chosen.is_empty() && self.in_use.len() > 1
    }

    pub(super) fn add_read(&mut self, resource: &Resource, documents: &[Document]) {
        if FlattenedObjects::from_documents(documents).objects.iter().any(is_simulated) {
            self.in_use.insert(resource.destination());
        }
    }

    /// One that may be an app of apps stays a gap for every cluster, and so needs no choice.
    pub(super) fn add_unread(&mut self, resource: &Resource) {
        if !resource.is_left_out && !resource.may_deploy_applications() {
            self.in_use.insert(resource.destination());
        }
    }

    /// Removes what goes to other clusters and records the one that is judged, or else leaves only an error.
    pub(super) fn finish(&self, files: &mut InputFiles) {
        let deployers = files.gitops_resources.iter().filter(|it| it.role.is_followed() && !it.is_left_out);
        let named = deployers.map(Resource::destination).filter(|it| !it.contains("{{")).collect_set();
        if let Some(error) = self.error(&named) {
            files.messages.retain(|message| message.is_error);
            return files.messages.push(error);
        }
        if self.chosen.is_empty() {
            files.destination = self.in_use.first().filter(|name| *name != OWN_CLUSTER).cloned();
            return;
        }
        files.destination = Some(self.chosen.join(", "));
        files.other_destinations = named.into_iter().filter(|name| !self.chosen.contains(name)).collect_vec();
        files.messages.extend(self.alias_warning());
        self.remove_others(files);
    }

    fn error(&self, named: &VecSet<String>) -> Option<Message> {
        let offered = if self.in_use.is_empty() { named } else { &self.in_use };
        let text = match self.chosen.iter().find(|name| !named.contains(*name)) {
            Some(name) => format!("no Application deploys to `{name}`"),
            None if self.is_ambiguous() => format!("the Applications deploy to {} clusters", offered.len()),
            None => return None,
        };
        let options = offered.iter().map(|name| format!("\n  --destination {}", shell_quote(name))).collect_vec();
        let help = match options.is_empty() {
            true => "omit --destination".to_owned(),
            false => format!("check one at a time, with one of these options:{}", options.concat()),
        };
        Some(Message::error(code::OPTION, "", text).with_help(help))
    }

    /// Applications can name one cluster by its name and by its address, and only a Secret says which belong together.
    fn alias_warning(&self) -> Option<Message> {
        let is_address = |name: &String| name.contains("://");
        let is_other_form = |name: &&String| self.chosen.iter().all(|own| is_address(own) != is_address(name));
        let others = self.in_use.iter().filter(|name| *name != OWN_CLUSTER).filter(is_other_form).collect_vec();
        let first = others.first().filter(|_| self.chosen != [OWN_CLUSTER])?;
        let both = format!("{},{first}", self.chosen.join(","));
        let text =
            format!("what is deployed to {} is left out, although that may be the same cluster", listed(&others));
        let help = format!("if it is, give both names: --destination {}", shell_quote(&both));
        Some(Message::warning(code::DOUBTFUL, "", text).with_help(help))
    }

    fn remove_others(&self, files: &mut InputFiles) {
        let mut kept = VecSet::new();
        for resource in files.gitops_resources.iter_mut().filter(|it| it.role.is_followed()) {
            resource.is_left_out = !self.needs(resource);
            if !self.is_other(resource) {
                kept.insert((resource.file_index, resource.node.line));
            }
        }
        let is_elsewhere = |index: &u32| files.deployer(*index).is_some_and(|it| self.is_other(it));
        let elsewhere = files.followed_files.keys().copied().filter(is_elsewhere).collect_set();
        files
            .documents
            .retain(|it| !elsewhere.contains(&it.file_index) || kept.contains(&(it.file_index, it.node.line)));
        files.charts.retain(|chart| !elsewhere.contains(&chart.file_index));
    }
}
