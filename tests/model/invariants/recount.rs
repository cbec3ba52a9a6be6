//! An independent judge: the worst value of each measure, recounted from the trace of a generated scenario.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use rollproof::observe::trace::Trace;
use rollproof::world::fact::Fact;
use rollproof::world::ids::{NodeId, PodId};
use rollproof::world::store::NodeReady;
use rollproof::{Invariant, Scenario, Verdict};

use super::platform;
use crate::common::{run, run_traced, scaled};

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
const LIMITS: [(&str, &str, &str); 10] = [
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
];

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
    leaders: usize,
    members: usize,
    terms: BTreeSet<u64>,
}

impl Books {
    fn new(trace: &Trace) -> Books {
        let is_initial = |birth: Fact| trace.records.iter().all(|record| record.fact != birth);
        let nodes: BTreeSet<_> =
            trace.names.nodes.ids().filter(|&node| is_initial(Fact::MachineLaunched { node })).collect();
        let ready = trace.names.pods.ids().filter(|&pod| is_initial(Fact::PodCreated { pod })).collect();
        Books { ready, registered: nodes.clone(), running: nodes, members: trace.masters as usize, ..Books::default() }
    }

    fn enter(&mut self, fact: Fact, returns: impl Fn(NodeId) -> bool) {
        match fact {
            Fact::PodCreated { pod } => _ = self.created.insert(pod),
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

/// The worst value of each of `LIMITS`.
fn recount(scenario: &Scenario, seed: u64) -> [u64; 10] {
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
        [
            ready.len(),
            workers.iter().map(beside).min().unwrap_or(0),
            brokers - ready.len(),
            books.created.iter().filter(is_broker).count(),
            books.leaders,
            books.cordoned.iter().filter(|node| is_worker(node) || !scenario.spec.control_plane.managed).count(),
            books.unready.iter().filter(is_worker).count(),
            books.running.iter().filter(is_worker).count().saturating_sub(workers.len()),
            books.members,
            books.terms.len(),
        ]
    };
    let mut worst = values(&books);
    for (index, record) in trace.records.iter().enumerate().filter(|(_, record)| record.at.nanos() > 0) {
        books.enter(record.fact, |node| trace.records[index..].iter().any(|it| it.fact == Fact::MachineUp { node }));
        for ((worst, value), (.., side)) in worst.iter_mut().zip(values(&books)).zip(LIMITS) {
            *worst = if side == "min" { value.min(*worst) } else { value.max(*worst) };
        }
    }
    worst.map(|value| value as u64)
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
    for seed in 1..=scaled(80, 300) {
        let plan = plans().new_tree(&mut runner).unwrap().current();
        let plain = load(&plan);
        let prolonged = load(&[&plan[..], &[LONG_TAIL.to_owned()]].concat());
        let mut limits: Vec<_> = LIMITS.into_iter().zip(recount(&prolonged, seed)).collect();
        limits.retain(|((name, ..), _)| !name.starts_with("etcd") || !plain.spec.control_plane.managed);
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
