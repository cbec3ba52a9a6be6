//! Writes the answers that the playground's user has chosen into the text of a facts file.

use crate::cli::exit::{Exit, Failure};
use crate::cli::output::terminal::Terminal;
use crate::cli::result::additions::Additions;
use crate::sim::result::answers::Answer;

pub(crate) fn run(facts: &str, answers: &str, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let answers: Vec<Answer> = serde_json::from_str(answers)
        .map_err(|error| Failure::with_help(&error.to_string(), "pass the `answers` of a result"))?;
    terminal.print(&Additions::new(facts, answers.iter()).merged())?;
    Ok(Exit::Success)
}
