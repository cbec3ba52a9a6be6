//! Lab: The preStop hook.

use crate::lab::Lab;

/// The built-in training exercise "The preStop hook".
pub const LAB: Lab = Lab {
    slug: "pre-stop",
    title: "The preStop hook",
    chapter: "beyond 18.02",
    minutes: 15,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "The preStop hook keeps the process serving for 10 s after the eviction. By then kube-proxy on every node \
         has removed the pod from its rules, so the pod receives no new connections when it stops listening.",
    open: &["app.web.pre_stop"],
    hints: &[
        "How long after an eviction does kube-proxy still route to the pod?",
        "A preStop hook that sleeps delays SIGTERM, so the pod keeps serving.",
        "Set `pre_stop = \"10s\"`, so that the preStop hook outlasts the slowest kube-proxy update.",
    ],
    law: Some("no-exposure"),
    drains: false,
    questions: &[],
};
