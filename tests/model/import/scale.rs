//! Tests of what large clusters need: indexed lookups, the size limit and the controller manager's limits.

use super::{deployment_yaml, import_yaml_text, scenario_value};
use rollproof::ImportOptions;
use rollproof::internals::import::import;
use rollproof::internals::{InputFiles, MAX_APPS};

fn imported_controller_rate_limit(input: &str, key: &str) -> Option<String> {
    let found = import_yaml_text(&format!("{input}{}", deployment_yaml("", "")));
    scenario_value(&found, "[cluster]", &format!("control_plane.controllers.{key}"))
}

fn static_pod_manifest(name: &str, flags: &str) -> String {
    format!(
        "---\napiVersion: v1\nkind: Pod\nmetadata: {{name: {name}-m1, namespace: kube-system, annotations: \
         {{kubernetes.io/config.mirror: x}}}}\nspec: {{containers: [{{name: {name}, command: [{name}, {flags}]}}]}}\n"
    )
}

#[test]
fn rate_limits_are_read_from_the_controller_manager_only() {
    let scheduler = static_pod_manifest("kube-scheduler", "--kube-api-qps=7");
    let manager = static_pod_manifest("kube-controller-manager", "--kube-api-qps=100.5, --concurrent-job-syncs, '20'");
    assert_eq!(imported_controller_rate_limit(&scheduler, "kube_api_qps"), None);
    assert_eq!(
        imported_controller_rate_limit(&format!("{scheduler}{manager}"), "kube_api_qps").as_deref(),
        Some("100")
    );
    assert_eq!(imported_controller_rate_limit(&manager, "concurrent_job_syncs").as_deref(), Some("20"));
}

#[test]
fn rate_limits_are_read_from_kubeadm_and_kops() {
    let kubeadm = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.33.1\n\
                   controllerManager: {extraArgs: [{name: kube-api-burst, value: '300'}]}\n";
    assert_eq!(imported_controller_rate_limit(kubeadm, "kube_api_burst").as_deref(), Some("300"));
    let kops = "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: prod}\nspec:\n  kubernetesVersion: \
                1.33.1\n  kubeControllerManager: {kubeAPIQPS: '80', concurrentReplicasetSyncs: 25}\n";
    assert_eq!(imported_controller_rate_limit(kops, "kube_api_qps").as_deref(), Some("80"));
    assert_eq!(imported_controller_rate_limit(kops, "concurrent_replicaset_syncs").as_deref(), Some("25"));
}

#[test]
fn the_leader_election_of_kops_is_read() {
    let kops = "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: prod}\nspec:\n  \
                kubeControllerManager: {leaderElection: {leaderElect: true, leaderElectLeaseDuration: 2m0s, \
                leaderElectRenewDeadlineDuration: 100s, leaderElectRetryPeriod: 20s}}\n";
    for (key, value) in [("lease_duration", "2m0s"), ("renew_deadline", "100s"), ("retry_period", "20s")] {
        let found = imported_controller_rate_limit(kops, key);
        assert!(found.as_ref().is_some_and(|it| it.contains(value)), "{key}: {found:?}");
    }
}

#[test]
fn an_unsupported_rate_limit_is_reported() {
    let found = import_yaml_text(
        &(static_pod_manifest("kube-controller-manager", "--kube-api-qps=-1") + &deployment_yaml("", "")),
    );
    assert!(found.scenario.contains("not simulated: --kube-api-qps"), "{}", found.scenario);
}

#[test]
fn a_caller_is_linked_to_the_service_in_the_namespace_named_in_its_address() {
    let workload = |name: &str, namespace: &str, address: &str| {
        let metadata = format!("metadata: {{name: {name}, namespace: {namespace}}}");
        format!(
            "---\napiVersion: apps/v1\nkind: Deployment\n{metadata}\nspec: {{selector: {{matchLabels: {{app: {name}}}}}, \
             template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{name: c, image: c, args: \
             ['{address}']}}]}}}}}}\n---\napiVersion: v1\nkind: Service\n{metadata}\n\
             spec: {{selector: {{app: {name}}}, ports: [{{port: 80}}]}}\n"
        )
    };
    let input = [workload("api", "team1", ""), workload("api", "team10", ""), workload("web", "shop", "api.team10:80")];
    let found = import_yaml_text(&input.concat());
    assert!(scenario_value(&found, "[app.team10-api]", "traffic.web").is_some(), "{}", found.scenario);
    assert_eq!(scenario_value(&found, "[app.api]", "traffic.web"), None);
}

#[test]
fn a_pool_of_unknown_size_has_a_node_for_each_of_10_000_pods_with_a_host_port() {
    let edge = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: edge}\nspec: {replicas: 10000, template: {spec: \
                {containers: [{name: edge, ports: [{containerPort: 80, hostPort: 80}]}]}}}\n";
    assert_eq!(scenario_value(&import_yaml_text(edge), "[[node_pool]]", "count").as_deref(), Some("10001"));
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn too_many_workloads_are_refused_with_one_message() {
        let item = |index| {
            let spec = r#"{"selector":{},"template":{"spec":{"containers":[{"name":"c"}]}}}"#;
            format!(r#"{{"apiVersion":"apps/v1","kind":"Deployment","metadata":{{"name":"a{index}"}},"spec":{spec}}}"#)
        };
        let items: Vec<String> = (0..=MAX_APPS as usize).map(item).collect();
        let text = format!(r#"{{"apiVersion":"v1","kind":"List","items":[{}]}}"#, items.join(",\n"));
        let files = InputFiles::of_text("all.json", &text).expect("the JSON is valid");
        let refused = import(&files, &ImportOptions::default()).expect_err("there are too many workloads");
        assert_eq!(refused.messages.len(), 1);
        assert!(refused.to_string().contains("25001 workloads, but the limit is 25000"), "{refused}");
    }
}
