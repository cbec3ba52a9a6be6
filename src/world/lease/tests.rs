use super::*;
use crate::world::testkit::{FakeCluster, small_spec};

/// Test harness: a leader election in a `FakeCluster` whose API server responds immediately.
struct Harness {
    fake: FakeCluster,
    election: Election,
}

impl Harness {
    /// Creates an election among `masters` processes, with the last one as the leader.
    fn new(component: Component, masters: u32, version: Version, eager: bool, seed: u64) -> Harness {
        let mut spec = small_spec();
        spec.control_plane.from = version;
        let mut fake = FakeCluster::new(spec, seed);
        let clients = (0..masters).map(|_| fake.watches.add(Revision(1))).collect();
        let mut election = Election::new(component, clients);
        election.schedules_every_poll = eager;
        let leader = MasterId(masters - 1);
        fake.grant_lease(component, leader);
        election.init_with_leader(leader, &mut fake.ctx());
        Harness { fake, election }
    }
    fn leader(&self) -> MasterId {
        let mut ids = self.election.candidates.ids();
        ids.find(|master| self.election.is_leader(*master)).expect("one candidate is the leader")
    }
    fn set_api_access(&mut self, replica: MasterId, has_access: bool) {
        self.election.set_api_access(replica, has_access, &mut self.fake.ctx());
    }
    fn signal(&mut self, replica: MasterId, signal: Signal) {
        self.election.signal_candidate(replica, signal, &mut self.fake.ctx());
        self.answer_api_requests();
    }
    /// Processes events until a candidate becomes leader, and returns it and the time. Returns `None` if none does by
    /// `end`.
    fn run_until_elected(&mut self, end: Time) -> Option<(MasterId, Time)> {
        while let Some(event) = self.fake.advance_to_next_event(end) {
            let (Event::Controllers(ControllersEvent::Lease(event)) | Event::Scheduler(SchedulerEvent::Lease(event))) =
                event
            else {
                continue;
            };
            let turn = self.election.handle_event(event, &mut self.fake.ctx());
            let turn = self.answer_api_requests().or(turn);
            if let Some(LeadershipChange::StartedLeading(master)) = turn {
                return Some((master, self.fake.now));
            }
        }
        None
    }
    fn answer_api_requests(&mut self) -> Option<LeadershipChange> {
        let mut turn = None;
        for request in std::mem::take(&mut self.fake.effects.requests) {
            let result = self.fake.store.apply(&request.change, self.fake.now).map(|_| ());
            if let ReplyPolicy::Always(ReplyTo::Controllers { master, .. } | ReplyTo::Scheduler { master, .. }) =
                request.reply
            {
                turn = self.election.on_acquire_response(master, result, &mut self.fake.ctx()).or(turn);
            }
        }
        turn
    }
}

const FAULT_START_TIME: Time = Time::from_nanos(1_000_000_000_000);
const KUBE_V1_20: Version = Version::new(1, 20, 2);
const KUBE_V1_22: Version = Version::new(1, 22, 0);
const FAILOVER_RUN_COUNT: u64 = 4000;

/// Returns the sorted failover times, in seconds, from signalling the leader until a standby takes over, for `runs`
/// seeds.
fn failover_times(
    component: Component,
    standbys: u32,
    version: Version,
    eager: bool,
    signal: Signal,
    runs: u64,
) -> Vec<f64> {
    let mut all: Vec<f64> = (0..runs)
        .map(|seed| {
            let mut play = Harness::new(component, standbys + 1, version, eager, seed);
            assert_eq!(play.run_until_elected(FAULT_START_TIME), None);
            let leader = play.leader();
            play.signal(leader, signal);
            let (_, at) = play.run_until_elected(FAULT_START_TIME + Span::secs(60)).expect("a standby takes over");
            at.since(FAULT_START_TIME).as_secs_f64()
        })
        .collect();
    all.sort_by(f64::total_cmp);
    all
}

fn assert_mean_and_quantiles(samples: &[f64], expected: [f64; 4]) {
    let quantile = |p: usize| samples[samples.len() * p / 100];
    let mean = samples.iter().sum::<f64>() / samples.len() as f64;
    let got = [mean, quantile(50), quantile(90), quantile(99)];
    for (got, expected) in got.iter().zip(expected) {
        // Allow 5%, plus 0.05 s because the expected failover times are rounded to 0.1 s.
        assert!((got - expected).abs() <= 0.05 * expected + 0.05, "{got:.2} against {expected}");
    }
}

/// The expected mean, median, p90 and p99 come from a Monte Carlo simulation of client-go `leaderelection.go`.
#[test]
fn failover_times_after_a_leader_crash_match_client_go() {
    let one = failover_times(Component::ControllerManager, 1, KUBE_V1_20, false, Signal::Kill, FAILOVER_RUN_COUNT);
    assert_mean_and_quantiles(&one, [17.4, 17.3, 19.5, 21.1]);
    assert!(one[0] >= 13.0 && one[one.len() - 1] <= 23.8, "{} to {}", one[0], one[one.len() - 1]);
    let two = failover_times(Component::ControllerManager, 2, KUBE_V1_20, false, Signal::Kill, FAILOVER_RUN_COUNT);
    assert_mean_and_quantiles(&two, [16.5, 16.5, 18.2, 19.6]);
}

#[test]
fn a_released_lease_is_taken_at_the_next_poll() {
    let one = failover_times(Component::Scheduler, 1, KUBE_V1_22, false, Signal::Term, FAILOVER_RUN_COUNT);
    assert_mean_and_quantiles(&one, [1.7, 1.6, 3.2, 4.0]);
    let two = failover_times(Component::Scheduler, 2, KUBE_V1_22, false, Signal::Term, FAILOVER_RUN_COUNT);
    assert_mean_and_quantiles(&two, [1.1, 0.9, 2.2, 3.2]);
}

/// Only kube-scheduler 1.22 and later releases its Lease on SIGTERM (kubernetes PR 100305).
#[test]
fn only_the_scheduler_from_1_22_releases_its_lease_on_sigterm() {
    for (component, version) in [(Component::Scheduler, KUBE_V1_20), (Component::ControllerManager, KUBE_V1_22)] {
        let all = failover_times(component, 1, version, false, Signal::Term, 100);
        assert!(all[0] >= 13.0, "{component:?} {version}: {}", all[0]);
    }
}

/// The measured times come from killing the leading controller manager five times in a real, containerized cluster with
/// three control-plane nodes.
#[test]
fn measured_failovers_lie_inside_the_simulated_range() {
    let two = failover_times(Component::ControllerManager, 2, KUBE_V1_20, false, Signal::Kill, FAILOVER_RUN_COUNT);
    for measured in [15.383, 17.437, 15.488, 17.408, 14.504] {
        assert!(two[0] < measured && measured < two[two.len() - 1], "{measured}");
    }
}

#[test]
fn simulating_every_poll_gives_the_same_failover_times() {
    for (component, version, signal) in [
        (Component::ControllerManager, KUBE_V1_20, Signal::Kill),
        (Component::Scheduler, KUBE_V1_22, Signal::Term),
        (Component::Scheduler, KUBE_V1_20, Signal::Term),
    ] {
        for standbys in [1, 2, 4] {
            let lazy = failover_times(component, standbys, version, false, signal, 60);
            let eager = failover_times(component, standbys, version, true, signal, 60);
            assert_eq!(lazy, eager);
        }
    }
}

#[test]
fn simulating_every_poll_gives_the_same_failover_after_standby_outages() {
    for seed in 0..200 {
        let run = |eager: bool| {
            let mut play = Harness::new(Component::ControllerManager, 3, KUBE_V1_20, eager, seed);
            play.run_until_elected(FAULT_START_TIME);
            play.set_api_access(MasterId(0), false);
            play.run_until_elected(FAULT_START_TIME + Span::secs(3));
            play.signal(MasterId(2), Signal::Kill);
            play.run_until_elected(FAULT_START_TIME + Span::millis(3000 + 50 * seed));
            play.set_api_access(MasterId(0), true);
            play.set_api_access(MasterId(1), false);
            play.run_until_elected(FAULT_START_TIME + Span::secs(60))
        };
        let lazy = run(false);
        assert!(lazy.is_some());
        assert_eq!(lazy, run(true), "seed {seed}");
    }
}

#[test]
fn no_event_is_scheduled_while_the_leader_renews() {
    let mut play = Harness::new(Component::ControllerManager, 3, KUBE_V1_20, false, 7);
    assert!(play.fake.effects.queue.is_empty());
    play.run_until_elected(FAULT_START_TIME);
    play.set_api_access(MasterId(2), false);
    play.fake.now = FAULT_START_TIME + Span::secs(5);
    play.set_api_access(MasterId(2), true);
    assert_eq!(
        play.run_until_elected(FAULT_START_TIME + Span::secs(100)),
        None,
        "an outage shorter than the deadline changes nothing"
    );
    assert!(play.fake.effects.queue.is_empty());
}

/// `leaderelection.go`, renew: the renew deadline starts at the first failed attempt, one retry period after the last
/// renewal. When it expires, the process exits (`OnStoppedLeading` is fatal in kube-controller-manager).
#[test]
fn a_leader_that_cannot_renew_exits_before_a_standby_can_take_over() {
    for seed in 0..300 {
        let mut play = Harness::new(Component::ControllerManager, 3, KUBE_V1_20, false, seed);
        play.run_until_elected(FAULT_START_TIME);
        play.set_api_access(MasterId(2), false);
        let (master, at) = play.run_until_elected(FAULT_START_TIME + Span::secs(60)).expect("a standby takes over");
        assert_ne!(master, MasterId(2));
        assert!(at >= FAULT_START_TIME + Span::secs(13), "{at}");
        let leaders = play.election.candidates.ids().filter(|master| play.election.is_leader(*master)).count();
        assert_eq!(leaders, 1);
    }
}

/// A standby that saw the last renewal before the outage takes over at its first poll afterwards. A standby that missed
/// it sees a changed Lease and waits a full lease duration.
#[test]
fn after_an_api_outage_a_standby_takes_over_at_once_or_one_lease_duration_later() {
    let (mut soon, mut late) = (0, 0);
    for seed in 0..300 {
        let mut play = Harness::new(Component::ControllerManager, 3, KUBE_V1_20, false, seed);
        play.run_until_elected(FAULT_START_TIME);
        for master in 0..3 {
            play.set_api_access(MasterId(master), false);
        }
        assert_eq!(play.run_until_elected(FAULT_START_TIME + Span::secs(120)), None);
        for master in 0..3 {
            play.set_api_access(MasterId(master), true);
        }
        let (_, at) =
            play.run_until_elected(FAULT_START_TIME + Span::secs(180)).expect("a candidate acquires the Lease");
        let waited = at.since(FAULT_START_TIME + Span::secs(120)).as_secs_f64();
        assert!(waited <= 4.4 || (15.0..=23.8).contains(&waited), "{waited}");
        if waited <= 4.4 { soon += 1 } else { late += 1 }
    }
    assert!(soon > 100 && late > 30, "{soon} {late}");
}

/// The holder identity is the host name plus a new UUID, so a restarted leader must wait for its old Lease to expire.
#[test]
fn a_restarted_leader_waits_for_its_own_old_lease_to_expire() {
    let mut play = Harness::new(Component::ControllerManager, 1, KUBE_V1_20, false, 3);
    play.run_until_elected(FAULT_START_TIME);
    play.signal(MasterId(0), Signal::Kill);
    play.election.start_candidate(MasterId(0), KUBE_V1_20, &mut play.fake.ctx());
    let (_, at) = play.run_until_elected(FAULT_START_TIME + Span::secs(60)).expect("a leader is elected again");
    assert!(at >= FAULT_START_TIME + Span::secs(15), "{at}");
}

/// The kubelet restarts a container immediately the first time, then backs off for 10 s, doubling up to 300 s.
#[test]
fn a_process_that_keeps_exiting_is_restarted_with_growing_backoff() {
    let waits: Vec<u64> = (0..8).map(|n| crash_loop_backoff(n).as_nanos() / 1_000_000_000).collect();
    assert_eq!(waits, [0, 10, 20, 40, 80, 160, 300, 300]);
}

#[test]
fn reply_tokens_survive_packing_and_unpacking() {
    let token = pack_reply_token(10, 33, 4_000_000);
    assert_eq!(unpack_reply_token(token, 33), (10, true, 4_000_000));
    assert_eq!(unpack_reply_token(token, 34), (10, false, 4_000_000));
}
