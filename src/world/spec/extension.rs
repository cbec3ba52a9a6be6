//! The part of a resolved scenario that [`Spec`](super::Spec) cannot hold, because its fields are all public and a new
//! one would break programs. New scenario data goes here.

use super::{
    ClusterLayout, Container, ControllerLimits, CountedWorkloads, Lameduck, NetworkSpec, OperatorManagedAppsSpec,
    PlaneExtension, PodSpec, PoolPace, Process, Spec,
};
use crate::base::{IdVec, Ratio, Span, VecMap};
use crate::world::ids::{AppId, PoolId};

/// From this many nodes on, a run follows only some of the kube-proxies and load balancer targets. An estimate of the
/// size at which that saves time.
const LARGE_CLUSTER_NODES: u64 = 50;

#[derive(Clone, Debug, Default)]
pub(crate) struct SpecExtension {
    pub(crate) layout: ClusterLayout,
    pub(crate) plane: PlaneExtension,
    pub(crate) controller_limits: ControllerLimits,
    pub(crate) counted: CountedWorkloads,
    pub(crate) operators: OperatorManagedAppsSpec,
    pub(crate) network: NetworkSpec,
    pub(crate) revisions: super::Revisions,
    /// The share of requests that pods on nodes with the new image fail.
    pub(crate) new_node_errors: Ratio,
    /// Whether the upgrade tool works only at certain hours.
    pub(crate) has_window: bool,
    /// The names of PodDisruptionBudgets in the cluster, by their different names in the scenario. Only for messages.
    pub(crate) pdb_names: VecMap<String, String>,
    /// Empty if a program built the `Spec` itself, so read it through [`SpecExtension::app`].
    pub(crate) apps: IdVec<AppId, AppExtension>,
}

impl SpecExtension {
    pub(crate) fn is_large(&self, spec: &Spec) -> bool {
        let pools = spec.pools.entries().filter(|(id, _)| !spec.is_scaffolding(Some(*id)));
        let nodes: u64 = pools.map(|(_, pool)| u64::from(pool.count)).sum();
        nodes >= LARGE_CLUSTER_NODES && !self.network.follows_every_node
    }

    pub(crate) fn app(&self, app: AppId) -> &AppExtension {
        static PLAIN: AppExtension = AppExtension::PLAIN;
        self.apps.get(app).unwrap_or(&PLAIN)
    }

    /// What the scenario states about a node pool's pace. `None` is the control plane, for which it states nothing.
    pub(crate) fn pace(&self, pool: Option<PoolId>) -> PoolPace {
        pool.and_then(|pool| self.layout.paces.get(pool)).copied().unwrap_or_default()
    }

    /// An upper bound on the time that containers other than the application add to any pod's start.
    pub(crate) fn longest_container_start(&self) -> Span {
        let longest = |process: Process| super::slowest(&process.start_up);
        let of_app = |app: &AppExtension| app.containers.iter().filter_map(|it| it.process).map(longest).sum();
        self.apps.iter().map(of_app).max().unwrap_or_default()
    }

    /// The names of the Jobs with a `task_time`.
    pub(crate) fn timed_jobs<'a>(&'a self, spec: &'a Spec) -> impl Iterator<Item = &'a str> {
        let pods = spec.apps.ids().map(|app| self.pod(spec, app));
        pods.filter(|pod| pod.completes()).map(|pod| pod.app.name.as_str())
    }

    /// Zero if no workload has a `task_time`.
    pub(crate) fn longest_task(&self) -> Span {
        self.apps.iter().filter_map(|app| app.task_time).max().unwrap_or_default()
    }

    /// Whether the workload's volumes can be attached to any node of one zone.
    pub(crate) fn has_zonal_volume(&self, spec: &Spec, app: AppId) -> bool {
        spec.apps[app].volume.is_some_and(|volume| !volume.on_node) && !self.app(app).has_regional_volume
    }

    pub(crate) fn pod<'a>(&'a self, spec: &'a Spec, app: AppId) -> PodSpec<'a> {
        PodSpec { app: &spec.apps[app], ext: self.app(app) }
    }
}

/// The settings of a workload that [`AppSpec`](super::AppSpec) cannot hold.
#[derive(Clone, Debug)]
pub(crate) struct AppExtension {
    pub(crate) lameduck: Option<Lameduck>,
    /// See [`Process::shutdown_timeout`].
    pub(crate) shutdown_timeout: Option<Span>,
    /// How long one piece of work takes.
    pub(crate) task_time: Option<Span>,
    /// Whether a bare pod's `restartPolicy` lets it complete.
    pub(crate) runs_once: bool,
    /// Whether the user states `on_sigterm`. A `task_time` overrides an `exit` that is only a default or a guess.
    pub(crate) states_sigterm: bool,
    /// Whether this is an ingress controller whose readiness probe passes before its first endpoint sync.
    pub(crate) ready_early: bool,
    /// Whether an ingress controller that has got SIGTERM never answers a connection that has sent no request yet.
    pub(crate) ignores_spare: bool,
    /// Whether an ingress controller also retries an idempotent request that it has already sent.
    pub(crate) resends: bool,
    /// Sorted by name. Includes the application, unless the list is empty.
    pub(crate) containers: Vec<Container>,
    /// The Service's `publishNotReadyAddresses`.
    pub(crate) publishes_unready: bool,
    /// Whether the Service has `internalTrafficPolicy: Local`.
    pub(crate) is_node_local: bool,
    /// The other workloads whose pods the Service selects, sorted.
    pub(crate) also_selects: Vec<AppId>,
    /// The other workloads whose Services select this one's pods, sorted.
    pub(crate) selected_by: Vec<AppId>,
    /// Whether the pods' volumes can be attached in any zone.
    pub(crate) has_regional_volume: bool,
    /// The Jobs and CronJobs whose finished pods the workload's PodDisruptionBudget selects too.
    pub(crate) pdb_jobs: Vec<String>,
}

impl AppExtension {
    pub(crate) const PLAIN: AppExtension = AppExtension {
        lameduck: None,
        shutdown_timeout: None,
        task_time: None,
        runs_once: false,
        states_sigterm: false,
        ready_early: false,
        ignores_spare: false,
        resends: true,
        containers: Vec::new(),
        publishes_unready: false,
        is_node_local: false,
        also_selects: Vec::new(),
        selected_by: Vec::new(),
        has_regional_volume: false,
        pdb_jobs: Vec::new(),
    };

    /// How long the process keeps serving after SIGTERM before it begins to shut down.
    pub(crate) fn lameduck_duration(&self) -> Span {
        self.lameduck.map_or(Span::ZERO, |lameduck| lameduck.duration)
    }

    /// Whether the readiness probe fails from SIGTERM on, while the process still serves.
    pub(crate) fn is_unready_in_lameduck(&self) -> bool {
        self.lameduck.is_some_and(|lameduck| lameduck.fails_readiness)
    }
}
