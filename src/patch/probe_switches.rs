//! Finds the charts whose values turn readiness probes off, usually because nothing listens in their pods.

use std::path::Path;

use crate::base::{Collect, VecSet};
use crate::import::apps::App;
use crate::import::objects::{Definition, Object};
use crate::import::output::gaps::strip_line_and_column;
use crate::import::sources::disk::read_text;
use crate::import::sources::files::InputFiles;
use crate::import::sources::helm::Release;
use crate::import::syntax::tree::YamlRef;
use crate::import::syntax::yaml::parse_whole;

/// Parts of the keys that switch readiness probes, in lower case. An estimate.
const SWITCH_WORDS: [&str; 3] = ["probe", "readiness", "health"];
/// Parts of the keys that switch only other probes.
const OTHER_WORDS: [&str; 2] = ["liveness", "startup"];

/// The workloads of such charts, and those whose template has a probe under a condition that does not hold.
pub(super) fn unprobed_workloads(files: &InputFiles, apps: &[App<'_>]) -> VecSet<Definition> {
    let charts = files.charts.iter().map(|chart| (chart.file_index, turns_probes_off(&chart.release))).collect_map();
    let is_unprobed = |object: &&Object<'_>| {
        let template = || {
            let place = files.format_location(object.yaml);
            read_text(Path::new(strip_line_and_column(&place))).unwrap_or_default()
        };
        charts.get(&object.yaml.file_index).is_some_and(|is_off| *is_off || has_conditional_probe(&template()))
    };
    apps.iter().map(|app| &app.object).filter(is_unprobed).map(Object::definition).collect_set()
}

/// Whether a probe directly follows an `if` about something else, such as the pod's role.
fn has_conditional_probe(template: &str) -> bool {
    let lines = template.lines().map(str::trim).collect_vec();
    let is_foreign_condition = |line: &str| {
        let action = line.strip_prefix("{{").unwrap_or_default().trim_start_matches(['-', ' ']);
        action.starts_with("if ") && !action.to_ascii_lowercase().contains("probe")
    };
    lines.windows(2).any(|pair| is_foreign_condition(pair[0]) && pair[1].ends_with("Probe:"))
}

fn turns_probes_off(release: &Release) -> bool {
    let files = release.values_files.iter().cloned().chain([release.chart.join("values.yaml")]);
    let texts = files.filter_map(|file| read_text(&file)).chain(release.inline_values.clone());
    let mut documents = texts.filter_map(|text| parse_whole(&text)).flat_map(|(documents, _)| documents);
    let is_off = |parameter: &String| {
        let mut assignments = parameter.split(',').filter_map(|assignment| assignment.rsplit_once('='));
        assignments.any(|(path, value)| is_switched_off(path, value))
    };
    documents.any(|values| has_switch_off(values.root(), "")) || release.parameters.iter().any(is_off)
}

fn has_switch_off(values: YamlRef<'_>, path: &str) -> bool {
    let mut entries = values.one_or_many().flat_map(YamlRef::map_entries);
    entries.any(|(key, value)| {
        let path = format!("{path}.{key}");
        match value.node.is_null() {
            true => is_switched_off(key, "null"),
            false => value.text().map_or_else(|| has_switch_off(value, &path), |text| is_switched_off(&path, text)),
        }
    })
}

fn is_switched_off(path: &str, value: &str) -> bool {
    let path = path.to_ascii_lowercase();
    let has_any = |words: &[&str]| words.iter().any(|word| path.contains(word));
    let is_off = if path.contains("disable") { value == "true" } else { ["false", "null"].contains(&value) };
    is_off && has_any(&SWITCH_WORDS) && !has_any(&OTHER_WORDS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_value_that_concerns_readiness_turns_probes_off() {
        let is_off =
            |values: &str| turns_probes_off(&Release { inline_values: Some(values.into()), ..Release::default() });
        let off = ["probes: {enabled: false}", "worker: {readinessProbe: null}", "disableProbes: true"];
        assert!(off.into_iter().all(is_off));
        let on = ["readinessProbe: {}", "startupProbe: {enabled: false}", "disableProbes: false", "ingress: false"];
        assert!(!on.into_iter().any(is_off));
    }

    #[test]
    fn a_probe_that_depends_on_the_role_is_off() {
        assert!(has_conditional_probe("  {{- if not .Values.worker }}\n  readinessProbe:\n"));
        assert!(!has_conditional_probe("  {{- if .Values.readinessProbe }}\n  readinessProbe:\n"));
    }
}
