//! Tests that the import classifies every Kubernetes API field in `api_fields.txt`, a listing that is generated from
//! the API server's OpenAPI schema. That file says how to regenerate it.

use super::objects::field_rules_for_kind;
use super::rule::{FieldHandling, FieldRuleSet, field_rules_for_key};
use crate::base::VecMap;
use crate::import::objects::kinds::Kind;

const KUBERNETES_API_FIELD_LISTING: &str = include_str!("api_fields.txt");

/// For each line of the Kubernetes API field list that starts with `line_prefix`, yields the words after the prefix.
fn api_field_list_rows_with_prefix(line_prefix: &str) -> impl Iterator<Item = Vec<&'static str>> {
    KUBERNETES_API_FIELD_LISTING
        .lines()
        .filter_map(move |line| Some(line.strip_prefix(line_prefix)?.split_whitespace().collect()))
}

/// Returns the field paths below a Kubernetes API type that have no rule in `schema`.
fn unclassified_field_paths(types: &VecMap<&str, Vec<&str>>, type_name: &str, schema: FieldRuleSet) -> Vec<String> {
    let mut paths = Vec::new();
    for field in &types[type_name] {
        let (key, of_type) = field.split_once('=').map_or((*field, None), |(key, type_name)| (key, Some(type_name)));
        let rules = field_rules_for_key(schema, key);
        paths.extend(rules.is_empty().then(|| key.to_owned()));
        for rule in rules {
            if let (FieldHandling::Nested(inner), Some(type_name)) = (rule.handling, of_type) {
                paths.extend(
                    unclassified_field_paths(types, type_name, inner).iter().map(|path| format!("{key}.{path}")),
                );
            }
        }
    }
    paths
}

fn fields_by_api_type() -> VecMap<&'static str, Vec<&'static str>> {
    api_field_list_rows_with_prefix("type ").map(|words| (words[0], words[1..].to_vec())).collect()
}

#[test]
fn every_field_of_the_api_is_classified() {
    let (types, mut missing) = (fields_by_api_type(), Vec::new());
    for words in api_field_list_rows_with_prefix("kind ") {
        let (group, kind) = words[0].split_once('/').unwrap();
        let schema =
            field_rules_for_kind(Kind::classify(group, kind), kind).unwrap_or_else(|| panic!("{kind} has no rules"));
        missing.extend(unclassified_field_paths(&types, words[1], schema).iter().map(|path| format!("{kind}.{path}")));
    }
    assert!(api_field_list_rows_with_prefix("kind ").count() > 20);
    assert_eq!(missing, Vec::<String>::new());
}

#[test]
fn new_api_field_is_reported_as_unclassified() {
    let mut types = fields_by_api_type();
    types.get_mut("core.Probe").unwrap().push("jitter");
    let found = unclassified_field_paths(
        &types,
        "apps.Deployment",
        field_rules_for_kind(Kind::Deployment, "Deployment").unwrap(),
    );
    assert!(found.contains(&"spec.template.spec.containers.readinessProbe.jitter".to_owned()), "{found:?}");
}
