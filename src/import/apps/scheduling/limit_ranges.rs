//! LimitRanges that reject a workload's new pods.
//!
//! Admission checks only new pods. Pods that are older than a LimitRange keep running, but cannot be replaced.
//!
//! Source: kubernetes `plugin/pkg/admission/limitranger/admission.go`, `PodValidateLimitFunc`, and
//! `pkg/apis/core/v1/defaults.go`, `SetDefaults_LimitRangeItem`.

use crate::base::first_some;
use crate::import::objects::Object;
use crate::import::syntax::quantity::{parse_mebibytes, parse_millicores};
use crate::import::syntax::tree::YamlRef;

/// A container's request and limit for one resource, in millicores or MiB.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RequestAndLimit {
    pub(crate) request: Option<u32>,
    pub(crate) limit: Option<u32>,
}

/// Reads the amount of `resource`, which is `cpu` or `memory`, from the resource list at `path`.
pub(super) fn millicores_or_mib_at(yaml: YamlRef<'_>, path: &str, resource: &str) -> Option<u32> {
    let text = yaml.get(path)?.field(resource)?.text()?;
    if resource == "cpu" { parse_millicores(text) } else { parse_mebibytes(text) }
}

pub(super) fn limit_range_items<'a>(
    limit_range: &Object<'a>,
    kind: &'static str,
) -> impl Iterator<Item = YamlRef<'a>> + use<'a> {
    limit_range.yaml.items_at("spec.limits").filter(move |item| item.text_at("type") == Some(kind))
}

/// A container's request and limit after the namespace's LimitRanges have filled in their defaults.
pub(crate) fn with_limit_range_defaults(
    container: YamlRef<'_>,
    resource: &str,
    ranges: &[&Object<'_>],
) -> RequestAndLimit {
    let default = |fields: &[&str]| {
        let mut all = ranges.iter().flat_map(|range| limit_range_items(range, "Container"));
        all.find_map(|item| fields.iter().find_map(|field| millicores_or_mib_at(item, field, resource)))
    };
    let request = millicores_or_mib_at(container, "resources.requests", resource);
    let limit = millicores_or_mib_at(container, "resources.limits", resource);
    RequestAndLimit {
        request: first_some([request, limit]).or_else(|| default(&["defaultRequest", "default", "max", "min"])),
        limit: limit.or_else(|| default(&["default", "max"])),
    }
}

/// Whether `limit_range`, one of the namespace's `namespace_ranges`, makes the API server reject a pod with this spec.
pub(crate) fn limit_range_rejects_pod(
    limit_range: &Object<'_>,
    namespace_ranges: &[&Object<'_>],
    pod: YamlRef<'_>,
) -> bool {
    ["cpu", "memory"].into_iter().any(|resource| {
        let amounts = |path: &'static str| {
            pod.items_at(path).map(move |container| with_limit_range_defaults(container, resource, namespace_ranges))
        };
        let sum = |of: fn(RequestAndLimit) -> Option<u32>| {
            amounts("containers").map(of).try_fold(0_u32, |sum, one| Some(sum.saturating_add(one?)))
        };
        let whole = RequestAndLimit { request: sum(|it| it.request), limit: sum(|it| it.limit) };
        let mut containers = amounts("containers").chain(amounts("initContainers"));
        containers.any(|container| {
            limit_range_items(limit_range, "Container").any(|item| violates_limit_range(container, item, resource))
        }) || limit_range_items(limit_range, "Pod").any(|item| violates_limit_range(whole, item, resource))
    })
}

fn violates_limit_range(amounts: RequestAndLimit, limit_range_item: YamlRef<'_>, resource: &str) -> bool {
    let RequestAndLimit { request, limit } = amounts;
    let below = |min: u32| request.is_none_or(|request| request < min) || limit.is_some_and(|limit| limit < min);
    let above = |max: u32| limit.is_none_or(|limit| limit > max) || request.is_some_and(|request| request > max);
    // Parse `maxLimitRequestRatio` as a CPU quantity to get the ratio in thousandths.
    let ratio_text = limit_range_item.get("maxLimitRequestRatio").and_then(|at| at.field(resource)?.text());
    let ratio = ratio_text.and_then(parse_millicores);
    let too_far_apart = |thousandths: u32| {
        let both = request.filter(|request| *request > 0).zip(limit);
        both.is_none_or(|(request, limit)| u64::from(limit) * 1000 > u64::from(request) * u64::from(thousandths))
    };
    // A default limit below the container's own request makes the pod invalid.
    request.zip(limit).is_some_and(|(request, limit)| request > limit)
        || millicores_or_mib_at(limit_range_item, "min", resource).is_some_and(below)
        || millicores_or_mib_at(limit_range_item, "max", resource).is_some_and(above)
        || ratio.is_some_and(too_far_apart)
}
