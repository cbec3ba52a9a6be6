//! What faults cost on an ordinary day: the same ones, on the cluster at rest. A plan answers for what it adds to that.
//!
//! Days are watched before the upgrade and after it, each with another luck and, one after another, at all targets that
//! could as well have been hit: which machine an app's only pod stands on is no merit of a plan. The worst day is the
//! yardstick.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use super::cost::Cost;
use super::outage;
use super::placement::Aimed;
use crate::base::{Span, Time, Version};
use crate::config::{Value, ValueKind};
use crate::fault::{FaultSpec, Target, Trigger};
use crate::observe::laws::{self, Objective};
use crate::scenario::{Chosen, Scenario};
use crate::sim::outcome::{LIMIT, Reason, Verdict};
use crate::sim::{InternalError, Outcome, Simulation, Watch, settles_within};
use crate::strategy::none::NONE;

/// Days that are watched of each version, at least and at most; as many as there are targets, if that lies between.
const DAYS: (usize, usize) = (6, 48);
/// From the start of a day to its first fault.
const CALM: Span = Span::mins(2);
/// By how much later the next day's faults come: no multiple of any period of a component.
const LATER: Span = Span::millis(7_300);

/// Whether the scenario itself says for how long it may be exposed with so many faults.
pub(super) fn gives_exposure(plan: &Scenario, faults: u32) -> bool {
    own_bounds(plan, faults).contains(laws::NO_EXPOSURE)
}

/// What a plan is held to with faults, beside their ordinary cost.
pub(super) struct QuietDays {
    /// The cluster at rest: before the upgrade, and after it.
    at_rest: Vec<AtRest>,
    /// The objective of the plan with these faults.
    objective: Objective,
    /// Laws whose bound the scenario itself gives for faults: no day excuses their breach.
    own: BTreeSet<&'static str>,
    /// What single faults cost, by kind and target.
    known: Mutex<BTreeMap<String, Cost>>,
}

/// The cluster at rest under one version.
struct AtRest {
    plan: Scenario,
    /// How its days begin, by seed from 1: placing all pods costs more than a day with a fault.
    dawns: [OnceLock<Result<Simulation, InternalError>>; DAYS.0],
}

impl QuietDays {
    /// Of a plan that is held to its objective for so many faults.
    pub(super) fn new(held: &Scenario, faults: u32) -> QuietDays {
        let plane = &held.spec.control_plane;
        let mut versions = vec![plane.from, plane.to];
        versions.dedup();
        QuietDays {
            at_rest: versions.into_iter().map(|version| at_rest(held, version)).collect(),
            objective: held.objective.clone(),
            own: own_bounds(held, faults),
            known: Mutex::default(),
        }
    }

    /// Takes back what the plan is not to blame for: breaches that the same faults, each at its moment, bring about on an
    /// ordinary day, too. What they cost then, where that was asked.
    pub(super) fn judge(
        &self,
        outcome: &mut Outcome,
        faults: &[(&FaultSpec, Time)],
        stop: &AtomicBool,
    ) -> Result<Option<Cost>, InternalError> {
        let can_be_ordinary = |reason: &Reason| laws::find(&reason.law).is_some() && !self.own.contains(&*reason.law);
        if outcome.verdict != Verdict::Refuted || faults.is_empty() || !outcome.reasons.iter().any(can_be_ordinary) {
            return Ok(None);
        }
        let cost = self.cost(faults, stop)?;
        let exposed = (outcome.requests.exposed_s * 1e9).round() as u64;
        let allowed = self.objective.max_exposed.unwrap_or_default().as_nanos();
        let is_ordinary = |reason: &Reason| match reason.law.as_str() {
            laws::NO_EXPOSURE => cost.ordinary().is_none_or(|most| exposed <= allowed + most),
            law => cost.laws.contains(law),
        };
        outcome.reasons.retain(|reason| !can_be_ordinary(reason) || !is_ordinary(reason));
        outcome.verdict = match outcome.reasons.first() {
            None => Verdict::Holds,
            Some(reason) if reason.law == LIMIT => Verdict::Undecided,
            Some(_) => Verdict::Refuted,
        };
        Ok(Some(cost))
    }

    /// The same for a smaller plan.
    pub(super) fn of_smaller(&self, plan: &Scenario) -> QuietDays {
        let versions = self.at_rest.iter().map(|rest| rest.plan.spec.control_plane.from);
        QuietDays {
            at_rest: versions.map(|version| at_rest(plan, version)).collect(),
            objective: self.objective.clone(),
            own: self.own.clone(),
            known: Mutex::default(),
        }
    }

    /// The objective that says the same of a plan with faults of this cost, in numbers: for a file that replays it.
    pub(super) fn objective(&self, cost: &Cost) -> Objective {
        let mut objective = self.objective.clone();
        if !self.own.contains(laws::NO_EXPOSURE) {
            let most = |allowed: Span| cost.ordinary().map(|most| allowed + Span::nanos(most));
            objective.max_exposed = objective.max_exposed.and_then(most);
        }
        let is_ordinary =
            |law: &&'static str| *law != laws::NO_EXPOSURE && cost.laws.contains(*law) && !self.own.contains(*law);
        objective.laws.retain(|law| !is_ordinary(law));
        objective
    }

    /// What these faults cost on an ordinary day, in the same distance from each other.
    fn cost(&self, faults: &[(&FaultSpec, Time)], stop: &AtomicBool) -> Result<Cost, InternalError> {
        let spec = &self.at_rest[0].plan.spec;
        let alike: Vec<Vec<Target>> =
            faults.iter().map(|(fault, _)| Aimed::alike(fault.kind, fault.target, spec)).collect();
        let name = match faults {
            [(one, _)] => Some(format!("{} {}", one.kind.entry.name, alike[0][0].label(spec))),
            _ => None,
        };
        let known = |name: &String| self.known.lock().unwrap_or_else(PoisonError::into_inner).get(name).cloned();
        if let Some(cost) = name.as_ref().and_then(known) {
            return Ok(cost);
        }
        let mut cost = Cost::default();
        let days = alike.iter().map(Vec::len).max().unwrap_or_default().clamp(DAYS.0, DAYS.1);
        for (rest, day) in self.at_rest.iter().flat_map(|rest| (0..days).map(move |day| (rest, day))) {
            // Of several faults each goes round its targets at a pace of its own, so that they meet in many ways.
            let target = |place: usize| alike[place][(day * (place + 1) + place) % alike[place].len()];
            let at_target = |(place, (fault, at)): (usize, &(&FaultSpec, Time))| {
                (FaultSpec { target: target(place), ..(*fault).clone() }, *at)
            };
            // One luck for a whole round: what stands where is the luck's doing, and each place is to be hit.
            let round = day / alike.iter().map(Vec::len).max().unwrap_or(1);
            let hit = faults.iter().enumerate().map(at_target).collect();
            watch(rest, (round, day as u64), hit, &mut cost, stop)?;
        }
        if let Some(name) = name {
            self.known.lock().unwrap_or_else(PoisonError::into_inner).insert(name, cost.clone());
        }
        Ok(cost)
    }
}

/// One day with these faults, added to what is known of their cost.
fn watch(
    AtRest { plan: rest, dawns }: &AtRest,
    (round, day): (usize, u64),
    faults: Vec<(FaultSpec, Time)>,
    cost: &mut Cost,
    stop: &AtomicBool,
) -> Result<(), InternalError> {
    let first = faults.iter().map(|(_, at)| *at).min().unwrap_or_default();
    let begin = Time::ZERO + CALM + LATER * day;
    let at_rest = |(fault, at): (FaultSpec, Time)| {
        let at = begin + at.since(first);
        (FaultSpec { trigger: Trigger::At(at), ..fault }, at)
    };
    let faults: Vec<(FaultSpec, Time)> = faults.into_iter().map(at_rest).collect();
    let over = faults.iter().map(|(fault, at)| *at + fault.lasting.unwrap_or_default()).max().unwrap_or(begin);
    let rest = until(rest, over.since(Time::ZERO) + settles_within(&rest.spec) + outage::kept_for(&rest.spec));
    let mut run = match dawns[round].get_or_init(|| Simulation::new(&rest, round as u64 + 1, false)) {
        // What is no healthy cluster under the other version has no ordinary day under it.
        Err(InternalError::NeverHealthy(_)) => return Ok(()),
        dawn => dawn.as_ref().map_err(Clone::clone)?.lasting_as(&rest),
    };
    faults.into_iter().for_each(|(fault, at)| run.add_fault(fault, Some(at)));
    if run.reach(&rest, |_| stop.load(Ordering::Relaxed))? == Some(true) {
        return Err(InternalError::Stopped { at: run.now() });
    }
    cost.lasts |= run.is_exposed();
    let outcome = run.briefly().complete(&rest, Watch::default())?.outcome;
    let exposed = (outcome.requests.exposed_s * 1e9).round() as u64;
    cost.exposed = cost.exposed.max(exposed);
    cost.laws.extend(outcome.reasons.into_iter().map(|reason| reason.law));
    Ok(())
}

/// The cluster at rest under one version: nobody upgrades it, and nothing else befalls it.
fn at_rest(plan: &Scenario, version: Version) -> AtRest {
    let mut rest = plan.clone();
    let mut spec = (*plan.spec).clone();
    (spec.control_plane.from, spec.control_plane.to) = (version, version);
    rest.spec = Arc::new(spec);
    rest.strategy = Chosen::plain(&NONE);
    rest.rollouts.clear();
    rest.faults.clear();
    // Nobody writes it as a file, and every day would copy it.
    rest.table.entries.clear();
    AtRest { plan: rest, dawns: Default::default() }
}

/// The same, watched for so long.
fn until(rest: &Scenario, horizon: Span) -> Scenario {
    let mut longer = rest.clone();
    let mut spec = (*rest.spec).clone();
    spec.horizon = horizon + spec.tail;
    longer.spec = Arc::new(spec);
    longer
}

/// The laws for which the scenario's own table for so many faults gives a bound.
fn own_bounds(plan: &Scenario, faults: u32) -> BTreeSet<&'static str> {
    const BOUNDS: [(&str, &str); 6] = [
        ("max_lost", laws::NO_LOSS),
        ("max_exposed", laws::NO_EXPOSURE),
        ("quorum_breaks", laws::ETCD_QUORUM),
        ("max_api_gap", laws::API_PATH),
        ("max_api_degraded", laws::API_PATH),
        ("completion", laws::COMPLETION),
    ];
    let table = |value: Option<&Value>| match value.map(|value| &value.kind) {
        Some(ValueKind::Table(table)) => Some(table.clone()),
        Some(_) | None => None,
    };
    let tables = table(plan.table.get("objective")).and_then(|objective| table(objective.get("faults")));
    let number = plan.objective_with_faults.iter().rev().map(|(number, _)| *number).find(|number| *number <= faults);
    let own = tables.zip(number).and_then(|(tables, number)| table(tables.get(&number.to_string())));
    let given = |(key, _): &&(&str, &'static str)| own.as_ref().is_some_and(|own| own.get(key).is_some());
    BOUNDS.iter().filter(given).map(|(_, law)| *law).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::{self, shipped};

    #[test]
    fn days_that_are_stopped_end_at_once_and_leave_no_cost_behind() {
        let crash = ["fault=[{ kind = 'pod-crash', target = 'web-0', at = '10s' }]".to_owned()];
        let plan = scenario::parse("book.toml", shipped::find("book-ch18").unwrap().text, &crash, None).unwrap();
        let days = QuietDays::new(&plan, 1);
        let cost = |stop| days.cost(&[(&plan.faults[0], Time::ZERO)], &AtomicBool::new(stop));
        assert!(matches!(cost(true), Err(InternalError::Stopped { at }) if at == Time::ZERO));
        assert!(cost(false).unwrap().exposed > 0);
    }
}
