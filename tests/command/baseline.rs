//! `prove --baseline`: a regression against the saved baseline fails, and an equal or better result passes.

use std::path::Path;
use std::process::Command;

/// Runs a short proof with the extra arguments `extra_args`, and compares it with `base.json` in `working_dir`.
fn run_short_proof(working_dir: &Path, extra_args: &[&str]) -> (Option<i32>, String) {
    prove_with_baseline("base.json", working_dir, extra_args)
}

fn prove_with_baseline(baseline: &str, home: &Path, extra_args: &[&str]) -> (Option<i32>, String) {
    let plan = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/flaws/no-pre-stop-repaired.toml");
    let mut command = Command::new(env!("CARGO_BIN_EXE_rollproof"));
    command.arg("prove").arg(plan).args(["--faults", "0", "--seeds", "30", "--bound", "0.2", "--no-static"]);
    command.args(["--baseline", baseline, "--out", "out"]).args(extra_args).current_dir(home);
    let ran = command.output().expect("it runs");
    let text = String::from_utf8_lossy(&ran.stdout).into_owned() + &String::from_utf8_lossy(&ran.stderr);
    (ran.status.code(), text)
}

const REMOVE_PRESTOP: [&str; 2] = ["--set", "app.web.pre_stop=\"0s\""];

#[test]
fn regression_exits_1_and_shows_the_baseline_value() {
    let home = tempfile::tempdir().expect("there is room");
    let (code, text) = run_short_proof(home.path(), &[]);
    assert!(code == Some(2) && text.contains("use --update-baseline to create the baseline"), "{text}");
    assert_eq!(run_short_proof(home.path(), &["--update-baseline"]).0, Some(0));
    let (code, text) = run_short_proof(home.path(), &[]);
    assert!(code == Some(0) && text.contains("BASELINE  the result matches the baseline"), "{text}");
    let (code, text) = run_short_proof(home.path(), &REMOVE_PRESTOP);
    assert!(code == Some(1) && text.contains("regression: requests lost in the worst run: was 0, now "), "{text}");
    assert!(text.contains("regression: verdict: was HOLDS, now REFUTED"), "{text}");
}

#[test]
fn refuted_baseline_passes_until_the_result_gets_worse() {
    let home = tempfile::tempdir().expect("there is room");
    assert_eq!(run_short_proof(home.path(), &[&REMOVE_PRESTOP[..], &["--update-baseline"]].concat()).0, Some(0));
    assert_eq!(run_short_proof(home.path(), &REMOVE_PRESTOP).0, Some(0));
    let (code, text) = run_short_proof(home.path(), &[]);
    assert!(code == Some(0) && text.contains("better than the baseline"), "{text}");
    let later = ["--set", "app.web.pre_stop=\"0s\"", "--set", "app.web.traffic.new.rps=500"];
    assert_eq!(run_short_proof(home.path(), &later).0, Some(1));
}

#[test]
fn baseline_with_other_options_or_invalid_content_is_rejected() {
    let home = tempfile::tempdir().expect("there is room");
    assert_eq!(run_short_proof(home.path(), &["--update-baseline"]).0, Some(0));
    let (code, text) = run_short_proof(home.path(), &["--laws", "no-loss"]);
    assert!(code == Some(2) && text.contains("was recorded with different `prove` options"), "{text}");
    assert!(text.contains("  laws: was of the objective, now no-loss\n") && !text.contains("seeds:"), "{text}");
    std::fs::write(home.path().join("base.json"), "{").expect("it can be written");
    let (code, text) = run_short_proof(home.path(), &[]);
    assert!(code == Some(2) && text.contains("not a valid baseline file"), "{text}");
    std::fs::write(home.path().join("base.json"), r#"{"schema": 2, "plans": {}}"#).expect("it can be written");
    let (code, text) = run_short_proof(home.path(), &[]);
    assert!(code == Some(2) && text.contains("unsupported baseline schema version 2"), "{text}");
}

#[test]
fn missing_baseline_is_reported_before_the_proof_runs() {
    let home = tempfile::tempdir().expect("there is room");
    let (code, text) = run_short_proof(home.path(), &[]);
    assert!(code == Some(2) && !home.path().join("out").exists(), "{text}");
    let (code, text) = prove_with_baseline("nowhere/base.json", home.path(), &["--update-baseline"]);
    assert!(code == Some(5) && text.contains("directory `nowhere` does not exist"), "{text}");
}

#[test]
fn concurrent_baseline_updates_keep_all_entries() {
    let home = tempfile::tempdir().expect("there is room");
    std::thread::scope(|scope| {
        for plan in 0..6 {
            let name = format!("name=\"plan-{plan}\"");
            let home = home.path();
            scope.spawn(move || assert_eq!(run_short_proof(home, &["--update-baseline", "--set", &name]).0, Some(0)));
        }
    });
    let kept = std::fs::read_to_string(home.path().join("base.json")).expect("it is there");
    let kept: serde_json::Value = serde_json::from_str(&kept).expect("valid JSON");
    for key in ["plans", "flaws", "residual_risks"] {
        assert_eq!(kept[key].as_object().map(serde_json::Map::len), Some(6), "{kept}");
    }
}

#[test]
fn baseline_may_have_a_bom_and_its_control_characters_are_escaped() {
    let home = tempfile::tempdir().expect("there is room");
    assert_eq!(run_short_proof(home.path(), &["--update-baseline"]).0, Some(0));
    let file = home.path().join("base.json");
    let text = std::fs::read_to_string(&file).expect("it is there");
    std::fs::write(&file, format!("\u{feff}{text}")).expect("room");
    assert_eq!(run_short_proof(home.path(), &[]).0, Some(0));
    std::fs::write(&file, text.replace("faults 0", "\\u001b[31mfaults 7")).expect("room");
    let (code, text) = run_short_proof(home.path(), &[]);
    assert!(code == Some(2) && text.contains("\\u{1b}[31mfaults: was 7") && !text.contains('\u{1b}'), "{text}");
}
