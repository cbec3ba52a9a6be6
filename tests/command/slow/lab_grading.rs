//! Tests which solutions the built-in exercises of `rollproof lab` accept, in their current and earlier versions, and
//! how a class of students is graded.

use std::fs;
use std::path::{Path, PathBuf};

use crate::common::{TestDir, repository_root};
use crate::harness::run_in;
use crate::labs::replace_in_file;

/// A temporary directory in which a student works on one `rollproof lab` exercise, in `lab/`.
pub(crate) struct StudentDir(pub(crate) TestDir);

impl StudentDir {
    pub(crate) fn start_lab(number: &str) -> StudentDir {
        let student = StudentDir(TestDir::new());
        student.0.run_args(&["lab", "start", number, "lab"]).assert_code(0);
        student
    }

    pub(crate) fn copy_from_earlier_release(fixture: &str) -> StudentDir {
        let student = StudentDir(TestDir::new());
        copy_files(&repository_root().join("tests/released").join(fixture), &student.file(""));
        student
    }

    pub(crate) fn with_solution(number: &str, name: &str) -> StudentDir {
        let student = StudentDir::start_lab(number);
        copy_files(&repository_root().join("src/lab/builtin").join(name).join("solution"), &student.file(""));
        student
    }

    fn file(&self, name: &str) -> PathBuf {
        self.0.join("lab").join(name)
    }

    pub(crate) fn with_text_replaced(self, file: &str, from: &str, to: &str) -> StudentDir {
        replace_in_file(&self.file(file), from, to);
        self
    }

    /// Checks the lab, and asserts the exit code and a part of the output, regardless of line breaks.
    #[track_caller]
    pub(crate) fn assert_lab_check_result(&self, code: i32, message: &str) {
        self.0.run("lab check lab").assert_code(code).assert_says(message);
    }
}

fn copy_files(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("the directory is created");
    for entry in fs::read_dir(from).expect("the directory is readable").flatten() {
        fs::copy(entry.path(), to.join(entry.file_name())).expect("the file is copied");
    }
}

#[test]
fn extreme_setting_values_fail_a_lab_in_both_its_old_and_current_version() {
    let sleep = "the preStop sleep is 1h, but this lab allows at most 1m";
    StudentDir::start_lab("11")
        .with_text_replaced("web.yaml", "\"20\"", "\"3600\"")
        .with_text_replaced("web.yaml", ": 20", ": 7200")
        .assert_lab_check_result(1, sleep);
    StudentDir::start_lab("11")
        .with_text_replaced("web.yaml", ": 20", ": 7200")
        .assert_lab_check_result(1, "grace period is 2h");
    let old = StudentDir::copy_from_earlier_release("labs-0.1/lab-11").with_text_replaced(
        "plan.toml",
        "grace = \"20s\"",
        "grace = \"2h\"",
    );
    old.with_text_replaced("plan.toml", "pre_stop = \"20s\"", "pre_stop = \"1h\"").assert_lab_check_result(1, sleep);

    let threshold = "failure threshold is 1000";
    StudentDir::with_solution("12", "probes")
        .with_text_replaced("web.yaml", "periodSeconds: 2", "failureThreshold: 1000")
        .assert_lab_check_result(1, threshold);
    let probe = "readiness = { failure_threshold = 1000 }\nspread =";
    StudentDir::copy_from_earlier_release("labs-0.2/lab-12")
        .with_text_replaced("plan.toml", "spread =", probe)
        .assert_lab_check_result(1, threshold);

    let workers = "the number of workers is 100";
    let sizes = "minSize: 100\n  maxSize: 100";
    StudentDir::start_lab("14")
        .with_text_replaced("cluster.yaml", "minSize: 2\n  maxSize: 2", sizes)
        .assert_lab_check_result(1, workers);
    StudentDir::copy_from_earlier_release("labs-0.2/lab-14")
        .with_text_replaced("plan.toml", "count = 2", "count = 100")
        .assert_lab_check_result(1, workers);
}

#[test]
fn an_etcd_snapshot_must_be_taken_before_the_upgrade_and_be_restored() {
    let late = "before the first control-plane node was upgraded";
    let save = "ssh master-3 sudo etcdctl snapshot save backup.db\n";
    let roll = "kops rolling-update cluster --yes || true";
    let after_first = format!("kops rolling-update cluster --instance-group master-1 --yes\n{save}{roll}");
    let solved = || StudentDir::with_solution("2", "etcd-backup");
    solved()
        .with_text_replaced("runbook.sh", save, "")
        .with_text_replaced("runbook.sh", roll, &after_first)
        .assert_lab_check_result(1, late);
    solved()
        .with_text_replaced(
            "runbook.sh",
            "ssh master-3 sudo etcdctl snapshot restore backup.db --data-dir /var/lib/etcd\n",
            "",
        )
        .assert_lab_check_result(1, "runbook.sh:");
    let gate = "\"etcd\"], every = \"10s\" },";
    StudentDir::copy_from_earlier_release("labs-0.1/lab-2")
        .with_text_replaced("plan.toml", gate, &format!("{gate} \"etcd-snapshot\","))
        .assert_lab_check_result(1, late);
}

#[test]
fn runbook_edits_that_evade_the_task_do_not_pass_a_lab() {
    let drain = || StudentDir::with_solution("3", "drain");
    drain()
        .with_text_replaced("runbook.sh", "  kubectl drain $node --ignore-daemonsets\n", "")
        .assert_lab_check_result(1, "at risk of dropping");
    drain().with_text_replaced("runbook.sh", " workers-3", "").assert_lab_check_result(1, "must each be rebooted");
    drain().with_text_replaced("runbook.sh", "sleep 60", "sleep 1h").assert_lab_check_result(1, "2h");
    drain().with_text_replaced("runbook.sh", "sleep 60", "rm -rf /tmp/none").assert_lab_check_result(2, "runbook.sh:5");
    StudentDir::with_solution("7", "activity")
        .with_text_replaced("web.yaml", "replicas: 2", "replicas: 1")
        .assert_lab_check_result(1, "at risk of dropping");
}

#[test]
fn manifest_edits_that_evade_the_task_do_not_pass_a_lab() {
    let budget = || StudentDir::start_lab("13");
    budget().with_text_replaced("web.yaml", "replicas: 2", "replicas: 0").assert_lab_check_result(1, "still fails");
    budget()
        .with_text_replaced("web.yaml", "minAvailable: 2", "minAvailable: 0")
        .assert_lab_check_result(1, "still fails");
    budget()
        .with_text_replaced("web.yaml", "kind: Service\n", "kind: ConfigMap\n")
        .assert_lab_check_result(1, "web.yaml: Service.web You may");
    budget()
        .with_text_replaced("cluster.yaml", "1.32.9", "1.31.0")
        .assert_lab_check_result(1, "Cluster.workshop.spec.kubernetesVersion");
    StudentDir::with_solution("12", "probes")
        .with_text_replaced("web.yaml", " port: 8080", " port: 9090")
        .assert_lab_check_result(1, "on port 8080");
}

#[test]
fn reasonable_solutions_and_synonyms_pass() {
    StudentDir::with_solution("7", "activity")
        .with_text_replaced("web.yaml", "replicas: 2", "replicas: 4")
        .assert_lab_check_result(0, "Next is lab 8");
    StudentDir::start_lab("13")
        .with_text_replaced("web.yaml", "replicas: 2", "replicas: 4")
        .assert_lab_check_result(0, "rollproof lab start 14 lab-14");
    let timeline = StudentDir::start_lab("5");
    let answers = "first = 'Master 1'\nvoters = 'two'\nspare = 'none'\nafter = 'the worker nodes'";
    fs::write(timeline.file("answers.toml"), answers).expect("the file is written");
    timeline.assert_lab_check_result(0, "failure tolerance is 0");
    for student in [StudentDir::start_lab("17"), StudentDir::copy_from_earlier_release("labs-0.1/lab-17")] {
        for (setting, code) in [("preStop", 0), ("app.web.pre_stop", 0), ("grace", 1)] {
            let answers = format!("cause = 'refused'\nlaw = 'no-exposure'\nroot = 'drain'\nsetting = '{setting}'");
            fs::write(student.file("answers.toml"), answers).expect("the file is written");
            student.assert_lab_check_result(code, "lab 17");
        }
    }
}

#[test]
fn labs_started_with_release_0_2_keep_their_original_task() {
    let drain = StudentDir::copy_from_earlier_release("labs-0.2/lab-3").with_text_replaced(
        "plan.toml",
        "in-place-no-drain",
        "kops-1.15",
    );
    drain.0.run("lab start 3 lab").assert_code(0);
    assert!(!drain.file("runbook.sh").exists() && drain.file("README.md").exists());
    drain.assert_lab_check_result(0, "lab 3 passes");
    let activity = StudentDir::copy_from_earlier_release("labs-0.2/lab-7").with_text_replaced(
        "plan.toml",
        "replicas = 1",
        "replicas = 4",
    );
    activity.assert_lab_check_result(1, "Choose another value for app.web.replicas");
}

#[test]
fn a_solved_lab_directory_does_not_pass_the_check_of_another_lab() {
    for student in [StudentDir::with_solution("7", "activity"), StudentDir::copy_from_earlier_release("labs-0.2/lab-7")]
    {
        student.0.run("lab check lab --lab 2").assert_code(1).assert_has("holds lab 7, not lab 2");
    }
    let copied = StudentDir::start_lab("2");
    fs::copy(repository_root().join("tests/released/labs-0.2/lab-7/plan.toml"), copied.file("plan.toml"))
        .expect("the file is copied");
    copied.assert_lab_check_result(1, "does not allow these changes");
}

/// The `rollproof` commands in backticks or in indented blocks, except those that open a shell or check the lab.
fn quoted_rollproof_commands(text: &str) -> Vec<String> {
    let text = text.replace("\\\n", " ");
    let blocks = text.lines().filter_map(|line| line.strip_prefix("    "));
    let is_report = |command: &&str| command.starts_with("rollproof ") && !command.starts_with("rollproof shell");
    let commands = blocks.chain(text.split('`').skip(1).step_by(2)).filter(is_report);
    commands.filter(|command| !command.starts_with("rollproof lab")).map(str::to_owned).collect()
}

#[test]
fn commands_in_lab_readmes_and_hints_run_and_print_the_report_sections_mentioned() {
    for number in 1..=21 {
        let student = StudentDir::start_lab(&number.to_string());
        let mut texts = vec![fs::read_to_string(student.file("README.md")).expect("the lab has a README")];
        assert!(texts[0].contains("replay") && texts[0].contains("Goal: "), "{}", texts[0]);
        assert!(texts[0].lines().all(|line| line.chars().count() <= 80), "{}", texts[0]);
        for _ in 0..3 {
            let json = run_in(&student.file(""), &["lab", "hint", "-o", "json"]).text();
            let hint: serde_json::Value = serde_json::from_str(&json).expect("the hint is JSON");
            texts.push(hint["text"].as_str().expect("the hint has a text").to_owned());
        }
        let commands: std::collections::BTreeSet<String> =
            texts.iter().flat_map(|it| quoted_rollproof_commands(it)).collect();
        let mut printed = String::new();
        for command in commands {
            let output = run_in(&student.file(""), &command.split_whitespace().skip(1).collect::<Vec<_>>());
            let (code, text) = (output.code, output.text());
            assert!(matches!(code, Some(0 | 1)), "lab {number}: {command}: {text}");
            printed.push_str(&text);
        }
        let words = texts[1..].iter().flat_map(|hint| hint.split(|c: char| !c.is_ascii_alphabetic()));
        let is_heading = |word: &&str| word.len() > 2 && word.chars().all(|c| c.is_ascii_uppercase());
        let other_words = ["SIGTERM", "SIGKILL", "PID", "API", "CPU", "NODE", "PKI", "NODES"];
        for heading in words.filter(is_heading).filter(|word| !other_words.contains(word)) {
            assert!(printed.contains(heading), "lab {number}: no report has the section {heading}");
        }
    }
}

#[test]
fn status_lists_every_student() {
    let home = TestDir::new();
    let path = |name: &str| home.join("class").join(name);
    home.run("lab start 5 class/007/a/b/lab-5 class/Zoë/lab-5").assert_code(0);
    home.write("class/007/a/b/lab-5/answers.toml", crate::labs::VERSION_FLOW_ANSWERS);
    copy_files(&repository_root().join("tests/released/labs-0.2/lab-7"), &path("misnamed/lab-7"));
    fs::rename(path("misnamed/lab-7/plan.toml"), path("misnamed/lab-7/plan.toml.txt")).expect("the file is renamed");
    fs::create_dir(path("nothing")).expect("the directory is created");
    home.write("class/zipped.zip", "PK");
    let text = home.run("lab status class").assert_code(0).text();
    insta::assert_snapshot!(text);
    let csv = home.run("lab status class --csv").text();
    let students: Vec<&str> = csv.lines().filter_map(|line| line.split(',').next()).collect();
    assert_eq!(students, ["\u{feff}student", "'007", "Zoë", "misnamed", "nothing", "zipped.zip"]);
}

#[test]
fn lab_start_creates_all_labs_or_a_range_unless_a_directory_is_in_use() {
    let home = TestDir::new();
    let count = |dir: &str| fs::read_dir(home.join(dir)).map_or(0, Iterator::count);
    home.run("lab start --all ada").assert_code(0);
    home.run("lab start 4-6 ben eve").assert_code(0);
    assert_eq!([count("ada"), count("ben"), count("eve")], [21, 3, 3]);
    home.run("lab start 1 ben/lab-3").assert_code(0);
    let text = home.run("lab start --all ben").assert_code(2).text();
    assert!(text.contains("holds lab 1") && count("ben") == 4, "{text}");
}

#[test]
fn each_lab_with_files_ships_two_wrong_solutions_and_another_correct_one() {
    for lab in fs::read_dir(repository_root().join("src/lab/builtin")).unwrap().map(|entry| entry.unwrap().path()) {
        let settings = fs::read_to_string(lab.join("lab.toml")).unwrap();
        let has_samples = settings.matches("[[wrong]]").count() >= 2 && settings.contains("[[alternative]]");
        assert_eq!(has_samples, settings.contains("[editable]"), "{}", lab.display());
    }
}

#[test]
fn a_failure_gives_its_reason_once_and_advises_no_locked_key() {
    StudentDir::start_lab("7").assert_lab_check_result(1, "runbook.sh has no commands yet");
    let workers = "kops rolling-update cluster --instance-group-roles Node --yes";
    let student = StudentDir::with_solution("6", "workers").with_text_replaced("runbook.sh", workers, "");
    let text = student.0.run("lab check lab").assert_code(1).text();
    assert!(text.matches("not upgraded").count() == 1 && !text.contains("upgrade = false"), "{text}");
}

#[test]
fn kops_does_not_solve_the_lab_about_kubeadm() {
    let student = StudentDir::start_lab("15");
    let commands = "kops set cluster spec.kubernetesVersion=1.33.5\nkops reconcile cluster --yes\n";
    fs::write(student.file("runbook.sh"), commands).unwrap();
    student.assert_lab_check_result(1, "built with kubeadm");
}

#[test]
fn an_api_version_that_the_cluster_no_longer_serves_fails_a_lab() {
    let home = TestDir::new();
    home.run("lab export 13 mine").assert_code(0);
    replace_in_file(&home.join("mine/lab.toml"), "\"Deployment.web.spec.replicas\"", "\"PodDisruptionBudget\"");
    home.run("lab start mine lab").assert_code(0);
    home.write("lab/web.yaml", home.read("mine/solution/web.yaml").replace("policy/v1", "policy/v1beta1"));
    home.run("lab check lab").assert_code(1).assert_says("policy/v1beta1/PodDisruptionBudget is not served");
}

#[test]
fn the_grade_sheet_tells_no_work_from_wrong_work_and_from_work_in_the_wrong_file() {
    let home = TestDir::new();
    home.run("lab start 13 class/a/lab class/b/lab class/c/=lab").assert_code(0);
    home.write("class/b/lab/pdb.yaml", "");
    replace_in_file(&home.join("class/c/=lab/web.yaml"), "minAvailable: 2", "minAvailable: '1'");
    let sheet = home.run("lab status class --csv").stdout;
    let rows: Vec<&str> = sheet.lines().skip(1).collect();
    assert!(rows[0].contains("files are unchanged; ") && rows[0].contains("blocks the drain"), "{sheet}");
    assert!(rows[1].contains("pdb.yaml is not graded"), "{sheet}");
    assert!(rows[2].contains("number in quotes") && !rows[2].contains("unchanged"), "{sheet}");
    let inside = run_in(&home.join("class/c"), &["lab", "status", "=lab", "--csv"]).stdout;
    assert!(inside.contains("'=lab/web.yaml") && !inside.contains("\"=lab"), "{inside}");
}

#[test]
fn the_answers_of_the_labs_about_invariants_and_rollbacks_match_their_reports() {
    let stated = StudentDir::with_solution("19", "invariant");
    let stated = stated.with_text_replaced("plan.toml", "max_unavailable = 1", "max_unavailable = 2");
    stated.0.run("run lab/plan.toml --seed 1").assert_code(0);
    stated.0.run("run lab/plan.toml --full").assert_code(1).assert_says("--set cluster.placement=packed");
    let compare = "compare lab/plan.toml --seeds 6 --strategies gke-surge,gke-blue-green,second-cluster -o json";
    let comparison = StudentDir::start_lab("20").0.run(compare).json();
    let lowest = |pointer: &str| {
        let figure = |row: &&serde_json::Value| row.pointer(pointer).and_then(|it| it.as_f64()).expect(pointer) as u64;
        comparison["rows"].as_array().unwrap().iter().min_by_key(figure).unwrap()["strategy"].clone()
    };
    assert_eq!(lowest("/rollback/seconds/median"), "gke-blue-green");
    assert_eq!(lowest("/peak_extra_nodes"), "gke-surge");
}
