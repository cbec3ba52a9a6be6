//! Masks the parts of objects that may be credentials, which no saved file may have: environment values, arguments and
//! annotations.

use std::sync::Arc;

use serde_json::Value as Json;

use super::yaml::LAST_APPLIED;
use crate::base::Collect;
use crate::config::private::{MASK, is_harmless};

/// The domains of the annotations that Kubernetes and its controllers define.
const SYSTEM_DOMAINS: [&str; 2] = ["kubernetes.io/", "k8s.io/"];

/// The private values of some objects, each with whether a runbook's text kept it from being masked.
#[derive(Clone, Debug, Default)]
pub(crate) struct PrivateValues(Vec<(Arc<str>, bool)>);

impl PrivateValues {
    /// Whether `runbook` would have the same values masked.
    pub(crate) fn are_same_for(&self, runbook: &str) -> bool {
        let widest = runbook.split_inclusive('\n').map(str::len).max().unwrap_or(0);
        // Most of the bytes are whole manifests in one line, and searching for those is slow.
        let may_fit = |value: &str| value.len() <= widest || value.lines().nth(1).is_some();
        self.0.iter().all(|(value, is_shown)| *is_shown == (may_fit(value) && runbook.contains(&**value)))
    }
}

/// Masks the private values of an object, except those in `runbook`, which is saved anyway. Adds all to `found`.
pub(crate) fn mask_object(object: &mut Json, runbook: &str, found: &mut PrivateValues) {
    match object {
        Json::Object(fields) => {
            for (key, value) in fields {
                private_values(key, value).into_iter().for_each(|value| mask_value(value, runbook, found));
                mask_object(value, runbook, found);
            }
        }
        Json::Array(items) => items.iter_mut().for_each(|item| mask_object(item, runbook, found)),
        Json::Null | Json::Bool(_) | Json::Number(_) | Json::String(_) => {}
    }
}

fn private_values<'v>(key: &str, value: &'v mut Json) -> Vec<&'v mut Json> {
    let is_system = |name: &str| name != LAST_APPLIED && SYSTEM_DOMAINS.iter().any(|domain| name.contains(domain));
    match (key, value) {
        ("env" | "httpHeaders", Json::Array(items)) => {
            items.iter_mut().filter_map(|item| item.get_mut("value")).collect_vec()
        }
        ("path", path) if path.as_str().is_some_and(|it| it.contains('?')) => vec![path],
        ("args" | "command", Json::Array(words)) => words.iter_mut().collect_vec(),
        ("annotations", Json::Object(entries)) => {
            entries.iter_mut().filter(|(name, _)| !is_system(name)).map(|(_, value)| value).collect_vec()
        }
        _ => Vec::new(),
    }
}

fn mask_value(value: &mut Json, runbook: &str, found: &mut PrivateValues) {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    if is_harmless(&text) {
        return;
    }
    let is_shown = runbook.contains(&text);
    if !is_shown {
        *value = MASK.into();
    }
    found.0.push((text.into(), is_shown));
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_object_keeps_only_the_values_of_the_runbook() {
        let mut pod = json!({"env": [{"name": "A", "value": "MARK"}, {"name": "B", "value": "own"}], "args": [123456]});
        mask_object(&mut pod, "kubectl set env deploy/web B=own", &mut PrivateValues::default());
        assert_eq!(pod, json!({"env": [{"name": "A", "value": MASK}, {"name": "B", "value": "own"}], "args": [MASK]}));
    }
}
