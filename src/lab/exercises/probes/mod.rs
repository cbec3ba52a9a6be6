//! Lab: Adding a readiness probe.

use crate::lab::Lab;

/// The built-in training exercise "Adding a readiness probe".
pub const LAB: Lab = Lab {
    slug: "probes",
    title: "Adding a readiness probe",
    chapter: "beyond 18.02",
    minutes: 10,
    text: include_str!("text.md"),
    real: include_str!("real.txt"),
    start: include_str!("start.toml"),
    solution: include_str!("solution.toml"),
    why: "With a readiness probe, the pod joins the Service's endpoints only after the process responds. Without \
          one, it joins as soon as its container starts.",
    open: &["app.web.readiness"],
    hints: &[
        "Without a probe, the kubelet cannot tell if the process listens.",
        "A pod receives no traffic until its readiness probe succeeds.",
        "Add a readiness probe to the workload: `readiness = { period = \"2s\", failure_threshold = 2 }`.",
    ],
    law: Some("no-exposure"),
    drains: false,
    questions: &[],
};
