//! The lifecycle of a workload's process, from start through SIGTERM to exit, and its effect on connections.

use super::backends::{Life, Pace};
use super::cuts::Blow;
use super::groups::Group;
use super::service_time::ServiceTimes;
use super::{Traffic, TrafficEvent};
use crate::base::{IdSet, Name, Span};
use crate::world::ids::{AppId, GroupId, NodeId, PodId};
use crate::world::messages::effects::{Ctx, Notice};
use crate::world::messages::event::Event;
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;
use crate::world::spec::{Connections, OnSigterm};
use crate::world::tables::serving::Serving;
use crate::world::tables::targets::Target;

/// Upper bound on how long a draining process waits to announce its shutdown on every connection.
const LONGEST_WAIT: Span = Span::mins(60);
/// How long a draining process announces its shutdown to most-recently-used connection pools. Such a pool keeps spare
/// connections that carry no request for minutes, which a server closes as idle instead of waiting for them.
/// Source: rollproof's measurement of a Go server that sent `Connection: close` for 2 s and lost no request.
const LAST_USED_WAIT: Span = Span::secs(2);

impl Traffic {
    /// Applies `blow` to the pod's connections, then moves its process and IP address to the new state.
    pub(super) fn turn_pod(&mut self, pod: PodId, life: Life, serving: Serving, blow: Option<Blow>, ctx: &mut Ctx<'_>) {
        let before = self.backends.pods[pod];
        let mut groups = self.concerned(pod, before.serving == Serving::Open || serving == Serving::Open);
        if !groups.is_empty() {
            self.settle(&groups, ctx);
            groups.retain(|id| self.suffers(*id, pod, blow, ctx));
        }
        if blow == Some(Blow::Cut) {
            self.desks.remove(&pod);
        }
        self.backends.pods[pod].life = life;
        if life == Life::None && before.life != Life::None {
            self.backends.pods[pod].count();
        }
        if before.serving != serving {
            self.backends.set_serving(pod, serving);
            ctx.notify(Notice::Serves(pod, serving));
        }
        if serving == Serving::Silent && before.life != Life::None {
            self.orphan(pod);
        }
        for id in groups {
            if !self.groups[id].follows_pod(pod, &self.backends) {
                self.refresh(&[id], ctx);
            }
        }
    }

    /// Applies `blow` to one client group's connections to the pod. Returns whether the group needs a refresh
    /// afterwards.
    fn suffers(&mut self, id: GroupId, pod: PodId, blow: Option<Blow>, ctx: &mut Ctx<'_>) -> bool {
        let group = &mut self.groups[id];
        let looks = !group.is_at_rest(ctx) || group.leads_to(pod);
        if let Some(blow) = blow.filter(|_| group.asks(self.backends.app(pod))) {
            group.strike(pod, blow, &self.backends, &mut self.ledgers[id], ctx);
        }
        looks
    }

    /// Returns the client groups that send requests to the pod and, if `as_seat` is set, those that run in its
    /// workload.
    fn concerned(&self, pod: PodId, as_seat: bool) -> Vec<GroupId> {
        let app = self.backends.app(pod);
        let mut groups = Vec::new();
        for id in self.asking[app].iter().filter(|id| self.groups[**id].sees(pod)) {
            groups.push(*id);
        }
        if as_seat && !self.seated[app].is_empty() {
            groups.extend(&self.seated[app]);
            groups.sort_unstable();
            groups.dedup();
        }
        groups
    }

    /// Orphans the connections to an unreachable pod whose process has died, since clients cannot be notified.
    fn orphan(&mut self, pod: PodId) {
        let app = self.backends.app(pod);
        for id in &self.asking[app] {
            let group = &mut self.groups[*id];
            if group.app == app {
                group.clients.iter_mut().for_each(|client| client.pool.close(pod, &self.backends));
            }
        }
    }

    pub(super) fn start_process(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.backends.learn_pod(pod, ctx);
        let process = &mut self.backends.pods[pod];
        process.count();
        let (name, number) = (ctx.store.pods().name(pod), process.number());
        let serving = if process.serving == Serving::Silent { Serving::Refusing } else { process.serving };
        self.turn_pod(pod, Life::Starting, serving, None, ctx);
        let sort = self.backends.sort(pod);
        if !sort.deaf && !self.deaf.contains(&sort.app) {
            self.starts_up(pod, (name, number), ctx);
        }
    }

    /// Schedules the process to start listening after a sampled start-up time.
    fn starts_up(&mut self, pod: PodId, (name, number): (Name, u32), ctx: &mut Ctx<'_>) {
        let app = &ctx.spec.apps[self.backends.app(pod)];
        let mut draw = ctx.draw(Purpose::AppStart, name, u64::from(number));
        let wait = app.start_up.sample(&mut draw);
        ctx.after(wait, Event::Traffic(TrafficEvent::Listens { pod, process: number }));
    }

    /// Starts or ends a fault in which the workload's new processes do not listen. When it ends, stuck processes start
    /// up.
    pub fn set_deaf(&mut self, app: AppId, deaf: bool, ctx: &mut Ctx<'_>) {
        self.deaf.retain(|other| *other != app);
        if deaf {
            return self.deaf.push(app);
        }
        for pod in ctx.store.pods_of(app).to_vec() {
            let Some(process) = self.backends.pods.get(pod).copied() else { continue };
            if process.life == Life::Starting && !self.backends.sort(pod).deaf {
                self.starts_up(pod, (ctx.store.pods().name(pod), process.number()), ctx);
            }
        }
    }

    pub(super) fn listens(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let warm_up = ctx.spec.apps[self.backends.app(pod)].warm_up;
        let process = &mut self.backends.pods[pod];
        if process.life != Life::Starting {
            return;
        }
        process.set_pace(match process.node() {
            _ if !warm_up.is_zero() => Pace::Warming,
            Some(node) if self.slow.contains(&node) => Pace::Slow,
            Some(_) | None => Pace::Warm,
        });
        let (number, is_warm) = (process.number(), process.is_warm());
        self.backends.paced |= !is_warm;
        if !warm_up.is_zero() {
            ctx.after(warm_up, Event::Traffic(TrafficEvent::WarmedUp { pod, process: number }));
        }
        ctx.note(Fact::PodListens { pod });
        self.turn_pod(pod, Life::Running, Serving::Open, None, ctx);
    }

    pub(super) fn warmed_up(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let groups = self.concerned(pod, false);
        self.settle(&groups, ctx);
        let process = &mut self.backends.pods[pod];
        let slow = process.node().is_some_and(|node| self.slow.contains(&node));
        process.set_pace(if slow { Pace::Slow } else { Pace::Warm });
    }

    /// Marks a node as CPU-starved, or clears the mark. Its pods then take twice as long per request, as during
    /// warm-up.
    pub fn set_slow(&mut self, node: NodeId, slow: bool, ctx: &mut Ctx<'_>) {
        self.slow.retain(|other| *other != node);
        if slow {
            self.slow.push(node);
            self.backends.paced = true;
        }
        for pod in ctx.store.pods_on(node).to_vec() {
            self.backends.learn_pod(pod, ctx);
            let groups = self.concerned(pod, false);
            self.settle(&groups, ctx);
            let process = &mut self.backends.pods[pod];
            if process.pace() != Pace::Warming {
                process.set_pace(if slow { Pace::Slow } else { Pace::Warm });
            }
        }
    }

    /// Delivers SIGTERM. The process handles it after a sampled reaction time.
    pub(super) fn terminate(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.backends.learn_pod(pod, ctx);
        let process = self.backends.pods[pod];
        if process.life == Life::None {
            return;
        }
        let mut draw = ctx.draw(Purpose::AppExit, ctx.store.pods().name(pod), u64::from(process.number()));
        let wait = ctx.spec.apps[self.backends.app(pod)].reaction.sample(&mut draw);
        ctx.after(wait, Event::Traffic(TrafficEvent::Reacts { pod, process: process.number() }));
    }

    pub(super) fn reacts(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let process = self.backends.pods[pod];
        let listens = match process.life {
            Life::Starting => false,
            Life::Running => true,
            Life::None | Life::Announcing | Life::Closing => return,
        };
        match ctx.spec.apps[self.backends.app(pod)].on_sigterm {
            OnSigterm::Ignore if listens => self.turn_pod(pod, Life::Running, Serving::Leaving, None, ctx),
            OnSigterm::Ignore => {}
            OnSigterm::Exit => self.exit(pod, Some(Blow::Cut), ctx),
            OnSigterm::CloseIdle | OnSigterm::Drain if !listens => self.exit(pod, None, ctx),
            OnSigterm::CloseIdle => self.close(pod, Blow::Close, ctx),
            OnSigterm::Drain => {
                let is_last_used = |group: &Group| ctx.spec.groups[group.id].connections == Connections::LastUsed;
                let last_used = self.all_told_after(pod, is_last_used, ctx).min(LAST_USED_WAIT);
                let wait = self.all_told_after(pod, |group| !is_last_used(group), ctx).max(last_used);
                self.turn_pod(pod, Life::Announcing, Serving::Leaving, Some(Blow::Announce), ctx);
                ctx.after(wait, Event::Traffic(TrafficEvent::Closes { pod, process: process.number() }));
            }
        }
    }

    /// Stops accepting connections and schedules the exit after the last response. Open streams block the exit until
    /// SIGKILL.
    pub(super) fn close(&mut self, pod: PodId, blow: Blow, ctx: &mut Ctx<'_>) {
        let (process, sort) = (self.backends.pods[pod], self.backends.sort(pod));
        let app = &ctx.spec.apps[sort.app];
        let (fronts, wait_behind) = self.last_behind(pod, ctx);
        let of_app = || self.asking[sort.app].iter().map(|id| &self.groups[*id]).filter(|it| !fronts.contains(&it.id));
        let rate = of_app().map(|group| group.rate_to(pod)).sum::<f64>();
        let streams = of_app().map(|group| group.streams(pod)).sum::<u64>();
        let timeout = of_app().map(|group| ctx.spec.groups[group.id].timeout).max().unwrap_or(Span::ZERO);
        let mut wait = wait_behind;
        if rate > 0.0 {
            let mut draw = ctx.draw(Purpose::InFlight, ctx.store.pods().name(pod), u64::from(process.number()));
            let time = ServiceTimes::new(app, process.is_warm(), timeout).when(self.backends.works).slowed(sort.slower);
            wait = wait.max(time.last_answer(rate, draw.unit()));
        }
        self.turn_pod(pod, Life::Closing, Serving::Closing, Some(blow), ctx);
        if streams == 0 {
            ctx.after(wait, Event::Traffic(TrafficEvent::Exits { pod, process: process.number() }));
        }
    }

    /// Returns the client groups that use the pod as a front tier, and the time until their last proxied request
    /// completes.
    fn last_behind(&self, pod: PodId, ctx: &Ctx<'_>) -> (Vec<GroupId>, Span) {
        let (process, app) = (self.backends.pods[pod], self.backends.app(pod));
        let passes = |id: &&GroupId| self.groups[**id].tier.is_some() && self.groups[**id].app == app;
        let passing: Vec<GroupId> = self.asking[app].iter().filter(passes).copied().collect();
        let last = passing.iter().map(|id| {
            let group = &self.groups[*id];
            let mut draw =
                ctx.draw(Purpose::InFlight, ctx.store.pods().name(pod).with(group.name), u64::from(process.number()));
            let time =
                group.first_pod().map(|pod| group.whole_times(pod, &self.backends, ctx).when(self.backends.works));
            time.map_or(Span::ZERO, |time| time.last_answer(group.rate_to(pod), draw.unit()))
        });
        let last = last.max().unwrap_or(Span::ZERO);
        (passing, last)
    }

    /// Exits the process, or checks again later if a pod with a concurrency limit is still processing requests.
    pub(super) fn exits(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let process = self.backends.pods[pod];
        if self.desks.get(&pod).is_some_and(|desk| desk.busy > 0) {
            let wait = ctx.spec.apps[self.backends.app(pod)].latency.median().max(Span::millis(1));
            return ctx.after(wait, Event::Traffic(TrafficEvent::Exits { pod, process: process.number() }));
        }
        self.exit(pod, None, ctx);
    }

    fn exit(&mut self, pod: PodId, blow: Option<Blow>, ctx: &mut Ctx<'_>) {
        let silent = self.backends.pods[pod].serving == Serving::Silent;
        let serving = if silent { Serving::Silent } else { Serving::Refusing };
        self.turn_pod(pod, Life::None, serving, blow, ctx);
        ctx.notify(Notice::ContainerExited(pod));
    }

    pub(super) fn kill(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.backends.learn_pod(pod, ctx);
        let process = self.backends.pods[pod];
        if process.life == Life::None {
            return;
        }
        let serving = if process.serving == Serving::Silent { Serving::Silent } else { Serving::Refusing };
        self.turn_pod(pod, Life::None, serving, Some(Blow::Cut), ctx);
    }

    pub(super) fn turn_sandbox(&mut self, pod: PodId, there: bool, ctx: &mut Ctx<'_>) {
        self.backends.learn_pod(pod, ctx);
        let process = self.backends.pods[pod];
        match (there, process.serving) {
            (true, Serving::Silent) => self.turn_pod(pod, process.life, Serving::Refusing, None, ctx),
            (true, Serving::Refusing | Serving::Open | Serving::Leaving | Serving::Closing) => {}
            (false, _) => {
                let blow = (process.life != Life::None).then_some(Blow::Vanish);
                self.turn_pod(pod, Life::None, Serving::Silent, blow, ctx);
            }
        }
    }

    /// Applies a change in a node's power state or network link to its pods and clients.
    pub(super) fn turn_host(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        self.backends.learn_machines(ctx);
        let (before, now) = (self.backends.host(node), ctx.net.host(node));
        if before == now {
            return;
        }
        let all: Vec<GroupId> = self.groups.ids().collect();
        self.settle(&all, ctx);
        let pods = self.backends.pods_on(node).to_vec();
        let mut hosted = IdSet::default();
        pods.iter().for_each(|pod| hosted.set(self.backends.app(*pod), true));
        if before.powered && before.linked {
            for id in all.iter().copied() {
                let (group, ledger): (&mut Group, _) = (&mut self.groups[id], &mut self.ledgers[id]);
                let is_called = hosted.contains(group.app) || hosted.contains(group.end());
                for pod in pods.iter().copied().filter(|_| is_called) {
                    if group.asks(self.backends.app(pod)) && group.sees(pod) {
                        group.strike(pod, Blow::Vanish, &self.backends, ledger, ctx);
                    }
                }
                group.strike_target(Target::Node(node), Blow::Vanish, &self.backends, ledger, ctx);
                if now.powered {
                    group.strike_client(node, &self.backends, ledger, ctx);
                }
            }
        }
        let concerned: Vec<GroupId> = all
            .into_iter()
            .filter(|id| self.groups[*id].minds_host(node, &pods, &hosted, &self.backends, ctx))
            .collect();
        self.backends.set_host(node, now);
        if before.powered && !now.powered {
            self.views.forget(node);
            for pod in pods {
                self.backends.pods[pod].life = Life::None;
                self.backends.pods[pod].count();
                self.backends.set_serving(pod, Serving::Silent);
                self.desks.remove(&pod);
                self.orphan(pod);
                ctx.notify(Notice::Serves(pod, Serving::Silent));
            }
        }
        self.reclassify_host(node, before.powered && before.linked, ctx);
        self.refresh(&concerned, ctx);
    }

    /// Samples the time until every keep-alive connection to the pod has carried a response that announces the
    /// shutdown. This is the maximum of one exponential wait per connection, computed from a single random sample.
    /// `counts` selects the client groups.
    fn all_told_after(&self, pod: PodId, counts: impl Fn(&Group) -> bool, ctx: &Ctx<'_>) -> Span {
        let groups = self.asking[self.backends.app(pod)].iter().map(|id| &self.groups[*id]).filter(|it| counts(it));
        let held: Vec<(u64, f64)> = groups.flat_map(|group| group.held(pod)).filter(|(_, rate)| *rate > 0.0).collect();
        if held.is_empty() {
            return Span::ZERO;
        }
        let process = self.backends.pods[pod];
        let mut draw = ctx.draw(Purpose::Connections, ctx.store.pods().name(pod), u64::from(process.number()));
        let luck = libm::log(draw.unit().max(f64::MIN_POSITIVE));
        let all_told = |after: Span| {
            let told =
                |(count, rate): &(u64, f64)| *count as f64 * libm::log(-libm::expm1(-rate * after.as_secs_f64()));
            held.iter().map(told).sum::<f64>() >= luck
        };
        // The result lies between the values for the highest and the lowest per-connection rate, which are usually
        // equal.
        let connections: u64 = held.iter().map(|(count, _)| count).sum();
        let requests = -libm::log(-libm::expm1(luck / connections as f64));
        let bounds = held.iter().map(|(_, rate)| ((requests / rate * 1e9) as u64).min(LONGEST_WAIT.as_nanos() - 1));
        let mut low = bounds.clone().min().filter(|low| !all_told(Span::nanos(*low))).map_or(0, |low| low + 1);
        let high = bounds.max().map(|high| high + 1).filter(|high| all_told(Span::nanos(*high)));
        let mut high = high.unwrap_or(LONGEST_WAIT.as_nanos());
        while low < high {
            let middle = low + (high - low) / 2;
            if all_told(Span::nanos(middle)) { high = middle } else { low = middle + 1 }
        }
        Span::nanos(low)
    }
}
