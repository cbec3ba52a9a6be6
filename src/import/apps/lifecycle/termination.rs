//! How a workload's pods stop: the grace period, and the preStop hook and SIGTERM handling of each container.

use super::hook_events::PreStopHookEvents;
use super::hooks::{PreStopEffect, SHELLS, analyze_pre_stop_hook, path_base_name};
use super::images::{self, Missing};
use super::{shutdown, sigterm};
use crate::base::{Collect, Version};
use crate::import::apps::{App, PodContainer};
use crate::import::message::{Message, code};
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::tables::{Origin, toml_millis, toml_seconds};
use crate::import::profiles::ProductProfiles;
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;
use crate::world::spec::containers::{ContainerKind, ContainerRole};

/// The first Kubernetes minor version that enables the preStop `sleep` action by default. Source: KEP-3960.
pub(crate) const SLEEP_ACTION_SINCE_K8S_MINOR: u16 = 30;
/// The default terminationGracePeriodSeconds. Source: kubernetes/api `core/v1/types.go`.
pub(crate) const DEFAULT_GRACE_PERIOD_SECONDS: u64 = 30;

pub(crate) struct PreStopHookCheckContext<'c, 'a> {
    pub(crate) object_index: &'c ObjectIndex<'a>,
    pub(crate) profiles: &'c ProductProfiles,
    /// The Kubernetes version before the upgrade.
    pub(crate) version: Version,
    /// Formats a location as `FILE:LINE`.
    pub(crate) format_location: &'c dyn Fn(YamlRef<'_>) -> String,
}

#[derive(Clone, Copy)]
struct PreStopHook<'a> {
    effect: PreStopEffect,
    /// The `preStop` field in the manifest, or the Kubernetes Event that shows the hook failing.
    yaml: YamlRef<'a>,
}

/// Sets `grace`, and each container's `pre_stop` and `on_sigterm`, once containers are classified. Returns a warning
/// for each needed container whose preStop hook does not keep it serving.
pub(crate) fn import_pod_termination<'a>(
    apps: &mut [App<'a>],
    context: &PreStopHookCheckContext<'_, 'a>,
) -> Vec<Message> {
    let events = PreStopHookEvents::new(context.object_index);
    let mut warnings = Vec::new();
    for app in apps {
        let grace = app.pod_spec.u64_at("terminationGracePeriodSeconds");
        let is_hook_known = shutdown::import_shutdown_settings(app, context.object_index, context.profiles);
        let running = app.parts.iter().filter(|part| part.kind != ContainerKind::Init).cloned().collect_vec();
        for part in running.iter().filter(|part| !is_hook_known || part.role != ContainerRole::Application) {
            if let Some(pre_stop) = effective_pre_stop(app, part.yaml, &events, context) {
                write_pre_stop_settings(app, part, pre_stop, grace);
                warnings.extend(ineffective_hook_warning(app, pre_stop, context).filter(|_| part.needed));
            }
        }
        if let Some((count, at)) = grace.zip(app.pod_spec.field("terminationGracePeriodSeconds")) {
            app.table.add_from_input("grace", toml_seconds(count), at.location());
        }
        sigterm::import_sigterm_reactions(app, &running, context.object_index, context.version);
    }
    warnings
}

fn effective_pre_stop<'a>(
    app: &App<'a>,
    container: YamlRef<'a>,
    events: &PreStopHookEvents<'a>,
    context: &PreStopHookCheckContext<'_, 'a>,
) -> Option<PreStopHook<'a>> {
    let at = container.get("lifecycle.preStop")?;
    // An object from a live cluster proves that the `sleep` action is enabled: otherwise the API server drops the
    // field.
    let supports_sleep =
        context.version.at_least(1, SLEEP_ACTION_SINCE_K8S_MINOR) || app.object.is_exported_from_cluster();
    let no_delay = |reason, at| PreStopHook { effect: PreStopEffect::NoDelay { reason }, yaml: at };
    let missing = at.items_at("exec.command").next().and_then(|program| images::lacks(container, program.text()?));
    let hook = match (analyze_pre_stop_hook(at), missing) {
        (PreStopEffect::Sleeps { millis, .. }, Some(Missing::Probably)) => {
            PreStopEffect::Estimated { millis, reason: "the image may not contain the program that the hook runs" }
        }
        (hook, _) => hook,
    };
    Some(match hook {
        PreStopEffect::Sleeps { is_sleep_action: true, .. } if !supports_sleep => {
            no_delay("uses the `sleep` action, which needs Kubernetes 1.30 or later", at)
        }
        PreStopEffect::Sleeps { .. } | PreStopEffect::Estimated { .. } if missing == Some(Missing::Surely) => {
            no_delay("runs a shell or `sleep`, which a distroless image does not contain", at)
        }
        hook @ (PreStopEffect::Sleeps { is_sleep_action: true, .. } | PreStopEffect::NoDelay { .. }) => {
            PreStopHook { effect: hook, yaml: at }
        }
        hook @ (PreStopEffect::Sleeps { is_sleep_action: false, .. } | PreStopEffect::Estimated { .. }) => events
            .observed_effect(app, container, hook, context.object_index)
            .map_or(PreStopHook { effect: hook, yaml: at }, |(effect, yaml)| PreStopHook { effect, yaml }),
    })
}

/// Writes the preStop hook's duration and type to the workload's table. If the pod's grace period is 0, records the
/// hook as not simulated instead.
fn write_pre_stop_settings(
    app: &mut App<'_>,
    part: &PodContainer<'_>,
    pre_stop: PreStopHook<'_>,
    grace_seconds: Option<u64>,
) {
    let PreStopHook { effect: hook, yaml: at } = pre_stop;
    if grace_seconds == Some(0) {
        let reason = "terminationGracePeriodSeconds is 0, so the hook has no time to run";
        return app.table.add_unsupported_field("lifecycle.preStop", reason, at.location());
    }
    let (millis, origin) = match hook {
        PreStopEffect::Sleeps { .. } | PreStopEffect::NoDelay { .. } => {
            (hook.sigterm_delay_millis(), Origin::Taken(at.location()))
        }
        // The preStop hook presumably fits into the grace period, so cap its estimated duration at half the grace
        // period.
        PreStopEffect::Estimated { millis, reason } => {
            let origin = Origin::assumed(part.basis(Guess::PreStop, Guess::ContainerHook), reason);
            (grace_seconds.map_or(millis, |count| millis.min(count.saturating_mul(500))), origin)
        }
    };
    app.table.add_line(&part.setting("pre_stop"), toml_millis(millis), origin);
    let program = at.items_at("exec.command").next().and_then(YamlRef::text).map(path_base_name);
    let is_utility = program.is_some_and(|program| program == "sleep" || SHELLS.contains(&program));
    if is_utility && matches!(hook, PreStopEffect::Sleeps { .. }) && part.needed && !images::has_shell(part.yaml) {
        let guess = if part.role == ContainerRole::Application { Guess::HookProgram } else { Guess::ContainerHook };
        app.table.imply(guess, &part.setting("pre_stop"), toml_millis(millis));
    }
    if matches!(hook, PreStopEffect::Sleeps { is_sleep_action: true, .. }) && !app.table.has_key("pre_stop_kind") {
        app.table.add_from_input("pre_stop_kind", "sleep", at.location());
    }
}

fn ineffective_hook_warning(
    app: &App<'_>,
    pre_stop: PreStopHook<'_>,
    context: &PreStopHookCheckContext<'_, '_>,
) -> Option<Message> {
    let PreStopEffect::NoDelay { reason } = pre_stop.effect else { return None };
    let workload = app.qualified_name();
    let text = format!("the preStop hook of {workload} does not keep the pod serving: it {reason}");
    let help = "sleep first, with the `sleep` action on Kubernetes 1.30 or later, or with the image's `sleep` command";
    // Only requests are at risk, and a `lameduck` period keeps the pod serving without the hook.
    let is_harmful = app.has_clients() && !app.table.has_key("lameduck");
    is_harmful.then(|| Message::warning(code::DOUBTFUL, (context.format_location)(pre_stop.yaml), text).with_help(help))
}
