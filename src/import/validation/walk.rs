//! Compares each value of an object with the schema and its rules.

use super::scalars::{Format, Scalar};
use super::schema::{ApiType, Rules, SCHEMA, Shape};
use super::{Flaw, Rejection, Scope, relations, requests};
use crate::base::{Collect, VecSet};
use crate::config::{Resource, nearest};
use crate::import::objects::Object;
use crate::import::syntax::tree::{YamlRef, YamlValue};
use crate::world::behaviour::NEWEST_MINOR;

/// The API server writes these fields itself, and the parser drops the value of the first.
const SKIPPED_KEYS: [&str; 2] = ["managedFields", "status"];

/// The rules that apply to one field's value, and to the items in it.
#[derive(Clone, Copy)]
struct Field<'a> {
    key: &'a str,
    owner: &'static ApiType,
    /// Whether an empty string stands for the default.
    may_be_blank: bool,
}

impl<'a> Field<'a> {
    fn new(key: &'a str, owner: &'static ApiType) -> Field<'a> {
        Field { key, owner, may_be_blank: owner.rules.not_blank.iter().all(|other| other != key) }
    }
}

pub(super) struct Walk<'a> {
    object: Object<'a>,
    scope: Scope,
    /// The minor version of the API server.
    minor: u16,
    path: Vec<&'a str>,
    /// The index in each list on the way, with the length that `path` has at that list.
    indexes: Vec<(usize, usize)>,
    found: Vec<Rejection<'a>>,
}

impl<'a> Walk<'a> {
    pub(super) fn run(object: Object<'a>, type_name: &'static str, scope: Scope, minor: u16) -> Vec<Rejection<'a>> {
        let mut walk = Walk { object, scope, minor, path: Vec::new(), indexes: Vec::new(), found: Vec::new() };
        walk.visit_struct(object.yaml, type_name);
        walk.check_name(type_name);
        walk.found
    }

    fn reject(&mut self, yaml: YamlRef<'a>, flaw: Flaw, problem: impl Into<String>, help: impl Into<String>) {
        let is_reported = match flaw {
            Flaw::Type => true,
            Flaw::Syntax | Flaw::Value => self.scope >= Scope::Fragment,
            Flaw::Conflict => self.scope >= Scope::Whole,
            Flaw::Omission => self.scope >= Scope::Current,
        };
        if is_reported {
            let (problem, help) = (problem.into(), help.into());
            let path = self.path.clone();
            self.found.push(Rejection {
                object: self.object,
                path,
                location: yaml.location(),
                flaw,
                problem,
                help,
                indexed: self.indexed_path(),
                answer: None,
            });
        }
    }

    fn indexed_path(&self) -> String {
        let mut keys = self.path.iter().map(|key| (*key).to_owned()).collect_vec();
        for (depth, index) in &self.indexes {
            keys[depth - 1] += &format!("[{index}]");
        }
        keys.join(".")
    }

    fn is_request(&self) -> bool {
        self.scope == Scope::Request
    }

    /// Gives the last rejection of a request the API server's words.
    fn answer(&mut self, words: &str) {
        if let (true, Some(last)) = (self.is_request(), self.found.last_mut()) {
            last.answer = Some(words.to_owned());
        }
    }

    /// Whether a tool has yet to substitute the text.
    fn is_placeholder(&self, text: &str) -> bool {
        !self.is_request() && (text.contains('$') || text.contains("{{"))
    }

    /// Like [`Walk::reject`], for the field at the dotted `path` below `parent`.
    fn reject_at(&mut self, parent: YamlRef<'a>, path: &'a str, flaw: Flaw, problem: &str, help: &str) {
        let depth = self.path.len();
        self.path.extend(path.split('.'));
        self.reject(parent.get(path).unwrap_or(parent), flaw, problem, help);
        self.path.truncate(depth);
    }

    fn check_name(&mut self, type_name: &str) {
        let format = match type_name {
            "core.Namespace" | "core.Service" | "apps.StatefulSet" => Format::DnsLabel,
            "policy.PodDisruptionBudget" | "apiregistration.APIService" => Format::PathSegment,
            _ => Format::Subdomain,
        };
        let name = self.object.name;
        let is_numbered = type_name == "core.Service" && name.starts_with(|c: char| c.is_ascii_digit());
        if name.is_empty() && self.object.yaml.get("metadata.generateName").is_none() {
            self.reject_at(self.object.yaml, "metadata.name", Flaw::Omission, "is missing", "add it");
        } else if !name.is_empty() && !self.is_placeholder(name) && (is_numbered || !format.accepts(Scalar::Text(name)))
        {
            let help = format!("start it with a letter, and use {}", format.description());
            self.reject_at(self.object.yaml, "metadata.name", Flaw::Syntax, "is not a valid name", &help);
            self.answer(&format!("Invalid value: {{}}: {help}"));
        }
    }

    fn visit_struct(&mut self, yaml: YamlRef<'a>, type_name: &'static str) {
        let api_type = &SCHEMA.types[type_name];
        let before = self.found.len();
        for (key, value) in yaml.map_entries().filter(|(key, _)| !SKIPPED_KEYS.contains(key)) {
            self.path.push(key);
            match api_type.field_in(key, self.minor) {
                Some(shape) => self.visit(value, shape, Field::new(key, api_type)),
                None if self.is_request() => {}
                None => self.reject_unknown(key, value, api_type),
            }
            self.path.pop();
        }
        // A misspelt or mistyped field would also count as missing, or as a conflict.
        let is_within_two_levels = |found: &Rejection<'_>| found.path.len() <= self.path.len() + 2;
        if self.found[before..].iter().any(is_within_two_levels) {
            return;
        }
        self.check_presence(yaml, &api_type.rules);
        let mut rules = relations::rules(type_name, yaml);
        if self.is_request() {
            rules.extend(requests::rules(type_name, yaml, self.minor));
        }
        for rule in rules.iter().filter(|rule| rule.is_broken) {
            let answer = rule.answer.filter(|_| self.is_request());
            let path = answer.map_or(rule.field, |(field, _)| field);
            let flaw = if yaml.get(path).is_some() { Flaw::Conflict } else { Flaw::Omission };
            self.reject_at(yaml, path, flaw, rule.problem, "correct that before you apply the manifest");
            if let Some((_, words)) = answer {
                self.answer(words);
            }
        }
    }

    /// Another version of the API may have the field, unless it looks like a misspelling.
    fn reject_unknown(&mut self, key: &str, value: YamlRef<'a>, api_type: &ApiType) {
        if let Some(since) = api_type.added_in(key, None) {
            let problem = format!("is an unknown field before Kubernetes 1.{since}");
            return self.reject(value, Flaw::Omission, problem, "remove it, or give the cluster's version with --from");
        }
        match nearest(key, api_type.fields.keys().copied()) {
            // An API server has accepted an exported object, so its fields are not misspelled.
            Some(meant) if self.scope >= Scope::Fragment && !self.object.is_exported_from_cluster() => {
                self.reject(value, Flaw::Syntax, "is an unknown field", format!("did you mean `{meant}`?"));
            }
            Some(_) | None => {
                let problem = format!("is an unknown field in Kubernetes 1.{NEWEST_MINOR}");
                self.reject(value, Flaw::Omission, problem, "check its indentation; a later version may know it");
            }
        }
    }

    fn check_presence(&mut self, yaml: YamlRef<'a>, rules: &'static Rules) {
        for key in rules.required.iter().filter(|key| yaml.field(key).is_none_or(is_empty)) {
            self.reject_at(yaml, key, Flaw::Omission, "is missing", "add it");
            self.answer("Required value");
        }
        let count = rules.one_of.iter().filter(|key| yaml.field(key).is_some()).count();
        if !rules.one_of.is_empty() && count != 1 {
            let help = format!("set exactly one of {}", rules.one_of.join(", "));
            match count {
                0 => self.reject(yaml, Flaw::Omission, "has no action", help),
                _ => self.reject(yaml, Flaw::Conflict, "has several actions", help),
            }
            self.answer(match count {
                0 => "Required value: must specify a handler type",
                _ => "Forbidden: may not specify more than 1 handler type",
            });
        }
        for (list, keys) in rules.unique.iter().filter(|(list, keys)| has_duplicate(yaml, list, keys)) {
            let problem = format!("has two items with the same `{}`", keys.join("` and `"));
            self.reject_at(yaml, list, Flaw::Conflict, &problem, "change or remove one of them");
        }
    }

    fn visit(&mut self, yaml: YamlRef<'a>, shape: &'static Shape, field: Field<'a>) {
        if yaml.node.is_null() || yaml.text().is_some_and(|text| self.is_placeholder(text)) {
            return;
        }
        match (shape, &yaml.node.value) {
            (Shape::List(item), YamlValue::List(_)) => {
                for (index, value) in yaml.list_items().enumerate() {
                    self.indexes.push((self.path.len(), index));
                    self.visit(value, item, Field { may_be_blank: false, ..field });
                    self.indexes.pop();
                }
            }
            (Shape::Map(value), YamlValue::Map(_)) => self.visit_map(yaml, value, field),
            (Shape::Struct(name), YamlValue::Map(_)) => self.visit_struct(yaml, name),
            _ => match Scalar::of(yaml).filter(|scalar| has_shape(*scalar, shape)) {
                Some(scalar) => self.check_scalar(yaml, scalar, shape, field),
                None if *shape == Shape::Any => {}
                None => self.reject_type(yaml, shape),
            },
        }
    }

    fn visit_map(&mut self, yaml: YamlRef<'a>, shape: &'static Shape, field: Field<'a>) {
        let has_labels = field.owner.rules.format.get(field.key) == Some(&Format::Labels);
        for (key, value) in yaml.map_entries() {
            self.path.push(key);
            if has_labels && !self.is_placeholder(key) && !Format::LabelKey.accepts(Scalar::Text(key)) {
                self.reject(value, Flaw::Syntax, "is not a label key", "write it like example.com/role");
            }
            self.visit(value, shape, field);
            self.path.pop();
        }
    }

    fn reject_type(&mut self, yaml: YamlRef<'a>, shape: &Shape) {
        let wants_number = matches!(shape, Shape::Int32 | Shape::Int64);
        let wants_text = matches!(shape, Shape::String | Shape::Choice(_));
        if wants_number && yaml.is_quoted() && yaml.as_int().is_some() {
            self.reject_quoted(yaml);
        } else if wants_text && yaml.text().is_some() {
            self.reject(yaml, Flaw::Type, "has a number or a boolean in place of a string", "put the value in quotes");
        } else {
            self.reject(yaml, Flaw::Type, "has the wrong type", format!("it must be {}", description(shape)));
        }
    }

    fn reject_quoted(&mut self, yaml: YamlRef<'a>) {
        self.reject(yaml, Flaw::Type, "is a number in quotes", "remove the quotes around the number");
    }

    fn check_scalar(&mut self, yaml: YamlRef<'a>, scalar: Scalar<'a>, shape: &Shape, field: Field<'a>) {
        // A request has lost the blanks that stand for a default, but "" is itself the default `type` of a host path.
        let may_be_blank = field.may_be_blank && (!self.is_request() || field.key == "type");
        if may_be_blank && scalar == Scalar::Text("") && *shape != Shape::Quantity {
            return;
        }
        if let Some(format) = field.owner.rules.format.get(field.key).filter(|format| !format.accepts(scalar)) {
            if *shape == Shape::IntOrString && yaml.is_quoted() && yaml.as_int().is_some() {
                return self.reject_quoted(yaml);
            }
            let flaw = if matches!(format, Format::Share | Format::Surge) { Flaw::Value } else { Flaw::Syntax };
            self.reject(yaml, flaw, "has an invalid value", format!("it {}", format.requirement()));
            let text = yaml.text().unwrap_or_default();
            let value = if yaml.is_quoted() { format!("{text:?}") } else { text.to_owned() };
            return self.answer(&format!("Invalid value: {value}: {}", format.requirement()));
        }
        if *shape == Shape::Quantity && yaml.text().is_some_and(|text| Resource::Memory.read(text).is_none()) {
            return self.reject(yaml, Flaw::Value, "is not a quantity", "write it like 500m or 256Mi");
        }
        match scalar {
            Scalar::Int(number) => self.check_range(yaml, number, field),
            Scalar::Text(text) => self.check_choice(yaml, text, shape, field),
            Scalar::Bool | Scalar::Float => {}
        }
    }

    fn check_range(&mut self, yaml: YamlRef<'a>, number: i64, Field { key, owner, .. }: Field<'a>) {
        if let Some(min) = owner.rules.min.get(key).filter(|min| number < **min) {
            self.reject(yaml, Flaw::Value, format!("is below {min}"), "raise it");
            self.answer(&format!("Invalid value: {number}: must be greater than or equal to {min}"));
        }
        if let Some(max) = owner.rules.max.get(key).filter(|max| number > **max) {
            self.reject(yaml, Flaw::Value, format!("is above {max}"), "lower it");
            self.answer(&format!("Invalid value: {number}: must be less than or equal to {max}"));
        }
    }

    fn check_choice(&mut self, yaml: YamlRef<'a>, text: &str, shape: &Shape, Field { key, owner, .. }: Field<'a>) {
        let mut choices = match owner.rules.choices.get(key) {
            Some(choices) => choices.iter().map(String::as_str).collect_vec(),
            None => shape.choices().to_vec(),
        };
        choices.retain(|choice| owner.added_in(key, Some(choice)).is_none_or(|since| since <= self.minor));
        if !choices.is_empty() && !choices.contains(&text) {
            self.reject(yaml, Flaw::Value, "has an unknown value", format!("use one of {}", choices.join(", ")));
            self.answer(&format!("Unsupported value: {{}}: supported values: \"{}\"", choices.join("\", \"")));
        }
    }
}

fn is_empty(yaml: YamlRef<'_>) -> bool {
    yaml.text() == Some("") || matches!(&yaml.node.value, YamlValue::List(items) if items.is_empty())
}

/// Whether two items of `list` have the same values for `keys`. An item that lacks one is not compared.
fn has_duplicate(parent: YamlRef<'_>, list: &str, keys: &[String]) -> bool {
    let mut seen = VecSet::new();
    let identities = parent.items_at(list).map(|item| keys.iter().map(|key| item.text_at(key)).collect_vec());
    identities.filter(|values| !values.contains(&None) && !values.contains(&Some(""))).any(|it| !seen.insert(it))
}

fn has_shape(scalar: Scalar<'_>, shape: &Shape) -> bool {
    let is_text = matches!(scalar, Scalar::Text(_));
    let is_int32 = matches!(scalar, Scalar::Int(number) if i32::try_from(number).is_ok());
    match shape {
        Shape::Any => true,
        Shape::Bool => scalar == Scalar::Bool,
        Shape::Int32 => is_int32,
        Shape::Int64 => matches!(scalar, Scalar::Int(_)),
        Shape::IntOrString => is_int32 || is_text,
        Shape::Quantity => scalar != Scalar::Bool,
        Shape::String | Shape::Choice(_) => is_text,
        Shape::List(_) | Shape::Map(_) | Shape::Struct(_) => false,
    }
}

const fn description(shape: &Shape) -> &'static str {
    match shape {
        Shape::Any => "anything",
        Shape::Bool => "true or false, without quotes",
        Shape::Int32 => "an integer below 2^31",
        Shape::Int64 => "an integer",
        Shape::IntOrString => "an integer or a string",
        Shape::Quantity => "a quantity such as 500m or 256Mi",
        Shape::String | Shape::Choice(_) => "a string",
        Shape::List(_) => "a list",
        Shape::Map(_) | Shape::Struct(_) => "a mapping",
    }
}
