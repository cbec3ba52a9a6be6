//! Finds the workloads: objects with a pod template, and Pods whose owner is not in the input.

use super::{App, WorkloadKind, cron_jobs};
use crate::base::{Collect, DynSort, VecMap};
use crate::config::selector::Selector;
use crate::import::cluster::readers::static_pods::is_static_pod;
use crate::import::message::{Message, code};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Object, labels_at, template_lacks_containers};
use crate::import::output::naming::UniqueNameAllocator;
use crate::import::output::tables::ValueWithOrigin;
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;

/// The workloads, sorted by namespace and name with the CronJobs last, and a warning for each one that is skipped.
/// `has_task` tells whether the user states a `task_time`, and thereby that a Job runs.
pub(crate) fn find_workloads<'a>(
    objects: &[Object<'a>],
    has_task: &dyn Fn(&Object<'_>) -> bool,
    format_location: &dyn Fn(YamlRef<'_>) -> String,
) -> (Vec<App<'a>>, Vec<Message>) {
    let (mut apps, mut messages) = (Vec::new(), Vec::new());
    for object in objects {
        let stated = (object.kind == Kind::Job && has_task(object)).then_some(WorkloadKind::Job);
        let Some(workload_kind) = stated.or_else(|| workload_kind_to_simulate(object, objects)) else { continue };
        match app_from_template(object, workload_kind) {
            Ok(app) => apps.push(app),
            Err(why) => {
                let text = format!("skipped {} `{}`: {why}", object.kind_name, object.name);
                messages.push(Message::warning(code::DOUBTFUL, format_location(object.yaml), text));
            }
        }
    }
    for mut orphan in assign_pods_to_workloads(objects, &mut apps) {
        // Operators also use `restartPolicy: Never` for permanent pods, so only a `task_time` makes these a Job.
        if orphan.workload_kind == WorkloadKind::StatefulSet && orphan.can_complete() && has_task(&orphan.object) {
            orphan.workload_kind = WorkloadKind::Job;
        }
        apps.push(orphan);
    }
    apps.dyn_sort_by_key(|app| (app.object.namespace, app.object.name));
    for cron in objects.iter().filter(|object| object.kind == Kind::CronJob) {
        let job = cron_jobs::job_of(cron).filter(|_| has_task(cron));
        let running = job.and_then(|job| app_from_template(&job, WorkloadKind::Job).ok());
        apps.extend(running.or_else(|| cron_jobs::idle_workload(cron)));
    }
    let mut names = UniqueNameAllocator::default();
    for app in &mut apps {
        let qualified_name = format!("{}-{}", app.object.namespace, app.object.name);
        app.set_name(names.allocate_first_unused(&[app.object.name, &qualified_name]));
    }
    (apps, messages)
}

/// Returns the controller kind to simulate for an object. `None` if it runs no pods, or if its owner is imported
/// instead.
fn workload_kind_to_simulate(object: &Object<'_>, objects: &[Object<'_>]) -> Option<WorkloadKind> {
    match object.kind {
        Kind::Deployment => Some(WorkloadKind::Deployment),
        Kind::ReplicaSet if object.owner_kind_and_name().is_none() => Some(WorkloadKind::Deployment),
        Kind::StatefulSet => Some(WorkloadKind::StatefulSet),
        Kind::DaemonSet => Some(WorkloadKind::DaemonSet),
        // Simulate a Job only if it has active pods, or if it is not deployed yet and has its own PodDisruptionBudget.
        // Other Jobs are assumed to finish before the upgrade.
        Kind::Job if object.yaml.u64_at("status.active").is_some_and(|active| active > 0) => Some(WorkloadKind::Job),
        Kind::Job if will_run(object) && has_own_pdb(object, objects) => Some(WorkloadKind::Job),
        _ => None,
    }
}

fn will_run(job: &Object<'_>) -> bool {
    job.yaml.get("metadata.uid").is_none() && !job.yaml.is_true_at("spec.suspend")
}

/// Whether a PodDisruptionBudget selects the Job's pods, and none of a workload that runs permanently.
fn has_own_pdb(job: &Object<'_>, objects: &[Object<'_>]) -> bool {
    const PERMANENT: [Kind; 3] = [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet];
    let neighbors = || objects.iter().filter(|object| object.namespace == job.namespace);
    let selects = |selector: &Selector, workload: &Object<'_>| {
        selector.fits(&labels_at(workload.yaml, "spec.template.metadata.labels"))
    };
    let is_shared = |selector: &Selector| neighbors().any(|it| PERMANENT.contains(&it.kind) && selects(selector, it));
    let budgets = neighbors().filter(|object| object.kind == Kind::Pdb);
    let mut selectors =
        budgets.filter_map(|budget| budget.yaml.get("spec.selector")).map(Selector::from_label_selector);
    selectors.any(|selector| !selector.is_empty() && selects(&selector, job) && !is_shared(&selector))
}

fn app_from_template<'a>(object: &Object<'a>, workload_kind: WorkloadKind) -> Result<App<'a>, &'static str> {
    let pod = object.yaml.get("spec.template.spec").ok_or("it has no pod template and may be a Kustomize patch")?;
    if template_lacks_containers(object) {
        return Err("its pod template has no containers, so it may be a Kustomize patch");
    }
    let labels = labels_at(object.yaml, "spec.template.metadata.labels");
    Ok(App { labels, ..App::new(*object, workload_kind, pod, declared_replicas(object, workload_kind)) })
}

/// Kubernetes advises leaving the count out if something else scales the workload, so the default may not be the truth.
const NO_REPLICAS_REASON: &str = "the manifest has no `replicas`, and 1 is the API's default";

fn declared_replicas(object: &Object<'_>, workload_kind: WorkloadKind) -> ValueWithOrigin<u32> {
    let path = if workload_kind == WorkloadKind::Job { "spec.parallelism" } else { "spec.replicas" };
    let Some(given) = object.yaml.get(path) else {
        return match workload_kind {
            WorkloadKind::Deployment | WorkloadKind::StatefulSet => {
                ValueWithOrigin::assumed(Guess::Replicas, 1, NO_REPLICAS_REASON)
            }
            WorkloadKind::DaemonSet | WorkloadKind::Job | WorkloadKind::Pod => {
                ValueWithOrigin::from_input(1, object.yaml.location_of("spec"))
            }
        };
    };
    let Some(count) = given.as_u32() else {
        return super::unknown_counts::assumed();
    };
    ValueWithOrigin::from_input(count, given.location())
}

/// The selector of a workload. Before apps/v1 it could be a plain map of labels, or default to the template's.
fn workload_selector(app: &App<'_>) -> Selector {
    let given = app.object.yaml.get("spec.selector").filter(|at| at.map_entries().next().is_some());
    match given {
        Some(at) if at.field("matchLabels").is_none() && at.field("matchExpressions").is_none() => {
            Selector::from_label_map(Some(at))
        }
        Some(at) => Selector::from_label_selector(at),
        None => Selector::from_label_map(app.object.yaml.get("spec.template.metadata.labels")),
    }
}

/// Gives each workload its Pod objects. Returns the remaining pods as workloads, grouped by their owner: an operator, a
/// workload that is not in the input, or none.
fn assign_pods_to_workloads<'a>(objects: &[Object<'a>], apps: &mut [App<'a>]) -> Vec<App<'a>> {
    let mut selectors: VecMap<&str, Vec<(usize, Selector)>> = VecMap::new();
    let mut by_name: VecMap<(&str, &str, &str), usize> = VecMap::new();
    for (index, app) in apps.iter().enumerate() {
        selectors.entry(app.object.namespace).or_default().push((index, workload_selector(app)));
        by_name.insert((app.object.namespace, app.object.kind_name, app.object.name), index);
    }
    let mut groups: VecMap<(&str, &str, &str), Vec<&Object<'a>>> = VecMap::new();
    for pod in objects.iter().filter(|object| object.kind == Kind::Pod && !is_static_pod(object)) {
        if is_inactive(pod) || is_helm_hook(pod) {
            continue;
        }
        let (kind, name) = pod.owner_kind_and_name().unwrap_or(("", pod.name));
        // Selectors may overlap, so match a pod by owner first. A ReplicaSet's name is its Deployment's plus a hash.
        let deployment = name.rsplit_once('-').filter(|_| kind == "ReplicaSet").map(|(name, _)| ("Deployment", name));
        let mut owners = [(kind, name)].into_iter().chain(deployment);
        let owner = owners.find_map(|(kind, name)| by_name.get(&(pod.namespace, kind, name)).copied());
        let selecting = || {
            let labels = pod.labels();
            let mut all = selectors.get(pod.namespace)?.iter();
            all.find(|(_, selector)| !selector.is_empty() && selector.fits(&labels)).map(|(index, _)| *index)
        };
        match owner.or_else(selecting) {
            Some(index) => apps[index].pods.push(*pod),
            None => groups.entry((pod.namespace, kind, name)).or_default().push(pod),
        }
    }
    groups.into_iter().filter_map(|((_, kind, name), pods)| app_from_pods(kind, name, &pods)).collect_vec()
}

/// Whether the pod has finished or is terminating.
pub(crate) fn is_inactive(pod: &Object<'_>) -> bool {
    let is_finished = matches!(pod.yaml.text_at("status.phase"), Some("Succeeded" | "Failed"));
    is_finished || pod.yaml.get("metadata.deletionTimestamp").is_some()
}

/// Whether the pod is a Helm test or hook manifest. Helm runs such pods to completion, so none exists during an
/// upgrade.
fn is_helm_hook(pod: &Object<'_>) -> bool {
    pod.annotation("helm.sh/hook").is_some() && pod.yaml.get("status.phase").is_none()
}

fn app_from_pods<'a>(owner_kind: &'a str, name: &'a str, pods: &[&Object<'a>]) -> Option<App<'a>> {
    let first = **pods.first()?;
    let workload_kind = match owner_kind {
        "" => WorkloadKind::Pod,
        "ReplicaSet" | "ReplicationController" => WorkloadKind::Deployment,
        "DaemonSet" => WorkloadKind::DaemonSet,
        "Job" => WorkloadKind::Job,
        // An operator's pods usually have stable names, so simulate them as a StatefulSet.
        _ => WorkloadKind::StatefulSet,
    };
    // A ReplicaSet's name is its Deployment's name plus a hash, so strip the hash.
    let name = match owner_kind {
        "ReplicaSet" => name.rsplit_once('-').map_or(name, |(deployment, _)| deployment),
        _ => name,
    };
    let count = pods.len() as u32;
    let kind_name = if owner_kind.is_empty() { "Pod" } else { owner_kind };
    let object = Object { name, kind_name, ..first };
    let pod = first.yaml.field("spec")?;
    let replicas = ValueWithOrigin::from_input(count, first.yaml.location());
    let pods = pods.iter().map(|pod| **pod).collect_vec();
    Some(App { labels: first.labels(), pods, ..App::new(object, workload_kind, pod, replicas) })
}
