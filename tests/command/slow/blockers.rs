//! Tests that what blocks a drain is found and named, however the upgrade tool reacts to it.

use serde_json::Value;

use crate::common::servers::{Server, manifests, shared_pdb};
use crate::common::{TestDir, assert_contains, flow_style_manifest as manifest};
use crate::harness::CommandOutput;

const HOLDS: i32 = 0;
const REFUTED: i32 = 1;
const UNDECIDED: i32 = 3;
/// The strategies that send no evictions by default, or need further input.
const NOT_EVICTING: [&str; 10] = [
    "asg-instance-refresh",
    "none",
    "rancher",
    "talos-k8s",
    "second-cluster",
    "in-place-no-drain",
    "big-bang",
    "delete-drain",
    "plan",
    "runbook",
];
const TASK: &str = "metadata: {labels: {shared: 'true'}}, \
    spec: {restartPolicy: Never, containers: [{name: task, image: example.test/task:1}]}";

fn run(yaml: &str, options: &str) -> CommandOutput {
    TestDir::with_files(&[("in.yaml", yaml)])
        .run(format!("run in.yaml --seed 1 --no-out --accept assumed {options}").trim())
}

/// `web` under the PodDisruptionBudget `shared`.
fn web(replicas: u32, rule: &str) -> String {
    Server::sharing("web", replicas).yaml() + &shared_pdb(rule)
}

/// `fields` and `job_fields` each end with a comma.
fn cron_job(fields: &str, job_fields: &str) -> String {
    let spec = format!(
        "spec: {{{fields} schedule: '0 * * * *', jobTemplate: {{spec: {{{job_fields} template: {{{TASK}}}}}}}}}"
    );
    manifest("batch/v1", "CronJob", "name: cleanup, namespace: shop", &spec)
}

fn job(status: &str) -> String {
    let fields = format!("spec: {{template: {{{TASK}}}}}, status: {{{status}}}");
    manifest("batch/v1", "Job", "name: report, namespace: shop, uid: a", &fields)
}

/// A Job that is not deployed yet.
fn new_job(annotations: &str) -> String {
    job("").replace("uid: a", &format!("annotations: {{{annotations}}}"))
}

fn finished_pod() -> String {
    let metadata = "name: report-x, namespace: shop, labels: {shared: 'true'}, \
        ownerReferences: [{apiVersion: batch/v1, kind: Job, name: report, uid: a, controller: true}]";
    manifest("v1", "Pod", metadata, "spec: {containers: [{name: task, image: task}]}, status: {phase: Succeeded}")
}

fn closed_pdbs() -> Vec<(&'static str, String)> {
    let open = web(3, "maxUnavailable: 1");
    let daemon = format!("spec: {{selector: {{matchLabels: {{shared: 'true'}}}}, template: {{{TASK}}}}}");
    let daemon = manifest("apps/v1", "DaemonSet", "name: agent, namespace: shop", &daemon.replace("Never", "Always"));
    vec![
        ("all pods", web(2, "minAvailable: 2")),
        ("more than all pods", web(2, "minAvailable: 3")),
        ("a share that rounds up", web(3, "minAvailable: 80%")),
        ("none", web(3, "maxUnavailable: 0")),
        ("no share", web(3, "maxUnavailable: 0%")),
        ("no rule", web(3, "unhealthyPodEvictionPolicy: AlwaysAllow")),
        ("two workloads", web(2, "minAvailable: 4") + &Server::sharing("api", 2).yaml()),
        ("overlap", open.clone() + &shared_pdb("minAvailable: 1").replace("name: shared", "name: other")),
        ("a DaemonSet", open.clone() + &daemon),
        ("a running Job", open.clone() + &job("active: 1")),
        ("a finished Job", open.clone() + &finished_pod()),
        ("a CronJob", open + &cron_job("", "")),
    ]
}

fn finding<'a>(result: &'a Value, id: &str) -> Option<&'a Value> {
    result["findings"].as_array()?.iter().find(|finding| finding["id"] == id)
}

#[test]
fn every_strategy_that_evicts_names_a_pdb_that_allows_no_eviction() {
    let all = rollproof::internals::strategy::CATALOG.iter().map(|strategy| strategy.entry.name);
    let evicting: Vec<&str> = all.filter(|name| !NOT_EVICTING.contains(name)).collect();
    assert!(evicting.len() > 30, "{evicting:?}");
    let mut wrong = Vec::new();
    for (way, yaml) in closed_pdbs() {
        for strategy in &evicting {
            let flag = if *strategy == "kubectl-drain" { " --set strategy.ignore_daemonsets=true" } else { "" };
            let result = run(&yaml, &format!("--strategy {strategy} -o json{flag}")).json();
            let details = finding(&result, "blocks:shop/web").and_then(|it| it["details"].as_str());
            if result["verdict"] != "refuted" || !details.is_some_and(|text| text.contains(" shared")) {
                wrong.push(format!("{strategy}, {way}: {} {details:?}", result["verdict"]));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_tool_that_retries_until_the_time_limit_is_blocked_but_a_slow_one_is_undecided() {
    let kured = "--strategy kured --set strategy.drain_timeout=10m";
    run(&web(2, "minAvailable: 2"), kured).assert_code(REFUTED).assert_says("PDB shared sets minAvailable: 2");
    run(&web(3, "minAvailable: 2"), kured).assert_code(HOLDS);
    let slow = "--strategy kubeadm --set app.web.start_up=20m --set limits.horizon=45m";
    run(&web(6, "maxUnavailable: 1"), slow).assert_code(UNDECIDED).assert_has("limits.horizon");
}

#[test]
fn a_pdb_that_waits_for_a_pending_pod_until_the_time_limit_is_a_blocker() {
    let apart = Server { placement: crate::common::servers::APART, ..Server::sharing("web", 3) };
    let yaml = apart.yaml() + &shared_pdb("minAvailable: 2");
    let options = "--strategy kured --set strategy.drain_timeout=10m --set node_pool.workers.count=2";
    run(&yaml, options).assert_code(REFUTED).assert_says("BLOCKS Deployment shop/web");
}

#[test]
fn only_job_pods_that_stay_close_a_pdb_that_needs_replica_counts() {
    for (rule, others, code) in [
        ("maxUnavailable: 1", cron_job("", ""), REFUTED),
        ("minAvailable: 50%", job("succeeded: 1"), REFUTED),
        ("minAvailable: 2", cron_job("", ""), HOLDS),
        ("minAvailable: 3", new_job(""), REFUTED),
        ("minAvailable: 3", job("active: 1"), UNDECIDED),
        ("maxUnavailable: 1", new_job("helm.sh/hook: pre-upgrade"), REFUTED),
        ("maxUnavailable: 1", new_job("helm.sh/hook: pre-upgrade, helm.sh/hook-delete-policy: hook-succeeded"), HOLDS),
        ("maxUnavailable: 1", new_job("helm.sh/hook: pre-delete"), HOLDS),
        ("maxUnavailable: 1", cron_job("suspend: true,", ""), UNDECIDED),
        ("maxUnavailable: 1", cron_job("successfulJobsHistoryLimit: 0,", ""), UNDECIDED),
        ("maxUnavailable: 1", cron_job("", "ttlSecondsAfterFinished: 60,"), UNDECIDED),
        (
            "maxUnavailable: 1",
            job("succeeded: 1").replace("spec: {template", "spec: {ttlSecondsAfterFinished: 60, template"),
            HOLDS,
        ),
    ] {
        run(&(web(3, rule) + &others), "").assert_code(code);
    }
}

#[test]
fn the_advised_selector_frees_a_pdb_from_the_pods_of_a_cron_job() {
    let yaml = web(3, "maxUnavailable: 1") + &cron_job("", "");
    let expression = "{key: job-name, operator: DoesNotExist}";
    run(&yaml, "").assert_says("PDB shared also selects the pods of CronJob shop/cleanup").assert_says(expression);
    let narrowed = format!("matchExpressions: [{expression}], matchLabels: {{shared");
    run(&yaml.replace("matchLabels: {shared", &narrowed), "").assert_code(HOLDS);
    run(&yaml, "--accept blocks:shop/web").assert_code(HOLDS);
}

#[test]
fn no_patch_gives_max_unavailable_to_a_pdb_that_selects_job_pods() {
    for fields in ["", "suspend: true,", "successfulJobsHistoryLimit: 0,"] {
        let home = TestDir::with_files(&[("in.yaml", &(web(2, "minAvailable: 2") + &cron_job(fields, "")))]);
        let advice = home.run("advise in.yaml --seeds 2 --patch fixes").assert_code(REFUTED);
        assert!(!advice.stdout.contains("Tested") && !home.join("fixes").exists(), "{}", advice.stdout);
        advice.assert_says("narrow the PodDisruptionBudget's selector");
    }
}

/// `web`, and a webhook for new pods whose only pod is recreated after it has stopped. `fields` ends with a comma.
fn with_webhook(fields: &str) -> String {
    let backend = Server { kind: "StatefulSet", ..Server::single("policy") };
    let webhook = format!(
        "webhooks: [{{{fields} name: pods.example.test, admissionReviewVersions: [v1], sideEffects: None, \
         clientConfig: {{service: {{name: policy-statefulset, namespace: shop, port: 8080}}}}, \
         rules: [{{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}}]}}]"
    );
    let config =
        manifest("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "name: policy", &webhook);
    manifests(&[backend, Server { replicas: 6, ..Server::sound("web") }]) + &config
}

#[test]
fn a_webhook_that_rejects_its_own_replacement_is_the_one_finding_of_its_victims() {
    for strategy in ["gke", "eks", "kubeadm"] {
        let result = run(&with_webhook(""), &format!("--strategy {strategy} -o json")).assert_code(REFUTED).json();
        let findings = result["findings"].as_array().expect("a list");
        let failures: Vec<&Value> = findings.iter().filter(|it| it["severity"] != "warning").collect();
        assert!(failures.iter().all(|it| it["workload"] == "policy"), "{strategy}: {failures:?}");
        assert_eq!(failures[0]["cause"], "webhook-down", "{strategy}");
        assert_eq!(failures[0]["affects"][0], "shop/web", "{strategy}");
        assert_contains(failures[0]["details"].as_str().expect("details"), "its own replacement pod");
    }
}

#[test]
fn a_webhook_with_one_pod_is_a_warning_if_it_can_stop_system_pods() {
    let exempt = "namespaceSelector: {matchExpressions: \
        [{key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}]},";
    let opt_in = "objectSelector: {matchLabels: {checked: 'yes'}},";
    for (fields, warns) in [("", true), ("failurePolicy: Ignore,", false), (exempt, false), (opt_in, false)] {
        let result = run(&with_webhook(fields), "-o json").json();
        assert_eq!(finding(&result, "system-webhook:policy").is_some(), warns, "{fields}");
    }
}

#[test]
fn kubeadm_stops_if_a_webhook_rejects_the_pod_of_its_health_check() {
    let exempt = "namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}},";
    let runbook =
        "fault webhook-backend-down pods-example-test lasting=never\nsleep 120\nssh master-1 kubeadm upgrade plan";
    for (fields, stops) in [("", true), (exempt, false)] {
        let home = TestDir::with_files(&[("in.yaml", &*with_webhook(fields)), ("r.sh", runbook)]);
        let output = home.run("run in.yaml --runbook r.sh --seed 1 --no-out");
        assert_eq!(output.text().contains("CreateJob"), stops, "{}", output.text());
        assert!(output.stdout.contains("seed 1"), "{}", output.text());
    }
}

#[test]
fn kubeadm_stops_if_the_job_of_its_health_check_finds_no_leader_in_time() {
    let scenario = "schema = 1\nnode_pool = [{ name = 'workers', count = 1 }]\n\
        cluster.version = { from = '1.32.3', to = '1.33.4' }\nstrategy.name = 'kubeadm'\n";
    let plan = |between: &str| {
        let each = |command: &str| format!("for n in 1 2 3; do ssh master-$n {command}; done\n");
        let runbook = each("mv /etc/kubernetes/manifests/kube-scheduler.yaml /tmp/") + "sleep 30\n" + between;
        let runbook = runbook.replace("RESTORE\n", &each("mv /tmp/kube-scheduler.yaml /etc/kubernetes/manifests/"));
        let home =
            TestDir::with_files(&[("s.toml", scenario), ("r.sh", &(runbook + "ssh master-1 kubeadm upgrade plan"))]);
        home.run("run s.toml --runbook r.sh --seed 1 --no-out")
    };
    plan("").assert_code(REFUTED).assert_says("[ERROR CreateJob]").assert_says("did not complete in 15s");
    let recovered = plan("RESTORE\nsleep 60\n");
    assert!(!recovered.stdout.contains("CreateJob") && recovered.stdout.contains("seed 1"), "{}", recovered.text());
}
