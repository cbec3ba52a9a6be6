//! Files saved by earlier releases still load, and the output says when a newer model version was used.

use std::path::PathBuf;

use super::lab_grading::StudentDir;
use crate::common::servers::Server;
use crate::common::{self, TestDir, repository_root};
use crate::harness::first_subdirectory;

fn fixture_path(name: &str) -> PathBuf {
    repository_root().join("tests/released").join(name)
}

fn with_gate_files(names: &[&str]) -> TestDir {
    let home = TestDir::new();
    for name in names {
        std::fs::copy(fixture_path("gate").join(name), home.join(name)).expect("the fixture is copied");
    }
    home
}

#[test]
fn certificate_from_an_older_simulator_version_is_verified_by_repeating_the_proof() {
    let home = TestDir::new();
    let file = fixture_path("certificate.json");
    home.run_args(&["verify", &file.to_string_lossy()]).assert_code(0).assert_has("created with model version 1,");
    // Change the certificate's verdict, so that `verify` must report that simulating again gives another one.
    let altered = std::fs::read_to_string(&file).expect("the file is readable").replace("\"holds\"", "\"refuted\"");
    home.write("other.json", altered);
    home.run("verify other.json")
        .assert_code(1)
        .assert_says("the certificate's verdict is `refuted`, but model version ");
}

#[test]
fn certificates_of_every_earlier_release_still_verify() {
    let home = TestDir::new();
    for (file, model, verdict) in [
        ("fail-fast.json", 5, "three-masters is refuted"),
        ("pairs.json", 5, "three-workers holds"),
        ("dead-tool.json", 6, "kcp-surge holds"),
        ("book.json", 7, "book-ch18 holds"),
        ("quorum.json", 10, "book-ch18 is refuted"),
        ("eks.json", 11, "eks-managed-best holds"),
        ("restore.json", 12, "restore is refuted"),
        ("repaired.json", 13, "no-pre-stop-repaired holds"),
        ("one-process.json", 14, "no-pre-stop-repaired holds"),
        ("containers.json", 15, "no-pre-stop-repaired holds"),
        ("every-sync.json", 16, "no-pre-stop-repaired holds"),
        ("spared-clients.json", 17, "no-pre-stop-repaired holds"),
        ("calm-faults.json", 18, "no-pre-stop-repaired holds"),
        ("worst-case.json", 19, "no-pre-stop-repaired holds"),
        ("quick-static-pods.json", 20, "no-pre-stop-repaired holds"),
        ("fast-requests.json", 21, "no-pre-stop-repaired holds"),
        ("early-end.json", 26, "no-pre-stop-repaired holds"),
        ("pod-crash.json", 26, "imported is refuted"),
        ("late-pods.json", 28, "no-pre-stop-repaired holds"),
        ("long-tail.json", 29, "no-pre-stop-repaired holds"),
        ("instant-balancer.json", 30, "no-pre-stop-repaired holds"),
        ("spare-connections.json", 31, "no-pre-stop-repaired holds"),
        ("instant-retry.json", 32, "no-pre-stop-repaired holds"),
        ("endless-retry.json", 33, "no-pre-stop-repaired holds"),
        ("no-downtime.json", 34, "no-pre-stop-repaired holds"),
        ("cut-downtime.json", 35, "no-pre-stop-repaired holds"),
        ("open-budget.json", 36, "no-pre-stop-repaired holds"),
        ("own-pods.json", 37, "no-pre-stop-repaired holds"),
        ("lasting-taint.json", 38, "no-pre-stop-repaired holds"),
        ("silent-kill.json", 39, "no-pre-stop-repaired holds"),
        ("late-deadline.json", 40, "no-pre-stop-repaired holds"),
        ("stranded-pods.json", 41, "no-pre-stop-repaired holds"),
        ("old-pod-rules.json", 42, "no-pre-stop-repaired holds"),
        ("unseen-pods.json", 43, "no-pre-stop-repaired holds"),
        ("early-step-down.json", 44, "no-pre-stop-repaired holds"),
        ("packed-apart.json", 45, "no-pre-stop-repaired holds"),
        ("mixed-revisions.json", 46, "no-pre-stop-repaired holds"),
        ("held-by-proxy.json", 47, "no-pre-stop-repaired holds"),
        ("spared-etcd.json", 48, "no-pre-stop-repaired holds"),
        ("counted-zones.json", 49, "no-pre-stop-repaired holds"),
        ("second-boot.json", 51, "no-pre-stop-repaired holds"),
    ] {
        home.run_args(&["verify", &fixture_path(file).to_string_lossy()])
            .assert_code(0)
            .assert_says(verdict)
            .assert_says(&format!("model version {model}, so the proof was repeated with version "));
    }
}

#[test]
fn an_open_assumption_fails_nothing_that_an_earlier_release_stored() {
    let home = TestDir::new();
    let [manifest, baseline, certificate] = ["web.yaml", "baseline.json", "certificate.json"]
        .map(|name| fixture_path("guesses").join(name).to_string_lossy().into_owned());
    let run = ["run", &manifest, "--to", "1.36", "--strategy", "eks", "--no-out"];
    home.run_args(&run).assert_code(3);
    home.run_args(&[&run[..], &["--baseline", &baseline]].concat()).assert_code(0).assert_says("stored no assumptions");
    home.run_args(&["verify", &certificate]).assert_code(0).assert_has("assumed");
    let student = StudentDir::copy_from_earlier_release("guesses/lab-10");
    student.0.run("run lab --no-out").assert_code(3);
    student.0.run("lab check lab").assert_code(0);
}

#[test]
fn the_files_of_release_0_4_keep_their_exit_code() {
    let home = TestDir::new();
    let path = |name: &str| fixture_path("questions").join(name).to_string_lossy().into_owned();
    let manifest = path("web.yaml");
    let run = ["run", &manifest, "--to", "1.36", "--strategy", "eks", "--no-out"];
    for options in [
        &["--facts", &path("facts.toml")][..],
        &["--baseline", &path("baseline.json")],
        &["--baseline", &path("finding.json"), "--facts", &path("slow-facts.toml")],
    ] {
        home.run_args(&[&run, options].concat()).assert_code(0);
    }
    home.run_args(&["verify", &path("certificate.json")]).assert_code(0);
}

#[test]
fn a_baseline_from_an_older_simulator_version_is_compared_with_a_note() {
    let home = TestDir::new();
    std::fs::copy(fixture_path("baseline.json"), home.join("baseline.json")).expect("the fixture is copied");
    let plan = common::path("flaws/no-pre-stop-repaired");
    let plan = plan.to_string_lossy();
    let asked = ["prove", &plan, "--faults", "0", "--seeds", "30", "--bound", "0.2", "--no-static"];
    let asked = [&asked[..], &["--baseline", "baseline.json"]].concat();
    home.run_args(&asked).assert_code(0).assert_has("recorded with model version 1 ");
    home.run_args(&[&asked[..], &["--update-baseline"]].concat()).assert_code(0);
    let said = home.run_args(&asked).text();
    assert!(!said.contains("recorded with model version"), "{said}");
}

#[test]
fn a_failing_certificate_verifies_although_its_violation_message_has_changed() {
    let home = TestDir::new();
    let file = fixture_path("stuck-pdb.json");
    assert!(std::fs::read_to_string(&file).expect("the fixture exists").contains("budget web allows no eviction"));
    home.run_args(&["verify", &file.to_string_lossy()]).assert_code(0).assert_has("stuck-pdb is refuted");
}

#[test]
fn verification_ignores_the_message_of_a_violation_and_nothing_else() {
    let home = TestDir::new();
    home.run("prove stuck-pdb --faults 0 --bound 0.1 --out out");
    let text = home.read(first_subdirectory(&home.join("out/stuck-pdb")).join("certificate.json"));
    let certificate: serde_json::Value = serde_json::from_str(&text).expect("valid JSON");
    for (key, value, exit) in [
        ("message", serde_json::json!("any other wording"), 0),
        ("law", serde_json::json!("no-loss"), 1),
        ("at_ns", serde_json::json!(1), 1),
        ("seed", serde_json::json!(2), 1),
        ("digest", serde_json::json!("0"), 1),
    ] {
        let mut changed = certificate.clone();
        changed["batches"][0][1]["first"][key] = value;
        home.write("changed.json", changed.to_string());
        home.run("verify changed.json").assert_code(exit);
    }
}

#[test]
fn partial_results_saved_by_the_last_release_can_be_merged() {
    let home = TestDir::new();
    home.run_args(&["merge", &fixture_path("shards").to_string_lossy(), "--full"])
        .assert_code(1)
        .assert_has("REFUTED")
        .assert_has("PodDisruptionBudget web")
        .assert_has("with model version 8");
}

#[test]
fn a_lab_that_was_started_with_the_last_release_still_checks() {
    let home = TestDir::new();
    std::fs::copy(fixture_path("lab-budget/plan.toml"), home.join("plan.toml")).expect("the file is copied");
    home.run("lab check .").assert_code(0);
}

#[test]
fn an_old_baseline_file_without_findings_opens_and_exempts_none() {
    let home = TestDir::new();
    let baseline = fixture_path("quorum-baseline.json");
    let command = "prove book-ch18 --kinds etcd-member-stop --laws etcd-quorum --bound 0.1 --baseline";
    let arguments: Vec<&str> = command.split(' ').chain(baseline.to_str()).collect();
    home.run_args(&arguments).assert_code(1).assert_says("recorded with model version 10");
}

#[test]
fn a_baseline_saved_before_the_eks_timing_changed_still_accepts_its_scenario() {
    let home = TestDir::new();
    let plan = common::path("strategies/eks-managed-best");
    let (plan, baseline) = (plan.to_string_lossy(), fixture_path("eks-baseline.json"));
    let options = "--faults 0 --bound 0.1 --seeds 30 --baseline".split(' ');
    let arguments: Vec<&str> = ["prove", &plan].into_iter().chain(options).chain(baseline.to_str()).collect();
    home.run_args(&arguments).assert_code(0).assert_has("recorded with model version 11");
}

#[test]
fn baselines_that_store_ids_pass_on_their_input_and_with_a_sound_namesake() {
    let home = with_gate_files(&["base.yaml", "safe.yaml", "pair.yaml", "findings.json", "flaws.json"]);
    let run = "run base.yaml safe.yaml --no-out --baseline findings.json";
    let prove = "prove pair.yaml --kinds pod-crash --bound 0.5 --baseline flaws.json";
    home.write("namesake.yaml", Server { namespace: "admin", ..Server::sound("pair") }.yaml());
    for command in [run, prove, &format!("{prove} namesake.yaml")] {
        let output = home.run(&format!("{command} --to 1.34")).assert_code(0).assert_says("model version 19");
        assert!(!output.stdout.contains("FIXED"), "{}", output.stdout);
    }
    let pair = std::fs::read_to_string(home.join("pair.yaml")).expect("the fixture is readable");
    home.write("pair.yaml", pair.replace("replicas: 2", "replicas: 3"));
    home.write("namesake.yaml", Server { namespace: "admin", ..Server::pair("pair") }.yaml());
    home.run(&format!("{prove} namesake.yaml --to 1.34")).assert_code(1).assert_says("(Deployment admin/pair)");
}

#[test]
fn a_baseline_with_sizes_and_gaps_passes_until_a_harm_grows_or_a_gap_is_new() {
    let home = with_gate_files(&["base.yaml", "orphan.yaml", "sizes.json"]);
    let input = "base.yaml orphan.yaml --to 1.34 --set objective.max_duration=20m";
    let run = format!("run {input} --seeds 4 --no-out --baseline sizes.json");
    home.run(&run).assert_code(0).assert_says("3 findings are in the baseline and 1 gap is in the baseline");
    for (change, finding) in
        [("app.admin.start_up=10m", "outage:default/admin"), ("node_pool.workers.count=90", "violation:duration")]
    {
        home.run(&format!("{run} --set {change}")).assert_code(1).assert_says(&format!("WORSE {finding}"));
    }
    home.write("orphan.yaml", home.read("orphan.yaml").replace("name: orphan", "name: other"));
    home.run(&run).assert_code(3).assert_says("GATE UNDECIDED");
}

#[test]
fn a_baseline_with_causes_passes_until_a_cause_is_new() {
    let home = with_gate_files(&["base.yaml", "causes.json"]);
    let run = "run base.yaml --to 1.34 --seeds 12 --no-out --baseline causes.json";
    home.run(run).assert_code(0).assert_says("2 findings are in the baseline");
    home.write("base.yaml", home.read("base.yaml").replace("readinessProbe", "livenessProbe"));
    home.run(run).assert_code(1).assert_says("WORSE errors:default/web");
}

#[test]
fn a_baseline_without_downtime_is_compared_by_time_at_risk_until_it_is_updated() {
    let home = with_gate_files(&["base.yaml", "callers.json"]);
    let run = "run base.yaml --to 1.34 --seeds 12 --no-out --baseline callers.json";
    let slower = format!("{run} --set app.admin.start_up=5m");
    home.run(run).assert_code(0).assert_says("2 findings are in the baseline").assert_says("model version 34");
    home.run(&slower).assert_code(1).assert_says("its time at risk was");
    home.run(&format!("{run} --update-baseline")).assert_code(0);
    home.run(&slower).assert_code(1).assert_says("its mean downtime was");
}

#[test]
fn a_baseline_without_the_number_of_nodes_is_compared_by_its_downtimes() {
    let home = with_gate_files(&["base.yaml", "downtimes.json"]);
    let run = "run base.yaml --to 1.34 --seeds 12 --no-out --baseline downtimes.json";
    home.run(run).assert_code(0).assert_says("2 findings are in the baseline").assert_says("model version 45");
    home.run(&format!("{run} --set app.admin.start_up=5m")).assert_code(1).assert_says("its mean downtime was");
}

/// The file also has the cause `node-in-path`, which this model no longer sees at the end of an outage.
#[test]
fn a_baseline_with_the_number_of_nodes_passes_until_a_downtime_grows() {
    let home = with_gate_files(&["base.yaml", "nodes.json"]);
    let run = "run base.yaml --to 1.34 --seeds 12 --no-out --baseline nodes.json";
    home.run(run).assert_code(0).assert_says("2 findings are in the baseline").assert_says("model version 47");
    home.run(&format!("{run} --set app.admin.start_up=5m")).assert_code(1).assert_says("its mean downtime was");
}

#[test]
fn a_baseline_with_the_size_of_a_flaw_passes_until_the_flaw_grows() {
    let home = with_gate_files(&["pair.yaml", "flaw-sizes.json"]);
    let prove = "prove pair.yaml --to 1.34 --kinds pod-crash --bound 0.5 --baseline flaw-sizes.json";
    home.run(prove).assert_code(0).assert_says("GATE PASSES: the plan is refuted");
    home.run(&format!("{prove} --set app.pair.start_up=3m")).assert_code(1).assert_says("WORSE total-outage/pair");
}
