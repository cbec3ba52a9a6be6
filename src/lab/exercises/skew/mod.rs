//! Lab: Version skew: kubelets newer than the API server.

use crate::lab::Lab;

/// The built-in training exercise "Version skew: kubelets newer than the API server".
pub const LAB: Lab = Lab {
    slug: "skew",
    title: "Version skew: kubelets newer than the API server",
    chapter: "beyond 18.03",
    minutes: 15,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "When the control plane is upgraded first, every API server runs 1.15 before the first 1.15 kubelet \
          connects. The version skew policy allows 1.14 kubelets to connect to it in the meantime.",
    open: &["strategy.stage"],
    hints: &[
        "`rollproof lab check` shows when the version skew policy is violated.",
        "The stages of the upgrade run in the order in which they appear in plan.toml.",
        "In plan.toml, move the stage `masters` before the stage `workers`, so that the control plane is upgraded \
         first.",
    ],
    law: Some("version-skew"),
    drains: false,
    questions: &[],
};
