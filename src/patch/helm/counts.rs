//! Finds the commented value that sets a replica count. A template can reach a value in too many ways to follow, so
//! this changes the values and renders the chart.

use super::keys::Key;
use crate::base::VecMap;
use crate::import::syntax::tree::{YamlRef, YamlValue};
use crate::patch::yaml::Yaml;

/// The count to explain.
pub(super) struct Count<'a> {
    pub(super) value: i64,
    /// Whether a value is known to raise it.
    pub(super) can_rise: bool,
    /// Returns the count with additional values, or `None` if the chart rejects them or then has no such count.
    pub(super) render: &'a mut dyn FnMut(Yaml) -> Option<i64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scalar {
    Number(i64),
    Switch(bool),
}

impl Scalar {
    fn read(value: YamlRef<'_>) -> Option<Scalar> {
        let number = value.text()?.parse().ok();
        number.map(Scalar::Number).or(value.as_bool().map(Scalar::Switch))
    }

    const fn changed(self, step: i64) -> Yaml {
        match self {
            Scalar::Number(number) => Yaml::Integer(number.saturating_add(step)),
            Scalar::Switch(is_on) => Yaml::Bool(!is_on),
        }
    }
}

/// What the values files of a release say. In a key, an item of a list has its index.
#[derive(Clone, Default)]
pub(super) struct CommentedValues {
    comments: VecMap<Key, String>,
    scalars: VecMap<Key, Scalar>,
    /// helm replaces a list whole. These may hold secrets, and are never shown.
    lists: VecMap<Key, Yaml>,
}

impl CommentedValues {
    /// Adds a value that overrides the earlier ones. `comments` are those of its file, by line.
    pub(super) fn add(&mut self, value: YamlRef<'_>, key: &[String], comments: &VecMap<u32, &str>) {
        if let YamlValue::List(_) = value.node.value {
            self.comments.retain(|known, _| !known.starts_with(key));
            self.lists.retain(|known, _| !known.starts_with(key));
            self.lists.insert(key.to_vec(), Yaml::typed(value));
        }
        let entries = value.map_entries().map(|(name, entry)| (name.to_owned(), entry));
        let items = value.list_items().enumerate().map(|(index, item)| (index.to_string(), item));
        for (name, inner) in entries.chain(items) {
            self.add(inner, &[key, &[name]].concat(), comments);
        }
        let Some(scalar) = Scalar::read(value) else { return };
        self.scalars.insert(key.to_vec(), scalar);
        if let Some(comment) = comments.get(&value.node.line) {
            self.comments.insert(key.to_vec(), (*comment).to_owned());
        }
    }

    /// The comment on a value that `count` depends on.
    pub(super) fn comment_on(&self, count: &mut Count<'_>) -> Option<&str> {
        // A switch could hide the effect of a number, and a template may cap a number.
        let (switches, numbers): (Vec<_>, Vec<_>) =
            self.comments.keys().partition(|key| matches!(self.scalars[*key], Scalar::Switch(_)));
        let keys_and_steps = [(&numbers, 1), (&numbers, -1), (&switches, 1)];
        let key = keys_and_steps.into_iter().find_map(|(keys, step)| self.bisect(keys, step, count))?;
        Some(&self.comments[key])
    }

    fn bisect<'k>(&self, keys: &[&'k Key], step: i64, count: &mut Count<'_>) -> Option<&'k Key> {
        if keys.is_empty() {
            return None;
        }
        let rendered = (count.render)(self.with_changes(keys, step));
        if rendered == Some(count.value) {
            return None;
        }
        if let [key] = *keys {
            // If neither the count nor an equal number can be raised, they are probably the same.
            let is_suspect = step > 0 && !count.can_rise && self.scalars[key] == Scalar::Number(count.value);
            return (rendered.is_some() || is_suspect).then_some(key);
        }
        let (first, second) = keys.split_at(keys.len() / 2);
        self.bisect(first, step, count).or_else(|| self.bisect(second, step, count))
    }

    fn with_changes(&self, keys: &[&Key], step: i64) -> Yaml {
        let mut values = Yaml::Map(Vec::new());
        for (outer, list) in &self.lists {
            if keys.iter().any(|key| key.starts_with(outer)) {
                values.set(outer, list.clone());
            }
        }
        for &key in keys {
            values.set(key, self.scalars[key].changed(step));
        }
        values
    }
}
