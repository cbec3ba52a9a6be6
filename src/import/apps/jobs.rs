//! Imports pods that run to completion: how many evictions a Job survives, and how many pods it runs.
//!
//! Source: kubernetes `pkg/controller/job/job_controller.go` (`syncJob`) and `pod_failure_policy.go`.

use super::{App, WorkloadKind};
use crate::import::objects::kinds::Kind;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::syntax::tree::{Location, YamlRef};

/// Source: kubernetes/api `batch/v1/types.go`, `JobSpec`.
const DEFAULT_BACKOFF_LIMIT: u64 = 6;
/// The exit codes of a container that SIGTERM or SIGKILL ends: 128 plus the number of the signal.
const EVICTION_EXIT_CODES: [i64; 2] = [143, 137];

impl App<'_> {
    /// Whether the pods end when their process succeeds.
    pub(crate) fn can_complete(&self) -> bool {
        self.workload_kind == WorkloadKind::Job
            || matches!(self.pod_spec.text_at("restartPolicy"), Some("Never" | "OnFailure"))
    }
}

/// Sets `restart_policy` for a bare pod that can complete.
pub(crate) fn import_restart_policy(app: &mut App<'_>) {
    if app.workload_kind == WorkloadKind::Pod
        && app.can_complete()
        && let Some(policy) = app.pod_spec.text_at("restartPolicy")
    {
        app.table.add_from_input("restart_policy", policy, app.pod_spec.location_of("restartPolicy"));
    }
}

/// Sets `backoff_limit` for a Job, unless its `podFailurePolicy` ignores evictions.
pub(crate) fn import_backoff_limit(app: &mut App<'_>) {
    if app.object.kind == Kind::Job
        && let Some((limit, location)) = backoff_limit(app.object.yaml)
    {
        app.table.add_from_input("backoff_limit", limit.min(u32::MAX.into()), location);
    }
}

/// How many evictions a Job survives. `None` if it ignores them.
pub(super) fn backoff_limit(job: YamlRef<'_>) -> Option<(u64, Location)> {
    let limit_for = |exit_code| {
        let rule = job.items_at("spec.podFailurePolicy.rules").find(|rule| matches_evicted_pod(*rule, exit_code));
        match rule.and_then(|rule| Some((rule.text_at("action")?, rule.location()))) {
            Some(("Ignore", _)) => None,
            Some(("FailJob" | "FailIndex", location)) => Some((0, location)),
            _ => Some(failures_left(job)),
        }
    };
    EVICTION_EXIT_CODES.into_iter().filter_map(limit_for).min()
}

/// Adds a gap for a Job with a `task_time` that starts more pods once its first ones have completed.
pub(crate) fn report_later_pods(app: &mut App<'_>) {
    let job = app.object.yaml;
    let completions = job.u64_at("spec.completions").unwrap_or(0);
    let left = completions.saturating_sub(job.u64_at("status.succeeded").unwrap_or(0));
    if left > u64::from(app.replicas.value) {
        let message =
            format!("{} needs {left} completions, but only its first pods are simulated", app.qualified_name());
        let fix = "state the time of the whole Job as `task_time`, and accept this gap";
        let gap = UnsimulatedInput::for_unsupported_field("completions", &app.object, message, fix);
        app.table.unsimulated_inputs.push(gap);
    }
}

/// Whether a rule of `podFailurePolicy` matches a pod that was evicted and then ended with `exit_code`.
fn matches_evicted_pod(rule: YamlRef<'_>, exit_code: i64) -> bool {
    if let Some(codes) = rule.field("onExitCodes") {
        let is_listed = codes.items_at("values").any(|value| value.as_int() == Some(exit_code));
        return is_listed == (codes.text_at("operator") == Some("In"));
    }
    rule.items_at("onPodConditions").any(|pattern| {
        pattern.text_at("type") == Some("DisruptionTarget")
            && pattern.field("status").is_none_or(|status| status.as_bool() == Some(true))
    })
}

/// How many more pod failures the Job survives. A limit per index counts as if all failures hit one index.
fn failures_left(job: YamlRef<'_>) -> (u64, Location) {
    let read = |path| Some((job.u64_at(path)?, job.location_of(path)));
    let per_index = read("spec.backoffLimitPerIndex");
    let default = per_index.is_none().then(|| (DEFAULT_BACKOFF_LIMIT, job.location_of("spec")));
    let failed = job.u64_at("status.failed").unwrap_or(0);
    let total = read("spec.backoffLimit").or(default).map(|(limit, at)| (limit.saturating_sub(failed), at));
    total.into_iter().chain(per_index).min().unwrap_or((0, job.location()))
}
