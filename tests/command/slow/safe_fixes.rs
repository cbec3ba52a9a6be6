//! A fix names the runbook flag at fault and suits the load balancer. A patch holds no credential and no probe that
//! cannot pass.

use crate::common::{TestDir, flow_style_manifest};
use crate::harness::read_tree;

/// Two replicas with these container fields, and their Service.
fn web(container: &str) -> String {
    let spec = format!(
        "spec: {{replicas: 2, selector: {{matchLabels: {{app: web}}}}, template: {{metadata: {{labels: {{app: web}}}}, \
         spec: {{containers: [{{name: web, image: 'shop:1', {container}}}]}}}}}}"
    );
    flow_style_manifest("apps/v1", "Deployment", "name: web", &spec)
        + &flow_style_manifest("v1", "Service", "name: web", "spec: {selector: {app: web}, ports: [{port: 80}]}")
}

/// All text of the patch for one workload for each of these containers.
fn patch(containers: &[&str]) -> String {
    let named = |(index, container)| web(container).replace("web", &format!("web-{index}"));
    let yaml: String = containers.iter().copied().enumerate().map(named).collect();
    let dir = TestDir::with_files(&[("web.yaml", &yaml)]);
    dir.run("advise web.yaml --seeds 1 --patch fix");
    read_tree(&dir.join("fix")).values().map(|bytes| String::from_utf8_lossy(bytes)).collect()
}

#[test]
fn a_patch_copies_a_hook_or_probe_only_if_it_can_hold_no_credential() {
    let hook =
        |value| format!("lifecycle: {{preStop: {{exec: {{command: [sh, -c, 'redis-cli -a {value} shutdown']}}}}}}");
    let probe = |name, value| {
        format!("livenessProbe: {{httpGet: {{port: 80, httpHeaders: [{{name: {name}, value: {value}}}]}}}}")
    };
    let text = patch(&[&hook("$VALUE1"), &hook("VALUE2"), &probe("Host", "VALUE3"), &probe("X-Auth-Key", "VALUE4")]);
    for (value, is_copied) in [("VALUE1", true), ("VALUE2", false), ("VALUE3", true), ("VALUE4", false)] {
        assert_eq!(text.contains(value), is_copied, "{value}: {text}");
    }
}

#[test]
fn a_patch_probes_only_a_port_that_the_container_declares() {
    assert!(patch(&["ports: [{containerPort: 80}]"]).contains("tcpSocket"));
    assert!(!patch(&["command: [./work]"]).contains("tcpSocket"));
}

/// A LoadBalancer application with a readiness probe, a preStop sleep and a PodDisruptionBudget.
fn textbook(service_metadata: &str, service_fields: &str) -> String {
    let container = "readinessProbe: {tcpSocket: {port: 80}}, lifecycle: {preStop: {sleep: {seconds: 15}}}";
    let pdb = "spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}";
    let service =
        format!("spec: {{{service_fields}type: LoadBalancer, selector: {{app: web}}, ports: [{{port: 80}}]}}");
    let all = web(container);
    let (deployment, _) = all.rsplit_once("---").expect("two documents");
    deployment.to_owned()
        + &flow_style_manifest("v1", "Service", &format!("{service_metadata}name: web"), &service)
        + &flow_style_manifest("policy/v1", "PodDisruptionBudget", "name: web", pdb)
        + &flow_style_manifest("v1", "Namespace", "name: default", "spec: {}")
}

#[test]
fn a_load_balancer_application_gets_a_patch_that_holds_on_aks_and_eks() {
    let plain = textbook("", "");
    let classic = textbook("annotations: {service.beta.kubernetes.io/aws-load-balancer-backend-protocol: tcp}, ", "");
    for (strategy, yaml, field) in [
        ("aks-rolling", &plain, "externalTrafficPolicy: Local"),
        ("aks-blue-green", &plain, "externalTrafficPolicy: Local"),
        ("aks-auto-upgrade", &plain, "externalTrafficPolicy: Local"),
        ("eks-auto", &plain, "eks.amazonaws.com/pod-readiness-gate-inject"),
        ("eksctl", &classic, "connection-draining-enabled"),
        ("eks-managed", &classic, "connection-draining-enabled"),
    ] {
        let dir = TestDir::with_files(&[("web.yaml", yaml)]);
        dir.run(&format!("advise web.yaml --strategy {strategy} --patch fix --accept assumed")).assert_code(0);
        let mut patches = read_tree(&dir.join("fix"));
        patches.retain(|name, _| !format!("{name:?}").contains("report.txt"));
        assert!(patches.values().any(|bytes| String::from_utf8_lossy(bytes).contains(field)), "{strategy}");
    }
}

#[test]
fn an_nlb_with_nodes_as_targets_gets_a_tested_fix_on_eks() {
    let nlb = "annotations: {service.beta.kubernetes.io/aws-load-balancer-type: external}, ";
    for policy in ["", "externalTrafficPolicy: Local, "] {
        let dir = TestDir::with_files(&[("web.yaml", &textbook(nlb, policy))]);
        let advice = dir.run("advise web.yaml --strategy eks-managed --seeds 8 --accept assumed").assert_code(0);
        advice.assert_says("pod IPs as load balancer targets");
    }
}

#[test]
fn the_fix_for_a_runbook_names_what_overrides_the_protection() {
    let plan = "schema = 1\ncluster.version = { from = \"1.34\", to = \"1.34\" }\nstrategy.name = \"kubeadm\"\n\
        [app.web]\nreplicas = 3\nlatency = \"5s\"\nspread = \"hosts\"\nreadiness = {}\npre_stop = \"10s\"\npdb = { max_unavailable = 1 }\n\
        traffic.users = { from = \"pool:workers\", rps = 10 }\n[[node_pool]]\nname = \"workers\"\ncount = 3\n";
    for (flags, fix) in [
        ("workers-1 workers-2 workers-3 --disable-eviction", "Fix: remove --disable-eviction"),
        ("workers-1 --grace-period=1", "Fix: do not shorten the grace period"),
    ] {
        let steps =
            format!("kubectl drain {flags} --ignore-daemonsets\nkubectl uncordon workers-1 workers-2 workers-3\n");
        let dir = TestDir::with_files(&[("plan.toml", plan), ("steps.sh", &steps)]);
        dir.run("run plan.toml --runbook steps.sh --seeds 3 --no-out").assert_code(1).assert_says(fix);
    }
}
