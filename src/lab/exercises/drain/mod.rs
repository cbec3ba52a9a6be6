//! Lab: Draining a node.

use crate::lab::Lab;

/// The built-in training exercise "Draining a node".
pub const LAB: Lab = Lab {
    slug: "drain",
    title: "Draining a node",
    chapter: "Exercise 18.02",
    minutes: 10,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "kOps drains each node before it replaces the instance. An evicted pod is removed from the Service's \
          endpoints and keeps serving while its preStop hook sleeps. The instance is terminated only after the pod \
          has exited.",
    open: &["strategy.name"],
    hints: &[
        "The current strategy reboots nodes while pods still run on them.",
        "A drain evicts pods, so they leave the endpoints before they stop.",
        "Choose a strategy that drains nodes, such as `kops-1.15`. \
         `rollproof list strategies -v` describes each strategy.",
    ],
    law: Some("no-exposure"),
    drains: true,
    questions: &[],
};
