//! Lab: Spreading two pods across two nodes.

use crate::lab::Lab;

/// The built-in training exercise "Spreading two pods across two nodes".
pub const LAB: Lab = Lab {
    slug: "two-nodes",
    title: "Spreading two pods across two nodes",
    chapter: "beyond 18.02",
    minutes: 10,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "With the pods on different nodes, a drain evicts only one of them. The other pod serves until the \
          replacement pod is Ready.",
    open: &["app.web.spread"],
    hints: &[
        "`rollproof run plan.toml --full` shows the lowest number of ready pods.",
        "`spread` controls how pods are distributed across nodes. `rollproof schema` lists its values.",
        "Set `spread = \"hosts\"` to keep the pods on different nodes.",
    ],
    law: Some("no-exposure"),
    drains: false,
    questions: &[],
};
