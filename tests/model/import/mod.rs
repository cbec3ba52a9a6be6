//! Import tests and their shared helpers. Each test imports a small manifest and checks the resulting scenario.

mod apps;
mod clients;
mod cluster;
mod damaged_input;
mod formats;
mod gaps;
mod hidden_risks;
mod hook_oracle;
mod jobs;
mod ledger;
mod load_balancer_controller;
mod pods;
mod procedures;
mod proxies;
mod roles;
mod scale;
mod traffic;

#[cfg(feature = "slow")]
mod slow {
    mod patch;
}

use rollproof::internals::import::import;
use rollproof::internals::{Imported, InputFiles};
use rollproof::{ImportOptions, ObjectFilter};

use crate::common::{flow_style_manifest, import_with_options, import_yaml_text};

struct ScenarioRow {
    /// The header of the line's table. Empty for the top-level table.
    header: String,
    key: String,
    /// The value as TOML, without its comment.
    value: String,
    is_assumed: bool,
}

/// Parses the settings of an imported scenario's TOML. Returns those with a comment, after or above them, that says
/// whether the value was read, assumed or set by an option.
fn parse_scenario_settings(imported: &Imported) -> Vec<ScenarioRow> {
    const VALUE_ORIGIN_COMMENT_PREFIXES: [&str; 3] = ["# read ", "# assumed: ", "# set by "];
    let (mut rows, mut header, mut previous) = (Vec::new(), "", "");
    let mut lines = imported.scenario.lines().peekable();
    while let Some(line) = lines.next() {
        if line.starts_with('[') {
            header = line;
        } else if let Some((key, start)) = line.split_once(" = ").filter(|_| !line.starts_with('#')) {
            let mut text = start.to_owned();
            // Append the continuation lines of a multi-line TOML array.
            while let Some(more) = lines.next_if(|next| next.starts_with([' ', ']'])) {
                text = text + "\n" + more;
            }
            let comment =
                VALUE_ORIGIN_COMMENT_PREFIXES.iter().filter_map(|origin| text.find(&format!("  {origin}"))).min();
            let (value, origin) = comment.map_or((&text[..], previous), |at| (&text[..at], &text[at + 2..]));
            if VALUE_ORIGIN_COMMENT_PREFIXES.iter().any(|known| origin.starts_with(known)) {
                let (header, key, value) = (header.to_owned(), key.to_owned(), value.to_owned());
                rows.push(ScenarioRow { header, key, value, is_assumed: origin.starts_with("# assumed: ") });
            }
        }
        previous = line;
    }
    // Compare the parsed rows with the import's own counts. Otherwise, a row that this parser missed would look like a
    // key that is not set.
    let assumed = rows.iter().filter(|row| row.is_assumed).count();
    let (counts, text) = (imported.counts, &imported.scenario);
    assert_eq!(
        (assumed, rows.len()),
        (counts.guessed, counts.guessed + counts.taken + text.matches("# set by ").count())
    );
    rows
}

/// Returns the first value of `key` in the tables with this header.
fn scenario_value(imported: &Imported, header: &str, key: &str) -> Option<String> {
    parse_scenario_settings(imported)
        .into_iter()
        .find(|row| row.header == header && row.key == key)
        .map(|row| row.value)
}

/// Imports `manifests` and returns the value of a key of `[app.web]`, or `unset`.
fn imported_web_value(manifests: &str, key: &str) -> String {
    scenario_value(&import_yaml_text(manifests), "[app.web]", key).unwrap_or_else(|| "unset".to_owned())
}

/// Whether the import assumed the value of `key` for the workload `web`, instead of reading it from the manifests.
fn is_web_key_assumed(imported: &Imported, key: &str) -> bool {
    parse_scenario_settings(imported).iter().any(|row| row.header == "[app.web]" && row.key == key && row.is_assumed)
}

fn lists_field_as_unsupported(imported: &Imported, field: &str) -> bool {
    // Each comment has the form `# not simulated: FIELD (FILE:LINE): REASON`.
    let mut comments = imported.scenario.lines().filter_map(|line| line.strip_prefix("# not simulated: "));
    comments.any(|comment| comment.split_once("): ").unwrap().0.rsplit_once(" (").unwrap().0.contains(field))
}

/// Returns the manifest of a Deployment `web` with these pod spec fields and these extra lines in its `spec`.
fn deployment_yaml(pod_spec: &str, spec: &str) -> String {
    workload_yaml("Deployment", pod_spec, spec)
}

fn workload_yaml(kind: &str, pod_spec: &str, spec: &str) -> String {
    let container = if pod_spec.contains("containers:") { "" } else { "containers: [{name: web, image: shop/web}]" };
    let comma = if pod_spec.is_empty() || container.is_empty() { "" } else { ", " };
    format!(
        "---\napiVersion: apps/v1\nkind: {kind}\nmetadata: {{name: web}}\n\
         spec:\n  selector: {{matchLabels: {{app: web}}}}\n{spec}  \
         template:\n    metadata: {{labels: {{app: web}}}}\n    spec: {{{pod_spec}{comma}{container}}}\n"
    )
}

/// Returns the manifest of a Service that selects `web`, with these extra fields in its `spec`.
fn service_yaml(spec: &str) -> String {
    format!("---\napiVersion: v1\nkind: Service\nmetadata: {{name: web}}\nspec: {{selector: {{app: web}}{spec}}}\n")
}

/// Returns the ids of the input that the import could not simulate, and asserts that the scenario lists each.
fn unsimulated_input_ids(imported: &Imported) -> Vec<String> {
    let json = imported.json();
    let gaps = json["gaps"].as_array().unwrap().iter();
    let ids: Vec<String> = gaps.map(|gap| gap["id"].as_str().unwrap().to_owned()).collect();
    assert_eq!(imported.scenario.matches("\n[[gap]]\n").count(), ids.len());
    assert!(ids.iter().all(|id| imported.scenario.contains(&format!("id = \"{id}\""))), "{}", imported.scenario);
    ids
}

/// Imports `manifests`, and asserts the ids of exactly the input that could not be simulated.
#[track_caller]
fn assert_unsimulated(manifests: &str, expected_ids: &[&str]) {
    assert_eq!(unsimulated_input_ids(&import_yaml_text(manifests)), expected_ids, "{manifests}");
}

/// Imports `manifests`, and asserts the TOML value of `key` for the workload `web` (`unset` if it is absent).
#[track_caller]
fn assert_web_value(manifests: &str, key: &str, expected: &str) {
    assert_eq!(imported_web_value(manifests, key), expected, "{key} of:\n{manifests}");
}
