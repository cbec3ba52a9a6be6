//! Tests `[rollback]`.

use rollproof::internals::Fact;
use rollproof::results::UpgradeResult;
use rollproof::{Outcome, Verdict};

use crate::common::{TestDir, assert_conserved, assert_contains, parse, run, run_traced, scaled, try_parse};

const RPS: f64 = 100.0;
const FLEET: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.36.2" }
strategy.name = "gke-surge"
node_pool = [
  { name = "workers", count = 6, cpu = "3900m" },
  { name = "clients", count = 1, upgrade = false, runs_apps = false },
]

[app.web]
replicas = 12
cpu = "1200m"
pdb.max_unavailable = "25%"
pre_stop = "10s"
readiness.period = "5s"
on_sigterm = "drain"
traffic.users = { from = "pool:clients", rps = 100 }
"#;
const OBEYING: [&str; 14] = [
    "gke-surge",
    "gke-blue-green",
    "eks-managed",
    "eks-managed-minimal",
    "eksctl",
    "eks-auto",
    "aks-rolling",
    "aks-blue-green",
    "karpenter-drift",
    "blue-green-manual",
    "canary-pool",
    "kops",
    "kops-1.30",
    "kops-1.15",
];

fn simulate(strategy: &str, overrides: &[&str]) -> Outcome {
    let name = format!("strategy.name={strategy}");
    run(&parse("fleet.toml", FLEET, &[&[name.as_str()], overrides].concat()), 1)
}

#[track_caller]
fn assert_back(outcome: &Outcome, case: &str) {
    assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{case}: {:?}", outcome.upgrade.blocker);
    assert!(outcome.upgrade.rolled_back, "{case}");
    for nodes in outcome.final_nodes.iter().filter(|nodes| nodes.pool.as_deref() == Some("workers")) {
        assert_eq!((nodes.version.as_str(), nodes.cordoned), ("1.35.4", 0), "{case}");
    }
    assert_conserved(outcome);
}

fn time_back(outcome: &Outcome) -> f64 {
    outcome.rollback.and_then(|rollback| rollback.seconds).expect("the rollback finished")
}

#[track_caller]
fn assert_near(actual: f64, expected: f64, case: &str) {
    assert!((actual / expected - 1.0).abs() <= 0.15, "{case}: {actual} against {expected}");
}

#[test]
fn a_new_image_of_the_same_version_is_rolled_back_too() {
    for strategy in ["gke-surge", "aks-rolling", "kops"] {
        let outcome = simulate(strategy, &["cluster.version.to=1.35.4", "rollback.at=50%"]);
        assert_back(&outcome, strategy);
        assert!(outcome.rollback.unwrap().nodes >= 3 && time_back(&outcome) > 300.0, "{strategy}");
    }
}

#[test]
fn nodes_that_never_become_ready_are_removed() {
    let fault = "fault=[{ kind = 'bad-image', target = 'workers', at = '0s', lasting = 'never' }]";
    let outcome = simulate("gke-surge", &[fault, "rollback.at=40m"]);
    assert_back(&outcome, "a bad image");
    assert_eq!((outcome.verdict, outcome.rollback.unwrap().nodes), (Verdict::Holds, 1));
}

#[test]
fn losses_follow_the_share_of_pods_on_new_nodes() {
    for strategy in ["gke-surge", "aks-rolling"] {
        let sizes = ["node_pool.workers.count=30", "app.web.replicas=30", "app.web.cpu=3000m", "strategy.max_surge=1"];
        let outcome = simulate(strategy, &[&sizes[..], &["rollback={ at = '50%', error_rate = '10%' }"]].concat());
        // Each node has one pod, so the share falls evenly from a half to zero.
        let expected = RPS * 0.1 * time_back(&outcome) * 0.25;
        assert_near(outcome.rollback.unwrap().lost as f64, expected, strategy);
        assert!(outcome.requests.lost > outcome.rollback.unwrap().lost);
    }
}

#[test]
fn a_rollback_that_is_not_tested_is_undecided() {
    let cases = [
        ("openshift-mco", "objective.max_lost=any", "does not support"),
        ("gke-autopilot", "objective.max_lost=any", "knows no rollback"),
        ("gke-surge", "rollback.at=1m", "raise `rollback.at`"),
    ];
    for (strategy, setting, reason) in cases {
        let outcome = simulate(strategy, &["rollback.at=50%", setting]);
        assert_eq!(outcome.verdict, Verdict::Undecided, "{strategy}");
        assert_contains(&outcome.reasons[0].message, reason);
    }
}

#[test]
fn impossible_values_are_refused() {
    let tables = ["{}", "{at='0%'}", "{at='0s'}", "{at='150%'}", "{at=5}", "{at='soon'}", "{at='5%',error_rate=2}"];
    for table in tables.into_iter().chain(["{after='5%'}", "{after='10m',at='50%'}"]) {
        assert!(try_parse("fleet.toml", FLEET, &[&format!("rollback={table}")]).is_err(), "{table}");
    }
}

#[test]
fn a_report_gives_the_way_back_and_blames_the_new_nodes() {
    let home = TestDir::with_files(&[("fleet.toml", FLEET)]);
    let run = "run fleet.toml --seed 1 --no-out --set rollback.at=50%";
    home.run(run).assert_code(0).assert_says("rollback: 3 new nodes rolled back in");
    let faulty = home.run(&format!("{run} --set rollback.error_rate=5% -o json")).assert_code(1).json();
    assert_eq!(faulty["findings"][0]["cause"], "faulty-nodes");
    assert_eq!(faulty["rollback"]["seconds"], faulty["upgrade"]["rollback_s"]);
}

#[test]
fn a_strategy_that_rolls_back_by_its_own_setting_has_no_error_to_resolve() {
    let home = TestDir::with_files(&[("fleet.toml", FLEET)]);
    let run = "run fleet.toml --seed 1 --no-out --strategy gke-blue-green --set strategy.rollback_after=5m";
    let report = home.run(run).assert_code(1).assert_says("rolled back in").assert_says("rollback.after=10m");
    assert!(!report.text().contains("resolve the error"));
}

#[test]
fn a_managed_control_plane_is_not_told_to_restore_etcd() {
    let home = TestDir::with_files(&[("fleet.toml", FLEET)]);
    let refusal = home.run("run fleet.toml --from 1.36 --to 1.35").assert_code(2).assert_has("rollback.at");
    assert!(!refusal.text().contains("snapshot"));
}

#[test]
fn green_nodes_leave_the_load_balancer_before_they_are_removed() {
    let outside = ["app.web.service=LoadBalancer", "app.web.traffic.users.from=outside"];
    let back = ["rollback.at=50%", "strategy.respect_pdb=true"];
    let outcome = simulate("gke-blue-green", &[outside, back].concat());
    assert_back(&outcome, "gke-blue-green");
    assert_eq!(outcome.requests.lost, 0);
}

/// With this, an evicted pod is missing for longer than the replacement of a node takes.
const SLOW: [&str; 2] = ["app.web.start_up=6m", "app.web.pdb.max_unavailable=1"];

#[test]
fn eks_finishes_the_node_group_and_starts_no_other() {
    let pools = ["node_pool=[{ name = 'a', count = 6 }, { name = 'b', count = 6 }]", "app.web={ replicas = 2 }"];
    for trigger in ["rollback.at=10%", "rollback.at=20m"] {
        let outcome = simulate("eks-managed", &[&pools[..], &[trigger]].concat());
        let rollback = outcome.rollback.unwrap();
        assert_eq!(rollback.nodes, 6, "{trigger}");
        assert!(rollback.stopping_s > Some(300.0) && rollback.stopping_s < rollback.seconds, "{rollback:?}");
    }
}

#[test]
fn aks_blue_green_goes_back_only_during_its_final_soak() {
    let early = simulate("aks-blue-green", &["rollback.at=30%"]);
    assert_eq!(early.verdict, Verdict::Holds);
    assert_near(early.rollback.unwrap().stopping_s.unwrap(), 4.0 * 900.0, "four more batch soaks");
    for late in [
        ["rollback.after=3h", "strategy.final_soak_duration=1h"],
        ["rollback.after=1m", "strategy.final_soak_duration=0s"],
    ] {
        let outcome = simulate("aks-blue-green", &late);
        assert_eq!(outcome.verdict, Verdict::Undecided, "{late:?}");
        assert_contains(&outcome.reasons[0].message, "only during its final soak");
    }
}

#[test]
fn gke_surge_and_karpenter_finish_the_nodes_in_progress() {
    for (strategy, finishes) in
        [("gke-surge", true), ("karpenter-drift", true), ("aks-rolling", false), ("kops", false)]
    {
        let outcome = simulate(strategy, &["rollback.after=1s", "app.web.pre_stop=5m", "app.web.grace=6m"]);
        assert_back(&outcome, strategy);
        assert_eq!(outcome.rollback.unwrap().stopping_s > Some(60.0), finishes, "{strategy}");
    }
}

#[test]
fn gke_surge_ignores_budgets_unless_asked_or_complete() {
    let violations = |settings: &[&str]| simulate("gke-surge", &[&SLOW[..], settings].concat()).pdb_violations;
    assert!(violations(&["rollback.at=50%"]) > 0);
    assert!(violations(&["rollback.at=84%"]) > 0);
    assert_eq!(violations(&["rollback.at=50%", "strategy.respect_pdb=true"]), 0);
    assert_eq!(violations(&["rollback.after=5h"]), 0);
}

#[test]
fn an_aks_rollback_waits_for_a_budget() {
    let outcome = simulate("aks-rolling", &[&SLOW[..], &["rollback.at=50%"]].concat());
    assert_eq!(outcome.verdict, Verdict::Holds);
    assert_eq!(outcome.pdb_violations, 0);
}

#[test]
fn a_share_counts_workers_with_the_new_image() {
    for (strategy, at, nodes) in [("karpenter-drift", 50, 3), ("eks-auto", 50, 3), ("eks-managed-minimal", 100, 6)] {
        let outcome = simulate(strategy, &["app.web.cpu=100m", &format!("rollback.at={at}%")]);
        assert_back(&outcome, strategy);
        assert_eq!(outcome.rollback.unwrap().nodes, nodes, "{strategy}");
    }
}

#[test]
fn after_is_undecided_if_no_request_reaches_a_new_worker() {
    for strategy in ["gke-surge", "second-cluster"] {
        let outcome = simulate(strategy, &["rollback.after=10m", "app.web.traffic.users.rps=0"]);
        assert_eq!(outcome.verdict, Verdict::Undecided, "{strategy}");
        assert_contains(&outcome.reasons[0].message, "no client's request");
    }
}

const CANARY: [&str; 6] = [
    "node_pool.workers.count=20",
    "app.web.replicas=20",
    "app.web.cpu=3000m",
    "rollback.after=10m",
    "rollback.error_rate=20%",
    "objective.max_lost=any",
];

#[test]
fn a_canary_loses_its_share_of_the_errors_until_the_rollback() {
    for nodes in [1, 3, 10] {
        let outcome = simulate("canary-pool", &[&CANARY[..], &[&format!("strategy.canary={nodes}")]].concat());
        // The canary nodes are emptied at the pace at which they were filled, so each serves for ten minutes.
        let expected = RPS * 0.2 * 600.0 * f64::from(nodes) / 20.0;
        assert_near(outcome.requests.lost as f64, expected, &format!("{nodes} nodes"));
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn every_tool_that_obeys_returns_all_workers_without_loss() {
        for strategy in OBEYING {
            for at in ["50%", "100%"] {
                let outcome = simulate(strategy, &[&format!("rollback.at={at}")]);
                assert_back(&outcome, &format!("{strategy} at {at}"));
                assert_eq!(outcome.verdict, Verdict::Holds, "{strategy} at {at}: {:?}", outcome.reasons);
            }
        }
    }

    #[test]
    fn a_tool_can_be_interrupted_at_any_time() {
        let moments = scaled(2, 25);
        for strategy in OBEYING {
            let upgrade = simulate(strategy, &[]).upgrade;
            let workers = upgrade.pools.last().unwrap().seconds;
            for moment in 1..=moments {
                let at = upgrade.seconds - workers + workers * 1.1 * f64::from(moment) / f64::from(moments);
                let outcome = simulate(strategy, &[&format!("rollback.at={at:.0}s")]);
                let case = format!("{strategy} at {at:.0}s");
                assert_back(&outcome, &case);
                assert_ne!(outcome.verdict, Verdict::Refuted, "{case}: {:?}", outcome.reasons);
            }
        }
    }

    #[test]
    fn compare_ranks_the_way_back() {
        let home = TestDir::with_files(&[("fleet.toml", FLEET)]);
        let compare = "compare fleet.toml --strategies gke,gke-blue-green --seeds 6 -o json";
        let compared = home.run(&format!("{compare} --set rollback.at=50%")).assert_code(0).json();
        assert_eq!(
            (&compared["winner"], &compared["lead"]["figure"]),
            (&"gke-blue-green".into(), &"rollback-time".into())
        );
        assert_eq!(compared["rows"][1]["rollback"]["nodes"]["median"], 3.0);
        let ignored = home.run(&format!("{compare} --set strategy.cancel_after=10s")).assert_code(0).json();
        assert_eq!(ignored["no_winner"], "rollback-ignored");
    }

    #[test]
    fn respect_pdb_is_advised_only_for_a_rollback() {
        let home = TestDir::with_files(&[("fleet.toml", FLEET)]);
        let run = format!("run fleet.toml --seeds 2 --no-out --set {}", SLOW.join(" --set "));
        home.run(&format!("{run} --set rollback.at=50%")).assert_code(1).assert_says("respect_pdb");
        let forced = home.run(&format!("{run} --set strategy.drain_limit=1m")).assert_code(1);
        assert!(!forced.text().contains("respect_pdb"));
    }

    #[test]
    fn a_smaller_canary_ranks_higher() {
        let home = TestDir::with_files(&[("fleet.toml", FLEET)]);
        let settings = CANARY.join(" --set ");
        let compare = "compare fleet.toml --strategy canary-pool --vary strategy.canary=10,1,3 --seeds 3 -o json";
        let compared = home.run(&format!("{compare} --set {settings}")).json();
        let sizes = [0, 1, 2].map(|rank| compared["rows"][rank]["rollback"]["nodes"]["median"].as_f64());
        assert_eq!(sizes, [1.0, 3.0, 10.0].map(Some));
    }

    #[test]
    fn the_time_back_is_that_of_the_rounds_of_new_nodes() {
        let pool = ["node_pool.workers.count=30", "app.web.replicas=60"];
        for (strategy, surge) in [("gke-surge", 1), ("gke-surge", 5), ("aks-rolling", 1), ("aks-rolling", 3)] {
            let rounds = |nodes: u64| nodes.div_ceil(surge) as f64;
            let setting = format!("strategy.max_surge={surge}");
            let settings = [&pool[..], &[&setting]].concat();
            let round = simulate(strategy, &settings).upgrade.pools.last().unwrap().seconds / rounds(30);
            let outcome = simulate(strategy, &[&settings[..], &["rollback.at=50%"]].concat());
            // AKS keeps its surge nodes until the pool is done.
            let nodes = if strategy == "aks-rolling" { 15 + surge } else { 15 };
            assert_eq!(outcome.rollback.unwrap().nodes, nodes);
            assert_near(time_back(&outcome), round * rounds(nodes), &format!("{strategy}, {setting}"));
        }
    }

    #[test]
    fn after_counts_from_the_first_request_that_a_new_worker_can_get() {
        for strategy in OBEYING {
            let name = format!("strategy.name={strategy}");
            let scenario = parse("fleet.toml", FLEET, &[&name, "rollback={ after = '10m', error_rate = '50%' }"]);
            let (outcome, trace) = run_traced(&scenario, 1);
            assert_back(&outcome, strategy);
            let losses = trace.records.iter().filter_map(|record| {
                let Fact::RequestsLost { since, .. } = record.fact else { return None };
                Some(since.secs_f64())
            });
            let delay = outcome.rollback.unwrap().at_s - losses.fold(f64::INFINITY, f64::min);
            assert!((delay - 600.0).abs() < 5.0, "{strategy}: {delay}");
        }
    }
}
