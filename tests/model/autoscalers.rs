//! An autoscaler follows the request rates that the user states, and never those that the import assumes.

use rollproof::internals::import::import;
use rollproof::internals::{Fact, InputFiles, scenario};
use rollproof::{ImportOptions, ProveOptions, Scenario, Verdict};

use crate::common::{exec_options, parse, prove, run, trace_of};

/// One pod of `api` reaches 25% of its CPU request at 5 requests per second, which is half the assumed rate.
const API: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      containers:
      - name: api
        image: shop/api
        readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 5}
        lifecycle: {preStop: {sleep: {seconds: 15}}}
        resources: {requests: {cpu: 100m}}
---
{apiVersion: v1, kind: Service, metadata: {name: api}, spec: {selector: {app: api}, ports: [{port: 80}]}}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: api},
 spec: {minAvailable: 1, selector: {matchLabels: {app: api}}}}
---
";
const HPA: &str = "{apiVersion: autoscaling/v1, kind: HorizontalPodAutoscaler, metadata: {name: api},
 spec: {scaleTargetRef: {kind: Deployment, name: api}, maxReplicas: 9, targetCPUUtilizationPercentage: 25}}";
const KEDA: &str = "{apiVersion: keda.sh/v1alpha1, kind: ScaledObject, metadata: {name: api},
 spec: {scaleTargetRef: {name: api}, triggers: [{type: cpu, metricType: Utilization, metadata: {value: '25'}}]}}";
/// Overrides for a run without an upgrade that outlasts the scale-down stabilization window.
const IDLE: [&str; 2] = ["strategy={name='none'}", "limits={horizon='10m', tail='10m'}"];

fn imported(autoscaler: &str, facts: &str) -> String {
    let files = InputFiles::of_text("api.yaml", &format!("{API}{autoscaler}"));
    let files = files.and_then(|files| files.with_facts("facts.toml", facts)).expect("the input is readable");
    import(&files, &ImportOptions::default()).expect("the manifests are valid").scenario
}

fn idle(text: &str, overrides: &[&str]) -> Scenario {
    parse("api.toml", text, &[&IDLE, overrides].concat())
}

/// The replica count that the autoscaler last set, if it ever scaled.
fn scaled_to(scenario: &Scenario) -> Option<u32> {
    trace_of(scenario, 1).records.iter().rev().find_map(|record| {
        let Fact::AppScaled { replicas, .. } = record.fact else { return None };
        Some(replicas)
    })
}

#[test]
fn an_assumed_rate_does_not_hide_a_drain_that_blocks_at_the_minimum() {
    for autoscaler in [HPA, KEDA] {
        let scenario = parse("api.toml", &imported(autoscaler, ""), &[]);
        for text in [&scenario::document(&scenario), scenario::resolved(&scenario)] {
            assert_eq!(run(&parse("saved.toml", text, &[]), 1).verdict, Verdict::Refuted, "{autoscaler}");
        }
    }
}

#[test]
fn a_stated_rate_scales_even_if_it_equals_the_assumed_one() {
    let text = imported(HPA, "");
    assert_eq!(scaled_to(&idle(&text, &[])), None);
    assert_eq!(scaled_to(&idle(&text, &["app.api.traffic.users.rps=10"])), Some(2));
    assert_eq!(scaled_to(&idle(&imported(HPA, "[workload.'default/api']\nrps = 10"), &[])), Some(2));
    assert_eq!(scaled_to(&idle(&text.replacen("rps = 10", "rps = 15", 1), &[])), Some(3));
    assert_eq!(scaled_to(&idle(&text, &["app.api.traffic.users.steps=[{at='1m', rps=20}]"])), Some(4));
    let load = scenario::scaled_load_overrides(&idle(&text, &[]), 2.0);
    assert_eq!(scaled_to(&idle(&text, &[&load[0]])), Some(4));
}

#[test]
fn a_partly_stated_load_scales_up_but_not_below_the_initial_size() {
    let text = imported(HPA, "");
    let batch = "app.api.traffic.batch={from='pool:clients', rps=15}";
    assert_eq!(scaled_to(&idle(&text, &[batch])), Some(3));
    assert_eq!(scaled_to(&idle(&text, &["app.api.replicas=6"])), None);
    assert_eq!(scaled_to(&idle(&text, &["app.api.replicas=6", batch])), None);
    assert_eq!(scaled_to(&idle(&text, &["app.api.replicas=6", batch, "app.api.traffic.users.rps=5"])), Some(4));
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_counterexample_still_blocks_when_it_is_replayed() {
        let options = ProveOptions::default().faults(0).bound(0.5).static_checks(false);
        let proof = prove(&parse("api.toml", &imported(HPA, ""), &[]), &options, &mut exec_options(1));
        let found = proof.expect("the proof runs").counterexample.expect("the drain blocks");
        let replay = parse("replay.toml", &found.scenario, &[]);
        assert_eq!((run(&replay, found.seed).verdict, scaled_to(&replay)), (Verdict::Refuted, None));
    }
}
