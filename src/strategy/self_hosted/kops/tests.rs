//! Tests of complete kOps updates in the strategy test harness. A replacement is Ready 110 s after the old instance is
//! terminated (its static pods 5 s later), and a pod is gone 12 s after eviction.

use proptest::prelude::*;

use crate::base::{IntOrPercent, Span, Time};
use crate::config::{Diagnostics, Reader, Sources, parse, read};
use crate::strategy::catalog::find;
use crate::strategy::tests::harness::{Harness, cluster_spec, time_at_secs};
use crate::world::ids::{MasterId, PoolId};
use crate::world::spec::Spec;
use crate::world::store::{ApiError, NodeReady};

/// Sets up the kOps preset `preset` on the cluster `spec`, with the TOML settings `settings_toml` overriding its
/// defaults.
fn kops_harness(spec: Spec, preset: &str, settings_toml: &str) -> Harness {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let id = sources.add("test", settings_toml);
    let table = parse(&sources, id, &problems);
    let mut reader = Reader::new(&table, &problems);
    let strategy = find(preset).expect("a preset");
    let values = read(strategy.entry, &mut reader);
    reader.finish();
    assert!(problems.is_empty(), "{:?}", problems.sorted());
    Harness::new(spec, (strategy.build)(&values))
}

/// Returns a spec with one control-plane node and two upgraded pools, `clients` and `workers`, of one worker each.
fn two_pool_spec() -> Spec {
    let mut spec = cluster_spec(1, 1);
    spec.pools[PoolId(1)].count = 1;
    spec.pools[PoolId(1)].upgrade = true;
    spec
}

fn kops_update_result(harness: &Harness) -> Result<(), String> {
    harness.outcome.clone().unwrap_or_else(|| panic!("not ended:\n{}", harness.transcript())).1
}

fn expect_logged_at(harness: &Harness, text: &str) -> Time {
    harness.logged_at(text).unwrap_or_else(|| panic!("`{text}` never happened:\n{}", harness.transcript()))
}

fn time_at_hours(hours: u64) -> Time {
    time_at_secs(3600 * hours)
}

#[test]
fn updating_one_control_plane_node_and_one_worker_follows_the_kops_sequence() {
    let mut stage = kops_harness(cluster_spec(1, 1), "kops", "");
    stage.add_ready_pod_on_node("workers-1");
    stage.set_pdb_disruptions_allowed(1);
    stage.run_until(time_at_hours(1));
    assert_eq!(stage.transcript(), include_str!("transcript.txt"), "\n{}", stage.transcript());
}

#[test]
fn control_plane_nodes_are_replaced_one_at_a_time_with_two_validations_each() {
    let mut stage = kops_harness(cluster_spec(3, 0), "kops", "");
    stage.run_until(time_at_hours(1));
    assert_eq!(kops_update_result(&stage), Ok(()));
    let ends: Vec<Time> = (1..=3).map(|n| expect_logged_at(&stage, &format!("order terminate master-{n}"))).collect();
    // Time between terminations: the 15 s interval; four retries 30 s apart, as the node is healthy after 115 s; a
    // second validation after 10 s; the next group's first validation; three API calls of 10 ms (taint, cordon, label);
    // 5 s until the load balancer deregistration is polled; and the 5 s post-drain delay.
    let step = Span::secs(15 + 4 * 30 + 10 + 5 + 5) + Span::millis(30);
    assert_eq!(ends[1], ends[0] + step, "{}", stage.transcript());
    assert_eq!(ends[2], ends[1] + step, "{}", stage.transcript());
    assert!(expect_logged_at(&stage, "end   joining master-1") < ends[1]);
}

#[test]
fn workers_are_untouched_until_the_control_plane_is_updated() {
    let mut stage = kops_harness(cluster_spec(3, 2), "kops", "");
    stage.run_until(time_at_hours(2));
    assert_eq!(kops_update_result(&stage), Ok(()));
    let first =
        expect_logged_at(&stage, "order taint workers-1").min(expect_logged_at(&stage, "order detach workers-2"));
    assert!(first > expect_logged_at(&stage, "end   gate master-3"), "{}", stage.transcript());
}

#[test]
fn a_drain_timeout_fails_its_group_and_the_next_group_starts() {
    let mut stage = kops_harness(two_pool_spec(), "kops", "instance_group_roles = \"node\"");
    stage.add_ready_pod_on_node("clients-1");
    stage.run_until(time_at_hours(2));
    let begun = expect_logged_at(&stage, "begin draining clients-1");
    let ended = expect_logged_at(&stage, "end   draining clients-1");
    assert!(ended >= begun + Span::mins(15) && ended <= begun + Span::mins(15) + Span::secs(5), "{ended}");
    let node = stage.node_id_by_name("clients-1");
    assert!(stage.store.nodes().now(node).unschedulable && stage.instances[node].running);
    assert!(expect_logged_at(&stage, "order terminate workers-1") > ended);
    let why = kops_update_result(&stage).expect_err("a group failed");
    assert!(why.starts_with("instance group clients: failed to drain node clients-1"), "{why}");
}

#[test]
fn an_ignored_drain_failure_still_terminates_the_instance() {
    let mut stage = kops_harness(two_pool_spec(), "kops", "fail_on_drain_error = false\ninstance_groups = \"clients\"");
    stage.add_ready_pod_on_node("clients-1");
    stage.run_until(time_at_hours(2));
    assert_eq!(kops_update_result(&stage), Ok(()));
    assert_eq!(stage.count_logged("order terminate clients-1"), 1);
    assert_eq!(stage.count_logged("order terminate workers-1"), 0);
}

#[test]
fn a_blocked_control_plane_drain_stops_the_whole_update() {
    let mut stage = kops_harness(cluster_spec(3, 1), "kops", "");
    stage.add_ready_pod_on_node("master-1");
    stage.run_until(time_at_hours(2));
    let ended = expect_logged_at(&stage, "end   draining master-1");
    assert_eq!(stage.outcome.as_ref().map(|(at, _)| *at), Some(ended), "{}", stage.transcript());
    assert!(kops_update_result(&stage).is_err());
    assert_eq!(stage.count_logged("order cordon master-2") + stage.count_logged("order taint workers-1"), 0);
}

#[test]
fn failing_validation_stops_the_update_within_30_seconds_of_its_timeout() {
    let mut stage = kops_harness(cluster_spec(3, 1), "kops", "validation_timeout = \"15m10s\"");
    stage.broken_image = true;
    stage.run_until(time_at_hours(2));
    let begun = expect_logged_at(&stage, "begin gate master-1");
    let gates: Vec<Time> = stage.log.iter().filter(|(_, l)| l == "end   gate master-1").map(|(at, _)| *at).collect();
    // kOps's first cluster validation, before the instance group, passes immediately. The second follows the
    // termination.
    assert_eq!((gates[0], gates.len()), (begun, 2), "{}", stage.transcript());
    let opened = expect_logged_at(&stage, "end   soak master-1");
    assert_eq!(gates[1], opened + Span::secs(930), "{}", stage.transcript());
    assert_eq!(stage.outcome.as_ref().map(|(at, _)| *at), Some(gates[1]));
}

#[test]
fn kops_1_15_validation_fails_exactly_at_its_timeout() {
    let mut stage = kops_harness(cluster_spec(3, 1), "kops-1.15", "validation_timeout = \"15m10s\"");
    stage.broken_image = true;
    stage.run_until(time_at_hours(2));
    let ended = stage.outcome.as_ref().map(|(at, _)| *at);
    assert_eq!(
        ended,
        Some(expect_logged_at(&stage, "end   soak master-1") + Span::secs(910)),
        "{}",
        stage.transcript()
    );
}

#[test]
fn an_unready_worker_in_another_group_blocks_kops_1_15_but_not_current_kops() {
    for (preset, passes) in [("kops", true), ("kops-1.15", false)] {
        let mut stage = kops_harness(two_pool_spec(), preset, "instance_groups = \"clients\"");
        stage.schedule_action(time_at_secs(100), |stage| {
            stage.set_node_ready(stage.node_id_by_name("workers-1"), NodeReady::Unknown)
        });
        stage.run_until(time_at_hours(2));
        assert_eq!(kops_update_result(&stage).is_ok(), passes, "{preset}:\n{}", stage.transcript());
    }
}

#[test]
fn a_control_plane_group_error_stops_current_kops_but_not_kops_2018() {
    for (preset, touched) in [("kops", 0), ("kops-1.15", 0), ("kops-2018", 1)] {
        let mut stage = kops_harness(Harness::with_two_pdbs(cluster_spec(3, 0)), preset, "");
        stage.add_ready_pod_on_node("master-1");
        stage.run_until(time_at_hours(2));
        let why = kops_update_result(&stage).expect_err("a group failed");
        assert!(why.contains("instance group master-1: failed to drain node master-1"), "{why}");
        assert_eq!(stage.count_logged("order terminate master-1"), 0);
        assert_eq!(stage.count_logged("order terminate master-2"), touched, "{preset}:\n{}", stage.transcript());
    }
}

#[test]
fn kops_2018_keeps_the_second_control_plane_node_while_the_first_is_missing() {
    for (text, touched) in [("", 0), ("fail_on_validate_error = false", 1), ("cloudonly = true", 1)] {
        let mut stage = kops_harness(cluster_spec(3, 0), "kops-2018", text);
        stage.broken_image = true;
        stage.run_until(time_at_hours(2));
        assert_eq!(stage.count_logged("order terminate master-2"), touched, "{text}:\n{}", stage.transcript());
    }
}

#[test]
fn two_consecutive_validations_catch_a_briefly_healthy_cluster_but_one_does_not() {
    for (preset, caught) in [("kops", true), ("kops-1.15", false)] {
        let mut stage = kops_harness(cluster_spec(3, 0), preset, "start = \"0s\"");
        stage.run_until(time_at_secs(140));
        let end = expect_logged_at(&stage, "order terminate master-1");
        let look = end + Span::secs(15 + 4 * 30);
        stage.schedule_action(look + Span::secs(3), |stage| {
            stage.set_static_pods_ready(MasterId(0), false);
            stage.set_node_ready(stage.node_id_by_name("master-1-2"), NodeReady::False);
        });
        stage.schedule_action(look + Span::secs(50), |stage| {
            stage.set_static_pods_ready(MasterId(0), true);
            stage.set_node_ready(stage.node_id_by_name("master-1-2"), NodeReady::True);
        });
        stage.run_until(time_at_hours(1));
        let next = expect_logged_at(&stage, "order cordon master-2");
        if caught {
            // kOps's cluster validation fails at 10 s and 40 s, then passes at 70 s and 80 s.
            assert_eq!(next, look + Span::secs(80) + Span::millis(10), "{}", stage.transcript());
        } else {
            assert_eq!(next, look, "{}", stage.transcript());
        }
    }
}

#[test]
fn a_waiting_kops_validation_is_woken_only_by_cluster_changes() {
    let mut stage = kops_harness(cluster_spec(1, 0), "kops", "validation_timeout = \"100h\"");
    stage.broken_image = true;
    stage.run_until(time_at_secs(300));
    let calls = stage.actor_calls;
    stage.run_until(time_at_hours(99));
    assert_eq!(stage.actor_calls, calls, "{}", stage.transcript());
}

#[test]
fn the_first_instance_of_an_outdated_group_is_detached_and_validated_alone() {
    let mut stage = kops_harness(cluster_spec(1, 4), "kops", "max_surge = 2\ninstance_groups = \"workers\"");
    stage.run_until(time_at_hours(2));
    assert_eq!(kops_update_result(&stage), Ok(()));
    let (canary, second) =
        (expect_logged_at(&stage, "order detach workers-4"), expect_logged_at(&stage, "order detach workers-3"));
    assert!(second > canary + Span::secs(110), "{}", stage.transcript());
    // After the first instance, kOps updates two at a time, starting with those still attached to the instance group.
    assert_eq!(expect_logged_at(&stage, "order cordon workers-1"), expect_logged_at(&stage, "order cordon workers-2"));
    assert!(expect_logged_at(&stage, "order cordon workers-3") > expect_logged_at(&stage, "order terminate workers-1"));
    assert_eq!(stage.count_logged("begin transition workers-3"), 1);
}

#[test]
fn without_surge_the_first_drained_instance_is_replaced_and_validated_alone() {
    let mut stage =
        kops_harness(cluster_spec(1, 4), "kops", "max_surge = 0\nmax_unavailable = 2\ninstance_groups = \"workers\"");
    stage.run_until(time_at_hours(2));
    assert_eq!(kops_update_result(&stage), Ok(()));
    let cordoned = |n| expect_logged_at(&stage, &format!("order cordon workers-{n}"));
    assert!(cordoned(2) > expect_logged_at(&stage, "end   joining workers-1"), "{}", stage.transcript());
    assert_eq!(cordoned(2), cordoned(3), "{}", stage.transcript());
}

#[test]
fn surge_and_unavailable_both_zero_mean_one_at_a_time() {
    let settings = "max_surge = 0\nmax_unavailable = \"1%\"\ninstance_groups = \"workers\"";
    let mut stage = kops_harness(cluster_spec(1, 2), "kops", settings);
    stage.run_until(time_at_hours(1));
    assert_eq!(kops_update_result(&stage), Ok(()));
    assert!(expect_logged_at(&stage, "order cordon workers-2") > expect_logged_at(&stage, "end   joining workers-1"));
    assert_eq!(IntOrPercent::Percent(1).of_rounding_down(2), 0);
}

#[test]
fn a_cluster_at_the_target_version_is_not_updated_unless_forced() {
    for (text, terminated) in [("", 0), ("force = true", 1)] {
        let mut same = cluster_spec(1, 1);
        same.control_plane.from = same.control_plane.to;
        let mut stage = kops_harness(same, "kops", text);
        stage.run_until(time_at_hours(1));
        assert_eq!(kops_update_result(&stage), Ok(()));
        assert_eq!(stage.count_logged("order terminate master-1"), terminated);
        assert_eq!(stage.count_logged("remark: no rolling update needed: all nodes are up to date"), 1 - terminated);
    }
}

#[test]
fn selecting_an_unknown_instance_group_is_an_error_not_a_no_op() {
    let mut stage = kops_harness(cluster_spec(1, 1), "kops", "instance_groups = \"master-1, wrokers\"");
    stage.run_until(time_at_hours(1));
    assert_eq!(kops_update_result(&stage), Err("unknown instance group `wrokers`".to_owned()));
    assert_eq!(stage.count_logged("order terminate master-1"), 0);
}

#[test]
fn an_excluded_pool_keeps_its_template_and_its_nodes() {
    let mut spec = two_pool_spec();
    spec.pools[PoolId(1)].upgrade = false;
    let mut stage = kops_harness(spec, "kops", "");
    stage.run_until(time_at_hours(1));
    assert_eq!(kops_update_result(&stage), Ok(()));
    assert!(!stage.log.iter().any(|(_, line)| line.contains("clients")), "{}", stage.transcript());
}

#[test]
fn a_control_plane_node_leaves_the_load_balancer_unless_it_is_the_only_one() {
    for (masters, left) in [(1, 0), (3, 1)] {
        let mut stage = kops_harness(cluster_spec(masters, 0), "kops", "");
        stage.run_until(time_at_hours(1));
        assert_eq!(stage.count_logged("order deregister server 1"), left);
    }
}

#[test]
fn an_api_outage_at_the_start_fails_the_update_but_a_later_one_is_waited_out() {
    for (preset, after, said) in [
        ("kops", Span::mins(10), "waiting for kubernetes API to be served: wait time exceeded"),
        ("kops-1.30", Span::ZERO, "kOps stopped because it cannot reach the API server"),
    ] {
        let mut dead = kops_harness(cluster_spec(1, 0), preset, "");
        dead.set_api_availability(Err(ApiError::Timeout));
        dead.run_until(time_at_hours(1));
        assert_eq!(kops_update_result(&dead), Err(said.to_owned()));
        let ended = dead.outcome.as_ref().map(|(at, _)| *at);
        assert!(
            ended.is_some_and(|at| at >= time_at_secs(60) + after && at <= time_at_secs(100) + after),
            "{preset}: {ended:?}"
        );
    }

    let mut back = kops_harness(cluster_spec(1, 0), "kops", "");
    back.schedule_action(time_at_secs(70), |stage| stage.set_api_availability(Err(ApiError::Refused)));
    back.schedule_action(time_at_secs(500), |stage| stage.set_api_availability(Ok(())));
    back.run_until(time_at_hours(1));
    assert_eq!(kops_update_result(&back), Ok(()), "{}", back.transcript());
}

#[test]
fn a_cloned_rolling_update_continues_exactly_like_the_original() {
    let mut whole = kops_harness(cluster_spec(1, 2), "kops", "");
    whole.run_until(time_at_hours(1));
    let mut forked = kops_harness(cluster_spec(1, 2), "kops", "");
    forked.run_until(time_at_secs(200));
    forked.actor = forked.actor.clone();
    forked.run_until(time_at_hours(1));
    assert_eq!(whole.transcript(), forked.transcript());
}

/// An external event during a test. The first field is its time in milliseconds.
#[derive(Clone, Copy, Debug)]
enum InjectedTestEvent {
    SetDisruptionsAllowed(u64, u32),
    ApiOutage(u64, u64),
    NodeNotReady(u64, u64),
}

fn any_external_event() -> impl Strategy<Value = InjectedTestEvent> {
    let moment = 55_000..900_000_u64;
    prop_oneof![
        (moment.clone(), 0..3_u32).prop_map(|(at, allowed)| InjectedTestEvent::SetDisruptionsAllowed(at, allowed)),
        (moment.clone(), 1..20_000_u64).prop_map(|(at, lasting)| InjectedTestEvent::ApiOutage(at, lasting)),
        (moment, 1..90_000_u64).prop_map(|(at, lasting)| InjectedTestEvent::NodeNotReady(at, lasting)),
    ]
}

fn transcript_with_events(events: &[InjectedTestEvent], preset: &str, poll_every_tick: bool) -> String {
    let mut stage = kops_harness(cluster_spec(1, 2), preset, "drain_timeout = \"3m\"\nfail_on_drain_error = false");
    stage.polls_every_tick = poll_every_tick;
    for worker in ["workers-1", "workers-1", "workers-2"] {
        stage.add_ready_pod_on_node(worker);
    }
    let after = |millis| Time::ZERO + Span::millis(millis);
    for happening in events.iter().copied() {
        match happening {
            InjectedTestEvent::SetDisruptionsAllowed(at, allowed) => {
                stage.schedule_action(after(at), move |stage| stage.set_pdb_disruptions_allowed(allowed))
            }
            InjectedTestEvent::ApiOutage(at, lasting) => {
                stage.schedule_action(after(at), |stage| stage.set_api_availability(Err(ApiError::Timeout)));
                stage.schedule_action(after(at + lasting), |stage| stage.set_api_availability(Ok(())));
            }
            InjectedTestEvent::NodeNotReady(at, lasting) => {
                stage.schedule_action(after(at), |stage| {
                    stage.set_node_ready(stage.node_id_by_name("workers-2"), NodeReady::False)
                });
                stage.schedule_action(after(at + lasting), |stage| {
                    stage.set_node_ready(stage.node_id_by_name("workers-2"), NodeReady::True)
                });
            }
        }
    }
    stage.run_until(time_at_hours(2));
    stage.transcript()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::base::scaled_proptest_case_count(48)))]

    #[test]
    fn polling_only_after_changes_matches_polling_at_every_tick(
        events in prop::collection::vec(any_external_event(), 0..12),
        preset in prop::sample::select(vec!["kops", "kops-1.15"]),
    ) {
        prop_assert_eq!(
            transcript_with_events(&events, preset, false), transcript_with_events(&events, preset, true)
        );
    }
}
