//! Brings an object into the form in which the API server stores it: typed, without empty fields, and with defaults.
//!
//! Source: the answers of kube-apiserver 1.34.

use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::merge::merge_patch;
use crate::base::json::{at, entries, entry, fill, place, remove, set, text};
use crate::base::{VecMap, first_some};
use crate::config::Resource;
use crate::import::validation::schema::{SCHEMA, Shape};

static FIELDS: LazyLock<VecMap<String, Fields>> =
    LazyLock::new(|| toml::from_str(include_str!("fields.toml")).expect("the tests parse the embedded table"));

/// The default of `sessionAffinityConfig.clientIP.timeoutSeconds`.
const AFFINITY_TIMEOUT_S: u32 = 10_800;

/// One table of `fields.toml`, which describes the keys.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Fields {
    defaults: Json,
    omit_zero: Vec<String>,
    keep_blank: Vec<String>,
    since: VecMap<String, i64>,
    refused: Vec<String>,
}

/// A field that cannot be stored as it is.
#[derive(Debug)]
pub(super) struct Remark {
    /// Such as `spec.ports[0].name`.
    pub(super) path: String,
    key: String,
    value: Json,
    pub(super) problem: Problem,
}

#[derive(Debug)]
pub(super) enum Problem {
    Unknown,
    /// Has the server's message.
    Mistyped(String),
    /// Has the first minor version with the field.
    TooNew(i64),
    Refused,
}

pub(super) struct Decoder<'a> {
    minor: u16,
    /// What the cluster is known to hold, and so gets no remark. With `None`, unknown fields are kept too.
    tolerated: Option<&'a [Remark]>,
    remarks: Vec<Remark>,
}

/// A workload or Service of a TOML scenario, whose pod spec or ports are not known.
pub(super) fn is_stub(object: &Json) -> bool {
    let spec = &object["spec"];
    match text(object, "kind") {
        "Deployment" | "StatefulSet" | "DaemonSet" => at(spec, "template.spec").is_null(),
        "Service" => spec["ports"].is_null() && spec["clusterIP"] != "None" && spec["type"] != "ExternalName",
        _ => false,
    }
}

impl Decoder<'_> {
    pub(super) fn run(object: &mut Json, minor: u16, tolerated: Option<&[Remark]>) -> Vec<Remark> {
        let mut decoder = Decoder { minor, tolerated, remarks: Vec::new() };
        remove(entry(object, "metadata"), "managedFields");
        if let Some(kind) = SCHEMA.kinds.iter().find(|kind| object["kind"] == kind.name) {
            decoder.visit_struct(object, kind.type_name, "");
        }
        remove(object, "status");
        decoder.remarks
    }

    /// Returns whether the remark is new.
    fn remark(&mut self, path: &str, value: &Json, problem: Problem) -> bool {
        let key = path.rsplit('.').next().unwrap_or(path);
        let is_same = |old: &Remark| old.key == key && (old.value == *value || matches!(problem, Problem::TooNew(_)));
        let is_new = !self.tolerated.unwrap_or_default().iter().any(is_same);
        if is_new {
            self.remarks.push(Remark { path: path.to_owned(), key: key.to_owned(), value: value.clone(), problem });
        }
        is_new
    }

    fn visit_struct(&mut self, json: &mut Json, type_name: &str, path: &str) {
        let none = Fields::default();
        let fields = FIELDS.get(type_name).unwrap_or(&none);
        let Some(map) = json.as_object_mut() else { return };
        let api_type = &SCHEMA.types[type_name];
        let minor = i64::from(self.minor);
        map.retain(|key, value| {
            let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
            let Some(shape) = api_type.field_in(key, self.minor) else {
                return !self.remark(&path, value, Problem::Unknown) || self.tolerated.is_none();
            };
            if value.is_null() || is_omitted(value, shape, key, fields) {
                return false;
            }
            self.visit(value, shape, &path);
            if key == "creationTimestamp" && value.as_str().is_some_and(|it| humantime::parse_rfc3339(it).is_err()) {
                self.remark(&path, value, Problem::Mistyped(format!("parsing time {value}: it is not in RFC 3339")));
            }
            let added = first_some([api_type.added_in(key, None), api_type.added_in(key, value.as_str())]);
            if fields.refused.contains(key) || added.is_some_and(|since| since <= self.minor) {
                self.remark(&path, value, Problem::Refused);
            } else if let Some(&since) = fields.since.get(key).filter(|since| minor < **since) {
                self.remark(&path, value, Problem::TooNew(since));
            }
            true
        });
        for (key, value) in entries(&fields.defaults) {
            fill(json, key, value.clone());
        }
        for (key, value) in derived_defaults(json, type_name) {
            if fields.since.get(key).is_none_or(|since| minor >= *since) {
                fill(json, key, value);
            }
        }
    }

    fn visit(&mut self, json: &mut Json, shape: &Shape, path: &str) {
        if json.is_null() {
            *json = if matches!(shape, Shape::Struct(_)) { Map::new().into() } else { "".into() };
        }
        match (shape, &mut *json) {
            (Shape::Struct(name), Json::Object(_)) => self.visit_struct(json, name, path),
            (Shape::Map(shape), Json::Object(map)) => map.values_mut().for_each(|it| self.visit(it, shape, path)),
            (Shape::List(shape), Json::Array(list)) => {
                for (index, item) in list.iter_mut().enumerate() {
                    self.visit(item, shape, &format!("{path}[{index}]"));
                }
            }
            (Shape::Quantity, Json::String(_) | Json::Number(_)) => match quantity(json) {
                Some(text) => *json = text.into(),
                None => {
                    let pattern = "'^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'";
                    let message = format!("quantities must match the regular expression {pattern}");
                    self.remark(path, json, Problem::Mistyped(message));
                }
            },
            _ => {
                if let Some(wanted) = missed_type(json, shape) {
                    let given = type_of(json);
                    let message =
                        format!("json: cannot unmarshal {given} into Go struct field {path} of type {wanted}");
                    self.remark(path, json, Problem::Mistyped(message));
                }
            }
        }
    }
}

fn is_omitted(value: &Json, shape: &Shape, key: &String, fields: &Fields) -> bool {
    match shape {
        Shape::String | Shape::Choice(_) => {
            value == "" && !fields.keep_blank.contains(key) && !fields.refused.contains(key)
        }
        Shape::Bool => value == false && fields.omit_zero.contains(key),
        Shape::Int32 | Shape::Int64 => value == 0 && fields.omit_zero.contains(key),
        Shape::IntOrString => (value == 0 || value == "") && fields.omit_zero.contains(key),
        Shape::List(_) => value.as_array().is_some_and(Vec::is_empty),
        Shape::Map(_) => value.as_object().is_some_and(Map::is_empty),
        Shape::Any | Shape::Quantity | Shape::Struct(_) => false,
    }
}

/// The name of the type, unless the value is a scalar that has it.
fn missed_type(json: &Json, shape: &Shape) -> Option<&'static str> {
    let is_int32 = json.as_i64().is_some_and(|number| i32::try_from(number).is_ok());
    match shape {
        Shape::Any => None,
        Shape::Bool => (!json.is_boolean()).then_some("bool"),
        Shape::Int32 => (!is_int32).then_some("int32"),
        Shape::Int64 => (!json.is_i64()).then_some("int64"),
        Shape::IntOrString => (!is_int32 && !json.is_string()).then_some("int32"),
        Shape::String | Shape::Choice(_) | Shape::Quantity => (!json.is_string()).then_some("string"),
        Shape::List(_) => Some("array"),
        Shape::Map(_) | Shape::Struct(_) => Some("object"),
    }
}

pub(super) fn type_of(json: &Json) -> &'static str {
    match json {
        Json::Null => "null",
        Json::Bool(_) => "bool",
        Json::Number(_) => "number",
        Json::String(_) => "string",
        Json::Array(_) => "array",
        Json::Object(_) => "object",
    }
}

/// The canonical form, such as `500m` for 0.5 and `1Gi` for `1024Mi`.
fn quantity(json: &Json) -> Option<String> {
    let given = json.as_str().map_or_else(|| json.to_string(), |text| text.trim().to_owned());
    let millis = Resource::Cpu.read(given.strip_prefix('-').unwrap_or(&given))?;
    if given.contains(['e', 'E']) {
        return given.ends_with(|c: char| c.is_ascii_digit()).then_some(given);
    }
    if given.starts_with('-') {
        return Some(given);
    }
    if !millis.is_multiple_of(1_000) {
        return Some(format!("{millis}m"));
    }
    let (base, suffixes) = match given.ends_with('i') {
        true => (1_024, ["Ki", "Mi", "Gi", "Ti", "Pi"]),
        false => (1_000, ["k", "M", "G", "T", "P"]),
    };
    let mut amount = millis / 1_000;
    let mut suffix = "";
    for larger in suffixes {
        if amount > 0 && amount.is_multiple_of(base) {
            amount /= base;
            suffix = larger;
        }
    }
    Some(format!("{amount}{suffix}"))
}

/// Returns the defaults that depend on other fields. Those of nested fields are set in place.
fn derived_defaults(json: &mut Json, type_name: &str) -> Vec<(&'static str, Json)> {
    match type_name {
        "apps.Deployment" if json["spec"].is_object() => default_deployment(json),
        "core.Namespace" => {
            let name = at(json, "metadata.name").clone();
            set(place(json, "metadata.labels"), "kubernetes.io/metadata.name", name);
            return vec![("spec", Map::new().into())];
        }
        "core.PodSpec" => {
            fill(json, "serviceAccountName", json["serviceAccount"].clone());
            set(json, "serviceAccount", json["serviceAccountName"].clone());
        }
        "core.Container" => {
            let image = text(json, "image").rsplit('/').next().unwrap_or_default();
            let is_latest = !image.contains(':') || image.ends_with(":latest") || image.contains(":latest@");
            return vec![("imagePullPolicy", if is_latest { "Always" } else { "IfNotPresent" }.into())];
        }
        "core.Volume" if entries(json).all(|(key, _)| key == "name") => return vec![("emptyDir", Map::new().into())],
        "core.ServicePort" => return vec![("targetPort", json["port"].clone())],
        "core.ServiceSpec" => return service_defaults(json),
        _ => {}
    }
    Vec::new()
}

fn default_deployment(object: &mut Json) {
    let is_beta = object["apiVersion"] != "apps/v1";
    let spec = entry(object, "spec");
    // The beta versions had other defaults, which are left to the import.
    if is_beta {
        return fill(spec, "selector", json!({"matchLabels": at(spec, "template.metadata.labels")}));
    }
    let mut defaults = json!({"progressDeadlineSeconds": 600, "revisionHistoryLimit": 10});
    if matches!(text(spec, "strategy.type"), "" | "RollingUpdate") {
        let limits = json!({"maxSurge": "25%", "maxUnavailable": "25%"});
        defaults["strategy"] = json!({"type": "RollingUpdate", "rollingUpdate": limits});
    }
    merge_patch(&mut defaults, spec);
    *spec = defaults;
}

fn service_defaults(spec: &mut Json) -> Vec<(&'static str, Json)> {
    if spec["sessionAffinity"] == "ClientIP" {
        fill(place(spec, "sessionAffinityConfig.clientIP"), "timeoutSeconds", AFFINITY_TIMEOUT_S.into());
    } else {
        remove(spec, "sessionAffinityConfig");
    }
    let kind = text(spec, "type");
    if kind == "ExternalName" {
        return Vec::new();
    }
    let is_headless_without_selector = spec["clusterIP"] == "None" && spec["selector"].is_null();
    let families = if is_headless_without_selector { "RequireDualStack" } else { "SingleStack" };
    let mut defaults = vec![("internalTrafficPolicy", "Cluster".into()), ("ipFamilyPolicy", families.into())];
    if matches!(kind, "NodePort" | "LoadBalancer") || spec["externalIPs"].is_array() {
        defaults.push(("externalTrafficPolicy", "Cluster".into()));
    }
    if kind == "LoadBalancer" {
        defaults.push(("allocateLoadBalancerNodePorts", true.into()));
    }
    defaults
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_entry_names_a_field_of_the_api() {
        for (name, fields) in FIELDS.iter() {
            let keyed = entries(&fields.defaults).map(|(key, _)| key).chain(fields.since.keys());
            for field in keyed.chain(&fields.omit_zero).chain(&fields.keep_blank).chain(&fields.refused) {
                assert!(SCHEMA.types[name.as_str()].fields.contains_key(field.as_str()), "{name}.{field}");
            }
        }
    }
}
