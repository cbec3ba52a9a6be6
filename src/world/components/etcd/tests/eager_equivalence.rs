//! Checks that the etcd model gives the same results as its eager mode, a reference implementation that schedules every
//! Raft tick, heartbeat, append and acknowledgement as an event.

use proptest::prelude::*;

use super::script::{EtcdActionScript, MemberAction, any_etcd_test_config, any_fault_script, any_membership_script};
use super::*;

/// Runs a sequence of etcd faults, writes and membership changes. Returns the notifications and trace events that etcd
/// emitted, as sorted (time, text) pairs, and the number of simulation events processed.
fn run_and_record_outputs(setup: HarnessConfig, seed: u64, script: &EtcdActionScript) -> (Vec<(Time, String)>, u64) {
    let mut harness = setup.build(seed);
    harness.run_script(script);
    let notices = harness.notices.iter().map(|(at, notice)| (*at, format!("{notice:?}")));
    let facts = harness.trace_events.iter().map(|(at, fact)| (*at, format!("{fact:?}")));
    let mut seen: Vec<_> = notices.chain(facts).collect();
    seen.sort();
    (seen, harness.processed_events)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 25, failure_persistence: None, ..ProptestConfig::default()
    })]

    // Simulating every Raft message (eager mode) must agree with the normal mode to the nanosecond: on leaders and
    // terms, on when members stop and resume serving, and on the outcome of every write.
    #[test]
    fn simulating_every_raft_message_gives_the_same_results_under_faults(
        (setup, seed) in any_etcd_test_config(), script in any_fault_script(40),
    ) {
        assert_fast_and_full_simulation_match(setup, seed, &script)?;
    }

    #[test]
    fn simulating_every_raft_message_gives_the_same_results_as_members_change(
        (setup, seed) in any_etcd_test_config(), script in any_membership_script(40)
    ) {
        assert_fast_and_full_simulation_match(setup, seed, &script)?;
    }
}

#[test]
fn both_modes_agree_on_a_write_that_is_acknowledged_with_the_removal_of_the_leader() -> Result<(), TestCaseError> {
    /// Member 1 leads, and both acknowledgements of a follower reach it at the same time.
    const SEED: u64 = 6_103_574_781_453_218_934;
    let mut setup = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE);
    setup.network_delay = Dist::Uniform { low: Span::micros(200), high: Span::millis(4) };
    setup.fsync_time = Dist::Uniform { low: Span::millis(1), high: Span::millis(25) };
    let script = vec![(1, 1, MemberAction::Remove), (1, 0, MemberAction::Write)];
    assert_fast_and_full_simulation_match(setup, SEED, &script)
}

#[test]
fn both_modes_deliver_the_last_heartbeat_of_a_leader_whose_link_then_fails() -> Result<(), TestCaseError> {
    let mut setup = HarnessConfig::new(3, ETCD_WITH_PRE_VOTE);
    setup.network_delay = Dist::Uniform { low: Span::millis(3), high: Span::millis(4) };
    for member in 0..3 {
        for pause in (1..100).step_by(2).map(Span::millis) {
            let script = vec![(pause.as_nanos(), member, MemberAction::Kill), (1, member, MemberAction::Disconnect)];
            assert_fast_and_full_simulation_match(setup, 1, &script)?;
        }
    }
    Ok(())
}

#[test]
fn both_modes_lose_the_last_heartbeat_of_a_leader_whose_link_failed_first() -> Result<(), TestCaseError> {
    /// Member 1 leads, and its heartbeat is on the way to member 2.
    const SEED: u64 = 9_622_492_381_390_077_867;
    let zone_delay = Some(Dist::Fixed(Span::millis(45)));
    let setup = HarnessConfig { zone_delay, ..HarnessConfig::new(3, ETCD_WITH_PRE_VOTE) };
    let cut = (154_530_873, 2, MemberAction::Disconnect);
    let kill = (1, 1, MemberAction::Kill);
    let reconnect = (1, 2, MemberAction::Reconnect);
    for script in [vec![cut, kill, reconnect], vec![cut, reconnect, kill]] {
        assert_fast_and_full_simulation_match(setup, SEED, &script)?;
    }
    Ok(())
}

#[test]
fn both_modes_deliver_the_last_answer_of_a_follower_whose_link_then_fails() -> Result<(), TestCaseError> {
    const SEED: u64 = 1_229_401_418_952_619_741;
    let zone_delay = Some(Dist::Fixed(Span::millis(45)));
    let setup = HarnessConfig { zone_delay, ..HarnessConfig::new(2, ETCD_WITH_PRE_VOTE) };
    let death = [
        (2_254_926, 0, MemberAction::Kill),
        (281_489_991, 0, MemberAction::Start),
        (25_148_588, 0, MemberAction::Terminate),
        (3_102_441_545, 0, MemberAction::Kill),
    ];
    let stays_down = vec![(2, 0, MemberAction::Disconnect), (414_757_062, 0, MemberAction::Kill)];
    let restarts =
        vec![(1, 0, MemberAction::Start), (1, 0, MemberAction::Disconnect), (855_000_000, 0, MemberAction::Kill)];
    for rest in [stays_down, restarts] {
        assert_fast_and_full_simulation_match(setup, SEED, &[death.to_vec(), rest].concat())?;
    }
    Ok(())
}

#[test]
fn both_modes_pass_a_quorum_check_before_the_last_answer_of_a_dead_follower() -> Result<(), TestCaseError> {
    let zone_delay = Some(Dist::Fixed(Span::millis(45)));
    let setup = HarnessConfig { zone_delay, ..HarnessConfig::new(2, ETCD_WITH_PRE_VOTE) };
    for (writer, victim) in [(0, 1), (1, 0)] {
        // The pauses cover one election timeout, and so one quorum check.
        for pause in (1..1_000).step_by(10).map(Span::millis) {
            let write = (pause.as_nanos(), writer, MemberAction::Write);
            let kill = (Span::millis(60).as_nanos(), victim, MemberAction::Kill);
            assert_fast_and_full_simulation_match(setup, 1, &vec![write, kill])?;
        }
    }
    Ok(())
}

#[test]
fn both_modes_agree_on_a_member_that_is_isolated_when_it_fast_forwards() -> Result<(), TestCaseError> {
    const SEED: u64 = 8_300_115_745_184_881_805;
    let script = vec![
        (1, 1, MemberAction::Disconnect),
        (1, 1, MemberAction::Kill),
        (1, 1, MemberAction::Start),
        (1_450_000_000, 1, MemberAction::Reconnect),
        (1, 1, MemberAction::Disconnect),
        (49_999_999, 0, MemberAction::Kill),
    ];
    assert_fast_and_full_simulation_match(HarnessConfig::new(3, ETCD_WITHOUT_PRE_VOTE), SEED, &script)
}

#[test]
fn both_modes_undo_a_fast_forward_with_the_last_heartbeat_of_a_dead_leader() -> Result<(), TestCaseError> {
    /// Member 1 leads. Member 2 fast-forwards while the last heartbeat is on the way.
    const SEED: u64 = 424_331_601_748_032_366;
    let zone_delay = Some(Dist::Fixed(Span::millis(45)));
    let setup = HarnessConfig { zone_delay, ..HarnessConfig::new(3, ETCD_WITH_PRE_VOTE) };
    let script = vec![
        (854_564_814, 0, MemberAction::Kill),
        (2_320_420_695, 2, MemberAction::Kill),
        (202_492_278, 1, MemberAction::Write),
        (1_065_857_551, 2, MemberAction::Start),
        (184_387_230, 0, MemberAction::Start),
        (1_387_887, 1, MemberAction::Kill),
    ];
    assert_fast_and_full_simulation_match(setup, SEED, &script)
}

#[test]
fn in_neither_mode_does_a_fast_forward_make_a_member_campaign_before_it_has_joined() -> Result<(), TestCaseError> {
    /// Member 3 starts while there is no leader to tell it that it is a voter.
    const SEED: u64 = 2_048_676_546_811_222_940;
    let script = vec![
        (1, 0, MemberAction::Add { learner: false }),
        (2_475_104_245, 0, MemberAction::Disconnect),
        (6_707_113_868, 0, MemberAction::Write),
        (1_811_340_932, 1, MemberAction::Kill),
        (3_987_356_933, 3, MemberAction::Start),
        (207_663_499, 2, MemberAction::Terminate),
        (1_563_409_510, 1, MemberAction::Start),
        (78_926_991, 0, MemberAction::Reconnect),
        (1, 0, MemberAction::Kill),
    ];
    assert_fast_and_full_simulation_match(HarnessConfig::new(3, ETCD_WITHOUT_PRE_VOTE), SEED, &script)
}

fn assert_fast_and_full_simulation_match(
    setup: HarnessConfig,
    seed: u64,
    script: &EtcdActionScript,
) -> Result<(), TestCaseError> {
    let (usual, events) = run_and_record_outputs(setup, seed, script);
    let (eager, eager_events) =
        run_and_record_outputs(HarnessConfig { simulates_every_tick: true, ..setup }, seed, script);
    let apart = usual.iter().zip(&eager).position(|(a, b)| a != b);
    if let Some(at) = apart {
        let (before, end) = (at.saturating_sub(8), |len: usize| len.min(at + 3));
        let (first, second) = (&usual[before..end(usual.len())], &eager[at..end(eager.len())]);
        prop_assert!(false, "usual: {first:?}, eager from {}: {second:?}", first.len().min(at - before));
    }
    prop_assert_eq!(&usual, &eager);
    prop_assert!(events < eager_events);
    Ok(())
}
