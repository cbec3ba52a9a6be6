//! Simulated kubelets, one per node.
//!
//! `start` starts a pod (pod worker, sandbox, image, container), and `probing` and `status` monitor it. `restart`
//! handles container exits, while `stop` and `reclaim` handle pod deletion. `lifecycle` covers the lifecycle of the
//! kubelet process: boot, restart and power loss.
//!
//! Periodic loops are not simulated tick by tick. When state changes, the next PLEG (pod lifecycle event generator)
//! relist, probe or status sync is computed from its phase and period.

mod cni;
mod containers;
mod crash_loop;
pub(crate) mod faults;
pub(crate) mod lifecycle;
mod needs;
mod probes;
mod probing;
mod pulls;
mod reclaim;
mod registration;
mod renewals;
mod restart;
mod runtime;
mod shutdown;
mod start;
mod status;
mod stop;
mod tasks;
#[cfg(test)]
mod tests;
mod worker;
mod workers;

use crate::base::vec_growth::push_grow_slowly;
use crate::base::{Id, IdVec, Name, Span, Time};
use crate::engine::dist::Dist;
use crate::world::ids::{AppId, ClientId, NodeId, PodId, PoolId};
use crate::world::messages::effects::{ApiResult, Ctx, Notice};
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::spec::needs::NeedStep;
use crate::world::store::ModifiedObject;
use crate::world::store::history::Revision;
use crate::world::store::objects::{Phase, PodObject};
use faults::{CrashTarget, Registry};
use lifecycle::Kubelet;
use worker::{PodWorker, PodWorkerStage};
use workers::PodWorkers;

/// A notification from a kubelet to other simulated components about its pods or its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KubeletNotice {
    /// The pod sandbox was created, so the pod has an IP address. Nothing listens on it yet.
    SandboxReady(PodId),
    /// The container process was started. Its workload's startup time determines when it begins to listen.
    ContainerStarted(PodId),
    /// The container process received SIGTERM. Its workload's settings determine how it reacts and when it exits.
    Sigterm(PodId),
    /// The container process was killed, by the kubelet or by an injected fault.
    Sigkill(PodId),
    /// The pod sandbox was removed, so packets to the pod's IP address get no response.
    SandboxRemoved(PodId),
    /// The kubelet started (`true`) or stopped (`false`) renewing its node Lease.
    Heartbeat(NodeId, bool),
    /// Graceful node shutdown is complete: no pod delays the shutdown of this node any longer.
    Emptied(NodeId),
    /// The kubelet restarts the node's static pods, because its new version computes container hashes differently.
    RestartsStaticPods(NodeId),
    /// The node's container runtime is busy until the given time, which slows an etcd member on the same disk.
    RuntimeWorks(NodeId, Time),
    /// A container runtime uses CPU to start or stop pods until the given time. Sent only if all nodes share one
    /// machine's CPUs, in which case that work slows the workloads' requests on every node.
    ProcessorsWork(Time),
}

/// A scheduled event that a kubelet handles. At most 12 bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KubeletEvent {
    /// The API server's response to a request from this kubelet.
    Answer {
        /// The node whose kubelet sent the request.
        node: NodeId,
        /// Identifies the request: a pod id, `REGISTRATION_TAG` or `NODE_STATUS_TAG`.
        token: u32,
        /// The result of the kubelet's API request: success, or the API error.
        result: ApiResult,
    },
    /// The kubelet process finishes starting and becomes active.
    Begins {
        /// The kubelet's node.
        node: NodeId,
        /// Identifies the kubelet process. The event is ignored if that process has since ended.
        incarnation: u32,
    },
    /// The kubelet retries registering its Node.
    Registers {
        /// The node to register.
        node: NodeId,
        /// Identifies the kubelet process. The event is ignored if that process has since ended.
        incarnation: u32,
    },
    /// The container runtime and network are ready, so the node can report Ready.
    Joins {
        /// The node that is joining the cluster.
        node: NodeId,
        /// Identifies the kubelet process. The event is ignored if that process has since ended.
        incarnation: u32,
    },
    /// A node Lease renewal is due. Used only when renewals are simulated as individual API writes.
    Renews {
        /// The node whose Lease is renewed.
        node: NodeId,
        /// The event is ignored if the node's Lease renewals have been stopped or restarted since it was scheduled.
        generation: u32,
    },
    /// The status manager's periodic sync. Scheduled only when it has pending work.
    StatusTick {
        /// The kubelet's node.
        node: NodeId,
        /// Identifies the kubelet process. The event is ignored if that process has since ended.
        incarnation: u32,
    },
    /// A pod worker finishes its current step of pod startup or termination, such as creating the sandbox.
    Worker {
        /// The pod that the worker manages.
        pod: PodId,
        /// The pod worker's count of stage changes when the event was scheduled. The event is ignored if it has
        /// changed.
        generation: u32,
    },
    /// A PLEG relist detects that the state of this pod's container has changed.
    Relisted {
        /// The pod whose container changed state.
        pod: PodId,
        /// Identifies the kubelet process. The event is ignored if that process has since ended.
        incarnation: u32,
    },
    /// The readiness or startup probe reaches its success or failure threshold.
    Readiness {
        /// The probed pod.
        pod: PodId,
        /// Identifies the pod's probe schedule. The event is ignored if its probes have since been rescheduled or
        /// cancelled.
        generation: u32,
    },
    /// The task of this pod is due to end.
    TaskEnds(PodId),
    /// A container crashes because of an injected fault.
    Dies {
        /// The pod whose container crashes.
        pod: PodId,
        /// The container's restart count when the crash was scheduled. The event is ignored if the count has changed.
        restarts: u16,
    },
    /// The liveness probe reaches its failure threshold.
    Liveness {
        /// The probed pod.
        pod: PodId,
        /// Identifies the pod's probe schedule. The event is ignored if its probes have since been rescheduled or
        /// cancelled.
        generation: u32,
    },
}

/// The state of every kubelet in the cluster, including their pod workers.
#[derive(Clone, Debug)]
pub(crate) struct Kubelets {
    nodes: IdVec<NodeId, Kubelet>,
    workers: PodWorkers,
    /// Whether all nodes share one machine's CPUs, so that starting or stopping pods on one node slows requests on all.
    /// True if any workload specifies its request latency under such contention (`AppSpec::latency_busy`).
    models_cpu_contention: bool,
    /// Whether the CNI plugin is simulated as a workload with a pod on each node.
    has_cni_pods: bool,
    registry: Registry,
    missing_images: Vec<AppId>,
    /// Active crash faults: the targeted containers, and how long after starting they crash.
    crash_faults: Vec<(CrashTarget, Span)>,
    /// When the last container of each terminating pod with several containers exits.
    last_exits: std::collections::BTreeMap<PodId, Time>,
    tasks: std::collections::BTreeMap<PodId, tasks::Task>,
    /// The pods that wait for another workload, each with its step and the generation of its worker.
    suspended: std::collections::BTreeMap<PodId, (NeedStep, u32)>,
}

impl Kubelets {
    /// Creates an empty set of kubelets with a healthy image registry.
    pub(crate) fn new() -> Kubelets {
        Kubelets {
            nodes: IdVec::new(),
            workers: PodWorkers::default(),
            models_cpu_contention: false,
            has_cni_pods: false,
            registry: Registry::Slower(1),
            missing_images: Vec::new(),
            crash_faults: Vec::new(),
            last_exits: std::collections::BTreeMap::new(),
            tasks: std::collections::BTreeMap::new(),
            suspended: std::collections::BTreeMap::new(),
        }
    }

    /// Adds a node whose kubelet is not running yet. Nodes must be added in id order.
    ///
    /// `name` is the machine's stable identity, which seeds its random samples. `client` is the kubelet's API client.
    /// `pool` is the node pool, or `None` for a control-plane node.
    pub(crate) fn add(&mut self, node: NodeId, name: Name, client: ClientId, pool: Option<PoolId>, ctx: &mut Ctx<'_>) {
        debug_assert_eq!(
            self.nodes.len(),
            node.index(),
            "a node was added to the simulated kubelets out of index order"
        );
        if self.nodes.is_empty() {
            self.models_cpu_contention = ctx.spec.apps.iter().any(|app| app.latency_busy.is_some());
            self.has_cni_pods = ctx.spec.apps.iter().any(|app| app.is_cni);
        }
        self.nodes.push(Kubelet::new(name, client, pool, ctx.spec.control_plane.from));
    }

    /// Sets up a node's steady state at the start of a run: the kubelet is running, the Node is registered and Ready,
    /// and `pods` have been running for a long time. Pods that are still Pending go through normal startup.
    pub(crate) fn begin(&mut self, node: NodeId, pods: &[PodId], ctx: &mut Ctx<'_>) {
        let version = ctx.store.nodes().now(node).version;
        self.nodes[node].init_as_running(version, ctx);
        for pod in pods {
            let object = ctx.store.pods().now(*pod);
            if object.phase == Phase::Pending {
                self.create_pod_worker(node, *pod, &object, ctx);
                continue;
            }
            self.nodes[node].mark_image_cached(object.app);
            push_grow_slowly(&mut self.nodes[node].pods, *pod);
            let mut worker = PodWorker::already_ready(node);
            (worker.last_sent_status, worker.never_ready) = ((object.phase, object.ready), !object.ready);
            self.workers.insert(*pod, worker);
            self.workers.compact_if_idle(*pod, ctx.settings(*pod), ctx.now);
        }
        ctx.notify(Notice::Kubelet(KubeletNotice::Heartbeat(node, true)));
    }

    /// Disables the compact storage of idle pod workers. Tests use this to check that compaction does not change
    /// results.
    #[cfg(test)]
    pub(crate) fn wake_workers(&mut self) {
        self.workers.disable_compaction();
    }

    /// Handles a scheduled kubelet event, ignoring it if it is stale.
    pub(crate) fn step(&mut self, event: KubeletEvent, ctx: &mut Ctx<'_>) {
        match event {
            KubeletEvent::Answer { node, token, result } => self.on_response(node, token, result, ctx),
            KubeletEvent::Begins { node, incarnation } => {
                if self.nodes[node].incarnation == incarnation {
                    self.finish_initialization(node, ctx);
                }
            }
            KubeletEvent::Registers { node, incarnation } => {
                if self.nodes[node].is_initialized_as(incarnation) {
                    self.register_node(node, ctx);
                }
            }
            KubeletEvent::Joins { node, incarnation } => {
                if self.nodes[node].is_initialized_as(incarnation) {
                    self.on_runtime_ready(node, ctx);
                }
            }
            KubeletEvent::Renews { node, generation } => self.renew_lease(node, generation, ctx),
            KubeletEvent::StatusTick { node, incarnation } => {
                if self.nodes[node].is_initialized_as(incarnation) {
                    self.sync_pod_statuses(node, ctx);
                }
            }
            KubeletEvent::Worker { pod, generation } => self.on_stage_finished(pod, generation, ctx),
            KubeletEvent::Relisted { pod, incarnation } => {
                let node = self.workers.get(pod).map(|worker| worker.node);
                if node.is_some_and(|node| self.nodes[node].is_initialized_as(incarnation)) {
                    self.on_pleg_relist(pod, ctx);
                }
            }
            KubeletEvent::Readiness { pod, generation } => {
                if self.workers.get(pod).is_some_and(|worker| worker.probe_generation == generation) {
                    self.on_readiness_threshold(pod, ctx);
                }
            }
            KubeletEvent::TaskEnds(pod) => self.on_task_timer(pod, ctx),
            KubeletEvent::Dies { pod, restarts } => self.on_crash_timer(pod, restarts, ctx),
            KubeletEvent::Liveness { pod, generation } => {
                if self.workers.get(pod).is_some_and(|worker| worker.probe_generation == generation) {
                    self.stop_container_for_restart(pod, ctx);
                }
            }
        }
    }

    /// Processes the watch events that the node's kubelet receives between revisions `from` and `to`.
    pub(crate) fn on_watch_events(&mut self, node: NodeId, from: Revision, to: Revision, ctx: &mut Ctx<'_>) {
        if !self.nodes[node].has_listed_pods() {
            return;
        }
        let store = ctx.store;
        let Some(touched) = store.touched_on(node, from, to) else { return self.relist_from_api(node, to, ctx) };
        for touched in touched {
            match touched {
                ModifiedObject::Pod(pod) => {
                    if let Some(object) = store.pods().at(pod, to).filter(|object| object.node == Some(node)) {
                        self.on_pod_observed(node, pod, &object, ctx);
                    }
                }
                ModifiedObject::Node(other) if other == node => self.on_node_observed(node, to, ctx),
                ModifiedObject::Node(_)
                | ModifiedObject::Endpoint(_)
                | ModifiedObject::Budget(_)
                | ModifiedObject::Set(_)
                | ModifiedObject::Deployment(_)
                | ModifiedObject::Lease(_) => {}
                ModifiedObject::Volume(volume) => self.on_volume_attached(node, volume, ctx),
            }
        }
    }

    /// Relists the node's pods and its Node object at revision `revision`, as when a watch cannot be resumed.
    pub(super) fn relist_from_api(&mut self, node: NodeId, revision: Revision, ctx: &mut Ctx<'_>) {
        if !self.nodes[node].has_listed_pods() {
            return;
        }
        let store = ctx.store;
        let known = &self.nodes[node].pods;
        let common_prefix = known.iter().zip(store.pods_on(node)).take_while(|(known, bound)| known == bound).count();
        let others = store.pods_on(node)[common_prefix..].iter().filter(|pod| !known[common_prefix..].contains(pod));
        let later_changes = store.touched_on(node, revision, store.revision());
        let is_as_listed = |pod: PodId| {
            later_changes.as_ref().is_some_and(|later_changes| !later_changes.contains(&ModifiedObject::Pod(pod)))
        };
        let may_have_changed = |pod: &&PodId| {
            !(self.workers.is_compact(**pod) && store.pods().is_running_and_ready(**pod) && is_as_listed(**pod))
        };
        let changed: Vec<PodId> = known.iter().filter(may_have_changed).chain(others).copied().collect();
        for pod in &changed {
            if let Some(object) = store.pods().at(*pod, revision).filter(|object| object.node == Some(node)) {
                self.on_pod_observed(node, *pod, &object, ctx);
            }
        }
        self.on_node_observed(node, revision, ctx);
    }

    /// Reacts to the observed state of a pod bound to this node: starts it, stops it or reconciles its status.
    fn on_pod_observed(&mut self, node: NodeId, pod: PodId, object: &PodObject, ctx: &mut Ctx<'_>) {
        self.check_observed_pod_status(pod, object, ctx);
        let known = self.workers.contains(pod);
        match (object.gone, object.deleting.is_some(), known) {
            (true, _, true) => self.on_pod_object_removed(pod, ctx),
            (true, _, false) | (false, false, true) => {}
            (false, true, true) => self.on_deletion_observed(pod, object, ctx),
            (false, true, false) => self.discard_terminating_pod(node, pod, object, ctx),
            (false, false, false) => self.create_pod_worker(node, pod, object, ctx),
        }
    }

    /// Moves a pod to its next startup or termination step when the current one ends. Does nothing if `generation`
    /// shows that the event was scheduled for an earlier step.
    fn on_stage_finished(&mut self, pod: PodId, generation: u32, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get(pod).filter(|worker| worker.generation == generation) else { return };
        match worker.stage {
            PodWorkerStage::Waiting { .. } => self.create_sandbox(pod, ctx),
            PodWorkerStage::CreatingSandbox => self.on_sandbox_created(pod, ctx),
            PodWorkerStage::Pulling => self.finish_pull(pod, ctx),
            PodWorkerStage::Starting => self.on_container_started(pod, ctx),
            PodWorkerStage::Exited { at } => self.on_exit_detected(pod, at, ctx),
            PodWorkerStage::Backoff => self.ensure_image(pod, ctx),
            PodWorkerStage::DeletionObserved => self.begin_container_stop(pod, ctx),
            PodWorkerStage::PreStopHook { since } => self.on_pre_stop_finished(pod, since, ctx),
            PodWorkerStage::Stopping { .. } => self.on_grace_period_expired(pod, ctx),
            PodWorkerStage::RemovingSandbox { exit_reported_at } => self.on_sandbox_removed(pod, exit_reported_at, ctx),
            PodWorkerStage::CleaningUp => self.on_resources_reclaimed(pod, ctx),
            PodWorkerStage::Running | PodWorkerStage::Done => {}
        }
    }

    /// Moves the pod worker to `stage` and schedules the end of that stage for `ends_at`.
    fn enter_stage_until(&mut self, pod: PodId, stage: PodWorkerStage, ends_at: Time, ctx: &mut Ctx<'_>) {
        if let Some(worker) = self.workers.get_mut(pod) {
            let (node, generation) = (worker.node, worker.enter_stage(stage));
            self.record_stage_load(node, stage, ends_at, ctx);
            ctx.at(ends_at, Event::Kubelet(KubeletEvent::Worker { pod, generation }));
        }
    }

    /// Puts the kubelet's pod worker in `stage`, and schedules its next pod sync after a short random reaction delay.
    fn enter_sync_stage(&mut self, pod: PodId, stage: PodWorkerStage, ctx: &mut Ctx<'_>) {
        self.enter_timed_stage(pod, stage, ctx.spec.timings.pod_worker, Purpose::PodWorker, ctx);
    }

    /// Moves the pod worker to `stage` for a time sampled from `duration` and scaled by the node's slowdown factor.
    fn enter_timed_stage(
        &mut self,
        pod: PodId,
        stage: PodWorkerStage,
        duration: Dist,
        purpose: Purpose,
        ctx: &mut Ctx<'_>,
    ) {
        let Some(duration) = self.sample_duration(pod, duration, purpose, ctx) else { return };
        self.enter_stage_until(pod, stage, ctx.now + duration, ctx);
    }

    #[inline]
    fn sample_duration(&self, pod: PodId, duration: Dist, purpose: Purpose, ctx: &Ctx<'_>) -> Option<Span> {
        let worker = self.workers.get(pod)?;
        let kubelet = &self.nodes[worker.node];
        let mut draw = ctx.draw(purpose, ctx.store.pods().name(pod), kubelet.delay_seed(&worker));
        Some(duration.sample(&mut draw) * u64::from(kubelet.slowdown_factor))
    }
}
