//! Tests of upgrade plans in the strategy test harness, where a node is Ready 70 s after launch and a pod is gone 12 s
//! after eviction.

use proptest::prelude::*;

use crate::base::{Span, Time};
use crate::config::{Diagnostics, Reader, Sources, parse, read};
use crate::strategy::catalog::find;
use crate::strategy::tests::harness::{Harness, cluster_spec, time_at_secs};
use crate::world::store::{ApiError, NodeReady};

/// Sets up the named strategy with default settings on one control-plane node and two workers.
fn harness_for_strategy(name: &str) -> Harness {
    let strategy = find(name).expect("it is listed");
    Harness::new(cluster_spec(1, 2), (strategy.build)(&strategy.entry.defaults()))
}

/// Sets up the named strategy with the given TOML settings and node counts.
fn harness_with_settings(strategy_name: &str, settings: &str, control_plane_nodes: u32, workers: u32) -> Harness {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let source = sources.add("settings.toml", settings);
    let table = parse(&sources, source, &problems);
    let mut reader = Reader::new(&table, &problems);
    let strategy = find(strategy_name).expect("it is listed");
    let values = read(strategy.entry, &mut reader);
    reader.finish();
    assert!(problems.is_empty(), "{strategy_name}: {:?}", problems.sorted());
    Harness::new(cluster_spec(control_plane_nodes, workers), (strategy.build)(&values))
}

/// Returns the time of the first log line that starts with `line_prefix`.
fn first_logged_at(harness: &Harness, line_prefix: &str) -> Option<Time> {
    harness.log.iter().find(|(_, line)| line.starts_with(line_prefix)).map(|(at, _)| *at)
}

fn time_at_hour(hours: u64) -> Time {
    time_at_secs(hours * 3600)
}

#[test]
fn a_surge_upgrade_removes_the_old_node_only_when_the_new_one_is_ready() {
    let mut stage = harness_for_strategy("gke-surge");
    stage.run_until(time_at_hour(1));
    let grown = stage.logged_at("order grow workers by place 3").expect("a machine more");
    let cordoned =
        stage.logged_at("order cordon workers-1").or(stage.logged_at("order cordon workers-2")).expect("an old one");
    assert!(cordoned >= grown + Span::secs(40 + 60 + 10), "{}", stage.transcript());
    assert_eq!(stage.log.iter().filter(|(_, line)| line.starts_with("order retire")).count(), 2);
    assert_eq!(stage.outcome.as_ref().map(|(_, result)| result.clone()), Some(Ok(())), "{}", stage.transcript());
}

#[test]
fn a_static_pod_that_stays_unready_restores_the_old_manifests() {
    let mut stage = harness_for_strategy("kubeadm");
    // No upgraded static pod ever becomes Ready.
    stage.broken_image = true;
    stage.run_until(time_at_hour(1));
    let (at, result) = stage.outcome.clone().expect("the command fails");
    assert!(result.expect_err("it fails").contains("to become ready at the new version"));
    let swaps: Vec<(Time, String)> =
        stage.log.iter().filter(|(_, line)| line.starts_with("order swap")).cloned().collect();
    let [(tried, to), (back, from)] = swaps.as_slice() else { panic!("{}", stage.transcript()) };
    assert!(to.ends_with("to 1.15.7") && from.ends_with("to 1.14.10"), "{to}, {from}");
    assert_eq!((*back, at), (*tried + Span::mins(5), *tried + Span::mins(5)), "{}", stage.transcript());
}

#[test]
fn a_node_that_never_joins_stalls_gke_and_fails_eks_at_its_timeout() {
    for (name, ends) in [("gke-surge", false), ("eks-managed", true)] {
        let mut stage = harness_for_strategy(name);
        stage.run_until(time_at_secs(200));
        stage.broken_image = true;
        stage.run_until(time_at_hour(10));
        let calls = stage.actor_calls;
        assert_eq!(stage.outcome.is_some(), ends, "{name}: {}", stage.transcript());
        stage.run_until(time_at_hour(100));
        assert_eq!(stage.actor_calls, calls, "{name} is not called while nothing changes");
    }
}

#[test]
fn an_agent_holding_the_reboot_lock_blocks_the_others_without_busy_polling() {
    let mut stage = harness_for_strategy("kured");
    stage.add_ready_pod_on_node("workers-1");
    stage.add_ready_pod_on_node("workers-2");
    stage.run_until(time_at_hour(3));
    let (calls, cordons) =
        (stage.actor_calls, stage.log.iter().filter(|(_, line)| line.starts_with("order cordon")).count());
    assert!(cordons <= 2, "{}", stage.transcript());
    stage.run_until(time_at_hour(300));
    assert_eq!(stage.actor_calls, calls, "{}", stage.transcript());
}

#[test]
fn node_upgrades_start_only_within_the_daily_maintenance_window() {
    let opens = Span::mins(60);
    let window = super::Window { opens, lasts: Span::mins(5), every: Span::mins(24 * 60), finishes: false };
    let mut plan = super::Plan::of(
        Span::ZERO,
        vec![super::Stage::of(
            "workers",
            super::Groups::Workers,
            vec![
                super::Step::Transition(super::Transition::Reboot),
                super::Step::Gate(super::parts::node_ready(Span::mins(10))),
            ],
        )],
    );
    plan.window = Some(window);
    let mut stage = Harness::new(cluster_spec(1, 2), Box::new(super::PlanExecutor::new(plan)));
    stage.run_until(time_at_hour(100));
    assert_eq!(stage.logged_at("order reboot workers-1"), Some(Time::ZERO + opens), "{}", stage.transcript());
    assert_eq!(stage.logged_at("order reboot workers-2"), Some(time_at_hour(25)), "{}", stage.transcript());
}

#[test]
fn a_cloned_plan_continues_exactly_like_the_original() {
    for name in ["cluster-api", "aks-rolling", "canary-pool", "openshift-mco"] {
        let mut whole = harness_for_strategy(name);
        whole.run_until(time_at_hour(3));
        let mut forked = harness_for_strategy(name);
        forked.run_until(time_at_secs(300));
        forked.actor = forked.actor.clone();
        forked.run_until(time_at_hour(3));
        assert_eq!(whole.transcript(), forked.transcript(), "{name}");
    }
}

#[test]
fn a_closed_maintenance_window_launches_nothing_but_started_blue_green_continues() {
    let window = "maintenance_window_start = \"2h\"\nmaintenance_window_duration = \"4m\"";
    let mut surge = harness_with_settings("gke-surge", window, 1, 2);
    surge.run_until(time_at_hour(80));
    let orders = |stage: &Harness, what: &str| -> Vec<u64> {
        let of = |(at, line): &(Time, String)| line.starts_with(what).then(|| at.since(Time::ZERO).as_nanos());
        stage.log.iter().filter_map(of).map(|nanos| nanos / (3600 * 1_000_000_000)).collect()
    };
    assert_eq!(orders(&surge, "order grow"), [2, 26], "a node a day: {}", surge.transcript());
    let mut blue = harness_with_settings("gke-blue-green", window, 1, 2);
    blue.run_until(time_at_hour(80));
    assert_eq!(orders(&blue, "order retire"), [3, 3], "one day, soak and all: {}", blue.transcript());
}

#[test]
fn an_expired_kured_lock_lets_the_next_node_reboot_while_the_first_is_down() {
    for (settings, reboots) in [("", 1), ("lock_ttl = \"30m\"", 3)] {
        let mut stage = harness_with_settings("kured", settings, 1, 2);
        stage.broken_image = true;
        stage.run_until(time_at_hour(30));
        let found = stage.log.iter().filter(|(_, line)| line.starts_with("order reboot")).count();
        assert_eq!(found, reboots, "{settings}: {}", stage.transcript());
    }
}

#[test]
fn kured_reboots_nodes_only_within_the_daily_window() {
    let mut stage = harness_with_settings("kured", "start_time = \"22h\"\nend_time = \"2h\"", 1, 2);
    stage.run_until(time_at_hour(72));
    let at: Vec<u64> = stage
        .log
        .iter()
        .filter(|(_, line)| line.starts_with("order cordon"))
        .map(|(at, _)| at.since(Time::ZERO).as_nanos() / (3600 * 1_000_000_000) % 24)
        .collect();
    assert_eq!(at.len(), 3, "{}", stage.transcript());
    assert!(at.iter().all(|hour| *hour >= 22 || *hour < 2), "{at:?}");
}

#[test]
fn quorum_guard_allows_one_control_plane_node_down_despite_max_unavailable() {
    let mut stage = harness_with_settings("openshift-mco", "max_unavailable = 3", 3, 3);
    stage.run_until(time_at_hour(5));
    assert_eq!(stage.outcome.clone().map(|(_, result)| result), Some(Ok(())), "{}", stage.transcript());
    let reboots = |of: &str| -> Vec<Time> {
        let of = format!("order reboot {of}");
        stage.log.iter().filter(|(_, line)| line.starts_with(&of)).map(|(at, _)| *at).collect()
    };
    let (masters, workers) = (reboots("master"), reboots("workers"));
    assert!(masters.windows(2).all(|pair| pair[1] >= pair[0] + Span::secs(70)), "{masters:?}");
    assert_eq!((masters.len(), workers.len()), (3, 3));
    assert!(workers.iter().all(|at| *at == workers[0]), "workers go together: {workers:?}");
}

#[test]
fn openshift_alerts_after_an_hour_of_draining_and_keeps_trying() {
    let mut stage = harness_for_strategy("openshift-mco");
    stage.add_ready_pod_on_node("workers-1");
    stage.run_until(time_at_hour(5));
    let drains = stage.logged_at("begin draining workers-1").expect("it drains");
    assert_eq!(
        stage.logged_at("remark: alert: drain of node workers-1 has not finished yet"),
        Some(drains + Span::mins(60))
    );
    assert!(stage.outcome.is_none());
}

#[test]
fn a_zero_node_budget_blocks_disruption_and_a_scheduled_one_only_while_active() {
    let mut never = harness_with_settings("karpenter-drift", "budget = 0", 1, 2);
    never.run_until(time_at_hour(200));
    assert_eq!(first_logged_at(&never, "order cordon"), None, "{}", never.transcript());
    let mut office = harness_with_settings("karpenter-drift", "schedule = \"0s\"\nduration = \"8h\"", 1, 2);
    office.run_until(time_at_hour(12));
    assert!(
        first_logged_at(&office, "order cordon").is_some_and(|at| at == time_at_hour(8)),
        "{}",
        office.transcript()
    );
}

#[test]
fn a_pod_is_deleted_its_own_grace_period_before_the_node_termination_deadline() {
    let mut stage = harness_with_settings("karpenter-drift", "termination_grace_period = \"30m\"", 1, 1);
    stage.add_ready_pod_on_node("workers-1");
    stage.run_until(time_at_hour(3));
    let drains = stage.logged_at("begin draining workers-1").expect("it drains");
    let grace = stage.spec.apps.iter().next().expect("web").grace;
    assert_eq!(stage.logged_at("order delete web-0"), Some(drains + Span::mins(30) - grace), "{}", stage.transcript());
}

#[test]
fn gardener_deletes_a_pod_after_its_eviction_retries_not_at_the_drain_timeout() {
    let mut stage = harness_with_settings("gardener-mcm", "max_evict_retries = 30", 1, 1);
    stage.add_ready_pod_on_node("workers-1");
    stage.run_until(time_at_hour(3));
    let tried = stage.logged_at("order evict web-0").expect("it is evicted first");
    assert_eq!(stage.logged_at("order delete web-0"), Some(tried + Span::mins(10)), "{}", stage.transcript());
}

#[test]
fn cluster_api_does_not_wait_for_pods_on_an_unreachable_node() {
    for (ready, ends) in [(NodeReady::Unknown, true), (NodeReady::True, false)] {
        let mut stage = harness_for_strategy("cluster-api");
        stage.add_ready_pod_on_node("workers-1");
        stage.set_pdb_disruptions_allowed(1);
        // The kubelet is down, so the pod never terminates.
        stage.pod_termination_time = Span::mins(60 * 1000);
        stage.schedule_action(time_at_secs(400), move |stage| {
            stage.set_node_ready(stage.node_id_by_name("workers-1"), ready)
        });
        stage.run_until(time_at_hour(3));
        assert_eq!(first_logged_at(&stage, "order retire workers-1").is_some(), ends, "{}", stage.transcript());
    }
}

#[test]
fn canceling_during_a_drain_restores_the_old_nodes() {
    for name in ["gke-blue-green", "aks-blue-green", "blue-green-manual"] {
        let mut stage = harness_with_settings(name, "cancel_after = \"3m\"", 1, 2);
        stage.add_ready_pod_on_node("workers-1");
        stage.add_ready_pod_on_node("workers-2");
        stage.run_until(time_at_hour(3));
        let (_, result) = stage.outcome.clone().unwrap_or_else(|| panic!("{name}: {}", stage.transcript()));
        assert!(result.expect_err("it goes back").contains("rolled back"), "{name}");
        let back = stage.logged_at("order uncordon workers-1").expect("blue is uncordoned");
        assert!(stage.log.iter().all(|(at, line)| *at < back || !line.starts_with("order grow")), "{name}");
        for green in ["workers-3", "workers-4"] {
            assert!(stage.logged_at(&format!("order cordon {green}")) == Some(back), "{name}: {}", stage.transcript());
            assert!(stage.logged_at(&format!("order retire {green}")).is_some(), "{name}: {}", stage.transcript());
        }
    }
}

/// Source: kubespray roles/upgrade/pre-upgrade/tasks/main.yml, the `rescue` section of the "Node draining" block.
#[test]
fn kubespray_uncordons_a_node_after_a_failed_drain_unless_disabled() {
    let uncordons = "upgrade_node_uncordon_after_drain_failure = false";
    let goes_on = "upgrade_node_fail_if_drain_fails = false";
    for (settings, uncordoned, ends) in [("", true, Err(())), (uncordons, false, Err(())), (goes_on, true, Ok(()))] {
        let mut stage = harness_with_settings("kubespray", settings, 1, 1);
        stage.add_ready_pod_on_node("workers-1");
        stage.run_until(time_at_hour(3));
        let drained = stage.logged_at("end   draining workers-1").expect("the drain ends");
        let (at, result) = stage.outcome.clone().expect("the playbook ends");
        assert_eq!(result.map_err(drop), ends, "{settings}: {}", stage.transcript());
        let back = stage.logged_at("order uncordon workers-1").filter(|back| *back <= drained);
        assert_eq!(back.is_some(), uncordoned, "{settings}: {}", stage.transcript());
        assert!(drained <= at, "{settings}: {}", stage.transcript());
    }
}

#[test]
fn an_eks_control_plane_rolls_back_if_it_is_not_healthy_in_time() {
    let mut stage = harness_with_settings("eks-managed", "", 3, 2);
    stage.schedule_action(time_at_secs(200), |stage| stage.broken_image = true);
    stage.schedule_action(time_at_secs(1300), |stage| stage.broken_image = false);
    stage.run_until(time_at_hour(3));
    let (_, result) = stage.outcome.clone().expect("the update ends");
    assert!(result.expect_err("it failed").contains("masters was rolled back"), "{}", stage.transcript());
    assert_eq!(
        stage.count_logged("template of masters: 1.14.10") + stage.count_logged("order template of masters: 1.14.10"),
        1
    );
    let masters = stage.instances.iter().filter(|machine| machine.running && machine.master.is_some());
    assert!(masters.clone().count() == 3 && masters.clone().all(|machine| machine.version.to_string() == "1.14.10"));
    assert_eq!(first_logged_at(&stage, "order grow workers"), None, "no node group is touched");
}

#[test]
fn a_blocked_drain_fails_the_job_at_its_deadline_and_no_other_node_starts() {
    let mut stage = harness_with_settings("system-upgrade-controller", "agent_concurrency = 1", 1, 2);
    stage.add_ready_pod_on_node("workers-1");
    stage.add_ready_pod_on_node("workers-2");
    stage.run_until(time_at_hour(30));
    let cordons = stage.log.iter().filter(|(_, line)| line.starts_with("order cordon workers")).count();
    assert_eq!((cordons, stage.outcome.is_none()), (1, true), "{}", stage.transcript());
    // The upgrade Job's deadline counts from the start of the upgrade, including its wait for the control-plane nodes.
    let took = first_logged_at(&stage, "remark: failed to drain").expect("the Job fails").since(time_at_secs(60));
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
        "kured",
    ];
    for name in names {
        for died in [90, 170, 300, 420, 500, 700, 900] {
            let mut stage = harness_with_settings(name, "", 3, 2);
            stage.run_until(time_at_secs(died));
            let finished = stage.outcome.is_some();
            let strategy = find(name).expect("it is listed");
            stage.restart_tool((strategy.build)(&strategy.entry.defaults()), time_at_secs(died + 60));
            stage.run_until(time_at_hour(40));
            let told = |stage: &Harness| format!("{name} at {died}: {}", stage.transcript());
            assert_eq!(stage.outcome.clone().map(|(_, result)| result), Some(Ok(())), "{}", told(&stage));
            stage.run_remaining_events();
            let running = stage.instances.iter().filter(|machine| machine.running).count();
            assert_eq!(running, 5, "{}", told(&stage));
            let cordoned = stage
                .instances
                .entries()
                .filter(|(node, machine)| machine.running && stage.store.nodes().now(*node).unschedulable);
            assert!(finished || cordoned.count() == 0, "{}", told(&stage));
        }
    }
}

#[test]
fn with_two_pdbs_on_a_pod_every_tool_ends_or_reports_why_it_waits() {
    for name in
        ["kubeadm", "cluster-api", "gke-surge", "eks-managed", "aks-rolling", "karpenter-drift", "openshift-mco"]
    {
        let strategy = find(name).expect("it is listed");
        let actor = (strategy.build)(&strategy.entry.defaults());
        let mut stage = Harness::new(Harness::with_two_pdbs(cluster_spec(1, 2)), actor);
        for worker in ["workers-1", "workers-2"] {
            stage.add_ready_pod_on_node(worker);
        }
        stage.run_until(time_at_hour(9));
        assert!(stage.outcome.is_some() || !stage.actor_output.blocked.is_empty(), "{name}: {}", stage.transcript());
    }
}

#[test]
fn a_maintenance_window_opened_before_midnight_stays_open_until_its_end() {
    let night = super::Window {
        opens: Span::secs(22 * 3600),
        lasts: Span::secs(6 * 3600),
        every: Span::mins(24 * 60),
        finishes: false,
    };
    let closed_until = |at| night.next_opening_if_closed(at);
    assert_eq!((closed_until(time_at_hour(0)), closed_until(time_at_secs(4 * 3600 - 1))), (None, None));
    assert_eq!(
        (closed_until(time_at_hour(4)), closed_until(time_at_hour(21))),
        (Some(time_at_hour(22)), Some(time_at_hour(22)))
    );
    assert_eq!((closed_until(time_at_hour(22)), closed_until(time_at_hour(27))), (None, None));
    assert_eq!(
        (closed_until(time_at_hour(28)), night.closing_time_if_open(time_at_hour(1))),
        (Some(time_at_hour(46)), Some(time_at_hour(4)))
    );
    let evening = super::Window { lasts: Span::secs(3600), ..night };
    assert_eq!(evening.next_opening_if_closed(time_at_hour(0)), Some(time_at_hour(22)));
}

/// An external event during a test. The first field is its time in milliseconds.
#[derive(Clone, Copy, Debug)]
enum ExternalEvent {
    SetDisruptionsAllowed(u64, u32),
    ApiOutage(u64, u64),
    NodeNotReady(u64, u64),
}

fn any_external_event() -> impl Strategy<Value = ExternalEvent> {
    let moment = 55_000..900_000_u64;
    prop_oneof![
        (moment.clone(), 0..3_u32).prop_map(|(at, allowed)| ExternalEvent::SetDisruptionsAllowed(at, allowed)),
        (moment.clone(), 1..20_000_u64).prop_map(|(at, lasting)| ExternalEvent::ApiOutage(at, lasting)),
        (moment, 1..90_000_u64).prop_map(|(at, lasting)| ExternalEvent::NodeNotReady(at, lasting)),
    ]
}

fn transcript_with_events(events: &[ExternalEvent], strategy_name: &str, poll_every_tick: bool) -> String {
    let mut stage = harness_for_strategy(strategy_name);
    stage.polls_every_tick = poll_every_tick;
    for worker in ["workers-1", "workers-1", "workers-2"] {
        stage.add_ready_pod_on_node(worker);
    }
    let after = |millis| Time::ZERO + Span::millis(millis);
    for happening in events.iter().copied() {
        match happening {
            ExternalEvent::SetDisruptionsAllowed(at, allowed) => {
                stage.schedule_action(after(at), move |stage| stage.set_pdb_disruptions_allowed(allowed))
            }
            ExternalEvent::ApiOutage(at, lasting) => {
                stage.schedule_action(after(at), |stage| stage.set_api_availability(Err(ApiError::Timeout)));
                stage.schedule_action(after(at + lasting), |stage| stage.set_api_availability(Ok(())));
            }
            ExternalEvent::NodeNotReady(at, lasting) => {
                stage.schedule_action(after(at), |stage| {
                    stage.set_node_ready(stage.node_id_by_name("workers-2"), NodeReady::False)
                });
                stage.schedule_action(after(at + lasting), |stage| {
                    stage.set_node_ready(stage.node_id_by_name("workers-2"), NodeReady::True)
                });
            }
        }
    }
    stage.run_until(Time::ZERO + Span::mins(40));
    stage.transcript()
}

#[test]
fn a_tool_polls_again_after_an_api_outage_during_a_drain() {
    for (at, lasting, name) in [(320_771, 14_250, "gke-surge"), (295_021, 1_010, "canary-pool")] {
        let silence = [ExternalEvent::ApiOutage(at, lasting)];
        assert_eq!(
            transcript_with_events(&silence, name, false),
            transcript_with_events(&silence, name, true),
            "{name}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::base::scaled_proptest_case_count(48)))]

    #[test]
    fn polling_only_after_changes_matches_polling_at_every_tick(
        events in prop::collection::vec(any_external_event(), 0..8),
        name in prop::sample::select(vec![
            "kubeadm", "cluster-api", "gke-surge", "eks-managed", "aks-rolling", "karpenter-drift", "talos-os",
            "openshift-mco", "gardener-mcm", "canary-pool",
        ]),
    ) {
        prop_assert_eq!(
            transcript_with_events(&events, name, false),
            transcript_with_events(&events, name, true),
            "{}",
            name
        );
    }
}
