//! Reads the drains that a suite of `.ci/conformance` recorded with real kubelets.

use rollproof::internals::InputFiles;
use rollproof::{ImportOptions, Scenario};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::common::repository_root;

#[derive(Deserialize)]
pub struct Drain<R> {
    pub name: String,
    manifests: Vec<Value>,
    facts: String,
    /// The overrides that give the real placement and the start of the drain.
    pub set: Vec<String>,
    /// Its first command is the drain.
    pub runbook: String,
    /// What the suite measured.
    pub real: R,
}

impl<R> Drain<R> {
    pub fn scenario(&self) -> Scenario {
        let list = json!({ "apiVersion": "v1", "kind": "List", "items": self.manifests }).to_string();
        let input = InputFiles::of_text("manifests.json", &list).expect("manifests");
        let input = input.with_facts("facts.toml", &self.facts).expect("facts");
        let text = rollproof::internals::import::import(&input, &ImportOptions::default()).expect("an import").scenario;
        let cluster =
            rollproof::internals::scenario::parse("recorded.toml", &text, &self.set, None).expect("a scenario");
        cluster.with_runbook("runbook.sh", &self.runbook).expect("a runbook")
    }
}

pub fn read<R: DeserializeOwned>(suite: &str, file: &str) -> Vec<Drain<R>> {
    let path = repository_root().join("tests/conformance/recorded").join(suite).join(file);
    let text = std::fs::read_to_string(path).expect("the recording");
    text.lines().map(|line| serde_json::from_str(line).expect("a drain")).collect()
}
