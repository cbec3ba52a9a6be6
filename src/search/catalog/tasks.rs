//! Rules for long tasks and long shutdowns.

use super::rule::Check::Workload;
use super::rule::{Fix, Property, rules};
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::world::ids::AppId;
use crate::world::spec::containers::MIN_SIGTERM_GRACE;

const KILL: &str = "kubernetes pkg/kubelet/kuberuntime/kuberuntime_container.go";
const DRAIN: &str = "kubectl pkg/drain/drain.go";
const GUIDE: &str = "rollproof guide scenarios, \"Tasks\"";

rules! {
    TaskOutlastsGrace "task-outlasts-grace" Violation {
        explanation: "SIGKILL ends a task, because the pod's grace period is shorter.",
        fix: "raise terminationGracePeriodSeconds above the preStop hook and the task together",
        source: KILL,
        checks: &[("task-outlasts-grace", Workload(outlasts_grace))],
        remedy: Fix::Workload(|index, app| index.task_grace_remedy(app)),
        keys: &["grace", "pre_stop"],
    }
    TaskAbandoned "task-abandoned" Violation {
        explanation: "After SIGTERM, the process exits before its task is done.",
        fix: "make the process wait for its task: on_sigterm must not be exit, and shutdown_timeout must cover the task",
        source: GUIDE,
        keys: &["shutdown_timeout", "on_sigterm"],
    }
    TaskIgnoresSigterm "task-ignores-sigterm" Violation {
        explanation: "The process does not act on SIGTERM, so it takes new tasks until it is killed.",
        fix: "start it with `exec`, and take no new task after SIGTERM; then state on_sigterm = \"drain\"",
        source: KILL,
        keys: &["on_sigterm"],
    }
    TaskOutlastsDrain "task-outlasts-drain" Blocks {
        explanation: "The drain times out before a pod has finished its task or its shutdown.",
        fix: "give drains more time",
        source: DRAIN,
        checks: &[("task-outlasts-drain", Workload(outlasts_drain))],
        remedy: Fix::Workload(|index, app| index.longer_drain_remedy(app)),
        details: |index, app| {
            let sentences = [ignored_sigterm(index, app), useless_acceptance(index, app)];
            sentences.into_iter().flatten().reduce(|first, second| format!("{first} {second}"))
        },
    }
    ForcedStop "forced-stop" Violation {
        explanation: "The upgrade tool stops waiting before a pod has finished its task or its shutdown.",
        fix: "drain nodes through the Eviction API, and give drains more time",
        source: GUIDE,
        remedy: Fix::Workload(|index, app| index.longer_drain_remedy(app)),
        details: ignored_sigterm,
    }
    DrainAborted "drain-aborted" Violation {
        explanation: "An API error ends the drain early, and the upgrade tool stops the node anyway.",
        fix: "keep the API available during drains, and make the tool stop after a failed drain",
        source: DRAIN,
        remedy: Fix::Cluster(|index| index.aborted_drain_remedy()),
    }
    GraceOverridden "grace-overridden" Violation {
        explanation: "Pods are deleted with less than their own grace period.",
        fix: "let pods have their own grace period",
        source: DRAIN,
        remedy: Fix::Workload(|index, app| index.own_grace_remedy(app)),
        details: ignored_sigterm,
        properties: &[Property::ShortShutdown],
    }
    JobEvicted "job-evicted" Violation {
        explanation: "The drain evicts a running pod of the Job, whose work so far is lost.",
        fix: "add a PodDisruptionBudget whose minAvailable is the Job's parallelism, or upgrade after the Job",
        source: "kubernetes pkg/controller/job/job_controller.go",
        remedy: Fix::Workload(|index, app| index.job_remedy(app)),
    }
    TaskNotDrained "task-not-drained" Violation {
        explanation: "The node stops while a pod that was not evicted is within a task.",
        fix: "stop the pods before their node; a drain skips those of a DaemonSet",
        source: GUIDE,
        remedy: Fix::Cluster(|index| index.undrained_node_remedy()),
    }
}

fn ignored_sigterm(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let subject = match index.app(app).ignoring_sigterm()? {
        "" => "Its process".to_owned(),
        name => format!("Container `{name}`"),
    };
    Some(format!("{subject} ignores SIGTERM, so a pod runs for its whole grace period of {}.", index.app(app).grace))
}

fn useless_acceptance(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let is_accepted = index.policy.exempt_blockers().any(|exempt| exempt == app);
    is_accepted.then(|| "Accepting this has no effect, because the upgrade still stops.".to_owned())
}

fn outlasts_grace(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let pod = index.app(app);
    let task = pod.task_time.filter(|_| !pod.completes())?;
    let left = pod.grace.saturating_sub(pod.pre_stop).max(MIN_SIGTERM_GRACE);
    (task > left).then(|| format!("a task of `{}` takes {task}, but SIGKILL follows SIGTERM after {left}", pod.name))
}

fn outlasts_drain(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let pod = index.app(app);
    if pod.completes() || pod.is_daemon() || pod.replicas == 0 {
        return None;
    }
    let needed = pod.finish_time().min(pod.grace);
    let limit = index.scenario.drain_limit(app).filter(|limit| limit.time < needed)?;
    Some(format!("a pod of `{}` takes {needed} to stop, but {} is {}", pod.name, limit.path, limit.time))
}
