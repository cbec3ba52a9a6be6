//! The number of simulation events depends on state changes, not on request rates or idle time.

use rollproof::results::UpgradeResult;

use crate::common::{load, run};

#[test]
fn event_count_is_independent_of_the_request_rate() {
    let slow = run(&load("book-ch18", &["app.web.traffic.new.rps=100", "app.web.traffic.kept.rps=100"]), 1);
    let fast = run(&load("book-ch18", &["app.web.traffic.new.rps=1000000", "app.web.traffic.kept.rps=1000000"]), 1);
    assert_eq!(slow.events, fast.events);
    assert!(fast.requests.sent > 1_000 * slow.requests.sent);
}

/// The run reaches its time limit before the upgrade starts.
#[test]
fn idle_time_before_an_upgrade_adds_no_events() {
    let quiet = |hours: u32| {
        let (start, horizon) = (format!("strategy.start=\"{}h\"", hours + 1), format!("limits.horizon=\"{hours}h\""));
        run(&load("book-ch18", &[&start, &horizon]), 1)
    };
    let (hour, month) = (quiet(1), quiet(720));
    assert_eq!(hour.events, month.events);
    assert!(month.requests.sent > 700 * hour.requests.sent, "clients send requests for the whole month");
}

/// Backoffs, syncs and relists caused by the upgrade all end within half an hour of it.
#[test]
fn idle_time_after_an_upgrade_adds_no_events() {
    let quiet = |hours: u32| {
        let tail = format!("limits.tail=\"{hours}h\"");
        let outcome = run(&load("book-ch18", &[&tail, "limits.horizon=\"1000h\""]), 1);
        assert_eq!(outcome.upgrade.result, UpgradeResult::Completed);
        outcome
    };
    let (hour, month) = (quiet(1), quiet(720));
    assert_eq!(hour.events, month.events);
    assert!(month.sim_seconds - hour.sim_seconds == 719.0 * 3600.0);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    /// Counts only the events of the workers' upgrade: those of the control plane do not grow with the node count.
    #[test]
    fn events_grow_linearly_with_nodes() {
        let per_node = |nodes: u32| {
            let size = [format!("node_pool.workers.count={nodes}"), format!("app.web.replicas={}", nodes * 4)];
            let events = |upgrade: &str| {
                let outcome = run(&load("perf/linear", &[&size[0], &size[1], upgrade]), 1);
                assert_eq!(outcome.upgrade.result, UpgradeResult::Completed);
                outcome.events
            };
            let workers = events("node_pool.workers.upgrade=true") - events("node_pool.workers.upgrade=false");
            workers as f64 / f64::from(nodes)
        };
        let (few, many) = (per_node(50), per_node(500));
        assert!((many / few - 1.0).abs() < 0.03, "{few} events per node with 50 nodes, {many} with 500");
    }
}
