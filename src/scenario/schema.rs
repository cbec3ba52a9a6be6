//! The JSON Schema (draft-07) of a scenario file, generated from the setting definitions that the parser uses.

use serde_json::{Map, Value as Json, json};

use super::context::{SCHEMA, VERSION_PATTERN, closed_object_schema, json_schema_properties};
use super::platform::balancer_records::API_LOAD_BALANCER_PRESETS;
use super::platform::control_plane_records::{
    API_SERVER_TABLE, CLUSTER_TIMINGS_TABLE, CONTROL_PLANE_TABLE, CONTROLLER_MANAGER_TABLE, ETCD_TABLE,
};
use super::platform::layout::schema as layout;
use super::platform::pool::{MAX_NODE_PRICE_PER_HOUR, PRICE_PER_HOUR_KEY, REPLACEMENT_NAME_KEY};
use super::platform::pool_records::{CLOUD_SETTINGS_TABLE, INSTANCE_PRESETS, NODE_GROUP_PRESETS, NODE_POOL_TABLE};
use super::settings::section::{SettingPresetCatalog, TomlTableDefinition};
use super::upgrade::objective::{
    MAX_FAULT_COUNT_IN_PASS_CRITERIA, PASS_CRITERIA_TABLE, RISK_BUDGET_TABLE, SIMULATION_LIMITS_TABLE,
    UPGRADE_TIME_LIMIT_TABLE,
};
use super::upgrade::probe::{
    PROBE_KINDS_BY_NAME, PROBE_TARGET_ALL_MEMBERS, PROBE_TARGET_LOAD_BALANCER, SYNTHETIC_PROBE_TABLE,
};
use super::workload::app_records::{
    BAD_APP_VERSION_TABLE, CONTAINER_PROBE_TABLE, HPA_TABLE, INGRESS_CONTROLLER_PRESETS, SIDECAR_TABLE, VOLUME_TABLE,
    WORKLOAD_TABLE,
};
use super::workload::containers::{APPLICATION_TABLE, CONTAINER_TABLE};
use super::workload::network_records::{
    CLIENT_ADDRESS_CACHE_TABLE, DNS_QUERIES_TABLE, L2_ANNOUNCEMENT_PRESETS, SERVE_AFTER_SIGTERM_TABLE,
    SERVICE_OPTIONS_TABLE,
};
use super::workload::operators::{
    APP_DATA_REPLICATION_TOML_TABLE, EVICTION_WEBHOOK_TOML_TABLE, WORKLOAD_OPERATOR_TOML_TABLE,
};
use super::workload::pdb::PDB_TABLE;
use super::workload::rollout_records::{
    DAEMON_SET_ROLLOUT_TABLE, DEPLOYMENT_ROLLOUT_TABLE, STATEFUL_SET_ROLLOUT_TABLE,
};
use super::workload::service_balancer_records::SERVICE_LOAD_BALANCER_PRESETS;
use super::workload::traffic_records::{CLIENT_GROUP_TABLE, REQUEST_RATE_CYCLE_TABLE};
use super::workload::webhook::WEBHOOK_TABLE;
use super::workload::{network, operators};
use crate::base::Collect;
use crate::config::CatalogEntry;
use crate::fault::CATALOG as FAULTS;
use crate::strategy::CATALOG as STRATEGIES;
use crate::strategy::delivery::CATALOG as DELIVERIES;

const DNS_LABEL_PATTERN: &str = "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$";

/// The JSON Schema of a scenario.
pub fn schema() -> Json {
    let properties = json!({
        "schema": { "const": SCHEMA, "description": "Version of the scenario file format." },
        "name": {
            "type": "string", "pattern": DNS_LABEL_PATTERN, "description": "Scenario name; defaults to the file name."
        },
        "about": { "type": "string", "description": "A short description of the question that the scenario answers." },
        "accept": super::gaps::accept_list_json_schema(),
        "gap": super::gaps::unsimulated_input_json_schema(),
        "preflight": super::preflight::preflight_json_schema(),
        "unused": super::gaps::unused_json_schema(),
        "assumed": super::assumed::assumed_values_json_schema(),
        "strict": {
            "type": "boolean",
            "default": false,
            "description": "Whether to exit 3 when the upgrade passes only if an assumed value is right (--strict).",
        },
        "cluster": cluster_schema(),
        "node_pool": { "type": "array", "items": pool_schema() },
        "app": {
            "type": "object", "propertyNames": { "pattern": DNS_LABEL_PATTERN },
            "additionalProperties": workload_table_schema()
        },
        "budget": { "type": "array", "items": pdb_table_schema() },
        "resource_quota": layout::resource_quota_schema(),
        "subnet": layout::subnets_schema(),
        "strategy": strategy_schema(),
        "rollout": { "type": "array", "items": rollout_schema() },
        "webhook": { "type": "array", "items": webhook_schema() },
        "actor": { "type": "array", "items": actor_table_json_schema() },
        "fault": { "type": "array", "items": fault_schema() },
        "probe": { "type": "array", "items": probe_table_schema() },
        "objective": pass_criteria_json_schema(),
        "limits": section_json_schema(&SIMULATION_LIMITS_TABLE, &[], &[]),
        "variant": super::variant::variant_json_schema(),
    });
    let mut root = closed_object_schema(properties, &["schema", "cluster", "strategy"]);
    set_schema_keyword(&mut root, "$schema", json!("http://json-schema.org/draft-07/schema#"));
    set_schema_keyword(&mut root, "title", json!("rollproof scenario"));
    root
}

fn set_schema_keyword(schema: &mut Json, key: &str, value: Json) {
    if let Some(fields) = schema.as_object_mut() {
        fields.insert(key.to_owned(), value);
    }
}

fn section_json_schema(section: &TomlTableDefinition, extra_properties: &[(&str, Json)], required: &[&str]) -> Json {
    let mut all = json_schema_properties(section.entry);
    for optional in section.optionals {
        for (key, mut inner) in json_schema_properties(&optional.entry) {
            let mut take = |name: &str| inner.as_object_mut().and_then(|fields| fields.remove(name));
            let (default, about) = (take("default"), take("description"));
            let default = if optional.is_unset_by_default { Some(json!(optional.disabling_keyword)) } else { default };
            let mut choices = vec![json!({ "const": optional.disabling_keyword }), inner];
            let percentage = json!({ "type": "string", "pattern": r"^[0-9]+(\.[0-9]+)?%$" });
            choices.extend(optional.accepts_percentage.then_some(percentage));
            let either = json!({ "description": about, "default": default, "anyOf": choices });
            all.insert(key, either);
        }
    }
    all.extend(extra_properties.iter().map(|(key, schema)| ((*key).to_owned(), schema.clone())));
    let mut schema = closed_object_schema(Json::Object(all), required);
    set_schema_keyword(&mut schema, "description", json!(section.entry.about));
    schema
}

/// The JSON Schema of a preset key: a preset name, a table that overrides a preset, or one of `other_choices`. The
/// default is `none` if that is in `other_choices`, or else the first preset.
fn preset_key_json_schema(presets: &SettingPresetCatalog, other_choices: &[&str]) -> Json {
    let names = presets.presets.iter().map(|preset| preset.entry.name).collect_vec();
    let name = json!({ "type": "string", "enum": names, "default": names[0] });
    let mut table = section_json_schema(presets.presets[0], &[("preset", name)], &[]);
    // Each preset has its own defaults, so the JSON Schema cannot state a `default` for any key.
    if let Some(properties) = table.get_mut("properties").and_then(Json::as_object_mut) {
        for schema in properties.values_mut().filter_map(Json::as_object_mut) {
            schema.remove("default");
        }
    }
    set_schema_keyword(&mut table, "description", json!(presets.description));
    let default = other_choices.iter().find(|word| **word == "none").unwrap_or(&names[0]);
    set_schema_keyword(&mut table, "default", json!(default));
    keyword_or_table_schema(&[&names, other_choices].concat(), table)
}

/// A schema that accepts one of `words` or a table. It branches on the value's type so that an editor can name the
/// wrong key; with plain alternatives, it could only report that neither matches.
fn keyword_or_table_schema(words: &[&str], mut table: Json) -> Json {
    let keys = table.as_object_mut().and_then(|table| table.remove("oneOf"));
    set_schema_keyword(&mut table, "type", json!(["string", "object"]));
    // Editors complete values from `anyOf`, so list the keywords there. Its second element, `{}`, also allows a table.
    set_schema_keyword(&mut table, "anyOf", json!([{ "enum": words }, {}]));
    set_schema_keyword(&mut table, "if", json!({ "type": "string" }));
    set_schema_keyword(&mut table, "then", json!({ "enum": words }));
    if let Some(keys) = keys {
        set_schema_keyword(&mut table, "else", json!({ "oneOf": keys }));
    }
    table
}

fn version_schema() -> Json {
    json!({ "type": "string", "pattern": VERSION_PATTERN })
}

fn duration_schema() -> Json {
    let fields = json_schema_properties(CONTAINER_PROBE_TABLE.entry);
    let pattern = fields.get("initial_delay").and_then(|field| field.get("pattern"));
    pattern.map_or_else(|| json!({ "type": "string" }), |pattern| json!({ "type": "string", "pattern": pattern }))
}

fn table_or_none_json_schema(table_schema: Json) -> Json {
    keyword_or_table_schema(&["none"], table_schema)
}

fn cluster_schema() -> Json {
    let versions =
        |required: &[&str]| closed_object_schema(json!({ "from": version_schema(), "to": version_schema() }), required);
    let mut plane = layout::node_group_schema_properties();
    plane.extend([
        ("load_balancer", preset_key_json_schema(&API_LOAD_BALANCER_PRESETS, &[])),
        (super::cloud::MANAGED_CONTROL_PLANE_KEY, super::platform::managed::managed_control_plane_key_schema()),
        ("api_server", section_json_schema(&API_SERVER_TABLE, &[], &[])),
        ("controllers", section_json_schema(&CONTROLLER_MANAGER_TABLE, &[], &[])),
        ("machine", preset_key_json_schema(&INSTANCE_PRESETS, &[])),
        ("group", preset_key_json_schema(&NODE_GROUP_PRESETS, &[])),
    ]);
    let plane = section_json_schema(&CONTROL_PLANE_TABLE, &plane, &[]);
    let etcd = section_json_schema(&ETCD_TABLE, &[("version", versions(&[]))], &[]);
    let mut properties = json!({
        "version": versions(&["from", "to"]),
        "control_plane": plane,
        "allow_pending_pods": layout::allow_pending_pods_schema(),
        "etcd": etcd,
        "timings": section_json_schema(&CLUSTER_TIMINGS_TABLE, &[], &[]),
        "cloud": section_json_schema(&CLOUD_SETTINGS_TABLE, &[], &[]),
    });
    super::stress::schemas().into_iter().for_each(|(key, schema)| properties[key] = schema);
    closed_object_schema(properties, &["version"])
}

fn dns_label_schema() -> Json {
    json!({ "type": "string", "pattern": DNS_LABEL_PATTERN })
}

fn pool_schema() -> Json {
    let mut more = layout::node_group_schema_properties();
    more.extend([
        ("name", dns_label_schema()),
        ("machine", preset_key_json_schema(&INSTANCE_PRESETS, &[])),
        ("group", preset_key_json_schema(&NODE_GROUP_PRESETS, &[])),
    ]);
    more.push(("strategy", super::upgrade::pool_strategy::pool_strategy_json_schema()));
    let about = "Price of one of the pool's nodes for one hour, in any currency. It gives the cost of extra nodes.";
    let price = json!({ "type": "number", "minimum": 0, "maximum": MAX_NODE_PRICE_PER_HOUR, "description": about });
    more.push((PRICE_PER_HOUR_KEY, price));
    let about = "Name of the second pool that eksctl and blue-green-manual create. New nodes have it in labels such as \
                 eks.amazonaws.com/nodegroup. The default is NAME-new.";
    more.push((REPLACEMENT_NAME_KEY, json!({ "type": "string", "description": about })));
    section_json_schema(&NODE_POOL_TABLE, &more, &["name"])
}

fn int_or_percent_schema() -> Json {
    json_schema_properties(DEPLOYMENT_ROLLOUT_TABLE.entry).remove("max_surge").map_or(Json::Null, |mut bound| {
        if let Some(fields) = bound.as_object_mut() {
            fields.remove("description");
            fields.remove("default");
        }
        bound
    })
}

fn pdb_json_schema_with_properties(extra_properties: &[(&str, Json)], required: &[&str]) -> Json {
    let bounds = [("min_available", int_or_percent_schema()), ("max_unavailable", int_or_percent_schema())];
    let mut schema = section_json_schema(&PDB_TABLE, &[&bounds[..], extra_properties].concat(), required);
    let exactly_one_bound = json!([{ "required": ["min_available"] }, { "required": ["max_unavailable"] }]);
    set_schema_keyword(&mut schema, "oneOf", exactly_one_bound);
    schema
}

fn pdb_table_schema() -> Json {
    let apps = json!({ "type": "array", "items": { "type": "string" }, "minItems": 1 });
    pdb_json_schema_with_properties(&[("name", dns_label_schema()), ("apps", apps)], &["name", "apps"])
}

fn workload_table_schema() -> Json {
    let probe = || table_or_none_json_schema(section_json_schema(&CONTAINER_PROBE_TABLE, &[], &[]));
    let mut rollouts = [&DEPLOYMENT_ROLLOUT_TABLE, &STATEFUL_SET_ROLLOUT_TABLE, &DAEMON_SET_ROLLOUT_TABLE]
        .map(|rollout| section_json_schema(rollout, &[], &[]))
        .to_vec();
    rollouts.push(json!({}));
    let groups = json!({
        "type": "object", "propertyNames": { "pattern": DNS_LABEL_PATTERN },
        "additionalProperties": client_group_schema()
    });
    let removed = crate::world::behaviour::removed_apis::ALL_REMOVED_APIS.iter().map(|api| api.name).collect_vec();
    let replication_fields = operators::data_replication_json_schema_fields();
    let operator_fields = operators::operator_schema_properties();
    let mut more = layout::workload_schema_properties();
    more.extend([
        ("role", super::workload::role::workload_role_json_schema()),
        ("object", super::workload::objects::kubernetes_object_ref_json_schema()),
        ("max_exposed", super::workload::workload_limit::request_loss_risk_time_limit_schema()),
        ("sidecar", section_json_schema(&SIDECAR_TABLE, &[], &[])),
        (
            "container",
            json!({ "type": "object", "additionalProperties": section_json_schema(&CONTAINER_TABLE, &[], &[]) }),
        ),
        ("readiness", probe()),
        ("liveness", probe()),
        ("startup", probe()),
        ("rollout", json!({ "type": "object", "anyOf": rollouts })),
        ("flaw", section_json_schema(&BAD_APP_VERSION_TABLE, &[], &[])),
        ("router", preset_key_json_schema(&INGRESS_CONTROLLER_PRESETS, &["none"])),
        ("volume", table_or_none_json_schema(section_json_schema(&VOLUME_TABLE, &[], &[]))),
        ("pdb", table_or_none_json_schema(pdb_json_schema_with_properties(&[], &[]))),
        ("hpa", table_or_none_json_schema(section_json_schema(&HPA_TABLE, &[], &[]))),
        ("load_balancer", preset_key_json_schema(&SERVICE_LOAD_BALANCER_PRESETS, &[])),
        ("replication", section_json_schema(&APP_DATA_REPLICATION_TOML_TABLE, &replication_fields, &[])),
        ("operator", section_json_schema(&WORKLOAD_OPERATOR_TOML_TABLE, &operator_fields, &[])),
        (network::L2_ANNOUNCEMENT_KEY, preset_key_json_schema(&L2_ANNOUNCEMENT_PRESETS, &["none"])),
        (network::L2_SPEAKER_KEY, network::l2_speaker_schema()),
        ("traffic", groups),
        ("uses_apis", json!({ "type": "array", "items": { "enum": removed } })),
    ]);
    for table in [&SERVE_AFTER_SIGTERM_TABLE, &SERVICE_OPTIONS_TABLE, &APPLICATION_TABLE] {
        let schema = section_json_schema(table, &[], &[]);
        let keys = table.entry.settings.iter().map(|it| it.key).chain(table.optionals.iter().map(|it| it.key()));
        more.extend(keys.map(|key| (key, schema["properties"][key].clone())));
    }
    let mut schema = section_json_schema(&WORKLOAD_TABLE, &more, &[]);
    for (keyword, decided) in rollout_schema_by_workload_kind() {
        set_schema_keyword(&mut schema, &keyword, decided);
    }
    schema
}

/// Selects the schema of `rollout` by the workload's `kind`, which defaults to Deployment; see [`tagged_union_schema`].
fn rollout_schema_by_workload_kind() -> Map<String, Json> {
    let held = |at: usize| {
        let place = format!("#/properties/app/additionalProperties/properties/rollout/anyOf/{at}");
        json!({ "properties": { "rollout": { "$ref": place } } })
    };
    let daemon = if_key_equals_schema("kind", &json!("DaemonSet"), held(2), held(0));
    if_key_equals_schema("kind", &json!("StatefulSet"), held(1), Json::Object(daemon))
}

fn client_group_schema() -> Json {
    let rate = json!({ "type": "number", "minimum": 0 });
    let step = closed_object_schema(json!({ "at": duration_schema(), "rps": rate }), &["at", "rps"]);
    let from = json!({
        "type": "string",
        "pattern": "^(outside|(pool|app):[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)$",
        "description": "Where the clients run: on each node of a pool (pool:NAME), in each pod of a workload \
            (app:NAME), or outside the cluster (outside).",
    });
    let steps = json!({ "type": "array", "items": step });
    let via = json!({
        "type": "string",
        "description": "The workload that requests pass through first, such as an ingress controller or a frontend.",
    });
    let more = [
        ("from", from),
        ("via", via),
        ("steps", steps),
        ("wave", table_or_none_json_schema(section_json_schema(&REQUEST_RATE_CYCLE_TABLE, &[], &[]))),
        ("dns_queries", table_or_none_json_schema(section_json_schema(&DNS_QUERIES_TABLE, &[], &[]))),
        ("address_cache", table_or_none_json_schema(section_json_schema(&CLIENT_ADDRESS_CACHE_TABLE, &[], &[]))),
    ];
    section_json_schema(&CLIENT_GROUP_TABLE, &more, &["from"])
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
    let mut schema = closed_object_schema(Json::Object(properties), required);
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
        if std::ptr::eq(*strategy, &crate::strategy::own_plan::PLAN) {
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

fn webhook_schema() -> Json {
    let rules = json!({
        "type": "array",
        "items": { "type": "string" },
        "minItems": 1,
        "description": "API operations and resources that the webhook intercepts, such as \"CREATE pods\".",
    });
    let exempt = json!({
        "type": "array",
        "items": { "type": "string" },
        "description": "Workloads that the webhook's namespaceSelector excludes.",
    });
    let eviction_fields = operators::eviction_hook_schema_properties();
    let evictions = section_json_schema(&EVICTION_WEBHOOK_TOML_TABLE, &eviction_fields, &["of"]);
    let more = [
        ("name", dns_label_schema()),
        ("app", json!({ "type": "string" })),
        ("rules", rules),
        ("exempt", exempt),
        ("evictions", evictions),
    ];
    section_json_schema(&WEBHOOK_TABLE, &more, &["name", "app", "rules"])
}

fn rollout_schema() -> Json {
    let all = DELIVERIES.iter().map(|tool| {
        let extra = vec![("app", json!({ "type": "string" })), ("at", duration_schema())];
        union_alternative_schema(tool.entry, "tool", extra, &["app", "tool", "at"])
    });
    tagged_union_schema("tool", "#/properties/rollout/items", all)
}

fn actor_table_json_schema() -> Json {
    let actors = crate::strategy::beside::CATALOG.iter();
    let all = actors.map(|actor| union_alternative_schema(actor.entry, "name", Vec::new(), &["name"]));
    tagged_union_schema("name", "#/properties/actor/items", all)
}

fn fault_schema() -> Json {
    let all = FAULTS.iter().map(|kind| {
        let (mut extra, mut required) = (Vec::new(), vec!["kind"]);
        let at = "When to inject the fault: a time such as \"5m\", a share of the workers upgraded such as \"50%\", or \
            an upgrade phase such as \"master-2:transition\".";
        extra.push(("at", json!({ "type": "string", "description": at })));
        extra.push(("offset", duration_schema()));
        let mut every = duration_schema();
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
            extra.push(("lasting", json!({ "default": default, "anyOf": [{ "const": "never" }, duration_schema()] })));
        }
        let mut schema = union_alternative_schema(kind.entry, "kind", extra, &required);
        set_schema_keyword(&mut schema, "oneOf", json!([{ "required": ["at"] }, { "required": ["every"] }]));
        schema
    });
    tagged_union_schema("kind", "#/properties/fault/items", all)
}

fn probe_table_schema() -> Json {
    let kinds = PROBE_KINDS_BY_NAME.map(|(name, _)| name);
    let target = json!({
        "type": "string",
        "pattern": format!("^({PROBE_TARGET_ALL_MEMBERS}|{PROBE_TARGET_LOAD_BALANCER}|master-[1-9][0-9]*)$"),
        "description": "Target of the synthetic probe: all control-plane nodes (each-member), one of them (such as \
            master-1), or the API load balancer (load-balancer).",
    });
    let kind = json!({
        "type": "string",
        "enum": kinds,
        "description": "Request that the synthetic probe sends: a put to etcd, or a write through an API server.",
    });
    let more = [("name", dns_label_schema()), ("kind", kind), ("target", target)];
    section_json_schema(&SYNTHETIC_PROBE_TABLE, &more, &["name", "kind", "target"])
}

fn pass_criteria_json_schema() -> Json {
    let names = crate::observe::laws::CATALOG.iter().map(crate::observe::laws::BuiltinInvariant::name).collect_vec();
    let laws = json!({ "type": "array", "items": { "type": "string", "enum": names } });
    let with_faults = section_json_schema(&PASS_CRITERIA_TABLE, &[("laws", laws.clone())], &[]);
    let faults = json!({
        "type": "object",
        "description": "Downtime limits for runs with injected faults, keyed by the number of faults.",
        "propertyNames": { "pattern": format!("^[1-{MAX_FAULT_COUNT_IN_PASS_CRITERIA}]$") },
        "additionalProperties": with_faults,
    });
    let max_duration = section_json_schema(&UPGRADE_TIME_LIMIT_TABLE, &[], &[])["properties"]["max_duration"].clone();
    let risk = |key: &'static str| (key, section_json_schema(&RISK_BUDGET_TABLE, &[], &[])["properties"][key].clone());
    let more = [("max_duration", max_duration), risk("max_chance"), risk("mtbf"), ("laws", laws), ("faults", faults)];
    section_json_schema(&PASS_CRITERIA_TABLE, &more, &[])
}
