//! Recognizes files that are not scenarios at all, so that their errors quote nothing.

use crate::config::{Diagnostics, FileKind, SourceId, Sources};

const SCENARIO: FileKind = FileKind {
    name: "a scenario",
    tables: &[
        "cluster",
        "node_pool",
        "app",
        "budget",
        "strategy",
        "rollout",
        "objective",
        "invariant",
        "limits",
        "webhook",
        "probe",
        "fault",
        "actor",
    ],
    help: "pass a scenario or Kubernetes manifests; `rollproof init` writes a scenario to start from",
};

/// Returns errors to replace `parse_errors` if the input file is not a scenario.
pub(in crate::scenario) fn errors_if_not_a_scenario(
    sources: &Sources,
    parse_errors: &Diagnostics,
) -> Option<Diagnostics> {
    let (file, problems) = (SourceId(0), Diagnostics::new());
    SCENARIO.is_other_kind(sources.text(file)).then(|| {
        SCENARIO.report_other_kind(file, parse_errors, &problems);
        problems
    })
}
