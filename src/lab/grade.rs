//! Grades a student's lab solution. Checks, in order: forbidden edits, answers to questions, limits on settings, a
//! short `prove` search, and the lab's own conditions.

use std::path::PathBuf;
use std::sync::atomic::AtomicBool;

use super::answers::is_answered_correctly;
use super::definition::{LAB_ANSWERS_FILE, LabDefinition, LabQuestion};
use super::fields::parse_toml;
use super::submission::{LabSubmission, ScenarioWithWarnings};
use super::{checks, limits, requirements};
use crate::base::{Collect, VecMap};
use crate::prove::batch::catch_run_failure;
use crate::prove::counterexample::Counterexample;
use crate::prove::{ExecOptions, NoJournal, Proof, ProveOptions, SearchFailure, search};
use crate::scenario::Scenario;
use crate::sim::findings::Finding;
use crate::sim::outcome::Verdict;
use crate::sim::{self, RunOptions};

/// The maximum number of random seeds that are simulated to grade a lab. An exercise needs less confidence than a CI
/// gate.
const MAX_LAB_GRADING_SEEDS: u64 = 200;
/// The failure rate that a lab check rules out. A preStop hook that is slightly too short loses requests on about one
/// seed in a hundred.
const LAB_MAX_FAILURE_RATE: f64 = 0.015;
/// The confidence level at which grading a lab must show the failure rate to be below `LAB_MAX_FAILURE_RATE`.
const GRADING_CONFIDENCE_LEVEL: f64 = 0.9;
/// The random seed of the one traced simulation run that is inspected to check a student's lab solution.
pub(super) const LAB_GRADING_RUN_SEED: u64 = 1;

#[derive(Clone, Debug)]
pub(crate) enum LabGrade {
    Passed,
    /// The student changed these keys or files, which the lab does not allow editing.
    LockedItemsChanged(Vec<String>),
    Unanswered(Vec<LabQuestion>),
    GoalMissed(MissedLabGoal),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct MissedLabGoal {
    pub(crate) reason: String,
    pub(crate) counterexample: Option<Box<Counterexample>>,
    /// The runbook line that is to blame, as `FILE:LINE: COMMAND`.
    pub(crate) runbook_command: Option<String>,
    /// The warnings from importing the student's Kubernetes manifests, formatted for a terminal.
    pub(crate) warnings: Vec<String>,
}

impl From<String> for MissedLabGoal {
    fn from(why: String) -> MissedLabGoal {
        MissedLabGoal { reason: why, ..MissedLabGoal::default() }
    }
}

impl LabGrade {
    pub(crate) const fn passed(&self) -> bool {
        matches!(self, LabGrade::Passed)
    }
}

#[derive(Debug)]
pub(crate) enum LabGradingError {
    /// A file is invalid. Holds the errors, formatted for a terminal.
    Invalid(String),
    Simulation(SearchFailure),
}

/// Grades submissions, and simulates each distinct scenario of a lab only once.
pub(crate) struct LabGrader<'a> {
    cancel_flag: &'a AtomicBool,
    /// Whether to find out why a submission's simulated upgrade fails. It does not affect which submissions pass.
    explains_failures: bool,
    /// Caches grading results, so that identical solutions are simulated once. The key is the lab's `name`, `folder`
    /// and `is_first_edition`, and the hash of the student's scenario.
    cached_results: VecMap<(String, Option<PathBuf>, bool, String), Option<MissedLabGoal>>,
}

impl<'a> LabGrader<'a> {
    /// A grader that explains each failure with a counterexample. Setting `stop` interrupts it.
    pub(crate) const fn new_explaining_failures(stop: &'a AtomicBool) -> LabGrader<'a> {
        LabGrader { cancel_flag: stop, explains_failures: true, cached_results: VecMap::new() }
    }

    /// Creates a grader that saves time by not explaining failures, for callers that only need pass or fail.
    pub(crate) const fn new_pass_fail_only(stop: &'a AtomicBool) -> LabGrader<'a> {
        LabGrader { cancel_flag: stop, explains_failures: false, cached_results: VecMap::new() }
    }

    pub(crate) fn grade(
        &mut self,
        lab: &LabDefinition,
        submission: &LabSubmission,
    ) -> Result<LabGrade, LabGradingError> {
        let changed = submission.forbidden_changes(lab).map_err(LabGradingError::Invalid)?;
        if !changed.is_empty() {
            return Ok(LabGrade::LockedItemsChanged(changed));
        }
        let wrong = wrong_answers(lab, submission).map_err(LabGradingError::Invalid)?;
        if !wrong.is_empty() {
            return Ok(LabGrade::Unanswered(wrong));
        }
        if lab.editable.is_empty() {
            return Ok(LabGrade::Passed);
        }
        let ScenarioWithWarnings { scenario, warnings } =
            submission.load_scenario(lab).map_err(LabGradingError::Invalid)?;
        if let Some(shortfall) = self.why_goal_is_missed(lab, &scenario).map_err(LabGradingError::Simulation)? {
            return Ok(LabGrade::GoalMissed(MissedLabGoal { warnings, ..shortfall }));
        }
        let unmet = checks::check_files(lab, submission).map_err(LabGradingError::Invalid)?;
        Ok(unmet.map_or(LabGrade::Passed, |why| LabGrade::GoalMissed(why.into())))
    }

    /// Simulates a student's scenario, and returns why it misses the lab's goal, or `None` if it meets the goal. The
    /// caller must already have rejected forbidden edits.
    pub(super) fn why_goal_is_missed(
        &mut self,
        lab: &LabDefinition,
        scenario: &Scenario,
    ) -> Result<Option<MissedLabGoal>, SearchFailure> {
        let key = (lab.name.clone(), lab.folder.clone(), lab.is_first_edition, scenario.hash.clone());
        if let Some(known) = self.cached_results.get(&key) {
            return Ok(known.clone());
        }
        let shortfall = match self.check_goal(lab, scenario) {
            // If the cluster never becomes healthy, tell the student which keys the lab lets them edit. The usual
            // advice may name keys that they must not change.
            Err(SearchFailure::Broken { why, never_healthy: true, .. }) => {
                Some(format!("{why}. Choose another value for {}.", lab.editable_names().join(" or ")).into())
            }
            other => other?,
        };
        self.cached_results.insert(key, shortfall.clone());
        Ok(shortfall)
    }

    fn check_goal(&self, lab: &LabDefinition, scenario: &Scenario) -> Result<Option<MissedLabGoal>, SearchFailure> {
        if let Some(message) = limits::first_exceeded(&lab.limits, scenario) {
            return Ok(Some(message.into()));
        }
        let proof = grade(scenario, self.explains_failures, self.cancel_flag)?;
        if proof.verdict != Verdict::Holds {
            return Ok(Some(missed_goal(proof)));
        }
        let run_options = RunOptions { trace: true, progress: None, stop: Some(self.cancel_flag) };
        let run = catch_run_failure(LAB_GRADING_RUN_SEED, Vec::new, || {
            sim::run(scenario, LAB_GRADING_RUN_SEED, run_options)
        })?;
        let start = LabSubmission::from_starting_files(lab).load_scenario(lab).ok().map(|loaded| loaded.scenario);
        let unmet = requirements::first_unmet_requirement(lab, start.as_ref().unwrap_or(scenario), scenario, &run)
            .or_else(|| checks::check_events(lab, &run));
        Ok(unmet.map(MissedLabGoal::from))
    }
}

/// Returns the questions that lack a correct answer, or the syntax errors of the answers file.
fn wrong_answers(lab: &LabDefinition, submission: &LabSubmission) -> Result<Vec<LabQuestion>, String> {
    let answers = parse_toml(&submission.file_path(LAB_ANSWERS_FILE), submission.file_text(LAB_ANSWERS_FILE))?;
    Ok(lab.questions.iter().filter(|question| !is_answered_correctly(question, &answers)).cloned().collect_vec())
}

fn missed_goal(proof: Proof) -> MissedLabGoal {
    let blamed =
        |finding: &Finding| finding.runbook.as_ref().map(|line| format!("{}: {}", line.location, line.command));
    MissedLabGoal {
        // Use the failing run's own message if there is one. The proof's summary would leave out the faults that the
        // lab's scenario schedules.
        reason: proof.counterexample.as_ref().map_or(proof.finding, |found| found.plans_own.message.clone()),
        runbook_command: proof.findings.iter().find_map(blamed),
        counterexample: proof.counterexample.map(Box::new),
        warnings: Vec::new(),
    }
}

/// Grades a lab's scenario by simulating it on up to 200 seeds, with no faults except those in the scenario.
///
/// # Errors
/// Fails if a simulation run could not be completed, as for [`search::prove`].
pub fn grade_by_simulation(scenario: &Scenario, stop: &AtomicBool) -> Result<Proof, SearchFailure> {
    grade(scenario, true, stop)
}

fn grade(scenario: &Scenario, explain: bool, stop: &AtomicBool) -> Result<Proof, SearchFailure> {
    let options = ProveOptions {
        faults: 0,
        kinds: Vec::new(),
        laws: None,
        seeds: MAX_LAB_GRADING_SEEDS,
        bound: LAB_MAX_FAILURE_RATE,
        confidence: GRADING_CONFIDENCE_LEVEL,
        statics: false,
        faults_per_hour: None,
    };
    let journal = &mut NoJournal;
    let exec = &mut ExecOptions { jobs: 0, progress: &|_, _, _| {}, stop, over: &|| false, journal };
    search::grade(scenario, &options, explain, exec)
}
