//! Compares verdicts with real rollouts of changed pod templates, which `.ci/conformance --rollouts` recorded.

use serde::Deserialize;
use serde_json::{Value, json};

use crate::common::{TestDir, repository_root};

/// The smallest sample that is scored.
const MIN_ROLLOUTS: usize = 10;
/// One in ten verdicts may be wrong, as in the traffic suite.
const MAX_FALSE_ALARMS: usize = 1;
const RUN: &str = "run before.json --facts facts.toml --to 1.34 --runbook rollout.sh --no-out -o json";

#[derive(Deserialize)]
struct Rollout {
    name: String,
    before: Vec<Value>,
    /// The changed Deployment.
    after: Value,
    facts: String,
    real: Real,
}

#[derive(Deserialize)]
struct Real {
    lost: u64,
}

impl Rollout {
    fn runbook(&self) -> String {
        format!("kubectl apply -f - <<'EOF'\n{:#}\nEOF\nkubectl rollout status deployment/{}\n", self.after, self.name)
    }

    /// Panics unless the runbook completes, so that a failed command does not pass for a predicted loss.
    fn holds(&self) -> bool {
        let list = json!({ "apiVersion": "v1", "kind": "List", "items": self.before });
        let folder = TestDir::new();
        folder.write("before.json", list.to_string());
        folder.write("facts.toml", &self.facts);
        folder.write("rollout.sh", self.runbook());
        let report = folder.run(RUN).json();
        assert_eq!(report["upgrade"]["result"], "completed", "{}: {report:#}", self.name);
        report["verdict"] == "holds"
    }
}

fn recorded() -> Vec<Rollout> {
    let path = repository_root().join("tests/conformance/recorded/rollouts/rollouts.jsonl");
    let text = std::fs::read_to_string(path).expect("the recording");
    let rollouts: Vec<Rollout> = text.lines().map(|line| serde_json::from_str(line).expect("a rollout")).collect();
    assert!(rollouts.len() >= MIN_ROLLOUTS);
    rollouts
}

#[test]
fn no_rollout_that_really_lost_requests_holds() {
    for rollout in recorded().iter().filter(|rollout| rollout.real.lost > 0) {
        assert!(!rollout.holds(), "{} holds, but really lost {} requests", rollout.name, rollout.real.lost);
    }
}

#[test]
fn rollouts_that_really_lost_nothing_raise_few_false_alarms() {
    let mut alarms = Vec::new();
    for rollout in recorded() {
        if rollout.real.lost == 0 && !rollout.holds() {
            alarms.push(rollout.name);
        }
    }
    assert!(alarms.len() <= MAX_FALSE_ALARMS, "these really lost nothing, but do not hold: {alarms:?}");
}
