//! Tests of etcd membership changes. Source of all rejection rules: etcd `server/etcdserver/server.go`,
//! `api/membership/cluster.go`.

use proptest::prelude::*;

use super::script::{any_etcd_test_config, any_membership_script};
use super::*;
use crate::world::messages::membership::Membership;

/// The etcd version of Kubernetes 1.14, which does not support learners.
const ETCD_VERSION_WITHOUT_LEARNERS: Version = Version::new(3, 3, 10);

fn running_cluster(members: u32, version: Version) -> Harness {
    let mut lab = HarnessConfig::new(members, version).build(1);
    lab.run_until(at_ms(10_000));
    lab
}

/// Returns each member's status (voter, learner or not in the cluster), by member index.
fn member_statuses(harness: &Harness) -> Vec<Option<Membership>> {
    (0..harness.etcd.members.len() as u32).map(|member| harness.etcd.standing(MasterId(member))).collect()
}

const VOTER_MEMBERSHIP: Option<Membership> = Some(Membership::Voter);
const LEARNER_MEMBERSHIP: Option<Membership> = Some(Membership::Learner);

#[test]
fn a_learner_does_not_count_toward_quorum_until_it_is_promoted() {
    let mut lab = running_cluster(3, ETCD_WITH_PRE_VOTE);
    let new = lab.allocate_member_id();
    assert_eq!(lab.change_membership(MemberChange::AddLearner(new), 1), Ok(()));
    lab.run_for(Span::millis(100));
    assert_eq!(lab.write_result(1).map(|(_, result)| result), Some(Ok(())));
    assert_eq!(member_statuses(&lab), [VOTER_MEMBERSHIP, VOTER_MEMBERSHIP, VOTER_MEMBERSHIP, LEARNER_MEMBERSHIP]);
    lab.start_member(new);
    lab.run_for(Span::secs(1));
    assert!(!lab.etcd.serves(new), "a learner takes no requests");
    let down = lab.other_members(lab.leader())[0];
    lab.send_signal(down, Signal::Kill);
    assert!(lab.etcd.serves(lab.leader()), "two of three voters");
    lab.start_member(down);
    lab.run_for(Span::secs(6));
    assert_eq!(lab.change_membership(MemberChange::Promote(new), 2), Ok(()));
    lab.run_for(Span::millis(100));
    assert!(lab.etcd.serves(new));
    assert!(lab.trace_events.iter().any(|(_, fact)| matches!(fact, Fact::QuorumIs { up: 4, voters: 4 })));
}

// Also covers a race: the follower that gets the promotion request learns that the previous membership change is
// committed before it receives that change's log entry.
#[test]
fn a_learner_is_promoted_whichever_member_receives_the_request() {
    let network = Dist::Exponential { base: Span::micros(100), mean: Span::millis(5) };
    for seed in 0..40 {
        let mut lab = HarnessConfig { network_delay: network, ..HarnessConfig::new(3, ETCD_WITH_PRE_VOTE) }.build(seed);
        lab.run_until(at_ms(10_000));
        let new = lab.allocate_member_id();
        assert_eq!(lab.change_membership(MemberChange::AddLearner(new), 1), Ok(()), "seed {seed}");
        lab.run_for(Span::secs(1));
        lab.start_member(new);
        lab.run_for(Span::secs(6));
        assert_eq!(lab.change_membership(MemberChange::Promote(new), 2), Ok(()), "seed {seed}");
    }
}

#[test]
fn a_learner_that_lacks_more_than_a_tenth_of_the_log_is_not_promoted() {
    let mut lab = running_cluster(3, ETCD_WITH_PRE_VOTE);
    let new = lab.allocate_member_id();
    assert_eq!(lab.change_membership(MemberChange::AddLearner(new), 1), Ok(()));
    lab.run_for(Span::secs(6));
    assert_eq!(
        lab.change_membership(MemberChange::Promote(new), 2),
        Err(MemberRefusal::NotInSync),
        "it has never started"
    );
    lab.start_member(new);
    lab.run_for(Span::secs(1));
    lab.set_network_link(new, false);
    (10..40).for_each(|request| lab.propose(lab.leader(), request));
    lab.run_for(Span::secs(1));
    assert_eq!(lab.change_membership(MemberChange::Promote(new), 3), Err(MemberRefusal::NotInSync));
    lab.set_network_link(new, true);
    lab.run_for(Span::secs(1));
    assert_eq!(lab.change_membership(MemberChange::Promote(new), 4), Ok(()));
}

#[test]
fn only_one_learner_is_allowed_and_none_before_etcd_3_4() {
    let mut lab = running_cluster(3, ETCD_WITH_PRE_VOTE);
    let (one, other) = (lab.allocate_member_id(), lab.allocate_member_id());
    assert_eq!(lab.change_membership(MemberChange::AddLearner(one), 1), Ok(()));
    assert_eq!(lab.change_membership(MemberChange::AddLearner(other), 2), Err(MemberRefusal::Pending));
    lab.run_for(Span::secs(1));
    assert_eq!(lab.change_membership(MemberChange::AddLearner(other), 3), Err(MemberRefusal::TooManyLearners));
    let mut old = self::running_cluster(3, ETCD_VERSION_WITHOUT_LEARNERS);
    let new = old.allocate_member_id();
    assert_eq!(old.change_membership(MemberChange::AddLearner(new), 1), Err(MemberRefusal::NoLearners));
    assert_eq!(old.change_membership(MemberChange::AddVoter(new), 2), Ok(()));
}

// To replace a failed member, it must be removed before the new one is added.
#[test]
fn a_voter_is_not_added_while_one_of_three_is_down_and_the_dead_one_may_be_removed() {
    let mut lab = running_cluster(3, ETCD_VERSION_WITHOUT_LEARNERS);
    let dead = lab.follower();
    lab.send_signal(dead, Signal::Kill);
    lab.run_for(Span::secs(10));
    let new = lab.allocate_member_id();
    assert_eq!(lab.change_membership(MemberChange::AddVoter(new), 1), Err(MemberRefusal::Unhealthy));
    let alive = lab.other_members(dead).into_iter().find(|other| *other != new).expect("two are alive");
    assert_eq!(
        lab.change_membership(MemberChange::Remove(alive), 2),
        Err(MemberRefusal::Unhealthy),
        "it is half of the majority"
    );
    assert_eq!(lab.change_membership(MemberChange::Remove(dead), 3), Ok(()));
    lab.run_for(Span::secs(1));
    assert_eq!(lab.etcd.standing(dead), None);
    assert_eq!(lab.change_membership(MemberChange::AddVoter(new), 4), Ok(()));
    lab.run_for(Span::secs(1));
    lab.start_member(new);
    lab.run_for(Span::secs(1));
    assert!(lab.etcd.serves(new));
}

#[test]
fn a_membership_change_needs_peers_connected_for_five_seconds() {
    let mut lab = running_cluster(3, ETCD_WITH_PRE_VOTE);
    let other = lab.follower();
    lab.send_signal(other, Signal::Kill);
    lab.start_member(other);
    lab.run_for(Span::millis(4_900));
    let new = lab.allocate_member_id();
    assert_eq!(lab.change_membership(MemberChange::AddLearner(new), 1), Err(MemberRefusal::Unhealthy));
    lab.run_for(Span::millis(200));
    assert_eq!(lab.change_membership(MemberChange::AddLearner(new), 2), Ok(()));
}

// A voter counts toward the cluster size as soon as it is added, even if it never starts. The quorum is then 3 of 4,
// with exactly 3 running.
#[test]
fn an_added_voter_that_never_starts_leaves_no_failure_tolerance() {
    let mut lab = running_cluster(3, ETCD_VERSION_WITHOUT_LEARNERS);
    let new = lab.allocate_member_id();
    assert_eq!(lab.change_membership(MemberChange::AddVoter(new), 1), Ok(()));
    lab.run_for(Span::secs(1));
    assert!(lab.etcd.serves(lab.leader()));
    let second = lab.allocate_member_id();
    assert_eq!(lab.change_membership(MemberChange::AddVoter(second), 2), Err(MemberRefusal::Unhealthy));
    let (leader, down) = (lab.leader(), lab.follower());
    lab.send_signal(down, Signal::Kill);
    assert!(!lab.etcd.serves(leader));
    lab.run_for(Span::secs(20));
    assert_eq!(lab.etcd.leader(), None, "two of four are no majority");
}

#[test]
fn a_removed_member_exits_within_a_second_and_cannot_restart() {
    let mut lab = running_cluster(3, ETCD_WITH_PRE_VOTE);
    let gone = lab.follower();
    let asked = lab.fake.now;
    assert_eq!(lab.change_membership(MemberChange::Remove(gone), 1), Ok(()));
    lab.run_for(Span::millis(100));
    assert!(!lab.etcd.serves(gone) && lab.etcd.is_running(gone));
    lab.run_until(asked + Span::millis(1_100));
    assert!(!lab.etcd.is_running(gone));
    lab.start_member(gone);
    assert!(!lab.etcd.is_running(gone), "etcd: the member has been permanently removed from the cluster");
    assert!(lab.etcd.serves(lab.leader()), "two of two");
}

#[test]
fn removing_the_leader_causes_an_election_unless_it_transfers_leadership_first() {
    let gap = |hands_over: bool| {
        let mut lab = running_cluster(3, ETCD_WITH_PRE_VOTE);
        let (leader, heir) = (lab.leader(), lab.follower());
        if hands_over {
            lab.etcd.move_leader(leader, Some(heir), &mut lab.fake.ctx());
            lab.run_for(Span::secs(1));
            assert_eq!(lab.leader(), heir, "to whom it was told");
        }
        let asked = lab.fake.now;
        assert_eq!(lab.change_membership(MemberChange::Remove(leader), 1), Ok(()));
        lab.run_for(Span::secs(10));
        assert!(lab.etcd.serves(heir));
        let lost = lab.serving_changes(heir, asked).iter().find(|(_, serves)| !serves).map(|(at, _)| *at);
        lost.map(|lost| lab.elections_since(lost).first().expect("somebody is elected").0.since(lost))
    };
    assert!(gap(false).expect("an election") > Span::millis(500));
    assert_eq!(gap(true), None);
}

// Source: etcd server.go, monitorVersions; api/membership/cluster.go, mustDetectDowngrade.
#[test]
fn the_cluster_version_rises_with_the_last_member_and_blocks_older_versions() {
    let mut lab = running_cluster(3, ETCD_WITHOUT_PRE_VOTE);
    for member in 0..3 {
        assert_eq!(lab.etcd.cluster_version(), Version::new(3, 4, 0));
        lab.send_signal(MasterId(member), Signal::Kill);
        lab.version = ETCD_WITH_PRE_VOTE;
        lab.start_member(MasterId(member));
        lab.run_for(Span::secs(8));
    }
    lab.propose(lab.leader(), 1);
    lab.run_for(Span::secs(1));
    assert_eq!(lab.etcd.cluster_version(), Version::new(3, 5, 0));
    let down = lab.follower();
    lab.send_signal(down, Signal::Kill);
    lab.version = ETCD_WITHOUT_PRE_VOTE;
    lab.start_member(down);
    assert!(!lab.etcd.is_running(down), "an older member would not understand the data");
    lab.version = ETCD_WITH_PRE_VOTE;
    lab.start_member(down);
    assert!(lab.etcd.is_running(down));
}

// etcd op-guide/recovery: restoring a snapshot creates a new cluster on the old members' nodes.
#[test]
fn after_data_loss_the_cluster_starts_only_from_a_snapshot_and_accepts_writes() {
    let mut lab = running_cluster(3, ETCD_WITH_PRE_VOTE);
    let gone = lab.follower();
    assert_eq!(lab.change_membership(MemberChange::Remove(gone), 1), Ok(()));
    lab.run_for(Span::secs(10));
    lab.etcd.lose(&mut lab.fake.ctx());
    lab.collect_outputs();
    (0..3).for_each(|member| lab.start_member(MasterId(member)));
    lab.run_for(Span::secs(10));
    assert!((0..3).all(|member| !lab.etcd.is_running(MasterId(member))));
    let restored = lab.fake.now;
    lab.etcd.restore(&mut lab.fake.ctx());
    lab.collect_outputs();
    (0..3).for_each(|member| lab.start_member(MasterId(member)));
    lab.run_for(Span::secs(10));
    assert!(!lab.etcd.is_running(gone), "what was removed stays away");
    assert_eq!(lab.elections_since(restored).len(), 1);
    lab.propose(lab.leader(), 2);
    lab.run_for(Span::secs(1));
    assert_eq!(lab.write_result(2).map(|(_, result)| result), Some(Ok(())));
}

#[test]
fn the_last_member_cannot_be_removed() {
    let mut lab = running_cluster(1, ETCD_WITH_PRE_VOTE);
    assert_eq!(lab.change_membership(MemberChange::Remove(MasterId(0)), 1), Err(MemberRefusal::NotEnoughStarted));
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: scaled_proptest_case_count(300), failure_persistence: None, ..ProptestConfig::default()
    })]

    // `Harness::collect_outputs` checks all Raft safety properties after every event.
    #[test]
    fn raft_safety_holds_under_any_membership_changes_and_the_cluster_recovers(
        (setup, seed) in any_etcd_test_config(),
        script in any_membership_script(60),
    ) {
        let mut lab = setup.build(seed);
        lab.run_script(&script);
        // Start any voter whose addition was committed only after the cluster recovered.
        for member in 0..lab.etcd.members.len() as u32 {
            if lab.etcd.standing(MasterId(member)).is_some() && !lab.etcd.is_running(MasterId(member)) {
                lab.start_member(MasterId(member));
            }
        }
        lab.run_for(Span::secs(30));
        for member in 0..lab.etcd.members.len() as u32 {
            if lab.etcd.standing(MasterId(member)) == VOTER_MEMBERSHIP {
                prop_assert!(lab.etcd.serves(MasterId(member)), "{member} does not serve: {:?}", lab.etcd);
            }
        }
        lab.assert_all_writes_completed(&script);
    }
}
