//! Simulates workload processes and the requests that clients send to them.
//!
//! # Algorithm: counting requests per interval
//!
//! Between two cluster changes, the probability that a request is lost is constant. So there is no event per request,
//! and the cost does not depend on the request rate. A change to a pod, a node or its kube-proxy rules takes five
//! steps. `changes` receives the change and runs them:
//!
//! 1. Find the client groups that the change affects (`groups::affected_groups`, `groups::idle_groups`).
//! 2. Count the requests that they sent since their last change, and sample how many were lost
//!    (`groups::interval_outcomes`).
//! 3. Fail the requests that are still in flight, if the change breaks their connections (`groups::interruptions`).
//! 4. Apply the change to the model's own copy of the cluster (`routing`).
//! 5. Recompute the loss probabilities for the next interval, for each of the `clients` and as their sum (`shares`).
//!
//! Requests that affect each other, through a queue or a retry budget, get events of their own instead of step 2
//! (`requests::single_requests`).
//!
//! # Accuracy
//!
//! Given the cluster's history, results are exact for groups that use
//! `Connections::New` with Poisson arrivals, including interrupted requests.
//! The following are approximate:
//!
//! - Constant arrivals: counts are exact, but send times are uniform within their interval.
//! - Keep-alive pools: each request takes a random slot. When requests are interrupted, a slot filled during an
//!   interval counts as filled throughout. For a mostly busy pool, the number interrupted has the right mean but too
//!   much variance.
//! - A proxy (such as an ingress controller): its own latency is its median, and its backend is chosen at send time.
//! - A load balancer with many nodes: while no connection can fail, each pod's share may lag by up to an eighth.
//! - A large cluster's load balancers: a few healthy nodes stand for the others (`routing::aggregated`), whose number
//!   may lag by 3%.
//! - The downtime of individually simulated requests: sampled for retries, keep-alive pools, queues and interruptions.
//! - Stale conntrack entries: tracked as expected values.
//! - A resend after an interruption: counted with the next interval.
//! - Service times that change mid-request: the request keeps the distribution that it was sent with.

mod bookkeeping;
pub(super) mod changes;
mod clients;
pub(super) mod groups;
mod numeric;
pub(crate) mod requests;
pub(super) mod routing;
mod shares;
#[cfg(test)]
mod tests;

use groups::downstream::PodRequestMetrics;
use requests::downtime::GroupDowntime;
use requests::ledger::RequestTotals;

use std::sync::Arc;

use crate::base::{IdSet, IdVec, Name, Time};
use crate::engine::timer::Generation;
use crate::world::ids::{AppId, GroupId, NodeId, PodId, PoolId, SetId};
use crate::world::messages::effects::{Ctx, Notice};
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::spec::Spec;
use crate::world::spec::traffic::ClientPlacement;
use crate::world::store::history::Revision;
use crate::world::store::objects::Phase;
use crate::world::tables::serving::Serving;
use changes::containers::{OTHER_CONTAINER, TIMED_OUT};
use clients::dns_queries::TimeIntervals;
use groups::ClientGroup;
use groups::idle_groups::IdleGroups;
use requests::in_flight_outcome::ConnectionInterruption;
use requests::single_requests::PodQueues;
use routing::backends::{Backends, ProcessStage};
use routing::node_users::NodeUsers;
use routing::routing_tables::{NAT_COMMIT_DELAY, ProxyRuleChanges, RoutingTables};

/// Timer events of workload processes and their clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrafficEvent {
    /// A pod's process starts listening for connections.
    Listens {
        /// The pod whose process starts listening.
        pod: PodId,
        /// Identifies one run of the pod's process. The event is ignored if that run has ended.
        process: u32,
    },
    /// A pod's process starts handling SIGTERM.
    Reacts {
        /// The pod whose process handles SIGTERM.
        pod: PodId,
        /// Identifies one run of the pod's process. The event is ignored if that run has ended.
        process: u32,
    },
    /// A draining process has announced its shutdown on all connections and stops accepting new ones.
    Closes {
        /// The pod whose process stops accepting connections.
        pod: PodId,
        /// Identifies one run of the pod's process. The event is ignored if that run has ended.
        process: u32,
    },
    /// A process has answered its last request, and exits.
    Exits {
        /// The pod whose process exits.
        pod: PodId,
        /// Identifies one run of the pod's process. The event is ignored if that run has ended.
        process: u32,
    },
    /// A process finishes its warm-up period and serves at full speed.
    WarmedUp {
        /// The pod whose process has warmed up.
        pod: PodId,
        /// Identifies one run of the pod's process. The event is ignored if that run has ended.
        process: u32,
    },
    /// A pod's process finishes one request, which makes room for another under its concurrency limit.
    Frees {
        /// The pod whose process finishes a request.
        pod: PodId,
        /// Identifies one run of the pod's process. The event is ignored if that run has ended.
        process: u32,
    },
    /// The request rate of a client group changes.
    RateTurns {
        /// The client group that the event is for.
        group: GroupId,
    },
    /// A period of CPU contention between nodes that share one physical machine ends, unless it was extended.
    ProcessorsRest,
    /// kube-proxy commits a node's iptables nat table. A Service that had no endpoints becomes reachable from the node.
    Forwards {
        /// The node whose nat table is committed.
        node: NodeId,
    },
    /// A client group's chances of connecting change with time: stale conntrack entries start or stop misrouting its
    /// connections, or a client's DNS lookup is due.
    StaleEnds {
        /// The client group that the event is for.
        group: GroupId,
        /// The timer generation. The event is ignored if the timer was set again since.
        generation: Generation,
    },
    /// A client sends a request, in a group whose requests are simulated individually.
    Arrives {
        /// The client group that sends the request.
        group: GroupId,
        /// The timer generation. The event is ignored if the timer was set again since.
        generation: Generation,
    },
    /// The response to an individually simulated request reaches the client.
    Answered {
        /// The client group that sent the request.
        group: GroupId,
        /// The request's index in the list of unfinished requests that its group of clients keeps.
        call: u32,
        /// Tells this request apart from later ones that reuse the index `call`. The event is ignored if the request is
        /// no longer stored there.
        generation: u32,
    },
    /// An individually simulated request reaches the client's timeout.
    GivesUp {
        /// The client group that sent the request.
        group: GroupId,
        /// The request's index in the list of unfinished requests that its group of clients keeps.
        call: u32,
        /// Tells this request apart from later ones that reuse the index `call`. The event is ignored if the request is
        /// no longer stored there.
        generation: u32,
    },
    /// A client retries an individually simulated request.
    Retries {
        /// The client group that sent the request.
        group: GroupId,
        /// The request's index in the list of unfinished requests that its group of clients keeps.
        call: u32,
        /// Tells this request apart from later ones that reuse the index `call`. The event is ignored if the request is
        /// no longer stored there.
        generation: u32,
    },
}

/// The traffic model: the state of all workload processes and client groups.
#[derive(Clone, Debug)]
pub struct Traffic {
    backends: Backends,
    routing_tables: RoutingTables,
    /// Reusable buffers for the changes of one kube-proxy sync, used by [`Traffic::rules_changed`].
    rule_changes: ProxyRuleChanges,
    groups: IdVec<GroupId, ClientGroup>,
    ledgers: IdVec<GroupId, RequestTotals>,
    /// For each workload, the client groups that send requests to it or through it.
    groups_by_target_app: Arc<IdVec<AppId, Vec<GroupId>>>,
    /// For each workload, the client groups that run in its pods.
    groups_by_client_app: Arc<IdVec<AppId, Vec<GroupId>>>,
    node_users: Arc<NodeUsers>,
    idle_groups: IdleGroups,
    /// The nodes that are targets of their own in the aggregated load balancers, which only count the others.
    followed: IdSet<NodeId>,
    queues: PodQueues,
    /// Workloads whose newly started processes currently fail to listen (an injected fault).
    apps_failing_to_listen: Vec<AppId>,
    /// Nodes that are CPU-starved, so their pods take twice as long per request.
    cpu_starved_nodes: Vec<NodeId>,
    /// When the current period of CPU contention ends, in a cluster whose nodes all run on one physical machine.
    cpu_contention_until: Time,
    skips_latency_percentiles: bool,
    /// The periods in which no pod of cluster DNS answered.
    dns_outages: TimeIntervals,
}

impl Traffic {
    /// Creates the initial state: running pods serve, node rules match the EndpointSlices, and connections are open.
    ///
    /// Nodes have no name or node pool until [`Traffic::name_node`] is called.
    pub fn begin(ctx: &mut Ctx<'_>) -> Traffic {
        Traffic::begin_with(&[], Vec::new(), ctx)
    }

    /// Like [`Traffic::begin`], for a cluster in which the load balancers of `aggregated` only count some nodes.
    pub(crate) fn begin_with(aggregated: &[AppId], representatives: Vec<(NodeId, u32)>, ctx: &mut Ctx<'_>) -> Traffic {
        let mut backends = Backends::new(ctx);
        aggregated.iter().for_each(|app| backends.aggregated.set_membership(*app, true));
        let mut followed = IdSet::default();
        representatives.iter().for_each(|(node, _)| followed.set_membership(*node, true));
        backends.representatives = representatives;
        for pod in ctx.store.pods().ids() {
            backends.track_pod(pod, ctx);
            let object = ctx.store.pods().now(pod);
            if object.node.is_some() && object.is_live() && object.phase == Phase::Running {
                backends.pods[pod].stage = ProcessStage::Running;
                backends.set_serving(pod, Serving::Open);
                ctx.notify(Notice::Serves(pod, Serving::Open));
            }
        }
        let ids: Vec<GroupId> = ctx.spec.groups.ids().collect();
        let mut by_target: IdVec<AppId, Vec<GroupId>> = ctx.spec.apps.ids().map(|_| Vec::new()).collect();
        let mut by_client = by_target.clone();
        for (id, group) in ctx.spec.groups.entries() {
            for app in ctx.spec.backends(group.app) {
                by_target[app].push(id);
            }
            if let Some(proxy) = group.via.filter(|proxy| *proxy != group.app) {
                by_target[proxy].push(id);
            }
            if let ClientPlacement::App(app) = group.place {
                by_client[app].push(id);
            }
        }
        let mut traffic = Traffic {
            node_users: Arc::new(NodeUsers::new(ctx.spec, &backends.aggregated)),
            idle_groups: IdleGroups::default(),
            followed,
            backends,
            routing_tables: RoutingTables::default(),
            rule_changes: ProxyRuleChanges::default(),
            groups_by_target_app: Arc::new(by_target),
            groups_by_client_app: Arc::new(by_client),
            groups: ids.iter().map(|id| ClientGroup::new(*id, ctx)).collect(),
            ledgers: ids.iter().map(|_| RequestTotals::default()).collect(),
            queues: PodQueues::new(),
            apps_failing_to_listen: Vec::new(),
            cpu_starved_nodes: Vec::new(),
            cpu_contention_until: Time::ZERO,
            skips_latency_percentiles: false,
            dns_outages: TimeIntervals::default(),
        };
        traffic.groups.iter().for_each(|group| traffic.idle_groups.add(group, ctx));
        for pod in ctx.store.pods().ids() {
            if ctx.spec.apps[ctx.store.pods().app(pod)].router.is_some() {
                traffic.routing_tables.update_ingress_routes(pod, ctx.store.revision(), ctx);
            }
        }
        traffic.start_tracking_lb_targets(ctx);
        traffic.recompute_connect_outcomes(&ids, ctx);
        traffic.update_cluster_dns(ctx);
        traffic
    }

    /// Sets a node's pool and the name that seeds its random samples. Call this once per node: at launch, or right
    /// after [`Traffic::begin`] for the initial nodes.
    pub fn name_node(&mut self, node: NodeId, name: Name, pool: Option<PoolId>, ctx: &mut Ctx<'_>) {
        self.backends.add_new_nodes(ctx);
        let groups = self.node_users.clients_in(pool).to_vec();
        self.count_requests(&groups, ctx);
        self.backends.set_node_identity(node, name, pool);
        self.recompute_outcomes_on(Some(node), &groups, ctx);
    }

    /// Records which image a node has booted. No pod serves on it yet.
    pub(crate) fn set_node_image(&mut self, node: NodeId, is_new: bool) {
        if self.backends.new_node_errors > 0.0 {
            self.backends.new_nodes.set_membership(node, is_new);
        }
    }

    /// Brings [`Traffic::ledgers`] up to now.
    pub(crate) fn count_all_requests(&mut self, ctx: &mut Ctx<'_>) {
        let groups = Vec::from_iter(self.groups.ids());
        self.count_requests(&groups, ctx);
    }

    /// Returns the request totals of each group of clients, up to the last change that affected it. Latency and the
    /// time at risk of losing requests are filled in by [`Traffic::finish`].
    pub fn ledgers(&self) -> &IdVec<GroupId, RequestTotals> {
        &self.ledgers
    }

    pub(crate) fn ledger_mut(&mut self, group: GroupId) -> &mut RequestTotals {
        &mut self.ledgers[group]
    }

    /// The group's downtime, up to the last change that affected it.
    pub(crate) fn downtime(&self, group: GroupId) -> &GroupDowntime {
        &self.groups[group].downtime
    }

    pub(crate) fn downtime_mut(&mut self, group: GroupId) -> &mut GroupDowntime {
        &mut self.groups[group].downtime
    }

    /// Handles a traffic timer event.
    pub fn step(&mut self, event: TrafficEvent, ctx: &mut Ctx<'_>) {
        match event {
            // Flagged values of `process` come first: the check for an outdated generation below would drop them.
            TrafficEvent::Listens { pod, process: process @ OTHER_CONTAINER.. } => {
                self.on_other_container_started(pod, process, ctx);
            }
            TrafficEvent::Reacts { pod, process: OTHER_CONTAINER } => self.on_other_container_closed(pod, ctx),
            TrafficEvent::Exits { pod, process: OTHER_CONTAINER } => self.on_other_container_cut(pod, ctx),
            TrafficEvent::Exits { pod, process } if process & TIMED_OUT != 0 => self.time_out(pod, process, ctx),
            TrafficEvent::Listens { pod, process }
            | TrafficEvent::Reacts { pod, process }
            | TrafficEvent::Closes { pod, process }
            | TrafficEvent::Exits { pod, process }
            | TrafficEvent::WarmedUp { pod, process }
            | TrafficEvent::Frees { pod, process }
                if !self.is_current_process(pod, process) => {}
            TrafficEvent::Listens { pod, .. } => self.start_listening(pod, ctx),
            TrafficEvent::Reacts { pod, .. } => self.handle_sigterm(pod, ctx),
            TrafficEvent::Closes { pod, .. } => self.close_listener(pod, ConnectionInterruption::CloseAnnounced, ctx),
            TrafficEvent::Exits { pod, .. } => self.exit_when_idle(pod, ctx),
            TrafficEvent::WarmedUp { pod, .. } => self.on_warmed_up(pod, ctx),
            TrafficEvent::Frees { pod, .. } => self.release_pod_worker(pod, ctx),
            TrafficEvent::RateTurns { group } => self.on_rate_change(group, ctx),
            TrafficEvent::ProcessorsRest if ctx.now >= self.cpu_contention_until => self.set_cpu_contention(false, ctx),
            TrafficEvent::ProcessorsRest => {}
            TrafficEvent::Forwards { node } => self.on_nat_table_committed(node, ctx),
            TrafficEvent::StaleEnds { group, generation } => {
                if self.groups[group].is_stale_timer_current(generation) {
                    self.count_requests(&[group], ctx);
                    self.recompute_connect_outcomes(&[group], ctx);
                }
            }
            TrafficEvent::Arrives { group, generation } => {
                let (queues, ledger) = (&mut self.queues, &mut self.ledgers[group]);
                self.groups[group].on_arrival(generation, &self.backends, queues, ledger, ctx);
            }
            TrafficEvent::Answered { group, call, generation } => {
                let (queues, ledger) = (&mut self.queues, &mut self.ledgers[group]);
                self.groups[group].complete_request(call, generation, &self.backends, queues, ledger, ctx);
            }
            TrafficEvent::GivesUp { group, call, generation } => {
                self.groups[group].on_client_timeout(call, generation, &mut self.ledgers[group], ctx);
            }
            TrafficEvent::Retries { group, call, generation } => {
                let (queues, ledger) = (&mut self.queues, &mut self.ledgers[group]);
                self.groups[group].retry_request(call, generation, &self.backends, queues, ledger, ctx);
            }
        }
    }

    /// Cancels the pending start-up of the pod's new process, so it never listens.
    pub fn never_listens(&mut self, pod: PodId) {
        self.backends.pods[pod].bump_generation();
    }
    /// Applies a kube-proxy sync that moved a node's rules from EndpointSlice revision `from` to `to`.
    pub fn rules_changed(&mut self, node: NodeId, from: Revision, to: Revision, ctx: &mut Ctx<'_>) {
        let mut changes = std::mem::take(&mut self.rule_changes);
        self.routing_tables.collect_proxy_rule_changes(node, from, to, &mut changes, ctx);
        if !changes.apps.is_empty() {
            self.apply_proxy_rules(node, from, to, &mut changes, ctx);
        }
        self.rule_changes = changes;
    }
    /// Whether some clients reach `app` through the node's kube-proxy rules.
    pub(crate) fn routes_through(&self, node: NodeId, app: AppId) -> bool {
        self.routing_tables.is_tracked(node, app)
    }
    fn apply_proxy_rules(
        &mut self,
        node: NodeId,
        from: Revision,
        to: Revision,
        changes: &mut ProxyRuleChanges,
        ctx: &mut Ctx<'_>,
    ) {
        if self.routing_tables.update_proxy_rules(node, changes, from, to, ctx) {
            let mut draw = ctx.draw(Purpose::ProxySync, self.backends.node_name(node).part(1), to.0);
            ctx.after(NAT_COMMIT_DELAY.sample(&mut draw), Event::Traffic(TrafficEvent::Forwards { node }));
        }
        changes.apps.retain(|app| self.recompute_forwarding(node, *app, ctx));
        let is_first_sync = from == Revision(0);
        changes.groups.retain(|id| {
            let group = &self.groups[*id];
            let is_unaffected = group.depends_only_on_endpoints(ctx)
                && (self.routing_tables.last_sync_kept_destinations(node, group.app) || group.has_left(node, ctx))
                || group.sync_affects_only_lb(ctx) && !changes.apps.contains(&group.app)
                || group.tolerates_target_change(&self.backends, ctx);
            is_first_sync || !is_unaffected
        });
        // The groups still have the outcomes from before the sync. A client on a node starts sending after the node's
        // first sync. It takes a share of the total request rate, so that sync affects the clients on all nodes.
        self.count_requests_on((!is_first_sync).then_some(node), &changes.groups, ctx);
        let (routing, backends) = (&self.routing_tables, &self.backends);
        changes.groups.retain(|id| {
            let group = &mut self.groups[*id];
            is_first_sync
                || !(group.try_reroute(node, routing, backends, ctx)
                    || group.try_incremental_sync(node, from, to, routing, backends, ctx))
        });
        self.recompute_fronts(Some(node), &changes.groups, &IdSet::default(), ctx);
    }
    fn on_nat_table_committed(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        let ProxyRuleChanges { apps, groups, .. } = self.routing_tables.pending_nat_changes(node);
        self.count_requests_on(Some(node), &groups, ctx);
        self.routing_tables.commit_nat_table(node);
        for app in apps {
            self.recompute_forwarding(node, app, ctx);
        }
        self.recompute_outcomes_on(Some(node), &groups, ctx);
    }
    /// Reports that nodes which share one physical machine compete for its CPUs until `until`, which slows requests.
    pub fn processors_work(&mut self, until: Time, ctx: &mut Ctx<'_>) {
        if until <= self.cpu_contention_until.max(ctx.now) {
            return;
        }
        self.cpu_contention_until = until;
        ctx.at(until, Event::Traffic(TrafficEvent::ProcessorsRest));
        self.set_cpu_contention(true, ctx);
    }
    #[cfg(test)]
    fn is_cpu_contended(&self) -> bool {
        self.backends.cpus_contended
    }
    /// For tests: turns off `even_shares`, `idle_groups`, `reroute` and `shared_front`. Results must not change.
    #[cfg(test)]
    pub fn disable_shortcuts(&mut self, ctx: &mut Ctx<'_>) {
        self.backends.disables_shortcuts = true;
        let all: Vec<GroupId> = self.groups.ids().collect();
        self.recompute_connect_outcomes(&all, ctx);
    }
    /// Starts or ends a cluster DNS outage. Clients inside the cluster need DNS for every new connection.
    pub fn set_dns(&mut self, answers: bool, ctx: &mut Ctx<'_>) {
        let needs_dns = |id: &GroupId| self.groups[*id].resolves_service_names(ctx.spec);
        let groups: Vec<GroupId> = self.groups.ids().filter(needs_dns).collect();
        self.count_requests(&groups, ctx);
        self.backends.dns_down = !answers;
        self.recompute_connect_outcomes(&groups, ctx);
    }
    fn set_cpu_contention(&mut self, is_contended: bool, ctx: &mut Ctx<'_>) {
        if self.backends.cpus_contended == is_contended {
            return;
        }
        let is_slowed = |id: &GroupId| ctx.spec.apps[ctx.spec.groups[*id].app].latency_busy.is_some();
        let groups: Vec<GroupId> = self.groups.ids().filter(is_slowed).collect();
        self.count_requests(&groups, ctx);
        self.backends.cpus_contended = is_contended;
        groups.iter().for_each(|id| self.groups[*id].update_unbounded_pools(&self.backends, ctx));
    }
    /// Skips computing latency percentiles and the final in-flight count, which cost more than all other totals.
    pub(crate) fn disable_latency_recording(&mut self) {
        self.skips_latency_percentiles = true;
    }
    /// Assigns outcomes to all requests sent so far and computes the final totals. Call this at the end of the run.
    pub fn finish(&mut self, ctx: &mut Ctx<'_>) {
        let all: Vec<GroupId> = self.groups.ids().collect();
        self.count_requests(&all, ctx);
        for id in all {
            let (group, ledger) = (&mut self.groups[id], &mut self.ledgers[id]);
            group.finalize_request_totals(ledger, ctx);
            if !self.skips_latency_percentiles {
                group.record_unfinished(&self.backends, ledger, ctx);
                group.record_latency(ledger, ctx);
            }
        }
    }
    /// Whether any client will still start or stop hitting stale conntrack entries after `now`.
    pub(crate) fn will_misrouting_change(&self, now: Time) -> bool {
        self.groups.iter().any(|group| {
            group.clients.iter().any(|client| client.stale_conntrack.next_misrouting_change(now).is_some())
        })
    }
    /// Returns the current request rate, error rate and latency of a ReplicaSet's pods, or `None` if they get no
    /// requests.
    pub fn served_by(&self, app: AppId, set: SetId, spec: &Spec) -> Option<PodRequestMetrics> {
        let groups = self.groups_by_target_app[app].iter().map(|id| &self.groups[*id]);
        groups::downstream::replica_set_metrics(groups, set, &self.backends, spec)
    }
    /// Returns how the pod's IP address currently responds to connections.
    pub fn serving(&self, pod: PodId) -> Serving {
        self.backends.pods.get(pod).map_or(Serving::Silent, |process| process.serving)
    }

    fn is_current_process(&self, pod: PodId, generation: u32) -> bool {
        let process = self.backends.pods.get(pod);
        process.is_some_and(|process| process.generation() == generation && process.stage != ProcessStage::None)
    }
    fn count_requests(&mut self, groups: &[GroupId], ctx: &mut Ctx<'_>) {
        self.count_requests_on(None, groups, ctx);
    }
    fn count_requests_on(&mut self, changed_node: Option<NodeId>, groups: &[GroupId], ctx: &mut Ctx<'_>) {
        for id in groups.iter().copied() {
            self.catch_up(id, ctx);
            self.groups[id].count_requests_until(ctx.now, changed_node, &self.backends, &mut self.ledgers[id], ctx);
        }
    }
    fn recompute_connect_outcomes(&mut self, groups: &[GroupId], ctx: &mut Ctx<'_>) {
        self.recompute_outcomes_on(None, groups, ctx);
    }
    fn recompute_outcomes_on(&mut self, changed_node: Option<NodeId>, groups: &[GroupId], ctx: &mut Ctx<'_>) {
        for id in groups.iter().copied() {
            let (group, ledger) = (&mut self.groups[id], &mut self.ledgers[id]);
            group.refresh(changed_node, &self.backends, &mut self.routing_tables, ledger, ctx);
            self.idle_groups.update(group, &self.backends);
        }
    }
    fn on_rate_change(&mut self, id: GroupId, ctx: &mut Ctx<'_>) {
        if self.groups[id].arrival_process.rate_changed_at(ctx.now) {
            return;
        }
        self.count_requests(&[id], ctx);
        let (spec, group) = (&ctx.spec.groups[id], &mut self.groups[id]);
        group.arrival_process.update_rate(spec, group.name, ctx.draws, ctx.now);
        group.reschedule_arrival(ctx);
        group.update_unbounded_pools(&self.backends, ctx);
        if let Some(at) = spec.next_change(ctx.now) {
            ctx.at(at, Event::Traffic(TrafficEvent::RateTurns { group: id }));
        }
    }
    /// Frees one of the pod's workers and starts the next queued request that has not timed out.
    fn release_pod_worker(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(queue) = self.queues.get_mut(&pod) else { return };
        debug_assert!(queue.busy_workers > 0, "a request holds one of its pod's workers until it is processed");
        queue.busy_workers = queue.busy_workers.saturating_sub(1);
        while let Some((group, slot, generation)) = queue.waiting.pop_front() {
            if self.groups[group].start_processing(pod, slot, generation, &self.backends, ctx) {
                queue.busy_workers += 1;
                return;
            }
        }
    }
}
