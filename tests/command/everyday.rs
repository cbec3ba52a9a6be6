//! Everyday use of the CLI: users' own files, shell integration and machine-readable output.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value as Json;

/// An unnamed scenario that loses requests while its single pod is rescheduled.
const SINGLE_REPLICA: &str = r#"
schema = 1
[cluster]
version = { from = "1.14.10", to = "1.15.7" }
[[node_pool]]
name = "workers"
count = 2
[app.web]
replicas = 1
[[node_pool]]
name = "clients"
count = 1
upgrade = false
runs_apps = false
in_load_balancer = false
[app.web.traffic.new]
from = "pool:clients"
rps = 20
[strategy]
name = "kops-1.15"
"#;

/// Runs the command in `working_dir`. Returns the exit code, stdout and stderr.
fn run_rollproof(working_dir: &Path, arguments: &[&str]) -> (Option<i32>, String, String) {
    let ran = Command::new(env!("CARGO_BIN_EXE_rollproof")).args(arguments).current_dir(working_dir).output();
    let ran = ran.expect("the command starts");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (ran.status.code(), text(&ran.stdout), text(&ran.stderr))
}

fn temp_dir_with(name: &str, text: &str) -> tempfile::TempDir {
    let home = tempfile::tempdir().expect("there is room");
    fs::write(home.path().join(name), text).expect("it can be written");
    home
}

/// The result folder of the only run or proof under `out`.
fn result_folder(home: &Path) -> PathBuf {
    let folders = |path: &Path| -> Vec<PathBuf> {
        let entries = fs::read_dir(path).expect("it is there").flatten().map(|entry| entry.path());
        entries.filter(|path| path.is_dir()).collect()
    };
    folders(&folders(&home.join("out"))[0])[0].clone()
}

#[test]
fn proof_outputs_are_valid_for_any_scenario_file_name() {
    for file in ["my_plan.toml", "Upgrade_1.31.toml", "Umzug \u{fc}ber Nacht.toml"] {
        let home = temp_dir_with(file, SINGLE_REPLICA);
        let (code, shown, said) =
            run_rollproof(home.path(), &["prove", file, "--faults", "0", "--seeds", "5", "--out", "out"]);
        assert_eq!(code, Some(1), "{file}: {shown}{said}");
        let folder = result_folder(home.path());
        for (command, kept) in
            [("check", "scenario.toml"), ("check", "counterexample.toml"), ("verify", "certificate.json")]
        {
            let (code, shown, said) = run_rollproof(&folder, &[command, kept]);
            assert_eq!(code, Some(0), "{file}: {command} {kept}: {shown}{said}");
        }
    }
}

#[test]
fn command_in_report_file_reproduces_the_run() {
    let home = temp_dir_with("plan.toml", SINGLE_REPLICA);
    run_rollproof(home.path(), &["run", "plan.toml", "--set", "app.web.grace=45s", "--seed", "3", "--out", "out"]);
    let folder = result_folder(home.path());
    let digest = |folder: &Path| {
        let result: Json =
            serde_json::from_str(&fs::read_to_string(folder.join("result.json")).expect("it is there")).expect("JSON");
        result["digest"].clone()
    };
    let report = fs::read_to_string(folder.join("report.txt")).expect("it is there");
    let again = report.lines().last().and_then(|line| line.strip_prefix("reproduce, in this folder: rollproof "));
    let words: Vec<&str> = again.expect("it ends in a command").split(' ').collect();
    assert_eq!(run_rollproof(&folder, &[&words[..], &["--out", "out"]].concat()).0, Some(1));
    assert_eq!(digest(&result_folder(&folder)), digest(&folder));
}

/// Five measurements of kube-scheduler failover as JSON lines, with this result key and host load.
fn failover_measurements(key: &str, load: f64) -> String {
    let line = |secs: f64| {
        format!(
            "{{\"experiment\":\"leasekill\",\"params\":{{\"what\":\"scheduler\"}},\"loadavg\":{load},\"result\":{{\"{key}\":{secs}}}}}\n"
        )
    };
    [15.4, 17.4, 15.5, 17.4, 14.5].map(line).concat()
}

#[test]
fn fidelity_reports_excluded_measurements_and_misspelt_keys() {
    let ask = |text: &str| {
        let home = temp_dir_with("own.jsonl", text);
        run_rollproof(home.path(), &["fidelity", "--measured", "own.jsonl", "--seeds", "40", "--out", "out"])
    };
    let (code, shown, _) = ask(&failover_measurements("failover_secs", 9.0));
    assert!(
        code == Some(3) && shown.starts_with("? UNDECIDED: no measurements could be compared with the simulation\n"),
        "{shown}"
    );
    assert!(shown.contains("excluded because the host was busy"), "{shown}");
    let (code, _, said) = ask(&failover_measurements("failover_sec", 1.0));
    assert!(code == Some(2) && said.contains("did you mean `failover_secs`?"), "{said}");
    let (code, _, said) = ask(&failover_measurements("seconds", 1.0));
    assert!(code == Some(2) && said.contains("include at least one of these keys: failover_secs"), "{said}");
    let misspelt = failover_measurements("failover_secs", 1.0).replacen("leasekill", "LeaseKill", 1);
    let (code, _, said) = ask(&misspelt);
    assert!(code == Some(2) && said.contains("own.jsonl:1") && said.contains("did you mean \"leasekill\"?"), "{said}");
    let plain = ask(&failover_measurements("failover_secs", 1.0));
    assert_eq!(plain.0, Some(0), "{plain:?}");
    assert_eq!(ask(&format!("\u{feff}{}", failover_measurements("failover_secs", 1.0))), plain);
}

#[test]
fn scenario_errors_are_available_as_json() {
    let home = temp_dir_with("plan.toml", &SINGLE_REPLICA.replace("replicas", "replicsa"));
    for command in ["check", "run", "prove"] {
        let (code, shown, said) = run_rollproof(home.path(), &[command, "plan.toml", "-o", "json"]);
        let told: Json = serde_json::from_str(&shown).expect("JSON stands on stdout");
        assert_eq!((code, &told["exit_code"]), (Some(2), &2.into()), "{said}");
        let problem = &told["problems"][0];
        assert_eq!(
            (&problem["file"], &problem["line"], &problem["column"]),
            (&"plan.toml".into(), &9.into(), &1.into())
        );
        assert_eq!((&problem["code"], &problem["help"]), (&"E0204".into(), &"did you mean `replicas`?".into()));
    }
    fs::write(home.path().join("plan.toml"), SINGLE_REPLICA.replace("replicas = 1", "replicas = 1\ncpu = 1"))
        .expect("room");
    let (code, shown, _) = run_rollproof(home.path(), &["check", "plan.toml", "-o", "json"]);
    let told: Json = serde_json::from_str(&shown).expect("JSON stands on stdout");
    assert_eq!(
        (code, &told["problems"][0]["severity"], &told["problems"][0]["line"]),
        (Some(0), &"warning".into(), &10.into())
    );
}

#[test]
fn common_scenario_mistakes_are_tolerated_or_explained() {
    let ask = |from: &str, to: &str| {
        let home = temp_dir_with("plan.toml", &SINGLE_REPLICA.replace(from, to));
        run_rollproof(home.path(), &["run", "plan.toml", "--no-out"])
    };
    let (code, shown, _) = ask("to = \"1.15.7\"", "to = \"v1.15\"");
    assert!(code == Some(1) && shown.contains("1.14.10 to 1.15.0"), "{shown}");
    for (from, to, cause) in [
        ("\"kops-1.15\"", "\u{201c}kops-1.15\u{201d}", "typographic"),
        ("replicas = 1", "replicas = 8\ncpu = 1000", "can be scheduled"),
        ("replicas = 1", "replicas = 8\ncpu = 1000", "with insufficient cpu"),
    ] {
        let (code, _, said) = ask(from, to);
        assert!(code == Some(2) && said.contains(cause), "{to}: {said}");
    }
}

/// A fault that never fired must be reported, because the verdict says nothing about it.
#[test]
fn fault_that_is_never_injected_is_reported() {
    let fault = |at: &str| format!("{SINGLE_REPLICA}\n[[fault]]\nkind = \"api-cut\"\nat = \"{at}\"\n");
    let ask = |at: &str| {
        let home = temp_dir_with("plan.toml", &fault(at));
        run_rollproof(home.path(), &["run", "plan.toml", "--no-out"]).1
    };
    let missed = ask("20h");
    assert!(missed.contains("  fault never injected: api-cut, scheduled for 20h\n"), "{missed}");
    assert!(!ask("2m").contains("never injected"));
}

#[test]
fn shell_completions_and_man_pages_cover_the_subcommands() {
    let home = temp_dir_with("plan.toml", SINGLE_REPLICA);
    for shell in ["bash", "zsh", "fish", "powershell", "elvish"] {
        let (code, script, _) = run_rollproof(home.path(), &["completions", shell]);
        assert!(code == Some(0) && script.contains("fidelity") && script.contains("time-budget"), "{shell}");
    }
    let (code, page, _) = run_rollproof(home.path(), &["man"]);
    assert!(code == Some(0) && page.contains(".TH rollproof 1") && page.contains("rollproof\\-prove(1)"), "{page}");
    let (code, page, _) = run_rollproof(home.path(), &["man", "run"]);
    assert!(code == Some(0) && page.contains("rollproof\\-run") && page.contains("\\-\\-seed"), "{page}");
    let (code, _, said) = run_rollproof(home.path(), &["man", "walk"]);
    assert!(code == Some(2) && said.contains("valid commands: init, run, prove"), "{said}");
}

#[test]
fn no_out_flag_writes_no_files() {
    let home = temp_dir_with("plan.toml", SINGLE_REPLICA);
    let (code, shown, said) = run_rollproof(home.path(), &["run", "plan.toml", "--no-out"]);
    assert!(
        code == Some(1) && shown.ends_with("\nreproduce: rollproof run plan.toml --seed 1\n") && said.is_empty(),
        "{shown}{said}"
    );
    assert_eq!(fs::read_dir(home.path()).expect("it is there").count(), 1);
}

#[test]
fn result_is_printed_even_if_it_cannot_be_saved() {
    let home = temp_dir_with("plan.toml", SINGLE_REPLICA);
    fs::write(home.path().join("out"), "a file").expect("room");
    for command in ["run", "prove"] {
        let (code, shown, said) = run_rollproof(home.path(), &[command, "plan.toml", "--out", "out"]);
        assert!(code == Some(5) && said.contains("error: cannot write `out`"), "{said}");
        assert!(shown.starts_with("✗ REFUTED") && !shown.contains("out/"), "{shown}");
        let (code, shown, _) = run_rollproof(home.path(), &[command, "plan.toml", "--out", "out", "-o", "json"]);
        let read: Json = serde_json::from_str(&shown).expect("it is one document");
        assert_eq!((code, &read["exit_code"], &read["verdict"]), (Some(5), &5.into(), &"refuted".into()));
    }
    let compare = ["compare", "plan.toml", "--strategies", "kops,kubeadm", "--seeds", "4", "--out", "out"];
    let (code, shown, _) = run_rollproof(home.path(), &compare);
    assert!(code == Some(5) && shown.contains("kubeadm"), "{shown}");
    let (code, shown, _) = run_rollproof(home.path(), &["prove", "plan.toml", "--shard", "1/2", "--out", "out"]);
    assert_eq!((code, shown.as_str()), (Some(5), ""), "a part is nothing but its files");
}

/// Without a time budget, this proof would run for days.
#[test]
fn time_budget_stops_a_proof_and_marks_its_baseline_unfinished() {
    let home = temp_dir_with("plan.toml", SINGLE_REPLICA);
    let endless = "prove book-ch18 --seeds 1000000000 --bound 0.00000001 --time-budget 300ms";
    let words = format!("{endless} --baseline base.json --update-baseline");
    let (_, shown, said) = run_rollproof(home.path(), &words.split(' ').collect::<Vec<_>>());
    assert!(shown.contains("UNDECIDED") && shown.contains("the time budget ran out"), "{shown}{said}");
    let accepted = fs::read_to_string(home.path().join("base.json")).expect("it was written");
    assert!(accepted.contains("\"unfinished\": true"), "{accepted}");
}

/// Each node has two CPUs and 4 GiB, so whether the pods fit shows how their quantities were parsed.
#[test]
fn resource_quantities_are_parsed_as_in_kubernetes() {
    let fits = |resources: &str| {
        let node = "count = 2\ncpu = \"2\"\nmemory = \"4Gi\"";
        let plan = SINGLE_REPLICA
            .replacen("count = 2", node, 1)
            .replace("replicas = 1", &format!("replicas = 4\n{resources}"));
        let home = temp_dir_with("plan.toml", &plan);
        let (code, shown, said) = run_rollproof(home.path(), &["run", "plan.toml", "--no-out"]);
        assert!(code == Some(1) || said.contains("can be scheduled"), "{resources}: {shown}{said}");
        code == Some(1)
    };
    for same in ["cpu = \"800m\"", "cpu = \"0.8\"", "cpu = 800", "memory = \"1536Mi\"", "memory = \"1.5Gi\""] {
        assert!(fits(same), "{same}");
    }
    for more in ["cpu = \"1100m\"", "cpu = \"1.1\"", "cpu = 1100", "memory = \"2200Mi\"", "memory = \"2.2Gi\""] {
        assert!(!fits(more), "{more}");
    }
}

/// A user who forgot to add traffic must not read HOLDS as "no requests are lost".
#[test]
fn scenario_without_traffic_warns_that_request_loss_is_untested() {
    let (apps, _) = SINGLE_REPLICA.split_once("[[node_pool]]\nname = \"clients\"").expect("it is there");
    let home = temp_dir_with("plan.toml", &format!("{apps}[strategy]\nname = \"kops-1.15\"\n"));
    let (code, shown, _) = run_rollproof(home.path(), &["run", "plan.toml", "--no-out"]);
    assert!(
        code == Some(0) && shown.contains("→ The scenario sends no requests, so this run cannot detect request loss."),
        "{shown}"
    );
    let asked = ["prove", "plan.toml", "--faults", "0", "--bound", "0.1", "--out", "out"];
    let (code, shown, _) = run_rollproof(home.path(), &asked);
    assert!(
        code == Some(0) && shown.contains("→ The scenario sends no requests, so request loss was not tested"),
        "{shown}"
    );
    assert!(shown.contains("→ add an [app.web.traffic.users] table with the keys `from` and `rps`"), "{shown}");
}
