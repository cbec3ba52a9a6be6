//! Prints a result even if its files could not be written, so that a full disk does not lose the verdict.

use rollproof::report::json;
use rollproof::report::safe::escaped;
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

/// Warns before a long-running command starts if its result directory cannot be written.
pub(crate) fn warn_if_result_unwritable(terminal: &Terminal, saved: Result<(), Failure>) {
    if let Err(Failure::Output { path, .. }) = saved {
        let path = path.to_string_lossy();
        terminal.print_note(&format!(
            "warning: cannot write `{}`; the result will be printed but not saved",
            escaped(&path)
        ));
    }
}
