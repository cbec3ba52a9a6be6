//! What a fault would meet at a moment, without names. Two targets in the same situation are alike: what befalls one says
//! what would befall the other.

use std::collections::{BTreeMap, BTreeSet};

use super::occupants::{control_plane_occupant, occupants};
use super::simulation::Simulation;
use crate::base::{Id, IdVec};
use crate::fault::Target;
use crate::world::ids::{AppId, MasterId, NodeId, PodId, PoolId, ZoneId};
use crate::world::messages::fact::{StepPhase, Unit};
use crate::world::spec::{Place, Spec};
use crate::world::store::{Component, NodeReady};

/// More than so many others of a kind make no difference: an app that has two ready pods elsewhere serves on.
pub(super) const ENOUGH: u32 = 2;

/// How far the plan has come with a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Progress {
    /// Nothing was done to it yet.
    Ahead,
    /// Something is being done.
    UnderWay,
    /// It is behind.
    Behind,
}

/// Where a target stands.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Situation {
    /// A machine of a worker group.
    Machine {
        /// Its group.
        group: PoolId,
        /// How many others of it are Ready in its zone.
        neighbours: u32,
        /// How far the plan has come with it.
        progress: Progress,
        /// How many ready pods the worst off of its apps has elsewhere.
        elsewhere: u32,
        /// Those apps, by what they are like.
        apps: Vec<u32>,
    },
    /// A pod.
    Pod {
        /// What its app is like.
        app: u32,
        /// Whether it is Ready.
        ready: bool,
        /// How many others are.
        elsewhere: u32,
        /// How far the plan has come with its machine.
        progress: Progress,
        /// How many other machines are Ready in its zone, where it has a volume there.
        neighbours: u32,
    },
    /// An app, by what it is like and how many of its pods are Ready.
    App(u32, u32),
    /// A master.
    Master {
        /// How far the plan has come with it.
        progress: Progress,
        /// Whether its member, its controller manager and its scheduler lead.
        leads: [bool; 3],
        /// How many other members serve.
        others: u32,
    },
    /// There is only one of it.
    Alone,
}

/// A run at a moment, as faults find it.
pub struct Scene<'r> {
    run: &'r Simulation,
    likeness: &'r IdVec<AppId, u32>,
    progress: Reached,
    /// The node at each position of each node pool.
    machines: IdVec<PoolId, Vec<Option<NodeId>>>,
    ready: IdVec<AppId, u32>,
    /// Ready machines by group and zone.
    ready_in: BTreeMap<(Option<PoolId>, ZoneId), u32>,
}

/// How far the plan has come with each place of each group, the masters first.
pub(super) struct Reached(Vec<Vec<Progress>>);

impl Reached {
    fn group(pool: Option<PoolId>) -> usize {
        pool.map_or(0, |pool| pool.index() + 1)
    }

    pub(super) fn of(&self, pool: Option<PoolId>, slot: u32) -> Progress {
        self.0[Reached::group(pool)].get(slot as usize).copied().unwrap_or(Progress::Ahead)
    }
}

impl Simulation {
    pub(super) fn reached(&self) -> Reached {
        let mut groups = vec![Vec::new(); self.world.spec().pools.len() + 1];
        let touches = |phase| !matches!(phase, StepPhase::Premarked | StepPhase::SurgeWait);
        for step in self.figures.steps.iter().filter(|step| touches(step.phase)) {
            let Unit::Node(node) = step.unit else { continue };
            let machine = &self.world.cloud().instances()[node];
            let (group, slot) = (&mut groups[Reached::group(machine.pool)], machine.slot as usize);
            group.resize(group.len().max(slot + 1), Progress::Ahead);
            group[slot] = if step.end.is_some() { Progress::Behind } else { Progress::UnderWay };
        }
        Reached(groups)
    }

    /// What faults would meet now. Apps of equal `likeness` are alike.
    pub fn scene<'r>(&'r self, likeness: &'r IdVec<AppId, u32>) -> Scene<'r> {
        let (instances, progress) = (self.world.cloud().instances(), self.reached());
        let machines = self.world.spec().pools.ids().map(|pool| occupants(&self.world, Some(pool)));
        let store = self.world.store();
        let ready = |app: AppId| {
            let pods = store.pods_of(app).iter();
            pods.filter(|pod| store.pods().now(**pod).is_healthy()).count() as u32
        };
        let ready = self.world.spec().apps.ids().map(ready).collect();
        let mut ready_in = BTreeMap::new();
        for (node, machine) in instances.entries() {
            let object = store.nodes().now(node);
            if object.exists && object.ready == NodeReady::True {
                *ready_in.entry((machine.pool, machine.zone)).or_default() += 1;
            }
        }
        Scene { run: self, likeness, progress, machines: machines.collect(), ready, ready_in }
    }
}

impl Scene<'_> {
    /// How many machines of a group the plan has still to come to, as far as that makes a difference.
    pub fn ahead(&self, group: Option<PoolId>) -> u32 {
        let spec = self.run.world.spec();
        let all = group.map_or(spec.control_plane.replicas, |pool| spec.pools[pool].count);
        let touched =
            self.progress.0[Reached::group(group)].iter().filter(|came| **came != Progress::Ahead).count() as u32;
        all.saturating_sub(touched).min(ENOUGH)
    }

    /// Where a target stands.
    pub fn of(&self, target: Target) -> Situation {
        match target {
            Target::Machine { pool, slot } => self.machine(pool, slot),
            Target::Pod { app, ordinal } => {
                let pod = self.run.world.store().pods_of(app).get(ordinal as usize);
                pod.map_or(Situation::Alone, |pod| self.pod(*pod))
            }
            Target::App(app) => Situation::App(self.likeness[app], self.ready[app].min(ENOUGH)),
            Target::Master(master) => self.master(control_plane_occupant(&self.run.world, master)),
            Target::EtcdLeader
            | Target::ControllerManagerLeader
            | Target::SchedulerLeader
            | Target::Api
            | Target::Plan
            | Target::HostOf { .. }
            | Target::Zone(_)
            | Target::Group(_)
            | Target::Account
            | Target::Webhook(_)
            | Target::Cluster => Situation::Alone,
        }
    }

    /// The apps of these pods.
    pub fn apps_of(&self, pods: &[PodId]) -> Vec<AppId> {
        pods.iter().map(|pod| self.run.world.store().pods().app(*pod)).collect()
    }

    fn pod(&self, pod: PodId) -> Situation {
        let object = self.run.world.store().pods().now(pod);
        let host = object.node.map(|node| &self.run.world.cloud().instances()[node]);
        let elsewhere = self.ready[object.app] - u32::from(object.is_healthy());
        Situation::Pod {
            app: self.likeness[object.app],
            ready: object.is_healthy(),
            elsewhere: elsewhere.min(ENOUGH),
            progress: host.map_or(Progress::Ahead, |host| self.progress.of(host.pool, host.slot)),
            neighbours: match (self.run.world.spec().apps[object.app].volume.is_some(), object.node) {
                (true, Some(node)) => self.neighbours(node),
                _ => ENOUGH,
            },
        }
    }

    fn machine(&self, pool: PoolId, slot: u32) -> Situation {
        let Some(Some(node)) = self.machines[pool].get(slot as usize) else { return Situation::Alone };
        let store = self.run.world.store();
        let mut here: BTreeMap<AppId, u32> = BTreeMap::new();
        for pod in store.pods_on(*node) {
            let object = store.pods().now(*pod);
            *here.entry(object.app).or_default() += u32::from(object.is_healthy());
        }
        let elsewhere = |(app, here): (&AppId, &u32)| ((self.ready[*app] - here).min(ENOUGH), self.likeness[*app]);
        let all: Vec<(u32, u32)> = here.iter().filter(|(_, here)| **here > 0).map(elsewhere).collect();
        let fewest = all.iter().map(|(elsewhere, _)| *elsewhere).min().unwrap_or(ENOUGH);
        let mut apps: Vec<u32> = all.into_iter().filter(|(count, _)| *count == fewest).map(|(_, app)| app).collect();
        apps.sort_unstable();
        apps.dedup();
        let (progress, neighbours) = (self.progress.of(Some(pool), slot), self.neighbours(*node));
        Situation::Machine { group: pool, neighbours, progress, elsewhere: fewest, apps }
    }

    /// How many other machines of its group are Ready in a machine's zone, as far as that makes a difference.
    fn neighbours(&self, node: NodeId) -> u32 {
        let instances = self.run.world.cloud().instances();
        let place = |node: NodeId| (instances[node].pool, instances[node].zone);
        self.ready_in.get(&place(node)).map_or(0, |ready| ready.saturating_sub(1)).min(ENOUGH)
    }

    fn master(&self, master: MasterId) -> Situation {
        let world = &self.run.world;
        let holds = |component| world.store().lease(component).0.holder.is_some_and(|(holder, _)| holder == master);
        let leads = world.etcd().leader().is_some_and(|(leader, _)| leader == master);
        let others = world.replicas().filter(|other| *other != master);
        Situation::Master {
            progress: self.progress.of(None, master.0),
            leads: [leads, holds(Component::ControllerManager), holds(Component::Scheduler)],
            others: others.filter(|other| world.etcd().serves(*other)).count() as u32,
        }
    }
}

/// Numbers the classes of equivalent workloads. Within a class, workloads differ only in their names, resource requests
/// and request rates, in which and how many workloads call them, and in replicas beyond three.
pub fn likeness(spec: &Spec) -> IdVec<AppId, u32> {
    let mut budgets: IdVec<AppId, Vec<_>> = spec.apps.ids().map(|_| Vec::new()).collect();
    for budget in &spec.budgets {
        budget.apps.iter().for_each(|app| budgets[*app].push((&budget.rule, budget.unhealthy, budget.apps.len())));
    }
    let mut clients: IdVec<AppId, BTreeSet<String>> = spec.apps.ids().map(|_| BTreeSet::new()).collect();
    for group in spec.groups.iter() {
        let place = Some(group.place).filter(|place| !matches!(place, Place::App(_)));
        clients[group.app].insert(format!("{:?}", (group.connections, place, group.via.is_some(), group.timeout)));
    }
    let mut known = BTreeMap::new();
    let number = |app: AppId| {
        let mut own = spec.apps[app].clone();
        own.name.clear();
        own.replicas = own.replicas.min(ENOUGH + 1);
        (own.cpu, own.memory) = (0, 0);
        let next = known.len() as u32;
        *known.entry(format!("{own:?} {:?} {:?}", budgets[app], clients[app])).or_insert(next)
    };
    spec.apps.ids().map(number).collect()
}
