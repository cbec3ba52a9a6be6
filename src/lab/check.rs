//! The check: what must not change, the answers, and a proof of small scope of the student's plan.

use std::sync::atomic::AtomicBool;

use super::answers::is_answered;
use super::{Lab, Question, demands, fixed};
use crate::prove::batch::caught;
use crate::prove::counterexample::Counterexample;
use crate::prove::{self, Ask, Failed, NoJournal, Proof, Work};
use crate::scenario::{self, Scenario};
use crate::sim::outcome::Verdict;
use crate::sim::{self, Watch};

/// Most seeds of a check, whose answer is an exercise's, not a gate's.
const SEEDS: u64 = 200;
/// The rate of failure that a check excludes: a hook that is nearly long enough loses requests on one seed of a hundred.
const BOUND: f64 = 0.015;

/// What a check found.
#[derive(Debug)]
pub enum Checked {
    /// The goal is met.
    Passed,
    /// Keys were changed that the lab needs as they were.
    Changed(Vec<String>),
    /// These questions have no answer yet, or a wrong one.
    Unanswered(Vec<&'static Question>),
    /// The proof fails, for this reason, with the run that shows it; or the plan does not do what the lab asks for.
    Fails(String, Option<Box<Counterexample>>),
}

/// Checks a student's plan, as text and as read from it, and the text of the answers.
///
/// # Errors
/// If a run of the proof could not be done, as for [`prove::prove`].
pub fn check(lab: &Lab, (text, plan): (&str, &Scenario), answers: &str, stop: &AtomicBool) -> Result<Checked, Failed> {
    let changed = fixed::changed(lab.start, text, lab.open);
    if !changed.is_empty() {
        return Ok(Checked::Changed(changed));
    }
    if !lab.questions.is_empty() {
        let wrong: Vec<&Question> = lab.questions.iter().filter(|one| !is_answered(one, answers)).collect();
        return Ok(if wrong.is_empty() { Checked::Passed } else { Checked::Unanswered(wrong) });
    }
    let proof = proof(plan, stop)?;
    Ok(match proof.verdict {
        Verdict::Holds => missing(lab, plan, stop)?.map_or(Checked::Passed, |missing| Checked::Fails(missing, None)),
        Verdict::Refuted | Verdict::Undecided => Checked::Fails(proof.finding, proof.counterexample.map(Box::new)),
    })
}

/// The proof that a check runs: no fault but the plan's own, few seeds.
///
/// # Errors
/// As [`check`].
pub fn proof(plan: &Scenario, stop: &AtomicBool) -> Result<Proof, Failed> {
    let (kinds, laws) = (Vec::new(), None);
    let ask = Ask {
        faults: 0,
        kinds,
        laws,
        seeds: SEEDS,
        bound: BOUND,
        confidence: 0.9,
        statics: false,
        faults_per_hour: None,
    };
    let mut work = Work { jobs: 0, progress: &|_, _, _| {}, stop, over: &|| false, journal: &mut NoJournal };
    prove::prove(plan, &ask, &mut work)
}

/// What the plan should have done and has not, by its first run.
fn missing(lab: &Lab, plan: &Scenario, stop: &AtomicBool) -> Result<Option<String>, Failed> {
    let seed = 1;
    let watch = Watch { trace: true, progress: None, stop: Some(stop) };
    let finished = caught(seed, Vec::new, || sim::run(plan, seed, watch))?;
    Ok(demands::missing(lab, &own(lab.start), plan, &finished))
}

/// Checks the lab's own answer as if it were a student's.
///
/// # Errors
/// As [`check`].
pub fn own_answer(lab: &Lab, stop: &AtomicBool) -> Result<Checked, Failed> {
    check(lab, (lab.solution, &own(lab.solution)), &lab.answered(), stop)
}

/// One of the lab's own plans.
fn own(text: &str) -> Scenario {
    scenario::parse("plan.toml", text, &[], None).expect("a built-in lab scenario is invalid")
}
