//! Grades a student's work: verifies that locked keys are unchanged, then checks the answers or runs a small proof.

use std::sync::atomic::AtomicBool;

use super::answers::is_answered_correctly;
use super::{Lab, Question, locked_keys, requirements};
use crate::prove::batch::catch_failure;
use crate::prove::counterexample::Counterexample;
use crate::prove::{self, Ask, Failed, NoJournal, Proof, Work};
use crate::scenario::{self, Scenario};
use crate::sim::outcome::Verdict;
use crate::sim::{self, Watch};

/// Maximum number of seeds for a lab check. An exercise needs less confidence than a CI gate.
const MAX_SEEDS: u64 = 200;
/// The failure rate that a lab check rules out. A preStop hook that is slightly too short loses requests on about one
/// seed in a hundred.
const FAILURE_RATE_BOUND: f64 = 0.015;

/// The result of checking a student's lab.
#[derive(Debug)]
pub enum Checked {
    /// The student's work meets the lab's goal.
    Passed,
    /// The student changed these locked keys.
    Changed(Vec<String>),
    /// These questions are unanswered or answered incorrectly.
    Unanswered(Vec<&'static Question>),
    /// The scenario fails the proof or another requirement of the lab. Holds the reason and any counterexample.
    Fails(String, Option<Box<Counterexample>>),
}

/// Checks a student's scenario, given as both text and parsed form, and the text of the answers file.
///
/// # Errors
/// Fails if a simulation run could not be completed, as for [`prove::prove`].
pub fn check(lab: &Lab, (text, plan): (&str, &Scenario), answers: &str, stop: &AtomicBool) -> Result<Checked, Failed> {
    let changed = locked_keys::changed(lab.start, text, lab.open);
    if !changed.is_empty() {
        return Ok(Checked::Changed(changed));
    }
    if !lab.questions.is_empty() {
        let wrong: Vec<&Question> = lab.questions.iter().filter(|one| !is_answered_correctly(one, answers)).collect();
        return Ok(if wrong.is_empty() { Checked::Passed } else { Checked::Unanswered(wrong) });
    }
    let proof = proof(plan, stop)?;
    Ok(match proof.verdict {
        Verdict::Holds => {
            first_unmet_requirement(lab, plan, stop)?.map_or(Checked::Passed, |missing| Checked::Fails(missing, None))
        }
        Verdict::Refuted | Verdict::Undecided => Checked::Fails(proof.finding, proof.counterexample.map(Box::new)),
    })
}

/// Runs the proof used to check a lab: a few seeds, with no faults except those in the scenario.
///
/// # Errors
/// The same as for [`check`].
pub fn proof(plan: &Scenario, stop: &AtomicBool) -> Result<Proof, Failed> {
    let (kinds, laws) = (Vec::new(), None);
    let ask = Ask {
        faults: 0,
        kinds,
        laws,
        seeds: MAX_SEEDS,
        bound: FAILURE_RATE_BOUND,
        confidence: 0.9,
        statics: false,
        faults_per_hour: None,
    };
    let mut work = Work { jobs: 0, progress: &|_, _, _| {}, stop, over: &|| false, journal: &mut NoJournal };
    prove::prove(plan, &ask, &mut work)
}

/// Runs seed 1 and returns the first of the lab's additional requirements that the scenario does not meet.
fn first_unmet_requirement(lab: &Lab, plan: &Scenario, stop: &AtomicBool) -> Result<Option<String>, Failed> {
    let seed = 1;
    let watch = Watch { trace: true, progress: None, stop: Some(stop) };
    let finished = catch_failure(seed, Vec::new, || sim::run(plan, seed, watch))?;
    Ok(requirements::first_unmet(lab, &builtin_scenario(lab.start), plan, &finished))
}

/// Checks the lab's reference solution as if a student had submitted it.
///
/// # Errors
/// The same as for [`check`].
pub fn own_answer(lab: &Lab, stop: &AtomicBool) -> Result<Checked, Failed> {
    check(lab, (lab.solution, &builtin_scenario(lab.solution)), &lab.answered(), stop)
}

/// Parses one of the lab's built-in scenarios, which must be valid.
fn builtin_scenario(text: &str) -> Scenario {
    scenario::parse("plan.toml", text, &[], None).expect("a built-in lab scenario is invalid")
}
