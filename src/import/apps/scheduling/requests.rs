//! The CPU and memory that the scheduler reserves for a pod.

use super::limit_ranges::{limit_range_items, millicores_or_mib_at};
use crate::base::first_some;
use crate::import::apps::App;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::tree::YamlRef;

/// The request for `resource` in the `resources` field of `owner`. A missing request defaults to the limit.
fn request_or_limit_of(owner: YamlRef<'_>, resource: &str) -> Option<u32> {
    ["resources.requests", "resources.limits"].iter().find_map(|path| millicores_or_mib_at(owner, path, resource))
}

pub(crate) fn import_resource_requests(app: &mut App<'_>, lookup: &ObjectIndex<'_>) {
    for resource in ["cpu", "memory"] {
        if app.containers().next().is_none() {
            // A custom resource has no containers; operators read its top-level `resources`.
            if let Some((amount, at)) = request_or_limit_of(app.pod_spec, resource).zip(app.pod_spec.field("resources"))
            {
                app.table.add_from_input(resource, amount, at.location());
            }
            continue;
        }
        let default = limit_range_default(resource, app.object.namespace, lookup);
        // Also check live pods: admission can add containers or raise requests, and will do so for a replacement pod.
        let live = app.pods.iter().filter_map(|pod| pod.yaml.field("spec"));
        let with_request = |pod| (effective_pod_request(resource, pod, default), pod);
        let (amount, pod) = live
            .map(with_request)
            .fold(with_request(app.pod_spec), |largest, own| if own.0 > largest.0 { own } else { largest });
        let declared =
            pod.field("resources").or_else(|| pod.items_at("containers").find_map(|it| it.field("resources")));
        app.table.add_from_input(resource, amount, declared.unwrap_or(pod).location());
    }
}

/// The effective request of a pod spec. `container_default` is the request of a container that declares none.
///
/// Sources: kubernetes `staging/src/k8s.io/component-helpers/resource/helpers.go`, `PodRequests`;
/// `pkg/apis/core/v1/defaults.go`, `defaultPodRequests`.
fn effective_pod_request(resource: &str, pod: YamlRef<'_>, container_default: Option<u32>) -> u32 {
    let request =
        |container: YamlRef<'_>| first_some([request_or_limit_of(container, resource), container_default]).unwrap_or(0);
    // Each init container runs beside the native sidecars that are declared before it, so their requests add up.
    let (mut sidecar_requests, mut init_peak) = (0_u32, 0_u32);
    for container in pod.items_at("initContainers") {
        let total = sidecar_requests.saturating_add(request(container));
        init_peak = init_peak.max(total);
        if container.text_at("restartPolicy") == Some("Always") {
            sidecar_requests = total;
        }
    }
    let running = pod.items_at("containers").map(request).fold(sidecar_requests, u32::saturating_add);
    let mut containers = pod.items_at("containers").chain(pod.items_at("initContainers"));
    let pod_level = match containers.any(|container| request_or_limit_of(container, resource).is_some()) {
        true => millicores_or_mib_at(pod, "resources.requests", resource),
        false => request_or_limit_of(pod, resource),
    };
    let overhead = millicores_or_mib_at(pod, "overhead", resource).unwrap_or(0);
    pod_level.unwrap_or(running.max(init_peak)).saturating_add(overhead)
}

/// The request that a LimitRange gives to a container without one. Kubernetes does not define which of several
/// LimitRanges applies, so this returns the largest request.
///
/// Source: kubernetes `pkg/apis/core/v1/defaults.go`, `SetDefaults_LimitRangeItem`.
fn limit_range_default(resource: &str, namespace: &str, lookup: &ObjectIndex<'_>) -> Option<u32> {
    let ranges = lookup.all_of_kind("LimitRange").filter(|range| range.namespace == namespace);
    let default_request = |item| {
        ["defaultRequest", "default", "max", "min"].iter().find_map(|field| millicores_or_mib_at(item, field, resource))
    };
    ranges.flat_map(|range| limit_range_items(&range, "Container")).filter_map(default_request).max()
}
