//! The objective that an upgrade plan is checked against, for each number of faults.

use super::ask::Ask;
use super::outage::Term;
use crate::observe::laws::Objective;
use crate::scenario::{Scenario, of_any_plan};

/// The objective for this number of faults: the scenario's objective for that number or the next lower number, or else
/// a default.
///
/// By default, an upgrade with faults may lose requests and may stop, provided that it stops safely. Its time at risk
/// and its other violations are compared with the same faults without an upgrade. The last parameter is unused.
pub fn with_faults(scenario: &Scenario, ask: &Ask, faults: u32, _: &[Term]) -> Objective {
    let own = scenario.objective_with_faults.iter().rev().find(|(number, _)| *number <= faults);
    let mut objective = match own {
        _ if faults == 0 => scenario.objective.clone(),
        Some((_, own)) => own.clone(),
        None => of_any_plan(&scenario.objective),
    };
    if let Some(laws) = &ask.laws {
        objective.laws = laws.clone();
    }
    objective
}

/// A copy of the scenario with the objective for this number of faults.
pub fn held_to(scenario: &Scenario, ask: &Ask, faults: u32, terms: &[Term]) -> Scenario {
    let mut held = scenario.clone();
    held.objective = with_faults(scenario, ask, faults, terms);
    held.max_duration = scenario.max_duration.filter(|_| faults == 0);
    held
}
