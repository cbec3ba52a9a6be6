//! Tests that simulated control-plane probes give the same results as probes of a real cluster.
//!
//! Measured on Kubernetes 1.20.2 with etcd 3.4.23 and three control-plane nodes: `scenarios/measured-cluster.toml`.

use std::collections::BTreeMap;

use rollproof::extend::{ApiError, MasterId};
use rollproof::internals::{Fact, Trace};
use rollproof::results::ProbeFigures;
use rollproof::{Outcome, Scenario};

use crate::common::{finished, load, parse, run_traced, trace_of};

/// When the scenarios in this file inject their fault, in seconds.
const FAULT_TIME_S: f64 = 20.0;
/// The pause between two etcd puts, in seconds. It matches the script that measured the real cluster.
const PUT_INTERVAL_S: f64 = 0.020;

/// A control plane of `members` nodes whose etcd leader gets `signal`, with one put to each member every 20 ms.
/// `keep_api_servers` says whether the API servers, which watch etcd, keep running.
fn leader_stop_scenario(members: u32, signal: &str, keep_api_servers: bool, etcd_toml: &str) -> Scenario {
    let stops = |master| {
        format!(
            "[[fault]]\nkind = \"api-server-crash\"\ntarget = \"master-{master}\"\nat = \"1s\"\nlasting = \"never\"\n"
        )
    };
    let servers: String = (1..=members).filter(|_| !keep_api_servers).map(stops).collect();
    let text = format!(
        r#"
schema = 1
cluster.version = {{ from = "1.20.2", to = "1.20.15" }}
cluster.etcd = {{ {etcd_toml} }}
cluster.timings = {{ network = {{ uniform = ["20us", "100us"] }} }}
cluster.control_plane = {{ replicas = {members}, load_balancer = "haproxy", machine = "in-place", controllers = {{ restart = "never" }} }}
strategy = {{ name = "kops-1.15", start = "10h" }}
limits = {{ horizon = "45s" }}

[[probe]]
name = "puts"
kind = "etcd-put"
target = "each-member"
interval = "20ms"
overhead = {{ uniform = ["1ms", "2ms"] }}
from = "17s"
until = "33s"

[[fault]]
kind = "etcd-member-stop"
target = "etcd-leader"
at = "20s"
signal = "{signal}"
lasting = "never"

{servers}
"#
    );
    parse("leader-stops", &text, &[])
}

/// The etcd version of the real cluster that was measured. It does not use pre-vote by default.
const ETCD_VERSION_WITHOUT_PRE_VOTE: &str = r#"version = { from = "3.4.23", to = "3.4.23" }"#;
/// An etcd version with pre-vote, the default since 3.5.
const ETCD_VERSION_WITH_PRE_VOTE: &str = r#"version = { from = "3.5.16", to = "3.5.16" }"#;

fn surviving_member_probes(scenario: &Scenario, seed: u64) -> Vec<ProbeFigures> {
    let (outcome, trace) = run_traced(scenario, seed);
    let stopped = first_stopped_etcd_member(&trace);
    let puts = &outcome.probes["puts"];
    let survive = puts.iter().filter(|(label, _)| **label != format!("master-{}", stopped.0 + 1));
    survive.map(|(_, figures)| figures.clone()).collect()
}

fn first_stopped_etcd_member(trace: &Trace) -> MasterId {
    let stop = |fact: &Fact| match *fact {
        Fact::MemberStopped { member } => Some(member),
        _ => None,
    };
    trace.records.iter().find_map(|record| stop(&record.fact)).expect("a member stopped")
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

// Source: etcd server/embed/etcd.go, stopServers: shutdown waits for open streams, up to the request timeout.
#[test]
fn api_server_watches_delay_etcd_leadership_transfer_by_seven_seconds() {
    let hands_over = |api| {
        let trace = trace_of(&leader_stop_scenario(3, "term", api, ETCD_VERSION_WITHOUT_PRE_VOTE), 3);
        let leads = |fact: &Fact| matches!(fact, Fact::MemberLeads { .. });
        let mut won = trace.records.iter().filter(|record| leads(&record.fact)).map(|record| record.at.secs_f64());
        won.next_back().expect("a leader is elected") - FAULT_TIME_S
    };
    assert!((7.0..7.1).contains(&hands_over(true)), "{}", hands_over(true));
    assert!((0.0..0.1).contains(&hands_over(false)), "{}", hands_over(false));
}

/// Simulates a client that writes to the API through HAProxy while one API server crashes permanently.
fn run_api_server_crash(extra_overrides: &[&str]) -> (Outcome, Trace) {
    let text = format!(
        r#"
schema = 1
cluster.version = {{ from = "1.20.2", to = "1.20.15" }}
cluster.etcd = {{ {ETCD_VERSION_WITHOUT_PRE_VOTE} }}
cluster.timings = {{ network = {{ uniform = ["20us", "100us"] }} }}
cluster.control_plane = {{ load_balancer = "haproxy", machine = "in-place", controllers = {{ restart = "never" }} }}
strategy = {{ name = "kops-1.15", start = "10h" }}
limits = {{ horizon = "45s" }}

[[probe]]
name = "writes"
kind = "api-write"
target = "load-balancer"
interval = "50ms"
overhead = "1600us"
timeout = "5s"
from = "17s"
until = "35s"

[[fault]]
kind = "api-server-crash"
target = "master-1"
at = "20s"
lasting = "never"
"#
    );
    let scenario = parse("server-stops", &text, extra_overrides);
    run_traced(&scenario, 1)
}

/// Each failed write: its send time relative to the fault and its duration, in seconds, and its error.
fn failed_writes(trace: &Trace) -> Vec<(f64, f64, ApiError)> {
    let failed = |fact: &Fact| match *fact {
        Fact::Probed { sent, took, result: Err(error), .. } => {
            Some((sent.secs_f64() - FAULT_TIME_S, took.as_secs_f64(), error))
        }
        _ => None,
    };
    let mut all: Vec<(f64, f64, ApiError)> = trace.records.iter().filter_map(|record| failed(&record.fact)).collect();
    all.sort_by(|a, b| a.0.total_cmp(&b.0));
    all
}

// On a real cluster, every third write failed (one every 0.155 s, at one write per 0.0516 s), each after three retries
// of one second. The failures lasted from the crash until two health checks, 2 s apart, had failed.
#[test]
fn haproxy_fails_every_third_write_until_it_detects_a_stopped_api_server() {
    let (outcome, trace) = run_api_server_crash(&[]);
    let failed = failed_writes(&trace);
    for (sent, took, error) in &failed {
        assert!((3.0..3.01).contains(took) && *error == ApiError::Refused, "{sent}: {error:?} after {took}");
    }
    for pair in failed.windows(2) {
        let apart = pair[1].0 - pair[0].0;
        assert!((0.154..0.156).contains(&apart), "with round-robin, every third request fails: {apart}");
    }
    let (first, last) = (failed[0].0, failed[failed.len() - 1].0);
    assert!(first < 0.16 && (1.8..4.0).contains(&last), "{first} to {last}");
    let writes = &outcome.probes["writes"]["load-balancer"];
    assert_eq!(writes.failed as usize, failed.len());
    assert!((340..=352).contains(&writes.sent), "one write every 51.6 ms for 18 s, got {}", writes.sent);
    assert!(writes.slow == 0 && writes.slowest_s < 0.5, "{writes:?}");
}

#[test]
fn probe_at_its_in_flight_limit_waits_for_a_request_to_end() {
    let (free, _) = run_api_server_crash(&[]);
    let (tied, trace) = run_api_server_crash(&["probe.writes.in_flight_max=1"]);
    let sent = |outcome: &Outcome| outcome.probes["writes"]["load-balancer"].sent;
    // The probe has one request in flight at a time, so each refused write blocks it for three seconds of retries.
    let blocked_secs = failed_writes(&trace).len() as f64 * 3.0;
    assert!(blocked_secs >= 3.0);
    let expected = sent(&free) as f64 - blocked_secs / 0.0516;
    assert!(
        (sent(&tied) as f64 - expected).abs() < 5.0,
        "sent {} ({} if never blocked), expected {expected}",
        sent(&tied),
        sent(&free)
    );
}

#[test]
fn synthetic_probes_are_part_of_the_run_digest() {
    let quiet = load("measured-cluster", &[]);
    assert!(quiet.spec().probes.is_empty());
    let (one, _) = run_api_server_crash(&[]);
    let (other, _) = run_api_server_crash(&["probe.writes.interval=\"51ms\""]);
    assert_ne!(one.digest, other.digest);
    let empty: BTreeMap<String, BTreeMap<String, ProbeFigures>> = BTreeMap::new();
    assert_ne!(one.probes, empty);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn etcd_puts_sent_during_an_election_fail_after_seven_seconds() {
        let scenario = leader_stop_scenario(3, "kill", false, ETCD_VERSION_WITHOUT_PRE_VOTE);
        let mut all = Vec::new();
        for seed in 1..=40 {
            for figures in surviving_member_probes(&scenario, seed) {
                let [first, last] = figures.failed_sent_s.expect("some probes fail");
                assert!(
                    first - FAULT_TIME_S < PUT_INTERVAL_S + 0.003,
                    "seed {seed}: first failed probe sent at {first}"
                );
                assert!(
                    (7.0..7.02).contains(&figures.fail_after_s),
                    "seed {seed}: probes fail after {} s",
                    figures.fail_after_s
                );
                // Every put between the first and the last failed put also fails, so that interval gives their number.
                let intervals_between_failures = (last - first) / (PUT_INTERVAL_S + 0.0015);
                assert!(
                    (intervals_between_failures + 1.0 - figures.failed as f64).abs() < 2.5,
                    "seed {seed}: {} failures over {intervals_between_failures} intervals",
                    figures.failed
                );
                assert_eq!(figures.sent, figures.ok + figures.failed + figures.in_flight, "seed {seed}");
                all.push((figures.failed as f64, last - FAULT_TIME_S));
            }
        }
        let (failed, last) = (median(all.iter().map(|x| x.0).collect()), median(all.iter().map(|x| x.1).collect()));
        assert!((44.0..64.0).contains(&failed) && (0.95..1.4).contains(&last), "{failed} until {last}");
    }

    // Source: etcd raft.go, campaign: without pre-vote, a candidate raises its term even if its vote request is ignored
    // during the leader lease, and the other member must wait for its own timeout.
    #[test]
    fn pre_vote_and_sigterm_each_shorten_the_longest_etcd_leader_outages() {
        let outages = |etcd: &str, signal: &str| -> Vec<f64> {
            let scenario = leader_stop_scenario(3, signal, false, etcd);
            let longest = |seed| {
                let gaps =
                    surviving_member_probes(&scenario, seed).into_iter().filter_map(|figures| figures.longest_ok_gap_s);
                gaps.map(|[gap, _]| gap).fold(0.0, f64::max)
            };
            (1..=150).map(longest).collect()
        };
        let beyond = |gaps: &[f64]| gaps.iter().filter(|gap| **gap > 2.0).count();
        let (off, on) = (outages(ETCD_VERSION_WITHOUT_PRE_VOTE, "kill"), outages(ETCD_VERSION_WITH_PRE_VOTE, "kill"));
        assert!(
            beyond(&off) >= 4 && beyond(&on) <= 2,
            "outages over 2 s: {} without pre-vote, {} with",
            beyond(&off),
            beyond(&on)
        );
        let gentle = outages(ETCD_VERSION_WITH_PRE_VOTE, "term");
        assert!(median(gentle) < 0.1 * median(on));
    }

    /// For each seed, the seconds from SIGKILL of the etcd leader until a new one is elected.
    fn leaderless_secs_per_seed(
        members: u32,
        etcd_toml: &str,
        network_toml: &str,
        seeds: std::ops::Range<u64>,
    ) -> Vec<f64> {
        let text = format!(
            "schema = 1\ncluster.version = {{ from = \"1.20.2\", to = \"1.20.15\" }}\n\
             cluster.etcd = {{ {etcd_toml} }}\n\
             cluster.timings.network = \"{network_toml}\"\ncluster.control_plane.replicas = {members}\n\
             strategy = {{ name = \"kops-1.15\", start = \"10h\" }}\nlimits.horizon = \"40s\"\n\
             [[fault]]\nkind = \"etcd-member-stop\"\ntarget = \"etcd-leader\"\nat = \"20s\"\nsignal = \"kill\"\n\
             lasting = \"never\"\n"
        );
        let scenario = parse("gaps", &text, &[]);
        let gap = |seed| {
            let run = finished(&scenario, seed, false);
            let etcd_toml = run.outcome.etcd.expect("the result has etcd metrics");
            assert!(etcd_toml.leader_changes >= 1, "seed {seed}: no leader was elected");
            etcd_toml.no_leader_s
        };
        seeds.map(gap).collect()
    }

    // The expected mean, median, p90 and p99, in seconds, come from a tick-by-tick simulation of etcd's raft.go that is
    // independent of this model.
    #[test]
    fn election_time_quantiles_match_an_independent_raft_simulation() {
        let fixed = |version: &str, fsync: &str| {
            format!("version = {{ from = \"{version}\", to = \"{version}\" }}, fsync = \"{fsync}\"")
        };
        let rows = [
            (3, fixed("3.5.16", "3ms"), "500us", [1.24, 1.20, 1.59, 1.82]),
            (3, fixed("3.5.16", "20ms"), "500us", [1.28, 1.23, 1.63, 1.85]),
            (3, fixed("3.5.16", "10ms"), "10ms", [1.32, 1.26, 1.67, 2.71]),
            (3, fixed("3.4.13", "3ms"), "500us", [1.33, 1.22, 1.85, 2.72]),
            (5, fixed("3.5.16", "3ms"), "500us", [1.11, 1.07, 1.35, 1.60]),
        ];
        for (members, etcd, network, expected) in rows {
            let mut gaps = leaderless_secs_per_seed(members, &etcd, network, 0..1_500);
            gaps.sort_by(f64::total_cmp);
            let quantile = |q: f64| gaps[(gaps.len() as f64 * q) as usize];
            let mean = gaps.iter().sum::<f64>() / gaps.len() as f64;
            let ours = [mean, quantile(0.5), quantile(0.9), quantile(0.99)];
            let near = ours.iter().zip(expected).all(|(ours, real)| (ours / real - 1.0).abs() < 0.15);
            assert!(near, "{members} members, {etcd}, {network}: {ours:.2?}, expected {expected:.2?}");
        }
    }

    #[test]
    fn sigterm_of_the_etcd_leader_fails_at_most_two_puts_per_member() {
        let scenario = leader_stop_scenario(3, "term", false, ETCD_VERSION_WITHOUT_PRE_VOTE);
        for seed in 1..=40 {
            for figures in surviving_member_probes(&scenario, seed) {
                assert!(figures.failed <= 2, "seed {seed}: {}", figures.failed);
                let [gap, since] = figures.longest_ok_gap_s.expect("some puts succeed");
                assert!(gap < 0.1, "seed {seed}: a gap of {gap} s starting at {since}");
                if let Some([first, last]) = figures.failed_sent_s {
                    assert!(
                        last - FAULT_TIME_S < 0.1 && first >= FAULT_TIME_S - PUT_INTERVAL_S,
                        "seed {seed}: the leader transfers leadership immediately"
                    );
                    assert!((7.0..7.02).contains(&figures.fail_after_s), "seed {seed}: {}", figures.fail_after_s);
                }
            }
        }
    }
}
