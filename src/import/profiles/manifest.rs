//! Templates of the objects that an operator creates: YAML whose values may be `$(...)` expressions.

use super::expression::{ExprValue, ExprVariables, Expression, ExpressionTemplate};
use crate::base::Collect;
use crate::import::syntax::parse::{self, FileParseFailure};
use crate::import::syntax::tree::{Location, YamlNode, YamlRef, YamlValue};

/// The key in a templated YAML mapping that lists the conditions under which the mapping is generated.
const YAML_TEMPLATE_IF_KEY: &str = "$if";

/// A YAML value whose scalars may contain `$(...)` expressions.
#[derive(Clone, Debug)]
pub(super) enum YamlTemplate {
    Scalar(ExpressionTemplate),
    List(Vec<YamlTemplate>),
    Map { conditions: Vec<Expression>, entries: Vec<(Box<str>, YamlTemplate)> },
}

#[derive(Debug)]
pub(super) struct ManifestTemplateError {
    /// The line number within the manifest template, starting at 1.
    pub(super) line: u32,
    pub(super) message: String,
}

/// Parses YAML manifests that contain `$(...)` expressions, which may use `variables`. Appends problems to `errors`.
pub(super) fn parse_manifest_template(
    text: &str,
    variables: &[&str],
    errors: &mut Vec<ManifestTemplateError>,
) -> Vec<YamlTemplate> {
    let line_of = |place: &str| place.split(':').nth(1).and_then(|line| line.parse().ok()).unwrap_or(1);
    let documents = match parse::parse_manifest_file("manifest", text) {
        Ok(parsed) => parsed.documents,
        Err(failure) => {
            let (place, message) = match failure {
                FileParseFailure::Invalid(message) => (message.place, message.text),
                FileParseFailure::UnrenderedTemplate { location } => {
                    (location, "write an expression as `$(...)`, not `{{ ... }}`".to_owned())
                }
            };
            errors.push(ManifestTemplateError { line: line_of(&place), message });
            return Vec::new();
        }
    };
    let parse = |node: &YamlNode| {
        let at = node.root();
        if let Some(field) = ["apiVersion", "kind", "metadata.name"].into_iter().find(|it| at.text_at(it).is_none()) {
            errors.push(ManifestTemplateError { line: node.line, message: format!("this object has no `{field}`") });
        }
        YamlTemplate::parse(at, variables, errors)
    };
    documents.iter().filter(|node| !node.is_null()).map(parse).collect_vec()
}

impl YamlTemplate {
    fn parse(yaml: YamlRef<'_>, variables: &[&str], errors: &mut Vec<ManifestTemplateError>) -> Self {
        match &yaml.node.value {
            YamlValue::Scalar { text, .. } => {
                ExpressionTemplate::parse(text, variables).map(Self::Scalar).unwrap_or_else(|text| {
                    errors.push(ManifestTemplateError { line: yaml.node.line, message: text });
                    Self::List(Vec::new())
                })
            }
            YamlValue::List(_) => {
                Self::List(yaml.list_items().map(|it| Self::parse(it, variables, errors)).collect_vec())
            }
            YamlValue::Map(_) => {
                let mut conditions = Vec::new();
                let given = yaml.map_entries().filter(|(key, _)| *key == YAML_TEMPLATE_IF_KEY);
                for condition in given.flat_map(|(_, value)| value.one_or_many()) {
                    let text = condition.text().ok_or_else(|| "`$if` takes an expression or a list of them".to_owned());
                    match text.and_then(|text| Expression::parse(text, variables)) {
                        Ok(expression) => conditions.push(expression),
                        Err(text) => errors.push(ManifestTemplateError { line: condition.node.line, message: text }),
                    }
                }
                let entries = yaml.map_entries().filter(|(key, _)| *key != YAML_TEMPLATE_IF_KEY);
                let entries = entries.map(|(key, value)| (key.into(), Self::parse(value, variables, errors)));
                Self::Map { conditions, entries: entries.collect_vec() }
            }
        }
    }

    /// Evaluates the template into YAML with the source location `origin`. Returns `None` if a condition fails or an
    /// expression has no value. List items and mapping entries that yield `None` are omitted.
    pub(super) fn evaluate_to_yaml(&self, scope: &ExprVariables<'_>, origin: Location) -> Option<YamlNode> {
        let value = match self {
            Self::Scalar(template) => match template.evaluate(scope)? {
                ExprValue::Node(at) if at.file_index == origin.file => return Some(at.node.clone()),
                ExprValue::Node(at) => {
                    let mut copy = at.node.clone();
                    copy.edit_recursively(&|node| node.line = origin.line);
                    return Some(copy);
                }
                ExprValue::Text { text, .. } => YamlValue::Scalar { text: text.into(), quoted: false },
            },
            Self::List(items) => {
                YamlValue::List(items.iter().filter_map(|it| it.evaluate_to_yaml(scope, origin)).collect_vec())
            }
            Self::Map { conditions, .. } if !conditions.iter().all(|it| it.evaluates_to_true(scope)) => {
                return None;
            }
            Self::Map { entries, .. } => {
                let entry =
                    |(key, value): &(Box<str>, Self)| Some((key.clone(), value.evaluate_to_yaml(scope, origin)?));
                YamlValue::Map(entries.iter().filter_map(entry).collect_vec())
            }
        };
        Some(YamlNode { line: origin.line, value })
    }
}
