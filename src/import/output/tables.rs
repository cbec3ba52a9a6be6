//! The in-memory form of the scenario being built: TOML tables, their `key = value` lines, and the origin of each
//! value.

use std::fmt;

use super::basis::Basis;
use super::gaps::UnsimulatedInput;
use crate::base::Collect;
use crate::config::printed::{printed_key, printed_string, printed_value};
use crate::config::{Value, escaped};
use crate::import::objects::Definition;
use crate::import::syntax::tree::{Location, YamlRef};
use crate::scenario::guesses::row::Guess;

/// The source of a value in an imported scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// Read from this location in the input.
    Taken(Location),
    /// Assumed for this reason, because the input does not specify it.
    Guessed(Basis, String),
    /// The value was set by the command-line option that this variant holds.
    Asked(&'static str),
}

impl Origin {
    pub(crate) fn assumed(basis: impl Into<Basis>, reason: impl Into<String>) -> Origin {
        Origin::Guessed(basis.into(), reason.into())
    }

    /// `None` unless the value is assumed.
    pub(crate) const fn basis(&self) -> Option<Basis> {
        match self {
            Origin::Guessed(basis, _) => Some(*basis),
            Origin::Taken(_) | Origin::Asked(_) => None,
        }
    }

    pub(crate) fn is(&self, guess: Guess) -> bool {
        self.basis() == Some(Basis::Topic(guess))
    }

    /// The origin of a value that follows from this one. If that is assumed, the new value has `basis`.
    pub(crate) fn passed_on(self, basis: impl Into<Basis>) -> Origin {
        match self {
            Origin::Guessed(_, reason) => Origin::assumed(basis, reason),
            Origin::Taken(_) | Origin::Asked(_) => self,
        }
    }
}

/// A value together with its source: read from the input, assumed, or set by an option.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ValueWithOrigin<T> {
    pub(crate) value: T,
    pub(crate) origin: Origin,
}

impl<T> ValueWithOrigin<T> {
    pub(crate) fn from_input(value: T, location: Location) -> ValueWithOrigin<T> {
        ValueWithOrigin { value, origin: Origin::Taken(location) }
    }

    pub(crate) fn assumed(basis: impl Into<Basis>, value: T, reason: impl Into<String>) -> ValueWithOrigin<T> {
        ValueWithOrigin { value, origin: Origin::assumed(basis, reason) }
    }

    pub(crate) const fn is_read(&self) -> bool {
        matches!(self.origin, Origin::Taken(_))
    }
}

/// The length of the longest [`LineValue::List`] that is written on one line, in bytes.
const TOML_INLINE_ARRAY_MAX_BYTES: usize = 80;

/// The value of a scenario line: a [`Value`], or one with a layout that a `Value` cannot record. It displays as TOML.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum LineValue {
    Plain(Value),
    /// A number with this many decimal places, or else with as few as it needs.
    Decimal(f64, Option<usize>),
    /// An array on one line if it is short, otherwise with one value per line.
    List(Vec<LineValue>),
    /// An array of strings, each on its own line with a comment.
    Commented(Vec<(String, String)>),
    /// An inline table that the import builds.
    Table(Vec<(String, LineValue)>),
}

impl<T: Into<Value>> From<T> for LineValue {
    fn from(value: T) -> LineValue {
        LineValue::Plain(value.into().kind.into())
    }
}

impl LineValue {
    pub(crate) fn plain(&self) -> Option<&Value> {
        if let LineValue::Plain(value) = self { Some(value) } else { None }
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        self.plain()?.as_str()
    }

    pub(crate) fn is_true(&self) -> bool {
        *self == true.into()
    }

    pub(crate) fn as_u32(&self) -> Option<u32> {
        self.plain()?.as_u64()?.try_into().ok()
    }

    pub(crate) fn as_f64(&self) -> Option<f64> {
        if let LineValue::Decimal(number, _) = self { Some(*number) } else { self.plain()?.as_f64() }
    }

    pub(crate) fn get(&self, key: &str) -> Option<&LineValue> {
        let LineValue::Table(entries) = self else { return None };
        entries.iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }
}

impl fmt::Display for LineValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LineValue::Plain(value) => f.write_str(&printed_value(value)),
            LineValue::Decimal(number, Some(places)) => write!(f, "{number:.places$}"),
            LineValue::Decimal(number, None) => write!(f, "{number}"),
            LineValue::List(values) => {
                let values = values.iter().map(LineValue::to_string).collect_vec();
                match values.join(", ") {
                    inline if inline.len() <= TOML_INLINE_ARRAY_MAX_BYTES => write!(f, "[{inline}]"),
                    _ => write!(f, "[\n  {},\n]", values.join(",\n  ")),
                }
            }
            LineValue::Commented(items) => {
                let line =
                    |(text, why): &(String, String)| format!("  {},  # {}\n", printed_string(text), escaped(why));
                write!(f, "[\n{}]", items.iter().map(line).collect::<String>())
            }
            LineValue::Table(entries) if entries.is_empty() => f.write_str("{}"),
            LineValue::Table(entries) => {
                let entries = entries.iter().map(|(key, value)| format!("{} = {value}", printed_key(key)));
                write!(f, "{{ {} }}", entries.collect_vec().join(", "))
            }
        }
    }
}

/// Which table of the scenario a [`ScenarioTable`] is. It displays as the table's header.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Header {
    #[default]
    TopLevel,
    Actor,
    App(String),
    Budget,
    Cluster,
    Invariant,
    NodePool,
    Objective,
    ResourceQuota,
    Strategy,
    Subnet,
    Webhook,
}

impl fmt::Display for Header {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Header::TopLevel => "",
            Header::Actor => "[[actor]]",
            Header::App(name) => return write!(f, "[app.{name}]"),
            Header::Budget => "[[budget]]",
            Header::Cluster => "[cluster]",
            Header::Invariant => "[invariant]",
            Header::NodePool => "[[node_pool]]",
            Header::Objective => "[objective]",
            Header::ResourceQuota => "[[resource_quota]]",
            Header::Strategy => "[strategy]",
            Header::Subnet => "[[subnet]]",
            Header::Webhook => "[[webhook]]",
        })
    }
}

/// One `key = value` line of a scenario table, with its origin.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct TomlLine {
    pub(crate) key: String,
    pub(crate) value: LineValue,
    pub(crate) origin: Origin,
}

impl TomlLine {
    pub(crate) fn new(key: &str, value: impl Into<LineValue>, origin: Origin) -> Self {
        Self { key: key.to_owned(), value: value.into(), origin }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UnsupportedField {
    pub(crate) field: String,
    /// Why the field is not simulated, or how the simulation differs as a result.
    pub(crate) reason: String,
    pub(crate) location: Location,
}

impl UnsupportedField {
    pub(crate) fn new(field: &str, reason: impl Into<String>, location: Location) -> UnsupportedField {
        UnsupportedField { field: field.to_owned(), reason: reason.into(), location }
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ScenarioTable {
    pub(crate) header: Header,
    /// The Kubernetes object that a workload's table stands for, as `KIND NAMESPACE/NAME`.
    pub(crate) object: Option<String>,
    /// The repositories of that workload's images, and its ports.
    pub(crate) program: Option<String>,
    pub(crate) lines: Vec<TomlLine>,
    pub(crate) unsupported_fields: Vec<UnsupportedField>,
    /// Input that is not simulated and could hide an upgrade failure. It is listed at the end of the scenario file.
    pub(crate) unsimulated_inputs: Vec<UnsimulatedInput>,
    /// Objects that have no effect on the simulation, each with a phrase that says why.
    pub(crate) idle_objects: Vec<(Definition, &'static str)>,
    /// Settings of the input that the simulation does not use. One phrase each.
    pub(crate) unused: Vec<String>,
    /// Objects that the input refers to but does not contain, where that is not a gap. One phrase each.
    pub(crate) left_out: Vec<String>,
    /// The guesses that are not written as lines: defaults of the scenario, and second doubts about a written value.
    pub(crate) implied: Vec<TomlLine>,
    /// Advice that is written as comments at the end of the table: a sentence, and a TOML line that the user could add.
    pub(crate) hint: Option<(String, String)>,
}

impl ScenarioTable {
    pub(crate) fn new(header: Header) -> ScenarioTable {
        ScenarioTable { header, ..ScenarioTable::default() }
    }

    pub(crate) fn add_line(&mut self, key: &str, value: impl Into<LineValue>, origin: Origin) {
        self.lines.push(TomlLine::new(key, value, origin));
    }

    /// Appends a line, and removes any earlier one with the same key.
    pub(crate) fn replace_line(&mut self, key: &str, value: impl Into<LineValue>, origin: Origin) {
        self.lines.retain(|line| line.key != key);
        self.add_line(key, value, origin);
    }

    pub(crate) fn add_from_input(&mut self, key: &str, value: impl Into<LineValue>, location: Location) {
        self.add_line(key, value, Origin::Taken(location));
    }

    pub(crate) fn add_assumed(
        &mut self,
        basis: impl Into<Basis>,
        key: &str,
        value: impl Into<LineValue>,
        reason: impl Into<String>,
    ) {
        self.add_line(key, value, Origin::assumed(basis, reason));
    }

    /// Records a guess that no line of its own stands for.
    pub(crate) fn imply(&mut self, guess: Guess, key: &str, value: impl Into<LineValue>) {
        self.implied.push(TomlLine::new(key, value, Origin::assumed(guess, "")));
    }

    /// Removes the implied guess about `key`, and returns whether there was one.
    pub(crate) fn settle(&mut self, guess: Guess, key: &str) -> bool {
        self.implied.extract_if(.., |line| line.origin.is(guess) && line.key == key).count() > 0
    }

    pub(crate) fn add_sourced_number(&mut self, key: &str, number: &ValueWithOrigin<u32>) {
        self.add_line(key, number.value, number.origin.clone());
    }

    pub(crate) fn add_unsupported_field(&mut self, field: &str, reason: impl Into<String>, location: Location) {
        self.unsupported_fields.push(UnsupportedField::new(field, reason, location));
    }

    pub(crate) fn find_line_by_key(&self, key: &str) -> Option<&TomlLine> {
        self.lines.iter().find(|line| line.key == key)
    }

    pub(crate) fn value(&self, key: &str) -> Option<&LineValue> {
        self.find_line_by_key(key).map(|line| &line.value)
    }

    pub(crate) fn assumes(&self, guess: Guess) -> bool {
        self.lines.iter().chain(&self.implied).any(|line| line.origin.is(guess))
    }

    /// Whether the line of `key` has an assumed value.
    pub(crate) fn is_assumed(&self, key: &str) -> bool {
        self.find_line_by_key(key).is_some_and(|line| line.origin.basis().is_some())
    }

    /// Whether the hook of this `pre_stop` key runs a program which the image may lack.
    pub(crate) fn has_unverified_hook(&self, key: &str) -> bool {
        self.implied.iter().any(|line| line.key == key)
    }

    pub(crate) fn verify_hook(&mut self, key: &str) {
        self.implied.retain(|line| line.key != key);
    }

    pub(crate) fn has_clients(&self) -> bool {
        self.lines.iter().any(|line| line.key.starts_with("traffic."))
    }

    pub(crate) fn has_key(&self, key: &str) -> bool {
        self.find_line_by_key(key).is_some()
    }
}

/// A duration in seconds, such as `"30s"`.
pub(crate) fn toml_seconds(count: u64) -> LineValue {
    format!("{count}s").into()
}

pub(crate) fn toml_millis(count: u64) -> LineValue {
    if count.is_multiple_of(1000) { toml_seconds(count / 1000) } else { format!("{count}ms").into() }
}

pub(crate) fn toml_array(values: impl IntoIterator<Item = impl Into<LineValue>>) -> LineValue {
    LineValue::List(values.into_iter().map(Into::into).collect_vec())
}

pub(crate) fn toml_table<'k>(entries: impl IntoIterator<Item = (&'k str, LineValue)>) -> LineValue {
    LineValue::Table(entries.into_iter().map(|(key, value)| (key.to_owned(), value)).collect_vec())
}

/// A uniform distribution between two durations.
pub(crate) fn toml_uniform(bounds: [impl Into<LineValue>; 2]) -> LineValue {
    toml_table([("uniform", toml_array(bounds))])
}

/// Like [`toml_int_or_percent`], for a field in which any string must be a percentage. Source: apimachinery
/// `pkg/util/intstr`, `GetScaledValueFromIntOrPercent`, with which kOps validates `rollingUpdate`.
pub(crate) fn toml_strict_int_or_percent(yaml: YamlRef<'_>) -> Option<LineValue> {
    toml_int_or_percent(yaml).filter(|_| !yaml.is_quoted() || yaml.as_int().is_none())
}

/// Reads a non-negative integer or a percentage up to 100%.
pub(crate) fn toml_int_or_percent(yaml: YamlRef<'_>) -> Option<LineValue> {
    let text = yaml.text()?;
    match yaml.as_int() {
        Some(count) => u32::try_from(count).ok().map(LineValue::from),
        None => (text.strip_suffix('%')?.parse::<u8>().ok()? <= 100).then(|| text.into()),
    }
}
