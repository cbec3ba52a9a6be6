//! LimitRanges that reject a workload's new pods.
//!
//! Admission checks only new pods. Pods that are older than a LimitRange keep running, but cannot be replaced.
//!
//! Source: kubernetes `plugin/pkg/admission/limitranger/admission.go`, `PodValidateLimitFunc`, and
//! `pkg/apis/core/v1/defaults.go`, `SetDefaults_LimitRangeItem`.

use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::quantity::{mebibytes, millicores};

/// A container's request and limit for one resource, in millicores or MiB.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Amounts {
    pub(super) request: Option<u32>,
    pub(super) limit: Option<u32>,
}

fn amount(at: At<'_>, path: &str, resource: &str) -> Option<u32> {
    let text = at.get(path)?.key(resource)?.text()?;
    if resource == "cpu" { millicores(text) } else { mebibytes(text) }
}

fn items<'a>(range: &Object<'a>, kind: &'static str) -> impl Iterator<Item = At<'a>> {
    range.at.list("spec.limits").filter(move |item| item.text_at("type") == Some(kind))
}

/// A container's request and limit after the namespace's LimitRanges have filled in their defaults.
pub(super) fn admitted(container: At<'_>, resource: &str, ranges: &[&Object<'_>]) -> Amounts {
    let default = |fields: &[&str]| {
        let mut all = ranges.iter().flat_map(|range| items(range, "Container"));
        all.find_map(|item| fields.iter().find_map(|field| amount(item, field, resource)))
    };
    let (request, limit) =
        (amount(container, "resources.requests", resource), amount(container, "resources.limits", resource));
    Amounts {
        request: request.or(limit).or_else(|| default(&["defaultRequest", "default", "max", "min"])),
        limit: limit.or_else(|| default(&["default", "max"])),
    }
}

/// Whether `range`, one of the namespace's `ranges`, makes the API server reject a pod with this spec.
pub(super) fn rejects(range: &Object<'_>, ranges: &[&Object<'_>], pod: At<'_>) -> bool {
    ["cpu", "memory"].into_iter().any(|resource| {
        let amounts = |path: &'static str| pod.list(path).map(move |container| admitted(container, resource, ranges));
        let sum = |of: fn(Amounts) -> Option<u32>| {
            amounts("containers").map(of).try_fold(0_u32, |sum, one| Some(sum.saturating_add(one?)))
        };
        let whole = Amounts { request: sum(|it| it.request), limit: sum(|it| it.limit) };
        let mut containers = amounts("containers").chain(amounts("initContainers"));
        containers.any(|container| items(range, "Container").any(|item| violates(container, item, resource)))
            || items(range, "Pod").any(|item| violates(whole, item, resource))
    })
}

fn violates(Amounts { request, limit }: Amounts, item: At<'_>, resource: &str) -> bool {
    let below = |min: u32| request.is_none_or(|request| request < min) || limit.is_some_and(|limit| limit < min);
    let above = |max: u32| limit.is_none_or(|limit| limit > max) || request.is_some_and(|request| request > max);
    // Parsing the ratio as a CPU quantity gives it in thousandths.
    let ratio = item.get("maxLimitRequestRatio").and_then(|at| at.key(resource)?.text()).and_then(millicores);
    let too_far_apart = |thousandths: u32| {
        let both = request.filter(|request| *request > 0).zip(limit);
        both.is_none_or(|(request, limit)| u64::from(limit) * 1000 > u64::from(request) * u64::from(thousandths))
    };
    // A default limit below the container's own request makes the pod invalid.
    request.zip(limit).is_some_and(|(request, limit)| request > limit)
        || amount(item, "min", resource).is_some_and(below)
        || amount(item, "max", resource).is_some_and(above)
        || ratio.is_some_and(too_far_apart)
}
