//! Why an object or a field must not be patched.

use super::edit::Edit;
use super::planner::ManualChangeReason;
use crate::import::apps::{App, WorkloadKind};
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::syntax::tree::YamlRef;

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
    match edit.path.find_value_in(object.yaml).is_some_and(has_variable) {
        true => Err("The field has a variable, so change the value that is substituted for it.".to_owned()),
        false => Ok(()),
    }
}

fn has_variable(yaml: YamlRef<'_>) -> bool {
    yaml.text().is_some_and(|text| text.starts_with('$') || text.contains("${"))
        || yaml.list_items().any(has_variable)
        || yaml.map_entries().any(|(_, value)| has_variable(value))
}
