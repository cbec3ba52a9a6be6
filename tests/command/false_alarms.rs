//! Tests that no finding, gap or warning rests on input that is missing, unread or about something else.

use crate::common::TestDir;
use crate::harness::CommandOutput;

/// Three pods that need 1.8 CPUs each, and stop without losing requests.
const WEB: &str = "\
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: shop},
  spec: {replicas: 3, selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}},
    spec: {containers: [{name: web, image: web, resources: {requests: {cpu: 1800m}},
      readinessProbe: {tcpSocket: {port: 80}}, lifecycle: {preStop: {sleep: {seconds: 15}}}}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop},
  spec: {selector: {app: web}, ports: [{port: 80}]}}
";
const PDB: &str = "\
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web, namespace: shop},
  spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}}
";
const RUN: &str = "run --seed 1 --no-out";

fn input(documents: &[&str]) -> TestDir {
    TestDir::with_files(&[("a.yaml", &documents.join("\n---\n"))])
}

fn import(documents: &[&str]) -> CommandOutput {
    input(documents).run("import a.yaml").assert_code(0)
}

#[test]
fn an_ipv6_cluster_of_eks_delegates_prefixes() {
    for (family, pods) in [("IPv4", 17), ("IPv6", 110)] {
        let config = format!(
            "{{apiVersion: eksctl.io/v1alpha5, kind: ClusterConfig, metadata: {{name: prod, version: '1.34'}}, \
             kubernetesNetworkConfig: {{ipFamily: {family}}}, \
             managedNodeGroups: [{{name: main, instanceType: t3.medium, desiredCapacity: 3}}]}}"
        );
        import(&[WEB, &config]).assert_stdout_has(&format!("max_pods = {pods} "));
    }
}

#[test]
fn a_policy_on_evictions_is_a_gap_only_in_the_namespaces_of_the_input() {
    let has_gap = |workload: &str, namespaces: &str| {
        let policy = format!(
            "{{apiVersion: kyverno.io/v1, kind: ClusterPolicy, metadata: {{name: a}}, spec: {{rules: [{{match: {{any: \
             [{{resources: {{kinds: [Pod/eviction], namespaces: {namespaces}}}}}]}}, \
             validate: {{failureAction: Enforce}}}}]}}}}"
        );
        import(&[workload, &policy]).stdout.contains("can deny evictions")
    };
    assert!(!has_gap(WEB, "[batch]"));
    for namespaces in ["[batch, shop]", "['sh*']", "['sho?']", "[]"] {
        assert!(has_gap(WEB, namespaces), "{namespaces}");
    }
    assert!(has_gap(&WEB.replace(", namespace: shop", ""), "[batch]"), "it could be deployed there");
}

#[test]
fn a_webhook_with_a_variable_count_is_not_said_to_have_one_pod() {
    let webhook = "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, \
        metadata: {name: a}, webhooks: [{name: a.example.test, failurePolicy: Fail, sideEffects: None, \
        admissionReviewVersions: [v1], clientConfig: {service: {name: web, namespace: shop, port: 80}}, \
        rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}]}";
    for (count, is_single) in [("1", true), ("'${COUNT}'", false)] {
        let web = WEB.replace("replicas: 3", &format!("replicas: {count}"));
        assert_eq!(import(&[&web, webhook]).stdout.contains("has one pod"), is_single, "{count}");
    }
}

#[test]
fn a_runbook_does_not_warn_of_the_settings_that_the_import_wrote() {
    let pool = "{apiVersion: karpenter.sh/v1, kind: NodePool, metadata: {name: general}, \
        spec: {template: {spec: {}}, disruption: {budgets: [{nodes: '1'}]}}}";
    let dir = input(&[WEB, PDB, pool]);
    dir.write("a.sh", "kubectl drain general-1 --ignore-daemonsets\n");
    let imported = dir.run("check a.yaml --runbook a.sh").assert_code(0);
    assert!(!imported.text().contains("is ignored"), "{}", imported.text());
    dir.write("s.toml", dir.run("import a.yaml").stdout);
    dir.run("check s.toml --runbook a.sh").assert_says("`strategy.budget` is ignored");
}

#[test]
fn budgets_that_were_not_listed_are_not_taken_to_be_absent() {
    let scenario = "schema = 1\ncluster.version = { from = '1.35', to = '1.36' }\n\
        strategy = { name = 'eks-managed', max_unavailable = 3 }\n\
        node_pool = [{ name = 'workers', count = 3 }, \
          { name = 'clients', count = 1, upgrade = false, runs_apps = false }]\n\
        gap = [{ id = 'denied:PodDisruptionBudget', message = 'm', fix = 'f', restricts = ['*'] }]\n\
        [app.web]\nreplicas = 2\nstart_up = '2m'\nreadiness.period = '2s'\npre_stop = '15s'\n\
        traffic.users = { from = 'pool:clients', rps = 10 }\n";
    let dir = TestDir::with_files(&[("s.toml", scenario)]);
    dir.run(&format!("{RUN} s.toml")).assert_code(3);
    dir.run(&format!("{RUN} s.toml --accept denied:PodDisruptionBudget")).assert_code(1);
    dir.run(&format!("{RUN} s.toml --set app.web.replicas=1")).assert_code(1);
}

#[test]
fn control_plane_zones_that_a_spread_would_count_are_an_assumption() {
    let plane = "{apiVersion: controlplane.cluster.x-k8s.io/v1beta1, kind: KubeadmControlPlane, \
        metadata: {name: a}, spec: {replicas: 3, version: v1.35.2}}";
    let workers = "{apiVersion: cluster.x-k8s.io/v1beta1, kind: MachineDeployment, metadata: {name: workers}, \
        spec: {clusterName: a, replicas: 3, template: {spec: {version: v1.35.2, failureDomain: east}}}}";
    let spread = "topologySpreadConstraints: [{maxSkew: 1, topologyKey: topology.kubernetes.io/zone, \
        whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}}], containers:";
    assert!(!import(&[WEB, PDB, plane, workers]).stdout.contains("plane-zones"));
    let dir = input(&[&WEB.replace("containers:", spread), PDB, plane, workers]);
    dir.run(&format!("{RUN} a.yaml -o json")).assert_code(3).assert_stdout_has("assumed:plane-zones");
    dir.write("f.toml", "cluster.control_plane.zones = 3\n");
    dir.run(&format!("{RUN} a.yaml --facts f.toml")).assert_code(1);
}

fn autoscaler(arguments: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: cluster-autoscaler}}, \
             spec: {{selector: {{matchLabels: {{app: ca}}}}, template: {{metadata: {{labels: {{app: ca}}}}, \
             spec: {{containers: [{{name: ca, image: ca, args: ['{arguments}']}}]}}}}}}}}"
    )
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn no_result_with_faults_rests_on_the_assumed_growth_of_a_pool() {
        let dir = input(&[WEB, PDB, &autoscaler("--node-group-auto-discovery=asg:tag=a")]);
        let is_open = |command: &str, more_facts: &str| {
            dir.write("f.toml", format!("[pool.ng]\ncount = 5\ncpu = 2500\nmemory = 8000\n{more_facts}"));
            let report = dir.run(&format!("{command} a.yaml --facts f.toml --strategy eks -o json"));
            report.stdout.contains("\"assumed:pool-growth\"")
        };
        let prove = "prove --kinds node-power-off --bound 0.3";
        assert!(!is_open("run", ""));
        assert!(is_open(prove, ""));
        assert!(is_open("advise --faults 1 --seeds 2", ""));
        assert!(!is_open(prove, "max_size = 10\n"));
    }

    #[test]
    fn an_autoscaler_of_unknown_limits_may_add_a_node_during_the_upgrade() {
        let facts = "[pool.ng]\ncount = 3\ncpu = 4000\nmemory = 8000\n";
        let run = |arguments: &str, more_facts: &str| {
            let dir = input(&[&WEB.replace("replicas: 3", "replicas: 6"), PDB, &autoscaler(arguments)]);
            dir.write("f.toml", format!("{facts}{more_facts}"));
            dir.run(&format!("{RUN} a.yaml --facts f.toml --strategy eks-managed-minimal -o json"))
        };
        let discovery = "--node-group-auto-discovery=asg:tag=a";
        run(discovery, "").assert_code(3).assert_stdout_has("assumed:pool-growth");
        assert!(!run(discovery, "max_size = 6\n").assert_code(3).stdout.contains("pool-growth"));
        run(discovery, "max_size = 3\n").assert_code(1);
        run("--nodes=3:6:ng", "").assert_code(3);
        run("--nodes=3:3:ng", "").assert_code(1);
    }
}
