//! Invalid input to the CLI: every mistake is reported, no output is written, and the command never hangs.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::common::{self, TestDir, files_under, repository_root, scaled, scenario_names_on_disk};
use crate::harness::{CommandOutput, collapse_whitespace, output_of, rollproof};

/// A command that is still running after this many polls (two minutes) counts as hung. Most input is rejected in
/// milliseconds, but reading more workloads than the limit takes seconds on a busy machine.
const MAX_POLLS_FOR_EXIT: u32 = 24_000;
const PROCESS_EXIT_POLL_INTERVAL: Duration = Duration::from_millis(5);

struct ScenarioDir(TestDir);

impl ScenarioDir {
    fn new() -> ScenarioDir {
        ScenarioDir(TestDir::new())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    fn write_scenario(&self, bytes: impl AsRef<[u8]>) -> PathBuf {
        self.0.write("plan.toml", bytes)
    }

    fn run(&self, scenario: &Path, extra_args: &[&str]) -> CommandOutput {
        let mut command = rollproof(&["run"]);
        command.arg(scenario).args(extra_args).arg("--out").arg(self.path("out")).current_dir(repository_root());
        output_with_timeout(command)
    }

    /// Asserts that `rollproof run` rejects the input cleanly with exit code 2, and returns its stderr.
    fn expect_rejected(&self, scenario: &Path, extra_args: &[&str]) -> String {
        let ended = self.run(scenario, extra_args);
        let said = ended.stderr;
        assert_eq!(ended.code, Some(2), "{extra_args:?}: {said}");
        assert!(ended.stdout.is_empty(), "{extra_args:?}: {}", ended.stdout);
        assert!(!self.path("out").exists(), "{extra_args:?} left output");
        assert!(said.contains("error") && !said.contains("panicked") && !said.contains("RUST_BACKTRACE"), "{said}");
        assert!(said.chars().all(|c| c == '\n' || !c.is_control()), "{said:?}");
        said
    }
}

/// Runs the command to completion, and panics if it hangs.
fn output_with_timeout(mut command: Command) -> CommandOutput {
    let piped = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = piped.spawn().expect("the command starts");
    let mut polls = 0;
    // Poll until the command exits. Its output is short, so it cannot block on a full pipe meanwhile.
    while child.try_wait().expect("the process can be polled").is_none() && polls < MAX_POLLS_FOR_EXIT {
        polls += 1;
        std::thread::sleep(PROCESS_EXIT_POLL_INTERVAL);
    }
    if child.try_wait().expect("the process can be polled").is_none() {
        child.kill().expect("the process is killed");
        panic!("{command:?} did not exit in time");
    }
    child.wait_with_output().expect("the command exits").into()
}

fn minimal_scenario(extra_toml: &str) -> String {
    format!(
        "schema = 1\n[cluster]\nversion = {{ from = \"1.14.10\", to = \"1.15.7\" }}\n[strategy]\nname = \"kops-1.15\"\n\
         [[node_pool]]\nname = \"workers\"\n[app.web]\nreplicas = 2\n{extra_toml}"
    )
}

const SCENARIO_WITH_TEN_MISTAKES: &str = r#"schema = 1
[cluster]
version = { from = "1.14.10", to = "1.14" }
[cluster.control_plane]
replicas = 0
zonez = 3
[[node_pool]]
name = "workers"
count = "three"
[app.web]
replicas = -1
grace = "-5s"
on_sigterm = "drian"
traffic.all = { from = "pool:worker", rps = inf }
[strategy]
name = "kops-1.51"
[[fault]]
kind = "node-poweroff"
"#;

#[test]
fn all_errors_are_reported_at_once_with_location_caret_and_help() {
    let dir = ScenarioDir::new();
    let said = dir.expect_rejected(&dir.write_scenario(SCENARIO_WITH_TEN_MISTAKES), &[]);
    let places = ["3:36", "5:12", "6:1", "9:9", "11:12", "12:9", "13:14", "14:24", "14:45", "16:8", "18:8"];
    for place in places {
        assert!(said.contains(&format!("plan.toml:{place}: error[E")), "{place} in:\n{said}");
    }
    assert_eq!(said.matches(": error[E").count(), places.len(), "{said}");
    assert!(said.matches("  ^").count() + said.matches(" ^").count() >= places.len(), "{said}");
    for meant in ["zones", "workers", "kops-1.15", "node-power-off", "drain"] {
        assert!(
            said.contains(&format!("did you mean `{meant}`?")) || said.contains(&format!("did you mean \"{meant}\"?")),
            "{meant} in:\n{said}"
        );
    }
}

#[test]
fn diagnostics_fit_into_80_columns() {
    let dir = ScenarioDir::new();
    let said = dir
        .expect_rejected(&dir.write_scenario(SCENARIO_WITH_TEN_MISTAKES), &["--set", "cluster.version.to=\"1.19.0\""]);
    for line in said.lines() {
        assert!(line.chars().count() <= 80, "{line}");
    }
}

#[test]
fn empty_scenario_reports_every_required_key() {
    let dir = ScenarioDir::new();
    for nothing in ["", "\n", "# only a comment\n"] {
        let said = dir.expect_rejected(&dir.write_scenario(nothing), &[]);
        for key in ["schema", "cluster", "strategy"] {
            assert!(said.contains(&format!("`{key}` is missing")), "{said}");
        }
    }
}

#[test]
fn binary_and_invalid_utf8_files_are_rejected() {
    let dir = ScenarioDir::new();
    for (bytes, word) in [
        (b"schema = \xff1\n".to_vec(), "UTF-8"),
        (b"schema\0 = 1".to_vec(), "1:7"),
        (b"PK\x03\x04\x14\0\0\0\x08\0plan.toml".to_vec(), "contains a NUL byte"),
        (b"\x80\x02}q\0(X\x06\0\0\0schema".to_vec(), "is not valid UTF-8"),
    ] {
        let said = dir.expect_rejected(&dir.write_scenario(bytes), &[]);
        assert!(collapse_whitespace(&said).contains(word), "{word} in:\n{said}");
    }
}

#[test]
fn skipping_a_minor_version_is_rejected_citing_the_skew_policy() {
    let dir = ScenarioDir::new();
    let said = collapse_whitespace(
        &dir.expect_rejected(&common::path("book-ch18"), &["--set", "cluster.version.to=\"1.16.0\""]),
    );
    assert!(said.starts_with("--set #1:1:20: error[E0202]: "), "{said}");
    assert!(said.contains("version skew policy") && said.contains("upgrade to 1.15 first"), "{said}");
    assert!(said.contains("^^^^^^^^"), "{said}");
}

#[test]
fn directories_and_missing_paths_are_rejected_briefly() {
    let dir = ScenarioDir::new();
    for path in [dir.0.path().to_path_buf(), dir.path("missing.toml"), PathBuf::from("")] {
        let said = dir.expect_rejected(&path, &[]);
        assert!(said.lines().count() <= 6, "{said}");
    }
}

#[test]
#[cfg(unix)]
fn pipes_and_devices_are_refused_without_being_read() {
    let dir = ScenarioDir::new();
    let pipe = dir.path("pipe.toml");
    let made = Command::new("mkfifo").arg(&pipe).status().expect("Unix has mkfifo");
    assert!(made.success());
    for path in [pipe, PathBuf::from("/dev/zero"), PathBuf::from("/dev/null")] {
        let said = dir.expect_rejected(&path, &[]);
        assert!(said.contains("not a regular file"), "{said}");
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    /// `>` in Windows PowerShell writes UTF-16, and some editors start UTF-8 with a byte order mark.
    #[test]
    fn utf8_and_utf16_scenarios_give_the_same_result() {
        let dir = ScenarioDir::new();
        let scenario = minimal_scenario("# Größe\r\n");
        let units: Vec<u16> = format!("\u{feff}{scenario}").encode_utf16().collect();
        let saved = [
            scenario.clone().into_bytes(),
            format!("\u{feff}{scenario}").into_bytes(),
            units.iter().flat_map(|unit| unit.to_le_bytes()).collect(),
            units.iter().flat_map(|unit| unit.to_be_bytes()).collect(),
        ];
        let results =
            saved.map(|bytes| dir.run(&dir.write_scenario(bytes), &["--output", "json"]).assert_code(0).stdout);
        assert!(results.iter().all(|result| *result == results[0]), "{results:?}");
    }

    #[test]
    fn oversized_and_deeply_nested_scenarios_are_rejected() {
        let dir = ScenarioDir::new();
        let said = dir.expect_rejected(&dir.write_scenario(vec![b'#'; (64 << 20) + 1]), &[]);
        assert!(said.contains("MiB") || said.contains("bytes"), "{said}");
        for deep in ["[".repeat(100_000), "{a=".repeat(100_000)] {
            let said = dir.expect_rejected(&dir.write_scenario(format!("a = {deep}")), &[]);
            assert!(collapse_whitespace(&said).contains("nested deeper"), "{said}");
        }
        let many = (0..=rollproof::internals::MAX_APPS)
            .map(|index| format!("[app.a{index}]\nreplicas = 0\n"))
            .collect::<String>();
        let said = dir.expect_rejected(&dir.write_scenario(minimal_scenario(&many)), &[]);
        assert!(said.contains("MAX_APPS"), "{said}");
    }

    #[test]
    fn each_invalid_scenario_value_gives_exactly_one_error() {
        let dir = ScenarioDir::new();
        for (lines, said) in [
            ("cpu = nan", "finite"),
            ("traffic.all = { from = \"pool:workers\", rps = inf }", "finite"),
            ("traffic.all = { from = \"outside\" }", "LoadBalancer"),
            ("grace = \"-1s\"", "negative"),
            ("grace = \"99999999999999999999s\"", "too large"),
            ("grace = \"200y\"", "200y"),
            ("grace = 30", "write \"30s\""),
            ("gracee = \"1s\"", "did you mean `grace`?"),
            ("cpu = 1\ncpu = 2", "duplicate key `cpu`"),
            ("cpu = \"much\"", "whole number"),
            ("cpu = 1000000", "the largest eligible node has"),
            ("pdb = { min_available = 1, max_unavailable = 1 }", "are mutually exclusive"),
            ("pdb = {}", "min_available"),
            ("pool = \"worker\"", "did you mean `workers`?"),
            ("[objective]\nlaws = [\"no-expsure\"]", "did you mean `no-exposure`?"),
            ("[[fault]]\nkind = \"pod-crsh\"\ntarget = \"web-0\"\nat = \"1m\"", "did you mean `pod-crash`?"),
            ("[[node_pool]]\nname = \"workers\"", "duplicate node pool name `workers`"),
            ("[limits]\nhorizon = \"0s\"", "at least 1ms"),
        ] {
            let found = dir.expect_rejected(&dir.write_scenario(minimal_scenario(lines)), &[]);
            assert!(collapse_whitespace(&found).contains(said), "{lines}: {said} in:\n{found}");
            assert_eq!(found.matches(": error[E").count(), 1, "{lines}:\n{found}");
        }
    }

    #[test]
    fn errors_in_set_overrides_point_at_the_argument() {
        let dir = ScenarioDir::new();
        for (argument, said) in [
            ("cluster.control_plane.replicas=0", "from 1 to 9"),
            ("node_pool.workers.count=1000000", "MAX_NODES"),
            ("app.web.replicas=4000000", "MAX_PODS"),
            ("app.web", "expected `=` and a value"),
            ("a..b=1", "expected a key name"),
            ("=1", "expected a key name"),
            ("app.wep.replicas=1.5", "replicas"),
            ("app.web.replicas=many", "found the string \"many\""),
            ("node_pool.wokers.count=3", "did you mean `workers`?"),
            ("strategy.name=\"kobs\"", "did you mean `kops`?"),
            ("cluster.version.to=\"1.14.9\"", "cannot downgrade"),
            ("cluster.version.to=\"2.0.0\"", "major version"),
        ] {
            let found = dir.expect_rejected(&common::path("book-ch18"), &["--set", argument]);
            assert!(
                found.contains("--set #1:1:") && collapse_whitespace(&found).contains(said),
                "{argument}: {said} in:\n{found}"
            );
            assert!(found.contains('^'), "{found}");
        }
    }

    #[test]
    fn run_exit_code_reflects_the_verdict_or_write_error() {
        for (scenario, more, code) in [
            ("book-ch18", &[][..], 0),
            ("no-prestop", &[][..], 1),
            ("book-ch18", &["--set", "limits.horizon=\"5m\""][..], 3),
            ("book-ch18", &["--set", "limits.events=100"][..], 3),
        ] {
            let dir = ScenarioDir::new();
            let ended = dir.run(&common::path(scenario), more);
            assert_eq!(ended.code, Some(code), "{scenario} {more:?}: {}", ended.stderr);
            assert!(!ended.stdout.is_empty() && dir.path("out").exists(), "{scenario} {more:?}");
        }
        let dir = ScenarioDir::new();
        dir.0.write("out", "");
        dir.run(&common::path("book-ch18"), &[]).assert_code(5);
    }

    #[test]
    #[cfg(unix)]
    fn run_exits_quietly_on_a_broken_pipe() {
        let dir = ScenarioDir::new();
        let line = "\"$0\" run scenarios/book-ch18.toml --quiet --out \"$1\" -o json | head -1";
        let mut command = Command::new("sh");
        command.current_dir(repository_root()).args(["-c", line, env!("CARGO_BIN_EXE_rollproof")]);
        let ended = output_of(command.arg(dir.path("out")));
        assert_eq!((ended.stdout.as_str(), ended.stderr.as_str()), ("{\n", ""));
    }

    #[test]
    fn control_characters_and_markup_in_names_are_escaped_in_all_output() {
        const INJECTION_STRINGS: [&str; 4] = ["<script>", "\u{1b}[31m", "\u{202e}", "\u{2066}"];
        let dir = ScenarioDir::new();
        let about = minimal_scenario("[app.\"<script>\\u001b[31m\\u202e\"]\nreplicas = 1\n");
        let said = dir.expect_rejected(&dir.write_scenario(about), &[]);
        assert!(INJECTION_STRINGS[1..].iter().all(|hostile| !said.contains(hostile)), "{said:?}");
        let name = format!("x{}.toml", INJECTION_STRINGS.concat());
        let path = dir.0.write(name, minimal_scenario("traffic.all = { from = \"pool:workers\" }\n"));
        let ended = dir.run(&path, &["-o", "json"]);
        assert!(matches!(ended.code, Some(0 | 1)), "{}", ended.stderr);
        for written in [ended.stdout, ended.stderr] {
            assert!(INJECTION_STRINGS[1..].iter().all(|hostile| !written.contains(hostile)), "{written:?}");
        }
        let mut found = 0;
        for file in files_under(&dir.path("out")) {
            let Ok(page) = std::fs::read_to_string(&file) else { continue };
            assert!(INJECTION_STRINGS[1..].iter().all(|hostile| !page.contains(hostile)), "{file:?}");
            let markup = file.extension().is_some_and(|end| end == "svg");
            assert!(!markup || !page.contains("<script>"), "{file:?}");
            found += 1;
        }
        assert!(found >= 3, "{found} files");
    }

    #[test]
    fn shipped_scenarios_pass_check_and_their_resolved_form_runs_identically() {
        let folder = repository_root().join("scenarios");
        let all: Vec<PathBuf> =
            scenario_names_on_disk().iter().map(|name| folder.join(format!("{name}.toml"))).collect();
        assert!(all.len() >= 9);
        for path in all {
            let check =
                |more: &[&str]| output_of(rollproof(&["check"]).arg(&path).args(more).current_dir(repository_root()));
            let [plain, printed] = [check(&[]), check(&["--resolved"])];
            assert_eq!([plain.code, printed.code], [Some(0); 2], "{path:?}: {}{}", plain.stderr, printed.stderr);
            if path.parent() != Some(&folder) {
                // Do not run the scenarios in subdirectories, which include large benchmarks. It is enough that they
                // load.
                continue;
            }
            let dir = ScenarioDir::new();
            let digest = |path: &Path| {
                let mut command = rollproof(&["run", "--no-out", "-o", "json", scaled("--seed=1", "--seeds=3")]);
                command.arg(path).current_dir(repository_root());
                output_of(&mut command).json()["digest"].as_str().expect("the result has a digest").to_owned()
            };
            assert_eq!(digest(&path), digest(&dir.write_scenario(&printed.stdout)), "{path:?}");
        }
    }
}
