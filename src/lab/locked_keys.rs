//! Detects changes to the keys of a lab's scenario that the student must not edit.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::printed::printed;
use crate::config::{Diagnostics, Place, Sources, Table, Value, ValueKind, parse};

/// The top-level description. It does not affect the simulation, and its wording differs between releases, so it is
/// never compared: a lab folder started with an earlier release must still pass.
const ABOUT_KEY: &str = "about";

/// Returns the sorted key paths that differ between two scenarios, except the editable ones in `open`. Key order and
/// formatting are ignored.
pub fn changed(start: &str, edited: &str, open: &[&str]) -> Vec<String> {
    let (start, edited) = (locked_values(start, open), locked_values(edited, open));
    let paths: BTreeSet<&String> = start.keys().chain(edited.keys()).collect();
    paths.into_iter().filter(|path| start.get(*path) != edited.get(*path)).cloned().collect()
}

/// Maps each locked key path to its printed value. Syntax errors are ignored, because loading the scenario reports
/// them.
fn locked_values(text: &str, open: &[&str]) -> BTreeMap<String, String> {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let id = sources.add("plan", text);
    let mut found = BTreeMap::new();
    collect_locked_values(&parse(&sources, id, &problems), "", open, &mut found);
    found
}

fn collect_locked_values(table: &Table, above: &str, open: &[&str], found: &mut BTreeMap<String, String>) {
    for (key, value) in &table.entries {
        let path = if above.is_empty() { key.name.clone() } else { format!("{above}.{}", key.name) };
        if path == ABOUT_KEY || open.contains(&path.as_str()) {
            continue;
        }
        if let ValueKind::Table(inner) = &value.kind {
            collect_locked_values(inner, &path, open, found);
        } else if let Some(tables) = named_tables(value) {
            for (name, inner) in tables {
                collect_locked_values(inner, &format!("{path}.{name}"), open, found);
            }
        } else {
            let alone = Table { entries: vec![(key.clone(), value.clone())], place: Place::Nowhere };
            found.insert(path, printed(&alone));
        }
    }
}

/// Returns the tables of an array with their `name` keys, or `None` unless every element is a named table.
fn named_tables(value: &Value) -> Option<Vec<(&str, &Table)>> {
    let ValueKind::Array(items) = &value.kind else { return None };
    items.iter().map(named_table).collect()
}

fn named_table(item: &Value) -> Option<(&str, &Table)> {
    let ValueKind::Table(table) = &item.kind else { return None };
    let (_, name) = table.entries.iter().find(|(key, _)| key.name == "name")?;
    let ValueKind::String(name) = &name.kind else { return None };
    Some((name.as_str(), table))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn editable_keys_and_reformatting_do_not_count_as_changes() {
        let start = "a = 1\n[b]\nc = 2\nd = 3\n";
        assert!(changed(start, "b = { d = 3, c = 9 } # mine\na = 1\n", &["b.c"]).is_empty());
    }

    #[test]
    fn the_top_level_about_may_be_reworded_or_removed() {
        let start = "about = \"New wording.\"\na = 1\n";
        assert!(changed(start, "about = \"Old wording.\"\na = 1\n", &[]).is_empty());
        assert!(changed(start, "a = 1\n", &[]).is_empty());
        assert_eq!(changed(start, "about = \"Old wording.\"\na = 2\n", &[]), ["a"]);
    }

    #[test]
    fn name_and_nested_about_keys_stay_locked() {
        let start = "name = \"x\"\n[b]\nabout = \"x\"\n";
        assert_eq!(changed(start, &start.replace('x', "y"), &[]), ["b.about", "name"]);
    }

    #[test]
    fn array_tables_are_identified_by_name() {
        let start = "[[pool]]\nname = \"a\"\ncount = 1\n[[pool]]\nname = \"b\"\ncount = 1\n";
        let edited = start.replace("count = 1\n[[", "count = 2\n[[");
        assert!(changed(start, &edited, &["pool.a.count"]).is_empty());
        assert_eq!(changed(start, &edited, &["pool.b.count"]), ["pool.a.count"]);
    }

    #[test]
    fn changed_added_and_removed_keys_are_each_reported() {
        let start = "a = 1\n[b]\nc = 2\nd = 3\n";
        assert_eq!(changed(start, "a = 2\nx = 1\n[b]\nc = 2\n", &["b.c"]), ["a", "b.d", "x"]);
    }
}
