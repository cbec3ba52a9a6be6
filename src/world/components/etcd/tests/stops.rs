use super::*;
use crate::world::components::etcd::EtcdNotice;

fn has_elapsed_secs(harness: &Harness, since: Time, seconds: u64) -> bool {
    harness.fake.now.since(since) >= Span::secs(seconds)
}

// etcd server/embed/etcd.go, Close: shutdown first waits for clients (7 s with open watches), then transfers
// leadership.
#[test]
fn leader_sigterm_needs_no_election_but_that_member_is_unavailable_for_7_s() {
    for version in [ETCD_WITH_PRE_VOTE, ETCD_WITHOUT_PRE_VOTE] {
        for seed in 0..50 {
            let mut lab = HarnessConfig::new(3, version).build(seed);
            lab.run_until(at_ms(1_000 + seed * 13));
            let (leader, asked) = (lab.leader(), lab.fake.now);
            lab.send_signal(leader, Signal::Term);
            assert!(!lab.etcd.serves(leader));
            lab.run_until(asked + Span::millis(6_999));
            assert_eq!(lab.leader(), leader, "the cluster keeps its leader meanwhile");
            lab.run_until(asked + Span::secs(10));
            let elected = lab.elections_since(asked);
            assert_eq!(elected.len(), 1, "seed {seed}");
            assert!(elected[0].0 < asked + Span::millis(7_050), "seed {seed}: {elected:?}");
            for other in lab.other_members(leader) {
                let [(lost, false), (regained, true)] = lab.serving_changes(other, asked)[..] else {
                    panic!("{other:?} is without service once: {:?}", lab.serving_changes(other, asked))
                };
                assert!(regained.since(lost) < Span::millis(60), "seed {seed}: {}", regained.since(lost));
            }
            let stopped = lab.notices.iter().find(|(_, notice)| *notice == Notice::Etcd(EtcdNotice::Stopped(leader)));
            let stopped = stopped.expect("it stops").0.since(asked);
            assert!((Span::secs(7)..=Span::secs(8)).contains(&stopped), "seed {seed}: {stopped}");
        }
    }
}

// etcd server/embed/etcd.go, stopServers: GracefulStop returns when no request and no stream is open.
#[test]
fn a_terminating_leader_without_watches_transfers_leadership_after_its_last_request() {
    for seed in 0..50 {
        let mut lab = HarnessConfig::new(3, ETCD_WITHOUT_PRE_VOTE).build(seed);
        lab.run_until(at_ms(1_000 + seed * 13));
        let (leader, asked) = (lab.leader(), lab.fake.now);
        lab.set_api_server_watching(leader, false);
        lab.propose(leader, 1);
        lab.send_signal(leader, Signal::Term);
        assert_eq!(lab.leader(), leader, "seed {seed}: a write is under way");
        lab.run_until(asked + Span::millis(60));
        assert!(matches!(lab.write_result(1), Some((_, Ok(())))), "seed {seed}");
        assert_ne!(lab.leader(), leader, "seed {seed}");
        assert!(lab.other_members(leader).into_iter().all(|other| lab.etcd.serves(other)), "seed {seed}");
    }
}

#[test]
fn a_terminating_member_exits_once_its_api_server_stops_watching() {
    let mut lab = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE).build(4);
    lab.run_until(at_ms(1_000));
    let leader = lab.leader();
    lab.send_signal(leader, Signal::Term);
    lab.run_for(Span::secs(2));
    assert_eq!(lab.leader(), leader);
    lab.set_api_server_watching(leader, false);
    lab.run_for(Span::millis(60));
    assert_ne!(lab.leader(), leader);
    lab.run_for(Span::secs(1));
    assert!(!lab.etcd.is_running(leader));
    // Restart the member. The old process's 7 s shutdown timer is still pending and must not stop the new process.
    lab.start_member(leader);
    lab.run_for(Span::secs(10));
    assert!(lab.etcd.serves(leader));
}

#[test]
fn stopping_two_of_three_members_loses_quorum_until_it_is_restored() {
    let mut lab = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE).build(11);
    lab.run_until(at_ms(1_000));
    let all: Vec<MasterId> = (0..3).map(MasterId).collect();
    let leader = lab.leader();
    let [one, two] = lab.other_members(leader)[..] else { panic!("three members") };
    lab.send_signal(one, Signal::Kill);
    assert!(lab.etcd.serves(leader) && lab.etcd.serves(two));
    lab.send_signal(two, Signal::Kill);
    assert!(!all.iter().any(|member| lab.etcd.serves(*member)));
    let lost = lab.fake.now;
    lab.run_for(Span::secs(60));
    assert_eq!(lab.etcd.leader(), None);
    lab.start_member(two);
    let back = lab.fake.now;
    while !lab.etcd.serves(two) && !has_elapsed_secs(&lab, back, 20) {
        lab.run_for(Span::millis(10));
    }
    assert!(lab.fake.now.since(back) < Span::secs(4), "{}", lab.fake.now.since(back));
    assert!(lab.etcd.serves(leader));
    let quorums: Vec<_> = lab.trace_events.iter().filter(|(_, fact)| matches!(fact, Fact::QuorumIs { .. })).collect();
    let up: Vec<_> = quorums.iter().map(|(_, fact)| matches!(fact, Fact::QuorumIs { up: 1, voters: 3 })).collect();
    assert_eq!(up, [false, false, true, false], "3, 2, 1, 2 of 3 from {lost}");
}

#[test]
fn stopping_one_of_two_members_loses_quorum() {
    let mut lab = HarnessConfig::new(2, ETCD_WITH_PRE_VOTE).build(2);
    lab.run_until(at_ms(1_000));
    let (leader, follower) = (lab.leader(), lab.follower());
    assert!(lab.etcd.serves(leader) && lab.etcd.serves(follower));
    lab.send_signal(follower, Signal::Kill);
    assert!(!lab.etcd.serves(leader));
    lab.run_for(Span::secs(30));
    assert_eq!(lab.etcd.leader(), None);
    lab.start_member(follower);
    lab.run_for(Span::secs(5));
    assert!(lab.etcd.serves(leader) && lab.etcd.serves(follower));
}

// etcd server.go, adjustTicks: a single-member cluster fast-forwards its election timer by all ticks but one.
#[test]
fn a_single_member_cluster_has_a_leader_within_1_1_s_of_restarting() {
    for seed in 0..50 {
        let mut lab = HarnessConfig::new(1, ETCD_WITH_PRE_VOTE).build(seed);
        lab.run_until(at_ms(1_000 + seed));
        let only = MasterId(0);
        lab.propose(only, 1);
        lab.run_for(Span::millis(5));
        assert!(matches!(lab.write_result(1), Some((_, Ok(())))));
        lab.send_signal(only, Signal::Kill);
        assert!(!lab.etcd.serves(only));
        lab.run_for(Span::secs(5));
        lab.propose(only, 2);
        assert_eq!(lab.write_result(2).map(|end| end.1), Some(Err(ApiError::Refused)));
        let started = lab.fake.now;
        lab.start_member(only);
        lab.run_for(Span::millis(1_120));
        assert!(lab.etcd.serves(only), "seed {seed}: {:?}", lab.elections_since(started));
    }
}

#[test]
fn a_restarted_member_catches_up_and_one_that_is_far_behind_needs_a_snapshot() {
    for (writes, within) in [(100, Span::millis(150)), (5_100, Span::millis(2_500))] {
        let mut lab = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE).build(4);
        lab.run_until(at_ms(1_000));
        let (leader, follower) = (lab.leader(), lab.follower());
        lab.send_signal(follower, Signal::Kill);
        for request in 0..writes {
            lab.propose(leader, request);
        }
        lab.run_for(Span::secs(5));
        lab.start_member(follower);
        let behind = |lab: &Harness| {
            let last = |member: MasterId| lab.etcd.members[member.0 as usize].log.durable_index(lab.fake.now);
            last(leader) - last(follower)
        };
        assert_eq!(behind(&lab), u64::from(writes));
        lab.run_for(within);
        assert_eq!((behind(&lab), lab.leader()), (0, leader));
    }
}

#[test]
fn a_restart_of_all_members_keeps_every_stored_write() {
    for seed in 0..20 {
        let mut lab = HarnessConfig::new(3, ETCD_WITHOUT_PRE_VOTE).build(seed);
        lab.run_until(at_ms(1_000));
        (0..20).for_each(|request| lab.propose(MasterId(request % 3), request));
        lab.run_for(Span::millis(3 + seed % 5));
        (0..3).for_each(|member| lab.send_signal(MasterId(member), Signal::Kill));
        lab.run_for(Span::secs(3));
        (0..3).for_each(|member| lab.start_member(MasterId(member)));
        lab.run_for(Span::secs(10));
        assert!(lab.etcd.leader().is_some());
        for request in 0..20 {
            let (_, end) = lab.write_result(request).expect("every request ends");
            assert!(end.is_ok() || end == Err(ApiError::Reset), "seed {seed}");
        }
    }
}
