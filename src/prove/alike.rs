//! Alike faults: the same kind, at targets in the same situation, at moments of the same sort. One stands for its class.
//!
//! That a class is one is a judgement of ours, not a theorem: machines that look alike have each a luck of their own. So
//! some of those that were left out, drawn evenly, are run all the same, and the report says what they came to.

use std::collections::{BTreeMap, BTreeSet};

use super::instants::Beside;
use super::placement::Aimed;
use crate::base::{Id, IdVec, Name};
use crate::engine::Draws;
use crate::fault::{PlanUnit, Target};
use crate::sim::scene::{Scene, Situation, likeness};
use crate::sim::{Begun, Simulation};
use crate::world::ids::AppId;
use crate::world::messages::fact::StepPhase;
use crate::world::spec::Spec;

/// About so many placements are run to the end whatever is known of their like.
const CHECKED: u64 = 64;
/// Up to so many placements each is run: that takes seconds.
const FEW: u64 = 40_000;

/// Which placements of a fault are run, and how far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// Some of each class of alike ones, until the fault is over, and a sample to the end.
    Classes,
    /// Every one, to the end.
    Every,
}

/// How a search goes about its question.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Manner {
    /// Which placements of a fault are run.
    pub reach: Reach,
    /// Whether it ends with the first batch that refutes the plan, and shows that run as it is.
    pub fail_fast: bool,
    /// Which part of the batches is run here; the others are taken for sound. What comes of it is no proof, but a journal
    /// for one.
    pub part: Option<Part>,
}

/// One of several equal parts of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Part {
    /// Which, from 1.
    pub number: u32,
    /// Of how many.
    pub of: u32,
}

impl Part {
    /// Whether a batch belongs to it: by its name, so that every process says the same.
    pub(super) fn has(self, batch: &str) -> bool {
        self.is_of(Name::new(batch).0)
    }

    /// Whether a seed of a comparison belongs to it: they take turns, so that all parts take about as long.
    pub(super) fn has_seed(self, seed: u64) -> bool {
        self.is_of(seed.saturating_sub(1))
    }

    fn is_of(self, number: u64) -> bool {
        number % u64::from(self.of.max(1)) == u64::from(self.number.saturating_sub(1))
    }
}

impl Default for Manner {
    fn default() -> Manner {
        Manner { reach: Reach::Classes, fail_fast: false, part: None }
    }
}

/// What becomes of a placement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lot {
    /// It is run, for itself and its class.
    Stands,
    /// It is run to the end, to see whether that finds more.
    Checks,
    /// Another stands for it.
    Alike,
}

/// A moment of the run without a fault.
#[derive(Clone, Copy, Debug)]
pub(super) struct Moment<'a> {
    /// The phase that has just begun.
    pub(super) begun: Option<&'a Begun>,
    /// At its start, in its middle or at its end.
    pub(super) part: usize,
    /// What changes just then.
    pub(super) beside: Option<&'a Beside>,
}

/// What moments have in common.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Sort {
    phase: Option<StepPhase>,
    group: Option<Group>,
    /// How many machines of the group the plan has still to come to.
    ahead: u32,
    part: usize,
    /// A member leads anew; a lease is taken; an endpoint changes; that was before.
    changes: [bool; 4],
}

/// Whose phase it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    Masters,
    Pool(usize),
    /// The cluster as a whole, or a machine beyond its group's size.
    Other,
}

/// The classes that were met.
pub(super) struct Classes {
    reach: Reach,
    likeness: IdVec<AppId, u32>,
    /// Each fault's kind and target, by their places.
    aimed: Vec<(usize, usize)>,
    targets: Vec<Target>,
    situations: BTreeMap<Situation, u32>,
    sorts: BTreeMap<Sort, u32>,
    kinds: usize,
    /// How many placements of each class there were: by sort of moment, then by situation, by whether the target's own app
    /// changes, and by kind.
    met: Vec<Vec<u32>>,
    /// The numbers of the placements that were drawn and are still to come, the next one last.
    drawn: Vec<u64>,
    /// Placements so far, and how many there will be.
    seen: u64,
    of: u64,
}

impl Classes {
    /// None yet, for so many placements of these.
    pub(super) fn new(reach: Reach, aimed: &[Aimed], spec: &Spec, seed: u64, of: u64) -> Classes {
        let (mut kinds, mut targets) = (Vec::new(), Vec::new());
        let places =
            aimed.iter().map(|one| (place_of(&mut kinds, one.kind.entry.name), place_of(&mut targets, one.target)));
        let aimed = places.collect();
        let mut draw = Draws::new(seed, 1).at(0, Name::new("a check of alike faults"), 0);
        let drawn: BTreeSet<u64> = (0..CHECKED).map(|_| draw.below(of)).collect();
        Classes {
            reach,
            likeness: likeness(spec),
            aimed,
            targets,
            situations: BTreeMap::new(),
            sorts: BTreeMap::new(),
            kinds: kinds.len(),
            met: Vec::new(),
            drawn: drawn.into_iter().rev().collect(),
            seen: 0,
            of,
        }
    }

    /// What becomes of each fault at each of these moments, as the run is now.
    pub(super) fn lots(&mut self, run: &Simulation, moments: &[Moment<'_>]) -> Vec<Vec<Lot>> {
        if self.reach == Reach::Every || moments.is_empty() {
            return vec![vec![Lot::Stands; self.aimed.len()]; moments.len()];
        }
        let scene = run.scene(&self.likeness);
        let situations = &mut self.situations;
        let standing: Vec<u32> = self.targets.iter().map(|target| number(situations, scene.of(*target))).collect();
        let mut all = Vec::new();
        for moment in moments {
            let sort = number(&mut self.sorts, sort(moment, &scene));
            let changing: Vec<AppId> = moment.beside.iter().flat_map(|beside| scene.apps_of(&beside.pods)).collect();
            let class = |(target, situation): (&Target, &u32)| {
                (*situation as usize * 2 + usize::from(is_of(*target, &changing))) * self.kinds
            };
            let classes: Vec<usize> = self.targets.iter().zip(&standing).map(class).collect();
            self.met.resize(self.sorts.len(), Vec::new());
            let met = &mut self.met[sort as usize];
            met.resize(self.situations.len() * 2 * self.kinds, 0);
            let mut lots = Vec::with_capacity(self.aimed.len());
            for (kind, target) in &self.aimed {
                let is_drawn = self.drawn.pop_if(|next| *next == self.seen).is_some();
                self.seen += 1;
                let met = &mut met[classes[*target] + kind];
                *met += 1;
                lots.push(match is_drawn {
                    true => Lot::Checks,
                    false if self.of <= FEW || stands(*met) => Lot::Stands,
                    false => Lot::Alike,
                });
            }
            all.push(lots);
        }
        all
    }
}

fn sort(moment: &Moment<'_>, scene: &Scene<'_>) -> Sort {
    let group = |begun: &Begun| match begun.unit {
        Some(PlanUnit::Master(_) | PlanUnit::Masters) => (Group::Masters, scene.ahead(None)),
        Some(PlanUnit::Machine { pool, .. } | PlanUnit::Pool(pool)) => {
            (Group::Pool(pool.index()), scene.ahead(Some(pool)))
        }
        Some(PlanUnit::Cluster) | None => (Group::Other, 0),
    };
    let (group, ahead) = moment.begun.map(group).unzip();
    let changes =
        moment.beside.map_or([false; 4], |beside| [beside.leader, beside.lease, !beside.pods.is_empty(), beside.after]);
    let phase = moment.begun.map(|begun| begun.phase);
    Sort { phase, group, ahead: ahead.unwrap_or_default(), part: moment.part, changes }
}

/// Whether the target belongs to one of these apps.
fn is_of(target: Target, apps: &[AppId]) -> bool {
    match target {
        Target::Pod { app, .. } | Target::App(app) => apps.contains(&app),
        _ => false,
    }
}

/// Whether this one of its class is run: the first, the 4th, the 16th and so on, since each has a luck of its own.
fn stands(met: u32) -> bool {
    met.is_power_of_two() && met.trailing_zeros().is_multiple_of(2)
}

fn place_of<T: PartialEq>(known: &mut Vec<T>, one: T) -> usize {
    known.iter().position(|other| *other == one).unwrap_or_else(|| {
        known.push(one);
        known.len() - 1
    })
}

fn number<T: Ord>(known: &mut BTreeMap<T, u32>, one: T) -> u32 {
    let next = known.len() as u32;
    *known.entry(one).or_insert(next)
}
