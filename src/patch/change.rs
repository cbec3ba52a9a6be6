//! The fields that a change sets, and the change as an instruction.

use super::yaml::Yaml;
use crate::base::Collect;
use crate::search::remedies::workload_change::{BalancerChange, ManifestChange, PdbChange, SpreadTopology};

/// Fields of a Kubernetes object with their new values.
pub(super) type FieldValues = Vec<(&'static str, Yaml)>;

pub(super) fn pdb_fields(change: PdbChange) -> FieldValues {
    let one_at_a_time = ("maxUnavailable", Yaml::Integer(1));
    match change {
        PdbChange::OneAtATime => vec![one_at_a_time],
        PdbChange::OneHealthyAtATime => vec![one_at_a_time, ("unhealthyPodEvictionPolicy", "AlwaysAllow".into())],
        PdbChange::KeepAll(pods) => vec![("minAvailable", Yaml::Integer(pods.into()))],
    }
}

pub(super) fn delay_fields(seconds: Option<u64>) -> FieldValues {
    Vec::from_iter(seconds.map(|seconds| ("initialDelaySeconds", seconds.into())))
}

pub(super) fn threshold_fields(failures: u64) -> FieldValues {
    vec![("failureThreshold", failures.into())]
}

pub(super) fn period_fields(seconds: u64) -> FieldValues {
    vec![("periodSeconds", seconds.into())]
}

pub(super) fn startup_fields(period: u64, failures: u64) -> FieldValues {
    [threshold_fields(failures), period_fields(period)].concat()
}

fn listed(fields: &FieldValues) -> String {
    fields.iter().map(|(name, value)| format!("{name}: {}", value.render_flow())).collect_vec().join(" and ")
}

/// The change as an instruction to the owner of the workload.
pub(super) fn instruction(change: &ManifestChange) -> String {
    use ManifestChange as Change;
    let readiness = |fields| format!("give the server a readinessProbe with {}", listed(&fields));
    match *change {
        Change::Replicas(count) | Change::MinReplicas(count) => format!("run at least {count} replicas"),
        Change::MaxReplicas(count) => format!("let the autoscaler scale up to {count} replicas"),
        Change::Pdb(pdb) => format!("give the pods a PodDisruptionBudget with {}", listed(&pdb_fields(pdb))),
        Change::GracePeriod(seconds) | Change::TaskGracePeriod(seconds) => {
            format!("set terminationGracePeriodSeconds: {seconds}")
        }
        Change::PreStopSleep(Some(ref name), seconds) => {
            format!("make the preStop hook of container `{name}` sleep for {seconds} s")
        }
        Change::PreStopSleep(None, seconds) => {
            format!("make the preStop hook sleep for {seconds} s before the server stops")
        }
        Change::CoreDnsLameduck(seconds) => format!("set `lameduck {seconds}s` in the `health` block of the Corefile"),
        Change::ReadinessProbe(None) => "add a readinessProbe to the server".to_owned(),
        Change::ReadinessProbe(Some(seconds)) | Change::ReadinessDelay(seconds) => {
            readiness(delay_fields(Some(seconds)))
        }
        Change::ReadinessThreshold(failures) => readiness(threshold_fields(failures)),
        Change::ReadinessPeriod(seconds) => readiness(period_fields(seconds)),
        Change::ContainerProbe(Some(ref name)) => format!("add a readinessProbe to container `{name}`"),
        Change::ContainerProbe(None) => "add a readinessProbe to the application".to_owned(),
        Change::StartupProbe { period, failures } => {
            format!("give the server a startupProbe with {}", listed(&startup_fields(period, failures)))
        }
        Change::Spread(SpreadTopology::Hosts) => "spread the pods over nodes with topologySpreadConstraints".to_owned(),
        Change::Spread(SpreadTopology::Zones) => "spread the pods over zones with topologySpreadConstraints".to_owned(),
        Change::HostAntiAffinity => "keep the pods on different nodes with a required podAntiAffinity".to_owned(),
        Change::HonorTaints => "set nodeTaintsPolicy: Honor in topologySpreadConstraints".to_owned(),
        Change::NativeSidecar => {
            "run the proxy as a native sidecar (in initContainers, with restartPolicy: Always)".to_owned()
        }
        Change::SidecarDrain(seconds) => {
            format!("keep the proxy running for {seconds} s after the pod starts to terminate")
        }
        Change::ClusterWideTraffic => "set internalTrafficPolicy: Cluster on its Service".to_owned(),
        Change::ReadyEndpointsOnly => "set publishNotReadyAddresses: false on its Service".to_owned(),
        Change::Balancer(change) => balancer_instruction(change),
    }
}

fn balancer_instruction(change: BalancerChange) -> String {
    match change {
        BalancerChange::ClusterPolicy => "set externalTrafficPolicy: Cluster on its Service".to_owned(),
        BalancerChange::LocalPolicy => "set externalTrafficPolicy: Local on its Service".to_owned(),
        BalancerChange::DrainingTimeout(seconds) => {
            format!("set the connection draining timeout (deregistration delay) of its load balancer to {seconds} s")
        }
        BalancerChange::KeepUnhealthyConnections => {
            "make its load balancer keep connections to unhealthy targets".to_owned()
        }
        BalancerChange::ReadinessGate => "enable the pod readiness gates of its load balancer".to_owned(),
        BalancerChange::PodTargets(_) => "make its load balancer send requests to pods (target type `ip`)".to_owned(),
    }
}
