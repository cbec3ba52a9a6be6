//! Inputs that Kubernetes treats alike get the same answer. `THOROUGH=1` tests each law on 200 generated sets.

mod causes;
mod figures;
mod guesses;
mod kinds;
mod passes;
mod pods;
mod providers;
mod services;
mod summaries;

use std::ops::Range;

use rollproof::results::Caveats;
use rollproof::{ImportOptions, Outcome, Scenario};

use crate::common::{TestDir, by_tier, flow_style_manifest, scaled, set_indices, trusting};

/// These include every unfavorable condition.
const RUNS: u64 = by_tier(4, 12);

fn sets(quick: u64) -> Range<u64> {
    set_indices(scaled(quick, 200))
}

/// The scenario of `rollproof run` with this manifest, facts file, strategy and overrides.
fn import_as_is(yaml: &str, facts: &str, strategy: &str, overrides: &[&str]) -> Scenario {
    let dir = TestDir::with_files(&[("apps.yaml", yaml)]);
    if !facts.is_empty() {
        dir.write("rollproof-facts.toml", facts);
    }
    let options = ImportOptions { to: Some("1.35".into()), strategy: Some(strategy.into()), ..Default::default() };
    let scenario = Scenario::from_manifests(&[dir.path()], &options).expect("an import");
    let builder = overrides.iter().fold(scenario.to_builder(), |builder, change| builder.set(change));
    builder.build().expect("a scenario")
}

/// Likewise with `--accept assumed`.
fn import(yaml: &str, facts: &str, strategy: &str, overrides: &[&str]) -> Scenario {
    trusting(import_as_is(yaml, facts, strategy, overrides))
}

fn search(scenario: &Scenario, runs: u64) -> Outcome {
    scenario.search_runs(runs).expect("the search ends")
}

/// A workload in the namespace `shop`, whose pods have the label `app: NAME`.
fn workload(kind: &str, name: &str, replicas: u32, pod: &str) -> String {
    let count = if kind == "DaemonSet" { String::new() } else { format!("replicas: {replicas},") };
    let spec = format!(
        "spec: {{{count} selector: {{matchLabels: {{app: {name}}}}}, \
         template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{{pod}}}}}}}"
    );
    flow_style_manifest("apps/v1", kind, &format!("name: {name}, namespace: shop"), &spec)
}

fn service(name: &str) -> String {
    let spec = format!("spec: {{selector: {{app: {name}}}, ports: [{{port: 8080}}]}}");
    flow_style_manifest("v1", "Service", &format!("name: {name}, namespace: shop"), &spec)
}

fn pdb(name: &str, rule: &str) -> String {
    let spec = format!("spec: {{{rule}, selector: {{matchLabels: {{app: {name}}}}}}}");
    flow_style_manifest("policy/v1", "PodDisruptionBudget", &format!("name: {name}, namespace: shop"), &spec)
}

/// The warning of each assumption that gets an ASSUMED line.
fn assumed(caveats: &Caveats) -> Vec<String> {
    caveats.assumptions.iter().filter_map(|assumption| assumption.warning()).collect()
}

/// The ids of those assumptions.
fn assumed_ids(outcome: &Outcome) -> Vec<&'static str> {
    outcome.caveats.assumptions.iter().filter(|it| it.consequence.is_some()).map(|it| it.id).collect()
}
