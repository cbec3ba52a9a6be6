//! Checks the field rules against the API server's OpenAPI schema. `api_fields.txt` says how it is generated.

use std::collections::BTreeMap;

use super::objects::schema;
use super::rule::{Class, Schema, rules_for};
use crate::import::kinds::Kind;

const API_FIELDS: &str = include_str!("api_fields.txt");

/// The words after `keyword` in each line that starts with it.
fn lines(keyword: &str) -> impl Iterator<Item = Vec<&'static str>> {
    API_FIELDS.lines().filter_map(move |line| Some(line.strip_prefix(keyword)?.split_whitespace().collect()))
}

/// The paths below an API type that `schema` does not classify.
fn unclassified(types: &BTreeMap<&str, Vec<&str>>, name: &str, schema: Schema) -> Vec<String> {
    let mut paths = Vec::new();
    for field in &types[name] {
        let (key, of_type) = field.split_once('=').map_or((*field, None), |(key, name)| (key, Some(name)));
        let rules = rules_for(schema, key);
        paths.extend(rules.is_empty().then(|| key.to_owned()));
        for rule in rules {
            if let (Class::Nested(inner), Some(name)) = (rule.class, of_type) {
                paths.extend(unclassified(types, name, inner).iter().map(|path| format!("{key}.{path}")));
            }
        }
    }
    paths
}

fn types() -> BTreeMap<&'static str, Vec<&'static str>> {
    lines("type ").map(|words| (words[0], words[1..].to_vec())).collect()
}

#[test]
fn every_field_of_the_api_is_classified() {
    let (types, mut missing) = (types(), Vec::new());
    for words in lines("kind ") {
        let (group, kind) = words[0].split_once('/').unwrap();
        let schema = schema(Kind::of(group, kind), kind).unwrap_or_else(|| panic!("{kind} has no rules"));
        missing.extend(unclassified(&types, words[1], schema).iter().map(|path| format!("{kind}.{path}")));
    }
    assert!(lines("kind ").count() > 20);
    assert_eq!(missing, Vec::<String>::new());
}

#[test]
fn a_field_that_the_api_adds_is_found() {
    let mut types = types();
    types.get_mut("core.Probe").unwrap().push("jitter");
    let found = unclassified(&types, "apps.Deployment", schema(Kind::Deployment, "Deployment").unwrap());
    assert!(found.contains(&"spec.template.spec.containers.readinessProbe.jitter".to_owned()), "{found:?}");
}
