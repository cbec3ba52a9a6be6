//! Tests rollouts and PodDisruptionBudgets that a command changes against the rules of Kubernetes' controllers.

use std::collections::BTreeSet;

use crate::changes::{INPUT, WEB, cluster};
use crate::common::{TestDir, assert_contains, flow_style_manifest};

const RESTART: &str = "kubectl rollout restart deploy/web\n";

fn shell(dir: &TestDir, commands: &str, flags: &str) -> String {
    dir.run_with_stdin(&format!("shell {INPUT} {flags}"), commands).text()
}

fn three_replicas(pod_fields: &str) -> TestDir {
    let dir = cluster();
    let web = WEB.replace("replicas: 2", "replicas: 3");
    dir.write("web.yaml", web.replace("      containers:", &format!("      {pod_fields}\n      containers:")));
    dir
}

#[test]
fn the_default_spreading_counts_only_the_new_pods() {
    let dir = three_replicas("");
    for seed in 1..=4 {
        let commands = format!("{RESTART}sleep 2m\nkubectl get pods -o wide\n");
        let transcript = shell(&dir, &commands, &format!("--seed {seed}"));
        let nodes: BTreeSet<_> = transcript.split_whitespace().filter(|word| word.starts_with("workers-")).collect();
        assert_eq!(nodes.len(), 3, "{transcript}");
    }
}

#[test]
fn a_constraint_with_the_template_hash_counts_only_the_new_pods() {
    // `minDomains` makes the import write a `topology_spread` table in place of `spread`.
    for more in ["", "minDomains: 2, "] {
        let dir = three_replicas(&format!(
            "topologySpreadConstraints: [{{{more}maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: \
             DoNotSchedule, labelSelector: {{matchLabels: {{app: web}}}}, matchLabelKeys: [pod-template-hash]}}]"
        ));
        let status = format!("{RESTART}kubectl rollout status deploy/web\n");
        assert_contains(&shell(&dir, &status, ""), "successfully rolled out");
        let beside_cordon = shell(&dir, &format!("kubectl cordon workers-1\n{status}"), "");
        assert_contains(&beside_cordon, "exceeded its progress deadline");
    }
}

#[test]
fn progress_clears_a_missed_deadline_and_starts_another() {
    let stall = format!("kubectl cordon workers-{{1..3}}\n{RESTART}sleep 11m\nkubectl uncordon workers-1\n");
    let wait = "kubectl wait --for=condition=Progressing deploy/web\nkubectl rollout status deploy/web\n";
    let transcript = shell(&cluster(), &format!("{stall}{wait}"), "");
    assert_contains(&transcript, "condition met");
    assert_contains(&transcript, "successfully rolled out");

    let again = format!("{stall}{}", wait.replacen('\n', " && kubectl cordon workers-1\n", 1));
    assert_contains(&shell(&three_replicas(""), &again, ""), "exceeded its progress deadline");
}

#[test]
fn a_budget_selects_job_pods_by_its_current_selector() {
    let dir = cluster();
    let pods = "{metadata: {labels: {app: web}}, spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}";
    let spec = format!("spec: {{schedule: '0 3 * * *', jobTemplate: {{spec: {{template: {pods}}}}}}}");
    dir.write("web.yaml", format!("{WEB}{}", flow_style_manifest("batch/v1", "CronJob", "name: report", &spec)));
    dir.write("rest.yaml", dir.read("rest.yaml").replace("minAvailable: 1", "maxUnavailable: 1"));
    let allowed = "kubectl get pdb web -o jsonpath='allowed={.status.disruptionsAllowed};'\n";
    let select =
        |track| format!("kubectl patch pdb web --type merge -p 'spec: {{selector: {{matchLabels: {track}}}}}'\n");
    let commands = [allowed, &select("{track: web}"), allowed, &select("{track: null}"), allowed].concat();
    let transcript = shell(&dir, &commands, "");
    let answers: Vec<_> = transcript.lines().filter(|line| line.starts_with("allowed=")).collect();
    assert_eq!(answers, ["allowed=0;", "allowed=1;", "allowed=0;"], "{transcript}");
    assert!(!transcript.contains("gap"), "{transcript}");
}
