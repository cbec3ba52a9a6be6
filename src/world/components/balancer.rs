//! External load balancers of apps: which nodes (or pods) new connections from outside go to.
//!
//! The service controller adds and removes targets at its own pace; health checks take others out. Neither costs an
//! event while nothing changes.

use crate::base::{Id, IdVec, Name, Time, Version};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{AppId, ClientId, NodeId, PodId, PoolId};
use crate::world::messages::effects::{Ctx, Notice, Reply};
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::spec::{ExternalPolicy, OnDown, ServiceBalancerSpec};
use crate::world::store::{Change, Endpoint, NodeReady, Phase, PodObject, Revision};
use crate::world::tables::targets::Target;

/// The service controller goes through all nodes this often. Source: `nodeSyncPeriod`, service controller.
const NODE_SYNC: crate::base::Span = crate::base::Span::secs(100);

/// The controller of pod targets asks so often for the health of those whose pods wait for it.
/// Source: aws-load-balancer-controller `pkg/targetgroupbinding/resource_manager.go`, the target health's requeue.
const HEALTH_ASKED: crate::base::Span = crate::base::Span::secs(15);

/// Inside an external load balancer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BalancerEvent {
    /// The service controller compares nodes with targets.
    SyncsNodes,
    /// A registration or deregistration has taken effect, or checks have marked a target.
    Settles {
        /// Whose load balancer.
        app: AppId,
        /// Which target.
        target: u32,
        /// Of which finding.
        generation: u32,
    },
    /// The time is over that connections to a deregistered target had left.
    Severs {
        /// Whose load balancer.
        app: AppId,
        /// Which target.
        target: u32,
        /// Of which finding.
        generation: u32,
    },
    /// The controller of pod targets asks whether a pod that waits for it is a healthy target.
    AsksHealth {
        /// Whose load balancer.
        app: AppId,
        /// Which target.
        target: u32,
    },
}

/// One target of one load balancer.
#[derive(Clone, Debug)]
struct Backend {
    target: Target,
    name: Name,
    phase: Time,
    /// The service controller wants it.
    wanted: bool,
    /// When its registration completes. It gets no connections before then, whatever its health.
    registered: Time,
    /// Whether it is wanted and its registration has completed.
    is_registered: bool,
    /// A check would pass.
    passes: bool,
    /// New connections go to it.
    used: bool,
    /// What `used` becomes when the pending finding settles.
    becomes: bool,
    generation: u32,
}

/// One app's load balancer.
#[derive(Clone, Debug, Default)]
struct Balancer {
    backends: Vec<Backend>,
    /// Whether new connections go to all registered targets while none is healthy.
    fail_open: bool,
}

impl Balancer {
    /// Failing open ignores health, but not registration. Source: AWS Network Load Balancers user guide, health checks.
    fn used(&self) -> Vec<Target> {
        let is_open = self.is_failing_open();
        let used = self.backends.iter().filter(|backend| if is_open { backend.is_registered } else { backend.used });
        used.map(|backend| backend.target).collect()
    }

    fn is_failing_open(&self) -> bool {
        self.fail_open && !self.backends.iter().any(|backend| backend.used)
    }
}

/// All external load balancers.
#[derive(Clone, Debug, Default)]
pub struct Balancers {
    apps: IdVec<AppId, Option<Balancer>>,
    /// The apps that have one.
    balanced: Vec<AppId>,
    /// Machines, their lineage and group, in order of launch.
    machines: Vec<(NodeId, Name, Option<PoolId>)>,
    /// A node sync is due already.
    due: bool,
    /// The controller manager that leads, if any: its behaviour, and its client of the API.
    controller: Option<(Behaviour, ClientId)>,
    syncs_from: Time,
    /// Syncs set off by changes so far: the ordinal of their draws.
    syncs: u64,
    /// Nodes that an operator has taken out: no sync brings them back.
    deregistered: Vec<NodeId>,
}

impl Balancers {
    /// One for each app whose Service has one, without targets.
    pub fn new(ctx: &Ctx<'_>) -> Balancers {
        let empty = |spec: &ServiceBalancerSpec| Balancer { backends: Vec::new(), fail_open: spec.fail_open };
        let apps = ctx.spec.apps.iter().map(|app| app.balancer.as_ref().map(empty)).collect();
        let phase = ctx.draw(Purpose::Phase, Name::new("service-controller"), 0).span_below(NODE_SYNC);
        Balancers {
            apps,
            syncs_from: Time::ZERO + phase,
            balanced: ctx.spec.apps.ids().filter(|app| ctx.spec.apps[*app].balancer.is_some()).collect(),
            ..Balancers::default()
        }
    }

    /// Adds a machine.
    pub fn add(&mut self, node: NodeId, name: Name, pool: Option<PoolId>) {
        self.machines.push((node, name, pool));
    }

    /// The targets that new connections go to.
    pub fn used(&self, app: AppId) -> Vec<Target> {
        self.apps[app].as_ref().map(Balancer::used).unwrap_or_default()
    }

    /// The start of a run: the load balancers have stood for long. Every target that belongs there is registered, and
    /// its checks have found what they find now: under the Local policy a node without a pod of its own is out.
    /// Source: kubernetes `pkg/proxy/healthcheck/service_health.go`, which answers 503 there.
    pub fn begin(&mut self, version: Version, client: ClientId, ctx: &mut Ctx<'_>) {
        self.controller = Some((Behaviour::of(version), client));
        for app in self.apps.ids() {
            let (Some(spec), Some(wanted)) = (&ctx.spec.apps[app].balancer, self.wanted(app, ctx)) else { continue };
            let stands = |(target, name)| {
                let passes = passes(target, app, spec, ctx);
                let new = new_backend(target, name, app, ctx);
                Backend { wanted: true, is_registered: true, passes, used: passes, becomes: passes, ..new }
            };
            let backends = wanted.into_iter().map(stands).collect();
            self.apps[app] = Some(Balancer { backends, fail_open: spec.fail_open });
            ctx.notify(Notice::TargetsChanged(app));
        }
    }

    /// The controller manager that runs the service controller leads, or none does.
    pub fn controller_is(&mut self, leader: Option<(Version, ClientId)>, ctx: &mut Ctx<'_>) {
        self.controller = leader.map(|(version, client)| (Behaviour::of(version), client));
        if self.controller.is_some() {
            self.nodes_changed(ctx);
        }
    }

    /// A Node object, or a pod's endpoint, has changed.
    pub fn nodes_changed(&mut self, ctx: &mut Ctx<'_>) {
        let Some((behaviour, _)) = self.controller else { return };
        if self.due || self.balanced.is_empty() {
            return;
        }
        self.due = true;
        let at = match behaviour.balancer_sync_on_change {
            true => {
                self.syncs += 1;
                let mut draw = ctx.draw(Purpose::Balancer, Name::new("sync"), self.syncs);
                ctx.now + ctx.spec.timings.watch.sample(&mut draw)
            }
            false => ctx.now.next_tick(self.syncs_from, NODE_SYNC),
        };
        ctx.at(at, Event::Balancer(BalancerEvent::SyncsNodes));
    }

    /// Pod targets follow their endpoints at once (the controller of pod targets watches slices).
    pub fn endpoints_changed(&mut self, app: AppId, ctx: &mut Ctx<'_>) {
        if self.controller.is_some() && ctx.spec.apps[app].balancer.as_ref().is_some_and(|spec| spec.to_pods) {
            self.syncs(app, ctx);
        }
    }

    /// One of their own events.
    pub fn step(&mut self, event: BalancerEvent, ctx: &mut Ctx<'_>) {
        match event {
            BalancerEvent::SyncsNodes => {
                self.due = false;
                if self.controller.is_some() {
                    for app in self.apps.ids() {
                        self.syncs(app, ctx);
                    }
                }
            }
            BalancerEvent::Settles { app, target, generation } => {
                self.complete_registration(app, target, ctx);
                if self.backend(app, target).is_some_and(|backend| backend.generation == generation) {
                    self.settles(app, target, ctx);
                }
            }
            BalancerEvent::Severs { app, target, generation } => {
                if let Some(backend) = self.backend(app, target).filter(|backend| backend.generation == generation) {
                    ctx.notify(Notice::Severed(app, backend.target));
                }
            }
            BalancerEvent::AsksHealth { app, target } => self.asks_health(app, target, ctx),
        }
    }

    fn backend(&mut self, app: AppId, target: u32) -> Option<&mut Backend> {
        self.apps[app].as_mut()?.backends.get_mut(target as usize)
    }

    /// Marks a target as registered once that is due, even if a health check has superseded the event that says so.
    fn complete_registration(&mut self, app: AppId, target: u32, ctx: &mut Ctx<'_>) {
        let Some(balancer) = &mut self.apps[app] else { return };
        let Some(backend) = balancer.backends.get_mut(target as usize) else { return };
        if backend.wanted && !backend.is_registered && backend.registered <= ctx.now {
            backend.is_registered = true;
            if balancer.is_failing_open() {
                ctx.notify(Notice::TargetsChanged(app));
            }
        }
    }

    /// What was found of a target, or asked of it, has taken effect.
    fn settles(&mut self, app: AppId, target: u32, ctx: &mut Ctx<'_>) {
        let (Some(spec), Some(backend)) = (&ctx.spec.apps[app].balancer, self.backend(app, target)) else { return };
        let was_used = std::mem::replace(&mut backend.used, backend.becomes);
        let (at, wanted, generation) = (backend.target, backend.wanted, backend.generation);
        if was_used != backend.used {
            ctx.notify(Notice::TargetsChanged(app));
        }
        match (wanted, spec.draining) {
            (false, Some(left)) => {
                ctx.after(left, Event::Balancer(BalancerEvent::Severs { app, target, generation }));
            }
            (true, _) if was_used && !self.is_used(app, target) && spec.on_down == OnDown::Cut => {
                ctx.notify(Notice::Severed(app, at));
            }
            (true, _) | (false, None) => {}
        }
    }

    fn is_used(&self, app: AppId, target: u32) -> bool {
        self.apps[app].as_ref().is_some_and(|balancer| balancer.backends[target as usize].used)
    }

    /// A pod's readiness gate opens once it is a healthy target.
    /// Source: aws-load-balancer-controller `docs/deploy/pod_readiness_gate.md`.
    fn asks_health(&mut self, app: AppId, target: u32, ctx: &mut Ctx<'_>) {
        let Some(Target::Pod(pod)) = self.backend(app, target).map(|backend| backend.target) else { return };
        let object = ctx.store.pods().now(pod);
        if object.gone || object.deleting.is_some() || object.phase != Phase::Gated {
            return;
        }
        if let Some((_, client)) = self.controller.filter(|_| self.is_used(app, target)) {
            ctx.write(client, Change::PodStatus { pod, phase: Phase::Running, ready: true }, Reply::Never);
        }
        ctx.after(HEALTH_ASKED, Event::Balancer(BalancerEvent::AsksHealth { app, target }));
    }

    /// Compares what the targets should be with what they are.
    fn syncs(&mut self, app: AppId, ctx: &mut Ctx<'_>) {
        let Some(wanted) = self.wanted(app, ctx) else { return };
        let known = self.apps[app].iter().flat_map(|balancer| &balancer.backends).count();
        for index in 0..known {
            let backend = |this: &Balancers| this.apps[app].as_ref().map(|balancer| balancer.backends[index].clone());
            let Some(old) = backend(self) else { continue };
            let is_wanted = wanted.iter().any(|(target, _)| *target == old.target);
            if old.wanted != is_wanted {
                self.set_wanted(app, index, is_wanted, ctx);
            }
        }
        for (target, name) in wanted {
            let is_known = self.apps[app].iter().flat_map(|b| &b.backends).any(|backend| backend.target == target);
            if !is_known && let Some(balancer) = &mut self.apps[app] {
                balancer.backends.push(new_backend(target, name, app, ctx));
                let index = balancer.backends.len() - 1;
                self.set_wanted(app, index, true, ctx);
            }
        }
    }

    fn set_wanted(&mut self, app: AppId, index: usize, wanted: bool, ctx: &mut Ctx<'_>) {
        let Some(spec) = &ctx.spec.apps[app].balancer else { return };
        let Some(balancer) = &mut self.apps[app] else { return };
        let passes = passes(balancer.backends[index].target, app, spec, ctx);
        let backend = &mut balancer.backends[index];
        backend.wanted = wanted;
        backend.is_registered = false;
        backend.passes = passes;
        backend.becomes = wanted && passes;
        backend.generation += 1;
        let lag = if wanted { &spec.registration } else { &spec.deregistration };
        let lag = lag.sample(&mut ctx.draw(Purpose::Balancer, backend.name, u64::from(backend.generation)));
        if wanted {
            backend.registered = ctx.now + lag;
        }
        let event = BalancerEvent::Settles { app, target: index as u32, generation: backend.generation };
        ctx.after(lag, Event::Balancer(event));
        if wanted && spec.readiness_gate {
            ctx.after(HEALTH_ASKED, Event::Balancer(BalancerEvent::AsksHealth { app, target: index as u32 }));
        }
        if balancer.is_failing_open() {
            ctx.notify(Notice::TargetsChanged(app));
        }
    }

    /// The operator takes a node out of all load balancers.
    pub fn deregister(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        self.deregistered.push(node);
        for app in self.apps.ids() {
            let backends = self.apps[app].iter().flat_map(|balancer| &balancer.backends);
            if let Some(index) = backends.into_iter().position(|backend| backend.target == Target::Node(node)) {
                self.set_wanted(app, index, false, ctx);
            }
        }
    }

    /// A node's rules, power or link have changed: checks of targets there may find something else now.
    pub fn node_changed(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        for place in 0..self.balanced.len() {
            self.check(self.balanced[place], |target| target == Target::Node(node), ctx);
        }
    }

    /// What a pod's address answers has changed.
    pub fn pod_changed(&mut self, pod: PodId, app: AppId, ctx: &mut Ctx<'_>) {
        self.check(app, |target| target == Target::Pod(pod), ctx);
    }

    fn check(&mut self, app: AppId, concerns: impl Fn(Target) -> bool, ctx: &mut Ctx<'_>) {
        let Some(spec) = &ctx.spec.apps[app].balancer else { return };
        let Some(balancer) = &mut self.apps[app] else { return };
        for (index, backend) in balancer.backends.iter_mut().enumerate() {
            if !backend.wanted || !concerns(backend.target) {
                continue;
            }
            let passes = passes(backend.target, app, spec, ctx);
            if backend.passes == passes {
                continue;
            }
            backend.passes = passes;
            backend.becomes = passes;
            backend.generation += 1;
            if backend.used == passes {
                continue;
            }
            let threshold = if passes { spec.healthy } else { spec.unhealthy };
            let ticks = spec.interval * u64::from(threshold.max(1) - 1);
            let mut at = ctx.now.next_tick(backend.phase, spec.interval) + ticks;
            if !passes && is_silent(backend.target, ctx) {
                at += spec.timeout;
            }
            let lag =
                spec.propagation.sample(&mut ctx.draw(Purpose::Balancer, backend.name, u64::from(backend.generation)));
            let event = BalancerEvent::Settles { app, target: index as u32, generation: backend.generation };
            let at = if passes { (at + lag).max(backend.registered) } else { at + lag };
            ctx.at(at, Event::Balancer(event));
        }
    }

    /// The targets that the service controller wants for an app; `None` without a load balancer.
    fn wanted(&self, app: AppId, ctx: &Ctx<'_>) -> Option<Vec<(Target, Name)>> {
        let spec = ctx.spec.apps[app].balancer.as_ref()?;
        if spec.to_pods {
            let pods = ctx.store.pods();
            // A pod behind a readiness gate is no ready endpoint before it is a target, and a moment after.
            let is_gated = |pod: &PodObject| {
                spec.readiness_gate && pod.deleting.is_none() && (pod.ready || pod.phase == Phase::Gated)
            };
            let belongs = |pod: &&PodId| pods.endpoint(**pod) == Endpoint::Ready || is_gated(&pods.now(**pod));
            let belonging = ctx.store.pods_of(app).iter().filter(belongs);
            return Some(belonging.map(|pod| (Target::Pod(*pod), pods.name(*pod))).collect());
        }
        let (behaviour, _) = self.controller?;
        let belongs = |(node, _, pool): &&(NodeId, Name, Option<PoolId>)| {
            let object = ctx.store.nodes().now(*node);
            pool.is_some_and(|pool| ctx.spec.pools[pool].in_load_balancer)
                && object.exists
                && !self.deregistered.contains(node)
                && !(behaviour.cordon_leaves_balancer && object.unschedulable)
                && !(behaviour.unready_leaves_balancer && object.ready != NodeReady::True)
                && !(behaviour.exclude_label && object.excluded_from_balancers)
        };
        Some(self.machines.iter().filter(belongs).map(|(node, name, _)| (Target::Node(*node), *name)).collect())
    }
}

/// A target that the load balancer does not know yet.
fn new_backend(target: Target, name: Name, app: AppId, ctx: &Ctx<'_>) -> Backend {
    let name = name.with(Name::new("target").part(app.index() as u64));
    let interval = ctx.spec.apps[app].balancer.as_ref().map_or(NODE_SYNC, |spec| spec.interval);
    let phase = Time::ZERO + ctx.draw(Purpose::Phase, name, 1).span_below(interval);
    let (registered, generation) = (Time::ZERO, 0);
    Backend {
        target,
        name,
        phase,
        wanted: false,
        registered,
        is_registered: false,
        passes: false,
        used: false,
        becomes: false,
        generation,
    }
}

/// Whether a health check of this target passes. A node passes if its node port answers and, under the Local policy, it
/// has an endpoint of its own. Every target passes if health checks are disabled.
fn passes(target: Target, app: AppId, spec: &ServiceBalancerSpec, ctx: &Ctx<'_>) -> bool {
    match target {
        Target::Pod(_) | Target::Node(_) if spec.unhealthy == 0 => true,
        Target::Pod(pod) => {
            let node = ctx.store.pods().now(pod).node;
            node.is_some_and(|node| ctx.net.reaches(node)) && ctx.serving.answers(pod)
        }
        Target::Node(node) => {
            let revision = ctx.rules.revision(node);
            let listed = |pod: &&PodId| ctx.store.pods().endpoint_at(**pod, revision) == Endpoint::Ready;
            let local =
                |pod: &&PodId| spec.policy == ExternalPolicy::Cluster || ctx.store.pods().now(**pod).node == Some(node);
            let has_rules = revision > Revision(0) && ctx.net.reaches(node);
            has_rules && ctx.store.pods_of(app).iter().filter(listed).any(|pod| local(&pod))
        }
    }
}

fn is_silent(target: Target, ctx: &Ctx<'_>) -> bool {
    match target {
        Target::Node(node) => !ctx.net.reaches(node),
        Target::Pod(pod) => ctx.serving.of(pod) == crate::world::tables::serving::Serving::Silent,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Span;
    use crate::engine::Dist;
    use crate::world::ids::SetId;
    use crate::world::store::NodeObject;
    use crate::world::testkit::{FakeCluster, ms, small_spec};

    const APP: AppId = AppId(0);
    const VERSION: Version = Version::new(1, 33, 4);

    /// A load balancer of `web`, played without the rest of the cluster.
    struct Scene {
        fake: FakeCluster,
        balancers: Balancers,
    }

    impl Scene {
        /// So many nodes, and a ready pod on the first.
        fn new(policy: ExternalPolicy, nodes: u32) -> Scene {
            Scene::failing(policy, nodes, false)
        }
        /// The same, of a load balancer that fails open, or does not.
        fn failing(policy: ExternalPolicy, nodes: u32, fail_open: bool) -> Scene {
            let mut spec = small_spec();
            spec.apps[APP].balancer = Some(ServiceBalancerSpec {
                policy,
                interval: Span::secs(10),
                timeout: Span::secs(5),
                unhealthy: 2,
                healthy: 2,
                propagation: ms(0),
                deregistration: ms(0),
                registration: Dist::Fixed(Span::secs(60)),
                to_pods: false,
                next_tries: 0,
                connect_timeout: Span::secs(4),
                fail_open,
                per_request: false,
                draining: None,
                on_down: OnDown::Keep,
                readiness_gate: false,
            });
            let mut fake = FakeCluster::new(spec, 1);
            let balancers = Balancers::new(&fake.ctx());
            let mut scene = Scene { fake, balancers };
            let all: Vec<NodeId> = (0..nodes).map(|_| scene.add_node()).collect();
            scene.add_pod(all[0]);
            all.iter().for_each(|node| scene.fake.rules.set(*node, scene.fake.store.revision()));
            scene.balancers.begin(VERSION, ClientId(0), &mut scene.fake.ctx());
            scene
        }
        fn apply(&mut self, change: &Change) {
            self.fake.store.apply(change, self.fake.now).expect("the scene asks only for what is allowed");
        }
        fn add_node(&mut self) -> NodeId {
            let node = self.fake.net.add(true);
            self.fake.rules.add();
            self.fake.store.add_machine(NodeObject::unregistered());
            self.apply(&Change::RegisterNode { node, version: VERSION });
            self.balancers.add(node, Name::new("workers").part(u64::from(node.0)), Some(PoolId(0)));
            node
        }
        fn add_pod(&mut self, node: NodeId) {
            let pod = PodId(self.fake.store.pods().len() as u32);
            self.apply(&Change::CreatePod { set: SetId(0) });
            self.apply(&Change::Bind { pod, node });
            self.apply(&Change::PodStatus { pod, phase: Phase::Running, ready: true });
            self.apply(&Change::Endpoints { app: APP, pods: vec![(pod, Endpoint::Ready)] });
        }
        /// A node's kernel follows the slices.
        fn program(&mut self, node: NodeId) {
            self.fake.rules.set(node, self.fake.store.revision());
            self.balancers.node_changed(node, &mut self.fake.ctx());
        }
        /// Steps all events; when a node came into use, in seconds.
        fn used_from(&mut self, node: NodeId) -> Option<f64> {
            while let Some(popped) = self.fake.out.queue.pop() {
                self.fake.now = popped.at;
                let Event::Balancer(event) = popped.event else { panic!("only load balancers are in this scene") };
                self.balancers.step(event, &mut self.fake.ctx());
                if self.balancers.used(APP).contains(&Target::Node(node)) {
                    return Some(self.fake.now.since(Time::ZERO).as_secs_f64());
                }
            }
            None
        }
    }

    // kubernetes pkg/proxy/healthcheck/service_health.go: 503 without an endpoint of the node's own.
    #[test]
    fn a_run_begins_with_nodes_that_have_no_pod_long_out_under_the_local_policy() {
        let nodes = |policy| Scene::new(policy, 3).balancers.used(APP);
        assert_eq!(nodes(ExternalPolicy::Local), [Target::Node(NodeId(0))]);
        assert_eq!(nodes(ExternalPolicy::Cluster).len(), 3);
    }

    #[test]
    fn a_node_comes_in_after_its_checks_once_a_pod_is_ready_there() {
        let mut scene = Scene::new(ExternalPolicy::Local, 2);
        scene.add_pod(NodeId(1));
        scene.program(NodeId(1));
        let at = scene.used_from(NodeId(1)).expect("it comes in");
        assert!((10.0..=20.0).contains(&at), "two checks, 10 s apart: {at}");
    }

    // AWS Network Load Balancers user guide, health checks: fail open.
    #[test]
    fn without_a_target_in_use_some_balancers_send_to_all_and_others_to_none() {
        for (fail_open, left) in [(true, 2), (false, 0)] {
            let mut scene = Scene::failing(ExternalPolicy::Local, 2, fail_open);
            let pod = PodId(0);
            scene.apply(&Change::Endpoints { app: APP, pods: vec![(pod, Endpoint::Absent)] });
            scene.program(NodeId(0));
            assert_eq!(scene.used_from(NodeId(9)), None);
            assert_eq!(scene.balancers.used(APP).len(), left, "fail open: {fail_open}");
        }
    }

    #[test]
    fn a_balancer_that_fails_open_uses_an_unhealthy_target_only_once_it_is_registered() {
        let mut scene = Scene::failing(ExternalPolicy::Local, 1, true);
        scene.apply(&Change::Endpoints { app: APP, pods: vec![(PodId(0), Endpoint::Absent)] });
        scene.program(NodeId(0));
        let node = scene.add_node();
        scene.balancers.step(BalancerEvent::SyncsNodes, &mut scene.fake.ctx());
        assert_eq!(scene.used_from(node), Some(60.0));
    }

    #[test]
    fn checks_that_pass_early_do_not_shorten_a_registration() {
        let mut scene = Scene::new(ExternalPolicy::Cluster, 1);
        let node = scene.add_node();
        scene.balancers.step(BalancerEvent::SyncsNodes, &mut scene.fake.ctx());
        scene.fake.now = Time::ZERO + Span::secs(3);
        scene.program(node);
        assert_eq!(scene.used_from(node), Some(60.0));
    }
}
