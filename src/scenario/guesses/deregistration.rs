//! The guess that a load balancer takes a minute or more to stop using a deregistered target.

use super::edit::Edit;
use super::row::{Assumed, Dependence, Guess, Harm, Offer, Question, offer_times, whole_seconds};
use crate::base::words::format_duration;
use crate::base::{Collect, Span, VecMap};
use crate::config::{Table, Value};
use crate::scenario::loading::load::Scenario;
use crate::world::spec::app::AppSpec;
use crate::world::spec::operators::worst_case;

pub(super) const DEREGISTRATION_KEY: &str = "load_balancer.deregistration";
/// A default of at least this length outlasts the usual preStop hook, and so can decide a verdict. An estimate.
const LONG: Span = Span::secs(60);
/// The fastest that such a load balancer plausibly is. An estimate.
const FAST: Span = Span::secs(45);
/// States [`FAST`], which a test checks.
pub(super) const PHRASE: &str = "the load balancer deregisters a target in 45 s";

/// The longest time that the workload's preset takes. `None` if that is short, or if the scenario states a time.
fn estimated_time(scenario: &Scenario, app: &AppSpec) -> Option<Span> {
    let time = whole_seconds(worst_case(&app.balancer.as_ref()?.deregistration));
    let table = (time >= LONG).then(|| scenario.origin.table.child_table("app")?.child_table(&app.name))??;
    let stated = table.child_table("load_balancer").and_then(|balancer| balancer.get("deregistration"));
    stated.is_none().then_some(time)
}

pub(super) fn entries(scenario: &Scenario) -> Vec<Assumed> {
    let mut workloads: VecMap<Span, Vec<String>> = VecMap::new();
    for app in scenario.spec.apps.iter() {
        if let Some(time) = estimated_time(scenario, app) {
            workloads.entry(time).or_default().push(app.name.clone());
        }
    }
    let entry = |(time, applies_to)| {
        let values = vec![(DEREGISTRATION_KEY, format!("\"{time}\""))];
        Assumed { topic: Guess::Deregistration, values, applies_to }
    };
    workloads.into_iter().map(entry).collect_vec()
}

/// The rules about pods as targets name the time themselves.
pub(super) fn explain(harm: &Harm<'_>) -> Option<String> {
    let targets_nodes = harm.spec().balancer.as_ref().is_some_and(|balancer| !balancer.to_pods);
    let time = estimated_time(harm.scenario, harm.spec())
        .filter(|_| targets_nodes && harm.main_cause.has(Dependence::Deregistration))?;
    Some(format!("To deregister a node takes up to {}, which is an estimate.", format_duration(time.as_secs_f64())))
}

pub(super) fn may_cause(harm: &Harm<'_>) -> bool {
    let targets_pods = harm.spec().balancer.as_ref().is_some_and(|balancer| balancer.to_pods);
    let process = harm.spec().application();
    let stops_too_soon = targets_pods && process.pre_stop + process.lameduck < FAST;
    harm.drops_requests && !stops_too_soon && estimated_time(harm.scenario, harm.spec()).is_some()
}

pub(super) fn hasten(edit: &mut Edit<'_>) -> bool {
    if let Some(preset) = edit.text("load_balancer").map(Value::from) {
        edit.table.set("load_balancer", Table::of([("preset", preset)]));
    }
    edit.table.ensure_table("load_balancer").set("deregistration", FAST.to_string());
    true
}

pub(super) fn offer(question: &Question<'_>) -> Vec<Offer> {
    offer_times(DEREGISTRATION_KEY, &[question.time(), FAST])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_phrase_states_the_tested_time() {
        assert!(PHRASE.ends_with(&format_duration(FAST.as_secs_f64())));
    }
}
