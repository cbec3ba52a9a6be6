//! The data of the page's findings table.

use serde::Serialize;

use super::story::{Step, steps, text};
use crate::sim::findings::{Finding, ObjectName};

/// One row. Field names are those that the script reads.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Row {
    #[serde(flatten)]
    object: Object,
    severity: &'static str,
    accepted: bool,
    location: Option<String>,
    problem: String,
    description: String,
    fix: String,
    seconds: f64,
    at: Option<f64>,
    after_unblocking: bool,
    chain: Vec<Step>,
}

#[derive(Serialize)]
pub(super) struct Object {
    kind: String,
    namespace: Option<String>,
    /// The name, qualified with the namespace.
    name: String,
}

pub(super) fn object(object: &ObjectName) -> Object {
    Object {
        kind: text(&object.kind),
        namespace: object.namespace.as_deref().map(text),
        name: text(&object.qualified()),
    }
}

pub(super) fn row(finding: &Finding) -> Row {
    Row {
        object: object(&finding.object),
        severity: finding.severity.name(),
        accepted: finding.accepted,
        location: finding.location.as_deref().map(text),
        problem: text(&finding.problem),
        description: text(&finding.description()),
        fix: text(&finding.fix),
        seconds: finding.seconds,
        at: finding.at_s,
        after_unblocking: finding.after_unblocking,
        // The events of another run cannot be shown in this run's replay.
        chain: finding.at_s.map(|at| steps(&finding.chain, at)).unwrap_or_default(),
    }
}
