//! Tests the commands that public drain and PDB walkthroughs use.

use crate::common::{TestDir, assert_contains};
use crate::harness::collapse_whitespace;

const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: 'nginx:1'}]
      volumes: [{name: cache, emptyDir: {}}]
";

/// Types each line that starts with `$`, and expects the other lines in the answers.
#[track_caller]
fn check(script: &str) {
    let (commands, answers): (Vec<_>, Vec<_>) = script.lines().map(str::trim).partition(|line| line.starts_with('$'));
    let dir = TestDir::with_files(&[("web.yaml", WEB)]);
    let output = dir.run_with_stdin("shell web.yaml --from 1.34.0", commands.join("\n").replace("$ ", "")).text();
    let printed: Vec<_> = output.lines().filter(|line| !line.starts_with('$')).collect();
    let printed = collapse_whitespace(&printed.join("\n"));
    for answer in answers {
        assert_contains(&printed, answer);
    }
}

#[test]
fn the_shell_records_the_value_of_a_substitution() {
    let script = r#"
        $ POD=$(kubectl get pods -o jsonpath='{.items[0].metadata.name}'); echo "<$POD>"
        <web-0>
        $ for pod in $(kubectl get pods -o name | sort -r); do echo "<$pod>"; done
        <pod/web-1>
        $ echo "<$(kubectl get pods -n empty)>"
        <>
        $ echo "<$(k get $(k get deploy -o name) -o jsonpath='{.spec.replicas}' 2>/dev/null)>"
        <2>
        $ echo $(kubectl get pod nope)
        the substitution failed
        $ sleep 1 && echo $(kubectl get pods)
        on a line of its own
        $ NODES=$(kubectl get nodes -o name)
        $ history
        POD=$(echo 'web-0')
        NODES=$(kubectl get nodes -o name)"#;
    check(script);
}

#[test]
fn the_context_gives_the_namespace_unless_a_flag_or_manifest_does() {
    let script = r#"
        $ kubectl create namespace shop
        $ kubectl config set-context --current --namespace shop
        $ kubectl apply -f web.yaml
        deployment.apps/web created
        $ kubectl scale deploy web --replicas=1
        $ kubectl get deploy web -o jsonpath='{.metadata.namespace}:{.spec.replicas}'
        shop:1
        $ kubectl get deploy web -n default -o yaml | kubectl replace -f -
        deployment.apps/web replaced
        $ kubectl config set-context --current --namespace other
        $ undo
        $ kubectl get pdb
        No resources found in shop namespace"#;
    check(script);
}

#[test]
fn a_saved_pdb_can_be_restored_but_conflicts_with_a_changed_one() {
    let script = r#"
        $ kubectl create pdb web --selector=app=web --min-available=2
        $ kubectl get pdb -A -o yaml > pdb.yaml
        $ kubectl patch pdb web -p '{"spec":{"minAvailable":0}}'
        $ kubectl apply -f pdb.yaml
        the object has been modified
        $ kubectl delete pdb web
        $ kubectl apply -f pdb.yaml
        $ kubectl get pdb web -o jsonpath='<{.spec.minAvailable}>'
        <2>"#;
    check(script);
}

#[test]
fn a_dry_run_applies_the_drain_filters_and_changes_nothing() {
    let script = r#"
        $ NODE=$(kubectl get pod web-0 -o jsonpath='{.spec.nodeName}')
        $ kubectl drain --dry-run $NODE
        cannot delete Pods with local storage
        $ kubectl drain $NODE --dry-run=client --delete-emptydir-data=True
        evicting pod default/web-0 (dry run)
        $ kubectl patch node $NODE -p '{"spec":{"unschedulable":false}}'
        patched (no change)"#;
    check(script);
}

#[test]
fn a_node_can_be_emptied_without_a_drain() {
    let script = r#"
        $ NODE=$(kubectl get pod web-0 -o jsonpath='{.spec.nodeName}')
        $ kubectl patch node $NODE -p '{"spec":{"unschedulable":true}}'
        $ kubectl get nodes | awk '{print $2}' | sort | uniq -c
        1 Ready,SchedulingDisabled
        $ kubectl delete pods --field-selector=spec.nodeName=$NODE --now
        $ kubectl get pods -o jsonpath='<{.items[*].metadata.name}>'
        <web-1 web-2>"#;
    check(script);
}

#[test]
fn help_selectors_and_revisions_are_shown() {
    let script = r#"
        $ kubectl drain --help | more
        [--ignore-daemonsets]
        $ k create pdb -h | grep pdb
        --min-available=N
        $ kubectl expose deploy web --port=80 --selector=app=old
        $ kubectl set selector svc web app=web
        service/web selector updated
        $ kubectl set image deploy/web web=nginx:2
        $ kubectl rollout history deploy/web --revision=1
        Image: nginx:1"#;
    check(script);
}

#[test]
fn new_pods_start_before_the_next_line_but_not_before_the_next_command() {
    let script = r#"
        $ kubectl create deployment one --image=nginx
        $ kubectl get deployment one
        one 1/1
        $ history
        # the cluster settles
        $ kubectl create pdb two --selector=app=two --min-available=3
        $ kubectl create deployment two --image=nginx --replicas=3; sleep 0.3
        $ kubectl drain workers-1 --delete-emptydir-data
        a pod that has not started yet"#;
    check(script);
}

#[test]
fn a_drain_lists_each_node_that_failed_and_a_handler_prints() {
    let script = r#"
        $ kubectl scale deployment web --replicas=9; sleep 30
        $ kubectl drain workers-1 workers-2 || echo "<stuck>"
        to be drained: workers-1 workers-2 cannot delete
        <stuck>"#;
    check(script);
}

#[test]
fn pods_have_their_columns_where_kubectl_has_them() {
    let script = "
        $ NODE=$(kubectl get pod web-0 -o wide --no-headers | awk '{print $7}')
        $ kubectl get pod web-0
        RESTARTS AGE web-0 1/1 Running 0
        $ ssh $NODE reboot
        $ sleep 4m
        $ kubectl get pod web-0 | awk '{print $4}'
        RESTARTS <unknown>";
    check(script);
}
