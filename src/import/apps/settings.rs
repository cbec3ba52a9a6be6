//! Finds a workload's settings in its arguments, its environment and its ConfigMaps.

use super::App;
use crate::base::Span;
use crate::config::quantity::span;
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::tree::{Location, YamlRef};

/// The variables that the containers take from ConfigMaps of the input.
pub(crate) fn configured_env<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>) -> Vec<(&'a str, YamlRef<'a>)> {
    let data = |reference: YamlRef<'a>| {
        lookup.get("ConfigMap", app.object.namespace, reference.text_at("name")?)?.yaml.field("data")
    };
    let referenced = |variable: YamlRef<'a>| {
        let reference = variable.get("valueFrom.configMapKeyRef")?;
        Some((variable.text_at("name")?, data(reference)?.field(reference.text_at("key")?)?))
    };
    let mut variables = Vec::new();
    for container in app.containers() {
        for all in container.items_at("envFrom").filter_map(|source| data(source.field("configMapRef")?)) {
            variables.extend(all.map_entries());
        }
        variables.extend(container.items_at("env").filter_map(referenced));
    }
    variables
}

pub(crate) fn mounted_config_maps<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>) -> impl Iterator<Item = Object<'a>> {
    let names = app.pod_spec.items_at("volumes").filter_map(|volume| volume.text_at("configMap.name"));
    names.filter_map(|name| lookup.get("ConfigMap", app.object.namespace, name))
}

/// The values of a ConfigMap, except those that were too long to keep.
pub(crate) fn nonempty_config_map_values<'a>(config: &Object<'a>) -> impl Iterator<Item = YamlRef<'a>> + use<'a> {
    let values = config.yaml.entries_at("data").map(|(_, value)| value);
    values.filter(|value| value.text().is_some_and(|text| !text.is_empty()))
}

/// The texts that configure a workload, each with the name of the flag, variable or annotation whose value it is.
pub(crate) fn settings_of<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>) -> Vec<(&'a str, YamlRef<'a>)> {
    let mut texts: Vec<(&str, YamlRef<'a>)> = Vec::new();
    for container in app.containers() {
        let words = ["command", "args", "lifecycle.preStop.exec.command"].map(|path| container.items_at(path));
        // The value of a flag without `=` is the next word.
        let mut flag = "";
        for word in words.into_iter().flatten() {
            texts.push((flag, word));
            flag = word.text().filter(|text| text.starts_with("--") && !text.contains('=')).unwrap_or_default();
        }
        texts.extend(container.items_at("env").filter_map(|it| Some((it.text_at("name")?, it.field("value")?))));
    }
    texts.extend(configured_env(app, lookup));
    texts.extend(app.object.yaml.entries_at("spec.template.metadata.annotations"));
    let config_values = mounted_config_maps(app, lookup).flat_map(|config| nonempty_config_map_values(&config));
    texts.extend(config_values.map(|text| ("", text)));
    texts
}

/// The shortest duration that the workload's configuration gives `setting`, and its location in the input.
pub(crate) fn configured_duration<'a>(
    app: &App<'a>,
    setting: &str,
    lookup: &ObjectIndex<'a>,
) -> Option<(Span, Location)> {
    let duration = |(name, at): (&str, YamlRef<'a>)| {
        Some((shortest_duration(&format!("{name} {}", at.text()?), setting)?, at.location()))
    };
    settings_of(app, lookup).into_iter().filter_map(duration).min()
}

/// The shortest duration that follows `setting_name` in `config_text`, outside comments and ignoring case. A number
/// means seconds.
fn shortest_duration(config_text: &str, setting_name: &str) -> Option<Span> {
    let (config_text, setting_name) = (config_text.to_ascii_lowercase(), setting_name.to_ascii_lowercase());
    let duration = |line: &str| {
        let (_, rest) = line.split('#').next()?.split_once(&setting_name)?;
        let value = rest.trim_start_matches([' ', '\t', '=', ':', '"', '\'']);
        let value = value.split(|c: char| !c.is_ascii_alphanumeric() && c != '.').next()?;
        span(value).or_else(|_| span(&format!("{value}s"))).ok()
    };
    config_text.lines().filter_map(duration).min()
}
