//! Minimizes a failing test case by removing the scenario keys that the failure does not need.

use super::cases::Case;
use crate::config::{Table, Value, ValueKind};
use crate::scenario;

/// Removes keys and array elements, trying whole tables before their contents, until any further removal would make the
/// case invalid or passing.
///
/// An imported scenario is returned unchanged. Its keys describe the user's workloads, and without them the property
/// would fail for a different reason, such as a missing PodDisruptionBudget.
pub(super) fn minimize_case(mut case: Case, fails: impl Fn(&Case) -> bool) -> Case {
    if has_imported_workloads(&case.scenario.table) {
        return case;
    }
    let (mut index, mut changed) = (0, false);
    loop {
        let mut table = case.scenario.table.clone();
        if !remove_nth_toml_entry(&mut table, &mut index.clone()) {
            if !changed {
                return case;
            }
            (index, changed) = (0, false);
            continue;
        }
        match case_with_scenario_table(&case, table).filter(&fails) {
            Some(smaller) => (case, changed) = (smaller, true),
            None => index += 1,
        }
    }
}

/// Whether any workload names the Kubernetes object that it came from.
fn has_imported_workloads(scenario_table: &Table) -> bool {
    let Some(Value { kind: ValueKind::Table(apps), .. }) = scenario_table.get("app") else { return false };
    apps.entries.iter().any(|(_, app)| matches!(&app.kind, ValueKind::Table(app) if app.get("object").is_some()))
}

/// Rebuilds a test case from a modified scenario TOML table. Returns `None` if that is not a valid scenario.
fn case_with_scenario_table(case: &Case, table: Table) -> Option<Case> {
    let scenario = scenario::from_table(&case.scenario.name, table, &case.scenario.own).ok()?;
    Some(Case { scenario, seed: case.seed })
}

/// Removes the entry at index `remaining_index`, counting nested entries depth-first. If the table has too few,
/// subtracts their number from `remaining_index` and returns `false`.
fn remove_nth_toml_entry(table: &mut Table, remaining_index: &mut usize) -> bool {
    remove_nth_item(&mut table.entries, |(_, value)| value, remaining_index)
}

/// Counts nested entries too, depth first. Returns whether it removed one.
fn remove_nth_item<T>(items: &mut Vec<T>, value_of: fn(&mut T) -> &mut Value, remaining_index: &mut usize) -> bool {
    for position in 0..items.len() {
        if *remaining_index == 0 {
            items.remove(position);
            return true;
        }
        *remaining_index -= 1;
        if remove_nth_nested_entry(value_of(&mut items[position]), remaining_index) {
            return true;
        }
    }
    false
}

fn remove_nth_nested_entry(value: &mut Value, remaining_index: &mut usize) -> bool {
    match &mut value.kind {
        ValueKind::Table(table) => remove_nth_toml_entry(table, remaining_index),
        ValueKind::Array(items) => remove_nth_item(items, |item| item, remaining_index),
        ValueKind::String(_)
        | ValueKind::Integer(_)
        | ValueKind::Float(_)
        | ValueKind::Bool(_)
        | ValueKind::Datetime(_)
        | ValueKind::Invalid => false,
    }
}
