//! Tests a lab itself: its starting files must fail, and its reference solution and its hints must pass.

use std::path::Path;
use std::sync::atomic::AtomicBool;

use super::answers::reference_answers_file;
use super::definition::{LAB_ANSWERS_FILE, LabDefinition, StartingFileEdit};
use super::grade::{LabGrade, LabGrader, LabGradingError};
use super::submission::LabSubmission;
use super::{Lab, limits};
use crate::base::Collect;
use crate::prove::SearchFailure;

#[derive(Clone, Debug)]
pub(crate) struct LabWithDefects {
    pub(crate) lab: LabDefinition,
    /// What is wrong with the lab. Empty if it passed all tests.
    pub(crate) defects: Vec<String>,
}

impl LabWithDefects {
    /// Converts labs of the older [`Lab`] type, and records a defect for each whose reference solution failed. Each
    /// input is `((lab number, lab), whether its reference solution passed)`.
    pub(crate) fn from_legacy(labs_and_passed: &[((usize, &Lab), bool)]) -> Vec<LabWithDefects> {
        let convert = |((number, lab), passes): &((usize, &Lab), bool)| LabWithDefects {
            lab: lab.to_numbered_definition(*number),
            defects: (!passes).then(|| "the reference solution does not pass".to_owned()).into_iter().collect_vec(),
        };
        labs_and_passed.iter().map(convert).collect_vec()
    }
}

/// Returns the errors that keep the lab's starting files from being simulated, formatted for a terminal. `folder` is
/// the lab's folder in messages.
pub(crate) fn starting_file_errors(lab: &LabDefinition, folder: &Path) -> Option<String> {
    let dir = folder.join(super::LAB_STARTER_FILES_FOLDER);
    LabSubmission { dir, ..LabSubmission::from_starting_files(lab) }.load_scenario(lab).err()
}

/// Describes each defect of the lab. Setting `stop` interrupts the tests.
///
/// # Errors
/// Fails if a simulation run could not be completed.
pub(crate) fn find_lab_defects(lab: &LabDefinition, stop: &AtomicBool) -> Result<Vec<String>, SearchFailure> {
    let mut grader = LabGrader::new_explaining_failures(stop);
    let mut grade = |work: &LabSubmission| match grader.grade(lab, work) {
        Ok(grade) => Ok(Ok(grade)),
        Err(LabGradingError::Invalid(errors)) => Ok(Err(errors)),
        Err(LabGradingError::Simulation(failed)) => Err(failed),
    };
    let mut answered = LabSubmission::from_starting_files(lab);
    answered.files.insert(LAB_ANSWERS_FILE.to_owned(), reference_answers_file(&lab.questions));
    let mut defects = Vec::new();
    if !lab.editable.is_empty() {
        defects.extend(starting_files_defect(lab, grade(&answered)?));
    }
    let mut solved = answered.clone();
    solved.files.extend(lab.solution_files.clone());
    let failure = why_submission_fails(grade(&solved)?);
    defects.extend(failure.map(|why| format!("the reference solution does not pass: {why}")));
    let solution = solved.load_scenario(lab);
    for limit in solution.iter().flat_map(|loaded| limits::inapplicable_limits(&lab.limits, &loaded.scenario)) {
        defects.push(format!(
            "the limit on `{}` has no effect: `rollproof check --resolved` shows no such key with a value of this type",
            limit.key
        ));
    }
    for (hint, number) in lab.hints.iter().zip(1..).filter(|(hint, _)| !hint.edits.is_empty()) {
        let mut hinted = answered.clone();
        hint.edits.iter().for_each(|edit| apply_edit(edit, &mut hinted));
        let failure = why_submission_fails(grade(&hinted)?);
        defects.extend(failure.map(|why| format!("following hint {number} does not pass: {why}")));
    }
    Ok(defects)
}

/// Says what is wrong with a lab's starting files, such as being invalid or already passing, if anything is.
fn starting_files_defect(lab: &LabDefinition, graded: Result<LabGrade, String>) -> Option<String> {
    let violated = match graded {
        Err(errors) => return Some(format!("the starting files are invalid: {errors}")),
        Ok(LabGrade::Passed) => return Some("the starting files already pass".to_owned()),
        Ok(LabGrade::GoalMissed(shortfall)) => shortfall.counterexample.map(|found| found.law),
        Ok(LabGrade::LockedItemsChanged(_) | LabGrade::Unanswered(_)) => None,
    };
    let expected = lab.violated_invariant.as_ref().filter(|expected| violated.as_ref() != Some(*expected))?;
    let violated = violated.as_deref().unwrap_or("nothing");
    Some(format!("the starting files should violate {expected}, but violate {violated}"))
}

/// Says why a submission does not pass, given its grade or the errors in its files.
fn why_submission_fails(graded: Result<LabGrade, String>) -> Option<String> {
    match graded {
        Ok(LabGrade::Passed) => None,
        Ok(LabGrade::LockedItemsChanged(keys)) => Some(format!("it changes locked keys: {}", keys.join(", "))),
        Ok(LabGrade::Unanswered(_)) => Some("an answer is incorrect".to_owned()),
        Ok(LabGrade::GoalMissed(shortfall)) => Some(shortfall.reason),
        Err(errors) => Some(errors),
    }
}

fn apply_edit(edit: &StartingFileEdit, work: &mut LabSubmission) {
    let text = work.files.entry(edit.file.clone()).or_default();
    match &edit.old_text {
        Some(old) => *text = text.replacen(old.as_str(), &edit.new_text, 1),
        None => text.push_str(&edit.new_text),
    }
}
