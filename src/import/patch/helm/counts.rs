//! Finds the commented value that sets a count. A template can reach a value in too many ways to follow, so this
//! changes the values and renders the chart.

use super::keys::{Key, Keys};
use crate::import::patch::yaml::Yaml;

/// A commented value, and another to try in its place.
struct Probe<'a> {
    key: &'a Key,
    comment: &'a str,
    changed: Yaml,
}

/// The comment on a value that `count` depends on. `render` returns the count with additional values, or `None` if
/// the chart rejects them or then has no such count.
pub(super) fn comment<'a>(keys: &'a Keys, count: i64, render: &dyn Fn(Yaml) -> Option<i64>) -> Option<&'a str> {
    let mut numbers = Vec::new();
    let mut switches = Vec::new();
    for (key, comment) in &keys.comments {
        let value = keys.scalars.get(key);
        if let Some(Yaml::Integer(number)) = value {
            numbers.push(Probe { key, comment, changed: Yaml::Integer(number.saturating_add(1)) });
        } else if let Some(Yaml::Bool(is_on)) = value {
            switches.push(Probe { key, comment, changed: Yaml::Bool(!is_on) });
        }
    }
    // A switch could hide the effect of a number.
    bisect(&numbers, count, render).or_else(|| bisect(&switches, count, render))
}

fn bisect<'a>(probes: &[Probe<'a>], count: i64, render: &dyn Fn(Yaml) -> Option<i64>) -> Option<&'a str> {
    if probes.is_empty() {
        return None;
    }
    let mut values = Yaml::Map(Vec::new());
    for probe in probes {
        values.set(probe.key, probe.changed.clone());
    }
    let rendered = render(values);
    if rendered == Some(count) {
        return None;
    }
    if let [probe] = probes {
        // A number that equals the count and cannot be raised is probably that count.
        let sets_count = rendered.is_some() || probe.changed == Yaml::Integer(count.saturating_add(1));
        return sets_count.then_some(probe.comment);
    }
    let (first, second) = probes.split_at(probes.len() / 2);
    bisect(first, count, render).or_else(|| bisect(second, count, render))
}
