//! What the parameters shared by experiments change in the measured cluster's app and clients.

use super::super::line::Line;
use super::super::params::Params;
use super::super::requests::{LEAD, Load, Sending};
use super::ACT;
use crate::base::{Span, Time, Version};

/// From the start of a run to its act.
pub(super) fn before_act() -> Span {
    ACT.since(Time::ZERO)
}

/// The run ends so long after the act.
pub(super) fn ends(after: Span) -> String {
    format!("limits.horizon=\"{}ms\"", millis(before_act() + after))
}

/// What differs in the set-up of 1.36.2 beside the versions: nobody but a controller manager and a scheduler stands beside an
/// API server, which waits for such clients since; a restarted kubelet renews its lease after 3 s, containerd 2.1
/// takes longer to remove a sandbox than 1.6, and the app waits longer for its turn while containers come and go (set by
/// the rolling restarts' "deleted to unready" and "cut").
const OF_1_36: [&str; 3] = [
    "cluster.control_plane.kubelet_to=\"load-balancer\"",
    "cluster.timings.kubelet_start=\"3s\"",
    "cluster.timings.sandbox_removal={uniform=[\"150ms\",\"400ms\"]}",
];
const APP_OF_1_36: &str = "app.web.latency_busy={uniform=[\"30ms\",\"190ms\"]}";

/// Whether a line is of the second cluster: those of the first name no version.
fn is_second(params: &Params<'_>) -> bool {
    params.has("version")
}

/// The commands of a drain, which the measuring script gives one by one, take longer there (set by the drains' "first
/// deletion").
pub(super) fn commands(params: &Params<'_>) -> Option<String> {
    is_second(params).then(|| "strategy.command_time={uniform=[\"40ms\",\"80ms\"]}".to_owned())
}

/// The programs that were measured, where a line names them; else those of the scenario.
pub(in crate::fidelity) fn parts(params: &Params<'_>) -> Vec<String> {
    let mut overrides = Vec::new();
    for (key, path) in [("version", "cluster.version"), ("etcd", "cluster.etcd.version")] {
        let text = params.text(key);
        if text.is_empty() {
            continue;
        }
        match text.parse::<Version>() {
            Ok(version) => overrides.push(format!("{path}={{from=\"{version}\",to=\"{version}\"}}")),
            Err(error) => params.refuse_text(key, text, &error.to_string()),
        }
    }
    if is_second(params) {
        overrides.extend(OF_1_36.map(str::to_owned));
    }
    // Both modes of kube-proxy program the same rules, at the same pace; a run begins with an empty connection tracking.
    params.choice("proxy", &["iptables", "nftables"]);
    params.flag("ctflush", false);
    overrides
}

/// The app: replicas, what it does at SIGTERM, its hook and its budget; what is not given stays as the scenario has it.
pub(super) fn app(params: &Params<'_>) -> Vec<String> {
    let mut overrides = Vec::new();
    if params.has("replicas") {
        overrides.push(format!("app.web.replicas={}", params.count("replicas", 1, (1, 100))));
    }
    if params.has("mode") {
        let on_sigterm = match params.choice("mode", &["graceful", "abrupt"]) {
            "abrupt" => "exit",
            _ => "close-idle",
        };
        overrides.push(format!("app.web.on_sigterm=\"{on_sigterm}\""));
    }
    // No hook and a hook that sleeps for no time are nearly the same, and the measurement had none at 0.
    let pre_stop = params.span("prestop", Span::ZERO);
    overrides.push(format!("app.web.pre_stop=\"{}ms\"", millis(pre_stop)));
    if is_second(params) {
        overrides.push(APP_OF_1_36.to_owned());
    }
    if params.choice("sleep", &["exec", "native"]) == "native" {
        overrides.push("app.web.pre_stop_kind=\"sleep\"".to_owned());
    }
    overrides.push(format!("app.web.pdb={}", budget(params).unwrap_or_else(|| "\"none\"".to_owned())));
    overrides
}

/// `minAvailable:5`, `maxUnavailable:20%`, or nothing.
fn budget(params: &Params<'_>) -> Option<String> {
    let text = params.text("pdb");
    if text.is_empty() {
        return None;
    }
    let (key, amount) = match text.split_once(':') {
        Some(("minAvailable", amount)) => ("min_available", amount),
        Some(("maxUnavailable", amount)) => ("max_unavailable", amount),
        Some(_) | None => ("", text),
    };
    let number = amount.strip_suffix('%').unwrap_or(amount);
    if key.is_empty() || number.parse::<u16>().is_err() {
        params.refuse_text(
            "pdb",
            text,
            "write the PodDisruptionBudget as \"minAvailable:N\" or \"maxUnavailable:N\", where N is a number or a \
             percentage",
        );
        return None;
    }
    let quote = if number == amount { "" } else { "\"" };
    Some(format!("{{{key}={quote}{amount}{quote}}}"))
}

/// The clients send from [`LEAD`] before the act on.
pub(super) fn clients(params: &Params<'_>, line: &Line) -> (Vec<String>, Sending) {
    let rps = params.count("rps", 100, (1, 10_000));
    let kept = params.has("keepalive").then(|| params.flag("keepalive", true));
    // Where the time is not a parameter, it follows from what was sent: the rate was constant.
    let sent = line.result.get("load").and_then(|load| serde_json::from_value::<Load>(load.clone()).ok());
    let lasting = sent.map_or(Span::ZERO, |load| Span::millis(load.sent.min(1_000_000_000) * 1000 / rps));
    let lasting = params.span("secs", lasting).max(LEAD + Span::secs(1));
    let sending = Sending { rps, lasting, kept };
    (sending.overrides("app.web.traffic.load", before_act()), sending)
}

/// The end of what clients send, counted from the act.
pub(super) fn end_of(sending: &Sending) -> Span {
    sending.lasting.saturating_sub(LEAD)
}

pub(super) fn millis(span: Span) -> u64 {
    span.as_nanos() / 1_000_000
}

/// `w2` for `workers-2`, `m2` for `master-2`, as the measurement calls them.
pub(super) fn short(label: &str) -> String {
    match label.rsplit_once('-') {
        Some(("workers", number)) => format!("w{number}"),
        Some(("master", number)) => format!("m{number}"),
        Some(_) | None => label.to_owned(),
    }
}
