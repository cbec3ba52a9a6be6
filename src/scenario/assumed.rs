//! `[assumed]`: the values that rollproof guessed because the imported Kubernetes manifests did not give them.
//!
//! Each entry repeats the guessed values and names the workloads, client groups or node pools that have them. An entry
//! stops applying to one of these once the user edits or overrides its value.

use serde_json::{Map, Value as Json, json};

use super::context::{ReadContext, closed_object_schema};
use crate::base::Collect;
use crate::config::printed::printed_value;
use crate::config::{InputLocation, Item, Reader, SourceId, Table, Value};

pub(crate) const ASSUMED_TABLE_KEY: &str = "assumed";
/// The key of an `[assumed]` entry that lists the workloads, client groups or node pools that the entry applies to.
const ASSUMPTION_APPLIES_TO_KEY: &str = "of";
/// The key of the `[strategy]` table, and also the name by which `[assumed]` refers to that table.
const STRATEGY_TABLE_KEY: &str = "strategy";

/// A kind of value that rollproof must guess if the imported Kubernetes manifests do not give it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AssumptionTopic {
    Strategy,
    NodeCount,
    NodeSize,
    LoadBalancer,
    PreStop,
    Lameduck,
    Sigterm,
    StartUp,
    KeepAlive,
    RequestRate,
    Replication(ReplicationTopic),
}

/// A setting of a replicated application that rollproof must guess if the imported manifests do not give it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReplicationTopic {
    CatchUpTime,
    SwitchoverTime,
    FailoverTime,
    ClientRetry,
    DataCopies,
}

/// How one guessed replication setting is named in `[assumed]`, in the scenario's keys and in messages.
pub(crate) struct ReplicationTopicInfo {
    pub(crate) id: &'static str,
    pub(crate) keys: &'static [&'static str; 1],
    /// A noun phrase for messages, such as "the time to replace a lost leader".
    pub(crate) description: &'static str,
}

impl ReplicationTopic {
    pub(crate) const fn id_keys_and_noun(self) -> ReplicationTopicInfo {
        let (id, keys, noun) = match self {
            ReplicationTopic::CatchUpTime => ("catch-up", &["catch_up"], "the time for a restarted member to catch up"),
            ReplicationTopic::SwitchoverTime => {
                ("switchover-time", &["switchover_time"], "the time to hand over the leadership")
            }
            ReplicationTopic::FailoverTime => {
                ("failover-time", &["failover_time"], "the time to replace a lost leader")
            }
            ReplicationTopic::ClientRetry => ("client-retry", &["client_retry"], "the time for which clients retry"),
            ReplicationTopic::DataCopies => ("copies", &["copies"], "the number of copies of the data"),
        };
        ReplicationTopicInfo { id, keys, description: noun }
    }
}

impl AssumptionTopic {
    pub(crate) const ALL: [AssumptionTopic; 15] = [
        AssumptionTopic::Strategy,
        AssumptionTopic::NodeCount,
        AssumptionTopic::NodeSize,
        AssumptionTopic::LoadBalancer,
        AssumptionTopic::PreStop,
        AssumptionTopic::Lameduck,
        AssumptionTopic::Sigterm,
        AssumptionTopic::StartUp,
        AssumptionTopic::KeepAlive,
        AssumptionTopic::RequestRate,
        AssumptionTopic::Replication(ReplicationTopic::CatchUpTime),
        AssumptionTopic::Replication(ReplicationTopic::SwitchoverTime),
        AssumptionTopic::Replication(ReplicationTopic::FailoverTime),
        AssumptionTopic::Replication(ReplicationTopic::ClientRetry),
        AssumptionTopic::Replication(ReplicationTopic::DataCopies),
    ];

    /// The name of this kind of assumed value: its key in `[assumed]`, and its `id` in JSON.
    pub(crate) const fn id(self) -> &'static str {
        match self {
            AssumptionTopic::Strategy => "strategy",
            AssumptionTopic::NodeCount => "node-count",
            AssumptionTopic::NodeSize => "node-size",
            AssumptionTopic::LoadBalancer => "load-balancer",
            AssumptionTopic::PreStop => "pre-stop",
            AssumptionTopic::Lameduck => "lameduck",
            AssumptionTopic::Sigterm => "sigterm",
            AssumptionTopic::StartUp => "start-up",
            AssumptionTopic::KeepAlive => "keep-alive",
            AssumptionTopic::RequestRate => "request-rate",
            AssumptionTopic::Replication(topic) => topic.id_keys_and_noun().id,
        }
    }

    pub(crate) const fn scenario_keys(self) -> &'static [&'static str] {
        match self {
            AssumptionTopic::Strategy => &["name"],
            AssumptionTopic::NodeCount => &["count"],
            AssumptionTopic::NodeSize => &["cpu", "memory"],
            AssumptionTopic::LoadBalancer => &["preset"],
            AssumptionTopic::PreStop => &["pre_stop"],
            AssumptionTopic::Lameduck => &["lameduck"],
            AssumptionTopic::Sigterm => &["on_sigterm"],
            AssumptionTopic::StartUp => &["start_up"],
            AssumptionTopic::KeepAlive => &["connections", "idempotent"],
            AssumptionTopic::RequestRate => &["rps"],
            AssumptionTopic::Replication(topic) => topic.id_keys_and_noun().keys,
        }
    }

    /// Returns the tables of `root` that can hold this kind of guessed value: workloads, client groups, node pools or
    /// `[strategy]`. Each comes with the name by which `[assumed]` refers to it.
    pub(crate) fn applicable_tables(self, root: &mut Table) -> Vec<(String, &mut Table)> {
        match self {
            AssumptionTopic::Strategy => root
                .child_table_mut(STRATEGY_TABLE_KEY)
                .map(|table| (STRATEGY_TABLE_KEY.to_owned(), table))
                .into_iter()
                .collect_vec(),
            AssumptionTopic::NodeCount | AssumptionTopic::NodeSize => {
                let pools = root.tables_in_array_mut("node_pool");
                pools.filter_map(|pool| Some((pool.get("name")?.as_str()?.to_owned(), pool))).collect_vec()
            }
            AssumptionTopic::PreStop
            | AssumptionTopic::Lameduck
            | AssumptionTopic::Sigterm
            | AssumptionTopic::StartUp => named_child_tables_mut(root, "app").collect_vec(),
            AssumptionTopic::LoadBalancer => named_child_tables_mut(root, "app")
                .filter_map(|(name, app)| Some((name, app.child_table_mut("load_balancer")?)))
                .collect_vec(),
            AssumptionTopic::Replication(_) => named_child_tables_mut(root, "app")
                .filter_map(|(name, app)| Some((name, app.child_table_mut("replication")?)))
                .collect_vec(),
            AssumptionTopic::KeepAlive | AssumptionTopic::RequestRate => named_child_tables_mut(root, "app")
                .flat_map(|(name, app)| {
                    named_child_tables_mut(app, "traffic").map(move |(group, it)| (format!("{name}/{group}"), it))
                })
                .collect_vec(),
        }
    }
}

/// One entry of `[assumed]`: values that were guessed because the imported manifests lack them, and where they apply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AssumedValuesEntry {
    pub(crate) topic: AssumptionTopic,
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

/// Removes the `[assumed]` entries for keys that the user has set since their values were guessed. A value that is not
/// from the scenario `file`, such as a `--set` override, counts as set even if it equals the guess. Malformed entries
/// are left for [`read_assumptions`] to report.
pub(super) fn drop_overridden_assumptions(root: &mut Table, file: Option<SourceId>) {
    let Some(mut assumed) = root.child_table_mut(ASSUMED_TABLE_KEY).cloned() else { return };
    let is_override =
        |value: &Value| matches!((value.place, file), (InputLocation::At(from, _), Some(file)) if from != file);
    for topic in AssumptionTopic::ALL {
        let Some(entries) = assumed.get_mut(topic.id()).and_then(Value::as_array_mut) else { continue };
        let subjects = topic.applicable_tables(root).into_iter().collect_map();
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
                None => topic != AssumptionTopic::Strategy || is_unchanged(STRATEGY_TABLE_KEY),
            }
        });
    }
    assumed.entries.retain_mut(|(_, entries)| entries.as_array_mut().is_none_or(|entries| !entries.is_empty()));
    if let Some(table) = root.child_table_mut(ASSUMED_TABLE_KEY) {
        *table = assumed;
    }
}

/// Whether `[assumed]` lists the upgrade strategy, which means that it was guessed and not chosen by the user.
pub(super) fn is_strategy_assumed(root: &Table) -> bool {
    root.child_table(ASSUMED_TABLE_KEY).is_some_and(|assumed| assumed.get(STRATEGY_TABLE_KEY).is_some())
}

pub(super) fn read_assumptions(ctx: &mut ReadContext<'_>, item: &Item<'_>) -> Vec<AssumedValuesEntry> {
    let Some(mut reader) = item.table() else { return Vec::new() };
    ctx.resolved_toml.write_table_header("[assumed]");
    let mut all = Vec::new();
    for topic in AssumptionTopic::ALL {
        let entries = reader.optional(topic.id());
        ctx.resolved_toml.write_key_if_set(topic.id(), &entries);
        all.extend(entries.tables().into_iter().map(|reader| read_assumption(topic, reader)));
    }
    reader.finish();
    all
}

fn read_assumption(topic: AssumptionTopic, mut reader: Reader<'_>) -> AssumedValuesEntry {
    let values =
        topic.scenario_keys().iter().filter_map(|key| Some((*key, printed_value(reader.required(key).value()?))));
    let values = values.collect_vec();
    let of = match topic == AssumptionTopic::Strategy {
        true => vec![STRATEGY_TABLE_KEY.to_owned()],
        false => reader
            .required(ASSUMPTION_APPLIES_TO_KEY)
            .items()
            .iter()
            .filter_map(Item::string)
            .map(str::to_owned)
            .collect_vec(),
    };
    reader.finish();
    AssumedValuesEntry { topic, values, applies_to: of }
}

const fn topic_description(topic: AssumptionTopic) -> &'static str {
    match topic {
        AssumptionTopic::Strategy => "which tool upgrades the cluster",
        AssumptionTopic::NodeCount => "the number of nodes in a node pool",
        AssumptionTopic::NodeSize => "the allocatable CPU and memory of a pool's nodes",
        AssumptionTopic::LoadBalancer => "the type of a workload's load balancer",
        AssumptionTopic::PreStop => "the duration of a workload's preStop hook",
        AssumptionTopic::Lameduck => "how long a workload keeps serving after SIGTERM",
        AssumptionTopic::Sigterm => "how a workload handles SIGTERM",
        AssumptionTopic::StartUp => "how long a workload's pods take to start serving",
        AssumptionTopic::KeepAlive => "whether clients reuse connections and can safely resend requests",
        AssumptionTopic::RequestRate => "how many requests per second clients send to a workload",
        AssumptionTopic::Replication(topic) => topic.id_keys_and_noun().description,
    }
}

pub(super) fn assumptions_json_schema() -> Json {
    let of = "The workloads, client groups (WORKLOAD/GROUP) or node pools that have the assumed value.";
    let of = json!({ "type": "array", "items": { "type": "string" }, "description": of });
    let entries = |topic: AssumptionTopic| {
        let about =
            format!("The import assumed {}, because the manifests do not specify it.", topic_description(topic));
        let value = |key: &&'static str| {
            (
                *key,
                json!({ "description": format!("{about} This is the value that it chose for the setting `{key}`.") }),
            )
        };
        let mut keys = topic.scenario_keys().iter().map(value).collect_vec();
        keys.extend((topic != AssumptionTopic::Strategy).then(|| (ASSUMPTION_APPLIES_TO_KEY, of.clone())));
        let required = keys.iter().map(|(key, _)| *key).collect_vec();
        let entry = closed_object_schema(keys.into_iter().collect(), &required);
        (topic.id().to_owned(), json!({ "type": "array", "items": entry, "description": about }))
    };
    let mut schema =
        closed_object_schema(Json::Object(AssumptionTopic::ALL.into_iter().map(entries).collect::<Map<_, _>>()), &[]);
    schema["description"] = json!(
        "Values that an import chose because the input did not give them. An entry stops applying once its value is \
         edited or overridden."
    );
    schema
}
