//! Advice that was tried: the fewest changes after which a plan holds.
//!
//! All changes that can help the apps that lose requests are made at once; where that helps, they are taken back again one
//! after another, the dearest first, as long as the plan stays as good. What is left is tried on more seeds, and one that
//! shows something new joins those that every change is judged by. What no change helps against is said, with the reason.

mod kept;
mod remedies;
mod trials;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::batch::{Crew, Failed, Work, caught};
use super::review::Review;
use super::search::ENUMERATED_SEED;
use crate::scenario::{self, Scenario};
use crate::sim::caveats::Caveats;
use crate::sim::outcome::{LIMIT, ScenarioId, Verdict};
use crate::sim::{self, MODEL_VERSION};
use crate::world::ids::AppId;
use crate::world::messages::fact::Loss;
use remedies::Change;
use trials::{Problem, Trials, Tried};

/// What is asked.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Question {
    /// Seeds that the changed plan is tried on in the end, from 1.
    pub seeds: u64,
    /// Paths of the scenario that must stay as they are, such as `app.web.replicas` or `strategy`.
    pub keep: Vec<String>,
    /// Events after which no more seeds are begun with, ten at least; `None`: all seeds, however long they take.
    pub events: Option<u64>,
}

impl Default for Question {
    fn default() -> Question {
        Question { seeds: 200, keep: Vec::new(), events: None }
    }
}

/// What a plan comes to on the seeds that it was tried on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct Came {
    /// Seeds.
    pub seeds: u64,
    /// Those of them that do not hold.
    pub failing: u64,
    /// Requests lost, over all seeds.
    pub lost: u64,
    /// Longest exposure of a seed, seconds.
    pub exposed_s: f64,
    /// Longest upgrade, seconds.
    pub seconds: f64,
    /// Most machine hours beyond the cluster's own size.
    pub extra_node_hours: f64,
}

/// A change that the plan needs.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Needed {
    /// The key, from the top: `app.web.pre_stop`.
    pub path: String,
    /// The app, or `strategy`.
    pub of: String,
    /// Its value, as TOML.
    pub value: String,
    /// What it does.
    pub about: &'static str,
    /// What it costs.
    pub cost: &'static str,
    /// The field of a manifest that says the same; empty where none does.
    pub field: &'static str,
    /// What the plan comes to when this change alone is left out.
    pub without: Came,
}

/// What no change that was tried helps against.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Remains {
    /// The app, or the law.
    pub of: String,
    /// Why.
    pub why: String,
}

/// What to change about a plan.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Advice {
    /// Version of this format.
    pub schema: u32,
    /// Which scenario.
    pub scenario: ScenarioId,
    /// Version of the model.
    pub model_version: String,
    /// The strategy's name.
    pub strategy: String,
    /// The verdict on the scenario with the changes.
    pub verdict: Verdict,
    /// The gaps and assumptions that limit the result.
    #[serde(flatten)]
    pub caveats: Caveats,
    /// Problems that the cluster had before the upgrade.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub existing_problems: Vec<String>,
    /// What the plan comes to as it is.
    pub before: Came,
    /// What it comes to with the changes.
    pub after: Came,
    /// The changes, the one that helps most first.
    pub changes: Vec<Needed>,
    /// What no change helps against.
    pub remains: Vec<Remains>,
    /// For each app that was made of a manifest, where that stands: `FILE:LINE`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub places: BTreeMap<String, String>,
    /// The changed scenario, as a file.
    #[serde(skip)]
    pub document: String,
}

impl Advice {
    /// Whether [`Advice::verdict`] is `holds`.
    pub fn holds(&self) -> bool {
        self.verdict == Verdict::Holds
    }
}

/// Seeds that a search begins with.
const FIRST_SEEDS: u64 = 4;
/// Seeds that the changed plan is tried on at least, however long each takes.
const LEAST_SEEDS: u64 = 10;
/// Most rounds: in each, seeds that show something new join the others.
const ROUNDS: usize = 6;
/// New seeds that a round brings at most.
const NEW_SEEDS: usize = 3;
/// Events of a search, so that it ends in good time whatever the cluster's size.
const EVENTS: u64 = 50_000_000;
/// Events of the short search after a single run.
const EVENTS_OF_ONE: u64 = 600_000;
/// Events of a run after which a short search can find something: it needs some runs of that length.
pub const SHORT_RUN: u64 = EVENTS_OF_ONE / 4;

fn came(tried: &Tried, seeds: &[u64]) -> Came {
    Came {
        seeds: seeds.len() as u64,
        failing: tried.failing.len() as u64,
        lost: tried.lost,
        exposed_s: tried.exposed_s,
        seconds: tried.seconds,
        extra_node_hours: tried.extra_node_hours,
    }
}

/// Searches for the fewest changes after which the plan holds.
///
/// # Errors
/// When a run could not come to its end.
pub fn advise(plan: &Scenario, asked: &Question, work: &mut Work<'_>) -> Result<Advice, Failed> {
    let crew = Crew::new(work)?;
    let stop = Some(crew.stop());
    let review = caught(ENUMERATED_SEED, Vec::new, || Review::new(plan, ENUMERATED_SEED, stop))?;
    let basis = review.basis(plan);
    let mut search = Search { plan: &basis, keep: &asked.keep, trials: Trials::new(&basis, &crew, EVENTS) };
    crew.tell("testing the unchanged scenario", 0, 0);
    let mut seeds: Vec<u64> = (1..=asked.seeds.clamp(1, FIRST_SEEDS)).collect();
    let most = match asked.events {
        Some(events) => (events / search.trials.events_of_a_run(&seeds)?.max(1)).max(LEAST_SEEDS).min(asked.seeds),
        None => asked.seeds,
    };
    let all: Vec<u64> = (1..=most.max(1)).collect();
    let before = search.trials.as_is(&all)?;
    // Seeds that fail say more than those that do not.
    seeds.extend(before.failing.iter().map(|(seed, _)| *seed).take(NEW_SEEDS));
    let (mut changes, mut after) = (Vec::new(), before.clone());
    for round in 0..ROUNDS {
        if before.failing.is_empty() {
            break;
        }
        seeds.sort_unstable();
        seeds.dedup();
        crew.tell("testing candidate changes, round", round as u64 + 1, 0);
        let as_is = search.trials.as_is(&seeds)?;
        let (fewest, remains) = search.fewest(&as_is, &seeds)?;
        // What stands on these seeds and not on all is no advice.
        let Some(tried) = search.trials.run(&fewest, &all)? else { break };
        let is_new = |(_, problems): &&(u64, BTreeSet<Problem>)| !problems.is_subset(&remains);
        let new: Vec<u64> = tried.failing.iter().filter(is_new).map(|(seed, _)| *seed).take(NEW_SEEDS).collect();
        (changes, after) = (fewest, tried);
        if new.iter().all(|seed| seeds.contains(seed)) || search.trials.is_over() {
            break;
        }
        seeds.extend(new);
    }
    if let Some(better) = search.given_back(&changes, &after, &all)? {
        (changes, after) = better;
    }
    let changed = Trials::new(plan, &crew, 0).changed(&changes);
    let needed = search.weighed(changes, &seeds)?;
    let mut advice = search.advice((&before, &after), needed, &all);
    let advised = review.basis(changed.as_ref().unwrap_or(plan));
    advice.caveats = caught(ENUMERATED_SEED, Vec::new, || review.caveats(&advised, advice.verdict, stop))?;
    advice.verdict = advice.caveats.verdict(advice.verdict);
    advice.existing_problems = sim::existing_problems(&basis, ENUMERATED_SEED);
    advice.document = changed.as_ref().map(scenario::document).unwrap_or_default();
    Ok(advice)
}

/// The first thing to do about a run that did not hold, tried on the same seed, within a second: the changes, and whether
/// they suffice.
///
/// # Errors
/// When a run could not come to its end.
pub fn next(plan: &Scenario, seed: u64, work: &mut Work<'_>) -> Result<Option<Advice>, Failed> {
    let crew = Crew::new(work)?;
    let mut search = Search { plan, keep: &[], trials: Trials::new(plan, &crew, EVENTS_OF_ONE) };
    let before = search.trials.as_is(&[seed])?;
    if before.failing.is_empty() {
        return Ok(None);
    }
    let (changes, _) = search.fewest(&before, &[seed])?;
    let Some(after) = search.trials.run(&changes, &[seed])? else { return Ok(None) };
    let needed = changes.iter().map(|change| search.needed(change, Came::default())).collect();
    Ok(Some(search.advice((&before, &after), needed, &[seed])))
}

struct Search<'p, 'c, 'a, 'w> {
    plan: &'p Scenario,
    keep: &'p [String],
    trials: Trials<'p, 'c, 'a, 'w>,
}

impl Search<'_, '_, '_, '_> {
    /// What was found, without the changed scenario.
    fn advice(&self, (before, after): (&Tried, &Tried), changes: Vec<Needed>, seeds: &[u64]) -> Advice {
        Advice {
            schema: 1,
            scenario: ScenarioId { name: self.plan.name.clone(), hash: self.plan.hash.clone() },
            model_version: MODEL_VERSION.to_owned(),
            strategy: self.plan.strategy.name().to_owned(),
            verdict: if after.failing.is_empty() { Verdict::Holds } else { Verdict::Refuted },
            caveats: Caveats::default(),
            existing_problems: Vec::new(),
            before: came(before, seeds),
            after: came(after, seeds),
            remains: after.problems.iter().map(|problem| self.remains(problem, after)).collect(),
            changes,
            places: BTreeMap::new(),
            document: String::new(),
        }
    }

    /// The fewest changes with which the plan is as good on these seeds as with all that can help; and what remains then.
    fn fewest(&mut self, before: &Tried, seeds: &[u64]) -> Result<(Vec<Change>, BTreeSet<Problem>), Failed> {
        let (mut hit, mut all, mut best) = (self.hit(&before.problems), Vec::new(), before.clone());
        loop {
            let offers = remedies::offers(self.plan, &hit, self.keep);
            let Some(tried) = self.bearable(offers, seeds)? else { break };
            (all, best) = tried;
            // A cure of one app can bring another's trouble to light.
            let more = self.hit(&best.problems);
            if more.iter().all(|app| hit.contains(app)) || self.trials.is_over() {
                break;
            }
            hit.extend(more);
            hit.sort_unstable();
            hit.dedup();
        }
        let offers = all.clone();
        self.harmless(&mut all, &mut best, seeds)?;
        if !best.problems.is_empty() {
            let (built, tried) = self.built_up(&offers, before, seeds)?;
            if tried.is_better_than(&best) {
                (all, best) = (built, tried);
            }
        }
        self.fewer(&mut all, &mut best, seeds)?;
        self.weaker(&mut all, &best, seeds)?;
        self.fewer(&mut all, &mut best, seeds)?;
        Ok((all, best.problems))
    }

    /// Time to serve on, for the apps that still fail on some of all seeds: on a few of them less had seemed enough.
    fn given_back(
        &mut self,
        changes: &[Change],
        after: &Tried,
        seeds: &[u64],
    ) -> Result<Option<(Vec<Change>, Tried)>, Failed> {
        let mut more = remedies::offers(self.plan, &self.hit(&after.problems), self.keep);
        more.retain(|offer| matches!(offer.key, "grace" | "pre_stop"));
        if more.is_empty() {
            return Ok(None);
        }
        let given: Vec<String> = more.iter().map(Change::path).collect();
        more.extend(changes.iter().filter(|change| !given.contains(&change.path())).cloned());
        let tried = self.trials.run(&more, seeds)?.filter(|tried| tried.is_better_than(after));
        Ok(tried.map(|tried| (more, tried)))
    }

    /// All offers, and what the plan comes to with them. A kind of change with which it is no scenario, or its cluster never
    /// healthy, is left out; where more than one is to blame, the dearest first.
    fn bearable(&mut self, mut offers: Vec<Change>, seeds: &[u64]) -> Result<Option<(Vec<Change>, Tried)>, Failed> {
        while !offers.is_empty() {
            if let Some(tried) = self.trials.run(&offers, seeds)? {
                return Ok(Some((offers, tried)));
            }
            let mut keys: Vec<&'static str> = offers.iter().map(|change| change.key).collect();
            keys.dedup();
            for key in &keys {
                let rest: Vec<Change> = offers.iter().filter(|change| change.key != *key).cloned().collect();
                if let Some(tried) = self.trials.run(&rest, seeds)? {
                    return Ok(Some((rest, tried)));
                }
            }
            offers.retain(|change| change.key != keys[0]);
        }
        Ok(None)
    }

    /// Takes back the kinds of change that do harm beside the others, before any is judged by what it adds.
    fn harmless(&mut self, changes: &mut Vec<Change>, best: &mut Tried, seeds: &[u64]) -> Result<(), Failed> {
        let mut keys: Vec<&'static str> = changes.iter().map(|change| change.key).collect();
        keys.dedup();
        for key in keys {
            let rest: Vec<Change> = changes.iter().filter(|change| change.key != key).cloned().collect();
            let tried = self.trials.run(&rest, seeds)?;
            if let Some(tried) = tried.filter(|tried| tried.is_as_good_as(best) && !best.is_as_good_as(tried)) {
                (*changes, *best) = (rest, tried);
            }
        }
        Ok(())
    }

    /// Changes that help one after another, the cheapest first: where some of them do harm to one app and good to another,
    /// taking back from all of them gets stuck.
    fn built_up(&mut self, all: &[Change], before: &Tried, seeds: &[u64]) -> Result<(Vec<Change>, Tried), Failed> {
        let (mut kept, mut best): (Vec<Change>, Tried) = (Vec::new(), before.clone());
        let mut keys: Vec<&'static str> = all.iter().rev().map(|change| change.key).collect();
        keys.dedup();
        loop {
            let mut helped = false;
            for key in &keys {
                // A hook without the time for it is none.
                let is_due = |change: &&Change| change.key == *key || *key == "pre_stop" && change.key == "grace";
                let more =
                    all.iter().filter(|change| kept.contains(change) || is_due(change)).cloned().collect::<Vec<_>>();
                if more.len() == kept.len() || self.trials.is_over() {
                    continue;
                }
                if let Some(tried) = self.trials.run(&more, seeds)?.filter(|tried| tried.is_better_than(&best)) {
                    (kept, best, helped) = (more, tried, true);
                }
            }
            if !helped {
                return Ok((kept, best));
            }
        }
    }

    /// Takes back what is not needed, or does harm: kind by kind, then in halves.
    fn fewer(&mut self, changes: &mut Vec<Change>, best: &mut Tried, seeds: &[u64]) -> Result<(), Failed> {
        let mut keys: Vec<&'static str> = changes.iter().map(|change| change.key).collect();
        keys.dedup();
        for key in keys {
            let mut parts: Vec<Vec<Change>> =
                vec![changes.iter().filter(|change| change.key == key).cloned().collect()];
            while let Some(part) = parts.pop() {
                if self.trials.is_over() {
                    return Ok(());
                }
                let rest: Vec<Change> = changes.iter().filter(|change| !part.contains(change)).cloned().collect();
                let tried = self.trials.run(&rest, seeds)?.filter(|tried| tried.is_as_good_as(best));
                match tried {
                    Some(tried) => {
                        *changes = rest;
                        if !best.is_as_good_as(&tried) {
                            *best = tried;
                        }
                    }
                    None if part.len() > 1 => {
                        let (one, other) = part.split_at(part.len() / 2);
                        parts.extend([other.to_vec(), one.to_vec()]);
                    }
                    None => {}
                }
            }
        }
        Ok(())
    }

    /// Takes the weakest value of each kind that is as good.
    fn weaker(&mut self, changes: &mut Vec<Change>, most: &Tried, seeds: &[u64]) -> Result<(), Failed> {
        let mut keys: Vec<(&'static str, &[&str])> = changes.iter().map(|change| (change.key, change.weaker)).collect();
        keys.dedup();
        for (key, values) in keys {
            for value in values {
                if self.trials.is_over() {
                    return Ok(());
                }
                let with = |change: &Change| if change.key == key { change.with(value) } else { change.clone() };
                let other: Vec<Change> = changes.iter().map(with).collect();
                if self.is_as_good(&other, most, seeds)? {
                    *changes = other;
                    break;
                }
            }
        }
        Ok(())
    }

    fn is_as_good(&mut self, changes: &[Change], most: &Tried, seeds: &[u64]) -> Result<bool, Failed> {
        Ok(self.trials.run(changes, seeds)?.is_some_and(|tried| tried.is_as_good_as(most)))
    }

    /// The apps that problems are about, and those that stand in front of them; where a law is, all.
    fn hit(&self, problems: &BTreeSet<Problem>) -> Vec<AppId> {
        let spec = &self.plan.spec;
        let is_hit = |(_, app): &(AppId, &crate::world::spec::AppSpec)| {
            problems.iter().any(|problem| match problem {
                Problem::Requests { app: hit } => *hit == app.name,
                Problem::Law(_) => true,
            })
        };
        let mut hit: Vec<AppId> = spec.apps.entries().filter(is_hit).map(|(app, _)| app).collect();
        let fronts = spec.groups.iter().filter(|group| hit.contains(&group.app)).filter_map(|group| group.via);
        hit.extend(fronts.collect::<Vec<_>>());
        hit.sort_unstable();
        hit.dedup();
        hit
    }

    /// The changes with what each of them does, the one that helps most first.
    fn weighed(&mut self, changes: Vec<Change>, seeds: &[u64]) -> Result<Vec<Needed>, Failed> {
        let mut all = Vec::new();
        for change in &changes {
            let rest: Vec<Change> = changes.iter().filter(|other| *other != change).cloned().collect();
            // Without it, the others may make no scenario: then every seed fails.
            let fails = || Came { seeds: seeds.len() as u64, failing: seeds.len() as u64, ..Came::default() };
            let without = self.trials.run(&rest, seeds)?.map_or_else(fails, |tried| came(&tried, seeds));
            all.push(self.needed(change, without));
        }
        let order = |needed: &Needed| (needed.without.failing, needed.without.lost, needed.without.exposed_s.to_bits());
        all.sort_by_key(|needed| std::cmp::Reverse(order(needed)));
        Ok(all)
    }

    fn needed(&self, change: &Change, without: Came) -> Needed {
        let Change { about, cost, field, .. } = *change;
        let of = change.table.strip_prefix("app.").unwrap_or(&change.table).to_owned();
        Needed { path: change.path(), of, value: change.value.clone(), about, cost, field, without }
    }

    /// Why no change helps.
    fn remains(&self, problem: &Problem, after: &Tried) -> Remains {
        let (of, why) = match problem {
            Problem::Law(law) if law == LIMIT => {
                (law, "the simulated time limit is reached before the upgrade ends; raise limits.horizon")
            }
            Problem::Law(law) => (law, "this invariant is still violated after every change that was tested"),
            Problem::Requests { app } => (app, self.why_hit(app, after.cause(app))),
        };
        Remains { of: of.clone(), why: why.to_owned() }
    }

    fn why_hit(&self, app: &str, cause: Option<&str>) -> &'static str {
        let Some(asked) = self.plan.spec.apps.iter().find(|asked| asked.name == app) else { return "" };
        let is_one = asked.replicas == 1;
        let is_by = |loss: Loss| cause == Some(loss.name());
        if asked.is_daemon() {
            "this DaemonSet has one pod per node, and that pod stops when its node is upgraded"
        } else if is_one && asked.volume.is_some() {
            "the workload's only pod has a volume that attaches to one node at a time, so the workload is down while \
             the pod is rescheduled. Allow the loss with objective.max_lost, upgrade when traffic is low, or run \
             replicas that each have their own volume"
        } else if is_one && asked.is_stateful() {
            "a StatefulSet creates the replacement pod only after the old pod is deleted, and a second replica would \
             have separate data. Allow the loss with objective.max_lost, or upgrade when traffic is low"
        } else if is_by(Loss::BlackHole) {
            "the load balancer keeps sending requests to a terminated node until its health check fails, because \
             this upgrade strategy does not deregister nodes first"
        } else if is_by(Loss::NoTarget) {
            "the load balancer temporarily has no healthy targets, because this upgrade strategy deregisters the old \
             nodes before the new nodes pass the health check"
        } else {
            "this workload still loses requests, or is at risk of losing them, after every change that was tested"
        }
    }
}
