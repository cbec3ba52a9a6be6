//! Reads a TOML table key by key, reporting every problem without stopping at the first.

use super::diagnostic::{Diagnostic, Diagnostics, InputLocation, code};
use super::item::Item;
use super::nearest::nearest;
use super::printed::printed_key;
use super::value::{Key, Table};
use crate::base::Collect;

/// Maximum number of unknown keys per TOML table that get a "did you mean" suggestion.
const MAX_KEY_TYPO_SUGGESTIONS: usize = 50;

/// Reads one table. Request every key that it may have, then call [`Reader::finish`] to report the remaining keys as
/// unknown.
#[must_use = "read every key, then call `finish` to report unknown keys"]
pub(crate) struct Reader<'a> {
    table: &'a Table,
    path: String,
    known_keys: Vec<&'static str>,
    /// The required keys that were absent. Each inner list holds alternatives, of which one was required. `finish`
    /// reports them, unless an unknown key turns out to be a misspelling of one.
    missing_key_groups: Vec<Vec<&'static str>>,
    problems: &'a Diagnostics,
    finished: bool,
}

impl<'a> Reader<'a> {
    /// Creates a reader for the root table.
    pub(crate) const fn new(root: &'a Table, problems: &'a Diagnostics) -> Reader<'a> {
        Reader::for_table(root, String::new(), problems)
    }

    pub(super) const fn for_table(table: &'a Table, path: String, problems: &'a Diagnostics) -> Reader<'a> {
        Reader { table, path, known_keys: Vec::new(), missing_key_groups: Vec::new(), problems, finished: false }
    }

    /// Looks up a required key. If it is absent, the item's getters return `None` and [`Reader::finish`] reports it.
    pub(crate) fn required(&mut self, key: &'static str) -> Item<'a> {
        let item = self.optional(key);
        if !item.is_given() {
            self.missing_key_groups.push(vec![key]);
        }
        item
    }

    /// Looks up an optional key, which must be one that TOML need not quote. If it is absent, the item's getters
    /// return `None`.
    pub(crate) fn optional(&mut self, key: &'static str) -> Item<'a> {
        if !self.known_keys.contains(&key) {
            self.known_keys.push(key);
        }
        Item::new(self.table.get(key), self.table.place, self.dotted_path_of(key), self.problems)
    }

    /// Looks up alternative keys, exactly one of which must be present, and returns that key and its value.
    ///
    /// If several are present, reports an error and returns the first. If none is, [`Reader::finish`] reports it.
    pub(crate) fn one_of(&mut self, keys: &[&'static str]) -> Option<(&'static str, Item<'a>)> {
        let items = keys.iter().map(|&key| (key, self.optional(key)));
        let mut given = items.filter(|(_, item)| item.is_given()).collect_vec();
        match given.as_slice() {
            [] => {
                self.missing_key_groups.push(keys.to_vec());
                None
            }
            [_] => given.pop(),
            [(first, item), (second, other), ..] => {
                let message =
                    format!("`{first}` and `{second}` are mutually exclusive in {}", self.table_description());
                let problem = Diagnostic::error(code::VALUE, message, other.place());
                let help = format!("keep only one of {}", backticked_list(keys));
                self.problems
                    .report_malformed_value(problem.label(item.place(), "conflicts with this value").help(help));
                given.truncate(1);
                given.pop()
            }
        }
    }

    /// Returns all entries of a table with user-chosen keys, and marks them all as read.
    pub(crate) fn entries(&mut self) -> Vec<(&'a Key, Item<'a>)> {
        self.finished = true;
        let item = |(key, value): &'a (Key, super::Value)| {
            (key, Item::new(Some(value), self.table.place, self.dotted_path_of(&printed_key(&key.name)), self.problems))
        };
        self.table.entries.iter().map(item).collect_vec()
    }

    /// Returns the table's source location.
    pub(crate) const fn place(&self) -> InputLocation {
        self.table.place
    }

    /// Returns the key's source location, or the table's if the key is absent.
    pub(crate) fn place_of(&self, key: &str) -> InputLocation {
        self.table.entry(key).map_or(self.table.place, |(key, _)| key.place)
    }

    /// Returns the table's dotted path from the root. Empty for the root table.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// Returns the diagnostics collector shared by all readers of this input.
    pub(crate) const fn problems(&self) -> &'a Diagnostics {
        self.problems
    }

    /// Reports an error at the table's location.
    pub(crate) fn error(&self, code: &'static str, message: impl Into<String>) {
        self.problems.report(Diagnostic::error(code, message, self.table.place));
    }

    /// Reports each key that was never requested as unknown, suggesting the closest known key or listing them all. Also
    /// reports each missing required key, unless it was just suggested.
    pub(crate) fn finish(mut self) {
        if std::mem::replace(&mut self.finished, true) {
            return;
        }
        let mut misspelt: Vec<&str> = Vec::new();
        let mut suggested = 0;
        for (key, _) in &self.table.entries {
            if self.known_keys.contains(&key.name.as_str()) || self.problems.follows_broken_syntax(key.place) {
                continue;
            }
            let message = match self.path.is_empty() {
                true => format!("unknown key `{}`", key.name),
                false => format!("unknown key `{}` in `{}`", key.name, self.path),
            };
            let mut problem = Diagnostic::error(code::UNKNOWN_KEY, message, key.place);
            suggested += 1;
            if suggested <= MAX_KEY_TYPO_SUGGESTIONS {
                let meant = nearest(&key.name, self.known_keys.iter().copied());
                misspelt.extend(meant);
                problem = problem.help(self.unknown_key_help(meant));
            }
            self.problems.report(problem);
        }
        self.report_missing_keys(&misspelt);
    }

    /// Finishes without reporting unknown keys, for use when an earlier error makes the remaining keys meaningless.
    /// Missing required keys are still reported.
    pub(crate) fn abandon(mut self) {
        self.finished = true;
        self.report_missing_keys(&[]);
    }

    fn report_missing_keys(&self, misspelt_keys: &[&str]) {
        // Broken syntax may have hidden keys, so do not report any as missing.
        if self.problems.has_broken_syntax() {
            return;
        }
        for group in self.missing_key_groups.iter().filter(|group| !group.iter().any(|key| misspelt_keys.contains(key)))
        {
            let message = match group.as_slice() {
                [key] => format!("`{}` is missing", self.dotted_path_of(key)),
                _ => format!("{} needs one of {}", self.table_description(), backticked_list(group)),
            };
            self.problems.report(Diagnostic::error(code::MISSING, message, self.table.place));
        }
    }

    fn unknown_key_help(&self, closest_key: Option<&str>) -> String {
        match closest_key {
            Some(closest_key) => format!("did you mean `{closest_key}`?"),
            None if self.known_keys.is_empty() => "this table accepts no keys".to_owned(),
            None => format!("known keys: {}", self.known_keys.join(", ")),
        }
    }

    fn table_description(&self) -> String {
        if self.path.is_empty() { "the file".to_owned() } else { format!("`{}`", self.path) }
    }

    fn dotted_path_of(&self, key: &str) -> String {
        let mut path = String::with_capacity(self.path.len() + 1 + key.len());
        if !self.path.is_empty() {
            path.push_str(&self.path);
            path.push('.');
        }
        path.push_str(key);
        path
    }
}

impl Drop for Reader<'_> {
    fn drop(&mut self) {
        // Dropping a `Reader` without calling `finish` is a bug, because unknown keys would go unreported.
        debug_assert!(
            self.finished || std::thread::panicking(),
            "table `{}` was read without a call to `Reader::finish`",
            self.path
        );
    }
}

pub(super) fn backticked_list(names: &[&str]) -> String {
    names.iter().map(|name| format!("`{name}`")).collect_vec().join(", ")
}
