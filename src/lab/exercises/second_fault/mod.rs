//! Lab: An etcd failure during the upgrade.

use crate::lab::Lab;

/// The built-in training exercise "An etcd failure during the upgrade".
pub const LAB: Lab = Lab {
    slug: "second-fault",
    title: "An etcd failure during the upgrade",
    chapter: "beyond 18.03",
    minutes: 10,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "Five etcd members need three for quorum. With one member being replaced and one killed, three are still \
          up.",
    open: &["cluster.control_plane.replicas", "cluster.control_plane.zones"],
    hints: &[
        "While a control-plane node is replaced, one etcd member is down.",
        "How many etcd members do you need to keep quorum with two down?",
        "Set `replicas = 5` for the control plane. Five etcd members tolerate one failure even while a node is being \
         replaced.",
    ],
    law: Some("etcd-quorum"),
    drains: false,
    questions: &[],
};
