//! A kubelet's own life: its machine boots, it registers its node, it restarts, the machine goes.

use std::collections::VecDeque;

use super::worker::{Stage, Worker};
use super::{KubeletEvent, KubeletNotice, Kubelets};
use crate::base::{IdSet, Name, Span, Time, Version};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{AppId, ClientId, NodeId, PodId, PoolId};
use crate::world::messages::effects::{Ctx, Notice};
use crate::world::messages::event::Event;
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;
use crate::world::spec::MachineSpec;

/// Period of the PLEG's relist. Source: `pkg/kubelet/kubelet.go` plegRelistPeriod.
pub(super) const RELIST: Span = Span::secs(1);
/// Period of the status manager's batch; a node's own status is computed as often.
/// Source: `pkg/kubelet/status/status_manager.go` syncPeriod; nodeStatusUpdateFrequency of the kubelet's configuration.
pub(super) const STATUS_BATCH: Span = Span::secs(10);
/// Period of the collection of dead containers and sandboxes. Source: `pkg/kubelet/kubelet.go` ContainerGCPeriod.
pub(super) const COLLECTION: Span = Span::secs(60);
/// First and longest wait between two attempts to register a node; the wait doubles.
/// Source: `pkg/kubelet/kubelet_node_status.go` registerWithAPIServer.
pub(super) const REGISTER_WAIT: (Span, Span) = (Span::millis(100), Span::secs(7));

/// The kubelet's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Process {
    /// Down: its machine is off, or going.
    Down,
    /// Started, not acting yet.
    Starting,
    /// Acts, but has heard of no pod since its start.
    Acting,
    /// Acts, and has its pods.
    Synced,
}

/// What keeps a kubelet from its work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KubeletFlaw {
    /// Each start of its process fails; systemd tries again without end.
    NeverStarts,
    /// The API refuses it: it never registers its node.
    NeverRegisters,
    /// Its node registers and stays NotReady: no container network.
    NeverReady,
}

/// One kubelet.
#[derive(Clone, Debug)]
pub(super) struct Kubelet {
    /// Lineage of its machine.
    pub(super) name: Name,
    /// Its API client.
    pub(super) client: ClientId,
    pool: Option<PoolId>,
    pub(super) version: Version,
    /// Starts of its process so far.
    pub(super) incarnation: u32,
    /// Counts the times at which its renewals have begun or ended.
    pub(super) renewals: u32,
    process: Process,
    /// When the process began to act; `None`: long before the run.
    since: Option<Time>,
    /// Whether its writes are stored. Taken to be so until told otherwise: a write that fails is tried again anyway.
    pub(super) served: bool,
    pub(super) registered: bool,
    /// The registration's next wait.
    pub(super) register_wait: Span,
    /// Whether an attempt to register is due or under way.
    pub(super) registering: bool,
    pub(super) joined: bool,
    /// Its container runtime is ready.
    pub(super) settled: bool,
    /// The network plugin's configuration is on the disk, where a pod brings it, from that pod's first start on.
    pub(super) configured: bool,
    /// The configuration of the pods' network is on the disk, from the first join on.
    pub(super) network: bool,
    /// Phase of the PLEG's relist.
    relist: Time,
    /// Phase of the status manager's batch.
    batch: Time,
    /// Phase of the collection of dead containers and sandboxes.
    collection: Time,
    /// Whether a status tick is due.
    pub(super) tick_due: bool,
    /// Pods with a worker, in the order they were heard of.
    pub(super) pods: Vec<PodId>,
    /// Pods whose image is being pulled (the first) or waits for its turn.
    pub(super) pulls: VecDeque<PodId>,
    images: IdSet<AppId>,
    /// When its disk was last wiped.
    pub(super) wiped: Option<Time>,
    /// Its machine was told to stop: it takes no pods any more.
    pub(super) leaving: bool,
    /// When a kubelet first ran here that computes hashes of containers as this one does: what is older it restarts.
    hashes_since: Time,
    /// It has not told yet that the master's static pods are older than that.
    rehashes: bool,
    /// The container runtime is at work until then.
    pub(super) works_until: Time,
    pub(super) flaw: Option<KubeletFlaw>,
    /// How many times as long as elsewhere its runtime's work takes.
    pub(super) pace: u32,
}

impl Kubelet {
    pub(super) fn new(name: Name, client: ClientId, pool: Option<PoolId>, version: Version) -> Kubelet {
        Kubelet {
            name,
            client,
            pool,
            version,
            incarnation: 0,
            renewals: 0,
            process: Process::Down,
            since: None,
            served: true,
            registered: false,
            register_wait: REGISTER_WAIT.0,
            registering: false,
            joined: false,
            settled: false,
            configured: false,
            network: false,
            relist: Time::ZERO,
            batch: Time::ZERO,
            collection: Time::ZERO,
            tick_due: false,
            pods: Vec::new(),
            pulls: VecDeque::new(),
            images: IdSet::default(),
            wiped: None,
            leaving: false,
            hashes_since: Time::ZERO,
            rehashes: false,
            works_until: Time::ZERO,
            flaw: None,
            pace: 1,
        }
    }

    /// It has been running for a long time when the run begins.
    pub(super) fn begin_run(&mut self, version: Version, ctx: &Ctx<'_>) {
        self.version = version;
        (self.process, self.registered, self.joined, self.network) = (Process::Synced, true, true, true);
        (self.settled, self.configured) = (true, true);
        self.relist = Time::ZERO + self.phase(0, RELIST, ctx);
        // Kubelets that were started together share the phases of what counts from the process's start.
        let started = if ctx.spec.timings.kubelets_together { Name::new("kubelets") } else { self.name };
        self.batch = Time::ZERO + self.phase_of(started, 1, STATUS_BATCH, ctx);
        self.collection = Time::ZERO + self.phase_of(started, 2, COLLECTION, ctx);
    }
    /// The next process is of this version.
    fn becomes(&mut self, version: Version, now: Time) {
        let hash = |version| Behaviour::of(version).container_hash;
        if hash(self.version) != hash(version) {
            (self.hashes_since, self.rehashes) = (now, true);
        }
        self.version = version;
    }
    /// What its version does. There is a kubelet for each machine that ever was: they do not keep it.
    #[inline(always)]
    pub(super) fn behaviour(&self) -> Behaviour {
        Behaviour::of(self.version)
    }
    /// Whether pods can have a network of their own.
    pub(super) fn has_network(&self) -> bool {
        self.network
    }
    /// Whether its process is this start's and acts.
    pub(super) fn acts(&self, incarnation: u32) -> bool {
        self.incarnation == incarnation && self.is_acting()
    }
    /// Whether its process acts.
    pub(super) fn is_acting(&self) -> bool {
        matches!(self.process, Process::Acting | Process::Synced)
    }
    /// Whether it follows its pods.
    pub(super) fn synced(&self) -> bool {
        self.process == Process::Synced
    }
    /// The next relist of the PLEG.
    pub(super) fn next_relist(&self, now: Time) -> Time {
        now.next_tick(self.relist, RELIST)
    }
    /// The status manager's next batch after now.
    pub(super) fn next_batch(&self, now: Time) -> Time {
        (now + Span::nanos(1)).next_tick(self.batch, STATUS_BATCH)
    }
    /// The next collection of dead containers and sandboxes.
    pub(super) fn next_collection(&self, now: Time) -> Time {
        now.next_tick(self.collection, COLLECTION)
    }
    /// Whether the process is younger than `age` at `then`.
    pub(super) fn younger_than(&self, age: Span, then: Time) -> bool {
        self.since.is_some_and(|since| then.since(since) < age)
    }
    /// Whether an app's image is on the node.
    pub(super) fn has_image(&self, app: AppId) -> bool {
        self.images.contains(app)
    }
    /// An app's image stays on the node.
    pub(super) fn remember_image(&mut self, app: AppId) {
        self.images.set(app, true);
    }
    /// Tells one container's draws from another's of the same pod.
    pub(super) fn ordinal(&self, worker: &Worker) -> u64 {
        u64::from(self.incarnation) << 32 | u64::from(worker.restarts) << 1 | u64::from(worker.ends())
    }

    fn phase(&self, which: u64, period: Span, ctx: &Ctx<'_>) -> Span {
        self.phase_of(self.name, which, period, ctx)
    }
    fn phase_of(&self, name: Name, which: u64, period: Span, ctx: &Ctx<'_>) -> Span {
        ctx.draw(Purpose::Phase, name.part(which), u64::from(self.incarnation)).span_below(period)
    }
    /// A start of the process after `wait`.
    fn start(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        self.incarnation += 1;
        self.leaving = false;
        (self.process, self.tick_due, self.registering) = (Process::Starting, false, false);
        self.pulls.clear();
        if self.flaw == Some(KubeletFlaw::NeverStarts) {
            self.process = Process::Down;
            return;
        }
        let name = self.name.part(2);
        let wait = ctx.spec.timings.kubelet_start;
        let wait = wait.sample(&mut ctx.draw(Purpose::ProcessStart, name, u64::from(self.incarnation)));
        ctx.after(wait, Event::Kubelet(KubeletEvent::Begins { node, incarnation: self.incarnation }));
    }
    /// How its machine starts and stops.
    pub(super) fn machine<'a>(&self, ctx: &Ctx<'a>) -> &'a MachineSpec {
        match self.pool {
            Some(pool) => &ctx.spec.pools[pool].machine,
            None => &ctx.spec.control_plane.machine,
        }
    }
}

impl Kubelets {
    /// The machine has booted: the kubelet starts, registers its node, and makes it Ready.
    pub fn machine_up(&mut self, node: NodeId, version: Version, ctx: &mut Ctx<'_>) {
        let kubelet = &mut self.nodes[node];
        kubelet.becomes(version, ctx.now);
        // Nothing has survived that could be older than the process.
        kubelet.rehashes = false;
        // Whether its writes are stored it will be told once it is connected.
        (kubelet.registered, kubelet.joined, kubelet.served) = (false, false, false);
        kubelet.settled = false;
        kubelet.start(node, ctx);
    }

    /// Something keeps the kubelet from its work from now on, or no longer.
    pub fn set_flaw(&mut self, node: NodeId, flaw: Option<KubeletFlaw>) {
        self.nodes[node].flaw = flaw;
    }

    /// What the runtime of this node begins from now on takes so many times as long.
    pub fn set_pace(&mut self, node: NodeId, factor: u32) {
        self.nodes[node].pace = factor.max(1);
    }

    /// The machine begins to shut down: processes get SIGTERM.
    ///
    /// What still runs gets no hook, and nobody tells the API.
    pub fn machine_stops(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        self.process_ends(node, ctx);
        for pod in self.nodes[node].pods.clone() {
            if self.workers.get(pod).is_some_and(|worker| worker.alive) {
                ctx.note(Fact::PodTerminating { pod });
                ctx.notify(Notice::Kubelet(KubeletNotice::Sigterm(pod)));
            }
        }
    }

    /// The machine is off, or lost its power.
    pub fn machine_off(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        self.process_ends(node, ctx);
        self.runtime_ends(node, ctx);
        for pod in std::mem::take(&mut self.nodes[node].pods) {
            if let Some(worker) = self.workers.get(pod) {
                if worker.alive {
                    ctx.notify(Notice::Kubelet(KubeletNotice::Sigkill(pod)));
                }
                if worker.sandbox {
                    ctx.notify(Notice::Kubelet(KubeletNotice::SandboxRemoved(pod)));
                    ctx.note(Fact::PodSilent { pod });
                }
            }
            self.workers.remove(pod);
        }
    }

    /// The process restarts; containers run on.
    pub fn restart(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        if self.nodes[node].process == Process::Down {
            return;
        }
        self.process_ends(node, ctx);
        self.nodes[node].start(node, ctx);
    }

    /// The machine's disk is wiped: no image is left on it, and no local volume.
    pub fn wiped(&mut self, node: NodeId, now: Time) {
        (self.nodes[node].images, self.nodes[node].wiped) = (IdSet::default(), Some(now));
        (self.nodes[node].network, self.nodes[node].configured) = (false, false);
    }

    /// Its Node object is not there any more, and nobody deleted it: it registers when it is restarted.
    pub fn forgotten(&mut self, node: NodeId) {
        (self.nodes[node].registered, self.nodes[node].joined) = (false, false);
    }

    /// The process is stopped where it is; containers run on, unwatched.
    pub fn stops(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        self.process_ends(node, ctx);
    }

    /// Whether the process is stopped, or its machine off.
    pub fn is_down(&self, node: NodeId) -> bool {
        self.nodes[node].process == Process::Down
    }

    /// A stopped process is started at this version; what runs it takes over once its client is connected, of which it
    /// will be told. Containers whose hash it computes otherwise than its predecessor did it restarts.
    pub fn starts(&mut self, node: NodeId, version: Version, ctx: &mut Ctx<'_>) {
        let kubelet = &mut self.nodes[node];
        kubelet.becomes(version, ctx.now);
        kubelet.served = false;
        kubelet.start(node, ctx);
    }

    /// The kubelet is upgraded in place: its process restarts as another version.
    pub fn restart_as(&mut self, node: NodeId, version: Version, ctx: &mut Ctx<'_>) {
        self.nodes[node].becomes(version, ctx.now);
        self.restart(node, ctx);
    }

    /// The kubelet's writes are stored again, or no longer.
    ///
    /// What could not be posted meanwhile is posted with the status manager's next batch.
    pub fn served(&mut self, node: NodeId, served: bool, ctx: &mut Ctx<'_>) {
        let kubelet = &mut self.nodes[node];
        if kubelet.served == served {
            return;
        }
        kubelet.served = served;
        if !kubelet.is_acting() {
            return;
        }
        if kubelet.registered {
            ctx.notify(Notice::Kubelet(KubeletNotice::Pulse(node, served)));
        }
        if served {
            self.expect_no_echo(node);
            self.sync(node, ctx);
            self.tick_later(node, ctx);
        }
    }

    /// The watch that would have brought back what was posted last is over: what is heard from now on is how it stands.
    fn expect_no_echo(&mut self, node: NodeId) {
        for place in 0..self.nodes[node].pods.len() {
            self.expect_no_echo_of(self.nodes[node].pods[place]);
        }
    }

    /// The same of one pod, whose status somebody else has written since.
    pub(crate) fn expect_no_echo_of(&mut self, pod: PodId) {
        if self.workers.get(pod).is_some_and(|worker| !worker.echoed)
            && let Some(worker) = self.workers.get_mut(pod)
        {
            worker.echoed = true;
        }
    }

    /// The process is gone: nothing it had planned happens.
    fn process_ends(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        let kubelet = &mut self.nodes[node];
        if kubelet.process == Process::Down {
            return;
        }
        if kubelet.is_acting() && kubelet.served && kubelet.registered {
            ctx.notify(Notice::Kubelet(KubeletNotice::Pulse(node, false)));
        }
        kubelet.incarnation += 1;
        kubelet.process = Process::Down;
        for pod in &kubelet.pods {
            if let Some(worker) = self.workers.get_mut(*pod) {
                worker.forget_events();
            }
        }
    }

    /// The process acts from now on.
    pub(super) fn process_begins(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        let kubelet = &mut self.nodes[node];
        if kubelet.process != Process::Starting {
            return;
        }
        kubelet.process = Process::Acting;
        kubelet.since = Some(ctx.now);
        kubelet.relist = ctx.now + kubelet.phase(0, RELIST, ctx);
        (kubelet.batch, kubelet.collection) = (ctx.now, ctx.now);
        kubelet.register_wait = REGISTER_WAIT.0;
        let (registered, joined, version) = (kubelet.registered, kubelet.joined, kubelet.version);
        if std::mem::take(&mut kubelet.rehashes) {
            ctx.notify(Notice::Kubelet(KubeletNotice::RestartsStaticPods(node)));
        }
        if registered && kubelet.served {
            ctx.notify(Notice::Kubelet(KubeletNotice::Pulse(node, true)));
        }
        if registered && !joined {
            self.join_later(node, ctx);
        }
        if !registered || ctx.store.nodes().now(node).version != version {
            self.register(node, ctx);
        }
        self.sync(node, ctx);
    }

    /// The first list after the process began: what survived is taken over, then all pods of the node are looked at.
    /// Without the API nothing of that happens, and containers run on unwatched.
    fn sync(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        let kubelet = &mut self.nodes[node];
        if kubelet.process != Process::Acting || !kubelet.served {
            return;
        }
        kubelet.process = Process::Synced;
        for pod in kubelet.pods.clone() {
            self.take_over(pod, ctx);
        }
        let at = ctx.cursor(self.nodes[node].client);
        self.listed(node, at, ctx);
        // What the process before this one failed to post.
        self.tick_later(node, ctx);
    }

    /// A container that survived its kubelet's restart, or a pod caught half-way.
    fn take_over(&mut self, pod: PodId, ctx: &mut Ctx<'_>) {
        let Some(worker) = self.workers.get_mut(pod) else { return };
        let is_changed = worker.started < self.nodes[worker.node].hashes_since;
        worker.added = ctx.now;
        worker.backoffs = 0;
        let (alive, sandbox, ends) = (worker.alive, worker.sandbox, worker.ends());
        match (alive, sandbox, ends) {
            (true, _, true) => self.tell_worker(pod, ctx),
            (true, _, false) => {
                self.run_on(pod, ctx);
                if is_changed {
                    self.stop_to_restart(pod, ctx);
                }
            }
            (false, true, true) => self.remove_sandbox(pod, ctx),
            (false, true, false) => match worker.stage {
                Stage::Pulling | Stage::Backoff => self.get_image(pod, ctx),
                Stage::Starting => self.start_container(pod, ctx),
                Stage::Waiting
                | Stage::Sandbox
                | Stage::Running
                | Stage::Exited
                | Stage::Told
                | Stage::Hook
                | Stage::Stopping
                | Stage::Removing
                | Stage::Reclaiming
                | Stage::Done => {
                    worker.mark = ctx.now;
                    let at = self.nodes[worker.node].next_relist(ctx.now);
                    self.enter_until(pod, Stage::Exited, at, ctx);
                }
            },
            (false, false, true) => self.reclaim(pod, ctx),
            (false, false, false) => {
                self.enter_for(pod, Stage::Waiting, ctx.spec.timings.pod_worker, Purpose::PodWorker, ctx)
            }
        }
    }
}
