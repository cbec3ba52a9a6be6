//! Rules of providers, and guesses, that hold for every form of the input.

use rollproof::results::Severity;
use rollproof::{Outcome, Verdict};

use super::{assumed_ids, import, pdb, service, workload};
use crate::common::{assert_contains, flow_style_manifest};

const NODES: &str = "[pool.workers]\ncount = 3\n";

/// A sound server with further fields of its pod.
fn web(replicas: u32, fields: &str) -> String {
    let container = "{name: main, image: example.com/web:1, readinessProbe: {httpGet: {port: 8080}}, \
                     lifecycle: {preStop: {sleep: {seconds: 10}}}}";
    let pod = format!("{fields} containers: [{container}]");
    workload("Deployment", "web", replicas, &pod) + &service("web") + &pdb("web", "maxUnavailable: 1")
}

fn run(yaml: &str, strategy: &str) -> Outcome {
    import(yaml, NODES, strategy, &[]).run(1).expect("a run")
}

#[test]
fn eks_minimal_leaves_an_evicted_pod_no_node() {
    assert_eq!(run(&web(6, ""), "eks-managed-minimal").findings[0].severity, Severity::Blocks);
    assert_eq!(run(&web(6, ""), "eks-managed").verdict, Verdict::Holds);
}

#[test]
fn aks_rejects_a_closed_pdb_that_selects_no_pod() {
    let yaml = web(2, "") + &pdb("batch", "maxUnavailable: 0");
    let outcome = run(&yaml, "aks-rolling");
    assert_eq!(outcome.findings[0].cause, "pdb-check-failed");
    let blocker = outcome.upgrade.blocker.unwrap();
    assert!(blocker.contains("batch has maxUnavailable = 0") && !blocker.contains("node group"), "{blocker}");
    assert_eq!(run(&yaml, "eks-managed").upgrade.blocker, None);
}

#[test]
fn a_closed_pdb_outside_the_upgraded_pools_is_a_finding_of_its_workload_on_aks() {
    let yaml = web(2, "nodeSelector: {pool: apps},").replace("maxUnavailable: 1", "maxUnavailable: 0");
    let facts = format!("{NODES}[pool.apps]\ncount = 3\nlabels = {{ pool = \"apps\" }}\n");
    let outcome = import(&yaml, &facts, "aks-rolling", &["node_pool.apps.upgrade=false"]).run(1).expect("a run");
    let finding = &outcome.findings[0];
    assert_eq!((finding.id.as_str(), finding.cause), ("blocks:shop/web", "pdb-allows-none"));
    assert_contains(&finding.fix, "maxUnavailable: 1");
}

#[test]
fn a_missing_claim_of_several_replicas_is_assumed_to_be_shared() {
    let volumes = "volumes: [{name: files, persistentVolumeClaim: {claimName: files}}],";
    let outcome = run(&web(2, volumes), "eks-managed");
    assert_eq!(outcome.verdict, Verdict::Holds);
    assert!(assumed_ids(&outcome).contains(&"shared-claim"));
    let claim = "spec: {accessModes: [ReadWriteOnce]}";
    let claim = flow_style_manifest("v1", "PersistentVolumeClaim", "name: files, namespace: shop", claim);
    assert_eq!(run(&(web(2, volumes) + &claim), "eks-managed").verdict, Verdict::Refuted);
}

#[test]
fn the_name_of_a_route_or_an_api_suggests_no_pods() {
    let route = "spec: {routes: [{services: [{name: web, port: 8080}]}]}";
    for (api, kind, spec) in
        [("projectcontour.io/v1", "HTTPProxy", route), ("apigateway.cloud.test/v1", "Api", "spec: {}")]
    {
        let object = flow_style_manifest(api, kind, "name: shop, namespace: shop", spec);
        assert_eq!(run(&(web(2, "") + &object), "eks-managed").verdict, Verdict::Holds, "{kind}");
    }
}

#[test]
fn a_claim_of_two_deployments_is_a_gap_if_only_one_node_can_attach_it() {
    let volumes = "volumes: [{name: files, persistentVolumeClaim: {claimName: files}}],";
    let pod = format!("{volumes} containers: [{{name: main}}]");
    let yaml = workload("Deployment", "a", 1, &pod) + &workload("Deployment", "b", 1, &pod);
    for (mode, verdict) in [("ReadWriteOnce", Verdict::Undecided), ("ReadWriteMany", Verdict::Holds)] {
        let spec = format!("spec: {{accessModes: [{mode}]}}");
        let claim = flow_style_manifest("v1", "PersistentVolumeClaim", "name: files, namespace: shop", &spec);
        assert_eq!(run(&(yaml.clone() + &claim), "kubeadm").verdict, verdict, "{mode}");
    }
    assert_eq!(assumed_ids(&run(&yaml, "kubeadm")), ["plane-count", "common-claim"]);
}
