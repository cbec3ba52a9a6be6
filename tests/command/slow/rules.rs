//! Tests that `check`, `run`, `list` and `show` share one set of rules, and where problems in manifests are located.

use rollproof::internals::checks;
use serde_json::Value;

use crate::common::TestDir;

/// Two replicas without a PodDisruptionBudget, whose preStop hook takes the whole grace period.
const WEB: &str = "\
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 10
      containers: [{name: web, image: nginx, lifecycle: {preStop: {sleep: {seconds: 10}}}}]
";

fn with_web(text: &str) -> TestDir {
    let dir = TestDir::new();
    dir.write("web.yaml", text);
    dir
}

fn column<'a>(rows: &'a Value, key: &str) -> Vec<&'a str> {
    rows.as_array().expect("a list").iter().map(|row| row[key].as_str().expect("a string")).collect()
}

#[test]
fn check_and_run_give_a_problem_the_same_id_and_json_keeps_the_checks_name() {
    let dir = TestDir::new();
    for (scenario, id, check) in [
        ("stuck-pdb", "pdb-allows-none", "budget-allows-nothing"),
        ("flaws/workers-at-once", "no-pdb", "no-budget"),
        ("flaws/all-on-one-node", "same-node", "all-on-one-node"),
        ("flaws/ready-before-warm", "no-readiness", "ready-before-warm"),
        ("flaws/tcp-health-check", "api-down", "tcp-check-and-shutdown-delay"),
    ] {
        let ran = dir.run(&format!("run {scenario} --seed 1 --no-out -o json")).json();
        assert!(column(&ran["findings"], "cause").contains(&id), "{scenario}: {}", ran["findings"]);
        let found = &dir.run(&format!("check {scenario} -o json")).assert_code(0).json()["findings"];
        assert!(column(found, "id").into_iter().zip(column(found, "rule")).any(|it| it == (id, check)), "{found}");
        let text = dir.run(&format!("check {scenario}")).assert_stdout_has(&format!("({id})")).stdout;
        assert!(!text.contains(&format!("({check})")), "{text}");
    }
}

#[test]
fn a_check_that_several_rules_share_reports_each_under_its_own_id_in_workload_order() {
    let dir = TestDir::new();
    dir.write(
        "plan.toml",
        "schema = 1\ncluster.version = { from = \"1.33.1\", to = \"1.34.0\" }\nstrategy.name = \"kubeadm\"\n\
         [[node_pool]]\nname = \"workers\"\ncount = 3\nmachine = \"in-place\"\n\
         [app.a]\nkind = \"Pod\"\n[app.b]\nlocal_data = true\n",
    );
    let found = &dir.run("check plan.toml -o json").assert_code(0).json()["findings"];
    let pairs = column(found, "rule").into_iter().zip(column(found, "id"));
    let ids: Vec<&str> = pairs.filter(|(rule, _)| *rule == "drain-refuses-pods").map(|(_, id)| id).collect();
    assert_eq!(ids, ["bare-pod", "empty-dir"]);
}

#[test]
fn every_rule_is_shown_within_80_columns_and_cites_a_source() {
    let dir = TestDir::new();
    let listed = dir.run("list rules -o json").json();
    let ids = column(&listed["rules"], "name");
    assert!(ids.len() > 60, "{ids:?}");
    for id in ids {
        let shown = dir.run(&format!("show rule/{id} -o json")).assert_code(0).json();
        assert_eq!(column(&shown["rules"], "id"), [id]);
        let manual = shown["manual"].as_str().expect("a string");
        assert!(manual.starts_with(id) && manual.lines().all(|line| line.chars().count() <= 80), "{manual}");
        let source = column(&shown["rules"], "source")[0];
        if let Some((page, heading)) = source.strip_prefix("rollproof guide ").and_then(|it| it.split_once(", ")) {
            let text = crate::guide::printed(page).expect("the page exists");
            assert!(text.contains(&format!("# {}\n", heading.trim_matches('"'))), "{id}: {source}");
        }
    }
}

#[test]
fn show_finds_a_rule_by_the_name_of_any_check_and_corrects_a_misspelling() {
    let dir = TestDir::new();
    for name in checks::names() {
        dir.run(&format!("show {name}")).assert_code(0).assert_stdout_has(" (rule): ");
    }
    assert_eq!(dir.run("show no-budget").stdout, dir.run("show no-pdb").stdout);
    assert_eq!(column(&dir.run("show drain-refuses-pods -o json").json()["rules"], "id"), ["empty-dir", "bare-pod"]);
    dir.run("show pdb-alows-none").assert_error(2, "did you mean `pdb-allows-none`?");
    dir.run("show rule/no-budgt").assert_error(2, "did you mean `rule/no-budget`?");
}

#[test]
fn a_rule_does_not_hide_another_entry_of_the_same_name() {
    let dir = TestDir::new();
    dir.run("show single-replica").assert_stdout_has("Question: ").assert_stdout_has("single-replica (rule): ");
    let both = dir.run("show single-replica -o json").json();
    assert!(both["manual"].as_str().is_some_and(|text| text.contains("Question: ") && !text.contains("(rule)")));
    assert_eq!(column(&both["rules"], "id"), ["single-replica"]);
    dir.run("show dns").assert_stdout_has("dns-down: ").assert_stderr_has("`rollproof show rule/dns`");
}

#[test]
fn a_pre_stop_hook_that_fills_the_grace_period_is_reported_once_with_or_without_clients() {
    let (_, without_service) = WEB.split_once("---\n").expect("two documents");
    for manifests in [WEB, without_service] {
        let dir = with_web(manifests);
        let text = dir.run("check web.yaml").assert_code(0).assert_stdout_has("(pre-stop-fills-grace)").text();
        assert_eq!(text.matches("preStop hook").count(), 1, "{text}");
    }
}

#[test]
fn problems_in_manifests_point_at_the_workload_and_never_at_the_generated_scenario() {
    let frozen = "replicas: 2\n  strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 0}}";
    let dir = with_web(&WEB.replace("replicas: 2", frozen));
    for command in ["check", "run", "prove", "advise", "compare", "import"] {
        let text = dir.run(&format!("{command} web.yaml")).assert_error(2, "web.yaml:6: error[E0202]").text();
        assert!(!text.contains("<imported>"), "{text}");
    }
    let problem = &dir.run("check web.yaml -o json").json()["problems"][0];
    assert_eq!((&problem["file"], &problem["line"]), (&"web.yaml".into(), &6.into()));

    // The target version belongs to no workload, so its warning has no location.
    let warned = with_web(WEB).run("check web.yaml --set cluster.version.from=1.33.0 --to 1.33.0 -o json");
    assert!(warned.stderr.contains("\nwarning[E0202]: the cluster is already at"), "{}", warned.stderr);
    assert_eq!(warned.json()["problems"][0]["file"], Value::Null);
}
