//! Tests of `app.NAME.count`.

use crate::common::{TestDir, path, scaled};

const CLUSTER: &str = "schema = 1
cluster.version = { from = '1.34', to = '1.35' }
strategy.name = 'gke-surge'
node_pool = [{ name = 'workers', count = 2 }, { name = 'clients', count = 1, upgrade = false, runs_apps = false }]
";
/// A workload without a preStop sleep.
const SERVICE: &str = "replicas = 2
pdb.max_unavailable = 1
readiness.period = '5s'
traffic.users = { from = 'pool:clients', rps = 10 }
";

fn counted() -> TestDir {
    TestDir::with_files(&[("plan.toml", &format!("{CLUSTER}[app.svc]\ncount = 3\n{SERVICE}"))])
}

#[test]
fn equal_workloads_share_one_entry_and_one_id() {
    let dir = counted();
    for detail in ["", "--full"] {
        let report = dir.run(&format!("run plan.toml --seed 1 --no-out {detail}")).assert_code(1);
        let report = report.assert_says("svc (3 workloads)").stdout;
        assert_eq!(report.matches("Fix:").count(), 1, "{report}");
    }
    let result = dir.run("run plan.toml --seed 1 --no-out -o json").json();
    assert_eq!(result["findings"][2]["group"], "svc");
    dir.run("run plan.toml --seed 1 --no-out --accept errors:svc").assert_code(0);
    dir.run("run plan.toml --seed 1 --no-out --accept errors:svc-1").assert_code(1);
}

#[test]
fn an_override_changes_the_group_or_one_of_its_workloads() {
    let dir = counted();
    let fixed = "run plan.toml --seed 1 --no-out --set app.svc.pre_stop=10s";
    dir.run(fixed).assert_code(0);
    let one = dir.run(&format!("{fixed} --set app.svc-2.pre_stop=0s -o json")).assert_code(1);
    assert!(!one.stderr.contains("adds one"), "{}", one.stderr);
    let findings = one.json()["findings"].clone();
    assert_eq!(findings.as_array().map(Vec::len), Some(1));
    assert_eq!(findings[0]["id"], "errors:svc-2");
    let more = dir.run(&format!("{fixed} --set app.svc.count=5 -o json")).json();
    assert_eq!(more["workloads"].as_array().map(Vec::len), Some(5));
}

#[test]
fn an_invariant_of_the_group_applies_to_each_workload() {
    let dir = counted();
    let limit = "invariant.up={measure='ready-pods',of='svc',min=2}";
    let result = dir.run(&format!("run plan.toml --seed 1 --no-out --set app.svc.pre_stop=10s --set {limit} -o json"));
    assert_eq!(result.assert_code(1).json()["findings"].as_array().map(Vec::len), Some(3));
}

#[test]
fn an_impossible_count_is_refused_with_a_remedy() {
    let dir = counted();
    for count in ["0", "-1", "25001", "9999999999999", "'many'", "1.5"] {
        let refused = dir.run(&format!("check plan.toml --set app.svc.count={count}"));
        refused.assert_code(2).assert_says("from 1 to 25000").assert_stderr_has("help:");
    }
    dir.run("check plan.toml --set app.svc.count=20000 --set app.more.count=20000").assert_error(2, "MAX_APPS");
    dir.run("check plan.toml --set app.svc-1.count=2").assert_code(2).assert_says("rename one of the two tables");
    let mistake = dir.run("check plan.toml --set app.svc.replicas=few").assert_error(2, "`app.svc.replicas`");
    assert_eq!(mistake.stderr.matches("error[").count(), 1, "{}", mistake.stderr);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn advice_changes_the_group_once() {
        let dir = counted();
        let advice =
            dir.run("advise plan.toml --seeds 2 --keep strategy --apply fixed.toml -o json").assert_code(0).json();
        assert_eq!(advice["changes"].as_array().map(Vec::len), Some(1));
        assert_eq!(advice["changes"][0]["path"], "app.svc.pre_stop");
        assert!(!dir.read("fixed.toml").contains("svc-1"));
    }

    #[test]
    fn the_shipped_cluster_takes_40_lines_and_as_long_as_its_long_form() {
        let short = std::fs::read_to_string(path("three-pools")).unwrap();
        assert!(short.lines().count() <= 40);
        let (rest, service) = short.split_once("[app.svc]\n").unwrap();
        let (_, service) = service.split_once('\n').unwrap();
        // Other names give other random values.
        let tables = (1..=80).map(|number| format!("[app.svc{number}]\n{service}")).collect::<Vec<_>>().concat();
        let long = rest.replace("svc-1", "svc1") + &tables;
        let dir = TestDir::with_files(&[("short.toml", &short), ("long.toml", &long)]);
        let median = |file: &str| {
            let mut seconds = Vec::new();
            for seed in 1..=scaled(1, 20) {
                let run =
                    dir.run(&format!("run {file} --seed {seed} --set objective.max_duration=8h --no-out -o json"));
                seconds.push(run.assert_code(0).json()["upgrade"]["seconds"].as_f64().unwrap());
            }
            seconds.sort_by(f64::total_cmp);
            seconds[seconds.len() / 2]
        };
        let ratio = median("short.toml") / median("long.toml");
        assert!((ratio - 1.0).abs() <= scaled(0.15, 0.05), "{ratio}");
    }

    #[test]
    fn a_count_gives_the_run_of_the_tables_that_it_stands_for() {
        let dir = counted();
        let tables = [1, 2, 3].map(|number| format!("[app.svc-{number}]\n{SERVICE}")).concat();
        dir.write("long.toml", format!("{CLUSTER}{tables}"));
        dir.write("resolved.toml", dir.run("check plan.toml --resolved").assert_code(0).stdout);
        let digest = |file: &str| dir.run(&format!("run {file} --seed 1 --no-out -o json")).json()["digest"].clone();
        assert!(digest("plan.toml").is_string());
        assert_eq!(digest("plan.toml"), digest("long.toml"));
        assert_eq!(digest("plan.toml"), digest("resolved.toml"));
    }
}
