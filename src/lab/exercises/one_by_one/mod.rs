//! Lab: Upgrading control-plane nodes one at a time.

use crate::lab::Lab;

/// The built-in training exercise "Upgrading control-plane nodes one at a time".
pub const LAB: Lab = Lab {
    slug: "one-by-one",
    title: "Upgrading control-plane nodes one at a time",
    chapter: "Exercise 18.03",
    minutes: 10,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "With one control-plane node down, two of three etcd members are up, which is a quorum. The next node is \
          replaced only after the new one is up and cluster validation passes.",
    open: &["strategy.name"],
    hints: &[
        "Three etcd members tolerate one failure. How many does this upgrade plan take down at once?",
        "Each control-plane node must be back before the next is stopped.",
        "Choose a strategy that replaces one node at a time: `kops-1.15`.",
    ],
    law: Some("etcd-quorum"),
    drains: false,
    questions: &[],
};
