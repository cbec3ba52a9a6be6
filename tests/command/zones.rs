//! Tests of quorums and latencies that know zones, and of quorums that an upgrade cannot keep.

use crate::common::TestDir;
use crate::harness::collapse_whitespace;

/// Six brokers in three zones, of which GKE drains one zone at a time.
const KAFKA: &str = "schema = 1
cluster.version = { from = '1.35', to = '1.36' }
strategy = { name = 'gke-surge', max_surge = 2 }
node_pool = [
  { name = 'brokers', count = 6, cpu = '7900m' },
  { name = 'clients', count = 1, upgrade = false, runs_apps = false },
]
[app.kafka]
kind = 'StatefulSet'
pod_management = 'Parallel'
replicas = 6
cpu = '6000m'
spread = 'zones'
volume = {}
readiness.period = '10s'
operator.pdb = 'until-in-sync'
replication = { copies = 3, min_in_sync = 2, catch_up = '5m', client_retry = '2m', failure_domain = 'zone' }
traffic.producers = { from = 'pool:clients', rps = 10 }
";
const RUN: &str = "run kafka.toml --seed 1 --no-out -o json";

fn kafka() -> TestDir {
    TestDir::with_files(&[("kafka.toml", KAFKA)])
}

#[test]
fn rack_aware_brokers_are_upgraded_a_zone_at_a_time() {
    let dir = kafka();
    let by_zone = dir.run(RUN).assert_code(0).json();
    let by_pod = dir.run(&format!("{RUN} --set app.kafka.replication.failure_domain=pod")).assert_code(0).json();
    assert_eq!(by_zone["pods"]["min_ready"]["kafka"], 4);
    assert_eq!(by_pod["pods"]["min_ready"]["kafka"], 5);
    assert!(by_zone["upgrade"]["seconds"].as_f64() < by_pod["upgrade"]["seconds"].as_f64());
}

#[test]
fn three_copies_in_two_zones_do_not_survive_the_drain_of_a_zone() {
    let result = kafka().run(&format!("{RUN} --set node_pool.brokers.zones=2")).assert_code(1).json();
    assert_eq!(result["findings"][0]["cause"], "quorum-zones");
}

#[test]
fn a_budget_that_ignores_zones_lets_the_next_zone_go_too_early() {
    let plain = "--set app.kafka.operator.pdb=none --set app.kafka.pdb.max_unavailable=2";
    kafka().run(&format!("{RUN} {plain} --set app.kafka.replication.catch_up=20m")).assert_code(1);
}

#[test]
fn strimzis_rack_is_a_failure_domain_only_if_it_is_the_zone() {
    for (key, is_zone) in [("topology.kubernetes.io/zone", true), ("example.com/rack", false)] {
        let manifest = format!(
            "apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka\nmetadata: {{name: events}}\nspec:\n  kafka:\n    \
             replicas: 3\n    rack: {{topologyKey: {key}}}\n    config: {{default.replication.factor: 3}}\n"
        );
        let imported = TestDir::with_files(&[("kafka.yaml", &manifest)]).run("import kafka.yaml").stdout;
        assert!(imported.contains("replication.copies"), "{imported}");
        assert_eq!(imported.contains("failure_domain = \"zone\""), is_zone, "{imported}");
    }
}

const SITES: &str = "schema = 1
cluster.version = { from = '1.35', to = '1.36' }
cluster.control_plane.zones = 3
strategy.name = 'kubeadm'
node_pool = [{ name = 'workers', count = 1 }]
";

#[test]
fn a_pair_of_zones_has_the_larger_of_their_latencies() {
    let dir = TestDir::with_files(&[("sites.toml", SITES)]);
    let digest = |latency: &str| {
        let command = format!("run sites.toml --seed 1 --no-out -o json --set cluster.timings.zone_network={latency}");
        dir.run(&command).assert_code(0).json()["digest"].clone()
    };
    assert_eq!(digest("{zone-1='1ms',zone-2='40ms',zone-3='40ms'}"), digest("40ms"));
    assert_ne!(digest("{zone-3='40ms'}"), digest("40ms"));
    assert_ne!(digest("{zone-3='40ms'}"), digest("as-network"));
}

#[test]
fn an_impossible_latency_of_a_zone_is_refused() {
    let dir = TestDir::with_files(&[("sites.toml", SITES)]);
    let check = |set: &str| dir.run(&format!("check sites.toml --resolved --set cluster.timings.zone_network.{set}"));
    check("zone-3=40ms").assert_code(0).assert_stdout_has("zone_network = { zone-3 = \"40ms\" }");
    check("zone-4=40ms").assert_code(2).assert_says("the cluster has zone-1, zone-2 and zone-3");
    check("zone-3=400ms").assert_code(2).assert_says("set `cluster.etcd.election`");
    check("zone-3=true").assert_code(2);
}

#[test]
fn a_single_control_plane_node_is_named_with_the_id_to_accept() {
    let dir = TestDir::with_files(&[("sites.toml", SITES)]);
    let run = "run sites.toml --seed 1 --no-out --set cluster.control_plane={replicas=1,zones=1}";
    dir.run(run).assert_code(1).assert_says("only one control-plane node").assert_says("--accept outage:etcd-quorum");
    dir.run(&format!("{run} --accept outage:etcd-quorum")).assert_code(0);
}

#[test]
fn karpenter_needs_a_termination_grace_period_to_move_a_primary() {
    let manifests = "apiVersion: postgresql.cnpg.io/v1\nkind: Cluster\nmetadata: {name: db, namespace: shop}\n\
                     spec: {instances: 3, storage: {size: 20Gi}}\n";
    let dir = TestDir::with_files(&[("db.yaml", manifests)]);
    let result = dir.run("run db.yaml --to 1.34 --strategy karpenter-drift --seed 1 --no-out -o json").json();
    let finding = &result["findings"][0];
    assert_eq!(finding["cause"], "leader-node-skipped");
    assert!(finding["fix"].as_str().unwrap().contains("terminationGracePeriod"), "{finding}");
}

#[test]
fn copies_without_a_minimum_in_sync_get_a_warning() {
    let warnings = |replication: &str| {
        let text = format!(
            "schema = 1\ncluster.version = {{ from = '1.35.4', to = '1.36.2' }}\nstrategy.name = 'gke-surge'\n\
             node_pool = [{{ name = 'workers', count = 6 }}]\n\
             app.db = {{ kind = 'StatefulSet', replicas = 6, replication = {{ {replication} }} }}\n"
        );
        crate::common::TestDir::with_files(&[("db.toml", &text)]).run("check db.toml").stderr
    };
    assert!(warnings("quorum = 'majority', copies = 3").contains("add `min_in_sync = 2`"));
    assert!(!warnings("quorum = 'majority', copies = 3, min_in_sync = 2").contains("min_in_sync"));
}

#[test]
fn a_storage_class_can_free_its_volumes_from_their_zone() {
    for (provisioner, parameters, is_regional) in [
        ("disk.csi.azure.com", "storageaccounttype: Premium_ZRS", true),
        ("disk.csi.azure.com", "storageAccountType: Premium_LRS", false),
        ("driver.longhorn.io", "volumeTopology: any", true),
        ("driver.longhorn.io", "volumeTopology: regional", true),
        ("driver.longhorn.io", "volumeTopology: zonal", false),
    ] {
        let manifests = format!(
            "{{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {{name: a}}, provisioner: {provisioner}, \
             parameters: {{{parameters}}}}}\n---\n\
             {{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: a}}, \
             spec: {{selector: {{matchLabels: {{a: b}}}}, \
             template: {{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{name: a, image: a}}]}}}}, \
             volumeClaimTemplates: [{{metadata: {{name: a}}, spec: {{storageClassName: a}}}}]}}}}\n"
        );
        let scenario = TestDir::with_files(&[("all.yaml", &manifests)]).run("import all.yaml").assert_code(0).stdout;
        assert_eq!(scenario.contains("binds = \"region\""), is_regional, "{parameters}");
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn five_members_in_three_zones_are_not_told_to_be_five() {
        let dir = kafka();
        let store = "--set app.kafka.replicas=5 --set app.kafka.replication={quorum='majority',client_retry='1m'}";
        let options = "--kinds zone-outage --invariants app-quorum --bound 0.5 --strategy eks";
        let proof = dir.run(&format!("prove kafka.toml {store} {options}")).assert_code(1);
        let proof = proof.assert_says("five members over five zones, or 9 evenly over 3 zones");
        assert!(!collapse_whitespace(&proof.stdout).contains("run five members"));
    }
}
