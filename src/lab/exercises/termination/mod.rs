//! Lab: Handling SIGTERM.

use crate::lab::Lab;

/// The built-in training exercise "Handling SIGTERM".
pub const LAB: Lab = Lab {
    slug: "termination",
    title: "Handling SIGTERM",
    chapter: "beyond 18.02",
    minutes: 10,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "A process that handles SIGTERM completes its in-flight requests, closes its connections and exits before \
          the kubelet would send SIGKILL.",
    open: &["app.web.on_sigterm"],
    hints: &[
        "When the termination grace period ends, the kubelet sends SIGKILL.",
        "On SIGTERM, a server can finish requests and close its connections.",
        "Set `on_sigterm = \"drain\"` to simulate a graceful shutdown.",
    ],
    law: Some("no-exposure"),
    drains: false,
    questions: &[],
};
