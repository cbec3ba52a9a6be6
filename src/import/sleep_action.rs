//! Finds `sleep` hooks that exceed the termination grace period. The API server rejects such a pod spec, so it cannot
//! be what runs in the cluster.
//!
//! Source: kubernetes `pkg/apis/core/validation/validation.go`, `validateSleepAction`.

use super::apps::termination::DEFAULT_GRACE;
use super::kinds::Kind;
use super::kustomize::Role;
use super::message::{Message, code};
use super::objects::{Object, makes_pods};
use super::read::Files;

/// Returns an error for each `sleep` hook that is longer than its pod's termination grace period.
pub(super) fn check(objects: &[Object<'_>], files: &Files) -> Vec<Message> {
    let mut errors = Vec::new();
    // A kustomization that is not built may raise the grace period.
    for object in objects.iter().filter(|it| makes_pods(it.kind) && *files.role(it.at) == Role::Standalone) {
        let Some(pod) = object.at.get(if object.kind == Kind::Pod { "spec" } else { "spec.template.spec" }) else {
            continue;
        };
        let grace = pod.count_at("terminationGracePeriodSeconds").unwrap_or(DEFAULT_GRACE);
        for container in pod.list("containers").chain(pod.list("initContainers")) {
            for hook in ["preStop", "postStart"] {
                let Some(at) = container.key("lifecycle").and_then(|it| it.key(hook)?.key("sleep")) else { continue };
                let Some(seconds) = at.count_at("seconds").filter(|seconds| *seconds > grace) else { continue };
                let text = format!(
                    "the {hook} hook of {} sleeps for {seconds} s, but the termination grace period is {grace} s, so \
                     the API server rejects the pod spec",
                    object.title()
                );
                let help = format!("set terminationGracePeriodSeconds to more than {seconds}, or shorten the sleep");
                errors.push(Message::error(code::DAMAGED, files.place(at), text).help(help));
            }
        }
    }
    errors
}
