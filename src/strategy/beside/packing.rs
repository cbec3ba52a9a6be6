//! Where pods would find room: the scheduler's filters, as actors outside of the cluster run them over what the API
//! shows. Filters alone: whether a pod fits, not where the scheduler would put it.

use crate::world::ids::{AppId, NodeId, PodId, PoolId, ZoneId};
use crate::world::messages::reported::Reported;
use crate::world::spec::{Capacity, Census, PodCount, PodFilter, Site, Spec};
use crate::world::store::NodeReady;

/// A node, or a machine that will be one.
#[derive(Clone, Debug)]
pub(super) struct Room {
    /// `None`: a machine that is not there yet.
    pub(super) node: Option<NodeId>,
    pool: Option<PoolId>,
    zone: ZoneId,
    capacity: Capacity,
    /// Room for requests: millicores, MiB, pods.
    cpu: u32,
    memory: u32,
    pods: u32,
    /// Ready, not cordoned, not tainted.
    open: bool,
    /// Pods by app, those that terminate left out.
    apps: Vec<(AppId, u32)>,
}

/// All nodes and what stands on them.
#[derive(Clone, Debug)]
pub(super) struct Packing {
    pub(super) rooms: Vec<Room>,
}

/// How much of all is not free, in parts of `whole`.
fn share((free, all): (u32, u32), whole: u64) -> u32 {
    let used = u64::from(all - free.min(all)) * whole;
    used.checked_div(u64::from(all)).unwrap_or(0) as u32
}

impl Room {
    fn empty(node: Option<NodeId>, pool: Option<PoolId>, zone: ZoneId, seen: &Reported<'_>) -> Room {
        let capacity = seen.store().layout().capacity(seen.spec, Site { node, pool, zone });
        let Capacity { cpu, memory, pods } = capacity;
        Room { node, pool, zone, capacity, cpu, memory, pods, open: true, apps: Vec::new() }
    }

    fn site(&self) -> Site {
        Site { node: self.node, pool: self.pool, zone: self.zone }
    }

    fn count(&self, app: AppId) -> u32 {
        self.apps.iter().find(|(other, _)| *other == app).map_or(0, |(_, count)| *count)
    }

    fn take(&mut self, app: AppId, lives: bool, spec: &Spec) {
        let asked = &spec.apps[app];
        self.cpu = self.cpu.saturating_sub(asked.cpu);
        self.memory = self.memory.saturating_sub(asked.memory);
        self.pods = self.pods.saturating_sub(1);
        if !lives {
            return;
        }
        match self.apps.iter_mut().find(|(other, _)| *other == app) {
            Some((_, count)) => *count += 1,
            None => self.apps.push((app, 1)),
        }
    }

    /// The larger of the shares of CPU and memory that are requested, in parts of a thousand.
    pub(super) fn used(&self) -> u32 {
        let Capacity { cpu, memory, .. } = self.capacity;
        share((self.cpu, cpu), 1000).max(share((self.memory, memory), 1000))
    }

    /// Shares of CPU, memory and pods that are requested, in percent.
    pub(super) fn shares(&self) -> [u32; 3] {
        let Capacity { cpu, memory, pods } = self.capacity;
        [share((self.cpu, cpu), 100), share((self.memory, memory), 100), share((self.pods, pods), 100)]
    }

    /// Whether it takes new pods.
    pub(super) fn is_open(&self) -> bool {
        self.open
    }
}

impl Census for &Packing {
    /// An index into `rooms`.
    type Host = usize;

    fn hosts(&self) -> impl Iterator<Item = usize> {
        0..self.rooms.len()
    }
    fn site(&self, host: usize) -> Site {
        self.rooms[host].site()
    }
    fn pods(&self, app: AppId, host: usize) -> PodCount {
        let live = self.rooms[host].count(app);
        PodCount { all: live, live }
    }
}

impl Packing {
    /// As the API shows it now.
    pub(super) fn of(seen: &Reported<'_>) -> Packing {
        let mut rooms = Vec::new();
        for (node, machine) in seen.instances() {
            let Some(object) = seen.node(node) else { continue };
            let mut room = Room::empty(Some(node), machine.pool, machine.zone, seen);
            let tainted = object.no_schedule || object.no_execute.is_some();
            room.open = object.ready == NodeReady::True && !object.unschedulable && !tainted;
            for pod in seen.pods_on(node).iter().filter_map(|pod| seen.pod(*pod)) {
                room.take(pod.app, pod.is_live(), seen.spec);
            }
            rooms.push(room);
        }
        Packing { rooms }
    }

    /// A machine more, empty.
    pub(super) fn add(&mut self, pool: PoolId, zone: ZoneId, seen: &Reported<'_>) {
        self.rooms.push(Room::empty(None, Some(pool), zone, seen));
    }

    /// A node that will take pods before long.
    pub(super) fn will_open(&mut self, node: NodeId) {
        self.rooms.iter_mut().filter(|room| room.node == Some(node)).for_each(|room| room.open = true);
    }

    /// Finds room for a pod of this app and takes it; whether there was any.
    pub(super) fn place(&mut self, app: AppId, seen: &Reported<'_>) -> bool {
        let Some(at) = self.find(app, None, seen) else { return false };
        self.rooms[at].take(app, true, seen.spec);
        true
    }

    /// Whether a pod of this app would find room elsewhere than on this node.
    pub(super) fn fits_elsewhere(&self, app: AppId, node: NodeId, seen: &Reported<'_>) -> bool {
        self.find(app, Some(node), seen).is_some()
    }

    fn find(&self, app: AppId, not: Option<NodeId>, seen: &Reported<'_>) -> Option<usize> {
        let (spec, layout) = (seen.spec, seen.store().layout());
        let (asked, rules) = (&spec.apps[app], layout.rules(spec, app));
        let others = PodFilter::new(spec, layout, app, &rules, self);
        self.hosts().find(|host| {
            let room = &self.rooms[*host];
            let enough = room.cpu >= asked.cpu && room.memory >= asked.memory && room.pods > 0;
            let elsewhere = not.is_none() || room.node != not;
            enough
                && elsewhere
                && room.open
                && layout.allows(spec, app, room.site())
                && others.conflict(*host).is_none()
        })
    }

    /// Whether all pods of a node would find room elsewhere; if so, they are there from now on and it is closed.
    pub(super) fn empty(&mut self, node: NodeId, pods: &[AppId], seen: &Reported<'_>) -> bool {
        let mut tried = self.clone();
        let Some(room) = tried.rooms.iter_mut().find(|room| room.node == Some(node)) else { return false };
        (room.open, room.apps) = (false, Vec::new());
        let all = pods.iter().all(|app| tried.place(*app, seen));
        if all {
            *self = tried;
        }
        all
    }
}

/// Pods of a node that have to go elsewhere if it goes: their apps. Those of DaemonSets go with it.
pub(super) fn pods_to_move(node: NodeId, seen: &Reported<'_>) -> Vec<AppId> {
    let live = |pod: &PodId| seen.pod(*pod).filter(|object| object.is_live()).map(|object| object.app);
    seen.pods_on(node).iter().filter_map(live).filter(|app| !seen.spec.apps[*app].is_daemon()).collect()
}
