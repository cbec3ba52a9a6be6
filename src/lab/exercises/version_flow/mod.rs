//! Lab: Reading the timeline of an upgrade.

use crate::lab::{Lab, Question};

/// The built-in training exercise "Reading the timeline of an upgrade".
pub const LAB: Lab = Lab {
    slug: "version-flow",
    title: "Reading the timeline of an upgrade",
    chapter: "Exercise 18.03",
    minutes: 15,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("start.toml"),
    why: "kOps replaces the control-plane nodes one at a time, then the workers. While one of three etcd members \
          is down, the other two are the minimum for quorum, so etcd's failure tolerance is 0.",
    open: &[],
    hints: &[
        "The timeline that `rollproof run --full` prints has one row per node, in the order of the upgrade.",
        "The ETCD section of the report shows the lowest number of etcd members that were up.",
        "Quorum is two of three etcd members. Can one of those two fail?",
    ],
    law: None,
    drains: false,
    questions: &[
        Question { key: "first", asks: "Which control-plane node is replaced first?", answer: "master-1" },
        Question {
            key: "voters",
            asks: "How many etcd members are up while one control-plane node is replaced?",
            answer: "2",
        },
        Question {
            key: "spare",
            asks: "While one control-plane node is replaced, how many more etcd members can fail without losing \
                   quorum?",
            answer: "0",
        },
        Question { key: "after", asks: "Which node pool is upgraded after the control plane?", answer: "workers" },
    ],
};
