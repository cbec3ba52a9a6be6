//! Lab: Backing up etcd before the upgrade.

use crate::lab::Lab;

/// The built-in training exercise "Backing up etcd before the upgrade".
pub const LAB: Lab = Lab {
    slug: "etcd-backup",
    title: "Backing up etcd before the upgrade",
    chapter: "Exercise 18.01",
    minutes: 20,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "The etcd snapshot is taken before the first control-plane node is replaced. After the data loss, etcd is \
          restored from the snapshot, the API server responds again, and the upgrade's health checks pass.",
    open: &["strategy.stage"],
    hints: &[
        "The upgrade stalls because there is no etcd snapshot to restore.",
        "Add a first `[[strategy.stage]]` that takes an etcd snapshot.",
        "Give the new `[[strategy.stage]]` these keys: name = \"backup\", groups = \"masters\", first = 1, steps = \
         [\"etcd-snapshot\"].",
    ],
    law: Some("completion"),
    drains: false,
    questions: &[],
};
