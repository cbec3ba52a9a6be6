//! Tests what the readers of cluster definitions keep, merge and name as not used.

use rollproof::Verdict::{self, Holds, Refuted, Undecided};

use super::plans::eks;
use super::*;
use crate::common::{assert_contains, by_tier};

const LARGE: &str = "resources: {requests: {cpu: 1200m}}";
const APART: &str = "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: \
    [{labelSelector: {matchLabels: {app: web}}, topologyKey: kubernetes.io/hostname}]}}";

fn eksctl(fields: &str) -> String {
    format!("{{apiVersion: eksctl.io/v1alpha5, kind: ClusterConfig, metadata: {{name: shop}}, {fields}}}")
}

fn kubeadm(fields: &str) -> String {
    format!("{{apiVersion: kubeadm.k8s.io/v1beta4, kind: ClusterConfiguration, kubernetesVersion: v1.32.5, {fields}}}")
}

fn nodes(count: u32, label: &str, info: &str) -> String {
    let node = |number| {
        format!(
            "---\n{{apiVersion: v1, kind: Node, metadata: {{name: n{number}, labels: {{{label}}}}}, status: \
             {{allocatable: {{cpu: '4', memory: 14Gi}}, nodeInfo: {{kubeletVersion: v1.34.1, {info}}}}}}}\n"
        )
    };
    (0..count).map(node).collect()
}

/// Imports `yaml` with these facts. Returns the scenario and the `Debug` output of the whole import.
fn imported(yaml: &str, facts: &str) -> (Value, String) {
    let input = InputFiles::of_text("cluster.yaml", yaml).and_then(|input| input.with_facts("facts.toml", facts));
    let imported =
        import(&input.expect("valid files"), &ImportOptions::default()).unwrap_or_else(|error| panic!("{error}"));
    (toml::from_str(&imported.scenario).expect("TOML"), format!("{imported:?}"))
}

fn first_pool(yaml: &str) -> Value {
    imported(yaml, "").0["node_pool"][0].clone()
}

fn large_web() -> String {
    web_yaml(8, true, "").replace("image: nginx,", &format!("image: nginx, {LARGE},"))
}

fn verdict(resources: &[Value], manifests: &str) -> Verdict {
    search(&state_json(resources).to_string(), manifests, &[]).verdict
}

fn small_gke(cluster: Value, pool: Value) -> [Value; 2] {
    let mut resources = [
        terraform_resource_json("google_container_cluster.a", cluster),
        terraform_resource_json("google_container_node_pool.a", pool),
    ];
    resources[0]["values"]["location"] = json!("europe-west1");
    resources[0]["values"]["remove_default_node_pool"] = json!(true);
    let values = &mut resources[1]["values"];
    values["name"] = json!("main");
    values["node_config"] = json!([{ "machine_type": "e2-standard-2" }]);
    resources
}

#[test]
fn the_subnets_of_an_eksctl_vpc_give_the_zones() {
    let vpc = "vpc: {subnets: {private: {eu-west-1a: {id: a}, eu-west-1b: {id: b}}}}";
    let pool = first_pool(&eksctl(&format!("{vpc}, managedNodeGroups: [{{name: a, privateNetworking: true}}]")));
    assert_eq!(pool["zone_names"], json!(["eu-west-1a", "eu-west-1b"]));
}

#[test]
fn a_field_of_a_node_status_is_not_typed_by_its_name() {
    assert_eq!(first_pool(&nodes(2, "", "swap: {capacity: 2147483648}"))["count"], 2);
}

#[test]
fn a_recorded_size_is_never_below_the_minimum() {
    let pool = json!({ "node_count": 0, "autoscaling": [{ "total_min_node_count": 1, "total_max_node_count": 1 }] });
    assert_imports(&state_json(&small_gke(json!({}), pool)), &["name = \"main\"", "count = 1"]);
}

#[test]
fn a_pool_outside_the_targets_of_a_plan_remains() {
    let before = eks("1.35", &["1.34", "1.34"]);
    let mut plan = plan_json(&before, &eks("1.35", &["1.35"]));
    plan["resource_changes"] = json!([{ "address": before[1]["address"], "change": { "actions": ["update"] } }]);
    let untargeted = format!("name = {}", before[2]["values"]["node_group_name"]);
    assert!(!assert_imports(&plan, &[&untargeted]).contains("[[gap]]"));
}

#[test]
fn a_fact_that_contradicts_the_setting_of_a_pool_is_a_gap() {
    let cluster = eksctl("managedNodeGroups: [{name: a, desiredCapacity: 6, updateConfig: {maxUnavailable: 6}}]");
    let facts = "[pool.a]\nstrategy = { name = \"eks-managed\", max_unavailable = 1 }\n";
    let (scenario, output) = imported(&cluster, facts);
    assert_contains(&output, "facts:pool");
    assert_eq!(scenario["strategy"]["max_unavailable"], 6, "{output}");
}

#[test]
fn a_flag_that_the_target_version_lacks_is_a_problem_of_its_component_only() {
    for (component, is_problem) in [("apiServer", true), ("controllerManager", false)] {
        let config = kubeadm(&format!("{component}: {{extraArgs: [{{name: cloud-provider, value: external}}]}}"));
        let (_, output) = imported(&config, "");
        assert_eq!(output.contains("does not start with that flag from 1.33"), is_problem, "{output}");
    }
}

#[test]
fn kubeadm_has_one_control_plane_node_without_an_endpoint() {
    for (fields, nodes) in [("", 1), ("controlPlaneEndpoint: api:6443", 3)] {
        assert_eq!(imported(&kubeadm(fields), "").0["cluster"]["control_plane"]["replicas"], nodes);
    }
}

#[test]
fn an_instance_selector_gives_the_size_of_a_node() {
    for memory in ["4", "4GiB", "4096Mi"] {
        let group = format!("{{name: a, instanceSelector: {{vCPUs: 2, memory: {memory}}}}}");
        let pool = first_pool(&eksctl(&format!("managedNodeGroups: [{group}]")));
        assert_eq!((&pool["cpu"], &pool["memory"]), (&json!(1900), &json!(3687)));
    }
}

#[test]
fn karpenter_launches_a_node_with_any_value_that_its_node_pool_lists() {
    let node_pool = "{apiVersion: karpenter.sh/v1, kind: NodePool, metadata: {name: default}, spec: {template: {spec: \
        {requirements: [{key: kubernetes.io/arch, operator: In, values: [amd64, arm64]}]}}}}";
    let nodes = nodes(3, "karpenter.sh/nodepool: default, kubernetes.io/arch: amd64", "");
    for (architecture, runs) in [("arm64", true), ("s390x", false)] {
        let web = web_yaml(2, true, &format!("nodeSelector: {{kubernetes.io/arch: {architecture}}}"));
        let (scenario, _) = imported(&format!("{web}{nodes}---\n{node_pool}"), "");
        assert_eq!(scenario["app"]["web"]["node_selector"] == json!([]), runs);
    }
}

#[test]
fn an_unknown_field_of_a_definition_is_listed() {
    let config = eksctl("newFeature: true, managedNodeGroups: [{name: a, otherFeature: 1, volumeSize: 20}]");
    let (_, output) = imported(&config, "");
    assert!(output.contains("newFeature") && output.contains("otherFeature"), "{output}");
    assert!(!output.contains("volumeSize"), "{output}");
    let mut resources = eks("1.34", &["1.34"]);
    resources[1]["values"]["new_feature"] = json!(SENSITIVE_TEST_VALUE);
    assert!(!assert_imports(&state_json(&resources), &["new_feature"]).contains(SENSITIVE_TEST_VALUE));
}

#[test]
fn the_settings_of_the_scheduler_are_listed() {
    let packing = "kubeSchedulerConfig: {nodeResourcesFit: {scoringStrategy: {type: MostAllocated}}}";
    assert_contains(&imported(&eksctl(packing), "").1, "kubeSchedulerConfig of ClusterConfig");
    let kops = "{apiVersion: kops.k8s.io/v1alpha2, kind: Cluster, metadata: {name: shop}, spec: {kubeScheduler: \
                {logLevel: 2, usePolicyConfigMap: true, leaderElection: {leaderElectLeaseDuration: 60s}}}}";
    let (_, output) = imported(kops, "");
    assert_contains(&output, "kubeScheduler.leaderElection and kubeScheduler.usePolicyConfigMap of Cluster");
}

#[test]
fn a_pool_beyond_the_limit_of_nodes_is_refused() {
    let config = eksctl("managedNodeGroups: [{name: a, desiredCapacity: 90000}]");
    let files = InputFiles::of_text("cluster.yaml", &config).expect("YAML");
    let error = import(&files, &ImportOptions::default()).expect_err("too many nodes");
    assert_contains(&error.to_string(), "the limit is 10000");
}

#[test]
fn karpenter_keeps_working_beside_a_runbook() {
    let verdict = |label, runbook| {
        let input = format!("{}{}", web_yaml(3, true, APART), nodes(3, label, ""));
        let options = ImportOptions { to: Some("1.34.1".to_owned()), ..ImportOptions::default() };
        let scenario = crate::common::import_with_options(&input, &options).scenario;
        let scenario = crate::common::trusting(parse("imported.toml", &scenario, &["accept=['unread:NodePool']"]));
        scenario
            .with_runbook("a.sh", runbook)
            .expect("a runbook")
            .search_runs(by_tier(4, 200))
            .expect("the search ends")
            .verdict
    };
    let restart = "kubectl rollout restart deployment/web\nkubectl rollout status deployment/web --timeout=15m\n";
    assert_eq!(verdict("karpenter.sh/nodepool: default", restart), Holds);
    assert_eq!(verdict("eks.amazonaws.com/nodegroup: default", restart), Refuted);
    assert_eq!(verdict("karpenter.sh/nodepool: default", "kubectl delete node n1\nsleep 10m\n"), Undecided);
}

#[test]
fn a_runbook_that_stops_the_node_autoscaler_has_a_gap() {
    let pod =
        "{metadata: {labels: {app: k}}, spec: {containers: [{name: k, image: example.test/karpenter/controller}]}}";
    let controller = format!(
        "---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: karpenter}}, \
         spec: {{replicas: 2, selector: {{matchLabels: {{app: k}}}}, template: {pod}}}}}\n"
    );
    let input = web_yaml(3, true, APART) + &nodes(3, "karpenter.sh/nodepool: default", "") + &controller;
    let dir = crate::common::TestDir::with_files(&[("cluster.yaml", &input)]);
    let options = rollproof::ImportOptions { to: Some("1.34.1".to_owned()), ..Default::default() };
    let scenario =
        crate::common::trusting(rollproof::Scenario::from_manifests(&[dir.path()], &options).expect("an import"));
    let scenario = scenario.accepting(&["unread:NodePool".to_owned()]).expect("a gap");
    for (count, verdict) in [(0, Undecided), (1, Holds)] {
        let scale = "kubectl scale deployment karpenter --replicas";
        let runbook = format!("{scale}={count}\nsleep 1m\n{scale}=2\nsleep 1m\n");
        let outcome = scenario.with_runbook("a.sh", &runbook).expect("a runbook").search_runs(2);
        assert_eq!(outcome.expect("the search ends").verdict, verdict, "{count} replicas");
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_selector_that_no_defined_pool_satisfies_is_a_gap() {
        let selecting =
            |label| verdict(&eks("1.34", &["1.34"]), &web_yaml(2, true, &format!("nodeSelector: {{{label}}}")));
        assert_eq!(selecting("karpenter.sh/nodepool: apps"), Undecided);
        assert_eq!(selecting("kubernetes.io/os: linux"), Holds);
    }

    #[test]
    fn a_launch_template_hides_the_size_of_a_node() {
        let group = |fields| eksctl(&format!("managedNodeGroups: [{{name: a, desiredCapacity: 4, {fields}}}]"));
        let web = large_web().replace("1200m", "3");
        let verdict = |fields| {
            let scenario = crate::common::import_yaml_text(&format!("{web}---\n{}", group(fields))).scenario;
            parse("imported.toml", &scenario, &[]).search().expect("the search ends").verdict
        };
        assert_eq!(verdict(""), Refuted);
        assert_ne!(verdict("launchTemplate: {id: lt-1}"), Refuted);
    }

    #[test]
    fn only_pods_that_select_arm_run_on_the_arm_nodes_of_gke() {
        let mut resources = small_gke(json!({}), json!({ "node_count": 1 })).to_vec();
        let arm = json!({ "name": "arm", "node_count": 2, "node_config": [{ "machine_type": "t2a-standard-8" }] });
        resources.push(terraform_resource_json("google_container_node_pool.arm", arm));
        assert_eq!(verdict(&resources, &large_web()), Refuted);
        let selecting =
            large_web().replace("spec: {containers", "spec: {nodeSelector: {kubernetes.io/arch: arm64}, containers");
        assert_eq!(verdict(&resources, &selecting), Holds);
    }

    #[test]
    fn pods_that_outgrow_the_nodes_refute_only_a_cluster_without_a_source_of_nodes() {
        let fixed = json!({ "node_count": 1 });
        let growing = json!({ "node_count": 1, "autoscaling": [{ "min_node_count": 1, "max_node_count": 5 }] });
        let provisioning = json!({ "cluster_autoscaling": [{ "enabled": true }] });
        assert_eq!(verdict(&small_gke(json!({}), fixed.clone()), &large_web()), Refuted);
        assert_eq!(verdict(&small_gke(json!({}), growing), &large_web()), Holds);
        assert_eq!(verdict(&small_gke(provisioning, fixed), &large_web()), Undecided);
    }

    #[test]
    fn a_pool_that_a_plan_creates_is_not_drained() {
        let mut after = eks("1.35", &["1.34", "1.35"]);
        after[2]["values"]["scaling_config"] = json!([{ "desired_size": 3 }]);
        let mut plan = plan_json(&eks("1.34", &["1.34"]), &after);
        plan["resource_changes"] = json!([{ "address": after[2]["address"], "change": { "actions": ["create"] } }]);
        let stuck = web_yaml(6, true, "").replace("maxUnavailable: 1", "maxUnavailable: 0");
        assert_ne!(search(&plan.to_string(), &stuck, &[]).verdict, Refuted);
    }
}
