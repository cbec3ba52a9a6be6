//! Files saved by earlier releases still load, and the output says when a newer model version was used.

use std::path::{Path, PathBuf};
use std::process::Command;

fn fixture_path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(name)
}

/// Runs the command in `home`. Returns the exit code, and stdout followed by stderr.
fn run_in(home: &Path, arguments: &[&str]) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rollproof"));
    let ran = command.args(arguments).current_dir(home).output().expect("it runs");
    (ran.status.code(), String::from_utf8_lossy(&ran.stdout).into_owned() + &String::from_utf8_lossy(&ran.stderr))
}

#[test]
fn certificate_of_an_older_model_is_verified_by_repeating_the_proof() {
    let home = tempfile::tempdir().expect("there is room");
    let file = fixture_path("certificate.json");
    let (code, said) = run_in(home.path(), &["verify", &file.to_string_lossy()]);
    assert!(code == Some(0) && said.contains("created with model version 1,"), "{said}");
    // A verdict that differs from the current model's is reported.
    let other = std::fs::read_to_string(&file).expect("it is there").replace("\"holds\"", "\"refuted\"");
    std::fs::write(home.path().join("other.json"), other).expect("there is room");
    let (code, said) = run_in(home.path(), &["verify", "other.json"]);
    let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(code == Some(1) && said.contains("the certificate's verdict is `refuted`, but model version "), "{said}");
}

#[test]
fn certificates_of_every_earlier_release_still_verify() {
    let home = tempfile::tempdir().expect("there is room");
    for (file, model, verdict) in [
        ("fail-fast.json", 5, "three-masters is refuted"),
        ("pairs.json", 5, "three-workers holds"),
        ("dead-tool.json", 6, "kcp-surge holds"),
        ("book.json", 7, "book-ch18 holds"),
        ("quorum.json", 10, "book-ch18 is refuted"),
        ("eks.json", 11, "eks-managed-best holds"),
    ] {
        let (code, said) = run_in(home.path(), &["verify", &fixture_path(file).to_string_lossy()]);
        let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(code == Some(0) && said.contains(verdict), "{said}");
        assert!(said.contains(&format!("model version {model}, so the proof was repeated with version ")), "{said}");
    }
}

#[test]
fn a_baseline_of_an_older_model_is_compared_and_says_so() {
    let home = tempfile::tempdir().expect("there is room");
    std::fs::copy(fixture_path("baseline.json"), home.path().join("baseline.json")).expect("there is room");
    let plan = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/flaws/no-pre-stop-repaired.toml");
    let plan = plan.to_string_lossy();
    let asked = ["prove", &plan, "--faults", "0", "--seeds", "30", "--bound", "0.2", "--no-static"];
    let asked = [&asked[..], &["--baseline", "baseline.json"]].concat();
    let (code, said) = run_in(home.path(), &asked);
    assert!(code == Some(0) && said.contains("recorded with model version 1 "), "{said}");
    assert_eq!(run_in(home.path(), &[&asked[..], &["--update-baseline"]].concat()).0, Some(0));
    let (_, said) = run_in(home.path(), &asked);
    assert!(!said.contains("recorded with model version"), "{said}");
}

#[test]
fn a_refuted_certificate_verifies_although_its_violation_is_worded_differently_now() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let file = fixture_path("stuck-pdb.json");
    assert!(std::fs::read_to_string(&file).expect("the fixture exists").contains("budget web allows no eviction"));
    let (code, output) = run_in(home.path(), &["verify", &file.to_string_lossy()]);
    assert!(code == Some(0) && output.contains("stuck-pdb is refuted"), "{output}");
}

#[test]
fn verification_ignores_the_message_of_a_violation_and_nothing_else() {
    let home = tempfile::tempdir().expect("a temporary directory");
    run_in(home.path(), &["prove", "stuck-pdb", "--faults", "0", "--bound", "0.1", "--out", "out"]);
    let proof = home.path().join("out/stuck-pdb").read_dir().expect("the proof was written").flatten().next();
    let text = std::fs::read_to_string(proof.expect("one folder").path().join("certificate.json"));
    let certificate: serde_json::Value = serde_json::from_str(&text.expect("a certificate")).expect("valid JSON");
    for (key, value, exit) in [
        ("message", serde_json::json!("any other wording"), 0),
        ("law", serde_json::json!("no-loss"), 1),
        ("at_ns", serde_json::json!(1), 1),
        ("seed", serde_json::json!(2), 1),
        ("digest", serde_json::json!("0"), 1),
    ] {
        let mut changed = certificate.clone();
        changed["batches"][0][1]["first"][key] = value;
        std::fs::write(home.path().join("changed.json"), changed.to_string()).expect("the file is written");
        let (code, output) = run_in(home.path(), &["verify", "changed.json"]);
        assert_eq!(code, Some(exit), "{key}: {output}");
    }
}

#[test]
fn shards_of_the_last_release_merge() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let (code, output) = run_in(home.path(), &["merge", &fixture_path("shards").to_string_lossy()]);
    assert!(code == Some(1) && output.contains("REFUTED"), "{output}");
    assert!(output.contains("PodDisruptionBudget web") && output.contains("with model version 8"), "{output}");
}

#[test]
fn a_lab_that_was_started_with_the_last_release_still_checks() {
    let home = tempfile::tempdir().expect("a temporary directory");
    std::fs::copy(fixture_path("lab-budget/plan.toml"), home.path().join("plan.toml")).expect("the file is copied");
    let (code, output) = run_in(home.path(), &["lab", "check", "."]);
    assert_eq!(code, Some(0), "{output}");
}

#[test]
fn an_old_baseline_without_risk_fields_still_accepts_its_known_failure() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let baseline = fixture_path("quorum-baseline.json");
    let command = "prove book-ch18 --kinds etcd-member-stop --laws etcd-quorum --bound 0.1 --baseline";
    let arguments: Vec<&str> = command.split(' ').chain(baseline.to_str()).collect();
    let (code, output) = run_in(home.path(), &arguments);
    assert!(code == Some(0) && output.contains("recorded with model version 10"), "{output}");
}

#[test]
fn a_baseline_from_before_the_eks_timing_changed_still_accepts_its_plan() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let plan = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/strategies/eks-managed-best.toml");
    let (plan, baseline) = (plan.to_string_lossy(), fixture_path("eks-baseline.json"));
    let options = "--faults 0 --bound 0.1 --seeds 30 --baseline".split(' ');
    let arguments: Vec<&str> = ["prove", &plan].into_iter().chain(options).chain(baseline.to_str()).collect();
    let (code, output) = run_in(home.path(), &arguments);
    assert!(code == Some(0) && output.contains("recorded with model version 11"), "{output}");
}
