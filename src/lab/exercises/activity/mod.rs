//! Lab: A patch upgrade from Kubernetes 1.15.7 to 1.15.10.

use crate::lab::Lab;

/// The built-in training exercise "Activity: patch upgrade from 1.15.7 to 1.15.10".
pub const LAB: Lab = Lab {
    slug: "activity",
    title: "Activity: patch upgrade from 1.15.7 to 1.15.10",
    chapter: "Activity 18.01",
    minutes: 10,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "With two replicas, one pod serves while the other is rescheduled. A drain evicts a pod before its \
          replacement starts, so a single replica always has downtime.",
    open: &["app.web.replicas"],
    hints: &[
        "A drain evicts the pod first. Its replacement starts afterwards.",
        "Another pod must serve requests while the evicted pod is replaced.",
        "Set `replicas = 2` for the workload. Its `spread` setting already puts the pods on different nodes.",
    ],
    law: Some("no-exposure"),
    drains: false,
    questions: &[],
};
