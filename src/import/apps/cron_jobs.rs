//! Imports a CronJob as one of its Jobs. Schedules are not simulated.
//!
//! With a `task_time`, that Job begins when the upgrade does. Without one, a CronJob whose Job would fail in a drain, or
//! hold one up, has no pods, which is a guess. Any other is only named under the verdict.

use super::eviction_annotations::protects_node;
use super::jobs::backoff_limit;
use super::{App, WorkloadKind};
use crate::base::Span;
use crate::config::quantity::span;
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::objects::{Object, template_lacks_containers};
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{LineValue, ValueWithOrigin};
use crate::scenario::guesses::row::Guess;
use crate::scenario::workload::objects::CRON_JOB;

/// A Job with at most this `activeDeadlineSeconds` only delays a drain. An estimate: the limit of EKS, which is among
/// the shortest, is 900 s.
const SHORT_DEADLINE_S: u64 = 600;

/// The Job that a CronJob creates, under the CronJob's kind and name. `None` for any other object.
pub(crate) fn job_of<'a>(cron: &Object<'a>) -> Option<Object<'a>> {
    if cron.kind != Kind::CronJob {
        return None;
    }
    let job = Object { kind: Kind::Job, yaml: cron.yaml.get("spec.jobTemplate")?, ..*cron };
    (!template_lacks_containers(&job)).then_some(job)
}

/// Whether the object is a CronJob whose `NAMESPACE/NAME`, without a kind, means another workload.
pub(crate) fn is_shadowed(object: &Object<'_>, index: &ObjectIndex<'_>) -> bool {
    let has_namesake = |kind: &&str| index.get(kind, object.namespace, object.name).is_some();
    object.kind == Kind::CronJob
        && ["Deployment", "Rollout", "StatefulSet", "DaemonSet", "Job"].iter().any(has_namesake)
}

/// The workload without pods for a CronJob that has no `task_time`, if it matters whether its Job runs.
pub(super) fn idle_workload<'a>(cron: &Object<'a>) -> Option<App<'a>> {
    let job = job_of(cron).filter(|_| !cron.yaml.is_true_at("spec.suspend"))?;
    let ends_soon = job.yaml.u64_at("spec.activeDeadlineSeconds").is_some_and(|limit| limit <= SHORT_DEADLINE_S);
    let holds_node = protects_node(job.yaml.get("spec.template")?) && !ends_soon;
    if !holds_node && !fails_on_eviction(&job) {
        return None;
    }
    let replicas = ValueWithOrigin::assumed(Guess::IdleCronJob, 0, "the CronJob has no Job during the upgrade");
    // It gets no labels, because `JobPodIndex` has what its pods mean for a PodDisruptionBudget.
    Some(App::new(job, WorkloadKind::Job, job.yaml.get("spec.template.spec")?, replicas))
}

fn fails_on_eviction(job: &Object<'_>) -> bool {
    backoff_limit(job.yaml).is_some_and(|(limit, _)| limit == 0)
}

/// Settles the gaps of a CronJob's workload, once all its settings are imported.
pub(crate) fn review_gaps(app: &mut App<'_>, index: &ObjectIndex<'_>) {
    if app.object.kind_name != CRON_JOB {
        return;
    }
    let time = app.table.value("task_time").and_then(LineValue::as_str).and_then(|text| span(text).ok());
    if app.replicas.origin.is(Guess::IdleCronJob) || time == Some(Span::ZERO) {
        // They concern pods that no drain meets.
        app.table.unsimulated_inputs.clear();
    } else {
        let gap = later_jobs_gap(app, index);
        app.table.unsimulated_inputs.extend(gap);
    }
}

/// The gap for a CronJob that starts again during any upgrade, and whose Job does not survive an eviction.
fn later_jobs_gap(app: &App<'_>, index: &ObjectIndex<'_>) -> Option<UnsimulatedInput> {
    let cron = index.get(CRON_JOB, app.object.namespace, app.object.name)?;
    if cron.yaml.is_true_at("spec.suspend")
        || !fails_on_eviction(&app.object)
        || !is_hourly(cron.yaml.text_at("spec.schedule")?)
    {
        return None;
    }
    let name = cron.display_name();
    let message =
        format!("{name} starts a Job every hour or more often, but only one is simulated; an eviction fails it");
    let fix = "suspend it for the upgrade, or let its podFailurePolicy ignore the condition DisruptionTarget";
    Some(UnsimulatedInput::for_unsupported_field("schedule", &cron, message, fix))
}

fn is_hourly(schedule: &str) -> bool {
    schedule == "@hourly" || matches!(schedule.split_whitespace().nth(1), Some("*" | "*/1"))
}
