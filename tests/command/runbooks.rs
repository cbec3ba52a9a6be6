//! Tests `--runbook` and `rollproof shell`.

use std::fs;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use serde_json::Value as Json;

use crate::common::{self, TestDir, parse, repository_root};

const EXAMPLE_KOPS_RUNBOOK: &str = include_str!("../../scenarios/runbooks/book-ch18.sh");
const KUBEADM_RUNBOOK: &str = include_str!("../../scenarios/runbooks/kubeadm.sh");

fn temp_dir_with_runbook(runbook: &str) -> TestDir {
    TestDir::with_files(&[("r.sh", runbook)])
}

fn without_lines_containing(text: &str, needle: &str) -> String {
    text.lines().filter(|line| !line.contains(needle)).flat_map(|line| [line, "\n"]).collect()
}

/// Returns `r.sh:LINE` for the last line of `runbook` that contains `needle`. The tests save every runbook as `r.sh`.
fn file_and_line_of(runbook: &str, needle: &str) -> String {
    let lines: Vec<&str> = runbook.lines().collect();
    format!("r.sh:{}", lines.iter().rposition(|line| line.contains(needle)).expect("the line exists") + 1)
}

#[test]
fn built_in_runbooks_succeed_without_findings_or_lost_requests() {
    for text in [EXAMPLE_KOPS_RUNBOOK, KUBEADM_RUNBOOK] {
        let scenario = common::load("book-ch18", &[]).with_runbook("r.sh", text).unwrap();
        for seed in 1..=5 {
            let outcome = scenario.run(seed).unwrap();
            assert!(outcome.findings.is_empty() && outcome.requests.lost == 0, "seed {seed}: {:?}", outcome.findings);
            assert!(outcome.upgrade.commands.iter().all(|command| command.exit_code == Some(0)));
        }
    }
}

#[test]
fn common_mistakes_are_reported_at_their_line() {
    for (runbook, line, fix) in [
        (without_lines_containing(KUBEADM_RUNBOOK, "kubectl drain"), "restart kubelet", "kubectl drain workers-1"),
        (EXAMPLE_KOPS_RUNBOOK.replace("Node --yes", "Node --yes --cloudonly"), "--cloudonly", "drain each node"),
        (KUBEADM_RUNBOOK.replace("=1.15.7", "=1.16.4"), "upgrade apply", "to 1.15 first"),
        (without_lines_containing(KUBEADM_RUNBOOK, "kubeadm upgrade"), "restart kubelet", "before any kubelet"),
        (without_lines_containing(KUBEADM_RUNBOOK, "kubectl uncordon"), "kubectl drain", "kubectl uncordon"),
    ] {
        let scenario = common::load("book-ch18", &[]).with_runbook("r.sh", &runbook).unwrap();
        let (findings, location) = (scenario.run(1).unwrap().findings, Some(file_and_line_of(&runbook, line)));
        assert!(findings.iter().any(|it| it.location == location && it.fix.contains(fix)), "{fix}: {findings:#?}");
    }
}

#[test]
fn unsupported_runbook_lines_exit_2_and_nothing_is_executed() {
    let folder = temp_dir_with_runbook("rm r.sh\ncurl -o made file:///dev/null\ndate | tee made\necho $(touch made)\n");
    let stderr = folder.run("run book-ch18 --runbook r.sh").assert_code(2).stderr;
    assert!((1..=4).all(|line| stderr.contains(&format!("r.sh:{line}:"))), "{stderr}");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[test]
fn a_saved_shell_session_gives_the_same_results_as_running_its_runbook() {
    let folder = temp_dir_with_runbook("");
    // The drain of an unknown node is not saved, because the runbook would then fail as untested.
    let typed = "kubectl drain workers-9\nkubectl get node workers-9\nkubectl cordon workers-2\nundo\n\
                 fault node-power-off workers-1 lasting=1m\nsleep 5m\nsave saved.sh\n";
    let shell = folder.run_with_stdin("shell book-ch18 --to 1.14.10 --seed 3 --full", typed);
    let run = folder.run("run book-ch18 --to 1.14.10 --seed 3 --runbook saved.sh -o json").json();
    let exit_codes: Vec<&Json> =
        run["upgrade"]["commands"].as_array().unwrap().iter().map(|c| &c["exit_code"]).collect();
    assert_eq!(exit_codes, [1, 0, 0]);
    let lost = run["requests"]["lost"].as_u64().unwrap();
    let stdout = shell.stdout.replace(',', "");
    assert!(lost > 0 && stdout.contains(&format!("{lost} of {}", run["requests"]["sent"])), "{lost}: {stdout}");
}

#[test]
fn the_shell_starts_after_the_upgrade_of_a_managed_control_plane_as_its_runbook_does() {
    let folder = temp_dir_with_runbook("kubectl version\n");
    let cluster = "schema = 1\ncluster.version = { from = '1.34.0', to = '1.35.0' }\nstrategy.name = 'eks-managed'\n\
                   node_pool = [{ name = 'workers', count = 2 }]\n";
    folder.write("eks.toml", cluster);
    let run = folder.run("run eks.toml --seed 1 --runbook r.sh -o json --no-out").json();
    assert_eq!(run["upgrade"]["commands"][0]["output"], "Server Version: v1.35.0\n");
    let shell = folder.run_with_stdin("shell eks.toml", "kubectl version\nkubectl cordon workers-1\nkubectl version\n");
    assert_eq!(shell.stdout.matches("Server Version: v1.35.0").count(), 2, "{}", shell.stdout);
}

#[test]
fn a_saved_scenario_does_not_need_the_runbook_file() {
    let scenario = common::load("book-ch18", &[]).with_runbook("r.sh", KUBEADM_RUNBOOK).unwrap();
    let saved = parse("saved.toml", &rollproof::internals::scenario::document(&scenario), &[]);
    assert_eq!(common::run(&saved, 2).upgrade.commands, common::run(&scenario, 2).upgrade.commands);
}

#[test]
fn saving_a_session_overwrites_another_file_only_with_the_force_flag() {
    let folder = temp_dir_with_runbook("");
    folder.write("d", "notes");
    folder.run_with_stdin("shell book-ch18 --to 1.14.10", "save --forced\n");
    assert_eq!(folder.read("d"), "notes");
    assert!(!folder.join("--forced").exists());
    folder.run_with_stdin("shell book-ch18 --to 1.14.10", "save --force d\n");
    assert_ne!(folder.read("d"), "notes");
}

#[test]
fn the_shell_replaces_only_the_files_that_the_same_session_loaded_or_wrote() {
    let folder = TestDir::with_files(&[("notes.sh", "# notes\n"), ("notes.html", "<!doctype html> rollproof")]);
    let shell =
        |options: &str, typed: &str| folder.run_with_stdin(&format!("shell book-ch18 --to 1.14.10 {options}"), typed);
    shell("", "save r.sh\nsleep 1\nsave ./r.sh\nreplay\nreplay\n").assert_code(0);
    for name in ["r.sh", "notes.sh", "notes.html"] {
        let before = folder.read(name);
        shell("", &format!("save {name}\nreplay {name}\n")).assert_error(2, "already exists");
        assert_eq!(folder.read(name), before);
    }
    shell("--runbook r.sh", "replay r.sh\n").assert_error(2, "already exists");
}

#[test]
#[cfg(unix)]
fn saving_a_loaded_runbook_keeps_its_mode_and_its_link() {
    use std::os::unix::fs::{PermissionsExt, symlink};
    let folder = temp_dir_with_runbook("export KEY=value\n");
    fs::set_permissions(folder.join("r.sh"), fs::Permissions::from_mode(0o750)).expect("the file exists");
    symlink("r.sh", folder.join("link.sh")).expect("the name is free");
    folder.run_with_stdin("shell book-ch18 --to 1.14.10 --runbook link.sh", "sleep 1\nsave\n").assert_code(0);
    assert_eq!(folder.read("r.sh"), "export KEY=value\nsleep 1\n");
    assert!(folder.join("link.sh").is_symlink());
    assert_eq!(fs::metadata(folder.join("r.sh")).expect("the file exists").permissions().mode() & 0o777, 0o750);
}

#[test]
fn the_values_of_unused_variables_are_not_stored() {
    let runbook =
        "A='hunter2\nhunter2'; export B=$A PAUSE=1\nTIME=${PAUSE}s\nC=hunter2 sudo -E D=hunter2 sleep $TIME\n";
    let folder = temp_dir_with_runbook(runbook);
    let result = folder.run("run book-ch18 --to 1.14.10 --seed 1 --runbook r.sh -o json").assert_code(0).json();
    let command = &result["upgrade"]["commands"][0];
    assert_eq!((&command["command"], &command["line"]), (&Json::from("sleep 1s"), &Json::from(4)));
    folder.run("prove book-ch18 --to 1.14.10 --runbook r.sh --faults 0 --bound 0.5 --out out").assert_code(0);
    for file in common::files_under(&folder.join("out")) {
        assert!(!String::from_utf8_lossy(&fs::read(&file).expect("it is readable")).contains("hunter2"), "{file:?}");
    }
    let scenario = common::load("book-ch18", &[]).with_runbook("r.sh", runbook).expect("the runbook is valid");
    assert!(!rollproof::internals::scenario::document(&scenario).contains("hunter2"));
}

#[test]
fn a_session_that_resumes_from_checkpoints_replies_as_one_that_starts_afresh() {
    let (cluster, stop) = (crate::common::load("no-prestop", &[]), std::sync::atomic::AtomicBool::new(false));
    let mut session = rollproof::Session::new(cluster.clone(), 2);
    for command in [
        "kubectl get nodes",
        "kubectl drain workers-1 --ignore-daemonsets",
        "kubectl get node missing",
        "kubectl get pods; sleep 30",
        "fault node-power-off workers-2",
        "sleep 60",
        "kubectl uncordon workers-1",
        "undo",
        "ssh master-1",
        "exit",
        "for node in workers-1 workers-3; do kubectl uncordon $node; done",
        "kubectl get pods -o wide",
    ] {
        if command == "undo" {
            session.undo();
            continue;
        }
        let mut fresh = rollproof::Session::new(cluster.clone(), 2);
        fresh.load("shell", &session.runbook(), &stop).unwrap();
        assert_eq!(session.enter(command, &stop).unwrap(), fresh.enter(command, &stop).unwrap(), "{command}");
        assert_eq!(session.host(), (command == "ssh master-1").then(|| "master-1".to_owned()));
    }
}

/// Commands, each with whether it changes the model or what the scenario stores.
const COMMANDS_AND_LOADS: [(&str, bool); 17] = [
    ("kubectl get nodes", false),
    ("kubectl rollout restart deployment/web", false),
    ("kubectl cordon workers-1; kubectl get node missing", false),
    ("kubectl get pdb", true),
    ("kubectl scale deployment web --replicas=4", true),
    ("kubectl rollout restart deployment/web", false),
    ("kubectl describe deployment web", true),
    ("kubectl scale deployment web --replicas=3", false),
    ("kubectl annotate deployment web note=private-word", false),
    ("kubectl get deployment web -o yaml", false),
    ("echo private-value", true),
    ("kubectl get deployment web -o yaml", false),
    ("kubectl label node workers-2 team=shop", true),
    ("kubectl patch pdb web -p '{\"spec\":{\"maxUnavailable\":0}}'", true),
    ("kubectl drain workers-2 --timeout=20s", false),
    ("sleep 25h", true),
    ("kubectl get pods -o wide", false),
];

const WEB_WITH_PRIVATE_VALUE: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      tolerations: [{key: dedicated, operator: Exists}]
      containers: [{name: web, image: 'web:1', env: [{name: KEY, value: private-value}]}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}
";

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    const SAMPLE_RUNBOOK_COMMANDS: [&str; 14] = [
        "kubectl drain workers-1 --timeout=1m",
        "kubectl drain workers-2 master-1 --disable-eviction",
        "kubectl uncordon workers-1",
        "kubectl get pods -o wide",
        "kubectl delete pod -l app=web",
        "kubectl rollout restart deployment/web",
        "kubectl wait --for=condition=Ready nodes --all",
        "ssh master-1 reboot",
        "ssh master-2 'etcdctl snapshot save a && etcdctl snapshot restore a'",
        "ssh master-1 'apt-get install -y kubeadm=1.15.7-00 && kubeadm upgrade apply -y v1.15.7'",
        "ssh workers-3 'apt-get install -y kubelet=1.15.7-00 && systemctl restart kubelet'",
        "kops rolling-update cluster --force --instance-group master-3 --yes",
        "fault node-power-off master-2 lasting=2m",
        "sleep 45",
    ];
    const SHELL_SYNTAX_FRAGMENTS: [&str; 24] = [
        "for", "x", "in", "do", "done", ";", "\n", "'", "\"", "\\", "$x", "${", "&&", "||", "true", "ssh", "exit", "é",
        "#", "x=1", "cat", "<<x", "\nx\n", "until",
    ];

    proptest! {
        #![proptest_config(ProptestConfig { cases: 48, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_order_of_commands_is_simulated(commands in vec(select(&SAMPLE_RUNBOOK_COMMANDS[..]), 1..7)) {
            let text: String = commands.iter().flat_map(|command| [command, " || true\n"]).collect();
            let outcome = common::run(&common::load("book-ch18", &[]).with_runbook("r.sh", &text).unwrap(), 1);
            prop_assert!(outcome.upgrade.commands.is_sorted_by_key(|command| command.line));
        }

        #[test]
        fn any_text_is_accepted_or_refused_with_a_line(words in vec(select(&SHELL_SYNTAX_FRAGMENTS[..]), 0..12)) {
            if let Err(refused) = common::load("book-ch18", &[]).with_runbook("r.sh", &words.join(" ")) {
                prop_assert!(refused.to_string().contains("r.sh:"), "{refused}");
            }
        }
    }

    #[test]
    fn runbook_that_skips_unsimulated_commands_or_the_control_plane_does_not_pass() {
        let workers_only = "for n in workers-1 workers-2 workers-3; do\nkubectl drain $n --ignore-daemonsets\n\
                            ssh $n 'sudo apt-get install -y kubelet=1.14.12-* && sudo systemctl restart kubelet'\n\
                            sleep 60\nkubectl uncordon $n\ndone\n";
        for (runbook, version, blocker, code) in [
            ("kubectl delete pod -l app=other || true\n", "1.14.10", "no workload", 3),
            ("kubectl delete pod web-7d9f-abcde --ignore-not-found\n", "1.14.10", "numbered", 3),
            (workers_only, "1.14.12", "master-1", 1),
        ] {
            let folder = temp_dir_with_runbook(runbook);
            let arguments = format!("run book-ch18 --to {version} --runbook r.sh --no-out -o json");
            let output = folder.run(&arguments);
            let upgrade = &output.json()["upgrade"];
            assert_eq!(output.code, Some(code), "{runbook}");
            assert!(upgrade["blocker"].as_str().unwrap().contains(blocker), "{}", upgrade["blocker"]);
        }
    }

    #[test]
    fn a_session_that_keeps_its_scenario_replies_as_one_that_loads_it_for_each_command() {
        let dir = TestDir::with_files(&[("web.yaml", WEB_WITH_PRIVATE_VALUE)]);
        let options = rollproof::ImportOptions::default();
        let cluster = rollproof::Scenario::from_manifests(&[dir.join("web.yaml")], &options).unwrap();
        let stop = std::sync::atomic::AtomicBool::new(false);
        let mut session = rollproof::Session::new(cluster.clone(), 2);
        session.enter("", &stop).unwrap();
        let mut loads = Vec::new();
        for (command, _) in COMMANDS_AND_LOADS {
            let mut fresh = rollproof::Session::new(cluster.clone(), 2);
            fresh.load("shell", &session.runbook(), &stop).unwrap();
            let before = session.loaded_hash().map(str::to_owned);
            assert_eq!(session.enter(command, &stop).unwrap(), fresh.enter(command, &stop).unwrap(), "{command}");
            assert_eq!(session.runbook(), fresh.runbook());
            assert_eq!(session.scenario("r.sh").unwrap().hash, fresh.scenario("r.sh").unwrap().hash, "{command}");
            loads.push((command, session.loaded_hash() != before.as_deref()));
        }
        assert_eq!(loads, COMMANDS_AND_LOADS);
    }

    #[test]
    fn a_runbook_can_be_simulated_on_imported_manifests() {
        let folder = temp_dir_with_runbook("kubectl get pods -A\n");
        let shop = repository_root().join("scenarios/shop/web.yaml");
        fs::copy(shop, folder.join("web.yaml")).unwrap();
        let run = folder.run("run web.yaml --runbook r.sh -o json").json();
        assert!(run["upgrade"]["commands"][0]["output"].as_str().unwrap().contains("web-0"), "{run}");
    }
}
