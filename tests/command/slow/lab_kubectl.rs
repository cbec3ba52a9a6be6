//! Tests that a lab grades what a student applied with kubectl.

use crate::common::TestDir;

const RELAX: &str = "kubectl patch pdb web -p 'spec: {minAvailable: 1}'";

fn after(lab: u32, typed: &str) -> TestDir {
    let dir = TestDir::new();
    dir.run(&format!("lab start {lab} .")).assert_code(0);
    let manifest = dir.read("web.yaml");
    dir.run_with_stdin("shell", typed).assert_code(0);
    assert_eq!(dir.read("web.yaml"), manifest);
    dir
}

fn pod(fields: &str) -> String {
    "kubectl patch deployment web -p 'spec: {template: {spec: {FIELDS}}}'".replace("FIELDS", fields)
}

fn container(fields: &str) -> String {
    pod(&format!("containers: [{{name: web, {fields}}}]"))
}

#[test]
fn kubectl_alone_solves_each_workload_lab() {
    let apart = "affinity: {podAffinity: null, podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: \
                 [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}]}}";
    for (lab, typed) in [
        (8, pod(apart)),
        (9, container(r#"command: [sh, -c, "./migrate && exec gunicorn --threads 4 app:app"]"#)),
        (10, container(r#"lifecycle: {preStop: {exec: {command: [sleep, "10"]}}}"#)),
        (11, pod("terminationGracePeriodSeconds: 60") + "\nkubectl rollout restart deployment/web"),
        (12, container("readinessProbe: {httpGet: {path: /healthz, port: 8080}}")),
        (13, "kubectl delete pdb web\nkubectl create pdb web --selector=app=web --max-unavailable=1".to_owned()),
        (13, "kubectl scale deployment web --replicas=3".to_owned()),
        (14, "kubectl set resources deployment web --requests=cpu=400m".to_owned()),
    ] {
        after(lab, &typed).run("lab check").assert_code(0).assert_says("using what you applied");
    }
}

#[test]
fn a_wrong_change_fails_as_the_same_edit_would() {
    for (lab, typed, reason) in [
        (10, "kubectl delete service web", "Service.web"),
        (10, "kubectl set image deployment/web web=other", "containers.web.image"),
        (13, "kubectl delete pdb web", "does not allow these changes"),
        (13, "kubectl scale deployment web --replicas=11", "at most 10"),
        (14, "kubectl set resources deployment web --requests=cpu=10m", "at least 300"),
        (14, "kubectl set resources deployment web --requests=cpu=700m", "PodDisruptionBudget"),
    ] {
        after(lab, typed).run("lab check").assert_code(1).assert_says(reason);
    }
}

#[test]
fn a_change_lasts_until_it_is_undone_or_discarded() {
    for back in ["undo", "reload\nreload", "kubectl apply -f web.yaml"] {
        assert!(!after(13, &format!("{RELAX}\n{back}\n")).join("lab.applied").exists(), "{back}");
    }
    let output = after(13, RELAX).run_with_stdin("shell", "reload\nkubectl get pdb web -o yaml\ncheck\n");
    output.assert_code(0).assert_says("`reload` again").assert_says("minAvailable: 1");
}

#[test]
fn a_later_edit_takes_precedence_unless_it_is_a_comment() {
    let dir = after(13, RELAX);
    dir.write("web.yaml", dir.read("web.yaml") + "# mine\n");
    dir.run("lab check").assert_code(0);
    dir.write("web.yaml", dir.read("web.yaml").replace("minAvailable: 2", "maxUnavailable: 0"));
    dir.run("lab check").assert_code(1).assert_says("edited after your kubectl changes");
}

#[test]
fn a_runbook_may_not_remove_what_it_is_graded_on() {
    let dir = after(7, "");
    for (command, reason) in [
        ("kubectl delete service web", "deletes Service default/web"),
        ("kubectl set image deployment/web web=other", "changes Deployment default/web"),
    ] {
        dir.write("runbook.sh", command);
        dir.run("lab check").assert_code(1).assert_says(reason);
    }
}

#[test]
fn commands_read_only_the_folder_of_the_lab() {
    let dir = after(13, "ls\ncat web.yaml\n");
    for command in ["ls ..", "cat ../other.yaml", "kubectl apply -f ../other.yaml"] {
        dir.run_with_stdin("shell", command).assert_error(2, "outside the folders");
    }
    let home = TestDir::new();
    home.run("lab start 7 lab").assert_code(0);
    home.write("other.yaml", home.read("lab/web.yaml"));
    home.write("lab/runbook.sh", "kubectl apply -f ../other.yaml\n");
    home.run("lab check lab").assert_error(2, "outside the folders");
}
