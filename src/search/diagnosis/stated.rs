//! Turns the violations of the invariants that a user states into findings.

use super::wording::sentences;
use crate::observe::ObservedEvent;
use crate::observe::causes::text;
use crate::observe::own::measure::Target;
use crate::observe::trace::Trace;
use crate::scenario::loading::load::Scenario;
use crate::scenario::workload::objects::ObjectName;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::sim::result::findings::Finding;
use crate::sim::result::invariants::Breach;

/// Completes the finding of a breach, which so far is about the cluster. `original` has the invariant's location.
pub(super) fn describe(
    index: &ScenarioIndex<'_>,
    finding: Finding,
    breach: &Breach,
    original: &Scenario,
    trace: Option<&Trace>,
) -> Finding {
    let claim = &breach.claim;
    let object = match claim.target {
        Target::Cluster => finding.object,
        Target::Workload(app) => original.workload_object_name(app).clone(),
        Target::Group(_) => ObjectName { kind: "NodePool".to_owned(), namespace: None, name: claim.label.clone() },
    };
    let traced = trace.zip(breach.cause);
    let trigger = traced.map(|(trace, cause)| trigger(trace, &cause));
    let delay = trace.and_then(|trace| super::delays::describe(index, breach, trace));
    let missing = trace.and_then(|trace| super::missing::describe(index.scenario, breach, trace));
    let circumstances = sentences([missing, delay, finding.details]);
    let details = [trigger, circumstances.clone()];
    let location = original.invariant_location(&claim.name).or(finding.location);
    Finding {
        object,
        workload: claim.target.workload().map(|app| original.spec.apps[app].name.clone()),
        cause_location: location.clone(),
        location,
        problem: breach.problem.clone(),
        details: sentences(details),
        chain: traced.map(|(trace, cause)| text::causal_chain_to(trace, &cause)).unwrap_or_default(),
        breach: Some(Breach { circumstances, ..breach.clone() }),
        ..finding
    }
}

/// A sentence with the event that broke the invariant, and its root cause.
fn trigger(trace: &Trace, cause: &ObservedEvent) -> String {
    let chain = text::causal_chain_to(trace, cause);
    let last = text::fact(&cause.fact, &trace.names);
    match chain.first().filter(|_| chain.len() > 1) {
        Some(root) => format!("Cause: {}, and then {last}.", root.text),
        None => format!("Cause: {last}."),
    }
}
