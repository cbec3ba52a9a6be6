//! End-to-end tests that run the CLI as a process.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Output, Stdio};

use crate::common;

fn rollproof_command(arguments: &[&str]) -> Command {
    let mut command = common::rollproof();
    command.args(arguments);
    command
}

fn run_rollproof(arguments: &[&str]) -> Output {
    rollproof_command(arguments).output().expect("the command starts")
}

fn utf8_text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).expect("output is UTF-8")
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
fn temp_scenario() -> (tempfile::TempDir, String) {
    let folder = tempfile::tempdir().expect("there is room");
    let path = folder.path().join("plan.toml");
    std::fs::write(&path, MINIMAL_SCENARIO).expect("it can be written");
    let path = path.to_string_lossy().into_owned();
    (folder, path)
}

#[test]
fn help_names_every_command_and_every_exit_code_within_80_columns() {
    let help = run_rollproof(&["--help"]);
    assert_eq!(help.status.code(), Some(0));
    let shown = utf8_text(&help.stdout);
    for word in ["run", "check", "list", "show", "schema", "--output", "--color", "refuted", "70  internal", "130"] {
        assert!(shown.contains(word), "{word} in:\n{shown}");
    }
    for arguments in [&["--help"][..], &["run", "--help"], &["check", "--help"], &["list", "--help"]] {
        let shown = utf8_text(&run_rollproof(arguments).stdout);
        assert!(shown.lines().all(|line| line.chars().count() <= 80), "{shown}");
    }
    let run = utf8_text(&run_rollproof(&["run", "--help"]).stdout);
    for word in ["--seed", "ROLLPROOF_SEED", "--set", "--strategy", "--out", "--jobs"] {
        assert!(run.contains(word), "{word} in:\n{run}");
    }
}

#[test]
fn usage_error_exits_2_and_writes_only_to_stderr() {
    for arguments in [&["run"][..], &["explode"], &["run", "x.toml", "--seed", "minus"], &[]] {
        let ended = run_rollproof(arguments);
        assert_eq!(ended.status.code(), Some(2), "{arguments:?}");
        assert!(ended.stdout.is_empty() && !ended.stderr.is_empty(), "{arguments:?}");
    }
    let mut command = rollproof_command(&["run", "x.toml"]);
    let ended = command.env("ROLLPROOF_SEED", "many").output().expect("the command starts");
    assert_eq!(ended.status.code(), Some(2), "the environment is read as the flag is");
}

#[test]
fn missing_scenario_exits_2_and_names_the_file() {
    let ended = run_rollproof(&["run", "no/such\u{1b}[31m.toml"]);
    assert_eq!(ended.status.code(), Some(2));
    let said = utf8_text(&ended.stderr);
    assert!(said.contains("no/such\\u{1b}[31m.toml") && !said.contains('\u{1b}'), "{said}");
}

/// Runs the command in `folder`, outside the repository. Returns the exit code, stdout and stderr.
fn run_in(folder: &tempfile::TempDir, arguments: &[&str]) -> (Option<i32>, String, String) {
    let ended = rollproof_command(arguments).current_dir(folder.path()).output().expect("the command starts");
    (ended.status.code(), utf8_text(&ended.stdout), utf8_text(&ended.stderr))
}

#[test]
fn shipped_scenario_is_found_by_name_from_any_directory() {
    let folder = tempfile::tempdir().expect("there is room");
    for name in ["flaws/no-pre-stop", "no-pre-stop", "scenarios/flaws/no-pre-stop.toml"] {
        let (code, said, _) = run_in(&folder, &["run", name, "--set", "app.web.replicas=2"]);
        assert_eq!(code, Some(1), "{name}: {said}");
        let again = format!("reproduce: rollproof run {name} --set app.web.replicas=2 --seed 1\n");
        assert!(said.replace("\\\n", "").ends_with(&again), "{said}");
    }
    let (code, _, said) = run_in(&folder, &["check", "no-prestp"]);
    assert!(code == Some(2) && said.contains("did you mean `no-prestop`?"), "{said}");
}

#[test]
fn local_file_takes_precedence_over_a_shipped_scenario() {
    let folder = tempfile::tempdir().expect("there is room");
    let name_of = |argument: &str| run_in(&folder, &["check", argument, "-q"]).1;
    assert!(name_of("hops").starts_with("hops: "));
    std::fs::create_dir(folder.path().join("scenarios")).expect("there is room");
    for (file, name) in [("scenarios/hops.toml", "of-the-folder"), ("hops", "here")] {
        std::fs::write(folder.path().join(file), format!("name = \"{name}\"{MINIMAL_SCENARIO}"))
            .expect("it can be written");
        assert!(name_of("hops").starts_with(name), "{}", name_of("hops"));
    }
    // If a directory shadows a shipped scenario's name, the error suggests the scenario's full path.
    std::fs::create_dir(folder.path().join("restore")).expect("there is room");
    let (code, _, said) = run_in(&folder, &["check", "restore"]);
    assert!(code == Some(2) && said.contains("did you mean `scenarios/restore.toml`?"), "{said}");
    assert_eq!(run_in(&folder, &["check", "scenarios/restore.toml"]).0, Some(0));
}

#[test]
fn every_scenario_that_is_listed_can_be_shown_and_says_how_to_get_its_file() {
    let folder = tempfile::tempdir().expect("there is room");
    let (_, listed, _) = run_in(&folder, &["list", "scenarios"]);
    assert!(listed.contains("  book-ch18 ") && listed.contains("`rollproof show flaws/` lists them"), "{listed}");
    assert!(run_in(&folder, &["show", "flaws/"]).1.contains("  no-pre-stop "));
    for name in ["hops", "flaws/no-pre-stop", "kops-best"] {
        let (code, shown, _) = run_in(&folder, &["show", name]);
        assert!(code == Some(0) && shown.contains("Question: "), "{shown}");
        let (_, full) = shown.trim_end().split_once("rollproof init --from ").expect("it says how to get the file");
        let (code, text, _) = run_in(&folder, &["init", "--from", full, "-"]);
        assert!(code == Some(0) && text.contains("# Question: ") && full.ends_with(name), "{text}");
    }
    // Local scenarios are listed among the shipped ones, without duplicate names.
    std::fs::create_dir_all(folder.path().join("scenarios/ours")).expect("there is room");
    for file in ["hops", "team", "ours/one"] {
        let text = format!("about = \"Ours?\"{MINIMAL_SCENARIO}");
        std::fs::write(folder.path().join(format!("scenarios/{file}.toml")), text).expect("it can be written");
    }
    let (_, listed, _) = run_in(&folder, &["list", "scenarios"]);
    assert_eq!((listed.matches("  hops ").count(), listed.matches(" Ours?").count()), (1, 2), "{listed}");
    assert!(listed.contains("  ours/ "), "{listed}");
    assert_eq!(run_in(&folder, &["show", "team"]).1, "scenarios/team.toml\n\nOurs?\n");
    assert_eq!(run_in(&folder, &["check", "ours/one"]).0, Some(0));
}

/// Runs the command with `input` on stdin. Returns the exit code, stdout and stderr.
fn run_with_stdin(folder: &tempfile::TempDir, arguments: &[&str], input: &[u8]) -> (Option<i32>, String, String) {
    let mut command = rollproof_command(arguments);
    command.current_dir(folder.path()).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the command starts");
    let mut stdin = child.stdin.take().expect("it is piped");
    // Ignore a broken pipe: the command may stop reading early.
    let _ = std::io::Write::write_all(&mut stdin, input);
    drop(stdin);
    let ended = child.wait_with_output().expect("it ends");
    (ended.status.code(), utf8_text(&ended.stdout), utf8_text(&ended.stderr))
}

#[test]
fn scenario_from_stdin_is_saved_for_the_reproduce_command() {
    let folder = tempfile::tempdir().expect("there is room");
    let (code, page, said) =
        run_with_stdin(&folder, &["run", "-", "--set", "app.web.replicas=2"], MINIMAL_SCENARIO.as_bytes());
    assert_eq!(code, Some(0), "{page}{said}");
    let (_, again) = page.split_once("reproduce: rollproof ").expect("it says how to run it again");
    let words: Vec<&str> = again.split([' ', '\n']).filter(|word| !matches!(*word, "" | "\\")).collect();
    assert!(words[1].ends_with("scenario.toml"), "{again}");
    let (code, second, _) = run_in(&folder, &words);
    assert!(code == Some(0) && second.contains("stdin: strategy kops-1.15"), "{second}");
    assert_eq!(page.lines().next(), second.lines().next());
    let quick = ["--seeds", "20", "--bound", "0.2"];
    for (arguments, more) in [
        (&["check", "-"][..], &[][..]),
        (&["compare", "-", "--vary", "app.web.replicas=1,2"], &quick[..2]),
        (&["prove", "-", "--faults", "0", "--write", "junit"], &quick[..]),
    ] {
        let (code, page, said) = run_with_stdin(&folder, &[arguments, more].concat(), MINIMAL_SCENARIO.as_bytes());
        assert!(matches!(code, Some(0 | 1 | 3)) && !page.is_empty(), "{arguments:?}: {said}");
    }
    let (code, _, said) = run_with_stdin(&folder, &["rare", "-"], MINIMAL_SCENARIO.as_bytes());
    assert!(code == Some(2) && said.contains("no fault in this scenario sets `every`"), "{said}");
}

#[test]
fn errors_in_stdin_are_reported_like_errors_in_a_file() {
    let folder = tempfile::tempdir().expect("there is room");
    let large = vec![b'#'; (64 << 20) + 1];
    for (input, place, why) in [
        (&b"schema = 1\n[clutser]\n"[..], "<stdin>:2:", "did you mean `cluster`?"),
        (b"", "<stdin>:", "`schema`"),
        (b"schema = '\xff'", "<stdin>:1:11: ", "not valid UTF-8"),
        (&large, "<stdin>: ", "larger than 64 MiB"),
    ] {
        let (code, page, said) = run_with_stdin(&folder, &["run", "-"], input);
        assert!(code == Some(2) && page.is_empty(), "{said}");
        assert!(said.contains(place) && said.contains(why), "{place} {why}: {said}");
    }
    assert!(!folder.path().join("output").exists());
}

#[test]
#[cfg(unix)]
fn an_interrupt_ends_the_wait_for_standard_input() {
    let mut child =
        rollproof_command(&["check", "-"]).stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
    let mut input = child.stdin.take().expect("stdin is a pipe");
    // This is more than a pipe holds, so the write returns only once the command reads, with its handler installed.
    std::io::Write::write_all(&mut input, &vec![b'\n'; 256 << 10]).expect("the command reads its input");
    let signal = Command::new("kill").args(["-INT", &child.id().to_string()]).status().expect("Unix has kill");
    let ended = child.wait_with_output().expect("it ends");
    drop(input);
    assert!(signal.success() && ended.status.code() == Some(130), "{:?}: {}", ended.status, utf8_text(&ended.stderr));
}

#[test]
fn init_scenario_passes_and_its_suggested_edits_work() {
    let folder = tempfile::tempdir().expect("there is room");
    let (code, page, said) = run_in(&folder, &["init"]);
    assert!(code == Some(0) && page.is_empty() && said.contains("rollproof run upgrade.toml"), "{said}");
    let first = std::fs::read_to_string(folder.path().join("upgrade.toml")).expect("it is written");
    assert!(first.lines().all(|line| line.len() <= 80) && first.contains("try \"0s\""), "{first}");
    assert_eq!(run_in(&folder, &["init", "-"]).1, first);
    let (code, page, said) = run_in(&folder, &["run", "upgrade.toml"]);
    assert!(code == Some(0) && !said.contains("warning"), "{page}{said}");
    let without = first.replace("pre_stop = \"10s\"", "pre_stop = \"0s\"");
    assert_eq!(run_with_stdin(&folder, &["run", "-"], without.as_bytes()).0, Some(1));
    for (other, instead) in
        [("\"drain\"", "\"exit\""), ("\"new\"", "\"kept-alive\""), ("{ max_unavailable = 1 }", "\"none\"")]
    {
        assert!(first.contains(other));
        let (code, _, said) = run_with_stdin(&folder, &["check", "-"], first.replace(other, instead).as_bytes());
        assert!(code == Some(0) && !said.contains("warning"), "{instead}: {said}");
    }
}

#[test]
fn init_never_overwrites_and_leaves_no_partial_files() {
    let folder = tempfile::tempdir().expect("there is room");
    std::fs::write(folder.path().join("upgrade.toml"), "mine").expect("there is room");
    std::fs::create_dir(folder.path().join("plans")).expect("there is room");
    for (arguments, why) in [
        (&["init"][..], "`upgrade.toml` already exists"),
        (&["init", "--from", "hops"], "choose another name for the new scenario file"),
        (&["init", "plans"], "`plans` already exists and is a directory"),
        (&["init", "new.toml", "--from", "hopps"], "did you mean `hops`?"),
    ] {
        let (code, _, said) = run_in(&folder, arguments);
        assert!(code == Some(2) && said.contains(why), "{arguments:?}: {said}");
    }
    assert_eq!(std::fs::read(folder.path().join("upgrade.toml")).expect("it is there"), b"mine");
    let (code, _, said) = run_in(&folder, &["init", "upgrade.toml/plan.toml"]);
    assert!(code == Some(5) && said.contains("cannot write `upgrade.toml"), "{said}");
    assert_eq!(run_in(&folder, &["init", "plans/new/a.toml", "--from", "hops"]).0, Some(0));
    assert_eq!(std::fs::read_dir(folder.path().join("plans/new")).expect("it is there").count(), 1);
    assert_eq!(run_in(&folder, &["check", "plans/new/a.toml"]).0, Some(0));
    assert_eq!(std::fs::read_dir(folder.path()).expect("it is there").count(), 2, "nothing else is left");
}

#[test]
fn unknown_strategy_exits_2_with_a_suggestion() {
    let (_folder, plan) = temp_scenario();
    let ended = run_rollproof(&["run", &plan, "--strategy", "kops-1.51"]);
    assert_eq!(ended.status.code(), Some(2));
    let said = utf8_text(&ended.stderr);
    assert!(said.contains("unknown strategy `kops-1.51`") && said.contains("did you mean `kops-1.15`?"), "{said}");
    let ended = run_rollproof(&["show", "kobs"]);
    assert_eq!((ended.status.code(), utf8_text(&ended.stderr).contains("did you mean `kops`?")), (Some(2), true));
}

#[test]
fn every_listed_strategy_can_be_shown() {
    let listed = utf8_text(&run_rollproof(&["list", "strategies", "-o", "json"]).stdout);
    let listed: serde_json::Value = serde_json::from_str(&listed).expect("it is JSON");
    let strategies = listed["strategies"].as_array().expect("a list").clone();
    assert!(!strategies.is_empty());
    for strategy in strategies {
        let name = strategy["name"].as_str().expect("a name");
        let shown = run_rollproof(&["show", name]);
        assert_eq!(shown.status.code(), Some(0));
        assert!(utf8_text(&shown.stdout).starts_with(name), "{name}");
    }
}

#[test]
fn check_show_list_and_schema_support_json_output() {
    let (_folder, plan) = temp_scenario();
    for (arguments, key) in
        [(&["check", &plan][..], "scenario"), (&["show", "kops"], "manual"), (&["list"], "laws"), (&["schema"], "type")]
    {
        let ended = rollproof_command(arguments).args(["-o", "json"]).output().expect("the command starts");
        let said: serde_json::Value = serde_json::from_slice(&ended.stdout).expect("it is JSON");
        assert!(said.get(key).is_some(), "{arguments:?}: {said}");
    }
}

#[test]
fn scenario_description_fits_80_columns() {
    let mut command = rollproof_command(&["show", "book-ch18"]);
    let said = utf8_text(&command.current_dir(env!("CARGO_MANIFEST_DIR")).output().expect("the command starts").stdout);
    assert!(said.contains("Question: ") && said.contains("\n- Machines: "), "{said}");
    assert!(said.lines().all(|line| line.chars().count() <= 80), "{said}");
}

#[test]
fn unwritable_output_folder_exits_5_and_is_named() {
    let (folder, plan) = temp_scenario();
    let file = folder.path().join("taken");
    std::fs::write(&file, "").expect("it can be written");
    let ended = run_rollproof(&["run", &plan, "--out", &file.to_string_lossy()]);
    assert_eq!(ended.status.code(), Some(5), "{}", utf8_text(&ended.stderr));
    assert!(utf8_text(&ended.stderr).contains("taken"), "{}", utf8_text(&ended.stderr));
}

#[test]
#[cfg(unix)]
fn broken_pipe_exits_quietly() {
    for arguments in [&["list"][..], &["show", "kops"], &["--help"]] {
        let mut child = rollproof_command(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the command starts");
        // Close the pipe before or while the command writes to it.
        drop(child.stdout.take());
        let ended = child.wait_with_output().expect("it ends");
        assert_eq!((ended.status.code(), utf8_text(&ended.stderr)), (Some(0), String::new()), "{arguments:?}");
    }
    let line = format!("{} list | head -1", env!("CARGO_BIN_EXE_rollproof"));
    let ended = Command::new("sh").args(["-c", &line]).output().expect("there is a shell");
    assert_eq!((utf8_text(&ended.stdout).as_str(), utf8_text(&ended.stderr).as_str()), ("STRATEGIES\n", ""));
}

#[test]
#[cfg(target_os = "linux")]
fn writing_stdout_to_a_full_disk_exits_5() {
    let full = std::fs::OpenOptions::new().write(true).open("/dev/full").expect("Linux has it");
    let ended = rollproof_command(&["list"]).stdout(full).stderr(Stdio::piped()).output().expect("the command starts");
    assert_eq!(ended.status.code(), Some(5));
    assert!(utf8_text(&ended.stderr).contains("<stdout>"), "{}", utf8_text(&ended.stderr));
}

/// The run is long enough to interrupt: the upgrade starts after 20 hours, and every request is a separate event.
#[test]
#[cfg(unix)]
fn interrupted_run_exits_130_and_leaves_no_partial_output() {
    let (folder, plan) = temp_scenario();
    let (out, endless) = (
        folder.path().join("out"),
        "app.web.traffic.u={ from = \"pool:workers\", rps = 100000, mode = \"per-request\" }",
    );
    let arguments = ["run", &plan, "-v", "--set", endless, "--set", "strategy.start=\"20h\"", "--out"];
    let mut command = rollproof_command(&arguments);
    let command = command.arg(&out).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the command starts");
    let mut said = BufReader::new(child.stderr.take().expect("it is piped"));
    let mut line = String::new();
    // The run has started once the command logs its seed.
    while !line.contains("seed 1") {
        line.clear();
        assert!(said.read_line(&mut line).expect("it is UTF-8") > 0, "it ended before it began");
    }
    let killed = Command::new("kill").args(["-INT", &child.id().to_string()]).status().expect("there is a kill");
    assert!(killed.success());
    let mut rest = String::new();
    said.read_to_string(&mut rest).expect("it is UTF-8");
    let ended = child.wait_with_output().expect("it ends");
    assert_eq!(ended.status.code(), Some(130), "{rest}");
    assert!(rest.contains("interrupted: the run with seed 1 stopped at simulated time"), "{rest}");
    assert!(ended.stdout.is_empty() && !out.exists());
}

/// Writes a file of measured leader failover times and returns its path.
fn write_measurements(folder: &std::path::Path, name: &str, seconds: &[f64], params: &str) -> String {
    let line = |(rep, secs): (usize, &f64)| {
        format!(
            "{{\"experiment\":\"leasekill\",\"params\":{params},\"rep\":{rep},\"result\":{{\"failover_secs\":{secs}}}}}\n"
        )
    };
    let path = folder.join(name);
    std::fs::write(&path, seconds.iter().enumerate().map(line).collect::<String>()).expect("it can be written");
    path.to_string_lossy().into_owned()
}

#[test]
fn fidelity_exit_code_says_whether_user_measurements_fit() {
    let folder = tempfile::tempdir().expect("there is room");
    let out = folder.path().join("out").to_string_lossy().into_owned();
    let compare = |file: &str, more: &[&str]| {
        run_rollproof(&[&["fidelity", "--measured", file, "--seeds", "100", "--out", &out], more].concat())
    };
    let seconds = [15.4, 17.4, 15.5, 14.5];
    let fits = compare(&write_measurements(folder.path(), "own.jsonl", &seconds, "{\"what\":\"scheduler\"}"), &[]);
    assert_eq!(fits.status.code(), Some(0), "{}{}", utf8_text(&fits.stdout), utf8_text(&fits.stderr));
    let tripled = seconds.map(|secs| secs * 3.0);
    let late = compare(&write_measurements(folder.path(), "late.jsonl", &tripled, "{}"), &["--quiet"]);
    assert_eq!((late.status.code(), utf8_text(&late.stdout).contains("DOES NOT FIT")), (Some(1), true));
    let bad = compare(&write_measurements(folder.path(), "bad.jsonl", &seconds, "{\"wat\":1}"), &[]);
    let told = utf8_text(&bad.stderr);
    assert!(bad.status.code() == Some(2) && bad.stdout.is_empty(), "{told}");
    assert!(told.contains("bad.jsonl:4") && told.contains("did you mean `what`?"), "{told}");
    assert_eq!(compare("nowhere.jsonl", &[]).status.code(), Some(2));
}

#[test]
fn fidelity_output_is_identical_across_runs_and_thread_counts() {
    let folder = tempfile::tempdir().expect("there is room");
    let run = |name: &str, jobs: &str| {
        let out = folder.path().join(name).to_string_lossy().into_owned();
        let ended = run_rollproof(&[
            "fidelity", "--only", "rollout", "--seeds", "30", "--jobs", jobs, "-o", "json", "--out", &out,
        ]);
        let kept = std::fs::read_dir(folder.path().join(name).join("fidelity")).expect("it is there");
        let mut files: Vec<_> = kept.map(|file| file.expect("it can be read").path()).collect();
        files.sort();
        let names: Vec<_> = files.iter().map(|path| path.file_name().map(std::ffi::OsStr::to_owned)).collect();
        let bytes: Vec<Vec<u8>> = files.iter().map(|path| std::fs::read(path).expect("it can be read")).collect();
        (ended.stdout, names, bytes)
    };
    let one = run("a", "1");
    assert!(one.1.len() == 4 && one.0.starts_with(b"{"), "{:?}", one.1);
    assert_eq!(one, run("b", "1"));
    assert_eq!(one, run("c", "3"));
}

#[test]
fn the_version_names_the_release_and_the_model() {
    let output = rollproof_command(&["--version"]).output().expect("the command runs");
    let expected = format!("rollproof {} (model {})\n", env!("CARGO_PKG_VERSION"), rollproof::sim::MODEL_VERSION);
    assert_eq!(utf8_text(&output.stdout), expected);
}

#[test]
#[cfg(unix)]
fn as_a_kubectl_plugin_the_usage_says_kubectl_rollproof() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let plugin = folder.path().join("kubectl-rollproof");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_rollproof"), &plugin).expect("a symbolic link");
    let output = Command::new(plugin).args(["run", "--help"]).output().expect("the plugin runs");
    assert!(utf8_text(&output.stdout).contains("Usage: kubectl rollproof run "), "{}", utf8_text(&output.stdout));
}
