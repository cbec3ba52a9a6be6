//! The lifecycle of a workload's process, from start through SIGTERM to exit, and its effect on connections.

use super::containers::TIMED_OUT;
use crate::base::{IdSet, Name, Span};
use crate::world::ids::{AppId, GroupId, NodeId, PodId};
use crate::world::messages::effects::{Ctx, Notice};
use crate::world::messages::event::Event;
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;
use crate::world::spec::app::OnSigterm;
use crate::world::spec::traffic::{ClientPlacement, Connections};
use crate::world::tables::serving::Serving;
use crate::world::tables::targets::{Departures, LbTarget};
use crate::world::traffic::groups::ClientGroup;
use crate::world::traffic::numeric::bisect;
use crate::world::traffic::requests::in_flight_outcome::ConnectionInterruption::{
    self, AnnounceClose, BlackHole, CloseListener, ResetConnections,
};
use crate::world::traffic::requests::service_time::ServiceTimeByCpuLoad;
use crate::world::traffic::routing::backends::{ProcessStage, ServingSpeed};
use crate::world::traffic::{Traffic, TrafficEvent};

/// Upper bound on how long a draining process waits to announce its shutdown on every connection.
const MAX_CONNECTION_DRAIN_TIME: Span = Span::mins(60);
/// The longest time that a draining process sends `Connection: close` to clients with unbounded connection pools. Those
/// keep spare connections idle for minutes, and a server closes idle connections instead of waiting for them.
/// Source: rollproof's measurement of a Go server that sent `Connection: close` for 2 s and lost no request.
const UNBOUNDED_POOL_DRAIN_TIME: Span = Span::secs(2);

impl Traffic {
    /// Applies `interruption` to the pod's connections, then moves its process and IP address to the new state.
    pub(in crate::world::traffic) fn transition_pod_process(
        &mut self,
        pod: PodId,
        stage: ProcessStage,
        serving: Serving,
        interruption: Option<ConnectionInterruption>,
        ctx: &mut Ctx<'_>,
    ) {
        let before = self.backends.pods[pod];
        let hosts_clients = before.serving == Serving::Open || serving == Serving::Open;
        let mut groups = self.client_groups_affected_by(pod, hosts_clients, ctx);
        if !groups.is_empty() {
            self.count_requests(&groups, ctx);
            groups.retain(|id| self.interrupt_connections(*id, pod, interruption, ctx));
        }
        if interruption == Some(ResetConnections) {
            self.queues.remove(&pod);
        }
        self.backends.pods[pod].stage = stage;
        if stage == ProcessStage::None && before.stage != ProcessStage::None {
            self.backends.pods[pod].bump_generation();
        }
        if before.serving != serving {
            self.backends.set_serving(pod, serving);
            ctx.notify(Notice::Serves(pod, serving));
        }
        if serving == Serving::Silent && before.stage != ProcessStage::None {
            self.leave_half_open(pod);
        }
        let (app, node) = (self.backends.workload_of(pod), self.backends.pods[pod].node());
        for id in groups {
            let group = &mut self.groups[id];
            if node.is_some() && !group.sends_requests_to(app) && group.depends_only_on_endpoints(ctx) {
                // The pod is only a client, so the clients on other nodes are unchanged.
                group.add_and_remove_clients(&self.backends, &mut self.routing_tables, &mut self.ledgers[id], ctx);
                self.recompute_outcomes_on(node, &[id], ctx);
            } else if !group.stays_even(pod, &self.backends) {
                self.recompute_connect_outcomes(&[id], ctx);
            }
        }
        self.maybe_update_dns(app, ctx);
    }

    /// Applies `interruption` to one client group's connections to the pod. Returns whether the group's probabilities
    /// of connection success and failure must then be recomputed.
    fn interrupt_connections(
        &mut self,
        group_id: GroupId,
        pod: PodId,
        interruption: Option<ConnectionInterruption>,
        ctx: &mut Ctx<'_>,
    ) -> bool {
        let group = &mut self.groups[group_id];
        let hosts_clients = ctx.spec.groups[group_id].place == ClientPlacement::App(self.backends.workload_of(pod));
        let needs_recompute = hosts_clients || !group.depends_only_on_endpoints(ctx) || group.can_reach_pod(pod);
        if let Some(interruption) = interruption.filter(|_| group.sends_requests_to(self.backends.workload_of(pod))) {
            group.interrupt_pod_requests(pod, interruption, &self.backends, &mut self.ledgers[group_id], ctx);
        }
        needs_recompute
    }

    fn groups_targeting(&self, app: AppId) -> impl Iterator<Item = &ClientGroup> {
        self.groups_by_target_app[app].iter().map(|id| &self.groups[*id])
    }

    /// Returns the client groups that a change to the pod can affect. If `hosts_clients` is set, this includes the
    /// groups whose clients run in the pod's workload.
    fn client_groups_affected_by(&mut self, pod: PodId, hosts_clients: bool, ctx: &mut Ctx<'_>) -> Vec<GroupId> {
        let app = self.backends.workload_of(pod);
        self.catch_up_on(app, ctx);
        let mut groups = Vec::new();
        for id in self.groups_by_target_app[app].iter().filter(|id| self.groups[**id].is_affected_by_pod(pod)) {
            groups.push(*id);
        }
        if hosts_clients && !self.groups_by_client_app[app].is_empty() {
            groups.extend(&self.groups_by_client_app[app]);
            groups.sort_unstable();
            groups.dedup();
        }
        groups
    }

    /// Marks connections to an unreachable pod as half-open: its process has died, but clients cannot be notified.
    fn leave_half_open(&mut self, pod: PodId) {
        let app = self.backends.workload_of(pod);
        for id in &self.groups_by_target_app[app] {
            let group = &mut self.groups[*id];
            if group.connects_to(app) {
                group.clients.iter_mut().for_each(|client| client.pool.open_mut().close_to(pod, &self.backends));
            }
        }
    }

    /// Starts the pod's process after its container has started.
    pub fn container_started(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.backends.track_pod(pod, ctx);
        let process = &mut self.backends.pods[pod];
        process.bump_generation();
        let (name, generation) = (ctx.store.pods().name(pod), process.generation());
        let serving = if process.serving == Serving::Silent { Serving::Refusing } else { process.serving };
        self.transition_pod_process(pod, ProcessStage::Starting, serving, None, ctx);
        let profile = self.backends.serving_behaviour_of(pod);
        if !profile.never_listens && !self.apps_failing_to_listen.contains(&profile.app) {
            self.schedule_listener_start(pod, name, generation, ctx);
        }
    }

    fn schedule_listener_start(&mut self, pod: PodId, name: Name, start_number: u32, ctx: &mut Ctx<'_>) {
        let spec = ctx.settings(pod);
        let wait = match spec.is_plain() {
            true => spec.start_up.sample(&mut ctx.draw(Purpose::AppStart, name, u64::from(start_number))),
            false => self.start_containers(pod, spec, start_number, ctx),
        };
        ctx.after(wait, Event::Traffic(TrafficEvent::Listens { pod, process: start_number }));
    }

    /// Starts or ends a fault in which the workload's new processes do not listen. At its end, stuck ones start up.
    pub fn set_never_listens(&mut self, app: AppId, is_active: bool, ctx: &mut Ctx<'_>) {
        self.apps_failing_to_listen.retain(|other| *other != app);
        if is_active {
            return self.apps_failing_to_listen.push(app);
        }
        for pod in ctx.store.pods_of(app).to_vec() {
            let Some(process) = self.backends.pods.get(pod).copied() else { continue };
            if process.stage == ProcessStage::Starting && !self.backends.serving_behaviour_of(pod).never_listens {
                self.schedule_listener_start(pod, ctx.store.pods().name(pod), process.generation(), ctx);
            }
        }
    }

    pub(in crate::world::traffic) fn start_listening(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let warm_up = ctx.settings(pod).warm_up;
        let process = &mut self.backends.pods[pod];
        if process.stage != ProcessStage::Starting {
            return;
        }
        process.set_serving_speed(match process.node() {
            _ if !warm_up.is_zero() => ServingSpeed::WarmingUp,
            Some(node) if self.cpu_starved_nodes.contains(&node) => ServingSpeed::CpuStarved,
            Some(_) | None => ServingSpeed::Full,
        });
        let (generation, is_warm) = (process.generation(), process.is_at_full_speed());
        self.backends.has_had_slow_pod |= !is_warm;
        if !warm_up.is_zero() {
            ctx.after(warm_up, Event::Traffic(TrafficEvent::WarmedUp { pod, process: generation }));
        }
        ctx.note(Fact::PodListens { pod });
        self.transition_pod_process(pod, ProcessStage::Running, Serving::Open, None, ctx);
    }

    pub(in crate::world::traffic) fn on_warmed_up(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let groups = self.client_groups_affected_by(pod, false, ctx);
        self.count_requests(&groups, ctx);
        let process = &mut self.backends.pods[pod];
        let slow = process.node().is_some_and(|node| self.cpu_starved_nodes.contains(&node));
        process.set_serving_speed(if slow { ServingSpeed::CpuStarved } else { ServingSpeed::Full });
    }

    /// Marks a node as CPU-starved, or clears the mark. Its pods then take twice as long per request, as during
    /// warm-up.
    pub fn set_slow(&mut self, node: NodeId, slow: bool, ctx: &mut Ctx<'_>) {
        self.cpu_starved_nodes.retain(|other| *other != node);
        if slow {
            self.cpu_starved_nodes.push(node);
            self.backends.has_had_slow_pod = true;
        }
        for pod in ctx.store.pods_on(node).to_vec() {
            self.backends.track_pod(pod, ctx);
            let groups = self.client_groups_affected_by(pod, false, ctx);
            self.count_requests(&groups, ctx);
            let process = &mut self.backends.pods[pod];
            if process.serving_speed() != ServingSpeed::WarmingUp {
                process.set_serving_speed(if slow { ServingSpeed::CpuStarved } else { ServingSpeed::Full });
            }
        }
    }

    /// Sends SIGTERM to the pod's process, which handles it after its lameduck period and a sampled reaction time.
    pub fn sigterm(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.backends.track_pod(pod, ctx);
        let process = self.backends.pods[pod];
        if process.stage == ProcessStage::None {
            return;
        }
        let mut draw = ctx.draw(Purpose::AppExit, ctx.store.pods().name(pod), u64::from(process.generation()));
        let app = ctx.store.pods().template(pod);
        let wait = ctx.spec.apps[app].reaction.sample(&mut draw) + ctx.spec.apps[app].server().lameduck;
        ctx.after(wait, Event::Traffic(TrafficEvent::Reacts { pod, process: process.generation() }));
    }

    pub(in crate::world::traffic) fn handle_sigterm(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let process = self.backends.pods[pod];
        let listens = match process.stage {
            ProcessStage::Starting => false,
            ProcessStage::Running => true,
            ProcessStage::None | ProcessStage::Draining | ProcessStage::Closing => return,
        };
        let app = self.backends.workload_of(pod);
        let server = ctx.settings(pod).server();
        if server.shutdown_timeout.is_some() && server.on_sigterm != OnSigterm::Exit {
            // A proxy's requests take as long as those of its backends.
            let request = self.groups_targeting(app).map(|it| ctx.spec.apps[ctx.spec.groups[it.id].app].slow_request());
            if let Some(timeout) = server.cuts_after(request.max().unwrap_or_default()) {
                let process = process.generation() | TIMED_OUT;
                ctx.after(timeout, Event::Traffic(TrafficEvent::Exits { pod, process }));
            }
        }
        match server.on_sigterm {
            OnSigterm::Ignore if listens => {
                self.transition_pod_process(pod, ProcessStage::Running, Serving::Leaving, None, ctx)
            }
            OnSigterm::Ignore => {}
            OnSigterm::Exit => self.exit_process(pod, Some(ResetConnections), ctx),
            OnSigterm::CloseIdle | OnSigterm::Drain if !listens => self.exit_process(pod, None, ctx),
            OnSigterm::CloseIdle => self.close_listener(pod, CloseListener, ctx),
            OnSigterm::Drain => {
                let is_last_used = |group: &ClientGroup| ctx.spec.groups[group.id].connections == Connections::LastUsed;
                let last_used = self.sample_drain_time(pod, is_last_used, ctx).min(UNBOUNDED_POOL_DRAIN_TIME);
                let wait = self.sample_drain_time(pod, |group| !is_last_used(group), ctx).max(last_used);
                let announce = Some(AnnounceClose);
                self.transition_pod_process(pod, ProcessStage::Draining, Serving::Leaving, announce, ctx);
                ctx.after(wait, Event::Traffic(TrafficEvent::Closes { pod, process: process.generation() }));
            }
        }
    }

    /// Stops accepting connections and schedules the exit after the last response. Open streams block the exit until
    /// SIGKILL.
    pub(in crate::world::traffic) fn close_listener(
        &mut self,
        pod: PodId,
        interruption: ConnectionInterruption,
        ctx: &mut Ctx<'_>,
    ) {
        let (process, profile) = (self.backends.pods[pod], self.backends.serving_behaviour_of(pod));
        self.catch_up_on(profile.app, ctx);
        let app = &ctx.spec.apps[profile.app];
        let (proxied, proxied_wait) = self.in_flight_proxied_requests(pod, ctx);
        let direct_groups = || self.groups_targeting(profile.app).filter(|it| !proxied.contains(&it.id));
        let rate = direct_groups().map(|group| group.request_rate_to(pod)).sum::<f64>();
        let streams = direct_groups().map(|group| group.streams_to(pod)).sum::<u64>();
        let timeout = direct_groups().map(|group| ctx.spec.groups[group.id].timeout).max().unwrap_or(Span::ZERO);
        let mut wait = proxied_wait;
        if rate > 0.0 {
            let mut draw = ctx.draw(Purpose::InFlight, ctx.store.pods().name(pod), u64::from(process.generation()));
            let time = ServiceTimeByCpuLoad::new(app, process.is_at_full_speed(), timeout)
                .for_cpu_contention(self.backends.cpus_contended)
                .slowed_by(profile.slowdown_factor);
            wait = wait.max(time.sample_last_response_delay(rate, draw.unit()));
        }
        // Slow requests outlast the routing to the pod.
        for group in self.groups_targeting(profile.app).filter(|group| group.request_rate_to(pod) == 0.0) {
            let name = ctx.store.pods().name(pod).with(group.name);
            let uniform = ctx.draw(Purpose::InFlight, name, u64::from(process.generation())).unit();
            wait = wait.max(group.sample_time_to_finish(pod, uniform, &self.backends, ctx));
        }
        self.transition_pod_process(pod, ProcessStage::Closing, Serving::Closing, Some(interruption), ctx);
        if streams == 0 {
            ctx.after(wait, Event::Traffic(TrafficEvent::Exits { pod, process: process.generation() }));
        }
    }

    /// Returns the client groups whose requests the pod proxies to a backend, and the time until their last proxied
    /// request completes.
    fn in_flight_proxied_requests(&self, pod: PodId, ctx: &Ctx<'_>) -> (Vec<GroupId>, Span) {
        let (process, app) = (self.backends.pods[pod], self.backends.workload_of(pod));
        let is_proxied = |id: &&GroupId| self.groups[**id].proxy_tier.is_some() && self.groups[**id].app == app;
        let proxied: Vec<GroupId> = self.groups_by_target_app[app].iter().filter(is_proxied).copied().collect();
        let last = proxied.iter().map(|id| {
            let group = &self.groups[*id];
            let name = ctx.store.pods().name(pod).with(group.name);
            let mut draw = ctx.draw(Purpose::InFlight, name, u64::from(process.generation()));
            let time = group.first_serving_pod().map(|pod| {
                group.end_to_end_latencies(pod, &self.backends, ctx).for_cpu_contention(self.backends.cpus_contended)
            });
            time.map_or(Span::ZERO, |time| time.sample_last_response_delay(group.request_rate_to(pod), draw.unit()))
        });
        let last = last.max().unwrap_or(Span::ZERO);
        (proxied, last)
    }

    /// Ends a process that is still finishing requests when its shutdown timeout runs out.
    pub(in crate::world::traffic) fn time_out(&mut self, pod: PodId, process: u32, ctx: &mut Ctx<'_>) {
        if self.is_current_process(pod, process & !TIMED_OUT) {
            self.exit_process(pod, Some(ResetConnections), ctx);
        }
    }

    /// Exits the pod's process, or checks again later if individually simulated requests are still in progress.
    pub(in crate::world::traffic) fn exit_when_idle(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let process = self.backends.pods[pod];
        let is_busy = self
            .groups_targeting(self.backends.workload_of(pod))
            .any(|group| group.single_requests.any_in_flight_at_pod(pod));
        if is_busy || self.queues.get(&pod).is_some_and(|queue| queue.busy_workers > 0) {
            let wait = ctx.spec.apps[self.backends.workload_of(pod)].latency.median().max(Span::millis(1));
            return ctx.after(wait, Event::Traffic(TrafficEvent::Exits { pod, process: process.generation() }));
        }
        self.exit_process(pod, None, ctx);
    }

    fn exit_process(&mut self, pod: PodId, interruption: Option<ConnectionInterruption>, ctx: &mut Ctx<'_>) {
        let silent = self.backends.pods[pod].serving == Serving::Silent;
        let serving = if silent { Serving::Silent } else { Serving::Refusing };
        self.transition_pod_process(pod, ProcessStage::None, serving, interruption, ctx);
        ctx.notify(Notice::ContainerExited(pod));
    }

    /// Kills the pod's process and resets its connections.
    pub fn sigkill(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.backends.track_pod(pod, ctx);
        let process = self.backends.pods[pod];
        if process.stage == ProcessStage::None {
            return;
        }
        let serving = if process.serving == Serving::Silent { Serving::Silent } else { Serving::Refusing };
        self.transition_pod_process(pod, ProcessStage::None, serving, Some(ResetConnections), ctx);
    }

    /// Records that the pod's sandbox was created (`true`) or removed. Without a sandbox, packets to the pod are
    /// dropped.
    pub fn sandbox(&mut self, pod: PodId, exists: bool, ctx: &mut Ctx<'_>) {
        self.backends.track_pod(pod, ctx);
        let process = self.backends.pods[pod];
        match (exists, process.serving) {
            (true, Serving::Silent) => self.transition_pod_process(pod, process.stage, Serving::Refusing, None, ctx),
            (true, Serving::Refusing | Serving::Open | Serving::Leaving | Serving::Closing) => {}
            (false, _) => {
                let interruption = (process.stage != ProcessStage::None).then_some(BlackHole);
                self.transition_pod_process(pod, ProcessStage::None, Serving::Silent, interruption, ctx);
            }
        }
    }

    /// Applies a change in a node's power state or network link.
    pub fn host_changed(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        self.backends.add_new_nodes(ctx);
        let (before, after) = (self.backends.host_state(node), ctx.net.host(node));
        if before == after {
            return;
        }
        let pods = self.backends.pods_on(node).to_vec();
        let mut hosted = IdSet::default();
        pods.iter().for_each(|pod| hosted.set_membership(self.backends.workload_of(*pod), true));
        for controller in Vec::from_iter(self.idle_groups.controllers()) {
            self.skip_node_change(controller, node, ctx);
        }
        let involved = self.groups_involving(node, &hosted, ctx);
        self.count_requests(&involved, ctx);
        if before.powered && before.linked {
            for id in involved.iter().copied() {
                let (group, ledger): (&mut ClientGroup, _) = (&mut self.groups[id], &mut self.ledgers[id]);
                let is_called = group.sends_requests_to_any(&hosted);
                for pod in pods.iter().copied().filter(|_| is_called) {
                    if group.sends_requests_to(self.backends.workload_of(pod)) && group.is_affected_by_pod(pod) {
                        group.interrupt_pod_requests(pod, BlackHole, &self.backends, ledger, ctx);
                    }
                }
                let target = LbTarget::Node(node);
                group.interrupt_lb_target(target, Departures::default(), BlackHole, &self.backends, ledger, ctx);
                if after.powered {
                    group.fail_requests_from_node(node, &self.backends, ledger, ctx);
                }
            }
        }
        let is_affected =
            |id: &GroupId| self.groups[*id].is_affected_by_host(node, &pods, &hosted, &self.backends, ctx);
        let affected: Vec<GroupId> = involved.into_iter().filter(is_affected).collect();
        self.backends.set_host_state(node, after);
        if before.powered && !after.powered {
            self.routing_tables.forget_kube_proxy_rules_of(node);
            for pod in pods {
                self.backends.pods[pod].stage = ProcessStage::None;
                self.backends.pods[pod].bump_generation();
                self.backends.set_serving(pod, Serving::Silent);
                self.queues.remove(&pod);
                self.leave_half_open(pod);
                ctx.notify(Notice::Serves(pod, Serving::Silent));
            }
        }
        self.update_host_forwarding(node, before.powered && before.linked, ctx);
        let mut rerouted = IdSet::default();
        for id in hosted.iter().flat_map(|app| &self.groups_by_target_app[app]) {
            rerouted.set_membership(*id, true);
        }
        self.recompute_fronts(None, &affected, &rerouted, ctx);
        self.update_cluster_dns(ctx);
    }

    /// Returns the client groups that a change to the node can affect, sorted. `hosted` are the workloads on it.
    fn groups_involving(&self, node: NodeId, hosted: &IdSet<AppId>, ctx: &Ctx<'_>) -> Vec<GroupId> {
        let users = self.node_users.groups(self.followed.contains(node));
        let mut groups: Vec<GroupId> = users.filter(|id| !self.idle_groups.contains(*id)).collect();
        groups.extend(self.node_users.clients_in(self.backends.pool_of(node)));
        for app in hosted.iter() {
            groups.extend(&self.groups_by_target_app[app]);
            groups.extend(&self.groups_by_client_app[app]);
        }
        groups.sort_unstable();
        groups.dedup();
        groups.retain(|id| self.groups[*id].may_involve_node(node, hosted, &self.backends, ctx));
        groups
    }

    /// Samples the time until every keep-alive connection to the pod has carried a response that announces the
    /// shutdown. This is the maximum of one exponential wait per connection, computed from a single random sample.
    /// `includes_group` selects the client groups.
    fn sample_drain_time(&self, pod: PodId, includes_group: impl Fn(&ClientGroup) -> bool, ctx: &Ctx<'_>) -> Span {
        let groups = self.groups_targeting(self.backends.workload_of(pod)).filter(|it| includes_group(it));
        let loads = groups.flat_map(|group| group.keep_alive_rates_to(pod));
        let loads: Vec<(u64, f64)> = loads.filter(|(_, rate)| *rate > 0.0).collect();
        if loads.is_empty() {
            return Span::ZERO;
        }
        let process = self.backends.pods[pod];
        let mut draw = ctx.draw(Purpose::Connections, ctx.store.pods().name(pod), u64::from(process.generation()));
        let log_uniform = libm::log(draw.unit().max(f64::MIN_POSITIVE));
        let all_announced = |after: Span| {
            let log_chance =
                |(count, rate): &(u64, f64)| *count as f64 * libm::log(-libm::expm1(-rate * after.as_secs_f64()));
            loads.iter().map(log_chance).sum::<f64>() >= log_uniform
        };
        // Bound the drain time by the times that it would take if all connections had the highest or the lowest request
        // rate. The two are usually equal, so the bisection below has little to do.
        let connections: u64 = loads.iter().map(|(count, _)| count).sum();
        let requests = -libm::log(-libm::expm1(log_uniform / connections as f64));
        let max_nanos = MAX_CONNECTION_DRAIN_TIME.as_nanos();
        let bounds = loads.iter().map(|(_, rate)| ((requests / rate * 1e9) as u64).min(max_nanos - 1));
        let low = bounds.clone().min().filter(|low| !all_announced(Span::nanos(*low))).map_or(0, |low| low + 1);
        let high = bounds.max().map(|high| high + 1).filter(|high| all_announced(Span::nanos(*high)));
        Span::nanos(bisect(low, high.unwrap_or(max_nanos), |nanos| !all_announced(Span::nanos(nanos))))
    }
}
