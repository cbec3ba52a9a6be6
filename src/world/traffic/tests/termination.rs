//! Tests of the race between a pod stopping and its removal from the kube-proxy rules.

use super::harness::{Harness, set_on_sigterm, spec_with_one_group, termination_spec, use_keep_alive};
use crate::base::Span;
use crate::world::messages::effects::Notice;
use crate::world::messages::fact::{Fact, LossCause};
use crate::world::spec::{Connections, OnSigterm, RequestModel, Spec};
use crate::world::store::Endpoint;
use crate::world::traffic::RequestTotals;

fn run_pod_deletion(spec: Spec, seed: u64, rule_update_lag_ms: u64) -> RequestTotals {
    let mut scene = Harness::new(spec, seed, 4);
    scene.delete_first_pod(rule_update_lag_ms);
    scene.finish_run_at(60_000)
}

/// Runs a pod that closes its idle keep-alive connections 5 s after kube-proxy has removed its endpoint.
fn run_idle_close_race(idempotent: bool, seed: u64) -> RequestTotals {
    let spec = termination_spec(OnSigterm::CloseIdle, 100_000, |_, group| use_keep_alive(group, idempotent));
    let mut scene = Harness::new(spec, seed, 4);
    let pod = scene.pods[0];
    scene.set_endpoint(pod, Endpoint::Absent);
    scene.sync_client_rules(10_000);
    scene.call_traffic_at(15_000, |traffic, ctx| traffic.sigterm(pod, ctx));
    scene.finish_run_at(20_000)
}

#[test]
fn an_exit_without_pre_stop_causes_refusals_resets_and_black_holes() {
    let spec = termination_spec(OnSigterm::Exit, 400, |_, _| {});
    let mut lost = [0; 4];
    const SIMULATION_RUNS: u64 = 100;
    for seed in 0..SIMULATION_RUNS {
        let mut scene = Harness::new(spec.clone(), seed, 4);
        scene.delete_first_pod(1_000);
        let ledger = scene.finish_run_at(11_000);
        for (sum, loss) in
            lost.iter_mut().zip([LossCause::Refused, LossCause::Reset, LossCause::BlackHole, LossCause::NoEndpoint])
        {
            *sum += ledger.lost_by(loss);
        }
    }
    // The pod gets 100 requests per second. They are refused from 5 ms to 205 ms (plus 0.5 ms in transit), reset if in
    // their 5 ms of service, and black-holed from 205 ms to 1 s. Stale conntrack entries are not hit yet, because a
    // source port cycle takes 7.8 s at 400 per second. Each tolerance is five standard deviations.
    let near = |lost: u64, a_run: f64| {
        let mean = a_run * SIMULATION_RUNS as f64;
        assert!((lost as f64 - mean).abs() < 5.0 * libm::sqrt(mean), "{lost} for {mean}");
    };
    near(lost[0], 100.0 * 0.2005);
    near(lost[1], 100.0 * 0.005);
    near(lost[2], 100.0 * 0.795);
    assert_eq!(lost[3], 0);
}

#[test]
fn losses_grow_with_the_request_rate_and_the_endpoint_removal_lag() {
    let lost = |per_sec, lag| {
        let spec = termination_spec(OnSigterm::Exit, per_sec, |_, _| {});
        run_pod_deletion(spec, 3, lag).expected_lost
    };
    assert!((lost(2_000, 105) / lost(1_000, 105) - 2.0).abs() < 1e-6);
    assert!((lost(1_000, 205) / lost(1_000, 105) - 205.5 / 105.5).abs() < 1e-6);
}

#[test]
fn a_drain_after_endpoint_removal_puts_no_request_at_risk() {
    for connections in [Connections::New, Connections::KeptAlive { pool: 20 }] {
        let spec = spec_with_one_group(|spec, group| {
            set_on_sigterm(spec, OnSigterm::Drain);
            group.connections = connections;
            group.idempotent = false;
        });
        let mut scene = Harness::new(spec, 7, 4);
        let pod = scene.pods[0];
        scene.set_endpoint(pod, Endpoint::Absent);
        scene.sync_client_rules(10_100);
        scene.call_traffic_at(15_000, |traffic, ctx| traffic.sigterm(pod, ctx));
        let ledger = scene.finish_run_at(60_000);
        assert_eq!((ledger.lost_in_all(), ledger.exposed), (0, Span::ZERO), "{connections:?}");
        assert_eq!(ledger.expected_lost, 0.0);
        assert!(scene.notices.contains(&Notice::ContainerExited(pod)));
        let tells = |fact: &Fact| matches!(fact, Fact::Exposed { .. } | Fact::ExposureBegan { .. });
        assert!(!scene.trace_events.iter().any(tells));
    }
}

#[test]
fn idempotent_keep_alive_requests_survive_the_idle_close_race() {
    let ledger = run_idle_close_race(true, 7);
    assert_eq!((ledger.lost_in_all(), ledger.exposed), (0, Span::ZERO));
    assert_eq!(ledger.sent, ledger.attempts);
}

#[test]
fn non_idempotent_requests_lose_the_idle_close_race_for_one_network_delay() {
    let mut lost = 0;
    let mut expected = 0.0;
    for seed in 0..40 {
        let ledger = run_idle_close_race(false, seed);
        assert_eq!(ledger.lost_in_all(), ledger.lost_by(LossCause::Reset));
        // Requests can be lost for one network delay (500 µs), or not at all if no connection went to the pod.
        assert!(ledger.exposed == Span::micros(500) || ledger.exposed.is_zero());
        lost += ledger.lost_in_all();
        expected += ledger.expected_lost;
    }
    // The pod has a quarter of the connections on average: 100,000/s x 0.5 ms x 1/4 = 12.5 lost requests per run.
    assert!((expected / 40.0 - 12.5).abs() < 3.0, "{expected}");
    assert!((lost as f64 - expected).abs() < 5.0 * libm::sqrt(expected), "{lost} for {expected}");
}

#[test]
fn expected_losses_equal_the_mean_over_seeds() {
    for keeps in [false, true] {
        let spec = termination_spec(OnSigterm::Exit, 300, |_, group| {
            if keeps {
                use_keep_alive(group, false);
            }
        });
        let (mut lost, mut squares, mut expected) = (0.0, 0.0, 0.0);
        const SIMULATION_RUNS: u32 = 400;
        for seed in 0..SIMULATION_RUNS {
            let ledger = run_pod_deletion(spec.clone(), u64::from(seed), 700);
            let off = ledger.lost_in_all() as f64 - ledger.expected_lost;
            lost += off;
            squares += off * off;
            expected += ledger.expected_lost;
        }
        let z = lost / libm::sqrt(squares);
        assert!(z.abs() < 3.5, "kept alive: {keeps}, z = {z}");
        assert!(expected > 0.5 * f64::from(SIMULATION_RUNS), "{expected}");
    }
}

#[test]
fn time_at_risk_does_not_depend_on_the_request_rate() {
    let exposed_with_lag =
        |per_sec, lag| run_pod_deletion(termination_spec(OnSigterm::Exit, per_sec, |_, _| {}), 3, lag).exposed;
    let exposed = |per_sec| exposed_with_lag(per_sec, 150);
    // Requests are at risk from 5.5 ms before the pod's exit until the kube-proxy rules are updated at 150 ms.
    assert_eq!(exposed(1), Span::micros(150_500));
    assert_eq!(exposed(1_000_000), exposed(1));
    let holed = |per_sec| exposed_with_lag(per_sec, 1_000);
    // Stale conntrack entries are hit only if the client cycles through all source ports before they expire.
    assert!(holed(1) < Span::secs(2) && holed(1_000_000) > Span::secs(40), "{} {}", holed(1), holed(1_000_000));
}

#[test]
fn a_graceful_exit_takes_longer_with_more_requests_in_flight() {
    let exit = |per_sec| {
        let spec = termination_spec(OnSigterm::CloseIdle, per_sec, |_, _| {});
        let mut scene = Harness::new(spec, 3, 1);
        let pod = scene.pods[0];
        scene.call_traffic_at(10_000, |traffic, ctx| traffic.sigterm(pod, ctx));
        let mut now = 10_005;
        while !scene.notices.contains(&Notice::ContainerExited(pod)) {
            scene.run_until(now);
            now += 1;
        }
        now
    };
    assert!(exit(1) <= 10_006);
    assert!((10_010..=10_012).contains(&exit(1_000_000)));
}

#[test]
fn connections_between_the_filter_and_nat_commits_are_black_holed() {
    for settling in [RequestModel::Interval, RequestModel::PerRequest] {
        let spec = termination_spec(OnSigterm::Exit, 10_000, |_, group| group.settling = settling);
        let mut scene = Harness::new(spec, 1, 1);
        let pod = scene.pods[0];
        scene.set_endpoint(pod, Endpoint::Absent);
        scene.sync_client_rules(1_000);
        scene.call_traffic_at(1_000, |traffic, ctx| traffic.sigterm(pod, ctx));
        scene.add_ready_pod(0, 1_200);
        scene.sync_client_rules(2_000);
        let ledger = scene.finish_run_at(2_500);
        // The 4 to 12 ms between the iptables filter and nat commits black-hole 40 to 120 requests at 10,000 per
        // second.
        let (hole, nobody) = (ledger.lost_by(LossCause::BlackHole), ledger.lost_by(LossCause::NoEndpoint));
        assert!((25..=150).contains(&hole) && (9_600..=10_400).contains(&nobody), "{settling:?}: {hole}, {nobody}");
        // Adding a second endpoint loses no request, because the iptables nat table already forwards.
        scene.add_ready_pod(0, 2_600);
        scene.sync_client_rules(3_000);
        assert_eq!(scene.finish_run_at(3_500).lost_by(LossCause::BlackHole), hole);
    }
}
