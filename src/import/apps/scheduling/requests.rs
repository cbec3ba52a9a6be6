//! The CPU and memory that the scheduler reserves for a pod.

use crate::import::apps::App;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::quantity::{parse_mebibytes, parse_millicores};
use crate::import::syntax::tree::YamlRef;

#[derive(Clone, Copy, Debug)]
enum Resource {
    Cpu,
    Memory,
}

impl Resource {
    /// The resource's key, which is the same in a manifest and in a scenario.
    const fn resource_name(self) -> &'static str {
        match self {
            Resource::Cpu => "cpu",
            Resource::Memory => "memory",
        }
    }

    /// Reads the resource's amount from the resource list at `path`, in millicores or MiB.
    fn millicores_or_mib_at(self, yaml: YamlRef<'_>, path: &str) -> Option<u32> {
        let text = yaml.get(path)?.field(self.resource_name())?.text()?;
        match self {
            Resource::Cpu => parse_millicores(text),
            Resource::Memory => parse_mebibytes(text),
        }
    }

    /// The request for this resource in the `resources` field of `owner`. A missing request defaults to the limit.
    fn request_or_limit_of(self, owner: YamlRef<'_>) -> Option<u32> {
        self.millicores_or_mib_at(owner, "resources.requests")
            .or_else(|| self.millicores_or_mib_at(owner, "resources.limits"))
    }
}

/// Sets the workload's `cpu` and `memory` requests.
pub(crate) fn import_resource_requests(app: &mut App<'_>, lookup: &ObjectIndex<'_>) {
    for resource in [Resource::Cpu, Resource::Memory] {
        if app.containers().next().is_none() {
            // A custom resource has no containers; operators read its top-level `resources`.
            if let Some((amount, at)) = resource.request_or_limit_of(app.pod_spec).zip(app.pod_spec.field("resources"))
            {
                app.table.add_from_input(resource.resource_name(), amount, at.location());
            }
            continue;
        }
        let default = limit_range_default_request(resource, app.object.namespace, lookup);
        // Also check live pods: admission can add containers or raise requests, and will do so for a replacement pod.
        let live = app.pods.iter().filter_map(|pod| pod.yaml.field("spec"));
        let (amount, pod) =
            live.fold((effective_pod_request(resource, app.pod_spec, default), app.pod_spec), |largest, pod| {
                Some((effective_pod_request(resource, pod, default), pod))
                    .filter(|own| own.0 > largest.0)
                    .unwrap_or(largest)
            });
        let declared =
            pod.field("resources").or_else(|| pod.items_at("containers").find_map(|it| it.field("resources")));
        app.table.add_from_input(resource.resource_name(), amount, declared.unwrap_or(pod).location());
    }
}

/// The effective request of a pod spec. `container_default` is the request of a container that declares none.
///
/// Sources: kubernetes `staging/src/k8s.io/component-helpers/resource/helpers.go`, `PodRequests`;
/// `pkg/apis/core/v1/defaults.go`, `defaultPodRequests`.
fn effective_pod_request(resource: Resource, pod: YamlRef<'_>, container_default: Option<u32>) -> u32 {
    let request = |container: YamlRef<'_>| resource.request_or_limit_of(container).or(container_default).unwrap_or(0);
    // An init container runs beside the native sidecars that are declared before it.
    let (mut sidecars, mut initializing) = (0_u32, 0_u32);
    for container in pod.items_at("initContainers") {
        let total = sidecars.saturating_add(request(container));
        initializing = initializing.max(total);
        if container.text_at("restartPolicy") == Some("Always") {
            sidecars = total;
        }
    }
    let running = pod.items_at("containers").map(request).fold(sidecars, u32::saturating_add);
    let mut containers = pod.items_at("containers").chain(pod.items_at("initContainers"));
    let pod_level = match containers.any(|container| resource.request_or_limit_of(container).is_some()) {
        true => resource.millicores_or_mib_at(pod, "resources.requests"),
        false => resource.request_or_limit_of(pod),
    };
    let overhead = resource.millicores_or_mib_at(pod, "overhead").unwrap_or(0);
    pod_level.unwrap_or(running.max(initializing)).saturating_add(overhead)
}

/// The request that a LimitRange gives to a container without one. Kubernetes does not define which of several
/// LimitRanges applies, so this returns the largest request.
///
/// Source: kubernetes `pkg/apis/core/v1/defaults.go`, `SetDefaults_LimitRangeItem`.
fn limit_range_default_request(resource: Resource, namespace: &str, lookup: &ObjectIndex<'_>) -> Option<u32> {
    let ranges = lookup.all_of_kind("LimitRange").filter(|range| range.namespace == namespace);
    ranges
        .flat_map(|range| range.yaml.items_at("spec.limits"))
        .filter(|item| item.text_at("type") == Some("Container"))
        .filter_map(|item| {
            ["defaultRequest", "default", "max", "min"].iter().find_map(|it| resource.millicores_or_mib_at(item, it))
        })
        .max()
}
