//! Snapshot tests of the upgrade steps on the `book-ch18` scenario, for strategies that reuse parts of other
//! strategies. Each line is one step, with the minute in which it starts.

use std::fmt::Write;

use crate::common::{load_with_strategy, run};

fn upgrade_steps_text(strategy: &str) -> String {
    let outcome = run(&load_with_strategy("book-ch18", strategy, &[]), 1);
    let mut text = String::new();
    for step in &outcome.upgrade.steps {
        let _ = writeln!(text, "{:>4.0}m {:<12} {}", (step.start_s / 60.0).floor(), step.unit, step.phase);
    }
    text
}

#[test]
fn upgrade_steps_match_each_tools_snapshot() {
    for name in ["karpenter-expiration", "aks-auto-upgrade", "eksctl", "kubeone", "microk8s"] {
        insta::assert_snapshot!(name, upgrade_steps_text(name));
    }
}
