//! Tests how the simulated kubectl reads objects: output formats, selectors, watches and waits.

use crate::common::{TestDir, assert_contains};
use crate::harness::{CommandOutput, collapse_whitespace};

const MANIFESTS: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {team: shop}, annotations: {a.b/c: 'yes'}}
spec:
  replicas: 2
  selector: {matchLabels: {tier: front}}
  template:
    metadata: {labels: {tier: front}}
    spec:
      containers:
      - name: nginx
        image: nginx:1.26
        readinessProbe: {tcpSocket: {port: 8080}, initialDelaySeconds: 40}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: guard}
spec: {minAvailable: 2, selector: {matchLabels: {tier: front}}}
---
apiVersion: v1
kind: Service
metadata: {name: door}
spec: {type: NodePort, selector: {tier: front}, ports: [{port: 80, targetPort: 8080}]}
";

fn shell(typed: &str) -> CommandOutput {
    TestDir::with_files(&[("web.yaml", MANIFESTS)]).run_with_stdin("shell web.yaml", format!("{typed}\n"))
}

/// What the last of the `typed` commands prints, with single spaces.
fn answer(typed: &str) -> String {
    let stdout = shell(typed).stdout;
    let (_, last) = stdout.rsplit_once("\n$ ").expect("the shell echoes piped commands");
    let pause_lines = if last.contains("the shell first waited") { 2 } else { 0 };
    let lines: Vec<&str> = last.lines().skip(1 + pause_lines).take_while(|line| !line.starts_with("[time")).collect();
    collapse_whitespace(&lines.join(" "))
}

#[test]
fn paths_and_selectors_read_the_stored_object_and_its_simulated_status() {
    for (typed, expected) in [
        ("k get deploy web -o jsonpath='{.status.readyReplicas}/{.status.unavailableReplicas}/'", "2//"),
        ("k get deploy web -o jsonpath='{.status.conditions[?(@.type==\"Available\")].status}'", "True"),
        ("k get deploy web -o jsonpath='{.metadata.annotations.a\\.b/c}'", "yes"),
        ("k get deploy/web pdb/guard -o jsonpath='{range .items[*]}{.apiVersion};{end}'", "apps/v1;policy/v1;"),
        ("k get pdb -o custom-columns=A:status.disruptionsAllowed,B:.spec.maxUnavailable", "A B 0 <none>"),
        ("k get svc -o custom-columns=S:.spec.selector", "S map[tier:front]"),
        ("k get po -o jsonpath='{.items[-1].spec.containers[*].image}'", "nginx:1.26"),
        ("k get po -l 'tier in (front,back)' -o jsonpath='{..metadata.name}'", "web-0 web-1"),
        ("k get po -l tier=back", "No resources found in default namespace."),
        ("k get deploy,pdb -l app=web -o name", "deployment.apps/web poddisruptionbudget.policy/guard"),
        ("k get deploy -o wide --show-labels --no-headers", "web 2/2 2 2 nginx nginx:1.26 tier=front team=shop"),
        ("k get svc --no-headers", "door NodePort <unknown> <none> 80:<unknown>/TCP <unknown>"),
        ("k get ep --no-headers", "door web-0,web-1 <unknown>"),
        ("k get deploy gone --ignore-not-found -o yaml", ""),
        ("k scale deploy -l team=shop --replicas=3\nk get deploy web -o jsonpath='{.spec.replicas}'", "3"),
        ("k cordon workers-1\nk get no --sort-by=.spec.unschedulable -o name | tail -n 1", "node/workers-1"),
    ] {
        assert_eq!(answer(typed), expected, "{typed}");
    }
}

#[test]
fn a_field_that_is_not_simulated_is_refused() {
    for (typed, expected) in [
        ("k get deploy web -o jsonpath='{.metadata.uid}'", "not simulated"),
        ("k get po -o custom-columns=IP:.status.podIP", "not simulated"),
        ("k get po -o jsonpath='{.items[?(@.status.podIP)].kind}'", "not simulated"),
        ("k get po -o jsonpath='{..podIP}'", "not simulated"),
        ("k get po --sort-by=.status.startTime", "not simulated"),
        ("k get po -l pod-template-hash", "not known"),
        ("k get svc door -o jsonpath='{.spec.ports}'", "only a part"),
        ("k get no -o jsonpath='{.items[*].status.conditions[?(@.type==\"DiskPressure\")].status}'", "not simulated"),
        ("k wait svc/door --for=jsonpath='{.spec.clusterIP}'", "not simulated"),
        (
            "k set image deploy/web nginx=nginx:2\nsleep 1\nk get po web-0 -o jsonpath='{.spec.containers}'",
            "not simulated",
        ),
    ] {
        assert_contains(&answer(typed), expected);
    }
}

#[test]
fn manifests_and_descriptions_show_the_input() {
    for (typed, expected) in [
        ("k get deploy web -o yaml", "a.b/c: \"yes\""),
        ("k get pdb -o json", "\"minAvailable\": 2"),
        ("k describe deploy web", "Labels: team=shop Selector: tier=front"),
        ("k describe po web-0", "Image: nginx:1.26"),
        ("k get ns", "default Active"),
    ] {
        assert_contains(&answer(typed), expected);
    }
}

#[test]
fn watches_and_waits_outlast_a_slow_start() {
    for (typed, expected) in [
        ("k scale deploy web --replicas=3\nk get po -w", "web-2 1/1"),
        ("k scale deploy web --replicas=3\nk get pdb -w", "guard 2 N/A 0 guard 2 N/A 1 (rollproof stopped the watch"),
        ("k scale deploy web --replicas=3\nk get po -w --request-timeout=9s", "pod web-2 is not Ready"),
        (
            "k delete po web-0\nk wait deploy/web --for=jsonpath='{.status.readyReplicas}'=2 --timeout=5m",
            "condition met",
        ),
        ("k cordon -l kubernetes.io/hostname\nk scale deploy web --replicas=3\nk get po -w", "nothing changed"),
        ("k wait deploy/web --for=delete", "timed out"),
    ] {
        assert_contains(&answer(typed), expected);
    }
}

#[test]
fn a_deleted_object_is_not_found() {
    for (typed, expected) in [
        ("k delete deploy web\nk rollout status deploy/web", "(NotFound)"),
        ("k delete pdb guard\nk describe pdb guard", "(NotFound)"),
        ("k delete svc door\nk get ep door", "(NotFound)"),
    ] {
        assert_contains(&answer(typed), expected);
    }
}

#[test]
fn a_malformed_or_explosive_template_is_an_error() {
    for template in ["{.spec", "{end}", "{.a[}", "{.a[::0]}", &"{range .a}".repeat(9), &"x".repeat(5000)] {
        shell(&format!("k get po -o jsonpath='{template}'")).assert_error(2, "error parsing jsonpath");
    }
    let doubling = format!("['items'{}][0{}]", ",'items'".repeat(150), ",0".repeat(500));
    let typed = format!("k get po -o jsonpath=\"{{{doubling}['kind'{}]}}\"", ",'kind'".repeat(150));
    assert_contains(&answer(&typed), "selects too much");
}
