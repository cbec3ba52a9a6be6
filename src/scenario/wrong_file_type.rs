//! Recognizes files that are not scenarios at all. A mistaken argument such as `prod.env` may contain secrets, so its
//! error must not quote any line.

use crate::config::{Diagnostic, Diagnostics, InputLocation, SourceId, Sources, code};

/// The top-level keys of a scenario that hold tables.
const TOP_LEVEL_TABLE_KEYS: [&str; 12] = [
    "cluster",
    "node_pool",
    "app",
    "budget",
    "strategy",
    "rollout",
    "objective",
    "limits",
    "webhook",
    "probe",
    "fault",
    "actor",
];

/// Returns errors to replace `parse_errors` if the input file is not a scenario: it has text but no scenario key.
pub(super) fn errors_if_not_a_scenario(sources: &Sources, parse_errors: &Diagnostics) -> Option<Diagnostics> {
    let file = SourceId(0);
    let mut lines = sources.text(file).lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    if lines.clone().next().is_none() || lines.any(starts_with_scenario_key) {
        return None;
    }
    let text = "the file is not a scenario: it has no `schema` key and no table such as `[cluster]`";
    let help = "pass a scenario or Kubernetes manifests; `rollproof init` writes a scenario to start from";
    let problems = Diagnostics::new();
    problems.report(Diagnostic::error(code::MISSING, text, InputLocation::Whole(file)).help(help));
    // Keep the errors about encoding and size, which cannot leak the file's contents. Drop their positions, so that no
    // line of the file is quoted.
    let parse_errors = parse_errors.sorted().into_iter();
    for problem in parse_errors.filter(|problem| matches!(problem.code, code::ENCODING | code::TOO_MUCH)) {
        problems.report(Diagnostic { place: InputLocation::Whole(file), labels: Vec::new(), ..problem });
    }
    Some(problems)
}

/// Whether a line of text starts with a top-level scenario key. Checks raw text, so that a scenario with syntax errors
/// is still recognized.
fn starts_with_scenario_key(line: &str) -> bool {
    const WHITESPACE_AND_QUOTE_CHARS: [char; 4] = [' ', '\t', '"', '\''];
    let start = line.trim_start_matches('[').trim_start_matches(WHITESPACE_AND_QUOTE_CHARS);
    let (key, rest) = start.split_at(start.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(start.len()));
    let rest = rest.trim_start_matches(WHITESPACE_AND_QUOTE_CHARS);
    match key {
        "schema" => rest.is_empty() || rest.contains(['=', ':']),
        _ => TOP_LEVEL_TABLE_KEYS.contains(&key) && (line.starts_with('[') || rest.starts_with('.')),
    }
}
