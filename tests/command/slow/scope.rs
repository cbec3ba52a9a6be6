//! Tests that a verdict lists unsimulated input and assumed values, and the `--accept` option.

use std::path::PathBuf;

use rollproof::Verdict;
use rollproof::internals::scenario;
use serde_json::{Value as Json, json};

use crate::common::servers::{APART, Server};
use crate::common::{TestDir, parse, scaled};
use crate::harness::{CommandOutput, output_of};

/// A scenario whose upgrade violates no invariant: two replicas on two nodes, with a PodDisruptionBudget.
const PASSING_SCENARIO_TOML: &str = r#"
schema = 1
name = "plan"
cluster.version = { from = "1.33.0", to = "1.34.0" }
cluster.control_plane.replicas = 1
strategy.name = "kubeadm"
node_pool = [{ name = "workers", count = 2 }]
app.web = { replicas = 2, pdb = { min_available = 1 } }
objective.laws = ["completion"]
"#;

const UNSIMULATED_INPUT_TOML: &str = r#"
[[gap]]
id = "unrendered"
message = "the overlay was not rendered"
fix = "render it first"
location = "overlay/kustomization.yaml:1"
"#;

/// `prove`, `advise` and `compare` command lines, with arguments that keep them fast.
const FAST_PROVE_ADVISE_COMPARE_ARGS: [&[&str]; 3] = [
    &["prove", "--faults", "0", "--bound", "0.5", "--confidence", "0.6"],
    &["advise", "--seeds", "1"],
    &["compare", "--vary", "app.web.replicas=2,3", "--seeds", "1"],
];

/// The manifests of a Deployment with a preStop sleep, and of its Service. `extra` is YAML to add to the container.
fn workload_manifests(name: &str, extra: &str) -> String {
    format!(
        "---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}}}
spec:
  replicas: 3
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec:
      containers:
      - name: server
        image: nginx
        lifecycle: {{preStop: {{sleep: {{seconds: 10}}}}}}
        readinessProbe: {{tcpSocket: {{port: 80}}, periodSeconds: 5}}
        {extra}
---
apiVersion: v1
kind: Service
metadata: {{name: {name}}}
spec: {{selector: {{app: {name}}}, ports: [{{port: 80}}]}}
"
    )
}

fn pdb_manifest(name: &str) -> String {
    format!(
        "---\napiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata: {{name: {name}}}\n\
         spec: {{maxUnavailable: 1, selector: {{matchLabels: {{app: {name}}}}}}}\n"
    )
}

struct InputDir {
    dir: TestDir,
    file: &'static str,
}

/// Returns the entries with this id from the JSON output's list of values that the import assumed.
fn assumptions(output: &CommandOutput, id: &str) -> Vec<Json> {
    let all = output.json()["assumptions"].as_array().expect("an array").clone();
    all.into_iter().filter(|assumption| assumption["id"] == id).collect()
}

impl InputDir {
    fn new(file: &'static str, text: &str) -> InputDir {
        InputDir { dir: TestDir::with_files(&[(file, text)]), file }
    }

    fn run(&self, command: &[&str], options: &[&str]) -> CommandOutput {
        let is_default_search = command[0] == "run" && !command.iter().any(|word| word.starts_with("--seed"));
        let seeds: &[&str] = if is_default_search { scaled(&["--seeds", "4"], &[]) } else { &[] };
        self.dir.run_args(&[&command[..1], &[self.file], &command[1..], seeds, options].concat())
    }

    fn result_file_path(&self, output_dir: &str, file: &str) -> PathBuf {
        let results = self.dir.join(output_dir).join("plan").read_dir().expect("a result was written");
        results.flatten().map(|entry| entry.path().join(file)).find(|path| path.exists()).expect("the file exists")
    }
}

#[test]
fn unsimulated_input_makes_every_command_undecided_until_it_is_accepted() {
    let input = InputDir::new("plan.toml", &format!("{PASSING_SCENARIO_TOML}{UNSIMULATED_INPUT_TOML}"));
    for command in FAST_PROVE_ADVISE_COMPARE_ARGS.into_iter().chain([&["run"][..]]) {
        let ran = input.run(command, &[]);
        assert!(ran.stdout.starts_with("? UNDECIDED"), "{}", ran.text());
        ran.assert_code(3)
            .assert_says("overlay/kustomization.yaml:1: the overlay was")
            .assert_says("render it first")
            .assert_says("--accept unrendered");
        let accepted = input.run(command, &["--accept", "unrendered", "-o", "json"]).assert_code(0);
        assert_eq!(accepted.json()["gaps"][0]["accepted"], true);
        assert_eq!(accepted.json()["assumptions"], json!([]));
    }
}

#[test]
fn unsimulated_input_is_accepted_by_flag_env_var_or_scenario_key_but_not_by_a_wrong_id() {
    let other = UNSIMULATED_INPUT_TOML.replace("unrendered", "terraform");
    let input = InputDir::new(
        "plan.toml",
        &format!("accept = [\"terraform\"]{PASSING_SCENARIO_TOML}{UNSIMULATED_INPUT_TOML}{other}"),
    );
    input.run(&["run"], &[]).assert_code(3);
    output_of(input.dir.command("run plan.toml --full").env("ROLLPROOF_ACCEPT", "unrendered"))
        .assert_code(0)
        .assert_says("rollproof run plan.toml --accept unrendered");
    input.run(&["run"], &["--accept", "unrendred"]).assert_code(2).assert_says("did you mean `unrendered`?");
}

#[test]
fn unsimulated_input_is_kept_in_the_resolved_scenario_and_affects_library_verdicts() {
    let scenario = parse("plan", &format!("{PASSING_SCENARIO_TOML}{UNSIMULATED_INPUT_TOML}"), &[]);
    assert_eq!(scenario.run(1).expect("the scenario runs").verdict, Verdict::Undecided);
    let accepted = scenario.accepting(&["unrendered".to_owned()]).expect("a known id");
    assert_eq!(accepted.run(1).expect("the scenario runs").verdict, Verdict::Holds);
    let again = parse("plan", scenario::resolved(&accepted), &[]);
    assert_eq!(again.gaps, accepted.gaps);
}

#[test]
fn unsimulated_input_hides_no_violation_and_is_not_hidden_by_a_baseline() {
    let input = InputDir::new("plan.toml", &format!("{PASSING_SCENARIO_TOML}{UNSIMULATED_INPUT_TOML}"));
    let blocked = ["--set", "app.web.pdb.min_available=2"];
    input.run(&["run"], &blocked).assert_code(1).assert_stdout_has("\nGAP ").assert_says("--accept unrendered");
    let prove = [FAST_PROVE_ADVISE_COMPARE_ARGS[0], &blocked, &["--fail-fast", "--baseline", "baseline.json"]].concat();
    input.run(&prove, &["--update-baseline"]).assert_code(0);
    input.run(&prove, &[]).assert_code(3);
    input.run(&prove, &["--accept", "unrendered"]).assert_code(0);
}

#[test]
fn no_report_format_shows_a_pass_while_unsimulated_input_is_not_accepted() {
    let input = InputDir::new("plan.toml", &format!("{PASSING_SCENARIO_TOML}{UNSIMULATED_INPUT_TOML}"));
    for command in [&["run"], FAST_PROVE_ADVISE_COMPARE_ARGS[0]] {
        input.run(command, &["--write", "markdown,junit,sarif", "--out", command[0]]).assert_code(3);
        let read = |file| std::fs::read_to_string(input.result_file_path(command[0], file)).expect("the report exists");
        assert!(read("summary.md").contains("undecided") && read("summary.md").contains("--accept unrendered"));
        assert!(!read("junit.xml").contains("failures=\"0\" errors=\"0\""), "{}", read("junit.xml"));
        let sarif: Json = serde_json::from_str(&read("result.sarif")).expect("valid JSON");
        let results = sarif["runs"][0]["results"].as_array().expect("results");
        assert!(results.iter().any(|result| result["ruleId"] == "gap"));
    }
}

#[test]
fn certificates_and_partial_results_record_unsimulated_input_and_whether_it_is_accepted() {
    let input = InputDir::new("plan.toml", &format!("{PASSING_SCENARIO_TOML}{UNSIMULATED_INPUT_TOML}"));
    for (options, verdict, code) in [(&[][..], "undecided", 3), (&["--accept", "unrendered"], "holds", 0)] {
        for shard in ["1/2", "2/2"] {
            input.run(
                FAST_PROVE_ADVISE_COMPARE_ARGS[0],
                &[options, &["--shard", shard, "--out", &format!("shards-{verdict}")]].concat(),
            );
        }
        input.dir.run_args(&["merge", &format!("shards-{verdict}"), "--out", verdict]).assert_code(code);
        let certificate = input.result_file_path(verdict, "certificate.json");
        let verified = input.dir.run_args(&["verify", &certificate.to_string_lossy(), "-o", "json"]).assert_code(0);
        assert_eq!(verified.json()["verdict"], json!(verdict));
    }
}

#[test]
fn an_assumption_that_would_flip_the_verdict_names_its_workload_and_option() {
    // Only the Deployment `safe` has a PodDisruptionBudget, so drains do not wait for the replacement pods of `bare`.
    let input = InputDir::new(
        "app.yaml",
        &[workload_manifests("bare", ""), workload_manifests("safe", ""), pdb_manifest("safe")].concat(),
    );
    let no_pauses = ["--set", "strategy.scale_in_delay=0s", "--set", "strategy.post_drain_wait=0s"];
    input.run(&["run", "--seeds", "3", "--no-out"], &no_pauses).assert_code(1);
    let ran =
        input.run(&["run", "--seed", "1"], &[&no_pauses[..], &["--no-out", "-o", "json"]].concat()).assert_code(3);
    let start_up = &assumptions(&ran, "start-up")[0];
    assert_eq!((&start_up["of"], &start_up["flips_verdict"]), (&json!(["bare", "safe"]), &json!(true)));
    assert_eq!(start_up["affected"], json!(["bare"]));
    assert_eq!(start_up["option"], "--set app.bare.start_up=TIME");
    assert_eq!(assumptions(&ran, "request-rate")[0]["flips_verdict"], false);
    input.run(&["run", "--seed", "1", "--no-out", "--full"], &no_pauses).assert_says("`rollproof measure`");
}

#[test]
fn start_up_times_that_the_liveness_probe_would_kill_are_not_tried_as_assumptions() {
    let live = workload_manifests("web", "livenessProbe: {tcpSocket: {port: 80}, periodSeconds: 5}");
    let ran = InputDir::new("app.yaml", &(live + &pdb_manifest("web"))).run(&["run"], &["--no-out", "-o", "json"]);
    assert_eq!(assumptions(&ran, "start-up")[0]["flips_verdict"], false, "{}", ran.text());
}

#[test]
fn an_assumption_is_open_until_its_value_is_set() {
    let input = InputDir::new("app.yaml", &(workload_manifests("web", "") + &pdb_manifest("web")));
    let ran = input.run(&["run"], &["--no-out", "--full"]).assert_code(3);
    let assumed = "ASSUMED Clients of workload `web` open a new connection for each request";
    ran.assert_says(assumed).assert_says("assumed: strategy eks-managed");
    // A value that is set on the command line no longer counts as assumed, even if it equals the assumed value.
    let explicit_values = ["--set", "app.web.traffic.users.connections=new", "--strategy", "eks-managed"];
    let ran = input.run(&["run", "--no-out", "-o", "json"], &explicit_values).assert_code(0);
    assert!(assumptions(&ran, "keep-alive").is_empty() && assumptions(&ran, "strategy").is_empty(), "{}", ran.text());
}

#[test]
fn an_imported_value_is_no_longer_listed_as_assumed_once_it_is_edited() {
    let imported = InputDir::new("app.yaml", &workload_manifests("web", "")).run(&["import"], &[]).stdout;
    let edited = imported.replacen("on_sigterm = \"close-idle\"", "on_sigterm = \"drain\"", 1);
    let resolved = |text: &str| scenario::resolved(&parse("plan", text, &[])).to_owned();
    assert!(resolved(&imported).contains("\nsigterm = "));
    assert!(!resolved(&edited).contains("\nsigterm = "));
    // Printing a scenario with all its defaults, even twice, must not remove an entry from its list of assumed values.
    assert!(resolved(&resolved(&edited)).contains("\nkeep-alive = "));
}

#[test]
fn a_violation_caused_only_by_the_assumed_node_count_is_reported_as_an_assumption() {
    let one_node = PASSING_SCENARIO_TOML.replace("count = 2", "count = 1");
    InputDir::new("plan.toml", &one_node).run(&["run"], &[]).assert_code(1);
    let input = InputDir::new("plan.toml", &(one_node + "assumed.node-count = [{ count = 1, of = [\"workers\"] }]"));
    for command in FAST_PROVE_ADVISE_COMPARE_ARGS.into_iter().chain([&["run"][..]]) {
        let ran = input.run(command, &["-o", "json", "--accept", "assumed"]).assert_code(0);
        assert_eq!(assumptions(&ran, "node-count")[0]["flips_verdict"], json!(true));
        assert_eq!(input.run(command, &[]).code, Some(if command[0] == "compare" { 0 } else { 3 }), "{command:?}");
    }
    assert_eq!(
        input.run(&["run"], &["--set", "node_pool.workers.count=1"]).code,
        Some(1),
        "the node count is explicit"
    );
    assert_eq!(input.run(&["run"], &["--set", "app.web.pdb.min_available=2"]).code, Some(1), "the PDB blocks");
}

#[test]
fn a_violation_caused_only_by_the_assumed_load_balancer_is_reported_as_an_assumption() {
    let plan = r#"
        schema = 1
        cluster.version = { from = "1.33.0", to = "1.34.0" }
        strategy.name = "eks-managed"
        node_pool = [{ name = "workers", count = 3 }]
        assumed.load-balancer = [{ preset = "elb-classic", of = ["web"] }]
        [app.web]
        replicas = 3
        pdb = { max_unavailable = 1 }
        readiness = { period = "5s" }
        pre_stop = "20s"
        on_sigterm = "close-idle"
        service = "LoadBalancer"
        load_balancer = "elb-classic"
        traffic.users = { from = "outside", rps = 10 }
    "#;
    let input = InputDir::new("plan.toml", plan);
    let ran = input.run(&["run"], &["--full"]);
    ran.assert_code(3).assert_says("Id: assumed:load-balancer");
    input.dir.run_args(&["explain", &input.result_file_path("output", "result.json").to_string_lossy()]).assert_code(0);
    assert_eq!(
        input.run(&["run"], &["--set", "app.web.load_balancer=elb-classic"]).code,
        Some(1),
        "the type is explicit"
    );
    assert_eq!(input.run(&["run"], &["--accept", "assumed"]).code, Some(1), "the guess is accepted");
    assert_eq!(input.run(&["run"], &["--set", "app.web.pre_stop=0s"]).code, Some(1), "the workload is the cause");
}

#[test]
fn the_local_traffic_policy_behind_an_unknown_load_balancer_is_a_flagged_assumption() {
    let service_type = "LoadBalancer, externalTrafficPolicy: Local";
    let local = Server { service_type, placement: APART, sleep: 25, ..Server::pair("web") };
    let input = InputDir::new("web.yaml", &local.yaml());
    let ran = input.run(&["run"], &["--strategy", "kubeadm", "-o", "json"]).assert_code(3);
    let assumption = &assumptions(&ran, "load-balancer")[0];
    assert_eq!(assumption["flips_verdict"], json!(true));
    assert!(assumption["consequence"].as_str().unwrap().contains("externalTrafficPolicy: Local"), "{assumption}");
}

#[test]
fn every_command_notes_the_lack_of_traffic_and_lists_preexisting_problems() {
    let nodes = "count = 3, nodes = [{ name = \"a\" }, { name = \"b\" }, { name = \"c\", cordoned = true }]";
    let input = InputDir::new("plan.toml", &PASSING_SCENARIO_TOML.replace("count = 2", nodes));
    for command in FAST_PROVE_ADVISE_COMPARE_ARGS.into_iter().chain([&["run"][..]]) {
        input
            .run(command, &[])
            .assert_says("no workload has clients")
            .assert_says("before the upgrade: node c is cordoned");
    }
}

#[test]
fn pdb_that_selects_no_pods_is_reported() {
    InputDir::new("app.yaml", &(workload_manifests("web", "") + &pdb_manifest("wbe")))
        .run(&["check"], &[])
        .assert_says("wbe selects no pods");
}
