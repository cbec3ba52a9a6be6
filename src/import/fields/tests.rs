//! Tests that the import classifies every field of the Kubernetes API's schema.

use super::objects::field_rules_for_kind;
use super::rule::{FieldHandling, FieldRuleSet, field_rules_for_key};
use crate::import::objects::kinds::Kind;
use crate::import::validation::schema::{SCHEMA, Shape};

/// Returns the field paths below a value of this shape that have no rule in `schema`.
fn unclassified_paths(shape: &Shape, schema: FieldRuleSet) -> Vec<String> {
    if let Shape::List(item) = shape {
        return unclassified_paths(item, schema);
    }
    let Shape::Struct(name) = shape else { return Vec::new() };
    let mut paths = Vec::new();
    for (key, shape) in &SCHEMA.types[name].fields {
        let rules = field_rules_for_key(schema, key);
        paths.extend(rules.is_empty().then(|| (*key).to_owned()));
        for rule in rules {
            if let FieldHandling::Nested(inner) = rule.handling {
                paths.extend(unclassified_paths(shape, inner).iter().map(|path| format!("{key}.{path}")));
            }
        }
    }
    paths
}

#[test]
fn every_field_of_the_api_is_classified() {
    assert!(SCHEMA.kinds.len() > 20);
    for kind in &SCHEMA.kinds {
        let group = kind.api_version.rsplit_once('/').map_or("", |(group, _)| group);
        let schema = field_rules_for_kind(Kind::classify(group, kind.name), kind.name).expect(kind.name);
        assert_eq!(unclassified_paths(&Shape::Struct(kind.type_name), schema), Vec::<String>::new(), "{}", kind.name);
    }
}

#[test]
fn a_field_without_a_rule_is_reported_with_its_path() {
    let rules = field_rules_for_kind(Kind::DaemonSet, "DaemonSet").unwrap();
    let found = unclassified_paths(&Shape::Struct("apps.Deployment"), rules);
    assert!(found.contains(&"spec.replicas".to_owned()), "{found:?}");
}
