//! A fault followed until it is over: once everything is as it would be without it, and the plan has gone on, what is to come
//! is the plan without a fault.

use super::branch::{Begun, Held};
use super::outcome::{Reason, Verdict};
use super::simulation::{Finished, InternalError, Limit, Simulation, Watch};
use super::state::{Grain, State};
use crate::base::{Span, Time};
use crate::fault::PlanUnit;
use crate::observe::laws::{self, Ending};
use crate::scenario::Scenario;
use crate::world::cluster::World;
use crate::world::messages::fact::StepPhase;

/// How the plan goes without a fault, phase by phase, and where it leads to.
#[derive(Clone, Debug)]
pub struct Calm {
    phases: Vec<(PlanUnit, StepPhase, State)>,
    end: World,
}

impl Calm {
    /// Of a plan with this seed; nothing where it does not hold without a loss, or where more goes on than the plan: then
    /// what is to come is not known.
    ///
    /// # Errors
    /// When the simulator broke an invariant of its own.
    pub fn of(plan: &Scenario, seed: u64) -> Result<Option<Calm>, InternalError> {
        Calm::with(plan, seed, Grain::Machines, Watch::default())
    }

    /// The same, to be met this closely.
    pub(crate) fn with(
        plan: &Scenario,
        seed: u64,
        grain: Grain,
        watch: Watch<'_>,
    ) -> Result<Option<Calm>, InternalError> {
        let objective = &plan.objective;
        let sums = objective.max_api_gap.is_some() || objective.max_api_degraded.is_some();
        if sums || !plan.rollouts.is_empty() || !plan.faults.is_empty() || !plan.own.laws().is_empty() {
            return Ok(None);
        }
        let mut phases = Vec::new();
        let mut run = Simulation::new(plan, seed, false)?;
        while let Held::Phases(begun) = run.advance(plan, Time::NEVER)? {
            run.look_up(watch)?;
            let named = begun.iter().filter_map(|begun| Some((begun.unit?, begun.phase)));
            let state = State::of(&run, grain);
            phases.extend(named.map(|(unit, phase)| (unit, phase, state.clone())));
        }
        let (ending, limit) = run.go(plan, watch)?;
        let end = run.world.clone();
        let outcome = run.finish(plan, &ending, limit)?.outcome;
        let clean =
            outcome.verdict == Verdict::Holds && outcome.requests.lost == 0 && outcome.requests.exposed_s == 0.0;
        Ok(clean.then_some(Calm { phases, end }))
    }

    fn is_as(&self, begun: &Begun, run: &Simulation) -> bool {
        let same =
            |(unit, phase, _): &&(PlanUnit, StepPhase, State)| Some(*unit) == begun.unit && *phase == begun.phase;
        self.phases.iter().find(same).is_some_and(|(_, _, state)| state.is_met_by(run))
    }
}

/// Whether a law was broken by what has happened, and not by what is missing at the end, which has not come yet.
fn has_happened(reason: &Reason) -> bool {
    [laws::ETCD_QUORUM, laws::NO_EXPOSURE, laws::NO_LOSS].contains(&reason.law.as_str())
}

impl Simulation {
    /// Goes on until the faults are over and the plan goes on as without them, or to the end; and whether it was the former.
    ///
    /// # Errors
    /// When the simulator broke an invariant of its own, or [`Watch::stop`] was set.
    pub fn follow(self, scenario: &Scenario, calm: &Calm, watch: Watch<'_>) -> Result<(Finished, bool), InternalError> {
        let whole = self.clone();
        match self.follow_once(scenario, calm, watch)? {
            Some(ended) => Ok(ended),
            None => Ok((whole.complete(scenario, watch)?, false)),
        }
    }

    /// The same, but nothing where what came of it so far tells too little, and a whole run is needed.
    pub(crate) fn follow_once(
        mut self,
        scenario: &Scenario,
        calm: &Calm,
        watch: Watch<'_>,
    ) -> Result<Option<(Finished, bool)>, InternalError> {
        if self.is_spared(scenario, calm)? {
            return self.end_here(scenario);
        }
        let mut since: Option<(PlanUnit, Time)> = None;
        while let Held::Phases(begun) = self.advance(scenario, Time::NEVER)? {
            self.look_up(watch)?;
            let over = !self.is_exposed() && !self.is_under_way(calm);
            let now = self.world.now();
            let goes_on = |(first, at): (PlanUnit, Time), unit| first != unit || at < now;
            for (unit, begun) in begun.iter().filter_map(|begun| Some((begun.unit?, begun))) {
                match since {
                    _ if !over || !calm.is_as(begun, &self) => since = None,
                    None => since = Some((unit, now)),
                    // The plan has gone on, and all is as it would be there, too.
                    Some(step) if goes_on(step, unit) => return self.end_here(scenario),
                    Some(_) => {}
                }
            }
        }
        Ok(Some((self.complete(scenario, watch)?, false)))
    }

    /// Whether its only fault is due, and over as it strikes: what it befalls is not there, or the plan leaves it no occasion to
    /// show. Nothing has to come back to how it would be, then.
    fn is_spared(&mut self, scenario: &Scenario, calm: &Calm) -> Result<bool, InternalError> {
        let Some((at, strike)) = self.faults.only_one_to_come(&self.world) else { return Ok(false) };
        let is_idle = match strike.repair {
            Some(mends) => self.world.is_past(mends, &calm.end),
            None => self.world.finds_nothing(strike.disturbance),
        };
        if !is_idle || self.world.effects().queue.next_time() != Some(at) {
            return Ok(false);
        }
        let events = self.events;
        self.advance(scenario, at + Span::nanos(1))?;
        // Another event of the same moment may have given it something to befall.
        Ok(self.events == events + 1 && !self.is_under_way(calm))
    }

    /// What has come of it so far, unless that tells too little.
    fn end_here(mut self, scenario: &Scenario) -> Result<Option<(Finished, bool)>, InternalError> {
        self.close(self.world.now())?;
        let ended = self.finish(scenario, &Ending::Completed, Limit::None)?;
        let told = match ended.outcome.verdict {
            Verdict::Holds => true,
            Verdict::Refuted => ended.outcome.reasons.iter().all(has_happened),
            Verdict::Undecided => false,
        };
        Ok(told.then_some((ended, true)))
    }

    /// Whether something is still to come of the faults. A repair that mends nothing does not count; stale entries of
    /// connection tracking do, since they lose requests once source ports come round again.
    fn is_under_way(&self, calm: &Calm) -> bool {
        self.faults.go_on(|mends| self.world.is_past(mends, &calm.end))
            || self.world.traffic().meets_stale_entries(self.world.now())
    }
}
