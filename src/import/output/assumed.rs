//! Writes the scenario's `[assumed]` table: each value that names a topic, with the subjects that have it.

use std::fmt::Write;

use super::basis::Basis;
use super::tables::{Header, LineValue, ScenarioTable, TomlLine, toml_array};
use crate::base::{Collect, VecMap};
use crate::scenario::guesses::row::Guess;
use crate::scenario::guesses::subject::{CONTROL_PLANE_KEY, Subject};

const HEADER: &str = "
# Assumptions that are tested with other values. An entry stops applying once you
# change the value above. If an assumed value is correct, delete its entry.
[assumed]
";

/// The guessed values of one subject, by their keys.
struct Entry<'t> {
    guess: Guess,
    /// `None` for the strategy.
    subject: Option<String>,
    values: VecMap<&'static str, &'t LineValue>,
}

impl<'t> Entry<'t> {
    /// Takes the value of a line, or those of its inline table.
    fn add(&mut self, line: &'t TomlLine) {
        let own_key = line.key.rsplit('.').next();
        for &key in self.guess.row().keys {
            let value = if own_key == Some(key) { Some(&line.value) } else { line.value.get(key) };
            self.values.extend(value.map(|value| (key, value)));
        }
    }

    /// `None` if the user has stated one of the values.
    fn assignments(&self) -> Option<String> {
        let assignment = |key: &&str| Some(format!("{key} = {}", self.values.get(key)?));
        let assignments: Option<Vec<String>> = self.guess.row().keys.iter().map(assignment).collect();
        Some(assignments?.join(", "))
    }
}

/// The name by which `[assumed]` refers to the owner of a line.
fn subject_name(subject: Subject, table: &ScenarioTable, line: &TomlLine) -> Option<String> {
    let name = match &table.header {
        Header::App(name) => name.as_str(),
        Header::NodePool => table.value("name")?.as_str()?,
        Header::Cluster => CONTROL_PLANE_KEY,
        Header::TopLevel
        | Header::Actor
        | Header::Budget
        | Header::Invariant
        | Header::Objective
        | Header::ResourceQuota
        | Header::Strategy
        | Header::Subnet
        | Header::Webhook => return None,
    };
    let part = line.key.split('.').nth(1).filter(|_| matches!(subject, Subject::Clients | Subject::Container));
    Some(part.map_or_else(|| name.to_owned(), |part| format!("{name}/{part}")))
}

fn fits(subject: Subject, header: &Header) -> bool {
    match subject {
        Subject::Strategy => *header == Header::Strategy,
        Subject::ControlPlane => *header == Header::Cluster,
        Subject::Actor => *header == Header::Actor,
        Subject::Pool => *header == Header::NodePool,
        Subject::Workload | Subject::Nested(_) | Subject::Clients | Subject::Container => {
            matches!(header, Header::App(_))
        }
    }
}

fn entries(table: &ScenarioTable) -> Vec<Entry<'_>> {
    let mut entries: Vec<Entry<'_>> = Vec::new();
    let serves_requests = table.has_clients() || table.has_key("router");
    for line in table.implied.iter().chain(&table.lines) {
        let Some(Basis::Topic(guess)) = line.origin.basis() else { continue };
        let row = guess.row();
        debug_assert!(fits(row.subject, &table.header), "`{}` cannot have the topic {guess:?}", line.key);
        if row.needs_requests && !serves_requests {
            continue;
        }
        let subject = subject_name(row.subject, table, line);
        let known = entries.iter().position(|entry| entry.guess == guess && entry.subject == subject);
        let index = known.unwrap_or(entries.len());
        if known.is_none() {
            entries.push(Entry { guess, subject, values: VecMap::new() });
        }
        entries[index].add(line);
    }
    entries
}

/// Empty if nothing was assumed.
pub(in crate::import) fn render(tables: &[ScenarioTable]) -> String {
    let mut topics: VecMap<&str, VecMap<String, Vec<String>>> = VecMap::new();
    for entry in tables.iter().flat_map(entries) {
        let Some(assignments) = entry.assignments() else { continue };
        topics.entry(entry.guess.id()).or_default().entry(assignments).or_default().extend(entry.subject);
    }
    let mut text = if topics.is_empty() { String::new() } else { HEADER.to_owned() };
    let inline = |(values, subjects): (&String, &Vec<String>)| match subjects.is_empty() {
        true => format!("{{ {values} }}"),
        false => format!("{{ {values}, of = {} }}", toml_array(subjects)),
    };
    for (topic, of_topic) in &topics {
        let _ = writeln!(text, "{topic} = [{}]", of_topic.iter().map(inline).collect_vec().join(", "));
    }
    text
}
