//! The flags of Kubernetes' components: arguments of static pods, k3s and RKE2, kubeadm `extraArgs` and kOps fields.

use crate::base::Collect;
use crate::import::cluster::Cluster;
use crate::import::output::tables::UnsupportedField;
use crate::import::syntax::tree::{Location, YamlRef};
use crate::world::spec::controller_limits::MAX_CONTROLLER_LIMIT;

/// The name of the controller manager's container, and its keys in kubeadm and kOps configurations.
const CONTROLLER_MANAGER_ALIASES: [&str; 3] = ["kube-controller-manager", "controllerManager", "kubeControllerManager"];

/// The controller manager's rate and concurrency flags. Their scenario keys have underscores in place of hyphens.
const THROUGHPUT_FLAGS: [&str; 8] = [
    "kube-api-qps",
    "kube-api-burst",
    "concurrent-deployment-syncs",
    "concurrent-statefulset-syncs",
    "concurrent-daemonset-syncs",
    "concurrent-replicaset-syncs",
    "concurrent-job-syncs",
    "concurrent-service-endpoint-syncs",
];

/// Each control-plane flag that takes a duration, with its scenario key and the unit of a plain number.
const CONTROL_PLANE_DURATION_FLAGS: [(&str, &str, &str); 11] = [
    ("node-monitor-grace-period", "control_plane.controllers.node_monitor_grace", ""),
    ("node-monitor-period", "control_plane.controllers.node_monitor_period", ""),
    ("pod-eviction-timeout", "control_plane.controllers.pod_eviction_timeout", ""),
    ("leader-elect-lease-duration", "control_plane.controllers.lease_duration", ""),
    ("leader-elect-renew-deadline", "control_plane.controllers.renew_deadline", ""),
    ("leader-elect-retry-period", "control_plane.controllers.retry_period", ""),
    ("default-unreachable-toleration-seconds", "control_plane.controllers.toleration", "s"),
    ("shutdown-delay-duration", "control_plane.api_server.shutdown_delay", ""),
    ("heartbeat-interval", "etcd.heartbeat", "ms"),
    ("election-timeout", "etcd.election", "ms"),
    ("leader-election-timeout", "etcd.election", ""),
];

/// The block of a kOps component whose fields are flags of that component too.
/// Source: kops `pkg/apis/kops/v1alpha2/componentconfig.go`.
const KOPS_NESTED_BLOCK: &str = "leaderElection";
/// The kOps fields whose flag is simulated or removed, and has another name. Source: the `flag` tags in the same file.
const KOPS_RENAMED_FIELDS: [(&str, &str); 4] = [
    ("leaderElectRenewDeadlineDuration", "leader-elect-renew-deadline"),
    ("networkPluginMTU", "network-plugin-mtu"),
    ("networkPluginName", "network-plugin"),
    ("nonMasqueradeCIDR", "non-masquerade-cidr"),
];
/// A kOps field that is named like a removed flag, but has no `flag` tag.
const KOPS_FIELD_WITHOUT_FLAG: &str = "podInfraContainerImage";
const GATES_FLAG: &str = "feature-gates";

#[derive(Clone, Debug)]
pub(crate) struct Flag {
    /// Without the leading dashes.
    pub(crate) name: String,
    pub(super) value: String,
    pub(crate) location: Location,
}

impl Flag {
    /// A map becomes `KEY=VALUE,KEY=VALUE`.
    fn new(name: &str, value: YamlRef<'_>) -> Flag {
        let pairs = value.map_entries().map(|(key, value)| format!("{key}={}", value.text().unwrap_or_default()));
        let text = value.text().map_or_else(|| pairs.collect_vec().join(","), str::to_owned);
        Flag::of_text(name, &text, value.location())
    }

    /// The components read `_` in a name as `-`. Source: component-base `cli/flag/flags.go`, WordSepNormalizeFunc.
    fn of_text(name: &str, value: &str, location: Location) -> Flag {
        Flag { name: name.replace('_', "-"), value: value.to_owned(), location }
    }

    /// The feature gates that the flag sets. A value is `None` if Go does not read it as a boolean.
    pub(crate) fn gates(&self) -> impl Iterator<Item = (&str, Option<bool>)> {
        let settings = self.value.split(',').filter(|_| self.name == GATES_FLAG);
        settings.filter_map(|setting| {
            let (name, value) = setting.split_once('=')?;
            let is_on = match value.trim() {
                "1" | "t" | "T" | "true" | "True" | "TRUE" => Some(true),
                "0" | "f" | "F" | "false" | "False" | "FALSE" => Some(false),
                _ => None,
            };
            Some((name.trim().trim_start_matches("kube:"), is_on))
        })
    }
}

/// Copies the flags of a control-plane component that the simulator models into the cluster's settings.
pub(super) fn record(cluster: &mut Cluster, component: &str, flags: Vec<Flag>) {
    for Flag { name, value, location } in flags {
        // Read rate limit flags only from the controller manager: kube-scheduler has flags with the same names.
        if CONTROLLER_MANAGER_ALIASES.contains(&component) && THROUGHPUT_FLAGS.contains(&name.as_str()) {
            record_rate_limit_flag(cluster, &name, value.trim(), location);
        } else {
            record_duration_flag(cluster, &name, value.trim(), location);
        }
    }
}

fn record_rate_limit_flag(cluster: &mut Cluster, name: &str, value: &str, location: Location) {
    // Parse as a float, because `--kube-api-qps` may have a fraction.
    match value.parse::<f64>().ok().filter(|number| *number >= 1.0) {
        Some(number) => {
            let key = format!("control_plane.controllers.{}", name.replace('-', "_"));
            cluster.add_cluster_table_key(&key, (number as u64).min(MAX_CONTROLLER_LIMIT), location);
        }
        None => {
            let reason = "only numbers of 1 or more are supported, so the default is simulated".to_owned();
            cluster.unsupported_fields.push(UnsupportedField::new(&format!("--{name}"), reason, location));
        }
    }
}

fn record_duration_flag(cluster: &mut Cluster, name: &str, value: &str, location: Location) {
    let Some((_, key, unit)) = CONTROL_PLANE_DURATION_FLAGS.iter().find(|(flag, ..)| *flag == name) else { return };
    let plain = !value.is_empty() && value.bytes().all(|b| b.is_ascii_digit());
    let written = if plain { format!("{value}{unit}") } else { value.to_owned() };
    let may_be_zero = *key == "control_plane.api_server.shutdown_delay";
    if crate::config::quantity::span(&written).is_ok_and(|span| may_be_zero || !span.is_zero()) {
        cluster.add_cluster_table_key(key, &written, location);
    }
}

/// A container's flags, in the forms `--name=value` and `--name value`.
pub(super) fn of_container(container: YamlRef<'_>) -> Vec<Flag> {
    let words = container.command_and_args().collect_vec();
    let mut flags = Vec::new();
    for (index, word) in words.iter().enumerate() {
        let Some(text) = word.text().and_then(|text| text.strip_prefix("--")) else { continue };
        let next = || words.get(index + 1).and_then(|next| next.text()).unwrap_or_default();
        let (name, value) = text.split_once('=').unwrap_or_else(|| (text, next()));
        flags.push(Flag::of_text(name, value, word.location()));
    }
    flags
}

/// What k3s or RKE2 passes to `component`. `arguments` is a JSON list, with items such as `--kubelet-arg`, `v=2`.
pub(super) fn of_node_args(arguments: YamlRef<'_>, component: &str) -> Vec<Flag> {
    let words: Vec<String> = serde_json::from_str(arguments.text().unwrap_or_default()).unwrap_or_default();
    let option = format!("--{component}-arg");
    let mut flags = Vec::new();
    for (index, word) in words.iter().enumerate() {
        let passed = match word.strip_prefix(&option) {
            Some("") => words.get(index + 1).map(String::as_str),
            rest => rest.and_then(|rest| rest.strip_prefix('=')),
        };
        let Some(passed) = passed else { continue };
        let (name, value) = passed.split_once('=').unwrap_or((passed, ""));
        flags.push(Flag::of_text(name.trim_start_matches('-'), value, arguments.location()));
    }
    flags
}

/// The `featureGates` of a configuration, as a flag.
pub(super) fn of_gates(configuration: Option<YamlRef<'_>>) -> Vec<Flag> {
    let gates = configuration.and_then(|it| it.field("featureGates"));
    Vec::from_iter(gates.map(|gates| Flag::new(GATES_FLAG, gates)))
}

pub(super) fn of_extra_args(component: Option<YamlRef<'_>>) -> Vec<Flag> {
    of_arguments(component.and_then(|it| it.field("extraArgs")))
}

/// kubeadm's arguments: a map, or from v1beta4 a list of names and values.
pub(super) fn of_arguments(arguments: Option<YamlRef<'_>>) -> Vec<Flag> {
    let Some(arguments) = arguments else { return Vec::new() };
    let listed = arguments.list_items().filter_map(|pair| {
        Some(Flag { location: pair.location(), ..Flag::new(pair.text_at("name")?, pair.field("value")?) })
    });
    arguments.map_entries().map(|(name, value)| Flag::new(name, value)).chain(listed).collect_vec()
}

/// A component's kOps fields, which are its flags in camel case.
pub(super) fn of_kops_fields(fields: Option<YamlRef<'_>>) -> Vec<Flag> {
    let nested = fields.and_then(|it| it.field(KOPS_NESTED_BLOCK));
    let entries = fields.into_iter().chain(nested).flat_map(YamlRef::map_entries);
    let stated = entries
        .filter(|(name, value)| ![KOPS_NESTED_BLOCK, KOPS_FIELD_WITHOUT_FLAG].contains(name) && !value.node.is_null());
    stated.map(|(name, value)| Flag::new(&kops_flag_name(name), value)).collect_vec()
}

fn kops_flag_name(field: &str) -> String {
    let renamed = KOPS_RENAMED_FIELDS.iter().find(|(name, _)| *name == field);
    renamed.map_or_else(|| to_kebab_case(field), |(_, flag)| (*flag).to_owned())
}

fn to_kebab_case(name: &str) -> String {
    let mut kebab = String::new();
    for c in name.replace("API", "Api").replace("QPS", "Qps").chars() {
        if c.is_ascii_uppercase() {
            kebab.push('-');
        }
        kebab.push(c.to_ascii_lowercase());
    }
    kebab
}
