//! Makes the scenario of a recorded upgrade, in which real kubelets were upgraded in place.

use rollproof::internals::{InputFiles, import, scenario};
use rollproof::{ImportOptions, Scenario};
use serde::Serialize;
use serde_json::json;

/// The real control plane stayed up, as one of three nodes does. The manifests do not say so.
const AVAILABLE_CONTROL_PLANE: &str = "cluster.control_plane.replicas=3";

pub fn recorded_scenario(objects: &[impl Serialize], facts: Option<&str>, overrides: &[String]) -> Scenario {
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": objects }).to_string();
    let mut files = InputFiles::of_text("manifests.json", &list).expect("manifests");
    let mut overrides = overrides.to_vec();
    if let Some(facts) = facts {
        files = files.with_facts("facts.toml", facts).expect("facts");
        overrides.push(AVAILABLE_CONTROL_PLANE.to_owned());
    }
    let options = ImportOptions { to: Some("1.34".into()), ..Default::default() };
    let text = import::import(&files, &options).expect("an import").scenario;
    scenario::parse("recorded.toml", &text, &overrides, Some("kubeadm")).expect("a scenario")
}
