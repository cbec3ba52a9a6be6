//! Exit codes and command failures. The codes are a documented, tested contract and are never reassigned.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use crate::base::Collect;
use crate::base::words::clock;
use crate::config::{DiagnosticRecord, escaped};
use crate::lab::verdict::LabGradingError;
use crate::report::charts::canvas::DrawError;
use crate::scenario::loading::problems::ScenarioError;
use crate::search::runs::batch::SearchFailure;
use crate::sim::result::outcome::Verdict;
use crate::sim::simulation::RunError;
use crate::world::cluster::begin::StartObstacle;
use serde_json::{Map, Value, json};

/// The name of the journal, the file of completed runs that lets a search resume. Write errors mention it.
pub(crate) const JOURNAL_FILE: &str = "state.jsonl";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Exit {
    /// The upgrade meets its objective (the scenario's pass criteria), or the command succeeded.
    Success = 0,
    /// The upgrade violates an invariant or the scenario's pass criteria, or a check such as `verify` failed.
    CheckFailed = 1,
    /// Invalid usage, an invalid scenario, an unknown name or an upgrade that is not allowed.
    BadInput = 2,
    /// No verdict: a limit was reached, or input that is not simulated could hide a violation.
    Inconclusive = 3,
    /// An output could not be written.
    OutputError = 5,
    /// An internal error or a failed self-check of the simulator (`EX_SOFTWARE` in sysexits.h).
    Internal = 70,
    /// Interrupted (128 + SIGINT, the shell convention). Completed work is saved, and no file is left half written.
    Interrupted = 130,
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(exit as u8)
    }
}

impl From<Verdict> for Exit {
    fn from(verdict: Verdict) -> Exit {
        match verdict {
            Verdict::Holds => Exit::Success,
            Verdict::Refuted => Exit::CheckFailed,
            Verdict::Undecided => Exit::Inconclusive,
        }
    }
}

/// An error that ends a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// Invalid input. The message is already formatted and escaped, and may have several lines.
    Input(String),
    InvalidScenario {
        /// All validation errors, formatted as for [`Failure::Input`].
        text: String,
        /// The validation errors as structured records, for JSON output.
        problems: Vec<DiagnosticRecord>,
    },
    /// An output could not be written.
    Output {
        path: PathBuf,
        /// The underlying error message.
        reason: String,
        /// The JSON fields of a command's result that could not be written to disk. They are printed with the error.
        unsaved_result: Map<String, Value>,
    },
    /// A bug in rollproof.
    Internal {
        message: String,
        /// The seed that reproduces the error, if a run was in progress.
        seed: Option<u64>,
    },
    /// The command ended without a verdict. The message gives the reason.
    Inconclusive(String),
    /// The user pressed Ctrl-C. The message says how far the work got.
    Interrupted(String),
    /// Like [`Failure::Interrupted`], after a search had found something out.
    Unfinished {
        message: String,
        /// The verdict and the findings so far, as text.
        report: String,
        /// The same as JSON fields, which are printed with the error.
        result: Map<String, Value>,
    },
}

impl Failure {
    pub(crate) fn from_output_write_error(path: impl Into<PathBuf>, reason: &dyn fmt::Display) -> Failure {
        Failure::Output { path: path.into(), reason: reason.to_string(), unsaved_result: Map::new() }
    }

    /// An input error with a `help:` line. The caller must have escaped both texts.
    pub(crate) fn with_help(message: &str, help: &str) -> Failure {
        Failure::Input(format!("error: {message}\n  help: {help}"))
    }

    /// An input error that says why a file or directory cannot be used.
    pub(crate) fn unusable_path(path: &Path, why: &str, help: &str) -> Failure {
        Failure::with_help(&format!("`{}`: {}", escaped_path(path), escaped(why)), help)
    }

    fn unschedulable(why: &str, obstacle: StartObstacle) -> Failure {
        Failure::with_help(&escaped(why), obstacle.fix())
    }

    /// The error for an unknown name. `help` tells the user how to find a valid one.
    pub(crate) fn unknown_name(item_kind: &str, name: &str, help: &str) -> Failure {
        Failure::with_help(&format!("unknown {item_kind} `{}`", escaped(name)), help)
    }

    /// The failure as JSON: the exit code, the message and any validation errors with their locations.
    pub(crate) fn to_json(&self) -> String {
        let problems = match self {
            Failure::InvalidScenario { problems, .. } => &problems[..],
            Failure::Input(_)
            | Failure::Output { .. }
            | Failure::Internal { .. }
            | Failure::Inconclusive(_)
            | Failure::Interrupted(_)
            | Failure::Unfinished { .. } => &[],
        };
        let mut failure = json!({
            "schema": 1, "exit_code": self.exit_code() as u8, "error": self.to_string(), "problems": problems,
        });
        if let Failure::Output { unsaved_result: result, .. } | Failure::Unfinished { result, .. } = self {
            result.iter().for_each(|(key, value)| failure[key] = value.clone());
        }
        crate::api::json::render(&failure)
    }

    pub(crate) const fn exit_code(&self) -> Exit {
        match self {
            Failure::Input(_) | Failure::InvalidScenario { .. } => Exit::BadInput,
            Failure::Output { .. } => Exit::OutputError,
            Failure::Internal { .. } => Exit::Internal,
            Failure::Inconclusive(_) => Exit::Inconclusive,
            Failure::Interrupted(_) | Failure::Unfinished { .. } => Exit::Interrupted,
        }
    }
}

impl fmt::Display for Failure {
    /// Formats the failure for a terminal, with control characters from the input escaped.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Input(text) | Failure::InvalidScenario { text, .. } => f.write_str(text.trim_end()),
            Failure::Inconclusive(text) => write!(f, "undecided: {}", escaped(text)),
            Failure::Interrupted(text) | Failure::Unfinished { message: text, .. } => {
                write!(f, "interrupted: {}", escaped(text))
            }
            Failure::Output { path, reason, .. } => {
                write!(f, "error: cannot write `{}`: {}", escaped_path(path), escaped(reason))?;
                write!(f, "\n  help: check free disk space and permissions, or choose another output path")
            }
            Failure::Internal { message, seed } => {
                write!(f, "internal error: {}", escaped(message))?;
                if let Some(seed) = seed {
                    write!(f, "\n  seed {seed}")?;
                }
                write!(f, "\n  This is a bug in rollproof. Please report it and include the scenario.")
            }
        }
    }
}

pub(crate) fn search_error_to_failure(failed: SearchFailure) -> Failure {
    match failed {
        SearchFailure::Broken { why, never_healthy: Some(obstacle), .. } => Failure::unschedulable(&why, obstacle),
        SearchFailure::Broken { why, seed, faults, .. } => {
            let fault = |keys: &Vec<(String, String)>| {
                keys.iter().map(|(key, value)| format!("{key} = {value}")).collect_vec().join(", ")
            };
            let faults_text = faults.iter().map(fault).collect_vec().join("; ");
            let message = if faults.is_empty() { why } else { format!("{why} with [[fault]] {faults_text}") };
            Failure::Internal { message, seed: Some(seed) }
        }
        SearchFailure::Limit { .. } => Failure::Inconclusive(failed.to_string()),
        SearchFailure::Stopped => Failure::Interrupted("the simulation stopped before it produced a result".to_owned()),
        SearchFailure::Journal(why) => Failure::from_output_write_error(JOURNAL_FILE, &why),
        _ => Failure::Internal { message: failed.to_string(), seed: None },
    }
}

/// Converts a simulation error. A cluster that never became healthy is an input error; a failed self-check is a bug.
pub(crate) fn run_failure(error: &RunError, seed: u64) -> Failure {
    match error {
        RunError::NeverHealthy(cause) => Failure::unschedulable(&error.to_string(), cause.obstacle),
        RunError::Invariant(why) => Failure::Input(format!("error: {}", escaped(why))),
        RunError::Misaimed(_) => Failure::Input(format!("error: {error}")),
        RunError::Stopped { at } => Failure::Interrupted(format!(
            "the run with seed {seed} stopped at simulated time {}; no files were written",
            clock(at.secs_f64())
        )),
        RunError::Broken { .. } => Failure::Internal { message: error.to_string(), seed: Some(seed) },
    }
}

impl From<ScenarioError> for Failure {
    fn from(refused: ScenarioError) -> Failure {
        Failure::InvalidScenario { text: format!("{refused:#}"), problems: refused.records() }
    }
}

impl From<DrawError> for Failure {
    fn from(error: DrawError) -> Failure {
        Failure::Internal { message: error.to_string(), seed: None }
    }
}

impl From<LabGradingError> for Failure {
    fn from(error: LabGradingError) -> Failure {
        match error {
            LabGradingError::Invalid(errors) => Failure::Input(errors),
            LabGradingError::Simulation(failed) => search_error_to_failure(failed),
        }
    }
}

impl From<crate::api::operations::SearchError> for Failure {
    fn from(error: crate::api::operations::SearchError) -> Failure {
        match error {
            crate::api::operations::SearchError::InvalidArguments(message) => Failure::Input(message),
            crate::api::operations::SearchError::Failed(failed) => search_error_to_failure(failed),
        }
    }
}

/// The help for an unknown name: the `nearest` valid name if there is one, or else how to list the valid names.
pub(crate) fn unknown_name_help(nearest: Option<&str>, list_command: &str) -> String {
    match nearest {
        Some(nearest) => format!("did you mean `{nearest}`?"),
        None => format!("run `{list_command}` to see the valid names"),
    }
}

pub(crate) fn escaped_path(path: &Path) -> String {
    escaped(&path.to_string_lossy()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verdicts_and_failures_have_their_documented_exit_codes() {
        let number = |exit: Exit| exit as u8;
        assert_eq!(
            [Verdict::Holds, Verdict::Refuted, Verdict::Undecided].map(|verdict| number(verdict.into())),
            [0, 1, 3]
        );
        assert_eq!(number(Failure::Input(String::new()).exit_code()), 2);
        assert_eq!(number(Failure::from_output_write_error("x", &"full").exit_code()), 5);
        assert_eq!(number(Failure::Internal { message: String::new(), seed: None }.exit_code()), 70);
        assert_eq!(number(Failure::Interrupted(String::new()).exit_code()), 130);
    }

    #[test]
    fn failure_message_has_path_and_seed_and_escapes_control_characters() {
        let text = Failure::from_output_write_error("out\u{1b}[2J/result.json", &"disk full").to_string();
        let first = text.lines().next();
        assert_eq!(first, Some("error: cannot write `out\\u{1b}[2J/result.json`: disk full"));
        let text = Failure::Internal { message: "conservation broke".to_owned(), seed: Some(8123) }.to_string();
        assert!(text.contains("conservation broke") && text.contains("seed 8123"), "{text}");
    }

    #[test]
    fn simulator_bug_exits_70_and_a_cluster_that_never_becomes_healthy_exits_2() {
        let broken = |never_healthy| {
            let faults = vec![vec![("kind".to_owned(), "\"api-cut\"".to_owned())]];
            search_error_to_failure(SearchFailure::Broken {
                why: "two leaders".to_owned(),
                seed: 3,
                faults,
                never_healthy,
            })
        };
        assert_eq!(broken(None).exit_code() as u8, 70);
        assert!(broken(None).to_string().contains("seed 3") && broken(None).to_string().contains("api-cut"));
        assert_eq!(broken(Some(StartObstacle::NoNode)).exit_code() as u8, 2);
        assert_eq!(search_error_to_failure(SearchFailure::Stopped).exit_code() as u8, 130);
        assert_eq!(search_error_to_failure(SearchFailure::Journal("full".to_owned())).exit_code() as u8, 5);
    }
}
