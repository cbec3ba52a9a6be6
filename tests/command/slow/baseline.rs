//! `prove --baseline`: a regression against the saved baseline fails, and an equal or better result passes.

use crate::common::{self, TestDir};
use crate::harness::{CommandOutput, output_of};

/// Runs a short proof with the arguments `extra_args`, and compares it with the baseline file `base.json` in `dir`.
fn run_short_proof(dir: &TestDir, extra_args: &[&str]) -> CommandOutput {
    prove_with_baseline("base.json", dir, extra_args)
}

fn prove_with_baseline(baseline: &str, dir: &TestDir, extra_args: &[&str]) -> CommandOutput {
    let mut command = dir.command("prove --faults 0 --seeds 30 --bound 0.2 --no-static --out out");
    output_of(command.arg(common::path("flaws/no-pre-stop-repaired")).args(["--baseline", baseline]).args(extra_args))
}

const REMOVE_PRESTOP: [&str; 2] = ["--set", "app.web.pre_stop=\"0s\""];

#[test]
fn a_regression_exits_1_and_is_named() {
    let home = TestDir::new();
    run_short_proof(&home, &[]).assert_code(2).assert_has("use --update-baseline to create the baseline");
    run_short_proof(&home, &["--update-baseline"]).assert_code(0);
    run_short_proof(&home, &[]).assert_code(0).assert_has("GATE PASSES: the plan holds");
    run_short_proof(&home, &REMOVE_PRESTOP).assert_code(1).assert_says("NEW errors:web");
}

#[test]
fn a_failing_proof_passes_against_its_baseline_until_the_result_gets_worse() {
    let home = TestDir::new();
    run_short_proof(&home, &[&REMOVE_PRESTOP[..], &["--update-baseline"]].concat()).assert_code(0);
    run_short_proof(&home, &REMOVE_PRESTOP).assert_code(0);
    run_short_proof(&home, &[]).assert_code(0).assert_says("FIXED errors:web");
    let with = |setting| run_short_proof(&home, &[&REMOVE_PRESTOP[..], &["--set", setting]].concat());
    // The higher rate multiplies the time at risk, but hardly changes the share of requests that fail.
    with("app.web.traffic.new.rps=500").assert_code(0);
    with("app.web.readiness='none'").assert_code(1).assert_says("WORSE errors:web");
    with("app.web.pdb.max_unavailable=0").assert_code(1);
}

#[test]
fn baseline_with_other_options_or_invalid_content_is_rejected() {
    let home = TestDir::new();
    run_short_proof(&home, &["--update-baseline"]).assert_code(0);
    let text = run_short_proof(&home, &["--laws", "no-loss"])
        .assert_code(2)
        .assert_has("was recorded with different `prove` options")
        .text();
    assert!(text.contains("  laws: was of the objective, now no-loss\n") && !text.contains("seeds:"), "{text}");
    home.write("base.json", "{");
    run_short_proof(&home, &[]).assert_code(2).assert_has("not a valid baseline file");
    home.write("base.json", r#"{"schema": 2, "plans": {}}"#);
    run_short_proof(&home, &[]).assert_code(2).assert_has("unsupported baseline schema version 2");
}

#[test]
fn missing_baseline_is_reported_before_the_proof_runs() {
    let home = TestDir::new();
    let text = run_short_proof(&home, &[]).assert_code(2).text();
    assert!(!home.join("out").exists(), "{text}");
    prove_with_baseline("nowhere/base.json", &home, &["--update-baseline"])
        .assert_code(5)
        .assert_has("directory `nowhere` does not exist");
}

#[test]
fn concurrent_baseline_updates_keep_all_entries() {
    let home = TestDir::new();
    std::thread::scope(|scope| {
        for plan in 0..6 {
            let name = format!("name=\"plan-{plan}\"");
            let home = &home;
            scope
                .spawn(move || assert_eq!(run_short_proof(home, &["--update-baseline", "--set", &name]).code, Some(0)));
        }
    });
    let kept = home.read("base.json");
    let kept: serde_json::Value = serde_json::from_str(&kept).expect("valid JSON");
    for key in ["plans", "flaws", "residual_risks", "findings"] {
        assert_eq!(kept[key].as_object().map(serde_json::Map::len), Some(6), "{kept}");
    }
}

#[test]
fn baseline_may_have_a_bom_and_its_control_characters_are_escaped() {
    let home = TestDir::new();
    run_short_proof(&home, &["--update-baseline"]).assert_code(0);
    let text = home.read("base.json");
    home.write("base.json", format!("\u{feff}{text}"));
    run_short_proof(&home, &[]).assert_code(0);
    home.write("base.json", text.replace("faults 0", "\\u001b[31mfaults 7"));
    let text = run_short_proof(&home, &[]).assert_code(2).text();
    assert!(text.contains("\\u{1b}[31mfaults: was 7") && !text.contains('\u{1b}'), "{text}");
}

#[test]
fn a_known_flaw_passes_and_a_new_one_fails() {
    let home = TestDir::new();
    let prove = |arguments: &str| {
        home.run(&format!("prove fault-tolerant --kinds pod-crash --bound 0.3 --baseline base.json {arguments}"))
    };
    let flawed = "--set app.web.replicas=2 --set app.web.pre_stop=5s";
    prove("--update-baseline").assert_code(0);
    prove(flawed).assert_code(1).assert_says("NEW total-outage/web");
    prove(&format!("{flawed} --update-baseline")).assert_code(0);
    prove(flawed).assert_code(0);
    prove("--set app.web.pre_stop=0s --set app.web.on_sigterm=exit --fail-on blocks")
        .assert_code(0)
        .assert_says("FIXED total-outage/web");
}

#[test]
fn a_new_residual_risk_is_a_regression() {
    let (home, prove) =
        (TestDir::new(), "prove fault-tolerant --kinds node-power-off --bound 0.3 --baseline base.json");
    home.run(&format!("{prove} --update-baseline")).assert_code(0);
    // The baseline of another cluster, which lacks the risk. For the same cluster, it would count as rare.
    let other = home.read("base.json").replace("\"cluster\": \"", "\"cluster\": \"0");
    home.write("base.json", other.replace("unavoidable/node-power-off", "unavoidable/other"));
    home.run(prove).assert_code(1).assert_says("NEW unavoidable/node-power-off");
}
