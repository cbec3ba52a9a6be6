//! Replicated applications and the operators that manage them.
//!
//! [`application`] tracks one application's [`members`] or [`volumes`] and its [`leader`]. This module adds the
//! operators that move a pod after a webhook has intercepted its eviction.
//!
//! Simplification: an operator reacts immediately to a cluster change, as long as some API server can accept its
//! writes. Its own pods, caches and work queues are not simulated.

mod application;
mod leader;
mod members;
mod volumes;

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::base::{Name, Span, Time};
use crate::engine::dist::Dist;
use crate::engine::draws::Draw;
use crate::world::ids::{AppId, PodId, WebhookId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;
use crate::world::spec::layout::PodHealth;
use crate::world::spec::operators::{EvictionHook, EvictionHookResponse, OperatorPdbPolicy, ReplicatedApp};
use crate::world::store::change::ApiError;
use application::ReplicatedAppState;

/// How many members or copies count towards a quorum (`up`), and how many the quorum requires (`needed`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct UpAndRequiredReplicas {
    up: u32,
    needed: u32,
}

impl UpAndRequiredReplicas {
    /// How many more members or copies may fail without losing quorum. Negative if quorum is already lost.
    fn tolerable_failures(self) -> i64 {
        i64::from(self.up) - i64::from(self.needed)
    }
}

/// A deterministic sequence of random samples for one replicated application or operator.
#[derive(Clone, Debug)]
struct RandomSampler {
    stream_name: Name,
    sample_count: u64,
}

impl RandomSampler {
    fn new(subject: &str, owner: &str) -> RandomSampler {
        RandomSampler { stream_name: Name::new(subject).with(Name::new(owner)), sample_count: 0 }
    }

    fn next_rng(&mut self, ctx: &Ctx<'_>) -> Draw {
        self.sample_count += 1;
        ctx.draw(Purpose::Operator, self.stream_name, self.sample_count)
    }

    fn sample_duration(&mut self, dist: &Dist, ctx: &Ctx<'_>) -> Span {
        dist.sample(&mut self.next_rng(ctx))
    }

    fn choose<T: Copy>(&mut self, items: &[T], ctx: &Ctx<'_>) -> Option<T> {
        (!items.is_empty()).then(|| items[self.next_rng(ctx).below(items.len() as u64) as usize])
    }
}

/// Whether the pod's process is running and reachable by its peers, regardless of the pod's status in the API.
fn is_pod_reachable(pod: PodId, ctx: &Ctx<'_>) -> bool {
    ctx.serving.answers(pod)
        && ctx.store.pods().now(pod).node.is_some_and(|node| ctx.net.reaches(node))
        && ctx.store.pod_health(pod) == PodHealth::Ready
}

/// Whether the application's leader, volumes or PodDisruptionBudgets depend on Nodes or on the API.
fn watches_cluster(application: &ReplicatedApp) -> bool {
    application.leader.is_some() || application.node_storage.is_some() || application.pdb != OperatorPdbPolicy::None
}

/// Chooses the pod that leads a replicated application at the start of a run. `None` if the application does not elect
/// a leader or has no Ready pod.
pub(crate) fn initial_leader_pod(application: &ReplicatedApp, ctx: &Ctx<'_>) -> Option<PodId> {
    let wanted = application.leader.as_ref()?.initial_node;
    let pods = application.members.iter().flat_map(|app| ctx.store.pods_of(*app)).copied();
    let ready: Vec<PodId> = pods.filter(|pod| ctx.store.pods().now(*pod).ready).collect();
    let listed = ready.iter().copied().find(|pod| wanted.is_some() && ctx.store.pods().now(*pod).node == wanted);
    listed.or_else(|| RandomSampler::new("initial-leader", &ctx.spec.apps[application.app].name).choose(&ready, ctx))
}

/// The state of all operator-managed replicated applications and eviction webhooks, each in the order in which
/// `ClusterLayout` lists them.
#[derive(Clone, Debug)]
pub(crate) struct Operators {
    pub(crate) applications: Vec<ReplicatedAppState>,
    /// The indices of the applications that a write to another object than their own pods can affect.
    pub(crate) watchers: Arc<[usize]>,
    /// For each eviction webhook, the pods whose eviction it has seen, oldest first.
    intercepted_pods: Vec<Vec<PodId>>,
    /// The pod evictions that admission webhooks have denied, as (webhook, pod).
    pub(crate) denied_evictions: BTreeSet<(WebhookId, PodId)>,
    /// When each operator timer was last set to fire: one per replicated application, then one per eviction webhook.
    timers: Vec<Option<Time>>,
}

impl Operators {
    /// Creates the state of all replicated applications and their operators. Call it once the pods that exist at the
    /// start of the simulation are serving requests.
    pub(crate) fn new(ctx: &mut Ctx<'_>) -> Operators {
        let operators = &ctx.spec.operators;
        let watchers =
            (0..operators.applications.len()).filter(|index| watches_cluster(&operators.applications[*index]));
        Operators {
            watchers: watchers.collect(),
            applications: operators.applications.iter().map(|it| ReplicatedAppState::new(it, ctx)).collect(),
            intercepted_pods: vec![Vec::new(); operators.eviction_hooks.len()],
            denied_evictions: BTreeSet::new(),
            timers: vec![None; operators.applications.len() + operators.eviction_hooks.len()],
        }
    }

    /// Sets a timer for when the replicated application at `application_index` next changes by itself, for example
    /// because a member catches up.
    pub(crate) fn schedule_app_update(&mut self, application_index: usize, ctx: &mut Ctx<'_>) {
        let application = &ctx.spec.operators.applications[application_index];
        if let Some(at) = self.applications[application_index].next_change_at(application, ctx.now) {
            self.set_timer(application_index, at, ctx);
        }
    }

    fn set_timer(&mut self, timer: usize, at: Time, ctx: &mut Ctx<'_>) {
        if self.timers[timer].replace(at) != Some(at) {
            ctx.at(at, Event::Operator { timer: timer as u32 });
        }
    }

    /// Passes the eviction of `pod` to the operators' admission webhooks that intercept it. Skips the webhooks in
    /// `failed`, which the API server could not reach.
    ///
    /// # Errors
    /// The API error with which a webhook denies the eviction.
    pub(crate) fn review_eviction(
        &mut self,
        pod: PodId,
        failed: &[WebhookId],
        ctx: &mut Ctx<'_>,
    ) -> Result<(), ApiError> {
        let (object, mut result) = (ctx.store.pods().now(pod), Ok(()));
        for (index, hook) in ctx.spec.operators.eviction_hooks.iter().enumerate() {
            if object.gone || !hook.workloads.contains(&object.app) || failed.contains(&hook.webhook) {
                continue;
            }
            if !self.intercepted_pods[index].contains(&pod) {
                self.intercepted_pods[index].push(pod);
                self.schedule_reconciliation(index, hook, ctx);
            }
            result = match hook.response {
                EvictionHookResponse::Allow => continue,
                EvictionHookResponse::Deny => Err(ApiError::Webhook),
                EvictionHookResponse::TooManyRequests => Err(ApiError::TooManyRequests),
            };
            self.denied_evictions.insert((hook.webhook, pod));
            ctx.note(Fact::EvictionDenied { pod, webhook: hook.webhook });
        }
        result
    }

    fn schedule_reconciliation(&mut self, hook_index: usize, hook: &EvictionHook, ctx: &mut Ctx<'_>) {
        let Some(period) = hook.reconcile_period else { return };
        let mut sampler = RandomSampler::new("reconciliation", &ctx.spec.webhooks[hook.webhook].name);
        let phase = Time::ZERO + sampler.next_rng(ctx).span_below(period);
        let at = (ctx.now + Span::nanos(1)).next_tick(phase, period);
        self.set_timer(self.applications.len() + hook_index, at, ctx);
    }

    /// Runs one reconciliation of the operator that owns the eviction webhook at `hook_index`. Returns a pod whose
    /// eviction the webhook intercepted and that the operator can now safely delete, if any.
    pub(crate) fn reconcile_evictions(&mut self, hook_index: usize, ctx: &mut Ctx<'_>) -> Option<PodId> {
        self.intercepted_pods[hook_index].retain(|pod| ctx.store.pods().now(*pod).is_live());
        if !self.intercepted_pods[hook_index].is_empty() {
            self.schedule_reconciliation(hook_index, &ctx.spec.operators.eviction_hooks[hook_index], ctx);
        }
        self.intercepted_pods[hook_index].iter().copied().find(|pod| self.operator_may_restart_pod(*pod, ctx))
    }

    /// Whether an operator may delete `pod` now: all other pods of its application are Ready, and the application keeps
    /// its quorum without it.
    fn operator_may_restart_pod(&self, pod: PodId, ctx: &Ctx<'_>) -> bool {
        let (app, operators) = (ctx.store.pods().app(pod), &ctx.spec.operators);
        let are_others_ready = |peers: AppId| {
            let counts = |other: &&PodId| **other == pod || ctx.store.pods().now(**other).is_healthy();
            ctx.store.pods_of(peers).iter().filter(counts).count() >= ctx.spec.apps[peers].replicas as usize
        };
        let Some(index) = operators.application_index.get(&app) else { return are_others_ready(app) };
        let application = &operators.applications[*index];
        application.workloads().all(are_others_ready)
            && self.applications[*index].quorum_holds_without(pod, application, |_| true, ctx)
    }
}
