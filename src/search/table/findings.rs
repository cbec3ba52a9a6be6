//! The findings that a report quotes, each with its size in all runs and the conditions or luck that trigger it.

use super::harm::{Harm, Key};
use super::sample::Case;
use super::series::{Exposure, RunCounts, Series};
use super::{Column, Table};
use crate::base::{Collect, DynSort, Span, VecMap, VecSet};
use crate::scenario::defaults::stress::Stress;
use crate::scenario::guesses::row::Guess;
use crate::search::diagnosis::finding_sort_key;
use crate::sim::result::findings::Finding;
use crate::sim::result::magnitude::{Magnitude, UsualCause};
use crate::sim::result::trigger::Trigger;
use crate::world::ids::AppId;

impl Table {
    /// Adds a finding of a further seed. It raises the figures of one that is quoted already.
    pub(crate) fn quote_seed(&mut self, finding: Finding, case: Case) {
        let mut harm = Harm::of_finding(&finding, Column::Seeds, case);
        let key = harm.key.clone();
        let is_focused = self.harms.get(&key).is_some_and(|known| known.is_focused);
        if is_focused || self.has_unaccepted_twin(&key) && !self.has_harm(&key) {
            return;
        }
        // One run does not show that its conditions are needed.
        harm.needs = self.harms.get(&key).map_or(Stress::NONE, |_| case.stress);
        self.add_harm(harm);
        let known = self.examples.iter().position(|example| Key::of_finding(example) == key);
        let example = known.map_or(finding, |index| self.examples.remove(index));
        self.quote(example);
    }

    /// Whether the harm is accepted, but exceeds its limit in another run.
    pub(super) fn has_unaccepted_twin(&self, key: &Key) -> bool {
        key.is_accepted && self.has_harm(&Key { is_accepted: false, ..key.clone() })
    }

    /// The run to quote for each harm that the run of `shown_seed`, with the findings `shown`, does not show at the
    /// size that a report prints. Harms share a run where they can, because each costs a simulation.
    pub(in crate::search) fn cases_to_quote(&self, shown_seed: Option<u64>, shown: &VecSet<Key>) -> VecMap<Key, Case> {
        let mut chosen = VecMap::new();
        let mut seeds = VecSet::new();
        for harm in self.harms().filter(|harm| shown.contains(&harm.key) || !self.has_unaccepted_twin(&harm.key)) {
            let cases = match harm.worst_downtime_s {
                Some(_) => harm.series.cases_like(self.printed_downtime(harm)),
                None if shown.contains(&harm.key) => continue,
                None => vec![harm.mildest],
            };
            if shown.contains(&harm.key) && cases.iter().any(|case| Some(case.seed) == shown_seed) {
                continue;
            }
            let mildest = cases.first().copied().unwrap_or(harm.mildest);
            let shared = cases.into_iter().find(|case| case.stress == mildest.stress && seeds.contains(&case.seed));
            let case = shared.unwrap_or(mildest);
            seeds.insert(case.seed);
            chosen.insert(harm.key.clone(), case);
        }
        chosen
    }

    /// The downtime that a report prints beside the cause of a harm: the usual one, or else the worst.
    fn printed_downtime(&self, harm: &Harm) -> Span {
        let app = harm.workload.as_ref().and_then(|name| self.apps.get(name));
        match app.filter(|_| !self.downtimes.usual(&harm.series).is_zero()) {
            Some(app) => self.downtimes.usually_caused(*app).min(harm.series.worst),
            None => harm.series.worst,
        }
    }

    /// Keeps a finding for the report, with its size in all runs. One that no case has shown counts as harm on a
    /// further seed.
    pub(crate) fn quote(&mut self, mut finding: Finding) {
        let key = Key::of_finding(&finding);
        if !self.has_harm(&key) {
            self.add_harm(Harm::of_finding(&finding, Column::Seeds, Case::default()));
        }
        let harm = &self.harms[&key];
        let app = finding.workload.as_ref().and_then(|name| self.apps.get(name)).copied();
        finding.downtime_s = harm.worst_downtime_s;
        let source = self.source(harm);
        finding.magnitude = source.magnitude(harm, app);
        finding.trigger = source.trigger(harm, app, Span::ZERO);
        finding.needs = match app {
            Some(_) => harm.known_needs().and(self.exposure(app).explaining(harm.series.worst).conditions),
            None => harm.known_needs(),
        };
        if let Some(harm) = self.harms.get_mut(&key) {
            harm.summary = finding.harm();
        }
        self.examples.push(finding);
    }

    fn magnitude(&self, harm: &Harm, app: Option<AppId>) -> Magnitude {
        let usual = app.map_or(Span::ZERO, |app| self.downtimes.usually_caused(app));
        let mut magnitude = Magnitude { usual_s: usual.as_secs_f64(), usual_cause: None, ..harm.magnitude.clone() };
        magnitude.allowance = app.and_then(|app| self.allowances.get(&app)).copied();
        magnitude.onset = self.trigger(harm, app, magnitude.threshold() + Span::nanos(1));
        magnitude.worst = self.trigger(harm, app, harm.series.near_worst(usual));
        magnitude
    }

    fn trigger(&self, harm: &Harm, app: Option<AppId>, target: Span) -> Option<Trigger> {
        let further = harm.hits.get(&Column::Seeds).copied().unwrap_or(0);
        let RunCounts { all, unforced } = self.downtimes.runs;
        harm.series.trigger(target, RunCounts { all: all + further, unforced: unforced + further }, self.exposure(app))
    }

    /// What it takes to come close to the worst value of a workload's series.
    pub(super) fn worst_trigger(&self, series: &Series, app: AppId) -> Option<Trigger> {
        let target = series.near_worst(self.downtimes.usual(series));
        series.trigger(target, self.downtimes.runs, self.exposure(Some(app)))
    }

    fn exposure(&self, app: Option<AppId>) -> Exposure {
        let own = app.and_then(|app| self.exposures.get(&app));
        own.copied().unwrap_or_default()
    }

    /// Records that the better values of `guesses` remove a quoted finding. `clause` says so.
    pub(in crate::search) fn doubt(&mut self, key: &Key, guesses: Vec<Guess>, clause: &str) {
        if let Some(harm) = self.harms.get_mut(key) {
            harm.rests_on = guesses;
        }
        for example in self.examples.iter_mut().filter(|example| Key::of_finding(example) == *key) {
            example.estimate = Some(clause.to_owned());
        }
    }

    /// The quoted findings, worst first, each with the number of runs that showed it.
    pub(crate) fn findings(&self) -> Vec<Finding> {
        let mut findings = self.examples.clone();
        for finding in &mut findings {
            let harm = &self.harms[&Key::of_finding(finding)];
            finding.runs = self.runs_for(harm);
            finding.suspects = harm.suspects.iter().copied().collect_vec();
            finding.rests_on = harm.rests_on.iter().map(|guess| guess.id()).collect_vec();
            finding.runs_affected = Some(harm.total_hits());
            if let Some(replay) = &mut finding.replay {
                self.pin(replay);
            }
        }
        findings.dyn_sort_by_key(finding_sort_key);
        add_usual_causes(&mut findings);
        findings
    }
}

/// Tells a workload's largest finding about a smaller one that is more common. A short report shows only the former.
fn add_usual_causes(findings: &mut [Finding]) {
    let mut largest = VecMap::new();
    for index in 0..findings.len() {
        let finding = &findings[index];
        if finding.accepted || finding.downtime_s.is_none() {
            continue;
        }
        let first = *largest.entry(finding.object.clone()).or_insert(index);
        let is_usual = finding.trigger.map(Trigger::hits) > findings[first].trigger.map(Trigger::hits);
        if is_usual && finding.cause != findings[first].cause {
            findings[first].magnitude.usual_cause =
                Some(UsualCause { id: finding.cause, explanation: finding.explanation });
        }
    }
}
