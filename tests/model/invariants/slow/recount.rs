//! An independent judge: the course of each measure, recounted from the trace of a generated scenario.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use rollproof::extend::{NodeId, NodeReady, PodId};
use rollproof::internals::{Fact, Trace};
use rollproof::results::InvariantResult;
use rollproof::{ClusterState, Invariant, Outcome, Scenario, Variant, Verdict};

use crate::common::{compare, exec_options, run, run_traced, scaled};
use crate::invariants::platform;

const STRATEGIES: [&str; 10] = [
    "kubeadm",
    "kops-1.15",
    "kubespray",
    "cluster-api",
    "talos-os",
    "gke-surge",
    "gke-blue-green",
    "eks-managed",
    "aks-rolling",
    "karpenter-drift",
];
const FAULTS: [&str; 6] = [
    "",
    "",
    "{ kind = 'pod-delete', target = 'kafka-1', at = '50%' }",
    "{ kind = 'pod-crash', target = 'db-0', at = '30%' }",
    "{ kind = 'node-power-off', target = 'workers-2', at = '50%', lasting = '8m' }",
    "{ kind = 'zone-outage', target = 'zone-1', at = '70%', lasting = '3m' }",
];
/// The recount follows the cluster for longer than a run does, so it also counts what a run would miss by ending early.
const LONG_TAIL: &str = "limits.tail=30m";
/// Each invariant's name, its keys without the bound, and the key of the bound.
const LIMITS: [(&str, &str, &str); 15] = [
    ("ready", "measure = 'ready-pods', of = 'kafka'", "min"),
    ("zonal", "measure = 'ready-pods', of = 'kafka', per = 'zone'", "min"),
    ("unavailable", "measure = 'unavailable-pods', of = 'kafka'", "max"),
    ("moves", "measure = 'pod-moves', of = 'kafka'", "max"),
    ("leaders", "measure = 'leader-changes', of = 'db'", "max"),
    ("cordoned", "measure = 'cordoned-nodes'", "max"),
    ("unready", "measure = 'unready-nodes', of = 'workers'", "max"),
    ("extra", "measure = 'extra-nodes', of = 'workers'", "max"),
    ("etcd-up", "measure = 'etcd-members-up'", "min"),
    ("etcd-leaders", "measure = 'etcd-leader-changes'", "max"),
    ("ready-nodes", "measure = 'ready-nodes', of = 'workers'", "min"),
    ("pending", "measure = 'pending-pods'", "max"),
    ("replica", "measure = 'replica-moves', of = 'kafka'", "max"),
    ("crowded", "measure = 'pods-per-node', of = 'kafka'", "max"),
    ("zones", "measure = 'cordoned-zones', of = 'workers'", "max"),
];
type Accessor = fn(&ClusterState<'_>) -> u32;
/// The limits whose measures can recover, and how a closure reads them.
const ACCESSORS: [(&str, Accessor); 8] = [
    ("unavailable", |state| state.workload("kafka").unavailable()),
    ("cordoned", |state| state.cordoned_nodes()),
    ("unready", |state| state.pool("workers").unready()),
    ("extra", |state| state.pool("workers").extra()),
    ("ready-nodes", |state| state.pool("workers").ready()),
    ("pending", |state| state.pending_pods()),
    ("crowded", |state| state.workload("kafka").pods_per_node()),
    ("zones", |state| state.pool("workers").cordoned_zones()),
];

/// From each time on, the value of each of `LIMITS`.
type Course = Vec<(Duration, [usize; LIMITS.len()])>;

/// Overrides of the platform.
fn plans() -> impl Strategy<Value = Vec<String>> {
    let cluster = (select(&STRATEGIES[..]), select(&FAULTS[..]), 4..9, 2..4, select(&["packed", "scheduler"][..]));
    (cluster, 2..13, 1..4).prop_map(|((strategy, fault, nodes, zones, placement), replicas, away)| {
        vec![
            format!("strategy.name={strategy}"),
            format!("fault=[{fault}]"),
            format!("node_pool.workers.count={nodes}"),
            format!("node_pool.workers.zones={zones}"),
            format!("cluster.placement={placement}"),
            format!("app.kafka.replicas={replicas}"),
            format!("app.kafka.pdb.max_unavailable={away}"),
        ]
    })
}

/// The state that follows from the trace events alone.
#[derive(Default)]
struct Books {
    ready: BTreeSet<PodId>,
    deleted: BTreeSet<PodId>,
    registered: BTreeSet<NodeId>,
    unready: BTreeSet<NodeId>,
    cordoned: BTreeSet<NodeId>,
    running: BTreeSet<NodeId>,
    created: BTreeSet<PodId>,
    bound: BTreeSet<PodId>,
    leaders: usize,
    members: usize,
    terms: BTreeSet<u64>,
}

impl Books {
    fn new(trace: &Trace) -> Books {
        let is_initial = |birth: Fact| trace.records.iter().all(|record| record.fact != birth);
        let nodes: BTreeSet<_> =
            trace.names.nodes.ids().filter(|&node| is_initial(Fact::MachineLaunched { node })).collect();
        let ready: BTreeSet<_> = trace.names.pods.ids().filter(|&pod| is_initial(Fact::PodCreated { pod })).collect();
        Books {
            bound: ready.clone(),
            ready,
            registered: nodes.clone(),
            running: nodes,
            members: trace.masters as usize,
            ..Books::default()
        }
    }

    fn enter(&mut self, fact: Fact, returns: impl Fn(NodeId) -> bool) {
        match fact {
            Fact::PodCreated { pod } => _ = self.created.insert(pod),
            Fact::PodBound { pod, .. } => _ = self.bound.insert(pod),
            Fact::PodReady { pod, ready } => put(&mut self.ready, pod, ready),
            Fact::PodDeleting { pod } | Fact::PodGone { pod } => _ = self.deleted.insert(pod),
            Fact::AppLeaderIs { leader, .. } => self.leaders += usize::from(leader.is_some()),
            Fact::NodeRegistered { node, .. } if self.registered.insert(node) => _ = self.unready.insert(node),
            Fact::NodeReadyIs { node, ready } => put(&mut self.unready, node, ready != NodeReady::True),
            Fact::NodeCordoned { node, unschedulable } => put(&mut self.cordoned, node, unschedulable),
            Fact::NodeDeleted { node } => {
                self.registered.remove(&node);
                self.unready.remove(&node);
                self.cordoned.remove(&node);
            }
            Fact::MachineLaunched { node } => _ = self.running.insert(node),
            Fact::MachineStopping { node } if !returns(node) => _ = self.running.remove(&node),
            Fact::QuorumIs { up, .. } => self.members = up as usize,
            Fact::MemberLeads { term, .. } => _ = self.terms.insert(term),
            _ => {}
        }
    }
}

fn put<T: Ord>(set: &mut BTreeSet<T>, item: T, is_member: bool) {
    _ = if is_member { set.insert(item) } else { set.remove(&item) };
}

/// How often the most frequent item occurs.
fn most_alike<T: PartialEq>(items: impl Iterator<Item = T>) -> usize {
    let items: Vec<_> = items.collect();
    items.iter().map(|item| items.iter().filter(|other| *other == item).count()).max().unwrap_or(0)
}

fn recount(plan: &[String], seed: u64) -> Course {
    let scenario = &load(&[plan, &[LONG_TAIL.to_owned()]].concat());
    let is_karpenter = scenario.strategy().name() == "karpenter-drift";
    let (_, trace) = run_traced(scenario, seed);
    let zones = zones_by_node(scenario, seed);
    let is_broker = |pod: &&PodId| trace.names.apps[trace.names.app_of[**pod]] == "kafka";
    let is_worker = |node: &&NodeId| trace.names.master_of[**node].is_none();
    let zone_of = |node: NodeId| &zones[&trace.names.nodes[node]];
    let mut books = Books::new(&trace);
    let brokers = books.ready.iter().filter(is_broker).count();
    let workers: Vec<_> = books.running.iter().filter(is_worker).copied().collect();
    let values = |books: &Books| {
        let ready: Vec<_> = books.ready.difference(&books.deleted).filter(is_broker).collect();
        let beside =
            |node: &NodeId| ready.iter().filter(|pod| trace.hosts[***pod].map(zone_of) == Some(zone_of(*node))).count();
        let cordoned = books.cordoned.iter().filter(|node| !is_karpenter || books.running.contains(node));
        [
            ready.len(),
            workers.iter().map(beside).min().unwrap_or(0),
            brokers - ready.len(),
            books.created.iter().filter(is_broker).count(),
            books.leaders,
            cordoned.clone().filter(|node| is_worker(node) || !scenario.spec().control_plane.managed).count(),
            books.unready.iter().filter(is_worker).count(),
            books.running.iter().filter(is_worker).count().saturating_sub(workers.len()),
            books.members,
            books.terms.len(),
            books.registered.difference(&books.unready).filter(is_worker).count(),
            books.created.difference(&books.bound).filter(|pod| !books.deleted.contains(pod)).count(),
            most_alike(books.created.iter().filter(is_broker).map(|pod| &trace.names.pods[*pod])),
            most_alike(books.bound.difference(&books.deleted).filter(is_broker).map(|pod| trace.hosts[*pod])),
            BTreeSet::from_iter(cordoned.filter(is_worker).map(|node| zone_of(*node))).len(),
        ]
    };
    let mut course = vec![(Duration::ZERO, values(&books))];
    for (index, record) in trace.records.iter().enumerate().filter(|(_, record)| record.at.nanos() > 0) {
        books.enter(record.fact, |node| trace.records[index..].iter().any(|it| it.fact == Fact::MachineUp { node }));
        course.push((Duration::from_nanos(record.at.nanos()), values(&books)));
    }
    course
}

fn worst_values(course: &Course) -> [u64; LIMITS.len()] {
    std::array::from_fn(|index| {
        let values = course.iter().map(|(_, values)| values[index] as u64);
        let worst = if LIMITS[index].2 == "min" { values.min() } else { values.max() };
        worst.expect("a course has its start")
    })
}

/// A trace has no zones, so another run collects them.
fn zones_by_node(scenario: &Scenario, seed: u64) -> BTreeMap<String, String> {
    let zones = Arc::new(Mutex::new(BTreeMap::new()));
    let shared = Arc::clone(&zones);
    let collector = Invariant::always("zones", move |state| {
        let found = state.all_nodes().map(|node| (node.name().to_owned(), node.zone().to_owned()));
        shared.lock().expect("nothing panics").extend(found);
        true
    });
    run(&scenario.clone().with_invariant(collector), seed);
    zones.lock().expect("nothing panics").clone()
}

fn load(overrides: &[String]) -> Scenario {
    platform(&Vec::from_iter(overrides.iter().map(String::as_str)))
}

#[test]
fn a_limit_holds_at_the_recounted_worst_value_and_fails_one_stricter() {
    let mut runner = TestRunner::deterministic();
    let mut seen = BTreeMap::<_, BTreeSet<_>>::new();
    for seed in 1..=scaled(40, 300) {
        let plan = plans().new_tree(&mut runner).unwrap().current();
        let plain = load(&plan);
        let mut limits: Vec<_> = LIMITS.into_iter().zip(worst_values(&recount(&plan, seed))).collect();
        limits.retain(|((name, ..), _)| !name.starts_with("etcd") || !plain.spec().control_plane.managed);
        let without = run(&plain, seed);
        for ((name, keys, side), worst) in limits {
            let with = |bound| {
                let stated = format!("invariant.{name}={{ {keys}, {side} = {bound} }}");
                run(&load(&[&plan[..], &[stated]].concat()), seed)
            };
            let kept = with(worst);
            assert_eq!(
                (kept.invariants[0].worst, kept.invariants[0].holds),
                (Some(worst), true),
                "{name} {seed} {plan:?}"
            );
            let has_waited = kept.sim_seconds > without.sim_seconds;
            if has_waited {
                assert_eq!(kept.verdict, without.verdict, "{name} {seed} {plan:?}");
            } else {
                assert_eq!((&kept.digest, &kept.reasons), (&without.digest, &without.reasons));
            }
            if let Some(broken) = if side == "min" { Some(worst + 1) } else { worst.checked_sub(1) }.map(with) {
                assert_eq!(
                    (broken.verdict, broken.invariants[0].holds),
                    (Verdict::Refuted, false),
                    "{name} {seed} {plan:?}"
                );
            }
            seen.entry(name).or_default().insert(worst);
        }
    }
    assert!(seen.len() == LIMITS.len() && seen.values().all(|values| values.len() > 1), "{seen:?}");
}

/// One of `LIMITS`, with its value before the upgrade as the bound.
#[derive(Clone, Copy, Debug)]
struct Timed<'a> {
    plan: &'a [String],
    seed: u64,
    index: usize,
    bound: usize,
    accessor: Accessor,
}

fn is_within(index: usize, bound: usize, value: usize) -> bool {
    if LIMITS[index].2 == "min" { value >= bound } else { value <= bound }
}

impl Timed<'_> {
    /// The start and the length of each stretch. One that never ends has the greatest length.
    fn stretches(self, course: &Course) -> Vec<(Duration, Duration)> {
        let mut all = Vec::new();
        let mut since = None;
        for &(at, values) in course {
            if !is_within(self.index, self.bound, values[self.index]) {
                since.get_or_insert(at);
            } else if let Some(start) = since.take() {
                all.push((start, at - start));
            }
        }
        all.extend(since.map(|start| (start, Duration::MAX)));
        all
    }

    /// The scenario with the limit, and the one with the same invariant as a closure.
    fn scenarios(self, grace: Duration) -> [Scenario; 2] {
        let Timed { plan, index, bound, accessor, .. } = self;
        let (name, keys, side) = LIMITS[index];
        let stated = format!("invariant.{name}={{ {keys}, {side} = {bound}, for = '{}ns' }}", grace.as_nanos());
        let closure =
            Invariant::recovers_within(name, grace, move |state| is_within(index, bound, accessor(state) as usize));
        [load(&[plan, &[stated]].concat()), load(plan).with_invariant(closure)]
    }

    /// Runs both scenarios, which must agree.
    fn run(self, grace: Duration) -> Outcome {
        let [limit, closure] = self.scenarios(grace).map(|scenario| run(&scenario, self.seed));
        assert_eq!((&limit.digest, limit.verdict), (&closure.digest, closure.verdict), "{self:?}");
        assert_eq!(figures(&limit.invariants[0]), figures(&closure.invariants[0]), "{self:?}");
        limit
    }

    /// Two runs that share an invariant at the same time have the result of one.
    fn assert_threads_agree(self, grace: Duration) {
        let alone = figures(&self.run(grace).invariants[0]);
        for scenario in self.scenarios(grace) {
            let once = || assert_eq!(figures(&run(&scenario, self.seed).invariants[0]), alone, "{self:?}");
            std::thread::scope(|scope| {
                scope.spawn(once);
                once();
            });
        }
    }

    fn assert_searches_agree(self, grace: Duration) {
        let mut found = Vec::new();
        for scenario in self.scenarios(grace) {
            for jobs in [1, 2] {
                let variants = [Variant::new("only", scenario.clone())];
                let compared = compare(&scenario, &variants, (4, 0.95), &mut exec_options(jobs)).expect("a comparison");
                found.push((compared.rows[0].verdict, figures(&compared.rows[0].invariants[0])));
            }
        }
        assert!(found.iter().all(|one| *one == found[0]), "{self:?}: {found:?}");
    }
}

fn figures(result: &InvariantResult) -> (bool, bool, Option<f64>, Option<f64>) {
    (result.holds, result.complete, result.longest_s, result.at_s)
}

fn is_close(seconds: Option<f64>, expected: Duration) -> bool {
    seconds.is_some_and(|seconds| (seconds - expected.as_secs_f64()).abs() < 1e-6)
}

#[test]
fn a_duration_holds_above_the_recounted_longest_stretch_and_fails_below_it() {
    /// Longer than a run would last without the invariant.
    const LONG_GRACE: Duration = Duration::from_secs(3 * 3600);
    let mut runner = TestRunner::deterministic();
    let mut refuted = BTreeMap::<_, u32>::new();
    for seed in 1..=scaled(24, 300) {
        let plan = plans().new_tree(&mut runner).unwrap().current();
        let course = recount(&plan, seed);
        for (turn, (name, accessor)) in ACCESSORS.into_iter().enumerate() {
            let index = LIMITS.iter().position(|limit| limit.0 == name).unwrap();
            let timed = Timed { plan: &plan, seed, index, bound: course[0].1[index], accessor };
            let stretches = timed.stretches(&course);
            let longest = stretches.iter().map(|(_, length)| *length).max().unwrap_or_default();
            if longest < Duration::MAX {
                let kept = &timed.run(longest + Duration::from_millis(1)).invariants[0];
                assert!(kept.holds && is_close(kept.longest_s, longest), "{timed:?}: {longest:?}, {kept:?}");
            }
            let grace = longest.saturating_sub(Duration::from_secs(1)).min(LONG_GRACE);
            if turn == seed as usize % ACCESSORS.len() {
                timed.assert_threads_agree(grace);
                if seed <= scaled(1, 4) {
                    timed.assert_searches_agree(grace);
                }
            }
            let Some((start, _)) = stretches.iter().find(|(_, length)| *length > grace) else { continue };
            let broken = timed.run(grace);
            let result = &broken.invariants[0];
            assert_eq!((broken.verdict, result.holds), (Verdict::Refuted, false), "{timed:?}");
            assert!(is_close(result.at_s, *start + grace), "{timed:?}: {start:?}, {result:?}");
            *refuted.entry(name).or_default() += 1;
        }
    }
    eprintln!("refuted at the right time: {refuted:?}");
    assert_eq!(refuted.len(), ACCESSORS.len());
}
