//! Invariants that may be false for a while: `for` and `recovers_within`.

use std::time::Duration;

use rollproof::{FixStatus, Invariant, Scenario, Verdict};

use super::{one_fault, platform};
use crate::common::{assert_contains, run};

/// A spare node fails for good, and may be unready for this long. As a limit and as a closure.
fn lost_node(hours: u64, overrides: &[&str]) -> [Scenario; 2] {
    let fault = "fault=[{ kind = 'node-power-off', target = 'spare-1', at = '5m', lasting = 'never' }]";
    let pools = "node_pool=[{ name = 'workers', count = 6 }, { name = 'spare', count = 1, upgrade = false, runs_apps = false }]";
    let overrides = [overrides, &[pools, fault]].concat();
    let limit = format!("invariant.back={{ measure = 'unready-nodes', max = 0, for = '{hours}h' }}");
    let closure = Invariant::recovers_within("back", Duration::from_secs(hours * 3600), |it| it.unready_nodes() == 0);
    [platform(&[&overrides[..], &[&limit]].concat()), platform(&overrides).with_invariant(closure)]
}

#[test]
fn a_run_waits_until_an_open_stretch_reaches_its_duration() {
    for scenario in lost_node(5, &[]) {
        let outcome = run(&scenario, 1);
        let result = &outcome.invariants[0];
        assert_eq!((result.holds, result.longest_s), (false, Some(5.0 * 3600.0)));
        assert_eq!(result.at_s, Some(outcome.sim_seconds));
    }
}

#[test]
fn a_stretch_that_the_time_limit_cuts_off_is_undecided() {
    for scenario in lost_node(5, &["limits.horizon=4h"]) {
        let outcome = scenario.run(1).unwrap();
        assert_eq!((outcome.verdict, outcome.invariants[0].complete), (Verdict::Undecided, false));
        assert_contains(&outcome.ensure_holds().unwrap_err().to_string(), "`back` had recovered");
        let searched = scenario.search_runs(4).unwrap();
        assert!(searched.verdict != Verdict::Holds && !searched.invariants[0].complete);
    }
}

#[test]
fn a_search_replays_its_longest_stretch_and_keeps_the_worst_value() {
    let scenario = platform(&[
        "invariant.plain={ measure = 'unavailable-pods', of = '*', max = 'any' }",
        "invariant.timed={ measure = 'unavailable-pods', of = '*', max = 0, for = '10m' }",
    ]);
    let outcome = scenario.search_runs(8).unwrap();
    let [plain, timed] = &outcome.invariants[..] else { panic!("there are two invariants") };
    assert_eq!((timed.holds, timed.worst, plain.longest_s), (true, plain.worst, None));
    assert_eq!(timed.object.as_deref(), Some("data/db"));
    assert_eq!(scenario.replay(timed.replay.as_ref().unwrap()).unwrap().invariants[1].longest_s, timed.longest_s);
}

#[test]
fn a_duration_that_an_estimate_decides_says_so_either_way() {
    let run = |grace: f64, more: &[&str]| {
        let strategy = "strategy={ name = 'gke-surge', max_surge = 0, max_unavailable = 1 }";
        let limit = format!("invariant.x={{ measure = 'pending-pods', max = 0, for = '{grace:.0}s' }}");
        platform(&[&[strategy, "node_pool.workers.count=3", &limit], more].concat()).run(1).unwrap()
    };
    let longest = run(3600.0, &[]).invariants[0].longest_s.unwrap();
    assert_contains(&run(longest + 5.0, &[]).invariants[0].warnings[0], "node_pool.workers.node_time");
    let late = serde_json::to_value(run(longest - 5.0, &[])).unwrap();
    assert_eq!(late["estimates"][0]["finding"], "violation:x");
    assert_eq!(run(longest + 5.0, &["node_pool.workers.node_time=3m"]).invariants[0].warnings, [""; 0]);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_long_wait_for_a_node_gets_a_tested_fix() {
        let scenario = platform(&[
            "strategy={ name = 'gke-surge', max_surge = 0, max_unavailable = 1 }",
            "node_pool.workers.count=3",
            "node_pool.workers.node_time=5m",
            "invariant.placed={ measure = 'pending-pods', max = 0, for = '2m' }",
        ]);
        let outcome = scenario.search_runs(4).unwrap();
        let finding = outcome.findings.iter().find(|finding| finding.id == "violation:placed").unwrap();
        assert_contains(&finding.description(), "pod db-");
        assert_eq!((finding.cause, finding.fix_status), ("pending-limit", FixStatus::Tested));
    }

    #[test]
    fn a_proof_times_the_stretches_beyond_the_bound_for_its_number_of_faults() {
        let limit = "invariant.x={ measure = 'unavailable-pods', of = 'web', max = 1, for = '5s' }";
        let slow = ["app.web.start_up=30s", "app.web.readiness.period=2s", "node_pool.workers.count=4", limit];
        // The other workloads would only add runs.
        let slow = [&slow[..], &["app.kafka.replicas=0", "app.db.replicas=0"]].concat();
        let flawed = platform(&slow).prove(&one_fault("pod-delete")).unwrap();
        assert_eq!((flawed.levels[0].verdict, flawed.invariants[0].holds), (Some(Verdict::Holds), false));
        assert!(flawed.invariants[0].longest_s > Some(5.0));
        let lenient = platform(&[&slow[..], &["invariant.x.faults.1.max=2"]].concat());
        assert_eq!(lenient.prove(&one_fault("pod-delete")).unwrap().invariants[0].longest_s, Some(0.0));
    }
}

#[test]
fn a_failure_says_why_it_lasted_with_one_notation_for_times() {
    let pool = "node_pool=[{ name = 'workers', count = 3, node_time = '5m' }]";
    let full = [pool, "strategy={ name = 'gke-surge', max_surge = 0, max_unavailable = 1 }"];
    let limit = "invariant.back={ measure = 'unavailable-pods', of = 'data/db', max = 0, for = '3m' }";
    let closure =
        Invariant::recovers_within("back", Duration::from_secs(180), |it| it.workload("data/db").unavailable() == 0);
    for scenario in [platform(&[&full[..], &[limit]].concat()), platform(&full).with_invariant(closure)] {
        let outcome = scenario.run(1).unwrap();
        let message = outcome.ensure_holds().unwrap_err().to_string();
        for text in [&message, &outcome.findings[0].description()] {
            assert_contains(text, "for a node. It was Pending until node workers-");
        }
        assert_contains(&message, " 3 min");
        assert!(!message.contains(" s drain") && !message.contains("relax the invariant"), "{message}");
    }
}

#[test]
fn a_node_that_stays_cordoned_names_its_longest_phase() {
    let limit = "invariant.back={ measure = 'cordoned-nodes', max = 0, for = '5m' }";
    let outcome = platform(&[limit, "app.web.pre_stop=8m", "app.web.grace=9m"]).run(1).unwrap();
    assert_contains(&outcome.ensure_holds().unwrap_err().to_string(), "in the draining phase");
}

#[test]
fn a_lost_quorum_is_stated_once() {
    let outcome = platform(&["cluster.control_plane.replicas=2"]).run(1).unwrap();
    let message = outcome.ensure_holds().unwrap_err().to_string();
    let reason = outcome.reasons.iter().find(|reason| reason.invariant == "etcd-quorum").unwrap();
    assert_eq!(message.matches(&reason.message).count(), 1, "{message}");
}
