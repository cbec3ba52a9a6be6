//! The fixes of one workload.
#![allow(missing_docs, reason = "only the tests see these types from outside, through `internals`")]

use super::setting::{self, TunableSetting};

/// A change of a workload, by what makes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WorkloadChange {
    Manifest(ManifestChange),
    Program(ProgramChange),
}

/// A change that Kubernetes objects can express. Durations are in seconds. A patch plans changes in the order of the
/// variants, so that one can build on another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ManifestChange {
    Replicas(u32),
    MinReplicas(u32),
    MaxReplicas(u32),
    Pdb(PdbChange),
    GracePeriod(u64),
    /// A grace period in which a task can finish.
    TaskGracePeriod(u64),
    /// A sleep in the named container, or else in the application.
    PreStopSleep(Option<String>, u64),
    CoreDnsLameduck(u64),
    /// Adds a readiness probe, perhaps with an initial delay.
    ReadinessProbe(Option<u64>),
    ReadinessThreshold(u64),
    ReadinessDelay(u64),
    ReadinessPeriod(u64),
    /// Adds a readiness probe to the named container, or else to the application, unless it has one.
    ContainerProbe(Option<String>),
    StartupProbe {
        period: u64,
        failures: u64,
    },
    Spread(SpreadTopology),
    HostAntiAffinity,
    /// Sets `nodeTaintsPolicy: Honor`.
    HonorTaints,
    NativeSidecar,
    SidecarDrain(u64),
    /// Sets `internalTrafficPolicy: Cluster`.
    ClusterWideTraffic,
    /// Sets `publishNotReadyAddresses: false`.
    ReadyEndpointsOnly,
    Balancer(BalancerChange),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PdbChange {
    /// `maxUnavailable: 1`.
    OneAtATime,
    /// The same, for a PDB that has `unhealthyPodEvictionPolicy: AlwaysAllow`.
    OneHealthyAtATime,
    /// `minAvailable`, which lets no pod of a Job with this many be evicted.
    KeepAll(u32),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SpreadTopology {
    Hosts,
    Zones,
}

/// A change of a workload's load balancer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BalancerChange {
    /// Sets `externalTrafficPolicy: Cluster`.
    ClusterPolicy,
    LocalPolicy,
    /// In seconds.
    DrainingTimeout(u64),
    KeepUnhealthyConnections,
    ReadinessGate,
    /// Has the new preset.
    PodTargets(&'static str),
}

/// A change of the application, of its clients, or of a product that runs it. Durations are in seconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProgramChange {
    DrainOnSigterm,
    /// Makes MetalLB's speaker wait for the pod network.
    WaitForNetwork,
    DataCopies(u32),
    ClientRetry(u64),
    SwitchoverOnStop,
    /// Has the value of `operator.pdb` with which the operator creates PDBs.
    OperatorPdb(String),
    NoOperatorPdb,
    MoveLastCopy,
}

impl From<ManifestChange> for WorkloadChange {
    fn from(change: ManifestChange) -> WorkloadChange {
        WorkloadChange::Manifest(change)
    }
}

impl From<BalancerChange> for WorkloadChange {
    fn from(change: BalancerChange) -> WorkloadChange {
        ManifestChange::Balancer(change).into()
    }
}

impl From<ProgramChange> for WorkloadChange {
    fn from(change: ProgramChange) -> WorkloadChange {
        WorkloadChange::Program(change)
    }
}

fn seconds(count: u64) -> String {
    format!("\"{count}s\"")
}

fn quoted(word: &str) -> String {
    format!("\"{word}\"")
}

impl WorkloadChange {
    pub(super) fn setting(&self) -> TunableSetting {
        self.assignment().0
    }

    /// The new value of the scenario key, as TOML.
    pub(super) fn value(&self) -> String {
        self.assignment().1
    }

    fn assignment(&self) -> (TunableSetting, String) {
        match self {
            WorkloadChange::Manifest(change) => change.assignment(),
            WorkloadChange::Program(change) => change.assignment(),
        }
    }

    /// The container, unless the change is for the application or the whole pod.
    pub(super) fn container(&self) -> Option<&str> {
        let WorkloadChange::Manifest(ManifestChange::PreStopSleep(name, _) | ManifestChange::ContainerProbe(name)) =
            self
        else {
            return None;
        };
        name.as_deref()
    }
}

impl ManifestChange {
    #[cfg(feature = "cli")]
    pub(crate) const fn is_count(&self) -> bool {
        matches!(self, Self::Replicas(_) | Self::MinReplicas(_) | Self::MaxReplicas(_))
    }

    /// Whether it decides if the pods find a node and may leave one.
    #[cfg(feature = "cli")]
    pub(crate) const fn is_placement(&self) -> bool {
        self.is_count() || matches!(self, Self::Pdb(_) | Self::Spread(_) | Self::HostAntiAffinity)
    }

    fn assignment(&self) -> (TunableSetting, String) {
        match *self {
            Self::Replicas(count) => (setting::REPLICAS_SETTING, count.to_string()),
            Self::MinReplicas(count) => (setting::HPA_MIN_SETTING, count.to_string()),
            Self::MaxReplicas(count) => (setting::HPA_MAX_SETTING, count.to_string()),
            Self::Pdb(PdbChange::OneAtATime) => (setting::PDB_SETTING, "{ max_unavailable = 1 }".to_owned()),
            Self::Pdb(PdbChange::OneHealthyAtATime) => {
                (setting::PDB_SETTING, "{ max_unavailable = 1, unhealthy_pod_eviction = \"AlwaysAllow\" }".to_owned())
            }
            Self::Pdb(PdbChange::KeepAll(pods)) => (setting::JOB_PDB_SETTING, format!("{{ min_available = {pods} }}")),
            Self::GracePeriod(time) => (setting::GRACE_PERIOD_SETTING, seconds(time)),
            Self::TaskGracePeriod(time) => (setting::TASK_GRACE_SETTING, seconds(time)),
            Self::PreStopSleep(_, time) => (setting::PRE_STOP_SETTING, seconds(time)),
            Self::CoreDnsLameduck(time) => (setting::COREDNS_LAMEDUCK_SETTING, seconds(time)),
            Self::ReadinessProbe(None) => (setting::READINESS_PROBE_SETTING, "{}".to_owned()),
            Self::ReadinessProbe(Some(delay)) => {
                (setting::READINESS_PROBE_SETTING, format!("{{ initial_delay = {} }}", seconds(delay)))
            }
            Self::ReadinessThreshold(count) => (setting::READINESS_THRESHOLD_SETTING, count.to_string()),
            Self::ReadinessDelay(time) => (setting::READINESS_DELAY_SETTING, seconds(time)),
            Self::ReadinessPeriod(time) => (setting::READINESS_PERIOD_SETTING, seconds(time)),
            Self::ContainerProbe(_) => (setting::PROBED_SETTING, true.to_string()),
            Self::StartupProbe { period, failures } => {
                let probe = format!("{{ period = {}, failure_threshold = {failures} }}", seconds(period));
                (setting::STARTUP_PROBE_SETTING, probe)
            }
            Self::Spread(SpreadTopology::Hosts) => (setting::TOPOLOGY_SPREAD_SETTING, quoted("hosts")),
            Self::Spread(SpreadTopology::Zones) => (setting::TOPOLOGY_SPREAD_SETTING, quoted("zones")),
            Self::HostAntiAffinity => (setting::TOPOLOGY_SPREAD_SETTING, quoted("one-per-host")),
            Self::HonorTaints => (setting::TAINTS_POLICY_SETTING, quoted("Honor")),
            Self::NativeSidecar => (setting::NATIVE_SIDECAR_SETTING, true.to_string()),
            Self::SidecarDrain(time) => (setting::SIDECAR_PRE_STOP_SETTING, seconds(time)),
            Self::ClusterWideTraffic => (setting::INTERNAL_POLICY_SETTING, quoted("Cluster")),
            Self::ReadyEndpointsOnly => (setting::PUBLISH_UNREADY_SETTING, false.to_string()),
            Self::Balancer(change) => change.assignment(),
        }
    }
}

impl BalancerChange {
    fn assignment(self) -> (TunableSetting, String) {
        match self {
            Self::ClusterPolicy => (setting::TRAFFIC_POLICY_SETTING, quoted("Cluster")),
            Self::LocalPolicy => (setting::LOCAL_POLICY_SETTING, quoted("Local")),
            Self::DrainingTimeout(time) => (setting::CONNECTION_DRAINING_SETTING, seconds(time)),
            Self::KeepUnhealthyConnections => (setting::UNHEALTHY_CONNECTIONS_SETTING, quoted("keep")),
            Self::ReadinessGate => (setting::READINESS_GATE_SETTING, true.to_string()),
            Self::PodTargets(preset) => (setting::POD_TARGETS_SETTING, quoted(preset)),
        }
    }
}

impl ProgramChange {
    fn assignment(&self) -> (TunableSetting, String) {
        match self {
            Self::DrainOnSigterm => (setting::SIGTERM_HANDLING_SETTING, quoted("drain")),
            Self::WaitForNetwork => (setting::VIP_WAIT_SETTING, true.to_string()),
            Self::DataCopies(count) => (setting::DATA_COPIES_SETTING, count.to_string()),
            Self::ClientRetry(time) => (setting::CLIENT_RETRY_SETTING, seconds(*time)),
            Self::SwitchoverOnStop => (setting::SWITCHOVER_SETTING, quoted("on-stop")),
            Self::OperatorPdb(policy) => (setting::RESTORED_PDB_SETTING, quoted(policy)),
            Self::NoOperatorPdb => (setting::OPERATOR_PDB_SETTING, quoted("none")),
            Self::MoveLastCopy => (setting::LAST_COPY_SETTING, quoted("move")),
        }
    }
}
