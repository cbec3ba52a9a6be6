//! Tests that `run`, `advise`, `prove` and `compare` print one screen, and the rest with `--full`.

use std::fs;

use rollproof::internals::safe::columns;

use crate::common::{TestDir, assert_contains, repository_root};
use crate::harness::{CommandOutput, first_subdirectory};

/// The lines that a terminal of 24 rows shows above the next prompt.
const SCREEN_LINES: usize = 23;
const SHOP: &str = "scenarios/shop --to 1.36 --strategy eks-managed";
/// A workload that survives an upgrade, unless its clients reuse connections.
const SAFE: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: example/web
        ports: [{containerPort: 80}]
        readinessProbe: {httpGet: {path: /, port: 80}}
        lifecycle: {preStop: {exec: {command: [sleep, '15']}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}
";

fn workspace() -> TestDir {
    let dir = TestDir::with_files(&[("storefront/web.yaml", SAFE)]);
    for file in
        fs::read_dir(repository_root().join("scenarios/shop")).expect("the output is readable").map(Result::unwrap)
    {
        dir.write(
            format!("scenarios/shop/{}", file.file_name().display()),
            fs::read(file.path()).expect("the output is readable"),
        );
    }
    dir
}

#[track_caller]
fn assert_one_screen(output: &CommandOutput, verdict: &str) {
    let text = output.text();
    assert!(text.lines().count() <= SCREEN_LINES && text.lines().all(|line| columns(line) <= 80), "{text}");
    assert!(output.stdout.starts_with(verdict) && output.stdout.matches(verdict).count() == 1, "{text}");
    assert_eq!(text.matches("\nNEXT ").count(), 1, "{text}");
}

#[track_caller]
fn assert_ends_with_verdict(output: &CommandOutput) {
    let lines: Vec<&str> = output.stdout.lines().collect();
    assert!(lines.len() > SCREEN_LINES, "{}", output.stdout);
    assert_eq!(lines.first(), lines.last());
}

#[test]
fn a_refuted_run_fits_one_screen_and_saves_the_rest() {
    let dir = workspace();
    let short = dir.run(&format!("run {SHOP} --seeds 3")).assert_code(1);
    assert_one_screen(&short, "✗ REFUTED");
    assert_eq!(short.stdout.matches("Fix: ").count(), 3, "{}", short.stdout);
    assert_contains(&short.stdout, "\n  shop: 1.35.0 to 1.36.0 with eks-managed, on 3 assumed nodes");
    assert_contains(&short.stderr, "3 workloads\n");
    let full = dir.run(&format!("run {SHOP} --seeds 3 --full --no-out")).assert_code(1);
    assert_ends_with_verdict(&full);
    let saved = dir.read(first_subdirectory(&dir.join("output/imported")).join("report.txt"));
    for section in ["\nWHY ", "\nCHECKS ", "\nUPGRADE ", "\nPODS ", "assumed: node-count", "Replay: --seed 1"] {
        assert!(!short.stdout.contains(section), "{section}");
        assert!(full.stdout.contains(section) && saved.contains(section), "{section}");
    }
}

#[test]
fn the_timeline_has_blocks_and_none_of_the_providers_nodes() {
    let full = workspace().run(&format!("run {SHOP} --seed 1 --full --no-out")).assert_stdout_has("▒ draining");
    let row = full.stdout.lines().find(|line| line.starts_with("  control plane ")).unwrap();
    assert!(row.ends_with('█'), "{row}");
    assert!(!full.stdout.contains("master-") && !full.stdout.contains("\n  clients"), "{}", full.stdout);
}

#[test]
fn a_pass_has_one_line_per_accepted_assumption_and_no_warning_about_assumed_values() {
    let dir = workspace();
    let line = "run storefront --to 1.34 --strategy kops --seed 1 --accept assumed";
    let short = dir.run(line).assert_code(0);
    assert_one_screen(&short, "✓ HOLDS");
    assert_contains(&short.stdout, "\nASSUMED Each request opens a new connection; if not, web is at risk\n");
    assert!(!short.text().contains("upgrading etcd"), "{}", short.text());
    dir.run(&format!("{line} --set cluster.etcd.version.from=3.5.21")).assert_stderr_has("upgrading etcd from 3.5.21");
}

#[test]
fn the_title_names_the_input_but_the_scenario_keeps_its_name() {
    let dir = workspace();
    let run = |input: &str| format!("run {input} --seed 1 --no-out");
    dir.run(&run("storefront/")).assert_stdout_has("\n  storefront: 1.");
    dir.run(&run("storefront/web.yaml")).assert_stdout_has("\n  web: 1.");
    dir.run(&run("storefront --set name=prod")).assert_stdout_has("\n  prod: 1.");
    dir.run_with_stdin(&run("-"), SAFE).assert_stdout_has("\n  imported: 1.");
    assert_eq!(dir.run(&run("storefront -o json")).json()["scenario"]["name"], "imported");
}

#[test]
fn lost_requests_are_listed_under_whole_names() {
    let name = "release-name-harbor-registry-controller";
    let dir = TestDir::with_files(&[("in.yaml", &SAFE.replace("web", name).replace("'15'", "'0'"))]);
    dir.run("run in.yaml --seed 1 --no-out --full").assert_stdout_has(&format!("\n  by workload\n    {name} "));
}

#[test]
fn a_short_report_names_its_gaps() {
    let dir = workspace();
    dir.write("gap/web.yaml", SAFE.replace("      containers:", "      schedulerName: own\n      containers:"));
    let id = "field:default/web:schedulerName";
    dir.run("run gap --seed 1 --no-out").assert_code(3).assert_stdout_has("\nGAP ").assert_stdout_has(id);
    dir.run(&format!("run gap {SHOP} --seed 1 --no-out")).assert_code(1).assert_stdout_has(id);
}

#[test]
fn advice_fits_one_screen_and_its_patch_folder_has_the_commands() {
    let dir = workspace();
    let short = dir.run(&format!("advise {SHOP} --seeds 2 --patch fixes --accept assumed")).assert_code(0);
    assert_one_screen(&short, "✓ HOLDS with 5 changes");
    short.assert_says("fixes/report.txt").assert_says("restarts 2 workloads");
    assert_contains(&dir.read("fixes/report.txt"), "kubectl apply -f fixes/pdb-cart.yaml");
}

#[test]
fn a_report_with_questions_stays_within_the_limit_of_every_report() {
    const MAX_LINES: usize = 40;
    let compare = "compare storefront --strategies kops,kubeadm --seeds 3";
    for line in [&format!("advise {SHOP} --seeds 2 --patch fixes"), compare] {
        let report = workspace().run(line).assert_stdout_has("connections = ").stdout;
        assert!(report.lines().count() <= MAX_LINES && report.lines().all(|line| columns(line) <= 80), "{report}");
    }
}

#[test]
fn a_comparison_fits_one_screen() {
    let (dir, line) = (workspace(), "compare storefront --strategies kops,kubeadm --seeds 3");
    dir.write(
        "storefront/rollproof-facts.toml",
        "cluster.control_plane.replicas = 3\n[workload.'*']\nconnections = 'new'\nhas_sleep = true\n",
    );
    assert_one_screen(&dir.run(line).assert_says("from Kubernetes 1."), "storefront: ");
    assert_ends_with_verdict(&dir.run(&format!("{line} --full")).assert_stdout_has("\nSAFETY MARGINS"));
}

#[test]
fn a_proof_fits_one_screen_and_names_each_flaw_with_its_fix() {
    let dir = workspace();
    let line = "prove storefront --strategy kops --invariants etcd-quorum --kinds etcd-member-stop --bound 0.5";
    let short = dir.run(line).assert_code(1);
    assert_one_screen(&short, "✗ REFUTED");
    short.assert_says("etcd loses quorum").assert_says("Fix: 5 control-plane nodes");
    assert_ends_with_verdict(&dir.run(&format!("{line} --full")).assert_stdout_has("\nSEARCH"));
}

#[test]
fn the_headline_names_a_lost_quorum_before_the_workloads() {
    let fault = "fault=[{kind='zone-outage',target='zone-1',at='50%'}]";
    let command = format!("run book-ch18 --seed 1 --no-out --set cluster.control_plane.zones=1 --set {fault}");
    TestDir::new().run(&command).assert_code(1).assert_says("REFUTED: etcd loses quorum, and 1 workload");
}
