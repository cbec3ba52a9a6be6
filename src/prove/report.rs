//! What a proof found. The JSON of `rollproof prove` is this, field by field; names are stable, more may be added.

use std::collections::BTreeMap;

use serde::Serialize;

use super::checks::Finding;
use super::cost::Ordinary;
use super::counterexample::Counterexample;
use super::levels::Level;
use super::outage::Term;
use super::pairs::Pairs;
use super::risk::Risks;
use super::sampled::Sampled;
use super::singles::{Alike, Singles};
use super::tally::Tally;
use super::violations::Violations;
use super::weighing::Weighed;
use crate::base::Span;
use crate::sim::caveats::Caveats;
use crate::sim::outcome::{LIMIT, ScenarioId, Verdict};
use crate::statistics::sequential::{Decision, confidence_sequence};
use crate::statistics::{Interval, sequential::Count};

/// What a proof found.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Proof {
    /// Version of this format.
    pub schema: u32,
    /// Which scenario.
    pub scenario: ScenarioId,
    /// Version of the model.
    pub model_version: String,
    /// Fingerprint of the samplers, 32 hexadecimal digits.
    pub samplers: String,
    /// The strategy's name.
    pub strategy: String,
    /// The answer.
    pub verdict: Verdict,
    /// The answer in a sentence.
    pub finding: String,
    /// The answer without faults, with one fault, with two, and so on.
    pub levels: Vec<Level>,
    /// If the plan is refuted without faults, the problems in a run that shows it, worst first.
    pub findings: Vec<crate::sim::findings::Finding>,
    /// The flaws and residual risks.
    #[serde(flatten)]
    pub risks: Risks,
    /// What faults cost on an ordinary day, and what in this upgrade, by their kinds.
    pub quiet_day: Vec<QuietDay>,
    /// What to do about it, one line each: changes that were tried on the run that refutes the plan. Empty where nothing was
    /// tried.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub next: Vec<String>,
    /// Why the search is incomplete, one line each. Gaps and assumptions can also leave a proof undecided.
    pub undecided: Vec<String>,
    /// The gaps and assumptions that limit the result.
    #[serde(flatten)]
    pub caveats: Caveats,
    /// Problems that the cluster had before the upgrade.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub existing_problems: Vec<String>,
    /// What the answer is about.
    pub scope: Scope,
    /// What the plan is held to, by number of faults.
    pub objectives: Vec<HeldTo>,
    /// How long users can be exposed after one machine's death, term by term.
    pub outage: Vec<Term>,
    /// What the terms come to, seconds.
    pub outage_s: f64,
    /// What the scenario itself shows, before any run.
    pub checks: Vec<Finding>,
    /// What was run, in order.
    pub stages: Vec<Stage>,
    /// The shortest run found that refutes the plan.
    pub counterexample: Option<Counterexample>,
    /// How likely a run of the plan is to fail, where faults an hour were given.
    pub weighed: Option<Weighed>,
    /// Hash of all runs' digests, 32 hexadecimal digits.
    pub digest: String,
    /// After how many looks at the clock the time that was given was over, if it was, for a certificate.
    #[serde(skip)]
    pub over_after: Option<u64>,
    /// What each batch found, in order, for a certificate. The JSON has what they say of the shortcuts.
    #[serde(rename = "shortcuts", serialize_with = "super::shortcuts::written")]
    pub batches: Vec<(String, Tally)>,
    /// The violations of each batch that has any, for a certificate.
    #[serde(skip)]
    pub(super) violations: BTreeMap<String, Violations>,
}

impl Proof {
    /// Why the verdict is undecided: `limit`, `gap` or `assumption`, each with a description. Empty for other verdicts.
    pub fn open_questions(&self) -> impl Iterator<Item = (&'static str, String)> {
        let limits = self.undecided.iter().map(|why| (LIMIT, why.clone()));
        limits.chain(self.caveats.blockers().filter(|_| self.verdict == Verdict::Undecided))
    }
}

/// What an answer is about.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Scope {
    /// Up to so many faults at once.
    pub faults: u32,
    /// Kinds of faults.
    pub kinds: Vec<&'static str>,
    /// Those of them that find no target in this cluster, and so took no part.
    pub without_target: Vec<&'static str>,
    /// Laws; `None`: those of each objective.
    pub laws: Option<Vec<&'static str>>,
    /// Most seeds for each number of faults.
    pub seeds: u64,
    /// The rate of failure that seeds are to exclude.
    pub bound: f64,
    /// With which confidence.
    pub confidence: f64,
    /// The seed whose draws the enumeration has.
    pub enumerated_seed: u64,
    /// Whether static checks took part.
    pub static_checks: bool,
    /// Whether every placement of a fault was run, alike ones too.
    pub every_placement: bool,
    /// Whether the search ended with the first batch that refuted the plan.
    pub fail_fast: bool,
}

/// Faults of some kinds on an ordinary day, and in the upgrade.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct QuietDay {
    /// Their kinds, joined by a plus sign.
    pub faults: String,
    /// Longest exposure on an ordinary day, seconds.
    pub exposed_s: f64,
    /// Whether it does not end then, either.
    pub lasts: bool,
    /// Longest exposure in this upgrade, seconds.
    pub in_upgrade_s: f64,
}

impl QuietDay {
    /// What the stages of a search found, the greatest difference first.
    pub(super) fn all(stages: &[Stage]) -> Vec<QuietDay> {
        let mut kinds: BTreeMap<&String, Ordinary> = BTreeMap::new();
        for (faults, ordinary) in stages.iter().flat_map(|stage| &stage.tally.ordinary) {
            kinds.entry(faults).or_default().add(*ordinary);
        }
        let seconds = |nanos: u64| Span::nanos(nanos).as_secs_f64();
        let mut all: Vec<(u64, QuietDay)> = kinds
            .into_iter()
            .map(|(faults, ordinary)| {
                let (exposed_s, in_upgrade_s) = (seconds(ordinary.exposed), seconds(ordinary.in_upgrade));
                let day = QuietDay { faults: faults.clone(), exposed_s, lasts: ordinary.lasts, in_upgrade_s };
                (ordinary.in_upgrade.saturating_sub(ordinary.exposed), day)
            })
            .collect();
        all.sort_by_key(|(more, _)| std::cmp::Reverse(*more));
        all.into_iter().map(|(_, day)| day).collect()
    }
}

/// What a plan is held to with a number of faults.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct HeldTo {
    /// The number.
    pub faults: u32,
    /// Whether the scenario says so itself.
    pub own: bool,
    /// In words.
    pub says: Vec<String>,
}

/// How runs were chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Method {
    /// All of a stated set.
    Enumerated,
    /// At random, until a sequential test decides.
    Sampled,
}

impl Method {
    /// In a word.
    pub const fn name(self) -> &'static str {
        match self {
            Method::Enumerated => "enumerated",
            Method::Sampled => "sampled",
        }
    }
}

/// One part of the search.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Stage {
    /// Faults at once.
    pub faults: u32,
    /// How runs were chosen.
    pub method: Method,
    /// Moments, where they were enumerated.
    pub moments: Option<u64>,
    /// Pairs of kind and target.
    pub aimed: u64,
    /// Each n-th moment was taken; 1: all.
    pub every: u64,
    /// Placements before any reduction.
    pub placements_before: Option<u64>,
    /// What was left out; nothing where every placement was run to the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alike: Option<Alike>,
    /// Placements of the first of two faults that were tried.
    pub firsts: Option<u64>,
    /// Whether it came to its end.
    pub complete: bool,
    /// What the sequential test came to: `below`, `above`, or nothing.
    pub decision: Option<&'static str>,
    /// Where the rate of failure lies, at any moment of looking, with the confidence that was asked for.
    pub rate: Option<[f64; 2]>,
    /// What was found.
    #[serde(flatten)]
    pub tally: Tally,
}

impl Stage {
    /// Of one fault, enumerated.
    pub fn singles(found: Singles) -> Stage {
        let before = found.instants * found.aimed;
        Stage {
            faults: 1,
            method: Method::Enumerated,
            moments: Some(found.instants),
            aimed: found.aimed,
            every: found.every,
            placements_before: Some(before),
            alike: found.alike,
            firsts: None,
            complete: found.complete,
            decision: None,
            rate: None,
            tally: found.tally,
        }
    }

    /// The runs that measured vulnerable windows. They are a stage only if they are the first to refute the plan.
    pub(super) fn windows(tally: Tally, aimed: u64) -> Stage {
        Stage { rate: None, ..Stage::sampled(Sampled { faults: 1, tally, decision: None }, aimed, 0.5) }
    }

    /// Of pairs.
    pub fn pairs(found: Pairs) -> Stage {
        Stage {
            faults: 2,
            method: Method::Enumerated,
            moments: Some(found.instants),
            aimed: found.aimed,
            every: 1,
            placements_before: Some(found.before()),
            alike: None,
            firsts: Some(found.firsts),
            complete: found.complete || found.tally.refuted > 0,
            decision: None,
            rate: None,
            tally: found.tally,
        }
    }

    /// Of seeds.
    pub fn sampled(found: Sampled, aimed: u64, confidence: f64) -> Stage {
        let count = Count { failed: found.tally.refuted, runs: found.tally.runs };
        let Interval { low, high } = confidence_sequence(count, confidence);
        Stage {
            faults: found.faults,
            method: Method::Sampled,
            moments: None,
            aimed,
            every: 1,
            placements_before: None,
            alike: None,
            firsts: None,
            complete: found.decision.is_some() || found.tally.refuted > 0,
            decision: found.decision.map(|decision| match decision {
                Decision::Below => "below",
                Decision::Above => "above",
            }),
            rate: Some([low, high]),
            tally: found.tally,
        }
    }
}
