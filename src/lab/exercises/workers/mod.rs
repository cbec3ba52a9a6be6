//! Lab: Upgrading the worker nodes.

use crate::lab::Lab;

/// The built-in training exercise "Upgrading the worker nodes".
pub const LAB: Lab = Lab {
    slug: "workers",
    title: "Upgrading the worker nodes",
    chapter: "Exercise 18.04",
    minutes: 10,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "Only one worker is unavailable at a time, so two of the three pods keep serving. The next worker is \
          drained only after the replacement node is up and the pods are running again.",
    open: &["strategy.max_unavailable"],
    hints: &[
        "Run `rollproof run plan.toml --full` and check the ready pods under PODS.",
        "`max_unavailable` limits how many nodes of a group are down at once.",
        "Set `max_unavailable = 1` to replace one worker at a time.",
    ],
    law: Some("no-exposure"),
    drains: false,
    questions: &[],
};
