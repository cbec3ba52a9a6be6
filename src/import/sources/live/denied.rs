//! Reports the kinds that could not be listed from a live cluster, and writes a ClusterRole that allows listing them.
//!
//! The `view` role cannot list most custom resources, and most of those (certificates, DNS records, policies) have no
//! effect on an upgrade. So a kind is reported with [`code::DENIED`] only if it could change the simulation's result.

use std::cell::LazyCell;

use serde_json::json;

use super::kubectl::{FailedResourceList, ResourceListFailure};
use super::resources::ApiResource;
use super::schema;
use crate::base::{Collect, VecMap, VecSet};
use crate::import::message::{Message, code};
use crate::import::objects::kinds::Kind;

/// The length of the hash suffix in the generated ClusterRole's name. An estimate: enough to avoid collisions among the
/// few such roles in one cluster.
const CLUSTER_ROLE_NAME_HASH_DIGITS: usize = 6;

pub(super) struct ListFailureReport {
    pub(super) warnings: Vec<Message>,
    /// A ClusterRole and its binding that allow listing the kinds that RBAC denied, as YAML for `kubectl apply`.
    pub(super) cluster_role: Option<String>,
}

/// Builds the warnings and the ClusterRole for the resources that were not listed. `workload_owners` holds kinds as
/// `Kind.group`. `fetch_openapi` is called at most once, and only if a schema is needed.
pub(super) fn report_list_failures(
    unlisted: &[FailedResourceList<'_>],
    workload_owners: &VecSet<String>,
    fetch_openapi: impl FnOnce() -> Vec<u8>,
) -> ListFailureReport {
    let without_pods = LazyCell::new(|| schema::podless_kinds(&fetch_openapi()));
    let could_change_verdict = |resource: &ApiResource| {
        let (kind, name) = (resource.classify_kind(), resource.qualified_kind());
        let is_read = resource.is_built_in() || !matches!(kind, Kind::Irrelevant | Kind::Other);
        is_read || workload_owners.contains(&name) || (kind == Kind::Other && !without_pods.contains(&name))
    };
    // Only a Service without a selector needs EndpointSlices, and it is a gap without them.
    let unlisted = unlisted.iter().filter(|it| it.resource.qualified_kind() != "EndpointSlice");
    let (needed, harmless): (Vec<_>, Vec<_>) = unlisted.partition(|it| could_change_verdict(it.resource));
    let role = ClusterRole::granting_list_access(&needed);
    let mut warnings = needed.iter().map(|unlisted| list_failure_warning(unlisted, &role)).collect_vec();
    warnings.extend(harmless.iter().map(|unlisted| {
        let text = "the cluster did not list this custom kind; it declares no pods and owns no workload, so the \
                    verdict does not depend on it";
        Message::warning(code::NOT_LISTED, unlisted.resource.qualified_kind(), text)
    }));
    ListFailureReport { warnings, cluster_role: (!role.rules.is_empty()).then(|| role.to_yaml()) }
}

fn list_failure_warning(unlisted: &FailedResourceList<'_>, role: &ClusterRole<'_>) -> Message {
    let (kind, name) = (unlisted.resource.qualified_kind(), unlisted.resource.qualified_name());
    let (problem, help) = match unlisted.cause {
        ResourceListFailure::Forbidden { .. } => (
            format!("RBAC denies listing {name}"),
            format!("grant `list` on {name} cluster-wide, as the ClusterRole {} printed on stderr does", role.name),
        ),
        ResourceListFailure::ServerError => (
            format!("the API server failed to list {name}"),
            format!("run `kubectl get {name} -A` to see the error; check the resource's conversion webhook"),
        ),
    };
    let text = format!("{problem}, so the cluster's {} objects were not read", unlisted.resource.kind);
    Message::warning(code::DENIED, kind, text).with_help(help)
}

/// The warning for an aggregated API that is down. It names the API group, because the group's kinds are unknown.
pub(super) fn unavailable_group_warning(group: &str) -> Message {
    Message::warning(code::DENIED, group, format!("the API group {group} is unavailable, so its objects were not read"))
        .with_help("run `kubectl get apiservices` to find the unavailable APIService, and repair or delete it")
}

/// A ClusterRole that grants `list` on the resources that RBAC denied.
struct ClusterRole<'a> {
    /// The ClusterRole's name. It contains a hash of the rules and the user, so that applying a later role does not
    /// replace an earlier one.
    name: String,
    /// Resource names by API group.
    rules: VecMap<&'a str, VecSet<&'a str>>,
    user: Option<&'a str>,
}

impl<'a> ClusterRole<'a> {
    fn granting_list_access(unlisted: &[&'a FailedResourceList<'a>]) -> ClusterRole<'a> {
        let (mut rules, mut user) = (VecMap::<&str, VecSet<&str>>::new(), None);
        for FailedResourceList { resource, cause } in unlisted {
            if let ResourceListFailure::Forbidden { user: named } = cause {
                rules.entry(&resource.group).or_default().insert(&resource.name);
                user = user.or(named.as_deref());
            }
        }
        let hash = blake3::hash(json!([rules, user]).to_string().as_bytes()).to_hex();
        ClusterRole { name: format!("rollproof-reader-{}", &hash[..CLUSTER_ROLE_NAME_HASH_DIGITS]), rules, user }
    }

    /// Renders the ClusterRole and its binding. Names from the cluster are quoted as JSON, which is always valid YAML.
    fn to_yaml(&self) -> String {
        let name = &self.name;
        let header =
            |kind| format!("apiVersion: rbac.authorization.k8s.io/v1\nkind: {kind}\nmetadata:\n  name: {name}\n");
        let rule = |(group, resources)| {
            format!("- apiGroups: {}\n  resources: {}\n  verbs: [\"list\"]\n", json!([group]), json!(resources))
        };
        let binding = self.user.map(|user| {
            format!(
                "---\n{}roleRef:\n  apiGroup: rbac.authorization.k8s.io\n  kind: ClusterRole\n  name: {name}\n\
                 subjects:\n- apiGroup: rbac.authorization.k8s.io\n  kind: User\n  name: {}\n",
                header("ClusterRoleBinding"),
                json!(user)
            )
        });
        let rules: String = self.rules.iter().map(rule).collect();
        format!("{}rules:\n{rules}{}", header("ClusterRole"), binding.unwrap_or_default())
    }
}
