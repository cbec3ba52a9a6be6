//! Everyday use of the CLI: users' own files, shell integration and machine-readable output.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value as Json;

use crate::common::TestDir;
use crate::harness::{CommandOutput, first_subdirectory, run_in};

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

fn result_folder(home: &Path) -> PathBuf {
    first_subdirectory(&first_subdirectory(&home.join("out")))
}

#[test]
fn proof_outputs_are_valid_for_any_scenario_file_name() {
    for file in ["my_plan.toml", "Upgrade_1.31.toml", "Umzug \u{fc}ber Nacht.toml"] {
        let home = TestDir::with_files(&[(file, SINGLE_REPLICA)]);
        home.run_args(&["prove", file, "--faults", "0", "--seeds", "5", "--out", "out"]).assert_code(1);
        let folder = result_folder(home.path());
        for (command, kept) in
            [("check", "scenario.toml"), ("check", "counterexample.toml"), ("verify", "certificate.json")]
        {
            run_in(&folder, &[command, kept]).assert_code(0);
        }
    }
}

#[test]
fn command_in_report_file_reproduces_the_run() {
    let home = TestDir::with_files(&[("plan.toml", SINGLE_REPLICA)]);
    home.run("run plan.toml --set app.web.grace=45s --seed 3 --out out");
    let folder = result_folder(home.path());
    let digest = |folder: &Path| {
        let result: Json =
            serde_json::from_str(&fs::read_to_string(folder.join("result.json")).expect("the item exists"))
                .expect("JSON");
        result["digest"].clone()
    };
    let report = fs::read_to_string(folder.join("report.txt")).expect("the item exists");
    let again = report.lines().last().and_then(|line| line.strip_prefix("reproduce, in this folder: rollproof "));
    let words: Vec<&str> = again.expect("the report ends with a command").split(' ').collect();
    run_in(&folder, &[&words[..], &["--out", "out"]].concat()).assert_code(1);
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
        let home = TestDir::with_files(&[("own.jsonl", text)]);
        home.run("fidelity --measured own.jsonl --seeds 40 --out out")
    };
    let shown = ask(&failover_measurements("failover_secs", 9.0)).assert_code(3).stdout;
    assert!(shown.starts_with("? UNDECIDED: no measurements could be compared with the simulation\n"), "{shown}");
    assert!(shown.contains("excluded because the host was busy"), "{shown}");
    ask(&failover_measurements("failover_sec", 1.0)).assert_error(2, "did you mean `failover_secs`?");
    ask(&failover_measurements("seconds", 1.0)).assert_error(2, "include at least one of these keys: failover_secs");
    let misspelt = failover_measurements("failover_secs", 1.0).replacen("leasekill", "LeaseKill", 1);
    ask(&misspelt).assert_error(2, "own.jsonl:1").assert_stderr_has("did you mean \"leasekill\"?");
    let plain = ask(&failover_measurements("failover_secs", 1.0));
    assert_eq!(plain.code, Some(0), "{plain:?}");
    assert_eq!(ask(&format!("\u{feff}{}", failover_measurements("failover_secs", 1.0))), plain);
}

#[test]
fn scenario_errors_are_available_as_json() {
    let home = TestDir::with_files(&[("plan.toml", &SINGLE_REPLICA.replace("replicas", "replicsa"))]);
    for command in ["check", "run", "prove"] {
        let output = home.run_args(&[command, "plan.toml", "-o", "json"]);
        let told = output.json();
        assert_eq!((output.code, &told["exit_code"]), (Some(2), &2.into()), "{}", output.stderr);
        let problem = &told["problems"][0];
        assert_eq!(
            (&problem["file"], &problem["line"], &problem["column"]),
            (&"plan.toml".into(), &9.into(), &1.into())
        );
        assert_eq!((&problem["code"], &problem["help"]), (&"E0204".into(), &"did you mean `replicas`?".into()));
    }
    home.write("plan.toml", SINGLE_REPLICA.replace("replicas = 1", "replicas = 1\ncpu = 1"));
    let output = home.run("check plan.toml -o json");
    let told = output.json();
    assert_eq!(
        (output.code, &told["problems"][0]["severity"], &told["problems"][0]["line"]),
        (Some(0), &"warning".into(), &10.into())
    );
}

#[test]
fn common_scenario_mistakes_are_tolerated_or_explained() {
    let ask = |from: &str, to: &str| {
        let home = TestDir::with_files(&[("plan.toml", &SINGLE_REPLICA.replace(from, to))]);
        home.run("run plan.toml --no-out")
    };
    ask("to = \"1.15.7\"", "to = \"v1.15\"").assert_code(1).assert_stdout_has("1.14.10 to 1.15.0");
    for (from, to, cause) in [
        ("\"kops-1.15\"", "\u{201c}kops-1.15\u{201d}", "typographic"),
        ("replicas = 1", "replicas = 8\ncpu = 1000", "can be scheduled"),
        ("replicas = 1", "replicas = 8\ncpu = 1000", "with insufficient cpu"),
    ] {
        ask(from, to).assert_error(2, cause);
    }
}

/// A fault that never fired must be reported, because the verdict says nothing about it.
#[test]
fn fault_that_is_never_injected_is_reported() {
    let fault = |at: &str| format!("{SINGLE_REPLICA}\n[[fault]]\nkind = \"api-cut\"\nat = \"{at}\"\n");
    let ask = |at: &str| {
        let home = TestDir::with_files(&[("plan.toml", &fault(at))]);
        home.run("run plan.toml --no-out").stdout
    };
    let missed = ask("20h");
    assert!(missed.contains("  fault never injected: api-cut, scheduled for 20h\n"), "{missed}");
    assert!(!ask("2m").contains("never injected"));
}

#[test]
fn shell_completions_and_man_pages_cover_the_subcommands() {
    let home = TestDir::with_files(&[("plan.toml", SINGLE_REPLICA)]);
    for shell in ["bash", "zsh", "fish", "powershell", "elvish"] {
        home.run_args(&["completions", shell])
            .assert_code(0)
            .assert_stdout_has("fidelity")
            .assert_stdout_has("time-budget");
    }
    home.run("man").assert_code(0).assert_stdout_has(".TH rollproof 1").assert_stdout_has("rollproof\\-prove(1)");
    home.run("man run").assert_code(0).assert_stdout_has("rollproof\\-run").assert_stdout_has("\\-\\-seed");
    home.run("man walk").assert_error(2, "valid commands: run, advise, compare");
}

#[test]
fn no_out_flag_writes_no_files() {
    let home = TestDir::with_files(&[("plan.toml", SINGLE_REPLICA)]);
    let CommandOutput { stdout: shown, stderr: said, .. } = home.run("run plan.toml --no-out --full").assert_code(1);
    assert!(shown.contains("\nreproduce: rollproof run plan.toml\n") && said.is_empty(), "{shown}{said}");
    assert_eq!(fs::read_dir(home.path()).expect("the item exists").count(), 1);
}

#[test]
fn result_is_printed_even_if_it_cannot_be_saved() {
    let home = TestDir::with_files(&[("plan.toml", SINGLE_REPLICA)]);
    home.write("out", "a file");
    for command in ["run", "prove"] {
        let shown =
            home.run_args(&[command, "plan.toml", "--out", "out"]).assert_error(5, "error: cannot write `out`").stdout;
        assert!(shown.starts_with("✗ REFUTED") && !shown.contains("out/"), "{shown}");
        let output = home.run_args(&[command, "plan.toml", "--out", "out", "-o", "json"]);
        let read = output.json();
        assert_eq!((output.code, &read["exit_code"], &read["verdict"]), (Some(5), &5.into(), &"refuted".into()));
    }
    let compare = ["compare", "plan.toml", "--strategies", "kops,kubeadm", "--seeds", "4", "--out", "out"];
    home.run_args(&compare).assert_code(5).assert_stdout_has("kubeadm");
    let CommandOutput { code, stdout: shown, .. } = home.run("prove plan.toml --shard 1/2 --out out");
    assert_eq!((code, shown.as_str()), (Some(5), ""), "a shard prints nothing to stdout");
}

/// The proof asks for a billion seeds, so it would run for days without `--time-budget`.
#[test]
fn time_budget_stops_a_proof_and_its_saved_baseline_file_is_marked_unfinished() {
    let home = TestDir::with_files(&[("plan.toml", SINGLE_REPLICA)]);
    let endless = "prove book-ch18 --seeds 1000000000 --bound 0.00000001 --time-budget 300ms";
    let words = format!("{endless} --baseline base.json --update-baseline");
    home.run(&words).assert_stdout_has("UNDECIDED").assert_stdout_has("the time budget ran out");
    let accepted = home.read("base.json");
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
        let home = TestDir::with_files(&[("plan.toml", &plan)]);
        let CommandOutput { code, stdout: shown, stderr: said } = home.run("run plan.toml --seed 1 --no-out");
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

/// A user who forgot to define client traffic must not take a passing verdict to mean that no requests are lost.
#[test]
fn scenario_without_traffic_warns_that_request_loss_is_untested() {
    let (apps, _) = SINGLE_REPLICA.split_once("[[node_pool]]\nname = \"clients\"").expect("the item exists");
    let home = TestDir::with_files(&[("plan.toml", &format!("{apps}[strategy]\nname = \"kops-1.15\"\n"))]);
    home.run("run plan.toml --no-out").assert_code(0).assert_says("NEXT To test for lost requests, add traffic under");
    let asked = ["prove", "plan.toml", "--faults", "0", "--bound", "0.1", "--out", "out", "--full"];
    home.run_args(&asked)
        .assert_code(0)
        .assert_stdout_has("→ The scenario sends no requests, so request loss was not tested")
        .assert_stdout_has("→ add an [app.web.traffic.users] table with the keys `from` and `rps`");
}
