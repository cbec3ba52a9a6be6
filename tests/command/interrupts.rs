//! Ctrl-C prints what a command knows, never as a pass, and leaves no result behind.

use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

use crate::common::TestDir;
use crate::harness::{CommandOutput, read_tree};

/// A plan that holds with a preStop hook, and drops requests without one.
fn plan(pre_stop: &str) -> TestDir {
    let text = format!(
        r#"
schema = 1
[cluster]
version = {{ from = "1.34.0", to = "1.35.0" }}
[[node_pool]]
name = "workers"
count = 2
[[node_pool]]
name = "clients"
count = 1
upgrade = false
runs_apps = false
[app.web]
replicas = 2
pre_stop = "{pre_stop}"
readiness = {{ period = "2s" }}
on_sigterm = "exit"
pdb = {{ max_unavailable = 1 }}
traffic.users = {{ from = "pool:clients", connections = "new", rps = 50 }}
[strategy]
name = "gke-surge"
"#
    );
    TestDir::with_files(&[("plan.toml", &text)])
}

fn flawed() -> TestDir {
    plan("0s")
}

fn sound() -> TestDir {
    plan("15s")
}

/// Interrupts a very long command later and later, until its output `is_wanted`. No attempt may pass or leave a result.
#[track_caller]
fn interrupt_until(dir: &TestDir, line: &str, is_wanted: impl Fn(&CommandOutput) -> bool) -> CommandOutput {
    signal_until(Signal::SIGINT, dir, line, is_wanted)
}

#[track_caller]
fn signal_until(
    signal: Signal,
    dir: &TestDir,
    line: &str,
    is_wanted: impl Fn(&CommandOutput) -> bool,
) -> CommandOutput {
    // A background job ignores SIGINT, and its children would lose an early one. They do not inherit a handler.
    signal_hook::flag::register_conditional_default(Signal::SIGINT as i32, Arc::new(AtomicBool::new(true))).unwrap();
    let mut wait = Duration::from_millis(25);
    loop {
        let mut command = dir.command(line);
        let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        std::thread::sleep(wait);
        wait *= 2;
        kill(Pid::from_raw(child.id().cast_signed()), signal).unwrap();
        let output = CommandOutput::from(child.wait_with_output().unwrap());
        // The signal came before the handler was installed.
        if output.code.is_none() && wait < Duration::from_secs(200) {
            continue;
        }
        let output = output.assert_error(130, "interrupted: ");
        assert!(!output.stdout.contains("HOLDS") && !output.stdout.contains("\"holds\""), "{}", output.stdout);
        for path in read_tree(dir.path()).keys() {
            assert!(["plan.toml", "scenario.toml", "state.jsonl"].iter().any(|name| path.ends_with(name)), "{path:?}");
        }
        if is_wanted(&output) {
            return output;
        }
        assert!(wait < Duration::from_secs(200), "{}", output.text());
    }
}

#[track_caller]
fn report(dir: &TestDir, line: &str) -> String {
    interrupt_until(dir, line, |output| !output.stdout.is_empty()).stdout
}

/// The first JSON result that has `key`.
#[track_caller]
fn json_with(dir: &TestDir, line: &str, key: &str) -> Value {
    interrupt_until(dir, &format!("{line} -o json"), |output| output.json().get(key).is_some()).json()
}

#[test]
fn a_refuted_run_stays_refuted_and_lists_its_findings() {
    let text = report(&flawed(), "run plan.toml --seeds 1000000");
    assert!(text.starts_with("✗ REFUTED: ") && text.contains("interrupted") && text.contains("web"), "{text}");
}

#[test]
fn sigterm_ends_a_search_with_its_findings() {
    let line = "run plan.toml --seeds 1000000";
    let output = signal_until(Signal::SIGTERM, &flawed(), line, |output| !output.stdout.is_empty());
    assert!(output.stdout.starts_with("✗ REFUTED: "), "{}", output.stdout);
}

#[test]
fn a_gate_neither_passes_nor_updates_its_baseline() {
    let line = "run plan.toml --seeds 1000000 --baseline known.json --update-baseline";
    let result = json_with(&sound(), line, "verdict");
    assert_eq!(result["verdict"], "undecided");
    assert_eq!(result["exit_code"], 130);
    assert_eq!(result.get("gate"), None);
}

#[test]
fn a_proof_without_a_failure_is_undecided_and_has_no_certificate() {
    let text = report(&sound(), "prove plan.toml --faults 0 --bound 0.000001 --seeds 100000000");
    assert!(text.starts_with("? UNDECIDED: interrupted after"), "{text}");
}

#[test]
fn a_comparison_is_undecided_and_names_its_refuted_variant() {
    let line = "compare plan.toml --vary app.web.pre_stop=0s,15s --seeds 100000";
    let text = report(&flawed(), line);
    assert!(text.starts_with("? UNDECIDED: interrupted") && text.contains("  ✗ REFUTED "), "{text}");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn advice_lists_its_confirmed_fixes_and_writes_no_file() {
        let result = json_with(&flawed(), "advise plan.toml --seeds 2 --faults 1 --jobs 1 --apply new.toml", "fixes");
        assert_eq!(result["verdict"], "undecided");
        assert_eq!(result["fixes"][0]["workload"], "web");
    }

    #[test]
    fn a_proof_lists_the_flaws_of_its_finished_batches() {
        let plan = r#"
schema = 1
cluster.version = { from = "1.14.10", to = "1.15.7" }
node_pool = [{ name = "workers", count = 1 }]
strategy.name = "kops-1.15"
"#;
        let line = "prove plan.toml --kinds etcd-member-stop --bound 0.000001 --seeds 100000000";
        let result = json_with(&TestDir::with_files(&[("plan.toml", plan)]), line, "flaws");
        assert_eq!(result["verdict"], "refuted");
    }
}
