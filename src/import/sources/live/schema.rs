//! Finds the custom kinds whose OpenAPI schema shows that they cannot run pods.

use crate::base::{Collect, VecMap, VecSet};

use serde::Deserialize;
use serde_json::Value;

/// Substrings of lower-case field names, at any depth, that suggest that a resource declares pods.
const POD_DECLARING_FIELD_SUBSTRINGS: [&str; 7] =
    ["replica", "instances", "nodecount", "containers", "podtemplate", "podspec", "image"];

/// Fields directly under `spec` that operators use for a pod count or a pod template.
const POD_DECLARING_SPEC_FIELDS: [&str; 4] = ["size", "nodes", "members", "template"];

#[derive(Deserialize)]
struct OpenApiDocument {
    definitions: VecMap<String, Value>,
}

/// The kinds, each as `Kind.group`, that declare no pods in any served version. Empty if the document is unreadable.
pub(super) fn podless_kinds(openapi: &[u8]) -> VecSet<String> {
    let definitions = serde_json::from_slice::<OpenApiDocument>(openapi).map(|all| all.definitions).unwrap_or_default();
    let mut may_have_pods: VecMap<String, bool> = VecMap::new();
    for schema in definitions.values() {
        for id in schema["x-kubernetes-group-version-kind"].as_array().into_iter().flatten() {
            let (Some(kind), Some(group)) = (id["kind"].as_str(), id["group"].as_str()) else { continue };
            *may_have_pods.entry(format!("{kind}.{group}")).or_default() |= schema_may_declare_pods(schema);
        }
    }
    may_have_pods.into_iter().filter(|(_, may)| !may).map(|(kind, _)| kind).collect_set()
}

/// Whether objects with this OpenAPI schema could make an operator create pods. Also true if the schema or its `spec`
/// lists no properties, because it then allows any field.
fn schema_may_declare_pods(kind_schema: &Value) -> bool {
    let is_free_form = |schema: &Value| schema["properties"].as_object().is_none_or(serde_json::Map::is_empty);
    let spec = &kind_schema["properties"]["spec"];
    let mut fields = kind_schema["properties"].as_object().into_iter().flatten();
    is_free_form(kind_schema)
        || (!spec.is_null() && is_free_form(spec))
        || POD_DECLARING_SPEC_FIELDS.iter().any(|field| !spec["properties"][field].is_null())
        || fields.any(|(name, schema)| name != "status" && field_declares_pods(name, schema))
}

fn field_declares_pods(name: &str, schema: &Value) -> bool {
    let name = name.to_lowercase();
    let mut fields = schema["properties"].as_object().into_iter().flatten();
    let mut elements = ["items", "additionalProperties"].into_iter().filter_map(|key| schema.get(key));
    POD_DECLARING_FIELD_SUBSTRINGS.iter().any(|word| name.contains(word))
        || fields.any(|(name, schema)| field_declares_pods(name, schema))
        || elements.any(|schema| field_declares_pods("", schema))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_kind_counts_as_podless_only_if_its_schema_is_complete_and_has_no_pod_fields() {
        let with_spec = |spec: Value| json!({ "properties": { "spec": spec, "status": { "properties": {} } } });
        let with_field = |name: &str, schema: Value| with_spec(json!({ "properties": { name: schema } }));
        assert!(!schema_may_declare_pods(&with_field("dnsNames", json!({ "items": { "type": "string" } }))));
        assert!(!schema_may_declare_pods(
            &json!({ "properties": { "driver": {}, "status": { "properties": { "image": {} } } } })
        ));
        for may in [
            with_field("instances", json!({})),
            with_field("size", json!({})),
            with_field("nodeSets", json!({ "items": { "properties": { "podTemplate": {} } } })),
            with_spec(json!({ "x-kubernetes-preserve-unknown-fields": true })),
            with_spec(json!({ "$ref": "#/definitions/Spec" })),
            json!({ "type": "object" }),
        ] {
            assert!(schema_may_declare_pods(&may), "{may}");
        }
        assert!(podless_kinds(b"").is_empty());
    }
}
