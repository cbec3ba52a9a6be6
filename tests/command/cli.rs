//! End-to-end tests that run the CLI as a process.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};

use crate::common::{TestDir, repository_root};
use crate::harness::{CommandOutput, output_of, read_tree, reproduce_arguments, rollproof, run_in};

fn run_rollproof(arguments: &[&str]) -> CommandOutput {
    output_of(&mut rollproof(arguments))
}

const MINIMAL_SCENARIO: &str = r#"
schema = 1
[cluster]
version = { from = "1.14.10", to = "1.15.7" }
[[node_pool]]
name = "workers"
count = 1
[app.web]
replicas = 1
[strategy]
name = "kops-1.15"
"#;

/// Writes the minimal scenario to a temporary directory. Returns the directory and the file's path.
fn temp_scenario() -> (TestDir, String) {
    let folder = TestDir::new();
    let path = folder.write("plan.toml", MINIMAL_SCENARIO).to_string_lossy().into_owned();
    (folder, path)
}

#[test]
fn help_names_every_command_and_every_exit_code_within_80_columns() {
    let shown = run_rollproof(&["--help"]).assert_code(0).stdout;
    for word in ["run", "check", "list", "show", "schema", "--output", "--color", "refuted", "70  internal", "130"] {
        assert!(shown.contains(word), "{word} in:\n{shown}");
    }
    for arguments in [&["--help"][..], &["run", "--help"], &["check", "--help"], &["list", "--help"]] {
        let shown = run_rollproof(arguments).stdout;
        assert!(shown.lines().all(|line| line.chars().count() <= 80), "{shown}");
    }
    let run = run_rollproof(&["run", "--help"]).stdout;
    for word in ["--seed", "ROLLPROOF_SEED", "--set", "--strategy", "--out", "--jobs"] {
        assert!(run.contains(word), "{word} in:\n{run}");
    }
}

#[test]
fn usage_error_exits_2_and_writes_only_to_stderr() {
    for arguments in [&["run"][..], &["explode"], &["run", "x.toml", "--seed", "minus"], &[]] {
        let ended = run_rollproof(arguments);
        assert_eq!(ended.code, Some(2), "{arguments:?}");
        assert!(ended.stdout.is_empty() && !ended.stderr.is_empty(), "{arguments:?}");
    }
    let ended = output_of(rollproof(&["run", "x.toml"]).env("ROLLPROOF_SEED", "many"));
    assert_eq!(ended.code, Some(2), "the environment variable is validated like the flag");
}

#[test]
fn missing_scenario_exits_2_and_names_the_file() {
    let said = run_rollproof(&["run", "no/such\u{1b}[31m.toml"]).assert_code(2).stderr;
    assert!(said.contains("no/such\\u{1b}[31m.toml") && !said.contains('\u{1b}'), "{said}");
}

#[test]
fn local_file_takes_precedence_over_a_shipped_scenario() {
    let folder = TestDir::new();
    let name_of = |argument: &str| folder.run_args(&["check", argument, "-q"]).stdout;
    assert!(name_of("hops").starts_with("hops: "));
    for (file, name) in [("scenarios/hops.toml", "of-the-folder"), ("hops", "here")] {
        folder.write(file, format!("name = \"{name}\"{MINIMAL_SCENARIO}"));
        assert!(name_of("hops").starts_with(name), "{}", name_of("hops"));
    }
    // If a local directory has the name of a built-in scenario, the error suggests that scenario's full path.
    std::fs::create_dir(folder.join("restore")).expect("the directory is created");
    folder.run("check restore").assert_error(2, "did you mean `scenarios/restore.toml`?");
    folder.run("check scenarios/restore.toml").assert_code(0);
}

#[test]
#[cfg(unix)]
fn an_interrupt_ends_the_wait_for_standard_input() {
    let mut child =
        rollproof(&["check", "-"]).stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the command starts");
    let mut input = child.stdin.take().expect("stdin is a pipe");
    // Write more than a pipe buffer holds. The write returns only once rollproof reads stdin, by which time it has
    // installed its SIGINT handler.
    std::io::Write::write_all(&mut input, &vec![b'\n'; 256 << 10]).expect("the command reads its input");
    let signal = Command::new("kill").args(["-INT", &child.id().to_string()]).status().expect("Unix has kill");
    let ended = CommandOutput::from(child.wait_with_output().expect("the command exits"));
    drop(input);
    assert!(signal.success() && ended.code == Some(130), "{ended:?}");
}

#[test]
fn init_never_overwrites_and_leaves_no_partial_files() {
    let folder = TestDir::new();
    folder.write("upgrade.toml", "mine");
    std::fs::create_dir(folder.join("plans")).expect("the directory is created");
    for (arguments, why) in [
        (&["init"][..], "`upgrade.toml` already exists"),
        (&["init", "--from", "hops"], "choose another name"),
        (&["init", "plans"], "`plans` already exists and is a directory"),
        (&["init", "new.toml", "--from", "hopps"], "did you mean `hops`?"),
    ] {
        folder.run_args(arguments).assert_error(2, why);
    }
    assert_eq!(std::fs::read(folder.join("upgrade.toml")).expect("the path is readable"), b"mine");
    folder.run("init upgrade.toml/plan.toml").assert_error(5, "cannot write `upgrade.toml");
    folder.run("init plans/new/a.toml --from hops").assert_code(0);
    assert_eq!(std::fs::read_dir(folder.join("plans/new")).expect("the path is readable").count(), 1);
    folder.run("check plans/new/a.toml").assert_code(0);
    assert_eq!(std::fs::read_dir(folder.path()).expect("the path is readable").count(), 2, "no other files remain");
}

#[test]
fn unknown_strategy_exits_2_with_a_suggestion() {
    let (_folder, plan) = temp_scenario();
    let said = run_rollproof(&["run", &plan, "--strategy", "kops-1.51"]).assert_code(2).stderr;
    assert!(said.contains("unknown strategy `kops-1.51`") && said.contains("did you mean `kops-1.15`?"), "{said}");
    run_rollproof(&["show", "kobs"]).assert_error(2, "did you mean `kops`?");
}

#[test]
fn scenario_description_fits_80_columns() {
    let said = run_in(repository_root(), &["show", "book-ch18"]).stdout;
    assert!(said.contains("Question: ") && said.contains("\n- Machines: "), "{said}");
    assert!(said.lines().all(|line| line.chars().count() <= 80), "{said}");
}

#[test]
#[cfg(target_os = "linux")]
fn writing_stdout_to_a_full_disk_exits_5() {
    let full = std::fs::OpenOptions::new().write(true).open("/dev/full").expect("/dev/full opens");
    output_of(rollproof(&["list"]).stdout(full).stderr(Stdio::piped())).assert_error(5, "<stdout>");
}

/// The run is long enough to interrupt: the upgrade starts after 20 hours, and every request is a separate event.
#[test]
#[cfg(unix)]
fn interrupted_run_exits_130_and_leaves_no_partial_output() {
    assert_interrupted(&["--seed", "1"], "interrupted: the run with seed 1 stopped at simulated time");
    assert_interrupted(&[], "interrupted: the search stopped");
}

#[cfg(unix)]
fn assert_interrupted(options: &[&str], message: &str) {
    let (folder, plan) = temp_scenario();
    let (out, endless) =
        (folder.join("out"), "app.web.traffic.u={ from = \"pool:workers\", rps = 100000, mode = \"per-request\" }");
    let arguments = ["run", &plan, "-v", "--set", endless, "--set", "strategy.start=\"20h\"", "--out"];
    let mut command = rollproof(&arguments);
    let command = command.arg(&out).args(options).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the command starts");
    let mut said = BufReader::new(child.stderr.take().expect("stderr is piped"));
    let mut line = String::new();
    // The run has started once the command logs its seed.
    while !line.contains("seed 1") {
        line.clear();
        assert!(said.read_line(&mut line).expect("stderr is UTF-8") > 0, "the command exited before seed 1");
    }
    let killed = Command::new("kill").args(["-INT", &child.id().to_string()]).status().expect("kill runs");
    assert!(killed.success());
    let mut rest = String::new();
    said.read_to_string(&mut rest).expect("stderr is UTF-8");
    let ended = CommandOutput::from(child.wait_with_output().expect("the command exits"));
    assert_eq!(ended.code, Some(130), "{rest}");
    assert!(rest.contains(message), "{rest}");
    assert!(ended.stdout.is_empty() && !out.exists());
}

#[test]
fn version_flag_prints_the_release_and_the_simulation_model_version() {
    let output = run_rollproof(&["--version"]);
    let expected = format!("rollproof {} (model {})\n", env!("CARGO_PKG_VERSION"), rollproof::MODEL_VERSION);
    assert_eq!(output.stdout, expected);
}

#[test]
#[cfg(unix)]
fn as_a_kubectl_plugin_the_usage_says_kubectl_rollproof() {
    let folder = TestDir::new();
    let plugin = folder.join("kubectl-rollproof");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_rollproof"), &plugin).expect("a symbolic link");
    output_of(Command::new(plugin).args(["run", "--help"])).assert_stdout_has("Usage: kubectl rollproof run ");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn shipped_scenario_is_found_by_name_from_any_directory() {
        let folder = TestDir::new();
        for name in ["flaws/no-pre-stop", "no-pre-stop", "scenarios/flaws/no-pre-stop.toml"] {
            let said = folder.run_args(&["run", name, "--set", "app.web.replicas=2", "--full"]).assert_code(1).stdout;
            assert_eq!(reproduce_arguments(&said), format!("run {name} --set app.web.replicas=2"));
        }
        folder.run("check no-prestp").assert_error(2, "did you mean `no-prestop`?");
    }

    #[test]
    fn every_scenario_that_is_listed_can_be_shown_and_says_how_to_get_its_file() {
        let folder = TestDir::new();
        folder
            .run("list scenarios")
            .assert_stdout_has("  book-ch18 ")
            .assert_stdout_has("`rollproof show flaws/` lists them");
        assert!(folder.run("show flaws/").stdout.contains("  no-pre-stop "));
        for name in ["hops", "flaws/no-pre-stop", "kops-best"] {
            let shown = folder.run_args(&["show", name]).assert_code(0).assert_stdout_has("Question: ").stdout;
            let (_, full) =
                shown.trim_end().split_once("rollproof init --from ").expect("the output has an init command");
            let text = folder.run_args(&["init", "--from", full, "-"]).assert_code(0).stdout;
            assert!(text.contains("# Question: ") && full.ends_with(name), "{text}");
        }
        // Files in a local `scenarios` directory are listed together with the built-in scenarios, each name once.
        for file in ["hops", "team", "ours/one"] {
            let text = format!("about = \"Ours?\"{MINIMAL_SCENARIO}");
            folder.write(format!("scenarios/{file}.toml"), text);
        }
        let listed = folder.run("list scenarios").stdout;
        assert_eq!((listed.matches("  hops ").count(), listed.matches(" Ours?").count()), (1, 2), "{listed}");
        assert!(listed.contains("  ours/ "), "{listed}");
        assert_eq!(folder.run("show team").stdout, "scenarios/team.toml\n\nOurs?\n");
        folder.run("check ours/one").assert_code(0);
    }

    #[test]
    fn scenario_from_stdin_is_saved_for_the_reproduce_command() {
        let folder = TestDir::new();
        let page =
            folder.run_with_stdin("run - --set app.web.replicas=2 --full", MINIMAL_SCENARIO).assert_code(0).stdout;
        let again = reproduce_arguments(&page);
        let words: Vec<&str> = again.split_whitespace().collect();
        assert!(words[1].ends_with("scenario.toml"), "{again}");
        let second =
            folder.run_args(&words).assert_code(0).assert_stdout_has("stdin: 1.14.10 to 1.15.7 with kops-1.15").stdout;
        assert_eq!(page.lines().next(), second.lines().next());
        for arguments in [
            "check -",
            "compare - --vary app.web.replicas=1,2 --seeds 20",
            "prove - --faults 0 --write junit --seeds 20 --bound 0.2",
        ] {
            let CommandOutput { code, stdout: page, stderr: said } = folder.run_with_stdin(arguments, MINIMAL_SCENARIO);
            assert!(matches!(code, Some(0 | 1 | 3)) && !page.is_empty(), "{arguments:?}: {said}");
        }
        folder.run_with_stdin("rare -", MINIMAL_SCENARIO).assert_error(2, "no fault in this scenario sets `every`");
    }

    #[test]
    fn errors_in_stdin_are_reported_like_errors_in_a_file() {
        let folder = TestDir::new();
        let large = vec![b'#'; (64 << 20) + 1];
        for (input, place, why) in [
            (&b"schema = 1\n[clutser]\n"[..], "<stdin>:2:", "did you mean `cluster`?"),
            (b"", "<stdin>:", "`schema`"),
            (b"schema = '\xff'", "<stdin>:1:11: ", "not valid UTF-8"),
            (&large, "<stdin>: ", "larger than 64 MiB"),
        ] {
            let CommandOutput { stdout: page, stderr: said, .. } = folder.run_with_stdin("run -", input).assert_code(2);
            assert!(page.is_empty(), "{said}");
            assert!(said.contains(place) && said.contains(why), "{place} {why}: {said}");
        }
        assert!(!folder.join("output").exists());
    }

    #[test]
    fn init_scenario_passes_and_its_suggested_edits_work() {
        let folder = TestDir::new();
        let CommandOutput { stdout: page, stderr: said, .. } = folder.run("init").assert_code(0);
        assert!(page.is_empty() && said.contains("rollproof run upgrade.toml"), "{said}");
        let first = folder.read("upgrade.toml");
        assert!(first.lines().all(|line| line.len() <= 80) && first.contains("try \"0s\""), "{first}");
        assert_eq!(folder.run("init -").stdout, first);
        let CommandOutput { stdout: page, stderr: said, .. } = folder.run("run upgrade.toml").assert_code(0);
        assert!(!said.contains("warning"), "{page}{said}");
        let without = first.replace("pre_stop = \"10s\"", "pre_stop = \"0s\"");
        folder.run_with_stdin("run -", without).assert_code(1);
        for (other, instead) in
            [("\"drain\"", "\"exit\""), ("\"new\"", "\"kept-alive\""), ("{ max_unavailable = 1 }", "\"none\"")]
        {
            assert!(first.contains(other));
            let said = folder.run_with_stdin("check -", first.replace(other, instead)).assert_code(0).stderr;
            assert!(!said.contains("warning"), "{instead}: {said}");
        }
    }

    #[test]
    fn every_listed_strategy_can_be_shown() {
        let listed = run_rollproof(&["list", "strategies", "-o", "json"]).json();
        let strategies = listed["strategies"].as_array().expect("a list").clone();
        assert!(!strategies.is_empty());
        for strategy in strategies {
            let name = strategy["name"].as_str().expect("a name");
            let shown = run_rollproof(&["show", name]).assert_code(0);
            assert!(shown.stdout.starts_with(name), "{name}");
        }
    }

    #[test]
    fn check_show_list_and_schema_support_json_output() {
        let (_folder, plan) = temp_scenario();
        for (arguments, key) in [
            (&["check", &plan][..], "scenario"),
            (&["show", "kops"], "manual"),
            (&["list"], "laws"),
            (&["schema"], "type"),
        ] {
            let said = output_of(rollproof(arguments).args(["-o", "json"])).json();
            assert!(said.get(key).is_some(), "{arguments:?}: {said}");
        }
    }

    #[test]
    fn unwritable_output_folder_exits_5_and_is_named() {
        let (folder, plan) = temp_scenario();
        let file = folder.write("taken", "");
        run_rollproof(&["run", &plan, "--out", &file.to_string_lossy()]).assert_error(5, "taken");
    }

    #[test]
    #[cfg(unix)]
    fn broken_pipe_exits_quietly() {
        for arguments in [&["list"][..], &["show", "kops"], &["--help"]] {
            let mut child =
                rollproof(arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the command starts");
            // Close the pipe before or while the command writes to it.
            drop(child.stdout.take());
            let ended = CommandOutput::from(child.wait_with_output().expect("the command exits"));
            assert_eq!((ended.code, ended.stderr), (Some(0), String::new()), "{arguments:?}");
        }
        let line = format!("{} list | head -1", env!("CARGO_BIN_EXE_rollproof"));
        let ended = output_of(Command::new("sh").args(["-c", &line]));
        assert_eq!((ended.stdout.as_str(), ended.stderr.as_str()), ("STRATEGIES\n", ""));
    }

    fn write_measurements(folder: &TestDir, name: &str, seconds: &[f64], params: &str) -> String {
        let line = |(rep, secs): (usize, &f64)| {
            format!(
                "{{\"experiment\":\"leasekill\",\"params\":{params},\"rep\":{rep},\
                 \"result\":{{\"failover_secs\":{secs}}}}}\n"
            )
        };
        folder.write(name, seconds.iter().enumerate().map(line).collect::<String>()).to_string_lossy().into_owned()
    }

    #[test]
    fn fidelity_exit_code_says_whether_user_measurements_fit() {
        let folder = TestDir::new();
        let out = folder.join("out").to_string_lossy().into_owned();
        let compare = |file: &str, more: &[&str]| {
            run_rollproof(&[&["fidelity", "--measured", file, "--seeds", "100", "--out", &out], more].concat())
        };
        let seconds = [15.4, 17.4, 15.5, 14.5];
        compare(&write_measurements(&folder, "own.jsonl", &seconds, "{\"what\":\"scheduler\"}"), &[]).assert_code(0);
        let tripled = seconds.map(|secs| secs * 3.0);
        let late = compare(&write_measurements(&folder, "late.jsonl", &tripled, "{}"), &["--quiet"]);
        late.assert_code(1).assert_stdout_has("DOES NOT FIT");
        let bad = compare(&write_measurements(&folder, "bad.jsonl", &seconds, "{\"wat\":1}"), &[]);
        let told = bad.stderr;
        assert!(bad.code == Some(2) && bad.stdout.is_empty(), "{told}");
        assert!(told.contains("bad.jsonl:4") && told.contains("did you mean `what`?"), "{told}");
        compare("nowhere.jsonl", &[]).assert_code(2);
    }

    #[test]
    fn fidelity_output_is_identical_across_runs_and_thread_counts() {
        let folder = TestDir::new();
        let run = |name: &str, jobs: &str| {
            let out = folder.join(name).to_string_lossy().into_owned();
            let ended = run_rollproof(&[
                "fidelity", "--only", "rollout", "--seeds", "30", "--jobs", jobs, "-o", "json", "--out", &out,
            ]);
            (ended.stdout, read_tree(&folder.join(name).join("fidelity")))
        };
        let one = run("a", "1");
        assert!(one.1.len() == 4 && one.0.starts_with('{'), "{:?}", one.1.keys());
        assert_eq!(one, run("b", "1"));
        assert_eq!(one, run("c", "3"));
    }
}
