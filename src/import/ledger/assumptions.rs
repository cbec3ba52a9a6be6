//! Names the objects that are not simulated because of an assumption which usually holds, but could hide a failure.

use super::policies;
use crate::base::Collect;
use crate::import::objects::Object;
use crate::import::objects::kinds::{Kind, POLICY_REPORT_GROUPS};

/// The most objects that are named for one assumption, so that it stays short. The ledger lists all.
const MAX_NAMED: usize = 3;
/// The annotations of Jobs that a deployment tool runs to completion while it installs the other objects.
const HOOK_ANNOTATIONS: [&str; 2] = ["helm.sh/hook", "argocd.argoproj.io/hook"];

/// One phrase for each assumption that applies to some of `objects`, none of which is a simulated workload.
pub(in crate::import) fn describe(objects: &[Object<'_>]) -> Vec<String> {
    let has_nodes = objects.iter().any(|it| it.kind == Kind::Node);
    // The limits of a static NodePool are compared with its size instead.
    let is_dynamic = |it: &Object<'_>| it.kind == Kind::KarpenterNodePool && it.yaml.get("spec.replicas").is_none();
    let has_limits = |it: &Object<'_>| is_dynamic(it) && it.yaml.get("spec.limits").is_some();
    let bindings = policies::bindings(objects);
    let phrase = |prefix: &str, applies: &dyn Fn(&Object<'_>) -> bool, assumption: &str| {
        let found = objects.iter().filter(|it| applies(it)).collect_vec();
        let names = found.iter().take(MAX_NAMED).map(|it| it.display_name()).collect_vec().join(", ");
        let more =
            if found.len() > MAX_NAMED { format!(" and {} more", found.len() - MAX_NAMED) } else { String::new() };
        (!found.is_empty()).then(|| format!("{prefix}{names}{more} (assumed to {assumption})"))
    };
    let checks_pods = |it: &Object<'_>| policies::can_reject(it, &policies::NEW_POD, &bindings, &|_| true);
    let is_report = |it: &Object<'_>| {
        POLICY_REPORT_GROUPS.contains(&it.api_group()) || it.yaml.items_at("status.violations").next().is_some()
    };
    let admits = if objects.iter().any(is_report) {
        "admit all pods that no report names"
    } else {
        "admit every replacement pod"
    };
    let phrases = [
        phrase("", &checks_pods, admits),
        phrase("", &may_run, "finish before the upgrade"),
        phrase("", &is_scheduled, "have no Job during the upgrade"),
        phrase("the limits of ", &|it| !has_nodes && has_limits(it), "leave room for new nodes"),
    ];
    phrases.into_iter().flatten().collect_vec()
}

/// Whether the object is a Job of which the input does not show when it ends.
fn may_run(job: &Object<'_>) -> bool {
    job.kind == Kind::Job
        && !job.is_exported_from_cluster()
        && job.yaml.entries_at("status").next().is_none()
        && !job.yaml.is_true_at("spec.suspend")
        && HOOK_ANNOTATIONS.iter().all(|name| job.annotation(name).is_none())
}

fn is_scheduled(cron: &Object<'_>) -> bool {
    cron.kind == Kind::CronJob && !cron.yaml.is_true_at("spec.suspend")
}
