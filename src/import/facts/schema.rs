//! The JSON Schema of a facts file, for editors and for test suites in other languages.

use serde_json::{Map, Value as Json, json};

use super::cluster::{
    MAX_CONTROL_PLANE_NODES, MAX_MEMORY_MIB, MAX_MILLICORES, MAX_NODES, MAX_PODS, MAX_PRICE, MAX_ZONES,
};
use super::parse::{
    BALANCER_KEY_TYPES, CLIENT_SETTING_TYPES, CONTAINER_SETTING_TYPES, FACTS_SCHEMA_VERSION, OBJECTIVE_KEY_TYPES,
    SettingValueType, UNLIMITED, WHOLE_UPGRADE_OBJECTIVE_KEYS, WORKLOAD_KEY_TYPES,
};
use crate::base::{Collect, VecSet};
use crate::config::manual::closed_object_schema;
use crate::config::{SettingKind, json_schema_for_kind};
use crate::import::cluster::stated::Provider;
use crate::observe::invariants::{BuiltinInvariant, CATALOG};
use crate::scenario::loading::schema::INVARIANT;
use crate::scenario::settings::json_schema::{json_schema_properties, set_schema_keyword};
use crate::scenario::settings::key::Shape;
use crate::strategy::entry::descriptor::Descriptor;
use crate::world::spec::needs::NeedStep;
use crate::world::spec::operator_keys::REPLICATION_SETTINGS_SCHEMA;
use crate::world::spec::role::WorkloadRole;

/// `*`, `NAMESPACE/*`, `NAMESPACE/NAME` or `KIND NAMESPACE/NAME`.
const WORKLOAD_PATTERN: &str = r"^(\*|[^/*]+/(\*|[^/*]+))$";

pub(crate) fn schema() -> Json {
    let mut root = table(json!({
        "schema": { "const": FACTS_SCHEMA_VERSION },
        "cluster": cluster(),
        "pool": map(Shape::Label.schema(), pool()),
        "workload": map(Shape::Pattern(WORKLOAD_PATTERN).schema(), workload()),
        "objective": objective(),
        "invariant": INVARIANT.shape.schema(),
        "accept": map(json!({}), json!({ "type": "string", "pattern": r"\S", "description": "The reason." })),
    }));
    set_schema_keyword(&mut root, "$schema", json!("http://json-schema.org/draft-07/schema#"));
    set_schema_keyword(&mut root, "title", json!("rollproof facts file"));
    root
}

fn table(properties: Json) -> Json {
    closed_object_schema(&properties, &[])
}

fn map(keys: Json, values: Json) -> Json {
    json!({ "type": "object", "propertyNames": keys, "additionalProperties": values })
}

fn count(min: u32, max: u32) -> Json {
    json_schema_for_kind(SettingKind::Count { min: min.into(), max: max.into() })
}

/// A table with these lists of keys, and the `further` properties.
fn keyed(lists: &[&[(&str, SettingValueType)]], further: Json) -> Json {
    let mut schema = table(further);
    for (key, kind) in lists.concat() {
        schema["properties"][key] = value(kind);
    }
    schema
}

fn value(kind: SettingValueType) -> Json {
    match kind {
        SettingValueType::Choice(names) => json_schema_for_kind(SettingKind::Choice(names)),
        SettingValueType::Role => {
            json!({ "enum": WorkloadRole::roles_with_names().iter().map(|(name, _)| name).collect_vec() })
        }
        SettingValueType::Bool => Shape::Bool.schema(),
        SettingValueType::Rate => json_schema_for_kind(SettingKind::Rate),
        SettingValueType::Ratio => json_schema_for_kind(SettingKind::Ratio),
        SettingValueType::Count { max } => Shape::AtMost(max).schema(),
        SettingValueType::Duration { .. } => Shape::Duration.schema(),
        SettingValueType::Distribution => json_schema_for_kind(SettingKind::Dist),
        SettingValueType::Invariants => {
            json!({ "type": "array", "items": { "enum": CATALOG.iter().map(BuiltinInvariant::name).collect_vec() } })
        }
        SettingValueType::Requests => json!({ "type": ["integer", "string"], "minimum": 0, "pattern": "%$" }),
        SettingValueType::OrUnlimited(inner) => json!({ "anyOf": [{ "const": UNLIMITED }, value(*inner)] }),
    }
}

fn workload() -> Json {
    let names = Shape::List(&Shape::Text).schema();
    let needs: Map<String, Json> = NeedStep::KEYED.iter().map(|step| (step.key().to_owned(), names.clone())).collect();
    let tables = json!({
        "replication": table(Json::Object(json_schema_properties(&REPLICATION_SETTINGS_SCHEMA))),
        "callers": map(Shape::Pattern(WORKLOAD_PATTERN).schema(), keyed(&[CLIENT_SETTING_TYPES], json!({}))),
        "container": map(json!({}), keyed(&[CONTAINER_SETTING_TYPES], json!({}))),
        "load_balancer": keyed(&[BALANCER_KEY_TYPES], json!({})),
        "needs": table(Json::Object(needs)),
    });
    keyed(&[WORKLOAD_KEY_TYPES, CLIENT_SETTING_TYPES], tables)
}

fn objective() -> Json {
    let faults = map(Shape::Pattern("^[1-9]$").schema(), keyed(&[OBJECTIVE_KEY_TYPES], json!({})));
    keyed(&[OBJECTIVE_KEY_TYPES, WHOLE_UPGRADE_OBJECTIVE_KEYS], json!({ "faults": faults }))
}

fn cluster() -> Json {
    let version = Shape::Text.schema();
    let members = count(1, MAX_CONTROL_PLANE_NODES);
    let latency = Shape::Duration.schema();
    table(json!({
        "name": Shape::Text.schema(),
        "version": { "anyOf": [version, table(json!({ "from": version, "to": version }))] },
        "provider": { "enum": Provider::ALL.map(Provider::name) },
        "strategy": strategy(),
        "control_plane": table(json!({
            "replicas": members,
            "zones": members,
            "kubelet_to": { "enum": ["own", "load-balancer"] },
            "spare_hosts": count(0, MAX_NODES),
        })),
        "etcd": table(json!({ "topology": { "enum": ["stacked", "external"] }, "replicas": members, "zones": members })),
        "timings": table(json!({ "zone_network": { "anyOf": [latency, Shape::Map(&Shape::Duration).schema()] } })),
        "autoscaler": table(json!({ "scale_up_in_upgrade": Shape::Bool.schema() })),
    }))
}

fn pool() -> Json {
    table(json!({
        "count": count(1, MAX_NODES),
        "max_size": count(1, MAX_NODES),
        "spare_hosts": count(0, MAX_NODES),
        "zones": count(1, MAX_ZONES),
        "machine_type": Shape::Text.schema(),
        "cpu": Shape::Quantity(MAX_MILLICORES).schema(),
        "memory": Shape::Quantity(MAX_MEMORY_MIB).schema(),
        "max_pods": count(1, MAX_PODS),
        "labels": Shape::Map(&Shape::Text).schema(),
        "taints": Shape::List(&Shape::Text).schema(),
        "node_time": Shape::Duration.schema(),
        "stop_delay": Shape::Duration.schema(),
        "price_per_hour": { "type": "number", "minimum": 0, "maximum": MAX_PRICE },
        "strategy": strategy(),
    }))
}

/// A name, or a table of settings. Their types depend on the tool, which the table need not name.
fn strategy() -> Json {
    let settings = Descriptor::all().flat_map(|tool| tool.strategy.entry.settings).map(|setting| setting.key);
    let keys: VecSet<&str> = settings.chain(["name"]).collect_set();
    json!({ "type": ["string", "object"], "propertyNames": { "enum": keys } })
}
