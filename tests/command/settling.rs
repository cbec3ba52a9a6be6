//! Tests what a student sees in the shell after a change.

use crate::changes::lost;
use crate::common::{TestDir, assert_contains};

const CLUSTER: &str = r#"
schema = 1
name = "classroom"
cluster.version = { from = "1.34.0", to = "1.34.0" }
node_pool = [{ name = "node", count = 2 }]
"#;
const CREATE: &str = "kubectl create deployment web --image=nginx:1.27 --port=80 --replicas=2\n";
const EXPOSE: &str = "kubectl expose deployment web --port=80\n";
const RESTART: &str = "kubectl rollout restart deployment web\n";
const PAUSE: &str = "the shell first waited";

fn shell_in(dir: &TestDir, commands: &str, flags: &str) -> String {
    dir.write("cluster.toml", CLUSTER);
    dir.run_with_stdin(&format!("shell cluster.toml {flags}"), commands).text()
}

fn shell(commands: &str) -> String {
    shell_in(&TestDir::new(), commands, "")
}

#[test]
fn the_losses_of_a_restart_show_before_the_next_command() {
    let seen = shell(&format!("{CREATE}{EXPOSE}{RESTART}kubectl get pods\n"));
    assert!(lost(&seen) > 0, "{seen}");
    let later = shell(&format!("{CREATE}{EXPOSE}{RESTART}kubectl get pods\nsleep 5m\n"));
    assert_eq!(lost(&later), lost(&seen), "{later}");
}

#[test]
fn there_is_no_pause_before_a_wait_or_within_a_line() {
    for next in ["sleep 1", "kubectl get pods -w", "kubectl rollout status deploy/web", "echo\nsleep 1"] {
        let transcript = shell(&format!("{CREATE}{next}\n"));
        assert!(!transcript.contains(PAUSE), "{transcript}");
    }
    let transcript = shell(&format!("{CREATE}sleep 30\nkubectl drain node-1; kubectl get pods\n"));
    assert!(!transcript.contains(PAUSE), "{transcript}");
}

#[test]
fn the_replacement_of_a_drained_pod_is_ready_at_the_next_look() {
    let transcript = shell(&format!("{CREATE}sleep 30\nkubectl drain node-1\nkubectl get deployment web\n"));
    assert_contains(&transcript, "web    2/2");
}

#[test]
fn a_restore_into_a_new_directory_takes_effect_with_the_edit_of_the_manifest() {
    let restore = "ssh master-1\netcdctl snapshot save /opt/a.db\nkubectl delete deployment web\n\
                   etcdutl snapshot restore /opt/a.db --data-dir /var/lib/restored\n";
    for (edit, is_back) in [("vi /etc/kubernetes/manifests/etcd.yaml\n", true), ("", false)] {
        let transcript = shell(&format!("{CREATE}{restore}{edit}sleep 180\nkubectl get deployment web\n"));
        assert_eq!(transcript.contains("web    2/2"), is_back, "{transcript}");
    }
}

#[test]
fn the_commands_of_the_book_work_or_point_to_their_lab() {
    let commands = "aws s3api list-buckets\nkops rolling-update cluster --logtostderr --v 9\n";
    let transcript = TestDir::new().run_with_stdin("shell book-ch18", commands).text();
    assert_contains(&transcript, "rollproof lab start 2");
    assert_eq!(transcript.matches("not supported").count(), 1, "{transcript}");
}

#[test]
fn a_pause_lasts_at_most_two_minutes() {
    let slow = "kubectl patch deploy web -p 'spec: {minReadySeconds: 100, replicas: 4, \
                    strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}}'\nsleep 3m\n";
    let transcript = shell(&format!("{CREATE}sleep 30\n{slow}{RESTART}kubectl get pods\nhistory\n"));
    let pause = transcript.lines().find_map(|line| line.strip_suffix(" # the cluster settles")?.strip_prefix("sleep "));
    let seconds: u32 = pause.and_then(|seconds| seconds.parse().ok()).expect("a pause");
    assert!((100..=120).contains(&seconds), "{transcript}");
}

#[test]
fn a_saved_session_has_its_pauses_and_loses_the_same_requests() {
    let dir = TestDir::new();
    let transcript = shell_in(&dir, &format!("{CREATE}{EXPOSE}{RESTART}{RESTART}save session.sh\n"), "--seed 3");
    let result = dir.run("run cluster.toml --runbook session.sh --seed 3 --no-out -o json").json();
    assert!(lost(&transcript) > 0, "{transcript}");
    assert_eq!(result["requests"]["lost"], lost(&transcript));

    let undone = shell_in(&dir, "undo\n", "--runbook session.sh");
    assert_contains(&undone, &format!("Undone: {RESTART}sleep "));
}

#[test]
fn a_change_that_fails_for_one_node_stays_on_the_others() {
    let untaint = "kubectl taint nodes --all node-role.kubernetes.io/control-plane-";
    let transcript = shell(&format!("{untaint}\nkubectl describe node master-1\nhistory\n"));
    assert!(!transcript.contains("control-plane:NoSchedule"), "{transcript}");
    assert_contains(&transcript, &format!("{untaint} || true"));
    let labels = "kubectl label node node-1 tier=gold\nkubectl label nodes node-1 node-2 tier=silver\n";
    assert_contains(&shell(&format!("{labels}kubectl get nodes -l tier=silver -o name\n")), "name\nnode/node-2\n");
    let misspelled = "kubectl label nodes node-9 node-2 tier=gold\nkubectl get nodes -l tier=gold -o name\n";
    assert_contains(&shell(misspelled), "name\nnode/node-2\n");
}

#[test]
fn a_created_deployment_has_no_clients_until_it_has_a_service() {
    let delete = "sleep 30\nkubectl delete pod --all\nsleep 30\n";
    assert_eq!(lost(&shell(&format!("{CREATE}{delete}"))), 0);
    assert!(lost(&shell(&format!("{CREATE}{EXPOSE}{delete}"))) > 0);
}

#[test]
fn describe_shows_the_static_pods_and_the_taint_of_an_old_master() {
    let output = TestDir::new().run_with_stdin("shell book-ch18", "kubectl describe node master-1\n");
    output.assert_has("(4 in total)").assert_has("kube-apiserver-master-1").assert_has("/master:NoSchedule");
}

#[test]
fn the_shell_says_how_to_reach_your_own_shell() {
    assert_contains(&shell("rollproof lab start 2 ../lab-2\n"), "type `exit`");
    assert_contains(&shell("cd ..\n"), "the directory stays the same");
}

#[test]
fn every_lab_starts_with_its_steps_and_its_goal_on_one_screen() {
    const SCREEN_LINES: usize = 23;
    let dir = TestDir::new();
    for lab in 1..=21 {
        let output = dir.run(&format!("lab start {lab} lab-{lab}")).assert_code(0).stdout;
        let screen: Vec<_> = output.lines().rev().take(SCREEN_LINES).map(str::trim).collect();
        assert!(screen.iter().all(|line| line.chars().count() <= 80), "{output}");
        assert!(screen.iter().any(|line| line.starts_with("Goal:")), "{output}");
        let readme = dir.read(format!("lab-{lab}/README.md"));
        let headings = readme.lines().filter_map(|line| line.strip_prefix("## "));
        let mut steps = headings.filter(|heading| heading.starts_with(|first: char| first.is_ascii_digit()));
        assert!(steps.all(|step| screen.contains(&step)), "{output}");
    }
}

#[test]
fn a_forbidden_change_is_named_once() {
    let dir = TestDir::new();
    dir.run("lab start 12 .").assert_code(0);
    let probe = "{containers: [{name: web, livenessProbe: {httpGet: {port: 8080}}}]}";
    let commands = format!("k patch deploy web -p 'spec: {{template: {{spec: {probe}}}}}'\nk delete pdb web\ncheck\n");
    let changes = "undo them\n    Deployment.web.spec.template.spec.containers.web.livenessProbe\n    \
                   PodDisruptionBudget.web\n  You may change";
    dir.run_with_stdin("shell", commands).assert_has(changes);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn every_verb_reads_its_operands_alike() {
        for command in ["get", "describe", "label"] {
            let change = if command == "label" { "a=b" } else { "" };
            let works = shell(&format!("{CREATE}kubectl {command} deployments.v1.apps web {change}\n"));
            assert!(!works.contains("error"), "{works}");
            let fails = shell(&format!("{CREATE}kubectl {command} deploy web -A {change}\n"));
            assert_contains(&fails, "cannot be retrieved by name across all namespaces");
        }
    }
}

#[test]
fn a_budget_that_the_shell_creates_is_listed_once_with_its_pods() {
    let transcript =
        shell(&format!("{CREATE}kubectl create pdb keep --selector=app=web --min-available=1\nkubectl get pdb\n"));
    let rows: Vec<Vec<&str>> =
        transcript.lines().filter(|it| it.contains("N/A")).map(|it| it.split_whitespace().collect()).collect();
    assert_eq!(rows, [["keep", "1", "N/A", "1"]], "{transcript}");
}

#[test]
fn undo_spares_the_command_before_one_that_was_not_saved_and_the_comments() {
    let dir = TestDir::new();
    let written = "kubectl cordon node-1\n# Then the other one.\n";
    dir.write("steps.sh", written);
    for failing in ["kubectl drian node-2", "kubectl scale deployment absent --replicas=2"] {
        dir.write("cluster.toml", CLUSTER);
        dir.run_with_stdin("shell cluster.toml --runbook steps.sh", format!("{failing}\nundo\nsave\n"));
        assert!(dir.read("steps.sh").starts_with(written), "{failing}");
    }
    dir.run_with_stdin("shell cluster.toml --runbook steps.sh", "kubectl drian node-2\nundo\nundo\nsave\n");
    assert_eq!(dir.read("steps.sh"), "# Then the other one.\n");
}
