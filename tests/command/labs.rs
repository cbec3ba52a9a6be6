//! Tests the `rollproof lab` commands as a student uses them, also on the directories of release 0.2.

use std::fs;
use std::path::Path;

use crate::common::{TestDir, assert_contains, repository_root};

pub(crate) const VERSION_FLOW_ANSWERS: &str = "first = 'master-1'\nvoters = '2'\nspare = '0'\nafter = 'workers'\n";

fn read_source(path: &str) -> String {
    fs::read_to_string(repository_root().join(path)).expect("the file is readable")
}

/// The scenario that release 0.2 handed out for a lab.
fn old_start(lab: &str) -> String {
    let changed = format!("src/lab/earlier/0.2/{lab}/plan.toml");
    match repository_root().join(&changed).exists() {
        true => read_source(&changed),
        false => read_source(&format!("src/lab/builtin/{lab}/start/plan.toml")),
    }
}

/// The name and the solved scenario of each lab of release 0.2 in which a scenario is edited.
fn old_solutions() -> Vec<(String, String)> {
    let mut solutions = Vec::new();
    for entry in fs::read_dir(repository_root().join("tests/released/labs-0.2/solved")).expect("the folder exists") {
        let path = entry.expect("the entry is readable").path();
        let lab = path.file_stem().expect("a name").to_string_lossy().into_owned();
        solutions.push((lab, fs::read_to_string(&path).expect("the file is readable")));
    }
    assert_eq!(solutions.len(), 15);
    solutions
}

/// Checks a directory of release 0.2, which has only a scenario, and asserts a part of the output.
#[track_caller]
fn assert_old_grade(scenario: &str, code: i32, message: &str) {
    let home = TestDir::new();
    home.write("plan.toml", scenario);
    home.run("lab check .").assert_code(code).assert_says(message);
}

pub(crate) fn replace_in_file(path: &Path, from: &str, to: &str) {
    let text = fs::read_to_string(path).expect("the file is readable");
    assert!(text.contains(from), "{}: {from}", path.display());
    fs::write(path, text.replacen(from, to, 1)).expect("the file is writable");
}

#[test]
fn lab_questions_are_answered_in_answers_toml() {
    let home = TestDir::new();
    home.run("lab start 5 flow").assert_code(0);
    home.run("lab check flow").assert_code(1).assert_has("Which control-plane node is replaced first?");
    home.write("flow/answers.toml", VERSION_FLOW_ANSWERS);
    home.run("lab check flow").assert_code(0);
}

#[test]
fn lab_18_accepts_a_drain_of_a_named_node_but_not_a_cordon() {
    let home = TestDir::new();
    home.run("lab start 18 lab").assert_code(0);
    for (command, code) in [("kubectl drain workers-1 --ignore-daemonsets", 0), ("kubectl cordon workers-1", 1)] {
        let others = "loses = 'in-place-no-drain'\nbudget = 'no'\nquota = 1\netcd = 0\n";
        home.write("lab/answers.toml", format!("{others}command = '{command}'\n"));
        home.run("lab check lab").assert_code(code);
    }
}

#[test]
fn lab_status_counts_the_students_who_passed_failed_or_did_not_touch_each_lab() {
    let home = TestDir::new();
    home.run("lab start 5 class/ada/a class/ada/b class/ben/a class/eve/a class/joe/a").assert_code(0);
    home.write("class/ada/b/answers.toml", VERSION_FLOW_ANSWERS);
    home.write("class/ben/a/answers.toml", "first = 'master-2'\n");
    home.run("lab hint class/eve/a").assert_code(0);
    let text = home.run("lab status class").assert_code(0).stdout.clone();
    let marks: Vec<&str> = text.lines().skip(1).take(4).filter_map(|line| line.split_whitespace().nth(1)).collect();
    assert_eq!(marks, ["✓", "✗", "·", "·"], "{text}");
    let last: Vec<&str> = text.lines().last().expect("a line").split_whitespace().collect();
    assert_eq!(last.join(" "), "5 Reading the timeline of an upgrade 1 1 2", "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    let rows = home.run("lab status class -o json").json();
    let untouched: Vec<bool> = rows.as_array().expect("a list").iter().map(|row| row["untouched"] == true).collect();
    assert_eq!(untouched, [true, false, false, true, true]);
    home.run("lab status class/ben").assert_code(0).assert_has("failed  hints: 0");
}

#[test]
fn invalid_lab_folders_and_files_exit_2_with_help() {
    let home = TestDir::new();
    for words in [&["lab", "start", "99", "x"][..], &["lab", "check", "nowhere"], &["lab", "hint", "nowhere"]] {
        home.run_args(words).assert_code(2).assert_has("help: ");
    }
    home.run("lab start 1 one").assert_code(0);
    home.write("one/plan.toml", "schema = ");
    home.run("lab check one").assert_code(2);
    fs::remove_file(home.join("one/lab.id")).expect("the file exists");
    home.write("one/plan.toml", old_start("why-ha").replace("lab-why-ha", "mine"));
    home.run("lab check one").assert_code(2).assert_has("does not match any lab");
}

#[test]
fn syntax_error_in_answers_file_is_reported_with_its_line() {
    let home = TestDir::new();
    home.run("lab start 5 flow").assert_code(0);
    home.write("flow/answers.toml", "first = master-1\n");
    home.run("lab check flow").assert_code(2).assert_has("flow/answers.toml:1:");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn each_lab_of_release_0_2_fails_as_handed_out_and_passes_once_solved() {
        for (lab, solution) in old_solutions() {
            assert_old_grade(&old_start(&lab), 1, "still fails");
            assert_old_grade(&solution, 0, "passes");
        }
    }

    #[test]
    fn the_lab_directories_of_every_release_open() {
        let released = repository_root().join("tests/released");
        for release in ["labs-0.1", "labs-0.2", "labs-0.3", "guesses"] {
            let entries = fs::read_dir(released.join(release)).expect("the folder exists").flatten();
            for entry in entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("lab-")) {
                let output = TestDir::new().run_args(&["lab", "check", &entry.path().to_string_lossy()]);
                assert!(matches!(output.code, Some(0 | 1)), "{output:?}");
            }
        }
    }

    #[test]
    fn a_directory_that_an_earlier_release_started_is_untouched() {
        let released = repository_root().join("tests/released/labs-0.3");
        let rows = TestDir::new().run_args(&["lab", "status", &released.to_string_lossy(), "-o", "json"]).json();
        let untouched: Vec<bool> =
            rows.as_array().expect("a list").iter().map(|row| row["untouched"] == true).collect();
        assert_eq!(untouched, [true; 4], "{rows}");
    }

    /// A student's edit of a scenario: the text to find and its replacement.
    type TextReplacement = (&'static str, &'static str);

    fn apply_edit(lab: &str, from: &str, to: &str) -> String {
        let start = old_start(lab);
        assert!(start.contains(from), "{lab}: {from}");
        start.replacen(from, to, 1)
    }

    const UPGRADE_STAGE_TOML_HEADER: &str = "[[strategy.stage]]";

    #[test]
    fn correct_lab_answers_that_differ_from_the_reference_solution_pass() {
        let right: &[(&str, &[TextReplacement])] = &[
            ("why-ha", &[("replicas = 1", "replicas = 3")]),
            ("drain", &[("in-place-no-drain", "kubeadm"), ("in-place-no-drain", "gke-surge")]),
            ("one-by-one", &[("masters-parallel", "kops"), ("masters-parallel", "cluster-api")]),
            ("workers", &[("\"100%\"", "0")]),
            ("two-nodes", &[("together", "zones")]),
            ("pre-stop", &[("grace = ", "pre_stop = \"5s\"\ngrace = ")]),
            ("grace", &[("pre_stop = \"20s\"", "pre_stop = \"5s\"")]),
            ("probes", &[("spread = ", "readiness = {}\nspread = ")]),
            ("budget", &[("min_available = 2", "min_available = 1"), ("replicas = 2", "replicas = 3")]),
            ("capacity", &[("count = 2", "count = 4")]),
            ("second-fault", &[("replicas = 3", "replicas = 7")]),
        ];
        for (lab, edits) in right {
            for edit in *edits {
                assert_old_grade(&apply_edit(lab, edit.0, edit.1), 0, "passes");
            }
        }
    }

    /// Tries the easiest wrong answers to each lab, using only the keys that the lab allows a student to change.
    #[test]
    fn obvious_wrong_answers_do_not_pass_a_lab() {
        let wrong: &[(&str, &[TextReplacement])] = &[
            ("why-ha", &[("replicas = 1", "replicas = 2")]),
            ("drain", &[("in-place-no-drain", "none"), ("in-place-no-drain", "kubectl-drain")]),
            ("drain", &[("in-place-no-drain", "talos-k8s"), ("in-place-no-drain", "delete-drain")]),
            ("one-by-one", &[("masters-parallel", "none"), ("masters-parallel", "gke-surge")]),
            ("workers", &[("\"100%\"", "2")]),
            ("activity", &[("replicas = 1", "replicas = 0")]),
            ("two-nodes", &[("together", "none")]),
            ("termination", &[("ignore", "exit")]),
            ("pre-stop", &[("grace = ", "pre_stop = \"1ms\"\ngrace = "), ("grace = ", "pre_stop = \"1h\"\ngrace = ")]),
            ("grace", &[("pre_stop = \"20s\"", "pre_stop = \"100ms\""), ("grace = \"20s\"", "grace = \"21s\"")]),
            (
                "probes",
                &[
                    ("spread = ", "readiness = \"none\"\nspread = "),
                    ("spread = ", "readiness = { initial_delay = \"1h\" }\nspread = "),
                ],
            ),
            ("budget", &[("pdb = { min_available = 2 }", ""), ("{ min_available = 2 }", "\"none\"")]),
            (
                "budget",
                &[("min_available = 2", "min_available = 0"), ("min_available = 2", "max_unavailable = \"100%\"")],
            ),
            ("capacity", &[("count = 2", "count = 2 # three")]),
            ("second-fault", &[("replicas = 3", "replicas = 4")]),
        ];
        for (lab, edits) in wrong {
            for edit in *edits {
                assert_old_grade(&apply_edit(lab, edit.0, edit.1), 1, "still fails");
            }
        }
        let one = |groups: &str, steps: &str| {
            format!("{UPGRADE_STAGE_TOML_HEADER}\nname = \"a\"\ngroups = \"{groups}\"\nsteps = [{steps}]\n")
        };
        let replaced = "\"cordon\", { drain = {} }, \"terminate\", { gate = [\"node-ready\"], every = \"10s\" }";
        for start in ["etcd-backup", "skew"].map(old_start) {
            let (before, stages) = start.split_once(UPGRADE_STAGE_TOML_HEADER).expect("the lab's plan has stages");
            let after = stages.find("# A script").map_or("", |place| &stages[place..]);
            for stages in [
                one("masters", "\"cordon\", \"uncordon\""),
                one("masters", "\"etcd-snapshot\""),
                one("workers", replaced),
                one("all", "\"kubelet\""),
            ] {
                assert_old_grade(&format!("{before}{stages}{after}"), 1, "still fails");
            }
        }
        // This exercise destroys etcd's data while a control-plane node boots. An in-place upgrade boots no node and
        // merely avoids the fault, so it must not pass.
        let in_place_steps =
            "{ swap = [\"etcd\", \"kube-apiserver\", \"kube-controller-manager\", \"kube-scheduler\"] }, \"kubelet\"";
        let steps = "\"kubelet\", { gate = [\"node-ready\", \"apps\"], every = \"10s\", times = 2, again = \"10s\" }";
        let workers = one("workers", steps).replace("\"a\"", "\"b\"");
        let start = old_start("etcd-backup");
        let (before, _) = start.split_once(UPGRADE_STAGE_TOML_HEADER).expect("the lab's plan has stages");
        let (_, after) = start.split_once("# A script").expect("the lab's plan has a fault");
        let around = format!("{before}{}{workers}# {after}", one("masters", in_place_steps));
        assert_old_grade(&around, 1, "never reaches the injection point");
    }

    /// Starts from each lab's solution and applies one forbidden change that would make any lab easy, so that this
    /// change is the only reason to fail.
    #[test]
    fn weakening_traffic_or_objectives_does_not_pass_a_lab() {
        let set = |plan: &mut toml::Table, path: &str, value: &str| {
            let value: toml::Table = toml::from_str(&format!("it = {value}")).expect("the text is TOML");
            let mut keys = path.split('.').peekable();
            let mut table = plan;
            while let Some(key) = keys.next() {
                if keys.peek().is_none() {
                    table.insert(key.to_owned(), value["it"].clone());
                    break;
                }
                let inner = table.entry(key).or_insert_with(|| toml::Table::new().into());
                table = inner.as_table_mut().expect("a table");
            }
        };
        for (_, solution) in old_solutions() {
            for (path, value) in [
                ("app.web.traffic", "{}"),
                ("app.web.traffic.new.rps", "0.01"),
                ("app.web.latency", "'1ms'"),
                (
                    "objective",
                    "{ max_lost = 1000000, max_exposed = '24h', quorum_breaks = 9, completion = 'may-stop-safely' }",
                ),
                ("objective.laws", "['completion']"),
                ("limits.horizon", "'2m'"),
                ("cluster.version.to", "'1.15.8'"),
                ("strategy.start", "'5h'"),
            ] {
                let mut plan: toml::Table = toml::from_str(&solution).expect("the text is TOML");
                set(&mut plan, path, value);
                assert_old_grade(&plan.to_string(), 1, "does not allow these changes");
            }
        }
    }

    #[test]
    fn expected_lab_answers_match_the_program_output() {
        let run = |words: &[&str]| TestDir::new().run_args(&[words, &["--full"]].concat()).stdout;
        let home = TestDir::new();
        let file = |lab: &str| home.write(format!("{lab}.toml"), old_start(lab)).to_string_lossy().into_owned();
        let flow = run(&["run", &file("version-flow")]);
        assert!(flow.contains("minimum members up: 2"), "{flow}");
        let units: Vec<&str> = flow.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).collect();
        let place = |unit: &str| units.iter().position(|one| *one == unit).expect("a row");
        assert!(place("master-1") < place("master-2") && place("master-3") < place("workers-1"), "{flow}");
        let found = run(&["prove", &file("counterexample"), "--faults", "0"]);
        assert_contains(&found, "no-exposure");
        assert_contains(&found, "refused");
        assert_contains(&found, "drain of workers-");
        let strategies = "kops,gke-surge,in-place-no-drain";
        let plan = file("compare");
        let compared = run(&["compare", &plan, "--strategies", strategies, "--seeds", "20"]);
        let refuted =
            |name: &str| compared.lines().any(|line| line.contains(name) && line.matches("20/20").count() == 2);
        assert!(refuted("in-place-no-drain") && !refuted("kops"), "{compared}");
        let (_, why) = compared.split_once("  gke-surge\n").expect("the output has a gke-surge section");
        assert!(why.starts_with("    longest upgrade phases: surge-wait "), "{compared}");
    }

    #[test]
    fn a_lab_session_from_start_to_pass_matches_its_snapshot() {
        let home = TestDir::new();
        let (manifests, facts) = (home.join("mine/web.yaml"), home.join("mine/rollproof-facts.toml"));
        let mut transcript = String::new();
        let mut says = |words: &[&str]| {
            let output = home.run_args(words);
            let (code, text) = (output.code, output.text());
            transcript.push_str(&format!("$ rollproof {}\n{text}[{}]\n\n", words.join(" "), code.unwrap_or(-1)));
            code
        };
        assert_eq!(says(&["lab", "start", "10", "mine"]), Some(0));
        assert_eq!(says(&["lab", "start", "11", "mine"]), Some(2), "another lab's files are never overwritten");
        assert_eq!(says(&["lab", "check", "mine"]), Some(1));
        for _ in 0..3 {
            assert_eq!(says(&["lab", "hint", "mine"]), Some(0));
        }
        replace_in_file(&facts, "rps = 50", "rps = 1");
        assert_eq!(says(&["lab", "check", "mine"]), Some(1), "the traffic is locked");
        replace_in_file(&facts, "rps = 1", "rps = 50");
        replace_in_file(
            &manifests,
            "        ports:",
            "        lifecycle: {preStop: {exec: {command: [sleep, \"3600\"]}}}\n        ports:",
        );
        replace_in_file(&manifests, "Seconds: 60", "Seconds: 60 # unchanged");
        assert_eq!(says(&["lab", "check", "mine"]), Some(1));
        replace_in_file(&manifests, "3600", "10");
        assert_eq!(home.run("lab start 10 mine").code, Some(0), "starting again keeps the work");
        assert_eq!(says(&["lab", "check", "mine"]), Some(0));
        assert_eq!(says(&["lab", "status"]), Some(0));
        insta::assert_snapshot!(transcript);
    }

    #[test]
    fn lab_answers_prints_solutions_with_explanations() {
        let home = TestDir::new();
        let text = home.run("lab answers").assert_code(0).text();
        assert_eq!(text.matches("this solution was just checked and passes").count(), 21, "{text}");
        assert_contains(&text, "  web.yaml:\n    +         lifecycle:");
        assert_contains(&text, "The preStop hook delays");
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        home.run("lab answers 22").assert_code(2).assert_has("there is no lab 22");
    }

    /// Creates labs for three students: one passed two, one has a broken file, and one's name is a spreadsheet formula.
    fn create_labs_for_three_students(home: &TestDir) {
        for (student, number) in [("ada", "1"), ("ada", "5"), ("ben", "10"), ("=1+1", "13")] {
            let folder = format!("class/{student}/lab-{number}");
            home.run_args(&["lab", "start", number, &folder]).assert_code(0);
        }
        home.write("class/ada/lab-1/plan.toml", read_source("tests/released/labs-0.2/solved/why-ha.toml"));
        home.write("class/ada/lab-5/answers.toml", VERSION_FLOW_ANSWERS);
        home.write("class/ben/lab-10/web.yaml", "apiVersion: v1\nkind: [Service\n");
        // An earlier release wrote a `.passed` file into a solved exercise. `rollproof lab status` must not trust it.
        home.write("class/=1+1/lab-13/.passed", "");
    }

    #[test]
    fn lab_status_shows_all_students_as_a_table_and_as_csv() {
        let home = TestDir::new();
        create_labs_for_three_students(&home);
        let text = home.run("lab status class --quiet").assert_code(0).text();
        insta::assert_snapshot!("class", text);
        let csv = home.run("lab status class --csv --quiet").text();
        insta::assert_snapshot!("class_csv", csv);
        // The status says why a lab cannot be read.
        home.run("lab status class").assert_code(0).assert_has("ben/lab-10/web.yaml:");
    }

    #[test]
    fn lab_commands_support_json_output() {
        let home = TestDir::new();
        let json = |words: &[&str]| -> (Option<i32>, serde_json::Value) {
            let output = home.run_args(&[words, &["-o", "json"]].concat());
            let (code, text) = (output.code, output.text());
            (code, serde_json::from_str(&text).unwrap_or_else(|error| panic!("{words:?}: {error}: {text}")))
        };
        let (_, list) = json(&["lab"]);
        assert_eq!(list.as_array().map(Vec::len), Some(21));
        assert_eq!((&list[1]["chapter"], &list[1]["minutes"]), (&"Exercise 18.01".into(), &20.into()));
        assert_eq!(json(&["lab", "start", "10", "mine"]).1["file"], "mine/web.yaml");
        let (code, found) = json(&["lab", "check", "mine"]);
        assert_eq!((code, &found["passed"]), (Some(1), &false.into()));
        assert!(
            found["why"].is_string() && found["chain"].as_array().is_some_and(|chain| !chain.is_empty()),
            "{found}"
        );
        assert_eq!(json(&["lab", "hint", "mine"]).1["hint"], 1);
        assert_eq!(json(&["lab", "status"]).1[0]["state"], "open");
        assert_eq!(json(&["lab", "answers", "13"]).1[0]["changes"][1], "+   maxUnavailable: 1");
    }
}

#[test]
fn the_solution_of_a_lab_on_manifests_holds_on_its_own_facts() {
    let home = TestDir::new();
    for number in crate::common::by_tier(12, 7)..=crate::common::by_tier(12, 14) {
        let lab = format!("lab{number}");
        home.run(&format!("lab export {number} {lab}")).assert_code(0);
        for entry in fs::read_dir(home.join(format!("{lab}/solution"))).expect("the folder exists") {
            let entry = entry.expect("the entry is readable");
            fs::copy(entry.path(), home.join(format!("{lab}/start")).join(entry.file_name())).expect("a copy");
        }
        let runbook =
            if number == 7 { format!("--to 1.15.10 --runbook {lab}/start/runbook.sh") } else { String::new() };
        let seeds = crate::common::by_tier(2, 40);
        home.run(&format!("run {lab}/start {runbook} --seeds {seeds} --no-out")).assert_code(0);
    }
}
