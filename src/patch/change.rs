//! Translates a new value for a scenario key into the change that it means for Kubernetes objects.

use super::yaml::Yaml;
use crate::base::Collect;
use crate::config::quantity::span;
use crate::config::{Key, Table, Value};
use crate::import::apps::network::balancers::HEALTH_CHECK_SETTING_KEYS;

/// A request to change one setting of an imported scenario, for which a Kubernetes patch should be planned.
#[derive(Clone, Debug)]
pub(crate) struct SettingChangeRequest {
    /// The dotted scenario key to change, such as `app.web.pre_stop`.
    pub(crate) path: String,
    pub(crate) value: Value,
}

impl SettingChangeRequest {
    /// The workload's name and the change, if it sets a replica count.
    pub(super) fn count(&self) -> Option<(&str, WorkloadChange)> {
        let (name, key) = self.path.strip_prefix("app.")?.split_once('.')?;
        let change = WorkloadChange::from_setting(key, &self.value)?;
        change.is_count().then_some((name, change))
    }
}

/// A change of a workload. Durations are in seconds. Changes are planned in the order of the variants, so that one
/// change can build on another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum WorkloadChange {
    Replicas(u64),
    MaxReplicas(u64),
    Pdb(FieldValues),
    GracePeriod(u64),
    /// A sleep in the named container, or else in the application.
    PreStopSleep(Option<String>, u64),
    CoreDnsLameduck(u64),
    /// Changes the preStop handler type (`sleep` or `exec`). The cluster's Kubernetes version decides which one is
    /// written.
    PreStopHandlerType,
    /// Adds a readiness probe, or sets these timing fields on the existing one.
    ReadinessProbe(FieldValues),
    /// Adds a readiness probe to the named container, or else to the application, unless it has one.
    ContainerProbe(Option<String>),
    /// Adds a startup probe, or sets these timing fields on the existing one.
    StartupProbe(FieldValues),
    Spread(SpreadTopology),
    HostAntiAffinity,
    /// Sets fields of the workload's topology spread constraints.
    SpreadField(FieldValues),
    NativeSidecar,
    SidecarDrain(u64),
    RemoveDoNotDisrupt,
    /// Sets a field of the workload's Services to its default: the field, and the value as YAML.
    ServiceDefault(&'static str, &'static str),
    Balancer(BalancerChange),
}

/// Fields of a Kubernetes object with their new values.
pub(super) type FieldValues = Vec<(&'static str, NumberOrText)>;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum NumberOrText {
    Number(u64),
    Text(String),
}

impl NumberOrText {
    fn from_toml(value: &Value) -> Option<Self> {
        value.as_u64().map(Self::Number).or_else(|| Some(Self::Text(value.as_str()?.to_owned())))
    }

    pub(super) fn to_yaml(&self) -> Yaml {
        match self {
            Self::Number(number) => Yaml::from(*number),
            Self::Text(text) => Yaml::from(text.as_str()),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SpreadTopology {
    Hosts,
    Zones,
}

/// A change of a workload's load balancer. Durations are in seconds.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum BalancerChange {
    TrafficPolicy(String),
    DrainingTimeout(u64),
    CloseOnDeregistration(bool),
    KeepUnhealthyConnections,
    ReadinessGate,
    /// Changes a health check setting. `index` is its position in [`HEALTH_CHECK_SETTING_KEYS`].
    HealthCheck {
        index: usize,
        value: u64,
    },
    PodTargets,
}

/// Parses a duration and rounds it up, because Kubernetes fields take whole seconds.
fn duration_to_ceil_seconds(value: &Value) -> Option<u64> {
    Some(span(value.as_str()?).ok()?.as_nanos().div_ceil(1_000_000_000))
}

impl WorkloadChange {
    pub(super) const fn is_count(&self) -> bool {
        matches!(self, Self::Replicas(_) | Self::MaxReplicas(_))
    }

    /// Returns the change that corresponds to setting `key` of an `[app.NAME]` table to `value`.
    pub(super) fn from_setting(key: &str, value: &Value) -> Option<Self> {
        let only = |key: &str| Table::of([(key, value.clone())]);
        let sleep = || duration_to_ceil_seconds(value).filter(|seconds| *seconds > 0);
        Some(match key.split_once('.').unwrap_or((key, "")) {
            ("replicas", "") | ("hpa", "min") => Self::Replicas(value.as_u64()?),
            ("hpa", "max") => Self::MaxReplicas(value.as_u64()?),
            ("pdb", "") => Self::Pdb(pdb_fields_from_toml(value.as_table()?)?),
            ("pdb", key) => Self::Pdb(pdb_fields_from_toml(&only(key))?),
            ("grace", "") => Self::GracePeriod(duration_to_ceil_seconds(value)?),
            ("pre_stop", "") => Self::PreStopSleep(None, sleep()?),
            ("probed", "") if value.as_bool()? => Self::ContainerProbe(None),
            ("container", rest) => match rest.split_once('.')? {
                (name, "pre_stop") => Self::PreStopSleep(Some(name.to_owned()), sleep()?),
                (name, "probed") if value.as_bool()? => Self::ContainerProbe(Some(name.to_owned())),
                _ => return None,
            },
            ("publish_not_ready", "") if !value.as_bool()? => Self::ServiceDefault("publishNotReadyAddresses", "false"),
            ("internal_traffic_policy", "") if value.as_str()? == "Cluster" => {
                Self::ServiceDefault("internalTrafficPolicy", "Cluster")
            }
            ("lameduck", "") => Self::CoreDnsLameduck(sleep()?),
            ("pre_stop_kind", "") => Self::PreStopHandlerType,
            ("readiness", "") => Self::ReadinessProbe(probe_fields_from_toml(value.as_table()?)?),
            ("readiness", key) => Self::ReadinessProbe(probe_fields_from_toml(&only(key))?),
            ("startup", "") => Self::StartupProbe(probe_fields_from_toml(value.as_table()?)?),
            ("spread", "") if value.as_str()? == "hosts" => Self::Spread(SpreadTopology::Hosts),
            ("spread", "") if value.as_str()? == "zones" => Self::Spread(SpreadTopology::Zones),
            ("spread", "") if value.as_str()? == "one-per-host" => Self::HostAntiAffinity,
            ("max_skew", "") => Self::SpreadField(vec![("maxSkew", NumberOrText::from_toml(value)?)]),
            ("node_taints_policy", "") => {
                Self::SpreadField(vec![("nodeTaintsPolicy", NumberOrText::from_toml(value)?)])
            }
            ("sidecar", "native") if value.as_bool()? => Self::NativeSidecar,
            ("sidecar", "pre_stop") => Self::SidecarDrain(duration_to_ceil_seconds(value)?),
            ("do_not_disrupt", "") if !value.as_bool()? => Self::RemoveDoNotDisrupt,
            ("load_balancer", key) => Self::Balancer(BalancerChange::from_setting(key, value)?),
            _ => return None,
        })
    }

    /// The change as an instruction to the owner of the workload.
    pub(super) fn manual_instruction_text(&self) -> String {
        match self {
            Self::Replicas(count) => format!("run at least {count} replicas"),
            Self::MaxReplicas(count) => format!("let the autoscaler scale up to {count} replicas"),
            Self::Pdb(fields) => {
                format!("give the pods a PodDisruptionBudget with {}", format_field_values(fields))
            }
            Self::GracePeriod(seconds) => format!("set terminationGracePeriodSeconds: {seconds}"),
            Self::PreStopSleep(Some(name), seconds) => {
                format!("make the preStop hook of container `{name}` sleep for {seconds} s")
            }
            Self::ContainerProbe(Some(name)) => format!("add a readinessProbe to container `{name}`"),
            Self::ContainerProbe(None) => "add a readinessProbe to the application".to_owned(),
            Self::ServiceDefault(field, value) => format!("set {field}: {value} on its Service"),
            Self::PreStopSleep(None, seconds) => {
                format!("make the preStop hook sleep for {seconds} s before the server stops")
            }
            Self::CoreDnsLameduck(seconds) => {
                format!("set `lameduck {seconds}s` in the `health` block of the Corefile")
            }
            Self::PreStopHandlerType => {
                "use the `sleep` action in the preStop hook (Kubernetes 1.30 or later)".to_owned()
            }
            Self::ReadinessProbe(fields) if fields.is_empty() => "add a readinessProbe to the server".to_owned(),
            Self::ReadinessProbe(fields) => {
                format!("give the server a readinessProbe with {}", format_field_values(fields))
            }
            Self::StartupProbe(fields) => {
                format!("give the server a startupProbe with {}", format_field_values(fields))
            }
            Self::Spread(SpreadTopology::Hosts) => {
                "spread the pods over nodes with topologySpreadConstraints".to_owned()
            }
            Self::Spread(SpreadTopology::Zones) => {
                "spread the pods over zones with topologySpreadConstraints".to_owned()
            }
            Self::HostAntiAffinity => "keep the pods on different nodes with a required podAntiAffinity".to_owned(),
            Self::SpreadField(fields) => {
                format!("set {} in topologySpreadConstraints", format_field_values(fields))
            }
            Self::NativeSidecar => {
                "run the proxy as a native sidecar (in initContainers, with restartPolicy: Always)".to_owned()
            }
            Self::SidecarDrain(seconds) => {
                format!("keep the proxy running for {seconds} s after the pod starts to terminate")
            }
            Self::RemoveDoNotDisrupt => "remove the pod annotation karpenter.sh/do-not-disrupt".to_owned(),
            Self::Balancer(change) => change.manual_instruction_text(),
        }
    }
}

impl BalancerChange {
    fn from_setting(key: &str, value: &Value) -> Option<Self> {
        Some(match key {
            "external_traffic_policy" => Self::TrafficPolicy(value.as_str()?.to_owned()),
            "draining" => Self::DrainingTimeout(duration_to_ceil_seconds(value)?),
            "on_deregistered" => Self::CloseOnDeregistration(value.as_str()? == "cut"),
            "on_down" if value.as_str()? == "keep" => Self::KeepUnhealthyConnections,
            "readiness_gate" if value.as_bool()? => Self::ReadinessGate,
            "to_pods" if value.as_bool()? => Self::PodTargets,
            "preset" if value.as_str()?.ends_with("-ip") => Self::PodTargets,
            _ => Self::HealthCheck {
                index: HEALTH_CHECK_SETTING_KEYS.iter().position(|known| *known == key)?,
                value: value.as_u64().or_else(|| duration_to_ceil_seconds(value))?,
            },
        })
    }

    fn manual_instruction_text(&self) -> String {
        const HEALTH_CHECK_LABELS: [(&str, &str); 4] =
            [("interval", " s"), ("timeout", " s"), ("unhealthy threshold", ""), ("healthy threshold", "")];
        match self {
            Self::TrafficPolicy(policy) => format!("set externalTrafficPolicy: {policy} on its Service"),
            Self::DrainingTimeout(seconds) => {
                format!(
                    "set the connection draining timeout (deregistration delay) of its load balancer to {seconds} s"
                )
            }
            Self::CloseOnDeregistration(cut) => {
                let verb = if *cut { "close" } else { "keep" };
                format!("make its load balancer {verb} connections to deregistered targets")
            }
            Self::KeepUnhealthyConnections => "make its load balancer keep connections to unhealthy targets".to_owned(),
            Self::ReadinessGate => "enable the pod readiness gates of its load balancer".to_owned(),
            Self::HealthCheck { index, value } => {
                let (name, unit) = HEALTH_CHECK_LABELS[*index];
                format!("set the health check {name} of its load balancer to {value}{unit}")
            }
            Self::PodTargets => "make its load balancer send requests to pods (target type `ip`)".to_owned(),
        }
    }
}

fn pdb_fields_from_toml(table: &Table) -> Option<FieldValues> {
    let field = |(key, value): &(Key, Value)| {
        let name = match key.name.as_str() {
            "max_unavailable" => "maxUnavailable",
            "min_available" => "minAvailable",
            "unhealthy_pod_eviction" => "unhealthyPodEvictionPolicy",
            _ => return None,
        };
        Some((name, NumberOrText::from_toml(value)?))
    };
    table.sorted_entries().into_iter().map(field).collect()
}

fn probe_fields_from_toml(table: &Table) -> Option<FieldValues> {
    let field = |(key, value): &(Key, Value)| {
        let name = match key.name.as_str() {
            "initial_delay" => "initialDelaySeconds",
            "period" => "periodSeconds",
            "timeout" => "timeoutSeconds",
            "success_threshold" => "successThreshold",
            "failure_threshold" => "failureThreshold",
            _ => return None,
        };
        Some((name, NumberOrText::Number(value.as_u64().or_else(|| duration_to_ceil_seconds(value))?)))
    };
    table.sorted_entries().into_iter().map(field).collect()
}

fn format_field_values(fields: &FieldValues) -> String {
    let assignment = |(name, value): &(&str, NumberOrText)| match value {
        NumberOrText::Number(number) => format!("{name}: {number}"),
        NumberOrText::Text(text) => format!("{name}: {text}"),
    };
    fields.iter().map(assignment).collect_vec().join(" and ")
}
