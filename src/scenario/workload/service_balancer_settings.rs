//! The settings that all presets for a Service's load balancer share, built from each preset's defaults.

use crate::config::constructors::{
    bool_setting, count_setting, dist_setting, duration_setting, interval_setting, setting,
};
use crate::config::{Setting, SettingKind};
use crate::scenario::platform::balancer_records::{RetryDefaults, lb_retry_settings};

/// The defaults of one Service load balancer preset, as TOML values, and their sources.
pub(super) struct LoadBalancerDefaults {
    pub(super) source: &'static str,
    pub(super) traffic_policy: &'static str,
    pub(super) health_checks: LbHealthCheckDefaults,
    pub(super) delays: LbPropagationDelays,
    pub(super) targets_pods: &'static str,
    pub(super) balances_per_request: &'static str,
    pub(super) retry: RetryDefaults,
    pub(super) fail_open: (&'static str, &'static str),
    pub(super) target_removal: LbTargetRemovalDefaults,
    pub(super) readiness_gate: (&'static str, &'static str),
}

pub(super) struct LbHealthCheckDefaults {
    pub(super) interval: &'static str,
    pub(super) timeout: &'static str,
    pub(super) unhealthy_threshold: &'static str,
    pub(super) healthy_threshold: &'static str,
}

pub(super) struct LbPropagationDelays {
    pub(super) source: &'static str,
    pub(super) propagation: &'static str,
    pub(super) deregistration: &'static str,
    pub(super) registration: &'static str,
}

/// How a load balancer treats open connections to a deregistered or unhealthy target. Each tuple holds a default value
/// and its citation.
pub(super) struct LbTargetRemovalDefaults {
    pub(super) on_deregistered: (&'static str, &'static str),
    pub(super) draining_timeout: &'static str,
    pub(super) on_unhealthy: (&'static str, &'static str),
}

pub(super) const fn load_balancer_settings(defaults: &LoadBalancerDefaults) -> [Setting; 17] {
    let [interval, timeout, unhealthy, healthy] = lb_health_check_settings(defaults.source, &defaults.health_checks);
    let [propagation, deregistration, registration] = lb_propagation_delay_settings(&defaults.delays);
    let [on_deregistered, draining, on_down] = lb_target_removal_settings(&defaults.target_removal);
    let [next_tries, connect_timeout] = lb_retry_settings(&defaults.retry);
    [
        setting(
            "external_traffic_policy",
            SettingKind::Choice(&["Cluster", "Local"]),
            defaults.traffic_policy,
            "The Service's externalTrafficPolicy: with `Cluster` a node forwards traffic to any endpoint; with \
             `Local`, only to pods on that node.",
            "kubernetes pkg/apis/core/v1/defaults.go",
        ),
        interval,
        timeout,
        unhealthy,
        healthy,
        propagation,
        deregistration,
        registration,
        bool_setting(
            "to_pods",
            defaults.targets_pods,
            "Whether the load balancer's targets are pod IPs (true) or nodes (false).",
            defaults.source,
        ),
        bool_setting(
            "per_request",
            defaults.balances_per_request,
            "Whether the load balancer picks a target for each request (layer 7, over its own connections) or for \
             each connection (layer 4).",
            defaults.source,
        ),
        next_tries,
        connect_timeout,
        bool_setting(
            "fail_open",
            defaults.fail_open.0,
            "Whether the load balancer sends new connections to all registered targets, instead of to none, when \
             every target is unhealthy.",
            defaults.fail_open.1,
        ),
        on_deregistered,
        draining,
        on_down,
        bool_setting(
            "readiness_gate",
            defaults.readiness_gate.0,
            "Whether a readiness gate keeps a new pod from being Ready until the load balancer reports it healthy. \
             Requires `to_pods = true`.",
            defaults.readiness_gate.1,
        ),
    ]
}

const fn lb_health_check_settings(source: &'static str, defaults: &LbHealthCheckDefaults) -> [Setting; 4] {
    [
        interval_setting(
            "interval",
            defaults.interval,
            "Interval between the load balancer's health checks of each target.",
            source,
        ),
        interval_setting(
            "timeout",
            defaults.timeout,
            "Time after which an unanswered health check counts as failed.",
            source,
        ),
        count_setting(
            "unhealthy_threshold",
            "failures",
            0..=100,
            defaults.unhealthy_threshold,
            "Consecutive failed health checks before a target is marked unhealthy; 0 disables health checks.",
            source,
        ),
        count_setting(
            "healthy_threshold",
            "successes",
            1..=100,
            defaults.healthy_threshold,
            "Consecutive successful health checks before a target is marked healthy.",
            source,
        ),
    ]
}

const fn lb_propagation_delay_settings(defaults: &LbPropagationDelays) -> [Setting; 3] {
    [
        dist_setting(
            "propagation",
            defaults.propagation,
            "Delay between a change in a target's health status and its effect on new connections.",
            defaults.source,
        ),
        dist_setting(
            "deregistration",
            defaults.deregistration,
            "Time from the controller's request to deregister a target until that target gets no new connections.",
            defaults.source,
        ),
        dist_setting(
            "registration",
            defaults.registration,
            "Time from the controller's request to register a target until that target gets connections, including \
             health checks.",
            defaults.source,
        ),
    ]
}

const fn lb_target_removal_settings(defaults: &LbTargetRemovalDefaults) -> [Setting; 3] {
    const KEEP_OR_CUT_CONNECTIONS_CHOICE: SettingKind = SettingKind::Choice(&["keep", "cut"]);
    [
        setting(
            "on_deregistered",
            KEEP_OR_CUT_CONNECTIONS_CHOICE,
            defaults.on_deregistered.0,
            "Handling of open connections to a deregistered target: `keep` leaves them open until either side closes \
             them; `cut` closes them after `draining`.",
            defaults.on_deregistered.1,
        ),
        duration_setting(
            "draining",
            defaults.draining_timeout,
            "Connection draining timeout: how long connections to a deregistered target stay open, with \
             `on_deregistered = \"cut\"`.",
            defaults.on_deregistered.1,
        ),
        setting(
            "on_down",
            KEEP_OR_CUT_CONNECTIONS_CHOICE,
            defaults.on_unhealthy.0,
            "Whether the load balancer keeps (`keep`) or closes (`cut`) open connections to a target that is marked \
             unhealthy.",
            defaults.on_unhealthy.1,
        ),
    ]
}
