//! The variables of a Flux Kustomization's `postBuild`. Source: fluxcd/pkg, `kustomize/kustomize_varsub.go`.

use super::gitops_resource::Resource;
use crate::base::{Collect, VecMap, VecSet};
use crate::import::objects::Object;
use crate::import::syntax::yaml::parse_whole;

/// The label or annotation that exempts an object, with the value `disabled`.
const SUBSTITUTE_KEY: &str = "kustomize.toolkit.fluxcd.io/substitute";
/// What separates a variable's name from its default.
const DEFAULT_OPERATORS: [&str; 3] = [":=", ":-", "="];
/// The most variables within one default. An estimate, which bounds the recursion.
const MAX_NESTED_VARIABLES: usize = 8;

/// The names of a Secret's entries. Its values are never kept.
#[derive(Clone, Debug)]
pub(super) struct SecretKeys {
    pub(super) file_index: u32,
    namespace: String,
    name: String,
    keys: Vec<String>,
}

impl SecretKeys {
    /// `None` for another kind, and for an empty Secret, which a generator with a missing file gives.
    pub(super) fn of(object: &Object<'_>) -> Option<SecretKeys> {
        let entries = object.yaml.entries_at("data").chain(object.yaml.entries_at("stringData"));
        let keys = entries.map(|(key, _)| key.to_owned()).collect_vec();
        (object.kind_name == "Secret" && !keys.is_empty()).then(|| SecretKeys {
            file_index: object.yaml.file_index,
            namespace: object.namespace.to_owned(),
            name: object.name.to_owned(),
            keys,
        })
    }
}

#[derive(Clone, Debug)]
enum Value {
    Known(String),
    /// An entry that the input lacks comes later, and wins if it has the variable. Holds the value and that entry.
    Doubtful(String, String),
    Secret,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Variables {
    values: VecMap<String, Value>,
    /// Whether Flux also substitutes if no variable is defined.
    is_forced: bool,
    pub(super) lacks_config_map: bool,
    pub(super) lacks_secret: bool,
    /// The names of the variables that were left as they are.
    pub(super) unresolved: VecSet<String>,
    /// The names of the substituted variables that may have another value, each with the entry that would set it.
    pub(super) doubtful: VecMap<String, String>,
}

impl Variables {
    pub(super) fn of(kustomization: &Resource, config_maps: &[Object<'_>], secrets: &[&SecretKeys]) -> Variables {
        let root = kustomization.node.root();
        let is_forced = kustomization.text("spec.postBuild.substituteStrategy") == Some("Always");
        let mut variables = Variables { is_forced, ..Variables::default() };
        let namespace = kustomization.namespace();
        for reference in root.items_at("spec.postBuild.substituteFrom") {
            let kind = reference.text_at("kind").unwrap_or_default();
            let name = reference.text_at("name").unwrap_or_default();
            let config_map = config_maps.iter().find(|it| it.name == name && it.namespace == namespace);
            let secret = secrets.iter().find(|it| it.name == name && it.namespace == namespace);
            match (kind, config_map, secret) {
                ("ConfigMap", Some(config_map), _) => {
                    config_map.yaml.entries_at("data").for_each(|(name, value)| variables.set(name, value.text()));
                }
                ("Secret", _, Some(secret)) => {
                    variables.values.extend(secret.keys.iter().map(|key| (key.clone(), Value::Secret)));
                }
                _ => variables.add_missing(kind, name),
            }
        }
        root.entries_at("spec.postBuild.substitute").for_each(|(name, value)| variables.set(name, value.text()));
        variables
    }

    fn set(&mut self, name: &str, text: Option<&str>) {
        self.values.insert(name.to_owned(), Value::Known(text.unwrap_or_default().replace('\n', "")));
    }

    /// Records an entry of `substituteFrom` that is not in the input. It may set any variable.
    fn add_missing(&mut self, kind: &str, name: &str) {
        self.lacks_config_map |= kind == "ConfigMap";
        self.lacks_secret |= kind != "ConfigMap";
        for value in self.values.values_mut() {
            if let Value::Known(text) = value {
                *value = Value::Doubtful(std::mem::take(text), format!("the {kind} `{name}`"));
            }
        }
    }

    const fn is_incomplete(&self) -> bool {
        self.lacks_config_map || self.lacks_secret
    }

    /// Replaces the variables in the output of kustomize. That has only the quotes that a value needs before the
    /// substitution, so `"${ENABLED}"` can become a boolean, as it does in Flux.
    pub(super) fn substitute(&mut self, manifests: Vec<u8>) -> Vec<u8> {
        if self.values.is_empty() && !self.is_incomplete() && !self.is_forced {
            return manifests;
        }
        let mut result = String::new();
        for document in String::from_utf8_lossy(&manifests).split_inclusive("\n---") {
            match is_exempt(document) {
                true => result.push_str(document),
                false => document.split_inclusive('\n').for_each(|line| self.substitute_line(line, &mut result)),
            }
        }
        result.into_bytes()
    }

    fn substitute_line(&mut self, mut line: &str, result: &mut String) {
        while let Some((before, rest)) = line.split_once("${") {
            result.push_str(before);
            line = rest;
            // `$${` is an escaped `${`.
            if before.ends_with('$') {
                result.push('{');
                continue;
            }
            let Some((value, after)) = split_expression(rest).and_then(|(it, after)| Some((self.evaluate(it)?, after)))
            else {
                result.push_str("${");
                continue;
            };
            line = after;
            result.push_str(&value);
        }
        result.push_str(line);
    }

    /// The value of the expression between the braces. `None` if it is unknown, or has another function than a default.
    fn evaluate(&mut self, expression: &str) -> Option<String> {
        let length = expression.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(expression.len());
        let (name, function) = expression.split_at(length);
        let default = DEFAULT_OPERATORS.iter().find_map(|operator| function.strip_prefix(operator));
        let value = if function.is_empty() || default.is_some() { self.value_of(name) } else { None };
        let Some(mut value) = value else {
            self.unresolved.insert(name.to_owned());
            return None;
        };
        if value.is_empty() {
            self.substitute_line(default.unwrap_or_default(), &mut value);
        }
        Some(value)
    }

    fn value_of(&mut self, name: &str) -> Option<String> {
        match self.values.get(name) {
            Some(Value::Known(text)) => Some(text.clone()),
            Some(Value::Doubtful(text, entry)) => {
                self.doubtful.insert(name.to_owned(), entry.clone());
                Some(text.clone())
            }
            Some(Value::Secret) => None,
            None => (!self.is_incomplete()).then(String::new),
        }
    }
}

/// Whether the object itself is marked, as opposed to a patch or a template inside it.
fn is_exempt(document: &str) -> bool {
    let parsed = document.contains(SUBSTITUTE_KEY).then(|| parse_whole(document)).flatten();
    let Some(object) = parsed.and_then(|(nodes, _)| nodes.into_iter().next()) else { return false };
    let mut marks = object.root().entries_at("metadata.labels").chain(object.root().entries_at("metadata.annotations"));
    marks.any(|(key, value)| key == SUBSTITUTE_KEY && value.text() == Some("disabled"))
}

/// Splits what follows `${` at its closing brace. A default may have variables of its own, as in `${CLAIM:-${APP}}`.
fn split_expression(text: &str) -> Option<(&str, &str)> {
    let mut ends = text.match_indices('}').map(|(index, _)| index).take(MAX_NESTED_VARIABLES + 1).enumerate();
    let (_, end) = ends.find(|(closed, end)| text[..*end].matches("${").count() == *closed)?;
    Some((&text[..end], &text[end + 1..]))
}
