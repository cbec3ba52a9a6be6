//! Every strategy is deterministic, and a health check's polling interval delays the upgrade by a bounded amount.

use rollproof::internals::scenario;

use super::{path, strategy_names};
use crate::common::{by_tier, finished, load_with_strategy, run};

#[test]
fn same_seed_gives_the_same_trace_with_every_strategy() {
    for name in strategy_names().step_by(by_tier(4, 1)) {
        let scenario = load_with_strategy("book-ch18", name, &[]);
        let (one, other) = (finished(&scenario, 7, true), finished(&scenario, 7, true));
        assert_eq!(one.outcome.digest, other.outcome.digest, "{name}");
        assert_eq!(one.trace.map(|trace| trace.records), other.trace.map(|trace| trace.records), "{name}");
        assert_eq!(run(&scenario, 7).digest, one.outcome.digest, "{name}: tracing must not change the digest");
    }
}

/// Runs `scenarios/own-plan.toml` with the polling interval `interval_setting`, and returns when its last control-plane
/// health check passes, in seconds.
fn last_health_check_end_secs(interval_setting: &str, start: &str) -> f64 {
    let text = std::fs::read_to_string(path("own-plan"))
        .expect("the built-in scenario exists")
        .replace("every = \"15s\"", interval_setting);
    let own = &[format!("strategy.start=\"{start}\"")];
    let scenario = scenario::parse("own-plan.toml", &text, own, None).unwrap_or_else(|refused| panic!("{refused}"));
    let outcome = run(&scenario, 1);
    let last = |step: &&rollproof::results::Step| step.unit.starts_with("master") && step.phase == "gate";
    outcome.upgrade.steps.iter().filter(last).filter_map(|step| step.end_s).fold(0.0, f64::max)
}

#[test]
fn polling_delays_each_health_check_by_less_than_one_interval() {
    let quick = last_health_check_end_secs("every = \"1s\"", "1m");
    for (period, every) in [(7.0, "every = \"7s\""), (15.0, "every = \"15s\""), (40.0, "every = \"40s\"")] {
        let slow = last_health_check_end_secs(every, "1m");
        // Each of the three control-plane health checks needs two successes, and a failure restarts its polling
        // interval. Slower polling delays each check by less than one interval.
        let delay = slow - quick;
        assert!((0.0..3.0 * period).contains(&delay), "{every}: {slow} s and {quick} s");
    }
}
