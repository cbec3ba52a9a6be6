//! The text of a baseline file, laid out so that git merges the updates of two branches for different workloads.
//!
//! git needs an unchanged line between two changes. So each entry has one line, an empty line separates workloads, and
//! a workload whose entries are gone keeps its place: as a key with the value `null`, or as a string in a list.

use serde_json::{Map, Value};

use super::baseline::BaselineFile;
use super::snapshot::subject_of;
use crate::base::{Collect, VecMap, VecSet, first_some};

const INDENT: &str = "  ";

/// A list or a map of one plan whose entries are grouped by workload or gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Section {
    Findings,
    Risks,
    /// A map with one entry for each workload or gap.
    Names,
}

impl Section {
    fn at(path: &[&str]) -> Option<Section> {
        match path {
            ["findings", _, "findings"] => Some(Section::Findings),
            ["findings", _, "gaps" | "gap_contents" | "assumed" | "assumed_for"]
            | ["findings", _, "input", "workloads"] => Some(Section::Names),
            ["flaws" | "residual_risks", _] => Some(Section::Risks),
            _ => None,
        }
    }

    /// The lines of the entries, by the name of their group. A group that only holds its place has none.
    fn groups(self, section: &Value) -> VecMap<String, Vec<String>> {
        let mut groups: VecMap<String, Vec<String>> = VecMap::new();
        for (key, value) in section.as_object().into_iter().flatten() {
            let name = if self == Section::Findings && !value.is_null() { subject_of(key) } else { key };
            let line = (!value.is_null()).then(|| format!("{}: {}", quoted(key), inline(value)));
            groups.entry(name.to_owned()).or_default().extend(line);
        }
        for item in section.as_array().into_iter().flatten() {
            let key = item.get("key").or(item.get("id")).and_then(Value::as_str);
            let name = first_some([key.map(subject_of), item.as_str()]).unwrap_or_default();
            groups.entry(name.to_owned()).or_default().extend(key.map(|_| inline(item)));
        }
        groups
    }

    fn placeholder(self, name: &str) -> String {
        match self {
            Section::Findings | Section::Names => format!("{}: null", quoted(name)),
            Section::Risks => quoted(name),
        }
    }
}

/// The file before and after an update.
struct Versions {
    old: Value,
    new: Value,
}

/// Writes `file` in place of the text `previous`.
pub(crate) fn render(file: &BaselineFile, previous: &str) -> String {
    let new = serde_json::to_value(file).expect("a baseline has only string keys");
    let versions = Versions { old: serde_json::from_str(previous).unwrap_or_default(), new };
    versions.block(&versions.new, &[]) + "\n"
}

impl Versions {
    fn block(&self, value: &Value, path: &[&str]) -> String {
        if let Some(section) = Section::at(path) {
            return self.section(section, value, path);
        }
        let Some(fields) = value.as_object() else { return inline(value) };
        let field = |(key, value): (&String, &Value)| {
            format!("{}: {}", quoted(key), self.block(value, &[path, &[key.as_str()]].concat()))
        };
        enclose(['{', '}'], &[fields.iter().map(field).collect_vec()], path.len())
    }

    fn section(&self, section: Section, value: &Value, path: &[&str]) -> String {
        let mut groups = section.groups(value);
        for name in self.groups_to_keep(section, path) {
            groups.entry(name).or_default();
        }
        let lines = |(name, lines): (String, Vec<String>)| match lines.is_empty() {
            true => vec![section.placeholder(&name)],
            false => lines,
        };
        let brackets = if section == Section::Risks { ['[', ']'] } else { ['{', '}'] };
        enclose(brackets, &groups.into_iter().map(lines).collect_vec(), path.len())
    }

    /// The groups that keep a place in a section. Those of another upgrade are dropped, since all lines change then.
    fn groups_to_keep(&self, section: Section, path: &[&str]) -> VecSet<String> {
        let plan = path[1];
        let is_same = |key| self.old["findings"][plan]["input"][key] == self.new["findings"][plan]["input"][key];
        let before = path.iter().fold(&self.old, |value, key| &value[*key]);
        let mut names = section.groups(before).into_keys().filter(|_| is_same("upgrade")).collect_set();
        // The fix of a finding often uncovers a flaw.
        if path[0] == "flaws" {
            let findings = Section::Findings.groups(&self.new["findings"][plan]["findings"]);
            names.extend(findings.into_keys());
        }
        names
    }
}

/// Joins the lines of all groups, with an empty line between two groups.
fn enclose([open, close]: [char; 2], groups: &[Vec<String>], depth: usize) -> String {
    let margin = INDENT.repeat(depth);
    let indented = |lines: &Vec<String>| lines.iter().map(|line| format!("{margin}{INDENT}{line}")).collect_vec();
    match groups.iter().map(|lines| indented(lines).join(",\n")).collect_vec().join(",\n\n") {
        body if body.is_empty() => format!("{open}{close}"),
        body => format!("{open}\n{body}\n{margin}{close}"),
    }
}

fn inline(value: &Value) -> String {
    let fields = |fields: &Map<String, Value>| {
        fields.iter().map(|(key, value)| format!("{}: {}", quoted(key), inline(value))).collect_vec().join(", ")
    };
    match value {
        Value::Object(map) => format!("{{{}}}", fields(map)),
        Value::Array(items) => format!("[{}]", items.iter().map(inline).collect_vec().join(", ")),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value.to_string(),
    }
}

fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}
