//! The answers file, in which a student answers a lab's questions.

use super::{Lab, Question};
use crate::config::{Diagnostics, Sources, ValueKind, parse, render};

impl Lab {
    /// Returns the blank answers file for the student, or `None` if the lab has no questions.
    pub fn answers(&self) -> Option<String> {
        let asked = |question: &Question| format!("# {}\n{} = \"\"\n", question.asks, question.key);
        let all: Vec<String> = self.questions.iter().map(asked).collect();
        (!all.is_empty()).then(|| all.join("\n"))
    }

    /// Returns an answers file with the correct answers. Empty if the lab has no questions.
    pub fn answered(&self) -> String {
        self.questions.iter().map(|question| format!("{} = \"{}\"\n", question.key, question.answer)).collect()
    }
}

/// Returns the rendered syntax errors if the answers file is not valid TOML. `name` is the file name in the messages.
pub fn misread(name: &str, answers: &str) -> Option<String> {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let id = sources.add(name, answers);
    parse(&sources, id, &problems);
    problems.has_errors().then(|| render(&sources, &problems))
}

/// Returns whether the answers file has the correct answer to the question, ignoring case and surrounding whitespace.
pub(super) fn is_answered_correctly(question: &Question, answers: &str) -> bool {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let id = sources.add("answers.toml", answers);
    let table = parse(&sources, id, &problems);
    let text = match table.get(question.key).map(|value| &value.kind) {
        Some(ValueKind::String(text)) => text.clone(),
        Some(ValueKind::Integer(number)) => number.to_string(),
        Some(_) | None => String::new(),
    };
    text.trim().to_lowercase() == question.answer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_may_be_text_or_a_number_and_ignores_case() {
        let question = Question { key: "spare", asks: "?", answer: "0" };
        assert!(is_answered_correctly(&question, "spare = \"0\"") && is_answered_correctly(&question, "spare = 0"));
        assert!(!is_answered_correctly(&question, "spare = \"1\"") && !is_answered_correctly(&question, "spare = "));
        let question = Question { key: "who", asks: "?", answer: "master-1" };
        assert!(is_answered_correctly(&question, "who = \" Master-1 \""));
    }

    #[test]
    fn invalid_toml_is_reported_with_its_location() {
        assert_eq!(misread("answers.toml", "who = \"master-1\"\n"), None);
        let told = misread("answers.toml", "a = \"1\"\nwho = master-1\n").expect("quotes are missing");
        assert!(told.starts_with("answers.toml:2:"), "{told}");
    }
}
