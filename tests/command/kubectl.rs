//! Tests the simulated kubectl commands that inspect and scale a cluster.

use rollproof::{Outcome, Verdict};

use crate::common::{self, TestDir, assert_contains, client_pool_toml};
use crate::harness::{CommandOutput, collapse_whitespace};

const CLUSTER: &str = r#"
schema = 1
cluster.version = { from = "1.34.0", to = "1.34.0" }
strategy.name = "none"

[[node_pool]]
name = "workers"
count = 3
cpu = 2000

[app.web]
replicas = 4
cpu = 500
readiness = { period = "2s" }
pre_stop = "10s"
grace = "60s"
on_sigterm = "drain"
pdb = { max_unavailable = 1 }
traffic.users = { from = "pool:clients", connections = "new", rps = 50 }

[app.db]
kind = "StatefulSet"
replicas = 2
cpu = 100
pdb = { min_available = 1 }
"#;

fn cluster() -> String {
    format!("{CLUSTER}{}", client_pool_toml(1))
}

fn shell(typed: &str) -> CommandOutput {
    TestDir::with_files(&[("c.toml", &cluster())]).run_with_stdin("shell c.toml", format!("{typed}\n"))
}

/// What the last of the `typed` commands prints, with single spaces.
fn last_output(typed: &str) -> String {
    let stdout = shell(typed).assert_code(0).stdout;
    let (_, last) = stdout.rsplit_once("\n$ ").expect("the shell echoes piped commands");
    let lines: Vec<&str> = last.lines().skip(1).filter(|line| !line.starts_with("[time")).collect();
    collapse_whitespace(&lines.join(" "))
}

fn run(overrides: &[&str], runbook: &str) -> Outcome {
    let scenario = common::parse("c.toml", &cluster(), overrides).with_runbook("r.sh", runbook);
    common::run(&scenario.expect("the runbook is valid"), 1)
}

#[track_caller]
fn assert_refuted(outcome: &Outcome, message: &str) {
    assert_eq!(outcome.verdict, Verdict::Refuted);
    assert!(outcome.reasons.iter().any(|reason| reason.message.contains(message)), "{:#?}", outcome.reasons);
}

#[test]
fn services_and_endpoints_have_kubectls_columns_and_no_invented_values() {
    let services = "NAME TYPE CLUSTER-IP EXTERNAL-IP PORT(S) AGE web ClusterIP <unknown> <none> <unknown> <unknown>";
    assert_eq!(last_output("k get svc"), services);
    assert_eq!(last_output("k get ep web"), "NAME ENDPOINTS AGE web web-0,web-1,web-2 + 1 more... <unknown>");
    assert_contains(
        &last_output("k delete pod web-0 --wait=false\nsleep 1\nk get ep"),
        "web web-1,web-2,web-3 <unknown>",
    );
    let all = last_output("k get all");
    for row in ["pod/web-0 1/1", "service/web ClusterIP", "deployment.apps/web 4/4", "statefulset.apps/db 2/2"] {
        assert_contains(&all, row);
    }
}

#[test]
fn a_field_selector_filters_and_an_unsupported_field_lists_the_others() {
    let cordoned = last_output("k cordon workers-2\nk get no -o name --field-selector spec.unschedulable=true");
    assert_eq!(cordoned, "node/workers-2");
    let pods = last_output("k get po -o wide --field-selector spec.nodeName==workers-1,status.phase!=Pending");
    assert!(pods.contains("workers-1") && !pods.contains("workers-2"), "{pods}");
    shell("k get po --field-selector status.podIP=x").assert_error(2, "metadata.namespace, spec.nodeName");
    shell("k get all --field-selector spec.nodeName=x").assert_error(2, "the service field");
    shell("k get po --field-selector Running").assert_error(2, "FIELD=VALUE");
}

#[test]
fn events_and_describe_follow_a_pod_from_scheduling_to_its_end() {
    assert_eq!(last_output("k get events"), "No resources found in default namespace.");
    let events = last_output("k delete pod web-0\nk get events --sort-by=.lastTimestamp");
    assert!(events.starts_with("LAST SEEN TYPE REASON OBJECT MESSAGE"), "{events}");
    let place = |text: &str| events.find(text).unwrap_or_else(|| panic!("no {text} in {events}"));
    assert!(place("Killing pod/web-0") < place("Scheduled pod/web-4") && place("Killing") < place("Sigterm pod/web-0"));
    let pod = last_output("k delete pod web-0\nk describe pod web-4");
    assert!(pod.contains("Successfully assigned default/web-4") && !pod.contains("Killing"), "{pod}");
    let node = last_output("k drain workers-1\nk describe node workers-1");
    for part in ["node.kubernetes.io/unschedulable:NoSchedule", "(0 in total)", "cpu 0m (0%)", "NodeNotSchedulable"] {
        assert_contains(&node, part);
    }
}

#[test]
fn reading_the_cluster_changes_nothing() {
    let with = |command: &str| run(&[], &format!("kubectl delete pod web-0\n{command}\nkubectl delete pod web-1\n"));
    let expected = with("kubectl version");
    for command in ["kubectl get events", "kubectl get all", "kubectl describe no", "k describe po gone || true"] {
        let outcome = with(command);
        assert_eq!((&outcome.digest, outcome.verdict), (&expected.digest, Verdict::Holds), "{command}");
    }
}

#[test]
fn a_drain_is_judged_by_the_replica_count_of_the_moment() {
    let drain = "sleep 1m\nkubectl drain workers-1\nkubectl uncordon workers-1\n";
    for replicas in [2, 6] {
        let outcome = run(&[], &format!("kubectl scale deployment web --replicas={replicas}\n{drain}"));
        assert_eq!((outcome.verdict, outcome.pdb_violations), (Verdict::Holds, 0), "{:#?}", outcome.reasons);
    }
    let deleted = run(&[], "kubectl scale deployment web --replicas=8\nsleep 1m\nkubectl delete pod web-0 web-1\n");
    assert_eq!(deleted.pdb_violations, 1);
}

#[test]
fn scaling_to_zero_loses_the_requests_even_if_the_runbook_scales_up_again() {
    let outcome = run(&[], "k scale deploy web --replicas=0\nsleep 2m\nk scale deploy web --replicas=4\n");
    assert!(outcome.verdict == Verdict::Refuted && outcome.requests.lost > 5_000, "{:#?}", outcome.requests);
    let last = run(&[], "k scale deploy web --replicas=0\n");
    assert_refuted(&last, "web is still scaled to zero");
    assert!(last.requests.lost > 0);
}

#[test]
fn the_finding_for_scaling_to_zero_blames_that_command() {
    let dir = TestDir::with_files(&[("c.toml", &cluster()), ("r.sh", "k scale deploy web --replicas=0\n")]);
    dir.run("run c.toml --runbook r.sh --seed 1").assert_code(1).assert_says("Fix: do not scale the workload to zero");
}

#[test]
fn scaling_a_workload_without_clients_to_zero_does_not_hold() {
    assert_refuted(&run(&[], "k scale sts db --replicas=0\n"), "db is still scaled to zero");
    let restored = run(&[], "k scale sts db --replicas=0\nsleep 2m\nk scale sts db --replicas=2\n");
    assert_refuted(&restored, "PodDisruptionBudget");
}

#[test]
fn scaling_down_as_the_last_command_still_shows_the_requests_that_it_costs() {
    let is_lossy = |overrides: &[&str]| {
        assert_eq!(run(overrides, "sleep 10m\n").verdict, Verdict::Holds);
        let outcome = run(overrides, "k scale deploy web --replicas=1\n");
        outcome.verdict == Verdict::Refuted && outcome.requests.exposed_s > 0.0
    };
    assert!(is_lossy(&["app.web.pre_stop=0s"]));
    assert!(is_lossy(&["app.web.concurrency=8", "app.web.latency=300ms"]));
    let late_sigkill =
        ["app.web.on_sigterm=ignore", "app.web.grace=20m", "app.web.traffic.users.connections=kept-alive"];
    assert!(is_lossy(&late_sigkill));
}

#[test]
fn pods_that_do_not_fit_after_scaling_up_are_pending_and_refute() {
    assert_refuted(&run(&[], "k scale deploy web --replicas=30\n"), "of 30 pods ready");
    let events = last_output("k scale deploy web --replicas=30\nsleep 1m\nk get ev --field-selector type=Warning");
    assert_contains(&events, "with insufficient cpu");
}

#[test]
fn an_etcd_restore_takes_back_a_scale_down() {
    let runbook = "ssh master-1 etcdctl snapshot save s\nk scale deploy web --replicas=2\nsleep 2m\n\
                   ssh master-1 etcdctl snapshot restore s\nsleep 10m\nk get deploy web\n";
    let outcome = run(&[], runbook);
    assert_contains(&outcome.upgrade.commands.last().unwrap().output, "4/4");
}

#[test]
fn an_excused_change_to_an_unknown_object_is_a_gap() {
    for (commands, gaps) in [
        ("kubectl set image deploy/wbe main=app:2", 1),
        ("kubectl delete pdb wbe", 1),
        ("kubectl delete pdb wbe --ignore-not-found", 0),
        ("kubectl create pdb a --selector=a=b --min-available=0\nkubectl delete pdb a\nkubectl delete pdb a", 0),
    ] {
        let scenario = common::parse("c.toml", &cluster(), &[]).with_runbook("r.sh", &format!("{commands} || true\n"));
        let outcome = scenario.unwrap().run(1).unwrap();
        assert_eq!(outcome.caveats.gaps.len(), gaps, "{commands}: {:?}", outcome.caveats.gaps);
    }
}

#[test]
fn scaling_that_is_not_simulated_cannot_be_ignored() {
    for (overrides, scale, reason) in [
        (
            &["app.web.hpa={ min = 4, max = 8, target_cpu = \"80%\", cpu_time = \"5ms\" }"][..],
            "deploy web --replicas=5",
            "its autoscaler",
        ),
        (&["app.web.traffic.users.from=app:db"], "sts db --replicas=0", "its pods are clients"),
        (&["app.db.volume={ attach = \"1s\" }"], "sts db --replicas=3", "new volumes"),
        (&[], "deploy web --replicas=2000000000", "too many pods"),
        (&[], "deploy wbe --replicas=2", "was not tested"),
    ] {
        let scenario = common::parse("c.toml", &cluster(), overrides);
        let scenario = scenario.with_runbook("r.sh", &format!("kubectl scale {scale} || true\n")).unwrap();
        let outcome = scenario.run(1).unwrap();
        assert_ne!(outcome.verdict, Verdict::Holds);
        assert_contains(&format!("{:?} {:?}", outcome.reasons, outcome.caveats.gaps), reason);
    }
    shell("k scale deploy web --replicas=-1").assert_error(2, "needs a replica count");
    shell("k scale ds web --replicas=1").assert_error(2, "is not supported");
}

#[test]
fn kops_lists_instance_groups_and_etcdctl_shows_the_leader() {
    assert_contains(&last_output("kops get ig"), "workers Node <unknown> 3 3 <unknown>");
    let status = last_output("ssh master-1 etcdctl endpoint status --cluster");
    assert_eq!((status.matches(":2379").count(), status.matches("true, false").count()), (3, 1), "{status}");
}

#[test]
fn a_selector_leaves_out_the_other_nodes_and_static_pods() {
    assert_eq!(last_output("kubectl get nodes -o name -l kubernetes.io/hostname=workers-2"), "node/workers-2");
    assert_eq!(last_output("kubectl get nodes -l kubernetes.io/hostname=absent"), "No resources found");
    let etcd = last_output("kubectl get pods -n kube-system -o name -l component=etcd");
    assert!(etcd.split(' ').all(|name| name.starts_with("pod/etcd-master-")), "{etcd}");
}

#[test]
fn a_static_pod_can_be_awaited_and_goes_on_if_its_mirror_pod_is_deleted() {
    assert_contains(
        &last_output("kubectl -n kube-system wait --for=condition=Ready pod/etcd-master-1"),
        "condition met",
    );
    let deleted = "kubectl -n kube-system delete pod etcd-master-1\nkubectl -n kube-system get pod etcd-master-1";
    assert_contains(&last_output(deleted), "Running");
    shell("kubectl -n kube-system delete pod -l component=etcd").assert_says("`mv` the manifest");
}

#[test]
fn an_old_kubeadm_names_the_newer_release() {
    let output = TestDir::new().run_with_stdin("shell book-ch18", "ssh master-1 kubeadm upgrade plan\n");
    output.assert_says("remote version is much newer: v1.15.7");
}

#[test]
fn an_earlier_snapshot_can_be_restored() {
    let save = |file: &str| format!("ssh master-1 etcdctl snapshot save {file}\nsleep 5m");
    let typed = format!("{}\nkubectl cordon workers-1\n{}", save("old.db"), save("new.db"));
    let nodes = |file: &str| {
        last_output(&format!("{typed}\nssh master-1 etcdutl snapshot restore {file}\nsleep 2m\nkubectl get nodes"))
    };
    assert_eq!(["old.db", "new.db"].map(|file| nodes(file).contains("SchedulingDisabled")), [false, true]);
}

#[test]
fn a_refused_step_of_a_walkthrough_says_what_to_do_instead() {
    for (command, advice) in [
        ("kubectl get all -A -o yaml > all.yaml", "`etcdctl snapshot save` makes a backup"),
        ("ssh master-1 vim /etc/hosts", "only /etc/kubernetes/manifests/etcd.yaml"),
        ("ssh master-1 shutdown -h now", "write `shutdown -r now`"),
        ("terraform apply", "`kops update cluster --yes`"),
    ] {
        let output = shell(command).assert_code(2).assert_says(advice).text();
        assert_eq!(output.matches("error: ").count(), 1, "{output}");
    }
}

#[test]
fn the_labels_of_nodes_in_the_input_select_them_in_the_shell_and_in_a_runbook() {
    let node = |name: &str, disk: &str| {
        format!(
            "---\napiVersion: v1\nkind: Node\nmetadata: {{name: {name}, labels: {{disk: {disk}, kubernetes.io/hostname: {name}}}}}\n\
             status: {{allocatable: {{cpu: '4', memory: 8Gi}}, nodeInfo: {{kubeletVersion: v1.34.1}}}}\n"
        )
    };
    let nodes = [node("a", "ssd"), node("b", "hdd"), node("c", "hdd")].concat();
    let home = TestDir::with_files(&[("nodes.yaml", &nodes), ("get.sh", "kubectl get nodes -l disk=ssd\n")]);
    for selector in ["disk=ssd", "kubernetes.io/hostname=a"] {
        let output = home.run_with_stdin("shell nodes.yaml", format!("kubectl get nodes -o name -l {selector}\n"));
        assert!(output.stdout.contains("node/a") && !output.stdout.contains("node/b"), "{}", output.text());
    }
    let result = home.run("run nodes.yaml --runbook get.sh --seed 1 --no-out -o json").json();
    assert_eq!(result["upgrade"]["commands"][0]["exit_code"], 0, "{}", result["upgrade"]);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn scaling_changes_the_pods_the_endpoints_and_the_pdb() {
        for (replicas, endpoints) in [(2, " <unknown>"), (6, "+ 3 more...")] {
            let after =
                |command| last_output(&format!("k scale deploy web --replicas={replicas}\nsleep 2m\n{command}"));
            assert_eq!(after("k get pods -l app=web -o name").matches("pod/").count(), replicas);
            assert_contains(&after("k get ep"), endpoints);
            let status =
                format!("Allowed disruptions: 1 Current: {replicas} Desired: {} Total: {replicas}", replicas - 1);
            assert_contains(&after("k describe pdb web"), &status);
        }
        let stateful = "k scale sts/db --replicas=4\nk rollout status sts/db\nk scale sts/db --replicas=3\nsleep 2m";
        assert_eq!(last_output(&format!("{stateful}\nk get po -l app=db -o name")), "pod/db-0 pod/db-1 pod/db-2");
    }

    #[test]
    fn a_well_known_command_that_is_not_simulated_names_an_alternative() {
        for (command, alternative) in [
            ("k edit node workers-1", "`kubectl label`"),
            ("kubectl logs web-0", "`kubectl get events`"),
            ("kubectl top nodes", "`kubectl describe node`"),
            ("kubectl drain workers-1 --pod-selector=app=web", "--field-selector"),
            ("kops get cluster", "`kops get ig`"),
            ("kops version", "strategy.kops"),
            ("scp master-1:backup.db .", "`etcdctl snapshot status`"),
        ] {
            shell(command).assert_code(2).assert_says(alternative);
        }
        // These are harmless, so they succeed.
        shell("kubectl cluster-info").assert_code(0).assert_says("kube-system");
        shell("ssh master-1 systemctl status kubelet").assert_code(0).assert_says("not simulated");
    }

    #[test]
    fn every_listed_object_is_found_by_its_name_and_by_its_labels() {
        for kind in ["nodes", "pods", "deployments", "statefulsets", "pdb", "services", "endpoints"] {
            let listing = shell(&format!("kubectl get {kind} -A --show-labels --no-headers")).stdout;
            let rows =
                listing.lines().skip_while(|line| !line.starts_with("$ ")).skip(1).filter(|it| !it.starts_with('['));
            let mut lookups = Vec::new();
            for row in rows.map(|row| row.split_whitespace().collect::<Vec<_>>()) {
                let (namespace, name) = if kind == "nodes" { ("default", row[0]) } else { (row[0], row[1]) };
                let labels = row.last().expect("a column of labels");
                lookups.push(format!("kubectl -n {namespace} get {kind} {name} | grep {name}"));
                lookups.push(format!("kubectl -n {namespace} describe {kind} {name} | grep {name}"));
                lookups.push(format!("kubectl -n {namespace} get {kind} -l {labels} | grep {name}"));
            }
            let output = shell(&lookups.join("\n")).assert_code(0).stdout;
            assert!(!lookups.is_empty() && !output.contains("exit code"), "{output}");
        }
    }
}
