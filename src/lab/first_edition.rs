//! Grades the labs of rollproof 0.2 and earlier, by converting their [`Lab`] type into the current [`LabDefinition`].

use std::sync::atomic::AtomicBool;

use super::answers::{blank_answers_file, is_answered_correctly, reference_answers_file};
use super::definition::{
    self, FileSet, LAB_SCENARIO_FILE_NAME, LabCheckCondition, LabDefinition, LabHint, SolutionCheck,
    StudentEditableKeys,
};
use super::events::{CONTROL_PLANE_UPGRADE, ETCD_SNAPSHOT, EVICTION};
use super::fields::parse_toml;
use super::grade::{LabGrade, LabGrader};
use super::submission::LabSubmission;
use super::verdict::{MissedLabGoal, grade_by_simulation};
use super::{Lab, Question, builtin, exercises};
use crate::base::Collect;
use crate::config::{InputLocation, Table};
use crate::prove::SearchFailure;
use crate::prove::counterexample::Counterexample;
use crate::scenario::{self, Scenario};

/// The result of checking a student's lab.
#[derive(Debug)]
pub enum LabCheck {
    /// The student's work meets the lab's goal.
    Passed,
    /// The student changed these scenario keys, which the lab does not allow editing.
    Changed(Vec<String>),
    /// These questions are unanswered or answered incorrectly.
    Unanswered(Vec<&'static Question>),
    /// The simulated upgrade fails, or another lab requirement is unmet. Holds the reason and any counterexample.
    Fails(String, Option<Box<Counterexample>>),
}

impl Lab {
    /// Returns the blank answers file for the student, or `None` if the lab has no questions.
    pub fn answers(&self) -> Option<String> {
        (!self.questions.is_empty()).then(|| blank_answers_file(&self.to_definition().questions))
    }

    /// Returns an answers file with the correct answers. Empty if the lab has no questions.
    pub fn answered(&self) -> String {
        reference_answers_file(&self.to_definition().questions)
    }

    /// Converts this lab to a [`LabDefinition`], with `number` as its position among the built-in labs.
    pub(crate) fn to_numbered_definition(&self, number: usize) -> LabDefinition {
        LabDefinition { number: Some(number), ..self.to_definition() }
    }

    /// Converts this lab to a [`LabDefinition`]. The limits on settings, the alternative answers and the next lab are
    /// copied from the current built-in lab with the same name.
    fn to_definition(&self) -> LabDefinition {
        let current = builtin::find_lab_by_name(self.slug).cloned().unwrap_or_default();
        let current = builtin::with_earlier_questions(&current).unwrap_or(current);
        let scenario = |text: &str| FileSet::from([(LAB_SCENARIO_FILE_NAME.to_owned(), text.to_owned())]);
        let open = StudentEditableKeys::Keys(self.open.iter().map(|key| (*key).to_owned()).collect_vec());
        let editable = (!self.open.is_empty()).then(|| (LAB_SCENARIO_FILE_NAME.to_owned(), open));
        let with_synonyms = |question: &Question| {
            let mut converted = question.to_lab_definition_question();
            let same = current.questions.iter().filter(|other| other.key == question.key);
            let same = same.filter(|other| other.accepted_answers.iter().any(|answer| answer == question.answer));
            converted.accepted_answers.extend(same.flat_map(|other| other.accepted_answers.clone()));
            converted
        };
        LabDefinition {
            name: self.slug.to_owned(),
            number: current.number,
            folder: None,
            is_first_edition: true,
            title: self.title.to_owned(),
            chapter: self.chapter.to_owned(),
            estimated_minutes: self.minutes,
            instructions: self.text.to_owned(),
            real_cluster_commands: self.real.to_owned(),
            explanation: self.why.to_owned(),
            target_version: None,
            violated_invariant: self.law.map(str::to_owned),
            starting_files: scenario(self.start),
            solution_files: scenario(self.solution),
            editable: editable.into_iter().collect_map(),
            checks: self.solution_checks(),
            goals: Vec::new(),
            hints: self.hints.iter().map(|text| LabHint { text: (*text).to_owned(), edits: Vec::new() }).collect_vec(),
            questions: self.questions.iter().map(with_synonyms).collect_vec(),
            samples: Vec::new(),
            limits: current.limits,
            next_lab: current.next_lab,
        }
    }

    fn solution_checks(&self) -> Vec<SolutionCheck> {
        let check = |event: &str, times, before: Option<&str>, message: &str| SolutionCheck {
            condition: LabCheckCondition::EventOccurs {
                event: event.to_owned(),
                min_count: times,
                nodes: Vec::new(),
                before_event: before.map(str::to_owned),
            },
            message: message.to_owned(),
        };
        let mut checks = Vec::new();
        if self.drains {
            let pods = builtin_scenario(self.start).spec.apps.iter().map(|app| app.replicas).sum();
            let message = "not every pod was evicted; choose a strategy that drains nodes with the Eviction API";
            checks.push(check(EVICTION, pods, None, message));
        }
        if self.slug == exercises::etcd_backup::LAB.slug {
            let message = "no etcd snapshot was taken before the first control-plane node was upgraded, so that step \
                           could not have been undone";
            checks.push(check(ETCD_SNAPSHOT, 1, Some(CONTROL_PLANE_UPGRADE), message));
        }
        checks
    }
}

impl Question {
    fn to_lab_definition_question(&self) -> definition::LabQuestion {
        let answers = vec![self.answer.to_owned()];
        definition::LabQuestion { key: self.key.to_owned(), text: self.asks.to_owned(), accepted_answers: answers }
    }
}

impl From<&LabCheck> for LabGrade {
    fn from(checked: &LabCheck) -> LabGrade {
        match checked {
            LabCheck::Passed => LabGrade::Passed(Vec::new()),
            LabCheck::Changed(keys) => LabGrade::LockedItemsChanged(keys.clone()),
            LabCheck::Unanswered(questions) => {
                LabGrade::Unanswered(questions.iter().map(|one| one.to_lab_definition_question()).collect_vec())
            }
            LabCheck::Fails(why, found) => {
                let chain = found.iter().flat_map(|found| found.chain.clone()).collect_vec();
                LabGrade::GoalMissed(MissedLabGoal { chain, ..why.clone().into() })
            }
        }
    }
}

/// Checks a student's scenario, given as both text and parsed form, and the text of the answers file.
///
/// # Errors
/// Fails if a simulation run could not be completed, as for [`prove`](crate::prove::prove).
pub fn check(
    lab: &Lab,
    (text, plan): (&str, &Scenario),
    answers: &str,
    stop: &AtomicBool,
) -> Result<LabCheck, SearchFailure> {
    let definition = lab.to_definition();
    let files = FileSet::from([(LAB_SCENARIO_FILE_NAME.to_owned(), text.to_owned())]);
    let work = LabSubmission { files, ..Default::default() };
    match work.forbidden_changes(&definition) {
        Ok(changed) if changed.is_empty() => {}
        Ok(changed) => return Ok(LabCheck::Changed(changed)),
        Err(errors) => return Ok(LabCheck::Fails(errors, None)),
    }
    if !lab.questions.is_empty() {
        let answers = parse_toml(definition::LAB_ANSWERS_FILE, answers).unwrap_or(Table::empty(InputLocation::Nowhere));
        let both = lab.questions.iter().zip(&definition.questions);
        let wrong =
            both.filter(|(_, converted)| !is_answered_correctly(converted, &answers)).map(|(it, _)| it).collect_vec();
        return Ok(if wrong.is_empty() { LabCheck::Passed } else { LabCheck::Unanswered(wrong) });
    }
    let Some(missed) = LabGrader::new(stop).why_goal_is_missed(&definition, plan)? else { return Ok(LabCheck::Passed) };
    let counterexample =
        if missed.violated.is_empty() { None } else { grade_by_simulation(plan, stop)?.counterexample };
    Ok(LabCheck::Fails(missed.reason, counterexample.map(Box::new)))
}

/// Checks the lab's reference solution as if a student had submitted it.
///
/// # Errors
/// The same as for [`check`].
pub fn check_solution(lab: &Lab, stop: &AtomicBool) -> Result<LabCheck, SearchFailure> {
    check(lab, (lab.solution, &builtin_scenario(lab.solution)), &lab.answered(), stop)
}

fn builtin_scenario(text: &str) -> Scenario {
    scenario::parse(LAB_SCENARIO_FILE_NAME, text, &[], None).expect("a built-in lab scenario is invalid")
}
