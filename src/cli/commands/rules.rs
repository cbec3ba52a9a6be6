//! Rule entries for `list` and `show`.

use super::labelled::labelled;
use crate::base::Collect;
use crate::search::catalog;
use crate::search::catalog::rule::Rule;
use serde_json::{Value, json};

use crate::scenario::settings::aliases::normalize_cli_name;

/// Selects a rule in `show` even if a scenario or an invariant has the same name.
pub(super) const PREFIX: &str = "rule/";

/// The id of a rule, then its aliases.
pub(super) fn names(rule: &Rule) -> impl Iterator<Item = &'static str> {
    let id = rule.id();
    std::iter::once(id).chain(rule.checks.iter().map(|(name, _)| *name).filter(move |name| *name != id))
}

/// The rules with this id or alias. Only an alias can name several.
pub(super) fn find(name: &str) -> Vec<&'static Rule> {
    let wanted = normalize_cli_name(name.strip_prefix(PREFIX).unwrap_or(name));
    catalog::all().filter(|rule| names(rule).any(|name| normalize_cli_name(name) == wanted)).collect_vec()
}

pub(super) fn manual(rule: &Rule, columns: usize) -> String {
    let severity = rule.severity.map(|severity| format!("usually {}", severity.name()));
    let aliases = Some(names(rule).skip(1).collect_vec().join(", ")).filter(|names| !names.is_empty());
    let checked = if rule.checks.is_empty() { "no, it takes a simulation" } else { "yes, if the settings show it" };
    let rows = [
        ("Severity:", Some(severity.as_deref().unwrap_or("none"))),
        ("Level:", rule.level),
        ("Usual fix:", Some(rule.fix)),
        ("In `check`:", Some(checked)),
        ("Other names:", aliases.as_deref()),
        ("Source:", Some(rule.source)),
    ];
    labelled(&format!("{} (rule): {}", rule.id(), rule.explanation), &rows, columns)
}

pub(super) fn to_json(rule: &Rule) -> Value {
    json!({
        "id": rule.id(), "aliases": names(rule).skip(1).collect_vec(), "severity": rule.severity,
        "explanation": rule.explanation, "fix": rule.fix, "source": rule.source, "level": rule.level,
    })
}
