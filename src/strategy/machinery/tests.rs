//! Tests of upgrade plans in the strategy test harness, where a node is Ready 70 s after launch and a pod is gone 12 s
//! after eviction.

use proptest::prelude::*;

use super::{Groups, Plan, Stage, Step, Transition, Window};
use crate::base::{Span, Time};
use crate::strategy::tests::external_events::{InjectedClusterEvent, any_external_event};
use crate::strategy::tests::harness::{
    StrategyHarness, build_upgrade_strategy_from_toml, cluster_spec, time_at_hours, time_at_secs,
};
use crate::world::store::objects::NodeReady;

/// Sets up the named strategy with default settings on one control-plane node and two workers.
fn harness_for_strategy(name: &str) -> StrategyHarness {
    harness_with_settings(name, "", 1, 2)
}

fn harness_with_settings(
    strategy_name: &str,
    settings: &str,
    control_plane_nodes: u32,
    workers: u32,
) -> StrategyHarness {
    StrategyHarness::new(
        cluster_spec(control_plane_nodes, workers),
        build_upgrade_strategy_from_toml(strategy_name, settings),
    )
}

/// Returns the hours since the start of the simulation, rounded down, of the log lines that start with `line_prefix`.
fn elapsed_hours_at_matching_log_lines(harness: &StrategyHarness, line_prefix: &str) -> Vec<u64> {
    harness
        .times_logged(line_prefix)
        .iter()
        .map(|at| at.since(Time::ZERO).as_nanos() / Span::mins(60).as_nanos())
        .collect()
}

#[test]
fn a_surge_upgrade_removes_the_old_node_only_when_the_new_one_is_ready() {
    let mut harness = harness_for_strategy("gke-surge");
    harness.run_until(time_at_hours(1));
    let grown = harness.logged_at("order grow workers by place 3").expect("a surge node is requested");
    let cordoned = harness
        .logged_at("order cordon workers-1")
        .or(harness.logged_at("order cordon workers-2"))
        .expect("an old node is cordoned");
    assert!(cordoned >= grown + Span::secs(40 + 60 + 10));
    assert_eq!(harness.times_logged("order retire").len(), 2);
    assert_eq!(harness.upgrade_result(), Ok(()));
}

#[test]
fn a_static_pod_that_never_runs_restores_the_old_manifests() {
    let mut harness = harness_for_strategy("kubeadm");
    // With a broken image, no upgraded static pod ever starts.
    harness.broken_image = true;
    harness.run_until(time_at_hours(1));
    let (at, result) = harness.outcome.clone().expect("the command fails");
    assert!(result.expect_err("the upgrade fails").contains("is not Running"));
    let swaps: Vec<(Time, String)> =
        harness.log.iter().filter(|(_, line)| line.starts_with("order swap")).cloned().collect();
    let [(tried, to), (back, from)] = swaps.as_slice() else { panic!("{}", harness.transcript()) };
    assert!(to.ends_with("to 1.15.7") && from.ends_with("to 1.14.10"), "{to}, {from}");
    assert_eq!((*back, at), (*tried + Span::mins(5), *tried + Span::mins(5)));
}

#[test]
fn a_node_that_never_joins_stalls_gke_and_fails_eks_at_its_timeout() {
    for (name, ends) in [("gke-surge", false), ("eks-managed", true)] {
        let mut harness = harness_for_strategy(name);
        harness.run_until(time_at_secs(200));
        harness.broken_image = true;
        harness.run_until(time_at_hours(10));
        let calls = harness.actor_calls;
        assert_eq!(harness.outcome.is_some(), ends, "{name}");
        harness.run_until(time_at_hours(100));
        assert_eq!(harness.actor_calls, calls, "{name} is not called while nothing changes");
    }
}

#[test]
fn an_agent_holding_the_reboot_lock_blocks_the_others_without_busy_polling() {
    let mut harness = harness_for_strategy("kured");
    harness.add_ready_pods(&["workers-1", "workers-2"]);
    harness.run_until(time_at_hours(3));
    let (calls, cordons) = (harness.actor_calls, harness.times_logged("order cordon").len());
    assert!(cordons <= 2);
    harness.run_until(time_at_hours(300));
    assert_eq!(harness.actor_calls, calls);
}

#[test]
fn node_upgrades_start_only_within_the_daily_maintenance_window() {
    let opens = Span::mins(60);
    let window = Window { opens, lasts: Span::mins(5), every: Span::mins(24 * 60), finishes: false };
    let steps = vec![Step::Transition(Transition::Reboot), Step::Gate(super::parts::node_ready(Span::mins(10)))];
    let mut plan = Plan::of(Span::ZERO, vec![Stage::of("workers", Groups::Workers, steps)]);
    plan.window = Some(window);
    let mut harness = StrategyHarness::new(cluster_spec(1, 2), Box::new(super::PlanExecutor::new(plan)));
    harness.run_until(time_at_hours(100));
    assert_eq!(harness.logged_at("order reboot workers-1"), Some(Time::ZERO + opens));
    assert_eq!(harness.logged_at("order reboot workers-2"), Some(time_at_hours(25)));
}

#[test]
fn a_cloned_plan_continues_exactly_like_the_original() {
    for name in ["cluster-api", "aks-rolling", "canary-pool", "openshift-mco"] {
        let mut whole = harness_for_strategy(name);
        whole.run_until(time_at_hours(3));
        let mut forked = harness_for_strategy(name);
        forked.run_until(time_at_secs(300));
        forked.actor = forked.actor.clone();
        forked.run_until(time_at_hours(3));
        assert_eq!(whole.transcript(), forked.transcript(), "{name}");
    }
}

#[test]
fn a_closed_maintenance_window_launches_nothing_but_started_blue_green_continues() {
    let window = "maintenance_window_start = \"2h\"\nmaintenance_window_duration = \"4m\"";
    let mut surge = harness_with_settings("gke-surge", window, 1, 2);
    surge.run_until(time_at_hours(80));
    assert_eq!(elapsed_hours_at_matching_log_lines(&surge, "order grow"), [2, 26], "one node is upgraded per day");
    let mut blue = harness_with_settings("gke-blue-green", window, 1, 2);
    blue.run_until(time_at_hours(80));
    assert_eq!(
        elapsed_hours_at_matching_log_lines(&blue, "order retire"),
        [3, 3],
        "the upgrade and soak fit in one window"
    );
}

#[test]
fn an_expired_kured_lock_lets_the_next_node_reboot_while_the_first_is_down() {
    for (settings, reboots) in [("", 1), ("lock_ttl = \"30m\"", 3)] {
        let mut harness = harness_with_settings("kured", settings, 1, 2);
        harness.broken_image = true;
        harness.run_until(time_at_hours(30));
        let found = harness.times_logged("order reboot").len();
        assert_eq!(found, reboots, "{settings}");
    }
}

#[test]
fn kured_reboots_nodes_only_within_the_daily_window() {
    let mut harness = harness_with_settings("kured", "start_time = \"22h\"\nend_time = \"2h\"", 1, 2);
    harness.run_until(time_at_hours(72));
    let at: Vec<u64> =
        elapsed_hours_at_matching_log_lines(&harness, "order cordon").iter().map(|hours| hours % 24).collect();
    assert_eq!(at.len(), 3);
    assert!(at.iter().all(|hour| *hour >= 22 || *hour < 2), "{at:?}");
}

#[test]
fn quorum_guard_allows_one_control_plane_node_down_despite_max_unavailable() {
    let mut harness = harness_with_settings("openshift-mco", "max_unavailable = 3", 3, 3);
    harness.run_until(time_at_hours(5));
    assert_eq!(harness.upgrade_result(), Ok(()));
    let (masters, workers) =
        (harness.times_logged("order reboot master"), harness.times_logged("order reboot workers"));
    assert!(masters.windows(2).all(|pair| pair[1] >= pair[0] + Span::secs(70)), "{masters:?}");
    assert_eq!((masters.len(), workers.len()), (3, 3));
    let cordons = harness.times_logged("order cordon workers");
    assert_eq!(cordons, [cordons[0]; 3], "workers are upgraded at the same time");
}

#[test]
fn openshift_alerts_after_an_hour_of_draining_and_keeps_trying() {
    let mut harness = harness_for_strategy("openshift-mco");
    harness.add_ready_pod_on_node("workers-1");
    harness.run_until(time_at_hours(5));
    let drains = harness.logged_at("begin draining workers-1").expect("the drain starts");
    let alerts = harness.expect_logged_at("remark: alert: drain of node workers-1 has not finished yet");
    assert_eq!(alerts, drains + Span::mins(60));
    assert!(harness.outcome.is_none());
}

#[test]
fn a_zero_node_budget_blocks_disruption_and_a_scheduled_one_only_while_active() {
    let mut never = harness_with_settings("karpenter-drift", "budget = 0", 1, 2);
    never.run_until(time_at_hours(200));
    assert_eq!(never.times_logged("order cordon"), []);
    let mut office = harness_with_settings("karpenter-drift", "schedule = \"0s\"\nduration = \"8h\"", 1, 2);
    office.run_until(time_at_hours(12));
    assert_eq!(office.times_logged("order cordon").first(), Some(&time_at_hours(8)));
}

#[test]
fn a_pod_is_deleted_its_own_grace_period_before_the_node_termination_deadline() {
    let mut harness = harness_with_settings("karpenter-drift", "termination_grace_period = \"30m\"", 1, 1);
    harness.add_ready_pod_on_node("workers-1");
    harness.run_until(time_at_hours(3));
    let drains = harness.logged_at("begin draining workers-1").expect("the drain starts");
    let grace = harness.spec.apps.iter().next().expect("web").grace;
    assert_eq!(harness.logged_at("order delete web-0"), Some(drains + Span::mins(30) - grace));
}

#[test]
fn gardener_deletes_a_pod_after_its_eviction_retries_not_at_the_drain_timeout() {
    let mut harness = harness_with_settings("gardener-mcm", "max_evict_retries = 30", 1, 1);
    harness.add_ready_pod_on_node("workers-1");
    harness.run_until(time_at_hours(3));
    let tried = harness.logged_at("order evict web-0").expect("eviction is tried first");
    assert_eq!(harness.logged_at("order delete web-0"), Some(tried + Span::mins(10)));
}

#[test]
fn cluster_api_does_not_wait_for_pods_on_an_unreachable_node() {
    for (ready, ends) in [(NodeReady::Unknown, true), (NodeReady::True, false)] {
        let mut harness = harness_for_strategy("cluster-api");
        harness.add_ready_pod_on_node("workers-1");
        harness.set_pdb_disruptions_allowed(1);
        // Make the pod take practically forever to terminate, as it does when its kubelet is down.
        harness.pod_termination_time = Span::mins(60 * 1000);
        harness.schedule_node_ready(time_at_secs(400), "workers-1", ready);
        harness.run_until(time_at_hours(3));
        assert_eq!(!harness.times_logged("order retire workers-1").is_empty(), ends);
    }
}

#[test]
fn canceling_during_a_drain_restores_the_old_nodes() {
    for name in ["gke-blue-green", "aks-blue-green", "blue-green-manual"] {
        let mut harness = harness_with_settings(name, "cancel_after = \"3m\"", 1, 2);
        harness.add_ready_pods(&["workers-1", "workers-2"]);
        harness.run_until(time_at_hours(3));
        assert!(harness.upgrade_result().expect_err("the upgrade rolls back").contains("rolled back"), "{name}");
        let back = harness.logged_at("order uncordon workers-1").expect("blue is uncordoned");
        assert!(harness.log.iter().all(|(at, line)| *at < back || !line.starts_with("order grow")), "{name}");
        for green in ["workers-3", "workers-4"] {
            assert!(harness.logged_at(&format!("order cordon {green}")) == Some(back), "{name}");
            assert!(harness.logged_at(&format!("order retire {green}")).is_some(), "{name}");
        }
    }
}

/// Source: kubespray roles/upgrade/pre-upgrade/tasks/main.yml, the `rescue` section of the "Node draining" block.
#[test]
fn kubespray_uncordons_a_node_after_a_failed_drain_unless_disabled() {
    let uncordons = "upgrade_node_uncordon_after_drain_failure = false";
    let goes_on = "upgrade_node_fail_if_drain_fails = false";
    for (settings, uncordoned, ends) in [("", true, Err(())), (uncordons, false, Err(())), (goes_on, true, Ok(()))] {
        let mut harness = harness_with_settings("kubespray", settings, 1, 1);
        harness.add_ready_pod_on_node("workers-1");
        harness.run_until(time_at_hours(3));
        let drained = harness.logged_at("end   draining workers-1").expect("the drain ends");
        let (at, result) = harness.outcome.clone().expect("the playbook ends");
        assert_eq!(result.map_err(drop), ends, "{settings}");
        let back = harness.logged_at("order uncordon workers-1").filter(|back| *back <= drained);
        assert_eq!(back.is_some(), uncordoned, "{settings}");
        assert!(drained <= at, "{settings}");
    }
}

#[test]
fn an_eks_control_plane_rolls_back_if_it_is_not_healthy_in_time() {
    let mut harness = harness_with_settings("eks-managed", "", 3, 2);
    harness.schedule_action(time_at_secs(200), |harness| harness.broken_image = true);
    harness.schedule_action(time_at_secs(1300), |harness| harness.broken_image = false);
    harness.run_until(time_at_hours(3));
    assert!(harness.upgrade_result().expect_err("the upgrade fails").contains("masters was rolled back"));
    let reverts = ["template of masters: 1.14.10", "order template of masters: 1.14.10"];
    assert_eq!(harness.count_logged(reverts[0]) + harness.count_logged(reverts[1]), 1);
    let masters = harness.instances.iter().filter(|machine| machine.running && machine.master.is_some());
    assert!(masters.clone().count() == 3 && masters.clone().all(|machine| machine.version.to_string() == "1.14.10"));
    assert_eq!(harness.times_logged("order grow workers"), [], "no node group is touched");
}

#[test]
fn a_blocked_drain_fails_the_job_at_its_deadline_and_no_other_node_starts() {
    let mut harness = harness_with_settings("system-upgrade-controller", "agent_concurrency = 1", 1, 2);
    harness.add_ready_pods(&["workers-1", "workers-2"]);
    harness.run_until(time_at_hours(30));
    let cordons = harness.times_logged("order cordon workers").len();
    assert_eq!((cordons, harness.outcome.is_none()), (1, true));
    // The upgrade Job's 15 min deadline counts from the start of the upgrade at 60 s, including the time that the Job
    // waits for the control plane.
    let took = harness.times_logged("remark: failed to drain")[0].since(time_at_secs(60));
    assert!((Span::mins(15)..Span::mins(15) + Span::secs(6)).contains(&took), "{took}");
}

#[test]
fn a_tool_restarted_after_a_crash_at_any_time_ends_with_the_same_node_count() {
    let names = [
        "kops",
        "kubeadm",
        "cluster-api",
        "gke-surge",
        "gke-blue-green",
        "eks-managed",
        "aks-rolling",
        "aks-blue-green",
        "karpenter-drift",
        "system-upgrade-controller",
        "talos-k8s",
        "talos-os",
        "openshift-mco",
        "gardener-mcm",
        "asg-instance-refresh",
        "kured",
    ];
    for name in names {
        for died in [90, 170, 300, 420, 500, 700, 900] {
            let mut harness = harness_with_settings(name, "", 3, 2);
            harness.run_until(time_at_secs(died));
            let finished = harness.outcome.is_some();
            harness.restart_tool(build_upgrade_strategy_from_toml(name, ""), time_at_secs(died + 60));
            harness.run_until(time_at_hours(40));
            assert_eq!(harness.upgrade_result(), Ok(()), "{name} at {died}");
            harness.run_remaining_events();
            let running = harness.instances.iter().filter(|machine| machine.running).count();
            assert_eq!(running, 5, "{name} at {died}");
            let cordoned = harness
                .instances
                .entries()
                .filter(|(node, machine)| machine.running && harness.store.nodes().now(*node).unschedulable);
            assert!(finished || cordoned.count() == 0, "{name} at {died}");
        }
    }
}

#[test]
fn with_two_pdbs_on_a_pod_every_tool_ends_or_reports_why_it_waits() {
    for name in
        ["kubeadm", "cluster-api", "gke-surge", "eks-managed", "aks-rolling", "karpenter-drift", "openshift-mco"]
    {
        let mut harness = StrategyHarness::new(
            StrategyHarness::add_second_pdb(cluster_spec(1, 2)),
            build_upgrade_strategy_from_toml(name, ""),
        );
        harness.add_ready_pods(&["workers-1", "workers-2"]);
        harness.run_until(time_at_hours(9));
        let orders = &harness.actor_output;
        assert!(harness.outcome.is_some() || !orders.blocked.is_empty() || !orders.setbacks.is_empty(), "{name}");
    }
}

#[test]
fn a_maintenance_window_opened_before_midnight_stays_open_until_its_end() {
    let (opens, lasts) = (Span::mins(22 * 60), Span::mins(6 * 60));
    let night = Window { opens, lasts, every: Span::mins(24 * 60), finishes: false };
    let closed_until = |at| night.next_opening_if_closed(at);
    for open in [time_at_hours(0), time_at_secs(4 * 3600 - 1), time_at_hours(22), time_at_hours(27)] {
        assert_eq!(closed_until(open), None, "{open}");
    }
    for (closed, reopens) in [(4, 22), (21, 22), (28, 46)] {
        assert_eq!(closed_until(time_at_hours(closed)), Some(time_at_hours(reopens)));
    }
    assert_eq!(night.closing_time_if_open(time_at_hours(1)), Some(time_at_hours(4)));
    let evening = Window { lasts: Span::secs(3600), ..night };
    assert_eq!(evening.next_opening_if_closed(time_at_hours(0)), Some(time_at_hours(22)));
}

fn run_with_injected_events_and_get_log(
    events: &[InjectedClusterEvent],
    strategy_name: &str,
    poll_every_tick: bool,
) -> String {
    harness_for_strategy(strategy_name).run_with_injected_events_and_get_log(
        events,
        poll_every_tick,
        time_at_secs(40 * 60),
    )
}

#[test]
fn a_tool_polls_again_after_an_api_outage_during_a_drain() {
    for (at, lasting, name) in [(320_771, 14_250, "gke-surge"), (295_021, 1_010, "canary-pool")] {
        let silence = [InjectedClusterEvent::ApiOutage(at, lasting)];
        let transcript = |poll_every_tick| run_with_injected_events_and_get_log(&silence, name, poll_every_tick);
        assert_eq!(transcript(false), transcript(true), "{name}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn polling_only_after_changes_matches_polling_at_every_tick(
        events in prop::collection::vec(any_external_event(), 0..8),
        name in prop::sample::select(vec![
            "kubeadm", "cluster-api", "gke-surge", "eks-managed", "aks-rolling", "karpenter-drift", "talos-os",
            "openshift-mco", "gardener-mcm", "canary-pool", "asg-instance-refresh",
        ]),
    ) {
        let transcript = |poll_every_tick| run_with_injected_events_and_get_log(&events, name, poll_every_tick);
        prop_assert_eq!(transcript(false), transcript(true), "{}", name);
    }
}
