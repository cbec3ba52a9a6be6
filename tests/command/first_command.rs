//! What a user types or passes first: versions, names of tools, and a cluster's own definition.

use crate::common::servers::Server;
use crate::common::{TestDir, flow_style_manifest};

fn object(api_version: &str, kind: &str, name: &str, spec: &str) -> String {
    flow_style_manifest(api_version, kind, &format!("name: {name}"), &format!("spec: {{{spec}}}"))
}

fn with_server(objects: &str) -> TestDir {
    TestDir::with_files(&[("all/web.yaml", &Server::sound("web").yaml()), ("all/cluster.yaml", objects)])
}

fn kops(version: &str) -> String {
    object("kops.k8s.io/v1alpha2", "Cluster", "demo", &format!("kubernetesVersion: {version}"))
        + &object("kops.k8s.io/v1alpha2", "InstanceGroup", "masters", "role: Master, minSize: 3, maxSize: 3")
        + &object("kops.k8s.io/v1alpha2", "InstanceGroup", "nodes", "role: Node, minSize: 3, maxSize: 3")
}

#[test]
fn the_change_that_performs_the_upgrade_passes_the_gate() {
    let dir = with_server(&kops("1.35.2"));
    let gate = "run all --to 1.36 --seed 1 --no-out --baseline known.json";
    dir.run(&format!("{gate} --update-baseline")).assert_code(0);
    dir.write("all/cluster.yaml", kops("1.36.1"));
    dir.run(gate).assert_code(0).assert_says("already has 1.36.1");
}

#[test]
fn a_target_without_a_patch_release_is_no_downgrade_within_its_minor_version() {
    let dir = with_server(&kops("1.36.1"));
    dir.run("import all --to 1.36").assert_stdout_has("from = \"1.35.0\"").assert_stdout_has("to = \"1.36.1\"");
    dir.run("check all --from 1.36.1 --to 1.36").assert_says("only replaces the node image");
    dir.run("check all --to 1.36.0").assert_error(2, "cannot downgrade");
    dir.run("check all --to 1.35").assert_error(2, "cannot downgrade");
    dir.write("all/rollproof-facts.toml", "[cluster]\nversion = { from = \"1.35.2\", to = \"1.36\" }\n");
    let imported = dir.run("import all").assert_stdout_has("from = \"1.35.2\"").assert_stdout_has("to = \"1.36.1\"");
    assert!(!imported.stdout.contains("[[gap]]"), "{}", imported.stdout);
}

#[test]
fn a_version_that_lost_its_final_zero_is_refused() {
    let dir = with_server(&kops("1.35.2"));
    for line in ["run all --to 1.4", "import all --from 1.3", "check no-prestop --to 1.4"] {
        dir.run(line).assert_code(2).assert_says("quote it in YAML");
    }
}

#[test]
fn a_product_without_its_own_strategy_gets_the_nearest() {
    let dir = with_server(&kops("1.35.2"));
    for (name, advice) in [("k3s", "`system-upgrade-controller`"), ("RKE2", "`rancher`"), ("oke", "`gke-surge`")] {
        dir.run(&format!("run all --strategy {name}")).assert_code(2).assert_says(advice);
        dir.run(&format!("import all --strategy {name}")).assert_code(2).assert_says(advice);
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn all_vertical_pod_autoscalers_share_one_line() {
        let spec = "spec: {targetRef: {kind: Deployment, name: web}, updatePolicy: {updateMode: Recreate}}";
        let metadata = |name| format!("name: {name}, namespace: shop");
        let autoscaler =
            |name| flow_style_manifest("autoscaling.k8s.io/v1", "VerticalPodAutoscaler", &metadata(name), spec);
        let dir = with_server(&["a", "b", "c", "d", "e"].map(autoscaler).concat());
        let output = dir.run("run all --seed 1 --no-out --accept assumed").assert_code(3);
        assert_eq!(output.stdout.matches("GAP").count(), 1, "{}", output.stdout);
        output
            .assert_says("5 VerticalPodAutoscalers are not simulated")
            .assert_says("--accept kind:VerticalPodAutoscaler");
        dir.run("run all --seed 1 --no-out --accept assumed --accept kind:VerticalPodAutoscaler").assert_code(0);
    }
}
