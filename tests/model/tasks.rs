//! Long tasks, Jobs that complete, and shutdowns that a tool cuts short.

use rollproof::{AdviseOptions, Finding, ImportOptions, Outcome, Scenario, Verdict};

use crate::common::{assert_contains, parse};

/// One pod on each of two nodes.
const CLUSTER: &str = r#"
schema = 1
cluster.version = { from = "1.35", to = "1.36" }
strategy.name = "gke-surge"
node_pool = [{ name = "workers", count = 2, cpu = "3900m" }]
app.batch = { replicas = 2, cpu = "3000m", grace = "3h" }
"#;
const TASK: &str = "app.batch.task_time=2h";
const HOOK: &str = "app.batch.pre_stop=2h";
const JOB: &str = "app.batch.kind=Job";
const PDB: &str = "app.batch.pdb.min_available=2";
const ID: &str = "violation:task-completion@batch";

fn scenario(strategy: &str, overrides: &[&str]) -> Scenario {
    parse("tasks.toml", &CLUSTER.replace("gke-surge", strategy), overrides)
}

fn run(strategy: &str, overrides: &[&str]) -> Outcome {
    scenario(strategy, overrides).run(1).expect("a run")
}

/// Runs the workload `data/etl` of `manifest`.
fn run_imported(manifest: &str, task_time: &str) -> Outcome {
    let facts = format!("schema = 1\n[workload.\"data/etl\"]\ntask_time = \"{task_time}\"");
    let input = rollproof::internals::InputFiles::of_text("etl.yaml", manifest).expect("a manifest");
    let input = input.with_facts("facts.toml", &facts).expect("facts");
    let text = rollproof::internals::import::import(&input, &ImportOptions::default()).expect("an import").scenario;
    parse("etl.toml", &text, &[]).run(1).expect("a run")
}

fn finding<'o>(outcome: &'o Outcome, id: &str) -> &'o Finding {
    outcome.findings.iter().find(|it| it.id == id).unwrap_or_else(|| panic!("no {id} in {:#?}", outcome.findings))
}

#[test]
fn a_tool_that_stops_waiting_kills_a_task_or_a_shutdown_and_the_fix_names_its_limit() {
    for work in [TASK, HOOK] {
        for (strategy, cause, limit) in [
            ("gke-surge", "forced-stop", "strategy.drain_limit"),
            ("gke-autopilot", "grace-overridden", "gke-autopilot"),
            ("kubespray", "grace-overridden", "strategy.drain_grace_period"),
        ] {
            let outcome = run(strategy, &[work]);
            assert_eq!(outcome.verdict, Verdict::Refuted, "{strategy}");
            assert_eq!(finding(&outcome, ID).cause, cause, "{strategy}");
            assert_contains(&finding(&outcome, ID).fix, limit);
        }
        assert_eq!(run("gke-surge", &[work]).killed_tasks, 2);
    }
}

#[test]
fn blue_green_lets_a_task_finish_during_its_soak() {
    let long = ["app.batch.task_time=5h", "app.batch.grace=6h"];
    assert_contains(&finding(&run("gke-blue-green", &long), ID).fix, "node_pool_soak_duration");
    let soaked = [&long[..], &["strategy.node_pool_soak_duration=5h"]].concat();
    assert_eq!(run("gke-blue-green", &soaked).verdict, Verdict::Holds);
}

#[test]
fn a_tool_that_waits_lets_each_task_finish() {
    for work in [TASK, HOOK] {
        let outcome = run("karpenter-drift", &[work]);
        assert_eq!((outcome.verdict, outcome.killed_tasks), (Verdict::Holds, 0));
        assert!((4.0..4.6).contains(&(outcome.upgrade.seconds / 3600.0)), "{}", outcome.upgrade.seconds);
    }
}

#[test]
fn a_task_must_fit_into_what_the_hook_leaves_of_the_grace_period() {
    for (grace, killed) in [("5m", 2), ("7m", 0)] {
        let grace = format!("app.batch.grace={grace}");
        let outcome = run("gke-surge", &["app.batch.task_time=4m", "app.batch.pre_stop=2m", &grace]);
        assert_eq!(outcome.killed_tasks, killed);
        assert!(outcome.findings.iter().all(|it| it.cause == "task-outlasts-grace"));
    }
}

#[test]
fn a_process_that_does_not_wait_for_its_task_kills_it() {
    for (setting, cause) in [
        ("on_sigterm=exit", Some("task-abandoned")),
        ("shutdown_timeout=25s", Some("task-abandoned")),
        ("on_sigterm=ignore", Some("task-ignores-sigterm")),
        ("on_sigterm=drain", None),
        ("shutdown_timeout=3m", None),
    ] {
        let setting = format!("app.batch.{setting}");
        let outcome = run("gke-surge", &["app.batch.task_time=2m", "app.batch.grace=5m", &setting]);
        assert_eq!(outcome.findings.first().map(|it| it.cause), cause, "{setting}");
        assert_eq!(outcome.killed_tasks, if cause.is_some() { 2 } else { 0 }, "{setting}");
    }
}

#[test]
fn a_pod_without_a_task_may_use_up_its_own_grace_period() {
    assert_eq!(run("gke-surge", &["app.batch.on_sigterm=ignore", "app.batch.grace=5m"]).verdict, Verdict::Holds);
}

#[test]
fn a_protected_job_delays_a_drain_only_until_it_completes() {
    let annotation = "app.batch.do_not_disrupt=true";
    for (strategy, protection) in [("kubeadm", PDB), ("karpenter-drift", PDB), ("karpenter-drift", annotation)] {
        let outcome = run(strategy, &[TASK, JOB, protection]);
        assert_eq!(outcome.verdict, Verdict::Holds, "{strategy}: {:?}", outcome.reasons);
        assert_eq!(outcome.pods.max_moves_of_one, 0);
        assert!((2.0..2.4).contains(&(outcome.upgrade.seconds / 3600.0)), "{}", outcome.upgrade.seconds);
    }
}

#[test]
fn an_evicted_job_loses_its_work() {
    let outcome = run("gke-surge", &[TASK, JOB]);
    assert_eq!((outcome.killed_tasks, finding(&outcome, ID).cause), (2, "job-evicted"));
}

#[test]
fn a_job_runs_when_the_upgrade_starts_however_late_that_is() {
    assert_eq!(run("gke-surge", &[TASK, JOB, "strategy.start=10h"]).killed_tasks, 2);
}

#[test]
fn only_its_own_id_accepts_a_killed_task_and_the_measure_still_counts_it() {
    for other in [r#"accept=["violation:batch", "outage:batch"]"#, "objective.max_downtime=1h"] {
        assert_eq!(run("gke-surge", &[TASK, other]).verdict, Verdict::Refuted);
    }
    let accept = format!("accept=[{ID:?}]");
    for (most, verdict) in [(2, Verdict::Holds), (1, Verdict::Refuted)] {
        let limit = format!(r#"invariant.few={{ measure = "killed-tasks", max = {most} }}"#);
        let outcome = run("gke-surge", &[TASK, &accept, &limit]);
        assert_eq!(outcome.verdict, verdict);
        assert!(finding(&outcome, ID).accepted);
    }
}

#[test]
fn a_fault_neither_adds_nor_hides_killed_tasks() {
    let crash = r#"fault=[{ kind = "node-power-off", target = "workers-2", at = "2m", lasting = "1m" }]"#;
    assert_eq!(run("kubeadm", &[TASK, JOB, PDB, crash]).killed_tasks, 0);
    assert_eq!(run("gke-surge", &[TASK, crash]).killed_tasks, 2);
}

#[test]
fn a_second_cluster_does_not_pass_untested_tasks() {
    assert_eq!(run("second-cluster", &[TASK]).verdict, Verdict::Undecided);
}

#[test]
fn a_task_time_makes_a_job_run_and_its_later_pods_are_a_gap() {
    for (completions, has_gap) in [(1, false), (5, true)] {
        let job = format!(
            "{{apiVersion: batch/v1, kind: Job, metadata: {{name: etl, namespace: data}}, spec: {{completions: \
             {completions}, template: {{spec: {{restartPolicy: Never, containers: [{{name: etl, image: etl}}]}}}}}}}}"
        );
        let outcome = run_imported(&job, "2h");
        assert_eq!(finding(&outcome, "violation:task-completion@data/etl").cause, "job-evicted");
        assert_eq!(!outcome.caveats.gaps.is_empty(), has_gap);
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_drain_that_times_out_on_a_task_is_fixed_by_a_longer_timeout() {
        for overrides in [&[TASK][..], &[HOOK], &[TASK, JOB, PDB]] {
            assert_eq!(finding(&run("aks-rolling", overrides), "blocks:batch").cause, "task-outlasts-drain");
            let options = AdviseOptions::default().seeds(1);
            let advice = scenario("aks-rolling", overrides).advise(&options).expect("advice");
            assert_eq!(advice.verdict, Verdict::Holds);
            assert_eq!(
                advice.changes.iter().map(|it| it.path.as_str()).collect::<Vec<_>>(),
                ["strategy.drain_timeout"]
            );
        }
    }

    #[test]
    fn drains_that_queue_until_a_pod_is_deleted_are_slowed_before_a_node_is_added() {
        let scenario = scenario(
            "gke-surge",
            &[
                r#"node_pool=[{ name = "workers", count = 8, zones = 1, cpu = "3900m" }]"#,
                r#"app.batch={ replicas = 8, cpu = "3000m", start_up = "20m", readiness.period = "5s" }"#,
                "app.batch.pdb.max_unavailable=1",
                "strategy.max_surge=0",
                "strategy.max_unavailable=4",
            ],
        );
        let outcome = scenario.run(1).unwrap();
        assert_eq!(finding(&outcome, "violation:batch").cause, "drain-queue-forced");
        let options = AdviseOptions::default().seeds(1);
        let advice = scenario.advise(&options).unwrap();
        assert_eq!(advice.changes.iter().map(|it| it.path.as_str()).collect::<Vec<_>>(), ["strategy.max_unavailable"]);
    }

    #[test]
    fn an_imported_worker_finishes_its_task_unless_its_command_says_otherwise() {
        for (command, verdict) in [
            ("[/app/work]", Verdict::Holds),
            ("[npm, start]", Verdict::Undecided),
            ("[sh, -c, 'while true; do /app/work; done']", Verdict::Refuted),
        ] {
            let worker = format!(
                "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: etl, namespace: data}}, spec: {{replicas: 2, \
                 selector: {{matchLabels: {{app: etl}}}}, template: {{metadata: {{labels: {{app: etl}}}}, spec: \
                 {{terminationGracePeriodSeconds: 130, containers: [{{name: etl, image: etl, command: {command}}}]}}}}}}}}"
            );
            assert_eq!(run_imported(&worker, "2m").verdict, verdict, "{command}");

            let input = rollproof::internals::InputFiles::of_text("etl.yaml", &worker).unwrap();
            let text = rollproof::internals::import::import(&input, &ImportOptions::default()).unwrap().scenario;
            let edits = ["app.etl.task_time=2m", "app.etl.on_sigterm=drain"];
            assert_eq!(parse("etl.toml", &text, &edits[..1]).run(1).unwrap().verdict, verdict, "{command}");
            assert_eq!(parse("etl.toml", &text, &edits).run(1).unwrap().verdict, Verdict::Holds);
        }
    }
}
