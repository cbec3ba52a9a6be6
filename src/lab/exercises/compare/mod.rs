//! Lab: Comparing upgrade strategies.

use crate::lab::{Lab, Question};

/// The built-in training exercise "Comparing upgrade strategies".
pub const LAB: Lab = Lab {
    slug: "compare",
    title: "Comparing upgrade strategies",
    chapter: "upgrade process",
    minutes: 20,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("start.toml"),
    why: "in-place-no-drain does not drain nodes and loses requests with every seed. With gke-surge, Google \
          manages the control plane, so etcd is not observable. gke-surge spends most of its time waiting for each \
          new node to boot before it drains an old one.",
    open: &[],
    hints: &[
        "The first table of `rollproof compare` shows how many runs fail with each strategy.",
        "etcd is not observable on a managed control plane.",
        "The WHY section of `rollproof compare --full` shows which upgrade phases take each strategy the most time.",
    ],
    law: None,
    drains: false,
    questions: &[
        Question { key: "refuted", asks: "Which of the three strategies loses requests?", answer: "in-place-no-drain" },
        Question {
            key: "hidden",
            asks: "For which strategy is etcd's failure tolerance not observable?",
            answer: "gke-surge",
        },
        Question {
            key: "time",
            asks: "According to the WHY section of `rollproof compare`, which upgrade phase of gke-surge takes the \
                 most time?",
            answer: "surge-wait",
        },
    ],
};
