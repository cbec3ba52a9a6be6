use super::*;
use crate::world::components::etcd::EtcdNotice;

fn has_sim_time_elapsed(harness: &EtcdHarness, since: Time, min_seconds: u64) -> bool {
    harness.fake.now.since(since) >= Span::secs(min_seconds)
}

// etcd server/embed/etcd.go, Close: shutdown first waits for clients (7 s with open watches), then transfers
// leadership.
#[test]
fn leader_sigterm_needs_no_election_but_that_member_is_unavailable_for_7_s() {
    for version in [ETCD_WITH_PRE_VOTE, ETCD_WITHOUT_PRE_VOTE] {
        for seed in 0..50 {
            let mut harness = HarnessConfig::new(3, version).build(seed);
            harness.run_until(at_ms(1_000 + seed * 13));
            let (leader, asked) = (harness.leader(), harness.fake.now);
            harness.send_signal(leader, Signal::Term);
            assert!(!harness.etcd.serves(leader));
            harness.run_until(asked + Span::millis(6_999));
            assert_eq!(harness.leader(), leader, "the leader is unchanged during shutdown");
            harness.run_until(asked + Span::secs(10));
            let elected = harness.elections_since(asked);
            assert_eq!(elected.len(), 1, "seed {seed}");
            assert!(elected[0].0 < asked + Span::millis(7_050), "seed {seed}: {elected:?}");
            for other in harness.other_members(leader) {
                let [(lost, false), (regained, true)] = harness.member_serving_state_transitions(other, asked)[..]
                else {
                    panic!(
                        "{other:?} should stop serving exactly once: {:?}",
                        harness.member_serving_state_transitions(other, asked)
                    )
                };
                assert!(regained.since(lost) < Span::millis(60), "seed {seed}: {}", regained.since(lost));
            }
            let stopped =
                harness.notices.iter().find(|(_, notice)| *notice == Notice::Etcd(EtcdNotice::Stopped(leader)));
            let stopped = stopped.expect("the member stops").0.since(asked);
            assert!((Span::secs(7)..=Span::secs(8)).contains(&stopped), "seed {seed}: {stopped}");
        }
    }
}

// etcd server/embed/etcd.go, stopServers: GracefulStop returns when no request and no stream is open.
#[test]
fn a_terminating_leader_without_watches_transfers_leadership_after_its_last_request() {
    for seed in 0..50 {
        let mut harness = HarnessConfig::new(3, ETCD_WITHOUT_PRE_VOTE).build(seed);
        harness.run_until(at_ms(1_000 + seed * 13));
        let (leader, asked) = (harness.leader(), harness.fake.now);
        harness.set_api_server_watching(leader, false);
        harness.propose(leader, 1);
        harness.send_signal(leader, Signal::Term);
        assert_eq!(harness.leader(), leader, "seed {seed}: a write is under way");
        harness.run_until(asked + Span::millis(60));
        assert!(matches!(harness.write_result(1), Some((_, Ok(())))), "seed {seed}");
        assert_ne!(harness.leader(), leader, "seed {seed}");
        assert!(harness.other_members(leader).into_iter().all(|other| harness.etcd.serves(other)), "seed {seed}");
    }
}

#[test]
fn a_terminating_member_exits_once_its_api_server_stops_watching() {
    let mut harness = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE).build_and_run(4, at_ms(1_000));
    let leader = harness.leader();
    harness.send_signal(leader, Signal::Term);
    harness.run_for(Span::secs(2));
    assert_eq!(harness.leader(), leader);
    harness.set_api_server_watching(leader, false);
    harness.run_for(Span::millis(60));
    assert_ne!(harness.leader(), leader);
    harness.run_for(Span::secs(1));
    assert!(!harness.etcd.is_running(leader));
    // Restart the former leader. Its old process's pending 7 s shutdown timer must not stop the new process.
    harness.start_member(leader);
    harness.run_for(Span::secs(10));
    assert!(harness.etcd.serves(leader));
}

#[test]
fn stopping_two_of_three_members_loses_quorum_until_it_is_restored() {
    let mut harness = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE).build_and_run(11, at_ms(1_000));
    let all: Vec<MasterId> = (0..3).map(MasterId).collect();
    let leader = harness.leader();
    let [one, two] = harness.other_members(leader)[..] else { panic!("expected three members") };
    harness.send_signal(one, Signal::Kill);
    assert!(harness.etcd.serves(leader) && harness.etcd.serves(two));
    harness.send_signal(two, Signal::Kill);
    assert!(!all.iter().any(|member| harness.etcd.serves(*member)));
    let lost = harness.fake.now;
    harness.run_for(Span::secs(60));
    assert_eq!(harness.etcd.leader(), None);
    harness.start_member(two);
    let back = harness.fake.now;
    while !harness.etcd.serves(two) && !has_sim_time_elapsed(&harness, back, 20) {
        harness.run_for(Span::millis(10));
    }
    assert!(harness.fake.now.since(back) < Span::secs(4), "{}", harness.fake.now.since(back));
    assert!(harness.etcd.serves(leader));
    let quorums: Vec<_> =
        harness.trace_events.iter().filter(|(_, fact)| matches!(fact, Fact::QuorumIs { .. })).collect();
    let up: Vec<_> = quorums.iter().map(|(_, fact)| matches!(fact, Fact::QuorumIs { up: 1, voters: 3 })).collect();
    assert_eq!(up, [false, false, true, false], "members up should go 3, 2, 1, 2 of 3 (from {lost})");
}

#[test]
fn stopping_one_of_two_members_loses_quorum() {
    let mut harness = HarnessConfig::new(2, ETCD_WITH_PRE_VOTE).build_and_run(2, at_ms(1_000));
    let (leader, follower) = (harness.leader(), harness.follower());
    assert!(harness.etcd.serves(leader) && harness.etcd.serves(follower));
    harness.send_signal(follower, Signal::Kill);
    assert!(!harness.etcd.serves(leader));
    harness.run_for(Span::secs(30));
    assert_eq!(harness.etcd.leader(), None);
    harness.start_member(follower);
    harness.run_for(Span::secs(5));
    assert!(harness.etcd.serves(leader) && harness.etcd.serves(follower));
}

// etcd server.go, adjustTicks: a single-member cluster fast-forwards its election timer by all ticks but one.
#[test]
fn a_single_member_cluster_has_a_leader_within_1_1_s_of_restarting() {
    for seed in 0..50 {
        let mut harness = HarnessConfig::new(1, ETCD_WITH_PRE_VOTE).build(seed);
        harness.run_until(at_ms(1_000 + seed));
        let only = MasterId(0);
        harness.propose(only, 1);
        harness.run_for(Span::millis(5));
        assert!(matches!(harness.write_result(1), Some((_, Ok(())))));
        harness.send_signal(only, Signal::Kill);
        assert!(!harness.etcd.serves(only));
        harness.run_for(Span::secs(5));
        harness.propose(only, 2);
        assert_eq!(harness.write_result(2).map(|end| end.1), Some(Err(ApiError::Refused)));
        let started = harness.fake.now;
        harness.start_member(only);
        harness.run_for(Span::millis(1_120));
        assert!(harness.etcd.serves(only), "seed {seed}: {:?}", harness.elections_since(started));
    }
}

#[test]
fn a_restarted_member_catches_up_and_one_that_is_far_behind_needs_a_snapshot() {
    for (writes, within) in [(100, Span::millis(150)), (5_100, Span::millis(2_500))] {
        let mut harness = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE).build_and_run(4, at_ms(1_000));
        let (leader, follower) = (harness.leader(), harness.follower());
        harness.send_signal(follower, Signal::Kill);
        for request in 0..writes {
            harness.propose(leader, request);
        }
        harness.run_for(Span::secs(5));
        harness.start_member(follower);
        let behind = |harness: &EtcdHarness| {
            let last = |member: MasterId| harness.etcd.members[member.0 as usize].log.durable_index(harness.fake.now);
            last(leader) - last(follower)
        };
        assert_eq!(behind(&harness), u64::from(writes));
        harness.run_for(within);
        assert_eq!((behind(&harness), harness.leader()), (0, leader));
    }
}

#[test]
fn a_restart_of_all_members_keeps_every_stored_write() {
    for seed in 0..20 {
        let mut harness = HarnessConfig::new(3, ETCD_WITHOUT_PRE_VOTE).build_and_run(seed, at_ms(1_000));
        (0..20).for_each(|request| harness.propose(MasterId(request % 3), request));
        harness.run_for(Span::millis(3 + seed % 5));
        (0..3).for_each(|member| harness.send_signal(MasterId(member), Signal::Kill));
        harness.run_for(Span::secs(3));
        (0..3).for_each(|member| harness.start_member(MasterId(member)));
        harness.run_for(Span::secs(10));
        assert!(harness.etcd.leader().is_some());
        for request in 0..20 {
            let (_, end) = harness.write_result(request).expect("every request ends");
            assert!(end.is_ok() || end == Err(ApiError::Reset), "seed {seed}");
        }
    }
}
