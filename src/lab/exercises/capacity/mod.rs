//! Lab: Spare capacity for draining a node.

use crate::lab::Lab;

/// The built-in training exercise "Spare capacity for draining a node".
pub const LAB: Lab = Lab {
    slug: "capacity",
    title: "Spare capacity for draining a node",
    chapter: "beyond 18.04",
    minutes: 10,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "While one of three workers is drained, the other two have capacity for all four pods. Each replacement \
          pod is scheduled and becomes Ready, so the PodDisruptionBudget allows the next eviction.",
    open: &["node_pool.workers.count"],
    hints: &[
        "`rollproof run plan.toml` reports why the pod is Pending.",
        "During the upgrade, the pods must fit on one node fewer.",
        "Set `count = 3` in the node pool, so that two workers remain while one is drained.",
    ],
    law: Some("completion"),
    drains: false,
    questions: &[],
};
