//! Tests the default report of a whole cluster: its length, its order, its figures and the guesses that it names.

use proptest::prelude::*;
use rollproof::internals::safe::columns;
use serde_json::json;

use crate::common::servers::{Server, manifests};
use crate::common::{TestDir, assert_contains, flow_style_manifest, scaled};
use crate::harness::{CommandOutput, collapse_whitespace};

const SUMMARY_LINES: usize = 40;
const RUN: &str = "run in.yaml --from 1.33 --to 1.34 --seeds 3 --no-out --accept assumed";

fn run(yaml: &str, more: &str) -> CommandOutput {
    TestDir::with_files(&[("in.yaml", yaml)]).run(format!("{RUN} {more}").trim())
}

fn blocker(name: &str) -> Server {
    Server { pdb: Some("minAvailable: 3"), ..Server::sound(name) }
}

fn without_hook(name: &str) -> Server {
    Server { sleep: 0, ..Server::sound(name) }
}

fn store(name: &str) -> Server {
    Server { kind: "StatefulSet", ..Server::single(name) }
}

/// A workload whose preStop hook runs `sleep` in `image`.
fn exec_sleep(image: &str) -> String {
    let yaml = Server::sound("web").yaml().replace("example.test/app:1", image);
    yaml.replace("sleep: {seconds: 15}", "exec: {command: [/bin/sleep, '15']}")
}

/// The manifests of one workload with one of several problems, or none.
fn troubled(name: &str, trouble: u8) -> String {
    let with_pod = |field: &'static str| Server { placement: field, ..Server::sound(name) }.yaml();
    match trouble {
        0 => blocker(name).yaml(),
        1 => without_hook(name).yaml(),
        2 => Server::single(name).yaml(),
        3 => store(&format!("{name}-redis")).yaml(),
        4 => Server { pdb: None, ..Server::pair(name) }.yaml(),
        5 => Server::sound(name).yaml().replace("readinessProbe", "livenessProbe"),
        6 => with_pod("schedulerName: own,"),
        7 => with_pod("volumes: [{name: data, persistentVolumeClaim: {claimName: data}}],"),
        8 => Server::sound(name).yaml().replace("image:", "imagePullPolicy: Never, image:"),
        9 => Server::sound(name).yaml().replace("policy/v1", "policy/v1beta1"),
        10 => flow_style_manifest(
            "v1",
            "Service",
            &format!("name: {name}"),
            "spec: {type: LoadBalancer, selector: {a: b}, ports: [{port: 80}]}",
        ),
        _ => Server::sound(name).yaml(),
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: scaled(1, 4),
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        failure_persistence: None,
        max_shrink_iters: 0,
        ..ProptestConfig::default()
    })]

    #[test]
    fn a_default_report_fits_its_lines_and_names_a_blocker_first(troubles in prop::collection::vec(0..12_u8, 12..24)) {
        let name = |index: usize| format!("a-workload-with-a-rather-long-name-{index}");
        let mut yaml = blocker("stuck").yaml();
        yaml.extend(troubles.iter().enumerate().map(|(index, trouble)| troubled(&name(index), *trouble)));
        let file = "clusters/production/eu-west-1/namespaces/shop/applications/storefront/manifests.yaml";
        let dir = TestDir::with_files(&[(file, &yaml)]);
        for command in ["run --seeds 3 --no-out", "run --seeds 3 --fail-on errors", "advise --seeds 1 --patch fixes"] {
            let output = dir.run(&format!("{command} clusters --from 1.33 --to 1.34"));
            prop_assert!(output.text().lines().count() <= SUMMARY_LINES, "{}", output.text());
            prop_assert!(output.stdout.lines().all(|line| columns(line) <= 80), "{}", output.stdout);
            let first = output.stdout.lines().find(|line| ["BLOCKS", "OUTAGE", "ERRORS"].iter().any(|it| line.starts_with(it)));
            prop_assert!(first.is_some_and(|line| line.starts_with("BLOCKS")), "{}", output.stdout);
        }
    }
}

#[test]
fn larger_harm_comes_first_and_single_replicas_fold_into_two_groups() {
    let mut servers = vec![without_hook("hasty"), blocker("stuck"), store("redis"), store("postgres")];
    servers.extend((1..=6).map(|index| Server::single(&format!("web-{index}"))));
    let slow_stores = "--set app.redis.start_up=5m --set app.postgres.start_up=5m";
    let report = run(&manifests(&servers), slow_stores).assert_code(1).stdout;
    let headings = [
        "BLOCKS  Deployment shop/stuck",
        "OUTAGE  2 workloads have only one replica, and more would not be safe.",
        "OUTAGE  6 workloads have only one replica.",
        "ERRORS  Deployment shop/hasty",
    ];
    let places = headings.map(|heading| report.find(heading).unwrap_or_else(|| panic!("{heading}\n{report}")));
    assert!(places.is_sorted(), "{report}");
}

#[test]
fn a_workload_appears_once_if_the_fix_of_its_blocker_removes_all_harm() {
    let yaml = Server { sleep: 0, ..blocker("stuck") }.yaml();
    assert_eq!(run(&yaml, "-o json").json()["findings"].as_array().unwrap().len(), 2);
    let report = run(&yaml, "").stdout;
    assert_eq!(report.matches("shop/stuck").count(), 1, "{report}");
    assert_contains(&report, "BLOCKS");
}

#[test]
fn a_blocker_does_not_hide_the_harm_that_its_fix_leaves() {
    let yaml = Server { pdb: Some("minAvailable: 1"), ..store("postgres") }.yaml();
    let report = run(&yaml, "").stdout;
    assert_contains(&report, "BLOCKS  StatefulSet shop/postgres");
    assert_contains(&report, "OUTAGE  StatefulSet shop/postgres");
}

#[test]
fn the_full_report_starts_with_one_line_for_each_workload() {
    let yaml = manifests(&[Server::sound("fine"), Server::single("alone")]);
    let lines = "\nWORKLOADS\n  outage      Deployment shop/alone\n  safe        Deployment shop/fine\n\nOUTAGE";
    run(&yaml, "--full").assert_stdout_has(lines);
}

#[test]
fn a_verdict_states_what_was_measured() {
    let yaml = Server::sound("web").yaml();
    let managed = run(&yaml, "--strategy gke --set node_pool.workers.count=12").assert_code(0);
    assert!(!managed.text().contains("etcd") && !managed.text().contains("3 nodes"), "{}", managed.text());
    assert!(!managed.assert_says("on 12 nodes, in about").text().contains("assumed rates"));
    run(&yaml, "--strategy gke --full").assert_says("requests lost at assumed rates; longest API outage");
    run(&yaml, "--strategy kubeadm").assert_says("on 6 assumed nodes").assert_says("etcd failure tolerance 0");
    run(&blocker("web").yaml(), "--strategy eks --full").assert_says("min, 0 nodes upgraded");
}

#[test]
fn a_pass_that_lost_quorum_does_not_say_that_it_nearly_did() {
    let fault = "fault=[{kind='etcd-member-stop',target='each',at='30s',lasting='10s'}]";
    let options = format!("--strategy kubeadm --set objective.quorum_breaks=1 --set {fault}");
    let words = format!("{RUN} {options}");
    let dir = TestDir::with_files(&[("in.yaml", &Server::sound("web").yaml())]);
    let report = dir.run_args(&words.split(' ').collect::<Vec<_>>()).assert_code(0).assert_says("etcd lost quorum");
    assert!(!collapse_whitespace(&report.stdout).contains("would have broken"), "{}", report.stdout);
}

#[test]
fn a_finding_names_the_guess_that_it_depends_on() {
    let stated = Server { pdb: Some("minAvailable: 1"), ..Server::single("web") }.yaml();
    assert!(!run(&stated, "").stdout.contains("(assumed:"));
    run(&stated.replace("replicas: 1, ", ""), "").assert_says("The manifest has no `replicas`.");

    let volumes = "volumes: [{name: data, persistentVolumeClaim: {claimName: data}}], containers:";
    let mounted = stated.replace("containers:", volumes);
    run(&mounted, "").assert_says("(assumed: a ReadWriteOnce claim)").assert_says("Claim is not in the input");
    let spec = "spec: {accessModes: [ReadWriteOnce]}";
    let claim = flow_style_manifest("v1", "PersistentVolumeClaim", "name: data, namespace: shop", spec);
    assert!(!run(&(mounted + &claim), "").assert_code(1).stdout.contains("(assumed:"));
}

#[test]
fn a_pod_that_fits_on_no_assumed_node_says_that_they_are_assumed() {
    let yaml = Server::sound("web").yaml().replace("image:", "resources: {requests: {cpu: 3}}, image:");
    let yaml = yaml + &Server::single("other").yaml();
    let options = "--strategy kubeadm --set node_pool.workers.cpu=3500 --set app.web.replicas=6 --set app.web.spread=one-per-host";
    run(&yaml, options).assert_code(1).assert_says("(assumed: the nodes)");
}

#[test]
fn a_sleep_program_in_an_unknown_image_is_an_assumption() {
    let line = "ASSUMED Images have `sleep` for preStop hooks";
    run(&exec_sleep("example.test/app:1"), "").assert_code(0).assert_stdout_has(line);
    for known in ["nginx:1.27", "example.test/app:1-alpine"] {
        assert!(!run(&exec_sleep(known), "").assert_code(0).stdout.contains("`sleep`"), "{known}");
    }
    let dir = TestDir::with_files(&[("in.yaml", &exec_sleep("example.test/app:1"))]);
    dir.write("facts.toml", "[workload.\"shop/web\"]\nhas_sleep = true\n");
    assert!(!dir.run(&format!("{RUN} --facts facts.toml")).assert_code(0).stdout.contains("`sleep`"));
    dir.write("facts.toml", "[workload.\"shop/web\"]\nhas_sleep = false\n");
    dir.run(&format!("{RUN} --facts facts.toml")).assert_code(1);
}

#[test]
fn slow_requests_are_an_assumption_of_their_own() {
    let line = "ASSUMED Requests take milliseconds";
    let dir = TestDir::with_files(&[("in.yaml", &Server { sleep: 5, ..Server::sound("web") }.yaml())]);
    dir.run(RUN).assert_code(0).assert_stdout_has(line);
    dir.write("facts.toml", "[workload.\"shop/web\"]\nlatency = \"50ms\"\n");
    assert!(!dir.run(&format!("{RUN} --facts facts.toml")).assert_code(0).stdout.contains("milliseconds"));
}

#[test]
fn a_refuted_report_describes_a_gap_that_may_block_the_drain() {
    let owner = "ownerReferences: [{apiVersion: example.test/v1, kind: Plane, name: blue, uid: '1', controller: true}]";
    let spec = "spec: {minAvailable: 1, selector: {matchLabels: {app: web-deployment}}}";
    let pdb =
        flow_style_manifest("policy/v1", "PodDisruptionBudget", &format!("name: web, namespace: shop, {owner}"), spec);
    run(&(Server::single("web").yaml() + &pdb), "")
        .assert_code(1)
        .assert_says("allows no eviction, so it blocks a drain");
}

#[test]
fn a_gate_spells_out_only_what_has_changed() {
    let mut servers: Vec<_> = (1..=6).map(|index| Server::single(&format!("web-{index}"))).collect();
    let dir = TestDir::with_files(&[("in.yaml", &manifests(&servers))]);
    let gate = format!("{RUN} --baseline known.json");
    dir.run(&format!("{gate} --update-baseline")).assert_code(0);
    let unchanged = dir.run(&gate).assert_code(0).text();
    assert!(unchanged.lines().count() < 24 && !unchanged.contains("shop/web"), "{unchanged}");
    servers.push(Server::single("new"));
    dir.write("in.yaml", manifests(&servers));
    let changed = dir.run(&gate).assert_code(1).assert_stdout_has("OUTAGE  Deployment shop/new");
    assert!(!changed.stdout.contains("shop/web"), "{}", changed.stdout);
    dir.run(&format!("{gate} --full")).assert_stdout_has("- shop/web-1: ");
}

#[test]
fn a_strategy_states_its_evidence() {
    let yaml = Server::sound("web").yaml();
    for (strategy, evidence) in [("kubeadm", "measured"), ("gke-surge", "documentation")] {
        let options = format!("--strategy {strategy}");
        assert_eq!(run(&yaml, &format!("{options} -o json")).json()["strategy_evidence"], json!(evidence));
        run(&yaml, &format!("{options} --full")).assert_says(&format!("strategy evidence: {evidence}"));
        TestDir::new().run(&format!("show {strategy}")).assert_says(&format!("Evidence: {evidence}"));
    }
}

#[test]
fn a_path_is_broken_only_after_a_slash_and_only_if_it_exceeds_the_line() {
    let fitting = "a-folder-with-a-long-name/another-folder-with-a-long-name/the-deployment.yaml";
    let longer = format!("yet-another-folder/{fitting}");
    for (file, whole) in [(fitting, fitting), (&longer, "the-deployment.yaml:")] {
        let dir = TestDir::with_files(&[(file, &Server::single("web").yaml())]);
        let report = dir.run(&format!("run {file} --seed 1 --no-out")).assert_stdout_has(whole).stdout;
        assert!(report.lines().all(|line| columns(line) <= 80), "{report}");
    }
}

#[test]
fn an_ingress_daemon_set_is_explained_by_what_stops_its_pods() {
    let container = "{name: controller, image: 'registry.k8s.io/ingress-nginx/controller:v1.12.1', \
        ports: [{containerPort: 80, hostPort: 80}], readinessProbe: {httpGet: {port: 80}}}";
    let template = format!("{{metadata: {{labels: {{app: edge}}}}, spec: {{containers: [{container}]}}}}");
    let spec = format!("spec: {{selector: {{matchLabels: {{app: edge}}}}, template: {template}}}");
    let backend = "spec: {defaultBackend: {service: {name: web-deployment, port: {number: 8080}}}}";
    let yaml = Server::sound("web").yaml()
        + &flow_style_manifest("apps/v1", "DaemonSet", "name: edge, namespace: shop", &spec)
        + &flow_style_manifest("networking.k8s.io/v1", "Ingress", "name: web, namespace: shop", backend);
    let result = run(&yaml, "--strategy kubeadm --set app.edge.restart_at=2m -o json").assert_code(1).json();
    assert_eq!(result["findings"][0]["cause"], "daemon-set-rollout");
}

#[test]
fn a_patch_warns_that_it_sets_a_count_which_the_manifest_leaves_out() {
    let stated = Server::single("web").yaml();
    for (yaml, warns) in [(stated.replace("replicas: 1, ", ""), true), (stated, false)] {
        let dir = TestDir::with_files(&[("in.yaml", &yaml)]);
        dir.run("advise in.yaml --from 1.33 --to 1.34 --seeds 1 --patch fixes --accept assumed").assert_code(0);
        assert_eq!(collapse_whitespace(&dir.read("fixes/report.txt")).contains("overwrite that count"), warns);
    }
}

#[test]
fn a_pass_names_the_defaults_of_a_kubeadm_control_plane() {
    let dir = TestDir::with_files(&[("in.yaml", &Server::sound("web").yaml())]);
    let run = |more: &str| dir.run(&format!("run in.yaml --strategy kubeadm --seeds 3 --no-out {more}"));
    let old = "--from 1.30 --to 1.31";
    run(old).assert_code(3).assert_says("ASSUMED Control-plane kubelets stay local");
    let connections = "--set app.web.traffic.users.connections=new";
    run(&format!("{old} {connections} --full")).assert_code(3).assert_says("`version-skew` check");
    let recent = run("--from 1.33 --to 1.34 --accept assumed")
        .assert_code(0)
        .assert_says("not tested: The API load balancer closes");
    assert!(!recent.stdout.contains("kubelets"), "{}", recent.stdout);
    let stated = run("--from 1.33 --to 1.34 --set cluster.control_plane.load_balancer.preset=haproxy --accept assumed");
    assert!(!stated.assert_code(0).stdout.contains("API load balancer"));
}
