//! API versions that Kubernetes no longer serves.
//!
//! Stored objects are unchanged and remain readable through the other versions. A client that requests a removed
//! version gets 404. If it is already running, it continues with its cached data; if it is starting, it cannot sync its
//! caches. Source: Kubernetes documentation, "Deprecated API Migration Guide".

use std::sync::LazyLock;

use crate::base::{Collect, first_some};

/// An API group, version and kind that Kubernetes no longer serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemovedApi {
    /// Group, version and kind, such as `extensions/v1beta1/Ingress`.
    pub name: &'static str,
    /// The first Kubernetes 1.x minor version that no longer serves this API.
    pub minor: u16,
    /// The API version or feature that replaces the removed API.
    pub instead: &'static str,
}

impl RemovedApi {
    /// What to migrate to. Only flow control was removed before its stable version existed.
    pub(crate) fn replacement(&self) -> String {
        let interim = match (self.instead, self.minor) {
            ("flowcontrol.apiserver.k8s.io/v1", ..29) => " (v1beta3 before 1.29, and v1beta2 before 1.26)",
            ("flowcontrol.apiserver.k8s.io/v1", 29) => " (v1beta3 before 1.29)",
            _ => "",
        };
        format!("{}{interim}", self.instead)
    }
}

const fn removed_api_entry(
    group_version_kind: &'static str,
    removed_in_minor: u16,
    replacement: &'static str,
) -> RemovedApi {
    RemovedApi { name: group_version_kind, minor: removed_in_minor, instead: replacement }
}

/// Removed APIs that real controllers, ingresses and webhooks have used, oldest first. [`removed_api`] knows more.
pub(crate) static REMOVED_APIS: [RemovedApi; 33] = [
    removed_api_entry("extensions/v1beta1/Deployment", 16, "apps/v1"),
    removed_api_entry("extensions/v1beta1/DaemonSet", 16, "apps/v1"),
    removed_api_entry("extensions/v1beta1/ReplicaSet", 16, "apps/v1"),
    removed_api_entry("extensions/v1beta1/NetworkPolicy", 16, "networking.k8s.io/v1"),
    removed_api_entry("extensions/v1beta1/PodSecurityPolicy", 16, "policy/v1beta1"),
    removed_api_entry("apps/v1beta1/Deployment", 16, "apps/v1"),
    removed_api_entry("apps/v1beta2/Deployment", 16, "apps/v1"),
    removed_api_entry("apps/v1beta2/StatefulSet", 16, "apps/v1"),
    removed_api_entry("extensions/v1beta1/Ingress", 22, "networking.k8s.io/v1"),
    removed_api_entry("networking.k8s.io/v1beta1/Ingress", 22, "networking.k8s.io/v1"),
    removed_api_entry("apiextensions.k8s.io/v1beta1/CustomResourceDefinition", 22, "apiextensions.k8s.io/v1"),
    removed_api_entry(
        "admissionregistration.k8s.io/v1beta1/ValidatingWebhookConfiguration",
        22,
        "admissionregistration.k8s.io/v1",
    ),
    removed_api_entry(
        "admissionregistration.k8s.io/v1beta1/MutatingWebhookConfiguration",
        22,
        "admissionregistration.k8s.io/v1",
    ),
    removed_api_entry("rbac.authorization.k8s.io/v1beta1/ClusterRole", 22, "rbac.authorization.k8s.io/v1"),
    removed_api_entry("coordination.k8s.io/v1beta1/Lease", 22, "coordination.k8s.io/v1"),
    removed_api_entry("certificates.k8s.io/v1beta1/CertificateSigningRequest", 22, "certificates.k8s.io/v1"),
    removed_api_entry("apiregistration.k8s.io/v1beta1/APIService", 22, "apiregistration.k8s.io/v1"),
    removed_api_entry("scheduling.k8s.io/v1beta1/PriorityClass", 22, "scheduling.k8s.io/v1"),
    removed_api_entry("storage.k8s.io/v1beta1/StorageClass", 22, "storage.k8s.io/v1"),
    removed_api_entry("storage.k8s.io/v1beta1/CSIDriver", 22, "storage.k8s.io/v1"),
    removed_api_entry("storage.k8s.io/v1beta1/VolumeAttachment", 22, "storage.k8s.io/v1"),
    removed_api_entry("batch/v1beta1/CronJob", 25, "batch/v1"),
    removed_api_entry("discovery.k8s.io/v1beta1/EndpointSlice", 25, "discovery.k8s.io/v1"),
    removed_api_entry("events.k8s.io/v1beta1/Event", 25, "events.k8s.io/v1"),
    removed_api_entry("autoscaling/v2beta1/HorizontalPodAutoscaler", 25, "autoscaling/v2"),
    removed_api_entry("policy/v1beta1/PodDisruptionBudget", 25, "policy/v1"),
    removed_api_entry("policy/v1beta1/PodSecurityPolicy", 25, "Pod Security Admission"),
    removed_api_entry("node.k8s.io/v1beta1/RuntimeClass", 25, "node.k8s.io/v1"),
    removed_api_entry("flowcontrol.apiserver.k8s.io/v1beta1/FlowSchema", 26, "flowcontrol.apiserver.k8s.io/v1"),
    removed_api_entry("autoscaling/v2beta2/HorizontalPodAutoscaler", 26, "autoscaling/v2"),
    removed_api_entry("storage.k8s.io/v1beta1/CSIStorageCapacity", 27, "storage.k8s.io/v1"),
    removed_api_entry("flowcontrol.apiserver.k8s.io/v1beta2/FlowSchema", 29, "flowcontrol.apiserver.k8s.io/v1"),
    removed_api_entry("flowcontrol.apiserver.k8s.io/v1beta3/FlowSchema", 32, "flowcontrol.apiserver.k8s.io/v1"),
];

/// Every beta API that Kubernetes has removed or has scheduled for removal, oldest first.
pub(crate) static ALL_REMOVED_APIS: LazyLock<Vec<RemovedApi>> = LazyLock::new(|| {
    let parse = |line: &'static str| {
        let mut words = line.split(' ');
        let (minor, name) = (words.next()?.parse().ok()?, words.next()?);
        let listed = REMOVED_APIS.iter().find(|api| api.name == name).map(|api| api.instead);
        Some(RemovedApi {
            name,
            minor,
            instead: first_some([listed, words.next()]).unwrap_or("a newer version of the API"),
        })
    };
    include_str!("removed_apis.txt").lines().filter_map(parse).collect_vec()
});

/// Looks up a removed API by its `group/version/kind` name.
pub(crate) fn removed_api(name: &str) -> Option<&'static RemovedApi> {
    ALL_REMOVED_APIS.iter().find(|api| api.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_generated_table_agrees_with_the_public_one_and_has_later_removals() {
        assert!(REMOVED_APIS.iter().all(|api| removed_api(api.name) == Some(api)));
        let policy = removed_api("admissionregistration.k8s.io/v1beta1/ValidatingAdmissionPolicy").unwrap();
        assert_eq!((policy.minor, policy.instead), (34, "admissionregistration.k8s.io/v1"));
    }

    #[test]
    fn a_replacement_that_came_later_names_the_version_for_the_meantime() {
        let replacement = |name| removed_api(name).unwrap().replacement();
        assert!(replacement("flowcontrol.apiserver.k8s.io/v1beta1/FlowSchema").contains("v1beta2 before 1.26"));
        assert_eq!(replacement("flowcontrol.apiserver.k8s.io/v1beta3/FlowSchema"), "flowcontrol.apiserver.k8s.io/v1");
    }

    #[test]
    fn a_removed_api_is_found_by_name() {
        assert_eq!(removed_api("policy/v1beta1/PodDisruptionBudget").map(|api| api.minor), Some(25));
        assert_eq!(removed_api("extensions/v1beta1/Deployment").map(|api| api.minor), Some(16));
        assert_eq!(removed_api("apps/v1/Deployment"), None);
        assert!(REMOVED_APIS.is_sorted_by_key(|api| api.minor));
    }
}
