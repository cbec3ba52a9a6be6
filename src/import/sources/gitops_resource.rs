//! The objects that deploy others, such as those of Argo CD and Flux, and the sources that they refer to.

use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::syntax::tree::{Location, YamlNode};

/// Argo CD's name for the cluster that it runs in.
pub(super) const OWN_CLUSTER: &str = "in-cluster";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Application,
    ApplicationSet,
    Kustomization,
    HelmRelease,
    /// Another kind that deploys objects. It is never followed.
    OtherDeployer,
    GitRepository,
    HelmRepository,
    OciRepository,
    /// A Bucket, or an object that creates Flux sources.
    OtherSource,
}

impl Role {
    pub(super) fn of(object: &Object<'_>) -> Option<Role> {
        match (object.api_group(), object.kind_name) {
            // The objects that an exported resource deployed are read from the cluster, not from its source.
            _ if object.is_exported_from_cluster() => None,
            ("argoproj.io", "Application") => Some(Role::Application),
            ("argoproj.io", "ApplicationSet") => Some(Role::ApplicationSet),
            ("kustomize.toolkit.fluxcd.io", "Kustomization") => Some(Role::Kustomization),
            ("helm.toolkit.fluxcd.io", "HelmRelease") => Some(Role::HelmRelease),
            ("source.toolkit.fluxcd.io", "GitRepository") => Some(Role::GitRepository),
            ("source.toolkit.fluxcd.io", "HelmRepository") => Some(Role::HelmRepository),
            ("source.toolkit.fluxcd.io", "OCIRepository") => Some(Role::OciRepository),
            ("source.toolkit.fluxcd.io", "Bucket")
            | ("source.extensions.fluxcd.io", "ArtifactGenerator")
            | ("fluxcd.controlplane.io", "FluxInstance") => Some(Role::OtherSource),
            _ => (object.kind == Kind::ManifestGenerator).then_some(Role::OtherDeployer),
        }
    }

    /// Whether `--render` can read what it deploys.
    pub(super) const fn is_followed(self) -> bool {
        match self {
            Role::Application | Role::ApplicationSet | Role::Kustomization | Role::HelmRelease => true,
            Role::OtherDeployer
            | Role::GitRepository
            | Role::HelmRepository
            | Role::OciRepository
            | Role::OtherSource => false,
        }
    }
}

/// A GitOps object with all its fields. The input's documents lack some, such as `images` and long strings.
#[derive(Clone, Debug)]
pub(super) struct Resource {
    pub(super) role: Role,
    pub(super) file_index: u32,
    pub(super) node: YamlNode,
    /// Its own namespace, or the one that it is deployed to.
    pub(super) namespace: Option<String>,
    /// The cluster that the object itself is in.
    pub(super) cluster: String,
    /// Whether it is excluded, is not applied, or deploys to a cluster that is not judged.
    pub(super) is_left_out: bool,
    /// Whether an ApplicationSet generates it, so that no file has it.
    pub(super) is_generated: bool,
    pub(super) title: String,
    pub(super) place: String,
    /// Where its gaps are reported. The Applications of one ApplicationSet differ only in their directories.
    pub(super) gap_place: String,
}

impl Resource {
    pub(super) fn text(&self, path: &str) -> Option<&str> {
        self.node.root().text_at(path).filter(|text| !text.is_empty())
    }

    pub(super) fn name(&self) -> &str {
        self.text("metadata.name").unwrap_or_default()
    }

    pub(super) fn namespace(&self) -> &str {
        self.namespace.as_deref().unwrap_or("default")
    }

    pub(super) fn kind(&self) -> &str {
        if self.is_generated { "Application" } else { self.text("kind").unwrap_or_default() }
    }
}

/// Where a HelmRelease or an Application keeps the values of one of its charts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ValuesField {
    /// The object, such as `HelmRelease shop/web`.
    pub(crate) owner: String,
    pub(crate) place: String,
    /// The start of the object. `None` if it is generated.
    pub(crate) location: Option<Location>,
    /// The keys and list indexes that lead to the values. They are a mapping, or the text of one.
    pub(crate) path: Vec<String>,
    /// Whether the object itself has all inline values and parameters, so that an edit can change or remove each.
    pub(crate) is_complete: bool,
    /// Whether the chart at hand is a copy from a chart repository, as those of `--charts` are, so that an edit of it
    /// would have no effect. An unpacked chart from `--source` is the user's own.
    pub(crate) is_chart_remote: bool,
    /// Whether an edit of the chart is deployed only with a new version. Source: fluxcd/source-controller, pull request
    /// 308: `reconcileStrategy` defaults to `ChartVersion`.
    pub(crate) needs_new_version: bool,
}
