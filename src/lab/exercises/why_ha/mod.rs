//! Lab: Why HA: one control-plane node or three.

use crate::lab::Lab;

/// The built-in training exercise "Why HA: one control-plane node or three".
pub const LAB: Lab = Lab {
    slug: "why-ha",
    title: "Why HA: one control-plane node or three",
    chapter: "upgrade process",
    minutes: 10,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "Three etcd members need two for quorum. While one control-plane node is replaced, the other two members \
          keep committing writes. A single member has no failure tolerance.",
    open: &["cluster.control_plane.replicas", "cluster.control_plane.zones"],
    hints: &[
        "etcd commits writes only while a majority of its members are up.",
        "How many etcd members do you need to keep quorum with one down?",
        "Set `replicas = 3` and `zones = 3` for the control plane, to get one etcd member per zone.",
    ],
    law: Some("etcd-quorum"),
    drains: false,
    questions: &[],
};
