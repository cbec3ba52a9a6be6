//! Prints a result even if its files could not be written, so that a full disk does not lose the verdict.

use rollproof::report::json;
use rollproof::report::look::TerminalStyle;
use rollproof::report::text::{self, ReportDestination, Style};
use rollproof::sim::FinishedRun;
use serde::Serialize;

use super::terminal::Terminal;
use crate::cli::args::{Args, OutputFormat};
use crate::cli::exit::Failure;

/// Prints a result as JSON or as the text from `render_text`, then returns `save_result`, the outcome of saving its
/// files. If saving failed, the JSON result is merged into the error, so that stdout holds a single document.
pub(crate) fn print_result(
    args: &Args,
    terminal: &mut Terminal,
    value: &impl Serialize,
    render_text: impl FnOnce(&Terminal) -> String,
    mut save_result: Result<(), Failure>,
) -> Result<(), Failure> {
    match (args.output, &mut save_result) {
        (OutputFormat::Text, Ok(()) | Err(Failure::Output { .. })) => terminal.print_report(&render_text(terminal))?,
        (OutputFormat::Json, Ok(())) => terminal.print(&json::render(value))?,
        (OutputFormat::Json, Err(Failure::Output { unsaved_result: result, .. })) => {
            *result = serde_json::from_str(&json::render(value)).unwrap_or_default();
        }
        (_, Err(_)) => {}
    }
    save_result
}

/// Renders the text report of a run for this terminal. `command` reproduces the run.
pub(crate) fn render_run_report(terminal: &Terminal, run: &FinishedRun, command: Vec<String>) -> String {
    let TerminalStyle { color, columns } = terminal.color_and_width();
    text::render_for(&run.outcome, run.trace.as_ref(), &Style { color, command }, ReportDestination::Window(columns))
}
