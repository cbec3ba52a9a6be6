//! Ingress controllers. Each pod watches EndpointSlices independently and sends requests directly to pod IPs, bypassing
//! kube-proxy.
//!
//! Source: ingress-nginx `internal/ingress/controller/controller.go` (sync queue, `--sync-rate-limit`),
//! `rootfs/etc/nginx/lua/balancer.lua` (backends are refreshed once a second); Envoy's EDS for Envoy-based controllers.

use std::collections::BTreeMap;

use crate::base::Name;
use crate::world::bucket::Bucket;
use crate::world::ids::{AppId, ClientId, PodId};
use crate::world::messages::effects::{Ctx, Notice};
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::store::Revision;

/// An ingress controller event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RouterEvent {
    /// The rate limiter allows the next sync to start.
    Syncs {
        /// The ingress controller's pod.
        pod: PodId,
        /// The process generation. Events from before a restart are ignored.
        generation: u32,
    },
    /// A sync finishes. The data plane now uses the EndpointSlices as of the start of the sync.
    Synced {
        /// The ingress controller's pod.
        pod: PodId,
        /// The process generation. Events from before a restart are ignored.
        generation: u32,
    },
}

#[derive(Clone, Debug)]
struct IngressController {
    name: Name,
    app: AppId,
    client: ClientId,
    running: bool,
    /// Whether a sync is running or waiting for the rate limiter.
    busy: bool,
    generation: u32,
    syncs: u32,
    gate: Bucket,
    /// The EndpointSlice revision that the data plane uses. 0 before the first sync.
    follows: Revision,
    /// The revision that the running sync will apply.
    given: Revision,
}

/// All ingress controllers.
#[derive(Clone, Debug, Default)]
pub struct Routers {
    pods: BTreeMap<PodId, IngressController>,
}

impl Routers {
    /// The API client of a pod's ingress controller, if one was ever added for the pod.
    pub fn client(&self, pod: PodId) -> Option<ClientId> {
        self.pods.get(&pod).map(|router| router.client)
    }

    /// Adds a pod's ingress controller without starting it.
    pub fn add(&mut self, pod: PodId, name: Name, app: AppId, client: ClientId) {
        let router = IngressController {
            name,
            app,
            client,
            running: false,
            busy: false,
            generation: 0,
            syncs: 0,
            gate: Bucket::new(0, 0),
            follows: Revision(0),
            given: Revision(0),
        };
        self.pods.insert(pod, router);
    }

    /// Initialises a pod's ingress controller at the start of a run: running, with up-to-date routes.
    pub fn begin(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(router) = self.pods.get_mut(&pod) else { return };
        router.running = true;
        router.gate = sync_rate_limiter(router.app, ctx);
        router.follows = ctx.store.revision();
    }

    /// Starts a pod's ingress controller. It has no routes until it has listed the EndpointSlices and completed a sync.
    pub fn starts(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(router) = self.pods.get_mut(&pod) else { return };
        router.running = true;
        router.busy = false;
        router.generation += 1;
        router.gate = sync_rate_limiter(router.app, ctx);
        let before = std::mem::replace(&mut router.follows, Revision(0));
        if before != Revision(0) {
            ctx.notify(Notice::Routes(pod, before, Revision(0)));
        }
    }

    /// Stops a pod's ingress controller on SIGTERM or exit. Its routes are no longer updated.
    pub fn stops(&mut self, pod: PodId) {
        if let Some(router) = self.pods.get_mut(&pod) {
            router.running = false;
            router.busy = false;
            router.generation += 1;
        }
    }

    /// Handles EndpointSlice or route changes from a pod's watch by requesting a sync, unless one is pending.
    pub fn heard(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        if self.pods.get(&pod).is_some_and(|router| router.running && !router.busy) {
            self.request_sync(pod, ctx);
        }
    }

    /// Handles an ingress controller event.
    pub fn step(&mut self, event: RouterEvent, ctx: &mut Ctx<'_>) {
        match event {
            RouterEvent::Syncs { pod, generation } if self.is_current_generation(pod, generation) => {
                self.start_sync(pod, ctx)
            }
            RouterEvent::Synced { pod, generation } if self.is_current_generation(pod, generation) => {
                self.finish_sync(pod, ctx)
            }
            RouterEvent::Syncs { .. } | RouterEvent::Synced { .. } => {}
        }
    }

    fn is_current_generation(&self, pod: PodId, generation: u32) -> bool {
        self.pods.get(&pod).is_some_and(|router| router.running && router.generation == generation)
    }

    fn request_sync(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(router) = self.pods.get_mut(&pod) else { return };
        router.busy = true;
        let (start, generation) = (router.gate.take(1, ctx.now), router.generation);
        match start <= ctx.now {
            true => self.start_sync(pod, ctx),
            false => ctx.at(start, Event::Router(RouterEvent::Syncs { pod, generation })),
        }
    }

    fn start_sync(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(router) = self.pods.get_mut(&pod) else { return };
        let Some(spec) = &ctx.spec.apps[router.app].router else { return };
        router.syncs += 1;
        let mut draw = ctx.draw(Purpose::RouterSync, router.name, u64::from(router.syncs));
        let (lasts, generation) = (spec.apply.sample(&mut draw), router.generation);
        router.given = ctx.cursor(router.client);
        ctx.after(lasts, Event::Router(RouterEvent::Synced { pod, generation }));
    }

    fn finish_sync(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(router) = self.pods.get_mut(&pod) else { return };
        router.busy = false;
        let revision = router.given;
        let before = std::mem::replace(&mut router.follows, revision);
        let client = router.client;
        ctx.notify(Notice::Routes(pod, before, revision));
        if ctx.cursor(client) > revision {
            self.request_sync(pod, ctx);
        }
    }
}

fn sync_rate_limiter(app: AppId, ctx: &Ctx<'_>) -> Bucket {
    ctx.spec.apps[app].router.as_ref().map_or(Bucket::new(0, 0), |spec| Bucket::every(spec.sync_gap, 1))
}
