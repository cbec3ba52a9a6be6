//! What a baseline stores about the findings of an upgrade without faults, and the same view of a current result.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::baseline::{AcceptedResult, plan_key};
use crate::base::{Collect, DynSort};
use crate::observe::laws;
use crate::prove::Proof;
use crate::prove::assess::risk::{HarmMetric, Risk, StoredRisk};
use crate::prove::report::format_count_with_noun;
use crate::scenario::Severity;
use crate::sim::caveats::Caveats;
use crate::sim::findings::Finding;
use crate::sim::outcome::Verdict;

/// An update leaves a stored figure alone unless it has changed by more than this fraction, so that the file's diff
/// shows changes and not noise. An estimate.
const NOISE: f64 = 0.25;

pub(super) const LIMIT_REACHED: &str = "a run reached a simulation limit (see [limits])";

/// The findings of one plan without faults. `run` and `prove` read and write the same entry.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(super) model: String,
    /// The number of runs that looked for findings.
    pub(super) runs: u64,
    pub(super) etcd_tolerance: Option<i64>,
    pub(super) findings: BTreeMap<String, Figures>,
    /// `None` in an entry that the library made from a proof alone.
    pub(super) input: Option<InputDigest>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Figures {
    pub(super) severity: Severity,
    /// The fraction of the runs that showed the finding.
    pub(super) share: f64,
    /// The finding's own time at risk: the mean over those runs or, for harm from faults, the worst.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) seconds: Option<f64>,
}

/// Tells which parts of a scenario have changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct InputDigest {
    /// The Kubernetes versions, such as `1.33.0 to 1.34.0`.
    pub(super) upgrade: String,
    /// A hash of the settings that belong to no workload.
    pub(super) cluster: String,
    /// A hash of each workload's settings, by its name in the scenario.
    pub(super) workloads: BTreeMap<String, String>,
}

/// Figures over a fixed set of runs. Those of a finding belong to one run, and vary too much to be compared.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    pub(super) input: Option<InputDigest>,
    /// The mean time at risk of each finding, in seconds, by id.
    pub(super) seconds: BTreeMap<String, f64>,
    /// The median of the whole cluster's time at risk, in seconds.
    pub(super) exposed_s: Option<f64>,
    pub(super) etcd_tolerance: Option<i64>,
    pub(super) reached_limit: bool,
}

/// A finding, flaw or residual risk that is not accepted.
#[derive(Debug)]
pub(super) struct Problem {
    pub(super) figures: Figures,
    pub(super) summary: String,
    pub(super) workload: Option<String>,
    /// The number of runs that showed it, and of those that could have. `None` if chance has no part in finding it.
    pub(super) hits: Option<(u64, u64)>,
}

/// A result of `run` or `prove`, reduced to what a gate compares.
#[derive(Debug)]
pub(crate) struct Observation {
    /// The key of the plan's entries in a baseline.
    pub(super) key: String,
    pub(super) verdict: Verdict,
    pub(super) snapshot: Snapshot,
    pub(super) findings: BTreeMap<String, Problem>,
    /// The ids of the accepted findings.
    pub(super) accepted: Vec<String>,
    pub(super) exposed_s: Option<f64>,
    /// Whether the upgrade stops for a reason that the search cannot remove, so that the rest of it is not simulated.
    pub(super) stops_early: bool,
    /// Whether only some of the objective's invariants were checked.
    pub(super) is_partial: bool,
    pub(super) faults: Option<FaultObservation>,
    /// What could hide a finding.
    pub(super) undecided: Vec<String>,
    pub(super) notes: Vec<String>,
}

/// What only `prove` observes.
#[derive(Debug)]
pub(super) struct FaultObservation {
    pub(super) result: AcceptedResult,
    pub(super) flaws: Vec<StoredRisk>,
    pub(super) residual_risks: Vec<StoredRisk>,
    /// The flaws and residual risks, by id.
    pub(super) risks: BTreeMap<String, Problem>,
    /// Whether every requested number of faults was injected.
    pub(super) is_complete: bool,
}

impl Snapshot {
    /// Takes over the figures of `old` that differ from these only by noise.
    pub(super) fn keep_figures_of(&mut self, old: &Snapshot) {
        let is_close = |old: f64, new: f64| (new - old).abs() <= old * NOISE;
        if is_close(old.runs as f64, self.runs as f64) {
            self.runs = old.runs;
        }
        for (new, old) in self.findings.iter_mut().filter_map(|(id, new)| Some((new, old.findings.get(id)?))) {
            if is_close(old.share, new.share) {
                new.share = old.share;
            }
            if old.seconds.zip(new.seconds).is_some_and(|(old, new)| is_close(old, new)) {
                new.seconds = old.seconds;
            }
        }
    }
}

impl Observation {
    fn new(key: String, verdict: Verdict, findings: &[Finding], caveats: &Caveats, survey: Survey) -> Observation {
        // A warning counts as accepted, although the user has not accepted it.
        let is_open = |it: &&Finding| !it.accepted || it.severity == Severity::Warning && it.is_tolerated;
        let open = findings.iter().filter(is_open);
        // Findings are sorted worst first, and the last entry with an id stays.
        let problems = open.clone().rev().map(|it| (it.id.clone(), Problem::of_finding(it, &survey))).collect_map();
        let figures = problems.iter().map(|(id, problem)| (id.clone(), problem.figures)).collect_map();
        let mut undecided = caveats.caveats_preventing_a_pass().map(|(_, line)| line).collect_vec();
        undecided.extend(survey.reached_limit.then(|| LIMIT_REACHED.to_owned()));
        if caveats.strict && verdict == Verdict::Refuted && !caveats.assumptions.is_empty() {
            undecided.push("--strict cannot test the assumptions of a refuted plan; accept its findings".to_owned());
        }
        let Survey { input, etcd_tolerance, exposed_s, .. } = survey;
        let model = crate::sim::MODEL_VERSION.to_owned();
        Observation {
            key,
            verdict,
            snapshot: Snapshot { model, runs: 1, etcd_tolerance, findings: figures, input },
            findings: problems,
            accepted: findings.iter().filter(|it| !is_open(it)).map(|it| it.id.clone()).collect_vec(),
            exposed_s,
            stops_early: open.clone().any(|it| it.invariant == laws::COMPLETION && it.workload.is_none()),
            is_partial: false,
            faults: None,
            undecided,
            notes: Vec::new(),
        }
    }

    #[cfg(feature = "cli")]
    pub(crate) fn of_run(outcome: &crate::sim::Outcome, mut survey: Survey) -> Observation {
        survey.reached_limit |= super::survey::reached_limit(outcome);
        let key = plan_key(&outcome.scenario.name, &outcome.strategy);
        let mut observation = Observation::new(key, outcome.verdict, &outcome.findings, &outcome.caveats, survey);
        observation.snapshot.runs = outcome.runs;
        observation
    }

    pub(crate) fn of_proof(proof: &Proof, survey: Survey) -> Observation {
        let key = plan_key(&proof.scenario.name, &proof.strategy);
        let mut it = Observation::new(key, proof.verdict, &proof.findings, &proof.caveats, survey);
        let tallies = |has_faults: bool| {
            proof.stages.iter().filter(move |stage| (stage.faults > 0) == has_faults).map(|stage| &stage.tally)
        };
        let searched = proof.findings.iter().map(|finding| finding.runs).find(|runs| *runs > 0);
        let passed = tallies(false).all(|tally| tally.refuted == 0).then(|| tallies(false).map(|it| it.runs).sum());
        it.snapshot.runs = searched.or(passed).unwrap_or(1);
        it.snapshot.etcd_tolerance = it.snapshot.etcd_tolerance.or(tallies(false).filter_map(|it| it.margin_min).min());
        it.is_partial = proof.scope.laws.is_some();
        let result = AcceptedResult::of(proof);
        it.exposed_s = it.exposed_s.or(passed.is_none().then_some(result.exposed_s));
        it.undecided.extend(proof.undecided.iter().cloned());
        let is_cut_short = result.unfinished || proof.stages.iter().any(|stage| stage.evidence().incomplete);
        let stopped_at_first_flaw = proof.scope.fail_fast && !proof.risks.flaws.is_empty();
        if proof.verdict == Verdict::Refuted && (is_cut_short || stopped_at_first_flaw) {
            it.undecided.push("the search was cut short by --fail-fast, a time budget or a limit".to_owned());
        }
        let untested = proof.levels.iter().find(|level| level.faults <= proof.scope.faults && level.verdict.is_none());
        it.notes.extend(untested.filter(|_| proof.verdict == Verdict::Refuted).map(|level| {
            let faults = format_count_with_noun(level.faults, "fault");
            let help = if level.faults == 1 { "; to test them, fix or accept the findings" } else { "" };
            format!("runs with {faults} were not tested, because fewer faults refute the plan{help}")
        }));
        let runs = tallies(true).map(|tally| tally.runs).sum();
        // A flaw within the risk budget is neither a problem nor stored as known, so it is new once it is over budget.
        let counts = !proof.risks.are_accepted();
        let open_flaws = if counts { &proof.risks.flaws[..] } else { &[] };
        it.accepted.extend(proof.risks.flaws.iter().filter(|_| !counts).map(|flaw| flaw.id.clone()));
        let flaws = open_flaws.iter().map(|risk| (risk, true));
        let risks = flaws.chain(proof.risks.residual_risks.iter().map(|risk| (risk, counts && proof.caveats.strict)));
        let risks = risks.map(|(risk, refutes)| (risk.id.clone(), Problem::of_risk(risk, refutes, runs))).collect_map();
        let [flaws, residual_risks] = [open_flaws, &proof.risks.residual_risks].map(|risks| {
            let mut stored = StoredRisk::from_risks(risks);
            stored.dyn_sort_by(|one, other| one.id.cmp(&other.id));
            stored
        });
        it.faults = Some(FaultObservation { result, flaws, residual_risks, risks, is_complete: untested.is_none() });
        it
    }
}

impl Problem {
    fn of_finding(finding: &Finding, survey: &Survey) -> Problem {
        let hits = finding.runs_affected.map(|affected| (affected, finding.runs.max(1)));
        let share = hits.map_or(1.0, |(affected, runs)| affected as f64 / runs as f64);
        let seconds = survey.seconds.get(&finding.id).copied().filter(|seconds| *seconds > 0.0).map(rounded);
        Problem {
            figures: Figures { severity: finding.severity, share: rounded(share), seconds },
            summary: finding.problem.clone(),
            workload: finding.workload.clone(),
            hits: hits.filter(|_| !finding.is_preflight()),
        }
    }

    /// Harm that does not refute the plan is a warning. `runs` is the number of runs with faults.
    fn of_risk(risk: &Risk, refutes: bool, runs: u64) -> Problem {
        let severity = match (risk.worst.measure, risk.worst.invariant.as_str()) {
            _ if !refutes => Severity::Warning,
            (HarmMetric::TimeAtRisk, _) => Severity::Errors,
            (HarmMetric::TotalOutage, _)
            | (HarmMetric::Invariant, laws::ETCD_QUORUM | laws::APP_QUORUM | laws::API_PATH | laws::AVAILABILITY) => {
                Severity::Outage
            }
            (HarmMetric::Invariant, laws::COMPLETION) => Severity::Blocks,
            (HarmMetric::Invariant, laws::NO_LOSS | laws::NO_EXPOSURE) => Severity::Errors,
            (HarmMetric::Invariant, _) => Severity::Violation,
        };
        Problem {
            figures: Figures { severity, share: 1.0, seconds: Some(risk.worst.harm_s) },
            summary: risk.title.clone(),
            workload: risk.worst.workload.clone(),
            hits: risk.needs_sampling.then(|| (risk.by_fault.iter().map(|fault| fault.runs).sum(), runs)),
        }
    }
}

/// Rounds to three decimals, which a baseline file stores exactly.
fn rounded(value: f64) -> f64 {
    (value * 1e3).round() / 1e3
}
