//! Lab: Sizing the termination grace period.

use crate::lab::Lab;

/// The built-in training exercise "Sizing the termination grace period".
pub const LAB: Lab = Lab {
    slug: "grace",
    title: "Sizing the termination grace period",
    chapter: "beyond 18.02",
    minutes: 15,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "The preStop hook uses 20 s of the 60 s termination grace period. That leaves 40 s for requests that take \
          a few seconds each, so the process exits before the kubelet would send SIGKILL.",
    open: &["app.web.grace", "app.web.pre_stop"],
    hints: &[
        "The termination grace period includes the time of the preStop hook.",
        "The time from SIGTERM to SIGKILL is the termination grace period (`grace`) minus the preStop hook \
         (`pre_stop`).",
        "Set `grace = \"60s\"`, which leaves the process 40 s after the preStop hook.",
    ],
    law: Some("no-exposure"),
    drains: false,
    questions: &[],
};
