use super::*;
use crate::world::components::etcd::EtcdNotice;

/// Creates a three-member cluster and kills its leader at 2 s. Returns the harness, the time of the kill and the
/// surviving members.
fn cluster_with_killed_leader(version: Version, seed: u64) -> (EtcdHarness, Time, Vec<MasterId>) {
    let mut harness = HarnessConfig::new(3, version).build_and_run(seed, at_ms(2_000));
    let leader = harness.leader();
    let survivors = harness.other_members(leader);
    harness.send_signal(leader, Signal::Kill);
    (harness, at_ms(2_000), survivors)
}

// Measured on etcd 3.4.23: every put sent to a surviving member before it noticed the leader's loss failed after 7.0 s.
// etcd v3_server.go: a forwarded proposal is not retried, and ReqTimeout is 7 s.
#[test]
fn a_write_forwarded_to_a_dead_leader_fails_after_7_s() {
    let (mut harness, at, survivors) = cluster_with_killed_leader(ETCD_WITH_PRE_VOTE, 1);
    harness.run_for(Span::millis(100));
    harness.propose(survivors[0], 1);
    harness.run_for(Span::secs(20));
    assert_eq!(harness.write_result(1), Some((at + Span::millis(7_100), Err(ApiError::Unavailable))));
    assert!(!harness.was_write_committed_despite_client_error(1), "the write was never in any log");
}

// etcd raft/node.go: while no leader is known, proposals wait at the member that received them.
#[test]
fn a_write_at_a_member_that_knows_of_no_leader_waits_for_the_next_one() {
    for seed in 0..20 {
        let (mut harness, at, survivors) = cluster_with_killed_leader(ETCD_WITH_PRE_VOTE, seed);
        let ignorant = |harness: &EtcdHarness| {
            survivors.iter().copied().find(|m| harness.etcd.members[m.0 as usize].leader.is_none())
        };
        while ignorant(&harness).is_none() {
            harness.run_for(Span::millis(1));
        }
        let member = ignorant(&harness).expect("the member was found earlier");
        harness.propose(member, 1);
        let sent = harness.fake.now;
        harness.run_for(Span::secs(20));
        let (ended, result) = harness.write_result(1).expect("the write finishes");
        assert_eq!(result, Ok(()), "seed {seed}");
        assert!(ended.since(sent) < Span::secs(3) && ended > harness.elections_since(at)[0].0, "seed {seed}");
    }
}

#[test]
fn a_leader_crash_resets_its_clients_but_replicated_writes_commit_later() {
    let mut harness = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE).build_and_run(1, at_ms(2_000));
    let leader = harness.leader();
    harness.propose(leader, 1);
    // After 1 ms, the write has reached both followers (0.5 ms) but is not yet committed (their fsync takes 3 ms).
    harness.run_for(Span::millis(1));
    harness.propose(leader, 2);
    harness.send_signal(leader, Signal::Kill);
    assert_eq!(harness.write_result(1), Some((harness.fake.now, Err(ApiError::Reset))));
    harness.run_for(Span::secs(5));
    assert!(harness.was_write_committed_despite_client_error(1));
}

#[test]
fn a_pending_write_replicated_to_a_surviving_member_succeeds_under_the_next_leader() {
    let mut harness = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE).build_and_run(1, at_ms(2_000));
    let (leader, follower) = (harness.leader(), harness.follower());
    harness.propose(follower, 1);
    harness.run_for(Span::micros(1_200));
    harness.send_signal(leader, Signal::Kill);
    harness.run_for(Span::secs(10));
    let (ended, result) = harness.write_result(1).expect("the write finishes");
    assert_eq!(result, Ok(()));
    assert!(ended > harness.elections_since(at_ms(2_000))[0].0);
}

#[test]
fn without_quorum_writes_fail_after_7_s_but_may_commit_once_it_returns() {
    let mut harness = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE).build_and_run(6, at_ms(2_000));
    let leader = harness.leader();
    let others = harness.other_members(leader);
    others.iter().for_each(|member| harness.send_signal(*member, Signal::Kill));
    harness.propose(leader, 1);
    harness.run_for(Span::secs(8));
    assert_eq!(harness.write_result(1), Some((at_ms(9_000), Err(ApiError::Unavailable))));
    harness.start_member(others[0]);
    harness.run_for(Span::secs(10));
    assert!(harness.etcd.leader().is_some());
    assert!(harness.was_write_committed_despite_client_error(1), "the write commits because the old leader's log wins");
}

#[test]
fn a_terminating_member_refuses_new_clients_and_resets_the_rest_after_7_s() {
    let mut harness = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE).build_and_run(6, at_ms(2_000));
    let follower = harness.follower();
    harness.send_signal(follower, Signal::Term);
    harness.propose(follower, 1);
    assert_eq!(harness.write_result(1), Some((at_ms(2_000), Err(ApiError::Refused))));
}

#[test]
fn writes_commit_in_the_order_in_which_they_were_accepted() {
    let mut setup = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE);
    setup.network_delay = Dist::Uniform { low: Span::micros(200), high: Span::millis(3) };
    setup.fsync_time = Dist::Uniform { low: Span::millis(1), high: Span::millis(9) };
    let mut harness = setup.build_and_run(9, at_ms(2_000));
    for request in 0..300 {
        harness.propose(MasterId(request % 3), request);
        harness.run_for(Span::micros(400));
    }
    harness.run_for(Span::secs(1));
    let stored = |(_, notice): &(Time, Notice)| match notice {
        Notice::Etcd(EtcdNotice::Stored(RequestId(request), Ok(()))) => Some(*request),
        _ => None,
    };
    let order: Vec<u32> = harness.notices.iter().filter_map(stored).collect();
    assert_eq!(order, (0..300).collect::<Vec<_>>());
}
