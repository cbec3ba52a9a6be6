//! Invariants about each node or pod.

use proptest::prelude::*;
use rollproof::{Invariant, Outcome, Scenario, Span, Verdict};

use crate::common::{assert_contains, parse};

/// Each node has one pod, whose shutdown keeps it cordoned.
const CLUSTER: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.36.2" }
strategy = { name = "gke-surge", max_surge = 1 }
node_pool = [{ name = "workers", count = 3 }]
app.web = { replicas = 3, spread = "one-per-host", pre_stop = "4m", grace = "20m", readiness.period = "2s" }
"#;
const SLOW_SHUTDOWN: &str = "app.web.pre_stop=15m";

fn cluster(overrides: &[&str]) -> Scenario {
    parse("cluster.toml", CLUSTER, overrides)
}

fn with_limit(limit: &str, overrides: &[&str]) -> Outcome {
    let limit = format!("invariant.rule={{ {limit} }}");
    cluster(&[overrides, &[&limit]].concat()).run(1).expect("the scenario runs")
}

fn with_condition(invariant: &Invariant, overrides: &[&str]) -> Outcome {
    cluster(overrides).with_invariant(invariant.clone()).run(1).expect("the scenario runs")
}

/// The object that the only finding names.
#[track_caller]
fn offender(outcome: &Outcome) -> &str {
    assert_eq!((outcome.verdict, outcome.findings.len()), (Verdict::Refuted, 1), "{:?}", outcome.findings);
    let object = outcome.invariants[0].object.as_deref().expect("an object");
    assert_contains(&outcome.findings[0].problem, object);
    object
}

#[test]
fn a_limit_gives_each_node_its_own_time() {
    let limit = "measure = 'cordoned-nodes', per = 'node', max = 0, for = '12m'";
    assert_eq!(with_limit(limit, &[]).verdict, Verdict::Holds);
    let violated = with_limit(limit, &[SLOW_SHUTDOWN]);
    assert!(offender(&violated).starts_with("workers-"));
    assert_eq!(violated.findings[0].cause, "node-recovery-limit");
}

#[test]
fn waits_that_overlap_count_apart_for_each_pod() {
    let slow = ["app.web.pre_stop=0s", "app.web.start_up=10m"];
    let limit = |per| format!("measure = 'unavailable-pods', of = 'web', {per} max = 0, for = '11m'");
    assert_eq!(with_limit(&limit(""), &slow).verdict, Verdict::Refuted);
    assert_eq!(with_limit(&limit("per = 'pod',"), &slow).verdict, Verdict::Holds);
    assert!(offender(&with_limit(&limit("per = 'pod',"), &["app.web.start_up=12m"])).starts_with("web-"));
}

#[test]
fn a_limit_names_the_node_that_is_away_the_longest() {
    let limit = "measure = 'ready-nodes', per = 'node', min = 1, for = '5m'";
    let faults = "fault=[{ kind = 'node-link-cut', target = 'workers-1', at = '1m', lasting = '7m' }, \
                  { kind = 'node-link-cut', target = 'workers-2', at = '1m', lasting = '9m' }]";
    assert!(with_limit(limit, &["strategy={ name = 'none' }"]).invariants[0].holds);
    let outcome = with_limit(limit, &["strategy={ name = 'none' }", faults]);
    assert_eq!((outcome.invariants[0].holds, outcome.invariants[0].object.as_deref()), (false, Some("workers-2")));
}

#[test]
fn a_limit_that_no_single_object_can_violate_is_refused() {
    for limit in [
        "measure = 'cordoned-nodes', per = 'node', max = 1",
        "measure = 'ready-nodes', per = 'node', max = 1",
        "measure = 'extra-nodes', per = 'node', max = 0",
        "measure = 'cordoned-nodes', per = 'pod', max = 0",
    ] {
        assert!(cluster(&[]).to_builder().set(&format!("invariant.rule={{ {limit} }}")).build().is_err(), "{limit}");
    }
}

#[test]
fn a_condition_reads_how_long_a_node_is_cordoned() {
    let short = Invariant::for_each_node("short cordons", |node| node.cordoned_for() <= Span::mins(12));
    assert_eq!(with_condition(&short, &[]).verdict, Verdict::Holds);
    assert!(offender(&with_condition(&short, &[SLOW_SHUTDOWN])).starts_with("workers-"));
}

#[test]
fn two_ages_put_two_events_in_order() {
    let cordon_first = Invariant::for_each_pod("cordon first", |pod| {
        pod.node().is_none_or(|node| !pod.is_terminating() || node.cordoned_for() > pod.terminating_for())
    });
    assert_eq!(with_condition(&cordon_first, &[]).verdict, Verdict::Holds);
    let deleted = "fault=[{ kind = 'pod-delete', target = 'web-0', at = '10s' }]";
    assert!(offender(&with_condition(&cordon_first, &[deleted])).starts_with("web-"));
}

#[test]
fn a_run_goes_on_until_a_lasting_state_violates_the_condition() {
    let returns = Invariant::for_each_node("returns", |node| node.unready_for() <= Span::mins(90));
    let lost = "fault=[{ kind = 'node-link-cut', target = 'workers-1', at = '1m', lasting = 'never' }]";
    let result = &with_condition(&returns, &["strategy={ name = 'none' }", lost]).invariants[0];
    assert_eq!((result.holds, result.object.as_deref()), (false, Some("workers-1")));
}

#[test]
fn a_violated_count_lists_the_missing_pods_and_names_no_flag() {
    let overrides = ["app.web.pre_stop=0s", "fault=[{ kind = 'registry-down', at = '1m', lasting = '50m' }]"];
    let serves = Invariant::always("serves", |state| state.workload("web").serving() >= 1);
    let failure = with_condition(&serves, &overrides).ensure_holds().expect_err("no pod can start").to_string();
    let failure = failure.split_whitespace().collect::<Vec<_>>().join(" ");
    assert_contains(&failure, "unable to pull its image");
    assert_contains(&failure, "registry-down");
    assert!(!failure.contains(" --"), "{failure}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]

    #[test]
    fn a_limit_and_a_condition_agree_about_each_node(shutdown_s in 0..900_u64, allowed_s in 1..900_u64) {
        let shutdown = format!("app.web.pre_stop={shutdown_s}s");
        let limit = format!("measure = 'cordoned-nodes', per = 'node', max = 0, for = '{allowed_s}s'");
        let condition = Invariant::for_each_node("rule", move |node| node.cordoned_for() <= Span::secs(allowed_s));
        let stated = with_limit(&limit, &[&shutdown]);
        let coded = with_condition(&condition, &[&shutdown]);
        prop_assert_eq!(stated.invariants[0].holds, coded.invariants[0].holds);
    }
}
