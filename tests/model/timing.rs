//! Tests maintenance windows, and that the times by pool account for the whole upgrade.

use proptest::sample::select;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use rollproof::internals::strategy::CATALOG;
use rollproof::results::{PoolTime, Upgrade, UpgradeResult};
use rollproof::{Outcome, Verdict};

use crate::common::{parse, run, scaled};

const CLUSTER: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.36.2" }
node_pool = [{ name = "brokers", count = 3 }, { name = "general", count = 3 }]
app.kafka = { replicas = 3, pool = "brokers", spread = "hosts", pdb.max_unavailable = 1, readiness.period = "5s" }
app.web = { replicas = 3, pool = "general" }
"#;
const STAGES: &str =
    "stage = [{ groups = 'all', steps = ['cordon', 'drain', 'upgrade', { wait = '5m' }, 'uncordon'] }]";
const HOUR_S: f64 = 3600.0;

/// `settings` are the other keys of `[strategy]`, each after a comma.
fn simulate(strategy: &str, settings: &str, overrides: &[&str]) -> Outcome {
    let required = match strategy {
        "plan" => format!(", {STAGES}"),
        "runbook" => ", commands = \"kubectl drain general-1\\nsleep 600\\nkubectl drain brokers-1\"".to_owned(),
        _ => String::new(),
    };
    let text = format!("{CLUSTER}strategy = {{ name = '{strategy}'{required}{settings} }}");
    run(&parse("pools.toml", &text, overrides), 1)
}

/// The settings of a daily window, if the strategy has any.
fn window(strategy: &str, hour: u32, minutes: u32) -> Option<String> {
    let closes = (hour * 60 + minutes) % 1440;
    Some(match strategy {
        "gke-surge" | "gke-blue-green" | "gke-autopilot" => {
            format!(", maintenance_window_start = '{hour}h', maintenance_window_duration = '{minutes}m'")
        }
        "aks-auto-upgrade" => format!(", window_opens = '{hour}h', window_lasts = '{minutes}m'"),
        "system-upgrade-controller" | "plan" => format!(", window_start = '{hour}h', window_duration = '{minutes}m'"),
        "kured" => format!(", start_time = '{hour}h', end_time = '{closes}m', period = '7m'"),
        "karpenter-drift" => format!(", schedule = '{closes}m', duration = '{}m'", 1440 - minutes),
        _ => return None,
    })
}

fn strategies() -> impl Iterator<Item = &'static str> {
    CATALOG.iter().map(|strategy| strategy.entry.name)
}

fn pool<'a>(upgrade: &'a Upgrade, name: &str) -> &'a PoolTime {
    upgrade.pools.iter().find(|time| time.pool.as_deref() == Some(name)).expect("the pool was upgraded")
}

#[track_caller]
fn assert_accounted(upgrade: &Upgrade, case: &str) {
    let open = upgrade.seconds - upgrade.window_wait_s.unwrap_or_default();
    let total: f64 = upgrade.pools.iter().map(|time| time.seconds).sum();
    assert!(total >= open * 0.98, "{case}: {total} of {open}");
    for time in &upgrade.pools {
        assert!(time.seconds <= open + 0.001, "{case}: {time:?}");
        assert!((time.phases.values().sum::<f64>() - time.seconds).abs() < 0.001, "{case}: {time:?}");
        assert!(time.pdb_waits.values().all(|wait| *wait <= time.seconds), "{case}: {time:?}");
    }
}

#[test]
fn a_pool_owns_its_wait_for_a_budget_between_two_nodes() {
    let upgrade = simulate("karpenter-drift", "", &["app.kafka.start_up=15m"]).upgrade;
    assert!(pool(&upgrade, "brokers").seconds > 1800.0, "{:?}", upgrade.pools);
    assert!(pool(&upgrade, "general").seconds < 900.0, "{:?}", upgrade.pools);
}

#[test]
fn a_pool_owns_its_batch_soaks() {
    for settings in ["", ", parallel_pools = true"] {
        let upgrade = simulate("aks-blue-green", settings, &[]).upgrade;
        for name in ["brokers", "general"] {
            assert!((pool(&upgrade, name).phases["pause"] - 1800.0).abs() < 30.0, "{:?}", upgrade.pools);
        }
    }
}

#[test]
fn pools_that_take_turns_twice_share_no_time() {
    let upgrade = simulate("canary-pool", "", &[]).upgrade;
    let total: f64 = upgrade.pools.iter().map(|time| time.seconds).sum();
    assert!((total / upgrade.seconds - 1.0).abs() < 0.02, "{:?}", upgrade.pools);
}

#[test]
fn a_closed_window_belongs_to_no_pool() {
    let upgrade = simulate("gke-surge", &window("gke-surge", 22, 25).unwrap(), &[]).upgrade;
    assert!(upgrade.window_wait_s > Some(23.0 * HOUR_S));
    assert!(upgrade.pools.iter().all(|time| time.seconds < HOUR_S), "{:?}", upgrade.pools);
}

#[test]
fn a_stated_start_waits_for_the_window() {
    let upgrade = simulate("gke-surge", &window("gke-surge", 3, 240).unwrap(), &["strategy.start=1h"]).upgrade;
    assert_eq!(upgrade.window_wait_s, Some(2.0 * HOUR_S));
}

#[test]
fn the_hours_outside_a_window_add_nothing_to_an_error_budget() {
    let clients = "app.web.traffic.users={ from = 'outside', rps = 100 }";
    let lossy = ["app.web.replicas=1", "app.web.start_up=1m", "app.web.service=LoadBalancer", clients];
    for (share, verdict) in [("1%", Verdict::Refuted), ("30%", Verdict::Holds)] {
        let limit = format!("objective.max_lost={share}");
        for (hour, minutes) in [(0, 240), (22, 240), (0, 20)] {
            let settings = window("gke-surge", hour, minutes).unwrap();
            let outcome = simulate("gke-surge", &settings, &[&lossy[..], &[&limit]].concat());
            assert_eq!(outcome.verdict, verdict, "{share}, {minutes} min from {hour}:00");
        }
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn the_times_by_pool_cover_the_upgrade_of_every_strategy() {
        let mut runner = TestRunner::deterministic();
        let cases = (2..6_u32, 1..5_u32, 1..400_u32, 0..24_u32, select(&[0, 25, 240][..]));
        // The others work on no node pool.
        for strategy in strategies().filter(|name| !["none", "second-cluster"].contains(name)) {
            for _ in 0..scaled(3, 20) {
                let (brokers, general, start_up, hour, minutes) = cases.new_tree(&mut runner).unwrap().current();
                let settings = window(strategy, hour, minutes).filter(|_| minutes > 0).unwrap_or_default();
                let overrides = [
                    format!("node_pool.brokers.count={brokers}"),
                    format!("node_pool.general.count={general}"),
                    format!("app.kafka.start_up={start_up}s"),
                ];
                let upgrade = simulate(strategy, &settings, &overrides.each_ref().map(String::as_str)).upgrade;
                assert_accounted(&upgrade, &format!("{strategy}{settings} {overrides:?}"));
            }
        }
    }

    #[test]
    fn the_hour_of_a_window_changes_neither_the_verdict_nor_the_duration() {
        for strategy in strategies().filter(|name| window(name, 0, 1).is_some()) {
            for minutes in [20, 240] {
                let at = |hour| {
                    simulate(strategy, &window(strategy, hour, minutes).unwrap(), &["objective.max_duration=4h"])
                };
                let midnight = at(0);
                assert_eq!(midnight.upgrade.result, UpgradeResult::Completed, "{strategy}");
                for hour in (1..24).step_by(scaled(11, 1)) {
                    let shifted = at(hour);
                    let case = format!("{strategy}, {minutes} min from {hour}:00");
                    assert_eq!(shifted.verdict, midnight.verdict, "{case}");
                    assert_eq!(shifted.upgrade.maintenance_windows, midnight.upgrade.maintenance_windows, "{case}");
                    let ratio = shifted.upgrade.seconds / midnight.upgrade.seconds;
                    assert!((ratio - 1.0).abs() <= 0.02, "{case}: {ratio}");
                }
            }
        }
    }
}
