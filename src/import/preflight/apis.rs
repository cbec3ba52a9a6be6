//! Finds manifests that use an API version that Kubernetes removes.

use super::problem::Problem;
use crate::import::objects::Object;
use crate::import::syntax::yaml::LAST_APPLIED;
use crate::world::behaviour::preflight::PreflightRule;
use crate::world::behaviour::removed_apis::removed_api;

/// Source: Kubernetes documentation, "Deprecated API Migration Guide".
const UNENFORCED_POLICY: &str = "; from 1.25, the policy is no longer enforced";

pub(super) fn check(object: &Object<'_>) -> Option<Problem> {
    let find = |version: &str| removed_api(&format!("{version}/{}", object.kind_name));
    // A live object is exported in the version that the client requested, which says nothing about its manifest. An
    // exception is a kind that goes away altogether.
    let is_written = !object.is_exported_from_cluster() || object.kind_name == "PodSecurityPolicy";
    let written = find(object.api_version).filter(|_| is_written).map(|api| ("uses", api));
    let applied = || Some(("was last applied as", find(&applied_version(object.annotation(LAST_APPLIED)?)?)?));
    let (verb, api) = written.or_else(applied)?;
    let version = api.name.rsplit_once('/')?.0;
    let effect = if object.kind_name == "PodSecurityPolicy" { UNENFORCED_POLICY } else { "" };
    let text = format!("{verb} {version}, which Kubernetes 1.{} removes{effect}", api.minor);
    let fix = format!("migrate to {}", api.replacement());
    let problem = Problem::of_object(PreflightRule::RemovedApi, object, text, &fix);
    Some(Problem { since: Some(api.minor), ..problem.about(object.kind_name) })
}

/// The parser keeps only the start of a long annotation. That is enough, because kubectl sorts the keys.
fn applied_version(json: &str) -> Option<String> {
    match json.strip_prefix("{\"apiVersion\":\"") {
        Some(rest) => Some(rest.split_once('"')?.0.to_owned()),
        None => Some(serde_json::from_str::<serde_json::Value>(json).ok()?.get("apiVersion")?.as_str()?.to_owned()),
    }
}
