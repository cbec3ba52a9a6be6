//! `[assumed]`: the values that rollproof guessed because the imported Kubernetes manifests did not give them.
//!
//! Each entry repeats the guessed values and names the workloads, client groups or node pools that have them. An entry
//! stops applying to one of these once the user edits or overrides its value.

use serde_json::{Map, Value as Json, json};

use super::BackgroundActor;
use crate::base::{Collect, VecSet};
use crate::config::printed::printed_value;
use crate::config::{InputLocation, Item, Reader, SettingValues, SourceId, Table, Value};
use crate::scenario::settings::json_schema::closed_object_schema;
use crate::scenario::settings::resolved_toml::ResolvedTomlWriter;
use crate::world::spec::{NetworkSpec, Spec};

pub(crate) const ASSUMED_VALUES_TOML_KEY: &str = "assumed";
/// The key of an `[assumed]` entry that lists the workloads, client groups or node pools that the entry applies to.
const ASSUMPTION_APPLIES_TO_KEY: &str = "of";
/// The key of the `[strategy]` table, and also the name by which `[assumed]` refers to that table.
const STRATEGY_TABLE_KEY: &str = "strategy";

/// The key of the control plane's table, and its name as the subject of an assumption.
const CONTROL_PLANE_KEY: &str = "control_plane";

/// A kind of value that rollproof must guess if the imported Kubernetes manifests do not give it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AssumedValueKind {
    Strategy,
    /// The next five are not written in `[assumed]`, because they depend on the strategy that is finally chosen.
    PoolOrder,
    ExclusionLabel,
    ScaleUp,
    /// That the API load balancer closes its connections to a failed API server.
    ApiBalancer,
    /// That an upgraded control-plane kubelet uses its own API server.
    KubeletTarget,
    NodeCount,
    NodeSize,
    /// That a pool has so few nodes in each zone that they limit how many are upgraded at once.
    ZoneCount,
    LoadBalancer,
    /// That a workload whose manifest has no count has one replica.
    Replicas,
    /// That a PersistentVolumeClaim which is not in the input is ReadWriteOnce.
    Claim,
    PreStop,
    /// That the image contains the `sleep` or shell that a preStop hook runs.
    HookProgram,
    Lameduck,
    NativeSidecar,
    Sigterm,
    StartUp,
    ContainerStart,
    ContainerHook,
    ContainerSigterm,
    Probed,
    Needed,
    KeepAlive,
    Latency,
    /// That a workload without a Service serves requests on a port that it declares.
    ServingPort,
    RequestRate,
    CpuTime,
    /// That the load balancer controller, which is not in the input, always has a leader.
    BalancerController,
    /// That a program which would otherwise ignore SIGTERM has a handler that closes its server.
    SigtermHandler,
    /// That a server announces the close of its keep-alive connections, which only some of its versions do.
    CloseNotice,
    /// That a member of a quorum without a profile is in sync once it is Ready.
    InSync,
    /// That a store whose replication is unknown can do without any of its pods.
    SpareCopies,
    /// That a PodDisruptionBudget of some of the pods limits the evictions of all.
    PartialPdb,
    Replication(AssumedReplicationValueKind),
}

/// A setting of a replicated application that rollproof must guess if the imported manifests do not give it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AssumedReplicationValueKind {
    CatchUpTime,
    SwitchoverTime,
    FailoverTime,
    ClientRetry,
    DataCopies,
}

/// The names of a replication setting, such as the failover time, whose value rollproof had to guess: its id in the
/// `[assumed]` table, its scenario key, and its description in messages.
pub(crate) struct ReplicationSettingMetadata {
    pub(crate) id: &'static str,
    pub(crate) keys: &'static [&'static str; 1],
    /// A noun phrase for messages, such as "the time to replace a lost leader".
    pub(crate) description: &'static str,
}

impl AssumedReplicationValueKind {
    pub(crate) const fn setting_metadata(self) -> ReplicationSettingMetadata {
        let (id, keys, description) = match self {
            Self::CatchUpTime => ("catch-up", &["catch_up"], "the time for a restarted member to catch up"),
            Self::SwitchoverTime => ("switchover-time", &["switchover_time"], "the time to hand over the leadership"),
            Self::FailoverTime => ("failover-time", &["failover_time"], "the time to replace a lost leader"),
            Self::ClientRetry => ("client-retry", &["client_retry"], "the time for which clients retry"),
            Self::DataCopies => ("copies", &["copies"], "the number of copies of the data"),
        };
        ReplicationSettingMetadata { id, keys, description }
    }
}

impl AssumedValueKind {
    /// The kinds that `[assumed]` can list.
    pub(crate) const ALL: [AssumedValueKind; 34] = [
        AssumedValueKind::Strategy,
        AssumedValueKind::NodeCount,
        AssumedValueKind::NodeSize,
        AssumedValueKind::ZoneCount,
        AssumedValueKind::LoadBalancer,
        AssumedValueKind::Replicas,
        AssumedValueKind::Claim,
        AssumedValueKind::PreStop,
        AssumedValueKind::HookProgram,
        AssumedValueKind::Lameduck,
        AssumedValueKind::NativeSidecar,
        AssumedValueKind::Sigterm,
        AssumedValueKind::StartUp,
        AssumedValueKind::ContainerStart,
        AssumedValueKind::ContainerHook,
        AssumedValueKind::ContainerSigterm,
        AssumedValueKind::Probed,
        AssumedValueKind::Needed,
        AssumedValueKind::KeepAlive,
        AssumedValueKind::Latency,
        AssumedValueKind::ServingPort,
        AssumedValueKind::RequestRate,
        AssumedValueKind::CpuTime,
        AssumedValueKind::BalancerController,
        AssumedValueKind::SigtermHandler,
        AssumedValueKind::CloseNotice,
        AssumedValueKind::InSync,
        AssumedValueKind::SpareCopies,
        AssumedValueKind::PartialPdb,
        AssumedValueKind::Replication(AssumedReplicationValueKind::CatchUpTime),
        AssumedValueKind::Replication(AssumedReplicationValueKind::SwitchoverTime),
        AssumedValueKind::Replication(AssumedReplicationValueKind::FailoverTime),
        AssumedValueKind::Replication(AssumedReplicationValueKind::ClientRetry),
        AssumedValueKind::Replication(AssumedReplicationValueKind::DataCopies),
    ];

    /// The kinds that follow from the strategy, and that `[assumed]` cannot list.
    #[cfg(feature = "cli")]
    pub(crate) const OPEN: [AssumedValueKind; 5] =
        [Self::PoolOrder, Self::ExclusionLabel, Self::ScaleUp, Self::ApiBalancer, Self::KubeletTarget];

    /// The identifier of this kind of guessed value, such as `node-count`, in the `[assumed]` table and in JSON output.
    pub(crate) const fn id(self) -> &'static str {
        match self {
            AssumedValueKind::Strategy => "strategy",
            AssumedValueKind::PoolOrder => "pool-order",
            AssumedValueKind::ZoneCount => "zone-count",
            AssumedValueKind::ExclusionLabel => "exclusion-label",
            AssumedValueKind::ScaleUp => "scale-up",
            AssumedValueKind::ApiBalancer => "api-load-balancer",
            AssumedValueKind::KubeletTarget => "kubelet-to",
            AssumedValueKind::NodeCount => "node-count",
            AssumedValueKind::NodeSize => "node-size",
            AssumedValueKind::LoadBalancer => "load-balancer",
            AssumedValueKind::Replicas => "replicas",
            AssumedValueKind::Claim => "claim",
            AssumedValueKind::PreStop => "pre-stop",
            AssumedValueKind::HookProgram => "hook-program",
            AssumedValueKind::Latency => "latency",
            AssumedValueKind::Lameduck => "lameduck",
            AssumedValueKind::NativeSidecar => "native-sidecar",
            AssumedValueKind::Sigterm => "sigterm",
            AssumedValueKind::StartUp => "start-up",
            AssumedValueKind::ContainerStart => "container-start",
            AssumedValueKind::ContainerHook => "container-pre-stop",
            AssumedValueKind::ContainerSigterm => "container-sigterm",
            AssumedValueKind::Probed => "probed",
            AssumedValueKind::Needed => "needed",
            AssumedValueKind::KeepAlive => "keep-alive",
            AssumedValueKind::ServingPort => "serving-port",
            AssumedValueKind::RequestRate => "request-rate",
            AssumedValueKind::CpuTime => "cpu-time",
            AssumedValueKind::BalancerController => "balancer-controller",
            AssumedValueKind::SigtermHandler => "sigterm-handler",
            AssumedValueKind::CloseNotice => "close-notice",
            AssumedValueKind::InSync => "in-sync",
            AssumedValueKind::SpareCopies => "spare-copies",
            AssumedValueKind::PartialPdb => "partial-pdb",
            AssumedValueKind::Replication(topic) => topic.setting_metadata().id,
        }
    }

    /// The kinds that can undo a tested fix, each with what the test has assumed.
    pub(crate) const PREMISES: [(AssumedValueKind, &str); 9] = [
        (Self::KeepAlive, "new connections"),
        (Self::Latency, "short requests"),
        (Self::LoadBalancer, "a quick load balancer"),
        (Self::Sigterm, "a graceful shutdown"),
        (Self::PreStop, "the hook's duration"),
        (Self::HookProgram, "`sleep` in the image"),
        (Self::InSync, "that Ready members are in sync"),
        (Self::Replication(AssumedReplicationValueKind::SwitchoverTime), "a quick switchover"),
        (Self::Replication(AssumedReplicationValueKind::ClientRetry), "clients that retry"),
    ];

    pub(crate) const fn is_about_containers(self) -> bool {
        matches!(self, Self::ContainerStart | Self::ContainerHook | Self::ContainerSigterm | Self::Needed)
    }

    pub(crate) const fn scenario_keys(self) -> &'static [&'static str] {
        match self {
            AssumedValueKind::Strategy => &["name"],
            AssumedValueKind::PoolOrder => &["parallel_pools"],
            AssumedValueKind::ZoneCount => &["zones"],
            AssumedValueKind::ExclusionLabel => &["exclude_from_load_balancers"],
            AssumedValueKind::ScaleUp => &["scale_up_in_upgrade"],
            AssumedValueKind::ApiBalancer => &["load_balancer"],
            AssumedValueKind::KubeletTarget => &["kubelet_to"],
            AssumedValueKind::NodeCount => &["count"],
            AssumedValueKind::NodeSize => &["cpu", "memory"],
            AssumedValueKind::LoadBalancer => &["preset"],
            AssumedValueKind::Replicas => &["replicas"],
            AssumedValueKind::Claim => &["volume"],
            AssumedValueKind::Latency => &["latency"],
            AssumedValueKind::PreStop | AssumedValueKind::ContainerHook | AssumedValueKind::HookProgram => {
                &["pre_stop"]
            }
            AssumedValueKind::Lameduck => &["lameduck"],
            AssumedValueKind::Sigterm | AssumedValueKind::ContainerSigterm => &["on_sigterm"],
            AssumedValueKind::StartUp | AssumedValueKind::ContainerStart => &["start_up"],
            AssumedValueKind::NativeSidecar => &["native"],
            AssumedValueKind::Probed => &["probed"],
            AssumedValueKind::Needed => &["needed"],
            AssumedValueKind::KeepAlive => &["connections", "idempotent"],
            AssumedValueKind::ServingPort => &["port"],
            AssumedValueKind::RequestRate => &["rps"],
            AssumedValueKind::CpuTime => &["cpu_time"],
            AssumedValueKind::BalancerController => &["preset"],
            AssumedValueKind::SigtermHandler | AssumedValueKind::CloseNotice => &["on_sigterm"],
            AssumedValueKind::InSync => &["catch_up"],
            AssumedValueKind::SpareCopies => &["role"],
            AssumedValueKind::PartialPdb => &["max_unavailable"],
            AssumedValueKind::Replication(topic) => topic.setting_metadata().keys,
        }
    }

    /// Returns the tables of `root` that can hold this kind of guessed value: workloads, client groups, node pools or
    /// `[strategy]`. Each comes with the name by which `[assumed]` refers to it.
    pub(crate) fn subject_tables(self, root: &mut Table) -> Vec<(String, &mut Table)> {
        match self {
            Self::Strategy | Self::PoolOrder | Self::ExclusionLabel => {
                let strategy = root.child_table_mut(STRATEGY_TABLE_KEY);
                Vec::from_iter(strategy.map(|table| (STRATEGY_TABLE_KEY.to_owned(), table)))
            }
            Self::ApiBalancer | Self::KubeletTarget => {
                let plane = root.child_table_mut("cluster").and_then(|it| it.child_table_mut(CONTROL_PLANE_KEY));
                Vec::from_iter(plane.map(|table| (CONTROL_PLANE_KEY.to_owned(), table)))
            }
            Self::ScaleUp => named_rows_mut(root, "actor"),
            Self::NodeCount | Self::NodeSize | Self::ZoneCount => named_rows_mut(root, "node_pool"),
            Self::Replicas
            | Self::Claim
            | Self::Latency
            | Self::HookProgram
            | Self::PreStop
            | Self::Lameduck
            | Self::Sigterm
            | Self::StartUp
            | Self::Probed
            | Self::SigtermHandler
            | Self::CloseNotice
            | Self::SpareCopies
            | Self::ServingPort => named_child_tables_mut(root, "app").collect_vec(),
            Self::ContainerStart | Self::ContainerHook | Self::ContainerSigterm | Self::Needed => {
                workload_parts_mut(root, "container")
            }
            Self::PartialPdb => workload_subtables_mut(root, "pdb"),
            Self::LoadBalancer | Self::BalancerController => workload_subtables_mut(root, "load_balancer"),
            Self::CpuTime => workload_subtables_mut(root, "hpa"),
            Self::NativeSidecar => workload_subtables_mut(root, "sidecar"),
            Self::Replication(_) | Self::InSync => workload_subtables_mut(root, "replication"),
            Self::KeepAlive | Self::RequestRate => workload_parts_mut(root, "traffic"),
        }
    }
}

/// One entry of `[assumed]`: values that were guessed because the imported manifests lack them, and where they apply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct GuessedSettingValues {
    pub(crate) topic: AssumedValueKind,
    /// Each scenario key whose value was guessed, with that value as TOML.
    pub(crate) values: Vec<(&'static str, String)>,
    /// The names of the workloads, client groups or node pools for which the values were guessed. Never empty.
    pub(crate) applies_to: Vec<String>,
}

/// The sub-tables of the TOML table `key` in `parent`, each with its name.
fn named_child_tables_mut<'t>(
    parent: &'t mut Table,
    key: &'static str,
) -> impl Iterator<Item = (String, &'t mut Table)> {
    let entries = parent.child_table_mut(key).into_iter().flat_map(|table| &mut table.entries);
    entries.filter_map(|(key, value)| Some((key.name.clone(), value.as_table_mut()?)))
}

/// The tables in the array `key` of `root`, each with its `name`.
fn named_rows_mut<'t>(root: &'t mut Table, key: &'static str) -> Vec<(String, &'t mut Table)> {
    let rows = root.tables_in_array_mut(key);
    rows.filter_map(|row| Some((row.get("name")?.as_str()?.to_owned(), row))).collect_vec()
}

/// The client groups or containers of all workloads, each named `WORKLOAD/NAME`.
fn workload_parts_mut<'t>(root: &'t mut Table, key: &'static str) -> Vec<(String, &'t mut Table)> {
    let parts = |(name, app): (String, &'t mut Table)| {
        named_child_tables_mut(app, key).map(move |(part, table)| (format!("{name}/{part}"), table))
    };
    named_child_tables_mut(root, "app").flat_map(parts).collect_vec()
}

fn workload_subtables_mut<'t>(root: &'t mut Table, key: &'static str) -> Vec<(String, &'t mut Table)> {
    named_child_tables_mut(root, "app").filter_map(|(name, app)| Some((name, app.child_table_mut(key)?))).collect_vec()
}

/// `[assumed]` lists the values that were guessed when manifests were imported. This removes those that the user has
/// set since. A value that is not from the scenario `file`, such as a `--set` override, counts as set even if it equals
/// the guess. Malformed entries are left for [`read_assumed_values_table`] to report.
pub(super) fn drop_overridden(root: &mut Table, file: Option<SourceId>) {
    let Some(mut assumed) = root.child_table_mut(ASSUMED_VALUES_TOML_KEY).cloned() else { return };
    let is_override =
        |value: &Value| matches!((value.place, file), (InputLocation::At(from, _), Some(file)) if from != file);
    for topic in AssumedValueKind::ALL {
        let Some(entries) = assumed.get_mut(topic.id()).and_then(Value::as_array_mut) else { continue };
        let subjects = topic.subject_tables(root).into_iter().collect_map();
        entries.retain_mut(|entry| {
            let Some(entry) = entry.as_table_mut() else { return true };
            let values = topic.scenario_keys().iter().map(|key| entry.get(key).map(printed_value)).collect_vec();
            let is_unchanged = |name: &str| {
                subjects.get(name).is_some_and(|subject| {
                    topic.scenario_keys().iter().zip(&values).all(|(key, assumed)| match (subject.get(key), assumed) {
                        (Some(value), Some(assumed)) => !is_override(value) && printed_value(value) == *assumed,
                        (None, _) | (_, None) => true,
                    })
                })
            };
            match entry.get_mut(ASSUMPTION_APPLIES_TO_KEY).and_then(Value::as_array_mut) {
                Some(names) => {
                    names.retain(|name| name.as_str().is_none_or(is_unchanged));
                    !names.is_empty()
                }
                None => topic != AssumedValueKind::Strategy || is_unchanged(STRATEGY_TABLE_KEY),
            }
        });
    }
    assumed.entries.retain_mut(|(_, entries)| entries.as_array_mut().is_none_or(|entries| !entries.is_empty()));
    if let Some(table) = root.child_table_mut(ASSUMED_VALUES_TOML_KEY) {
        *table = assumed;
    }
}

/// Copies the client groups' request rates into their `[assumed]` entries. Call this after replacing an assumed rate
/// with another guess, which would otherwise count as stated by the user and scale autoscalers.
pub(crate) fn keep_rates_assumed(root: &mut Table) {
    let topic = AssumedValueKind::RequestRate;
    let groups = topic.subject_tables(root).into_iter();
    let rates = groups.filter_map(|(name, group)| Some((name, group.get("rps")?.clone()))).collect_map();
    let Some(assumed) = root.child_table_mut(ASSUMED_VALUES_TOML_KEY) else { return };
    for entry in assumed.tables_in_array_mut(topic.id()) {
        let first = entry.get(ASSUMPTION_APPLIES_TO_KEY).and_then(|names| names.as_array()?.first()?.as_str());
        if let Some(rate) = first.and_then(|name| rates.get(name))
            && let Some(old) = entry.get_mut("rps")
        {
            old.clone_from(rate);
        }
    }
}

/// Removes `[assumed]` from a copy of the scenario's table, so that a replay tries no other values. The request rates
/// stay listed if an autoscaler would otherwise follow them.
pub(crate) fn forget_assumptions(root: &mut Table, spec: &Spec, network: &NetworkSpec) {
    if !network.assumed_rates.iter().any(|group| spec.apps[spec.groups[*group].app].hpa.is_some()) {
        root.entries.retain(|(key, _)| key.name != ASSUMED_VALUES_TOML_KEY);
    } else if let Some(topics) = root.child_table_mut(ASSUMED_VALUES_TOML_KEY) {
        topics.entries.retain(|(key, _)| key.name == AssumedValueKind::RequestRate.id());
    }
}

/// Removes `subjects` from the entries of `topic` in `[assumed]`.
pub(super) fn forget_subjects(root: &mut Table, topic: AssumedValueKind, subjects: &VecSet<String>) {
    let entries = root.child_table_mut(ASSUMED_VALUES_TOML_KEY).and_then(|assumed| assumed.get_mut(topic.id()));
    let Some(entries) = entries.and_then(Value::as_array_mut) else { return };
    entries.retain_mut(|entry| {
        let names = entry.as_table_mut().and_then(|entry| entry.get_mut(ASSUMPTION_APPLIES_TO_KEY)?.as_array_mut());
        names.is_none_or(|names| {
            names.retain(|name| name.as_str().is_none_or(|name| !subjects.contains(name)));
            !names.is_empty()
        })
    });
}

/// Whether `[assumed]` lists the upgrade strategy, which means that it was guessed and not chosen by the user.
pub(super) fn is_strategy_assumed(root: &Table) -> bool {
    root.child_table(ASSUMED_VALUES_TOML_KEY).is_some_and(|assumed| assumed.get(STRATEGY_TABLE_KEY).is_some())
}

pub(super) fn read_assumed_values_table(
    resolved: &mut ResolvedTomlWriter,
    item: &Item<'_>,
) -> Vec<GuessedSettingValues> {
    let Some(mut reader) = item.table() else { return Vec::new() };
    resolved.write_table_header("[assumed]");
    let mut all = Vec::new();
    for topic in AssumedValueKind::ALL {
        let entries = reader.optional(topic.id());
        resolved.write_key_if_set(topic.id(), &entries);
        all.extend(entries.tables().into_iter().map(|reader| read_assumed_values_entry(topic, reader)));
    }
    reader.finish();
    all
}

/// The strategy's settings that the provider's documentation leaves open, that matter for `spec` and are not stated.
pub(super) fn open_strategy_settings(values: &SettingValues, spec: &Spec) -> Vec<GuessedSettingValues> {
    let has_pools = spec.pools.iter().filter(|pool| pool.upgrade && pool.count > 0).count() > 1;
    let has_balancer = spec.apps.iter().any(|app| app.balancer.is_some());
    let open = |(topic, matters): (AssumedValueKind, bool)| {
        let key = topic.scenario_keys()[0];
        let setting =
            values.entry().settings.iter().find(|it| it.key == key && matters && values.given(key).is_none())?;
        let values = vec![(key, setting.default.to_owned())];
        Some(GuessedSettingValues { topic, values, applies_to: vec![STRATEGY_TABLE_KEY.to_owned()] })
    };
    let topics = [(AssumedValueKind::PoolOrder, has_pools), (AssumedValueKind::ExclusionLabel, has_balancer)];
    topics.into_iter().filter_map(open).collect_vec()
}

/// That the autoscaler adds no node while a self-hosted control plane is upgraded, if it could and this is not stated.
pub(super) fn open_scale_up(actors: &[BackgroundActor], spec: &Spec) -> Option<GuessedSettingValues> {
    let plane = &spec.control_plane;
    let can_grow = spec.pools.iter().any(|pool| pool.size.is_some_and(|(_, most)| pool.count < most));
    if plane.managed || plane.from.minor == plane.to.minor || !can_grow {
        return None;
    }
    let topic = AssumedValueKind::ScaleUp;
    let key = topic.scenario_keys()[0];
    actors.iter().find_map(|actor| {
        let entry = actor.entry.entry;
        let setting = entry.settings.iter().find(|it| it.key == key && actor.values.given(key).is_none())?;
        let values = vec![(key, setting.default.to_owned())];
        Some(GuessedSettingValues { topic, values, applies_to: vec![entry.name.to_owned()] })
    })
}

/// A default of the control plane, whose `value` is TOML.
pub(super) fn open_plane_setting(topic: AssumedValueKind, value: &str) -> GuessedSettingValues {
    let values = vec![(topic.scenario_keys()[0], value.to_owned())];
    GuessedSettingValues { topic, values, applies_to: vec![CONTROL_PLANE_KEY.to_owned()] }
}

fn read_assumed_values_entry(topic: AssumedValueKind, mut reader: Reader<'_>) -> GuessedSettingValues {
    let read_value = |&key| Some((key, printed_value(reader.required(key).value()?)));
    let values = topic.scenario_keys().iter().filter_map(read_value).collect_vec();
    let applies_to = match topic == AssumedValueKind::Strategy {
        true => vec![STRATEGY_TABLE_KEY.to_owned()],
        false => reader.required(ASSUMPTION_APPLIES_TO_KEY).owned_strings(),
    };
    reader.finish();
    GuessedSettingValues { topic, values, applies_to }
}

const fn describe_kind(topic: AssumedValueKind) -> &'static str {
    match topic {
        AssumedValueKind::Strategy => "which tool upgrades the cluster",
        AssumedValueKind::PoolOrder => "whether node pools are upgraded at the same time",
        AssumedValueKind::ZoneCount => "how many of a node pool's nodes share a zone",
        AssumedValueKind::ExclusionLabel => "when EKS excludes a node from load balancers",
        AssumedValueKind::ScaleUp => "whether a node pool grows while the control plane is upgraded",
        AssumedValueKind::ApiBalancer => "the type of the API load balancer",
        AssumedValueKind::KubeletTarget => "which API server a control-plane node's kubelet uses",
        AssumedValueKind::NodeCount => "the number of nodes in a node pool",
        AssumedValueKind::NodeSize => "the allocatable CPU and memory of a pool's nodes",
        AssumedValueKind::LoadBalancer => "the type of a workload's load balancer",
        AssumedValueKind::Replicas => "the number of a workload's replicas",
        AssumedValueKind::Claim => "the access mode of a PersistentVolumeClaim",
        AssumedValueKind::HookProgram => "that the image contains the program that a preStop hook runs",
        AssumedValueKind::Latency => "how long a workload takes to answer a request",
        AssumedValueKind::PreStop => "the duration of a workload's preStop hook",
        AssumedValueKind::Lameduck => "how long a workload keeps serving after SIGTERM",
        AssumedValueKind::NativeSidecar => "whether a service mesh proxy is a native sidecar",
        AssumedValueKind::Sigterm => "how a workload handles SIGTERM",
        AssumedValueKind::StartUp => "how long a workload's pods take to start serving",
        AssumedValueKind::ContainerStart => "how long an init container runs, or a helper takes to start",
        AssumedValueKind::ContainerHook => "the duration of another container's preStop hook",
        AssumedValueKind::ContainerSigterm => "how another container handles SIGTERM",
        AssumedValueKind::Probed => "whether a proxy passes its probe on to the application",
        AssumedValueKind::Needed => "whether requests need a container",
        AssumedValueKind::KeepAlive => "whether clients reuse connections and can safely resend requests",
        AssumedValueKind::ServingPort => "that a workload without a Service serves requests on a port that it declares",
        AssumedValueKind::RequestRate => "how many requests per second clients send to a workload",
        AssumedValueKind::CpuTime => "the CPU time of a request, from which an autoscaler's load follows",
        AssumedValueKind::BalancerController => "that the controller of a load balancer always has a leader",
        AssumedValueKind::SigtermHandler => "that a Node.js program handles SIGTERM",
        AssumedValueKind::CloseNotice => "that a server announces the close of its keep-alive connections",
        AssumedValueKind::InSync => "that a Ready member of a quorum is in sync",
        AssumedValueKind::SpareCopies => "that a store without a profile serves all data while a pod is away",
        AssumedValueKind::PartialPdb => "a limit for all pods in place of a PodDisruptionBudget that selects only some",
        AssumedValueKind::Replication(topic) => topic.setting_metadata().description,
    }
}

pub(super) fn assumed_values_json_schema() -> Json {
    let of = "The workloads, client groups or containers (WORKLOAD/NAME), or node pools that have the assumed value.";
    let of = json!({ "type": "array", "items": { "type": "string" }, "description": of });
    let entries = |topic: AssumedValueKind| {
        let subject = describe_kind(topic);
        let about = format!("The import assumed {subject}, because the manifests do not specify it.");
        let value = |key: &&'static str| {
            let description = format!("{about} This is the value that it chose for the setting `{key}`.");
            (*key, json!({ "description": description }))
        };
        let mut keys = topic.scenario_keys().iter().map(value).collect_vec();
        keys.extend((topic != AssumedValueKind::Strategy).then(|| (ASSUMPTION_APPLIES_TO_KEY, of.clone())));
        let required = keys.iter().map(|(key, _)| *key).collect_vec();
        let entry = closed_object_schema(keys.into_iter().collect(), &required);
        (topic.id().to_owned(), json!({ "type": "array", "items": entry, "description": about }))
    };
    let mut schema =
        closed_object_schema(Json::Object(AssumedValueKind::ALL.into_iter().map(entries).collect::<Map<_, _>>()), &[]);
    schema["description"] = json!(
        "Values that an import chose because the input did not give them. An entry stops applying once its value is \
         edited or overridden."
    );
    schema
}
