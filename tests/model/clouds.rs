//! Reproduces public incident reports about cloud providers and upgrade tools, and tests the fix for each.

use rollproof::internals::advise::advise;
use rollproof::internals::import::import;
use rollproof::internals::{InputFiles, RunOptions, review};
use rollproof::results::UpgradeResult;
use rollproof::{AdviseOptions, ImportOptions, Outcome};

use crate::common::{assert_contains, exec_options, try_parse};

const CLIENT_NODE_POOL_TOML: &str =
    "{ name = 'clients', count = 1, upgrade = false, runs_apps = false, in_load_balancer = false }";

fn scenario_toml(strategy: &str, worker_pool_keys: &str, extra_toml: &str) -> String {
    format!(
        "schema = 1\ncluster.version = {{ from = '1.32.9', to = '1.33.5' }}\nstrategy.name = '{strategy}'\n\
         node_pool = [{{ name = 'workers', {worker_pool_keys} }}, {CLIENT_NODE_POOL_TOML}]\n{extra_toml}\n"
    )
}

fn run_seed(text: &str, overrides: &[&str], seed: u64) -> Outcome {
    let scenario = try_parse("test.toml", text, overrides).unwrap_or_else(|refused| panic!("{refused}"));
    review::run(&scenario, seed, RunOptions { trace: true, ..RunOptions::default() })
        .expect("the scenario runs")
        .outcome
}

fn run_scenario_toml(text: &str, overrides: &[&str]) -> Outcome {
    run_seed(text, overrides, 1)
}

/// With `externalTrafficPolicy: Local`, requests are lost if EKS removes nodes from the load balancer when it cordons
/// them. Source: aws/containers-roadmap issue 2748.
#[test]
fn a_local_traffic_policy_survives_eks_only_if_nodes_are_excluded_after_their_drain() {
    let ingress = "[app.ingress]\nreplicas = 3\nspread = 'one-per-host'\nreadiness.period = '5s'\n\
        on_sigterm = 'drain'\npre_stop = '60s'\ngrace = '90s'\npdb.max_unavailable = 1\nservice = 'LoadBalancer'\n\
        load_balancer = { preset = 'nlb', external_traffic_policy = 'Local', interval = '10s', unhealthy_threshold = \
        2, healthy_threshold = 2, propagation = '1s', registration = '20s', deregistration = '10s' }\n\
        traffic.users = { from = 'outside', rps = 50 }";
    let text = scenario_toml("eks-managed", "count = 3", ingress);
    assert!(run_scenario_toml(&text, &[]).requests.lost < 20);
    assert!(run_scenario_toml(&text, &["strategy.exclude_from_load_balancers=with-cordon"]).requests.lost > 100);
    assert!(run_scenario_toml(&text, &["app.ingress.pre_stop=0s"]).requests.lost > 100);
}

/// Source: aws/containers-roadmap issue 1560 reports 25 to 30 minutes.
#[test]
fn eks_updates_a_group_of_two_nodes_in_about_the_time_that_users_report() {
    let steps = run_scenario_toml(&scenario_toml("eks-managed", "count = 2, zones = 2", "app.web.replicas = 2"), &[])
        .upgrade
        .steps;
    let start = steps.iter().filter(|step| step.unit.starts_with("workers")).map(|step| step.start_s);
    let seconds = steps.iter().map(|step| step.start_s).fold(0.0, f64::max) - start.fold(f64::MAX, f64::min);
    assert!((750.0..3600.0).contains(&seconds), "{seconds}");
}

/// AKS can drain the next node before the evicted pod's replacement has pulled its image. Source: Azure/AKS issue 3055.
#[test]
fn a_node_soak_time_or_a_pdb_keeps_aks_from_draining_faster_than_images_are_pulled() {
    let web = "limits.tail = '30m'\n[app.web]\nreplicas = 2\nimage_pull = '15m'\npre_stop = '10s'\n\
        on_sigterm = 'drain'\nreadiness.period = '10s'\ntraffic.users = { from = 'pool:clients', rps = 10 }";
    let text = scenario_toml("aks-rolling", "count = 2", web);
    assert!(run_scenario_toml(&text, &[]).requests.lost > 6000);
    assert_eq!(run_scenario_toml(&text, &["app.web.pdb.max_unavailable=1"]).requests.lost, 0);
    for seed in 1..=3 {
        assert_eq!(run_seed(&text, &["strategy.node_soak_duration=20m"], seed).requests.lost, 0, "seed {seed}");
    }
}

/// API writes stall on an API server whose local etcd member has stopped. Source: kubernetes/kubeadm issue 2991.
#[test]
fn stopping_the_api_server_before_its_etcd_keeps_writes_from_stalling() {
    let probe = "cluster.control_plane.load_balancer = { preset = 'haproxy', next_tries = 2 }\nprobe = [{ name = \
        'writes', kind = 'api-write', target = 'load-balancer', interval = '100ms', timeout = '60s' }]";
    let failed = |text: &str, overrides| run_scenario_toml(text, overrides).probes["writes"]["load-balancer"].failed;
    let text = scenario_toml("kubeadm", "count = 1", probe);
    assert!(failed(&text, &[]) > 10);
    assert!(failed(&text, &["strategy.stop_api_server_before_etcd=20s"]) < 5);
    let stage = "[[strategy.stage]]\ngroups = 'masters'\nsteps = ['restart-api-server', { wait = '20s' }, \
        { swap = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler'] }, 'kubelet']";
    assert!(failed(&scenario_toml("plan", "count = 1", &format!("{probe}\n{stage}")), &[]) < 5);
}

/// If an image is gone from its registry, running pods continue, but pods on new nodes cannot start. Source:
/// sentry-kubernetes/charts issue 2038.
#[test]
fn a_missing_image_stops_only_its_own_workload_and_only_on_new_nodes() {
    let rest = "[app.db]\nreadiness = {}\ntraffic.users = { from = 'pool:clients', rps = 1 }\n[app.web]\n\
        [[fault]]\nkind = 'image-missing'\ntarget = 'db'\nat = '1s'\nlasting = 'never'";
    let outcome = run_scenario_toml(&scenario_toml("eks-managed", "count = 2, zones = 1", rest), &[]);
    let findings: Vec<_> = outcome.findings.iter().map(|it| (it.workload.as_deref(), it.cause)).collect();
    assert_eq!(findings, [(Some("db"), "never-ready")]);
    assert!(outcome.findings[0].fix.contains("image"), "{}", outcome.findings[0].fix);
    assert_eq!(run_scenario_toml(&scenario_toml("none", "count = 2", rest), &[]).requests.lost, 0);
}

#[test]
fn kubeone_restarts_control_plane_kubelets_after_all_drains() {
    let steps = run_scenario_toml(&scenario_toml("kubeone", "count = 1", ""), &[]).upgrade.steps;
    let of_masters = || steps.iter().filter(|step| step.unit.starts_with("master-"));
    let last_drain = of_masters().filter(|step| step.phase == "draining").map(|step| step.start_s).fold(0.0, f64::max);
    let restarts: Vec<f64> = of_masters().filter(|step| step.phase == "booting").map(|step| step.start_s).collect();
    assert!(restarts.len() == 3 && restarts.iter().all(|start| *start > last_drain), "{steps:#?}");
}

fn scenario_toml_with_subnet(strategy: &str, addresses: u32) -> String {
    let subnet = format!("subnet = [{{ name = 'nodes', addresses = {addresses}, per_node = {{ workers = 101 }} }}]");
    scenario_toml(strategy, "count = 2", &subnet)
}

/// A surge node cannot be launched if its subnet has no free IP addresses. Source: Azure/AKS issue 2119.
#[test]
fn a_full_subnet_stops_every_upgrade_that_adds_nodes() {
    for strategy in ["aks-rolling", "gke-surge", "eks-managed"] {
        let outcome = run_scenario_toml(&scenario_toml_with_subnet(strategy, 302), &[]);
        assert_eq!(outcome.findings.iter().map(|it| it.cause).collect::<Vec<_>>(), ["subnet-full"], "{strategy}");
    }
    assert_eq!(
        run_scenario_toml(&scenario_toml_with_subnet("aks-rolling", 303), &[]).upgrade.result,
        UpgradeResult::Completed
    );
    let in_place = run_scenario_toml(
        &scenario_toml_with_subnet("aks-rolling", 202),
        &["strategy.max_surge=0", "strategy.max_unavailable=1"],
    );
    assert_eq!(in_place.upgrade.result, UpgradeResult::Completed);
}

#[test]
fn a_subnet_of_an_unknown_pool_is_rejected() {
    let text = scenario_toml_with_subnet("aks-rolling", 251).replace("{ workers = 101 }", "{ worker = 101 }");
    assert!(
        try_parse("test.toml", &text, &[])
            .is_err_and(|refused| refused.to_string().contains("did you mean `workers`?"))
    );
}

#[test]
fn the_subnet_of_a_cluster_api_aks_cluster_is_imported() {
    let text = "apiVersion: v1\nkind: Node\nmetadata: {name: a, labels: {kubernetes.azure.com/agentpool: main}}\n\
        status: {allocatable: {cpu: 4, memory: 16Gi, pods: 100}, nodeInfo: {kubeletVersion: v1.33.5}}\n---\n\
        apiVersion: infrastructure.cluster.x-k8s.io/v1beta1\nkind: AzureManagedControlPlane\nmetadata: {name: shop}\n\
        spec: {networkPlugin: azure, virtualNetwork: {subnet: {name: nodes, cidrBlock: 10.8.0.0/24}}}\n---\n\
        apiVersion: infrastructure.cluster.x-k8s.io/v1beta1\nkind: AzureManagedMachinePool\nmetadata: {name: main}\n\
        spec: {mode: System}\n";
    for (plugin, per_node) in [("networkPlugin: azure", 101), ("networkPluginMode: overlay", 1)] {
        let files = InputFiles::of_text("all.yaml", &text.replace("networkPlugin: azure", plugin)).unwrap();
        let scenario = import(&files, &ImportOptions::default()).unwrap().scenario;
        let expected = ["addresses = 251".to_owned(), format!("per_node = {{ main = {per_node} }}")];
        assert!(expected.iter().all(|line| scenario.contains(line)), "{scenario}");
    }
}

#[test]
fn etcd_3_7_needs_3_6_11_first() {
    let text = scenario_toml("kubeadm", "count = 1", "").replace("1.32.9", "1.36.2").replace("1.33.5", "1.37.0");
    let warnings = |overrides| format!("{:?}", try_parse("test.toml", &text, overrides).unwrap().warnings);
    let stated = warnings(&["cluster.etcd.version.from=3.6.8"]);
    assert!(stated.contains("to 3.7.0 is not supported") && !stated.contains("newer than"));
    assert!(!warnings(&[]).contains("is not supported"), "an assumed version gets no warning");
    assert!(!warnings(&["cluster.etcd.version.from=3.6.11"]).contains("is not supported"));
}

#[test]
fn a_stateful_set_honors_max_unavailable_from_1_37() {
    let rest = "[app.db]\nkind = 'StatefulSet'\nreplicas = 4\nreadiness = {}\nrollout.max_unavailable = 2\n\
        restart_at = '1m'";
    let min_ready = |version: &str| {
        let text = scenario_toml("none", "count = 2", rest).replace("1.32.9", version).replace("1.33.5", version);
        run_scenario_toml(&text, &[]).pods.min_ready["db"]
    };
    assert_eq!(["1.36.2", "1.37.0"].map(min_ready), [3, 2]);
}

#[test]
fn a_runbook_upgrades_etcd_in_a_loop_over_listed_nodes_too() {
    let text = scenario_toml("kubeadm", "count = 1", "").replace("1.32.9", "1.36.2").replace("1.33.5", "1.37.0");
    let cluster = try_parse("test.toml", &text, &["cluster.etcd.version.from=3.6.8"]).unwrap();
    let runbook = "for node in $(kubectl get nodes -l node-role.kubernetes.io/control-plane -o name | cut -d/ -f2); do
        ssh $node sudo kubeadm upgrade apply v1.37.0 --yes
    done\n";
    let warnings = cluster.with_runbook("a.sh", runbook).unwrap().warnings;
    assert_contains(&format!("{warnings:?}"), "to 3.7.0 is not supported");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    fn advised_changes(text: &str, overrides: &[&str]) -> Vec<String> {
        let question = AdviseOptions::default().seeds(1);
        let scenario = try_parse("test.toml", text, overrides).expect("the scenario is valid");
        let advice = advise(&scenario, &question, &mut exec_options(1)).expect("the search ends");
        assert!(advice.holds(), "{advice:#?}");
        advice.changes.iter().map(|change| format!("{}={}", change.path, change.value)).collect()
    }

    #[test]
    fn advice_lowers_the_surge_or_enlarges_the_subnet() {
        assert_eq!(
            advised_changes(&scenario_toml_with_subnet("aks-rolling", 251), &[]),
            ["subnet.nodes.addresses=507"]
        );
        assert_eq!(
            advised_changes(&scenario_toml_with_subnet("aks-rolling", 303), &["strategy.max_surge=2"]),
            ["strategy.max_surge=1"]
        );
    }
}
