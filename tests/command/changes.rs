//! Tests what the model does when a runbook changes objects, and what the report then says.

use serde_json::{Value, json};

use crate::common::{TestDir, assert_contains, repository_root};

pub(super) const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web, track: web}}
  template:
    metadata: {labels: {app: web, track: web}}
    spec:
      containers:
      - name: main
        image: nginx:1.27
        ports: [{containerPort: 80}]
        readinessProbe: {httpGet: {port: 80}, periodSeconds: 2}
        lifecycle: {preStop: {sleep: {seconds: 10}}}
";
pub(super) const SERVICE_AND_PDB: &str = "\
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}
";
pub(super) const INPUT: &str = "web.yaml rest.yaml --from 1.34 --to 1.34";
const ROLL: &str = "kubectl set image deploy/web main=nginx:1.28\nkubectl rollout status deploy/web\n";
pub(super) const DRAIN: &str = "for n in workers-{1..3}; do kubectl drain $n --timeout=5m; kubectl uncordon $n; done\n";

pub(super) fn cluster() -> TestDir {
    let green = WEB.replace("name: web", "name: green").replace("track: web", "track: green");
    TestDir::with_files(&[("web.yaml", WEB), ("rest.yaml", SERVICE_AND_PDB), ("green.yaml", &green)])
}

#[test]
fn the_shell_reports_the_exit_status_of_what_was_typed() {
    let dir = cluster();
    let fails = "kubectl get nodes | grep absent";
    for (typed, last_line) in [
        (format!("{fails} || echo none"), "none"),
        (format!("{fails} || true"), "grep: no line matches"),
        (format!("{fails} || exit 3"), "(exit code 3)"),
        (format!("{fails} || exit"), "(exit code 1)"),
        (format!("{fails}; echo next"), "next"),
        (format!("echo first; {fails}"), "(exit code 1)"),
        (format!("echo first && {fails}"), "(exit code 1)"),
        ("kubectl get pod absent && echo found".to_owned(), "(exit code 1)"),
        ("kubectl get pod absent && echo found || echo none".to_owned(), "none"),
        ("kubectl cordon absent || echo none".to_owned(), "none"),
        (format!("{fails} | wc -l"), "(exit code 1)"),
    ] {
        let transcript = dir.run_with_stdin(&format!("shell {INPUT}"), format!("{typed}\n")).stdout;
        let last = transcript.lines().rfind(|line| !line.starts_with("[time "));
        assert_eq!(last, Some(last_line), "{transcript}");
    }
}

fn run_in(dir: &TestDir, runbook: &str, flags: &str) -> Value {
    dir.write("change.sh", runbook);
    dir.run(&format!("run {INPUT} --runbook change.sh --no-out -o json --accept assumed {flags}")).json()
}

fn run(runbook: &str) -> Value {
    run_in(&cluster(), runbook, "--seeds 3")
}

pub(super) fn patch(object: &str, spec: &Value) -> String {
    format!("kubectl patch {object} -p '{}'\n", json!({ "spec": spec }))
}

fn patch_pod(pod: &Value) -> String {
    patch("deploy/web", &json!({ "template": { "spec": pod } }))
}

fn patch_container(key: &str, value: &Value) -> String {
    patch_pod(&json!({ "containers": [{ "name": "main", key: value }] }))
}

/// The count in the last status line.
pub(super) fn lost(transcript: &str) -> u64 {
    let status = transcript.lines().rfind(|line| line.starts_with("[time")).expect("a status line");
    status.split(' ').nth(3).and_then(|count| count.parse().ok()).expect("a count")
}

#[test]
fn an_override_survives_a_change_of_another_field() {
    let dir = cluster();
    dir.write("change.sh", ROLL);
    let resolved = dir.run(&format!("check {INPUT} --runbook change.sh --set app.web.grace=77s --resolved")).text();
    assert_contains(&resolved, "revision = 1, template = \"web\"");
}

#[test]
fn a_saved_scenario_repeats_the_run_without_its_files() {
    let dir = cluster();
    let runbook = format!("kubectl apply -f green.yaml\n{}{DRAIN}", patch_container("lifecycle", &Value::Null));
    let original = run_in(&dir, &runbook, "--seed 4");
    let resolved = dir.run(&format!("check {INPUT} --runbook change.sh --resolved"));
    let elsewhere = TestDir::with_files(&[("saved.toml", &resolved.stdout)]);
    assert!(original["digest"].is_string());
    assert_eq!(elsewhere.run("run saved.toml --seed 4 --no-out -o json").json()["digest"], original["digest"]);
}

#[test]
fn a_deployment_can_replace_another_behind_one_service() {
    let report = run("kubectl apply -f green.yaml\nkubectl rollout status deploy/green\nkubectl delete deploy web");
    assert_eq!(report["verdict"], "holds", "{report:#}");
}

#[test]
fn a_finished_rollout_has_no_deadline() {
    let pending = "kubectl cordon workers-{1..3}\nkubectl delete pod web-2\nsleep 15m\nkubectl uncordon workers-{1..3}";
    let report = run(&format!("{ROLL}sleep 60\n{pending}"));
    assert_eq!(report["verdict"], "holds", "{report:#}");
}

#[test]
fn node_changes_that_the_model_cannot_follow_are_refused() {
    let dir = cluster();
    dir.write("rest.yaml", SERVICE_AND_PDB.replace("ports:", "type: LoadBalancer, ports:"));
    let toleration = json!({ "key": "a", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300 });
    let typed = patch_pod(&json!({ "tolerations": [toleration] }))
        + "kubectl taint node workers-1 a=b:NoExecute\n\
           kubectl label nodes --all node.kubernetes.io/exclude-from-external-load-balancers=true\n";
    let transcript = dir.run_with_stdin(&format!("shell {INPUT}"), typed).text();
    assert_contains(&transcript, "has tolerationSeconds");
    assert_contains(&transcript, "leaves no node");
}

#[test]
fn old_pods_are_scaled_before_a_new_template_rolls_out() {
    let huge = json!({ "containers": [{ "name": "main", "resources": { "requests": { "cpu": "900" } } }] });
    let change = patch("deploy/web", &json!({ "replicas": 3, "template": { "spec": huge } }));
    let report = run(&(change + "sleep 60\nkubectl get deploy web"));
    assert_contains(&report["upgrade"]["commands"][2]["output"].to_string(), "3/3");
}

#[test]
fn facts_apply_to_a_deployment_that_the_runbook_creates() {
    let dir = cluster();
    dir.write("facts.toml", "[workload.\"default/green\"]\nstart_up = \"90s\"\n");
    let runbook = "kubectl apply -f green.yaml\nsleep 60\nkubectl get deploy green";
    let report = run_in(&dir, runbook, "--facts facts.toml --seed 1");
    assert_contains(&report["upgrade"]["commands"][2]["output"].to_string(), "0/2");
    assert_eq!(report["verdict"], "holds");
}

#[test]
fn downtime_has_no_length_if_the_service_never_returns() {
    let dir = cluster();
    for (rest, harm) in [("", "downtime that does not end"), ("sleep 30; k apply -f rest.yaml", "s of downtime")] {
        dir.write("change.sh", format!("kubectl delete svc web\n{rest}"));
        dir.run(&format!("run {INPUT} --runbook change.sh --seeds 2")).assert_says(harm);
    }
}

#[test]
fn a_spread_over_a_label_that_all_nodes_share_keeps_no_pods_apart() {
    let dir = cluster();
    for (key, spreads) in [("hostname", true), ("os", false), ("pool", false)] {
        let rule = json!([{ "topologyKey": format!("kubernetes.io/{key}"), "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": { "matchLabels": { "app": "web" } } }]);
        dir.write("web.yaml", format!("{WEB}      topologySpreadConstraints: {rule}\n"));
        let scenario = dir.run("import web.yaml").assert_code(0).text();
        assert_eq!(
            scenario.contains("spread = \"hosts\"") || scenario.contains("topology_spread"),
            spreads,
            "{scenario}"
        );
    }
}

#[test]
fn pods_must_fit_together_after_a_taint_or_a_restart() {
    let dir = cluster();
    let exclusive = WEB.replace("containerPort: 80", "containerPort: 80, hostPort: 80");
    dir.write("web.yaml", &exclusive);
    let nodes = "--seeds 2 --set node_pool.workers.count=3";
    for tainted in ["workers-1 workers-2", "workers-2 workers-3", "workers-1 workers-3"] {
        let report = run_in(&dir, &format!("kubectl taint node {tainted} a=b:NoSchedule"), nodes);
        assert_contains(&report.to_string(), "could be replaced");
    }
    dir.write("web.yaml", exclusive.replace("replicas: 2", "replicas: 3"));
    assert_eq!(run_in(&dir, "kubectl rollout restart deploy/web", nodes)["findings"][0]["cause"], "rollout-stalled");
}

#[test]
fn a_daemon_set_with_clients_must_keep_a_node() {
    let dir = cluster();
    dir.write("web.yaml", WEB.replace("Deployment", "DaemonSet").replace("  replicas: 2\n", ""));
    for (nodes, verdict) in [("workers-1", "holds"), ("--all", "refuted")] {
        assert_eq!(run_in(&dir, &format!("kubectl taint node {nodes} a=b:NoSchedule"), "--seed 1")["verdict"], verdict);
    }
}

#[test]
fn scaling_below_a_pdb_blocks_no_drain() {
    let dir = cluster();
    dir.write("rest.yaml", SERVICE_AND_PDB.replace("minAvailable: 1", "minAvailable: 2"));
    dir.write("web.yaml", WEB.replace("replicas: 2", "replicas: 3"));
    let report = run_in(&dir, "kubectl scale deploy web --replicas=1", "--seed 1");
    assert_eq!(report["findings"][0]["cause"], "pdb-bypassed");
    assert_contains(&report["findings"][0]["fix"].to_string(), "keep the replicas");
}

#[test]
fn an_impatient_liveness_probe_is_named() {
    let probe = json!({ "httpGet": { "port": 80 }, "periodSeconds": 1, "failureThreshold": 1 });
    assert_eq!(run(&patch_container("livenessProbe", &probe))["findings"][0]["cause"], "probe-restarts");
}

/// `WEB` with a pod for each of three nodes, and a rule for where they run.
fn web_with_rule(rule: &str) -> String {
    let web = WEB.replace("replicas: 2", "replicas: 3");
    let key = match rule {
        "none" => return web,
        "port" => return web.replace("containerPort: 80", "containerPort: 80, hostPort: 80"),
        "host" | "host/revision" => "kubernetes.io/hostname",
        _ => "topology.kubernetes.io/zone",
    };
    let mut term = json!({ "topologyKey": key, "labelSelector": { "matchLabels": { "app": "web" } } });
    if rule.ends_with("/revision") {
        term["matchLabelKeys"] = json!(["pod-template-hash"]);
    }
    let affinity = json!({ "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [term] } });
    format!("{web}      affinity: {affinity}\n")
}

const THREE_NODES: &str = "--seed 1 --set node_pool.workers.count=3";

#[test]
fn a_rule_for_each_revision_admits_a_restart_but_no_fourth_pod() {
    let dir = cluster();
    dir.write("web.yaml", web_with_rule("host/revision"));
    for (change, verdict) in [("rollout restart", "holds"), ("scale --replicas=4", "refuted")] {
        let runbook = format!("kubectl {change} deploy/web\nkubectl rollout status deploy/web --timeout=5m");
        assert_eq!(run_in(&dir, &runbook, THREE_NODES)["verdict"], verdict, "{change}");
    }
}

#[test]
fn old_pods_keep_their_tolerations() {
    let dir = cluster();
    let tolerations = json!([{ "key": "a", "operator": "Exists" }]);
    let taint = "kubectl taint nodes --all a=b:NoExecute\nkubectl taint nodes --all a-";
    let added = run_in(&dir, &(patch_pod(&json!({ "tolerations": tolerations })) + taint), "--seed 1");
    assert_eq!(added["findings"][0]["cause"], "no-execute-taint");
    dir.write("web.yaml", format!("{WEB}      tolerations: {tolerations}\n"));
    for change in [String::new(), patch_pod(&json!({ "tolerations": null }))] {
        assert_eq!(run_in(&dir, &(change + taint), "--seed 1")["verdict"], "holds");
    }
}

#[test]
fn scaling_starts_no_progress_deadline() {
    let dir = cluster();
    dir.write("web.yaml", web_with_rule("host"));
    let runbook = "k scale deploy web --replicas=4\nsleep 15m\nk scale deploy web --replicas=3";
    assert_eq!(run_in(&dir, runbook, THREE_NODES)["verdict"], "holds");
}

#[test]
fn an_eviction_right_after_a_scale_violates_no_pdb() {
    let dir = cluster();
    dir.write("web.yaml", web_with_rule("none"));
    dir.write("rest.yaml", SERVICE_AND_PDB.replace("minAvailable", "maxUnavailable"));
    let runbook = format!("k scale deploy web --replicas=4\n{DRAIN}");
    assert_eq!(run_in(&dir, &runbook, "--seeds 20")["verdict"], "holds");
}

#[test]
fn the_command_after_a_scale_or_a_restart_sees_the_new_pods() {
    let dir = cluster();
    for (change, pods) in [("scale deploy/web --replicas=5", 5), ("rollout restart deploy/web", 3)] {
        let runbook = format!("k {change}\nk wait --for=condition=Ready pod/web-{} --timeout=2m", pods - 1);
        assert_eq!(run_in(&dir, &runbook, "--seeds 10")["verdict"], "holds", "{change}");
    }
}

#[test]
fn a_fix_names_the_setting_that_defeats_the_usual_one() {
    let reboot = "for n in workers-{1..3}; do k drain $n; sleep 60; ssh $n reboot; sleep 5m; k uncordon $n; done";
    let hook = json!({ "preStop": { "sleep": null, "exec": { "command": ["sleep", "10"] } } });
    let containers = json!([{ "name": "main", "lifecycle": hook }]);
    for (pod, work, words) in [
        (json!({ "terminationGracePeriodSeconds": 0, "containers": containers }), DRAIN, "0 skips any hook"),
        (json!({ "tolerations": [{ "operator": "Exists" }] }), reboot, "remove the toleration"),
    ] {
        let report = run(&format!("{}k rollout status deploy/web\n{work}", patch_pod(&pod)));
        assert_contains(&report["findings"][0]["fix"].to_string(), words);
    }
}

#[test]
fn a_daemon_set_without_nodes_is_traced_to_the_taint() {
    let dir = cluster();
    dir.write("web.yaml", WEB.replace("Deployment", "DaemonSet").replace("  replicas: 2\n", ""));
    dir.write("rest.yaml", SERVICE_AND_PDB.split("---").next().expect("the Service"));
    let finding = &run_in(&dir, "kubectl taint node --all a=b:NoExecute\nsleep 60", "--seed 1")["findings"][0];
    assert_eq!([&finding["cause"], &finding["location"]], ["no-eligible-node", "change.sh:1"]);
}

#[test]
fn a_new_spread_over_an_unknown_label_is_a_gap() {
    let rule = json!({ "topologyKey": "rack", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule" });
    let report = run(&patch_pod(&json!({ "topologySpreadConstraints": [rule] })));
    assert_eq!(report["gaps"][0]["id"], "change:default/web:topologyKey");
}

/// A Deployment `db` with one pod, which has a rule of `web_with_rule`.
fn db_with_rule(rule: &str) -> String {
    web_with_rule(rule).replace(": web", ": db").replace("replicas: 3", "replicas: 1")
}

#[test]
fn a_pod_preempts_one_that_is_in_its_way() {
    let dir = cluster();
    dir.write("rest.yaml", SERVICE_AND_PDB.replace("minAvailable: 1", "minAvailable: 3"));
    for rule in ["port", "host"] {
        dir.write("web.yaml", web_with_rule(rule));
        dir.write("db.yaml", db_with_rule(rule) + "      priorityClassName: system-cluster-critical\n");
        let report = run_in(&dir, "k apply -f db.yaml\nk rollout status deploy/db\nk delete deploy db", THREE_NODES);
        assert_eq!(report["upgrade"]["commands"][1]["exit_code"], 0, "{rule}");
        let finding = &report["findings"][0];
        assert_eq!([&finding["workload"], &finding["cause"]], ["web", "preempted"], "{rule}");
    }
}

#[test]
fn an_affinity_to_a_later_deployment_does_not_bind_old_pods() {
    let dir = cluster();
    dir.write("db.yaml", db_with_rule("none"));
    let term = json!({ "topologyKey": "kubernetes.io/hostname", "labelSelector": { "matchLabels": { "app": "db" } } });
    let affinity = json!({ "podAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [term] } });
    let runbook = patch_pod(&json!({ "affinity": affinity })) + "sleep 60\nk apply -f db.yaml";
    assert_eq!(run_in(&dir, &runbook, "--seed 1")["requests"]["lost"], 0);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn the_tutorial_runs_as_written() {
        let page = std::fs::read_to_string(repository_root().join("docs/drain-tutorial.md")).expect("the page");
        let blocks = |language: &str| page.split("```").filter_map(|it| it.strip_prefix(language)).collect::<Vec<_>>();
        let dir = TestDir::with_files(&[("cluster.toml", blocks("toml\n")[0])]);
        let typed = blocks("shell-script\n").join("echo next\n");
        for seed in 1..=5 {
            let transcript = dir.run_with_stdin(&format!("shell cluster.toml --seed {seed}"), &typed).text();
            let steps: Vec<_> = transcript.split("$ echo next").collect();
            let [created, drained, blocked, relaxed, fixed, safe] = steps[..] else { panic!("{transcript}") };
            assert_eq!(lost(created), 0, "{transcript}");
            assert!(lost(drained) > 0, "{transcript}");
            assert_contains(blocked, "global timeout reached");
            assert_eq!(lost(blocked), lost(drained), "{transcript}");
            assert_contains(relaxed, "node/node-2 drained");
            assert!(lost(relaxed) > lost(blocked), "{transcript}");
            assert_contains(safe, "node/node-2 drained");
            assert_eq!(lost(safe), lost(fixed), "{transcript}");
            assert_eq!(transcript.matches("(exit code").count(), 1, "{transcript}");
        }
    }

    #[test]
    fn a_later_command_does_not_change_the_past() {
        let dir = cluster();
        let later = format!("{DRAIN}kubectl apply -f green.yaml\n{}", patch_container("lifecycle", &Value::Null));
        for seed in 1..=10 {
            let flags = format!("--seed {seed}");
            let [short, long] = [DRAIN, &later].map(|it| run_in(&dir, it, &flags)["upgrade"]["commands"].take());
            let [short, long] = [&short, &long].map(|it| it.as_array().expect("commands"));
            assert_eq!(short[..], long[..short.len()], "seed {seed}");
        }
    }

    #[test]
    fn a_harmful_change_is_named_as_the_cause_and_gets_no_patch() {
        let strategy = |strategy: Value| patch("deploy/web", &json!({ "strategy": strategy }));
        let slow = patch_container("readinessProbe", &json!({ "initialDelaySeconds": 40 }));
        for (runbook, cause) in [
            (strategy(json!({ "type": "Recreate", "rollingUpdate": null })) + ROLL, "recreate"),
            (strategy(json!({ "rollingUpdate": { "maxUnavailable": "100%" } })) + &slow, "rollout-too-fast"),
            (patch("pdb/web", &json!({ "minAvailable": 2 })) + DRAIN, "pdb-allows-none"),
            (patch("svc/web", &json!({ "selector": { "app": "typo" } })), "removed"),
            ("kubectl delete deploy web".to_owned(), "removed"),
            ("kubectl delete svc web\nsleep 1\nkubectl apply -f rest.yaml".to_owned(), "removed"),
            ("kubectl set resources deploy web --requests=cpu=900".to_owned(), "rollout-stalled"),
            (
                "kubectl taint nodes --all a=b:NoExecute\nsleep 60\nkubectl taint nodes --all a-".to_owned(),
                "no-execute-taint",
            ),
        ] {
            let finding = &run(&runbook)["findings"][0];
            assert_eq!(finding["cause"], cause, "{runbook}");
            assert_eq!(finding["fix_status"], "untested", "{runbook}");
        }
    }

    #[test]
    fn a_change_that_may_not_work_is_a_gap() {
        for (runbook, field) in [
            (patch_container("readinessProbe", &json!({ "httpGet": { "port": 8080 } })), "probe"),
            (patch_container("envFrom", &json!([{ "configMapRef": { "name": "absent" } }])), "ConfigMap"),
            (patch_container("resources", &json!({ "limits": { "memory": "512m" } })), "memory"),
            (patch_pod(&json!({ "serviceAccountName": "absent" })), "ServiceAccount"),
            (patch_pod(&json!({ "nodeSelector": { "disk": "ssd" } })), "nodeSelector"),
            (patch("svc/web", &json!({ "type": "ExternalName", "externalName": "a.example" })), "selector"),
            (patch("svc/web", &json!({ "ports": [{ "port": 80, "targetPort": 81 }] })), "ports"),
            (ROLL.replace("1.28", "1.281"), "image"),
            (patch_pod(&json!({ "containers": [{ "name": "typo", "image": "nginx:1.28" }] })), "containers"),
            (patch_pod(&json!({ "imagePullSecrets": [{ "name": "absent" }] })), "Secret"),
            (
                patch_pod(&json!({ "imagePullSecrets": [{ "name": "a" }] }))
                    + ROLL
                    + &patch_pod(&json!({ "imagePullSecrets": null })),
                "imagePullSecrets",
            ),
            (patch_container("readinessProbe", &json!({ "httpGet": { "scheme": "HTTPS" } })), "probe-target"),
            (patch_container("readinessProbe", &json!({ "httpGet": { "path": "/typo" } })), "probe-target"),
            (patch_container("command", &json!(["sh", "-c", "exit 1"])), "command"),
            (
                patch_container("resources", &json!({ "requests": { "ephemeral-storage": "50Gi" } })),
                "ephemeral-storage",
            ),
            (patch_container("securityContext", &json!({ "runAsNonRoot": true })), "runAsNonRoot"),
            (patch_container("imagePullPolicy", &json!("Never")), "start"),
        ] {
            let report = run(&runbook);
            assert_eq!(report["verdict"], "undecided", "{runbook}");
            assert_contains(&report.to_string(), &format!("change:default/web:{field}"));
        }
    }

    #[test]
    fn a_change_is_a_gap_only_if_the_rest_of_the_input_may_not_fit_it() {
        let others = "---
{apiVersion: v1, kind: ConfigMap, metadata: {name: env}, data: {known: a}}
---
{apiVersion: v1, kind: Service, metadata: {name: peers}, spec: {clusterIP: None, selector: {app: web}}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny},
 spec: {podSelector: {matchLabels: {tier: closed}}}}
";
        let dir = cluster();
        let service = SERVICE_AND_PDB.replace("ports: [{", "type: NodePort, ports: [{name: a, nodePort: 30080, ");
        dir.write("rest.yaml", service + others);
        let label =
            |key: &str| patch("deploy/web", &json!({ "template": { "metadata": { "labels": { key: "closed" } } } }));
        let mount = |key| {
            patch_pod(&json!({
                "volumes": [{ "name": "a", "configMap": { "name": "env", "items": [{ "key": key, "path": "a" }] } }],
                "containers": [{ "name": "main", "volumeMounts": [{ "name": "a", "mountPath": "/a" }] }],
            }))
        };
        let variable = |key| {
            patch_container(
                "env",
                &json!([{ "name": "A", "valueFrom": { "configMapKeyRef": { "name": "env", "key": key } } }]),
            )
        };
        for (runbook, gap) in [
            (ROLL.to_owned(), None),
            (label("door"), None),
            (label("tier"), Some("web:policy")),
            (variable("known"), None),
            (mount("known"), None),
            (mount("known") + ROLL + &patch_container("volumeMounts", &Value::Null), Some("web:volumeMounts")),
            (mount("other"), Some("web:key")),
            (mount("known") + "kubectl rollout undo deploy/web", None),
            (variable("other"), Some("web:key")),
            (patch("svc/web", &json!({ "ports": [{ "port": 80, "appProtocol": "http" }] })), None),
            (patch("svc/web", &json!({ "ports": [{ "port": 80, "name": "b" }] })), Some("web:ports")),
            (patch("svc/web", &json!({ "ports": [{ "port": 80, "nodePort": 30081 }] })), Some("web:ports")),
            ("kubectl delete svc peers".to_owned(), Some("peers:clusterIP")),
        ] {
            let gaps = run_in(&dir, &runbook, "--seed 1")["gaps"].to_string();
            let id = format!("change:default/{}", gap.unwrap_or_default());
            assert_eq!(gaps.contains(&id), gap.is_some(), "{runbook}: {gaps}");
        }
    }

    #[test]
    fn a_taint_or_label_may_stay_only_if_each_pod_can_be_replaced() {
        let all = "kubectl taint nodes --all a=b:NoSchedule\n";
        let tolerate = patch_pod(&json!({ "tolerations": [{ "key": "a", "operator": "Exists" }] }));
        let select = patch_pod(&json!({ "nodeSelector": { "a": "b" } })) + "kubectl rollout status deploy/web";
        for (runbook, strands) in [
            (all.to_owned(), true),
            (format!("kubectl label nodes --all a=b\n{select}\nkubectl label nodes --all a-"), true),
            (all.replace("--all", "workers-1 workers-2"), false),
            (all.replace("NoSchedule", "PreferNoSchedule"), false),
            (format!("{all}kubectl taint nodes --all a-"), false),
            (format!("{tolerate}{all}"), false),
            (format!("{all}{tolerate}"), false),
        ] {
            let report = run(&runbook);
            assert_eq!(report["verdict"], if strands { "refuted" } else { "holds" }, "{runbook}");
            assert_eq!(report.to_string().contains("could be replaced"), strands, "{runbook}");
        }
    }

    #[test]
    fn a_lack_of_replicas_is_traced_to_the_scale_and_gets_no_patch() {
        let unprotected = SERVICE_AND_PDB.replace("minAvailable: 1", "minAvailable: 0");
        for (rest, count, cause) in [
            (SERVICE_AND_PDB, 0, "scaled-to-zero"),
            (&unprotected, 0, "scaled-to-zero"),
            (SERVICE_AND_PDB, 1, "pdb-allows-none"),
            (&unprotected, 1, "single-replica"),
        ] {
            let dir = cluster();
            dir.write("rest.yaml", rest);
            dir.write("web.yaml", WEB.replace("periodSeconds: 2", "initialDelaySeconds: 30"));
            let runbook = format!("k scale deploy web --replicas={count}\n{DRAIN}k scale deploy web --replicas=2");
            let finding = &run_in(&dir, &runbook, "--seeds 2")["findings"][0];
            assert_eq!([&finding["cause"], &finding["location"]], [cause, "change.sh:1"]);
            dir.run(&format!("advise {INPUT} --runbook change.sh --seeds 2 --patch fixes")).assert_code(1);
            assert!(!dir.join("fixes").exists(), "{cause}");
        }
    }

    #[test]
    fn a_restart_names_the_strategy_that_stops_all_pods() {
        let dir = cluster();
        dir.write("web.yaml", WEB.replace("replicas: 2", "replicas: 2\n  strategy: {type: Recreate}"));
        assert_eq!(run_in(&dir, "kubectl rollout restart deploy/web", "--seeds 2")["findings"][0]["cause"], "recreate");
    }

    #[test]
    fn no_budget_is_advised_against_a_taint() {
        let dir = cluster();
        dir.write("web.yaml", WEB.replace("replicas: 2", "replicas: 1"));
        dir.write("rest.yaml", SERVICE_AND_PDB.split("---").next().expect("the Service"));
        dir.write("change.sh", "kubectl taint nodes --all a=b:NoExecute\nsleep 60\nkubectl taint nodes --all a-");
        dir.run(&format!("advise {INPUT} --runbook change.sh --seeds 2 --patch fixes")).assert_says("NoSchedule");
        assert!(!dir.join("fixes").exists());
    }

    /// Each result is that of a real 1.34 control plane.
    #[test]
    fn old_pods_keep_their_scheduling_rules() {
        let dir = cluster();
        for (old, new, is_stuck) in [
            ("host", "none", true),
            ("zone", "none", true),
            ("none", "host", true),
            ("host", "host/revision", true),
            ("port", "port", true),
            ("none", "port", false),
            ("none", "host/revision", false),
            ("host/revision", "none", false),
            ("zone/revision", "zone/revision", false),
        ] {
            dir.write("web.yaml", web_with_rule(old));
            dir.write("new.yaml", web_with_rule(new).replace("1.27", "1.28"));
            let report = run_in(&dir, "kubectl replace -f new.yaml", THREE_NODES);
            assert_eq!(report["verdict"], if is_stuck { "refuted" } else { "holds" }, "{old} to {new}");
        }
    }

    #[test]
    fn the_next_command_sees_the_first_new_pod() {
        let dir = cluster();
        let runbook = "k set image deploy/web main=nginx:1.28\nk get pod web-2";
        for seed in 1..=10 {
            assert_eq!(run_in(&dir, runbook, &format!("--seed {seed}"))["verdict"], "holds", "{seed}");
        }
    }

    #[test]
    fn a_repelled_pod_waits_for_the_flush_in_some_versions() {
        let dir = cluster();
        dir.write("web.yaml", web_with_rule("host").replace("replicas: 3", "replicas: 2"));
        dir.write("new.yaml", web_with_rule("host/revision").replace("replicas: 3", "replicas: 2"));
        dir.write("change.sh", "k replace -f new.yaml\nk rollout status deploy/web --timeout=3m");
        for (version, code) in [("1.31", 0), ("1.34", 1), ("1.36", 0)] {
            let input = INPUT.replace("1.34", version);
            dir.run(&format!("run {input} --runbook change.sh {THREE_NODES} --accept assumed")).assert_code(code);
        }
    }

    #[test]
    fn pods_may_start_slowly_once_their_pdb_allows_all_that_are_left() {
        let dir = cluster();
        dir.write("web.yaml", WEB.replace("replicas: 2", "replicas: 3"));
        dir.write("rest.yaml", SERVICE_AND_PDB.replace("minAvailable: 1", "maxUnavailable: 2"));
        let drain = DRAIN.replace("done", "sleep 10; done");
        for (count, verdict) in [(2, "refuted"), (3, "holds")] {
            let scale = format!("k scale deploy/web --replicas={count}\n");
            for change in [scale, patch("deploy/web", &json!({ "replicas": count }))] {
                let report = run_in(&dir, &format!("{change}sleep 30\n{drain}"), "--seeds 20");
                assert_eq!(report["verdict"], verdict, "{change}");
            }
        }
    }

    #[test]
    fn old_pods_keep_their_hook_and_new_pods_lack_it() {
        let removal = patch_container("lifecycle", &Value::Null) + "kubectl rollout status deploy/web\n";
        assert_eq!(run(&removal)["verdict"], "holds");
        assert_eq!(run(&(removal.clone() + DRAIN))["findings"][0]["cause"], "no-pre-stop");
        let undone = removal + "kubectl rollout undo deploy/web\n";
        assert_contains(&run(&undone)["findings"][0]["details"].to_string(), "old pods");
    }
}
