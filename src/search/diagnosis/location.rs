//! Finds the field that causes a finding.

use crate::scenario::loading::load::Scenario;
use crate::search::catalog::rule::RootCause;
use crate::search::remedies::Remedy;
use crate::world::ids::AppId;

/// The `FILE:LINE` of the field of `app` that has the `cause`. For the cluster, that of the key which `remedy` changes.
pub(super) fn of_cause(scenario: &Scenario, app: Option<AppId>, cause: RootCause, remedy: &Remedy) -> Option<String> {
    let Some(app) = app else { return scenario.key_location(&remedy.changes().next()?.path()) };
    cause.rule().keys.iter().find_map(|key| scenario.field_location(app, key))
}
