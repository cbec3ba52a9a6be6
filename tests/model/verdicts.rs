//! Pairs of plans of which one holds, and the other differs in a single detail that must change the verdict.

use rollproof::{Outcome, ProveOptions, Verdict};

use crate::common::{assert_contains, flow_style_manifest, import_yaml_text, load, parse, run};

const CLUSTER: &str = r#"
schema = 1
cluster.version = { from = "1.34.0", to = "1.35.0" }
node_pool = [{ name = "workers", count = 3 }]
strategy.name = "kubeadm"
"#;

/// Upgrades a Deployment `shop/web` that has no clients. `pod` holds more fields of its pods, and `others` more
/// manifests.
fn upgrade(pod: &str, others: &str) -> Outcome {
    let spec = format!(
        "spec: {{replicas: 2, selector: {{matchLabels: {{app: web}}}}, template: {{metadata: {{labels: {{app: web}}}}, \
         spec: {{{pod} containers: [{{name: web, image: web}}]}}}}}}"
    );
    let yaml = flow_style_manifest("apps/v1", "Deployment", "name: web, namespace: shop", &spec) + others;
    parse(
        "web.toml",
        &import_yaml_text(&yaml).scenario,
        &["strategy={name = \"kubeadm\"}", "cluster.control_plane.replicas=3"],
    )
    .run(1)
    .expect("a run")
}

fn causes(outcome: &Outcome) -> Vec<&str> {
    outcome.findings.iter().map(|finding| finding.cause).collect()
}

fn short_proof() -> ProveOptions {
    ProveOptions::default().faults(0).seeds(8).bound(0.8)
}

#[test]
fn a_second_pdb_on_the_same_pods_blocks_the_drain() {
    let pdb = |name: &str| {
        let spec = "spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}";
        flow_style_manifest("policy/v1", "PodDisruptionBudget", &format!("name: {name}, namespace: shop"), spec)
    };
    assert_eq!(upgrade("", &pdb("a")).verdict, Verdict::Holds);
    let outcome = upgrade("", &(pdb("a") + &pdb("b")));
    assert_eq!((outcome.verdict, causes(&outcome)), (Verdict::Refuted, vec!["pdb-overlap"]));
}

#[test]
fn a_pod_that_pod_security_would_reject_refutes_the_plan() {
    let enforcing = |level: &str| {
        let metadata = format!("name: shop, labels: {{pod-security.kubernetes.io/enforce: {level}}}");
        upgrade("hostPID: true,", &flow_style_manifest("v1", "Namespace", &metadata, "spec: {}"))
    };
    assert_eq!(enforcing("privileged").verdict, Verdict::Holds);
    let outcome = enforcing("baseline");
    assert_eq!((outcome.verdict, causes(&outcome)), (Verdict::Refuted, vec!["pod-security"]));
}

#[test]
fn a_proof_whose_runs_reach_a_simulation_limit_is_undecided() {
    let prove = |overrides| parse("plan.toml", CLUSTER, overrides).prove(&short_proof()).expect("a proof");
    assert_eq!(prove(&[]).verdict, Verdict::Holds);
    let proof = prove(&["limits.horizon=1m"]);
    assert_eq!(proof.verdict, Verdict::Undecided);
    assert_contains(&proof.undecided[0], "hit a simulation limit");
}

#[test]
fn a_proof_with_a_gap_is_undecided_until_the_gap_is_accepted() {
    let gap = r#"gap = [{ id = "unrendered", message = "the overlay was not rendered", fix = "render it" }]"#;
    let scenario =
        parse("plan.toml", &format!("{CLUSTER}{gap}"), &["strategy.name=none", "cluster.version.to='1.34.0'"]);
    assert_eq!(scenario.prove(&short_proof()).expect("a proof").verdict, Verdict::Undecided);
    let accepted = scenario.accepting(&["unrendered".to_owned()]).expect("a known id");
    assert_eq!(accepted.prove(&short_proof()).expect("a proof").verdict, Verdict::Holds);
}

#[test]
fn an_application_that_loses_quorum_refutes_the_plan_even_if_lost_requests_are_allowed() {
    let allowing = |breaks: u32| run(&load("measured/etcdset", &[&format!("objective.quorum_breaks={breaks}")]), 1);
    assert_eq!(allowing(1).verdict, Verdict::Holds);
    let outcome = allowing(0);
    let violated: Vec<_> = outcome.reasons.iter().map(|reason| reason.invariant.as_str()).collect();
    assert_eq!((outcome.verdict, violated), (Verdict::Refuted, vec!["app-quorum"]));
}

#[test]
fn the_version_skew_of_kubespray_is_blamed_on_the_tool() {
    let outcome = parse("plan.toml", CLUSTER, &["strategy.name=\"kubespray\""]).run(1).expect("a run");
    assert_eq!(causes(&outcome), ["version-skew"]);
    let fix = &outcome.findings[0].fix;
    assert_contains(fix, "Kubespray's own order causes this");
    assert_contains(fix, "--accept violation:version-skew");
    assert!(!fix.contains("strategy.hops"), "{fix}");
}
