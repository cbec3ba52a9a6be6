//! Tests `rollproof shell` in a lab's directory, and `rollproof lab watch`.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Stdio};

use crate::common::{TestDir, repository_root};
use crate::harness::{CommandOutput, collapse_whitespace};

fn started(lab: u32) -> TestDir {
    let dir = TestDir::new();
    dir.run(&format!("lab start {lab} .")).assert_code(0);
    dir
}

fn shell(dir: &TestDir, typed: &str) -> CommandOutput {
    dir.run_with_stdin("shell", typed)
}

fn solution(lab: &str, file: &str) -> String {
    let path = repository_root().join("src/lab/builtin").join(lab).join("solution").join(file);
    fs::read_to_string(path).expect("the lab has this solution file")
}

/// A command that keeps running while the test edits files. Dropping it ends the process.
struct Running {
    child: Child,
    stdout: BufReader<ChildStdout>,
}

impl Running {
    fn start(dir: &TestDir, command_line: &str) -> Running {
        let mut command = dir.command(command_line);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.spawn().expect("the command starts");
        Running { stdout: BufReader::new(child.stdout.take().expect("stdout is piped")), child }
    }

    /// Reads the output up to and including the next line that starts with one of `starts`.
    fn read_until(&mut self, starts: &[char]) -> String {
        let mut text = String::new();
        loop {
            let end = text.len();
            assert_ne!(self.stdout.read_line(&mut text).expect("the output is text"), 0, "the command ended:\n{text}");
            if text[end..].starts_with(starts) {
                return text;
            }
        }
    }

    /// Types a command, and reads up to the status line or the grade.
    fn enter(&mut self, command: &str) -> String {
        let stdin = self.child.stdin.as_mut().expect("stdin is piped");
        writeln!(stdin, "{command}").expect("the shell reads its input");
        self.read_until(&['[', '✓', '✗'])
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn the_shell_opens_every_lab() {
    for lab in 1..=21 {
        shell(&started(lab), "kubectl get nodes\nclear\n").assert_code(0).assert_says(&format!("This is lab {lab}."));
    }
}

#[test]
fn check_grades_the_commands_typed_so_far_and_save_keeps_them() {
    let (dir, commands) = (started(4), solution("one-by-one", "runbook.sh"));
    shell(&dir, "check\nhint\n").assert_code(1).assert_says("For a hint, run: hint").assert_says("Hint 1 of");
    dir.run("lab hint").assert_says("Hint 2 of");
    shell(&dir, &format!("{commands}check\n")).assert_code(0).assert_says("lab 4 passes").assert_says("Type `save`");
    dir.run("lab check").assert_code(1);
    shell(&dir, &format!("{commands}save\n")).assert_code(0);
    dir.run("lab check").assert_code(0);
    shell(&dir, "history\nundo\nundo\ncheck\n").assert_code(1).assert_says("kops update cluster --yes");
}

#[test]
fn an_edit_is_announced_and_reload_applies_it() {
    let dir = started(13);
    let mut shell = Running::start(&dir, "shell");
    shell.read_until(&['[']);
    dir.write("web.yaml", dir.read("web.yaml").replace("replicas: 2", "replicas: 3"));
    let before = shell.enter("kubectl get pods");
    assert!(before.contains("you changed web.yaml") && !before.contains("web-2"), "{before}");
    shell.enter("reload");
    let after = shell.enter("kubectl get pods");
    assert!(!after.contains("you changed") && after.contains("web-2"), "{after}");
}

#[test]
fn a_runbook_that_fails_does_not_keep_the_shell_from_opening_and_is_not_replaced() {
    let dir = started(3);
    dir.write("runbook.sh", "kubectl get node missing\n");
    let output = shell(&dir, "kubectl get nodes\nsave\n").assert_error(2, "runbook.sh already exists");
    output.assert_says("runbook.sh:1").assert_stdout_has("workers-1");
    assert_eq!(dir.read("runbook.sh"), "kubectl get node missing\n");
}

#[test]
fn lab_commands_and_options_are_refused_where_they_do_not_apply() {
    let empty = TestDir::new();
    shell(&empty, "").assert_error(2, "holds no lab");
    for command in ["check", "hint", "reload"] {
        empty.run_with_stdin("shell book-ch18", command).assert_error(2, "only in a lab");
    }
    started(8).run("shell --set app.web.replicas=3").assert_error(2, "--set does not apply to a lab");
}

#[test]
fn watch_checks_again_when_a_file_is_saved() {
    let dir = started(13);
    let mut watch = Running::start(&dir, "lab watch");
    assert!(watch.read_until(&['✓', '✗']).contains("still fails"));
    dir.write("next", dir.read("web.yaml").replace("port: 80\n", "port: 81\n"));
    fs::rename(dir.join("next"), dir.join("web.yaml")).unwrap();
    assert!(watch.read_until(&['✓', '✗']).contains("does not allow these changes"));
    TestDir::new().run("lab watch").assert_error(2, "is not a lab directory");
}

/// Types the commands that the lab's README quotes, and returns their output with single spaces.
fn follow_task(dir: &TestDir) -> String {
    let pods = shell(dir, "kubectl get pod web-0 -o wide\n").stdout;
    let node = pods.lines().find(|line| line.starts_with("web-0")).and_then(|line| line.split(' ').next_back());
    let readme = dir.read("README.md").replace("NODE", node.expect("web-0 has a node"));
    assert!(readme.contains("    rollproof shell\n") && !readme.contains("rollproof run"), "{readme}");
    let commands: Vec<&str> = readme.lines().filter(|line| line.starts_with("    kubectl ")).collect();
    let output = shell(dir, &(commands.join("\n") + "\n")).assert_code(0).text();
    assert!(!output.contains("NotFound"), "{output}");
    collapse_whitespace(&output)
}

#[test]
fn the_commands_of_a_workload_lab_show_its_defect_until_it_is_solved() {
    for (number, lab, evidence) in [
        (8, "two-nodes", "RequestsAtRisk service/web (rollproof) Service had no ready endpoints"),
        (9, "termination", "Sigkill pod/web-0"),
        (10, "pre-stop", "RequestsAtRisk pod/web-0 (rollproof) pod was not listening"),
        (11, "grace", "Sigkill pod/web-0"),
        (12, "probes", "Warning RequestsAtRisk"),
        (13, "budget", "Allowed disruptions: 0 Current: 2 Desired: 2"),
        (14, "capacity", "1 with insufficient cpu"),
    ] {
        let dir = started(number);
        let before = follow_task(&dir);
        assert!(before.contains(evidence), "lab {number}: {before}");
        if lab == "capacity" {
            // The reference solution, `maxSurge`, does not affect a drain by hand.
            dir.write("cluster.yaml", solution(lab, "cluster.yaml"));
            assert!(follow_task(&dir).contains(evidence));
            dir.write("cluster.yaml", dir.read("cluster.yaml").replace("Size: 2", "Size: 3"));
        } else {
            dir.write("web.yaml", solution(lab, "web.yaml"));
        }
        let after = follow_task(&dir);
        assert!(!after.contains(evidence) && !after.contains("exit code"), "lab {number}: {after}");
    }
}

#[test]
fn a_workload_lab_does_not_name_its_remedy_in_the_task_or_the_check() {
    let remedies = ["anti-affinity", "exec ", "prestop", "graceperiodseconds", "probe", "maxunavailable", "surge"];
    for (number, remedy) in (8..).zip(remedies) {
        let dir = started(number);
        let readme = dir.read("README.md");
        let task = readme.split_once('\n').and_then(|(_, rest)| rest.split("\n## ").next()).unwrap();
        let text = (dir.run("lab check").assert_code(1).text() + task).to_lowercase();
        assert!(!text.contains(remedy) && !text.contains("fix:"), "lab {number}: {text}");
    }
}

#[test]
fn reload_warns_before_it_discards_unsaved_commands() {
    let typed = "kops set cluster spec.kubernetesVersion=1.15.10\nreload\n";
    let has_command = |more: &str| {
        let output = shell(&started(7), &format!("{typed}{more}history\n")).assert_says("not saved").stdout;
        output.rsplit_once("$ history").is_some_and(|(_, history)| history.contains("kops set"))
    };
    assert_eq!(["", "save\nreload\n", "reload\n"].map(has_command), [true, true, false]);
}

#[test]
fn looking_at_the_cluster_uses_up_no_undo() {
    let looks = "kubectl get nodes\nkubectl get pod absent\nkops update cluster\n";
    let typed =
        format!("kubectl cordon workers-1\nssh workers-3 reboot\n{looks}sleep 120\n{looks}undo\nundo\nhistory\n");
    let output = shell(&started(3), &typed).stdout;
    let (_, history) = output.rsplit_once("$ history").expect("the shell echoes piped commands");
    assert!(history.contains("cordon") && !history.contains("reboot"), "{history}");
}
