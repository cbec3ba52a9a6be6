//! Self-hosted control planes: static pods, kubeadm's checks, clusters that are already degraded, and etcd's versions,
//! topology and distance.

use rollproof::internals::import::import;
use rollproof::internals::{Fact, InputFiles};
use rollproof::results::{EtcdFigures, UpgradeResult};
use rollproof::{ImportOptions, Outcome, Scenario, Verdict};

use crate::common::servers::Server;
use crate::common::{assert_contains, event_times, parse, run, trace_of, try_parse};

/// Packages and images are already on the nodes, so nothing spaces the steps.
const CLUSTER: &str = r#"schema = 1
cluster.version = { from = "1.32.3", to = "1.33.4" }
cluster.control_plane = { replicas = 3, zones = 3, load_balancer = "haproxy", machine = "in-place" }
node_pool = [{ name = "workers", count = 1, machine = "in-place" }]
strategy = { name = "kubeadm", pull_images = "0s", install = "0s" }
"#;
const SINGLE: &str = "cluster.control_plane.replicas=1";
const EXTERNAL: &str = "cluster.etcd.topology=external";
const BAD_IMAGE: &str = "fault=[{ kind = 'bad-control-plane-image', at = '0s' }]";

fn cluster(overrides: &[&str]) -> Scenario {
    parse("cluster.toml", CLUSTER, overrides)
}

fn refusal(overrides: &[&str]) -> String {
    let error = try_parse("cluster.toml", CLUSTER, overrides).expect_err("a refusal");
    error.to_string().split_whitespace().collect::<Vec<_>>().join(" ")
}

fn with_runbook(overrides: &[&str], runbook: &str) -> Scenario {
    cluster(overrides).with_runbook("r.sh", runbook).unwrap_or_else(|error| panic!("{error}"))
}

/// A cluster that stays at its version, and a runbook for it.
fn maintain(overrides: &[&str], runbook: &str) -> Outcome {
    run(&with_runbook(&[overrides, &["cluster.version.to=1.32.3"]].concat(), runbook), 1)
}

/// Runs kubeadm on every node, and then upgrades the kubelets `pause` seconds apart.
fn kubelets_last(version: &str, pause: u32) -> String {
    format!(
        "NODES='master-1 master-2 master-3 workers-1'
        for node in $NODES; do ssh $node apt-get install -y kubeadm={version}-1.1; done
        ssh master-1 kubeadm upgrade apply v{version} --yes
        for node in master-2 master-3 workers-1; do ssh $node kubeadm upgrade node; done
        for node in $NODES; do
          ssh $node apt-get install -y kubelet={version}-1.1
          ssh $node systemctl restart kubelet
          sleep {pause}
        done"
    )
}

fn verdict(scenario: &Scenario) -> Verdict {
    scenario.search_runs(20).expect("the search ends").verdict
}

fn etcd(outcome: &Outcome) -> &EtcdFigures {
    outcome.etcd.as_ref().expect("a self-hosted control plane")
}

fn blocker(outcome: &Outcome) -> &str {
    outcome.upgrade.blocker.as_deref().expect("the upgrade stops")
}

fn member_stops(scenario: &Scenario) -> usize {
    event_times(&trace_of(scenario, 1), |fact| matches!(fact, Fact::MemberStopped { .. })).len()
}

#[test]
fn kubeadm_holds_on_three_healthy_nodes() {
    assert_eq!(verdict(&cluster(&[])), Verdict::Holds);
}

#[test]
fn kubelets_of_a_new_minor_version_break_quorum_unless_they_are_paced() {
    let hasty = with_runbook(&[], &kubelets_last("1.33.4", 0));
    assert!((1..=20).any(|seed| etcd(&run(&hasty, seed)).quorum_breaks > 0));
    assert_eq!(verdict(&with_runbook(&[], &kubelets_last("1.33.4", 60))), Verdict::Holds);
}

#[test]
fn members_that_start_together_wait_for_each_other() {
    let quorum_lost = |pause: u32| {
        let mv = |from: &str, to: &str| {
            format!("for n in master-{{1..3}}; do ssh $n mv {from}/etcd.yaml {to}/; sleep {pause}; done; sleep 30")
        };
        let manifests = "/etc/kubernetes/manifests";
        let outcome = maintain(&[], &format!("{}\n{}", mv(manifests, "/tmp"), mv("/tmp", manifests)));
        etcd(&outcome).quorum_lost_s - f64::from(3 * pause)
    };
    assert!(quorum_lost(0) > quorum_lost(10) + 5.0, "{} and {}", quorum_lost(0), quorum_lost(10));
}

#[test]
fn a_kubelet_of_a_new_patch_release_leaves_static_pods_running() {
    assert_eq!(member_stops(&with_runbook(&[], &kubelets_last("1.33.4", 60))), 6);
    assert_eq!(member_stops(&with_runbook(&["cluster.version.to=1.32.9"], &kubelets_last("1.32.9", 60))), 3);
}

#[test]
fn a_replaced_static_pod_waits_for_the_kubelets_next_attempt() {
    let outcome = run(&cluster(&[SINGLE, "cluster.control_plane.load_balancer=kube-vip"]), 1);
    assert!(etcd(&outcome).quorum_lost_s > 8.0, "{:?}", outcome.etcd);
}

#[test]
fn kubeadm_goes_on_before_an_api_server_is_ready() {
    let trace = trace_of(&cluster(&["cluster.control_plane.api_server.ready=3m"]), 1);
    let stopped = event_times(&trace, |fact| matches!(fact, Fact::ServerStopped { .. }));
    let ready = event_times(&trace, |fact| matches!(fact, Fact::ServerReady { .. }));
    let first_ready = ready.iter().find(|at| **at > stopped[0]).expect("an API server becomes ready");
    assert!(stopped[1] < *first_ready);
}

#[test]
fn kubeadm_changes_nothing_while_a_member_is_down() {
    let fault = "fault=[{ kind = 'etcd-member-stop', target = 'master-3', at = '1s', lasting = 'never' }]";
    let scenario = cluster(&[fault]);
    let outcome = run(&scenario, 1);
    assert_contains(blocker(&outcome), "the etcd cluster is not healthy");
    assert_eq!(etcd(&outcome).quorum_breaks, 0);
    assert_eq!(member_stops(&scenario), 1);
}

#[test]
fn an_upgrade_goes_on_when_the_only_api_server_is_back() {
    for tool in ["kubeadm", "k0s-autopilot", "kured", "system-upgrade-controller"] {
        let strategy = format!("strategy={{ name = '{tool}' }}");
        let scenario = cluster(&[SINGLE, &strategy]);
        for seed in 1..=10 {
            assert_eq!(run(&scenario, seed).upgrade.result, UpgradeResult::Completed, "{tool}, seed {seed}");
        }
    }
    assert!(run(&cluster(&[SINGLE]), 1).upgrade.seconds < 300.0);
}

#[test]
fn a_bad_image_reaches_every_api_server_unless_the_procedure_checks() {
    let blind = run(&with_runbook(&[BAD_IMAGE], &kubelets_last("1.33.4", 60)), 1);
    assert!(blind.api.longest_gap_s > 300.0);
    let careful = run(&cluster(&[BAD_IMAGE]), 1);
    assert_eq!(careful.upgrade.result, UpgradeResult::Failed);
    assert!(careful.api.longest_gap_s < 30.0);
}

#[test]
fn two_nodes_at_once_break_quorum() {
    let runbook = kubelets_last("1.33.4", 60).replace("upgrade node; done", "upgrade node & done; wait");
    let outcome = run(&with_runbook(&[], &runbook), 1);
    assert!(etcd(&outcome).quorum_breaks > 0);
}

#[test]
fn a_moved_manifest_stops_its_pod_until_it_is_moved_back() {
    let away =
        "for node in master-1 master-2; do ssh $node mv /etc/kubernetes/manifests/etcd.yaml /tmp/; done; sleep 60";
    let back = "for node in master-1 master-2; do ssh $node mv /tmp/etcd.yaml /etc/kubernetes/manifests/; done";
    let outcome = maintain(&[], &format!("{away}\n{back}\nsleep 60"));
    assert_eq!(outcome.upgrade.result, UpgradeResult::Completed);
    assert!((45.0..90.0).contains(&etcd(&outcome).quorum_lost_s), "{:?}", outcome.etcd);
    assert_contains(blocker(&maintain(&[], away)), "never moves it back");
}

#[test]
fn killing_every_api_server_takes_the_api_away() {
    let runbook = "for node in master-{1..3}; do ssh $node killall -s SIGTERM kube-apiserver; done; sleep 120";
    let outcome = maintain(&[], runbook);
    assert_eq!(outcome.upgrade.result, UpgradeResult::Completed);
    assert!(outcome.api.longest_gap_s > 2.0);
}

#[test]
fn no_strategy_restarts_external_etcd() {
    for tool in ["kubeadm", "kops", "cluster-api", "kured", "kubespray"] {
        let scenario = cluster(&[EXTERNAL, &format!("strategy={{ name = '{tool}' }}")]);
        assert_eq!(run(&scenario, 1).upgrade.result, UpgradeResult::Completed, "{tool}");
        assert_eq!(member_stops(&scenario), 0, "{tool}");
    }
}

#[test]
fn external_members_fail_with_their_own_machines_and_zones() {
    let breaks = |overrides: &[&str], faults: &str| {
        let outcome = maintain(&[&[EXTERNAL], overrides].concat(), &format!("{faults}; sleep 120"));
        etcd(&outcome).quorum_breaks
    };
    assert_eq!(breaks(&[], "fault node-power-off master-1; fault node-power-off master-2"), 0);
    assert_eq!(breaks(&[], "fault node-power-off etcd-1; fault etcd-member-stop etcd-2"), 1);
    assert_eq!(breaks(&["cluster.etcd.replicas=5"], "fault node-power-off etcd-1; fault etcd-member-stop etcd-2"), 0);
    assert_eq!(breaks(&[], "fault zone-outage zone-1"), 0);
    assert_eq!(breaks(&["cluster.etcd.zones=2"], "fault zone-outage zone-1"), 1);
}

#[test]
fn a_runbook_restarts_external_members() {
    let restart =
        |command: &str| maintain(&[EXTERNAL], &format!("for n in etcd-{{1..3}}; do {command} done; sleep 60"));
    let paced = restart("ssh $n systemctl restart etcd; sleep 30; ssh $n etcdctl endpoint health --cluster;");
    assert_eq!((paced.upgrade.result, etcd(&paced).quorum_breaks), (UpgradeResult::Completed, 0));
    assert!(etcd(&restart("ssh $n systemctl restart etcd &")).quorum_breaks > 0);
}

#[test]
fn settings_that_contradict_the_etcd_topology_are_refused() {
    assert_contains(&refusal(&["cluster.etcd.replicas=5"]), "applies only to external etcd");
    assert_contains(&refusal(&[EXTERNAL, "strategy={ name = 'gke-surge' }"]), "cannot be external");
    let fault = "fault=[{ kind = 'etcd-member-stop', target = 'master-1', at = '1s' }]";
    assert_contains(&refusal(&[EXTERNAL, fault]), "use `etcd-1` to `etcd-3`");
}

#[test]
fn distance_slows_writes_only_between_zones() {
    let drain = "kubectl cordon workers-1; kubectl uncordon workers-1";
    let seconds = |overrides: &[&str]| maintain(overrides, drain).upgrade.seconds;
    let far = "cluster.timings.zone_network=40ms";
    assert!(seconds(&[far]) > seconds(&[]) + 0.15);
    let one_zone = ["cluster.control_plane.zones=1", "node_pool.workers.zones=1"];
    assert_eq!(seconds(&[&one_zone[..], &[far]].concat()).to_bits(), seconds(&one_zone).to_bits());
    assert_contains(&refusal(&["cluster.timings.zone_network=400ms"]), "cannot be simulated");
}

#[test]
fn a_skipped_etcd_version_refutes_and_a_known_hazard_warns() {
    let search = |overrides: &[&str]| cluster(overrides).search_runs(3).unwrap();
    let has = |outcome: &Outcome, id: &str| outcome.findings.iter().any(|finding| finding.id.contains(id));
    let skip = search(&["cluster.etcd.version={ from = '3.4.13', to = '3.6.4' }"]);
    assert!(skip.verdict == Verdict::Refuted && has(&skip, "etcd-version"));
    let to_1_34 = "cluster.version={ from = '1.33.4', to = '1.34.1' }";
    let implied = search(&[to_1_34]);
    assert!(implied.verdict == Verdict::Holds && has(&implied, "etcd-version"));
    assert!(!has(&search(&[to_1_34, "cluster.etcd.version.from=3.5.26"]), "etcd-version"));
    assert!(!has(&search(&[to_1_34, EXTERNAL]), "etcd-version"));
}

fn node(name: &str, ready: &str) -> String {
    let role = if name.starts_with("cp") { "node-role.kubernetes.io/control-plane: ''" } else { "" };
    format!(
        "---\napiVersion: v1\nkind: Node\nmetadata: {{name: {name}, labels: {{{role}}}}}\nstatus: {{addresses: \
         [{{address: ip-{name}}}], allocatable: \
         {{cpu: '4', memory: 16Gi}}, nodeInfo: {{kubeletVersion: v1.32.3}}, conditions: [{{type: Ready, status: \
         '{ready}'}}]}}\n"
    )
}

fn etcd_pod(node: &str, ready: &str) -> String {
    format!(
        "---\napiVersion: v1\nkind: Pod\nmetadata: {{name: etcd-{node}, namespace: kube-system, labels: {{component: \
         etcd}}, annotations: {{kubernetes.io/config.mirror: a}}}}\nspec: {{nodeName: {node}, containers: [{{name: \
         etcd, image: 'etcd:3.5.16-0'}}]}}\nstatus: {{phase: Running, conditions: [{{type: Ready, status: \
         '{ready}'}}]}}\n"
    )
}

/// A dump with the `Ready` status of the third control-plane node, of its etcd pod, and of the worker.
fn dump([master, member, worker]: [&str; 3]) -> String {
    let nodes = [node("cp1", "True"), node("cp2", "True"), node("cp3", master), node("w1", worker)];
    let pods = [etcd_pod("cp1", "True"), etcd_pod("cp2", "True"), etcd_pod("cp3", member)];
    nodes.concat() + &pods.concat()
}

fn imported_text(yaml: &str, facts: &str) -> String {
    let input = InputFiles::of_text("dump.yaml", yaml).expect("a dump");
    let input = input.with_facts("facts.toml", &format!("schema = 1\n{facts}")).expect("facts");
    import(&input, &ImportOptions { to: Some("1.33.4".into()), ..ImportOptions::default() })
        .expect("an import")
        .scenario
}

fn imported(yaml: &str, tool: &str) -> Scenario {
    rollproof::internals::scenario::parse("dump.toml", &imported_text(yaml, ""), &[], Some(tool)).expect("a scenario")
}

#[test]
fn kubespray_stops_at_a_member_that_is_down() {
    let outcome = run(&imported(&dump(["True", "False", "True"]), "kubespray"), 1);
    assert_contains(blocker(&outcome), "etcd member");
}

#[test]
fn a_runbook_repairs_nothing_that_was_broken_before_it() {
    let nodes = "cluster.control_plane.nodes=[{ name = 'a' }, { name = 'b' }, { name = 'c', down = ['etcd'] }]";
    let runbook = "ssh c 'mv /etc/kubernetes/manifests/etcd.yaml /tmp && mv /tmp/etcd.yaml /etc/kubernetes/manifests'
                   sleep 60; ssh a etcdctl endpoint health --cluster";
    assert_contains(blocker(&maintain(&[nodes], runbook)), "etcdctl endpoint health");
    let worker = "node_pool.workers.nodes=[{ name = 'w', state = 'not-ready' }]";
    assert_eq!(verdict(&with_runbook(&[worker], &kubelets_last("1.33.4", 60))), Verdict::Refuted);
}

#[test]
fn external_etcd_comes_from_kubeadms_configuration_or_from_facts() {
    let configuration = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.32.3\n\
                         etcd: {external: {endpoints: [a, b, c, d, e]}}\n";
    let facts = "cluster.etcd.zones = 3\ncluster.timings.zone_network = '5ms'";
    let text = imported_text(configuration, facts);
    for line in ["etcd.topology = \"external\"", "etcd.replicas = 5", "etcd.zones = 3", "zone_network = \"5ms\""] {
        assert_contains(&text, line);
    }
    assert_eq!(etcd(&run(&parse("dump.toml", &text, &[]), 1)).min_members, 5);
}

#[test]
fn endpoints_decide_whether_etcd_is_stacked_external_or_a_gap() {
    let nodes = ["cp1", "cp2", "cp3", "w1"].map(|name| node(name, "True")).concat();
    let text = |hosts: &str| {
        let urls: Vec<String> = hosts.split(' ').map(|host| format!("'https://{host}:2379'")).collect();
        let config = format!(
            "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: kubeadm-config, namespace: kube-system}}\n\
             data: {{ClusterConfiguration: \"etcd: {{external: {{endpoints: [{}]}}}}\"}}\n",
            urls.join(", ")
        );
        imported_text(&(nodes.clone() + &config), "")
    };
    assert_contains(&text("a b c"), "etcd.topology = \"external\"");
    assert_contains(&text("ip-cp1 ip-cp2 cp3.example.com"), "etcd.topology = \"stacked\"");
    assert_contains(&text("ip-cp1"), "field:nodes:etcd");
    assert_contains(&text("ip-cp1 ip-cp2 ip-w1"), "field:nodes:etcd");
    assert_contains(&imported_text(&(nodes + &etcd_pod("w1", "True")), ""), "field:nodes:etcd");
}

#[test]
fn a_fact_does_not_make_running_etcd_pods_external() {
    let text = imported_text(&dump(["True"; 3]), "cluster.etcd.topology = 'external'");
    assert_contains(&text, "etcd.topology = \"stacked\"");
    assert_contains(&text, "[[gap]]");
}

#[test]
fn a_scale_up_during_the_control_plane_upgrade_is_tested_as_an_assumption() {
    let group = |name: &str, role: &str, size: &str| {
        format!(
            "---\napiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {{name: {name}}}\nspec: {{role: \
             {role}, machineType: m6i.large, subnets: [a], {size}}}\n"
        )
    };
    let flips = |workers: &str, facts: &str| {
        let mut yaml = "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: c}\nspec: \
                        {kubernetesVersion: 1.32.3, clusterAutoscaler: {enabled: true}, api: {loadBalancer: {}}}\n"
            .to_owned();
        yaml += &group("cp", "Master", "minSize: 3, maxSize: 3");
        yaml += &group("nodes", "Node", workers);
        yaml += &Server::sound("web").yaml();
        let dir = crate::common::TestDir::with_files(&[("in.yaml", &yaml), ("rollproof-facts.toml", facts)]);
        let options = rollproof::ImportOptions { strategy: Some("kops-1.30".into()), ..Default::default() };
        let outcome = rollproof::Scenario::from_manifests(&[dir.path()], &options).unwrap().search_runs(3).unwrap();
        outcome.caveats.assumptions.iter().find(|it| it.id == "scale-up").and_then(|it| it.flips_verdict)
    };
    assert_eq!(flips("minSize: 3, maxSize: 9", ""), Some(true));
    assert_eq!(flips("minSize: 3, maxSize: 9", "cluster.autoscaler.scale_up_in_upgrade = false"), None);
    assert_eq!(flips("minSize: 3, maxSize: 3", ""), None);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn replacing_a_member_strands_kubelets_unless_the_load_balancer_closes_connections() {
        let search = |balancer: &str| {
            let overrides = [
                "cluster.version={ from = '1.34.3', to = '1.35.1' }",
                "node_pool=[{ name = 'workers', count = 2 }, \
                 { name = 'c', count = 1, upgrade = false, runs_apps = false }]",
                "app.web={ replicas = 2, readiness = {}, pre_stop = '15s', pdb.max_unavailable = 1 }",
                "app.web.traffic.users={ from = 'pool:c', rps = 10 }",
                &format!("cluster.control_plane.load_balancer={balancer}"),
            ];
            cluster(&overrides).search_runs(200).unwrap()
        };
        assert!(search("elb-classic").findings.iter().any(|finding| finding.cause == "stranded-kubelets"));
        assert_eq!(search("haproxy").verdict, Verdict::Holds);
    }

    #[test]
    fn a_degraded_cluster_does_not_hold() {
        for tool in ["kubeadm", "kured", "talos-os"] {
            assert_eq!(verdict(&imported(&dump(["True"; 3]), tool)), Verdict::Holds, "{tool}");
            for (status, problem) in [
                (["Unknown", "True", "True"], "node cp3 (master-3) is unreachable"),
                (["False", "True", "True"], "node cp3 (master-3) is not Ready"),
                (["True", "False", "True"], "etcd is down on node cp3"),
                (["True", "True", "Unknown"], "is unreachable"),
            ] {
                let outcome = imported(&dump(status), tool).search_runs(3).unwrap();
                assert_ne!(outcome.verdict, Verdict::Holds, "{tool}: {problem}");
                assert_contains(&outcome.existing_problems.join("\n"), problem);
            }
        }
    }
}
