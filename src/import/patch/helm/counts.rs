//! Finds the commented value that sets a count. A template can reach a value in too many ways to follow, so this
//! changes the values and renders the chart.

use super::keys::Key;
use crate::base::{Collect, VecMap};
use crate::import::patch::yaml::Yaml;
use crate::import::syntax::tree::{YamlRef, YamlValue};

/// Returns the count with additional values, or `None` if the chart rejects them or then has no such count.
type Render<'a> = &'a dyn Fn(Yaml) -> Option<i64>;

/// What the values files of a release say. In a key, an item of a list has its index.
#[derive(Default)]
pub(super) struct CommentedValues {
    comments: VecMap<Key, String>,
    /// Another value for each number and switch.
    changes: VecMap<Key, Yaml>,
    /// helm replaces a list whole. These may hold secrets, and are never shown.
    lists: VecMap<Key, Yaml>,
}

impl CommentedValues {
    /// Adds a value that overrides the earlier ones. `comments` are those of its file, by line.
    pub(super) fn add(&mut self, value: YamlRef<'_>, key: &[String], comments: &VecMap<u32, &str>) {
        if let YamlValue::List(_) = value.node.value {
            self.comments.retain(|known, _| !known.starts_with(key));
            self.lists.retain(|known, _| !known.starts_with(key));
            self.lists.insert(key.to_vec(), copy(value));
        }
        let entries = value.map_entries().map(|(name, entry)| (name.to_owned(), entry));
        let items = value.list_items().enumerate().map(|(index, item)| (index.to_string(), item));
        for (name, inner) in entries.chain(items) {
            self.add(inner, &[key, &[name]].concat(), comments);
        }
        let Some(changed) = changed(value) else { return };
        self.changes.insert(key.to_vec(), changed);
        if let Some(comment) = comments.get(&value.node.line) {
            self.comments.insert(key.to_vec(), (*comment).to_owned());
        }
    }

    /// The comment on a value that `count` depends on.
    pub(super) fn comment_on(&self, count: i64, render: Render<'_>) -> Option<&str> {
        // A switch could hide the effect of a number.
        let (switches, numbers): (Vec<_>, Vec<_>) =
            self.comments.keys().partition(|key| matches!(self.changes[*key], Yaml::Bool(_)));
        let key = self.bisect(&numbers, count, render).or_else(|| self.bisect(&switches, count, render))?;
        Some(&self.comments[key])
    }

    fn bisect<'k>(&self, keys: &[&'k Key], count: i64, render: Render<'_>) -> Option<&'k Key> {
        if keys.is_empty() {
            return None;
        }
        let rendered = render(self.with_changes(keys));
        if rendered == Some(count) {
            return None;
        }
        if let [key] = *keys {
            // A number that equals the count and cannot be raised is probably that count.
            let sets_count = rendered.is_some() || self.changes[key] == Yaml::Integer(count.saturating_add(1));
            return sets_count.then_some(key);
        }
        let (first, second) = keys.split_at(keys.len() / 2);
        self.bisect(first, count, render).or_else(|| self.bisect(second, count, render))
    }

    fn with_changes(&self, keys: &[&Key]) -> Yaml {
        let mut values = Yaml::Map(Vec::new());
        for (outer, list) in &self.lists {
            if keys.iter().any(|key| key.starts_with(outer)) {
                values.set(outer, list.clone());
            }
        }
        for &key in keys {
            values.set(key, self.changes[key].clone());
        }
        values
    }
}

fn changed(value: YamlRef<'_>) -> Option<Yaml> {
    match value.text()?.parse::<i64>() {
        Ok(number) => Some(Yaml::Integer(number.saturating_add(1))),
        Err(_) => Some(Yaml::Bool(!value.as_bool()?)),
    }
}

/// Unlike [`Yaml::from_parsed`], this keeps booleans.
fn copy(value: YamlRef<'_>) -> Yaml {
    match value.node.value {
        YamlValue::Scalar { .. } => match value.as_bool().filter(|_| !value.is_quoted()) {
            Some(flag) => Yaml::Bool(flag),
            None => Yaml::from_parsed(value),
        },
        YamlValue::List(_) => Yaml::List(value.list_items().map(copy).collect_vec()),
        YamlValue::Map(_) => Yaml::map(value.map_entries().map(|(key, entry)| (key, copy(entry)))),
    }
}
