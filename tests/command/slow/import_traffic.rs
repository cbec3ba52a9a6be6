//! Tests verdicts on manifests that do not say who calls a workload or which load balancer it uses, so that the import
//! must assume both.

use crate::common::TestDir;

const READINESS_PROBE_YAML: &str = "readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 5},";
const PRESTOP_HOOK_YAML: &str = "lifecycle: {preStop: {exec: {command: [sleep, '10']}}},";

/// Returns the manifests of a Deployment, its Service and its PodDisruptionBudget. `container_fields` is YAML to add to
/// the container.
fn workload_yaml(name: &str, replicas: u32, service_type: &str, container_fields: &str) -> String {
    format!(
        "---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}}}
spec:
  replicas: {replicas}
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec: {{containers: [{{{container_fields} name: main, image: shop/{name}}}]}}
---
apiVersion: v1
kind: Service
metadata: {{name: {name}}}
spec: {{type: {service_type}, selector: {{app: {name}}}, ports: [{{port: 80}}]}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{name: {name}}}
spec: {{maxUnavailable: 1, selector: {{matchLabels: {{app: {name}}}}}}}
"
    )
}

fn assert_exit_code(manifests: &str, strategy: &str, expected: i32) {
    let dir = TestDir::with_files(&[("all.yaml", manifests)]);
    let output = dir.run(&format!("run all.yaml --no-out --to 1.34 --strategy {strategy} --accept assumed"));
    assert_eq!(output.code, Some(expected), "{strategy}: {}", output.text());
}

#[test]
fn an_unidentified_load_balancer_does_not_fail_a_well_configured_workload() {
    for strategy in ["kops", "kubeadm"] {
        assert_exit_code(
            &workload_yaml("web", 3, "LoadBalancer", &format!("{READINESS_PROBE_YAML}{PRESTOP_HOOK_YAML}")),
            strategy,
            0,
        );
    }
}

#[test]
fn an_unidentified_load_balancer_hides_neither_a_missing_hook_nor_a_missing_probe() {
    for container in [READINESS_PROBE_YAML, PRESTOP_HOOK_YAML] {
        assert_exit_code(&workload_yaml("web", 3, "LoadBalancer", container), "eks-managed", 1);
    }
}

#[test]
fn a_backend_whose_callers_are_unknown_still_fails_the_upgrade() {
    let front = workload_yaml("web", 3, "LoadBalancer", &format!("{READINESS_PROBE_YAML}{PRESTOP_HOOK_YAML}"));
    assert_exit_code(&(front + &workload_yaml("stock", 1, "ClusterIP", READINESS_PROBE_YAML)), "kubeadm", 1);
}

#[test]
fn a_failed_upgrade_names_its_target_and_omits_the_pool_of_the_simulated_clients() {
    let manifests = workload_yaml("web", 1, "ClusterIP", "").replace("maxUnavailable: 1", "minAvailable: 1");
    let node = "---\n{apiVersion: v1, kind: Node, metadata: {name: main-1}, status: {allocatable: {cpu: '4', \
        memory: 16Gi}, conditions: [{type: Ready, status: 'True'}], nodeInfo: {kubeletVersion: v1.33.0}}}\n";
    let dir = TestDir::with_files(&[("all.yaml", &(manifests + node))]);
    let output = dir.run("run all.yaml --no-out --seed 1 --to 1.35 --strategy eks-managed --full").assert_code(1);
    let output = output.assert_says("1.33.0 to 1.35.0").assert_says("1 node not upgraded");
    assert!(!output.stdout.contains("\n  clients "), "{}", output.stdout);
}
