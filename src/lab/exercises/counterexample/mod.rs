//! Lab: Reading a counterexample.

use crate::lab::{Lab, Question};

/// The built-in training exercise "Reading a counterexample".
pub const LAB: Lab = Lab {
    slug: "counterexample",
    title: "Reading a counterexample",
    chapter: "beyond 18.02",
    minutes: 20,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("start.toml"),
    why: "The preStop hook lasts 100 ms, and kube-proxy on some nodes takes longer than that to remove the evicted \
          pod. Those nodes send connections to a pod that no longer listens, and the connections are refused.",
    open: &[],
    hints: &[
        "In the output of `rollproof prove --full`, each event that led to the failure has a line that starts with \
         its time. The last line is the effect on clients.",
        "The pod stops listening while some nodes still route traffic to it.",
        "Which setting keeps the pod listening for longer after its eviction?",
    ],
    law: None,
    drains: false,
    questions: &[
        Question {
            key: "cause",
            asks: "How are the requests lost: refused, reset, black-hole or no-endpoint?",
            answer: "refused",
        },
        Question { key: "law", asks: "Which invariant does the counterexample violate?", answer: "no-exposure" },
        Question { key: "setting", asks: "Which setting in [app.web] is too small?", answer: "pre_stop" },
        Question {
            key: "root",
            asks: "In the first event that led to the lost requests, is a node being drained, replaced or booted?",
            answer: "drained",
        },
    ],
};
