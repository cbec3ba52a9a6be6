//! Tests of draining a single node in the strategy test harness.

use super::*;
use crate::base::Span;
use crate::strategy::actor::{Actor, Orders, WaitReason, Wakeups};
use crate::strategy::tests::harness::{Harness, cluster_spec, time_at_secs};
use crate::strategy::turn::CommandIds;
use crate::world::messages::command::CommandResponse;

#[derive(Clone, Debug)]
struct SingleNodeDrainActor {
    drain: Drain,
    command_ids: CommandIds,
}

impl Actor for SingleNodeDrainActor {
    fn act(&mut self, seen: &ReportedState<'_>, answers: &[CommandResponse], orders: &mut Orders) -> Wakeups {
        let mut turn = ActorTurn::new(seen, answers, orders, &mut self.command_ids);
        if let Some(drained) = self.drain.step(&mut turn) {
            turn.remark(format!("{} pods, {} retries", drained.pods, drained.retries429));
            let errors: Vec<String> = drained.errors.iter().map(|error| error.described(seen)).collect();
            turn.orders.ended = Some(if errors.is_empty() { Ok(()) } else { Err(errors.join(", ")) });
        }
        self.drain.arm(&mut turn);
        turn.wait
    }
    fn boxed_clone(&self) -> Box<dyn Actor> {
        Box::new(self.clone())
    }
}

fn drain_harness_for(spec: crate::world::spec::Spec, timeout: Option<Span>) -> Harness {
    let settings = DrainSettings { timeout, ..DrainSettings::new() };
    let drain = Drain::cordon_first(NodeId(1), settings);
    Harness::new(spec, Box::new(SingleNodeDrainActor { drain, command_ids: CommandIds::default() }))
}

/// Creates a cluster with one control-plane node and one worker, `workers-1`, that runs `pods` pods.
fn harness_with_pods(pods: usize, timeout: Option<Span>) -> Harness {
    let mut stage = drain_harness_for(cluster_spec(1, 1), timeout);
    for _ in 0..pods {
        stage.add_ready_pod_on_node("workers-1");
    }
    stage
}

fn drain_end_time(harness: &Harness) -> Time {
    harness.outcome.as_ref().expect("the drain has ended").0
}

#[test]
fn drain_attempts_have_a_fixed_length_and_later_pauses_are_longer() {
    let attempts = DrainAttempts {
        length: Span::secs(90),
        pause: Span::secs(60),
        slow_after: Span::secs(600),
        slow_pause: Span::secs(300),
    };
    let from = |at| attempts.open_from(time_at_secs(100), time_at_secs(at));
    assert_eq!(
        (from(100), from(190), from(191), from(250)),
        (time_at_secs(100), time_at_secs(190), time_at_secs(250), time_at_secs(250))
    );
    // The drain attempt at 700 s, ten minutes after the first one, is the first that a long pause follows.
    assert_eq!(
        (from(641), from(700), from(791), from(1090)),
        (time_at_secs(700), time_at_secs(700), time_at_secs(1090), time_at_secs(1090))
    );
    assert_eq!((from(1181), from(1480)), (time_at_secs(1480), time_at_secs(1480)));
}

#[test]
fn pods_are_evicted_concurrently_and_polled_every_second_until_gone() {
    let mut stage = harness_with_pods(3, None);
    stage.set_pdb_disruptions_allowed(3);
    stage.pod_termination_time = Span::millis(12_300);
    stage.run_until(time_at_secs(100));
    // The cordon and the eviction take 10 ms each; after that the drain polls once a second.
    assert_eq!(drain_end_time(&stage), Time::ZERO + Span::millis(13_020), "{}", stage.transcript());
    assert_eq!(stage.count_logged("remark: 3 pods, 0 retries"), 1);
}

#[test]
fn a_blocked_eviction_is_retried_at_the_next_five_second_poll_after_a_change() {
    let mut stage = harness_with_pods(1, None);
    stage.schedule_action(time_at_secs(62), |stage| stage.set_pdb_disruptions_allowed(1));
    stage.run_until(time_at_secs(200));
    let tries: Vec<Time> =
        stage.log.iter().filter(|(_, line)| line == "order evict web-0").map(|(at, _)| *at).collect();
    let first = Time::ZERO + Span::millis(10);
    assert_eq!(tries, [first, first + Span::secs(65)], "{}", stage.transcript());
    assert_eq!(stage.count_logged("remark: 1 pods, 13 retries"), 1, "{}", stage.transcript());
}

#[test]
fn a_blocked_drain_is_not_woken_while_nothing_changes() {
    let mut stage = harness_with_pods(1, None);
    stage.run_until(time_at_secs(10));
    let before = stage.actor_calls;
    stage.run_until(time_at_secs(100_000));
    assert_eq!(stage.actor_calls, before);
    assert_eq!(stage.wait_reasons(), [WaitReason::BudgetSpent { pod: PodId(0) }]);
}

#[test]
fn a_drain_handles_a_change_between_two_polls_at_the_next_poll() {
    let mut stage = harness_with_pods(2, None);
    stage.set_pdb_disruptions_allowed(1);
    // Let the PDB allow another eviction just before web-0 disappears at 12 s. The poll for web-0 then wakes the drain
    // between two eviction retries of web-1.
    stage.schedule_action(Time::ZERO + Span::millis(11_900), |stage| stage.set_pdb_disruptions_allowed(1));
    stage.run_until(time_at_secs(100));
    let retried = stage.log.iter().filter(|(_, line)| line == "order evict web-1").map(|(at, _)| *at).next_back();
    assert_eq!(retried, Some(Time::ZERO + Span::millis(15_010)), "{}", stage.transcript());
}

#[test]
fn a_pod_with_two_pdbs_fails_to_evict_while_other_evictions_continue() {
    let mut spec = Harness::with_two_pdbs(cluster_spec(1, 1));
    // Use a recent Kubernetes version: before 1.19, evicting a Pending pod also checked its PDBs.
    spec.control_plane.from = crate::base::Version::new(1, 27, 0);
    let mut stage = drain_harness_for(spec, None);
    stage.add_ready_pod_on_node("workers-1");
    let pending = stage.add_ready_pod_on_node("workers-1");
    let phase = crate::world::store::Phase::Pending;
    let change = crate::world::store::Change::PodStatus { pod: pending, phase, ready: false };
    stage.apply_store_change(&change).expect("the pod exists");
    stage.run_until(time_at_secs(5));
    let expected = [WaitReason::SeveralBudgets { pod: PodId(0) }, WaitReason::Terminating { pod: pending }];
    assert_eq!(stage.wait_reasons(), expected);
    stage.run_until(time_at_secs(100));
    let (at, result) = stage.outcome.clone().expect("it has ended");
    assert_eq!(at, Time::ZERO + Span::millis(12_020) + Span::ZERO, "{}", stage.transcript());
    assert!(result.expect_err("one task failed").contains(ApiError::SeveralBudgets.name()));
}

#[test]
fn a_pod_that_is_gone_before_its_eviction_counts_as_done() {
    let mut stage = harness_with_pods(1, None);
    stage.schedule_action(Time::ZERO + Span::millis(15), |stage| {
        let change = crate::world::store::Change::RemovePod { pod: PodId(0) };
        stage.apply_store_change(&change).expect("it exists");
    });
    stage.run_until(time_at_secs(10));
    assert_eq!(stage.outcome, Some((Time::ZERO + Span::millis(20), Ok(()))));
}

#[test]
fn drain_timeout_fails_a_terminating_pod_at_the_next_poll() {
    let mut stage = harness_with_pods(1, Some(Span::millis(5_500)));
    stage.set_pdb_disruptions_allowed(1);
    stage.pod_termination_time = Span::secs(60);
    stage.run_until(time_at_secs(100));
    assert_eq!(drain_end_time(&stage), Time::ZERO + Span::millis(6_020), "{}", stage.transcript());
    let (_, result) = stage.outcome.clone().expect("it has ended");
    assert!(result.expect_err("too late").contains("to terminate: global timeout reached"));
}

#[test]
fn drain_timeout_fails_a_blocked_eviction_after_its_retry_delay() {
    let mut stage = harness_with_pods(1, Some(Span::secs(12)));
    stage.run_until(time_at_secs(100));
    assert_eq!(drain_end_time(&stage), Time::ZERO + Span::millis(15_010), "{}", stage.transcript());
    assert_eq!(stage.count_logged("remark: 1 pods, 2 retries"), 1);
    assert_eq!(stage.count_logged("order evict web-0"), 1);
}

#[test]
fn an_api_outage_fails_the_wait_for_a_terminating_pod() {
    let mut stage = harness_with_pods(1, None);
    stage.set_pdb_disruptions_allowed(1);
    stage.schedule_action(Time::ZERO + Span::millis(3_500), |stage| stage.set_api_availability(Err(ApiError::Timeout)));
    stage.run_until(time_at_secs(100));
    assert_eq!(drain_end_time(&stage), Time::ZERO + Span::millis(4_020), "{}", stage.transcript());
}

#[test]
fn a_drain_misses_an_api_outage_between_two_polls() {
    let mut stage = harness_with_pods(1, None);
    stage.set_pdb_disruptions_allowed(1);
    stage.schedule_action(Time::ZERO + Span::millis(3_200), |stage| stage.set_api_availability(Err(ApiError::Timeout)));
    stage.schedule_action(Time::ZERO + Span::millis(3_800), |stage| stage.set_api_availability(Ok(())));
    stage.run_until(time_at_secs(100));
    assert_eq!(stage.outcome.clone().map(|(_, result)| result), Some(Ok(())));
}
