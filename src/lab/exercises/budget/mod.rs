//! Lab: A PodDisruptionBudget that blocks every eviction.

use crate::lab::Lab;

/// The built-in training exercise "A PodDisruptionBudget that blocks every eviction".
pub const LAB: Lab = Lab {
    slug: "budget",
    title: "A PodDisruptionBudget that blocks every eviction",
    chapter: "beyond 18.02",
    minutes: 15,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "The PodDisruptionBudget now requires only one of the two pods, so one pod at a time can be evicted. The \
          second eviction is allowed once the first pod's replacement is Ready.",
    open: &["app.web.pdb", "app.web.replicas"],
    hints: &[
        "`rollproof run plan.toml` reports what blocks the upgrade.",
        "With 2 replicas and minAvailable 2, how many pods can be evicted?",
        "Set `pdb = { max_unavailable = 1 }`, or run one more replica than `min_available`.",
    ],
    law: Some("completion"),
    drains: false,
    questions: &[],
};
