//! `app.NAME.object`: the kind, namespace and name of a workload's Kubernetes object, and its manifest's location.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde::Serialize;

use crate::base::{Collect, VecSet};
use crate::config::{Diagnostic, Item, code};
use crate::observe::own::limit::location_key;
use crate::scenario::loading::context::ReadContext;
use crate::scenario::loading::load::Scenario;
use crate::world::ids::AppId;
use crate::world::spec::app::{AppSpec, PodController, WorkloadKind};

/// The kind of an object whose workload is one of the Jobs that it creates.
pub(crate) const CRON_JOB: &str = "CronJob";

/// Identifies a Kubernetes object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ObjectName {
    /// Kind of the Kubernetes object, such as `Deployment`. `Cluster` stands for the cluster as a whole.
    pub kind: String,
    /// Namespace of the Kubernetes object. Null for the cluster, and for a workload that was not imported.
    pub namespace: Option<String>,
    /// Name of the Kubernetes object.
    pub name: String,
}

impl ObjectName {
    /// `NAMESPACE/NAME`, or only the name if there is no namespace.
    pub fn qualified(&self) -> String {
        self.namespace.as_ref().map_or_else(|| self.name.clone(), |namespace| format!("{namespace}/{}", self.name))
    }

    /// The default object for a workload without an `object` key: its kind and name, without a namespace.
    pub(crate) fn default_for(app: &AppSpec) -> ObjectName {
        let kind = match (app.controller, app.kind) {
            (PodController::Unmanaged, _) => "Pod",
            (PodController::Job, _) => "Job",
            (PodController::Controller, WorkloadKind::Deployment) => "Deployment",
            (PodController::Controller, WorkloadKind::StatefulSet { .. }) => "StatefulSet",
            (PodController::Controller, WorkloadKind::DaemonSet { .. }) => "DaemonSet",
        };
        ObjectName { kind: kind.to_owned(), namespace: None, name: app.name.clone() }
    }

    /// Reads `KIND NAMESPACE/NAME`.
    pub(crate) fn parse(text: &str) -> Option<ObjectName> {
        let (kind, qualified) = text.split_once(' ')?;
        let (namespace, name) = qualified.split_once('/')?;
        let object = ObjectName { kind: kind.to_owned(), namespace: Some(namespace.to_owned()), name: name.to_owned() };
        (!kind.is_empty()).then_some(object)
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.qualified())
    }
}

pub(crate) fn read_kubernetes_object_ref(ctx: &ReadContext<'_>, item: &Item<'_>) -> Option<ObjectName> {
    let object = ObjectName::parse(item.string()?);
    if object.is_none() {
        let problem = Diagnostic::error(code::VALUE, "`object` must have the form KIND NAMESPACE/NAME", item.place());
        ctx.problems.report(problem.help("write it as in object = \"Deployment shop/web\""));
    }
    object
}

impl Scenario {
    /// Returns this scenario with the `FILE:LINE` of each workload's manifest, by workload name, as in
    /// `Imported::places`. Reported problems then point at the manifests instead of the scenario file.
    pub(crate) fn with_locations(mut self, locations: impl IntoIterator<Item = (String, String)>) -> Scenario {
        self.origin.manifest_locations = Some(Arc::new(locations.into_iter().collect_plain()));
        self
    }

    /// Returns the `FILE:LINE` at which each workload is defined, by workload name. An entry of `[invariant]` is
    /// listed as `invariant.NAME`.
    pub(crate) fn locations(&self) -> BTreeMap<String, String> {
        let apps = self.spec.apps.entries();
        let workloads = apps.filter_map(|(id, app)| Some((app.name.clone(), self.workload_source_location(id)?)));
        let invariants = self.invariant_names().filter_map(|it| Some((location_key(it), self.invariant_location(it)?)));
        workloads.chain(invariants).collect_plain()
    }

    /// The `NAME` of the table `app.NAME` in which to change a workload. Equal workloads share one.
    pub(crate) fn table_name(&self, app: AppId) -> &str {
        self.spec.counted.table_of(&self.spec.apps[app].name)
    }

    /// The name of the table that a workload shares with equal ones.
    pub(crate) fn workload_group(&self, app: AppId) -> Option<String> {
        self.spec.counted.shared_table(&self.spec.apps[app].name).map(str::to_owned)
    }

    pub(crate) fn workload_object_name(&self, app: AppId) -> &ObjectName {
        &self.origin.object_names[app]
    }

    /// The name that a workload would have in the scenario if no other workload had its name. The import gives all but
    /// the first of these a prefix.
    pub(crate) fn unprefixed_name(&self, app: AppId) -> &str {
        let name = &self.spec.apps[app].name;
        let object = &self.origin.object_names[app];
        let is_prefixed = object.namespace.is_some() && name.starts_with(&object.qualified().replace('/', "-"));
        if is_prefixed { &object.name } else { name }
    }

    /// The workloads that receive or forward requests.
    pub(crate) fn served_workloads(&self) -> VecSet<AppId> {
        self.spec.groups.iter().flat_map(|group| [Some(group.app), group.via]).flatten().collect_set()
    }

    /// Adds the `FILE:LINE` from which a key of a workload's table was imported, each with the workload and the key.
    pub(crate) fn add_field_locations<'a>(&mut self, fields: impl Iterator<Item = (&'a str, &'a str, String)>) {
        let locations = Arc::make_mut(self.origin.manifest_locations.get_or_insert_default());
        locations.extend(fields.map(|(workload, key, place)| (field_key(workload, key), place)));
    }

    /// The `FILE:LINE` at which the input sets `key` for a workload.
    pub(crate) fn field_location(&self, app: AppId, key: &str) -> Option<String> {
        if let Some(locations) = &self.origin.manifest_locations {
            return locations.get(&field_key(&self.spec.apps[app].name, key)).cloned();
        }
        let table = self.origin.table.child_table("app")?.child_table(self.table_name(app))?;
        self.warnings.format_file_and_line(table.entry(key)?.0.place)
    }

    /// The `FILE:LINE` of a dotted key in the scenario file.
    pub(crate) fn key_location(&self, path: &str) -> Option<String> {
        let (parents, key) = path.rsplit_once('.').filter(|_| self.origin.manifest_locations.is_none())?;
        let table = parents.split('.').try_fold(&self.origin.table, |table, name| table.child_table(name))?;
        self.warnings.format_file_and_line(table.entry(key)?.0.place)
    }

    /// The `FILE:LINE` of a workload's manifest if `with_locations` was called, or else of its table in the scenario
    /// file.
    pub(crate) fn workload_source_location(&self, app: AppId) -> Option<String> {
        let name = &self.spec.apps[app].name;
        if let Some(locations) = &self.origin.manifest_locations {
            return locations.get(name).cloned();
        }
        self.warnings.format_file_and_line(self.origin.table.child_table("app")?.entry(self.table_name(app))?.0.place)
    }
}

/// Removes the locations of a workload and of its fields.
pub(crate) fn forget_workload(locations: &mut BTreeMap<String, String>, workload: &str) {
    let prefix = field_key(workload, "");
    locations.retain(|key, _| key != workload && !key.starts_with(&prefix));
}

/// Names a field among the locations of workloads, whose own names have no space.
fn field_key(workload: &str, key: &str) -> String {
    format!("{workload} {key}")
}
