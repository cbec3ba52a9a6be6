//! Reports a workload that only an override defines, because its name is usually misspelled.

use crate::config::{Diagnostic, Diagnostics, InputLocation, SourceId, Table, code, nearest};
use crate::scenario::workload::count;

/// Where a scenario's own workloads come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WorkloadSource {
    /// An override may add a workload.
    Scenario,
    /// The manifests define every workload.
    Manifests,
}

/// Reports each workload of `root` whose name comes from a source after `last_checked`.
pub(in crate::scenario) fn report(
    root: &Table,
    last_checked: SourceId,
    source: WorkloadSource,
    problems: &Diagnostics,
) {
    let keys = root.child_table("app").into_iter().flat_map(|apps| &apps.entries).map(|(key, _)| key);
    let is_added = |place| matches!(place, InputLocation::At(id, _) if id > last_checked);
    let counted = count::find(root);
    for key in keys.clone().filter(|key| is_added(key.place) && !counted.customized.contains(&key.name)) {
        let known = keys.clone().filter(|key| !is_added(key.place)).map(|key| key.name.as_str());
        let (name, meant) = (&key.name, nearest(&key.name, known));
        let (problem, help) = match source {
            WorkloadSource::Scenario => (
                Diagnostic::warning(
                    code::OVERRIDE,
                    format!("the scenario has no workload `{name}`, so this adds one"),
                    key.place,
                ),
                "if that is intended, no change is needed",
            ),
            WorkloadSource::Manifests => (
                Diagnostic::error(code::OVERRIDE, format!("the manifests have no workload `{name}`"), key.place),
                "`rollproof import` prints each workload's name, as `[app.NAME]`",
            ),
        };
        problems
            .report(problem.help(meant.map_or_else(|| help.to_owned(), |meant| format!("did you mean `{meant}`?"))));
    }
}
