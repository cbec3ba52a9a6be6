//! The `$(...)` expressions with which a profile reads values from Kubernetes objects, such as `$(spec.mon.count | 3)`.
//!
//! An expression is `[not] VALUE [OPERATOR VALUE]`. A value lists fallbacks separated by `|`, and the first that exists
//! is used. Each is a dotted path, a literal, or `min` or `max` followed by paths.

use crate::base::Collect;
use crate::import::syntax::tree::{Location, YamlRef, YamlValue};
use crate::import::syntax::yaml::parse_documents;

/// The top-level Kubernetes object fields that an expression's path may start with. Other paths start with a variable
/// from [`ExprVariables`].
const OBJECT_TOP_LEVEL_FIELDS: [&str; 5] = ["metadata", "spec", "specs", "status", "data"];

/// The result of evaluating a `$(...)` expression against Kubernetes objects.
#[derive(Clone, Debug)]
pub(super) enum ExprValue<'a> {
    /// A YAML node of any type from the input files.
    Node(YamlRef<'a>),
    /// A literal or a computed text. `source` is the location of the manifest value that it was computed from, if any.
    Text { text: String, source: Option<Location> },
}

impl ExprValue<'_> {
    pub(super) fn literal(text: impl ToString) -> ExprValue<'static> {
        ExprValue::Text { text: text.to_string(), source: None }
    }

    /// The value's text, unless it is a list or a mapping.
    pub(super) fn text(&self) -> Option<&str> {
        match self {
            ExprValue::Node(at) => at.text(),
            ExprValue::Text { text, .. } => Some(text),
        }
    }

    /// The value's location in the input files. `None` for a literal.
    pub(super) fn input_location(&self) -> Option<Location> {
        match self {
            ExprValue::Node(at) => Some(at.location()),
            ExprValue::Text { source, .. } => *source,
        }
    }

    fn number(&self) -> Option<i64> {
        self.text()?.trim().parse().ok()
    }

    /// Whether the value's text, or that of one of its items or entries, contains `part` outside comment lines.
    fn contains(&self, part: &str) -> bool {
        let ExprValue::Node(at) = self else { return self.text().is_some_and(|text| text.contains(part)) };
        let within = at.list_items().chain(at.map_entries().map(|(_, value)| value));
        let mut lines = within.chain([*at]).filter_map(YamlRef::text).flat_map(str::lines).map(str::trim_start);
        lines.any(|line| !line.starts_with('#') && !line.starts_with("//") && line.contains(part))
    }
}

/// The object and named variables that the paths in a `$(...)` expression are resolved against.
#[derive(Clone, Debug, Default)]
pub(super) struct ExprVariables<'a> {
    /// The Kubernetes object that paths starting with one of [`OBJECT_TOP_LEVEL_FIELDS`] are resolved against.
    pub(super) object: Option<YamlRef<'a>>,
    pub(super) bindings: Vec<(String, Vec<ExprValue<'a>>)>,
    pub(super) aliases: &'a [PathAlias],
}

/// A name for several paths, such as the layers of a configuration. The values of earlier paths come first.
#[derive(Clone, Debug)]
pub(super) struct PathAlias {
    name: String,
    paths: Vec<Vec<String>>,
}

impl PathAlias {
    /// Parses paths that may start with `variables`, which must not include an alias.
    pub(super) fn parse(name: &str, paths: &[&str], variables: &[&str]) -> Result<PathAlias, String> {
        let paths = paths.iter().map(|path| parse_path(path, variables)).collect::<Result<_, _>>()?;
        Ok(PathAlias { name: name.to_owned(), paths })
    }
}

impl<'a> ExprVariables<'a> {
    pub(super) fn define_variable(&mut self, name: &str, values: impl IntoIterator<Item = ExprValue<'a>>) {
        self.bindings.push((name.to_owned(), values.into_iter().collect_vec()));
    }

    /// Returns all values at a field path. There can be several, because a path can match every item of a list.
    fn values_at(&self, path: &[String]) -> Vec<ExprValue<'a>> {
        let Some(alias) = self.aliases.iter().find(|alias| Some(&alias.name) == path.first()) else {
            return self.values_at_plain_path(path);
        };
        alias.paths.iter().flat_map(|start| self.values_at_plain_path(&[start, &path[1..]].concat())).collect_vec()
    }

    fn values_at_plain_path(&self, path: &[String]) -> Vec<ExprValue<'a>> {
        let mut found = Vec::new();
        let Some((_, values)) = self.bindings.iter().rfind(|(name, _)| Some(name) == path.first()) else {
            self.object.into_iter().for_each(|object| collect_values_at_path(object, path, &mut found));
            return found;
        };
        for value in values {
            match value {
                ExprValue::Node(at) => collect_values_at_path(*at, &path[1..], &mut found),
                ExprValue::Text { .. } => found.extend((path.len() == 1).then(|| value.clone())),
            }
        }
        found
    }
}

/// Appends to `found` the values at the field path `path` below `yaml`. In a mapping, several path segments may form
/// one dotted key. In a list, a segment selects an element by index or `name`, or else applies to every element. In a
/// string, such as a config file, the rest of the path is the key of a `key: value` line, or a path in the YAML or JSON
/// that the string holds.
fn collect_values_at_path<'a>(yaml: YamlRef<'a>, path: &[String], found: &mut Vec<ExprValue<'a>>) {
    let Some(step) = path.first() else { return found.push(ExprValue::Node(yaml)) };
    match &yaml.node.value {
        YamlValue::Map(_) => {
            let child = |steps: usize| Some((yaml.field(&path[..steps].join("."))?, &path[steps..]));
            if let Some((child, rest)) = (1..=path.len()).rev().find_map(child) {
                collect_values_at_path(child, rest, found);
            }
        }
        YamlValue::List(_) => {
            let by_index = step.parse().ok().and_then(|index| yaml.list_items().nth(index));
            match by_index.or_else(|| yaml.list_items().find(|item| item.text_at("name") == Some(step))) {
                Some(item) => collect_values_at_path(item, &path[1..], found),
                None => yaml.list_items().for_each(|item| collect_values_at_path(item, path, found)),
            }
        }
        YamlValue::Scalar { text, .. } => {
            let value = value_in_embedded_document(text, path).or_else(|| value_in_lines(text, &path.join(".")));
            let text = value.filter(|text| !text.is_empty());
            found.extend(text.map(|text| ExprValue::Text { text, source: Some(yaml.location()) }));
        }
    }
}

/// Looks up the scalar at `path` in a text that is a YAML or JSON mapping.
fn value_in_embedded_document(text: &str, path: &[String]) -> Option<String> {
    if !path.iter().all(|step| text.contains(step.as_str())) {
        return None;
    }
    let documents = parse_documents(text, 1, &mut Vec::new()).ok()?;
    let document = documents.first().filter(|document| matches!(document.value, YamlValue::Map(_)))?;
    let mut found = Vec::new();
    collect_values_at_path(document.root(), path, &mut found);
    found.first().and_then(ExprValue::text).map(str::to_owned)
}

fn value_in_lines(text: &str, key: &str) -> Option<String> {
    let mut settings = text.lines().filter_map(|line| line.split_once([':', '=']));
    let (_, value) = settings.find(|(name, _)| name.trim() == key)?;
    Some(value.trim().trim_matches(['"', '\'']).to_owned())
}

/// Splits a dotted path, which must start with one of `variables` or of an object's top-level fields.
fn parse_path(word: &str, variables: &[&str]) -> Result<Vec<String>, String> {
    let steps = word.split('.').map(str::to_owned).collect_vec();
    if variables.iter().chain(&OBJECT_TOP_LEVEL_FIELDS).any(|name| *name == steps[0]) {
        return Ok(steps);
    }
    let names = [&OBJECT_TOP_LEVEL_FIELDS, variables].concat().join(", ");
    Err(format!("`{word}` must start with one of {names}"))
}

#[derive(Clone, Debug)]
enum Operand {
    Literal(String),
    Path(Vec<String>),
    /// The smallest number found at any of these dotted field paths.
    Min(Vec<Vec<String>>),
    Max(Vec<Vec<String>>),
}

impl Operand {
    fn parse(words: &[&str], variables: &[&str]) -> Result<Operand, String> {
        let path = |word: &&str| parse_path(word, variables);
        let parse_paths = |paths: &[&str]| paths.iter().map(path).collect::<Result<_, _>>();
        match words {
            ["min", paths @ ..] if !paths.is_empty() => parse_paths(paths).map(Operand::Min),
            ["max", paths @ ..] if !paths.is_empty() => parse_paths(paths).map(Operand::Max),
            [word] if word.starts_with('\'') => Ok(Operand::Literal(word.trim_matches('\'').to_owned())),
            [word] if word.parse::<i64>().is_ok() || word.parse::<bool>().is_ok() => {
                Ok(Operand::Literal((*word).to_owned()))
            }
            [word] => path(word).map(Operand::Path),
            [] => Err("a value is missing".to_owned()),
            [_, next, ..] => Err(format!("expected `|` or an operator before `{next}`")),
        }
    }

    fn evaluate_to_all_values<'a>(&self, scope: &ExprVariables<'a>) -> Vec<ExprValue<'a>> {
        let numbers = |paths: &[Vec<String>]| {
            paths.iter().flat_map(|path| scope.values_at(path)).filter(|it| it.number().is_some()).collect_vec()
        };
        match self {
            Operand::Literal(text) => vec![ExprValue::literal(text)],
            Operand::Path(path) => scope.values_at(path),
            Operand::Min(paths) => numbers(paths).into_iter().min_by_key(ExprValue::number).into_iter().collect_vec(),
            Operand::Max(paths) => numbers(paths).into_iter().max_by_key(ExprValue::number).into_iter().collect_vec(),
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum BinaryOperator {
    Equals,
    GreaterThan,
    Contains,
    Plus,
}

const BINARY_OPERATOR_BY_KEYWORD: [(&str, BinaryOperator); 4] = [
    ("==", BinaryOperator::Equals),
    (">", BinaryOperator::GreaterThan),
    ("contains", BinaryOperator::Contains),
    ("+", BinaryOperator::Plus),
];

/// A parsed `$(...)` expression, which reads values from Kubernetes objects: `[not] VALUE [OPERATOR VALUE]`.
#[derive(Clone, Debug)]
pub(super) struct Expression {
    is_negated: bool,
    left: Vec<Operand>,
    operation: Option<(BinaryOperator, Vec<Operand>)>,
}

/// Splits a `$(...)` expression at spaces, except within single quotes.
fn split_expr_words(text: &str) -> Result<Vec<&str>, String> {
    let (mut words, mut rest) = (Vec::new(), text.trim());
    while !rest.is_empty() {
        let end = match rest.strip_prefix('\'') {
            Some(quoted) => quoted.find('\'').ok_or("a quote is not closed")? + 2,
            None => rest.find(char::is_whitespace).unwrap_or(rest.len()),
        };
        words.push(&rest[..end]);
        rest = rest[end..].trim_start();
    }
    Ok(words)
}

impl Expression {
    /// Parses a `$(...)` expression whose paths may start with `variables`. The error says what is wrong with it.
    pub(super) fn parse(text: &str, variables: &[&str]) -> Result<Expression, String> {
        let parse = || {
            let all = split_expr_words(text)?;
            let words = all.strip_prefix(&["not"]).unwrap_or(&all);
            let terms = |words: &[&str]| -> Result<Vec<Operand>, String> {
                words.split(|word| *word == "|").map(|term| Operand::parse(term, variables)).collect()
            };
            let operator =
                |at: usize| BINARY_OPERATOR_BY_KEYWORD.iter().find(|(word, _)| *word == words[at]).map(|it| (at, it.1));
            let (left, operation) = match (0..words.len()).find_map(operator) {
                Some((at, operator)) => (terms(&words[..at])?, Some((operator, terms(&words[at + 1..])?))),
                None => (terms(words)?, None),
            };
            Ok(Expression { is_negated: words.len() < all.len(), left, operation })
        };
        parse().map_err(|problem: String| format!("invalid expression `{text}`: {problem}"))
    }

    /// The expression's value. `None` if the input does not have it.
    pub(super) fn evaluate<'a>(&self, scope: &ExprVariables<'a>) -> Option<ExprValue<'a>> {
        use BinaryOperator::{Contains, Equals, GreaterThan, Plus};
        let first_that_exists = |terms: &[Operand]| {
            let mut alternatives = terms.iter().map(|term| term.evaluate_to_all_values(scope));
            alternatives.find(|values| !values.is_empty()).unwrap_or_default()
        };
        let left = first_that_exists(&self.left);
        let source = left.first().and_then(ExprValue::input_location);
        let computed = |text: String| ExprValue::Text { text, source };
        let value = match &self.operation {
            None => left.into_iter().next(),
            Some((operator, right)) => {
                let right = first_that_exists(right).into_iter().next();
                let text = right.as_ref().and_then(ExprValue::text);
                let numbers = left.first().and_then(ExprValue::number).zip(right.as_ref().and_then(ExprValue::number));
                let truth = |holds: bool| Some(computed(holds.to_string()));
                match operator {
                    Equals => truth(text.is_some() && left.iter().any(|value| value.text() == text)),
                    GreaterThan => truth(numbers.is_some_and(|(left, right)| left > right)),
                    Contains => truth(text.is_some_and(|part| left.iter().any(|value| value.contains(part)))),
                    Plus => numbers.map(|(left, right)| computed(left.saturating_add(right).to_string())),
                }
            }
        };
        if self.is_negated { Some(computed((!is_truthy_value(value.as_ref())).to_string())) } else { value }
    }

    /// Whether the expression has a value other than `false`.
    pub(super) fn evaluates_to_true(&self, scope: &ExprVariables<'_>) -> bool {
        is_truthy_value(self.evaluate(scope).as_ref())
    }
}

fn is_truthy_value(value: Option<&ExprValue<'_>>) -> bool {
    value.is_some_and(|value| value.text().is_none_or(|text| !text.eq_ignore_ascii_case("false")))
}

#[derive(Clone, Debug)]
enum TemplatePart {
    Text(String),
    Expression(Expression),
}

/// A text that may contain expressions, each written as `$(...)`.
#[derive(Clone, Debug)]
pub(super) struct ExpressionTemplate(Vec<TemplatePart>);

impl ExpressionTemplate {
    /// Parses a text whose `$(...)` expressions may use `variables`. The error says what is wrong with the text.
    pub(super) fn parse(text: &str, variables: &[&str]) -> Result<ExpressionTemplate, String> {
        let (mut pieces, mut rest) = (Vec::new(), text);
        while let Some((before, after)) = rest.split_once("$(") {
            let is_unquoted = |at: &usize| after[..*at].matches('\'').count() % 2 == 0;
            let end = after.match_indices(')').map(|(at, _)| at).find(is_unquoted);
            let end = end.ok_or_else(|| format!("`$({after}` lacks its closing parenthesis"))?;
            pieces.extend((!before.is_empty()).then(|| TemplatePart::Text(before.to_owned())));
            pieces.push(TemplatePart::Expression(Expression::parse(&after[..end], variables)?));
            rest = &after[end + 1..];
        }
        pieces.extend((!rest.is_empty()).then(|| TemplatePart::Text(rest.to_owned())));
        Ok(ExpressionTemplate(pieces))
    }

    /// Returns the expression's value if the template is a single expression, or else the interpolated text. `None` if
    /// an expression has no value.
    pub(super) fn evaluate<'a>(&self, scope: &ExprVariables<'a>) -> Option<ExprValue<'a>> {
        if let [TemplatePart::Expression(only)] = self.0.as_slice() {
            return only.evaluate(scope);
        }
        let text = |piece: &TemplatePart| match piece {
            TemplatePart::Text(text) => Some(text.clone()),
            TemplatePart::Expression(expression) => Some(expression.evaluate(scope)?.text()?.to_owned()),
        };
        Some(ExprValue::literal(self.0.iter().map(text).collect::<Option<String>>()?))
    }

    pub(super) fn render(&self, scope: &ExprVariables<'_>) -> Option<String> {
        Some(self.evaluate(scope)?.text()?.to_owned())
    }
}
