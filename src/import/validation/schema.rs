//! The types of the Kubernetes API from `api_fields.txt`, and the rules for their fields from `rules.toml`.

use std::sync::LazyLock;

use serde::Deserialize;

use super::scalars::Format;
use crate::base::{Collect, VecMap};

pub(in crate::import) static SCHEMA: LazyLock<Schema> = LazyLock::new(Schema::parse);

pub(in crate::import) struct Schema {
    pub(in crate::import) kinds: Vec<ApiKind>,
    pub(in crate::import) types: VecMap<&'static str, ApiType>,
}

pub(in crate::import) struct ApiKind {
    pub(in crate::import) api_version: &'static str,
    pub(in crate::import) name: &'static str,
    pub(in crate::import) type_name: &'static str,
}

pub(in crate::import) struct ApiType {
    pub(in crate::import) fields: VecMap<&'static str, Shape>,
    pub(super) rules: Rules,
    additions: Vec<Addition>,
}

/// A field, or a value of one, that came after the version against which the import and kubectl are tested.
struct Addition {
    minor: u16,
    field: &'static str,
    value: Option<&'static str>,
}

impl ApiType {
    /// The first minor version with `field`, or with its `value`, if that is a recent addition.
    pub(in crate::import) fn added_in(&self, field: &str, value: Option<&str>) -> Option<u16> {
        self.additions.iter().find(|it| it.field == field && it.value == value).map(|it| it.minor)
    }

    /// The shape of `field`, if Kubernetes 1.`minor` has it.
    pub(in crate::import) fn field_in(&self, field: &str, minor: u16) -> Option<&Shape> {
        self.fields.get(field).filter(|_| self.added_in(field, None).is_none_or(|since| since <= minor))
    }
}

/// The values that a field can have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::import) enum Shape {
    Any,
    Bool,
    Int32,
    Int64,
    IntOrString,
    Quantity,
    String,
    Choice(Vec<&'static str>),
    List(Box<Shape>),
    Map(Box<Shape>),
    Struct(&'static str),
}

/// One table of `rules.toml`, which describes the keys.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Rules {
    pub(super) required: Vec<String>,
    pub(super) not_blank: Vec<String>,
    pub(super) one_of: Vec<String>,
    pub(super) unique: VecMap<String, Vec<String>>,
    pub(super) min: VecMap<String, i64>,
    pub(super) max: VecMap<String, i64>,
    pub(super) choices: VecMap<String, Vec<String>>,
    pub(super) format: VecMap<String, Format>,
}

impl Schema {
    fn parse() -> Schema {
        let mut rules = parse_rules();
        let mut schema = Schema { kinds: Vec::new(), types: VecMap::new() };
        for line in include_str!("api_fields.txt").lines() {
            match line.split(' ').collect_vec()[..] {
                ["kind", api_version, name, type_name] => schema.kinds.push(ApiKind { api_version, name, type_name }),
                ["type", name, ref fields @ ..] => {
                    let fields = fields.iter().copied().map(parse_field).collect_map();
                    let rules = rules.remove(name).unwrap_or_default();
                    schema.types.insert(name, ApiType { fields, rules, additions: Vec::new() });
                }
                ["new", minor, name, field, ref value @ ..] => {
                    let minor = minor.parse().expect("a test parses the embedded fields");
                    let api_type = schema.types.get_mut(name).expect("the types come first");
                    api_type.additions.push(Addition { minor, field, value: value.first().copied() });
                }
                _ => {}
            }
        }
        schema
    }
}

fn parse_rules() -> VecMap<String, Rules> {
    toml::from_str(include_str!("rules.toml")).expect("a test parses the embedded rules")
}

fn parse_field(word: &'static str) -> (&'static str, Shape) {
    word.split_once('=').map_or((word, Shape::String), |(name, shape)| (name, Shape::parse(shape)))
}

impl Shape {
    /// Empty unless the shape is a choice.
    pub(super) fn choices(&self) -> &[&'static str] {
        if let Shape::Choice(choices) = self { choices } else { &[] }
    }

    fn parse(text: &'static str) -> Shape {
        if let Some(item) = text.strip_prefix("[]") {
            return Shape::List(Box::new(Shape::parse(item)));
        }
        if let Some(value) = text.strip_prefix("{}") {
            return Shape::Map(Box::new(Shape::parse(value)));
        }
        if let Some(choices) = text.strip_prefix('|') {
            return Shape::Choice(choices.split('|').collect_vec());
        }
        match text {
            "any" => Shape::Any,
            "bool" => Shape::Bool,
            "int32" => Shape::Int32,
            "int64" => Shape::Int64,
            "int-or-string" => Shape::IntOrString,
            "quantity" => Shape::Quantity,
            "string" => Shape::String,
            name => Shape::Struct(name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fields_cover_the_newest_version() {
        assert!(crate::world::behaviour::is_generated_for_newest(include_str!("api_fields.txt")));
    }

    #[test]
    fn every_rule_names_a_field_of_the_api() {
        for (name, rules) in parse_rules() {
            let keyed = rules.unique.keys().chain(rules.min.keys()).chain(rules.max.keys());
            let keyed = keyed.chain(rules.choices.keys()).chain(rules.format.keys());
            for field in keyed.chain(&rules.required).chain(&rules.one_of).chain(&rules.not_blank) {
                assert!(SCHEMA.types[name.as_str()].fields.contains_key(field.as_str()), "{name}.{field}");
            }
        }
    }
}
