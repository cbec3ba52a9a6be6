//! Import tests and their shared helpers. Each test imports a small manifest and checks the resulting scenario.

mod apps;
mod clients;
mod cluster;
mod damaged_input;
mod formats;
mod gaps;
mod hidden_risks;
mod pods;
mod roles;
mod scale;
mod traffic;

use super::{Files, Imported, Options, Wanted, import};

/// Imports a YAML text with the default options, and panics on an error.
fn import_yaml_text(text: &str) -> Imported {
    import_with_options(text, &Options::default())
}

fn import_with_options(text: &str, options: &Options) -> Imported {
    let files = Files::of_text("all.yaml", text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    import(&files, options).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

/// Returns the first value of `key` in the tables with this header.
fn scenario_value(imported: &Imported, header: &str, key: &str) -> Option<String> {
    let rows = imported.tables.iter().filter(|table| table.header == header).flat_map(|table| &table.lines);
    rows.into_iter().find(|row| row.key == key).map(|row| row.value.clone())
}

/// Imports `manifests` and returns the value of a key of `[app.web]`, or `unset`.
fn imported_web_value(manifests: &str, key: &str) -> String {
    scenario_value(&import_yaml_text(manifests), "[app.web]", key).unwrap_or_else(|| "unset".to_owned())
}

/// A document in flow style; `other_fields` holds its other top-level fields.
fn flow_style_manifest(api_version: &str, kind: &str, metadata: &str, other_fields: &str) -> String {
    format!("---\n{{apiVersion: {api_version}, kind: {kind}, metadata: {{{metadata}}}, {other_fields}}}\n")
}

/// Whether a key of `[app.web]` has an assumed value.
fn is_web_key_assumed(imported: &Imported, key: &str) -> bool {
    let mut rows = imported.tables.iter().filter(|table| table.header == "[app.web]").flat_map(|table| &table.lines);
    rows.any(|row| row.key == key && matches!(row.origin, super::output::tables::Origin::Guessed(_)))
}

/// Whether a field is listed as not simulated.
fn lists_field_as_unsupported(imported: &Imported, field: &str) -> bool {
    imported.tables.iter().flat_map(|table| &table.unsupported_fields).any(|lost| lost.field.contains(field))
}

/// Returns the manifest of a Deployment `web` with these pod spec fields and these extra lines in its `spec`.
fn deployment_yaml(pod_spec: &str, spec: &str) -> String {
    workload_yaml("Deployment", pod_spec, spec)
}

fn workload_yaml(kind: &str, pod_spec: &str, spec: &str) -> String {
    let container = if pod_spec.contains("containers:") { "" } else { "containers: [{name: web, image: shop/web}]" };
    let comma = if pod_spec.is_empty() || container.is_empty() { "" } else { ", " };
    format!(
        "---\napiVersion: apps/v1\nkind: {kind}\nmetadata: {{name: web}}\nspec:\n  selector: {{matchLabels: {{app: web}}}}\n{spec}  \
         template:\n    metadata: {{labels: {{app: web}}}}\n    spec: {{{pod_spec}{comma}{container}}}\n"
    )
}

/// Returns the manifest of a Service that selects `web`, with these extra fields in its `spec`.
fn service_yaml(spec: &str) -> String {
    format!("---\napiVersion: v1\nkind: Service\nmetadata: {{name: web}}\nspec: {{selector: {{app: web}}{spec}}}\n")
}
