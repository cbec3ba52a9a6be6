//! Finds pods that the Pod Security admission controller would not admit again.

mod standards;

use super::problem::{POD_SECURITY_SINCE, Problem};
use super::revisions::has_outdated_pods;
use super::template::{PodTemplate, containers};
use crate::base::Collect;
use crate::base::words::abbreviated_list;
use crate::import::apps::App;
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::scenario::workload::objects::CRON_JOB;
use crate::world::behaviour::preflight::PreflightRule;
use standards::{Level, Pod, Violation};

const ENFORCE: &str = "pod-security.kubernetes.io/enforce";
const ENFORCE_VERSION: &str = "pod-security.kubernetes.io/enforce-version";
/// Marks a namespace of OpenShift, whose security context constraints complete a pod before Pod Security sees it.
const OPENSHIFT_UID_RANGE: &str = "openshift.io/sa.scc.uid-range";
const MAX_LISTED_VIOLATIONS: usize = 4;

/// One problem for each range of target versions in which the template has the same violations.
pub(super) fn check(template: &PodTemplate<'_, '_>, index: &ObjectIndex<'_>) -> Vec<Problem> {
    let namespace = index.get_cluster_scoped("Namespace", template.owner.namespace).filter(|_| template.has_controller);
    let Some((namespace, (level, pinned))) = namespace.and_then(|it| Some((it, policy(&it)?))) else {
        return Vec::new();
    };
    let (next, running) = (next_pod(template), template.pods.first().and_then(running_pod));
    let is_current = has_outdated_pods(template) != Some(true);
    let violations_at = |server: u16| {
        let minor = pinned.map_or(server, |pinned| pinned.min(server));
        let mut found = next.violations(level, minor);
        // If a running pod has a setting that its template omits, an admission plugin or webhook adds it.
        let own = running.as_ref().filter(|_| is_current).map(|pod| pod.violations(level, minor));
        let is_added = |it: &Violation| {
            namespace.annotation(OPENSHIFT_UID_RANGE).is_some() || own.as_ref().is_some_and(|own| !own.contains(it))
        };
        found.retain(|it| !(it.is_omission && is_added(it)));
        (server, found.into_iter().map(|it| it.text).collect_vec())
    };
    let mut ranges = (POD_SECURITY_SINCE..=standards::LAST_CHANGE).map(violations_at).collect_vec();
    ranges.dedup_by(|next, first| next.1 == first.1);
    let ends = ranges.iter().skip(1).map(|(since, _)| Some(*since)).chain([None]);
    let describe = |((since, found), before): (&(u16, Vec<String>), Option<u16>)| {
        let list = abbreviated_list(found, MAX_LISTED_VIOLATIONS, "more violation");
        let text = format!("new pods violate the `{}` Pod Security level: {list}", level.name());
        let fix = format!("correct the pod template, or lower the label {ENFORCE} of its namespace");
        let problem = Problem::of_pods(PreflightRule::PodSecurity, template, text, &fix);
        Problem { level: template.level_of_harm(true), since: Some(*since), before, ..problem }
    };
    ranges.iter().zip(ends).filter(|((_, found), _)| !found.is_empty()).map(describe).collect_vec()
}

/// Warns once per namespace about pods that an operator or a mesh completes, unless the input has such a pod.
pub(super) fn check_unseen(apps: &[App<'_>], given: &[PodTemplate<'_, '_>], index: &ObjectIndex<'_>) -> Vec<Problem> {
    let given = given.iter().map(|template| template.owner.identity()).collect_set();
    let is_unseen = |app: &&App<'_>| {
        app.pods.is_empty()
            && app.replicas.value > 0
            && app.object.kind_name != CRON_JOB
            && (app.table.has_key("sidecar") || !given.contains(&app.object.identity()))
    };
    let unseen = apps.iter().rev().filter(is_unseen).map(|app| (app.object.namespace, app.object.name)).collect_map();
    let warn = |(namespace, name)| {
        let namespace = index.get_cluster_scoped("Namespace", namespace)?;
        let level = policy(&namespace)?.0.name();
        let text =
            format!("`{level}` is not checked for what an operator or a mesh adds to pods, such as those of {name}");
        let fix = "add the running pods to the input, or read the cluster with --context NAME";
        Some(Problem::of_object(PreflightRule::PodSecurity, &namespace, text, fix))
    };
    unseen.into_iter().filter_map(warn).collect_vec()
}

/// The enforced level, and the minor version that it is pinned to. An invalid level means `restricted`, and an invalid
/// version `latest`. Source: kubernetes `staging/src/k8s.io/pod-security-admission/api/helpers.go`.
fn policy(namespace: &Object<'_>) -> Option<(Level, Option<u16>)> {
    let level = match namespace.label(ENFORCE)? {
        "privileged" => return None,
        "baseline" => Level::Baseline,
        _ => Level::Restricted,
    };
    Some((level, namespace.label(ENFORCE_VERSION).and_then(|version| version.strip_prefix("v1.")?.parse().ok())))
}

/// The template, with the containers that a webhook has injected into a running pod of the same revision.
fn next_pod<'a>(template: &PodTemplate<'_, 'a>) -> Pod<'a> {
    let running = template.pods.first().filter(|_| has_outdated_pods(template) != Some(true));
    let running = running.and_then(|pod| pod.yaml.field("spec")).into_iter().flat_map(containers);
    let injected = running.filter(|it| template.containers().all(|own| own.text_at("name") != it.text_at("name")));
    let containers = template.containers().chain(injected).collect_vec();
    Pod { metadata: template.metadata, spec: template.spec, containers }
}

fn running_pod<'a>(pod: &Object<'a>) -> Option<Pod<'a>> {
    let spec = pod.yaml.field("spec")?;
    Some(Pod { metadata: pod.yaml.field("metadata"), spec, containers: containers(spec).collect_vec() })
}
