//! The resolved scenario, with defaults filled in and values validated. Plain data that a run only reads.

pub(crate) mod app;
pub(crate) mod cluster;
pub(crate) mod containers;
pub(crate) mod controller_limits;
pub(crate) mod counted;
mod focus;
pub(crate) mod layout;
pub(crate) mod needs;
pub(crate) mod network;
pub(crate) mod node_edits;
pub(crate) mod operator_keys;
pub(crate) mod operators;
pub(crate) mod pace;
mod pdbs;
pub(crate) mod plane;
pub(crate) mod pod_rules;
pub(crate) mod probe;
pub(crate) mod revisions;
pub(crate) mod role;
mod services;
pub(crate) mod subnet;
pub(crate) mod traffic;
pub(crate) mod webhook;

use app::{AppSpec, PdbSpec, slowest, upper_bound};
use cluster::{ControlPlaneSpec, PoolSpec, Timings};
use containers::Process;
use controller_limits::ControllerLimits;
use counted::CountedWorkloads;
use layout::ClusterLayout;
use needs::Needs;
use network::NetworkSpec;
use operators::OperatorManagedAppsSpec;
use pace::PoolPace;
use probe::ControlPlaneProbeSpec;
use revisions::Revisions;
use traffic::{ClientGroupSpec, ClientPlacement};
use webhook::WebhookSpec;

use std::sync::Arc;

use crate::base::{IdVec, Ratio, Span, VecMap};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{AppId, GroupId, PoolId, ProbeId, WebhookId};

pub(crate) const MAX_WORKLOADS_PER_SPEC: usize = 25_000;
/// From this many nodes on, a run simulates only some kube-proxies and load balancer targets individually. An estimate
/// of the size at which that saves time.
const LARGE_CLUSTER_NODES: u64 = 50;

/// The configuration of a cluster, its workloads and their clients at the start of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Spec {
    /// The control plane.
    pub control_plane: ControlPlaneSpec,
    /// Node pools, in scenario order. Excludes the control plane.
    pub pools: IdVec<PoolId, PoolSpec>,
    /// Workloads in the scenario's order.
    pub apps: IdVec<AppId, AppSpec>,
    /// PodDisruptionBudgets, each selecting one or more workloads.
    pub budgets: Vec<PdbSpec>,
    /// The client groups (sets of identical clients) of all workloads.
    pub groups: IdVec<GroupId, ClientGroupSpec>,
    /// Synthetic probes of the control plane. Empty by default.
    pub probes: IdVec<ProbeId, ControlPlaneProbeSpec>,
    /// Admission webhooks. Empty by default.
    pub webhooks: IdVec<WebhookId, WebhookSpec>,
    /// The cloud account's instance quota, including self-hosted control-plane nodes. `None` means no limit.
    pub quota: Option<u32>,
    /// Timings of networks, disks and processes that do not depend on the Kubernetes version.
    pub timings: Timings,
    /// Simulated time limit. A run that exceeds it gets the verdict UNDECIDED (neither pass nor fail).
    pub horizon: Span,
    /// How long traffic continues after the upgrade ends.
    pub tail: Span,
    /// As it is at the start. During a run, read [`Store::layout`](crate::world::store::Store::layout).
    pub(crate) layout: Arc<ClusterLayout>,
    pub(crate) controller_limits: ControllerLimits,
    /// The workloads that are declared with `count`.
    pub counted: CountedWorkloads,
    pub(crate) operators: OperatorManagedAppsSpec,
    pub(crate) network: NetworkSpec,
    pub(crate) needs: Needs,
    pub(crate) revisions: Revisions,
    /// The share of requests that pods on nodes with the new image fail.
    pub(crate) new_node_errors: Ratio,
    /// Whether the upgrade tool works only at certain hours.
    pub(crate) has_window: bool,
    /// The names of PodDisruptionBudgets in the cluster, by their different names in the scenario. Only for messages.
    pub(crate) pdb_names: VecMap<String, String>,
}

impl Spec {
    pub(crate) fn layout_mut(&mut self) -> &mut ClusterLayout {
        Arc::make_mut(&mut self.layout)
    }
    pub(crate) fn is_large(&self) -> bool {
        let pools = self.pools.entries().filter(|(id, _)| !self.is_scaffolding(Some(*id)));
        let nodes: u64 = pools.map(|(_, pool)| u64::from(pool.count)).sum();
        nodes >= LARGE_CLUSTER_NODES && !self.network.follows_every_node
    }
    /// What the scenario states about a node pool's pace. `None` is the control plane, for which it states nothing.
    pub(crate) fn pace(&self, pool: Option<PoolId>) -> PoolPace {
        pool.map(|pool| self.pools[pool].pace).unwrap_or_default()
    }
    /// An upper bound on the time that containers other than the application add to any pod's start.
    pub(crate) fn longest_container_start(&self) -> Span {
        let longest = |process: Process| slowest(&process.start_up);
        let of_app = |app: &AppSpec| app.containers.iter().filter_map(|it| it.process).map(longest).sum();
        self.apps.iter().map(of_app).max().unwrap_or_default()
    }
    /// The names of the Jobs with a `task_time`.
    pub(crate) fn timed_jobs(&self) -> impl Iterator<Item = &str> {
        self.apps.iter().filter(|app| app.completes()).map(|app| app.name.as_str())
    }
    /// Zero if no workload has a `task_time`.
    pub(crate) fn longest_task(&self) -> Span {
        self.apps.iter().filter_map(|app| app.task_time).max().unwrap_or_default()
    }
    /// Whether a webhook can reject node lease renewals. If so, each renewal is simulated as a separate API write.
    pub fn asks_about_leases(&self) -> bool {
        self.may_refuse("UPDATE", "leases")
    }
    /// The longest time from an endpoint write until a running, connected kube-proxy has programmed it. The write can
    /// just miss one sync, wait for the rate limiter, and take another sync.
    pub(crate) fn longest_propagation(&self) -> Span {
        let timings = &self.timings;
        let gap = timings.proxy_min_sync.unwrap_or(Behaviour::of(self.control_plane.to).proxy_min_sync);
        upper_bound(&timings.watch) + upper_bound(&timings.proxy_sync) * 2 + gap
    }
    /// Whether a webhook with `failurePolicy: Fail` matches this operation on this resource.
    pub fn may_refuse(&self, operation: &str, resource: &str) -> bool {
        let matches = |webhook: &WebhookSpec| webhook.rules.iter().any(|rule| rule.matches(operation, resource));
        self.webhooks.iter().any(|webhook| webhook.fails && matches(webhook))
    }
    /// Whether the pool's nodes only send the simulated requests. Failing them would hide losses instead of causing
    /// any.
    pub(crate) fn only_hosts_clients(&self, pool: PoolId) -> bool {
        if self.pools[pool].runs_apps || self.pools[pool].upgrade {
            return false;
        }
        let has_pods = self.apps.iter().any(|app| !app.is_daemon() && self.suits(app, Some(pool)));
        let has_clients = self.groups.iter().any(|group| group.place == ClientPlacement::Pool(pool));
        has_clients && !has_pods
    }
    /// Whether a node group is not the user's: it only sends simulated requests, or is a provider's control plane.
    pub(crate) fn is_scaffolding(&self, pool: Option<PoolId>) -> bool {
        pool.map_or(self.control_plane.managed, |pool| self.only_hosts_clients(pool))
    }
    /// Whether a workload's pods may run in `pool` (`None` is the control plane).
    pub fn suits(&self, app: &AppSpec, pool: Option<PoolId>) -> bool {
        app.suits(pool, pool.map_or(self.control_plane.schedulable, |pool| self.pools[pool].runs_apps))
    }
}
