//! kube-scheduler: one replica per control-plane node, of which one is the leader.
//!
//! Standby replicas keep their caches warm, so a new leader continues from the revision that its watch has reached.

mod cache;
mod cached_node;
mod classes;
mod filters;
mod hints;
mod leader;
mod node_picker;
mod packing;
mod pod_counts;
mod preemption;
mod queue;
mod scores;
mod search_order;
#[cfg(test)]
mod tests;
pub(crate) mod unschedulable;
mod volume_affinity;

use crate::base::{Id, IdVec};
use crate::world::ids::{ClientId, MasterId, NodeId, PodId, PoolId, ZoneId};
use crate::world::lease::{Election, ElectionOrWriteResponse, LeaderElectionParticipant, LeadershipChange, LeaseEvent};
use crate::world::messages::disturbance::Signal;
use crate::world::messages::effects::{ApiResult, Ctx};
use crate::world::spec::layout::NodeLocation;
use crate::world::store::history::Revision;
use crate::world::store::objects::Component;
use cached_node::{NodeInfos, StaticNodeInfo};
use leader::Scheduler;
use unschedulable::Unschedulable;

/// A scheduled simulation event that a kube-scheduler handles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SchedulerEvent {
    /// The API server's response to a scheduler's request arrives.
    Answer {
        /// The control-plane node of the scheduler that sent the request.
        master: MasterId,
        /// The token that the scheduler attached to its API request to identify the response.
        token: u32,
        /// The result of the scheduler's API request: success, or the API error.
        result: ApiResult,
    },
    /// A leader election event.
    Lease(LeaseEvent),
    /// The scheduling cycle of a pod ends with a decision.
    CycleEnds {
        /// The leading scheduler's control-plane node.
        master: MasterId,
    },
    /// A pod in the back-off or unschedulable queue is due for another attempt.
    Flush {
        /// The leading scheduler's control-plane node.
        master: MasterId,
        /// The pod to retry.
        pod: PodId,
    },
}

/// The kube-scheduler replicas of all control-plane nodes, and their leader election.
#[derive(Clone, Debug)]
pub(crate) struct Schedulers {
    election: Election,
    node_infos: NodeInfos,
    leaders: IdVec<MasterId, Option<Box<Scheduler>>>,
    /// The scheduler that places the cluster's pods before the simulation starts.
    initial_scheduler: Option<Box<Scheduler>>,
}

impl Schedulers {
    /// Creates one scheduler per control-plane node, none running yet. `clients` are their API clients, in node order.
    pub(crate) fn new(clients: Vec<ClientId>) -> Schedulers {
        Schedulers {
            leaders: clients.iter().map(|_| None).collect(),
            election: Election::new(Component::Scheduler, clients),
            node_infos: IdVec::new(),
            initial_scheduler: None,
        }
    }

    pub(crate) fn add_master(&mut self, client: ClientId) {
        self.leaders.push(None);
        self.election.add_candidate(client);
    }

    /// Tells the schedulers about a new machine, which may not have a Node object yet. Machines must be added in id
    /// order. `pool` is the node pool, or `None` for a control-plane node.
    pub(crate) fn add_node(&mut self, node: NodeId, pool: Option<PoolId>, zone: u32, ctx: &mut Ctx<'_>) {
        debug_assert_eq!(
            node.index(),
            self.node_infos.len(),
            "a node was added to the simulated scheduler out of index order"
        );
        let location = NodeLocation { node: Some(node), pool, zone: ZoneId(zone) };
        self.node_infos
            .push(StaticNodeInfo { location, capacity: ctx.store.layout().node_capacity(ctx.spec, location) });
    }

    pub(crate) fn on_node_edited(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        for leader in self.leaders.iter_mut().flatten() {
            leader.on_node_edited(node, &self.node_infos, ctx);
        }
    }

    /// Whether a control-plane node's scheduler is running, as leader or standby.
    pub(crate) fn is_running(&self, master: MasterId) -> bool {
        self.election.is_running(master)
    }

    /// Loads the cluster's nodes before the simulation starts, so that [`Schedulers::place`] can pick among them.
    pub(crate) fn prepare(&mut self, ctx: &mut Ctx<'_>) {
        let process = LeaderElectionParticipant::placeholder(Component::Scheduler, ctx.spec.control_plane.from);
        let mut scheduler = Scheduler::new(process, ctx);
        scheduler.list_nodes_and_pods(ctx.store.revision(), false, &self.node_infos, ctx);
        self.initial_scheduler = Some(Box::new(scheduler));
    }

    /// Picks a node for a pod while the cluster is set up, before the simulation starts. Later calls take this
    /// placement into account. The caller must bind the pod.
    ///
    /// # Errors
    /// If no node fits, how many nodes each scheduler filter rejected.
    pub(crate) fn place(&mut self, pod: PodId, ctx: &mut Ctx<'_>) -> Result<NodeId, Unschedulable> {
        if self.initial_scheduler.is_none() {
            self.prepare(ctx);
        }
        let (now, node_infos) = (ctx.store.revision(), &self.node_infos);
        let Some(scheduler) = &mut self.initial_scheduler else { return Err(Unschedulable::default()) };
        scheduler.on_watch_events(Revision(0), now, false, node_infos, ctx);
        scheduler.place_pod(pod, 0, node_infos, ctx)
    }

    /// Moves a workload's bound pods onto as few of their nodes as the filters allow, after [`Schedulers::place`]. The
    /// moves are written to `pods` and affect later calls, but nothing is bound again. `turns` numbers the nodes in the
    /// order of their upgrade.
    pub(crate) fn pack(&mut self, pods: &mut [(PodId, NodeId)], turns: &IdVec<NodeId, u32>, ctx: &mut Ctx<'_>) {
        if let Some(scheduler) = &mut self.initial_scheduler {
            scheduler.on_watch_events(Revision(0), ctx.store.revision(), false, &self.node_infos, ctx);
            packing::pack(pods, turns, &mut scheduler.cache, &self.node_infos, ctx);
        }
    }

    /// Like [`Schedulers::pack`], but moves one pod to the first of `targets` that admits it.
    pub(crate) fn relocate(&mut self, pod: &mut (PodId, NodeId), targets: &[NodeId], ctx: &Ctx<'_>) {
        if let Some(scheduler) = &mut self.initial_scheduler {
            packing::relocate(pod, targets, &mut scheduler.cache, &self.node_infos, ctx);
        }
    }

    /// Starts all schedulers at the beginning of a run, with `leader` leading and its cache filled. The initial pods
    /// must already be placed, and the leader election Lease must name `leader`'s initial process as its holder.
    pub(crate) fn begin(&mut self, leader: MasterId, ctx: &mut Ctx<'_>) {
        self.initial_scheduler = None;
        self.election.init_with_leader(leader, ctx);
        self.become_leader(leader, ctx.store.revision(), ctx);
    }

    /// Why a Pending pod's last scheduling attempt failed, according to the leader.
    pub(crate) fn why_pending(&self, pod: PodId) -> Option<Unschedulable> {
        self.leaders.iter().flatten().find_map(|scheduler| scheduler.why_pending(pod))
    }

    pub(crate) fn step(&mut self, event: SchedulerEvent, ctx: &mut Ctx<'_>) {
        match event {
            SchedulerEvent::Answer { master, token, result } => {
                match self.election.route_response(master, token, result, ctx) {
                    ElectionOrWriteResponse::Election(change) => self.apply_leadership_change(change, ctx),
                    ElectionOrWriteResponse::ComponentWrite { index, .. } => {
                        if let Some(scheduler) = &mut self.leaders[master] {
                            scheduler.on_bind_response(PodId::from_index(index), result, ctx);
                        }
                    }
                }
            }
            SchedulerEvent::Lease(event) => {
                let change = self.election.handle_event(event, ctx);
                self.apply_leadership_change(change, ctx);
            }
            SchedulerEvent::CycleEnds { master } => {
                if let Some(scheduler) = &mut self.leaders[master] {
                    scheduler.end_cycle(&self.node_infos, ctx);
                }
            }
            SchedulerEvent::Flush { master, pod } => {
                if let Some(scheduler) = &mut self.leaders[master] {
                    scheduler.reactivate_pod(pod, ctx);
                }
            }
        }
    }

    /// Delivers the watch events between `from` and `to` to a scheduler. Only the leader processes them.
    pub(crate) fn on_watch_events(&mut self, master: MasterId, from: Revision, to: Revision, ctx: &mut Ctx<'_>) {
        if let Some(scheduler) = &mut self.leaders[master] {
            scheduler.on_watch_events(from, to, true, &self.node_infos, ctx);
        }
    }
    /// Makes a leading scheduler relist all objects at revision `at`.
    pub(crate) fn listed(&mut self, master: MasterId, at: Revision, ctx: &mut Ctx<'_>) {
        if let Some(scheduler) = &mut self.leaders[master] {
            scheduler.list_nodes_and_pods(at, true, &self.node_infos, ctx);
            scheduler.start_scheduling_cycle(ctx);
        }
    }
    /// Tells a scheduler whether its API writes currently succeed, which determines whether it can renew its Lease.
    pub(crate) fn served(&mut self, master: MasterId, served: bool, ctx: &mut Ctx<'_>) {
        self.election.set_api_access(master, served, ctx);
    }
    /// Sets the clock speed of a scheduler for leader election, as a percentage of normal speed.
    pub(crate) fn set_pace(&mut self, master: MasterId, pace: u32) {
        self.election.set_clock_speed(master, pace);
    }
    pub(crate) fn signal(&mut self, master: MasterId, signal: Signal, ctx: &mut Ctx<'_>) {
        let change = self.election.signal_candidate(master, signal, ctx);
        self.apply_leadership_change(change, ctx);
    }
    pub(crate) fn start(&mut self, master: MasterId, version: crate::base::Version, ctx: &mut Ctx<'_>) {
        self.election.start_candidate(master, version, ctx);
    }

    pub(crate) fn audit(&self, ctx: &Ctx<'_>) {
        for scheduler in self.leaders.iter().flatten() {
            scheduler.audit(ctx);
        }
    }

    fn apply_leadership_change(&mut self, change: Option<LeadershipChange>, ctx: &mut Ctx<'_>) {
        match change {
            Some(LeadershipChange::StartedLeading(master)) => {
                self.become_leader(master, ctx.cursor(self.election.process(master).client), ctx)
            }
            Some(LeadershipChange::StoppedLeading(master)) => self.leaders[master] = None,
            None => {}
        }
    }

    fn become_leader(&mut self, replica: MasterId, revision: Revision, ctx: &mut Ctx<'_>) {
        let mut scheduler = Scheduler::new(self.election.process(replica), ctx);
        scheduler.list_nodes_and_pods(revision, true, &self.node_infos, ctx);
        scheduler.start_scheduling_cycle(ctx);
        self.leaders[replica] = Some(Box::new(scheduler));
    }
}
