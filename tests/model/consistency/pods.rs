//! A pod does not know whether it has clients.

use std::collections::BTreeSet;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rollproof::results::Severity;
use rollproof::{Outcome, Verdict};

use super::{RUNS, assumed, assumed_ids, import, pdb, search, service, sets, workload};
use crate::common::{assert_contains, flow_style_manifest, is_sample, parse};

const PLAIN: &str = "{name: main, image: example.com/worker:1, command: [worker]}";
const BEHIND_SHELL: &str = "{name: main, image: example.com/worker:1, command: [sh, -c, 'worker | tee log']}";
const AFTER_EXEC: &str = "{name: main, image: example.com/worker:1, command: [sh, -c, 'exec worker']}";
const PROBED: &str = "{name: main, image: example.com/worker:1, readinessProbe: {exec: {command: [ready]}}}";
const LOOPING_HELPER: &str = ", {name: sync, image: busybox, command: [sh, -c, 'while true; do sync; done']}";
const SLOW_INIT: &str = "initContainers: [{name: wait, image: busybox, command: [sleep, '40']}],";
const NODES: &str = "[pool.workers]\ncount = 3\n";

fn worker(container: &str, grace_s: u32) -> String {
    workload("Deployment", "worker", 2, &format!("terminationGracePeriodSeconds: {grace_s}, containers: [{container}]"))
}

/// A workload without a Service, and how it is upgraded.
struct Case {
    yaml: String,
    facts: String,
    strategy: &'static str,
    invariant: String,
}

impl Case {
    fn generate(index: u64) -> Case {
        let rng = &mut ChaCha8Rng::seed_from_u64(index);
        let mut pick = |values: &[&'static str]| *values.choose(rng).expect("there are values");
        let kind = pick(&["Deployment", "Deployment", "StatefulSet", "DaemonSet"]);
        let container = [BEHIND_SHELL, PROBED, PLAIN, AFTER_EXEC][index as usize % 4];
        let pod = format!(
            "terminationGracePeriodSeconds: {}, {} containers: [{container}{}]",
            pick(&["1800", "1800", "30", "120"]),
            pick(&["", "", SLOW_INIT]),
            pick(&["", "", LOOPING_HELPER]),
        );
        let rule = pick(&["", "maxUnavailable: 1", "maxUnavailable: 2"]);
        let budget = if rule.is_empty() || kind == "DaemonSet" { String::new() } else { pdb("worker", rule) };
        let task = pick(&["", "", "[workload.'shop/worker']\ntask_time = '1m'\n"]);
        let strategy = pick(&["eks-managed", "eksctl", "aks-rolling", "kubeadm", "gke-surge"]);
        Case {
            yaml: workload(kind, "worker", rng.random_range(2..=4), &pod) + &budget,
            facts: format!("{NODES}{task}"),
            strategy,
            invariant: format!(
                "invariant.up={{measure='unavailable-pods',of='worker',max={}}}",
                rng.random_range(1..=2)
            ),
        }
    }

    /// The ids of the blockers, killed tasks and violated invariants.
    fn harm_to_pods(&self, service: &str) -> BTreeSet<String> {
        let scenario = import(&format!("{}{service}", self.yaml), &self.facts, self.strategy, &[&self.invariant]);
        let findings = search(&scenario, RUNS).findings.into_iter();
        findings.filter(|it| matches!(it.severity, Severity::Blocks | Severity::Violation)).map(|it| it.id).collect()
    }
}

fn on_eks(yaml: &str, facts: &str) -> Outcome {
    search(&import(yaml, facts, "eks-managed", &[]), 1)
}

#[test]
fn a_shell_that_outlasts_the_drain_blocks_it_and_is_named() {
    let outcome = on_eks(&worker(BEHIND_SHELL, 1800), "");
    let finding = &outcome.findings[0];
    assert_eq!(finding.id, "blocks:shop/worker");
    assert_contains(finding.details.as_deref().unwrap(), "ignores SIGTERM");
    assert_contains(&finding.fix, "`exec`");
    assert_contains(&finding.fix, "terminationGracePeriodSeconds below 15m");
    assert_eq!(on_eks(&worker(AFTER_EXEC, 1800), "").verdict, Verdict::Holds);
}

#[test]
fn a_grace_period_beyond_the_tools_limit_is_an_assumption_until_the_task_is_stated() {
    let long = on_eks(&worker(PLAIN, 3600), "");
    assert_eq!(long.verdict, Verdict::Holds);
    assert_eq!(assumed_ids(&long), ["task-time"]);
    assert_contains(&assumed(&long.caveats)[0], "task_time");
    assert_eq!(assumed_ids(&on_eks(&worker(PLAIN, 900), "")), ["task-time"]);
    assert!(assumed_ids(&on_eks(&worker(PLAIN, 600), "")).is_empty());
    for fact in ["task_time = '1m'", "on_sigterm = 'exit'"] {
        let stated = on_eks(&worker(PLAIN, 3600), &format!("[workload.'shop/worker']\n{fact}"));
        assert!(!assumed_ids(&stated).contains(&"task-time"), "{fact}");
    }
}

#[test]
fn a_pod_may_start_as_slowly_as_its_startup_probe_allows() {
    for (failures, expected) in [(270, &["start-up"][..]), (12, &[])] {
        let probe = format!("startupProbe: {{exec: {{command: [up]}}, failureThreshold: {failures}}}");
        let pod = format!("containers: [{{name: main, image: example.com/model:1, {probe}}}]");
        let yaml = workload("Deployment", "model", 4, &pod) + &pdb("model", "maxUnavailable: 1");
        let outcome = on_eks(&yaml, NODES);
        assert_eq!(outcome.verdict, Verdict::Holds);
        assert_eq!(assumed_ids(&outcome), expected);
    }
}

#[test]
fn an_imported_file_that_does_not_say_how_a_worker_stops_has_a_gap() {
    let text = "schema = 1\ncluster.version = { from = '1.34', to = '1.35' }\nstrategy.name = 'eks-managed'\n\
        node_pool = [{ name = 'workers', count = 3 }]\nassumed.node-count = [{ count = 3, of = ['workers'] }]\n\
        app.worker = { object = 'Deployment shop/worker', task_time = '10s' }";
    assert_eq!(parse("old.toml", text, &[]).gaps[0].id, "field:shop/worker:command");
    assert!(parse("old.toml", text, &["app.worker.on_sigterm=drain"]).gaps.is_empty());
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_service_changes_no_blocker_killed_task_or_invariant() {
        let mut harmed = 0;
        let mut changed = Vec::new();
        for index in sets(6) {
            let case = Case::generate(index);
            let alone = case.harm_to_pods("");
            let served = case.harm_to_pods(&service("worker"));
            harmed += u32::from(!alone.is_empty());
            changed.extend((alone != served).then(|| format!("set {index}: {alone:?}, but with a Service {served:?}")));
        }
        assert!(changed.is_empty(), "{changed:#?}");
        assert!(harmed > 0 || is_sample());
    }

    #[test]
    fn a_bare_pod_completes_unless_it_always_restarts() {
        for (policy, verdict) in
            [("Never", Verdict::Holds), ("OnFailure", Verdict::Holds), ("Always", Verdict::Refuted)]
        {
            let spec = format!("spec: {{restartPolicy: {policy}, containers: [{PLAIN}]}}");
            let pod = flow_style_manifest("v1", "Pod", "name: build, namespace: shop, labels: {app: build}", &spec);
            let outcome =
                on_eks(&(pod + &pdb("build", "minAvailable: 1")), "[workload.'shop/build']\ntask_time = '5m'");
            assert_eq!(outcome.verdict, verdict, "{policy}: {:#?}", outcome.findings);
        }
    }
}
