//! The JSON Schema (draft-07) of a scenario file, and its top-level keys.

use serde_json::{Map, Value as Json, json};

use crate::base::Collect;
use crate::config::CatalogEntry;
use crate::config::manual::closed_object_schema;
use crate::fault::catalog::CATALOG as FAULTS;
use crate::scenario::caveats::gaps::{self, ACCEPTANCE_KEYS};
use crate::scenario::defaults::{assumed, stress};
use crate::scenario::grid::variant;
use crate::scenario::loading::context::SCHEMA;
use crate::scenario::platform::cluster_keys::CLUSTER_KEYS;
use crate::scenario::platform::layout::quota::QUOTA_KEYS;
use crate::scenario::platform::layout::subnet::SUBNET_KEYS;
use crate::scenario::platform::pool_records::NODE_POOL_TABLE;
use crate::scenario::settings::json_schema::{json_schema_properties, object_schema, set_schema_keyword};
use crate::scenario::settings::key::{Shape, flag, keys, optional, required};
use crate::scenario::upgrade::invariant::INVARIANT_KEYS;
use crate::scenario::upgrade::objective::{OBJECTIVE_TABLE, SIMULATION_LIMITS_TABLE};
use crate::scenario::upgrade::probe::SYNTHETIC_PROBE_TABLE;
use crate::scenario::upgrade::rollback::ROLLBACK_KEYS;
use crate::scenario::workload::app_records::{self, WORKLOAD_TABLE};
use crate::scenario::workload::pdb::BUDGET_TABLE;
use crate::scenario::workload::webhook::WEBHOOK_TABLE;
use crate::strategy::catalog::ALL as STRATEGIES;
use crate::strategy::delivery::CATALOG as DELIVERIES;

keys! { pub(crate) static ROOT_KEYS = [
    FORMAT = required("schema", Shape::Schema(|| json!({ "const": SCHEMA })))
        .about("Version of the scenario file format."),
    NAME = optional("name", Shape::Label).about("Scenario name; defaults to the file name."),
    ABOUT = optional("about", Shape::Text).about("A short description of the question that the scenario answers."),
    UNUSED = optional(gaps::UNUSED_KEY, Shape::List(&Shape::Text)).about(
        "Files, kinds and objects that the import did not use. They are named under the verdict, and do not affect it.",
    ),
    LEFT_OUT = optional(gaps::LEFT_OUT_KEY, Shape::List(&Shape::Text))
        .about("What the imported input refers to but lacks, one phrase each. It is printed under the verdict."),
    STRICT: bool = flag("strict", false)
        .about("Whether each assumption is tested in all runs, and residual risks refute a proof (--strict)."),
    ASSUMED = optional(assumed::ASSUMED_VALUES_TOML_KEY, Shape::Schema(assumed::assumed_values_json_schema)),
    CLUSTER = required("cluster", Shape::Schema(cluster_schema)),
    NODE_POOL = optional("node_pool", Shape::Tables(&NODE_POOL_TABLE)),
    APP = optional("app", Shape::Named(&WORKLOAD_TABLE)),
    BUDGET = optional("budget", Shape::Tables(&BUDGET_TABLE)),
    RESOURCE_QUOTA = optional("resource_quota", Shape::Rows(QUOTA_KEYS))
        .about("Hard limits of ResourceQuotas. The API server rejects a new pod that would exceed one."),
    SUBNET = optional("subnet", Shape::Rows(SUBNET_KEYS))
        .about("IP address ranges of nodes and pods. A node cannot be launched if one of its subnets is full."),
    STRATEGY = required("strategy", Shape::Schema(strategy_schema)),
    PREPARED = optional(crate::scenario::commands::prepared::PREPARED_KEY, Shape::Keys(crate::scenario::commands::prepared::PREPARED_KEYS))
        .about("The results of a runbook's commands that read files or change objects. rollproof writes this table."),
    ROLLBACK = optional("rollback", Shape::Keys(ROLLBACK_KEYS))
        .about("The operator aborts the upgrade, and returns the workers to their old version."),
    ROLLOUT = optional("rollout", Shape::List(&Shape::Schema(rollout_schema))),
    WEBHOOK = optional("webhook", Shape::Tables(&WEBHOOK_TABLE)),
    ACTOR = optional("actor", Shape::List(&Shape::Schema(actor_table_json_schema))),
    FAULT = optional("fault", Shape::List(&Shape::Schema(fault_schema))),
    PROBE = optional("probe", Shape::Tables(&SYNTHETIC_PROBE_TABLE)),
    OBJECTIVE = optional("objective", Shape::Table(&OBJECTIVE_TABLE)),
    INVARIANT = optional("invariant", Shape::Map(&Shape::Schema(|| Shape::Keys(INVARIANT_KEYS).schema())))
        .about("Named limits on measures, such as a workload's unavailable pods. See `rollproof guide invariants`."),
    LIMITS = optional("limits", Shape::Table(&SIMULATION_LIMITS_TABLE)),
    VARIANT = optional(variant::VARIANT_TABLE_KEY, Shape::Schema(variant::variant_json_schema)),
]}

/// The JSON Schema of a scenario.
pub fn schema() -> Json {
    let mut root = object_schema(Map::new(), &[ROOT_KEYS, ACCEPTANCE_KEYS].concat());
    for (keyword, decided) in rollout_schema_by_kind() {
        set_schema_keyword(&mut root["properties"][APP.name]["additionalProperties"], &keyword, decided);
    }
    set_schema_keyword(&mut root, "$schema", json!("http://json-schema.org/draft-07/schema#"));
    set_schema_keyword(&mut root, "title", json!("rollproof scenario"));
    root
}

fn cluster_schema() -> Json {
    object_schema(Map::new(), &[CLUSTER_KEYS, stress::STRESS_KEYS].concat())
}

/// Selects the schema of `rollout` by the workload's `kind`, which defaults to Deployment; see [`tagged_union_schema`].
fn rollout_schema_by_kind() -> Map<String, Json> {
    let alternative = |at: usize| {
        let place = format!("#/properties/app/additionalProperties/properties/rollout/anyOf/{at}");
        json!({ "properties": { "rollout": { "$ref": place } } })
    };
    let daemon = if_key_equals_schema(app_records::KIND.key, &json!("DaemonSet"), alternative(2), alternative(0));
    if_key_equals_schema(app_records::KIND.key, &json!("StatefulSet"), alternative(1), Json::Object(daemon))
}

/// The schema of a table whose allowed keys depend on the value of `tag_key`. `json_pointer` is its JSON Pointer in the
/// root schema.
///
/// Validation branches on that value, so that an editor can name the wrong key instead of reporting that no alternative
/// matches. `anyOf` still lists the alternatives, plus one that matches anything, because editors use it for
/// completion.
fn tagged_union_schema(tag_key: &str, json_pointer: &str, variants: impl Iterator<Item = Json>) -> Json {
    let name = |schema: &Json| schema["properties"][tag_key]["const"].clone();
    let mut variants = variants.collect_vec();
    let names = variants.iter().map(name).collect_vec();
    let mut schema = json!({});
    for (at, name) in names.iter().enumerate().rev() {
        let variant = json!({ "$ref": format!("{json_pointer}/anyOf/{at}") });
        schema = Json::Object(if_key_equals_schema(tag_key, name, variant, schema));
    }
    variants.push(json!({}));
    set_schema_keyword(&mut schema, "type", json!("object"));
    set_schema_keyword(&mut schema, "required", json!([tag_key]));
    set_schema_keyword(&mut schema, "properties", json!({ tag_key: { "enum": names } }));
    set_schema_keyword(&mut schema, "anyOf", Json::Array(variants));
    schema
}

/// The JSON Schema of one alternative of a [`tagged_union_schema`]: the settings of `entry`, which `tag_key` names.
fn union_alternative_schema(entry: &CatalogEntry, tag_key: &str, extra: Vec<(&str, Json)>, required: &[&str]) -> Json {
    let mut properties = json_schema_properties(entry);
    properties.insert(tag_key.to_owned(), json!({ "const": entry.name }));
    properties.extend(extra.into_iter().map(|(key, schema)| (key.to_owned(), schema)));
    let mut schema = closed_object_schema(&Json::Object(properties), required);
    set_schema_keyword(&mut schema, "description", json!(entry.about));
    schema
}

/// Builds `if`/`then`/`else` keywords that branch on whether `key` equals `name`.
fn if_key_equals_schema(key: &str, name: &Json, then: Json, otherwise: Json) -> Map<String, Json> {
    let chosen = json!({ "properties": { key: { "const": name } }, "required": [key] });
    let keywords = [("if", chosen), ("then", then), ("else", otherwise)];
    keywords.into_iter().map(|(keyword, schema)| (keyword.to_owned(), schema)).collect()
}

fn strategy_schema() -> Json {
    let all = STRATEGIES.iter().map(|strategy| {
        let mut extra = Vec::new();
        if std::ptr::eq(*strategy, &crate::strategy::manual::own_plan::PLAN) {
            let about = "Stages of a custom upgrade plan. See `rollproof show plan`.";
            extra.push(("stage", json!({ "type": "array", "items": { "type": "object" }, "description": about })));
        }
        let about = "Intermediate Kubernetes versions to upgrade through, or \"each-minor\" for every minor version.";
        let listed = json!({ "type": "array", "items": { "type": "string" } });
        extra.push(("hops", json!({ "anyOf": [{ "const": "each-minor" }, listed], "description": about })));
        let about = "Whether worker nodes are upgraded to every intermediate version (walk), or skip as many as the \
            version skew policy allows (jump).";
        extra.push(("hop_nodes", json!({ "enum": ["walk", "jump"], "description": about })));
        union_alternative_schema(strategy.entry, "name", extra, &["name"])
    });
    tagged_union_schema("name", "#/properties/strategy", all)
}

fn rollout_schema() -> Json {
    let all = DELIVERIES.iter().map(|tool| {
        let extra = vec![("app", json!({ "type": "string" })), ("at", Shape::Duration.schema())];
        union_alternative_schema(tool.entry, "tool", extra, &["app", "tool", "at"])
    });
    tagged_union_schema("tool", "#/properties/rollout/items", all)
}

fn actor_table_json_schema() -> Json {
    let actors = crate::strategy::beside::catalog::CATALOG.iter();
    let all = actors.map(|actor| union_alternative_schema(actor.entry, "name", Vec::new(), &["name"]));
    tagged_union_schema("name", "#/properties/actor/items", all)
}

fn fault_schema() -> Json {
    let all = FAULTS.iter().map(|kind| {
        let (mut extra, mut required) = (Vec::new(), vec!["kind"]);
        let at = "When to inject the fault: a time such as \"5m\", a share of the workers upgraded such as \"50%\", or \
            an upgrade phase such as \"master-2:transition\".";
        extra.push(("at", json!({ "type": "string", "description": at })));
        extra.push(("offset", Shape::Duration.schema()));
        let mut every = Shape::Duration.schema();
        let about = "Injects the fault repeatedly at random times, with this mean time between failures.";
        set_schema_keyword(&mut every, "description", json!(about));
        extra.push(("every", every));
        if kind.aim.implicit_target().is_none() {
            required.push("target");
            let target = "Name of the node, pod or other object to inject the fault into. \"each\" creates a separate \
                fault for every possible target.";
            extra.push(("target", json!({ "type": "string", "description": target })));
        }
        if let Some(lasting) = &kind.lasting {
            let default = lasting.default.to_string();
            extra.push((
                "lasting",
                json!({ "default": default, "anyOf": [{ "const": "never" }, Shape::Duration.schema()] }),
            ));
        }
        let mut schema = union_alternative_schema(kind.entry, "kind", extra, &required);
        set_schema_keyword(&mut schema, "oneOf", json!([{ "required": ["at"] }, { "required": ["every"] }]));
        schema
    });
    tagged_union_schema("kind", "#/properties/fault/items", all)
}
