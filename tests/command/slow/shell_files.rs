//! Tests here-documents, files, loops and `kubectl edit` in the shell and in runbooks.

use crate::common::{TestDir, assert_contains};

const PDB: &str = "apiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata: {name: web}\n\
                   spec:\n  minAvailable: 1\n  selector: {matchLabels: {app: web}}\n";
const DRAIN: &str = "kubectl drain workers-3 --ignore-daemonsets";
const RELAX: &str = r#"kubectl patch pdb web --type merge -p '{"spec":{"minAvailable":1}}'"#;
const SHOW: &str = "kubectl get pdb web -o jsonpath='min={.spec.minAvailable}'";
const INPUT: &str = "web.yaml cluster.yaml";

/// In this lab, a PDB blocks the drain of workers-3.
fn lab() -> TestDir {
    let dir = TestDir::new();
    dir.run("lab start 13 .").assert_code(0);
    dir
}

/// What the shell answers, without the echo of the commands, and then its errors.
fn shell(dir: &TestDir, options: &str, typed: &str) -> String {
    let output = dir.run_with_stdin(format!("shell {INPUT} {options}").trim_end(), typed);
    let answers = output.stdout.lines().filter(|line| !line.starts_with(['$', '>']));
    answers.flat_map(|line| [line, "\n"]).collect::<String>() + &output.stderr
}

fn last_status(output: &str) -> &str {
    output.lines().rfind(|line| line.starts_with("[time")).expect("the shell prints its status")
}

#[test]
fn a_manifest_reaches_apply_in_each_usual_way() {
    let dir = lab();
    let create = "kubectl create pdb web --selector=app=web --min-available=1 --dry-run=client -o yaml";
    for typed in [
        format!("kubectl apply -f - <<EOF\n{PDB}EOF"),
        format!("cat <<'EOF' | kubectl apply -f -\n{PDB}EOF"),
        format!("cat > f.yaml <<EOF; kubectl apply -f f.yaml\n{PDB}EOF"),
        format!("cat <<EOF | tee d/f.yaml >/dev/null\n{PDB}EOF\ncd d\nkubectl apply -f ."),
        format!("echo '{PDB}' | kubectl apply -f -"),
        format!("{create} > f.yaml\nkubectl apply -f ./f.yaml"),
        format!("{create} | kubectl apply -f -"),
    ] {
        assert_contains(&shell(&dir, "", &format!("{typed}\n{SHOW}\n")), "min=1");
    }
    assert!(!dir.path().join("f.yaml").exists());
}

#[test]
fn here_documents_expand_as_in_bash_also_in_markdown() {
    let dir = lab();
    let script = "A=1; B=hunter2\ncat <<-E; cat <<'E'\n\t$A \\$A \"$\" \\\n\tx\n\tE\n$B\nE\n";
    dir.write("r.md", format!("```sh\n{script}```\n\n```console\n$ cat <<E\n> # $A\n> E\n# 1\n```\n"));
    let run = dir.run(&format!("run {INPUT} --runbook r.md --seed 1 -o json --no-out")).json();
    let outputs: Vec<_> = run["upgrade"]["commands"].as_array().unwrap().iter().map(|it| &it["output"]).collect();
    assert_eq!(outputs, ["1 $A \"$\" \tx\n", "$B\n", "# 1\n"]);
    assert!(!dir.run(&format!("check {INPUT} --runbook r.md --resolved")).stdout.contains("hunter2"));
}

#[test]
fn a_session_replays_a_file_as_it_was_read() {
    for apply in ["kubectl apply -f p.yaml", "for f in p.yaml; do kubectl apply -f $f; done"] {
        let dir = lab();
        dir.write("p.yaml", PDB);
        let first = shell(&dir, "", &format!("{apply}\n{DRAIN}\nsave r.sh\n"));
        dir.write("p.yaml", PDB.replace(": 1", ": 0"));
        assert_eq!(last_status(&shell(&dir, "--runbook r.sh", "")), last_status(&first));
        let second =
            shell(&dir, "--runbook r.sh", &format!("{apply}\n{SHOW}\nundo\n{SHOW}\nundo\nundo\n{SHOW}\nsave\n"));
        let shown: Vec<_> = second.lines().filter(|line| line.starts_with("min=")).collect();
        assert_eq!(shown, ["min=0", "min=1", "min=2"]);
        assert!(!dir.read("r.sh").contains("p.yaml"));
    }
}

#[test]
fn the_session_is_unchanged_by_what_only_shows_files_or_is_rejected() {
    let dir = lab();
    let many_lines = "kubectl cordon workers-1\n".repeat(50_000);
    dir.write("big.yaml", &many_lines);
    let mut typed = "ls\ncat web.yaml\nkubectl apply -f big.yaml\nkubectl apply -f missing.yaml\n".to_owned();
    for manifest in ["a: [\n", &PDB.replace(": 1", ": -1"), &many_lines, &("x".repeat(2 << 20) + "\n")] {
        typed += &format!("kubectl apply -f - <<EOF\n{manifest}EOF\n");
    }
    dir.write("typed", typed + "sleep 1\nsave r.sh\n");
    let typed = std::fs::File::open(dir.path().join("typed")).unwrap();
    dir.command(&format!("shell {INPUT}")).stdin(typed).output().unwrap();
    assert_eq!(dir.read("r.sh"), "# Saved from `rollproof shell`.\nsleep 1\n");
}

#[test]
fn a_change_that_a_failure_skips_does_not_block_later_ones() {
    let dir = lab();
    let output = shell(&dir, "", &format!("{DRAIN} && {RELAX}\n{RELAX}\n{DRAIN}\nsave r.sh\n"));
    assert_contains(&output, "workers-3 drained");
    assert_contains(&dir.read("r.sh"), &format!("{DRAIN} --timeout=10m || true\n{RELAX}\n"));
    let output = shell(&dir, "", &format!("for i in 1; do {DRAIN} && {RELAX}; done\n{RELAX}\n{SHOW}\n"));
    assert!(output.contains("took it back") && output.contains("min=1"), "{output}");
}

#[cfg(unix)]
#[test]
fn nothing_outside_the_folder_is_read() {
    let dir = lab();
    let other = TestDir::with_files(&[("p.yaml", PDB)]);
    std::os::unix::fs::symlink(other.path(), dir.path().join("link")).unwrap();
    std::fs::create_dir(dir.path().join("d")).unwrap();
    std::os::unix::fs::symlink(other.path().join("p.yaml"), dir.path().join("d/p.yaml")).unwrap();
    let absolute = format!("cat {}/p.yaml", other.path().display());
    for typed in [&absolute, "ls ..", "cat d/../../missing", "ls link", "cat link/p.yaml", "kubectl apply -f d"] {
        assert_contains(&shell(&dir, "", typed), "outside");
    }
    assert_contains(&shell(&dir, "", "ssh workers-1 cat web.yaml"), "/root/web.yaml is not simulated");
}

#[cfg(unix)]
#[test]
fn edit_enters_a_patch_from_the_editor_of_the_process() {
    let dir = lab();
    dir.write("typed", "export KUBE_EDITOR=false\nkubectl edit pdb/web\nsave r.sh\n");
    let mut command = dir.command(&format!("shell {INPUT}"));
    command.env("KUBE_EDITOR", "sed -i.old 's/minAvailable: 2/minAvailable: 1/'");
    command.stdin(std::fs::File::open(dir.path().join("typed")).unwrap()).output().unwrap();
    assert_contains(&dir.read("r.sh"), r#"--type merge -p '{"spec":{"minAvailable":1}}'"#);
}

#[test]
fn a_loop_waits_for_its_condition() {
    let dir = lab();
    let scale = "kubectl scale deployment web --replicas=3";
    for (change, header) in [
        ("ssh workers-1 sudo reboot", "until ssh workers-1 true 2>/dev/null"),
        (scale, "while ! kubectl get deployment web | grep -q 3/3"),
        (scale, "while [ \"$(kubectl get deployment web -o jsonpath='{.status.readyReplicas}')\" -lt 3 ]"),
        (scale, &format!("until {DRAIN} --timeout=2s")),
    ] {
        let output = shell(&dir, "", &format!("{change}\n{header}; do echo waiting; sleep 2; done\n"));
        assert_contains(&output, "the loop ended after");
    }
}

#[test]
fn an_endless_loop_stops_at_a_limit_and_never_holds() {
    let dir = lab();
    let endless = "until kubectl get pods | grep -q cart; do sleep 60; done\n";
    let output = shell(&dir, "", &format!("{endless}save r.sh\n"));
    assert_contains(&output, "stopped the loop after 10m");
    assert_eq!(last_status(&shell(&dir, "--runbook r.sh", "")), last_status(&output));
    dir.write("r.sh", endless);
    let run = dir.run(&format!("run {INPUT} --runbook r.sh --seed 1 --no-out -o json"));
    assert_ne!(run.code, Some(0));
    assert_contains(&run.stdout, "the loop has not ended");
    assert_eq!(run.json()["upgrade"]["commands"].as_array().unwrap().len(), 1);
}

#[test]
fn looking_around_works_or_gets_fitting_advice() {
    let dir = lab();
    for (typed, answer) in [
        ("kubectl scale deployment web --replicas=3\nkubectl get deployment", "3/3"),
        ("kubectl scale deployment web --replicas=3\nwatch -n 1 kubectl get deployment", "3/3"),
        ("sh -c 'kubectl get nodes | grep -c workers | more'", "\n3\n"),
        ("echo 'a\nb\nc\nd\nb' | grep b -B1", "\na\nb\n--\nd\nb\n"),
        ("curl web", "kubectl get endpoints"),
        ("until true; do kubectl cordon workers-1; done", "may only sleep"),
    ] {
        assert_contains(&shell(&dir, "", typed), answer);
    }
}
