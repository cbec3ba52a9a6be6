//! What the input lacks of its Applications and releases: the name of each gap, and how many were read.

use super::plan::{application_release, remote_chart, sources_of};
use super::releases;
use crate::base::{Collect, VecMap, VecSet};
use crate::import::message::{Message, code};
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::output::gaps::{UnreadInput, strip_line_and_column};
use crate::import::sources::chart_store::RemoteChart;
use crate::import::sources::files::InputFiles;
use crate::import::sources::gitops_resource::{Resource, Role};
use crate::import::sources::helm::Release;
use crate::import::sources::values::flow_style;
use crate::import::syntax::fingerprint::{Fingerprint, canonical, hash, is_version_key};

/// The labels with which charts mark their objects, now and in the past. Source: Helm, "Labels and Annotations".
const CHART_LABELS: [&str; 2] = ["helm.sh/chart", "chart"];
const RELEASE_LABELS: [&str; 2] = ["app.kubernetes.io/instance", "release"];

/// The releases whose output the user has added to the input, each as its chart label, release name and namespace.
pub(super) struct Renderings(VecSet<[String; 3]>);

impl Renderings {
    pub(super) fn of(files: &InputFiles) -> Renderings {
        let own = files.charts.iter().map(|chart| chart.file_index).collect_set();
        let objects = FlattenedObjects::from_documents(&files.documents).objects;
        let marks = |object: &Object<'_>| {
            let label =
                |keys: [&str; 2]| object.labels().into_iter().find(|(key, _)| keys.contains(key)).map(|it| it.1);
            let namespace = object.yaml.text_at("metadata.namespace").unwrap_or_default();
            Some([label(CHART_LABELS)?, label(RELEASE_LABELS)?, namespace].map(str::to_owned))
        };
        Renderings(objects.iter().filter(|it| !own.contains(&it.yaml.file_index)).filter_map(marks).collect_set())
    }

    /// Whether objects have the labels of this chart, version and release. Many charts leave out the namespace.
    pub(super) fn has(&self, chart: &RemoteChart, release: &Release) -> bool {
        let Some((version, name)) = chart.pinned().zip(release.name.as_ref()) else { return false };
        let labels = ["", "v"].map(|v| format!("{}-{v}{}", chart.name, version.replace('+', "_")));
        let namespaces = [release.namespace.clone().unwrap_or_default(), String::new()];
        let is_there =
            |label: &String| namespaces.iter().any(|it| self.0.contains(&[label.clone(), name.clone(), it.clone()]));
        labels.iter().any(is_there)
    }

    fn has_all_of(&self, resource: &Resource) -> bool {
        let root = resource.node.root();
        match resource.role {
            Role::HelmRelease => {
                let is_plain = root.items_at("spec.postRenderers").next().is_none();
                is_plain
                    && releases::named_chart(resource).is_some_and(|it| self.has(&it, &releases::identity(resource)))
            }
            Role::Application => {
                let mut sources = sources_of(root).into_iter().peekable();
                let is_there =
                    |source| remote_chart(source).is_some_and(|it| self.has(&it, &application_release(root, source)));
                sources.peek().is_some() && sources.all(is_there)
            }
            Role::ApplicationSet
            | Role::Kustomization
            | Role::OtherDeployer
            | Role::GitRepository
            | Role::HelmRepository
            | Role::OciRepository
            | Role::OtherSource => false,
        }
    }
}

/// The resources by the places at which their gaps are reported.
pub(crate) struct GapOwners<'a>(VecMap<&'a str, Vec<&'a Resource>>);

impl<'a> GapOwners<'a> {
    pub(crate) fn new(files: &'a InputFiles) -> GapOwners<'a> {
        let mut owners: VecMap<&str, Vec<&Resource>> = VecMap::new();
        for resource in &files.gitops_resources {
            owners.entry(&resource.gap_place).or_default().push(resource);
        }
        GapOwners(owners)
    }

    fn owner(&self, message: &Message) -> Option<&'a Resource> {
        let here = self.0.get(message.place.as_str()).filter(|_| message.code == code::NOT_RENDERED)?;
        let named = here.iter().find(|it| it.is_named_in(message));
        named.or_else(|| here.iter().find(|it| !it.is_generated)).copied()
    }

    pub(crate) fn identify(&self, message: &Message, files: &InputFiles) -> UnreadInput {
        let Some(owner) = self.owner(message) else {
            return UnreadInput {
                subject: None,
                location: None,
                fingerprint: files.fingerprint(strip_line_and_column(&message.place)),
            };
        };
        let spec = owner.node.child("spec");
        let fingerprint = Fingerprint {
            content: spec.map(|spec| hash(&canonical(spec, &is_version_key))),
            old_content: spec.map(|spec| hash(&flow_style(spec))),
        };
        let subject = format!("{}/{}:{}", owner.namespace(), owner.name(), owner.kind());
        UnreadInput { subject: Some(subject), location: owner.declared_at(files), fingerprint }
    }
}

impl InputFiles {
    /// Removes the gap of each release whose output is in the input.
    pub(in crate::import::sources) fn close_rendered_releases(&mut self) {
        if self.gitops_resources.is_empty() {
            return;
        }
        let renderings = Renderings::of(self);
        let owners = GapOwners::new(self);
        let is_still_gap = |message: &&Message| !owners.owner(message).is_some_and(|it| renderings.has_all_of(it));
        self.messages = self.messages.iter().filter(is_still_gap).cloned().collect_vec();
    }

    fn unread_resources(&self) -> Vec<&Resource> {
        let owners = GapOwners::new(self);
        self.messages.iter().filter_map(|message| owners.owner(message)).collect_vec()
    }

    /// The namespaces to which unread Applications and releases deploy. `None` stands for any.
    pub(crate) fn unread_namespaces(&self) -> Vec<Option<String>> {
        let target = |resource: &Resource| match resource.role == Role::HelmRelease {
            true => releases::identity(resource).namespace,
            false => {
                resource.text("spec.destination.namespace").or(resource.text("spec.targetNamespace")).map(str::to_owned)
            }
        };
        Vec::from_iter(self.unread_resources().into_iter().map(target).collect_set())
    }

    /// For each kind of which some are unread, a phrase such as `13 of 31 Applications judged`.
    pub(crate) fn release_coverage(&self) -> Vec<String> {
        fn identity(resource: &Resource) -> (&str, &str, &str) {
            (resource.kind(), resource.namespace(), resource.name())
        }
        let unread = self.unread_resources().into_iter().map(identity).collect_set();
        let read = self.documents.iter().map(|document| document.file_index).collect_set();
        let all =
            self.gitops_resources.iter().filter(|it| read.contains(&it.file_index) && !it.is_left_out).map(identity);
        let all = all.chain(unread.iter().copied()).collect_set();
        let phrase = |kind: &str| {
            let [missing, total] = [&unread, &all].map(|set| set.iter().filter(|it| it.0 == kind).count());
            let hint = if kind == "HelmRelease" { " (see --charts)" } else { "" };
            format!("{} of {total} {kind}{} judged{hint}", total - missing, if total == 1 { "" } else { "s" })
        };
        unread.iter().map(|(kind, ..)| *kind).collect_set().into_iter().map(phrase).collect_vec()
    }
}
