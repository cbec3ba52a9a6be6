//! The result of a proof, which `rollproof prove` prints as JSON, field by field. Field names are stable; new fields
//! may be added.

use std::collections::BTreeMap;

use serde::Serialize;

use super::explore::pairs::FaultPairResults;
use super::explore::sampled::SamplingResult;
use super::explore::singles::{SingleFaultSearch, SkippedInjections};
use super::minimize::counterexample::Counterexample;
use crate::base::{Collect, DynSort, Span, VecMap};
use crate::scenario::defaults::stress::Stress;
use crate::scenario::loading::load::Scenario;
use crate::search::diagnosis::checks::{Note, StaticFinding};
use crate::search::fault_harm::cost::FaultTimeAtRisk;
use crate::search::fault_harm::levels::FaultCountVerdict;
use crate::search::fault_harm::outage::OutageDelay;
use crate::search::fault_harm::peaks::Peaks;
use crate::search::fault_harm::risk::Risks;
use crate::search::fault_harm::violations::Violations;
use crate::search::fault_harm::weighing::FailureProbability;
use crate::search::options::policy::Policy;
use crate::search::options::proof::ProveOptions;
use crate::search::options::{ENUMERATED_SEED, InjectionCoverage, SearchOptions};
use crate::search::runs::cases::{Cases, sampled_stress};
use crate::search::runs::tally::RunTotals;
use crate::search::table::Table;
use crate::sim::result::caveats::Caveats;
use crate::sim::result::outcome::{LIMIT, ScenarioId, Verdict};
use crate::sim::result::verdict::Evidence;
use crate::statistics::interval::Interval;
use crate::statistics::sequential::{Decision, TrialCounts, confidence_sequence};

/// The result of a proof: its verdict, scope and evidence.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Proof {
    /// The version of the JSON format in which this result of `rollproof prove` is printed.
    pub schema: u32,
    /// The scenario that was tested.
    pub scenario: ScenarioId,
    #[serde(skip)]
    pub(crate) input_title: Option<String>,
    /// The scenario as TOML, for reports.
    #[serde(skip)]
    pub(crate) document: String,
    /// Whether a limit on lost requests has left the runs with faults without any limit on their traffic.
    #[serde(skip)]
    pub(crate) ignores_requests: bool,
    /// The unfavorable conditions that the scenario leaves open. The chances were measured without them.
    #[serde(skip)]
    pub(crate) open_stress: Stress,
    /// Version of the simulation model.
    pub model_version: String,
    /// A hash of sample outputs of the simulator's random number generators, as 32 hexadecimal digits. Builds with the
    /// same hash draw the same random values.
    pub samplers: String,
    /// The name of the upgrade strategy that was tested.
    pub strategy: String,
    /// What the model of the strategy rests on.
    pub strategy_evidence: crate::strategy::entry::descriptor::StrategyEvidence,
    /// The figures of the runs without faults.
    #[serde(skip)]
    pub(crate) measured: Option<crate::sim::result::measured::Measured>,
    /// The overall verdict of the proof: whether the upgrade plan is safe.
    pub verdict: Verdict,
    /// Whether the verdict is `refuted` only by a few requests, which `--max-downtime 5s` would allow. False if the
    /// proof stopped before its last stage.
    pub minor: bool,
    /// The decision of `--baseline` and `--fail-on`, which then sets the exit code. Omitted without them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) gate: Option<crate::sim::result::gate::Gate>,
    /// A one-sentence summary of the result of the proof.
    pub finding: String,
    /// One verdict for each number of injected faults per run: none, one, two, and so on.
    pub levels: Vec<FaultCountVerdict>,
    /// The findings of the runs without faults, worst first. They include those of a default `rollproof run`.
    pub findings: Vec<crate::sim::result::findings::Finding>,
    /// The result of each workload.
    pub workloads: Vec<crate::sim::result::status::Workload>,
    /// The result of each invariant that the scenario or the program states, over all runs with and without faults.
    pub invariants: Vec<crate::sim::result::invariants::InvariantResult>,
    #[serde(skip)]
    pub(crate) table: Table,
    #[serde(skip)]
    pub(crate) policy: Policy,
    /// With a gate, the ids that each further search accepted, to look beyond the findings that the gate lets pass.
    #[serde(skip)]
    pub(crate) waivers: Option<Vec<Vec<String>>>,
    /// The flaws and residual risks.
    #[serde(flatten)]
    pub risks: Risks,
    /// The time at risk of dropping requests that each fault kind causes without and with the upgrade.
    #[serde(rename = "quiet_day")]
    pub without_upgrade: Vec<NoUpgradeComparison>,
    /// Suggested next steps, one per line, such as changes that were tested on the failing run. May be empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub next: Vec<String>,
    /// The suggested next command as separate words, so that a report can wrap it to its own width.
    #[serde(skip)]
    pub(crate) next_command: Vec<String>,
    /// Why the search is incomplete, one line each. The verdict can also be undecided for the reasons in `caveats`.
    pub undecided: Vec<String>,
    /// Limits of the verdict: manifest contents that could not be simulated, and omitted settings that were guessed.
    #[serde(flatten)]
    pub caveats: Caveats,
    /// Problems that the cluster had before the upgrade.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub existing_problems: Vec<String>,
    /// The faults, invariants and seeds that the verdict covers.
    pub scope: Scope,
    /// The pass criteria that the upgrade plan was checked against, for each number of faults.
    pub objectives: Vec<PassCriteria>,
    /// The delays that add up to the worst-case outage after one node fails.
    pub outage: Vec<OutageDelay>,
    /// The worst-case outage after one node fails, in seconds: the sum of the delays in the `outage` field.
    pub outage_s: f64,
    /// The findings of the scenario's static checks, which do not affect the verdict.
    pub checks: Vec<StaticFinding>,
    /// `checks`, with the id of each rule.
    #[serde(skip)]
    pub(crate) notes: Vec<Note>,
    /// The stages of the proof, such as single faults and pairs of faults, in order.
    pub stages: Vec<ProofStage>,
    /// Whether the search ended after an initial sample of single faults, because that sample already made the upgrade
    /// fail. This happens only for large clusters. The lists of harm from faults may then be incomplete.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stopped_after_screening: bool,
    /// Whether the search first tried a sample of the single faults. The stored proof certificate records this.
    #[serde(skip)]
    pub(super) was_screened: bool,
    /// The smallest simulation run found that shows the upgrade plan to be unsafe.
    pub counterexample: Option<Counterexample>,
    /// The probability that an upgrade fails, if a rate of faults per hour was given.
    #[serde(rename = "weighed")]
    pub failure_probability: Option<FailureProbability>,
    /// One hash over the digests of all simulation runs of the search, as 32 hexadecimal digits.
    pub digest: String,
    /// If the search ran out of time, how often it had checked its time limit before that. The proof certificate
    /// records this, so that verification stops at the same check.
    #[serde(skip)]
    pub over_after: Option<u64>,
    /// How often the search has checked its time limit.
    #[serde(skip)]
    pub(crate) time_checks: u64,
    /// The name and totals of each batch of simulation runs, in order, for the proof certificate. The JSON output has
    /// only a summary of them.
    #[serde(rename = "shortcuts", serialize_with = "super::explore::shortcuts::serialize_checks")]
    #[cfg_attr(feature = "cli", schemars(with = "super::explore::shortcuts::ShortcutChecks"))]
    pub batches: Vec<(String, RunTotals)>,
    /// The flaws and residual risks of each batch that found some, for a proof certificate.
    #[serde(skip)]
    pub(crate) violations: BTreeMap<String, Violations>,
}

impl Proof {
    /// The longest API outage of the runs with this number of faults, in seconds. `None` if none was measured.
    pub(crate) fn api_gap_s(&self, faults: u32) -> Option<f64> {
        let gaps = self.violations.values().filter_map(|batch| batch.api_gaps.get(&faults));
        gaps.max().map(|nanos| Span::nanos(*nanos).as_secs_f64())
    }

    pub(crate) fn peaks(&self) -> Peaks {
        let mut peaks = Peaks::default();
        self.violations.values().for_each(|batch| peaks.add(&batch.peaks));
        peaks
    }

    /// Why the verdict is undecided: `limit` (incomplete search), `gap` (manifest contents that were not simulated) or
    /// `assumption` (a guessed setting), each with a description. Empty for other verdicts.
    pub fn open_questions(&self) -> impl Iterator<Item = (&'static str, String)> {
        let limits = self.undecided.iter().map(|why| (LIMIT, why.clone()));
        limits.chain(self.caveats.caveats_preventing_a_pass().filter(|_| self.verdict == Verdict::Undecided))
    }
}

/// The faults, invariants and seeds that a proof's verdict covers.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Scope {
    /// The maximum number of faults in one run.
    pub faults: u32,
    /// The names of the requested fault kinds.
    pub kinds: Vec<&'static str>,
    /// The requested fault kinds that have no target in this cluster, and so were not injected.
    pub without_target: Vec<&'static str>,
    /// The invariants that were checked. `None` means those in the scenario's pass criteria for each fault count.
    #[serde(rename = "laws")]
    pub invariants: Option<Vec<&'static str>>,
    /// The maximum number of seeds for each number of faults.
    pub seeds: u64,
    /// The highest acceptable fraction of failing runs.
    pub bound: f64,
    /// The confidence level of the statistical test that the fraction of failing runs is below `bound`.
    pub confidence: f64,
    /// The random seed shared by the runs that inject faults systematically rather than at random.
    pub enumerated_seed: u64,
    /// Whether the scenario's static checks, which need no simulation, were run.
    pub static_checks: bool,
    /// Whether every fault injection was simulated, rather than skipping those that are similar to another.
    pub every_placement: bool,
    /// Whether the search was asked to stop after the first batch of runs that shows the upgrade to be unsafe.
    pub fail_fast: bool,
}

impl Scope {
    /// Records which faults, invariants and seeds the options request. The caller must fill in `without_target`.
    pub(crate) fn new(options: &ProveOptions, search: SearchOptions) -> Scope {
        Scope {
            faults: options.faults,
            kinds: options.kinds.iter().map(|kind| kind.entry.name).collect_vec(),
            without_target: Vec::new(),
            invariants: options.invariants.clone(),
            seeds: options.seeds,
            bound: options.bound,
            confidence: options.confidence,
            enumerated_seed: ENUMERATED_SEED,
            static_checks: options.statics,
            every_placement: search.reach == InjectionCoverage::Every,
            fail_fast: search.fail_fast,
        }
    }
}

/// The time at risk of dropping requests that a combination of fault kinds causes without and with the upgrade.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct NoUpgradeComparison {
    /// The names of the injected fault kinds, joined by a plus sign.
    pub faults: String,
    /// The longest time at risk of dropping requests when the faults occur without an upgrade, in seconds.
    pub exposed_s: f64,
    /// Whether the cluster never recovers from the faults in some run, even without an upgrade.
    pub lasts: bool,
    /// The longest time at risk of dropping requests when the faults occur during the upgrade, in seconds.
    pub in_upgrade_s: f64,
}

impl NoUpgradeComparison {
    /// Compares each combination of fault kinds in `stages` with and without the upgrade. The combination to which the
    /// upgrade adds the most time at risk of dropping requests comes first.
    pub(super) fn per_combination(stages: &[ProofStage]) -> Vec<NoUpgradeComparison> {
        let mut kinds: VecMap<&String, FaultTimeAtRisk> = VecMap::new();
        for (faults, ordinary) in stages.iter().flat_map(|stage| &stage.tally.without_upgrade) {
            kinds.entry(faults).or_default().merge_keeping_worst(*ordinary);
        }
        let seconds = |nanos: u64| Span::nanos(nanos).as_secs_f64();
        let mut all = Vec::from_iter(kinds);
        all.dyn_sort_by_key(|(_, risk)| std::cmp::Reverse(risk.in_upgrade.saturating_sub(risk.exposed)));
        let comparison = |(faults, risk): (&String, FaultTimeAtRisk)| NoUpgradeComparison {
            faults: faults.clone(),
            exposed_s: seconds(risk.exposed),
            lasts: risk.lasts,
            in_upgrade_s: seconds(risk.in_upgrade),
        };
        all.into_iter().map(comparison).collect_vec()
    }
}

/// The pass criteria that the upgrade plan is checked against with a given number of faults.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct PassCriteria {
    /// The number of injected faults per run to which these pass criteria apply.
    pub faults: u32,
    /// Whether the scenario sets these pass criteria itself, rather than using the defaults.
    pub own: bool,
    /// The pass criteria for the upgrade, as human-readable text.
    pub says: Vec<String>,
}

/// How the runs of one stage of a proof were chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum SearchMethod {
    /// Runs were chosen systematically, from a defined set of fault injections.
    Enumerated,
    /// Runs were sampled at random, until a sequential test decided whether the failure rate is below the bound.
    Sampled,
}

impl SearchMethod {
    /// The name that reports use for this way of choosing simulation runs.
    pub const fn name(self) -> &'static str {
        match self {
            SearchMethod::Enumerated => "enumerated",
            SearchMethod::Sampled => "sampled",
        }
    }
}

/// One stage of a proof, such as all single faults, with its results.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ProofStage {
    /// The number of faults in each run.
    pub faults: u32,
    /// How the runs of this search stage were chosen.
    pub method: SearchMethod,
    /// The number of points in the upgrade at which a fault can be injected. `None` if fault times were random.
    pub moments: Option<u64>,
    /// The number of combinations of fault kind and target.
    #[serde(rename = "aimed")]
    pub kind_target_pairs: u64,
    /// The stride: faults were injected at one in this many of the possible injection times. 1 means at all of them.
    pub every: u64,
    /// The number of possible fault injections, including those that were skipped to save time.
    pub placements_before: Option<u64>,
    /// The fault injections that were skipped as equivalent to others. `None` if every injection was run to the end.
    #[serde(rename = "alike", skip_serializing_if = "Option::is_none")]
    pub skipped: Option<SkippedInjections>,
    /// In a search over pairs of faults, the number of choices for the first fault that were simulated.
    #[serde(rename = "firsts")]
    pub first_faults: Option<u64>,
    /// Whether this stage of the search finished.
    pub complete: bool,
    /// Whether the sequential test found the failure rate `below` or `above` the acceptable bound. `None` if neither.
    pub decision: Option<&'static str>,
    /// For randomly sampled runs, the confidence interval of the fraction that fail. It stays valid although sampling
    /// stops as soon as the result is clear.
    pub rate: Option<[f64; 2]>,
    /// Totals, such as run counts and lost requests, over the simulation runs of this search stage.
    #[serde(flatten)]
    pub tally: RunTotals,
}

impl ProofStage {
    /// Summarizes the runs that each injected one fault as a stage of a proof.
    pub(crate) fn singles(found: SingleFaultSearch) -> ProofStage {
        ProofStage {
            faults: 1,
            method: SearchMethod::Enumerated,
            moments: Some(found.instants),
            kind_target_pairs: found.kind_target_pairs,
            every: found.every,
            placements_before: Some(found.instants * found.kind_target_pairs),
            skipped: found.skipped,
            first_faults: None,
            complete: found.complete,
            decision: None,
            rate: None,
            tally: found.tally,
        }
    }

    /// Builds a search stage from runs that each had one randomly timed fault. Used only if some of these runs failed
    /// although all other runs with one fault passed.
    pub(super) fn randomly_timed(run_totals: RunTotals, kind_target_pairs: u64) -> ProofStage {
        let found = SamplingResult { faults: 1, tally: run_totals, decision: None };
        // The failure rate is dropped, so any confidence level will do.
        ProofStage { rate: None, ..ProofStage::sampled(found, kind_target_pairs, 0.5) }
    }

    /// The stage for the cases of a default `run`.
    pub(crate) fn cases(totals: &RunTotals) -> ProofStage {
        let found = SamplingResult { faults: 0, tally: totals.clone(), decision: None };
        // The cases are chosen and not sampled, so the failure rate is dropped and any confidence level will do.
        ProofStage {
            method: SearchMethod::Enumerated,
            complete: true,
            rate: None,
            ..ProofStage::sampled(found, 0, 0.5)
        }
    }

    /// The conditions of this seed of `scenario`. `None` if the stage does not choose them by the seed.
    pub(crate) fn stress(&self, seed: u64, scenario: &Scenario) -> Option<Stress> {
        match self.method {
            SearchMethod::Enumerated => (self.faults == 0).then(|| Cases::stress_of(scenario, seed)),
            SearchMethod::Sampled => self.rate.map(|_| sampled_stress(seed, scenario.open_stress())),
        }
    }

    pub(crate) const fn evidence(&self) -> Evidence {
        Evidence { violated: self.tally.refuted > 0, incomplete: !self.complete || self.tally.undecided > 0 }
    }

    /// Summarizes the runs that each injected two faults as a stage of a proof.
    pub(crate) fn pairs(found: FaultPairResults) -> ProofStage {
        ProofStage {
            faults: 2,
            method: SearchMethod::Enumerated,
            moments: Some(found.instants),
            kind_target_pairs: found.kind_target_pairs,
            every: 1,
            placements_before: Some(found.before()),
            skipped: None,
            first_faults: Some(found.first_faults),
            complete: found.complete || found.tally.refuted > 0,
            decision: None,
            rate: None,
            tally: found.tally,
        }
    }

    /// Builds the proof stage that summarizes runs on randomly sampled seeds.
    pub(crate) fn sampled(found: SamplingResult, aimed: u64, confidence: f64) -> ProofStage {
        let count = TrialCounts { failed: found.tally.refuted, runs: found.tally.runs };
        let Interval { low, high } = confidence_sequence(count, confidence);
        ProofStage {
            faults: found.faults,
            method: SearchMethod::Sampled,
            moments: None,
            kind_target_pairs: aimed,
            every: 1,
            placements_before: None,
            skipped: None,
            first_faults: None,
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

pub(super) fn format_count_with_noun(n: u32, thing: &str) -> String {
    match n {
        0 => format!("no {thing}"),
        1 => format!("1 {thing}"),
        n => format!("{n} {thing}s"),
    }
}

/// The value of [`Proof::samplers`] for this build.
pub(super) fn rng_output_fingerprint() -> String {
    crate::engine::fingerprint::fingerprint().iter().map(|byte| format!("{byte:02x}")).collect()
}
