//! The result of an import: the scenario, counts of read, assumed and unsupported values, and a summary by kind.

use serde::Serialize;
use serde_json::json;

use super::compose::ScenarioDraft;
use super::ledger::{self, Ledger};
use super::message::Message;
use super::objects::Object;
use super::objects::kinds::Kind;
use super::output::gaps::{self, UnsimulatedInputWithFileAndLine};
use super::output::tables::{Header, Origin, ScenarioTable};
use super::output::toml_output::render_scenario;
use super::sources::files::{InputFiles, SkippedFile};
use crate::base::words::counted;
use crate::base::{Collect, VecMap};
use crate::config::escaped;
use crate::import::syntax::file_names::FileNames;

const BUDGET_LIMITS: [&str; 2] = ["max_unavailable", "min_available"];

/// The number of values in an imported scenario, by origin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ValueOriginCounts {
    /// The number of scenario values that were read from the input files or the cluster.
    pub taken: usize,
    /// The number of scenario values that were assumed because the input does not specify them.
    pub guessed: usize,
    /// The number of manifest fields that are not simulated.
    pub lost: usize,
}

/// The result of an import: the scenario, with warnings and statistics.
#[derive(Clone, Debug)]
pub struct Imported {
    /// The scenario, as TOML with comments.
    pub scenario: String,
    /// Warnings about suspicious or skipped input.
    pub messages: Vec<Message>,
    /// How many scenario values were read or assumed, and how many manifest fields are not simulated.
    pub counts: ValueOriginCounts,
    /// The number of workloads in the scenario.
    pub apps: usize,
    /// The number of worker and control-plane nodes that were found in or estimated from the input.
    pub machines: u32,
    /// The number of Kubernetes objects that were read.
    pub objects: usize,
    /// Each workload's name in the scenario, with the `FILE:LINE` of its object.
    pub places: Vec<(String, String)>,
    object_counts_by_kind: Vec<(String, usize, Kind)>,
    tables: Vec<ScenarioTable>,
    file_names: FileNames,
    skipped: Vec<SkippedFile>,
    unsimulated_inputs: Vec<UnsimulatedInputWithFileAndLine>,
    ledger: Vec<ledger::Entry>,
    /// The path of the facts file; empty without one.
    facts_file: String,
    /// The name of the directory, chart or context that was read.
    pub(crate) title: Option<String>,
    /// The cluster whose Applications were read.
    pub(crate) destination: Option<String>,
    /// What the cluster's API server would reject, whether it is reported as a warning or as a gap.
    pub(crate) rejections: Vec<Message>,
}

pub(super) fn build_import_result(
    files: &InputFiles,
    objects: &[Object<'_>],
    draft: ScenarioDraft,
    messages: Vec<Message>,
    gaps: Vec<UnsimulatedInputWithFileAndLine>,
    ledger: Ledger,
) -> Imported {
    let mut kinds: VecMap<(Kind, &str), usize> = VecMap::new();
    for object in objects {
        *kinds.entry((object.kind, object.kind_name)).or_default() += 1;
    }
    let mut counts = ValueOriginCounts::default();
    for table in &draft.tables {
        counts.lost += table.unsupported_fields.len();
        for row in &table.lines {
            match row.origin {
                Origin::Taken(_) => counts.taken += 1,
                Origin::Guessed(..) => counts.guessed += 1,
                Origin::Asked(_) => {}
            }
        }
    }
    let kind_counts = kinds.into_iter().map(|((kind, word), count)| (word.to_owned(), count, kind));
    let helm = files.helm_version.as_ref().map(|version| format!("charts as helm {version} renders them"));
    Imported {
        scenario: render_scenario(&draft.tables, &ledger.unused, files.release_coverage(), helm, &files.file_names)
            + &gaps::render_gaps(&gaps)
            + &super::output::assumed::render(&draft.tables),
        messages,
        counts,
        apps: draft.workload_count,
        machines: draft.node_count,
        objects: objects.len(),
        places: draft.workload_locations,
        object_counts_by_kind: kind_counts.collect_vec(),
        tables: draft.tables,
        file_names: files.file_names.clone(),
        skipped: files.skipped.clone(),
        facts_file: files.facts.file.clone(),
        title: files.title.clone(),
        destination: files.destination.clone(),
        rejections: Vec::new(),
        unsimulated_inputs: gaps,
        ledger: ledger.entries,
    }
}

impl Imported {
    /// The warnings, except those that the scenario file already lists as unsimulated input (`[[gap]]` tables).
    pub fn warnings(&self) -> impl Iterator<Item = &Message> {
        self.messages.iter().filter(|message| gaps::gap_id_prefix(message).is_none())
    }

    /// Each workload and key whose value was read from the input, with its `FILE:LINE`. A shared budget counts as
    /// `pdb`.
    pub(crate) fn field_places(&self) -> Vec<(&str, &str, String)> {
        let mut places = Vec::new();
        for table in &self.tables {
            for line in &table.lines {
                let Origin::Taken(location) = line.origin else { continue };
                let place = || location.format(&self.file_names);
                if let Header::App(name) = &table.header {
                    places.push((name.as_str(), line.key.as_str(), place()));
                } else if table.header == Header::Budget && BUDGET_LIMITS.contains(&line.key.as_str()) {
                    let apps = table.value("apps").and_then(|apps| apps.plain()?.as_array()).into_iter().flatten();
                    places.extend(apps.filter_map(|app| Some((app.as_str()?, "pdb", place()))));
                }
            }
        }
        places
    }

    /// The images and ports of each workload.
    pub(crate) fn programs(&self) -> VecMap<String, String> {
        let of = |table: &ScenarioTable| {
            let Header::App(name) = &table.header else { return None };
            Some((name.clone(), table.program.clone()?))
        };
        self.tables.iter().filter_map(of).collect_map()
    }

    /// Summarizes the counts of objects, workloads, nodes, values and gaps in one line.
    pub fn line(&self) -> String {
        let ValueOriginCounts { taken, guessed, lost } = self.counts;
        let values = format!(": {} read, {guessed} assumed, {lost} not simulated", counted(taken as u64, "value"));
        let gaps = match self.unsimulated_inputs.len() {
            0 => String::new(),
            count => format!(", {}", counted(count as u64, "gap")),
        };
        self.line_with(&format!(" on {}{values}{gaps}", counted(self.machines.into(), "node")))
    }

    /// Like [`Imported::line`], without what a report says again.
    pub(crate) fn short_line(&self) -> String {
        self.line_with("")
    }

    /// Whether neither the input nor an option gives the current or the target version.
    pub(crate) fn assumes_versions(&self) -> bool {
        self.assumes("version.from") && self.assumes_target()
    }

    /// Whether neither the input nor an option gives the target version.
    pub(crate) fn assumes_target(&self) -> bool {
        self.assumes("version.to")
    }

    /// Whether this key of `[cluster]` is an assumption.
    fn assumes(&self, key: &str) -> bool {
        let cluster = self.tables.iter().find(|table| matches!(table.header, Header::Cluster));
        let line = cluster.and_then(|table| table.find_line_by_key(key));
        line.is_some_and(|line| matches!(line.origin, Origin::Guessed(..)))
    }

    fn line_with(&self, values: &str) -> String {
        let many = |count: usize, one: &str| format!("{count} {one}{}", if count == 1 { "" } else { "s" });
        let skipped = match self.skipped.len() {
            0 => String::new(),
            count => format!(", {} skipped", many(count, "file")),
        };
        let facts = match self.facts_file.as_str() {
            "" => String::new(),
            file => format!("; facts from {}", escaped(file)),
        };
        let destination = self.destination.as_ref().map(|name| format!(" for {}", escaped(name))).unwrap_or_default();
        let objects = many(self.objects, "object");
        format!("{objects}{destination} as {}{values}{skipped}{facts}", many(self.apps, "workload"))
    }

    /// Returns a line for each kind of object and each gap, followed by [`Imported::line`].
    pub fn summary(&self) -> String {
        let widest = self.object_counts_by_kind.iter().map(|(word, ..)| word.len()).max().unwrap_or_default().min(40);
        let mut text = String::new();
        for (word, count, kind) in &self.object_counts_by_kind {
            text.push_str(&format!("{count:>6}  {:<widest$}  {}\n", escaped(word), kind.describe_how_imported()));
        }
        let mut reasons: VecMap<&str, usize> = VecMap::new();
        self.skipped.iter().for_each(|file| *reasons.entry(file.reason).or_default() += 1);
        for (reason, count) in reasons {
            let noun = if count == 1 { "file" } else { "files" };
            text.push_str(&format!("{count:>6}  {noun:<widest$}  skipped: {reason}\n"));
        }
        for gap in &self.unsimulated_inputs {
            text.push_str(&format!("   gap  {}\n", gap.id));
        }
        text + &self.line()
    }

    /// Returns the result as JSON: the scenario, each value with its origin, unsimulated input, the ledger, counts
    /// by kind and messages.
    pub fn json(&self) -> serde_json::Value {
        let mut values = Vec::new();
        let mut lost = Vec::new();
        for table in &self.tables {
            let header = table.header.to_string();
            for row in &table.lines {
                let (origin, detail) = match &row.origin {
                    Origin::Taken(location) => ("taken", location.format(&self.file_names)),
                    Origin::Guessed(_, reason) => ("guessed", reason.clone()),
                    Origin::Asked(option) => ("asked", (*option).to_owned()),
                };
                let (key, value) = (if origin == "taken" { "place" } else { "reason" }, row.value.to_string());
                values.push(json!({ "table": header, "key": row.key, "value": value, "origin": origin, key: detail }));
            }
            for one in &table.unsupported_fields {
                let place = one.location.format(&self.file_names);
                lost.push(json!({ "table": header, "field": one.field, "reason": one.reason, "place": place }));
            }
        }
        let kinds = self
            .object_counts_by_kind
            .iter()
            .map(|(word, count, kind)| json!({ "kind": word, "count": count, "what": kind.describe_how_imported() }));
        let messages = self.messages.iter().map(|message| {
            json!({ "code": message.code, "place": message.place, "text": message.text, "help": message.help })
        });
        let skipped = self.skipped.iter().map(|file| json!({ "file": file.name, "reason": file.reason }));
        json!({
            "schema": 1,
            "scenario": self.scenario,
            "counts": self.counts,
            "values": values,
            "lost": lost,
            "gaps": self.unsimulated_inputs,
            "ledger": self.ledger,
            "skipped_files": skipped.collect_vec(),
            "kinds": kinds.collect_vec(),
            "messages": messages.collect_vec(),
        })
    }
}
