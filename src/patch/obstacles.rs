//! Why an object or a field must not be patched.

use super::edit::Edit;

use crate::import::apps::{App, WorkloadKind};
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::sources::files::InputFiles;
use crate::import::syntax::tree::YamlRef;

/// Why a patch cannot make a change, as one or more sentences.
pub(super) type ManualChangeReason = String;

/// Fails unless the workload's own object is in the input, with a pod template that can be changed.
pub(super) fn check_template_patchable(app: &App<'_>) -> Result<(), ManualChangeReason> {
    if app.object.yaml.is_true_at("spec.paused") {
        return Err("It is paused, so new pods keep the old template until `kubectl rollout resume`.".to_owned());
    }
    match app.workload_kind {
        WorkloadKind::Pod => Err("A bare pod cannot be changed in place, so run it in a Deployment.".to_owned()),
        WorkloadKind::Job => Err("The pod template of a Job is immutable, so change it for the next Job.".to_owned()),
        WorkloadKind::Deployment | WorkloadKind::StatefulSet | WorkloadKind::DaemonSet => match app.object.kind {
            Kind::Pod => Err("The input contains only its pods, so change the object that creates them.".to_owned()),
            Kind::Other => Err("An operator creates the pods, so use the settings of this resource.".to_owned()),
            _ => Ok(()),
        },
    }
}

/// Fails if a controller would revert a change to the object.
pub(super) fn require_unmanaged(object: &Object<'_>) -> Result<(), ManualChangeReason> {
    if let Some((kind, name)) = object.owner_kind_and_name() {
        return Err(format!("An operator manages this {}, so make the change in {kind} {name}.", object.kind_name));
    }
    // The add-on manager reverts changes to objects in `Reconcile` mode. Source: kubernetes
    // `cluster/addons/addon-manager/README.md`.
    match object.labels().contains(&("addonmanager.kubernetes.io/mode", "Reconcile")) {
        true => Err(format!("The add-on manager reverts changes to this {}, so ask your provider.", object.kind_name)),
        false => Ok(()),
    }
}

/// Fails if the edit would overwrite a variable, whose value may differ between environments.
pub(super) fn require_literal(object: &Object<'_>, edit: &Edit) -> Result<(), ManualChangeReason> {
    match edit.path.find_value_in(object.yaml).and_then(variable_in) {
        Some(name) => Err(variable_reason(name)),
        None => Ok(()),
    }
}

/// Fails if Argo CD or Flux would keep the field as it is in the cluster.
pub(super) fn require_applied(object: &Object<'_>, edit: &Edit, files: &InputFiles) -> Result<(), ManualChangeReason> {
    match files.why_unapplied(object, &edit.path.keys()) {
        Some(reason) => Err(format!("An edit in Git would not be applied, because {reason}.")),
        None => Ok(()),
    }
}

pub(super) fn variable_reason(name: &str) -> String {
    format!("The field is set by the variable {name}, so change its value for this environment.")
}

/// The name of the first variable in a value, such as `REPLICAS` for `${REPLICAS:=2}`.
pub(super) fn variable_in(yaml: YamlRef<'_>) -> Option<&str> {
    let Some(text) = yaml.text() else {
        return yaml.list_items().chain(yaml.map_entries().map(|(_, value)| value)).find_map(variable_in);
    };
    let rest = text.split_once("${").map(|(_, rest)| rest).or_else(|| text.strip_prefix('$'))?;
    rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').find(|word| !word.is_empty())
}
