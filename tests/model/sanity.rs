//! Checks whole runs against known behaviour of real clusters. Each test injects a fault that exposes one mechanism.
//!
//! The upgrade is scheduled after the end of the run, unless the test is about the upgrade.

use rollproof::extend::{ApiError, NodeReady};
use rollproof::internals::{Component, Endpoint, Fact, LossCause, ObservedEvent, Trace, scenario};
use rollproof::results::UpgradeResult;
use rollproof::{Outcome, Scenario, Span};

use crate::common::{owned_strings, run_traced};

/// When the scenarios in this file inject their first fault, in seconds.
const FAULT_TIME_S: f64 = 60.0;
/// The request rate of the workload's clients, per second.
const REQUESTS_PER_SEC: f64 = 100.0;
/// The workload's pod count: one on each worker.
const WEB_POD_COUNT: f64 = 4.0;

/// The TOML of a cluster on Kubernetes 1.`minor` with four workers, one pod on each, and two client nodes. The run ends
/// before the upgrade starts.
fn cluster_toml(minor: u32, extra_toml: &str) -> String {
    format!(
        r#"
schema = 1
name = "sanity"
cluster.version = {{ from = "1.{minor}.0", to = "1.{}.0" }}
cluster.control_plane = {{ replicas = 3, zones = 3, load_balancer = "elb-classic", machine = "ec2" }}

[[node_pool]]
name = "workers"
count = 4

[[node_pool]]
name = "clients"
count = 2
upgrade = false
runs_apps = false

[app.web]
replicas = 4
spread = "one-per-host"
readiness = {{ period = "2s", failure_threshold = 2 }}

[app.web.traffic.new]
from = "pool:clients"
rps = 100

[strategy]
name = "kops-1.15"
start = "10h"

[limits]
horizon = "5m"

{extra_toml}
"#,
        minor + 1
    )
}

fn fault_table(kind: &str, target: &str, at: &str, extra_toml: &str) -> String {
    format!("[[fault]]\nkind = \"{kind}\"\ntarget = \"{target}\"\nat = \"{at}\"\n{extra_toml}\n")
}

fn parse_scenario(text: &str, overrides: &[&str], strategy: Option<&str>) -> Scenario {
    scenario::parse("sanity", text, &owned_strings(overrides), strategy).unwrap_or_else(|refused| panic!("{refused}"))
}

struct TracedRun {
    outcome: Outcome,
    trace: Trace,
}

impl TracedRun {
    fn simulate(scenario: &Scenario, seed: u64) -> TracedRun {
        let (outcome, trace) = run_traced(scenario, seed);
        TracedRun { outcome, trace }
    }

    /// The times of the trace events that match `wanted`, in seconds after the first fault.
    fn event_times<'a>(&'a self, wanted: impl Fn(&Fact) -> bool + 'a) -> impl Iterator<Item = f64> + 'a {
        let of_interest = move |record: &&ObservedEvent| wanted(&record.fact);
        self.trace.records.iter().filter(of_interest).map(|record| record.at.secs_f64() - FAULT_TIME_S)
    }

    fn first_event_secs_after_fault(&self, wanted: impl Fn(&Fact) -> bool) -> Option<f64> {
        self.event_times(wanted).find(|at| *at >= 0.0)
    }

    fn first_deleted_pod(&self) -> rollproof::extend::PodId {
        let asked = |record: &ObservedEvent| match record.fact {
            Fact::PodDeleting { pod } if self.trace.names.pods[pod].starts_with("web-") => Some(pod),
            _ => None,
        };
        self.trace.records.iter().find_map(asked).expect("a pod was deleted")
    }

    /// When kube-proxy on the last client node updated its rules after the pod left the EndpointSlices, in seconds
    /// after the first fault.
    fn proxy_rules_updated_at(&self, pod: rollproof::extend::PodId) -> f64 {
        let left = |fact: &Fact| matches!(fact, Fact::EndpointSet { pod: of, endpoint } if *of == pod && *endpoint != Endpoint::Ready);
        let left = self.first_event_secs_after_fault(left).expect("the pod leaves the EndpointSlices");
        let nodes = self.trace.names.nodes.iter().enumerate().filter(|(_, name)| name.starts_with("clients-"));
        let follows = |index: usize| {
            let programmed =
                |fact: &Fact| matches!(fact, Fact::RulesProgrammed { node, .. } if node.0 as usize == index);
            self.event_times(programmed).find(|at| *at >= left).unwrap_or(f64::INFINITY)
        };
        nodes.map(|(index, _)| follows(index)).fold(0.0, f64::max)
    }

    /// The requests lost for one cause up to `end_secs` seconds after the first fault.
    fn requests_lost_until(&self, end_secs: f64, cause: LossCause) -> u64 {
        let count = |record: &ObservedEvent| match record.fact {
            Fact::RequestsLost { loss, count, .. }
                if loss == cause && record.at.secs_f64() - FAULT_TIME_S <= end_secs =>
            {
                count
            }
            _ => 0,
        };
        self.trace.records.iter().map(count).sum()
    }

    /// The periods in which a pool's nodes had the Ready condition Unknown, as (node name, start, end).
    fn node_unknown_periods(&self, pool: &str) -> Vec<(String, f64, f64)> {
        let mut found: Vec<(String, f64, f64)> = Vec::new();
        for record in &self.trace.records {
            let Fact::NodeReadyIs { node, ready } = record.fact else { continue };
            let (name, at) = (&self.trace.names.nodes[node], record.at.secs_f64() - FAULT_TIME_S);
            match ready {
                NodeReady::Unknown if name.starts_with(pool) => found.push((name.clone(), at, f64::INFINITY)),
                _ => {
                    if let Some(last) = found.iter_mut().rfind(|last| last.0 == *name) {
                        last.2 = last.2.min(at);
                    }
                }
            }
        }
        found
    }
}

fn mean(all: &[f64]) -> f64 {
    all.iter().sum::<f64>() / all.len() as f64
}

fn assert_within(values: &[f64], min: f64, max: f64) {
    let (low, high) = values.iter().fold((f64::MAX, f64::MIN), |(low, high), x| (low.min(*x), high.max(*x)));
    assert!(low >= min && high <= max, "from {low} to {high}, not within {min} and {max}: {values:?}");
}

/// Source: etcd `embed/config.go` (tick 100 ms, election 1000 ms), `raft/raft.go` (timeouts of 10 to 19 ticks). A
/// simulation of these rules for three members with PreVote gives a mean of 1.24 s and a p99 of 1.82 s.
#[test]
fn a_killed_etcd_leader_blocks_writes_for_an_election() {
    let kill = fault_table("etcd-member-stop", "etcd-leader", "60s", "lasting = \"never\"");
    let scenario = parse_scenario(&cluster_toml(25, &kill), &["limits.horizon=\"70s\""], None);
    let mut gaps = Vec::new();
    for seed in 1..=60 {
        let traced = TracedRun::simulate(&scenario, seed);
        let again = |fact: &Fact| matches!(fact, Fact::ApiServes { answering: 1.., .. });
        let led = traced
            .first_event_secs_after_fault(|fact| matches!(fact, Fact::MemberLeads { .. }))
            .expect("another member becomes leader");
        let gap = traced.event_times(again).find(|at| *at >= led).expect("the API answers again");
        let etcd = traced.outcome.etcd.expect("etcd is observable");
        assert_eq!((etcd.quorum_breaks, etcd.min_members), (0, 2), "losing one of three members keeps quorum");
        assert!((etcd.no_leader_s - led).abs() < 1e-6 && traced.outcome.api.unavailable_s >= etcd.no_leader_s);
        gaps.push(gap);
    }
    assert_within(&gaps, 0.85, 2.1);
    assert!((1.1..1.4).contains(&mean(&gaps)), "{}", mean(&gaps));
}

/// Source: etcd `server/config` ReqTimeout (5 s plus two election timeouts): the member that accepted a proposal waits
/// this long if the proposal is lost with the leader.
#[test]
fn in_flight_write_hangs_for_seven_seconds_when_the_etcd_leader_is_killed() {
    let faults = [
        fault_table("pod-delete", "web-0", "59990ms", ""),
        fault_table("etcd-member-stop", "etcd-leader", "60s", "lasting = \"never\""),
    ];
    let scenario = parse_scenario(&cluster_toml(25, &faults.concat()), &["limits.horizon=\"75s\""], None);
    let mut failure_times = Vec::new();
    for seed in 1..=60 {
        let traced = TracedRun::simulate(&scenario, seed);
        failure_times
            .extend(traced.event_times(|fact| matches!(fact, Fact::ApiFailed { error: ApiError::Unavailable })));
    }
    // Every write that hangs fails between 6.97 and 9.2 s after the fault: none times out early, and none sent after
    // the election hangs.
    assert_within(&failure_times, 6.97, 9.2);
    assert!(failure_times.iter().filter(|at| **at < 7.2).count() >= 5, "{failure_times:?}");
}

/// Source: etcd `server/embed/etcd.go` Close: client streams get up to 7 s, and only then is leadership transferred.
#[test]
fn etcd_leader_stops_serving_on_sigterm_and_then_transfers_leadership() {
    let stop = fault_table("etcd-member-stop", "etcd-leader", "60s", "signal = \"term\"\nlasting = \"9s\"");
    let scenario = parse_scenario(&cluster_toml(25, &stop), &["limits.horizon=\"90s\""], None);
    for seed in 1..=20 {
        let traced = TracedRun::simulate(&scenario, seed);
        let etcd = traced.outcome.etcd.as_ref().expect("etcd is observable");
        assert!(etcd.no_leader_s < 0.1 && traced.outcome.api.longest_gap_s < 0.1, "seed {seed}: {etcd:?}");
        let led = traced
            .first_event_secs_after_fault(|fact| matches!(fact, Fact::MemberLeads { .. }))
            .expect("another member becomes leader");
        let two = traced
            .first_event_secs_after_fault(|fact| matches!(fact, Fact::ApiServes { answering: 2, in_rotation: 3 }));
        let stopped = traced
            .first_event_secs_after_fault(|fact| matches!(fact, Fact::MemberStopped { .. }))
            .expect("the member stops");
        assert_eq!(two, Some(0.0), "the local API server loses etcd immediately, seed {seed}");
        assert_within(&[led, stopped], 7.0, 8.2);
        let three =
            traced.event_times(|fact| matches!(fact, Fact::ApiServes { answering: 3, .. })).find(|at| *at > 0.0);
        assert!(three.is_some_and(|at| (9.0..12.0).contains(&at)), "seed {seed}: {three:?}");
    }
}

/// Source: client-go `tools/leaderelection` with component-base `config/v1alpha1/defaults.go` (15 s lease, 2 s retry
/// period with up to 120% jitter). Simulating these rules with two standbys gives 13 to 23.8 s, with a mean of 16.5 s.
#[test]
fn a_killed_controller_manager_freezes_endpoints_and_replacements_until_another_leads() {
    let faults = [
        fault_table("controller-manager-crash", "kcm-leader", "60s", "lasting = \"never\""),
        fault_table("pod-delete", "web-0", "60010ms", ""),
    ];
    let scenario = parse_scenario(&cluster_toml(20, &faults.concat()), &["limits.horizon=\"130s\""], None);
    let (mut frozen, mut refusals) = (Vec::new(), 0);
    for seed in 1..=30 {
        let traced = TracedRun::simulate(&scenario, seed);
        let pod = traced.first_deleted_pod();
        let manager = |fact: &Fact| matches!(fact, Fact::LeaseTaken { component: Component::ControllerManager, .. });
        let leads = traced.first_event_secs_after_fault(manager).expect("another member becomes leader");
        let left = |fact: &Fact| matches!(fact, Fact::EndpointSet { pod: of, endpoint } if *of == pod && *endpoint != Endpoint::Ready);
        let left = traced.first_event_secs_after_fault(left).expect("the pod's endpoint is removed");
        let created = traced
            .first_event_secs_after_fault(|fact| matches!(fact, Fact::PodCreated { .. }))
            .expect("the pod is replaced");
        assert!(left > leads && created > leads, "seed {seed}: the new leader syncs its caches first");
        assert_within(&[left - leads, created - leads], 0.0, 10.0);
        frozen.push(leads);
        // The deleted pod's process exits immediately. Connections to it are refused while its sandbox exists, and
        // black-holed afterwards.
        let (refused, silent) = (LossCause::Refused, LossCause::BlackHole);
        refusals += traced.requests_lost_until(left, refused);
        let lost =
            (traced.requests_lost_until(left + 0.5, refused) + traced.requests_lost_until(left + 0.5, silent)) as f64;
        let share = lost / (left * REQUESTS_PER_SEC / WEB_POD_COUNT);
        assert!((0.7..1.4).contains(&share), "seed {seed}: {lost} lost in {left} s");
    }
    assert!(refusals > 0);
    assert_within(&frozen, 13.0, 23.8);
    assert!((15.5..17.5).contains(&mean(&frozen)), "{}", mean(&frozen));
}

/// For each seed, the seconds from a deleted pod's exit until no node routes new connections to it. With
/// `with_pod_churn`, other pods are deleted at the same time. The deletion time varies within one second.
fn stale_routing_secs_per_seed(minor_version: u32, with_pod_churn: bool) -> Vec<f64> {
    let mut noise = "[app.noise]\nreplicas = 8\ncpu = 10\nmemory = 10\n".to_owned();
    for ordinal in (0..8).filter(|_| with_pod_churn) {
        noise += &fault_table("pod-delete", &format!("noise-{ordinal}"), &format!("{}ms", 59_000 + 300 * ordinal), "");
    }
    let window = |seed| {
        let delete = fault_table("pod-delete", "web-0", &format!("{}ms", 60_000 + seed * 370 % 1000), "");
        let scenario = parse_scenario(
            &cluster_toml(minor_version, &(noise.clone() + &delete)),
            &["limits.horizon=\"100s\""],
            None,
        );
        let traced = TracedRun::simulate(&scenario, seed);
        let pod = traced.first_deleted_pod();
        let exits = traced
            .first_event_secs_after_fault(|fact| matches!(fact, Fact::PodExited { pod: of } if *of == pod))
            .expect("the pod exits");
        traced.proxy_rules_updated_at(pod) - exits
    };
    (1..=30).map(window).collect()
}

/// Source: kubernetes `pkg/controller/nodelifecycle` (grace period 40 s, or 50 s since PR 126287 in 1.32, checked every
/// 5 s) and kubelet lease renewals every 10 s. Detection takes the grace period, minus up to 10 s and plus up to 5 s;
/// EndpointSlices and kube-proxy rules follow.
#[test]
fn powered_off_node_black_holes_its_share_until_it_is_marked_unknown() {
    let off = fault_table("node-power-off", "workers-1", "60s", "lasting = \"never\"");
    for (minor, least, most) in [(20, 30.0, 46.0), (30, 30.0, 46.0), (32, 40.0, 56.0)] {
        let scenario = parse_scenario(&cluster_toml(minor, &off), &[], None);
        let mut windows = Vec::new();
        for seed in 1..=15 {
            let traced = TracedRun::simulate(&scenario, seed);
            let silent = |record: &ObservedEvent| match record.fact {
                Fact::PodSilent { pod } if record.at.secs_f64() >= FAULT_TIME_S => Some(pod),
                _ => None,
            };
            let pod = traced.trace.records.iter().find_map(silent).expect("the node's pod stops responding");
            let window = traced.proxy_rules_updated_at(pod);
            let share =
                traced.requests_lost_until(window + 0.01, LossCause::BlackHole) as f64 / (window * REQUESTS_PER_SEC);
            assert!((0.9..1.3).contains(&(share * WEB_POD_COUNT)), "1.{minor}, seed {seed}: a share of {share}");
            assert_eq!(traced.outcome.requests.by_cause.len(), 1, "every lost request is a timeout");
            // Requests can still be lost for two more minutes, when a reused source port matches the conntrack entry of
            // an unanswered SYN (nf_conntrack_tcp_timeout_syn_sent).
            let last = traced.event_times(|fact| matches!(fact, Fact::RequestsLost { .. })).last().expect("lost");
            assert!(last < window + 120.5, "1.{minor}, seed {seed}: the last request is lost at {last}");
            windows.push(window);
        }
        assert_within(&windows, least, most);
    }
}

/// Source: kops `nodeup` and EC2 start times: replacing a control-plane node takes minutes. With one node, etcd and the
/// API server are down for that time.
#[test]
fn a_single_control_plane_node_is_gone_for_minutes_when_it_is_replaced() {
    let overrides = ["cluster.control_plane.replicas=1", "strategy.start=\"1m\"", "limits.horizon=\"2h\""];
    let scenario = parse_scenario(&cluster_toml(25, ""), &overrides, None);
    for seed in 1..=10 {
        let traced = TracedRun::simulate(&scenario, seed);
        assert_eq!(traced.outcome.upgrade.result, UpgradeResult::Completed, "seed {seed}");
        let (gone, etcd) = (traced.outcome.api.longest_gap_s, traced.outcome.etcd.expect("etcd is observable"));
        assert!((90.0..900.0).contains(&gone), "seed {seed}: {gone}");
        assert!(etcd.quorum_breaks == 1 && etcd.quorum_lost_s > 60.0, "seed {seed}: {etcd:?}");
    }
}

/// Source: kubernetes `pkg/registry/core/pod/storage/eviction.go` (429 while the PDB allows no disruption); kops 1.15
/// `pkg/instancegroups` (no deadline) and current kops (`--drain-timeout` 15 min).
#[test]
fn pdb_that_requires_the_only_replica_blocks_the_drain() {
    let overrides =
        ["app.web.replicas=1", "app.web.pdb.min_available=1", "strategy.start=\"1m\"", "limits.horizon=\"4h\""];
    for seed in 1..=3 {
        let stalled = TracedRun::simulate(&parse_scenario(&cluster_toml(25, ""), &overrides, None), seed).outcome;
        assert_eq!(stalled.upgrade.result, UpgradeResult::Stalled, "seed {seed}");
        assert!(
            stalled.upgrade.blocker.is_some_and(|blocker| blocker.contains("PodDisruptionBudget web")),
            "seed {seed}"
        );
        let failed =
            TracedRun::simulate(&parse_scenario(&cluster_toml(25, ""), &overrides, Some("kops-1.30")), seed).outcome;
        assert_eq!(failed.upgrade.result, UpgradeResult::Failed, "seed {seed}");
        let drains = failed.upgrade.steps.iter().filter(|step| step.phase == "draining");
        let longest = drains.filter_map(|step| Some(step.end_s? - step.start_s)).fold(0.0, f64::max);
        assert!((899.9..920.0).contains(&longest), "seed {seed}: {longest}");
        assert_eq!((stalled.requests.lost, failed.requests.lost), (0, 0), "seed {seed}");
    }
}

/// Overrides for enough client nodes that some kube-proxy is connected to the failing control-plane node.
const MANY_CLIENT_NODES_OVERRIDES: [&str; 2] = ["node_pool.clients.count=9", "limits.horizon=\"30m\""];

/// For each seed, when the last kube-proxy dropped a pod that was deleted one minute after a control-plane fault.
fn last_proxy_update_times(minor: u32, control_plane_fault: &str) -> Vec<f64> {
    let delete = fault_table("pod-delete", "web-0", "2m", "");
    let scenario = parse_scenario(
        &cluster_toml(minor, &(control_plane_fault.to_owned() + &delete)),
        &MANY_CLIENT_NODES_OVERRIDES,
        None,
    );
    (1..=10)
        .map(|seed| {
            let traced = TracedRun::simulate(&scenario, seed);
            traced.proxy_rules_updated_at(traced.first_deleted_pod())
        })
        .collect()
}

/// Source: apimachinery `pkg/util/net/http.go` (since 1.20, kubernetes PR 95981: an HTTP/2 ping after 30 s, with a 15 s
/// timeout). Before that, Linux closes the connection after `tcp_retries2` = 15 retransmissions, or 924.6 s.
#[test]
fn dead_api_server_leaves_kube_proxy_stale_for_15_minutes_before_1_20() {
    let silent = fault_table("node-power-off", "master-1", "60s", "lasting = \"never\"");
    let old = last_proxy_update_times(14, &silent);
    let (stale, lucky): (Vec<f64>, Vec<f64>) = old.iter().partition(|at| **at > 90.0);
    assert!(stale.len() >= 7, "most of the runs have a kube-proxy connected to the failed API server: {old:?}");
    assert_within(&stale, 924.6, 930.0);
    assert!(lucky.iter().all(|at| *at < 62.0), "{old:?}");
    // From 1.20, kube-proxy's HTTP/2 pings detect the dead API server after 45 s, so it has reconnected when the pod is
    // deleted at 60 s.
    let with_pings = last_proxy_update_times(20, &silent);
    assert_within(&with_pings, 45.0, 62.0);
}

/// Source: kubernetes `staging/src/k8s.io/apiserver`: the kernel closes the connections of a process that exits, and
/// client-go `tools/cache/reflector.go` reconnects immediately.
#[test]
fn clients_of_a_crashed_api_server_reconnect_within_seconds() {
    let crash = fault_table("api-server-crash", "master-1", "60s", "lasting = \"never\"");
    let delete = fault_table("pod-delete", "web-0", "75s", "");
    for minor in [14, 20, 25] {
        let scenario =
            parse_scenario(&cluster_toml(minor, &(crash.clone() + &delete)), &MANY_CLIENT_NODES_OVERRIDES, None);
        for seed in 1..=10 {
            let traced = TracedRun::simulate(&scenario, seed);
            let follow = traced.proxy_rules_updated_at(traced.first_deleted_pod());
            assert!((15.0..25.0).contains(&follow), "1.{minor}, seed {seed}: {follow}");
            // No worker or client node may become Unknown. Control-plane nodes are not checked, because their kubelets
            // use only the local API server.
            let unknown = [traced.node_unknown_periods("workers-"), traced.node_unknown_periods("clients-")].concat();
            assert!(unknown.is_empty(), "1.{minor}, seed {seed}: {unknown:?}");
        }
    }
}

/// How many workers became Unknown over ten seeds after a control-plane node lost power, and when the last recovered.
fn unknown_workers_and_recovery_time(minor_version: u32) -> (usize, f64) {
    let silent = fault_table("node-power-off", "master-1", "60s", "lasting = \"never\"");
    let overrides = ["node_pool.workers.count=20", "limits.horizon=\"10m\""];
    let scenario = parse_scenario(&cluster_toml(minor_version, &silent), &overrides, None);
    let all: Vec<_> =
        (1..=10).flat_map(|seed| TracedRun::simulate(&scenario, seed).node_unknown_periods("workers-")).collect();
    (all.len(), all.iter().map(|(_, _, until)| *until).fold(0.0, f64::max))
}

/// Source: kubernetes PR 63492 (1.11: a kubelet closes its connections after two failed heartbeats, 20 to 30 s), PR
/// 108107 (1.24: it relies on HTTP/2 pings instead, 45 s), PR 126287 (1.32: the node monitor grace period grew from 40
/// s to 50 s, longer than the pings take).
#[test]
fn dead_api_server_makes_nodes_unknown_if_pings_outlast_the_grace_period() {
    let (old, old_until) = unknown_workers_and_recovery_time(14);
    let (unknown_with_pings, pings_until) = unknown_workers_and_recovery_time(25);
    let (grace, grace_until) = unknown_workers_and_recovery_time(32);
    // About a third of the 200 workers (20 on each of ten seeds) used the failed API server and become Unknown.
    assert!((40..100).contains(&unknown_with_pings), "{unknown_with_pings} nodes Unknown with pings alone");
    assert!(
        old * 2 < unknown_with_pings,
        "Unknown nodes: {old} if failed heartbeats close connections, {unknown_with_pings} with pings"
    );
    assert!(
        grace * 4 < unknown_with_pings * 3,
        "{grace} nodes Unknown with a grace of 50 s, {unknown_with_pings} with 40 s"
    );
    for until in [old_until, pings_until, grace_until] {
        assert!(until < 120.0, "a node recovered {until} s after the control-plane node failed");
    }
}

/// Once a powered-off worker is back, it becomes Ready again, and no other worker is affected.
#[test]
fn powered_off_node_becomes_ready_again_after_recovery() {
    let off = fault_table("node-power-off", "workers-2", "60s", "lasting = \"2m\"");
    let scenario = parse_scenario(&cluster_toml(25, &off), &["limits.horizon=\"20m\""], None);
    for seed in 1..=10 {
        let traced = TracedRun::simulate(&scenario, seed);
        let dark = traced.node_unknown_periods("workers-");
        assert_eq!(dark.len(), 1, "seed {seed}: {dark:?}");
        assert!(dark[0].2 > 120.0 && dark[0].2 < Span::mins(10).as_secs_f64(), "seed {seed}: {dark:?}");
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    /// Source: kubernetes `pkg/proxy` with `pkg/util/async` (`minSyncPeriod` 1 s from 1.20, a burst of two), PR 92836.
    #[test]
    fn endpoint_removal_takes_100_ms_and_up_to_a_second_under_churn() {
        let quiet = stale_routing_secs_per_seed(20, false);
        assert_within(&quiet, 0.02, 0.5);
        assert!((0.08..0.3).contains(&mean(&quiet)), "{}", mean(&quiet));
        let churned = stale_routing_secs_per_seed(20, true);
        assert_within(&churned, 0.02, 1.5);
        assert!((0.4..0.9).contains(&mean(&churned)), "{}", mean(&churned));
        assert!(churned.iter().any(|window| *window > 0.9), "{churned:?}");
        // Before 1.20, kube-proxy had no minimum sync period, so it stays fast even while other pods are being deleted.
        assert!(mean(&stale_routing_secs_per_seed(19, true)) < 0.3);
    }
}
