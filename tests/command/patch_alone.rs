//! The patch makes nothing worse, even if the steps by hand are never made.

use std::collections::BTreeMap;

use crate::common::servers::{APART, SPREAD, Server, manifests};
use crate::common::{TestDir, flow_style_manifest, scaled, set_indices};

const SEVERITIES: [&str; 4] = ["blocks", "outage", "errors", "violation"];
const SHUNS_DB: &str = "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: \
    [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: db-deployment}}}]}},";

/// The rank of the worst finding of each workload. 0 is the worst.
fn findings(dir: &TestDir, input: &str) -> BTreeMap<String, usize> {
    let result = dir.run(&format!("run {input} --seeds 20 --no-out -o json")).json();
    let mut worst = BTreeMap::new();
    for finding in result["findings"].as_array().into_iter().flatten() {
        let Some(rank) = SEVERITIES.iter().position(|name| finding["severity"] == *name) else { continue };
        let known = worst.entry(finding["object"].to_string()).or_insert(rank);
        *known = rank.min(*known);
    }
    worst
}

/// Returns the report of `advise`.
fn assert_no_worse(servers: &[Server], nodes: u64, strategy: &str) -> String {
    let facts = format!("[pool.workers]\ncount = {nodes}\nzones = 1\n");
    let dir = TestDir::with_files(&[("all.yaml", &manifests(servers)), ("facts.toml", &facts)]);
    let input = format!("all.yaml --facts facts.toml --to 1.35 --strategy {strategy} --accept assumed");
    let before = findings(&dir, &input);
    let report = dir.run(&format!("advise {input} --seeds 4 --patch fixes")).text();
    if dir.join("fixes/fixes.diff").exists() {
        let mut apply = std::process::Command::new("git");
        assert!(
            apply.args(["apply", "fixes/fixes.diff"]).current_dir(dir.path()).status().expect("git runs").success()
        );
        for (object, rank) in findings(&dir, &input) {
            assert!(before.get(&object).is_some_and(|old| *old <= rank), "{object} is worse:\n{report}");
        }
    }
    report
}

#[test]
fn a_port_that_no_service_targets_gets_no_probe() {
    let pod =
        "{metadata: {labels: {app: queue}}, spec: {containers: [{name: q, image: q, ports: [{containerPort: 80}]}]}}";
    let spec = format!("spec: {{replicas: 2, selector: {{matchLabels: {{app: queue}}}}, template: {pod}}}");
    let dir = TestDir::with_files(&[("all.yaml", &flow_style_manifest("apps/v1", "Deployment", "name: queue", &spec))]);
    dir.write("small.toml", "pool.workers = { count = 2, zones = 1 }\ncluster.control_plane.replicas = 1\n");
    let plan = "--facts small.toml --strategy kubectl-drain --from 1.35 --to 1.35 --accept assumed";
    dir.run(&format!("advise all.yaml {plan} --seeds 2 --patch fixes")).assert_says("if it really serves requests");
    let files = crate::harness::read_tree(&dir.join("fixes"));
    assert!(files.values().all(|bytes| !String::from_utf8_lossy(bytes).contains("tcpSocket")));
}

#[cfg(feature = "slow")]
mod slow {
    use rand::seq::IndexedRandom;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    #[test]
    fn the_patch_alone_adds_no_finding_and_worsens_none() {
        for index in set_indices(scaled(4, 40)) {
            let rng = &mut ChaCha8Rng::seed_from_u64(index);
            let mut server = |name, placements: &[&'static str]| Server {
                replicas: rng.random_range(1..=2),
                pdb: *[None, None, Some("maxUnavailable: 1")].choose(rng).unwrap(),
                sleep: *[0, 15].choose(rng).unwrap(),
                placement: placements.choose(rng).unwrap(),
                ..Server::sound(name)
            };
            let servers = [server("api", &["", APART, SPREAD, SHUNS_DB]), server("db", &["", APART])];
            let strategy = ["kubeadm", "kubespray", "gke-surge", "eks-managed"].choose(rng).unwrap();
            let needs_room = servers[0].placement == SHUNS_DB && servers[1].replicas > 1;
            assert_no_worse(&servers, rng.random_range(2..=3) + u64::from(needs_room), strategy);
        }
    }

    #[test]
    fn a_replica_that_would_stay_pending_waits_too() {
        let report = assert_no_worse(&[Server { placement: APART, ..Server::single("web") }], 1, "eks-managed");
        assert!(report.contains("Left out: "), "{report}");
    }

    #[test]
    fn replicas_that_need_another_node_wait_for_it() {
        let servers = [Server { placement: SHUNS_DB, ..Server::single("api") }, Server::single("db")];
        let report = assert_no_worse(&servers, 2, "kubeadm");
        assert!(report.contains("Left out: "), "{report}");
    }

    #[test]
    fn a_sleep_does_not_wait_for_the_node_that_replicas_need() {
        let hasty = Server { sleep: 0, ..Server::sound("web") };
        let servers = [Server::single("api"), Server::single("cart"), Server::single("mail"), hasty];
        let facts = "[pool.workers]\ncount = 2\nzones = 1\nmax_pods = 4\n";
        let dir = TestDir::with_files(&[("all.yaml", &manifests(&servers)), ("facts.toml", facts)]);
        let plan = "--facts facts.toml --to 1.35 --strategy gke-surge --accept assumed";
        let patch = &dir.run(&format!("advise all.yaml {plan} --seeds 4 --patch fixes -o json")).json()["patch"];
        let included = patch["included"].to_string();
        assert!(included.contains("app.api.pre_stop") && !included.contains("app.api.replicas"), "{patch}");
    }

    #[test]
    fn the_result_of_a_partial_patch_has_a_finding_for_each_harmed_workload() {
        let servers = [Server { placement: APART, ..Server::single("web") }, Server::single("kept")];
        let facts = "[pool.workers]\ncount = 1\nzones = 1\n";
        let dir = TestDir::with_files(&[("all.yaml", &manifests(&servers)), ("facts.toml", facts)]);
        let plan = "--facts facts.toml --to 1.35 --strategy eks-managed --accept assumed --keep app.kept";
        let result = dir.run(&format!("advise all.yaml {plan} --seeds 4 --patch fixes -o json")).json();
        let findings = result["findings"].as_array().expect("a list of findings");
        let harmed = ["web", "kept"].map(|name| findings.iter().any(|it| it["workload"] == name));
        assert_eq!(harmed, [true, true], "{findings:?}");
    }
}
