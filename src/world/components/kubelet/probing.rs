//! Startup, readiness and liveness probes: when they begin, and what happens when one reaches its threshold.

use super::probes::{Probe, Ticks};
use super::worker::{Stage, Worker};
use super::{KubeletEvent, Kubelets};
use crate::base::{Span, Time};
use crate::world::ids::{AppId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::spec::{AppSpec, ProbeSpec};
use crate::world::tables::serving::Serving;

/// The kind of probe. The discriminant keys the random sample for the probe's phase offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Readiness = 0,
    Liveness = 1,
    Startup = 2,
}

impl Kind {
    fn of(self, app: &AppSpec) -> Option<ProbeSpec> {
        match self {
            Kind::Readiness => app.readiness,
            Kind::Liveness => app.liveness,
            Kind::Startup => app.startup,
        }
    }
}

impl Worker {
    fn gate(&self) -> Kind {
        if self.passed { Kind::Readiness } else { Kind::Startup }
    }
}

impl Kubelets {
    /// Starts probing a container that a PLEG relist has observed running. Probes cannot start earlier, because the
    /// probe worker gets the container's state from the status manager (`pkg/kubelet/prober/worker.go` doProbe).
    pub(super) fn begin_probes(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        let app = &ctx.spec.apps[ctx.store.pods().app(pod)];
        worker.passed = app.startup.is_none();
        worker.liveness = Probe::idle();
        worker.readiness = Probe::idle();
        if let Some(probe) = app.startup {
            worker.readiness = Probe::begin(first(worker, probe, ctx.now), ctx.serving.answers(pod));
            return self.plan_probes(pod, ctx);
        }
        self.pass_startup(pod, ctx);
    }

    /// Starts the readiness and liveness probes once the startup probe has passed, or if there is no startup probe.
    fn pass_startup(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        let app = &ctx.spec.apps[ctx.store.pods().app(pod)];
        let sees = ctx.serving.answers(pod);
        worker.passed = true;
        worker.readiness = Probe::idle();
        worker.ready = app.readiness.is_none();
        if let Some(probe) = app.readiness {
            let from = first(worker, probe, ctx.now);
            worker.readiness = Probe::begin(from, sees);
            // From 1.22, a pod sync immediately probes a container that is not ready.
            if from == ctx.now && self.nodes[worker.node].behaviour().probe_on_sync {
                worker.readiness.extra();
            }
        }
        if let Some(probe) = app.liveness {
            worker.liveness = Probe::begin(first(worker, probe, ctx.now), sees);
        }
        self.plan_probes(pod, ctx);
    }

    /// Resumes probing a running container after a kubelet restart.
    ///
    /// The restart loses all probe results, so a container with a probe is not ready until the probe succeeds again
    /// (kubernetes issues 78733, 100277). From 1.35 the previous status is kept in the meantime (KEP-4781).
    pub(super) fn run_on(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        let keeps = self.nodes[worker.node].behaviour().keeps_readiness;
        let (seen, passed, ready) = (worker.seen, worker.passed, worker.ready);
        worker.enter(Stage::Running);
        if !seen || worker.sandbox_dead {
            return self.see_later(pod, ctx);
        }
        if keeps && passed {
            self.pass_startup(pod, ctx);
            if let Some(worker) = self.workers.get_mut(pod) {
                worker.ready |= ready;
            }
            self.plan_probes(pod, ctx);
        } else {
            worker.ready = false;
            self.begin_probes(pod, ctx);
        }
        self.report(pod, ctx);
    }

    /// Updates the pod's future probe results after a change in how the pod responds to connections.
    pub fn serving_changed(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get(pod) else { return };
        if worker.seen && self.nodes[worker.node].synced() {
            self.count_probes(pod, ctx.now, ctx);
            let goes = matches!(worker.stage, Stage::Hook | Stage::Stopping);
            let is_red = goes && ctx.spec.apps[ctx.store.pods().app(pod)].unready_at_stop;
            if let Some(worker) = self.workers.get_mut(pod) {
                worker.readiness.see(ctx.serving.answers(pod) && !is_red);
                worker.liveness.see(ctx.serving.answers(pod));
            }
            self.plan_probes(pod, ctx);
        }
    }

    /// Counts the results of the pod's probe attempts before `to`.
    fn count_probes(&mut self, pod: PodId, to: Time, ctx: &Ctx<'_>) {
        let Some(worker) = self.workers.get(pod) else { return };
        let app = ctx.store.pods().app(pod);
        let readiness = self.ticks(pod, &worker, worker.gate(), app, ctx);
        let liveness = self.ticks(pod, &worker, Kind::Liveness, app, ctx);
        if let Some(worker) = self.workers.get_mut(pod) {
            if let Some((_, ticks)) = readiness {
                worker.readiness.advance(to, ticks);
            }
            if let Some((_, ticks)) = liveness {
                worker.liveness.advance(to, ticks);
            }
        }
    }

    /// Schedules, for each of the pod's probes, the next threshold crossing that would change the container's state.
    fn plan_probes(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        worker.probe_generation = worker.probe_generation.wrapping_add(1);
        let generation = worker.probe_generation;
        let Some(worker) = self.workers.get(pod) else { return };
        let app = ctx.store.pods().app(pod);
        let gate = worker.gate();
        // A terminating pod runs only its readiness probe.
        let starting = gate == Kind::Startup && worker.stage == Stage::Running && !worker.ends();
        let waits = starting || (gate == Kind::Readiness && worker.readiness.sees() != worker.ready);
        if waits && let Some((spec, ticks)) = self.ticks(pod, &worker, gate, app, ctx) {
            let at = due(worker.readiness, spec, ticks, ctx.serving.of(pod));
            ctx.at(at, Event::Kubelet(KubeletEvent::Readiness { pod, generation }));
        }
        let lives = worker.stage == Stage::Running && !worker.ends() && worker.passed;
        if lives
            && !worker.liveness.sees()
            && let Some((spec, ticks)) = self.ticks(pod, &worker, Kind::Liveness, app, ctx)
        {
            let at = due(worker.liveness, spec, ticks, ctx.serving.of(pod));
            ctx.at(at, Event::Kubelet(KubeletEvent::Liveness { pod, generation }));
        }
    }

    /// Handles the readiness or startup probe reaching its success or failure threshold.
    pub(super) fn readiness_crossed(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.count_probes(pod, ctx.now + Span::nanos(1), ctx);
        let Some(worker) = self.workers.get_mut(pod) else { return };
        match (worker.gate(), worker.readiness.sees()) {
            (Kind::Startup, true) => {
                self.pass_startup(pod, ctx);
                self.report(pod, ctx);
            }
            (Kind::Startup, false) => self.stop_to_restart(pod, ctx),
            (Kind::Readiness | Kind::Liveness, sees) => {
                worker.ready = sees;
                self.plan_probes(pod, ctx);
                self.report(pod, ctx);
            }
        }
    }

    /// Restarts the container, honoring its grace period, because the liveness probe reached its failure threshold.
    pub(super) fn liveness_failed(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        self.stop_to_restart(pod, ctx);
    }

    /// Stops the liveness and startup probes of a container that is being stopped. The readiness probe continues.
    pub(super) fn probe_readiness_only(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        if self.workers.get(pod).is_some_and(|worker| worker.seen) {
            self.plan_probes(pod, ctx);
        }
    }

    /// Returns the spec and schedule of a probe, or `None` if the workload has no such probe.
    ///
    /// The probe timer starts when the kubelet first handles the pod, delayed by a random fraction of the period. Up to
    /// 1.21 this jitter always applies. Later versions apply it only if the kubelet started less than one period ago
    /// (kubernetes PR 97126).
    fn ticks(&self, pod: PodId, worker: &Worker, kind: Kind, app: AppId, ctx: &Ctx<'_>) -> Option<(ProbeSpec, Ticks)> {
        let spec = kind.of(&ctx.spec.apps[app])?;
        let kubelet = &self.nodes[worker.node];
        let jitters = kubelet.behaviour().probe_jitter_always
            || worker.added == Time::ZERO
            || kubelet.younger_than(spec.period, worker.added);
        let jitter = match jitters {
            true => {
                let name = ctx.store.pods().name(pod).part(kind as u64);
                ctx.draw(Purpose::ProbePhase, name, u64::from(kubelet.incarnation)).span_below(spec.period)
            }
            false => Span::ZERO,
        };
        Some((spec, Ticks { phase: worker.added + jitter, period: spec.period }))
    }
}

/// Returns when probe results begin to count: `initialDelaySeconds` after the container started, or `now` if that is
/// later.
fn first(worker: &Worker, probe: ProbeSpec, now: Time) -> Time {
    now.max(worker.started + probe.initial_delay)
}

/// Returns when the probe reaches its threshold if its result does not change. A probe that gets no response fails only
/// after its timeout.
fn due(probe: Probe, spec: ProbeSpec, ticks: Ticks, serving: Serving) -> Time {
    let threshold = if probe.sees() { spec.successes } else { spec.failures };
    let at = probe.crossing(threshold, ticks);
    match serving {
        Serving::Silent => at + spec.timeout,
        Serving::Refusing | Serving::Open | Serving::Leaving | Serving::Closing => at,
    }
}
